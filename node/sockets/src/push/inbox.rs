//! Polls the leaders of all shards for changes to a site's conversation lists, and sends them to the agents who follow
//! those lists.
//! Invariant: a node polls once per site for all its agents. A missed change appears when the page reloads the list.

use super::hub::Hub;
use crate::calls::ask::{members, request_from_node};
use crate::connection::{Socket, Who};
use crate::reads::inbox::{ChangesRequest, LINES_MAX};
use parking_lot::Mutex;
use proto::client::{Format, Inbox, Reply, ServerFrame};
use proto::ids::{ShardId, SiteId};
use std::collections::BTreeMap;
use std::sync::{Arc, Weak};
use std::time::Duration;

/// Time between two checks for changes.
const CHECK_INTERVAL: Duration = Duration::from_millis(500);
/// A node that does not respond within this time is asked again in the next check.
const RESPONSE_TIMEOUT: Duration = Duration::from_secs(1);

/// The sockets of agents who follow lists, by socket number.
#[derive(Default)]
pub struct InboxFollowers {
    sockets: Mutex<BTreeMap<u64, Weak<Socket>>>,
    /// For each followed site, the position up to which each shard's feed was read.
    seen: Mutex<BTreeMap<SiteId, BTreeMap<ShardId, u64>>>,
}

impl InboxFollowers {
    pub fn set(&self, socket: &Arc<Socket>, on: bool) {
        let mut sockets = self.sockets.lock();
        if on {
            sockets.insert(socket.number, Arc::downgrade(socket))
        } else {
            sockets.remove(&socket.number)
        };
    }

    fn by_site(&self) -> BTreeMap<SiteId, Vec<Arc<Socket>>> {
        let mut by_site: BTreeMap<SiteId, Vec<Arc<Socket>>> = BTreeMap::new();
        self.sockets.lock().retain(|_, socket| {
            let Some(socket) = socket.upgrade() else { return false };
            let (who, closed) = socket.with(|state| (state.who, state.closed));
            let Some(Who::Agent { site, .. }) = who.filter(|_| !closed) else { return false };
            by_site.entry(site).or_default().push(socket);
            true
        });
        by_site
    }
}

impl Hub {
    /// Starts the task that checks for changes until the hub is dropped.
    pub fn watch_inboxes(self: &Arc<Self>) {
        let hub = Arc::downgrade(self);
        self.spawn(async move {
            loop {
                tokio::time::sleep(CHECK_INTERVAL).await;
                let Some(hub) = hub.upgrade() else { return };
                let followers = hub.inboxes.by_site();
                hub.inboxes.seen.lock().retain(|site, _| followers.contains_key(site));
                for (site, sockets) in followers {
                    send_changes(&sockets, hub.inbox_changes(site).await);
                }
            }
        });
    }

    /// Follows the lists of a site. Once this returns, the socket receives every later change.
    pub async fn follow_inbox(&self, socket: &Arc<Socket>, site: SiteId) {
        self.inboxes.set(socket, true);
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

fn send_changes(sockets: &[Arc<Socket>], Inbox { lines, mut gone }: Inbox) {
    let mut parts: Vec<Inbox> =
        lines.chunks(LINES_MAX).map(|chunk| Inbox { lines: chunk.to_vec(), gone: Vec::new() }).collect();
    match parts.first_mut() {
        Some(first) => first.gone = std::mem::take(&mut gone),
        None if !gone.is_empty() => parts.push(Inbox { lines, gone }),
        None => {}
    }
    for part in parts {
        let frame = ServerFrame { id: None, body: Reply::Inbox(part) };
        let (mut json, mut protobuf) = (None, None);
        for socket in sockets {
            let format = socket.format();
            let encoded = if format == Format::Json { &mut json } else { &mut protobuf };
            socket.write_encoded(encoded.get_or_insert_with(|| frame.encode(format)).clone());
        }
    }
}
