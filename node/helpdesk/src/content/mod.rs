//! The routes for a site's reusable content: canned replies, labels, macros, triggers, automation rules and experiments.

pub mod automations;
pub mod canned;
pub mod experiments;
pub mod labels;
pub mod macros;
pub mod triggers;
