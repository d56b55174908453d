//! Decides whether a refusal of the SMTP server concerns one email, or the SMTP account as a whole.
//! Invariant: while the account is refused, no email fails permanently for that reason.
//!
//! Servers report a refused account at different commands, some only after they have received the recipient or the
//! text. Consecutive refusals for several recipients therefore also count as a refusal of the account.

use super::smtp::{Failure, Stage};
use proto::ids::SessionId;
use std::time::{Duration, Instant};

/// After consecutive refusals for this many different recipients, the account counts as refused.
const RECIPIENTS_MAX: usize = 3;
/// The maximum number of refused emails that are remembered for requeueing.
const REMEMBERED_MAX: usize = 100;
/// After this time, their failure is in the log, so they can be requeued.
const REQUEUE_AFTER: Duration = Duration::from_secs(5);
/// The first pause while the account is refused. Each further pause is twice as long.
const PAUSE_MIN: Duration = Duration::from_secs(30);
/// The longest pause, which is also the longest time until sending resumes after the account is fixed.
const PAUSE_MAX: Duration = Duration::from_secs(300);

/// The cause of a failure.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Fault {
    /// This email. Another attempt would fail in the same way.
    Email,
    /// The account, its sender address, or the connection settings. Nothing can be sent until they are corrected.
    Account,
    /// A temporary problem.
    Transient,
}

/// The session and number of an email that the server refused permanently.
pub type Refused = (SessionId, u64);

/// The server's recent refusals.
#[derive(Debug, Default)]
pub struct Refusals {
    /// The emails refused since the server last accepted one, each with its recipient.
    refused: Vec<(String, Option<Refused>)>,
    paused: Option<Pause>,
    /// The emails that failed before the account was known to be refused, and when that became known.
    to_requeue: Vec<(Instant, Refused)>,
}

#[derive(Debug)]
struct Pause {
    until: Instant,
    length: Duration,
    reason: String,
}

impl Refusals {
    /// Finds the cause of a failure. `email` is set if the email is queued in a shard.
    pub fn classify(&mut self, now: Instant, failure: &Failure, to: &str, email: Option<Refused>) -> Fault {
        if !failure.is_permanent() {
            return Fault::Transient;
        }
        let may_concern_email = matches!(failure.stage, Stage::Recipient | Stage::Text) && !failure.is_over_quota();
        if may_concern_email && !self.is_streak(failure, to, email) {
            return Fault::Email;
        }
        let length = self.paused.as_ref().map_or(PAUSE_MIN, |pause| (pause.length * 2).min(PAUSE_MAX));
        self.paused = Some(Pause { until: now + length, length, reason: failure.reason.clone() });
        self.to_requeue.extend(self.refused.iter_mut().filter_map(|(_, email)| Some((now, email.take()?))));
        Fault::Account
    }

    /// Whether this refusal is one of several in a row for different recipients.
    fn is_streak(&mut self, failure: &Failure, to: &str, email: Option<Refused>) -> bool {
        // The server blamed the recipient's address or mailbox, so the account is not at fault.
        if is_about_recipient(&failure.reason) {
            return false;
        }
        if self.refused.len() < REMEMBERED_MAX {
            self.refused.push((to.to_owned(), email));
        }
        let mut recipients: Vec<&str> = self.refused.iter().map(|(to, _)| to.as_str()).collect();
        recipients.sort_unstable();
        recipients.dedup();
        recipients.len() >= RECIPIENTS_MAX || self.paused.is_some()
    }

    /// Call this when the server has accepted an email. Returns true if the account was refused before.
    pub fn record_success(&mut self) -> bool {
        self.refused.clear();
        self.paused.take().is_some()
    }

    /// The emails that failed before the account was known to be refused. Each is returned once.
    pub fn take_requeued(&mut self, now: Instant) -> Vec<Refused> {
        let is_due = |(since, _): &mut (Instant, Refused)| now.saturating_duration_since(*since) >= REQUEUE_AFTER;
        self.to_requeue.extract_if(.., is_due).map(|(_, email)| email).collect()
    }

    /// How long sending is paused. `None` means that the account works, and zero that one email may be tried.
    pub fn pause(&self, now: Instant) -> Option<Duration> {
        self.paused.as_ref().map(|pause| pause.until.saturating_duration_since(now))
    }

    /// Reserves the single trial attempt. No other caller gets one for the duration `within`.
    pub fn try_once(&mut self, now: Instant, within: Duration) -> bool {
        match &mut self.paused {
            Some(pause) if pause.until <= now => {
                pause.until = now + within;
                true
            }
            _ => false,
        }
    }

    /// The server's reason for refusing the account.
    pub fn reason(&self) -> Option<&str> {
        self.paused.as_ref().map(|pause| pause.reason.as_str())
    }
}

/// Whether the enhanced status code blames the recipient: 5.1.1 to 5.1.6 and 5.1.10 refer to the address, and 5.2.x to
/// the mailbox.
/// Source: RFC 3463, sections 3.2 and 3.3; RFC 7505.
fn is_about_recipient(reason: &str) -> bool {
    let status = reason.split([' ', '-', '\n']).find(|word| word.starts_with("5.") && word.matches('.').count() == 2);
    status.is_some_and(|status| {
        status.starts_with("5.2.")
            || matches!(status, "5.1.1" | "5.1.2" | "5.1.3" | "5.1.4" | "5.1.5" | "5.1.6" | "5.1.10")
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    fn failure(stage: Stage, code: u16, text: &str) -> Failure {
        Failure { stage, code: Some(code), is_unsupported: false, reason: format!("{code} {text}") }
    }

    #[test]
    fn smtp_stage_decides_between_account_and_email_fault() {
        let now = Instant::now();
        let classify =
            |stage, code, text| Refusals::default().classify(now, &failure(stage, code, text), "a@b.c", None);
        // Responses from Microsoft 365, Amazon SES and Postfix.
        assert_eq!(classify(Stage::Login, 550, "5.7.30 Basic authentication is not supported"), Fault::Account);
        assert_eq!(classify(Stage::Sender, 530, "5.7.0 Authentication required"), Fault::Account);
        assert_eq!(classify(Stage::Text, 554, "Message rejected: it looks like spam"), Fault::Email);
        assert_eq!(classify(Stage::Recipient, 550, "5.1.1 no such mailbox"), Fault::Email);
        assert_eq!(classify(Stage::Text, 550, "5.4.5 Daily user sending limit exceeded."), Fault::Account);
        assert_eq!(
            classify(Stage::Text, 554, "5.2.0 STOREDRV.Exception:SubmissionQuotaExceededException"),
            Fault::Account
        );
        assert_eq!(classify(Stage::Text, 451, "4.7.1 greylisted"), Fault::Transient);
        assert_eq!(classify(Stage::Login, 454, "4.7.0 temporary failure"), Fault::Transient);
    }

    #[test]
    fn refusals_for_several_recipients_pause_and_requeue_emails() {
        let (now, mut refusals) = (Instant::now(), Refusals::default());
        let not_owned = failure(Stage::Recipient, 553, "5.7.1 <chat@a>: not owned by user");
        let email = |number| Some((SessionId(7), number));
        assert_eq!(refusals.classify(now, &not_owned, "a@b.c", email(1)), Fault::Email);
        assert_eq!(refusals.classify(now, &not_owned, "a@b.c", email(2)), Fault::Email, "the same recipient");
        assert_eq!(refusals.classify(now, &not_owned, "b@b.c", email(3)), Fault::Email);
        assert!(refusals.take_requeued(now + REQUEUE_AFTER).is_empty());
        assert_eq!(refusals.classify(now, &not_owned, "c@b.c", None), Fault::Account);
        assert!(refusals.take_requeued(now).is_empty(), "their failure may not be logged yet");
        let requeued = refusals.take_requeued(now + REQUEUE_AFTER);
        assert_eq!(requeued, [(SessionId(7), 1), (SessionId(7), 2), (SessionId(7), 3)]);
        assert!(refusals.take_requeued(now + REQUEUE_AFTER).is_empty(), "each email is returned only once");
        assert_eq!(refusals.pause(now), Some(PAUSE_MIN));
        assert!(!refusals.try_once(now, PAUSE_MAX) && refusals.try_once(now + PAUSE_MIN, PAUSE_MAX));
        assert!(refusals.record_success() && refusals.pause(now).is_none() && !refusals.record_success());
    }

    #[test]
    fn unknown_recipients_do_not_pause_the_account() {
        let (now, mut refusals) = (Instant::now(), Refusals::default());
        for to in 0..20 {
            let unknown = failure(Stage::Recipient, 550, "5.1.1 no such mailbox");
            assert_eq!(refusals.classify(now, &unknown, &format!("{to}@b.c"), None), Fault::Email);
        }
    }
}
