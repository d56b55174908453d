//! Adds a conversation's mailbox, and whether it waits for the customer, to its index row.
//! Invariant: a row from before version 6 gives the same entry, because the rest is read from its session.

use super::site_rows::CountKey;
use crate::earlier::OldFeature;
use crate::outcome::ApplyError;
use crate::session::Session;
use crate::session::channels::channel::LinkState;
use crate::state::rows::{self, InboxRow, Rows};
use bincode::{Decode, Encode};
use proto::codec::{self, Frozen};
use proto::ids::SessionId;
use proto::model::desk::Channel;
use proto::model::ticket::WAITING;
use proto::peer::search::Standing;

/// From version 6, it replaces the `InboxRow` of an email or a snoozed conversation.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub(crate) struct InboxEntry {
    pub row: InboxRow,
    /// The name of the email's channel account.
    pub mailbox: Option<String>,
    pub is_waiting_for_customer: bool,
}

proto::frozen!(InboxEntry = 230,);

/// An index row as it is stored, in either format.
pub(crate) struct StoredEntry {
    pub entry: InboxEntry,
    /// Whether only `entry.row` is known.
    pub is_incomplete: bool,
}

impl StoredEntry {
    pub(crate) fn decode(bytes: &[u8]) -> Result<StoredEntry, ApplyError> {
        if bytes.first() == Some(&InboxEntry::TAG) {
            return Ok(StoredEntry { entry: rows::decode("inbox", bytes)?, is_incomplete: false });
        }
        let row: InboxRow = rows::decode("inbox", bytes)?;
        let is_incomplete = needs_entry(&row);
        Ok(StoredEntry { entry: InboxEntry { row, mailbox: None, is_waiting_for_customer: false }, is_incomplete })
    }

    /// Reads what a row from before version 6 lacks.
    pub(super) fn complete(self, rows: &dyn Rows, id: SessionId) -> Result<InboxEntry, ApplyError> {
        let StoredEntry { mut entry, is_incomplete } = self;
        if is_incomplete && entry.row.channel == Channel::EMAIL {
            entry.mailbox = LinkState::load(rows, id, Channel::EMAIL)?.get().map(|link| link.account.clone());
        }
        if is_incomplete && entry.row.standing == Standing::Snoozed {
            entry.is_waiting_for_customer = Session::load(rows, id)?.is_some_and(|session| session.has_status(WAITING));
        }
        Ok(entry)
    }
}

impl InboxEntry {
    pub(super) fn count_key(&self) -> CountKey<'_> {
        (self.row.standing as u8, self.row.agent, self.row.team, self.row.channel, self.mailbox.as_deref())
    }

    /// False if no reply can be due, which saves reading the conversation's counters.
    pub(super) fn may_be_due(&self) -> bool {
        self.row.waiting_since_ms > 0 || self.row.standing == Standing::Snoozed
    }

    pub(super) fn encode_for(&self, version: u16) -> Vec<u8> {
        if OldFeature::Mailboxes.is_in(version) && needs_entry(&self.row) {
            codec::encode(self)
        } else {
            codec::encode(&self.row)
        }
    }
}

impl Session {
    /// The name of the channel account, if the conversation is on email.
    pub(crate) fn mailbox(&self) -> Option<&str> {
        self.link.get().filter(|_| self.about.channel == Channel::EMAIL).map(|link| link.account.as_str())
    }

    pub(crate) fn entry_of(&self, row: InboxRow) -> InboxEntry {
        let is_waiting_for_customer = row.standing == Standing::Snoozed && self.has_status(WAITING);
        InboxEntry { row, mailbox: self.mailbox().map(str::to_owned), is_waiting_for_customer }
    }
}

fn needs_entry(row: &InboxRow) -> bool {
    row.channel == Channel::EMAIL || row.standing == Standing::Snoozed
}
