//! Ends a table at the first line without a `|`. In Markdown, only a blank line would end it.

use pulldown_cmark::{Event, Options, Parser, Tag};
use std::borrow::Cow;

/// Adds a blank line between each table and a text directly below it.
pub fn separate(answer: &str) -> Cow<'_, str> {
    if !answer.contains('|') {
        return answer.into();
    }
    let mut text = String::new();
    let mut copied = 0;
    let mut follows_row = false;
    for (event, range) in Parser::new_ext(answer, Options::ENABLE_TABLES).into_offset_iter() {
        match event {
            Event::Start(Tag::TableHead) => follows_row = true,
            Event::Start(Tag::TableRow) => {
                let is_row = answer[range.clone()].contains('|');
                if follows_row && !is_row {
                    // Within a quote, the blank line needs the quote's marks too.
                    let start = answer[..range.start].trim_end_matches([' ', '\t', '>']).len();
                    text.extend([&answer[copied..start], answer[start..range.start].trim_end(), "\n"]);
                    copied = start;
                }
                follows_row = is_row;
            }
            _ => {}
        }
    }
    if copied == 0 { answer.into() } else { (text + &answer[copied..]).into() }
}
