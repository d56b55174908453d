//! Finds the conversations that a rule matches, in the shards that this node leads. It changes nothing.
//! Invariant: it uses the same evaluation as a run.

use super::elapsed::open_sessions;
use super::rule::Rule;
use super::settings::{AutomationSettings, StoredAutomation};
use chat::{ApplyError, InboxFilter, InboxOrder};
use cluster::node::ClusterNode;
use cluster::shard::{Shard, now_ms};
use node_base::http::problem::Problem;
use node_base::peer_request::PeerRequest;
use proto::ids::{SessionId, ShardId, SiteId};
use serde::{Deserialize, Serialize};

/// For elapsed time, a shard checks this many open conversations, least recently active first.
const OPEN_MAX: usize = 1_000;
/// For events, a shard checks this many of its most recently active conversations, and this many events of each.
const RECENT_MAX: (usize, u64) = (50, 64);

#[derive(Debug, Serialize, Deserialize)]
pub struct RulePreviewRequest {
    pub site: SiteId,
    pub settings: AutomationSettings,
}

impl PeerRequest for RulePreviewRequest {
    const NAME: &str = "rule_preview";
    type Response = PartialPreview;
}

/// One node's part of the response.
#[derive(Debug, Default, Serialize, Deserialize)]
pub struct PartialPreview {
    pub shards: Vec<ShardId>,
    pub checked: usize,
    /// The time of each match's anchor, in milliseconds since 1970, and its session.
    pub matches: Vec<(u64, SessionId)>,
}

/// # Errors
/// The rule is malformed, or rows cannot be read.
pub fn local(
    node: &ClusterNode,
    RulePreviewRequest { site, settings }: RulePreviewRequest,
) -> Result<PartialPreview, Problem> {
    let rule = Rule::new(String::new(), StoredAutomation { settings, since_ms: 0 });
    let rule = rule.ok_or_else(|| Problem::refused("a condition is malformed"))?;
    let mut found = PartialPreview::default();
    for shard in node.router.led() {
        found.shards.push(shard.id);
        check_shard(&shard, site, &rule, &mut found).map_err(|error| {
            shard.unreadable(&error);
            Problem::unavailable("conversations cannot be read: try again")
        })?;
    }
    Ok(found)
}

fn check_shard(shard: &Shard, site: SiteId, rule: &Rule, found: &mut PartialPreview) -> Result<(), ApplyError> {
    let is_timed = rule.trigger.is_timed();
    for session in if is_timed { least_active(shard, site)? } else { most_active(shard, site)? } {
        found.checked += 1;
        let anchors: Vec<Option<u64>> = if is_timed {
            vec![None]
        } else {
            let seqs = shard.peek(|state, rows| state.recent_anchors(rows, session, rule.trigger, RECENT_MAX.1))?;
            seqs.into_iter().map(Some).collect()
        };
        for anchor in anchors {
            let context = shard.peek(|state, rows| state.rule_context(rows, session, anchor))?;
            if let Some(context) =
                context.filter(|context| rule.due_ms(context).is_some_and(|due_ms| due_ms <= now_ms()))
            {
                found.matches.push((context.anchor_ms, session));
                break;
            }
        }
    }
    Ok(())
}

fn least_active(shard: &Shard, site: SiteId) -> Result<Vec<SessionId>, ApplyError> {
    let mut open = open_sessions(shard, site)?;
    open.sort_unstable_by_key(|(_, last_ms)| *last_ms);
    Ok(open.into_iter().take(OPEN_MAX).map(|(session, _)| session).collect())
}

fn most_active(shard: &Shard, site: SiteId) -> Result<Vec<SessionId>, ApplyError> {
    let (reader, rows) = shard.detach(|state| state.inbox_reader(site));
    let page = reader.page(&rows, &InboxFilter::all(site), InboxOrder::Activity, None, RECENT_MAX.0)?;
    Ok(page.positions.iter().map(|position| position.session).collect())
}
