//! Measures how long each kind of fault kept a shard from acknowledging sends (a silence), over one run or several.
//! Invariant: each fault is counted once, by the name of its kind. Faults of unknown kinds are left out.

use std::collections::BTreeMap;
use std::fmt::Write;
use std::fs::File;
use std::io::BufReader;
use std::path::PathBuf;

use anyhow::Context;

use super::fault_kinds::Kind;
use crate::report::{Fault, Gaps, Impact, Percentiles, Run, judged};

/// Totals of faults and silences.
#[derive(Default)]
pub struct Silences {
    by_kind: BTreeMap<String, (usize, Vec<Impact>)>,
    /// The longest silence outside of all faults, in microseconds.
    baseline_us: u64,
    acked: u64,
}

impl Silences {
    /// Adds a run. If `counts` returns false for a fault, the fault is not counted, but its silence is still included.
    pub fn add(&mut self, run: &Run, gaps: &Gaps, counts: impl Fn(&Fault) -> bool) {
        for (fault, impact) in gaps.by_fault(run) {
            let (count, impacts) = self.by_kind.entry(fault.kind.clone()).or_default();
            *count += usize::from(counts(fault));
            impacts.extend(impact);
        }
        self.baseline_us = self.baseline_us.max(gaps.without_fault(run).part_us);
        self.acked += run.messages;
    }

    /// Formats one line per kind, with p50, p99 and max in milliseconds.
    pub fn table(&self) -> String {
        let mut out =
            format!("{:<20} {:>5}   silence of a shard: {:>9} {:>9} {:>9}\n", "fault", "count", "p50", "p99", "max");
        let mut row = |name: &str, count: usize, impacts: &[Impact]| {
            let percentiles = Percentiles::of(impacts.iter().map(|impact| impact.part_us).collect());
            let [p50, p99, max] =
                percentiles.map_or([(); 3].map(|()| "-".to_owned()), |one| [one.p50, one.p99, one.max].map(ms));
            // Writing to a string cannot fail.
            let _ = writeln!(out, "{name:<20} {count:>5}   {:<19} {p50:>9} {p99:>9} {max:>9}", "");
        };
        let (mut count_all, mut all) = (0, Vec::new());
        for (name, (count, impacts)) in Kind::ALL.iter().filter_map(|kind| self.by_kind.get_key_value(kind.name())) {
            row(name, *count, impacts);
            count_all += count;
            all.extend(impacts.iter().copied());
        }
        row("all", count_all, &all);
        let _ = writeln!(
            out,
            "{:<20} {:>5}   {:<19} {:>9} {:>9} {:>9}",
            "outside of faults",
            "",
            "",
            "",
            "",
            ms(self.baseline_us)
        );
        out
    }
}

/// Returns the combined table for these histories, and the number of acked sends.
/// # Errors
/// A file cannot be read.
pub fn sum(histories: &[PathBuf]) -> anyhow::Result<String> {
    let mut silences = Silences::default();
    for path in histories {
        let file = File::open(path).with_context(|| path.display().to_string())?;
        let run = Run::read(BufReader::new(file), Some(judged::shard_of))?;
        // A history does not record which faults had no effect, so all of them count.
        silences.add(&run, &Gaps::of(&run), |_| true);
    }
    Ok(format!("{}{} runs, {} sends acked", silences.table(), histories.len(), silences.acked))
}

/// Formats microseconds as whole milliseconds.
pub fn ms(us: u64) -> String {
    format!("{} ms", us / 1_000)
}
