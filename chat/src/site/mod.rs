//! Site-wide data: the audit log, canned replies, macros, triggers and views.

pub(crate) mod audit;
pub(crate) mod bots;
pub(crate) mod changes;
pub(crate) mod lists;
pub(crate) mod personal;
pub(crate) mod resources;
