//! The parts of an entry that make it a guided flow: the values that it asks for, and its buttons.

use crate::detect::{self, Pattern};
use crate::entry::{Entry, check_name, is_line};
use crate::value_type::{ORDER_DIGITS_MIN, ValueType, codes, digits, order_numbers, without_rejected};
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

const PROMPTS_MAX: usize = 5;
/// Must equal the limit on choices in `chat::limits`.
const BUTTONS_MAX: usize = 6;
/// Maximum length of a button's text or a value, in bytes of UTF-8. Must equal the limit on a choice in `chat::limits`.
const LABEL_BYTES_MAX: usize = 200;
/// The attribute `order_number` without a type also takes a code with up to this many parts, such as "A 7".
const CODE_PARTS_MAX: usize = 2;
/// In a question, a shorter number without a keyword may be a quantity or a product's name.
const UNNAMED_ORDER_DIGITS_MIN: usize = 5;
const PROMPT_BYTES_MAX: usize = 1_000;
/// Maximum length of the name of an attribute or an action, in bytes of UTF-8.
const KEY_BYTES_MAX: usize = 64;

/// A value that the bot asks for before it answers.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
#[schema(as = EntryPrompt)]
pub struct Prompt {
    /// The conversation attribute that gets the value.
    #[schema(example = "order_number")]
    pub attribute: String,
    /// The bot's question, in Markdown. Up to 1,000 bytes.
    pub prompt: String,
    /// The only valid values, which are shown as buttons.
    #[serde(default)]
    #[schema(max_items = 6)]
    pub choices: Vec<String>,
    /// A regular expression that finds the value: its first group, or else the whole match.
    #[serde(default)]
    pub pattern: String,
    /// Finds a value of this type inside the reply, and accepts nothing else. Use it instead of `choices` or `pattern`.
    #[serde(default, rename = "type", skip_serializing_if = "Option::is_none")]
    pub value_type: Option<ValueType>,
}

/// A button below an answer, which leads to another entry.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
#[schema(as = EntryButton)]
pub struct Button {
    /// One line of up to 200 bytes.
    pub text: String,
    /// The name of the entry. The button is hidden while the bot has no such entry.
    pub entry: String,
}

impl Prompt {
    /// The value in a reply to this prompt, if it is valid.
    pub fn value_in_reply(&self, reply: &str) -> Option<String> {
        if !self.is_free_text() {
            return self.find(reply);
        }
        // A single word may be a code of a form that the type does not know, such as `SO/1234`.
        let is_word = reply.trim().bytes().all(|byte| byte.is_ascii_alphanumeric() || b"#/_-".contains(&byte));
        let implied = ValueType::of_attribute(&self.attribute).filter(|_| !is_word);
        let entity = || detect::entities(reply, &[]).into_iter().find(|(name, _)| *name == self.attribute);
        let found = implied.map_or_else(|| entity().map(|(_, value)| value), |implied| implied.find(reply));
        // Where a number or an address is expected, a sentence without one is not the value.
        let is_plausible = implied.is_none_or(|implied| implied == ValueType::OrderNumber && is_code(reply));
        let line = || reply.split_whitespace().collect::<Vec<_>>().join(" ");
        let whole = || (is_plausible && !detect::has_question_mark(reply)).then(line);
        found.or_else(whole).filter(|value| is_line(value, LABEL_BYTES_MAX))
    }

    /// Joins a value and the next line of the same reply, if the prompt takes any text and the result is short enough.
    pub fn continued(&self, value: &str, line: &str) -> Option<String> {
        self.value_in_reply(&format!("{value}, {line}")).filter(|_| self.takes_any_text())
    }

    /// The value in the question that started the flow. A loose pattern would match any of its words, so a match needs a
    /// digit. Choices such as "No" or "A" also occur by chance.
    pub fn value_in_question(&self, question: &str) -> Option<String> {
        if let Some(value_type) = self.value_type {
            let entities = detect::entities(question, &[]);
            let has = |value_type: ValueType| entities.iter().any(|(name, _)| name == value_type.entity());
            let value = self.find(question)?;
            // A number without a keyword is more likely an order's than a phone's.
            let may_be_order = !has(ValueType::Phone) && digits(&value) >= UNNAMED_ORDER_DIGITS_MIN;
            let is_meant = has(value_type) || (value_type == ValueType::OrderNumber && may_be_order);
            return is_meant.then_some(value);
        }
        let value = self.find(question)?;
        let is_common = || value.len() == 1 || detect::Phrases::default().classify(&value).is_some();
        let is_distinct = if self.choices.is_empty() { value.contains(char::is_numeric) } else { !is_common() };
        is_distinct.then_some(value)
    }

    /// The value that a line offers instead of `old`, as in "sorry, it's 48214": the only other choice that it names,
    /// or its only other number or email address that looks like the old one.
    pub fn correction(&self, old: &str, line: &str) -> Option<String> {
        if !self.choices.is_empty() {
            let choices = self.choices.iter().filter(|choice| *choice != old).cloned().collect();
            let others = Prompt { choices, ..self.clone() };
            let selected = self.value_in_question(line).filter(|value| value != old);
            return selected.or_else(|| others.value_in_question(line));
        }
        let line = without_rejected(line);
        let implied = ValueType::of_attribute(&self.attribute).filter(|_| self.is_free_text());
        let candidates: Vec<String> = match self.value_type.or(implied) {
            Some(ValueType::OrderNumber) => order_numbers(line.trim()),
            Some(value_type) => {
                return value_type.find(&line).filter(|new| new != old && is_line(new, LABEL_BYTES_MAX));
            }
            None => codes(&line).map(str::to_owned).collect(),
        };
        let mut found = candidates.iter().map(String::as_str).filter(|code| *code != old && is_same_kind(old, code));
        let code = found.next().filter(|first| found.all(|other| other == *first))?;
        self.value_in_reply(code).filter(|value| value == code)
    }

    /// Whether the prompt has neither choices, a pattern nor a type.
    pub fn is_free_text(&self) -> bool {
        self.choices.is_empty() && self.pattern.is_empty() && self.value_type.is_none()
    }

    /// Whether any sentence is a value, as for a reason or an address.
    pub fn takes_any_text(&self) -> bool {
        self.is_free_text() && ValueType::of_attribute(&self.attribute).is_none()
    }

    /// The value of the type, the match of the pattern, or the choice that the text selects.
    fn find(&self, text: &str) -> Option<String> {
        if let Some(value_type) = self.value_type {
            return value_type.find(text).filter(|value| is_line(value, LABEL_BYTES_MAX));
        }
        if self.pattern.is_empty() {
            return crate::choices::selected(&self.choices, text).cloned();
        }
        let pattern = Pattern::new(&self.attribute, &self.pattern).ok()?;
        let rest = without_rejected(text);
        // Without a rejected value, a pattern can also match the full-width characters.
        pattern.find_in_any_width(if rest.chars().count() == text.chars().count() { text } else { &rest })
    }

    fn validate(&self) -> Result<(), String> {
        if !is_line(&self.attribute, KEY_BYTES_MAX) {
            Err(format!("ask: attribute must be one line of 1 to {KEY_BYTES_MAX} bytes"))
        } else if self.attribute.starts_with('$') {
            Err("ask: attribute must not start with $".into())
        } else if self.prompt.trim().is_empty() || self.prompt.len() > PROMPT_BYTES_MAX {
            Err(format!("ask: prompt must be 1 to {PROMPT_BYTES_MAX} bytes long"))
        } else if self.value_type.is_some() && !(self.choices.is_empty() && self.pattern.is_empty()) {
            Err("ask: a prompt with a type cannot have choices or a pattern".into())
        } else if self.pattern.is_empty() {
            check_labels("ask: choices", self.choices.iter().collect())
        } else if self.choices.is_empty() {
            Pattern::new(&self.attribute, &self.pattern).map(drop)
        } else {
            Err("ask: use either choices or a pattern".into())
        }
    }
}

impl Entry {
    /// Whether the answer depends on the visitor, because the entry asks for values or calls an action.
    pub fn is_flow(&self) -> bool {
        !self.ask.is_empty() || !self.call.is_empty()
    }

    /// Whether storing the entry changes which action runs, which values it gets, or which results are shown.
    pub fn changes_call(&self, stored: Option<&Entry>) -> bool {
        let is_same = |old: &Entry| old.call == self.call && old.ask == self.ask && old.answer == self.answer;
        !self.call.is_empty() && !stored.is_some_and(is_same)
    }

    pub(crate) fn check_flow(&self) -> Result<(), String> {
        if self.ask.len() > PROMPTS_MAX {
            return Err(format!("an entry can ask for at most {PROMPTS_MAX} values"));
        }
        for (at, prompt) in self.ask.iter().enumerate() {
            prompt.validate()?;
            if self.ask[..at].iter().any(|earlier| earlier.attribute == prompt.attribute) {
                return Err("ask: each attribute can be asked for only once".into());
            }
        }
        if !self.call.is_empty() && !is_line(&self.call, KEY_BYTES_MAX) {
            return Err("call must be the name of a bot action".into());
        }
        if self.is_flow() && self.agents_only {
            return Err("an entry with ask or call cannot be agents_only, because only bots run it".into());
        }
        if self.is_flow() && self.questions.is_empty() {
            return Err("an entry with ask or call needs at least one question".into());
        }
        self.buttons.iter().try_for_each(|button| check_name(&button.entry).map(drop))?;
        check_labels("buttons", self.buttons.iter().map(|button| &button.text).collect())
    }
}

/// Whether each of a reply's few parts has a digit or is in capitals.
fn is_code(reply: &str) -> bool {
    let is_part = |part: &str| digits(part) > 0 || part.bytes().all(|byte| byte.is_ascii_uppercase());
    let has_code_characters = reply.chars().all(|c| c.is_ascii_alphanumeric() || " \n#-_/".contains(c));
    let is_short = reply.split_whitespace().count() <= CODE_PARTS_MAX;
    // A longer number that the type did not accept is rejected, or one of several.
    has_code_characters && is_short && digits(reply) < ORDER_DIGITS_MIN && reply.split_whitespace().all(is_part)
}

fn is_same_kind(old: &str, code: &str) -> bool {
    // A typing mistake may have added or omitted a character.
    let is_similar = if old.contains('@') { code.contains('@') } else { old.len().abs_diff(code.len()) <= 1 };
    is_similar && codes(old).eq([old.trim_start_matches('#')])
}

fn check_labels(field: &str, labels: Vec<&String>) -> Result<(), String> {
    let is_valid = |(at, label): (usize, &&String)| is_line(label, LABEL_BYTES_MAX) && !labels[..at].contains(label);
    if labels.len() <= BUTTONS_MAX && labels.iter().enumerate().all(is_valid) {
        return Ok(());
    }
    Err(format!("{field}: use at most {BUTTONS_MAX} different texts, each one line of up to {LABEL_BYTES_MAX} bytes"))
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::{from_value, json};

    #[test]
    fn values_follow_the_choices_or_the_pattern() {
        let free = Prompt { attribute: "order_number".into(), ..Prompt::default() };
        let size = Prompt { choices: vec!["Small".into(), "Large".into()], ..free.clone() };
        let code = Prompt { pattern: "[A-Z][0-9]{3}".into(), ..free.clone() };
        let phone = Prompt { value_type: Some(ValueType::Phone), ..free.clone() };
        for (prompt, reply, value) in [
            (&free, "my order is 10241855", Some("10241855")),
            (&free, " A 7\n", Some("A 7")),
            (&free, "Why?", None),
            (&free, "it's 48213", Some("48213")),
            (&free, "I will look for it", None),
            (&free, "my tent", None),
            (&free, "SO/1234", Some("SO/1234")),
            (&free, "xkcdq", Some("xkcdq")),
            (&free, "#48213", Some("48213")),
            (&free, "not 48213", None),
            (&free, "48213, 48214", None),
            (&phone, "A 7", None),
            (&phone, "call 0151 2345678", Some("0151 2345678")),
            (&size, "large please", Some("Large")),
            (&size, "small or large", None),
            (&code, "it is Ａ１２３", Some("A123")),
            (&code, "123", None),
            (&code, "not A123, A124", Some("A124")),
            (&code, "不是A123，是A124", Some("A124")),
            (&code, "I did not get A123", Some("A123")),
        ] {
            assert_eq!(prompt.value_in_reply(reply).as_deref(), value, "{reply}");
        }
        let order = Prompt { value_type: Some(ValueType::OrderNumber), ..free.clone() };
        assert_eq!(order.value_in_question("cancel 48213").as_deref(), Some("48213"));
        assert_eq!(order.value_in_question("cancel my 500 stakes"), None);
        let gift = Prompt { choices: vec!["No".into(), "-".into()], ..free.clone() };
        assert_eq!(["I have no receipt", ""].map(|question| gift.value_in_question(question)), [None, None]);
        assert_eq!(size.value_in_question("Do you have a large one?").as_deref(), Some("Large"));
        assert_eq!(Prompt { pattern: "[a-z]+".into(), ..free }.value_in_question("where is it"), None);
    }

    #[test]
    fn the_demo_accepts_days_in_chinese() {
        let flows: serde_json::Value = serde_json::from_str(include_str!("../demo-flows.json")).unwrap();
        let days: Prompt = from_value(flows["装备租赁"]["ask"][1].clone()).unwrap();
        assert_eq!(days.validate(), Ok(()));
        for (reply, value) in [("3天", Some("3")), ("租三天吧", Some("三天")), ("十五", Some("十五")), ("等一下", None)]
        {
            assert_eq!(days.value_in_reply(reply).as_deref(), value, "{reply}");
        }
    }

    #[test]
    fn only_the_action_values_and_answer_change_a_call() {
        let stored = Entry { answer: "Sent.".into(), call: "orders".into(), ..Entry::default() };
        assert!(stored.changes_call(None));
        for (entry, is_changed) in [
            (Entry { call: "refunds".into(), ..stored.clone() }, true),
            (Entry { answer: "{{result.address}}".into(), ..stored.clone() }, true),
            (Entry { ask: vec![Prompt::default()], ..stored.clone() }, true),
            (Entry { questions: vec!["Where is it?".into()], on: false, ..stored.clone() }, false),
            (Entry::default(), false),
        ] {
            assert_eq!(entry.changes_call(Some(&stored)), is_changed, "{entry:?}");
        }
    }

    #[test]
    fn unusable_flows_are_refused() {
        let (item, button) = (json!({ "attribute": "a", "prompt": "A?" }), json!({ "text": "Go", "entry": "B" }));
        for (field, value, message) in [
            ("ask", json!(vec![&item; 6]), "at most 5"),
            ("ask", json!([item, item]), "only once"),
            ("ask", json!([{ "attribute": "a", "prompt": "A?", "pattern": "(" }]), "invalid"),
            ("ask", json!([{ "attribute": "a", "prompt": "A?", "pattern": "a", "choices": ["a"] }]), "either"),
            ("ask", json!([{ "attribute": "$status", "prompt": "A?" }]), "must not start"),
            ("ask", json!([{ "attribute": "a", "prompt": "A?", "pattern": "a", "type": "email" }]), "with a type"),
            ("buttons", json!([button, button]), "different"),
            ("call", json!("orders"), "one question"),
        ] {
            let mut entry = json!({ "answer": "Yes" });
            entry[field] = value;
            assert!(from_value::<Entry>(entry).unwrap().validate().unwrap_err().contains(message), "{message}");
        }
        let public = Entry { answer: "Yes".into(), public: true, call: "orders".into(), ..Entry::default() };
        assert!(!public.is_article() && public.validate().unwrap_err().contains("cannot be public"));
    }

    #[test]
    fn correction_is_the_only_other_value_of_the_same_kind() {
        let free = Prompt { attribute: "order_number".into(), ..Prompt::default() };
        for (old, line, value) in [
            ("48213", "sorry wrong one, it's 48214.", Some("48214")),
            ("48213", "not 48213 but 48214", Some("48214")),
            ("48213", "错了，是４８２１４", Some("48214")),
            ("4821", "48214", Some("48214")),
            ("48213", "48214 not 48213", Some("48214")),
            ("48214", "48213 was a typo", None),
            ("48214", "don't cancel 48213", None),
            ("48214", "not 48213, 48214", None),
            ("48214", "不是48213，是48214", None),
            ("48214", "48213是错的", None),
            ("48214", "48213不要取消", None),
            ("48213", "48214 or 48215", None),
            ("48213", "give me 2 minutes", None),
            ("48213", "I ordered it in 2026", None),
            ("48213", "it cost $149.99", None),
            ("4 Elm", "10115", None),
        ] {
            assert_eq!(free.correction(old, line).as_deref(), value, "{line}");
        }
        for attribute in ["email", "contact"] {
            let prompt = Prompt { attribute: attribute.into(), ..Prompt::default() };
            let corrected = prompt.correction("mia@exmaple.com", "oops, mia@example.com");
            assert_eq!(corrected.as_deref(), Some("mia@example.com"), "{attribute}");
        }
        let size = Prompt { choices: vec!["大号".into(), "小号".into()], ..free };
        assert_eq!(size.correction("大号", "不是大号是小号").as_deref(), Some("小号"));
    }
}
