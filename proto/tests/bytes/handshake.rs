//! Samples and strategies for the messages that open a connection between nodes.

use super::arbitrary::*;
use super::samples::{self, Kind, NODE, kind};
use proptest::collection::vec;
use proptest::prelude::*;
use proto::ids::{NodeId, ReplicaId};
use proto::peer::{Hello, HelloReply};

pub fn kinds() -> Vec<Kind> {
    let (protocol_min, protocol_max, cluster, incarnation) = (1, 300, u128::MAX, 77);
    let link = Hello::Link { cluster, node: NODE, to: NodeId(1), incarnation, protocol_min, protocol_max };
    let join =
        Hello::Join { token: "t".into(), request: 1 << 100, address: samples::address(), protocol_min, protocol_max };
    let enroll = Hello::Enroll {
        token: "t".into(),
        request: 1 << 100,
        address: samples::address(),
        certificate_request: vec![0x30, 3],
        protocol_min,
        protocol_max,
    };
    let (nodes, meta) = (vec![(NODE, samples::address())], vec![(ReplicaId(1), NODE)]);
    let (certificate, issuer, trusted) = (vec![0x30, 1], vec![0x30, 2], vec![vec![0x30, 2], vec![0x30, 4]]);
    let enrolled = HelloReply::Enrolled {
        cluster,
        node: NODE,
        shards: 6,
        nodes: nodes.clone(),
        certificate,
        issuer,
        trusted,
        version: 300,
    };
    let replies = vec![
        ("linked", HelloReply::Linked { incarnation, protocol: 1 }),
        ("joined", HelloReply::Joined { cluster, node: NODE, shards: 6, nodes, meta }),
        ("elsewhere", HelloReply::Redirect { peer: "n1:7001".into() }),
        ("refused", HelloReply::Refused { reason: "unknown join token".into() }),
        ("enrolled", enrolled),
        ("wrong version", HelloReply::WrongVersion { version: 300 }),
    ];
    vec![kind("hello", vec![("link", link), ("join", join), ("enroll", enroll)]), kind("hello-reply", replies)]
}

pub fn hello() -> impl Strategy<Value = Hello> {
    let link = (any::<(u128, u64)>(), node(), node(), any::<(u16, u16)>());
    let join = (text(), any::<u128>(), address(), any::<(u16, u16)>());
    let enroll = (text(), any::<u128>(), address(), bytes(), any::<(u16, u16)>());
    prop_oneof![
        link.prop_map(|((cluster, incarnation), node, to, (protocol_min, protocol_max))| Hello::Link {
            cluster,
            node,
            to,
            incarnation,
            protocol_min,
            protocol_max
        }),
        join.prop_map(|(token, request, address, (protocol_min, protocol_max))| Hello::Join {
            token,
            request,
            address,
            protocol_min,
            protocol_max
        }),
        enroll.prop_map(|(token, request, address, certificate_request, (protocol_min, protocol_max))| Hello::Enroll {
            token,
            request,
            address,
            certificate_request,
            protocol_min,
            protocol_max
        }),
    ]
}

pub fn hello_reply() -> impl Strategy<Value = HelloReply> {
    let joined = (any::<(u128, u32)>(), node(), vec((node(), address()), 0..4), vec((replica(), node()), 0..4));
    let enrolled = (
        any::<(u128, u32)>(),
        node(),
        vec((node(), address()), 0..4),
        (bytes(), bytes()),
        (vec(bytes(), 0..3), any::<u16>()),
    );
    prop_oneof![
        any::<(u64, u16)>().prop_map(|(incarnation, protocol)| HelloReply::Linked { incarnation, protocol }),
        joined.prop_map(|((cluster, shards), node, nodes, meta)| {
            HelloReply::Joined { cluster, node, shards, nodes, meta }
        }),
        word().prop_map(|peer| HelloReply::Redirect { peer }),
        text().prop_map(|reason| HelloReply::Refused { reason }),
        enrolled.prop_map(|((cluster, shards), node, nodes, (certificate, issuer), (trusted, version))| {
            HelloReply::Enrolled { cluster, node, shards, nodes, certificate, issuer, trusted, version }
        }),
        any::<u16>().prop_map(|version| HelloReply::WrongVersion { version }),
    ]
}
