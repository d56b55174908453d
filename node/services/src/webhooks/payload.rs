//! The body of a delivery.
//! Invariant: a field that the webhook has not asked for is omitted.

use crate::http::event_schema::SessionEvent;
use node_sockets::calls::sessions::SessionState;
use node_sockets::connection::client_event;
use node_sockets::reads::tickets::TicketPriority;
use node_sockets::site::desk::ChannelName;
use proto::client;
use proto::ids::{AgentId, SessionId, TeamId, VisitorId};
use proto::log::command::Event;
use proto::model::customer::Trust;
use serde::Serialize;
use utoipa::ToSchema;

/// An event that is posted to a webhook.
#[derive(Debug, Serialize, ToSchema)]
pub struct WebhookPayload<'a> {
    /// The same as the `webhook-id` header. It never changes, so you can use it to detect duplicates.
    #[schema(example = "4f1c2b7a90de4c31a5b6c7d8e9f00112-15")]
    pub id: String,
    /// The kind of `event`, or `opened`, `missed` or `test`.
    #[serde(rename = "type")]
    #[schema(example = "message")]
    pub kind: &'a str,
    /// When the event happened, in milliseconds since 1970.
    pub timestamp: u64,
    /// The site's name.
    pub site: &'a str,
    #[schema(value_type = String)]
    pub visitor: VisitorId,
    /// The number of the event's conversation, if it has one and is still the session's latest.
    pub ticket_number: Option<u64>,
    /// The event as agents receive it. For `opened`, it began the conversation. For `missed`, it is the newest unread
    /// reply.
    #[schema(value_type = SessionEvent)]
    pub event: client::Event<'a>,
    /// Only for the type `missed`.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub missed: Option<WebhookMissed>,
    /// Only with `details`, and not for erased events.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub customer: Option<WebhookCustomer>,
    /// Only with `details`, and not for erased events. Omitted if the session has no conversation, or a later one.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub ticket: Option<WebhookTicket>,
}

/// The replies that a visitor has not read.
#[derive(Debug, Clone, Serialize, ToSchema)]
pub struct WebhookMissed {
    /// Your own ID for the user, from their identity token. Null if the visitor has not signed in.
    pub user: Option<String>,
    /// The number of unread replies from agents and bots.
    pub unread: u64,
}

/// The customer as agents see them at the time of the delivery.
#[derive(Debug, Clone, Serialize, ToSchema)]
pub struct WebhookCustomer {
    /// The session that names the customer in `/v1/customers`.
    #[schema(value_type = String)]
    pub id: SessionId,
    /// Your own ID for the customer.
    pub user: Option<String>,
    pub name: Option<String>,
    pub email: Option<String>,
    pub phone: Option<String>,
    pub trust: Trust,
}

/// The conversation at the time of the delivery.
#[derive(Debug, Clone, Serialize, ToSchema)]
pub struct WebhookTicket {
    /// Null while only a bot has had the conversation, or while the site's desk has no leader.
    pub number: Option<u64>,
    pub subject: Option<String>,
    pub channel: ChannelName,
    /// The name of the email's channel account.
    pub mailbox: Option<String>,
    pub state: SessionState,
    pub priority: TicketPriority,
    /// The agent who has the open conversation.
    #[schema(value_type = Option<String>, example = "a17")]
    pub agent: Option<AgentId>,
    #[schema(value_type = Option<String>, example = "t2")]
    pub team: Option<TeamId>,
    pub labels: Vec<String>,
}

impl<'a> WebhookPayload<'a> {
    /// The payload of an event itself, without a ticket number or details.
    pub(super) fn new(id: String, site: &'a str, session: SessionId, visitor: VisitorId, event: &'a Event) -> Self {
        let event = client_event(session, visitor, event, true);
        WebhookPayload {
            id,
            kind: event.kind.name(),
            timestamp: event.ts,
            site,
            visitor,
            ticket_number: None,
            event,
            missed: None,
            customer: None,
            ticket: None,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::super::test_delivery::{sample_customer, sample_ticket};
    use super::*;
    use proto::log::command::{EventBody, Party};
    use serde_json::{Value, json};

    const GUIDE: &str = include_str!("../../../../docs/reference/webhooks.md");

    fn field_names(object: &Value) -> Vec<&String> {
        let mut names: Vec<&String> = object.as_object().unwrap().keys().collect();
        names.sort();
        names
    }

    #[test]
    fn guide_example_matches_the_delivered_body() {
        let (_, request) = GUIDE.split_once("```http").unwrap();
        let (_, body) = request.split("```").next().unwrap().split_once("\n\n").unwrap();
        let shown: Value = serde_json::from_str(body).unwrap();
        let session: SessionId = shown["event"]["session"].as_str().unwrap().parse().unwrap();
        let visitor: VisitorId = shown["visitor"].as_str().unwrap().parse().unwrap();
        let (cid, text, attachments) = ("c1".into(), "Hello".into(), Vec::new());
        let (from, device, n, reply_to) = (Party::Visitor, "d1".into(), 1, None);
        let body = EventBody::Message { from, device, n, cid, text, reply_to, attachments };
        let event = Event { seq: 15, ts_ms: 1_795_420_799_512, body };
        let id = cluster::meta::OutgoingIds::default().event(session, event.seq, event.ts_ms);
        let sent =
            WebhookPayload { ticket_number: Some(42), ..WebhookPayload::new(id, "demo", session, visitor, &event) };
        assert_eq!(json!(sent), shown);
    }

    #[test]
    fn guide_example_of_the_details_has_every_field() {
        let (_, example) = GUIDE.split_once("```json").unwrap();
        let shown: Value = serde_json::from_str(example.split("```").next().unwrap()).unwrap();
        assert_eq!(field_names(&shown["customer"]), field_names(&json!(sample_customer())));
        assert_eq!(field_names(&shown["ticket"]), field_names(&json!(sample_ticket())));
    }
}
