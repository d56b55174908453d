//! The handlers of a site's API for conversations, customers, routing, content, bots and reports. `node/api` has the
//! route table and its access check.
//! Invariant: the site is always that of the credential.

pub mod bots;
pub mod content;
pub mod conversations;
pub mod customers;
pub mod names;
pub mod overview;
pub mod reports;
pub mod routing;
mod site_cache;
pub mod tenant;
