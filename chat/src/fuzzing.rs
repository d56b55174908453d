//! Shared by this crate's tests and those of other crates: rows in memory, and a decoder for all types of rows.
//! Invariant: see `proto::testing::fuzzing`; rows in memory behave like those of the real store.

use crate::reports::departures::DepartureRow;
use crate::reports::sla::SlaRow;
use crate::session::channel::ChannelRow;
use crate::state::rows::*;
use crate::{Changes, Rows, RowsError};
use proto::codec::CodecError;
use std::collections::BTreeMap;

/// Rows in memory.
pub type RowMap = BTreeMap<Vec<u8>, Vec<u8>>;

impl Rows for RowMap {
    fn get(&self, key: &[u8]) -> Result<Option<Vec<u8>>, RowsError> {
        Ok(self.get(key).cloned())
    }

    fn scan(
        &self,
        prefix: &[u8],
        from: Option<&[u8]>,
        reverse: bool,
        visit: &mut dyn FnMut(&[u8], &[u8]) -> bool,
    ) -> Result<(), RowsError> {
        let from = from.unwrap_or(prefix).to_vec();
        if reverse {
            let mut down = self.range(..=from).rev().take_while(|(key, _)| key.starts_with(prefix));
            down.all(|(key, value)| visit(key, value));
        } else {
            let mut up = self.range(from..).take_while(|(key, _)| key.starts_with(prefix));
            up.all(|(key, value)| visit(key, value));
        }
        Ok(())
    }
}

/// Writes a checkpoint into rows.
pub fn write(rows: &mut RowMap, changes: Changes) {
    for (key, value) in changes {
        match value {
            Some(value) => rows.insert(key, value),
            None => rows.remove(&key),
        };
    }
}

/// Decodes the value of a row of any type.
/// # Errors
/// `CodecError` if it is no valid row.
pub fn row(bytes: &[u8]) -> Result<(), CodecError> {
    proto::same_by_tag!(bytes =>
        HeaderRow, FeedBlockRow, SessionRow, BlockRow, DeviceRow, PageRow, SentRow, AgentRow, DeskRow, QueuedRow, WantRow, VersionRow, DueRow, TeamRow, SeatRow, LaneRow,
        WebhookRow, ItemRow, ResourceUsageRow, AuditRow, ChainRow, ArchivedRow, ObjectRow,
        AttachmentRow, ChunkRow, DayRow, UsageRow, StoredFileRow, EmailRow, EmailPreferencesRow, EmailProgressRow,
        EmailKeyRow, LegacyEmailRow,
        RollupRow, AgentTimeRow, TalkRow, AgentAccessRow, InboxRow, QuartersRow,
        OutreachRow, BotRow, SlaRow, DepartureRow, ChannelRow, crate::session::experiments::ExperimentsRow,
        crate::session::encrypted::EncryptedSessionRow,
    )
}
