//! Parses and formats a site's business hours, including lunch breaks, multiple shifts and night shifts.
//! Invariant: the hours that are read back are equivalent to those that were set. Hours after midnight move to the next
//! day, and adjacent shifts are merged.

use jiff::civil::Date;
use node_base::http::problem::Problem;
use proto::model::desk::{Day, Hours, TimeRange, Weekday};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use utoipa::ToSchema;

const DAYS: [&str; 7] = ["mon", "tue", "wed", "thu", "fri", "sat", "sun"];
const WHOLE_DAYS: [&str; 7] = ["monday", "tuesday", "wednesday", "thursday", "friday", "saturday", "sunday"];
/// Minutes in a day.
const DAY_MINUTES: u16 = 1_440;

/// The site's business hours, in its own time zone. Conversations are not assigned automatically outside business
/// hours.
#[derive(Debug, Clone, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct HoursView {
    /// Name of the time zone in the IANA database.
    #[schema(min_length = 1, max_length = 256, example = "Asia/Shanghai")]
    pub zone: String,
    /// The weekly schedule, with one entry per shift. A shift whose end time is before its start time ends on the next
    /// day.
    #[serde(default)]
    pub week: Vec<WeeklyHours>,
    /// Dates with special hours. A holiday has no hours.
    #[serde(default)]
    pub days: Vec<DayView>,
}

#[derive(Debug, Clone, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
#[schema(as = OpenOn)]
pub struct WeeklyHours {
    /// One of mon, tue, wed, thu, fri, sat and sun.
    #[schema(pattern = "^[A-Za-z]{3,9}$", example = "mon")]
    pub day: String,
    #[schema(pattern = "^[0-9]{1,2}([:.][0-9]{2})?( ?[AaPp][Mm])?$", example = "09:00")]
    pub from: String,
    /// The end time. Use 24:00 for the end of the day.
    #[schema(pattern = "^[0-9]{1,2}([:.][0-9]{2})?( ?[AaPp][Mm])?$", example = "18:00")]
    pub to: String,
}

#[derive(Debug, Clone, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct DayView {
    #[schema(pattern = "^[0-9]{4}-[0-9]{2}-[0-9]{2}$", example = "2026-12-25")]
    pub date: String,
    #[serde(default)]
    pub open: Vec<TimeRangeView>,
}

#[derive(Debug, Clone, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
#[schema(as = StretchView)]
pub struct TimeRangeView {
    #[schema(pattern = "^[0-9]{1,2}([:.][0-9]{2})?( ?[AaPp][Mm])?$", example = "10:00")]
    pub from: String,
    #[schema(pattern = "^[0-9]{1,2}([:.][0-9]{2})?( ?[AaPp][Mm])?$", example = "14:00")]
    pub to: String,
}

impl HoursView {
    pub fn of(hours: Hours) -> HoursView {
        let open_on = |(day, range): (Weekday, TimeRange)| WeeklyHours {
            day: DAYS[usize::from(day.0.min(6))].to_owned(),
            from: time(range.from),
            to: time(range.to),
        };
        let day = |day: Day| {
            let (year, month, date) = (day.date / 10_000, day.date / 100 % 100, day.date % 100);
            let range = |span: TimeRange| TimeRangeView { from: time(span.from), to: time(span.to) };
            let open = day.open.into_iter().map(range).collect();
            DayView { date: format!("{year:04}-{month:02}-{date:02}"), open }
        };
        HoursView {
            zone: hours.zone,
            week: hours.week.into_iter().map(open_on).collect(),
            days: hours.days.into_iter().map(day).collect(),
        }
    }

    /// # Errors
    /// 422: an entry is not valid. The text names it and says why.
    pub fn hours(self) -> Result<Hours, Problem> {
        let zone = self.zone.trim().to_owned();
        if !crate::site::business_hours::is_zone(&zone) {
            let detail = format!("hours.zone: unknown time zone {zone:?}: use a name like Asia/Shanghai");
            return Err(Problem::refused(detail));
        }
        let mut week: [Vec<TimeRange>; 7] = Default::default();
        for (line, WeeklyHours { day, from, to }) in (1..).zip(&self.week) {
            let invalid =
                |reason: &str| Problem::refused(format!("hours.week, entry {line} ({day} {from} to {to}): {reason}"));
            let today = day_of(day).ok_or_else(|| invalid("day must be one of mon tue wed thu fri sat sun"))?;
            let (shift, after_midnight) = shift(from, to).map_err(invalid)?;
            week[today].push(shift);
            week[(today + 1) % 7].extend(after_midnight);
        }
        let days = days(&self.days, &week)?;
        let day_ranges = |(day, shifts): (u8, Vec<TimeRange>)| {
            merge_shifts(shifts).into_iter().map(move |span| (Weekday(day), span))
        };
        Ok(Hours { zone, week: (0..7).zip(week).flat_map(day_ranges).collect(), days })
    }
}

/// Parses the dates with special hours.
fn days(given: &[DayView], week: &[Vec<TimeRange>; 7]) -> Result<Vec<Day>, Problem> {
    let mut days: BTreeMap<Date, Vec<TimeRange>> = BTreeMap::new();
    let mut after_midnight = Vec::new();
    for (line, DayView { date, open }) in (1..).zip(given) {
        let invalid = |reason: &str| Problem::refused(format!("hours.days, entry {line} ({date}): {reason}"));
        let at = date_of(date).ok_or_else(|| invalid("invalid date: use a date like 2026-12-25"))?;
        let shifts = days.entry(at).or_default();
        for TimeRangeView { from, to } in open {
            let (today, tomorrow) = shift(from, to).map_err(|reason| invalid(&format!("{from} to {to}: {reason}")))?;
            shifts.push(today);
            after_midnight.extend(tomorrow.and_then(|shift| Some((at.tomorrow().ok()?, shift))));
        }
    }
    for (date, shift) in after_midnight {
        // The next day keeps its usual hours.
        let usual = || week[date.weekday().to_monday_zero_offset() as usize].clone();
        days.entry(date).or_insert_with(usual).push(shift);
    }
    let number =
        |date: Date| date.year().unsigned_abs() as u32 * 10_000 + date.month() as u32 * 100 + date.day() as u32;
    Ok(days.into_iter().map(|(date, shifts)| Day { date: number(date), open: merge_shifts(shifts) }).collect())
}

/// Sorts the shifts, and merges those that touch or overlap.
fn merge_shifts(mut shifts: Vec<TimeRange>) -> Vec<TimeRange> {
    shifts.sort_unstable();
    let mut merged: Vec<TimeRange> = Vec::with_capacity(shifts.len());
    for shift in shifts {
        match merged.last_mut() {
            Some(last) if shift.from <= last.to => last.to = last.to.max(shift.to),
            _ => merged.push(shift),
        }
    }
    merged
}

fn time(minute: u16) -> String {
    format!("{:02}:{:02}", minute / 60, minute % 60)
}

/// The part of a shift on the day on which it begins, and the part after midnight.
fn shift(from: &str, to: &str) -> Result<(TimeRange, Option<TimeRange>), &'static str> {
    let (Some(from), Some(to)) = (minute_of(from), minute_of(to)) else {
        return Err("invalid time: use a time like 09:00, from 00:00 to 24:00");
    };
    match () {
        () if from == DAY_MINUTES => Err("a shift cannot start at 24:00: use 00:00 on the next day"),
        () if from < to => Ok((TimeRange { from, to }, None)),
        () if to == 0 => Ok((TimeRange { from, to: DAY_MINUTES }, None)),
        () if to < from => Ok((TimeRange { from, to: DAY_MINUTES }, Some(TimeRange { from: 0, to }))),
        () => Err("the start and end times are the same: use 00:00 to 24:00 for the whole day"),
    }
}

/// Reads the name of a day, also a longer one such as `Monday`.
fn day_of(text: &str) -> Option<usize> {
    let text = text.trim().to_lowercase();
    WHOLE_DAYS.iter().position(|day| text.len() >= DAYS[0].len() && day.starts_with(&text))
}

/// Reads a time of day: `09:00`, but also `9`, `9.30` and `6:30 pm`.
fn minute_of(text: &str) -> Option<u16> {
    let text = text.trim().to_lowercase();
    let (clock, hour_offset) = match (text.strip_suffix("am"), text.strip_suffix("pm")) {
        (Some(clock), _) => (clock.trim_end(), Some(0)),
        (_, Some(clock)) => (clock.trim_end(), Some(12)),
        _ => (text.as_str(), None),
    };
    let (hour, minute) = clock.split_once([':', '：', '.']).unwrap_or((clock, "00"));
    let is_number = |text: &str| text.len() <= 2 && text.bytes().all(|byte| byte.is_ascii_digit());
    if !is_number(hour) || !is_number(minute) || minute.len() != 2 {
        return None;
    }
    let (hour, minute): (u16, u16) = (hour.parse().ok()?, minute.parse().ok()?);
    let hour = match hour_offset {
        None => hour,
        Some(hour_offset) if (1..=12).contains(&hour) => hour % 12 + hour_offset,
        Some(_) => return None,
    };
    (minute < 60 && hour * 60 + minute <= DAY_MINUTES).then_some(hour * 60 + minute)
}

fn date_of(text: &str) -> Option<Date> {
    let text = text.trim();
    text.parse().ok().filter(|date: &Date| text.len() == 10 && date.year() > 0)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn set(json: &str) -> Result<Hours, Problem> {
        serde_json::from_str::<HoursView>(json).unwrap().hours()
    }

    #[test]
    fn hours_round_trip() {
        let json = r#"{"zone":"UTC","week":[{"day":"mon","from":"09:00","to":"24:00"}],"days":[{"date":"2026-12-25","open":[]},{"date":"2026-12-31","open":[{"from":"10:00","to":"14:30"}]}]}"#;
        let hours = set(json).ok().unwrap();
        assert_eq!(hours.week, [(Weekday(0), TimeRange { from: 540, to: 1_440 })]);
        assert_eq!(serde_json::to_string(&HoursView::of(hours)).unwrap(), json);
    }

    #[test]
    fn a_lunch_break_two_shifts_and_a_night_shift_work() {
        let range = |from: u16, to: u16| TimeRange { from: from * 60, to: to * 60 };
        let week = |entries: &[(&str, &str, &str)]| {
            let entry =
                |(day, from, to): &(&str, &str, &str)| format!(r#"{{"day":"{day}","from":"{from}","to":"{to}"}}"#);
            let entries: Vec<String> = entries.iter().map(entry).collect();
            let hours = set(&format!(r#"{{"zone":"UTC","week":[{}]}}"#, entries.join(","))).ok().unwrap();
            hours.week.into_iter().map(|(day, range)| (day.0, range)).collect::<Vec<_>>()
        };
        let lunch = week(&[("mon", "13:00", "18:00"), ("Monday", "9:00", "12:00")]);
        assert_eq!(lunch, [(0, range(9, 12)), (0, range(13, 18))]);
        let shifts = week(&[("tue", "06:00", "14:00"), ("tue", "14:00", "22:00")]);
        assert_eq!(shifts, [(1, range(6, 22))], "adjacent shifts are merged");
        let night = week(&[("sun", "22:00", "06:00"), ("mon", "06:00", "8")]);
        assert_eq!(night, [(0, range(0, 8)), (6, range(22, 24))]);
        let until_midnight = week(&[("Fri", "6 pm", "00:00"), ("sat", "00:00", "24:00")]);
        assert_eq!(until_midnight, [(4, range(18, 24)), (5, range(0, 24))]);
    }

    #[test]
    fn night_shift_on_a_special_date_keeps_the_next_days_hours() {
        // The date is a Thursday. Friday gets special hours only because of the night shift.
        let json = r#"{"zone":"UTC","week":[{"day":"fri","from":"09:00","to":"18:00"}],
            "days":[{"date":"2026-12-31","open":[{"from":"20:00","to":"02:00"}]}]}"#;
        let hours = set(json).ok().unwrap();
        let open = |date: u32| hours.days.iter().find(|day| day.date == date).unwrap().open.clone();
        assert_eq!(open(20_261_231), [TimeRange { from: 1_200, to: 1_440 }]);
        assert_eq!(open(20_270_101), [TimeRange { from: 0, to: 120 }, TimeRange { from: 540, to: 1_080 }]);
    }

    #[test]
    fn error_names_the_invalid_entry_and_the_reason() {
        for (zone, day, from, to, date, expected) in [
            ("Mars/Olympus", "mon", "09:00", "18:00", "2026-12-25", "unknown time zone \"Mars/Olympus\""),
            (
                "UTC",
                "Caturday",
                "09:00",
                "18:00",
                "2026-12-25",
                "hours.week, entry 2 (Caturday 09:00 to 18:00): day must be",
            ),
            ("UTC", "mon", "09:60", "18:00", "2026-12-25", "use a time like 09:00"),
            ("UTC", "mon", "+9:00", "18:00", "2026-12-25", "use a time like 09:00"),
            ("UTC", "mon", "09:00", "24:01", "2026-12-25", "use a time like 09:00"),
            ("UTC", "mon", "09:00", "13 pm", "2026-12-25", "use a time like 09:00"),
            ("UTC", "mon", "09:00", "09:00", "2026-12-25", "times are the same"),
            ("UTC", "mon", "09:00", "18:00", "2026-02-30", "hours.days, entry 1 (2026-02-30): invalid date"),
            ("UTC", "mon", "09:00", "18:00", "20261225", "invalid date"),
        ] {
            let first = r#"{"day":"sun","from":"09:00","to":"10:00"}"#;
            let json = format!(
                r#"{{"zone":"{zone}","week":[{first},{{"day":"{day}","from":"{from}","to":"{to}"}}],"days":[{{"date":"{date}"}}]}}"#
            );
            let refused = set(&json).unwrap_err().detail;
            assert!(refused.contains(expected), "{refused}");
        }
    }
}
