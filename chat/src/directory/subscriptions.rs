//! Stores which addresses have unsubscribed from a site's emails about missed replies.
//! Invariant: a row names its address only by a hash. A session's report never replaces a choice made on the page.

use super::store::{DirectoryRow, Key, Section};
use crate::apply::Shard;
use crate::limits::DIRECTORY_PAGE_MAX;
use crate::outcome::{ApplyError, Reply};
use crate::state::rows::Rows;
use crate::state::state_hash::Note;
use proto::ids::SiteId;

impl Shard {
    /// Applies `Command::SetSubscription`.
    pub(crate) fn set_subscription(&mut self, site: SiteId, address: u128, is_unsubscribed: bool) -> Reply {
        let bytes = proto::codec::encode_bare(&(address, is_unsubscribed));
        self.work.journal.note_bytes(Note::Directory, u64::from(site.0), &bytes);
        self.directory.put(key(site, address), Some(DirectoryRow::Address { is_unsubscribed }));
        Reply::Done
    }

    /// Applies `Mail::Unsubscribed`.
    pub(crate) fn desk_unsubscribed(&mut self, rows: &dyn Rows, site: SiteId, address: u128) -> Result<(), ApplyError> {
        if self.directory.get(rows, key(site, address))?.is_none() {
            self.set_subscription(site, address, true);
        }
        Ok(())
    }

    /// Answers `DirectoryQuery::Unsubscribed`.
    pub(crate) fn find_unsubscribed(
        &self,
        rows: &dyn Rows,
        site: SiteId,
        addresses: &[u128],
    ) -> Result<Vec<Option<bool>>, ApplyError> {
        let mut found = Vec::new();
        for address in addresses.iter().take(DIRECTORY_PAGE_MAX) {
            found.push(match self.directory.get(rows, key(site, *address))? {
                Some(DirectoryRow::Address { is_unsubscribed }) => Some(is_unsubscribed),
                _ => None,
            });
        }
        Ok(found)
    }
}

fn key(site: SiteId, address: u128) -> Key {
    Key { site, section: Section::Address, first: 0, last: address }
}
