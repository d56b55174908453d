//! Describes the progress of a shard copy for operators.

use serde::{Deserialize, Serialize};
use std::fmt;
use utoipa::ToSchema;

/// The progress of a copy of a shard.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct CopyView {
    pub sent_bytes: u64,
    /// An estimate of the size before compression.
    pub total_bytes: u64,
    /// An estimate of the remaining time, in seconds. Null until the speed is known.
    pub remaining_s: Option<u64>,
    /// Why the copy cannot start or continue. The leader keeps retrying.
    pub blocked: Option<String>,
}

impl fmt::Display for CopyView {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        if let Some(reason) = &self.blocked {
            return write!(out, "waiting, because {reason}");
        }
        let (unit, name) = if self.total_bytes >= 1_000_000_000 { (1e9, "GB") } else { (1e6, "MB") };
        write!(out, "{:.1} of {:.1} {name}", self.sent_bytes as f64 / unit, self.total_bytes as f64 / unit)?;
        match self.remaining_s {
            Some(seconds @ ..120) => write!(out, ", about {seconds} s left"),
            Some(seconds) => write!(out, ", about {} min left", seconds.div_ceil(60)),
            None => Ok(()),
        }
    }
}
