//! The kinds of faults, with their names, groups and requirements.
//! Invariant: the history and the command line use the same names.

use super::Capabilities;

/// A kind of fault, or of planned maintenance during faults.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Kind {
    Kill,
    KillLeader,
    KillMinority,
    KillMajority,
    KillAll,
    ZoneLost,
    Stop,
    StopLeader,
    Halves,
    IsolateLeader,
    OneWay,
    Ring,
    Bridge,
    Flapping,
    ClientsCut,
    Loss,
    Delay,
    Bandwidth,
    ClockJump,
    ClockStrobe,
    DiskFull,
    FsyncEio,
    FsyncSlow,
    PowerLoss,
    PowerLossMajority,
    PowerLossAll,
    Corrupt,
    Wipe,
    PartsLost,
    SlowCopy,
    Drain,
    Transfer,
    Restart,
    Join,
    Upgrade,
}

/// Which faults may be active at the same time.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum FaultOverlap {
    /// Degrades links, disks or clocks. Other faults may begin in the meantime.
    Soft,
    /// Takes down machines or links. Only one of these is active at a time.
    Hard,
    /// Destroys data or changes the membership. It begins and ends with a settled cluster. Soft faults may be active in
    /// the meantime.
    Structural,
}

impl Kind {
    pub const ALL: [Kind; 35] = [
        Kind::Kill,
        Kind::KillLeader,
        Kind::KillMinority,
        Kind::KillMajority,
        Kind::KillAll,
        Kind::ZoneLost,
        Kind::Stop,
        Kind::StopLeader,
        Kind::Halves,
        Kind::IsolateLeader,
        Kind::OneWay,
        Kind::Ring,
        Kind::Bridge,
        Kind::Flapping,
        Kind::ClientsCut,
        Kind::Loss,
        Kind::Delay,
        Kind::Bandwidth,
        Kind::ClockJump,
        Kind::ClockStrobe,
        Kind::DiskFull,
        Kind::FsyncEio,
        Kind::FsyncSlow,
        Kind::PowerLoss,
        Kind::PowerLossMajority,
        Kind::PowerLossAll,
        Kind::Corrupt,
        Kind::Wipe,
        Kind::PartsLost,
        Kind::SlowCopy,
        Kind::Drain,
        Kind::Transfer,
        Kind::Restart,
        Kind::Join,
        Kind::Upgrade,
    ];

    pub fn name(self) -> &'static str {
        match self {
            Kind::Kill => "kill",
            Kind::KillLeader => "kill-leader",
            Kind::KillMinority => "kill-minority",
            Kind::KillMajority => "kill-majority",
            Kind::KillAll => "kill-all",
            Kind::ZoneLost => "zone-lost",
            Kind::Stop => "stop",
            Kind::StopLeader => "stop-leader",
            Kind::Halves => "halves",
            Kind::IsolateLeader => "isolate-leader",
            Kind::OneWay => "one-way",
            Kind::Ring => "majorities-ring",
            Kind::Bridge => "bridge",
            Kind::Flapping => "flapping",
            Kind::ClientsCut => "clients-cut",
            Kind::Loss => "loss",
            Kind::Delay => "delay",
            Kind::Bandwidth => "bandwidth",
            Kind::ClockJump => "clock-jump",
            Kind::ClockStrobe => "clock-strobe",
            Kind::DiskFull => "disk-full",
            Kind::FsyncEio => "fsync-eio",
            Kind::FsyncSlow => "fsync-slow",
            Kind::PowerLoss => "power-loss",
            Kind::PowerLossMajority => "power-loss-majority",
            Kind::PowerLossAll => "power-loss-all",
            Kind::Corrupt => "corrupt",
            Kind::Wipe => "wipe",
            Kind::PartsLost => "parts-lost",
            Kind::SlowCopy => "slow-copy",
            Kind::Drain => "drain",
            Kind::Transfer => "transfer",
            Kind::Restart => "restart",
            Kind::Join => "join",
            Kind::Upgrade => "upgrade",
        }
    }

    /// The group of this kind, which can be used wherever a name can.
    pub fn group(self) -> &'static str {
        match self {
            Kind::Kill | Kind::KillLeader | Kind::KillMinority | Kind::KillMajority | Kind::KillAll => "kills",
            Kind::ZoneLost => "kills",
            Kind::Stop | Kind::StopLeader => "stops",
            Kind::Halves | Kind::IsolateLeader | Kind::OneWay | Kind::Ring | Kind::Bridge | Kind::Flapping => "cuts",
            Kind::ClientsCut => "cuts",
            Kind::Loss | Kind::Delay | Kind::Bandwidth => "links",
            Kind::ClockJump | Kind::ClockStrobe => "clocks",
            Kind::DiskFull | Kind::FsyncEio | Kind::FsyncSlow => "disks",
            Kind::PowerLoss | Kind::PowerLossMajority | Kind::PowerLossAll => "power",
            Kind::Corrupt | Kind::Wipe | Kind::PartsLost | Kind::SlowCopy => "data",
            Kind::Drain | Kind::Transfer | Kind::Restart | Kind::Join | Kind::Upgrade => "planned",
        }
    }

    pub fn overlap(self) -> FaultOverlap {
        match self {
            Kind::Loss | Kind::Delay | Kind::Bandwidth => FaultOverlap::Soft,
            Kind::ClockJump | Kind::ClockStrobe | Kind::FsyncSlow => FaultOverlap::Soft,
            Kind::Corrupt | Kind::Wipe | Kind::Join | Kind::Upgrade => FaultOverlap::Structural,
            Kind::PartsLost | Kind::SlowCopy | Kind::ZoneLost => FaultOverlap::Structural,
            _ => FaultOverlap::Hard,
        }
    }

    /// All kinds with this name or in this group.
    pub fn named(word: &str) -> Vec<Kind> {
        Kind::ALL.into_iter().filter(|kind| kind.name() == word || kind.group() == word).collect()
    }

    /// Whether a majority of the machines keeps running and stays connected during the fault.
    pub fn preserves_quorum(self) -> bool {
        !matches!(self, Kind::KillMajority | Kind::KillAll | Kind::PowerLossMajority | Kind::PowerLossAll | Kind::Loss)
    }

    /// Whether this machine supports the fault.
    /// # Errors
    /// Something is missing. The error explains how to get it.
    pub fn possible(self, capabilities: &Capabilities) -> Result<(), String> {
        let needs = match self {
            Kind::Delay => &capabilities.delay,
            Kind::Bandwidth => &capabilities.bandwidth,
            _ if matches!(self.group(), "cuts" | "links") => &capabilities.network,
            _ if self.group() == "clocks" => &capabilities.clock,
            _ if self.group() == "disks" => &capabilities.disk,
            _ if self.group() == "power" => &capabilities.power,
            Kind::Upgrade => &capabilities.upgrade,
            _ => return Ok(()),
        };
        needs.clone()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::collections::BTreeSet;

    #[test]
    fn kind_names_are_unique_and_differ_from_group_names() {
        let names: BTreeSet<&str> = Kind::ALL.iter().map(|kind| kind.name()).collect();
        let groups: BTreeSet<&str> = Kind::ALL.iter().map(|kind| kind.group()).collect();
        assert_eq!(names.len(), Kind::ALL.len());
        assert!(names.is_disjoint(&groups));
        assert_eq!(Kind::named("power").len(), 3);
        assert_eq!(Kind::named("kill"), [Kind::Kill]);
        assert!(Kind::named("nothing").is_empty());
    }
}
