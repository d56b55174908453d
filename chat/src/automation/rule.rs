//! Evaluates one rule, and builds the actions to run.

use crate::limits::TEXT_BYTES_MAX;
use crate::text::find_name;
use crate::{RuleContext, names_attribute};
use proto::ids::AgentId;
use proto::model::automation::{AutomationTrigger, RuleAction};
use proto::model::desk::{Condition, Predicate};
use proto::variables::{self, TICKET_NUMBER};
use std::collections::BTreeSet;

/// A rule that is due this soon gets its data too, because reading the data takes time.
const READ_AHEAD_MS: u64 = 60_000;
/// Replaces a text with the ticket number before version 6, in which a bot's conversation cannot get one.
const UNNUMBERED_TEXT: &str = "The rule's message was not sent: the conversation has no ticket number yet.";
/// Replaces the text of a rule whose conditions would reveal something about a customer.
const UNDISCLOSED_TEXT: &str =
    "The rule's message was not sent: the rule matched customer data, and the sender is not verified.";

/// A rule that is prepared for evaluation.
#[derive(Debug, Clone)]
pub struct Rule {
    pub name: String,
    pub order: u32,
    pub trigger: AutomationTrigger,
    pub after_ms: u64,
    /// The rule ignores anchors before this time, in milliseconds since 1970.
    pub since_ms: u64,
    pub conditions: Vec<Condition>,
    /// The actions as the site wrote them, with their variables.
    pub actions: Vec<RuleAction>,
}

/// What a rule needs to know about its site.
pub trait RuleSite {
    /// The name that visitors see.
    fn name(&self) -> Option<String>;
    /// The name that visitors see.
    fn agent_name(&self, agent: AgentId) -> Option<String>;
    fn is_assignable(&self, agent: AgentId) -> bool;
    /// The site's spelling of a label, or the label itself if the site does not have it.
    fn label_spelling(&self, label: &str) -> String;
}

impl Rule {
    /// When the rule is due, in milliseconds since 1970. `None`: it does not apply.
    /// It then runs only if it [fits the business hours](Self::fits_hours).
    pub fn due_ms(&self, context: &RuleContext) -> Option<u64> {
        let due_ms = context.due_ms(self.trigger, self.after_ms)?;
        // Further messages of a waiting customer belong to the same breach.
        let is_repeat = self.trigger == AutomationTrigger::SlaBreached && context.run_during_wait.contains(&self.name);
        (!is_repeat && context.anchor_ms >= self.since_ms && self.is_match(context, None)).then_some(due_ms)
    }

    fn is_match(&self, context: &RuleContext, is_open: Option<bool>) -> bool {
        context.matches_with(&self.conditions, self.if_earlier(context, &context.earlier_labels), is_open)
    }

    /// These labels of earlier conversations, or none if the rule does not test them.
    fn if_earlier<'a>(&self, context: &RuleContext, labels: &'a BTreeSet<String>) -> &'a BTreeSet<String> {
        static NONE: BTreeSet<String> = BTreeSet::new();
        if self.needs_earlier_labels(context) { labels } else { &NONE }
    }

    /// Whether the caller must add the earlier labels to the context before the rule is evaluated. A new conversation
    /// has no labels yet, so a rule on its start tests those of the customer's earlier ones.
    pub fn needs_earlier_labels(&self, context: &RuleContext) -> bool {
        matches!(self.trigger, AutomationTrigger::VisitorStarted | AutomationTrigger::VisitorOpened)
            && context.due_ms(AutomationTrigger::VisitorStarted, 0).is_some()
            && self.conditions.iter().any(|one| one.fact == "label")
    }

    /// Whether a text reveals nothing that the sender may not know.
    fn is_disclosed(&self, context: &RuleContext) -> bool {
        context.matches_disclosed(&self.conditions, self.if_earlier(context, &context.disclosed_labels))
    }

    pub fn tests_hours(&self) -> bool {
        self.conditions.iter().any(|one| matches!(one.test, Predicate::Open(_)))
    }

    /// A rule with a condition on business hours never fits a context without them.
    pub fn fits_hours(&self, context: &RuleContext) -> bool {
        !self.tests_hours() || (context.is_site_open.is_some() && self.is_match(context, context.is_site_open))
    }

    /// Whether the caller must add the customer to the context before the rule is evaluated.
    pub fn needs_customer(&self, context: &RuleContext, now_ms: u64) -> bool {
        let applies = context.due_ms(self.trigger, self.after_ms).is_some();
        applies && self.conditions.iter().any(|one| names_attribute(&one.fact))
            || self.fills_soon("visitor.", context, now_ms)
    }

    /// Whether the caller must add the business hours to the context, after the customer.
    pub fn needs_hours(&self, context: &RuleContext, now_ms: u64) -> bool {
        self.tests_hours() && self.is_due_soon(context, now_ms)
    }

    /// Whether the caller must add the ticket number to the context, after the business hours.
    pub fn needs_number(&self, context: &RuleContext, now_ms: u64) -> bool {
        self.fits_hours(context) && self.fills_soon(TICKET_NUMBER, context, now_ms)
    }

    /// Whether the caller must read the site's name before it builds the actions.
    pub fn needs_site_name(&self, context: &RuleContext, now_ms: u64) -> bool {
        self.fits_hours(context) && self.fills_soon("site", context, now_ms)
    }

    fn fills_soon(&self, variable: &str, context: &RuleContext, now_ms: u64) -> bool {
        let has_variable = |action: &RuleAction| match action {
            RuleAction::Say(text) | RuleAction::Note(text) => {
                variables::names(text).any(|name| name.starts_with(variable))
            }
            _ => false,
        };
        self.actions.iter().any(has_variable) && self.is_due_soon(context, now_ms)
    }

    fn is_due_soon(&self, context: &RuleContext, now_ms: u64) -> bool {
        self.due_ms(context).is_some_and(|due_ms| due_ms <= now_ms.saturating_add(READ_AHEAD_MS))
    }

    /// The actions with their variables filled in, without those that would change nothing.
    pub fn actions(&self, site: &impl RuleSite, context: &RuleContext) -> Vec<RuleAction> {
        let mut labels = context.labels.clone();
        let mut set_label = |label: &str, on: bool| {
            let known = find_name(labels.iter().map(String::as_str), label).map(str::to_owned);
            if known.is_some() == on {
                return None;
            }
            let label = known.unwrap_or_else(|| site.label_spelling(label));
            labels.retain(|other| *other != label);
            labels.extend(on.then(|| label.clone()));
            Some(RuleAction::Label { label, on })
        };
        let actions = self.actions.iter().filter_map(|action| match action {
            RuleAction::Say(_) if !self.is_disclosed(context) => Some(RuleAction::Note(UNDISCLOSED_TEXT.to_owned())),
            RuleAction::Say(text) if context.ticket_number.is_none() && requires_number(text) => {
                Some(RuleAction::Note(UNNUMBERED_TEXT.to_owned()))
            }
            // The session reports an empty reply as skipped.
            RuleAction::Say(text) if !variables::without_fallback(text).all(variables::is_known) => {
                Some(RuleAction::Say(String::new()))
            }
            RuleAction::Say(text) => {
                // Anyone can name an unverified address, so its owner gets nothing that the sender wrote.
                let visitor = |name: &str| context.disclosed_value(name).filter(|_| !context.is_unverified_address);
                Some(RuleAction::Say(fill(site, context, text, visitor)))
            }
            RuleAction::Note(text) => {
                Some(RuleAction::Note(fill(site, context, text, |name| context.visitor_value(name))))
            }
            RuleAction::Label { label, on } => set_label(label, *on),
            RuleAction::Priority(priority) => (*priority != context.priority).then(|| action.clone()),
            RuleAction::Assign(agent) => {
                (context.agent != *agent).then(|| RuleAction::Assign(agent.filter(|agent| site.is_assignable(*agent))))
            }
            RuleAction::Queue(team) => (team.is_none() || *team != context.team).then(|| action.clone()),
            _ => Some(action.clone()),
        });
        actions.collect()
    }
}

/// Whether the text has the ticket number without a fallback.
fn requires_number(text: &str) -> bool {
    let marked = variables::fill_or(text, |_| None, |name| (name == TICKET_NUMBER).then(|| "#".to_owned()));
    marked != variables::fill(text, |_| None)
}

/// A text that its variables make too long becomes empty, so the session reports its action as skipped.
fn fill(site: &impl RuleSite, context: &RuleContext, text: &str, visitor: impl Fn(&str) -> Option<String>) -> String {
    let value = |name: &str| match name {
        "site" => site.name(),
        "agent.name" => site.agent_name(context.agent?),
        TICKET_NUMBER => context.ticket_number.map(|number| number.to_string()),
        _ => visitor(name.strip_prefix("visitor.")?),
    };
    Some(variables::fill(text, value)).filter(|text| text.len() <= TEXT_BYTES_MAX).unwrap_or_default()
}
