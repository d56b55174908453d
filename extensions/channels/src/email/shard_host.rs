//! A host for tests that applies commands to a real shard, and can fail like a node that dies.

#[expect(clippy::disallowed_types, reason = "tests inspect the state")]
use chat::UnguardedReads;
use chat::fuzzing::RowMap;
use chat::{Archived, HistoryRange, Rejection, Reply, Shard, WithObjects};
use host::{Error, FakeHost, FetchError, File, Host, Request, Response, Takeover, Visitor};
use parking_lot::Mutex;
use proto::ids::{AttachmentId, SessionId, ShardId, SiteId};
use proto::log::command::{Command, Event, Party, SecretBytes, Target};
use proto::model::archive::{ArchiveChange, ArchivedObject, ArchivedRange};
use proto::model::attachment::{Attachment, CHUNK_BYTES_MAX, UrlSecret, Variant};
use proto::model::channel::InboundState;
use proto::model::customer::SessionDetails;
use proto::peer::{Page, ShardCall, ShardReply};
use proto::version::SERVED_MIN;
use sha2::{Digest, Sha256};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

pub(crate) struct ShardHost {
    /// Has the filter and the moderation.
    pub fake: FakeHost,
    shard: Mutex<(Shard, RowMap)>,
    objects: Mutex<BTreeMap<String, Archived>>,
    /// Milliseconds since 1970.
    pub clock_ms: Mutex<u64>,
    /// How many more commands succeed. `None`: all.
    pub commands_left: Mutex<Option<usize>>,
    /// All calls so far, in order.
    pub calls: Mutex<Vec<ShardCall>>,
    /// The cluster's erasure list, with times in milliseconds since 1970.
    pub erasures: Mutex<BTreeMap<SessionId, u64>>,
    /// When the cluster was restored, in milliseconds since 1970. 0: never.
    pub restored_ms: u64,
    /// A session whose details cannot be read.
    pub unreadable: Mutex<Option<SessionId>>,
}

impl ShardHost {
    pub fn new() -> ShardHost {
        ShardHost::at_version(SERVED_MIN)
    }

    /// For data that an earlier release stored.
    pub fn at_version(version: u16) -> ShardHost {
        let rows = RowMap::new();
        let shard = Mutex::new((Shard::open(ShardId(1), 1, &rows).unwrap(), rows));
        let host = ShardHost {
            fake: FakeHost::default(),
            shard,
            objects: Mutex::default(),
            clock_ms: Mutex::new(1_000),
            commands_left: Mutex::new(None),
            calls: Mutex::default(),
            erasures: Mutex::default(),
            restored_ms: 0,
            unreadable: Mutex::new(None),
        };
        host.set_version(version);
        host
    }

    pub fn set_version(&self, version: u16) {
        self.apply(Command::SetShardVersion { version }).unwrap();
    }

    /// Applies a command, and leaves the result only in rows.
    pub fn apply(&self, command: Command) -> Result<ShardReply, Error> {
        let mut guard = self.shard.lock();
        let (shard, rows) = &mut *guard;
        let reply = shard.apply(&*rows, self.now_ms(), command).unwrap().reply;
        chat::fuzzing::write(rows, shard.begin_checkpoint());
        shard.end_checkpoint(true);
        shard.evict(0);
        match reply {
            Reply::Sent { seq, ts_ms, dup } => Ok(ShardReply::Sent { seq, ts_ms, dup }),
            Reply::Rejected(Rejection::NotYours) => Err(Error::new(403, "not yours")),
            Reply::Rejected(Rejection::Changed) => Err(Error::new(409, "changed")),
            Reply::Rejected(other) => Err(Error::new(422, format!("{other:?}"))),
            _ => Ok(ShardReply::Done),
        }
    }

    /// Restores the shard from its own rows, which discards the mail that is on its way.
    pub fn restore_without_mail(&self) {
        let mut guard = self.shard.lock();
        let (shard, rows) = &mut *guard;
        let mut reconciliation = chat::Reconciliation::new(1);
        reconciliation.read(&*rows).unwrap();
        let (changes, _) = reconciliation.changes(ShardId(1), &*rows, &|_| None).unwrap();
        chat::fuzzing::write(rows, changes);
        *shard = Shard::open(ShardId(1), 1, &*rows).unwrap();
        drop(guard);
        self.apply(Command::Tick).unwrap();
    }

    pub fn read<T>(&self, read: impl FnOnce(&Shard, &RowMap) -> T) -> T {
        let guard = self.shard.lock();
        read(&guard.0, &guard.1)
    }

    pub fn events(&self, session: SessionId) -> Vec<Event> {
        let page = self.read(|shard, rows| shard.history(rows, session, HistoryRange::After(0), 1_000, usize::MAX));
        page.unwrap().into_iter().flat_map(|page| page.events).map(|event| Event::clone(&event)).collect()
    }

    /// Closes the conversation, and moves all its events to the archive.
    pub fn archive(&self, session: SessionId) {
        self.apply(Command::Close { session, by: Party::System }).unwrap();
        let events: Vec<Arc<Event>> = self.events(session).into_iter().map(Arc::new).collect();
        let name = session.to_string();
        let object = ArchivedObject { name: name.clone(), sha256: [3; 32], bytes: 10, plain_bytes: 20 };
        let ranges = vec![ArchivedRange { object: Some(object), ..chat::archived_range(&events).unwrap() }];
        for change in [ArchiveChange::Begin { objects: vec![name.clone()] }, ArchiveChange::Moved { ranges }] {
            self.apply(Command::Archive { session, change: Box::new(change) }).unwrap();
        }
        self.objects.lock().insert(name, Archived::Events(Arc::new(events)));
    }

    fn propose(&self, command: Command) -> Result<ShardReply, Error> {
        if let Some(left) = &mut *self.commands_left.lock() {
            *left = left.checked_sub(1).ok_or_else(|| Error::new(503, "no leader"))?;
        }
        self.apply(command)
    }
}

impl Host for ShardHost {
    async fn call(&self, _: Target, call: ShardCall) -> Result<ShardReply, Error> {
        self.calls.lock().push(call.clone());
        match call {
            ShardCall::Propose(command) => self.propose(command),
            ShardCall::History { session, page, limit, .. } => {
                let range = match page {
                    Page::After(seq) => HistoryRange::After(seq),
                    Page::Before(seq) => HistoryRange::Before(seq),
                    Page::Latest => HistoryRange::Latest,
                };
                let objects = self.objects.lock();
                let page = self.read(|shard, rows| {
                    shard.history(&WithObjects::new(rows, &objects), session, range, limit as usize, usize::MAX)
                });
                let events = page.unwrap().into_iter().flat_map(|page| page.events).map(|event| Event::clone(&event));
                Ok(ShardReply::History { events: events.collect(), head: 0 })
            }
            ShardCall::Directory { site, query } => {
                Ok(ShardReply::Directory(self.read(|shard, rows| shard.query_directory(rows, site, &query)).unwrap()))
            }
            ShardCall::Attachment { session, attachment, .. } => {
                let state = self.read(|shard, rows| shard.attachment(rows, session, attachment)).unwrap();
                state
                    .map(|state| ShardReply::Attachment(Box::new(state)))
                    .ok_or_else(|| Error::new(422, "no such file"))
            }
            other => panic!("{other:?}"),
        }
    }

    async fn fetch(&self, site: SiteId, request: Request) -> Result<Response, FetchError> {
        self.fake.fetch(site, request).await
    }

    async fn find_message(&self, session: SessionId, cid: &str) -> Result<InboundState, Error> {
        Ok(self.read(|shard, rows| shard.inbound_state(rows, session, cid)).unwrap())
    }

    async fn session_details(&self, site: SiteId, session: SessionId) -> Result<Option<SessionDetails>, Error> {
        if *self.unreadable.lock() == Some(session) {
            return Err(Error::new(503, "no leader"));
        }
        Ok(self.read(|shard, rows| shard.session_details(rows, site, session)).unwrap())
    }

    async fn teammate_addresses(&self, site: SiteId) -> Result<BTreeSet<String>, Error> {
        self.fake.teammate_addresses(site).await
    }

    async fn condition_facts(&self, site: SiteId) -> Result<Vec<String>, Error> {
        Ok(self.read(|shard, rows| shard.route_facts(rows, site)).unwrap())
    }

    async fn moderate(&self, _: Visitor, state: &InboundState, _: &str) -> Result<(), Error> {
        state.blocked_until_ms.map_or(Ok(()), |_| Err(Error::new(403, "blocked")))
    }

    async fn filter(&self, from: Visitor, text: &str, is_edit: bool) -> Result<Option<String>, Error> {
        self.fake.filter(from, text, is_edit).await
    }

    async fn store_file(
        &self,
        _: SiteId,
        session: SessionId,
        by: Party,
        key: &str,
        file: File,
    ) -> Result<AttachmentId, Error> {
        let hash: [u8; 32] = Sha256::digest(key).into();
        let id = AttachmentId(u128::from_be_bytes(hash[..16].try_into().unwrap()));
        for (number, chunk) in (0..).zip(file.bytes.chunks(CHUNK_BYTES_MAX)) {
            let (variant, bytes) = (Variant::Whole, SecretBytes(chunk.to_vec()));
            self.propose(Command::AttachmentChunk { session, attachment: id, by, variant, number, bytes })?;
        }
        let (media, bytes, secret) = ("application/octet-stream".into(), file.bytes.len() as u64, UrlSecret([1; 16]));
        let attachment = Attachment { id, name: file.name, media, bytes, width: 0, height: 0, thumbnail: 0, secret };
        let source: [u8; 32] = Sha256::digest(&file.bytes).into();
        self.propose(Command::AttachmentDone { session, by, attachment, source, sha256: source }).map(|_| id)
    }

    async fn parse<T: Send + 'static>(&self, parser: impl FnOnce() -> T + Send + 'static) -> Result<T, Error> {
        Ok(parser())
    }

    async fn sleep(&self, _: std::time::Duration) {}

    fn now_ms(&self) -> u64 {
        *self.clock_ms.lock()
    }

    fn takeover(&self, session: SessionId) -> Takeover {
        let erased_ms = self.erasures.lock().get(&session).copied().unwrap_or(0);
        Takeover { at_ms: self.restored_ms, erased_ms, ..self.fake.takeover(session) }
    }
}
