//! The JSON that a plug-in receives and returns. Invariant: fields are only ever added, because uploaded modules keep running.

use crate::requests::Request;
use crate::{Attributes, Budget};
use proto::client::limits::TEXT_BYTES_MAX;
use proto::ids::{AgentId, SessionId, TeamId, VisitorId};
use serde::{Deserialize, Serialize};
use serde_json::Value;
use std::time::Duration;

/// Why a plug-in is called.
#[derive(Debug, Clone, Serialize)]
#[serde(rename_all = "lowercase")]
pub enum Hook {
    /// An event, as webhooks get it.
    Event(Value),
    Question {
        seq: u64,
        text: String,
        bot: String,
    },
    #[serde(rename = "message")]
    Filter {
        from: &'static str,
        kind: &'static str,
        text: String,
    },
}

#[derive(Debug, Clone, Serialize)]
pub struct Session {
    pub id: SessionId,
    pub site: String,
    pub visitor: VisitorId,
    pub labels: Vec<String>,
    #[serde(flatten)]
    pub attributes: Attributes,
}

/// The part of the input that is the same in all calls of a run.
#[derive(Debug, Clone, Serialize)]
pub struct Input {
    /// The idempotency key, which is the same when a run is retried.
    pub id: String,
    #[serde(flatten)]
    pub hook: Hook,
    pub session: Session,
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct Output {
    pub actions: Option<Vec<Action>>,
    pub requests: Option<Vec<Request>>,
    #[serde(default)]
    pub state: Value,
    pub error: Option<String>,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase", deny_unknown_fields)]
pub enum Action {
    Say(String),
    Note(String),
    Label(String),
    Unlabel(String),
    /// In seconds.
    Snooze(u32),
    Transfer {
        agent: Option<AgentId>,
        team: Option<TeamId>,
    },
    /// The string is the reason.
    Close(String),
    Answer(String),
    Handoff {
        team: Option<TeamId>,
    },
    Replace(String),
    /// The string is the reason.
    Reject(String),
}

impl Hook {
    pub fn name(&self) -> &'static str {
        match self {
            Hook::Event(_) => "event",
            Hook::Question { .. } => "question",
            Hook::Filter { .. } => "filter",
        }
    }

    /// A filter's budget is small, because the sender waits for it.
    pub(crate) fn budget(&self, input_bytes: usize) -> Budget {
        match self {
            Hook::Filter { .. } => Budget { fuel: 5_000_000 + 500 * input_bytes as u64, time: Duration::from_secs(1) },
            _ => Budget { fuel: 100_000_000, time: Duration::from_secs(10) },
        }
    }
}

impl Action {
    pub(crate) fn check(&self, hook: &Hook) -> Result<(), String> {
        use Action::*;
        let is_shared = matches!(self, Note(_) | Label(_) | Unlabel(_) | Close(_) | Handoff { .. });
        let (is_allowed, allowed) = match hook {
            Hook::Event(_) => (
                is_shared || matches!(self, Say(_) | Snooze(_) | Transfer { .. }),
                "say, note, label, unlabel, snooze, transfer, handoff and close",
            ),
            Hook::Question { .. } => {
                (is_shared || matches!(self, Answer(_)), "answer, note, label, unlabel, handoff and close")
            }
            Hook::Filter { .. } => (matches!(self, Replace(_) | Reject(_)), "replace and reject"),
        };
        match self {
            _ if !is_allowed => Err(format!("the {} hook can return only the actions {allowed}", hook.name())),
            Say(text) | Note(text) | Answer(text) | Replace(text) if text.is_empty() || text.len() > TEXT_BYTES_MAX => {
                Err(format!("the text of an action must be 1 to {TEXT_BYTES_MAX} bytes"))
            }
            Transfer { agent: Some(_), team: Some(_) } => {
                Err("a transfer can specify an agent or a team, but not both".into())
            }
            _ => Ok(()),
        }
    }
}
