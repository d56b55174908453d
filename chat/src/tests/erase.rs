//! Tests of erasing, blocking, attributes and ratings.

use super::world::*;
use crate::limits::{ATTRIBUTES_MAX, COMMENT_BYTES_MAX, ERASE_EVENTS_MAX, PROOF_RETRY_MS};
use crate::{HistoryRange, Rejection, Reply, SessionView};
use proto::ids::{AgentId, VisitorId};
use proto::log::command::{Command, EventBody, Mail, Party};
use proto::model::action::{Act, Whose};
use proto::model::desk::About;

const ADA: Party = Party::Agent(AgentId(4));

fn with_conversation() -> World {
    let mut world = World::single_shard();
    for command in [open(1), login(4), presence(4, true), say(1, Party::Visitor, 1, "hello")] {
        world.apply(command);
    }
    world.deliver_all();
    world
}

fn view(world: &World) -> SessionView {
    world.shard.session(&world.rows, session(1)).unwrap().unwrap()
}

fn bodies(world: &World) -> Vec<EventBody> {
    let range = HistoryRange::After(0);
    let page = world.shard.history(&world.rows, session(1), range, usize::MAX, usize::MAX).unwrap().unwrap();
    page.events.iter().map(|event| event.body.clone()).collect()
}

fn act(world: &mut World, from: Party, act: Act) -> Reply {
    let (device, cid) = ("d".into(), format!("act {}", world.now_ms).into());
    world.reply(Command::Act { session: session(1), site: Some(SITE), from, device, n: 0, cid, act })
}

fn erase(upto: u64, forget: bool) -> Command {
    Command::Erase { session: session(1), upto, forget }
}

#[test]
fn visitor_can_rate_the_last_conversation_and_change_the_rating() {
    let mut world = with_conversation();
    let rate = |conversation, score, comment: &str| Act::Rate { conversation, score, comment: comment.to_owned() };
    world.apply(close(1, ADA));
    assert!(matches!(act(&mut world, Party::Visitor, rate(1, 2, "slow")), Reply::Sent { .. }));
    assert!(matches!(act(&mut world, Party::Visitor, rate(1, 4, "")), Reply::Sent { .. }));
    assert_eq!(view(&world).rating, Some((1, 4)));
    assert!(view(&world).open.is_none(), "a rating opens nothing");
    for (from, wrong, why) in [
        (ADA, rate(1, 5, ""), Rejection::NotYours),
        (Party::Visitor, rate(2, 5, ""), Rejection::Changed),
        (Party::Visitor, rate(0, 5, ""), Rejection::Changed),
        (Party::Visitor, rate(1, 0, ""), Rejection::ActInvalid),
        (Party::Visitor, rate(1, 6, ""), Rejection::ActInvalid),
        (Party::Visitor, rate(1, 5, &"x".repeat(COMMENT_BYTES_MAX + 1)), Rejection::ActInvalid),
    ] {
        assert_eq!(act(&mut world, from, wrong), Reply::Rejected(why));
    }
    world.apply(say(1, Party::Visitor, 2, "again"));
    assert_eq!(act(&mut world, Party::Visitor, rate(1, 1, "")), Reply::Rejected(Rejection::Changed));
    world.checkpoint_and_evict();
    assert_eq!(view(&world).rating, Some((1, 4)));
}

#[test]
fn visitor_attributes_persist_and_conversation_attributes_do_not() {
    let mut world = with_conversation();
    let set = |whose, name: &str, value: Option<&str>| Act::Attribute {
        whose,
        name: name.to_owned(),
        value: value.map(str::to_owned),
    };
    for change in [
        set(Whose::Conversation, "order", Some("17")),
        set(Whose::Visitor, "plan", Some("free")),
        set(Whose::Visitor, "plan", Some("pro")),
        set(Whose::Visitor, "age", Some("9")),
        set(Whose::Visitor, "age", None),
        set(Whose::Visitor, "never", None),
    ] {
        assert!(matches!(act(&mut world, ADA, change), Reply::Sent { .. }));
    }
    let known = |world: &World| view(world).attributes;
    let plan = (Whose::Visitor, "plan".to_owned(), "pro".to_owned());
    assert_eq!(known(&world), [plan.clone(), (Whose::Conversation, "order".into(), "17".into())]);
    for (from, wrong, why) in [
        (Party::Visitor, set(Whose::Visitor, "plan", Some("gold")), Rejection::NotYours),
        (ADA, set(Whose::Visitor, "", Some("x")), Rejection::ActInvalid),
        (ADA, set(Whose::Visitor, "x", Some(" ")), Rejection::ActInvalid),
        (ADA, set(Whose::Visitor, "x\n", Some("y")), Rejection::ActInvalid),
    ] {
        assert_eq!(act(&mut world, from, wrong), Reply::Rejected(why));
    }
    for number in 1..ATTRIBUTES_MAX {
        act(&mut world, ADA, set(Whose::Visitor, &format!("n{number}"), Some("v")));
    }
    let full = act(&mut world, ADA, set(Whose::Visitor, "one more", Some("v")));
    assert_eq!(full, Reply::Rejected(Rejection::ActInvalid));
    // The request to the desk includes the visitor's attributes.
    world.apply(close(1, ADA));
    world.deliver_all();
    world.apply(say(1, Party::Visitor, 2, "again"));
    let mails: Vec<Mail> = waiting_mails(&world, ONE);
    let Some(Mail::RequestAssignment { request, .. }) = mails.first() else {
        panic!("no agent was requested: {mails:?}")
    };
    assert!(request.facts.contains(&("attribute.plan".into(), "pro".into())));
    world.checkpoint_and_evict();
    assert!(known(&world).contains(&plan) && known(&world).iter().all(|(whose, ..)| *whose == Whose::Visitor));
}

#[test]
fn blocked_visitor_is_rejected_until_the_block_expires() {
    let mut world = with_conversation();
    let block = |until_ms| Command::Block { session: session(1), until_ms };
    assert_eq!(world.reply(block(Some(5_000))), Reply::Done);
    let refused = Reply::Rejected(Rejection::Blocked);
    assert_eq!(world.reply(say(1, Party::Visitor, 2, "spam")), refused);
    assert!(matches!(world.reply(say(1, ADA, 1, "go away")), Reply::Sent { .. }), "agents can still write");
    world.checkpoint_and_evict();
    world.now_ms = 6_000;
    assert_eq!(world.reply(say(1, Party::Visitor, 2, "spam")), refused, "a retry gets the original reply");
    assert!(matches!(world.reply(say(1, Party::Visitor, 3, "sorry")), Reply::Sent { .. }));
    world.apply(block(Some(u64::MAX)));
    assert_eq!(world.reply(say(1, Party::Visitor, 4, "more")), refused);
    world.apply(block(None));
    assert!(matches!(world.reply(say(1, Party::Visitor, 5, "thanks")), Reply::Sent { .. }));
}

#[test]
fn blocked_send_consumes_its_number_and_stays_rejected() {
    let mut world = with_conversation();
    let reject_send = |n: u64| {
        let (device, cid) = ("d".into(), format!("c{n}").into());
        Command::RejectSend { session: session(1), from: Party::Visitor, device, n, cid }
    };
    let refused = Reply::Rejected(Rejection::Blocked);
    assert_eq!(world.reply(reject_send(2)), refused);
    assert_eq!(world.reply(say(1, Party::Visitor, 2, "word")), refused, "a retry gets the original reply");
    assert!(matches!(world.reply(say(1, Party::Visitor, 3, "fine")), Reply::Sent { seq, dup: false, .. } if seq > 2));
    let Reply::Sent { seq, .. } = world.reply(say(1, Party::Visitor, 3, "fine")) else {
        panic!("the retry was not acknowledged")
    };
    assert!(matches!(world.reply(reject_send(3)), Reply::Sent { seq: first, dup: true, .. } if first == seq));
    assert_eq!(world.reply(reject_send(9)), Reply::Rejected(Rejection::CidGap { expected: 4 }));
}

#[test]
fn erasure_removes_all_content_but_keeps_seqs() {
    let mut world = with_conversation();
    let facts = vec![("email".to_owned(), "ada@example.org".to_owned())];
    world.apply(Command::SetVisitorInfo { session: session(1), about: About { facts, ..About::default() } });
    world.apply(say(1, ADA, 1, "secret one"));
    act(&mut world, ADA, Act::Note { text: "secret two".into(), mentions: Vec::new() });
    act(&mut world, ADA, Act::Attribute { whose: Whose::Visitor, name: "plan".into(), value: Some("secret".into()) });
    assert_eq!(world.reply(erase(9, true)), Reply::Rejected(Rejection::Changed), "a conversation is open");
    world.checkpoint();
    world.apply(close(1, ADA));
    let head = view(&world).head;
    assert!(matches!(world.reply(erase(u64::MAX, true)), Reply::Sent { seq, .. } if seq == head));
    // A retry finds nothing left to erase except the event that records the erasure.
    for _ in 0..2 {
        world.apply(erase(head, true));
    }
    assert_eq!(view(&world).head, head + 1);
    let now = bodies(&world);
    assert!(now[..head as usize].iter().all(|body| *body == EventBody::Gone));
    assert_eq!(now[head as usize..], [EventBody::Erased { upto: head }]);
    let known = view(&world);
    assert!(known.facts.is_empty() && known.attributes.is_empty() && known.tokens.is_empty());
    world.checkpoint_and_evict();
    for (key, value) in &world.rows.map {
        for secret in [&b"secret"[..], b"ada@example", b"hello"] {
            assert!(!value.windows(secret.len()).any(|part| part == secret), "{key:?} still contains erased text");
        }
    }
    // Retries of erased sends are still detected as duplicates, and new messages get the next seq.
    assert!(matches!(world.reply(say(1, Party::Visitor, 1, "hello")), Reply::Sent { seq: 1, dup: true, .. }));
    assert!(
        matches!(world.reply(say(1, Party::Visitor, 2, "new")), Reply::Sent { seq, dup: false, .. } if seq == head + 2)
    );
    let feed = world.shard.feed(&world.rows, SITE, 0, 1_000, usize::MAX).unwrap();
    assert_eq!(feed.items.iter().filter(|item| item.event.body == EventBody::Gone).count() as u64, head);
}

#[test]
fn long_session_is_erased_in_batches_up_to_the_cutoff() {
    let mut world = with_conversation();
    let count = ERASE_EVENTS_MAX as u64 + 500;
    for n in 2..=count {
        world.apply(say(1, Party::Visitor, n, "old"));
    }
    let cutoff = world.now_ms + 1;
    world.now_ms += 1_000;
    world.apply(say(1, Party::Visitor, count + 1, "new"));
    let erasable = |world: &World, before| world.shard.erasable(&world.rows, session(1), before).unwrap();
    assert_eq!(erasable(&world, cutoff), None, "a conversation is open");
    world.apply(close(1, Party::Visitor));
    world.checkpoint_and_evict();
    let mut steps = 0;
    while let Some(upto) = erasable(&world, cutoff) {
        assert!(matches!(world.reply(erase(upto, false)), Reply::Sent { .. }));
        steps += 1;
        assert!(steps < 10, "the erasure does not terminate");
    }
    assert_eq!(steps, 2);
    let now = bodies(&world);
    let texts: Vec<&EventBody> = now.iter().filter(|body| matches!(body, EventBody::Message { .. })).collect();
    assert!(matches!(texts[..], [EventBody::Message { text, .. }] if text == "new"));
    // The events that record an erasure do not trigger endless further erasures.
    let later = world.now_ms + 1_000_000;
    world.now_ms = later;
    let upto = erasable(&world, later).unwrap();
    world.apply(erase(upto, false));
    assert_eq!(erasable(&world, later * 2), None);
}

#[test]
fn identity_proof_is_single_use_except_for_quick_retries() {
    let mut world = World::single_shard();
    let identify = |token: u8, proof: u8, until_ms| {
        let (token, proof) = ([token; 32], [proof; 32]);
        Command::Identify { session: session(1), site: SITE, visitor: VisitorId(1), token, proof, until_ms }
    };
    let is_open = |reply: Reply| matches!(reply, Reply::Opened { .. } | Reply::Done);
    assert!(is_open(world.reply(identify(1, 1, 900_000))));
    assert!(is_open(world.reply(identify(2, 1, 900_000))), "a retry after a lost reply succeeds");
    world.checkpoint_and_evict();
    world.now_ms += PROOF_RETRY_MS + 1;
    assert_eq!(world.reply(identify(3, 1, 900_000)), Reply::Rejected(Rejection::ProofUsed));
    assert!(is_open(world.reply(identify(2, 1, 900_000))), "a retry with a known token succeeds");
    assert!(is_open(world.reply(identify(4, 2, 900_000))));
    assert_eq!(view(&world).tokens, [[1; 32], [2; 32], [4; 32]]);
    assert!(view(&world).is_identified);
    world.apply(Command::Logout { session: session(1), token: [2; 32] });
    world.apply(Command::Logout { session: session(1), token: [2; 32] });
    assert_eq!(view(&world).tokens, [[1; 32], [4; 32]]);
    // The session has as many proofs as it can remember, and one of them has expired.
    for proof in 3..40 {
        world.apply(identify(4, proof, u64::MAX));
    }
    world.now_ms = 900_001;
    assert_eq!(world.reply(identify(9, 39, u64::MAX)), Reply::Rejected(Rejection::ProofUsed));
}
