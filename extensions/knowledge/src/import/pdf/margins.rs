//! Finds the text that a PDF file repeats in the margins of its pages.
//! Invariant: a line is removed only with a warning.

use super::layout::{Kind, Line};
use crate::import::{Collector, text};
use std::collections::{BTreeSet, HashMap};

/// The headers of one chapter start with at least this many equal letters.
const HEADER_PREFIX_LETTERS: usize = 12;
/// The smallest distance between a header and the body, in font sizes.
const HEADER_DISTANCE_MIN: f32 = 2.0;
/// A warning quotes this many different lines.
const QUOTED_LINES_MAX: usize = 8;

/// Removes page numbers, headers and footers, with a warning that quotes them.
pub fn remove(mut lines: Vec<Line>, out: &mut Collector) -> Vec<Line> {
    let mut removed = take_chapter_headers(&mut lines);
    removed.extend(take_repeated_edges(&mut lines));
    let mut seen = BTreeSet::new();
    let different = removed.iter().filter(|line| seen.insert(key(line)));
    let quoted: Vec<String> = different.take(QUOTED_LINES_MAX).map(|line| text::quote(&line.text)).collect();
    if !removed.is_empty() {
        let count = removed.len();
        out.warn("", format_args!("skipped {count} headers, footers and page numbers, such as {}", quoted.join(", ")));
    }
    lines
}

/// Whether all lines are the same apart from digits, like the name that a scanner app puts on each page.
pub fn is_only_stamp(lines: &[Line]) -> bool {
    lines.iter().map(key).filter(|letters| !letters.is_empty()).collect::<BTreeSet<_>>().len() <= 1
}

/// Takes the top and bottom lines that most pages repeat, apart from digits. The rows of a table often differ only in
/// digits too, so a line must also keep its height or be set apart.
fn take_repeated_edges(lines: &mut Vec<Line>) -> Vec<Line> {
    let mut edges = Vec::new();
    let mut heights = HashMap::<(String, i32), usize>::new();
    let mut start = 0;
    let mut pages = 0;
    for page in lines.chunk_by(|one, next| one.page == next.page) {
        let by_height = |one: &usize, other: &usize| page[*one].y.total_cmp(&page[*other].y);
        let ends = BTreeSet::from([(0..page.len()).max_by(by_height), (0..page.len()).min_by(by_height)]);
        for at in ends.into_iter().flatten().filter(|at| page[*at].kind == Kind::Text) {
            *heights.entry((key(&page[at]), height(&page[at]))).or_default() += 1;
            edges.push((start + at, is_apart(&page[at], page)));
        }
        start += page.len();
        pages += 1;
    }
    edges.retain(|(at, is_apart)| *is_apart || heights[&(key(&lines[*at]), height(&lines[*at]))] > 1);
    let mut counts = HashMap::<String, usize>::new();
    edges.iter().for_each(|(at, _)| *counts.entry(key(&lines[*at])).or_default() += 1);
    let mut is_margin = vec![false; lines.len()];
    for (at, _) in edges {
        let count = counts[&key(&lines[at])];
        is_margin[at] = count >= 2 && 2 * count > pages && !text::ends_with_question_mark(&lines[at].text);
    }
    let mut is_margin = is_margin.into_iter();
    lines.extract_if(.., |_| is_margin.next() == Some(true)).collect()
}

/// Whether no other line is just above or below.
fn is_apart(line: &Line, page: &[Line]) -> bool {
    let near = 0.5 * line.size..HEADER_DISTANCE_MIN * line.size;
    !page.iter().any(|other| near.contains(&(other.y - line.y).abs()))
}

/// Takes the headers of a book, which name the chapter in capitals and so change every few pages.
fn take_chapter_headers(lines: &mut Vec<Line>) -> Vec<Line> {
    let is_plain_capitals = |line: &Line| !line.is_bold && !line.text.contains(char::is_lowercase);
    let prefix = |line: &Line| key(line).chars().take(HEADER_PREFIX_LETTERS).collect::<String>();
    let (mut repeats, mut previous, mut pages) = (HashMap::<i32, usize>::new(), None, 0);
    for page in lines.chunk_by(|one, next| one.page == next.page) {
        pages += 1;
        let [top, next, ..] = page else { continue };
        let is_apart = top.y - next.y >= HEADER_DISTANCE_MIN * top.size && top.size <= next.size;
        if is_apart && is_plain_capitals(top) && prefix(top).chars().count() == HEADER_PREFIX_LETTERS {
            let header = Some((height(top), prefix(top)));
            *repeats.entry(height(top)).or_default() += usize::from(header == previous);
            previous = header;
        }
    }
    repeats.retain(|_, count| *count >= 2 && 4 * *count >= pages);
    lines.extract_if(.., |line| repeats.contains_key(&height(line)) && is_plain_capitals(line)).collect()
}

fn height(line: &Line) -> i32 {
    line.y.round() as i32
}

fn key(line: &Line) -> String {
    text::key(&line.text).replace(|c: char| c.is_ascii_digit(), "")
}
