//! Collects a reply's text word by word, so that a placeholder or link is complete before it is shown.
//! Each non-ASCII character ends a word, so Chinese text streams without delay.

use super::TEXT_BYTES_MAX;
use crate::Error;

#[derive(Default)]
pub(super) struct WordBuffer {
    /// Finished words, without white space at either end.
    text: String,
    /// White space that is added if another word follows.
    space: String,
    word: String,
    /// Inside the `(url)` of a Markdown link, which may contain non-ASCII characters.
    in_link: bool,
}

impl WordBuffer {
    pub fn text(&self) -> &str {
        &self.text
    }

    /// Drops control characters, and passes each finished word through `convert`.
    pub fn push(&mut self, c: char, convert: impl Fn(&str) -> String) -> Result<(), Error> {
        if c.is_control() && c != '\n' && c != '\t' {
            return Ok(());
        }
        if c.is_whitespace() {
            self.end_word(convert);
            if !self.text.is_empty() {
                self.space.push(c);
            }
        } else {
            self.in_link = if self.in_link { c != ')' } else { c == '(' && self.word.ends_with(']') };
            self.word.push(c);
            if !c.is_ascii() && !self.in_link {
                self.end_word(convert);
            }
        }
        if self.text.len() + self.word.len() > TEXT_BYTES_MAX { Err(Error::TooLong) } else { Ok(()) }
    }

    fn end_word(&mut self, convert: impl Fn(&str) -> String) {
        if !self.word.is_empty() {
            self.text.extend([self.space.as_str(), &convert(&self.word)]);
            self.space.clear();
            self.word.clear();
            self.in_link = false;
        }
    }
}
