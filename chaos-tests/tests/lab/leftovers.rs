//! Tests that `owner::sweep` removes the network namespaces, mounts and files left by a killed test process.
//! It must not remove the resources of a test process that is still running.

use std::io::{BufRead, BufReader};
use std::process::{Command, Stdio};
use std::time::{Duration, Instant};

use anyhow::{Context, ensure};
use harness::lab::delay::Delay;
use harness::lab::disk::{MIB_MIN, PowerDisk, SmallDisk};
use harness::lab::net::{Endpoint, Network};
use harness::lab::{owner, shapes};

use crate::rig::until;
use crate::{exclusive, is_skipped};

const CHILD: &str = "LAB_TEST_LEAVE_EVERYTHING";

/// Finds everything on the machine that is named after a lab of process `pid`.
fn traces(pid: u32) -> anyhow::Result<Vec<String>> {
    let name_prefix = format!("{}{pid}-", owner::PREFIX);
    let mut found = Vec::new();
    for dir in ["/run/netns", "/var/tmp", "/tmp"] {
        let entries = std::fs::read_dir(dir).into_iter().flatten().flatten();
        found
            .extend(entries.map(|entry| entry.path().display().to_string()).filter(|path| path.contains(&name_prefix)));
    }
    let mounts = std::fs::read_to_string("/proc/self/mounts")?;
    found.extend(mounts.lines().filter(|line| line.contains(&name_prefix)).map(str::to_owned));
    let loop_devices = Command::new("losetup").args(["-a"]).output()?;
    let loop_devices = String::from_utf8_lossy(&loop_devices.stdout).into_owned();
    found.extend(loop_devices.lines().filter(|line| line.contains(&name_prefix)).map(str::to_owned));
    Ok(found)
}

/// Counts the network devices that belong to any lab.
fn devices() -> anyhow::Result<usize> {
    let out = Command::new("ip").args(["-o", "link"]).output()?;
    Ok(String::from_utf8_lossy(&out.stdout).lines().filter(|line| line.contains(": edlab")).count())
}

fn has_exited(pid: &str) -> bool {
    let status = std::fs::read_to_string(format!("/proc/{pid}/status")).unwrap_or_default();
    // A zombie has exited too, but its new parent may not have reaped it yet.
    status.is_empty() || status.contains("State:\tZ")
}

/// Creates lab resources and blocks. The next test runs this function in a child process, and then kills it.
#[test]
fn create_resources_and_wait_to_be_killed() -> anyhow::Result<()> {
    if std::env::var_os(CHILD).is_none() {
        harness::lab::skipped("this is the process that another test starts and kills");
        return Ok(());
    }
    let network = Network::new(2)?;
    let _disk = PowerDisk::new(MIB_MIN)?;
    let _small = SmallDisk::new(8)?;
    let _delaying = network.delay(&shapes::all_links(&[1, 2]), Delay::fixed(Duration::from_millis(5)))?;
    let prefix = network.exec_in(Endpoint::Node(1));
    // This process outlives its parent, because nothing kills it.
    let orphan = Command::new(&prefix[0]).args(&prefix[1..]).args(["sleep", "300"]).spawn()?;
    println!("stray {}", orphan.id());
    std::thread::park();
    Ok(())
}

#[test]
fn sweep_removes_a_killed_lab_and_spares_a_running_one() -> anyhow::Result<()> {
    let _guard = exclusive();
    if is_skipped(&[Network::can_delay(), PowerDisk::available()]) {
        return Ok(());
    }
    let own_network = Network::new(1)?;
    let before = devices()?;
    let mut child = Command::new(std::env::current_exe()?)
        .args(["--exact", "leftovers::create_resources_and_wait_to_be_killed", "--nocapture"])
        .env(CHILD, "1")
        .stdout(Stdio::piped())
        .spawn()?;
    let pid = child.id();
    let mut lines = BufReader::new(child.stdout.take().context("piped")?).lines().map_while(Result::ok);
    let orphan = lines
        .find_map(|line| Some(line.split_once("stray ")?.1.trim().to_owned()))
        .context("the child process failed")?;
    owner::sweep();
    let resources = traces(pid)?;
    ensure!(resources.len() >= 8, "the sweep removed resources of a running lab: {resources:?}");
    child.kill()?;
    child.wait()?;
    let start = Instant::now();
    owner::sweep();
    let took = start.elapsed();
    println!("{} resources of a killed lab swept in {took:?}", resources.len());
    until("nothing is left", Duration::from_secs(5), || traces(pid).ok()?.is_empty().then_some(()))
        .with_context(|| format!("left: {:?}", traces(pid)))?;
    until("the stray process has exited", Duration::from_secs(5), || has_exited(&orphan).then_some(()))?;
    ensure!(devices()? <= before, "the killed lab's device was not removed");
    let own_pid = std::process::id();
    ensure!(!traces(own_pid)?.is_empty(), "the sweep removed this test's network");
    drop(own_network);
    ensure!(devices()? < before, "our own device was not removed");
    ensure!(traces(own_pid)?.is_empty(), "our own network was not removed: {:?}", traces(own_pid)?);
    Ok(())
}
