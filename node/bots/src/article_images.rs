//! Stores the images of articles at the site's desk, and deletes those that no entry uses.
//! Invariant: every stored image has a record of its use, which is written before it and deleted after it.

use super::Bots;
use actix_web::web::Bytes;
use base64ct::{Base64, Encoding};
use cluster::node::ClusterNode;
use cluster::shard::now_ms;
use knowledge::article::{IMAGE_ID_DIGITS, IMAGE_SCHEME, is_image_id};
use lru::LruCache;
use node_base::http::problem::Problem;
use node_base::peer_request::PeerRequest;
use node_base::supervisor::next_turn;
use node_base::util::secrets::hash_token;
use node_services::app::App;
use node_services::resources::write_many;
use node_sockets::calls::ask::{ask, leader_of};
use node_sockets::calls::shards::{local_shard, read_as_leader};
use parking_lot::Mutex;
use proto::ids::SiteId;
use proto::log::command::{Command, Target};
use proto::model::resources::{Item, ItemKind};
use proto::peer::{ShardCall, ShardReply};
use serde::{Deserialize, Serialize};
use std::collections::BTreeSet;
use std::num::NonZeroUsize;
use std::sync::Weak;
use std::time::Duration;

/// An unused image is kept this long, so that it survives an open editor or a move to another entry.
const UNUSED_HOURS_MAX: u64 = 7 * 24;
const SWEEP_INTERVAL: Duration = Duration::from_secs(3_600);
/// How many images one sweep deletes or marks for each site. It keeps the commands small.
const SWEPT_IMAGES_MAX: usize = 256;
/// How many images a node keeps in memory, for all sites.
const CACHED_IMAGES_MAX: NonZeroUsize = NonZeroUsize::new(128).expect("not zero");
/// The record of an image that an entry uses. Any other record is the time since which none does.
const IN_USE: &str = "null";

/// The images that readers of help centers requested last.
pub(super) struct Cache(Mutex<LruCache<(SiteId, String), Bytes>>);

impl Default for Cache {
    fn default() -> Cache {
        Cache(Mutex::new(LruCache::sparse(CACHED_IMAGES_MAX)))
    }
}

/// Stores an encoded image, and returns its ID. The same image always gets the same ID.
/// # Errors
/// The site cannot store any more, or its desk has no leader.
pub async fn store(app: &App, site: SiteId, image: &[u8]) -> Result<String, Problem> {
    let text = Base64::encode_string(image);
    let id = hex::encode(&hash_token(&text)[..IMAGE_ID_DIGITS / 2]);
    for (kind, text) in [(ItemKind::ArticleImageUse, now_ms().to_string()), (ItemKind::ArticleImage, text)] {
        write_many(app, site, kind, vec![(id.clone(), Some(text))]).await.map_err(|problem| match problem.status {
            422 => Problem::refused(
                "the site cannot store more images: remove some from your entries, which frees their space after 7 days",
            ),
            _ => problem,
        })?;
    }
    Ok(id)
}

/// Reads an image from the leader of the site's desk.
/// # Errors
/// There is no such image, or the desk has no leader.
pub async fn read(app: &App, site: SiteId, id: &str) -> Result<Bytes, Problem> {
    if !is_image_id(id) {
        return Err(unknown());
    }
    let leader = leader_of(app, app.cluster.router.shard_of(Target::Desk(site)))?;
    let text: Option<String> = ask(app, leader, &ArticleImageRequest { site, id: id.to_owned() }).await?;
    text.and_then(|text| Base64::decode_vec(&text).ok()).map(Bytes::from).ok_or_else(unknown)
}

pub fn unknown() -> Problem {
    Problem::not_found("no such image")
}

/// Requests an article's image, in Base64.
#[derive(Debug, Serialize, Deserialize)]
pub struct ArticleImageRequest {
    pub site: SiteId,
    pub id: String,
}

impl PeerRequest for ArticleImageRequest {
    const NAME: &str = "article_image";
    type Response = Option<String>;
}

/// # Errors
/// This node does not lead the shard of the desk.
pub async fn local(node: &ClusterNode, request: ArticleImageRequest) -> Result<Option<String>, Problem> {
    let ArticleImageRequest { site, id } = request;
    let shard = local_shard(node, Target::Desk(site), "site")?;
    let item =
        read_as_leader(&shard, "site", |state, rows| state.item_of(rows, site, ItemKind::ArticleImage, &id)).await?;
    Ok(item.map(|item| item.text))
}

impl Bots {
    /// Like [`read`], but it can return a deleted image. The caller must check that an article uses it.
    /// # Errors
    /// There is no such image, or the desk has no leader.
    pub async fn cached_image(&self, app: &App, site: SiteId, id: &str) -> Result<Bytes, Problem> {
        let key = (site, id.to_owned());
        if let Some(image) = self.article_images.0.lock().get(&key) {
            return Ok(image.clone());
        }
        let image = read(app, site, id).await?;
        self.article_images.0.lock().put(key, image.clone());
        Ok(image)
    }
}

/// The records that change, by the ID of their image. `None` deletes one.
type Changes = Vec<(String, Option<String>)>;

/// What a sweep needs from the node. Tests implement this in memory. `None` means that a desk has no leader.
pub(super) trait Desks {
    /// The sites whose desks this node leads.
    fn led(&self) -> Vec<SiteId>;
    fn read(&self, site: SiteId, kind: ItemKind) -> impl Future<Output = Option<Vec<Item>>> + Send;
    /// Runs [`changed_records`] for the current time.
    fn compare(&self, records: Vec<Item>, entries: Vec<Item>) -> impl Future<Output = Option<Changes>> + Send;
    fn write(&self, site: SiteId, kind: ItemKind, items: Changes) -> impl Future<Output = Option<()>> + Send;
}

impl Desks for Bots {
    fn led(&self) -> Vec<SiteId> {
        let Some(node) = self.node() else { return Vec::new() };
        let mut sites: Vec<SiteId> = node.with_meta(|state| state.sites.keys().copied().collect()).unwrap_or_default();
        sites.retain(|site| node.router.led().any(|shard| shard.id == node.router.shard_of(Target::Desk(*site))));
        sites
    }

    async fn read(&self, site: SiteId, kind: ItemKind) -> Option<Vec<Item>> {
        self.resources(site, kind).await
    }

    async fn compare(&self, records: Vec<Item>, entries: Vec<Item>) -> Option<Changes> {
        self.compute(move || changed_records(records, &entries, now_ms())).await
    }

    async fn write(&self, site: SiteId, kind: ItemKind, items: Changes) -> Option<()> {
        let call = ShardCall::Propose(Command::PutResources { site, kind, items });
        matches!(self.call(Target::Desk(site), call).await, ShardReply::Done).then_some(())
    }
}

/// Sweeps the sites whose desks this node leads.
pub(super) async fn watch<D: Desks>(desks: Weak<D>) {
    while let Some(desks) = next_turn(&desks, SWEEP_INTERVAL).await {
        for site in desks.led() {
            sweep(&*desks, site).await;
        }
    }
}

/// `None`: the desk has no leader. The next sweep continues the work.
async fn sweep<D: Desks>(desks: &D, site: SiteId) -> Option<()> {
    let records = desks.read(site, ItemKind::ArticleImageUse).await.filter(|all| !all.is_empty())?;
    let entries = desks.read(site, ItemKind::Knowledge).await?;
    let changes = desks.compare(records, entries).await?;
    let deleted: Vec<_> = changes.iter().filter(|(_, record)| record.is_none()).cloned().collect();
    for (kind, items) in [(ItemKind::ArticleImage, deleted), (ItemKind::ArticleImageUse, changes)] {
        if !items.is_empty() {
            desks.write(site, kind, items).await?;
        }
    }
    Some(())
}

/// Returns the records that change. `None` deletes the image. Any mention in an entry counts as a use.
fn changed_records(records: Vec<Item>, entries: &[Item], now_ms: u64) -> Changes {
    let mentions = entries.iter().flat_map(|entry| entry.text.split(IMAGE_SCHEME).skip(1));
    let used: BTreeSet<&str> = mentions.filter_map(|rest| rest.get(..IMAGE_ID_DIGITS)).collect();
    let change = |Item { name, text }| {
        let record = match (used.contains(name.as_str()), text.parse::<u64>()) {
            (true, Ok(_)) => Some(IN_USE.to_owned()),
            (false, Err(_)) => Some(now_ms.to_string()),
            (false, Ok(since_ms)) if now_ms.saturating_sub(since_ms) > UNUSED_HOURS_MAX * 3_600_000 => None,
            _ => return None,
        };
        Some((name, record))
    };
    records.into_iter().filter_map(change).take(SWEPT_IMAGES_MAX).collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::sync::Arc;
    use tokio::task::JoinSet;
    use tokio::time::{Instant, sleep};

    /// One site's desk, whose clock starts at 0.
    struct Desk {
        start: Instant,
        items: Mutex<Vec<(ItemKind, Item)>>,
        /// The kind that cannot be read or written.
        failing: Mutex<Option<ItemKind>>,
    }

    impl Desk {
        fn put(&self, kind: ItemKind, name: &str, text: Option<String>) {
            let mut items = self.items.lock();
            items.retain(|(other, item)| *other != kind || item.name != name);
            items.extend(text.map(|text| (kind, Item { name: name.into(), text })));
        }

        fn items(&self, kind: ItemKind) -> Vec<Item> {
            self.items.lock().iter().filter(|(other, _)| *other == kind).map(|(_, item)| item.clone()).collect()
        }
    }

    impl Desks for Desk {
        fn led(&self) -> Vec<SiteId> {
            vec![SiteId(1)]
        }

        async fn read(&self, _: SiteId, kind: ItemKind) -> Option<Vec<Item>> {
            (*self.failing.lock() != Some(kind)).then(|| self.items(kind))
        }

        async fn compare(&self, records: Vec<Item>, entries: Vec<Item>) -> Option<Changes> {
            Some(changed_records(records, &entries, self.start.elapsed().as_secs() * 1_000))
        }

        async fn write(&self, _: SiteId, kind: ItemKind, items: Changes) -> Option<()> {
            let is_up = *self.failing.lock() != Some(kind);
            is_up.then(|| items.into_iter().for_each(|(name, text)| self.put(kind, &name, text)))
        }
    }

    #[tokio::test(start_paused = true)]
    async fn timer_deletes_only_unused_images_and_repeats_a_failed_sweep() {
        const USED: &str = "9f86d081884c7d65";
        let desk = Arc::new(Desk { start: Instant::now(), items: Mutex::default(), failing: Mutex::default() });
        for id in [USED, "0000000000000000"] {
            desk.put(ItemKind::ArticleImageUse, id, Some("0".into()));
            desk.put(ItemKind::ArticleImage, id, Some("bytes".into()));
        }
        desk.put(ItemKind::Knowledge, "Menu", Some(format!("![](image:{USED})")));
        let mut timer = JoinSet::new();
        timer.spawn(watch(Arc::downgrade(&desk)));
        // The counts of images and records, between two sweeps.
        sleep(SWEEP_INTERVAL / 2).await;
        let after = async |hours: u64| {
            sleep(Duration::from_secs(hours * 3_600)).await;
            [ItemKind::ArticleImage, ItemKind::ArticleImageUse].map(|kind| desk.items(kind).len())
        };
        assert_eq!(after(UNUSED_HOURS_MAX).await, [2, 2]);
        for kind in [ItemKind::Knowledge, ItemKind::ArticleImage] {
            *desk.failing.lock() = Some(kind);
            assert_eq!(after(1).await, [2, 2]);
        }
        *desk.failing.lock() = None;
        assert_eq!(after(1).await, [1, 1]);
        assert_eq!(desk.items(ItemKind::ArticleImage)[0].name, USED);

        desk.put(ItemKind::Knowledge, "Menu", None);
        assert_eq!(after(UNUSED_HOURS_MAX + 1).await, [1, 1]);
        assert_eq!(after(1).await, [0, 0]);
        drop(desk);
        tokio::time::timeout(SWEEP_INTERVAL, timer.join_all()).await.unwrap();
    }

    #[test]
    fn an_image_is_deleted_after_a_week_without_use() {
        const ID: &str = "9f86d081884c7d65";
        const WEEK_MS: u64 = UNUSED_HOURS_MAX * 3_600_000;
        let item = |name: &str, text: &str| Item { name: name.into(), text: text.into() };
        let entries = [item("Menu", &format!(r#"{{"answer":"image: ![](image:{ID})"}}"#))];
        let change = |record, entries: &[Item], now_ms| {
            changed_records(vec![item(ID, record)], entries, now_ms).pop().map(|(_, record)| record)
        };
        assert_eq!(change("0", &entries, 2 * WEEK_MS), Some(Some(IN_USE.to_owned())));
        assert_eq!(change(IN_USE, &entries, 2 * WEEK_MS), None);
        assert_eq!(change(IN_USE, &[], 5), Some(Some("5".to_owned())));
        assert_eq!(change("5", &[], WEEK_MS + 5), None);
        assert_eq!(change("5", &[], WEEK_MS + 6), Some(None));
    }
}
