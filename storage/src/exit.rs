//! Ends a process whose other threads may still use RocksDB.
//! Invariant: no exit handler runs. RocksDB's handlers free its global caches, and a thread that then reads one crashes.

use crate::StorageError;
use std::io::Write;

/// Exit code of a process whose disk failed: `EX_TEMPFAIL` of sysexits.h.
pub const EXIT_DISK: u8 = 75;

/// Use it in place of `std::process::exit`. It does not flush standard output.
#[expect(unsafe_code, reason = "the standard library always runs the exit handlers")]
pub fn exit_now(code: u8) -> ! {
    // SAFETY: `_exit` has no preconditions.
    unsafe { libc::_exit(code.into()) }
}

/// Stops the process after a failed sync or a full disk, with one line on stderr and exit code 75. Pass it as
/// `on_fatal` in production.
pub fn exit_on_fatal(error: &StorageError) -> ! {
    // Locked until the end, so that no other thread prints a line after this one.
    let _silent = std::io::stdout().lock();
    let mut stderr = std::io::stderr().lock();
    let reason = match error {
        StorageError::Corrupt { .. } => {
            "the database is damaged, stopping immediately; if this persists after a restart, rejoin the node with an empty data directory"
        }
        _ => "the log could not be made durable, stopping immediately to avoid acknowledging unsaved writes",
    };
    // If the line cannot be written, the exit code still indicates the reason.
    let _ = writeln!(stderr, "everdesk: fatal: {reason}: {error}");
    exit_now(EXIT_DISK)
}
