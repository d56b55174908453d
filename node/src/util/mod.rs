//! Small building blocks. Invariant: nothing here imports another folder of this crate.

pub(crate) mod actors;
pub(crate) mod addresses;
pub(crate) mod background;
pub(crate) mod byte_cache;
pub(crate) mod circuit_breaker;
pub(crate) mod client_address;
pub(crate) mod egress;
pub(crate) mod geo;
pub(crate) mod saved_text;
pub mod secrets;
pub(crate) mod sparse_map;
pub(crate) mod tcp_connection;
pub(crate) mod time;
