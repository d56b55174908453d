//! The stored rows of the meta group's state.
//! Invariant: the layout of a row never changes under its tag.

use crate::config::SHARDS_MAX;
use crate::raft::Halt;
use crate::tls::Authority;
use bincode::{Decode, Encode};
use proto::ids::{NodeId, ShardId, SiteId};
use proto::log::command::{
    AgentRole, IdempotentResponse, IdentityMode, NodeAddress, NodeState, Role, SecretBytes, TokenHash,
};
use proto::model::audit::AuditAction;
use proto::model::backup::BackupPlan;
use proto::model::email::EmailRules;
use proto::model::webhook::WebhookRules;
use proto::version::Versions;

/// The cluster's own row: its ID, credentials, version, and the next free numbers.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub struct ClusterRow {
    pub cluster: u128,
    pub shards: u32,
    pub admin_token: TokenHash,
    /// argon2id hash in PHC form.
    pub admin_password: String,
    pub next_node: u32,
    pub next_replica: u32,
    pub next_site: u32,
    pub next_agent: u64,
    pub next_webhook: u64,
    /// The active format version of commands and rows.
    pub version: u16,
}

impl ClusterRow {
    /// Refuses impossibly high numbers, which would cause overflows or endless loops.
    pub(super) fn checked(self) -> Result<ClusterRow, Halt> {
        let numbers = [self.next_node, self.next_replica, self.next_site];
        let is_in_range =
            numbers.into_iter().all(|next| next <= NUMBER_MAX) && self.next_agent.max(self.next_webhook) <= AGENT_MAX;
        match is_in_range && self.shards <= SHARDS_MAX && self.version < u16::MAX {
            true => Ok(self),
            false => Err(Halt("the cluster row contains out-of-range numbers".into())),
        }
    }
}

/// Upper limit for numbers of nodes, replicas and sites. A machine that joined every second would need 68 years to
/// reach it.
pub(super) const NUMBER_MAX: u32 = 1 << 31;
/// Upper limit for numbers of agents and webhooks.
pub(super) const AGENT_MAX: u64 = 1 << 62;

/// A node as version 1 stored it: always active, alive and without a zone.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub struct NodeRowV1 {
    pub address: NodeAddress,
}

#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub struct NodeRow {
    pub address: NodeAddress,
    pub state: NodeState,
    /// The meta leader has not reached this node for a long time.
    pub dead: bool,
    /// Empty: unknown.
    pub zone: String,
}

impl From<NodeRowV1> for NodeRow {
    fn from(row: NodeRowV1) -> Self {
        NodeRow::new(row.address)
    }
}

impl NodeRow {
    pub fn new(address: NodeAddress) -> Self {
        NodeRow { address, state: NodeState::Active, dead: false, zone: String::new() }
    }

    /// Whether new replicas may be placed on this node, and leaders on its replicas.
    pub fn is_placeable(&self) -> bool {
        self.state == NodeState::Active && !self.dead
    }

    /// Whether replicas on this node can stay, without being replaced.
    pub fn can_keep_replicas(&self) -> bool {
        matches!(self.state, NodeState::Active | NodeState::Draining) && !self.dead
    }
}

/// A replica as version 1 stored it: it never moves.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub struct ReplicaRowV1 {
    pub shard: ShardId,
    pub node: NodeId,
    pub founder: bool,
    pub retired: bool,
}

#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub struct ReplicaRow {
    pub shard: ShardId,
    pub node: NodeId,
    /// The first replica of its group, which initialises it.
    pub founder: bool,
    /// The replica lost its log or was removed. It never votes again.
    pub retired: bool,
    /// Another replica will take its place.
    pub leaving: bool,
}

impl From<ReplicaRowV1> for ReplicaRow {
    fn from(row: ReplicaRowV1) -> Self {
        let ReplicaRowV1 { shard, node, founder, retired } = row;
        ReplicaRow { shard, node, founder, retired, leaving: false }
    }
}

#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub struct TokenRow {
    pub expires_ms: u64,
    /// The join request that used the token, and the node that it created.
    pub spent: Option<(u128, NodeId)>,
}

#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub struct SiteRow {
    pub name: String,
}

#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub struct AgentRow {
    pub site: SiteId,
    pub name: String,
    /// argon2id hash in PHC form.
    pub password: String,
    pub role: AgentRole,
}

/// The part of an agent's account that was added in version 2.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Encode, Decode)]
pub struct AccountRow {
    /// Incremented to end all existing logins.
    pub generation: u32,
    /// A suspended agent cannot log in and gets no conversations.
    pub suspended: bool,
    /// Removed permanently.
    pub removed: bool,
    /// A link with which the person can set a password, and until when it is valid, in milliseconds since 1970.
    pub link: Option<(TokenHash, u64)>,
}

/// See [`crate::tls::Authority`].
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub struct AuthorityRow {
    pub certificate: Vec<u8>,
    pub key: SecretBytes,
}

impl AuthorityRow {
    pub fn authority(&self) -> Authority {
        Authority { certificate: self.certificate.clone(), key: self.key.0.clone() }
    }
}

/// A node's certificate authorities, by number: the newest one that it trusts, and the one that signed its certificate.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Encode, Decode)]
pub struct TrustRow {
    pub trusted_authority: u32,
    pub issuing_authority: u32,
}

/// The versions that a node's build supports.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Encode, Decode)]
pub struct VersionsRow {
    pub versions: Versions,
}

/// The history of a cluster that was recovered or restored. Other clusters have no such row.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub struct LineageRow {
    /// The ID with which the cluster was founded. Operators use it as the cluster's name, also after recoveries and
    /// restores.
    pub name: u128,
    /// The previous IDs of the cluster, oldest first.
    pub before: Vec<u128>,
    /// When it was last recovered or restored, in milliseconds since 1970.
    pub at_ms: u64,
    /// True when restored from a backup, false when recovered from the remaining data directories.
    pub restored: bool,
}

/// A token for the admin API.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub struct ApiTokenRow {
    pub name: String,
    pub role: Role,
    pub created_ms: u64,
    /// `None`: valid until it is revoked.
    pub expires_ms: Option<u64>,
}

/// The state of the founder's token. A cluster of version 1 has no such row.
#[derive(Debug, Clone, Default, PartialEq, Eq, Encode, Decode)]
pub struct FounderRow {
    /// The node whose data directory contains the token, or `None` if an operator has replaced the token.
    pub node: Option<NodeId>,
    /// Replaced tokens, oldest first.
    pub void: Vec<TokenHash>,
}

/// An audit entry that waits for the shard of its chain.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub struct QueuedAuditRow {
    /// When the entry was queued, in milliseconds since 1970.
    pub at_ms: u64,
    pub act: AuditAction,
}

/// The locations of the cluster's backups, each with the node that last made one there. Since version 5.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub struct BackupLocationsRow {
    pub locations: Vec<(String, NodeId)>,
}

/// The backup schedule and the last results. Times are in milliseconds since 1970. Since version 6.
#[derive(Debug, Clone, Default, PartialEq, Eq, Encode, Decode)]
pub struct BackupsRow {
    pub plan: Option<BackupPlan>,
    /// When the next scheduled backup is due.
    pub next_ms: u64,
    /// When the plan last changed, or one of its backups was verified.
    pub on_time_ms: u64,
    /// The number of scheduled backups that have failed in a row.
    pub failures: u32,
    /// The ID of the scheduled backup that is running, and its node.
    pub running: Option<(String, NodeId)>,
    /// The location of the current or last plan.
    pub location: String,
    /// The backups that the schedule has started there and not pruned, oldest first, each with whether it was verified.
    pub owned: Vec<(String, bool)>,
    pub last_success: Option<BackupResult>,
    pub last_failure: Option<BackupResult>,
}

/// How a scheduled or manual backup ended.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub struct BackupResult {
    pub id: String,
    pub location: String,
    /// Milliseconds since 1970.
    pub at_ms: u64,
    pub error: Option<String>,
}

/// A visitor who was signed out or blocked. Times are in milliseconds since 1970, and 0 means never. Since version 5.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Encode, Decode)]
pub struct VisitorAccessRow {
    /// The time of the last change.
    pub at_ms: u64,
    pub signed_out_ms: u64,
    pub blocked_until_ms: u64,
}

/// The time at which a session or a site was erased, a session was amended, a site's keys were replaced, or an audit
/// chain was pruned.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Encode, Decode)]
pub struct ErasureRow {
    /// Milliseconds since 1970.
    pub at_ms: u64,
}

/// A setting that an operator changed.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub struct SettingRow {
    pub value: String,
}

/// A key with which another system uses a site's API.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub struct ApiKeyRow {
    pub site: SiteId,
    pub name: String,
    pub scopes: Vec<String>,
    pub created_ms: u64,
    /// `None`: valid until it is revoked.
    pub expires_ms: Option<u64>,
}

/// Settings of a site.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Encode, Decode)]
pub struct SiteConfigRow {
    /// Events of closed conversations are erased after this many days; 0: never.
    pub retention_days: u32,
    pub identity: IdentityMode,
    /// Events of closed conversations are moved to the archive after this many days; 0: never.
    pub archive_days: u32,
    /// Files are moved to the archive this many hours after they were sent in a message; `None`: never.
    pub archive_files_hours: Option<u32>,
}

/// The site settings that were added in version 2.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Encode, Decode)]
pub struct SiteRulesRow {
    /// `None`: the default.
    pub logins: Option<LoginRules>,
    /// When retention was last shortened, in milliseconds since 1970, and the previous number of days. 0 means forever.
    pub retention_cut: Option<(u64, u32)>,
    /// A closed site accepts nothing from visitors, and no logins or requests of its agents and API keys.
    pub closed: bool,
    /// Visitors stay logged in when the key that signed their identity is removed.
    pub keeps_logins: bool,
}

/// The data besides events that a site lets expire. Added in version 5.
#[derive(Debug, Clone, Default, PartialEq, Eq, Encode, Decode)]
pub struct SiteExpiryRow {
    /// Each kind with the time when it was turned on, in milliseconds since 1970.
    pub kinds: Vec<(proto::model::expiry::ExpiryKind, u64)>,
}

/// A site's limit on the files of its visitors. Added in version 5.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Encode, Decode)]
pub struct SiteFilesRow {
    /// The size of the largest file, in MiB.
    pub mib_max: u32,
}

/// The files with which WeChat verifies that a site may use the cluster's domain. Added in version 6.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub struct WechatFilesRow {
    /// The name and the content of each file.
    pub files: Vec<(String, String)>,
}

/// How many days an agent's login is valid. 0 means forever.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Encode, Decode)]
pub struct LoginRules {
    /// Days without use.
    pub idle_days: u32,
    pub age_days: u32,
}

impl Default for LoginRules {
    fn default() -> Self {
        LoginRules { idle_days: 30, age_days: 365 }
    }
}

/// Whether and how a site sends emails.
#[derive(Debug, Clone, Default, PartialEq, Eq, Encode, Decode)]
pub struct SiteEmailRow {
    pub rules: EmailRules,
}

/// The keys with which a site signs the identity of its visitors, by name.
#[derive(Debug, Clone, Default, PartialEq, Eq, Encode, Decode)]
pub struct IdentityKeysRow {
    pub keys: Vec<(String, SecretBytes)>,
}

/// A webhook: a URL that receives a site's events.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub struct WebhookRow {
    pub site: SiteId,
    pub name: String,
    pub rules: WebhookRules,
}

/// The secret that signs the deliveries of a webhook.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub struct WebhookSecretRow {
    pub secret: SecretBytes,
    /// The previous secret, and the time until which deliveries are also signed with it, in milliseconds since 1970.
    pub before: Option<(SecretBytes, u64)>,
}

/// A bot or an external service of a site. Since version 4.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub struct ConnectorRow {
    /// JSON.
    pub settings: String,
}

/// The key with which a connector calls its service. Since version 4.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub struct ConnectorSecretRow {
    pub secret: SecretBytes,
}

/// The module of a plug-in, whose settings are those of a connector. Since version 4.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Encode, Decode)]
pub struct PluginRow {
    /// Shards track the plug-in's events under this number, as for a webhook.
    pub id: proto::ids::WebhookId,
    /// The module's SHA-256.
    pub module: TokenHash,
    pub bytes: u32,
    pub uploaded_ms: u64,
}

/// A chunk of a WebAssembly module. Since version 4.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub struct ModuleChunkRow {
    pub stored_ms: u64,
    pub bytes: SecretBytes,
}

/// Counts the changes of the cluster's settings, or of one site's. Since version 4.
#[derive(Debug, Clone, Default, PartialEq, Eq, Encode, Decode)]
pub struct RevisionRow {
    pub revision: u64,
    /// The last `PutConfig` requests that were applied, oldest first.
    pub requests: Vec<u128>,
}

/// The cluster's account, order and certificate at an ACME certificate authority. Since version 4.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub struct AcmeRow {
    /// Counts the changes, from 1.
    pub revision: u64,
    /// JSON.
    pub state: SecretBytes,
}

/// The profile that visitors see for an agent.
#[derive(Debug, Clone, Default, PartialEq, Eq, Encode, Decode)]
pub struct AgentProfileRow {
    pub name: Option<String>,
    /// The first bytes of the picture's hash, so that a new picture has a new URL.
    pub picture: Option<u64>,
}

/// A write with an idempotency key, which may be repeated.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub struct IdempotencyRow {
    /// Hash of method, path and body.
    pub request: TokenHash,
    pub holder: u128,
    pub at_ms: u64,
    /// `None`: the request is still being processed.
    pub answer: Option<IdempotentResponse>,
}

proto::frozen!(
    ClusterRow = 60,
    NodeRowV1 = 61,
    ReplicaRowV1 = 62,
    TokenRow = 63,
    SiteRow = 64,
    AgentRow = 65,
    NodeRow = 66,
    ReplicaRow = 67,
    AuthorityRow = 68,
    TrustRow = 69,
    VersionsRow = 72,
    LineageRow = 90,
    ApiTokenRow = 100,
    SettingRow = 101,
    IdempotencyRow = 102,
    WebhookRow = 104,
    WebhookSecretRow = 105,
    ApiKeyRow = 106,
    SiteConfigRow = 128,
    IdentityKeysRow = 129,
    SiteEmailRow = 148,
    AccountRow = 152,
    SiteRulesRow = 153,
    FounderRow = 160,
    ErasureRow = 161,
    AgentProfileRow = 170,
    SiteExpiryRow = 185,
    SiteFilesRow = 239,
    WechatFilesRow = 235,
    ConnectorRow = 193,
    ConnectorSecretRow = 194,
    AcmeRow = 220,
    PluginRow = 224,
    ModuleChunkRow = 225,
    RevisionRow = 226,
    BackupLocationsRow = 236,
    VisitorAccessRow = 237,
    BackupsRow = 238,
    QueuedAuditRow = 229
);
