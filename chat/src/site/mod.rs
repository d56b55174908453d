//! What belongs to a site as a whole: its audit log, canned replies, macros, triggers and views.

pub(crate) mod audit;
pub(crate) mod bots;
pub(crate) mod resources;
