//! Tracks the emails of one shard that this node is sending. The server may take ten minutes to respond, and the shard
//! may get a new leader meanwhile.
//! Invariant: until its result is in the log, an email stays here and its due time in the log is renewed as a lease.
//! So no leader sends it again, unless this node stops or is cut off.

use crate::proposals::{propose, propose_until_answered};
use chat::limits::LEASE_MS;
use cluster::node::ClusterNode;
use futures_util::future::{Either, select};
use node_base::clock::Clock;
use node_base::supervisor::catch;
use parking_lot::Mutex;
use proto::ids::{SessionId, ShardId};
use proto::log::command::Command;
use proto::model::email::{Email, EmailChange, EmailKind, EmailOutcome, EmailResult};
use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::Notify;
use tokio::time::timeout;

const RENEW_INTERVAL: Duration = Duration::from_secs(3);

type Key = (SessionId, EmailKind, u64);

#[derive(Default)]
pub struct InFlight {
    keys: Mutex<BTreeSet<Key>>,
    ended: Notify,
}

impl InFlight {
    /// Registers an email whose [`lease`] is in the log. The returned future sends it and logs the outcome, and must
    /// outlive this node's leadership.
    pub fn begin(
        self: Arc<Self>,
        (node, shard): (Arc<ClusterNode>, ShardId),
        email: Email,
        clock: Clock,
        sending: impl Future<Output = EmailOutcome> + Send + 'static,
    ) -> impl Future<Output = ()> + Send + 'static {
        let key = key_of(&email);
        self.keys.lock().insert(key);
        let work = async move {
            let command = |result| Command::Email { change: EmailChange::Results(vec![result]) };
            let mut sending = Box::pin(sending);
            // A renewal is never interrupted, because it must not reach the log after the outcome.
            let outcome = loop {
                let pause = Box::pin(tokio::time::sleep(RENEW_INTERVAL));
                if let Either::Left((outcome, _)) = select(sending.as_mut(), pause).await {
                    break outcome;
                }
                propose(&node, shard, command(lease(&email, clock))).await;
            };
            let is_dead = matches!(outcome, EmailOutcome::Dead { .. });
            if propose_until_answered(&node, shard, command(result_of(&email, outcome))).await && is_dead {
                metrics::counter!("chat_email_given_up_total").increment(1);
            }
        };
        async move {
            // After a panic, the email is due again when its lease ends.
            catch("email-send", Box::pin(work)).await;
            self.keys.lock().remove(&key);
            self.ended.notify_one();
        }
    }

    /// Returns the emails in flight. Call this before reading the due emails, because a delivery may finish between the
    /// two reads.
    pub fn keys(&self) -> BTreeSet<Key> {
        self.keys.lock().clone()
    }

    /// Waits until a delivery finishes, or until `within` has passed.
    pub async fn wait(&self, within: Duration) {
        let _ = timeout(within, self.ended.notified()).await;
    }
}

pub fn key_of(email: &Email) -> Key {
    (email.session, email.kind, email.number)
}

/// Returns a result that postpones the email by `LEASE_MS`, so that no leader sends it in the meantime.
pub fn lease(email: &Email, clock: Clock) -> EmailResult {
    result_of(email, EmailOutcome::Postponed { due_ms: clock.now_ms() + LEASE_MS })
}

pub fn result_of(email: &Email, delivery_outcome: EmailOutcome) -> EmailResult {
    EmailResult { session: email.session, kind: email.kind, number: email.number, tries: email.tries, delivery_outcome }
}
