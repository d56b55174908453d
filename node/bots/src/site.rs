//! Keeps this node's copy of a site's bots and knowledge base.
//! Invariant: after [`Bots::refresh`], the copy has every change that was acknowledged before the call.

use super::Bots;
use super::model_cache::Models;
use super::patterns::PatternBudget;
use super::settings::Bot;
use bots::KnowledgeBase;
use parking_lot::Mutex;
use proto::ids::SiteId;
use proto::log::command::Target;
use proto::model::bot::BotDesk;
use proto::model::connector::ConnectorKind;
use proto::model::resources::{Item, ItemKind};
use proto::peer::{ShardCall, ShardReply};
use std::collections::BTreeSet;
use std::sync::Arc;
use std::sync::atomic::{AtomicU32, Ordering};
use tokio::sync::{Semaphore, watch};

/// A site without bots is dropped after this many checks without use.
const UNUSED_CHECKS_MAX: u32 = 600;
/// The maximum concurrent LLM calls of one site on one node.
const LLM_CALLS_MAX: usize = 8;
/// The maximum concurrent runs of one site's sources. Each holds up to 16 MiB of entries.
const SOURCE_RUNS_MAX: usize = 3;
const SOURCE_PREVIEWS_MAX: usize = 2;

pub struct Site {
    pub id: SiteId,
    /// In the order of their names.
    bots: Mutex<Vec<Arc<Bot>>>,
    pub(super) desk: Mutex<BotDesk>,
    base: Mutex<Option<Arc<KnowledgeBase>>>,
    loading: Semaphore,
    pub(super) models: watch::Sender<Models>,
    /// The turn to read a model from the disk.
    pub(super) model_loading: Arc<Semaphore>,
    pub(super) patterns: PatternBudget,
    pub(super) source_runs: Semaphore,
    pub source_previews: Arc<Semaphore>,
    /// One permit for each of the two training rounds.
    pub(super) training: [Semaphore; 2],
    pub(super) batch_work: Arc<Semaphore>,
    pub(super) llm_calls: Semaphore,
    /// The LLM endpoints that refuse a response schema, by URL and model.
    pub(super) llms_without_schema: Mutex<BTreeSet<(String, String)>>,
    unused_checks: AtomicU32,
}

impl Site {
    pub(super) fn new(id: SiteId) -> Arc<Site> {
        Arc::new(Site {
            id,
            bots: Mutex::default(),
            desk: Mutex::default(),
            base: Mutex::default(),
            loading: Semaphore::new(1),
            models: watch::Sender::default(),
            model_loading: Arc::new(Semaphore::new(1)),
            patterns: PatternBudget::default(),
            source_runs: Semaphore::new(SOURCE_RUNS_MAX),
            source_previews: Arc::new(Semaphore::new(SOURCE_PREVIEWS_MAX)),
            training: [Semaphore::new(1), Semaphore::new(1)],
            batch_work: Arc::new(Semaphore::new(1)),
            llm_calls: Semaphore::new(LLM_CALLS_MAX),
            llms_without_schema: Mutex::default(),
            unused_checks: AtomicU32::new(0),
        })
    }

    pub(super) fn mark_used(&self) {
        self.unused_checks.store(0, Ordering::Relaxed);
    }

    /// Whether the site has been unused for long enough to be dropped. Call this once per check, because it also counts
    /// the checks.
    pub(super) fn is_unused(&self) -> bool {
        self.unused_checks.fetch_add(1, Ordering::Relaxed) >= UNUSED_CHECKS_MAX
    }

    /// The knowledge base, which may be a moment behind. `None` until it was loaded.
    pub(super) fn base(&self) -> Option<Arc<KnowledgeBase>> {
        self.base.lock().clone()
    }

    /// The tokens that an LLM connector has used today.
    pub fn tokens_today(&self, connector: &str) -> u64 {
        self.desk.lock().tokens.iter().find(|(name, _)| name == connector).map_or(0, |(_, tokens)| *tokens)
    }
}

impl Bots {
    /// The site's bots by name, as this node's replica of the meta group has them now.
    pub fn bots_of(&self, site: &Site) -> Vec<Arc<Bot>> {
        let known = site.bots.lock().clone();
        let find = |name: &str, json: &str| known.iter().find(|bot| bot.name == name && bot.json == json).cloned();
        let stored: Option<Vec<Result<_, _>>> = self.node().and_then(|node| {
            node.with_meta(|state| {
                let all = state.connectors_of(site.id, ConnectorKind::Bot);
                all.map(|(key, json)| find(&key.name, json).ok_or_else(|| (key.name.clone(), json.to_owned())))
                    .collect()
            })
        });
        // Changed settings are parsed outside the meta group's lock.
        let parse = |(name, json): (String, String)| Bot::parse(&name, &json).map(Arc::new);
        let bots: Vec<Arc<Bot>> = stored.into_iter().flatten().filter_map(|bot| bot.map_or_else(parse, Some)).collect();
        site.bots.lock().clone_from(&bots);
        bots
    }

    /// Returns the current knowledge base, and starts training if it has changed. `None`: the site's desk has no
    /// leader.
    pub async fn refresh(self: &Arc<Self>, site: &Arc<Site>) -> Option<Arc<KnowledgeBase>> {
        let reply = self.call(Target::Desk(site.id), ShardCall::BotDesk { site: site.id }).await;
        let ShardReply::BotDesk(desk) = reply else { return None };
        let revision = desk.revision;
        *site.desk.lock() = desk;
        let _turn = site.loading.acquire().await.ok()?;
        let base = match site.base().filter(|base| base.revision == revision) {
            Some(base) => base,
            None => {
                // If the entries change between two pages, the revision does too, and the next refresh loads them
                // again.
                let items = self.resources(site.id, ItemKind::Knowledge).await?;
                let load = move || {
                    knowledge::detect::warm_up();
                    KnowledgeBase::new(revision, items)
                };
                let base = Arc::new(self.compute(load).await?);
                site.base.lock().insert(base).clone()
            }
        };
        self.update_models(site);
        Some(base)
    }

    /// Returns the cached knowledge base, or loads it from the desk if none is cached.
    pub async fn base_of(self: &Arc<Self>, site: &Arc<Site>) -> Option<Arc<KnowledgeBase>> {
        match site.base() {
            Some(base) => Some(base),
            None => self.refresh(site).await,
        }
    }

    /// Reads all resources of a kind, page by page.
    pub async fn resources(&self, site: SiteId, kind: ItemKind) -> Option<Vec<Item>> {
        let (mut items, mut next) = (Vec::new(), Some(0));
        while let Some(from) = next {
            let reply = self.call(Target::Desk(site), ShardCall::ResourcePage { site, kind, from }).await;
            let ShardReply::ResourcePage(page) = reply else { return None };
            items.extend(page.items);
            next = page.next;
        }
        Some(items)
    }
}
