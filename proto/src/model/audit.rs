//! Entries of audit chains, and the texts that their hashes cover. The hashing itself is in `chat`.
//! Invariant: enums grow only at their end, structs never change; the texts of an entry are frozen with its hash
//! (docs/operate/audit.md).

use crate::ids::SiteId;
use bincode::{Decode, Encode};

/// SHA-256.
pub type AuditHash = [u8; 32];

/// The id of the operators' audit chain; no site has it.
pub const OPERATORS: SiteId = SiteId(0);

/// The route in the audit entry of a transcript.
pub const TRANSCRIPT_ROUTE: &str = "/v1/conversations/{session}/transcript/mail";

/// Whether an entry has the query of a denied request or a transcript's full recipient, as releases before 0.4.0
/// logged them.
pub fn has_customer_data(phase: &str, route: &str, target: &str) -> bool {
    let has_recipient = route == TRANSCRIPT_ROUTE && target.contains(" to ") && !target.contains("***@");
    has_recipient || (phase == "refused" && target.contains('?'))
}

/// A route's pattern with `***` in place of each parameter.
pub fn masked_route(route: &str) -> String {
    let segments: Vec<&str> = route.split('/').map(|part| if part.starts_with('{') { "***" } else { part }).collect();
    segments.join("/")
}

/// The stage of an act that an entry records.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Encode, Decode)]
pub enum AuditPhase {
    /// The act is allowed and about to be done. If no `Done` follows, its result is unknown.
    Begun,
    /// The act that entry `begun` announced was answered with this HTTP status.
    Done { begun: u64, status: u16 },
    /// The act was refused for lack of rights, with this HTTP status.
    Refused { status: u16 },
    /// The act is recorded in a single entry: a login, or work on a cluster that was not running.
    Single { status: u16 },
}

impl AuditPhase {
    pub fn name(self) -> &'static str {
        match self {
            AuditPhase::Begun => "begun",
            AuditPhase::Done { .. } => "done",
            AuditPhase::Refused { .. } => "refused",
            AuditPhase::Single { .. } => "told",
        }
    }

    /// The seq of the entry that announced the act, or 0 if none did.
    pub fn begun(self) -> u64 {
        match self {
            AuditPhase::Done { begun, .. } => begun,
            AuditPhase::Begun | AuditPhase::Refused { .. } | AuditPhase::Single { .. } => 0,
        }
    }

    /// The HTTP status, or 0 if there is none yet.
    pub fn status(self) -> u16 {
        match self {
            AuditPhase::Begun => 0,
            AuditPhase::Done { status, .. } | AuditPhase::Refused { status } | AuditPhase::Single { status } => status,
        }
    }
}

/// Who did what, and from where. Texts may be empty.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub struct AuditAction {
    /// Random, one per act: `Begun` and `Done` share it, and an act that is proposed twice becomes one entry.
    pub act: u128,
    pub phase: AuditPhase,
    /// E.g. `token:ci`, `agent:a17`, `key:crm`.
    pub who: String,
    pub role: String,
    /// The remote address of the connection.
    pub address: String,
    /// The node that got the request.
    pub node: String,
    pub method: String,
    /// The route's pattern, as in the table of routes.
    pub route: String,
    /// Path and query of the request. In a `Done` entry, a space and the changed fields can follow.
    pub target: String,
    /// SHA-256 of the request's body.
    pub body: Option<AuditHash>,
}

impl AuditAction {
    /// Removes everything that a team typed: the parameters in the path, the query, the changed fields, an API key's
    /// name, and the body's hash, which could confirm a guess. An entry that is not about a request has only IDs.
    pub fn remove_values(&mut self) {
        if self.route.starts_with('/') {
            self.target = masked_route(&self.route);
        }
        if self.who.starts_with("key:") {
            self.who = "key:***".into();
        }
        self.body = None;
    }

    /// Asks an admin to review an erasure. `target` says what to check.
    pub fn erasure_review(act: u128, node: String, target: String) -> AuditAction {
        AuditAction {
            act,
            phase: AuditPhase::Single { status: 200 },
            who: "system".into(),
            role: String::new(),
            address: String::new(),
            node,
            method: String::new(),
            route: "erasure review".into(),
            target,
            body: None,
        }
    }
}

/// An act at its position in the chain.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub struct AuditEntry {
    /// Gapless from 1 within the chain.
    pub seq: u64,
    /// The leader's clock in milliseconds since 1970; never less than that of the previous entry.
    pub ts_ms: u64,
    pub act: AuditAction,
}

/// An entry, and the hash of the chain up to it.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub struct AuditLine {
    pub entry: AuditEntry,
    pub hash: AuditHash,
}

/// A position in a chain, and the hash of the chain up to it.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Encode, Decode)]
pub struct ChainPosition {
    pub seq: u64,
    pub hash: AuditHash,
}

/// A page of a chain, oldest entry first.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub struct AuditPage {
    pub lines: Vec<AuditLine>,
    pub head: ChainPosition,
    /// The last entry that was deleted. Its seq is 0 if none was.
    pub cut: ChainPosition,
}

/// The name of a chain, as its hashes contain it.
pub fn chain_name(site: SiteId) -> String {
    if site == OPERATORS { "operators".to_owned() } else { site.to_string() }
}

/// The bytes that are hashed: each text as its length in bytes, a colon, the text and a comma.
pub fn netstrings<'a>(texts: impl IntoIterator<Item = &'a str>) -> Vec<u8> {
    let mut out = Vec::with_capacity(512);
    for text in texts {
        out.extend_from_slice(text.len().to_string().as_bytes());
        out.push(b':');
        out.extend_from_slice(text.as_bytes());
        out.push(b',');
    }
    out
}

impl AuditEntry {
    /// All texts that the entry's hash covers, in this order, after the hash of the previous entry.
    pub fn texts(&self, site: SiteId) -> [String; 15] {
        let act = &self.act;
        [
            chain_name(site),
            self.seq.to_string(),
            self.ts_ms.to_string(),
            format!("{:032x}", act.act),
            act.phase.name().to_owned(),
            act.phase.begun().to_string(),
            act.phase.status().to_string(),
            act.who.clone(),
            act.role.clone(),
            act.address.clone(),
            act.node.clone(),
            act.method.clone(),
            act.route.clone(),
            act.target.clone(),
            act.body.map_or_else(String::new, hex::encode),
        ]
    }
}
