//! Tests of notes with files, and of editing and deleting notes.

use super::attachments::{chunk, done};
use super::world::*;
use crate::{DEVICE_REFUSED_REPLY, Effect, Rejection, Reply, Turn};
use proto::ids::{AgentId, AttachmentId, ShardId};
use proto::log::command::{Command, Mail, Party};
use proto::model::action::Act;
use proto::model::channel::DEVICE;

const ADA: Party = Party::Agent(AgentId(4));
const BEN: Party = Party::Agent(AgentId(5));

fn act(from: Party, cid: &str, act: Act) -> Command {
    let site = (from != Party::Visitor).then_some(SITE);
    Command::Act { session: session(1), site, from, device: "d".into(), n: 0, cid: cid.into(), act }
}

fn edit(from: Party, text: &str) -> Command {
    act(from, text, Act::Edit { seq: 3, text: text.into() })
}

/// A closed conversation. Its third event is Ada's note.
fn with_note(version: u16, note: Command) -> World {
    let mut world = World::single_shard();
    let upload = [chunk(1, 7, ADA, 0, b"scan".into()), done(1, 7, ADA, 4)];
    let setup =
        [Command::SetShardVersion { version }, open(1), say(1, Party::Visitor, 1, "hello"), close(1, Party::System)];
    setup.into_iter().chain(upload).for_each(|command| drop(world.apply(command)));
    assert!(matches!(world.reply(note), Reply::Sent { seq: 3, .. }));
    world.checkpoint_and_evict();
    world
}

fn plain_note() -> Command {
    act(ADA, "n", Act::Note { text: "card 4111".into(), mentions: Vec::new() })
}

fn note_with_file() -> Command {
    let (device, cid, text, attachments) = ("d".into(), "n".into(), "card 4111".into(), vec![AttachmentId(7)]);
    Command::NoteWithFiles {
        session: session(1),
        site: SITE,
        from: ADA,
        device,
        cid,
        text,
        mentions: Vec::new(),
        attachments,
    }
}

/// Whether any block of events contains the text.
fn is_stored(world: &mut World, text: &str) -> bool {
    world.checkpoint_and_evict();
    let mut blocks = world.rows.map.iter().filter(|(key, _)| key[0] == b'E');
    blocks.any(|(_, block)| block.windows(text.len()).any(|part| part == text.as_bytes()))
}

fn apply_privately(world: &mut World, command: Command) {
    let effects = world.apply(command).effects;
    assert!(matches!(&effects[..], [Effect::Event { event, .. }] if event.body.is_internal()), "{effects:?}");
}

#[test]
fn editing_and_deleting_a_note_is_private_and_leaves_no_old_text_or_file() {
    for (note, files) in [(plain_note(), 1), (note_with_file(), 0)] {
        let mut world = with_note(4, note);
        world.now_ms += 3_600_000;
        apply_privately(&mut world, edit(ADA, "first"));
        assert!(!is_stored(&mut world, "4111"));
        apply_privately(&mut world, act(ADA, "e", Act::Edit { seq: 3, text: "second".into() }));
        assert!(is_stored(&mut world, "second") && world.rows.count(b'M') == 1);
        apply_privately(&mut world, act(ADA, "r", Act::Recall { seq: 3 }));
        assert!(!is_stored(&mut world, "second"));
        assert_eq!(world.rows.count(b'M'), files);
        assert!(matches!(world.reply(edit(ADA, "third")), Reply::Rejected(_)));
    }
}

fn trimmed_note(of: u64) -> Command {
    let (device, cid) = (DEVICE.into(), crate::trimmed_note_cid(of).into());
    let act = Act::Note { text: "card 4111".into(), mentions: Vec::new() };
    Command::Act { session: session(1), site: Some(SITE), from: Party::System, device, n: 0, cid, act }
}

#[test]
fn trimmed_lines_that_arrive_after_the_recall_are_not_kept() {
    let mut world = with_note(5, act(Party::Visitor, "r", Act::Recall { seq: 1 }));
    assert!(matches!(world.reply(trimmed_note(1)), Reply::Sent { .. }));
    assert!(!is_stored(&mut world, "4111"));
}

#[test]
fn recalling_an_email_clears_its_trimmed_lines_from_version_5() {
    for (version, of, is_kept) in [(5, 1, false), (5, 2, true), (4, 1, true)] {
        let mut world = with_note(version, trimmed_note(of));
        assert!(matches!(world.reply(act(Party::Visitor, "r", Act::Recall { seq: 1 })), Reply::Sent { .. }));
        assert_eq!(is_stored(&mut world, "4111"), is_kept, "version {version}, message {of}");
    }
}

#[test]
fn only_the_author_can_change_a_note_and_only_from_version_4() {
    for (version, from) in [(4, BEN), (4, Party::Visitor), (4, Party::System), (3, ADA)] {
        let mut world = with_note(version, plain_note());
        for command in [edit(from, "mine"), act(from, "r", Act::Recall { seq: 3 })] {
            assert!(matches!(world.reply(command), Reply::Rejected(_)), "{from:?}");
        }
        assert!(is_stored(&mut world, "4111"));
    }
}

#[test]
fn note_attachment_stays_private_and_is_erased_with_the_note() {
    let mut world = with_note(4, note_with_file());
    for command in [login(4), presence(4, true), say(1, Party::Visitor, 2, "again")] {
        world.apply(command);
    }
    world.deliver_all();
    let reply = super::attachments::send(1, ADA, "m", "", &[7]);
    assert_eq!(world.reply(reply), Reply::Rejected(Rejection::AttachmentInvalid));
    world.apply(close(1, ADA));
    world.apply(Command::Erase { session: session(1), upto: 99, forget: true });
    assert!(!is_stored(&mut world, "4111") && world.rows.count(b'M') == 0);
}

#[test]
fn longest_emoji_is_a_valid_reaction_from_version_4() {
    for (version, is_sent) in [(3, false), (4, true)] {
        let react = act(
            Party::Visitor,
            "k",
            Act::React { seq: 1, emoji: "👩🏽\u{200d}❤\u{fe0f}\u{200d}💋\u{200d}👨🏿".into(), on: true },
        );
        assert_eq!(matches!(with_note(version, plain_note()).reply(react), Reply::Sent { .. }), is_sent);
    }
}

#[test]
fn restore_repeats_a_recall_once_and_only_for_the_same_event() {
    let mut world = with_note(4, note_with_file());
    for (seq, text) in [(1, "hello"), (3, "4111")] {
        let sent_ms = world.shard.event(&world.rows, session(1), seq).unwrap().unwrap().ts_ms;
        // This is long after the time limit for recalls.
        let mut repeat = |sent_ms| {
            let is_recalled = world.shard.repeat_recall(&world.rows, 1 << 40, session(1), (seq, sent_ms)).unwrap();
            (is_recalled, is_stored(&mut world, text))
        };
        assert_eq!([sent_ms + 1, sent_ms, sent_ms].map(&mut repeat), [(false, true), (true, false), (false, false)]);
    }
    let is_internal = |seq| world.shard.event(&world.rows, session(1), seq).unwrap().unwrap().body.is_internal();
    assert_eq!(([4, 5].map(is_internal), world.rows.count(b'M')), ([false, true], 0));
}

#[test]
fn chat_lists_a_linked_ticket_and_leaves_the_question_to_it() {
    for (version, is_linked) in [(6, false), (7, true)] {
        let mut world = with_note(version, plain_note());
        let message = Mail::Linked { session: session(1), site: SITE, from: session(2), has_email: true };
        world.apply(Command::DeliverMail { from: ShardId(9), seq: 1, message });
        let ticket = world.shard.ticket(&world.rows, SITE, session(1)).unwrap().unwrap();
        assert_eq!((ticket.linked == [session(2)], ticket.turn), (is_linked, Turn::Theirs));
    }
}

#[test]
fn answer_in_a_side_conversation_brings_the_chat_back() {
    let mut world = with_note(7, plain_note());
    for (seq, has_email) in [(1, false), (2, true)] {
        let message = Mail::Linked { session: session(1), site: SITE, from: session(2), has_email };
        world.apply(Command::DeliverMail { from: ShardId(9), seq, message });
        let ticket = world.shard.ticket(&world.rows, SITE, session(1)).unwrap().unwrap();
        assert_eq!(ticket.turn != Turn::Theirs, has_email);
    }
}

#[test]
fn note_with_a_refused_reply_brings_the_chat_back_to_agents() {
    let note = |device: &str| Command::Act {
        session: session(1),
        site: Some(SITE),
        from: Party::System,
        device: device.into(),
        n: 0,
        cid: crate::refused_note_cid("n").into(),
        act: Act::Note { text: "Refused.\n\nWhere is my order?".into(), mentions: Vec::new() },
    };
    let is_owed = |world: &World| {
        let ticket = world.shard.ticket(&world.rows, SITE, session(1)).unwrap();
        ticket.is_some_and(|ticket| matches!(ticket.turn, Turn::Owed { .. }))
    };
    assert!(!is_owed(&with_note(5, note(DEVICE_REFUSED_REPLY))));
    assert!(!is_owed(&with_note(6, note(DEVICE))));
    let mut world = with_note(6, note(DEVICE_REFUSED_REPLY));
    assert!(is_owed(&world));
    let line = world.shard.inbox_summary(&world.rows, session(1)).unwrap().unwrap();
    assert!(line.text == "Where is my order?" && line.unread > 0, "{line:?}");
    world.apply(close(1, Party::System));
    world.apply(note(DEVICE_REFUSED_REPLY));
    assert!(!is_owed(&world), "the same email was delivered again");

    let mut without_conversation = World::single_shard();
    for command in [Command::SetShardVersion { version: 6 }, open(1), note(DEVICE_REFUSED_REPLY)] {
        without_conversation.apply(command);
    }
    assert!(is_owed(&without_conversation));
}
