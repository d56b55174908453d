//! The replicated types for bots: which one takes a conversation, what it answers, and why it hands off.
//! Invariant: enums grow only at their end, structs never change. All of this is format version 4.

use crate::ids::{BotId, TeamId};
use crate::model::action::Act;
use crate::model::desk::Condition;
use crate::model::resources::Item;
use bincode::{Decode, Encode};
use serde::{Deserialize, Serialize};

/// A bot that takes a new conversation if all of its conditions match.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub struct BotCandidate {
    pub when: Vec<Condition>,
    /// For this long after an agent's conversation closed, the next one skips the bot.
    pub cooldown_ms: u64,
    pub terms: BotParameters,
}

/// The settings of a bot that apply to an entire conversation.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub struct BotParameters {
    pub bot: BotId,
    /// The name that visitors see.
    pub name: String,
    /// A question without an answer is handed off after this long.
    pub answer_ms: u32,
    /// The conversation is closed after this long without a question.
    pub idle_ms: u32,
    /// The team that gets a handoff, unless the visitor or the entry chose one.
    pub team: Option<TeamId>,
}

/// Everything that a bot does in response to a question. It is applied as a whole or not at all.
#[derive(Debug, Clone, Default, PartialEq, Eq, Encode, Decode)]
pub struct BotAnswer {
    /// Markdown. It is empty if the bot only hands off, or if the question was recalled.
    pub text: String,
    /// The text asks the visitor for details, so it does not count as a resolution.
    pub is_clarification: bool,
    pub choices: Vec<String>,
    /// Labels, notes and attributes. Invalid ones are skipped.
    pub acts: Vec<Act>,
    pub record: BotRecord,
    /// The team that gets the conversation if `record` names a handoff.
    pub team: Option<TeamId>,
    /// Closes the conversation with this reason.
    pub close: Option<String>,
}

/// Explains an answer or a handoff to agents. It contains nothing that the visitor wrote.
#[derive(Debug, Clone, Default, PartialEq, Eq, Encode, Decode, Serialize, Deserialize)]
pub struct BotRecord {
    /// The seq of the visitor's message.
    pub question_seq: u64,
    /// The step that answered. `None` for a greeting, and for a handoff without an answer.
    pub step: Option<Step>,
    /// The steps that were tried.
    pub steps: Vec<Step>,
    /// The knowledge base entries that were used or suggested.
    pub entries: Vec<String>,
    /// The matcher's confidence.
    pub confidence: Option<Confidence>,
    pub handoff: Option<HandoffReason>,
}

/// A confidence in thousandths. On the wire it is a number from 0 to 1.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Encode, Decode, Serialize, Deserialize)]
#[serde(from = "f64", into = "f64")]
pub struct Confidence(pub u16);

impl From<f64> for Confidence {
    fn from(value: f64) -> Confidence {
        Confidence((value.clamp(0.0, 1.0) * 1_000.0).round() as u16)
    }
}

impl From<Confidence> for f64 {
    fn from(Confidence(thousandths): Confidence) -> f64 {
        f64::from(thousandths) / 1_000.0
    }
}

macro_rules! named {
    ($(#[$doc:meta])* $name:ident { $($(#[$about:meta])* $variant:ident = $text:literal,)* }) => {
        $(#[$doc])*
        #[derive(Debug, Clone, Copy, PartialEq, Eq, Encode, Decode, Serialize, Deserialize)]
        #[cfg_attr(feature = "openapi", derive(utoipa::ToSchema))]
        #[serde(rename_all = "snake_case")]
        pub enum $name { $($(#[$about])* $variant,)* }

        impl $name {
            pub const ALL: &[$name] = &[$($name::$variant,)*];

            /// The name in JSON and in metrics.
            pub fn name(self) -> &'static str {
                match self { $($name::$variant => $text,)* }
            }
        }
    };
}

named! {
    /// A step of a bot's pipeline.
    Step {
        HandoffIntent = "handoff_intent",
        Entities = "entities",
        Sentiment = "sentiment",
        Knowledge = "knowledge",
        Llm = "llm",
        Suggestions = "suggestions",
        Fallback = "fallback",
        Webhook = "webhook",
        Plugin = "plugin",
    }
}

named! {
    /// Why a bot handed a conversation off.
    HandoffReason {
        /// The visitor asked for a person.
        Requested = "requested",
        Upset = "upset",
        /// The bot found no answer.
        LowConfidence = "low_confidence",
        /// The matching entry has a handoff action.
        Entry = "entry",
        /// There was no answer before the deadline.
        Timeout = "timeout",
        /// The LLM, the custom bot or a plug-in chose to hand off, or could not be reached.
        Llm = "llm",
        /// The bot was turned off or deleted, or a backup was restored.
        Disabled = "disabled",
        TakenOver = "taken_over",
        /// Something happened that a bot cannot handle, such as a merge or another person's email. Version 7.
        NeedsAgent = "needs_agent",
    }
}

impl BotRecord {
    /// The record as an English note, for clients that do not know bots.
    pub fn text(&self) -> String {
        let mut text = match (self.handoff, self.step) {
            (Some(reason), _) => format!("The bot handed off (reason: {}).", reason.name()),
            (None, Some(step)) => format!("The bot answered (step: {}).", step.name()),
            (None, None) => "The bot answered.".to_owned(),
        };
        if !self.entries.is_empty() {
            text.push_str(&format!(" Entries: {}.", self.entries.join(", ")));
        }
        text
    }
}

/// The part of a site's desk state that bots need.
#[derive(Debug, Clone, Default, PartialEq, Eq, Encode, Decode)]
pub struct BotDesk {
    /// Changes whenever the knowledge base does.
    pub revision: u64,
    /// Whether the site is outside its business hours.
    pub is_closed: bool,
    pub sticky_ms: u64,
    /// The tokens that each LLM connector has used today (UTC).
    pub tokens: Vec<(String, u64)>,
}

/// A page of a site's resources of one kind, in the order of the hashes of their names.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub struct ResourcePage {
    pub items: Vec<Item>,
    /// Where the next page begins. `None` on the last page.
    pub next: Option<u128>,
}
