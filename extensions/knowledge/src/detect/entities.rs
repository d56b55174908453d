//! Extracts order numbers, phone numbers, email addresses, dates, amounts and a site's own patterns from a message.
//! Invariant: a part of the message belongs to at most one built-in entity.

use super::{builtin, half_width};
use crate::entry::is_line;
use regex::{Captures, Regex};
use regex_automata::util::syntax;
use regex_automata::{Input, meta};
use std::sync::LazyLock;

/// Maximum length of an entity's value, in bytes of UTF-8. Longer matches are ignored.
const VALUE_BYTES_MAX: usize = 200;
/// Maximum length of an attribute name, in bytes of UTF-8. Must equal the limit in `chat::limits`.
const ATTRIBUTE_BYTES_MAX: usize = 64;
/// Maximum length of a site's regular expression, in bytes of UTF-8.
const REGEX_BYTES_MAX: usize = 1_000;
/// Maximum size of a compiled regular expression, and also of its cache, in bytes. Each `\w` takes about 50 KiB.
const COMPILED_BYTES_MAX: usize = 4 << 20;
/// Maximum product of the compiled size and the number of groups, which bounds the memory of one search, in bytes.
const SEARCH_BYTES_MAX: usize = 128 << 20;
const TOO_COMPLEX: &str = r"the regular expression is too complex; use fewer repetitions, or [a-z0-9] for \w";
/// Maximum nesting of groups and repetitions in a regular expression.
const NESTING_MAX: u32 = 32;

/// A site's regular expression, whose match becomes a conversation attribute.
#[derive(Debug, Clone)]
pub struct Pattern {
    attribute: String,
    regex: meta::Regex,
}

impl Pattern {
    /// The value is the first capture group that matches, or else the whole match. The error is a message for the user.
    pub fn new(attribute: &str, regex: &str) -> Result<Self, String> {
        if !is_line(attribute, ATTRIBUTE_BYTES_MAX) {
            return Err(format!(
                "an attribute name must be 1 to {ATTRIBUTE_BYTES_MAX} bytes long, without control characters"
            ));
        }
        if regex.is_empty() || regex.len() > REGEX_BYTES_MAX {
            return Err(format!("a regular expression must be 1 to {REGEX_BYTES_MAX} bytes long"));
        }
        let limits =
            meta::Config::new().nfa_size_limit(Some(COMPILED_BYTES_MAX)).hybrid_cache_capacity(COMPILED_BYTES_MAX);
        let syntax = syntax::Config::new().nest_limit(NESTING_MAX);
        let regex = meta::Builder::new().configure(limits).syntax(syntax).build(regex).map_err(|error| {
            let Some(report) = error.syntax_error().map(ToString::to_string) else { return TOO_COMPLEX.to_owned() };
            let cause = report.lines().last().unwrap_or_default().trim_start_matches("error: ");
            format!("the regular expression is invalid: {cause}")
        })?;
        if regex.memory_usage() * regex.captures_len() > SEARCH_BYTES_MAX {
            return Err(TOO_COMPLEX.to_owned());
        }
        Ok(Self { attribute: attribute.trim().to_owned(), regex })
    }

    /// The memory that the pattern holds. Searching does not increase it.
    pub fn memory_bytes(&self) -> usize {
        self.regex.memory_usage()
    }

    /// Also finds a value that was typed in full-width characters.
    pub(crate) fn find_in_any_width(&self, text: &str) -> Option<String> {
        let narrow: String = text.chars().map(half_width).collect();
        self.find(&narrow).or_else(|| self.find(text)).map(str::to_owned)
    }

    fn find<'a>(&self, text: &'a str) -> Option<&'a str> {
        let mut groups = self.regex.create_captures();
        self.regex.search_captures_with(&mut self.regex.create_cache(), &Input::new(text), &mut groups);
        let whole = groups.get_group(0)?;
        let span = groups.iter().skip(1).flatten().next().unwrap_or(whole);
        Some(text[span].trim()).filter(|value| is_line(value, VALUE_BYTES_MAX))
    }
}

/// A built-in entity: its attribute name, its expression, and a further check of the value.
type Rule = (&'static str, Regex, fn(&str) -> bool);

/// The rules in order of precedence. A keyword such as "order" says more about a number than its shape does.
static RULES: LazyLock<Vec<Rule>> = LazyLock::new(|| {
    let rule = |name, pattern: &str, check: fn(&str) -> bool| {
        let pattern = pattern
            .replace("NUMBER", r"(?:\d{1,3}(?:[,.]\d{3})+|\d+)(?:[.,]\d{1,2})?")
            .replace("MONTHS", "(?:jan(?:uary)?|feb(?:ruary)?|mar(?:ch)?|apr(?:il)?|may|june?|july?|aug(?:ust)?|sep(?:t|tember)?|oct(?:ober)?|nov(?:ember)?|dec(?:ember)?)")
            .replace("MONTH", "(?:1[0-2]|0?[1-9])")
            .replace("DAY", r"(?:3[01]|[12]\d|0?[1-9])")
            .replace("YEAR", r"(?:19|20)\d\d")
            .replace(r"\d", "[0-9]");
        (name, builtin(&format!("(?i){pattern}")), check)
    };
    vec![
        rule("", r"https?://[!-~]+", |_| true),
        rule("email", r"[a-z0-9][a-z0-9._%+-]*@[a-z0-9-]+(?:\.[a-z0-9-]+)*\.[a-z]{2,}", |_| true),
        // Numbers of other kinds, which must not be taken for an order or phone number.
        rule(
            "",
            r"(?:\b(?:tracking|card|account|serial|invoice|iban)(?: (?:number|no|id|code|is))*|(?:快递|快遞|物流|运|運)[单單][号號]?|卡[号號]|身份[证證][号號]?|qq[号號]?)[是为為 :#.]*[a-z]*\d[\d -]*",
            |_| true,
        ),
        rule(
            "amount",
            r"(?:\b(?:us|hk|nt))?[$€£¥￥] ?NUMBER|\b(?:usd|eur|gbp|cny|rmb) ?NUMBER\b|\bNUMBER ?(?:(?:usd|eur|gbp|cny|rmb|dollars?|euros?|bucks|yuan)\b|[€£$]|[万萬千]?(?:[美欧歐港日]?元|[块塊][钱錢]?))|[一二两兩三四五六七八九十][零一二两兩三四五六七八九十百千万萬]*(?:[美欧歐]?元|[块塊][钱錢])",
            |_| true,
        ),
        rule(
            "order_number",
            r"(?:\border(?: ?(?:number|num|no|nr|id|ref|reference|code|is|was))*\b|[订訂][单單](?:[编編]?[号號][码碼]?)?|[单單][号號])[是为為 :#.]*([a-z0-9]+(?:[-_][a-z0-9]+)*)",
            |value| digits(value) >= 4 && value.len() <= 40 && !is_iso_date(value),
        ),
        rule(
            "date",
            r"(?:\bYEAR ?年 ?|\b)MONTH ?月 ?DAY ?[日号號]|(?:十[一二]?|[一二三四五六七八九])月[一二三四五六七八九十]{1,3}[日号號]|\b(?:YEAR-MONTH-DAY|YEAR/MONTH/DAY|YEAR\.MONTH\.DAY|DAY[./-]DAY[./-]YEAR|DAY/DAY/\d\d)\b|\b(?:MONTHS\.? DAY(?:st|nd|rd|th)?|DAY(?:st|nd|rd|th)? (?:of )?MONTHS)(?:,? YEAR)?\b",
            |value| !value.ends_with(" may"),
        ),
        rule(
            "phone",
            r"(?:\b(?:phone|tel|telephone|mobile|cell|whatsapp|call|text|reach)(?: (?:number|no|me|back|is|at|on))*|(?:电话|電話|手机|手機)(?:[号號][码碼]?)?|[联聯][系繫絡]方式)[是为為 :.]*(\+?\(?\d+(?:\)? ?-?\(?\d{2,})*)\b",
            |value| (7..=15).contains(&digits(value)),
        ),
        rule("order_number", r"#([a-z]*-?\d{4,20}(?:-\d+)*)\b|\b(\d{3}-\d{7}-\d{7}|ord-?\d[\d-]{2,30}\d)\b", |_| true),
        rule(
            "phone",
            r"\+\d{1,3}(?:[ -]?\(?\d{1,4}\)?)(?:[ -]?\d{2,})+\b|\b1[3-9]\d[ -]?\d{4}[ -]?\d{4}\b|(?:\(\d{3}\) ?|\b\d{3}[ .-])\d{3}[ .-]\d{4}\b|\b0\d{1,4}[ -]\d{3,4}[ -]?\d{3,4}\b",
            |value| (9..=15).contains(&digits(value)),
        ),
    ]
});

/// Returns attribute names with the first value found for each. A site's pattern overrides a built-in entity.
/// The built-in names are `order_number`, `phone`, `email`, `date` and `amount`.
pub fn entities(text: &str, patterns: &[Pattern]) -> Vec<(String, String)> {
    let mut found: Vec<(String, String)> = Vec::new();
    let mut add = |name: &str, value: &str| {
        if !name.is_empty() && is_line(value, VALUE_BYTES_MAX) && found.iter().all(|(known, _)| known != name) {
            found.push((name.to_owned(), value.to_owned()));
        }
    };
    let mut rest: String = text.chars().map(half_width).collect();
    for pattern in patterns {
        let value = if rest == text { None } else { pattern.find(&rest) };
        if let Some(value) = value.or_else(|| pattern.find(text)) {
            add(&pattern.attribute, value);
        }
    }
    for (name, regex, check) in RULES.iter() {
        let (mut remaining, mut copied) = (String::new(), 0);
        for captures in regex.captures_iter(&rest) {
            let value = value(&captures);
            if check(value.as_str()) && !is_part_of_code(&rest, value.range()) {
                add(name, value.as_str());
                remaining.extend([&rest[copied..value.start()], "\n"]);
                copied = value.end();
            }
        }
        if copied > 0 {
            rest = remaining + &rest[copied..];
        }
    }
    found
}

fn value<'a>(captures: &Captures<'a>) -> regex::Match<'a> {
    captures.iter().skip(1).flatten().next().unwrap_or(captures.get_match())
}

/// Whether a hyphen joins the match to more text, as in `PM-2026-03-14` or `138-0013-8000-17`.
fn is_part_of_code(text: &str, range: std::ops::Range<usize>) -> bool {
    let is_code = |c: char| c.is_ascii_alphanumeric();
    let is_numeric = text[range.clone()].bytes().all(|byte| byte.is_ascii_digit() || byte == b'-');
    is_numeric
        && (text[..range.start].strip_suffix('-').is_some_and(|before| before.ends_with(is_code))
            || text[range.end..].strip_prefix('-').is_some_and(|after| after.starts_with(is_code)))
}

fn is_iso_date(text: &str) -> bool {
    text.split('-').map(digits).eq([4, 2, 2])
}

fn digits(text: &str) -> usize {
    text.bytes().filter(u8::is_ascii_digit).count()
}
