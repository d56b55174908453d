//! The rules of the meta group: pure, deterministic and without I/O.
//! Invariant: a refused command changes nothing.

use super::earlier::OldFeature;
use super::kinds::Kind;
use super::names::NameIndex;
use super::plan::{GroupPlan, REPLICATION};
use super::revisions::CLUSTER_SETTINGS;
use super::rows::{
    AccountRow, AcmeRow, AgentProfileRow, AgentRow, ApiKeyRow, ApiTokenRow, AuthorityRow, ClusterRow, ConnectorRow,
    ConnectorSecretRow, ErasureRow, FounderRow, IdempotencyRow, IdentityKeysRow, LineageRow, ModuleChunkRow, NodeRow,
    PluginRow, QueuedAuditRow, ReplicaRow, RevisionRow, SettingRow, SiteConfigRow, SiteEmailRow, SiteExpiryRow,
    SiteFilesRow, SiteRow, SiteRulesRow, TokenRow, TrustRow, WebhookRow, WebhookSecretRow,
};
use super::rows::{BackupLocationsRow, BackupsRow, VisitorAccessRow, WechatFilesRow};
use super::stored::{agent_key, node_key, replica_key, site_key, token_key};
use crate::config::SHARDS_MAX;
use proto::ids::{AgentId, META_SHARD, NodeId, ReplicaId, SessionId, ShardId, SiteId, WebhookId};
use proto::log::command::{MetaCommand, NodeAddress, NodeState, TokenHash};
use proto::model::connector::ConnectorKey;
use proto::model::end_to_end::KeyringRow;
use proto::model::restore_record::Amendment;
use proto::model::sign_in::{SignInOwner, SignInRow, SignInSecretRow};
use proto::peer::MetaReply;
use proto::version::Versions;
use std::collections::{BTreeMap, BTreeSet};

/// Maximum number of nodes per cluster.
const NODES_MAX: usize = 64;
/// Maximum number of stored join tokens. A used one is kept while its node is a member, so that the node can retry.
const TOKENS_MAX: usize = 1_000;
/// Maximum number of sites per cluster.
const SITES_MAX: usize = 10_000;
/// Longest name of a site or agent, in bytes.
const NAME_BYTES_MAX: usize = 64;
/// The site that a new cluster starts with.
const FIRST_SITE: &str = "demo";

/// The whole state of the meta group. It is small enough to stay in memory.
#[derive(Debug, Default, Clone)]
pub struct MetaState {
    pub cluster: Option<ClusterRow>,
    pub nodes: BTreeMap<NodeId, NodeRow>,
    pub replicas: BTreeMap<ReplicaId, ReplicaRow>,
    pub tokens: BTreeMap<TokenHash, TokenRow>,
    pub sites: BTreeMap<SiteId, SiteRow>,
    /// Only sites that changed a setting have a row.
    pub site_configs: BTreeMap<SiteId, SiteConfigRow>,
    /// Only sites that changed a setting added in version 2 have a row.
    pub site_rules: BTreeMap<SiteId, SiteRulesRow>,
    pub(super) site_expiries: BTreeMap<SiteId, SiteExpiryRow>,
    pub(super) site_files: BTreeMap<SiteId, SiteFilesRow>,
    pub(super) wechat_files: BTreeMap<SiteId, WechatFilesRow>,
    pub identity_keys: BTreeMap<SiteId, IdentityKeysRow>,
    pub site_emails: BTreeMap<SiteId, SiteEmailRow>,
    pub agents: BTreeMap<AgentId, AgentRow>,
    /// Only agents whose account was changed since version 2 have a row.
    pub accounts: BTreeMap<AgentId, AccountRow>,
    /// Only agents with a display name or a picture have a row.
    pub profiles: BTreeMap<AgentId, AgentProfileRow>,
    pub api_tokens: BTreeMap<TokenHash, ApiTokenRow>,
    pub api_keys: BTreeMap<TokenHash, ApiKeyRow>,
    pub settings: BTreeMap<String, SettingRow>,
    pub webhooks: BTreeMap<WebhookId, WebhookRow>,
    /// A webhook without a secret delivers nothing.
    pub webhook_secrets: BTreeMap<WebhookId, WebhookSecretRow>,
    pub connectors: BTreeMap<ConnectorKey, ConnectorRow>,
    pub connector_secrets: BTreeMap<ConnectorKey, ConnectorSecretRow>,
    pub plugins: BTreeMap<ConnectorKey, PluginRow>,
    pub(super) module_chunks: BTreeMap<(TokenHash, u8), ModuleChunkRow>,
    pub(super) revisions: BTreeMap<SiteId, RevisionRow>,
    /// `None` until a node starts with `--domain`.
    pub acme: Option<AcmeRow>,
    /// Only sites that have set up end-to-end encryption have a row.
    pub keyrings: BTreeMap<SiteId, KeyringRow>,
    /// When a site last got a first key after its keys had been deleted.
    pub keys_replaced: BTreeMap<SiteId, ErasureRow>,
    pub sign_ins: BTreeMap<SignInOwner, SignInRow>,
    pub sign_in_secrets: BTreeMap<SignInOwner, SignInSecretRow>,
    pub(super) idempotency_keys: BTreeMap<TokenHash, IdempotencyRow>,
    pub lineage: Option<LineageRow>,
    /// `None` until the founder's token was replaced.
    pub founder: Option<FounderRow>,
    /// Sessions that were erased completely.
    pub erasures: BTreeMap<SessionId, ErasureRow>,
    pub erased_sites: BTreeMap<SiteId, ErasureRow>,
    /// When each audit chain was last pruned.
    pub pruned_audits: BTreeMap<SiteId, ErasureRow>,
    pub visitor_access: BTreeMap<SessionId, VisitorAccessRow>,
    /// When each recall, edit and merge was recorded.
    pub amendments: BTreeMap<(SessionId, Amendment), ErasureRow>,
    pub(super) backup_locations: Option<BackupLocationsRow>,
    /// `None` until a backup is scheduled or has ended.
    pub backups: Option<BackupsRow>,
    /// By chain and position in the chain's queue.
    pub(super) audit_queue: BTreeMap<(SiteId, u64), QueuedAuditRow>,
    /// By number. Numbers are never reused, so the highest one is the newest.
    pub authorities: BTreeMap<u32, AuthorityRow>,
    pub trust: BTreeMap<NodeId, TrustRow>,
    pub versions: BTreeMap<NodeId, Versions>,
    pub(super) names: NameIndex,
    pub(super) dirty: BTreeSet<Vec<u8>>,
}

pub(super) fn refused(reason: &str) -> MetaReply {
    MetaReply::Refused { reason: reason.to_string() }
}

/// Whether a site, an agent or a token may have this name: letters, digits and -_.@ only. A name of dots alone is
/// refused: in a URL path it means the parent directory.
pub fn is_valid_name(name: &str) -> bool {
    !name.chars().all(|c| c == '.')
        && name.len() <= NAME_BYTES_MAX
        && name.chars().all(|c| c.is_alphanumeric() || matches!(c, '-' | '_' | '.' | '@'))
}

impl MetaState {
    pub fn apply(&mut self, now_ms: u64, command: MetaCommand) -> MetaReply {
        match command {
            MetaCommand::Bootstrap { cluster, shards, address, admin_token, admin_password } => {
                self.bootstrap(cluster, shards, address, admin_token, admin_password)
            }
            MetaCommand::CreateJoinToken { token, expires_ms } => self.create_token(now_ms, token, expires_ms),
            MetaCommand::Join { token, request, address } => self.join(now_ms, token, request, address),
            MetaCommand::MoveNode { node, address } => self.change_node(node, |row| row.address = address),
            MetaCommand::AddReplica { shard, node } => self.add_replica(shard, node),
            MetaCommand::SetVoter { .. } => refused("voters are derived from the replicas and cannot be set directly"),
            MetaCommand::RetireReplica { replica } => self.retire(replica),
            MetaCommand::AddSite { name } => self.add_site(&name),
            MetaCommand::AddAgent { site, name, password } => self.add_agent(&site, name, password),
            MetaCommand::SetNodeState { node, state } => self.set_node_state(node, state),
            MetaCommand::SetNodeDead { node, dead } => self.change_node(node, |row| row.dead = dead),
            MetaCommand::SetNodeZone { node, zone } => self.set_node_zone(node, zone),
            MetaCommand::RetireExcess { replica } => self.retire_excess(replica),
            MetaCommand::MoveReplica { replica, to } => self.move_replica(replica, to),
            MetaCommand::AddAuthority { certificate, key } => self.add_authority(certificate, key),
            MetaCommand::DropAuthorities => self.drop_authorities(),
            MetaCommand::SetNodeVersions { node, versions } => self.set_versions(node, versions),
            MetaCommand::Finalize { version } => self.finalize(version),
            MetaCommand::SetNodeTrust { node, trusted_authority, issuing_authority } => {
                self.set_trust(node, trusted_authority, issuing_authority)
            }
            MetaCommand::CreateApiToken { token, name, role, expires_ms } => {
                self.create_api_token(token, ApiTokenRow { name, role, created_ms: now_ms, expires_ms })
            }
            MetaCommand::RevokeApiToken { name } => self.revoke_api_token(&name),
            MetaCommand::SetSetting { name, value } => {
                self.with_new_revision(CLUSTER_SETTINGS, |state| state.set_setting(name, value))
            }
            MetaCommand::BeginIdempotent { key, request, holder } => {
                self.begin_idempotent_request(now_ms, key, request, holder)
            }
            MetaCommand::EndIdempotent { key, holder, answer } => self.finish_idempotent_request(key, holder, answer),
            MetaCommand::SetAgentRole { agent, role } => self.set_agent_role(agent, role),
            MetaCommand::PutWebhook { site, name, rules, secret } => self.put_webhook(site, name, rules, secret),
            MetaCommand::SetWebhookSecret { webhook, secret, before_until_ms } => {
                self.set_webhook_secret(webhook, secret, before_until_ms)
            }
            MetaCommand::RemoveWebhook { webhook } => self.remove_webhook(webhook),
            MetaCommand::CreateApiKey { key, site, name, scopes, expires_ms } => {
                self.create_api_key(key, ApiKeyRow { site, name, scopes, created_ms: now_ms, expires_ms })
            }
            MetaCommand::RevokeApiKey { site, name } => self.revoke_api_key(site, &name),
            MetaCommand::ConfigureSite { site, change } => {
                self.with_new_revision(site, |state| state.configure_site(now_ms, site, change))
            }
            MetaCommand::CreateAgent { site, name, password, role, by } => {
                self.new_agent(site, name, password, role, by)
            }
            MetaCommand::ChangeAccount { agent, by, change } => self.change_account(agent, by, change),
            MetaCommand::RedeemPasswordLink { link, password } => self.use_link(now_ms, link, password),
            MetaCommand::SetOperatorPassword { password } => self.set_operator_password(password),
            MetaCommand::SetFounderToken { token } => self.set_founder_token(token),
            MetaCommand::PutConnector { key, settings, secret } => self.put_connector(key, settings, secret),
            MetaCommand::SwapConnector { key, old, new, settings } => self.swap_connector(key, &old, new, settings),
            MetaCommand::RemoveConnector { key } => self.remove_connector(&key),
            MetaCommand::PutAcme { revision, state } => self.put_acme(AcmeRow { revision, state }),
            MetaCommand::PutSignIn { owner, row, secret } => self.put_sign_in(owner, row, secret),
            MetaCommand::PutModuleChunk { module, number, bytes } => self.put_chunk(now_ms, (module, number), bytes),
            MetaCommand::SetPluginModule { site, name, module, bytes } => {
                self.set_plugin_module(now_ms, site, name, (module, bytes))
            }
            MetaCommand::PutConfig { expected, request, change } => self.put_config(now_ms, expected, request, change),
            MetaCommand::ChangeKeyring { site, change } => self.change_keyring(now_ms, site, *change),
            MetaCommand::RecordErasures { sessions } => self.record_erasures(now_ms, sessions),
            MetaCommand::RecordForRestore { record } => self.record_for_restore(now_ms, record),
            MetaCommand::QueueAudit { chain, act } => self.queue_audit(now_ms, chain, *act),
            MetaCommand::DequeueAudit { chain, act, phase } => self.dequeue_audit(chain, act, phase),
            MetaCommand::ChangeBackups { change } => self.change_backups(now_ms, change),
            MetaCommand::PutConnectorIfUnchanged { key, settings, secret, before } => {
                self.put_connector_if_unchanged(key, settings, secret, before.as_ref())
            }
            MetaCommand::PutWebhookIfUnchanged { site, name, rules, secret, before } => {
                self.put_webhook_if_unchanged(site, name, rules, secret, before.as_deref())
            }
        }
    }

    fn bootstrap(
        &mut self,
        cluster: u128,
        shards: u32,
        address: NodeAddress,
        admin_token: TokenHash,
        admin_password: String,
    ) -> MetaReply {
        if shards > SHARDS_MAX {
            return refused("a cluster can have at most 64 shards");
        }
        if let Some(row) = &self.cluster {
            return if row.cluster == cluster { MetaReply::Done } else { refused("the cluster already exists") };
        }
        let node = NodeId(1);
        self.cluster = Some(ClusterRow {
            cluster,
            shards,
            admin_token,
            admin_password,
            next_node: 2,
            next_replica: 1,
            next_site: 1,
            next_agent: 1,
            next_webhook: 1,
            version: 1,
        });
        self.put_node(node, address);
        for shard in 0..=shards {
            self.new_replica(ShardId(shard), node, true);
        }
        self.add_site(FIRST_SITE);
        MetaReply::Done
    }

    fn create_token(&mut self, now_ms: u64, token: TokenHash, expires_ms: u64) -> MetaReply {
        let is_obsolete = |row: &TokenRow| match row.spent {
            None => row.expires_ms <= now_ms,
            Some((_, node)) => OldFeature::TokenCleanup.is_in(self.version()) && !self.is_member(node),
        };
        let obsolete: Vec<TokenHash> =
            self.tokens.iter().filter(|(_, row)| is_obsolete(row)).map(|(hash, _)| *hash).collect();
        for hash in obsolete {
            self.tokens.remove(&hash);
            self.dirty.insert(token_key(&hash));
        }
        if self.tokens.len() >= TOKENS_MAX {
            return refused("there are too many unused join tokens");
        }
        self.tokens.insert(token, TokenRow { expires_ms, spent: None });
        self.dirty.insert(token_key(&token));
        MetaReply::Done
    }

    fn join(&mut self, now_ms: u64, token: TokenHash, request: u128, address: NodeAddress) -> MetaReply {
        let members = self.members().count();
        let Some(cluster) = &mut self.cluster else { return refused("the cluster is not set up yet") };
        let shards = cluster.shards;
        let Some(row) = self.tokens.get_mut(&token) else { return refused("unknown join token") };
        match row.spent {
            Some((spender, node)) if spender == request => return MetaReply::Node { node, shards },
            Some(_) => return refused("this join token was already used"),
            None if row.expires_ms <= now_ms => return refused("this join token has expired"),
            None => {}
        }
        if members >= NODES_MAX {
            return refused("the cluster has reached its node limit");
        }
        let node = NodeId(cluster.next_node);
        cluster.next_node += 1;
        row.spent = Some((request, node));
        self.dirty.insert(token_key(&token));
        self.changed(Kind::Cluster, &[]);
        self.put_node(node, address);
        MetaReply::Node { node, shards }
    }

    fn set_node_zone(&mut self, node: NodeId, zone: String) -> MetaReply {
        if zone.len() > NAME_BYTES_MAX {
            return refused("the zone name must be at most 64 bytes");
        }
        self.change_node(node, |row| row.zone = zone)
    }

    fn put_node(&mut self, node: NodeId, address: NodeAddress) {
        self.nodes.insert(node, NodeRow::new(address));
        self.dirty.insert(node_key(node));
    }

    /// Changes a node, unless it was removed.
    fn change_node(&mut self, node: NodeId, change: impl FnOnce(&mut NodeRow)) -> MetaReply {
        match self.nodes.get_mut(&node) {
            None => refused("no such node"),
            Some(row) if row.state == NodeState::Removed => refused("this node was removed from the cluster"),
            Some(row) => {
                change(row);
                self.dirty.insert(node_key(node));
                MetaReply::Done
            }
        }
    }

    fn set_node_state(&mut self, node: NodeId, state: NodeState) -> MetaReply {
        let before = self.nodes.get(&node).map(|row| row.state);
        if before == Some(state) {
            return MetaReply::Done;
        }
        let others = self.nodes.iter().filter(|(id, row)| **id != node && row.is_placeable()).count();
        match state {
            NodeState::Draining if before == Some(NodeState::Leaving) => {
                return refused("this node is being removed: cancel the removal first");
            }
            NodeState::Draining if others == 0 => return refused("no other node is available to serve clients"),
            NodeState::Leaving if others < REPLICATION => {
                return refused("fewer than three active nodes would remain to hold the replicas: add a node first");
            }
            NodeState::Removed if before != Some(NodeState::Leaving) => {
                return refused("the node must be in the leaving state before it can be removed");
            }
            NodeState::Removed if self.holds_data(node) => return refused("the node's replicas have not moved yet"),
            _ => {}
        }
        let reply = self.change_node(node, |row| row.state = state);
        if state == NodeState::Removed
            && let Some(replica) = self.meta_replica(node)
        {
            self.retire(replica);
        }
        reply
    }

    /// Whether a node has a live replica of a data shard.
    pub fn holds_data(&self, node: NodeId) -> bool {
        self.replicas.values().any(|row| row.node == node && !row.retired && row.shard != META_SHARD)
    }

    /// The data shards of the cluster.
    pub fn data_shards(&self) -> impl Iterator<Item = ShardId> + use<> {
        (1..=self.cluster.as_ref().map_or(0, |row| row.shards)).map(ShardId)
    }

    /// The nodes of the cluster, without removed ones.
    pub fn members(&self) -> impl Iterator<Item = (NodeId, &NodeRow)> {
        self.nodes.iter().filter(|(_, row)| row.state != NodeState::Removed).map(|(id, row)| (*id, row))
    }

    /// Whether a node belongs to the cluster.
    pub(super) fn is_member(&self, node: NodeId) -> bool {
        self.nodes.get(&node).is_some_and(|row| row.state != NodeState::Removed)
    }

    fn add_replica(&mut self, shard: ShardId, node: NodeId) -> MetaReply {
        match self.nodes.get(&node).map(|row| row.state) {
            None => return refused("no such node"),
            Some(NodeState::Leaving | NodeState::Removed) => return refused("that node is not accepting replicas"),
            Some(_) => {}
        }
        let live = self.live(shard).find(|(_, row)| row.node == node).map(|(id, _)| id);
        if let Some(replica) = live {
            // This replica was about to move away, but it is needed again.
            if let Some(row) = self.replicas.get_mut(&replica).filter(|row| row.leaving) {
                row.leaving = false;
                self.dirty.insert(replica_key(replica));
            }
            return MetaReply::Replica { replica };
        }
        if self.cluster.as_ref().is_none_or(|row| shard.0 > row.shards) {
            return refused("no such shard");
        }
        MetaReply::Replica { replica: self.new_replica(shard, node, false) }
    }

    fn new_replica(&mut self, shard: ShardId, node: NodeId, founder: bool) -> ReplicaId {
        let cluster = self.cluster.as_mut().expect("callers checked that the cluster exists");
        let replica = ReplicaId(cluster.next_replica);
        cluster.next_replica += 1;
        self.changed(Kind::Cluster, &[]);
        self.replicas.insert(replica, ReplicaRow { shard, node, founder, retired: false, leaving: false });
        self.dirty.insert(replica_key(replica));
        replica
    }

    fn retire(&mut self, replica: ReplicaId) -> MetaReply {
        let Some(row) = self.replicas.get_mut(&replica) else { return refused("no such replica") };
        row.retired = true;
        self.dirty.insert(replica_key(replica));
        MetaReply::Done
    }

    fn retire_excess(&mut self, replica: ReplicaId) -> MetaReply {
        let Some(row) = self.replicas.get(&replica) else { return refused("no such replica") };
        if !row.retired && !GroupPlan::of(self, row.shard).excess.contains(&replica) {
            return refused("the group still needs this replica");
        }
        self.retire(replica)
    }

    fn move_replica(&mut self, replica: ReplicaId, to: NodeId) -> MetaReply {
        let Some(row) = self.replicas.get(&replica).filter(|row| !row.retired) else {
            return refused("no such replica");
        };
        let (shard, leaving) = (row.shard, row.leaving);
        if self.cluster.is_none() {
            return refused("the cluster is not set up yet");
        }
        if shard == META_SHARD {
            return refused("replicas of the meta group cannot be moved, because every node has one");
        }
        match self.live(shard).find(|(_, row)| row.node == to).map(|(id, _)| id) {
            Some(existing) if leaving => return MetaReply::Replica { replica: existing },
            Some(_) => return refused("that node already has a replica of this shard"),
            None if leaving => return refused("this replica is already being moved"),
            None => {}
        }
        if !self.nodes.get(&to).is_some_and(NodeRow::is_placeable) {
            return refused("that node is not accepting replicas");
        }
        if let Some(row) = self.replicas.get_mut(&replica) {
            row.leaving = true;
            self.dirty.insert(replica_key(replica));
        }
        MetaReply::Replica { replica: self.new_replica(shard, to, false) }
    }

    fn add_site(&mut self, name: &str) -> MetaReply {
        if let Some((site, _)) = self.exact_site(name) {
            return MetaReply::Site { site };
        }
        if !is_valid_name(name) {
            return refused("the site name must be 1 to 64 letters, digits or -_.@");
        }
        if self.sites.len() >= SITES_MAX {
            return refused("the cluster has reached its limit of 10,000 sites");
        }
        let Some(cluster) = &mut self.cluster else { return refused("the cluster is not set up yet") };
        let site = SiteId(cluster.next_site);
        cluster.next_site += 1;
        self.insert_site(site, SiteRow { name: name.to_string() });
        self.changed(Kind::Cluster, &[]);
        self.dirty.insert(site_key(site));
        MetaReply::Site { site }
    }

    fn add_agent(&mut self, site: &str, name: String, password: String) -> MetaReply {
        let Some((site, _)) = self.exact_site(site) else { return refused("no such site") };
        let known = self.agents_named(site, &name).find(|(_, row)| row.name == name).map(|(id, _)| id);
        let known = known.filter(|agent| !self.is_removed(*agent));
        if known.is_none()
            && let Err(reason) = self.check_new_agent(&name)
        {
            return refused(reason);
        }
        let Some(cluster) = &mut self.cluster else { return refused("the cluster is not set up yet") };
        let agent = known.unwrap_or_else(|| {
            let id = AgentId(cluster.next_agent);
            cluster.next_agent += 1;
            id
        });
        let role = self.agents.get(&agent).map(|row| row.role).unwrap_or_default();
        let before = self.insert_agent(agent, AgentRow { site, name, password, role });
        if before.is_some_and(|before| before.password != self.agents[&agent].password) {
            self.password_changed(agent);
        }
        self.changed(Kind::Cluster, &[]);
        self.dirty.insert(agent_key(agent));
        MetaReply::Agent { agent }
    }

    /// The replicas of a group that are not retired.
    pub fn live(&self, shard: ShardId) -> impl Iterator<Item = (ReplicaId, &ReplicaRow)> {
        self.replicas.iter().filter(move |(_, row)| row.shard == shard && !row.retired).map(|(id, row)| (*id, row))
    }

    /// The live replica of the meta group on a node.
    pub fn meta_replica(&self, node: NodeId) -> Option<ReplicaId> {
        self.live(META_SHARD).find(|(_, row)| row.node == node).map(|(id, _)| id)
    }
}

#[cfg(test)]
#[path = "state_tests.rs"]
pub(super) mod tests;
