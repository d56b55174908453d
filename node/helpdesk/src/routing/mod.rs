//! The routes that decide who gets a conversation: teams, agents' settings (seats), routing rules and SLA targets.

pub mod desk;
pub mod dry_run;
pub mod facts;
pub mod rules;
pub mod seat;
pub mod sla;
