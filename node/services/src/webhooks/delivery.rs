//! Delivers the events of one shard to one webhook, as long as this node leads the shard: reads events, sends them, and
//! writes the progress to the Raft log.
//! Invariant: an event is logged as delivered only after the receiver has confirmed it.

use super::Target;
use super::details::read_numbers;
use super::outgoing::{OutgoingBatch, hold_back_recent_replies};
use super::send::Round;
use super::wakeups::CHECK_INTERVAL;
use chat::delivery::webhook_delivery::{BatchSource, DeliveryQueue, DeliveryResult, EventBatch};
use cluster::shard::{Shard, now_ms};
use node_base::util::circuit_breaker::State;
use proto::ids::{Epoch, SessionId};
use proto::log::command::{Command, Event};
use proto::model::reader::Reader;
use proto::model::webhook::WebhookChange;
use proto::peer::ShardReply;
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
    /// A reply counts as missed after this time.
    After(Duration),
    WhenWoken,
}

/// What a round has read.
#[derive(Default)]
struct Reading {
    batches: Vec<OutgoingBatch>,
    /// The results for dead letters whose events are lost.
    lost: Vec<DeliveryResult>,
    /// Whether the feed has more events that can be sent now.
    is_behind: bool,
    /// When the next event in the feed is due, in milliseconds since 1970, if it is held back.
    held_until_ms: Option<u64>,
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
            Ok(Next::After(pause)) => tokio::time::sleep(pause.clamp(CHECK_INTERVAL, ROUND)).await,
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
    if is_outdated(target) {
        return Ok(Next::Soon);
    }
    let state = match shard.peek(|state, rows| state.webhook(rows, target.cursor))? {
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
    let Reading { batches, lost, is_behind, held_until_ms } = match read_batches(shard, target, &mut active, is_trial) {
        Ok(taken) => taken,
        Err(error) => {
            if is_trial {
                target.breaker.lock().release_trial(Instant::now());
            }
            return Err(error);
        }
    };
    if is_trial && batches.iter().all(|batch| batch.requests.is_empty()) {
        target.breaker.lock().release_trial(Instant::now());
    }
    let numbers = Box::pin(read_numbers(shard, target, &batches)).await;
    let round = Round { shard, target, until: Instant::now() + ROUND, is_trial };
    let sent = batches.into_iter().map(|batch| {
        let number = numbers.get(&batch.session).copied();
        round.deliver(batch, number)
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
    Ok(match held_until_ms {
        _ if has_more => Next::Now,
        _ if !is_idle => Next::Soon,
        Some(due_ms) => Next::After(Duration::from_millis(due_ms.saturating_sub(now_ms()))),
        None => Next::WhenWoken,
    })
}

/// Whether the webhook has changed since its task started. The task is replaced only at the next check, and until then
/// it must not send or skip events by the old settings.
fn is_outdated(target: &Target) -> bool {
    let Some(node) = target.node.upgrade().filter(|_| target.plugins.is_none()) else { return false };
    node.with_meta(|state| state.webhooks.get(&target.id) == Some(&target.row)) == Some(false)
}

/// Reads the events to send now. With `is_trial`, it reads only one event, to test a receiver that has been failing.
fn read_batches(
    shard: &Shard,
    target: &Target,
    queue: &mut DeliveryQueue,
    is_trial: bool,
) -> Result<Reading, chat::ApplyError> {
    let reader = target.reader();
    let wants = |event: &Event| target.may_want(event);
    let capped = |limit: usize| if is_trial { 1 } else { limit };
    let is_full = |reading: &Reading| is_trial && !reading.batches.is_empty();
    let prepare_delayed = |batch| match target.prepare(shard, batch) {
        Err(chat::ApplyError::Archived(_)) => Ok(None),
        prepared => prepared.map(Some),
    };
    // Delayed events come first: with a slow receiver there may be no time for more.
    let mut reading = Reading::default();
    for (session, next, upto) in queue.due_retries(now_ms()) {
        if is_full(&reading) {
            break;
        }
        let Some((mut batch, _)) =
            read_delayed(shard, reader, BatchSource::Late, session, (next, upto), capped(DELAYED_EVENTS_MAX))?
        else {
            continue;
        };
        batch.events.retain(wants);
        reading.batches.extend(prepare_delayed(batch)?);
    }
    for (number, session, seq) in queue.replays().into_iter().take(DELAYED_EVENTS_MAX) {
        if is_full(&reading) {
            break;
        }
        match read_delayed(shard, reader, BatchSource::Dead(number), session, (seq, seq), 1)? {
            Some((batch, false)) => reading.batches.extend(prepare_delayed(batch)?),
            Some((_, true)) => reading.lost.push(unreadable(number, session, seq)),
            None => {}
        }
    }
    if let Some((after, limit)) = queue.next_read().filter(|_| !is_full(&reading)) {
        let mut page = shard.peek_blocking(|state, rows| state.feed(rows, reader, after, capped(limit), BYTES_MAX))?;
        if target.is_for_missed() {
            reading.held_until_ms = hold_back_recent_replies(&mut page, now_ms());
        }
        reading.is_behind = page.next < page.head && reading.held_until_ms.is_none();
        for batch in queue.take(page, wants) {
            reading.batches.extend(Some(target.prepare(shard, batch)?).filter(|batch| !batch.requests.is_empty()));
        }
    }
    Ok(reading)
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
    reader: Reader,
    source: BatchSource,
    session: SessionId,
    (next, upto): (u64, u64),
    limit: usize,
) -> Result<Option<(EventBatch, bool)>, chat::ApplyError> {
    let read = |state: &mut chat::Shard, rows: &dyn chat::Rows| {
        state.seen_by(reader).events_between(rows, session, (next, upto), limit)
    };
    let (found, is_lost) = match shard.peek_reporting_loss(read) {
        Err(chat::ApplyError::Archived(_)) => return Ok(None),
        found => found?,
    };
    let (visitor, events) = found.unwrap_or_default();
    let upto = events.last().map_or(upto, |event| event.seq);
    Ok(Some((EventBatch { source, session, visitor, events, upto }, is_lost)))
}

/// Logs a change. Returns false if it was refused or the result is unknown.
async fn log(shard: &Arc<Shard>, target: &Target, change: WebhookChange) -> bool {
    let reply = shard.propose_and_wait(&Command::Webhook { webhook: target.cursor, change });
    matches!(tokio::time::timeout(COMMIT_TIMEOUT, reply).await, Ok(ShardReply::Done))
}
