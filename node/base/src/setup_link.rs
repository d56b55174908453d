//! The link for creating a cluster's first owner in a browser. The meta group stores its hash, so it is valid on every
//! node.
//! Invariant: a link expires after its first use or after a day. No link is valid once the cluster has an owner.

use crate::util::secrets::{self, AuthError, Secret};
use cluster::meta::MetaState;
use cluster::shard::now_ms;
use proto::log::command::{AgentRole, MetaCommand, TokenHash};

/// The prefix of the link's token.
const KIND: &str = "setup";
/// How long a link is valid, in milliseconds.
const LINK_TTL_MS: u64 = 86_400_000;
/// The hidden setting that stores the link: the token's SHA-256 in hex, a space, and the expiry time in milliseconds
/// since 1970.
pub const SETTING: &str = "setup_link";
/// The file to which the link is written if the first start has no terminal.
pub const FILE: &str = "setup-link";

/// A link that was just created.
pub struct SetupLink {
    token: Secret,
    /// When it expires, in milliseconds since 1970.
    pub until_ms: u64,
}

impl SetupLink {
    /// # Errors
    /// `NoRandomness`.
    pub fn new() -> Result<SetupLink, AuthError> {
        Ok(SetupLink { token: secrets::mint_plain_token(KIND)?, until_ms: now_ms() + LINK_TTL_MS })
    }

    /// The command that makes the link valid. It replaces an earlier link.
    pub fn command(&self) -> MetaCommand {
        let value = format!("{} {}", hex::encode(self.token.hash()), self.until_ms);
        MetaCommand::SetSetting { name: SETTING.to_owned(), value: Some(value) }
    }

    /// The URL to open. Browsers do not send the fragment, so the token never appears in a proxy's log.
    /// `client` is the `host:port` of a node's client listener. It is used unless the HTTPS certificate names a domain.
    pub fn address(&self, client: &str) -> String {
        let origin = crate::http::scheme::origin().map_or_else(|| format!("http://{client}"), str::to_owned);
        format!("{origin}/admin/#start={}", self.token.expose())
    }
}

/// The hash of a link's token. Accepts the whole link or only the token.
pub fn hash_of(link: &str) -> TokenHash {
    let link = link.trim();
    secrets::hash_token(link.rsplit_once('=').map_or(link, |(_, token)| token))
}

/// The command that revokes the link.
pub fn revoke() -> MetaCommand {
    MetaCommand::SetSetting { name: SETTING.to_owned(), value: None }
}

/// Whether the link can still be used.
pub fn is_valid(state: &MetaState, now_ms: u64, link: &TokenHash) -> bool {
    let Some((stored_hash, until_ms)) = state.setting(SETTING).and_then(|value| value.split_once(' ')) else {
        return false;
    };
    let is_unexpired = until_ms.parse().is_ok_and(|until_ms: u64| now_ms < until_ms);
    is_unexpired && stored_hash == hex::encode(link) && !has_owner(state)
}

/// Whether a site of the cluster has an owner, or had one who was removed.
pub fn has_owner(state: &MetaState) -> bool {
    state.agents.values().any(|row| row.role == AgentRole::Owner)
}

#[cfg(test)]
mod tests {
    use super::*;
    use proto::ids::AgentId;
    use proto::log::command::NodeAddress;

    fn cluster() -> MetaState {
        let text = || "127.0.0.1:1".to_owned();
        let address = NodeAddress { peer: text(), client: text(), admin: text() };
        let mut state = MetaState::default();
        let bootstrap = MetaCommand::Bootstrap {
            cluster: 1,
            shards: 1,
            address,
            admin_token: [1; 32],
            admin_password: String::new(),
        };
        state.apply(1, bootstrap);
        state
    }

    #[test]
    fn a_link_is_valid_until_it_expires_or_is_replaced() {
        let mut state = cluster();
        let (first, second) = (SetupLink::new().unwrap(), SetupLink::new().unwrap());
        let address = first.address("127.0.0.1:8080");
        assert!(address.starts_with("http://127.0.0.1:8080/admin/#start=setup."), "{address}");
        let hash = hash_of(&format!(" {address}\n"));
        assert_eq!((hash, hash), (first.token.hash(), hash_of(first.token.expose())));
        assert!(!is_valid(&state, 0, &hash), "the link is not stored yet");
        state.apply(2, first.command());
        assert!(is_valid(&state, first.until_ms - 1, &hash) && !is_valid(&state, first.until_ms, &hash));
        assert!(!is_valid(&state, 0, &second.token.hash()));
        state.apply(3, second.command());
        assert!(is_valid(&state, 0, &second.token.hash()) && !is_valid(&state, 0, &hash));
    }

    #[test]
    fn link_expires_with_the_first_owner_but_not_other_agents() {
        let mut state = cluster();
        let link = SetupLink::new().unwrap();
        state.apply(2, link.command());
        let ann = MetaCommand::AddAgent { site: "demo".into(), name: "ann".into(), password: "hash".into() };
        state.apply(3, ann);
        assert!(is_valid(&state, 0, &link.token.hash()) && !has_owner(&state));
        state.apply(4, MetaCommand::SetAgentRole { agent: AgentId(1), role: AgentRole::Owner });
        assert!(!is_valid(&state, 0, &link.token.hash()) && has_owner(&state));
    }
}
