//! Checks and sets the rules of teams, seats and sites, and applies them to waiting conversations.
//! Invariant: new rules count from the next command on.

use super::{ALL_AGENTS, Part};
use crate::apply::Shard;
use crate::desk::assignment::At;
use crate::limits::{
    ACCEPT_MS_MAX, CHANNEL_MAX, DATE_MAX, DAY_MINUTES, FACTS_MAX, HOURS_MAX, NAME_BYTES_MAX, OPEN_MAX_PER_AGENT,
    ROUTES_PER_SITE_MAX, SKILLS_MAX, TEAMS_PER_SEAT_MAX, TEAMS_PER_SITE_MAX,
};
use crate::outcome::{ApplyError, Rejection, Reply};
use crate::state::rows::Rows;
use crate::state::state_hash::Note;
use proto::ids::{AgentId, SiteId, TeamId};
use proto::model::desk::{Day, Hours, SeatRules, SiteRules, Stretch, TeamRules, Test};

/// The rules of a seat that has none of its own.
pub(crate) const SEAT_DEFAULT: SeatRules =
    SeatRules { capacity: OPEN_MAX_PER_AGENT, channels: Vec::new(), teams: Vec::new(), skills: Vec::new() };

/// A hash by which callers notice that a site's rules have changed.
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
        let mut at = self.at_desk(rows, site)?;
        if let Some(what) = invalid_team_field(team, rules.as_ref()) {
            return Ok(Reply::Rejected(Rejection::RulesInvalid(what)));
        }
        if rules.is_some() && !at.desk.teams.contains_key(&team) && at.desk.teams.len() >= TEAMS_PER_SITE_MAX {
            return Ok(Reply::Rejected(Rejection::LimitReached("TEAMS_PER_SITE_MAX")));
        }
        at.note_rules(&(0_u8, team, &rules));
        let desk = at.desk.change();
        match rules {
            Some(rules) => desk.teams.insert(team, rules),
            None => {
                desk.paces.remove(&team);
                desk.teams.remove(&team)
            }
        };
        desk.touch(Part::Team(team));
        desk.list_all();
        at.serve_all()?;
        Ok(Reply::Done)
    }

    pub(crate) fn desk_put_seat(
        &mut self,
        rows: &dyn Rows,
        site: SiteId,
        agent: AgentId,
        rules: SeatRules,
    ) -> Result<Reply, ApplyError> {
        let is_too_new = rules.channels.iter().any(|(channel, _)| channel.version() > self.work.version);
        let mut at = self.at_desk(rows, site)?;
        if let Some(what) = invalid_seat_field(&rules).or(is_too_new.then_some("the agent's channel list")) {
            return Ok(Reply::Rejected(Rejection::RulesInvalid(what)));
        }
        if !at.desk.seats.contains_key(&agent) && !at.desk.change().make_room() {
            return Ok(Reply::Rejected(Rejection::LimitReached("AGENTS_PER_SITE_MAX")));
        }
        at.note_rules(&(1_u8, agent, &rules));
        at.desk.change().change_seat(agent, |seat| seat.rules = rules);
        at.serve(agent)?;
        Ok(Reply::Done)
    }

    /// Sets the rules if nobody has changed them since the caller read them.
    pub(crate) fn desk_change_site(
        &mut self,
        rows: &dyn Rows,
        site: SiteId,
        rules: SiteRules,
        before: u64,
    ) -> Result<Reply, ApplyError> {
        let known = rules_hash(&self.at_desk(rows, site)?.desk.rules);
        match known {
            // The first try succeeded, but its answer was lost.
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
        let mut at = self.at_desk(rows, site)?;
        if let Some(what) = invalid_site_field(&rules) {
            return Ok(Reply::Rejected(Rejection::RulesInvalid(what)));
        }
        at.note_rules(&(2_u8, &rules));
        let has_hours = rules.hours.is_some();
        at.desk.change().rules = rules;
        let gone: Vec<AgentId> = at
            .desk
            .seats
            .iter()
            .filter(|(_, seat)| seat.gone_ms > 0 && seat.open > 0)
            .map(|(agent, _)| *agent)
            .collect();
        gone.into_iter().for_each(|agent| at.watch_absence(agent));
        // If the site has opening hours, the leader checks them in a moment.
        if has_hours { Ok(Reply::Done) } else { at.open_or_close(None) }
    }

    /// The leader reports whether the site is open, by its calendar.
    pub(crate) fn desk_hours(
        &mut self,
        rows: &dyn Rows,
        site: SiteId,
        closed: Option<u64>,
    ) -> Result<Reply, ApplyError> {
        let mut at = self.at_desk(rows, site)?;
        // The leader may have looked at opening hours that were removed since.
        let closed = closed.filter(|_| at.desk.rules.hours.is_some());
        at.open_or_close(closed)
    }
}

impl At<'_> {
    fn open_or_close(&mut self, closed: Option<u64>) -> Result<Reply, ApplyError> {
        if self.desk.closed != closed {
            let until_ms = closed.unwrap_or(u64::MAX);
            self.work.journal.note(Note::Hours, &[u64::from(self.site.0), until_ms]);
            self.desk.change().closed = closed;
            self.serve_all()?;
        }
        Ok(Reply::Done)
    }

    fn note_rules(&mut self, rules: &impl bincode::Encode) {
        self.work.journal.note_bytes(Note::Rules, u64::from(self.site.0), &proto::codec::encode_bare(rules));
    }
}

/// What is wrong with a team's rules; `None`: nothing.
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

/// What is wrong with a seat's rules; `None`: nothing.
pub fn invalid_seat_field(rules: &SeatRules) -> Option<&'static str> {
    if rules.capacity > OPEN_MAX_PER_AGENT {
        return Some("the agent's capacity");
    }
    if !is_strictly_ascending(&rules.channels, |(channel, _)| *channel)
        || rules.channels.iter().any(|(of, _)| of.0 > CHANNEL_MAX)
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

/// What is wrong with a site's rules; `None`: nothing.
pub fn invalid_site_field(rules: &SiteRules) -> Option<&'static str> {
    if rules.routes.len() > ROUTES_PER_SITE_MAX {
        return Some("the list of routing rules");
    }
    for when in rules.routes.iter().flat_map(|route| &route.when) {
        let good = match &when.test {
            Test::Is(any) => {
                is_strictly_ascending(any, String::as_str)
                    && any.len() <= FACTS_MAX
                    && any.iter().all(|value| is_name(value))
            }
            Test::StartsWith(part) | Test::Contains(part) => is_name(part),
        };
        if !good || !is_name(&when.fact) {
            return Some("a routing rule's condition");
        }
    }
    if let Some(fault) = rules.hours.as_ref().and_then(invalid_hours_field) {
        return Some(fault);
    }
    if rules.routes.iter().any(|route| route.when.len() > FACTS_MAX) {
        return Some("a routing rule's condition list");
    }
    rules.routes.iter().any(|route| !are_skills(&route.skills)).then_some("a routing rule's skill list")
}

/// What is wrong with a site's opening hours; `None`: nothing. The name of the time zone is checked elsewhere.
fn invalid_hours_field(hours: &Hours) -> Option<&'static str> {
    let follow = |stretches: &[Stretch]| {
        stretches.iter().all(|one| one.from < one.to && one.to <= DAY_MINUTES)
            && stretches.windows(2).all(|pair| pair[0].to < pair[1].from)
    };
    let of_day = |day: u8| -> Vec<Stretch> {
        hours.week.iter().filter(|(of, _)| of.0 == day).map(|(_, stretch)| *stretch).collect()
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
        () if !(0..7).all(|day| follow(&of_day(day))) => Some("the weekly schedule of the business hours"),
        () if !is_strictly_ascending(&hours.days, |day| day.date) => Some("the date list of the business hours"),
        () => {
            let good = |day: &Day| is_date(day.date) && day.date <= DATE_MAX && follow(&day.open);
            (!hours.days.iter().all(good)).then_some("the date list of the business hours")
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

/// True if the list ascends without duplicates.
fn is_strictly_ascending<'a, T, K: Ord + 'a>(list: &'a [T], key: impl Fn(&'a T) -> K) -> bool {
    list.windows(2).all(|pair| key(&pair[0]) < key(&pair[1]))
}
