//! Samples and arbitrary commands of the meta group. Invariant: every variant and every field can occur.

use super::arbitrary::*;
use super::samples::{self, AGENT, HASH, NODE, NOW_MS, SESSION, SITE};
use super::{accounts, bots, webhooks};
use proptest::collection::vec;
use proptest::option;
use proptest::prelude::*;
use proto::ids::{ReplicaId, ShardId};
use proto::log::command::*;
use proto::model::restore_record::{Amendment, RestoreRecord};
use proto::model::sign_in::{SignInOwner, SignInRow};
use proto::version::Versions;

pub fn cluster_commands() -> Vec<(&'static str, MetaCommand)> {
    let (token, password, replica) = (HASH, String::from("$argon2id$"), ReplicaId(12));
    let (cluster, admin_password) = (u128::MAX, password.clone());
    let (site, name) = (String::from("demo"), String::from("ada"));
    let bootstrap =
        MetaCommand::Bootstrap { cluster, shards: 6, address: samples::address(), admin_token: token, admin_password };
    vec![
        ("bootstrap", bootstrap),
        ("create join token", MetaCommand::CreateJoinToken { token, expires_ms: NOW_MS }),
        ("join", MetaCommand::Join { token, request: 1 << 100, address: samples::address() }),
        ("move node", MetaCommand::MoveNode { node: NODE, address: samples::address() }),
        ("add replica", MetaCommand::AddReplica { shard: ShardId(6), node: NODE }),
        ("set voter", MetaCommand::SetVoter { replica }),
        ("retire replica", MetaCommand::RetireReplica { replica }),
        ("add site", MetaCommand::AddSite { name: "demo".into() }),
        ("add agent", MetaCommand::AddAgent { site, name, password }),
        ("set node state", MetaCommand::SetNodeState { node: NODE, state: NodeState::Leaving }),
        ("set node dead", MetaCommand::SetNodeDead { node: NODE, dead: true }),
        ("set node zone", MetaCommand::SetNodeZone { node: NODE, zone: "rack 2".into() }),
        ("retire excess", MetaCommand::RetireExcess { replica }),
        ("move replica", MetaCommand::MoveReplica { replica, to: NODE }),
        ("add authority", MetaCommand::AddAuthority { certificate: vec![0x30, 1], key: SecretBytes(vec![0x30, 2]) }),
        ("drop authorities", MetaCommand::DropAuthorities),
        ("set node trust", MetaCommand::SetNodeTrust { node: NODE, trusted_authority: 2, issuing_authority: 300 }),
        ("set node versions", MetaCommand::SetNodeVersions { node: NODE, versions: Versions { min: 1, max: 300 } }),
        ("finalize", MetaCommand::Finalize { version: 300 }),
        ("create api token", accounts::create_api_token()),
        ("revoke api token", MetaCommand::RevokeApiToken { name: "ci".into() }),
        ("set setting", MetaCommand::SetSetting { name: "drain_over_s".into(), value: Some("9".into()) }),
        ("begin once", MetaCommand::BeginIdempotent { key: HASH, request: [0xcd; 32], holder: 1 << 100 }),
        (
            "end once",
            MetaCommand::EndIdempotent { key: HASH, holder: 1 << 100, answer: Some(samples::idempotent_response()) },
        ),
        ("set agent role", MetaCommand::SetAgentRole { agent: AGENT, role: AgentRole::Supervisor }),
    ]
}

/// One of each command that came with version 2.
pub fn samples() -> Vec<(&'static str, MetaCommand)> {
    vec![
        ("set operator password", MetaCommand::SetOperatorPassword { password: "$argon2id$".into() }),
        ("set founder token", MetaCommand::SetFounderToken { token: HASH }),
        ("note erased", MetaCommand::RecordErasures { sessions: vec![SESSION] }),
        ("close site", MetaCommand::ConfigureSite { site: SITE, change: SiteChange::Closed { closed: true } }),
        ("keep logins", MetaCommand::ConfigureSite { site: SITE, change: SiteChange::KeepLogins { keep: true } }),
    ]
}

pub fn restore_samples() -> Vec<(&'static str, MetaCommand)> {
    let amended = |amendment| RestoreRecord::Amended { session: SESSION, amendment };
    let records = [
        ("backup location", RestoreRecord::Location { location: "/backups".into(), node: NODE }),
        ("forget backup location", RestoreRecord::ForgetLocation { location: "/backups".into() }),
        ("site erased", RestoreRecord::SiteErased { site: SITE }),
        ("visitor signed out", RestoreRecord::SignedOut { session: SESSION }),
        ("visitor blocked", RestoreRecord::Blocked { session: SESSION, until_ms: NOW_MS }),
        ("erased under seal", RestoreRecord::Erased { sessions: vec![SESSION], sealed_ms: NOW_MS }),
        ("audit pruned", RestoreRecord::AuditPruned { site: SITE }),
        ("message recalled", amended(Amendment::Recalled { seq: 7, sent_ms: NOW_MS })),
        ("message edited", amended(Amendment::Edited { seq: 7, sent_ms: NOW_MS })),
        ("visitor merged", amended(Amendment::Merged { into: SESSION })),
    ];
    records.map(|(name, record)| (name, MetaCommand::RecordForRestore { record })).into()
}

fn agent_role() -> impl Strategy<Value = AgentRole> {
    use AgentRole::{Admin, Agent, Owner, Supervisor, Viewer};
    prop::sample::select(vec![Viewer, Agent, Supervisor, Admin, Owner])
}

/// Version 6.
pub fn backup_samples() -> Vec<(&'static str, MetaCommand)> {
    use proto::model::backup::{BackupChange, BackupPlan};
    let plan = Some(BackupPlan { location: "/b".into(), every_s: 60, keep: 7 });
    let changes = [
        ("backup plan", BackupChange::Plan { plan }),
        (
            "backup started",
            BackupChange::Started { id: "a".into(), location: "/b".into(), node: proto::ids::NodeId(3) },
        ),
        ("backup verified", BackupChange::Verified { id: "a".into() }),
        ("backup finished", BackupChange::Finished { id: "a".into(), deleted: vec!["c".into()], error: None }),
        ("manual backup", BackupChange::Manual { id: "a".into(), location: "/b".into(), error: Some("e".into()) }),
    ];
    changes.map(|(name, change)| (name, MetaCommand::ChangeBackups { change })).into()
}

fn node_state() -> impl Strategy<Value = NodeState> {
    prop_oneof![Just(NodeState::Active), Just(NodeState::Draining), Just(NodeState::Leaving), Just(NodeState::Removed)]
}

pub fn meta_command() -> impl Strategy<Value = MetaCommand> {
    let bootstrap = (any::<(u128, u32)>(), address(), token(), text());
    prop_oneof![
        bootstrap.prop_map(|((cluster, shards), address, admin_token, admin_password)| {
            MetaCommand::Bootstrap { cluster, shards, address, admin_token, admin_password }
        }),
        (token(), any::<u64>()).prop_map(|(token, expires_ms)| MetaCommand::CreateJoinToken { token, expires_ms }),
        (token(), any::<u128>(), address()).prop_map(|(token, request, address)| MetaCommand::Join {
            token,
            request,
            address
        }),
        (node(), address()).prop_map(|(node, address)| MetaCommand::MoveNode { node, address }),
        (shard(), node()).prop_map(|(shard, node)| MetaCommand::AddReplica { shard, node }),
        replica().prop_map(|replica| MetaCommand::SetVoter { replica }),
        replica().prop_map(|replica| MetaCommand::RetireReplica { replica }),
        text().prop_map(|name| MetaCommand::AddSite { name }),
        (word(), word(), text()).prop_map(|(site, name, password)| MetaCommand::AddAgent { site, name, password }),
        (node(), node_state()).prop_map(|(node, state)| MetaCommand::SetNodeState { node, state }),
        (node(), any::<bool>()).prop_map(|(node, dead)| MetaCommand::SetNodeDead { node, dead }),
        (node(), text()).prop_map(|(node, zone)| MetaCommand::SetNodeZone { node, zone }),
        replica().prop_map(|replica| MetaCommand::RetireExcess { replica }),
        (replica(), node()).prop_map(|(replica, to)| MetaCommand::MoveReplica { replica, to }),
        (bytes(), bytes())
            .prop_map(|(certificate, key)| { MetaCommand::AddAuthority { certificate, key: SecretBytes(key) } }),
        Just(MetaCommand::DropAuthorities),
        (node(), any::<(u16, u16)>())
            .prop_map(|(node, (min, max))| { MetaCommand::SetNodeVersions { node, versions: Versions { min, max } } }),
        any::<u16>().prop_map(|version| MetaCommand::Finalize { version }),
        (node(), any::<(u32, u32)>()).prop_map(|(node, (trusted_authority, issuing_authority))| {
            MetaCommand::SetNodeTrust { node, trusted_authority, issuing_authority }
        }),
        (token(), word(), role(), option::of(any::<u64>())).prop_map(|(token, name, role, expires_ms)| {
            MetaCommand::CreateApiToken { token, name, role, expires_ms }
        }),
        word().prop_map(|name| MetaCommand::RevokeApiToken { name }),
        (word(), option::of(text())).prop_map(|(name, value)| MetaCommand::SetSetting { name, value }),
        (token(), token(), any::<u128>()).prop_map(|(key, request, holder)| MetaCommand::BeginIdempotent {
            key,
            request,
            holder
        }),
        webhooks::meta_command(),
        accounts::meta_command(),
        bots::meta_command(),
        (any::<u64>(), bytes().prop_map(SecretBytes))
            .prop_map(|(revision, state)| MetaCommand::PutAcme { revision, state }),
        (agent(), any::<u64>(), token(), text(), bytes()).prop_map(|(agent, revision, writer, record, secret)| {
            let row = SignInRow { revision, writer, identity: Some(writer), record };
            MetaCommand::PutSignIn { owner: SignInOwner::Agent(agent), row, secret: SecretBytes(secret) }
        }),
        proptest::sample::select(super::end_to_end::meta_samples()).prop_map(|(_, command)| command),
        proptest::sample::select([super::audit::meta_samples(), restore_samples(), backup_samples()].concat())
            .prop_map(|(_, command)| command),
        proptest::sample::select(super::extensions::meta_samples()).prop_map(|(_, command)| command),
        text().prop_map(|password| MetaCommand::SetOperatorPassword { password }),
        token().prop_map(|token| MetaCommand::SetFounderToken { token }),
        vec(session(), 0..4).prop_map(|sessions| MetaCommand::RecordErasures { sessions }),
        (agent(), agent_role()).prop_map(|(agent, role)| MetaCommand::SetAgentRole { agent, role }),
        (token(), any::<u128>(), option::of(idempotent_response()))
            .prop_map(|(key, holder, answer)| MetaCommand::EndIdempotent { key, holder, answer }),
    ]
}

fn role() -> impl Strategy<Value = Role> {
    prop_oneof![Just(Role::Viewer), Just(Role::Operator), Just(Role::Admin), Just(Role::Monitor)]
}

fn idempotent_response() -> impl Strategy<Value = IdempotentResponse> {
    (any::<u16>(), option::of(text())).prop_map(|(status, body)| IdempotentResponse { status, body })
}

pub fn idempotency_state() -> impl Strategy<Value = IdempotencyState> {
    prop_oneof![
        Just(IdempotencyState::New),
        Just(IdempotencyState::InProgress),
        Just(IdempotencyState::RequestMismatch),
        idempotent_response().prop_map(IdempotencyState::Completed),
    ]
}

pub fn wechat_samples() -> Vec<(&'static str, MetaCommand)> {
    let change = SiteChange::WechatFiles { files: vec![("a".into(), "b".into())] };
    vec![("wechat files", MetaCommand::ConfigureSite { site: SITE, change })]
}

pub fn meta_batch() -> impl Strategy<Value = MetaBatch> {
    (any::<u64>(), vec(meta_command(), 0..6)).prop_map(|(now_ms, commands)| MetaBatch { now_ms, commands })
}

pub fn unmerge_sample() -> (&'static str, MetaCommand) {
    let record = RestoreRecord::Amended { session: SESSION, amendment: Amendment::Unmerged { from: SESSION } };
    ("visitor unmerged", MetaCommand::RecordForRestore { record })
}
