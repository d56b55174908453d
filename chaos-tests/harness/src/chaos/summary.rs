//! Formats the summary that a run prints at its end. It fits on one screen.

use std::collections::BTreeMap;
use std::fmt::Write;

use super::settings::RunOutcome;
use super::silences::{Silences, ms};
use super::testbed::Testbed;
use super::verdict::RunEvaluation;
use crate::report::Percentiles;

const REMARKS_MAX: usize = 40;
/// The summary shows this many lines of an excerpt. The report shows more.
const EXCERPT_LINES_MAX: usize = 14;

/// Formats the summary.
pub fn text(testbed: &Testbed, evaluation: &RunEvaluation) -> String {
    let mut out = String::new();
    // Writing to a string cannot fail.
    let _ = write(&mut out, testbed, evaluation);
    out
}

fn write(out: &mut String, testbed: &Testbed, evaluation: &RunEvaluation) -> std::fmt::Result {
    let (settings, run) = (&testbed.settings, &evaluation.run);
    properties(out, evaluation)?;
    let mut silences = Silences::default();
    silences.add(run, &evaluation.gaps, |fault| testbed.ineffective.iter().all(|(id, _)| id.0 != fault.id));
    writeln!(out, "\n{}", silences.table().trim_end())?;
    for (fault, why) in &testbed.ineffective {
        writeln!(out, "  no effect: #{} {why}", fault.0)?;
    }
    let mut exits = BTreeMap::<String, usize>::new();
    for exit in testbed.supervisor.exits() {
        *exits.entry(exit.status.to_string()).or_default() += 1;
    }
    let exits: Vec<String> = exits.into_iter().map(|(status, count)| format!("{count} × {status}")).collect();
    writeln!(
        out,
        "processes that exited on their own: {}",
        if exits.is_empty() { "none".to_owned() } else { exits.join(", ") }
    )?;
    for remark in testbed.remarks.iter().take(REMARKS_MAX) {
        writeln!(out, "  {remark}")?;
    }
    for kind in &settings.kinds {
        if let Err(why) = kind.possible(&testbed.capabilities) {
            writeln!(out, "SKIPPED: {}: {why}", kind.name())?;
        }
    }
    let sends = run.sends().count();
    let seconds = run.end_us as f64 / 1e6;
    let latency = Percentiles::of(acked_us(evaluation)).map_or_else(String::new, |latency_us| {
        format!(", send to ack p50 {}, p99 {}, max {}", ms(latency_us.p50), ms(latency_us.p99), ms(latency_us.max))
    });
    writeln!(
        out,
        "{} nodes, {} sessions, {:.0} s: {sends} sends, {} acked{latency}; {} lines of history",
        settings.nodes, run.sessions, seconds, run.messages, run.lines
    )?;
    let bot: Vec<String> = evaluation.bot.iter().map(|(name, count)| format!("{name} {count}")).collect();
    writeln!(out, "bot: {}", bot.join(", "))?;
    writeln!(out, "health: {} healthy answers checked, {} wrong", testbed.health.checked, testbed.health.failures)?;
    writeln!(out, "page: {}", settings.out.join("report.html").display())?;
    writeln!(out, "history: {}", testbed.history().display())?;
    writeln!(out, "again: {}", settings.command)?;
    let word = match evaluation.ended {
        RunOutcome::Passed => "PASSED",
        RunOutcome::Failed => "FAILED",
        RunOutcome::Invalid => "INVALID",
    };
    writeln!(out, "{word}, seed {}", settings.seed)?;
    for reason in &evaluation.reasons {
        writeln!(out, "  {reason}")?;
    }
    Ok(())
}

fn acked_us(evaluation: &RunEvaluation) -> Vec<u64> {
    let acked = evaluation.run.sends().filter(|op| op.end == crate::report::End::Ok);
    acked.filter_map(|op| op.ended_us.map(|ended_us| ended_us - op.invoked_us)).collect()
}

/// Writes each checker's counts, and the first violation of each violated property.
fn properties(out: &mut String, evaluation: &RunEvaluation) -> std::fmt::Result {
    writeln!(out, "\n{:<24} {:>9} {:>7}", "property", "checked", "broken")?;
    for result in &evaluation.verdict.properties {
        let gave_up = if result.gave_up > 0 { format!("  gave up {}", result.gave_up) } else { String::new() };
        writeln!(out, "{:<24} {:>9} {:>7}{gave_up}", result.property, result.checked, result.broken)?;
    }
    let mut previous_property = "";
    for (violation, lines) in evaluation.verdict.shown() {
        if violation.property == previous_property {
            continue;
        }
        previous_property = violation.property;
        let session = violation.session.as_ref().map_or(String::new(), |id| format!(", session {id}"));
        writeln!(out, "\n{}{session}: {}", violation.property, violation.text)?;
        for line in lines.iter().take(EXCERPT_LINES_MAX) {
            writeln!(out, "{line}")?;
        }
    }
    Ok(())
}
