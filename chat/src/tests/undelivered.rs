//! Tests how a failed message brings its conversation back to an agent.

use super::world::*;
use crate::Reply;
use proto::ids::{AgentId, VisitorId};
use proto::log::command::{Command, Party};
use proto::model::channel::{ChannelChange, FailureReason, ReplyAddress};
use proto::model::desk::Channel;
use proto::model::ticket::TicketChange;

const ANN: Party = Party::Agent(AgentId(4));

fn run(world: &mut World, command: Command) -> Reply {
    let reply = world.reply(command);
    assert!(!matches!(reply, Reply::Rejected(_)), "{reply:?}");
    world.deliver_all();
    world.checkpoint_and_evict();
    reply
}

fn change(change: ChannelChange) -> Command {
    Command::Channel { session: session(1), site: SITE, account: "shop".into(), change: Box::new(change) }
}

fn failed(seq: u64) -> Command {
    change(ChannelChange::Failed { seq, attempt: 0, reason: FailureReason::Unreachable, detail: "blocked".into() })
}

fn mark(change: TicketChange) -> Command {
    Command::Ticket { session: session(1), site: SITE, by: ANN, open: Some(1), change }
}

/// Ann has Mia's conversation, in which `author` has replied. Returns the reply's seq.
fn answered(version: u16, author: Party) -> (World, u64) {
    let mut world = World::single_shard();
    let to = ReplyAddress { address: "o1".into(), thread: String::new(), is_verified: true };
    let facts = vec![("name".into(), "Mia".into())];
    let link = change(ChannelChange::Open { visitor: VisitorId(1), channel: Channel(4), to, facts });
    for command in [Command::SetShardVersion { version }, Command::Tick, login(4), presence(4, true), link] {
        run(&mut world, command);
    }
    run(&mut world, say(1, Party::Visitor, 1, "hi"));
    let Reply::Sent { seq, .. } = run(&mut world, say(1, author, 1, "hello")) else { panic!("not sent") };
    (world, seq)
}

/// Returns whether Ann has the conversation, and the recipient that is marked as undelivered.
fn state(world: &World) -> (bool, Option<String>) {
    let has_it = world.shard.with_session(&world.rows, session(1), |one| one.check_write_access(ANN).is_none());
    let ticket = world.shard.ticket(&world.rows, SITE, session(1)).unwrap().unwrap();
    assert_eq!(ticket.conversation, 1);
    (has_it.unwrap().unwrap(), ticket.undelivered)
}

#[test]
fn failed_reply_reopens_or_wakes_its_conversation_once() {
    for leave in [close(1, ANN), mark(TicketChange::Wait { seen: u64::MAX })] {
        let (mut world, seq) = answered(5, ANN);
        run(&mut world, leave);
        assert_eq!(state(&world), (false, None));
        run(&mut world, failed(seq));
        assert_eq!(state(&world), (true, Some("Mia".into())));
        run(&mut world, close(1, ANN));
        run(&mut world, failed(seq));
        assert_eq!(state(&world), (false, Some("Mia".into())));
    }
}

#[test]
fn bounce_names_its_recipient_until_the_agent_resends_or_writes() {
    for is_resent in [true, false] {
        let (mut world, seq) = answered(5, ANN);
        let (recipients, detail) = ("noa@work.example".into(), "550".into());
        run(&mut world, change(ChannelChange::Bounced { seq, attempt: 0, recipients, detail }));
        assert_eq!(state(&world), (true, Some("noa@work.example".into())));
        run(&mut world, if is_resent { change(ChannelChange::Resend { seq }) } else { say(1, ANN, 2, "again") });
        assert_eq!(state(&world), (true, None));
    }
}

#[test]
fn failure_does_not_reopen_for_system_messages_spam_or_version_4() {
    let spam = mark(TicketChange::Spam(true));
    for (version, author, leave) in [(5, Party::System, close(1, ANN)), (5, ANN, spam), (4, ANN, close(1, ANN))] {
        let (mut world, seq) = answered(version, author);
        run(&mut world, leave);
        run(&mut world, failed(seq));
        assert_eq!(state(&world), (false, None));
    }
}

#[test]
fn answer_to_a_copied_template_goes_to_its_agent_and_stays_owed() {
    let mut world = World::single_shard();
    let to = ReplyAddress { address: "BR.1".into(), thread: String::new(), is_verified: true };
    let link = change(ChannelChange::Open { visitor: VisitorId(1), channel: Channel(4), to, facts: Vec::new() });
    let copied = || change(ChannelChange::TemplateCopied { seq: 1, agent: AgentId(4) });
    let agents = [login(3), presence(3, true), login(4), presence(4, true)];
    let start = [Command::SetShardVersion { version: 6 }, Command::Tick, link];
    for command in start.into_iter().chain(agents).chain([copied(), say(1, Party::Visitor, 1, "yes"), copied()]) {
        run(&mut world, command);
    }
    assert_eq!(state(&world), (true, None));
    let turn = world.shard.with_session(&world.rows, session(1), |one| one.turn()).unwrap();
    assert!(matches!(turn, Some(crate::Turn::Owed { .. })), "{turn:?}");
}
