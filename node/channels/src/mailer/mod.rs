//! Sends emails about missed messages, messages left outside business hours, and transcripts. Waiting emails are stored
//! in their sessions, and the loop in `crate::delivery` runs a worker for each one that is due.
//! `channels::email` parses the replies, and the routes are in `node/api`.
//! Invariant: only a shard's leader starts an email, and all its progress is in the log.

// Sends the emails that are due.
mod chat_reader;
mod earlier;
mod offline;
pub mod peers;
pub(crate) mod sender;
pub mod settings;
mod transport;

// The contents of emails.
mod change_email;
pub mod chat_page;
pub mod compose;
mod link_email;

// Whether a visitor has a page open.
pub mod presence;

pub use crate::inbound_slots::{INBOUND_BYTES_MAX, INBOUND_SLOTS};
pub use crate::site::site_email_settings;
pub use change_email::{ChangeEmail, Changed};
pub use channels::email::address;
pub use compose::{Site, test};
pub use link_email::{LinkEmail, LinkPurpose};
pub use offline::{offline_sites, publish_offline_sites};
pub use presence::on_this_node;
pub use transport::{ReplyRoute, Transport, set_site_mailbox, site_mailbox};

use crate::proposals::propose;
use crate::retries;
use actix_web::web::Data;
use cluster::shard::Shard;
use earlier::InFlight;
use node_base::leader_tasks::LeaderTasks;
use node_base::supervisor::next_turn;
use node_services::app::App;
use parking_lot::Mutex;
use proto::ids::ShardId;
use proto::log::command::{Command, Target};
use proto::model::email::{Email, EmailChange};
use proto::model::reader::Reader;
use proto::peer::ShardReply;
use proto::version::Feature;
use std::collections::BTreeMap;
use std::sync::{Arc, Weak};
use std::time::Duration;

/// Time between two checks of which shards this node leads.
const CHECK_INTERVAL: Duration = Duration::from_millis(500);
/// The maximum number of emails in one response.
const LIST_MAX: usize = 1_000;

/// Maintains the email queues of the shards that this node leads, until the node stops. A shard in format 6 also gets
/// its own delivery task.
pub async fn watch(app: Weak<App>) {
    let mut tasks = LeaderTasks::new("email-delivery");
    // An email in flight outlives the epoch in which it started.
    let in_flight: Arc<Mutex<BTreeMap<ShardId, Arc<InFlight>>>> = Arc::default();
    let state = (app.clone(), in_flight);
    while let Some(app) = next_turn(&app, CHECK_INTERVAL).await {
        let app = Data::from(app);
        if !node_base::isolation::is_active() {
            let has_earlier = app.cluster.router.led().any(|shard| !Feature::Outbox.is_in(shard.version()));
            if has_earlier && earlier::can_send(&app) {
                tasks.update(&app.hub.handle, &state, |(app, in_flight), shard, epoch| {
                    let in_flight = in_flight.lock().entry(shard.id).or_default().clone();
                    earlier::run(shard, epoch, app, in_flight)
                });
            }
            requeue(&app).await;
        }
        Box::pin(offline::update_led_shards(&app)).await;
        Box::pin(peers::check_scans(&app.cluster)).await;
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

/// Requeues the emails that were marked as failed when the fault was the account's.
async fn requeue(app: &App) {
    for (session, number) in app.mailer.as_ref().map(|mailer| mailer.take_requeued()).unwrap_or_default() {
        let again = Command::Email { change: EmailChange::Retry { session, number } };
        let shard = app.cluster.router.shard_of(Target::Session(session));
        if !matches!(propose(&app.cluster, shard, again).await, Some(ShardReply::Done | ShardReply::Refused(_))) {
            tracing::warn!(%session, number, "failed to requeue an email after an SMTP account error: retry it with `POST /v1/mail/queue`");
        }
    }
}

/// Lists a site's waiting emails in the shard. The result reflects every change that was acknowledged before the call.
pub async fn waiting(shard: &Arc<Shard>, reader: Reader, limit: u32) -> ShardReply {
    let limit = (limit as usize).min(LIST_MAX);
    let reply = |(emails, total): (Vec<Email>, u64)| ShardReply::Emails {
        emails: emails.into_iter().map(retries::describe).collect(),
        total,
    };
    shard.read_or_halt(|state, rows| state.emails(rows, reader, limit), reply).await
}
