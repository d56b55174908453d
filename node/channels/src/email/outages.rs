//! Records why a mailbox cannot send or receive, at the site's desk, where every node can read it.
//! Invariant: an outage has a cause and times, but no server's text, so it holds no personal data. It ends only after a
//! server has accepted a login or an email.

use super::{retries_since_ms, smtp};
use crate::accounts::LiveAccount;
use crate::site::site_email_settings;
use crate::status::{self, Statuses};
use actix_web::web::Data;
use channels::Account;
use channels::email::MailServer;
use chat::limits::GIVE_UP_MS;
use cluster::shard::now_ms;
use host::Error;
use node_base::util::time::format_time;
use node_services::app::App;
use parking_lot::Mutex;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;
use utoipa::ToSchema;

/// A lasting failure is written again after this time. An unreachable server counts as an outage only from then on.
const CONFIRM_MS: u64 = 30_000;
/// If no reply has tried the SMTP server for this long, a login finds out whether it works again.
const LOGIN_RECHECK_MS: u64 = 300_000;
/// The same for causes that a login cannot show. A waiting reply would have been retried by then.
const EMAIL_RECHECK_MS: u64 = 900_000;
const RECHECK_TIMEOUT: Duration = Duration::from_secs(15);
/// The maximum number of mailboxes that a node names in `everdesk status`.
const NAMED_MAX: usize = 10;

/// A sentence about each broken mailbox that this node polls, by the number of its watch.
static SENTENCES: Mutex<BTreeMap<u64, String>> = Mutex::new(BTreeMap::new());
static NEXT_WATCH: AtomicU64 = AtomicU64::new(0);

/// Later releases may add causes.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(rename_all = "snake_case")]
pub enum OutageCause {
    /// The server rejects the password.
    Password,
    /// The OAuth authorization is missing or rejected.
    SignIn,
    /// The server cannot be reached, or fails.
    Unreachable,
    /// A sending limit is reached.
    Limit,
    /// The server refuses the mailbox's emails, for example because the mailbox is full.
    Refused,
    /// The mailbox has no SMTP server, and that of the cluster is missing or fails.
    ClusterServer,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct MailboxOutage {
    cause: OutageCause,
    /// The first failure, in milliseconds since 1970.
    since_ms: u64,
    /// About when it last failed, in milliseconds since 1970.
    at_ms: u64,
}

#[derive(Debug, Serialize, ToSchema)]
pub struct MailboxOutages {
    /// Null unless emails cannot be fetched.
    receiving: Option<MailboxOutage>,
    /// Null unless replies cannot be sent.
    sending: Option<MailboxOutage>,
    /// A reply fails `retry_ms` after it was queued, or after this time if that is later. Null while replies wait for
    /// an admin's sign-in without a limit.
    retries_since_ms: Option<u64>,
    retry_ms: u64,
}

#[derive(Clone, Copy)]
pub(super) enum Direction {
    Receiving,
    Sending,
}

/// Follows the polls of one mailbox, at the leader of its site's desk.
pub(crate) struct Watch {
    number: u64,
    /// When this watch last tried the SMTP server. It starts at 0, because an admin may have just fixed the account.
    checked_ms: u64,
}

impl OutageCause {
    /// The cause behind one of the account's error texts. `None`: it is not about a mail server or a token.
    pub(super) fn of_detail(detail: &str) -> Option<OutageCause> {
        let (source, text) = detail.split_once(": ")?;
        let starts = |signs: &[&str]| signs.iter().any(|sign| text.starts_with(*sign));
        let busy_signs = ["[UNAVAILABLE]", "[LIMIT]", "[INUSE]", "Too many simultaneous"];
        match source {
            "IMAP" if busy_signs.iter().any(|sign| text.contains(sign)) => Some(OutageCause::Unreachable),
            "IMAP" if starts(&["check username and password", "enter the password"]) => Some(OutageCause::Password),
            "IMAP" if starts(&["the access token was rejected"]) => Some(OutageCause::SignIn),
            "OAuth" if starts(&["the authorization", "sign in", "check client_id"]) => Some(OutageCause::SignIn),
            "IMAP" | "SMTP" | "OAuth" => Some(OutageCause::Unreachable),
            _ => None,
        }
    }

    fn text(self) -> &'static str {
        match self {
            OutageCause::Password => "its password is rejected",
            OutageCause::SignIn => "its OAuth authorization is missing or rejected",
            OutageCause::Unreachable => "its server is not available",
            OutageCause::Limit => "it has reached a sending limit",
            OutageCause::Refused => "its server refuses its emails",
            OutageCause::ClusterServer => "the SMTP server in --smtp-url is missing or fails",
        }
    }
}

impl MailboxOutage {
    /// The outage after an attempt. `cause` is `None` if the attempt succeeded.
    fn after(old: Option<MailboxOutage>, cause: Option<OutageCause>, now_ms: u64) -> Option<MailboxOutage> {
        let cause = cause?;
        Some(match old {
            Some(old) if old.cause == cause && now_ms < old.at_ms + CONFIRM_MS => old,
            _ => MailboxOutage { cause, since_ms: old.map_or(now_ms, |old| old.since_ms), at_ms: now_ms },
        })
    }

    fn is_confirmed(&self) -> bool {
        self.cause != OutageCause::Unreachable || self.at_ms >= self.since_ms + CONFIRM_MS
    }

    /// Whether a login should find out if sending works again. `checked_ms` is the time of the last such login.
    fn needs_recheck(&self, checked_ms: u64, now_ms: u64) -> bool {
        match self.cause {
            OutageCause::Password | OutageCause::SignIn | OutageCause::Unreachable => {
                checked_ms == 0 || now_ms >= self.at_ms.max(checked_ms) + LOGIN_RECHECK_MS
            }
            OutageCause::Limit | OutageCause::Refused | OutageCause::ClusterServer => {
                now_ms >= self.at_ms.max(checked_ms) + EMAIL_RECHECK_MS
            }
        }
    }
}

impl Direction {
    fn item(self) -> &'static str {
        match self {
            Direction::Receiving => "outage/receiving",
            Direction::Sending => "outage/sending",
        }
    }

    fn stored(self, statuses: &Statuses, account: &Account) -> Option<MailboxOutage> {
        statuses.get(&account.name, self.item())
    }
}

impl Watch {
    pub(crate) fn start() -> Watch {
        Watch { number: NEXT_WATCH.fetch_add(1, Ordering::Relaxed), checked_ms: 0 }
    }

    /// Records the result of a poll, and ends an outage of sending for which no reply is waiting any more.
    pub(crate) async fn after_poll(&mut self, app: &Data<App>, account: &LiveAccount, error: Option<&Error>) {
        let Ok(statuses) = Statuses::read(app, account.site).await else { return };
        let mut receiving = Direction::Receiving.stored(&statuses, account);
        let mut sending = Direction::Sending.stored(&statuses, account);
        let cause = error.and_then(|error| OutageCause::of_detail(&error.detail));
        if MailServer::imap(account).is_none() {
            // The poll has only renewed the token, which sending needs.
            receiving = write(app, account, Direction::Receiving, receiving, None).await;
            if cause.is_some() && MailServer::smtp(account).is_some() {
                sending = write(app, account, Direction::Sending, sending, cause).await;
            }
        } else if error.is_none() || cause.is_some() {
            receiving = write(app, account, Direction::Receiving, receiving, cause).await;
        }
        if sending.is_some_and(|outage| outage.needs_recheck(self.checked_ms, now_ms())) {
            let login = tokio::time::timeout(RECHECK_TIMEOUT, Box::pin(smtp::test(app, account, None))).await;
            self.checked_ms = now_ms();
            if login.is_ok_and(|result| result.is_ok()) {
                sending = write(app, account, Direction::Sending, sending, None).await;
                // The next outage is checked soon too.
                self.checked_ms = 0;
            }
        }
        let site = site_email_settings(app, account.site).map(|(name, _)| name).unwrap_or_default();
        match sentence(&format!("{site}/{}", account.name), receiving, sending) {
            Some(text) => SENTENCES.lock().insert(self.number, text),
            None => SENTENCES.lock().remove(&self.number),
        };
    }
}

impl Drop for Watch {
    fn drop(&mut self) {
        SENTENCES.lock().remove(&self.number);
    }
}

/// A mailbox's current outages, and how long its replies are retried.
pub fn of(app: &App, statuses: &Statuses, account: &Account) -> MailboxOutages {
    let asked_ms = now_ms();
    let promoted_ms = app.cluster.with_meta(|state| state.promoted_ms()).flatten().unwrap_or(0);
    // While a sign-in is needed, the retries count from the current time.
    let since_ms = Some(retries_since_ms(app, account)).filter(|since_ms| *since_ms < asked_ms);
    MailboxOutages {
        receiving: Direction::Receiving.stored(statuses, account).filter(MailboxOutage::is_confirmed),
        sending: Direction::Sending.stored(statuses, account).filter(MailboxOutage::is_confirmed),
        retries_since_ms: since_ms.map(|since_ms| since_ms.max(promoted_ms)),
        retry_ms: GIVE_UP_MS,
    }
}

/// Describes the broken mailboxes that this node polls, for operators.
pub fn sentences() -> Vec<String> {
    let all = SENTENCES.lock();
    let more = (all.len() > NAMED_MAX).then(|| format!("Further broken mailboxes: {}.", all.len() - NAMED_MAX));
    all.values().take(NAMED_MAX).cloned().chain(more).collect()
}

/// Records the result of an attempt in the background, because replies do not wait for the site's desk. `cause` is
/// `None` if the attempt succeeded.
pub(super) fn report(app: &Data<App>, account: &Account, direction: Direction, cause: Option<OutageCause>) {
    let task_app = app.clone();
    let account = account.clone();
    app.hub.spawn(async move {
        if let Ok(statuses) = Statuses::read(&task_app, account.site).await {
            write(&task_app, &account, direction, direction.stored(&statuses, &account), cause).await;
        }
    });
}

/// Returns the outage after the attempt. If it cannot be stored, the next attempt repeats that.
async fn write(
    app: &App,
    account: &Account,
    direction: Direction,
    old: Option<MailboxOutage>,
    cause: Option<OutageCause>,
) -> Option<MailboxOutage> {
    let new = MailboxOutage::after(old, cause, now_ms());
    if new != old {
        let _ = Box::pin(status::put(app, account, direction.item(), new.as_ref())).await;
    }
    new
}

fn sentence(mailbox: &str, receiving: Option<MailboxOutage>, sending: Option<MailboxOutage>) -> Option<String> {
    let describe = |verb: &str, outage: Option<MailboxOutage>| {
        let MailboxOutage { cause, since_ms, .. } = outage.filter(MailboxOutage::is_confirmed)?;
        Some(format!("cannot {verb} email since {} ({})", format_time(since_ms), cause.text()))
    };
    let parts: Vec<String> =
        [describe("receive", receiving), describe("send", sending)].into_iter().flatten().collect();
    (!parts.is_empty()).then(|| format!("The mailbox {mailbox} {}: tell the site's admins.", parts.join(", and ")))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn outage_keeps_its_start_and_ends_with_a_success() {
        let blip = MailboxOutage::after(None, Some(OutageCause::Unreachable), 1_000);
        assert_eq!(MailboxOutage::after(blip, Some(OutageCause::Unreachable), 2_000), blip);
        assert_eq!(sentence("shop/help", blip, blip), None);
        let lasting = MailboxOutage::after(blip, Some(OutageCause::Unreachable), 1_000 + CONFIRM_MS);
        assert!(lasting.is_some_and(|outage| outage.is_confirmed() && outage.since_ms == 1_000));
        let rejected = MailboxOutage::after(blip, Some(OutageCause::Password), 2_000);
        let text = sentence("shop/help", None, rejected).unwrap();
        assert!(text.contains("shop/help cannot send email since 1970-01-01 00:00 UTC (its password"), "{text}");
        assert_eq!(MailboxOutage::after(rejected, None, 3_000), None);
    }

    #[test]
    fn login_ends_a_refusal_only_after_replies_have_stopped_trying() {
        let outage = |cause| MailboxOutage { cause, since_ms: 1, at_ms: 1 };
        assert!(outage(OutageCause::Password).needs_recheck(0, 2));
        assert!(!outage(OutageCause::Password).needs_recheck(2, LOGIN_RECHECK_MS));
        assert!(!outage(OutageCause::Refused).needs_recheck(0, EMAIL_RECHECK_MS));
        assert!(outage(OutageCause::Refused).needs_recheck(0, EMAIL_RECHECK_MS + 1));
    }

    #[test]
    fn only_errors_of_servers_and_tokens_have_a_cause() {
        for (detail, cause) in [
            ("IMAP: check username and password: no", Some(OutageCause::Password)),
            ("OAuth: the authorization is no longer valid: sign in again", Some(OutageCause::SignIn)),
            ("IMAP: Connection refused", Some(OutageCause::Unreachable)),
            ("the shard has no leader: try again", None),
        ] {
            assert_eq!(OutageCause::of_detail(detail), cause, "{detail}");
        }
    }
}
