//! Keeps a summary of each conversation that is no longer its session's last one, or whose session was merged. The inbox
//! index has only the last conversation of each session, and exports need them all.
//! Invariant: from version 7, a conversation leaves the inbox index and gets a summary in the same command. The summary
//! holds nothing that the visitor wrote, and is deleted when the conversation's last event is erased.

use crate::apply::{Shard, Work};
use crate::inbox::entry::InboxEntry;
use crate::inbox::{InboxFilter, InboxOrder, InboxPage, InboxPosition};
use crate::limits::{INBOX_LINE_EVENTS_MAX, INBOX_SCAN_MAX};
use crate::outcome::ApplyError;
use crate::session::Session;
use crate::state::cache::{MemorySize, Table};
use crate::state::checkpointed::{Checkpoint, TableRow};
use crate::state::keys;
use crate::state::rows::{self, InboxRow, Rows};
use bincode::{Decode, Encode};
use proto::ids::{SessionId, SiteId};
use proto::log::command::{Event, EventBody};
use proto::model::action::Act;
use proto::model::ticket::SPAM;
use proto::peer::report::{ConversationSummary, ConversationTimes};
use proto::version::Feature;
use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};

/// The changes that are not written yet, by session and conversation.
pub(crate) type PastConversations = Table<(SessionId, u64), PastChange>;

/// The time of the last activity in milliseconds since 1970, the session and the conversation. The newest sorts first.
pub type PastPosition = (Reverse<u64>, SessionId, u64);

/// It is stored under its session, for erasures, and under its time, for lists. Added in version 7.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub struct PastConversationRow {
    pub(crate) site: SiteId,
    pub(crate) session: SessionId,
    pub(crate) conversation: u64,
    /// The seq of its close or its rating, whichever is later.
    pub(crate) last_seq: u64,
    /// Its row in the inbox index, without the visitor's details.
    pub(crate) entry: InboxEntry,
    pub(crate) times: Option<ConversationTimes>,
    pub(crate) is_spam: bool,
}

proto::frozen!(PastConversationRow = 219,);

impl PastConversationRow {
    fn position(&self) -> PastPosition {
        (Reverse(self.entry.row.last_ms), self.session, self.conversation)
    }
}

#[derive(Clone)]
pub(crate) struct PastChange {
    row: PastConversationRow,
    is_deleted: bool,
}

impl MemorySize for PastChange {
    fn bytes(&self) -> usize {
        size_of::<PastChange>() + self.row.entry.row.labels.iter().map(|label| 24 + label.len()).sum::<usize>()
    }

    fn is_droppable(&self) -> bool {
        true
    }
}

impl TableRow<(SessionId, u64)> for PastChange {
    const IS_EVICTABLE: bool = false;

    fn write(&mut self, (session, conversation): (SessionId, u64), checkpoint: &mut Checkpoint) {
        let row = (!self.is_deleted).then_some(&self.row);
        checkpoint.put(keys::past_conversation(session, conversation), row);
        checkpoint.put(keys::past_by_time(self.row.site, self.row.position()), row);
    }
}

impl Session {
    /// Summarizes the last conversation, if it is closed. Call this before it leaves the inbox index.
    pub(in crate::session) fn keep_last_conversation(&self, work: &mut Work) {
        if !work.has(Feature::PastConversations) || self.open.is_some() {
            return;
        }
        let Some(row) = self.inbox_row() else { return };
        let rating = self.rating.filter(|rating| rating.conversation == self.conversations);
        let row = InboxRow { score: rating.map_or(0, |rating| rating.score), search_text: String::new(), ..row };
        work.tallies.past.push(PastConversationRow {
            site: self.site,
            session: self.id,
            conversation: self.conversations,
            last_seq: 0,
            entry: self.entry_of(row),
            times: self.times(),
            is_spam: self.has_status(SPAM),
        });
    }

    /// The seq and the time of a conversation's last activity. Later events, such as a greeting, belong to the next
    /// visit.
    fn end_of(&self, rows: &dyn Rows, past: &PastConversationRow) -> Result<(u64, u64), ApplyError> {
        let is_end = |event: &Event| match event.body {
            EventBody::Closed { conversation, .. } | EventBody::Act { act: Act::Rate { conversation, .. }, .. } => {
                conversation == past.conversation
            }
            _ => false,
        };
        if let Some(end) = self.find_last(rows, self.id, self.log.head(), is_end)? {
            return Ok((end.seq, end.ts_ms));
        }
        // The events are erased, archived or far back. `closed_ms` is older if the conversation had no agent.
        let opened_ms = past.times.map_or(self.log.archived.last_ms(), |times| times.opened_ms);
        Ok((self.oldest_for_rules(), self.closed_ms.max(opened_ms)))
    }

    /// The comment of a conversation's rating, unless it is archived.
    pub(crate) fn comment_of(&self, rows: &dyn Rows, past: &PastConversationRow) -> Result<Option<String>, ApplyError> {
        if past.entry.row.score == 0 {
            return Ok(None);
        }
        let oldest = self.log.archived.last().max(self.erased).max(past.last_seq.saturating_sub(INBOX_LINE_EVENTS_MAX));
        let comment = |event: &Event| match &event.body {
            EventBody::Act { act: Act::Rate { conversation, comment, .. }, .. } => {
                (*conversation == past.conversation).then(|| comment.clone())
            }
            _ => None,
        };
        let rating = self.find_last_between(rows, self.id, oldest, past.last_seq, |event| comment(event).is_some())?;
        Ok(rating.as_deref().and_then(comment))
    }
}

impl Shard {
    /// Completes and stores the summaries of the current command.
    pub(crate) fn store_past_conversations(&mut self, rows: &dyn Rows) -> Result<(), ApplyError> {
        while let Some(mut row) = self.work.tallies.past.pop() {
            let found = self.with_session(rows, row.session, |session| (session.end_of(rows, &row), session.erased))?;
            let Some((end, erased)) = found else { continue };
            (row.last_seq, row.entry.row.last_ms) = end?;
            if row.last_seq > erased {
                self.change_past(row, false);
            }
        }
        Ok(())
    }

    /// Deletes the summaries of the conversations that ended at the seq `upto` or before.
    pub(in crate::session) fn erase_past_conversations(
        &mut self,
        rows: &dyn Rows,
        id: SessionId,
        upto: u64,
    ) -> Result<(), ApplyError> {
        if !self.work.has(Feature::PastConversations) {
            return Ok(());
        }
        let unwritten = self.past_conversations.range((id, 0)).take_while(|(key, _)| key.0 == id);
        let mut erased: Vec<_> = unwritten.map(|(_, change)| change.row.clone()).collect();
        scan(rows, &keys::past_conversations(id), None, |row| {
            let is_erased = row.last_seq <= upto;
            erased.push(row);
            is_erased
        })?;
        for row in erased.into_iter().filter(|row| row.last_seq <= upto) {
            self.change_past(row, true);
        }
        Ok(())
    }

    /// The labels of all conversations of these sessions. Those of other sites are ignored.
    /// # Errors
    /// `ApplyError` when rows cannot be read.
    pub fn labels_of(&self, rows: &dyn Rows, site: SiteId, ids: &[SessionId]) -> Result<BTreeSet<String>, ApplyError> {
        let mut labels = BTreeSet::new();
        for &id in ids {
            let last = self.with_session(rows, id, |session| (session.site == site).then(|| session.labels.clone()))?;
            let Some(last) = last.flatten() else { continue };
            let past = self.past_conversations_of(rows, id)?;
            labels.extend(past.into_values().flat_map(|past| past.entry.row.labels).chain(last));
        }
        Ok(labels)
    }

    /// The summary of one conversation. It has none if it has expired, or was followed by another one before version 7.
    pub(crate) fn past_conversation(
        &self,
        rows: &dyn Rows,
        id: SessionId,
        conversation: u64,
    ) -> Result<Option<PastConversationRow>, ApplyError> {
        if let Some(change) = self.past_conversations.peek(&(id, conversation)) {
            return Ok((!change.is_deleted).then(|| change.row.clone()));
        }
        rows::read(rows, "past conversation", &keys::past_conversation(id, conversation))
    }

    /// The summaries of a session by conversation. At most `INBOX_SCAN_MAX` stored ones are read.
    fn past_conversations_of(
        &self,
        rows: &dyn Rows,
        id: SessionId,
    ) -> Result<BTreeMap<u64, PastConversationRow>, ApplyError> {
        let mut past = BTreeMap::new();
        scan(rows, &keys::past_conversations(id), None, |row| {
            past.insert(row.conversation, row);
            past.len() < INBOX_SCAN_MAX
        })?;
        for (_, change) in self.past_conversations.range((id, 0)).take_while(|(key, _)| key.0 == id) {
            if change.is_deleted {
                past.remove(&change.row.conversation);
            } else {
                past.insert(change.row.conversation, change.row.clone());
            }
        }
        Ok(past)
    }

    fn change_past(&mut self, row: PastConversationRow, is_deleted: bool) {
        self.past_conversations.put((row.session, row.conversation), self.work.tick, PastChange { row, is_deleted });
    }

    /// Copies the site's changes since the last checkpoint. It reads no rows.
    pub fn past_conversation_reader(&self, site: SiteId) -> PastConversationReader {
        let changes = self.past_conversations.unwritten().filter(|(_, change)| change.row.site == site);
        let unwritten = changes.map(|(_, change)| (change.row.position(), change.clone())).collect();
        PastConversationReader { unwritten }
    }

    /// Adds what only the session has: the visitor's details and their comment. `None`: the session was deleted.
    /// # Errors
    /// `ApplyError` when rows cannot be read.
    pub fn describe_past_conversation(
        &self,
        rows: &dyn Rows,
        past: &PastConversationRow,
    ) -> Result<Option<ConversationSummary>, ApplyError> {
        let row = &past.entry.row;
        let describe = |session: &Session| -> Result<ConversationSummary, ApplyError> {
            Ok(ConversationSummary {
                session: past.session,
                conversation: past.conversation,
                state: row.standing,
                agent: row.agent,
                team: row.team.filter(|team| team.0 > 0),
                labels: row.labels.clone(),
                channel: row.channel.name().to_owned(),
                name: session.listed_name(),
                email: session.detail("email"),
                at_ms: row.last_ms,
                times: past.times,
                score: (row.score > 0).then_some(row.score),
                comment: session.comment_of(rows, past)?,
                is_spam: past.is_spam,
                // A merged thread never begins another conversation.
                is_merged: false,
            })
        };
        self.with_session(rows, past.session, describe)?.transpose()
    }
}

/// What a list of past conversations needs from a shard's memory. It is used with the rows of the same moment.
pub struct PastConversationReader {
    unwritten: BTreeMap<PastPosition, PastChange>,
}

impl PastConversationReader {
    /// Returns up to `limit` conversations after `after`, newest first, and the position to continue after. Only a
    /// limited number of rows is scanned, so a page may be empty although more follow.
    /// # Errors
    /// `ApplyError` when rows cannot be read.
    pub fn page(
        &self,
        rows: &dyn Rows,
        filter: &InboxFilter,
        after: Option<PastPosition>,
        limit: usize,
    ) -> Result<(Vec<PastConversationRow>, Option<PastPosition>), ApplyError> {
        let newest = (Reverse(filter.to_ms.unwrap_or(u64::MAX)), SessionId(0), 0);
        let first = keys::past_by_time(filter.reader.site(), after.map_or(newest, |after| after.max(newest)));
        let is_wanted = |row: &PastConversationRow| Some(row.position()) > after && filter.matches(&row.entry);
        let mut found = Vec::new();
        let mut scanned = 0;
        let mut stopped = None;
        scan(rows, &keys::past_of_site(filter.reader.site()), Some(&first), |row| {
            let position = row.position();
            if filter.from_ms.is_some_and(|from_ms| row.entry.row.last_ms < from_ms) {
                return false;
            }
            scanned += 1;
            if is_wanted(&row) && !self.unwritten.contains_key(&position) {
                found.push(row);
            }
            stopped = (found.len() >= limit || scanned >= INBOX_SCAN_MAX).then_some(position);
            stopped.is_none()
        })?;
        let unwritten = self.unwritten.values().filter(|change| !change.is_deleted && is_wanted(&change.row));
        found.extend(unwritten.map(|change| change.row.clone()));
        // The list would have gaps after the row where the scan stopped.
        found.retain(|row| stopped.is_none_or(|stopped| row.position() <= stopped));
        found.sort_by_key(PastConversationRow::position);
        if found.len() > limit {
            found.truncate(limit);
            stopped = found.last().map(PastConversationRow::position);
        }
        Ok((found, stopped))
    }

    /// Like `page`, with the positions that these conversations have in a list of the inbox.
    /// # Errors
    /// `ApplyError` when rows cannot be read.
    pub fn inbox_page(
        &self,
        rows: &dyn Rows,
        filter: &InboxFilter,
        order: InboxOrder,
        after: Option<InboxPosition>,
        limit: usize,
    ) -> Result<InboxPage, ApplyError> {
        let group = order.last_group();
        let position = |(Reverse(ms), session, conversation): PastPosition| InboxPosition {
            group,
            ms: !ms,
            session,
            earlier: Some(conversation),
        };
        let after = after.filter(|after| after.group >= group);
        let after = after.map(|after| (Reverse(!after.ms), after.session, after.earlier.unwrap_or(0)));
        let (found, next) = self.page(rows, filter, after, limit)?;
        let positions = found.iter().map(|row| position(row.position())).collect();
        Ok(InboxPage { positions, next: next.map(position), open: 0 })
    }
}

/// Visits stored rows until `visit` returns false.
fn scan(
    rows: &dyn Rows,
    prefix: &[u8],
    first: Option<&[u8]>,
    mut visit: impl FnMut(PastConversationRow) -> bool,
) -> Result<(), ApplyError> {
    let mut failure = None;
    rows.scan(prefix, first, false, &mut |_, value| match rows::decode("past conversation", value) {
        Ok(row) => visit(row),
        Err(error) => {
            failure = Some(error);
            false
        }
    })?;
    failure.map_or(Ok(()), Err)
}
