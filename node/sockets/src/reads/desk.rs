//! Reads a site's desk at the leader of its shard: the queue, opening hours, feed, resources and audit chain.
//! Invariant: a response has a size limit and comes from the leader.

use cluster::shard::Shard;
use proto::client::limits::QUEUE_LIMIT_MAX;
use proto::ids::{SessionId, SiteId};
use proto::model::reader::Reader;
use proto::model::resources::ItemKind;
use proto::peer::ShardReply;
use std::sync::Arc;

/// The maximum number of events in one page of a feed.
const FEED_ITEMS_MAX: u32 = 1_000;
/// The approximate maximum size of one page of a feed, in bytes.
const FEED_BYTES_MAX: usize = 1 << 20;
/// The maximum number of entries in one page of an audit chain.
const AUDIT_ENTRIES_MAX: u32 = 1_000;
/// The approximate maximum size of one page of an audit chain, in bytes.
const AUDIT_BYTES_MAX: usize = 1 << 20;
/// The maximum number of sessions whose queue positions one call may request.
pub const POSITIONS_MAX: usize = 1_000;

/// Reads the conversations at the head of the queue. The read is linearizable.
pub async fn queue(shard: &Arc<Shard>, reader: Reader, limit: u32) -> ShardReply {
    let limit = (limit as usize).min(QUEUE_LIMIT_MAX as usize);
    let reply = |(waiting, total)| ShardReply::Queue { waiting, total };
    shard.read_or_halt(|state, rows| state.waiting(rows, reader, limit), reply).await
}

/// The queue positions of these sessions, as this leader knows them. They may be slightly stale, which is acceptable
/// because callers poll.
pub fn places(shard: &Arc<Shard>, site: SiteId, sessions: &[SessionId]) -> ShardReply {
    let sessions = &sessions[..sessions.len().min(POSITIONS_MAX)];
    if shard.serving().is_none() {
        return shard.not_leader();
    }
    match shard.peek(|state, rows| state.positions(rows, site, sessions)) {
        Ok(places) => ShardReply::QueuePositions(places),
        Err(error) => shard.halt(&error.to_string()),
    }
}

/// Whether the site is open, as this leader knows it.
pub fn hours(shard: &Arc<Shard>, site: SiteId) -> ShardReply {
    if shard.serving().is_none() {
        return shard.not_leader();
    }
    match shard.peek(|state, rows| state.closed_until(rows, site)) {
        Ok(closed) => ShardReply::Hours { closed },
        Err(error) => shard.halt(&error.to_string()),
    }
}

/// Reads a site's resources of one kind. The read is linearizable.
pub async fn resources(shard: &Arc<Shard>, site: SiteId, kind: ItemKind) -> ShardReply {
    shard.read_or_halt(|state, rows| state.items(rows, site, kind), ShardReply::Resources).await
}

/// Reads a page of a site's audit chain. The read is linearizable.
pub async fn audit(shard: &Arc<Shard>, site: SiteId, after: u64, limit: u32) -> ShardReply {
    let limit = limit.min(AUDIT_ENTRIES_MAX) as usize;
    shard.read_or_halt(|state, rows| state.audit(rows, site, after, limit, AUDIT_BYTES_MAX), ShardReply::Audit).await
}

/// Reads a site's events in this shard after the feed position `after`. They come from applied state, so they are
/// committed even if this replica is no longer the leader.
pub async fn feed(shard: &Arc<Shard>, reader: Reader, after: u64, limit: u32) -> ShardReply {
    let limit = limit.min(FEED_ITEMS_MAX) as usize;
    if shard.serving().is_none() {
        return shard.not_leader();
    }
    let mut found = shard.peek_with_archive(|state, rows| state.feed(rows, reader, after, limit, FEED_BYTES_MAX)).await;
    if matches!(&found, Ok(page) if page.head < after) {
        // The caller has seen later events, so this replica may no longer be the leader: ask a quorum.
        found = shard.read_with_archive(|state, rows| state.feed(rows, reader, after, limit, FEED_BYTES_MAX)).await;
    }
    match found {
        Ok(page) => ShardReply::Feed(page),
        Err(reply) => reply,
    }
}
