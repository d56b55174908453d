//! Samples and strategies for site resources. Invariant: every variant and every field can occur.

use super::arbitrary::*;
use super::samples::SITE;
use proptest::collection::vec;
use proptest::option;
use proptest::prelude::*;
use proto::log::command::Command;
use proto::model::resources::{Item, ItemKind};
use proto::peer::{ShardCall, ShardReply};

pub fn command_sample() -> (&'static str, Command) {
    let (name, text) = ("hello".into(), Some("{}".into()));
    ("shelve", Command::PutResource { site: SITE, kind: ItemKind::Macro, name, text })
}

pub fn call() -> (&'static str, ShardCall) {
    ("shelf", ShardCall::Resources { site: SITE, kind: ItemKind::Attribute })
}

pub fn reply() -> (&'static str, ShardReply) {
    ("shelf", ShardReply::Resources(vec![Item { name: "hello".into(), text: "{}".into() }]))
}

pub fn kind() -> impl Strategy<Value = ItemKind> {
    prop::sample::select(ItemKind::ALL.to_vec())
}

pub fn command() -> impl Strategy<Value = Command> {
    (site(), kind(), word(), option::of(text())).prop_map(|(site, kind, name, text)| Command::PutResource {
        site,
        kind,
        name,
        text,
    })
}

pub fn shard_call() -> impl Strategy<Value = ShardCall> {
    (site(), kind()).prop_map(|(site, kind)| ShardCall::Resources { site, kind })
}

pub fn shard_reply() -> impl Strategy<Value = ShardReply> {
    vec((word(), text()).prop_map(|(name, text)| Item { name, text }), 0..4).prop_map(ShardReply::Resources)
}
