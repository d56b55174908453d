//! Test support for this crate and others: an in-memory row store, and a decoder for every row type.
//! Invariant: the in-memory rows behave like those of the real store. See also `proto::testing::fuzzing`.

use crate::reports::departures::DepartureRow;
use crate::reports::sla::SlaRow;
use crate::session::channels::channel::ChannelRow;
use crate::state::rows::*;
use crate::{Changes, Rows, RowsError};
use proto::codec::CodecError;
use std::collections::BTreeMap;

/// An in-memory row store.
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

/// Applies a checkpoint's changes to the rows.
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
/// `CodecError` if the bytes are not a valid row.
pub fn row(bytes: &[u8]) -> Result<(), CodecError> {
    proto::same_by_tag!(bytes =>
        HeaderRow, FeedBlockRow, SessionRow, BlockRow, DeviceRow, PageRow, SentRow, AgentRow, DeskRow, QueuedRow, RequestRow, VersionRow, TimerRow, TeamRow, SeatRow, LaneRow,
        WebhookRow, ItemRow, ResourceUsageRow, AuditRow, AuditChainRow, ArchivedRow, ObjectRow,
        AttachmentRow, ChunkRow, DailyUsageRow, UsageRow, StoredFileRow, EmailRow, EmailPreferencesRow, EmailProgressRow,
        EmailKeyRowV4, EmailKeyRow, LegacyEmailRow,
        crate::session::channels::outgoing::store::EmailQueueRow, crate::session::channels::outgoing::store::EmailShardRow,
        RollupRow, AgentTimeRow, StatsRow, AgentAccessRow, InboxRow, QuarterHoursRow,
        OutreachRow, BotRow, SlaRow, DepartureRow, ChannelRow, crate::session::channels::thread::ThreadRow,
        crate::session::identity::carried::CarriedTicket, crate::session::channels::open_thread::OpenThreadRow,
        crate::session::tickets::ticket_state::TicketRow, crate::desk::ownership::OwnershipRow,
        crate::session::experiments::ExperimentsRow,
        crate::session::log::encrypted::EncryptedSessionRow,
        crate::session::log::expiry::LastUseRow, crate::session::identity::proofs::IdentityRow,
        crate::earlier::inherited::InheritedRow, crate::session::identity::claims::ClaimsRow, crate::session::identity::proofs::KnownSenderRow,
        crate::session::identity::listed_last::ListedLastRow, crate::session::tickets::past_conversations::PastConversationRow,
        crate::desk::numbers::NumberRow, crate::reports::sla::SiteSlaRow,
        crate::reports::drilldown::DrilldownRow, crate::inbox::entry::InboxEntry,
        crate::reports::reopened::ReopenedStatsRow,
        crate::reports::tenure::TenureStatsRow, crate::directory::store::DirectoryRow,
    )
}
