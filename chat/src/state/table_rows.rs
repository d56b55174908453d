//! The key and the encoding of the values in a shard's own tables. Nested tables have theirs beside their struct.

use crate::agent::Agent;
use crate::archive::orphans::ObjectKey;
use crate::desk::Desk;
use crate::desk::numbers::{NumberKey, NumberRow};
use crate::desk::queue::QueueKey;
use crate::earlier::OldFeature;
use crate::reports::rollup::{self, RollupKey};
use crate::reports::sla;
use crate::session::Session;
use crate::site::resources::ItemKey;
use crate::state::checkpointed::{Checkpoint, TableRow};
use crate::state::keys;
use crate::state::rows::{AgentTimeRow, AuditChainRow, ItemRow, QueuedRow, RequestRow, ResourceUsageRow, WebhookRow};
use crate::state::side_rows::{AuditRow, ObjectRow, QuarterHoursRow};
use proto::ids::{AgentId, SessionId, SiteId, WebhookId};
use proto::model::resources::ItemKind;
use proto::model::sla::SiteSla;

impl TableRow<SessionId> for Session {
    fn write(&mut self, id: SessionId, checkpoint: &mut Checkpoint) {
        if self.log.amended.firsts().next().is_some() {
            checkpoint.amended.push(id);
        }
        self.save(id, &mut checkpoint.changes);
        if OldFeature::InboxIndex.is_in(checkpoint.version) {
            self.save_index(id, checkpoint.version, &mut checkpoint.changes);
        }
    }

    fn written(&mut self, is_written: bool) {
        self.saved(is_written);
    }
}

impl TableRow<AgentId> for Agent {
    fn write(&mut self, id: AgentId, checkpoint: &mut Checkpoint) {
        self.save(id, &mut checkpoint.changes);
    }
}

impl TableRow<SiteId> for Desk {
    fn write(&mut self, site: SiteId, checkpoint: &mut Checkpoint) {
        self.save(site, &mut checkpoint.changes);
    }

    fn written(&mut self, is_written: bool) {
        self.saved(is_written);
    }
}

impl TableRow<(SiteId, SessionId)> for Option<RequestRow> {
    fn write(&mut self, (site, session): (SiteId, SessionId), checkpoint: &mut Checkpoint) {
        checkpoint.put(keys::request(site, session), self.as_ref());
    }
}

impl TableRow<QueueKey> for Option<QueuedRow> {
    fn write(&mut self, (site, lane, ticket): QueueKey, checkpoint: &mut Checkpoint) {
        checkpoint.put(keys::queued(site, lane, ticket), self.as_ref());
    }
}

impl TableRow<(SiteId, NumberKey)> for NumberRow {
    fn write(&mut self, key: (SiteId, NumberKey), checkpoint: &mut Checkpoint) {
        checkpoint.put(keys::number(key), Some(self));
    }
}

impl TableRow<WebhookId> for Option<WebhookRow> {
    fn write(&mut self, id: WebhookId, checkpoint: &mut Checkpoint) {
        checkpoint.put(keys::webhook(id), self.as_ref());
    }
}

impl TableRow<ItemKey> for Option<ItemRow> {
    fn write(&mut self, key: ItemKey, checkpoint: &mut Checkpoint) {
        checkpoint.put(keys::item(key), self.as_ref());
    }
}

impl TableRow<(SiteId, ItemKind)> for ResourceUsageRow {
    fn write(&mut self, (site, kind): (SiteId, ItemKind), checkpoint: &mut Checkpoint) {
        checkpoint.put(keys::resource_usage(site, kind), Some(self));
    }
}

impl TableRow<SiteId> for AuditChainRow {
    fn write(&mut self, site: SiteId, checkpoint: &mut Checkpoint) {
        checkpoint.put(keys::chain(site), Some(self));
    }
}

impl TableRow<(SiteId, u64)> for Option<AuditRow> {
    fn write(&mut self, (site, seq): (SiteId, u64), checkpoint: &mut Checkpoint) {
        checkpoint.put(keys::audit(site, seq), self.as_ref());
    }
}

impl TableRow<RollupKey> for Option<QuarterHoursRow> {
    fn write(&mut self, key: RollupKey, checkpoint: &mut Checkpoint) {
        checkpoint.changes.push((keys::rollup(key), self.as_ref().map(rollup::encode)));
    }
}

impl TableRow<AgentId> for Option<AgentTimeRow> {
    fn write(&mut self, id: AgentId, checkpoint: &mut Checkpoint) {
        checkpoint.put(keys::agent_time(id), self.as_ref());
    }
}

impl TableRow<ObjectKey> for Option<ObjectRow> {
    fn write(&mut self, key: ObjectKey, checkpoint: &mut Checkpoint) {
        checkpoint.put(keys::object(key), self.as_ref());
    }
}

impl TableRow<SiteId> for Option<SiteSla> {
    const IS_EVICTABLE: bool = false;

    fn write(&mut self, site: SiteId, checkpoint: &mut Checkpoint) {
        checkpoint.changes.push((keys::sla(site), self.as_ref().map(sla::encode)));
    }
}
