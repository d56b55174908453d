//! Computes whether a site is open, and when it opens next. The leader writes the result to the log, because two builds
//! may have different rules for a time zone.
//! Invariant: a time of day is the wall-clock time in the site's time zone, even on a day when the clocks change.

use cluster::router::ReplyTo;
use cluster::shard::{Shard, now_ms};
use jiff::civil::{Date, Time};
use jiff::tz::{TimeZone, TimeZoneDatabase};
use jiff::{Timestamp, ToSpan};
use node_base::node_handle::NodeHandle;
use node_base::supervisor::next_turn;
use proto::ids::SiteId;
use proto::log::command::{Command, Target};
use proto::model::desk::{Hours, TimeRange};
use std::sync::{Arc, Weak};
use std::time::Duration;

/// How often to check whether a site has opened or closed.
const CHECK_INTERVAL: Duration = Duration::from_secs(2);
/// How many days ahead to search for the next opening. It is over a year, for schedules with only a single date.
const DAYS_AHEAD: i32 = 400;
/// The days before and after today for which open periods are computed. A wait that begins in this range gets an exact
/// SLA due time. The days after today are a margin in case a shard misses an update.
const SLA_DAYS: (i32, i32) = (60, 7);

/// Looks up a time zone. The system's database comes first, because it is updated when laws change. The bundled
/// database covers names that the system lacks, such as `US/Pacific`.
pub fn zone(name: &str) -> Option<TimeZone> {
    zone_of(jiff::tz::db(), name)
}

fn zone_of(system: &TimeZoneDatabase, name: &str) -> Option<TimeZone> {
    system.get(name).or_else(|_| TimeZoneDatabase::bundled().get(name)).ok()
}

/// Whether there is such a time zone.
pub fn is_zone(name: &str) -> bool {
    zone(name).is_some()
}

/// Returns when the site next opens if it is closed at `now_ms`, in milliseconds since 1970, or 0 if no opening is
/// known.
/// Returns `None` if the site is open. A site with an unknown time zone counts as open, so that visitors do not wait
/// because of it.
pub fn closed_until(hours: &Hours, now_ms: u64) -> Option<u64> {
    let zone = zone(&hours.zone)?;
    let now = Timestamp::from_millisecond(i64::try_from(now_ms).ok()?).ok()?.to_zoned(zone.clone());
    let (today, time) = (now.date(), now.time());
    let minute = time.hour() as u16 * 60 + time.minute() as u16;
    if open_on(hours, today).any(|range| (range.from..range.to).contains(&minute)) {
        return None;
    }
    let opens = |date: Date| {
        open_on(hours, date).filter_map(|range| ms_of(&zone, date, range.from)).filter(|at| *at > now_ms).min()
    };
    let days = (0..DAYS_AHEAD).map_while(|ahead| today.checked_add(ahead.days()).ok());
    Some(days.into_iter().find_map(opens).unwrap_or(0))
}

/// The start and end of the periods around `now_ms` in which the site is open, ascending, in milliseconds since 1970.
/// They reach far enough ahead to contain `target_ms` of open time. `None` if the time zone is unknown.
pub fn open_periods(hours: &Hours, now_ms: u64, target_ms: u64) -> Option<Vec<(u64, u64)>> {
    let zone = zone(&hours.zone)?;
    let today = Timestamp::from_millisecond(i64::try_from(now_ms).ok()?).ok()?.to_zoned(zone.clone()).date();
    let (mut periods, mut ahead_ms) = (Vec::new(), 0);
    for day in -SLA_DAYS.0..DAYS_AHEAD {
        let date = today.checked_add(day.days()).ok()?;
        for range in open_on(hours, date) {
            let Some((start_ms, end_ms)) = ms_of(&zone, date, range.from).zip(ms_of(&zone, date, range.to)) else {
                continue;
            };
            ahead_ms += if day > SLA_DAYS.1 { end_ms.saturating_sub(start_ms) } else { 0 };
            periods.push((start_ms, end_ms));
        }
        if ahead_ms >= target_ms {
            break;
        }
    }
    periods.sort_unstable();
    Some(periods)
}

/// Converts a wall-clock minute on a date to milliseconds since 1970. For a time that is skipped or repeated on that
/// day, it uses the library's default disambiguation.
fn ms_of(zone: &TimeZone, date: Date, minute: u16) -> Option<u64> {
    let time = date.to_datetime(Time::midnight()).checked_add(i32::from(minute).minutes()).ok()?;
    u64::try_from(time.to_zoned(zone.clone()).ok()?.timestamp().as_millisecond()).ok()
}

/// Returns the date's special hours if it has any, otherwise the regular hours of its weekday.
fn open_on(hours: &Hours, date: Date) -> impl Iterator<Item = TimeRange> {
    let number = date.year().unsigned_abs() as u32 * 10_000 + date.month() as u32 * 100 + date.day() as u32;
    let special = hours.days.iter().find(|day| day.date == number);
    let weekday = date.weekday().to_monday_zero_offset() as u8;
    let usual = hours.week.iter().filter(move |(day, _)| special.is_none() && day.0 == weekday);
    special.into_iter().flat_map(|day| day.open.iter().copied()).chain(usual.map(|(_, range)| *range))
}

/// Keeps the open or closed state up to date at the desks that this node leads, until the node stops.
pub async fn watch(handle: Weak<NodeHandle>) {
    while let Some(handle) = next_turn(&handle, CHECK_INTERVAL).await {
        let Some(node) = handle.node() else { continue };
        let sites: Vec<SiteId> = node.with_meta(|state| state.sites.keys().copied().collect()).unwrap_or_default();
        for site in sites {
            let shard = node.router.local(node.router.shard_of(Target::Desk(site)));
            if let Some(shard) = shard.filter(|shard| shard.serving().is_some()) {
                update_site(&shard, site);
            }
        }
    }
}

fn update_site(shard: &Arc<Shard>, site: SiteId) {
    let Ok(Some((hours, stored))) = shard.peek(|state, rows| state.hours(rows, site)) else { return };
    let closed = closed_until(&hours, now_ms());
    if closed != stored {
        // The next check shows whether it was stored. A shard without a quorum must not delay the other sites.
        shard.propose(&Command::SetOpenState { site, closed }, ReplyTo::Nobody);
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use proto::model::desk::{Day, Weekday};

    fn at(text: &str) -> u64 {
        text.parse::<Timestamp>().unwrap().as_millisecond() as u64
    }

    fn nine_to_six(zone: &str) -> Hours {
        let range = TimeRange { from: 9 * 60, to: 18 * 60 };
        Hours { zone: zone.into(), week: (0..5).map(|day| (Weekday(day), range)).collect(), days: Vec::new() }
    }

    #[test]
    fn business_hours_use_the_site_time_zone() {
        let hours = nine_to_six("Asia/Shanghai");
        // A Monday.
        assert_eq!(closed_until(&hours, at("2026-11-23T00:59:59Z")), Some(at("2026-11-23T01:00:00Z")));
        assert_eq!(closed_until(&hours, at("2026-11-23T01:00:00Z")), None);
        assert_eq!(closed_until(&hours, at("2026-11-23T09:59:59Z")), None);
        assert_eq!(closed_until(&hours, at("2026-11-23T10:00:00Z")), Some(at("2026-11-24T01:00:00Z")));
        // From Friday evening over the weekend.
        assert_eq!(closed_until(&hours, at("2026-11-27T12:00:00Z")), Some(at("2026-11-30T01:00:00Z")));
    }

    /// A file of the time zone database whose clocks are always this many hours ahead of UTC. Source: RFC 8536.
    fn fixed(hours: i32) -> Vec<u8> {
        // No transitions or leap seconds, and one local time type with a four-byte abbreviation.
        let head =
            |version: u8| [b"TZif".as_slice(), &[version], &[0; 15], &[0; 16], &[0, 0, 0, 1], &[0, 0, 0, 4]].concat();
        let kind = [(hours * 3_600).to_be_bytes().as_slice(), &[0, 0], b"NEW\0"].concat();
        let footer = format!("\n<NEW>-{hours}\n").into_bytes();
        [head(b'2'), kind.clone(), head(b'2'), kind, footer].concat()
    }

    #[test]
    fn system_time_zones_win_and_bundled_ones_fill_in() {
        let dir = tempfile::tempdir().unwrap();
        std::fs::write(dir.path().join("Changed"), fixed(5)).unwrap();
        std::fs::create_dir(dir.path().join("Asia")).unwrap();
        std::fs::write(dir.path().join("Asia/Shanghai"), fixed(9)).unwrap();
        let machine = TimeZoneDatabase::from_dir(dir.path()).unwrap();
        let offset_hours =
            |name: &str| zone_of(&machine, name).unwrap().to_offset(Timestamp::UNIX_EPOCH).seconds() / 3_600;
        assert_eq!((offset_hours("Asia/Shanghai"), offset_hours("Changed"), offset_hours("US/Pacific")), (9, 5, -8));
        assert!(zone_of(&machine, "Mars/Olympus").is_none());
    }

    #[test]
    fn holidays_and_special_dates_override_the_weekly_hours() {
        let mut hours = nine_to_six("Europe/Berlin");
        hours.days = vec![
            Day { date: 20_261_225, open: Vec::new() },
            Day { date: 20_261_226, open: vec![TimeRange { from: 600, to: 720 }] },
        ];
        assert_eq!(closed_until(&hours, at("2026-12-25T10:00:00Z")), Some(at("2026-12-26T09:00:00Z")));
        // A Saturday.
        assert_eq!(closed_until(&hours, at("2026-12-26T10:30:00Z")), None);
        assert_eq!(closed_until(&hours, at("2026-12-26T11:00:00Z")), Some(at("2026-12-28T08:00:00Z")));
    }

    #[test]
    fn opening_times_follow_daylight_saving_changes() {
        let mut hours = nine_to_six("America/New_York");
        hours.week.push((Weekday(6), TimeRange { from: 150, to: 18 * 60 }));
        // Summer time begins on Sunday, 8 March 2026, at 2:00. So 2:30 does not exist that day, and becomes 3:30.
        assert_eq!(closed_until(&hours, at("2026-03-08T06:00:00Z")), Some(at("2026-03-08T07:30:00Z")));
        assert_eq!(closed_until(&hours, at("2026-03-09T00:00:00Z")), Some(at("2026-03-09T13:00:00Z")));
        // It ends on Sunday, 1 November 2026.
        assert_eq!(closed_until(&hours, at("2026-11-02T13:59:59Z")), Some(at("2026-11-02T14:00:00Z")));
    }

    #[test]
    fn empty_schedule_never_opens_and_unknown_zone_is_open() {
        let never = Hours { zone: "UTC".into(), ..Hours::default() };
        assert_eq!(closed_until(&never, at("2026-11-23T00:00:00Z")), Some(0));
        let whole_day = vec![(Weekday(0), TimeRange { from: 0, to: 1_440 })];
        assert_eq!(closed_until(&Hours { week: whole_day, ..never }, at("2026-11-23T23:59:59Z")), None);
        assert_eq!(closed_until(&nine_to_six("Mars/Olympus"), at("2026-11-22T00:00:00Z")), None);
        assert!(is_zone("Asia/Shanghai") && !is_zone("Mars/Olympus"));
    }
}
