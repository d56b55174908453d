//! Delays packets and limits the bandwidth of links. `cuts` drops packets.
//! Invariant: when the delayer dies, packets pass without a delay.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BinaryHeap};
use std::io::{BufRead, BufReader, Read, Write};
use std::path::PathBuf;
use std::process::{Child, Command, Stdio};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, Instant};

use anyhow::Context;
use nfq::{Message, Queue, Verdict};

use super::net::{Endpoint, Network};
use super::shapes::Pair;
use super::tool;
use crate::rng::Rng;

/// The maximum number of queued packets. Additional packets are dropped, as in a router with a full queue.
const QUEUED_PACKETS_MAX: usize = 20_000;
/// How often the delayer polls for packets. Its library cannot wait for a packet with a timeout.
const POLL_INTERVAL: Duration = Duration::from_micros(500);
/// Enough bytes of a packet to read the addresses in its header.
const COPIED_BYTES: u16 = 60;

/// The delay that is applied to packets.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Delay {
    pub fixed: Duration,
    /// The maximum random delay that is added, uniformly distributed.
    pub jitter: Duration,
    /// Whether packets with less jitter may overtake others. Otherwise the order within each pair is kept.
    pub reorder: bool,
}

impl Delay {
    pub fn fixed(fixed: Duration) -> Delay {
        Delay { fixed, jitter: Duration::ZERO, reorder: false }
    }
}

impl Network {
    /// Whether this machine can delay packets.
    /// # Errors
    /// Something is missing. The error explains how to get it.
    pub fn can_delay() -> Result<(), String> {
        Network::available()?;
        tool::require(&[("iptables-restore", "iptables")])?;
        delayer().map(drop).map_err(|error| format!("{error:#}"))
    }

    /// Delays packets of these pairs until the result is dropped. If a pair is delayed twice, the first delay applies.
    /// # Errors
    /// Same as `can_delay`, or the kernel has no packet queues.
    pub fn delay(&self, pairs: &[Pair], delay: Delay) -> anyhow::Result<DelayGuard> {
        let queue = self.queues.fetch_add(1, Ordering::Relaxed);
        let prefix = self.exec_in_bridge();
        let mut child = start_delayer(&prefix, queue, delay)?;
        let mut line = String::new();
        let out = child.stdout.take().context("the delayer's output was piped")?;
        let read_result = BufReader::new(out).read_line(&mut line);
        let mut delaying = DelayGuard { child, prefix, rules: Vec::new() };
        read_result?;
        anyhow::ensure!(line.trim() == "ready", "the delayer did not start; see its output above");
        let rule = |&(from, to): &Pair| {
            let endpoints = format!("-s {} -d {}", self.address(from), self.address(to));
            format!("FORWARD {endpoints} -j NFQUEUE --queue-num {queue} --queue-bypass")
        };
        let rules: Vec<String> = pairs.iter().map(rule).collect();
        delaying.change("-A", &rules)?;
        delaying.rules = rules;
        Ok(delaying)
    }

    /// Limits what a node sends and what it receives to `kbit_s` kbit/s each, until the result is dropped.
    /// # Errors
    /// `tc` is missing, or the kernel lacks the `tbf` queue.
    pub fn limit(&self, node: u64, kbit_s: u32) -> anyhow::Result<BandwidthGuard> {
        let rate = format!("{kbit_s}kbit");
        let sides = [
            (self.exec_in_bridge(), self.port(Endpoint::Node(node))),
            (self.exec_in(Endpoint::Node(node)), "eth0".to_owned()),
        ];
        let mut limited = BandwidthGuard { sides: Vec::new() };
        for (prefix, device) in sides {
            let args =
                ["qdisc", "add", "dev", &device, "root", "tbf", "rate", &rate, "burst", "16kb", "latency", "400ms"];
            run_in(&prefix, "tc", &args, "").context("limit the bandwidth; `tc` is in the package iproute2")?;
            limited.sides.push((prefix, device));
        }
        Ok(limited)
    }
}

/// Links that are delayed until this is dropped.
pub struct DelayGuard {
    child: Child,
    prefix: Vec<String>,
    rules: Vec<String>,
}

impl DelayGuard {
    pub fn pid(&self) -> u32 {
        self.child.id()
    }

    fn change(&self, operation: &str, rules: &[String]) -> anyhow::Result<()> {
        let lines: String = rules.iter().map(|rule| format!("{operation} {rule}\n")).collect();
        let text = format!("*mangle\n{lines}COMMIT\n");
        run_in(&self.prefix, "iptables-restore", &["--noflush", "--wait"], &text).context("send packets to the delayer")
    }
}

impl Drop for DelayGuard {
    fn drop(&mut self) {
        // Remove the rules first, so that no new packets arrive. The delayer releases its queued packets when its input
        // is closed.
        if let Err(error) = self.change("-D", &self.rules) {
            eprintln!("failed to remove the delay rules: {error:#}");
        }
        drop(self.child.stdin.take());
        if self.child.wait().is_err() {
            let _ = self.child.kill();
        }
    }
}

/// A bandwidth limit on a node, which is lifted when this is dropped.
pub struct BandwidthGuard {
    sides: Vec<(Vec<String>, String)>,
}

impl Drop for BandwidthGuard {
    fn drop(&mut self) {
        for (prefix, device) in &self.sides {
            // An error means that the network was removed first.
            let _ = run_in(prefix, "tc", &["qdisc", "delete", "dev", device, "root"], "");
        }
    }
}

fn run_in(prefix: &[String], program: &str, args: &[&str], input: &str) -> anyhow::Result<()> {
    let program = tool::find(program).with_context(|| format!("`{program}` is missing"))?.display().to_string();
    let (first, rest) = prefix.split_first().context("no prefix")?;
    let all: Vec<&str> =
        rest.iter().map(String::as_str).chain([program.as_str()]).chain(args.iter().copied()).collect();
    tool::run_with(first, &all, input).map(drop)
}

/// Finds the program `everdesk-delayer`: `$EVERDESK_DELAYER_BIN`, or a file beside this executable or one directory
/// above.
fn delayer() -> anyhow::Result<PathBuf> {
    if let Some(path) = std::env::var_os("EVERDESK_DELAYER_BIN") {
        return Ok(PathBuf::from(path));
    }
    let own = std::env::current_exe()?;
    let near = own.ancestors().skip(1).take(2).map(|dir| dir.join("everdesk-delayer")).find(|path| path.is_file());
    near.with_context(|| {
        format!("no `everdesk-delayer` beside {}: build it, or set EVERDESK_DELAYER_BIN", own.display())
    })
}

fn start_delayer(prefix: &[String], queue: u16, delay: Delay) -> anyhow::Result<Child> {
    let (first, rest) = prefix.split_first().context("no prefix")?;
    let micros = |time: Duration| time.as_micros().to_string();
    let order = if delay.reorder { "reorder" } else { "keep" };
    let mut command = Command::new(first);
    command.args(rest).arg(delayer()?);
    command.args([queue.to_string(), micros(delay.fixed), micros(delay.jitter), order.to_owned()]);
    // The delayer exits when its input is closed, which also happens if this process is killed.
    command.stdin(Stdio::piped()).stdout(Stdio::piped());
    command.spawn().context("start the delayer")
}

/// Implements `everdesk-delayer QUEUE FIXED_US JITTER_US keep|reorder`.
/// It delays the packets of a kernel queue until its standard input is closed.
/// # Errors
/// The arguments are invalid, or the kernel queue cannot be opened.
pub fn run_delayer(args: &[String]) -> anyhow::Result<()> {
    let [queue, fixed, jitter, order] = args else {
        anyhow::bail!("usage: everdesk-delayer QUEUE FIXED_US JITTER_US keep|reorder");
    };
    let micros =
        |text: &str| text.parse().map(Duration::from_micros).with_context(|| format!("invalid duration: {text}"));
    let delay = Delay { fixed: micros(fixed)?, jitter: micros(jitter)?, reorder: order == "reorder" };
    let number: u16 = queue.parse()?;
    let mut queue = Queue::open().context("open a kernel queue")?;
    queue.bind(number).context("bind a kernel queue")?;
    queue.set_copy_range(number, COPIED_BYTES)?;
    queue.set_queue_max_len(number, QUEUED_PACKETS_MAX as u32)?;
    // Keeps large packets whole, as they are between namespaces.
    queue.set_recv_gso(number, true)?;
    queue.set_nonblocking(true);
    let ended = watch_input()?;
    println!("ready");
    std::io::stdout().flush()?;
    let mut waiting = DelayQueue::new(delay);
    while !ended.load(Ordering::Relaxed) {
        waiting.take_from(&mut queue)?;
        waiting.release(&mut queue, Instant::now())?;
        std::thread::park_timeout(POLL_INTERVAL);
    }
    waiting.take_from(&mut queue)?;
    waiting.release_all(&mut queue)?;
    queue.unbind(number)?;
    Ok(())
}

/// Returns a flag that is set when standard input is closed.
fn watch_input() -> anyhow::Result<Arc<AtomicBool>> {
    let ended = Arc::new(AtomicBool::new(false));
    let (flag, main) = (ended.clone(), std::thread::current());
    std::thread::Builder::new().name("input".to_owned()).spawn(move || {
        // Nothing is ever written to it. An error also counts as the end of the input.
        let _ = std::io::stdin().read_to_end(&mut Vec::new());
        flag.store(true, Ordering::Relaxed);
        main.unpark();
    })?;
    Ok(ended)
}

/// The packets that are currently delayed.
struct DelayQueue {
    delay: Delay,
    rng: Rng,
    /// The packets are ordered by due time, then by arrival.
    due: BinaryHeap<Reverse<(Instant, u64)>>,
    packets: BTreeMap<u64, Message>,
    /// For each pair of addresses, when its last packet is due.
    last: BTreeMap<[u8; 8], Instant>,
    taken: u64,
}

impl DelayQueue {
    fn new(delay: Delay) -> DelayQueue {
        DelayQueue {
            delay,
            rng: Rng::new(u64::from(std::process::id())),
            due: BinaryHeap::new(),
            packets: BTreeMap::new(),
            last: BTreeMap::new(),
            taken: 0,
        }
    }

    fn take_from(&mut self, queue: &mut Queue) -> anyhow::Result<()> {
        loop {
            match queue.recv() {
                Ok(message) => self.take(queue, message)?,
                Err(error) if error.kind() == std::io::ErrorKind::WouldBlock => return Ok(()),
                Err(error) if error.kind() == std::io::ErrorKind::Interrupted => {}
                Err(error) => return Err(error).context("receive a packet"),
            }
        }
    }

    fn take(&mut self, queue: &mut Queue, mut message: Message) -> anyhow::Result<()> {
        if self.packets.len() >= QUEUED_PACKETS_MAX {
            message.set_verdict(Verdict::Drop);
            return Ok(queue.verdict(message)?);
        }
        let jitter_us = u64::try_from(self.delay.jitter.as_micros()).unwrap_or(u64::MAX);
        let more = Duration::from_micros(self.rng.below(jitter_us.saturating_add(1)));
        let mut due = Instant::now() + self.delay.fixed + more;
        if !self.delay.reorder {
            let last = self.last.entry(addresses(message.get_payload())).or_insert(due);
            due = due.max(*last);
            *last = due;
        }
        self.due.push(Reverse((due, self.taken)));
        self.packets.insert(self.taken, message);
        self.taken += 1;
        Ok(())
    }

    fn release(&mut self, queue: &mut Queue, now: Instant) -> anyhow::Result<()> {
        while let Some(&Reverse((due, number))) = self.due.peek()
            && due <= now
        {
            self.due.pop();
            self.accept(queue, number)?;
        }
        Ok(())
    }

    fn release_all(&mut self, queue: &mut Queue) -> anyhow::Result<()> {
        while let Some(Reverse((_, number))) = self.due.pop() {
            self.accept(queue, number)?;
        }
        Ok(())
    }

    fn accept(&mut self, queue: &mut Queue, number: u64) -> anyhow::Result<()> {
        if let Some(mut message) = self.packets.remove(&number) {
            message.set_verdict(Verdict::Accept);
            queue.verdict(message).context("release a packet")?;
        }
        Ok(())
    }
}

/// Source and destination address of an IPv4 packet.
fn addresses(packet: &[u8]) -> [u8; 8] {
    packet.get(12..20).and_then(|bytes| bytes.try_into().ok()).unwrap_or_default()
}
