//! Runs a cluster with one shard in this process, on in-memory disks. It purges its logs several times per second.

use super::test_node::{TestHooks, config, until};
use super::{ClusterNode, Join, NodeConfig, StartError, Storage};
use crate::config::Compaction;
use crate::hooks::Hooks;
use crate::raft::Group;
use crate::transport::Listener;
use proto::ids::{SessionId, ShardId, SiteId, VisitorId};
use proto::log::command::{Command, MetaCommand};
use proto::peer::ShardReply;
use sha2::{Digest, Sha256};
use std::sync::Arc;
use std::time::Duration;
use storage::{LogWriter, MemEngine, Watermarks, WriterOptions};

pub(crate) const SHARD: ShardId = ShardId(1);

pub(crate) struct Machine {
    pub dir: tempfile::TempDir,
    pub engine: Arc<MemEngine>,
    /// Stays open while the node is stopped, so that it keeps its address.
    listener: std::net::TcpListener,
    join: Option<Join>,
    node: Option<Arc<ClusterNode>>,
}

#[derive(Default)]
pub(crate) struct TestCluster {
    pub hooks: Arc<TestHooks>,
    /// Node n is at index n - 1.
    pub machines: Vec<Machine>,
    /// Applies to the nodes that start from now on.
    pub from_snapshot: bool,
    sessions: u128,
}

impl TestCluster {
    /// Starts `count` nodes, and waits until the shard has its voters.
    pub async fn start(count: usize) -> TestCluster {
        let mut cluster = TestCluster::default();
        for _ in 0..count {
            cluster.add().await;
        }
        let has_voters = |group: &Arc<Group>| {
            matches!(&group.voter_sets()[..], [voters] if voters.len() == count) && group.in_sync().len() == count
        };
        for shard in [ShardId(0), SHARD] {
            until("all nodes are voters", || cluster.leader(shard).map(|(_, group)| group).filter(has_voters)).await;
        }
        for number in 1..=count {
            cluster.wait_caught_up(number).await;
        }
        cluster
    }

    pub async fn wait_caught_up(&self, number: usize) {
        until(&format!("node {number} has caught up"), || self.node(number).has_caught_up().then_some(())).await;
    }

    /// Starts another node, and returns its number.
    pub async fn add(&mut self) -> usize {
        self.add_with(listen()).await
    }

    /// Starts another node at the address of a stopped one, which gets a new address.
    pub async fn add_at_address_of(&mut self, number: usize) -> usize {
        let listener = std::mem::replace(&mut self.machines[number - 1].listener, listen());
        self.add_with(listener).await
    }

    async fn add_with(&mut self, listener: std::net::TcpListener) -> usize {
        let number = self.machines.len() + 1;
        let mut join = None;
        if let Some(founder) = self.machines.first().and_then(|machine| machine.node.clone()) {
            until("the authority exists", || founder.with_meta(|state| state.signing_authority()).flatten()).await;
            let token = format!("join.{number}.{}", founder.join_pins());
            let create = MetaCommand::CreateJoinToken { token: Sha256::digest(&token).into(), expires_ms: u64::MAX };
            founder.meta_propose(create, Duration::from_secs(30)).await;
            join = Some(Join { address: self.address(1), token });
        }
        let dir = tempfile::tempdir().unwrap();
        // The watermarks are in memory, but a node needs their file to detect a copied directory.
        std::fs::write(dir.path().join("watermarks"), "").unwrap();
        self.machines.push(Machine { dir, engine: MemEngine::new(), listener, join, node: None });
        self.run(number).await.unwrap();
        number
    }

    pub async fn run(&mut self, number: usize) -> Result<(), StartError> {
        let (address, listener) = (self.address(number), self.listener(number));
        let machine = &mut self.machines[number - 1];
        let (checkpoint_every, flush_every) = (Duration::from_millis(80), Duration::from_millis(100));
        let compaction =
            Compaction { checkpoint_every, flush_every, flush_entries_min: 8, logs_kept: 10, ..Compaction::default() };
        let config = NodeConfig {
            join: machine.join.clone(),
            from_snapshot: self.from_snapshot,
            ..config(machine.dir.path(), address, compaction)
        };
        let (engine, watermarks) = (machine.engine.clone(), Watermarks::in_memory(&machine.engine));
        let writer = LogWriter::start(engine.clone(), watermarks, WriterOptions::default(), Arc::new(|_| {}));
        let hooks = |_| self.hooks.clone() as Arc<dyn Hooks>;
        let storage = Some(Storage { engine, writer });
        let node = Box::pin(ClusterNode::start(config, storage, listener, hooks, || Ok(String::new()))).await?;
        self.hooks.nodes.lock().insert(node.me, Arc::downgrade(&node));
        machine.node = Some(node);
        Ok(())
    }

    pub async fn stop(&mut self, number: usize) {
        let machine = &mut self.machines[number - 1];
        machine.node.take().unwrap().stop().await;
        machine.engine = machine.engine.restart();
    }

    pub fn listener(&self, number: usize) -> Listener {
        tokio::net::TcpListener::from_std(self.machines[number - 1].listener.try_clone().unwrap()).unwrap().into()
    }

    /// Copies the disk of a stopped node to a new machine, and returns the number of that machine.
    pub fn copy_machine(&mut self, number: usize) -> usize {
        let (original, dir) = (&mut self.machines[number - 1], tempfile::tempdir().unwrap());
        for file in std::fs::read_dir(original.dir.path()).unwrap().map(Result::unwrap) {
            std::fs::copy(file.path(), dir.path().join(file.file_name())).unwrap();
        }
        let engine = original.engine.restart();
        original.engine = original.engine.restart();
        self.machines.push(Machine { dir, engine, listener: listen(), join: None, node: None });
        self.machines.len()
    }

    /// Replaces the data directory of a stopped node with a copy of it.
    pub fn replace_with_copy(&mut self, number: usize) {
        self.copy_machine(number);
        let copy = self.machines.pop().unwrap();
        self.machines[number - 1].dir = copy.dir;
    }

    /// Gives a stopped node another address.
    pub fn change_address(&mut self, number: usize) {
        self.machines[number - 1].listener = listen();
    }

    pub fn address(&self, number: usize) -> String {
        self.machines[number - 1].listener.local_addr().unwrap().to_string()
    }

    pub fn node(&self, number: usize) -> Arc<ClusterNode> {
        self.machines[number - 1].node.clone().unwrap()
    }

    pub fn nodes(&self) -> impl Iterator<Item = &Arc<ClusterNode>> {
        self.machines.iter().filter_map(|machine| machine.node.as_ref())
    }

    /// A node's replica of the shard.
    pub fn group(&self, number: usize) -> Option<Arc<Group>> {
        self.node(number).running_of(SHARD).map(|running| running.group)
    }

    /// The number and the replica of the node that serves a group.
    pub fn leader(&self, shard: ShardId) -> Option<(usize, Arc<Group>)> {
        let groups = self.nodes().filter_map(|node| Some((node.me.0 as usize, node.running_of(shard)?.group)));
        groups.filter(|(_, group)| group.leadership().serving).max_by_key(|(_, group)| group.leadership().epoch)
    }

    /// Commits a few entries, each with a new session, until `is_done`. Panics with `what` after 30 s.
    pub async fn write_until(&mut self, what: &str, mut is_done: impl FnMut(&TestCluster) -> bool) {
        let write = async {
            while !is_done(self) {
                self.sessions += 1;
                let (session, visitor) = (SessionId(self.sessions), VisitorId(self.sessions));
                let open = Command::OpenSession { session, site: SiteId(1), visitor, token: [7; 32] };
                let shard = self.leader(SHARD).and_then(|(number, _)| self.node(number).router.local(SHARD));
                if let Some(shard) = shard {
                    let reply = shard.propose_and_wait(&open).await;
                    assert!(!matches!(reply, ShardReply::Refused(_)), "{reply:?}");
                }
                tokio::time::sleep(Duration::from_millis(2)).await;
            }
        };
        tokio::time::timeout(Duration::from_secs(30), write).await.expect(what);
    }

    /// Writes until every running replica has flushed this many more entries than the leader has now.
    pub async fn write(&mut self, entries: u64) {
        let goal = until("the shard has a leader", || self.leader(SHARD)).await.1.core.applied_index() + entries;
        let has_flushed = |node: &Arc<ClusterNode>| {
            node.running_of(SHARD).is_none_or(|running| running.group.flushed_index() >= Some(goal))
        };
        self.write_until("the entries are flushed", |cluster| cluster.nodes().all(has_flushed)).await;
    }
}

fn listen() -> std::net::TcpListener {
    let listener = std::net::TcpListener::bind("127.0.0.1:0").unwrap();
    listener.set_nonblocking(true).unwrap();
    listener
}
