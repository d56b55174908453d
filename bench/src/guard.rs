//! Compares this build with another one: both run at the same time and get the load in short turns.
//! Invariant: other load on the machine affects both builds equally, because it lasts longer than a turn.
//! Each round has new clusters, because a single cluster may get a favorable layout of files and sessions.

use std::path::PathBuf;
use std::time::Duration;

use anyhow::bail;
use chaos_tests::cluster::{Cluster, binary};

use crate::Load;
use crate::everdesk::open_level;
use crate::ratios::{Pair, Ratios};
use crate::target::Target;

/// A level fails if its throughput is below this fraction of the other build's.
const RATIO_MIN: f64 = 0.95;
/// A noisy result gets up to this many times the requested rounds.
const ROUNDS_FACTOR_MAX: usize = 3;
/// How long one build gets the load before the other does.
const TURN: Duration = Duration::from_millis(200);

#[derive(Debug, Clone, clap::Args)]
pub struct GuardArgs {
    #[command(flatten)]
    load: Load,
    /// The `everdesk` of the other build.
    #[arg(long, value_name = "PATH")]
    against: PathBuf,
    /// How often both builds are started and measured. The median ratio counts. A noisy result gets up to three times
    /// as many rounds.
    #[arg(long, default_value_t = 5)]
    rounds: usize,
    /// Additional argument for `everdesk start` of this build. Can be repeated.
    #[arg(long = "node-arg", allow_hyphen_values = true)]
    node_args: Vec<String>,
    /// The same for the other build.
    #[arg(long = "against-arg", allow_hyphen_values = true)]
    against_args: Vec<String>,
    /// Measure this build over HTTPS, with a self-signed certificate.
    #[arg(long)]
    https: bool,
}

/// Measures both builds and prints the ratios.
/// # Errors
/// This build is more than 5% slower at a level, or a cluster does not start.
pub async fn run(args: &GuardArgs) -> anyhow::Result<()> {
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
        let (ours, theirs) = (start(binary()?, &node_args), start(args.against.clone(), &args.against_args));
        let (ours, theirs) = tokio::try_join!(Box::pin(ours), Box::pin(theirs))?;
        for (in_flight, rounds) in levels.iter().zip(&mut rounds) {
            rounds.push(measure_in_turns((&ours, &args.load), (&theirs, &args.load), *in_flight).await?);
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

fn is_level_undecided(rounds: &[Pair]) -> bool {
    let ratios: Vec<f64> = rounds.iter().map(|(ours, theirs)| ours.acked_per_s / theirs.acked_per_s).collect();
    is_undecided(Ratios::of(rounds).acked_per_s.median, &ratios)
}

/// Whether the median of `ratios` is within two standard errors of the limit. A single round shows no noise.
fn is_undecided(median: f64, ratios: &[f64]) -> bool {
    if ratios.len() < 2 {
        return false;
    }
    let count = ratios.len() as f64;
    let variance = ratios.iter().map(|ratio| (ratio - median).powi(2)).sum::<f64>() / (count - 1.0);
    // The standard error of a median is about 1.25 times that of a mean.
    (median - RATIO_MIN).abs() < 2.0 * 1.25 * (variance / count).sqrt()
}

async fn start(build: PathBuf, flags: &[String]) -> anyhow::Result<Target> {
    let flags: Vec<&str> = flags.iter().map(String::as_str).collect();
    Ok(Target::Local(Box::new(Cluster::start_build(build, 3, &flags).await?)))
}

/// Gives two clusters their load in turns. The first load sets the duration.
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
    fn only_noise_around_the_limit_asks_for_more_rounds() {
        assert!(is_undecided(0.97, &[0.91, 0.94, 0.97, 1.02, 1.09]));
        assert!(is_undecided(0.93, &[0.87, 0.9, 0.93, 0.98, 1.03]));
        assert!(!is_undecided(1.0, &[0.98, 0.99, 1.0, 1.01, 1.02]));
        assert!(!is_undecided(0.8, &[0.75, 0.78, 0.8, 0.83, 0.86]));
        assert!(!is_undecided(0.95, &[0.95]));
    }
}
