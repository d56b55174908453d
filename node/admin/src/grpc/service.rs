//! The methods of the configuration service.
//! Invariant: a watch ends when its token becomes invalid, or when its node loses contact with the majority.

use super::config;
use super::guard::{GET, Grant, Guard, PUT, WATCH, status_of};
use actix_web::web::{Bytes, Data};
use futures_util::stream::{BoxStream, try_unfold};
use grpc::config_service_server::ConfigService;
use grpc::{Config, GetRequest, PutRequest, Scope, WatchRequest};
use node_services::app::App;
use node_services::http::stream_limits::{StreamLimiter, StreamPermit};
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::watch;
use tonic::{Request, Response, Status};

/// The maximum number of watches per scope on one node. The operators, or a single site, get up to half.
const WATCHES_MAX: usize = 64;
/// How often an idle watch checks that its node is up to date.
const CHECK_INTERVAL: Duration = Duration::from_secs(5);

pub struct Service {
    app: Data<App>,
    guard: Guard,
    /// Separate limits for operators and for sites, so that sites cannot use up the operators' slots.
    watches: [Arc<StreamLimiter>; 2],
}

impl Service {
    pub fn new(app: Data<App>, guard: Guard) -> Service {
        Service { app, guard, watches: [WATCHES_MAX; 2].map(StreamLimiter::new) }
    }

    async fn current(&self, (site, _): Grant) -> Result<Response<Config>, Status> {
        config::catch_up(&self.app)
            .await
            .and_then(|()| config::read(&self.app, site))
            .map(Response::new)
            .map_err(status_of)
    }
}

#[tonic::async_trait]
impl ConfigService for Service {
    type WatchStream = BoxStream<'static, Result<Config, Status>>;

    async fn get(&self, request: Request<GetRequest>) -> Result<Response<Config>, Status> {
        self.current(self.guard.pass(&request, GET, request.get_ref().scope, Bytes::new()).await?).await
    }

    async fn put(&self, request: Request<PutRequest>) -> Result<Response<Config>, Status> {
        let PutRequest { scope, expected_revision, values } = request.get_ref();
        let body = serde_json::json!([expected_revision, values]).to_string();
        self.current(self.guard.pass(&request, PUT, *scope, body.into()).await?).await
    }

    async fn watch(&self, request: Request<WatchRequest>) -> Result<Response<Self::WatchStream>, Status> {
        let grant = self.guard.pass(&request, WATCH, request.get_ref().scope, Bytes::new()).await?;
        let slot = self.watches[usize::from(request.get_ref().scope() == Scope::Site)].take(grant.0);
        let _slot = slot.ok_or_else(|| {
            Status::resource_exhausted("this node has too many watches: close one, or use another node")
        })?;
        config::catch_up(&self.app).await.map_err(status_of)?;
        let changes = self
            .app
            .cluster
            .watch_meta()
            .ok_or_else(|| Status::unavailable("this node is still joining the cluster"))?;
        let watch = Watch { app: self.app.clone(), grant, changes, revision: String::new(), _slot };
        Ok(Response::new(Box::pin(try_unfold(watch, Watch::next))))
    }
}

struct Watch {
    app: Data<App>,
    grant: Grant,
    changes: watch::Receiver<u64>,
    /// The last revision that was sent.
    revision: String,
    _slot: StreamPermit,
}

impl Watch {
    async fn next(mut self) -> Result<Option<(Config, Watch)>, Status> {
        loop {
            let (site, permit) = &mut self.grant;
            let config = config::read(&self.app, *site).map_err(status_of)?;
            if !permit.is_still_valid(&self.app).await {
                return Err(Status::unauthenticated("the token is no longer valid"));
            }
            if config.revision != self.revision {
                self.revision.clone_from(&config.revision);
                return Ok(Some((config, self)));
            }
            match tokio::time::timeout(CHECK_INTERVAL, self.changes.changed()).await {
                Ok(changed) => changed.map_err(|_| Status::unavailable("the node is stopping"))?,
                Err(_) => config::catch_up(&self.app).await.map_err(status_of)?,
            }
        }
    }
}
