//! A session's claim to a user ID, an email address or a phone number, and what its origin permits.
//! Invariant: [`Basis`] has the only table of these permissions. It grows only at its end.

use crate::ids::SessionId;
use crate::model::directory::{IdentifierKind, Identifiers};
use crate::model::thread::Verification;
use crate::testing::mutants::Mutant;
use bincode::{Decode, Encode};
use serde::{Deserialize, Serialize};

/// A sender's session has this fact with the value [`DMARC_FAILED`] while every email from them has failed DMARC.
pub const DMARC_FACT: &str = "dmarc";
pub const DMARC_FAILED: &str = "fail";

/// Where an identifier came from. Version 7.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Encode, Decode, Serialize, Deserialize)]
pub enum Basis {
    /// A visitor typed it, or their page reported it.
    Typed,
    /// The visitor opened the link in a confirmation request.
    Confirmed,
    /// A teammate entered it.
    Agent,
    /// The site signed it, or sent it with an API key or an import. A token's address needs `email_verified`.
    Site { is_verified: bool },
    /// A message came from it.
    Sender(Verification),
    /// An attribute from before version 7. It keeps whatever trust the directory gave it then.
    Unrecorded,
}

impl Basis {
    /// Whether replies are emailed to it without a confirmation.
    pub fn receives_email(self) -> bool {
        self != Basis::Typed
    }

    /// Whether sessions that share it are one customer.
    pub fn links(self) -> bool {
        match self {
            Basis::Typed => Mutant::TypedLinks.is_on(),
            Basis::Confirmed | Basis::Unrecorded => false,
            Basis::Agent => true,
            Basis::Site { is_verified } => is_verified,
            Basis::Sender(verification) => verification != Verification::Failed,
        }
    }

    /// Whether bots and automatic texts may reveal the details of its customer.
    pub fn discloses(self) -> bool {
        matches!(self, Basis::Site { is_verified: true } | Basis::Sender(Verification::Passed))
    }

    /// Orders the bases by what they permit.
    pub fn strength(self) -> u8 {
        [self.receives_email(), self.links(), self.discloses()].into_iter().map(u8::from).sum()
    }
}

/// Version 7.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode, Serialize, Deserialize)]
pub struct Claim {
    pub kind: IdentifierKind,
    pub text: String,
    pub basis: Basis,
    /// The attribute that holds it, such as `email_2`. `None` for a fact, a token or a channel's address.
    pub attribute: Option<String>,
    /// When it was written, in milliseconds since 1970. 0 if that is unknown.
    pub at_ms: u64,
}

/// The content of `Mail::Claims`. Version 7.
#[derive(Debug, Clone, Default, PartialEq, Eq, Encode, Decode)]
pub struct ClaimsReport {
    pub identifiers: Identifiers,
    /// The hashes of the identifiers that keep the trust that the directory has given them.
    pub unrecorded: Vec<u128>,
    /// The session that this one was merged into, if an agent has just undone that.
    pub unmerged_from: Option<SessionId>,
}

impl Claim {
    /// Whether this is a claim to that email address, in any letter case.
    pub fn is_address(&self, address: &str) -> bool {
        self.kind == IdentifierKind::Email && is_same_address(&self.text, address)
    }
}

/// Compares two email addresses, ignoring case and surrounding spaces.
pub fn is_same_address(one: &str, other: &str) -> bool {
    one.trim_ascii().eq_ignore_ascii_case(other.trim_ascii())
}
