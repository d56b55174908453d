//! Parses an answer into blocks, lines and images.
//! Invariant: a line is a range of the source, so its text is never interpreted here.

use super::{IMAGE_SCHEME, is_image_id};
use crate::markdown::is_safe_url;
use pulldown_cmark::{CodeBlockKind, Event, Options, Parser, Tag, TagEnd};
use std::ops::Range;

/// An answer with deeper blocks or more elements is treated as plain, because its HTML would be slow to sanitize.
const DEPTH_MAX: usize = 16;
const PIECES_MAX: usize = 20_000;

pub struct Outline<'a> {
    pub source: &'a str,
    pub pieces: Vec<Piece<'a>>,
    /// In the order of the source.
    pub images: Vec<Image>,
    /// Whether it has a heading, a table or an image, which chat cannot show.
    pub needs_chat_text: bool,
}

pub enum Piece<'a> {
    /// The start or end of a block, a line break, or the text of a code block.
    Markup(Event<'a>, Range<usize>),
    Line(Range<usize>),
    /// HTML, an indented block or a link definition. It is shown like a chat message.
    Text(Range<usize>),
}

pub struct Image {
    range: Range<usize>,
    pub description: String,
    pub target: Target,
}

pub enum Target {
    Upload(String),
    /// The URL of an image on another server. Pages do not load it, so it becomes a link.
    Web(String),
}

impl<'a> Outline<'a> {
    /// Returns `None` unless the answer has a heading, a table, an image or a nested list.
    pub fn of(source: &'a str) -> Option<Outline<'a>> {
        if !source.contains(['#', '|']) && !["![", "\n ", "\n\t"].iter().any(|mark| source.contains(mark)) {
            return None;
        }
        let mut outline = Outline { source, pieces: Vec::new(), images: Vec::new(), needs_chat_text: false };
        let mut events = Parser::new_ext(source, Options::ENABLE_TABLES).into_offset_iter();
        let mut depth = 0;
        let mut block_end = 0;
        let mut has_nested_list = false;
        while let Some((event, range)) = events.next() {
            if depth == 0 {
                outline.push_text(block_end..range.start);
                block_end = range.end;
            }
            match event {
                Event::Start(Tag::Image { ref dest_url, .. }) if Target::of(dest_url).is_some() => {
                    let description = read_description(&mut events);
                    outline.images.push(Image { range: range.clone(), description, target: Target::of(dest_url)? });
                    outline.extend_line(range);
                }
                Event::Start(Tag::HtmlBlock | Tag::CodeBlock(CodeBlockKind::Indented)) => {
                    events.find(|(event, _)| matches!(event, Event::End(_)));
                    outline.push_text(range);
                }
                Event::Start(Tag::CodeBlock(_)) => {
                    outline.pieces.push(Piece::Markup(event, range));
                    let code = events.by_ref().take_while(|(event, _)| !matches!(event, Event::End(_)));
                    outline.pieces.extend(code.map(|(event, range)| Piece::Markup(event, range)));
                    outline.pieces.push(Piece::Markup(Event::End(TagEnd::CodeBlock), 0..0));
                }
                Event::Start(ref tag) if is_inline(tag.to_end()) => outline.extend_line(range.start..range.start),
                Event::End(tag) if is_inline(tag) => outline.extend_line(range.end..range.end),
                Event::Start(ref tag) => {
                    has_nested_list |= depth > 0 && matches!(tag, Tag::List(_)) && starts_line(source, range.start);
                    outline.needs_chat_text |=
                        matches!(tag, Tag::Table(_)) || depth == 0 && is_marked_heading(tag, &source[range.clone()]);
                    depth += 1;
                    outline.pieces.push(Piece::Markup(event, range));
                }
                Event::End(_) => {
                    depth -= 1;
                    outline.pieces.push(Piece::Markup(event, range));
                }
                Event::Rule => outline.pieces.push(Piece::Markup(event, range)),
                Event::SoftBreak | Event::HardBreak => {
                    if source[range.clone()].starts_with('\\') {
                        outline.extend_line(range.start..range.start + 1);
                    }
                    outline.pieces.push(Piece::Markup(Event::HardBreak, range));
                }
                _ => outline.extend_line(range),
            }
            if depth > DEPTH_MAX || outline.pieces.len() > PIECES_MAX {
                return None;
            }
        }
        outline.push_text(block_end..source.len());
        outline.needs_chat_text |= !outline.images.is_empty();
        (outline.needs_chat_text || has_nested_list).then_some(outline)
    }

    /// The source of a range, with each image replaced.
    pub fn text(&self, range: Range<usize>, mut replace: impl FnMut(&Image) -> String) -> String {
        let mut text = String::new();
        let mut copied = range.start;
        let first = self.images.partition_point(|image| image.range.start < range.start);
        for image in self.images[first..].iter().take_while(|image| image.range.end <= range.end) {
            text.extend([&self.source[copied..image.range.start], &replace(image)]);
            copied = image.range.end;
        }
        text + self.source.get(copied..range.end).unwrap_or_default()
    }

    fn extend_line(&mut self, range: Range<usize>) {
        match self.pieces.last_mut() {
            Some(Piece::Line(line)) => line.end = line.end.max(range.end),
            // The range of an escaped character starts after its backslash.
            _ if self.source[..range.start].ends_with('\\') => {
                self.pieces.push(Piece::Line(range.start - 1..range.end))
            }
            _ => self.pieces.push(Piece::Line(range)),
        }
    }

    fn push_text(&mut self, range: Range<usize>) {
        // The range of a paragraph that starts with an escaped character can leave out the backslash.
        if self.source.get(range.clone()).is_some_and(|text| !matches!(text.trim(), "" | "\\")) {
            self.pieces.push(Piece::Text(range));
        }
    }
}

impl Target {
    fn of(url: &str) -> Option<Target> {
        match url.strip_prefix(IMAGE_SCHEME) {
            Some(id) => is_image_id(id).then(|| Target::Upload(id.to_owned())),
            None => is_safe_url(url).then(|| Target::Web(url.replace(' ', "%20"))),
        }
    }
}

fn is_inline(tag: TagEnd) -> bool {
    matches!(tag, TagEnd::Emphasis | TagEnd::Strong | TagEnd::Link | TagEnd::Image)
}

/// A list that starts within a line, as in `- 1. May`, is usually text.
fn starts_line(source: &str, at: usize) -> bool {
    source[..at].trim_end_matches([' ', '\t']).ends_with('\n') || source[at..].starts_with('\n')
}

/// A line of dashes below a text, or a single `#`, is common in plain answers.
fn is_marked_heading(tag: &Tag<'_>, source: &str) -> bool {
    let source = source.trim();
    matches!(tag, Tag::Heading { .. }) && !source.contains('\n') && !source.trim_matches(['#', ' ']).is_empty()
}

/// Reads the events up to the end of an image.
fn read_description<'a>(events: &mut impl Iterator<Item = (Event<'a>, Range<usize>)>) -> String {
    let mut description = String::new();
    let mut depth = 0;
    for (event, _) in events {
        match event {
            Event::Start(_) => depth += 1,
            Event::End(_) if depth == 0 => break,
            Event::End(_) => depth -= 1,
            Event::Text(text) | Event::Code(text) | Event::InlineHtml(text) => description.push_str(&text),
            _ => description.push(' '),
        }
    }
    description.replace(char::is_control, " ")
}
