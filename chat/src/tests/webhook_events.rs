//! Tests of the events that only webhooks get: that a conversation began, and that a visitor missed replies.

use super::bots::{answer, ask};
use super::directory::thread;
use super::world::*;
use crate::Reply;
use proto::ids::{AgentId, VisitorId};
use proto::log::command::{Command, Party};
use proto::model::action::Act;
use proto::model::channel::{ChannelChange, ReplyAddress};
use proto::model::desk::Channel;

const ANN: Party = Party::Agent(AgentId(4));

/// Ann is online, and the sessions 1 and 2 exist.
fn site() -> World {
    let mut world = World::single_shard();
    for command in [Command::SetShardVersion { version: 6 }, login(4), presence(4, true), open(1), open(2)] {
        run(&mut world, command);
    }
    world
}

/// Returns the seq of the event that the command sent, or 0.
fn run(world: &mut World, command: Command) -> u64 {
    let reply = world.reply(command);
    world.deliver_all();
    match reply {
        Reply::Rejected(rejection) => panic!("{rejection:?}"),
        Reply::Sent { seq, .. } => seq,
        _ => 0,
    }
}

fn write(world: &mut World, id: u128, from: Party) -> u64 {
    let cid = world.now_ms.to_string();
    run(world, send_with_cid(id, from, &cid, "hello"))
}

fn act(world: &mut World, id: u128, act: Act) -> u64 {
    let cid = world.now_ms.to_string().into();
    run(world, Command::Act { session: session(id), site: Some(SITE), from: ANN, device: "d".into(), n: 0, cid, act })
}

/// The seqs of the events that began a conversation.
fn beginnings(world: &World, id: u128) -> Vec<u64> {
    let (_, events) = world.shard.events_between(&world.rows, session(id), (1, u64::MAX), 100).unwrap().unwrap();
    let first = events.iter().filter(|event| world.shard.began_conversation(&world.rows, session(id), event).unwrap());
    first.map(|event| event.seq).collect()
}

/// The newest unread reply of session 1, and the number of unread replies.
fn unread(world: &World, seq: u64) -> Option<(u64, u64)> {
    let found = world.shard.unread_replies(&world.rows, session(1), seq).unwrap();
    found.map(|unread| (unread.newest.seq, unread.count))
}

#[test]
fn each_chat_begins_once_however_late_it_is_read() {
    let mut world = site();
    write(&mut world, 1, Party::System);
    let first = write(&mut world, 1, Party::Visitor);
    write(&mut world, 1, Party::Visitor);
    assert_eq!(beginnings(&world, 1), [first]);
    run(&mut world, close(1, ANN));
    act(&mut world, 1, Act::Reopen { conversation: 1 });
    write(&mut world, 1, Party::Visitor);
    run(&mut world, close(1, ANN));
    let second = write(&mut world, 1, Party::Visitor);
    write(&mut world, 1, Party::Visitor);
    assert_eq!(beginnings(&world, 1), [first, second]);

    run(&mut world, close(1, ANN));
    run(&mut world, Command::Erase { session: session(1), upto: u64::MAX, forget: false });
    let third = write(&mut world, 1, Party::Visitor);
    assert_eq!(beginnings(&world, 1), [third]);
}

#[test]
fn agent_begins_a_visitors_first_conversation() {
    let mut world = site();
    let first = act(&mut world, 1, Act::Reopen { conversation: 0 });
    write(&mut world, 1, Party::Visitor);
    assert_eq!(beginnings(&world, 1), [first]);
}

#[test]
fn email_that_reopens_its_ticket_begins_nothing() {
    let mut world = site();
    run(&mut world, thread(3));
    let first = write(&mut world, 3, Party::Visitor);
    run(&mut world, close(3, Party::System));
    write(&mut world, 3, Party::Visitor);
    assert_eq!(beginnings(&world, 3), [first]);
}

#[test]
fn chat_does_not_begin_again_after_its_visitor_signs_in() {
    let mut world = site();
    run(&mut world, presence(4, false));
    let first = write(&mut world, 1, Party::Visitor);
    run(&mut world, Command::Merge { session: session(1), token: [7; 32], into: session(2) });
    write(&mut world, 2, Party::Visitor);
    assert_eq!(beginnings(&world, 1), [first]);
    assert!(beginnings(&world, 2).is_empty());
}

#[test]
fn only_the_newest_reply_reports_the_unread_ones() {
    let mut world = site();
    write(&mut world, 1, Party::Visitor);
    let [first, second, third] = [ANN; 3].map(|from| write(&mut world, 1, from));
    act(&mut world, 1, Act::Note { text: "private".into(), mentions: Vec::new() });
    assert_eq!([first, second, third].map(|seq| unread(&world, seq)), [None, None, Some((third, 3))]);
    act(&mut world, 1, Act::Recall { seq: third });
    assert_eq!(unread(&world, third), Some((second, 2)));
    for (read, expected) in [(first, Some((second, 1))), (second, None)] {
        run(&mut world, Command::Cursor { session: session(1), party: Party::Visitor, received: third, read });
        assert_eq!(unread(&world, third), expected);
    }
}

#[test]
fn bots_reply_is_unread_until_the_visitor_answers() {
    let mut world = site();
    let question = run(&mut world, ask(1, "q"));
    run(&mut world, answer(1, question));
    let (_, events) = world.shard.events_between(&world.rows, session(1), (1, u64::MAX), 100).unwrap().unwrap();
    let reply = events.iter().find(|event| crate::is_reply(&event.body)).unwrap().seq;
    assert_eq!(unread(&world, reply), Some((reply, 1)));
    write(&mut world, 1, Party::Visitor);
    assert_eq!(unread(&world, reply), None);
}

#[test]
fn reply_on_a_messaging_channel_is_never_unread() {
    let mut world = site();
    let to = ReplyAddress { address: "o1".into(), thread: String::new(), is_verified: true };
    let change = Box::new(ChannelChange::Open { visitor: VisitorId(3), channel: Channel(4), to, facts: Vec::new() });
    run(&mut world, Command::Channel { session: session(3), site: SITE, account: "shop".into(), change });
    write(&mut world, 3, Party::Visitor);
    let reply = write(&mut world, 3, ANN);
    assert_eq!(world.shard.unread_replies(&world.rows, session(3), reply).unwrap(), None);
}
