//! Polls all nodes for their leaders and states, as an administrator would see them.
//! Invariant: a stale response counts as no response.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::{Duration, Instant};

use parking_lot::Mutex;
use serde_json::Value;

use super::access::{Address, Ids};
use super::admin::Admin;
use super::health::Report;
use crate::cluster::{ShardStatus, Status};
use crate::history::{Body, Epoch, NodeId, Recorder, ShardId};
use crate::{http, wait};

const POLL_INTERVAL: Duration = Duration::from_millis(200);
const RESPONSE_TIMEOUT: Duration = Duration::from_millis(1_500);
/// A response that is older than this is stale.
const FRESH_FOR: Duration = Duration::from_millis(2_500);

/// The latest responses.
#[derive(Debug, Clone, Default)]
struct Seen {
    /// The latest status of each machine, with its arrival time.
    views: BTreeMap<u64, (Instant, Status)>,
    /// The responses that the health checker has not taken yet.
    reports: Vec<Report>,
}

/// The latest status of all machines.
#[derive(Clone)]
pub struct Observer {
    seen: Arc<Mutex<Seen>>,
    pub ids: Ids,
}

/// The machine that reports itself as a shard's leader.
#[derive(Debug, Clone)]
pub struct ShardLeader {
    pub machine: u64,
    pub view: ShardStatus,
}

impl Observer {
    pub fn new(ids: Ids) -> Observer {
        Observer { seen: Arc::default(), ids }
    }

    /// Polls until dropped, and records changes of leaders.
    pub async fn watch(self, machines: Vec<Address>, admin: Admin, recorder: Recorder) {
        let mut leaders = BTreeMap::<u64, (Option<u64>, u64)>::new();
        loop {
            let polls = machines.iter().map(|machine| self.poll(machine, &admin));
            futures_util::future::join_all(polls).await;
            self.record_leaders(&mut leaders, &recorder);
            wait::pause(POLL_INTERVAL).await;
        }
    }

    async fn poll(&self, machine: &Address, admin: &Admin) {
        let requested_at = Instant::now();
        let answer = tokio::time::timeout(RESPONSE_TIMEOUT, admin.status(&machine.admin)).await;
        let Ok(Ok(status)) = answer else { return };
        self.ids.lock().insert(status.node, machine.machine);
        let mut seen = self.seen.lock();
        seen.reports.push(Report::new(&status, requested_at));
        seen.views.insert(machine.machine, (Instant::now(), status));
    }

    /// The responses since the last call, oldest first.
    pub fn take_reports(&self) -> Vec<Report> {
        std::mem::take(&mut self.seen.lock().reports)
    }

    fn record_leaders(&self, leaders: &mut BTreeMap<u64, (Option<u64>, u64)>, recorder: &Recorder) {
        let now = self.led();
        for shard in self.shards() {
            let before = leaders.entry(shard).or_insert((None, 0));
            let led = now.get(&shard).filter(|led| led.view.epoch >= before.1);
            let next = led.map_or((None, before.1), |led| (Some(led.machine), led.view.epoch));
            if *before != next {
                *before = next;
                let node = next.0.map(NodeId);
                recorder.record(Body::Leader { shard: ShardId(shard), node, epoch: Epoch(next.1) });
            }
        }
    }

    /// The last status of each machine, if it is recent.
    pub fn views(&self) -> BTreeMap<u64, Status> {
        let seen = self.seen.lock();
        let fresh = seen.views.iter().filter(|(_, (at, _))| at.elapsed() < FRESH_FOR);
        fresh.map(|(machine, (_, status))| (*machine, status.clone())).collect()
    }

    /// Discards all cached statuses, so that only responses after a fault count.
    pub fn clear_views(&self) {
        self.seen.lock().views.clear();
    }

    /// Returns the latest node ID of a machine.
    pub fn id(&self, machine: u64) -> Option<u64> {
        let ids = self.ids.lock();
        ids.iter().filter(|(_, owner)| **owner == machine).map(|(id, _)| *id).max()
    }

    pub fn shards(&self) -> Vec<u64> {
        let seen = self.seen.lock();
        let longest = seen.views.values().map(|(_, status)| &status.shards).max_by_key(|shards| shards.len());
        longest.into_iter().flatten().map(|shard| shard.shard).collect()
    }

    /// Returns for each shard the machine that reports serving it. If several do, the one with the latest epoch wins.
    pub fn led(&self) -> BTreeMap<u64, ShardLeader> {
        let mut led = BTreeMap::<u64, ShardLeader>::new();
        for (machine, status) in self.views() {
            for view in status.shards.into_iter().filter(|shard| shard.serving) {
                let known = led.get(&view.shard);
                if known.is_none_or(|known| known.view.epoch < view.epoch) {
                    led.insert(view.shard, ShardLeader { machine, view });
                }
            }
        }
        led
    }

    /// Returns the machine that leads the most data shards.
    pub fn busiest(&self) -> Option<u64> {
        let mut counts = BTreeMap::<u64, usize>::new();
        for (_, led) in self.led().into_iter().filter(|(shard, _)| *shard > 0) {
            *counts.entry(led.machine).or_default() += 1;
        }
        counts.into_iter().max_by_key(|(_, count)| *count).map(|(machine, _)| machine)
    }

    /// Returns why these machines are not a settled cluster.
    /// `None` means that all are ready, and that every shard is served and has its voters only on these machines.
    pub fn unsettled_reason(&self, machines: &[u64]) -> Option<String> {
        let views = self.views();
        for machine in machines {
            match views.get(machine) {
                None => return Some(format!("machine {machine} does not answer")),
                Some(view) if view.raw["ready"] != Value::Bool(true) => {
                    return Some(format!("machine {machine} is not ready"));
                }
                Some(_) => {}
            }
        }
        let led = self.led();
        let ids = self.ids.lock().clone();
        let shards = views.values().map(|view| view.shards.len()).max().unwrap_or(0);
        if led.len() < shards || shards == 0 {
            return Some(format!("{} of {shards} groups have a serving leader", led.len()));
        }
        for (shard, led) in &led {
            let voters: Vec<u64> = led.view.replicas.iter().filter(|one| one.voter).map(|one| one.node).collect();
            let wanted = if *shard == 0 && machines.len() >= 5 { 5 } else { machines.len().min(3) };
            let is_here = |id: &u64| {
                let machine = ids.get(id);
                machine.is_some_and(|machine| {
                    machines.contains(machine) && views.get(machine).map(|v| v.node) == Some(*id)
                })
            };
            // Every node has a replica of the meta group, whether it votes or not.
            let members = if *shard == 0 { machines.len() } else { wanted };
            if voters.len() != wanted || led.view.replicas.len() != members || !voters.iter().all(is_here) {
                return Some(format!("g{shard} has the voters {voters:?} of {:?}", led.view.replicas));
            }
        }
        None
    }
}

/// Whether a node is ready for clients.
pub async fn is_ready(client: &str) -> bool {
    let request =
        tokio::time::timeout(RESPONSE_TIMEOUT, http::get(client, "/health/ready?all=1", &[("Connection", "close")]));
    matches!(request.await, Ok(Ok(answer)) if answer.status == 200)
}
