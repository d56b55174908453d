//! Lets clients safely retry a write on any node, with an `Idempotency-Key`.
//! Invariant: a retry with the same key and token gets the original response, or an error that explains why not. A
//! response that contains a secret is not stored.
//! Source: the IETF draft "The Idempotency-Key HTTP Header Field".

use super::body::restore_body;
use super::idempotency_holder;
use super::redaction::{conversation_for, customer_for};
use super::route::{Content, Route};
use crate::app::App;
use crate::auth::access::Caller;
use actix_web::body::{BoxBody, MessageBody, to_bytes_limited};
use actix_web::dev::{ServiceRequest, ServiceResponse};
use actix_web::http::header::HeaderMap;
use actix_web::middleware::Next;
use actix_web::web::{Bytes, Data};
use actix_web::{HttpMessage, HttpResponse, ResponseError};
use cluster::meta::IDEMPOTENCY_BODY_BYTES_MAX;
use node_base::http::problem::{Problem, too_large};
use node_sockets::calls::ask::ask;
use node_sockets::calls::meta::{propose, unexpected};
use node_sockets::reads::customers::CustomerRequest;
use proto::ids::{SessionId, SiteId};
use proto::log::command::{IdempotencyState, IdempotentResponse, MetaCommand, TokenHash};
use proto::model::reader::Reader;
use proto::peer::MetaReply;
use sha2::{Digest, Sha256};

/// Responses that describe a visitor. Only their session ID is stored.
#[derive(Debug, Clone, Copy)]
enum View {
    Site,
    Operator,
    Customer,
}

impl View {
    fn of(answer: &Content) -> Option<View> {
        let Content::Json(shape) = answer else { return None };
        match shape.name.as_str() {
            "Conversation" => Some(View::Site),
            "SessionView" => Some(View::Operator),
            "Customer" => Some(View::Customer),
            _ => None,
        }
    }
}

/// The name of the response type, if a route's successful responses are stored in full. Erasing a visitor does not
/// remove them, so they must hold none of the visitor's data.
pub fn stored_response<A>(route: &Route<A>) -> Option<&str> {
    let Content::Json(shape) = &route.success.1 else { return None };
    let is_stored = route.method.is_write() && !route.is_idempotent && !route.is_secret;
    (is_stored && View::of(&route.success.1).is_none()).then_some(shape.name.as_str())
}

const HEADER: &str = "idempotency-key";
/// The maximum length of a key, in bytes.
pub const KEY_BYTES_MAX: usize = 255;
/// The maximum size of a response that can be read, in bytes. No write returns a larger one.
const ANSWER_BYTES_MAX: usize = 1 << 20;

/// Passes a request to its route. A write with a key runs only once. `bearer` is the hash of the caller's credential.
/// # Errors
/// Any error from the route.
pub async fn run_middleware<A, B: MessageBody + 'static>(
    app: &Data<App>,
    route: &Route<A>,
    bearer: &TokenHash,
    request: ServiceRequest,
    next: Next<B>,
) -> Result<ServiceResponse<BoxBody>, actix_web::Error> {
    if route.method.is_write() && !route.is_idempotent && request.headers().contains_key(HEADER) {
        let view = View::of(&route.success.1);
        return execute_once(app, (route.is_secret, view), bearer, request, next).await;
    }
    next.call(request).await.map(ServiceResponse::map_into_boxed_body)
}

/// Executes a write that has a key. With `is_secret`, the response contains a secret and is not stored. `bearer` is the
/// hash of the caller's credential.
/// # Errors
/// Any error from the route.
async fn execute_once<B: MessageBody + 'static>(
    app: &Data<App>,
    (is_secret, view): (bool, Option<View>),
    bearer: &TokenHash,
    mut request: ServiceRequest,
    next: Next<B>,
) -> Result<ServiceResponse<BoxBody>, actix_web::Error> {
    let started = match begin(app, bearer, &mut request).await {
        Ok(started) => started,
        Err(problem) => return Ok(request.into_response(problem.error_response())),
    };
    let (key, holder) = match started {
        BeginOutcome::Go { key, holder } => (key, holder),
        BeginOutcome::Answered(answer) => {
            let caller = request.extensions().get::<Caller>().cloned();
            let body = match view {
                Some(view) => Box::pin(refresh_view(app, view, caller, answer.body)).await,
                None => answer.body,
            };
            return Ok(request.into_response(replay_response(IdempotentResponse { body, ..answer })));
        }
    };
    let (request, response) = match next.call(request).await {
        Ok(response) => response.map_into_boxed_body().into_parts(),
        Err(error) => {
            let end = MetaCommand::EndIdempotent { key, holder, answer: None };
            // If this cannot be logged, the key becomes free again after a minute.
            let _ = propose(app, end).await;
            return Err(error);
        }
    };
    let status = response.status();
    let (head, body) = response.into_parts();
    let bytes = match to_bytes_limited(body, ANSWER_BYTES_MAX).await {
        Ok(Ok(bytes)) => bytes,
        _ => {
            return Ok(ServiceResponse::new(
                request,
                Problem::fault("the response could not be read").error_response(),
            ));
        }
    };
    // A response that is too long to store is replayed as an empty body.
    let text =
        std::str::from_utf8(&bytes).ok().map(|text| if text.len() <= IDEMPOTENCY_BODY_BYTES_MAX { text } else { "" });
    let has_secret = is_secret && status.is_success();
    let id = text.filter(|_| view.is_some() && status.is_success()).map(id_of_view);
    let text = id.as_deref().or(text);
    // A server error is not stored, so that a retry runs the write again.
    let answer = (!status.is_server_error())
        .then(|| IdempotentResponse { status: status.as_u16(), body: text.filter(|_| !has_secret).map(str::to_owned) });
    // The write itself is done, so failing to store its response must not turn it into a failure.
    if let Err(error) = propose(app, MetaCommand::EndIdempotent { key, holder, answer }).await {
        tracing::warn!(%error, "failed to store the response to an idempotent request");
    }
    Ok(ServiceResponse::new(request, head.set_body(BoxBody::new(bytes))))
}

/// Reduces a conversation's view to its ID, so that no visitor data stays here after an erasure.
fn id_of_view(view: &str) -> String {
    let read: Option<StoredViewId> = serde_json::from_str(view).ok();
    read.and_then(|id| serde_json::to_string(&id).ok()).unwrap_or_default()
}

#[derive(serde::Serialize, serde::Deserialize)]
struct StoredViewId {
    session: SessionId,
}

/// The current view of the stored conversation or customer, or only its id when it cannot be read.
#[expect(clippy::disallowed_methods, reason = "the operator's admin API has no caller")]
async fn refresh_view(app: &Data<App>, view: View, caller: Option<Caller>, stored: Option<String>) -> Option<String> {
    let stored = stored?;
    let Ok(StoredViewId { session }) = serde_json::from_str(&stored) else { return Some(stored) };
    let reader = caller.as_ref().map_or_else(|| Reader::system(None), Caller::reader);
    let Ok(current) = node_sockets::calls::sessions::read_session(app, reader, session).await else {
        return Some(stored);
    };
    let text = match (view, caller) {
        (View::Operator, _) => serde_json::to_string(&current),
        (View::Site, Some(caller)) => serde_json::to_string(&conversation_for(&caller, current.shown)),
        (View::Customer, Some(caller)) => {
            let request = CustomerRequest { site: current.site, session };
            let Ok((customer, _)) = ask(app, current.leader, &request).await else { return Some(stored) };
            serde_json::to_string(&customer_for(&caller, customer, Vec::new()))
        }
        (View::Site | View::Customer, None) => return Some(stored),
    };
    Some(text.unwrap_or(stored))
}

/// The key of a write, if it has one.
/// # Errors
/// The header is not a valid key.
pub fn key_of(headers: &HeaderMap) -> Result<Option<&str>, Problem> {
    let Some(value) = headers.get(HEADER) else { return Ok(None) };
    let is_key =
        |text: &&str| (1..=KEY_BYTES_MAX).contains(&text.len()) && text.bytes().all(|byte| byte.is_ascii_graphic());
    let invalid = || Problem::bad_request("Idempotency-Key must be 1 to 255 printable characters with no spaces");
    value.to_str().ok().filter(is_key).map(Some).ok_or_else(invalid)
}

enum BeginOutcome {
    Go { key: TokenHash, holder: u128 },
    Answered(IdempotentResponse),
}

async fn begin(app: &Data<App>, bearer: &TokenHash, request: &mut ServiceRequest) -> Result<BeginOutcome, Problem> {
    let text = key_of(request.headers())?.unwrap_or_default();
    let site = request.extensions().get::<Caller>().map_or(SiteId(0), |caller| caller.site);
    let key = hash(&[bearer, text.as_bytes()]);
    // A write that began before version 2 is stored under the plain hash of its key.
    let is_plain = app.cluster.with_meta(|state| state.has_idempotency_key(&key)) == Some(true);
    let key = if is_plain { key } else { with_site_prefix(site, key) };
    let Ok(body) = request.extract::<Bytes>().await else { return Err(too_large()) };
    let target = request.uri().path_and_query().map_or("", |path| path.as_str());
    let fingerprint = hash(&[request.method().as_str().as_bytes(), b" ", target.as_bytes(), b"\n", &body]);
    restore_body(request, body);
    let holder = idempotency_holder::generate(app.cluster.me)?;
    let command = || MetaCommand::BeginIdempotent { key, request: fingerprint, holder };
    let mut reply = propose(app, command()).await?;
    if reply == MetaReply::Idempotency(IdempotencyState::InProgress)
        && Box::pin(idempotency_holder::release_if_stopped(app, key)).await?
    {
        reply = propose(app, command()).await?;
    }
    match reply {
        MetaReply::Idempotency(IdempotencyState::New) => Ok(BeginOutcome::Go { key, holder }),
        MetaReply::Idempotency(IdempotencyState::InProgress) => {
            Err(Problem::conflict("a request with this Idempotency-Key is already in progress").of_kind("in-progress"))
        }
        MetaReply::Idempotency(IdempotencyState::RequestMismatch) => {
            Err(Problem::refused("this Idempotency-Key was already used for a different request").of_kind("key-reused"))
        }
        MetaReply::Idempotency(IdempotencyState::Completed(answer)) => Ok(BeginOutcome::Answered(answer)),
        _ => Err(unexpected()),
    }
}

/// Replays the original response for a retry.
fn replay_response(answer: IdempotentResponse) -> HttpResponse {
    let Some(body) = answer.body else {
        let detail = "this request already succeeded, and its secret is returned only once: revoke \
            what it created and create a new one";
        return Problem::conflict(detail).of_kind("told-once").error_response();
    };
    let status = actix_web::http::StatusCode::from_u16(answer.status).unwrap_or_default();
    let mut response = HttpResponse::build(status);
    response.insert_header(("idempotent-replayed", "true"));
    if body.is_empty() {
        return response.finish();
    }
    let is_problem = status.is_client_error();
    response
        .content_type(if is_problem { node_base::http::problem::PROBLEM_JSON } else { "application/json" })
        .body(body)
}

/// Puts the site's ID, or 0 for operators, into the first bytes, so that each site has its own share of the stored
/// responses.
fn with_site_prefix(site: SiteId, mut key: TokenHash) -> TokenHash {
    key[..4].copy_from_slice(&site.0.to_be_bytes());
    key
}

fn hash(parts: &[&[u8]]) -> TokenHash {
    let mut hash = Sha256::new();
    parts.iter().for_each(|part| hash.update(part));
    hash.finalize().into()
}

#[cfg(test)]
mod tests {
    use super::*;
    use node_base::util::secrets::same_hash;

    #[test]
    fn a_key_belongs_to_one_token() {
        assert!(!same_hash(&hash(&[&[1; 32], b"k"]), &hash(&[&[2; 32], b"k"])));
    }

    #[test]
    fn only_the_id_of_a_conversation_is_stored() {
        let view = r#"{"session":"4f1c2b7a90de4c31a5b6c7d8e9f00112","facts":[{"name":"phone","value":"555"}]}"#;
        assert_eq!(id_of_view(view), r#"{"session":"4f1c2b7a90de4c31a5b6c7d8e9f00112"}"#);
    }

    #[test]
    fn secret_is_not_replayed() {
        let response = replay_response(IdempotentResponse { status: 200, body: None });
        assert_eq!(response.status().as_u16(), 409);
        let response = replay_response(IdempotentResponse { status: 422, body: Some("{}".into()) });
        assert_eq!(response.headers().get("content-type").unwrap(), node_base::http::problem::PROBLEM_JSON);
    }
}
