//! Fills one shard with years of conversations, and measures the longest reports that the API allows.
//! Invariant: the shard gets real commands and uses RocksDB. Only Raft is left out, so that the clock can jump.

#[expect(clippy::disallowed_types, reason = "the benchmark inspects the state")]
use chat::UnguardedReads;
use std::ops::ControlFlow;
use std::sync::Arc;
use std::time::Instant;

use anyhow::{Context, ensure};
use chat::{Rows, RowsError, Shard};
use proto::ids::{AgentId, ReplicaId, SessionId, ShardId, SiteId, VisitorId};
use proto::log::command::{Command, Party};
use proto::peer::report::{HOUR_MS, ReportKind, ReportRequest, hour_of};
use storage::{RocksEngine, RocksOptions, StateTable};

use crate::directory::median;

const SITE: SiteId = SiteId(1);
const SHARD: ShardId = ShardId(1);
const AGENTS: u64 = 100;
/// This shard's part of 50 conversations per agent and day, in a cluster with six shards.
const CONVERSATIONS_PER_DAY: u64 = AGENTS * 50 / 6;
const DAY_MS: u64 = 24 * HOUR_MS;
const START_MS: u64 = 18_000 * DAY_MS;
const SHIFT_MS: u64 = 8 * HOUR_MS;
/// The longest period of a report.
const DAYS_MAX: u32 = 400;
/// A node reads a report in pages of this many rows.
const ROWS_PER_PAGE: usize = 2_000;
const CACHE_BYTES: usize = 16 << 20;
const RATIO_MAX: f64 = 2.0;

#[derive(Debug, clap::Args)]
pub struct ReportsArgs {
    /// Years at the second measurement. The first is after 400 days.
    #[arg(long, default_value_t = 5, value_parser = clap::value_parser!(u32).range(2..=10))]
    years: u32,
}

/// # Errors
/// The database fails, a report is wrong, or its time depends on the older years.
pub fn run(args: &ReportsArgs) -> anyhow::Result<()> {
    let dir = harness::cluster::directory()?;
    let engine = RocksEngine::open(dir.path(), RocksOptions::default())?;
    let rows = Table(StateTable::open(engine.clone(), ReplicaId(1))?.0);
    let mut desk = Desk { shard: Shard::open(SHARD, 1, &rows)?, rows, now_ms: START_MS, day: 0 };
    desk.start()?;
    let mut results = Vec::new();
    for days in [DAYS_MAX, args.years * 366] {
        while desk.day < days {
            desk.work_one_day()?;
        }
        engine.flush_state()?;
        let [rollups, lists] = [chat::RowKind::Rollup, chat::RowKind::Drilldown].map(|kind| desk.rows.mib_of(kind));
        println!("after {days} days: {:.0} MiB of figures, {:.0} MiB of their conversations", rollups?, lists?);
        results.push(desk.measure()?);
    }
    let mut is_flat = true;
    for ((what, early_ms), (_, late_ms)) in results[0].iter().zip(&results[1]) {
        println!("{what}: {early_ms:.0} ms after {DAYS_MAX} days, {late_ms:.0} ms after {} years", args.years);
        is_flat &= late_ms / early_ms <= RATIO_MAX;
    }
    ensure!(is_flat, "no report may become more than {RATIO_MAX} times slower");
    Ok(())
}

struct Desk {
    shard: Shard,
    rows: Table,
    now_ms: u64,
    day: u32,
}

impl Desk {
    fn start(&mut self) -> anyhow::Result<()> {
        self.apply(Command::SetShardVersion { version: proto::version::VERSION_MAX })?;
        (1..=AGENTS).try_for_each(|id| {
            self.apply(Command::AgentLogin { agent: AgentId(id), site: SITE, name: id.to_string(), token: [9; 32] })
        })
    }

    /// Applies a command, and delivers the mail that it causes.
    fn apply(&mut self, command: Command) -> anyhow::Result<()> {
        self.shard.apply(&self.rows, self.now_ms, command)?;
        let next = |desk: &Desk| desk.shard.outbox(&desk.rows, SHARD, desk.shard.last_applied_mail_seq(SHARD), 1);
        while let Some((seq, message)) = next(self)?.pop() {
            self.shard.apply(&self.rows, self.now_ms, Command::DeliverMail { from: SHARD, seq, message })?;
            self.shard.apply(&self.rows, self.now_ms, Command::OutboxAcked { to: SHARD, upto: seq })?;
        }
        Ok(())
    }

    fn set_presence(&mut self, online: bool) -> anyhow::Result<()> {
        (1..=AGENTS).try_for_each(|id| self.apply(Command::AgentPresence { agent: AgentId(id), online }))
    }

    fn work_one_day(&mut self) -> anyhow::Result<()> {
        let morning_ms = START_MS + u64::from(self.day) * DAY_MS;
        self.now_ms = morning_ms;
        self.set_presence(true)?;
        for number in 0..CONVERSATIONS_PER_DAY {
            self.now_ms = morning_ms + number * SHIFT_MS / CONVERSATIONS_PER_DAY;
            self.converse()?;
        }
        self.set_presence(false)?;
        let changes = self.shard.begin_checkpoint();
        self.rows.0.checkpoint(changes, Vec::new())?;
        self.shard.end_checkpoint(true);
        self.shard.evict(CACHE_BYTES);
        self.day += 1;
        Ok(())
    }

    fn converse(&mut self) -> anyhow::Result<()> {
        let id = fastrand::u128(..);
        let session = SessionId(id);
        let send = |from| {
            let device = "d".into();
            let cid = "1".into();
            let text = "Hello".into();
            Command::Send { session, from, device, n: 0, cid, text, reply_to: None, attachments: Vec::new() }
        };
        self.apply(Command::OpenSession { session, site: SITE, visitor: VisitorId(id), token: [7; 32] })?;
        self.apply(send(Party::Visitor))?;
        let agent = self.shard.session(&self.rows, session)?.and_then(|view| view.open?.agent).context("no agent")?;
        self.now_ms += fastrand::u64(1_000..15_000);
        self.apply(send(Party::Agent(agent)))?;
        self.now_ms += fastrand::u64(1_000..15_000);
        self.apply(Command::Close { session, by: Party::Agent(agent) })
    }

    /// The median milliseconds of each report, by day and up to today.
    fn measure(&self) -> anyhow::Result<Vec<(&'static str, f64)>> {
        let end = hour_of(START_MS) + self.day * 24;
        let mut results = Vec::new();
        for (what, kind, id, days) in [
            ("the site, 400 days", ReportKind::Site, None, DAYS_MAX),
            ("all agents, 100 days", ReportKind::Agent, None, 100),
            ("one agent, 100 days", ReportKind::Agent, Some(7), 100),
        ] {
            let from = end - days * 24;
            let now_ms = self.now_ms;
            let starts = (from..end).step_by(24).collect();
            let request = ReportRequest { site: SITE, kind, id, label: None, starts, end, from, now_ms };
            let mut times = Vec::new();
            for _ in 0..5 {
                let began = Instant::now();
                let closed = self.closed_in(request.clone())?;
                times.push(began.elapsed().as_secs_f64() * 1e3);
                let all = u64::from(days) * CONVERSATIONS_PER_DAY;
                ensure!(if id.is_some() { closed > 0 } else { closed == all }, "{what}: {closed} of {all} are closed");
            }
            results.push((what, median(times)));
        }
        Ok(results)
    }

    fn closed_in(&self, mut request: ReportRequest) -> anyhow::Result<u64> {
        let mut closed = 0;
        loop {
            let page = self.shard.report_reader(&request).by_hour(&self.rows, ROWS_PER_PAGE)?;
            closed += page.sums.iter().map(|sum| sum.metrics.closed).sum::<u64>();
            let Some(next) = page.next else { return Ok(closed) };
            request.from = next;
        }
    }
}

struct Table(Arc<StateTable>);

impl Table {
    /// The size of the keys and values before compression.
    fn mib_of(&self, kind: chat::RowKind) -> Result<f64, RowsError> {
        let mut bytes = 0;
        self.scan(&[kind as u8], None, false, &mut |key, value| {
            bytes += key.len() + value.len();
            true
        })?;
        Ok(bytes as f64 / f64::from(1 << 20))
    }
}

impl Rows for Table {
    fn get(&self, key: &[u8]) -> Result<Option<Vec<u8>>, RowsError> {
        self.0.get(key).map_err(|error| RowsError(error.to_string()))
    }

    fn scan(
        &self,
        prefix: &[u8],
        from: Option<&[u8]>,
        reverse: bool,
        visit: &mut dyn FnMut(&[u8], &[u8]) -> bool,
    ) -> Result<(), RowsError> {
        let mut step = |key: &[u8], value: &[u8]| {
            if visit(key, value) { ControlFlow::Continue(()) } else { ControlFlow::Break(()) }
        };
        self.0.view().scan(prefix, from, reverse, &mut step).map_err(|error| RowsError(error.to_string()))
    }
}
