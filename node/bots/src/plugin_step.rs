//! Runs a bot's plug-ins as a step of its pipeline.
//! Invariant: a plug-in that fails adds nothing, and the pipeline continues.

use super::Bots;
use super::settings::Bot;
use chat::SessionView;
use chat::limits::{BOT_ACTS_MAX, REASON_BYTES_MAX};
use plugins::{Action, Hook, Input};
use proto::ids::{SessionId, SiteId};
use proto::model::action::Act;
use proto::model::bot::{BotAnswer, HandoffReason, Step};

impl Bots {
    /// Returns whether a plug-in answered or handed off. `conversation` is `None` for a test in the admin pages.
    pub(super) async fn run_plugins(
        &self,
        site: SiteId,
        bot: &Bot,
        conversation: Option<(SessionId, &SessionView)>,
        text: &str,
        answer: &mut BotAnswer,
    ) -> bool {
        let (id, seq) = (conversation.map_or(SessionId(0), |(id, _)| id), answer.record.question_seq);
        let ids = self.node().map(|node| node.outgoing_ids()).unwrap_or_default();
        for name in &bot.settings().plugins {
            let found = self.node().and_then(|node| self.plugins.named(&node, site, name));
            let Some(plugin) = found.filter(|plugin| plugin.settings.on) else { continue };
            if !answer.record.steps.contains(&Step::Plugin) {
                answer.record.steps.push(Step::Plugin);
            }
            let mut session = plugin.session(id, conversation.map(|(_, view)| view));
            // The entities of this question are not stored yet.
            for act in &answer.acts {
                if let Act::Attribute { whose, name, value: Some(value) } = act {
                    session.attributes.set(*whose, name, value);
                }
            }
            let hook = Hook::Question { seq, text: text.to_owned(), bot: bot.name.clone() };
            let actions = plugin.ask(&Input { id: ids.question(id, seq), hook, session }).await;
            actions.into_iter().for_each(|action| add(answer, action));
            answer.acts.truncate(BOT_ACTS_MAX);
            if answer.record.step.is_some() || answer.record.handoff.is_some() {
                return true;
            }
            answer.close = None;
        }
        false
    }
}

fn add(answer: &mut BotAnswer, action: Action) {
    match action {
        Action::Answer(text) => (answer.text, answer.record.step) = (text, Some(Step::Plugin)),
        Action::Handoff { team } => (answer.team, answer.record.handoff) = (team, Some(HandoffReason::Llm)),
        // An invalid reason would get the whole answer refused.
        Action::Close(reason) => answer.close = Some(node_services::plugins::one_line(&reason, REASON_BYTES_MAX)),
        other => answer.acts.extend(node_services::plugins::act_of(other)),
    }
}
