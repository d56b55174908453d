//! Builds a bot's responses: answers from entries, suggestions when no entry matches, and replies to messages that are
//! not questions.

use crate::TextName;
use crate::pages::{self, Link};
use crate::pipeline::{Response, Services, Turn};
use knowledge::article::chat_text;
use knowledge::detect::{self, LineClass};
use knowledge::{Action, Entry};
use matcher::Ranking;
use proto::client::limits::{CHOICE_BYTES_MAX, CHOICES_MAX, TEXT_BYTES_MAX};
use proto::model::action::Act;
use proto::model::bot::{HandoffReason, Step};
use proto::model::dialog::{ChoiceTarget, DialogStep};

/// Maximum number of pages that one message links to.
const LINKS_MAX: usize = 3;

impl Response {
    /// Adds a choice, unless there is no room or another has the same label.
    pub(crate) fn offer(&mut self, label: String, target: ChoiceTarget) -> bool {
        let fits = self.answer.choices.len() < CHOICES_MAX && !self.answer.choices.contains(&label);
        if fits {
            self.answer.choices.push(label);
            self.dialog.choices.push(target);
        }
        fits
    }
}

impl<S: Services> Turn<'_, S> {
    /// Responds to a choice.
    pub(crate) async fn follow(&self, target: &ChoiceTarget, mut response: Response) -> Response {
        match target {
            ChoiceTarget::Entry(name) if self.entry(name).is_some() => {
                response.dialog.step = DialogStep::Chosen;
                let question = self.dialog.unanswered.last().map_or("", |line| line.text.as_str());
                self.open(std::slice::from_ref(name), question, &[], response).await
            }
            // The entry was removed after it was offered.
            ChoiceTarget::Entry(_) => self.miss(&Ranking::default(), response),
            ChoiceTarget::Person => self.pass_to_person(response),
            ChoiceTarget::Helped => {
                self.say(TextName::Thanks, DialogStep::Helped { is_first: !self.dialog.has_confirmed }, response)
            }
            ChoiceTarget::NotHelped => {
                let question = self.dialog.last_answer.as_ref().map(|last| last.question.text.as_str());
                let ranking = self.services.rank(question.unwrap_or_default()).await;
                self.apologize(DialogStep::NotHelped, &ranking, response)
            }
            ChoiceTarget::Cancel | ChoiceTarget::Value | ChoiceTarget::Confirm => self.greet(response),
        }
    }

    /// Responds to a line that is not a question.
    pub(crate) async fn reply_to(&self, class: LineClass, mut response: Response) -> Response {
        let (choices, is_greeted) = (self.dialog.choices(), self.dialog.step() == Some(&DialogStep::Greeting));
        let suggested = choices.iter().filter(|(_, target)| matches!(target, ChoiceTarget::Entry(_))).count();
        let is_open = !is_greeted && self.dialog.has_missed && !choices.is_empty();
        let is_closed = self.dialog.step() == Some(&DialogStep::Closed);
        match class {
            LineClass::Person => self.pass_to_person(response),
            LineClass::Opener => Response { can_wait: is_greeted, ..self.greet(response) },
            LineClass::Yes if is_open && suggested == 1 => self.follow(&choices[0].1, response).await,
            LineClass::Yes if is_open && suggested > 1 => {
                for (label, target) in choices {
                    response.offer(label.clone(), target.clone());
                }
                self.say(TextName::Which, DialogStep::Plain, response)
            }
            LineClass::No if !is_closed && (is_open || self.dialog.fresh_answer().is_some()) => {
                self.apologize(DialogStep::Plain, &Ranking::default(), response)
            }
            _ if matches!(self.dialog.step(), Some(DialogStep::Acknowledgment | DialogStep::Helped { .. })) => {
                response.dialog.step = DialogStep::Acknowledgment;
                response
            }
            LineClass::Yes | LineClass::No => self.say(TextName::Acknowledgment, DialogStep::Acknowledgment, response),
            LineClass::Thanks => self.say(TextName::Thanks, DialogStep::Acknowledgment, response),
            LineClass::Goodbye => self.say(TextName::Goodbye, DialogStep::Acknowledgment, response),
        }
    }

    /// Fills in the answers and actions of entries.
    pub(crate) fn send_entries(&self, names: &[String], mut response: Response) -> Response {
        let (answer, entries) = (&mut response.answer, names.iter().filter_map(|name| self.entry(name)));
        let text = |name: &String| Some(chat_text(name, self.entry(name)?, self.bot.articles_url));
        answer.text = names.iter().filter_map(text).collect::<Vec<_>>().join("\n\n");
        answer.text.truncate(answer.text.floor_char_boundary(proto::client::limits::TEXT_BYTES_MAX));
        (answer.record.step, answer.record.entries) = (Some(Step::Knowledge), names.to_vec());
        answer.record.steps.retain(|step| *step != Step::Knowledge);
        answer.record.steps.push(Step::Knowledge);
        for action in entries.clone().flat_map(|entry| entry.actions.iter().cloned()) {
            match action {
                Action::Label(label) => answer.acts.push(Act::Label { label, on: true }),
                Action::Note(text) => answer.acts.push(Act::Note { text, mentions: Vec::new() }),
                Action::Close(reason) => answer.close = Some(reason),
                Action::Handoff(handoff) => {
                    answer.record.handoff = Some(HandoffReason::Entry);
                    answer.team = handoff.team.and_then(|team| team.parse().ok());
                }
            }
        }
        if answer.record.handoff.is_none() && answer.close.is_none() {
            for button in entries.flat_map(|entry| &entry.buttons) {
                let name = button.entry.trim();
                if self.entry(name).is_some() {
                    response.offer(button.text.clone(), ChoiceTarget::Entry(name.to_owned()));
                }
            }
        }
        response
    }

    /// Ends an answer with links to the pages of its entries.
    pub(crate) fn link_sources(&self, mut response: Response) -> Response {
        let answer = &mut response.answer;
        let mut links = self.links(answer.record.entries.iter());
        links.retain(|link| !answer.is_clarification && !answer.text.contains(&format!("({})", link.url)));
        let label = self.texts.get(TextName::Source);
        let colon = if self.texts.language == "zh" { "：" } else { ": " };
        let list = links.iter().map(Link::to_markdown).collect::<Vec<_>>().join(", ");
        let line = format!("\n\n{label}{colon}{list}");
        if !links.is_empty() && answer.text.len() + line.len() <= TEXT_BYTES_MAX {
            answer.text += &line;
        }
        response
    }

    /// The links to the first pages of these entries.
    fn links<'n>(&self, names: impl Iterator<Item = &'n String>) -> Vec<Link> {
        let usable = |name: &&String| self.bot.base.entries.get(*name).is_some_and(Entry::is_for_bots);
        let mut links = Vec::new();
        for link in names.filter(usable).filter_map(|name| self.bot.base.link(name)) {
            if self.bot.source_links && links.len() < LINKS_MAX && !links.contains(&link) {
                links.push(link);
            }
        }
        links
    }

    /// Adds the choices "That helped" and "That didn't help" to a final answer.
    pub(crate) fn ask_for_feedback(&self, mut response: Response) -> Response {
        let answer = &response.answer;
        let is_final = answer.record.handoff.is_none() && answer.close.is_none() && !answer.is_clarification;
        if self.bot.feedback && is_final && !answer.text.is_empty() && answer.choices.len() + 2 <= CHOICES_MAX {
            response.offer(self.texts.get(TextName::Helped), ChoiceTarget::Helped);
            response.offer(self.texts.get(TextName::NotHelped), ChoiceTarget::NotHelped);
        }
        response
    }

    /// Responds to a question without an answer: with suggestions the first time, and then with a handoff.
    /// A tie has an answer, so the bot always asks which one is meant.
    pub(crate) fn miss(&self, ranking: &Ranking, mut response: Response) -> Response {
        // Visitors who are offered to leave a message often type it without choosing the button.
        let is_left_message = self.dialog.step() == Some(&DialogStep::Closed);
        if (self.dialog.has_missed || is_left_message) && !ranking.is_tied || !self.bot.steps.suggestions {
            response.answer.record.steps.push(Step::Fallback);
            if !self.bot.is_closed || is_left_message {
                return self.hand_off(HandoffReason::LowConfidence, TextName::NoAnswer, response);
            }
            response.answer.record.step = Some(Step::Suggestions);
            return self.say_closed(response);
        }
        let response = self.suggest(ranking, &[], response);
        let has_entries = !response.answer.record.entries.is_empty();
        let text = match has_entries {
            true if ranking.is_tied => TextName::Which,
            true => TextName::Suggestions,
            false => TextName::Rephrase,
        };
        let mut response = self.say(text, DialogStep::Plain, response);
        let closest = ranking.passages.iter().take(LINKS_MAX).map(|passage| &passage.entry);
        let links = self.links(response.answer.record.entries.iter().chain(closest));
        if has_entries && !ranking.is_tied && !links.is_empty() {
            let list: String = links.iter().map(|link| format!("- {}\n", link.to_markdown())).collect();
            response.answer.text = format!("{}\n{list}\n{}", self.texts.get(TextName::Pages), response.answer.text);
        }
        response
    }

    /// Responds to a question that matches the entry that was just sent.
    pub(crate) fn miss_again(&self, ranking: &Ranking, response: Response) -> Response {
        if self.dialog.has_missed || !self.bot.steps.suggestions {
            return self.miss(ranking, response);
        }
        self.say(TextName::Apology, DialogStep::Plain, self.suggest(ranking, self.sent_entries(), response))
    }

    /// Follows a request for a person. Outside business hours, the bot first replies that no agent is available,
    /// except to an email, whose sender has already left a message.
    pub(crate) fn pass_to_person(&self, mut response: Response) -> Response {
        response.dialog.missed_seq = self.dialog.fresh_answer().map(|last| last.question.seq);
        let offers_message = self.bot.is_closed && !self.bot.has_webhook && !self.services.is_email();
        if offers_message && self.dialog.step() != Some(&DialogStep::Closed) {
            if self.dialog.unanswered.is_empty() {
                // Without a missed question, the conversation would be closed as idle instead of handed off.
                response.dialog.missed_seq.get_or_insert(response.answer.record.question_seq);
            }
            return self.say_closed(response);
        }
        self.hand_off(HandoffReason::Requested, TextName::Handoff, response)
    }

    pub(crate) fn hand_off(&self, reason: HandoffReason, text: TextName, mut response: Response) -> Response {
        response.answer.record.handoff = Some(reason);
        self.say(if self.bot.is_closed { TextName::ClosedHandoff } else { text }, DialogStep::Plain, response)
    }

    pub(crate) fn sent_entries(&self) -> &[String] {
        self.dialog.last_answer.as_ref().map(|last| last.entries.as_slice()).unwrap_or_default()
    }

    fn say(&self, text: TextName, step: DialogStep, mut response: Response) -> Response {
        (response.answer.text, response.dialog.step) = (self.texts.get(text), step);
        response
    }

    fn say_closed(&self, mut response: Response) -> Response {
        response.answer.is_clarification = true;
        response.answer.record.steps.push(Step::Suggestions);
        response.offer(self.texts.get(TextName::LeaveMessage), ChoiceTarget::Person);
        response.offer(self.texts.get(TextName::KeepAsking), ChoiceTarget::Cancel);
        self.say(TextName::Closed, DialogStep::Closed, response)
    }

    pub(crate) fn greet(&self, mut response: Response) -> Response {
        let menu = self.bot.menu.iter().filter_map(|name| Some((name, self.entry(name)?)));
        let is_readable = |entry: &Entry| detect::is_chinese(&entry.answer) == (self.texts.language == "zh");
        let has_readable = menu.clone().any(|(_, entry)| is_readable(entry));
        for (name, entry) in menu.filter(|(_, entry)| !has_readable || is_readable(entry)) {
            if let Some(label) = self.label(entry) {
                response.offer(label, ChoiceTarget::Entry(name.clone()));
            }
        }
        self.say(TextName::Greeting, DialogStep::Greeting, response)
    }

    /// Responds to a visitor who rejects an answer or suggestions. Their earlier question counts as unanswered, not
    /// this message.
    fn apologize(&self, step: DialogStep, ranking: &Ranking, mut response: Response) -> Response {
        let answered = self.dialog.last_answer.as_ref().map(|last| &last.question);
        response.dialog.missed_seq = self.dialog.unanswered.last().or(answered).map(|question| question.seq);
        self.say(TextName::Apology, step, self.suggest(ranking, self.sent_entries(), response))
    }

    /// Offers the closest entries and a person.
    fn suggest(&self, ranking: &Ranking, except: &[String], mut response: Response) -> Response {
        let matches = if ranking.is_tied { &ranking.matches } else { ranking.plausible_matches() };
        let matches = matches.iter().filter(|found| self.bot.steps.suggestions && !except.contains(&found.name));
        let entries = matches.filter_map(|found| Some((&found.name, self.entry(&found.name)?)));
        let entries: Vec<_> = entries.take(CHOICES_MAX - 1).collect();
        for (name, entry) in &entries {
            let Some(label) = self.label(entry) else { continue };
            let twins = entries.iter().filter(|(_, other)| self.label(other).as_ref() == Some(&label));
            let label = with_subject(label.clone(), entry, twins.map(|(_, other)| *other));
            if response.offer(label, ChoiceTarget::Entry((*name).clone())) {
                response.answer.record.entries.push((*name).clone());
            }
        }
        response.offer(self.texts.get(TextName::Person), ChoiceTarget::Person);
        response.answer.record.steps.push(Step::Suggestions);
        response.answer.record.step = Some(Step::Suggestions);
        response
    }

    /// The first phrasing, preferably one in the visitor's language that fits a button. Otherwise it is shortened.
    fn label(&self, entry: &Entry) -> Option<String> {
        let is_chinese = self.texts.language == "zh";
        let faults = |text: &&String| (detect::is_chinese(text) != is_chinese, text.len() > CHOICE_BYTES_MAX);
        let label = entry.questions.iter().min_by_key(faults)?.replace(char::is_control, " ");
        Some(shorten(label)).filter(|label| !label.trim().is_empty())
    }
}

/// Starts a label with its entry's page or section, so that the visitor sees what it is about. `twins` are the offered
/// entries with that label.
fn with_subject<'a>(label: String, entry: &Entry, twins: impl Iterator<Item = &'a Entry>) -> String {
    let Some(own) = entry.source.as_ref().map(pages::subjects) else { return label };
    let all: Vec<_> = twins.filter_map(|twin| twin.source.as_ref()).map(pages::subjects).collect();
    let is_repeated = entry.source.as_ref().is_some_and(|origin| origin.repeated);
    if all.len() == 1 && (is_repeated || label.contains(&own[0]) || pages::is_faq(&own[0])) {
        return label;
    }
    let is_unique = |at: &usize| !own[*at].is_empty() && all.iter().filter(|other| other[*at] == own[*at]).count() == 1;
    match (0..own.len()).find(is_unique) {
        Some(at) => shorten(format!("{}: {label}", own[at])),
        None => label,
    }
}

fn shorten(mut label: String) -> String {
    if label.len() > CHOICE_BYTES_MAX {
        label.truncate(label.floor_char_boundary(CHOICE_BYTES_MAX - '…'.len_utf8()));
        label.push('…');
    }
    label
}
