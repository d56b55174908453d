//! Small building blocks. Invariant: nothing here imports another folder of this crate.

pub mod addresses;
pub mod background;
pub mod byte_cache;
pub mod circuit_breaker;
pub mod client_address;
pub mod egress;
pub mod geo;
pub mod saved_text;
pub mod secrets;
pub mod sparse_map;
pub mod tcp_connection;
pub mod time;
pub mod tls_client;
pub mod window_count;
