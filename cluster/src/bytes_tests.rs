//! Tests that stored rows and sent frames keep their encoding, and that invalid bytes are refused.

#[path = "../../proto/tests/bytes/golden.rs"]
mod golden;

use crate::meta::{
    AccountRow, AcmeRow, AgentProfileRow, AgentRow, ApiKeyRow, ApiTokenRow, AuthorityRow, ClusterRow, ConnectorRow,
    ConnectorSecretRow, ErasureRow, FounderRow, IdempotencyRow, IdentityKeysRow, LineageRow, LoginRules,
    ModuleChunkRow, NodeRow, NodeRowV1, PluginRow, QueuedAuditRow, ReplicaRow, ReplicaRowV1, RevisionRow, SettingRow,
    SiteConfigRow, SiteEmailRow, SiteRow, SiteRulesRow, TokenRow, TrustRow, VersionsRow, WebhookRow, WebhookSecretRow,
};
use crate::node::Identity;
use crate::raft::types::{Data, Entry, TypeConfig, from_log, log_id, membership, to_log, vote};
use crate::raft::wire::{get_append, put_append};
use crate::tls::{Authority, Credentials};
use crate::transport::frame::{MessageKind, messages, put_message};
use bytes::Bytes;
use openraft::EntryPayload;
use openraft::raft::AppendEntriesRequest;
use proptest::collection::vec;
use proptest::prelude::*;
use proto::codec::{CodecError, Frozen, decode, encode};
use proto::ids::{NodeId, ReplicaId, ShardId, SiteId};
use proto::log::command::{
    AgentRole, Batch, Command, IdempotentResponse, IdentityMode, NodeAddress, NodeState, Role, SecretBytes,
};
use proto::model::email::EmailRules;
use proto::model::webhook::WebhookRules;
use proto::peer::{LogPoint, MembershipRow, VoteRow};
use proto::version::Versions;
use std::fmt::Debug;

fn address() -> NodeAddress {
    NodeAddress { peer: "n3:7001".into(), client: "n3:7000".into(), admin: "n3:7002".into() }
}

fn assert_round_trip<T: Frozen + PartialEq + Debug>(value: &T, offset: usize) {
    let bytes = encode(value);
    assert_eq!(decode::<T>(&bytes).as_ref(), Ok(value));
    assert!(decode::<T>(&bytes[..offset % bytes.len()]).is_err());
    assert_eq!(decode::<T>(&[&bytes[..], &[0]].concat()), Err(CodecError::LeftOver(1)));
    let mut flipped = bytes;
    let at = offset % flipped.len();
    flipped[at] ^= 1 << (offset % 8);
    // Another value or an error are both fine; a panic fails the test.
    let _ = decode::<T>(&flipped);
}

fn assert_golden<T: Frozen + PartialEq + Debug>(name: &str, values: Vec<(&'static str, T)>) {
    for (_, value) in &values {
        (0..200).for_each(|offset| assert_round_trip(value, offset));
    }
    let samples: Vec<_> = values.iter().map(|(name, value)| (*name, encode(value))).collect();
    golden::check(&format!("{:03}-{name}.txt", T::TAG), &samples);
}

#[test]
fn meta_rows_match_their_golden_bytes() {
    let cluster = ClusterRow {
        cluster: u128::MAX,
        shards: 6,
        admin_token: [0xab; 32],
        admin_password: "$argon2id$".into(),
        next_node: 4,
        next_replica: 300,
        next_site: 2,
        next_agent: 70_000,
        next_webhook: 300,
        version: 1,
    };
    let replica = ReplicaRowV1 { shard: ShardId(6), node: NodeId(3), founder: false, retired: true };
    let open = TokenRow { expires_ms: 1_763_700_000_000, spent: None };
    let spent = TokenRow { spent: Some((1 << 100, NodeId(3))), ..open.clone() };
    assert_golden("cluster-row", vec![("cluster", cluster)]);
    assert_golden("node-row", vec![("node", NodeRowV1 { address: address() })]);
    let node = NodeRow { state: NodeState::Leaving, dead: true, zone: "rack 2".into(), ..NodeRow::new(address()) };
    assert_golden("node-state-row", vec![("active", NodeRow::new(address())), ("leaving", node)]);
    let moving = ReplicaRow { retired: false, leaving: true, ..replica.clone().into() };
    assert_golden("replica-row", vec![("replica", replica)]);
    assert_golden("replica-move-row", vec![("moving", moving)]);
    assert_golden("token-row", vec![("open", open), ("spent", spent)]);
    let rules = WebhookRules {
        url: "https://a.example/hook".into(),
        kinds: vec!["message".into()],
        give_up_s: 86_400,
        on: true,
    };
    let key = ApiKeyRow {
        site: SiteId(1),
        name: "crm".into(),
        scopes: vec!["conversations:read".into()],
        created_ms: 1_763_700_000_000,
        expires_ms: None,
    };
    assert_golden("api-key-row", vec![("key", key)]);
    let identity = IdentityMode::Required;
    let config = SiteConfigRow { retention_days: 30, identity, archive_days: 7, archive_files_hours: Some(300) };
    assert_golden("site-config-row", vec![("config", config)]);
    let account =
        AccountRow { generation: 300, suspended: true, removed: false, link: Some(([7; 32], 1_763_700_000_000)) };
    assert_golden("account-row", vec![("account", account)]);
    let logins = Some(LoginRules { idle_days: 30, age_days: 365 });
    let site_rules =
        SiteRulesRow { logins, retention_cut: Some((1_763_700_000_000, 300)), closed: true, keeps_logins: false };
    assert_golden("site-rules-row", vec![("rules", site_rules)]);
    let kinds = proto::model::expiry::ExpiryKind::ALL.map(|kind| (kind, 1_763_700_000_000)).into();
    assert_golden("site-expiry-row", vec![("expiry", crate::meta::SiteExpiryRow { kinds })]);
    assert_golden("site-files-row", vec![("files", crate::meta::SiteFilesRow { mib_max: 25 })]);
    let files = vec![("a".into(), "b".into())];
    assert_golden("wechat-files-row", vec![("files", crate::meta::WechatFilesRow { files })]);
    let keys = IdentityKeysRow { keys: vec![("k1".into(), SecretBytes(vec![7; 3]))] };
    assert_golden("identity-keys-row", vec![("keys", keys)]);
    let email = EmailRules { on: true, missed_after_s: 600, forms_to: "a@b.example".into(), ..EmailRules::default() };
    assert_golden("site-email-row", vec![("site", SiteEmailRow { rules: email })]);
    let profile = AgentProfileRow { name: Some("Fern".into()), picture: Some(u64::MAX) };
    assert_golden("agent-profile-row", vec![("profile", profile)]);
    assert_golden("webhook-row", vec![("webhook", WebhookRow { site: SiteId(1), name: "crm".into(), rules })]);
    let secret = WebhookSecretRow { secret: SecretBytes(vec![7; 3]), before: None };
    let rotated = WebhookSecretRow { before: Some((SecretBytes(vec![6; 3]), 1_763_700_000_000)), ..secret.clone() };
    assert_golden("webhook-secret-row", vec![("first", secret), ("rotated", rotated)]);
    assert_golden("site-row", vec![("site", SiteRow { name: "demo".into() })]);
    let agent =
        AgentRow { site: SiteId(7), name: "ada".into(), password: "$argon2id$".into(), role: AgentRole::Supervisor };
    assert_golden("agent-account-row", vec![("agent", agent)]);
    let authority = AuthorityRow { certificate: vec![0x30, 1], key: SecretBytes(vec![0x30, 2]) };
    assert_golden("authority-row", vec![("authority", authority)]);
    assert_golden("versions-row", vec![("versions", VersionsRow { versions: Versions { min: 1, max: 300 } })]);
    assert_golden("trust-row", vec![("trust", TrustRow { trusted_authority: 300, issuing_authority: 1 })]);
    let lineage = LineageRow { name: u128::MAX, before: vec![u128::MAX, 7], at_ms: 1_763_700_000_000, restored: true };
    assert_golden("lineage-row", vec![("restored", lineage)]);
    assert_golden("erasure-row", vec![("erased", ErasureRow { at_ms: 1_763_700_000_000 })]);
    assert_golden("founder-row", vec![("founder", FounderRow { node: Some(NodeId(3)), void: vec![[0xab; 32]] })]);
}

#[test]
fn connector_rows_match_their_golden_bytes() {
    assert_golden("connector-row", vec![("connector", ConnectorRow { settings: r#"{"on":true}"#.into() })]);
    assert_golden("connector-secret-row", vec![("secret", ConnectorSecretRow { secret: SecretBytes(vec![7; 3]) })]);
}

#[test]
fn plugin_and_revision_rows_match_their_golden_bytes() {
    let plugin = PluginRow { id: proto::ids::WebhookId(3), module: [7; 32], bytes: 300, uploaded_ms: 70_000 };
    assert_golden("plugin-row", vec![("plugin", plugin)]);
    assert_golden(
        "module-chunk-row",
        vec![("chunk", ModuleChunkRow { stored_ms: 300, bytes: SecretBytes(vec![7; 3]) })],
    );
    assert_golden("revision-row", vec![("revision", RevisionRow { revision: 300, requests: vec![1 << 100] })]);
}

#[test]
fn queued_audit_row_matches_its_golden_bytes() {
    let act = crate::meta::audit_queue::tests::entry(1 << 100, proto::model::audit::AuditPhase::Begun);
    assert_golden("queued-audit-row", vec![("queued", QueuedAuditRow { at_ms: 1_763_700_000_000, act })]);
}

#[test]
fn restore_record_rows_match_their_golden_bytes() {
    let locations = crate::meta::BackupLocationsRow { locations: vec![("/backups".into(), NodeId(3))] };
    assert_golden("backup-locations-row", vec![("locations", locations)]);
    let visitor = crate::meta::VisitorAccessRow { at_ms: 300, signed_out_ms: 200, blocked_until_ms: 70_000 };
    assert_golden("visitor-access-row", vec![("visitor", visitor)]);
}

#[test]
fn backups_row_matches_its_golden_bytes() {
    let failure =
        crate::meta::BackupResult { id: "a".into(), location: "/b".into(), at_ms: 5, error: Some("e".into()) };
    let row = crate::meta::BackupsRow {
        plan: Some(proto::model::backup::BackupPlan { location: "/b".into(), every_s: 60, keep: 7 }),
        next_ms: 9,
        on_time_ms: 8,
        failures: 2,
        running: Some(("a".into(), NodeId(3))),
        location: "/b".into(),
        owned: vec![("a".into(), true)],
        last_success: None,
        last_failure: Some(failure),
    };
    assert_golden("backups-row", vec![("backups", row)]);
}

#[test]
fn acme_row_matches_its_golden_bytes() {
    assert_golden("acme-row", vec![("acme", AcmeRow { revision: 2, state: SecretBytes(b"{}".to_vec()) })]);
}

#[test]
fn keyring_row_matches_its_golden_bytes() {
    use proto::model::end_to_end::{AgentDevice, Approval, Binary, Keyring, KeyringRow, SiteKey, Suite};
    let one = |byte| Binary(vec![byte]);
    let keys = vec![SiteKey { number: 1, public_key: one(2), signature: one(3), recovery: one(4), previous: one(5) }];
    let approval = Some(Approval { number: 1, wrapped: one(6), signature: one(7) });
    let (agent, suite) = (proto::ids::AgentId(17), Some(Suite::Sm));
    let devices = vec![AgentDevice { device: 2, agent, name: "Laptop".into(), public_key: one(8), approval }];
    let keyring = Keyring { enabled: true, suite, signing_key: Some(one(9)), rotation_needed: false, keys, devices };
    let row = KeyringRow { keyring, last_device: 3 };
    assert_golden("keyring-row", vec![("keyring", row)]);
}

#[test]
fn sign_in_rows_match_their_golden_bytes() {
    use proto::model::sign_in::{SignInRow, SignInSecretRow};
    let row = SignInRow { revision: 2, writer: [1; 32], identity: Some([2; 32]), record: "{}".into() };
    assert_golden("sign-in-row", vec![("agent", row)]);
    assert_golden("sign-in-secret-row", vec![("secret", SignInSecretRow { secret: SecretBytes(vec![7; 3]) })]);
}

#[test]
fn admin_api_rows_match_their_golden_bytes() {
    let token =
        ApiTokenRow { name: "ci".into(), role: Role::Operator, created_ms: 1_763_700_000_000, expires_ms: None };
    let expires = ApiTokenRow { role: Role::Admin, expires_ms: Some(1_763_700_000_001), ..token.clone() };
    assert_golden("api-token-row", vec![("for ever", token), ("expires", expires)]);
    assert_golden("setting-row", vec![("setting", SettingRow { value: "9".into() })]);
    let in_progress = IdempotencyRow { request: [0xcd; 32], holder: 1 << 100, at_ms: 1_763_700_000_000, answer: None };
    let secret = IdempotencyRow { answer: Some(IdempotentResponse { status: 200, body: None }), ..in_progress.clone() };
    let answered = IdempotencyRow {
        answer: Some(IdempotentResponse { status: 422, body: Some("{}".into()) }),
        ..in_progress.clone()
    };
    assert_golden("once-row", vec![("held", in_progress), ("secret", secret), ("told", answered)]);
}

#[test]
fn node_identity_matches_its_golden_bytes() {
    let founder = Identity {
        cluster: u128::MAX,
        node: NodeId(1),
        shards: 6,
        meta_replica: Some(ReplicaId(1)),
        founder: true,
        incarnation: 300,
        peers: vec![(NodeId(3), address())],
    };
    let joined = Identity { meta_replica: None, founder: false, peers: Vec::new(), ..founder.clone() };
    assert_golden("identity", vec![("founder", founder), ("joined", joined)]);
}

#[test]
fn node_credentials_match_their_golden_bytes() {
    let authority = Some(Authority { certificate: vec![0x30, 4], key: vec![0x30, 5] });
    let (key, certificate, issuer) = (vec![0x30, 1], vec![0x30, 2], vec![0x30, 4]);
    let founder = Credentials { key, certificate, issuer, trusted: vec![vec![0x30, 4], vec![0x30, 6]], authority };
    let joined = Credentials { authority: None, ..founder.clone() };
    let names = ["founder", "joined"];
    let samples: Vec<_> = names.into_iter().zip([&founder, &joined].map(encode)).collect();
    golden::check("071-credentials.txt", &samples);
    assert!(decode::<Credentials>(&encode(&founder)).is_ok_and(|read| read == founder));
}

fn entries() -> Vec<Entry> {
    let at = |index| log_id(LogPoint { term: 4, index });
    let row = MembershipRow { configs: vec![vec![1, 2]], members: vec![(1, NodeId(1)), (2, NodeId(3))] };
    let batch = Batch { now_ms: 1, commands: vec![Command::OutboxAcked { to: ShardId(6), upto: 9 }] };
    vec![
        Entry { log_id: at(1), payload: EntryPayload::Blank },
        Entry { log_id: at(2), payload: EntryPayload::Membership(membership(&row).unwrap()) },
        Entry { log_id: at(3), payload: EntryPayload::Normal(Data(encode(&batch).into())) },
    ]
}

fn append_bytes() -> Vec<u8> {
    let mut out = Vec::new();
    let request: AppendEntriesRequest<TypeConfig> = AppendEntriesRequest {
        vote: vote(&VoteRow { term: 4, replica: 9, committed: true }),
        prev_log_id: Some(log_id(LogPoint { term: 3, index: 0 })),
        leader_commit: None,
        entries: entries(),
    };
    put_append(&request, &mut out);
    out
}

#[test]
fn log_entries_and_appends_match_their_golden_bytes() {
    let names = ["blank", "membership", "batch"];
    let bodies = entries().iter().map(|entry| to_log(entry).body.to_vec()).collect::<Vec<_>>();
    golden::check("log-entry.txt", &names.into_iter().zip(bodies).collect::<Vec<_>>());
    for entry in entries() {
        assert_eq!(format!("{:?}", from_log(to_log(&entry)).unwrap()), format!("{entry:?}"));
    }
    golden::check("wire-append.txt", &[("three entries", append_bytes())]);
    let read = get_append(append_bytes().into()).unwrap();
    assert_eq!(format!("{:?}", read.entries), format!("{:?}", entries()));
}

#[test]
fn link_messages_match_their_golden_bytes() {
    let kinds = [
        ("answer", MessageKind::Answer),
        ("append", MessageKind::Append),
        ("vote", MessageKind::Vote),
        ("pre-vote", MessageKind::PreVote),
        ("transfer", MessageKind::Transfer),
        ("lost", MessageKind::Lost),
        ("snapshot", MessageKind::Snapshot),
        ("shard call", MessageKind::ShardCall),
        ("shard reply", MessageKind::ShardReply),
        ("pushes", MessageKind::Pushes),
        ("meta call", MessageKind::MetaCall),
        ("leads", MessageKind::LeaderAnnouncement),
        ("cut", MessageKind::BackupCall),
        ("node call", MessageKind::NodeCall),
        ("incarnation", MessageKind::Incarnation),
    ];
    let message = |kind| {
        let mut out = Vec::new();
        put_message(&mut out, kind, 6, 70_000, |out| out.extend_from_slice(b"body"));
        out
    };
    let samples: Vec<_> = kinds.into_iter().map(|(name, kind)| (name, message(kind))).collect();
    golden::check("wire-message.txt", &samples);
    for ((_, bytes), (_, kind)) in samples.into_iter().zip(kinds) {
        assert_eq!(messages(bytes.into()).unwrap()[0].kind, kind);
    }
}

proptest! {
    #![proptest_config(ProptestConfig { failure_persistence: None, ..ProptestConfig::default() })]

    #[test]
    fn rows_round_trip(
        (cluster, shards, version, flag) in any::<(u128, u32, u16, bool)>(), admin_token: [u8; 32],
        (next_node, next_replica, next_site, next_agent) in any::<(u32, u32, u32, u64)>(),
        (name, password) in (".{0,40}", ".{0,40}"), peers in vec((any::<u32>(), ".{0,9}"), 0..5), offset: usize,
    ) {
        let node = NodeId(next_node);
        let address = |peer: String| NodeAddress { peer, client: name.clone(), admin: password.clone() };
        let admin_password = password.clone();
        assert_round_trip(&ClusterRow {
            cluster, shards, admin_token, admin_password, next_node, next_replica, next_site, next_agent,
            next_webhook: next_agent, version,
        }, offset);
        assert_round_trip(&NodeRowV1 { address: address(name.clone()) }, offset);
        let row = NodeRow::new(address(name.clone()));
        assert_round_trip(&NodeRow { state: NodeState::Draining, dead: flag, zone: name.clone(), ..row }, offset);
        let row = ReplicaRowV1 { shard: ShardId(shards), node, founder: flag, retired: !flag };
        assert_round_trip(&row, offset);
        assert_round_trip(&ReplicaRow { leaving: flag, ..row.into() }, offset);
        assert_round_trip(&TokenRow { expires_ms: next_agent, spent: flag.then_some((cluster, node)) }, offset);
        assert_round_trip(&SiteRow { name: name.clone() }, offset);
        let before = vec![cluster; usize::from(flag)];
        assert_round_trip(&LineageRow { name: cluster, before, at_ms: next_agent, restored: flag }, offset);
        let role = if flag { AgentRole::Viewer } else { AgentRole::Owner };
        let agent = AgentRow { site: SiteId(next_site), name: name.clone(), password: password.clone(), role };
        assert_round_trip(&agent, offset);
        let peers = peers.into_iter().map(|(id, peer)| (NodeId(id), address(peer))).collect();
        let meta_replica = flag.then_some(ReplicaId(next_replica));
        let identity = Identity { cluster, node, shards, meta_replica, founder: flag, incarnation: next_agent, peers };
        assert_round_trip(&identity, offset);
    }

    #[test]
    fn truncated_or_corrupt_append_does_not_panic(offset: usize, bit: usize, garbage in vec(any::<u8>(), 0..200)) {
        let whole = append_bytes();
        prop_assert!(get_append(Bytes::copy_from_slice(&whole[..offset % whole.len()])).is_err());
        let mut flipped = whole.clone();
        flipped[bit % whole.len()] ^= 1 << (bit % 8);
        let _ = get_append(flipped.into());
        let _ = get_append(garbage.clone().into());
        let _ = messages(garbage.into());
    }

    #[test]
    fn garbage_log_entry_does_not_panic(term: u64, index: u64, body in vec(any::<u8>(), 0..60)) {
        // The commands of a batch are decoded only when it is applied, so every body with the tag of a batch is
        // accepted as an entry.
        let _ = from_log(storage::LogEntry { index, term, body: body.into() });
    }
}
