//! The history of a run: client requests, responses, events and cluster faults, stored in a file. `checkers` verifies
//! it.
//! Invariant: lines are in chronological order, and every written record can be read back unchanged.

pub mod read;
mod record;
mod write;

pub use record::*;
pub use write::{LINES_LEN_MAX, Recorder};
