//! Tests of how far a restore repeats an erasure.

use super::*;
use chat::HistoryRange;
#[expect(clippy::disallowed_types, reason = "tests inspect the state")]
use chat::UnguardedReads;
use proto::ids::{ReplicaId, SiteId, VisitorId};
use proto::log::command::EventBody;
use storage::{RocksEngine, RocksOptions};

const SESSION: SessionId = SessionId(1);

fn send(n: u64, text: &str) -> Command {
    let (device, cid, text) = ("d".into(), format!("c{n}").into(), text.into());
    Command::Send { session: SESSION, from: Party::Visitor, device, n, cid, text, reply_to: None, attachments: vec![] }
}

/// Restores a visitor who wrote "old" at 100 ms and "new" at 300 ms. With `is_applied`, the backup includes an erasure
/// at 200 ms. Returns the outcome and the messages that are left.
fn restore(is_applied: bool, erasure: Erasure) -> (ErasureOutcome, String) {
    let dir = tempfile::tempdir().unwrap();
    let engine = RocksEngine::open(dir.path(), RocksOptions::default()).unwrap();
    let (table, _) = StateTable::open(engine, ReplicaId(1)).unwrap();
    let mut draft = ShardBuilder::new(ShardId(1), 1, table);
    let mut apply = |now_ms, commands| draft.replay(&codec::encode(&Batch { now_ms, commands })).unwrap();
    let open = Command::OpenSession { session: SESSION, site: SiteId(1), visitor: VisitorId(1), token: [7; 32] };
    apply(100, vec![open, send(1, "old")]);
    if is_applied {
        let close = Command::Close { session: SESSION, by: Party::System };
        apply(200, vec![close, Command::Erase { session: SESSION, upto: u64::MAX, forget: true }]);
    }
    apply(300, vec![send(2, "new")]);
    let outcome = draft.erase(SESSION, erasure, 1_000).unwrap();
    let (state, rows) = (draft.state.as_ref().unwrap(), TableRows(&draft.table));
    let page = state.history(&rows, SESSION, HistoryRange::After(0), 100, usize::MAX).unwrap().unwrap();
    let texts = page.events.iter().filter_map(|event| match &event.body {
        EventBody::Message { text, .. } => Some(text.to_string()),
        _ => None,
    });
    (outcome, texts.collect())
}

#[test]
fn details_of_an_erased_session_are_removed_without_its_link() {
    use proto::log::command::{Mail, MergedData};
    for (is_listed, kept) in [(false, 1), (true, 0)] {
        let dir = tempfile::tempdir().unwrap();
        let engine = RocksEngine::open(dir.path(), RocksOptions::default()).unwrap();
        let (table, _) = StateTable::open(engine, ReplicaId(1)).unwrap();
        let (mut draft, site) = (ShardBuilder::new(ShardId(1), 1, table), SiteId(1));
        let carried = Box::new(MergedData {
            attributes: vec![("name".into(), "Mia".into())],
            about: proto::model::desk::About::default(),
            agent: None,
            is_open: false,
            blocked_ms: None,
            unsubscribed: false,
        });
        // The backup has the merge only in the surviving session.
        let message = Mail::Merged { session: SESSION, from: SessionId(2), site, upto: 1, carried };
        let commands = vec![
            Command::SetShardVersion { version: 5 },
            Command::OpenSession { session: SESSION, site, visitor: VisitorId(1), token: [7; 32] },
            Command::DeliverMail { from: ShardId(1), seq: 1, message },
        ];
        draft.replay(&codec::encode(&Batch { now_ms: 100, commands })).unwrap();
        draft.flush().unwrap();
        crate::offline::merged_erasures::complete(std::slice::from_mut(&mut draft), |_| is_listed, 200).unwrap();
        let view = draft.with_state(|state, rows| state.session(rows, SESSION)).unwrap().unwrap();
        assert_eq!(view.attributes.len(), kept);
    }
}

#[test]
fn repeated_erasure_lists_only_the_customers_that_it_keeps() {
    use proto::model::desk::{About, Channel};
    let dir = tempfile::tempdir().unwrap();
    let engine = RocksEngine::open(dir.path(), RocksOptions::default()).unwrap();
    let (table, _) = StateTable::open(engine, ReplicaId(1)).unwrap();
    let (mut draft, site) = (ShardBuilder::new(ShardId(1), 1, table), SiteId(1));
    let mut commands = vec![Command::SetShardVersion { version: 5 }];
    for (id, email) in [(1, "mia"), (2, "mia"), (3, "mia"), (4, "dee"), (5, "dee")] {
        let (session, facts) = (SessionId(id), vec![("email".into(), format!("{email}@home.example"))]);
        commands.push(Command::OpenSession { session, site, visitor: VisitorId(id), token: [7; 32] });
        commands.push(Command::SetVisitorInfo { session, about: About { team: None, facts, channel: Channel::WEB } });
    }
    draft.replay(&codec::encode(&Batch { now_ms: 100, commands })).unwrap();
    for (seq, message) in draft.with_state(|state, rows| state.outbox(rows, ShardId(1), 0, 100)).unwrap() {
        let commands = vec![Command::DeliverMail { from: ShardId(1), seq, message }];
        draft.replay(&codec::encode(&Batch { now_ms: 100, commands })).unwrap();
    }
    // The backup has visitor 4 only from after their erasure.
    for (id, erasure) in [(1, Erasure::After), (2, Erasure::After), (4, Erasure::Before(50))] {
        draft.erase(SessionId(id), erasure, 200).unwrap();
    }
    draft.flush().unwrap();
    let listed = draft.erased.iter().copied().collect();
    crate::offline::revocations::review_erasures(std::slice::from_mut(&mut draft), &listed, 200).unwrap();
    let mut restored = ShardBuilder::new(ShardId(1), 1, draft.table.clone());
    let lines = restored.with_state(|state, rows| state.audit(rows, site, 0, 10, usize::MAX)).unwrap().lines;
    assert_eq!(lines.len(), 1);
    assert!(lines[0].entry.act.target.starts_with(&format!("review customer {},", SessionId(3))));
}

#[test]
fn audit_chain_is_pruned_up_to_its_last_entry_with_customer_data() {
    use proto::model::audit::{AuditAction, AuditPhase, OPERATORS};
    let dir = tempfile::tempdir().unwrap();
    let engine = RocksEngine::open(dir.path(), RocksOptions::default()).unwrap();
    let (table, _) = StateTable::open(engine, ReplicaId(1)).unwrap();
    let mut draft = ShardBuilder::new(ShardId(1), 1, table);
    // This takes more than one page and more than one command.
    let commands = (1..=1_003_u128).map(|act| {
        let target = if matches!(act, 5 | 1_001) { "/v1/search?q=mia@home.example" } else { "/v1/search" }.to_owned();
        let [who, role, address, node, method, route]: [String; 6] = Default::default();
        let phase = AuditPhase::Refused { status: 403 };
        let act = AuditAction { act, phase, who, role, address, node, method, route, target, body: None };
        Command::Audit { site: OPERATORS, act: Box::new(act) }
    });
    draft.replay(&codec::encode(&Batch { now_ms: 100, commands: commands.collect() })).unwrap();
    draft.flush().unwrap();
    for deleted in [1_001, 0] {
        assert_eq!(draft.prune_audit(OPERATORS, 200).unwrap(), deleted);
        draft.flush().unwrap();
    }
    let page = draft.with_state(|state, rows| state.audit(rows, OPERATORS, 0, 10, usize::MAX)).unwrap();
    assert_eq!((page.cut.seq, page.lines.len()), (1_001, 2));
}

#[test]
fn erasure_is_reapplied_only_up_to_its_timestamp() {
    use ErasureOutcome::{Erased, Kept};
    for (is_applied, erasure, outcome, left) in [
        (true, Erasure::Before(200), Kept, "new"),
        (true, Erasure::During(200), Kept, "new"),
        (true, Erasure::Unknown, Kept, "new"),
        (true, Erasure::During(400), Erased, ""),
        (true, Erasure::After, Erased, ""),
        (false, Erasure::Before(200), Erased, "new"),
        (false, Erasure::During(200), Erased, "new"),
        (false, Erasure::Unknown, Erased, ""),
    ] {
        assert_eq!(restore(is_applied, erasure), (outcome, left.to_owned()), "{is_applied} {erasure:?}");
    }
}
