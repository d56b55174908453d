//! Builds the summary that a list shows for a conversation: the visitor, the last message, and what is pending. It does
//! not read the archive, so archived messages are not shown.

use super::{InboxFilter, InboxPosition};
use crate::apply::{Shard, Work};
use crate::limits::{INBOX_LINE_EVENTS, INBOX_LINE_EVENTS_MAX, INBOX_TEXT_CHARS, INBOX_UNREAD_MAX};
use crate::outcome::ApplyError;
use crate::session::Session;
use crate::session::automatic::AutomaticText;
use crate::session::log::event_log::event_bytes;
use crate::session::log::history::{self, HistoryRange};
use crate::session::log::notes::refused_reply_text;
use crate::session::tickets::past_conversations::PastConversationRow;
use crate::session::tickets::turn::Turn;
use crate::state::rows::{InboxRow, Rows};
use proto::client::InboxLine;
use proto::ids::{AgentId, SessionId, SiteId};
use proto::log::command::{DetailName, Event, EventBody, Party};
use proto::model::action::{Act, Whose};
use proto::model::reader::Reader;
use proto::model::ticket::SPAM;
use proto::peer::search::{SaidBy, Standing};
use std::collections::BTreeMap;
use std::sync::Arc;

/// Approximate limits on the event bytes that are read per batch and per conversation.
const PAGE_BYTES: usize = 32 << 10;
const BYTES_MAX: usize = 512 << 10;

/// What a list shows of a conversation in addition to its `InboxLine`.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct ListDetails {
    pub mailbox: Option<String>,
    /// The agent who closed it. `None` if anyone else did, or if the close is not among the latest events.
    pub resolved_by: Option<AgentId>,
    /// If the last message is an email that was stored late, when its mailbox received it, in milliseconds since 1970.
    pub received_ms: Option<u64>,
}

/// A row of a list that also has the earlier conversations of a session.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ListedConversation {
    pub line: InboxLine,
    /// The seq of the conversation's last event.
    pub last_seq: u64,
}

/// The messages from before a sign-in that a summary lacks. They stay in the anonymous session, usually on another
/// shard.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct EarlierMessages {
    /// The anonymous session, and its last seq.
    pub session: SessionId,
    pub upto: u64,
    needs_agent: bool,
    /// Whether no agent has read or replied since the sign-in.
    is_unread: bool,
    own_unread: u64,
    /// The summary keeps its own last message unless the earlier one is at least this recent.
    own_last_ms: u64,
}

impl EarlierMessages {
    /// Completes a summary from the anonymous session's newest events, oldest first, which agents have read up to the
    /// seq `agent_read`.
    pub fn add_to(self, line: &mut InboxLine, events: &[Event], agent_read: u64) {
        let mut last = LastMessage {
            needs_agent: self.needs_agent,
            is_counting: self.is_unread,
            unread: self.own_unread,
            ..LastMessage::default()
        };
        events.iter().rev().for_each(|event| last.add(event, agent_read));
        line.unread = line.unread.max(last.unread);
        if last.from.is_some() && last.at_ms >= self.own_last_ms {
            line.by = last.said_by();
            line.author = last.author();
            line.text = last.text;
            line.message_ms = Some(last.at_ms);
        }
    }
}

impl Shard {
    /// # Errors
    /// `ApplyError` when rows cannot be read.
    pub(crate) fn list_details(&self, rows: &dyn Rows, id: SessionId) -> Result<ListDetails, ApplyError> {
        let details = |session: &Session| -> Result<ListDetails, ApplyError> {
            let mailbox = session.mailbox().map(str::to_owned);
            let is_closed = session.open.is_none();
            let events = if is_closed || mailbox.is_some() { latest_events(rows, id, session)? } else { Vec::new() };
            let resolved_by = resolver(&events).filter(|_| is_closed);
            Ok(ListDetails { mailbox, resolved_by, received_ms: late_email_ms(&events) })
        };
        Ok(self.with_session(rows, id, details)?.transpose()?.unwrap_or_default())
    }

    /// Describes the conversation at a position that the filter has selected, or returns `None` if the list omits it.
    /// A filter that names the closed state lists what reports count as resolved: no spam, merged tickets or side
    /// conversations.
    /// # Errors
    /// `ApplyError` when rows cannot be read.
    pub fn listed_conversation(
        &self,
        rows: &dyn Rows,
        position: InboxPosition,
        filter: &InboxFilter,
    ) -> Result<Option<ListedConversation>, ApplyError> {
        let id = position.session;
        let only_resolved = filter.standings.contains(&Standing::Closed);
        if let Some(conversation) = position.earlier {
            let past = self.past_conversation(rows, id, conversation)?.filter(|past| !(only_resolved && past.is_spam));
            return past.map_or(Ok(None), |past| self.earlier_conversation(rows, &past));
        }
        let describe = |session: &Session| -> Result<Option<ListedConversation>, ApplyError> {
            let Some(mut row) = session.listed_row() else { return Ok(None) };
            // A session keeps its last rating, which belongs to an earlier conversation's row if the list has one. A
            // search for a visitor has none, because only sessions have the visitor's details.
            let rated = session.rating.map(|rating| rating.conversation);
            if let Some(rated) = rated.filter(|rated| *rated < session.conversations)
                && filter.search_terms.is_empty()
                && self.past_conversation(rows, id, rated)?.is_some()
            {
                row.score = 0;
            }
            let is_discarded = row.standing == Standing::Closed
                && (session.has_status(SPAM) || session.is_side() || session.merge_target().is_some());
            let entry = session.entry_of(row);
            if !filter.matches(&entry) || (only_resolved && is_discarded) {
                return Ok(None);
            }
            let line = line(&self.work, rows, id, session, entry.row)?;
            Ok(Some(ListedConversation { line, last_seq: session.log.head() }))
        };
        self.with_visible_session(rows, filter.reader, id, describe)?.unwrap_or(Ok(None))
    }

    fn earlier_conversation(
        &self,
        rows: &dyn Rows,
        past: &PastConversationRow,
    ) -> Result<Option<ListedConversation>, ApplyError> {
        let describe = |session: &Session| -> Result<ListedConversation, ApplyError> {
            let last = LastMessage::up_to(rows, past.session, session, past.last_seq, false)?;
            let line = InboxLine {
                conversation: past.conversation,
                comment: session.comment_of(rows, past)?.filter(|comment| !comment.is_empty()),
                unread: 0,
                snoozed_until_ms: None,
                sla: None,
                left_ms: None,
                ..line_with(&self.work, past.session, session, past.entry.row.clone(), last)
            };
            Ok(ListedConversation { line, last_seq: past.last_seq })
        };
        self.with_session(rows, past.session, describe)?.transpose()
    }

    /// Returns a conversation's summary for lists, or `None` if the session is not in any list.
    /// # Errors
    /// `ApplyError` when rows cannot be read.
    pub(crate) fn inbox_summary(&self, rows: &dyn Rows, id: SessionId) -> Result<Option<InboxLine>, ApplyError> {
        let line =
            |session: &Session| session.listed_row().map(|row| line(&self.work, rows, id, session, row)).transpose();
        self.with_session(rows, id, line)?.unwrap_or(Ok(None))
    }

    /// Returns the summary of any visible session, even if the visitor has not written yet. Returns `None` if the
    /// session does not exist or was merged into another one.
    /// # Errors
    /// `ApplyError` when rows cannot be read.
    pub fn session_summary(
        &self,
        rows: &dyn Rows,
        reader: impl Into<Reader>,
        id: SessionId,
    ) -> Result<Option<InboxLine>, ApplyError> {
        let line = |session: &Session| {
            session
                .merged_into
                .is_none()
                .then(|| line(&self.work, rows, id, session, session.current_row()))
                .transpose()
        };
        self.with_visible_session(rows, reader.into(), id, line)?.unwrap_or(Ok(None))
    }

    /// Returns what a session's summary lacks because its visitor has signed in, if anything.
    /// # Errors
    /// `ApplyError` when rows cannot be read.
    pub fn earlier_messages(&self, rows: &dyn Rows, id: SessionId) -> Result<Option<EarlierMessages>, ApplyError> {
        let find = |session: &Session| -> Result<Option<EarlierMessages>, ApplyError> {
            if session.merged.is_empty() {
                return Ok(None);
            }
            let last = LastMessage::of(rows, id, session, needs_agent(session.current_row().standing))?;
            Ok(last.earlier.map(|earlier| EarlierMessages {
                own_unread: last.unread,
                own_last_ms: earlier.own_last_ms.max(last.at_ms),
                ..earlier
            }))
        };
        self.with_session(rows, id, find)?.unwrap_or(Ok(None))
    }

    /// Whether a session of the site matches these search terms.
    /// # Errors
    /// `ApplyError` when rows cannot be read.
    pub fn matches_search(
        &self,
        rows: &dyn Rows,
        site: SiteId,
        id: SessionId,
        terms: &[String],
    ) -> Result<bool, ApplyError> {
        let matches =
            |session: &Session| session.site == site && super::has_terms(&session.current_row().search_text, terms);
        Ok(self.with_session(rows, id, matches)? == Some(true))
    }
}

fn line(
    work: &Work,
    rows: &dyn Rows,
    id: SessionId,
    session: &Session,
    row: InboxRow,
) -> Result<InboxLine, ApplyError> {
    let last = LastMessage::of(rows, id, session, needs_agent(row.standing))?;
    Ok(line_with(work, id, session, row, last))
}

fn line_with(work: &Work, id: SessionId, session: &Session, row: InboxRow, last: LastMessage) -> InboxLine {
    let unread = last.unread_or_marked(session);
    InboxLine {
        session: id,
        visitor: session.visitor,
        state: row.standing,
        conversation: session.conversations,
        agent: row.agent,
        // Team 0 means all agents and is not shown as a team.
        team: row.team.filter(|team| team.0 > 0),
        labels: row.labels,
        channel: row.channel.name().to_owned(),
        name: session.listed_name(),
        email: session.detail("email"),
        identified: session.is_identified(),
        by: last.said_by(),
        author: last.author(),
        text: last.text,
        at_ms: row.last_ms,
        waits_since_ms: (row.waiting_since_ms > 0).then_some(row.waiting_since_ms),
        unread,
        score: (row.score > 0).then_some(row.score),
        comment: last.comment,
        snoozed_until_ms: session.open.and_then(|open| open.snoozed).map(|snoozed| snoozed.until_ms),
        sla: session.open.and_then(|_| session.sla_clock(work)),
        left_ms: session.open.and(session.stats.departure()).map(|mark| mark.left_ms),
        message_ms: last.from.map(|_| last.at_ms),
    }
}

/// Whether the summary of a session, as it is stored, has unread messages.
pub(super) fn is_stored_unread(rows: &dyn Rows, id: SessionId, standing: Standing) -> Result<bool, ApplyError> {
    let Some(session) = Session::load(rows, id)? else { return Ok(false) };
    Ok(LastMessage::of(rows, id, &session, needs_agent(standing))?.unread_or_marked(&session) > 0)
}

fn needs_agent(standing: Standing) -> bool {
    !matches!(standing, Standing::Closed | Standing::Bot)
}

fn latest_events(rows: &dyn Rows, id: SessionId, session: &Session) -> Result<Vec<Arc<Event>>, ApplyError> {
    let log = &session.log;
    let readable = log.head().saturating_sub(log.archived.last().max(session.erased));
    let limit = INBOX_LINE_EVENTS.min(usize::try_from(readable).unwrap_or(usize::MAX));
    if limit == 0 {
        return Ok(Vec::new());
    }
    Ok(history::read(rows, id, log, HistoryRange::Before(log.head() + 1), limit, PAGE_BYTES)?.events)
}

/// An email's headers follow its messages. Automatic texts do not count, as in a list's preview.
fn late_email_ms(events: &[Arc<Event>]) -> Option<u64> {
    for event in events.iter().rev() {
        match &event.body {
            EventBody::Headers(email) => {
                return Some(email.headers.date_ms(event.ts_ms)).filter(|date_ms| *date_ms < event.ts_ms);
            }
            body @ EventBody::Message { .. } if AutomaticText::of(body).is_none() => return None,
            _ => {}
        }
    }
    None
}

fn resolver(events: &[Arc<Event>]) -> Option<AgentId> {
    let closed_by = events.iter().rev().find_map(|event| match &event.body {
        EventBody::Closed { by, .. } => Some(*by),
        _ => None,
    });
    match closed_by {
        Some(Party::Agent(agent)) => Some(agent),
        _ => None,
    }
}

impl Session {
    pub(crate) fn listed_name(&self) -> Option<String> {
        self.customer_name().cloned().or_else(|| self.detail("name"))
    }

    /// Looks up a detail of the visitor. Attributes, which are verified or set by agents, take precedence over page
    /// facts.
    pub(crate) fn detail(&self, name: &str) -> Option<String> {
        let reported = || self.about.facts.iter().find(|(fact, _)| fact == name).map(|(_, value)| value);
        let linked = |kind: fn(String) -> DetailName| match self.origins.linked_details() {
            [] => None,
            _ => self.linked_detail(&kind(name.to_owned())),
        };
        let attribute = self.stored_detail(name).or_else(|| linked(DetailName::Attribute));
        attribute.or_else(reported).or_else(|| linked(DetailName::Fact)).filter(|value| !value.is_empty()).cloned()
    }

    /// A detail that an agent or the site set, or that the visitor confirmed.
    pub(crate) fn stored_detail(&self, name: &str) -> Option<&String> {
        self.attributes.iter().find(|row| row.whose == Whose::Visitor && row.name == name).map(|row| &row.value)
    }
}

/// The last message of a session, and other values derived from its latest events.
#[derive(Default)]
struct LastMessage {
    text: String,
    from: Option<Party>,
    at_ms: u64,
    unread: u64,
    comment: Option<String>,
    earlier: Option<EarlierMessages>,
    /// If set, automatic texts are skipped, so that the list shows what the agent has to answer.
    needs_agent: bool,
    is_counting: bool,
    is_rated: bool,
    edits: BTreeMap<u64, String>,
}

impl LastMessage {
    fn of(rows: &dyn Rows, id: SessionId, session: &Session, needs_agent: bool) -> Result<LastMessage, ApplyError> {
        LastMessage::up_to(rows, id, session, session.log.head(), needs_agent)
    }

    /// Reads backward from `last_seq` until it has found the last message and all unread ones.
    fn up_to(
        rows: &dyn Rows,
        id: SessionId,
        session: &Session,
        last_seq: u64,
        needs_agent: bool,
    ) -> Result<LastMessage, ApplyError> {
        let log = &session.log;
        let oldest = log.archived.last().max(session.erased).max(last_seq.saturating_sub(INBOX_LINE_EVENTS_MAX));
        // Staff may have read and answered a ticket in a mail program.
        let is_answered = session.about.channel.has_tickets() && session.turn() == Turn::Theirs;
        let mut found = LastMessage { needs_agent, is_counting: needs_agent && !is_answered, ..LastMessage::default() };
        let moved = session.link.open_thread().map_or(&[][..], |open| open.moved.as_slice());
        let mut next = last_seq;
        let mut bytes = 0;
        while next > oldest && bytes < BYTES_MAX && found.is_incomplete() {
            let limit = INBOX_LINE_EVENTS.min(usize::try_from(next - oldest).unwrap_or(usize::MAX));
            let page = history::read(rows, id, log, HistoryRange::Before(next + 1), limit, PAGE_BYTES)?;
            next = page.events.first().map_or(0, |event| event.seq - 1);
            for event in page.events.iter().rev() {
                bytes += event_bytes(event);
                if !moved.iter().any(|email| (email.of..=email.last).contains(&event.seq)) {
                    found.add(event, session.agent_cursor.read);
                }
            }
        }
        Ok(found)
    }

    fn unread_or_marked(&self, session: &Session) -> u64 {
        self.unread.max(u64::from(self.needs_agent && session.is_marked_unread()))
    }

    fn is_incomplete(&self) -> bool {
        self.from.is_none() || self.is_counting
    }

    /// Takes the next older event. Agents have read up to the seq `agent_read`.
    fn add(&mut self, event: &Event, agent_read: u64) {
        self.is_counting &= event.seq > agent_read && self.unread < INBOX_UNREAD_MAX;
        // A recalled reply has answered nothing.
        if matches!(event.body.message_author(), Some(Party::Agent(_))) && !crate::archive::is_message(&event.body) {
            return;
        }
        let (from, text): (Party, &str) = match &event.body {
            EventBody::Message { from, text, attachments, .. } if text.is_empty() => {
                (*from, attachments.first().map_or("", |file| file.name.as_str()))
            }
            EventBody::Message { from, text, .. } => (*from, text),
            EventBody::Encrypted(sent) if !sent.envelope.note => (sent.from, sent.envelope.placeholder()),
            EventBody::Act { from, act: Act::Ask { text, .. }, .. } => (*from, text),
            EventBody::Act { act: Act::Edit { seq, text }, .. } => {
                self.edits.entry(*seq).or_insert_with(|| text.clone());
                return;
            }
            EventBody::Act { act: Act::Rate { comment, .. }, .. } if !self.is_rated => {
                self.is_rated = true;
                self.comment = Some(comment.clone()).filter(|text| !text.is_empty());
                return;
            }
            EventBody::Act { act: Act::Merge { session, upto }, .. } if self.earlier.is_none() => {
                self.earlier = self.is_incomplete().then_some(EarlierMessages {
                    session: *session,
                    upto: *upto,
                    needs_agent: self.needs_agent,
                    is_unread: self.is_counting,
                    own_unread: 0,
                    own_last_ms: if self.from.is_some() { u64::MAX } else { 0 },
                });
                return;
            }
            body => match refused_reply_text(body) {
                Some(text) => (Party::Visitor, text),
                None => return,
            },
        };
        // An agent who replies has read the earlier messages.
        self.is_counting &= !matches!(from, Party::Agent(_));
        self.unread += u64::from(self.is_counting && from == Party::Visitor);
        if self.from.is_none() && !(self.needs_agent && AutomaticText::of(&event.body).is_some()) {
            let words: Vec<_> = self.edits.get(&event.seq).map_or(text, String::as_str).split_whitespace().collect();
            self.text = words.join(" ").chars().take(INBOX_TEXT_CHARS).collect();
            self.from = Some(from);
            self.at_ms = event.ts_ms;
        }
    }

    fn said_by(&self) -> Option<SaidBy> {
        self.from.map(|from| match from {
            Party::Visitor => SaidBy::Visitor,
            Party::Agent(_) => SaidBy::Agent,
            Party::System | Party::Bot(_) => SaidBy::System,
        })
    }

    fn author(&self) -> Option<AgentId> {
        match self.from {
            Some(Party::Agent(agent)) => Some(agent),
            _ => None,
        }
    }
}
