//! Samples for the directory of customers, which came with version 5.

use super::samples::{NOW_MS, SESSION, SITE};
use proto::ids::SessionId;
use proto::log::command::{Command, Mail};
use proto::model::directory::{
    DirectoryAnswer, DirectoryChange, DirectoryQuery, Identifier, IdentifierKind, Identifiers, LinkKind, Member, Pin,
    SenderQuota, Source, Tree,
};
use proto::peer::{ShardCall, ShardReply};

const OTHER: SessionId = SessionId(9);

fn identifiers() -> Identifiers {
    let kinds = [IdentifierKind::User, IdentifierKind::Email, IdentifierKind::Phone];
    let list = kinds.map(|kind| Identifier { kind, hash: 1 << 100, is_trusted: true }).to_vec();
    Identifiers { source: Source::Channel, list, merged_into: Some(OTHER) }
}

pub fn command_samples() -> Vec<(&'static str, Command)> {
    let quota = Some(SenderQuota { sender: OTHER, bytes: 300, emails_per_hour_max: 60, bytes_per_day_max: 1 << 20 });
    let pin = Pin { email: 1 << 100, message_id: Some(7), thread: SESSION, parent: Some(OTHER), quota };
    let command = |change| Command::Directory { site: SITE, change: Box::new(change) };
    vec![
        ("pin email", command(DirectoryChange::Pin(pin))),
        ("link customer", command(DirectoryChange::Link { session: SESSION, parent: OTHER })),
        ("unlink customer", command(DirectoryChange::Unlink { session: SESSION })),
        ("block customer", command(DirectoryChange::Block { session: SESSION, until_ms: Some(NOW_MS) })),
        ("seal customer", command(DirectoryChange::Seal { root: SESSION })),
        (
            "customer erased",
            command(DirectoryChange::Erased { root: SESSION, sealed_ms: NOW_MS, threads: vec![OTHER] }),
        ),
        ("review kept customers", command(DirectoryChange::Review { sessions: vec![OTHER] })),
        ("report identifiers", Command::ReportIdentifiers { sessions: vec![SESSION], next: Some(OTHER) }),
    ]
}

pub fn identifiers_mail() -> (&'static str, Mail) {
    ("identifiers", Mail::Identifiers { site: SITE, session: SESSION, identifiers: Some(Box::new(identifiers())) })
}

pub fn block_mail() -> (&'static str, Mail) {
    ("block", Mail::Block { session: SESSION, until_ms: Some(NOW_MS) })
}

pub fn calls() -> Vec<(&'static str, ShardCall)> {
    let call = |query| ShardCall::Directory { site: SITE, query };
    vec![
        ("directory pins", call(DirectoryQuery::Pins(vec![7]))),
        ("directory trees", call(DirectoryQuery::Trees(vec![SESSION]))),
        ("directory threads", call(DirectoryQuery::Threads { parent: SESSION, after: Some(OTHER) })),
        ("directory holders", call(DirectoryQuery::Holders { hashes: vec![7], is_trusted_only: true })),
        ("directory suggestions", call(DirectoryQuery::Suggestions(SESSION))),
    ]
}

pub fn replies() -> Vec<(&'static str, ShardReply)> {
    let parent = Some((OTHER, LinkKind::Match));
    let members =
        vec![Member { session: SESSION, parent, identifiers: identifiers(), last_thread: Some(OTHER), threads: 2 }];
    let tree = Tree { members, thread_of: Some(OTHER), blocked_until_ms: Some(NOW_MS), sealed_ms: Some(NOW_MS) };
    vec![
        ("directory pins", ShardReply::Directory(DirectoryAnswer::Pins(vec![None, Some(SESSION)]))),
        ("directory trees", ShardReply::Directory(DirectoryAnswer::Trees(vec![tree]))),
        ("directory sessions", ShardReply::Directory(DirectoryAnswer::Sessions(vec![SESSION]))),
    ]
}
