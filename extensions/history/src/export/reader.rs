//! Reads sessions for an export.
//! Invariant: a failure is blamed on a session only while every shard has a leader. Any other failure ends the export,
//! which the next run continues.

use super::headers_of;
use crate::api::{Answer, Api, Refusal, items};
use crate::format::Headers;
use anyhow::bail;
use serde_json::Value;
use std::cell::Cell;
use std::collections::BTreeMap;

/// A request that every shard answers.
const PROBE: &str = "/v1/conversations?limit=1";
/// How often an export waits in vain for one request. Otherwise each session of a lost archive would take minutes.
const WAITS_MAX: u32 = 2;

pub struct Reader<'a> {
    api: &'a Api,
    waits: Cell<u32>,
}

/// What the first response about a long session lacks.
#[derive(Default)]
pub struct Rest {
    pub events: Vec<Value>,
    /// The headers of all its emails, by the seq of their first message. `None`: the first response has them all.
    pub headers: Option<BTreeMap<u64, Headers>>,
}

impl<'a> Reader<'a> {
    pub fn new(api: &'a Api) -> Reader<'a> {
        Reader { api, waits: Cell::new(0) }
    }

    pub fn sessions(&self, ids: &[String]) -> Answer {
        self.get(&format!("/v1/export/sessions?sessions={}", ids.join(",")))
    }

    /// `found` is an entry of [`Reader::sessions`].
    pub fn rest(&self, session: &str, found: &Value) -> anyhow::Result<Result<Rest, Refusal>> {
        let first = items(&found["events"]);
        let last_seq = |events: &[Value]| events.last().and_then(|event| event["seq"].as_u64());
        let mut after = last_seq(first).unwrap_or(0);
        let mut rest = Rest::default();
        if Some(after) >= found["conversation"]["head"].as_u64() {
            return Ok(Ok(rest));
        }
        loop {
            let page = match self.get(&format!("/v1/conversations/{session}/events?after={after}&limit=200"))? {
                Ok(page) => page,
                Err(refusal) => return Ok(Err(refusal)),
            };
            rest.events.extend_from_slice(items(&page["events"]));
            match last_seq(items(&page["events"])) {
                Some(seq) if Some(seq) < page["head"].as_u64() => after = seq,
                _ => break,
            }
        }
        if first.iter().chain(&rest.events).any(|event| event["kind"] == "hidden") {
            return Ok(self.headers(session)?.map(|headers| Rest { headers: Some(headers), ..rest }));
        }
        Ok(Ok(rest))
    }

    /// Waits until every shard has a leader.
    pub fn wait_for_cluster(&self) -> anyhow::Result<()> {
        self.api.get_complete(PROBE).map(drop)
    }

    fn headers(&self, session: &str) -> anyhow::Result<Result<BTreeMap<u64, Headers>, Refusal>> {
        let mut all = BTreeMap::new();
        let mut query = String::new();
        loop {
            let page = match self.get(&format!("/v1/conversations/{session}/emails{query}"))? {
                Ok(page) => page,
                Err(refusal) => return Ok(Err(refusal)),
            };
            all.extend(items(&page["emails"]).iter().map(headers_of));
            let Some(next) = page["next"].as_u64() else { return Ok(Ok(all)) };
            query = format!("?before={next}");
        }
    }

    fn get(&self, path: &str) -> Answer {
        let status = match self.api.get_item(path, PROBE)? {
            // The key lacks a scope, which every other session needs too.
            Err(refusal) if refusal.status == 403 => bail!("{}", refusal.detail),
            Err(refusal) if refusal.status >= 500 => refusal.status,
            answer => return Ok(answer),
        };
        // A failover or an overload passes.
        if status == 503 && self.waits.get() < WAITS_MAX {
            match self.api.try_get(path) {
                Ok(answer) => return Ok(answer),
                Err(_) => self.waits.set(self.waits.get() + 1),
            }
        }
        self.wait_for_cluster()?;
        self.api.get_item(path, PROBE)
    }
}
