//! The route that receives visitors' replies and emails to a site's mailboxes from a mail server or provider.
//! `node_channels::email` verifies and stores them.

use actix_web::http::StatusCode;
use actix_web::http::header::CONTENT_LENGTH;
use actix_web::web::{Bytes, Data, Json, Payload, ReqData};
use actix_web::{HttpMessage, HttpRequest};
use channels::email::{Arrival, Stored, Wrapping, extract_raw_email};
use futures_util::StreamExt;
use host::{Error, Host};
use node_base::http::problem::Problem;
use node_channels::mailer::{INBOUND_BYTES_MAX, INBOUND_SLOTS};
use node_services::app::App;
use node_services::attachments::is_form;
use node_services::auth::access::{Access, Caller, Scope};
use node_services::extensions::NodeHost;
use node_services::http::extractors::Answer;
use node_services::http::route::Route;
use proto::ids::{SessionId, SiteId};
use proto::log::command::AgentRole;
use serde::Serialize;
use std::time::Duration;
use utoipa::ToSchema;

/// Where replies are sent. Mailgun sends raw emails only to URLs that end with `mime`.
pub const PATH: &str = "/v1/mail/inbound/mime";
/// How many bytes of an email that is too large are read, and for how long.
const START_BYTES: usize = 64 << 10;
const START_TIMEOUT: Duration = Duration::from_secs(2);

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
            let listed = Box::pin(node_channels::email::receive(app, site, raw, Some(INBOUND_BYTES_MAX))).await;
            return Err(listed.err().filter(Error::is_temporary).unwrap_or_else(|| too_large().into()));
        }
    };
    let raw = host.parse(move || extract_raw_email(body.into(), &wrapping)).await??;
    view_of(Box::pin(node_channels::email::receive(app, site, raw, None)).await?)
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
