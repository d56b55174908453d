//! Tests nodes whose disks lose power, fail, are slow or full, or have damaged files.

use std::time::{Duration, Instant};

use anyhow::{Context, ensure};
use harness::lab::corrupt::{DamageKind, Kind, corrupt};
use harness::lab::disk::{MIB_MIN, PowerDisk, SmallDisk};
use harness::lab::net::Network;
use harness::lab::preload::{DiskFaults, FOREVER, WriteError};

use crate::rig::{Rig, binary, until};
use crate::{exclusive, is_skipped};

const ACK_TIMEOUT: Duration = Duration::from_secs(30);
const EXIT_TIMEOUT: Duration = Duration::from_secs(30);
/// The exit code of a node after a fatal disk error.
const EXIT_DISK: i32 = 75;

/// Starts nodes that each have a disk of their own, whose power can be cut.
fn start_with_power_disks() -> anyhow::Result<(Rig, Vec<PowerDisk>)> {
    let mut rig = Rig::new(3)?;
    let mut disks = Vec::new();
    for number in rig.network.numbers() {
        let disk = PowerDisk::new(MIB_MIN)?;
        rig.node(number).data_dir = disk.path().join("data");
        disks.push(disk);
    }
    rig.start_all()?;
    Ok((rig, disks))
}

/// Cuts the power of these nodes, kills them, and starts them again. Returns how long it took until all were ready.
fn lose_power(rig: &mut Rig, disks: &mut [PowerDisk], numbers: &[u64]) -> anyhow::Result<Duration> {
    let start = Instant::now();
    for &number in numbers {
        disks[number as usize - 1].power_off()?;
    }
    let power_off_time = start.elapsed();
    for &number in numbers {
        rig.kill(number);
    }
    let start = Instant::now();
    for &number in numbers {
        disks[number as usize - 1].power_on()?;
    }
    println!("power of {numbers:?} cut in {power_off_time:?}, disks mounted again in {:?}", start.elapsed());
    let start = Instant::now();
    for &number in numbers {
        rig.start(number)?;
    }
    for &number in numbers {
        rig.wait_ready(number)?;
    }
    rig.wait_replicated()?;
    Ok(start.elapsed())
}

#[test]
fn nodes_recover_from_single_and_total_power_loss() -> anyhow::Result<()> {
    let _guard = exclusive();
    if is_skipped(&[Network::available(), PowerDisk::available(), binary().map(drop)]) {
        return Ok(());
    }
    let start = Instant::now();
    let (mut rig, mut disks) = start_with_power_disks()?;
    println!("3 nodes on their own disks replicated in {:?}", start.elapsed());
    for numbers in [vec![2], vec![1], vec![1, 2, 3], vec![1, 2, 3]] {
        for node in 1..=3 {
            rig.send_message(&[node], ACK_TIMEOUT)?;
        }
        let recovery_time = lose_power(&mut rig, &mut disks, &numbers)?;
        println!(
            "{numbers:?} recovered in {recovery_time:?}; then {:?}",
            rig.send_message(&[1, 2, 3], ACK_TIMEOUT)?.took
        );
    }
    // Stop the nodes before their disks are removed.
    drop(rig);
    drop(disks);
    Ok(())
}

/// Starts three nodes. Those in `numbers` have disks that can fail.
fn with_faults(numbers: &[u64]) -> anyhow::Result<(Rig, Vec<DiskFaults>)> {
    let mut rig = Rig::new(3)?;
    let mut disk_faults = Vec::new();
    for &number in numbers {
        let data_dir = rig.node(number).data_dir.clone();
        std::fs::create_dir_all(&data_dir)?;
        let faults = DiskFaults::new(rig.dir.path(), &data_dir)?;
        rig.node(number).prefix = faults.vars().prefix();
        disk_faults.push(faults);
    }
    rig.start_all()?;
    Ok((rig, disk_faults))
}

fn expect_exit_75(rig: &mut Rig, reason: &str) -> anyhow::Result<()> {
    let status = until("node 2 exits", EXIT_TIMEOUT, || rig.exit_status(2))?;
    let log = rig.log_tail(2);
    let last = log.lines().last().unwrap_or_default();
    println!("node 2 exited with {status}; last line: {last}");
    ensure!(status.code() == Some(EXIT_DISK), "exited with {status}; log:\n{log}");
    let fatal_lines = log.lines().filter(|line| line.contains("fatal") && line.contains(reason)).count();
    ensure!(
        fatal_lines == 1 && last.contains("fatal"),
        "{fatal_lines} lines give the cause, the last is: {last}\n{log}"
    );
    Ok(())
}

#[test]
fn failed_sync_or_write_exits_the_node_with_75() -> anyhow::Result<()> {
    let _guard = exclusive();
    if is_skipped(&[Network::available(), DiskFaults::available(), binary().map(drop)]) {
        return Ok(());
    }
    let (mut rig, faults) = with_faults(&[2])?;
    let faults = faults.first().context("no faulty disk")?;
    let cases: [(&str, &dyn Fn() -> anyhow::Result<()>); 3] = [
        ("Input/output error", &|| faults.fail_syncs(1)),
        ("Input/output error", &|| faults.fail_writes(1, WriteError::Io)),
        ("No space left", &|| faults.fail_writes(FOREVER, WriteError::Full)),
    ];
    for (reason, inject) in cases {
        inject()?;
        // Node 2 replicates every group, so any message makes it write.
        for _ in 0..3 {
            rig.send_message(&[1, 3], ACK_TIMEOUT)?;
        }
        expect_exit_75(&mut rig, reason)?;
        println!("the others: {:?}; {:?}", rig.send_message(&[1, 3], ACK_TIMEOUT)?.took, faults.counts()?);
        faults.heal()?;
        rig.start(2)?;
        let recovery_time = rig.wait_ready(2)?;
        rig.wait_replicated()?;
        println!("ready again in {recovery_time:?}");
    }
    Ok(())
}

#[test]
fn cluster_with_slow_disks_is_slower_but_keeps_serving() -> anyhow::Result<()> {
    let _guard = exclusive();
    if is_skipped(&[Network::available(), DiskFaults::available(), binary().map(drop)]) {
        return Ok(());
    }
    // Two of three disks are slow. With only one, even the leader's, the other two nodes would form a quorum and no
    // write would wait.
    let (mut rig, faults) = with_faults(&[1, 2])?;
    until("leaders are spread", EXIT_TIMEOUT, || {
        let leaders: std::collections::BTreeSet<_> = rig.leaders(1).ok()?.into_iter().collect();
        (leaders.len() == 3 && !leaders.contains(&None)).then_some(())
    })?;
    let before = rig.send_message(&[1], ACK_TIMEOUT)?.took;
    for slow_ms in [50, 200] {
        for (slow_disks, what) in [(1, "the leader's syncs"), (2, "two nodes' syncs")] {
            faults.iter().take(slow_disks).try_for_each(|faults| faults.delay_syncs(Duration::from_millis(slow_ms)))?;
            let mut took = Vec::new();
            for _ in 0..4 {
                took.push(rig.send_message(&[1], ACK_TIMEOUT)?.took);
            }
            println!("{what} {slow_ms} ms slower: {took:?}, {before:?} before; ready {:?}", rig.ready_status(1));
            let is_slow = took.iter().any(|took| *took >= Duration::from_millis(slow_ms));
            ensure!(slow_disks == 1 || is_slow, "no message waited for a slow disk: {took:?}");
            faults.iter().try_for_each(DiskFaults::heal)?;
        }
    }
    // Raft votes are also synced to disk, and are valid for only 500 ms. Elections may fail at these delays, so the
    // test prints the outcome without asserting it.
    for slow_ms in [500, 1_000] {
        faults.iter().try_for_each(|faults| faults.delay_syncs(Duration::from_millis(slow_ms)))?;
        let start = Instant::now();
        let outcome = rig
            .send_message(&[1], Duration::from_secs(40))
            .map(|acked| acked.took)
            .map_err(|error| format!("{error:#}"));
        let leaders = rig.leaders(1)?;
        println!("two nodes' syncs {slow_ms} ms slower: {outcome:?} after {:?}; leaders {leaders:?}", start.elapsed());
        faults.iter().try_for_each(DiskFaults::heal)?;
        rig.wait_replicated()?;
    }
    for (number, faults) in (1..).zip(&faults) {
        println!("node {number}: {:?}", faults.counts()?);
        ensure!(rig.exit_status(number).is_none(), "node {number} exited:\n{}", rig.log_tail(number));
    }
    rig.wait_replicated()?;
    println!("then {:?}", rig.send_message(&[1], ACK_TIMEOUT)?.took);
    Ok(())
}

#[test]
fn node_exits_on_a_full_disk_and_restarts_with_free_space() -> anyhow::Result<()> {
    let _guard = exclusive();
    if is_skipped(&[Network::available(), SmallDisk::available(), binary().map(drop)]) {
        return Ok(());
    }
    let start = Instant::now();
    let disk = SmallDisk::new(256)?;
    let setup_time = start.elapsed();
    let mut rig = Rig::new(3)?;
    rig.node(2).data_dir = disk.path().join("data");
    rig.start_all()?;
    let start = Instant::now();
    disk.fill_leaving(0)?;
    println!("disk created in {setup_time:?}, filled in {:?}", start.elapsed());
    let (mut sent, long_text) = (0, "x".repeat(16_000));
    let exited = until("node 2 exits", Duration::from_secs(60), || {
        // The messages are long because RocksDB preallocates space for its log, where short messages would still fit
        // for a while.
        sent += rig.send_messages(&[1, 3], &[long_text.as_str(); 100], ACK_TIMEOUT).map_or(0, |_| 100);
        rig.exit_status(2)
    });
    let status = exited.with_context(|| format!("{sent} messages; log:\n{}", rig.log_tail(2)))?;
    let log = rig.log_tail(2);
    let last = log.lines().last().unwrap_or_default();
    println!("after {sent} messages node 2 exited with {status}: {last}");
    ensure!(status.code() == Some(EXIT_DISK), "exited with {status}; log:\n{log}");
    disk.remove_filler()?;
    rig.start(2)?;
    println!("ready in {:?} after space was freed", rig.wait_ready(2)?);
    rig.wait_replicated()?;
    rig.send_message(&[2], ACK_TIMEOUT)?;
    drop(rig);
    drop(disk);
    Ok(())
}

#[test]
fn node_with_damaged_files_recovers_or_reports_the_cause() -> anyhow::Result<()> {
    let _guard = exclusive();
    if is_skipped(&[Network::available(), binary().map(drop)]) {
        return Ok(());
    }
    let mut rig = Rig::started(3)?;
    let damage_kinds = [DamageKind::FlipBit, DamageKind::Truncate, DamageKind::Delete, DamageKind::RecordType];
    let kinds = [Kind::Wal, Kind::Manifest, Kind::Current, Kind::Watermarks, Kind::Sst];
    let saved = rig.dir.path().join("saved");
    let data = rig.node(3).data_dir.clone();
    for (seed, (kind, damage_kind)) in
        (1..).zip(kinds.into_iter().flat_map(|kind| damage_kinds.map(|damage_kind| (kind, damage_kind))))
    {
        for node in 1..=3 {
            rig.send_message(&[node], ACK_TIMEOUT)?;
        }
        rig.kill(3);
        let _ = std::fs::remove_dir_all(&saved);
        copy_dir(&data, &saved)?;
        let damage = match corrupt(&data, kind, damage_kind, seed) {
            Ok(damage) => damage,
            Err(error) => {
                println!("{kind:?} {damage_kind:?}: {error:#}");
                rig.start(3)?;
                rig.wait_ready(3)?;
                continue;
            }
        };
        let name = damage.file.file_name().unwrap_or_default().display().to_string();
        let what = format!("{name} {damage_kind:?} at {} of {} (bit {})", damage.offset, damage.length, damage.bit);
        rig.start(3)?;
        let ready = rig.wait_ready(3);
        let line = rig.log_tail(3).lines().last().unwrap_or_default().to_owned();
        match (ready, rig.exit_status(3)) {
            (Ok(took), _) => println!("{what}: ready in {took:?}, replicated {:?}", rig.wait_replicated().is_ok()),
            (Err(_), Some(status)) => {
                println!("{what}: exited with {status}: {line}");
                // Exit code 101 means a panic, and a process killed by a signal has no exit code.
                ensure!(!matches!(status.code(), None | Some(0 | 101)), "{what}: the node crashed or reported success");
            }
            (Err(error), None) => return Err(error).context(format!("{what}: neither ready nor exited")),
        }
        if !rig.is_ready(3) {
            rig.kill(3);
            // The damaged run wrote no entries, but peers would refuse the saved directory as an older copy.
            std::fs::copy(data.join("incarnations"), saved.join("incarnations"))?;
            std::fs::remove_dir_all(&data)?;
            copy_dir(&saved, &data)?;
            rig.start(3)?;
            rig.wait_ready(3)?;
        }
        rig.wait_replicated()?;
    }
    Ok(())
}

fn copy_dir(from: &std::path::Path, to: &std::path::Path) -> anyhow::Result<()> {
    let status = std::process::Command::new("cp").arg("-a").arg(from).arg(to).status()?;
    ensure!(status.success(), "copy {} to {}", from.display(), to.display());
    Ok(())
}
