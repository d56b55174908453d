//! Splits Markdown or plain text into the parts of a document, and reduces its formatting to that of articles.
//! Blocks are found line by line, because many FAQs are plain text that only resembles Markdown.
//! Invariant: white space at the end of a line changes nothing.

mod code;
mod comments;

use super::document::{Part, Parts, marked_question};
use super::inline::{self, Definitions};
use super::table::{Row, Table};
use super::text::{one_line, quote, regex};
use super::{Collector, Result, check_length, html, lists};
use regex::Regex;
use std::sync::LazyLock;

/// Lines that are searched for the end of the front matter.
const FRONT_MATTER_LINES_MAX: usize = 100;
/// Lines that are searched for the end of an HTML heading.
const HEADING_LINES_MAX: usize = 5;
/// Minimum length of a line that an editor wrapped, in bytes. A shorter line was ended on purpose.
const WRAPPED_BYTES_MIN: usize = 60;

/// Whether the text has a heading, a table or a marked question.
pub fn has_markup(text: &str) -> bool {
    text.lines().filter(|line| !line.is_empty()).take(super::ROWS_MAX).any(|line| {
        heading(line).is_some() || is_table_rule(line) || marked_question(line.trim_start_matches('*')).is_some()
    })
}

/// Whether the line separates the header of a table from its rows.
pub fn is_table_rule(line: &str) -> bool {
    line.contains('|') && line.contains('-') && line.chars().all(|c| "|-:".contains(c) || c.is_whitespace())
}

pub fn parts(text: &str, out: &mut Collector) -> Result<Parts> {
    static SUMMARY: LazyLock<Regex> =
        LazyLock::new(|| regex("(?i)^(?:<details[^>]*>)? *<summary[^>]*>(.*)</summary>(.*)"));
    for (index, line) in text.lines().enumerate() {
        check_length(line, format_args!("line {}", index + 1))?;
    }
    out.keeps_headings = true;
    let text: String = text.lines().flat_map(|line| [line.trim_end(), "\n"]).collect();
    let text = &*comments::remove(&text, out);
    let definitions = Definitions::of(text);
    let simplify = |line: &str, out: &mut Collector| inline::simplify(line, &definitions, out);
    let mut parts = Parts::new();
    let lines = (1..).zip(text.lines()).skip(skip_front_matter(text, out));
    let mut lines = lines.filter(|(_, line)| *line != comments::REMOVED).peekable();
    while let Some((number, line)) = lines.next() {
        let trimmed = line.trim();
        out.count(usize::from(!trimmed.is_empty()), 0, 0)?;
        let is_indented_code = code::starts_indented(&parts, line);
        let mut push = |part| parts.push((number, part));
        if code::fence(line).is_some() {
            parts.extend(code::read_fenced(number, line, lines.by_ref(), out)?);
        } else if is_indented_code {
            parts.extend(code::read_indented(number, line, &mut lines, out)?);
        } else if trimmed.is_empty() || ['-', '*', '_', '='].iter().any(|mark| is_rule(trimmed, *mark)) {
            if !matches!(parts.last(), Some((_, Part::Blank))) {
                parts.push((number, Part::Blank));
            }
        } else if let Some((level, title)) = heading(line) {
            push(Part::Heading(level, inline::title(title, &definitions, out)?));
        } else if line.contains('|')
            && let Some((_, rule)) = lines.next_if(|(_, next)| is_table_rule(next))
        {
            let mut rows = vec![(number, cells(line, &definitions, out)?)];
            while let Some((number, line)) = lines.next_if(|(_, line)| line.contains('|')) {
                rows.push((number, cells(line, &definitions, out)?));
            }
            table_parts(&rows, rule).into_iter().for_each(push);
        } else if let Some(found) = SUMMARY.captures(trimmed) {
            push(Part::Question(html::to_markdown(&found[1], out)?));
            push(Part::Line(simplify(&found[2], out)?));
        } else if let Some(title) = callout(trimmed) {
            push(Part::Line(title));
        } else if is_details_boundary(trimmed) {
            push(Part::End);
        } else if let Some((level, title, used)) = html_heading(trimmed, lines.clone().map(|(_, next)| next)) {
            lines.by_ref().take(used).for_each(drop);
            push(Part::Heading(level, inline::title(&title, &definitions, out)?));
        } else if is_layout(trimmed) || inline::definition(trimmed).is_some() {
            push(Part::Blank);
        } else if matches!(parts.last(), None | Some((_, Part::Blank)))
            && let Some((_, rule)) = lines.next_if(|(_, next)| is_rule(next, '=') || is_rule(next, '-'))
        {
            let level = if rule.contains('=') { 1 } else { 2 };
            parts.push((number, Part::Heading(level, inline::title(trimmed, &definitions, out)?)));
        } else {
            let line = trimmed.strip_prefix("> ").unwrap_or(if trimmed == ">" { "" } else { line.trim_end() });
            let (indentation, line) = line.split_at(line.len() - line.trim_start().len());
            let item =
                line.strip_prefix("+ ").or(line.strip_prefix('•')).map(|item| format!("- {}", item.trim_start()));
            let mut text = item.unwrap_or_else(|| line.to_owned());
            let mut last = line;
            while let Some((_, next)) = lines.next_if(|(_, next)| is_wrapped(last, next.trim())) {
                last = next.trim();
                text.extend([" ", last]);
            }
            if has_break(&text) && lines.peek().is_some_and(|(_, next)| !next.is_empty()) {
                text.pop();
            }
            check_length(&text, format_args!("the paragraph in line {number}"))?;
            parts.push((number, Part::Line([indentation, &simplify(&text, out)?].concat())));
        }
    }
    lists::indent(&mut parts);
    Ok(parts)
}

/// Reads an HTML heading that can span several lines. Returns its level, its content and the further lines that it has.
fn html_heading<'a>(first: &str, rest: impl Iterator<Item = &'a str>) -> Option<(usize, String, usize)> {
    static HEADING: LazyLock<Regex> = LazyLock::new(|| regex(r"(?i)^<h([1-6])(?:\s[^>]*)?>(.*)</h[1-6]>$"));
    if !matches!(first.as_bytes(), [b'<', b'h' | b'H', b'1'..=b'6', ..]) {
        return None;
    }
    let (mut text, mut rest) = (first.to_owned(), rest.take(HEADING_LINES_MAX));
    for used in 0..=HEADING_LINES_MAX {
        if let Some(found) = HEADING.captures(&text) {
            let title = found[2].trim();
            let title = heading(title).map_or(title, |(_, inner)| inner);
            return Some((found[1].parse().ok()?, title.to_owned(), used)).filter(|_| !title.is_empty());
        }
        text.extend([" ", rest.next()?.trim()]);
    }
    None
}

fn is_rule(line: &str, mark: char) -> bool {
    let line = line.trim();
    line.len() >= 3 && line.chars().all(|c| c == mark)
}

/// Whether the line opens or closes a `details` element, and has no text.
fn is_details_boundary(line: &str) -> bool {
    static TAGS: LazyLock<Regex> = LazyLock::new(|| regex(r"^(?:</details>|<details[^<>]*>(?:\s*<[^<>]*>)*)$"));
    TAGS.is_match(line)
}

/// Whether the line has only tags that lay out the page or serve as anchors.
fn is_layout(line: &str) -> bool {
    static TAGS: LazyLock<Regex> =
        LazyLock::new(|| regex(r"(?i)^(?:</?(?:h[1-6]|a|p|div|span|section|center|hr)(?:[\s/][^<>]*)?>\s*)+$"));
    TAGS.is_match(line)
}

/// Whether an editor wrapped a sentence here. Answers keep line breaks, so such lines must be joined.
fn is_wrapped(line: &str, next: &str) -> bool {
    let is_open = |c: char| c.is_ascii() && !".?!:|>\\".contains(c);
    let is_word = |word: &str| word.starts_with(char::is_lowercase) && !word.contains([':', '|', ')', '/']);
    line.len() >= WRAPPED_BYTES_MIN && line.ends_with(is_open) && next.split(' ').next().is_some_and(is_word)
}

/// Reads the start of a callout, such as `> [!WARNING]` or `:::tip Title`, as a bold line. Its end is an empty line.
fn callout(line: &str) -> Option<String> {
    static MARK: LazyLock<Regex> = LazyLock::new(|| {
        regex(r"^(?:> ?\[!([A-Za-z]+)\]|:{3,} ?(note|tip|info|warning|caution|danger|important)\b|:{3,}$)(.*)")
    });
    let found = MARK.captures(line)?;
    let Some(kind) = found.get(1).or(found.get(2)) else { return Some(String::new()) };
    let (initial, rest) = kind.as_str().split_at(1);
    let title = found[3].trim_matches([' ', '[', ']']);
    let separator = if title.is_empty() { "" } else { ": " };
    Some(format!("**{}{}{separator}{title}**", initial.to_uppercase(), rest.to_lowercase()))
}

/// Whether the line ends with the backslash that makes a line break.
fn has_break(line: &str) -> bool {
    (line.len() - line.trim_end_matches('\\').len()) % 2 == 1
}

/// Returns the number of lines of the front matter. Text between two rules can look the same, so it gets a warning.
fn skip_front_matter(text: &str, out: &mut Collector) -> usize {
    let count = front_matter_lines(text);
    if count > 0 {
        let fields = text.lines().take(count - 1).skip(1).collect::<Vec<_>>().join(" ");
        out.warn(&format!("lines 1 to {count}"), format_args!("skipped the front matter {}", quote(&fields)));
    }
    count
}

fn front_matter_lines(text: &str) -> usize {
    let mut lines = text.lines().take(FRONT_MATTER_LINES_MAX);
    let is_field = |line: &str| line.split_once(':').is_some_and(|(key, _)| key.len() > 1 && !key.contains(' '));
    if lines.next() != Some("---") || !lines.next().is_some_and(|it| is_field(it) && marked_question(it).is_none()) {
        return 0;
    }
    lines.position(|line| line == "---").map_or(0, |at| at + 3)
}

fn heading(line: &str) -> Option<(usize, &str)> {
    let line = line.trim();
    let title = line.trim_start_matches('#');
    let level = line.len() - title.len();
    // Chinese authors often omit the space. In English, "#1" and "#hashtag" are not headings.
    let is_separated = title.starts_with(|c: char| c.is_whitespace() || !c.is_ascii() || level > 1);
    let title = title.rsplit_once(" {#").filter(|(_, anchor)| anchor.ends_with('}')).map_or(title, |(title, _)| title);
    let title = title.trim_end_matches('#').strip_suffix(' ').unwrap_or(title).trim();
    ((1..=6).contains(&level) && is_separated && !title.is_empty()).then_some((level, title))
}

fn cells(line: &str, definitions: &Definitions, out: &mut Collector) -> Result<Vec<String>> {
    out.count(1, line.matches('|').count(), 0)?;
    // NUL is a safe placeholder for escaped pipes, because control characters were already removed.
    let line = line.trim().replace("\\|", "\0");
    let line = line.strip_prefix('|').unwrap_or(&line);
    let cells = line.strip_suffix('|').unwrap_or(line).split('|');
    cells.map(|cell| inline::simplify(cell.replace('\0', "|").trim(), definitions, out)).collect()
}

/// A table of questions becomes entries. Any other table stays a table within its answer.
fn table_parts(rows: &[(usize, Vec<String>)], rule: &str) -> Vec<Part> {
    let filled = rows.iter().map(|(number, cells)| Row::new(*number, cells)).filter(|row| !row.cells.is_empty());
    let table = Table { row_name: "line".into(), rows: filled.collect(), is_markdown: true, ..Table::default() };
    if table.has_questions() || table.rows.is_empty() {
        return vec![Part::Table(table.into())];
    }
    // A table is shown only if its header and rule are equally wide, and further cells would be lost.
    let width = rows.iter().map(|(_, cells)| cells.len()).max().unwrap_or_default();
    let line = |cells: &[String], width_min: usize| {
        let cell = |at: usize| cells.get(at).map(|cell| one_line(cell).replace('|', "\\|")).unwrap_or_default();
        Part::Code(format!("| {} |", (0..cells.len().max(width_min)).map(cell).collect::<Vec<_>>().join(" | ")))
    };
    let marks = rule.split('|').map(str::trim).filter(|mark| mark.contains('-')).chain(std::iter::repeat("---"));
    let rule = Part::Code(format!("|{}|", marks.take(width).collect::<Vec<_>>().join("|")));
    let body = rows[1..].iter().map(|(_, cells)| line(cells, 0));
    [Part::Blank, line(&rows[0].1, width), rule].into_iter().chain(body).chain([Part::Blank]).collect()
}
