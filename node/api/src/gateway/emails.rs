//! Handles visitors' requests to read or email their transcript, unsubscribe, and confirm an address.
//! Invariant: the caller has the visitor's token, or the secret from an email to this visitor.

use super::link_page::{LinkPage, paragraph, prompt};
use actix_web::http::{StatusCode, header};
use actix_web::web::{self, Data, Json, Path, Query, ServiceConfig};
use actix_web::{HttpRequest, HttpResponse};
use channels::email::reply_address::epoch_day;
use chat::limits::EMAIL_SECRET_BYTES;
use chat::{EMAIL_SIGNATURE_BYTES, identifier_hash};
use cluster::shard::now_ms;
use knowledge::html::escape;
use lettre::Address;
use node_base::http::problem::Problem;
use node_channels::mailer::compose::{self, Site};
use node_channels::mailer::{Transport, address, site_email_settings};
use node_services::app::App;
use node_services::attachments::only;
use node_services::auth::visitor_login::{authenticate, check_open};
use node_services::http::extractors::Answer;
use node_services::http::registry::register_public;
use node_services::http::route::{Open, Route};
use node_services::transcript::texts::Texts;
use node_services::transcript::{
    Earlier, Format, Locale, answer, clock_and_names, conversation, fact, newest_with_earlier, visitor_name,
};
use node_sockets::calls::sessions::{SessionView, read_session};
use node_sockets::calls::shards::{call_session, call_shard, done};
use node_sockets::compression::compressed;
use proto::ids::{SessionId, SiteId};
use proto::log::command::{Command, Party, SecretBytes, Target};
use proto::model::action::{Act, Whose};
use proto::model::directory::IdentifierKind;
use proto::model::email::EmailChange;
use proto::model::outbox::OutboxChange;
use proto::model::reader::Reader;
use proto::peer::{Refused, ShardCall, ShardReply};
use proto::version::Feature;
use serde::{Deserialize, Serialize};
use std::time::Instant;
use tokio::sync::Semaphore;
use utoipa::{IntoParams, ToSchema};

/// Limits how many transcripts a node renders for visitors concurrently.
static RENDER_SLOTS: Semaphore = Semaphore::const_new(2);

/// The device name of the event that stores a confirmed address.
pub(crate) const CONFIRM_DEVICE: &str = "confirm";

/// The routes by which visitors get their transcript.
pub fn open_routes() -> Vec<Route<Open>> {
    vec![
        Route::get(
            "/v1/visitors/transcript",
            Open::Visitors,
            "visitors transcript",
            "Get the visitor's transcript",
            transcript,
        )
        .sends(&["text/html", "application/json"])
        .refuses(&[400, 401, 403, 404, 429, 503]),
        Route::get(
            "/v1/visitors/transcript/status",
            Open::Visitors,
            "visitors transcript-status",
            "Check whether the transcript can be emailed to the visitor",
            transcript_status,
        )
        .refuses(&[401, 404, 503]),
        Route::post(
            "/v1/visitors/transcript/mail",
            Open::Visitors,
            "visitors mail-transcript",
            "Email the transcript to the visitor",
            mail_transcript,
        )
        .accepts()
        .refuses(&[400, 401, 403, 404, 409, 413, 415, 422, 429, 503]),
    ]
}

/// Adds the routes to the clients' listener.
pub fn configure(config: &mut ServiceConfig) {
    let refuse = |method: &'static str| move || async move { only(method) };
    let (json, payload, query, path) = node_services::http::extractors::limits();
    for route in open_routes() {
        let resource = web::resource(route.path).app_data(json.clone()).app_data(payload.clone());
        let resource = resource.app_data(query.clone());
        let resource = resource.wrap(actix_web::middleware::from_fn(node_services::http::cors::allow));
        let other_methods = web::to(refuse(route.method.name()));
        register_public(config, resource.route((route.handler)()).default_service(other_methods));
    }
    let unsubscribe = web::resource("/v1/unsubscribe/{session}").app_data(query).app_data(path);
    let unsubscribe = unsubscribe.route(web::get().to(unsubscribe_page)).route(web::post().to(unsubscribed));
    register_public(config, unsubscribe.default_service(web::to(refuse("GET or POST"))));
    let confirm = web::resource("/v1/confirm/{session}").route(web::get().to(confirm_page));
    register_public(config, confirm.route(web::post().to(confirmed)).default_service(web::to(refuse("GET or POST"))));
}

fn rate_limit_error() -> Problem {
    Problem::new(StatusCode::TOO_MANY_REQUESTS, "too many transcript requests: try again later")
}

#[derive(Debug, Deserialize, IntoParams)]
#[serde(deny_unknown_fields)]
struct TranscriptQuery {
    /// The transcript format. Default: `html`, a printable page.
    #[param(inline, nullable = false)]
    format: Option<Format>,
    /// The language of the page, such as `de` or `zh-TW`. Default: the visitor's `language` fact.
    #[param(nullable = false)]
    language: Option<String>,
    /// The time zone of the page, such as `Europe/Berlin`. Default: the visitor's `timezone` fact.
    #[param(nullable = false)]
    zone: Option<String>,
}

/// `GET /v1/visitors/transcript`: returns the visitor's transcript.
async fn transcript(
    app: Data<App>,
    request: HttpRequest,
    query: Query<TranscriptQuery>,
) -> Result<HttpResponse, Problem> {
    let session = authenticate(&app, &request).await?;
    if !app.downloads.allow_download(session, Instant::now()) {
        return Err(rate_limit_error());
    }
    let Ok(_slot) = RENDER_SLOTS.try_acquire() else {
        return Err(Problem::unavailable("this node is busy generating other transcripts: try again"));
    };
    let view = read_session(&app, Reader::visitor(session), session).await?;
    check_open(&app, view.site)?;
    let (events, cut) = newest_with_earlier(&app, &view, Earlier::All).await?;
    let (name, rules) = site_email_settings(&app, view.site)?;
    let (clock, names) = clock_and_names(&app, view.site, &events).await;
    let site = Site { id: view.site, name: &name, rules: &rules, clock: &clock, names: &names, replies_to: None };
    let language = query.language.as_deref().or_else(|| fact(&view, "language"));
    let reader = Locale::new(language, query.zone.as_deref().or_else(|| fact(&view, "timezone")), rules.language);
    let transcript = compose::visitor_transcript(&site, (session, &events), cut, (&reader, visitor_name(&view)));
    Ok(compressed(&request, answer(&app, &transcript, (&reader, &clock), query.format).await).await)
}

#[derive(Debug, Serialize, ToSchema)]
struct TranscriptStatus {
    /// Whether the site sends email and the visitor has a verified address.
    can_email: bool,
    /// The address to which replies go. Null if there is none, or if someone else entered it for the visitor.
    email: Option<String>,
    /// Whether a form's answer replaces the address. False if an agent or the site has set it.
    can_change_email: bool,
}

/// `GET /v1/visitors/transcript/status`
async fn transcript_status(app: Data<App>, request: HttpRequest) -> Answer<TranscriptStatus> {
    let session = authenticate(&app, &request).await?;
    let view = read_session(&app, Reader::visitor(session), session).await?;
    let can_send = sends_transcripts(&app, view.site)?;
    let address = super::visitor_address::VisitorAddress::read(&app, &view).await?;
    let email = address.email;
    Ok(Json(TranscriptStatus {
        can_email: can_send && verified_address(&view).is_some(),
        email,
        can_change_email: address.can_change,
    }))
}

#[derive(Debug, Default, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
#[schema(as = OwnTranscriptBody)]
struct MailBody {
    /// Not allowed for visitors. The transcript is sent to the visitor's email address on file.
    to: Option<String>,
    /// The conversation number. Default: the latest conversation.
    conversation: Option<u64>,
    /// Set to `true` to send all conversations.
    #[serde(default)]
    whole: bool,
}

/// `POST /v1/visitors/transcript/mail`: sends the transcript to the visitor's address.
async fn mail_transcript(app: Data<App>, request: HttpRequest, body: Json<MailBody>) -> Result<HttpResponse, Problem> {
    let session = authenticate(&app, &request).await?;
    let MailBody { to, conversation, whole } = body.into_inner();
    if to.is_some() {
        // Anyone can be a visitor, and could otherwise make the site send email to any address.
        return Err(Problem::bad_request(
            "to: visitors cannot choose the recipient; the transcript is sent to their email address on file",
        ));
    }
    let view = read_session(&app, Reader::visitor(session), session).await?;
    check_open(&app, view.site)?;
    if view.blocked_until_ms.is_some_and(|until_ms| now_ms() < until_ms) {
        return Err(Problem::new(StatusCode::FORBIDDEN, "this visitor is blocked"));
    }
    let to = verified_address(&view).ok_or_else(|| Problem::conflict("the visitor has no email address on file"))?;
    let queue = queue_transcript(&app, &view, Some(to.to_string()), TranscriptRange::of(conversation, whole), true);
    super::transcript_quota::within_quota(&app, view.site, Box::pin(queue)).await?;
    Ok(HttpResponse::Accepted().finish())
}

/// The part of the session that a transcript contains.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum TranscriptRange {
    LastConversation,
    /// The number of the conversation within the session.
    Conversation(u64),
    /// The whole session.
    Whole,
}

impl TranscriptRange {
    /// Builds the range from the fields of a request.
    pub fn of(conversation: Option<u64>, whole: bool) -> TranscriptRange {
        match conversation {
            _ if whole => TranscriptRange::Whole,
            Some(number) => TranscriptRange::Conversation(number),
            None => TranscriptRange::LastConversation,
        }
    }
}

/// The visitor's address. An address set by an agent or the site takes precedence over one that the page reported.
pub fn address_of(view: &SessionView) -> Option<Address> {
    verified_address(view).or_else(|| fact(view, "email").and_then(address))
}

/// The address that an agent or the site set, or that the visitor confirmed. One that the page reported is ignored.
fn verified_address(view: &SessionView) -> Option<Address> {
    view.attributes.visitor.get("email").and_then(|text| address(text))
}

/// Before version 7, the site must also have turned its emails on.
fn sends_transcripts(app: &App, site: SiteId) -> Result<bool, Problem> {
    Ok(Transport::exists(app, site) && (app.cluster.has(Feature::Outbox) || site_email_settings(app, site)?.1.on))
}

/// Queues a transcript email to `to`, or else to the visitor's address. The queue is stored in the shard.
/// # Errors
/// The site cannot send, the address is missing or invalid, the conversation does not exist, or there were too many
/// requests.
pub async fn queue_transcript(
    app: &App,
    view: &SessionView,
    to: Option<String>,
    wanted: TranscriptRange,
    limited: bool,
) -> Result<(), Problem> {
    if !sends_transcripts(app, view.site)? {
        return Err(Problem::conflict("this site cannot send email: connect a mailbox, or set --smtp-url"));
    }
    let to = match to {
        Some(to) => address(&to).ok_or_else(|| Problem::bad_request("to must be a valid email address"))?.to_string(),
        None if address_of(view).is_none() => {
            return Err(Problem::bad_request("to is required because the visitor has no email address on file"));
        }
        None => String::new(),
    };
    let mut id = [0; 16];
    getrandom::fill(&mut id).map_err(|_| Problem::fault("failed to generate random bytes"))?;
    let (session, id) = (view.session, u128::from_be_bytes(id));
    let change = match seq_range(app, view, wanted).await? {
        Some((first, upto)) => EmailChange::RequestPartialTranscript { session, id, to, limited, first, upto },
        None => EmailChange::RequestTranscript { session, id, to, limited },
    };
    let shard = app.cluster.router.shard_of(Target::Session(session));
    match call_shard(app, shard, ShardCall::Propose(Command::Email { change })).await {
        ShardReply::Refused(Refused::LimitReached) => Err(rate_limit_error()),
        ShardReply::Refused(Refused::TargetInvalid) => Err(Problem::conflict("there are no messages yet")),
        other => done(other).map(|_| ()),
    }
}

/// Returns the first and last event of the range, or `None` for the whole session.
async fn seq_range(app: &App, view: &SessionView, wanted: TranscriptRange) -> Result<Option<(u64, u64)>, Problem> {
    let number = match wanted {
        TranscriptRange::Whole => return Ok(None),
        TranscriptRange::Conversation(number) => Some(number),
        TranscriptRange::LastConversation => None,
    };
    let (events, _) = newest_with_earlier(app, view, Earlier::Continued).await?;
    match conversation(&events, number) {
        Some(part) => Ok(Some(part)),
        None if number.is_some() => {
            Err(Problem::bad_request("conversation: the session has no conversation with that number"))
        }
        None => Err(Problem::conflict("there are no messages yet")),
    }
}

/// The query of a link from an email.
#[derive(Debug, Deserialize)]
struct LinkQuery {
    key: String,
    /// In an unsubscribe link from version 7 on: the hash of its recipient's address.
    address: Option<String>,
}

impl LinkQuery {
    fn secret(&self) -> Option<SecretBytes> {
        let bytes = hex::decode(&self.key).ok()?;
        [EMAIL_SECRET_BYTES, EMAIL_SIGNATURE_BYTES].contains(&bytes.len()).then_some(SecretBytes(bytes))
    }
}

/// `GET /v1/unsubscribe/{session}`: a page with a button. A GET must change nothing, because scanners open the links in
/// emails automatically.
async fn unsubscribe_page(app: Data<App>, request: HttpRequest) -> HttpResponse {
    let page = Box::pin(verified_unsubscribe_page(&app, &request)).await.unwrap_or_default();
    page.respond(&request, |texts| prompt(texts.unsubscribe_about, texts.unsubscribe_prompt))
}

/// The link has only the hash of its address, so an address that the visitor no longer has is left out.
async fn verified_unsubscribe_page(app: &App, request: &HttpRequest) -> Option<LinkPage> {
    let query = Query::<LinkQuery>::from_query(request.query_string()).ok()?;
    let hash = u128::from_str_radix(query.address.as_deref()?, 16).ok()?;
    let view = signed_session(app, request, compose::unsubscription(hash), query.secret()?).await?;
    let is_signed = |to: &String| identifier_hash(view.site, IdentifierKind::Email, to) == Some(hash);
    let to = address_of(&view).map(|to| to.to_string()).filter(is_signed);
    Some(LinkPage::of(app, &view, to).await)
}

async fn verified_confirm_page(app: &App, request: &HttpRequest) -> Option<LinkPage> {
    let query = Query::<ConfirmQuery>::from_query(request.query_string()).ok()?.into_inner();
    let until = query.until.map(|day| day.parse::<u16>()).transpose().ok()?;
    if until.is_some_and(|until| epoch_day(now_ms()) > until) {
        return None;
    }
    let to = address(&query.address)?.to_string();
    let proof = LinkQuery { key: query.key, address: None }.secret()?;
    let view = signed_session(app, request, compose::confirmation(&to, until), proof).await?;
    Some(LinkPage::of(app, &view, Some(to)).await)
}

/// The link's session, if its key has signed `text`. Before version 7 there is none, because the check would release
/// the waiting emails.
async fn signed_session(app: &App, request: &HttpRequest, text: String, proof: SecretBytes) -> Option<SessionView> {
    if !app.cluster.has(Feature::Outbox) {
        return None;
    }
    let session: SessionId = request.match_info().get("session")?.parse().ok()?;
    let change = EmailChange::Confirm { session, address: text, proof };
    call_session(app, session, ShardCall::Propose(Command::Email { change })).await.ok()?;
    read_session(app, Reader::visitor(session), session).await.ok()
}

/// `GET /v1/confirm/{session}`: a page with a button. As with unsubscribing, a GET must change nothing.
async fn confirm_page(app: Data<App>, request: HttpRequest) -> HttpResponse {
    let page = Box::pin(verified_confirm_page(&app, &request)).await.unwrap_or_default();
    page.respond(&request, |texts| prompt(texts.confirm_about, texts.confirm))
}

/// The query of the link with which a recipient confirms an address.
#[derive(Debug, Deserialize)]
struct ConfirmQuery {
    key: String,
    address: String,
    /// The last day on which the link is valid, counted from 1970. Legacy links have none.
    until: Option<String>,
}

/// `POST /v1/confirm/{session}`: stores the address as the visitor's. Agents see it, too.
async fn confirmed(
    app: Data<App>,
    request: HttpRequest,
    path: Path<String>,
    query: Query<ConfirmQuery>,
) -> Result<HttpResponse, Problem> {
    result_page(&request, Box::pin(confirm(&app, &path, query.into_inner())).await, |texts| paragraph(texts.confirmed))
}

async fn confirm(app: &App, path: &str, query: ConfirmQuery) -> Result<LinkPage, Problem> {
    let session: SessionId = path.parse().map_err(|_| invalid_link())?;
    let ConfirmQuery { key, address: to, until } = query;
    let until = until.map(|day| day.parse::<u16>()).transpose().map_err(|_| invalid_link())?;
    let to = address(&to).ok_or_else(invalid_link)?.to_string();
    let proof = LinkQuery { key: key.clone(), address: None }.secret().ok_or_else(invalid_link)?;
    let change = EmailChange::Confirm { session, address: compose::confirmation(&to, until), proof };
    let view = read_session(app, Reader::visitor(session), session)
        .await
        .map_err(|problem| if problem.status == 404 { invalid_link() } else { problem })?;
    check_open(app, view.site)?;
    // The link becomes invalid when it expires, or when the visitor's address changes. After a merge, it only
    // releases the email of the merged session.
    let has_other = address_of(&view).is_some_and(|known| !to.eq_ignore_ascii_case(known.as_ref()));
    if until.is_some_and(|until| epoch_day(now_ms()) > until) || has_other {
        return Err(invalid_link());
    }
    let site = Some(view.site);
    let act = Act::Attribute { whose: Whose::Visitor, name: "email".into(), value: Some(to.clone()) };
    let (device, from) = (CONFIRM_DEVICE.into(), Party::System);
    let set_email = Command::Act { session, site, from, device, n: 0, cid: key.into(), act };
    // The first command checks the link. Before version 7, repeating it releases the waiting email.
    let confirm = Command::Email { change };
    for command in [confirm.clone(), set_email, confirm] {
        match call_session(app, session, ShardCall::Propose(command)).await {
            Ok(_) => {}
            Err(problem) if problem.status == StatusCode::SERVICE_UNAVAILABLE.as_u16() => return Err(problem),
            Err(_) => return Err(invalid_link()),
        }
    }
    Ok(LinkPage::of(app, &view, Some(to)).await.with_chat_link(app, &view).await)
}

/// `POST /v1/unsubscribe/{session}`: stops missed replies and confirmation requests to the link's address, or with the
/// body `undo=1` allows them again. It works on a closed site too, so that no email follows when the site reopens.
/// Email clients also call this route for one-click unsubscribe (RFC 8058).
async fn unsubscribed(
    app: Data<App>,
    request: HttpRequest,
    path: Path<String>,
    query: Query<LinkQuery>,
    body: web::Bytes,
) -> Result<HttpResponse, Problem> {
    let can_undo = app.cluster.has(Feature::Outbox);
    let is_undo = can_undo && body.as_ref() == b"undo=1";
    let content = |texts: &Texts| match (is_undo, can_undo) {
        (true, _) => paragraph(texts.resubscribed),
        (false, false) => paragraph(texts.unsubscribed),
        (false, true) => format!(
            "{}<form method=\"post\"><p><button name=\"undo\" value=\"1\">{}</button></p></form>\n",
            paragraph(texts.unsubscribed),
            escape(texts.undo)
        ),
    };
    let outcome = match Box::pin(set_subscription(&app, &path, &query, !is_undo)).await {
        Ok(()) => Ok(Box::pin(verified_unsubscribe_page(&app, &request)).await.unwrap_or_default()),
        Err(problem) => Err(problem),
    };
    result_page(&request, outcome, content)
}

async fn set_subscription(app: &App, path: &str, query: &LinkQuery, is_unsubscribed: bool) -> Result<(), Problem> {
    let session: SessionId = path.parse().map_err(|_| invalid_link())?;
    let secret = query.secret().ok_or_else(invalid_link)?;
    let signed = query.address.as_deref().map(|hash| u128::from_str_radix(hash, 16));
    let signed = signed.transpose().map_err(|_| invalid_link())?;
    let change = match signed {
        Some(hash) => EmailChange::Confirm { session, address: compose::unsubscription(hash), proof: secret },
        None => EmailChange::Unsubscribe { session, secret },
    };
    match call_session(app, session, ShardCall::Propose(Command::Email { change })).await {
        Ok(_) if app.cluster.has(Feature::Outbox) || signed.is_some() => {}
        Ok(_) => return Ok(()),
        Err(problem) if problem.status == StatusCode::SERVICE_UNAVAILABLE.as_u16() => return Err(problem),
        Err(_) => return Err(invalid_link()),
    }
    let view = read_session(app, Reader::visitor(session), session).await?;
    let site = view.site;
    // An earlier link is valid only while the visitor has the address that it was sent to.
    let current = || identifier_hash(site, IdentifierKind::Email, address_of(&view)?.as_ref());
    let Some(address) = signed.or_else(current) else { return Ok(()) };
    let store = ShardCall::Propose(Command::SetSubscription { site, address, is_unsubscribed });
    done(call_shard(app, app.cluster.router.shard_of(Target::Desk(site)), store).await)?;
    let change = Box::new(OutboxChange::Subscription { address, is_unsubscribed });
    call_session(app, session, ShardCall::Propose(Command::Outbox { session, site, change })).await.map(drop)
}

fn invalid_link() -> Problem {
    Problem::not_found("this link is invalid or has expired")
}

/// The response to a link's button. If the link is invalid, a browser gets a page, and a program gets the problem.
fn result_page(
    request: &HttpRequest,
    outcome: Result<LinkPage, Problem>,
    content: impl Fn(&Texts) -> String,
) -> Result<HttpResponse, Problem> {
    let accepted = request.headers().get(header::ACCEPT).and_then(|value| value.to_str().ok());
    let is_browser = accepted.is_some_and(|types| types.starts_with("text/html"));
    match outcome {
        Ok(page) => Ok(page.respond(request, content)),
        Err(problem) if is_browser && problem.status == StatusCode::NOT_FOUND.as_u16() => {
            let mut page = LinkPage::default().respond(request, |texts| paragraph(texts.invalid_link));
            *page.status_mut() = StatusCode::NOT_FOUND;
            Ok(page)
        }
        Err(problem) => Err(problem),
    }
}
