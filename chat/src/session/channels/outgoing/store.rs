//! The rows of the sessions' email queues.
//! Invariant: every queue is in memory, so that a message needs no read to learn that its session has none.

use super::index::{Index, SiteEmails};
use crate::apply::Work;
use crate::limits::{OUTGOING_EMAILS_MAX, OUTGOING_EMAILS_PER_SITE_MAX};
use crate::outcome::ApplyError;
use crate::state::cache::{MemorySize, Table};
use crate::state::checkpointed::{Checkpoint, TableRow, checkpointed};
use crate::state::keys;
use crate::state::rows::{self, Rows};
use crate::state::state_hash::Note;
use bincode::{Decode, Encode};
use proto::codec;
use proto::ids::{SessionId, SiteId};
use proto::model::outbox::{Outgoing, State};
use proto::version::Feature;
use std::collections::BTreeMap;

/// A session's emails. Added in version 7.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub(crate) struct EmailQueueRow {
    pub site: SiteId,
    /// Whether a chat without an address may use that of the customer that staff have linked it to.
    pub is_linked: bool,
    pub emails: Vec<Outgoing>,
    /// The seq of the visitor's newest email, if they have unsubscribed after it, or else 0.
    pub unsubscribed_after: u64,
}

/// What the queues of a shard share. Added in version 7.
#[derive(Debug, Clone, Default, PartialEq, Eq, Encode, Decode)]
pub(crate) struct EmailShardRow {
    /// The number of the last email.
    pub numbers: u64,
    /// When version 7 became active, in milliseconds since 1970. 0 if the shard had no events then.
    pub upgraded_ms: u64,
    /// The sites that have `forms_to`, in ascending order.
    pub offline_sites: Vec<SiteId>,
    /// True from the upgrade until a leader logs `offline_sites`. Until then, any site may have `forms_to`.
    pub are_sites_unknown: bool,
}

proto::frozen!(EmailQueueRow = 233, EmailShardRow = 234,);

pub(crate) struct EmailQueues {
    queues: Table<SessionId, Option<EmailQueueRow>>,
    shared: Table<(), EmailShardRow>,
    index: Index,
}

checkpointed!(EmailQueues { tables: [queues, shared], other: [index] });

impl MemorySize for EmailQueueRow {
    fn bytes(&self) -> usize {
        let texts: usize = self.emails.iter().map(|email| email.to.len() + email.reason.len()).sum();
        size_of::<EmailQueueRow>() + size_of_val(&*self.emails) + texts
    }
}

impl MemorySize for EmailShardRow {
    fn bytes(&self) -> usize {
        size_of::<EmailShardRow>() + size_of_val(&*self.offline_sites)
    }
}

impl TableRow<SessionId> for Option<EmailQueueRow> {
    const IS_EVICTABLE: bool = false;

    fn write(&mut self, session: SessionId, checkpoint: &mut Checkpoint) {
        checkpoint.put(keys::email_queue(session), self.as_ref());
    }
}

impl TableRow<()> for EmailShardRow {
    const IS_EVICTABLE: bool = false;

    fn write(&mut self, (): (), checkpoint: &mut Checkpoint) {
        checkpoint.put(keys::EMAIL_SHARD.to_vec(), Some(self));
    }
}

impl EmailQueues {
    pub(crate) fn load(rows: &dyn Rows, version: u16) -> Result<EmailQueues, ApplyError> {
        let mut loaded = EmailQueues { queues: Table::new(), shared: Table::new(), index: Index::default() };
        if !Feature::Outbox.is_in(version) {
            return Ok(loaded);
        }
        if let Some(row) = rows::read::<EmailShardRow>(rows, "email shard", keys::EMAIL_SHARD)? {
            rows::check_counters("email shard", &[row.numbers])?;
            loaded.shared.fill((), 0, row);
        }
        let mut stored = Vec::new();
        rows.scan(keys::EMAILS, None, false, &mut |key, value| {
            let decode = |session| (session, rows::decode::<EmailQueueRow>("email queue", value));
            stored.extend(keys::read_email_queue(key).map(decode));
            true
        })?;
        for (session, row) in stored {
            let row = row?;
            loaded.index.add(row.site, session, &row.emails);
            loaded.queues.fill(session, 0, Some(row));
        }
        Ok(loaded)
    }

    pub(crate) fn get(&self, session: SessionId) -> Option<&EmailQueueRow> {
        self.queues.peek(&session)?.as_ref()
    }

    pub(crate) fn emails(&self, session: SessionId) -> &[Outgoing] {
        self.get(session).map(|queue| queue.emails.as_slice()).unwrap_or_default()
    }

    pub(crate) fn find(&self, session: SessionId, number: u64) -> Option<&Outgoing> {
        self.emails(session).iter().find(|email| email.number == number)
    }

    pub(super) fn all(&self) -> impl Iterator<Item = (SessionId, &EmailQueueRow)> {
        self.queues.range(SessionId(0)).filter_map(|(session, row)| Some((*session, row.as_ref()?)))
    }

    pub(super) fn sites(&self) -> &BTreeMap<SiteId, SiteEmails> {
        &self.index.0
    }

    /// The number of the site's pending and failed emails, without the replies of tickets.
    pub(super) fn count(&self, site: SiteId) -> usize {
        self.sites().get(&site).map_or(0, |emails| emails.pending + emails.failed)
    }

    /// Whether the session or its site has reached its limit.
    pub(crate) fn is_full(&self, site: SiteId, session: SessionId) -> bool {
        self.count(site) >= OUTGOING_EMAILS_PER_SITE_MAX
            || self.emails(session).iter().filter(|email| email.state != State::Failed).count() >= OUTGOING_EMAILS_MAX
    }

    pub(super) fn shared(&self) -> Option<&EmailShardRow> {
        self.shared.peek(&())
    }

    pub(super) fn upgraded_ms(&self) -> u64 {
        self.shared().map_or(0, |row| row.upgraded_ms)
    }

    pub(super) fn may_email_offline(&self, site: SiteId) -> bool {
        self.shared().is_some_and(|row| row.are_sites_unknown || row.offline_sites.binary_search(&site).is_ok())
    }
}

impl Work {
    /// Returns a copy of the session's queue, which [`Work::put_email_queue`] stores again.
    pub(crate) fn email_queue(&self, site: SiteId, session: SessionId) -> EmailQueueRow {
        let empty = EmailQueueRow { site, is_linked: false, emails: Vec::new(), unsubscribed_after: 0 };
        self.email_queues.get(session).cloned().unwrap_or(empty)
    }

    /// Deletes the oldest failed emails if there are too many, and the row if it is empty.
    pub(crate) fn put_email_queue(&mut self, session: SessionId, mut queue: EmailQueueRow) {
        while queue.emails.len() > OUTGOING_EMAILS_MAX
            && let Some(at) = queue.emails.iter().position(|email| email.state == State::Failed)
        {
            queue.emails.remove(at);
        }
        let is_needed = queue.is_linked || !queue.emails.is_empty() || queue.unsubscribed_after > 0;
        self.replace_email_queue(session, is_needed.then_some(queue));
    }

    /// Changes the emails of a session that has a queue.
    pub(super) fn change_emails(&mut self, session: SessionId, change: impl FnOnce(&mut Vec<Outgoing>)) {
        let Some(mut queue) = self.email_queues.get(session).cloned() else { return };
        change(&mut queue.emails);
        self.put_email_queue(session, queue);
    }

    /// Adds the email, or replaces the one with its number.
    pub(crate) fn put_outgoing(&mut self, site: SiteId, session: SessionId, email: Outgoing) {
        let mut queue = self.email_queue(site, session);
        match queue.emails.iter_mut().find(|known| known.number == email.number) {
            Some(known) => *known = email,
            None => queue.emails.push(email),
        }
        self.put_email_queue(session, queue);
    }

    pub(super) fn remove_outgoing(&mut self, session: SessionId, number: u64) {
        self.change_emails(session, |emails| emails.retain(|email| email.number != number));
    }

    pub(crate) fn forget_emails(&mut self, session: SessionId) {
        self.replace_email_queue(session, None);
    }

    fn replace_email_queue(&mut self, session: SessionId, row: Option<EmailQueueRow>) {
        if self.email_queues.get(session) != row.as_ref() {
            self.journal.note_session(Note::Email, session, &[]);
            self.journal.note_bytes(Note::Email, 0, &codec::encode_bare(&row));
            let EmailQueues { queues, index, .. } = &mut self.email_queues;
            if let Some(Some(old)) = queues.peek(&session) {
                index.remove(old.site, session, &old.emails);
            }
            if let Some(new) = &row {
                index.add(new.site, session, &new.emails);
            }
            queues.put(session, self.tick, row);
        }
    }

    pub(crate) fn change_email_shard(&mut self, change: impl FnOnce(&mut EmailShardRow)) {
        let mut row = self.email_queues.shared().cloned().unwrap_or_default();
        change(&mut row);
        self.journal.note_bytes(Note::Email, 0, &codec::encode_bare(&row));
        self.email_queues.shared.put((), self.tick, row);
    }

    pub(super) fn next_outgoing_number(&mut self) -> u64 {
        let number = self.email_queues.shared().map_or(0, |row| row.numbers) + 1;
        self.change_email_shard(|row| row.numbers = number);
        number
    }
}
