//! Polls the leaders of all shards for changes to a site's conversation lists, and sends them to the agents who follow
//! those lists.
//! Invariant: a node polls once for all its sites and agents. After a gap, sockets with lists must reload them.

use super::hub::Hub;
use super::inbox_filter::{InboxOptions, LastPushed, ListFilter};
use super::replying::{Replying, ReplyingFrames};
use crate::calls::ask::{ask_node_within, members};
use crate::connection::{Socket, Who};
use crate::reads::inbox::{Changes, ChangesRequest, LINES_MAX, SiteChangesRequest};
use cluster::node::ClusterNode;
use futures_util::future::join_all;
use node_base::shedding::{self, Work};
use node_base::supervisor::next_turn;
use parking_lot::Mutex;
use proto::client::{Encoded, Format, Inbox, Reply, ServerFrame};
use proto::ids::{AgentId, NodeId, ShardId, SiteId};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, Weak};
use std::time::{Duration, Instant};
use tokio::sync::Notify;

/// Time between two checks for changes.
const CHECK_INTERVAL: Duration = Duration::from_millis(500);
/// The same while the node sheds load.
const SHED_CHECK_INTERVAL: Duration = Duration::from_secs(2);
/// A node that does not respond within this time is asked again in the next check.
const RESPONSE_TIMEOUT: Duration = Duration::from_secs(1);
/// Tells a socket with lists that it may have missed changes.
const RELOAD_FRAME: &str = r#"{"inbox":{"lines":[],"reload":true}}"#;

#[derive(Clone)]
struct Follower {
    socket: Weak<Socket>,
    site: SiteId,
    /// `None` receives every entry.
    lists: Option<Arc<[ListFilter]>>,
    wants_overview: bool,
}

/// A socket that receives its site's counts and desk.
#[derive(Clone)]
pub struct OverviewFollower {
    pub socket: Arc<Socket>,
    pub agent: AgentId,
}

/// For each shard, the position up to which a site's changes were read, and the leader that reported it.
#[derive(Default)]
struct Positions(BTreeMap<ShardId, (u64, NodeId)>);

impl Positions {
    fn heads(&self) -> BTreeMap<ShardId, u64> {
        self.0.iter().map(|(shard, (head, _))| (*shard, *head)).collect()
    }

    /// Records a leader's answer to a request for the changes since `after`. Returns whether followers may have missed
    /// a change: the shard had no position yet, or two leaders may have answered out of order.
    fn advance(&mut self, leader: NodeId, heads: BTreeMap<ShardId, u64>, after: &BTreeMap<ShardId, u64>) -> bool {
        let mut has_gap = false;
        for (shard, head) in heads {
            has_gap |= self.0.get(&shard).is_none_or(|(_, known)| *known != leader);
            let known = self.0.entry(shard).or_insert((head, leader));
            // A new leader may be behind the position that the old one reported.
            if after.contains_key(&shard) {
                *known = (head.max(known.0), leader);
            }
        }
        has_gap
    }
}

/// The sockets of agents who follow lists, by socket number.
#[derive(Default)]
pub struct InboxFollowers {
    sockets: Mutex<BTreeMap<u64, Follower>>,
    seen: Mutex<BTreeMap<SiteId, Positions>>,
    /// The sites whose counts may have changed, or that have a new follower.
    changed: Mutex<BTreeSet<SiteId>>,
    on_change: Notify,
}

impl InboxFollowers {
    pub(crate) fn add(&self, socket: &Arc<Socket>, site: SiteId, options: InboxOptions) {
        let lists = options.lists.map(Arc::from);
        let follower = Follower { socket: Arc::downgrade(socket), site, lists, wants_overview: options.overview };
        self.sockets.lock().insert(socket.number, follower);
    }

    /// Waits up to `timeout` for a change, and returns the sites that have changed since the last call.
    pub async fn changed_sites(&self, timeout: Duration) -> BTreeSet<SiteId> {
        // An error only means that the timeout has elapsed.
        let _ = tokio::time::timeout(timeout, self.on_change.notified()).await;
        std::mem::take(&mut self.changed.lock())
    }

    pub fn overview_followers(&self) -> BTreeMap<SiteId, Vec<OverviewFollower>> {
        let mut by_site: BTreeMap<SiteId, Vec<OverviewFollower>> = BTreeMap::new();
        let sockets = self.sockets.lock();
        for socket in sockets.values().filter(|each| each.wants_overview).filter_map(|each| each.socket.upgrade()) {
            if let Some(Who::Agent { agent, site }) = socket.with(|state| state.who.filter(|_| !state.closed)) {
                by_site.entry(site).or_default().push(OverviewFollower { socket, agent });
            }
        }
        by_site
    }

    fn mark_changed(&self, site: SiteId) {
        self.changed.lock().insert(site);
        self.on_change.notify_one();
    }

    pub(crate) fn remove(&self, socket: &Socket) {
        self.sockets.lock().remove(&socket.number);
    }

    /// Forgets closed sockets, and returns the sites of the others.
    fn sites(&self) -> BTreeSet<SiteId> {
        let mut sockets = self.sockets.lock();
        sockets.retain(|_, follower| follower.socket.upgrade().is_some_and(|socket| is_open_for_agent(&socket)));
        sockets.values().map(|follower| follower.site).collect()
    }

    fn next_request(&self, site: SiteId) -> ChangesRequest {
        ChangesRequest { site, after: self.seen.lock().get(&site).map(Positions::heads).unwrap_or_default() }
    }

    fn of_site(&self, site: SiteId) -> Vec<Follower> {
        self.sockets.lock().values().filter(|follower| follower.site == site).cloned().collect()
    }
}

fn check_interval() -> Duration {
    if shedding::is_shed(Work::LiveUpdates) { SHED_CHECK_INTERVAL } else { CHECK_INTERVAL }
}

fn is_open_for_agent(socket: &Socket) -> bool {
    socket.with(|state| matches!(state.who, Some(Who::Agent { .. })) && !state.closed)
}

impl Hub {
    /// Starts the task that checks for changes until the hub is dropped.
    pub fn watch_inboxes(self: &Arc<Self>) {
        self.supervise("live-inbox", Arc::downgrade(self), |hub| async move {
            let mut pushed: BTreeMap<SiteId, (LastPushed, ReplyingFrames)> = BTreeMap::new();
            while let Some(hub) = next_turn(&hub, check_interval()).await {
                let sites = hub.inboxes.sites();
                hub.inboxes.seen.lock().retain(|site, _| sites.contains(site));
                pushed.retain(|site, _| sites.contains(site));
                let requests = sites.into_iter().map(|site| hub.inboxes.next_request(site)).collect();
                for SiteChanges { site, changes, replying, has_gap } in hub.inbox_changes(requests).await {
                    let (last, replying_frames) = pushed.entry(site).or_default();
                    if let Some(frame) = replying_frames.frame(&replying, Instant::now()) {
                        send_to_lists(&hub.inboxes.of_site(site), &frame);
                    }
                    if !changes.lines.is_empty() || !changes.gone.is_empty() || has_gap {
                        hub.inboxes.mark_changed(site);
                    } else if !last.has_delayed_frames() {
                        continue;
                    }
                    // Sockets may have subscribed, or changed their lists, while the changes were read.
                    let followers = hub.inboxes.of_site(site);
                    if has_gap {
                        // A delayed ID may be outdated, and must not remove a conversation from a reloaded list.
                        last.end_delays();
                    }
                    send_changes(&followers, changes, last);
                    if has_gap {
                        send_to_lists(&followers, RELOAD_FRAME);
                    }
                }
            }
        });
    }

    /// Starts to read a site's changes. Once this returns, its followers receive every later change.
    pub async fn follow_inbox(&self, site: SiteId) {
        let is_new = !self.inboxes.seen.lock().contains_key(&site);
        if is_new {
            // Without start positions, the leaders return only their current feed positions.
            self.inbox_changes(vec![ChangesRequest { site, after: BTreeMap::new() }]).await;
        }
        self.inboxes.mark_changed(site);
    }

    /// Asks every node for the changes, and records the new positions.
    async fn inbox_changes(&self, sites: Vec<ChangesRequest>) -> Vec<SiteChanges> {
        let Some(node) = self.node().filter(|_| !sites.is_empty()) else { return Vec::new() };
        let request = SiteChangesRequest { sites };
        let nodes = members(&node);
        let responses = join_all(nodes.iter().map(|to| ask_for_changes(&node, *to, &request))).await;
        let mut all: Vec<SiteChanges> = request.sites.iter().map(|asked| SiteChanges::new(asked.site)).collect();
        let mut seen = self.inboxes.seen.lock();
        for (leader, response) in nodes.into_iter().zip(responses) {
            for ((asked, found), changes) in request.sites.iter().zip(&mut all).zip(response) {
                found.has_gap |= seen.entry(asked.site).or_default().advance(leader, changes.heads, &asked.after);
                found.changes.lines.extend(changes.lines);
                found.changes.gone.extend(changes.gone);
                found.replying.extend(changes.replying);
            }
        }
        all
    }
}

/// What all nodes have reported about one site.
struct SiteChanges {
    site: SiteId,
    changes: Inbox,
    replying: BTreeSet<Replying>,
    /// Whether other changes may have been missed.
    has_gap: bool,
}

impl SiteChanges {
    fn new(site: SiteId) -> SiteChanges {
        let changes = Inbox { lines: Vec::new(), gone: Vec::new() };
        SiteChanges { site, changes, replying: BTreeSet::new(), has_gap: false }
    }
}

/// Returns a node's responses in the order of the sites. There are none if the node does not respond.
async fn ask_for_changes(node: &ClusterNode, to: NodeId, request: &SiteChangesRequest) -> Vec<Changes> {
    ask_node_within(node, to, request, RESPONSE_TIMEOUT).await.unwrap_or_default()
}

/// Sends a frame to the followers that named their lists.
fn send_to_lists(followers: &[Follower], frame: &str) {
    for follower in followers.iter().filter(|follower| follower.lists.is_some()) {
        if let Some(socket) = follower.socket.upgrade() {
            socket.write_encoded(Encoded::Text(frame.to_owned()));
        }
    }
}

fn send_changes(followers: &[Follower], Inbox { lines, mut gone }: Inbox, pushed: &mut LastPushed) {
    let mut parts: Vec<Inbox> =
        lines.chunks(LINES_MAX).map(|chunk| Inbox { lines: chunk.to_vec(), gone: Vec::new() }).collect();
    match parts.first_mut() {
        Some(first) => first.gone = std::mem::take(&mut gone),
        None if !gone.is_empty() || pushed.has_delayed_frames() => parts.push(Inbox { lines, gone }),
        None => {}
    }
    let (mut unfiltered, mut filtered, mut filters) = (Vec::new(), Vec::new(), Vec::new());
    for follower in followers {
        let Some(socket) = follower.socket.upgrade() else { continue };
        if let Some(lists) = follower.lists.as_deref() {
            filters.push((socket.number, lists));
            filtered.push(socket);
        } else {
            unfiltered.push(socket);
        }
    }
    for part in parts {
        for (socket, frame) in filtered.iter().zip(pushed.frames(&part, &filters)) {
            if let Some(frame) = frame {
                socket.write_encoded(Encoded::Text(frame));
            }
        }
        if part.lines.is_empty() && part.gone.is_empty() {
            continue;
        }
        let frame = ServerFrame { id: None, body: Reply::Inbox(part) };
        let (mut json, mut protobuf) = (None, None);
        for socket in &unfiltered {
            let format = socket.format();
            let encoded = if format == Format::Json { &mut json } else { &mut protobuf };
            socket.write_encoded(encoded.get_or_insert_with(|| frame.encode(format)).clone());
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn late_first_response_and_a_leader_change_count_as_gaps() {
        let mut seen = Positions::default();
        let mut answer = |leader, head| {
            let after = seen.heads();
            let has_gap = seen.advance(NodeId(leader), BTreeMap::from([(ShardId(1), head)]), &after);
            (has_gap, seen.heads()[&ShardId(1)])
        };
        assert_eq!(answer(1, 5), (true, 5));
        assert_eq!(answer(1, 9), (false, 9));
        assert_eq!(answer(2, 7), (true, 9));
        assert_eq!(answer(2, 12), (false, 12));
    }
}
