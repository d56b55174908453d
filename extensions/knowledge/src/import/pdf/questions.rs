//! Finds tables with questions on the left and answers on the right, and puts their text in reading order.
//! Only positions count, because programs draw a table by cell, by column or by line.

use super::layout::{Jump, Kind, Line, is_unspaced};
use crate::import::columns::{self, Role};
use crate::import::text::{ends_with_question_mark, is_question};
use std::cmp::Reverse;
use std::collections::BTreeMap;
use std::ops::Range;

/// A page with more lines is not searched.
const LINES_MAX: usize = 1_000;
/// How many of a page's most frequent left edges are tried as that of the answers.
const EDGES_MAX: usize = 4;
/// Positions that differ by less are the same, in points.
const TOLERANCE: f32 = 1.5;
/// The largest distance between the lines of a paragraph, and between the paragraphs of a cell, in font sizes.
const LINE_DISTANCE_MAX: f32 = 2.1;
const PARAGRAPH_DISTANCE_MAX: f32 = 2.6;

/// The column of answers, which can continue on the next page.
#[derive(Clone, Copy)]
struct Column {
    left: f32,
    /// Whether a header names the columns, so that the questions need not read like questions.
    is_named: bool,
    is_continued: bool,
}

/// The lines of a page on each side of a column's left edge, from the top.
struct Sides {
    left: Vec<Line>,
    right: Vec<Line>,
    /// The distance between the lines of a paragraph.
    pitch: f32,
}

/// Indexes into the two sides.
struct Row {
    question: Range<usize>,
    answer: Range<usize>,
}

pub fn arrange(lines: Vec<Line>) -> Vec<Line> {
    let mut arranged = Vec::new();
    let mut previous = None;
    for page in lines.chunk_by(|one, next| one.page == next.page) {
        let new = frequent_edges(page).into_iter().map(|left| Column { left, is_named: false, is_continued: false });
        let mut columns = previous.take().into_iter().chain(new).filter(|_| page.len() <= LINES_MAX);
        match columns.find_map(|column| read_table(page, column)) {
            Some((mut lines, column)) => {
                if column.is_continued {
                    join_cut_question(&mut arranged, &mut lines);
                }
                arranged.extend(lines);
                previous = Some(Column { is_continued: true, ..column });
            }
            None => arranged.extend_from_slice(page),
        }
    }
    arranged
}

fn frequent_edges(page: &[Line]) -> Vec<f32> {
    let mut counts = BTreeMap::<i32, usize>::new();
    for left in page.iter().flat_map(|line| line.jumps.iter().map(|jump| jump.left).chain([line.left])) {
        *counts.entry(left.round() as i32).or_default() += 1;
    }
    let mut edges: Vec<_> = counts.into_iter().skip(1).filter(|(_, count)| *count > 1).collect();
    edges.sort_by_key(|(_, count)| Reverse(*count));
    edges.into_iter().take(EDGES_MAX).map(|(left, _)| left as f32).collect()
}

/// Returns the page's lines in reading order, if it has a table with this column.
fn read_table(page: &[Line], mut column: Column) -> Option<(Vec<Line>, Column)> {
    let sides = Sides::new(page, column.left);
    let (headers, mut rows): (Vec<Row>, Vec<Row>) =
        sides.rows(column.left).into_iter().partition(|row| sides.is_header(row));
    let is_third_column = |line: &Line| line.left > column.left + 4.0 * line.size || line.has_cells();
    rows.retain(|row| !sides.right[row.answer.clone()].iter().any(is_third_column));
    column.is_named |= !headers.is_empty();
    let has_enough = match rows.len() {
        0 => column.is_continued && (!headers.is_empty() || sides.right.len() > sides.left.len()),
        1 => column.is_continued || column.is_named,
        _ => true,
    };
    (has_enough && sides.has_questions(&rows, column)).then(|| (sides.in_order(page, &headers, &rows, column), column))
}

/// Completes a question that a page break has cut with its end, which is the first question of the next page.
fn join_cut_question(before: &mut [Line], page: &mut Vec<Line>) {
    let Some(start) = before.iter_mut().rfind(|line| line.kind == Kind::Question) else { return };
    let Some(at) = page.iter().position(|line| line.kind == Kind::Question || ends_with_question_mark(&line.text))
    else {
        return;
    };
    let end = page[at].text.trim();
    let is_end = end.starts_with(char::is_lowercase) || end.starts_with(is_unspaced) && !is_question(&start.text);
    if is_end && page[at].kind != Kind::Answer && ends_with_question_mark(end) && !ends_with_question_mark(&start.text)
    {
        start.text = join(std::mem::take(&mut start.text), end);
        page.remove(at);
    }
}

impl Sides {
    fn new(page: &[Line], edge: f32) -> Sides {
        let mut lines: Vec<Line> = page.iter().flat_map(|line| split(line, edge)).collect();
        lines.sort_by(|one, other| other.y.total_cmp(&one.y));
        let (right, left): (Vec<Line>, Vec<Line>) = lines.into_iter().partition(|line| line.left > edge - TOLERANCE);
        // Text outside the table can have another spacing.
        let questions = left.windows(2).filter(|pair| pair[0].right < edge && ends_with_question_mark(&pair[1].text));
        let answers = right.windows(2).filter(|pair| pair[0].left < edge + TOLERANCE);
        let distances = questions.chain(answers).map(|pair| (pair[0].y - pair[1].y, pair[1].size));
        let distances = distances.filter(|(distance, size)| *distance > 0.8 * size);
        let pitch = distances.map(|(distance, size)| distance.min(LINE_DISTANCE_MAX * size)).reduce(f32::min);
        let pitch = pitch.unwrap_or_default();
        Sides { left, right, pitch }
    }

    /// A row is a paragraph on the left that has text beside it.
    fn rows(&self, edge: f32) -> Vec<Row> {
        // The width of text is only an estimate in some fonts.
        let fits = |line: &Line| line.right < edge + 2.0 * line.size;
        let continues = |one: &Line, next: &Line| {
            let is_header =
                columns::role(&one.text) == Some(Role::Question) && !one.text.starts_with(char::is_lowercase);
            let is_ended = (is_header || ends_with_question_mark(&one.text)) && one.y - next.y > TOLERANCE;
            // If no cell wraps, the pitch is that of the rows, and only the wording shows where one starts.
            let starts_topic = next.text.starts_with(char::is_uppercase)
                && !ends_with_question_mark(&next.text)
                && one.y - next.y > 1.5 * next.size;
            one.y - next.y < self.pitch + TOLERANCE && !is_ended && !starts_topic && fits(one) == fits(next)
        };
        let mut rows: Vec<Row> = Vec::new();
        let mut start = 0;
        for cell in self.left.chunk_by(continues) {
            let question = start..start + cell.len();
            start = question.end;
            let reach = 0.85 * cell[0].size;
            let taken = rows.last().map_or(0, |row| row.answer.end);
            let first = self.right.partition_point(|line| line.y > cell[0].y + reach).max(taken);
            let end = self.right.partition_point(|line| line.y > cell[cell.len() - 1].y - reach);
            rows.extend((fits(&cell[0]) && first < end).then_some(Row { question, answer: first..end }));
        }
        self.extend_answers(&mut rows);
        rows
    }

    /// Gives each row the lines above and below those beside its question. A question is at the top, the middle or
    /// the bottom of its row.
    fn extend_answers(&self, rows: &mut [Row]) {
        let gap_above = |at: usize| self.right[at - 1].y - self.right[at].y;
        let is_near = |at: usize| gap_above(at) < PARAGRAPH_DISTANCE_MAX * self.right[at].size;
        for at in 0..rows.len() {
            let taken = at.checked_sub(1).map_or(0, |before| rows[before].answer.end);
            let first = rows[at].answer.start;
            let is_level = (self.right[first].y - self.left[rows[at].question.start].y).abs() < TOLERANCE;
            let is_wide = |at: usize| at == 0 || gap_above(at) > self.pitch + TOLERANCE;
            // Without any space between the rows, the questions are taken to be at the top.
            let paragraph = (taken..=first).rev().find(|at| is_wide(*at)).unwrap_or(first);
            let widest = (taken.max(1)..=first).max_by(|one, other| gap_above(*one).total_cmp(&gap_above(*other)));
            let is_at_top = is_level && paragraph == first;
            rows[at].answer.start = widest.filter(|it| at > 0 && !is_at_top && is_wide(*it)).unwrap_or(paragraph);
        }
        for at in 0..rows.len() {
            let next = rows.get(at + 1).map_or(self.right.len(), |next| next.answer.start);
            rows[at].answer.end = (rows[at].answer.end..next).find(|at| !is_near(*at)).unwrap_or(next);
        }
    }

    /// Puts each answer after its question, and leaves out the headers.
    fn in_order(&self, page: &[Line], headers: &[Row], rows: &[Row], column: Column) -> Vec<Line> {
        let cells = |row: &Row| self.left[row.question.clone()].iter().chain(&self.right[row.answer.clone()]);
        let heights = || rows.iter().chain(headers).flat_map(cells).map(|line| line.y);
        let table = heights().fold(f32::MAX, f32::min)..=heights().fold(f32::MIN, f32::max);
        // Lines above and below the table stay whole.
        let mut others: Vec<&Line> = page.iter().filter(|line| !table.contains(&line.y)).collect();
        let is_question = |at: &usize| rows.iter().chain(headers).any(|row| row.question.contains(at));
        let is_answer = |at: &usize| {
            rows.iter().any(|row| row.answer.contains(at)) || headers.iter().any(|row| row.answer.start == *at)
        };
        let left = (0..self.left.len()).filter(|at| !is_question(at)).map(|at| &self.left[at]);
        let right = (0..self.right.len()).filter(|at| !is_answer(at)).map(|at| &self.right[at]);
        others.extend(left.chain(right).filter(|line| table.contains(&line.y)));
        let mut blocks: Vec<Vec<Line>> = Vec::new();
        for line in others {
            // A line in the column of answers continues the answer from the page before.
            let kind = if (line.left - column.left).abs() < TOLERANCE { Kind::Answer } else { Kind::Text };
            blocks.push(vec![Line { kind, ..line.clone() }]);
        }
        for row in rows {
            let question =
                Line { kind: Kind::Question, text: self.question(row), ..self.left[row.question.start].clone() };
            let answer = self.right[row.answer.clone()].iter().map(|line| Line { kind: Kind::Answer, ..line.clone() });
            blocks.push([question].into_iter().chain(answer).collect());
        }
        blocks.sort_by(|one, other| other[0].y.total_cmp(&one[0].y));
        blocks.concat()
    }

    fn question(&self, row: &Row) -> String {
        self.left[row.question.clone()].iter().map(|line| line.text.trim()).fold(String::new(), join)
    }

    fn is_header(&self, row: &Row) -> bool {
        columns::role(&self.question(row)) == Some(Role::Question)
            && columns::role(&self.right[row.answer.start].text) == Some(Role::Answer)
    }

    /// Rules out other tables, lists of contents, and pages with two columns of running text.
    fn has_questions(&self, rows: &[Row], column: Column) -> bool {
        let count = |test: &dyn Fn(&Row) -> bool| rows.iter().filter(|row| test(row)).count();
        let answers_with = |test: &dyn Fn(&Line) -> bool| count(&|row| self.right[row.answer.clone()].iter().any(test));
        (column.is_named || 3 * count(&|row| is_question(&self.question(row))) >= 2 * rows.len())
            && 2 * answers_with(&|line| line.text.contains(char::is_alphabetic)) >= rows.len()
            && 3 * answers_with(&|line| ends_with_question_mark(&line.text)) <= rows.len()
    }
}

fn join(text: String, line: &str) -> String {
    let is_unbroken = text.is_empty() || text.ends_with(|c| c == '-' || is_unspaced(c));
    text + if is_unbroken { "" } else { " " } + line
}

/// Splits a line where it jumps over the edge, or back to the start of another line.
fn split(line: &Line, edge: f32) -> Vec<Line> {
    let mut parts = Vec::new();
    let mut part = Line { text: String::new(), jumps: Vec::new(), ..line.clone() };
    let mut start = 0;
    for jump in &line.jumps {
        let passes_edge = part.left < edge - TOLERANCE && jump.left > edge - TOLERANCE;
        let returns = jump.left < jump.from && (jump.y - part.y).abs() > 0.5 * line.size;
        if passes_edge && jump.from < edge + 2.0 * line.size || returns {
            let next = Line { left: jump.left, y: jump.y, jumps: Vec::new(), ..part.clone() };
            let text = line.text[start..jump.at].to_owned();
            parts.push(Line { text, right: jump.from, ..std::mem::replace(&mut part, next) });
            start = jump.at;
        } else {
            part.jumps.push(Jump { at: jump.at - start, ..*jump });
        }
    }
    parts.push(Line { text: line.text[start..].to_owned(), ..part });
    parts.retain(|part| !part.text.trim().is_empty());
    parts
}
