//! Runs a bot's steps in order until one answers or hands off.
//! Invariant: every question gets a result. Only an entry's own answer is sent verbatim, and an LLM can do nothing but
//! answer or hand off.

use crate::texts;
use crate::{KnowledgeBase, LastTurn};
use knowledge::detect::{self, Pattern, SmallTalk};
use knowledge::{Action, Entry};
use matcher::Ranking;
use proto::client::limits::CHOICE_BYTES_MAX;
use proto::model::action::{Act, Whose};
use proto::model::bot::{BotAnswer, HandoffReason, Step};
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

/// The conversation attribute that holds Dify's id of the conversation.
pub const CONVERSATION_ID: &str = "llm_conversation_id";

/// The optional steps of a bot. A request for a person is always followed.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(default, deny_unknown_fields)]
#[schema(as = BotSteps)]
pub struct Steps {
    /// Saves order numbers, phone numbers, email addresses, dates and amounts as conversation attributes.
    pub entities: bool,
    /// Hands off visitors who are upset.
    pub sentiment: bool,
    /// Answers with the best entry if the confidence reaches the threshold.
    pub knowledge: bool,
    /// Offers the closest entries after the first question without an answer, instead of handing off.
    pub suggestions: bool,
}

impl Default for Steps {
    fn default() -> Steps {
        Steps { entities: true, sentiment: true, knowledge: true, suggestions: true }
    }
}

/// A visitor's message that waits for an answer.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Message {
    pub seq: u64,
    /// Empty if the message has only files.
    pub text: String,
}

pub struct Question {
    /// Oldest first, and at least one.
    pub messages: Vec<Message>,
    /// Whether the bot found no answer to the previous question.
    pub has_missed: bool,
}

/// The result of asking an LLM.
pub enum LlmOutcome {
    Reply(llm::Reply),
    /// The LLM was not called because of a limit, or its answer was discarded. The pipeline continues.
    Skipped,
    /// The LLM is down. The visitor is handed off immediately.
    Outage,
}

/// The slow parts of the pipeline, which the node provides.
pub trait Services: Sync {
    fn rank(&self, text: &str) -> impl Future<Output = Ranking> + Send;
    /// Asks about the conversation up to the message `question_seq`.
    fn ask_llm(&self, question_seq: u64, sources: Vec<llm::Source>) -> impl Future<Output = LlmOutcome> + Send;
    /// What the pending messages may refer to.
    fn last_turn(&self) -> LastTurn {
        LastTurn::default()
    }
    /// Lets the bot's plug-ins add to the answer. Returns whether one of them answered or handed off.
    fn run_plugins(&self, text: &str, answer: &mut BotAnswer) -> impl Future<Output = bool> + Send;
    /// Sends the question to a custom bot. Returns whether it was delivered.
    fn call_webhook(&self) -> impl Future<Output = bool> + Send;
}

/// One bot's pipeline.
pub struct Pipeline<'a> {
    pub bot: &'a str,
    pub steps: Steps,
    pub threshold: f32,
    pub patterns: &'a [Pattern],
    pub has_llm: bool,
    pub has_webhook: bool,
    pub base: &'a KnowledgeBase,
}

impl Pipeline<'_> {
    /// Finds the bot's response. `None`: a custom bot has received the question and will answer it.
    pub async fn run(&self, question: &Question, services: &impl Services) -> Option<BotAnswer> {
        let text = join_messages(&question.messages);
        let texts = texts::for_message(&text);
        let mut answer = BotAnswer::default();
        answer.record.question_seq = question.messages.last()?.seq;
        answer.record.steps.push(Step::HandoffIntent);
        let requests_human = question.messages.iter().any(|message| detect::requests_human(&message.text));
        // Entities are saved before a handoff too, because the agent needs them most.
        if self.steps.entities {
            answer.record.steps.push(Step::Entities);
            answer.acts = detect::entities(&text, self.patterns).into_iter().map(attribute).collect();
        }
        if requests_human {
            return Some(handoff(answer, HandoffReason::Requested, texts.handoff));
        }
        if self.steps.sentiment {
            answer.record.steps.push(Step::Sentiment);
            if detect::is_upset(&text) {
                return Some(handoff(answer, HandoffReason::Upset, texts.handoff));
            }
        }
        if services.run_plugins(&text, &mut answer).await {
            if answer.text.is_empty() {
                texts.handoff.clone_into(&mut answer.text);
            }
            return Some(answer);
        }
        if self.has_webhook {
            answer.record.steps.push(Step::Webhook);
            return (!services.call_webhook().await).then(|| handoff(answer, HandoffReason::Llm, texts.handoff));
        }
        Some(self.find_answer(question, answer, services).await)
    }

    /// The messages that the next answer is for. Messages that arrive together usually form one question, but a message
    /// that matches an entry by itself is a separate question. The pipeline runs again for the rest.
    async fn next_question<'m>(&self, messages: &'m [Message], services: &impl Services) -> &'m [Message] {
        let greetings = messages.iter().take_while(|message| detect::small_talk(&message.text).is_some()).count();
        let messages = &messages[greetings.min(messages.len() - 1)..];
        for (at, message) in messages.iter().enumerate().filter(|_| messages.len() > 1) {
            if self.answer_from_entry(&services.rank(&message.text).await, &mut BotAnswer::default()) {
                return &messages[..at.max(1)];
            }
        }
        messages
    }

    async fn find_answer(&self, question: &Question, mut answer: BotAnswer, services: &impl Services) -> BotAnswer {
        let messages = self.next_question(&question.messages, services).await;
        let text = &join_messages(messages);
        let (texts, seq) = (texts::for_message(text), messages[messages.len() - 1].seq);
        answer.record.question_seq = seq;
        if text.is_empty() {
            answer.record.steps.push(Step::Fallback);
            return handoff(answer, HandoffReason::LowConfidence, "");
        }
        answer.record.steps.extend(self.steps.knowledge.then_some(Step::Knowledge));
        let ranking = services.rank(text).await;
        if self.answer_from_entry(&ranking, &mut answer) {
            return answer;
        }
        if let Some(rest) = strip_entity_clauses(text, self.patterns)
            && self.answer_from_entry(&services.rank(&rest).await, &mut answer)
        {
            return answer;
        }
        if let Some(kind) = detect::small_talk(text) {
            let text = if matches!(kind, SmallTalk::Greeting) { texts.greeting } else { texts.thanks };
            return BotAnswer { text: text.to_owned(), ..answer };
        }
        if self.has_llm {
            answer.record.steps.push(Step::Llm);
            match services.ask_llm(seq, self.base.sources(text, &ranking, &services.last_turn(), Some(self.bot))).await
            {
                LlmOutcome::Reply(reply) => return self.answer_from_llm(reply, answer, texts),
                LlmOutcome::Outage => return handoff(answer, HandoffReason::Llm, texts.no_answer),
                LlmOutcome::Skipped => {}
            }
        }
        if question.has_missed || !self.steps.suggestions {
            answer.record.steps.push(Step::Fallback);
            return handoff(answer, HandoffReason::LowConfidence, texts.no_answer);
        }
        for found in ranking.plausible_matches() {
            let choice = self.base.answer(&found.name, Some(self.bot)).and_then(|entry| choice_label(entry, text));
            if let Some(choice) = choice.filter(|choice| !answer.choices.contains(choice)) {
                answer.choices.push(choice);
                answer.record.entries.push(found.name.clone());
            }
        }
        answer.text = if answer.choices.is_empty() { texts.rephrase } else { texts.suggestions }.to_owned();
        answer.choices.push(texts.person.to_owned());
        answer.record.steps.push(Step::Suggestions);
        answer.record.step = Some(Step::Suggestions);
        answer
    }

    /// Fills in the best entry's answer and actions, if the matcher is sure.
    fn answer_from_entry(&self, ranking: &Ranking, answer: &mut BotAnswer) -> bool {
        answer.record.confidence = Some(f64::from(ranking.confidence).into());
        let best = ranking.matches.first().filter(|_| self.steps.knowledge && ranking.confidence >= self.threshold);
        // The model may be older than the knowledge base, or come from a file.
        let Some((best, entry)) = best.and_then(|best| Some((best, self.base.answer(&best.name, Some(self.bot))?)))
        else {
            return false;
        };
        answer.text.clone_from(&entry.answer);
        (answer.record.step, answer.record.entries) = (Some(Step::Knowledge), vec![best.name.clone()]);
        for action in entry.actions.iter().cloned() {
            match action {
                Action::Label(label) => answer.acts.push(Act::Label { label, on: true }),
                Action::Note(text) => answer.acts.push(Act::Note { text, mentions: Vec::new() }),
                Action::Close(reason) => answer.close = Some(reason),
                Action::Handoff { team } => {
                    answer.record.handoff = Some(HandoffReason::Entry);
                    answer.team = team.and_then(|team| team.parse().ok());
                }
            }
        }
        true
    }

    fn answer_from_llm(&self, reply: llm::Reply, mut answer: BotAnswer, texts: &texts::Texts) -> BotAnswer {
        if reply.upset && self.steps.sentiment {
            return handoff(answer, HandoffReason::Upset, texts.handoff);
        }
        if matches!(reply.action, llm::Action::Handoff) || reply.text.trim().is_empty() {
            return handoff(answer, HandoffReason::Llm, texts.handoff);
        }
        answer.acts.extend(reply.conversation_id.map(|id| attribute((CONVERSATION_ID.to_owned(), id))));
        (answer.record.step, answer.record.entries) = (Some(Step::Llm), reply.sources);
        BotAnswer { text: reply.text, is_clarification: matches!(reply.action, llm::Action::Clarify), ..answer }
    }
}

fn join_messages(messages: &[Message]) -> String {
    let lines = messages.iter().map(|message| message.text.trim()).filter(|text| !text.is_empty());
    lines.collect::<Vec<_>>().join("\n")
}

/// The text without its clauses that contain an entity, such as "my order number is 10241855", because they weaken a
/// match.
/// `None` if no clause or every clause would be removed.
fn strip_entity_clauses(text: &str, patterns: &[Pattern]) -> Option<String> {
    // A period or comma without a space can be part of an address or an amount.
    let text = text.replace(". ", ".\n").replace(", ", ",\n");
    let clauses = text.split_inclusive(['\n', '?', '!', ';', '。', '？', '！', '，', '；']);
    let rest: String = clauses.filter(|clause| detect::entities(clause, patterns).is_empty()).collect();
    (!rest.trim().is_empty() && rest.len() < text.len()).then_some(rest)
}

fn attribute((name, value): (String, String)) -> Act {
    Act::Attribute { whose: Whose::Conversation, name, value: Some(value) }
}

fn handoff(mut answer: BotAnswer, reason: HandoffReason, text: &str) -> BotAnswer {
    answer.record.handoff = Some(reason);
    BotAnswer { text: text.to_owned(), ..answer }
}

/// The phrasing that is offered for an entry: the first that fits a choice, preferably in the visitor's language.
/// Choosing it sends it as a message, which then matches exactly.
fn choice_label(entry: &Entry, message: &str) -> Option<String> {
    let fitting =
        || entry.questions.iter().filter(|text| text.len() <= CHOICE_BYTES_MAX && !text.contains(char::is_control));
    let in_language = fitting().find(|text| detect::is_chinese(text) == detect::is_chinese(message));
    in_language.or_else(|| fitting().next()).cloned()
}
