//! Proves that shards that were backed up at different times work together after reconciliation. Sessions do not
//! change, no conversation has two agents, no agent's capacity leaks, and no visitor waits forever.

use super::mails::{Cluster, check_everyone_is_served, check_everyone_is_served_by_the_rules};
use super::steps::*;
use super::world::*;
use crate::desk::Desk;
use crate::state::keys;
use crate::state::rows::{AgentRow, DeskRow};
use crate::{ApplyError, Reconciliation, Reply, Shard};
use proptest::prelude::*;
use proto::codec::encode;
use proto::ids::{AgentId, SessionId, ShardId};
use proto::log::command::{Command, Mail, Party};
use std::collections::BTreeMap;

/// A backup of one shard, and the last sends that its sessions had acknowledged.
struct Backup {
    rows: TestRows,
    last_sent: BTreeMap<(SessionId, Party), u64>,
}

fn backup(cluster: &mut Cluster, shard: u32) -> Backup {
    let world = cluster.worlds.get_mut(&ShardId(shard)).unwrap();
    world.checkpoint();
    let rows = TestRows { map: world.rows.map.clone(), ..TestRows::default() };
    let home = |session: &SessionId| proto::log::command::Target::Session(*session).shard(SHARDS) == ShardId(shard);
    let last_sent =
        cluster.last_sent.iter().filter(|((session, _), _)| home(session)).map(|(key, n)| (*key, *n)).collect();
    Backup { rows, last_sent }
}

/// All rows of sessions.
fn session_rows(rows: &TestRows) -> BTreeMap<Vec<u8>, Vec<u8>> {
    let kinds = b"SEDPC";
    rows.map
        .iter()
        .filter(|(key, _)| kinds.contains(&key[0]))
        .map(|(key, value)| (key.clone(), value.clone()))
        .collect()
}

fn restore(mut backups: BTreeMap<ShardId, Backup>) -> Cluster {
    let mut reconciliation = Reconciliation::new(SHARDS);
    backups.values().for_each(|backup| reconciliation.read(&backup.rows).unwrap());
    let mut restored = Cluster::default();
    for (shard, backup) in &mut backups {
        let before = session_rows(&backup.rows);
        let (changes, _) = reconciliation.changes(*shard, &backup.rows, &|id| Some(format!("agent {id}"))).unwrap();
        backup.rows.write(changes);
        assert_eq!(session_rows(&backup.rows), before, "a session row changed");
        assert_eq!(backup.rows.count(b'O'), 0);
    }
    for (id, Backup { rows, last_sent }) in backups {
        let shard = Shard::open(id, SHARDS, &rows).unwrap();
        restored.last_sent.extend(last_sent);
        restored.worlds.insert(id, World { shard, rows, now_ms: 100_000_000 });
    }
    restored
}

/// Checks that every send that was acknowledged before its shard's backup is still recognized by its number.
fn check_retries(cluster: &mut Cluster) {
    for ((session, party), last) in cluster.last_sent.clone() {
        let shard = proto::log::command::Target::Session(session).shard(SHARDS);
        let world = cluster.worlds.get_mut(&shard).unwrap();
        for n in 1..=last {
            let reply = world.reply(say(session.0, party, n, "x"));
            assert!(matches!(reply, Reply::Sent { dup: true, .. }), "{session} {party:?} {n}: {reply:?}");
        }
    }
}

/// The fuzz target `chat_state` found that a restore overflowed when it incremented a backup's counters.
#[test]
fn implausible_backup_counters_are_corrupt_and_do_not_panic() {
    let desk = DeskRow { next_ticket: u64::MAX, ..Desk::empty_row() };
    let open = vec![(session(1), 1)];
    let agent = AgentRow { version: u64::MAX, open, ..crate::agent::new(SITE, "Ada".into()) };
    for (key, value) in [(keys::desk(SITE), encode(&desk)), (keys::agent(AgentId(1)), encode(&agent))] {
        let mut rows = TestRows::default();
        rows.map.insert(key, value);
        let mut reconciliation = Reconciliation::new(1);
        let read = reconciliation.read(&rows).and_then(|()| reconciliation.changes(ONE, &rows, &|_| None).map(drop));
        assert!(matches!(read, Err(ApplyError::Corrupt { .. })), "{read:?}");
    }
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 400, failure_persistence: None, ..ProptestConfig::default() })]

    #[test]
    fn shards_backed_up_at_different_times_are_reconciled(
        before in steps(), after in steps_without_operator(), moments in prop::collection::vec(any::<prop::sample::Index>(), SHARDS as usize),
    ) {
        let mut restored = restore(run_and_back_up(before, &moments));
        restored.check_settled();
        restored.check_histories();
        check_retries(&mut restored);
        for step in after {
            restored.step(step);
            restored.assignments_by_agents();
        }
        restored.deliver_all();
        restored.check_histories();
        check_everyone_is_served(restored);
    }

    #[test]
    fn teams_offers_and_transfers_work_after_a_restore(
        before in steps_with_rules(), after in steps_with_rules(), moments in prop::collection::vec(any::<prop::sample::Index>(), SHARDS as usize),
    ) {
        let mut restored = restore(run_and_back_up(before, &moments));
        // A desk that is older than its sessions may have a capacity below an agent's number of conversations.
        restored.lowered = (0..AGENTS).map(AgentId).collect();
        restored.check_settled();
        for step in after {
            restored.step(step);
            restored.lowered = (0..AGENTS).map(AgentId).collect();
        }
        restored.deliver_all();
        restored.check_histories();
        check_everyone_is_served_by_the_rules(restored);
    }
}

/// Runs the steps, and backs up each shard at the step that `moments` selects for it.
fn run_and_back_up(before: Vec<Step>, moments: &[prop::sample::Index]) -> BTreeMap<ShardId, Backup> {
    let mut cluster = Cluster::new();
    let moments: Vec<usize> = moments.iter().map(|moment| moment.index(before.len() + 1)).collect();
    let mut backups = BTreeMap::new();
    for (at, step) in before.into_iter().map(Some).chain([None]).enumerate() {
        for shard in (1..=SHARDS).filter(|shard| moments[*shard as usize - 1] == at) {
            backups.insert(ShardId(shard), backup(&mut cluster, shard));
        }
        if let Some(step) = step {
            cluster.step(step);
        }
    }
    backups
}

/// A session whose desk is on another shard.
fn session_with_remote_desk(cluster: &Cluster) -> (u128, u32, u32) {
    let home = |id: u128| proto::log::command::Target::Session(SessionId(id)).shard(SHARDS).0;
    let desk = |id: u128| {
        let shard = proto::log::command::Target::Session(SessionId(id)).shard(SHARDS);
        let world = &cluster.worlds[&shard];
        let site = world.shard.session(&world.rows, SessionId(id)).unwrap().unwrap().site;
        proto::log::command::Target::Desk(site).shard(SHARDS).0
    };
    let id = (0..SESSIONS)
        .find(|id| home(*id) != desk(*id))
        .expect("one of nine sessions is on another shard than its desk");
    (id, home(id), desk(id))
}

#[test]
fn mail_missing_from_both_backups_is_recovered_from_the_rows() {
    let mut cluster = Cluster::new();
    let (id, home, desk) = session_with_remote_desk(&cluster);
    let mut backups = BTreeMap::from([(ShardId(desk), backup(&mut cluster, desk))]);
    cluster.say(id, Party::Visitor);
    cluster.deliver_all();
    cluster.step(Step::Acknowledge { from: home, to: desk });
    for shard in (1..=SHARDS).filter(|shard| *shard != desk) {
        backups.insert(ShardId(shard), backup(&mut cluster, shard));
    }
    let mails = &backups[&ShardId(home)].rows;
    let waiting = Shard::open(ShardId(home), SHARDS, mails).unwrap().outbox_targets();
    assert!(waiting.iter().all(|(to, _, _)| to.0 != desk), "the mail must be in neither backup: {waiting:?}");
    let mut restored = restore(backups);
    (0..AGENTS).for_each(|agent| restored.step(Step::Presence(agent, true)));
    restored.deliver_all();
    restored.check_settled();
    assert!(restored.open()[&(SessionId(id), 1)].1.is_some(), "the visitor would wait forever");
}

#[test]
fn mail_is_accepted_from_a_sender_with_an_older_backup() {
    let mut cluster = Cluster::new();
    let (id, home, desk) = session_with_remote_desk(&cluster);
    let mut backups = BTreeMap::new();
    for shard in (1..=SHARDS).filter(|shard| *shard != desk) {
        backups.insert(ShardId(shard), backup(&mut cluster, shard));
    }
    cluster.say(id, Party::Visitor);
    cluster.deliver_all();
    backups.insert(ShardId(desk), backup(&mut cluster, desk));
    let mut restored = restore(backups);
    restored.say(id, Party::Visitor);
    let site = restored.open()[&(SessionId(id), 1)].0;
    let mail = Mail::RequestAssignment { site, session: SessionId(id), conversation: 1, request: Box::default() };
    assert_eq!(restored.mails(home, desk, 0), [(1, mail.clone())], "mail seqs restart at 1");
    let world = restored.worlds.get_mut(&ShardId(desk)).unwrap();
    assert_eq!(world.reply(Command::DeliverMail { from: ShardId(home), seq: 1, message: mail }), Reply::Done);
    (0..AGENTS).for_each(|agent| restored.step(Step::Presence(agent, true)));
    restored.deliver_all();
    restored.check_settled();
    assert!(restored.open()[&(SessionId(id), 1)].1.is_some());
}

#[test]
fn agent_missing_from_the_backup_keeps_conversations() {
    let mut cluster = Cluster::new();
    let (agent, site) = (AgentId(77), proto::ids::SiteId(1));
    let home = proto::log::command::Target::Agent(agent).shard(SHARDS);
    let mut backups = BTreeMap::from([(home, backup(&mut cluster, home.0))]);
    let world = cluster.worlds.get_mut(&home).unwrap();
    world.apply(Command::AgentLogin { agent, site, name: "late".into(), token: [1; 32] });
    world.apply(presence(agent.0, true));
    cluster.deliver_all();
    for id in 0..SESSIONS {
        cluster.say(id, Party::Visitor);
    }
    cluster.deliver_all();
    for shard in (1..=SHARDS).filter(|shard| ShardId(*shard) != home) {
        backups.insert(ShardId(shard), backup(&mut cluster, shard));
    }
    let restored = restore(backups);
    let world = &restored.worlds[&home];
    let assigned = restored.open().values().filter(|(_, assignee)| *assignee == Some(agent)).count();
    assert!(assigned > 0, "the test needs a session on another shard that is assigned to the agent");
    let view = world.shard.agent(&world.rows, agent).unwrap().unwrap();
    assert_eq!((view.open.len(), view.name.as_str(), view.online), (assigned, "agent a77", false));
}
