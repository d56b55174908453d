//! Runs many seeds, each in a process of its own and some of them twice, and prints the totals.
//! Invariant: a seed without a verdict counts as failed.

use std::collections::BTreeMap;
use std::process::{Command, Stdio};
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::mpsc::{SyncSender, sync_channel};
use std::time::{Duration, Instant};

use anyhow::{Context, bail};
use harness::checkers::bots;
use proto::testing::failpoints::FailPoint;

use crate::Args;
use crate::one::Line;

/// A seed that takes longer counts as hanging. Most seeds take about five seconds.
const SEED_TIMEOUT: Duration = Duration::from_secs(120);
/// A run with at least this many seeds and seconds fails if its bots left a case untested.
const BOT_COVERAGE_MIN: (u64, u64) = (30, 30);

struct SeedResult {
    seed: u64,
    line: anyhow::Result<Line>,
    /// The result of the second run, whose trace must be the same.
    rerun: Option<anyhow::Result<Line>>,
}

pub fn run(args: &Args) -> anyhow::Result<()> {
    let began = Instant::now();
    let jobs = if args.jobs > 0 { args.jobs } else { std::thread::available_parallelism().map_or(1, usize::from) };
    let next = AtomicU64::new(args.from);
    let (sender, results) = sync_channel(jobs);
    let mut failed = Vec::new();
    let mut totals = Totals::default();
    std::thread::scope(|scope| {
        for _ in 0..jobs {
            let sender = sender.clone();
            scope.spawn(|| work(args, &next, sender));
        }
        drop(sender);
        for done in results {
            if let Some(why) = totals.add(&done) {
                println!("seed {} FAILED: {why}", done.seed);
                println!("  to reproduce: everdesk-sim --seed {} --seconds {}", done.seed, args.seconds);
                failed.push(done.seed);
            }
        }
    });
    println!("{}", totals.text(began.elapsed()));
    if !failed.is_empty() {
        failed.sort_unstable();
        bail!(
            "{} of {} seeds failed: {failed:?}; reports and histories of failed runs are in {}",
            failed.len(),
            args.seeds,
            args.out.display()
        );
    }
    // The extra workers in `sim::bot` record their answers with the step `webhook`.
    let mut cases = bots::REQUIRED.into_iter().chain(["answer:webhook", "handoff:timeout"]);
    let is_long = args.seeds >= BOT_COVERAGE_MIN.0 && args.seconds >= BOT_COVERAGE_MIN.1;
    if let Some(missing) = cases.find(|case| is_long && !totals.bot.contains_key(*case)) {
        bail!("no seed covered the bot case {missing}");
    }
    Ok(())
}

fn work(args: &Args, next: &AtomicU64, sender: SyncSender<SeedResult>) {
    loop {
        let seed = next.fetch_add(1, Ordering::Relaxed);
        if seed >= args.from + args.seeds {
            return;
        }
        let line = simulate(args, seed);
        let runs_twice = seed.wrapping_mul(2_654_435_761) % 100 < args.twice;
        let rerun = runs_twice.then(|| simulate(args, seed));
        // The receiver exists until all senders are dropped.
        let _ = sender.send(SeedResult { seed, line, rerun });
    }
}

fn simulate(args: &Args, seed: u64) -> anyhow::Result<Line> {
    let mut command = Command::new(std::env::current_exe()?);
    command.args(["--seed", &seed.to_string(), "--seconds", &args.seconds.to_string()]);
    command.args(["--nodes", &args.nodes.to_string(), "--out"]).arg(&args.out);
    if args.keep {
        command.arg("--keep");
    }
    if let Some(mutant) = &args.mutant {
        command.args(["--mutant", mutant]);
    }
    let out = tempfile::NamedTempFile::new()?;
    let mut child = command.stdin(Stdio::null()).stdout(out.reopen()?).stderr(Stdio::null()).spawn()?;
    let deadline = Instant::now() + SEED_TIMEOUT;
    loop {
        if child.try_wait()?.is_some() {
            break;
        }
        if Instant::now() > deadline {
            child.kill()?;
            child.wait()?;
            bail!("the run hangs: it did not finish within {SEED_TIMEOUT:?}");
        }
        std::thread::park_timeout(Duration::from_millis(5));
    }
    let text = std::fs::read_to_string(out.path())?;
    let last = text.lines().last().unwrap_or_default();
    serde_json::from_str(last).with_context(|| text.lines().take(40).collect::<Vec<_>>().join("\n"))
}

/// The totals over all seeds.
#[derive(Default)]
struct Totals {
    seeds: u64,
    twice: u64,
    simulated: Duration,
    acks: u64,
    faults: BTreeMap<String, u64>,
    points: BTreeMap<String, u64>,
    bot: BTreeMap<String, u64>,
}

impl Totals {
    /// Counts one seed. Returns why it failed, if it did.
    fn add(&mut self, done: &SeedResult) -> Option<String> {
        self.seeds += 1;
        let line = match &done.line {
            Ok(line) => line,
            Err(error) => return Some(format!("{error:#}")),
        };
        self.simulated += Duration::from_millis(line.simulated_ms);
        self.acks += line.acks;
        for (totals, counts) in
            [(&mut self.faults, &line.faults), (&mut self.points, &line.points), (&mut self.bot, &line.bot)]
        {
            for (name, count) in counts {
                *totals.entry(name.clone()).or_insert(0) += count;
            }
        }
        if let Some(rerun) = &done.rerun {
            self.twice += 1;
            match rerun {
                Ok(rerun) if rerun.trace == line.trace => {}
                Ok(rerun) => return Some(format!("the same seed gave two traces: {} and {}", line.trace, rerun.trace)),
                Err(error) => return Some(format!("the second run: {error:#}")),
            }
        }
        (!line.ok).then(|| line.verdict.clone())
    }

    fn text(&self, took: Duration) -> String {
        let list = |counts: &BTreeMap<String, u64>| {
            counts.iter().map(|(name, count)| format!("{name} {count}")).collect::<Vec<_>>().join(", ")
        };
        let never_hit = FailPoint::ALL.iter().map(|point| point.name()).filter(|name| !self.points.contains_key(*name));
        let ratio = self.simulated.as_secs_f64() / took.as_secs_f64().max(0.001);
        format!(
            "{} seeds, {} of them twice with the same trace; {:.0} s simulated in {:.0} s ({ratio:.0} s a second); {} sends acked; bot: {}; faults: {} ({}); crashed at {} of {} points ({}), never at: {}",
            self.seeds,
            self.twice,
            self.simulated.as_secs_f64(),
            took.as_secs_f64(),
            self.acks,
            list(&self.bot),
            self.faults.values().sum::<u64>(),
            list(&self.faults),
            self.points.len(),
            FailPoint::ALL.len(),
            list(&self.points),
            never_hit.collect::<Vec<_>>().join(", "),
        )
    }
}
