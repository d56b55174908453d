//! Tests of accounts, sign-in, access control and the audit log.

pub mod access;
mod account_limits;
mod audit;
mod base_url;
mod confidentiality;
mod handshake;
pub mod oidc_provider;
mod operators;
pub mod passkeys;
pub mod password_links;
mod revocation;
mod scopes;
pub mod sign_in;
mod socket_rights;
