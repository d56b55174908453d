//! `hashes-agree`: replicas are deterministic, so they have the same state hash at the same applied index.
//! Invariant: hashes are compared only at equal indexes. For each shard, there must be an index at which all of its
//! reporting nodes have a hash.

use std::collections::{BTreeMap, BTreeSet};

use crate::checkers::findings::Findings;
use crate::checkers::index::{Index, Line};
use crate::history::{Applied, Body, NodeId, ShardId};

pub const NAME: &str = "hashes-agree";

pub fn check(index: &Index<'_>) -> Findings {
    let mut findings = Findings::of(NAME);
    let mut seen = BTreeMap::<(ShardId, Applied), (&str, Line, BTreeSet<NodeId>)>::new();
    let mut reporting_nodes = BTreeMap::<ShardId, BTreeSet<NodeId>>::new();
    for (record, number) in index.records.iter().zip(1..) {
        let Body::Hash { node, shard, applied, hash } = &record.body else { continue };
        findings.count();
        reporting_nodes.entry(*shard).or_default().insert(*node);
        let (first_hash, first_line, reporters) =
            seen.entry((*shard, *applied)).or_insert_with(|| (hash, Line(number), BTreeSet::new()));
        reporters.insert(*node);
        if *first_hash != hash {
            let text = format!("shard {shard} at index {applied}: node {node} has hash {hash} instead of {first_hash}");
            findings.add_run_violation(text, &[*first_line, Line(number)]);
        }
    }
    for (shard, nodes) in &reporting_nodes {
        let shard_range = (*shard, Applied(0))..=(*shard, Applied(u64::MAX));
        if !seen.range(shard_range).any(|(_, (_, _, reporters))| reporters == nodes) {
            let text = format!("the replicas of shard {shard} never reported a common index: {}", list(nodes));
            findings.add_run_violation(text, &[]);
        }
    }
    let shards = index.run.map_or(0, |run| run.shards as usize);
    if !reporting_nodes.is_empty() && reporting_nodes.len() < shards {
        findings
            .add_run_violation(format!("{} of {shards} shards have a state hash", reporting_nodes.len()), &[Line(1)]);
    }
    findings
}

fn list(nodes: &BTreeSet<NodeId>) -> String {
    nodes.iter().map(|node| format!("node {node}")).collect::<Vec<_>>().join(", ")
}
