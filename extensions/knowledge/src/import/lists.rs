//! Indents the lines within list items as articles require, and removes all other indentation.

use crate::import::document::{Part, Parts, marked_question};
use crate::import::text::{ends_with_question_mark, is_question, without_number};
use crate::markdown::{numbered_item, to_plain};

/// Deeper items become siblings.
const DEPTH_MAX: usize = 6;
/// How much further than an item a line must be indented to belong to it, in columns.
const STEP_MIN: usize = 2;
const TAB_COLUMNS: usize = 4;

struct Item {
    /// The column of the marker in the file.
    marker: usize,
    /// The column of the text in the answer.
    content: usize,
}

pub fn indent(parts: &mut Parts) {
    let mut open: Vec<Item> = Vec::new();
    // The level of the heading whose answer is being read.
    let mut question_level = None;
    for (_, part) in parts {
        match part {
            Part::Blank => {}
            Part::Line(line) if line.trim().is_empty() => {}
            Part::Line(line) => {
                let text = line.trim_start();
                let spaces = line[..line.len() - text.len()].chars();
                let column: usize = spaces.map(|c| if c == '\t' { TAB_COLUMNS } else { 1 }).sum();
                let marker = text.strip_prefix("- ").or(text.strip_prefix("* ")).or(numbered_item(text));
                open.retain(|item| item.marker + STEP_MIN <= column);
                // A question leaves the answer, so the lines below it must not be indented.
                let is_question = (marker.is_some() || !open.is_empty()) && can_start_entry(text, question_level);
                if is_question {
                    open.clear();
                }
                open.truncate(DEPTH_MAX - usize::from(marker.is_some()));
                let width = open.last().map_or(0, |item| item.content);
                if let Some(rest) = marker.filter(|_| !is_question) {
                    open.push(Item { marker: column, content: width + text.len() - rest.len() });
                }
                *line = " ".repeat(width) + text;
            }
            Part::Heading(level, title) => {
                let is_question = is_question(without_number(&to_plain(title)));
                question_level = is_question.then_some(*level).or(question_level.filter(|outer| *outer < *level));
                open.clear();
            }
            _ => open.clear(),
        }
    }
}

/// Within the answer to a heading, only a marked question starts an entry.
fn can_start_entry(line: &str, question_level: Option<usize>) -> bool {
    let plain = to_plain(&line[..line.floor_char_boundary(2 * crate::QUESTION_BYTES_MAX)]);
    let is_bold_question = || line.ends_with("**") && is_question(without_number(plain.trim_start_matches("- ")));
    marked_question(&plain).is_some()
        || question_level.is_none() && (ends_with_question_mark(&plain) || is_bold_question())
}
