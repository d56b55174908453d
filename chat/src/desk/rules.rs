//! Validates and stores the rules of teams, agents (seats) and sites, and applies them to queued conversations.
//! Invariant: new rules take effect from the next command on.

use super::{ALL_AGENTS, Part};
use crate::apply::Shard;
use crate::desk::assignment::DeskContext;
use crate::earlier::has_channel;
use crate::limits::{
    ACCEPT_MS_MAX, CHANNEL_MAX, DATE_MAX, DAY_MINUTES, FACTS_MAX, HOURS_MAX, NAME_BYTES_MAX, OPEN_MAX_PER_AGENT,
    ROUTES_PER_SITE_MAX, SKILLS_MAX, TEAMS_PER_SEAT_MAX, TEAMS_PER_SITE_MAX,
};
use crate::outcome::{ApplyError, Rejection, Reply};
use crate::state::rows::Rows;
use crate::state::state_hash::Note;
use proto::ids::{AgentId, SiteId, TeamId};
use proto::model::desk::{Condition, Day, Hours, Predicate, SeatRules, SiteRules, TeamRules, TimeRange, clauses};

/// A seat without limits, teams or skills. It is the default before format version 7.
pub(crate) const SEAT_DEFAULT: SeatRules =
    SeatRules { capacity: OPEN_MAX_PER_AGENT, channels: Vec::new(), teams: Vec::new(), skills: Vec::new() };

/// Returns a hash that lets callers detect changes to a site's rules.
pub fn rules_hash(rules: &SiteRules) -> u64 {
    xxhash_rust::xxh3::xxh3_64(&proto::codec::encode_bare(rules))
}

impl Shard {
    pub(crate) fn desk_put_team(
        &mut self,
        rows: &dyn Rows,
        site: SiteId,
        team: TeamId,
        rules: Option<TeamRules>,
    ) -> Result<Reply, ApplyError> {
        let mut ctx = self.desk_context(rows, site)?;
        if let Some(field) = invalid_team_field(team, rules.as_ref()) {
            return Ok(Reply::Rejected(Rejection::RulesInvalid(field)));
        }
        if rules.is_some() && !ctx.desk.teams.contains_key(&team) && ctx.desk.teams.len() >= TEAMS_PER_SITE_MAX {
            return Ok(Reply::Rejected(Rejection::LimitReached("TEAMS_PER_SITE_MAX")));
        }
        ctx.hash_rules_change(&(0_u8, team, &rules));
        let desk = ctx.desk.change();
        match rules {
            Some(rules) => desk.teams.insert(team, rules),
            None => {
                desk.drain_rates.remove(&team);
                desk.teams.remove(&team)
            }
        };
        desk.touch(Part::Team(team));
        desk.rebuild_idle();
        ctx.serve_all()?;
        Ok(Reply::Done)
    }

    pub(crate) fn desk_put_seat(
        &mut self,
        rows: &dyn Rows,
        site: SiteId,
        agent: AgentId,
        rules: SeatRules,
    ) -> Result<Reply, ApplyError> {
        let is_too_new = rules.channels.iter().any(|(channel, _)| !has_channel(self.work.version, *channel));
        let mut ctx = self.desk_context(rows, site)?;
        if let Some(field) = invalid_seat_field(&rules).or(is_too_new.then_some("the agent's channel list")) {
            return Ok(Reply::Rejected(Rejection::RulesInvalid(field)));
        }
        if !ctx.desk.seats.contains_key(&agent) && !ctx.desk.change().make_room() {
            return Ok(Reply::Rejected(Rejection::LimitReached("AGENTS_PER_SITE_MAX")));
        }
        ctx.hash_rules_change(&(1_u8, agent, &rules));
        ctx.desk.change().change_seat(agent, |seat| seat.rules = rules);
        ctx.serve(agent)?;
        Ok(Reply::Done)
    }

    /// Sets a team's rules if nobody has changed them since the caller read them, or if the command is a duplicate.
    pub(crate) fn desk_change_team(
        &mut self,
        rows: &dyn Rows,
        site: SiteId,
        team: TeamId,
        rules: TeamRules,
        before: Option<&TeamRules>,
    ) -> Result<Reply, ApplyError> {
        let stored = self.desk_context(rows, site)?.desk.teams.get(&team).cloned();
        if stored.as_ref() != before && stored.as_ref() != Some(&rules) {
            return Ok(Reply::Rejected(Rejection::Changed));
        }
        self.desk_put_team(rows, site, team, Some(rules))
    }

    /// Sets a seat's rules if nobody has changed them since the caller read them, or if the command is a duplicate.
    pub(crate) fn desk_change_seat(
        &mut self,
        rows: &dyn Rows,
        site: SiteId,
        agent: AgentId,
        rules: SeatRules,
        before: Option<&SeatRules>,
    ) -> Result<Reply, ApplyError> {
        let stored = self.desk_context(rows, site)?.desk.seats.get(&agent).map(|seat| seat.rules.clone());
        if stored.as_ref() != before && stored.as_ref() != Some(&rules) {
            return Ok(Reply::Rejected(Rejection::Changed));
        }
        self.desk_put_seat(rows, site, agent, rules)
    }

    /// Sets the rules if nobody has changed them since the caller read them.
    pub(crate) fn desk_change_site(
        &mut self,
        rows: &dyn Rows,
        site: SiteId,
        rules: SiteRules,
        before: u64,
    ) -> Result<Reply, ApplyError> {
        let known = rules_hash(&self.desk_context(rows, site)?.desk.rules);
        match known {
            // The first attempt succeeded, but its reply was lost.
            _ if known == rules_hash(&rules) => Ok(Reply::Done),
            _ if known != before => Ok(Reply::Rejected(Rejection::Changed)),
            _ => self.desk_put_site(rows, site, rules),
        }
    }

    pub(crate) fn desk_put_site(
        &mut self,
        rows: &dyn Rows,
        site: SiteId,
        rules: SiteRules,
    ) -> Result<Reply, ApplyError> {
        // Erasing a site ends with this step.
        if rules == SiteRules::default() {
            self.work.erased.add_site(site);
        }
        self.read_cache.changes.add_settings(site);
        let mut ctx = self.desk_context(rows, site)?;
        if let Some(field) = invalid_site_field(&rules) {
            return Ok(Reply::Rejected(Rejection::RulesInvalid(field)));
        }
        ctx.hash_rules_change(&(2_u8, &rules));
        let has_hours = rules.hours.is_some();
        ctx.desk.change().rules = rules;
        ctx.restart_absence_timers();
        // If the site has opening hours, the leader will evaluate them shortly.
        if has_hours { Ok(Reply::Done) } else { ctx.open_or_close(None) }
    }

    /// Records whether the site is open, as the leader computed from its opening hours.
    pub(crate) fn desk_hours(
        &mut self,
        rows: &dyn Rows,
        site: SiteId,
        closed: Option<u64>,
    ) -> Result<Reply, ApplyError> {
        self.read_cache.changes.add_settings(site);
        let mut ctx = self.desk_context(rows, site)?;
        // The opening hours that the leader evaluated may have been removed in the meantime.
        let closed = closed.filter(|_| ctx.desk.rules.hours.is_some());
        ctx.open_or_close(closed)
    }
}

impl DeskContext<'_> {
    fn open_or_close(&mut self, closed: Option<u64>) -> Result<Reply, ApplyError> {
        if self.desk.closed != closed {
            let until_ms = closed.unwrap_or(u64::MAX);
            self.work.journal.note(Note::Hours, &[u64::from(self.site.0), until_ms]);
            self.desk.change().closed = closed;
            self.serve_all()?;
        }
        Ok(Reply::Done)
    }

    pub(super) fn hash_rules_change(&mut self, rules: &impl bincode::Encode) {
        self.work.journal.note_bytes(Note::Rules, u64::from(self.site.0), &proto::codec::encode_bare(rules));
    }
}

/// Returns the name of the invalid field in a team's rules, if any.
pub fn invalid_team_field(team: TeamId, rules: Option<&TeamRules>) -> Option<&'static str> {
    if !(ALL_AGENTS.0 + 1..u32::MAX).contains(&team.0) {
        return Some("the team id");
    }
    let rules = rules?;
    if !is_name(&rules.name) {
        return Some("the team name");
    }
    (rules.accept_ms > ACCEPT_MS_MAX).then_some("the team's accept timeout")
}

/// Returns the name of the invalid field in a seat's rules, if any.
pub fn invalid_seat_field(rules: &SeatRules) -> Option<&'static str> {
    if rules.capacity > OPEN_MAX_PER_AGENT {
        return Some("the agent's capacity");
    }
    if !is_strictly_ascending(&rules.channels, |(channel, _)| *channel)
        || rules.channels.iter().any(|(channel, _)| channel.0 > CHANNEL_MAX)
    {
        return Some("the agent's channel list");
    }
    let is_team = |team: &TeamId| (ALL_AGENTS.0 + 1..u32::MAX).contains(&team.0);
    if !is_strictly_ascending(&rules.teams, |team| *team)
        || rules.teams.len() > TEAMS_PER_SEAT_MAX
        || !rules.teams.iter().all(is_team)
    {
        return Some("the agent's team list");
    }
    (!are_skills(&rules.skills)).then_some("the agent's skill list")
}

/// Returns the name of the invalid field in a site's rules, if any.
pub fn invalid_site_field(rules: &SiteRules) -> Option<&'static str> {
    if rules.routes.len() > ROUTES_PER_SITE_MAX {
        return Some("the list of routing rules");
    }
    if !rules.routes.iter().flat_map(|route| clauses(&route.when)).all(is_valid_clause) {
        return Some("a routing rule's condition");
    }
    if let Some(field) = rules.hours.as_ref().and_then(invalid_hours_field) {
        return Some(field);
    }
    if rules.routes.iter().any(|route| clauses(&route.when).flatten().count() > FACTS_MAX) {
        return Some("a routing rule's condition list");
    }
    rules.routes.iter().any(|route| !are_skills(&route.skills)).then_some("a routing rule's skill list")
}

fn is_valid_clause(clause: &[Condition]) -> bool {
    let are_values = |all: &[String]| all.len() <= FACTS_MAX && all.iter().all(|value| is_name(value));
    let is_valid = |test: &Predicate| match test {
        Predicate::Is(all) => is_strictly_ascending(all, String::as_str) && are_values(all),
        Predicate::IsNot(all)
        | Predicate::ContainsAny(all)
        | Predicate::ContainsNone(all)
        | Predicate::Matches(all) => are_values(all),
        Predicate::StartsWith(text)
        | Predicate::Contains(text)
        | Predicate::AtLeast(text)
        | Predicate::AtMost(text) => is_name(text),
        Predicate::IsSet(_) => true,
        Predicate::Open(_) | Predicate::Any(_) => false,
    };
    !clause.is_empty() && clause.iter().all(|one| is_name(&one.fact) && is_valid(&one.test))
}

/// Returns the name of the invalid field in a site's opening hours, if any. The time zone name is validated elsewhere.
fn invalid_hours_field(hours: &Hours) -> Option<&'static str> {
    let are_ordered = |ranges: &[TimeRange]| {
        ranges.iter().all(|one| one.from < one.to && one.to <= DAY_MINUTES)
            && ranges.windows(2).all(|pair| pair[0].to < pair[1].from)
    };
    let ranges_on = |day: u8| -> Vec<TimeRange> {
        hours.week.iter().filter(|(weekday, _)| weekday.0 == day).map(|(_, range)| *range).collect()
    };
    let is_date = |date: u32| (1..=12).contains(&(date / 100 % 100)) && (1..=31).contains(&(date % 100));
    match () {
        () if !is_name(&hours.zone) => Some("the time zone of the business hours"),
        () if hours.week.len() + hours.days.iter().map(|day| 1 + day.open.len()).sum::<usize>() > HOURS_MAX => {
            Some("the list of business hours")
        }
        () if !is_strictly_ascending(&hours.week, |entry| *entry) || hours.week.iter().any(|(day, _)| day.0 > 6) => {
            Some("the weekly schedule of the business hours")
        }
        () if !(0..7).all(|day| are_ordered(&ranges_on(day))) => Some("the weekly schedule of the business hours"),
        () if !is_strictly_ascending(&hours.days, |day| day.date) => Some("the date list of the business hours"),
        () => {
            let is_valid = |day: &Day| is_date(day.date) && day.date <= DATE_MAX && are_ordered(&day.open);
            (!hours.days.iter().all(is_valid)).then_some("the date list of the business hours")
        }
    }
}

fn are_skills(skills: &[String]) -> bool {
    is_strictly_ascending(skills, String::as_str)
        && skills.len() <= SKILLS_MAX
        && skills.iter().all(|skill| is_name(skill))
}

fn is_name(name: &str) -> bool {
    !name.is_empty() && name.len() <= NAME_BYTES_MAX && !name.chars().any(char::is_control)
}

/// True if the list is sorted and has no duplicates.
fn is_strictly_ascending<'a, T, K: Ord + 'a>(list: &'a [T], key: impl Fn(&'a T) -> K) -> bool {
    list.windows(2).all(|pair| key(&pair[0]) < key(&pair[1]))
}
