//! The routes for a site's reusable content: canned replies, labels, macros, triggers and experiments.

pub(crate) mod canned;
pub(crate) mod experiments;
pub(crate) mod labels;
pub(crate) mod macros;
pub(crate) mod triggers;
