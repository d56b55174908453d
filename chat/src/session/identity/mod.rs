//! Who a session's visitor is: their proofs, claims and details, and what happens when they sign in.

pub(crate) mod carried;
pub(crate) mod claims;
pub(super) mod continuation;
pub(crate) mod customer;
pub(super) mod known_customer;
pub(crate) mod listed_last;
pub(crate) mod merge;
pub(super) mod merged_emails;
pub(crate) mod proofs;
pub(crate) mod sign_in;
pub(super) mod verification;
pub(crate) mod visitor_facts;
