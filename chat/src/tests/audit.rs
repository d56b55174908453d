//! Tests of audit chains.

use super::world::*;
use crate::limits::{AUDIT_DEDUP_MAX, AUDIT_ENTRIES_RETAINED, AUDIT_TARGET_BYTES_MAX, AUDIT_TEXT_BYTES_MAX};
use crate::site::audit::ENTRIES_PER_PRUNE;
use crate::state::keys;
use crate::state::rows::{AuditChainRow, AuditDedupRow};
use crate::{ApplyError, Rejection, Reply, Shard, audit_offline};
use proto::codec::encode;
use proto::ids::SiteId;
use proto::log::command::Command;
use proto::model::audit::{AuditAction, AuditPage, AuditPhase, ChainPosition, OPERATORS};
use sha2::{Digest, Sha256};

fn act(act: u128, phase: AuditPhase) -> AuditAction {
    AuditAction {
        act,
        phase,
        who: "token:ci".into(),
        role: "operator".into(),
        address: "192.0.2.7".into(),
        node: "n2".into(),
        method: "PUT".into(),
        route: "/admin/v1/settings/{name}".into(),
        target: "/admin/v1/settings/größe?x=1".into(),
        body: Some([7; 32]),
    }
}

fn audit(site: SiteId, act: AuditAction) -> Command {
    Command::Audit { site, act: Box::new(act) }
}

fn begun(site: SiteId, id: u128) -> Command {
    audit(site, act(id, AuditPhase::Begun))
}

fn page(world: &World, site: SiteId, after: u64) -> AuditPage {
    world.shard.audit(&world.rows, site, after, 1_000, usize::MAX).unwrap()
}

/// Computes the hash exactly as docs/operate/audit.md describes, without using product code.
fn documented_hash(before: &str, chain: &str, seq: u64, ts_ms: u64, act: &AuditAction) -> String {
    let (phase, begun, status) = match act.phase {
        AuditPhase::Begun => ("begun", 0, 0),
        AuditPhase::Done { begun, status } => ("done", begun, status),
        AuditPhase::Refused { status } => ("refused", 0, status),
        AuditPhase::Single { status } => ("told", 0, status),
    };
    let body = act.body.map(hex::encode).unwrap_or_default();
    let texts = [
        before.to_owned(),
        chain.to_owned(),
        format!("{seq}"),
        format!("{ts_ms}"),
        format!("{:032x}", act.act),
        phase.to_owned(),
        format!("{begun}"),
        format!("{status}"),
        act.who.clone(),
        act.role.clone(),
        act.address.clone(),
        act.node.clone(),
        act.method.clone(),
        act.route.clone(),
        act.target.clone(),
        body,
    ];
    let text: String = texts.iter().map(|text| format!("{}:{text},", text.len())).collect();
    hex::encode(Sha256::digest(text.as_bytes()))
}

/// Checks that the page continues the chain after `before`.
fn check(page: &AuditPage, chain: &str, mut before: ChainPosition, mut ts_ms: u64) {
    for line in &page.lines {
        assert_eq!(line.entry.seq, before.seq + 1);
        assert!(line.entry.ts_ms >= ts_ms);
        ts_ms = line.entry.ts_ms;
        let hash = documented_hash(&hex::encode(before.hash), chain, line.entry.seq, ts_ms, &line.entry.act);
        assert_eq!(hex::encode(line.hash), hash);
        before = ChainPosition { seq: line.entry.seq, hash: line.hash };
    }
    assert_eq!(before, page.head);
}

#[test]
fn acts_get_consecutive_seqs_across_evictions_and_restarts() {
    let mut world = World::single_shard();
    for n in 1..=60_u64 {
        let id = u128::from(n);
        assert_eq!(world.reply(begun(SITE, id)), Reply::Audited { seq: 2 * n - 1 });
        if n == 30 {
            // The leader's clock goes back.
            world.now_ms -= 25;
        }
        let done = act(id, AuditPhase::Done { begun: 2 * n - 1, status: 204 });
        assert_eq!(world.reply(audit(SITE, done)), Reply::Audited { seq: 2 * n });
        assert_eq!(
            world.reply(audit(OPERATORS, act(id, AuditPhase::Single { status: 200 }))),
            Reply::Audited { seq: n }
        );
        match n % 7 {
            0 => world.checkpoint(),
            3 => world.checkpoint_and_evict(),
            5 => {
                world.checkpoint();
                world.shard = Shard::open(ONE, 1, &world.rows).unwrap();
            }
            _ => {}
        }
    }
    for evicted in [false, true] {
        if evicted {
            world.checkpoint_and_evict();
        }
        let (ours, theirs) = (page(&world, SITE, 0), page(&world, OPERATORS, 0));
        assert_eq!((ours.lines.len(), theirs.lines.len()), (120, 60));
        check(&ours, "site1", ChainPosition::default(), 0);
        check(&theirs, "operators", ChainPosition::default(), 0);
    }
    let empty = page(&world, SiteId(9), 0);
    assert_eq!((empty.lines.len(), empty.head), (0, ChainPosition::default()));
    let few = world.shard.audit(&world.rows, SITE, 117, 2, usize::MAX).unwrap();
    assert_eq!(few.lines.iter().map(|line| line.entry.seq).collect::<Vec<_>>(), [118, 119]);
    assert_eq!(world.shard.audit(&world.rows, SITE, 0, 99, 1).unwrap().lines.len(), 1);
    assert_eq!(page(&world, SITE, u64::MAX).lines.len(), 0);
}

#[test]
fn queued_result_is_linked_to_its_own_first_entry() {
    let mut world = World::single_shard();
    let queued = |id, phase| Command::QueuedAudit { site: SITE, act: Box::new(act(id, phase)), at_ms: 5 };
    let last = AUDIT_DEDUP_MAX as u64 + 10;
    (1..=last).for_each(|id| drop(world.apply(queued(u128::from(id), AuditPhase::Begun))));
    world.checkpoint_and_evict();
    // The first entry of action 1,000 was lost in a recovery, and another action now has its seq.
    for (id, begun) in [(2, 0), (2, 0), (1_000, 3), (1_000, 3)] {
        world.apply(queued(id, AuditPhase::Done { begun, status: 200 }));
    }
    let added = page(&world, SITE, last).lines.into_iter().map(|line| line.entry);
    let added: Vec<_> = added.map(|entry| (entry.act.act, entry.act.phase.begun(), entry.ts_ms)).collect();
    assert_eq!(added, [(2, 2, 5), (1_000, 0, 5), (1_000, last + 2, 5)]);
}

#[test]
fn retried_act_keeps_its_seq() {
    let mut world = World::single_shard();
    assert_eq!(world.reply(begun(SITE, 1)), Reply::Audited { seq: 1 });
    let done = || audit(SITE, act(1, AuditPhase::Done { begun: 1, status: 200 }));
    assert_eq!(world.reply(done()), Reply::Audited { seq: 2 });
    world.checkpoint_and_evict();
    assert_eq!(world.reply(begun(SITE, 1)), Reply::Audited { seq: 1 });
    assert_eq!(world.reply(done()), Reply::Audited { seq: 2 });
    assert_eq!(world.reply(begun(OPERATORS, 1)), Reply::Audited { seq: 1 }, "each chain deduplicates separately");
    for id in 2..=AUDIT_DEDUP_MAX as u128 {
        world.apply(begun(SITE, id));
    }
    let head = page(&world, SITE, 0).head;
    assert_eq!(world.reply(done()), Reply::Audited { seq: 2 });
    assert_eq!(page(&world, SITE, 0).head, head);
    // An act that is repeated after too many others is not recognized.
    assert_eq!(world.reply(begun(SITE, 1)), Reply::Audited { seq: head.seq + 1 });
}

#[test]
fn oversized_acts_and_results_without_a_start_are_rejected() {
    let mut world = World::single_shard();
    let invalid = Reply::Rejected(Rejection::RulesInvalid("an audit entry"));
    let long = AuditAction { target: "x".repeat(AUDIT_TARGET_BYTES_MAX + 1), ..act(1, AuditPhase::Begun) };
    assert_eq!(world.reply(audit(SITE, long)), invalid);
    let longest = AuditAction { target: "x".repeat(AUDIT_TARGET_BYTES_MAX), ..act(1, AuditPhase::Begun) };
    assert_eq!(world.reply(audit(SITE, longest)), Reply::Audited { seq: 1 });
    let with = |change: fn(&mut AuditAction, String)| {
        let mut wrong = act(2, AuditPhase::Begun);
        change(&mut wrong, "x".repeat(AUDIT_TEXT_BYTES_MAX + 1));
        wrong
    };
    let wrong = [
        with(|act, long| act.who = long),
        with(|act, long| act.role = long),
        with(|act, long| act.address = long),
        with(|act, long| act.node = long),
        with(|act, long| act.method = long),
        with(|act, long| act.route = long),
        act(2, AuditPhase::Done { begun: 0, status: 200 }),
        act(2, AuditPhase::Done { begun: 2, status: 200 }),
    ];
    for wrong in wrong {
        assert_eq!(world.reply(audit(SITE, wrong)), invalid);
    }
    assert_eq!(page(&world, SITE, 0).head.seq, 1);
}

#[test]
fn truncated_chain_verifies_from_the_truncation_point() {
    let mut world = World::single_shard();
    for id in 1..=3 {
        world.apply(begun(SITE, id));
    }
    world.checkpoint_and_evict();
    let first = page(&world, SITE, 0).lines;
    // Pretends that a million entries exist. The test never reads the entries in between.
    let chain: AuditChainRow =
        crate::state::rows::read(&world.rows, "audit chain", &keys::chain(SITE)).unwrap().unwrap();
    let head = ChainPosition { seq: AUDIT_ENTRIES_RETAINED, hash: [5; 32] };
    world.rows.map.insert(keys::chain(SITE), encode(&AuditChainRow { head, ..chain }));
    let rows = world.rows.count(b'X');
    for id in 11..=12 {
        world.apply(begun(SITE, id));
    }
    world.checkpoint();
    assert_eq!(world.rows.count(b'X'), rows, "two entries were added and two deleted");
    world.checkpoint_and_evict();
    let oldest = world.shard.audit(&world.rows, SITE, 0, 1, usize::MAX).unwrap();
    assert_eq!(oldest.cut, ChainPosition { seq: 2, hash: first[1].hash });
    assert_eq!(oldest.lines, first[2..]);
    let newest = page(&world, SITE, AUDIT_ENTRIES_RETAINED);
    check(&newest, "site1", head, 0);
    assert_eq!(newest.head.seq, AUDIT_ENTRIES_RETAINED + 2);
}

#[test]
fn pruning_scrubs_the_oldest_entries_and_keeps_every_later_hash() {
    let mut world = World::single_shard();
    world.apply(Command::SetShardVersion { version: 5 });
    let upto = ENTRIES_PER_PRUNE + 1;
    for id in 1..=upto + 2 {
        world.apply(begun(SITE, u128::from(id)));
    }
    world.apply(begun(OPERATORS, 1));
    world.checkpoint_and_evict();
    let old = page(&world, SITE, upto - 1);
    for seq in [ENTRIES_PER_PRUNE, upto, upto] {
        assert_eq!(world.reply(Command::PruneAudit { site: SITE, upto }), Reply::Audited { seq });
    }
    let changes = world.shard.begin_checkpoint();
    let urgent = world.shard.erased_prefixes(true);
    world.rows.write(changes);
    world.shard.end_checkpoint(true);
    assert!(urgent.iter().any(|prefix| keys::audit(SITE, 1).starts_with(prefix)), "the files must be scrubbed");
    assert_eq!(world.rows.count(b'X'), 3);
    world.checkpoint_and_evict();
    let left = page(&world, SITE, 0);
    assert_eq!((left.cut, left.head), (ChainPosition { seq: upto, hash: old.lines[0].hash }, old.head));
    assert_eq!(left.lines, old.lines[1..]);
    check(&left, "site1", left.cut, 0);

    // An emptied chain continues from its head.
    let all = Command::PruneAudit { site: SITE, upto: u64::MAX };
    assert_eq!(world.reply(all), Reply::Audited { seq: old.head.seq });
    assert_eq!(world.reply(begun(SITE, u128::MAX)), Reply::Audited { seq: old.head.seq + 1 });
    check(&page(&world, SITE, 0), "site1", old.head, 0);
}

#[test]
fn erasing_values_keeps_every_entry_and_a_chain_that_verifies() {
    let mut world = World::single_shard();
    world.apply(Command::SetShardVersion { version: 7 });
    let done = |site, id| {
        let target = r#"/v1/teams/t2 {"name":["Sales {EU}","Shop"]}"#.to_owned();
        let route = "/v1/teams/{team}".to_owned();
        audit(site, AuditAction { route, target, ..act(id, AuditPhase::Done { begun: 1, status: 200 }) })
    };
    for site in [SITE, OPERATORS] {
        world.apply(begun(site, 1));
        world.apply(done(site, 1));
    }
    for id in 2..=ENTRIES_PER_PRUNE {
        world.apply(done(SITE, u128::from(id)));
    }
    world.checkpoint_and_evict();
    let old = page(&world, SITE, 0);
    let other_chain = page(&world, OPERATORS, 0);

    let erase = |after| Command::EraseAuditValues { site: SITE, after };
    assert_eq!(world.reply(erase(0)), Reply::Audited { seq: ENTRIES_PER_PRUNE });
    // An entry arrives between two steps, and the first step is delivered again.
    world.apply(done(SITE, u128::MAX));
    let head = ENTRIES_PER_PRUNE + 2;
    for (after, seq) in [(0, ENTRIES_PER_PRUNE), (ENTRIES_PER_PRUNE, head), (head, head), (u64::MAX, head)] {
        assert_eq!(world.reply(erase(after)), Reply::Audited { seq });
    }
    let changes = world.shard.begin_checkpoint();
    let urgent = world.shard.erased_prefixes(true);
    world.rows.write(changes);
    world.shard.end_checkpoint(true);
    assert!(urgent.iter().any(|prefix| keys::audit(SITE, 2).starts_with(prefix)), "the files must be scrubbed");

    world.apply(begun(SITE, 0));
    world.checkpoint_and_evict();
    let all = world.shard.audit(&world.rows, SITE, 0, usize::MAX, usize::MAX).unwrap();
    check(&all, "site1", all.cut, 0);
    assert_eq!(all.lines.len() as u64, head + 1);
    assert_eq!(all.lines[0].entry.act.target, "/admin/v1/settings/***");
    assert!(all.lines[1..head as usize].iter().all(|line| line.entry.act.target == "/v1/teams/***"));
    let kept = AuditAction { target: "/v1/teams/***".into(), body: None, ..old.lines[1].entry.act.clone() };
    assert_eq!(all.lines[1].entry.act, kept);
    assert_eq!(page(&world, OPERATORS, 0), other_chain);
}

#[test]
fn erased_entries_keep_nothing_that_a_team_typed() {
    for phase in [AuditPhase::Begun, AuditPhase::Done { begun: 1, status: 200 }, AuditPhase::Refused { status: 403 }] {
        let mut entry = AuditAction {
            who: "key:crm".into(),
            route: "/v1/bots/{name}/test".into(),
            target: "/v1/bots/Sales/test?q=refund".into(),
            ..act(1, phase)
        };
        entry.remove_values();
        assert_eq!((entry.who.as_str(), entry.target.as_str(), entry.body), ("key:***", "/v1/bots/***/test", None));
    }
    let review = AuditAction::erasure_review(1, "n1".into(), "review customer 4f1c".into());
    let mut erased = review.clone();
    erased.remove_values();
    assert_eq!(erased, review);
}

#[test]
fn offline_acts_are_appended_to_the_same_chain() {
    let mut world = World::single_shard();
    world.apply(begun(OPERATORS, 1));
    world.checkpoint();
    let recovered = AuditAction { node: String::new(), ..act(2, AuditPhase::Single { status: 200 }) };
    let changes = audit_offline(&world.rows, OPERATORS, 5, recovered).unwrap();
    world.rows.write(changes);
    world.shard = Shard::open(ONE, 1, &world.rows).unwrap();
    world.apply(begun(OPERATORS, 3));
    let page = page(&world, OPERATORS, 0);
    assert_eq!(page.lines.len(), 3);
    check(&page, "operators", ChainPosition::default(), 0);
}

#[test]
fn chain_that_does_not_match_its_entries_is_corrupt() {
    let mut world = World::single_shard();
    for id in 1..=2 {
        world.apply(begun(SITE, id));
    }
    world.checkpoint_and_evict();
    let entry = world.rows.map.remove(&keys::audit(SITE, 1)).unwrap();
    let is_corrupt =
        |world: &World| matches!(world.shard.audit(&world.rows, SITE, 0, 9, 99_999), Err(ApplyError::Corrupt { .. }));
    assert!(is_corrupt(&world));
    world.rows.map.insert(keys::audit(SITE, 1), world.rows.map[&keys::audit(SITE, 2)].clone());
    assert!(is_corrupt(&world), "the row holds a different entry");
    world.rows.map.insert(keys::audit(SITE, 1), entry);
    assert!(!is_corrupt(&world));
    let chain: AuditChainRow =
        crate::state::rows::read(&world.rows, "audit chain", &keys::chain(SITE)).unwrap().unwrap();
    let seen = vec![AuditDedupRow { act: 1, is_end: false, seq: 1 }; AUDIT_DEDUP_MAX + 1];
    let (far, head) = (ChainPosition { seq: 1 << 63, hash: [0; 32] }, chain.head);
    for wrong in [
        AuditChainRow { cut: ChainPosition { seq: 3, hash: [0; 32] }, ..chain.clone() },
        AuditChainRow { head: far, ..chain.clone() },
        AuditChainRow { seen, head, ..chain.clone() },
    ] {
        world.rows.map.insert(keys::chain(SITE), encode(&wrong));
        assert!(is_corrupt(&world));
    }
}
