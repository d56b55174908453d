//! Masks payment card numbers, except for their last four digits.
//! The work is linear in the text's length, so no message can use up the filter's fuel.

use everdesk_plugin::{Action, Input, Output, Result};
use std::ops::Range;

const DIGITS_MIN: usize = 13;
const DIGITS_MAX: usize = 19;
const DIGITS_SHOWN: usize = 4;
/// The most spaces and dashes between two digits of a number, as in `4111 - 1111`.
const SEPARATORS_MAX: usize = 3;
/// Sums that never match, for a digit that cannot start a card number.
const NO_START: [u32; 2] = [10; 2];

everdesk_plugin::export!(run);

fn run(input: &Input) -> Result<Output> {
    let Some(message) = &input.message else { return Ok(Output::default()) };
    let spans = find_cards(&message.text);
    Ok(if spans.is_empty() { Output::default() } else { Action::Replace(mask(&message.text, &spans)).into() })
}

/// Returns the byte ranges to mask, in order and without overlaps.
fn find_cards(text: &str) -> Vec<Range<usize>> {
    let mut scanner = Scanner::default();
    let mut separators = 1;
    for (at, c) in text.char_indices() {
        if let Some(value) = digit(c) {
            scanner.push(at, value, separators > 0);
            separators = 0;
            continue;
        }
        if separators == 0 {
            scanner.end_group();
        }
        separators += 1;
        if separators > SEPARATORS_MAX || !is_separator(c) {
            scanner.digits.clear();
        }
    }
    scanner.end_group();
    scanner.spans
}

/// The methods are not inlined, because a loop pays fuel for its whole body, including the branches that it skips.
#[derive(Default)]
struct Scanner {
    /// The current run of digits.
    digits: Vec<Digit>,
    /// The Luhn sums of all digits so far, modulo 10, for a number that ends at an even and at an odd index.
    sums: [u32; 2],
    spans: Vec<Range<usize>>,
}

struct Digit {
    at: usize,
    /// The sums before this digit, or [`NO_START`].
    sums: [u32; 2],
}

impl Scanner {
    #[inline(never)]
    fn push(&mut self, at: usize, value: u32, starts_group: bool) {
        let parity = self.digits.len() % 2;
        let can_start = starts_group && (2..=6).contains(&value);
        self.digits.push(Digit { at, sums: if can_start { self.sums } else { NO_START } });
        self.sums[parity] = (self.sums[parity] + value) % 10;
        self.sums[1 - parity] = (self.sums[1 - parity] + value * 2 + value / 5) % 10;
    }

    /// Looks for the longest card number that ends here. It may be next to an amount or an expiry date.
    #[inline(never)]
    fn end_group(&mut self) {
        let count = self.digits.len();
        let Some(last_start) = count.checked_sub(DIGITS_MIN) else { return };
        let parity = (count - 1) % 2;
        let starts = &self.digits[count.saturating_sub(DIGITS_MAX)..last_start + 1];
        let Some(first) = starts.iter().find(|first| first.sums[parity] == self.sums[parity]) else { return };
        let mut start = first.at;
        while let Some(overlapping) = self.spans.pop_if(|span| span.end >= start) {
            start = start.min(overlapping.start);
        }
        self.spans.push(start..self.digits[count - DIGITS_SHOWN].at);
    }
}

fn mask(text: &str, spans: &[Range<usize>]) -> String {
    let (mut masked, mut end) = (String::with_capacity(text.len()), 0);
    for span in spans {
        masked += &text[end..span.start];
        masked.extend(text[span.clone()].chars().map(|c| if digit(c).is_some() { '*' } else { c }));
        end = span.end;
    }
    masked + &text[end..]
}

fn digit(c: char) -> Option<u32> {
    match c {
        '0'..='9' => Some(c as u32 - '0' as u32),
        '０'..='９' => Some(c as u32 - '０' as u32),
        _ => None,
    }
}

#[inline(never)]
fn is_separator(c: char) -> bool {
    matches!(c, ' ' | '\t'..='\r' | '\u{a0}' | '\u{2000}'..='\u{200b}' | '\u{202f}' | '\u{3000}')
        || matches!(c, '-' | '－' | '\u{2010}'..='\u{2015}' | '\u{2212}')
}
