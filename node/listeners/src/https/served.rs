//! Holds the certificates that this node presents to new connections.
//! Invariant: a certificate can be replaced, but is never removed.

use super::certificate::Certificate;
use super::family::Family;
use node_base::util::time::format_time;
use parking_lot::RwLock;
use std::sync::Arc;

static STANDARD: RwLock<Option<Arc<Certificate>>> = RwLock::new(None);
static SM: RwLock<Option<Arc<Certificate>>> = RwLock::new(None);

/// `None` until the node has a certificate of this family.
pub fn current(family: Family) -> Option<Arc<Certificate>> {
    slot(family).read().clone()
}

/// Serves a certificate from now on, unless it is being served already.
pub fn replace(certificate: Certificate) {
    let family = certificate.family;
    if current(family).is_some_and(|served| served.chain == certificate.chain) {
        return;
    }
    let (names, expires) = (certificate.names.join(", "), format_time(certificate.expires_ms));
    tracing::info!(names, expires, ?family, "loaded the HTTPS certificate");
    *slot(family).write() = Some(Arc::new(certificate));
}

fn slot(family: Family) -> &'static RwLock<Option<Arc<Certificate>>> {
    match family {
        Family::Standard => &STANDARD,
        Family::Sm => &SM,
    }
}
