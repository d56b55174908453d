//! The routes for bots, the knowledge base, LLM connectors and agent assist. The bots themselves run in
//! `node_bots`.

pub mod actions;
pub mod articles;
pub mod assist;
pub mod bulk;
pub mod connectors;
pub mod conversations;
pub mod entries;
pub mod first_questions;
pub mod import;
mod import_visibility;
pub mod reports;
pub mod reviews;
pub mod settings;
pub mod sources;

use actix_web::HttpRequest;
use actix_web::http::StatusCode;
use actix_web::web::{Data, Payload};
use bots::KnowledgeBase;
use node_base::http::problem::Problem;
use node_bots::{BatchPermit, Bots, Site};
use node_services::app::App;
use node_services::http::extractors::read_body;
use node_sockets::calls::meta::{catch_up, propose};
use proto::ids::SiteId;
use proto::log::command::MetaCommand;
use serde::Deserialize;
use std::sync::Arc;

/// The path parameter that identifies a bot, an entry or a connector.
#[derive(Debug, Deserialize)]
pub struct NamePath {
    pub name: String,
}

/// Runs `work` on the cluster's runtime. `work` returns `None` if the site's desk did not respond.
async fn run<T, F>(
    app: &App,
    bots: &Data<Bots>,
    site: SiteId,
    work: impl FnOnce(Arc<Bots>, Arc<Site>) -> F,
) -> Result<T, Problem>
where
    T: Send + 'static,
    F: Future<Output = Option<T>> + Send + 'static,
{
    let done = app.on_cluster_runtime(work(bots.clone().into_inner(), bots.site(site))).await.flatten();
    done.ok_or_else(|| Problem::unavailable("the site's shard has no leader right now: try again in a moment"))
}

/// Returns the site's knowledge base, including every acknowledged change.
pub async fn current_base(app: &App, bots: &Data<Bots>, site: SiteId) -> Result<Arc<KnowledgeBase>, Problem> {
    run(app, bots, site, |bots, site| async move { bots.refresh(&site).await }).await
}

/// Returns this node's copy of the knowledge base, which may be a second behind. It needs no leader once it is loaded.
pub async fn cached_base(app: &App, bots: &Data<Bots>, site: SiteId) -> Result<Arc<KnowledgeBase>, Problem> {
    run(app, bots, site, |bots, site| async move { bots.base_of(&site).await }).await
}

/// Changes a connector, and waits until this node has the change.
pub async fn change_connector(app: &App, command: MetaCommand) -> Result<(), Problem> {
    propose(app, command).await?;
    catch_up(app).await;
    Ok(())
}

pub async fn read_file(request: &HttpRequest, body: Payload, bytes_max: usize) -> Result<Vec<u8>, Problem> {
    let too_large =
        || Problem::new(StatusCode::PAYLOAD_TOO_LARGE, format!("the file must be at most {} MiB", bytes_max >> 20));
    read_body(request, body, bytes_max, |_| Ok(())).await?.ok_or_else(too_large)
}

/// Runs an import or evaluation on a background thread. A node runs one at a time to limit memory use.
pub async fn batch_work<T: Send + 'static>(
    bots: &Bots,
    site: SiteId,
    work: impl FnOnce() -> T + Send + 'static,
) -> Result<T, Problem> {
    work_with_permit(bots.batch_permit(site).await.ok_or_else(busy)?, work).await
}

async fn work_with_permit<T: Send + 'static>(
    permit: BatchPermit,
    work: impl FnOnce() -> T + Send + 'static,
) -> Result<T, Problem> {
    let done = node_base::util::background::run(move || (work(), permit).0).await;
    done.ok_or_else(|| Problem::refused("the data could not be processed"))
}

fn busy() -> Problem {
    Problem::unavailable("this node is busy with another import or evaluation: try again in a moment")
}
