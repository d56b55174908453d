//! Reads one page of an export.
//! Invariant: a page has a limited size, and is complete, or reading it fails.

use super::Additions;
use super::redaction::{ExportedEmail, ExportedEvent, ExportedSession, Reader};
use crate::conversations::emails::headers::emails_among;
use crate::customers::directory::if_exists;
use crate::customers::directory::person::Person;
use actix_web::web::Data;
use chat::Disclosure;
use futures_util::{StreamExt, TryStreamExt, stream};
use node_base::http::problem::Problem;
use node_channels::email::filtered::email_state;
use node_services::app::App;
use node_sockets::calls::sessions::{Conversation, read_session};
use node_sockets::calls::shards::read_history;
use node_sockets::site::desk::ChannelName;
use proto::codec::encode_bare;
use proto::ids::SessionId;
use proto::log::command::{Event, EventBody};
use proto::model::attachment::Attachment;
use proto::peer::Page;
use serde::Serialize;
use std::ops::Range;
use utoipa::ToSchema;

/// Maximum number of events per page of an export.
const EXPORT_EVENTS_MAX: usize = 10_000;
/// A page also ends once its events have this size, so that long messages cannot fill the node's memory.
const EXPORT_PAGE_BYTES: usize = 2 << 20;
/// Up to this many other sessions are listed on every page of an export.
const EXPORT_LISTED_MAX: usize = 10_000;
/// How many of them a page covers if there are more.
const EXPORT_PAGE_SESSIONS_MAX: usize = 1_000;
const EXPORT_READS_IN_FLIGHT: usize = 32;

/// What a person sent or received, and the additions that were requested.
#[derive(Debug, Serialize, ToSchema)]
pub struct Export {
    pub session: ExportedSession,
    /// The other sessions: email threads, merged sessions, oldest first, and linked ones. If there are more than
    /// 10,000, each page lists up to 1,000 that include those of its events: combine the pages by `session`.
    pub earlier: Vec<ExportedSession>,
    /// The events, oldest first: those of `earlier`, then those of `session`.
    pub events: Vec<ExportedEvent>,
    /// The headers of the emails among `events`. Omitted if there are none.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    #[schema(required = false)]
    pub emails: Vec<ExportedEmail>,
    /// Pass this as `after` to get the next page. Null on the last page. A short or empty page is not necessarily the
    /// last.
    pub next: Option<String>,
}

pub(super) struct ExportPage {
    pub export: Export,
    pub files: Vec<ExportedFile>,
    pub next: Option<Cursor>,
}

/// A file that a page refers to.
pub(super) struct ExportedFile {
    pub session: SessionId,
    pub attachment: Attachment,
    pub is_private: bool,
    pub place: Place,
}

/// The position at which a page refers to a file.
#[derive(Debug, Clone, Copy)]
pub(super) enum Place {
    Event {
        event: usize,
        attachment: usize,
    },
    /// The file is this email's HTML.
    Email(usize),
}

/// Where a page starts.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(super) struct Cursor {
    /// The position among the person's sessions.
    number: usize,
    /// The last seq of that session that an earlier page covers.
    after: u64,
}

impl Cursor {
    /// A cursor ends with the session's ID, because email threads come and go between two pages, which moves the other
    /// sessions. Only nodes of 0.5.0 need the number at its start.
    pub fn parse(text: &str, sessions: &[SessionId]) -> Result<Cursor, Problem> {
        let invalid = || Problem::bad_request("after: must be the `next` value of an export");
        let [_, after, id] = text.splitn(3, '-').collect::<Vec<_>>()[..] else { return Err(invalid()) };
        let after: u64 = after.parse().map_err(|_| invalid())?;
        let id: SessionId = id.parse().map_err(|_| invalid())?;
        let gone =
            || Problem::bad_request("after: this session no longer belongs to the customer: start the export again");
        Ok(Cursor { number: sessions.iter().position(|session| *session == id).ok_or_else(gone)?, after })
    }
}

pub(super) async fn read_page(
    app: &Data<App>,
    person: &Person,
    additions: Additions,
    start: Cursor,
) -> Result<ExportPage, Problem> {
    let sessions = &person.sessions;
    let others = sessions.len() - 1;
    let listed = listed_range(others, start.number);
    let read = |session| async move { if_exists(Box::pin(read_details(app, person, session)).await) };
    let reads = stream::iter(sessions[listed.clone()].to_vec()).map(read).buffered(EXPORT_READS_IN_FLIGHT);
    let earlier: Vec<Option<(Conversation, Reader<'_>)>> = reads.try_collect().await?;
    let main = Box::pin(read_details(app, person, sessions[others])).await?;
    let end = if listed.end == others { sessions.len() } else { listed.end };
    let mut content = Content { additions, ..Content::default() };
    let Cursor { mut number, mut after } = start;
    while number < end && !content.is_full() {
        let rest = match earlier.get(number - listed.start).map_or(Some(&main), Option::as_ref) {
            Some((session, reader)) => Box::pin(content.add_session(app, person, session, reader, after)).await?,
            None => None,
        };
        after = rest.unwrap_or(0);
        number += usize::from(rest.is_none());
    }
    let next = sessions.get(number).map(|session| format!("{number}-{after}-{session}"));
    let earlier = earlier.into_iter().flatten().filter(|(_, reader)| reader.is_contact() || additions.third_parties);
    let earlier = earlier.map(|(session, reader)| reader.session(session, additions)).collect();
    let Content { events, emails, files, .. } = content;
    let cursor = next.is_some().then_some(Cursor { number, after });
    let export = Export { session: main.1.session(main.0, additions), earlier, events, emails, next };
    Ok(ExportPage { export, files, next: cursor })
}

/// The positions of the other sessions that a page lists, if it starts at `first`.
fn listed_range(others: usize, first: usize) -> Range<usize> {
    if others <= EXPORT_LISTED_MAX {
        return 0..others;
    }
    first.min(others)..first.saturating_add(EXPORT_PAGE_SESSIONS_MAX).min(others)
}

async fn read_details<'a>(
    app: &Data<App>,
    person: &'a Person,
    session: SessionId,
) -> Result<(Conversation, Reader<'a>), Problem> {
    let session = read_session(app, person.reader, session).await?.shown;
    let is_email = session.channel == ChannelName::Email;
    let state = if is_email { email_state(app, person.site, session.session).await? } else { None };
    let reader = Reader::new(person, &session, state);
    Ok((session, reader))
}

/// The events of a page so far.
#[derive(Default)]
struct Content {
    additions: Additions,
    /// Withheld events count too, so that they cannot make a page slow.
    events_read: usize,
    bytes_read: usize,
    events: Vec<ExportedEvent>,
    emails: Vec<ExportedEmail>,
    files: Vec<ExportedFile>,
}

impl Content {
    fn is_full(&self) -> bool {
        self.events_read >= EXPORT_EVENTS_MAX || self.bytes_read >= EXPORT_PAGE_BYTES
    }

    /// Adds the session's events after a seq. If the page gets full first, returns the last seq that it covers.
    async fn add_session(
        &mut self,
        app: &Data<App>,
        person: &Person,
        session: &Conversation,
        reader: &Reader<'_>,
        mut after: u64,
    ) -> Result<Option<u64>, Problem> {
        let mut disclosure = Disclosure::new(reader.is_contact());
        if session.channel == ChannelName::Email {
            // Any earlier or later event can decide who an email was for.
            let mut scanned = Some(0);
            while let Some(seq) = scanned {
                let events = read_history(app, person.reader, session.session, Page::After(seq)).await?;
                disclosure.add(&events, |address| reader.has_address(address));
                scanned = events.last().map(|event| event.seq).filter(|seq| *seq < session.head);
            }
        }
        while !self.is_full() {
            let mut events = read_history(app, person.reader, session.session, Page::After(after)).await?;
            // The scan may have missed the headers of an email that has arrived since.
            events.retain(|event| event.seq <= session.head);
            self.events_read += events.len();
            self.bytes_read += encode_bare(&events).len();
            Box::pin(self.add_events(app, person, session, reader, &disclosure, &events)).await?;
            match events.last() {
                Some(last) if last.seq < session.head => after = last.seq,
                _ => return Ok(None),
            }
        }
        Ok(Some(after))
    }

    async fn add_events(
        &mut self,
        app: &Data<App>,
        person: &Person,
        session: &Conversation,
        reader: &Reader<'_>,
        disclosure: &Disclosure,
        events: &[Event],
    ) -> Result<(), Problem> {
        let additions = reader.limit(self.additions);
        let mut emails = emails_among(app, person.reader, session.session, events, false).await?.into_iter().peekable();
        for event in events {
            let privacy = disclosure.privacy(event);
            let headers = if let EventBody::Headers(email) = &event.body { Some(email.of) } else { None };
            let email = headers.and_then(|of| emails.next_if(|email| email.of.unwrap_or(0) == of));
            if !additions.allow(privacy) {
                continue;
            }
            let file = |attachment: &Attachment, place| ExportedFile {
                session: session.session,
                attachment: attachment.clone(),
                is_private: privacy.is_some(),
                place,
            };
            let attachments = event.body.attachments();
            if let Some(email) = email {
                let html = attachments.first().filter(|_| email.html_url.is_some());
                self.files.extend(html.map(|html| file(html, Place::Email(self.emails.len()))));
                self.emails.push(reader.email(email, privacy, additions));
            } else if headers.is_none() {
                for (at, attachment) in attachments.iter().enumerate() {
                    self.files.push(file(attachment, Place::Event { event: self.events.len(), attachment: at }));
                }
            }
            self.events.extend(ExportedEvent::of(session, event, privacy, additions));
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn export_lists_all_sessions_on_each_page_only_up_to_the_limit() {
        assert_eq!(listed_range(10_000, 9_000), 0..10_000);
        let pages = [0, 9_500, 10_001, usize::MAX].map(|first| listed_range(10_001, first));
        assert_eq!(pages, [0..1_000, 9_500..10_001, 10_001..10_001, 10_001..10_001]);
    }

    #[test]
    fn export_continues_in_the_same_session_when_threads_come_and_go() {
        let read = |text: &str, ids: &[u128]| {
            let sessions: Vec<SessionId> = ids.iter().copied().map(SessionId).collect();
            Cursor::parse(text, &sessions).map(|cursor| (cursor.number, cursor.after)).map_err(|problem| problem.status)
        };
        let cursor = format!("1-200-{}", SessionId(5));
        assert_eq!(read(&cursor, &[3, 5, 9]), Ok((1, 200)));
        assert_eq!(read(&cursor, &[3, 4, 5, 9]), Ok((2, 200)));
        assert_eq!(read(&cursor, &[5, 9]), Ok((0, 200)));
        assert_eq!(read(&cursor, &[3, 9]), Err(400));
        for invalid in ["", "1", "1-x", "1-200", "1-200-", "1-200-x"] {
            assert_eq!(read(invalid, &[3, 5, 9]), Err(400), "{invalid}");
        }
    }
}
