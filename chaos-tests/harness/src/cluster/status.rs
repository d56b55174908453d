//! Parses the response of `GET /admin/v1/cluster`. Invariant: a missing value is `None`, never 0.

use anyhow::Context;
use serde_json::Value;

/// The cluster's status from one node.
#[derive(Debug, Clone)]
pub struct Status {
    /// The number of the node that answered: 1 for `n1`.
    pub node: u64,
    /// The Raft groups. Group 0 is the meta group.
    pub shards: Vec<ShardStatus>,
    /// The raw response.
    pub raw: Value,
}

#[derive(Debug, Clone)]
pub struct ShardStatus {
    pub shard: u64,
    /// The node that leads the shard.
    pub leader: Option<u64>,
    pub epoch: u64,
    /// The log index that the answering node's replica has applied.
    pub applied: Option<u64>,
    /// The hash of the answering node's state at that index.
    pub state_hash: Option<String>,
    /// Whether the answering node leads and serves the shard.
    pub serving: bool,
    pub replicas: Vec<ReplicaStatus>,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ReplicaStatus {
    pub replica: u64,
    pub node: u64,
    pub voter: bool,
    /// The log index that the replica has applied, as its own node reports it.
    pub applied: Option<u64>,
    pub is_being_copied: bool,
}

impl Status {
    /// # Errors
    /// The JSON is not a cluster status.
    pub fn read(raw: Value) -> anyhow::Result<Status> {
        let node = number(&raw["node"]).with_context(|| format!("no node in {raw}"))?;
        let shards = raw["shards"].as_array().with_context(|| format!("no shards in {raw}"))?;
        let shards = shards.iter().map(read_shard).collect::<anyhow::Result<_>>()?;
        Ok(Status { node, shards, raw })
    }

    /// The groups that hold conversations.
    pub fn data_shards(&self) -> impl Iterator<Item = &ShardStatus> {
        self.shards.iter().filter(|shard| shard.shard > 0)
    }

    /// The data shards that `node` leads.
    pub fn led_by(&self, node: u64) -> Vec<u64> {
        self.data_shards().filter(|shard| shard.leader == Some(node)).map(|shard| shard.shard).collect()
    }

    /// Whether every group has a leader and the number of voters that a cluster of `nodes` nodes requires. Data shards
    /// must have no additional replicas.
    pub fn has_voters(&self, nodes: usize) -> bool {
        !self.shards.is_empty()
            && self.shards.iter().all(|shard| {
                let wanted = if shard.shard == 0 && nodes >= 5 { 5 } else { nodes.min(3) };
                let voters = shard.replicas.iter().filter(|replica| replica.voter).count();
                let has_no_extras = shard.shard == 0 || nodes < 3 || shard.replicas.len() == wanted;
                shard.leader.is_some() && voters == wanted && has_no_extras
            })
    }

    /// The number of data replicas on `node`.
    pub fn held_by(&self, node: u64) -> usize {
        self.data_shards().flat_map(|shard| &shard.replicas).filter(|replica| replica.node == node).count()
    }

    /// Whether the first `nodes` nodes lead all data shards, and their leader counts differ by at most one.
    pub fn is_balanced(&self, nodes: usize) -> bool {
        let counts: Vec<usize> = (1..=nodes as u64).map(|node| self.led_by(node).len()).collect();
        let led: usize = counts.iter().sum();
        led == self.data_shards().count() && counts.iter().max() <= counts.iter().min().map(|least| least + 1).as_ref()
    }
}

fn read_shard(raw: &Value) -> anyhow::Result<ShardStatus> {
    let replicas = raw["replicas"].as_array().into_iter().flatten();
    // A node without a replica of the shard knows where the replicas are, but not which are voters. That information
    // must come from another node.
    let replicas = replicas.filter(|raw| !raw["voter"].is_null());
    let replicas = replicas.map(|raw| {
        Ok(ReplicaStatus {
            replica: number(&raw["replica"]).with_context(|| format!("no replica id in {raw}"))?,
            node: number(&raw["node"]).with_context(|| format!("no node in {raw}"))?,
            voter: raw["voter"].as_bool().with_context(|| format!("no voter in {raw}"))?,
            applied: number(&raw["applied"]),
            is_being_copied: !raw["copy"].is_null(),
        })
    });
    Ok(ShardStatus {
        shard: number(&raw["shard"]).with_context(|| format!("no shard in {raw}"))?,
        leader: number(&raw["leader"]),
        epoch: number(&raw["epoch"]).unwrap_or(0),
        applied: number(&raw["applied"]),
        state_hash: match &raw["state_hash"] {
            Value::Null => None,
            hash => Some(hash.to_string()),
        },
        serving: raw["serving"].as_bool().unwrap_or(false),
        replicas: replicas.collect::<anyhow::Result<_>>()?,
    })
}

/// Reads a number: `3`, `"3"` and `"n3"` are all 3.
fn number(raw: &Value) -> Option<u64> {
    match raw {
        Value::Number(number) => number.as_u64(),
        Value::String(text) => text.trim_start_matches(|c: char| c.is_ascii_alphabetic()).parse().ok(),
        _ => None,
    }
}
