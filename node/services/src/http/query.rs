//! Parses query strings.
//! Invariant: an error names the parameter or its value, and explains what to send.

use actix_web::HttpRequest;
use actix_web::error::QueryPayloadError;
use jiff::Timestamp;
use jiff::civil::{DateTime, Time};
use jiff::tz::TimeZone;
use node_base::http::problem::Problem;
use node_sockets::site::business_hours;
use serde::{Deserialize, Deserializer};
use std::collections::BTreeSet;
use std::str::FromStr;
use utoipa::openapi::path::Parameter;

/// A time in a query: milliseconds since 1970, a time with its offset from UTC, or a local date or time.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum QueryTime {
    /// Milliseconds since 1970.
    At(u64),
    Local(DateTime),
}

impl QueryTime {
    /// The time in milliseconds since 1970. `zone` applies to a date or a time without an offset.
    pub fn ms(self, zone: &TimeZone) -> u64 {
        match self {
            QueryTime::At(ms) => ms,
            QueryTime::Local(time) => time.to_zoned(zone.clone()).map_or(0, |at| unix_ms(at.timestamp())),
        }
    }

    /// This time as the end of a range that starts at `from`. If both are the same date, the range covers that whole
    /// day.
    pub fn end_of_range(self, from: Option<QueryTime>) -> QueryTime {
        match self {
            QueryTime::Local(day) if from == Some(self) && day.time() == Time::midnight() => {
                QueryTime::Local(day.tomorrow().unwrap_or(day))
            }
            _ => self,
        }
    }
}

/// Looks up the `zone` parameter.
/// # Errors
/// 400: the time zone is unknown.
pub fn parse_zone(name: &str) -> Result<TimeZone, Problem> {
    business_hours::zone(name).ok_or_else(|| Problem::bad_request("unknown time zone: use a name like Asia/Shanghai"))
}

/// Converts a list's `from` and `to` to milliseconds since 1970. Dates mean the same as in reports.
pub fn range_ms(from: Option<QueryTime>, to: Option<QueryTime>, zone: &TimeZone) -> (Option<u64>, Option<u64>) {
    (from.map(|from| from.ms(zone)), to.map(|to| to.end_of_range(from).ms(zone)))
}

/// Times before 1970 count as 1970.
fn unix_ms(at: Timestamp) -> u64 {
    u64::try_from(at.as_millisecond()).unwrap_or(0)
}

impl FromStr for QueryTime {
    type Err = String;

    fn from_str(text: &str) -> Result<QueryTime, String> {
        // An unescaped plus sign arrives as a space.
        let with_offset = || text.parse::<Timestamp>().or_else(|_| text.replace(' ', "+").parse());
        let time = text.parse().map(QueryTime::At).ok();
        let time = time.or_else(|| with_offset().ok().map(|at| QueryTime::At(unix_ms(at))));
        time.or_else(|| text.parse().ok().map(QueryTime::Local)).ok_or_else(|| {
            format!(
                "`{text}` is not a valid time: use a date like 2026-12-17, a time like \
                2026-12-17T08:00:00Z, or milliseconds since 1970"
            )
        })
    }
}

impl<'de> Deserialize<'de> for QueryTime {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<QueryTime, D::Error> {
        String::deserialize(deserializer)?.parse().map_err(serde::de::Error::custom)
    }
}

/// The names of a path's query parameters that are whole numbers.
pub(super) struct NumberParameters(BTreeSet<String>);

impl NumberParameters {
    pub(super) fn of<'a>(parameters: impl Iterator<Item = &'a Parameter>) -> NumberParameters {
        NumberParameters(parameters.filter(|one| is_number(one)).map(|one| one.name.clone()).collect())
    }
}

fn is_number(parameter: &Parameter) -> bool {
    serde_json::to_value(parameter).is_ok_and(|one| one["schema"]["type"] == "integer")
}

/// The refusal for a query that cannot be read.
pub fn refusal(error: &QueryPayloadError, request: &HttpRequest) -> Problem {
    Problem::bad_request(reason(error, request.app_data(), request.query_string()))
}

fn reason(error: &QueryPayloadError, numbers: Option<&NumberParameters>, query: &str) -> String {
    let message = match error {
        QueryPayloadError::Deserialize(error) => error.to_string(),
        other => other.to_string(),
    };
    // These errors name neither the parameter nor its value.
    if message.contains("was not `true` or `false`") {
        return "a boolean parameter must be `true` or `false`".into();
    }
    if !["invalid digit", "parse integer", "number too"].iter().any(|part| message.contains(part)) {
        return message;
    }
    let is_wrong = |value: &str| value.parse::<u64>().is_err() && value.parse::<QueryTime>().is_err();
    let mut given = url::form_urlencoded::parse(query.as_bytes());
    let wrong =
        given.find(|(name, value)| is_wrong(value) && numbers.is_some_and(|numbers| numbers.0.contains(name.as_ref())));
    wrong.map_or(message, |(name, value)| format!("{name} must be a whole number, not `{value}`"))
}

#[cfg(test)]
mod tests {
    use super::*;
    use actix_web::web::Query;
    use std::collections::BTreeMap;

    #[test]
    fn times_are_parsed_in_common_formats() {
        let berlin = TimeZone::get("Europe/Berlin").unwrap();
        for (written, meant) in [
            ("1797462000000", "2026-12-16T23:00:00Z"),
            ("2026-12-17", "2026-12-16T23:00:00Z"),
            ("2026-12-17T08:30", "2026-12-17T07:30:00Z"),
            ("2026-12-17T08:30:00Z", "2026-12-17T08:30:00Z"),
            ("2026-12-17T08:30:00+08:00", "2026-12-17T00:30:00Z"),
            ("2026-12-17T08:30:00 08:00", "2026-12-17T00:30:00Z"),
            ("1969-12-31", "1970-01-01T00:00:00Z"),
        ] {
            let ms = written.parse::<QueryTime>().unwrap().ms(&berlin);
            assert_eq!(ms, unix_ms(meant.parse().unwrap()), "{written}");
        }
        for wrong in ["", "yesterday", "17.12.2026", "-1", "2026-13-01"] {
            assert!(wrong.parse::<QueryTime>().unwrap_err().contains("2026-12-17"), "{wrong}");
        }
    }

    #[test]
    fn dates_of_a_range_are_in_its_zone() {
        let ms = |time: &str| Some(unix_ms(time.parse().unwrap()));
        let kiritimati = parse_zone("Pacific/Kiritimati").unwrap();
        for (to, end) in [
            ("2026-12-18", "2026-12-17T10:00:00Z"),
            ("2026-12-17", "2026-12-17T10:00:00Z"),
            ("2026-12-17T08:00:00Z", "2026-12-17T08:00:00Z"),
        ] {
            let range = range_ms("2026-12-17".parse().ok(), to.parse().ok(), &kiritimati);
            assert_eq!(range, (ms("2026-12-16T10:00:00Z"), ms(end)), "{to}");
        }
        assert!(parse_zone("Mars/Olympus").is_err());
    }

    #[test]
    fn error_names_the_parameter_that_is_not_a_number() {
        let error = Query::<BTreeMap<String, u32>>::from_query("limit=ten").unwrap_err();
        let numbers = NumberParameters(["limit".to_owned()].into());
        let message = reason(&error, Some(&numbers), "q=a&from=2026-12-17&limit=ten");
        assert_eq!(message, "limit must be a whole number, not `ten`");
        assert!(reason(&error, None, "limit=ten").contains("digit"), "the parameter is not known");
    }
}
