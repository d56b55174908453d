//! Renders the Markdown subset of answers: bold, code, one-level lists and links. Everything else stays text.
//! Invariant: time is linear in the input, and both modes match `web/ui/markdown-parser.ts` on `markdown-cases.json`
//! and on the generated texts of `markdown-hashes.txt`.

use crate::html::escape_text;
use regex::Regex;
use std::sync::LazyLock;

/// The rules for a text, which depend on its author.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Mode {
    /// For bots and knowledge base entries.
    Standard,
    /// For text that a person typed. It keeps backslashes, indentation, blank lines, numbers and marks inside words.
    /// Show its HTML with `white-space: pre-wrap`.
    Typed,
}

/// Returns escaped HTML for use as the content of an element.
pub fn to_html(markdown: &str) -> String {
    to_html_with(markdown, Mode::Standard)
}

/// Like [`to_html`], in the given mode.
pub fn to_html_with(markdown: &str, mode: Mode) -> String {
    let mut html = String::with_capacity(markdown.len() + 16);
    for Block { kind, lines, .. } in blocks(markdown, mode) {
        let (open, separator, close) = match kind {
            Kind::Paragraph => ("<p>", "<br>", "</p>"),
            Kind::Code => ("<pre><code>", "\n", "</code></pre>"),
            Kind::Bullets => ("<ul><li>", "</li><li>", "</li></ul>"),
            Kind::Numbers => ("<ol><li>", "</li><li>", "</li></ol>"),
        };
        html.push_str(open);
        for (at, line) in lines.into_iter().enumerate() {
            html.push_str(if at > 0 { separator } else { "" });
            match kind {
                Kind::Code => escape_text(line, &mut html),
                _ => write_html(&spans(line, true, mode), mode == Mode::Typed, &mut html),
            }
        }
        html.push_str(close);
    }
    html
}

/// Returns escaped HTML for one line, without an element around it.
pub(crate) fn line_to_html(line: &str) -> String {
    let mut html = String::with_capacity(line.len());
    write_html(&spans(line, true, Mode::Standard), false, &mut html);
    html
}

/// Returns the text without formatting. Lists keep their markers, and links become `text (url)`.
pub fn to_plain(markdown: &str) -> String {
    to_plain_with(markdown, Mode::Standard)
}

/// Like [`to_plain`], in the given mode.
pub fn to_plain_with(markdown: &str, mode: Mode) -> String {
    let mut text = String::with_capacity(markdown.len());
    for (index, Block { kind, lines, blanks_before }) in blocks(markdown, mode).into_iter().enumerate() {
        if index > 0 {
            text.push_str(&"\n".repeat(if mode == Mode::Typed { blanks_before + 1 } else { 2 }));
        }
        for (at, line) in lines.into_iter().enumerate() {
            text.push_str(if at > 0 { "\n" } else { "" });
            match kind {
                Kind::Bullets => text.push_str("- "),
                Kind::Numbers => text.push_str(&format!("{}. ", at + 1)),
                Kind::Paragraph | Kind::Code => {}
            }
            match kind {
                Kind::Code => text.push_str(line),
                _ => write_plain(&spans(line, true, mode), &mut text),
            }
        }
    }
    text
}

#[derive(Clone, Copy, PartialEq)]
enum Kind {
    Paragraph,
    Code,
    Bullets,
    Numbers,
}

struct Block<'a> {
    kind: Kind,
    lines: Vec<&'a str>,
    /// The number of blank lines above the block.
    blanks_before: usize,
}

enum Span<'a> {
    Text(&'a str),
    Code(&'a str),
    BoldStart,
    BoldEnd,
    Link { label: Vec<Span<'a>>, url: &'a str },
}

fn blocks(markdown: &str, mode: Mode) -> Vec<Block<'_>> {
    let is_typed = mode == Mode::Typed;
    let mut blocks: Vec<Block<'_>> = Vec::new();
    let mut lines = markdown.lines();
    let mut blanks = 0;
    while let Some(line) = lines.next() {
        let line = if is_typed { line.trim_end_matches(is_space) } else { line.trim_matches(is_space) };
        if line.is_empty() {
            blanks += 1;
            continue;
        }
        let blanks_before = std::mem::take(&mut blanks);
        if is_fence(line) {
            let lines = lines.by_ref().take_while(|it| !is_fence(it)).collect();
            blocks.push(Block { kind: Kind::Code, lines, blanks_before });
            continue;
        }
        // A list is always numbered from 1, so a line that starts with another number stays text.
        let next = blocks.last().filter(|last| last.kind == Kind::Numbers).map_or(1, |last| last.lines.len() + 1);
        let (kind, content) = match (line.strip_prefix("- ").or(line.strip_prefix("* ")), numbered_item(line)) {
            (Some(item), _) => (Kind::Bullets, item.trim_start_matches(is_space)),
            (_, Some(item)) if (!is_typed && next > 1) || line.starts_with(&format!("{next}. ")) => {
                (Kind::Numbers, item.trim_start_matches(is_space))
            }
            _ => (Kind::Paragraph, line),
        };
        let gap = if kind == Kind::Paragraph { blanks_before } else { 0 };
        match blocks.last_mut() {
            Some(last) if last.kind == kind && (is_typed || gap == 0) => {
                last.lines.extend(std::iter::repeat_n("", gap).chain([content]));
            }
            _ => blocks.push(Block { kind, lines: vec![content], blanks_before }),
        }
    }
    blocks
}

/// White space as JavaScript defines it.
fn is_space(c: char) -> bool {
    c == '\u{feff}' || (c.is_whitespace() && c != '\u{85}')
}

/// Whether the line opens or closes a code block.
pub(crate) fn is_fence(line: &str) -> bool {
    let line = line.trim_start_matches(is_space);
    line.starts_with("```") && !line.trim_start_matches('`').contains('`')
}

/// Returns the text after a marker such as `2. `.
pub(crate) fn numbered_item(line: &str) -> Option<&str> {
    let rest = line.trim_start_matches(|c: char| c.is_ascii_digit());
    rest.strip_prefix(". ").filter(|_| (1..=9).contains(&(line.len() - rest.len())))
}

fn spans(line: &str, has_links: bool, mode: Mode) -> Vec<Span<'_>> {
    let (bytes, is_typed) = (line.as_bytes(), mode == Mode::Typed);
    let mut spans = Vec::new();
    let mut open_bold = None;
    let (mut text_start, mut label_end, mut at) = (0, 0, 0);
    while at < bytes.len() {
        if !matches!(bytes[at], b'\\' | b'`' | b'*' | b'[' | b'h' | b'H' | b'm' | b'M' | b't' | b'T') {
            at += 1;
            continue;
        }
        let (before, rest) = line.split_at(at);
        let found = match bytes[at] {
            b'`' | b'*' => {
                let after = rest.trim_start_matches(char::from(bytes[at]));
                let mark = &rest[..rest.len() - after.len()];
                let is_word = |c: char| !is_space(c);
                match open_bold {
                    Some(start) if mark == "**" && before.ends_with(is_word) => {
                        (spans[start], open_bold) = (Span::BoldStart, None);
                        Some((Span::BoldEnd, 2))
                    }
                    _ if is_typed && is_inside_word(before, after) => Some((Span::Text(mark), mark.len())),
                    _ if bytes[at] == b'`' => Some(code(rest)),
                    _ => {
                        if mark == "**" && after.starts_with(is_word) {
                            // The index of the span, after the text before it.
                            open_bold = Some(spans.len() + 1);
                        }
                        Some((Span::Text(mark), mark.len()))
                    }
                }
            }
            // A bracket in a label that was no link would fail at the same place. Skipping it keeps the time linear.
            b'[' if has_links && at >= label_end => {
                label_end = at + label_length(rest);
                link(rest, label_end - at).map(|(label, url, length)| match !is_typed && before.ends_with('!') {
                    true => (Span::Text(&rest[..length]), length),
                    false => (Span::Link { label: self::spans(label, false, mode), url }, length),
                })
            }
            // Typed text has no escapes, and `write_text` finds its bare URLs.
            _ if is_typed => None,
            b'\\' => bytes.get(at + 1).filter(|it| it.is_ascii_punctuation()).map(|_| (Span::Text(&rest[1..2]), 2)),
            _ if !has_links || before.ends_with(|c: char| c.is_ascii_alphanumeric()) => None,
            _ => bare_url(rest).map(|url| (Span::Link { label: vec![Span::Text(url)], url }, url.len())),
        };
        match found {
            Some((span, length)) => {
                spans.extend([Span::Text(&line[text_start..at]), span]);
                at += length;
                text_start = at;
            }
            None => at += 1,
        }
    }
    spans.push(Span::Text(&line[text_start..]));
    spans
}

/// Whether the mark between the two texts is ordinary text, as in `2**3` or the masked name `张**，`.
fn is_inside_word(before: &str, after: &str) -> bool {
    // The pages compare UTF-16 code units, so a letter above U+FFFF does not count.
    static PAIR: LazyLock<Regex> =
        LazyLock::new(|| regex(r"(?i)^(?:[a-z0-9]{2}|[\p{L}&&\x00-\uffff][,.;:)，。、；：）])$"));
    PAIR.is_match(&before.chars().next_back().into_iter().chain(after.chars().next()).collect::<String>())
}

/// Reads the code span at the start of the text, or else its backticks as text. Also returns the length.
fn code(text: &str) -> (Span<'_>, usize) {
    let inner = text.trim_start_matches('`');
    let ticks = &text[..text.len() - inner.len()];
    match inner.find('`').filter(|end| inner[*end..].starts_with(ticks)) {
        Some(end) => (Span::Code(&inner[..end]), end + 2 * ticks.len()),
        None => (Span::Text(ticks), ticks.len()),
    }
}

/// The length of `[label` at the start of the text. Like `.` in JavaScript, an escape does not match a line break.
fn label_length(text: &str) -> usize {
    static LABEL: LazyLock<Regex> = LazyLock::new(|| regex(r"^\[(?:\\[^\r\u2028\u2029]|[^\[\]\\])*"));
    LABEL.find(text).map_or(1, |label| label.end())
}

/// Reads `[label](url)` at the start of the text. Both parts end at the next `[`, which keeps the search linear.
fn link(text: &str, label_end: usize) -> Option<(&str, &str, usize)> {
    let (label, target) = (&text[1..label_end], text[label_end..].strip_prefix("](")?);
    let mut depth = 1;
    let url_end = target.find(|c: char| {
        depth += i32::from(c == '(') - i32::from(c == ')');
        depth == 0 || depth > 2 || c == '[' || is_space(c) || c.is_control()
    })?;
    let url = &target[..url_end];
    (depth == 0 && is_safe_url(url) && !label.chars().all(is_space)).then_some((label, url, label_end + url_end + 3))
}

/// Reads the URL at the start of the text. It ends at non-ASCII text, because Chinese has no space after a URL.
fn bare_url(text: &str) -> Option<&str> {
    if !is_safe_url(text) {
        return None;
    }
    let mut depth = 0;
    let end = text.char_indices().find(|&(at, c)| {
        depth += i32::from(matches!(c, '(' | '[')) - i32::from(matches!(c, ')' | ']'));
        depth < 0 || !c.is_ascii_graphic() || matches!(c, '<' | '>' | '"' | '`') || text[at..].starts_with("**")
    });
    let url = text[..end.map_or(text.len(), |(at, _)| at)].trim_end_matches(['.', ',', ';', ':', '!', '?', '\'', '*']);
    is_safe_url(url).then_some(url)
}

/// Returns a URL as the target of a link, without the characters that would end it.
pub fn escape_url(url: &str) -> String {
    let escapes = [(' ', "%20"), ('(', "%28"), (')', "%29"), ('[', "%5B"), (']', "%5D"), ('\n', ""), ('\t', "")];
    escapes.iter().fold(url.to_owned(), |url, (from, to)| url.replace(*from, to))
}

/// Whether the URL has an allowed scheme, followed by an address.
pub(crate) fn is_safe_url(url: &str) -> bool {
    static START: LazyLock<Regex> = LazyLock::new(|| regex(r"^(?i-u:https?://|mailto:|tel:)[\p{L}\p{N}+]"));
    START.is_match(url)
}

fn write_html(spans: &[Span<'_>], finds_urls: bool, html: &mut String) {
    // A URL can be split across adjacent texts.
    let mut text = String::new();
    for span in spans {
        if !matches!(span, Span::Text(_)) {
            write_text(&std::mem::take(&mut text), finds_urls, html);
        }
        match span {
            Span::Text(part) => text.push_str(part),
            Span::BoldStart => html.push_str("<strong>"),
            Span::BoldEnd => html.push_str("</strong>"),
            Span::Code(code) => {
                html.push_str("<code>");
                escape_text(code, html);
                html.push_str("</code>");
            }
            Span::Link { label, url } => {
                html.push_str("<a href=\"");
                escape_text(&url.replace('"', "%22"), html);
                html.push_str("\">");
                write_html(label, false, html);
                html.push_str("</a>");
            }
        }
    }
    write_text(&text, finds_urls, html);
}

/// Escapes the text. With `finds_urls`, its `http` and `https` URLs become links that end as in `web/ui/links.ts`.
fn write_text(text: &str, finds_urls: bool, html: &mut String) {
    static URL: LazyLock<Regex> = LazyLock::new(|| {
        let cjk = r"\u3040-\u30ff\u3400-\u9fff";
        let end = r#"[\s--\x85]<>"'`\u061c\u200e-\u202e\u2066-\u2069\u3000-\u303f\ufeff-\uffef"#;
        regex(&format!(r"(?i-u:\bhttps?://)(?:[/=#_+-][{cjk}][^{end}/?&#]*|[^{end}{cjk}])+"))
    });
    let mut written = 0;
    for found in URL.find_iter(if finds_urls { text } else { "" }) {
        let body = found.as_str().trim_end_matches(|c| ".,;:!?*_~)]}".contains(c));
        let is_closed = found.as_str()[body.len()..].starts_with(')') && body.rfind('(') > body.rfind(')');
        let url = &found.as_str()[..body.len() + usize::from(is_closed)];
        if is_safe_url(url) {
            escape_text(&text[written..found.start()], html);
            write_html(&[Span::Link { label: vec![Span::Text(url)], url }], false, html);
            written = found.start() + url.len();
        }
    }
    escape_text(&text[written..], html);
}

fn write_plain(spans: &[Span<'_>], text: &mut String) {
    for span in spans {
        match span {
            Span::Text(part) | Span::Code(part) => text.push_str(part),
            Span::BoldStart | Span::BoldEnd => {}
            Span::Link { label, url } => {
                let start = text.len();
                write_plain(label, text);
                let address = url.strip_prefix("mailto:").or(url.strip_prefix("tel:")).unwrap_or(url);
                if ![*url, address].contains(&&text[start..]) {
                    text.extend([" (", address, ")"]);
                }
            }
        }
    }
}

pub(crate) fn regex(pattern: &str) -> Regex {
    Regex::new(pattern).expect("tests compile every built-in expression")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn html_matches_the_shared_cases() {
        let cases: Vec<serde_json::Value> = serde_json::from_str(include_str!("../markdown-cases.json")).unwrap();
        for case in cases {
            assert_eq!(to_html(case["markdown"].as_str().unwrap()), case["html"], "{}", case["markdown"]);
        }
    }

    /// `web/ui/markdown.test.ts` generates the same texts, and records the hashes of its results.
    #[test]
    fn generated_texts_match_the_web_parser_in_both_modes() {
        let pieces: Vec<String> = serde_json::from_str(include_str!("../markdown-pieces.json")).unwrap();
        let mut hashes = include_str!("../markdown-hashes.txt").split_whitespace();
        let (href, breaks) = (regex(r#" href="[^"]*""#), regex(r"\n+"));
        let mut state = 1_u64;
        let mut random = |below: usize| {
            state = state * 48_271 % 2_147_483_647;
            state as usize % below
        };
        for _ in 0..4_000 {
            let text: String = (0..random(32)).map(|_| pieces[random(pieces.len())].as_str()).collect();
            for mode in [Mode::Standard, Mode::Typed] {
                let (html, plain) = (to_html_with(&text, mode), to_plain_with(&text, mode));
                let html = href.replace_all(&html, "").replace("<br>", "\n");
                let plain = if mode == Mode::Typed { breaks.replace_all(&plain, "\n").into_owned() } else { plain };
                let hash = format!("{:04x}", crc32fast::hash(format!("{html}{plain}").as_bytes()) & 0xffff);
                assert_eq!(hashes.next(), Some(hash.as_str()), "{mode:?}: {text:?} gives {html:?} and {plain:?}");
            }
        }
        assert_eq!(hashes.next(), None);
    }

    #[test]
    fn typed_text_keeps_the_blank_lines_between_blocks() {
        let text = "Steps:\n1. Pack\n2. Send\n\n\n  Thanks\n- Ada";
        assert_eq!(to_plain_with(text, Mode::Typed), text);
    }

    /// A quadratic parser would need minutes for these.
    #[test]
    fn long_typed_lines_take_linear_time() {
        for unit in ["\\[", "[a](", "a**", "https://."] {
            assert!(to_html_with(&format!("{}x", unit.repeat(200_000)), Mode::Typed).contains('x'));
        }
    }

    #[test]
    fn plain_text_keeps_lists_and_addresses() {
        let markdown = "**Steps** \\*\n1. Open [Orders](https://a.example)\n1. Enter `X1`\n\n* https://b.example\n\
                        * [a@b.example](mailto:a@b.example), [call](tel:+1555)\n```\n **x**\n```";
        let plain = "Steps *\n\n1. Open Orders (https://a.example)\n2. Enter X1\n\n- https://b.example\n\
                     - a@b.example, call (+1555)\n\n **x**";
        assert_eq!(to_plain(markdown), plain);
    }

    #[test]
    fn random_input_gives_only_allowed_and_balanced_tags() {
        let pieces: Vec<_> =
            "**|*|`|```|[|]|(|)|](|\\|\n|- |1. | |a|退|<|>|\"|!|https://a|javascript:|tel:1|&".split('|').collect();
        let tag =
            regex::Regex::new(r#"<(/?)(p|strong|code|pre|ul|ol|li|a)(?: href="(?:https|tel):[^"<>]*")?>"#).unwrap();
        let mut random = fastrand::Rng::with_seed(1);
        for _ in 0..20_000 {
            let markdown: String = (0..random.usize(..24)).map(|_| pieces[random.usize(..pieces.len())]).collect();
            let mode = if random.bool() { Mode::Typed } else { Mode::Standard };
            let html = to_html_with(&markdown, mode).replace("<br>", "");
            let mut open = Vec::new();
            for found in tag.captures_iter(&html) {
                match &found[1] {
                    "" => open.push(found[2].to_owned()),
                    _ => assert_eq!(open.pop().as_deref(), Some(&found[2]), "{markdown:?}"),
                }
            }
            assert!(open.is_empty() && !tag.replace_all(&html, "").contains(['<', '>']), "{markdown:?}");
            assert!(to_plain_with(&markdown, mode).len() <= 2 * markdown.len());
        }
    }
}
