//! The settings and messages with which agents keep their tickets. They begin with format version 6.
//! Invariant: enums grow only at their end, structs never change.

use crate::ids::AgentId;
use bincode::{Decode, Encode};

/// How a site's desk treats tickets. A timeout of 0 is off.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Encode, Decode)]
pub struct OwnershipRules {
    /// If false, a ticket uses a chat slot, and the other fields do not apply. It is always true from version 7.
    pub is_on: bool,
    /// The desk assigns no ticket to an agent for whom this many are waiting.
    pub capacity: u32,
    /// How long a ticket waits for its absent owner while a teammate is online.
    pub email_requeue_s: u32,
    pub messaging_requeue_s: u32,
    /// An agent loses all tickets after being offline for this many days on which a teammate was online.
    pub absence_days: u32,
}

impl Default for OwnershipRules {
    fn default() -> Self {
        OwnershipRules {
            is_on: false,
            capacity: 5,
            email_requeue_s: 4 * 3_600,
            messaging_requeue_s: 1_800,
            absence_days: 4,
        }
    }
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Encode, Decode)]
pub enum OwnershipChange {
    Rules(OwnershipRules),
    OutOfOffice { agent: AgentId, on: bool },
}

/// Whether a ticket waits for its owner.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Encode, Decode)]
pub enum Load {
    /// `warn_ms` is the time of the SLA warning, in milliseconds since 1970.
    Active {
        warn_ms: Option<u64>,
    },
    Idle,
    /// The visitor of a chat has returned, so it uses a chat slot again.
    Live,
}

/// What the desk requests of an agent's conversations. Those to which it does not apply ignore it.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Encode, Decode)]
pub enum OwnerRequest {
    ReportLoad,
    RequeueChat,
    RequeueTicket,
    /// Applies if it is still our turn, and the conversation's `part` is unchanged.
    RequeueUnanswered {
        part: u64,
    },
    /// Applies to a live chat in which the agent has not written since they got it. Added in version 7.
    RequeueUnansweredChat,
    /// Applies to a live chat whose visitor has waited for this agent since `since_ms` or longer. Added in version 7.
    RequeueWaitingChat {
        since_ms: u64,
    },
}
