//! Limits password attempts on this node, and how many passwords are checked at once.
//! Invariant: an attempt is counted before its password is checked, so concurrent attempts cannot exceed the limit.
//! Nobody can lock out an agent at an address where that agent has logged in before.

use node_base::util::background::half_core_count;
use node_base::util::client_address::network_of;
use node_base::util::secrets;
use node_base::util::window_count::WindowCount;
use parking_lot::Mutex;
use proto::ids::{AgentId, SiteId};
use proto::log::command::TokenHash;
use std::collections::HashMap;
use std::net::IpAddr;
use std::sync::{Arc, LazyLock, Weak};
use std::time::{Duration, Instant};
use tokio::sync::{OwnedSemaphorePermit, Semaphore};

/// The maximum failed logins of one account from one address per window. Further attempts are refused until the window
/// ends.
const FAILURES_MAX: u32 = 10;
/// The maximum failed logins of one account per window, summed over all addresses where it has never logged in. This
/// stops distributed guessing.
const FAILURES_TOTAL_MAX: u32 = 100;
/// The maximum failed logins from one address per window, summed over all accounts that have never logged in there.
/// Logins in progress count, so it must exceed the number of simultaneous logins from one office.
const FAILURES_PER_ADDRESS_MAX: u32 = 200;
/// A window starts with the first failure.
const WINDOW: Duration = Duration::from_secs(60);
/// The maximum number of counters, about 2 MiB. This is more than the password checks of one window can touch.
const COUNTS_MAX: usize = 32_768;
/// How long an address stays known after an account logged in there.
const KNOWN_ADDRESS_TTL: Duration = Duration::from_secs(30 * 86_400);
/// The maximum number of known addresses.
const KNOWN_MAX: usize = 16_384;
/// The maximum concurrent password checks. Each takes 19 MiB and 30 ms of a core, or up to 90 ms if the password has
/// accented letters.
const CHECKS_MAX: usize = 4;
/// The maximum number of waiting or running checks in one queue, such as when a whole team starts its shift.
const QUEUED_MAX: usize = 256;
/// The same limit for all queues together.
const QUEUED_TOTAL_MAX: usize = 2_048;
/// The maximum wait for a check.
const QUEUE_TIMEOUT: Duration = Duration::from_secs(10);

/// The account whose password is tried. Operators have their own counter, which the client port cannot reach.
#[derive(Debug, Clone, Copy)]
pub enum Account<'a> {
    Agent {
        site: &'a str,
        name: &'a str,
    },
    /// A logged-in agent who enters the password again. This is counted separately, so that a stolen login cannot lock
    /// its owner out.
    LoggedIn(AgentId),
    Operator,
    /// A caller with an invalid setup link for the first owner.
    Setup,
}

impl Account<'_> {
    /// The key is hashed, because the client controls the length of the name.
    fn hash(self, address: &str) -> TokenHash {
        secrets::hash_token(&match self {
            // `Ann` is the same account as `ann`.
            Account::Agent { site, name } => {
                let (site, name) = (site.to_lowercase(), name.to_lowercase());
                format!("agent/{address}/{}/{site}{name}", site.len())
            }
            Account::LoggedIn(agent) => format!("own/{address}/{agent}"),
            Account::Operator => format!("operator/{address}"),
            Account::Setup => format!("setup/{address}"),
        })
    }
}

/// The counters of one node, for names that exist and for names that do not.
pub struct LoginLimit {
    failed: Mutex<HashMap<TokenHash, WindowCount>>,
    /// When an account last logged in from an address.
    known: Mutex<HashMap<TokenHash, Instant>>,
    checks: Arc<Semaphore>,
    /// Each check that waits or runs holds one reference to its queue.
    queues: Mutex<HashMap<Queue, Weak<Semaphore>>>,
}

impl Default for LoginLimit {
    fn default() -> LoginLimit {
        LoginLimit {
            failed: Mutex::default(),
            known: Mutex::default(),
            checks: Arc::new(Semaphore::new(checks_max())),
            queues: Mutex::default(),
        }
    }
}

/// A counted attempt.
#[derive(Debug)]
pub struct Attempt {
    /// The counter of the account at that address.
    address_key: TokenHash,
    /// The counter of the account at all addresses; `None` if it has logged in from this address before.
    everywhere: Option<TokenHash>,
    /// The counter of the address over all agents' accounts; `None` for other accounts, and when this one has logged in
    /// from here before.
    address: Option<TokenHash>,
}

/// Where a password check waits. Queues take turns, so a long one does not delay the others.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub enum Queue {
    /// Attempts that share this counter.
    Attempts(TokenHash),
    /// New passwords of a site's agents.
    Site(SiteId),
    /// New passwords that operators set.
    Operators,
}

/// A permit to check or hash one password.
pub struct HashPermit {
    _queue: OwnedSemaphorePermit,
    _check: OwnedSemaphorePermit,
}

impl HashPermit {
    /// Runs `work` on a background thread. The permit is held until the work ends, even if the client disconnects.
    /// Returns `None` if it panics.
    pub async fn run<T: Send + 'static>(self, work: impl FnOnce() -> T + Send + 'static) -> Option<T> {
        let work = move || {
            let _turn = self;
            work()
        };
        node_base::util::background::run(work).await
    }
}

impl LoginLimit {
    /// Counts an attempt as failed. Call `passed` or `undo` if it did not fail.
    /// # Errors
    /// Too many attempts have failed. The error is the time to wait.
    pub fn admit(&self, account: Account<'_>, address: Option<IpAddr>, now: Instant) -> Result<Attempt, Duration> {
        let address = address.map(|address| network_of(address).to_string()).unwrap_or_default();
        let address_key = account.hash(&address);
        let is_known =
            self.known.lock().get(&address_key).is_some_and(|at| now.duration_since(*at) < KNOWN_ADDRESS_TTL);
        let is_new_here = !is_known && matches!(account, Account::Agent { .. });
        let address = is_new_here.then(|| secrets::hash_token(&format!("address/{address}")));
        let attempt = Attempt { address_key, everywhere: (!is_known).then(|| account.hash("")), address };
        let added = attempt.keys().count();
        let mut failed = self.failed.lock();
        if failed.len() + added > COUNTS_MAX {
            failed.retain(|_, failures| !failures.has_ended(now));
            if failed.len() + added > COUNTS_MAX && !is_known && !failed.contains_key(&address_key) {
                return Err(WINDOW);
            }
        }
        // All limits are checked before any counter grows, so that a refused attempt does not use up the allowance of
        // others.
        if let Some(wait) = attempt.keys().find_map(|(key, limit)| failed.get(&key)?.wait(limit, now)) {
            return Err(wait);
        }
        for (key, _) in attempt.keys() {
            failed.entry(key).or_default().add(WINDOW, now);
        }
        Ok(attempt)
    }

    /// Records a correct password: resets the account's counter at this address, and marks the address as known.
    pub fn passed(&self, attempt: &Attempt, now: Instant) {
        self.failed.lock().remove(&attempt.address_key);
        self.undo_in(attempt.everywhere);
        self.undo_in(attempt.address);
        let mut known = self.known.lock();
        if known.len() >= KNOWN_MAX && !known.contains_key(&attempt.address_key) {
            let oldest = known.iter().min_by_key(|(_, at)| **at).map(|(key, _)| *key);
            oldest.map(|key| known.remove(&key));
        }
        known.insert(attempt.address_key, now);
    }

    /// The password was not checked, so the attempt does not count.
    pub fn undo(&self, attempt: &Attempt) {
        attempt.keys().for_each(|(key, _)| self.undo_in(Some(key)));
    }

    fn undo_in(&self, key: Option<TokenHash>) {
        let mut failed = self.failed.lock();
        let Some(key) = key else { return };
        if failed.get_mut(&key).map(WindowCount::undo) == Some(0) {
            failed.remove(&key);
        }
    }

    /// Waits for a turn to check or hash a password. Returns `None` if too many are waiting or the wait times out.
    pub async fn turn(&self, queue: Queue) -> Option<HashPermit> {
        let queue = self.join(queue)?;
        let turn = async {
            let queue = queue.acquire_owned().await.ok()?;
            Some(HashPermit { _queue: queue, _check: self.checks.clone().acquire_owned().await.ok()? })
        };
        tokio::time::timeout(QUEUE_TIMEOUT, turn).await.ok()?
    }

    fn join(&self, queue: Queue) -> Option<Arc<Semaphore>> {
        let mut queues = self.queues.lock();
        queues.retain(|_, queue| queue.strong_count() > 0);
        let total: usize = queues.values().map(Weak::strong_count).sum();
        let entry = queues.entry(queue).or_default();
        if entry.strong_count() >= QUEUED_MAX || total >= QUEUED_TOTAL_MAX {
            return None;
        }
        let joined = entry.upgrade().unwrap_or_else(|| Arc::new(Semaphore::new(checks_max())));
        *entry = Arc::downgrade(&joined);
        Some(joined)
    }
}

impl Attempt {
    /// The queue of the address. An account that has logged in from there before has a queue of its own.
    pub fn queue(&self) -> Queue {
        Queue::Attempts(self.address.unwrap_or(self.address_key))
    }

    /// The counters of the attempt, each with its limit.
    fn keys(&self) -> impl Iterator<Item = (TokenHash, u32)> {
        let everywhere = self.everywhere.map(|key| (key, FAILURES_TOTAL_MAX));
        let address = self.address.map(|key| (key, FAILURES_PER_ADDRESS_MAX));
        std::iter::once((self.address_key, FAILURES_MAX)).chain(everywhere).chain(address)
    }
}

/// Password checks use at most half of the cores, which leaves the rest for messages.
fn checks_max() -> usize {
    static MAX: LazyLock<usize> = LazyLock::new(|| half_core_count().min(CHECKS_MAX));
    *MAX
}

#[cfg(test)]
mod tests {
    use super::*;
    use futures_util::future::join_all;

    const ANN: Account<'_> = Account::Agent { site: "demo", name: "ann" };

    fn at(address: &str) -> Option<IpAddr> {
        Some(address.parse().unwrap())
    }

    fn fail(limit: &LoginLimit, account: Account<'_>, address: &str, now: Instant) -> Result<(), Duration> {
        limit.admit(account, at(address), now).map(drop)
    }

    #[test]
    fn ten_failures_block_an_account_at_that_address_for_a_minute() {
        let (limit, start) = (LoginLimit::default(), Instant::now());
        for second in 0..10 {
            assert_eq!(fail(&limit, ANN, "192.0.2.1", start + Duration::from_secs(second)), Ok(()));
        }
        let later = start + Duration::from_secs(20);
        assert_eq!(fail(&limit, ANN, "192.0.2.1", later), Err(Duration::from_secs(40)));
        let by_another_case = Account::Agent { site: "Demo", name: "ANN" };
        assert!(fail(&limit, by_another_case, "192.0.2.1", later).is_err(), "the same account");
        assert_eq!(fail(&limit, ANN, "192.0.2.2", later), Ok(()), "another address is not blocked");
        let (bob, other) =
            (Account::Agent { site: "demo", name: "bob" }, Account::Agent { site: "other", name: "ann" });
        assert_eq!((fail(&limit, bob, "192.0.2.1", later), fail(&limit, other, "192.0.2.1", later)), (Ok(()), Ok(())));
        assert_eq!(fail(&limit, ANN, "192.0.2.1", start + WINDOW), Ok(()), "a new window");
    }

    #[test]
    fn agents_logins_cannot_lock_operators_out() {
        let (limit, now) = (LoginLimit::default(), Instant::now());
        while fail(&limit, Account::Agent { site: "", name: "admin" }, "192.0.2.1", now).is_ok() {}
        assert_eq!(fail(&limit, Account::Operator, "192.0.2.1", now), Ok(()));
    }

    #[test]
    fn distributed_guessing_does_not_lock_out_a_known_address() {
        let (limit, now) = (LoginLimit::default(), Instant::now());
        let attempt = limit.admit(ANN, at("198.51.100.7"), now).unwrap();
        limit.passed(&attempt, now);
        let guesses =
            (0..=250).take_while(|number| fail(&limit, ANN, &format!("10.0.0.{number}"), now).is_ok()).count();
        assert_eq!(guesses, FAILURES_TOTAL_MAX as usize);
        assert_eq!(fail(&limit, ANN, "198.51.100.7", now + Duration::from_secs(1)), Ok(()));
    }

    #[test]
    fn unchecked_and_successful_attempts_do_not_count() {
        let (limit, now) = (LoginLimit::default(), Instant::now());
        for round in 0..300 {
            let attempt = limit.admit(ANN, at("192.0.2.1"), now).expect("no attempt stays counted");
            if round % 2 == 0 { limit.passed(&attempt, now) } else { limit.undo(&attempt) }
        }
        assert!(limit.failed.lock().is_empty());
    }

    #[test]
    fn an_address_is_limited_over_all_names_except_known_accounts() {
        let (limit, now) = (LoginLimit::default(), Instant::now());
        limit.passed(&limit.admit(ANN, at("192.0.2.1"), now).unwrap(), now);
        let try_name = |name: &str, address| fail(&limit, Account::Agent { site: "demo", name }, address, now);
        let guesses = (0..1_000).filter(|number| try_name(&number.to_string(), "192.0.2.1").is_ok()).count();
        assert_eq!(guesses, FAILURES_PER_ADDRESS_MAX as usize);
        assert_eq!((try_name("bob", "192.0.2.1"), try_name("bob", "192.0.2.2")), (Err(WINDOW), Ok(())));
        assert_eq!(fail(&limit, ANN, "192.0.2.1", now), Ok(()), "ann has logged in here before");
        assert_eq!(fail(&limit, Account::Operator, "192.0.2.1", now), Ok(()));
    }

    #[test]
    fn counters_are_bounded_and_expire_after_the_window() {
        let (limit, now) = (LoginLimit::default(), Instant::now());
        let try_number = |number: usize, now| {
            let account = Account::Agent { site: "demo", name: &number.to_string() };
            fail(&limit, account, &format!("10.0.{}.{}", number / 256, number % 256), now)
        };
        let admitted = (0..).take_while(|number| try_number(*number, now).is_ok()).count();
        assert_eq!(admitted, COUNTS_MAX / 3);
        assert_eq!(try_number(7, now), Ok(()), "an existing counter still works");
        assert_eq!(try_number(admitted, now + WINDOW), Ok(()));
        assert_eq!(limit.failed.lock().len(), 3);
    }

    #[tokio::test]
    async fn concurrent_team_logins_are_queued() {
        let limit = &LoginLimit::default();
        let logins = (0..50).map(|number| async move { limit.turn(Queue::Operators).await?.run(move || number).await });
        let checked: Vec<u32> = join_all(logins).await.into_iter().flatten().collect();
        assert_eq!((checked.len(), limit.checks.available_permits()), (50, checks_max()));
    }

    #[tokio::test]
    async fn a_full_queue_refuses_at_once_and_does_not_delay_others() {
        let (limit, flooded) = (LoginLimit::default(), Queue::Site(SiteId(1)));
        let mut running = join_all((0..checks_max()).map(|_| limit.turn(flooded))).await;
        let mut waiting: Vec<_> = (checks_max()..QUEUED_MAX).map(|_| Box::pin(limit.turn(flooded))).collect();
        for turn in &mut waiting {
            assert!(futures_util::poll!(turn).is_pending());
        }
        assert!(limit.turn(flooded).await.is_none());
        let mut other = Box::pin(limit.turn(Queue::Operators));
        assert!(futures_util::poll!(&mut other).is_pending());
        running.pop();
        assert!(other.await.is_some(), "it gets the next free turn");
        drop((waiting, running));
        assert!(limit.queues.lock().values().all(|queue| queue.strong_count() == 0));
    }
}
