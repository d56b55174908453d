//! Writes the audit log: one entry before an administrative action, and one with its result. The entries are stored in
//! hash chains in `chat`.
//! Invariant: no administrative action begins before its entry is on the disks of a quorum. The only exceptions are
//! routes that must also work without a majority (`works_without_quorum`), for which a warning in the node's log replaces the
//! entry.

mod refusals;
pub mod verify;

pub use refusals::Refusals;

use crate::app::App;
use crate::http::body::{clean_json, restore_body};
use crate::http::route::Route;
use crate::http::stream_limits::StreamLimiter;
use crate::http::{changes, idempotency};
use actix_web::ResponseError;
use actix_web::body::{BoxBody, MessageBody};
use actix_web::dev::{ServiceRequest, ServiceResponse};
use actix_web::middleware::Next;
use actix_web::web::{Bytes, Data};
use chat::limits::AUDIT_TARGET_BYTES_MAX;
use cluster::node::AuditWriteError;
use node_base::http::problem::{Problem, too_large};
use node_base::util::client_address;
use node_sockets::calls::quorum::no_majority;
use proto::ids::SiteId;
use proto::log::command::{Target, TokenHash};
use proto::model::audit::{AuditAction, AuditPhase, OPERATORS, masked_route};
use proto::version::Feature;
use sha2::{Digest, Sha256};
use std::net::IpAddr;
use std::sync::Arc;
use std::time::{Duration, Instant};

/// How long a response waits for the action's result to reach the audit log. Retries continue after that.
const RESULT_TIMEOUT: Duration = Duration::from_secs(2);
/// How long a node tries to write the result of an action.
const RESULT_RETRY_PERIOD: Duration = Duration::from_secs(60);
/// Time between two attempts.
const RESULT_RETRY_INTERVAL: Duration = Duration::from_millis(200);
/// The maximum number of results and refusals waiting to be written on one node. Each chain has a share of at most
/// half. Further ones are not logged.
const WAITING_MAX: usize = 512;
/// The name and the body of a blocklist entry can be a visitor's name or address, so neither is logged.
const BLOCKLIST_ROUTE: &str = "/v1/blocklist/{name}";

/// The state that a node needs to write the audit log.
pub struct Audit {
    refusals: Refusals,
    waiting: Arc<StreamLimiter>,
}

impl Default for Audit {
    fn default() -> Audit {
        Audit { refusals: Refusals::new(Instant::now()), waiting: StreamLimiter::new(WAITING_MAX) }
    }
}

/// The caller's identity in the audit log, and the chain that gets their entries.
#[derive(Debug, Clone)]
pub struct Actor {
    /// A site's chain, or `OPERATORS` for the operators' chain.
    pub chain: SiteId,
    pub who: String,
    pub role: &'static str,
}

impl Actor {
    /// A caller without a credential. Their entries go to the operators' chain, because they have not proved that they
    /// belong to a site.
    pub fn unknown() -> Actor {
        Actor { chain: OPERATORS, who: "unknown".into(), role: "" }
    }
}

/// Generates a random ID for an action.
/// # Errors
/// The system cannot provide random bytes.
pub fn new_action_id() -> Result<u128, getrandom::Error> {
    let mut act = [0; 16];
    getrandom::fill(&mut act).map(|()| u128::from_le_bytes(act))
}

/// The address from which a request came, or an empty string if it is unknown.
pub fn address_text(address: Option<IpAddr>) -> String {
    address.map_or_else(String::new, |address| address.to_canonical().to_string())
}

/// Shortens a path and query for the log. The end of an overlong text is replaced by the text's hash.
fn bounded(target: &str) -> String {
    if target.len() <= AUDIT_TARGET_BYTES_MAX {
        return target.to_owned();
    }
    let hash = format!("~sha256:{}", hex::encode(Sha256::digest(target.as_bytes())));
    let mut end = AUDIT_TARGET_BYTES_MAX - hash.len();
    while !target.is_char_boundary(end) {
        end -= 1;
    }
    format!("{}{hash}", &target[..end])
}

/// The path of a request, as `chain` logs it. Erasing a site does not change the operators' chain, so that gets no
/// names from requests to the site API.
fn target_of(chain: SiteId, route: &str, path: &str) -> String {
    if route == BLOCKLIST_ROUTE || (chain == OPERATORS && route.starts_with("/v1/")) {
        masked_route(route)
    } else {
        bounded(&without_customer_addresses(path))
    }
}

/// Masks email addresses in a path and query, because erasing a customer cannot change the log. Usernames and the names
/// of credentials are kept.
fn without_customer_addresses(target: &str) -> String {
    const DELIMITERS: [char; 4] = ['/', '?', '&', '='];
    if ["/agents/", "/seats/", "/keys/", "/api-tokens/"].iter().any(|part| target.contains(*part)) {
        return target.to_owned();
    }
    let mut result = String::new();
    for part in target.split_inclusive(DELIMITERS) {
        let value = part.trim_end_matches(DELIMITERS);
        result.push_str(if value.contains('@') || value.contains("%40") { "***" } else { value });
        result.push_str(&part[value.len()..]);
    }
    result
}

fn build_entry<A>(
    app: &App,
    actor: &Actor,
    route: &Route<A>,
    request: &ServiceRequest,
) -> Result<AuditAction, Problem> {
    Ok(AuditAction {
        act: new_action_id().map_err(|_| Problem::fault("cannot generate random numbers"))?,
        phase: AuditPhase::Begun,
        who: actor.who.clone(),
        role: actor.role.to_owned(),
        address: address_text(client_address::of(request.request(), &app.trusted_proxies)),
        node: app.cluster.me.to_string(),
        method: route.method.name().to_owned(),
        route: route.path.to_owned(),
        target: target_of(actor.chain, route.path, request.uri().path_and_query().map_or("", |path| path.as_str())),
        body: None,
    })
}

/// Passes a request on to its route. For an administrative action, an entry is written before and after.
/// # Errors
/// The errors of the routes.
pub async fn run_middleware<A, B: MessageBody + 'static>(
    app: &Data<App>,
    route: &Route<A>,
    actor: Actor,
    bearer: &TokenHash,
    mut request: ServiceRequest,
    next: Next<B>,
) -> Result<ServiceResponse<BoxBody>, actix_web::Error> {
    if route.body.is_some()
        && !route.has_large_body
        && let Err(error) = clean_json(&mut request).await
    {
        return Ok(request.into_response(Problem::from(error).error_response()));
    }
    if !route.is_audited() {
        return idempotency::run_middleware(app, route, bearer, request, next).await;
    }
    let shard = app.cluster.router.shard_of(Target::Desk(actor.chain));
    // A site's chain is in the shard of its desk, which most of the site's routes also change.
    let can_queue = app.cluster.can_queue_audit() && (actor.chain == OPERATORS || route.works_without_desk);
    let no_majority =
        if can_queue && !route.works_without_quorum { None } else { no_majority(&app.cluster, shard).await };
    if let Some(why) = &no_majority
        && route.works_without_quorum
    {
        tracing::warn!(
            who = actor.who,
            route = route.path,
            why,
            "performing an action that cannot be recorded in the audit log"
        );
        return idempotency::run_middleware(app, route, bearer, request, next).await;
    }
    if let Some(why) = no_majority {
        return Ok(request.into_response(Problem::unavailable(format!("{why}; nothing was changed")).error_response()));
    }
    let (act, begun) = match begin(app, route, &actor, &mut request).await {
        Ok(begun) => begun,
        Err(problem) => return Ok(request.into_response(problem.error_response())),
    };
    // Boxed, because the compiler cannot handle futures that are nested so deeply.
    let handler = Box::pin(idempotency::run_middleware(app, route, bearer, request, next));
    // Texts are logged only where erasing the site can remove them.
    let logs_texts = actor.chain != OPERATORS && app.cluster.has(Feature::AuditTexts);
    let (result, changes) = changes::collect(logs_texts, handler).await;
    let status = match &result {
        Ok(response) => response.status(),
        Err(error) => error.as_response_error().status_code(),
    };
    // The fields of an entry are frozen with its hash, so the changes are part of the target.
    let target =
        if status.is_success() { changes.append_to(&act.target, AUDIT_TARGET_BYTES_MAX) } else { act.target.clone() };
    let ended = AuditAction { phase: AuditPhase::Done { begun, status: status.as_u16() }, target, ..act };
    if let Some(write_task) = write_in_background(app, actor.chain, ended) {
        // With this wait, a caller who reads the log after the response usually finds the result there.
        let _ = tokio::time::timeout(RESULT_TIMEOUT, write_task).await;
    }
    result
}

/// Writes the first entry of an action. Returns the action and the entry's seq.
async fn begin<A>(
    app: &Data<App>,
    route: &Route<A>,
    actor: &Actor,
    request: &mut ServiceRequest,
) -> Result<(AuditAction, u64), Problem> {
    let mut act = build_entry(app, actor, route, request)?;
    // An import or a model is too large to read twice. Its handler reads it under its own limit.
    if !(route.has_file && route.is_idempotent) {
        let Ok(body) = request.extract::<Bytes>().await else { return Err(too_large()) };
        // Readers of the log could use the hash to test guesses of a password or a blocked address.
        let is_private = route.has_password || route.path == BLOCKLIST_ROUTE;
        act.body = (!body.is_empty() && !is_private).then(|| Sha256::digest(&body).into());
        restore_body(request, body);
    }
    let (cluster, chain, first) = (app.cluster.clone(), actor.chain, act.clone());
    match app.on_cluster_runtime(async move { cluster.write_audit(chain, first).await }).await {
        Some(Ok(seq)) => Ok((act, seq)),
        Some(Err(AuditWriteError::Refused)) => Err(Problem::fault("the audit log rejected the entry")),
        Some(Err(AuditWriteError::Unavailable)) | None => {
            Err(Problem::unavailable("the audit log is temporarily unavailable, so nothing was changed: try again"))
        }
    }
}

/// Writes an entry in the background, retrying for up to [`RESULT_RETRY_PERIOD`]. Returns `None` if too many entries
/// are waiting.
fn write_in_background(app: &Data<App>, chain: SiteId, act: AuditAction) -> Option<tokio::task::JoinHandle<()>> {
    let Some(permit) = app.audit.waiting.take(chain) else {
        metrics::counter!("chat_audit_untold_total").increment(1);
        return None;
    };
    let cluster = app.cluster.clone();
    Some(app.runtime.spawn(async move {
        let until = Instant::now() + RESULT_RETRY_PERIOD;
        loop {
            match cluster.write_audit(chain, act.clone()).await {
                Ok(_) => break,
                Err(AuditWriteError::Unavailable) if Instant::now() < until => {
                    tokio::time::sleep(RESULT_RETRY_INTERVAL).await
                }
                Err(error) => {
                    tracing::warn!(%chain, ?error, "cannot record the result of an action in the audit log");
                    metrics::counter!("chat_audit_untold_total").increment(1);
                    break;
                }
            }
        }
        drop(permit);
    }))
}

/// Logs a request that was refused for lack of permission, unless there have been too many recently.
pub fn refused<A>(app: &Data<App>, route: &Route<A>, actor: &Actor, request: &ServiceRequest, status: u16) {
    if !app.audit.refusals.admit(actor.chain, status != 401, Instant::now()) {
        metrics::counter!("chat_audit_refusals_passed_over_total").increment(1);
        return;
    }
    if let Ok(act) = build_entry(app, actor, route, request) {
        // Log only the path: a search query can contain a customer's name, address or text, which could never be erased
        // from the log.
        let act = AuditAction { target: target_of(actor.chain, route.path, request.uri().path()), ..act };
        // The task is detached, and ends by itself.
        drop(write_in_background(app, actor.chain, AuditAction { phase: AuditPhase::Refused { status }, ..act }));
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn shortened_targets_stay_distinguishable() {
        assert_eq!(bounded("/v1/teams/t2?x=1"), "/v1/teams/t2?x=1");
        let long = |end: &str| format!("/v1/canned/{}{end}", "ü".repeat(AUDIT_TARGET_BYTES_MAX));
        let (one, other) = (bounded(&long("a")), bounded(&long("b")));
        assert!(one.len() <= AUDIT_TARGET_BYTES_MAX && one.len() > AUDIT_TARGET_BYTES_MAX - 2);
        assert!(one.starts_with("/v1/canned/üü") && one != other);
    }

    #[test]
    fn customer_addresses_are_masked_in_paths_and_queries() {
        for (target, expected) in [
            ("/v1/customers/mia@home.example", "/v1/customers/***"),
            ("/v1/visitors/erase?email=mia%40home.example&x=1", "/v1/visitors/erase?email=***&x=1"),
            ("/v1/automations/mia%40home.example", "/v1/automations/***"),
            ("/v1/customers/4f1c/links", "/v1/customers/4f1c/links"),
            ("/v1/agents/ann@shop.example", "/v1/agents/ann@shop.example"),
        ] {
            assert_eq!(without_customer_addresses(target), expected);
        }
    }

    #[test]
    fn only_a_sites_own_chain_has_names_and_none_of_the_blocklist() {
        assert_eq!(target_of(SiteId(1), "/v1/labels/{name}", "/v1/labels/vip"), "/v1/labels/vip");
        assert_eq!(target_of(OPERATORS, "/v1/labels/{name}", "/v1/labels/vip"), "/v1/labels/***");
        assert_eq!(target_of(OPERATORS, "/admin/v1/sites/{site}", "/admin/v1/sites/shop"), "/admin/v1/sites/shop");
        assert_eq!(target_of(SiteId(1), BLOCKLIST_ROUTE, "/v1/blocklist/Mia"), "/v1/blocklist/***");
    }

    #[test]
    fn ipv4_mapped_address_is_logged_as_ipv4() {
        assert_eq!(address_text("::ffff:192.0.2.7".parse().ok()), "192.0.2.7");
        assert_eq!(address_text(None), "");
    }
}
