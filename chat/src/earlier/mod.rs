//! The rules and migrations of the format versions that no node serves any more.
//! Invariant: a released log replays with the outcomes that its release acknowledged.

pub(crate) mod closed_threads;
mod copying_merges;
mod email_conversion;
mod email_failures;
pub(crate) mod email_queue;
mod features;
pub(crate) mod identifiers;
pub(crate) mod inherited;
mod merged_emails;
pub(crate) mod merges;

pub(crate) use features::OldFeature;

use crate::apply::Shard;
use crate::outcome::ApplyError;
use crate::state::rows::Rows;
use proto::model::desk::Channel;

impl Shard {
    /// Runs the migrations up to `SERVED_MIN` that lie between the active version and `version`.
    pub(crate) fn migrate_earlier(&mut self, rows: &dyn Rows, version: u16) -> Result<(), ApplyError> {
        if !self.work.has(OldFeature::InboxIndex) && OldFeature::InboxIndex.is_in(version) {
            self.begin_inbox(rows)?;
        }
        if self.work.version < version.min(OldFeature::ListedSenders.since())
            && OldFeature::ListedContacts.is_in(version)
        {
            self.begin_contacts(rows, version)?;
        }
        self.retire_legacy_email_keys(rows, version)?;
        self.begin_merge_scan(rows, version)?;
        self.erase_earlier_delivery_reasons(rows, version)
    }
}

/// Whether a format version knows the channel.
pub(crate) fn has_channel(version: u16, channel: Channel) -> bool {
    const TELEGRAM: Channel = Channel(7);
    channel.0 < TELEGRAM.0 || OldFeature::MoreChannels.is_in(version)
}
