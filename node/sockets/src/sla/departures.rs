//! Detects visitors who closed the page during a conversation, and those who came back.
//! Invariant: each check reads a limited number of rows, however many conversations are open.

use super::CHECK_INTERVAL;
use crate::calls::ask::ask_every_node;
use crate::push::Hub;
use cluster::router::ReplyTo;
use cluster::shard::Shard;
use node_base::node_handle::NodeHandle;
use node_base::peer_request::PeerRequest;
use proto::ids::SessionId;
use proto::log::command::Command;
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, Weak};
use std::time::Duration;
use tokio::time::Instant;

/// A visitor without a connection for this long counts as having left. Loading another page or reconnecting after a
/// node failure takes less time.
const ABSENCE_TIMEOUT: Duration = Duration::from_secs(30);
/// A chat becomes a ticket after its visitor has been absent for this long.
const TICKET_TIMEOUT: Duration = Duration::from_secs(120);
/// The maximum number of a shard's open conversations that one check reads.
const ROWS_PER_CHECK: usize = 250;

/// Returns the sessions whose visitor is connected to this node.
pub fn present(hub: &Hub, mut sessions: Vec<SessionId>) -> Vec<SessionId> {
    sessions.retain(|session| hub.has_visitor(*session));
    sessions
}

pub(super) async fn run(handle: Weak<NodeHandle>, shard: Arc<Shard>) {
    let (mut cursor, mut absences) = (None, Absences::default());
    loop {
        tokio::time::sleep(CHECK_INTERVAL).await;
        let Some(node) = handle.upgrade().and_then(|handle| handle.node()) else { return };
        let (reader, from) = (shard.clone(), cursor.take());
        let read = move || reader.peek(|state, rows| state.waiting_visitors(rows, from, ROWS_PER_CHECK));
        let Ok(Ok(visitors)) = cluster::blocking(read).await else { continue };
        let chats = visitors.chats.iter().map(|(session, _)| session);
        let sessions: BTreeSet<SessionId> =
            visitors.queued.iter().chain(&visitors.left).chain(chats).copied().collect();
        let sessions = Vec::from_iter(sessions);
        let mut present = BTreeSet::new();
        if !sessions.is_empty() {
            let answers: Vec<Vec<SessionId>> = ask_every_node(&node, &PresentSessionsRequest { sessions }).await;
            present.extend(answers.into_iter().flatten());
        }
        let now = Instant::now();
        let absent = visitors.queued.into_iter().filter(|session| !present.contains(session));
        let departed =
            absent.filter(|session| absences.record(*session, now) >= ABSENCE_TIMEOUT).map(|session| (session, true));
        let returned =
            visitors.left.into_iter().filter(|session| present.contains(session)).map(|session| (session, false));
        for (session, has_left) in departed.chain(returned) {
            // The next pass shows whether it was applied.
            shard.propose(&Command::VisitorLeft { session, has_left }, ReplyTo::Nobody);
        }
        for (session, is_ticket) in visitors.chats {
            let has_left =
                !present.contains(&session) && (is_ticket || absences.record(session, now) >= TICKET_TIMEOUT);
            if has_left != is_ticket {
                shard.propose(&Command::LeftChat { session, has_left }, ReplyTo::Nobody);
            }
        }
        cursor = visitors.next;
        if cursor.is_none() {
            absences.end_pass();
        }
    }
}

/// Tracks when each visitor's absence began, across consecutive passes over the shard.
#[derive(Default)]
struct Absences {
    last_pass: BTreeMap<SessionId, Instant>,
    this_pass: BTreeMap<SessionId, Instant>,
}

impl Absences {
    /// Records that the visitor is absent, and returns for how long.
    fn record(&mut self, session: SessionId, now: Instant) -> Duration {
        let since = self.last_pass.get(&session).copied().unwrap_or(now);
        self.this_pass.insert(session, since);
        now - since
    }

    fn end_pass(&mut self) {
        self.last_pass = std::mem::take(&mut self.this_pass);
    }
}

/// Asks which of these sessions have a page open on a node.
#[derive(Debug, Serialize, Deserialize)]
pub struct PresentSessionsRequest {
    pub sessions: Vec<SessionId>,
}

impl PeerRequest for PresentSessionsRequest {
    const NAME: &str = "present_among";
    type Response = Vec<SessionId>;
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn absence_time_resets_when_the_visitor_reconnects() {
        let (mut absences, start) = (Absences::default(), Instant::now());
        let mut pass = |second: u64, absent: &[u128]| {
            let now = start + Duration::from_secs(second);
            let times: Vec<u64> = absent.iter().map(|id| absences.record(SessionId(*id), now).as_secs()).collect();
            absences.end_pass();
            times
        };
        assert_eq!(pass(0, &[1, 2]), [0, 0]);
        assert_eq!(pass(20, &[1]), [20]);
        assert_eq!(pass(40, &[1, 2]), [40, 0]);
    }
}
