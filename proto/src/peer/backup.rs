//! The calls by which a backup reads the rows of a group as they were at one moment.
//! Invariant: enums grow only at their end.

use crate::ids::{NodeId, ShardId};
use crate::peer::AppliedRow;
use bincode::{Decode, Encode};

/// A call for the rows of one group at one moment, for a backup.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub enum BackupCall {
    /// To the group's leader: keeps a view of its rows as they are now, including everything acknowledged before the
    /// call.
    Open { shard: ShardId },
    /// To the same node: returns the chunk with that number, counted from 0. The last chunk may be asked for again.
    Next { cut: u64, number: u32 },
    /// Releases the rows. They are also released after a minute without a call.
    Close { cut: u64 },
}

#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub enum BackupReply {
    Opened {
        cut: u64,
        applied: AppliedRow,
    },
    /// Rows in the form of a snapshot's chunk, with a checksum.
    Chunk {
        rows: Vec<u8>,
    },
    /// There is no such chunk: all rows were sent.
    End,
    Closed,
    NotLeader {
        hint: Option<NodeId>,
    },
    Failed {
        reason: String,
    },
}

crate::frozen!(BackupCall = 91, BackupReply = 92);
