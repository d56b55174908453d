//! Sends a made-up event to a webhook, so that its owner can check the receiver.
//! Invariant: it contains no customer's data, returns nothing of the response's body, and changes no delivery state.

use super::delivery_log::Delivery;
use super::payload::{WebhookCustomer, WebhookPayload, WebhookTicket};
use super::signature::signed_headers;
use super::subscription::Subscription;
use crate::app::App;
use cluster::shard::now_ms;
use host::FetchError;
use node_base::http::problem::Problem;
use node_sockets::calls::meta::read_meta;
use node_sockets::calls::sessions::SessionState;
use node_sockets::reads::tickets::TicketPriority;
use node_sockets::site::desk::ChannelName;
use proto::ids::{SessionId, VisitorId, WebhookId};
use proto::log::command::{Event, EventBody, Party};
use proto::model::customer::Trust;
use reqwest::header::HeaderMap;
use reqwest::{Method, Request, StatusCode};
use serde::Serialize;
use std::time::Instant;
use utoipa::ToSchema;

const TEST_KIND: &str = "test";
/// No real session has this ID.
const SESSION: SessionId = SessionId(0);

/// The result of a test delivery.
#[derive(Debug, Serialize, ToSchema)]
pub struct WebhookTest {
    /// Whether the endpoint returned a 2xx status.
    pub delivered: bool,
    /// The endpoint's HTTP status. Null if it did not respond.
    pub status: Option<u16>,
    /// The reason for the failure. Null if the delivery succeeded.
    pub why: Option<String>,
    /// The endpoint's response time in milliseconds.
    pub took_ms: u64,
}

/// Sends one test event, even if the webhook is paused or its receiver has been failing.
/// # Errors
/// 404: there is no such webhook. 422: it has no secret.
pub async fn send_test(app: &App, webhook: WebhookId) -> Result<WebhookTest, Problem> {
    let found = read_meta(app, |state| {
        let row = state.webhooks.get(&webhook)?;
        Some((
            row.rules.clone(),
            state.sites.get(&row.site)?.name.clone(),
            state.webhook_secrets.get(&webhook).cloned(),
        ))
    })?;
    let (rules, site, secrets) = found.ok_or_else(|| Problem::not_found("no such webhook"))?;
    let secrets = secrets.ok_or_else(|| Problem::refused("the webhook has no secret: rotate its secret first"))?;
    let mut random = [0; 16];
    getrandom::fill(&mut random).map_err(|_| Problem::fault("failed to generate random bytes"))?;
    let id = format!("{TEST_KIND}-{}", hex::encode(random));
    let at_ms = now_ms();
    let body = sample_body(&id, &site, at_ms, Subscription::of(&rules).has_details);
    let started = Instant::now();
    let result = Box::pin(post(app, &site, &rules.url, signed_headers(&secrets, &id, at_ms, &body), body)).await;
    let took_ms = u64::try_from(started.elapsed().as_millis()).unwrap_or(u64::MAX);
    let status = result.as_ref().ok().map(StatusCode::as_u16);
    let why = match result {
        Ok(status) => (!status.is_success()).then(|| format!("status {}", status.as_u16())),
        Err(why) => Some(why),
    };
    let kind = TEST_KIND.to_owned();
    let delivery = Delivery { event: id, session: SESSION, kind, at_ms, took_ms, why: why.clone() };
    app.activity.deliveries.note(webhook, delivery);
    Ok(WebhookTest { delivered: why.is_none(), status, why, took_ms })
}

async fn post(app: &App, site: &str, url: &str, headers: HeaderMap, body: String) -> Result<StatusCode, String> {
    let egress = app.outbound.webhook_client(site).ok_or("this node has no HTTP client")?;
    let mut request = Request::new(Method::POST, url.parse().map_err(|_| "the address is not a valid URL")?);
    *request.headers_mut() = headers;
    *request.body_mut() = Some(body.into());
    match egress.send(request).await {
        Ok(response) => Ok(response.status()),
        Err(FetchError::Refused(why) | FetchError::Failed(why)) => Err(why),
        Err(FetchError::Paused(_)) => Err("the receiver has failed repeatedly".to_owned()),
    }
}

fn sample_body(id: &str, site: &str, ts_ms: u64, has_details: bool) -> String {
    let body = EventBody::Message {
        from: Party::Visitor,
        device: TEST_KIND.into(),
        n: 0,
        cid: TEST_KIND.into(),
        text: "This is a test delivery from Everdesk.".into(),
        reply_to: None,
        attachments: Vec::new(),
    };
    let event = Event { seq: 1, ts_ms, body };
    let payload = WebhookPayload {
        kind: TEST_KIND,
        customer: has_details.then(sample_customer),
        ticket: has_details.then(sample_ticket),
        ..WebhookPayload::new(id.to_owned(), site, SESSION, VisitorId(0), &event)
    };
    serde_json::to_string(&payload).expect("payloads are plain data")
}

/// It has no user ID, which could be a real user's.
pub(super) fn sample_customer() -> WebhookCustomer {
    WebhookCustomer {
        id: SESSION,
        user: None,
        name: Some("Test customer".to_owned()),
        email: Some("test@example.com".to_owned()),
        phone: None,
        trust: Trust::Anonymous,
    }
}

pub(super) fn sample_ticket() -> WebhookTicket {
    WebhookTicket {
        number: None,
        subject: Some("Test delivery".to_owned()),
        channel: ChannelName::Web,
        mailbox: None,
        state: SessionState::Waiting,
        priority: TicketPriority::Normal,
        agent: None,
        team: None,
        labels: Vec::new(),
    }
}
