//! Reads the code blocks of a Markdown document.

use crate::import::document::{Part, Parts, marked_answer, marked_question};
use crate::import::text::quote;
use crate::import::{Collector, Result};
use crate::markdown::{is_fence, numbered_item};
use std::iter::Peekable;

const FENCE: &str = "```";
/// Keeps a fence within a block from closing it, because answers have only one kind of fence. It is invisible.
const WORD_JOINER: &str = "\u{2060}";

/// Returns the backticks or tildes of a fence.
pub fn fence(line: &str) -> Option<&str> {
    let line = line.trim_start();
    let mark = if is_fence(line) { '`' } else { '~' };
    let rest = line.trim_start_matches(mark);
    let marks = &line[..line.len() - rest.len()];
    (mark == '`' || marks.len() >= FENCE.len() && !rest.contains('~') && line.len() < 20).then_some(marks)
}

/// Reads the block below an opening fence, up to a fence of the same kind that is at least as long.
pub fn read_fenced<'a>(
    number: usize,
    opening: &str,
    lines: impl Iterator<Item = (usize, &'a str)>,
    out: &mut Collector,
) -> Result<Parts> {
    let marks = fence(opening).unwrap_or(FENCE);
    warn_of_fence_text(number, opening, out);
    let mut code = Vec::new();
    for (number, line) in lines {
        if fence(line).is_some_and(|closing| closing.starts_with(marks)) {
            warn_of_fence_text(number, line, out);
            break;
        }
        out.count(1, 0, 0)?;
        code.push(line);
    }
    Ok(block(number, &code, indentation(opening)))
}

/// Whether the line starts an indented block. Many FAQs indent their answers, so a colon must announce the code.
pub fn starts_indented(parts: &Parts, line: &str) -> bool {
    let [.., (_, Part::Line(above)), (_, Part::Blank)] = &parts[..] else { return false };
    let is_item = |text: &str| text.starts_with(['-', '*', '+', '•']) || numbered_item(text).is_some();
    is_indented(line)
        && !is_item(line.trim_start())
        && above.ends_with([':', '：'])
        && indentation(above).is_empty()
        && !is_item(above)
        && marked_question(above).is_none()
        && marked_answer(above).is_none()
}

pub fn read_indented<'a>(
    number: usize,
    first: &'a str,
    lines: &mut Peekable<impl Iterator<Item = (usize, &'a str)>>,
    out: &mut Collector,
) -> Result<Parts> {
    let mut code = vec![first];
    while let Some((_, line)) = lines.next_if(|(_, line)| line.is_empty() || is_indented(line)) {
        out.count(1, 0, 0)?;
        code.push(line);
    }
    code.truncate(code.iter().rposition(|line| !line.is_empty()).map_or(0, |last| last + 1));
    let mut parts = block(number, &code, indentation(first));
    parts.push((number, Part::Blank));
    Ok(parts)
}

fn block(number: usize, code: &[&str], indentation: &str) -> Parts {
    let lines = code.iter().map(|&line| {
        let line = line.strip_prefix(indentation).unwrap_or(line);
        [if is_fence(line) { WORD_JOINER } else { "" }, line].concat()
    });
    let lines = [FENCE.to_owned()].into_iter().chain(lines).chain([FENCE.to_owned()]);
    lines.map(|line| (number, Part::Code(line))).collect()
}

fn is_indented(line: &str) -> bool {
    line.starts_with("    ") || line.starts_with('\t')
}

fn indentation(line: &str) -> &str {
    &line[..line.len() - line.trim_start().len()]
}

/// Only the name of a language may follow a fence without a warning.
fn warn_of_fence_text(number: usize, fence: &str, out: &mut Collector) {
    let text = fence.trim_start().trim_start_matches(['`', '~']).trim_start();
    if !text.chars().all(|c| c.is_ascii_graphic()) {
        out.warn(&format!("line {number}"), format_args!("skipped {}, which follows a code fence", quote(text)));
    }
}
