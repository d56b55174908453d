//! Holds back log lines that repeat, so that one lasting fault does not fill the disk.
//! Invariant: another line says how often a line was held back. Lines at `debug` and `trace` always pass, because somebody asked for them.

use parking_lot::Mutex;
use std::collections::BTreeMap;
use std::fmt::{self, Write};
use std::hash::{DefaultHasher, Hash, Hasher};
use std::time::{Duration, Instant};
use tracing::field::{Field, Visit};
use tracing::{Event, Level, Subscriber};
use tracing_subscriber::Layer;
use tracing_subscriber::layer::Context;

/// How often the same line is written within a `WINDOW`.
const SAME_MAX: u32 = 60;
const WINDOW: Duration = Duration::from_secs(60);
/// Most different lines that are counted. Further ones pass.
const LINES_MAX: usize = 1_024;
/// How much of a line is shown again with its count, in characters.
const SHOWN_MAX: usize = 200;

static LINES: Mutex<Lines> = Mutex::new(Lines(BTreeMap::new()));

/// The lines of the last minute, by the hash of their text.
struct Lines(BTreeMap<u64, Line>);

struct Line {
    since: Instant,
    times: u32,
    level: Level,
    shown: String,
}

impl Lines {
    /// Counts a line. False when it was written often enough.
    fn admit(&mut self, level: Level, text: &str, now: Instant) -> bool {
        let mut hasher = DefaultHasher::new();
        text.hash(&mut hasher);
        let hash = hasher.finish();
        if let Some(line) = self.0.get_mut(&hash) {
            line.times = line.times.saturating_add(1);
            return line.times <= SAME_MAX;
        }
        if self.0.len() < LINES_MAX {
            let shown = text.chars().take(SHOWN_MAX).collect();
            self.0.insert(hash, Line { since: now, times: 1, level, shown });
        }
        true
    }

    /// Forgets the lines whose window is over. Returns those that were held back, and how often.
    fn forget(&mut self, now: Instant) -> Vec<(Level, u32, String)> {
        let mut held_back = Vec::new();
        self.0.retain(|_, line| {
            let is_over = now.duration_since(line.since) >= WINDOW;
            if is_over && line.times > SAME_MAX {
                held_back.push((line.level, line.times - SAME_MAX, std::mem::take(&mut line.shown)));
            }
            !is_over
        });
        held_back
    }
}

/// Stands between the filter and the layer that writes lines.
pub struct RepeatLimit;

impl<S: Subscriber> Layer<S> for RepeatLimit {
    fn event_enabled(&self, event: &Event<'_>, _context: Context<'_, S>) -> bool {
        let level = *event.metadata().level();
        if level > Level::INFO {
            return true;
        }
        let mut text = Text(event.metadata().target().to_owned());
        event.record(&mut text);
        LINES.lock().admit(level, &text.0, Instant::now())
    }
}

/// The text of a line without its time.
struct Text(String);

impl Visit for Text {
    fn record_debug(&mut self, field: &Field, value: &dyn fmt::Debug) {
        // Writing to a string cannot fail.
        let _ = match field.name() {
            "message" => write!(self.0, " {value:?}"),
            name => write!(self.0, " {name}={value:?}"),
        };
    }
}

/// Logs how often lines were held back. Call it every few seconds.
pub fn report() {
    let held_back = LINES.lock().forget(Instant::now());
    for (level, times, line) in held_back {
        match level {
            Level::ERROR => tracing::error!(times, line, "suppressed a repeated log line"),
            Level::WARN => tracing::warn!(times, line, "suppressed a repeated log line"),
            _ => tracing::info!(times, line, "suppressed a repeated log line"),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_line_that_repeats_is_held_back_and_counted() {
        let (mut lines, begun) = (Lines(BTreeMap::new()), Instant::now());
        let written = (0..1_000).filter(|_| lines.admit(Level::ERROR, "n2 does not answer", begun)).count();
        assert_eq!(written, SAME_MAX as usize);
        assert!(lines.admit(Level::ERROR, "n3 does not answer", begun), "another line");
        assert!(lines.forget(begun + WINDOW / 2).is_empty());
        let held_back = lines.forget(begun + WINDOW);
        assert_eq!(held_back, [(Level::ERROR, 1_000 - SAME_MAX, "n2 does not answer".to_owned())]);
        assert!(lines.admit(Level::ERROR, "n2 does not answer", begun + WINDOW), "once more in the next minute");
    }

    #[test]
    fn more_lines_than_are_counted_pass() {
        let (mut lines, now) = (Lines(BTreeMap::new()), Instant::now());
        assert!((0..2 * LINES_MAX).all(|number| lines.admit(Level::INFO, &format!("line {number}"), now)));
        assert_eq!(lines.0.len(), LINES_MAX);
    }
}
