//! Lists a site's conversations. The lists are served from an index that holds every field that filters need, so their
//! cost does not grow with the number of closed conversations. Open ones are kept grouped and sorted.
//! Invariant: a page equals the result of scanning every session.

pub(crate) mod entry;
/// The rows of the index.
pub(crate) mod index;
/// Builds the summary that a list shows for a conversation.
pub(crate) mod line;
pub(crate) mod open_rows;
mod site_rows;
mod sla;
pub(crate) mod summaries;
mod summary;

use crate::access::Guarded;
use crate::apply::Shard;
use crate::limits::INBOX_SCAN_MAX;
use crate::outcome::ApplyError;
use crate::reports::tenure::Tenure;
use crate::state::keys::DatedKey;
use crate::state::rows::{InboxRow, Rows, StatsRow};
use crate::text::{folded_without_separators, is_same};
use entry::InboxEntry;
use open_rows::OpenRows;
use proto::client::SlaClock;
use proto::ids::{AgentId, SessionId, SiteId, TeamId};
use proto::model::desk::Channel;
use proto::model::reader::Reader;
use proto::model::sla::SiteSla;
use proto::peer::search::Standing;
use site_rows::{CountKey, OpenRow, SiteRows};
use std::collections::BTreeMap;
use std::ops::ControlFlow;
use summaries::Scanner;

/// Selects conversations. A filter that is empty or `None` matches everything.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct InboxFilter {
    /// Selects the site, and what the reader may see of it.
    pub reader: Reader,
    pub standings: Vec<Standing>,
    /// Lists customers who never had a conversation instead. Their state is closed.
    pub contacts: bool,
    /// The agent who has the conversation, or had it last.
    pub agent: Option<AgentId>,
    pub team: Option<TeamId>,
    pub label: Option<String>,
    pub channel: Option<Channel>,
    /// The name of an email channel's account.
    pub mailbox: Option<String>,
    /// Lists only the snoozed conversations that wait for the customer.
    pub waiting_for_customer: bool,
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
    /// Sorts by the time at which a reply is due, then like `Wait`.
    Due,
}

/// The position of a conversation in a list, ascending from the top. It is the same on every replica.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub struct InboxPosition {
    /// Lower groups come first.
    pub group: u8,
    /// Milliseconds since 1970. The bits are inverted when the newest sorts first.
    pub ms: u64,
    pub session: SessionId,
    /// The number of an earlier conversation of the session, or `None` for its last one.
    pub earlier: Option<u64>,
}

impl InboxPosition {
    /// The position of a session's last conversation.
    pub fn new(group: u8, ms: u64, session: SessionId) -> InboxPosition {
        InboxPosition { group, ms, session, earlier: None }
    }

    /// Whether this is a contact that `CustomerChange::ListLast` has moved to the end.
    pub fn is_listed_last(self) -> bool {
        self.ms == u64::MAX
    }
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

/// The number of conversations with this state, agent, team, channel and mailbox. Closed ones are not counted.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct InboxCount {
    pub standing: Standing,
    pub agent: Option<AgentId>,
    pub team: Option<TeamId>,
    pub channel: Channel,
    pub mailbox: Option<String>,
    pub count: u64,
    /// How many of them wait for the customer.
    pub waiting_for_customer: u64,
}

fn has_terms(search_text: &str, terms: &[String]) -> bool {
    terms.is_empty() || has_folded_terms(&folded_without_separators(search_text), &folded_terms(terms))
}

fn folded_terms(terms: &[String]) -> Vec<String> {
    terms.iter().map(|term| folded_without_separators(term)).collect()
}

fn has_folded_terms(folded_text: &str, folded_terms: &[String]) -> bool {
    folded_terms.iter().all(|term| folded_text.contains(term.as_str()))
}

impl InboxFilter {
    /// Selects all conversations that a reader may see.
    pub fn all(reader: impl Into<Reader>) -> InboxFilter {
        InboxFilter {
            reader: reader.into(),
            standings: Vec::new(),
            contacts: false,
            agent: None,
            team: None,
            label: None,
            channel: None,
            mailbox: None,
            waiting_for_customer: false,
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

    /// The filter without the fields in which the conversations of a group of open ones can differ.
    fn for_groups(&self) -> InboxFilter {
        InboxFilter { label: None, rating: None, from_ms: None, to_ms: None, ..self.without_terms() }
    }

    fn without_terms(&self) -> InboxFilter {
        InboxFilter { search_terms: Vec::new(), ..self.clone() }
    }

    /// Whether it matches all or none of the conversations in each group of open ones.
    fn selects_groups(&self) -> bool {
        *self == self.for_groups()
    }

    fn matches_visitor(&self, search_text: &str) -> bool {
        has_terms(search_text, &self.search_terms)
    }

    pub(crate) fn matches(&self, entry: &InboxEntry) -> bool {
        let Some(entry) = Guarded::listed(self.reader.site(), entry).open(&self.reader) else { return false };
        (self.mailbox.is_none() || self.mailbox == entry.mailbox)
            && (!self.waiting_for_customer || entry.is_waiting_for_customer)
            && self.matches_row(&entry.row)
    }

    fn matches_row(&self, row: &InboxRow) -> bool {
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
    pub(crate) fn last_group(self) -> u8 {
        match self {
            InboxOrder::Activity => 0,
            InboxOrder::Wait => 1,
            InboxOrder::Due => 2,
        }
    }

    /// The position of an open conversation whose next reply may have deadlines.
    fn position_with(self, clock: Option<SlaClock>, session: SessionId, row: &InboxRow) -> InboxPosition {
        match clock.filter(|_| self == InboxOrder::Due) {
            Some(clock) => InboxPosition::new(0, clock.due_ms, session),
            None => self.position(session, row),
        }
    }

    /// The position of a conversation without a due time.
    fn position(self, session: SessionId, row: &InboxRow) -> InboxPosition {
        if self != InboxOrder::Activity && row.waiting_since_ms > 0 {
            return InboxPosition::new(self.last_group() - 1, row.waiting_since_ms, session);
        }
        InboxPosition::new(self.last_group(), !row.last_ms, session)
    }
}

/// Index entries that are newer in memory than in rows. `None` means that the session is no longer in any list.
type UnflushedEntries = BTreeMap<SessionId, Option<InboxEntry>>;

/// What a site's lists need from a shard's memory. Together with the rows of the same moment, it answers queries while
/// the shard applies further commands.
pub struct InboxReader {
    site: SiteId,
    stored_open: OpenRows,
    stored_dated: Scanner,
    conversations: UnflushedEntries,
    contacts: UnflushedEntries,
    sla: Option<SiteSla>,
    /// The counters that are newer in memory than in rows. Empty without an SLA.
    stats: BTreeMap<SessionId, (StatsRow, Option<Tenure>)>,
}

#[derive(Clone, Copy)]
struct OpenConversation<'a> {
    session: SessionId,
    entry: &'a InboxEntry,
    /// `None` if the session has changed in memory.
    stored: Option<&'a OpenRow>,
}

impl Shard {
    /// Copies the site's changes since the last checkpoint. It reads no rows.
    pub fn inbox_reader(&self, site: SiteId) -> InboxReader {
        let sla = self.work.sla(site).cloned();
        let (mut conversations, mut contacts, mut stats) = (BTreeMap::new(), BTreeMap::new(), BTreeMap::new());
        for (id, session) in self.sessions.unwritten().filter(|(_, session)| session.site == site) {
            conversations.insert(*id, session.listed_row().map(|row| session.entry_of(row)));
            contacts.insert(
                *id,
                session.is_listed_contact(self.work.version).then(|| session.entry_of(session.current_row())),
            );
            if sla.is_some() {
                stats.insert(*id, (*session.stats.row(), session.stats.tenure()));
            }
        }
        let stored_open = self.read_cache.open_rows.clone();
        let stored_dated = self.read_cache.summaries.scanner();
        InboxReader { site, stored_open, stored_dated, conversations, contacts, sla, stats }
    }
}

impl InboxReader {
    /// Visits every conversation of a site that is not closed.
    fn for_each_open(
        &self,
        rows: &dyn Rows,
        visit: &mut dyn FnMut(OpenConversation<'_>) -> Result<(), ApplyError>,
    ) -> Result<(), ApplyError> {
        let stored = self.stored_open.of_site(rows, self.site)?;
        for row in stored.rows.iter().filter(|row| !self.conversations.contains_key(&row.session)) {
            visit(OpenConversation { session: row.session, entry: &row.entry, stored: Some(row.as_ref()) })?;
        }
        self.unwritten_open().try_for_each(visit)
    }

    /// Visits the open conversations that match the filter, in no order. It skips whole groups, and folds each stored
    /// text only once, because that costs far more than comparing it.
    fn for_each_match(
        &self,
        rows: &dyn Rows,
        filter: &InboxFilter,
        visit: &mut dyn FnMut(OpenConversation<'_>) -> Result<(), ApplyError>,
    ) -> Result<(), ApplyError> {
        let terms = folded_terms(&filter.search_terms);
        let without_terms = filter.without_terms();
        let for_groups = filter.for_groups();
        let stored = self.stored_open.of_site(rows, self.site)?;
        let groups = stored.groups().iter().filter(|group| for_groups.matches(group.entry()));
        for row in groups.flat_map(|group| &group.rows) {
            if (terms.is_empty() || has_folded_terms(row.folded_text(), &terms))
                && without_terms.matches(&row.entry)
                && !self.conversations.contains_key(&row.session)
            {
                visit(OpenConversation { session: row.session, entry: &row.entry, stored: Some(row.as_ref()) })?;
            }
        }
        self.unwritten_open().filter(|open| filter.matches(open.entry)).try_for_each(visit)
    }

    /// The conversations that are not closed, and that have changed in memory.
    fn unwritten_open(&self) -> impl Iterator<Item = OpenConversation<'_>> {
        self.conversations.iter().filter_map(|(&session, entry)| {
            let entry = entry.as_ref().filter(|entry| entry.row.standing != Standing::Closed)?;
            Some(OpenConversation { session, entry, stored: None })
        })
    }

    /// The stored rows whose sessions have changed in memory.
    fn outdated<'a>(&'a self, stored: &'a SiteRows) -> impl Iterator<Item = &'a OpenRow> {
        self.conversations.keys().filter_map(move |session| stored.get(*session))
    }

    /// Returns positions that include the first `limit + 1` open matches after `after`, and the number of all open
    /// matches.
    fn open_positions(
        &self,
        rows: &dyn Rows,
        filter: &InboxFilter,
        order: InboxOrder,
        after: Option<InboxPosition>,
        limit: usize,
    ) -> Result<(Vec<InboxPosition>, usize), ApplyError> {
        let mut positions = Vec::new();
        let mut add = |open: OpenConversation<'_>| -> Result<(), ApplyError> {
            let clock = if order == InboxOrder::Due { self.clock_of(rows, open)? } else { None };
            positions.push(order.position_with(clock, open.session, &open.entry.row));
            Ok(())
        };
        if !filter.selects_groups() {
            self.for_each_match(rows, filter, &mut add)?;
            let count = positions.len();
            return Ok((positions, count));
        }
        self.unwritten_open().filter(|open| filter.matches(open.entry)).try_for_each(add)?;
        let mut count = positions.len();
        let stored = self.stored_open.of_site(rows, self.site)?;
        let deadlines = (order == InboxOrder::Due).then(|| stored.deadlines(rows, self.sla.as_ref())).transpose()?;
        for (at, group) in stored.groups().iter().enumerate().filter(|(_, group)| filter.matches(group.entry())) {
            let sorted = match &deadlines {
                Some(deadlines) => deadlines.by_group[at].as_slice(),
                None => group.positions(order),
            };
            let rest = &sorted[sorted.partition_point(|position| Some(*position) <= after)..];
            let current = rest.iter().filter(|position| !self.conversations.contains_key(&position.session));
            positions.extend(current.take(limit.saturating_add(1)));
            count += sorted.len();
        }
        count -= self.outdated(&stored).filter(|row| filter.matches(&row.entry)).count();
        Ok((positions, count))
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
        let (mut positions, open) = if filter.includes_open() {
            self.open_positions(rows, filter, order, after, limit)?
        } else {
            (Vec::new(), 0)
        };
        let mut stopped = None;
        if filter.includes(Standing::Closed) {
            let closed = unwritten.iter().filter_map(|(session, entry)| Some((*session, entry.as_ref()?)));
            let closed = closed.filter(|(_, entry)| entry.row.standing == Standing::Closed && filter.matches(entry));
            positions.extend(closed.map(|(session, entry)| order.position(session, &entry.row)));
            stopped = self.scan_closed_rows(rows, filter, order, after, (limit, unwritten), &mut positions)?;
        }
        positions.retain(|position| after.is_none_or(|after| *position > after));
        // Drop everything after the row where the scan stopped, because the list would have gaps there.
        positions.retain(|position| stopped.is_none_or(|stopped| *position <= stopped));
        if positions.len() > limit {
            positions.select_nth_unstable(limit);
            positions.truncate(limit + 1);
        }
        positions.sort_unstable();
        let next = if positions.len() > limit { positions.get(limit.saturating_sub(1)).copied() } else { stopped };
        positions.truncate(limit);
        Ok(InboxPage { positions, next, open: open as u64 })
    }

    /// Counts the stored open matches that have unread messages. It also returns the matches that have changed in
    /// memory, for which the caller must read [`Shard::inbox_summary`].
    /// # Errors
    /// `ApplyError` when rows cannot be read.
    pub fn stored_unread(&self, rows: &dyn Rows, filter: &InboxFilter) -> Result<(u64, Vec<SessionId>), ApplyError> {
        let mut count = 0;
        let mut changed = Vec::new();
        self.for_each_match(rows, filter, &mut |open| {
            match open.stored {
                Some(stored) => count += u64::from(stored.is_unread(rows)?),
                None => changed.push(open.session),
            }
            Ok(())
        })?;
        Ok((count, changed))
    }

    /// A site's open conversations, each with the time of its last change, in milliseconds since 1970.
    /// # Errors
    /// `ApplyError` when rows cannot be read.
    pub fn open_sessions(&self, rows: &dyn Rows) -> Result<Vec<(SessionId, u64)>, ApplyError> {
        let mut found = Vec::new();
        self.for_each_open(rows, &mut |open| {
            found.push((open.session, open.entry.row.last_ms));
            Ok(())
        })?;
        Ok(found)
    }

    /// Counts the open conversations that everyone in the site may see, by state, agent, team, channel and mailbox.
    /// # Errors
    /// `ApplyError` when rows cannot be read.
    pub fn counts(&self, rows: &dyn Rows) -> Result<Vec<InboxCount>, ApplyError> {
        let stored = self.stored_open.of_site(rows, self.site)?;
        let groups = stored.groups().iter().map(|group| (group.entry(), group.rows.len() as i64));
        let added = self.unwritten_open().map(|open| (open.entry, 1));
        let removed = self.outdated(&stored).map(|row| (&row.entry, -1));
        let mut counts: BTreeMap<CountKey<'_>, InboxCount> = BTreeMap::new();
        let shared = InboxFilter::all(self.site);
        for (entry, change) in groups.chain(added).chain(removed).filter(|(entry, _)| shared.matches(entry)) {
            let InboxRow { standing, agent, team, channel, .. } = entry.row;
            let zero = || {
                let mailbox = entry.mailbox.clone();
                InboxCount { standing, agent, team, channel, mailbox, count: 0, waiting_for_customer: 0 }
            };
            let counted = counts.entry(entry.count_key()).or_insert_with(zero);
            counted.count = counted.count.saturating_add_signed(change);
            if entry.is_waiting_for_customer {
                counted.waiting_for_customer = counted.waiting_for_customer.saturating_add_signed(change);
            }
        }
        let counts: Vec<InboxCount> = counts.into_values().filter(|counted| counted.count > 0).collect();
        Ok(counts)
    }

    /// Adds closed conversations after `after` until it has found one more than `limit`. Returns where the scan
    /// stopped, or `None` if it reached the end.
    fn scan_closed_rows(
        &self,
        rows: &dyn Rows,
        filter: &InboxFilter,
        order: InboxOrder,
        after: Option<InboxPosition>,
        (limit, unwritten): (usize, &UnflushedEntries),
        positions: &mut Vec<InboxPosition>,
    ) -> Result<Option<InboxPosition>, ApplyError> {
        let after = after.filter(|after| after.group == order.last_group());
        let newest = filter.to_ms.map(|to_ms| DatedKey::new(to_ms.saturating_sub(1), SessionId(0)));
        let from = newest.max(after.map(|after| DatedKey::new(!after.ms, after.session))).unwrap_or(DatedKey::FIRST);
        let mut found = 0;
        let mut scanned = 0;
        let mut stopped = None;
        let mut unknown_mailboxes = Vec::new();
        self.stored_dated.scan(rows, filter, from, &mut |session, stored| {
            if filter.from_ms.is_some_and(|from_ms| stored.entry.row.last_ms < from_ms) {
                return ControlFlow::Break(());
            }
            let position = order.position(session, &stored.entry.row);
            scanned += 1;
            let is_new = after != Some(position) && !unwritten.contains_key(&session);
            let lacks_mailbox = stored.is_incomplete && filter.mailbox.is_some();
            if is_new && filter.matches(&stored.entry) {
                positions.push(position);
                found += 1;
            } else if is_new && lacks_mailbox && filter.matches_row(&stored.entry.row) {
                unknown_mailboxes.push((position, stored));
                found += 1;
            }
            if found <= limit && scanned < INBOX_SCAN_MAX {
                return ControlFlow::Continue(());
            }
            stopped = Some(position);
            ControlFlow::Break(())
        })?;
        for (position, stored) in unknown_mailboxes {
            if filter.matches(&stored.complete(rows, position.session)?) {
                positions.push(position);
            }
        }
        Ok(stopped)
    }
}
