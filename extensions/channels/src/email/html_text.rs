//! Converts the HTML of an email to plain text. Quoted lines begin with `>`, table cells are separated, and links keep
//! their URL.
//! Invariant: time and memory are linear in the input, because no tree is built.

use html5gum::{DefaultEmitter, Error, State, Token, Tokenizer, naive_next_state};

/// Elements that begin and end a line.
const BLOCKS: [&str; 18] = [
    "address",
    "article",
    "blockquote",
    "dd",
    "div",
    "dt",
    "h1",
    "h2",
    "h3",
    "h4",
    "h5",
    "h6",
    "hr",
    "li",
    "pre",
    "section",
    "table",
    "tr",
];
/// Elements whose content is not shown.
const HIDDEN: [&str; 3] = ["script", "style", "title"];

/// Skips tags such as `<script/>` and `<title/>`. They are empty in XHTML, but would hide the rest of the email in HTML.
pub fn tokens(html: &str) -> impl Iterator<Item = Token> {
    let mut emitter = DefaultEmitter::default();
    emitter.naively_switch_states(true);
    let mut tokenizer = Tokenizer::new_with_emitter(html, emitter);
    std::iter::from_fn(move || {
        loop {
            let Ok(token) = tokenizer.next()?;
            if !matches!(&token, Token::StartTag(tag) if tag.self_closing && naive_next_state(&tag.name).is_some()) {
                return Some(token);
            }
            tokenizer.set_state(State::Data);
        }
    })
}

pub fn html_to_text(html: &str) -> String {
    read_html(html).0
}

/// Returns the text, and whether an unclosed element, tag or comment hides the end of the HTML.
pub fn read_html(html: &str) -> (String, bool) {
    let (mut writer, mut is_unclosed) = (Writer::default(), false);
    for token in tokens(html) {
        match token {
            Token::StartTag(tag) => {
                let attribute = |name: &str| {
                    tag.attributes.get(name.as_bytes()).map(|value| String::from_utf8_lossy(value).into_owned())
                };
                writer.open(&String::from_utf8_lossy(&tag.name), attribute);
            }
            Token::EndTag(tag) => writer.close(&String::from_utf8_lossy(&tag.name)),
            Token::String(text) if !writer.is_hidden => writer.write(&String::from_utf8_lossy(&text)),
            Token::Error(error) => is_unclosed |= matches!(error.value, Error::EofInComment | Error::EofInTag),
            _ => {}
        }
    }
    (writer.text, is_unclosed || writer.is_hidden)
}

#[derive(Default)]
struct Writer {
    text: String,
    /// True once the current line has content.
    is_in_line: bool,
    /// True if a space is due before the next character.
    has_space: bool,
    is_hidden: bool,
    is_preformatted: bool,
    is_plain_paragraph: bool,
    quote_depth: usize,
    /// The next number of each open list, or `None` if it has bullets.
    lists: Vec<Option<u32>>,
    /// The URL of the open link, and where its text begins.
    link: Option<(String, usize)>,
}

impl Writer {
    fn open(&mut self, name: &str, attribute: impl Fn(&str) -> Option<String>) {
        if BLOCKS.contains(&name) || name == "p" {
            self.end_line();
        }
        let number = |name: &str| attribute(name).and_then(|value| value.trim().parse::<u32>().ok());
        match name {
            "br" => self.break_line(),
            // Outlook makes a paragraph of every line.
            "p" => self.is_plain_paragraph = attribute("class").is_none_or(|class| !class.contains("Mso")),
            "blockquote" => self.quote_depth += 1,
            "pre" => self.is_preformatted = true,
            "ul" => self.lists.push(None),
            "ol" => self.lists.push(Some(number("start").unwrap_or(1))),
            "li" => match self.lists.last_mut() {
                Some(Some(next)) => {
                    let own = number("value").unwrap_or(*next);
                    *next = own.saturating_add(1);
                    self.write(&format!("{own}. "));
                }
                _ => self.write("- "),
            },
            "td" | "th" if self.is_in_line => self.write(" | "),
            "s" | "del" | "strike" => self.write("~~"),
            "sup" => self.write("^"),
            "a" => {
                self.close("a");
                self.link = attribute("href").filter(|url| !url.starts_with('#')).map(|url| (url, self.text.len()));
            }
            // Some clients send emoji as images.
            "img" => {
                self.write(&attribute("alt").filter(|alt| !alt.contains(char::is_alphanumeric)).unwrap_or_default())
            }
            _ => self.is_hidden |= HIDDEN.contains(&name),
        }
    }

    fn close(&mut self, name: &str) {
        if BLOCKS.contains(&name) || name == "p" {
            self.end_line();
        }
        match name {
            "p" if self.is_plain_paragraph => self.break_line(),
            "blockquote" => self.quote_depth = self.quote_depth.saturating_sub(1),
            "pre" => self.is_preformatted = false,
            "ol" | "ul" => self.lists.truncate(self.lists.len().saturating_sub(1)),
            "s" | "del" | "strike" => self.write("~~"),
            "a" => {
                let Some((url, start)) = self.link.take() else { return };
                let target = url.split_once(':').map_or(url.as_str(), |(_, rest)| rest).trim_matches('/');
                if !self.text[start..].contains(target) {
                    self.write(&format!(" <{url}>"));
                }
            }
            _ => self.is_hidden &= !HIDDEN.contains(&name),
        }
    }

    fn write(&mut self, text: &str) {
        for c in text.chars() {
            if c == '\n' && self.is_preformatted {
                self.break_line();
            } else if c.is_ascii_whitespace() {
                self.has_space = true;
            } else {
                match self.is_in_line {
                    true if self.has_space => self.text.push(' '),
                    false if self.quote_depth > 0 => self.text.push_str("> "),
                    _ => {}
                }
                self.text.push(if c == '\u{a0}' { ' ' } else { c });
                (self.is_in_line, self.has_space) = (true, false);
            }
        }
    }

    fn end_line(&mut self) {
        if self.is_in_line {
            self.break_line();
        }
    }

    fn break_line(&mut self) {
        self.text.push('\n');
        self.is_in_line = false;
    }
}
