//! The state of a bot's conversation.
//! Invariant: it is a pure function of the conversation's events, so a new leader computes the same state.

use crate::Message;
use knowledge::detect;
use proto::log::command::{Event, EventBody, Party};
use proto::model::action::{Act, Whose};
use proto::model::attachment::Attachment;
use proto::model::bot::{BotRecord, Step};
use proto::model::dialog::{ChoiceTarget, DialogRecord, DialogStep};

/// The start of the client ID of the note that precedes a confirmed request.
pub const ACTION_NOTE_PREFIX: &str = "action-";
/// The words for the position of each choice.
const ORDINALS: [[&str; 5]; 6] = [
    ["1", "1st", "one", "first", "一"],
    ["2", "2nd", "two", "second", "二"],
    ["3", "3rd", "three", "third", "三"],
    ["4", "4th", "four", "fourth", "四"],
    ["5", "5th", "five", "fifth", "五"],
    ["6", "6th", "six", "sixth", "六"],
];
/// The words that can surround a position, as in "the first one, please".
const AROUND_ORDINALS: [&str; 16] =
    ["the", "option", "number", "choice", "please", "yes", "ok", "第", "个", "個", "项", "条", "选", "是", "我", "吧"];
/// A smaller image is taken for the logo in a signature.
const PHOTO_PIXELS_MIN: u64 = 250_000;

#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Dialog {
    /// The bot's latest message.
    pub last_turn: Option<BotMessage>,
    /// The bot's latest answer to a question.
    pub last_answer: Option<LastAnswer>,
    /// The question that started the flow, while the bot's latest message is one of its prompts.
    pub flow_question: Option<Message>,
    /// Whether the visitor has edited or recalled a line of that flow after the bot had read it.
    pub is_flow_amended: bool,
    /// Whether the request of the open confirmation may have been sent. The bot's note about it has no result yet.
    pub may_have_run: bool,
    /// The visitor's messages that the bot could not answer since then, oldest first.
    pub unanswered: Vec<Message>,
    /// Whether the bot has failed to answer a question since its last answer.
    pub has_missed: bool,
    /// The seq of a request for a person outside business hours, until the visitor chooses to keep asking the bot.
    pub person_request_seq: Option<u64>,
    /// Whether the visitor has sent a document or a photo since the bot's latest message.
    pub has_new_file: bool,
    /// Whether the visitor has said that an answer helped.
    pub has_confirmed: bool,
    /// The visitor's language, if their writing system identifies it.
    pub language: Option<&'static str>,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct BotMessage {
    /// The seq and time of the event with the message's record.
    pub seq: u64,
    pub ts_ms: u64,
    pub record: BotRecord,
    pub step: DialogStep,
    /// The open choices, with their labels.
    pub choices: Vec<(String, ChoiceTarget)>,
    /// Whether an LLM wrote it, and asks the visitor something.
    pub is_llm_question: bool,
    /// The conversation attributes that were stored with the message.
    pub values: Vec<(String, String)>,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct LastAnswer {
    /// For a chosen suggestion, this is the question that led to the suggestions. For a flow, it is the first line.
    pub question: Message,
    /// The entries that were sent verbatim.
    pub entries: Vec<String>,
    /// The entries that the answer is based on, also if an LLM wrote it.
    pub sources: Vec<String>,
    /// How many answers in a row had these entries.
    pub count: usize,
}

impl Dialog {
    /// Reads the events of one conversation, oldest first.
    pub fn from_events(events: &[Event]) -> Dialog {
        let (mut dialog, mut lines) = (Dialog::default(), Vec::<Message>::new());
        let mut sent: (&str, &[String]) = ("", &[]);
        let mut values = Vec::new();
        // A conversation that continues after signing in begins with the values that the bot had stored.
        let mut is_carried =
            events.first().is_some_and(|event| matches!(event.body, EventBody::Act { act: Act::Merge { .. }, .. }));
        for event in events {
            is_carried &= matches!(event.body, EventBody::Act { from: Party::System, .. });
            let (record, stored) = match &event.body {
                EventBody::BotRecord { record, .. } => (&**record, released_dialog(record)),
                EventBody::BotTurn(turn) => (&turn.record, turn.dialog.clone()),
                body => {
                    match body {
                        EventBody::Message { from: Party::Visitor, text, attachments, .. } => {
                            dialog.note_language(text);
                            dialog.has_new_file |= attachments.iter().any(is_document_or_photo);
                            lines.push(Message::new(event.seq, text));
                        }
                        EventBody::Act { from: Party::Visitor, act: Act::Edit { seq, text }, .. } => {
                            dialog.note_amendment(*seq);
                            let edited = lines.iter_mut().chain(&mut dialog.unanswered);
                            for line in edited.filter(|line| line.seq == *seq && !line.text.is_empty()) {
                                *line = Message::new(*seq, text);
                            }
                        }
                        EventBody::Act { from: Party::Visitor, act: Act::Recall { seq }, .. } => {
                            dialog.note_amendment(*seq)
                        }
                        EventBody::Message { from: Party::Bot(_), text, .. } => sent = (text.as_str(), &[]),
                        EventBody::Act { from: Party::Bot(_), act: Act::Ask { text, choices }, .. } => {
                            sent = (text.as_str(), choices.as_slice());
                        }
                        EventBody::Act { from: Party::Bot(_), cid, act: Act::Note { .. }, .. }
                            if cid.as_str().starts_with(ACTION_NOTE_PREFIX) =>
                        {
                            dialog.may_have_run = dialog.step() == Some(&DialogStep::Confirm);
                        }
                        EventBody::Act {
                            from,
                            act: Act::Attribute { whose: Whose::Conversation, name, value: Some(value) },
                            ..
                        } if matches!(from, Party::Bot(_)) || is_carried => values.push((name.clone(), value.clone())),
                        _ => {}
                    }
                    continue;
                }
            };
            let count = lines.partition_point(|line| line.seq <= record.question_seq);
            dialog.add_turn(record, &stored, lines.drain(..count).collect());
            dialog.last_turn = Some(BotMessage {
                seq: event.seq,
                ts_ms: event.ts_ms,
                record: record.clone(),
                is_llm_question: record.step == Some(Step::Llm)
                    && (stored.step == DialogStep::Clarification || sent.0.trim_end().ends_with(['?', '？'])),
                step: stored.step,
                choices: sent.1.iter().cloned().zip(stored.choices).collect(),
                values: std::mem::take(&mut values),
            });
        }
        dialog
    }

    fn note_amendment(&mut self, seq: u64) {
        if let (Some(first), Some(last)) = (&self.flow_question, &self.last_turn) {
            self.is_flow_amended |= (first.seq..=last.record.question_seq).contains(&seq);
        }
    }

    /// Updates the language. A line such as "ok" or an order number does not change it.
    pub fn note_language(&mut self, text: &str) {
        let is_word = |word: &&str| word.contains(char::is_alphabetic) && !word.contains(char::is_numeric);
        if detect::is_chinese(text) {
            self.language = Some("zh");
        } else if text.contains(|c: char| matches!(c, 'ぁ'..='ヺ')) {
            self.language = Some("ja");
        } else if text.contains(|c: char| matches!(c, '가'..='힣')) {
            self.language = Some("ko");
        } else if text.split_whitespace().filter(is_word).nth(1).is_some() {
            self.language = None;
        }
    }

    /// The bot's request to sign in, if the visitor has just done so.
    pub fn signed_in(&self) -> Option<&BotMessage> {
        self.last_turn.as_ref().filter(|turn| turn.step == DialogStep::SignedIn)
    }

    pub fn step(&self) -> Option<&DialogStep> {
        self.last_turn.as_ref().map(|turn| &turn.step)
    }

    pub fn choices(&self) -> &[(String, ChoiceTarget)] {
        self.last_turn.as_ref().map(|turn| turn.choices.as_slice()).unwrap_or_default()
    }

    /// The open choice that a line names by its label, number or ordinal. In a flow, a number may be a value and must
    /// not confirm, so it names only a value's choice.
    pub fn choice(&self, text: &str) -> Option<&(String, ChoiceTarget)> {
        let (choices, lower) = (self.choices(), text.trim().to_lowercase());
        choices.first()?;
        if let Some(choice) = choices.iter().find(|(label, _)| label.trim().to_lowercase() == lower) {
            return Some(choice);
        }
        let mut words = detect::words(text);
        words.retain(|word| !AROUND_ORDINALS.contains(&word.as_str()));
        let numbered = match &words.iter().map(String::as_str).collect::<Vec<_>>()[..] {
            [word] | [word, "one"] => choices.get(ORDINALS.iter().position(|names| names.contains(word))?),
            _ => None,
        };
        numbered.filter(|(_, target)| *target == ChoiceTarget::Value || !self.step().is_some_and(is_prompt))
    }

    /// The last answer, if the bot has sent nothing after it.
    pub fn fresh_answer(&self) -> Option<&LastAnswer> {
        self.last_answer
            .as_ref()
            .filter(|_| self.last_turn.as_ref().is_some_and(|turn| is_answer(&turn.record, &turn.step)))
    }

    /// `lines` are the visitor's lines that the turn responds to.
    fn add_turn(&mut self, record: &BotRecord, stored: &DialogRecord, mut lines: Vec<Message>) {
        self.is_flow_amended = false;
        self.may_have_run = false;
        self.has_new_file = false;
        self.update_person_request(record, stored, &lines);
        self.has_confirmed |= matches!(stored.step, DialogStep::Helped { .. });
        let is_same_flow = self.last_turn.as_ref().is_some_and(|last| last.record.entries == record.entries);
        let flow_question = self.flow_question.take().filter(|_| is_same_flow);
        if is_prompt(&stored.step) {
            self.flow_question = flow_question.or_else(|| lines.last().cloned());
        } else if is_answer(record, &stored.step) {
            let missed = self.unanswered.pop().filter(|_| stored.step == DialogStep::Chosen);
            let question = missed
                .or(flow_question)
                .or_else(|| lines.pop())
                .unwrap_or_else(|| Message::new(record.question_seq, ""));
            let entries = if record.step == Some(Step::Knowledge) { record.entries.clone() } else { Vec::new() };
            let count = self.last_answer.as_ref().filter(|last| last.entries == entries).map_or(0, |last| last.count);
            self.last_answer =
                Some(LastAnswer { question, entries, sources: record.entries.clone(), count: count + 1 });
            (self.unanswered, self.has_missed) = (Vec::new(), false);
        } else if record.step == Some(Step::Suggestions) {
            self.has_missed = true;
            if stored.missed_seq.is_none() {
                self.unanswered.append(&mut lines);
            }
        }
    }

    fn update_person_request(&mut self, record: &BotRecord, stored: &DialogRecord, lines: &[Message]) {
        let declines = |line: &Message| matches!(self.choice(&line.text), Some((_, ChoiceTarget::Cancel)));
        // After a second miss, the same offer has the step `Suggestions`.
        if stored.step == DialogStep::Closed && record.step.is_none() {
            self.person_request_seq = stored.missed_seq.or(Some(record.question_seq));
        } else if self.step() == Some(&DialogStep::Closed) && lines.iter().any(declines) {
            self.person_request_seq = None;
        }
    }
}

fn is_document_or_photo(file: &Attachment) -> bool {
    !file.is_image() || u64::from(file.width) * u64::from(file.height) >= PHOTO_PIXELS_MIN
}

fn is_prompt(step: &DialogStep) -> bool {
    matches!(step, DialogStep::Ask { .. } | DialogStep::Confirm | DialogStep::SignedIn)
}

fn is_answer(record: &BotRecord, step: &DialogStep) -> bool {
    !is_prompt(step) && matches!(record.step, Some(Step::Knowledge | Step::Llm | Step::Webhook | Step::Plugin))
}

/// Before format version 5, only suggestions had choices of the bot's own: their entries, and then a person.
fn released_dialog(record: &BotRecord) -> DialogRecord {
    let targets = record.entries.iter().cloned().map(ChoiceTarget::Entry).chain([ChoiceTarget::Person]);
    let choices = if record.step == Some(Step::Suggestions) { targets.collect() } else { Vec::new() };
    DialogRecord { choices, ..DialogRecord::default() }
}
