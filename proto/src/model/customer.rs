//! What agents and imports change about a customer.
//! These types require cluster format version 4 or later.
//! Invariant: enums grow only at their end.

use crate::ids::{SessionId, VisitorId};
use crate::log::command::Party;
use bincode::{Decode, Encode};

#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub enum CustomerChange {
    /// Sets the visitor's attributes; `None` removes one.
    /// `create`: the visitor for whom the session is created if it does not exist.
    Set { by: Party, create: Option<VisitorId>, values: Vec<(String, Option<String>)> },
    /// Merges the customer into another one. Refused if they are verified or have an open conversation.
    Merge { into: SessionId },
    /// Creates the session, if it is missing, for a visitor who cannot open it. An email that is on its way to an erased
    /// thread is then refused. Version 5.
    Tombstone,
    /// One step of the erasure under a seal: closes any open conversation with `reason`, and erases like
    /// `Command::Erase`. Repeat it until the reply is `Done`. After that, only a later seal changes the session. Version 5.
    Erase { sealed_ms: u64, reason: String },
}
