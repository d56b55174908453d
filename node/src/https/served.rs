//! Holds the certificate that this node presents to new connections. Invariant: a certificate is only ever replaced by another one.

use super::certificate::{Certificate, format_time};
use parking_lot::RwLock;
use std::sync::Arc;

static SERVED: RwLock<Option<Arc<Certificate>>> = RwLock::new(None);

/// `None` until the node has a certificate.
pub fn current() -> Option<Arc<Certificate>> {
    SERVED.read().clone()
}

/// Serves a certificate from now on, unless it is being served already.
pub fn replace(certificate: Certificate) {
    if current().is_some_and(|served| served.chain == certificate.chain) {
        return;
    }
    let (names, expires) = (certificate.names.join(", "), format_time(certificate.expires_ms));
    tracing::info!(names, expires, "loaded the HTTPS certificate");
    *SERVED.write() = Some(Arc::new(certificate));
}
