//! Finds the text that a PDF file repeats in the margins of its pages.

use super::layout::Line;
use crate::import::text;
use std::collections::{BTreeSet, HashMap};

/// The headers of one chapter start with at least this many equal letters.
const HEADER_PREFIX_LETTERS: usize = 12;
/// The smallest distance between a header and the body, in font sizes.
const HEADER_DISTANCE_MIN: f32 = 2.0;

/// Removes page numbers, and headers and footers: top or bottom lines that most pages repeat, apart from digits.
pub fn remove(lines: Vec<Line>) -> Vec<Line> {
    let lines = without_chapter_headers(lines);
    let (mut edges, mut start, mut pages) = (BTreeSet::new(), 0, 0);
    for page in lines.chunk_by(|one, next| one.page == next.page) {
        let heights = || (start..).zip(page).map(|(at, line)| (at, line.y));
        let (top, bottom) =
            (heights().max_by(|a, b| a.1.total_cmp(&b.1)), heights().min_by(|a, b| a.1.total_cmp(&b.1)));
        edges.extend([top, bottom].into_iter().flatten().map(|(at, _): (usize, f32)| at));
        (start, pages) = (start + page.len(), pages + 1);
    }
    let mut counts = HashMap::<String, usize>::new();
    edges.iter().for_each(|at| *counts.entry(key(&lines[*at])).or_default() += 1);
    let is_margin = |line: &Line| {
        let count = counts.get(&key(line)).copied().unwrap_or(0);
        count >= 2 && 2 * count > pages && !text::ends_with_question_mark(&line.text)
    };
    let kept = lines.into_iter().enumerate().filter(|(at, line)| !(edges.contains(at) && is_margin(line)));
    kept.map(|(_, line)| line).collect()
}

/// Whether all lines are the same apart from digits, like the name that a scanner app puts on each page.
pub fn is_only_stamp(lines: &[Line]) -> bool {
    lines.iter().map(key).filter(|letters| !letters.is_empty()).collect::<BTreeSet<_>>().len() <= 1
}

/// Removes the headers of a book, which name the chapter in capitals and so change every few pages.
fn without_chapter_headers(mut lines: Vec<Line>) -> Vec<Line> {
    let is_plain_capitals = |line: &Line| !line.is_bold && !line.text.contains(char::is_lowercase);
    let prefix = |line: &Line| key(line).chars().take(HEADER_PREFIX_LETTERS).collect::<String>();
    let height = |line: &Line| line.y.round() as i32;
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
    lines.retain(|line| !(repeats.contains_key(&height(line)) && is_plain_capitals(line)));
    lines
}

fn key(line: &Line) -> String {
    text::key(&line.text).replace(|c: char| c.is_ascii_digit(), "")
}
