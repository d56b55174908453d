//! Queues a record of each recall, edit and merge, so that a restore can repeat or report it. Each of these changes
//! produces an event, which the shard's leader passes to this module.

use chat::Effect;
#[expect(clippy::disallowed_types, reason = "backups: it records changes that a restore repeats")]
use chat::UnguardedReads;
use cluster::meta::MetaState;
use cluster::node::ClusterNode;
use cluster::shard::Shard;
use node_base::unrecorded::{self, VisitorChange};
use proto::ids::SessionId;
use proto::log::command::Event;
use proto::model::action::Act;
use proto::model::restore_record::Amendment;
use std::sync::Weak;
use std::time::Duration;

/// A new leader checks at least this many events.
const RECENT_EVENTS_MIN: u64 = 2_000;
/// A new leader also checks all events up to this much older than the newest one. Recording a change normally takes
/// under a second.
const RECENT_MS: u64 = 15_000;
/// The maximum number of events that a new leader checks.
const RECENT_EVENTS_MAX: u64 = 100_000;
/// The maximum wait for the meta group. After it, this node's replica is used as it is.
const META_TIMEOUT: Duration = Duration::from_secs(10);

pub(super) fn on_effect(node: &ClusterNode, shard: &Shard, effect: &Effect) {
    if let Effect::Event { session, event } = effect
        && let Some(change) = change_of(node, shard, *session, event)
    {
        push(change);
    }
}

/// Records what the previous leader may have lost, in the events up to the number `head` of the shard's feed.
pub(super) async fn catch_up(node: Weak<ClusterNode>, shard: Weak<Shard>, head: u64) {
    let Some(node) = node.upgrade() else { return };
    Box::pin(node.meta_catch_up(META_TIMEOUT)).await;
    if node.with_meta(MetaState::needs_restore_records) != Some(true) {
        return;
    }
    let mut newest_ms = 0;
    for after in (head.saturating_sub(RECENT_EVENTS_MAX)..head).rev() {
        // Reading one event at a time keeps the shard free for messages.
        tokio::task::yield_now().await;
        let Some(shard) = shard.upgrade() else { return };
        // An event that is already archived cannot be read here, and is too old to matter.
        let Ok(page) = shard.peek(|state, rows| state.feed_for_all_sites(rows, after, 1)) else { continue };
        for entry in page.events {
            let Some(event) = entry.event else { continue };
            newest_ms = event.ts_ms.max(newest_ms);
            if !is_recent(head - after, newest_ms - event.ts_ms) {
                return;
            }
            let change = change_of(&node, &shard, entry.session, &event);
            if let Some(change) = change.filter(|change| !is_recorded(&node, change)) {
                push(change);
            }
        }
    }
}

/// Whether a new leader checks an event. `position` and `age_ms` are relative to the newest event.
fn is_recent(position: u64, age_ms: u64) -> bool {
    position <= RECENT_EVENTS_MIN || age_ms <= RECENT_MS
}

/// Returns the change for a recall, edit or merge. Returns `None` for other events, and if the cluster needs no restore
/// records.
fn change_of(node: &ClusterNode, shard: &Shard, session: SessionId, event: &Event) -> Option<VisitorChange> {
    let (_, act) = event.body.act()?;
    // A backup from before a move has the only copy of the email.
    let is_move = event.body.sent_by().is_some_and(|(_, device, cid)| device == chat::MOVED_DEVICE && cid.is_empty());
    let is_amendment = !is_move && matches!(act, Act::Recall { .. } | Act::Edit { .. } | Act::Merge { .. });
    if !is_amendment || node.with_meta(MetaState::needs_restore_records) != Some(true) {
        return None;
    }
    let sent_ms = |seq| shard.peek(|state, rows| state.event(rows, session, seq)).ok().flatten().map(|sent| sent.ts_ms);
    let (session, amendment) = match *act {
        Act::Recall { seq } => (session, Amendment::Recalled { seq, sent_ms: sent_ms(seq)? }),
        Act::Edit { seq, .. } => (session, Amendment::Edited { seq, sent_ms: sent_ms(seq)? }),
        Act::Merge { session: from, .. } => (from, Amendment::Merged { into: session }),
        _ => return None,
    };
    Some(VisitorChange { at_ms: event.ts_ms, session, blocked_until_ms: None, amendment: Some(amendment) })
}

fn is_recorded(node: &ClusterNode, change: &VisitorChange) -> bool {
    let recorded_ms = |state: &MetaState| Some(state.amendments.get(&(change.session, change.amendment?))?.at_ms);
    node.with_meta(recorded_ms).flatten() >= Some(change.at_ms)
}

fn push(change: VisitorChange) {
    if !unrecorded::push(change) {
        tracing::error!(?change, "too many changes wait for the meta group; restoring a backup would undo this one");
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn new_leader_checks_more_events_of_a_busy_shard() {
        assert!(is_recent(50_000, 10_000), "a busy shard");
        assert!(is_recent(2_000, 3_600_000), "a quiet shard");
        assert!(!is_recent(2_001, 15_001));
    }
}
