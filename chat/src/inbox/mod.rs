//! Lists a site's conversations. The lists are served from an index that holds every field that filters need, so their
//! cost does not grow with the number of closed conversations.
//! Invariant: a page equals the result of scanning every session.

/// The rows of the index.
pub(crate) mod index;
/// Builds the summary that a list shows for a conversation.
mod line;
pub(crate) mod open_rows;
mod sla;

use crate::apply::Shard;
use crate::limits::INBOX_SCAN_MAX;
use crate::outcome::ApplyError;
use crate::reports::tenure::Tenure;
use crate::state::keys::{self, Dated};
use crate::state::rows::{self, InboxRow, Rows, StatsRow};
use crate::text::{folded_with_whole_numbers, is_same};
use open_rows::OpenRows;
use proto::ids::{AgentId, SessionId, SiteId, TeamId};
use proto::model::desk::Channel;
use proto::model::sla::SiteSla;
use proto::peer::search::Standing;
use std::collections::BTreeMap;

/// Selects conversations. A filter that is empty or `None` matches everything.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct InboxFilter {
    pub site: SiteId,
    pub standings: Vec<Standing>,
    /// Lists customers who never had a conversation instead. Their state is closed.
    pub contacts: bool,
    /// The agent who has the conversation, or had it last.
    pub agent: Option<AgentId>,
    pub team: Option<TeamId>,
    pub label: Option<String>,
    pub channel: Option<Channel>,
    /// The inclusive range of the visitor's last rating.
    pub rating: Option<(u8, u8)>,
    /// The last change must be at or after `from_ms` and before `to_ms`, both in milliseconds since 1970.
    pub from_ms: Option<u64>,
    pub to_ms: Option<u64>,
    /// Each term must occur in the visitor's details. Case, accents and digit grouping are ignored.
    pub search_terms: Vec<String>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum InboxOrder {
    /// Sorts by most recent activity.
    Activity,
    /// Sorts by the longest wait for a reply, then by activity.
    Wait,
}

/// The position of a conversation in a list, ascending from the top. It is the same on every replica.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub struct InboxPosition {
    /// Group 0 comes before group 1.
    pub group: u8,
    /// Milliseconds since 1970. The bits are inverted when the newest sorts first.
    pub ms: u64,
    pub session: SessionId,
}

/// A page of a list, in display order.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct InboxPage {
    pub positions: Vec<InboxPosition>,
    /// The position to continue after, or `None` on the last page. A page may be short or even empty although more
    /// pages follow.
    pub next: Option<InboxPosition>,
    /// The number of conversations in the whole list that are not closed.
    pub open: u64,
}

/// The number of conversations with this state, agent, team and channel. Closed ones are not counted.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct InboxCount {
    pub standing: Standing,
    pub agent: Option<AgentId>,
    pub team: Option<TeamId>,
    pub channel: Channel,
    pub count: u64,
}

fn has_terms(search_text: &str, terms: &[String]) -> bool {
    if terms.is_empty() {
        return true;
    }
    let search_text = folded_with_whole_numbers(search_text);
    terms.iter().all(|word| search_text.contains(&folded_with_whole_numbers(word)))
}

impl InboxFilter {
    /// Selects all conversations of a site.
    pub fn all(site: SiteId) -> InboxFilter {
        InboxFilter {
            site,
            standings: Vec::new(),
            contacts: false,
            agent: None,
            team: None,
            label: None,
            channel: None,
            rating: None,
            from_ms: None,
            to_ms: None,
            search_terms: Vec::new(),
        }
    }

    fn includes(&self, standing: Standing) -> bool {
        self.standings.is_empty() || self.standings.contains(&standing)
    }

    fn includes_open(&self) -> bool {
        let has_open = self.standings.iter().any(|standing| *standing != Standing::Closed);
        !self.contacts && (self.standings.is_empty() || has_open)
    }

    fn matches_visitor(&self, search_text: &str) -> bool {
        has_terms(search_text, &self.search_terms)
    }

    fn matches(&self, row: &InboxRow) -> bool {
        self.includes(row.standing)
            && self.agent.is_none_or(|agent| row.agent == Some(agent))
            && self.team.is_none_or(|team| row.team == Some(team))
            && self.label.as_ref().is_none_or(|label| row.labels.iter().any(|known| is_same(known, label)))
            && self.channel.is_none_or(|channel| row.channel == channel)
            && self.rating.is_none_or(|(low, high)| row.score > 0 && (low..=high).contains(&row.score))
            && self.from_ms.is_none_or(|from_ms| row.last_ms >= from_ms)
            && self.to_ms.is_none_or(|to_ms| row.last_ms < to_ms)
            && self.matches_visitor(&row.search_text)
    }
}

impl InboxOrder {
    /// The group of conversations in which no visitor is waiting for a reply.
    fn last_group(self) -> u8 {
        match self {
            InboxOrder::Activity => 0,
            InboxOrder::Wait => 1,
        }
    }

    fn position(self, session: SessionId, row: &InboxRow) -> InboxPosition {
        if self == InboxOrder::Wait && row.waiting_since_ms > 0 {
            return InboxPosition { group: 0, ms: row.waiting_since_ms, session };
        }
        InboxPosition { group: self.last_group(), ms: !row.last_ms, session }
    }
}

/// Index entries that are newer in memory than in rows. `None` means that the session is no longer in any list.
type UnflushedEntries = BTreeMap<SessionId, Option<InboxRow>>;

/// What a site's lists need from a shard's memory. Together with the rows of the same moment, it answers queries while
/// the shard applies further commands.
pub struct InboxReader {
    site: SiteId,
    stored_open: OpenRows,
    conversations: UnflushedEntries,
    contacts: UnflushedEntries,
    sla: Option<SiteSla>,
    /// The counters that are newer in memory than in rows. Empty without an SLA.
    stats: BTreeMap<SessionId, (StatsRow, Option<Tenure>)>,
}

impl Shard {
    /// True if lists can be read: version 2 is active, and the index is complete.
    pub fn has_inbox(&self) -> bool {
        self.inbox_index.is_complete()
    }

    /// Copies the site's changes since the last checkpoint. It reads no rows.
    pub fn inbox_reader(&self, site: SiteId) -> InboxReader {
        let sla = self.work.sla(site).cloned();
        let (mut conversations, mut contacts, mut stats) = (BTreeMap::new(), BTreeMap::new(), BTreeMap::new());
        for (id, session) in self.sessions.unwritten().filter(|(_, session)| session.site == site) {
            conversations.insert(*id, session.inbox_row());
            contacts.insert(*id, session.is_listed_contact(self.work.version).then(|| session.current_row()));
            if sla.is_some() {
                stats.insert(*id, (*session.stats.row(), session.stats.tenure()));
            }
        }
        InboxReader { site, stored_open: self.read_cache.open_rows.clone(), conversations, contacts, sla, stats }
    }
}

impl InboxReader {
    /// Visits every conversation of a site that is not closed.
    fn for_each_open(&self, rows: &dyn Rows, visit: &mut dyn FnMut(SessionId, &InboxRow)) -> Result<(), ApplyError> {
        let unwritten = &self.conversations;
        self.stored_open.for_each(rows, self.site, |session, row| {
            if !unwritten.contains_key(&session) {
                visit(session, row);
            }
        })?;
        for (session, row) in unwritten {
            if let Some(row) = row.as_ref().filter(|row| row.standing != Standing::Closed) {
                visit(*session, row);
            }
        }
        Ok(())
    }

    /// Returns up to `limit` conversations after `after`. Only a limited number of closed conversations is scanned.
    /// The filter must be for the reader's site.
    /// # Errors
    /// `ApplyError` when rows cannot be read.
    pub fn page(
        &self,
        rows: &dyn Rows,
        filter: &InboxFilter,
        order: InboxOrder,
        after: Option<InboxPosition>,
        limit: usize,
    ) -> Result<InboxPage, ApplyError> {
        let unwritten = if filter.contacts { &self.contacts } else { &self.conversations };
        let mut positions: Vec<InboxPosition> = Vec::new();
        let mut open = 0;
        if filter.includes_open() {
            self.for_each_open(rows, &mut |session, row| {
                if filter.matches(row) {
                    open += 1;
                    positions.push(order.position(session, row));
                }
            })?;
        }
        let mut stopped = None;
        if filter.includes(Standing::Closed) {
            let closed = unwritten.iter().filter_map(|(session, row)| Some((*session, row.as_ref()?)));
            let closed = closed.filter(|(_, row)| row.standing == Standing::Closed && filter.matches(row));
            positions.extend(closed.map(|(session, row)| order.position(session, row)));
            stopped = scan_closed_rows(rows, filter, order, after, (limit, unwritten), &mut positions)?;
        }
        positions.retain(|position| after.is_none_or(|after| *position > after));
        // Drop everything after the row where the scan stopped, because the list would have gaps there.
        positions.retain(|position| stopped.is_none_or(|stopped| *position <= stopped));
        positions.sort_unstable();
        let next = if positions.len() > limit { positions.get(limit.saturating_sub(1)).copied() } else { stopped };
        positions.truncate(limit);
        Ok(InboxPage { positions, next, open })
    }

    /// A site's open conversations, each with the time of its last change, in milliseconds since 1970.
    /// # Errors
    /// `ApplyError` when rows cannot be read.
    pub fn open_sessions(&self, rows: &dyn Rows) -> Result<Vec<(SessionId, u64)>, ApplyError> {
        let mut open = Vec::new();
        self.for_each_open(rows, &mut |session, row| open.push((session, row.last_ms)))?;
        Ok(open)
    }

    /// Counts a site's open conversations by state, agent, team and channel.
    /// # Errors
    /// `ApplyError` when rows cannot be read.
    pub fn counts(&self, rows: &dyn Rows) -> Result<Vec<InboxCount>, ApplyError> {
        let mut counts = BTreeMap::new();
        self.for_each_open(rows, &mut |_, row| {
            let InboxRow { standing, agent, team, channel, .. } = *row;
            let zero = InboxCount { standing, agent, team, channel, count: 0 };
            counts.entry((standing as u8, agent, team, channel)).or_insert(zero).count += 1;
        })?;
        Ok(counts.into_values().collect())
    }
}

/// Adds closed conversations after `after` until it has found one more than `limit`. Returns where the scan stopped, or
/// `None` if it reached the end.
fn scan_closed_rows(
    rows: &dyn Rows,
    filter: &InboxFilter,
    order: InboxOrder,
    after: Option<InboxPosition>,
    (limit, unwritten): (usize, &UnflushedEntries),
    positions: &mut Vec<InboxPosition>,
) -> Result<Option<InboxPosition>, ApplyError> {
    let section = if filter.contacts { Dated::Contact } else { Dated::Closed };
    let after = after.filter(|after| after.group == order.last_group());
    let newest_ms = filter.to_ms.map(|to_ms| to_ms.saturating_sub(1)).into_iter();
    let newest_ms = newest_ms.chain(after.map(|after| !after.ms)).min();
    let from = newest_ms.map(|ms| {
        let session = after.filter(|after| !after.ms == ms).map_or(SessionId(0), |after| after.session);
        keys::inbox_dated(filter.site, section, ms, session)
    });
    let (mut found, mut scanned, mut stopped, mut failure) = (0, 0, None, None);
    rows.scan(&keys::inbox_dated_all(filter.site, section), from.as_deref(), false, &mut |key, value| {
        let (Some(session), Ok(row)) = (keys::last_session(key), rows::decode::<InboxRow>("inbox", value)) else {
            failure = Some(rows::corrupt("inbox", "a closed conversation cannot be read"));
            return false;
        };
        if filter.from_ms.is_some_and(|from_ms| row.last_ms < from_ms) {
            return false;
        }
        let position = order.position(session, &row);
        scanned += 1;
        if after != Some(position) && !unwritten.contains_key(&session) && filter.matches(&row) {
            positions.push(position);
            found += 1;
        }
        if found > limit || scanned >= INBOX_SCAN_MAX {
            stopped = Some(position);
        }
        stopped.is_none()
    })?;
    failure.map_or(Ok(stopped), Err)
}
