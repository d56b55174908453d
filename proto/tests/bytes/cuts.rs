//! Samples and strategies for backup calls. Invariant: every variant can occur.

use super::arbitrary::{self, node, text};
use super::samples::{NODE, applied};
use proptest::collection::vec;
use proptest::option;
use proptest::prelude::*;
use proto::ids::ShardId;
use proto::peer::backup::*;

pub fn cut_calls() -> Vec<(&'static str, CutCall)> {
    vec![
        ("open", CutCall::Open { shard: ShardId(6) }),
        ("next", CutCall::Next { cut: 70_000, number: 3 }),
        ("close", CutCall::Close { cut: 70_000 }),
    ]
}

pub fn cut_replies() -> Vec<(&'static str, CutReply)> {
    vec![
        ("opened", CutReply::Opened { cut: 70_000, applied: applied() }),
        ("chunk", CutReply::Chunk { rows: vec![1, 2, 255] }),
        ("end", CutReply::End),
        ("closed", CutReply::Closed),
        ("not leader", CutReply::NotLeader { hint: Some(NODE) }),
        ("failed", CutReply::Failed { reason: "disk".into() }),
    ]
}

pub fn cut_call() -> impl Strategy<Value = CutCall> {
    prop_oneof![
        any::<u32>().prop_map(|shard| CutCall::Open { shard: ShardId(shard) }),
        any::<(u64, u32)>().prop_map(|(cut, number)| CutCall::Next { cut, number }),
        any::<u64>().prop_map(|cut| CutCall::Close { cut }),
    ]
}

pub fn cut_reply() -> impl Strategy<Value = CutReply> {
    prop_oneof![
        (any::<u64>(), arbitrary::applied()).prop_map(|(cut, applied)| CutReply::Opened { cut, applied }),
        vec(any::<u8>(), 0..300).prop_map(|rows| CutReply::Chunk { rows }),
        prop::sample::select(vec![CutReply::End, CutReply::Closed]),
        option::of(node()).prop_map(|hint| CutReply::NotLeader { hint }),
        text().prop_map(|reason| CutReply::Failed { reason }),
    ]
}
