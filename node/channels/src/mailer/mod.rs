//! Sends emails about missed messages, messages left outside business hours, and transcripts. Waiting emails are stored
//! in the shards.
//! `channels::email` parses the replies, and the routes are in `node/api`.
//! Invariant: each shard has one delivery task, on its leader, and all its progress is in the log.

// Finds the emails to send in the feed, and sends them.
mod delivery;
mod in_flight;
mod missed;

// The contents of emails.
mod change_email;
pub mod compose;
pub mod encrypted;
mod link_email;

// Limits on inbound emails.
mod inbound_slots;

// Whether a visitor has a page open.
pub mod presence;

pub use change_email::{ChangeEmail, Changed};
pub use channels::email::address;
pub use compose::{Site, sent_text, test};
pub use in_flight::propose_until_answered;
pub use inbound_slots::{INBOUND_BYTES_MAX, INBOUND_SLOTS};
pub use link_email::{LinkEmail, LinkPurpose};
pub use presence::on_this_node;

use cluster::shard::Shard;
use in_flight::InFlight;
use node_base::http::problem::Problem;
use node_base::leader_tasks::LeaderTasks;
use node_base::supervisor::next_turn;
use node_services::app::App;
use node_services::smtp::Mailer;
use node_sockets::calls::meta::read_meta;
use node_sockets::push::Hub;
use parking_lot::Mutex;
use proto::ids::{ShardId, SiteId};
use proto::model::email::EmailRules;
use proto::peer::ShardReply;
use std::collections::BTreeMap;
use std::sync::{Arc, Weak};
use std::time::Duration;

/// Time between two checks of which shards this node leads.
const CHECK_INTERVAL: Duration = Duration::from_millis(500);
/// The maximum number of emails in one response.
const LIST_MAX: usize = 1_000;

/// Keeps a delivery task running for every shard that this node leads, until the node stops. Without a `mailer`, this
/// node sends nothing.
pub async fn watch(hub: Weak<Hub>, mailer: Option<Arc<Mailer>>) {
    let Some(mailer) = mailer else { return };
    let mut tasks = LeaderTasks::new("email-delivery");
    // An email in flight outlives the epoch in which it started.
    let in_flight: Arc<Mutex<BTreeMap<ShardId, Arc<InFlight>>>> = Arc::default();
    let state = (hub.clone(), mailer, in_flight);
    while let Some(hub) = next_turn(&hub, CHECK_INTERVAL).await {
        let Some(node) = hub.node() else { continue };
        if !node_base::isolation::is_active() {
            tasks.update(&hub, &state, |(hub, mailer, in_flight), shard, epoch| {
                let in_flight = in_flight.lock().entry(shard.id).or_default().clone();
                delivery::run(shard, epoch, hub, mailer, in_flight)
            });
        }
        let (mut waiting, mut dead) = (0, 0);
        for shard in node.router.led() {
            if let Ok((shard_waiting, shard_dead)) = shard.peek(|state, rows| state.emails_count(rows)) {
                (waiting, dead) = (waiting + shard_waiting, dead + shard_dead);
            }
        }
        metrics::gauge!("chat_email_waiting").set(waiting as f64);
        metrics::gauge!("chat_email_dead").set(dead as f64);
    }
}

/// Lists a site's waiting emails in the shard. The result reflects every change that was acknowledged before the call.
pub async fn waiting(shard: &Arc<Shard>, site: SiteId, limit: u32) -> ShardReply {
    let limit = (limit as usize).min(LIST_MAX);
    let reply = |(emails, total)| ShardReply::Emails { emails, total };
    shard.read_or_halt(|state, rows| state.emails(rows, site, limit), reply).await
}

/// A site's name and email settings.
pub fn site_email_settings(app: &App, site: SiteId) -> Result<(String, EmailRules), Problem> {
    read_meta(app, |state| {
        let name = state.sites.get(&site).map(|row| row.name.clone()).unwrap_or_default();
        (name, state.site_emails.get(&site).map(|row| row.rules.clone()).unwrap_or_default())
    })
}
