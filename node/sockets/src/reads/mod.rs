//! Reads the shards that this node leads, for calls that need no actor.

pub mod attachments;
pub mod customer_activity;
pub mod customers;
pub mod desk;
pub mod earlier_messages;
pub mod filtered;
pub mod inbox;
pub mod known_customer;
pub mod lists;
pub mod reports;
pub mod tickets;
