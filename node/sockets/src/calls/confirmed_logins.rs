//! Remembers for a second that an agent's shard has confirmed a login, because each confirmation needs a quorum.
//! Concurrent requests share one check, so a login costs one check per second however slow the shard is.
//! Invariant: once [`forget_everywhere`] has returned, no new request uses a check that began before the call.

use super::ask::{ask_within, members};
use super::client::ClusterClient;
use futures_util::future::join_all;
use node_base::peer_request::PeerRequest;
use parking_lot::Mutex;
use proto::log::command::TokenHash;
use serde::{Deserialize, Serialize};
use std::collections::HashMap;
use std::sync::Arc;
use std::time::{Duration, Instant};
use tokio::sync::OnceCell;

/// How long a confirmation is valid, from the moment when it was requested.
const LEASE: Duration = Duration::from_secs(1);
/// Beyond this number, expired confirmations are deleted. Logins that still do not fit are confirmed each time.
const LOGINS_MAX: usize = 10_000;

#[derive(Default)]
pub struct ConfirmedLogins(Mutex<HashMap<TokenHash, Arc<Check>>>);

/// The answer of an agent's shard.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum LoginStatus {
    Valid,
    Ended,
    /// The shard has no leader.
    Unknown,
}

/// A check that is in progress, or has confirmed its login.
struct Check {
    expires_at: Instant,
    status: OnceCell<LoginStatus>,
}

impl ConfirmedLogins {
    /// The status of a login, for a request that arrived at `now`. The request shares a check that began within the
    /// last second, even if its answer comes later. Otherwise, or if that check is cancelled, it runs `ask`.
    pub async fn confirm<F: Future<Output = LoginStatus>>(
        &self,
        token: TokenHash,
        now: Instant,
        ask: impl FnOnce() -> F,
    ) -> LoginStatus {
        let check = self.join_or_begin(token, now);
        let status = *check.status.get_or_init(ask).await;
        if status != LoginStatus::Valid {
            let mut checks = self.0.lock();
            if checks.get(&token).is_some_and(|newest| Arc::ptr_eq(newest, &check)) {
                checks.remove(&token);
            }
        }
        status
    }

    /// No later request shares a check that has begun so far.
    pub fn forget(&self) {
        self.0.lock().clear();
    }

    /// A check is listed before it is sent, so that [`Self::forget`] also covers those in progress.
    fn join_or_begin(&self, token: TokenHash, now: Instant) -> Arc<Check> {
        let mut checks = self.0.lock();
        if let Some(check) = checks.get(&token).filter(|check| now < check.expires_at) {
            return check.clone();
        }
        if checks.len() >= LOGINS_MAX {
            checks.retain(|_, check| now < check.expires_at);
        }
        let check = Arc::new(Check { expires_at: now + LEASE, status: OnceCell::new() });
        if checks.len() < LOGINS_MAX {
            checks.insert(token, check.clone());
        }
        check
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
    use super::LoginStatus::{Ended, Unknown, Valid};
    use super::*;
    use futures_util::FutureExt;
    use futures_util::future::LocalBoxFuture;
    use std::future::ready;
    use tokio::sync::oneshot;

    const MOMENT: Duration = Duration::from_millis(1);
    const TOKEN: TokenHash = [1; 32];

    type Request<'a> = LocalBoxFuture<'a, LoginStatus>;

    /// A request to a shard that would answer `status` at once.
    fn request(logins: &ConfirmedLogins, token: TokenHash, now: Instant, status: LoginStatus) -> Request<'_> {
        Box::pin(logins.confirm(token, now, move || ready(status)))
    }

    /// A request whose check waits for the returned sender.
    fn slow_request(logins: &ConfirmedLogins, now: Instant) -> (Request<'_>, oneshot::Sender<LoginStatus>) {
        let (shard, answer) = oneshot::channel();
        let mut request: Request<'_> = Box::pin(logins.confirm(TOKEN, now, move || answer.map(Result::unwrap)));
        assert_eq!((&mut request).now_or_never(), None);
        (request, shard)
    }

    #[test]
    fn confirmation_expires_a_second_after_its_request() {
        let logins = ConfirmedLogins::default();
        let asked = Instant::now();
        assert_eq!(request(&logins, TOKEN, asked, Valid).now_or_never(), Some(Valid));
        assert_eq!(request(&logins, [2; 32], asked, Ended).now_or_never(), Some(Ended));
        assert_eq!(request(&logins, TOKEN, asked + MOMENT * 999, Ended).now_or_never(), Some(Valid));
        assert_eq!(request(&logins, TOKEN, asked + LEASE, Ended).now_or_never(), Some(Ended));
    }

    #[test]
    fn concurrent_requests_share_one_check_and_only_a_confirmation_is_kept() {
        for (status, own, next) in [(Valid, Ended, Valid), (Ended, Unknown, Unknown), (Unknown, Valid, Valid)] {
            let logins = ConfirmedLogins::default();
            let asked = Instant::now();
            let (first, shard) = slow_request(&logins, asked);
            let mut second = request(&logins, TOKEN, asked + MOMENT, own);
            assert_eq!((&mut second).now_or_never(), None);
            shard.send(status).unwrap();
            assert_eq!([first, second].map(FutureExt::now_or_never), [Some(status); 2]);
            assert_eq!(request(&logins, TOKEN, asked + MOMENT, own).now_or_never(), Some(next));
        }
    }

    #[test]
    fn check_that_began_before_a_logout_is_neither_shared_nor_kept() {
        let logins = ConfirmedLogins::default();
        let asked = Instant::now();
        let (first, shard) = slow_request(&logins, asked);
        logins.forget();
        assert_eq!(request(&logins, TOKEN, asked, Ended).now_or_never(), Some(Ended));
        shard.send(Valid).unwrap();
        assert_eq!(first.now_or_never(), Some(Valid));
        assert_eq!(request(&logins, TOKEN, asked, Ended).now_or_never(), Some(Ended));
    }

    /// A logout waits only that long for a node that it cannot reach.
    #[test]
    fn check_that_began_a_second_ago_is_not_shared() {
        let logins = ConfirmedLogins::default();
        let asked = Instant::now();
        let _in_progress = slow_request(&logins, asked);
        assert_eq!(request(&logins, TOKEN, asked + LEASE, Ended).now_or_never(), Some(Ended));
    }

    #[test]
    fn waiting_request_takes_over_a_cancelled_check() {
        let logins = ConfirmedLogins::default();
        let asked = Instant::now();
        let (first, _shard) = slow_request(&logins, asked);
        let mut second = request(&logins, TOKEN, asked, Valid);
        assert_eq!((&mut second).now_or_never(), None);
        drop(first);
        assert_eq!(second.now_or_never(), Some(Valid));
    }

    #[test]
    fn full_cache_accepts_a_login_only_after_others_have_expired() {
        let logins = ConfirmedLogins::default();
        let asked = Instant::now();
        for number in 0..LOGINS_MAX as u64 {
            let mut token = [0; 32];
            token[..8].copy_from_slice(&number.to_le_bytes());
            assert_eq!(request(&logins, token, asked, Valid).now_or_never(), Some(Valid));
        }
        for (at, next) in [(asked, Ended), (asked + LEASE, Valid)] {
            assert_eq!(request(&logins, TOKEN, at, Valid).now_or_never(), Some(Valid));
            assert_eq!(request(&logins, TOKEN, at, Ended).now_or_never(), Some(next));
        }
    }
}
