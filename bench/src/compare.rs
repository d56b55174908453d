//! Compares Everdesk and NATS JetStream: measures them in turns, and prints the medians and their ratios.
//! Invariant: both get the same levels, message sizes, sockets and seconds, and only one of them runs at a time.

use serde_json::json;

use crate::Load;
use crate::everdesk;
use crate::nats::{self, NatsOptions, Servers};
use crate::ratios::{Pair, Ratios};
use crate::results::LevelResult;
use crate::target::{Target, TargetArgs};

#[derive(Debug, Clone, clap::Args)]
pub struct CompareArgs {
    #[command(flatten)]
    load: Load,
    #[command(flatten)]
    target: TargetArgs,
    #[command(flatten)]
    nats: NatsOptions,
    /// Number of times each system is started and measured at each load level. The result is the median ratio.
    #[arg(long, default_value_t = 3)]
    rounds: usize,
}

/// Runs the comparison and prints it.
/// # Errors
/// A system does not start, or it violated its protocol.
pub async fn run(args: &CompareArgs) -> anyhow::Result<()> {
    args.load.validate()?;
    let levels = args.load.levels();
    let mut rounds = vec![Vec::new(); levels.len()];
    for round in 0..args.rounds.max(1) {
        for (in_flight, rounds) in levels.iter().zip(&mut rounds) {
            // The order alternates between rounds, so that neither system always benefits from running first or second.
            rounds.push(measure_both(args, *in_flight, round.is_multiple_of(2)).await?);
        }
    }
    for rounds in &rounds {
        let (ours, theirs, ratios) =
            (median(rounds, |pair| &pair.0), median(rounds, |pair| &pair.1), Ratios::of(rounds));
        if args.load.json {
            let mut object = json!(ours);
            object["ratio_vs_jetstream"] = json!(ratios.acked_per_s.median);
            object["ratios"] = json!(ratios);
            object["jetstream"] = json!(theirs);
            println!("{object}");
        } else {
            println!("everdesk  {ours}\njetstream {theirs}\n          ratio of {ratios}");
        }
    }
    Ok(())
}

/// Measures one level on new processes of both systems, one right after the other.
async fn measure_both(args: &CompareArgs, in_flight: usize, everdesk_first: bool) -> anyhow::Result<Pair> {
    let load = &args.load;
    let ours = Box::pin(async { everdesk::measure_level(&Target::open(&args.target).await?, load, in_flight).await });
    let theirs = Box::pin(async { nats::measure_level(&Servers::open(&args.nats).await?, load, in_flight).await });
    let (ours, theirs) = if everdesk_first {
        (ours.await?, theirs.await?)
    } else {
        let theirs = theirs.await?;
        (ours.await?, theirs)
    };
    eprintln!("everdesk {ours}\nnats     {theirs}");
    Ok((ours, theirs))
}

/// Returns one system's round with the median throughput. All other results come from that same round.
fn median(rounds: &[Pair], system: fn(&Pair) -> &LevelResult) -> &LevelResult {
    let mut levels: Vec<&LevelResult> = rounds.iter().map(system).collect();
    levels.sort_by(|a, b| a.acked_per_s.total_cmp(&b.acked_per_s));
    levels[levels.len() / 2]
}
