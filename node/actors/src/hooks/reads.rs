//! Answers the calls to a shard's leader that need no actor. Invariant: every call is answered.

use cluster::node::ClusterNode;
use cluster::shard::{Shard, now_ms};
use node_search::Indexes;
use node_sockets::reads::{attachments, desk, reports};
use proto::model::reader::Reader;
use proto::peer::{ConversationRead, ShardCall, ShardReply};
use std::sync::{Arc, Weak};

/// Answers one read. Each runs in a task of its own, because some wait for a quorum or for a disk.
pub async fn answer(shard: &Arc<Shard>, node: &Weak<ClusterNode>, indexes: &Indexes, call: &ShardCall) -> ShardReply {
    match call {
        ShardCall::QueuePositions { site, sessions } => desk::places(shard, *site, sessions),
        ShardCall::Hours { site } => desk::hours(shard, *site),
        ShardCall::Resources { site, kind } => desk::resources(shard, *site, *kind).await,
        ShardCall::ResourcesFor { site, kind, agent } => {
            shard.read_or_halt(|state, rows| state.items_for(rows, *site, *kind, *agent), ShardReply::Resources).await
        }
        ShardCall::ResourcePage { site, kind, from } => {
            shard
                .read_or_halt(|state, rows| state.resource_page(rows, *site, *kind, *from), ShardReply::ResourcePage)
                .await
        }
        ShardCall::BotDesk { site } => {
            shard.read_or_halt(|state, rows| state.bot_desk(rows, *site, now_ms()), ShardReply::BotDesk).await
        }
        ShardCall::Directory { site, query } => {
            shard.read_or_halt(|state, rows| state.query_directory(rows, *site, query), ShardReply::Directory).await
        }
        ShardCall::Audit { site, after, limit } => desk::audit(shard, *site, *after, *limit).await,
        ShardCall::Webhook { webhook } => node_services::webhooks::state(shard, *webhook).await,
        ShardCall::AttachmentChunk { session, attachment, variant, number } => {
            attachments::attachment_chunk(shard, *session, *attachment, (*variant, *number)).await
        }
        ShardCall::Report(request) => reports::report(shard, request, false).await,
        ShardCall::ReportByQuarterHour(request) => reports::report(shard, request, true).await,
        ShardCall::AgentToken { agent, token } => match node.upgrade() {
            Some(node) => crate::agent::has_token(shard, &node, *agent, *token).await,
            None => ShardReply::Unknown,
        },
        _ => match call.conversation_read() {
            Some((reader, read)) => read_conversations(shard, indexes, reader, read).await,
            // The other calls are passed to an actor or proposed to the log.
            None => ShardReply::Unknown,
        },
    }
}

async fn read_conversations(
    shard: &Arc<Shard>,
    indexes: &Indexes,
    reader: Reader,
    read: ConversationRead,
) -> ShardReply {
    match read {
        ConversationRead::Attachment { session, attachment, token } => {
            attachments::attachment(shard, reader, session, attachment, token).await
        }
        ConversationRead::Search(request) => indexes.search(shard, reader, &request).await,
        ConversationRead::Feed { after, limit } => desk::feed(shard, reader, after, limit).await,
        ConversationRead::Queue { limit } => desk::queue(shard, reader, limit).await,
        ConversationRead::Emails { limit } => node_channels::mailer::waiting(shard, reader, limit).await,
        // The session's actor answers these.
        ConversationRead::Attach { .. } | ConversationRead::History { .. } => ShardReply::Unknown,
    }
}
