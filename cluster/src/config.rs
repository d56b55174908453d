//! Timings and limits of the cluster, checked once before anything starts.

use std::time::Duration;

/// Maximum number of data shards in a cluster.
pub const SHARDS_MAX: u32 = 64;

/// Timings of every raft group on a node.
#[derive(Debug, Clone)]
pub struct RaftTimings {
    /// How often a leader sends heartbeats, rounded to 25 ms. Default 100 ms, at least 50.
    pub heartbeat: Duration,
    /// Shortest time without a heartbeat after which a follower becomes a candidate. Default 300 ms.
    pub election_min: Duration,
    /// Longest such time. It is also the leader's lease, during which voters refuse other candidates. Default 600 ms.
    pub election_max: Duration,
}

impl Default for RaftTimings {
    fn default() -> Self {
        RaftTimings {
            heartbeat: Duration::from_millis(100),
            election_min: Duration::from_millis(300),
            election_max: Duration::from_millis(600),
        }
    }
}

impl RaftTimings {
    /// # Errors
    /// Timings under which a healthy leader would lose its leadership.
    pub fn validate(&self) -> Result<(), String> {
        if self.heartbeat < Duration::from_millis(50) {
            return Err("the heartbeat must be at least 50 ms".into());
        }
        if self.election_min < self.heartbeat * 2 {
            return Err("the shortest election timeout must be at least two heartbeats".into());
        }
        if self.election_max <= self.election_min {
            return Err("the longest election timeout must be greater than the shortest".into());
        }
        Ok(())
    }
}

/// When changed state is written to rows, and when the log below it is purged.
#[derive(Debug, Clone)]
pub struct Compaction {
    /// How often a checkpoint writes changed state to rows. Default 2 s.
    pub checkpoint_every: Duration,
    /// How often checkpoints are flushed to disk, so that the log below them can be purged. Default 30 s.
    pub flush_every: Duration,
    /// A flush requires at least this many entries applied since the last one, because fewer are cheap to replay after
    /// a restart. A purge requires the same number. Default 512.
    pub flush_entries_min: u64,
    /// Log entries kept behind the flushed state, even if no member needs them. Default 2,000.
    pub logs_kept: u64,
    /// The length of a day. The deadlines for removing erased content are derived from it. Tests make it shorter.
    pub day: Duration,
}

impl Compaction {
    /// How long erasures are collected before their content is removed from the disk: 20 minutes.
    pub fn scrub_every(&self) -> Duration {
        (self.day / 72).max(Duration::from_millis(500))
    }
}

impl Default for Compaction {
    fn default() -> Self {
        Compaction {
            checkpoint_every: Duration::from_secs(2),
            flush_every: Duration::from_secs(30),
            flush_entries_min: 512,
            logs_kept: 2_000,
            day: Duration::from_secs(86_400),
        }
    }
}

/// Maximum number of commands in one raft entry.
pub const BATCH_COMMANDS_MAX: usize = 512;
/// Maximum size of one raft entry, in bytes. A single larger command still gets an entry of its own.
pub const BATCH_BYTES_MAX: usize = 512 << 10;
/// Maximum number of entries in flight per shard.
pub const ENTRIES_IN_FLIGHT_MAX: usize = 2;
/// Maximum number of commands that wait for a shard's proposer. Further commands get `Overloaded`.
pub const PROPOSALS_WAITING_MAX: usize = 8 << 10;
/// How long an overloaded shard asks callers to wait before a retry, in milliseconds.
pub const OVERLOADED_RETRY_MS: u32 = 200;
