//! Tests of the crate's public interface, in one binary.
//! Invariant: no test sleeps, and every wait has a deadline.

#![allow(clippy::unwrap_used)]

mod support;

mod log;

mod crash;

mod amnesia;

mod rocks;

mod compaction;

mod state;

mod survey;

#[cfg(target_os = "linux")]
mod wal_length;

#[cfg(target_os = "linux")]
mod encrypted;

mod writer;
