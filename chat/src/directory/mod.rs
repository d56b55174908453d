//! A site's directory, which joins sessions into customers and remembers the thread of each email. It is in the desk's
//! shard, so one log orders all links.
//! Invariant: a session has one root, and a link never joins two user IDs. A link changes nothing in a session except
//! its block, so it never widens what a visitor can read.

mod addresses;
mod claims;
pub(crate) mod counts;
pub(crate) mod coverage;
mod identifiers;
mod links;
mod pins;
mod reads;
pub(crate) mod restore;
mod review;
pub(crate) mod store;
mod subscriptions;

pub(crate) use identifiers::{IDENTIFIER_NAMES, identifier_kind};
pub use identifiers::{IDENTITY_DEVICE, REST_DEVICE, further_identifier, identifier_hash};

use crate::apply::Shard;
use crate::outcome::{ApplyError, Rejection, Reply};
use crate::state::rows::Rows;
use crate::state::state_hash::Note;
use proto::ids::{SessionId, SiteId};
use proto::model::claim::ClaimsReport;
use proto::model::directory::{DirectoryChange, Identifiers};
use proto::version::Feature;
use store::Editor;

/// A rule's result: why it changed nothing, or `None` if it succeeded.
type Refusal = Result<Option<Rejection>, ApplyError>;

impl Shard {
    pub(crate) fn change_directory(
        &mut self,
        rows: &dyn Rows,
        site: SiteId,
        change: DirectoryChange,
    ) -> Result<Reply, ApplyError> {
        self.work.journal.note_bytes(Note::Directory, u64::from(site.0), &proto::codec::encode_bare(&change));
        if let DirectoryChange::CountEmail(email) = change {
            return Ok(self.count_email(rows, email)?.map_or(Reply::Done, Reply::Rejected));
        }
        if let DirectoryChange::IssueNumber { session, conversation } = change {
            return self.number_early(rows, site, session, conversation).map(|()| Reply::Done);
        }
        let numbered = match &change {
            DirectoryChange::Import(link) => Some((link.thread, link.number, link.number_max)),
            _ => None,
        };
        self.review_kept_customers(rows, site, &change)?;
        let refusal = self.edit_directory(rows, site, |editor| match change {
            DirectoryChange::Import(link) => editor.link_imported(&link),
            DirectoryChange::Pin(pin) => editor.pin(&pin),
            DirectoryChange::Link { session, parent } => editor.merge(session, parent),
            DirectoryChange::Unlink { session } => editor.unlink(session),
            DirectoryChange::Block { session, until_ms } => editor.block(session, until_ms).map(|()| None),
            DirectoryChange::Seal { root } => editor.seal(root),
            DirectoryChange::Erased { root, sealed_ms, threads } => editor.erased(root, sealed_ms, &threads),
            DirectoryChange::NewCustomer(new) => editor.change_customer(new),
            DirectoryChange::Review { .. } | DirectoryChange::CountEmail(_) | DirectoryChange::IssueNumber { .. } => {
                Ok(None)
            }
        })?;
        if let Some((session, number, number_max)) = numbered.filter(|_| refusal.is_none()) {
            self.keep_number(rows, (site, session), number, number_max)?;
        }
        Ok(refusal.map_or(Reply::Done, Reply::Rejected))
    }

    /// Applies `Mail::Identifiers`.
    pub(crate) fn desk_identifiers(
        &mut self,
        rows: &dyn Rows,
        site: SiteId,
        session: SessionId,
        identifiers: Option<Box<Identifiers>>,
    ) -> Result<(), ApplyError> {
        if identifiers.is_some() {
            self.number_request(rows, site, session)?;
        }
        self.edit_directory(rows, site, |editor| match identifiers {
            Some(identifiers) => editor.report(session, *identifiers),
            None => editor.forget(session),
        })
    }

    /// Applies `Mail::Claims`.
    pub(crate) fn desk_claims(
        &mut self,
        rows: &dyn Rows,
        site: SiteId,
        session: SessionId,
        report: ClaimsReport,
    ) -> Result<(), ApplyError> {
        self.number_request(rows, site, session)?;
        self.edit_directory(rows, site, |editor| editor.report_claims(session, report))
    }

    /// Applies `Mail::Erased`. Expiry, which is not urgent, may have removed only some details.
    pub(crate) fn desk_erased(
        &mut self,
        rows: &dyn Rows,
        site: SiteId,
        session: SessionId,
        is_urgent: bool,
    ) -> Result<(), ApplyError> {
        self.work.erased.add_session(session, is_urgent);
        if is_urgent { self.desk_identifiers(rows, site, session, None) } else { Ok(()) }
    }

    /// Applies `Mail::Thread`.
    pub(crate) fn desk_repin(
        &mut self,
        rows: &dyn Rows,
        site: SiteId,
        (thread, parent): (SessionId, Option<SessionId>),
        (pins, is_filtered): (&[u128], bool),
    ) -> Result<(), ApplyError> {
        self.edit_directory(rows, site, |editor| editor.repin(thread, parent, (pins, is_filtered)))
    }

    /// Changes a site's directory, and sends the mails that result.
    pub(crate) fn edit_directory<T>(
        &mut self,
        rows: &dyn Rows,
        site: SiteId,
        edit: impl FnOnce(&mut Editor<'_>) -> Result<T, ApplyError>,
    ) -> Result<T, ApplyError> {
        let now_ms = self.work.clock_ms;
        let has_claims = self.work.has(Feature::Claims);
        let mut editor = Editor { directory: &mut self.directory, rows, site, now_ms, has_claims, mails: Vec::new() };
        let result = edit(&mut editor)?;
        editor.mails.into_iter().for_each(|mail| self.work.mail(mail));
        Ok(result)
    }
}
