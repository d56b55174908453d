//! Finds the conversations that a rule matches, in the shards that this node leads. It changes nothing.
//! Invariant: it uses the same evaluation as a run.

use super::desk::BusinessHours;
use super::elapsed::open_sessions;
use super::rule::prepare;
use super::settings::{AutomationSettings, StoredAutomation};
use chat::automation::Rule;
use chat::{ApplyError, InboxFilter, InboxOrder};
use cluster::node::ClusterNode;
use cluster::shard::{Shard, now_ms};
use node_base::http::problem::Problem;
use node_base::peer_request::PeerRequest;
use node_sockets::reads::known_customer::{ClusterSource, add_earlier_labels};
use proto::ids::{SessionId, ShardId, SiteId};
use proto::model::reader::Reader;
use serde::{Deserialize, Serialize};
use tokio::runtime::Handle;

/// For elapsed time, a shard checks this many open conversations, least recently active first.
const OPEN_MAX: usize = 1_000;
/// For events, a shard checks this many of its most recently active conversations, and this many events of each.
const RECENT_MAX: (usize, u64) = (50, 64);

#[derive(Debug, Serialize, Deserialize)]
pub struct RulePreviewRequest {
    #[serde(flatten)]
    pub reader: Reader,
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
    RulePreviewRequest { reader, settings }: RulePreviewRequest,
) -> Result<PartialPreview, Problem> {
    let rule = prepare(String::new(), StoredAutomation { settings, since_ms: 0 });
    let rule = rule.ok_or_else(|| Problem::refused("a condition is malformed"))?;
    let hours = if rule.tests_hours() {
        let hours = Handle::current().block_on(BusinessHours::read(node, reader.site()));
        Some(hours.ok_or_else(|| Problem::unavailable("the business hours cannot be read: try again"))?)
    } else {
        None
    };
    let mut found = PartialPreview::default();
    for shard in node.router.led() {
        found.shards.push(shard.id);
        check_shard(node, &shard, reader, &rule, hours.as_ref(), &mut found)?;
    }
    Ok(found)
}

/// Runs on a blocking thread.
fn check_shard(
    node: &ClusterNode,
    shard: &Shard,
    reader: Reader,
    rule: &Rule,
    hours: Option<&BusinessHours>,
    found: &mut PartialPreview,
) -> Result<(), Problem> {
    let site = reader.site();
    let unreadable = |error: ApplyError| {
        shard.unreadable(&error);
        Problem::unavailable("conversations cannot be read: try again")
    };
    let is_timed = rule.trigger.is_timed();
    let promoted_ms = node.with_meta(cluster::meta::MetaState::promoted_ms).flatten().unwrap_or(0);
    for session in if is_timed { least_active(shard, site) } else { most_active(shard, reader) }.map_err(unreadable)? {
        found.checked += 1;
        let anchors: Vec<Option<u64>> = if is_timed {
            vec![None]
        } else {
            let seqs = shard
                .peek(|state, rows| state.seen_by(reader).recent_anchors(rows, session, rule.trigger, RECENT_MAX.1));
            seqs.map_err(unreadable)?.into_iter().map(Some).collect()
        };
        let mut customer: Option<chat::KnownCustomer> = None;
        for anchor in anchors {
            let context = shard.peek(|state, rows| state.seen_by(reader).rule_context(rows, session, anchor));
            let Some(mut context) = context.map_err(unreadable)? else { continue };
            context.restart_periods(promoted_ms);
            if rule.needs_earlier_labels(&context) {
                Handle::current().block_on(add_earlier_labels(node, site, session, &mut context))?;
            }
            if let Some(known) = &customer {
                context.customer = known.clone();
            } else if rule.needs_customer(&context, 0) {
                let source = ClusterSource(node);
                Handle::current().block_on(channels::customer::add_to(&source, site, session, &mut context))?;
                customer = Some(context.customer.clone());
            }
            let at_ms = if is_timed { now_ms() } else { context.anchor_ms };
            context.is_site_open = hours.map(|hours| hours.is_open_at(at_ms));
            if rule.fits_hours(&context) && rule.due_ms(&context).is_some_and(|due_ms| due_ms <= now_ms()) {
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

fn most_active(shard: &Shard, reader: Reader) -> Result<Vec<SessionId>, ApplyError> {
    let (index, rows) = shard.detach(|state| state.inbox_reader(reader.site()));
    let page = index.page(&rows, &InboxFilter::all(reader), InboxOrder::Activity, None, RECENT_MAX.0)?;
    Ok(page.positions.iter().map(|position| position.session).collect())
}
