//! Answers the CA's challenges on any node: HTTP-01, and TLS-ALPN-01 (RFC 8737).
//! Invariant: anyone can request a challenge, so such requests reach the meta leader only at a limited rate.

use super::state::{Challenge, Stored};
use crate::https::certificate::server_config;
use crate::https::family::Family;
use node_services::app::App;
use parking_lot::Mutex;
use rcgen::{CertificateParams, CustomExtension, KeyPair};
use rustls::ServerConfig;
use rustls::pki_types::PrivateKeyDer;
use rustls::sign::CertifiedKey;
use sha2::{Digest, Sha256};
use std::sync::Arc;
use std::time::{Duration, Instant};

pub const HTTP_PATH: &str = "/.well-known/acme-challenge/";
pub const ALPN: &[u8] = b"acme-tls/1";
/// The shortest time between two reads from the meta leader. Requests in between wait this long for replication
/// instead.
const CATCH_UP_INTERVAL: Duration = Duration::from_millis(250);
const CATCH_UP_TIMEOUT: Duration = Duration::from_secs(3);

static LAST_CATCH_UP: Mutex<Option<Instant>> = Mutex::new(None);

/// The body for a request to `HTTP_PATH`, if the pending certificate order has this token.
pub async fn http_response(app: &App, token: &str) -> Option<String> {
    Some(find(app, |challenge| challenge.token == token).await?.key_authorization)
}

/// The configuration for a handshake with `ALPN`, if the pending certificate order has this domain.
pub async fn tls_config(app: &App, domain: &str) -> Option<Arc<ServerConfig>> {
    let challenge = find(app, |challenge| challenge.domain.eq_ignore_ascii_case(domain)).await?;
    let (mut params, key) = (CertificateParams::new([challenge.domain]).ok()?, KeyPair::generate().ok()?);
    params.custom_extensions.push(CustomExtension::new_acme_identifier(&Sha256::digest(challenge.key_authorization)));
    let certificate = params.self_signed(&key).ok()?.der().clone();
    let key = rustls::crypto::ring::sign::any_supported_type(&PrivateKeyDer::Pkcs8(key.serialize_der().into())).ok()?;
    Some(Arc::new(server_config(Family::Standard, CertifiedKey::new(vec![certificate], key), &[ALPN])))
}

/// Catches up with the meta group first, because this node may still have the challenge of an earlier order.
async fn find(app: &App, is_wanted: impl Fn(&Challenge) -> bool) -> Option<Challenge> {
    if may_catch_up() {
        let node = app.cluster.clone();
        app.on_cluster_runtime(async move { node.meta_catch_up(CATCH_UP_TIMEOUT).await }).await;
    } else {
        tokio::time::sleep(CATCH_UP_INTERVAL).await;
    }
    Stored::local(&app.cluster).ok()?.state.order?.challenges.into_iter().find(is_wanted)
}

fn may_catch_up() -> bool {
    let mut last = LAST_CATCH_UP.lock();
    let is_due = last.is_none_or(|last| last.elapsed() >= CATCH_UP_INTERVAL);
    if is_due {
        *last = Some(Instant::now());
    }
    is_due
}
