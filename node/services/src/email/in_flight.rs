//! Tracks the emails of one shard that are being sent. The server may take ten minutes to respond, and other emails
//! must not wait for it.
//! Invariant: an email stays here until its result is in the log, so it is not sent a second time.

use futures_util::future::{BoxFuture, FutureExt};
use futures_util::stream::{FuturesUnordered, StreamExt};
use proto::ids::SessionId;
use proto::model::email::{Email, EmailKind, EmailResult};
use std::collections::BTreeSet;
use std::time::Duration;

type Key = (SessionId, EmailKind, u64);

#[derive(Default)]
pub struct InFlight {
    sending: FuturesUnordered<BoxFuture<'static, EmailResult>>,
    /// Results that are not in the log yet.
    ended: Vec<EmailResult>,
    keys: BTreeSet<Key>,
}

impl InFlight {
    pub fn begin(&mut self, email: Email, sending: impl Future<Output = EmailResult> + Send + 'static) {
        self.keys.insert((email.session, email.kind, email.number));
        self.sending.push(sending.boxed());
    }

    /// Keeps results that may not have been logged, to log them again.
    pub fn keep(&mut self, results: Vec<EmailResult>) {
        self.keys.extend(results.iter().map(key_of));
        self.ended.extend(results);
    }

    pub fn holds(&self, email: &Email) -> bool {
        self.keys.contains(&(email.session, email.kind, email.number))
    }

    pub fn count(&self) -> usize {
        self.keys.len()
    }

    /// The results of all emails that are no longer being sent, for the log.
    pub fn ended(&mut self) -> &[EmailResult] {
        while let Some(Some(result)) = self.sending.next().now_or_never() {
            self.ended.push(result);
        }
        &self.ended
    }

    /// Removes the emails whose results are now in the log.
    pub fn clear_finished(&mut self) {
        for result in self.ended.drain(..) {
            self.keys.remove(&key_of(&result));
        }
    }

    /// Waits until one email has a result, but at most for `within`.
    pub async fn wait(&mut self, within: Duration) {
        // Without this, an empty stream would return at once.
        if self.sending.is_empty() {
            return tokio::time::sleep(within).await;
        }
        if let Ok(Some(result)) = tokio::time::timeout(within, self.sending.next()).await {
            self.ended.push(result);
        }
    }
}

fn key_of(result: &EmailResult) -> Key {
    (result.session, result.kind, result.number)
}
