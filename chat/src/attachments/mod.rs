//! Stores attachments in chunks, checks who may send them, enforces their limits, and deletes them. The node has
//! already validated their contents.
//! Invariant: an attachment is either sent by its uploader in one message of its own session, or deleted after a day. A
//! deleted attachment leaves no data behind.

pub(crate) mod archived;
pub(crate) mod erased;
mod row;

use crate::apply::{Shard, Work};
use crate::archive::orphans::{Objects, drop_object};
use crate::attachments::archived::LocalFileKey;
use crate::earlier::OldFeature;
use crate::limits::{
    ATTACHMENT_DAY_BYTES_MAX, ATTACHMENT_DAY_FILES_MAX, ATTACHMENT_SITE_BYTES_MAX, ATTACHMENT_SITE_FILES_MAX,
    ATTACHMENT_UNSENT_MS, ATTACHMENTS_PER_MESSAGE_MAX, LEGACY_ATTACHMENT_DAY_BYTES_MAX,
};
use crate::outcome::{ApplyError, Rejection, Reply};
use crate::session;
use crate::state::cache::{MemorySize, Table};
use crate::state::checkpointed::{Checkpoint, TableRow, checkpointed};
use crate::state::keys;
use crate::state::rows::{
    self, AttachmentRow, ChunkRow, CompletedUploadRow, DailyUsageRow, PieceRow, Rows, StoredFileRow, TimerRow, UsageRow,
};
use crate::state::state_hash::Note;
use crate::state::timers::{TimerKey, TimerQueue};
use proto::ids::{AttachmentId, SessionId, SiteId};
use proto::log::command::{Party, TokenHash};
use proto::model::attachment::{Attachment, AttachmentState, CHUNK_BYTES_MAX, Variant};
use row::{bytes_max, is_well_formed};
use std::collections::BTreeSet;
use xxhash_rust::xxh3::xxh3_64;

/// The session and the attachment.
pub(crate) type AttachmentKey = (SessionId, AttachmentId);
/// One chunk of an attachment.
pub(crate) type ChunkKey = (SessionId, AttachmentId, Variant, u32);

/// A site ID that no real site has. Attachment timers use it, with the attachment ID in place of the session ID.
pub(crate) const ATTACHMENT_SITE: SiteId = SiteId(u32::MAX);
const DAY_MS: u64 = 86_400_000;

/// A chunk whose row must be written or deleted. After that, the chunk is dropped from memory.
#[derive(Default)]
pub(crate) struct Chunk(Option<ChunkRow>);

impl MemorySize for Chunk {
    fn bytes(&self) -> usize {
        self.0.as_ref().map_or(0, |row| row.bytes.len())
    }
    fn is_droppable(&self) -> bool {
        true
    }
}

impl MemorySize for AttachmentRow {
    fn bytes(&self) -> usize {
        let done = self.done.as_ref().map_or(0, |done| attachment_bytes(&done.attachment));
        size_of::<AttachmentRow>() + done + self.pieces.len() * size_of::<PieceRow>() + self.objects_bytes()
    }
}

impl MemorySize for DailyUsageRow {
    fn bytes(&self) -> usize {
        size_of::<DailyUsageRow>()
    }
}

impl MemorySize for UsageRow {
    fn bytes(&self) -> usize {
        size_of::<UsageRow>()
    }
}

/// The approximate size of an attachment's JSON, including its two URLs, in bytes. It counts towards the size of a page
/// of events. In memory an attachment is smaller.
const ATTACHMENT_JSON_BYTES: usize = 512;

/// The size of an attachment's description, without its file.
pub(crate) fn attachment_bytes(attachment: &Attachment) -> usize {
    ATTACHMENT_JSON_BYTES + 2 * attachment.name.len() + attachment.media.len()
}

/// The attachments of a shard's sessions.
pub(crate) struct Attachments {
    pub(crate) metadata: Table<AttachmentKey, Option<AttachmentRow>>,
    chunks: Table<ChunkKey, Chunk>,
    /// The daily upload totals of each session.
    days: Table<SessionId, DailyUsageRow>,
    /// The number and size of each site's files in this shard.
    pub(crate) usage: Table<SiteId, UsageRow>,
    /// Sent files whose bytes are stored in the shard. `None` marks a deleted or archived file.
    pub(crate) local: Table<LocalFileKey, Option<StoredFileRow>>,
}

/// An uploaded chunk.
struct UploadedChunk {
    site: SiteId,
    by: Party,
    position: (Variant, u32),
    bytes: Vec<u8>,
    /// Imported files are exempt from the daily limit, because an import uploads the files of many days at once.
    is_imported: bool,
}

checkpointed!(Attachments { tables: [metadata, chunks, days, usage, local], other: [] });

impl TableRow<AttachmentKey> for Option<AttachmentRow> {
    fn write(&mut self, key: AttachmentKey, checkpoint: &mut Checkpoint) {
        checkpoint.put(keys::attachment(key), self.as_ref());
    }
}

impl TableRow<ChunkKey> for Chunk {
    const IS_EVICTABLE: bool = false;

    fn write(&mut self, key: ChunkKey, checkpoint: &mut Checkpoint) {
        checkpoint.put(keys::attachment_chunk(key), self.0.as_ref());
    }
}

impl TableRow<SessionId> for DailyUsageRow {
    fn write(&mut self, session: SessionId, checkpoint: &mut Checkpoint) {
        checkpoint.put(keys::attachment_day(session), Some(self));
    }
}

impl TableRow<SiteId> for UsageRow {
    fn write(&mut self, site: SiteId, checkpoint: &mut Checkpoint) {
        checkpoint.put(keys::attachment_usage(site), Some(self));
    }
}

impl TableRow<LocalFileKey> for Option<StoredFileRow> {
    fn write(&mut self, key: LocalFileKey, checkpoint: &mut Checkpoint) {
        checkpoint.put(keys::local_file(key), self.as_ref());
    }
}

impl Attachments {
    pub(crate) fn new() -> Attachments {
        Attachments {
            metadata: Table::new(),
            chunks: Table::new(),
            days: Table::new(),
            usage: Table::new(),
            local: Table::new(),
        }
    }

    pub(crate) fn row(&self, rows: &dyn Rows, key: AttachmentKey) -> Result<Option<AttachmentRow>, ApplyError> {
        match self.metadata.peek(&key) {
            Some(known) => Ok(known.clone()),
            None => rows::read(rows, "attachment", &keys::attachment(key)),
        }
    }

    fn day(&self, rows: &dyn Rows, session: SessionId, day: u64) -> Result<DailyUsageRow, ApplyError> {
        let row = match self.days.peek(&session) {
            Some(known) => Some(*known),
            None => rows::read(rows, "attachment day", &keys::attachment_day(session))?,
        };
        let row = row.unwrap_or_default();
        rows::check_counters("attachment day", &[row.files, row.bytes])?;
        Ok(if row.day == day { row } else { DailyUsageRow { day, files: 0, bytes: 0 } })
    }

    /// Whether anybody has ever uploaded a file to the session.
    pub(crate) fn has_uploaded(&self, rows: &dyn Rows, session: SessionId) -> Result<bool, ApplyError> {
        Ok(self.days.peek(&session).is_some() || rows.get(&keys::attachment_day(session))?.is_some())
    }

    pub(crate) fn usage(&self, rows: &dyn Rows, site: SiteId) -> Result<UsageRow, ApplyError> {
        let row = match self.usage.peek(&site) {
            Some(known) => Some(*known),
            None => rows::read(rows, "attachment usage", &keys::attachment_usage(site))?,
        };
        let row = row.unwrap_or_default();
        rows::check_counters("attachment usage", &[row.files, row.bytes, row.moved])?;
        Ok(row)
    }

    /// Stores a chunk. The first chunk starts the upload.
    fn store_chunk(
        &mut self,
        rows: &dyn Rows,
        work: &mut Work,
        timers: &mut TimerQueue,
        key: AttachmentKey,
        piece: UploadedChunk,
    ) -> Result<Reply, ApplyError> {
        let UploadedChunk { site, by, position: (variant, number), bytes, is_imported } = piece;
        let (len, hash) = (bytes.len(), xxh3_64(&bytes));
        let before = self.row(rows, key)?;
        let is_new = before.is_none();
        // An erasure has deleted the earlier chunks.
        if is_new && (variant, number) != (Variant::Whole, 0) && work.has(OldFeature::UploadsErased) {
            return Ok(Reply::Rejected(Rejection::AttachmentInvalid));
        }
        let created_at_ms = work.clock_ms;
        let mut row = before.unwrap_or_else(|| AttachmentRow::new(site, by, created_at_ms));
        if let Some(known) = row.pieces.iter().find(|piece| (piece.variant, piece.number) == (variant, number)) {
            let is_same = row.by == by && (known.bytes as usize, known.hash) == (len, hash);
            return Ok(if is_same { Reply::Done } else { Reply::Rejected(Rejection::AttachmentInvalid) });
        }
        let is_legacy = !work.has(OldFeature::LargeFiles);
        let is_too_large = row.bytes_of(variant) + len as u64 > bytes_max(variant, is_legacy);
        if row.by != by || row.done.is_some() || !(1..=CHUNK_BYTES_MAX).contains(&len) || is_too_large {
            return Ok(Reply::Rejected(Rejection::AttachmentInvalid));
        }
        let mut day = self.day(rows, key.0, work.clock_ms / DAY_MS)?;
        day.files += u64::from(is_new);
        day.bytes += len as u64;
        let day_bytes_max = if is_legacy { LEGACY_ATTACHMENT_DAY_BYTES_MAX } else { ATTACHMENT_DAY_BYTES_MAX };
        if !is_imported && (day.files > ATTACHMENT_DAY_FILES_MAX || day.bytes > day_bytes_max) {
            return Ok(Reply::Rejected(Rejection::DailyUploadLimit));
        }
        let mut usage = self.usage(rows, site)?;
        usage.files += u64::from(is_new);
        usage.bytes += len as u64;
        if is_legacy
            && (usage.files > work.share(ATTACHMENT_SITE_FILES_MAX)
                || usage.bytes > work.share(ATTACHMENT_SITE_BYTES_MAX))
        {
            return Ok(Reply::Rejected(Rejection::SiteStorageFull));
        }
        if is_new {
            timers.put(unsent_timer(&row, key), work.tick, TimerRow::UploadExpired { session: key.0 });
        }
        row.pieces.push(PieceRow { variant, number, bytes: len as u32, hash });
        let tick = work.tick;
        note(work, key, &[1, variant as u64, u64::from(number), len as u64, hash]);
        self.days.put(key.0, tick, day);
        self.usage.put(site, tick, usage);
        self.metadata.put(key, tick, Some(row));
        self.put_chunk(tick, (key.0, key.1, variant, number), Some(ChunkRow { bytes }));
        Ok(Reply::Done)
    }

    /// Stores or deletes a chunk without `Table::put`, which would not count the bytes toward the next checkpoint.
    pub(crate) fn put_chunk(&mut self, tick: u64, key: ChunkKey, row: Option<ChunkRow>) {
        let Ok(guard) = self.chunks.hold::<std::convert::Infallible>(key, tick, || Ok(Some(Chunk::default())));
        if let Some(mut chunk) = guard {
            chunk.change().0 = row;
        }
    }

    /// Finishes an upload after all chunks have arrived.
    fn finish(
        &mut self,
        rows: &dyn Rows,
        work: &mut Work,
        session: SessionId,
        by: Party,
        done: CompletedUploadRow,
    ) -> Result<Reply, ApplyError> {
        let key = (session, done.attachment.id);
        let invalid = Ok(Reply::Rejected(Rejection::AttachmentInvalid));
        let Some(mut row) = self.row(rows, key)?.filter(|row| row.by == by) else { return invalid };
        if let Some(known) = &row.done {
            // Each attempt carries a new secret, but the first secret is kept.
            return if known.is_same(&done) { Ok(Reply::Done) } else { invalid };
        }
        let Attachment { bytes, thumbnail, .. } = done.attachment;
        let is_complete =
            row.is_complete(Variant::Whole, bytes) && row.is_complete(Variant::Thumbnail, u64::from(thumbnail));
        if !is_complete || !is_well_formed(&done.attachment) {
            return invalid;
        }
        note(work, key, &[2]);
        work.journal.note_bytes(Note::Attachment, u64::from(row.site.0), &proto::codec::encode_bare(&done));
        row.done = Some(done);
        self.metadata.put(key, work.tick, Some(row));
        Ok(Reply::Done)
    }

    /// Looks up the attachments that a message refers to. Returns `None` if the sender may not send them.
    pub(crate) fn resolve(
        &self,
        rows: &dyn Rows,
        session: SessionId,
        from: Party,
        ids: &[AttachmentId],
    ) -> Result<Option<Vec<Attachment>>, ApplyError> {
        let distinct: BTreeSet<&AttachmentId> = ids.iter().collect();
        if ids.len() > ATTACHMENTS_PER_MESSAGE_MAX || distinct.len() < ids.len() {
            return Ok(None);
        }
        let mut found = Vec::new();
        for id in ids {
            let row = self.row(rows, (session, *id))?.filter(|row| row.by == from && row.seq.is_none());
            let Some(done) = row.and_then(|row| row.done) else { return Ok(None) };
            found.push(done.attachment);
        }
        Ok(Some(found))
    }

    /// Records that these attachments were sent in the message at `seq`.
    pub(crate) fn mark_sent(
        &mut self,
        rows: &dyn Rows,
        work: &Work,
        timers: &mut TimerQueue,
        (session, seq): (SessionId, u64),
        attachments: &[Attachment],
    ) -> Result<(), ApplyError> {
        for attachment in attachments {
            let key = (session, attachment.id);
            if let Some(row) = self.row(rows, key)? {
                timers.remove(unsent_timer(&row, key), work.tick);
                let row = AttachmentRow { seq: Some(seq), sent_ms: work.clock_ms, ..row };
                self.local.put(row.local_key(key), work.tick, Some(StoredFileRow { bytes: row.bytes() }));
                self.metadata.put(key, work.tick, Some(row));
            }
        }
        Ok(())
    }

    /// Deletes an attachment, and marks its objects in the archive for deletion.
    pub(crate) fn remove(
        &mut self,
        rows: &dyn Rows,
        work: &mut Work,
        timers: &mut TimerQueue,
        objects: &mut Objects,
        key: AttachmentKey,
    ) -> Result<(), ApplyError> {
        let Some(row) = self.row(rows, key)? else { return Ok(()) };
        if row.seq.is_none() {
            timers.remove(unsent_timer(&row, key), work.tick);
        } else if row.objects.is_empty() {
            self.local.put(row.local_key(key), work.tick, None);
        }
        let mut usage = self.usage(rows, row.site)?;
        usage.files = usage.files.saturating_sub(1);
        usage.moved = usage.moved.saturating_sub(u64::from(!row.objects.is_empty()));
        usage.bytes = usage.bytes.saturating_sub(row.bytes());
        if row.objects.is_empty() {
            self.delete_chunks(work.tick, key, &row);
        }
        note(work, key, &[3]);
        work.erased.add_session(key.0, false);
        for object in row.objects {
            drop_object(objects, work, key.0, object.name);
        }
        self.usage.put(row.site, work.tick, usage);
        self.metadata.put(key, work.tick, None);
        Ok(())
    }

    /// Deletes an upload that was not sent in time.
    pub(crate) fn expire_unsent_upload(
        &mut self,
        rows: &dyn Rows,
        work: &mut Work,
        (timers, objects): (&mut TimerQueue, &mut Objects),
        due: TimerKey,
        session: SessionId,
    ) -> Result<(), ApplyError> {
        let key = (session, AttachmentId(due.session.0));
        match self.row(rows, key)? {
            Some(row) if row.seq.is_none() => self.remove(rows, work, timers, objects, key),
            _ => Ok(()),
        }
    }
}

fn unsent_timer(row: &AttachmentRow, (_, id): AttachmentKey) -> TimerKey {
    TimerKey { due_ms: row.created_at_ms + ATTACHMENT_UNSENT_MS, site: ATTACHMENT_SITE, session: SessionId(id.0) }
}

fn note(work: &mut Work, (session, id): AttachmentKey, numbers: &[u64]) {
    work.journal.note_session(Note::Attachment, session, &[(id.0 >> 64) as u64, id.0 as u64]);
    work.journal.note(Note::Attachment, numbers);
}

impl Shard {
    pub(crate) fn attachment_chunk(
        &mut self,
        rows: &dyn Rows,
        key: AttachmentKey,
        by: Party,
        position: (Variant, u32),
        bytes: Vec<u8>,
    ) -> Result<Reply, ApplyError> {
        let is_imported =
            by != Party::Visitor && self.work.has(OldFeature::Import) && self.is_importing(rows, key.0)?;
        let work = &mut self.work;
        // The node may still have been receiving the file when the visitor was erased.
        let needs_visitor = by == Party::Visitor && work.has(OldFeature::UploadsErased);
        let session = session::hold(&mut self.sessions, rows, key.0, work.tick)?;
        let Some(site) = session.filter(|one| !(needs_visitor && one.is_forgotten())).map(|one| one.site) else {
            return Ok(Reply::Rejected(Rejection::UnknownSession));
        };
        let chunk = UploadedChunk { site, by, position, bytes, is_imported };
        self.attachments.store_chunk(rows, work, &mut self.timers, key, chunk)
    }

    pub(crate) fn attachment_done(
        &mut self,
        rows: &dyn Rows,
        session: SessionId,
        by: Party,
        attachment: Attachment,
        (source, sha256): (TokenHash, TokenHash),
    ) -> Result<Reply, ApplyError> {
        self.attachments.finish(rows, &mut self.work, session, by, CompletedUploadRow { attachment, source, sha256 })
    }

    /// Returns a finished attachment, or `None` if it does not exist or is not finished.
    /// # Errors
    /// `ApplyError` when rows cannot be read.
    pub(crate) fn attachment(
        &self,
        rows: &dyn Rows,
        session: SessionId,
        id: AttachmentId,
    ) -> Result<Option<AttachmentState>, ApplyError> {
        let Some(row) = self.attachments.row(rows, (session, id))? else { return Ok(None) };
        let AttachmentRow { site, by, seq, done, objects, .. } = row;
        let state = |CompletedUploadRow { attachment, source, sha256 }| AttachmentState {
            attachment,
            site,
            by,
            seq,
            source,
            sha256,
            objects,
        };
        Ok(done.map(state))
    }

    /// The number of a site's files in this shard, and their size in bytes.
    /// # Errors
    /// `ApplyError` when rows cannot be read.
    pub fn attachment_usage(&self, rows: &dyn Rows, site: SiteId) -> Result<(u64, u64), ApplyError> {
        let UsageRow { files, bytes, .. } = self.attachments.usage(rows, site)?;
        Ok((files, bytes))
    }

    /// The bytes of one chunk of an attachment.
    /// # Errors
    /// `ApplyError` when rows cannot be read.
    pub fn read_attachment_chunk(
        &self,
        rows: &dyn Rows,
        session: SessionId,
        id: AttachmentId,
        variant: Variant,
        number: u32,
    ) -> Result<Option<Vec<u8>>, ApplyError> {
        let key = (session, id, variant, number);
        match self.attachments.chunks.peek(&key) {
            Some(Chunk(row)) => Ok(row.as_ref().map(|row| row.bytes.clone())),
            None => {
                Ok(rows::read::<ChunkRow>(rows, "attachment chunk", &keys::attachment_chunk(key))?.map(|row| row.bytes))
            }
        }
    }
}
