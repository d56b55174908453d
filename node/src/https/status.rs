//! Reports this node's HTTPS certificate to operators, and warns before it expires.
//! Invariant: a warning comes after renewal should have happened, so a healthy cluster has none.

use super::{USES_ACME, served};
use crate::telemetry::warnings::{self, Warning};
use cluster::shard::now_ms;
use serde::{Deserialize, Serialize};
use std::sync::atomic::Ordering;
use std::time::{Duration, Instant};
use utoipa::ToSchema;

const POLL_INTERVAL: Duration = Duration::from_secs(1);
/// The time that a node with `--domain` may wait for its first certificate without a warning.
const FIRST_CERTIFICATE_WITHIN: Duration = Duration::from_secs(60);

/// The certificate that a node serves to HTTPS clients.
#[derive(Debug, Serialize, Deserialize, ToSchema)]
pub struct HttpsStatus {
    /// The domains that the certificate is valid for.
    pub domains: Vec<String>,
    /// When the certificate expires, in milliseconds since 1970. Null while the node waits for its first certificate.
    pub expires_ms: Option<u64>,
    /// True if the cluster renews the certificate with ACME, false if it comes from files.
    pub acme: bool,
}

/// `None` if HTTPS is off on this node.
pub fn status() -> Option<HttpsStatus> {
    let (served, acme) = (served::current(), USES_ACME.load(Ordering::Relaxed));
    (acme || served.is_some()).then(|| HttpsStatus {
        domains: served.as_ref().map(|served| served.names.clone()).unwrap_or_default(),
        expires_ms: served.map(|served| served.expires_ms),
        acme,
    })
}

/// Warns while the node has no certificate, and once a sixth of its validity period is left.
pub async fn watch() {
    let started = Instant::now();
    loop {
        let warning = match served::current() {
            Some(served) => (now_ms() >= served.last_part_ms(6))
                .then(|| Warning::HttpsExpiry { expires_ms: served.expires_ms, expired: now_ms() > served.expires_ms }),
            None => (started.elapsed() >= FIRST_CERTIFICATE_WITHIN).then_some(Warning::HttpsMissing),
        };
        warnings::update(
            warning,
            |known| matches!(known, Warning::HttpsExpiry { .. } | Warning::HttpsMissing),
            "the node has a valid HTTPS certificate",
        );
        tokio::time::sleep(POLL_INTERVAL).await;
    }
}
