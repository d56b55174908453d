//! Removes the fields that only agents see from the sessions, events and emails of an export, and marks what is private.
//! `chat::Disclosure` decides which events are private.

use super::Additions;
use crate::conversations::emails::headers::EmailHeadersView;
use crate::customers::directory::person::Person;
use chat::Privacy;
use node_services::http::event_schema::SessionEvent;
use node_sockets::calls::sessions::{Conversation, SessionState};
use node_sockets::connection::client_event;
use proto::client;
use proto::log::command::{Event, EventBody};
use proto::model::thread::EmailState;
use serde::Serialize;
use utoipa::ToSchema;

/// The visitor attributes that identify a person. The others are the site's own records.
const CONTACT_DETAILS: [&str; 4] = ["user", "name", "email", "phone"];

/// Why the person has not seen something: only agents see it (`internal`), or it was exchanged with someone else
/// (`third_party`).
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, ToSchema)]
#[serde(rename_all = "snake_case")]
pub enum PrivateMark {
    Internal,
    ThirdParty,
}

/// A session. Without `notes`, it has no labels, team, block, snooze or prompts, and no attributes except contact details.
#[derive(Debug, Serialize, ToSchema)]
#[schema(as = PersonalSession)]
pub struct ExportedSession {
    #[serde(flatten)]
    session: Conversation,
    /// Set for a side conversation, and for someone else's ticket.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    private: Option<PrivateMark>,
}

#[derive(Debug, Serialize, ToSchema)]
#[schema(as = PersonalEvent)]
pub struct ExportedEvent {
    #[serde(flatten)]
    #[schema(value_type = SessionEvent)]
    event: client::Event<'static>,
    /// Omitted if the person sent or received all of it.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    private: Option<PrivateMark>,
}

#[derive(Debug, Serialize, ToSchema)]
#[schema(as = PersonalEmail)]
pub struct ExportedEmail {
    #[serde(flatten)]
    email: EmailHeadersView,
    /// Omitted if the person sent or received it.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    private: Option<PrivateMark>,
}

impl From<Privacy> for PrivateMark {
    fn from(privacy: Privacy) -> PrivateMark {
        match privacy {
            Privacy::Internal => PrivateMark::Internal,
            Privacy::ThirdParty => PrivateMark::ThirdParty,
        }
    }
}

impl Additions {
    pub(super) fn allow(self, privacy: Option<Privacy>) -> bool {
        privacy.is_none_or(|privacy| privacy.is_requested(self.notes, self.third_parties))
    }
}

/// The person as the reader of one session.
pub(super) struct Reader<'a> {
    person: &'a Person,
    /// The addresses under which they are the session's contact. `None`: it is a side conversation with someone else,
    /// or someone else's ticket.
    contact: Option<Vec<String>>,
    /// Whether it is another customer's ticket in which they only wrote or received emails.
    is_participant: bool,
    /// Whether other people take part, who may have set the thread's subject.
    is_shared: bool,
}

impl<'a> Reader<'a> {
    pub fn new(person: &'a Person, session: &Conversation, state: Option<EmailState>) -> Reader<'a> {
        let is_own = person.owns(session.session);
        let is_participant = person.is_participant_in(session.session);
        let Some(EmailState { contact, mut former_addresses, is_side, thread, .. }) = state else {
            // An imported thread may have no mailbox.
            let contact = is_own.then(|| Vec::from_iter(session.visitor_value("email")));
            return Reader { person, contact, is_participant, is_shared: false };
        };
        let is_contact = !is_participant && ((is_own && !is_side) || person.has_address(&contact));
        let is_shared = thread.is_some_and(|thread| thread.participants.len() > 1);
        former_addresses.push(contact);
        Reader { person, contact: is_contact.then_some(former_addresses), is_participant, is_shared }
    }

    /// The additions that apply to this session. No request adds the rest of another customer's ticket.
    pub fn limit(&self, additions: Additions) -> Additions {
        if self.is_participant { Additions::default() } else { additions }
    }

    pub fn is_contact(&self) -> bool {
        self.contact.is_some()
    }

    pub fn has_address(&self, address: &str) -> bool {
        self.contact.iter().flatten().any(|own| own.eq_ignore_ascii_case(address)) || self.person.has_address(address)
    }

    pub fn session(&self, mut session: Conversation, additions: Additions) -> ExportedSession {
        let additions = self.limit(additions);
        if !additions.notes {
            let is_detail = |name: &str| CONTACT_DETAILS.contains(&name) || chat::further_identifier(name).is_some();
            session.attributes.visitor.retain(|name, _| is_detail(name));
            session.attributes.conversation.clear();
            session.labels.clear();
            session.prompts.clear();
            session.team = None;
            session.blocked_until_ms = None;
            session.snoozed_until_ms = None;
            if session.state == SessionState::Snoozed {
                session.state = SessionState::Open;
            }
        }
        if !additions.third_parties {
            if let Some(link) = session.link.as_mut().filter(|_| self.is_shared) {
                link.subject = None;
            }
            // The visitor route can name a side conversation, which is then the export's `session`.
            if !self.is_contact() {
                session.attributes.visitor.clear();
                session.facts.clear();
                session.link = None;
            }
        }
        ExportedSession { session, private: (!self.is_contact()).then_some(PrivateMark::ThirdParty) }
    }

    pub fn email(&self, mut email: EmailHeadersView, privacy: Option<Privacy>, additions: Additions) -> ExportedEmail {
        if !additions.third_parties && !self.has_address(&email.author) {
            email.bcc.retain(|one| self.has_address(&one.address));
        }
        ExportedEmail { email, private: privacy.map(PrivateMark::from) }
    }
}

impl ExportedEvent {
    /// `None` for the event that stands for an email's headers, unless agents' records were requested.
    pub(super) fn of(
        session: &Conversation,
        event: &Event,
        privacy: Option<Privacy>,
        additions: Additions,
    ) -> Option<ExportedEvent> {
        let shows_reason = match &event.body {
            EventBody::Headers(_) if !additions.notes => return None,
            EventBody::Closed { reason, .. } => additions.notes && !reason.is_empty(),
            _ => false,
        };
        // The trimmed lines of an email are stored as a note, which a visitor's form of the event would hide.
        let for_agents = additions.notes || event.body.is_internal();
        Some(ExportedEvent {
            event: client_event(session.session, session.visitor, event, for_agents).into_owned(),
            private: privacy.map(PrivateMark::from).or(shows_reason.then_some(PrivateMark::Internal)),
        })
    }
}
