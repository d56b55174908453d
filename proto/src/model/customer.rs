//! What agents and imports change about a customer, and what a session knows about its customer.
//! These types require cluster format version 4 or later.
//! Invariant: enums grow only at their end.

use crate::ids::{SessionId, VisitorId};
use crate::log::command::Party;
use crate::model::claim::Claim;
use crate::model::thread::Verification;
use bincode::{Decode, Encode};
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};

#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub enum CustomerChange {
    /// Sets the visitor's attributes; `None` removes one.
    /// `create`: the visitor for whom the session is created if it does not exist.
    Set { by: Party, create: Option<VisitorId>, values: Vec<(String, Option<String>)> },
    /// Merges the customer into another one. Refused if they are verified or have an open conversation, and from
    /// version 7 on, where the directory links them instead.
    Merge { into: SessionId },
    /// Creates the session, if it is missing, for a visitor who cannot open it. An email that is on its way to an erased
    /// thread is then refused. Version 5.
    Tombstone,
    /// One step of the erasure under a seal: closes any open conversation with `reason`, and erases like
    /// `Command::Erase`. Repeat it until the reply is `Done`. After that, only a later seal changes the session. Version 5.
    Erase { sealed_ms: u64, reason: String },
    /// Replaces the session's copy of its customer's attributes, and reroutes a queued conversation. Version 6.
    Copy(CopiedAttributes),
    /// The address that the visitor's latest token marks as verified, if any. Version 6.
    VerifyEmail(Option<String>),
    /// Like `Set`, for a user who stands for a customer with their address. Bots and automatic texts reveal these values
    /// to the user only if that address is verified. Version 6.
    SetShared { by: Party, values: Vec<(String, Option<String>)> },
    /// Moves a contact to the end of the customer list, because another session lists its customer. Version 6.
    ListLast,
    /// Erases from another customer's thread the emails that the addresses with these hashes wrote until `until_ms`, in
    /// milliseconds since 1970, and removes them from its participants. Version 7.
    EraseParticipant { addresses: Vec<u128>, until_ms: u64 },
    /// A visitor's form answers. They are facts that page data never replaces, and an empty one is removed. Another
    /// `email` replaces a typed or confirmed address, but not an agent's or the site's. Version 7.
    Form(Vec<(String, String)>),
    /// Undoes the session's sign-in, or its merge from before version 7. Version 7.
    Unmerge,
    /// An email from this address has continued the chat. If the visitor has confirmed the address, it now links like a
    /// sender's. Version 7.
    AnsweredFrom(String),
}

impl CustomerChange {
    /// Whether it needs `Feature::Claims`.
    pub fn needs_claims(&self) -> bool {
        matches!(self, CustomerChange::Form(_) | CustomerChange::Unmerge | CustomerChange::AnsweredFrom(_))
    }
}

/// The customer's name, and the attributes that routes and bot conditions name, if other sessions hold them. Version 6.
#[derive(Debug, Clone, Default, PartialEq, Eq, Encode, Decode, Serialize, Deserialize)]
pub struct CopiedAttributes {
    pub attributes: BTreeMap<String, String>,
    /// Whether the sender is verified, so that bot conditions see them too.
    pub is_disclosed: bool,
}

/// How sure it is that the sender is the customer. `verified`: a verified email, a platform's user, or a token with
/// `email_verified`. `unverified`: any other token, or an email of unknown authenticity. `failed`: an email that failed
/// verification.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema))]
#[serde(rename_all = "lowercase")]
pub enum Trust {
    Verified,
    Unverified,
    Failed,
    #[default]
    Anonymous,
}

impl From<Verification> for Trust {
    fn from(verification: Verification) -> Trust {
        match verification {
            Verification::Passed => Trust::Verified,
            Verification::Failed => Trust::Failed,
            Verification::Unknown | Verification::Unrecorded => Trust::Unverified,
        }
    }
}

/// The address by which the directory links a sender to their customer.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum SenderAddress {
    Email(String),
    Phone(String),
    /// The email address in a signed-in user's token.
    User(String),
}

/// What one session knows about its visitor.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct SessionDetails {
    pub trust: Trust,
    pub address: Option<SenderAddress>,
    /// The visitor attributes.
    pub attributes: BTreeMap<String, String>,
    /// The names of the attributes that the sender must not learn, although this session holds them.
    pub withheld: BTreeSet<String>,
    /// What the visitor's page or platform has reported.
    pub facts: BTreeMap<String, String>,
    /// Whether the session was merged into another one.
    pub is_merged: bool,
    pub copy: CopiedAttributes,
    /// Release 0.5.0 sends neither this field nor the following ones.
    #[serde(default)]
    pub claims: Vec<Claim>,
    /// Whether neither the site nor a channel has said who the visitor is.
    #[serde(default)]
    pub is_anonymous: bool,
    /// The chats that were merged into this session, oldest first.
    #[serde(default)]
    pub merged: Vec<SessionId>,
    #[serde(default)]
    pub merged_into: Option<SessionId>,
}
