//! The routes for a site's reusable content: canned replies, labels, macros, triggers, automation rules and experiments.

pub(crate) mod automations;
pub(crate) mod canned;
pub(crate) mod experiments;
pub(crate) mod labels;
pub(crate) mod macros;
pub(crate) mod triggers;
