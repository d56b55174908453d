//! Tests with real processes. They share one binary, because linking RocksDB is slow.
//! Invariant: after each fault, all checks in `oracle` pass, and every process has exited.

mod requests;
mod support;

mod accounts;
mod api;
mod bots;
mod channels;
mod data;
mod desk;
mod email;
mod https;
mod limits;
mod malformed;
mod nodes;
mod released;
