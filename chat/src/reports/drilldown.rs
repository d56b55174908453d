//! Records which conversations the rollups count, so that a figure in a report can list them.
//! Invariant: from version 5, a row changes together with the rollups that it explains, and is kept as long. It holds
//! only IDs and counts.

use crate::apply::Shard;
use crate::earlier::OldFeature;
use crate::inbox::{InboxPosition, InboxReader};
use crate::limits::{DRILLDOWN_SCAN_MAX, ROLLUP_SWEEP_MAX};
use crate::outcome::ApplyError;
use crate::reports::query::{open_breaches, requested_id};
use crate::reports::rollup::{HELPED, NOT_HELPED, RollupKey, Scope, Tally};
use crate::state::cache::{MemorySize, Table};
use crate::state::checkpointed::{Checkpoint, Checkpointed, Size, TableRow};
use crate::state::keys;
use crate::state::rows::{self, Rows, corrupt};
use bincode::{Decode, Encode};
use proto::client::SlaTarget;
use proto::ids::{SessionId, SiteId};
use proto::peer::drilldown::{DrilldownFilter, DrilldownMetric};
use proto::peer::report::ReportKind;
use std::cmp::Reverse;
use std::collections::BTreeMap;

/// A site, the time of the count in milliseconds since 1970, and a session. The newest sorts first.
pub(crate) type DrilldownKey = (SiteId, Reverse<u64>, SessionId);

/// What a session added to the rollups at one time. An empty row is deleted. Added in version 5.
#[derive(Debug, Clone, Default, PartialEq, Eq, Encode, Decode)]
pub(crate) struct DrilldownRow {
    /// Each count is a metric in the rollup with this kind and ID. A repeated count is listed again.
    pub counts: Vec<(DrilldownMetric, ReportKind, u128)>,
}

proto::frozen!(DrilldownRow = 217,);

impl MemorySize for DrilldownRow {
    fn bytes(&self) -> usize {
        size_of::<DrilldownRow>() + size_of_val(self.counts.as_slice())
    }

    fn is_droppable(&self) -> bool {
        true
    }
}

/// The rows that are not written yet.
pub(crate) struct Drilldowns {
    pub table: Table<DrilldownKey, DrilldownRow>,
    /// No stored row is newer than this, so most changes need no read.
    stored_until_ms: u64,
}

impl TableRow<DrilldownKey> for DrilldownRow {
    const IS_EVICTABLE: bool = false;

    fn write(&mut self, key: DrilldownKey, checkpoint: &mut Checkpoint) {
        checkpoint.put(keys::drilldown(key), (!self.counts.is_empty()).then_some(&*self));
    }
}

impl Checkpointed for Drilldowns {
    fn save(&mut self, checkpoint: &mut Checkpoint) {
        self.stored_until_ms = checkpoint.clock_ms;
        self.table.save(checkpoint);
    }

    fn saved(&mut self, written: bool) {
        self.table.saved(written);
    }

    fn size(&self, kind: Size) -> usize {
        self.table.size(kind)
    }
}

impl Drilldowns {
    pub(crate) fn new(clock_ms: u64) -> Drilldowns {
        Drilldowns { table: Table::new(), stored_until_ms: clock_ms }
    }

    fn unwritten(&self, first: DrilldownKey) -> impl Iterator<Item = (&DrilldownKey, &DrilldownRow)> {
        self.table.range(first).take_while(move |(key, _)| key.0 == first.0)
    }
}

impl Tally {
    /// The metric that lists this tally in a rollup of this kind, and whether the tally lowers it.
    fn listed(self, kind: ReportKind) -> Option<(DrilldownMetric, bool)> {
        let (is_bot, is_variant) = (kind == ReportKind::Bot, kind == ReportKind::Variant);
        let metric = match self {
            Tally::Opened if is_bot => DrilldownMetric::BotConversations,
            Tally::Closed if is_bot => DrilldownMetric::BotResolved,
            Tally::Requeued if is_bot => DrilldownMetric::BotHandedOff,
            Tally::FromSystem if is_bot => DrilldownMetric::BotAnswers,
            HELPED if is_bot => DrilldownMetric::BotConfirmed,
            NOT_HELPED if is_bot => DrilldownMetric::BotNotHelped,
            Tally::Opened if is_variant => DrilldownMetric::Enrolled,
            Tally::Assigned if is_variant => DrilldownMetric::Opened,
            Tally::Labelled if is_variant => DrilldownMetric::Converted,
            Tally::FromSystem if is_variant => DrilldownMetric::BotResolved,
            Tally::Requeued if is_variant => DrilldownMetric::BotHandedOff,
            Tally::Opened => DrilldownMetric::Opened,
            Tally::Reopened => DrilldownMetric::Reopened,
            Tally::Closed => DrilldownMetric::Closed,
            Tally::Abandoned(_) => DrilldownMetric::Abandoned,
            Tally::Left => DrilldownMetric::Left,
            Tally::Unanswered => DrilldownMetric::Unanswered,
            Tally::Transferred => DrilldownMetric::Transferred,
            Tally::Requeued => DrilldownMetric::Requeued,
            Tally::FirstResponse(_) => DrilldownMetric::FirstResponse,
            Tally::Resolution(_) => DrilldownMetric::Resolution,
            Tally::Score(_, change) => return Some((DrilldownMetric::Rated, change < 0)),
            Tally::SlaBreached(target) => breach_of(target),
            _ => return None,
        };
        Some((metric, false))
    }
}

fn breach_of(target: SlaTarget) -> DrilldownMetric {
    match target {
        SlaTarget::FirstResponse => DrilldownMetric::FirstResponseBreached,
        SlaTarget::NextResponse => DrilldownMetric::NextResponseBreached,
    }
}

impl Shard {
    /// Records that the scope's session added a tally to a rollup, or subtracted it.
    pub(super) fn record_drilldown(
        &mut self,
        rows: &dyn Rows,
        (scope, at_ms): (Scope, u64),
        rollup: RollupKey,
        (tally, is_subtracted): (Tally, bool),
    ) -> Result<(), ApplyError> {
        let listed = tally.listed(rollup.kind).filter(|_| self.work.has(OldFeature::Drilldown));
        let (Some((metric, is_negative)), Some(session)) = (listed, scope.session) else { return Ok(()) };
        let key = (scope.site, Reverse(at_ms), session);
        let may_be_stored = at_ms <= self.drilldowns.stored_until_ms;
        let load = || {
            let stored: Option<DrilldownRow> =
                if may_be_stored { rows::read(rows, "drilldown", &keys::drilldown(key))? } else { None };
            Ok::<_, ApplyError>(Some(stored.unwrap_or_default()))
        };
        let Some(mut row) = self.drilldowns.table.hold(key, self.work.tick, load)? else { return Ok(()) };
        let (counts, count) = (&mut row.change().counts, (metric, rollup.kind, rollup.id));
        if !is_subtracted && !is_negative {
            counts.push(count);
        } else if let Some(at) = counts.iter().position(|known| *known == count) {
            counts.remove(at);
        }
        Ok(())
    }

    /// Whether the scope's session was closed at `at_ms` without being counted in this label's rollup.
    pub(super) fn was_closed_without(
        &self,
        rows: &dyn Rows,
        (scope, at_ms): (Scope, u64),
        label: RollupKey,
    ) -> Result<bool, ApplyError> {
        let Some(session) = scope.session.filter(|_| self.work.has(OldFeature::Drilldown)) else { return Ok(false) };
        let row = self.drilldown_row(rows, (scope.site, Reverse(at_ms), session))?;
        let is_closed_in = |kind: ReportKind, id: u128| row.counts.contains(&(DrilldownMetric::Closed, kind, id));
        Ok(is_closed_in(ReportKind::Site, 0) && !is_closed_in(label.kind, label.id))
    }

    pub(super) fn drilldown_row(&self, rows: &dyn Rows, key: DrilldownKey) -> Result<DrilldownRow, ApplyError> {
        match self.drilldowns.table.peek(&key) {
            Some(row) => Ok(row.clone()),
            None => Ok(rows::read(rows, "drilldown", &keys::drilldown(key))?.unwrap_or_default()),
        }
    }

    /// Deletes a limited number of a site's rows from before `before_ms`. Returns true if more may be left.
    pub(super) fn sweep_drilldowns(
        &mut self,
        rows: &dyn Rows,
        site: SiteId,
        before_ms: u64,
    ) -> Result<bool, ApplyError> {
        if !self.work.has(OldFeature::Drilldown) || before_ms == 0 {
            return Ok(false);
        }
        let first = (site, Reverse(before_ms - 1), SessionId(0));
        let unwritten = self.drilldowns.unwritten(first).filter(|(_, row)| !row.counts.is_empty());
        let mut old: Vec<DrilldownKey> = unwritten.take(ROLLUP_SWEEP_MAX).map(|(key, _)| *key).collect();
        let enough = old.len() + ROLLUP_SWEEP_MAX;
        rows.scan(&keys::drilldowns(site), Some(&keys::drilldown(first)), false, &mut |key, _| {
            old.extend(keys::read_drilldown(key).filter(|key| self.drilldowns.table.peek(key).is_none()));
            old.len() < enough
        })?;
        old.sort_unstable();
        old.truncate(ROLLUP_SWEEP_MAX);
        for key in &old {
            self.drilldowns.table.put(*key, self.work.tick, DrilldownRow::default());
        }
        Ok(old.len() == ROLLUP_SWEEP_MAX)
    }

    /// Copies the changes since the last checkpoint that affect a list. It reads no rows.
    pub fn drilldown_reader<'a>(&self, filter: &'a DrilldownFilter) -> DrilldownReader<'a> {
        let unwritten = self.drilldowns.unwritten((filter.site, Reverse(u64::MAX), SessionId(0)));
        DrilldownReader {
            filter,
            now_ms: filter.now_ms.max(self.work.clock_ms),
            unwritten: unwritten.map(|(key, row)| (*key, row.clone())).collect(),
            inbox: filter.metric.is_breach().then(|| self.inbox_reader(filter.site)),
        }
    }
}

/// What a list needs from a shard's memory. It is used with the rows of the same moment.
pub struct DrilldownReader<'a> {
    filter: &'a DrilldownFilter,
    now_ms: u64,
    unwritten: BTreeMap<DrilldownKey, DrilldownRow>,
    /// Only for breaches.
    inbox: Option<InboxReader>,
}

/// A page of the sessions that a figure counts, newest first.
#[derive(Debug, PartialEq, Eq)]
pub struct DrilldownPage {
    /// Each position has the inverted time of the count, and comes with how much it added to the figure.
    pub counts: Vec<(InboxPosition, u64)>,
    /// The position to continue after, or `None` on the last page. A page may be empty although more follow.
    pub next: Option<InboxPosition>,
}

impl DrilldownReader<'_> {
    /// Returns up to `limit` positions after `after`. Only a limited number of rows is scanned.
    /// # Errors
    /// `ApplyError` when rows cannot be read.
    pub fn page(
        &self,
        rows: &dyn Rows,
        after: Option<InboxPosition>,
        limit: usize,
    ) -> Result<DrilldownPage, ApplyError> {
        let filter = self.filter;
        let after = after.map(|after| (filter.site, Reverse(!after.ms), after.session));
        let (mut found, stopped) = self.scan(rows, after, limit)?;
        found.extend(self.unwritten.iter().map(|(key, row)| (*key, self.count(row))));
        if let Some(inbox) = &self.inbox {
            for (session, id, clock) in open_breaches(inbox, rows, filter.kind, self.now_ms)? {
                if self.matches((breach_of(clock.target), filter.kind, id)) {
                    *found.entry((filter.site, Reverse(clock.due_ms), session)).or_default() += 1;
                }
            }
        }
        // The list would have gaps after the row where the scan stopped.
        found.retain(|key, count| {
            let is_in_page = after.is_none_or(|after| *key > after) && stopped.is_none_or(|stopped| *key <= stopped);
            *count > 0 && is_in_page && (filter.from_ms..filter.to_ms).contains(&key.1.0)
        });
        let position = |(_, Reverse(at_ms), session): DrilldownKey| InboxPosition::new(0, !at_ms, session);
        let counts: Vec<_> = found.iter().take(limit).map(|(key, count)| (position(*key), *count)).collect();
        let next = if found.len() > limit { counts.last().map(|(last, _)| *last) } else { stopped.map(position) };
        Ok(DrilldownPage { counts, next })
    }

    /// Reads stored rows until it has more than `limit` matches. Also returns where it stopped, if it did so early.
    fn scan(
        &self,
        rows: &dyn Rows,
        after: Option<DrilldownKey>,
        limit: usize,
    ) -> Result<(BTreeMap<DrilldownKey, u64>, Option<DrilldownKey>), ApplyError> {
        let filter = self.filter;
        let newest = (filter.site, Reverse(filter.to_ms.saturating_sub(1)), SessionId(0));
        let first = keys::drilldown(after.map_or(newest, |after| after.max(newest)));
        let (mut found, mut scanned, mut stopped, mut failure) = (BTreeMap::new(), 0, None, None);
        rows.scan(&keys::drilldowns(filter.site), Some(&first), false, &mut |key, value| {
            let (Some(key), Ok(row)) = (keys::read_drilldown(key), rows::decode::<DrilldownRow>("drilldown", value))
            else {
                failure = Some(corrupt("drilldown", "a row cannot be read"));
                return false;
            };
            if key.1.0 < filter.from_ms {
                return false;
            }
            scanned += 1;
            let count = self.count(&row);
            if count > 0 && after != Some(key) && !self.unwritten.contains_key(&key) {
                found.insert(key, count);
            }
            if found.len() > limit || scanned >= DRILLDOWN_SCAN_MAX {
                stopped = Some(key);
            }
            stopped.is_none()
        })?;
        failure.map_or(Ok((found, stopped)), Err)
    }

    fn count(&self, row: &DrilldownRow) -> u64 {
        row.counts.iter().filter(|count| self.matches(**count)).count() as u64
    }

    fn matches(&self, (metric, kind, id): (DrilldownMetric, ReportKind, u128)) -> bool {
        let filter = self.filter;
        kind == filter.kind
            && (metric == filter.metric || (filter.metric == DrilldownMetric::Breached && metric.is_breach()))
            && requested_id(filter.id, filter.label.as_deref()).is_none_or(|requested| requested == id)
    }
}
