//! Reads the ticket number, the customer and the ticket that accompany a session's events.
//! Invariant: they are read for each attempt and never stored, so a retry or a replay cannot reveal erased data.

use super::Target;
use super::outgoing::OutgoingBatch;
use super::payload::{WebhookCustomer, WebhookPayload, WebhookTicket};
use chat::{ApplyError, KnownCustomer, Rows, SessionView};
use cluster::shard::{Shard, now_ms};
use node_sockets::calls::ticket_numbers::{self, Wanted};
use node_sockets::reads::known_customer::ClusterSource;
use node_sockets::reads::tickets::{TicketPriority, TicketView};
use node_sockets::site::desk::ChannelName;
use proto::client::EventKind;
use proto::ids::SessionId;
use proto::model::customer::Trust;
use proto::model::desk::Channel;
use proto::model::reader::Reader;
use std::collections::BTreeMap;
use std::time::Duration;

/// The maximum wait for a customer, whose sessions can be in other shards.
const CUSTOMER_TIMEOUT: Duration = Duration::from_secs(5);
const UNREADABLE_TEXT: &str = "the customer cannot be read right now";

/// The number of a session's latest conversation. Its events are those from `opened_ms` on.
#[derive(Clone, Copy)]
pub(super) struct TicketNumber {
    number: u64,
    opened_ms: u64,
}

impl TicketNumber {
    pub(super) fn for_event_at(self, ts_ms: u64) -> Option<u64> {
        (self.opened_ms <= ts_ms).then_some(self.number)
    }
}

/// Reads the numbers of a round with one request. If they cannot be read, the events are sent without them.
pub(super) async fn read_numbers(
    shard: &Shard,
    target: &Target,
    batches: &[OutgoingBatch],
) -> BTreeMap<SessionId, TicketNumber> {
    let Some(node) = target.node.upgrade().filter(|_| target.plugins.is_none()) else { return BTreeMap::new() };
    let wanted_by = |batch: &OutgoingBatch| {
        let age_ms = now_ms().saturating_sub(batch.requests.last()?.event.ts_ms);
        let latest = shard
            .peek(|state, rows| state.seen_by(target.reader()).latest_conversation(rows, batch.session))
            .ok()??;
        Some(Wanted { latest, age_ms })
    };
    let wanted: Vec<Wanted> = batches.iter().filter_map(wanted_by).collect();
    if wanted.is_empty() {
        return BTreeMap::new();
    }
    let numbers = ticket_numbers::wait_for(&node, target.row.site, &wanted).await.unwrap_or_default();
    let ticket = |one: &Wanted| {
        Some((one.latest.session, TicketNumber { number: one.number(&numbers)?, opened_ms: one.latest.opened_ms }))
    };
    wanted.iter().filter_map(ticket).collect()
}

/// A session's customer and latest conversation. A deleted session has neither.
#[derive(Default)]
pub(super) struct Details {
    customer: Option<WebhookCustomer>,
    ticket: Option<WebhookTicket>,
    /// Older events may belong to an earlier conversation.
    ticket_since_ms: u64,
}

impl Details {
    /// # Errors
    /// The reason to retry the delivery. A payload without its customer would look like an anonymous visitor's.
    pub(super) async fn read(
        shard: &Shard,
        target: &Target,
        session: SessionId,
        number: Option<TicketNumber>,
    ) -> Result<Details, &'static str> {
        let node = target.node.upgrade().ok_or(UNREADABLE_TEXT)?;
        let source = ClusterSource(&node);
        let known = Box::pin(channels::customer::read(&source, target.row.site, session));
        let known = tokio::time::timeout(CUSTOMER_TIMEOUT, known).await.ok().and_then(Result::ok);
        let Some(known) = known.ok_or(UNREADABLE_TEXT)? else { return Ok(Details::default()) };
        let read = shard.peek(|state, rows| -> Result<Details, ApplyError> {
            let Some(view) = state.seen_by(target.reader()).session(rows, session)? else {
                return Ok(Details::default());
            };
            let latest = state.seen_by(target.reader()).latest_conversation(rows, session)?;
            let ticket = latest.map(|_| ticket_of(state, rows, target.reader(), session, &view, number)).transpose()?;
            // An email thread is usually one conversation, however often it reopens.
            let ticket_since_ms = latest.filter(|latest| latest.conversation > 1).map_or(0, |latest| latest.opened_ms);
            Ok(Details { customer: Some(customer_of(session, &view, &known)), ticket, ticket_since_ms })
        });
        read.inspect_err(|error| shard.unreadable(error)).map_err(|_| UNREADABLE_TEXT)
    }

    pub(super) fn add_to(&self, payload: &mut WebhookPayload<'_>) {
        // The customer's other sessions may not be erased yet, or the visitor may have returned since.
        if !matches!(payload.event.kind, EventKind::Gone | EventKind::Erased { .. }) {
            payload.customer = self.customer.clone();
            payload.ticket = self.ticket.clone().filter(|_| self.ticket_since_ms <= payload.timestamp);
        }
    }
}

fn customer_of(session: SessionId, view: &SessionView, known: &KnownCustomer) -> WebhookCustomer {
    let value = |name: &str| known.internal.value(name).map(str::to_owned);
    let signed = view.identity.as_ref().map(|identity| identity.user().to_owned());
    WebhookCustomer {
        id: known.root.unwrap_or(session),
        // Unlike `value`, this ignores what the visitor's page has reported.
        user: signed.or_else(|| known.internal.attributes().get("user").cloned()),
        name: value("name"),
        email: value("email"),
        phone: value("phone"),
        trust: trust_in_address(known.trust, view.channel, value("email").is_some()),
    }
}

/// A messaging platform verifies its user, but not the email address that they enter.
fn trust_in_address(trust: Trust, channel: Channel, has_email: bool) -> Trust {
    let is_platform = channel != Channel::EMAIL && !channel.is_visitor_selectable();
    if trust == Trust::Verified && is_platform && has_email { Trust::Unverified } else { trust }
}

fn ticket_of(
    state: &chat::Shard,
    rows: &dyn Rows,
    reader: Reader,
    session: SessionId,
    view: &SessionView,
    number: Option<TicketNumber>,
) -> Result<WebhookTicket, ApplyError> {
    let fields = state.ticket(rows, reader, session)?.map(|ticket| TicketView::of(session, ticket));
    Ok(WebhookTicket {
        number: number.map(|known| known.number),
        priority: fields.as_ref().map_or(TicketPriority::Normal, |fields| fields.priority),
        subject: fields.and_then(|fields| fields.subject),
        channel: ChannelName::of(view.channel),
        mailbox: state.seen_by(reader).list_details(rows, session)?.mailbox,
        state: view.standing.into(),
        agent: view.open.and_then(|open| open.agent),
        team: view.team.filter(|team| team.0 > 0),
        labels: view.labels.clone(),
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn platform_does_not_verify_an_email_address() {
        let trust = |channel: &str, has_email| trust_in_address(Trust::Verified, channel.parse().unwrap(), has_email);
        assert_eq!(trust("api", true), Trust::Unverified);
        assert_eq!([trust("api", false), trust("email", true), trust("web", true)], [Trust::Verified; 3]);
    }
}
