//! Runs the meta group: the replicated state of nodes, replicas, tokens, sites, accounts and settings. It holds nothing
//! per session.
//! Invariant: replica IDs are never reused.

mod access;
mod accounts;
mod acme;
mod api_keys;
pub(crate) mod audit_queue;
mod backups;
mod connectors;
mod earlier;
mod erasures;
mod keyrings;
mod kinds;
mod machine;
mod missing_secrets;
mod names;
mod operators;
mod outgoing_ids;
mod plan;
mod plugins;
mod profiles;
mod promotion;
mod restore;
mod restore_records;
mod revisions;
mod rows;
mod sign_in;
mod site_config;
mod state;
mod stored;
mod trust;
mod versions;
mod webhooks;
mod wechat_files;

pub use access::{IDEMPOTENCY_BODY_BYTES_MAX, QUOTA_SETTING_PREFIX};
pub use audit_queue::prepend_queued_audit;
pub use backups::{BACKUP_RETRY_MS_MIN, check_backup_plan};
pub use kinds::{Kind as MetaRowKind, is_backed_up};
pub use machine::MetaMachine;
pub use outgoing_ids::OutgoingIds;
pub use plan::{
    GroupPlan, LEADER_ZONE, REPLICATION, majority_zone, missing_replicas, next_move, next_placements,
    preferred_leaders, replicas_on,
};
pub use plugins::MODULE_CHUNK_BYTES;
pub use profiles::DISPLAY_NAME_BYTES_MAX;
pub use restore::{NewClusterParams, RevokedCredentials};
pub use restore_records::BACKUP_LOCATIONS_MAX;
pub use revisions::{CLUSTER_SETTINGS, STALE_REVISION};
pub use rows::{
    AccountRow, AcmeRow, AgentProfileRow, AgentRow, ApiKeyRow, ApiTokenRow, AuthorityRow, ClusterRow, ConnectorRow,
    ConnectorSecretRow, ErasureRow, FounderRow, IdempotencyRow, IdentityKeysRow, LineageRow, LoginRules,
    ModuleChunkRow, NodeRow, NodeRowV1, PluginRow, QueuedAuditRow, ReplicaRow, ReplicaRowV1, RevisionRow, SettingRow,
    SiteConfigRow, SiteEmailRow, SiteExpiryRow, SiteFilesRow, SiteRow, SiteRulesRow, TokenRow, TrustRow, VersionsRow,
    WebhookRow, WebhookSecretRow,
};
pub use rows::{BackupLocationsRow, BackupResult, BackupsRow, VisitorAccessRow, WechatFilesRow};
pub use sign_in::SIGN_IN_CONFLICT;
pub use state::{MetaState, is_valid_name};
pub(crate) use versions::UPGRADED_AT;
pub use versions::{FINALIZE_AFTER, FINALIZE_AFTER_DEFAULT_S};
