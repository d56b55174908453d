//! Tests the customer directory. A worker on each machine links and unlinks visitors' sessions, and races the other
//! workers to assign ("pin") the same emails to threads.
//! Invariant: after any faults, each session belongs to one customer, and each email belongs to one thread.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use cluster::node::ClusterNode;
use cluster::shard::Shard;
use proto::ids::{SessionId, SiteId};
use proto::log::command::{Command, Target};
use proto::model::directory::{DirectoryAnswer, DirectoryChange, DirectoryQuery, Pin};
use proto::peer::ShardCall;

use super::machine::random;
use harness::cluster::SITE;

/// Each round pins one email.
const ROUNDS: u128 = 20;
const ROUND_PAUSE: Duration = Duration::from_secs(1);
const SESSIONS_PER_SHARD: usize = 4;
/// The parent of all threads.
const SENDER: SessionId = SessionId(1);

/// Runs this node's worker. After a restart, it begins again with the first email.
pub async fn run(node: Arc<ClusterNode>) {
    for email in 0..ROUNDS {
        tokio::time::sleep(ROUND_PAUSE).await;
        let Some(site) = node.with_meta(|state| Some(state.site_by_name(SITE)?.0)).flatten() else { continue };
        let thread = SessionId((u128::from(random()) << 64) | email);
        let pin = DirectoryChange::Pin(Pin { email, message_id: None, thread, parent: Some(SENDER), quota: None });
        for change in [Some(pin), link_change(&node)].into_iter().flatten() {
            let call = ShardCall::Propose(Command::Directory { site, change: Box::new(change) });
            node.router.call(node.router.shard_of(Target::Desk(site)), call).await;
        }
    }
}

fn link_change(node: &ClusterNode) -> Option<DirectoryChange> {
    let mut sessions = Vec::new();
    for shard in node.running().into_iter().filter_map(|running| running.shard) {
        let page = shard.peek(|state, rows| state.find_sessions(rows, None, SESSIONS_PER_SHARD, |_| true)).ok()?;
        sessions.extend(page.sessions.iter().map(|summary| summary.session));
    }
    let pick = || sessions.get(random().checked_rem(sessions.len() as u64)? as usize).copied();
    let (session, parent) = (pick()?, pick()?);
    Some(match random() % 3 {
        0 => DirectoryChange::Unlink { session },
        _ => DirectoryChange::Link { session, parent },
    })
}

/// Describes the first broken invariant in the desk's shard.
pub(super) fn check(desk: &Shard, site: SiteId, sessions: &[SessionId]) -> Result<(), String> {
    let ask = |query: DirectoryQuery| {
        desk.peek(|state, rows| state.query_directory(rows, site, &query)).map_err(|error| error.to_string())
    };
    let trees = |sessions: Vec<SessionId>| match ask(DirectoryQuery::Trees(sessions))? {
        DirectoryAnswer::Trees(trees) => Ok(trees),
        other => Err(format!("expected customers, got {other:?}")),
    };
    for (session, tree) in sessions.iter().zip(trees(sessions.to_vec())?) {
        let members: Vec<SessionId> = tree.members.iter().map(|member| member.session).collect();
        let occurrences = members.iter().filter(|member| *member == session).count();
        if occurrences != 1 || trees(members)?.iter().any(|other| other.root() != tree.root()) {
            return Err(format!("{session} does not belong to exactly one customer: {tree:?}"));
        }
    }
    let pins = ask(DirectoryQuery::Pins((0..ROUNDS).collect()))?;
    let threads = ask(DirectoryQuery::Threads { parent: SENDER, after: None })?;
    match (&pins, &threads) {
        (DirectoryAnswer::Pins(pins), DirectoryAnswer::Sessions(threads))
            if BTreeSet::from_iter(pins.iter().flatten()) == BTreeSet::from_iter(threads) =>
        {
            Ok(())
        }
        _ => Err(format!("the emails are pinned to {pins:?}, but the threads of their sender are {threads:?}")),
    }
}
