//! Authenticates and authorizes callers: agents, API keys, operators and visitors.

pub mod access;
pub mod caller;
pub mod challenge;
pub mod credentials;
pub mod login_limit;
pub mod restore_record;
pub mod sign_in_store;
pub mod visitor_login;
