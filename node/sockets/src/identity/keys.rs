//! Checks that a site still has the identity key that verified a visitor.
//! Invariant: removing a key ends the logins that it verified, on every node, unless the site is set to keep those
//! logins.

use cluster::meta::MetaState;
use cluster::node::ClusterNode;
use node_base::util::secrets::IdentityKey;
use std::time::Duration;

/// The timeout for catching up on the site's keys.
const CATCH_UP_TIMEOUT: Duration = Duration::from_secs(3);

/// Whether a login is valid according to the site's keys.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum LoginStatus {
    Valid,
    Ended,
    /// This node is behind, and cannot reach a majority.
    Unknown,
}

/// Whether the site still has the key that verified the visitor. Always true for unverified visitors.
pub fn is_still_verified(state: &MetaState, proven_by: Option<IdentityKey>) -> bool {
    let Some(key) = proven_by else { return true };
    let keeps_logins = state.site_rules.get(&key.site).is_some_and(|rules| rules.keeps_logins);
    let keys = state.identity_keys.get(&key.site).map_or(&[][..], |row| &row.keys);
    keeps_logins || keys.iter().any(|(_, secret)| IdentityKey::new(key.site, secret) == key)
}

/// Like `is_still_verified`, but catches up with the meta group before it refuses a login.
pub async fn login_status(node: &ClusterNode, proven_by: Option<IdentityKey>) -> LoginStatus {
    let is_verified = || node.with_meta(|state| is_still_verified(state, proven_by)) == Some(true);
    if is_verified() {
        return LoginStatus::Valid;
    }
    match node.meta_catch_up(CATCH_UP_TIMEOUT).await {
        false => LoginStatus::Unknown,
        true if is_verified() => LoginStatus::Valid,
        true => LoginStatus::Ended,
    }
}
