//! Takes the answers that visitors send by e-mail from a mail server or its provider, and stores them as messages of the visitor.
//! Invariant: an e-mail that is delivered again is stored once. Nobody can answer in a conversation who got no e-mail about it.

use super::Caller;
use super::conversations::{call_session, own};
use crate::admin::sessions::of;
use crate::admin::{Answer, unexpected};
use crate::attachments::{check_visitor, field_in, file_in, is_form, of_email};
use crate::auth::hash_token;
use crate::backup::chunk::hex;
use crate::email::{Received, Reply, read};
use crate::http::problem::Problem;
use crate::run::App;
use actix_web::http::{StatusCode, header};
use actix_web::web::{Data, Json, Payload, ReqData};
use actix_web::{HttpMessage, HttpRequest};
use chat::percent;
use futures_util::StreamExt;
use proto::client::limits::{ATTACHMENTS_PER_MESSAGE_MAX, TEXT_BYTES_MAX};
use proto::ids::{SessionId, SiteId};
use proto::log::command::{Command, Party};
use proto::peer::{ShardCall, ShardReply};
use serde::Serialize;
use std::time::Duration;
use tokio::sync::Semaphore;
use utoipa::ToSchema;

/// Where answers are sent. Mailgun sends raw e-mails only to addresses that end with `mime`.
pub const PATH: &str = "/v1/mail/inbound/mime";

/// E-mails that a node reads at the same time.
static PLACES: Semaphore = Semaphore::const_new(4);
/// Largest e-mail, in bytes. Gmail sends up to 25 MiB of files, which the encoding makes longer by more than a third.
const EMAIL_BYTES_MAX: usize = 36 << 20;
/// Time limit for receiving the bytes of an e-mail.
const BODY_WITHIN: Duration = Duration::from_secs(60);
/// Fields of forms in which providers send the raw e-mail: SendGrid and Mailgun.
const FIELDS: [&str; 2] = ["email", "body-mime"];
/// The device name of answers by e-mail.
const DEVICE: &str = "email";
/// How many merges of sessions are followed.
const MERGES_MAX: usize = 8;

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
    let Ok(_place) = PLACES.try_acquire() else {
        return Err(Problem::unavailable("this node reads as many e-mails as it can, try again"));
    };
    let raw = raw_email(&request, received(&request, body).await?)?;
    let unread = |error: tokio::task::JoinError| match error.is_panic() {
        true => Problem::bad_request("the e-mail cannot be read"),
        false => Problem::unavailable("the node is stopping"),
    };
    let reply = match app.runtime.spawn_blocking(move || read(&raw)).await.map_err(unread)? {
        Ok(Received::Answer(reply)) => reply,
        Ok(Received::Automatic(header)) => {
            let ignored = Some(format!("a machine sent this e-mail, as its header {header} tells"));
            return Ok(Json(ReceivedView { ignored, ..ReceivedView::default() }));
        }
        Err(why) => return Err(Problem::bad_request(why)),
    };
    let session = Box::pin(answered(&app, caller.site, &reply)).await?;
    Box::pin(store(&app, session, reply)).await.map(Json)
}

fn too_large() -> Problem {
    let why = format!("an e-mail has at most {EMAIL_BYTES_MAX} bytes with its files: send large files in the chat");
    Problem::new(StatusCode::PAYLOAD_TOO_LARGE, why)
}

async fn received(request: &HttpRequest, mut body: Payload) -> Result<Vec<u8>, Problem> {
    let told = request.headers().get(header::CONTENT_LENGTH).and_then(|value| value.to_str().ok());
    if told.and_then(|text| text.parse::<u64>().ok()).is_some_and(|told| told > EMAIL_BYTES_MAX as u64) {
        return Err(too_large());
    }
    let mut bytes = Vec::new();
    let reading = async {
        while let Some(part) = body.next().await {
            let part = part.map_err(|_| Problem::bad_request("the body ends early"))?;
            if bytes.len() + part.len() > EMAIL_BYTES_MAX {
                return Err(too_large());
            }
            bytes.extend_from_slice(&part);
        }
        Ok(())
    };
    let late = |_| Problem::bad_request(format!("the body took longer than {} s", BODY_WITHIN.as_secs()));
    tokio::time::timeout(BODY_WITHIN, reading).await.map_err(late)??;
    Ok(bytes)
}

/// The raw e-mail in a body. Providers send it as a field of a form.
fn raw_email(request: &HttpRequest, body: Vec<u8>) -> Result<Vec<u8>, Problem> {
    if is_form(request) {
        return match field_in(request, &body, &FIELDS)? {
            Some(raw) => Ok(raw),
            None => file_in(request, body).map(|(_, raw)| raw),
        };
    }
    // `curl --data-binary` says that everything is such a form, if it is not told otherwise.
    let is_encoded = request.content_type().eq_ignore_ascii_case("application/x-www-form-urlencoded");
    let field = is_encoded.then(|| encoded_field(&body)).flatten();
    Ok(field.unwrap_or(body))
}

/// The raw e-mail in a form that is encoded like a query.
fn encoded_field(body: &[u8]) -> Option<Vec<u8>> {
    // An e-mail itself begins with the name of a header and a colon.
    let is_name = |byte: &u8| byte.is_ascii_alphanumeric() || matches!(byte, b'-' | b'_' | b'.' | b'%');
    if !body.iter().take_while(|byte| **byte != b'=').all(is_name) {
        return None;
    }
    body.split(|byte| *byte == b'&').find_map(|pair| {
        let (name, value) = std::str::from_utf8(pair).ok()?.split_once('=')?;
        FIELDS.contains(&name).then(|| percent::decoded(&value.replace('+', " ")))
    })
}

/// The session that was answered, or the one into which it was merged since then.
async fn answered(app: &Data<App>, site: SiteId, reply: &Reply) -> Result<SessionId, Problem> {
    let unknown = |problem: Problem| match problem.status {
        404 => Problem::not_found("this site has no conversation for the address that was answered"),
        _ => problem,
    };
    let mut view = own(app, site, &reply.to.session.to_string()).await.map_err(unknown)?;
    let foreign = |problem: Problem| match problem.status {
        503 => problem,
        _ => Problem::new(
            StatusCode::FORBIDDEN,
            "the address that was answered was not given to this sender: answer from the address that got the e-mail",
        ),
    };
    let check = Command::Email { change: reply.to.check(&reply.from) };
    call_session(app, view.session, ShardCall::Propose(check)).await.map_err(foreign)?;
    for _ in 0..MERGES_MAX {
        let Some(into) = view.merged_into else { break };
        view = of(app, into).await?;
    }
    Ok(view.session)
}

/// Stores an answer as the visitor's message. Files that do not fit into one message are sent in further ones.
async fn store(app: &Data<App>, session: SessionId, reply: Reply) -> Result<ReceivedView, Problem> {
    let Reply { id, mut text, files, .. } = reply;
    if text.is_empty() && files.is_empty() {
        return Err(Problem::refused("the e-mail holds only what it quotes: write an answer above it"));
    }
    if text.len() > TEXT_BYTES_MAX {
        let why = format!("an answer has at most {TEXT_BYTES_MAX} bytes of text: send a long one as a file");
        return Err(Problem::new(StatusCode::PAYLOAD_TOO_LARGE, why));
    }
    let names: String = files.iter().map(|file| format!("\n{}", file.name)).collect();
    // The address of the mail server says nothing about the visitor.
    check_visitor(app, None, session, &format!("{text}{names}")).await?;
    let mut attachments = Vec::new();
    for (file, number) in files.into_iter().zip(0..) {
        let key = format!("{id}\n{number}");
        attachments.push(Box::pin(of_email(app, session, &key, &file.name, file.bytes)).await?);
    }
    let count = attachments.len().div_ceil(ATTACHMENTS_PER_MESSAGE_MAX).max(1);
    let mut view = ReceivedView { session: Some(session), ..ReceivedView::default() };
    for number in 0..count {
        let rest = attachments.split_off(attachments.len().min(ATTACHMENTS_PER_MESSAGE_MAX));
        let send = Command::Send {
            session,
            from: Party::Visitor,
            device: DEVICE.into(),
            n: 0,
            cid: hex(&hash_token(&format!("{id}\n{number}"))).into(),
            text: std::mem::take(&mut text).into(),
            reply_to: None,
            attachments: std::mem::replace(&mut attachments, rest),
        };
        let ShardReply::Sent { seq, dup, .. } = call_session(app, session, ShardCall::Propose(send)).await? else {
            return Err(unexpected());
        };
        // The leader does not push the event to the node that sent it, so this node tells its own sockets.
        app.hub.heard(session, seq);
        (view.seq, view.dup) = (view.seq.or(Some(seq)), dup);
    }
    Ok(view)
}

#[cfg(test)]
mod tests {
    use super::*;
    use actix_web::test::TestRequest;

    const RAW: &str =
        "From: ada@example.org\r\nTo: reply@shop.example\r\n\r\nhttps://shop.example/?a=1&email=2 100% +1\r\n";

    fn taken(kind: &str, body: &str) -> String {
        let request = TestRequest::post().insert_header(("content-type", kind)).to_http_request();
        String::from_utf8(raw_email(&request, body.as_bytes().to_vec()).unwrap()).unwrap()
    }

    #[test]
    fn an_e_mail_is_found_however_servers_and_providers_send_it() {
        let field = |name: &str| {
            let part = |name: &str, value: &str| {
                format!("--x\r\nContent-Disposition: form-data; name=\"{name}\"\r\n\r\n{value}\r\n")
            };
            format!("{}{}--x--\r\n", part("to", "reply"), part(name, RAW))
        };
        let encoded: String = url::form_urlencoded::Serializer::new(String::new())
            .append_pair("recipient", "reply@shop.example")
            .append_pair("body-mime", RAW)
            .finish();
        for (kind, body) in [
            ("message/rfc822", RAW.to_owned()),
            ("application/x-www-form-urlencoded", RAW.to_owned()),
            ("application/x-www-form-urlencoded", encoded),
            ("multipart/form-data; boundary=x", field("email")),
            ("multipart/form-data; boundary=x", field("body-mime")),
            ("multipart/form-data; boundary=x", field("mail\"; filename=\"a.eml")),
        ] {
            assert_eq!(taken(kind, &body), RAW, "{kind}: {body}");
        }
    }
}
