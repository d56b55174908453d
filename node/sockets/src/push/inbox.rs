//! Polls the leaders of all shards for changes to a site's conversation lists, and sends them to the agents who follow
//! those lists.
//! Invariant: a node polls once per site for all its agents. A missed change appears when the page reloads the list.

use super::hub::Hub;
use super::inbox_filter::{EncodedChanges, LastPushed, ListFilter};
use crate::calls::ask::{members, request_from_node};
use crate::connection::{Socket, Who};
use crate::reads::inbox::{ChangesRequest, LINES_MAX};
use parking_lot::Mutex;
use proto::client::{Encoded, Format, Inbox, Reply, ServerFrame};
use proto::ids::{ShardId, SiteId};
use std::collections::BTreeMap;
use std::sync::{Arc, Weak};
use std::time::Duration;

/// Time between two checks for changes.
const CHECK_INTERVAL: Duration = Duration::from_millis(500);
/// A node that does not respond within this time is asked again in the next check.
const RESPONSE_TIMEOUT: Duration = Duration::from_secs(1);

#[derive(Clone)]
struct Follower {
    socket: Weak<Socket>,
    /// `None` receives every entry.
    lists: Option<Arc<[ListFilter]>>,
}

/// The sockets of agents who follow lists, by socket number.
#[derive(Default)]
pub struct InboxFollowers {
    sockets: Mutex<BTreeMap<u64, Follower>>,
    /// For each followed site, the position up to which each shard's feed was read.
    seen: Mutex<BTreeMap<SiteId, BTreeMap<ShardId, u64>>>,
}

impl InboxFollowers {
    pub(crate) fn add(&self, socket: &Arc<Socket>, lists: Option<Vec<ListFilter>>) {
        let follower = Follower { socket: Arc::downgrade(socket), lists: lists.map(Arc::from) };
        self.sockets.lock().insert(socket.number, follower);
    }

    pub(crate) fn remove(&self, socket: &Socket) {
        self.sockets.lock().remove(&socket.number);
    }

    fn by_site(&self) -> BTreeMap<SiteId, Vec<u64>> {
        let mut by_site: BTreeMap<SiteId, Vec<u64>> = BTreeMap::new();
        self.sockets.lock().retain(|_, follower| {
            let Some(socket) = follower.socket.upgrade() else { return false };
            let (who, closed) = socket.with(|state| (state.who, state.closed));
            let Some(Who::Agent { site, .. }) = who.filter(|_| !closed) else { return false };
            by_site.entry(site).or_default().push(socket.number);
            true
        });
        by_site
    }

    /// Looks the sockets up again, because their lists may have changed while the changes were read.
    fn current(&self, numbers: &[u64]) -> Vec<Follower> {
        let sockets = self.sockets.lock();
        numbers.iter().filter_map(|number| sockets.get(number).cloned()).collect()
    }
}

impl Hub {
    /// Starts the task that checks for changes until the hub is dropped.
    pub fn watch_inboxes(self: &Arc<Self>) {
        let hub = Arc::downgrade(self);
        self.spawn(async move {
            let mut pushed: BTreeMap<SiteId, LastPushed> = BTreeMap::new();
            loop {
                tokio::time::sleep(CHECK_INTERVAL).await;
                let Some(hub) = hub.upgrade() else { return };
                let followers = hub.inboxes.by_site();
                hub.inboxes.seen.lock().retain(|site, _| followers.contains_key(site));
                pushed.retain(|site, _| followers.contains_key(site));
                for (site, numbers) in followers {
                    let changes = hub.inbox_changes(site).await;
                    send_changes(&hub.inboxes.current(&numbers), changes, pushed.entry(site).or_default());
                }
            }
        });
    }

    /// Starts to read a site's changes. Once this returns, its followers receive every later change.
    pub async fn follow_inbox(&self, site: SiteId) {
        let is_new = !self.inboxes.seen.lock().contains_key(&site);
        if is_new {
            // Without start positions, the leaders return only their current feed positions.
            self.inbox_changes(site).await;
        }
    }

    /// Returns a site's changes since the last check.
    async fn inbox_changes(&self, site: SiteId) -> Inbox {
        let mut inbox = Inbox { lines: Vec::new(), gone: Vec::new() };
        let Some(node) = self.node() else { return inbox };
        let after = self.inboxes.seen.lock().get(&site).cloned().unwrap_or_default();
        let request = ChangesRequest { site, after: after.clone() };
        let ask_one = |to| tokio::time::timeout(RESPONSE_TIMEOUT, request_from_node(&node, to, &request));
        let responses = members(&node).into_iter().map(ask_one);
        for changes in futures_util::future::join_all(responses).await.into_iter().flatten().flatten() {
            let mut seen = self.inboxes.seen.lock();
            let seen = seen.entry(site).or_default();
            for (shard, head) in changes.heads {
                let known = seen.entry(shard).or_insert(head);
                // A new leader may be behind the position that the old one reported.
                if after.contains_key(&shard) {
                    *known = head.max(*known);
                }
            }
            inbox.lines.extend(changes.lines);
            inbox.gone.extend(changes.gone);
        }
        inbox
    }
}

fn send_changes(followers: &[Follower], Inbox { lines, mut gone }: Inbox, pushed: &mut LastPushed) {
    let mut parts: Vec<Inbox> =
        lines.chunks(LINES_MAX).map(|chunk| Inbox { lines: chunk.to_vec(), gone: Vec::new() }).collect();
    match parts.first_mut() {
        Some(first) => first.gone = std::mem::take(&mut gone),
        None if !gone.is_empty() => parts.push(Inbox { lines, gone }),
        None => {}
    }
    for part in parts {
        let filtered = EncodedChanges::new(&part, pushed);
        let frame = ServerFrame { id: None, body: Reply::Inbox(part.clone()) };
        let (mut json, mut protobuf) = (None, None);
        for follower in followers {
            let Some(socket) = follower.socket.upgrade() else { continue };
            if let Some(lists) = &follower.lists {
                socket.write_encoded(Encoded::Text(filtered.frame(lists)));
                continue;
            }
            let format = socket.format();
            let encoded = if format == Format::Json { &mut json } else { &mut protobuf };
            socket.write_encoded(encoded.get_or_insert_with(|| frame.encode(format)).clone());
        }
    }
}
