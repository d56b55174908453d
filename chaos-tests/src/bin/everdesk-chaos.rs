//! The `everdesk-chaos` program injects seeded faults into real nodes for several minutes. See `harness::chaos`.

use std::path::PathBuf;
use std::process::ExitCode;
use std::time::Duration;

use anyhow::{Context, ensure};
use clap::Parser;
use harness::chaos::fault_kinds::Kind;
use harness::chaos::{Capabilities, RunOutcome, Settings, ZONES, run, sum};

/// A run of at least this length is invalid unless it includes every fault group that the machine supports.
const ALL_GROUPS_DURATION_MIN: Duration = Duration::from_secs(5 * 60);
/// A shorter run has a `slow-copy` only if `--only` names it.
const SLOW_COPY_DURATION_MIN: Duration = Duration::from_secs(20 * 60);

/// Runs real nodes, causes faults while clients talk, and checks what the clients were told.
/// Exit status: 0 all checks passed, 1 a check failed, 2 the run is invalid and proves nothing.
#[derive(Debug, Parser)]
#[command(name = "everdesk-chaos")]
struct Args {
    /// Seed that decides which faults come, and when.
    #[arg(long, default_value_t = 1)]
    seed: u64,
    /// Minutes in which faults are caused; founding, healing and the final reads take extra time.
    #[arg(long, default_value_t = 10.0)]
    minutes: f64,
    /// Nodes of the cluster, 3 to 7. Seven nodes are in three zones.
    #[arg(long, default_value_t = 3, value_parser = clap::value_parser!(u64).range(3..=7))]
    nodes: u64,
    /// Visitors, each with a session of their own.
    #[arg(long, default_value_t = 200)]
    sessions: usize,
    /// Agents who answer the visitors.
    #[arg(long, default_value_t = 12)]
    agents: usize,
    /// Mean pause between two actions of a person, in milliseconds.
    #[arg(long, default_value_t = 400)]
    pace_ms: u64,
    /// Stop after this many faults, even if there are minutes left.
    #[arg(long)]
    faults: Option<u64>,
    /// Longest duration of a fault, in seconds.
    #[arg(long, default_value_t = 60)]
    lasts_max_s: u64,
    /// Cause only these kinds or groups of faults; see --list.
    #[arg(long, value_delimiter = ',', value_name = "KIND")]
    only: Vec<String>,
    /// Make the run invalid if fewer than N faults of this kind or group took effect.
    #[arg(long, value_delimiter = ',', value_name = "KIND=N")]
    require: Vec<String>,
    /// Directory for the history, the report and the logs.
    #[arg(long)]
    out: Option<PathBuf>,
    /// Print how long faults kept shards silent in these histories, all together, and exit.
    #[arg(long, num_args = 1.., value_name = "HISTORY")]
    sum: Vec<PathBuf>,
    /// List the kinds of faults and what is missing for them, and exit.
    #[arg(long)]
    list: bool,
}

fn main() -> anyhow::Result<ExitCode> {
    let args = Args::parse();
    if args.list {
        list();
        return Ok(ExitCode::SUCCESS);
    }
    if !args.sum.is_empty() {
        println!("{}", sum(&args.sum)?);
        return Ok(ExitCode::SUCCESS);
    }
    let outcome = run(settings(args)?)?;
    Ok(match outcome {
        RunOutcome::Passed => ExitCode::SUCCESS,
        RunOutcome::Failed => ExitCode::from(1),
        RunOutcome::Invalid => ExitCode::from(2),
    })
}

fn list() {
    let capabilities = Capabilities::detect();
    for kind in Kind::ALL {
        let possible = kind.possible(&capabilities).err().unwrap_or_else(|| "possible here".to_owned());
        println!("{:<20} {:<8} {possible}", kind.name(), kind.group());
    }
}

fn settings(args: Args) -> anyhow::Result<Settings> {
    let mut kinds = Vec::new();
    for word in &args.only {
        let named = Kind::named(word);
        ensure!(!named.is_empty(), "there is no kind or group of faults {word}: see --list");
        kinds.extend(named);
    }
    let mut required = Vec::new();
    for text in &args.require {
        let (word, count) = text.split_once('=').with_context(|| format!("{text}: want KIND=N"))?;
        ensure!(!Kind::named(word).is_empty(), "there is no kind or group of faults {word}: see --list");
        required.push((word.to_owned(), count.parse()?));
    }
    let faults_for = Duration::from_secs_f64(args.minutes * 60.0);
    if kinds.is_empty() {
        kinds = Kind::ALL.to_vec();
        if faults_for >= ALL_GROUPS_DURATION_MIN && args.require.is_empty() {
            let capabilities = Capabilities::detect();
            let possible = kinds.iter().filter(|kind| kind.possible(&capabilities).is_ok());
            let groups: std::collections::BTreeSet<&str> = possible.map(|kind| kind.group()).collect();
            required.extend(groups.into_iter().map(|group| (group.to_owned(), 1)));
        }
    }
    let is_named = |kind: Kind| args.only.iter().any(|word| word == kind.name());
    let has_zones = args.nodes == ZONES.len() as u64;
    ensure!(has_zones || !is_named(Kind::ZoneLost), "zone-lost needs --nodes {}", ZONES.len());
    kinds.retain(|kind| match kind {
        Kind::ZoneLost => has_zones,
        Kind::SlowCopy => faults_for >= SLOW_COPY_DURATION_MIN || is_named(*kind),
        _ => true,
    });
    let command = std::env::args().skip(1).collect::<Vec<_>>().join(" ");
    let out = args.out.unwrap_or_else(|| format!("target/chaos/seed-{}-{}-nodes", args.seed, args.nodes).into());
    Ok(Settings {
        seed: args.seed,
        faults_for,
        faults_max: args.faults,
        nodes: args.nodes,
        sessions: args.sessions,
        agents: args.agents,
        pace: Duration::from_millis(args.pace_ms),
        fault_duration_max: Duration::from_secs(args.lasts_max_s),
        kinds,
        required,
        out,
        command: format!("everdesk-chaos {command}"),
    })
}
