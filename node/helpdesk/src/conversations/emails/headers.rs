//! The route that returns the headers of a session's emails, and the recipients of its next reply.

use super::audience::{self, EmailAudience, ThreadPeople};
use actix_web::web::{Data, Json, Path, Query, ReqData};
use channels::email::Mailbox;
use cluster::shard::now_ms;
use node_base::http::problem::Problem;
use node_channels::accounts;
use node_channels::email::filtered::email_state;
use node_channels::email::signature;
use node_services::app::App;
use node_services::auth::access::Caller;
use node_services::http::extractors::Answer;
use node_sockets::attachment_urls;
use node_sockets::calls::sessions::{SessionPath, read_site_session};
use node_sockets::calls::shards::{read_events, read_history};
use proto::ids::{SessionId, SiteId};
use proto::log::command::{Event, EventBody, Party};
use proto::model::reader::Reader;
use proto::model::thread::{EmailAddress, EmailState, HeadersEvent, Verification};
use proto::peer::Page;
use serde::{Deserialize, Serialize};
use utoipa::{IntoParams, ToSchema};

#[derive(Debug, Deserialize, IntoParams)]
#[serde(deny_unknown_fields)]
pub struct EmailsQuery {
    /// Return the emails among the 200 events before this sequence number. Default: among the latest events.
    #[param(nullable = false)]
    before: Option<u64>,
}

#[derive(Debug, Serialize, ToSchema)]
pub struct ConversationEmails {
    /// Oldest first. Emails from before version 0.4.0 are not listed.
    emails: Vec<EmailHeadersView>,
    /// Pass this as `before` to get earlier emails. Null if there are no earlier events.
    next: Option<u64>,
    /// Null if the session is not linked to a mailbox.
    thread: Option<EmailThreadView>,
    /// The sequence number of the newest change of customer among these events, or 0.
    customer_since: u64,
}

#[derive(Debug, Serialize, ToSchema)]
pub struct EmailThreadView {
    /// The name of the channel account.
    mailbox: String,
    /// The subject of the next reply, without `Re:`.
    subject: String,
    /// The customer, who gets a reply that names no recipient and no email.
    to: String,
    /// The customer's earlier addresses, if the ticket has followed their user to a new one.
    #[schema(required = false)]
    former_addresses: Vec<String>,
    /// The others who get such a reply.
    cc: Vec<String>,
    /// The people who were on an email of this thread.
    participants: Vec<String>,
    /// The contact's session at this mailbox. Null if this is that session.
    #[schema(value_type = Option<String>)]
    parent: Option<SessionId>,
    /// Whether the contact's automatic emails open conversations.
    always_allowed: bool,
    /// The Markdown that is added to your replies. May be empty. Null if the mailbox was deleted.
    signature: Option<String>,
    /// Whether a reply quotes the email that it answers, if all its recipients were on that email.
    quoting: bool,
    #[serde(flatten)]
    people: ThreadPeople,
}

#[derive(Debug, Serialize, ToSchema)]
pub struct EmailHeadersView {
    #[schema(value_type = String)]
    session: SessionId,
    /// The sequence number of the email's first message. Null for a filtered email.
    pub(crate) of: Option<u64>,
    /// The sequence number of its last message. A long email, or one with many files, has several.
    last: Option<u64>,
    /// When it was stored, in milliseconds since 1970.
    at_ms: u64,
    /// When the mailbox received it, in milliseconds since 1970. It is earlier than `at_ms` for an email that was
    /// imported, fetched late or released, and otherwise the same.
    #[schema(required = false)]
    received_ms: u64,
    /// The address of the person who wrote it. It differs from `from` if a group or a form sent the email.
    pub(crate) author: String,
    /// Whether `author` was on no earlier email of the thread. Always false in an export.
    #[schema(required = false)]
    is_new_author: bool,
    /// Whether a teammate who is not the customer sent it from their own address. A reply does not answer it by
    /// default. Always false in an export.
    #[schema(required = false)]
    is_from_teammate: bool,
    /// For a failed email: the customer's addresses that it had before the address or the customer was changed, oldest
    /// first. A resend goes to the current one. Always empty in an export.
    #[schema(required = false)]
    former_addresses: Vec<String>,
    /// Whether DMARC confirms `author`.
    verified: bool,
    verification: EmailVerification,
    from: Option<EmailAddressView>,
    reply_to: Vec<EmailAddressView>,
    to: Vec<EmailAddressView>,
    cc: Vec<EmailAddressView>,
    pub(crate) bcc: Vec<EmailAddressView>,
    subject: String,
    /// Whether the mailbox's signature was added to it.
    has_signature: bool,
    /// Without brackets. Empty if the email has none.
    message_id: String,
    references: Vec<String>,
    /// A signed URL of the sanitized HTML, for a sandboxed frame. It is valid for at least an hour.
    pub(crate) html_url: Option<String>,
    /// The start of a filtered email's text.
    preview: String,
    /// Signed URLs of the consecutive parts of a filtered email's original.
    original_urls: Vec<String>,
    /// Null if the session is not a thread, and in an export.
    reply: Option<EmailAudience>,
}

/// The result of DMARC for an email's `author`. Only `failed` suggests a forgery.
#[derive(Debug, Serialize, ToSchema)]
#[serde(rename_all = "snake_case")]
pub enum EmailVerification {
    Passed,
    Failed,
    Unknown,
}

#[derive(Debug, Serialize, ToSchema)]
pub struct EmailAddressView {
    pub(crate) address: String,
    /// May be empty.
    name: String,
}

pub async fn list(
    app: Data<App>,
    caller: ReqData<Caller>,
    path: Path<SessionPath>,
    query: Query<EmailsQuery>,
) -> Answer<ConversationEmails> {
    let session = read_site_session(&app, caller.reader(), &path.session).await?.session;
    let events = read_history(&app, caller.reader(), session, query.before.map_or(Page::Latest, Page::Before)).await?;
    Ok(Json(Box::pin(of_page(&app, &caller, session, &events)).await?))
}

/// The emails among a page of events, and their thread. The session must belong to the caller's site.
pub(crate) async fn of_page(
    app: &Data<App>,
    caller: &Caller,
    session: SessionId,
    events: &[Event],
) -> Result<ConversationEmails, Problem> {
    let site = caller.site;
    let state = email_state(app, site, session).await?;
    let thread = state.as_ref().and_then(|state| state.thread.as_ref());
    let filtered = thread.and_then(|thread| thread.filtered.as_ref());
    let has_original = filtered.is_some_and(|filtered| filtered.allows_download && !filtered.original.is_empty());
    let sender = match thread.and_then(|thread| thread.parent) {
        Some(parent) => email_state(app, site, parent).await?,
        None => state.clone(),
    };
    let always_allowed = sender.is_some_and(|sender| sender.is_always_allowed);
    let account = state.as_ref().and_then(|state| accounts::find(app, site, &state.account));
    let mut emails = emails_among(app, caller.reader(), session, events, has_original).await?;
    if let Some((account, state)) = account.as_ref().zip(state.as_ref()) {
        let is_listed = |of: u64| emails.iter().any(|email| email.of == Some(of));
        let last_reply = events.iter().rev().find_map(|event| match &event.body {
            EventBody::Headers(email) if email.from != Party::Visitor && is_listed(email.of) => Some(&email.headers),
            _ => None,
        });
        for event in events {
            if let EventBody::Headers(headers) = &event.body
                && let Some(email) = emails.iter_mut().find(|email| email.of == Some(headers.of))
            {
                email.reply =
                    Box::pin(audience::of_email(app, account, state, headers, event.ts_ms, last_reply)).await?;
                email.is_from_teammate =
                    headers.from == Party::Visitor && state.open.is_from_teammate(&headers.headers);
                email.former_addresses = state.open.former_addresses_of(headers.of);
            }
        }
    }
    let mut people = ThreadPeople::default();
    if let Some(state) = &state {
        people = Box::pin(ThreadPeople::read(app, session, state)).await;
        for email in &mut emails {
            email.is_new_author = email.of.is_some_and(|seq| state.open.is_new_at(&email.author, seq));
        }
    }
    let quoting = account.as_ref().is_some_and(|account| Mailbox::has_quoting(account));
    let signature = match &account {
        Some(account) => Some(Box::pin(signature(app, account, caller.party())).await),
        None => None,
    };
    Ok(ConversationEmails {
        emails,
        next: events.first().map(|event| event.seq).filter(|seq| *seq > 1),
        thread: state
            .map(|state| EmailThreadView { people, ..EmailThreadView::of(state, always_allowed, signature, quoting) }),
        customer_since: chat::customer_since(events),
    })
}

/// The emails among consecutive events, without those that were undone.
pub(crate) async fn emails_among(
    app: &Data<App>,
    reader: Reader,
    session: SessionId,
    events: &[Event],
    has_original: bool,
) -> Result<Vec<EmailHeadersView>, Problem> {
    let site = reader.site();
    let mut recalled: Vec<u64> = events.iter().filter_map(recalled_seq).collect();
    // The message of the first email can be on the previous page.
    if let Some(first) = events.first().filter(|event| matches!(event.body, EventBody::Headers(_))) {
        let (earlier, _) = read_events(app, reader, session, Page::Before(first.seq), 1).await?;
        recalled.extend(earlier.iter().filter_map(recalled_seq));
    }
    let has_trusted_server = has_trusted_server(app, site, session, events).await?;
    let emails =
        events.iter().filter_map(|event| EmailHeadersView::of(session, event, has_original, has_trusted_server));
    Ok(emails.filter(|email| email.of.is_none_or(|of| !recalled.contains(&of))).collect())
}

/// Whether the session's mailbox verifies senders. It is read only if an email has no recorded verification.
async fn has_trusted_server(
    app: &Data<App>,
    site: SiteId,
    session: SessionId,
    events: &[Event],
) -> Result<bool, Problem> {
    let is_unrecorded = |event: &Event| match &event.body {
        EventBody::Headers(email) => email.headers.verification == Verification::Unrecorded,
        _ => false,
    };
    let state = if events.iter().any(is_unrecorded) { email_state(app, site, session).await? } else { None };
    let account = state.and_then(|state| accounts::find(app, site, &state.account));
    Ok(account.is_some_and(|account| Mailbox::has_trusted_server(&account)))
}

/// The seq of a reply that was recalled, which leaves its message empty. A visitor's email can be empty anyway.
fn recalled_seq(event: &Event) -> Option<u64> {
    let EventBody::Message { from, text, attachments, .. } = &event.body else { return None };
    (*from != Party::Visitor && text.is_empty() && attachments.is_empty()).then_some(event.seq)
}

impl EmailThreadView {
    fn of(state: EmailState, always_allowed: bool, signature: Option<String>, quoting: bool) -> EmailThreadView {
        let (cc, participants, parent) = match state.thread {
            Some(thread) => (thread.cc, thread.participants, thread.parent),
            None => (Vec::new(), vec![state.contact.clone()], None),
        };
        let (mailbox, subject, to) = (state.account, state.subject, state.contact);
        let former_addresses = state.former_addresses;
        EmailThreadView {
            mailbox,
            subject,
            to,
            former_addresses,
            cc,
            participants,
            parent,
            always_allowed,
            signature,
            quoting,
            people: ThreadPeople::default(),
        }
    }
}

impl EmailHeadersView {
    /// `None`: the event has no headers, or they were erased.
    fn of(session: SessionId, event: &Event, has_original: bool, has_trusted_server: bool) -> Option<Self> {
        let EventBody::Headers(email) = &event.body else { return None };
        let HeadersEvent { of, last, headers, files, preview, .. } = &**email;
        if headers.is_cleared() && *of > 0 {
            return None;
        }
        let view = |one: &EmailAddress| EmailAddressView { address: one.address.clone(), name: one.name.clone() };
        let list = |all: &[EmailAddress]| -> Vec<EmailAddressView> { all.iter().map(view).collect() };
        let is_incoming = email.from == Party::Visitor;
        let originals = files.iter().filter(|_| has_original);
        Some(EmailHeadersView {
            session,
            of: Some(*of).filter(|seq| *seq > 0),
            last: Some(*last).filter(|seq| *seq > 0),
            at_ms: event.ts_ms,
            received_ms: headers.date_ms(event.ts_ms),
            author: headers.author.clone(),
            is_new_author: false,
            is_from_teammate: false,
            former_addresses: Vec::new(),
            verified: headers.is_verified(),
            // Filtered emails and our own are never checked.
            verification: match headers.verification.resolved(has_trusted_server && *of > 0 && is_incoming) {
                Verification::Passed => EmailVerification::Passed,
                Verification::Failed => EmailVerification::Failed,
                Verification::Unknown | Verification::Unrecorded => EmailVerification::Unknown,
            },
            from: headers.from.as_ref().map(view),
            reply_to: list(&headers.reply_to),
            to: list(&headers.to),
            cc: list(&headers.cc),
            bcc: list(&headers.bcc),
            subject: headers.subject.clone(),
            has_signature: !headers.own_signature().is_empty(),
            message_id: headers.message_id.clone(),
            references: headers.references.clone(),
            html_url: files.first().filter(|_| *of > 0).map(|file| attachment_urls::for_html(session, file, now_ms())),
            preview: preview.clone(),
            reply: None,
            original_urls: originals
                .map(|file| attachment_urls::for_client(session, file, now_ms()).url.into_owned())
                .collect(),
        })
    }
}
