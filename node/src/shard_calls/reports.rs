//! Reads a shard's figures for reports at its leader. The caller adds up the figures of several shards.
//! Invariant: an answer has a size limit, comes from a replica that leads, and includes everything acknowledged before.

use cluster::shard::Shard;
use proto::peer::ShardReply;
use proto::peer::report::ReportRequest;
use std::sync::Arc;

/// Roll-ups that one answer reads. This takes a few milliseconds, during which the shard applies nothing.
const ROLLUPS_MAX: usize = 2_000;
/// Periods that one call may ask for.
pub const STRETCHES_MAX: usize = 1_000;

/// `by_quarters`: the call counts time by quarters of an hour, not by hours.
pub async fn report(shard: &Arc<Shard>, ask: &ReportRequest, by_quarters: bool) -> ShardReply {
    if ask.starts.len() > STRETCHES_MAX || !ask.starts.is_sorted() {
        return ShardReply::Unknown;
    }
    let read = |state: &mut chat::Shard, rows: &dyn chat::Rows| match by_quarters {
        true => state.report_by_quarters(rows, ask, ROLLUPS_MAX),
        false => state.report(rows, ask, ROLLUPS_MAX),
    };
    shard.read_or_halt(read, ShardReply::Report).await
}
