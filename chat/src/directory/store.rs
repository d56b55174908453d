//! The rows of the directories. Only unwritten rows are in memory.
//! Invariant: a read returns the same result before and after a checkpoint.

use super::counts::CountedEmail;
use crate::limits::CUSTOMER_MEMBERS_MAX;
use crate::outcome::ApplyError;
use crate::state::cache::{MemorySize, Table};
use crate::state::checkpointed::{Checkpoint, TableRow, checkpointed};
use crate::state::keys;
use crate::state::kinds::Kind;
use crate::state::rows::{self, Rows};
use bincode::{Decode, Encode};
use proto::ids::{SessionId, SiteId};
use proto::log::command::Mail;
use proto::model::directory::{Identifier, Identifiers, LinkKind};
use std::collections::BTreeSet;

/// The site of the rows that belong to the whole shard.
pub(crate) const NO_SITE: SiteId = SiteId(0);
/// The approximate size of a typical row in memory, in bytes.
const ROW_BYTES: usize = 256;
/// How many unwanted rows in a row a scan steps over. A new scan that starts after them costs about as much.
const SKIPS_MAX: usize = 8;

/// The sections of a directory. Each comment describes the `first` and `last` parts of the section's keys.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Section {
    /// The key is 0 and a session.
    Node = 1,
    /// The key is a parent session and a child that is not a thread.
    Child = 2,
    /// The key is a parent session and a thread.
    Thread = 3,
    /// The key is the hash of a trusted identifier, and a session.
    Trusted = 4,
    /// The key is the hash of an identifier that a visitor typed, and a session. These have their own section, so that
    /// they cannot crowd out trusted identifiers.
    Typed = 5,
    /// The key is 0 and the hash of an email or a Message-ID. The row records the email's thread.
    Pin = 6,
    /// The key is 0 and a sender's session.
    Usage = 7,
    /// The key is 0 and a customer's root session, under `NO_SITE`. This row (a seal) marks the customer as being
    /// erased.
    Seal = 8,
    /// Both parts of the key are 0, under `NO_SITE`.
    Scan = 9,
    /// The key is 0 and a session, in the session's shard. Under `NO_SITE`, both parts are 0.
    LastSeal = 10,
    /// The key is the hash of a participant's address or the session from which a thread arose, and that thread.
    Related = 22,
    /// The key is a thread and a key that it has reported for `Related`, in the thread's shard.
    Reported = 24,
    /// The key is 0 and the hash of an address, under `NO_SITE`.
    Counts = 20,
    /// The key is 0 and the hash of an address.
    Address = 21,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Key {
    pub site: SiteId,
    pub section: Section,
    pub first: u128,
    pub last: u128,
}

impl Key {
    pub(crate) const SCAN: Key = Key { site: NO_SITE, section: Section::Scan, first: 0, last: 0 };

    /// The newest seal that this shard has issued.
    pub(crate) const LAST_SEAL: Key = Key { site: NO_SITE, section: Section::LastSeal, first: 0, last: 0 };

    /// The newest seal under which the session was erased.
    pub(crate) fn erased_under(site: SiteId, session: SessionId) -> Key {
        Key { site, section: Section::LastSeal, first: 0, last: session.0 }
    }

    pub(crate) fn seal(root: SessionId) -> Key {
        Key { site: NO_SITE, section: Section::Seal, first: 0, last: root.0 }
    }

    pub(crate) fn bytes(self) -> Vec<u8> {
        let (site, first, last) = (self.site.0.to_be_bytes(), self.first.to_be_bytes(), self.last.to_be_bytes());
        [&[Kind::Directory as u8, self.section as u8][..], &site, &first, &last].concat()
    }
}

/// Added in version 5.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub(crate) enum DirectoryRow {
    Node(Box<Node>),
    /// The row has no data besides its key.
    Mark,
    Pin(SessionId),
    Usage(Usage),
    /// The customer's site and the time at which their erasure began.
    Seal(SiteId, u64),
    /// How far the shard's sessions have reported their identifiers. `None`: all have.
    Scan(Option<SessionId>),
    /// The time of a seal.
    LastSeal(u64),
    /// The recent automatic emails to an address, oldest first. Added in version 6.
    Counts(Vec<CountedEmail>),
    /// What the owner of an address chose on the unsubscribe page. Added in version 7.
    Address {
        is_unsubscribed: bool,
    },
}

proto::frozen!(DirectoryRow = 163,);

/// A session's place in its customer. A session without a row has the default.
#[derive(Debug, Clone, Default, PartialEq, Eq, Encode, Decode)]
pub(crate) struct Node {
    pub parent: Option<(SessionId, LinkKind)>,
    pub identifiers: Identifiers,
    /// The sessions that this one was unlinked from.
    pub apart: Vec<SessionId>,
    /// In a root: when the customer's block ends, in milliseconds since 1970.
    pub blocked_ms: Option<u64>,
    pub last_thread: Option<SessionId>,
    /// The number of email threads, not counting filtered emails.
    pub threads: u64,
    /// In a thread: whether its parent counts it.
    pub is_counted: bool,
}

/// A sender's emails in one hour and their bytes on one day. Both are counted from 1970.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Encode, Decode)]
pub(crate) struct Usage {
    pub hour: u64,
    pub emails: u32,
    pub day: u64,
    pub bytes: u64,
}

/// A changed row. `None` deletes it.
pub(crate) struct Unwritten(Option<DirectoryRow>);

impl MemorySize for Unwritten {
    fn bytes(&self) -> usize {
        ROW_BYTES
    }

    fn is_droppable(&self) -> bool {
        true
    }
}

pub(crate) struct Directory {
    pub table: Table<Key, Unwritten>,
}

checkpointed!(Directory { tables: [table], other: [] });

impl TableRow<Key> for Unwritten {
    const IS_EVICTABLE: bool = false;

    fn write(&mut self, key: Key, checkpoint: &mut Checkpoint) {
        checkpoint.put(key.bytes(), self.0.as_ref());
    }
}

impl Directory {
    pub(crate) fn new() -> Directory {
        Directory { table: Table::new() }
    }

    pub(crate) fn put(&mut self, key: Key, row: Option<DirectoryRow>) {
        // The tick only serves eviction, which these values never wait for.
        self.table.put(key, 0, Unwritten(row));
    }

    pub(crate) fn get(&self, rows: &dyn Rows, key: Key) -> Result<Option<DirectoryRow>, ApplyError> {
        match self.table.peek(&key) {
            Some(row) => Ok(row.0.clone()),
            None => rows::read(rows, "directory", &key.bytes()),
        }
    }

    /// The time in a `LastSeal` row, or 0.
    pub(crate) fn last_seal(&self, rows: &dyn Rows, key: Key) -> Result<u64, ApplyError> {
        Ok(if let Some(DirectoryRow::LastSeal(sealed_ms)) = self.get(rows, key)? { sealed_ms } else { 0 })
    }

    /// Scans up to `limit` keys that differ from `from` only in their last part, starting at `from`. Returns the
    /// session in that part of each key.
    pub(crate) fn scan(&self, rows: &dyn Rows, from: Key, limit: usize) -> Result<Vec<SessionId>, ApplyError> {
        let in_memory = self.table.range(from).take_while(|(key, _)| Key { last: from.last, ..**key } == from);
        let in_memory = in_memory.filter(|(_, row)| row.0.is_some()).take(limit);
        let mut found: Vec<SessionId> = in_memory.map(|(key, _)| SessionId(key.last)).collect();
        let (start, enough) = (from.bytes(), found.len() + limit);
        rows.scan(&start[..start.len() - size_of::<u128>()], Some(&start), false, &mut |key, _| {
            found.extend(keys::last_session(key).filter(|id| self.table.peek(&Key { last: id.0, ..from }).is_none()));
            found.len() < enough
        })?;
        found.sort_unstable();
        found.truncate(limit);
        Ok(found)
    }
}

/// A member of a customer, and the number of links between it and the top of the tree.
pub(crate) struct Placed {
    pub session: SessionId,
    pub node: Node,
    pub depth: usize,
}

/// Reads one site's directory.
#[derive(Clone, Copy)]
pub(crate) struct Reader<'a> {
    pub directory: &'a Directory,
    pub rows: &'a dyn Rows,
    pub site: SiteId,
}

impl Reader<'_> {
    pub(crate) fn get(self, section: Section, last: u128) -> Result<Option<DirectoryRow>, ApplyError> {
        self.directory.get(self.rows, Key { site: self.site, section, first: 0, last })
    }

    pub(crate) fn list(self, section: Section, first: u128, limit: usize) -> Result<Vec<SessionId>, ApplyError> {
        self.directory.scan(self.rows, Key { site: self.site, section, first, last: 0 }, limit)
    }

    /// Those of `firsts` that may have rows in the section, in ascending order. One scan serves all that are close
    /// together, so in a sparse section the cost does not depend on their number.
    pub(crate) fn with_rows(self, section: Section, firsts: &BTreeSet<u128>) -> Result<BTreeSet<u128>, ApplyError> {
        let key_of = |first: u128| Key { site: self.site, section, first, last: 0 };
        let is_in_memory = |first: &u128| {
            let from = key_of(*first);
            self.directory.table.range(from).next().is_some_and(|(key, _)| Key { last: 0, ..*key } == from)
        };
        let mut found: BTreeSet<u128> = firsts.iter().copied().filter(is_in_memory).collect();
        let mut rest = firsts.iter().copied().peekable();
        while let Some(&first) = rest.peek() {
            let start = key_of(first).bytes();
            let prefix = &start[..start.len() - 2 * size_of::<u128>()];
            let mut skips = 0;
            self.rows.scan(prefix, Some(&start), false, &mut |key, _| {
                let Some(stored) = key[prefix.len()..].first_chunk::<16>() else { return true };
                let stored = u128::from_be_bytes(*stored);
                skips += 1;
                while let Some(wanted) = rest.next_if(|wanted| *wanted <= stored) {
                    found.extend((wanted == stored).then_some(wanted));
                    skips = 0;
                }
                skips < SKIPS_MAX && rest.peek().is_some()
            })?;
            if skips < SKIPS_MAX {
                // The section has ended, or nothing is left to look for.
                break;
            }
        }
        Ok(found)
    }

    pub(crate) fn node(self, session: SessionId) -> Result<Node, ApplyError> {
        Ok(match self.get(Section::Node, session.0)? {
            Some(DirectoryRow::Node(node)) => *node,
            _ => Node::default(),
        })
    }

    pub(crate) fn root(self, mut session: SessionId) -> Result<SessionId, ApplyError> {
        for _ in 0..=CUSTOMER_MEMBERS_MAX {
            let Some((parent, _)) = self.node(session)?.parent else { return Ok(session) };
            session = parent;
        }
        Err(rows::corrupt("directory", "its links form a cycle"))
    }

    /// The session and its descendants, without threads. Each parent precedes its children.
    pub(crate) fn subtree(self, top: SessionId) -> Result<Vec<Placed>, ApplyError> {
        let mut members = vec![Placed { session: top, node: self.node(top)?, depth: 0 }];
        let mut at = 0;
        while let Some((parent, depth)) = members.get(at).map(|member| (member.session, member.depth + 1)) {
            for session in self.list(Section::Child, parent.0, CUSTOMER_MEMBERS_MAX)? {
                members.push(Placed { session, node: self.node(session)?, depth });
            }
            if members.len() > CUSTOMER_MEMBERS_MAX {
                return Err(rows::corrupt("directory", "a customer has too many sessions"));
            }
            at += 1;
        }
        Ok(members)
    }

    /// The members of the session's customer.
    pub(crate) fn tree(self, session: SessionId) -> Result<Vec<Placed>, ApplyError> {
        self.subtree(self.root(session)?)
    }

    pub(crate) fn is_sealed(self, root: SessionId) -> Result<bool, ApplyError> {
        Ok(self.sealed_ms(root)?.is_some())
    }

    pub(crate) fn sealed_ms(self, root: SessionId) -> Result<Option<u64>, ApplyError> {
        Ok(match self.directory.get(self.rows, Key::seal(root))? {
            Some(DirectoryRow::Seal(site, sealed_ms)) if site == self.site => Some(sealed_ms),
            _ => None,
        })
    }
}

/// Changes one site's directory.
pub(crate) struct Editor<'a> {
    pub directory: &'a mut Directory,
    pub rows: &'a dyn Rows,
    pub site: SiteId,
    pub now_ms: u64,
    /// Whether the shard has `Feature::Claims`.
    pub has_claims: bool,
    /// The mails that the caller must send.
    pub mails: Vec<Mail>,
}

impl Editor<'_> {
    pub(crate) fn read(&self) -> Reader<'_> {
        Reader { directory: self.directory, rows: self.rows, site: self.site }
    }

    pub(crate) fn put(&mut self, section: Section, (first, last): (u128, u128), row: Option<DirectoryRow>) {
        self.directory.put(Key { site: self.site, section, first, last }, row);
    }

    pub(crate) fn change_node(&mut self, session: SessionId, change: impl FnOnce(&mut Node)) -> Result<(), ApplyError> {
        let before = self.read().node(session)?;
        let mut node = before.clone();
        change(&mut node);
        if node == before {
            return Ok(());
        }
        // The other sections are indexes of the nodes.
        for (node, row) in [(&before, None), (&node, Some(DirectoryRow::Mark))] {
            for Identifier { hash, is_trusted, .. } in &node.identifiers.list {
                self.put(if *is_trusted { Section::Trusted } else { Section::Typed }, (*hash, session.0), row.clone());
            }
            if let Some((parent, kind)) = node.parent {
                let section = if kind == LinkKind::Thread { Section::Thread } else { Section::Child };
                self.put(section, (parent.0, session.0), row);
            }
        }
        let row = (node != Node::default()).then(|| DirectoryRow::Node(Box::new(node)));
        self.put(Section::Node, (0, session.0), row);
        Ok(())
    }
}
