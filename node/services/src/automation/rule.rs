//! Evaluates one rule, and builds the actions to run.

use super::settings::{AutomationAction, AutomationSettings, AutomationTarget, StoredAutomation};
use chat::limits::TEXT_BYTES_MAX;
use chat::text::find_name;
use chat::{RuleCondition, RuleContext};
use cluster::node::ClusterNode;
use node_sockets::push::Hub;
use node_sockets::site::label_names::with_site_spelling;
use proto::ids::{AgentId, SiteId};
use proto::model::action::Act;
use proto::model::automation::{AutomationTrigger, RuleAction};
use proto::model::ticket::Priority;
use proto::variables;

/// A rule that is prepared for evaluation.
#[derive(Clone)]
pub(super) struct Rule {
    pub name: String,
    pub order: u32,
    pub trigger: AutomationTrigger,
    pub after_ms: u64,
    pub since_ms: u64,
    conditions: Vec<RuleCondition>,
    actions: Vec<AutomationAction>,
}

impl Rule {
    /// Returns `None` if a condition is malformed.
    pub fn new(name: String, StoredAutomation { settings, since_ms }: StoredAutomation) -> Option<Rule> {
        let AutomationSettings { order, trigger, after_s, include_existing, when, actions, .. } = settings;
        let conditions =
            when.into_iter().map(|when| when.with_normalized_host().condition().ok().map(RuleCondition::new));
        Some(Rule {
            name,
            order,
            trigger,
            after_ms: u64::from(after_s.unwrap_or(0)) * 1_000,
            since_ms: if include_existing { 0 } else { since_ms },
            conditions: conditions.collect::<Option<_>>()?,
            actions,
        })
    }

    /// When the rule is due, in milliseconds since 1970. `None`: it does not apply.
    pub fn due_ms(&self, context: &RuleContext) -> Option<u64> {
        let due_ms = context.due_ms(self.trigger, self.after_ms)?;
        (context.anchor_ms >= self.since_ms && context.matches(&self.conditions)).then_some(due_ms)
    }

    /// The actions with their variables filled in, without those that would change nothing.
    pub fn actions(&self, (node, hub): (&ClusterNode, &Hub), site: SiteId, context: &RuleContext) -> Vec<RuleAction> {
        let mut labels = context.labels.clone();
        let mut set_label = |label: &str, on: bool| {
            let known = find_name(labels.iter().map(String::as_str), label).map(str::to_owned);
            if known.is_some() == on {
                return None;
            }
            let label = known.unwrap_or_else(|| site_spelling(hub, site, label));
            labels.retain(|other| *other != label);
            labels.extend(on.then(|| label.clone()));
            Some(RuleAction::Label { label, on })
        };
        let is_assignable = |agent: &AgentId| {
            node.with_meta(|state| {
                state.is_assignable(*agent) && state.agents.get(agent).is_some_and(|row| row.site == site)
            }) == Some(true)
        };
        let actions = self.actions.iter().filter_map(|action| match action {
            AutomationAction::Say(text) => Some(RuleAction::Say(fill(node, site, context, text))),
            AutomationAction::Note(text) => Some(RuleAction::Note(fill(node, site, context, text))),
            AutomationAction::Label(label) => set_label(label, true),
            AutomationAction::Unlabel(label) => set_label(label, false),
            AutomationAction::Priority(priority) => {
                let priority = Priority::from(*priority);
                (priority != context.priority).then_some(RuleAction::Priority(priority))
            }
            AutomationAction::Snooze(seconds) => Some(RuleAction::Snooze { seconds: *seconds }),
            AutomationAction::Waiting(_) => Some(RuleAction::Wait),
            AutomationAction::Spam(_) => Some(RuleAction::Spam),
            AutomationAction::Transfer(AutomationTarget { agent: Some(agent), .. }) => {
                (context.agent != Some(*agent)).then(|| RuleAction::Assign(Some(*agent).filter(is_assignable)))
            }
            AutomationAction::Transfer(AutomationTarget { team, .. }) => {
                (team.is_none() || *team != context.team).then_some(RuleAction::Queue(*team))
            }
            AutomationAction::Close(reason) => Some(RuleAction::Close(reason.clone())),
        });
        actions.collect()
    }
}

fn site_spelling(hub: &Hub, site: SiteId, label: &str) -> String {
    match with_site_spelling(hub, site, Act::Label { label: label.to_owned(), on: true }) {
        Act::Label { label, .. } => label,
        _ => label.to_owned(),
    }
}

/// A text that its variables make too long becomes empty, so the session reports its action as skipped.
fn fill(node: &ClusterNode, site: SiteId, context: &RuleContext, text: &str) -> String {
    let value = |name: &str| match name {
        "site" => node.with_meta(|state| state.sites.get(&site).map(|row| row.name.clone())).flatten(),
        "agent.name" => node.with_meta(|state| state.display_name(context.agent?).map(str::to_owned)).flatten(),
        _ => context.visitor_value(name.strip_prefix("visitor.")?),
    };
    Some(variables::fill(text, value)).filter(|text| text.len() <= TEXT_BYTES_MAX).unwrap_or_default()
}
