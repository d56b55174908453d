//! The commands that the meta group logs: nodes, replicas, sites, accounts, keys and settings.
//! Invariant: enums grow only at their end, structs never change.

use crate::ids::{AgentId, NodeId, ReplicaId, SessionId, ShardId, SiteId, WebhookId};
use crate::log::command::{SecretBytes, TokenHash};
use crate::model::audit::{AuditAction, AuditPhase};
use crate::model::backup::BackupChange;
use crate::model::connector::ConnectorKey;
use crate::model::email::EmailRules;
use crate::model::end_to_end::KeyringChange;
use crate::model::expiry::ExpiryKind;
use crate::model::restore_record::{Amendment, RestoreRecord};
use crate::model::sign_in::{SignInOwner, SignInRow};
use crate::model::webhook::WebhookRules;
use crate::version::{Feature, SERVED_MIN, Versions};
use bincode::{Decode, Encode};

/// One Raft entry of the meta group.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub struct MetaBatch {
    /// The leader's clock when it proposed the batch, in milliseconds since 1970.
    pub now_ms: u64,
    pub commands: Vec<MetaCommand>,
}

/// How to reach a node.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub struct NodeAddress {
    /// `host:port` of the peer link.
    pub peer: String,
    /// `host:port` that clients use.
    pub client: String,
    /// `host:port` of the admin API.
    pub admin: String,
}

/// The state that the operator wants a node to have.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Encode, Decode)]
pub enum NodeState {
    Active,
    /// Serves no clients and leads no shards, but keeps its replicas.
    Draining,
    /// Drained, and its replicas move to other nodes; then the node is removed.
    Leaving,
    /// The node can never come back under this id.
    Removed,
}

/// A command that the meta group's replicas apply.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub enum MetaCommand {
    /// The first entry of a cluster.
    Bootstrap { cluster: u128, shards: u32, address: NodeAddress, admin_token: TokenHash, admin_password: String },
    /// Stores the hash of a single-use join token.
    CreateJoinToken { token: TokenHash, expires_ms: u64 },
    /// Consumes the token and assigns a node id. `request` makes a retry get the same id.
    Join { token: TokenHash, request: u128, address: NodeAddress },
    /// A node was restarted with other addresses.
    MoveNode { node: NodeId, address: NodeAddress },
    /// Assigns the id of a new replica of `shard` on `node`. Refused while the node has a live replica of that shard.
    AddReplica { shard: ShardId, node: NodeId },
    /// The replica becomes a voter of its shard's Raft group.
    SetVoter { replica: ReplicaId },
    /// The replica lost its log or left: it never votes again under this id.
    RetireReplica { replica: ReplicaId },
    /// Creates a site. Idempotent by name.
    AddSite { name: String },
    /// Adds an agent; `password` is an argon2id hash in PHC form. If the name exists, this sets the password.
    AddAgent { site: String, name: String, password: String },
    /// Sets the state that the operator wants a node to have.
    /// Refused if no other node could take over its replicas.
    SetNodeState { node: NodeId, state: NodeState },
    /// The meta leader has been unable to reach the node for a long time, or can reach it again.
    SetNodeDead { node: NodeId, dead: bool },
    /// Sets the availability zone of a node: the replicas of a group are spread over zones.
    SetNodeZone { node: NodeId, zone: String },
    /// Retires a replica that healthy ones have replaced. Refused while the group's plan still needs it.
    RetireExcess { replica: ReplicaId },
    /// Replaces this replica by a new one on node `to`.
    MoveReplica { replica: ReplicaId, to: NodeId },
    /// Adds a certificate authority of the cluster (X.509 and PKCS#8, DER). The newest one signs, all are trusted.
    /// Refused while a change of authority is in progress.
    AddAuthority { certificate: Vec<u8>, key: SecretBytes },
    /// Stops trusting all authorities except the newest. Refused while a node's certificate is from an older one.
    DropAuthorities,
    /// Records the newest authority that a node trusts, and the one that signed its certificate.
    SetNodeTrust { node: NodeId, trusted_authority: u32, issuing_authority: u32 },
    /// Records the versions that a node's build supports.
    SetNodeVersions { node: NodeId, versions: Versions },
    /// Activates a format version permanently. Refused while a member does not support it.
    Finalize { version: u16 },
    /// Stores the hash of a token for the admin API. Refused while another token has that name.
    CreateApiToken { token: TokenHash, name: String, role: Role, expires_ms: Option<u64> },
    /// Revokes the token with that name. Idempotent.
    RevokeApiToken { name: String },
    /// Sets a setting of the cluster; `None` resets it to its default.
    SetSetting { name: String, value: Option<String> },
    /// Begins a write that a client may repeat under the same idempotency key. `holder` is random for each attempt.
    BeginIdempotent { key: TokenHash, request: TokenHash, holder: u128 },
    /// Stores the response to a write that `BeginIdempotent` began. `None` releases the key.
    EndIdempotent { key: TokenHash, holder: u128, answer: Option<IdempotentResponse> },
    /// Sets the role of an agent. Idempotent.
    SetAgentRole { agent: AgentId, role: AgentRole },
    /// Creates a webhook of the site, or changes the one with that name. `secret` is only used for a new one.
    PutWebhook { site: SiteId, name: String, rules: WebhookRules, secret: SecretBytes },
    /// Replaces the secret that signs deliveries.
    /// The old one also signs until `before_until_ms`, in milliseconds since 1970.
    SetWebhookSecret { webhook: WebhookId, secret: SecretBytes, before_until_ms: u64 },
    /// Removes a webhook. Idempotent.
    RemoveWebhook { webhook: WebhookId },
    /// Stores the hash of a key for a site's API. Refused while another key of the site has that name.
    CreateApiKey { key: TokenHash, site: SiteId, name: String, scopes: Vec<String>, expires_ms: Option<u64> },
    /// Revokes the key with that name. Idempotent.
    RevokeApiKey { site: SiteId, name: String },
    /// Changes a setting of a site.
    ConfigureSite { site: SiteId, change: SiteChange },
    /// Adds an agent. Refused if the site has somebody with that name.
    /// With an empty password, the agent sets one through a link.
    CreateAgent { site: SiteId, name: String, password: String, role: AgentRole, by: ChangedBy },
    /// Changes an agent's account, if `by` still has the right to do so when this is applied.
    ChangeAccount { agent: AgentId, by: ChangedBy, change: AccountChange },
    /// Sets the password of the agent for whom the link was made. A link works once.
    RedeemPasswordLink { link: TokenHash, password: String },
    /// Replaces the operators' password: an argon2id hash in PHC form.
    SetOperatorPassword { password: String },
    /// Replaces the admin token created at bootstrap; the old one is no longer valid. Idempotent.
    SetFounderToken { token: TokenHash },
    /// Remembers sessions that were erased completely, so that a restored backup does not bring them back. Idempotent.
    RecordErasures { sessions: Vec<SessionId> },
    /// Creates or changes a connector. `settings` is JSON.
    /// Without `secret`, the stored one stays; an empty one deletes it. Idempotent.
    PutConnector { key: ConnectorKey, settings: String, secret: Option<SecretBytes> },
    /// Removes a connector and its secret. Idempotent.
    RemoveConnector { key: ConnectorKey },
    /// Replaces the cluster's ACME state, which is JSON with private keys.
    /// Refused unless `revision` is one above the stored one. Idempotent.
    PutAcme { revision: u64, state: SecretBytes },
    /// Replaces a sign-in record and its secret, which may be empty.
    /// Refused unless the revision is one above the stored one. Idempotent.
    PutSignIn { owner: SignInOwner, row: SignInRow, secret: SecretBytes },
    /// Stores a chunk of the WebAssembly module with this SHA-256. Idempotent.
    PutModuleChunk { module: TokenHash, number: u8, bytes: SecretBytes },
    /// Creates a plug-in or replaces its module. Refused unless the module's chunks add up to `bytes`. Idempotent.
    SetPluginModule { site: SiteId, name: String, module: TokenHash, bytes: u32 },
    /// Applies all changes or none. Refused unless their settings have the `expected` revision.
    /// `request` is random, and identifies a retry.
    PutConfig { expected: u64, request: u128, change: ConfigChange },
    /// Changes a site's end-to-end encryption. Idempotent.
    ChangeKeyring { site: SiteId, change: Box<KeyringChange> },
    /// Stores an audit entry until the shard of its chain is available. Idempotent.
    QueueAudit { chain: SiteId, act: Box<AuditAction> },
    /// Removes the chain's queued entry with this ID and phase. Idempotent.
    DequeueAudit { chain: SiteId, act: u128, phase: AuditPhase },
    /// Records a backup location, or a change that a restore must repeat. Idempotent.
    RecordForRestore { record: RestoreRecord },
    /// Replaces a connector's secret, and its settings if they are given.
    /// Refused unless the stored secret is `old`. Idempotent.
    SwapConnector { key: ConnectorKey, old: SecretBytes, new: SecretBytes, settings: Option<String> },
    /// Changes the backup schedule, or records the progress of a backup. Idempotent.
    ChangeBackups { change: BackupChange },
    /// Like `PutConnector`, but only if the stored settings and secret are `before`, which is `None` for a new
    /// connector. Idempotent. Version 7.
    PutConnectorIfUnchanged {
        key: ConnectorKey,
        settings: String,
        secret: Option<SecretBytes>,
        before: Option<(String, Option<SecretBytes>)>,
    },
    /// Like `PutWebhook`, but only if the stored rules are `before`, which is `None` for a new webhook.
    /// Idempotent. Version 7.
    PutWebhookIfUnchanged {
        site: SiteId,
        name: String,
        rules: WebhookRules,
        secret: SecretBytes,
        before: Option<Box<WebhookRules>>,
    },
}

/// Several changes of the cluster's settings, or of one site's.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub enum ConfigChange {
    Cluster(Vec<(String, Option<String>)>),
    Site(SiteId, Vec<SiteChange>),
}

/// Who changes an account. Their rights are checked when the change is applied.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Encode, Decode)]
pub enum ChangedBy {
    Operator,
    /// An API key of the site.
    Key,
    Agent(AgentId),
}

/// A change of an agent's account. Every change that affects who may log in ends all earlier logins.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub enum AccountChange {
    /// An argon2id hash in PHC form.
    Password(String),
    Role(AgentRole),
    /// A suspended agent cannot log in and gets no conversations.
    Suspended(bool),
    /// The account is removed permanently. Histories keep the name, and a new agent may use it.
    Removed,
    EndLogins,
    /// SHA-256 of a link through which the agent sets a password, and when the link expires, in milliseconds since
    /// 1970.
    Link {
        link: TokenHash,
        until_ms: u64,
    },
}

impl MetaCommand {
    /// The first served version with this command. It may be logged once that version is active in the cluster.
    pub fn version(&self) -> u16 {
        match self {
            MetaCommand::RecordForRestore {
                record: RestoreRecord::Amended { amendment: Amendment::Unmerged { .. }, .. },
            } => Feature::Claims.since(),
            MetaCommand::Bootstrap { .. }
            | MetaCommand::CreateJoinToken { .. }
            | MetaCommand::Join { .. }
            | MetaCommand::MoveNode { .. }
            | MetaCommand::AddReplica { .. }
            | MetaCommand::SetVoter { .. }
            | MetaCommand::RetireReplica { .. }
            | MetaCommand::AddSite { .. }
            | MetaCommand::AddAgent { .. }
            | MetaCommand::SetNodeState { .. }
            | MetaCommand::SetNodeDead { .. }
            | MetaCommand::SetNodeZone { .. }
            | MetaCommand::RetireExcess { .. }
            | MetaCommand::MoveReplica { .. }
            | MetaCommand::AddAuthority { .. }
            | MetaCommand::DropAuthorities
            | MetaCommand::SetNodeTrust { .. }
            | MetaCommand::SetNodeVersions { .. }
            | MetaCommand::Finalize { .. }
            | MetaCommand::CreateApiToken { .. }
            | MetaCommand::RevokeApiToken { .. }
            | MetaCommand::SetSetting { .. }
            | MetaCommand::BeginIdempotent { .. }
            | MetaCommand::EndIdempotent { .. }
            | MetaCommand::SetAgentRole { .. }
            | MetaCommand::PutWebhook { .. }
            | MetaCommand::SetWebhookSecret { .. }
            | MetaCommand::RemoveWebhook { .. }
            | MetaCommand::CreateApiKey { .. }
            | MetaCommand::RevokeApiKey { .. }
            | MetaCommand::ConfigureSite { .. }
            | MetaCommand::CreateAgent { .. }
            | MetaCommand::ChangeAccount { .. }
            | MetaCommand::RedeemPasswordLink { .. }
            | MetaCommand::SetOperatorPassword { .. }
            | MetaCommand::SetFounderToken { .. }
            | MetaCommand::RecordErasures { .. }
            | MetaCommand::PutConnector { .. }
            | MetaCommand::RemoveConnector { .. }
            | MetaCommand::PutAcme { .. }
            | MetaCommand::PutSignIn { .. }
            | MetaCommand::PutModuleChunk { .. }
            | MetaCommand::SetPluginModule { .. }
            | MetaCommand::PutConfig { .. }
            | MetaCommand::ChangeKeyring { .. }
            | MetaCommand::QueueAudit { .. }
            | MetaCommand::DequeueAudit { .. }
            | MetaCommand::RecordForRestore { .. }
            | MetaCommand::SwapConnector { .. }
            | MetaCommand::ChangeBackups { .. } => SERVED_MIN,
            MetaCommand::PutConnectorIfUnchanged { .. } | MetaCommand::PutWebhookIfUnchanged { .. } => {
                Feature::ConditionalUpdates.since()
            }
        }
    }
}

/// A change of a site's settings.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub enum SiteChange {
    /// Closed conversations are erased after this many days. 0 means never.
    Retention { days: u32 },
    /// Sets whether visitors must verify their identity.
    Identity { mode: IdentityMode },
    /// A key with which the site signs its visitors' identities; without a secret the key is revoked.
    /// A site has at most two.
    IdentityKey { name: String, secret: Option<SecretBytes> },
    /// Closed conversations are moved to the archive after this many days. 0 means never.
    Archive { days: u32 },
    /// Sets whether and how the site sends e-mails.
    Email { rules: EmailRules },
    /// Files are moved to the archive this many hours after they were attached to a message. `None` means never.
    ArchiveFiles { hours: Option<u32> },
    /// An agent's login expires after `idle_days` without use, and `age_days` after it was made. 0 means never.
    Logins { idle_days: u32, age_days: u32 },
    /// Sets the name that visitors see for an agent. Version 2.
    AgentName { agent: AgentId, name: Option<String> },
    /// Sets the picture that visitors see for an agent, by the first bytes of its hash. Version 2.
    AgentPicture { agent: AgentId, picture: Option<u64> },
    /// A closed site refuses everything from visitors, and no agent or key can log in. Version 2.
    Closed { closed: bool },
    /// Whether visitors stay logged in when the identity key that signed their proof is removed. Version 2.
    KeepLogins { keep: bool },
    /// Whether this kind of data expires. Version 5.
    Expiry { kind: ExpiryKind, on: bool },
    /// The size of the largest file that a visitor can upload, in MiB. Version 5.
    FileSize { mib: u32 },
    /// Replaces the names and contents of the site's WeChat verification files. Version 6.
    WechatFiles { files: Vec<(String, String)> },
}

/// Whether visitors of a site must verify their identity.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Encode, Decode)]
pub enum IdentityMode {
    /// Visitors may stay anonymous.
    #[default]
    Optional,
    /// Everything from visitors without a proof is refused.
    Required,
}

/// The role of an agent within a site. Each role includes the rights of those before it.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord, Encode, Decode)]
pub enum AgentRole {
    /// Can read the site's conversations, but is never assigned any.
    Viewer,
    /// Can be assigned conversations.
    #[default]
    Agent,
    /// Follows and takes over the conversations of others.
    Supervisor,
    /// Sets the rules of the site.
    Admin,
    /// Appoints admins.
    Owner,
}

/// The role of an admin API token. Roles are compared by their rights: each includes the rights of the lesser ones.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Encode, Decode)]
pub enum Role {
    /// Reads everything, including conversations.
    Viewer,
    /// Runs the cluster and its conversations.
    Operator,
    /// Does everything, including managing tokens.
    Admin,
    /// The lowest role. Can read the cluster's health, but no user content.
    Monitor,
}

impl Role {
    /// The rank by permissions. The stored numbers follow the order in which the roles were introduced instead.
    fn rank(self) -> u8 {
        match self {
            Role::Monitor => 0,
            Role::Viewer => 1,
            Role::Operator => 2,
            Role::Admin => 3,
        }
    }
}

impl PartialOrd for Role {
    fn partial_cmp(&self, other: &Role) -> Option<std::cmp::Ordering> {
        Some(self.cmp(other))
    }
}

impl Ord for Role {
    fn cmp(&self, other: &Role) -> std::cmp::Ordering {
        self.rank().cmp(&other.rank())
    }
}

/// The stored response that is returned when a write is retried.
/// The body is missing when it held a secret, because secrets are shown only once.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub struct IdempotentResponse {
    pub status: u16,
    pub body: Option<String>,
}

/// The state of an idempotency key when a write begins.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub enum IdempotencyState {
    /// The key is new: continue with the write.
    New,
    /// Another request with this key is in progress.
    InProgress,
    /// The key was used for a different request.
    RequestMismatch,
    Completed(IdempotentResponse),
}

crate::frozen!(MetaBatch = 3,);
