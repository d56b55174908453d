//! Runs a bot's steps in order until one answers or hands off.
//! Invariant: every question gets a result. Only an entry's own answer is sent verbatim, and an LLM can do nothing but
//! answer, hand off, or start a flow as the visitor could.

use crate::llm_turn::Asked;
use crate::texts::Texts;
use crate::{
    ActionOutcome, ActionRequest, BotMessage, CustomText, Dialog, HttpAction, KnowledgeBase, Origin, TextName,
};
use knowledge::detect::{self, LineClass, Pattern, Phrases};
use matcher::Ranking;
use proto::model::action::{Act, Whose};
use proto::model::bot::{BotAnswer, HandoffReason, Step};
use proto::model::dialog::{ChoiceTarget, DialogRecord};
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

/// The conversation attribute that holds Dify's id of the conversation.
pub const CONVERSATION_ID: &str = "llm_conversation_id";
/// A bot reads this much of each message.
const MESSAGE_BYTES_MAX: usize = 4 << 10;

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

impl Message {
    pub fn new(seq: u64, text: &str) -> Message {
        Message { seq, text: text[..text.floor_char_boundary(MESSAGE_BYTES_MAX)].to_owned() }
    }
}

pub struct Question {
    /// Oldest first, and at least one.
    pub messages: Vec<Message>,
    pub dialog: Dialog,
    /// The language of the visitor's browser, such as `de-AT`. It can be empty.
    pub browser_language: String,
}

/// What a bot does about a question.
#[derive(Debug, Clone, Default)]
pub struct Response {
    pub answer: BotAnswer,
    pub dialog: DialogRecord,
    /// It is a miss or a repeated greeting, which the visitor's next line may make unnecessary.
    pub can_wait: bool,
    /// It is part of a flow, so no other visitor may get it.
    pub is_personal: bool,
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
    /// Lets the bot's plug-ins add to the answer. Returns whether one of them answered or handed off.
    fn run_plugins(&self, text: &str, answer: &mut BotAnswer) -> impl Future<Output = bool> + Send;
    /// Sends the question to a custom bot. Returns whether it was delivered.
    fn call_webhook(&self) -> impl Future<Output = bool> + Send;
    /// The `user`, `name` or `email` of the visitor's identity proof.
    fn identity(&self, claim: &str) -> Option<String>;
    fn origin(&self) -> Origin;
    fn is_email(&self) -> bool;
    fn email_subject(&self) -> Option<&str>;
    fn action(&self, name: &str) -> Option<HttpAction>;
    /// Whether an action changes something. It need not be the action of this run.
    fn is_changing(&self, name: &str) -> bool {
        self.action(name).is_some_and(|action| action.method != crate::Method::Get)
    }
    /// Whether this is a test in the admin pages, which shows an action's request instead of sending it.
    fn is_test(&self) -> bool;
    /// Sends an action's request. It may be repeated for the same `confirmation`.
    fn call_action(
        &self,
        name: &str,
        request: ActionRequest,
        confirmation: Option<&BotMessage>,
    ) -> impl Future<Output = ActionOutcome> + Send;
}

/// One bot's pipeline.
pub struct Pipeline<'a> {
    pub bot: &'a str,
    pub steps: Steps,
    pub threshold: f32,
    pub patterns: &'a [Pattern],
    pub has_llm: bool,
    /// Whether the LLM gets every question that does not equal a phrasing.
    pub llm_decides: bool,
    /// Whether answers link to their pages.
    pub source_links: bool,
    pub has_webhook: bool,
    pub base: &'a KnowledgeBase,
    pub feedback: bool,
    /// The names of the entries that a greeting offers.
    pub menu: &'a [String],
    pub texts: &'a [CustomText],
    pub phrases: &'a Phrases,
    /// Whether the site is outside its business hours.
    pub is_closed: bool,
    /// The start of the help center's article URLs, if readers can open them.
    pub articles_url: Option<&'a str>,
}

/// A pipeline at work on one question.
pub(crate) struct Turn<'a, S> {
    pub bot: &'a Pipeline<'a>,
    pub dialog: &'a Dialog,
    pub texts: Texts<'a>,
    pub services: &'a S,
}

impl Pipeline<'_> {
    /// Finds the bot's response. `None`: a custom bot has received the question and will answer it.
    pub async fn run(&self, question: &Question, services: &impl Services) -> Option<Response> {
        let texts = Texts::new(self.texts, question.dialog.language, &question.browser_language);
        let turn = Turn { bot: self, dialog: &question.dialog, texts, services };
        if let Some(last) = question.dialog.signed_in() {
            return Some(Box::pin(turn.resume_signed_in(last)).await);
        }
        let text = join_messages(&question.messages);
        let mut response = Response::default();
        response.answer.record.question_seq = question.messages.last()?.seq;
        response.answer.record.steps.push(Step::HandoffIntent);
        // Entities are saved before a handoff too, because the agent needs them most.
        if self.steps.entities {
            response.answer.record.steps.push(Step::Entities);
            response.answer.acts = detect::entities(&text, self.patterns).into_iter().map(attribute).collect();
        }
        if question.messages.iter().any(|message| turn.requests_person(&message.text)) {
            return Some(turn.leave_flow(turn.pass_to_person(response)));
        }
        if self.steps.sentiment {
            response.answer.record.steps.push(Step::Sentiment);
            if detect::is_upset(&text) {
                return Some(turn.leave_flow(turn.hand_off(HandoffReason::Upset, TextName::Handoff, response)));
            }
        }
        if services.run_plugins(&text, &mut response.answer).await {
            if response.answer.text.is_empty() {
                response.answer.text =
                    turn.texts.get(if self.is_closed { TextName::ClosedHandoff } else { TextName::Handoff });
            }
            return Some(response);
        }
        if self.has_webhook {
            response.answer.record.steps.push(Step::Webhook);
            let is_delivered = services.call_webhook().await;
            return (!is_delivered).then(|| turn.hand_off(HandoffReason::Llm, TextName::Handoff, response));
        }
        // A bot cannot read the file, and the sender of an email does not ask about it again.
        if question.dialog.has_new_file && services.is_email() {
            return Some(turn.leave_flow(hand_off_files(response)));
        }
        let response = match Box::pin(turn.resume(&question.messages[0], &response)).await {
            Some(resumed) => resumed,
            None => turn.leave_flow(Box::pin(turn.respond(&question.messages, response)).await),
        };
        Some(turn.keep_person_request(response))
    }
}

impl<S: Services> Turn<'_, S> {
    fn requests_person(&self, text: &str) -> bool {
        match self.dialog.choice(text) {
            Some((_, target)) => *target == ChoiceTarget::Person,
            None => detect::requests_human(text) || self.listed_class(text) == Some(LineClass::Person),
        }
    }

    /// An answer clears the missed questions. A request for a person stays among them, so that agents still get it.
    fn keep_person_request(&self, mut response: Response) -> Response {
        if matches!(response.answer.record.step, Some(Step::Knowledge | Step::Llm)) {
            response.dialog.missed_seq = response.dialog.missed_seq.or(self.dialog.person_request_seq);
        }
        response
    }

    /// Responds to the first of the messages that need it. The pipeline runs again for the rest.
    async fn respond(&self, mut messages: &[Message], mut response: Response) -> Response {
        loop {
            let (first, is_last) = (&messages[0], messages.len() == 1);
            response.answer.record.question_seq = first.seq;
            if let Some((_, target)) = self.dialog.choice(&first.text) {
                return self.follow(target, response).await;
            }
            let Some(class) = self.class_of(&first.text).await else { break };
            if is_last {
                return self.respond_to_class(first, class, response).await;
            }
            messages = &messages[1..];
        }
        let messages = self.next_question(messages).await;
        response.answer.record.question_seq = messages[messages.len() - 1].seq;
        self.answer(&join_messages(messages), response).await
    }

    pub(crate) fn listed_class(&self, text: &str) -> Option<LineClass> {
        self.bot.phrases.classify(text).map(|found| found.class)
    }

    /// Returns `None` for a question.
    async fn class_of(&self, text: &str) -> Option<LineClass> {
        let found = self.bot.phrases.classify(text)?;
        // A line such as "hi, returns" is a question.
        (found.rest.is_empty() || self.matching(&found.rest).await.is_none()).then_some(found.class)
    }

    async fn respond_to_class(&self, line: &Message, class: LineClass, mut response: Response) -> Response {
        if self.llm_has_asked() && matches!(class, LineClass::Yes | LineClass::No) {
            return self.answer(&line.text, response).await;
        }
        response.answer.record.steps.extend(self.bot.steps.knowledge.then_some(Step::Knowledge));
        // A site's own entry for such lines replaces the built-in reply.
        if let Some(found) = self.matching(&line.text).await
            && self.flow_entry(&found.entries).is_none()
            && self.has_phrasing_of_class(&found.entries[0], class)
        {
            response.answer.record.confidence = Some(f64::from(found.confidence).into());
            return self.send_entries(&found.entries, response);
        }
        self.reply_to(class, response).await
    }

    fn has_phrasing_of_class(&self, name: &str, class: LineClass) -> bool {
        self.entry(name).is_some_and(|entry| entry.questions.iter().any(|text| self.listed_class(text) == Some(class)))
    }

    /// The messages that the next answer is for. Messages that arrive together usually form one question, but a message
    /// that matches an entry by itself is a separate question.
    async fn next_question<'m>(&self, messages: &'m [Message]) -> &'m [Message] {
        if messages.len() == 1 {
            return messages;
        }
        for (at, message) in messages.iter().enumerate() {
            if self.listed_class(&message.text).is_some() || self.matching(&message.text).await.is_none() {
                continue;
            }
            // Statements such as "I bought a tent" only lead up to the question. Files need a person.
            let needs_answer = |line: &Message| line.text.is_empty() || detect::is_question(&line.text);
            let is_separate = at > 0 && (self.bot.has_llm || messages[..at].iter().any(needs_answer));
            return if is_separate { &messages[..at] } else { &messages[at..=at] };
        }
        messages
    }

    pub(crate) async fn answer(&self, text: &str, mut response: Response) -> Response {
        if text.is_empty() {
            return hand_off_files(response);
        }
        let record = &mut response.answer.record;
        record.steps.extend(self.bot.steps.knowledge.then_some(Step::Knowledge));
        let ranking = self.services.rank(text).await;
        let found = self.search(text, &ranking).await;
        record.confidence = Some(f64::from(found.as_ref().map_or(ranking.confidence, |found| found.confidence)).into());
        let is_repeat = found.as_ref().is_some_and(|found| {
            !found.is_follow_up && found.entries == self.sent_entries() && self.flow_entry(&found.entries).is_none()
        });
        let found = match found.filter(|_| !is_repeat) {
            Some(found) if self.services.is_email() && !Box::pin(self.covers_email(&found, text)).await => None,
            found => found,
        };
        let prefers_llm = !ranking.is_exact && (self.bot.llm_decides || self.llm_has_asked());
        if self.bot.has_llm && (found.is_none() || prefers_llm) {
            match Box::pin(self.ask_llm(text, &ranking, &mut response)).await {
                Asked::Responded(response) => return *response,
                Asked::Outage if found.is_none() => {
                    return self.hand_off(HandoffReason::Llm, TextName::NoAnswer, response);
                }
                Asked::Outage | Asked::Skipped => {}
            }
        }
        match found {
            Some(found) => self.open(&found.entries, text, &[], response).await,
            None if is_repeat => self.miss_again(&ranking, response),
            None => Response { can_wait: true, ..self.miss(&ranking, response) },
        }
    }
}

fn hand_off_files(mut response: Response) -> Response {
    response.answer.record.steps.push(Step::Fallback);
    response.answer.record.handoff = Some(HandoffReason::LowConfidence);
    response
}

pub(crate) fn join_messages(messages: &[Message]) -> String {
    let lines = messages.iter().map(|message| message.text.trim()).filter(|text| !text.is_empty());
    lines.collect::<Vec<_>>().join("\n")
}

pub(crate) fn attribute((name, value): (String, String)) -> Act {
    Act::Attribute { whose: Whose::Conversation, name, value: Some(value) }
}
