//! What the meta group records so that a restore can repeat it, and where nodes write those records.
//! Invariant: enums grow only at their end.

use crate::ids::{NodeId, SessionId, SiteId};
use bincode::{Decode, Encode};
use serde::{Deserialize, Serialize};

#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub enum RestoreRecord {
    /// `node` makes a backup at this location.
    Location {
        location: String,
        node: NodeId,
    },
    /// Nodes stop writing to this location.
    ForgetLocation {
        location: String,
    },
    /// The site's data is being erased.
    SiteErased {
        site: SiteId,
    },
    /// One or all of the visitor's tokens were revoked.
    SignedOut {
        session: SessionId,
    },
    /// The visitor is blocked until this time, in milliseconds since 1970. 0 unblocks them.
    Blocked {
        session: SessionId,
        until_ms: u64,
    },
    Amended {
        session: SessionId,
        amendment: Amendment,
    },
    /// Like `MetaCommand::RecordErasures`, but skips the sessions that were recorded since their customer was sealed.
    Erased {
        sessions: Vec<SessionId>,
        sealed_ms: u64,
    },
    /// The entries with customers' data are being deleted from the audit chain of a site or of the operators.
    AuditPruned {
        site: SiteId,
    },
}

/// A change to what a session already had. It holds no content. A restore reuses seqs, so a message or note is also
/// identified by the time at which it was sent, in milliseconds since 1970.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Encode, Decode, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Amendment {
    Recalled {
        seq: u64,
        sent_ms: u64,
    },
    Edited {
        seq: u64,
        sent_ms: u64,
    },
    Merged {
        into: SessionId,
    },
    /// An agent has undone the session's merge into `from`. Version 7.
    Unmerged {
        from: SessionId,
    },
}
