//! Measures how long a message takes to reach the other side, at a fixed rate (open loop): the next message does not
//! wait for earlier ones.
//! Invariant: latency is measured from a message's scheduled send time, so it includes any delay in sending.

use std::cell::RefCell;
use std::rc::Rc;
use std::time::{Duration, Instant};

use anyhow::{Context, ensure};
use hdrhistogram::Histogram;
use serde_json::{Value, json};
use tokio::task::JoinSet;

use crate::Load;
use crate::everdesk::{connect, create_visitors, next_message, put_frame};
use crate::results::round;
use crate::target::{Target, TargetArgs};
use crate::wire::{BufferedSocket, find, take_number};

#[derive(Debug, Clone, clap::Args)]
pub struct PushArgs {
    /// Send this many messages per second, and print the delivery latency between two sockets of the same session.
    #[arg(long, value_name = "PER_SECOND")]
    pushes: Option<u32>,
}

impl PushArgs {
    pub fn is_requested(&self) -> bool {
        self.pushes.is_some()
    }
}

/// The number of sessions, which send in turn. Each has a socket that sends and one that only listens.
const SESSIONS: u32 = 200;
/// The last messages must arrive within this time.
const DELIVERY_TIMEOUT: Duration = Duration::from_secs(30);

/// The schedule of all sends.
#[derive(Clone, Copy)]
struct Plan {
    start: Instant,
    per_second: u32,
    /// The number of messages per session.
    count: u32,
    /// The index of the first measured message in each session.
    measured_from: u32,
}

impl Plan {
    fn due(&self, session: u32, nth: u32) -> Duration {
        Duration::from_secs(1) * (nth * SESSIONS + session) / self.per_second
    }
}

/// Runs the measurement and prints the results.
/// # Errors
/// The cluster does not start, refuses a message, or loses one.
pub async fn run(args: &PushArgs, target: &TargetArgs, load: &Load) -> anyhow::Result<()> {
    let per_second = args.pushes.context("--pushes is missing")?.max(1);
    println!("{}", measure(&Target::open(target).await?, per_second, load).await?);
    Ok(())
}

/// Sends at a fixed rate, with new sessions. Returns the results.
/// # Errors
/// The cluster refuses a message, or loses one.
pub async fn measure(target: &Target, per_second: u32, load: &Load) -> anyhow::Result<Value> {
    let clients = target.clients();
    let mut pairs = Vec::new();
    for number in 0..SESSIONS as usize {
        let addr = &clients[number % clients.len()];
        let visitor = create_visitors(addr, 1).await?.pop().context("no visitor")?;
        // The listener connects to a different node, as an agent usually does.
        let other = &clients[(number + 1) % clients.len()];
        let sender = connect(addr, &visitor).await?;
        let listener = connect(other, &visitor).await?;
        pairs.push((visitor.session.to_string(), sender, listener));
    }
    let messages_per_session =
        |time: Duration| (time.as_secs_f64() * f64::from(per_second) / f64::from(SESSIONS)).ceil() as u32;
    let measured_from = messages_per_session(load.warmup());
    let count = measured_from + messages_per_session(load.measured());
    let plan = Plan { start: Instant::now(), per_second, count, measured_from };
    let took_us = Rc::new(RefCell::new(Histogram::<u64>::new_with_bounds(1, 60_000_000, 3)?));
    let mut tasks = JoinSet::new();
    for (number, (session, sender, listener)) in (0..).zip(pairs) {
        tasks.spawn_local(send(plan, number, session, sender, load.size));
        tasks.spawn_local(listen(plan, number, listener, took_us.clone()));
    }
    let before = target.counters().await;
    let all = async {
        while let Some(done) = tasks.join_next().await {
            done??;
        }
        Ok::<_, anyhow::Error>(())
    };
    tokio::time::timeout(plan.due(0, count) + DELIVERY_TIMEOUT, all)
        .await
        .context("some messages did not arrive")??;
    let after = target.counters().await;
    let took_us = took_us.borrow();
    let ms = |share: f64| round(took_us.value_at_quantile(share) as f64 / 1e3, 2);
    let cpu = after.cpu.zip(before.cpu).map(|(after, before)| after.saturating_sub(before));
    let message_count = f64::from(count * SESSIONS);
    Ok(json!({
        "per_second": per_second,
        "measured": took_us.len(),
        "p50_ms": ms(0.5),
        "p99_ms": ms(0.99),
        "max_ms": ms(1.0),
        "cpu_us_per_msg": cpu.map(|cpu| round(cpu.as_secs_f64() * 1e6 / message_count, 1)),
        "steal_percent": after.steal_percent(&before, plan.start.elapsed()),
    }))
}

async fn send(plan: Plan, number: u32, session: String, mut socket: BufferedSocket, size: usize) -> anyhow::Result<()> {
    let filler = "m".repeat(size);
    for nth in 0..plan.count {
        tokio::time::sleep_until((plan.start + plan.due(number, nth)).into()).await;
        put_numbered(&mut socket, &session, nth, &filler);
        socket.flush().await?;
        // The listener sees whether messages arrive, so the responses are read and discarded.
        while socket.read_now()? {
            ensure!(find(socket.unread(), b"\"error\"").is_none(), "{}", String::from_utf8_lossy(socket.unread()));
            let len = socket.unread().len();
            socket.advance(len);
        }
    }
    // Keep the socket open for a moment, so that the messages in flight are not dropped.
    tokio::time::sleep(Duration::from_secs(1)).await;
    Ok(())
}

async fn listen(
    plan: Plan,
    number: u32,
    mut socket: BufferedSocket,
    took_us: Rc<RefCell<Histogram<u64>>>,
) -> anyhow::Result<()> {
    for nth in 0..plan.count {
        receive_numbered(&mut socket, nth).await?;
        if nth >= plan.measured_from {
            let took = plan.start.elapsed().saturating_sub(plan.due(number, nth));
            took_us.borrow_mut().saturating_record(took.as_micros() as u64);
        }
    }
    Ok(())
}

/// Appends a session's `nth` message, counted from 0. Its text starts with that number.
pub fn put_numbered(socket: &mut BufferedSocket, session: &str, nth: u32, filler: &str) {
    let n = nth + 1;
    let send = format!(r#"{{"id":{n},"send":{{"session":"{session}","text":"{nth} {filler}","cid":"c{n}","n":{n}}}}}"#);
    put_frame(send.as_bytes(), &mut socket.out);
}

/// Waits for the next message.
/// # Errors
/// The message's number is not `expected`, or the socket was closed.
pub async fn receive_numbered(socket: &mut BufferedSocket, expected: u32) -> anyhow::Result<()> {
    const TEXT: &[u8] = b"\"text\":\"";
    loop {
        let frame = next_message(socket).await?;
        let Some(at) = find(&frame, TEXT) else { continue };
        let (nth, _) =
            take_number(&frame[at + TEXT.len()..]).context("the message text does not start with a number")?;
        ensure!(nth == u64::from(expected), "message {nth} arrived where {expected} was expected");
        return Ok(());
    }
}
