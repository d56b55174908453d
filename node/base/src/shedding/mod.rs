//! Load shedding: an overloaded node skips optional work, in three levels. See docs/operate/overload.md.
//! Invariant: messages, acks, handoffs and inbound channel messages are never shed.

pub mod level;
pub mod message_size;
mod reads;
pub mod settings;
pub mod worker_wait;

pub use reads::admit_read;
pub use settings::{MODES, SETTINGS};

use crate::http::problem::Problem;
use crate::telemetry::warnings::{self, Warning};
use proto::client::{ErrorCode, ErrorInfo};
use std::sync::atomic::{AtomicU8, Ordering};
use std::time::Duration;

/// From level 1, typing indicators, queue positions and counts update at most this often.
pub const UPDATE_INTERVAL: Duration = Duration::from_secs(5);
const RETRY_AFTER: Duration = Duration::from_secs(10);
const OVERLOADED: &str = "the server is overloaded: try again in a moment";

static LEVEL: AtomicU8 = AtomicU8::new(0);

/// Optional work that a node can shed.
#[derive(Debug, Clone, Copy)]
pub enum Work {
    /// Typing indicators, queue positions, counts and live lists at their full rate, and streamed bot answers.
    LiveUpdates,
    /// Any number of reads of lists and conversations at once. See [`admit_read`].
    UnlimitedReads,
    Llm,
    Triggers,
    Indexing,
    Reports,
    Thumbnails,
    /// New anonymous visitors who have solved no proof-of-work challenge.
    UnchallengedVisitors,
    NewVisitors,
    Uploads,
}

/// A request that was refused because its work is shed.
#[derive(Debug)]
pub struct ShedError {
    retry_after: Duration,
}

impl ShedError {
    fn counted(retry_after: Duration) -> ShedError {
        metrics::counter!("chat_load_shedding_refused_total").increment(1);
        ShedError { retry_after }
    }
}

/// This node's level, from 0 to 3.
pub fn level() -> u8 {
    LEVEL.load(Ordering::Relaxed)
}

pub fn is_shed(work: Work) -> bool {
    let from_level = match work {
        Work::LiveUpdates | Work::UnlimitedReads => 1,
        Work::Llm | Work::Triggers | Work::Indexing | Work::Reports | Work::Thumbnails => 2,
        Work::UnchallengedVisitors => 2,
        Work::NewVisitors | Work::Uploads => 3,
    };
    level() >= from_level
}

/// Admits a request, or counts it as refused.
/// # Errors
/// The node is currently shedding this work.
pub fn admit(work: Work) -> Result<(), ShedError> {
    if is_shed(work) {
        return Err(ShedError::counted(RETRY_AFTER));
    }
    Ok(())
}

impl From<ShedError> for Problem {
    fn from(shed: ShedError) -> Problem {
        let retry_after_ms = Some(shed.retry_after.as_millis() as u64);
        Problem { retry_after_ms, ..Problem::unavailable(OVERLOADED).of_kind("overloaded") }
    }
}

impl From<ShedError> for ErrorInfo<'static> {
    fn from(shed: ShedError) -> Self {
        ErrorInfo::retry(ErrorCode::Overloaded, OVERLOADED, shed.retry_after)
    }
}

/// Sets this node's level and the corresponding warning.
pub fn set_level(level: u8, pinned: bool) {
    if LEVEL.swap(level, Ordering::Relaxed) > 0 && level == 0 {
        tracing::info!("load shedding has ended");
    }
    let warning = (level > 0).then_some(Warning::LoadShedding { level, pinned });
    warnings::replace(warning, |known| matches!(known, Warning::LoadShedding { .. }));
    metrics::gauge!("chat_load_shedding_level").set(level);
}
