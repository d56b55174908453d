//! `hashes-agree`: replicas are deterministic, so they have the same state hash at the same applied index.
//! Invariant: hashes are compared only at equal indexes. For each shard, at least one index must cover all nodes that
//! reported a hash.

use std::collections::{BTreeMap, BTreeSet};

use crate::checkers::findings::Findings;
use crate::checkers::index::{Index, Line};
use crate::history::{Applied, Body, NodeId, ShardId};

pub const NAME: &str = "hashes-agree";

pub fn check(index: &Index<'_>) -> Findings {
    let mut findings = Findings::of(NAME);
    let mut seen = BTreeMap::<(ShardId, Applied), (&str, Line, BTreeSet<NodeId>)>::new();
    let mut holders = BTreeMap::<ShardId, BTreeSet<NodeId>>::new();
    for (record, number) in index.records.iter().zip(1..) {
        let Body::Hash { node, shard, applied, hash } = &record.body else { continue };
        findings.count();
        holders.entry(*shard).or_default().insert(*node);
        let entry = seen.entry((*shard, *applied)).or_insert_with(|| (hash, Line(number), BTreeSet::new()));
        entry.2.insert(*node);
        if entry.0 != hash {
            let text = format!("shard {shard} at index {applied}: node {node} has hash {hash} instead of {}", entry.0);
            findings.add_run_violation(text, &[entry.1, Line(number)]);
        }
    }
    for (shard, nodes) in &holders {
        let shard_range = (*shard, Applied(0))..=(*shard, Applied(u64::MAX));
        if !seen.range(shard_range).any(|(_, (_, _, reporters))| reporters == nodes) {
            let text = format!("the replicas of shard {shard} never reported a common index: {}", list(nodes));
            findings.add_run_violation(text, &[]);
        }
    }
    let shards = index.run.map_or(0, |run| run.shards as usize);
    if !holders.is_empty() && holders.len() < shards {
        findings.add_run_violation(format!("{} of {shards} shards have a state hash", holders.len()), &[Line(1)]);
    }
    findings
}

fn list(nodes: &BTreeSet<NodeId>) -> String {
    nodes.iter().map(|node| format!("node {node}")).collect::<Vec<_>>().join(", ")
}
