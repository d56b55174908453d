//! Turns changed objects into rows, and drops unused objects from memory. The caller writes the rows and the applied
//! index in one batch.
//! Invariant: the timing of a checkpoint or an eviction never affects an outcome.

use crate::apply::Shard;
use crate::inbox::index;
use crate::inbox::open_rows::OpenRows;
use crate::reports::{rollup, sla};
use crate::state::keys;
use crate::state::rows::{self, Changes, HeaderRow, VersionRow};
use proto::version::VERSION_FIRST;

impl Shard {
    /// Returns the rows that have changed since the last checkpoint, including the header. `None` deletes a row. The
    /// state stays usable in the meantime, but only one checkpoint may be in progress. If a version was activated, pass
    /// the result through [`Shard::index_backfill`].
    /// # Panics
    /// If the last checkpoint was not ended with `end_checkpoint`.
    pub fn begin_checkpoint(&mut self) -> Changes {
        assert!(!self.writing, "one checkpoint at a time");
        self.writing = true;
        self.read_cache.open_rows = OpenRows::default();
        let mut out = Changes::new();
        self.inbox_index.begin_checkpoint();
        self.contact_index.begin_checkpoint();
        let version = self.work.version;
        self.sessions.begin_checkpoint(|id, session| {
            if session.log.amended.firsts().next().is_some() {
                self.work.erased.add_session(id, false);
            }
            session.save(id, &mut out);
            if version >= index::VERSION {
                session.save_index(id, version, &mut out);
            }
        });
        self.work.erased.begin_checkpoint();
        self.agents.begin_checkpoint(|id, agent| agent.save(id, &mut out));
        self.desks.begin_checkpoint(|site, desk| desk.save(site, &mut out));
        self.requests.begin_checkpoint(|(site, session), request| {
            out.push((keys::request(site, session), request.as_ref().map(proto::codec::encode)));
        });
        self.queue.begin_checkpoint(|(site, lane, ticket), queued| {
            out.push((keys::queued(site, lane, ticket), queued.as_ref().map(proto::codec::encode)));
        });
        self.directory.save(&mut out);
        self.numbers.begin_checkpoint(|key, row| rows::save(&mut out, keys::number(key), row));
        self.timers.save(&mut out);
        self.webhooks.begin_checkpoint(|id, row| {
            out.push((keys::webhook(id), row.as_ref().map(proto::codec::encode)));
        });
        self.items.begin_checkpoint(|key, row| out.push((keys::item(key), row.as_ref().map(proto::codec::encode))));
        self.resource_usage
            .begin_checkpoint(|(site, kind), row| rows::save(&mut out, keys::resource_usage(site, kind), row));
        self.chains.begin_checkpoint(|site, row| rows::save(&mut out, keys::chain(site), row));
        self.audits.begin_checkpoint(|(site, seq), row| {
            out.push((keys::audit(site, seq), row.as_ref().map(proto::codec::encode)));
        });
        self.attachments.save(&mut out);
        self.rollups.begin_checkpoint(|key, row| out.push((keys::rollup(key), row.as_ref().map(rollup::encode))));
        self.drilldowns.save(self.work.clock_ms, &mut out);
        self.agent_times
            .begin_checkpoint(|id, row| out.push((keys::agent_time(id), row.as_ref().map(proto::codec::encode))));
        self.objects.begin_checkpoint(|key, row| out.push((keys::object(key), row.as_ref().map(proto::codec::encode))));
        self.emails.save(&mut out);
        self.work.slas.begin_checkpoint(|site, row| out.push((keys::sla(site), row.as_ref().map(sla::encode))));
        self.work.outbox.save(&mut out);
        self.work.feed.save(&mut out);
        let header = HeaderRow {
            clock_ms: self.work.clock_ms,
            state_hash: self.work.journal.hash,
            outbox: self.work.outbox.rows(),
            inbox: self.inbox.iter().map(|(from, seen)| (*from, *seen)).collect(),
            feed: self.work.feed.head(),
        };
        rows::save(&mut out, keys::HEADER.to_vec(), &header);
        if self.work.version > VERSION_FIRST {
            rows::save(&mut out, keys::VERSION.to_vec(), &VersionRow { version: self.work.version });
        }
        out
    }

    /// The key prefixes under which the current checkpoint erases content. Urgent erasures are those that someone
    /// requested. The others are expired, recalled and edited content.
    pub fn erased_prefixes(&self, is_urgent: bool) -> Vec<Vec<u8>> {
        self.work.erased.prefixes(is_urgent)
    }

    /// Ends a checkpoint. `written` is true if its rows can be read. Otherwise it failed, and the next checkpoint
    /// includes its changes again.
    /// # Panics
    /// If no checkpoint is in progress.
    pub fn end_checkpoint(&mut self, written: bool) {
        assert!(self.writing, "begin_checkpoint comes first");
        self.writing = false;
        self.read_cache.open_rows = OpenRows::default();
        self.sessions.end_checkpoint(written, |session| session.saved(written));
        self.inbox_index.saved(written);
        self.contact_index.saved(written);
        self.agents.end_checkpoint(written, |_| ());
        self.desks.end_checkpoint(written, |desk| desk.saved(written));
        self.requests.end_checkpoint(written, |_| ());
        self.numbers.end_checkpoint(written, |_| ());
        self.queue.end_checkpoint(written, |_| ());
        self.directory.table.end_checkpoint(written, |_| ());
        self.timers.saved(written);
        self.webhooks.end_checkpoint(written, |_| ());
        self.items.end_checkpoint(written, |_| ());
        self.resource_usage.end_checkpoint(written, |_| ());
        self.chains.end_checkpoint(written, |_| ());
        self.audits.end_checkpoint(written, |_| ());
        self.attachments.saved(written);
        self.rollups.end_checkpoint(written, |_| ());
        self.drilldowns.table.end_checkpoint(written, |_| ());
        self.agent_times.end_checkpoint(written, |_| ());
        self.objects.end_checkpoint(written, |_| ());
        self.emails.saved(written);
        self.work.slas.end_checkpoint(written, |_| ());
        self.work.outbox.saved(written);
        self.work.feed.saved(written);
        self.work.erased.end_checkpoint(written);
    }

    /// Evicts the least recently used objects until the cache is an eighth below `bytes_max`, so that this expensive
    /// scan is rarely needed. Changed objects are kept, so take a checkpoint first.
    pub fn evict(&mut self, bytes_max: usize) {
        if self.cached_bytes() <= bytes_max {
            return;
        }
        let mut uses = Vec::new();
        self.sessions.droppable(&mut uses);
        self.agents.droppable(&mut uses);
        self.desks.droppable(&mut uses);
        self.requests.droppable(&mut uses);
        self.numbers.droppable(&mut uses);
        self.queue.droppable(&mut uses);
        self.webhooks.droppable(&mut uses);
        self.items.droppable(&mut uses);
        self.resource_usage.droppable(&mut uses);
        self.chains.droppable(&mut uses);
        self.audits.droppable(&mut uses);
        self.attachments.droppable(&mut uses);
        self.rollups.droppable(&mut uses);
        self.agent_times.droppable(&mut uses);
        self.objects.droppable(&mut uses);
        self.emails.droppable(&mut uses);
        uses.sort_unstable();
        let excess = self.cached_bytes() - (bytes_max - bytes_max / 8);
        let mut freed = 0;
        let mut newest = None;
        for (last_used, bytes) in uses {
            if freed >= excess && newest != Some(last_used) {
                break;
            }
            freed += bytes;
            newest = Some(last_used);
        }
        if let Some(last_used) = newest {
            self.evict_unused(last_used);
        }
    }

    /// A counter that increases with every command and serves as the cache's clock. See [`Shard::evict_unused`].
    pub fn tick(&self) -> u64 {
        self.work.tick
    }

    /// Evicts all objects that no command has used since the tick `last_used`. Changed objects are kept.
    pub fn evict_unused(&mut self, last_used: u64) {
        self.read_cache.lists.evict_names();
        self.read_cache.open_rows = OpenRows::default();
        self.sessions.drop_unused(last_used, |_| ());
        self.agents.drop_unused(last_used, |_| ());
        self.desks.drop_unused(last_used, |_| ());
        self.requests.drop_unused(last_used, |_| ());
        self.numbers.drop_unused(last_used, |_| ());
        self.webhooks.drop_unused(last_used, |_| ());
        self.items.drop_unused(last_used, |_| ());
        self.resource_usage.drop_unused(last_used, |_| ());
        self.chains.drop_unused(last_used, |_| ());
        self.audits.drop_unused(last_used, |_| ());
        self.attachments.drop_unused(last_used);
        self.rollups.drop_unused(last_used, |_| ());
        self.agent_times.drop_unused(last_used, |_| ());
        self.objects.drop_unused(last_used, |_| ());
        self.emails.drop_unused(last_used);
        let desks = &mut self.desks;
        self.queue.drop_unused(last_used, |(site, lane, ticket)| {
            if let Some(lane) = desks.peek_mut(&site).and_then(|desk| desk.lanes.get_mut(&lane)) {
                lane.waiting.gap.widen(ticket);
            }
        });
    }

    /// The approximate size of the next checkpoint, in bytes.
    pub fn dirty_bytes(&self) -> usize {
        let tables = self.sessions.dirty_bytes() + self.agents.dirty_bytes() + self.desks.dirty_bytes();
        let desks = self.requests.dirty_bytes() + self.queue.dirty_bytes() + self.timers.dirty_bytes();
        tables
            + desks
            + self.directory.table.dirty_bytes()
            + self.numbers.dirty_bytes()
            + self.webhooks.dirty_bytes()
            + self.items.dirty_bytes()
            + self.resource_usage.dirty_bytes()
            + self.chains.dirty_bytes()
            + self.audits.dirty_bytes()
            + self.attachments.dirty_bytes()
            + self.rollups.dirty_bytes()
            + self.drilldowns.table.dirty_bytes()
            + self.agent_times.dirty_bytes()
            + self.objects.dirty_bytes()
            + self.emails.dirty_bytes()
            + self.work.slas.dirty_bytes()
            + self.work.outbox.dirty_bytes()
            + self.work.feed.dirty_bytes()
    }

    /// The approximate size of all cached objects in memory, in bytes.
    pub fn cached_bytes(&self) -> usize {
        let tables = self.sessions.bytes() + self.agents.bytes() + self.desks.bytes();
        tables
            + self.requests.bytes()
            + self.numbers.bytes()
            + self.queue.bytes()
            + self.timers.bytes()
            + self.directory.table.bytes()
            + self.webhooks.bytes()
            + self.items.bytes()
            + self.resource_usage.bytes()
            + self.chains.bytes()
            + self.audits.bytes()
            + self.attachments.bytes()
            + self.rollups.bytes()
            + self.drilldowns.table.bytes()
            + self.agent_times.bytes()
            + self.objects.bytes()
            + self.emails.bytes()
            + self.work.outbox.bytes()
            + self.work.feed.bytes()
    }
    /// Counts `cached_bytes` again from scratch, to check the running count.
    #[cfg(test)]
    pub(crate) fn recount_bytes(&self) -> usize {
        let tables = self.sessions.recount() + self.agents.recount() + self.desks.recount();
        tables
            + self.requests.recount()
            + self.numbers.recount()
            + self.queue.recount()
            + self.timers.recount()
            + self.directory.table.recount()
            + self.webhooks.recount()
            + self.items.recount()
            + self.resource_usage.recount()
            + self.chains.recount()
            + self.audits.recount()
            + self.attachments.recount()
            + self.rollups.recount()
            + self.drilldowns.table.recount()
            + self.agent_times.recount()
            + self.objects.recount()
            + self.emails.recount()
            + self.work.outbox.bytes()
            + self.work.feed.bytes()
    }
}
