//! Detects which faults this machine supports.
//! Invariant: each unsupported fault has a reason and instructions for enabling it.

use std::path::PathBuf;

use crate::lab::clock::NodeClock;
use crate::lab::disk::PowerDisk;
use crate::lab::net::Network;
use crate::lab::preload::DiskFaults;

/// The faults that this machine supports. Each error describes what is missing.
#[derive(Debug, Clone)]
pub struct Capabilities {
    /// Network namespaces, cuts and packet loss.
    pub network: Result<(), String>,
    pub delay: Result<(), String>,
    pub bandwidth: Result<(), String>,
    pub power: Result<(), String>,
    /// Disk errors, which a preloaded library injects.
    pub disk: Result<(), String>,
    pub clock: Result<(), String>,
    pub upgrade: Result<(), String>,
    /// The binary to upgrade to.
    pub next: Option<PathBuf>,
}

impl Capabilities {
    /// Probes the machine for each kind of fault.
    pub fn detect() -> Capabilities {
        let next = std::env::var_os("EVERDESK_NEXT_BIN").map(PathBuf::from).filter(|next| next.is_file());
        let upgrade = match next {
            Some(_) => Ok(()),
            None => Err("EVERDESK_NEXT_BIN is not set to another build; `make upgrade-test` creates one".to_owned()),
        };
        Capabilities {
            network: Network::available(),
            delay: Network::can_delay(),
            bandwidth: can_limit(),
            power: PowerDisk::available(),
            disk: DiskFaults::available(),
            clock: NodeClock::available(),
            upgrade,
            next,
        }
    }
}

/// Tries to use `tbf` (the kernel's bandwidth limiter), because there is no way to query whether it is supported.
fn can_limit() -> Result<(), String> {
    Network::available()?;
    let tried = Network::new(1).and_then(|network| network.limit(1, 10_000).map(drop));
    tried.map_err(|error| format!("{error:#}"))
}
