//! Applies a site's moderation rules to what a visitor sends.
//! Invariant: messages over a socket and uploads go through the same checks.

use crate::push::Hub;
use proto::ids::SiteId;
use proto::log::command::IdentityMode;
use std::net::IpAddr;

/// Whether a visitor's text is accepted: a site may require a proof of identity, and block networks and words.
pub fn passes_moderation(hub: &Hub, site: SiteId, is_identified: bool, address: Option<IpAddr>, text: &str) -> bool {
    !is_blocked(hub, site, address, text) && (is_identified || !requires_verification(hub, site))
}

/// Whether the visitor's network or a word of the text is on the site's blocklist.
fn is_blocked(hub: &Hub, site: SiteId, address: Option<IpAddr>, text: &str) -> bool {
    let Some(list) = hub.blocklists.get(site) else { return false };
    address.is_some_and(|address| list.has_address(address)) || list.has_blocked_word(text)
}

fn requires_verification(hub: &Hub, site: SiteId) -> bool {
    let is_required = |state: &cluster::meta::MetaState| {
        state.site_configs.get(&site).is_some_and(|row| row.identity == IdentityMode::Required)
    };
    hub.node().and_then(|node| node.with_meta(is_required)) == Some(true)
}
