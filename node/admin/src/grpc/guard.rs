//! Authorizes each gRPC call with the guard of the HTTP API, by converting it to a request for an internal route.
//! Invariant: a call has the access rule of the HTTP route for the same settings, and is audited by the same code.

use super::config;
use crate::api::OperatorGuard;
use actix_http::header::{AUTHORIZATION, CONTENT_TYPE, HeaderValue};
use actix_http::{Method, Request};
use actix_service::IntoServiceFactory;
use actix_web::dev::{AppConfig, Service, ServiceFactory, ServiceResponse};
use actix_web::web::{self, Bytes, Data};
use actix_web::{HttpMessage, HttpResponse};
use cluster::meta::CLUSTER_SETTINGS;
use grpc::Scope;
use node_api::SiteGuard;
use node_base::http::problem::Problem;
use node_services::app::App;
use node_services::auth::access::{Access, Caller};
use node_services::auth::credentials::Permit;
use node_services::http::extractors::limits;
use node_services::http::registry::register;
use node_services::http::route::{self, Route};
use proto::ids::SiteId;
use std::net::SocketAddr;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, LazyLock};
use tokio::sync::{Semaphore, mpsc, oneshot};
use tonic::{Code, Status};

pub const GET: &str = "/everdesk.config.v1.ConfigService/Get";
pub const PUT: &str = "/everdesk.config.v1.ConfigService/Put";
pub const WATCH: &str = "/everdesk.config.v1.ConfigService/Watch";
/// The maximum number of running calls, and also of queued calls.
const CALLS_MAX: usize = 64;

/// The client of a connection.
#[derive(Clone)]
pub struct Peer {
    pub address: SocketAddr,
    pub is_authorized: Arc<AtomicBool>,
}

/// The site whose settings a caller may read, and the permit for rechecking that access.
pub type Grant = (SiteId, Permit);

struct Call {
    scope: Scope,
    path: &'static str,
    authorization: Option<HeaderValue>,
    address: SocketAddr,
    body: Bytes,
}

/// Sends calls to a local task, because gRPC handlers must be `Send` and actix services are not.
pub struct Guard(mpsc::Sender<(Call, oneshot::Sender<Result<Grant, Status>>)>);

impl Guard {
    pub async fn start(app: &Data<App>) -> anyhow::Result<Guard> {
        static CLUSTER: LazyLock<Vec<Route>> =
            LazyLock::new(|| routes(&crate::api::table(), "/admin/v1/settings/{name}"));
        static SITE: LazyLock<Vec<Route<Access>>> = LazyLock::new(|| routes(&node_api::table(), "/v1/settings"));
        let service = async |configure: fn(&mut web::ServiceConfig)| {
            let (json, payload, ..) = limits();
            let routes =
                actix_web::App::new().app_data(app.clone()).app_data(json).app_data(payload).configure(configure);
            routes
                .into_factory()
                .new_service(AppConfig::default())
                .await
                .map_err(|()| anyhow::anyhow!("invalid routes"))
        };
        let cluster = service(|config| register::<OperatorGuard, _>(config, &CLUSTER, |resource| resource)).await?;
        let site = service(|config| register::<SiteGuard, _>(config, &SITE, |resource| resource)).await?;
        let (sender, mut calls) = mpsc::channel(CALLS_MAX);
        let (guard, running) = (Guard(sender), Arc::new(Semaphore::new(CALLS_MAX)));
        actix_web::rt::spawn(async move {
            while let (Ok(permit), Some((call, reply))) = (running.clone().acquire_owned().await, calls.recv().await) {
                let response = if call.scope == Scope::Site { &site } else { &cluster }.call(call.into_request());
                // This runs in its own task, so that a canceled call still finishes its audit entry.
                actix_web::rt::spawn(async move { drop((reply.send(grant(response.await).await), permit)) });
            }
        });
        Ok(guard)
    }

    /// Checks the caller's rights. For `PUT`, it also applies `body`.
    pub async fn pass<T: Sync>(
        &self,
        request: &tonic::Request<T>,
        path: &'static str,
        scope: i32,
        body: Bytes,
    ) -> Result<Grant, Status> {
        let scope = Scope::try_from(scope).map_err(|_| Status::invalid_argument("unknown scope"))?;
        let peer = request.extensions().get::<Peer>().ok_or_else(|| Status::internal("the call has no peer"))?;
        let authorization =
            request.metadata().get("authorization").and_then(|value| HeaderValue::from_bytes(value.as_bytes()).ok());
        let (reply, result) = oneshot::channel();
        let call = Call { scope, path, authorization, address: peer.address, body };
        self.0.try_send((call, reply)).map_err(|_| Status::resource_exhausted("too many calls: try again"))?;
        let grant = result.await.map_err(|_| Status::unavailable("the node is stopping"))??;
        peer.is_authorized.store(true, Ordering::Relaxed);
        Ok(grant)
    }
}

/// The routes of one scope, with the access rules that `path` has in `table`.
fn routes<A: Copy>(table: &[Route<A>], path: &str) -> Vec<Route<A>> {
    let access = |method: &str| {
        let route = table.iter().find(|route| route.path == path && route.method.name() == method);
        route.expect("the HTTP API has routes for the settings").access
    };
    let read = |path| {
        Route::without_schemas(route::Method::Get, path, access("GET"), || web::get().to(HttpResponse::NoContent))
    };
    let write = Route::without_schemas(route::Method::Put, PUT, access("PUT"), || web::put().to(config::put));
    vec![read(GET), read(WATCH), write.audited()]
}

impl Call {
    fn into_request(self) -> Request {
        let mut request = Request::with_payload(self.body.into());
        let head = request.head_mut();
        head.method = if self.path == PUT { Method::PUT } else { Method::GET };
        (head.uri, head.peer_addr) = (actix_http::Uri::from_static(self.path), Some(self.address));
        head.headers.insert(CONTENT_TYPE, HeaderValue::from_static("application/json"));
        if let Some(value) = self.authorization {
            head.headers.insert(AUTHORIZATION, value);
        }
        request
    }
}

async fn grant(response: Result<ServiceResponse, actix_web::Error>) -> Result<Grant, Status> {
    let failed = || Status::internal("internal server error");
    let (request, response) = response.map_err(|_| failed())?.into_parts();
    if !response.status().is_success() {
        let body = actix_web::body::to_bytes(response.into_body()).await.map_err(|_| failed())?;
        return Err(serde_json::from_slice(&body).map_or_else(|_| failed(), status_of));
    }
    let extensions = request.extensions();
    Ok((
        extensions.get::<Caller>().map_or(CLUSTER_SETTINGS, |caller| caller.site),
        *extensions.get::<Permit>().ok_or_else(failed)?,
    ))
}

pub fn status_of(problem: Problem) -> Status {
    let code = match problem.status {
        401 => Code::Unauthenticated,
        403 => Code::PermissionDenied,
        409 => Code::Aborted,
        429 => Code::ResourceExhausted,
        503 => Code::Unavailable,
        400..500 => Code::InvalidArgument,
        _ => Code::Internal,
    };
    Status::new(code, problem.detail)
}
