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
const RATIO_MIN: f64 = 0.9;
/// How long one build gets the load before the other does.
const TURN: Duration = Duration::from_millis(200);

#[derive(Debug, Clone, clap::Args)]
pub struct GuardArgs {
    #[command(flatten)]
    load: Load,
    /// The `everdesk` of the other build.
    #[arg(long, value_name = "PATH")]
    against: PathBuf,
    /// How often both builds are started and measured. The median ratio counts.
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
/// This build is more than a tenth slower at a level, or a cluster does not start.
pub async fn run(args: &GuardArgs) -> anyhow::Result<()> {
    args.load.validate()?;
    let levels = args.load.levels();
    let mut rounds = vec![Vec::new(); levels.len()];
    let mut node_args = args.node_args.clone();
    let _certificate = args.https.then(|| crate::tls::add_flags(&mut node_args)).transpose()?;
    for _ in 0..args.rounds.max(1) {
        let (ours, theirs) = (start(binary()?, &node_args), start(args.against.clone(), &args.against_args));
        let (ours, theirs) = tokio::try_join!(Box::pin(ours), Box::pin(theirs))?;
        for (in_flight, rounds) in levels.iter().zip(&mut rounds) {
            rounds.push(measure_in_turns((&ours, &args.load), (&theirs, &args.load), *in_flight).await?);
        }
    }
    let mut slow = Vec::new();
    for (in_flight, rounds) in levels.iter().zip(&rounds) {
        let ratios = Ratios::of(rounds);
        println!("{in_flight:>5} in flight: {ratios}");
        if ratios.acked_per_s.median < RATIO_MIN {
            slow.push(in_flight.to_string());
        }
    }
    if slow.is_empty() { Ok(()) } else { bail!("more than a tenth slower at {} in flight", slow.join(" and ")) }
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
