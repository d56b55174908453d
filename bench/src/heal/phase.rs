//! Records what happens during a phase, and compares it with the targets.

use std::ops::Range;
use std::time::{Duration, Instant};

use anyhow::ensure;
use harness::cluster::{Cluster, Status};

use super::load::Load;

/// The status may take this long to show that a copy has started.
const DETECTION_DELAY: Duration = Duration::from_secs(3);
/// The highest p99 during a copy, as a multiple of the quiet p99.
const SLOWDOWN_MAX: f64 = 3.0;
const MEMORY_MIB_MAX: u64 = 1_024;

#[derive(Debug, Default, Clone, Copy)]
pub struct Copies {
    pub started: u64,
    pub installed: u64,
}

pub struct Phase {
    name: String,
    started: Instant,
    pub copies_expected: u64,
    /// The nodes' counters at the start of the phase.
    pub copies_before: Copies,
    copies: Copies,
    /// The period from the first to the last sample that showed a replica copy in progress.
    copying: Option<Range<Instant>>,
    /// The statuses during the copy, after the detection delay.
    statuses: Vec<CopyStatus>,
    /// The highest peak RSS of any node since its start.
    memory_mib: u64,
}

struct CopyStatus {
    is_healthy: bool,
    sent_bytes: Option<u64>,
}

impl Phase {
    pub fn new(name: &str) -> Phase {
        Phase {
            name: name.to_owned(),
            started: Instant::now(),
            copies_expected: 0,
            copies_before: Copies::default(),
            copies: Copies::default(),
            copying: None,
            statuses: Vec::new(),
            memory_mib: 0,
        }
    }

    pub fn record_memory(&mut self, cluster: &mut Cluster) {
        for number in 1..=cluster.nodes().len() as u64 {
            let Some(process) = cluster.process(number) else { continue };
            if process.ended().is_none() {
                self.memory_mib = self.memory_mib.max(process.rss_peak_bytes() >> 20);
            }
        }
    }

    /// Records a status that was requested at `requested_at`, and the counters that were read after it.
    pub fn record(&mut self, requested_at: Instant, status: &Status, total: Copies) {
        self.copies.started = total.started.saturating_sub(self.copies_before.started);
        self.copies.installed = total.installed.saturating_sub(self.copies_before.installed);
        if self.copies.started <= self.copies.installed {
            return;
        }
        let copying = self.copying.get_or_insert(Instant::now()..Instant::now());
        copying.end = Instant::now();
        if requested_at >= copying.start + DETECTION_DELAY {
            let shard = status.raw["shards"].as_array().into_iter().flatten().find(|shard| shard["shard"] == "g1");
            let mut replicas = shard.and_then(|shard| shard["replicas"].as_array()).into_iter().flatten();
            let sent_bytes = replicas.find_map(|replica| replica["copy"]["sent_bytes"].as_u64());
            self.statuses.push(CopyStatus { is_healthy: status.raw["health"]["state"] == "healthy", sent_bytes });
        }
    }

    fn shows_progress(&self) -> bool {
        let sent_bytes: Option<Vec<u64>> = self.statuses.iter().map(|status| status.sent_bytes).collect();
        sent_bytes.is_some_and(|bytes| bytes.first() < bytes.last())
    }
}

/// Prints the phases, and remembers those that missed a target. The first phase is the quiet one.
pub struct Table {
    quiet_p99_ms: Option<f64>,
    missed: Vec<String>,
}

impl Table {
    pub fn start() -> Table {
        println!(
            "phase        secs  failed  p50 ms  p99 ms  max ms  copies  copy secs  copy p99 ms  to quiet  peak MiB  missed"
        );
        Table { quiet_p99_ms: None, missed: Vec::new() }
    }

    pub fn add(&mut self, phase: &Phase, load: &Load) {
        let Phase { name, copies, copies_expected, memory_mib, .. } = phase;
        let window = phase.started..Instant::now();
        let (latencies, failed) = (load.latencies_ms(&window), load.failed(&window));
        let quiet_p99_ms = *self.quiet_p99_ms.get_or_insert(latencies.at(0.99));
        let copy_p99_ms = phase.copying.as_ref().map_or(f64::NAN, |window| load.latencies_ms(window).at(0.99));
        let copy_secs = phase.copying.as_ref().map_or(f64::NAN, |window| (window.end - window.start).as_secs_f64());
        let slowdown = copy_p99_ms / quiet_p99_ms;
        let targets = [
            (failed == 0, "no failed send"),
            (copies.started == *copies_expected && copies.installed == *copies_expected, "number of copies"),
            (*copies_expected == 0 || slowdown <= SLOWDOWN_MAX, "p99 during the copy"),
            (*memory_mib < MEMORY_MIB_MAX, "memory"),
            (phase.statuses.iter().all(|status| !status.is_healthy), "not healthy during the copy"),
            (*copies_expected == 0 || phase.shows_progress(), "progress in the status"),
        ];
        let missed: Vec<&str> = targets.iter().filter(|(is_met, _)| !is_met).map(|(_, target)| *target).collect();
        let missed = missed.join(", ");
        let [p50, p99, max] = [0.5, 0.99, 1.0].map(|quantile| cell(latencies.at(quantile), 1));
        println!(
            "{name:<11} {:>5} {failed:>7} {p50:>7} {p99:>7} {max:>7} {:>7} {:>10} {:>12} {:>9} {memory_mib:>9}  {missed}",
            phase.started.elapsed().as_secs(),
            copies.started,
            cell(copy_secs, 0),
            cell(copy_p99_ms, 1),
            cell(slowdown, 2),
        );
        if !missed.is_empty() {
            self.missed.push(format!("{name}: {missed}"));
        }
    }

    pub fn finish(self) -> anyhow::Result<()> {
        ensure!(self.missed.is_empty(), "targets were missed in {}", self.missed.join("; "));
        Ok(())
    }
}

/// Formats a figure. NaN means that it was not measured.
fn cell(value: f64, digits: usize) -> String {
    if value.is_nan() { "-".to_owned() } else { format!("{value:.digits$}") }
}
