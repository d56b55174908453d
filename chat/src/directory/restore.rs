//! Repairs the directories after a restore from shards that were backed up at different times.
//! Invariant: afterwards no link or identifier leads to a missing or erased session, unless its erasure is to resume.

use super::identifiers::NAMES;
use super::store::{Directory, Editor, Key, Section};
use crate::outcome::ApplyError;
use crate::state::keys;
use crate::state::kinds::Kind;
use crate::state::rows::{Changes, Rows, SessionRow};
use proto::ids::SessionId;
use proto::model::directory::Identifiers;

/// The sessions of all shards that are not erased, and whether each may have identifiers.
#[derive(Default)]
pub(crate) struct LiveSessions(Vec<(SessionId, bool)>);

impl LiveSessions {
    pub(crate) fn add(&mut self, id: SessionId, row: &SessionRow) {
        let attributes = row.attributes.iter().map(|attribute| &attribute.name);
        let mut names = attributes.chain(row.about.facts.iter().map(|(name, _)| name)).peekable();
        let is_channel = !row.about.channel.is_visitor_selectable();
        if is_channel || names.peek().is_some() || !row.tokens.is_empty() || (row.erased == 0 && row.head > 0) {
            let has_identifiers = names.any(|name| NAMES.iter().any(|(_, known)| name == known));
            self.0.push((id, has_identifiers || is_channel || row.merged_into.is_some()));
        }
    }

    /// Call this after adding the sessions of a shard.
    pub(crate) fn sort(&mut self) {
        self.0.sort();
    }

    /// The changes of a shard's directories. They also make its sessions report their identifiers again.
    pub(crate) fn changes(&self, rows: &dyn Rows) -> Result<Changes, ApplyError> {
        let mut stale = Vec::new();
        rows.scan(&[Kind::Directory as u8, Section::Node as u8], None, false, &mut |key, _| {
            let Some(session) = keys::last_session(key) else { return true };
            let live = self.0.binary_search_by_key(&session, |(id, _)| *id).ok().map(|at| self.0[at].1);
            if live != Some(true) {
                // The site follows the kind and the section.
                stale.push((keys::site_of(&key[1..]), session, live.is_some()));
            }
            true
        })?;
        let mut directory = Directory::new();
        for (site, session, is_live) in stale {
            // The reports repeat the mails that matter.
            let mut editor = Editor { directory: &mut directory, rows, site, now_ms: 0, mails: Vec::new() };
            match is_live {
                true => editor.report(session, Identifiers::default())?,
                false => editor.forget(session)?,
            }
        }
        if directory.get(rows, Key::SCAN)?.is_some() {
            directory.put(Key::SCAN, None);
        }
        let mut changes = Changes::new();
        directory.save(&mut changes);
        Ok(changes)
    }
}
