//! Reports this node's HTTPS certificate to operators, and warns before it expires.
//! Invariant: the warning appears only once renewal is overdue, so a healthy cluster never shows it.

use super::certificate::Certificate;
use super::family::Family;
use super::{SM_ONLY, USES_ACME, served};
use cluster::shard::now_ms;
use node_base::telemetry::warnings::{self, Warning};
use serde::{Deserialize, Serialize};
use std::sync::atomic::Ordering;
use std::time::{Duration, Instant};
use utoipa::ToSchema;

const POLL_INTERVAL: Duration = Duration::from_secs(1);
/// The time that a node with `--domain` may wait for its first certificate without a warning.
const FIRST_CERTIFICATE_GRACE_PERIOD: Duration = Duration::from_secs(60);

/// The certificate that a node serves to HTTPS clients.
#[derive(Debug, Serialize, Deserialize, ToSchema)]
pub struct HttpsStatus {
    /// The domains that the certificate is valid for.
    pub domains: Vec<String>,
    /// When the certificate expires, in milliseconds since 1970. Null while the node waits for its first certificate, or if it has only an SM2 certificate.
    pub expires_ms: Option<u64>,
    /// True if the cluster renews the certificate with ACME, false if it comes from files.
    pub acme: bool,
    /// The certificate of `--sm-cert`. Null if the node has none.
    pub sm: Option<SmStatus>,
}

/// The SM2 certificate that a node serves to clients with the SM ciphers.
#[derive(Debug, Serialize, Deserialize, ToSchema)]
pub struct SmStatus {
    /// The domains that the certificate is valid for.
    pub domains: Vec<String>,
    /// When the certificate expires, in milliseconds since 1970.
    pub expires_ms: u64,
    /// True if the node refuses all other HTTPS clients.
    pub only: bool,
}

/// `None` if HTTPS is off on this node.
pub fn status() -> Option<HttpsStatus> {
    let (served, acme) = (served::current(Family::Standard), USES_ACME.load(Ordering::Relaxed));
    let sm = served::current(Family::Sm).map(|sm| SmStatus {
        domains: sm.names.clone(),
        expires_ms: sm.expires_ms,
        only: SM_ONLY.load(Ordering::Relaxed),
    });
    (acme || served.is_some() || sm.is_some()).then(|| HttpsStatus {
        domains: served.as_ref().map(|served| served.names.clone()).unwrap_or_default(),
        expires_ms: served.map(|served| served.expires_ms),
        acme,
        sm,
    })
}

/// Warns while the node has no certificate, and once only a sixth of the certificate's validity period is left.
pub async fn watch() {
    let started = Instant::now();
    loop {
        let warning = match served::current(Family::Standard) {
            Some(served) => expiry(&served).map(|(expires_ms, expired)| Warning::HttpsExpiry { expires_ms, expired }),
            None => (USES_ACME.load(Ordering::Relaxed) && started.elapsed() >= FIRST_CERTIFICATE_GRACE_PERIOD)
                .then_some(Warning::HttpsMissing),
        };
        warnings::update(
            warning,
            |known| matches!(known, Warning::HttpsExpiry { .. } | Warning::HttpsMissing),
            "the node has a valid HTTPS certificate",
        );
        let sm = served::current(Family::Sm).and_then(|served| expiry(&served));
        warnings::update(
            sm.map(|(expires_ms, expired)| Warning::SmExpiry { expires_ms, expired }),
            |known| matches!(known, Warning::SmExpiry { .. }),
            "the node has a valid SM2 certificate",
        );
        tokio::time::sleep(POLL_INTERVAL).await;
    }
}

/// If a warning is due, returns when the certificate expires and whether it already has.
fn expiry(certificate: &Certificate) -> Option<(u64, bool)> {
    (now_ms() >= certificate.final_fraction_start_ms(6))
        .then(|| (certificate.expires_ms, now_ms() > certificate.expires_ms))
}
