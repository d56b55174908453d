//! The routes for texts and actions that a site prepares: canned replies, labels, macros, triggers and experiments.

pub(crate) mod canned;
pub(crate) mod experiments;
pub(crate) mod labels;
pub(crate) mod macros;
pub(crate) mod triggers;
