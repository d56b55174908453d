//! The command line of `everdesk-bench`.
//! Invariant: every process that it starts is killed when it exits, including on Ctrl-C.

mod target;

mod wire;

mod everdesk;

mod nats;

mod closed_loop;

mod flood;
mod formats;
mod growth;
mod guard;
mod ratios;
mod results;

mod compare;

mod failover;

mod drain;

mod customers;
mod desk;
mod directory;
mod distance;
mod sites;

mod balance;

mod idle;

mod backup;

#[cfg(feature = "search")]
mod reports;
#[cfg(feature = "search")]
mod search;

mod bots;

mod channels;

#[cfg_attr(not(feature = "search"), expect(dead_code, reason = "only `search` uses the queries"))]
mod generator;
mod texts;
mod tls;

mod fan_out;
mod import;
mod indexing;
mod pushes;
mod tiers;

mod crowd;
mod heal;
mod resources;
mod scenarios;
mod soak;
mod sustained;

mod train;

use std::time::Duration;

use clap::Parser;
use proto::client::Format;

use crate::texts::{TextKind, Texts};

/// Measures Everdesk over real WebSockets, on three `everdesk` processes that it starts itself.
#[derive(Debug, Parser)]
#[command(args_conflicts_with_subcommands = true)]
struct Args {
    #[command(subcommand)]
    other: Option<BenchCommand>,
    #[command(flatten)]
    load: Load,
    #[command(flatten)]
    target: target::TargetArgs,
    #[command(flatten)]
    failover: failover::FailoverArgs,
    #[command(flatten)]
    drain: drain::DrainArgs,
    #[command(flatten)]
    desk: desk::DeskArgs,
    #[command(flatten)]
    balance: balance::BalanceArgs,
    #[command(flatten)]
    idle: idle::IdleArgs,
    #[command(flatten)]
    backup: backup::BackupArgs,
    #[command(flatten)]
    growth: growth::GrowthArgs,
    #[cfg(feature = "search")]
    #[command(flatten)]
    search: search::SearchArgs,
    #[command(flatten)]
    pushes: pushes::PushArgs,
}

#[derive(Debug, clap::Subcommand)]
enum BenchCommand {
    /// Measure the same load on NATS JetStream: three servers, three replicas, fsync before every ack.
    Nats(NatsArgs),
    /// Measure Everdesk and JetStream in turns, and print the ratios.
    Compare(compare::CompareArgs),
    /// Measure this build and another one in turns, and fail if this one is slower.
    Guard(guard::GuardArgs),
    /// Send hostile input to one site, and measure the latency at another.
    Flood {
        /// Send only the inputs whose name contains this text.
        #[arg(default_value = "")]
        only: String,
    },
    /// Measure a bot's answers, its answer cache, and other messages while the encoder works.
    Bots(bots::BotsArgs),
    /// Measure how a bot treats labelled openers, acknowledgments and questions.
    DialogLines(bots::dialog_lines::DialogLinesArgs),
    /// Measure the memory that the import of a website needs, and fail if the goal is missed.
    KnowledgeSource(bots::source::SourceArgs),
    /// Measure the callbacks of a messaging platform, alone and while another platform stalls.
    Channels(channels::ChannelsArgs),
    /// Measure the search for an exact address, and the assignment rate, as the number of customers grows.
    Directory(directory::DirectoryArgs),
    /// Measure the customer list, searches by name and label, and an export, as the number of customers grows.
    Customers(customers::CustomersArgs),
    /// Measure reports in a shard with five years of conversations.
    #[cfg(feature = "search")]
    Reports(reports::ReportsArgs),
    /// Measure the idle CPU time with many sites.
    Sites(sites::SitesArgs),
    /// Measure a shard's copy and the live lists with 80 ms between nodes. Needs root.
    Distance(distance::DistanceArgs),
    /// Measure the rate and the memory of `everdesk import`, and fail if a target is missed.
    Import(import::ImportArgs),
    /// Compare the bytes and CPU time of JSON and Protobuf, and measure the compression of history and transcripts.
    Formats(formats::FormatsArgs),
    /// Measure thousands of connected visitors who chat with agents, send images, or ask a bot.
    Scenarios(scenarios::ScenariosArgs),
    /// Hold a load for minutes, sample the nodes, and check that no acknowledged message is lost.
    Sustained(sustained::SustainedArgs),
    /// Measure how soon search finds a new message under load, or how fast two builds catch up with a backlog.
    Indexing(indexing::IndexingArgs),
    /// Measure the deliveries per second when each message goes to many sockets.
    FanOut(fan_out::FanOutArgs),
    /// Measure reads of history from memory, from RocksDB and from the archive.
    Tiers(target::TargetArgs),
    /// Run mixed work while nodes are killed, and fail if memory, tasks or open files keep growing.
    Soak(soak::SoakArgs),
    /// Add, restart and replace the nodes of one large shard under load, and fail if a target is missed.
    Heal(heal::HealArgs),
    /// Run the training workload for profile-guided optimization (`make profile`) on three nodes.
    Train,
}

#[derive(Debug, clap::Args)]
struct NatsArgs {
    #[command(flatten)]
    load: Load,
    #[command(flatten)]
    nats: nats::NatsOptions,
}

/// The closed loop: a fixed number of messages is in flight, and each ack is followed by the next send.
#[derive(Debug, Clone, clap::Args)]
pub struct Load {
    /// Load levels to measure, as numbers of messages in flight. Default: 1,64,512,4096, or 512 with `--json`.
    #[arg(long, value_delimiter = ',')]
    levels: Vec<usize>,
    /// Measure one level only, with this many messages in flight.
    #[arg(long, conflicts_with = "levels")]
    in_flight: Option<usize>,
    /// Measured seconds per level.
    #[arg(long, default_value_t = 10)]
    secs: u64,
    /// Warm-up seconds before each measurement.
    #[arg(long, default_value_t = 3)]
    warmup: u64,
    /// Sockets, each with a session of its own. Default: one per message in flight, at least 32 and at most 128. With fewer messages than sockets, the sockets
    /// take turns.
    #[arg(long, visible_alias = "sessions")]
    sockets: Option<usize>,
    /// Bytes of text per message.
    #[arg(long, default_value_t = 200)]
    size: usize,
    /// The kind of text in the messages.
    #[arg(long, value_enum, default_value_t = TextKind::Letter)]
    text: TextKind,
    /// Use Protobuf frames in the closed loop.
    #[arg(long)]
    protobuf: bool,
    /// Print one JSON object per level, each on a line of its own.
    #[arg(long)]
    json: bool,
}

const LEVELS: [usize; 4] = [1, 64, 512, 4_096];
/// With `--json` and no level given, only this level is measured. Most of our results are stated for it.
const LEVEL_FOR_SCRIPTS: usize = 512;
/// The minimum number of sockets. Even with one message in flight, sends must rotate over sessions in all shards, so
/// that both local and remote leaders are measured.
const SOCKETS_MIN: usize = 32;
const SOCKETS_MAX: usize = 128;

impl Load {
    pub fn levels(&self) -> Vec<usize> {
        match (self.in_flight, self.json) {
            (Some(level), _) => vec![level],
            (None, _) if !self.levels.is_empty() => self.levels.clone(),
            (None, true) => vec![LEVEL_FOR_SCRIPTS],
            (None, false) => LEVELS.to_vec(),
        }
    }

    pub fn sockets(&self, in_flight: usize) -> usize {
        self.sockets.unwrap_or_else(|| in_flight.clamp(SOCKETS_MIN, SOCKETS_MAX)).max(1)
    }

    pub fn format(&self) -> Format {
        if self.protobuf { Format::Protobuf } else { Format::Json }
    }

    pub fn texts(&self) -> Texts {
        Texts::new(self.text, self.size)
    }

    pub fn warmup(&self) -> Duration {
        Duration::from_secs(self.warmup)
    }

    pub fn measured(&self) -> Duration {
        Duration::from_secs(self.secs.max(1))
    }

    fn validate(&self) -> anyhow::Result<()> {
        anyhow::ensure!(
            self.levels().iter().all(|&level| level > 0),
            "the number of messages in flight must be at least 1"
        );
        anyhow::ensure!((1..=16_384).contains(&self.size), "--size must be 1 to 16384 bytes");
        Ok(())
    }
}

fn main() -> anyhow::Result<()> {
    let args = Args::parse();
    // Every socket counts toward the limit of open files, which the nodes inherit.
    rlimit::increase_nofile_limit(u64::MAX)?;
    if !matches!(args.other, Some(BenchCommand::Flood { .. })) {
        eprintln!("Rate limits are off on the nodes that this benchmark starts.");
    }
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build()?;
    let local = tokio::task::LocalSet::new();
    let result = runtime.block_on(local.run_until(async {
        // Dropping the `run` future kills the processes that it started, by PID.
        tokio::select! {
            result = Box::pin(run(args)) => result,
            stopped = stopped() => stopped.and(Err(anyhow::anyhow!("stopped"))),
        }
    }));
    drop(local);
    result
}

async fn run(args: Args) -> anyhow::Result<()> {
    match args.other {
        Some(BenchCommand::Nats(args)) => {
            args.load.validate()?;
            let levels = nats::measure(&args.load, &args.nats).await?;
            results::print(&levels, &args.load)
        }
        Some(BenchCommand::Compare(args)) => compare::run(&args).await,
        Some(BenchCommand::Guard(args)) => guard::run(&args).await,
        Some(BenchCommand::Flood { only }) => flood::run(&only).await,
        Some(BenchCommand::Bots(args)) => bots::run(&args).await,
        Some(BenchCommand::DialogLines(args)) => bots::dialog_lines::run(&args).await,
        Some(BenchCommand::KnowledgeSource(args)) => Box::pin(bots::source::run(&args)).await,
        Some(BenchCommand::Directory(args)) => directory::run(args).await,
        Some(BenchCommand::Customers(args)) => customers::run(&args).await,
        #[cfg(feature = "search")]
        Some(BenchCommand::Reports(args)) => reports::run(&args),
        Some(BenchCommand::Sites(args)) => sites::run(&args).await,
        Some(BenchCommand::Distance(args)) => Box::pin(distance::run(&args)).await,
        Some(BenchCommand::Channels(args)) => channels::run(args).await,
        Some(BenchCommand::Import(args)) => import::run(&args).await,
        Some(BenchCommand::Formats(args)) => formats::run(&args).await,
        Some(BenchCommand::Scenarios(args)) => scenarios::run(&args).await,
        Some(BenchCommand::Sustained(args)) => sustained::run(&args).await,
        Some(BenchCommand::Indexing(args)) => Box::pin(indexing::run(&args)).await,
        Some(BenchCommand::FanOut(args)) => Box::pin(fan_out::run(&args)).await,
        Some(BenchCommand::Tiers(args)) => Box::pin(tiers::run(&args)).await,
        Some(BenchCommand::Soak(args)) => soak::run(args).await,
        Some(BenchCommand::Heal(args)) => heal::run(&args).await,
        Some(BenchCommand::Train) => train::run().await,
        None if args.failover.is_requested() => failover::run(&args.failover, &args.target, args.load.json).await,
        None if args.drain.is_requested() => drain::run(&args.drain, &args.target, args.load.json).await,
        None if args.desk.is_requested() => desk::run(&args.desk, &args.target, args.load.json).await,
        None if args.balance.is_requested() => balance::run(&args.balance, &args.target, args.load.json).await,
        None if args.backup.is_requested() => backup::run(&args.backup, &args.target, &args.load).await,
        None if args.growth.is_requested() => growth::run(&args.growth, &args.target, &args.load).await,
        None if args.pushes.is_requested() => pushes::run(&args.pushes, &args.target, &args.load).await,
        #[cfg(feature = "search")]
        None if args.search.is_requested() => search::run(&args.search),
        None if args.idle.is_requested() => idle::run(&args.idle, &args.target, args.load.json).await,
        None => {
            args.load.validate()?;
            let levels = everdesk::measure(&args.load, &args.target).await?;
            results::print(&levels, &args.load)
        }
    }
}

async fn stopped() -> anyhow::Result<()> {
    let mut terminate = tokio::signal::unix::signal(tokio::signal::unix::SignalKind::terminate())?;
    tokio::select! {
        interrupted = tokio::signal::ctrl_c() => interrupted?,
        _ = terminate.recv() => {}
    }
    Ok(())
}
