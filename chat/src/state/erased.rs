//! Tracks whose content was erased since the last checkpoint, so that the node can remove the old versions of their
//! rows from its files.
//! Invariant: an erasure is reported with the checkpoint that writes it. Nothing here affects an outcome.

use crate::lifecycle::Erase;
use crate::state::checkpointed::{Checkpoint, Checkpointed, Size};
use crate::state::kinds::Kind;
use proto::ids::{SessionId, SiteId};
use std::collections::BTreeSet;

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Owner {
    Session(SessionId),
    Site(SiteId),
    Audit(SiteId),
    /// Content that is only in the log, or in old versions of the webhooks' rows.
    Log,
}

/// Erasures that someone requested are urgent. Expired, recalled and edited content is not, because it is spread over
/// most files.
#[derive(Default)]
pub(crate) struct Erased {
    /// Each owner comes with whether its erasure is urgent.
    pending: BTreeSet<(Owner, bool)>,
    writing: BTreeSet<(Owner, bool)>,
}

impl Checkpointed for Erased {
    fn save(&mut self, checkpoint: &mut Checkpoint) {
        for &id in &checkpoint.amended {
            self.add_session(id, false);
        }
        self.writing = std::mem::take(&mut self.pending);
    }

    fn saved(&mut self, written: bool) {
        let writing = std::mem::take(&mut self.writing);
        if !written {
            self.pending.extend(writing);
        }
    }

    fn size(&self, _: Size) -> usize {
        0
    }
}

impl Erased {
    pub(crate) fn add_session(&mut self, session: SessionId, is_urgent: bool) {
        let owner = Owner::Session(session);
        if is_urgent {
            self.pending.remove(&(owner, false));
        }
        if !self.pending.contains(&(owner, true)) {
            self.pending.insert((owner, is_urgent));
        }
    }

    pub(crate) fn add_site(&mut self, site: SiteId) {
        self.pending.insert((Owner::Site(site), true));
    }

    pub(crate) fn add_audit(&mut self, chain: SiteId) {
        self.pending.insert((Owner::Audit(chain), true));
    }

    pub(crate) fn add_log(&mut self) {
        self.pending.insert((Owner::Log, true));
    }

    /// The key prefixes that the erasures of the current checkpoint affect.
    pub(crate) fn prefixes(&self, is_urgent: bool) -> Vec<Vec<u8>> {
        let owners = self.writing.iter().filter(|(_, known)| *known == is_urgent);
        let of_owner = |&(owner, _): &(Owner, bool)| Kind::ALL.iter().filter_map(move |kind| prefix(*kind, owner));
        let distinct: BTreeSet<Vec<u8>> = owners.flat_map(of_owner).collect();
        distinct.into_iter().collect()
    }
}

fn prefix(kind: Kind, owner: Owner) -> Option<Vec<u8>> {
    let mut prefix = vec![kind as u8];
    match (kind.lifecycle().erase, owner) {
        (Erase::Session, Owner::Session(session)) => prefix.extend(session.0.to_be_bytes()),
        // Every deleted resource is an erasure of its site. Audit chains are large, and report their own.
        (Erase::Site, Owner::Site(site)) if kind != Kind::Audit => prefix.extend(site.0.to_be_bytes()),
        (_, Owner::Audit(chain)) if kind == Kind::Audit => prefix.extend(chain.0.to_be_bytes()),
        // Every scrub covers the log, but needs a prefix. These rows are few, and steps in the log repeat their reasons.
        (_, Owner::Log) if kind == Kind::Webhook => {}
        // The keys of earlier copies are no longer known.
        (Erase::Copy, Owner::Session(_)) => {}
        _ => return None,
    }
    Some(prefix)
}
