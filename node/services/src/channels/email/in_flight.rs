//! Finishes a reply that is being handed to an SMTP server, even if this node stops leading the session's shard.
//! Invariant: this node starts no other email of the session until the result is in the log.

use crate::app::App;
use crate::email::propose_until_answered;
use actix_web::web::Data;
use channels::Failure;
use parking_lot::Mutex;
use proto::ids::SessionId;
use proto::log::command::{Command, Target};
use std::collections::BTreeSet;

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

/// Runs `delivery` in its own task, and then logs `sent` at the current leader. Returns whether it was logged.
pub(super) async fn deliver(
    app: &Data<App>,
    session: SessionId,
    delivery: impl Future<Output = Result<(), Failure>> + Send + 'static,
    sent: Command,
) -> Result<bool, Failure> {
    if !SENDING.lock().insert(session) {
        return Err(Failure::retry("an earlier email is still being sent"));
    }
    let (sending, node) = (Sending(session), app.cluster.clone());
    let task = app.runtime.spawn(async move {
        let _sending = sending;
        delivery.await?;
        Ok(propose_until_answered(&node, node.router.shard_of(Target::Session(session)), sent).await)
    });
    task.await.unwrap_or_else(|_| Err(Failure::retry("this node is shutting down")))
}
