//! Fuzzes whole states: the rows that a shard or the meta group loads when it starts, and commands from the log.
//! Invariant: rows that contradict each other are an error, never a panic.
//! The outcome of a command does not depend on checkpoints.

use super::records::records;
#[expect(clippy::disallowed_types, reason = "tests inspect the state")]
use chat::UnguardedReads;
use chat::fuzzing::{RowMap, write};
use chat::{ApplyError, HistoryRange, Reconciliation, Shard};
use cluster::meta::{GroupPlan, MetaState, missing_replicas, next_move, preferred_leaders, replicas_on};
use proto::codec::decode;
use proto::ids::{AgentId, NodeId, SessionId, ShardId, SiteId};
use proto::log::command::{Batch, Command, MetaBatch, MetaCommand, NodeAddress, Party, SiteChange};
use proto::peer::MetaReply;

/// The only data shard, so it holds every session and agent.
const SHARD: ShardId = ShardId(1);
/// Events per page of history.
const PAGE: usize = 3;

/// Opens a shard on arbitrary rows, reads everything that a node reads, and reconciles the rows as a restore does.
pub fn chat_state(bytes: &[u8]) {
    let rows: RowMap = records(bytes).iter().map(|record| (record.key.to_vec(), record.value.to_vec())).collect();
    let _ = read_all(&rows);
    let _ = reconcile(&rows);
}

fn read_all(rows: &RowMap) -> Result<(), ApplyError> {
    let shard = Shard::open(SHARD, 1, rows)?;
    let _ = (shard.online_agents(rows), shard.find_sessions(rows, None, 8, |_| true));
    for (to, ..) in shard.outbox_targets() {
        let _ = shard.outbox(rows, to, 0, PAGE);
    }
    for key in rows.keys() {
        if let (Some(b'S'), Some(id)) = (key.first(), key.last_chunk()) {
            let session = SessionId(u128::from_be_bytes(*id));
            if let Ok(Some(view)) = shard.session(rows, session) {
                // Nodes subtract 1 from the first seq of a conversation, and add 1 to the head.
                assert!(view.open.is_none_or(|open| (1..=view.head).contains(&open.first_seq)));
                assert!(view.head < u64::MAX);
            }
            for range in [HistoryRange::Latest, HistoryRange::After(0), HistoryRange::Before(u64::MAX)] {
                let page = shard.history(rows, session, range, PAGE, 1 << 10);
                assert!(page.is_err() || page.is_ok_and(|page| page.is_none_or(|page| page.events.len() <= PAGE)));
            }
            for (n, cid) in [(1, ""), (33, ""), (0, "c")] {
                let _ = shard.find_sent(rows, session, Party::Visitor, "d", n, cid);
            }
        }
        if let (Some(b'A'), Some(id)) = (key.first(), key.last_chunk()) {
            let _ = shard.agent(rows, AgentId(u64::from_be_bytes(*id)));
        }
        if let (Some(b'K'), Some(id)) = (key.first(), key.last_chunk()) {
            let _ = shard.desk(rows, SiteId(u32::from_be_bytes(*id)));
        }
    }
    Ok(())
}

fn reconcile(rows: &RowMap) -> Result<(), ApplyError> {
    let mut all = Reconciliation::new(1);
    all.read(rows)?;
    let _ = (all.ids(), all.agents().count());
    let (changes, _) = all.changes(SHARD, rows, &|_| None)?;
    let mut after = rows.clone();
    write(&mut after, changes);
    // A restored shard must be readable.
    read_all(&after)
}

/// Applies commands to two new shards, one of them with a checkpoint after each command, and compares the outcomes.
pub fn chat_commands(bytes: &[u8]) {
    let Ok(batch) = decode::<Batch>(bytes) else { return };
    let commands: Vec<Command> = batch.commands.into_iter().take(64).collect();
    let (mut warm, mut cold) = (StoredShard::new(), StoredShard::new());
    for command in commands {
        let one = warm.shard.apply(&warm.rows, batch.now_ms, command.clone());
        let other = cold.shard.apply(&cold.rows, batch.now_ms, command);
        match (one, other) {
            (Ok(one), Ok(other)) => assert_eq!(one, other, "an outcome depends on a checkpoint"),
            (one, other) => {
                assert!(one.is_err() && other.is_err(), "an error depends on a checkpoint");
                return;
            }
        }
        cold.checkpoint_and_evict();
    }
    assert_eq!(warm.shard.state_hash(), cold.shard.state_hash());
    warm.checkpoint_and_evict();
    let reloaded = Shard::open(SHARD, 1, &warm.rows).expect("the rows that were just written can be read");
    assert_eq!(reloaded.state_hash(), warm.shard.state_hash());
    reconcile(&warm.rows).expect("the rows that were just written can be reconciled");
}

struct StoredShard {
    shard: Shard,
    rows: RowMap,
}

impl StoredShard {
    fn new() -> StoredShard {
        let rows = RowMap::new();
        StoredShard { shard: Shard::open(SHARD, 1, &rows).expect("an empty shard opens"), rows }
    }

    /// Writes the whole state into rows and evicts it from memory.
    fn checkpoint_and_evict(&mut self) {
        let changes = self.shard.begin_checkpoint();
        let changes = self.shard.index_backfill().prepend_to(&self.rows, changes).expect("own rows are readable");
        write(&mut self.rows, changes);
        self.shard.end_checkpoint(true);
        self.shard.evict(0);
    }
}

/// Loads the meta group from arbitrary rows, computes its plans, and applies commands.
/// A record without a key contains a batch of commands.
pub fn meta_state(bytes: &[u8]) {
    let (rows, batches): (Vec<_>, Vec<_>) = records(bytes).into_iter().partition(|record| !record.key.is_empty());
    let mut state = MetaState::default();
    for row in &rows {
        if state.load(row.key, row.value).is_err() {
            return;
        }
    }
    plan(&state);
    for record in batches.iter().take(16) {
        let Ok(batch) = decode::<MetaBatch>(record.value) else { continue };
        for command in batch.commands.into_iter().take(16) {
            let _ = state.apply(batch.now_ms, command);
        }
    }
    plan(&state);
    let rows = state.rows();
    let mut reloaded = MetaState::default();
    for (key, value) in &rows {
        reloaded
            .load(key, value.as_deref().expect("every row has a value"))
            .expect("the rows that were just written can be loaded");
    }
    assert_eq!(reloaded.rows(), rows, "the state survives a reload");
}

/// Sets a file that WeChat fetches from the domain's root. The first line is its name, and the rest its content.
pub fn wechat_file(bytes: &[u8]) {
    let text = String::from_utf8_lossy(bytes);
    let (name, content) = text.split_once('\n').unwrap_or_default();
    let mut state = MetaState::default();
    let address = NodeAddress { peer: "h:1".into(), client: "h:2".into(), admin: "h:3".into() };
    let admin_password = "x".into();
    state.apply(1, MetaCommand::Bootstrap { cluster: 5, shards: 1, address, admin_token: [1; 32], admin_password });
    let (site, _) = state.site_by_name("demo").expect("a new cluster has the demo site");
    let change = SiteChange::WechatFiles { files: vec![(name.to_owned(), content.to_owned())] };
    let is_stored = state.apply(2, MetaCommand::ConfigureSite { site, change }) == MetaReply::Done;
    assert_eq!(state.wechat_file(name), is_stored.then_some(content));
    if is_stored {
        let stem = name.strip_suffix(".txt").expect("only text files are served");
        assert!(
            stem.chars().chain(content.chars()).all(|c| c.is_ascii_alphanumeric() || c == '_'),
            "no path or markup"
        );
    }
}

fn plan(state: &MetaState) {
    let _ =
        (preferred_leaders(state), next_move(state), missing_replicas(state), state.version(), state.next_version());
    for shard in [ShardId(0), SHARD] {
        let _ = GroupPlan::of(state, shard);
    }
    for node in state.nodes.keys().copied().chain([NodeId(0)]).take(8) {
        let _ = (replicas_on(state, node), state.holds_data(node), state.meta_replica(node));
    }
    let _ = (state.signing_authority(), state.trusted(), state.newest_authority().map(|(number, _)| number));
}
