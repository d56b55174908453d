//! Verifies who a caller is: revocable credentials, and the identities of visitors.

pub(crate) mod credentials;
pub(crate) mod visitor_identity;
pub(crate) mod visitor_login;
