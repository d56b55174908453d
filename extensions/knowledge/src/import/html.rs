//! Splits HTML into the parts of a document, without scripts and navigation, and converts its formatting to Markdown.
//! Invariant: time is linear in the input, because no tree is built.

mod clutter;
mod page;
mod products;

use super::document::{self, Part, Parts};
use super::table::{Merged, Row, Table};
use super::text::{self, regex};
use super::{Collector, Content, PIECE_BYTES_MAX, Result, check_length, json, links, lists, too_long, typed};
use crate::markdown::to_plain;
use clutter::{Clutter, LinkKind};
use html5gum::{DefaultEmitter, StartTag, Token, Tokenizer};
use page::Outline;
use regex::{Captures, Regex};
use std::borrow::Cow;
use std::collections::HashSet;
use std::sync::LazyLock;

const BLOCKS: &str = "address article aside blockquote caption center dd details div dl fieldset figcaption figure footer \
    form header hr label legend main p section";
/// Columns of a table in which merged cells are tracked.
const COLUMNS_MAX: usize = 256;
/// Maximum nesting depth of lists and tables. Deeper ones are read as plain text.
const DEPTH_MAX: usize = 64;

pub fn has_tags(text: &str) -> bool {
    static TAG: LazyLock<Regex> = LazyLock::new(|| {
        regex("(?i)</(?:p|a|b|i|em|strong|div|span|li|ul|ol|dl|h[1-6]|table|details|script)>|<br ?/?>")
    });
    TAG.is_match(text)
}

/// Converts an answer to Markdown if it contains HTML, as exports of help centers do. Other text stays as it is.
pub fn to_answer(text: &str, out: &mut Collector) -> Result<String> {
    match is_html(text) {
        true if has_blocks(text) => to_markdown(text, out),
        true => {
            let html = escape_placeholders(text).replace('\n', "<br>");
            convert(&html, Writer { is_markdown: true, ..Writer::default() }, out).map(join)
        }
        false => Ok(text.to_owned()),
    }
}

/// Like [`to_answer`], for a cell of a spreadsheet, whose author does not expect Markdown's escapes.
pub fn cell_to_answer(cell: &str, out: &mut Collector) -> Result<String> {
    if is_html(cell) && has_blocks(cell) { to_markdown(cell, out) } else { to_answer(&typed::escape(cell), out) }
}

fn is_html(text: &str) -> bool {
    has_tags(text) && !text.contains('`')
}

fn has_blocks(text: &str) -> bool {
    ["</p>", "</li>", "</div>", "<br"].iter().any(|tag| text.contains(tag))
}

/// Keeps `<your name>` and `a<b` in a text that has a few tags.
fn escape_placeholders(text: &str) -> Cow<'_, str> {
    const OTHERS: &str = "a b br dt em font i img li ol span strong table tbody td th thead tr u ul wbr";
    static START: LazyLock<Regex> = LazyLock::new(|| regex("<([a-zA-Z][a-zA-Z0-9:]*)([^<>]*>)?"));
    static END: LazyLock<Regex> = LazyLock::new(|| regex("</([a-zA-Z0-9:]+)"));
    let closed: HashSet<String> = END.captures_iter(text).map(|found| found[1].to_ascii_lowercase()).collect();
    START.replace_all(text, |found: &Captures<'_>| {
        let name = found[1].to_ascii_lowercase();
        let is_element = closed.contains(&name) || list_contains(BLOCKS, &name) || list_contains(OTHERS, &name);
        let is_tag = found.get(2).is_some_and(|rest| is_element || rest.as_str().contains('='));
        if is_tag { found[0].to_owned() } else { format!("&lt;{}", &found[0][1..]) }
    })
}

/// Removes the HTML from a question or title, if it contains any.
pub fn to_question(text: &str, out: &mut Collector) -> Result<String> {
    Ok(if has_tags(text) { to_plain(&to_answer(text, out)?) } else { text.to_owned() })
}

pub fn to_markdown(html: &str, out: &mut Collector) -> Result<String> {
    convert(html, Writer::default(), out).map(join)
}

/// Returns the parts of a page. Questions in its structured data go directly to the collector.
pub fn parts(html: &str, out: &mut Collector) -> Result<Parts> {
    convert(html, Writer { is_page: true, ..Writer::default() }, out)
}

fn join(parts: impl IntoIterator<Item = (usize, Part)>) -> String {
    let mut markdown = String::new();
    parts.into_iter().for_each(|(_, part)| document::append(&mut markdown, &part));
    markdown.trim().to_owned()
}

fn convert(html: &str, mut writer: Writer, out: &mut Collector) -> Result<Parts> {
    check_tags(html)?;
    let mut emitter = DefaultEmitter::<usize>::new_with_span();
    emitter.naively_switch_states(true);
    let mut position = 0;
    writer.number = 1;
    writer.base.clone_from(&out.options.base_url);
    for Ok(token) in Tokenizer::new_with_emitter(html, emitter) {
        let parts = writer.parts.len();
        match token {
            Token::StartTag(tag) => {
                let passed = html.as_bytes().get(position..tag.span.start).unwrap_or_default();
                writer.number += passed.iter().filter(|byte| **byte == b'\n').count();
                position += passed.len();
                writer.open(&String::from_utf8_lossy(&tag.name), &tag, out)?;
            }
            Token::EndTag(tag) => writer.close(&String::from_utf8_lossy(&tag.name)),
            Token::String(json) if writer.is_structured_data => {
                json::read_structured_data(&String::from_utf8_lossy(&json), &format!("line {}", writer.number), out)?;
            }
            Token::String(text) if writer.hidden.is_none() => writer.write(&String::from_utf8_lossy(&text)),
            Token::String(text) if writer.is_in_page_title() && out.page_title.is_empty() => {
                out.page_title = String::from_utf8_lossy(&text).into_owned();
            }
            _ => {}
        }
        if writer.line.len() > PIECE_BYTES_MAX {
            return Err(too_long(format_args!("the paragraph in line {}, with its links,", writer.number)));
        }
        out.count(0, writer.parts.len().saturating_sub(parts), 0)?;
    }
    writer.end_title();
    writer.end_line();
    while !writer.tables.is_empty() {
        writer.end_table();
    }
    lists::indent(&mut writer.parts);
    if !writer.is_page {
        return Ok(writer.parts);
    }
    writer.clutter.blank_forms(&mut writer.parts);
    if out.options.is_fetched {
        writer.clutter.blank_out(&mut writer.parts);
    }
    Ok(writer.outline.apply(writer.parts, out.options.is_fetched))
}

/// Runs before the tokenizer, which keeps an error for each invalid character of a tag until the tag ends.
fn check_tags(html: &str) -> Result {
    for piece in html.split('>').filter(|piece| piece.len() > PIECE_BYTES_MAX) {
        let is_start = |pair: &[u8]| pair[0] == b'<' && (pair[1].is_ascii_alphabetic() || pair[1] == b'/');
        let start = piece.as_bytes().windows(2).position(is_start);
        check_length(&piece[start.unwrap_or(piece.len())..], "an HTML tag")?;
    }
    Ok(())
}

#[derive(Default)]
struct Writer {
    is_page: bool,
    /// Whether the text between the tags is already Markdown.
    is_markdown: bool,
    parts: Parts,
    /// The current line of the source.
    number: usize,
    line: String,
    has_space: bool,
    starts_superscript: bool,
    /// The marker of a list item that has no text yet.
    marker: String,
    /// The styles whose elements are open, and how many of them the current line has opened.
    styles: Vec<Style>,
    open_styles: usize,
    /// The level of the heading that is being read, or 0 for a question.
    title: Option<usize>,
    /// The element that is being skipped, and how many elements of that name are open.
    hidden: Option<(String, usize)>,
    is_structured_data: bool,
    is_preformatted: bool,
    /// The number of open elements, such as `article`, inside which a header or footer counts as content.
    articles: usize,
    /// For each open list, the number of the last item if it is numbered.
    lists: Vec<Option<usize>>,
    tables: Vec<OpenTable>,
    /// The address of the page, for relative links.
    base: String,
    outline: Outline,
    clutter: Clutter,
}

#[derive(PartialEq)]
enum Style {
    Bold,
    Struck,
    Code,
    Link(String),
}

#[derive(Default)]
struct OpenTable {
    /// The row, column, row span and first part of each cell.
    cells: Vec<(usize, usize, usize, usize)>,
    row: usize,
    next_column: usize,
    /// For each column, the first row that no merged cell covers.
    first_free_row: Vec<usize>,
    has_table: bool,
}

impl Writer {
    fn is_in_page_title(&self) -> bool {
        self.is_page && self.hidden.as_ref().is_some_and(|(name, _)| name == "title")
    }

    fn open(&mut self, name: &str, tag: &StartTag<usize>, out: &mut Collector) -> Result {
        let attribute =
            |key: &str| tag.attributes.get(key.as_bytes()).map(|it| String::from_utf8_lossy(it)).unwrap_or_default();
        self.is_structured_data = self.is_page && name == "script" && attribute("type").contains("ld+json");
        if let Some((hidden, depth)) = &mut self.hidden {
            *depth += usize::from(hidden == name);
            return Ok(());
        }
        if name == "textarea" {
            self.clutter.add_field();
        }
        if page::is_hidden(name, |key| attribute(key).into_owned(), self.is_page && self.articles == 0) {
            self.hidden = (!tag.self_closing).then(|| (name.to_owned(), 1));
            return Ok(());
        }
        self.articles += usize::from(matches!(name, "main" | "article" | "section" | "details"));
        if name == "main" {
            self.end_paragraph();
        }
        if name == "a" {
            self.clutter.link = LinkKind::of(&attribute("href"), &self.base);
        }
        self.outline.open(name, self.parts.len());
        match name {
            "h1" | "h2" | "h3" | "h4" | "h5" | "h6" | "summary" | "dt" if self.title.is_none() || name == "dt" => {
                self.end_title();
                self.end_line();
                self.title = Some(name[1..].parse().unwrap_or(0));
            }
            "dd" | "td" | "th" | "tr" | "table" if self.title.is_some() => {
                self.end_title();
                return self.open(name, tag, out);
            }
            _ if self.title.is_some() => self.has_space |= name == "br" || list_contains(BLOCKS, name),
            "base" if self.base.is_empty() => self.base = attribute("href").into(),
            "base" => self.base = links::resolve(&self.base, &attribute("href"), out).unwrap_or(self.base.clone()),
            "meta" if page::is_noindex(&attribute("name"), &attribute("content")) => {
                if out.options.is_fetched && !out.options.ignores_noindex {
                    out.content = Content::Unindexed;
                }
            }
            "link" if attribute("rel") == "canonical" && self.base.is_empty() => self.base = attribute("href").into(),
            "b" | "strong" => self.start_style(Style::Bold),
            "s" | "del" | "strike" => self.start_style(Style::Struck),
            "sup" => self.starts_superscript = true,
            "code" | "kbd" => self.start_style(Style::Code),
            "a" => {
                if let Some(url) = links::resolve(&self.base, &attribute("href"), out) {
                    self.start_style(Style::Link(url));
                }
            }
            "img" if attribute("alt").trim().is_empty() && !attribute("src").is_empty() => out.dropped_links += 1,
            "img" => {
                if let Some(url) = links::resolve(&self.base, &attribute("src"), out).filter(|_| self.styles.is_empty())
                {
                    self.start_style(Style::Link(url));
                    let link = self.clutter.link.replace(LinkKind::Image);
                    self.write(&attribute("alt"));
                    self.clutter.link = link;
                    self.end_style(|_| true);
                }
            }
            "td" | "th" => {
                let span = |key| attribute(key).parse().unwrap_or(1_u16).max(1).into();
                out.count(0, 1, 0)?;
                self.start_cell(span("rowspan"), span("colspan"));
            }
            "ol" => {
                self.open_block(name);
                if let Some(Some(last)) = self.lists.last_mut() {
                    *last = attribute("start").parse::<u16>().map_or(0, |start| start.saturating_sub(1).into());
                }
            }
            _ => self.open_block(name),
        }
        self.clutter.open(name, |key| attribute(key).into_owned(), self.parts.len());
        Ok(())
    }

    fn open_block(&mut self, name: &str) {
        match name {
            "br" if self.line.is_empty() => self.end_paragraph(),
            "br" | "button" => self.end_line(),
            "ul" | "ol" => {
                self.end_line();
                self.lists.extend((self.lists.len() < DEPTH_MAX).then_some((name == "ol").then_some(0)));
            }
            "li" => {
                self.end_line();
                // `lists::indent` corrects the width.
                let indentation = "  ".repeat(self.lists.len().saturating_sub(1));
                self.marker = match self.lists.last_mut() {
                    Some(Some(number)) => {
                        *number += 1;
                        format!("{indentation}{number}. ")
                    }
                    _ => format!("{indentation}- "),
                };
            }
            "pre" if !self.is_preformatted => {
                self.end_paragraph();
                self.is_preformatted = true;
            }
            "table" if self.tables.len() < DEPTH_MAX => {
                self.end_paragraph();
                self.tables.iter_mut().for_each(|outer| outer.has_table = true);
                self.tables.push(OpenTable::default());
            }
            "tr" => {
                self.end_paragraph();
                if let Some(table) = self.tables.last_mut() {
                    (table.row, table.next_column) = (table.row + 1, 0);
                }
            }
            _ if list_contains(BLOCKS, name) => self.end_paragraph(),
            _ => {}
        }
    }

    fn close(&mut self, name: &str) {
        self.is_structured_data = false;
        if let Some((hidden, depth)) = &mut self.hidden {
            *depth -= usize::from(hidden == name);
            self.hidden.take_if(|(_, depth)| *depth == 0);
            return;
        }
        self.articles = self.articles.saturating_sub(matches!(name, "main" | "article" | "section" | "details").into());
        match name {
            "h1" | "h2" | "h3" | "h4" | "h5" | "h6" if self.title != Some(0) => {
                self.end_title();
                self.end_paragraph();
            }
            "summary" | "dt" => self.end_title(),
            "details" | "dl" => {
                self.end_title();
                self.end_line();
                self.parts.push((self.number, Part::End));
            }
            "b" | "strong" => self.end_style(|style| *style == Style::Bold),
            "s" | "del" | "strike" => self.end_style(|style| *style == Style::Struck),
            "code" | "kbd" => self.end_style(|style| *style == Style::Code),
            "a" => self.end_style(|style| matches!(style, Style::Link(_))),
            _ if self.title.is_some() => self.has_space |= list_contains(BLOCKS, name),
            // A button is a control, unless it opens the answer to a question.
            "button" if text::ends_with_question_mark(text::without_icons(&self.line.replace("**", ""))) => {
                self.close_styles(0);
                (self.line, self.title) = (self.line.replace("**", ""), Some(6));
                self.end_title();
            }
            "button" if !text::is_question(self.line.trim_matches('*')) => {
                (self.line, self.open_styles) = (String::new(), 0)
            }
            "li" | "button" => {
                self.end_line();
                self.marker.clear();
            }
            "ul" | "ol" => {
                self.lists.pop();
                self.end_paragraph();
            }
            "pre" if self.is_preformatted => {
                let code = format!("```\n{}\n```", std::mem::take(&mut self.line).trim_matches('\n'));
                self.parts.push((self.number, Part::Code(code)));
                self.is_preformatted = false;
            }
            "table" => self.end_table(),
            _ if list_contains(BLOCKS, name) => self.end_paragraph(),
            _ => {}
        }
        self.outline.close(name, self.parts.len());
        self.clutter.close(name, self.parts.len());
    }

    fn write(&mut self, text: &str) {
        if self.is_preformatted {
            return self.line.push_str(text);
        }
        for c in text.chars() {
            if c.is_whitespace() {
                self.has_space = true;
                continue;
            }
            self.clutter.add_char(c, self.line.is_empty());
            if std::mem::take(&mut self.has_space) && !self.line.is_empty() {
                self.line.push(' ');
            }
            // Raised cents must not turn $19 into $1999.
            let starts_number = c.is_numeric() || matches!(c, '-' | '−');
            if std::mem::take(&mut self.starts_superscript) && starts_number && self.line.ends_with(char::is_numeric) {
                self.line.push('^');
            }
            // Styles open at the first character, because Markdown allows no space after `**`.
            for style in self.styles.iter().skip(self.open_styles).filter(|_| self.title.is_none()) {
                self.line.push_str(style.marks().0);
                self.open_styles += 1;
            }
            if "\\`*[]".contains(c) && !self.is_markdown && !self.styles.contains(&Style::Code) {
                self.line.push('\\');
            }
            self.line.push(c);
        }
    }

    fn start_style(&mut self, style: Style) {
        let is_redundant = |open: &Style| *open == Style::Code || open.marks().0 == style.marks().0;
        if !self.is_preformatted && !self.styles.iter().any(is_redundant) {
            self.styles.push(style);
        }
    }

    fn end_style(&mut self, is_ended: impl Fn(&Style) -> bool) {
        if let Some(at) = self.styles.iter().position(is_ended) {
            self.close_styles(at);
            self.styles.remove(at);
        }
    }

    fn close_styles(&mut self, from: usize) {
        while self.open_styles > from {
            self.open_styles -= 1;
            self.line.push_str(self.styles[self.open_styles].marks().1);
            if let Style::Link(url) = &self.styles[self.open_styles] {
                self.line.extend([url, ")"]);
            }
        }
    }

    fn end_line(&mut self) {
        if self.is_preformatted {
            return self.line.push('\n');
        }
        if self.is_page && self.tables.is_empty() && self.line.chars().all(text::is_icon) {
            self.line.clear();
        }
        if !self.line.is_empty() {
            self.outline.add_text();
            self.close_styles(0);
            // A link covers one line, so that an unclosed one cannot repeat its address without limit.
            self.styles.retain(|style| !matches!(style, Style::Link(_)));
            if !self.is_markdown && self.line.starts_with('#') && self.line.trim_start_matches('#').starts_with(' ') {
                self.line.insert(0, '\\');
            }
            // Two adjacent bold elements form one.
            let line = std::mem::take(&mut self.marker) + &std::mem::take(&mut self.line).replace("****", "");
            self.clutter.end_line(self.parts.len());
            self.parts.push((self.number, Part::Line(line)));
        }
    }

    fn end_paragraph(&mut self) {
        self.end_line();
        if !matches!(self.parts.last(), None | Some((_, Part::Blank))) && !self.is_preformatted {
            self.parts.push((self.number, Part::Blank));
        }
    }

    fn end_title(&mut self) {
        let Some(level) = self.title.take() else { return };
        // Permalinks and the icons of accordions are often plain characters.
        let line = std::mem::take(&mut self.line);
        let title = text::without_icons(&line);
        self.marker.clear();
        if !title.is_empty() {
            if level == 0 || text::is_question(title) {
                self.outline.add_question(level, &self.parts);
            }
            let part = if level == 0 { Part::Question(title.into()) } else { Part::Heading(level, title.into()) };
            self.clutter.end_line(self.parts.len());
            self.parts.push((self.number, part));
        }
    }

    fn start_cell(&mut self, rows: usize, columns: usize) {
        self.end_paragraph();
        let Some(table) = self.tables.last_mut() else { return };
        let is_free = |column: &usize| table.first_free_row.get(*column).is_none_or(|row| *row <= table.row);
        let column = (table.next_column..).find(is_free).unwrap_or_default();
        table.next_column = column + columns;
        table.first_free_row.resize(table.first_free_row.len().max(table.next_column.min(COLUMNS_MAX)), 0);
        table.first_free_row.iter_mut().skip(column).take(columns).for_each(|row| *row = table.row + rows);
        table.cells.push((table.row, column, rows, self.parts.len()));
    }

    /// Replaces the parts in the cells by a table, unless the table only lays out the page.
    fn end_table(&mut self) {
        self.end_paragraph();
        let Some(OpenTable { cells, has_table: false, .. }) = self.tables.pop() else { return };
        let Some(&(.., start)) = cells.first().filter(|_| cells.iter().any(|cell| cell.1 > 0)) else { return };
        if self.parts.iter().skip(start).any(|(_, part)| matches!(part, Part::Heading(..) | Part::Question(_))) {
            return;
        }
        let mut table = Table { row_name: "line".into(), is_markdown: true, ..Table::default() };
        self.clutter.forget_from(start);
        let mut parts = self.parts.split_off(start.min(self.parts.len())).into_iter().peekable();
        let (mut sources, mut spans) = (Vec::new(), Vec::new());
        for (at, &(row, column, rows, first)) in cells.iter().enumerate() {
            let number = parts.peek().map_or(self.number, |part| part.0);
            let cell = join(parts.by_ref().take(cells.get(at + 1).map_or(usize::MAX, |next| next.3 - first)));
            if !cell.is_empty() && sources.last() != Some(&row) {
                sources.push(row);
                table.rows.push(Row { number, ..Row::default() });
            }
            spans.extend((rows > 1 && !cell.is_empty()).then_some((column, row, row + rows)));
            table.rows.last_mut().into_iter().for_each(|row| row.push(column, &cell));
        }
        let index = |row| sources.partition_point(|source| *source < row);
        table.merged =
            spans.into_iter().map(|(column, from, to)| Merged { column, rows: index(from)..index(to) }).collect();
        self.parts.push((self.number, Part::Table(table.into())));
    }
}

impl Style {
    fn marks(&self) -> (&'static str, &'static str) {
        match self {
            Self::Bold => ("**", "**"),
            Self::Struck => ("~~", "~~"),
            Self::Code => ("`", "`"),
            Self::Link(_) => ("[", "]("),
        }
    }
}

fn list_contains(names: &str, name: &str) -> bool {
    names.split(' ').any(|known| known == name)
}
