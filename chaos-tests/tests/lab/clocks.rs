//! Tests that a node whose wall clock jumps keeps serving.

use std::sync::Arc;
use std::time::{Duration, SystemTime};

use anyhow::ensure;
use harness::lab::clock::NodeClock;
use harness::lab::net::Network;

use crate::rig::{Rig, binary, pause, until};
use crate::{exclusive, is_skipped};

const ACK_TIMEOUT: Duration = Duration::from_secs(30);
const HOUR_MS: i64 = 3_600_000;

fn now_ms() -> anyhow::Result<i64> {
    Ok(i64::try_from(SystemTime::now().duration_since(SystemTime::UNIX_EPOCH)?.as_millis())?)
}

#[test]
fn a_node_whose_clock_jumps_keeps_serving() -> anyhow::Result<()> {
    let _guard = exclusive();
    if is_skipped(&[Network::available(), NodeClock::available(), binary().map(drop)]) {
        return Ok(());
    }
    let mut rig = Rig::new(3)?;
    let clock = Arc::new(NodeClock::new(rig.dir.path(), "1", 0)?);
    rig.node(1).prefix = clock.vars().prefix();
    rig.start_all()?;
    println!("cluster is up, and node 1 has its own clock; leaders {:?}", rig.leaders(1)?);
    let mut visible_jumps = 0;
    for jump_ms in [0, 100, -100, HOUR_MS, 0, -HOUR_MS, 0] {
        clock.set(jump_ms)?;
        let mut offsets_ms = Vec::new();
        for _ in 0..8 {
            offsets_ms.push(rig.send_message(&[1], ACK_TIMEOUT)?.ts_ms - now_ms()?);
        }
        let logged = last_logged(&rig.log_tail(1));
        println!("clock of node 1 off by {jump_ms} ms: messages are off by {offsets_ms:?} ms; last log line {logged}");
        // A message gets its timestamp from the leader of its shard. Node 1 leads every shard at first, but some move
        // to other nodes.
        let shifted_messages = offsets_ms.iter().filter(|offset_ms| (**offset_ms - jump_ms).abs() < 1_000).count();
        visible_jumps += usize::from(shifted_messages > 0);
        ensure!(rig.exit_status(1).is_none() && rig.is_ready(1), "node 1 does not serve:\n{}", rig.log_tail(1));
    }
    ensure!(visible_jumps >= 4, "message timestamps showed only {visible_jumps} jumps");
    // Switch the clock back and forth by an hour, every 200 ms.
    let strobing = clock.strobe(HOUR_MS, Duration::from_millis(200))?;
    for _ in 0..5 {
        rig.send_message(&[1], ACK_TIMEOUT)?;
    }
    pause(Duration::from_secs(1));
    println!("{} jumps; ready {:?}", strobing.stop()?, rig.ready_status(1));
    rig.wait_replicated()?;
    rig.send_message(&[1, 2, 3], ACK_TIMEOUT).map(drop)
}

/// The time allowed for three nodes to start and compare their clocks.
const REPORT_TIMEOUT: Duration = Duration::from_secs(30);

#[test]
fn clock_that_is_hours_ahead_is_reported_on_every_node() -> anyhow::Result<()> {
    let _guard = exclusive();
    if is_skipped(&[Network::available(), NodeClock::available(), binary().map(drop)]) {
        return Ok(());
    }
    let mut rig = Rig::new(3)?;
    // The measured offset can be slightly lower, so a whole number of hours could show as "2h 59m 59s".
    let clock = NodeClock::new(rig.dir.path(), "3", 3 * HOUR_MS + HOUR_MS / 2)?;
    rig.node(3).prefix = clock.vars().prefix();
    rig.start_all()?;
    let clock_warning = |number: u64| {
        let status = rig.command(number, &["status"]).ok()?;
        status.lines().find(|line| line.contains("n3") && line.contains("clock")).map(str::to_owned)
    };
    for number in 1..=3 {
        let line = until(&format!("node {number} reports the offset"), REPORT_TIMEOUT, || clock_warning(number))?;
        println!("node {number}: {line}");
        ensure!(line.contains("3h"), "{line}");
    }
    Ok(())
}

/// Returns the timestamp of the last log line.
fn last_logged(log: &str) -> String {
    log.lines().last().and_then(|line| line.split_whitespace().next()).unwrap_or_default().to_owned()
}
