//! Applies the rate limits and a site's moderation on the node that receives a message. The shard's leader then applies
//! encryption and filters: see `chat::admission`.
//! Invariant: every rule matches on `WayIn` without a wildcard arm, so a new variant must be handled in each rule.

use super::socket::{Socket, Who};
use crate::push::Hub;
use crate::rate_limits::{Key, LimitExceeded};
use node_base::rate_limit_rules::Limit;
use proto::ids::{AgentId, SessionId, SiteId};
use proto::log::command::{IdentityMode, TokenHash};
use std::net::IpAddr;

/// How a message reaches the cluster.
#[derive(Debug, Clone, Copy)]
pub enum WayIn {
    /// A web or app visitor's socket, upload or reply by email.
    Visitor {
        site: SiteId,
        session: SessionId,
        is_identified: bool,
        address: Option<IpAddr>,
    },
    /// A user of a messaging platform, or the sender of an email to a mailbox.
    Platform {
        site: SiteId,
        session: SessionId,
    },
    /// An agent's socket or request.
    Agent(AgentId),
    ApiKey(TokenHash),
}

impl WayIn {
    pub(super) fn of_socket(socket: &Socket, who: Who) -> WayIn {
        match who {
            Who::Visitor { site, session, is_identified, .. } => {
                WayIn::Visitor { site, session, is_identified, address: socket.address }
            }
            Who::Agent { agent, .. } => WayIn::Agent(agent),
        }
    }

    /// Counts a message with this many bytes of text.
    /// # Errors
    /// The sender must retry later.
    pub fn count(self, hub: &Hub, bytes: usize) -> Result<(), LimitExceeded> {
        let limits = &hub.rate_limits;
        match self {
            WayIn::Visitor { session, .. } | WayIn::Platform { session, .. } => {
                limits.take(Limit::VisitorSends, session.into(), 1)?;
                limits.take(Limit::VisitorText, session.into(), bytes.div_ceil(1024) as u32)
            }
            WayIn::Agent(agent) => limits.take(Limit::AgentSends, agent.into(), 1),
            WayIn::ApiKey(hash) => limits.take(Limit::KeySends, Key::from(&hash), 1),
        }
    }

    /// Whether the text is accepted: a site may require a proof of identity, and block networks and words. A refusal is
    /// final.
    pub fn passes_moderation(self, hub: &Hub, text: &str) -> bool {
        match self {
            WayIn::Visitor { site, is_identified, address, .. } => {
                !is_blocked(hub, site, address, text) && (is_identified || !requires_verification(hub, site))
            }
            // Check only the text: the network address is the platform's, and the platform identifies its own users.
            WayIn::Platform { site, .. } => !is_blocked(hub, site, None, text),
            WayIn::Agent(_) | WayIn::ApiKey(_) => true,
        }
    }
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
