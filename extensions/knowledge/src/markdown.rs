//! Renders the Markdown subset of answers: bold, code, one-level lists and links. Everything else stays text.
//! Invariant: time is linear in the input, and the HTML matches the pages' renderer on `markdown-cases.json`.

const SCHEMES: [&str; 4] = ["https://", "http://", "mailto:", "tel:"];

/// The meaning of a backslash before punctuation.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Backslash {
    Escape,
    /// For text that people type, where `C:\dir\*.txt` must stay as it is.
    Literal,
}

/// Returns escaped HTML for use as the content of an element.
pub fn to_html(markdown: &str) -> String {
    to_html_with(markdown, Backslash::Escape)
}

/// Like [`to_html`], with a choice of what a backslash means.
pub fn to_html_with(markdown: &str, backslash: Backslash) -> String {
    let mut html = String::with_capacity(markdown.len() + 16);
    for Block { kind, lines } in blocks(markdown) {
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
                Kind::Code => escape(line, &mut html),
                _ => write_html(&spans(line, true, backslash), &mut html),
            }
        }
        html.push_str(close);
    }
    html
}

/// Returns the text without formatting. Lists keep their markers, and links become `text (url)`.
pub fn to_plain(markdown: &str) -> String {
    to_plain_with(markdown, Backslash::Escape)
}

/// Like [`to_plain`], with a choice of what a backslash means.
pub fn to_plain_with(markdown: &str, backslash: Backslash) -> String {
    let mut text = String::with_capacity(markdown.len());
    for Block { kind, lines } in blocks(markdown) {
        for (at, line) in lines.into_iter().enumerate() {
            if !text.is_empty() {
                text.push_str(if at > 0 { "\n" } else { "\n\n" });
            }
            match kind {
                Kind::Bullets => text.push_str("- "),
                Kind::Numbers => text.push_str(&format!("{}. ", at + 1)),
                Kind::Paragraph | Kind::Code => {}
            }
            match kind {
                Kind::Code => text.push_str(line),
                _ => write_plain(&spans(line, true, backslash), &mut text),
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
}

enum Span<'a> {
    Text(&'a str),
    Code(&'a str),
    BoldStart,
    BoldEnd,
    Link { label: Vec<Span<'a>>, url: &'a str },
}

fn blocks(markdown: &str) -> Vec<Block<'_>> {
    let mut blocks: Vec<Block<'_>> = Vec::new();
    let mut lines = markdown.lines();
    let mut follows_blank = false;
    while let Some(line) = lines.next().map(str::trim) {
        if line.is_empty() {
            follows_blank = true;
            continue;
        }
        if is_fence(line) {
            blocks.push(Block { kind: Kind::Code, lines: lines.by_ref().take_while(|it| !is_fence(it)).collect() });
            continue;
        }
        // A list is always numbered from 1, so a line that starts with another number stays text.
        let can_number = line.starts_with("1. ") || blocks.last().is_some_and(|last| last.kind == Kind::Numbers);
        let (kind, content) = match (line.strip_prefix("- ").or(line.strip_prefix("* ")), numbered_item(line)) {
            (Some(item), _) => (Kind::Bullets, item.trim_start()),
            (_, Some(item)) if can_number => (Kind::Numbers, item.trim_start()),
            _ => (Kind::Paragraph, line),
        };
        match blocks.last_mut() {
            Some(last) if last.kind == kind && !(follows_blank && kind == Kind::Paragraph) => last.lines.push(content),
            _ => blocks.push(Block { kind, lines: vec![content] }),
        }
        follows_blank = false;
    }
    blocks
}

/// Whether the line opens or closes a code block.
pub(crate) fn is_fence(line: &str) -> bool {
    let line = line.trim_start();
    line.starts_with("```") && !line.trim_start_matches('`').contains('`')
}

/// Returns the text after a marker such as `2. `.
pub(crate) fn numbered_item(line: &str) -> Option<&str> {
    let rest = line.trim_start_matches(|c: char| c.is_ascii_digit());
    rest.strip_prefix(". ").filter(|_| (1..=9).contains(&(line.len() - rest.len())))
}

fn spans(line: &str, has_links: bool, backslash: Backslash) -> Vec<Span<'_>> {
    let bytes = line.as_bytes();
    let mut spans = Vec::new();
    let mut open_bold = None;
    let (mut text_start, mut at) = (0, 0);
    while at < bytes.len() {
        if !matches!(bytes[at], b'\\' | b'`' | b'*' | b'[' | b'h' | b'H' | b'm' | b'M' | b't' | b'T') {
            at += 1;
            continue;
        }
        let (before, rest) = line.split_at(at);
        let found = match bytes[at] {
            b'\\' if backslash == Backslash::Literal => None,
            b'\\' => bytes.get(at + 1).filter(|it| it.is_ascii_punctuation()).map(|_| (Span::Text(&rest[1..2]), 2)),
            b'`' => Some(code(rest)),
            b'*' => {
                let stars = rest.len() - rest.trim_start_matches('*').len();
                let is_word = |c: char| !c.is_whitespace();
                // The index of the span, after the text before it.
                let index = spans.len() + 1;
                match open_bold {
                    Some(start) if stars == 2 && before.ends_with(is_word) => {
                        (spans[start], open_bold) = (Span::BoldStart, None);
                        Some((Span::BoldEnd, 2))
                    }
                    _ => {
                        if stars == 2 && rest[2..].starts_with(is_word) {
                            open_bold = Some(index);
                        }
                        Some((Span::Text(&rest[..stars]), stars))
                    }
                }
            }
            _ if !has_links => None,
            b'[' => link(rest).map(|(label, url, length)| match before.ends_with('!') {
                true => (Span::Text(&rest[..length]), length),
                false => (Span::Link { label: self::spans(label, false, backslash), url }, length),
            }),
            _ if before.ends_with(|c: char| c.is_ascii_alphanumeric()) => None,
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

/// Reads the code span at the start of the text, or else its backticks as text. Also returns the length.
fn code(text: &str) -> (Span<'_>, usize) {
    let inner = text.trim_start_matches('`');
    let ticks = &text[..text.len() - inner.len()];
    match inner.find('`').filter(|end| inner[*end..].starts_with(ticks)) {
        Some(end) => (Span::Code(&inner[..end]), end + 2 * ticks.len()),
        None => (Span::Text(ticks), ticks.len()),
    }
}

/// Reads `[label](url)` at the start of the text. Both parts end at the next `[`, which keeps the search linear.
fn link(text: &str) -> Option<(&str, &str, usize)> {
    let mut is_escaped = false;
    let label_end = 1 + text[1..].bytes().position(|byte| {
        let is_bracket = !is_escaped && matches!(byte, b'[' | b']');
        is_escaped = !is_escaped && byte == b'\\';
        is_bracket
    })?;
    let (label, target) = (&text[1..label_end], text[label_end..].strip_prefix("](")?);
    let mut depth = 1;
    let url_end = target.find(|c: char| {
        depth += i32::from(c == '(') - i32::from(c == ')');
        depth == 0 || c == '[' || c.is_whitespace() || c.is_control()
    })?;
    let url = &target[..url_end];
    (depth == 0 && is_safe_url(url) && !label.trim().is_empty()).then_some((label, url, label_end + url_end + 3))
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

/// Whether the URL has an allowed scheme, followed by an address.
pub(crate) fn is_safe_url(url: &str) -> bool {
    SCHEMES.iter().any(|scheme| {
        url.split_at_checked(scheme.len()).is_some_and(|(start, rest)| {
            start.eq_ignore_ascii_case(scheme) && rest.starts_with(|c: char| c.is_alphanumeric() || c == '+')
        })
    })
}

fn write_html(spans: &[Span<'_>], html: &mut String) {
    for span in spans {
        match span {
            Span::Text(text) => escape(text, html),
            Span::BoldStart => html.push_str("<strong>"),
            Span::BoldEnd => html.push_str("</strong>"),
            Span::Code(code) => {
                html.push_str("<code>");
                escape(code, html);
                html.push_str("</code>");
            }
            Span::Link { label, url } => {
                html.push_str("<a href=\"");
                escape(&url.replace('"', "%22"), html);
                html.push_str("\">");
                write_html(label, html);
                html.push_str("</a>");
            }
        }
    }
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

/// Unlike the transcript's escaper, this keeps quotation marks: the only attribute is a URL, which has them as `%22`.
fn escape(text: &str, html: &mut String) {
    for c in text.chars() {
        match c {
            '&' => html.push_str("&amp;"),
            '<' => html.push_str("&lt;"),
            '>' => html.push_str("&gt;"),
            // HTML does not allow control characters.
            _ if c.is_control() && !matches!(c, '\n' | '\t') => html.push('\u{fffd}'),
            _ => html.push(c),
        }
    }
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
            let html = to_html(&markdown).replace("<br>", "");
            let mut open = Vec::new();
            for found in tag.captures_iter(&html) {
                match &found[1] {
                    "" => open.push(found[2].to_owned()),
                    _ => assert_eq!(open.pop().as_deref(), Some(&found[2]), "{markdown:?}"),
                }
            }
            assert!(open.is_empty() && !tag.replace_all(&html, "").contains(['<', '>']), "{markdown:?}");
            assert!(to_plain(&markdown).len() <= 2 * markdown.len());
        }
    }
}
