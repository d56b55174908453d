//! Shared test helpers: in-memory rows, command builders, and a shard with a clock.
//! Invariant: `TestRows` behaves like the real store.

use crate::fuzzing::RowMap;
use crate::{ApplyError, Changes, Effect, Outcome, Reply, Rows, RowsError, Shard};
use proto::ids::{AgentId, SessionId, ShardId, SiteId, VisitorId};
use proto::log::command::{Command, Mail, Party};
use std::cell::Cell;

pub(crate) const SITE: SiteId = SiteId(1);
pub(crate) const ONE: ShardId = ShardId(1);

/// In-memory rows that count their reads.
#[derive(Default, Clone)]
pub(crate) struct TestRows {
    pub map: RowMap,
    pub reads: Cell<u64>,
}

impl Rows for TestRows {
    fn get(&self, key: &[u8]) -> Result<Option<Vec<u8>>, RowsError> {
        self.reads.set(self.reads.get() + 1);
        Rows::get(&self.map, key)
    }

    fn scan(
        &self,
        prefix: &[u8],
        from: Option<&[u8]>,
        reverse: bool,
        visit: &mut dyn FnMut(&[u8], &[u8]) -> bool,
    ) -> Result<(), RowsError> {
        self.reads.set(self.reads.get() + 1);
        assert!(from.is_some() || !reverse, "a reverse scan needs a start key");
        self.map.scan(prefix, from, reverse, visit)
    }
}

impl TestRows {
    pub(crate) fn write(&mut self, changes: Changes) {
        for (key, _) in &changes {
            assert!(crate::RowKind::of(key).is_some(), "declare the kind of the row {key:?} in state/kinds.rs");
        }
        crate::fuzzing::write(&mut self.map, changes);
    }

    /// The number of rows whose key begins with this byte.
    pub(crate) fn count(&self, kind: u8) -> usize {
        self.map.keys().filter(|key| key[0] == kind).count()
    }
}

/// One shard with its rows and a clock.
pub(crate) struct World {
    pub shard: Shard,
    pub rows: TestRows,
    pub now_ms: u64,
}

impl World {
    /// The only shard of a cluster, which gets all of its own mails.
    pub(crate) fn single_shard() -> World {
        World::of(ONE, 1)
    }

    pub(crate) fn of(me: ShardId, shards: u32) -> World {
        let rows = TestRows::default();
        World { shard: Shard::open(me, shards, &rows).unwrap(), rows, now_ms: 1_000 }
    }

    pub(crate) fn try_apply(&mut self, command: Command) -> Result<Outcome, ApplyError> {
        self.now_ms += 1;
        self.shard.apply(&self.rows, self.now_ms, command)
    }

    pub(crate) fn apply(&mut self, command: Command) -> Outcome {
        self.try_apply(command).unwrap()
    }

    pub(crate) fn reply(&mut self, command: Command) -> Reply {
        self.apply(command).reply
    }

    pub(crate) fn checkpoint(&mut self) {
        let changes = self.shard.begin_checkpoint();
        let changes = self.shard.index_backfill().prepend_to(&self.rows, changes).unwrap();
        self.rows.write(changes);
        self.shard.end_checkpoint(true);
    }

    /// Writes all changes to rows, and evicts everything from memory.
    pub(crate) fn checkpoint_and_evict(&mut self) {
        self.checkpoint();
        self.shard.evict(0);
    }

    /// Delivers one of the shard's mails to itself. Returns false if none is pending.
    pub(crate) fn deliver_one(&mut self) -> bool {
        let me = self.shard.me;
        let after = self.shard.last_applied_mail_seq(me);
        let Some((seq, message)) = self.shard.outbox(&self.rows, me, after, 1).unwrap().pop() else { return false };
        assert_eq!(self.reply(Command::DeliverMail { from: me, seq, message }), Reply::Done);
        self.apply(Command::OutboxAcked { to: me, upto: seq });
        true
    }

    /// Delivers mail until none is pending.
    pub(crate) fn deliver_all(&mut self) {
        while self.deliver_one() {}
    }
}

pub(crate) fn session(id: u128) -> SessionId {
    SessionId(id)
}

pub(crate) fn open(id: u128) -> Command {
    Command::OpenSession { session: SessionId(id), site: SITE, visitor: VisitorId(id), token: [7; 32] }
}

pub(crate) fn say(id: u128, from: Party, n: u64, text: &str) -> Command {
    let cid = format!("c{n}");
    Command::Send {
        session: SessionId(id),
        from,
        device: "d".into(),
        n,
        cid: cid.into(),
        text: text.into(),
        reply_to: None,
        attachments: Vec::new(),
    }
}

pub(crate) fn send_with_cid(id: u128, from: Party, cid: &str, text: &str) -> Command {
    Command::Send {
        session: SessionId(id),
        from,
        device: "d".into(),
        n: 0,
        cid: cid.into(),
        text: text.into(),
        reply_to: None,
        attachments: Vec::new(),
    }
}

pub(crate) fn login(id: u64) -> Command {
    Command::AgentLogin { agent: AgentId(id), site: SITE, name: format!("agent {id}"), token: [9; 32] }
}

pub(crate) fn presence(id: u64, online: bool) -> Command {
    Command::AgentPresence { agent: AgentId(id), online }
}

pub(crate) fn close(id: u128, by: Party) -> Command {
    Command::Close { session: SessionId(id), by }
}

pub(crate) fn sent(seq: u64, ts_ms: u64, dup: bool) -> Reply {
    Reply::Sent { seq, ts_ms, dup }
}

/// The mails that wait in the outbox for shard `to`.
pub(crate) fn waiting_mails(world: &World, to: ShardId) -> Vec<Mail> {
    let mails = world.shard.outbox(&world.rows, to, 0, usize::MAX).unwrap();
    mails.into_iter().map(|(_, mail)| mail).collect()
}

pub(crate) fn event_count(effects: &[Effect]) -> usize {
    effects.iter().filter(|effect| matches!(effect, Effect::Event { .. })).count()
}
