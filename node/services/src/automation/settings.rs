//! An automation rule, as the API exposes it and the desk stores it.
//! Invariant: a rule that fails `validate` is never stored.

use chat::limits::{LABEL_BYTES_MAX, REASON_BYTES_MAX, RULE_ACTIONS_MAX, SNOOZE_MS_MAX};
use node_base::http::problem::Problem;
use node_sockets::conditions::facts::FactUse;
use node_sockets::conditions::{ConditionView, check};
use node_sockets::reads::tickets::TicketPriority;
use proto::ids::{AgentId, TeamId};
use proto::model::automation::AutomationTrigger;
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

/// The maximum length of the text of an action, in bytes.
const TEXT_BYTES_MAX: usize = 4 << 10;
/// The longest period of silence, in seconds.
const AFTER_S_MAX: u32 = 30 * 86_400;

/// A rule that acts on conversations by itself.
#[derive(Debug, Clone, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct AutomationSettings {
    /// Whether the rule runs. Default: true.
    #[serde(default = "is_on_by_default")]
    pub on: bool,
    /// Rules run in ascending order, then by name.
    #[serde(default)]
    pub order: u32,
    pub trigger: AutomationTrigger,
    /// The period of silence, in seconds. Only `visitor_silent` and `agent_silent` have one, and they require it.
    #[serde(default)]
    #[schema(minimum = 1, maximum = 2592000)]
    pub after_s: Option<u32>,
    /// Whether a rule on elapsed time also applies to conversations whose last message is older than the rule.
    #[serde(default)]
    pub include_existing: bool,
    /// The conditions, which must all match.
    #[serde(default)]
    #[schema(max_items = 32)]
    pub when: Vec<ConditionView>,
    /// The actions, in the order they run. `snooze`, `waiting`, `spam`, `transfer` and `close` must be last.
    #[schema(min_items = 1, max_items = 16)]
    pub actions: Vec<AutomationAction>,
}

fn is_on_by_default() -> bool {
    true
}

/// An action: exactly one of these.
#[derive(Debug, Clone, Serialize, Deserialize, ToSchema)]
#[serde(rename_all = "snake_case", deny_unknown_fields)]
pub enum AutomationAction {
    /// Sends this text to the visitor. It can contain the variables of canned replies.
    Say(String),
    /// Adds this text as a private note. It can contain variables.
    Note(String),
    Label(String),
    Unlabel(String),
    Priority(TicketPriority),
    /// Snoozes the conversation for this many seconds.
    Snooze(u32),
    /// Snoozes the conversation until the customer writes. Must be true.
    Waiting(bool),
    /// Closes the conversation as spam. Must be true.
    Spam(bool),
    Transfer(AutomationTarget),
    /// Closes the conversation, with this reason.
    Close(String),
}

/// The agent or team to transfer to. If both are omitted, the conversation returns to the queue.
#[derive(Debug, Clone, Copy, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct AutomationTarget {
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(value_type = Option<String>, example = "a17")]
    pub agent: Option<AgentId>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(value_type = Option<String>, example = "t2")]
    pub team: Option<TeamId>,
}

/// The stored form of a rule.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct StoredAutomation {
    pub settings: AutomationSettings,
    /// When the rule was turned on or its trigger was changed, in milliseconds since 1970. The rule ignores older
    /// events. It is 0 until the rule is turned on.
    pub since_ms: u64,
}

impl StoredAutomation {
    /// Builds the stored form. Periods that have begun still count after a rule on elapsed time was edited or paused.
    /// A rule on events skips those of its pause.
    pub fn replacing(before: Option<&StoredAutomation>, settings: AutomationSettings, now_ms: u64) -> StoredAutomation {
        let continued = before.filter(|before| {
            let is_resumable = before.since_ms > 0 && settings.trigger.is_timed();
            before.settings.trigger == settings.trigger && (before.settings.on || is_resumable)
        });
        let start_ms = if settings.on { now_ms } else { 0 };
        StoredAutomation { since_ms: continued.map_or(start_ms, |before| before.since_ms), settings }
    }
}

impl AutomationSettings {
    /// Validates a rule that replaces one with the conditions `stored`, in a cluster at this format version.
    /// # Errors
    /// 400 or 422, with the reason.
    pub fn validate(&self, stored: &[ConditionView], version: u16) -> Result<(), Problem> {
        check("when", &self.when, stored, FactUse::Automations, version)?;
        let is_silence = matches!(self.trigger, AutomationTrigger::VisitorSilent | AutomationTrigger::AgentSilent);
        let error = match () {
            () if is_silence && !self.after_s.is_some_and(|seconds| (1..=AFTER_S_MAX).contains(&seconds)) => {
                Some("after_s must be 1 to 2592000")
            }
            () if !is_silence && self.after_s.is_some() => Some("only visitor_silent and agent_silent have after_s"),
            () if self.include_existing && !self.trigger.is_timed() => {
                Some("only rules on elapsed time have include_existing")
            }
            () if !(1..=RULE_ACTIONS_MAX).contains(&self.actions.len()) => Some("a rule must have 1 to 16 actions"),
            () if self.actions.iter().rev().skip(1).any(AutomationAction::is_last) => {
                Some("snooze, waiting, spam, transfer and close must come last")
            }
            () => self.actions.iter().find_map(AutomationAction::validation_error),
        };
        error.map_or(Ok(()), |error| Err(Problem::refused(error)))
    }
}

impl AutomationAction {
    fn validation_error(&self) -> Option<&'static str> {
        let is_line = |text: &str, bytes_max: usize| text.len() <= bytes_max && !text.chars().any(char::is_control);
        match self {
            Self::Say(text) | Self::Note(text) if text.trim().is_empty() || text.len() > TEXT_BYTES_MAX => {
                Some("text must be 1 to 4096 bytes")
            }
            Self::Label(label) | Self::Unlabel(label)
                if label.trim().is_empty() || !is_line(label, LABEL_BYTES_MAX) =>
            {
                Some("the label is empty, too long, or has a line break")
            }
            Self::Snooze(seconds) if !(1..=SNOOZE_MS_MAX).contains(&(u64::from(*seconds) * 1_000)) => {
                Some("snooze must be 1 second to 366 days")
            }
            Self::Waiting(false) | Self::Spam(false) => Some("waiting and spam must be true"),
            Self::Transfer(AutomationTarget { agent: Some(_), team: Some(_) }) => {
                Some("a transfer can specify an agent or a team, but not both")
            }
            Self::Close(reason) if !is_line(reason, REASON_BYTES_MAX) => {
                Some("the reason is too long or has a line break")
            }
            _ => None,
        }
    }

    fn is_last(&self) -> bool {
        matches!(self, Self::Snooze(_) | Self::Waiting(_) | Self::Spam(_) | Self::Transfer(_) | Self::Close(_))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::{Value, json};

    fn settings(changes: &Value) -> AutomationSettings {
        let mut body = json!({ "trigger": "visitor_message", "actions": [{ "label": "new" }] });
        body.as_object_mut().unwrap().extend(changes.as_object().unwrap().clone());
        serde_json::from_value(body).unwrap()
    }

    #[test]
    fn rules_that_could_not_run_are_refused() {
        assert!(
            settings(&json!({ "trigger": "agent_silent", "after_s": 60, "include_existing": true }))
                .validate(&[], 7)
                .is_ok()
        );
        for wrong in [
            json!({ "trigger": "agent_silent" }),
            json!({ "after_s": 60 }),
            json!({ "include_existing": true }),
            json!({ "when": [{ "fact": "text" }] }),
            json!({ "when": [{ "fact": "text", "contains": "" }] }),
            json!({ "actions": [] }),
            json!({ "actions": [{ "close": "" }, { "say": "Bye" }] }),
            json!({ "actions": [{ "spam": false }] }),
            json!({ "actions": [{ "snooze": 0 }] }),
            json!({ "actions": [{ "label": "a\nb" }] }),
        ] {
            assert!(settings(&wrong).validate(&[], 7).is_err(), "{wrong}");
        }
    }

    #[test]
    fn rule_start_time_resets_only_when_enabled_or_given_a_new_trigger() {
        let since_ms = |before: Value, after: Value| {
            let before = StoredAutomation { settings: settings(&before), since_ms: 1 };
            StoredAutomation::replacing(Some(&before), settings(&after), 2).since_ms
        };
        assert_eq!(since_ms(json!({}), json!({ "order": 3 })), 1);
        assert_eq!(since_ms(json!({}), json!({ "trigger": "rated" })), 2);
        assert_eq!(since_ms(json!({ "on": false }), json!({})), 2);
    }

    #[test]
    fn timed_rule_keeps_waiting_conversations_through_a_pause() {
        let mut stored: Option<StoredAutomation> = None;
        for (now_ms, on, since_ms) in [(1, false, 0), (2, true, 2), (3, false, 2), (4, false, 2), (5, true, 2)] {
            let next = settings(&json!({ "trigger": "visitor_silent", "after_s": 60, "on": on }));
            let next = StoredAutomation::replacing(stored.as_ref(), next, now_ms);
            assert_eq!(next.since_ms, since_ms, "at {now_ms}");
            stored = Some(next);
        }
    }
}
