//! Tests of the rules of end-to-end encrypted conversations.

use super::world::*;
use crate::{HistoryRange, Rejection, Reply};
use proto::ids::{AgentId, SiteId, VisitorId};
use proto::log::command::{Command, EventBody, Party};
use proto::model::action::Act;
use proto::model::automation::{RuleAction, RuleRun};
use proto::model::end_to_end::{Binary, EncryptedContent, Envelope};
use proto::model::notice::{Notice, SystemNote};

const ADA: Party = Party::Agent(AgentId(4));
const VISITOR: Party = Party::Visitor;
const TOKEN: [u8; 32] = [1; 32];
const PLAIN_TEXT: Reply = Reply::Rejected(Rejection::PlainText);

/// A note if `cid` is "note", and a message with an outdated key if it starts with "old".
fn encrypted(from: Party, cid: &str) -> Command {
    let note = cid == "note";
    let wrapped = Binary(vec![1; usize::from(!note)]);
    let envelope = Envelope { key: 1, wrapped, data: Binary(vec![2]), note, mentions: Vec::new() };
    let content = Box::new(EncryptedContent { envelope, attachments: Vec::new(), is_current: !cid.starts_with("old") });
    Command::SendEncrypted { session: session(1), site: SITE, from, device: "d".into(), n: 0, cid: cid.into(), content }
}

fn act(from: Party, cid: &str, act: Act) -> Command {
    Command::Act { session: session(1), site: Some(SITE), from, device: "d".into(), n: 0, cid: cid.into(), act }
}

fn accepted(world: &mut World, command: Command) -> u64 {
    match world.reply(command) {
        Reply::Sent { seq, .. } => seq,
        other => panic!("{other:?}"),
    }
}

/// Ada has an encrypted conversation, which is read back from rows.
fn with_conversation() -> World {
    let mut world = World::single_shard();
    world.apply(Command::SetShardVersion { version: 4 });
    let open = Command::OpenSession { session: session(1), site: SITE, visitor: VisitorId(1), token: TOKEN };
    for command in [open, login(4), presence(4, true), encrypted(VISITOR, "first")] {
        world.apply(command);
    }
    world.deliver_all();
    world.checkpoint_and_evict();
    world
}

#[test]
fn plain_text_is_refused_until_a_plain_conversation_begins() {
    let mut world = with_conversation();
    let edit = |cid| act(VISITOR, cid, Act::Edit { seq: 1, text: "plain".into() });
    for from in [VISITOR, ADA, Party::System] {
        assert_eq!(world.reply(send_with_cid(1, from, "a", "plain")), PLAIN_TEXT);
    }
    assert_eq!(world.reply(edit("b")), PLAIN_TEXT);
    world.apply(close(1, ADA));
    let rate = |cid, comment: &str| act(VISITOR, cid, Act::Rate { conversation: 1, score: 5, comment: comment.into() });
    assert_eq!(world.reply(rate("c", "plain")), PLAIN_TEXT);
    accepted(&mut world, rate("d", ""));
    assert_eq!(world.reply(send_with_cid(1, VISITOR, "a", "plain")), PLAIN_TEXT, "a retry gets the first answer");
    accepted(&mut world, send_with_cid(1, VISITOR, "e", "plain"));
    accepted(&mut world, send_with_cid(1, Party::System, "f", "plain"));
    assert_eq!(world.reply(edit("g")), PLAIN_TEXT);
    assert_eq!(world.reply(encrypted(ADA, "note")), Reply::Rejected(Rejection::NotEncrypted));
}

#[test]
fn an_outdated_key_continues_a_conversation_but_starts_none() {
    let mut world = with_conversation();
    accepted(&mut world, encrypted(VISITOR, "old 1"));
    world.apply(close(1, ADA));
    assert_eq!(world.reply(encrypted(VISITOR, "old 2")), Reply::Rejected(Rejection::NotEncrypted));
}

#[test]
fn a_recall_deletes_the_ciphertext_of_a_message_or_note() {
    let mut world = with_conversation();
    assert_eq!(world.reply(encrypted(VISITOR, "note")), Reply::Rejected(Rejection::NotYours));
    for cid in ["message", "note"] {
        let seq = accepted(&mut world, encrypted(ADA, cid));
        accepted(&mut world, act(ADA, &format!("recall {cid}"), Act::Recall { seq }));
        let page = world.shard.history(&world.rows, session(1), HistoryRange::After(seq - 1), 2, usize::MAX);
        let events = page.unwrap().unwrap().events;
        assert!(matches!(&events[0].body, EventBody::Encrypted(event) if event.envelope.data.is_empty()));
        assert!(events.iter().all(|event| event.body.is_internal() == (cid == "note")));
    }
}

#[test]
fn a_conversation_stays_encrypted_after_a_merge() {
    let mut world = with_conversation();
    world.apply(open(2));
    world.apply(Command::Merge { session: session(1), token: TOKEN, into: session(2) });
    world.deliver_all();
    assert_eq!(world.reply(send_with_cid(2, ADA, "a", "plain")), PLAIN_TEXT);
}

#[test]
fn a_notice_is_stored_once_where_its_details_are_refused() {
    let mut world = with_conversation();
    world.apply(Command::SetShardVersion { version: 5 });
    let (notice, text) = (Notice::EmailReplyRefused, "ada@example.org".to_owned());
    let note = SystemNote { site: SITE, session: session(1), device: "email".into(), cid: "c".into(), text, notice };
    assert_eq!(world.reply(note.detailed()), PLAIN_TEXT);
    let seq = accepted(&mut world, note.fixed());
    assert_eq!(accepted(&mut world, note.fixed()), seq);
    let page = world.shard.history(&world.rows, session(1), HistoryRange::After(seq - 1), 9, usize::MAX);
    let events = page.unwrap().unwrap().events;
    assert_eq!(events.len(), 1);
    assert_eq!(events[0].body.act(), Some((Party::System, &notice.act())));

    assert_eq!(world.reply(act(Party::System, "copy", notice.act())), PLAIN_TEXT, "only the command is exempt");
    let foreign = SystemNote { site: SiteId(SITE.0 + 1), cid: "other".into(), ..note };
    assert_eq!(world.reply(foreign.fixed()), Reply::Rejected(Rejection::NotYours));
}

#[test]
fn a_rule_adds_no_plain_text_but_runs_its_other_actions() {
    let mut world = with_conversation();
    world.apply(Command::SetShardVersion { version: 5 });
    let context = world.shard.rule_context(&world.rows, session(1), None).unwrap().unwrap();
    let label = RuleAction::Label { label: "new".into(), on: true };
    let actions = vec![RuleAction::Say("plain".into()), RuleAction::Note("plain".into()), label];
    let run = Box::new(RuleRun { rule: "Greet".into(), anchor: context.anchor, seen: context.seen, actions });
    assert_eq!(world.reply(Command::RunRule { session: session(1), site: SITE, run }), Reply::Done);
    let page = world.shard.history(&world.rows, session(1), HistoryRange::After(context.seen), 10, usize::MAX);
    let events = page.unwrap().unwrap().events;
    let acts = events.iter().map(|event| match &event.body {
        EventBody::Act { act: Act::Attribute { value: Some(value), .. }, .. } => value.as_str(),
        EventBody::Act { act: Act::Label { label, .. }, .. } => label.as_str(),
        other => panic!("{other:?}"),
    });
    assert_eq!(acts.collect::<Vec<_>>(), ["Greet", "new", "say,note"]);
}
