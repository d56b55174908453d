//! Formats times for operators.

/// Formats milliseconds since 1970 as `2027-01-31 12:00 UTC`.
pub fn format_time(at_ms: u64) -> String {
    let time = i64::try_from(at_ms).ok().and_then(|ms| jiff::Timestamp::from_millisecond(ms).ok());
    time.unwrap_or(jiff::Timestamp::MAX).strftime("%Y-%m-%d %H:%M UTC").to_string()
}
