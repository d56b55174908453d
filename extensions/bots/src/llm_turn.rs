//! Passes a question to the bot's LLM, and turns its reply into a response.

use crate::pipeline::{CONVERSATION_ID, LlmOutcome, Response, Services, Turn, attribute};
use crate::{LastTurn, TextName};
use knowledge::detect::words;
use matcher::Ranking;
use proto::model::bot::{HandoffReason, Step};
use proto::model::dialog::DialogStep;

/// A shorter line, such as "good morning", can be its own answer.
const ECHO_WORDS_MIN: usize = 3;

/// The result of passing a question to the LLM. See [`LlmOutcome`].
pub(crate) enum Asked {
    Responded(Box<Response>),
    Skipped,
    Outage,
}

impl<S: Services> Turn<'_, S> {
    /// Whether the visitor replies to a question of the LLM.
    pub(crate) fn llm_has_asked(&self) -> bool {
        self.dialog.last_turn.as_ref().is_some_and(|turn| turn.is_llm_question)
    }

    /// Records the step in `response`, from which the pipeline continues unless the LLM has responded.
    pub(crate) async fn ask_llm(&self, text: &str, ranking: &Ranking, response: &mut Response) -> Asked {
        response.answer.record.steps.push(Step::Llm);
        let sources = self.bot.base.sources(ranking, &self.last_turn(), Some(self.bot.bot));
        let reply = match self.services.ask_llm(response.answer.record.question_seq, sources).await {
            LlmOutcome::Reply(reply) => reply,
            LlmOutcome::Skipped => return Asked::Skipped,
            LlmOutcome::Outage => return Asked::Outage,
        };
        let first = reply.sources.get(..1).unwrap_or_default();
        let response = match reply.action {
            _ if reply.upset && self.bot.steps.sentiment => {
                self.hand_off(HandoffReason::Upset, TextName::Handoff, response.clone())
            }
            llm::Action::Run if self.flow_entry(first).is_none() => return Asked::Skipped,
            llm::Action::Run => self.open(first, text, &reply.values, response.clone()).await,
            llm::Action::Answer if self.bot.llm_decides && self.needs_own_answer(first) => {
                self.open(first, text, &[], response.clone()).await
            }
            llm::Action::Answer | llm::Action::Clarify if is_echo(&reply.text, text) => return Asked::Skipped,
            _ => self.answer_from_llm(reply, response.clone()),
        };
        Asked::Responded(Box::new(response))
    }

    /// Whether the entry has actions or buttons, which an LLM's text would lose. It is not sent twice in a row.
    fn needs_own_answer(&self, names: &[String]) -> bool {
        let entry = names.first().and_then(|name| self.entry(name)).filter(|_| names != self.sent_entries());
        entry
            .filter(|entry| !entry.is_flow())
            .is_some_and(|entry| !entry.actions.is_empty() || !entry.buttons.is_empty())
    }

    /// What a follow-up question refers to.
    fn last_turn(&self) -> LastTurn {
        let answer = self.dialog.last_answer.as_ref();
        let question = self.dialog.unanswered.last().or(answer.map(|last| &last.question));
        LastTurn {
            question: question.map(|line| line.text.clone()).unwrap_or_default(),
            entries: answer.map(|last| last.sources.clone()).unwrap_or_default(),
        }
    }

    fn answer_from_llm(&self, reply: llm::Reply, mut response: Response) -> Response {
        if reply.action == llm::Action::Handoff || reply.text.trim().is_empty() {
            return self.hand_off(HandoffReason::Llm, TextName::Handoff, response);
        }
        let answer = &mut response.answer;
        answer.acts.extend(reply.conversation_id.map(|id| attribute((CONVERSATION_ID.to_owned(), id))));
        (answer.record.step, answer.record.entries) = (Some(Step::Llm), reply.sources);
        (answer.text, answer.is_clarification) = (reply.text, reply.action == llm::Action::Clarify);
        if answer.is_clarification || answer.text.trim_end().ends_with(['?', '？']) {
            response.dialog.step = DialogStep::Clarification;
        }
        self.ask_for_feedback(self.link_sources(response))
    }
}

/// Whether a reply only repeats the question, as small models sometimes do.
fn is_echo(reply: &str, question: &str) -> bool {
    let asked = words(question);
    asked.len() >= ECHO_WORDS_MIN && words(reply) == asked
}
