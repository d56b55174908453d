//! What a list shows of a conversation: the visitor, the last message, and what waits. It does not read the archive, so archived messages are not
//! shown.

use crate::apply::Shard;
use crate::limits::{INBOX_LINE_EVENTS, INBOX_TEXT_CHARS};
use crate::outcome::ApplyError;
use crate::session::Session;
use crate::session::history::{self, HistoryRange};
use crate::state::rows::{InboxRow, Rows};
use proto::client::InboxLine;
use proto::ids::{SessionId, SiteId};
use proto::log::command::{Event, EventBody, Party};
use proto::model::action::{Act, Whose};
use proto::peer::search::{SaidBy, Standing};
use std::collections::BTreeMap;
use std::sync::Arc;

/// About how many bytes of events are read for one conversation.
const BYTES_MAX: usize = 32 << 10;

impl Shard {
    /// A conversation as lists show it; `None`: the session is in no list.
    /// # Errors
    /// `ApplyError` when rows cannot be read.
    pub fn inbox_line(&self, rows: &dyn Rows, id: SessionId) -> Result<Option<InboxLine>, ApplyError> {
        let line = |session: &Session| session.inbox_row().map(|row| line(rows, id, session, row)).transpose();
        self.with_session(rows, id, line)?.unwrap_or(Ok(None))
    }

    /// The same for any session of a site, also for a visitor who has not written yet; `None`: there is no such session, or it was merged into
    /// another one.
    /// # Errors
    /// `ApplyError` when rows cannot be read.
    pub fn line_of(&self, rows: &dyn Rows, site: SiteId, id: SessionId) -> Result<Option<InboxLine>, ApplyError> {
        let line = |session: &Session| {
            let is_there = session.site == site && session.merged_into.is_none();
            is_there.then(|| line(rows, id, session, session.current_row())).transpose()
        };
        self.with_session(rows, id, line)?.unwrap_or(Ok(None))
    }
}

fn line(rows: &dyn Rows, id: SessionId, session: &Session, row: InboxRow) -> Result<InboxLine, ApplyError> {
    let log = &session.log;
    let here = usize::try_from(log.head() - log.cold.last()).unwrap_or(usize::MAX);
    let events = match here.min(INBOX_LINE_EVENTS) {
        0 => Vec::new(),
        limit => history::read(rows, id, log, HistoryRange::Latest, limit, BYTES_MAX)?.events,
    };
    let said = LastMessage::of(&events, session.agent_cursor.read);
    let needs_agent = !matches!(row.standing, Standing::Closed | Standing::Bot);
    Ok(InboxLine {
        session: id,
        visitor: session.visitor,
        state: row.standing,
        conversation: session.conversations,
        agent: row.agent,
        // Team 0 means everybody and is not shown as a team.
        team: row.team.filter(|team| team.0 > 0),
        labels: row.labels,
        channel: row.channel.name().to_owned(),
        name: session.known("name"),
        email: session.known("email"),
        identified: !session.proofs.is_empty(),
        text: said.text,
        by: said.from.map(|from| match from {
            Party::Visitor => SaidBy::Visitor,
            Party::Agent(_) => SaidBy::Agent,
            Party::System | Party::Bot(_) => SaidBy::System,
        }),
        author: match said.from {
            Some(Party::Agent(agent)) => Some(agent),
            _ => None,
        },
        at_ms: row.last_ms,
        waits_since_ms: (row.waits_ms > 0).then_some(row.waits_ms),
        unread: if needs_agent { said.unread } else { 0 },
        score: session.rating.map(|rating| rating.score),
        comment: said.comment,
        snoozed_until_ms: session.open.and_then(|open| open.snoozed).map(|snoozed| snoozed.until_ms),
    })
}

impl Session {
    /// A value that is known of the visitor. Attributes, which were proved or set by agents, take precedence over what a page reports.
    fn known(&self, name: &str) -> Option<String> {
        let set = self.attributes.iter().find(|row| row.whose == Whose::Visitor && row.name == name);
        let said = || self.about.facts.iter().find(|(fact, _)| fact == name).map(|(_, value)| value);
        set.map(|row| &row.value).or_else(said).filter(|value| !value.is_empty()).cloned()
    }
}

/// The last message of a session, and what follows from the last events.
#[derive(Default)]
struct LastMessage {
    text: String,
    from: Option<Party>,
    unread: u64,
    comment: Option<String>,
}

impl LastMessage {
    fn of(events: &[Arc<Event>], read: u64) -> LastMessage {
        let (mut last, mut unread, mut edits, mut comment) = (None, 0, BTreeMap::new(), None);
        for event in events {
            match &event.body {
                EventBody::Message { from, text, attachments, .. } => {
                    match from {
                        Party::Visitor => unread += u64::from(event.seq > read),
                        // An agent who answers has read the messages before.
                        Party::Agent(_) => unread = 0,
                        Party::System | Party::Bot(_) => {}
                    }
                    let file = attachments.first().map_or("", |file| file.name.as_str());
                    last = Some((event.seq, *from, if text.is_empty() { file } else { text }));
                }
                EventBody::Act { from, act: Act::Ask { text, .. }, .. } => last = Some((event.seq, *from, text)),
                EventBody::Act { act: Act::Edit { seq, text }, .. } => drop(edits.insert(*seq, text.as_str())),
                EventBody::Act { act: Act::Recall { seq }, .. } => drop(edits.insert(*seq, "")),
                EventBody::Act { act: Act::Rate { comment: text, .. }, .. } => {
                    comment = Some(text.clone()).filter(|text| !text.is_empty());
                }
                _ => {}
            }
        }
        let Some((seq, from, text)) = last else { return LastMessage { comment, ..LastMessage::default() } };
        let text = edits.get(&seq).copied().unwrap_or(text);
        let words = text.split_whitespace().collect::<Vec<_>>().join(" ");
        LastMessage { text: words.chars().take(INBOX_TEXT_CHARS).collect(), from: Some(from), unread, comment }
    }
}
