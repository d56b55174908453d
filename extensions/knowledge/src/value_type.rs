//! Finds an order number, a phone number or an email address inside a visitor's sentence.
//! Invariant: a text with two different candidates has no value, because a guess could change the wrong order.

use crate::detect;
use regex::Regex;
use serde::{Deserialize, Serialize};
use std::ops::RangeInclusive;
use std::sync::LazyLock;
use utoipa::ToSchema;

/// An order number has at least this many digits. Beside other numbers, it needs one more.
pub(crate) const ORDER_DIGITS_MIN: usize = 3;
const PHONE_DIGITS: RangeInclusive<usize> = 7..=15;
const YEARS: RangeInclusive<u32> = 1990..=2099;

/// The kind of value that a prompt finds in a reply.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(rename_all = "snake_case")]
#[schema(as = EntryValueType)]
pub enum ValueType {
    OrderNumber,
    Phone,
    Email,
}

impl ValueType {
    /// The type of the built-in entity with this attribute name.
    pub fn of_attribute(attribute: &str) -> Option<ValueType> {
        [ValueType::OrderNumber, ValueType::Phone, ValueType::Email].into_iter().find(|it| it.entity() == attribute)
    }

    pub(crate) fn entity(self) -> &'static str {
        match self {
            ValueType::OrderNumber => "order_number",
            ValueType::Phone => "phone",
            ValueType::Email => "email",
        }
    }

    /// The only value of this type in a text.
    pub(crate) fn find(self, text: &str) -> Option<String> {
        let text = without_rejected(text);
        let mut found = match self {
            ValueType::OrderNumber => order_numbers(text.trim()),
            ValueType::Phone => phone_numbers(&text),
            ValueType::Email => codes(&text).filter_map(|code| entity(code, "email")).collect(),
        };
        found.dedup();
        found.pop().filter(|_| found.is_empty())
    }
}

pub(crate) fn order_numbers(text: &str) -> Vec<String> {
    static SPACED: LazyLock<Regex> = LazyLock::new(|| regex(r"^(?:[A-Z]{1,4} )?[0-9]+(?: [0-9]+)*$"));
    let is_answer_word = ["OK ", "NO ", "YES ", "ITS ", "IS ", "ID ", "NR "].iter().any(|word| text.starts_with(word));
    // A whole line such as "AB 4821 3377" is one number.
    if SPACED.is_match(text) && digits(text) >= ORDER_DIGITS_MIN && !is_answer_word {
        return vec![text.to_owned()];
    }
    let named = entity(text, "order_number");
    let rest = without_entities(text, &["date", "amount"]);
    let is_year =
        |code: &str| code.parse::<u32>().is_ok_and(|year| YEARS.contains(&year)) && Some(code) != named.as_deref();
    let is_candidate = |code: &&str| digits(code) >= ORDER_DIGITS_MIN && !code.contains(['@', '+']) && !is_year(code);
    let mut found: Vec<String> = codes(&rest).filter(is_candidate).map(str::to_owned).collect();
    if found.len() > 1 {
        let phone = entity(text, "phone").unwrap_or_default();
        found.retain(|code| digits(code) > ORDER_DIGITS_MIN && !phone.contains(code.as_str()));
    }
    found
}

fn phone_numbers(text: &str) -> Vec<String> {
    static NUMBER: LazyLock<Regex> = LazyLock::new(|| regex(r"\+?\(?[0-9]+(?:(?:\) ?|[ .-]\(?|\()[0-9]{2,})*"));
    let rest = without_entities(text, &["date", "amount", "order_number", "email"]);
    let numbers = NUMBER.find_iter(&rest).map(|found| found.as_str());
    numbers.filter(|number| PHONE_DIGITS.contains(&digits(number))).map(str::to_owned).collect()
}

fn entity(text: &str, name: &str) -> Option<String> {
    detect::entities(text, &[]).into_iter().find(|(found, _)| found == name).map(|(_, value)| value)
}

fn without_entities(text: &str, names: &[&str]) -> String {
    let others = detect::entities(text, &[]).into_iter().filter(|(name, _)| names.contains(&name.as_str()));
    others.fold(text.to_owned(), |text, (_, value)| text.replace(&value, "\n"))
}

/// The parts of a line that can be an order number, a phone number or an email address.
pub(crate) fn codes(line: &str) -> impl Iterator<Item = &str> {
    let parts = line.split(|c: char| !c.is_ascii_alphanumeric() && !"-_@.+".contains(c));
    parts
        .map(|part| part.trim_matches(['.', '-']))
        .filter(|part| part.contains(|c: char| c.is_ascii_digit() || c == '@'))
}

/// Removes the numbers and addresses that a line names only to reject them, as in "not 48213" or "48213 was a typo".
/// Full-width characters become ASCII.
pub fn without_rejected(line: &str) -> String {
    static REJECTED: LazyLock<Regex> = LazyLock::new(|| {
        let code = r"#?[-a-z_.+]*[0-9@][-a-z0-9_@.+]*";
        let before =
            r"(?-u:\b)(not|(is|was)n['’]?t|instead of|(don['’]?t|do not) [a-z]+)( order)? |(不是|(不要|别)(取消)?) ?";
        let after = r" (is|was) (an? |the )?(wrong|typo|mistake|incorrect)| ?([是打写输发]?错|不对|不要)";
        regex(&format!("(?i)({before}){code}|{code}({after})"))
    });
    REJECTED.replace_all(&line.chars().map(detect::half_width).collect::<String>(), " ").into_owned()
}

pub(crate) fn digits(text: &str) -> usize {
    text.bytes().filter(u8::is_ascii_digit).count()
}

fn regex(pattern: &str) -> Regex {
    Regex::new(pattern).expect("tests compile every pattern")
}

#[cfg(test)]
mod tests {
    use super::ValueType::{Email, OrderNumber, Phone};

    #[test]
    fn value_is_found_inside_a_sentence() {
        for (value_type, text, value) in [
            (OrderNumber, "it's 48213", "48213"),
            (OrderNumber, "#48213, thanks!", "48213"),
            (OrderNumber, "订单号是４８２１３。", "48213"),
            (OrderNumber, "应该是AB-48213吧", "AB-48213"),
            (OrderNumber, "AB 4821 3377", "AB 4821 3377"),
            (OrderNumber, "OK 48213", "48213"),
            (OrderNumber, "2024", "2024"),
            (OrderNumber, "48213, ordered in 2026 for $149.99", "48213"),
            (OrderNumber, "48213 from 2026-12-03, 100 stakes", "48213"),
            (OrderNumber, "48213, call me on 138 0013 8000", "48213"),
            (OrderNumber, "not 48213, it's 48214", "48214"),
            (OrderNumber, "48213. Again: 48213", "48213"),
            (Phone, "you can call +44 20 7946 0958 after 5", "+44 20 7946 0958"),
            (Phone, "(415) 555-0132", "(415) 555-0132"),
            (Phone, "我的手机是１３８００１３８０００，谢谢", "13800138000"),
            (Phone, "0151 2345678, it's about order 10241855", "0151 2345678"),
            (Email, "sure, it's Mia.K@example.com.", "Mia.K@example.com"),
            (Email, "邮箱是mia@example.com哦", "mia@example.com"),
        ] {
            assert_eq!(value_type.find(text).as_deref(), Some(value), "{text}");
        }
    }

    #[test]
    fn other_lines_and_two_candidates_have_no_value() {
        for (value_type, text) in [
            (OrderNumber, "one sec"),
            (OrderNumber, "稍等，我找一下"),
            (OrderNumber, "give me 2 minutes"),
            (OrderNumber, "I ordered it in 2026"),
            (OrderNumber, "it cost $149.99"),
            (OrderNumber, "48213 or 48214"),
            (OrderNumber, "mia1985@example.com"),
            (Phone, "no thanks"),
            (Phone, "48213"),
            (Phone, "on 2026-12-03"),
            (Email, "mia@example"),
            (Email, "mia@example.com or ben@example.com"),
        ] {
            assert_eq!(value_type.find(text), None, "{text}");
        }
    }
}
