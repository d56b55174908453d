//! Answers the calls to a shard's leader that need no actor. Invariant: every call is answered.

use cluster::node::ClusterNode;
use cluster::shard::{Shard, now_ms};
use node_search::Indexes;
use node_sockets::reads::{attachments, desk, reports};
use proto::peer::{ShardCall, ShardReply};
use std::sync::{Arc, Weak};

/// Answers one read. Each runs in a task of its own, because some wait for a quorum or for a disk.
pub async fn answer(shard: &Arc<Shard>, node: &Weak<ClusterNode>, indexes: &Indexes, call: &ShardCall) -> ShardReply {
    match call {
        ShardCall::Queue { site, limit } => desk::queue(shard, *site, *limit).await,
        ShardCall::QueuePositions { site, sessions } => desk::places(shard, *site, sessions),
        ShardCall::Hours { site } => desk::hours(shard, *site),
        ShardCall::Feed { site, after, limit } => desk::feed(shard, *site, *after, *limit).await,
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
        ShardCall::Emails { site, limit } => node_channels::mailer::waiting(shard, *site, *limit).await,
        ShardCall::Attachment { session, attachment, token } => {
            attachments::attachment(shard, *session, *attachment, *token).await
        }
        ShardCall::AttachmentChunk { session, attachment, variant, number } => {
            attachments::attachment_chunk(shard, *session, *attachment, (*variant, *number)).await
        }
        ShardCall::Search(request) => indexes.search(shard, request).await,
        ShardCall::Report(request) => reports::report(shard, request, false).await,
        ShardCall::ReportByQuarterHour(request) => reports::report(shard, request, true).await,
        ShardCall::AgentToken { agent, token } => match node.upgrade() {
            Some(node) => crate::agent::has_token(shard, &node, *agent, *token).await,
            None => ShardReply::Unknown,
        },
        // These calls are not reads: they are passed to an actor or proposed to the log.
        ShardCall::Propose(_)
        | ShardCall::Attach { .. }
        | ShardCall::Detach { .. }
        | ShardCall::History { .. }
        | ShardCall::Typing { .. }
        | ShardCall::AttachAgent { .. }
        | ShardCall::DetachAgent { .. } => ShardReply::Unknown,
    }
}
