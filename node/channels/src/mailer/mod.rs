//! Sends emails about missed messages, messages left outside business hours, and transcripts. Waiting emails are stored
//! in the shards.
//! `channels::email` parses the replies, and the routes are in `node/api`.
//! Invariant: each shard has one delivery task, on its leader, and all its progress is in the log.

// Finds the emails to send in the feed, and sends them.
mod delivery;
mod in_flight;
mod missed;
mod transport;

// The contents of emails.
mod change_email;
pub mod compose;
pub mod encrypted;
mod link_email;

// Whether a visitor has a page open.
pub mod presence;

pub use crate::inbound_slots::{INBOUND_BYTES_MAX, INBOUND_SLOTS};
pub use crate::site::site_email_settings;
pub use change_email::{ChangeEmail, Changed};
pub use channels::email::address;
pub use compose::{Site, sent_text, test};
pub use link_email::{LinkEmail, LinkPurpose};
pub use presence::on_this_node;
pub use transport::{Transport, set_site_mailbox, site_mailbox};

use actix_web::web::Data;
use cluster::shard::Shard;
use in_flight::InFlight;
use node_base::leader_tasks::LeaderTasks;
use node_base::supervisor::next_turn;
use node_services::app::App;
use parking_lot::Mutex;
use proto::ids::{ShardId, SiteId};
use proto::peer::ShardReply;
use std::collections::BTreeMap;
use std::sync::{Arc, Weak};
use std::time::Duration;

/// Time between two checks of which shards this node leads.
const CHECK_INTERVAL: Duration = Duration::from_millis(500);
/// The maximum number of emails in one response.
const LIST_MAX: usize = 1_000;

/// Keeps a delivery task running for every shard that this node leads, until the node stops. A node that has no SMTP
/// server for any site leaves the emails to other nodes.
pub async fn watch(app: Weak<App>) {
    let mut tasks = LeaderTasks::new("email-delivery");
    // An email in flight outlives the epoch in which it started.
    let in_flight: Arc<Mutex<BTreeMap<ShardId, Arc<InFlight>>>> = Arc::default();
    let state = (app.clone(), in_flight);
    while let Some(app) = next_turn(&app, CHECK_INTERVAL).await {
        let app = Data::from(app);
        if !delivery::can_send(&app) {
            continue;
        }
        if !node_base::isolation::is_active() {
            tasks.update(&app.hub.handle, &state, |(app, in_flight), shard, epoch| {
                let in_flight = in_flight.lock().entry(shard.id).or_default().clone();
                delivery::run(shard, epoch, app, in_flight)
            });
        }
        let (mut waiting, mut dead) = (0, 0);
        for shard in app.cluster.router.led() {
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
