//! The closed loop, which sends a new message for each ack and measures how long acks take.
//! It drives any protocol that implements `Wire`.
//! Invariant: each ack is counted once, and exactly `in_flight` messages are in flight. With a fixed send rate,
//! `in_flight` is only an upper limit.

use std::cell::{Cell, RefCell};
use std::collections::VecDeque;
use std::rc::Rc;
use std::time::{Duration, Instant};

use anyhow::{Context, bail};
use hdrhistogram::Histogram;
use tokio::task::JoinSet;

use crate::Load;
use crate::results::LevelResult;
use crate::target::Counters;
use crate::wire::{Answer, BufferedSocket, Wire};

/// Time within which the messages still in flight at the end must be answered.
const DRAIN_TIMEOUT: Duration = Duration::from_secs(30);
/// At a fixed rate, a lane sends its due messages in batches, at least this far apart.
/// One write per message would take CPU time away from the nodes.
const SEND_INTERVAL_MIN: Duration = Duration::from_millis(10);

/// A lane is one socket together with its messages in flight.
pub struct Lane<W> {
    line: BufferedSocket,
    wire: W,
    /// Number of the oldest message that is not acked.
    base: u64,
    /// When each message from `base` on was first sent; `None` once acked.
    sent: VecDeque<Option<Instant>>,
    /// Messages that were sent and not answered yet. Refused ones count again once they are sent again.
    unanswered: usize,
    refused_until: Option<Instant>,
    /// The fixed send rate, in messages per second. With `None`, each ack triggers the next send.
    rate: Option<f64>,
}

/// Sums over all lanes.
struct Totals {
    stop: Cell<bool>,
    measuring: Cell<bool>,
    acked: Cell<u64>,
    refused: Cell<u64>,
    latency_us: RefCell<Histogram<u64>>,
}

impl<W: Wire> Lane<W> {
    pub fn new(line: BufferedSocket, wire: W) -> Self {
        Lane { line, wire, base: 1, sent: VecDeque::new(), unanswered: 0, refused_until: None, rate: None }
    }

    pub fn with_rate(self, rate: Option<f64>) -> Self {
        Lane { rate, ..self }
    }

    /// Sends messages until `window` are in flight.
    fn fill(&mut self, window: usize) {
        let now = Instant::now();
        while self.sent.len() < window {
            self.wire.put(self.base + self.sent.len() as u64, &mut self.line.out);
            self.sent.push_back(Some(now));
            self.unanswered += 1;
        }
    }

    /// Resends the unacked messages in order after a refusal. Does nothing until every message has a response.
    async fn resend(&mut self) {
        let Some(until) = self.refused_until.filter(|_| self.unanswered == 0) else { return };
        tokio::time::sleep_until(until.into()).await;
        self.refused_until = None;
        for (n, sent) in (self.base..).zip(&self.sent) {
            if sent.is_some() {
                self.wire.put(n, &mut self.line.out);
                self.unanswered += 1;
            }
        }
    }

    /// Waits for bytes and handles all answers in them.
    async fn read_answers(&mut self, totals: &Totals) -> anyhow::Result<()> {
        self.line.read().await?;
        let now = Instant::now();
        loop {
            let (unread, out) = self.line.parts();
            let Some((len, answer)) = self.wire.take(unread, out)? else { return Ok(()) };
            self.line.advance(len);
            match answer {
                None => continue,
                Some(Answer::Acked { n }) => self.acked(n, now, totals)?,
                Some(Answer::Refused { n, after }) => {
                    anyhow::ensure!(n >= self.base, "send {n} was refused after its ack");
                    totals.refused.set(totals.refused.get() + 1);
                    let until = now + after;
                    self.refused_until = Some(self.refused_until.map_or(until, |other| other.max(until)));
                }
            }
            self.unanswered = self.unanswered.checked_sub(1).context("a response arrived without a pending send")?;
        }
    }

    fn acked(&mut self, n: u64, now: Instant, totals: &Totals) -> anyhow::Result<()> {
        let at = n.checked_sub(self.base).and_then(|at| usize::try_from(at).ok());
        let sent = at.and_then(|at| self.sent.get_mut(at)).and_then(Option::take);
        let Some(sent) = sent else { bail!("send {n} was acked twice or never sent") };
        while let Some(None) = self.sent.front() {
            self.sent.pop_front();
            self.base += 1;
        }
        if totals.measuring.get() {
            totals.acked.set(totals.acked.get() + 1);
            let us = u64::try_from((now - sent).as_micros()).unwrap_or(u64::MAX);
            totals.latency_us.borrow_mut().saturating_record(us);
        }
        Ok(())
    }

    /// Keeps `window` messages in flight until `stop` is set, then waits for the last answers.
    async fn keep_in_flight(mut self, window: usize, totals: Rc<Totals>) -> anyhow::Result<Vec<Self>> {
        // The random offset keeps the lanes from sending at the same moment.
        let (started, first, offset) = (Instant::now(), self.base, fastrand::f64());
        loop {
            let mut next_due = None;
            if self.refused_until.is_some() {
                self.resend().await;
            } else if !totals.stop.get() {
                let mut wanted = window;
                if let Some(rate) = self.rate {
                    let due = (started.elapsed().as_secs_f64() * rate + offset) as u64;
                    wanted = window.min((first + due - self.base) as usize);
                    let next = Duration::from_secs_f64(((due + 1) as f64 - offset) / rate);
                    next_due = (wanted < window).then(|| (started + next).max(Instant::now() + SEND_INTERVAL_MIN));
                }
                self.fill(wanted);
            }
            self.line.flush().await?;
            match next_due {
                Some(due) => {
                    while let Ok(answered) = tokio::time::timeout_at(due.into(), self.read_answers(&totals)).await {
                        answered?;
                    }
                }
                None if self.sent.is_empty() => return Ok(vec![self]),
                None => self.read_answers(&totals).await?,
            }
        }
    }
}

/// Keeps one message in flight at a time, using the lanes in turn.
async fn take_turns<W: Wire>(mut lanes: Vec<Lane<W>>, totals: Rc<Totals>) -> anyhow::Result<Vec<Lane<W>>> {
    while !totals.stop.get() {
        for lane in &mut lanes {
            lane.fill(1);
            while !lane.sent.is_empty() {
                lane.resend().await;
                lane.line.flush().await?;
                lane.read_answers(&totals).await?;
            }
        }
    }
    Ok(lanes)
}

/// Runs one load level (a number of messages in flight) against one system.
/// It can be paused, so that two systems can be measured alternately.
pub struct ClosedLoop<W> {
    in_flight: usize,
    /// Empty while the running tasks own the lanes.
    lanes: Vec<Lane<W>>,
    tasks: Tasks<W>,
    totals: Rc<Totals>,
    measured: Duration,
}

/// Each task gives its lanes back when it ends.
type Tasks<W> = JoinSet<anyhow::Result<Vec<Lane<W>>>>;

impl<W: Wire + 'static> ClosedLoop<W> {
    pub fn new(in_flight: usize, lanes: Vec<Lane<W>>) -> Self {
        let latency_us = Histogram::new_with_bounds(1, 60_000_000, 3).expect("these bounds are valid");
        let (stop, measuring, acked, refused) = Default::default();
        let totals = Rc::new(Totals { stop, measuring, acked, refused, latency_us: RefCell::new(latency_us) });
        ClosedLoop { in_flight, lanes, tasks: JoinSet::new(), totals, measured: Duration::ZERO }
    }

    /// Warms up and measures without a pause.
    /// # Errors
    /// A socket broke, or the server violated the protocol.
    pub async fn run(mut self, load: &Load, counters: impl AsyncFn() -> Counters) -> anyhow::Result<LevelResult> {
        self.start();
        self.wait(load.warmup()).await?;
        let before = counters().await;
        self.totals.measuring.set(true);
        let started = Instant::now();
        self.wait(load.measured()).await?;
        self.totals.measuring.set(false);
        self.measured = started.elapsed();
        let after = counters().await;
        self.drain().await?;
        Ok(self.level(before, after))
    }

    /// Sends for `time`, then waits for the remaining acks and includes them in the results.
    /// # Errors
    /// The same as for [`ClosedLoop::run`].
    pub async fn turn(&mut self, time: Duration, is_measured: bool) -> anyhow::Result<()> {
        self.totals.measuring.set(is_measured);
        let started = Instant::now();
        self.start();
        self.wait(time).await?;
        self.drain().await?;
        if is_measured {
            self.measured += started.elapsed();
        }
        Ok(())
    }

    /// Sends for `time` and leaves the load running. Returns the latencies and the refusals since the last call.
    /// # Errors
    /// The same as for [`ClosedLoop::run`].
    pub async fn sample(&mut self, time: Duration) -> anyhow::Result<(Histogram<u64>, u64)> {
        if self.tasks.is_empty() {
            self.totals.measuring.set(true);
            self.start();
        }
        self.wait(time).await?;
        Ok((self.totals.latency_us.replace_with(|full| Histogram::new_from(full)), self.totals.refused.take()))
    }

    /// Waits for the last acks, and returns each lane's wire with its number of acknowledged messages.
    /// # Errors
    /// The same as for [`ClosedLoop::run`].
    pub async fn finish(mut self) -> anyhow::Result<Vec<(W, u64)>> {
        self.drain().await?;
        Ok(self.lanes.into_iter().map(|lane| (lane.wire, lane.base - 1)).collect())
    }

    /// The results of all measured periods.
    pub fn level(&self, before: Counters, after: Counters) -> LevelResult {
        let (acked, refused, latency_us) =
            (self.totals.acked.get(), self.totals.refused.get(), self.totals.latency_us.borrow());
        LevelResult::new(self.in_flight, self.lanes.len(), acked, refused, self.measured, &latency_us, before, after)
    }

    fn start(&mut self) {
        self.totals.stop.set(false);
        spawn(self.in_flight, std::mem::take(&mut self.lanes), &self.totals, &mut self.tasks);
    }

    /// Lets the load run for `time`. A lane that ends meanwhile has failed.
    async fn wait(&mut self, time: Duration) -> anyhow::Result<()> {
        tokio::select! {
            () = tokio::time::sleep(time) => Ok(()),
            Some(ended) = self.tasks.join_next() => {
                ended??;
                bail!("a lane ended early")
            }
        }
    }

    async fn drain(&mut self) -> anyhow::Result<()> {
        self.totals.stop.set(true);
        let drained = async {
            while let Some(ended) = self.tasks.join_next().await {
                self.lanes.extend(ended??);
            }
            Ok(())
        };
        tokio::time::timeout(DRAIN_TIMEOUT, drained).await.context("timed out waiting for the last acks")?
    }
}

fn spawn<W: Wire + 'static>(in_flight: usize, lanes: Vec<Lane<W>>, totals: &Rc<Totals>, tasks: &mut Tasks<W>) {
    let count = lanes.len();
    if in_flight >= count {
        for (number, lane) in lanes.into_iter().enumerate() {
            let window = in_flight / count + usize::from(number < in_flight % count);
            tasks.spawn_local(lane.keep_in_flight(window, totals.clone()));
        }
        return;
    }
    let mut groups: Vec<Vec<Lane<W>>> = (0..in_flight).map(|_| Vec::new()).collect();
    for (number, lane) in lanes.into_iter().enumerate() {
        groups[number % in_flight].push(lane);
    }
    for group in groups {
        tasks.spawn_local(take_turns(group, totals.clone()));
    }
}
