//! Tests of conversation actions (`Act`): notes, edits, recalls, reactions, labels and snoozes.

use super::world::*;
use crate::limits::{
    EDIT_WINDOW_MS, LABELS_MAX, MENTIONS_PER_AGENT_MAX, RECALL_WINDOW_MS, ROLLUP_SWEEP_AFTER_MS, SNOOZE_MS_MAX,
};
use crate::{HistoryRange, Outcome, Rejection, Reply};
use proto::ids::{AgentId, SiteId, TeamId};
use proto::log::command::{Command, Event, EventBody, Mail, Party};
use proto::model::action::Act;
use proto::model::desk::{SeatRules, TeamRules};
use proto::peer::report::HOUR_MS;
use std::sync::Arc;

const ADA: Party = Party::Agent(AgentId(4));
const BOB: Party = Party::Agent(AgentId(5));

/// Agent Ada has the conversation of session 1. The visitor's message has seq 1.
fn with_conversation() -> World {
    let mut world = World::single_shard();
    for command in [open(1), login(4), login(5), presence(4, true), say(1, Party::Visitor, 1, "hello")] {
        world.apply(command);
    }
    world.deliver_all();
    world
}

fn command(from: Party, cid: &str, act: Act) -> Command {
    let (session, site, device) = (session(1), Some(SITE), "d".into());
    Command::Act { session, site, from, device, n: 0, cid: cid.into(), act }
}

impl World {
    fn act(&mut self, from: Party, act: Act) -> Outcome {
        let cid = format!("act at {}", self.now_ms);
        let outcome = self.apply(command(from, &cid, act.clone()));
        let again = self.apply(command(from, &cid, act));
        match (&outcome.reply, &again.reply) {
            (Reply::Sent { seq: first, .. }, Reply::Sent { seq: second, dup: true, .. }) => assert_eq!(first, second),
            (first, second) => assert_eq!(first, second),
        }
        assert!(again.effects.is_empty());
        outcome
    }

    fn refusal(&mut self, from: Party, act: Act) -> Rejection {
        match self.act(from, act).reply {
            Reply::Rejected(refusal) => refusal,
            other => panic!("not refused: {other:?}"),
        }
    }

    fn events(&self) -> Vec<Arc<Event>> {
        let range = HistoryRange::After(0);
        self.shard.history(&self.rows, session(1), range, usize::MAX, usize::MAX).unwrap().unwrap().events
    }

    fn texts(&self) -> Vec<String> {
        let text = |event: &Arc<Event>| match &event.body {
            EventBody::Message { text, .. } => Some(text.to_string()),
            EventBody::Act { act: Act::Edit { text, .. }, .. } => Some(text.clone()),
            _ => None,
        };
        self.events().iter().filter_map(text).collect()
    }

    fn assignee(&self) -> Option<AgentId> {
        self.shard.session(&self.rows, session(1)).unwrap().unwrap().open.and_then(|open| open.agent)
    }
}

fn edit(seq: u64, text: &str) -> Act {
    Act::Edit { seq, text: text.to_owned() }
}

fn react(seq: u64, emoji: &str) -> Act {
    Act::React { seq, emoji: emoji.to_owned(), on: true }
}

fn note(text: &str, mentions: &[u64]) -> Act {
    Act::Note { text: text.to_owned(), mentions: mentions.iter().copied().map(AgentId).collect() }
}

#[test]
fn acts_and_messages_share_the_device_counter() {
    let mut world = with_conversation();
    let numbered = |n: u64, act: Act| match command(Party::Visitor, "c", act) {
        Command::Act { session, site, from, device, cid, act, .. } => {
            Command::Act { session, site, from, device, n, cid, act }
        }
        other => other,
    };
    let react = |seq| react(seq, "👍");
    assert_eq!(world.reply(numbered(3, react(1))), Reply::Rejected(Rejection::CidGap { expected: 2 }));
    assert!(matches!(world.reply(numbered(2, react(1))), Reply::Sent { seq: 3, dup: false, .. }));
    assert!(matches!(world.reply(say(1, Party::Visitor, 2, "late")), Reply::Sent { seq: 3, dup: true, .. }));
    assert!(matches!(world.reply(say(1, Party::Visitor, 3, "next")), Reply::Sent { seq: 4, dup: false, .. }));
    // A rejected action also consumes its send number.
    assert_eq!(world.reply(numbered(4, react(99))), Reply::Rejected(Rejection::TargetInvalid));
    world.checkpoint_and_evict();
    assert_eq!(world.reply(numbered(4, react(99))), Reply::Rejected(Rejection::TargetInvalid));
    assert!(matches!(world.reply(numbered(5, react(4))), Reply::Sent { seq: 5, dup: false, .. }));
}

#[test]
fn notes_are_limited_to_the_site_and_notify_mentioned_agents() {
    let mut world = with_conversation();
    world.act(BOB, note("she called yesterday", &[4, 5, 77]));
    world.deliver_all();
    let mentions = |world: &World, id| world.shard.agent(&world.rows, AgentId(id)).unwrap().unwrap().mentions;
    assert_eq!(mentions(&world, 4), [(session(1), 3)]);
    assert_eq!(mentions(&world, 5), [(session(1), 3)]);
    let dismiss = Command::DismissMention { agent: AgentId(4), session: session(1), seq: 3 };
    assert_eq!(world.reply(dismiss.clone()), Reply::Done);
    assert_eq!(world.reply(dismiss), Reply::Done);
    assert!(mentions(&world, 4).is_empty());
    assert_eq!(world.refusal(Party::Visitor, note("me too", &[])), Rejection::NotYours);
    let foreign = match command(BOB, "foreign", note("x", &[])) {
        Command::Act { session, from, device, n, cid, act, .. } => {
            Command::Act { session, site: Some(SiteId(9)), from, device, n, cid, act }
        }
        other => other,
    };
    assert_eq!(world.reply(foreign), Reply::Rejected(Rejection::NotYours));
    for _ in 0..MENTIONS_PER_AGENT_MAX + 3 {
        world.act(ADA, note("again", &[5]));
    }
    world.deliver_all();
    assert_eq!(mentions(&world, 5).len(), MENTIONS_PER_AGENT_MAX);
    // Notes also work when no conversation is open. The site's integrations can write them too, but cannot reopen a
    // conversation.
    world.apply(close(1, ADA));
    assert!(matches!(world.act(BOB, note("done", &[])).reply, Reply::Sent { .. }));
    let by_system = |device: &str, site, act| {
        let (session, device, cid) = (session(1), device.into(), "c".into());
        Command::Act { session, site: Some(site), from: Party::System, device, n: 0, cid, act }
    };
    assert!(matches!(world.reply(by_system("a", SITE, note("paid", &[]))), Reply::Sent { .. }));
    assert_eq!(world.reply(by_system("b", SiteId(9), note("paid", &[]))), Reply::Rejected(Rejection::NotYours));
    let reopen = by_system("c", SITE, Act::Reopen { conversation: 1 });
    assert_eq!(world.reply(reopen), Reply::Rejected(Rejection::NotYours));
}

#[test]
fn only_the_author_can_edit_within_the_time_limit() {
    let mut world = with_conversation();
    assert!(matches!(world.act(Party::Visitor, edit(1, "hello there")).reply, Reply::Sent { seq: 3, .. }));
    assert_eq!(world.refusal(ADA, edit(1, "mine")), Rejection::TargetInvalid);
    assert_eq!(world.refusal(Party::Visitor, edit(2, "no message")), Rejection::TargetInvalid);
    assert_eq!(world.refusal(Party::Visitor, edit(1, "")), Rejection::TextEmpty);
    assert_eq!(world.refusal(BOB, edit(1, "not there")), Rejection::NotYours);
    world.now_ms += EDIT_WINDOW_MS;
    assert_eq!(world.refusal(Party::Visitor, edit(1, "too late")), Rejection::TooLate);
}

#[test]
fn a_recalled_message_leaves_no_text_in_memory_or_rows() {
    for evict_at in 0..4 {
        let mut world = with_conversation();
        let evict = |world: &mut World, at| {
            if evict_at == at {
                world.checkpoint_and_evict();
            }
        };
        evict(&mut world, 0);
        world.apply(say(1, Party::Visitor, 2, "my card is 4111"));
        evict(&mut world, 1);
        world.act(Party::Visitor, edit(3, "my card is 4222"));
        world.apply(say(1, Party::Visitor, 3, "kept"));
        evict(&mut world, 2);
        assert!(matches!(world.act(Party::Visitor, Act::Recall { seq: 3 }).reply, Reply::Sent { seq: 6, .. }));
        assert_eq!(world.texts(), ["hello", "", "", "kept"]);
        evict(&mut world, 3);
        assert_eq!(world.texts(), ["hello", "", "", "kept"]);
        assert_eq!(world.refusal(Party::Visitor, Act::Recall { seq: 3 }), Rejection::TargetInvalid);
        assert_eq!(world.refusal(Party::Visitor, react(3, "👍")), Rejection::TargetInvalid);
        world.checkpoint_and_evict();
        assert_eq!(world.texts(), ["hello", "", "", "kept"]);
        let stored =
            |text: &str| world.rows.map.values().any(|row| row.windows(text.len()).any(|at| at == text.as_bytes()));
        assert!(stored("kept") && !stored("4111") && !stored("4222"));
        // A retry of the recalled send still gets its original reply.
        assert!(matches!(world.reply(say(1, Party::Visitor, 2, "x")), Reply::Sent { seq: 3, dup: true, .. }));
    }
}

#[test]
fn a_recall_during_a_checkpoint_is_written_by_the_next() {
    for is_written in [true, false] {
        let mut world = with_conversation();
        (2..40).for_each(|n| drop(world.apply(say(1, Party::Visitor, n, &format!("text {n}")))));
        let changes = world.shard.begin_checkpoint();
        world.act(Party::Visitor, Act::Recall { seq: 1 });
        if is_written {
            world.rows.write(changes);
        }
        world.shard.end_checkpoint(is_written);
        assert_eq!(world.texts()[0], "");
        (40..200).for_each(|n| drop(world.apply(say(1, Party::Visitor, n, "more"))));
        world.checkpoint_and_evict();
        let texts = world.texts();
        assert_eq!((texts[0].as_str(), texts[1].as_str(), texts.len()), ("", "text 2", 199));
    }
}

#[test]
fn recall_has_a_time_limit_and_replies_and_reactions_need_a_message() {
    let mut world = with_conversation();
    world.now_ms += RECALL_WINDOW_MS;
    assert_eq!(world.refusal(Party::Visitor, Act::Recall { seq: 1 }), Rejection::TooLate);
    for wrong in ["", "abc", "a b", "\u{7}", &"👍".repeat(9)] {
        assert_eq!(world.refusal(ADA, react(1, wrong)), Rejection::ActInvalid, "{wrong:?}");
    }
    for good in ["👍", "❤️", "1️⃣", "👩‍👩‍👧‍👦"] {
        assert!(matches!(world.act(ADA, react(1, good)).reply, Reply::Sent { .. }), "{good}");
    }
    let answer = |cid: &str, to| match send_with_cid(1, ADA, cid, "yes") {
        Command::Send { session, from, device, n, cid, text, .. } => {
            Command::Send { session, from, device, n, cid, text, reply_to: Some(to), attachments: Vec::new() }
        }
        other => other,
    };
    assert!(matches!(world.reply(answer("1", 1)), Reply::Sent { .. }));
    for invalid_seq in [0, 2, 999] {
        let reply = world.reply(answer(&format!("to {invalid_seq}"), invalid_seq));
        assert_eq!(reply, Reply::Rejected(Rejection::TargetInvalid));
    }
}

#[test]
fn labels_belong_to_the_conversation() {
    let mut world = with_conversation();
    let label = |label: &str, on| Act::Label { label: label.to_owned(), on };
    let labels = |world: &World| world.shard.session(&world.rows, session(1)).unwrap().unwrap().labels;
    world.act(BOB, label("refund", true));
    world.act(ADA, label("angry", true));
    world.act(ADA, label("angry", true));
    assert_eq!(labels(&world), ["angry", "refund"]);
    world.checkpoint_and_evict();
    world.act(ADA, label("angry", false));
    assert_eq!(labels(&world), ["refund"]);
    assert_eq!(world.refusal(Party::Visitor, label("vip", true)), Rejection::NotYours);
    assert_eq!(world.refusal(ADA, label("  ", true)), Rejection::ActInvalid);
    (1..LABELS_MAX).for_each(|n| drop(world.act(ADA, label(&format!("l{n}"), true))));
    assert_eq!(world.refusal(ADA, label("one more", true)), Rejection::ActInvalid);
    assert!(matches!(world.act(ADA, label("refund", true)).reply, Reply::Sent { .. }));
    world.apply(close(1, ADA));
    assert_eq!(labels(&world).len(), LABELS_MAX);
    world.apply(say(1, Party::Visitor, 2, "back again"));
    assert!(labels(&world).is_empty());
}

fn snooze(world: &mut World, ms: u64) -> Reply {
    let until_ms = world.now_ms + ms;
    let reply = world.act(ADA, Act::Snooze { conversation: 1, until_ms }).reply;
    world.deliver_all();
    reply
}

#[test]
fn snooze_frees_the_agents_capacity_and_ends_on_time() {
    let mut world = with_conversation();
    assert!(matches!(snooze(&mut world, 60_000), Reply::Sent { seq: 3, .. }));
    let seat = |world: &World| world.shard.desk(&world.rows, SITE).unwrap().seats[0].open;
    let open = |world: &World| world.shard.agent(&world.rows, AgentId(4)).unwrap().unwrap().open;
    assert_eq!((world.assignee(), seat(&world), open(&world)), (None, 0, Vec::new()));
    world.checkpoint_and_evict();
    world.apply(Command::Tick);
    assert_eq!(world.assignee(), None);
    world.now_ms += 60_000;
    world.apply(Command::Tick);
    world.deliver_all();
    assert_eq!((world.assignee(), seat(&world), open(&world)), (Some(AgentId(4)), 1, vec![(session(1), 1)]));
    let kinds: Vec<bool> = world.events().iter().map(|event| event.body.is_internal()).collect();
    assert_eq!(kinds, [false, false, true, false, false]);
    // The snooze timer is gone. The next timer is the one that deletes old rollups.
    assert_eq!(world.shard.next_due_ms(), Some(HOUR_MS + ROLLUP_SWEEP_AFTER_MS));
}

#[test]
fn visitor_message_returns_a_snoozed_conversation_to_its_agent() {
    let mut world = with_conversation();
    world.apply(presence(5, true));
    world.deliver_all();
    snooze(&mut world, 60_000);
    // The event that queues the conversation again comes first, so the agent who gets it also sees the visitor's
    // message.
    assert!(matches!(world.reply(say(1, Party::Visitor, 2, "one more thing")), Reply::Sent { seq: 5, .. }));
    world.deliver_all();
    assert_eq!(world.assignee(), Some(AgentId(4)), "it must not go to Bob, although he has been idle longer");
    let open = world.shard.session(&world.rows, session(1)).unwrap().unwrap().open.unwrap();
    assert_eq!((open.number, open.first_seq, open.snoozed), (1, 5, None));
    world.now_ms += 60_000;
    world.apply(Command::Tick);
    assert_eq!(world.assignee(), Some(AgentId(4)));
}

#[test]
fn only_the_assignee_can_snooze_but_an_operator_can_reassign() {
    let mut world = with_conversation();
    let until = |world: &World, ms| Act::Snooze { conversation: 1, until_ms: world.now_ms + ms };
    for (from, act, refusal) in [
        (BOB, until(&world, 9_000), Rejection::NotYours),
        (Party::Visitor, until(&world, 9_000), Rejection::NotYours),
        (ADA, Act::Snooze { conversation: 2, until_ms: 9_000 }, Rejection::ConversationClosed),
        (ADA, Act::Snooze { conversation: 1, until_ms: 5 }, Rejection::ActInvalid),
        (ADA, until(&world, SNOOZE_MS_MAX + 9_000), Rejection::ActInvalid),
    ] {
        assert_eq!(world.refusal(from, act), refusal);
    }
    snooze(&mut world, 60_000);
    world.apply(Command::Reassign { session: session(1), agent: AgentId(5) });
    world.deliver_all();
    assert_eq!(world.assignee(), Some(AgentId(5)));
    let open = world.shard.session(&world.rows, session(1)).unwrap().unwrap().open.unwrap();
    let assigned_seq = world.events().last().unwrap().seq;
    assert_eq!(open.first_seq, assigned_seq, "an earlier event would end Bob's subscription");
    let seats = world.shard.desk(&world.rows, SITE).unwrap().seats;
    let open: Vec<(u64, u32)> = seats.iter().map(|seat| (seat.agent.0, seat.open)).collect();
    assert_eq!(open, [(4, 0), (5, 1)]);
    world.apply(close(1, BOB));
    world.deliver_all();
    world.apply(say(1, Party::Visitor, 2, "again"));
    world.deliver_all();
    let until_ms = world.now_ms + 60_000;
    world.act(ADA, Act::Snooze { conversation: 2, until_ms });
    assert_eq!(world.reply(close(1, BOB)), Reply::Rejected(Rejection::NotYours));
    assert!(matches!(world.reply(close(1, ADA)), Reply::Closed { seq: Some(_) }));
    world.deliver_all();
    let events = world.events().len();
    world.now_ms += 60_000;
    world.apply(Command::Tick);
    world.deliver_all();
    assert_eq!((world.assignee(), world.events().len()), (None, events), "a closed conversation must not wake");
}

#[test]
fn reopened_conversation_goes_to_the_agent_who_reopened_it() {
    let mut world = with_conversation();
    world.apply(presence(5, true));
    world.apply(close(1, Party::Visitor));
    world.deliver_all();
    assert_eq!(world.refusal(Party::Visitor, Act::Reopen { conversation: 1 }), Rejection::NotYours);
    assert_eq!(world.refusal(BOB, Act::Reopen { conversation: 2 }), Rejection::Changed);
    assert!(matches!(world.act(BOB, Act::Reopen { conversation: 1 }).reply, Reply::Sent { .. }));
    assert_eq!(world.refusal(ADA, Act::Reopen { conversation: 1 }), Rejection::Changed);
    world.deliver_all();
    assert_eq!(world.assignee(), Some(AgentId(5)));
    assert!(matches!(world.reply(say(1, BOB, 1, "I forgot something")), Reply::Sent { .. }));
    // A late retry of the first close does not close the reopened conversation.
    let late = Command::CloseIfUnchanged { session: session(1), by: Party::Visitor, seen: 2, reason: String::new() };
    assert_eq!(world.reply(late), Reply::Closed { seq: None });
    assert_eq!(world.assignee(), Some(AgentId(5)));
}

#[test]
fn agent_can_open_the_first_conversation_if_format_version_is_at_least_3() {
    let mut world = World::single_shard();
    for command in [open(1), login(4), login(5), presence(4, true), presence(5, true)] {
        world.apply(command);
    }
    let begin = || Act::Reopen { conversation: 0 };
    assert_eq!(world.refusal(BOB, begin()), Rejection::Changed);
    world.apply(Command::SetShardVersion { version: 2 });
    assert_eq!(world.refusal(BOB, begin()), Rejection::Changed);
    world.apply(Command::SetShardVersion { version: 3 });
    assert_eq!(world.refusal(Party::Visitor, begin()), Rejection::NotYours);
    assert!(matches!(world.act(BOB, begin()).reply, Reply::Sent { seq: 1, .. }));
    assert_eq!(world.refusal(ADA, begin()), Rejection::Changed, "a conversation is already open");
    world.deliver_all();
    assert_eq!(world.assignee(), Some(AgentId(5)));
    assert!(matches!(world.reply(say(1, BOB, 1, "your parcel is here")), Reply::Sent { .. }));
    world.checkpoint_and_evict();
    world.apply(say(1, Party::Visitor, 1, "thank you"));
    world.deliver_all();
    let view = world.shard.session(&world.rows, session(1)).unwrap().unwrap();
    let open = view.open.map(|open| (open.number, open.first_seq, open.agent));
    assert_eq!((view.conversations, open), (1, Some((1, 1, Some(AgentId(5))))));
    world.apply(close(1, BOB));
    world.deliver_all();
    assert_eq!(world.refusal(BOB, begin()), Rejection::Changed, "0 is valid only before the first conversation");
    assert!(matches!(world.act(BOB, Act::Reopen { conversation: 1 }).reply, Reply::Sent { .. }));
}

#[test]
fn close_records_its_reason_and_later_notes_open_nothing() {
    let mut world = with_conversation();
    let close = |seen, reason: &str| {
        let reason = reason.to_owned();
        Command::CloseIfUnchanged { session: session(1), by: ADA, seen, reason }
    };
    assert_eq!(world.reply(close(2, "\n")), Reply::Rejected(Rejection::ActInvalid));
    assert_eq!(world.reply(close(2, &"x".repeat(257))), Reply::Rejected(Rejection::ActInvalid));
    assert_eq!(world.reply(close(2, "sold")), Reply::Closed { seq: Some(3) });
    assert!(matches!(&world.events()[2].body, EventBody::Closed { reason, .. } if reason == "sold"));
    world.act(BOB, note("well done", &[]));
    world.apply(say(1, Party::Visitor, 2, "one more thing"));
    // The visitor sent this close after the note, when no conversation was open. It arrives late, and must not close
    // the new conversation.
    let late = Command::CloseIfUnchanged { session: session(1), by: Party::Visitor, seen: 4, reason: String::new() };
    assert_eq!(world.reply(late), Reply::Closed { seq: None });
    let request = Mail::RequestAssignment { site: SITE, session: session(1), conversation: 2, request: Box::default() };
    let is_expected_request = |mail: &Mail| matches!((mail, &request), (Mail::RequestAssignment { conversation: a, .. }, Mail::RequestAssignment { conversation: b, .. }) if a == b);
    assert!(waiting_mails(&world, ONE).iter().any(is_expected_request));
}

#[test]
fn late_close_leaves_the_next_conversation_open_after_many_acts() {
    // A note comes before the first message.
    let mut world = World::single_shard();
    world.apply(open(1));
    world.apply(login(4));
    world.act(ADA, note("a regular of the shop", &[]));
    world.apply(say(1, Party::Visitor, 1, "hello"));
    let close =
        |seen| Command::CloseIfUnchanged { session: session(1), by: Party::Visitor, seen, reason: String::new() };
    assert_eq!(world.reply(close(1)), Reply::Closed { seq: None });
    // A hundred notes come after a close.
    assert_eq!(world.reply(close(2)), Reply::Closed { seq: Some(3) });
    (0..100).for_each(|_| drop(world.act(ADA, note("again", &[]))));
    world.apply(say(1, Party::Visitor, 2, "one more thing"));
    assert_eq!(world.reply(close(103)), Reply::Closed { seq: None });
    assert_eq!(world.reply(close(104)), Reply::Closed { seq: Some(105) });
}

#[test]
fn snoozed_conversation_returns_to_its_transferred_team() {
    let mut world = with_conversation();
    let rules = TeamRules { name: "two".into(), ..TeamRules::default() };
    world.apply(Command::PutTeam { site: SITE, team: TeamId(2), rules: Some(rules) });
    let seat = SeatRules { teams: vec![TeamId(2)], capacity: 3, channels: Vec::new(), skills: Vec::new() };
    world.apply(Command::PutSeat { site: SITE, agent: AgentId(5), rules: seat });
    world.apply(presence(5, true));
    let release = Command::Release { session: session(1), by: ADA, seen: u64::MAX, team: Some(TeamId(2)) };
    world.apply(release);
    world.deliver_all();
    assert_eq!(world.assignee(), Some(AgentId(5)));
    let view = world.shard.session(&world.rows, session(1)).unwrap().unwrap();
    assert_eq!(view.team, Some(TeamId(2)));
    let until_ms = world.now_ms + 60_000;
    world.act(BOB, Act::Snooze { conversation: 1, until_ms });
    world.apply(presence(5, false));
    world.deliver_all();
    world.now_ms += 60_000;
    world.apply(Command::Tick);
    world.deliver_all();
    assert_eq!(world.assignee(), None, "Ada is online, but not in that team");
    world.apply(presence(5, true));
    world.deliver_all();
    assert_eq!(world.assignee(), Some(AgentId(5)));
}

#[test]
fn offline_agent_loses_a_conversation_assigned_by_an_operator() {
    let mut world = with_conversation();
    world.apply(Command::Reassign { session: session(1), agent: AgentId(5) });
    world.deliver_all();
    assert_eq!(world.assignee(), Some(AgentId(5)));
    world.apply(Command::Tick);
    world.now_ms += crate::limits::REQUEUE_MS + 1;
    world.apply(Command::Tick);
    world.deliver_all();
    assert_eq!(world.assignee(), Some(AgentId(4)), "Bob never came online");
}

#[test]
fn system_can_ask_with_choices_and_the_visitor_can_reply() {
    let mut world = with_conversation();
    let ask = |choices: &[&str]| Act::Ask {
        text: "which?".into(),
        choices: choices.iter().map(|choice| (*choice).to_owned()).collect(),
    };
    for from in [ADA, Party::Visitor] {
        assert_eq!(world.refusal(from, ask(&["a"])), Rejection::NotYours);
    }
    let long = "x".repeat(crate::limits::CHOICE_BYTES_MAX + 1);
    for wrong in [&[][..], &["1", "2", "3", "4", "5", "6", "7"], &[" "], &["a\n"], &[long.as_str()]] {
        assert_eq!(world.refusal(Party::System, ask(wrong)), Rejection::ActInvalid, "{wrong:?}");
    }
    let Reply::Sent { seq, .. } = world.act(Party::System, ask(&["a", "b"])).reply else { panic!("not sent") };
    let answer = |reply_to| Command::Send {
        session: session(1),
        from: Party::Visitor,
        device: "d".into(),
        n: 0,
        cid: format!("answer to {reply_to}").into(),
        text: "b".into(),
        reply_to: Some(reply_to),
        attachments: Vec::new(),
    };
    assert!(matches!(world.reply(answer(seq)), Reply::Sent { .. }));
    assert_eq!(world.reply(answer(seq + 9)), Reply::Rejected(Rejection::TargetInvalid));
}
