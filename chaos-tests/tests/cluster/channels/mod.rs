//! Tests of messaging channels on real nodes. Invariant: every platform is a mock on loopback that the test has
//! started.

pub mod callbacks;
pub mod mock;

/// Every admission rule on every way in.
mod admission;
/// Quotes, reactions, late messages, links and slow files.
mod content;
/// A restore of a site that uses every integration.
mod drill;
/// Retries, order and files while nodes are killed.
mod faults;
/// Quotas, files, bots, routing, reports, search and erasure.
mod features;
/// WhatsApp templates and ratings.
mod outreach;
/// The proxy for all outbound HTTP.
mod proxy;
/// Callbacks that are refused, secrets, the proxy flag and the format version.
mod refusals;
/// Copies, promotion, and the IDs of replies after a restore.
mod restores;
/// The message samples of other projects.
mod samples;
/// Connection tests, names, welcomes and menus.
mod setup;

pub use callbacks::api_account;

use crate::bots::shop::Shop;
use crate::desk::attachments::{png, uploaded};
use crate::desk::reports;
use crate::support::*;
use callbacks::{APP, Content, KINDS, Kind, SECRET};
use futures_util::future::try_join_all;
use mock::{Fault, Mock};
use proto::ids::{SessionId, SiteId, VisitorId};
use std::time::{Duration, Instant};

/// A site with an account on each platform.
struct Inbox {
    shop: Shop,
    site: SiteId,
    /// The nodes' addresses for clients.
    nodes: Vec<String>,
    /// An API key, which may write in any conversation.
    key: String,
    /// In the order of [`KINDS`].
    mocks: Vec<Mock>,
}

/// One user of one platform.
#[derive(Clone, Copy)]
struct User<'a> {
    inbox: &'a Inbox,
    mock: &'a Mock,
    id: u32,
}

impl Inbox {
    async fn start(nodes: usize) -> anyhow::Result<Inbox> {
        Inbox::of(Shop::start(nodes).await?).await
    }

    async fn of(shop: Shop) -> anyhow::Result<Inbox> {
        Inbox::with_mocks(shop, try_join_all(KINDS.map(Mock::start)).await?).await
    }

    async fn with_mocks(shop: Shop, mocks: Vec<Mock>) -> anyhow::Result<Inbox> {
        let nodes = shop.cluster.clients_from(0);
        for mock in &mocks {
            shop.put(&format!("/v1/channel-accounts/{}", mock.kind.name()), mock.account()).await?;
        }
        for node in &nodes {
            // This makes the node catch up with the meta group.
            call(node, &shop.owner.token, "GET", "/v1/channel-accounts", None).await?;
        }
        let key =
            create_key(&nodes[0], &shop.owner.token, "replies", &["conversations:read", "conversations:write"]).await?;
        let site = admin_call(&shop.cluster, "POST", "/admin/v1/sites", &json!({ "name": shop.site })).await?;
        Ok(Inbox { site: serde_json::from_value(site["site"].clone())?, shop, nodes, key, mocks })
    }

    fn user(&self, kind: Kind, id: u32) -> User<'_> {
        User { inbox: self, mock: &self.mocks[kind as usize], id }
    }

    /// The user with this id on each platform.
    fn users(&self, id: u32) -> [User<'_>; 6] {
        KINDS.map(|kind| self.user(kind, id))
    }

    /// Waits until the platform's account passes the check.
    async fn wait_for_account(&self, kind: Kind, check: impl Fn(&Value) -> bool) -> anyhow::Result<Value> {
        let is_match = |account: &Value| account["name"] == kind.name() && check(account);
        self.shop.wait_for("/v1/channel-accounts", |list| items(&list["accounts"]).iter().any(is_match)).await
    }
}

impl User<'_> {
    /// Duplicates the node's ID derivation, because changing it would cut all visitors off from their conversations.
    fn visitor(self) -> VisitorId {
        let app = if self.mock.kind == Kind::Api { "api" } else { APP };
        let text = format!("channel\n{}\n{}\n{app}\n{}", self.inbox.site, self.mock.kind.name(), self.id);
        let hash = ring::digest::digest(&ring::digest::SHA256, text.as_bytes());
        VisitorId(hash.as_ref()[..16].iter().fold(0, |id, byte| id << 8 | u128::from(*byte)))
    }

    fn session(self) -> SessionId {
        chat::session_of(self.inbox.site, self.visitor())
    }

    fn path(self, rest: &str) -> String {
        format!("/v1/conversations/{}{rest}", self.session())
    }

    async fn send(self, number: u32, content: Content<'_>) -> anyhow::Result<()> {
        self.mock.callback(self.id, number, content)?.deliver(&self.inbox.nodes, 0).await
    }

    async fn write(self, number: u32, text: &str) -> anyhow::Result<()> {
        self.send(number, Content::Text(text)).await
    }

    /// Adds an event to the conversation through the API, and returns its seq.
    async fn post(self, body: Value) -> anyhow::Result<Value> {
        let Inbox { shop, key, .. } = self.inbox;
        Ok(call_ok(&shop.cluster, key, "POST", &self.path("/events"), Some(body)).await?["seq"].take())
    }

    async fn reply(self, text: &str) -> anyhow::Result<Value> {
        self.post(json!({ "text": text })).await
    }

    async fn wait_for_events(self, check: impl Fn(&[Value]) -> bool) -> anyhow::Result<Vec<Value>> {
        let path = self.path("/events?limit=200");
        let page = self.inbox.shop.wait_for(&path, |page| check(items(&page["events"]))).await;
        Ok(items(&page.with_context(|| self.mock.kind.name())?["events"]).to_vec())
    }

    /// Waits until the user's stored messages are exactly these. A file is listed as its media type.
    async fn has_written(self, texts: &[impl AsRef<str>]) -> anyhow::Result<()> {
        let is_match = |events: &[Value]| {
            let own = events.iter().filter(|event| event["kind"] == "message" && event["from"]["kind"] == "visitor");
            let stored = own.map(|event| event["attachments"][0]["type"].as_str().or(event["text"].as_str()));
            stored.eq(texts.iter().map(|text| Some(text.as_ref())))
        };
        self.wait_for_events(is_match).await.map(drop)
    }

    /// Waits until the message at `seq` has had exactly these delivery states. A failure is listed as its reason.
    async fn has_states(self, seq: &Value, states: &[&str]) -> anyhow::Result<()> {
        let is_match = |events: &[Value]| {
            let changes = events.iter().map(|event| &event["delivery"]).filter(|change| change["of"] == *seq);
            changes.filter_map(|change| change["reason"].as_str().or(change["state"].as_str())).eq(states.to_vec())
        };
        self.wait_for_events(is_match).await.map(drop)
    }
}

fn items(list: &Value) -> &[Value] {
    list.as_array().map_or(&[], Vec::as_slice)
}

fn now_s() -> anyhow::Result<u64> {
    Ok(reports::now_ms()? / 1_000)
}
