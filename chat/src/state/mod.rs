//! Storage, caching, hashing and reads of a shard's state.

pub(crate) mod backup_rows;
pub(crate) mod cache;
pub(crate) mod checkpoint;
pub(crate) mod checkpointed;
pub(crate) mod erased;
pub(crate) mod keys;
pub(crate) mod kinds;
mod loaded_sessions;
pub(crate) mod read_cache;
pub(crate) mod reads;
pub(crate) mod restore;
pub(crate) mod rows;
mod search_facets;
mod search_filter;
pub(crate) mod session_scan;
mod session_times;
pub(crate) mod side_rows;
pub(crate) mod state_hash;
mod table_rows;
pub(crate) mod timers;
mod usage;
