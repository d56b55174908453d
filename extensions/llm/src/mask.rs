//! Replaces personal data with numbered placeholders such as `[PHONE_1]`, and restores them in the reply.
//! A false match is harmless, because the value is restored, so the rules prefer masking too much.

use std::collections::HashMap;
use std::ops::Range;

const EMAIL_LOCAL_CHARS_MAX: usize = 64;
const NUMBER_DIGITS_MAX: usize = 19;
/// Enough for `) - ` between two groups of digits.
const SEPARATOR_CHARS_MAX: usize = 4;
/// A number of any form is a phone number if one of these words occurs shortly before it.
const PHONE_WORDS: [&str; 12] =
    ["phone", "tel:", "tel.", "tel ", "call", "mobile", "cell", "whatsapp", "电话", "電話", "手机", "手機"];
const PHONE_WORD_DISTANCE_CHARS: usize = 24;

/// Where matches overlap, the last kind in this order names the placeholder.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Kind {
    Phone,
    Card,
    Id,
    Email,
}

const LABELS: [&str; 4] = ["PHONE", "CARD", "ID", "EMAIL"];

#[derive(Default)]
pub(crate) struct Mask {
    is_on: bool,
    counts: [usize; LABELS.len()],
    /// Placeholder names by normalized value, so that two spellings of a value share one.
    names: HashMap<String, String>,
    /// Values by placeholder name, as first written.
    values: HashMap<String, String>,
}

impl Mask {
    pub fn new(is_on: bool) -> Self {
        Self { is_on, ..Self::default() }
    }

    pub fn is_empty(&self) -> bool {
        self.values.is_empty()
    }

    pub fn apply(&mut self, text: &str) -> String {
        if !self.is_on {
            return text.to_owned();
        }
        let original: Vec<char> = text.chars().collect();
        let chars: Vec<char> = text.chars().map(normalize).collect();
        let (mut masked, mut copied) = (String::new(), 0);
        for (range, kind) in matches(&chars) {
            let is_significant = |c: &&char| c.is_alphanumeric() || kind == Kind::Email && **c != ' ';
            let name = self.names.entry(chars[range.clone()].iter().filter(is_significant).collect());
            let name = name.or_insert_with(|| {
                self.counts[kind as usize] += 1;
                format!("{}_{}", LABELS[kind as usize], self.counts[kind as usize])
            });
            self.values.entry(name.clone()).or_insert_with(|| original[range.clone()].iter().collect());
            masked.extend(&original[copied..range.start]);
            masked.extend(["[", name.as_str(), "]"]);
            copied = range.end;
        }
        masked.extend(&original[copied..]);
        masked
    }

    /// Also restores a placeholder whose brackets the model dropped.
    pub fn restore(&self, text: &str) -> String {
        let is_name = |c: char| c.is_ascii_alphanumeric() || c == '_';
        let (mut restored, mut rest) = (String::new(), text);
        while let Some(start) = rest.find(is_name) {
            let (before, from_name) = rest.split_at(start);
            let (name, after) = from_name.split_at(from_name.find(|c| !is_name(c)).unwrap_or(from_name.len()));
            let value = self.values.get(name);
            let without_brackets = value.and(before.strip_suffix('[').zip(after.strip_prefix(']')));
            let (before, after) = without_brackets.unwrap_or((before, after));
            restored.extend([before, value.map_or(name, String::as_str)]);
            rest = after;
        }
        restored + rest
    }
}

/// Maps full-width forms and the variants of spaces and dashes to lowercase ASCII.
fn normalize(c: char) -> char {
    match c {
        '\u{ff01}'..='\u{ff5e}' => char::from_u32(c as u32 - 0xfee0).unwrap_or(c),
        '\u{2010}'..='\u{2015}' | '\u{2212}' => '-',
        '\t' | '\u{a0}' | '\u{2000}'..='\u{200d}' | '\u{202f}' | '\u{3000}' => ' ',
        _ => c,
    }
    .to_ascii_lowercase()
}

/// Sorted matches. Overlapping ones are merged, so that no part of a value stays visible when a run of digits is
/// ambiguous.
fn matches(chars: &[char]) -> Vec<(Range<usize>, Kind)> {
    let mut found: Vec<_> = (0..chars.len()).filter_map(|at| email(chars, at).or_else(|| number(chars, at))).collect();
    found.sort_by_key(|(range, _)| range.start);
    found.dedup_by(|next, kept| {
        let overlaps = next.0.start < kept.0.end;
        if overlaps {
            *kept = (kept.0.start..kept.0.end.max(next.0.end), kept.1.max(next.1));
        }
        overlaps
    });
    found
}

/// The email address whose `@` is at this index.
fn email(chars: &[char], at: usize) -> Option<(Range<usize>, Kind)> {
    if chars[at] != '@' {
        return None;
    }
    // Chinese text has no space before or after an address, so its characters end the address.
    let is_letter = |c: char| c.is_alphanumeric() && c < '\u{2e80}';
    let local_end = at - usize::from(at > 0 && chars[at - 1] == ' ');
    let local = chars[..local_end].iter().rev().take(EMAIL_LOCAL_CHARS_MAX);
    let start = local_end - local.take_while(|&&c| is_letter(c) || "._%+-'".contains(c)).count();
    let start = (start..local_end).find(|&index| is_letter(chars[index]))?;

    let label_end = |from: usize| from + chars[from..].iter().take_while(|&&c| is_letter(c) || c == '-').count();
    let (mut from, mut end) = (at + 1 + usize::from(chars.get(at + 1) == Some(&' ')), None);
    let mut is_first = true;
    while label_end(from) > from {
        let to = label_end(from);
        if !is_first && to - from >= 2 && chars[from].is_alphabetic() {
            end = Some(to);
        }
        from = match chars[to..] {
            [' ', '.', ' ', ..] => to + 3,
            ['.', ..] => to + 1,
            ['。', ..] if is_first => to + 1,
            _ => break,
        };
        is_first = false;
    }
    Some((start..end?, Kind::Email))
}

/// The longest phone, card or ID number whose first group of digits starts at this index.
fn number(chars: &[char], start: usize) -> Option<(Range<usize>, Kind)> {
    let before = &chars[..start];
    if !chars[start].is_ascii_digit() || before.last().is_some_and(char::is_ascii_digit) || is_in_date(chars, start) {
        return None;
    }
    let (mut digits, mut at, mut longest) = (String::new(), start, None);
    loop {
        while digits.len() <= NUMBER_DIGITS_MAX && chars.get(at).is_some_and(char::is_ascii_digit) {
            digits.push(chars[at]);
            at += 1;
        }
        if digits.len() > NUMBER_DIGITS_MAX {
            break;
        }
        let gap = chars[at..].iter().take(SEPARATOR_CHARS_MAX).take_while(|&&c| " -.()".contains(c)).count();
        let next = chars.get(at + gap).copied().unwrap_or_default();
        if digits.len() == 17 && next == 'x' && has_birth_date(&digits) {
            return Some((start..at + gap + 1, Kind::Id));
        }
        longest = classify(&digits, before).map(|kind| (at, kind)).or(longest);
        if !next.is_ascii_digit() {
            break;
        }
        at += gap;
    }
    let (end, kind) = longest?;
    let starts_in_parentheses = chars[start..end].iter().find(|c| matches!(c, '(' | ')')) == Some(&')');
    let prefix = match before {
        [.., '(', '+'] if starts_in_parentheses => 2,
        [.., '('] if starts_in_parentheses => 1,
        [.., '+'] => 1,
        _ => 0,
    };
    Some((start - prefix..end, kind))
}

fn classify(digits: &str, before: &[char]) -> Option<Kind> {
    let is_chinese_mobile =
        |digits: &str| matches!(digits.as_bytes(), [b'1', b'3'..=b'9', rest @ ..] if rest.len() == 9);
    // Digits that follow a letter or `#` are usually an order or tracking number.
    let stands_alone = !before.last().is_some_and(|&c| c.is_ascii_alphabetic() || c == '#');
    let follows_phone_word = || {
        let recent = &before[before.len().saturating_sub(PHONE_WORD_DISTANCE_CHARS)..];
        let recent: String = recent.rsplit(char::is_ascii_digit).next().unwrap_or_default().iter().collect();
        PHONE_WORDS.iter().any(|word| recent.contains(word))
    };
    match (digits.len(), digits.as_bytes()[0]) {
        (7..=15, _) if before.last() == Some(&'+') => Some(Kind::Phone),
        (18, _) if has_birth_date(digits) => Some(Kind::Id),
        _ if is_chinese_mobile(digits.strip_prefix("86").unwrap_or(digits)) => Some(Kind::Phone),
        (13..=19, b'2'..=b'9') if passes_luhn(digits) => Some(Kind::Card),
        (9..=12, b'0') | (10, b'2'..=b'9') | (11, b'1') if stands_alone => Some(Kind::Phone),
        (13..=17, _) if digits.starts_with("00") && stands_alone => Some(Kind::Phone),
        (7..=15, _) if follows_phone_word() => Some(Kind::Phone),
        _ => None,
    }
}

/// Whether the digits at this index belong to a date, which together with a time would look like a phone number.
fn is_in_date(chars: &[char], at: usize) -> bool {
    let is_date = |from: usize| {
        let shape = chars[from..].iter().take(11).map(|&c| if c.is_ascii_digit() { b'0' } else { b'-' });
        let shape: Vec<u8> = shape.chain([b'-']).collect();
        let is_year = |at: usize| matches!(chars[at..], ['1', '9', ..] | ['2', '0', ..]);
        let has_separators = |a: usize, b: usize| "-./".contains(chars[a]) && chars[a] == chars[b];
        shape.starts_with(b"0000-00-00-") && is_year(from) && has_separators(from + 4, from + 7)
            || shape.starts_with(b"00-00-0000-") && is_year(from + 6) && has_separators(from + 2, from + 5)
    };
    [0, 3, 5, 6, 8].into_iter().filter_map(|offset| at.checked_sub(offset)).any(is_date)
}

/// Checks the birth date in a Chinese ID number. The check digit is ignored, because a mistyped ID is still personal.
fn has_birth_date(digits: &str) -> bool {
    matches!(&digits[6..8], "19" | "20")
        && ("01"..="12").contains(&&digits[10..12])
        && ("01"..="31").contains(&&digits[12..14])
}

fn passes_luhn(digits: &str) -> bool {
    let weighted = digits.bytes().rev().zip([1, 2].into_iter().cycle()).map(|(digit, by)| u32::from(digit - b'0') * by);
    weighted.map(|value| value / 10 + value % 10).sum::<u32>() % 10 == 0
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn personal_data_is_masked_and_restored() {
        let cases: [(&str, &[&str]); 7] = [
            (
                "EMAIL",
                &[
                    "Ann.Lee+x@mail.example.co.uk",
                    "ａｎｎ＠ｅｘａｍｐｌｅ．ｃｏｍ",
                    "ann @ example . com",
                    "josé@example.es",
                ],
            ),
            (
                "PHONE",
                &[
                    "13812345678",
                    "138 1234 5678",
                    "１３８－１２３４－５６７８",
                    "+86 138 1234 5678",
                    "(+86) 13812345678",
                ],
            ),
            (
                "CARD",
                &[
                    "4111111111111111",
                    "4111 1111 1111 1111",
                    "3782-822463-10005",
                    "４１１１　１１１１　１１１１　１１１１",
                ],
            ),
            ("ID", &["11010519491231002X", "110105 19491231 002x", "110105198001010016"]),
            ("EMAIL", &["13812345678@example.com", "ann@example。com", "o'neil@example.ie"]),
            ("PHONE", &["(415) 555-0123", "1-415-555-0123", "415.555.0123", "010-12345678", "06 12 34 56 78"]),
            ("PHONE", &["+44 (0)20 7946 0958", "0044 20 7946 0958", "1 3 8 1 2 3 4 5 6 7 8", "8613812345678"]),
        ];
        for (label, values) in cases {
            for value in values {
                for (before, after) in [("", ""), ("It is ", ". Thanks"), ("我的是", "，谢谢"), ("(", ")")] {
                    let (mut mask, text) = (Mask::new(true), format!("{before}{value}{after}"));
                    let masked = mask.apply(&text);
                    assert_eq!(masked, format!("{before}[{label}_1]{after}"), "{text}");
                    assert_eq!(mask.restore(&masked), text);
                }
            }
        }
    }

    #[test]
    fn other_numbers_are_not_masked() {
        for text in [
            "Order 12345678 of 2024-03-15 10:30, or 01.02.2024 09:15, cost $1,299.00 in 2023-2024",
            "SF2234567890, #4155550123, 4111111111111112 and 202403151030001234567",
            "@ann, 3 @ 4.50 each, a@b",
        ] {
            assert_eq!(Mask::new(true).apply(text), text);
        }
    }

    #[test]
    fn short_number_is_masked_after_a_phone_word() {
        assert_eq!(Mask::new(true).apply("Call 9123 4567 about 87654321"), "Call [PHONE_1] about 87654321");
        assert_eq!(Mask::new(true).apply("电话：62345678，vx13812345678"), "电话：[PHONE_1]，vx[PHONE_2]");
    }

    #[test]
    fn value_keeps_its_placeholder_in_any_format() {
        let mut mask = Mask::new(true);
        assert_eq!(mask.apply("13812345678, 13912345678, 138-1234-5678"), "[PHONE_1], [PHONE_2], [PHONE_1]");
        assert_eq!(mask.restore("PHONE_2 [PHONE_12] [x] [PHONE_1]"), "13912345678 [PHONE_12] [x] 13812345678");
    }

    #[test]
    fn card_is_masked_regardless_of_surrounding_numbers() {
        let mut rng = fastrand::Rng::with_seed(1);
        for _ in 0..2000 {
            let (before, after) = (rng.u32(..) >> rng.u32(..32), rng.u32(..) >> rng.u32(..32));
            let masked = Mask::new(true).apply(&format!("{before} 4012 8888 8888 1881 {after}"));
            assert!(!masked.split(' ').any(|group| ["4012", "8888", "1881"].contains(&group)), "{masked}");
        }
    }

    #[test]
    fn random_text_is_restored() {
        let mut rng = fastrand::Rng::with_seed(2);
        let alphabet: Vec<char> = "00112345899２  -.()+@@xa中。".chars().collect();
        for _ in 0..20_000 {
            let text: String = (0..rng.usize(..40)).map(|_| alphabet[rng.usize(..alphabet.len())]).collect();
            let mut mask = Mask::new(true);
            let masked = mask.apply(&text);
            assert_eq!(mask.restore(&masked), text);
        }
    }
}
