//! Converts the meta state to rows and back.
//! Invariant: a row that this version does not know stops the replica.

use super::kinds::Kind;
use super::restore_records::{amendment_id, amendment_key};
use super::rows::{ClusterRow, NUMBER_MAX, NodeRowV1, ReplicaRowV1, VersionsRow};
use super::state::MetaState;
use crate::raft::Halt;
use crate::raft::state_machine::RowChanges;
use proto::codec::{self, Frozen};
use proto::ids::{AgentId, NodeId, ReplicaId, SessionId, SiteId, WebhookId};
use proto::log::command::TokenHash;
use proto::model::connector::{ConnectorKey, ConnectorKind};
use proto::model::sign_in::SignInOwner;

impl MetaState {
    /// Returns the rows that changed since the last call.
    pub fn take_changes(&mut self) -> RowChanges {
        let keys = std::mem::take(&mut self.dirty);
        keys.into_iter().map(|key| (self.row(&key), key)).map(|(row, key)| (key, row)).collect()
    }

    pub(super) fn changed(&mut self, kind: Kind, id: &[u8]) {
        self.dirty.insert(key(kind, id));
    }

    pub fn mark_dirty(&mut self, keys: impl Iterator<Item = Vec<u8>>) {
        self.dirty.extend(keys);
    }

    pub fn dirty_bytes(&self) -> usize {
        self.dirty.len() * 128
    }

    fn row(&self, key: &[u8]) -> Option<Vec<u8>> {
        fn put<T: Frozen>(row: Option<&T>) -> Option<Vec<u8>> {
            row.map(codec::encode)
        }
        let number = |bytes: &[u8]| bytes.try_into().map(u32::from_be_bytes).ok();
        let (kind, id) = (Kind::of(key)?, key.get(1..)?);
        match kind {
            Kind::Cluster => put(self.cluster.as_ref()),
            Kind::Node => put(self.nodes.get(&NodeId(number(id)?))),
            Kind::Replica => put(self.replicas.get(&ReplicaId(number(id)?))),
            Kind::JoinToken => put(self.tokens.get::<TokenHash>(id.try_into().ok()?)),
            Kind::Site => put(self.sites.get(&SiteId(number(id)?))),
            Kind::Agent => put(self.agents.get(&AgentId(u64::from_be_bytes(id.try_into().ok()?)))),
            Kind::Account => put(self.accounts.get(&AgentId(u64::from_be_bytes(id.try_into().ok()?)))),
            Kind::Authority => put(self.authorities.get(&number(id)?)),
            Kind::Trust => put(self.trust.get(&NodeId(number(id)?))),
            Kind::Versions => put(self
                .versions
                .get(&NodeId(number(id)?))
                .map(|versions| VersionsRow { versions: *versions })
                .as_ref()),
            Kind::Lineage => put(self.lineage.as_ref()),
            Kind::Acme => put(self.acme.as_ref()),
            Kind::Founder => put(self.founder.as_ref()),
            Kind::Erasure => put(self.erasures.get(&SessionId(u128::from_be_bytes(id.try_into().ok()?)))),
            Kind::ErasedSite => put(self.erased_sites.get(&SiteId(number(id)?))),
            Kind::PrunedAudit => put(self.pruned_audits.get(&SiteId(number(id)?))),
            Kind::KeysReplaced => put(self.keys_replaced.get(&SiteId(number(id)?))),
            Kind::VisitorAccess => put(self.visitor_access.get(&SessionId(u128::from_be_bytes(id.try_into().ok()?)))),
            Kind::Amendment => put(self.amendments.get(&amendment_key(id)?)),
            Kind::BackupLocations => put(self.backup_locations.as_ref()),
            Kind::Backups => put(self.backups.as_ref()),
            Kind::ApiToken => put(self.api_tokens.get::<TokenHash>(id.try_into().ok()?)),
            Kind::Setting => put(self.settings.get(std::str::from_utf8(id).ok()?)),
            Kind::Idempotency => put(self.idempotency_keys.get::<TokenHash>(id.try_into().ok()?)),
            Kind::SiteConfig => put(self.site_configs.get(&SiteId(number(id)?))),
            Kind::SiteRules => put(self.site_rules.get(&SiteId(number(id)?))),
            Kind::SiteExpiry => put(self.site_expiries.get(&SiteId(number(id)?))),
            Kind::SiteFiles => put(self.site_files.get(&SiteId(number(id)?))),
            Kind::WechatFiles => put(self.wechat_files.get(&SiteId(number(id)?))),
            Kind::IdentityKeys => put(self.identity_keys.get(&SiteId(number(id)?))),
            Kind::SiteEmail => put(self.site_emails.get(&SiteId(number(id)?))),
            Kind::Profile => put(self.profiles.get(&AgentId(u64::from_be_bytes(id.try_into().ok()?)))),
            Kind::ApiKey => put(self.api_keys.get::<TokenHash>(id.try_into().ok()?)),
            Kind::Webhook => put(self.webhooks.get(&WebhookId(u64::from_be_bytes(id.try_into().ok()?)))),
            Kind::WebhookSecret => put(self.webhook_secrets.get(&WebhookId(u64::from_be_bytes(id.try_into().ok()?)))),
            Kind::Connector => put(self.connectors.get(&connector_key(id)?)),
            Kind::ConnectorSecret => put(self.connector_secrets.get(&connector_key(id)?)),
            Kind::Plugin => put(self.plugins.get(&connector_key(id)?)),
            Kind::ModuleChunk => put(self.module_chunks.get(&chunk_key(id)?)),
            Kind::Keyring => put(self.keyrings.get(&SiteId(number(id)?))),
            Kind::Revision => put(self.revisions.get(&SiteId(number(id)?))),
            Kind::QueuedAudit => put(self.audit_queue.get(&audit_queue_key(id)?)),
            Kind::SignIn => put(self.sign_ins.get(&sign_in_owner(id)?)),
            Kind::SignInSecret => put(self.sign_in_secrets.get(&sign_in_owner(id)?)),
        }
    }

    /// Returns the whole state as rows.
    pub fn rows(&self) -> RowChanges {
        let singletons =
            [Kind::Cluster, Kind::Lineage, Kind::Founder, Kind::Acme].map(|kind| key(kind, &[])).into_iter();
        let nodes = self.nodes.keys().copied().map(node_key);
        let replicas = self.replicas.keys().copied().map(replica_key);
        let accounts = self.sites.keys().copied().map(site_key).chain(self.agents.keys().copied().map(agent_key));
        let per_node = |kind, id: &NodeId| key(kind, &id.0.to_be_bytes());
        let trust = self.trust.keys().map(|id| per_node(Kind::Trust, id));
        let versions = self.versions.keys().map(|id| per_node(Kind::Versions, id));
        let authorities = self.authorities.keys().map(|number| key(Kind::Authority, &number.to_be_bytes()));
        let tokens = self.api_tokens.keys().map(|hash| key(Kind::ApiToken, hash));
        let settings = self.settings.keys().map(|name| key(Kind::Setting, name.as_bytes()));
        let idempotency_keys = self.idempotency_keys.keys().map(|hash| key(Kind::Idempotency, hash));
        let webhooks = self.webhooks.keys().map(|id| key(Kind::Webhook, &id.0.to_be_bytes()));
        let secrets = self.webhook_secrets.keys().map(|id| key(Kind::WebhookSecret, &id.0.to_be_bytes()));
        let api_keys = self.api_keys.keys().map(|hash| key(Kind::ApiKey, hash));
        let per_site = |kind, id: &SiteId| key(kind, &id.0.to_be_bytes());
        let configs = self.site_configs.keys().map(|id| per_site(Kind::SiteConfig, id));
        let rules = self.site_rules.keys().map(|id| per_site(Kind::SiteRules, id));
        let identity = self.identity_keys.keys().map(|id| per_site(Kind::IdentityKeys, id));
        let emails = self.site_emails.keys().map(|id| per_site(Kind::SiteEmail, id));
        let erasures = self.erasures.keys().map(|id| key(Kind::Erasure, &id.0.to_be_bytes()));
        let erasures = erasures
            .chain(self.erased_sites.keys().map(|id| per_site(Kind::ErasedSite, id)))
            .chain(self.pruned_audits.keys().map(|id| per_site(Kind::PrunedAudit, id)))
            .chain(self.keys_replaced.keys().map(|id| per_site(Kind::KeysReplaced, id)))
            .chain(self.amendments.keys().map(|id| key(Kind::Amendment, &amendment_id(*id))))
            .chain([key(Kind::BackupLocations, &[]), key(Kind::Backups, &[])]);
        let erasures =
            erasures.chain(self.visitor_access.keys().map(|id| key(Kind::VisitorAccess, &id.0.to_be_bytes())));
        let profiles = self.profiles.keys().map(|id| key(Kind::Profile, &id.0.to_be_bytes()));
        let tokens = tokens.chain(profiles).chain(api_keys).chain(configs).chain(rules).chain(identity).chain(emails);
        let connectors = self.connectors.keys().flat_map(|id| {
            [Kind::Connector, Kind::ConnectorSecret, Kind::Plugin].map(|kind| key(kind, &connector_id(id)))
        });
        let sign_ins = self
            .sign_ins
            .keys()
            .flat_map(|id| [Kind::SignIn, Kind::SignInSecret].map(|kind| key(kind, &sign_in_id(*id))));
        let chunks = self.module_chunks.keys().map(|id| key(Kind::ModuleChunk, &chunk_id(id)));
        let revisions = self.revisions.keys().map(|id| per_site(Kind::Revision, id));
        let tokens = tokens.chain(erasures).chain(connectors).chain(sign_ins).chain(chunks).chain(revisions);
        let tokens = tokens.chain(self.keyrings.keys().map(|id| per_site(Kind::Keyring, id)));
        let tokens = tokens.chain(self.audit_queue.keys().map(|id| key(Kind::QueuedAudit, &audit_queue_id(*id))));
        let tokens = tokens.chain(self.site_expiries.keys().map(|id| per_site(Kind::SiteExpiry, id)));
        let tokens = tokens.chain(self.site_files.keys().map(|id| per_site(Kind::SiteFiles, id)));
        let tokens = tokens.chain(self.wechat_files.keys().map(|id| per_site(Kind::WechatFiles, id)));
        let admin_keys = tokens.chain(settings).chain(idempotency_keys).chain(webhooks).chain(secrets);
        let accounts = accounts.chain(self.accounts.keys().map(|id| key(Kind::Account, &id.0.to_be_bytes())));
        let accounts = accounts.chain(trust).chain(versions).chain(authorities).chain(admin_keys);
        let keys = singletons.chain(nodes).chain(replicas).chain(self.tokens.keys().map(token_key)).chain(accounts);
        keys.filter_map(|key| Some((self.row(&key)?, key))).map(|(row, key)| (key, Some(row))).collect()
    }

    /// Loads one stored row.
    /// # Errors
    /// `Halt` for a key or row that this version does not know.
    pub fn load(&mut self, key: &[u8], value: &[u8]) -> Result<(), Halt> {
        fn get<T: Frozen>(value: &[u8]) -> Result<T, Halt> {
            codec::decode(value).map_err(|error| Halt(error.to_string()))
        }
        /// Reads a row in its current layout or in that of version 1.
        fn get_either<V1: Frozen + Into<T>, T: Frozen>(value: &[u8]) -> Result<T, Halt> {
            if value.first() == Some(&V1::TAG) { get::<V1>(value).map(Into::into) } else { get(value) }
        }
        let unknown = || Halt(format!("unknown meta row {key:?}"));
        let is_in_range = |number: &u32| *number <= NUMBER_MAX;
        let number = |id: &[u8]| id.try_into().map(u32::from_be_bytes).ok().filter(is_in_range).ok_or_else(unknown);
        let agent = |id: &[u8]| id.try_into().map(u64::from_be_bytes).map(AgentId).map_err(|_| unknown());
        let (kind, id) = Kind::of(key).zip(key.get(1..)).ok_or_else(unknown)?;
        match kind {
            Kind::Cluster => self.cluster = Some(get::<ClusterRow>(value)?.checked()?),
            Kind::Node => drop(self.nodes.insert(NodeId(number(id)?), get_either::<NodeRowV1, _>(value)?)),
            Kind::Replica => drop(self.replicas.insert(ReplicaId(number(id)?), get_either::<ReplicaRowV1, _>(value)?)),
            Kind::JoinToken => drop(self.tokens.insert(id.try_into().map_err(|_| unknown())?, get(value)?)),
            Kind::Authority => drop(self.authorities.insert(number(id)?, get(value)?)),
            Kind::Versions => drop(self.versions.insert(NodeId(number(id)?), get::<VersionsRow>(value)?.versions)),
            Kind::Trust => drop(self.trust.insert(NodeId(number(id)?), get(value)?)),
            Kind::Site => self.insert_site(SiteId(number(id)?), get(value)?),
            Kind::Agent => drop(self.insert_agent(agent(id)?, get(value)?)),
            Kind::Account => drop(self.accounts.insert(agent(id)?, get(value)?)),
            Kind::SiteRules => drop(self.site_rules.insert(SiteId(number(id)?), get(value)?)),
            Kind::Profile => drop(self.profiles.insert(agent(id)?, get(value)?)),
            Kind::Lineage => self.lineage = Some(get(value)?),
            Kind::Acme => self.acme = Some(get(value)?),
            Kind::Founder => self.founder = Some(get(value)?),
            Kind::Erasure => drop(self.erasures.insert(session_id(id).ok_or_else(unknown)?, get(value)?)),
            Kind::ErasedSite => drop(self.erased_sites.insert(SiteId(number(id)?), get(value)?)),
            Kind::PrunedAudit => drop(self.pruned_audits.insert(SiteId(number(id)?), get(value)?)),
            Kind::KeysReplaced => drop(self.keys_replaced.insert(SiteId(number(id)?), get(value)?)),
            Kind::VisitorAccess => drop(self.visitor_access.insert(session_id(id).ok_or_else(unknown)?, get(value)?)),
            Kind::Amendment => drop(self.amendments.insert(amendment_key(id).ok_or_else(unknown)?, get(value)?)),
            Kind::BackupLocations => self.backup_locations = Some(get(value)?),
            Kind::Backups => self.backups = Some(get(value)?),
            Kind::ApiToken => drop(self.api_tokens.insert(id.try_into().map_err(|_| unknown())?, get(value)?)),
            Kind::Setting => {
                let name = std::str::from_utf8(id).map_err(|_| unknown())?;
                self.settings.insert(name.to_owned(), get(value)?);
            }
            Kind::Idempotency => drop(self.idempotency_keys.insert(id.try_into().map_err(|_| unknown())?, get(value)?)),
            Kind::SiteConfig => drop(self.site_configs.insert(SiteId(number(id)?), get(value)?)),
            Kind::SiteExpiry => drop(self.site_expiries.insert(SiteId(number(id)?), get(value)?)),
            Kind::SiteFiles => drop(self.site_files.insert(SiteId(number(id)?), get(value)?)),
            Kind::WechatFiles => drop(self.wechat_files.insert(SiteId(number(id)?), get(value)?)),
            Kind::IdentityKeys => drop(self.identity_keys.insert(SiteId(number(id)?), get(value)?)),
            Kind::SiteEmail => drop(self.site_emails.insert(SiteId(number(id)?), get(value)?)),
            Kind::ApiKey => drop(self.api_keys.insert(id.try_into().map_err(|_| unknown())?, get(value)?)),
            Kind::Webhook | Kind::WebhookSecret => {
                let id = WebhookId(u64::from_be_bytes(id.try_into().map_err(|_| unknown())?));
                match kind {
                    Kind::Webhook => drop(self.webhooks.insert(id, get(value)?)),
                    _ => drop(self.webhook_secrets.insert(id, get(value)?)),
                }
            }
            Kind::Connector => drop(self.connectors.insert(connector_key(id).ok_or_else(unknown)?, get(value)?)),
            Kind::ConnectorSecret => {
                drop(self.connector_secrets.insert(connector_key(id).ok_or_else(unknown)?, get(value)?))
            }
            Kind::Plugin => drop(self.plugins.insert(connector_key(id).ok_or_else(unknown)?, get(value)?)),
            Kind::ModuleChunk => drop(self.module_chunks.insert(chunk_key(id).ok_or_else(unknown)?, get(value)?)),
            Kind::Keyring => drop(self.keyrings.insert(SiteId(number(id)?), get(value)?)),
            Kind::Revision => drop(self.revisions.insert(SiteId(number(id)?), get(value)?)),
            Kind::QueuedAudit => drop(self.audit_queue.insert(audit_queue_key(id).ok_or_else(unknown)?, get(value)?)),
            Kind::SignIn => drop(self.sign_ins.insert(sign_in_owner(id).ok_or_else(unknown)?, get(value)?)),
            Kind::SignInSecret => {
                drop(self.sign_in_secrets.insert(sign_in_owner(id).ok_or_else(unknown)?, get(value)?))
            }
        }
        Ok(())
    }
}

fn session_id(id: &[u8]) -> Option<SessionId> {
    Some(SessionId(u128::from_be_bytes(id.try_into().ok()?)))
}
pub(super) fn connector_id(ConnectorKey { site, kind, name }: &ConnectorKey) -> Vec<u8> {
    [&site.0.to_be_bytes()[..], &[*kind as u8], name.as_bytes()].concat()
}
fn connector_key(id: &[u8]) -> Option<ConnectorKey> {
    let (site, rest) = id.split_first_chunk()?;
    let (kind, name) = rest.split_first()?;
    let (kind, name) = (*ConnectorKind::ALL.get(usize::from(*kind))?, std::str::from_utf8(name).ok()?.to_owned());
    Some(ConnectorKey { site: SiteId(u32::from_be_bytes(*site)), kind, name })
}
pub(super) fn chunk_id((module, number): &(TokenHash, u8)) -> Vec<u8> {
    [&module[..], &[*number]].concat()
}
fn chunk_key(id: &[u8]) -> Option<(TokenHash, u8)> {
    let (number, module) = id.split_last()?;
    Some((module.try_into().ok()?, *number))
}
pub(super) fn audit_queue_id((chain, position): (SiteId, u64)) -> Vec<u8> {
    [&chain.0.to_be_bytes()[..], &position.to_be_bytes()].concat()
}
fn audit_queue_key(id: &[u8]) -> Option<(SiteId, u64)> {
    let (chain, position) = id.split_first_chunk()?;
    Some((SiteId(u32::from_be_bytes(*chain)), u64::from_be_bytes(position.try_into().ok()?)))
}
pub(super) fn sign_in_id(owner: SignInOwner) -> Vec<u8> {
    match owner {
        SignInOwner::Cluster => vec![b'C'],
        SignInOwner::Operator => vec![b'O'],
        SignInOwner::Site(site) => site_key(site),
        SignInOwner::Agent(agent) => agent_key(agent),
    }
}
fn sign_in_owner(id: &[u8]) -> Option<SignInOwner> {
    match id {
        [b'C'] => Some(SignInOwner::Cluster),
        [b'O'] => Some(SignInOwner::Operator),
        [b'S', site @ ..] => Some(SignInOwner::Site(SiteId(u32::from_be_bytes(site.try_into().ok()?)))),
        [b'A', agent @ ..] => Some(SignInOwner::Agent(AgentId(u64::from_be_bytes(agent.try_into().ok()?)))),
        _ => None,
    }
}
fn key(kind: Kind, id: &[u8]) -> Vec<u8> {
    [&[kind as u8], id].concat()
}
pub(super) fn node_key(id: NodeId) -> Vec<u8> {
    key(Kind::Node, &id.0.to_be_bytes())
}
pub(super) fn replica_key(id: ReplicaId) -> Vec<u8> {
    key(Kind::Replica, &id.0.to_be_bytes())
}
pub(super) fn token_key(hash: &TokenHash) -> Vec<u8> {
    key(Kind::JoinToken, hash)
}
pub(super) fn site_key(id: SiteId) -> Vec<u8> {
    key(Kind::Site, &id.0.to_be_bytes())
}
pub(super) fn agent_key(id: AgentId) -> Vec<u8> {
    key(Kind::Agent, &id.0.to_be_bytes())
}
