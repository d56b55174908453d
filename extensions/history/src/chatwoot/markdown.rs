//! Converts the CommonMark of Chatwoot's editor to the text that an agent would type in Everdesk, which has bold,
//! code, lists and links, but no escapes.
//! Invariant: only markup is changed. Line breaks, list numbers and code stay as they are.

use pulldown_cmark::{Event, LinkType, Parser, Tag};
use std::ops::Range;

pub fn convert(source: &str) -> String {
    let source = source.replace("\r\n", "\n");
    let mut editor = Editor { source: &source, at: 0, out: String::new(), endings: Vec::new(), is_code: false };
    for (event, range) in Parser::new(&source).into_offset_iter() {
        match event {
            Event::Start(tag) => editor.start(&tag, range),
            Event::End(_) => editor.end(range),
            Event::Text(text) | Event::Html(text) if !editor.is_code => editor.text(&text, range),
            Event::HardBreak => editor.replace(range, "\n"),
            _ => editor.copy_to(range.end),
        }
    }
    editor.copy_to(source.len());
    editor.out.trim_start_matches('\n').trim_end().to_owned()
}

/// Copies the source from start to end, and replaces parts on the way.
struct Editor<'a> {
    source: &'a str,
    /// The source before this offset is done.
    at: usize,
    out: String,
    /// What replaces the closing mark of each open element. `None` keeps the mark.
    endings: Vec<Option<String>>,
    is_code: bool,
}

impl Editor<'_> {
    fn start(&mut self, tag: &Tag<'_>, range: Range<usize>) {
        let whole = self.source[range.clone()].trim_end();
        self.is_code = matches!(tag, Tag::CodeBlock(_));
        // The length of the opening mark, and the two new marks.
        let (length, opening, closing) = match tag {
            // Chatwoot's editor does not escape a product such as `2*3*4`.
            Tag::Emphasis if !self.source[..range.start].ends_with(|c: char| c.is_ascii_alphanumeric()) => {
                (1, "", String::new())
            }
            Tag::Strong => (2, "**", "**".to_owned()),
            Tag::Heading { .. } if whole.starts_with('#') && !whole.contains('\n') => {
                let title = whole.trim_start_matches('#').trim_start();
                let mark = if title.is_empty() || title.contains("**") || title.contains("__") { "" } else { "**" };
                (whole.len() - title.len(), mark, mark.to_owned())
            }
            Tag::Link { link_type: LinkType::Autolink | LinkType::Email, .. } => (1, "", String::new()),
            Tag::Link { link_type: LinkType::Inline, dest_url, .. }
            | Tag::Image { link_type: LinkType::Inline, dest_url, .. } => {
                let length = if whole.starts_with('!') { 2 } else { 1 };
                let url = dest_url.replace(' ', "%20");
                match () {
                    () if url.starts_with("mention://") => (length, "", String::new()),
                    () if whole[length..].starts_with(']') => (length, "", url),
                    () => (length, "[", format!("]({url})")),
                }
            }
            _ => return self.endings.push(None),
        };
        self.replace(range.start..range.start + length, opening);
        self.endings.push(Some(closing));
    }

    fn end(&mut self, range: Range<usize>) {
        self.is_code = false;
        let end = range.start + self.source[range].trim_end().len();
        match self.endings.pop().flatten() {
            Some(closing) => self.replace(self.at..end, &closing),
            None => self.copy_to(end),
        }
    }

    /// `text` has its escapes and entities resolved.
    fn text(&mut self, text: &str, range: Range<usize>) {
        let is_escaped = range.start > self.at && self.source[..range.start].ends_with('\\');
        // The editor also writes its line break before a list or an empty line, where CommonMark reads it as text.
        let is_break = self.source[range.end..].starts_with('\n') && !(is_escaped && text == "\\");
        let text = text.strip_suffix('\\').filter(|_| is_break).unwrap_or(text);
        self.replace(range.start - usize::from(is_escaped)..range.end, &text.replace("\\\n", "\n"));
    }

    fn replace(&mut self, range: Range<usize>, text: &str) {
        self.copy_to(range.start);
        self.out.push_str(text);
        self.at = self.at.max(range.end);
    }

    fn copy_to(&mut self, end: usize) {
        if end > self.at {
            self.out.push_str(&self.source[self.at..end]);
            self.at = end;
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn markup_that_everdesk_lacks_is_converted() {
        for (source, expected) in [
            ("Hello,\\\nyour ticket\\\r\n\\\nBye\\\n", "Hello,\nyour ticket\n\nBye"),
            ("One\n\n\\\nTwo\\\n\nSteps:\\\n- a\\\n  b", "One\n\n\nTwo\n\nSteps:\n- a\n  b"),
            ("> a\\\n> b\n\n<div>\\\nc", "> a\n> b\n\n<div>\nc"),
            ("1\\. 5 \\* 3 \\[a\\] b\\_c \\`d\\` &amp; C:\\\\\nD:\\", "1. 5 * 3 [a] b_c `d` & C:\\\nD:\\"),
            ("*one* _two_ __three__ ***four*** 请*注意*", "one two **three** **four** 请注意"),
            ("# Title\ntext\n\n## A **b** ##\n\n#", "**Title**\ntext\n\nA **b**"),
            ("<https://a.example/x_y> <a@b.example>", "https://a.example/x_y a@b.example"),
            ("[*Our* `shop`](https://a.example/x\\_y \"Title\")", "[Our `shop`](https://a.example/x_y)"),
            ("![](https://a.example/a.png) ![Map](<b c.png>)", "https://a.example/a.png [Map](b%20c.png)"),
            ("[@Ann (EU)](mention://user/1/Ann%20(EU)), ask [@Sales](mention://team/2/Sales)", "@Ann (EU), ask @Sales"),
        ] {
            assert_eq!(convert(source), expected, "{source}");
        }
    }

    #[test]
    fn other_text_stays_as_it_is() {
        for text in [
            "**bold**, `a\\_b *c*`, ~~old~~, 2*3*4, snake_case_name, C:\\temp, #42 and <b>",
            "3. three\n4. four\n   * inner\n\n\n> quote\n\n---\n\nThanks\n--\nAnn",
            "```sh\nmake \\\n  *all*\n```\n\n    indented \\\n    code",
            "{{contact.first_name}} {{contact.last_name}} [a] [b](https://a.example/{{conversation.id}})",
        ] {
            assert_eq!(convert(text), text);
        }
    }

    #[test]
    fn no_word_is_lost_in_any_combination_of_marks() {
        let parts = ["好", "\\", "\n", "*", "__", "`", "# ", "> ", "- ", "\t", "![", "[", "](u)", "<p>"];
        for case in 0..parts.len().pow(4) {
            let source: String = (0..4).map(|at| parts[case / parts.len().pow(at) % parts.len()]).collect();
            let source = format!("{source}好{source}");
            assert_eq!(convert(&source).matches('好').count(), source.matches('好').count(), "{source:?}");
        }
    }
}
