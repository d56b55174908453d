//! Turns the headings, paragraphs and tables of a document into entries and passages.

use super::collector::{Collector, Draft};
use super::table::Table;
use super::text::{self, is_question, regex, without_number};
use super::{Content, Result};
use crate::Entry;
use crate::markdown::to_plain;
use regex::Regex;
use std::collections::BTreeSet;
use std::sync::LazyLock;

/// The longest ordinary line that counts as a question because it ends with a question mark, in bytes.
const UNMARKED_QUESTION_BYTES_MAX: usize = 300;
const SUBTITLE_BYTES_MAX: usize = 150;
/// Columns of a table in which empty cells are kept.
const ALIGNED_COLUMNS_MAX: usize = 16;
/// The level of a question that is not a heading. Any heading ends its answer.
const NON_HEADING_LEVEL: usize = 7;

/// A part of a document. All text is in the Markdown subset.
pub enum Part {
    Heading(usize, String),
    /// A `summary` or `dt` element.
    Question(String),
    /// The end of the element that contains the answer to a `Question`.
    End,
    /// The end of the element that contains a question and its answer.
    Break,
    Line(String),
    Blank,
    /// A line that is copied unchanged: of a code block, including its fences, or of a Markdown table.
    Code(String),
    Table(Box<Table>),
}

/// Parts with their line numbers.
pub type Parts = Vec<(usize, Part)>;

#[derive(Default)]
struct Section {
    line: usize,
    questions: Vec<String>,
    /// The level of the question's heading. 0 for a passage, and for a question that the author did not mark as one.
    level: usize,
    /// Whether an element delimits the answer, so that headings within it belong to the answer.
    is_enclosed: bool,
    /// The heading that opens a passage.
    heading: Option<String>,
    body: String,
}

struct EmptyHeading {
    line: usize,
    level: usize,
    title: String,
}

struct Reader<'a> {
    /// The name of a passage before the first heading.
    file_stem: &'a str,
    /// The enclosing headings that are not questions, with their levels.
    headings: Vec<(usize, String)>,
    /// The enclosing headings that have nothing below them yet, outermost first.
    empty_headings: Vec<EmptyHeading>,
    section: Section,
    out: &'a mut Collector,
}

pub fn read(parts: Parts, file_stem: &str, out: &mut Collector) -> Result {
    if out.content == Content::Records {
        out.content = Content::Document;
    }
    // Many templates put an article's heading in a header, which is skipped.
    let lacks_title = out.options.is_fetched && !parts.iter().any(|(_, part)| matches!(part, Part::Heading(1, _)));
    let heading = Some(text::one_line(&out.page_title)).filter(|title| lacks_title && !title.is_empty());
    let mut reader = Reader {
        file_stem,
        headings: Vec::new(),
        empty_headings: Vec::new(),
        section: Section { heading, ..Section::default() },
        out,
    };
    let mut follows_question = false;
    let list_questions = list_questions(&parts);
    for (at, (line, part)) in parts.into_iter().enumerate() {
        let questions = (reader.section.line, reader.section.questions.len());
        match part {
            Part::Heading(level, text) => reader.heading(line, level, &text, follows_question)?,
            Part::Question(text) => {
                let text = to_plain(&text);
                reader.question(line, NON_HEADING_LEVEL, marked_question(&text).unwrap_or(&text), follows_question)?;
                reader.section.is_enclosed = true;
            }
            Part::End if reader.section.is_enclosed => reader.start(Section { line, ..Section::default() })?,
            Part::Break if !reader.section.questions.is_empty() => {
                reader.start(Section { line, ..Section::default() })?;
            }
            Part::Line(text) if reader.section.level == 0 && list_questions.binary_search(&at).is_ok() => {
                reader.line(line, &text[2..], follows_question)?;
            }
            Part::Line(text) => reader.line(line, &text, follows_question)?,
            Part::Table(table) if table.has_questions() => {
                reader.start(Section { line, ..Section::default() })?;
                reader.empty_headings.clear();
                table.read(true, reader.out)?;
            }
            part => append(&mut reader.section.body, &part),
        }
        follows_question =
            !reader.section.questions.is_empty() && questions != (reader.section.line, reader.section.questions.len());
    }
    reader.start(Section::default())?;
    reader.close_headings(0);
    Ok(())
}

/// Returns the indexes of the bullets that ask a question and have an answer below, unlike those in a table of
/// contents.
fn list_questions(parts: &Parts) -> Vec<usize> {
    let lines = parts.iter().enumerate().filter_map(|(at, (_, part))| match part {
        Part::Blank => None,
        Part::Line(text) => Some((at, text.starts_with("- ") || text.starts_with("* "), text.as_str())),
        _ => Some((at, false, "")),
    });
    let lines: Vec<_> = [(0, false, "")].into_iter().chain(lines).collect();
    let is_question_bullet =
        |(_, is_bullet, text): (usize, bool, &str)| is_bullet && text::ends_with_question_mark(text);
    let is_answer_line = |(_, is_bullet, text): (usize, bool, &str)| !is_bullet && !text.is_empty();
    lines
        .windows(3)
        .filter(|it| !is_question_bullet(it[0]) && is_question_bullet(it[1]) && is_answer_line(it[2]))
        .map(|it| it[1].0)
        .collect()
}

/// Appends a part to an answer. The subset has no headings or tables, so they become bold lines and lists.
pub fn append(body: &mut String, part: &Part) {
    let blank = |body: &mut String| body.push_str(if body.is_empty() || body.ends_with("\n\n") { "" } else { "\n" });
    match part {
        Part::Line(text) if text.trim().is_empty() => blank(body),
        Part::Line(text) | Part::Code(text) => body.extend([text, "\n"]),
        Part::Blank | Part::End | Part::Break => blank(body),
        Part::Heading(_, text) | Part::Question(text) => {
            blank(body);
            body.extend(["**", &text.replace("**", ""), "**\n"]);
        }
        Part::Table(table) => {
            let columns: BTreeSet<usize> = table.rows.iter().flat_map(|row| &row.cells).map(|cell| cell.0).collect();
            let columns: Vec<usize> = columns.into_iter().take(ALIGNED_COLUMNS_MAX).collect();
            for row in &table.rows {
                let mut cells = Vec::new();
                for (column, cell) in &row.cells {
                    // An empty cell keeps its place, or the next value would seem to belong to its column.
                    cells.resize(cells.len().max(columns.partition_point(|other| other < column)), String::new());
                    cells.push(text::one_line(cell));
                }
                body.extend(["- ", &cells.join(" | "), "\n"]);
            }
            blank(body);
        }
    }
}

/// Returns the text after a marker such as `Q:`, `Q3.` or `问：`.
pub fn marked_question(line: &str) -> Option<&str> {
    static MARKER: LazyLock<Regex> = LazyLock::new(|| {
        regex(
            r"^(?:[-*] )?(?:(?:(?i:q|question)|Ｑ|提?[问問][题題]?) ?[0-9一二三四五六七八九十]* ?[:：]|Q ?[0-9]*[.、)]|【(?:Q|[问問][题題]?)】)\s*",
        )
    });
    let line = without_number(line);
    MARKER.find(line).map(|marker| &line[marker.end()..])
}

/// Returns the line without a marker such as `A:`, `**Answer:**` or `答：`.
pub fn marked_answer(line: &str) -> Option<String> {
    static MARKER: LazyLock<Regex> = LazyLock::new(|| {
        regex(
            r"^\s*(?:[-*] )?(\*\*)?(?:(?:(?i:a|ans|answer)|Ａ|答案?|回答|回[复覆]) ?[0-9]*(\*\*)? ?[:：]|A[0-9]*[.、] |【(?:A|答案?)】)(\*\*)?\s*",
        )
    });
    let found = MARKER.captures(line)?;
    let is_bold_open = found.get(1).is_some() && found.get(2).or(found.get(3)).is_none();
    Some([if is_bold_open { "**" } else { "" }, &line[found.get_match().end()..]].concat())
}

impl Reader<'_> {
    fn heading(&mut self, line: usize, level: usize, markdown: &str, follows_question: bool) -> Result {
        let plain = to_plain(markdown);
        let marked = marked_question(&plain);
        let title = without_number(marked.unwrap_or(&plain));
        let reads_as_question = marked.is_some() || is_question(title);
        let is_nested = self.section.level > 0 && level > self.section.level;
        if !reads_as_question && (is_nested || self.section.is_enclosed) {
            match marked_answer(&format!("{markdown}:")).filter(|_| self.section.body.is_empty()) {
                Some(rest) => append(&mut self.section.body, &Part::Line(rest.trim_end_matches(':').into())),
                None if self.out.keeps_headings => {
                    append(&mut self.section.body, &Part::Blank);
                    append(&mut self.section.body, &Part::Line(format!("{} {markdown}", "#".repeat(level))));
                }
                None => append(&mut self.section.body, &Part::Heading(level, markdown.into())),
            }
            return Ok(());
        }
        if reads_as_question {
            self.question(line, level, title, follows_question && level == self.section.level)?;
        } else {
            self.start(Section { line, heading: Some(title.into()), ..Section::default() })?;
        }
        self.close_headings(level);
        if !reads_as_question {
            self.open_heading(line, level, title);
        }
        Ok(())
    }

    fn open_heading(&mut self, line: usize, level: usize, title: &str) {
        self.headings.push((level, text::shorten(title, crate::NAME_BYTES_MAX)));
        // A website has many headings above forms and lists of links, which are skipped on purpose.
        if self.out.options.is_fetched || title.is_empty() {
            return;
        }
        if title.len() > crate::NAME_BYTES_MAX && !self.is_phrasing(title) {
            let place = self.place(line);
            self.out.warn(&place, format_args!("shortened the heading {}", text::quote(title)));
        }
        self.empty_headings.push(EmptyHeading { line, level, title: title.into() });
    }

    /// Ends the headings of this level and deeper ones, and names those that no entry has.
    fn close_headings(&mut self, level: usize) {
        self.headings.retain(|(outer, _)| *outer < level);
        let open = self.empty_headings.partition_point(|heading| heading.level < level);
        for EmptyHeading { line, title, .. } in self.empty_headings.split_off(open) {
            let place = self.place(line);
            self.out
                .warn(&place, format_args!("skipped the heading {}, which has nothing below it", text::quote(&title)));
        }
    }

    fn is_phrasing(&self, heading: &str) -> bool {
        self.out.options.headings && heading.len() <= crate::QUESTION_BYTES_MAX
    }

    fn place(&self, line: usize) -> String {
        format!("{} {}", self.out.unit.unwrap_or("line"), line.max(1))
    }

    fn line(&mut self, line: usize, markdown: &str, follows_question: bool) -> Result {
        static INLINE_ANSWER: LazyLock<Regex> =
            LazyLock::new(|| regex(r"(?:\s(?:\*\*)?(?:A|Answer)|(?:\*\*)?答案?)[:：]"));
        let inline = INLINE_ANSWER.find(markdown).map_or(markdown.len(), |found| found.start());
        let (head, tail) = markdown.split_at(inline);
        let plain = to_plain(&head[..head.floor_char_boundary(2 * crate::QUESTION_BYTES_MAX)]);
        if let Some(question) = marked_question(&plain) {
            self.question(
                line,
                NON_HEADING_LEVEL,
                question,
                follows_question && self.section.level == NON_HEADING_LEVEL,
            )?;
            append(&mut self.section.body, &Part::Line(marked_answer(tail).unwrap_or_default()));
            return Ok(());
        }
        let Section { questions, level, body, .. } = &mut self.section;
        let is_unanswered = !questions.is_empty() && body.is_empty();
        if is_unanswered && let Some(answer) = marked_answer(markdown) {
            append(body, &Part::Line(answer));
            return Ok(());
        }
        let is_bold = without_number(markdown.trim_start_matches("- ")).starts_with("**") && markdown.ends_with("**");
        let question = without_number(if is_bold { plain.trim_start_matches("- ") } else { &plain });
        let reads_as_question = tail.is_empty()
            && markdown.len() <= UNMARKED_QUESTION_BYTES_MAX
            && (is_bold && is_question(question) || text::ends_with_question_mark(question))
            && !question.starts_with("- ")
            && !question.contains(['。', '！', '!'])
            && !question.contains(". ");
        if is_unanswered && questions.last().is_some_and(String::is_empty) {
            questions.push(question.into());
            append(body, &Part::Line(marked_answer(tail).unwrap_or_default()));
        } else if reads_as_question && *level == 0 {
            self.question(line, 0, question, false)?;
        } else {
            append(body, &Part::Line(markdown.into()));
        }
        Ok(())
    }

    /// Starts an entry, or adds a phrasing to the question on the line before.
    fn question(&mut self, line: usize, level: usize, question: &str, is_phrasing: bool) -> Result {
        if !is_phrasing || !self.section.body.is_empty() {
            self.start(Section { line, level, ..Section::default() })?;
        }
        self.section.questions.push(without_number(question).into());
        Ok(())
    }

    /// Completes the current section and starts the next.
    fn start(&mut self, next: Section) -> Result {
        let Section { line, mut questions, heading, body, .. } = std::mem::replace(&mut self.section, next);
        if questions.is_empty() && body.trim().is_empty() {
            return Ok(());
        }
        self.empty_headings.clear();
        // A short line above questions, such as "What is covered, and for how long", only announces them.
        let is_subtitle = self.out.options.is_fetched
            && self.headings.last().is_some_and(|(level, _)| self.section.level > *level)
            && body.len() <= SUBTITLE_BYTES_MAX
            && !body.contains(|c: char| c.is_numeric() || c == '[');
        let Collector { structured_questions, structured_answers, .. } = &*self.out;
        // The visible question can have a badge, such as "New", that the structured one lacks.
        let is_decorated = |key: &str| {
            !structured_answers.is_empty()
                && structured_answers.get(&text::start_key(&body)).is_some_and(|known| key.contains(known.as_str()))
        };
        let is_known = questions
            .iter()
            .map(|it| text::key(it))
            .any(|key| structured_questions.contains(&key) || is_decorated(&key));
        if is_known {
            return Ok(());
        }
        let title = match &self.headings[..] {
            _ if !questions.is_empty() => String::new(),
            [] if self.file_stem.trim().is_empty() => "Introduction".into(),
            [] => self.file_stem.into(),
            [(_, only)] => only.clone(),
            [.., (_, outer), (_, inner)] => format!("{}: {inner}", text::shorten(outer, crate::NAME_BYTES_MAX / 2)),
        };
        let mut headings: Vec<String> = self.headings.iter().map(|(_, heading)| heading.clone()).collect();
        if let Some(phrasing) = heading.filter(|heading| self.is_phrasing(heading)) {
            questions.extend((!is_subtitle).then_some(phrasing));
            headings.pop();
        }
        let place = self.place(line);
        let entry = Entry { questions, answer: body, ..Entry::default() };
        self.out.add(Draft { place, title, entry, headings, ..Draft::default() })
    }
}
