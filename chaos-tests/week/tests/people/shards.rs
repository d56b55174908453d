//! Three real shards without Raft. After each command, mail between them may arrive or wait, and the shard may write a
//! checkpoint, evict its objects or restart.

#[expect(clippy::disallowed_types, reason = "tests inspect the state")]
use chat::UnguardedReads;
use chat::fuzzing::{RowMap, write};
use chat::{ApplyError, HistoryRange, Reply, Shard};
use fastrand::Rng;
use host::{Error, FetchError, File, Host, Request, Response, Takeover, Visitor};
use parking_lot::Mutex;
use proto::ids::{AttachmentId, SessionId, ShardId, SiteId};
use proto::log::command::{Command, Event, Party, Target};
use proto::model::channel::InboundState;
use proto::model::customer::SessionDetails;
use proto::peer::{ShardCall, ShardReply};
use proto::version::SERVED_MIN;
use std::collections::BTreeSet;

pub const COUNT: usize = 3;
const START_MS: u64 = 1_799_020_800_000;

pub struct Shards(Mutex<State>);

struct State {
    shards: Vec<(Shard, RowMap)>,
    now_ms: u64,
    random: Rng,
    /// The chance that one more mail arrives after a command.
    delivery_percent: u8,
    is_calm: bool,
}

impl Shards {
    pub fn open() -> Shards {
        let shards = (0..COUNT).map(|at| (open(at, &RowMap::new()), RowMap::new())).collect();
        let random = Rng::with_seed(0);
        Shards(Mutex::new(State { shards, now_ms: START_MS, random, delivery_percent: 100, is_calm: true }))
    }

    /// With 0, all mail arrives at once, and no shard restarts.
    pub fn set_noise(&self, noise: u32) {
        let mut state = self.0.lock();
        state.random = Rng::with_seed(u64::from(noise));
        state.is_calm = noise == 0;
        state.delivery_percent = if noise == 0 { 100 } else { [0, 0, 40, 80][noise as usize % 4] };
    }

    pub fn apply(&self, command: Command) -> Reply {
        self.apply_in(index_of(command.target().unwrap()), command)
    }

    pub fn apply_in(&self, at: usize, command: Command) -> Reply {
        let mut state = self.0.lock();
        let reply = state.apply(at, command);
        state.disturb(at);
        while state.is_mail_on_time() && state.deliver_one() {}
        reply
    }

    /// No mail arrives in between.
    pub fn apply_in_all(&self, command: &Command) {
        let mut state = self.0.lock();
        for at in 0..COUNT {
            state.apply(at, command.clone());
        }
    }

    /// Delivers all mail.
    pub fn settle(&self) {
        let mut state = self.0.lock();
        while state.deliver_one() {}
    }

    pub fn has_mail(&self) -> bool {
        self.0.lock().shards.iter().any(|(shard, _)| !shard.outbox_targets().is_empty())
    }

    /// Moves the clock forward. Mail keeps waiting.
    pub fn pass(&self, ms: u64) {
        self.0.lock().now_ms += ms;
    }

    pub fn read<T>(&self, target: Target, read: impl FnOnce(&mut Shard, &RowMap) -> Result<T, ApplyError>) -> T {
        self.read_in(index_of(target), read)
    }

    pub fn read_in<T>(&self, at: usize, read: impl FnOnce(&mut Shard, &RowMap) -> Result<T, ApplyError>) -> T {
        let mut state = self.0.lock();
        let (shard, rows) = &mut state.shards[at];
        read(shard, rows).unwrap()
    }

    pub fn events(&self, session: SessionId) -> Vec<Event> {
        let page = self.read(Target::Session(session), |shard, rows| {
            shard.history(rows, session, HistoryRange::Latest, 500, usize::MAX)
        });
        page.into_iter().flat_map(|page| page.events).map(|event| Event::clone(&event)).collect()
    }

    /// Writes a checkpoint, and returns the key and the text of every row.
    pub fn rows(&self) -> Vec<(Vec<u8>, String)> {
        let mut state = self.0.lock();
        let mut all = Vec::new();
        for at in 0..COUNT {
            state.checkpoint(at);
            let rows = state.shards[at].1.iter();
            all.extend(rows.map(|(key, value)| (key.clone(), String::from_utf8_lossy(value).into_owned())));
        }
        all
    }
}

pub fn index_of(target: Target) -> usize {
    target.shard(COUNT as u32).0 as usize - 1
}

fn id_of(at: usize) -> ShardId {
    ShardId(at as u32 + 1)
}

fn open(at: usize, rows: &RowMap) -> Shard {
    Shard::open(id_of(at), COUNT as u32, rows).unwrap()
}

impl State {
    fn apply(&mut self, at: usize, command: Command) -> Reply {
        self.now_ms += 1;
        let (shard, rows) = &mut self.shards[at];
        assert!(command.version() <= shard.version().max(SERVED_MIN), "{command:?} is too new");
        shard.apply(&*rows, self.now_ms, command).unwrap().reply
    }

    fn is_mail_on_time(&mut self) -> bool {
        self.random.u8(..100) < self.delivery_percent
    }

    fn disturb(&mut self, at: usize) {
        match self.random.u8(..100) {
            _ if self.is_calm => {}
            0..2 => self.checkpoint(at),
            2..6 => {
                self.checkpoint(at);
                self.shards[at].0.evict(0);
            }
            6..8 => {
                self.checkpoint(at);
                let (shard, rows) = &mut self.shards[at];
                *shard = open(at, rows);
                self.apply(at, Command::Tick);
            }
            _ => {}
        }
    }

    fn checkpoint(&mut self, at: usize) {
        let (shard, rows) = &mut self.shards[at];
        let changes = shard.begin_checkpoint();
        let changes = shard.index_backfill().prepend_to(&*rows, changes).unwrap();
        write(rows, changes);
        shard.end_checkpoint(true);
    }

    /// Delivers the next mail between a random pair of shards. Returns false if there is none.
    fn deliver_one(&mut self) -> bool {
        let mut pending = Vec::new();
        for (at, (shard, _)) in self.shards.iter().enumerate() {
            pending.extend(shard.outbox_targets().into_iter().map(|(to, first, _)| (at, to, first)));
        }
        let Some((at, to, first)) = self.random.choice(pending) else { return false };
        let (shard, rows) = &self.shards[at];
        let (seq, message) = shard.outbox(rows, to, first - 1, 1).unwrap().remove(0);
        let target = to.0 as usize - 1;
        self.apply(target, Command::DeliverMail { from: id_of(at), seq, message });
        self.apply(at, Command::OutboxAcked { to, upto: seq });
        self.disturb(target);
        true
    }
}

/// The site has no filters, routes, files or teammates with a mail program.
impl Host for Shards {
    async fn call(&self, target: Target, call: ShardCall) -> Result<ShardReply, Error> {
        Ok(match call {
            ShardCall::Propose(command) => match self.apply(command) {
                Reply::Sent { seq, ts_ms, dup } => ShardReply::Sent { seq, ts_ms, dup },
                Reply::Rejected(refusal) => return Err(Error::new(422, format!("{refusal:?}"))),
                _ => ShardReply::Done,
            },
            ShardCall::History { session, .. } => ShardReply::History { events: self.events(session), head: 0 },
            ShardCall::Directory { site, query } => {
                ShardReply::Directory(self.read(target, |shard, rows| shard.query_directory(rows, site, &query)))
            }
            other => panic!("{other:?}"),
        })
    }

    async fn fetch(&self, _: SiteId, _: Request) -> Result<Response, FetchError> {
        Err(FetchError::Failed("there is no network".into()))
    }

    async fn find_message(&self, session: SessionId, cid: &str) -> Result<InboundState, Error> {
        Ok(self.read(Target::Session(session), |shard, rows| shard.inbound_state(rows, session, cid)))
    }

    async fn session_details(&self, site: SiteId, session: SessionId) -> Result<Option<SessionDetails>, Error> {
        Ok(self.read(Target::Session(session), |shard, rows| shard.session_details(rows, site, session)))
    }

    async fn condition_facts(&self, _: SiteId) -> Result<Vec<String>, Error> {
        Ok(Vec::new())
    }

    async fn teammate_addresses(&self, _: SiteId) -> Result<BTreeSet<String>, Error> {
        Ok(BTreeSet::new())
    }

    async fn moderate(&self, _: Visitor, _: &InboundState, _: &str) -> Result<(), Error> {
        Ok(())
    }

    async fn filter(&self, _: Visitor, _: &str, _: bool) -> Result<Option<String>, Error> {
        Ok(None)
    }

    async fn store_file(&self, _: SiteId, _: SessionId, _: Party, _: &str, _: File) -> Result<AttachmentId, Error> {
        Err(Error::new(500, "no scenario has a file"))
    }

    async fn parse<T: Send + 'static>(&self, parser: impl FnOnce() -> T + Send + 'static) -> Result<T, Error> {
        Ok(parser())
    }

    async fn sleep(&self, _: std::time::Duration) {}

    fn now_ms(&self) -> u64 {
        self.0.lock().now_ms
    }

    fn takeover(&self, _: SessionId) -> Takeover {
        Takeover::default()
    }
}
