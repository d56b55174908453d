//! Finishes a reply that is being handed to an SMTP server, even if this node stops leading the session's shard.
//! Invariant: this node starts no other email of the session until the result is in the log. A slow delivery also
//! holds a lease in the account's status, for which a new leader waits.

use crate::proposals::propose_until_answered;
use crate::status::{self, Statuses};
use actix_web::web::Data;
use channels::{Account, Failure};
use chat::limits::LEASE_MS;
use cluster::shard::now_ms;
use futures_util::future::{Either, select};
use node_base::supervisor::catch;
use node_services::app::App;
use parking_lot::Mutex;
use proto::ids::SessionId;
use proto::log::command::{Command, Target};
use proto::model::channel::ChannelChange;
use std::collections::BTreeSet;
use std::time::Duration;

/// A delivery takes its lease after this time, and renews it this often.
const RENEW_INTERVAL: Duration = Duration::from_secs(1);

static SENDING: Mutex<BTreeSet<SessionId>> = Mutex::new(BTreeSet::new());

struct Sending(SessionId);

impl Drop for Sending {
    fn drop(&mut self) {
        SENDING.lock().remove(&self.0);
    }
}

/// Check this before reading the session's waiting messages.
pub fn is_sending(session: SessionId) -> bool {
    SENDING.lock().contains(&session)
}

/// Waits while an earlier leader is still sending an email of the session. Replies do not depend on the site's desk: if
/// it does not answer for as long as a lease lasts, they continue.
pub async fn wait_for_earlier_leader(app: &App, account: &Account, session: SessionId) {
    let (item, mut until_ms) = (lease_item(session), now_ms() + LEASE_MS);
    while now_ms() < until_ms {
        // The first pause lets a delivery that has just begun take its lease.
        tokio::time::sleep(RENEW_INTERVAL * 2).await;
        match Statuses::read(app, account.site).await.map(|statuses| statuses.get::<u64>(&account.name, &item)) {
            Ok(None) => return,
            Ok(Some(renewed_ms)) => until_ms = renewed_ms,
            Err(_) => {}
        }
    }
    let _ = status::put(app, account, &item, None::<&u64>).await;
}

/// Runs `delivery` in its own task, and then logs its result at the current leader. Returns the result if the log has
/// refused it.
pub(super) async fn deliver(
    app: &Data<App>,
    (account, session): (Account, SessionId),
    delivery: impl Future<Output = Result<ChannelChange, Failure>> + Send + 'static,
) -> Result<Option<ChannelChange>, Failure> {
    if !SENDING.lock().insert(session) {
        return Err(Failure::retry("an earlier email is still being sent"));
    }
    let (sending, task_app) = (Sending(session), app.clone());
    let task = app.runtime.spawn(catch("mailbox-send", async move {
        let (_sending, node, item) = (sending, task_app.cluster.clone(), lease_item(session));
        let mut work = Box::pin(async {
            let sent = delivery.await?;
            let (site, name, change) = (account.site, account.name.clone(), Box::new(sent.clone()));
            let command = Command::Channel { session, site, account: name, change };
            let shard = node.router.shard_of(Target::Session(session));
            let is_logged = propose_until_answered(&node, shard, command).await;
            Ok::<Option<ChannelChange>, Failure>((!is_logged).then_some(sent))
        });
        let mut has_lease = false;
        let renewals = async {
            loop {
                tokio::time::sleep(RENEW_INTERVAL).await;
                has_lease = true;
                let _ = status::put(&task_app, &account, &item, Some(&(now_ms() + LEASE_MS))).await;
            }
        };
        let result = match select(work.as_mut(), Box::pin(renewals)).await {
            Either::Left((result, _)) => result,
            Either::Right(((), _)) => unreachable!("the renewals never end"),
        };
        if has_lease {
            let _ = status::put(&task_app, &account, &item, None::<&u64>).await;
        }
        result
    }));
    task.await.ok().flatten().unwrap_or_else(|| Err(Failure::retry("sending was interrupted")))
}

fn lease_item(session: SessionId) -> String {
    format!("sending/{session}")
}
