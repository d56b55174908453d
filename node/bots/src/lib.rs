//! Runs the bots of all sites on this node: keeps their knowledge bases and models in memory, and answers the questions
//! of the shards that it leads.
//! Invariant: nothing here is authoritative. Settings are in the meta group, entries at the site's desk, and pending
//! questions in their sessions.

pub mod actions;
pub mod article_images;
mod articles_url;
mod conversations;
mod demo;
pub mod desk_changes;
pub mod document_parser;
pub mod encoder;
pub mod entry_writes;
pub mod experiments;
mod held_misses;
pub mod llm_calls;
mod model_cache;
mod models;
mod opening;
mod origin;
mod patterns;
mod plugin_step;
mod questions;
pub mod settings;
mod site;
pub mod sources;
mod typing;
mod webhook;

pub use demo::{SITE as DEMO_SITE, seed as seed_demo};
pub use model_cache::ModelState;
pub use models::{ModelStatus, Search, model_chunks};
pub use opening::Opening;
pub use questions::{turns, user_of};
pub use site::Site;
pub use webhook::{QUESTION_KIND, QuestionPayload};

use bots::Response;
use cluster::node::ClusterNode;
use desk_changes::DeskChanges;
use futures_util::StreamExt;
use lru::LruCache;
use node_base::node_handle::NodeHandle;
use node_base::supervisor::next_turn;
use node_base::util::background;
use node_base::util::egress::Allowed;
use node_services::extensions::Outbound;
use node_services::plugins::Plugins;
use node_sockets::push::Subscribers;
use parking_lot::{Mutex, RwLock};
use proto::ids::{BotId, SessionId, ShardId, SiteId};
use proto::log::command::Target;
use proto::model::connector::ConnectorKind;
use proto::peer::{ShardCall, ShardReply};
use std::collections::{BTreeMap, BTreeSet};
use std::num::NonZeroUsize;
use std::path::PathBuf;
use std::sync::{Arc, OnceLock, Weak};
use std::time::Duration;
use tokio::sync::{OwnedSemaphorePermit, Semaphore};
use tokio_util::sync::CancellationToken;

/// How often a node checks for changed knowledge bases and a changed encoder.
const CHECK_INTERVAL: Duration = Duration::from_secs(1);
/// A site without changes is refreshed at one of this many checks, because its token counts restart each day.
const CHECKS_PER_REFRESH: u32 = 60;
/// Sites that are checked at the same time.
const CHECKS_MAX: usize = 8;
/// How long an import or evaluation waits behind those of its own site, and then behind those of other sites.
const BATCH_WAIT_MAX: Duration = Duration::from_secs(10);
const BATCH_TURN_WAIT_MAX: Duration = Duration::from_secs(60);
const CACHED_ANSWERS_MAX: NonZeroUsize = NonZeroUsize::new(10_000).expect("not zero");
/// The maximum concurrent LLM calls on one node.
const LLM_CALLS_MAX: usize = 64;
/// The maximum pages of sources that a node reads at the same time. One site's runs and previews cannot take them all.
const SOURCE_PAGES_MAX: usize = 8;

/// The turn of a site to run an import or an evaluation.
pub type BatchPermit = [OwnedSemaphorePermit; 2];

/// The bots of this node.
pub struct Bots {
    /// The node's data directory. `None` in simulations, which keep no files and start no threads.
    data_dir: Option<PathBuf>,
    outbound: Outbound,
    /// It follows no redirects, and reads only small responses.
    action_outbound: Outbound,
    /// Fetches the pages of knowledge sources. It follows no redirects.
    source_outbound: Outbound,
    pub plugins: Arc<Plugins>,
    started: OnceLock<(Arc<NodeHandle>, Arc<Subscribers>)>,
    sites: RwLock<BTreeMap<SiteId, Arc<Site>>>,
    encoder: encoder::Slot,
    /// The tasks that are answering questions.
    running: Mutex<BTreeMap<SessionId, (ShardId, Arc<CancellationToken>)>>,
    /// Until when visitors are typing. It has only sessions in `running`, which is locked first.
    typing_until: Mutex<BTreeMap<SessionId, tokio::time::Instant>>,
    /// The bots that were offered a conversation since the last check for bots that were turned off.
    offered: Mutex<BTreeSet<(SiteId, BotId)>>,
    answers: Mutex<LruCache<u128, Response>>,
    article_images: article_images::Cache,
    /// Word-based and encoder-based training each have one permit, so that minutes of encoding never delay a site's
    /// first model.
    trainings: [Semaphore; 2],
    /// The same for large knowledge bases, so that they do not delay the others.
    large_trainings: [Semaphore; 2],
    source_pages: Semaphore,
    /// One evaluation or import runs at a time.
    batch_work: Arc<Semaphore>,
    llm_calls: Semaphore,
}

impl Bots {
    pub fn new(data_dir: Option<PathBuf>, allowed: Arc<Allowed>) -> Arc<Bots> {
        Arc::new(Bots {
            data_dir,
            action_outbound: Outbound::for_plugins(allowed.clone()),
            plugins: Plugins::new(allowed.clone()),
            source_outbound: Outbound::for_plugins(allowed.clone()),
            outbound: Outbound::new(allowed),
            started: OnceLock::new(),
            sites: RwLock::default(),
            encoder: encoder::Slot::default(),
            running: Mutex::default(),
            typing_until: Mutex::default(),
            offered: Mutex::default(),
            answers: Mutex::new(LruCache::sparse(CACHED_ANSWERS_MAX)),
            article_images: article_images::Cache::default(),
            trainings: [Semaphore::new(1), Semaphore::new(1)],
            large_trainings: [Semaphore::new(1), Semaphore::new(1)],
            source_pages: Semaphore::new(SOURCE_PAGES_MAX),
            batch_work: Arc::new(Semaphore::new(1)),
            llm_calls: Semaphore::new(LLM_CALLS_MAX),
        })
    }

    /// Starts the background tasks, which run until the node stops.
    pub fn start(self: &Arc<Self>, handle: Arc<NodeHandle>, subscribers: Arc<Subscribers>) {
        let (handle, _) = self.started.get_or_init(|| (handle, subscribers));
        handle.supervise("knowledge", Arc::downgrade(self), watch_sites);
        handle.supervise("sources", Arc::downgrade(self), sources::watch);
        handle.supervise("article_images", Arc::downgrade(self), article_images::watch);
        handle.supervise("bots", Arc::downgrade(self), conversations::watch);
    }

    fn node(&self) -> Option<Arc<ClusterNode>> {
        self.started.get()?.0.node()
    }

    #[track_caller]
    fn spawn(&self, task: impl Future<Output = ()> + Send + 'static) {
        if let Some((handle, _)) = self.started.get() {
            handle.spawn(task);
        }
    }

    /// Calls the leader of a shard.
    async fn call(&self, target: Target, call: ShardCall) -> ShardReply {
        let Some(router) = self.node().map(|node| node.router.clone()) else { return ShardReply::Unknown };
        router.call(router.shard_of(target), call).await
    }

    /// Runs CPU-heavy work at a lower priority than messages. `None`: it panicked.
    async fn compute<T: Send + 'static>(&self, work: impl FnOnce() -> T + Send + 'static) -> Option<T> {
        if self.data_dir.is_some() { background::run(work).await } else { Some(work()) }
    }

    /// Waits for the turn to run an import or an evaluation. Returns `None` if the wait times out.
    /// Only one request of each site is in the node's queue, so sites take turns.
    pub async fn batch_permit(&self, site: SiteId) -> Option<BatchPermit> {
        let own = self.site(site).batch_work.clone();
        let own = tokio::time::timeout(BATCH_WAIT_MAX, own.acquire_owned()).await.ok()?.ok()?;
        let shared =
            tokio::time::timeout(BATCH_TURN_WAIT_MAX, self.batch_work.clone().acquire_owned()).await.ok()?.ok()?;
        Some([own, shared])
    }

    /// This node's state of a site. It is kept while the site has bots, and for a while after each use.
    pub fn site(&self, id: SiteId) -> Arc<Site> {
        let known = self.sites.read().get(&id).cloned();
        let site = known.unwrap_or_else(|| self.sites.write().entry(id).or_insert_with(|| Site::new(id)).clone());
        site.mark_used();
        site
    }
}

fn sites_with_bots(node: &ClusterNode) -> BTreeSet<SiteId> {
    let sites = node.with_meta(|state| {
        state.connectors.keys().filter(|key| key.kind == ConnectorKind::Bot).map(|key| key.site).collect()
    });
    sites.unwrap_or_default()
}

/// Keeps the encoder, and the knowledge bases and models of the sites in use, up to date.
async fn watch_sites(bots: Weak<Bots>) {
    let mut changes = DeskChanges::default();
    let mut up_to_date = BTreeSet::new();
    let mut trained = BTreeSet::new();
    let mut trained_with = None;
    let mut check = 0;
    while let Some(bots) = next_turn(&bots, CHECK_INTERVAL).await {
        let Some(node) = bots.node() else { continue };
        bots.reload_encoder().await;
        // Bots and the encoder are not at the desk.
        let settings = (node.meta_index(), bots.encoder.get().map(|encoder| encoder.hash().to_owned()));
        if trained_with.as_ref() != Some(&settings) {
            trained_with = Some(settings);
            trained.clear();
        }
        sites_with_bots(&node).into_iter().for_each(|site| drop(bots.site(site)));
        bots.sites.write().retain(|_, site| !site.is_unused());
        let sites: Vec<Arc<Site>> = bots.sites.read().values().cloned().collect();
        if !sites.is_empty() {
            changes.check(&node).await;
        }
        let shards = node.shards;
        drop(node);
        check = (check + 1) % CHECKS_PER_REFRESH;
        let (unchanged, due): (Vec<_>, Vec<_>) = sites.into_iter().partition(|site| {
            up_to_date.contains(&site.id)
                && !changes.includes(site.id, shards)
                && site.id.0 % CHECKS_PER_REFRESH != check
        });
        let is_trained = |site: &&Arc<Site>| trained.contains(&site.id) || bots.update_models(site);
        trained = unchanged.iter().filter(is_trained).map(|site| site.id).collect();
        let refresh = |site: Arc<Site>| {
            let bots = bots.clone();
            async move { bots.refresh(&site).await.map(|_| site.id) }
        };
        let refreshed: Vec<_> =
            futures_util::stream::iter(due).map(refresh).buffer_unordered(CHECKS_MAX).collect().await;
        up_to_date = unchanged.iter().map(|site| site.id).chain(refreshed.into_iter().flatten()).collect();
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn sites_take_turns_at_imports() {
        let (bots, order) = (Bots::new(None, Arc::default()), Mutex::new(Vec::new()));
        let import = async |site: u32| {
            let _permit = bots.batch_permit(SiteId(site)).await.unwrap();
            order.lock().push(site);
            tokio::task::yield_now().await;
        };
        futures_util::future::join_all([import(1), import(1), import(1), import(2)]).await;
        assert_eq!(*order.lock(), [1, 2, 1, 1]);
    }
}
