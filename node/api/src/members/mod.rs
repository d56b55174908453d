//! The routes for a site's members: their accounts, passwords, profiles and notifications.

pub(crate) mod accounts;
pub mod agents;
pub(crate) mod change_notice;
mod handover;
pub mod leftovers;
pub mod notices;
pub(crate) mod password_links;
pub(crate) mod people;
pub(crate) mod profile;
pub(crate) mod setup;
