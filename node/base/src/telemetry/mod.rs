//! Logs, metrics, warnings and message traces. This file sets up the log: filtered text or JSON on standard error.
//! Invariant: an event is one line, whatever text it contains. Standard output is reserved for command output.

pub mod copy_progress;
pub mod cpu_time;
pub mod message_trace;
pub mod metric_recorder;
pub mod metrics;
pub mod repeated_lines;
pub mod warnings;

use crate::telemetry::repeated_lines::RepeatLimit;
use parking_lot::Mutex;
use std::fmt;
use std::io::IsTerminal;
use std::sync::OnceLock;
use tracing::field::Field;
use tracing_subscriber::field::MakeExt;
use tracing_subscriber::fmt::format::{FormatFields, Writer, debug_fn};
use tracing_subscriber::layer::SubscriberExt;
use tracing_subscriber::util::SubscriberInitExt;
use tracing_subscriber::{EnvFilter, Registry, reload};

/// The default log filter.
const FILTER_DEFAULT: &str = "info,openraft=error";
/// Verbose libraries, each with the level that applies unless the filter names the library.
/// At `info`, ractor gives each actor a span, which is entered for every message and whose memory is never freed.
const NOISY_LIBRARIES: [(&str, &str); 3] = [("openraft", "error"), ("actix_server", "warn"), ("ractor", "warn")];

/// The maximum length of a field value in a text line, in bytes before escaping.
const FIELD_BYTES_MAX: usize = 4_096;
/// The maximum length of client-supplied text in a log line, in bytes.
const EXCERPT_BYTES_MAX: usize = 64;

const LEVELS: [&str; 6] = ["off", "error", "warn", "info", "debug", "trace"];
/// Crate names that are valid in a filter without a level. Such a name enables all logs of the crate.
const TARGETS: [&str; 6] = ["node", "cluster", "storage", "chat", "proto", "openraft"];

/// Logging.
#[derive(Debug, Clone, clap::Args)]
pub struct LogConfig {
    /// Log filter: `level` or `target=level`, separated by commas.
    #[arg(long = "log", env = "EVERDESK_LOG", value_name = "FILTER", default_value = FILTER_DEFAULT)]
    pub filter: String,
    /// Log format.
    #[arg(long = "log-format", env = "EVERDESK_LOG_FORMAT", value_enum, default_value_t = LogFormat::Text)]
    pub format: LogFormat,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, clap::ValueEnum)]
pub enum LogFormat {
    Text,
    /// One JSON object per line.
    Json,
}

/// Starts logging. Call it once per process.
/// # Errors
/// The filter is invalid. The error names the flag.
pub fn init(config: &LogConfig) -> Result<(), String> {
    let filter = parse(&config.filter).map_err(|error| format!("--log {}: {error}", config.filter))?;
    let (filter, handle) = reload::Layer::new(filter);
    let lines = tracing_subscriber::fmt::layer().with_writer(std::io::stderr);
    let started = match config.format {
        LogFormat::Json => tracing_subscriber::registry()
            .with(filter)
            .with(RepeatLimit)
            .with(lines.json().flatten_event(true))
            .try_init(),
        LogFormat::Text => {
            let lines = lines.with_ansi(std::io::stderr().is_terminal()).fmt_fields(escaped_fields());
            tracing_subscriber::registry().with(filter).with(RepeatLimit).with(lines).try_init()
        }
    };
    started.map_err(|error| error.to_string())?;
    // `try_init` succeeds only once per process, so this is not set yet.
    let _ = FILTER.set((handle, config.filter.clone()));
    *CURRENT.lock() = config.filter.clone();
    Ok(())
}

/// Truncates client-supplied text for a log field.
pub fn excerpt(text: &str) -> &str {
    &text[..text.floor_char_boundary(EXCERPT_BYTES_MAX)]
}

/// Formats the fields of a text line. Errors quote what clients, mail servers and peers sent, so every value is escaped
/// and truncated, including values that libraries log.
fn escaped_fields() -> impl for<'writer> FormatFields<'writer> + 'static {
    let write = |writer: &mut Writer<'_>, field: &Field, value: &dyn fmt::Debug| {
        if field.name() != "message" {
            write!(writer, "{}=", field.name())?;
        }
        let text = format!("{value:?}");
        let (kept, omitted) = text.split_at(text.floor_char_boundary(FIELD_BYTES_MAX));
        for c in kept.chars() {
            // Unicode also has line separators and characters that reorder text.
            match c.is_control() || matches!(c, '\u{2028}'..='\u{202e}' | '\u{2066}'..='\u{2069}') {
                true => write!(writer, "{}", c.escape_default())?,
                false => writer.write_char(c)?,
            }
        }
        writer.write_str(if omitted.is_empty() { "" } else { "..." })
    };
    debug_fn(write).delimited(" ")
}

/// The reload handle of the process-wide filter, and the filter's text at startup.
static FILTER: OnceLock<(reload::Handle<EnvFilter, Registry>, String)> = OnceLock::new();

/// The text of the current filter.
static CURRENT: Mutex<String> = Mutex::new(String::new());

/// The current filter; `None` when logging was not started.
pub fn filter() -> Option<String> {
    FILTER.get().map(|_| CURRENT.lock().clone())
}

/// Parses a filter. A level without a target does not apply to the libraries in `NOISY_LIBRARIES`, because at `info`
/// openraft writes megabytes a minute.
/// # Errors
/// The filter is malformed, or a word is neither a level nor a crate. Such a filter would silence all logs.
pub fn parse(text: &str) -> Result<EnvFilter, String> {
    let parts: Vec<&str> = text.split(',').map(str::trim).filter(|part| !part.is_empty()).collect();
    let is_level = |word: &str| LEVELS.iter().any(|level| level.eq_ignore_ascii_case(word));
    let is_crate = |word: &str| TARGETS.contains(&word) || word.starts_with("node_");
    let is_known = |word: &str| word.contains(['=', '[', ':']) || is_level(word) || is_crate(word);
    if let Some(unknown) = parts.iter().find(|part| !is_known(part)) {
        return Err(format!("`{unknown}` is not a log level: use one of {}, or TARGET=LEVEL", LEVELS.join(", ")));
    }
    let is_verbose = parts.iter().any(|part| is_level(part) && !matches!(*part, "off" | "error"));
    let is_unnamed = |target: &str| !parts.iter().any(|part| part.starts_with(target));
    let quiet = NOISY_LIBRARIES.iter().filter(|(target, _)| is_verbose && is_unnamed(target));
    let quiet: String = quiet.map(|(target, level)| format!(",{target}={level}")).collect();
    EnvFilter::try_new(format!("{}{quiet}", parts.join(","))).map_err(|error| error.to_string())
}

/// Replaces the filter. `None` restores the filter from startup.
/// # Errors
/// The filter is invalid, or logging was not started.
pub fn set_filter(filter: Option<&str>) -> Result<(), String> {
    let (handle, startup_filter) = FILTER.get().ok_or("logging is not initialized")?;
    let text = filter.unwrap_or(startup_filter);
    handle.reload(parse(text)?).map_err(|error| error.to_string())?;
    *CURRENT.lock() = text.to_owned();
    Ok(())
}

/// The maximum length of a filter, in bytes.
pub const FILTER_BYTES_MAX: usize = 256;

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn outside_text_cannot_add_lines_or_terminal_escapes() {
        let file = tempfile::NamedTempFile::new().unwrap();
        let log = tracing_subscriber::fmt().with_ansi(false).fmt_fields(escaped_fields());
        let hostile = format!("é\r\nINFO \u{1b}[2J\u{9b}\u{2028}{}", "界".repeat(10_000));
        tracing::subscriber::with_default(log.with_writer(file.reopen().unwrap()).finish(), || {
            tracing::warn!(error = %hostile, name = excerpt(&hostile), last = 7, "SMTP: {hostile}");
        });
        let line = std::fs::read_to_string(file.path()).unwrap();
        assert_eq!(line.matches(r"é\r\nINFO \u{1b}[2J\u{9b}\u{2028}界").count(), 3, "{line}");
        assert!(line.ends_with("界\" last=7\n") && line.len() < 3 * FIELD_BYTES_MAX, "{line}");
        assert!(!line.trim_end().contains(char::is_control), "{line}");
    }

    #[test]
    fn filter_rejects_typos_and_plain_level_keeps_openraft_quiet() {
        for wrong in ["wran", "node=debug,inf", "debugg"] {
            assert!(parse(wrong).is_err_and(|error| error.contains("is not a log level")), "{wrong}");
        }
        for wrong in ["no=such=thing", "node=wran"] {
            assert!(parse(wrong).is_err(), "{wrong}");
        }
        for plain in ["info", "WARN", "node=debug,info", FILTER_DEFAULT] {
            assert!(parse(plain).unwrap().to_string().contains("openraft=error"), "{plain}");
        }
        assert!(parse(FILTER_DEFAULT).unwrap().to_string().contains("ractor=warn"));
        for own in ["info,openraft=info", "off", "node=debug", "node_search", "openraft"] {
            assert!(!parse(own).unwrap().to_string().contains("openraft=error"), "{own}");
        }
    }
}
