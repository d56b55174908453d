//! Reduces an article to the Markdown of chat messages, which every channel can show.

use super::outline::{Outline, Piece, Target};
use super::{link, path_segment, tables};
use crate::Entry;
use pulldown_cmark::{Event, Tag, TagEnd};
use std::borrow::Cow;
use std::ops::Range;

/// A longer text is shortened, so that it fits in a message together with its link.
const TEXT_BYTES_MAX: usize = 15_000;
/// How much an answer may grow because column names are repeated in each row. Further tables name them once.
const LABEL_BYTES_MAX: usize = 2_000;
/// Replaces an answer that has only images without a description.
const EMPTY_TEXT: &str = "[Image]";
/// Marks the place of an image without a description, until its line is removed.
const NO_DESCRIPTION: &str = "\0";

/// The text that is sent for an entry. If it was reduced from a public article, it ends with a link to that article.
/// `articles_url` is the start of the help center's article URLs, ending in a slash.
pub fn chat_text<'a>(name: &str, entry: &'a Entry, articles_url: Option<&str>) -> Cow<'a, str> {
    match (to_chat(&entry.answer), articles_url.filter(|_| entry.is_article())) {
        (Cow::Owned(text), Some(url)) => {
            format!("{text}\n\n{}", link(name, &[url, &path_segment(name)].concat())).into()
        }
        (text, _) => text,
    }
}

/// Turns headings into bold lines, tables into lists, and images into their description. Any other answer is borrowed.
pub fn to_chat(answer: &str) -> Cow<'_, str> {
    let source = &*tables::separate(answer);
    let Some(outline) = Outline::of(source).filter(|outline| outline.needs_chat_text) else { return answer.into() };
    let mut text = String::new();
    let mut copied = 0;
    let mut label_room = LABEL_BYTES_MAX;
    let mut pieces = outline.pieces.iter();
    while let Some(piece) = pieces.next() {
        let (range, replacement) = match piece {
            Piece::Markup(Event::Start(Tag::Heading { .. }), range) => (range, heading(&outline, &mut pieces)),
            Piece::Markup(Event::Start(Tag::Table(_)), range) => {
                (range, list(&rows(&outline, &mut pieces), &mut label_room))
            }
            _ => continue,
        };
        text.extend([marked(&outline, copied..range.start), replacement]);
        copied = range.start + source[range.clone()].trim_end().len();
    }
    text.push_str(&marked(&outline, copied..source.len()));
    match without_marks(&text).trim() {
        "" => EMPTY_TEXT.to_owned().into(),
        text if text.len() > TEXT_BYTES_MAX => format!("{}…", &text[..text.floor_char_boundary(TEXT_BYTES_MAX)]).into(),
        text => text.to_owned().into(),
    }
}

/// Removes the marks of images without a description, and the lines that have nothing else.
fn without_marks(text: &str) -> String {
    let mut result = String::new();
    let mut is_after_blank = true;
    let mut skips_blank = false;
    for line in text.split_inclusive('\n') {
        // A link needs a label.
        let rest = line.replace("[\0](", "[Image](").replace(NO_DESCRIPTION, "");
        let is_blank = rest.trim().is_empty();
        if line.contains(NO_DESCRIPTION) && matches!(rest.trim(), "" | "-" | "*" | ">") {
            skips_blank = is_after_blank;
        } else if !(std::mem::take(&mut skips_blank) && is_blank) {
            result.push_str(&rest);
            is_after_blank = is_blank;
        }
    }
    result
}

fn plain(outline: &Outline<'_>, range: Range<usize>) -> String {
    without_marks(&marked(outline, range))
}

fn marked(outline: &Outline<'_>, range: Range<usize>) -> String {
    outline.text(range, |image| match &image.target {
        Target::Upload(_) if image.description.trim().is_empty() => NO_DESCRIPTION.to_owned(),
        Target::Upload(_) => image.description.clone(),
        Target::Web(url) => link(&image.description, url),
    })
}

fn heading(outline: &Outline<'_>, pieces: &mut std::slice::Iter<'_, Piece<'_>>) -> String {
    let content = pieces.take_while(|piece| !matches!(piece, Piece::Markup(Event::End(_), _)));
    let lines = content.filter_map(|piece| match piece {
        Piece::Line(range) => Some(plain(outline, range.clone())),
        _ => None,
    });
    match lines.collect::<Vec<_>>().join(" ").replace("**", "").trim() {
        "" => String::new(),
        title => format!("**{title}**"),
    }
}

/// Reads the cells up to the end of a table. The first row is its header.
fn rows(outline: &Outline<'_>, pieces: &mut std::slice::Iter<'_, Piece<'_>>) -> Vec<Vec<String>> {
    let mut rows = Vec::new();
    let mut row = Vec::new();
    let mut cell = String::new();
    for piece in pieces {
        match piece {
            Piece::Line(range) => cell = plain(outline, range.clone()).trim().replace("\\|", "|"),
            Piece::Markup(Event::End(TagEnd::TableCell), _) => row.push(std::mem::take(&mut cell)),
            Piece::Markup(Event::End(TagEnd::TableHead | TagEnd::TableRow), _) => rows.push(std::mem::take(&mut row)),
            Piece::Markup(Event::End(TagEnd::Table), _) => break,
            _ => {}
        }
    }
    rows
}

/// One item for each row, such as `- Zone: EU; Days: 2`.
fn list(rows: &[Vec<String>], label_room: &mut usize) -> String {
    let Some((header, body)) = rows.split_first() else { return String::new() };
    let label_bytes = header.iter().map(|name| name.len() + ": ".len()).sum::<usize>() * body.len();
    let items: Vec<String> = match label_room.checked_sub(label_bytes).filter(|_| !body.is_empty()) {
        Some(room) => {
            *label_room = room;
            body.iter().map(|row| labeled(header, row)).collect()
        }
        None => rows.iter().map(|row| row.join(" | ")).collect(),
    };
    items.iter().filter(|item| !item.is_empty()).map(|item| format!("- {item}")).collect::<Vec<_>>().join("\n")
}

fn labeled(header: &[String], row: &[String]) -> String {
    let cells = header.iter().zip(row).filter(|(_, cell)| !cell.is_empty());
    let cells = cells.map(|(name, cell)| match name.trim_end_matches([':', '：']) {
        "" => cell.clone(),
        name => format!("{name}: {cell}"),
    });
    cells.collect::<Vec<_>>().join("; ")
}
