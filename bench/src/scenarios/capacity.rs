//! Finds the highest load with a mean response under 50 ms, for two builds in turn, and compares their p99 above the
//! other build's limit. It also measures what this build delivers at twice its own limit.
//! Invariant: a load passes only if it causes no errors and no load shedding.
//! For this build, the search index must also keep up.

use std::path::Path;
use std::time::Duration;

use anyhow::Context;
use harness::cluster::binary;
use serde_json::json;

use super::site::{Measurement, Site};
use crate::results::round;
use crate::target::TargetArgs;

const AGENTS: usize = 200;
const VISITORS: usize = 5_000;
const RESPONSE_MS_MAX: f64 = 50.0;
const FIRST_MESSAGES_PER_S: f64 = 500.0;
/// The maximum number of loads tried per build. Three bisections after the first failure give a precision of 9%.
const LOADS_MAX: usize = 8;
/// The search ends when the lowest failed load is less than this multiple of the highest passed one.
const PRECISION: f64 = 1.1;
/// Both builds are also measured at this multiple of the other build's highest load.
const OVERLOAD_FACTOR: f64 = 1.3;
/// This build is finally measured at this multiple of its own highest load.
const PEAK_FACTOR: f64 = 2.0;

/// The result of one build's search.
struct Capacity {
    highest: Measurement,
    /// The most answers that any load delivered, including the loads that failed.
    peak_answers_per_s: f64,
}

/// Prints one line of JSON per load, and three with the results.
/// # Errors
/// A cluster does not start, or a build fails at every load.
pub async fn run(target: &TargetArgs, other: &Path, duration: Duration) -> anyhow::Result<()> {
    let mut site = Box::pin(start(target, other)).await?;
    let theirs = Box::pin(highest_load(&mut site, false, duration)).await?.highest;
    let overload = (theirs.messages_per_s * OVERLOAD_FACTOR).round();
    Box::pin(site.recover(false)).await;
    let their_overload = Box::pin(site.measure(overload, duration)).await?;
    drop(site);

    let mut site = Box::pin(start(target, &binary()?)).await?;
    let Capacity { highest: ours, peak_answers_per_s } = Box::pin(highest_load(&mut site, true, duration)).await?;
    Box::pin(site.recover(true)).await;
    let our_overload = Box::pin(site.measure(overload, duration)).await?;

    let ratio = round(ours.messages_per_s / theirs.messages_per_s, 2);
    println!("{}", json!({ "this": ours, "other": theirs, "ratio": ratio }));
    let p99_ratio = our_overload.p99_response_ms.zip(their_overload.p99_response_ms).map(|(a, b)| round(a / b, 2));
    println!("{}", json!({ "this": our_overload, "other": their_overload, "p99_ratio": p99_ratio }));

    Box::pin(site.recover(true)).await;
    let doubled = Box::pin(site.measure(ours.messages_per_s * PEAK_FACTOR, duration)).await?;
    let delivered_ratio = round(doubled.answers_per_s / peak_answers_per_s, 2);
    let result =
        json!({ "this": doubled, "peak_answers_per_s": peak_answers_per_s, "delivered_ratio": delivered_ratio });
    println!("{result}");
    Ok(())
}

async fn start(target: &TargetArgs, build: &Path) -> anyhow::Result<Site> {
    Box::pin(Site::start(Box::pin(target.start_build(build)).await?, AGENTS, VISITORS)).await
}

async fn highest_load(site: &mut Site, is_this_build: bool, duration: Duration) -> anyhow::Result<Capacity> {
    let (mut best, mut failed) = (None::<Measurement>, None);
    let mut peak_answers_per_s = 0.0_f64;
    for _ in 0..LOADS_MAX {
        let Some(load) = next_load(best.as_ref().map(|best| best.messages_per_s), failed) else { break };
        Box::pin(site.recover(is_this_build)).await;
        let measured = Box::pin(site.measure(load, duration)).await?;
        let is_fast = measured.mean_response_ms.is_some_and(|ms| ms < RESPONSE_MS_MAX);
        let search_keeps_up = !is_this_build || measured.search_delay_ms.is_some();
        let has_passed = is_fast && search_keeps_up && measured.errors == 0 && !measured.has_shed;
        let name = if is_this_build { "this" } else { "other" };
        println!("{}", json!({ "build": name, "passed": has_passed, "measured": measured }));
        peak_answers_per_s = peak_answers_per_s.max(measured.answers_per_s);
        if has_passed {
            best = Some(measured);
        } else {
            failed = Some(load);
        }
    }
    Ok(Capacity { highest: best.context("a build failed at every load")?, peak_answers_per_s })
}

/// Doubles or halves the load until one has passed and one has failed, and then bisects.
fn next_load(passed: Option<f64>, failed: Option<f64>) -> Option<f64> {
    match (passed, failed) {
        (None, None) => Some(FIRST_MESSAGES_PER_S),
        (Some(passed), None) => Some(passed * 2.0),
        (None, Some(failed)) => Some(failed / 2.0),
        (Some(passed), Some(failed)) => (failed >= passed * PRECISION).then(|| (passed * failed).sqrt().round()),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn bisection_ends_just_below_the_capacity() {
        for capacity in [130.0, 700.0, 1_600.0, 3_900.0] {
            let (mut passed, mut failed) = (None, None);
            for _ in 0..LOADS_MAX {
                match next_load(passed, failed) {
                    Some(load) if load <= capacity => passed = Some(load),
                    Some(load) => failed = Some(load),
                    None => break,
                }
            }
            assert!(passed.unwrap() * PRECISION > capacity, "{capacity}: {passed:?}");
        }
    }
}
