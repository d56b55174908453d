//! The route that receives visitors' replies and emails to a site's mailboxes from a mail server or provider.
//! `channels::email` verifies and stores them.

use crate::gateway::emails::address_of;
use actix_web::http::StatusCode;
use actix_web::http::header::CONTENT_LENGTH;
use actix_web::web::{Bytes, Data, Json, Payload, ReqData};
use actix_web::{HttpMessage, HttpRequest};
use channels::email::{
    Arrival, ChatBounce, Conversation, Received, Reply, SentText, Stored, Wrapping, deliver, extract_raw_email,
    note_automatic, read, redirect,
};
use futures_util::StreamExt;
use host::{Error, Host};
use node_base::http::problem::Problem;
use node_channels::mailer::{self, INBOUND_BYTES_MAX, INBOUND_SLOTS, Site, site_email_settings};
use node_services::app::App;
use node_services::attachments::is_form;
use node_services::auth::access::{Access, Caller, Scope};
use node_services::extensions::NodeHost;
use node_services::http::extractors::Answer;
use node_services::http::route::Route;
use node_services::transcript::{Reader, clock_and_names, fact, visitor_name};
use node_sockets::calls::sessions::{SessionView, read_session, read_site_session};
use node_sockets::calls::shards::call_session;
use proto::client::limits::HISTORY_LIMIT_MAX;
use proto::ids::{SessionId, SiteId};
use proto::log::command::AgentRole;
use proto::peer::{Page, ShardCall, ShardReply};
use serde::Serialize;
use std::time::Duration;
use utoipa::ToSchema;

/// Where replies are sent. Mailgun sends raw emails only to URLs that end with `mime`.
pub const PATH: &str = "/v1/mail/inbound/mime";
/// How many bytes of an email that is too large are read, and for how long.
const START_BYTES: usize = 64 << 10;
const START_TIMEOUT: Duration = Duration::from_secs(2);
/// Two sessions that are merged into each other form a cycle for a moment.
const MERGES_FOLLOWED_MAX: usize = 8;

pub(crate) fn routes() -> Vec<Route<Access>> {
    vec![
        Route::post(
            PATH,
            Access::new(AgentRole::Supervisor, Scope::ReceiveMail),
            "mail receive",
            "Receive a visitor's email reply (send the raw email as the body)",
            receive,
        )
        .takes_file()
        .also(&[404])
        .once()
        .unaudited(),
    ]
}

/// The result of receiving an email. Do not deliver the email again.
#[derive(Debug, Default, Serialize, ToSchema)]
pub struct ReceivedView {
    /// The session that contains the message. Null if the email was ignored.
    #[schema(value_type = Option<String>)]
    pub session: Option<SessionId>,
    /// The message's sequence number in its session.
    pub seq: Option<u64>,
    /// True if an earlier delivery already stored the email.
    pub dup: bool,
    /// Why the email was ignored, for example because it is an automatic reply.
    pub ignored: Option<String>,
}

/// `POST /v1/mail/inbound/mime`: the body is the raw email, or a form with it.
async fn receive(app: Data<App>, caller: ReqData<Caller>, request: HttpRequest, body: Payload) -> Answer<ReceivedView> {
    let outcome = Box::pin(process(&app, caller.site, &request, body)).await;
    let result = match &outcome {
        Ok(view) if view.ignored.is_some() => "ignored",
        Ok(view) if view.dup => "duplicate",
        Ok(_) => "stored",
        Err(error) if error.is_temporary() => "deferred",
        Err(error) => {
            tracing::info!(site = %caller.site, status = error.status, reason = error.detail, "refused an inbound email");
            "refused"
        }
    };
    metrics::counter!("chat_email_received_total", "result" => result).increment(1);
    Ok(Json(outcome?))
}

async fn process(app: &Data<App>, site: SiteId, request: &HttpRequest, body: Payload) -> Result<ReceivedView, Error> {
    let busy = || Problem::unavailable("this node is receiving too many emails for this site: try again");
    let _slot = INBOUND_SLOTS.take(site).ok_or_else(busy)?;
    let (host, wrapping) = (NodeHost(app.clone()), wrapping_of(request));
    let declared = request.headers().get(CONTENT_LENGTH).and_then(|value| value.to_str().ok()?.parse::<usize>().ok());
    let body = match read_body(body, declared.unwrap_or(0)).await? {
        Body::Whole(body) => body,
        Body::TooLarge(start) => {
            // In a form, the email may begin after the bytes that were read. Its entry in the Filtered list then shows
            // only the reason.
            let raw = extract_raw_email(start.clone(), &wrapping).unwrap_or(start);
            Box::pin(node_channels::email::receive(app, site, raw, Some(INBOUND_BYTES_MAX))).await?;
            return Err(too_large().into());
        }
    };
    let raw = host.parse(move || extract_raw_email(body.into(), &wrapping)).await??;
    if let Some(arrival) = Box::pin(node_channels::email::receive(app, site, raw.clone(), None)).await? {
        return view_of(arrival);
    }
    let in_mailbox = Box::pin(node_channels::email::receive_redirected(app, site, raw.clone()));
    let (bounce, received) = host.parse(move || (ChatBounce::read(&raw), read(raw, &Wrapping::None))).await?;
    if let Some(bounce) = bounce
        && Box::pin(bounce.record(&host, site)).await?
    {
        return view_of(Arrival::Bounce(Vec::new()));
    }
    let reply = match received? {
        Received::Reply(reply) => reply,
        Received::Automatic(header, reply) => {
            let reason = format!("the header {header} marks this email as automatic");
            if let Some(reply) = reply {
                let noted = match conversation_of(app, site, &reply).await {
                    Ok((to, _)) => Box::pin(note_automatic(&host, &to, &reply, &reason)).await,
                    Err(error) => Err(error),
                };
                // A refusal would make the mail server answer an automatic email with a bounce.
                noted.err().filter(Error::is_temporary).map_or(Ok(()), Err)?;
            }
            return Ok(ReceivedView { ignored: Some(reason), ..ReceivedView::default() });
        }
    };
    let (to, view) = conversation_of(app, site, &reply).await?;
    if let Some(arrival) = Box::pin(redirect(&host, &to, &reply, in_mailbox)).await? {
        return view_of(arrival);
    }
    let Stored { seq, dup } = Box::pin(deliver(&host, &to, reply, sent_text(app, &view))).await?;
    Ok(ReceivedView { session: Some(to.session), seq: Some(seq), dup, ignored: None })
}

enum Body {
    Whole(Vec<u8>),
    /// The start, from which the Filtered list gets the sender and the subject.
    TooLarge(Bytes),
}

/// `declared` is 0 for a chunked body.
async fn read_body(mut body: Payload, declared: usize) -> Result<Body, Problem> {
    let mut bytes = Vec::new();
    if declared > INBOUND_BYTES_MAX {
        let deadline = tokio::time::Instant::now() + START_TIMEOUT;
        while bytes.len() < START_BYTES
            && let Ok(Some(Ok(part))) = tokio::time::timeout_at(deadline, body.next()).await
        {
            bytes.extend_from_slice(&part);
        }
    } else {
        bytes.reserve_exact(declared);
        loop {
            let Some(part) = body.next().await else { return Ok(Body::Whole(bytes)) };
            let part = part.map_err(|_| Problem::bad_request("the request body is incomplete"))?;
            if bytes.len() + part.len() > INBOUND_BYTES_MAX {
                break;
            }
            bytes.extend_from_slice(&part);
        }
    }
    Ok(Body::TooLarge(Bytes::copy_from_slice(&bytes[..bytes.len().min(START_BYTES)])))
}

/// Returns the session that gets the reply, and the one whose email it answers.
async fn conversation_of(app: &Data<App>, site: SiteId, reply: &Reply) -> Result<(Conversation, SessionView), Error> {
    let unknown = |problem: Problem| match problem.status {
        404 => Problem::not_found("this site has no conversation for the reply address"),
        _ => problem,
    };
    let view = read_site_session(app, site, &reply.to.session.to_string()).await.map_err(unknown)?;
    let last = Box::pin(last_merge_target(app, &view)).await?;
    let to = last.as_ref().filter(|last| is_user_with_same_address(last, &view)).unwrap_or(&view);
    let merged_into =
        last.as_ref().map_or(view.merged_into, |last| (last.session != to.session).then_some(last.session));
    Ok((Conversation { site, session: to.session, visitor: to.visitor, merged_into, address: address_of(to) }, view))
}

/// The session in which a merged one continues. A customer who was merged by a supervisor can later sign in.
async fn last_merge_target(app: &App, view: &SessionView) -> Result<Option<SessionView>, Problem> {
    let mut last = None;
    for _ in 0..MERGES_FOLLOWED_MAX {
        let Some(into) = last.as_ref().unwrap_or(view).merged_into else { break };
        match read_session(app, into).await {
            Err(problem) if problem.status == 404 => break,
            other => last = Some(other?),
        }
    }
    Ok(last)
}

/// A session that is not verified, or that has another address, may be someone else's.
fn is_user_with_same_address(user: &SessionView, merged: &SessionView) -> bool {
    let addresses = user.attributes.visitor.get("email").zip(address_of(merged));
    user.identified && addresses.is_some_and(|(own, given)| own.eq_ignore_ascii_case(given.as_ref()))
}

fn view_of(arrival: Arrival) -> Result<ReceivedView, Error> {
    let ignored = |why: String| ReceivedView { ignored: Some(why), ..ReceivedView::default() };
    match arrival {
        Arrival::Message(session, Stored { seq, dup }) => {
            Ok(ReceivedView { session: Some(session), seq: Some(seq), dup, ignored: None })
        }
        Arrival::Bounce(_) => Ok(ignored("this email is a bounce".to_owned())),
        Arrival::Ignored(left_out) => Ok(ignored(left_out.reason)),
        Arrival::Refused(left_out, status) => Err(Error::new(status, left_out.reason)),
    }
}

fn too_large() -> Problem {
    let why =
        format!("an email with its files must not exceed {INBOUND_BYTES_MAX} bytes: send large files in the chat");
    Problem::new(StatusCode::PAYLOAD_TOO_LARGE, why)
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

/// Returns the text that the reply may quote. If the history cannot be read, the quote stays in the reply, so that the
/// reply is not delayed.
async fn sent_text(app: &App, view: &SessionView) -> Result<SentText, Error> {
    let (session, page, limit) = (view.session, Page::Before(view.head + 1), HISTORY_LIMIT_MAX as u32);
    let events =
        match call_session(app, session, ShardCall::History { session, page, limit, site: Some(view.site) }).await {
            Ok(ShardReply::History { events, .. }) => events,
            _ => Vec::new(),
        };
    let ((name, rules), (clock, names)) =
        (site_email_settings(app, view.site)?, clock_and_names(app, view.site, &events).await);
    let site = Site { id: view.site, name: &name, rules: &rules, clock: &clock, names: &names, replies_to: None };
    let reader = Reader::new(fact(view, "language"), fact(view, "timezone"), rules.language);
    let from = app.mailer.as_ref().map(|mailer| mailer.from());
    Ok(mailer::sent_text(from, &site, (session, &events), (&reader, visitor_name(view))))
}
