//! Limits the transcripts that visitors request through a mailbox, whose provider allows few emails a day.
//! Invariant: visitors cannot use up the emails that agents need for their replies.

use crate::quota::Quota;
use actix_web::http::StatusCode;
use node_base::http::problem::Problem;
use node_channels::mailer::site_mailbox;
use node_services::app::App;
use proto::ids::SiteId;
use std::sync::LazyLock;
use std::time::{Duration, Instant};

/// For each site and node. A personal Gmail account can send 500 emails a day.
const TRANSCRIPTS_PER_DAY_MAX: u32 = 30;

static TRANSCRIPTS: LazyLock<Quota<SiteId>> =
    LazyLock::new(|| Quota::new(TRANSCRIPTS_PER_DAY_MAX, Duration::from_secs(86_400)));

/// Runs `queue` if the site has room for a visitor's transcript. One that it refuses does not count.
pub(super) async fn within_quota(
    app: &App,
    site: SiteId,
    queue: impl Future<Output = Result<(), Problem>>,
) -> Result<(), Problem> {
    if site_mailbox(app, site).is_none() {
        return queue.await;
    }
    let text = "the site has emailed too many transcripts today: download it instead";
    TRANSCRIPTS.take(site, Instant::now()).map_err(|_| Problem::new(StatusCode::TOO_MANY_REQUESTS, text))?;
    queue.await.inspect_err(|_| TRANSCRIPTS.undo(&site))
}
