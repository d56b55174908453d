//! Rollups hold the statistics of each hour (UTC) for a site, team, agent, label, channel or mailbox. Since version 3,
//! they are split into quarters of an hour.
//! Invariant: everything that a command counts is in memory when the command ends, and a checkpoint writes each changed
//! row once. Rollups hold numbers and labels, but nothing that a visitor wrote.

use crate::apply::{Shard, Work};
use crate::earlier::OldFeature;
use crate::limits::{ROLLUP_LABELS_MAX, ROLLUP_RETENTION_HOURS, ROLLUP_SWEEP_AFTER_MS, ROLLUP_SWEEP_MAX};
use crate::outcome::ApplyError;
use crate::reports::openings::OpeningCorrection;
use crate::session::tickets::past_conversations::PastConversationRow;
use crate::state::cache::{EntryGuard, MemorySize, Table};
use crate::state::keys;
use crate::state::rows::{self, DurationsRow, QuarterHoursRow, RollupRow, Rows, TimerRow, corrupt};
use crate::state::timers::TimerKey;
use proto::client::SlaTarget;
use proto::codec::Frozen;
use proto::ids::{AgentId, BotId, SessionId, SiteId, TeamId};
use proto::model::desk::Channel;
use proto::peer::durations::DurationStats;
use proto::peer::report::{HOUR_MS, Metrics, QUARTER_MS, QUARTERS, ReportKind, hour_ms, hour_of};
use proto::version::Feature;
use std::collections::BTreeSet;
use xxhash_rust::xxh3::{xxh3_64, xxh3_128};

/// How long earlier versions keep rollups, in hours.
const RETENTION_HOURS_BEFORE_VERSION_5: u32 = 400 * 24;

/// The subject of a rollup, and its hour.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct RollupKey {
    pub site: SiteId,
    pub kind: ReportKind,
    /// The number of the hour since 1970, UTC.
    pub hour: u32,
    /// The team ID, the agent ID or the label's hash. It is 0 for a site.
    pub id: u128,
}

/// `None` marks a deleted rollup.
pub(crate) type Rollups = Table<RollupKey, Option<QuarterHoursRow>>;

/// The shared ID of all labels beyond the hourly limit.
pub(crate) const OTHER_LABELS: u128 = 0;
/// A session ID that no real session has. The timers that delete a site's old rollups use it.
const SWEEP: SessionId = SessionId(u128::MAX);

impl MemorySize for QuarterHoursRow {
    fn bytes(&self) -> usize {
        let histogram = |metrics: &Metrics| {
            let times =
                [&metrics.first_response, &metrics.response, &metrics.resolution, &metrics.wait, &metrics.abandonment];
            times.iter().map(|times| times.heap_bytes()).sum::<usize>()
        };
        let later: usize = self.later.iter().map(|(_, metrics)| size_of::<(u8, Metrics)>() + histogram(metrics)).sum();
        size_of::<QuarterHoursRow>() + self.row.label.len() + histogram(&self.row.metrics) + later
    }
}

impl QuarterHoursRow {
    /// Whether nothing was counted yet. This runs for every message, and comparing with a default row would be much
    /// slower.
    fn is_empty(&self) -> bool {
        let RollupRow { metrics, label, labels } = &self.row;
        self.later.is_empty() && label.is_empty() && *labels == 0 && *metrics == Metrics::default()
    }

    /// The statistics of a quarter of the hour, counted from 0.
    pub(crate) fn quarter(&mut self, quarter: u8) -> &mut Metrics {
        if quarter == 0 {
            return &mut self.row.metrics;
        }
        let at = self.later.binary_search_by_key(&quarter, |(number, _)| *number).unwrap_or_else(|at| {
            self.later.insert(at, (quarter, Metrics::default()));
            at
        });
        &mut self.later[at].1
    }

    /// Returns the quarters that have statistics. An empty row yields an empty first quarter.
    pub(crate) fn quarters(&self) -> impl Iterator<Item = (u8, &Metrics)> {
        let has_first = self.later.is_empty() || self.row.metrics != Metrics::default();
        let first = has_first.then_some((0, &self.row.metrics));
        first.into_iter().chain(self.later.iter().map(|(quarter, metrics)| (*quarter, metrics)))
    }
}

/// Returns the quarter of the hour that contains this time, counted from 0.
pub(super) fn quarter_of(ms: u64) -> u8 {
    (ms % HOUR_MS / QUARTER_MS) as u8
}

/// Returns the report ID of a label or a knowledge base entry.
pub fn label_id(label: &str) -> u128 {
    xxh3_128(label.as_bytes())
}

/// Returns the report ID of the mailbox with this name.
pub fn mailbox_id(name: &str) -> u64 {
    xxh3_64(name.as_bytes())
}

/// A value to count. Times are in milliseconds.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Tally {
    Opened,
    Reopened,
    Closed,
    Unanswered,
    /// How long the visitor had waited.
    Abandoned(u64),
    Assigned,
    Transferred,
    Requeued,
    Labelled,
    FromVisitors(u64),
    FromAgents(u64),
    FromSystem,
    /// The score, starting at 1, and the change to its count.
    Score(u8, i64),
    FirstResponse(u64),
    Response(u64),
    Resolution(u64),
    Wait(u64),
    Responses(DurationsRow),
    Waits(DurationsRow),
    /// This variant and the following ones are counted in the SLA rollups.
    SlaMet(SlaTarget),
    SlaBreached(SlaTarget),
    /// The visitor left while waiting.
    Left,
}

/// Reports count visitors' feedback as the highest and the lowest rating.
pub(crate) const HELPED: Tally = Tally::Score(5, 1);
pub(crate) const NOT_HELPED: Tally = Tally::Score(1, 1);

pub(super) fn add(to: &mut Metrics, tally: Tally, version: u16) {
    let add_time = if Feature::ExactDurations.is_in(version) { DurationStats::add } else { DurationStats::add_coarse };
    match tally {
        Tally::Opened => to.opened += 1,
        Tally::Reopened => to.reopened += 1,
        Tally::Closed => to.closed += 1,
        Tally::Unanswered => to.unanswered += 1,
        Tally::Abandoned(ms) => {
            to.abandoned += 1;
            add_time(&mut to.abandonment, ms);
        }
        Tally::Assigned => to.assigned += 1,
        Tally::Transferred => to.transferred += 1,
        Tally::Requeued => to.requeued += 1,
        Tally::Labelled => to.labelled += 1,
        Tally::FromVisitors(count) => to.from_visitors += count,
        Tally::FromAgents(count) => to.from_agents += count,
        Tally::FromSystem => to.from_system += 1,
        Tally::Score(score, by) => {
            if let Some(known) = to.scores.get_mut(usize::from(score).wrapping_sub(1)) {
                *known += by;
            }
        }
        Tally::FirstResponse(ms) => add_time(&mut to.first_response, ms),
        Tally::Response(ms) => add_time(&mut to.response, ms),
        Tally::Resolution(ms) => add_time(&mut to.resolution, ms),
        Tally::Wait(ms) => add_time(&mut to.wait, ms),
        Tally::Responses(DurationsRow { count, sum_ms, max_ms }) => to.response.add_sum(count, sum_ms, max_ms),
        Tally::Waits(DurationsRow { count, sum_ms, max_ms }) => to.wait.add_sum(count, sum_ms, max_ms),
        Tally::SlaMet(target) => *to.sla_mut(target).0 += 1,
        Tally::SlaBreached(target) => *to.sla_mut(target).1 += 1,
        Tally::Left => to.abandoned += 1,
    }
}

/// The set of rollups that a tally counts toward.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Scope {
    pub site: SiteId,
    pub whole_site: bool,
    pub team: Option<TeamId>,
    pub agent: Option<AgentId>,
    channel: Option<Channel>,
    mailbox: Option<u64>,
    /// An index into `Tallies::labels`.
    label: Option<usize>,
    /// The session that is counted.
    pub session: Option<SessionId>,
}

impl Scope {
    pub(crate) fn of(site: SiteId, team: Option<TeamId>, agent: Option<AgentId>) -> Scope {
        Scope { site, whole_site: true, team, agent, channel: None, mailbox: None, label: None, session: None }
    }

    /// Counts in no report.
    pub(super) fn nothing(site: SiteId) -> Scope {
        Scope { whole_site: false, ..Scope::of(site, None, None) }
    }

    /// Counts for the team only.
    pub(crate) fn of_team(site: SiteId, session: SessionId, team: TeamId) -> Scope {
        Scope { whole_site: false, ..Scope::of(site, Some(team), None).by(session) }
    }

    /// Names the session, so that the figures can list it.
    pub(crate) fn by(self, session: SessionId) -> Scope {
        Scope { session: Some(session), ..self }
    }

    /// Also counts for the channel.
    pub(crate) fn in_channel(self, channel: Channel) -> Scope {
        Scope { channel: Some(channel), ..self }
    }

    /// Also counts for the mailbox, if there is one.
    pub(crate) fn in_mailbox(self, name: Option<&str>) -> Scope {
        Scope { mailbox: name.map(mailbox_id), ..self }
    }

    /// Returns the tallies for a duration of which only `own_ms` is charged to the agent.
    pub(super) fn split(self, tally: fn(u64) -> Tally, ms: u64, own_ms: u64) -> impl Iterator<Item = (Scope, Tally)> {
        let agent = self.agent.filter(|_| own_ms != ms);
        let own = agent
            .map(|_| (Scope { whole_site: false, team: None, channel: None, mailbox: None, ..self }, tally(own_ms)));
        let shared = if own.is_some() { self.without_agent() } else { self };
        std::iter::once((shared, tally(ms))).chain(own)
    }

    pub(super) fn only_team_and_agent(self) -> Scope {
        Scope { whole_site: false, channel: None, mailbox: None, ..self }
    }

    pub(super) fn without_agent(self) -> Scope {
        Scope { agent: None, ..self }
    }

    fn keys(self, hour: u32, version: u16) -> impl Iterator<Item = RollupKey> {
        let key = move |kind, id| RollupKey { site: self.site, kind, hour, id };
        let site = self.whole_site.then(|| key(ReportKind::Site, 0));
        let team = self.team.map(|team| key(ReportKind::Team, u128::from(team.0)));
        let agent = self.agent.map(|agent| key(ReportKind::Agent, u128::from(agent.0)));
        let channel = self.channel.filter(|_| OldFeature::Sla.is_in(version));
        let channel = channel.map(|channel| key(ReportKind::Channel, u128::from(channel.0)));
        let mailbox = self.mailbox.filter(|_| OldFeature::Mailboxes.is_in(version));
        let mailbox = mailbox.map(|id| key(ReportKind::Mailbox, u128::from(id)));
        [site, team, agent, channel, mailbox].into_iter().flatten()
    }
}

/// The tallies of the current command. They are added to the rollups when the command ends, because that may read rows.
#[derive(Default)]
pub(crate) struct Tallies {
    pending: Vec<(Scope, Tally)>,
    labels: Vec<String>,
    /// The statistics of bots, knowledge base entries and variants, with the session if the figure lists it.
    keyed: Vec<(RollupKey, Option<SessionId>, Tally)>,
    dated: Vec<DatedTally>,
    pub(super) corrections: Vec<OpeningCorrection>,
    /// The conversations that left the inbox index. The seq and the time of their end are still unknown.
    pub past: Vec<PastConversationRow>,
}

/// A tally for a given time, which may be in the past. Added in version 4.
#[derive(Clone, Copy)]
struct DatedTally {
    scope: Scope,
    at_ms: u64,
    tally: Tally,
    is_subtracted: bool,
}

impl Work {
    pub(crate) fn tally(&mut self, scope: Scope, tally: Tally) {
        self.tallies.pending.push((scope, tally));
    }

    /// Adds a tally to the rollups of the time `at_ms`, which is now or earlier.
    pub(super) fn tally_at(&mut self, scope: Scope, at_ms: u64, tally: Tally) {
        self.tallies.dated.push(DatedTally { scope, at_ms, tally, is_subtracted: false });
    }

    /// Subtracts a tally from the rollups of the time `at_ms`.
    pub(super) fn untally_at(&mut self, scope: Scope, at_ms: u64, tally: Tally) {
        self.tallies.dated.push(DatedTally { scope, at_ms, tally, is_subtracted: true });
    }

    pub(crate) fn tally_bot(&mut self, site: SiteId, session: SessionId, bot: BotId, tally: Tally) {
        let key = RollupKey { site, kind: ReportKind::Bot, hour: hour_of(self.clock_ms), id: u128::from(bot.0) };
        self.tallies.keyed.push((key, Some(session), tally));
    }

    /// Counts per day instead of per hour, because a site has up to 10,000 knowledge base entries.
    pub(crate) fn tally_entry(&mut self, site: SiteId, entry: &str, tally: Tally) {
        self.tally_by_day(site, ReportKind::Entry, label_id(entry), None, tally);
    }

    pub(crate) fn tally_variant(&mut self, site: SiteId, session: SessionId, variant: u64, tally: Tally) {
        self.tally_by_day(site, ReportKind::Variant, variant.into(), Some(session), tally);
    }

    fn tally_by_day(&mut self, site: SiteId, kind: ReportKind, id: u128, session: Option<SessionId>, tally: Tally) {
        let hour = hour_of(self.clock_ms) / 24 * 24;
        self.tallies.keyed.push((RollupKey { site, kind, hour, id }, session, tally));
    }

    /// True if hours are split into quarters.
    pub(crate) fn has_quarters(&self) -> bool {
        OldFeature::QuarterHours.is_in(self.version)
    }

    /// Returns the quarter of the hour that the current command counts toward.
    fn quarter(&self) -> u8 {
        if self.has_quarters() { quarter_of(self.clock_ms) } else { 0 }
    }

    /// Returns the scope of a label. It is valid only during the current command.
    pub(crate) fn label_scope(&mut self, site: SiteId, label: &str) -> Scope {
        self.tallies.labels.push(label.to_owned());
        Scope { whole_site: false, label: Some(self.tallies.labels.len() - 1), ..Scope::of(site, None, None) }
    }
}

impl Shard {
    /// Adds everything that the command counted to the rollups.
    pub(crate) fn roll_up(&mut self, rows: &dyn Rows) -> Result<(), ApplyError> {
        self.store_past_conversations(rows)?;
        self.roll_up_tallies(rows)?;
        self.correct_openings(rows)
    }

    pub(super) fn roll_up_tallies(&mut self, rows: &dyn Rows) -> Result<(), ApplyError> {
        let version = self.work.version;
        while let Some((key, session, tally)) = self.work.tallies.keyed.pop() {
            let quarter = if key.kind == ReportKind::Bot { self.work.quarter() } else { 0 };
            self.change_rollup(rows, key, |row| add(row.quarter(quarter), tally, version))?;
            let scope = Scope { session, ..Scope::of(key.site, None, None) };
            self.record_drilldown(rows, (scope, self.work.clock_ms), key, (tally, false))?;
        }
        while let Some(dated) = self.work.tallies.dated.pop() {
            self.roll_up_dated(rows, dated)?;
        }
        if self.work.tallies.pending.is_empty() {
            self.work.tallies.labels.clear();
            return Ok(());
        }
        let mut tallies = std::mem::take(&mut self.work.tallies);
        let (hour, quarter) = (hour_of(self.work.clock_ms), self.work.quarter());
        for run in tallies.pending.chunk_by(|one, other| one.0 == other.0) {
            let scope = run[0].0;
            let label_rollup = match scope.label {
                Some(at) => Some(self.label_key(rows, scope.site, hour, &tallies.labels[at])?),
                None => None,
            };
            for key in scope.keys(hour, version).chain(label_rollup) {
                self.change_rollup(rows, key, |row| {
                    let metrics = row.quarter(quarter);
                    run.iter().for_each(|(_, tally)| add(metrics, *tally, version));
                })?;
                for (_, tally) in run {
                    self.record_drilldown(rows, (scope, self.work.clock_ms), key, (*tally, false))?;
                }
            }
        }
        tallies.pending.clear();
        tallies.labels.clear();
        self.work.tallies = tallies;
        Ok(())
    }

    fn roll_up_dated(&mut self, rows: &dyn Rows, dated: DatedTally) -> Result<(), ApplyError> {
        let DatedTally { scope, at_ms, tally, is_subtracted } = dated;
        let (hour, mut metrics) = (hour_of(at_ms), Metrics::default());
        add(&mut metrics, tally, self.work.version);
        let label = scope.label.map(|at| self.work.tallies.labels[at].clone());
        let label_rollup = label.map(|label| self.label_key(rows, scope.site, hour, &label)).transpose()?;
        // An undo must not subtract from a label that was added after the close. `Closed` is subtracted last.
        if let Some(label) = label_rollup
            && self.was_closed_without(rows, (scope, at_ms), label)?
        {
            return Ok(());
        }
        let is_sla = matches!(tally, Tally::SlaMet(_) | Tally::SlaBreached(_) | Tally::Left);
        for key in scope.keys(hour, self.work.version).chain(label_rollup) {
            let Some(kind) = (if is_sla { key.kind.sla() } else { Some(key.kind) }) else { continue };
            self.change_rollup(rows, RollupKey { kind, ..key }, |row| match is_subtracted {
                true => row.quarter(quarter_of(at_ms)).subtract(&metrics),
                false => row.quarter(quarter_of(at_ms)).merge(&metrics),
            })?;
            self.record_drilldown(rows, (scope, at_ms), RollupKey { kind, ..key }, (tally, is_subtracted))?;
        }
        Ok(())
    }

    pub(crate) fn change_rollup(
        &mut self,
        rows: &dyn Rows,
        key: RollupKey,
        change: impl FnOnce(&mut QuarterHoursRow),
    ) -> Result<(), ApplyError> {
        let mut guard = self.hold_rollup(rows, key)?;
        let row = guard.change().get_or_insert_default();
        let is_new = row.is_empty();
        change(row);
        drop(guard);
        if is_new {
            let due_ms = hour_ms(hour_of(self.work.clock_ms).saturating_add(1)) + ROLLUP_SWEEP_AFTER_MS;
            self.timers.put(TimerKey { due_ms, site: key.site, session: SWEEP }, self.work.tick, TimerRow::Sweep);
        }
        Ok(())
    }

    fn hold_rollup(
        &mut self,
        rows: &dyn Rows,
        key: RollupKey,
    ) -> Result<EntryGuard<'_, RollupKey, Option<QuarterHoursRow>>, ApplyError> {
        // The clock never moves backward, so an hour that starts with this command has no row yet.
        let is_fresh = key.hour >= self.work.first_new_hour;
        let load = || {
            let row = if is_fresh { None } else { read(rows, key)? };
            Ok::<_, ApplyError>(Some(Some(row.unwrap_or_default())))
        };
        self.rollups.hold(key, self.work.tick, load)?.ok_or_else(|| corrupt("roll-up", "the row is missing"))
    }

    /// Returns the key of a label's rollup, or the key of the shared rollup if there are too many labels.
    fn label_key(&mut self, rows: &dyn Rows, site: SiteId, hour: u32, label: &str) -> Result<RollupKey, ApplyError> {
        let key = RollupKey { site, kind: ReportKind::Label, hour, id: label_id(label) };
        let site_key = RollupKey { site, kind: ReportKind::Site, hour, id: 0 };
        let is_known = self.hold_rollup(rows, key)?.as_ref().is_some_and(|row| !row.row.label.is_empty());
        if is_known {
            return Ok(key);
        }
        let labels = self.hold_rollup(rows, site_key)?.as_ref().map_or(0, |row| row.row.labels);
        if labels >= ROLLUP_LABELS_MAX {
            return Ok(RollupKey { id: OTHER_LABELS, ..key });
        }
        self.change_rollup(rows, site_key, |row| row.row.labels += 1)?;
        self.change_rollup(rows, key, |row| label.clone_into(&mut row.row.label))?;
        Ok(key)
    }

    /// Deletes rollups that are too old, a limited number at a time.
    pub(crate) fn sweep(&mut self, rows: &dyn Rows, site: SiteId) -> Result<(), ApplyError> {
        let kept_hours = if self.work.has(OldFeature::LongReports) {
            ROLLUP_RETENTION_HOURS
        } else {
            RETENTION_HOURS_BEFORE_VERSION_5
        };
        let first_kept = hour_of(self.work.clock_ms).saturating_sub(kept_hours);
        let mut old = BTreeSet::new();
        for kind in ReportKind::ALL {
            let room = ROLLUP_SWEEP_MAX.saturating_sub(old.len());
            old.extend(self.oldest(rows, site, kind, first_kept, room)?);
        }
        for key in &old {
            self.rollups.put(*key, self.work.tick, None);
        }
        if self.sweep_drilldowns(rows, site, hour_ms(first_kept))? || old.len() >= ROLLUP_SWEEP_MAX {
            let due_ms = self.work.clock_ms.saturating_add(1);
            self.timers.put(TimerKey { due_ms, site, session: SWEEP }, self.work.tick, TimerRow::Sweep);
        }
        Ok(())
    }

    /// The oldest rollups of a kind from before `first_kept`, from memory and rows.
    fn oldest(
        &self,
        rows: &dyn Rows,
        site: SiteId,
        kind: ReportKind,
        first_kept: u32,
        room: usize,
    ) -> Result<BTreeSet<RollupKey>, ApplyError> {
        let mut found = BTreeSet::new();
        if room == 0 {
            return Ok(found);
        }
        rows.scan(&keys::rollups(site, kind), None, false, &mut |key, _| {
            let Some((hour, id)) = keys::last_hour(key).filter(|(hour, _)| *hour < first_kept) else { return false };
            let key = RollupKey { site, kind, hour, id };
            // Skip rollups that were deleted, but whose rows still exist.
            if self.rollups.peek(&key).is_none_or(Option::is_some) {
                found.insert(key);
            }
            found.len() < room
        })?;
        let cached = self.rollups.range(RollupKey { site, kind, hour: 0, id: 0 });
        let cached = cached.take_while(|(key, _)| (key.site, key.kind) == (site, kind) && key.hour < first_kept);
        found.extend(
            cached
                .filter(|(_, row)| row.as_ref().is_some_and(|row| *row != QuarterHoursRow::default()))
                .map(|(key, _)| *key),
        );
        Ok(found.into_iter().take(room).collect())
    }
}

/// Reads a rollup from its row.
fn read(rows: &dyn Rows, key: RollupKey) -> Result<Option<QuarterHoursRow>, ApplyError> {
    rows.get(&keys::rollup(key))?.map(|bytes| decode(&bytes)).transpose()
}

/// Decodes a rollup written by any version.
pub(crate) fn decode(bytes: &[u8]) -> Result<QuarterHoursRow, ApplyError> {
    let rollup = match bytes.first() == Some(&QuarterHoursRow::TAG) {
        true => rows::decode("roll-up", bytes)?,
        false => QuarterHoursRow { row: rows::decode("roll-up", bytes)?, later: Vec::new() },
    };
    rows::check_counters("roll-up", &[rollup.row.labels])?;
    let is_well_formed = rollup.row.metrics.is_well_formed()
        && rollup
            .later
            .iter()
            .all(|(quarter, metrics)| (1..QUARTERS).contains(&u32::from(*quarter)) && metrics.is_well_formed())
        && rollup.later.is_sorted_by(|one, other| one.0 < other.0);
    if is_well_formed { Ok(rollup) } else { Err(corrupt("roll-up", "a count is out of range")) }
}

/// Encodes a rollup. One without later quarters keeps the format from before version 3.
pub(crate) fn encode(rollup: &QuarterHoursRow) -> Vec<u8> {
    if rollup.later.is_empty() { proto::codec::encode(&rollup.row) } else { proto::codec::encode(rollup) }
}
