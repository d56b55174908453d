//! Remembers for a second that an agent's shard has confirmed a login, because each confirmation needs a quorum.
//! Invariant: once [`forget_everywhere`] has returned, no node uses a confirmation that was requested before the call.

use super::ask::{ask_within, members};
use super::client::ClusterClient;
use futures_util::future::join_all;
use node_base::peer_request::PeerRequest;
use parking_lot::Mutex;
use proto::log::command::TokenHash;
use serde::{Deserialize, Serialize};
use std::collections::HashMap;
use std::time::{Duration, Instant};

/// How long a confirmation is valid, from the moment when it was requested.
const LEASE: Duration = Duration::from_secs(1);
/// Beyond this number, expired confirmations are deleted. Logins that still do not fit are confirmed each time.
const LOGINS_MAX: usize = 10_000;

#[derive(Default)]
pub struct ConfirmedLogins(Mutex<State>);

#[derive(Default)]
struct State {
    requested_at: HashMap<TokenHash, Instant>,
    forgotten_at: Option<Instant>,
}

impl ConfirmedLogins {
    pub fn contains(&self, token: &TokenHash, now: Instant) -> bool {
        self.0.lock().requested_at.get(token).is_some_and(|at| now < *at + LEASE)
    }

    /// Records the positive answer to a check that began at `requested_at`.
    pub fn insert(&self, token: TokenHash, requested_at: Instant) {
        let mut state = self.0.lock();
        if state.requested_at.len() >= LOGINS_MAX {
            state.requested_at.retain(|_, at| requested_at < *at + LEASE);
        }
        if state.requested_at.len() < LOGINS_MAX && state.forgotten_at.is_none_or(|at| at < requested_at) {
            state.requested_at.insert(token, requested_at);
        }
    }

    /// Also discards the answers to checks that are in progress.
    pub fn forget(&self, now: Instant) {
        let mut state = self.0.lock();
        state.requested_at.clear();
        state.forgotten_at = state.forgotten_at.max(Some(now));
    }
}

/// Call this after ending a login. If a node does not respond, it waits until that node's confirmations have expired.
pub async fn forget_everywhere(client: &ClusterClient) {
    let expired_at = tokio::time::Instant::now() + LEASE;
    let nodes = members(&client.cluster);
    let responses = join_all(nodes.into_iter().map(|to| ask_within(client, to, &ForgetLoginsRequest, LEASE))).await;
    if responses.iter().any(Result::is_err) {
        tokio::time::sleep_until(expired_at).await;
    }
}

#[derive(Debug, Serialize, Deserialize)]
pub struct ForgetLoginsRequest;

impl PeerRequest for ForgetLoginsRequest {
    const NAME: &str = "forget_logins";
    type Response = ();
}

#[cfg(test)]
mod tests {
    use super::*;

    const MOMENT: Duration = Duration::from_millis(1);

    #[test]
    fn confirmation_expires_a_second_after_its_request() {
        let logins = ConfirmedLogins::default();
        let asked = Instant::now();
        logins.insert([1; 32], asked);
        assert!(logins.contains(&[1; 32], asked + MOMENT * 999));
        assert!(!logins.contains(&[1; 32], asked + MOMENT * 1_000));
        assert!(!logins.contains(&[2; 32], asked));
    }

    #[test]
    fn answer_that_was_requested_before_a_logout_is_discarded() {
        let logins = ConfirmedLogins::default();
        let asked = Instant::now();
        let later = asked + MOMENT * 2;
        logins.insert([1; 32], asked);
        logins.forget(asked + MOMENT);
        logins.insert([2; 32], asked);
        logins.insert([3; 32], later);
        assert_eq!([1, 2, 3].map(|byte| logins.contains(&[byte; 32], later)), [false, false, true]);
    }

    #[test]
    fn full_cache_accepts_a_login_only_after_others_have_expired() {
        let logins = ConfirmedLogins::default();
        let asked = Instant::now();
        for number in 0..LOGINS_MAX as u64 {
            let mut token = [0; 32];
            token[..8].copy_from_slice(&number.to_le_bytes());
            logins.insert(token, asked);
        }
        for (at, is_kept) in [(asked, false), (asked + LEASE, true)] {
            logins.insert([9; 32], at);
            assert_eq!(logins.contains(&[9; 32], at), is_kept);
        }
    }
}
