//! Turns a meta state into that of a new cluster with one node, for a restore or recovery.
//! Invariant: IDs are never reused: new nodes, replicas, agents and sites get higher numbers than those of the old
//! cluster.

use super::earlier::OldFeature;
use super::rows::{AGENT_MAX, FounderRow, LineageRow, NUMBER_MAX, NodeRow, ReplicaRow};
use super::state::MetaState;
use proto::ids::{ClusterId, META_SHARD, NodeId, ReplicaId, ShardId};
use proto::log::command::{IdentityMode, NodeAddress, NodeState, TokenHash};
use std::collections::BTreeMap;

/// The new values for a cluster that is restored or recovered.
#[derive(Debug, Clone)]
pub struct NewClusterParams {
    /// A new random ID, so that nodes of the old cluster are refused.
    pub cluster: u128,
    pub at_ms: u64,
    /// True when restored from a backup, false when recovered from the remaining data directories.
    pub restored: bool,
    /// The restored cluster contacts no other system until it is promoted.
    pub is_copy: bool,
    /// `None`: the old token stays valid.
    pub admin_token: Option<TokenHash>,
    /// argon2id hash in PHC form; `None`: the old password stays valid.
    pub admin_password: Option<String>,
    /// Revokes API tokens, the API keys of sites and the logins of agents: some may have been revoked after the backup.
    pub revokes_credentials: bool,
    /// How many ticket numbers each site skips.
    pub skipped_numbers: u32,
}

/// Credentials that were revoked.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct RevokedCredentials {
    /// Names of tokens for the admin API.
    pub api_tokens: Vec<String>,
    /// Names of API keys, as `site/key`.
    pub api_keys: Vec<String>,
    /// How many agents have to log in again.
    pub agents: u64,
}

impl MetaState {
    /// The name that operators use for this cluster: the ID with which it was founded. Recoveries and restores keep it.
    pub fn name(&self) -> Option<ClusterId> {
        let original = self.lineage.as_ref().map(|row| row.name);
        original.or(self.cluster.as_ref().map(|row| row.cluster)).map(ClusterId)
    }

    /// Removes all nodes, retires all replicas, deletes join tokens, and places one replica of each group on one new
    /// node. Returns that node and its replicas.
    /// # Errors
    /// The state contains no cluster.
    pub fn reset_for_restore(
        &mut self,
        params: &NewClusterParams,
    ) -> Result<(NodeId, BTreeMap<ShardId, ReplicaId>), String> {
        let name = self.name().ok_or("the meta group contains no cluster")?;
        let cluster = self.cluster.as_mut().ok_or("the meta group contains no cluster")?;
        let mut before = self.lineage.take().map(|row| row.before).unwrap_or_default();
        before.push(cluster.cluster);
        self.lineage = Some(LineageRow { name: name.0, before, at_ms: params.at_ms, restored: params.restored });
        cluster.cluster = params.cluster;
        if let Some(token) = params.admin_token {
            cluster.admin_token = token;
        }
        if let Some(password) = &params.admin_password {
            cluster.admin_password.clone_from(password);
        }
        let version = cluster.version;
        self.nodes.values_mut().for_each(|row| row.state = NodeState::Removed);
        self.replicas.values_mut().for_each(|row| *row = ReplicaRow { retired: true, leaving: false, ..row.clone() });
        self.tokens.clear();
        // The first start creates a new authority, so that certificates of the old cluster are refused.
        self.authorities.clear();
        self.trust.clear();
        self.versions.clear();
        let node = NodeId(cluster.next_node);
        cluster.next_node += 1;
        if OldFeature::FounderNode.is_in(version) && params.admin_token.is_some() {
            self.founder = Some(FounderRow { node: Some(node), ..self.founder.take().unwrap_or_default() });
        }
        // A restored cluster may run next to the original, so it writes to a location only after its own backup there.
        self.backup_locations = self.backup_locations.take().filter(|_| !params.restored);
        self.backup_locations.iter_mut().flat_map(|row| &mut row.locations).for_each(|(_, owner)| *owner = node);
        // The new cluster may lack data, so its schedule must not prune the backups that still have it.
        self.backups = None;
        // The node reports its addresses once it runs.
        let no_address = NodeAddress { peer: String::new(), client: String::new(), admin: String::new() };
        self.nodes.insert(node, NodeRow::new(no_address));
        let mut replicas = BTreeMap::new();
        for shard in (META_SHARD.0..=cluster.shards).map(ShardId) {
            let replica = ReplicaId(cluster.next_replica);
            cluster.next_replica += 1;
            self.replicas.insert(replica, ReplicaRow { shard, node, founder: false, retired: false, leaving: false });
            replicas.insert(shard, replica);
        }
        self.start_timed_ids(params.at_ms);
        if params.restored {
            self.reset_promotion(params.is_copy);
            self.guess_omitted_secrets();
        }
        Ok((node, replicas))
    }

    /// Deletes all admin API tokens and all API keys of sites, and returns their names.
    pub fn revoke_credentials(&mut self) -> RevokedCredentials {
        let api_tokens = std::mem::take(&mut self.api_tokens).into_values().map(|row| row.name).collect();
        let site = |id| self.sites.get(&id).map_or_else(|| id.to_string(), |row| row.name.clone());
        let keys = std::mem::take(&mut self.api_keys).into_values();
        let api_keys = keys.map(|row| format!("{}/{}", site(row.site), row.name)).collect();
        RevokedCredentials { api_tokens, api_keys, agents: 0 }
    }

    /// Names of sites that require signed identities but have no key, because backups contain none. These sites refuse
    /// visitors until a new key is created.
    pub fn without_identity_keys(&self) -> Vec<String> {
        let requiring = self.site_configs.iter().filter(|(_, row)| row.identity == IdentityMode::Required);
        let without_keys = requiring.filter(|(id, _)| self.identity_keys.get(id).is_none_or(|row| row.keys.is_empty()));
        without_keys.filter_map(|(id, _)| Some(self.sites.get(id)?.name.clone())).collect()
    }

    /// Advances the ID counters of agents and sites past the IDs in use, because the meta state may be older than a
    /// shard.
    pub fn advance_id_counters(&mut self, agent: u64, site: u32) {
        if let Some(cluster) = &mut self.cluster {
            // IDs above the limit are never allocated, so the counters are capped at the limit.
            cluster.next_agent = cluster.next_agent.max(agent.saturating_add(1).min(AGENT_MAX));
            cluster.next_site = cluster.next_site.max(site.saturating_add(1).min(NUMBER_MAX));
        }
    }
}

#[cfg(test)]
pub(super) mod tests {
    use super::*;
    use proto::ids::SiteId;
    use proto::log::command::MetaCommand;

    fn address() -> NodeAddress {
        NodeAddress { peer: "p".into(), client: "c".into(), admin: "a".into() }
    }

    pub fn founded() -> MetaState {
        let mut state = MetaState::default();
        let (admin_token, admin_password) = ([1; 32], String::new());
        state.apply(
            0,
            MetaCommand::Bootstrap { cluster: 7, shards: 2, address: address(), admin_token, admin_password },
        );
        state.apply(0, MetaCommand::CreateJoinToken { token: [2; 32], expires_ms: 10 });
        state.apply(1, MetaCommand::Join { token: [2; 32], request: 1, address: address() });
        state.apply(1, MetaCommand::AddReplica { shard: ShardId(1), node: NodeId(2) });
        let key = proto::log::command::SecretBytes(vec![2]);
        state.apply(1, MetaCommand::AddAuthority { certificate: vec![1], key });
        state
    }

    pub fn params(cluster: u128) -> NewClusterParams {
        NewClusterParams {
            cluster,
            at_ms: 5,
            restored: false,
            is_copy: false,
            admin_token: None,
            admin_password: None,
            revokes_credentials: false,
            skipped_numbers: 0,
        }
    }

    #[test]
    fn reset_cluster_has_one_node_new_ids_and_its_old_name() {
        let mut state = founded();
        let old: Vec<ReplicaId> = state.replicas.keys().copied().collect();
        let (node, replicas) = state.reset_for_restore(&params(8)).unwrap();
        assert_eq!(node, NodeId(3));
        assert_eq!(state.members().map(|(id, _)| id).collect::<Vec<_>>(), [node]);
        assert!(replicas.values().all(|replica| !old.contains(replica)));
        for shard in (0..=2).map(ShardId) {
            assert_eq!(state.live(shard).map(|(id, _)| id).collect::<Vec<_>>(), [replicas[&shard]]);
        }
        assert_eq!(state.name(), Some(ClusterId(7)));
        assert!(state.tokens.is_empty() && state.authorities.is_empty());
        state.reset_for_restore(&params(9)).unwrap();
        assert_eq!(state.name(), Some(ClusterId(7)));
        assert_eq!(state.lineage.as_ref().map(|row| row.before.clone()), Some(vec![7, 8]));
        assert_eq!(state.members().map(|(id, _)| id).collect::<Vec<_>>(), [NodeId(4)]);
    }

    #[test]
    fn reset_state_reloads_from_its_rows() {
        let mut state = founded();
        state.reset_for_restore(&params(8)).unwrap();
        state.advance_id_counters(300, 4);
        let mut reloaded = MetaState::default();
        for (key, row) in state.rows() {
            reloaded.load(&key, &row.unwrap()).unwrap();
        }
        assert_eq!(reloaded.cluster.as_ref().map(|row| (row.next_agent, row.next_site)), Some((301, 5)));
        assert_eq!(reloaded.rows(), state.rows());
    }

    #[test]
    fn restore_sets_a_new_password_and_revokes_credentials() {
        let mut state = founded();
        let (token, name) = ([5; 32], "ci".to_owned());
        let role = proto::log::command::Role::Admin;
        state.apply(1, MetaCommand::CreateApiToken { token, name: name.clone(), role, expires_ms: None });
        let key =
            MetaCommand::CreateApiKey { key: [6; 32], site: SiteId(1), name, scopes: Vec::new(), expires_ms: None };
        state.apply(1, key);
        let params = NewClusterParams { admin_password: Some("$argon2id$new".into()), ..params(8) };
        state.reset_for_restore(&params).unwrap();
        assert_eq!(state.cluster.as_ref().map(|row| row.admin_password.as_str()), Some("$argon2id$new"));
        let revoked = state.revoke_credentials();
        assert_eq!((revoked.api_tokens, revoked.api_keys), (vec!["ci".to_owned()], vec!["demo/ci".to_owned()]));
        assert!(state.api_tokens.is_empty() && state.api_keys.is_empty());
    }

    #[test]
    fn reset_fails_without_a_cluster() {
        assert!(MetaState::default().reset_for_restore(&params(8)).is_err());
    }
}
