//! Detects performance regressions by comparing this build with another one. Both run at the same time.
//! The closed loop alternates between them in short turns. With `--work`, both get a realistic workload simultaneously.
//! Invariant: other load on the machine affects both builds equally, because it lasts longer than a turn.
//! Each round has new clusters, because a single cluster may get a favorable layout of files and sessions.

use std::path::PathBuf;
use std::time::Duration;

use anyhow::{bail, ensure};
use harness::cluster::{Cluster, binary};

use crate::Load;
use crate::everdesk::open_level;
use crate::ratios::{Pair, Ratio, Ratios};
use crate::scenarios::site::Site;
use crate::target::Target;

/// A level fails if its throughput is below this fraction of the other build's.
const RATIO_MIN: f64 = 0.95;
/// The minimum ratio for `--work` with automation rules.
const RULES_RATIO_MIN: f64 = 0.9;
/// If the result is noisy, the number of rounds may grow by up to this factor.
const ROUNDS_FACTOR_MAX: usize = 3;
/// How long one build gets the load before the other does.
const TURN: Duration = Duration::from_millis(200);
/// The size of each build's workload with `--work`. It is small enough that both builds do not saturate two cores.
const WORK_AGENTS: usize = 20;
const WORK_VISITORS: usize = 500;
const WORK_MESSAGES_PER_S: f64 = 200.0;

#[derive(Debug, Clone, clap::Args)]
pub struct GuardArgs {
    #[command(flatten)]
    load: Load,
    /// Path to the `everdesk` binary of the build to compare against.
    #[arg(long, value_name = "PATH")]
    against: PathBuf,
    /// Number of times both builds are started and measured. The result is the median ratio. If it is noisy, up to
    /// three times as many rounds are run.
    #[arg(long, default_value_t = 5)]
    rounds: usize,
    /// Additional argument for `everdesk start` of this build. Can be repeated.
    #[arg(long = "node-arg", allow_hyphen_values = true)]
    node_args: Vec<String>,
    /// Additional argument for `everdesk start` of the other build. Can be repeated.
    #[arg(long = "against-arg", allow_hyphen_values = true)]
    against_args: Vec<String>,
    /// Measure this build over HTTPS, with a self-signed certificate.
    #[arg(long)]
    https: bool,
    /// Instead of maximum throughput, compare responses per CPU second under a fixed load of visitors and consoles.
    #[arg(long, conflicts_with = "https")]
    work: bool,
    /// Add this many automation rules to this build's site. The build then passes if it is at most 10% slower.
    #[arg(long, value_name = "COUNT", requires = "work")]
    rules: Option<usize>,
}

/// Measures both builds and prints the ratios.
/// # Errors
/// This build is more than 5% slower at a level, or a cluster does not start.
pub async fn run(args: &GuardArgs) -> anyhow::Result<()> {
    if args.work {
        return Box::pin(guard_work(args)).await;
    }
    args.load.validate()?;
    let levels = args.load.levels();
    let mut rounds: Vec<Vec<Pair>> = vec![Vec::new(); levels.len()];
    let mut node_args = args.node_args.clone();
    let _certificate = args.https.then(|| crate::tls::add_flags(&mut node_args)).transpose()?;
    let rounds_min = args.rounds.max(1);
    for done in 0..rounds_min.saturating_mul(ROUNDS_FACTOR_MAX) {
        if done >= rounds_min && !rounds.iter().any(|rounds| is_level_undecided(rounds)) {
            break;
        }
        let (ours, theirs) = start_both(args, &node_args).await?;
        let (ours, theirs) = (Target::Local(Box::new(ours)), Target::Local(Box::new(theirs)));
        for (in_flight, rounds) in levels.iter().zip(&mut rounds) {
            rounds.push(measure_in_turns((&ours, &args.load), (&theirs, &args.load), *in_flight).await?);
            let ratios = Ratios::of(&rounds[done..]);
            eprintln!(
                "round {}, {in_flight:>5} in flight: acked/s {:.2}   CPU per message {:.2}   p99 {:.2}",
                done + 1,
                ratios.acked_per_s.median,
                ratios.cpu_per_msg.median,
                ratios.p99.median
            );
        }
    }
    let mut slow = Vec::new();
    for (in_flight, rounds) in levels.iter().zip(&rounds) {
        let ratios = Ratios::of(rounds);
        let note = if is_level_undecided(rounds) { ", too noisy to be sure" } else { "" };
        println!("{in_flight:>5} in flight: {ratios}   ({} rounds{note})", rounds.len());
        if ratios.acked_per_s.median < RATIO_MIN {
            slow.push(in_flight.to_string());
        }
    }
    if slow.is_empty() { Ok(()) } else { bail!("more than 5% slower at {} in flight", slow.join(" and ")) }
}

async fn guard_work(args: &GuardArgs) -> anyhow::Result<()> {
    let limit = if args.rules.is_some() { RULES_RATIO_MIN } else { RATIO_MIN };
    let is_noisy = |ratios: &[f64]| is_undecided(Ratio::of(ratios.iter().copied()).median, ratios, limit);
    let (rounds_min, mut ratios) = (args.rounds.max(1), Vec::<f64>::new());
    for done in 0..rounds_min.saturating_mul(ROUNDS_FACTOR_MAX) {
        if done >= rounds_min && !is_noisy(&ratios) {
            break;
        }
        let (ours, theirs) = Box::pin(measure_work(args)).await?;
        eprintln!("round {}: responses per CPU second {:.2} ({ours:.0} and {theirs:.0})", done + 1, ours / theirs);
        ratios.push(ours / theirs);
    }
    let ratio = Ratio::of(ratios.iter().copied());
    let note = if is_noisy(&ratios) { ", too noisy to be sure" } else { "" };
    println!("fixed load: responses per CPU second {ratio}   ({} rounds{note})", ratios.len());
    ensure!(ratio.median >= limit, "more than {:.0}% slower at the fixed load", (1.0 - limit) * 100.0);
    Ok(())
}

/// Returns the responses per CPU second of both builds. The builds are measured simultaneously, because console polling
/// and indexing would continue outside a build's turn.
async fn measure_work(args: &GuardArgs) -> anyhow::Result<(f64, f64)> {
    let (ours, theirs) = start_both(args, &args.node_args).await?;
    let open = |cluster: Cluster| Box::pin(Site::start(cluster, WORK_AGENTS, WORK_VISITORS));
    let (mut ours, mut theirs) = tokio::try_join!(open(ours), open(theirs))?;
    if let Some(count) = args.rules {
        Box::pin(ours.add_rules(count)).await?;
    }
    let rates = tokio::try_join!(
        Box::pin(ours.answers_per_cpu_s(WORK_MESSAGES_PER_S, args.load.measured())),
        Box::pin(theirs.answers_per_cpu_s(WORK_MESSAGES_PER_S, args.load.measured())),
    )?;
    let delay_ms = Box::pin(ours.search_delay_ms(tokio::time::Instant::now())).await;
    ensure!(delay_ms.is_some(), "this build's search index did not catch up");
    if args.rules.is_some_and(|count| count > 0) {
        Box::pin(ours.check_rules_ran()).await?;
    }
    Ok(rates)
}

fn is_level_undecided(rounds: &[Pair]) -> bool {
    let ratios: Vec<f64> = rounds.iter().map(|(ours, theirs)| ours.acked_per_s / theirs.acked_per_s).collect();
    is_undecided(Ratios::of(rounds).acked_per_s.median, &ratios, RATIO_MIN)
}

/// Whether the median of `ratios` is within two standard errors of the limit. Noise cannot be estimated from
/// a single round, which therefore counts as decided.
fn is_undecided(median: f64, ratios: &[f64], limit: f64) -> bool {
    if ratios.len() < 2 {
        return false;
    }
    let count = ratios.len() as f64;
    let variance = ratios.iter().map(|ratio| (ratio - median).powi(2)).sum::<f64>() / (count - 1.0);
    // The standard error of a median is about 1.25 times that of a mean.
    (median - limit).abs() < 2.0 * 1.25 * (variance / count).sqrt()
}

async fn start_both(args: &GuardArgs, node_args: &[String]) -> anyhow::Result<(Cluster, Cluster)> {
    let (ours, theirs) = (start(binary()?, node_args), start(args.against.clone(), &args.against_args));
    tokio::try_join!(Box::pin(ours), Box::pin(theirs))
}

async fn start(build: PathBuf, flags: &[String]) -> anyhow::Result<Cluster> {
    let flags: Vec<&str> = flags.iter().map(String::as_str).collect();
    Cluster::start_build(build, 3, &flags).await
}

/// Sends load to two clusters alternately. Both use the warmup and measurement times of the first `Load`.
/// # Errors
/// A node violated the protocol.
pub async fn measure_in_turns(
    (ours, load): (&Target, &Load),
    (theirs, their_load): (&Target, &Load),
    in_flight: usize,
) -> anyhow::Result<Pair> {
    let mut loops = [open_level(ours, load, in_flight).await?, open_level(theirs, their_load, in_flight).await?];
    let mut take_turns = async |time: Duration, is_measured: bool| {
        for _ in 0..time.as_millis() / TURN.as_millis() {
            for closed_loop in &mut loops {
                closed_loop.turn(TURN, is_measured).await?;
            }
        }
        anyhow::Ok(())
    };
    take_turns(load.warmup(), false).await?;
    let before = (ours.counters().await, theirs.counters().await);
    take_turns(load.measured(), true).await?;
    let after = (ours.counters().await, theirs.counters().await);
    Ok((loops[0].level(before.0, after.0), loops[1].level(before.1, after.1)))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_noisy_results_near_the_limit_are_undecided() {
        assert!(is_undecided(0.97, &[0.91, 0.94, 0.97, 1.02, 1.09], RATIO_MIN));
        assert!(is_undecided(0.93, &[0.87, 0.9, 0.93, 0.98, 1.03], RATIO_MIN));
        assert!(!is_undecided(1.0, &[0.98, 0.99, 1.0, 1.01, 1.02], RATIO_MIN));
        assert!(!is_undecided(0.8, &[0.75, 0.78, 0.8, 0.83, 0.86], RATIO_MIN));
        assert!(!is_undecided(0.95, &[0.95], RATIO_MIN));
    }
}
