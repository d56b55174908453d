//! Simulates a disk without threads, for the simulation tests. Compiled only with the feature `sim`.
//! Invariant: all randomness here comes from the simulation's seed, through `getrandom`.

use std::sync::Arc;
use std::time::Duration;
use storage::{LogWriter, MemEngine, OnFatal, SteppedWriter, Watermarks, WriterOptions};
use tokio::sync::Notify;

use crate::node::Storage;

/// Longest time that one disk operation takes. Most take at most a tenth of it.
const DISK_STEP_MAX: Duration = Duration::from_millis(4);
/// Longest time for which the watermark file may be out of date.
const WATERMARK_INTERVAL: Duration = Duration::from_millis(5);

/// How long the next disk operation takes.
pub fn disk_pause() -> Duration {
    let random = getrandom::u32().unwrap_or(0);
    // Most operations are quick and some are slow: if the order never varied, faults would stay hidden.
    let max = if random.is_multiple_of(16) { DISK_STEP_MAX } else { DISK_STEP_MAX / 10 };
    max / 256 * (random >> 8 & 0xff)
}

/// Opens a node's storage on a simulated disk. The log writer is a task of the current runtime and ends with it.
pub fn open_storage(engine: Arc<MemEngine>, on_fatal: OnFatal) -> Storage {
    let watermarks = Watermarks::in_memory(&engine);
    let queued = Arc::new(Notify::new());
    let wake = queued.clone();
    let (writer, driven) = LogWriter::driven(
        engine.clone(),
        watermarks,
        WriterOptions::default(),
        on_fatal,
        Arc::new(move || wake.notify_one()),
    );
    #[expect(clippy::disallowed_methods, reason = "simulates the writer's thread, which ends with the machine")]
    tokio::spawn(write(driven, queued));
    Storage { engine, writer }
}

async fn write(mut writer: SteppedWriter, queued: Arc<Notify>) {
    let mut persisted_at = tokio::time::Instant::now();
    loop {
        while writer.gather() {
            tokio::time::sleep(disk_pause()).await;
            writer.store();
            // The data is on the disk but not acknowledged yet, so a crash here leaves the outcome unknown.
            tokio::time::sleep(disk_pause() / 2).await;
            writer.answer();
            if persisted_at.elapsed() >= WATERMARK_INTERVAL {
                writer.persist_watermarks();
                persisted_at = tokio::time::Instant::now();
            }
        }
        if tokio::time::timeout(WATERMARK_INTERVAL, queued.notified()).await.is_err() {
            writer.persist_watermarks();
            queued.notified().await;
        }
    }
}
