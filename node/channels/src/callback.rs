//! The routes that messaging platforms call.
//! Invariant: nothing is stored before the platform's signature is verified, and a request succeeds only after its
//! messages are acknowledged.

use super::accounts::{self, LiveAccount};
use super::refusals::Attempt;
use super::{polling, receive, status, welcome};
use actix_web::http::{StatusCode, header};
use actix_web::web::{self, Data, Path, Payload, ServiceConfig};
use actix_web::{HttpRequest, HttpResponse};
use channels::{Inbound, Rejected};
use chat::text::is_same;
use cluster::shard::now_ms;
use node_base::http::problem::{Problem, too_large};
use node_services::app::App;
use node_services::http::extractors::read_body;
use node_services::http::registry::register_public;
use node_services::http::route::{Open, Route};
use node_sockets::calls::meta::read_meta;
use serde::Deserialize;
use std::sync::Arc;
use std::time::{Duration, Instant};

const PATHS: [&str; 2] = ["/v1/channels/{site}/{name}", "/v1/channels/{site}"];
/// How long a callback waits for the poll that it starts. WeCom waits 5 s for the response.
const POLL_TIMEOUT: Duration = Duration::from_secs(4);
/// How long a callback for an unknown channel waits for the latest state of the meta group.
const CATCH_UP_TIMEOUT: Duration = Duration::from_secs(2);

#[derive(Deserialize)]
struct CallbackPath {
    site: String,
    /// Without a name, every account whose signature matches gets the request.
    name: Option<String>,
}

pub fn open_routes() -> Vec<Route<Open>> {
    let [named, any] = PATHS;
    let routes = [
        Route::get(named, Open::Platforms, "channels verify", "Verify a channel's callback URL", callback),
        Route::post(named, Open::Platforms, "channels receive", "Receive a channel's callback", callback),
        Route::get(any, Open::Platforms, "channels verify-any", "Verify the callback URL for all channels", callback),
        Route::post(any, Open::Platforms, "channels receive-any", "Receive any channel's callback", callback),
    ];
    routes.map(|route| route.sends(&["text/plain", "application/json"]).refuses(&[400, 401, 404, 413, 503])).into()
}

pub fn configure(config: &mut ServiceConfig) {
    for path in PATHS {
        let routes = open_routes().into_iter().filter(|route| route.path == path);
        let resource = routes.fold(web::resource(path), |resource, route| resource.route((route.handler)()));
        let other_methods = web::to(async || node_services::attachments::only("GET, POST"));
        register_public(config, resource.default_service(other_methods));
    }
}

async fn callback(
    app: Data<App>,
    path: Path<CallbackPath>,
    request: HttpRequest,
    body: Payload,
) -> Result<HttpResponse, Problem> {
    let started = Instant::now();
    let accounts = current_candidates(&app, &path).await?;
    let bytes_max = accounts.iter().map(|account| account.platform.spec().body_bytes_max).max();
    let bytes_max = bytes_max.ok_or_else(|| Problem::not_found("no such channel"))?;
    let body = read_body(&request, body, bytes_max, |_| Ok(())).await?.ok_or_else(too_large)?;
    let request = convert(&request, body).ok_or_else(|| Problem::bad_request("the request is malformed"))?;
    let verified = verify(&app, accounts, &request)?;
    drop(request);
    let attempt = Attempt::new(&app, verified.iter().map(|(account, _)| account.clone()).collect());
    let mut response = host::Response::default();
    // Accounts of one app share their secrets, and each takes the events that are meant for it.
    for (account, inbound) in verified {
        response = Box::pin(store(&app, &account, inbound)).await?;
        let kind = account.platform.spec().name;
        metrics::histogram!("chat_channel_callback_seconds", "kind" => kind).record(started.elapsed().as_secs_f64());
    }
    attempt.accept();
    let media = response.headers().get("content-type").and_then(|media| media.to_str().ok()).unwrap_or("text/plain");
    let mut answer = HttpResponse::build(StatusCode::from_u16(response.status().as_u16()).unwrap_or(StatusCode::OK));
    answer.content_type(media).insert_header((header::X_CONTENT_TYPE_OPTIONS, "nosniff"));
    Ok(answer.body(response.into_body()))
}

async fn store(app: &Data<App>, account: &Arc<LiveAccount>, inbound: Inbound) -> Result<host::Response, Problem> {
    let busy = |_| Problem::unavailable("this node is busy with the channel's callbacks: try again");
    let _permit = account.callbacks.try_acquire().map_err(busy)?;
    let unavailable = |error: host::Error| Problem::unavailable(error.detail);
    Box::pin(receive::store_all(app, account, inbound.events)).await.map_err(unavailable)?;
    welcome::send_all(app, account, inbound.welcome);
    if let Some(error) = &inbound.error {
        status::report_error(app, account, error);
    }
    if let Some(hint) = inbound.poll {
        // A long poll outlasts the callback, which the platform then repeats.
        let task = app.runtime.spawn(polling::poll(app.clone(), account.clone(), hint));
        let polled = tokio::time::timeout(POLL_TIMEOUT, task).await.ok().and_then(Result::ok);
        polled.ok_or_else(|| Problem::unavailable("the messages are still being fetched"))?.map_err(unavailable)?;
    }
    Ok(inbound.response)
}

/// A 404 would lose the message, so a node catches up with the meta group before it finds no account.
async fn current_candidates(app: &App, path: &CallbackPath) -> Result<Vec<Arc<LiveAccount>>, Problem> {
    let known = candidates(app, path)?;
    if !known.is_empty() {
        return Ok(known);
    }
    let cluster = app.cluster.clone();
    if app.on_cluster_runtime(async move { cluster.meta_catch_up(CATCH_UP_TIMEOUT).await }).await != Some(true) {
        return Err(Problem::unavailable("this node cannot look up the channel right now: try again"));
    }
    candidates(app, path)
}

/// The accounts that the path may refer to.
fn candidates(app: &App, path: &CallbackPath) -> Result<Vec<Arc<LiveAccount>>, Problem> {
    let site = read_meta(app, |state| {
        state.site_by_name(&path.site).map(|(site, _)| site).filter(|site| !state.is_closed(*site))
    })?;
    let Some(site) = site else { return Ok(Vec::new()) };
    let exact = path.name.as_ref().and_then(|name| accounts::find(app, site, name));
    let mut all = exact.map_or_else(|| accounts::of_site(app, site), |account| vec![account]);
    all.retain(|account| account.settings.on && path.name.as_ref().is_none_or(|name| is_same(name, &account.name)));
    Ok(all)
}

fn verify(
    app: &Data<App>,
    accounts: Vec<Arc<LiveAccount>>,
    request: &host::Request,
) -> Result<Vec<(Arc<LiveAccount>, Inbound)>, Problem> {
    let mut verified = Vec::new();
    for account in &accounts {
        let received = match account.missing_field() {
            Some(_) => Err(Rejected("a secret is not set")),
            None if request.body().len() > account.platform.spec().body_bytes_max => continue,
            None => account.platform.receive(account, request, now_ms()),
        };
        match received {
            Ok(inbound) => verified.push((account.clone(), inbound)),
            Err(Rejected(reason)) if accounts.len() == 1 => {
                status::report_error(app, account, &format!("a callback was rejected: {reason}"));
            }
            Err(_) => {}
        }
    }
    if !verified.is_empty() {
        return Ok(verified);
    }
    metrics::counter!("chat_channel_callbacks_rejected_total").increment(1);
    Err(Problem::new(StatusCode::UNAUTHORIZED, "the request's signature is missing, wrong or too old"))
}

/// actix-web has its own version of the HTTP types.
fn convert(request: &HttpRequest, body: Vec<u8>) -> Option<host::Request> {
    let mut converted = host::Request::new(body);
    *converted.method_mut() = request.method().as_str().parse().ok()?;
    *converted.uri_mut() = format!("/?{}", request.query_string()).parse().ok()?;
    for (name, value) in request.headers() {
        let name: reqwest::header::HeaderName = name.as_str().parse().ok()?;
        converted.headers_mut().append(name, value.as_bytes().try_into().ok()?);
    }
    Some(converted)
}
