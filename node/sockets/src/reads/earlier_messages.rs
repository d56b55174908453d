//! Completes the inbox rows of visitors who have signed in with the messages of their anonymous session.
//! Invariant: a row is returned as it is if that session cannot be read in time.

use super::inbox::peek;
use crate::calls::ask::ask_leader;
use crate::calls::sessions::SessionRequest;
use crate::calls::shards::read_shard;
use chat::EarlierMessages;
use cluster::node::ClusterNode;
use proto::client::InboxLine;
use proto::client::limits::HISTORY_LIMIT_MAX;
use proto::ids::SessionId;
use proto::log::command::Target;
use proto::model::reader::Reader;
use proto::peer::{ConversationRead, Page, ShardReply};
use std::sync::Arc;
use std::time::Duration;

/// A shard without a leader must not hold up the lists of other shards.
const READ_TIMEOUT: Duration = Duration::from_millis(500);

/// Completes rows of the shards that this node leads, each for its reader. Call it on the cluster's runtime.
pub async fn add_to(node: &Arc<ClusterNode>, mut lines: Vec<(Reader, &mut InboxLine)>) {
    lines.retain(|(_, line)| line.identified);
    if lines.is_empty() {
        return;
    }
    let sessions: Vec<SessionId> = lines.iter().map(|(_, line)| line.session).collect();
    let local = node.clone();
    let find_all = move || sessions.into_iter().map(|session| find(&local, session)).collect::<Vec<_>>();
    let Ok(found) = cluster::blocking(find_all).await else { return };
    let mut reads = Vec::new();
    for ((reader, line), earlier) in lines.into_iter().zip(found) {
        if let Some(earlier) = earlier {
            reads.push(tokio::time::timeout(READ_TIMEOUT, complete(node, reader, line, earlier)));
        }
    }
    futures_util::future::join_all(reads).await;
}

fn find(node: &ClusterNode, session: SessionId) -> Option<EarlierMessages> {
    let shard = node.router.local(node.router.shard_of(Target::Session(session)))?;
    peek(&shard, |state, rows| state.earlier_messages(rows, session)).ok()?
}

async fn complete(node: &ClusterNode, reader: Reader, line: &mut InboxLine, earlier: EarlierMessages) {
    let session = earlier.session;
    let shard = node.router.shard_of(Target::Session(session));
    let Some(view) = ask_leader(node, shard, &SessionRequest::new(reader, session)).await else { return };
    let page = Page::Before(earlier.upto + 1);
    let read = ConversationRead::History { session, page, limit: HISTORY_LIMIT_MAX as u32 };
    if let ShardReply::History { events, .. } = read_shard(node, shard, reader, read).await {
        earlier.add_to(line, &events, view.agent_cursor.read);
    }
}
