//! Keeps the warnings for this node's operator until their cause is gone. `everdesk status` and the cluster page show
//! those of all nodes.
//! Invariant: there is one warning per subject, so there are never more warnings than subjects.

use crate::telemetry::copy_progress::CopyView;
use crate::telemetry::warnings;
use crate::util::time::format_time;
use parking_lot::Mutex;
use proto::ids::{NodeId, ShardId};
use serde::{Deserialize, Serialize};
use std::fmt;
use std::time::{Duration, Instant};
use utoipa::ToSchema;

/// Measurements vary, so a warning ends only this long after the last bad one.
const CLEAR_AFTER: Duration = Duration::from_secs(5);

/// A second bad measurement within this time confirms the first.
const CONFIRM_WINDOW: Duration = Duration::from_secs(2);

/// A problem that needs an operator's attention. The fields allow clients to localize the message.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(tag = "about", rename_all = "snake_case")]
pub enum Warning {
    /// The node's clock is out of sync with the other nodes.
    Clock {
        /// The offset in milliseconds. Negative if the clock is behind.
        ahead_ms: i64,
        /// True if the cluster has only two nodes, so either clock may be wrong.
        of_two: bool,
    },
    /// Log writes to this node's disk are slow.
    SlowDisk {
        /// How long a sync took, in milliseconds.
        sync_ms: u64,
    },
    /// The data directory's disk is almost full. The node stops when it runs out of space.
    DiskSpace { free_bytes: u64 },
    /// The network to other nodes is slow.
    SlowLink {
        #[schema(value_type = Vec<String>, example = json!(["n2"]))]
        to: Vec<NodeId>,
        /// The slowest response time, in milliseconds.
        answer_ms: u64,
    },
    /// The node cannot reach another one, although other nodes can.
    CutLink {
        #[schema(value_type = String, example = "n3")]
        to: NodeId,
    },
    /// Packets to other nodes are being lost.
    LossyLink {
        #[schema(value_type = Vec<String>, example = json!(["n2"]))]
        to: Vec<NodeId>,
        /// The highest packet loss among these links, in percent.
        percent: u32,
    },
    /// Most of the clients that this node sent data to are not responding.
    SilentClients { clients: u64 },
    /// The SMTP server rejects this node's account or sender address.
    EmailAccount {
        /// The SMTP server's response.
        why: String,
    },
    /// A node was removed, and the founder token on its disk is still valid.
    FounderToken {
        #[schema(value_type = String, example = "n1")]
        at: NodeId,
    },
    /// The node skips optional work to keep messages fast.
    LoadShedding {
        /// From 1 to 3.
        level: u8,
        /// True if an operator has set the level.
        pinned: bool,
    },
    /// The node has no HTTPS certificate, so HTTPS clients cannot connect.
    HttpsMissing,
    /// The node's HTTPS certificate expires soon or has expired.
    HttpsExpiry {
        /// In milliseconds since 1970.
        expires_ms: u64,
        expired: bool,
    },
    /// The certificate files cannot be used, so the node serves its previous certificate.
    HttpsFiles { why: String },
    /// The node's SM2 certificate expires soon or has expired.
    SmExpiry {
        /// In milliseconds since 1970.
        expires_ms: u64,
        expired: bool,
    },
    /// The SM2 certificate's files cannot be used, so the node serves its previous one.
    SmFiles { why: String },
    /// The last attempt to get the HTTPS certificate with ACME has failed.
    HttpsOrder {
        why: String,
        /// When the next attempt begins, in milliseconds since 1970.
        retry_ms: u64,
    },
    /// No running node can write the erasure list at these backup locations.
    ErasureLists { locations: Vec<String> },
    /// Erased data is still on the node's disk after its deadline.
    ErasureOverdue {
        /// The age of the oldest such erasure, in milliseconds.
        age_ms: u64,
    },
    /// The node cannot finish a key rotation or a rewrite of its encrypted data.
    EncryptionStalled { why: String },
    /// These alert targets receive nothing, because a restore does not bring back their URLs.
    AlertTargets { names: Vec<String> },
    /// The cluster is a restored copy, which contacts no other system.
    RestoredCopy,
    /// The cluster was restored, and does not delete the archive objects of the original.
    ForeignArchive,
    /// A restore did not bring back these secrets.
    MissingSecrets {
        count: usize,
        /// The first ten.
        names: Vec<String>,
    },
    /// The node is receiving a copy of a shard, or waits for one.
    ReplicaCopy {
        #[schema(value_type = String, example = "g1")]
        shard: ShardId,
        copy: CopyView,
    },
    /// The node's replicas of these shards have not caught up with their leaders.
    ReplicasBehind {
        #[schema(value_type = Vec<String>, example = json!(["g1"]))]
        shards: Vec<ShardId>,
    },
    /// Stopping any of these nodes would interrupt the service.
    NodesRequired {
        #[schema(value_type = Vec<String>, example = json!(["n1", "n2"]))]
        nodes: Vec<NodeId>,
    },
    /// These shards lose their quorum if this zone fails.
    ZoneMajority {
        /// Empty for the nodes without a zone.
        zone: String,
        #[schema(value_type = Vec<String>, example = json!(["g0"]))]
        shards: Vec<ShardId>,
    },
    /// These webhooks or plug-ins are so far behind that they may soon skip events.
    WebhooksBehind {
        /// The first ten, as `SITE/NAME`.
        names: Vec<String>,
    },
    /// The node started from a copy of its data directory, and has not caught up yet.
    CopiedDirectory,
    /// The node archives nothing until these nodes report that they have its master key.
    ArchiveKeyMissing {
        #[schema(value_type = Vec<String>, example = json!(["n2"]))]
        nodes: Vec<NodeId>,
    },
    /// These background tasks have panicked in the last ten minutes.
    TaskPanics {
        names: Vec<String>,
        /// The number of their panics.
        count: u64,
    },
    /// The node cannot use the archive.
    ArchiveUnavailable { why: String },
    /// The node has found objects missing from the archive.
    ArchiveLost {
        /// At most 1,000.
        count: usize,
    },
}

impl fmt::Display for Warning {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Warning::Clock { ahead_ms, of_two } => {
                let by = jiff::SignedDuration::from_secs(ahead_ms.abs() / 1_000);
                let direction = if *ahead_ms > 0 { "ahead of" } else { "behind" };
                let others = if *of_two { "the other node (either clock may be wrong)" } else { "the other nodes" };
                write!(
                    out,
                    "the clock is {by:#} {direction} {others}: message timestamps depend on it, so synchronize it with NTP"
                )
            }
            Warning::SlowDisk { sync_ms } => {
                write!(out, "the disk is slow: an fsync took {sync_ms} ms, which delays messages")
            }
            Warning::DiskSpace { free_bytes } => write!(
                out,
                "the disk has only {} MiB left, and the node stops when it is full: free up space or enlarge the disk",
                free_bytes >> 20
            ),
            Warning::SlowLink { to, answer_ms } => {
                write!(out, "the network to {} is slow: a response took {answer_ms} ms", names(to))
            }
            Warning::CutLink { to } => write_cut_link(out, *to),
            Warning::LossyLink { to, percent } => {
                write!(out, "the network to {} is losing {percent}% of packets, which delays messages", names(to))
            }
            Warning::SilentClients { clients } => {
                write!(out, "{clients} clients are not responding: check the network between them and this node")
            }
            Warning::EmailAccount { why } => write!(
                out,
                "emails stay queued because the SMTP server rejects the account or sender ({why}): check --smtp-url, the password and --mail-from"
            ),
            Warning::FounderToken { at } => write!(
                out,
                "{at} was removed, and the founder token on its disk is still valid on every node: rotate it with `everdesk admin credentials renew founder-token`. If containers share this token, put a new one in their Secret or token file, and pass it with `--secret-stdin`"
            ),
            Warning::LoadShedding { level, pinned: true } => {
                write!(out, "load shedding is pinned to level {level}: set load_shedding to auto to end this")
            }
            Warning::LoadShedding { level, pinned: false } => {
                write!(out, "the node is overloaded and sheds load at level {level}: see `everdesk admin cluster load`")
            }
            Warning::HttpsMissing => out.write_str(HTTPS_MISSING),
            Warning::HttpsExpiry { expires_ms, expired } => write_expiry(out, "HTTPS", *expires_ms, *expired),
            Warning::HttpsFiles { why } => write!(out, "the previous HTTPS certificate stays in use, because {why}"),
            Warning::SmExpiry { expires_ms, expired } => write_expiry(out, "SM2", *expires_ms, *expired),
            Warning::SmFiles { why } => write!(out, "the previous SM2 certificate stays in use, because {why}"),
            Warning::HttpsOrder { why, retry_ms } => {
                let retry = format_time(*retry_ms);
                write!(out, "cannot get the HTTPS certificate: {why}; the next attempt is on {retry}")
            }
            Warning::ErasureLists { locations } => write_erasure_lists(out, locations),
            Warning::ErasureOverdue { age_ms } => write_erasure_overdue(out, *age_ms),
            Warning::EncryptionStalled { why } => write!(out, "{ENCRYPTION_STALLED}: {why}"),
            Warning::ArchiveKeyMissing { nodes } => write!(out, "{ARCHIVE_KEY_MISSING}: {}", names(nodes)),
            Warning::ArchiveUnavailable { why } => write!(out, "{ARCHIVE_UNAVAILABLE}: {why}"),
            Warning::ArchiveLost { count } => write!(out, "{ARCHIVE_LOST} ({count}): {ARCHIVE_LOST_ADVICE}"),
            Warning::AlertTargets { names } => write!(
                out,
                "no alerts are sent to {}, because backups contain no URLs: run `everdesk admin alerts set` for each, or remove them",
                names.join(", ")
            ),
            Warning::RestoredCopy => out.write_str(RESTORED_COPY),
            Warning::CopiedDirectory => out.write_str(COPIED_DIRECTORY),
            Warning::ForeignArchive => out.write_str(FOREIGN_ARCHIVE),
            Warning::MissingSecrets { count, names } => write_missing_secrets(out, *count, names),
            Warning::ReplicaCopy { shard, copy } => write!(out, "copying {shard}: {copy}"),
            Warning::ReplicasBehind { shards } => write!(out, "catching up on {}", names(shards)),
            Warning::WebhooksBehind { names } => write!(out, "{WEBHOOKS_BEHIND}: {}", names.join(", ")),
            Warning::TaskPanics { names, count } => write!(
                out,
                "background tasks have panicked ({}; {count} in all), so their work may be late: report the panics in the log as a bug",
                names.join(", ")
            ),
            Warning::NodesRequired { nodes } => write!(out, "Do not stop {}", names(nodes).replace(", ", " or ")),
            Warning::ZoneMajority { zone, shards } => {
                write!(out, "Zone {zone:?} holds most of the voters of {} and must not fail", names(shards))
            }
        }
    }
}

const ENCRYPTION_STALLED: &str = "encryption at rest cannot finish its work and will try again";
const ARCHIVE_UNAVAILABLE: &str = "the archive is unavailable, so its conversations and files cannot be read";
const ARCHIVE_LOST: &str = "objects are missing from the archive";
const ARCHIVE_LOST_ADVICE: &str =
    "their conversations and files cannot be read, so restore the objects that the node's log names";
const ARCHIVE_KEY_MISSING: &str =
    "archiving is paused until these nodes run with this node's master key, which they need to read encrypted objects";
const HTTPS_MISSING: &str =
    "there is no HTTPS certificate yet: check that every node has --domain and can reach the certificate authority";
const WEBHOOKS_BEHIND: &str =
    "these webhooks or plug-ins are over 500,000 events behind, and skip events at 1,000,000, so fix or disable them";
const RESTORED_COPY: &str =
    "This cluster is a restored copy, which sends and polls nothing: run `everdesk backup promote` to go live";
const COPIED_DIRECTORY: &str = "the data directory is a copy, so the node votes only after it has caught up with the others: start all nodes that are down. If one is lost permanently, delete the file `origin` in this directory and restart the node, which can lose acknowledged messages if the copy is outdated";
const FOREIGN_ARCHIVE: &str = "Erasure and retention do not delete the original cluster's archive objects: once it is stopped permanently, run `everdesk backup promote`";

fn write_cut_link(out: &mut fmt::Formatter<'_>, to: NodeId) -> fmt::Result {
    write!(out, "cannot reach {to}, although other nodes can: check the network between them")
}

fn write_missing_secrets(out: &mut fmt::Formatter<'_>, count: usize, names: &[String]) -> fmt::Result {
    let more = if count > names.len() { "; see `everdesk admin backups promotion` for the rest" } else { "" };
    write!(out, "Set these secrets again, because backups do not contain them: {}{more}", names.join("; "))
}

fn write_erasure_lists(out: &mut fmt::Formatter<'_>, locations: &[String]) -> fmt::Result {
    write!(
        out,
        "no node updates the erasure list at {}, so a restore from there would undo erasures and removals: mount the location, create a backup there, or run `everdesk admin backups forget`",
        names(locations)
    )
}

fn write_erasure_overdue(out: &mut fmt::Formatter<'_>, age_ms: u64) -> fmt::Result {
    write!(
        out,
        "data that was erased {} minutes ago is still on the disk: check the free space, the load, and that all nodes are up",
        age_ms / 60_000
    )
}

fn write_expiry(out: &mut fmt::Formatter<'_>, kind: &str, expires_ms: u64, expired: bool) -> fmt::Result {
    let expires = if expired { "expired" } else { "expires" };
    write!(out, "the {kind} certificate {expires} on {} and has not been renewed", format_time(expires_ms))
}

fn names<T: ToString>(items: &[T]) -> String {
    items.iter().map(ToString::to_string).collect::<Vec<String>>().join(", ")
}

static CURRENT: Mutex<Vec<Warning>> = Mutex::new(Vec::new());

/// Sets a warning, replacing an earlier one about the same subject. Returns true if there was none.
pub fn set(warning: Warning) -> bool {
    let mut current = CURRENT.lock();
    match current.iter_mut().find(|known| std::mem::discriminant(*known) == std::mem::discriminant(&warning)) {
        Some(known) => *known = warning,
        None => {
            current.push(warning);
            return true;
        }
    }
    false
}

/// Removes the warnings that match `is_over`. Returns true if any was removed.
pub fn clear(is_over: impl Fn(&Warning) -> bool) -> bool {
    let mut current = CURRENT.lock();
    let before = current.len();
    current.retain(|known| !is_over(known));
    current.len() < before
}

/// Sets a warning, or clears the one that matches `is_about`. Logs when the warning starts and ends.
pub fn update(current: Option<Warning>, is_about: impl Fn(&Warning) -> bool, resolved_message: &str) {
    match current {
        Some(warning) => {
            let text = warning.to_string();
            if set(warning) {
                tracing::error!("{text}");
            }
        }
        None if clear(is_about) => tracing::info!("{resolved_message}"),
        None => {}
    }
}

/// Like `update`, for warnings whose text names a cause: each new text is logged.
pub fn replace(current: Option<Warning>, is_about: impl Fn(&Warning) -> bool) {
    clear(|known| is_about(known) && Some(known) != current.as_ref());
    if let Some(warning) = current.filter(|warning| set(warning.clone())) {
        tracing::error!("{warning}");
    }
}

/// Keeps a warning from flapping while measurements vary.
pub struct Debounce {
    /// If true, the warning starts only when a second bad measurement follows soon after the first.
    needs_second: bool,
    last_bad: Option<Instant>,
    /// The active warning.
    current: Option<Warning>,
}

impl Debounce {
    pub fn after_one_failure() -> Debounce {
        Debounce { needs_second: false, last_bad: None, current: None }
    }

    pub fn after_two_failures() -> Debounce {
        Debounce { needs_second: true, ..Debounce::after_one_failure() }
    }

    /// Takes the warning that a measurement calls for, if any, and returns the active warning.
    pub fn measured(&mut self, warning: Option<Warning>, now: Instant) -> Option<Warning> {
        let since_bad = self.last_bad.map_or(Duration::MAX, |last| now.duration_since(last));
        match warning {
            Some(warning) => {
                if self.current.is_some() || !self.needs_second || since_bad <= CONFIRM_WINDOW {
                    self.current = Some(warning);
                }
                self.last_bad = Some(now);
            }
            None if since_bad >= CLEAR_AFTER => self.current = None,
            None => {}
        }
        self.current.clone()
    }
}

/// All current warnings of this node.
pub fn all() -> Vec<Warning> {
    CURRENT.lock().clone()
}

/// Whether this node's disk was almost full at the last check.
pub fn is_disk_almost_full() -> bool {
    warnings::all().iter().any(|warning| matches!(warning, Warning::DiskSpace { .. }))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn clock_warning_shows_the_offset() {
        let text = Warning::Clock { ahead_ms: 3 * 3_600_000, of_two: false }.to_string();
        assert!(text.contains("3h ahead of the other nodes"), "{text}");
    }

    #[test]
    fn single_measurement_neither_starts_nor_ends_a_warning() {
        let (start, mut debounce) = (Instant::now(), Debounce::after_two_failures());
        let measured = [(0, 9), (1, 0), (3, 8), (4, 0), (5, 7), (6, 0), (8, 6), (12, 0), (13, 0)];
        let active = measured.map(|(at_s, sync_ms)| {
            let warning = (sync_ms > 0).then_some(Warning::SlowDisk { sync_ms });
            match debounce.measured(warning, start + Duration::from_secs(at_s)) {
                Some(Warning::SlowDisk { sync_ms }) => sync_ms,
                _ => 0,
            }
        });
        assert_eq!(active, [0, 0, 0, 0, 7, 7, 6, 6, 0]);
    }
}
