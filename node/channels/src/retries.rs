//! Remembers why this node's workers cannot send, for the list of queued emails. A ticket's reply is retried without
//! log entries, and so is an email that waits for a paused server.
//! Invariant: an entry lives no longer than its worker, so a new leader counts from 0.

use chat::ChannelTask;
use parking_lot::Mutex;
use proto::ids::SessionId;
use proto::model::email::{Email, EmailKind, EmailStage};
use std::collections::BTreeMap;

static RETRIES: Mutex<BTreeMap<(SessionId, ChannelTask), Retry>> = Mutex::new(BTreeMap::new());

#[derive(Default)]
struct Retry {
    /// The seq of the reply that `tries` counts.
    seq: u64,
    tries: u32,
    reason: String,
}

/// Removes a worker's entry when the worker ends or is aborted.
pub(crate) struct Guard(pub SessionId, pub ChannelTask);

impl Guard {
    pub(crate) fn clear(&self) {
        RETRIES.lock().remove(&(self.0, self.1));
    }
}

impl Drop for Guard {
    fn drop(&mut self) {
        self.clear();
    }
}

/// Counts a failed attempt of the session's first queued message.
pub(crate) fn record_attempt(session: SessionId, seq: u64, reason: String) {
    let mut retries = RETRIES.lock();
    let retry = retries.entry((session, ChannelTask::Send)).or_default();
    let earlier = if retry.seq == seq { retry.tries } else { 0 };
    *retry = Retry { seq, tries: earlier.saturating_add(1), reason };
}

/// Records why a chat's email is not tried now.
pub(crate) fn record_pause(session: SessionId, number: u64, reason: &str) {
    let retry = Retry { reason: reason.to_owned(), ..Retry::default() };
    RETRIES.lock().insert((session, ChannelTask::Email { number }), retry);
}

/// Adds what the log does not have. A reply behind a failing one gets its reason, but no attempts.
pub(crate) fn describe(mut email: Email) -> Email {
    let is_reply = email.kind == EmailKind::Reply;
    let task = if is_reply { ChannelTask::Send } else { ChannelTask::Email { number: email.number } };
    if email.stage == EmailStage::Sealed
        && email.reason.is_empty()
        && let Some(retry) = RETRIES.lock().get(&(email.session, task))
    {
        email.reason.clone_from(&retry.reason);
        if is_reply && retry.seq == email.first {
            email.tries = retry.tries;
        }
    }
    email
}

#[cfg(test)]
mod tests {
    use super::*;
    use proto::ids::SiteId;
    use proto::model::outbox::{Outgoing, Purpose, State};

    fn listed(session: SessionId, purpose: Purpose, number: u64) -> (u32, String) {
        let email = Outgoing { state: State::Sealed, ..Outgoing::new(number, purpose, (number, number), 0) };
        let email = describe(email.to_email(SiteId(1), session));
        (email.tries, email.reason)
    }

    #[test]
    fn retried_reply_shows_its_attempts_until_its_worker_ends() {
        let session = SessionId(1);
        let worker = Guard(session, ChannelTask::Send);
        record_attempt(session, 4, "451 later".into());
        record_attempt(session, 4, "connection refused".into());
        assert_eq!(listed(session, Purpose::Reply, 4), (2, "connection refused".into()));
        assert_eq!(listed(session, Purpose::Reply, 6), (0, "connection refused".into()));
        record_attempt(session, 6, "451 later".into());
        assert_eq!(listed(session, Purpose::Reply, 6), (1, "451 later".into()));
        drop(worker);
        assert_eq!(listed(session, Purpose::Reply, 6), (0, String::new()));
    }

    #[test]
    fn email_that_waits_for_a_paused_server_shows_why() {
        let session = SessionId(2);
        let _worker = Guard(session, ChannelTask::Email { number: 3 });
        record_pause(session, 3, "paused");
        assert_eq!(listed(session, Purpose::Transcript, 3), (0, "paused".into()));
        assert_eq!(listed(session, Purpose::Transcript, 4), (0, String::new()));
    }
}
