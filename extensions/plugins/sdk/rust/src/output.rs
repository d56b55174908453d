//! What a plug-in returns.

use crate::Value;
use serde::Serialize;
use std::collections::BTreeMap;

/// The default does nothing: a message passes, and a question goes to the bot's next step.
#[derive(Debug, Default, Serialize)]
pub struct Output {
    /// Applied after the run's last call.
    pub actions: Vec<Action>,
    /// Everdesk makes up to four requests, and calls the plug-in again with the responses. Not for filters.
    pub requests: Vec<Request>,
    /// Passed to the next call.
    pub state: Value,
}

impl From<Action> for Output {
    fn from(action: Action) -> Self {
        Self { actions: vec![action], ..Self::default() }
    }
}

impl From<Request> for Output {
    fn from(request: Request) -> Self {
        Self { requests: vec![request], ..Self::default() }
    }
}

#[derive(Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "lowercase")]
pub enum Action {
    /// Events: sends a message to the visitor.
    Say(String),
    /// Events: snoozes the conversation for this many seconds.
    Snooze(u32),
    /// Events: transfers the conversation to an agent such as `a17`, or a team such as `t2`.
    Transfer { agent: Option<String>, team: Option<String> },
    /// Events and questions: adds a private note.
    Note(String),
    /// Events and questions: adds a label.
    Label(String),
    /// Events and questions: removes a label.
    Unlabel(String),
    /// Events and questions: closes the conversation with this reason.
    Close(String),
    /// Events and questions: passes the conversation from its bot to the agents.
    Handoff { team: Option<String> },
    /// Questions: answers as the bot.
    Answer(String),
    /// Filters: stores this text instead.
    Replace(String),
    /// Filters: rejects the message with this reason.
    Reject(String),
}

/// An HTTP request to one of the plug-in's allowed hosts.
#[derive(Debug, Serialize)]
pub struct Request {
    pub method: &'static str,
    pub url: String,
    pub headers: BTreeMap<String, String>,
    pub body: String,
}

impl Request {
    pub fn get(url: impl Into<String>) -> Self {
        Self { method: "GET", url: url.into(), headers: BTreeMap::new(), body: String::new() }
    }

    pub fn post_json(url: impl Into<String>, body: &Value) -> Self {
        let request = Self { method: "POST", body: body.to_string(), ..Self::get(url) };
        request.header("content-type", "application/json; charset=utf-8")
    }

    pub fn header(mut self, name: &str, value: impl Into<String>) -> Self {
        self.headers.insert(name.into(), value.into());
        self
    }
}
