//! Exports and imports a site's history as a directory with `history.jsonl` and `files/`.
//! Invariant: every line is imported, or reported with its number and a cause. Importing it again changes nothing.

// The file format.
mod check;
mod fields;
mod files;
pub mod format;
mod lines;

// The commands.
mod api;
mod chatwoot;
pub mod cli;
mod export;
mod import;
mod index;
mod lanes;
mod preflight;
mod report;
mod send;
mod writer;

// What the command sends to a node, and what the node does with it.
pub mod batch;
pub mod store;

pub mod fuzzing;

use sha2::{Digest, Sha256};

/// Session IDs are derived from this hash, so it must never change.
fn hash(text: &str) -> u128 {
    u128::from_be_bytes(Sha256::digest(text)[..16].try_into().expect("a SHA-256 hash has 32 bytes"))
}

fn is_default<T: Default + PartialEq>(value: &T) -> bool {
    *value == T::default()
}
