//! Reduces the inline formatting of imported Markdown to that of answers. `pulldown-cmark` finds the formatting, and all
//! other text is copied from the source.

use super::text::{one_line, regex};
use super::{Collector, Result, html, links};
use crate::article::{IMAGE_SCHEME, is_image_id};
use crate::markdown::is_safe_url;
use html5gum::{Token, Tokenizer};
use pulldown_cmark::{BrokenLink, Event, LinkType, Options, Parser, Tag, TagEnd};
use regex::Regex;
use std::collections::{HashMap, HashSet};
use std::ops::Range;
use std::sync::LazyLock;

/// Precedes a line, so that it is parsed as a paragraph.
const PREFIX: &str = "a ";
/// How far bold text is searched for a second word, in bytes.
const WORD_BYTES_MAX: usize = 100;
/// Elements that leave only their text.
const PLAIN_TAGS: &str = "abbr big cite em font i ins kbd mark q samp small span sub sup tt u var";

/// The URLs of a document's link definitions, by their labels in lower case.
pub struct Definitions(HashMap<String, String>);

impl Definitions {
    pub fn of(document: &str) -> Definitions {
        Definitions(document.lines().filter_map(definition).take(super::ROWS_MAX).collect())
    }
}

/// Reads a line such as `[help]: https://shop.example/help`. A line such as `[Note]: important` is text.
pub fn definition(line: &str) -> Option<(String, String)> {
    let line = Some(line.trim()).filter(|line| line.starts_with('[') && line.contains("]:"))?;
    let parser = Parser::new(line);
    let (label, link) = parser.reference_definitions().iter().next()?;
    (link.dest.contains('/') || is_safe_url(&link.dest)).then(|| (label.to_lowercase(), link.dest.to_string()))
}

/// Converts images, link titles, references, relative links, italics, `__bold__`, entities and simple HTML. Code
/// spans and uploaded images stay as they are.
pub fn simplify(line: &str, definitions: &Definitions, out: &mut Collector) -> Result<String> {
    convert(line, None, definitions, out)
}

/// Like [`simplify`], but leaves out images such as badges. A heading of only images keeps their descriptions.
pub fn title(line: &str, definitions: &Definitions, out: &mut Collector) -> Result<String> {
    let mut descriptions = Vec::new();
    let title = convert(line, Some(&mut descriptions), definitions, out)?;
    Ok(match title.trim() {
        "" => descriptions.join(" "),
        title if descriptions.is_empty() => title.to_owned(),
        title => one_line(title),
    })
}

fn convert(
    line: &str,
    removed_images: Option<&mut Vec<String>>,
    definitions: &Definitions,
    out: &mut Collector,
) -> Result<String> {
    static END_TAG: LazyLock<Regex> = LazyLock::new(|| regex("</([a-zA-Z]+)>"));
    if !line.contains(['[', '<', '*', '_', '&']) {
        return Ok(line.to_owned());
    }
    let source = [PREFIX, line].concat();
    let resolve = |link: BrokenLink<'_>| {
        definitions.0.get(&link.reference.to_lowercase()).map(|url| (url.as_str().into(), "".into()))
    };
    let mut writer = Writer {
        source: &source,
        text: String::new(),
        copied: PREFIX.len(),
        read: 0,
        links: Vec::new(),
        closed: END_TAG.captures_iter(line).map(|found| found[1].to_ascii_lowercase()).collect(),
        is_html: !line.contains('`') && html::has_tags(&line.replace("<br", "")),
        has_entity: false,
        removed_images,
    };
    let mut has_code = false;
    for (event, range) in
        Parser::new_with_broken_link_callback(&source, Options::empty(), Some(resolve)).into_offset_iter()
    {
        has_code |= matches!(event, Event::Code(_));
        writer.write(event, range, out);
    }
    writer.replace(source.len()..source.len(), "");
    if has_code || writer.has_entity { Ok(writer.text) } else { html::to_answer(&writer.text, out) }
}

struct Writer<'a> {
    source: &'a str,
    text: String,
    /// How much of the source is in `text`, or was left out.
    copied: usize,
    /// Where the last event ended. At the end of a link, its label ends here.
    read: usize,
    /// The open links and images, outermost first.
    links: Vec<Link>,
    /// The elements that have an end tag in the line. Without one, `<code>` is more often a placeholder.
    closed: HashSet<String>,
    /// Whether [`html::to_answer`] converts the line's tags afterwards.
    is_html: bool,
    /// Whether an entity was decoded, so that a `<` in the text may not be a tag.
    has_entity: bool,
    /// In a heading, images are left out, and their descriptions go here.
    removed_images: Option<&'a mut Vec<String>>,
}

struct Link {
    /// The position of the label in the text.
    start: usize,
    url: String,
    kind: LinkType,
    is_image: bool,
}

impl Writer<'_> {
    fn write(&mut self, event: Event<'_>, range: Range<usize>, out: &mut Collector) {
        let start = range.start;
        let end = range.end;
        let is_image = matches!(event, Event::Start(Tag::Image { .. }));
        match event {
            Event::Start(Tag::Link { link_type, dest_url, .. } | Tag::Image { link_type, dest_url, .. }) => {
                self.read = start + if is_image { "![".len() } else { "[".len() };
                self.replace(start..self.read, "");
                self.links.push(Link {
                    start: self.text.len(),
                    url: dest_url.into_string(),
                    kind: link_type,
                    is_image,
                });
                return;
            }
            Event::End(TagEnd::Link | TagEnd::Image) => self.end_link(end, out),
            Event::Start(Tag::Emphasis) if self.is_whole_words(&range) => self.replace(start..start + 1, ""),
            Event::End(TagEnd::Emphasis) if self.is_whole_words(&range) => self.replace(end - 1..end, ""),
            Event::Start(Tag::Strong) if self.is_bold(&range) => self.replace(start..start + 2, "**"),
            Event::End(TagEnd::Strong) if self.is_bold(&range) => self.replace(end - 2..end, "**"),
            Event::Text(text)
                if !self.is_html && self.source[start..].starts_with('&') && *text != self.source[start..end] =>
            {
                self.has_entity = true;
                let escape = if text.starts_with(['\\', '`', '*', '[', ']', '#']) { "\\" } else { "" };
                self.replace(range, &format!("{escape}{}", &*text));
            }
            Event::InlineHtml(tag) if matches!(&*tag, "<br>" | "<br/>" | "<br />") => self.replace(range, "\n"),
            Event::InlineHtml(tag) => self.write_tag(&tag, range, out),
            _ => {}
        }
        self.read = end;
    }

    fn write_tag(&mut self, tag: &str, range: Range<usize>, out: &mut Collector) {
        let (name, attributes) = match Tokenizer::new(tag).next() {
            Some(Ok(Token::StartTag(tag))) => (tag.name, Some(tag.attributes)),
            Some(Ok(Token::EndTag(tag))) => (tag.name, None),
            _ => return,
        };
        let attribute = |key: &str| {
            let value = attributes.as_ref().and_then(|all| all.get(key.as_bytes()));
            value.map(|it| String::from_utf8_lossy(it).into_owned()).unwrap_or_default()
        };
        let is_start = attributes.is_some();
        let is_wrapped = self.is_html && ["a", "p", "li", "div"].iter().any(|name| self.closed.contains(*name));
        match &*String::from_utf8_lossy(&name) {
            "img" if is_start && (!is_wrapped || self.removed_images.is_some()) => {
                self.start_tag_link(range, attribute("src"), true);
                self.text.push_str(&one_line(&attribute("alt")).replace('[', "(").replace(']', ")").replace('\\', ""));
                self.write_link(out);
            }
            name if self.is_html || !self.closed.contains(name) => {}
            "a" if is_start => self.start_tag_link(range, attribute("href"), false),
            "a" => {
                self.replace(range, "");
                self.write_link(out);
            }
            "b" | "strong" => self.replace(range, "**"),
            "s" | "del" | "strike" => self.replace(range, "~~"),
            "code" => self.replace(range, "`"),
            // Raised cents must not turn $19 into $1999.
            "sup" if is_start && self.is_within_number(&range) => self.replace(range, "^"),
            name if PLAIN_TAGS.split(' ').any(|plain| plain == name) => self.replace(range, ""),
            _ => {}
        }
    }

    fn start_tag_link(&mut self, tag: Range<usize>, url: String, is_image: bool) {
        self.replace(tag, "");
        self.links.push(Link { start: self.text.len(), url, kind: LinkType::Reference, is_image });
    }

    fn end_link(&mut self, mut end: usize, out: &mut Collector) {
        let Some(link) = self.links.last() else { return };
        if link.kind == LinkType::CollapsedUnknown && self.source[end..].starts_with("[]") {
            end += "[]".len();
        }
        self.replace(self.read..end, "");
        self.write_link(out);
    }

    /// Completes the innermost link or image, whose label is at the end of the text.
    fn write_link(&mut self, out: &mut Collector) {
        let Some(Link { start, url, kind, is_image }) = self.links.pop() else { return };
        if let Some(descriptions) = &mut self.removed_images
            && (is_image || self.text[start..].trim().is_empty())
        {
            return descriptions.extend(Some(self.text.split_off(start)).filter(|_| is_image));
        }
        // An image within a link leaves only its description.
        if !self.links.is_empty() || kind == LinkType::Email {
            return;
        }
        let label = self.text.split_off(start);
        if is_image && url.strip_prefix(IMAGE_SCHEME).is_some_and(is_image_id) {
            return self.text.push_str(&format!("![{label}]({url})"));
        }
        let is_ready = is_safe_url(&url) && !url.contains(' ') && matches!(kind, LinkType::Inline | LinkType::Autolink);
        let url = if is_ready { Some(url) } else { links::resolve(&out.options.base_url.clone(), &url, out) };
        self.text.push_str(&match url {
            Some(url) if label.is_empty() || kind == LinkType::Autolink => url,
            Some(url) => format!("[{label}]({url})"),
            None if is_image => String::new(),
            None => label,
        });
    }

    /// Copies the source up to the range, and writes `text` instead of the range.
    fn replace(&mut self, range: Range<usize>, text: &str) {
        self.text.extend([self.source.get(self.copied..range.start).unwrap_or_default(), text]);
        self.copied = self.copied.max(range.end);
    }

    fn is_within_number(&self, range: &Range<usize>) -> bool {
        self.source[..range.start].ends_with(char::is_numeric)
            && self.source[range.end..].starts_with(|c: char| c.is_numeric() || matches!(c, '-' | '−'))
    }

    /// The marks in `2*3*4` are text.
    fn is_whole_words(&self, range: &Range<usize>) -> bool {
        let is_word = |c: char| c.is_alphanumeric();
        !self.source[..range.start].ends_with(is_word) && !self.source[range.end..].starts_with(is_word)
    }

    /// A single word, such as `__init__`, is more often a name than bold.
    fn is_bold(&self, range: &Range<usize>) -> bool {
        self.source[range.clone()].bytes().take(WORD_BYTES_MAX).any(|byte| byte == b' ')
    }
}
