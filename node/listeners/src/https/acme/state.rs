//! The cluster's ACME state, which is one JSON row of the meta group.
//! Invariant: fields are only ever added, with a default. The types have no `Debug`, because they hold private keys.

use crate::https::certificate::Certificate;
use crate::https::family::Family;
use anyhow::{Context, ensure};
use cluster::node::ClusterNode;
use proto::log::command::{MetaCommand, SecretBytes};
use proto::peer::MetaReply;
use serde::{Deserialize, Serialize};
use std::collections::BTreeSet;
use std::time::Duration;

const META_TIMEOUT: Duration = Duration::from_secs(10);
/// Let's Encrypt allows five failed validations an hour. Pauses that grow fourfold from a minute stay below that.
const RETRY_MS_MIN: u64 = 60_000;
const RETRY_MS_MAX: u64 = 6 * 3_600_000;
/// A restart shortens the pause to this, so that an operator who has fixed the cause need not wait for hours.
const RETRY_AFTER_RESTART_MS: u64 = 15 * 60_000;
const REASON_CHARS_MAX: usize = 500;

/// The state, with the revision at which it was read.
pub struct Stored {
    pub revision: u64,
    pub state: State,
}

#[derive(Default, Serialize, Deserialize)]
#[serde(default)]
pub struct State {
    pub wanted: DesiredCertificate,
    /// The credentials for `wanted.directory`, as `instant-acme` writes them.
    pub account: Option<String>,
    pub order: Option<OpenOrder>,
    pub issued: Option<Issued>,
    pub failure: Option<Failure>,
    /// Whether orders use HTTP-01 instead of TLS-ALPN-01. It changes when a validation fails.
    pub uses_http: bool,
}

/// The configuration that the operator's flags request.
#[derive(Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct DesiredCertificate {
    pub directory: String,
    pub email: Option<String>,
    pub domains: BTreeSet<String>,
}

#[derive(Clone, Serialize, Deserialize)]
pub struct OpenOrder {
    pub url: String,
    /// The key of the future certificate, as PEM.
    pub key: String,
    pub challenges: Vec<Challenge>,
}

#[derive(Clone, Serialize, Deserialize)]
pub struct Challenge {
    pub domain: String,
    pub token: String,
    pub key_authorization: String,
}

#[derive(Serialize, Deserialize)]
pub struct Issued {
    /// The configuration that it was ordered for.
    pub wanted: DesiredCertificate,
    /// PEM.
    pub chain: String,
    /// PEM.
    pub key: String,
    pub at_ms: u64,
}

/// The attempts that have failed since the last success.
#[derive(Clone, Serialize, Deserialize)]
pub struct Failure {
    pub count: u32,
    pub reason: String,
    pub at_ms: u64,
    pub retry_ms: u64,
}

/// A failed save. The state may still have been stored, so the caller must read it again.
#[derive(Debug, thiserror::Error)]
#[error("{0}")]
pub struct SaveError(String);

impl Stored {
    /// Reads this node's replica.
    pub fn local(node: &ClusterNode) -> anyhow::Result<Stored> {
        let Some(row) = node.with_meta(|state| state.acme.clone()).flatten() else {
            return Ok(Stored { revision: 0, state: State::default() });
        };
        // Discard the parser's error, because it could quote a private key.
        let state = serde_json::from_slice(&row.state.0).ok().context("the stored ACME state is not readable")?;
        Ok(Stored { revision: row.revision, state })
    }

    /// Reads the state after this node has applied everything that was acknowledged.
    pub async fn latest(node: &ClusterNode) -> anyhow::Result<Stored> {
        ensure!(node.meta_catch_up(META_TIMEOUT).await, "the meta group has no leader");
        Stored::local(node)
    }

    /// Stores the state, unless another node has changed it since it was read.
    pub async fn save(&mut self, node: &ClusterNode) -> anyhow::Result<()> {
        let (revision, state) = (self.revision + 1, SecretBytes(serde_json::to_vec(&self.state)?));
        match node.meta_propose(MetaCommand::PutAcme { revision, state }, META_TIMEOUT).await {
            MetaReply::Done => self.revision = revision,
            MetaReply::Refused { reason } => return Err(SaveError(reason).into()),
            _ => return Err(SaveError("the meta group has no leader".into()).into()),
        }
        Ok(())
    }
}

impl State {
    /// Applies the flags of a node that has started. Returns whether the state has changed.
    pub fn restart(&mut self, wanted: &DesiredCertificate) -> bool {
        if self.wanted != *wanted {
            if (&self.wanted.directory, &self.wanted.email) != (&wanted.directory, &wanted.email) {
                self.account = None;
            }
            (self.wanted, self.order, self.failure) = (wanted.clone(), None, None);
            return true;
        }
        let Some(failure) = &mut self.failure else { return false };
        let before = failure.retry_ms;
        failure.retry_ms = before.min(failure.at_ms + RETRY_AFTER_RESTART_MS);
        failure.retry_ms != before
    }

    /// Records a failed attempt, and when to try again.
    pub fn fail(&mut self, reason: &str, now_ms: u64) -> &Failure {
        let before = self.failure.as_ref().map_or(0, |failure| failure.count);
        let pause_ms = RETRY_MS_MIN.saturating_mul(4_u64.saturating_pow(before)).min(RETRY_MS_MAX);
        // The reason comes from the CA, and is shown in terminals.
        let reason = reason.chars().map(|c| if c.is_control() { ' ' } else { c }).take(REASON_CHARS_MAX).collect();
        self.failure.insert(Failure {
            count: before.saturating_add(1),
            reason,
            at_ms: now_ms,
            retry_ms: now_ms + pause_ms,
        })
    }

    /// The issued certificate, if it is from the wanted CA and covers all wanted domains.
    pub fn matching_certificate(&self) -> Option<&Issued> {
        let fits = |ordered: &DesiredCertificate| {
            ordered.directory == self.wanted.directory && ordered.domains.is_superset(&self.wanted.domains)
        };
        self.issued.as_ref().filter(|issued| fits(&issued.wanted))
    }
}

impl Issued {
    pub fn parse(&self) -> anyhow::Result<Certificate> {
        Certificate::parse(Family::Standard, self.chain.as_bytes(), self.key.as_bytes())
            .context("the CA's certificate is not usable")
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const STORED: &str = r#"{"wanted":{"directory":"d","email":null,"domains":["a.example"]},"account":"{}","order":{"url":"u","key":"k","challenges":[{"domain":"a.example","token":"t","key_authorization":"t.x"}]},"issued":{"wanted":{"directory":"d","email":null,"domains":["a.example","b.example"]},"chain":"c","key":"k","at_ms":1},"failure":{"count":1,"reason":"r","at_ms":2,"retry_ms":3},"uses_http":true}"#;

    #[test]
    fn the_acme_state_of_format_version_4_stays_readable() {
        assert_eq!(serde_json::to_string(&serde_json::from_str::<State>(STORED).unwrap()).unwrap(), STORED);
    }

    #[test]
    fn acme_retries_grow_to_six_hours_and_a_restart_shortens_them() {
        let mut state = State::default();
        let minutes: Vec<u64> = (0..40).map(|_| state.fail("no\nDNS", 0).retry_ms / 60_000).collect();
        assert_eq!((&minutes[..6], minutes[39]), (&[1, 4, 16, 64, 256, 360][..], 360));
        assert!(state.restart(&DesiredCertificate::default()) && !state.restart(&DesiredCertificate::default()));
        let failure = state.failure.unwrap();
        assert_eq!((failure.retry_ms, failure.reason.as_str()), (15 * 60_000, "no DNS"));
    }

    #[test]
    fn only_new_domains_or_another_ca_need_a_new_certificate() {
        for (directory, domain, fits, keeps_account) in
            [("d", "b.example", true, true), ("d", "c.example", false, true), ("e", "a.example", false, false)]
        {
            let mut state: State = serde_json::from_str(STORED).unwrap();
            assert!(state.restart(&DesiredCertificate {
                directory: directory.into(),
                email: None,
                domains: [domain.into()].into()
            }));
            assert_eq!(
                (state.matching_certificate().is_some(), state.account.is_some()),
                (fits, keeps_account),
                "{domain}"
            );
            assert!(state.issued.is_some() && state.order.is_none() && state.failure.is_none());
        }
    }
}
