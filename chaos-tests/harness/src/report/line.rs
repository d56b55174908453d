//! Parses a line of `history.jsonl`.
//! Invariant: fields that the page does not show (events, results, hashes) are skipped.

use std::collections::BTreeMap;

use serde::Deserialize;
use serde_json::Value;

/// Any line. Its fields depend on `k`.
#[derive(Debug, Deserialize)]
pub struct Line {
    pub t: u64,
    pub k: String,
    pub op: Option<u64>,
    /// `{"send": {..}}`: a map with one entry, whose key is the kind of the operation. It is a map so that unknown
    /// kinds are counted too.
    pub what: Option<BTreeMap<String, Request>>,
    pub code: Option<String>,
    pub why: Option<String>,
    pub node: Option<u64>,
    pub shard: Option<u64>,
    pub epoch: Option<u64>,
    pub fault: Option<u64>,
    pub kind: Option<String>,
    pub nodes: Option<Vec<u64>>,
    pub note: Option<String>,
    pub since: Option<u64>,
    /// A number or a string, because some programs cannot write a 64-bit integer as a JSON number.
    pub seed: Option<Value>,
    pub shards: Option<u64>,
    pub sessions: Option<u64>,
}

/// The fields that identify a message.
#[derive(Debug, Deserialize)]
pub struct Request {
    pub session: Option<String>,
    pub device: Option<Value>,
    pub n: Option<u64>,
}
