//! Counts the automatic emails to each address, so that nobody can make a site flood a mailbox.
//! Invariant: a row names its address only by a hash, and is deleted a day after its newest email.

use super::Refusal;
use super::store::{DirectoryRow, Key, NO_SITE, Section};
use crate::apply::Shard;
use crate::attachments::ATTACHMENT_SITE;
use crate::limits::{AUTOMATIC_EMAILS_PER_HOUR_MAX, UNVERIFIED_EMAILS_PER_DAY_MAX};
use crate::outcome::Rejection;
use crate::state::rows::{Rows, TimerRow};
use crate::state::timers::TimerKey;
use bincode::{Decode, Encode};
use proto::ids::SessionId;
use proto::model::email::AutomaticEmail;

const HOUR_MS: u64 = 3_600_000;
const DAY_MS: u64 = 24 * HOUR_MS;

/// An email that counts toward a limit. Added in version 6.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Encode, Decode)]
pub(crate) struct CountedEmail {
    /// The hash of its session and number.
    pub id: u64,
    pub at_ms: u64,
    pub is_unverified: bool,
}

impl Shard {
    /// Applies `DirectoryChange::CountEmail`.
    pub(super) fn count_email(&mut self, rows: &dyn Rows, email: AutomaticEmail) -> Refusal {
        let AutomaticEmail { address, session, number, is_unverified } = email;
        let now_ms = self.work.clock_ms;
        let mut counted = match self.directory.get(rows, key(address))? {
            Some(DirectoryRow::Counts(counted)) => counted,
            _ => Vec::new(),
        };
        let id = xxhash_rust::xxh3::xxh3_64_with_seed(&session.0.to_be_bytes(), number);
        if counted.iter().any(|known| known.id == id) {
            return Ok(None);
        }
        let earlier_timer = counted.last().map(|newest| timer(address, newest.at_ms));
        counted.retain(|known| now_ms < known.at_ms + if known.is_unverified { DAY_MS } else { HOUR_MS });
        let this_hour = counted.iter().filter(|known| now_ms < known.at_ms + HOUR_MS).count();
        let unverified = counted.iter().filter(|known| known.is_unverified).count();
        if this_hour >= AUTOMATIC_EMAILS_PER_HOUR_MAX || is_unverified && unverified >= UNVERIFIED_EMAILS_PER_DAY_MAX {
            return Ok(Some(Rejection::LimitReached("automatic emails per address")));
        }
        counted.push(CountedEmail { id, at_ms: now_ms, is_unverified });
        self.directory.put(key(address), Some(DirectoryRow::Counts(counted)));
        if let Some(earlier) = earlier_timer {
            self.timers.remove(earlier, self.work.tick);
        }
        self.timers.put(timer(address, now_ms), self.work.tick, TimerRow::ExpireCounts);
        Ok(None)
    }

    /// Runs `TimerRow::ExpireCounts`.
    pub(crate) fn expire_counts(&mut self, due: TimerKey) {
        self.directory.put(key(due.session.0), None);
    }
}

fn key(address: u128) -> Key {
    Key { site: NO_SITE, section: Section::Counts, first: 0, last: address }
}

/// A restore keeps the timers of `ATTACHMENT_SITE`.
fn timer(address: u128, newest_ms: u64) -> TimerKey {
    TimerKey { due_ms: newest_ms + DAY_MS, site: ATTACHMENT_SITE, session: SessionId(address) }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::fuzzing::{RowMap, write};
    use crate::outcome::Reply;
    use proto::ids::{ShardId, SiteId};
    use proto::log::command::Command;
    use proto::model::directory::DirectoryChange;

    const ADDRESS: u128 = 7;

    /// Applies a command in a shard that has just restarted.
    fn apply(rows: &mut RowMap, now_ms: u64, command: Command) -> Reply {
        let mut shard = Shard::open(ShardId(1), 1, &*rows).unwrap();
        let reply = shard.apply(&*rows, now_ms, command).unwrap().reply;
        write(rows, shard.begin_checkpoint());
        reply
    }

    fn new_rows() -> RowMap {
        let mut rows = RowMap::new();
        apply(&mut rows, 1, Command::SetShardVersion { version: 6 });
        rows
    }

    fn count(rows: &mut RowMap, now_ms: u64, number: u64, is_unverified: bool) -> bool {
        let email = AutomaticEmail { address: ADDRESS, session: SessionId(1), number, is_unverified };
        let change = Box::new(DirectoryChange::CountEmail(email));
        apply(rows, now_ms, Command::Directory { site: SiteId(1), change }) == Reply::Done
    }

    #[test]
    fn address_gets_20_emails_an_hour_and_a_repeated_one_counts_once() {
        let mut rows = new_rows();
        assert!((0..20).chain(0..20).all(|number| count(&mut rows, 10, number, false)));
        assert!(!count(&mut rows, HOUR_MS + 9, 20, false));
        assert!(count(&mut rows, HOUR_MS + 10, 20, false));
    }

    #[test]
    fn unverified_address_gets_three_emails_a_day() {
        let mut rows = new_rows();
        assert!((0..5).all(|number| count(&mut rows, 10, number, false)));
        assert!((5..8).all(|number| count(&mut rows, 10, number, true)));
        assert!(!count(&mut rows, DAY_MS + 9, 8, true));
        assert!(count(&mut rows, DAY_MS + 9, 9, false));
        assert!(count(&mut rows, DAY_MS + 10, 8, true));
    }

    #[test]
    fn counts_are_deleted_a_day_after_the_newest_email() {
        let mut rows = new_rows();
        assert!(count(&mut rows, 10, 1, true) && count(&mut rows, 20, 2, true));
        for (now_ms, is_kept) in [(DAY_MS + 19, true), (DAY_MS + 20, false)] {
            apply(&mut rows, now_ms, Command::Tick);
            assert_eq!(Rows::get(&rows, &key(ADDRESS).bytes()).unwrap().is_some(), is_kept);
        }
    }
}
