//! Creates, loads, saves and deletes sessions.
//! Invariant: a deleted session stays in the cache until its rows are deleted, and no command or read finds it.

use crate::earlier::inherited::Inherited;
use crate::inbox::index::Indexed;
use crate::outcome::ApplyError;
use crate::reports::conversation_stats::ConversationStats;
use crate::session::bot::BotState;
use crate::session::channels::channel::LinkState;
use crate::session::experiments::Experiments;
use crate::session::identity::claims::Origins;
use crate::session::identity::listed_last::ListedLast;
use crate::session::identity::proofs::IdentityState;
use crate::session::log::dedup::Devices;
use crate::session::log::encrypted::EncryptedSessionRow;
use crate::session::log::event_log::Log;
use crate::session::log::expiry::LastUse;
use crate::session::proactive::Outreach;
use crate::session::{Session, SessionGuard};
use crate::state::cache::Table;
use crate::state::keys;
use crate::state::rows::{self, Changes, Rows, SessionRow};
use proto::codec::Frozen;
use proto::ids::{SessionId, SiteId, VisitorId};

pub(crate) fn hold<'a>(
    sessions: &'a mut Table<SessionId, Session>,
    rows: &dyn Rows,
    id: SessionId,
    tick: u64,
) -> Result<Option<SessionGuard<'a>>, ApplyError> {
    Ok(sessions.hold(id, tick, || Session::load(rows, id))?.filter(|session| !session.is_deleted))
}

/// Like [`hold`], but creates a missing session for `owner`, if there is one.
pub(crate) fn hold_or_create<'a>(
    sessions: &'a mut Table<SessionId, Session>,
    rows: &dyn Rows,
    id: SessionId,
    tick: u64,
    owner: Option<(SiteId, VisitorId)>,
) -> Result<Option<SessionGuard<'a>>, ApplyError> {
    let Some((site, visitor)) = owner else { return hold(sessions, rows, id, tick) };
    let load =
        || Ok::<_, ApplyError>(Some(Session::load(rows, id)?.unwrap_or_else(|| Session::new(id, site, visitor))));
    let Some(mut guard) = sessions.hold(id, tick, load)? else { return Ok(None) };
    if guard.is_deleted {
        // Reuse the value, because the deletion of its other rows may not be written yet.
        let session = guard.change();
        (session.is_deleted, session.row) = (false, SessionRow { site, visitor, ..SessionRow::default() });
    }
    Ok(Some(guard))
}

impl Session {
    pub(super) fn new(id: SessionId, site: SiteId, visitor: VisitorId) -> Session {
        Session {
            id,
            row: SessionRow { site, visitor, ..SessionRow::default() },
            log: Log::new(),
            devices: Devices::default(),
            stats: ConversationStats::default(),
            outreach: Outreach::default(),
            bot: BotState::default(),
            experiments: Experiments::default(),
            link: LinkState::default(),
            identity: IdentityState::default(),
            inherited: Inherited::default(),
            origins: Origins::default(),
            last_use: LastUse::default(),
            listed_last: ListedLast::default(),
            is_deleted: false,
            indexed: Indexed::default(),
            is_encrypted: false,
            #[cfg(feature = "next")]
            tally: 0,
        }
    }

    pub(crate) fn load(rows: &dyn Rows, id: SessionId) -> Result<Option<Session>, ApplyError> {
        let Some(bytes) = rows.get(&keys::session(id))? else { return Ok(None) };
        #[cfg(feature = "next")]
        if bytes.first() == Some(&crate::next_version::TalliedRow::TAG) {
            let row: crate::next_version::TalliedRow = rows::decode("session", &bytes)?;
            let session = Session::of_row(rows, id, row.session)?;
            return Ok(Some(Session { tally: row.tally, ..session }));
        }
        let mut session = Session::of_row(rows, id, Session::decode_row(&bytes)?)?;
        session.is_encrypted = bytes.first() == Some(&EncryptedSessionRow::TAG);
        Ok(Some(session))
    }

    /// Decodes a session row written by any version.
    pub(crate) fn decode_row(bytes: &[u8]) -> Result<SessionRow, ApplyError> {
        #[cfg(feature = "next")]
        if bytes.first() == Some(&crate::next_version::TalliedRow::TAG) {
            return rows::decode::<crate::next_version::TalliedRow>("session", bytes).map(|row| row.session);
        }
        if bytes.first() == Some(&EncryptedSessionRow::TAG) {
            return rows::decode::<EncryptedSessionRow>("session", bytes).map(|row| row.session);
        }
        rows::decode("session", bytes)
    }

    fn of_row(rows: &dyn Rows, id: SessionId, row: SessionRow) -> Result<Session, ApplyError> {
        rows::check_counters("session", &[row.conversations, row.erased])?;
        if row.open.is_some_and(|open| !(1..=row.head).contains(&open.first_seq)) {
            return Err(rows::corrupt("session", "the open conversation starts at a nonexistent event"));
        }
        let mut session = Session {
            id,
            log: Log::load(rows, id, row.head, row.block_first)?,
            devices: Devices::with_total(row.devices),
            stats: ConversationStats::load(rows, id)?,
            outreach: Outreach::load(rows, id)?,
            bot: if row.open.is_some() { BotState::load(rows, id)? } else { BotState::default() },
            experiments: Experiments::load(rows, id)?,
            link: LinkState::load(rows, id, row.about.channel)?,
            identity: IdentityState::load(rows, id)?,
            origins: Origins::load(rows, id)?,
            inherited: if row.merged.is_empty() { Inherited::default() } else { Inherited::load(rows, id)? },
            last_use: LastUse::default(),
            listed_last: ListedLast::load(rows, id, &row)?,
            is_deleted: false,
            indexed: Indexed::default(),
            is_encrypted: false,
            #[cfg(feature = "next")]
            tally: 0,
            row,
        };
        session.index_loaded();
        Ok(session)
    }

    pub(crate) fn save(&mut self, id: SessionId, out: &mut Changes) {
        self.log.save(id, out);
        self.devices.save(id, out);
        self.stats.save(id, out);
        self.outreach.save(id, out);
        self.bot.save(id, out);
        self.experiments.save(id, out);
        self.link.save(id, out);
        self.identity.save(id, out);
        self.inherited.save(id, out);
        self.origins.save(id, out);
        self.last_use.save(id, out);
        if self.conversations > 0 {
            self.listed_last.set(false);
        }
        self.listed_last.save(id, out);
        if self.is_deleted {
            return out.push((keys::session(id), None));
        }
        (self.row.head, self.row.block_first) = (self.log.head(), self.log.block_first());
        self.row.devices = self.devices.total;
        if self.is_encrypted {
            return rows::save(out, keys::session(id), &EncryptedSessionRow { session: self.row.clone() });
        }
        #[cfg(feature = "next")]
        if self.tally > 0 {
            let row = crate::next_version::TalliedRow { session: self.row.clone(), tally: self.tally };
            return rows::save(out, keys::session(id), &row);
        }
        rows::save(out, keys::session(id), &self.row);
    }

    pub(crate) fn saved(&mut self, written: bool) {
        self.log.saved(written);
        self.devices.saved(written);
        self.stats.saved(written);
        self.outreach.saved(written);
        self.bot.saved(written);
        self.experiments.saved(written);
        self.link.saved(written);
        self.identity.saved(written);
        self.inherited.saved(written);
        self.origins.saved(written);
        self.last_use.saved(written);
        self.listed_last.saved(written);
        self.index_saved(written);
    }

    /// Deletes a session without events or devices, after its visitor was erased.
    pub(crate) fn delete(&mut self) {
        assert!(self.log.head() == 0 && self.devices.total == 0, "seqs and the replies to sends are never deleted");
        self.is_deleted = true;
        self.listed_last.set(false);
    }
}
