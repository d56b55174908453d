//! Runs a site's message filters, which are plug-ins that can rewrite or reject a message. The shard's leader runs them
//! before it writes the message to the Raft log.
//! Invariant: a session stores only the filtered text. A rejection is written to the log too, so a retry gets the same
//! result as the first attempt.
//!
//! Messages from channels and emails are also filtered before anything is stored for them (`Plugins::filter`). If a
//! filter fails there, the message can be retried for up to an hour. At the leader, a failure rejects the message,
//! unless the filter is set to let messages pass when it fails.

use super::{Plugin, Plugins};
use channels::email::subject_line;
#[expect(clippy::disallowed_types, reason = "message filters see every message")]
use chat::UnguardedReads;
use chat::admission::{Message, subject_of, text_of, with_subject, with_text};
use cluster::config::OVERLOADED_RETRY_MS;
use cluster::node::ClusterNode;
use cluster::shard::Shard;
use lru::LruCache;
use node_base::http::problem::Problem;
use node_base::peer_request::PeerRequest;
use node_sockets::calls::shards::refusal;
use parking_lot::Mutex;
use plugins::{Action, Hook, Input, OnFilterError, Session};
use proto::ids::{SessionId, SiteId, VisitorId};
use proto::log::command::{Command, EventBody, Party};
use proto::model::channel::DEVICE_LEFT_OUT;
use proto::peer::{Refused, ShardReply};
use serde::{Deserialize, Serialize};
use std::num::NonZeroUsize;
use std::sync::{Arc, LazyLock};
use std::time::{Duration, Instant};
use xxhash_rust::xxh3::xxh3_64_with_seed;

/// A message that has waited this long for the filters is refused as overloaded, so that it frees its slot in the
/// queues that all sites share.
const WAIT_MAX: Duration = Duration::from_millis(500);
/// After this time, a text on which a filter keeps failing is refused permanently, so that later messages can follow.
const FAILING_MAX: Duration = Duration::from_secs(3_600);
/// The maximum number of such texts that a node remembers.
const FAILING_TEXTS_MAX: NonZeroUsize = NonZeroUsize::new(10_000).expect("not zero");

/// When a filter first failed on a text, by the hash of its session and the text.
static FAILING: LazyLock<Mutex<LruCache<u64, Instant>>> =
    LazyLock::new(|| Mutex::new(LruCache::sparse(FAILING_TEXTS_MAX)));

/// Finds the filters for a session's actor.
#[derive(Default)]
pub struct Filters {
    /// Read once, and only in a cluster that has plug-ins.
    owner: Option<(SiteId, VisitorId)>,
}

/// The result of filtering a send.
pub struct Verdict {
    /// The command to propose instead.
    pub command: Command,
    original: String,
}

impl Filters {
    /// The filters of the session's site, in the order in which they run.
    pub fn find(
        &mut self,
        plugins: &Plugins,
        node: &ClusterNode,
        shard: &Shard,
        session: SessionId,
    ) -> Vec<Arc<Plugin>> {
        if self.owner.is_none() && node.with_meta(|state| state.plugins.is_empty()) == Some(false) {
            let view = shard.peek(|state, rows| state.session(rows, session)).ok().flatten();
            self.owner = view.map(|view| (view.site, view.visitor));
        }
        let Some((site, _)) = self.owner else { return Vec::new() };
        plugins.filters(node, site)
    }

    /// Whether filters check this command. They skip the note that says why a message is missing, which must arrive
    /// even while they fail.
    pub fn apply_to(command: &Command) -> bool {
        Message::of(command).is_some_and(|message| {
            (!message.text.is_empty() || subject_of(command).is_some())
                && (message.from, message.device) != (Party::System, DEVICE_LEFT_OUT)
        })
    }

    /// # Errors
    /// A temporary refusal: the sender must retry.
    pub async fn run(
        &self,
        filters: &[Arc<Plugin>],
        session: SessionId,
        command: &Command,
        arrived: Instant,
    ) -> Result<Verdict, ShardReply> {
        let busy = || ShardReply::Overloaded { retry_after_ms: OVERLOADED_RETRY_MS };
        let (message, (_, visitor)) = Message::of(command).zip(self.owner).ok_or_else(busy)?;
        let wait = WAIT_MAX.checked_sub(arrived.elapsed()).ok_or_else(busy)?;
        let (ids, from, kind) = ((session, visitor), message.from, message.kind);
        let rewrite = async {
            let mut new = command.clone();
            if let Some(subject) = subject_of(command) {
                new = with_subject(new, subject_line(&run(filters, ids, (from, kind, subject), wait).await?));
            }
            if message.text.is_empty() {
                return Ok(Some(new));
            }
            let text = run(filters, ids, (from, kind, message.text), wait).await?;
            Ok::<Option<Command>, Stop>(with_text(new, &text))
        };
        let filtered = match rewrite.await {
            Ok(filtered) => filtered,
            Err(Stop::Rejected | Stop::Failed) => None,
            Err(Stop::Busy) => return Err(busy()),
        };
        let command = filtered.unwrap_or_else(|| message.rejection(session));
        Ok(Verdict { command, original: message.text.to_owned() })
    }
}

impl Verdict {
    /// Adds the stored text to the shard's reply, if it is not what the sender wrote.
    pub fn reply(&self, shard: &Shard, session: SessionId, reply: ShardReply) -> ShardReply {
        let ShardReply::Sent { seq, ts_ms, dup } = reply else { return reply };
        // The filters may have changed since the first attempt.
        let stored = if dup {
            stored_text(shard, session, seq)
        } else {
            Message::of(&self.command).map(|message| message.text.to_owned())
        };
        match stored.filter(|text| !text.is_empty() && *text != self.original) {
            Some(text) => ShardReply::Rewritten { seq, ts_ms, dup, text },
            None => reply,
        }
    }
}

/// Runs a site's filters on a visitor's text before anything is stored. The session does not have to exist.
#[derive(Debug, Serialize, Deserialize)]
pub struct FilterRequest {
    pub site: SiteId,
    pub session: SessionId,
    pub visitor: VisitorId,
    pub text: String,
    pub is_edit: bool,
}

impl PeerRequest for FilterRequest {
    const NAME: &str = "filter";
    /// The filtered text. `None`: the site has no filter.
    type Response = Option<String>;
}

impl Plugins {
    /// # Errors
    /// 422: a filter rejects the text, or keeps failing on it. 503: a filter has failed, or the filters are busy.
    pub async fn filter(&self, node: &ClusterNode, request: FilterRequest) -> Result<Option<String>, Problem> {
        let filters = self.filters(node, request.site);
        if filters.is_empty() {
            return Ok(None);
        }
        let message = (Party::Visitor, if request.is_edit { "edit" } else { "message" }, request.text.as_str());
        let filtered = run(&filters, (request.session, request.visitor), message, WAIT_MAX).await;
        let key = xxh3_64_with_seed(request.text.as_bytes(), request.session.0 as u64);
        if filtered.is_ok() {
            FAILING.lock().pop(&key);
        }
        filtered.map(Some).map_err(|stop| match stop {
            Stop::Rejected => refusal(&Refused::Blocked),
            Stop::Failed => failure(key, Instant::now()),
            Stop::Busy => Problem::unavailable("the site's message filters are busy: try again").of_kind("filter-busy"),
        })
    }

    fn filters(&self, node: &ClusterNode, site: SiteId) -> Vec<Arc<Plugin>> {
        let mut all = self.of_site(node, site);
        all.retain(|plugin| plugin.settings.on && plugin.settings.filter);
        all
    }
}

/// The refusal of the text with this hash, on which a filter has just failed.
fn failure(key: u64, now: Instant) -> Problem {
    let first = *FAILING.lock().get_or_insert(key, || now);
    if now.saturating_duration_since(first) < FAILING_MAX {
        refusal(&Refused::FilterFailed).of_kind("filter-failed")
    } else {
        Problem::refused("a message filter kept failing on it for an hour").of_kind("filter-failed")
    }
}

/// Why the filters returned no text.
enum Stop {
    Rejected,
    /// A filter failed, and its setting does not let the text pass.
    Failed,
    Busy,
}

async fn run(
    filters: &[Arc<Plugin>],
    (session, visitor): (SessionId, VisitorId),
    (from, kind, text): (Party, &'static str, &str),
    wait: Duration,
) -> Result<String, Stop> {
    let turn = filters.first().ok_or(Stop::Busy)?.turn(true);
    let _turn = tokio::time::timeout(wait, turn).await.map_err(|_| Stop::Busy)?;
    let from = match from {
        Party::Visitor => "visitor",
        Party::Agent(_) => "agent",
        Party::System | Party::Bot(_) => "system",
    };
    let mut text = text.to_owned();
    for plugin in filters {
        let session = Session { visitor, ..plugin.session(session, None) };
        let input = Input { id: String::new(), hook: Hook::Filter { from, kind, text: text.clone() }, session };
        let actions = match (plugin.run(&input).await, plugin.settings.on_filter_error) {
            (Ok(actions), _) => actions,
            (Err(_), OnFilterError::Pass) => Vec::new(),
            (Err(_), OnFilterError::Reject) => return Err(Stop::Failed),
        };
        for action in actions {
            let Action::Replace(new) = action else {
                metrics::counter!("chat_plugin_rejected_total").increment(1);
                return Err(Stop::Rejected);
            };
            text = new;
        }
    }
    Ok(text)
}

fn stored_text(shard: &Shard, session: SessionId, seq: u64) -> Option<String> {
    let (_, events) = shard.peek(|state, rows| state.events_between(rows, session, (seq, seq), 1)).ok()??;
    let text: &str = match &events.first()?.body {
        EventBody::Message { text, .. } => text,
        EventBody::Act { act, .. } => text_of(act)?.1,
        EventBody::Private(private) => text_of(&private.act)?.1,
        _ => return None,
    };
    Some(text.to_owned())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn filters_skip_only_the_note_about_a_missing_message() {
        for (from, device, is_checked) in [
            (Party::System, DEVICE_LEFT_OUT, false),
            (Party::System, "other", true),
            (Party::Visitor, DEVICE_LEFT_OUT, true),
        ] {
            let act = proto::model::action::Act::Note { text: "why".into(), mentions: Vec::new() };
            let (session, device) = (SessionId(1), device.into());
            let note = Command::Act { session, site: None, from, device, n: 0, cid: "c".into(), act };
            assert_eq!(Filters::apply_to(&note), is_checked, "{note:?}");
        }
    }

    #[test]
    fn text_is_refused_permanently_if_a_filter_keeps_failing_on_it() {
        let start = Instant::now();
        let statuses = [Duration::ZERO, FAILING_MAX / 2, FAILING_MAX].map(|time| failure(1, start + time).status);
        assert_eq!(statuses, [503, 503, 422]);
        assert_eq!(failure(2, start + FAILING_MAX).status, 503);
    }
}
