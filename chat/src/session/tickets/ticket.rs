//! Sets a conversation's ticket fields: its priority, its status (waiting for the customer, or spam) and its unread
//! flag.
//! Invariant: a waiting conversation is snoozed and spam is closed, each by the command that sets the status. Waking
//! or reopening clears the status.

use crate::apply::{Shard, Work};
use crate::limits::{PRECONDITION_SCAN_MAX, SNOOZE_MS_MAX};
use crate::outcome::{ApplyError, Rejection, Reply};
use crate::session::actions::Author;
use crate::session::log::history::{self, HistoryRange};
use crate::session::tickets::turn::Turn;
use crate::session::{self, Session};
use crate::state::rows::{Rows, SessionRow};
use proto::ids::{SessionId, SiteId};
use proto::log::command::{EventBody, Mail, Party};
use proto::model::action::{Act, Whose};
use proto::model::desk::Channel;
use proto::model::reader::Reader;
use proto::model::ticket::{PRIORITY, Priority, SPAM, STATUS, TicketChange, UNDELIVERED, UNREAD, WAITING};

/// The device name on the events that record a change of a ticket field.
pub(in crate::session) const DEVICE: &str = "ticket";
/// The attribute in which the email channel stores the subject.
pub(super) const SUBJECT: &str = "subject";

/// The ticket fields and the subject of a session's open or last conversation.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Ticket {
    pub conversation: u64,
    pub subject: Option<String>,
    pub priority: Priority,
    pub is_waiting: bool,
    pub is_spam: bool,
    pub is_unread: bool,
    /// The recipient of an agent's message that failed.
    pub undelivered: Option<String>,
    pub turn: Turn,
    pub is_side: bool,
    pub linked: Vec<SessionId>,
    /// The session in which this conversation continues.
    pub merge_target: Option<SessionId>,
    pub merge_sources: Vec<SessionId>,
    /// The addresses of those besides the customer who wait for an answer.
    pub awaiting: Vec<String>,
    /// Whether it is a live chat whose visitor is gone.
    pub has_left: bool,
    /// Whether the visitor wants no emails about missed messages.
    pub is_unsubscribed: bool,
}

impl Shard {
    /// Returns `None` if the session is neither in the site's conversation lists nor merged into another one.
    /// # Errors
    /// `ApplyError` when rows cannot be read.
    pub fn ticket(
        &self,
        rows: &dyn Rows,
        reader: impl Into<Reader>,
        id: SessionId,
    ) -> Result<Option<Ticket>, ApplyError> {
        let is_unsubscribed = self.emails.settings(rows, id)?.preferences.unsubscribed;
        let ticket = |session: &Session| {
            // A merged session has left the lists, but its number must still lead somewhere.
            let has_moved = session.merged_into.is_some() && session.conversations > 0 && !session.is_forgotten();
            (has_moved || session.inbox_row().is_some()).then(|| Ticket {
                conversation: session.conversations,
                subject: session.subject().map(str::to_owned),
                priority: session.priority(),
                is_waiting: session.has_status(WAITING),
                is_spam: session.has_status(SPAM),
                turn: session.turn(),
                is_side: session.is_side(),
                linked: session.linked_sessions(),
                merge_target: session.merge_target().or(session.merged_into.filter(|_| session.open.is_none())),
                merge_sources: session.merge_sources().iter().map(|source| source.session).collect(),
                awaiting: session.awaiting(),
                has_left: session.has_left(),
                is_unsubscribed,
                is_unread: session.is_marked_unread(),
                undelivered: session.undelivered().map(str::to_owned),
            })
        };
        Ok(self.with_visible_session(rows, reader.into(), id, ticket)?.flatten())
    }

    /// Applies `Command::Ticket`.
    pub(crate) fn mark(
        &mut self,
        rows: &dyn Rows,
        id: SessionId,
        (site, by): (SiteId, Party),
        open: Option<u64>,
        change: TicketChange,
    ) -> Result<Reply, ApplyError> {
        let work = &mut self.work;
        let Some(mut guard) = session::hold(&mut self.sessions, rows, id, work.tick)? else {
            return Ok(Reply::Rejected(Rejection::UnknownSession));
        };
        let author = Author { party: by, site: Some(site), now_ms: work.clock_ms, version: work.version };
        if let Some(refusal) = guard.check_site(author) {
            return Ok(Reply::Rejected(refusal));
        }
        let (name, value) = change.attribute();
        let is_not_spam = change == TicketChange::Spam(false) && !guard.has_status(SPAM);
        if is_not_spam || guard.mark_value(name) == value {
            return Ok(Reply::Done);
        }
        if let Some(refusal) = guard.check_mark(rows, id, author, open, change)? {
            return Ok(Reply::Rejected(refusal));
        }
        let session = guard.change();
        session.log_mark_by(work, by, name, value);
        let Some(conversation) = open else { return Ok(Reply::Done) };
        match change {
            // The desk ignores this while the conversation is snoozed or with a bot. Its next request has the priority.
            TicketChange::Priority(_) => {
                let request = Box::new(session.base_routing_request(work, None));
                work.mail(Mail::Reroute { site, session: id, conversation, request, team: None });
            }
            TicketChange::Wait { .. } => {
                let until_ms = work.clock_ms + SNOOZE_MS_MAX;
                session.log_act(id, work, by, Act::Snooze { conversation, until_ms });
                session.wait_for_customer(work);
                session.snooze(id, work, &mut self.timers, until_ms);
            }
            TicketChange::Spam(true) => {
                work.mail(Mail::Discarded { site, session: id, conversation });
                drop(guard);
                self.close(rows, id, by, String::new())?;
            }
            TicketChange::Spam(false) | TicketChange::Unread(_) => {}
        }
        Ok(Reply::Done)
    }
}

impl Session {
    pub(in crate::session) fn subject(&self) -> Option<&str> {
        // The first line of an email's reply address is its subject.
        let link = self.link.get().filter(|_| self.about.channel == Channel::EMAIL);
        let subject = self.conversation_attribute(SUBJECT).or_else(|| link?.to.thread.lines().next());
        subject.filter(|subject| !subject.is_empty())
    }

    /// Any agent may set the priority. The other fields follow the rules of snoozing and closing.
    fn check_mark(
        &self,
        rows: &dyn Rows,
        id: SessionId,
        author: Author,
        open: Option<u64>,
        change: TicketChange,
    ) -> Result<Option<Rejection>, ApplyError> {
        let belongs_to_other = self.open.is_some_and(|open| {
            author.party != Party::System && open.current_or_snoozing_agent().map(Party::Agent) != Some(author.party)
        });
        Ok(match (change, open) {
            _ if self.conversations == 0 => Some(Rejection::ConversationClosed),
            _ if self.open.map(|open| open.number) != open => Some(Rejection::Changed),
            (TicketChange::Priority(_), _) => None,
            (TicketChange::Wait { .. } | TicketChange::Unread(_), None) => Some(Rejection::ConversationClosed),
            (TicketChange::Wait { seen }, Some(conversation)) => {
                let snooze = Act::Snooze { conversation, until_ms: author.now_ms + SNOOZE_MS_MAX };
                match self.check_act(rows, id, author, &snooze)? {
                    None => self.may_have_visitor_message(rows, id, seen)?.then_some(Rejection::Changed),
                    refusal => refusal,
                }
            }
            (TicketChange::Spam(_) | TicketChange::Unread(_), _) => belongs_to_other.then_some(Rejection::NotYours),
        })
    }

    /// Whether the visitor wrote after event `seen`. Also true if that event is too old to check.
    pub(in crate::session) fn may_have_visitor_message(
        &self,
        rows: &dyn Rows,
        id: SessionId,
        seen: u64,
    ) -> Result<bool, ApplyError> {
        self.may_have_event(rows, id, seen, |body| body.message_author() == Some(Party::Visitor))
    }

    /// Whether a matching event follows event `seen`. Also true if that event is too old to check.
    pub(in crate::session) fn may_have_event(
        &self,
        rows: &dyn Rows,
        id: SessionId,
        seen: u64,
        matches: impl Fn(&EventBody) -> bool,
    ) -> Result<bool, ApplyError> {
        let head = self.log.head();
        if seen >= head {
            return Ok(false);
        }
        if seen < self.log.archived.last() || head - seen > PRECONDITION_SCAN_MAX {
            return Ok(true);
        }
        let page = history::read(rows, id, &self.log, HistoryRange::After(seen), usize::MAX, usize::MAX)?;
        Ok(page.events.iter().any(|event| matches(&event.body)))
    }

    /// Sets or removes a mark, with an event.
    pub(in crate::session) fn log_mark(&mut self, work: &mut Work, name: &str, value: Option<&str>) {
        self.log_mark_by(work, Party::System, name, value);
    }

    fn log_mark_by(&mut self, work: &mut Work, by: Party, name: &str, value: Option<&str>) {
        let value = value.map(str::to_owned);
        let act = Act::Attribute { whose: Whose::Conversation, name: name.to_owned(), value: value.clone() };
        self.log_act(self.id, work, by, act);
        self.set_mark(name, value);
    }

    pub(crate) fn log_act(&mut self, id: SessionId, work: &mut Work, from: Party, act: Act) {
        let body = EventBody::Act { from, device: DEVICE.into(), n: 0, cid: "".into(), act };
        let event = self.log.append(work.clock_ms, body);
        work.event(self.site, id, event);
    }
}

impl SessionRow {
    pub(crate) fn priority(&self) -> Priority {
        Priority::from_attribute(self.mark_value(PRIORITY))
    }

    pub(crate) fn has_status(&self, status: &str) -> bool {
        self.mark_value(STATUS) == Some(status)
    }

    pub(crate) fn is_marked_unread(&self) -> bool {
        self.mark_value(UNREAD).is_some()
    }

    pub(crate) fn undelivered(&self) -> Option<&str> {
        self.mark_value(UNDELIVERED)
    }

    fn conversation_attribute(&self, name: &str) -> Option<&str> {
        let row = self.attributes.iter().find(|row| row.whose == Whose::Conversation && row.name == name);
        row.map(|row| row.value.as_str())
    }
}
