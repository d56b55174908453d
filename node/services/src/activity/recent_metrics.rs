//! Keeps this node's metrics for the last ten minutes: sockets, messages, CPU, memory and disk.
//! Invariant: there is one entry for every `SAMPLE_INTERVAL`, and never more than `SAMPLES_MAX`.

use crate::app::App;
use actix_web::web::{self, Data};
use cluster::shard::now_ms;
use parking_lot::Mutex;
use serde::{Deserialize, Serialize};
use std::collections::VecDeque;
use std::path::Path;
use std::time::{Duration, Instant};
use utoipa::ToSchema;

/// Time between two entries.
pub const SAMPLE_INTERVAL: Duration = Duration::from_secs(5);
/// Enough entries for ten minutes.
const SAMPLES_MAX: usize = 120;
/// The histogram of message latency, from the last byte of a send to its ack.
const ACKS: &str = "chat_message_process_seconds_bucket{le=\"";
/// The unit of CPU times in `/proc` on Linux.
const TICK: Duration = Duration::from_millis(10);

/// A node's metrics for one five-second interval.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, ToSchema)]
#[schema(as = NodeFigure)]
pub struct MetricsSample {
    /// When the interval ended, in milliseconds since 1970.
    pub at_ms: u64,
    /// Open client connections at the end of the interval.
    pub sockets: u64,
    /// Messages acknowledged by this node, per second.
    pub acks_per_s: f64,
    /// Median acknowledgment latency, in milliseconds. Null if there were no messages.
    pub ack_p50_ms: Option<f64>,
    /// 99th percentile acknowledgment latency, in milliseconds. Null if there were no messages.
    pub ack_p99_ms: Option<f64>,
    /// CPU usage of the process, in cores. 1 means one fully busy core.
    pub cpu_cores: f64,
    /// Memory of the process (resident set), in bytes.
    pub memory_bytes: u64,
    /// Free space on the data directory's disk, in bytes. Null if unavailable.
    pub disk_free_bytes: Option<u64>,
    /// Size of that disk, in bytes.
    pub disk_bytes: Option<u64>,
}

/// This node's recent samples, oldest first.
#[derive(Default)]
pub struct RecentMetrics(Mutex<VecDeque<MetricsSample>>);

impl RecentMetrics {
    fn add(&self, sample: MetricsSample) {
        let mut all = self.0.lock();
        if all.len() >= SAMPLES_MAX {
            all.pop_front();
        }
        all.push_back(sample);
    }

    pub fn all(&self) -> Vec<MetricsSample> {
        self.0.lock().iter().cloned().collect()
    }
}

/// The operating system's metrics for this process and its disk.
#[derive(Debug, Default)]
struct SystemMetrics {
    /// CPU time since the start.
    cpu: Duration,
    memory_bytes: u64,
    disk_free_bytes: Option<u64>,
    disk_bytes: Option<u64>,
}

impl SystemMetrics {
    /// May block on the disk.
    fn read(data_dir: &Path) -> SystemMetrics {
        let stat = std::fs::read_to_string("/proc/self/stat").unwrap_or_default();
        let status = std::fs::read_to_string("/proc/self/status").unwrap_or_default();
        let disk = disk_space(data_dir);
        SystemMetrics {
            cpu: cpu_of(&stat),
            memory_bytes: crate::health::memory::proc_bytes(&status, "VmRSS:").unwrap_or(0),
            disk_free_bytes: disk.map(|disk| disk.free_bytes),
            disk_bytes: disk.map(|disk| disk.bytes),
        }
    }
}

/// The size and free space of the disk that contains a directory.
#[derive(Debug, Clone, Copy)]
pub struct DiskSpace {
    pub free_bytes: u64,
    pub bytes: u64,
}

/// May block on the disk. Returns `None` if the system call fails.
pub fn disk_space(dir: &Path) -> Option<DiskSpace> {
    let disk = rustix::fs::statvfs(dir).ok()?;
    let bytes = |blocks: u64| blocks.saturating_mul(disk.f_frsize);
    Some(DiskSpace { free_bytes: bytes(disk.f_bavail), bytes: bytes(disk.f_blocks) })
}

/// User and system time in `/proc/self/stat`.
fn cpu_of(stat: &str) -> Duration {
    // The process name in parentheses may contain spaces, so the fields are counted from its end.
    let fields = stat.rsplit_once(')').map_or("", |(_, rest)| rest).split_whitespace();
    let ticks: u32 = fields.skip(11).take(2).filter_map(|field| field.parse::<u32>().ok()).sum();
    TICK * ticks
}

/// Adds an entry every five seconds.
pub async fn follow(app: Data<App>) {
    let mut before: Option<(Instant, Duration, Vec<Bucket>)> = None;
    loop {
        let data_dir = app.cluster.data_dir().to_owned();
        // An error means that reading panicked. The next round tries again.
        let system = web::block(move || SystemMetrics::read(&data_dir)).await.unwrap_or_default();
        let (at, buckets) = (Instant::now(), buckets_of(&app.metrics.render()));
        if let Some((since, cpu, previous)) = &before {
            let seconds = at.duration_since(*since).as_secs_f64().max(f64::MIN_POSITIVE);
            let acks = bucket_deltas(previous, &buckets);
            let count = acks.last().map_or(0, |bucket| bucket.count);
            app.activity.recent_metrics.add(MetricsSample {
                at_ms: now_ms(),
                sockets: app.hub.sockets(0, 0).1 as u64,
                acks_per_s: count as f64 / seconds,
                ack_p50_ms: quantile_ms(&acks, 0.5),
                ack_p99_ms: quantile_ms(&acks, 0.99),
                cpu_cores: system.cpu.saturating_sub(*cpu).as_secs_f64() / seconds,
                memory_bytes: system.memory_bytes,
                disk_free_bytes: system.disk_free_bytes,
                disk_bytes: system.disk_bytes,
            });
        }
        before = Some((at, system.cpu, buckets));
        actix_web::rt::time::sleep(SAMPLE_INTERVAL).await;
    }
}

/// A histogram bucket: the number of acks that took at most `bound_s` seconds.
#[derive(Debug, Clone, Copy, PartialEq)]
struct Bucket {
    /// Infinite in the last bucket.
    bound_s: f64,
    count: u64,
}

/// Parses the ack histogram from the text of `/metrics`.
fn buckets_of(metrics: &str) -> Vec<Bucket> {
    let bucket = |line: &str| {
        let (bound, count) = line.strip_prefix(ACKS)?.split_once("\"} ")?;
        Some(Bucket { bound_s: bound.parse().ok()?, count: count.parse().ok()? })
    };
    metrics.lines().filter_map(bucket).collect()
}

/// The increase of each bucket since `before`.
fn bucket_deltas(before: &[Bucket], now: &[Bucket]) -> Vec<Bucket> {
    let previous = |at: usize| before.get(at).map_or(0, |bucket| bucket.count);
    let delta = |(at, bucket): (usize, &Bucket)| Bucket { count: bucket.count.saturating_sub(previous(at)), ..*bucket };
    now.iter().enumerate().map(delta).collect()
}

/// The ack latency at the given quantile, in milliseconds. It is interpolated within its bucket.
fn quantile_ms(buckets: &[Bucket], quantile: f64) -> Option<f64> {
    let rank = buckets.last().map(|bucket| bucket.count as f64 * quantile).filter(|rank| *rank > 0.0)?;
    let mut below = Bucket { bound_s: 0.0, count: 0 };
    for bucket in buckets {
        if bucket.count as f64 >= rank {
            if bucket.bound_s.is_infinite() {
                break;
            }
            let fraction = (rank - below.count as f64) / (bucket.count - below.count) as f64;
            return Some((below.bound_s + (bucket.bound_s - below.bound_s) * fraction) * 1e3);
        }
        below = *bucket;
    }
    Some(below.bound_s * 1e3)
}

#[cfg(test)]
mod tests {
    use super::*;
    use metrics_exporter_prometheus::{Matcher, PrometheusBuilder};

    #[test]
    fn ack_buckets_are_parsed_and_counted_since_the_last_sample() {
        let builder = PrometheusBuilder::new();
        let builder =
            builder.set_buckets_for_metric(Matcher::Suffix("_seconds".into()), &[0.00005, 0.01, 0.1]).unwrap();
        let recorder = builder.build_recorder();
        let process =
            metrics::with_local_recorder(&recorder, || node_base::telemetry::metrics::StageMetrics::new().process);
        process.record(0.005);
        let before = buckets_of(&recorder.handle().render());
        assert_eq!(before.iter().map(|bucket| bucket.count).collect::<Vec<_>>(), [0, 1, 1, 1]);
        process.record(0.005);
        process.record(0.05);
        process.record(7.0);
        let delta = bucket_deltas(&before, &buckets_of(&recorder.handle().render()));
        assert_eq!(delta.iter().map(|bucket| bucket.count).collect::<Vec<_>>(), [0, 1, 2, 3]);
        assert_eq!((delta[0].bound_s, delta[3].bound_s), (0.00005, f64::INFINITY));
        assert_eq!(bucket_deltas(&[], &before), before);
    }

    #[test]
    fn a_quantile_lies_within_its_bucket() {
        let bucket = |(bound_s, count)| Bucket { bound_s, count };
        let buckets = [(0.001, 0), (0.002, 50), (0.01, 99), (f64::INFINITY, 100)].map(bucket);
        assert_eq!(quantile_ms(&buckets, 0.5), Some(2.0));
        assert_eq!(quantile_ms(&buckets, 0.25), Some(1.5));
        assert_eq!(quantile_ms(&buckets, 1.0), Some(10.0), "at least as long as the last bound");
        assert_eq!(quantile_ms(&buckets[..1], 0.5), None);
        assert_eq!(quantile_ms(&[], 0.5), None);
    }

    #[test]
    fn system_metrics_cover_this_process_and_its_disk() {
        let recorded = SystemMetrics::read(Path::new("/"));
        assert!(recorded.memory_bytes > 1 << 20, "{recorded:?}");
        assert!(recorded.disk_free_bytes.unwrap() <= recorded.disk_bytes.unwrap(), "{recorded:?}");
        let stat = "7 (a (b) c) S 1 7 7 0 -1 4194560 100 0 0 0 150 50 0 0 20 0 9 0 100 1000 100";
        assert_eq!(cpu_of(stat), Duration::from_secs(2));
    }

    #[test]
    fn oldest_samples_are_evicted_after_ten_minutes() {
        let recorded = RecentMetrics::default();
        let sample = |at_ms| MetricsSample {
            at_ms,
            sockets: 0,
            acks_per_s: 0.0,
            ack_p50_ms: None,
            ack_p99_ms: None,
            cpu_cores: 0.0,
            memory_bytes: 0,
            disk_free_bytes: None,
            disk_bytes: None,
        };
        (0..=SAMPLES_MAX as u64).for_each(|at_ms| recorded.add(sample(at_ms)));
        let all = recorded.all();
        assert_eq!((all.len(), all[0].at_ms), (SAMPLES_MAX, 1));
        assert_eq!(SAMPLE_INTERVAL * SAMPLES_MAX as u32, Duration::from_secs(600));
    }
}
