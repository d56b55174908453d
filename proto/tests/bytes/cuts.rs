//! Samples and strategies for backup calls. Invariant: every variant can occur.

use super::arbitrary::{self, node, text};
use super::samples::{NODE, applied};
use proptest::collection::vec;
use proptest::option;
use proptest::prelude::*;
use proto::ids::ShardId;
use proto::peer::backup::*;

pub fn backup_calls() -> Vec<(&'static str, BackupCall)> {
    vec![
        ("open", BackupCall::Open { shard: ShardId(6) }),
        ("next", BackupCall::Next { cut: 70_000, number: 3 }),
        ("close", BackupCall::Close { cut: 70_000 }),
    ]
}

pub fn backup_replies() -> Vec<(&'static str, BackupReply)> {
    vec![
        ("opened", BackupReply::Opened { cut: 70_000, applied: applied() }),
        ("chunk", BackupReply::Chunk { rows: vec![1, 2, 255] }),
        ("end", BackupReply::End),
        ("closed", BackupReply::Closed),
        ("not leader", BackupReply::NotLeader { hint: Some(NODE) }),
        ("failed", BackupReply::Failed { reason: "disk".into() }),
    ]
}

pub fn backup_call() -> impl Strategy<Value = BackupCall> {
    prop_oneof![
        any::<u32>().prop_map(|shard| BackupCall::Open { shard: ShardId(shard) }),
        any::<(u64, u32)>().prop_map(|(cut, number)| BackupCall::Next { cut, number }),
        any::<u64>().prop_map(|cut| BackupCall::Close { cut }),
    ]
}

pub fn backup_reply() -> impl Strategy<Value = BackupReply> {
    prop_oneof![
        (any::<u64>(), arbitrary::applied()).prop_map(|(cut, applied)| BackupReply::Opened { cut, applied }),
        vec(any::<u8>(), 0..300).prop_map(|rows| BackupReply::Chunk { rows }),
        prop::sample::select(vec![BackupReply::End, BackupReply::Closed]),
        option::of(node()).prop_map(|hint| BackupReply::NotLeader { hint }),
        text().prop_map(|reason| BackupReply::Failed { reason }),
    ]
}
