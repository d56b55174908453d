//! Prepares a team's own texts, such as greetings and canned replies, for the audit log.

use std::net::IpAddr;

const MASK: &str = "***";
/// A number with this many digits can be a phone number.
const PHONE_DIGITS_MIN: usize = 7;
/// This many ASCII letters and digits in a row can be a credential, if there is a digit among them.
const TOKEN_CHARS_MIN: usize = 20;
/// Two Chinese texts of this length still fit into an entry.
const EXCERPT_CHARS_MAX: usize = 120;
/// How much of an excerpt precedes the first difference.
const CONTEXT_CHARS: usize = 30;
/// Chinese has no spaces, so its punctuation also ends a word.
const CHINESE_PUNCTUATION: &str = "，。、；：！？（）“”";

/// Replaces email and IP addresses, URLs, tokens and long numbers.
pub(super) fn masked(text: &str) -> String {
    let mut words = String::new();
    for part in text.split_inclusive(ends_word) {
        let word = part.trim_end_matches(ends_word);
        match sensitive_start(word) {
            Some(start) => words.extend([&word[..start], MASK]),
            None => words.push_str(word),
        }
        words.push_str(&part[word.len()..]);
    }
    let mut result = String::new();
    let mut rest = words.as_str();
    while let Some(start) = rest.find(is_digit) {
        let (before, tail) = rest.split_at(start);
        let end = tail.find(|c: char| !is_digit(c) && !" -./()－．／（）".contains(c)).unwrap_or(tail.len());
        let number = tail[..end].trim_end_matches(|c: char| !is_digit(c));
        let is_long = number.matches(is_digit).count() >= PHONE_DIGITS_MIN;
        result.push_str(before);
        result.push_str(if is_long { MASK } else { number });
        rest = &tail[number.len()..];
    }
    result + rest
}

fn ends_word(c: char) -> bool {
    c.is_whitespace() || CHINESE_PUNCTUATION.contains(c)
}

fn is_digit(c: char) -> bool {
    matches!(c, '0'..='9' | '０'..='９')
}

fn is_chinese(c: char) -> bool {
    matches!(c, '\u{3400}'..='\u{9fff}')
}

/// The offset from which a word is masked. Chinese text before an address is kept. Text after it is not, because it can
/// be part of a URL.
fn sensitive_start(word: &str) -> Option<usize> {
    let mut start = 0;
    for part in word.split_inclusive(is_chinese) {
        if is_sensitive(part.trim_end_matches(is_chinese)) {
            // Chinese characters directly before the `@` are the address's local part.
            return Some(if part.starts_with('@') { 0 } else { start });
        }
        start += part.len();
    }
    None
}

/// Whether a word has a scheme, a query, or a host name followed by a path.
fn is_url(word: &str) -> bool {
    let is_top_level = |label: &str| label.len() >= 2 && label.bytes().all(|byte| byte.is_ascii_alphabetic());
    let is_host = |host: &str| host.rsplit_once('.').is_some_and(|(_, label)| is_top_level(label));
    word.contains("://")
        || word.split_once('?').is_some_and(|(_, query)| query.contains('='))
        || word.split_once('/').is_some_and(|(host, _)| is_host(host))
}

fn is_sensitive(word: &str) -> bool {
    let is_token = |run: &str| run.len() >= TOKEN_CHARS_MIN && run.contains(|c: char| c.is_ascii_digit());
    word.contains('@')
        || is_url(word)
        || word.trim_matches(|c: char| !c.is_ascii_alphanumeric()).parse::<IpAddr>().is_ok()
        || word.split(|c: char| !c.is_ascii_alphanumeric()).any(is_token)
}

/// Shortens an old and a new text to the part where they begin to differ.
pub(super) fn excerpts(texts: [Option<String>; 2]) -> [Option<String>; 2] {
    let [before, after] = texts.each_ref().map(|text| text.as_deref().unwrap_or_default());
    if before.chars().count().max(after.chars().count()) <= EXCERPT_CHARS_MAX {
        return texts;
    }
    let same = before.chars().zip(after.chars()).take_while(|(old, new)| old == new).count();
    let skipped = same.saturating_sub(CONTEXT_CHARS);
    let excerpt = |text: String| {
        let mut rest = text.chars().skip(skipped);
        let part: String = rest.by_ref().take(EXCERPT_CHARS_MAX).collect();
        format!("{}{part}{}", if skipped > 0 { "…" } else { "" }, if rest.next().is_some() { "…" } else { "" })
    };
    texts.map(|text| text.map(excerpt))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn contact_details_and_tokens_are_masked() {
        for (text, expected) in [
            ("Open 9 to 17, 退款\n", "Open 9 to 17, 退款\n"),
            ("Ask mia@home.example or +1 (415) 555-0100.", "Ask *** or +***."),
            ("See https://a.example/s3cret from 1.2.3.4.", "See *** from ***"),
            ("Use sk_a1b2c3d4e5f6g7h8i9j0k now", "Use *** now"),
            ("您好，三天内到账，请联系help@x.example。谢谢", "您好，三天内到账，请联系***。谢谢"),
            ("邮箱：张三@例子.example，见https://a.example/退款/s3cret", "邮箱：***，见***"),
            ("Open shop.example/reset/Ab3 or zoom.example?pwd=hunter now", "Open *** or *** now"),
            ("电话１３８１２３４５６７８或030/123456", "电话***或***"),
            ("Yes and/or no? 24/7, {{visitor.name|Sir/Madam}}", "Yes and/or no? 24/7, {{visitor.name|Sir/Madam}}"),
        ] {
            assert_eq!(masked(text), expected);
        }
    }

    #[test]
    fn long_texts_keep_the_part_that_differs() {
        let text = |day: &str| Some(format!("{}{day}{}", "好".repeat(500), "!".repeat(500)));
        let part = |day: &str| Some(format!("…{}{day}{}…", "好".repeat(30), "!".repeat(87)));
        assert_eq!(excerpts([text("Mon"), text("Tue")]), [part("Mon"), part("Tue")]);
        assert_eq!(excerpts([None, Some("Hi".into())]), [None, Some("Hi".into())]);
    }
}
