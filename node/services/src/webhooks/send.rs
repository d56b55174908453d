//! Sends the requests of one session to a webhook or a plug-in, and records how the receiver responded.
//! Invariant: no request is sent before the previous one of its batch was confirmed.

use super::Target;
use super::delivery_log::Delivery;
use super::details::{Details, TicketNumber};
use super::outgoing::{Outgoing, OutgoingBatch, Purpose};
use super::payload::WebhookPayload;
use super::signature::signed_headers;
use super::subscription::{MISSED_KIND, OPENED_KIND};
use chat::delivery::webhook_delivery::{BatchSource, DeliveryResult};
use chat::limits::WEBHOOK_BACKLOGS_MAX;
use cluster::meta::WebhookRow;
use cluster::shard::{Shard, now_ms};
use node_base::util::circuit_breaker::State;
use node_base::util::egress::Failed;
use proto::ids::SessionId;
use proto::log::command::{Event, MetaCommand, SecretBytes};
use proto::model::webhook::WebhookRules;
use std::time::{Duration, Instant};

/// The maximum wait for the meta group.
const META_TIMEOUT: Duration = Duration::from_secs(10);

/// What the batches of one round share.
pub(super) struct Round<'a> {
    pub shard: &'a Shard,
    pub target: &'a Target,
    /// No request starts after this time.
    pub until: Instant,
    /// Whether the round tests a receiver that has been failing.
    pub is_trial: bool,
}

impl Round<'_> {
    /// Sends the requests of a batch one after the other, until one fails.
    pub(super) async fn deliver(&self, batch: OutgoingBatch, number: Option<TicketNumber>) -> DeliveryResult {
        let OutgoingBatch { source, session, upto, .. } = batch;
        let target = self.target;
        let result = |next: u64, reason: Option<String>, wait: Duration| {
            let wait_ms = u64::try_from(wait.as_millis()).unwrap_or(0);
            DeliveryResult { source, session, next, upto, reason, wait_ms }
        };
        let mut details = None;
        for request in &batch.requests {
            let is_opened = matches!(request.purpose, Purpose::Opened);
            if is_opened && source == BatchSource::Late && target.opened.lock().contains(&(session, request.seq)) {
                continue;
            }
            let _permit = target.in_flight.acquire().await;
            let is_paused = !self.is_trial && target.breaker.lock().state(Instant::now()) != State::Closed;
            if is_paused || Instant::now() >= self.until {
                return result(request.seq, None, Duration::ZERO);
            }
            if target.subscription.has_details && details.is_none() {
                match Box::pin(Details::read(self.shard, target, session, number)).await {
                    Ok(read) => details = Some(read),
                    Err(why) => return result(request.seq, Some(why.to_owned()), Duration::ZERO),
                }
            }
            if let Err(failed) = self.send(&batch, request, number, details.as_ref()).await {
                return result(request.seq, Some(failed.why), failed.wait);
            }
            if is_opened {
                let mut opened = target.opened.lock();
                opened.truncate(WEBHOOK_BACKLOGS_MAX - 1);
                opened.push_front((session, request.seq));
            }
        }
        result(upto + 1, None, Duration::ZERO)
    }

    async fn send(
        &self,
        batch: &OutgoingBatch,
        Outgoing { event, purpose, .. }: &Outgoing,
        number: Option<TicketNumber>,
        details: Option<&Details>,
    ) -> Result<(), Failed> {
        let target = self.target;
        if target.plugins.is_some() {
            let result = Box::pin(target.run_plugin(batch.session, event)).await;
            target.breaker.lock().record_result(Instant::now(), result.is_ok(), self.is_trial);
            return result.map_err(|why| failed(&why));
        }
        let ids = target.node.upgrade().ok_or_else(|| failed("the node is stopping"))?.outgoing_ids();
        let id = ids.event(batch.session, event.seq, event.ts_ms);
        let mut payload = WebhookPayload::new(id, &target.site, batch.session, batch.visitor, event);
        payload.ticket_number = number.and_then(|number| number.for_event_at(event.ts_ms));
        let kind = match purpose {
            Purpose::Event => None,
            Purpose::Opened => Some(OPENED_KIND),
            Purpose::Missed(missed) => {
                payload.missed = Some(missed.clone());
                Some(MISSED_KIND)
            }
        };
        if let Some(kind) = kind {
            payload.id = format!("{}-{kind}", payload.id);
            payload.kind = kind;
        }
        if let Some(details) = details {
            details.add_to(&mut payload);
        }
        target.post(payload, self.is_trial).await
    }
}

impl Target {
    async fn run_plugin(&self, session: SessionId, event: &Event) -> Result<(), String> {
        let (plugins, hub) = self.plugins.as_ref().expect("the target is a plug-in");
        let (hub, node) = hub.upgrade().zip(self.node.upgrade()).ok_or("the node is stopping")?;
        let plugin = plugins.named(&node, self.row.site, &self.row.name).ok_or("the plug-in was removed")?;
        plugin.handle_event(&hub, session, event).await
    }

    async fn post(&self, payload: WebhookPayload<'_>, is_trial: bool) -> Result<(), Failed> {
        let body = serde_json::to_string(&payload).expect("payloads are plain data");
        let at_ms = now_ms();
        let started = Instant::now();
        let known =
            self.node.upgrade().and_then(|node| node.with_meta(|state| state.webhook_secrets.get(&self.id).cloned()));
        let Some(secrets) = known.flatten() else { return Err(failed("there is no secret to sign it")) };
        let headers = signed_headers(&secrets, &payload.id, at_ms, &body);
        let sent = match self.row.rules.url.parse() {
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
        let session = payload.event.session;
        let kind = payload.kind.to_owned();
        self.log.note(self.id, Delivery { event: payload.id, session, kind, at_ms, took_ms, why });
        if sent.as_ref().is_err_and(|failed| failed.is_gone) {
            self.turn_off().await;
        }
        sent
    }

    /// Turns the webhook off because its receiver returned 410 (Gone). Events are kept in case it is turned on again.
    async fn turn_off(&self) {
        let Some(node) = self.node.upgrade() else { return };
        // The webhook's URL may have changed in the meantime.
        if !node.meta_catch_up(META_TIMEOUT).await
            || node.with_meta(|state| state.webhooks.get(&self.id) == Some(&self.row)) != Some(true)
        {
            return;
        }
        let WebhookRow { site, name, rules } = self.row.clone();
        tracing::warn!(webhook = %self.id, name, "disabled a webhook because its endpoint returned 410 Gone");
        // Without a secret, this command can change a webhook but not create one.
        let (rules, secret) = (WebhookRules { on: false, ..rules }, SecretBytes(Vec::new()));
        node.meta_propose(MetaCommand::PutWebhook { site, name, rules, secret }, META_TIMEOUT).await;
    }
}

fn failed(why: &str) -> Failed {
    Failed { why: why.to_owned(), ..Failed::default() }
}
