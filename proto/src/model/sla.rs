//! A site's response time targets, in a form that needs no calendar: its business hours are periods of absolute time.
//! Invariant: structs never change.

use crate::client::{SlaClock, SlaTarget};
use crate::ids::TeamId;
use crate::model::desk::Channel;
use bincode::{Decode, Encode};

/// The longest times to a reply, in seconds. `None` means no target.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Encode, Decode)]
pub struct SlaTargets {
    pub first_response_s: Option<u32>,
    pub next_response_s: Option<u32>,
}

/// Everything that a shard needs to compute when a reply is due.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub struct SlaSchedule {
    pub targets: SlaTargets,
    /// Targets that replace those of the site.
    pub teams: Vec<(TeamId, SlaTargets)>,
    /// A conversation is at risk after this share of its target.
    pub warning_percent: u8,
    /// The start and end of each period in which time counts, ascending, in milliseconds since 1970.
    /// `None`: time always counts.
    pub open: Option<Vec<(u64, u64)>>,
}

/// A site's schedule with its targets per channel. Version 5.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub struct SiteSla {
    pub schedule: SlaSchedule,
    /// Targets that replace those of the team and the site.
    pub channels: Vec<(Channel, SlaTargets)>,
}

impl From<SlaSchedule> for SiteSla {
    fn from(schedule: SlaSchedule) -> SiteSla {
        SiteSla { schedule, channels: Vec::new() }
    }
}

impl SiteSla {
    /// Like [`SlaSchedule::clock`], but the channel's target comes first.
    pub fn clock(&self, target: SlaTarget, team: Option<TeamId>, channel: Channel, asked_ms: u64) -> Option<SlaClock> {
        let targets = self.channels.iter().find(|(known, _)| *known == channel);
        match targets.and_then(|(_, targets)| targets.seconds(target)) {
            Some(seconds) => self.schedule.clock_after(target, seconds, asked_ms),
            None => self.schedule.clock(target, team, asked_ms),
        }
    }
}

impl SlaTargets {
    fn seconds(&self, target: SlaTarget) -> Option<u32> {
        match target {
            SlaTarget::FirstResponse => self.first_response_s,
            SlaTarget::NextResponse => self.next_response_s,
        }
    }
}

impl SlaSchedule {
    /// The deadlines for a message that was sent at `asked_ms`.
    /// `None` if no target applies, or if the business hours end before it is due.
    pub fn clock(&self, target: SlaTarget, team: Option<TeamId>, asked_ms: u64) -> Option<SlaClock> {
        let team_seconds =
            self.teams.iter().find(|(id, _)| Some(*id) == team).and_then(|(_, targets)| targets.seconds(target));
        self.clock_after(target, team_seconds.or_else(|| self.targets.seconds(target))?, asked_ms)
    }

    fn clock_after(&self, target: SlaTarget, seconds: u32, asked_ms: u64) -> Option<SlaClock> {
        let target_ms = u64::from(seconds) * 1_000;
        let warn_ms = self.add(asked_ms, target_ms * u64::from(self.warning_percent) / 100)?;
        Some(SlaClock { target, warn_ms, due_ms: self.add(asked_ms, target_ms)? })
    }

    /// The time at which `ms` of counted time have passed since `from_ms`.
    fn add(&self, from_ms: u64, mut ms: u64) -> Option<u64> {
        let Some(open) = &self.open else { return from_ms.checked_add(ms) };
        for (start_ms, end_ms) in &open[open.partition_point(|(_, end_ms)| *end_ms <= from_ms)..] {
            let start_ms = from_ms.max(*start_ms);
            let length_ms = end_ms.saturating_sub(start_ms);
            if ms <= length_ms {
                return Some(start_ms + ms);
            }
            ms -= length_ms;
        }
        None
    }
}
