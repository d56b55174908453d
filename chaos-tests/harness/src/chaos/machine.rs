//! One machine of a chaos run: its addresses, disk, clock and command line. The supervisor starts its node.
//! Invariant: its addresses stay the same across all faults.

use std::path::{Path, PathBuf};
use std::sync::Arc;

use anyhow::Context;

use super::supervisor::CommandLine;
use crate::cluster::free_port;
use crate::lab::clock::NodeClock;
use crate::lab::disk::PowerDisk;
use crate::lab::net::{ADMIN_PORT, CLIENT_PORT, Endpoint, Network, PEER_PORT};
use crate::lab::preload::{DiskFaults, Vars};

/// The size of a disk. The image is sparse, and no run writes this much.
const DISK_MIB: u64 = 4_096;

/// The zone of each machine in a cluster of seven. Smaller clusters have no zones.
pub const ZONES: [&str; 7] = ["a", "a", "a", "b", "b", "c", "c"];

/// The zone of a machine in a cluster with zones. The spare machine is in the last zone.
pub fn zone_of(machine: u64) -> &'static str {
    ZONES[(machine as usize).min(ZONES.len()) - 1]
}

/// A machine that runs one node.
pub struct Machine {
    pub number: u64,
    pub client: String,
    pub peer: String,
    pub admin: String,
    pub data_dir: PathBuf,
    pub log: PathBuf,
    pub binary: PathBuf,
    pub disk: Option<PowerDisk>,
    pub faults: Option<DiskFaults>,
    pub clock: Option<Arc<NodeClock>>,
    /// Whether its files were damaged since the last wipe, so that errors may still appear.
    pub is_damaged: bool,
    /// The address and token with which it joins. A node that already belongs to a cluster ignores them.
    pub joins: Option<(String, String)>,
    namespace: Vec<String>,
    /// Additional arguments for `everdesk start`.
    args: Vec<String>,
}

/// The settings for creating machines.
pub struct MachineConfig<'a> {
    pub network: Option<&'a Network>,
    pub has_power: bool,
    pub has_disk_faults: bool,
    pub has_clock: bool,
    pub has_zones: bool,
    pub binary: &'a Path,
    pub args: &'a [String],
    /// The directory for the run's small files: clock and disk control files, and the data directories of machines
    /// without their own disk.
    pub dir: &'a Path,
    pub logs: &'a Path,
}

impl Machine {
    /// # Errors
    /// No port is free, the disk cannot be created, or a preload library is unavailable.
    pub fn new(number: u64, config: &MachineConfig<'_>) -> anyhow::Result<Machine> {
        let addr = |port: u16| match config.network {
            Some(network) => Ok(network.host_port(number, port)),
            None => free_port().map(|port| format!("127.0.0.1:{port}")),
        };
        let disk = config.has_power.then(|| PowerDisk::new(DISK_MIB)).transpose()?;
        let parent = disk.as_ref().map_or(config.dir, PowerDisk::path);
        let data_dir = parent.join(format!("data-{number}"));
        std::fs::create_dir_all(&data_dir)?;
        let faults = config.has_disk_faults.then(|| DiskFaults::new(config.dir, &data_dir)).transpose()?;
        let clock = config.has_clock.then(|| NodeClock::new(config.dir, &number.to_string(), 0)).transpose()?;
        let zone = config.has_zones.then(|| format!("--zone={}", zone_of(number)));
        Ok(Machine {
            number,
            client: addr(CLIENT_PORT)?,
            peer: addr(PEER_PORT)?,
            admin: addr(ADMIN_PORT)?,
            data_dir,
            log: config.logs.join(format!("{number}.log")),
            binary: config.binary.to_owned(),
            disk,
            faults,
            clock: clock.map(Arc::new),
            is_damaged: false,
            joins: None,
            namespace: config.network.map(|network| network.exec_in(Endpoint::Node(number))).unwrap_or_default(),
            args: config.args.iter().cloned().chain(zone).collect(),
        })
    }

    /// Returns the current command line for starting its node.
    pub fn command_line(&self) -> CommandLine {
        let mut args = vec!["start".to_owned(), "--data-dir".to_owned(), self.data_dir.display().to_string()];
        for (flag, value) in
            [("--listen", &self.client), ("--peer-listen", &self.peer), ("--admin-listen", &self.admin)]
        {
            args.extend([flag.to_owned(), value.clone()]);
        }
        if let Some((at, token)) = &self.joins {
            args.extend(["--join".to_owned(), at.clone(), "--token".to_owned(), token.clone()]);
        }
        args.extend(self.args.iter().cloned());
        let disk = self.faults.as_ref().map(DiskFaults::vars).unwrap_or_default();
        let vars = self.clock.as_ref().map_or(disk.clone(), |clock| disk.and(clock.vars()));
        let mut prefix = self.namespace.clone();
        if vars != Vars::default() {
            prefix.extend(vars.prefix());
        }
        CommandLine { prefix, binary: self.binary.clone(), args, log: self.log.clone() }
    }

    /// Empties the data directory.
    /// # Errors
    /// A process still writes there, or the disk's power is off.
    pub fn wipe(&mut self) -> anyhow::Result<()> {
        std::fs::remove_dir_all(&self.data_dir).with_context(|| format!("wipe {}", self.data_dir.display()))?;
        std::fs::create_dir(&self.data_dir)?;
        self.is_damaged = false;
        Ok(())
    }

    /// Returns the last log line that explains why the process exited or failed to start.
    pub fn last_error(&self) -> String {
        let text = std::fs::read(&self.log).unwrap_or_default();
        let text = String::from_utf8_lossy(&text[text.len().saturating_sub(16_384)..]).into_owned();
        let is_error = |line: &&str| ["fatal", "ERROR", "panicked", "rror:"].iter().any(|word| line.contains(word));
        let line = text.lines().rev().take(30).find(is_error).or_else(|| text.lines().last());
        line.unwrap_or_default().chars().take(300).collect()
    }
}
