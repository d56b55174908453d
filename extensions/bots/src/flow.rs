//! Runs a guided flow: asks for an entry's values, has them confirmed, calls its action, and fills in its answer.
//! Invariant: an action runs only for a verified visitor, and one that changes something only after its button. Each
//! message of a flow stores all values so far, so the confirmed values are those of the confirmation's event.

use crate::flow_remark::replaces_number;
use crate::pipeline::{Response, Services, Turn, attribute};
use crate::{ActionRequest, BotMessage, HttpAction, Method, TextName};
use knowledge::detect;
use knowledge::{Entry, Prompt, ValueType};
use proto::client::limits::TEXT_BYTES_MAX;
use proto::model::action::Act;
use proto::model::bot::{HandoffReason, Step};
use proto::model::dialog::{ChoiceTarget, DialogStep};
use proto::variables;
use serde_json::Value;
use std::cell::RefCell;

/// A person is offered after this many invalid values.
pub(crate) const FAILURES_MAX: u8 = 2;
/// With one of these words, the reply to a prompt may correct an earlier value instead.
const CORRECTION_WORDS: [&str; 10] =
    ["sorry", "wrong", "actually", "meant", "mean", "typo", "oops", "correction", "错", "改"];
const CHINESE_LABELS: [(&str, &str); 7] = [
    ("name", "姓名"),
    ("address", "地址"),
    ("date", "日期"),
    ("amount", "金额"),
    ("reason", "原因"),
    ("size", "尺码"),
    ("quantity", "数量"),
];
const NEEDS_SIGN_IN: &str = "its action needs a signed-in visitor, and this channel has only identity.subject";
const UNVERIFIED_SENDER: &str = "its action needs a verified visitor, and this channel does not verify senders";

/// The result of sending an action's request.
pub enum ActionOutcome {
    Response {
        status: u16,
        body: Vec<u8>,
    },
    /// The text says why, for agents.
    Failed(String),
}

/// Where a visitor writes from, which decides who can verify them.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Origin {
    /// The widget or an app. The site verifies the visitor with an identity proof.
    Site,
    /// A messaging platform that has verified its user. `user` is the platform's ID, and never one of the site's.
    Platform { platform: &'static str, account: String, user: String },
    /// A channel whose senders can be forged, such as email.
    Unverified,
}

/// An entry with the values that the visitor has given so far.
pub(crate) struct Flow<'a> {
    pub name: &'a str,
    pub entry: &'a Entry,
    pub values: Vec<(String, String)>,
}

impl<'a> Flow<'a> {
    /// Takes the entry's values from the attributes that a message has stored.
    pub fn new(name: &'a str, entry: &'a Entry, stored: &[(String, String)]) -> Flow<'a> {
        let is_asked = |(name, _): &&(String, String)| entry.ask.iter().any(|prompt| prompt.attribute == *name);
        Flow { name, entry, values: stored.iter().filter(is_asked).cloned().collect() }
    }

    fn value(&self, attribute: &str) -> Option<&str> {
        self.values.iter().find(|(name, _)| name == attribute).map(|(_, value)| value.as_str())
    }

    pub fn next_prompt(&self) -> Option<&'a Prompt> {
        self.entry.ask.iter().find(|prompt| self.value(&prompt.attribute).is_none())
    }

    /// Forgets the values that can have a typing mistake, and returns the first of their prompts. Choices stay, and so
    /// does any other text if there is a number or an address.
    pub fn forget_typed_values(&mut self) -> Option<&'a Prompt> {
        let has_code = self.entry.ask.iter().any(|prompt| prompt.choices.is_empty() && !prompt.takes_any_text());
        let is_typed = |prompt: &&Prompt| prompt.choices.is_empty() && !(has_code && prompt.takes_any_text());
        for prompt in self.entry.ask.iter().filter(is_typed) {
            self.values.retain(|(name, _)| *name != prompt.attribute);
        }
        self.next_prompt()
    }

    /// Adds a line to the last value, as the second line of an address. Returns false if that value is not free text.
    pub fn extend_last_value(&mut self, line: &str) -> bool {
        let Some((name, value)) = self.values.last_mut() else { return false };
        let prompt = self.entry.ask.iter().find(|prompt| prompt.attribute == *name);
        let is_correction = has_correction_word(line);
        let Some(both) = prompt.and_then(|prompt| prompt.continued(value, line)).filter(|_| !is_correction) else {
            return false;
        };
        *value = both;
        true
    }

    /// Whether the last value is an address, which people send in several lines.
    pub fn ends_with_address(&self) -> bool {
        self.values.last().is_some_and(|(name, _)| name.contains("address") || name.contains("地址"))
    }

    /// Applies a line's correction, if it corrects exactly one value.
    pub fn correct(&mut self, line: &str) -> bool {
        let mut found = self.values.iter_mut().filter_map(|(name, value)| {
            let prompt = self.entry.ask.iter().find(|prompt| prompt.attribute == *name)?;
            Some((prompt.correction(value, line)?, value))
        });
        let Some((new, value)) = found.next().filter(|_| found.next().is_none()) else { return false };
        *value = new;
        true
    }

    /// Whether a line may be about an earlier value, and not the reply to the open prompt.
    pub fn may_be_corrected_by(&self, line: &str) -> bool {
        let Some(prompt) = self.next_prompt() else { return true };
        // At any other prompt, a number on its own may be a mistyped reply.
        let is_stray = !prompt.choices.is_empty() && detect::words(line).len() == 1 && line.contains(char::is_numeric);
        let is_meant = has_correction_word(line) || replaces_number(line) || is_stray;
        is_meant && (prompt.is_free_text() || prompt.value_in_reply(line).is_none())
    }

    /// Whether a line may say that a value is wrong, as "can you make it small?" does.
    pub fn is_doubted_by(&self, line: &str) -> bool {
        let offers_other = |prompt: &Prompt| {
            self.value(&prompt.attribute).is_some_and(|value| prompt.correction(value, line).is_some())
        };
        has_correction_word(line) || line.contains(char::is_numeric) || self.entry.ask.iter().any(offers_other)
    }

    /// Names the entry, and stores the values.
    fn record(&self, response: &mut Response) {
        let answer = &mut response.answer;
        let is_asked = |name: &String| self.entry.ask.iter().any(|prompt| prompt.attribute == *name);
        answer.acts.retain(|act| !matches!(act, Act::Attribute { name, .. } if is_asked(name)));
        answer.acts.splice(..0, self.values.iter().cloned().map(attribute));
        answer.record.entries = vec![self.name.to_owned()];
        answer.record.steps.retain(|step| *step != Step::Knowledge);
        answer.record.steps.push(Step::Knowledge);
        response.is_personal = true;
    }
}

impl<S: Services> Turn<'_, S> {
    /// Sends entries, or starts the flow of one. `suggested` are the values that an LLM found.
    pub(crate) async fn open(
        &self,
        names: &[String],
        question: &str,
        suggested: &[(String, String)],
        response: Response,
    ) -> Response {
        let Some((name, entry)) = self.flow_entry(names) else {
            return self.ask_for_feedback(self.link_sources(self.send_entries(names, response)));
        };
        let wanted = knowledge::without_rejected(question);
        let mut entities = detect::entities(question, self.bot.patterns);
        entities.retain(|(_, value)| wanted.contains(value.as_str()));
        let find = |prompt: &Prompt| {
            let mut named = suggested.iter().chain(&entities).filter(|(name, _)| *name == prompt.attribute);
            let value = named.find_map(|(_, value)| prompt.value_in_reply(value));
            Some((prompt.attribute.clone(), value.or_else(|| prompt.value_in_question(question))?))
        };
        let flow = Flow { name, entry, values: entry.ask.iter().filter_map(find).collect() };
        Box::pin(self.advance(flow, 0, None, response)).await
    }

    pub(crate) fn flow_entry<'n>(&'n self, names: &'n [String]) -> Option<(&'n str, &'n Entry)> {
        let [name] = names else { return None };
        Some((name.as_str(), self.entry(name).filter(|entry| entry.is_flow())?))
    }

    /// Continues the flow that asked the visitor to sign in.
    pub(crate) async fn resume_signed_in(&self, last: &BotMessage) -> Response {
        let mut response = Response::default();
        response.answer.record.question_seq = last.seq;
        let Some((name, entry)) = self.flow_entry(&last.record.entries) else { return self.greet(response) };
        Box::pin(self.advance(Flow::new(name, entry, &last.values), 0, None, response)).await
    }

    /// Takes the flow's next step.
    pub(crate) async fn advance(
        &self,
        flow: Flow<'_>,
        failures: u8,
        confirmation: Option<&BotMessage>,
        mut response: Response,
    ) -> Response {
        flow.record(&mut response);
        let call = flow.entry.call.as_str();
        let needs_sign_in = || self.services.action(call).is_some_and(|action| action.needs_sign_in());
        // Signing in does not help a visitor who writes through a channel.
        match self.services.origin() {
            _ if call.is_empty() => {}
            Origin::Site if self.services.identity("user").is_none() => {
                return self.offer_person(self.texts.get(TextName::SignIn), response);
            }
            Origin::Platform { .. } if needs_sign_in() => return self.fail(&flow, NEEDS_SIGN_IN, response),
            Origin::Unverified => return self.fail(&flow, UNVERIFIED_SENDER, response),
            Origin::Site | Origin::Platform { .. } => {}
        }
        if let Some(prompt) = flow.next_prompt() {
            return self.ask(&flow, prompt, failures, response);
        }
        if call.is_empty() {
            return self.finish(&flow, &|_| None, response);
        }
        let Some(action) = self.services.action(call) else {
            return self.fail(&flow, "its action does not exist", response);
        };
        let built = action.request(&|name| self.variable(&flow, name));
        let request = match built {
            Ok(request) => request,
            Err(reason) => return self.fail(&flow, &reason, response),
        };
        if self.services.is_test() {
            let ActionRequest { method, url, body } = request;
            response.answer.text = format!("```\n{}\n```", format!("{} {url}\n{body}", method.name()).trim_end());
            return response;
        }
        if action.method != Method::Get && confirmation.is_none() {
            return self.ask_to_confirm(&flow, response);
        }
        match self.services.call_action(call, request, confirmation).await {
            ActionOutcome::Response { status, body } => self.report(&flow, &action, status, &body, response),
            ActionOutcome::Failed(reason) => self.fail(&flow, &reason, response),
        }
    }

    fn ask(&self, flow: &Flow<'_>, prompt: &Prompt, failures: u8, mut response: Response) -> Response {
        response.answer.text = self.fill(flow, &prompt.prompt, &|_| None).0;
        for choice in &prompt.choices {
            response.offer(choice.clone(), ChoiceTarget::Value);
        }
        if failures >= FAILURES_MAX {
            response.offer(self.texts.get(TextName::Person), ChoiceTarget::Person);
        }
        wait_for_reply(DialogStep::Ask { attribute: prompt.attribute.clone(), failures }, response)
    }

    fn ask_to_confirm(&self, flow: &Flow<'_>, mut response: Response) -> Response {
        let mut text = format!("{}\n\n**{}**\n", self.texts.get(TextName::Confirmation), escape(flow.name));
        for (name, value) in &flow.values {
            text += &format!("\n- {}: {}", escape(&self.label_of(flow, name)), escape(value));
        }
        response.answer.text = text.trim_end().to_owned();
        response.offer(self.texts.get(TextName::Confirm), ChoiceTarget::Confirm);
        response.offer(self.texts.get(TextName::Cancel), ChoiceTarget::Cancel);
        wait_for_reply(DialogStep::Confirm, response)
    }

    /// The name of a value in the confirmation. Attribute names are usually English, so common ones are translated.
    fn label_of(&self, flow: &Flow<'_>, attribute: &str) -> String {
        let prompt = flow.entry.ask.iter().find(|prompt| prompt.attribute == attribute);
        let value_type = prompt.and_then(|prompt| prompt.value_type).or(ValueType::of_attribute(attribute));
        let chinese = match (value_type, attribute) {
            _ if self.texts.language != "zh" || detect::is_chinese(attribute) => None,
            (Some(ValueType::OrderNumber), _) => Some("订单号"),
            (Some(ValueType::Phone), _) => Some("电话"),
            (Some(ValueType::Email), _) => Some("邮箱"),
            (None, _) => CHINESE_LABELS.iter().find(|(name, _)| *name == attribute).map(|(_, label)| *label),
        };
        chinese.map_or_else(|| attribute.replace('_', " "), str::to_owned)
    }

    fn report(
        &self,
        flow: &Flow<'_>,
        action: &HttpAction,
        status: u16,
        body: &[u8],
        mut response: Response,
    ) -> Response {
        response.dialog.step = DialogStep::Action { name: flow.entry.call.clone(), status: Some(status) };
        match status {
            200..=299 => {
                let json: Value = serde_json::from_slice(body).unwrap_or_default();
                self.finish(flow, &|name| action.result(&json, name), response)
            }
            404 => {
                let custom =
                    Some(self.fill(flow, &action.not_found, &|_| None).0).filter(|text| !text.trim().is_empty());
                let mut text = custom.unwrap_or_else(|| self.texts.get(TextName::NotFound));
                let mut retry = Flow::new(flow.name, flow.entry, &flow.values);
                if let Some(prompt) = retry.forget_typed_values() {
                    text = format!("{text}\n\n{}", self.fill(&retry, &prompt.prompt, &|_| None).0);
                }
                self.offer_person(text, response)
            }
            _ => self.fail(flow, &format!("its action returned status {status}"), response),
        }
    }

    fn finish(&self, flow: &Flow<'_>, result: &dyn Fn(&str) -> Option<String>, response: Response) -> Response {
        let (text, missing) = self.fill(flow, &knowledge::article::to_chat(&flow.entry.answer), result);
        if let Some(name) = missing {
            return self.fail(flow, &format!("the response has no value for {name}"), response);
        }
        if text.trim().is_empty() || text.len() > TEXT_BYTES_MAX {
            return self.fail(flow, "the answer is empty or too long", response);
        }
        let mut response = self.send_entries(&[flow.name.to_owned()], response);
        response.answer.text = text;
        self.ask_for_feedback(response)
    }

    fn offer_person(&self, text: String, mut response: Response) -> Response {
        (response.answer.text, response.answer.is_clarification) = (text, true);
        response.offer(self.texts.get(TextName::Person), ChoiceTarget::Person);
        response
    }

    pub(crate) fn fail(&self, flow: &Flow<'_>, reason: &str, mut response: Response) -> Response {
        flow.record(&mut response);
        let text = format!("The bot could not finish \"{}\": {reason}.", flow.name);
        response.answer.acts.push(Act::Note { text, mentions: Vec::new() });
        self.hand_off(HandoffReason::Entry, TextName::Handoff, response)
    }

    fn variable(&self, flow: &Flow<'_>, name: &str) -> Option<String> {
        match name.split_once('.')? {
            ("conversation", attribute) => flow.value(attribute).map(str::to_owned),
            ("identity", claim) => self.identity(claim),
            _ => None,
        }
    }

    /// A subject starts with who has verified it, so a platform's user cannot have the subject of the site's user.
    fn identity(&self, claim: &str) -> Option<String> {
        match (self.services.origin(), claim) {
            (Origin::Site, "subject") => self.services.identity("user").map(|user| format!("site:{user}")),
            (Origin::Site, _) => self.services.identity(claim),
            (Origin::Platform { platform, account, user }, "subject") => Some(format!("{platform}:{account}:{user}")),
            (Origin::Platform { .. } | Origin::Unverified, _) => None,
        }
    }

    /// Also returns a result that has neither a value nor a fallback.
    fn fill(&self, flow: &Flow<'_>, text: &str, result: &dyn Fn(&str) -> Option<String>) -> (String, Option<String>) {
        let missing = RefCell::new(None);
        let value = |name: &str| name.strip_prefix("result.").map_or_else(|| self.variable(flow, name), result);
        let note_missing = |name: &str| {
            if name.starts_with("result.") {
                missing.replace(Some(name.to_owned()));
            }
            None
        };
        let filled = variables::fill_or(text, |name| value(name).map(|text| escape(&text)), note_missing);
        (filled, missing.into_inner())
    }
}

pub(crate) fn has_correction_word(line: &str) -> bool {
    detect::words(line).iter().any(|word| CORRECTION_WORDS.contains(&word.as_str()))
}

fn wait_for_reply(step: DialogStep, mut response: Response) -> Response {
    (response.answer.record.step, response.answer.is_clarification) = (Some(Step::Knowledge), true);
    response.dialog.step = step;
    response
}

/// Makes a value plain text in Markdown. An ordinary URL stays usable as a link's target.
fn escape(value: &str) -> String {
    let mut escaped = String::with_capacity(value.len());
    for c in value.chars() {
        if matches!(c, '\\' | '`' | '*' | '[' | ']') {
            escaped.push('\\');
        }
        escaped.push(if c.is_control() { ' ' } else { c });
    }
    escaped
}
