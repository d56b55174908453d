//! Verifies the identities that a site gives its visitors.

pub mod keys;
pub mod tokens;
