//! Groups and sorts a site's stored open conversations, so that a page or a count does not visit each of them. The first
//! reader after a checkpoint does this work for all others.
//! Invariant: everything here is derived from stored rows only. Readers add the changes that are in memory.

use super::entry::InboxEntry;
use super::line::is_stored_unread;
use super::{InboxOrder, InboxPosition};
use crate::outcome::ApplyError;
use crate::reports::tenure;
use crate::state::rows::{Rows, StatsRow};
use crate::text::folded_without_separators;
use proto::client::{SlaClock, SlaCounts, SlaState};
use proto::ids::{AgentId, SessionId, TeamId};
use proto::model::desk::Channel;
use proto::model::sla::SiteSla;
use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, OnceLock, PoisonError};

pub(super) struct OpenRow {
    pub session: SessionId,
    pub entry: InboxEntry,
    /// Set by the first reader that needs the conversation's deadline.
    pub stats: OnceLock<StatsRow>,
    /// Set by the first reader that counts unread conversations.
    pub unread: OnceLock<bool>,
    /// Set by the first search for a customer.
    pub folded_text: OnceLock<Box<str>>,
}

pub(super) struct SiteRows {
    /// Ascending by session.
    pub rows: Vec<Arc<OpenRow>>,
    groups: OnceLock<Vec<Group>>,
    deadlines: Mutex<Option<Arc<Deadlines>>>,
}

/// The state, agent, team, channel and mailbox of a conversation.
pub(super) type CountKey<'a> = (u8, Option<AgentId>, Option<TeamId>, Channel, Option<&'a str>);

/// The conversations that have the same [`CountKey`], and that all wait for the customer or all do not.
pub(super) struct Group {
    /// Never empty.
    pub rows: Vec<Arc<OpenRow>>,
    by_activity: OnceLock<Vec<InboxPosition>>,
    by_wait: OnceLock<Vec<InboxPosition>>,
}

/// The deadlines of a site's rows under one SLA.
pub(super) struct Deadlines {
    sla: Option<SiteSla>,
    /// For each group, its positions in [`InboxOrder::Due`].
    pub by_group: Vec<Vec<InboxPosition>>,
    by_warning: Vec<SlaClock>,
    by_due: Vec<SlaClock>,
}

impl SiteRows {
    pub(super) fn new(mut rows: Vec<Arc<OpenRow>>) -> Arc<SiteRows> {
        // The stable sort is fast for rows that are almost in order.
        rows.sort_by_key(|row| row.session);
        Arc::new(SiteRows { rows, groups: OnceLock::new(), deadlines: Mutex::new(None) })
    }

    pub(super) fn get(&self, session: SessionId) -> Option<&OpenRow> {
        let at = self.rows.binary_search_by_key(&session, |row| row.session).ok()?;
        Some(&*self.rows[at])
    }

    pub(super) fn groups(&self) -> &[Group] {
        self.groups.get_or_init(|| {
            let mut groups: BTreeMap<(CountKey<'_>, bool), Vec<Arc<OpenRow>>> = BTreeMap::new();
            for row in &self.rows {
                let key = (row.entry.count_key(), row.entry.is_waiting_for_customer);
                groups.entry(key).or_default().push(Arc::clone(row));
            }
            let group = |rows| Group { rows, by_activity: OnceLock::new(), by_wait: OnceLock::new() };
            groups.into_values().map(group).collect()
        })
    }

    pub(super) fn deadlines(&self, rows: &dyn Rows, sla: Option<&SiteSla>) -> Result<Arc<Deadlines>, ApplyError> {
        let known = self.deadlines.lock().unwrap_or_else(PoisonError::into_inner).clone();
        if let Some(known) = known.filter(|known| known.sla.as_ref() == sla) {
            return Ok(known);
        }
        let mut by_group = Vec::new();
        let mut by_due = Vec::new();
        for group in self.groups() {
            let mut positions = Vec::with_capacity(group.rows.len());
            for row in &group.rows {
                let clock = row.clock(rows, sla)?;
                positions.push(InboxOrder::Due.position_with(clock, row.session, &row.entry.row));
                by_due.extend(clock);
            }
            positions.sort_unstable();
            by_group.push(positions);
        }
        by_due.sort_unstable_by_key(|clock| clock.due_ms);
        let mut by_warning = by_due.clone();
        by_warning.sort_by_key(|clock| clock.warn_ms);
        let found = Arc::new(Deadlines { sla: sla.cloned(), by_group, by_warning, by_due });
        *self.deadlines.lock().unwrap_or_else(PoisonError::into_inner) = Some(Arc::clone(&found));
        Ok(found)
    }
}

impl Group {
    /// Any of its entries.
    pub(super) fn entry(&self) -> &InboxEntry {
        &self.rows[0].entry
    }

    /// Its positions, ascending. For [`InboxOrder::Due`], use [`Deadlines`] instead.
    pub(super) fn positions(&self, order: InboxOrder) -> &[InboxPosition] {
        let sorted = if order == InboxOrder::Activity { &self.by_activity } else { &self.by_wait };
        sorted.get_or_init(|| {
            let mut positions: Vec<_> =
                self.rows.iter().map(|row| order.position(row.session, &row.entry.row)).collect();
            positions.sort_unstable();
            positions
        })
    }
}

impl Deadlines {
    pub(super) fn counts(&self, now_ms: u64) -> SlaCounts {
        let count = |clocks: &[SlaClock], state| clocks.partition_point(|clock| clock.is_in(state, now_ms)) as u64;
        SlaCounts {
            at_risk: count(&self.by_warning, SlaState::AtRisk),
            breached: count(&self.by_due, SlaState::Breached),
        }
    }
}

impl OpenRow {
    /// The visitor's details, in the form that search terms are compared with.
    pub(super) fn folded_text(&self) -> &str {
        self.folded_text.get_or_init(|| folded_without_separators(&self.entry.row.search_text).into())
    }

    pub(super) fn is_unread(&self, rows: &dyn Rows) -> Result<bool, ApplyError> {
        if let Some(&known) = self.unread.get() {
            return Ok(known);
        }
        let found = is_stored_unread(rows, self.session, self.entry.row.standing)?;
        Ok(*self.unread.get_or_init(|| found))
    }

    /// The deadlines of its next reply, according to the stored counters.
    pub(super) fn clock(&self, rows: &dyn Rows, sla: Option<&SiteSla>) -> Result<Option<SlaClock>, ApplyError> {
        let Some(sla) = sla.filter(|_| self.entry.may_be_due()) else { return Ok(None) };
        let stats = match self.stats.get() {
            Some(stats) => stats,
            None => {
                let (stats, _, _) = tenure::read_stats(rows, self.session)?;
                self.stats.get_or_init(|| stats)
            }
        };
        Ok(stats.sla_clock(sla, self.entry.row.team, self.entry.row.channel))
    }
}
