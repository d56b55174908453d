//! Detects a model that is stuck on one phrase.

const PHRASE_BYTES_MAX: usize = 400;
/// A loop is a phrase that occurs this many times in a row and fills at least [`LOOP_BYTES_MIN`].
const REPEATS_MIN: usize = 5;
/// More than any divider line or indentation.
const LOOP_BYTES_MIN: usize = 400;
const CHECK_INTERVAL_BYTES: usize = 32;

#[derive(Default)]
pub(super) struct Repetition {
    output: String,
    checked_bytes: usize,
}

impl Repetition {
    /// Returns whether the output now ends in a loop.
    pub fn push(&mut self, c: char) -> bool {
        self.output.push(c);
        let output = self.output.as_bytes();
        if output.len() < self.checked_bytes + CHECK_INTERVAL_BYTES {
            return false;
        }
        self.checked_bytes = output.len();
        (1..=PHRASE_BYTES_MAX).any(|period| {
            let start = output.len().checked_sub((period * REPEATS_MIN).max(LOOP_BYTES_MIN));
            start.is_some_and(|start| output[start..output.len() - period] == output[start + period..])
        })
    }
}
