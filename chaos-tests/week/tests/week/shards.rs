//! Three real shards without Raft, with a clock that jumps. Mail between them is delayed, commands are repeated, and
//! shards restart from their rows.

#[expect(clippy::disallowed_types, reason = "tests inspect the state")]
use chat::UnguardedReads;
use chat::fuzzing::{RowMap, write};
use chat::{ApplyError, Effect, HistoryRange, Reply, Shard};
use fastrand::Rng;
use host::{Error, FetchError, File, Host, Request, Response, Takeover, Visitor};
use parking_lot::Mutex;
use proto::ids::{AttachmentId, SessionId, ShardId, SiteId};
use proto::log::command::{Command, Event, Party, SecretBytes, Target};
use proto::model::attachment::{Attachment, UrlSecret, Variant};
use proto::model::bot::BotCandidate;
use proto::model::channel::{DEVICE_WITHOUT_BOTS, InboundState};
use proto::model::customer::SessionDetails;
use proto::peer::{ShardCall, ShardReply};
use proto::version::SERVED_MIN;
use std::collections::BTreeSet;

const COUNT: u32 = 3;
/// A Monday at midnight.
pub const START_MS: u64 = 1_799_020_800_000;

pub struct Shards(pub Mutex<State>);

pub struct State {
    shards: Vec<(Shard, RowMap)>,
    random: Rng,
    now_ms: u64,
    pub bots: Box<[BotCandidate]>,
    /// The sessions that may have changed, and the events that rules have not seen.
    pub changed: BTreeSet<SessionId>,
    pub feed: Vec<(SessionId, u64)>,
}

impl Shards {
    pub fn new(seed: u64) -> Shards {
        let open = |id| (Shard::open(ShardId(id), COUNT, &RowMap::new()).unwrap(), RowMap::new());
        Shards(Mutex::new(State {
            shards: (1..=COUNT).map(open).collect(),
            random: Rng::with_seed(seed),
            now_ms: START_MS,
            bots: [].into(),
            changed: BTreeSet::new(),
            feed: Vec::new(),
        }))
    }

    /// Applies a command in its shard, or in all if it names none. Its mail may still be on its way afterward.
    pub fn apply(&self, command: Command) -> Reply {
        let mut state = self.0.lock();
        let command = state.with_bots(command);
        let Some(at) = command.target().map(index_of) else {
            (0..state.shards.len()).for_each(|at| _ = state.apply(at, command.clone()));
            return Reply::Done;
        };
        let reply = state.apply(at, command.clone());
        match state.random.u8(..100) {
            0..2 => state.restart(at),
            2..10 => _ = state.apply(at, command),
            10..50 => _ = state.deliver_one(),
            _ => {}
        }
        reply
    }

    /// Delivers all mail.
    pub fn settle(&self) {
        while self.0.lock().deliver_one() {}
    }

    /// Restarts every shard, so that its rows hold all of its state.
    pub fn restart_all(&self) {
        let mut state = self.0.lock();
        (0..state.shards.len()).for_each(|at| state.restart(at));
    }

    /// Moves the clock forward, and runs each timer at its time.
    pub fn pass(&self, ms: u64) {
        let mut state = self.0.lock();
        let end_ms = state.now_ms + ms;
        loop {
            while state.deliver_one() {}
            let timers =
                state.shards.iter().enumerate().filter_map(|(at, (shard, _))| Some((shard.next_due_ms()?, at)));
            let Some((due_ms, at)) = timers.min().filter(|(due_ms, _)| *due_ms <= end_ms) else { break };
            state.now_ms = state.now_ms.max(due_ms);
            state.apply(at, Command::Tick);
        }
        state.now_ms = end_ms;
    }

    pub fn read<T>(&self, target: Target, read: impl FnOnce(&Shard, &RowMap) -> Result<T, ApplyError>) -> T {
        let (shard, rows) = &self.0.lock().shards[index_of(target)];
        read(shard, rows).unwrap()
    }

    pub fn collect<T>(&self, read: impl Fn(&Shard, &RowMap) -> Vec<T>) -> Vec<T> {
        self.0.lock().shards.iter().flat_map(|(shard, rows)| read(shard, rows)).collect()
    }

    pub fn events(&self, session: SessionId) -> Vec<Event> {
        let page = self.read(Target::Session(session), |shard, rows| {
            shard.history(rows, session, HistoryRange::Latest, 200, usize::MAX)
        });
        page.into_iter().flat_map(|page| page.events).map(|event| Event::clone(&event)).collect()
    }
}

fn index_of(target: Target) -> usize {
    target.shard(COUNT).0 as usize - 1
}

impl State {
    fn apply(&mut self, at: usize, command: Command) -> Reply {
        let (shard, rows) = &mut self.shards[at];
        assert!(command.version() <= shard.version().max(SERVED_MIN), "{command:?} is too new");
        let outcome = shard.apply(&*rows, self.now_ms, command).unwrap();
        for effect in outcome.effects {
            if let Effect::Event { session, event } = effect {
                self.changed.insert(session);
                self.feed.extend(chat::possible_triggers(&event.body).first().map(|_| (session, event.seq)));
            }
        }
        outcome.reply
    }

    /// Adds the site's bots to a customer's message, as a leader does.
    fn with_bots(&self, mut command: Command) -> Command {
        match command {
            Command::Send { session, from: Party::Visitor, device, n, cid, text, reply_to, attachments } => {
                return Command::SendOpening {
                    session,
                    device,
                    n,
                    cid,
                    text,
                    reply_to,
                    attachments,
                    bots: self.bots.clone(),
                };
            }
            Command::SendEmail { ref mut email, .. } if email.device != DEVICE_WITHOUT_BOTS => {
                email.opening = self.bots.clone().into()
            }
            _ => {}
        }
        command
    }

    fn restart(&mut self, at: usize) {
        let (shard, rows) = &mut self.shards[at];
        let changes = shard.begin_checkpoint();
        let changes = shard.index_backfill().prepend_to(&*rows, changes).unwrap();
        write(rows, changes);
        *shard = Shard::open(ShardId(at as u32 + 1), COUNT, &*rows).unwrap();
        self.apply(at, Command::Tick);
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
        self.apply(to.0 as usize - 1, Command::DeliverMail { from: ShardId(at as u32 + 1), seq, message });
        self.apply(at, Command::OutboxAcked { to, upto: seq });
        true
    }
}

/// The site has no filters, files or erasures.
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

    async fn teammate_addresses(&self, _: SiteId) -> Result<BTreeSet<String>, Error> {
        Ok(crate::site::AGENTS.iter().map(|agent| format!("agent{agent}@shop.example")).collect())
    }

    async fn condition_facts(&self, site: SiteId) -> Result<Vec<String>, Error> {
        let mut facts = self.read(Target::Desk(site), |shard, rows| shard.route_facts(rows, site));
        facts.extend(self.0.lock().bots.iter().flat_map(|bot| &bot.when).map(|condition| condition.fact.clone()));
        Ok(facts)
    }

    async fn moderate(&self, _: Visitor, _: &InboundState, _: &str) -> Result<(), Error> {
        Ok(())
    }

    async fn filter(&self, _: Visitor, _: &str, _: bool) -> Result<Option<String>, Error> {
        Ok(None)
    }

    /// Stores a file of one chunk.
    async fn store_file(
        &self,
        _: SiteId,
        session: SessionId,
        by: Party,
        key: &str,
        file: File,
    ) -> Result<AttachmentId, Error> {
        let id = AttachmentId(chat::label_id(key));
        let attachment = Attachment {
            id,
            name: file.name,
            media: "application/octet-stream".into(),
            bytes: file.bytes.len() as u64,
            width: 0,
            height: 0,
            thumbnail: 0,
            secret: UrlSecret([1; 16]),
        };
        let bytes = SecretBytes(file.bytes);
        self.apply(Command::AttachmentChunk { session, attachment: id, by, variant: Variant::Whole, number: 0, bytes });
        self.apply(Command::AttachmentDone { session, by, attachment, source: [0; 32], sha256: [0; 32] });
        Ok(id)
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
