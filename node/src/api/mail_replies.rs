//! Receives visitors' replies by e-mail from a mail server or provider, and stores them as messages of the visitor.
//! Invariant: the body of an e-mail is parsed only after its reply address is verified. An e-mail that is delivered again is stored once.

use super::Caller;
use super::conversations::{call_session, own};
use super::transcript::clock_of;
use crate::app::App;
use crate::attachments::{check_visitor, is_form, of_email};
use crate::backup::chunk::hex;
use crate::calls::meta::unexpected;
use crate::calls::sessions::SessionView;
use crate::email::{self, Content, File, Places, Received, Reply, SentText, Site, Wrapping};
use crate::http::extractors::Answer;
use crate::http::problem::Problem;
use crate::site::storage_quota;
use crate::util::secrets::hash_token;
use actix_web::http::{StatusCode, header};
use actix_web::web::{Data, Json, Payload, ReqData};
use actix_web::{HttpMessage, HttpRequest};
use cluster::shard::now_ms;
use futures_util::StreamExt;
use proto::client::limits::{ATTACHMENTS_PER_MESSAGE_MAX, HISTORY_LIMIT_MAX, TEXT_BYTES_MAX};
use proto::ids::{AttachmentId, SessionId, SiteId};
use proto::log::command::{Command, Party};
use proto::model::action::Act;
use proto::peer::{Page, ShardCall, ShardReply};
use serde::Serialize;
use tokio::sync::Semaphore;
use utoipa::ToSchema;

/// Where replies are sent. Mailgun sends raw e-mails only to URLs that end with `mime`.
pub const PATH: &str = "/v1/mail/inbound/mime";

static PLACES: Places = Places::new();
/// E-mails that a node parses at the same time. Parsing takes up to three times the size of the e-mail in memory.
static PARSERS: Semaphore = Semaphore::const_new(1);
/// Largest e-mail, in bytes. Gmail sends up to 25 MiB of files, which the encoding makes longer by more than a third.
const EMAIL_BYTES_MAX: usize = 36 << 20;
/// The device name of replies by e-mail.
const DEVICE: &str = "email";
/// The name of the attachment with the original e-mail.
const ORIGINAL_NAME: &str = "original-email.eml";

/// What became of an e-mail. Either way, it need not be sent again.
#[derive(Debug, Default, Serialize, ToSchema)]
pub struct ReceivedView {
    /// The session that has the message; null if the e-mail is no message.
    #[schema(value_type = Option<String>)]
    pub session: Option<SessionId>,
    /// Number (`seq`) of the message in its session.
    pub seq: Option<u64>,
    /// True when the e-mail was delivered before, and stored then.
    pub dup: bool,
    /// Why the e-mail is no message: a machine sent it.
    pub ignored: Option<String>,
}

/// `POST /v1/mail/inbound/mime`: the body is the raw e-mail, or a form with it.
pub async fn receive(
    app: Data<App>,
    caller: ReqData<Caller>,
    request: HttpRequest,
    body: Payload,
) -> Answer<ReceivedView> {
    let outcome = Box::pin(process(&app, caller.site, &request, body)).await;
    let result = match &outcome {
        Ok(view) if view.ignored.is_some() => "ignored",
        Ok(view) if view.dup => "duplicate",
        Ok(_) => "stored",
        Err(problem) if is_temporary(problem) => "deferred",
        Err(problem) => {
            tracing::info!(site = %caller.site, status = problem.status, reason = problem.detail, "refused an inbound e-mail");
            "refused"
        }
    };
    metrics::counter!("chat_email_received_total", "result" => result).increment(1);
    outcome.map(Json)
}

async fn process(app: &Data<App>, site: SiteId, request: &HttpRequest, body: Payload) -> Result<ReceivedView, Problem> {
    let busy = || Problem::unavailable("this node is receiving too many e-mails for this site, try again");
    let _place = PLACES.take(site).ok_or_else(busy)?;
    let (body, wrapping) = (read_body(request, body).await?, wrapping_of(request));
    let reply = match parse(app, move || email::read(body.into(), &wrapping)).await? {
        Received::Reply(reply) => reply,
        Received::Automatic(header) => {
            let ignored = Some(format!("the header {header} marks this e-mail as automatic"));
            return Ok(ReceivedView { ignored, ..ReceivedView::default() });
        }
    };
    let unknown = |problem: Problem| match problem.status {
        404 => Problem::not_found("this site has no conversation for the reply address"),
        _ => problem,
    };
    let view = own(app, site, &reply.to.session.to_string()).await.map_err(unknown)?;
    let recipient = verified_recipient(app, &view, &reply).await?;
    let from = email::one_line(&reply.from);
    let stored = async {
        check_still_valid(&view, &reply, &recipient)?;
        let (id, sent) = (reply.id.clone(), sent_text(app, &view).await?);
        let content = parse(app, move || Ok(reply.content(&sent)?)).await?;
        Box::pin(store(app, &view, &id, content)).await
    };
    let stored = stored.await;
    if let Err(problem) = &stored
        && !is_temporary(problem)
    {
        // Some providers drop a refused e-mail without a bounce. One note a day for each reason is enough to make the agent ask.
        let key = format!("refused {} {}", email::day_of(now_ms()), problem.detail);
        let text = format!("An e-mail reply from {from} was refused: {}.", problem.detail);
        add_note(app, site, view.merged_into.unwrap_or(view.session), &key, text).await?;
    }
    stored
}

/// Whether the mail server should deliver the e-mail again later.
fn is_temporary(problem: &Problem) -> bool {
    matches!(problem.status, 408 | 429 | 500 | 503)
}

async fn read_body(request: &HttpRequest, mut body: Payload) -> Result<Vec<u8>, Problem> {
    let too_large = || {
        let why = format!("an e-mail has at most {EMAIL_BYTES_MAX} bytes with its files: send large files in the chat");
        Problem::new(StatusCode::PAYLOAD_TOO_LARGE, why)
    };
    let length = request.headers().get(header::CONTENT_LENGTH).and_then(|value| value.to_str().ok()?.parse().ok());
    if length.is_some_and(|length: usize| length > EMAIL_BYTES_MAX) {
        return Err(too_large());
    }
    let mut bytes = Vec::with_capacity(length.unwrap_or(0));
    while let Some(part) = body.next().await {
        let part = part.map_err(|_| Problem::bad_request("the body ends early"))?;
        if bytes.len() + part.len() > EMAIL_BYTES_MAX {
            return Err(too_large());
        }
        bytes.extend_from_slice(&part);
    }
    Ok(bytes)
}

fn wrapping_of(request: &HttpRequest) -> Wrapping {
    if is_form(request) {
        let boundary =
            request.mime_type().ok().flatten().and_then(|kind| Some(kind.get_param("boundary")?.to_string()));
        return Wrapping::Multipart { boundary: boundary.unwrap_or_default() };
    }
    let is_encoded = request.content_type().eq_ignore_ascii_case("application/x-www-form-urlencoded");
    if is_encoded { Wrapping::UrlEncoded } else { Wrapping::None }
}

/// Runs a parser on a thread that may block.
async fn parse<T: Send + 'static>(
    app: &App,
    parser: impl FnOnce() -> Result<T, Problem> + Send + 'static,
) -> Result<T, Problem> {
    let turn = PARSERS.acquire().await;
    let parsed = app.runtime.spawn_blocking(move || {
        let _turn = turn;
        parser()
    });
    parsed.await.map_err(|error| match error.is_panic() {
        true => Problem::bad_request("the e-mail cannot be read"),
        false => Problem::unavailable("the node is stopping"),
    })?
}

/// The address that the reply address was signed for: the visitor's current one, or else the sender's.
async fn verified_recipient(app: &App, view: &SessionView, reply: &Reply) -> Result<String, Problem> {
    let current = email::address_of(view).map(|address| address.to_string());
    let sender = email::address(&reply.from).map(|address| address.to_string());
    let sender = sender.filter(|sender| current.as_ref().is_none_or(|current| !current.eq_ignore_ascii_case(sender)));
    for recipient in current.into_iter().chain(sender) {
        let check = Command::Email { change: reply.to.check(&recipient) };
        match call_session(app, view.session, ShardCall::Propose(check)).await {
            Ok(_) => return Ok(recipient),
            Err(problem) if is_temporary(&problem) => return Err(problem),
            Err(_) => {}
        }
    }
    Err(Problem::new(StatusCode::FORBIDDEN, "the reply address was not given to this sender, or is no longer valid"))
}

/// Refuses a genuine reply address that this sender may not use, or not any longer.
fn check_still_valid(view: &SessionView, reply: &Reply, recipient: &str) -> Result<(), Problem> {
    let is_current = email::address_of(view).is_none_or(|current| email::is_same_mailbox(current.as_ref(), recipient));
    let reason = match () {
        () if !email::is_same_mailbox(&reply.from, recipient) => "the reply address was not given to this sender",
        () if view.merged_into.is_some() => "the reply address ended when the visitor logged in",
        () if !is_current => "the visitor has a different e-mail address now",
        () if reply.to.is_expired(now_ms()) => "the reply address has expired",
        () => return Ok(()),
    };
    Err(Problem::new(StatusCode::FORBIDDEN, reason))
}

/// What the reply may quote. If the history cannot be read, the quotation is kept rather than the reply delayed.
async fn sent_text(app: &App, view: &SessionView) -> Result<SentText, Problem> {
    let (session, page, limit) = (view.session, Page::Before(view.head + 1), HISTORY_LIMIT_MAX as u32);
    let events =
        match call_session(app, session, ShardCall::History { session, page, limit, site: Some(view.site) }).await {
            Ok(ShardReply::History { events, .. }) => events,
            _ => Vec::new(),
        };
    let ((name, rules), clock) = (email::site_of(app, view.site)?, clock_of(app, view.site).await);
    let site = Site { id: view.site, name: &name, rules: &rules, clock: &clock, replies_to: None };
    Ok(email::sent_text(app.mailer.as_ref().map(|mailer| mailer.from()), &site, session, &events))
}

/// Stores what fits as the visitor's message, and tells the agent in a note what was left out.
async fn store(app: &Data<App>, view: &SessionView, id: &str, mut content: Content) -> Result<ReceivedView, Problem> {
    let session = view.session;
    let names: String = content.files.iter().map(|file| format!("\n{}", file.name)).collect();
    // The network address is the mail server's, so blocked networks do not apply.
    check_visitor(app, None, session, &format!("{}{names}", content.text)).await?;
    // The original is stored first, so that it still fits when the files exhaust a quota.
    let original =
        content.original.take().map(|bytes| ("original".to_owned(), File { name: ORIGINAL_NAME.into(), bytes }));
    let files = std::mem::take(&mut content.files).into_iter().enumerate().map(|(at, file)| (at.to_string(), file));
    let (mut attachments, mut has_original) = (Vec::new(), false);
    for (key, file) in original.into_iter().chain(files) {
        let stored = async {
            storage_quota::check_room(app, view.site)?;
            of_email(app, session, &format!("{id}\n{key}"), &file.name, file.bytes).await
        };
        match Box::pin(stored).await {
            Ok(attachment) => {
                attachments.push(attachment);
                has_original |= key == "original";
            }
            Err(problem) if is_temporary(&problem) => return Err(problem),
            Err(problem) => content.omit_file(&file.name, &problem.detail),
        }
    }
    if content.text.is_empty() && attachments.is_empty() {
        return Err(Problem::refused("the e-mail has no text, and its files exceed a storage limit"));
    }
    attachments.rotate_left(usize::from(has_original));
    let received = send(app, session, id, content.text, &attachments).await?;
    if !content.omissions.is_empty() {
        let hint = if has_original { format!(" See the attachment {ORIGINAL_NAME}.") } else { String::new() };
        let text = format!("The message above may not show the whole e-mail.{hint}\n{}", content.omissions.join("\n"));
        add_note(app, view.site, session, &format!("{id}\nnote"), text).await?;
    }
    Ok(received)
}

/// Sends the visitor's message. Files that do not fit into one message are sent in further ones.
async fn send(
    app: &App,
    session: SessionId,
    id: &str,
    mut text: String,
    attachments: &[AttachmentId],
) -> Result<ReceivedView, Problem> {
    let mut view = ReceivedView { session: Some(session), ..ReceivedView::default() };
    let mut groups = attachments.chunks(ATTACHMENTS_PER_MESSAGE_MAX);
    for number in 0..groups.len().max(1) {
        let send = Command::Send {
            session,
            from: Party::Visitor,
            device: DEVICE.into(),
            n: 0,
            cid: hex(&hash_token(&format!("{id}\n{number}"))).into(),
            text: std::mem::take(&mut text).into(),
            reply_to: None,
            attachments: groups.next().unwrap_or_default().to_vec(),
        };
        let (seq, dup) = append(app, session, send).await?;
        (view.seq, view.dup) = (view.seq.or(Some(seq)), dup);
    }
    Ok(view)
}

/// Adds a note for agents, once for each `key`. Only a temporary failure is an error.
async fn add_note(app: &App, site: SiteId, session: SessionId, key: &str, mut text: String) -> Result<(), Problem> {
    text.truncate(text.floor_char_boundary(TEXT_BYTES_MAX));
    let (act, cid) = (Act::Note { text, mentions: Vec::new() }, hex(&hash_token(key)).into());
    let note = Command::Act { session, site: Some(site), from: Party::System, device: DEVICE.into(), n: 0, cid, act };
    append(app, session, note).await.err().filter(is_temporary).map_or(Ok(()), Err)
}

/// Appends an event. Returns its seq, and whether it was stored before.
async fn append(app: &App, session: SessionId, command: Command) -> Result<(u64, bool), Problem> {
    let ShardReply::Sent { seq, dup, .. } = call_session(app, session, ShardCall::Propose(command)).await? else {
        return Err(unexpected());
    };
    // The leader does not push the event to the node that proposed it, so this node notifies its own sockets.
    app.hub.heard(session, seq);
    Ok((seq, dup))
}
