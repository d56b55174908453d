//! Sends the requests of bots' HTTP actions.
//! Invariant: a confirmed request is sent only after a note about it is stored, so agents know of it however the
//! conversation is handed off. Every repetition of it has the same idempotency key.

use super::Bots;
use super::settings::Bot;
use bots::{ACTION_NOTE_PREFIX, ActionOutcome, ActionRequest, BotMessage, HttpAction};
use http::{HeaderName, HeaderValue};
use proto::ids::{SessionId, SiteId};
use proto::log::command::{Command, Party, Target};
use proto::model::action::Act;
use proto::model::connector::{ConnectorKey, ConnectorKind};
use proto::peer::{ShardCall, ShardReply};
use std::collections::BTreeMap;
use std::time::Duration;

const HEADERS_MAX: usize = 8;
/// The node sets these headers itself.
const RESERVED_HEADERS: [&str; 6] =
    ["connection", "content-length", "content-type", "host", "idempotency-key", "transfer-encoding"];
const TIMEOUT: Duration = Duration::from_secs(10);
const RETRY_AFTER: Duration = Duration::from_millis(200);

/// An action as the meta group stores it.
#[derive(Default)]
pub struct StoredAction {
    pub name: String,
    pub settings: HttpAction,
    /// The request headers. They are stored as JSON in the connector's secret.
    pub headers: BTreeMap<String, String>,
}

/// Checks an action's secret headers. The error is a message for the user.
pub fn check_headers(headers: &BTreeMap<String, String>) -> Result<(), &'static str> {
    let is_name = |name: &str| name.parse::<HeaderName>().is_ok_and(|name| !RESERVED_HEADERS.contains(&name.as_str()));
    match () {
        () if headers.len() > HEADERS_MAX => Err("an action can have at most 8 headers"),
        () if !headers.keys().all(|name| is_name(name)) => Err("headers: a name is invalid, or is set by the server"),
        () if headers.values().any(|value| HeaderValue::from_str(value).is_err()) => {
            Err("headers: a value must be one line")
        }
        () => Ok(()),
    }
}

/// Includes the time, because a conversation from a restored backup uses the same seqs again.
fn idempotency_key(session: SessionId, confirmation: &BotMessage) -> String {
    let event = format!("action {session} {} {}", confirmation.seq, confirmation.ts_ms);
    hex::encode(&node_base::util::secrets::hash_token(&event)[..16])
}

impl Bots {
    /// A site's actions, by name.
    pub fn actions(&self, site: SiteId) -> Vec<StoredAction> {
        let read = |state: &cluster::meta::MetaState| {
            let action = |(key, json): (&ConnectorKey, &str)| {
                let headers =
                    state.connector_secrets.get(key).and_then(|row| serde_json::from_slice(&row.secret.0).ok());
                let settings = serde_json::from_str(json).ok()?;
                Some(StoredAction { name: key.name.clone(), settings, headers: headers.unwrap_or_default() })
            };
            state.connectors_of(site, ConnectorKind::Action).filter_map(action).collect()
        };
        self.node().and_then(|node| node.with_meta(read)).unwrap_or_default()
    }

    pub fn action(&self, site: SiteId, name: &str) -> Option<StoredAction> {
        self.actions(site).into_iter().find(|action| chat::text::is_same(&action.name, name))
    }

    /// Stores the note that precedes a confirmed request, and returns the request's idempotency key. `None`: the note was
    /// refused. The question's deadline ends the retries.
    pub(super) async fn announce_action(
        &self,
        site: SiteId,
        session: SessionId,
        bot: &Bot,
        name: &str,
        confirmation: &BotMessage,
    ) -> Option<String> {
        let key = idempotency_key(session, confirmation);
        loop {
            let text = format!(
                "The visitor confirmed the action \"{name}\" (idempotency key {key}). It may have run even if no result follows."
            );
            let (from, device) = (Party::Bot(bot.id), bot.display_name().into());
            let cid = format!("{ACTION_NOTE_PREFIX}{}", confirmation.seq).into();
            let act = Act::Note { text, mentions: Vec::new() };
            let note = Command::Act { session, site: Some(site), from, device, n: 0, cid, act };
            match self.call(Target::Session(session), ShardCall::Propose(note)).await {
                ShardReply::Sent { .. } => return Some(key),
                ShardReply::Refused(_) => return None,
                _ => tokio::time::sleep(RETRY_AFTER).await,
            }
        }
    }

    /// Sends a request with the action's secret headers. `key` is its idempotency key.
    pub async fn send_action(
        &self,
        site: SiteId,
        action: &StoredAction,
        request: ActionRequest,
        key: Option<String>,
    ) -> ActionOutcome {
        let mut builder = http::Request::builder().method(request.method.name()).uri(request.url);
        if !request.body.is_empty() {
            builder = builder.header("content-type", "application/json");
        }
        if let Some(key) = key {
            builder = builder.header("idempotency-key", key);
        }
        for (name, value) in &action.headers {
            builder = builder.header(name.as_str(), value.as_str());
        }
        let Ok(request) = builder.body(request.body.into_bytes()) else {
            return ActionOutcome::Failed("the URL of its action is invalid".to_owned());
        };
        match self.action_outbound.fetch_within(&self.site_name(site), request, TIMEOUT).await {
            Ok(response) => ActionOutcome::Response { status: response.status().as_u16(), body: response.into_body() },
            Err(error) => {
                tracing::warn!(%site, action = action.name, %error, "a bot action failed");
                ActionOutcome::Failed(format!("its action failed: {error}"))
            }
        }
    }
}
