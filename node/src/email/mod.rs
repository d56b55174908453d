//! Sends emails about missed messages, messages left outside business hours, and transcripts. Waiting emails are stored in the shards.
//! `channels::email` reads the replies.
//! Invariant: for each shard one delivery task runs, at the shard's leader, and all its progress is in the log.

/// From the feed to waiting emails, and from there to the server.
mod delivery;
mod in_flight;

/// The contents of emails.
mod compose;
mod texts;

/// Answers of visitors.
mod inbound_slots;

/// The connection to the SMTP server.
mod refusals;
mod sender;
mod smtp;

/// Whether a visitor has a page open.
mod presence;

/// Requests of visitors and their browsers.
mod visitors;

pub use channels::email::address;
pub use compose::{Site, sent_text, test};
pub use inbound_slots::InboundSlots;
pub use presence::on_this_node;
pub use sender::{Mailer, SmtpSettings};
pub use visitors::{Downloads, TranscriptRange, address_of, configure, open_routes, order, site_of};

use crate::push::Hub;
use cluster::shard::Shard;
use proto::ids::{Epoch, ShardId, SiteId};
use proto::peer::ShardReply;
use std::collections::BTreeMap;
use std::sync::{Arc, Weak};
use std::time::Duration;
use tokio_util::sync::{CancellationToken, DropGuard};

/// Time between two checks of which shards this node leads.
const CHECK_INTERVAL: Duration = Duration::from_millis(500);
/// Emails in one answer.
const LIST_MAX: usize = 1_000;

/// Keeps a delivery task running for every shard that this node leads, until the node stops. Without a `mailer`, this node sends nothing.
pub async fn watch(hub: Weak<Hub>, mailer: Option<Arc<Mailer>>) {
    let Some(mailer) = mailer else { return };
    let mut running: BTreeMap<ShardId, (Epoch, DropGuard)> = BTreeMap::new();
    loop {
        tokio::time::sleep(CHECK_INTERVAL).await;
        let Some(hub) = hub.upgrade() else { return };
        let Some(node) = hub.node() else { continue };
        let mut led: BTreeMap<ShardId, (Arc<Shard>, Epoch)> = BTreeMap::new();
        for shard in node.router.led() {
            if let Some(epoch) = shard.serving() {
                led.insert(shard.id, (shard, epoch));
            }
        }
        running.retain(|shard, (epoch, _)| led.get(shard).is_some_and(|(_, now)| now == epoch));
        let (mut waiting, mut dead) = (0, 0);
        for (shard, epoch) in led.into_values() {
            if let Ok((more, gone)) = shard.peek(|state, rows| state.emails_count(rows)) {
                (waiting, dead) = (waiting + more, dead + gone);
            }
            running.entry(shard.id).or_insert_with(|| {
                let end = CancellationToken::new();
                let ends = end.clone();
                let postman = delivery::run(shard, epoch, Arc::downgrade(&hub), mailer.clone());
                hub.spawn(async move {
                    tokio::select! {
                        () = ends.cancelled() => {}
                        () = postman => {}
                    }
                });
                (epoch, end.drop_guard())
            });
        }
        metrics::gauge!("chat_email_waiting").set(waiting as f64);
        metrics::gauge!("chat_email_dead").set(dead as f64);
    }
}

/// A site's waiting emails in the shard, with everything acknowledged before.
pub async fn waiting(shard: &Arc<Shard>, site: SiteId, limit: u32) -> ShardReply {
    let limit = (limit as usize).min(LIST_MAX);
    let reply = |(emails, total)| ShardReply::Emails { emails, total };
    shard.read_or_halt(|state, rows| state.emails(rows, site, limit), reply).await
}
