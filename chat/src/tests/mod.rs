//! The tests of the whole crate, and what they share.
//! Invariant: every random case can be repeated from its seed.

mod acts;
mod agent_access;
mod archive;
mod attachments;
mod audit;
mod balance;
mod bots;
mod checkpoints;
mod customers;
mod desk;
mod dry_run;
mod emails;
mod erase;
mod feed;
mod file_objects;
mod golden;
mod golden_side;
mod inbox;
mod mails;
mod merge;
mod messages;
mod notes;
mod proactive;
mod queue_position;
mod reconcile;
mod reports;
mod reports_by_hand;
mod reports_sla;
mod reports_undo;
mod resources;
mod routing;
mod sessions;
mod steps;
mod transfers;
mod webhooks;
pub(crate) mod world;
