//! The triggers of automation rules, and the runs that a shard logs. All of this is format version 5,
//! except the trigger `VisitorStarted`, which needs version 6.
//! Invariant: enums grow only at their end, structs never change.

use crate::ids::{AgentId, TeamId, WebhookId};
use crate::model::ticket::Priority;
use bincode::{Decode, Encode};
use serde::{Deserialize, Serialize};

/// A shard stores the rules' position in its feed under this ID. Webhooks and plug-ins are numbered from 1.
pub const RULES_CURSOR: WebhookId = WebhookId(0);
/// The attribute event that begins a run. Its value is the rule's name.
pub const RULE: &str = "$rule";
/// The attribute event that ends a run in which actions were not possible. Its value lists them, separated by commas.
pub const SKIPPED: &str = "$skipped";

/// What starts an automation rule.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema))]
#[serde(rename_all = "snake_case")]
pub enum AutomationTrigger {
    VisitorOpened,
    AgentOpened,
    VisitorMessage,
    AgentMessage,
    Labeled,
    Rated,
    Resolved,
    VisitorSilent,
    AgentSilent,
    SlaBreached,
    VisitorStarted,
}

impl AutomationTrigger {
    /// Whether elapsed time starts the rule, instead of an event.
    pub fn is_timed(self) -> bool {
        matches!(self, Self::VisitorSilent | Self::AgentSilent | Self::SlaBreached)
    }
}

/// The content of `Command::RunRule`.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub struct RuleRun {
    /// The rule's name.
    pub rule: String,
    /// The seq of the event that started the rule or, for elapsed time, of the last message of a visitor or an agent.
    pub anchor: u64,
    /// The session's last seq when the leader evaluated the conditions.
    pub seen: u64,
    pub actions: Vec<RuleAction>,
}

/// An action whose variables are filled in.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub enum RuleAction {
    Say(String),
    Note(String),
    Label {
        label: String,
        on: bool,
    },
    Priority(Priority),
    Snooze {
        seconds: u32,
    },
    /// `None`: the agent or the team is not available, so the action is skipped.
    Assign(Option<AgentId>),
    /// Without a team, the conversation returns to its current team's queue.
    Queue(Option<TeamId>),
    Wait,
    Spam,
    Close(String),
}

impl RuleAction {
    /// The action's name in the API. Events store it, so it never changes.
    pub fn name(&self) -> &'static str {
        match self {
            Self::Say(_) => "say",
            Self::Note(_) => "note",
            Self::Label { on: true, .. } => "label",
            Self::Label { on: false, .. } => "unlabel",
            Self::Priority(_) => "priority",
            Self::Snooze { .. } => "snooze",
            Self::Assign(_) | Self::Queue(_) => "transfer",
            Self::Wait => "waiting",
            Self::Spam => "spam",
            Self::Close(_) => "close",
        }
    }
}
