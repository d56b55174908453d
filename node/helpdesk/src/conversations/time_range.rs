//! Resolves the `from`, `to` and `zone` of a list of conversations, as reports do.

use crate::reports::time_zone;
use node_base::http::problem::Problem;
use node_services::app::App;
use node_services::http::query::{QueryTime, range_ms};
use proto::ids::SiteId;

/// Returns both ends in milliseconds since 1970. Dates are in `zone`, or else in the site's time zone.
pub async fn time_range(
    app: &App,
    site: SiteId,
    from: Option<QueryTime>,
    to: Option<QueryTime>,
    zone: Option<String>,
) -> Result<(Option<u64>, Option<u64>), Problem> {
    // Without a date, the list does not depend on the desk's shard, which has the site's zone.
    let has_date = [from, to].iter().any(|time| matches!(time, Some(QueryTime::Local(_))));
    let (_, zone) = time_zone(app, site, zone.or_else(|| (!has_date).then(|| "UTC".to_owned()))).await?;
    Ok(range_ms(from, to, &zone))
}
