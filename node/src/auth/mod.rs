//! Verifies who a caller is: revocable credentials, and the identities of visitors.

pub(crate) mod caller;
pub(crate) mod credentials;
pub(crate) mod identity_keys;
pub(crate) mod visitor_identity;
pub(crate) mod visitor_login;
