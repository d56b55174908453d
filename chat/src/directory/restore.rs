//! Repairs the directories after a restore from shards that were backed up at different times.
//! Invariant: afterwards no link or identifier leads to a missing or erased session, unless that session's erasure is
//! unfinished and will resume. Before the first new email arrives, every thread is linked to its customer, and its
//! emails are mapped (pinned) to it.

use super::identifiers::identifier_kind;
use super::store::{Directory, DirectoryRow, Editor, Key, Section};
use crate::outcome::ApplyError;
use crate::session::channels::channel::LinkState;
use crate::state::checkpointed::{Checkpoint, Checkpointed};
use crate::state::keys;
use crate::state::kinds::Kind;
use crate::state::rows::{self, Changes, Rows, SessionRow};
use proto::ids::{SessionId, SiteId};
use proto::model::desk::Channel;
use proto::model::directory::Identifiers;
use std::collections::BTreeSet;

/// The sessions of all shards that are not erased.
#[derive(Default)]
pub(crate) struct LiveSessions {
    /// In ascending order.
    all: Vec<Live>,
    /// The email sessions of the shard that is being read.
    emails: Vec<(SiteId, SessionId)>,
    threads: Vec<Thread>,
    /// The source and the target of each merge, as the source knows it and as the target does.
    merges_of_sources: BTreeSet<(SessionId, SessionId)>,
    merges_of_targets: BTreeSet<(SessionId, SessionId)>,
}

struct Thread {
    site: SiteId,
    session: SessionId,
    parent: Option<SessionId>,
    pins: Vec<u128>,
    is_filtered: bool,
    /// Only a thread with ticket state can have changed its customer.
    is_ticket: bool,
}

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
            let has_identifiers = names.any(|name| identifier_kind(name).is_some());
            let may_have_identifiers = has_identifiers || is_channel || row.merged_into.is_some();
            self.all.push(Live { session: id, may_have_identifiers, is_blocked: row.blocked_ms > Some(0) });
        }
        if row.about.channel == Channel::EMAIL {
            self.emails.push((row.site, id));
        }
    }

    /// Call this after adding the sessions of a shard.
    pub(crate) fn finish_shard(&mut self, rows: &dyn Rows) -> Result<(), ApplyError> {
        self.all.sort_by_key(|live| live.session);
        for (site, session) in std::mem::take(&mut self.emails) {
            let link = LinkState::load(rows, session, Channel::EMAIL)?;
            if let Some(thread) = link.thread() {
                let pins = thread.pins.clone();
                let is_filtered = thread.filtered.is_some();
                let is_ticket = link.ticket().is_some();
                self.threads.push(Thread { site, session, parent: thread.parent, pins, is_filtered, is_ticket });
            }
            if let Some(ticket) = link.ticket() {
                self.merges_of_sources.extend(ticket.merge_target.iter().map(|target| (session, target.session)));
                self.merges_of_targets.extend(ticket.merge_sources.iter().map(|source| (source.session, session)));
            }
        }
        Ok(())
    }

    /// The merged threads whose target does not list them.
    pub(crate) fn split_merges(&self) -> impl Iterator<Item = SessionId> {
        self.merges_of_sources.difference(&self.merges_of_targets).map(|(source, _)| *source)
    }

    /// The changes of a shard's directories. They also make its sessions report their identifiers again.
    /// `has_directory` tells whether a site's directory is in this shard.
    pub(crate) fn changes(
        &self,
        rows: &dyn Rows,
        has_directory: impl Fn(SiteId) -> bool,
    ) -> Result<Changes, ApplyError> {
        let mut directory = Directory::new();
        let mut stale = Vec::new();
        let nodes = [Kind::Directory as u8, Section::Node as u8];
        rows::each(rows, "directory", &nodes, usize::MAX, |key, row: DirectoryRow| {
            let (Some(session), DirectoryRow::Node(node)) = (keys::last_session(key), row) else { return Ok(()) };
            let live = self.all.binary_search_by_key(&session, |live| live.session).ok().map(|at| &self.all[at]);
            if node.blocked_ms.is_some() || live.is_none_or(|live| !live.may_have_identifiers) {
                // The site follows the kind and the section.
                stale.push((keys::site_of(&key[1..]), session, live));
            }
            Ok(())
        })?;
        for (site, session, live) in stale {
            let mut editor = offline_editor(&mut directory, rows, site);
            let Some(live) = live else {
                editor.forget(session)?;
                continue;
            };
            if !live.may_have_identifiers {
                editor.report(session, Identifiers::default())?;
            }
            // If the customer was unblocked after the backup, the restore has already applied that to the root session.
            editor.change_node(session, |node| node.blocked_ms = node.blocked_ms.filter(|_| live.is_blocked))?;
        }
        // Mailboxes deliver emails again as soon as the cluster starts. Without the pin that records its thread, an
        // email could be stored twice.
        for thread in self.threads.iter().filter(|thread| has_directory(thread.site)) {
            let mut editor = offline_editor(&mut directory, rows, thread.site);
            editor.repin(thread.session, thread.parent, (thread.pins.as_slice(), thread.is_filtered))?;
            if let Some(parent) = thread.parent.filter(|_| thread.is_ticket) {
                editor.move_thread(thread.session, parent)?;
            }
        }
        if directory.get(rows, Key::SCAN)?.is_some() {
            directory.put(Key::SCAN, None);
        }
        let mut checkpoint = Checkpoint::default();
        directory.save(&mut checkpoint);
        // The threads report their participants and originals again.
        let related = [Kind::Directory as u8, Section::Related as u8];
        rows::each(rows, "directory", &related, usize::MAX, |key, _: DirectoryRow| {
            checkpoint.changes.push((key.to_vec(), None));
            Ok(())
        })?;
        Ok(checkpoint.changes)
    }
}

/// The editor's mails are discarded. When sessions report their identifiers again, the necessary ones are resent, and
/// the matches that an older format allows are made again.
fn offline_editor<'a>(directory: &'a mut Directory, rows: &'a dyn Rows, site: SiteId) -> Editor<'a> {
    Editor { directory, rows, site, now_ms: 0, has_claims: true, mails: Vec::new() }
}
