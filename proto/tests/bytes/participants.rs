//! Samples for the index of participants and linked tickets, which came with version 7.

use super::samples::{NOW_MS, SESSION, SITE};
use proto::ids::SessionId;
use proto::log::command::{Command, Mail};
use proto::model::customer::CustomerChange;
use proto::model::directory::{DirectoryAnswer, DirectoryQuery};
use proto::peer::{ShardCall, ShardReply};

const KEY: u128 = 1 << 100;

pub fn command() -> (&'static str, Command) {
    let change = Box::new(CustomerChange::EraseParticipant { addresses: vec![KEY], until_ms: NOW_MS });
    ("erase participant", Command::Customer { session: SESSION, site: SITE, change })
}

pub fn mail() -> (&'static str, Mail) {
    ("related", Mail::Related { site: SITE, session: SESSION, keys: vec![KEY], is_related: true })
}

pub fn call() -> (&'static str, ShardCall) {
    let query = DirectoryQuery::Related { keys: vec![KEY], after: Some((KEY, SessionId(9))) };
    ("directory related", ShardCall::Directory { site: SITE, query })
}

pub fn reply() -> (&'static str, ShardReply) {
    ("directory related", ShardReply::Directory(DirectoryAnswer::Related(vec![(KEY, SESSION)])))
}
