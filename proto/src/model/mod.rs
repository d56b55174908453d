//! Types that commands, rows and frames share.

pub mod action;
pub mod agent;
pub mod archive;
pub mod attachment;
pub mod audit;
pub mod automation;
pub mod bot;
pub mod channel;
pub mod connector;
pub mod customer;
pub mod desk;
pub mod dialog;
pub mod directory;
pub mod email;
pub mod end_to_end;
pub mod experiment;
pub mod expiry;
pub mod identity;
pub mod notice;
pub mod resources;
pub mod restore_record;
pub mod sign_in;
pub mod sla;
pub mod thread;
pub mod ticket;
pub mod webhook;
