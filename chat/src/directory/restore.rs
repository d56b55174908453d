//! Repairs the directories after a restore from shards that were backed up at different times.
//! Invariant: afterwards no link or identifier leads to a missing or erased session, unless its erasure is to resume.

use super::identifiers::NAMES;
use super::store::{Directory, DirectoryRow, Editor, Key, Section};
use crate::outcome::ApplyError;
use crate::state::keys;
use crate::state::kinds::Kind;
use crate::state::rows::{self, Changes, Rows, SessionRow};
use proto::ids::SessionId;
use proto::model::directory::Identifiers;

/// The sessions of all shards that are not erased, in ascending order.
#[derive(Default)]
pub(crate) struct LiveSessions(Vec<Live>);

struct Live {
    session: SessionId,
    may_have_identifiers: bool,
    is_blocked: bool,
}

impl LiveSessions {
    pub(crate) fn add(&mut self, id: SessionId, row: &SessionRow) {
        let attributes = row.attributes.iter().map(|attribute| &attribute.name);
        let mut names = attributes.chain(row.about.facts.iter().map(|(name, _)| name)).peekable();
        let is_channel = !row.about.channel.is_visitor_selectable();
        if is_channel || names.peek().is_some() || !row.tokens.is_empty() || (row.erased == 0 && row.head > 0) {
            let has_identifiers = names.any(|name| NAMES.iter().any(|(_, known)| name == known));
            let may_have_identifiers = has_identifiers || is_channel || row.merged_into.is_some();
            self.0.push(Live { session: id, may_have_identifiers, is_blocked: row.blocked_ms > Some(0) });
        }
    }

    /// Call this after adding the sessions of a shard.
    pub(crate) fn sort(&mut self) {
        self.0.sort_by_key(|live| live.session);
    }

    /// The changes of a shard's directories. They also make its sessions report their identifiers again.
    pub(crate) fn changes(&self, rows: &dyn Rows) -> Result<Changes, ApplyError> {
        let mut directory = Directory::new();
        let mut stale = Vec::new();
        let nodes = [Kind::Directory as u8, Section::Node as u8];
        rows::each(rows, "directory", &nodes, usize::MAX, |key, row: DirectoryRow| {
            let (Some(session), DirectoryRow::Node(node)) = (keys::last_session(key), row) else { return Ok(()) };
            let live = self.0.binary_search_by_key(&session, |live| live.session).ok().map(|at| &self.0[at]);
            if node.blocked_ms.is_some() || live.is_none_or(|live| !live.may_have_identifiers) {
                // The site follows the kind and the section.
                stale.push((keys::site_of(&key[1..]), session, live));
            }
            Ok(())
        })?;
        for (site, session, live) in stale {
            // The reports repeat the mails that matter.
            let mut editor = Editor { directory: &mut directory, rows, site, now_ms: 0, mails: Vec::new() };
            let Some(live) = live else {
                editor.forget(session)?;
                continue;
            };
            if !live.may_have_identifiers {
                editor.report(session, Identifiers::default())?;
            }
            // The restore has repeated in the root's session any unblocking from after the backup.
            editor.change_node(session, |node| node.blocked_ms = node.blocked_ms.filter(|_| live.is_blocked))?;
        }
        if directory.get(rows, Key::SCAN)?.is_some() {
            directory.put(Key::SCAN, None);
        }
        let mut changes = Changes::new();
        directory.save(&mut changes);
        Ok(changes)
    }
}
