//! Measures how many deliveries per second the nodes make when each message goes to many sockets.
//! Invariant: a delivery counts only after its socket has received it in order.

use std::time::{Duration, Instant};

use anyhow::{Context, ensure};
use futures_util::future::try_join_all;
use serde_json::json;

use crate::everdesk::{connect, create_visitors, next_message};
use crate::pushes::{put_numbered, receive_numbered};
use crate::results::round;
use crate::target::{Target, TargetArgs};
use crate::wire::{BufferedSocket, find};

const SESSIONS: usize = 32;
/// A node allows 16 sockets per token, and one is the sender.
const LISTENERS_PER_NODE: usize = 15;
const TEXT_BYTES: usize = 200;
const WARM_UP: Duration = Duration::from_secs(2);
/// The last messages must arrive within this time.
const DELIVERY_TIMEOUT: Duration = Duration::from_secs(30);

#[derive(Debug, clap::Args)]
pub struct FanOutArgs {
    /// Measured seconds.
    #[arg(long, default_value_t = 10, value_parser = clap::value_parser!(u64).range(1..=3_600))]
    secs: u64,
    /// Messages that a session sends at once. It sends the next ones when all its sockets have received them.
    #[arg(long, default_value_t = 16, value_parser = clap::value_parser!(u32).range(1..=32))]
    burst: u32,
    #[command(flatten)]
    target: TargetArgs,
}

/// Prints one line of JSON.
/// # Errors
/// The cluster does not start, refuses a message, or loses one.
pub async fn run(args: &FanOutArgs) -> anyhow::Result<()> {
    let target = Target::open(&args.target).await?;
    let (clients, mut sessions) = (target.clients(), Vec::new());
    for (visitor, addr) in create_visitors(&clients[0], SESSIONS).await?.iter().zip(clients.iter().cycle()) {
        let (sender, mut listeners) = (connect(addr, visitor).await?, Vec::new());
        for addr in clients.iter().cycle().take(clients.len() * LISTENERS_PER_NODE) {
            listeners.push(connect(addr, visitor).await?);
        }
        sessions.push(Session { id: visitor.session.to_string(), sender, listeners, sent: 0 });
    }
    send_for(&mut sessions, args.burst, WARM_UP).await?;
    let (before, started) = (target.counters().await, Instant::now());
    let messages = f64::from(send_for(&mut sessions, args.burst, Duration::from_secs(args.secs)).await?);
    let (took, after) = (started.elapsed(), target.counters().await);
    let listeners = clients.len() * LISTENERS_PER_NODE;
    let deliveries = messages * listeners as f64;
    let us_each =
        |after: Duration, before: Duration| round(after.saturating_sub(before).as_secs_f64() * 1e6 / deliveries, 2);
    let result = json!({
        "listeners_per_session": listeners, "messages_per_s": (messages / took.as_secs_f64()).round(),
        "deliveries_per_s": (deliveries / took.as_secs_f64()).round(),
        "cpu_us_per_delivery": after.cpu.zip(before.cpu).map(|(after, before)| us_each(after, before)),
        "client_cpu_us_per_delivery": us_each(after.client_cpu, before.client_cpu),
        "steal_percent": after.steal_percent(&before, took),
    });
    println!("{result}");
    Ok(())
}

/// Returns the number of messages, all of which have reached every listener of their session.
async fn send_for(sessions: &mut [Session], burst: u32, time: Duration) -> anyhow::Result<u32> {
    let until = Instant::now() + time;
    let sending = try_join_all(sessions.iter_mut().map(|session| session.send_until(burst, until)));
    let counts =
        tokio::time::timeout(time + DELIVERY_TIMEOUT, sending).await.context("some messages did not arrive")??;
    Ok(counts.into_iter().sum())
}

struct Session {
    id: String,
    sender: BufferedSocket,
    listeners: Vec<BufferedSocket>,
    sent: u32,
}

impl Session {
    async fn send_until(&mut self, burst: u32, until: Instant) -> anyhow::Result<u32> {
        let (first, filler) = (self.sent, "m".repeat(TEXT_BYTES));
        while Instant::now() < until {
            let numbers = self.sent..self.sent + burst;
            for nth in numbers.clone() {
                put_numbered(&mut self.sender, &self.id, nth, &filler);
            }
            self.sender.flush().await?;
            while self.sent < numbers.end {
                let frame = next_message(&mut self.sender).await?;
                ensure!(find(&frame, b"\"error\"").is_none(), "{}", String::from_utf8_lossy(&frame));
                self.sent += u32::from(find(&frame, b"\"ack\"").is_some());
            }
            for listener in &mut self.listeners {
                for nth in numbers.clone() {
                    receive_numbered(listener, nth).await?;
                }
            }
        }
        Ok(self.sent - first)
    }
}
