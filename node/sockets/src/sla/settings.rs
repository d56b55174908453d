//! A site's SLA as supervisors set it, and its conversion to the schedule that shards use.

use crate::site::business_hours::open_periods;
use crate::site::desk::ChannelName;
use proto::ids::TeamId;
use proto::model::desk::Hours;
use proto::model::sla::{SiteSla, SlaSchedule, SlaTargets};
use serde::{Deserialize, Serialize};
use std::collections::BTreeSet;
use utoipa::ToSchema;

/// The name of the site's only resource of the kind `Sla`.
pub const RESOURCE_NAME: &str = "sla";
/// The longest target: 30 days.
const TARGET_SECONDS_MAX: u32 = 2_592_000;
const TEAMS_MAX: usize = 100;

/// A site's response time targets. Without any target, the site has no SLA.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(default, deny_unknown_fields)]
pub struct SlaSettings {
    /// The longest time until an agent's first reply, or null for no target.
    #[schema(minimum = 1, maximum = 2_592_000, example = 300)]
    pub first_response_seconds: Option<u32>,
    /// The longest time until each later reply, or null for no target.
    #[schema(minimum = 1, maximum = 2_592_000, example = 900)]
    pub next_response_seconds: Option<u32>,
    /// Whether only the site's business hours count. A site without business hours counts around the clock.
    pub business_hours: bool,
    /// A conversation is at risk once this percentage of its target has passed.
    #[schema(minimum = 1, maximum = 99)]
    pub warning_percent: u32,
    /// Different targets for some teams.
    #[schema(max_items = 100)]
    pub teams: Vec<TeamSla>,
    /// Different targets for some channels, which replace those of the team and the site. An empty list removes them.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub channels: Option<Vec<ChannelSla>>,
}

/// A channel's targets. Null uses the target of the team or the site.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct ChannelSla {
    pub channel: ChannelName,
    #[schema(minimum = 1, maximum = 2_592_000)]
    pub first_response_seconds: Option<u32>,
    #[schema(minimum = 1, maximum = 2_592_000)]
    pub next_response_seconds: Option<u32>,
}

/// A team's targets. Null uses the site's target.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct TeamSla {
    #[schema(value_type = String, example = "t2")]
    pub team: TeamId,
    #[schema(minimum = 1, maximum = 2_592_000)]
    pub first_response_seconds: Option<u32>,
    #[schema(minimum = 1, maximum = 2_592_000)]
    pub next_response_seconds: Option<u32>,
}

impl Default for SlaSettings {
    fn default() -> SlaSettings {
        SlaSettings {
            first_response_seconds: None,
            next_response_seconds: None,
            business_hours: true,
            warning_percent: 80,
            teams: Vec::new(),
            channels: None,
        }
    }
}

impl SlaSettings {
    /// # Errors
    /// Describes the invalid setting. `is_team` returns whether the site has a team.
    pub fn validate(&self, is_team: impl Fn(TeamId) -> bool) -> Result<(), String> {
        if let Some((field, _)) = self.targets().find(|(_, seconds)| !(1..=TARGET_SECONDS_MAX).contains(seconds)) {
            return Err(format!("{field} must be 1 to {TARGET_SECONDS_MAX} (30 days), or null"));
        }
        if !(1..=99).contains(&self.warning_percent) {
            return Err("warning_percent must be 1 to 99".to_owned());
        }
        if self.teams.len() > TEAMS_MAX {
            return Err(format!("teams must have at most {TEAMS_MAX} entries"));
        }
        let mut channels = BTreeSet::new();
        if let Some(twice) = self.channels.iter().flatten().find(|one| !channels.insert(one.channel.channel())) {
            return Err(format!("channels: {} is listed twice", twice.channel.channel().name()));
        }
        let mut seen = BTreeSet::new();
        self.teams.iter().try_for_each(|TeamSla { team, .. }| match (is_team(*team), seen.insert(*team)) {
            (false, _) => Err(format!("teams: the site has no team {team}")),
            (_, false) => Err(format!("teams: {team} is listed twice")),
            _ => Ok(()),
        })
    }

    /// The schedule for the time around `now_ms`; `None` if there is no target. It stays the same for a day.
    pub fn schedule(&self, hours: Option<&Hours>, now_ms: u64) -> Option<SiteSla> {
        let longest_ms = u64::from(self.targets().map(|(_, seconds)| seconds).max()?) * 1_000;
        let targets = |first_response_s, next_response_s| SlaTargets { first_response_s, next_response_s };
        let team_entry = |team: &TeamSla| (team.team, targets(team.first_response_seconds, team.next_response_seconds));
        let channel_entry =
            |one: &ChannelSla| (one.channel.channel(), targets(one.first_response_seconds, one.next_response_seconds));
        let schedule = SlaSchedule {
            targets: targets(self.first_response_seconds, self.next_response_seconds),
            teams: self.teams.iter().map(team_entry).collect(),
            warning_percent: u8::try_from(self.warning_percent).ok()?,
            open: hours.filter(|_| self.business_hours).and_then(|hours| open_periods(hours, now_ms, longest_ms)),
        };
        Some(SiteSla { schedule, channels: self.channels.iter().flatten().map(channel_entry).collect() })
    }

    /// All targets that are set, with the names of their fields.
    fn targets(&self) -> impl Iterator<Item = (&'static str, u32)> {
        let team_pairs = self.teams.iter().map(|team| (team.first_response_seconds, team.next_response_seconds));
        let channel_pairs =
            self.channels.iter().flatten().map(|one| (one.first_response_seconds, one.next_response_seconds));
        let pairs = team_pairs.chain(channel_pairs).chain([(self.first_response_seconds, self.next_response_seconds)]);
        let named =
            pairs.flat_map(|(first, next)| [("first_response_seconds", first), ("next_response_seconds", next)]);
        named.filter_map(|(field, seconds)| Some((field, seconds?)))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use jiff::Timestamp;
    use proto::client::SlaTarget;
    use proto::model::desk::{Channel, Day, TimeRange, Weekday};

    fn settings(json: &str) -> SlaSettings {
        serde_json::from_str(json).unwrap()
    }

    fn at(text: &str) -> u64 {
        text.parse::<Timestamp>().unwrap().as_millisecond() as u64
    }

    /// When the first response to a message is due in Berlin, Monday to Friday from 9 to 18, with a holiday on 25
    /// December.
    fn due(json: &str, asked: &str) -> u64 {
        let week = (0..5).map(|day| (Weekday(day), TimeRange { from: 9 * 60, to: 18 * 60 })).collect();
        let hours =
            Hours { zone: "Europe/Berlin".into(), week, days: vec![Day { date: 20_261_225, open: Vec::new() }] };
        let schedule = settings(json).schedule(Some(&hours), at(asked)).unwrap();
        schedule.clock(SlaTarget::FirstResponse, None, Channel::EMAIL, at(asked)).unwrap().due_ms
    }

    #[test]
    fn targets_skip_nights_weekends_holidays_and_clock_changes() {
        let hour = r#"{"first_response_seconds":3600}"#;
        for (asked, expected) in [
            ("2026-12-21T10:00+01:00", "2026-12-21T11:00+01:00"),
            ("2026-12-21T03:00+01:00", "2026-12-21T10:00+01:00"),
            ("2026-12-21T17:00+01:00", "2026-12-21T18:00+01:00"),
            ("2026-12-24T17:45+01:00", "2026-12-28T09:45+01:00"),
            ("2026-10-23T17:30+02:00", "2026-10-26T09:30+01:00"),
        ] {
            assert_eq!(due(hour, asked), at(expected), "{asked}");
        }
        let by_email = r#"{"channels":[{"channel":"email","first_response_seconds":7200}]}"#;
        assert_eq!(due(by_email, "2026-12-21T17:00+01:00"), at("2026-12-22T10:00+01:00"));
        let always = r#"{"first_response_seconds":3600,"business_hours":false}"#;
        assert_eq!(due(always, "2026-12-25T23:30+01:00"), at("2026-12-26T00:30+01:00"));
    }

    #[test]
    fn schedule_reaches_as_far_as_the_longest_target() {
        // 720 hours are 80 working days, or 16 weeks.
        assert_eq!(
            due(r#"{"first_response_seconds":2592000}"#, "2026-06-01T09:00+02:00"),
            at("2026-09-18T18:00+02:00")
        );
    }

    #[test]
    fn settings_without_targets_have_no_schedule() {
        assert_eq!(settings(r#"{"teams":[{"team":"t1"}]}"#).schedule(None, 0), None);
    }

    #[test]
    fn invalid_settings_are_refused_with_the_field() {
        for (json, field) in [
            (r#"{"first_response_seconds":0}"#, "first_response_seconds"),
            (r#"{"teams":[{"team":"t1","next_response_seconds":2592001}]}"#, "next_response_seconds"),
            (r#"{"channels":[{"channel":"email","first_response_seconds":0}]}"#, "first_response_seconds"),
            (r#"{"channels":[{"channel":"email"},{"channel":"email"}]}"#, "email is listed twice"),
            (r#"{"warning_percent":100}"#, "warning_percent"),
            (r#"{"teams":[{"team":"t2"}]}"#, "no team t2"),
            (r#"{"teams":[{"team":"t1"},{"team":"t1"}]}"#, "t1 is listed twice"),
        ] {
            let refusal = settings(json).validate(|team| team == TeamId(1)).unwrap_err();
            assert!(refusal.contains(field), "{refusal}");
        }
    }
}
