//! The routes of a site's API for conversations, customers, routing, content, bots and reports. `node/api` checks
//! their access rules.
//! Invariant: the site is always that of the credential.

pub mod bots;
pub mod content;
pub mod conversations;
pub mod customers;
pub mod names;
pub mod overview;
pub mod reports;
mod routes;
pub mod routing;
mod site_cache;
pub mod tenant;

pub use routes::routes;
