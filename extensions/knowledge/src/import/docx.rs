//! Reads a Word document by converting its headings, bold text, lists, tables and links to HTML.
//! Deleted and hidden text is skipped.

use super::document::{Part, Parts, marked_question};
use super::text::{ends_with_question_mark, without_number};
use super::xml::{Node, attribute, check_items, relationships, walk};
use super::zip::Archive;
use super::{Collector, EXPANDED_BYTES_MAX, Result, document, html, too_large, unsupported};
use quick_xml::escape::escape;
use quick_xml::events::BytesStart;
use std::collections::HashMap;
use std::rc::Rc;

pub const BODY: &str = "word/document.xml";
/// Elements that hold tracked deletions, earlier formatting, or a second rendering of a text box.
const SKIPPED: [&str; 6] = ["del", "moveFrom", "pPrChange", "rPrChange", "Fallback", "rt"];
/// The longest bold line that counts as a heading, in bytes.
const BOLD_HEADING_BYTES_MAX: usize = 150;

/// What a paragraph or its style says about its role.
#[derive(Clone, Default)]
struct Format {
    /// The level of a heading, from 1 to 6.
    level: Option<usize>,
    /// The ID of a list, and the depth in it.
    list: Option<String>,
    depth: String,
}

#[derive(Default)]
struct Writer {
    styles: HashMap<String, Format>,
    /// The last number of each numbered list, by its ID and depth. Other lists have bullets.
    numbers: HashMap<(String, String), usize>,
    links: HashMap<String, Rc<str>>,
    html: String,
    paragraph: String,
    format: Format,
    /// The number of open elements in a skipped one.
    skipped: usize,
    is_text: bool,
    is_bold: bool,
    is_hidden: bool,
    is_struck: bool,
    is_raised: bool,
    has_open_bold: bool,
    /// The number of references to footnotes and endnotes.
    notes: usize,
}

pub fn read(mut archive: Archive<'_>, stem: &str, out: &mut Collector) -> Result {
    let mut writer = Writer {
        styles: styles(&archive.read("word/styles.xml")?)?,
        numbers: numbered_lists(&archive.read("word/numbering.xml")?)?,
        links: relationships(&mut archive, BODY)?,
        ..Writer::default()
    };
    walk(&archive.read(BODY)?, |node| {
        writer.add(node);
        let is_too_large = writer.html.len() + writer.paragraph.len() > EXPANDED_BYTES_MAX;
        if is_too_large { Err(too_large(EXPANDED_BYTES_MAX >> 20, "MiB of text")) } else { Ok(()) }
    })?;
    if writer.notes > 0 {
        out.warn("", format_args!("footnotes and endnotes that were left out: {}", writer.notes));
    }
    out.unit = Some("paragraph");
    let mut parts = html::parts(&writer.html, out)?;
    if parts.is_empty() {
        return Err(unsupported("Word files without text", "run text recognition (OCR) on scanned pages"));
    }
    infer_headings(&mut parts);
    document::read(parts, stem, out)
}

/// Turns bold lines into headings, if the document has at most one heading and no marked questions.
fn infer_headings(parts: &mut Parts) {
    let is_question = |line: &str| {
        marked_question(&line.replace("**", "")).is_some()
            || line.strip_suffix("**").is_some_and(ends_with_question_mark)
    };
    if parts.iter().filter(|(_, part)| matches!(part, Part::Heading(..))).count() > 1
        || parts.iter().any(|(_, part)| matches!(part, Part::Line(line) if is_question(line)))
    {
        return;
    }
    let mut filled = parts.iter_mut().map(|(_, part)| part).filter(|part| !matches!(part, Part::Blank)).peekable();
    let mut follows_title = false;
    while let Some(part) = filled.next() {
        let title = bold_title(part);
        let is_first = !std::mem::replace(&mut follows_title, title.is_some());
        // A heading without a body would be dropped, so such a line stays text.
        let has_body = filled.peek().is_some_and(|next| !matches!(next, Part::Heading(..)));
        if let Some(title) = title.filter(|_| is_first && has_body) {
            *part = Part::Heading(6, title);
        }
    }
}

/// Returns the text of a short line that is bold, apart from its number, and is not a sentence.
fn bold_title(part: &Part) -> Option<String> {
    let Part::Line(line) = part else { return None };
    let title = without_number(line).strip_prefix("**")?.strip_suffix("**")?;
    let is_sentence = title.ends_with(['.', ':', '!', '。', '：', '！']);
    (title.len() <= BOLD_HEADING_BYTES_MAX && !is_sentence && !title.contains("**")).then(|| title.to_owned())
}

impl Writer {
    fn add(&mut self, node: Node<'_>) {
        match node {
            Node::Open(name, _) if self.skipped > 0 || SKIPPED.contains(&name) => self.skipped += 1,
            Node::Close(_) if self.skipped > 0 => self.skipped -= 1,
            Node::Open(name, tag) => self.open(name, tag),
            Node::Text(text) if self.is_text && !self.is_hidden => {
                if std::mem::replace(&mut self.has_open_bold, self.is_bold) != self.is_bold {
                    self.paragraph.push_str(if self.is_bold { "<b>" } else { "</b>" });
                }
                self.write(text);
            }
            Node::Close("t") => self.is_text = false,
            Node::Close("hyperlink") => self.paragraph.push_str("</a>"),
            Node::Close("p") => self.end_paragraph(),
            Node::Close("tbl") => self.html.push_str("</table>"),
            _ => {}
        }
    }

    fn write(&mut self, text: &str) {
        // Word splits a text into several runs, which get one pair of marks.
        let styles = [(self.is_struck, "<s>", "</s>"), (self.is_raised, "<sup>", "</sup>")];
        let styles = styles.into_iter().filter(|(is_on, ..)| *is_on);
        for (_, start, end) in styles.clone() {
            match self.paragraph.strip_suffix(end).map(str::len) {
                Some(length) => self.paragraph.truncate(length),
                None => self.paragraph.push_str(start),
            }
        }
        self.paragraph.push_str(&escape(text));
        self.paragraph.extend(styles.rev().map(|(_, _, end)| end));
    }

    fn open(&mut self, name: &str, tag: &BytesStart<'_>) {
        let is_on = || !matches!(&*attribute(tag, "val"), "0" | "false" | "off");
        match name {
            // A text box has paragraphs within a paragraph.
            "p" if !self.paragraph.is_empty() => self.end_paragraph(),
            "pStyle" => self.format = self.styles.get(&attribute(tag, "val")).cloned().unwrap_or_default(),
            "r" => (self.is_bold, self.is_hidden, self.is_struck, self.is_raised) = (false, false, false, false),
            "b" => self.is_bold = is_on(),
            "rStyle" => self.is_bold |= attribute(tag, "val") == "Strong",
            "vanish" => self.is_hidden = is_on(),
            "strike" | "dstrike" => self.is_struck |= is_on(),
            "vertAlign" => self.is_raised = attribute(tag, "val") == "superscript",
            "footnoteReference" | "endnoteReference" => self.notes += 1,
            "t" => self.is_text = true,
            "tab" => self.paragraph.push(' '),
            "noBreakHyphen" => self.paragraph.push('-'),
            "br" | "cr" => self.paragraph.push_str("<br>"),
            "hyperlink" => {
                if let Some(url) = self.links.get(&attribute(tag, "id")) {
                    self.paragraph.push_str(&format!("<a href=\"{}\">", escape(&**url)));
                }
            }
            "tbl" => self.html.push_str("<table>"),
            "tr" => self.html.push_str("<tr>"),
            "tc" => self.html.push_str("<td>"),
            _ => self.format.add(name, tag),
        }
    }

    fn end_paragraph(&mut self) {
        let (mut text, format) = (std::mem::take(&mut self.paragraph), std::mem::take(&mut self.format));
        text.push_str(if std::mem::take(&mut self.has_open_bold) { "</b>" } else { "" });
        let html = match format {
            _ if text.trim().is_empty() => "<p></p>".to_owned(),
            Format { level: Some(level), .. } => format!("<h{level}>{text}</h{level}>"),
            Format { list: Some(list), depth, .. } => match self.numbers.get_mut(&(list, depth)) {
                Some(number) => {
                    *number += 1;
                    format!("<span>{number}. {text}</span><br>")
                }
                None => format!("<span>- {text}</span><br>"),
            },
            _ => format!("<p>{text}</p>"),
        };
        self.html.extend([html.as_str(), "\n"]);
    }
}

impl Format {
    fn add(&mut self, name: &str, tag: &BytesStart<'_>) {
        match name {
            // Level 9 is body text.
            "outlineLvl" => {
                self.level = attribute(tag, "val").parse::<usize>().ok().filter(|it| *it < 9).map(heading_level)
            }
            "numId" => self.list = Some(attribute(tag, "val")).filter(|id| id != "0"),
            "ilvl" => self.depth = depth(attribute(tag, "val")),
            _ => {}
        }
    }
}

fn heading_level(outline_level: usize) -> usize {
    outline_level.min(5) + 1
}

/// The top depth is often omitted, so it is always empty.
fn depth(value: String) -> String {
    if value == "0" { String::new() } else { value }
}

/// Returns the styles by ID. Word translates the IDs of built-in styles, but not their names.
fn styles(xml: &str) -> Result<HashMap<String, Format>> {
    let (mut styles, mut id, mut format) = (HashMap::<String, Format>::new(), String::new(), Format::default());
    walk(xml, |node| {
        match node {
            Node::Open("style", tag) => (id, format) = (attribute(tag, "styleId"), Format::default()),
            Node::Open("name", tag) => {
                let name = attribute(tag, "val").to_lowercase();
                let number = if name == "title" { Some("1") } else { name.strip_prefix("heading ") };
                format.level = number.and_then(|it| it.parse::<usize>().ok()?.checked_sub(1)).map(heading_level);
            }
            Node::Open("basedOn", tag) => {
                format.level = format.level.or_else(|| styles.get(&attribute(tag, "val"))?.level)
            }
            Node::Open(name, tag) => format.add(name, tag),
            Node::Close("style") => drop(styles.insert(std::mem::take(&mut id), std::mem::take(&mut format))),
            _ => {}
        }
        check_items(styles.len())
    })?;
    Ok(styles)
}

fn numbered_lists(xml: &str) -> Result<HashMap<(String, String), usize>> {
    let (mut definitions, mut lists) = (HashMap::<String, Vec<String>>::new(), HashMap::new());
    let (mut id, mut level) = (String::new(), String::new());
    walk(xml, |node| {
        match node {
            Node::Open("abstractNum", tag) => id = attribute(tag, "abstractNumId"),
            Node::Open("num", tag) => id = attribute(tag, "numId"),
            Node::Open("lvl", tag) => level = depth(attribute(tag, "ilvl")),
            Node::Open("numFmt", tag) if !matches!(&*attribute(tag, "val"), "bullet" | "none") => {
                definitions.entry(id.clone()).or_default().push(level.clone());
            }
            Node::Open("abstractNumId", tag) => {
                // A list has nine levels.
                let levels = definitions.get(&attribute(tag, "val")).into_iter().flatten().take(9);
                lists.extend(levels.map(|level| ((id.clone(), level.clone()), 0)));
            }
            _ => {}
        }
        check_items(definitions.len() + lists.len())
    })?;
    Ok(lists)
}
