//! Removes the `<think>` blocks in which some models write their reasoning.
//! A block opens only at the start of a line, so a reply can still mention the tag.

const OPEN: &str = "<think>";
const CLOSE: &str = "</think>";

#[derive(Default)]
pub(super) struct ThinkFilter {
    is_inside: bool,
    is_mid_line: bool,
    /// The start of what may be the next tag.
    pending: String,
}

impl ThinkFilter {
    pub fn push(&mut self, output: &str) -> String {
        let mut kept = String::new();
        for c in output.chars() {
            if self.is_inside && c == '<' {
                self.pending.clear();
            }
            self.pending.push(c);
            let tag = if self.is_inside { CLOSE } else { OPEN };
            if self.is_mid_line || !tag.starts_with(&self.pending) {
                if !self.is_inside {
                    self.is_mid_line = c != '\n' && (self.is_mid_line || !self.pending.trim().is_empty());
                    kept.push_str(&self.pending);
                }
                self.pending.clear();
            } else if self.pending == tag {
                self.is_inside = !self.is_inside;
                self.pending.clear();
            }
        }
        kept
    }

    /// Returns the text that was held back.
    pub fn finish(&mut self) -> String {
        if self.is_inside { String::new() } else { std::mem::take(&mut self.pending) }
    }
}
