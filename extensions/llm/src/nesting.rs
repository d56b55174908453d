//! Finds the end of a JSON value that arrives in pieces, without parsing it.

#[derive(Default)]
pub(crate) struct JsonDepthTracker {
    depth: usize,
    in_string: bool,
    escaped: bool,
}

impl JsonDepthTracker {
    pub fn push(&mut self, c: char) {
        match c {
            _ if self.escaped => self.escaped = false,
            '\\' if self.in_string => self.escaped = true,
            '"' => self.in_string = !self.in_string,
            _ if self.in_string => {}
            '{' | '[' => self.depth += 1,
            '}' | ']' => self.depth = self.depth.saturating_sub(1),
            _ => {}
        }
    }

    /// Whether every string, array and object so far is closed.
    pub fn is_closed(&self) -> bool {
        self.depth == 0 && !self.in_string
    }
}
