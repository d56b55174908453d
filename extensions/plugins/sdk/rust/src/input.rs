//! What a plug-in receives. Unknown fields are ignored, so modules keep working with later releases.

use crate::{Result, Value};
use serde::Deserialize;
use std::collections::BTreeMap;

/// Exactly one of `event`, `question` and `message` is set.
#[derive(Debug, Default, Deserialize)]
#[serde(default)]
pub struct Input {
    /// The same in every retry, so use it as an idempotency key. Empty in a filter.
    pub id: String,
    /// The event as in a webhook's body. Null in the other hooks.
    pub event: Value,
    /// A question to a bot.
    pub question: Option<Question>,
    /// A message to filter.
    pub message: Option<Message>,
    pub session: Session,
    pub config: BTreeMap<String, String>,
    pub secrets: BTreeMap<String, String>,
    /// The responses to the previous call's requests, in order.
    pub responses: Vec<Response>,
    /// The previous call's state. Null in the first call.
    pub state: Value,
}

impl Input {
    /// The text of the event, question or message. Empty if it has none.
    pub fn text(&self) -> &str {
        match (&self.question, &self.message) {
            (Some(Question { text, .. }), _) | (_, Some(Message { text, .. })) => text,
            _ => self.event["text"].as_str().unwrap_or_default(),
        }
    }

    /// Returns a setting, or an error that names it.
    pub fn config(&self, name: &str) -> Result<&str> {
        Ok(self.config.get(name).ok_or_else(|| format!("add the setting {name}"))?)
    }

    /// Returns a placeholder that Everdesk replaces with the secret in requests.
    pub fn secret(&self, name: &str) -> Result<&str> {
        Ok(self.secrets.get(name).ok_or_else(|| format!("add the secret {name}"))?)
    }
}

#[derive(Debug, Deserialize)]
pub struct Question {
    pub seq: u64,
    pub text: String,
    pub bot: String,
}

#[derive(Debug, Deserialize)]
pub struct Message {
    /// `visitor`, `agent` or `system`.
    pub from: String,
    /// `message`, `note`, `edit` or `rating`.
    pub kind: String,
    pub text: String,
}

/// A filter gets no labels or attributes.
#[derive(Debug, Default, Deserialize)]
#[serde(default)]
pub struct Session {
    pub id: String,
    pub site: String,
    pub visitor: String,
    pub labels: Vec<String>,
    /// All values of the [`Profile`] in one map.
    pub attributes: BTreeMap<String, String>,
}

/// The session's values by their source. A plug-in receives it with `export!(run, profile)`. It is empty in a filter.
#[derive(Debug, Default, Deserialize)]
#[serde(default)]
#[non_exhaustive]
pub struct Profile {
    /// Set if your site has verified the visitor. Use only this to look up private data.
    pub identity: Option<Identity>,
    pub visitor_attributes: BTreeMap<String, String>,
    /// These include what a bot found in the visitor's messages.
    pub conversation_attributes: BTreeMap<String, String>,
}

/// The values that your site signed.
#[derive(Debug, Deserialize)]
#[non_exhaustive]
pub struct Identity {
    pub user: String,
    pub name: Option<String>,
    pub email: Option<String>,
}

#[derive(Debug, Deserialize)]
pub struct Response {
    /// 0 if there was no response. `error` then has the reason.
    pub status: u16,
    pub body: String,
    pub error: Option<String>,
}

impl Response {
    /// Parses the body, whatever the status is.
    pub fn json(&self) -> Result<Value> {
        serde_json::from_slice(self.body.as_bytes()).map_err(|_| {
            self.error.clone().unwrap_or_else(|| format!("the response is not JSON (status {})", self.status)).into()
        })
    }
}
