//! Delivers the events of one shard to one webhook, as long as this node leads the shard: reads events, sends them, and
//! writes the progress to the Raft log.
//! Invariant: an event is logged as delivered only after the receiver has confirmed it.

use super::Target;
use super::delivery_log::Delivery;
use super::signature::sign;
use super::wakeups::CHECK_INTERVAL;
use chat::delivery::webhook_delivery::{BatchSource, DeliveryQueue, DeliveryResult, EventBatch};
use cluster::meta::WebhookRow;
use cluster::shard::{Shard, now_ms};
use node_base::util::circuit_breaker::State;
use node_sockets::calls::ticket_numbers::{self, Wanted};
use node_sockets::connection::client_event;
use proto::client;
use proto::ids::{Epoch, SessionId, VisitorId};
use proto::log::command::{Command, Event, EventBody, MetaCommand, SecretBytes};
use proto::model::webhook::{WebhookChange, WebhookRules};
use proto::peer::ShardReply;
use reqwest::header::{CONTENT_TYPE, HeaderMap, HeaderName, HeaderValue};
use serde::Serialize;
use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::{Duration, Instant};

/// After this time a round starts no more deliveries, so that its progress is logged.
const ROUND: Duration = Duration::from_secs(10);
/// Time limit for one delivery.
const DELIVERY_TIMEOUT: Duration = Duration::from_secs(20);
/// Pause after rows could not be read or the log refused a change.
const ERROR_BACKOFF: Duration = Duration::from_secs(1);
/// The maximum wait for a change to be logged.
const COMMIT_TIMEOUT: Duration = Duration::from_secs(10);
/// The approximate maximum size of the events in one read, in bytes.
const BYTES_MAX: usize = 1 << 20;
/// The maximum number of dead letters, and of delayed events per session, that are read at a time.
const DELAYED_EVENTS_MAX: usize = 32;

/// When the next round starts.
enum Next {
    Now,
    /// A retry or the circuit breaker may become due.
    Soon,
    WhenWoken,
}

/// Runs until it is dropped, or until this node no longer leads the shard.
pub async fn run(shard: Arc<Shard>, epoch: Epoch, target: Arc<Target>) {
    let mut queue = None;
    let mut wakeups = target.wakeups.subscribe(shard.id, target.row.site);
    while shard.serving() == Some(epoch) {
        wakeups.mark_unchanged();
        match round(&shard, &target, &mut queue).await {
            Ok(Next::Now) => {}
            Ok(Next::Soon) => tokio::time::sleep(CHECK_INTERVAL).await,
            Ok(Next::WhenWoken) => wakeups.changed().await.expect("a sender is kept while it has a receiver"),
            // Report the read error and back off. If the archive is down, delivery waits until it is back.
            Err(error) => {
                shard.unreadable(&error);
                queue = None;
                tokio::time::sleep(ERROR_BACKOFF).await;
            }
        }
    }
}

async fn round(
    shard: &Arc<Shard>,
    target: &Arc<Target>,
    queue: &mut Option<DeliveryQueue>,
) -> Result<Next, chat::ApplyError> {
    let state = match shard.peek(|state, rows| state.webhook(rows, target.id))? {
        (Some(state), _) => state,
        (None, _) => {
            log(shard, target, WebhookChange::Begin).await;
            return Ok(Next::Soon);
        }
    };
    // While the receiver keeps failing, nothing is read for it.
    let is_trial = match target.breaker.lock().state(Instant::now()) {
        State::Open(_) => return Ok(Next::Soon),
        State::Trial => true,
        State::Closed => false,
    };
    if is_trial && !target.breaker.lock().try_once(Instant::now(), DELIVERY_TIMEOUT) {
        return Ok(Next::Soon);
    }
    let mut active = match queue.take() {
        Some(mut known) => {
            known.refresh(state);
            known
        }
        None => DeliveryQueue::new(state, u64::from(target.row.rules.give_up_s) * 1_000),
    };
    let (batches, lost, is_behind) = match read_batches(shard, target, &mut active, is_trial) {
        Ok(taken) => taken,
        Err(error) => {
            if is_trial {
                target.breaker.lock().release_trial(Instant::now());
            }
            return Err(error);
        }
    };
    if is_trial && batches.iter().all(|batch| batch.events.is_empty()) {
        target.breaker.lock().release_trial(Instant::now());
    }
    let tickets = Box::pin(read_tickets(shard, target, &batches)).await;
    let until = Instant::now() + ROUND;
    let sent = batches.into_iter().map(|batch| {
        let ticket = tickets.get(&batch.session).copied();
        deliver(target, batch, ticket, until, is_trial)
    });
    let mut results = futures_util::future::join_all(sent).await;
    results.extend(lost);
    let has_more = is_behind || !results.is_empty();
    if let Some(step) = active.step(results, now_ms()) {
        metrics::counter!("chat_webhook_given_up_total").increment(step.given_up.len() as u64);
        metrics::counter!("chat_webhook_missed_total").increment(step.missed);
        if !log(shard, target, WebhookChange::Step(Box::new(step))).await {
            // Progress that was not logged is lost. The next round starts again from the logged state, and sends those
            // events again.
            tokio::time::sleep(ERROR_BACKOFF).await;
            return Ok(Next::Soon);
        }
    }
    let is_idle = queue.insert(active).is_idle() && !is_trial;
    Ok(match () {
        () if has_more => Next::Now,
        () if is_idle => Next::WhenWoken,
        () => Next::Soon,
    })
}

/// Reads the events to send now, and whether the feed has more. With `is_trial`, it reads only one event, to test a
/// receiver that has been failing.
fn read_batches(
    shard: &Shard,
    target: &Target,
    queue: &mut DeliveryQueue,
    is_trial: bool,
) -> Result<(Vec<EventBatch>, Vec<DeliveryResult>, bool), chat::ApplyError> {
    let wants = |event: &Event| is_subscribed(&target.row.rules.kinds, event);
    let capped = |limit: usize| if is_trial { 1 } else { limit };
    // Delayed events come first: with a slow receiver there may be no time for more.
    let (mut batches, mut lost, mut is_behind) = (Vec::new(), Vec::new(), false);
    let is_full = |batches: &[EventBatch]| is_trial && !batches.is_empty();
    for (session, next, upto) in queue.due_retries(now_ms()) {
        if is_full(&batches) {
            break;
        }
        let Some((mut batch, _)) =
            read_delayed(shard, BatchSource::Late, session, (next, upto), capped(DELAYED_EVENTS_MAX))?
        else {
            continue;
        };
        batch.events.retain(wants);
        batches.push(batch);
    }
    for (number, session, seq) in queue.replays().into_iter().take(DELAYED_EVENTS_MAX) {
        if is_full(&batches) {
            break;
        }
        match read_delayed(shard, BatchSource::Dead(number), session, (seq, seq), 1)? {
            Some((batch, false)) => batches.push(batch),
            Some((_, true)) => lost.push(unreadable(number, session, seq)),
            None => {}
        }
    }
    if let Some((after, limit)) = queue.next_read().filter(|_| !is_full(&batches)) {
        let site = target.row.site;
        let page = shard.peek_blocking(|state, rows| state.feed(rows, site, after, capped(limit), BYTES_MAX))?;
        is_behind = page.next < page.head;
        batches.extend(queue.take(page, wants));
    }
    Ok((batches, lost, is_behind))
}

/// The result for a dead letter whose event is no longer in the archive: it stays a dead letter.
fn unreadable(number: u64, session: SessionId, seq: u64) -> DeliveryResult {
    let reason = Some("the archive does not have the event any more".to_owned());
    DeliveryResult { source: BatchSource::Dead(number), session, next: seq, upto: seq, reason, wait_ms: 0 }
}

/// Reads a session's delayed events, and returns whether any of them is lost. Events of a deleted session are dropped.
/// Returns `None` if the archive is unavailable, so that other sessions do not have to wait for it.
fn read_delayed(
    shard: &Shard,
    source: BatchSource,
    session: SessionId,
    (next, upto): (u64, u64),
    limit: usize,
) -> Result<Option<(EventBatch, bool)>, chat::ApplyError> {
    let read =
        |state: &mut chat::Shard, rows: &dyn chat::Rows| state.events_between(rows, session, (next, upto), limit);
    let (found, is_lost) = match shard.peek_reporting_loss(read) {
        Err(chat::ApplyError::Archived(_)) => return Ok(None),
        found => found?,
    };
    let (visitor, events) = found.unwrap_or_default();
    let upto = events.last().map_or(upto, |event| event.seq);
    Ok(Some((EventBatch { source, session, visitor, events, upto }, is_lost)))
}

/// The number of a session's latest conversation. Its events are those from `opened_ms` on.
#[derive(Clone, Copy)]
struct Ticket {
    number: u64,
    opened_ms: u64,
}

/// Reads the tickets of a round with one request. If they cannot be read, the events are sent without their numbers.
async fn read_tickets(shard: &Shard, target: &Target, batches: &[EventBatch]) -> BTreeMap<SessionId, Ticket> {
    let Some(node) = target.node.upgrade().filter(|_| target.plugins.is_none()) else { return BTreeMap::new() };
    let wanted_by = |batch: &EventBatch| {
        let age_ms = now_ms().saturating_sub(batch.events.last()?.ts_ms);
        let latest = shard.peek(|state, rows| state.latest_conversation(rows, batch.session)).ok()??;
        Some(Wanted { latest, age_ms })
    };
    let wanted: Vec<Wanted> = batches.iter().filter_map(wanted_by).collect();
    if wanted.is_empty() {
        return BTreeMap::new();
    }
    let numbers = ticket_numbers::wait_for(&node, target.row.site, &wanted).await.unwrap_or_default();
    let ticket = |one: &Wanted| {
        Some((one.latest.session, Ticket { number: one.number(&numbers)?, opened_ms: one.latest.opened_ms }))
    };
    wanted.iter().filter_map(ticket).collect()
}

/// Sends the events of a batch one after the other, until one fails.
async fn deliver(
    target: &Target,
    batch: EventBatch,
    ticket: Option<Ticket>,
    until: Instant,
    is_trial: bool,
) -> DeliveryResult {
    let EventBatch { source, session, visitor, events, upto } = batch;
    let result = |next: u64, reason: Option<String>, wait: Duration| {
        let wait_ms = u64::try_from(wait.as_millis()).unwrap_or(0);
        DeliveryResult { source, session, next, upto, reason, wait_ms }
    };
    for event in events {
        let _permit = target.in_flight.acquire().await;
        let is_paused = !is_trial && target.breaker.lock().state(Instant::now()) != State::Closed;
        if is_paused || Instant::now() >= until {
            return result(event.seq, None, Duration::ZERO);
        }
        let number = ticket.filter(|ticket| ticket.opened_ms <= event.ts_ms).map(|ticket| ticket.number);
        if let Err(failed) = target.send(session, visitor, &event, number, is_trial).await {
            return result(event.seq, Some(failed.why), failed.wait);
        }
    }
    result(upto + 1, None, Duration::ZERO)
}

/// Logs a change. Returns false if it was refused or the result is unknown.
async fn log(shard: &Arc<Shard>, target: &Target, change: WebhookChange) -> bool {
    let reply = shard.propose_and_wait(&Command::Webhook { webhook: target.id, change });
    matches!(tokio::time::timeout(COMMIT_TIMEOUT, reply).await, Ok(ShardReply::Done))
}

/// The body of a delivery.
#[derive(Serialize)]
struct Body<'a> {
    /// The id of the event, which never changes. Receivers can use it to recognize repeated deliveries.
    id: &'a str,
    #[serde(rename = "type")]
    kind: &'static str,
    /// When the event happened, in milliseconds since 1970.
    timestamp: u64,
    /// The site's name.
    site: &'a str,
    visitor: VisitorId,
    /// The number of the event's conversation, if it has one and is still the session's latest.
    ticket_number: Option<u64>,
    /// The event as agents see it; see `event` in the client protocol.
    event: client::Event<'a>,
}

/// Whether a webhook for these kinds gets the event. Without any kinds, it gets all.
pub fn is_subscribed(kinds: &[String], event: &Event) -> bool {
    // Most webhooks subscribe to every kind, so skip the copy that is needed to determine the event's kind.
    if kinds.is_empty() {
        return true;
    }
    let kind = client_event(SessionId(0), VisitorId(0), event, true).kind.name();
    let has = |kind: &str| kinds.iter().any(|wanted| wanted == kind);
    // An edit of a note contains the note's text, so it also requires a subscription to notes.
    has(kind) && (has("note") || !matches!(event.body, EventBody::Private(_)))
}

impl Target {
    async fn send(
        &self,
        session: SessionId,
        visitor: VisitorId,
        event: &Event,
        ticket_number: Option<u64>,
        is_trial: bool,
    ) -> Result<(), node_base::util::egress::Failed> {
        if let Some((plugins, hub)) = &self.plugins {
            let run = async {
                let (hub, node) = hub.upgrade().zip(self.node.upgrade()).ok_or("the node is stopping")?;
                let plugin = plugins.named(&node, self.row.site, &self.row.name).ok_or("the plug-in was removed")?;
                plugin.handle_event(&hub, session, event).await
            };
            let result = Box::pin(run).await;
            self.breaker.lock().record_result(Instant::now(), result.is_ok(), is_trial);
            return result.map_err(|why| node_base::util::egress::Failed { why, ..Default::default() });
        }
        let Some(ids) = self.node.upgrade().map(|node| node.outgoing_ids()) else {
            return Err(node_base::util::egress::Failed { why: "the node is stopping".into(), ..Default::default() });
        };
        let id = ids.event(session, event.seq, event.ts_ms);
        let client_view = client_event(session, visitor, event, true);
        let kind = client_view.kind.name();
        let body = Body {
            id: &id,
            kind,
            timestamp: event.ts_ms,
            site: &self.site,
            visitor,
            ticket_number,
            event: client_view,
        };
        let body = serde_json::to_string(&body).expect("events are plain data");
        let at_ms = now_ms();
        let started = Instant::now();
        let failed = |why: &str| node_base::util::egress::Failed { why: why.to_owned(), ..Default::default() };
        let known =
            self.node.upgrade().and_then(|node| node.with_meta(|state| state.webhook_secrets.get(&self.id).cloned()));
        let Some(secrets) = known.flatten() else { return Err(failed("there is no secret to sign it")) };
        let headers = HeaderMap::from_iter([
            (CONTENT_TYPE, HeaderValue::from_static("application/json")),
            (WEBHOOK_ID.clone(), plain(&id)),
            (WEBHOOK_TIMESTAMP.clone(), plain(&(at_ms / 1_000).to_string())),
            (WEBHOOK_SIGNATURE.clone(), plain(&sign(&secrets, &id, at_ms, &body))),
        ]);
        let url = self.row.rules.url.parse();
        let sent = match url {
            Ok(url) => self.egress.post(url, headers, body).await,
            Err(_) => Err(failed("the address is not a valid URL")),
        };
        self.breaker.lock().record_result(Instant::now(), sent.is_ok(), is_trial);
        let result = if sent.is_ok() { "delivered" } else { "failed" };
        metrics::counter!("chat_webhook_deliveries_total", "result" => result).increment(1);
        let took = started.elapsed();
        metrics::histogram!("chat_webhook_delivery_seconds").record(took.as_secs_f64());
        let why = sent.as_ref().err().map(|failed| failed.why.clone());
        let took_ms = u64::try_from(took.as_millis()).unwrap_or(u64::MAX);
        self.log.note(self.id, Delivery { event: id, session, kind: kind.to_owned(), at_ms, took_ms, why });
        if sent.as_ref().is_err_and(|failed| failed.is_gone) {
            self.turn_off().await;
        }
        sent
    }

    /// Turns the webhook off because its receiver returned 410 (Gone). Events are kept in case it is turned on again.
    async fn turn_off(&self) {
        let Some(node) = self.node.upgrade() else { return };
        // The webhook's URL may have changed in the meantime.
        if !node.meta_catch_up(COMMIT_TIMEOUT).await
            || node.with_meta(|state| state.webhooks.get(&self.id) == Some(&self.row)) != Some(true)
        {
            return;
        }
        let WebhookRow { site, name, rules } = self.row.clone();
        tracing::warn!(webhook = %self.id, name, "disabled a webhook because its endpoint returned 410 Gone");
        // Without a secret, this command can change a webhook but not create one.
        let (rules, secret) = (WebhookRules { on: false, ..rules }, SecretBytes(Vec::new()));
        node.meta_propose(MetaCommand::PutWebhook { site, name, rules, secret }, COMMIT_TIMEOUT).await;
    }
}

static WEBHOOK_ID: HeaderName = HeaderName::from_static("webhook-id");
static WEBHOOK_TIMESTAMP: HeaderName = HeaderName::from_static("webhook-timestamp");
static WEBHOOK_SIGNATURE: HeaderName = HeaderName::from_static("webhook-signature");

fn plain(text: &str) -> HeaderValue {
    HeaderValue::from_str(text).expect("ids, numbers and signatures are plain text")
}

#[cfg(test)]
mod tests {
    use super::*;
    use proto::log::command::Party;

    #[test]
    fn a_webhook_without_notes_gets_no_edits_of_notes() {
        use proto::model::action::{Act, PrivateAct};
        let (from, act) = (Party::System, Act::Edit { seq: 1, text: "secret".into() });
        let private = PrivateAct { from, device: "d".into(), n: 0, cid: "c".into(), act, attachments: Vec::new() };
        let event = Event { seq: 2, ts_ms: 1, body: EventBody::Private(Box::new(private)) };
        assert!(!is_subscribed(&["edited".into()], &event));
        assert!(is_subscribed(&["edited".into(), "note".into()], &event));
    }

    #[test]
    fn guide_example_matches_the_delivered_body() {
        let guide = include_str!("../../../../docs/reference/webhooks.md");
        let (_, request) = guide.split_once("```http").unwrap();
        let (_, body) = request.split("```").next().unwrap().split_once("\n\n").unwrap();
        let shown: serde_json::Value = serde_json::from_str(body).unwrap();
        let session: SessionId = shown["event"]["session"].as_str().unwrap().parse().unwrap();
        let visitor: VisitorId = shown["visitor"].as_str().unwrap().parse().unwrap();
        let (cid, text, attachments) = ("c1".into(), "Hello".into(), Vec::new());
        let (from, device, n, reply_to) = (Party::Visitor, "d1".into(), 1, None);
        let body = EventBody::Message { from, device, n, cid, text, reply_to, attachments };
        let event = Event { seq: 15, ts_ms: 1_795_420_799_512, body };
        let id = cluster::meta::OutgoingIds::default().event(session, event.seq, event.ts_ms);
        let client_view = client_event(session, visitor, &event, true);
        let kind = client_view.kind.name();
        let sent = Body {
            id: &id,
            kind,
            timestamp: event.ts_ms,
            site: "demo",
            visitor,
            ticket_number: Some(42),
            event: client_view,
        };
        assert_eq!(serde_json::to_value(&sent).unwrap(), shown);
    }
}
