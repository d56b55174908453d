//! Runs a cluster of real `everdesk` processes: bootstraps it, joins nodes, and stops and restarts them.
//! Invariant: dropping the cluster kills every process that it started, by PID.

mod places;
mod process;
mod status;

use std::path::{Path, PathBuf};
use std::process::Stdio;
use std::time::Duration;

use anyhow::{Context, bail, ensure};
use proto::ids::SessionId;
use proto::log::command::Target;
use serde_json::{Value, json};
use tokio::io::AsyncWriteExt;

pub use places::{binary, directory, free_port, is_ram_backed, start_args};
pub use process::{NodeProcess, cpu_of, rss_bytes_of, steal_time};
pub use status::{ReplicaStatus, ShardStatus, Status};

use crate::lab::net::{ADMIN_PORT, CLIENT_PORT, Endpoint, Network, PEER_PORT};
use crate::{http, wait};

/// A node must be ready within this time.
const READY_TIMEOUT: Duration = Duration::from_secs(60);
/// A new cluster must have all its voters and evenly spread leaders within this time.
const SETTLE_TIMEOUT: Duration = Duration::from_secs(60);
/// The timeout for one CLI command.
const COMMAND_TIMEOUT: Duration = Duration::from_secs(60);

/// The name of the site that every new cluster starts with.
pub const SITE: &str = "demo";

/// One node, running or not.
pub struct Node {
    /// The node's number. It starts at 1, like the cluster's own IDs.
    pub number: u64,
    pub data_dir: PathBuf,
    /// Everything that the process printed and logged.
    pub log: PathBuf,
    /// The `host:port` for clients.
    pub client: String,
    pub peer: String,
    pub admin: String,
    process: Option<NodeProcess>,
    binary: PathBuf,
    /// The value of `--zone`.
    zone: String,
    /// Whether the node was removed from the cluster, so that it gets no more requests.
    removed: bool,
}

impl Node {
    pub fn zone(&self) -> &str {
        &self.zone
    }
}

/// A cluster of nodes on this machine.
pub struct Cluster {
    nodes: Vec<Node>,
    binary: PathBuf,
    pub args: Vec<String>,
    /// A wrapper command that execs the node's binary, such as `env`.
    pub prefix: Vec<String>,
    /// The network in which each node has its own address. With `None`, all nodes listen on 127.0.0.1.
    network: Option<Network>,
    // This field is last, because the directory must be dropped after the processes that write to it.
    dir: tempfile::TempDir,
}

impl Cluster {
    /// Starts `count` nodes. The first bootstraps the cluster, and the others join. Returns once it has settled.
    /// Three nodes get one shard each to lead, because the heartbeats of more shards would only use up the tests' CPU.
    /// # Errors
    /// A node does not start or settle in time. The error includes the end of its log.
    pub async fn start(count: usize) -> anyhow::Result<Cluster> {
        Self::start_with(count, &[]).await
    }

    /// Like `start`, with additional arguments for `everdesk start`, which may include `--shards`.
    /// # Errors
    /// Same as `start`.
    pub async fn start_with(count: usize, args: &[&str]) -> anyhow::Result<Cluster> {
        let names_shards = args.iter().any(|arg| arg.starts_with("--shards"));
        let shards: &[&str] = if count == 3 && !names_shards { &["--shards", "3"] } else { &[] };
        Self::start_as_shipped(count, &[args, shards].concat()).await
    }

    /// Like `start_with`, with the product's default number of shards.
    /// # Errors
    /// Same as `start`.
    pub async fn start_as_shipped(count: usize, args: &[&str]) -> anyhow::Result<Cluster> {
        Self::start_build(binary()?, count, args).await
    }

    /// Like `start_as_shipped`, with another build of `everdesk`.
    /// # Errors
    /// Same as `start`.
    pub async fn start_build(binary: PathBuf, count: usize, args: &[&str]) -> anyhow::Result<Cluster> {
        let mut cluster = Cluster { binary, ..Self::empty(args)? };
        cluster.bootstrap(count).await?;
        Ok(cluster)
    }

    /// Like `start`, in a network namespace that can lose packets.
    /// # Errors
    /// Same as `start`, or `Network::available` fails.
    pub async fn start_in(network: Network) -> anyhow::Result<Cluster> {
        Self::start_in_with(network, &[]).await
    }

    /// Like `start_in`, with additional arguments for every node.
    /// # Errors
    /// Same as `start_in`.
    pub async fn start_in_with(network: Network, args: &[&str]) -> anyhow::Result<Cluster> {
        let count = network.nodes() as usize;
        let mut cluster = Cluster { network: Some(network), ..Self::empty(args)? };
        cluster.bootstrap(count).await?;
        Ok(cluster)
    }

    async fn bootstrap(&mut self, count: usize) -> anyhow::Result<()> {
        for _ in 0..count {
            let number = self.add_node(None)?;
            self.run(number).await?;
        }
        self.wait_settled().await
    }

    /// The cluster's own network.
    /// # Errors
    /// The cluster has none.
    pub fn network(&self) -> anyhow::Result<&Network> {
        self.network.as_ref().context("this cluster has no network of its own")
    }

    /// Creates a cluster without nodes.
    /// # Errors
    /// There is no binary, or no directory can be created.
    pub fn empty(args: &[&str]) -> anyhow::Result<Cluster> {
        let args = args.iter().map(|&arg| arg.to_owned()).collect();
        Ok(Cluster { nodes: Vec::new(), binary: binary()?, args, prefix: Vec::new(), network: None, dir: directory()? })
    }

    /// Starts a single node with `variable`, given as `NAME=value`, in its environment.
    /// # Errors
    /// Same as `start`.
    pub async fn start_one_with_env(variable: &str, args: &[&str]) -> anyhow::Result<Cluster> {
        Self::start_one_with_prefix(&["/usr/bin/env", variable], args).await
    }

    /// Starts a single node through a wrapper command that execs it.
    /// # Errors
    /// Same as `start`.
    pub async fn start_one_with_prefix(prefix: &[&str], args: &[&str]) -> anyhow::Result<Cluster> {
        let mut cluster = Self::empty(args)?;
        cluster.prefix = prefix.iter().map(|&part| part.to_owned()).collect();
        let number = cluster.add_node(None)?;
        cluster.run(number).await?;
        cluster.wait_settled().await?;
        Ok(cluster)
    }

    /// Adds a node without starting it. `data_dir` overrides its default directory inside the cluster's.
    /// # Errors
    /// There is no free port.
    pub fn add_node(&mut self, data_dir: Option<PathBuf>) -> anyhow::Result<u64> {
        let number = self.nodes.len() as u64 + 1;
        let network = self.network.as_ref();
        let addr = |port| match network {
            Some(network) => Ok(network.host_port(number, port)),
            None => free_port().map(|port| format!("127.0.0.1:{port}")),
        };
        let (client, peer, admin) = (addr(CLIENT_PORT)?, addr(PEER_PORT)?, addr(ADMIN_PORT)?);
        self.nodes.push(Node {
            number,
            data_dir: data_dir.unwrap_or_else(|| self.dir.path().join(number.to_string())),
            log: self.dir.path().join(format!("{number}.log")),
            client,
            peer,
            admin,
            process: None,
            binary: self.binary.clone(),
            zone: String::new(),
            removed: false,
        });
        Ok(number)
    }

    /// Adds a node with `data_dir` and the addresses of node `number` of another cluster, which must be stopped.
    /// # Errors
    /// Same as `add_node`.
    pub fn add_replacement_node(&mut self, data_dir: PathBuf, other: &Cluster, number: u64) -> anyhow::Result<u64> {
        let added = self.add_node(Some(data_dir))?;
        let (client, peer, admin) = {
            let replaced = other.node(number);
            (replaced.client.clone(), replaced.peer.clone(), replaced.admin.clone())
        };
        let node = self.node_mut(added);
        (node.client, node.peer, node.admin) = (client, peer, admin);
        Ok(added)
    }

    /// The directory of this cluster's files. It is removed with the cluster.
    pub fn dir(&self) -> &Path {
        self.dir.path()
    }

    /// Runs a command that needs no node, and returns what it prints.
    /// # Errors
    /// The command fails. The error includes its output.
    pub async fn offline(&self, args: &[&str], input: &str) -> anyhow::Result<String> {
        let mut child = tokio::process::Command::new(&self.binary)
            .args(args)
            .stdin(Stdio::piped())
            .stdout(Stdio::piped())
            .stderr(Stdio::piped())
            .kill_on_drop(true)
            .spawn()?;
        if let Some(mut stdin) = child.stdin.take() {
            // A command that has failed already does not read its input.
            let _ = stdin.write_all(input.as_bytes()).await;
        }
        let out = tokio::time::timeout(COMMAND_TIMEOUT, child.wait_with_output()).await;
        let out = out.with_context(|| format!("`everdesk {}` timed out", args.join(" ")))??;
        let (stderr, stdout) = (String::from_utf8_lossy(&out.stderr), String::from_utf8_lossy(&out.stdout));
        anyhow::ensure!(out.status.success(), "`everdesk {}`: {}: {stdout}{stderr}", args.join(" "), out.status);
        Ok(stdout.into_owned())
    }

    /// Starts another node in a zone, and waits until it is ready.
    /// # Errors
    /// Same as `run`.
    pub async fn run_in(&mut self, zone: &str) -> anyhow::Result<u64> {
        let number = self.add_node(None)?;
        zone.clone_into(&mut self.node_mut(number).zone);
        self.run(number).await?;
        Ok(number)
    }

    /// Starts a node and waits until it is ready. A node with a new data directory gets a join token.
    /// # Errors
    /// The node exits, or is not ready in time.
    pub async fn run(&mut self, number: u64) -> anyhow::Result<()> {
        self.spawn(number).await?;
        self.wait_ready(number).await
    }

    /// Starts a node without waiting for it.
    /// # Errors
    /// The binary cannot be executed, or node 1 fails to issue a token.
    pub async fn spawn(&mut self, number: u64) -> anyhow::Result<()> {
        let is_new = !self.node(number).data_dir.join(".member").exists();
        let token = match is_new && number > 1 {
            true => Some(self.join_token().await?),
            false => None,
        };
        self.spawn_with(number, token.as_deref())
    }

    /// Creates a token with which one node may join.
    /// # Errors
    /// Node 1 fails to issue a token.
    pub async fn join_token(&self) -> anyhow::Result<String> {
        let created = self.write("POST", "/admin/v1/join-tokens", None).await?;
        Ok(created["token"].as_str().context("the response has no token")?.to_owned())
    }

    /// Starts a node without waiting for it. With a token it joins the cluster.
    /// # Errors
    /// The binary cannot be executed.
    pub fn spawn_with(&mut self, number: u64, token: Option<&str>) -> anyhow::Result<()> {
        let node = self.node(number);
        let mut args = vec!["start".to_owned(), "--data-dir".to_owned(), node.data_dir.display().to_string()];
        for (flag, value) in
            [("--listen", &node.client), ("--peer-listen", &node.peer), ("--admin-listen", &node.admin)]
        {
            args.extend([flag.to_owned(), value.clone()]);
        }
        args.extend(["--zone".to_owned(), node.zone.clone()]);
        if let Some(token) = token {
            let founder = self.node(1).peer.clone();
            args.extend(["--join".to_owned(), founder, "--token".to_owned(), token.to_owned()]);
        }
        args.extend(self.args.iter().cloned());
        let prefix = self
            .network
            .as_ref()
            .map(|network| network.exec_in(Endpoint::Node(number)))
            .unwrap_or_else(|| self.prefix.clone());
        let node = self.node(number);
        let process = NodeProcess::start_with_prefix(&prefix, &node.binary, &args, &node.log)?;
        self.node_mut(number).process = Some(process);
        Ok(())
    }

    /// Sets the binary that a node uses from its next start.
    pub fn use_binary(&mut self, number: u64, binary: &Path) {
        binary.clone_into(&mut self.node_mut(number).binary);
    }

    /// Waits for `/health/ready?all=1`.
    /// # Errors
    /// The node exits or is not ready in time. The error includes the end of its log.
    pub async fn wait_ready(&mut self, number: u64) -> anyhow::Result<()> {
        let client = self.node(number).client.clone();
        let node = self.node_mut(number);
        let what = format!("node {number} is ready");
        let ready = wait::until(&what, READY_TIMEOUT, async || {
            if let Some(status) = node.process.as_mut().and_then(NodeProcess::ended) {
                return Some(Err(status));
            }
            let answer = http::get(&client, "/health/ready?all=1", &[]).await.ok()?;
            (answer.status == 200).then_some(Ok(()))
        });
        let why = match ready.await {
            Ok(Ok(())) => {
                // This file marks the node as a member, so that it restarts without a token.
                std::fs::write(self.node(number).data_dir.join(".member"), "")?;
                return Ok(());
            }
            Ok(Err(status)) => format!("node {number} exited with {status} before it was ready"),
            Err(error) => error.to_string(),
        };
        bail!("{why}; the end of its log:\n{}", self.log_tail(number))
    }

    /// Waits until every group has a leader and all its voters, and the leaders are spread evenly.
    /// # Errors
    /// The wait times out. The error includes the last status.
    pub async fn wait_settled(&self) -> anyhow::Result<()> {
        let count = self.nodes.len();
        let mut last = String::from("no answer");
        let settled = wait::until("all nodes are voters and leaders are spread", SETTLE_TIMEOUT, async || {
            let status = match self.overview().await {
                Ok(status) => status,
                Err(error) => {
                    last = format!("{error:#}");
                    return None;
                }
            };
            last = status.raw.to_string();
            (status.has_voters(count) && status.is_balanced(count)).then_some(())
        });
        settled.await.with_context(|| format!("last status: {last}"))
    }

    /// The status from node 1. Shards of which node 1 has no replica are filled in from other nodes.
    /// # Errors
    /// Node 1 does not answer.
    pub async fn overview(&self) -> anyhow::Result<Status> {
        let mut status = self.status(1).await?;
        for node in self.members().filter(|node| node.number > 1) {
            if status.shards.iter().all(|shard| !shard.replicas.is_empty()) {
                break;
            }
            // A node that is down is skipped, because another node may have a replica.
            let Ok(other) = self.status(node.number).await else { continue };
            for (known, other) in status.shards.iter_mut().zip(other.shards) {
                if known.replicas.is_empty() {
                    *known = other;
                }
            }
        }
        Ok(status)
    }

    /// The cluster's status from node `number`.
    /// # Errors
    /// The node does not answer.
    pub async fn status(&self, number: u64) -> anyhow::Result<Status> {
        // This is polled often during startup, and starting a CLI process takes longer than the HTTP request.
        let bearer = format!("Bearer {}", self.admin_token()?);
        let answer = http::get(&self.node(number).admin, "/admin/v1/cluster", &[("Authorization", &bearer)]).await?;
        let text = answer.text();
        ensure!(answer.status == 200, "{}: {text}", answer.status);
        Status::read(serde_json::from_str(&text).with_context(|| format!("not JSON: {text}"))?)
    }

    /// Runs an admin command against the first node that was not removed, and returns its output.
    /// # Errors
    /// The command fails. The error includes its output.
    pub async fn command(&self, args: &[&str], input: &str) -> anyhow::Result<String> {
        let admin = format!("http://{}", self.members().next().context("no node")?.admin);
        // The credential is in node 1's data directory, and every node accepts it.
        let data_dir = &self.node(1).data_dir;
        let mut child = tokio::process::Command::new(&self.binary)
            .args(args)
            .arg("--data-dir")
            .arg(data_dir)
            .args(["--admin", &admin])
            .stdin(Stdio::piped())
            .stdout(Stdio::piped())
            .stderr(Stdio::piped())
            .kill_on_drop(true)
            .spawn()?;
        if let Some(mut stdin) = child.stdin.take() {
            stdin.write_all(input.as_bytes()).await?;
        }
        let out = tokio::time::timeout(COMMAND_TIMEOUT, child.wait_with_output()).await;
        let out = out.with_context(|| format!("`everdesk {}` timed out", args.join(" ")))??;
        if !out.status.success() {
            bail!("`everdesk {}`: {}: {}", args.join(" "), out.status, String::from_utf8_lossy(&out.stderr).trim());
        }
        Ok(String::from_utf8_lossy(&out.stdout).into_owned())
    }

    /// Like `command`, for a request to the admin API. It takes a fraction of the CPU time that starting a process does.
    async fn write(&self, method: &str, path: &str, body: Option<Value>) -> anyhow::Result<Value> {
        let bearer = format!("Bearer {}", self.admin_token()?);
        let headers = [("Authorization", bearer.as_str()), ("Content-Type", "application/json")];
        let body = body.map(|body| body.to_string()).unwrap_or_default();
        let mut connection = http::Connection::open(&self.members().next().context("no node")?.admin).await?;
        let answer = connection.request(method, path, &headers, body.as_bytes()).await?;
        ensure!(answer.status < 300, "{method} {path}: {}: {}", answer.status, answer.text());
        Ok(serde_json::from_slice(&answer.body)?)
    }

    /// Returns the admin API token of node 1, which founded the cluster. Every node accepts it.
    /// # Errors
    /// Node 1 has not been started.
    pub fn admin_token(&self) -> anyhow::Result<String> {
        let text = std::fs::read_to_string(self.node(1).data_dir.join("admin.json"))?;
        let credential: Value = serde_json::from_str(&text)?;
        Ok(credential["token"].as_str().context("no token")?.to_owned())
    }

    /// Creates an agent of the site `demo`.
    /// # Errors
    /// The request fails.
    pub async fn add_agent(&self, name: &str, password: &str) -> anyhow::Result<()> {
        let body = json!({ "site": SITE, "name": name, "password": password });
        self.write("POST", "/admin/v1/agents", Some(body)).await.map(drop)
    }

    /// Sets how many chats an agent of the site `demo` gets at the same time. `agent` is an ID or a username.
    /// # Errors
    /// The request fails.
    pub async fn set_capacity(&self, agent: &str, capacity: usize) -> anyhow::Result<()> {
        let path = format!("/admin/v1/sites/{SITE}/seats/{agent}");
        self.write("PUT", &path, Some(json!({ "capacity": capacity }))).await.map(drop)
    }

    pub fn node(&self, number: u64) -> &Node {
        &self.nodes[number as usize - 1]
    }

    fn node_mut(&mut self, number: u64) -> &mut Node {
        &mut self.nodes[number as usize - 1]
    }

    pub fn nodes(&self) -> &[Node] {
        &self.nodes
    }

    /// The nodes that were not removed from the cluster.
    pub fn members(&self) -> impl Iterator<Item = &Node> {
        self.nodes.iter().filter(|node| !node.removed)
    }

    /// Marks a node as removed from the cluster.
    pub fn mark_removed(&mut self, number: u64) {
        self.node_mut(number).removed = true;
    }

    pub fn binary(&self) -> &Path {
        &self.binary
    }

    /// The running process of a node.
    pub fn process(&mut self, number: u64) -> Option<&mut NodeProcess> {
        self.node_mut(number).process.as_mut()
    }

    /// The PIDs of the running processes.
    pub fn pids(&self) -> Vec<u32> {
        self.nodes.iter().filter_map(|node| node.process.as_ref()).map(NodeProcess::pid).collect()
    }

    /// Returns the client addresses as `host:port`, starting with the node at index `first`.
    pub fn clients_from(&self, first: usize) -> Vec<String> {
        let count = self.nodes.len();
        (0..count).map(|step| self.nodes[(first + step) % count].client.clone()).collect()
    }

    /// Returns a node's metric, summed over its labels, or 0 if it does not exist yet.
    /// # Errors
    /// The node does not answer.
    pub async fn metric(&self, number: u64, name: &str) -> anyhow::Result<f64> {
        let text = http::get(&self.node(number).client, "/metrics", &[("Connection", "close")]).await?.text();
        let has_name = |line: &&str| line.strip_prefix(name).is_some_and(|rest| rest.starts_with(['{', ' ']));
        let values = text.lines().filter(has_name).filter_map(|line| line.rsplit_once(' ')?.1.parse::<f64>().ok());
        Ok(values.sum())
    }

    /// The number of the node that leads the session's shard.
    /// # Errors
    /// No node answers, or the shard has no leader now.
    pub async fn leader_of(&self, session: SessionId) -> anyhow::Result<u64> {
        let status = self.overview().await?;
        let id = u64::from(Target::Session(session).shard(status.data_shards().count() as u32).0);
        status.data_shards().find(|shard| shard.shard == id).and_then(|shard| shard.leader).context("no leader")
    }

    /// Returns the node's sockets from the admin API, which stays reachable when its clients are cut off.
    /// # Errors
    /// The node does not answer.
    pub async fn sockets(&self, number: u64) -> anyhow::Result<Value> {
        let bearer = format!("Bearer {}", self.admin_token()?);
        let headers = [("Connection", "close"), ("Authorization", bearer.as_str())];
        let path = format!("/admin/v1/nodes/n{number}/sockets");
        Ok(serde_json::from_slice(&http::get(&self.node(number).admin, &path, &headers).await?.body)?)
    }

    /// Counts the lines of a node's log that contain `part`.
    pub fn log_lines_with(&self, number: u64, part: &str) -> usize {
        let text = std::fs::read(&self.node(number).log).unwrap_or_default();
        String::from_utf8_lossy(&text).lines().filter(|line| line.contains(part)).count()
    }

    /// The last lines of a node's log.
    pub fn log_tail(&self, number: u64) -> String {
        let text = std::fs::read(&self.node(number).log).unwrap_or_default();
        let text = String::from_utf8_lossy(&text);
        let lines: Vec<&str> = text.lines().collect();
        lines[lines.len().saturating_sub(30)..].join("\n")
    }
}
