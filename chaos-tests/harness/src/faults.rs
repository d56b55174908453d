//! Injects simple faults into a running cluster: kills, frozen processes, lost write-ahead logs and full disks.

use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::Duration;

use anyhow::Context;

use crate::cluster::Cluster;
use crate::wait;

impl Cluster {
    /// Returns the node that leads the most data shards, and those shards.
    /// # Errors
    /// No node answers.
    pub async fn busiest_leader(&self) -> anyhow::Result<(u64, Vec<u64>)> {
        let status = self.status(1).await?;
        let led = self.nodes().iter().map(|node| (node.number, status.led_by(node.number)));
        led.max_by_key(|(_, shards)| shards.len()).context("no nodes")
    }

    /// Kills a node with SIGKILL.
    pub fn kill(&mut self, number: u64) {
        if let Some(process) = self.process(number) {
            process.kill();
        }
    }

    /// Kills all nodes with SIGKILL, as close to simultaneously as one thread can.
    pub fn kill_all(&mut self) {
        for number in 1..=self.nodes().len() as u64 {
            if let Some(process) = self.process(number) {
                // Only sends the signal. Reaping here would delay the signals to the other nodes, so the next loop does
                // it.
                let _ = process.signal("KILL");
            }
        }
        for number in 1..=self.nodes().len() as u64 {
            self.kill(number);
        }
    }

    /// Starts nodes together and waits for all of them, because none is ready before a quorum is up.
    /// # Errors
    /// A node fails to start.
    pub async fn restart(&mut self, numbers: &[u64]) -> anyhow::Result<()> {
        for &number in numbers {
            self.spawn(number).await?;
        }
        for &number in numbers {
            self.wait_ready(number).await?;
        }
        Ok(())
    }

    /// Freezes a node with SIGSTOP for `time`, then continues it with SIGCONT.
    /// # Errors
    /// The node is not running.
    pub async fn freeze(&mut self, number: u64, time: Duration) -> anyhow::Result<()> {
        self.process(number).context("not running")?.signal("STOP")?;
        wait::pause(time).await;
        self.process(number).context("not running")?.signal("CONT")
    }

    /// Empties every write-ahead log of a stopped node, like a disk that only pretended to flush. Returns how many
    /// bytes were lost.
    /// # Errors
    /// The files cannot be changed.
    pub fn wipe_wal(&self, number: u64) -> anyhow::Result<u64> {
        let mut lost = 0;
        for file in files_below(&self.node(number).data_dir)? {
            if file.extension().is_some_and(|extension| extension == "log") {
                lost += file.metadata()?.len();
                std::fs::OpenOptions::new().write(true).open(&file)?.set_len(0)?;
            }
        }
        Ok(lost)
    }
}

fn files_below(dir: &Path) -> anyhow::Result<Vec<PathBuf>> {
    let mut found = Vec::new();
    for entry in std::fs::read_dir(dir)? {
        let path = entry?.path();
        if path.is_dir() {
            found.extend(files_below(&path)?);
        } else {
            found.push(path);
        }
    }
    Ok(found)
}

/// A small file system that a test can fill. It is unmounted when this is dropped.
pub struct SmallDisk {
    at: PathBuf,
}

impl SmallDisk {
    /// Creates the directory `at` and mounts `mib` MiB there. Returns `None` when this process may not mount.
    /// # Errors
    /// The directory cannot be created.
    pub fn mount(at: PathBuf, mib: u64) -> anyhow::Result<Option<SmallDisk>> {
        std::fs::create_dir_all(&at)?;
        let size = format!("size={mib}m");
        let mounted = Command::new("mount").args(["-t", "tmpfs", "-o", &size, "everdesk-small"]).arg(&at).status();
        Ok(mounted.is_ok_and(|status| status.success()).then_some(SmallDisk { at }))
    }

    /// Writes a file that leaves `left` bytes free.
    /// # Errors
    /// Fewer bytes are free already.
    pub fn fill_leaving(&self, left: u64) -> anyhow::Result<()> {
        let out = Command::new("df").args(["--output=avail", "-B1"]).arg(&self.at).output()?;
        let text = String::from_utf8_lossy(&out.stdout);
        let free: u64 = text.lines().last().unwrap_or_default().trim().parse()?;
        let filler_bytes = free.checked_sub(left).with_context(|| format!("only {free} bytes are free"))?;
        std::fs::write(self.at.join("filler"), vec![0; usize::try_from(filler_bytes)?])?;
        Ok(())
    }
}

impl Drop for SmallDisk {
    fn drop(&mut self) {
        // The unmount is lazy, because the node that writes there may still be exiting.
        let unmounted = Command::new("umount").arg("--lazy").arg(&self.at).status();
        if !unmounted.is_ok_and(|status| status.success()) {
            eprintln!("failed to unmount {}", self.at.display());
        }
    }
}
