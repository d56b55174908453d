//! Divides a report's time range into the days and hours of a time zone.
//! Invariant: every period begins and ends on a boundary of the stored figures.

use super::query::Granularity;
use jiff::civil::Date;
use jiff::tz::TimeZone;
use jiff::{Timestamp, ToSpan};
use proto::peer::report::{HOUR_MS, QUARTER_MS, QUARTERS};

/// How often a zone's UTC offset is sampled within a report. It stays the same for months.
const OFFSET_SAMPLE_INTERVAL_MS: usize = 30 * 86_400_000;

/// A report's time unit: UTC hours, or quarter hours in zones whose days do not begin on a UTC hour.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Unit {
    Hour,
    Quarter,
}

impl Unit {
    pub fn ms(self) -> u64 {
        match self {
            Unit::Hour => HOUR_MS,
            Unit::Quarter => QUARTER_MS,
        }
    }

    pub fn per_hour(self) -> u32 {
        match self {
            Unit::Hour => 1,
            Unit::Quarter => QUARTERS,
        }
    }

    /// When the unit with this number begins, in milliseconds since 1970.
    pub fn start_ms(self, number: u32) -> u64 {
        u64::from(number) * self.ms()
    }

    /// Returns the unit that the zone's days need between `from_ms` and `to_ms`.
    pub fn for_days(zone: &TimeZone, (from_ms, to_ms): (u64, u64)) -> Unit {
        let is_between_hours = |ms: u64| {
            let at = i64::try_from(ms).ok().and_then(|ms| Timestamp::from_millisecond(ms).ok());
            at.is_some_and(|at| zone.to_offset(at).seconds() % 3_600 != 0)
        };
        // Fifteen samples are enough, because longer reports are rejected.
        let mut samples = (from_ms..to_ms).step_by(OFFSET_SAMPLE_INTERVAL_MS).take(15).chain([to_ms]);
        if samples.any(is_between_hours) { Unit::Quarter } else { Unit::Hour }
    }
}

/// Returns the time unit at which each period begins. A unit belongs to the day on which it begins.
pub fn starts(by: Granularity, unit: Unit, (first, end): (u32, u32), zone: &TimeZone) -> Vec<u32> {
    match by {
        Granularity::All => vec![first],
        Granularity::Hour => (first..end).step_by(unit.per_hour() as usize).collect(),
        Granularity::Day => {
            let begins = |date: Date| {
                let at = date.to_zoned(zone.clone()).ok()?.timestamp().as_millisecond();
                u32::try_from(u64::try_from(at).ok()?.div_ceil(unit.ms())).ok()
            };
            let today = date_of(unit.start_ms(first), zone);
            let days = (1..).map_while(|ahead: i32| today?.checked_add(ahead.days()).ok());
            let later = days.map_while(begins).skip_while(|at| *at <= first).take_while(|at| *at < end);
            std::iter::once(first).chain(later).collect()
        }
    }
}

/// The day of a time in milliseconds since 1970.
pub fn date_of(ms: u64, zone: &TimeZone) -> Option<Date> {
    let at = Timestamp::from_millisecond(i64::try_from(ms).ok()?).ok()?;
    Some(at.to_zoned(zone.clone()).date())
}

#[cfg(test)]
mod tests {
    use super::*;

    fn number(text: &str, unit: Unit) -> u32 {
        (text.parse::<Timestamp>().unwrap().as_millisecond() as u64 / unit.ms()) as u32
    }

    fn hour(text: &str) -> u32 {
        number(text, Unit::Hour)
    }

    #[test]
    fn days_begin_at_local_midnight_across_dst_changes() {
        let days = |zone: &str, from: &str, to: &str| {
            let zone = TimeZone::get(zone).unwrap();
            let range = (hour(from), hour(to));
            starts(Granularity::Day, Unit::Hour, range, &zone).iter().map(|start| start - range.0).collect::<Vec<u32>>()
        };
        assert_eq!(days("UTC", "2026-11-23T00:00:00Z", "2026-11-25T00:00:00Z"), [0, 24]);
        assert_eq!(days("Asia/Shanghai", "2026-11-23T00:00:00Z", "2026-11-25T00:00:00Z"), [0, 16, 40]);
        // The day on which the clocks go back has 25 hours, the one on which they go forward 23.
        assert_eq!(days("Europe/Berlin", "2026-10-24T22:00:00Z", "2026-10-27T00:00:00Z"), [0, 25, 49]);
        assert_eq!(days("Europe/Berlin", "2026-03-28T23:00:00Z", "2026-03-31T00:00:00Z"), [0, 23, 47]);
        // Midnight in Kolkata is at 18:30 UTC, so the hour from 18:00 belongs to the day before.
        assert_eq!(days("Asia/Kolkata", "2026-11-23T00:00:00Z", "2026-11-24T00:00:00Z"), [0, 19]);
    }

    #[test]
    fn days_begin_at_midnight_in_zones_with_fractional_offsets() {
        for (zone, midnight) in [
            ("Asia/Kolkata", "2026-12-16T18:30:00Z"),
            ("Asia/Kathmandu", "2026-12-16T18:15:00Z"),
            ("America/St_Johns", "2026-12-17T03:30:00Z"),
        ] {
            let zone = TimeZone::get(zone).unwrap();
            let first = number(midnight, Unit::Quarter);
            let range = (first, first + 2 * 96);
            let unit = Unit::for_days(&zone, (Unit::Quarter.start_ms(range.0), Unit::Quarter.start_ms(range.1)));
            assert_eq!(
                (unit, starts(Granularity::Day, unit, range, &zone)),
                (Unit::Quarter, vec![first, first + 96]),
                "{midnight}"
            );
        }
        let unit = |zone: &str, days: u64| Unit::for_days(&TimeZone::get(zone).unwrap(), (0, days * 24 * HOUR_MS));
        assert_eq!((unit("Asia/Shanghai", 400), unit("UTC", 0)), (Unit::Hour, Unit::Hour));
    }
}
