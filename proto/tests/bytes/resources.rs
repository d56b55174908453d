//! Samples and strategies for site resources. Invariant: every variant and every field can occur.

use super::arbitrary::*;
use super::samples::SITE;
use proptest::collection::vec;
use proptest::option;
use proptest::prelude::*;
use proto::ids::AgentId;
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

/// These calls also pin the variant numbers of the personal kinds.
pub fn personal_calls() -> Vec<(&'static str, ShardCall)> {
    let page = |kind| ShardCall::ResourcePage { site: SITE, kind, from: 0 };
    vec![
        ("resources for", ShardCall::ResourcesFor { site: SITE, kind: ItemKind::View, agent: Some(AgentId(300)) }),
        ("page of personal replies", page(ItemKind::PersonalCanned)),
        ("page of personal views", page(ItemKind::PersonalView)),
        ("page of personal subscriptions", page(ItemKind::PersonalPushSubscription)),
    ]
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
    let agent = option::of(any::<u64>().prop_map(AgentId));
    prop_oneof![
        (site(), kind()).prop_map(|(site, kind)| ShardCall::Resources { site, kind }),
        (site(), kind(), agent).prop_map(|(site, kind, agent)| ShardCall::ResourcesFor { site, kind, agent }),
    ]
}

pub fn shard_reply() -> impl Strategy<Value = ShardReply> {
    vec((word(), text()).prop_map(|(name, text)| Item { name, text }), 0..4).prop_map(ShardReply::Resources)
}

pub fn replace_sample() -> (&'static str, Command) {
    let items = vec![("a".into(), Some(7), "{}".into())];
    ("replace resources", Command::ReplaceResources { site: SITE, kind: ItemKind::SourcePage, items })
}
