//! Orders each site's emails by the time of their next step, and counts them, so that no tick reads every queue.
//! Invariant: the index follows from the queues, and is never stored.

use proto::ids::{SessionId, SiteId};
use proto::model::outbox::{Outgoing, Purpose, State};
use std::collections::{BTreeMap, BTreeSet};

/// A message is first checked when it is this old. Most have been read or assigned by then.
pub(super) const FIRST_CHECK_MS: u64 = 2_000;

/// When an email's next step is due, in milliseconds since 1970.
#[derive(Debug, Clone, Copy)]
pub(super) enum Due {
    At(u64),
    /// The site's delay for missed replies begins at this time.
    AfterDelay(u64),
}

/// A time, a session and the number of its email.
type Entry = (u64, SessionId, u64);

#[derive(Default)]
pub(super) struct SiteEmails {
    fixed: BTreeSet<Entry>,
    delayed: BTreeSet<Entry>,
    pub pending: usize,
    pub failed: usize,
    /// The failed replies of tickets, which the other two counts leave out.
    pub replies: usize,
}

impl SiteEmails {
    /// The sessions and numbers of the emails that are due.
    pub(super) fn due(&self, now_ms: u64, delay_ms: u64) -> impl Iterator<Item = (SessionId, u64)> {
        let fixed = self.fixed.iter().take_while(move |entry| entry.0 <= now_ms);
        let delayed = self.delayed.iter().take_while(move |entry| entry.0.saturating_add(delay_ms) <= now_ms);
        fixed.chain(delayed).map(|(_, session, number)| (*session, *number))
    }

    fn count_of(&mut self, email: &Outgoing) -> &mut usize {
        match (email.purpose, email.state) {
            (Purpose::Reply, _) => &mut self.replies,
            (_, State::Failed) => &mut self.failed,
            _ => &mut self.pending,
        }
    }

    fn set_of(&mut self, due: Due) -> (&mut BTreeSet<Entry>, u64) {
        match due {
            Due::At(at_ms) => (&mut self.fixed, at_ms),
            Due::AfterDelay(since_ms) => (&mut self.delayed, since_ms),
        }
    }
}

/// Has only the sites with emails.
#[derive(Default)]
pub(super) struct Index(pub BTreeMap<SiteId, SiteEmails>);

impl Index {
    /// `emails` are all of the session's.
    pub(super) fn add(&mut self, site: SiteId, session: SessionId, emails: &[Outgoing]) {
        for email in emails {
            let all = self.0.entry(site).or_default();
            *all.count_of(email) += 1;
            if let Some(due) = due_of(emails, email) {
                let (set, at_ms) = all.set_of(due);
                set.insert((at_ms, session, email.number));
            }
        }
    }

    /// Undoes [`Index::add`].
    pub(super) fn remove(&mut self, site: SiteId, session: SessionId, emails: &[Outgoing]) {
        let Some(all) = self.0.get_mut(&site) else { return };
        for email in emails {
            *all.count_of(email) -= 1;
            if let Some(due) = due_of(emails, email) {
                let (set, at_ms) = all.set_of(due);
                set.remove(&(at_ms, session, email.number));
            }
        }
        if all.pending + all.failed + all.replies == 0 {
            self.0.remove(&site);
        }
    }
}

/// `None`: the email waits for an earlier one in `queue`. Emails about the same kind of messages leave in order, which
/// also bounds their number.
pub(super) fn due_of(queue: &[Outgoing], email: &Outgoing) -> Option<Due> {
    let is_same_kind =
        |other: &Outgoing| other.purpose == email.purpose || other.is_about_replies() && email.is_about_replies();
    let is_behind = || queue.iter().any(|other| other.state == State::Sealed && is_same_kind(other));
    Some(Due::At(match email.state {
        State::Sealed if email.rechecks > 0 => email.lease_ms,
        State::Sealed => email.due_ms.max(email.lease_ms),
        State::Waiting if is_behind() => return None,
        State::Waiting if email.due_ms > 0 => email.due_ms,
        State::Waiting if email.purpose == Purpose::Missed => return Some(Due::AfterDelay(email.queued_ms)),
        State::Waiting => email.queued_ms.saturating_add(FIRST_CHECK_MS),
        State::AwaitingConfirmation | State::Failed if email.rechecks > 0 && !is_behind() => 0,
        State::AwaitingConfirmation | State::Failed => email.due_ms,
    }))
}
