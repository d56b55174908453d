//! Infers headings, paragraphs and lists from the positions and sizes of a PDF file's lines.

use super::{margins, numbering};
use crate::import::document::{Part, Parts, marked_question};
use crate::import::text::{self, without_number};
use crate::import::{Collector, PIECE_BYTES_MAX};
use icu_normalizer::ComposingNormalizerBorrowed;
use std::collections::{BTreeMap, HashMap, HashSet};

/// A heading's font is at least this much larger than that of the body.
const HEADING_SCALE_MIN: f32 = 1.12;
/// The longest heading, in bytes.
const HEADING_BYTES_MAX: usize = 300;
/// Line distances in font sizes: the largest within a sentence, and the smallest between paragraphs.
const WRAP_DISTANCE_MAX: f32 = 2.5;
const PARAGRAPH_DISTANCE_MIN: f32 = 1.7;
/// A line that wraps is at least this wide, in font sizes.
const WRAPPED_WIDTH_MIN: f32 = 16.0;
/// The narrowest gap that separates cells even if nothing else shows a table, in font sizes.
const CELL_GAP_MIN: f32 = 1.5;
/// The escaped ones are Word's bullets in the fonts Symbol and Wingdings.
const BULLETS: [char; 11] =
    ['•', '●', '▪', '◦', '\u{f0b7}', '\u{f0a7}', '\u{f06c}', '\u{f06e}', '\u{f075}', '\u{f0d8}', '\u{f0fc}'];

/// Lengths are in points, and `y` grows upwards.
#[derive(Clone, Default)]
pub struct Line {
    pub page: usize,
    pub text: String,
    pub size: f32,
    pub is_bold: bool,
    pub y: f32,
    pub left: f32,
    pub right: f32,
    /// Valid until the text is changed.
    pub jumps: Vec<Jump>,
    pub kind: Kind,
}

/// A place where a line's text continues elsewhere than at its end.
#[derive(Clone)]
pub struct Jump {
    /// The index of the byte with which it continues.
    pub at: usize,
    /// The right end of the text before.
    pub from: f32,
    pub left: f32,
    pub y: f32,
}

/// The part that a line has in a table.
#[derive(Clone, Copy, Default, PartialEq, Eq)]
pub enum Kind {
    #[default]
    Text,
    Question,
    Answer,
    Row,
}

impl Line {
    /// The wide gaps, except one after a bullet or a number.
    pub fn cell_starts(&self) -> impl Iterator<Item = &Jump> {
        let is_marker = |text: &str| text.len() < 12 && text.chars().filter(|c| c.is_alphabetic()).count() < 2;
        let wide = self.jumps.iter().filter(|jump| jump.left - jump.from > CELL_GAP_MIN * self.size);
        wide.filter(move |jump| !is_marker(&self.text[..jump.at]) && !self.text[jump.at..].trim().is_empty())
    }

    pub fn has_cells(&self) -> bool {
        self.cell_starts().next().is_some()
    }
}

pub fn parts(mut lines: Vec<Line>, out: &mut Collector) -> Parts {
    lines.iter_mut().for_each(|line| line.text = normalize(&line.text));
    let paragraphs = join_wrapped(margins::remove(lines, out));
    let mut sizes = BTreeMap::<u32, usize>::new();
    paragraphs.iter().for_each(|(line, _)| *sizes.entry(half_points(line)).or_default() += line.text.len());
    let body = sizes.iter().max_by_key(|(_, bytes)| **bytes).map_or(0, |(size, _)| *size);
    let larger: Vec<u32> = sizes.into_keys().rev().filter(|it| *it as f32 >= body as f32 * HEADING_SCALE_MIN).collect();
    let mut parts = Parts::new();
    let mut previous = Kind::Text;
    for (line, is_apart) in paragraphs {
        let mut text = String::new();
        line.text.chars().for_each(|c| text.extend("\\`*[]".contains(c).then_some('\\').into_iter().chain([c])));
        let rank = larger.iter().position(|size| *size == half_points(&line));
        let is_code = text.starts_with(['+', '-', '/', '@']) || text.ends_with([';', '{', '}']);
        let is_title = text.len() <= HEADING_BYTES_MAX && !is_code && line.kind == Kind::Text;
        let ends_table = std::mem::replace(&mut previous, line.kind) == Kind::Answer && line.kind == Kind::Text;
        parts.extend(ends_table.then_some((line.page, Part::Break)));
        parts.extend(is_apart.then_some((line.page, Part::Blank)));
        let part = match (text.strip_prefix(BULLETS), rank) {
            _ if line.kind == Kind::Question && marked_question(&text).is_none() => Part::Line(format!("Q: {text}")),
            _ if line.kind == Kind::Row => Part::Line(format!("- {text}")),
            (Some(item), _) => Part::Line(format!("- {}", item.trim_start())),
            (_, Some(rank)) if is_title => Part::Heading(rank.min(4) + 1, text),
            _ if line.is_bold && is_title && !text.ends_with([':', '：', '.', '。']) => Part::Heading(6, text),
            _ => Part::Line(text),
        };
        parts.push((line.page, part));
    }
    numbering::mark_headings(&mut parts);
    parts
}

/// Whether the character belongs to a script without spaces between words.
pub fn is_unspaced(c: char) -> bool {
    matches!(c, '\u{2e80}'..='\u{9fff}' | '\u{f900}'..='\u{faff}' | '\u{ff00}'..='\u{ffef}')
}

fn half_points(line: &Line) -> u32 {
    (line.size * 2.0).round() as u32
}

/// Replaces ligatures, and the radicals that some programs write for the Chinese characters that look the same.
fn normalize(line: &str) -> String {
    let mut normal = String::new();
    for c in text::one_line(&text::clean(line)).chars() {
        match c {
            '\u{2e80}'..='\u{2fdf}' | '\u{f900}'..='\u{fb06}' => {
                normal.extend(ComposingNormalizerBorrowed::new_nfkc().normalize_iter(std::iter::once(c)));
            }
            _ => normal.push(c),
        }
    }
    normal
}

/// Joins the lines of a sentence. Returns each result with whether a gap precedes it.
fn join_wrapped(lines: Vec<Line>) -> Vec<(Line, bool)> {
    let mut widest = HashMap::<usize, f32>::new();
    for line in &lines {
        let width = widest.entry(line.page).or_default();
        *width = width.max(line.right - line.left);
    }
    let words: HashSet<String> =
        lines.iter().flat_map(|line| line.text.split(is_separator)).map(str::to_lowercase).collect();
    let mut joined: Vec<(Line, bool)> = Vec::new();
    for line in lines {
        let Some((last, _)) = joined.last_mut() else {
            joined.push((line, false));
            continue;
        };
        let distance = if last.page == line.page { (last.y - line.y) / line.size } else { 1.0 };
        let width = last.right - last.left;
        let is_full = width >= WRAPPED_WIDTH_MIN * last.size && width >= 0.75 * widest[&last.page]
            || last.kind == Kind::Answer && distance < PARAGRAPH_DISTANCE_MIN;
        let starts_item = line.text.starts_with(BULLETS)
            || line.text.starts_with("- ")
            || without_number(&line.text) != line.text
            || line.text.starts_with(['第', '（']) && numbering::split_number(&line.text).is_some()
            || marked_question(&line.text).is_some();
        let is_wrapped = (is_full || line.text.starts_with(char::is_lowercase))
            && distance <= WRAP_DISTANCE_MAX
            && (half_points(last), last.is_bold) == (half_points(&line), line.is_bold)
            && !last.text.ends_with(['.', '?', '!', ':', '。', '？', '！', '：'])
            && !starts_item
            && matches!((last.kind, line.kind), (Kind::Text, Kind::Text) | (Kind::Answer, Kind::Answer))
            && last.text.len() < PIECE_BYTES_MAX;
        if is_wrapped {
            let is_unbroken = last.text.ends_with(|c| c == '-' || is_unspaced(c)) || line.text.starts_with(is_unspaced);
            if is_hyphenated(&last.text, &line.text, &words) {
                last.text.pop();
            }
            let text = std::mem::take(&mut last.text) + if is_unbroken { "" } else { " " } + &line.text;
            *last = Line { text, ..line };
        } else {
            joined.push((line, distance >= PARAGRAPH_DISTANCE_MIN));
        }
    }
    joined
}

/// Whether a hyphen only breaks a word between two lines, which shows in the whole word being used elsewhere.
fn is_hyphenated(line: &str, next: &str, words: &HashSet<String>) -> bool {
    let start = line.strip_suffix('-').and_then(|rest| rest.rsplit(is_separator).next()).unwrap_or_default();
    let end = next.split(is_separator).next().unwrap_or_default();
    !start.is_empty() && !end.is_empty() && words.contains(&format!("{start}{end}").to_lowercase())
}

fn is_separator(c: char) -> bool {
    !c.is_alphabetic()
}
