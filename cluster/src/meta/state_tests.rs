//! Tests of the meta group's rules.

use super::super::rows::NodeRowV1;
use super::*;
use crate::meta::earlier::OldFeature;
use proto::codec;

pub(in crate::meta) fn address() -> NodeAddress {
    NodeAddress { peer: "h:1".into(), client: "h:2".into(), admin: "h:3".into() }
}

pub(in crate::meta) fn cluster() -> MetaState {
    let mut state = MetaState::default();
    let bootstrap = MetaCommand::Bootstrap {
        cluster: 5,
        shards: 6,
        address: address(),
        admin_token: [1; 32],
        admin_password: "x".into(),
    };
    assert_eq!(state.apply(1, bootstrap), MetaReply::Done);
    state
}

#[test]
fn new_cluster_has_one_replica_per_group_and_the_demo_site() {
    let state = cluster();
    assert_eq!(state.replicas.len(), 7);
    assert!(state.replicas.values().all(|row| row.founder && !row.retired));
    assert!(state.site_by_name("demo").is_some());
}

#[test]
fn site_lookup_ignores_case_but_log_commands_do_not() {
    let mut state = cluster();
    let site = |state: &MetaState, name: &str| state.site_by_name(name).map(|(site, _)| site);
    let demo = site(&state, "demo");
    assert_eq!((site(&state, "Demo"), site(&state, "demon")), (demo, None));
    let MetaReply::Site { site: other } = state.apply(1, MetaCommand::AddSite { name: "Demo".into() }) else {
        panic!("replaying an old log must still add this site");
    };
    assert_eq!((site(&state, "Demo"), site(&state, "demo")), (Some(other), demo));
}

#[test]
fn join_token_admits_one_machine_until_it_expires() {
    let mut state = cluster();
    let join = |request| MetaCommand::Join { token: [7; 32], request, address: address() };
    assert!(matches!(state.apply(10, join(1)), MetaReply::Refused { .. }));
    state.apply(10, MetaCommand::CreateJoinToken { token: [7; 32], expires_ms: 100 });
    assert!(matches!(state.apply(100, join(1)), MetaReply::Refused { .. }), "expired");
    assert_eq!(state.apply(50, join(1)), MetaReply::Node { node: NodeId(2), shards: 6 });
    assert_eq!(state.apply(150, join(1)), MetaReply::Node { node: NodeId(2), shards: 6 }, "a retry");
    assert!(matches!(state.apply(50, join(2)), MetaReply::Refused { .. }), "another machine cannot reuse the token");
}

#[test]
fn join_tokens_of_removed_nodes_do_not_count_toward_the_limit() {
    let mut state = cluster();
    let token = |number: usize| std::array::from_fn(|byte| (number >> (8 * (byte % 2))) as u8);
    let create = |number| MetaCommand::CreateJoinToken { token: token(number), expires_ms: 100 };
    let join = |number| MetaCommand::Join { token: token(number), request: 1, address: address() };
    for number in 0..TOKENS_MAX {
        state.apply(1, create(number));
        let MetaReply::Node { node, .. } = state.apply(1, join(number)) else { panic!("join {number} was refused") };
        if number > 0 {
            state.change_node(node, |row| row.state = NodeState::Removed);
        }
    }
    assert!(
        matches!(state.apply(1, create(TOKENS_MAX)), MetaReply::Refused { .. }),
        "older versions still count the tokens of removed nodes"
    );
    state.cluster.as_mut().unwrap().version = OldFeature::TokenCleanup.since();
    assert_eq!(state.apply(1, create(TOKENS_MAX)), MetaReply::Done);
    assert_eq!(state.apply(1, join(0)), MetaReply::Node { node: NodeId(2), shards: 6 }, "a member can retry");
    assert!(matches!(state.apply(1, join(1)), MetaReply::Refused { .. }), "a removed node cannot return");
}

#[test]
fn refusal_at_the_site_limit_states_the_limit() {
    let mut state = cluster();
    let mut replies = (0..SITES_MAX).map(|number| state.apply(1, MetaCommand::AddSite { name: format!("s{number}") }));
    let refusal = replies.find(|reply| matches!(reply, MetaReply::Refused { .. }));
    assert_eq!(refusal, Some(refused("the cluster has reached its limit of 10,000 sites")));
}

#[test]
fn replica_ids_are_never_used_twice() {
    let mut state = cluster();
    assert_eq!(
        state.apply(1, MetaCommand::AddReplica { shard: ShardId(1), node: NodeId(1) }),
        MetaReply::Replica { replica: ReplicaId(2) }
    );
    state.apply(1, MetaCommand::RetireReplica { replica: ReplicaId(2) });
    let again = state.apply(1, MetaCommand::AddReplica { shard: ShardId(1), node: NodeId(1) });
    assert_eq!(again, MetaReply::Replica { replica: ReplicaId(8) });
}

#[test]
fn state_reloads_from_its_rows() {
    let mut state = cluster();
    state.apply(1, MetaCommand::CreateJoinToken { token: [7; 32], expires_ms: 100 });
    state.apply(1, MetaCommand::AddAgent { site: "demo".into(), name: "li".into(), password: "p".into() });
    let mut copy = MetaState::default();
    for (key, value) in state.take_changes() {
        copy.load(&key, &value.expect("nothing was deleted")).expect("the state can load its own rows");
    }
    assert_eq!(format!("{state:?}"), format!("{copy:?}"));
}

#[test]
fn a_node_row_of_version_1_is_an_active_node() {
    let mut state = MetaState::default();
    let row = codec::encode(&NodeRowV1 { address: address() });
    state.load(&node_key(NodeId(2)), &row).expect("version 1 is known");
    assert_eq!(state.nodes[&NodeId(2)], NodeRow::new(address()));
}

/// Found by the fuzz target `meta_state`: a cluster with four billion shards was planned shard by shard, and IDs
/// overflowed.
#[test]
fn out_of_range_numbers_are_refused() {
    let (admin_token, admin_password) = ([1; 32], String::new());
    let mut state = MetaState::default();
    let bootstrap =
        MetaCommand::Bootstrap { cluster: 5, shards: u32::MAX, address: address(), admin_token, admin_password };
    assert!(matches!(state.apply(1, bootstrap), MetaReply::Refused { .. }));
    assert!(state.cluster.is_none());
    let good = cluster().cluster.expect("a cluster");
    assert!(MetaState::default().load(b"C", &codec::encode(&good)).is_ok());
    for bad in [
        ClusterRow { shards: u32::MAX, ..good.clone() },
        ClusterRow { next_node: u32::MAX, ..good.clone() },
        ClusterRow { next_replica: u32::MAX, ..good.clone() },
        ClusterRow { next_site: u32::MAX, ..good.clone() },
        ClusterRow { next_agent: u64::MAX, ..good.clone() },
        ClusterRow { next_webhook: u64::MAX, ..good.clone() },
        ClusterRow { version: u16::MAX, ..good },
    ] {
        assert!(MetaState::default().load(b"C", &codec::encode(&bad)).is_err(), "{bad:?}");
    }
    let authority = AuthorityRow { certificate: vec![1], key: proto::log::command::SecretBytes(vec![2]) };
    let authority = codec::encode(&authority);
    assert!(MetaState::default().load(b"K\0\0\0\x01", &authority).is_ok());
    assert!(MetaState::default().load(b"K\xff\xff\xff\xff", &authority).is_err());
}

/// Found by the fuzz target `meta_state`: an agent was added to a site although the cluster had no row.
#[test]
fn commands_are_refused_without_a_cluster_row() {
    let mut state = cluster();
    state.nodes.insert(NodeId(2), NodeRow::new(address()));
    state.cluster = None;
    let replica = state.live(ShardId(1)).map(|(id, _)| id).next().expect("a replica of the first node");
    for command in [
        MetaCommand::AddAgent { site: "demo".into(), name: "ada".into(), password: String::new() },
        MetaCommand::AddSite { name: "other".into() },
        MetaCommand::AddReplica { shard: ShardId(1), node: NodeId(2) },
        MetaCommand::MoveReplica { replica, to: NodeId(2) },
    ] {
        assert!(matches!(state.apply(1, command.clone()), MetaReply::Refused { .. }), "{command:?}");
    }
}
