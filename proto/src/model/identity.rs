//! The identity that a site has signed for a visitor.
//! Invariant: it is stored apart from attributes and facts, so no form, message, bot, import or merge can change it.

use bincode::{Decode, Encode};
use serde::{Deserialize, Serialize};

/// The names of an identity's values, which are also the names of the attributes that show them to agents.
pub const IDENTITY_NAMES: [&str; 3] = ["user", "name", "email"];

/// The values of the visitor's latest proof of identity.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema))]
pub struct SignedIdentity {
    /// Your own ID for the user.
    user: String,
    /// Null unless the proof included it.
    name: Option<String>,
    /// Null unless the proof included it.
    email: Option<String>,
}

impl SignedIdentity {
    /// The values must come from a proof whose signature was checked. This crate has no keys and cannot check that, so
    /// `clippy.toml` bans other calls.
    pub fn from_proof(user: String, name: Option<String>, email: Option<String>) -> SignedIdentity {
        SignedIdentity { user, name, email }
    }

    pub fn user(&self) -> &str {
        &self.user
    }

    /// The value with one of the [`IDENTITY_NAMES`], if the proof included it.
    pub fn get(&self, name: &str) -> Option<&str> {
        match name {
            "user" => Some(&self.user),
            "name" => self.name.as_deref(),
            "email" => self.email.as_deref(),
            _ => None,
        }
    }

    /// The names and values that the proof included.
    pub fn values(&self) -> impl Iterator<Item = (&'static str, &str)> {
        IDENTITY_NAMES.into_iter().filter_map(move |name| Some((name, self.get(name)?)))
    }
}
