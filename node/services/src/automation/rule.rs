//! Prepares a stored rule for evaluation, and gives it the data of its site.

use super::settings::{AutomationAction, AutomationSettings, AutomationTarget, StoredAutomation};
use chat::automation::{Rule, RuleSite};
use cluster::node::ClusterNode;
use node_sockets::conditions::normalized;
use node_sockets::push::Hub;
use node_sockets::site::label_names::with_site_spelling;
use proto::ids::{AgentId, SiteId};
use proto::model::action::Act;
use proto::model::automation::RuleAction;

/// Returns `None` if a condition is malformed.
pub(super) fn prepare(name: String, StoredAutomation { settings, since_ms }: StoredAutomation) -> Option<Rule> {
    let AutomationSettings { order, trigger, after_s, include_existing, when, actions, .. } = settings;
    Some(Rule {
        name,
        order,
        trigger,
        after_ms: u64::from(after_s.unwrap_or(0)) * 1_000,
        since_ms: if include_existing { 0 } else { since_ms },
        conditions: normalized(&when)?,
        actions: actions.into_iter().map(action_of).collect(),
    })
}

fn action_of(action: AutomationAction) -> RuleAction {
    match action {
        AutomationAction::Say(text) => RuleAction::Say(text),
        AutomationAction::Note(text) => RuleAction::Note(text),
        AutomationAction::Label(label) => RuleAction::Label { label, on: true },
        AutomationAction::Unlabel(label) => RuleAction::Label { label, on: false },
        AutomationAction::Priority(priority) => RuleAction::Priority(priority.into()),
        AutomationAction::Snooze(seconds) => RuleAction::Snooze { seconds },
        AutomationAction::Waiting(_) => RuleAction::Wait,
        AutomationAction::Spam(_) => RuleAction::Spam,
        AutomationAction::Transfer(AutomationTarget { agent: Some(agent), .. }) => RuleAction::Assign(Some(agent)),
        AutomationAction::Transfer(AutomationTarget { team, .. }) => RuleAction::Queue(team),
        AutomationAction::Close(reason) => RuleAction::Close(reason),
    }
}

/// A site, as this node knows it.
pub(super) struct LocalSite<'a> {
    pub node: &'a ClusterNode,
    pub hub: &'a Hub,
    pub id: SiteId,
    /// It is read only if a rule needs it.
    pub name: Option<String>,
}

impl RuleSite for LocalSite<'_> {
    fn name(&self) -> Option<String> {
        self.name.clone()
    }

    fn agent_name(&self, agent: AgentId) -> Option<String> {
        self.node.with_meta(|state| state.display_name(agent).map(str::to_owned)).flatten()
    }

    fn is_assignable(&self, agent: AgentId) -> bool {
        let is_assignable = self.node.with_meta(|state| {
            state.is_assignable(agent) && state.agents.get(&agent).is_some_and(|row| row.site == self.id)
        });
        is_assignable == Some(true)
    }

    fn label_spelling(&self, label: &str) -> String {
        match with_site_spelling(self.hub, self.id, Act::Label { label: label.to_owned(), on: true }) {
            Act::Label { label, .. } => label,
            _ => label.to_owned(),
        }
    }
}
