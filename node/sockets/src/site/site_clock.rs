//! Formats times for display in a site's time zone, which is that of its business hours.

use super::business_hours::zone;
use crate::calls::ask::ask_leader;
use crate::site::desk::{DeskRequest, DeskView};
use cluster::node::ClusterNode;
use jiff::Timestamp;
use jiff::tz::TimeZone;
use proto::ids::SiteId;
use proto::log::command::Target;

/// A site's clock. A site without business hours uses UTC, and its times are marked as UTC.
#[derive(Debug, Clone, Default)]
pub struct SiteClock(Option<TimeZone>);

impl SiteClock {
    /// Asks the site's desk for its time zone. Falls back to UTC if there is no response, so that a transcript is not
    /// delayed.
    /// Call it on the cluster's runtime.
    pub async fn of(node: &ClusterNode, site: SiteId) -> SiteClock {
        let desk: Option<DeskView> =
            ask_leader(node, node.router.shard_of(Target::Desk(site)), &DeskRequest { site, only_seat: None }).await;
        SiteClock(desk.and_then(|desk| desk.rules.hours).and_then(|hours| zone(&hours.zone)))
    }

    /// Formats an RFC 3339 time with a `strftime` format.
    pub fn written(&self, at: &str, form: &str) -> String {
        let Ok(time) = at.parse::<Timestamp>() else { return at.to_owned() };
        match &self.0 {
            Some(zone) => time.to_zoned(zone.clone()).strftime(form).to_string(),
            None => format!("{} UTC", time.to_zoned(TimeZone::UTC).strftime(form)),
        }
    }

    /// A clock in the named time zone, for tests.
    pub fn in_zone(name: &str) -> SiteClock {
        SiteClock(zone(name))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn times_are_formatted_in_the_site_time_zone() {
        let at = "2026-12-18T15:39:36.048Z";
        let form = "%-d %B %Y, %H:%M";
        assert_eq!(SiteClock::in_zone("Asia/Shanghai").written(at, form), "18 December 2026, 23:39");
        assert_eq!(SiteClock::in_zone("Asia/Kolkata").written(at, "%Y年%-m月%-d日 %H:%M"), "2026年12月18日 21:09");
        assert_eq!(SiteClock::default().written(at, form), "18 December 2026, 15:39 UTC");
        assert_eq!(SiteClock::default().written("", form), "");
    }
}
