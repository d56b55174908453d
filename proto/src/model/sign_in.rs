//! Second factors and single sign-on. The meta group stores these records, and nodes interpret them. Since version 4.
//! Invariant: enums grow only at their end, structs never change.

use crate::ids::{AgentId, SiteId};
use crate::log::command::{SecretBytes, TokenHash};
use bincode::{Decode, Encode};

/// The owner of a sign-in record.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Encode, Decode)]
pub enum SignInOwner {
    /// The key that signs tickets.
    Cluster,
    /// The second factor of the admin password.
    Operator,
    Site(SiteId),
    Agent(AgentId),
}

#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub struct SignInRow {
    /// Counts the changes, from 1.
    pub revision: u64,
    /// Random, so that a retry can be distinguished from an identical change by another node.
    pub writer: [u8; 32],
    /// The hash of an agent's identity at a provider. No two agents have the same one.
    pub identity: Option<TokenHash>,
    /// JSON.
    pub record: String,
}

/// The part of a record that backups leave out.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub struct SignInSecretRow {
    pub secret: SecretBytes,
}

crate::frozen!(SignInRow = 221, SignInSecretRow = 222);
