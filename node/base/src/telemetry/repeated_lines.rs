//! Suppresses repeated log lines, so that a persistent failure does not fill the disk.
//! Invariant: a later line reports how often a line was suppressed. Lines at `debug` and `trace` always pass, because
//! an operator enabled them.

use parking_lot::Mutex;
use std::collections::BTreeMap;
use std::fmt::{self, Write};
use std::hash::{DefaultHasher, Hash, Hasher};
use std::time::{Duration, Instant};
use tracing::field::{Field, Visit};
use tracing::{Event, Level, Subscriber};
use tracing_subscriber::Layer;
use tracing_subscriber::layer::Context;

/// The maximum number of identical lines within a `WINDOW`.
const IDENTICAL_MAX: u32 = 60;
const WINDOW: Duration = Duration::from_secs(60);
/// The maximum number of distinct lines that are tracked. Further lines always pass.
const LINES_MAX: usize = 1_024;
/// How many characters of a suppressed line are logged with its count.
const EXCERPT_CHARS_MAX: usize = 200;

static LINES: Mutex<Lines> = Mutex::new(Lines(BTreeMap::new()));

/// The lines of the last minute, by the hash of their text.
struct Lines(BTreeMap<u64, Line>);

struct Line {
    since: Instant,
    times: u32,
    level: Level,
    excerpt: String,
}

impl Lines {
    /// Counts a line. Returns false if it should be suppressed.
    fn admit(&mut self, level: Level, text: &str, now: Instant) -> bool {
        let mut hasher = DefaultHasher::new();
        text.hash(&mut hasher);
        let hash = hasher.finish();
        if let Some(line) = self.0.get_mut(&hash) {
            line.times = line.times.saturating_add(1);
            return line.times <= IDENTICAL_MAX;
        }
        if self.0.len() < LINES_MAX {
            let excerpt = text.chars().take(EXCERPT_CHARS_MAX).collect();
            self.0.insert(hash, Line { since: now, times: 1, level, excerpt });
        }
        true
    }

    /// Removes the lines whose window has ended. Returns those that were suppressed, with their counts.
    fn remove_expired(&mut self, now: Instant) -> Vec<(Level, u32, String)> {
        let mut suppressed = Vec::new();
        self.0.retain(|_, line| {
            let is_over = now.duration_since(line.since) >= WINDOW;
            if is_over && line.times > IDENTICAL_MAX {
                suppressed.push((line.level, line.times - IDENTICAL_MAX, std::mem::take(&mut line.excerpt)));
            }
            !is_over
        });
        suppressed
    }
}

/// A layer between the filter and the layer that writes lines.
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

/// Logs how often lines were suppressed. Call it every few seconds.
pub fn report() {
    let suppressed = LINES.lock().remove_expired(Instant::now());
    for (level, times, line) in suppressed {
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
    fn repeated_line_is_suppressed_and_counted() {
        let (mut lines, start) = (Lines(BTreeMap::new()), Instant::now());
        let written = (0..1_000).filter(|_| lines.admit(Level::ERROR, "n2 does not answer", start)).count();
        assert_eq!(written, IDENTICAL_MAX as usize);
        assert!(lines.admit(Level::ERROR, "n3 does not answer", start), "a different line is not suppressed");
        assert!(lines.remove_expired(start + WINDOW / 2).is_empty());
        let suppressed = lines.remove_expired(start + WINDOW);
        assert_eq!(suppressed, [(Level::ERROR, 1_000 - IDENTICAL_MAX, "n2 does not answer".to_owned())]);
        assert!(
            lines.admit(Level::ERROR, "n2 does not answer", start + WINDOW),
            "the line passes again in the next window"
        );
    }

    #[test]
    fn lines_beyond_the_tracking_limit_pass() {
        let (mut lines, now) = (Lines(BTreeMap::new()), Instant::now());
        assert!((0..2 * LINES_MAX).all(|number| lines.admit(Level::INFO, &format!("line {number}"), now)));
        assert_eq!(lines.0.len(), LINES_MAX);
    }
}
