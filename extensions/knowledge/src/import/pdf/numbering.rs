//! Finds the headings of a Chinese manual that have only a number, and no font of their own.

use super::layout::is_unspaced;
use crate::import::document::{Part, Parts};
use crate::import::text::regex;
use regex::Regex;
use std::sync::LazyLock;

/// The longest heading without its number, in characters.
const TITLE_CHARS_MAX: usize = 24;
/// The depth of numbers such as `3.`, which also count the steps of an instruction.
const PLAIN_DEPTH: usize = 4;

pub fn mark_headings(parts: &mut Parts) {
    let lines: Vec<usize> = (0..parts.len()).filter(|at| !matches!(parts[*at].1, Part::Blank)).collect();
    let text = |index: usize| match &parts[*lines.get(index)?].1 {
        Part::Line(text) => Some(text.as_str()),
        _ => None,
    };
    let depth = |index: usize| Some(split_number(text(index)?)?.0);
    let heading = |index: usize| {
        let (own, title) = split_number(text(index)?)?;
        // The items of a list follow each other, while a heading has text below it.
        let is_item = depth(index + 1) == Some(own) || index.checked_sub(1).and_then(depth) == Some(own);
        (!is_item && index + 1 < lines.len() && is_title(title)).then(|| (lines[index], own, title.to_owned()))
    };
    let mut found: Vec<_> = (0..lines.len()).filter_map(heading).collect();
    let styled = parts.iter().filter(|(_, part)| matches!(part, Part::Heading(..))).count();
    let has_chapters = found.iter().filter(|(_, depth, _)| *depth < PLAIN_DEPTH).count() > 1;
    found.retain(|(_, depth, _)| *depth != PLAIN_DEPTH || styled < 2 && !has_chapters);
    if found.len() < 2 {
        return;
    }
    let mut depths: Vec<usize> = found.iter().map(|(_, depth, _)| *depth).collect();
    depths.sort_unstable();
    depths.dedup();
    for (at, depth, title) in found {
        let level = styled.min(2) + depths.partition_point(|outer| *outer <= depth);
        parts[at].1 = Part::Heading(level.min(6), title);
    }
}

/// Returns the depth of a line's number, from `第一章` (0) to `1.2.3` (6), and the text after it.
pub fn split_number(line: &str) -> Option<(usize, &str)> {
    static NUMBERS: LazyLock<[Regex; 7]> = LazyLock::new(|| {
        [
            "第 ?N ?(?:章|篇|部分)",
            "第 ?N ?[节節条條]",
            "[一二三四五六七八九十]{1,3}[、.．]",
            "[(（][一二三四五六七八九十]{1,3}[)）]",
            "[0-9]{1,2}[、.． ]",
            r"[0-9]{1,2}\.[0-9]{1,2}\.?",
            r"[0-9]{1,2}(?:\.[0-9]{1,2}){2}\.?",
        ]
        .map(|number| regex(&format!("^{}[ :：]*", number.replace('N', "[0-9一二三四五六七八九十百]{1,4}"))))
    });
    let (depth, number) = NUMBERS.iter().enumerate().rev().find_map(|(depth, it)| Some((depth, it.find(line)?)))?;
    Some((depth, &line[number.end()..]))
}

fn is_title(text: &str) -> bool {
    text.chars().count() <= TITLE_CHARS_MAX
        && text.contains(is_unspaced)
        && !text.contains(['，', '。', '；', '：', '！', '？', ',', ';', ':', '?', '…'])
}
