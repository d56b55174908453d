//! Changes to an agent's logins, and to whether the agent may be assigned conversations.
//! Invariant: enums grow only at their end, structs never change.

use crate::ids::SiteId;
use crate::log::command::TokenHash;
use bincode::{Decode, Encode};

/// A change that is recorded in the Raft log of the agent's shard.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub enum AgentChange {
    /// Logs an agent in: creates the agent's row if there is none, and adds the token.
    /// `device`: the browser or app, shown in the list of logins.
    LogIn { site: SiteId, name: String, token: TokenHash, device: String },
    /// Ends the login with that name; see [`login_name`]. Idempotent.
    LogOut { login: u64 },
    /// The login was used: updates when it was last seen.
    Seen { token: TokenHash },
    /// Whether the agent is barred from having conversations, as suspended and removed agents and viewers are.
    /// Their open conversations return to the queue. Idempotent.
    Barred { barred: bool },
    /// The agent's last socket closed a moment ago.
    /// The agent keeps open conversations, but gets no new ones until they reconnect.
    Unreachable,
}

/// The public name of a login: enough of its token's hash to tell the agent's logins apart, but useless for logging in.
pub fn login_name(token: &TokenHash) -> u64 {
    token.iter().take(8).fold(0, |name, byte| name << 8 | u64::from(*byte))
}

/// One login of an agent.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub struct Login {
    pub token: TokenHash,
    /// Milliseconds since 1970.
    pub created_at_ms: u64,
    /// When it was last used, with a precision of one hour.
    pub seen_ms: u64,
    /// The browser or app that logged in; may be empty.
    pub device: String,
}
