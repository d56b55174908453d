//! Opens, writes, commits and searches one on-disk tantivy index.
//! Invariant: the documents and the progress come from the same commit, so they always match, whenever the process
//! ends.

use super::collect::{Candidate, NewestCollector};
use super::disk::{UnsyncedDirectory, is_out_of_resources};
use super::query::{ParsedQuery, query};
use super::schema::{FORMAT_VERSION, Fields, IndexedMessage, SEQ, TEXT_SEQ, lowest_order_key};
use super::word_list::{TOKENIZER, WordList};
use proto::ids::{SessionId, SiteId};
use proto::peer::search::{SaidBy, SearchPosition};
use serde::{Deserialize, Serialize};
use std::io::ErrorKind;
use std::path::Path;
use std::sync::Arc;
use tantivy::directory::error::OpenReadError;
use tantivy::index::SegmentId;
use tantivy::indexer::{IndexWriterOptions, LogMergePolicy, PreparedCommit, UserOperation};
use tantivy::query::{BooleanQuery, EnableScoring, Query, TermQuery};
use tantivy::schema::IndexRecordOption;
use tantivy::{Index as Tantivy, IndexReader, IndexSettings, IndexWriter, ReloadPolicy, TantivyError};

/// The memory that a writer may use before it writes a segment, in bytes.
const WRITER_BYTES: usize = 16 << 20;
/// This many segments of similar size are merged into one.
const MERGE_SEGMENTS_MIN: usize = 8;
/// Segments with fewer documents count as similar in size. A higher number would rewrite the same documents more often.
const MERGE_LAYER_DOCUMENTS_MIN: u32 = 1_000;
/// Segments with more documents than this are not merged: merging them again and again would be most of the work.
const MERGE_DOCUMENTS_MAX: usize = 2_000_000;
/// A search in at most this many sessions skips to their documents. That takes a lookup for each session and segment,
/// so with more it is cheaper to check the session of each match.
const SESSION_LOOKUPS_MAX: usize = 32;

/// Why an index cannot be used.
#[derive(Debug, thiserror::Error)]
pub enum IndexError {
    /// Delete the index and build it again.
    #[error("the index is damaged: {0}")]
    Damaged(String),
    /// An event is in the archive, which is unavailable. Resume later from the same position.
    #[error("failed to read events from the archive for indexing")]
    ArchiveUnavailable,
    /// Try again.
    #[error("the index cannot be used: {0}")]
    Failed(String),
}

impl From<TantivyError> for IndexError {
    fn from(error: TantivyError) -> IndexError {
        match &error {
            TantivyError::OpenReadError(OpenReadError::IoError { io_error, .. }) if is_out_of_resources(io_error) => {
                IndexError::Failed(error.to_string())
            }
            TantivyError::DataCorruption(_)
            | TantivyError::IncompatibleIndex(_)
            | TantivyError::SchemaError(_)
            | TantivyError::OpenReadError(_) => IndexError::Damaged(error.to_string()),
            TantivyError::IoError(cause)
                if matches!(cause.kind(), ErrorKind::InvalidData | ErrorKind::UnexpectedEof) =>
            {
                IndexError::Damaged(error.to_string())
            }
            _ => IndexError::Failed(error.to_string()),
        }
    }
}

/// How much of the shard is in the index.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Progress {
    /// The index is catching up from the session histories and has read those up to session `after`. Afterwards it
    /// reads the feed from `from`. `seen` is at least the feed's head at the time when the last history was read.
    /// `known` is the approximate number of indexed events.
    // Earlier releases assume that later sessions have no documents. They cannot parse the name `histories`, so they
    // rebuild the index.
    #[serde(rename = "histories", alias = "walk")]
    Walk {
        after: Option<u128>,
        from: u64,
        seen: u64,
        #[serde(default)]
        known: u64,
    },
    /// The events up to number `after` of the feed are in the index. Those up to `again` may be in it already.
    Feed { after: u64, again: u64 },
}

/// Data stored with every commit.
#[derive(Debug, Serialize, Deserialize)]
struct Payload {
    form: u32,
    /// The source of the events: cluster, shard and replica.
    of: String,
    progress: Progress,
}

/// The conditions of a search.
pub struct Search<'a> {
    pub site: SiteId,
    pub wanted: Option<&'a ParsedQuery>,
    pub by: Option<SaidBy>,
    pub from_ms: Option<u64>,
    pub to_ms: Option<u64>,
    pub after: Option<SearchPosition>,
    /// Restricts the search to these sessions, which are in ascending order.
    pub sessions: Option<&'a [SessionId]>,
    pub limit: usize,
}

/// An open index.
pub struct Index {
    of: String,
    fields: Fields,
    inner: Tantivy,
    reader: IndexReader,
}

impl Index {
    /// Opens the index in the directory, or creates it. Also returns its progress, or `None` if it is empty.
    /// # Errors
    /// `IndexError`.
    pub fn open(dir: &Path, of: &str) -> Result<(Index, Option<Progress>), IndexError> {
        let failed = |error: &dyn std::fmt::Display| IndexError::Failed(error.to_string());
        std::fs::create_dir_all(dir).map_err(|error| failed(&error))?;
        let files = UnsyncedDirectory::open(dir).map_err(|error| failed(&error))?;
        let fields = Fields::new();
        let mut inner = if Tantivy::exists(&files).map_err(|error| failed(&error))? {
            Tantivy::open(files)?
        } else {
            Tantivy::create(files, fields.schema.clone(), IndexSettings::default())?
        };
        if inner.schema() != fields.schema {
            return Err(IndexError::Damaged("its schema does not match".to_owned()));
        }
        // No field is stored, so a thread for compressing each new segment's store would have nothing to do.
        inner.settings_mut().docstore_compress_dedicated_thread = false;
        inner.tokenizers().register(TOKENIZER, WordList);
        // After a power loss a file may have its full length but not its content.
        let damaged = super::disk::damaged_files(&inner, dir)?;
        if let Some(first) = damaged.iter().next() {
            return Err(IndexError::Damaged(format!("checksum mismatch in {}", first.display())));
        }
        let reader = inner.reader_builder().reload_policy(ReloadPolicy::Manual).try_into()?;
        let index = Index { of: of.to_owned(), fields, inner, reader };
        let progress = index.progress()?;
        Ok((index, progress))
    }

    fn progress(&self) -> Result<Option<Progress>, IndexError> {
        let Some(text) = self.inner.load_metas()?.payload else { return Ok(None) };
        let payload: Payload = serde_json::from_str(&text).map_err(|error| IndexError::Damaged(error.to_string()))?;
        if payload.form != FORMAT_VERSION || payload.of != self.of {
            return Err(IndexError::Damaged(format!(
                "its format or owner does not match (found format {} of {})",
                payload.form, payload.of
            )));
        }
        Ok(Some(payload.progress))
    }

    /// # Errors
    /// `IndexError`: another writer is open, there are no threads, or the disk fails.
    pub fn writer(&self) -> Result<Writer, IndexError> {
        let options = IndexWriterOptions::builder()
            .memory_budget_per_thread(WRITER_BYTES)
            .num_worker_threads(1)
            .num_merge_threads(1)
            .build();
        let inner: IndexWriter = self.inner.writer_with_options(options)?;
        // The files of a failed commit take up space, and its retry would fail to create files with the same names.
        inner.garbage_collect_files().wait()?;
        let mut policy = LogMergePolicy::default();
        policy.set_min_num_segments(MERGE_SEGMENTS_MIN);
        policy.set_min_layer_size(MERGE_LAYER_DOCUMENTS_MIN);
        policy.set_max_docs_before_merge(MERGE_DOCUMENTS_MAX);
        inner.set_merge_policy(Box::new(policy));
        Ok(Writer { of: self.of.clone(), fields: self.fields.clone(), inner })
    }

    /// Makes everything committed so far visible to searches.
    /// # Errors
    /// `IndexError`.
    pub fn reload(&self) -> Result<(), IndexError> {
        Ok(self.reader.reload()?)
    }

    /// Returns the newest matches in the index.
    /// # Errors
    /// `IndexError`.
    pub fn search(&self, search: &Search<'_>) -> Result<Vec<Candidate>, IndexError> {
        let mut query = query(&self.fields, search.site, search.wanted);
        if let Some(sessions) = search.sessions.filter(|sessions| sessions.len() <= SESSION_LOOKUPS_MAX) {
            let terms = sessions.iter().map(|session| self.fields.session(*session)).collect();
            let in_sessions: Box<dyn Query> = Box::new(BooleanQuery::new_multiterms_query(terms));
            query = Box::new(BooleanQuery::intersection(vec![in_sessions, query]));
        }
        let last = search.to_ms.map_or(Some(u64::MAX), |to_ms| lowest_order_key(to_ms).checked_sub(1));
        let Some(last) = last else { return Ok(Vec::new()) };
        let newest = NewestCollector {
            limit: search.limit.max(1),
            orders: (search.from_ms.map_or(0, lowest_order_key), last),
            by: search.by,
            after: search.after,
            sessions: search.sessions.map(Arc::from),
        };
        Ok(self.reader.searcher().search(&*query, &newest)?)
    }

    /// The seq of the newest text of a session that searches can find, or 0.
    /// # Errors
    /// `IndexError`.
    pub fn last_text_seq(&self, session: SessionId) -> Result<u64, IndexError> {
        Ok(self.values(session, TEXT_SEQ)?.into_iter().max().unwrap_or(0))
    }

    /// The seqs of a session's messages and notes that searches can find.
    pub(super) fn seqs(&self, session: SessionId) -> Result<Vec<u64>, IndexError> {
        self.values(session, SEQ)
    }

    fn values(&self, session: SessionId, field: &str) -> Result<Vec<u64>, IndexError> {
        let searcher = self.reader.searcher();
        let query = TermQuery::new(self.fields.session(session), IndexRecordOption::Basic);
        let weight = query.weight(EnableScoring::disabled_from_searcher(&searcher))?;
        let mut values = Vec::new();
        for segment in searcher.segment_readers() {
            let column = segment.fast_fields().u64(field)?;
            weight.for_each_no_score(segment, &mut |docs| {
                let live = docs.iter().filter(|doc| !segment.is_deleted(**doc));
                values.extend(live.filter_map(|doc| column.first(*doc)));
            })?;
        }
        Ok(values)
    }

    /// The number of messages and notes in the index.
    pub fn documents(&self) -> u64 {
        self.reader.searcher().num_docs()
    }

    /// Whether the segments that searches see contain deleted documents. It reads no file.
    pub fn has_deletions(&self) -> bool {
        self.reader.searcher().segment_readers().iter().any(|segment| segment.has_deletes())
    }

    /// Segments that still contain deleted documents.
    /// # Errors
    /// `IndexError`.
    pub fn segments_to_purge(&self) -> Result<Vec<SegmentId>, IndexError> {
        let metas = self.inner.searchable_segment_metas()?;
        Ok(metas.iter().filter(|meta| meta.num_deleted_docs() > 0).map(|meta| meta.id()).collect())
    }

    /// Whether the files contain a word of a site, even if searches no longer find it.
    #[cfg(test)]
    pub fn holds(&self, site: SiteId, word: &str) -> bool {
        let terms = [self.fields.word(site, word), self.fields.email_body_word(site, word)];
        self.reader.searcher().segment_readers().iter().any(|segment| {
            terms.iter().any(|term| {
                let words = segment.inverted_index(term.field()).unwrap();
                words.terms().get(term.serialized_value_bytes()).unwrap().is_some()
            })
        })
    }
}

/// The change that an event makes to the index.
pub enum Change {
    Put { message: IndexedMessage<'static>, replaces_existing: bool },
    Remove { session: SessionId, seq: u64 },
    RemoveSession { session: SessionId },
}

/// The only writer of an index.
pub struct Writer {
    of: String,
    fields: Fields,
    inner: IndexWriter,
}

impl Writer {
    /// Applies changes in order. They are passed on as one batch, which wakes tantivy's thread once.
    pub(super) fn apply(&self, changes: &[Change]) -> Result<(), IndexError> {
        let remove = |session, seq| UserOperation::Delete(self.fields.place(session, seq));
        let mut operations: Vec<UserOperation> = Vec::with_capacity(changes.len());
        for change in changes {
            match change {
                Change::Put { message, replaces_existing } => {
                    if *replaces_existing {
                        operations.push(remove(message.place.session, message.place.seq));
                    }
                    operations.push(UserOperation::Add(self.fields.document(message)));
                }
                Change::Remove { session, seq } => operations.push(remove(*session, *seq)),
                Change::RemoveSession { session } => {
                    operations.push(UserOperation::Delete(self.fields.session(*session)));
                }
            }
        }
        self.inner.run(operations)?;
        Ok(())
    }

    /// Adds a document. If `again` is true, it first removes the document with the same session and seq.
    /// # Errors
    /// `IndexError`.
    pub fn put(&self, message: &IndexedMessage<'_>, again: bool) -> Result<(), IndexError> {
        if again {
            self.remove(message.place.session, message.place.seq);
        }
        self.inner.add_document(self.fields.document(message))?;
        Ok(())
    }

    pub fn remove(&self, session: SessionId, seq: u64) {
        self.inner.delete_term(self.fields.place(session, seq));
    }

    /// Removes all documents of a session.
    pub fn remove_session(&self, session: SessionId) {
        self.inner.delete_term(self.fields.session(session));
    }

    /// Commits all changes together with `progress`. Searches see them after the next `reload`.
    /// # Errors
    /// `IndexError`.
    pub fn commit(&mut self, progress: Progress) -> Result<(), IndexError> {
        self.prepare(progress)?.commit()?;
        Ok(())
    }

    /// Prepares a commit: everything but its last step.
    pub(super) fn prepare(&mut self, progress: Progress) -> Result<PreparedCommit<'_>, IndexError> {
        let payload = Payload { form: FORMAT_VERSION, of: self.of.clone(), progress };
        let text = serde_json::to_string(&payload).map_err(|error| IndexError::Failed(error.to_string()))?;
        let mut prepared = self.inner.prepare_commit()?;
        prepared.set_payload(&text);
        Ok(prepared)
    }

    /// Rewrites these segments without their deleted documents, and removes the old files.
    /// # Errors
    /// `IndexError`, for example when one of them is being merged, which has the same effect.
    pub fn purge(&mut self, segments: &[SegmentId]) -> Result<(), IndexError> {
        for segment in segments {
            self.inner.merge(std::slice::from_ref(segment)).wait()?;
        }
        self.inner.garbage_collect_files().wait()?;
        Ok(())
    }

    /// Waits for merges that are under way.
    /// # Errors
    /// `IndexError`.
    pub fn finish(self) -> Result<(), IndexError> {
        Ok(self.inner.wait_merging_threads()?)
    }
}
