//! Finishes a run: checks its history and writes the report.
//! Invariant: a run that lacks a required fault is invalid and never passes.

use std::collections::BTreeMap;
use std::fs::File;
use std::io::BufReader;
use std::time::Duration;

use super::fault_kinds::Kind;
use super::settings::RunOutcome;
use super::testbed::Testbed;
use crate::checkers::faults::{TooFewFaults, count_faults, require};
use crate::checkers::verdict::{Outcome, Verdict};
use crate::checkers::{bots, check_all};
use crate::report::{self, Gaps, ReportInput, Run, judged};

/// A fault that leaves a majority intact may stall a shard for at most this long. That allows for several elections on
/// two shared cores.
pub const SILENCE_MAX: Duration = Duration::from_secs(20);

/// The result of a run.
pub struct RunEvaluation {
    pub ended: RunOutcome,
    pub verdict: Verdict,
    pub run: Run,
    pub gaps: Gaps,
    /// The bot's answers and handoffs.
    pub bot: BTreeMap<String, u64>,
    /// Why the run failed or proves nothing.
    pub reasons: Vec<String>,
}

/// Checks the recorded history and writes `report.html`.
/// # Errors
/// The files cannot be read or written.
pub fn judge(testbed: &mut Testbed) -> anyhow::Result<RunEvaluation> {
    let path = testbed.history();
    let run = Run::read(BufReader::new(File::open(&path)?), Some(judged::shard_of))?;
    let gaps = Gaps::of(&run);
    let records = testbed.recorder.lines();
    let counts = count_faults(&records, |fault| testbed.ineffective.iter().all(|(id, _)| *id != fault));
    testbed.log(&format!("checking {} lines", records.len()));
    let enough = enough(testbed, &counts);
    let verdict = check_all(&records).with_faults(enough.clone());
    let mut reasons = testbed.broken.clone();
    reasons.extend(testbed.unexplained_exits());
    reasons.extend(long_silences(&run, &gaps));
    if testbed.stop.is_requested() {
        reasons.push("interrupted: the results cover only part of the run".to_owned());
    }
    let is_broken = !reasons.is_empty() || verdict.outcome() == Outcome::Failed;
    reasons.extend(verdict.broken().into_iter().map(|name| format!("{name} is broken")));
    let ended = match verdict.outcome() {
        _ if testbed.stop.is_requested() => RunOutcome::Invalid,
        _ if is_broken => RunOutcome::Failed,
        Outcome::Passed => RunOutcome::Passed,
        _ => RunOutcome::Invalid,
    };
    if let Err(shortfall) = enough {
        reasons.push(shortfall.to_string());
    }
    let bot = bots::count(&records);
    let mut idle: Vec<&str> = verdict.idle().filter(|name| !MAY_BE_IDLE.contains(name)).collect();
    idle.extend(bots::REQUIRED.into_iter().filter(|name| !bot.contains_key(*name)));
    let ended = match (ended, idle.is_empty()) {
        (RunOutcome::Passed, false) => RunOutcome::Invalid,
        (ended, _) => ended,
    };
    if !idle.is_empty() {
        reasons.push(format!("nothing to check for {}", idle.join(", ")));
    }
    let outcome = match ended {
        RunOutcome::Passed => report::Outcome::Pass,
        RunOutcome::Failed => report::Outcome::Fail,
        RunOutcome::Invalid => report::Outcome::Invalid,
    };
    let verdicts = judged::verdicts(&verdict);
    let command = testbed.settings.command.clone();
    let input = ReportInput { run: &run, outcome, reasons: &reasons, verdicts: &verdicts, command: &command };
    std::fs::write(testbed.settings.out.join("report.html"), report::render(&input))?;
    Ok(RunEvaluation { ended, verdict, run, gaps, bot, reasons })
}

/// Properties that may have nothing to check in a valid run.
const MAY_BE_IDLE: &[&str] = &["unknown-at-most-once"];

/// Whether each required fault happened often enough. A group counts the faults of all its kinds.
fn enough(testbed: &Testbed, counts: &BTreeMap<String, usize>) -> Result<(), TooFewFaults> {
    let actual = |word: &str| -> usize {
        Kind::named(word).iter().map(|kind| counts.get(kind.name()).copied().unwrap_or(0)).sum()
    };
    require(testbed.settings.required.iter().map(|(word, minimum)| (word.as_str(), *minimum)), actual)
}

/// Finds faults that left a majority intact but still stalled a shard for too long.
/// A fault is skipped if it overlaps one that took down the majority.
fn long_silences(run: &Run, gaps: &Gaps) -> Vec<String> {
    let window = |fault: &report::Fault| (fault.began_us, run.fault_end_us(fault) + 15_000_000);
    let keeps_quorum = |fault: &report::Fault| Kind::named(&fault.kind).iter().all(|kind| kind.preserves_quorum());
    let overlaps_majority_loss = |fault: &report::Fault| {
        let (from_us, to_us) = window(fault);
        run.faults.iter().any(|other| {
            let (began_us, ended_us) = window(other);
            other.id != fault.id && began_us < to_us && ended_us > from_us && !keeps_quorum(other)
        })
    };
    let mut found = Vec::new();
    for (fault, impact) in gaps.by_fault(run) {
        let silent_us = impact.map_or(0, |impact| impact.part_us);
        if keeps_quorum(fault) && !overlaps_majority_loss(fault) && u128::from(silent_us) > SILENCE_MAX.as_micros() {
            found.push(format!(
                "#{} {} on {:?} ({}) left a majority, and a shard was silent for {:.1} s",
                fault.id,
                fault.kind,
                fault.nodes,
                fault.note,
                silent_us as f64 / 1e6
            ));
        }
    }
    found
}
