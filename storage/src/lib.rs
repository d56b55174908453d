//! Stores everything that a node keeps on its disk: Raft logs, votes, state rows, and the watermarks that detect lost
//! data.
//! Invariant: data survives a power cut once its `Done` was called with `Ok`, and a replica that lost such data is
//! never opened as if it were complete.
//!
//! To write, a replica's [`RaftLog`] hashes new entries and passes them to the node's [`LogWriter`]. The writer merges
//! the writes of all replicas into one batch, syncs the [`Engine`] once, and then raises the [`Watermarks`].

#![cfg_attr(test, allow(clippy::unwrap_used))]

mod batch;
mod blobs;
mod checksum;
mod compression;
mod encrypted;
mod engine;
mod error;
mod exit;
#[doc(hidden)]
pub mod fuzzing;
mod inspect;
mod keys;
mod mem;
mod mem_disk;
mod origin;
mod priority;
mod raft_log;
mod raft_log_open;
mod record_types;
mod rocks;
mod rocks_options;
mod rocks_view;
mod row_format;
mod scrub;
mod snapshot;
mod state_table;
mod state_view;
mod sync_times;
mod tail;
mod wal_length;
mod watermark;
mod watermark_file;
mod worker;
mod writer;

pub use batch::{Batch, Op};
pub use encrypted::layout_of;
pub use engine::{BeforeStep, Durability, Engine, Family, NotCached, View, Visit};
pub use error::StorageError;
pub use exit::{EXIT_DISK, exit_now, exit_on_fatal};
pub use inspect::{SalvagedReplica, StoppedNode};
pub use mem::MemEngine;
pub use origin::origin_of;
pub use priority::{BACKGROUND_NICE, lower_thread_priority};
pub use raft_log::{BODY_BYTES_MAX, LogOptions, LogState, Opened, RaftLog};
pub use raft_log_open::RETIRED_TEXT;
pub use rocks::RocksEngine;
pub use rocks_options::{CACHE_MIB_MIN, RocksOptions};
pub use scrub::{Erasure, Scrub, ScrubMark};
pub use snapshot::{CHUNK_BYTES_MAX, StateSnapshot, decode_chunk};
pub use state_table::{Installer, ROW_KEY_BYTES_MAX, ROW_VALUE_BYTES_MAX, StateTable};
pub use state_view::StateView;
pub use tail::LogEntry;
pub use watermark::Watermarks;
pub use worker::SteppedWriter;
pub use writer::{Done, LogWriter, OnFatal, WriterOptions};
