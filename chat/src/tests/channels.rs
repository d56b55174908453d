//! Tests of sessions on a messaging platform such as WhatsApp: inbound messages, and the queue of outgoing ones.

use super::world::*;
use crate::limits::{CHANNEL_QUEUE_MAX, EDIT_WINDOW_MS};
use crate::session::channels::channel::ChannelRow;
use crate::session::channels::thread::{EmailLink, ThreadRow};
use crate::state::keys;
use crate::state::rows::TimerRow;
use crate::{ChannelTask, HistoryRange, Rejection, Reply, Shard, admission};
use proptest::prelude::*;
use proto::codec::encode;
use proto::ids::{SessionId, SiteId, VisitorId};
use proto::log::command::{Command, EventBody, Party};
use proto::model::action::Act;
use proto::model::channel::{
    ChannelChange, ChannelLink, DEVICE, DEVICE_LEFT_OUT, DEVICE_WITHOUT_BOTS, DeliveryState, Download, FailedSend,
    FailureReason, QueuedSend, RATING_CHOICES, ReplyAddress,
};
use proto::model::desk::Channel;
use proto::model::thread::{EmailThread, Filtered};

fn change(id: u128, change: ChannelChange) -> Command {
    Command::Channel { session: session(id), site: SITE, account: "shop".into(), change: Box::new(change) }
}

fn link(id: u128) -> Command {
    let to = ReplyAddress { address: "o1".into(), thread: String::new(), is_verified: true };
    change(id, ChannelChange::Open { visitor: VisitorId(id), channel: Channel(4), to, facts: Vec::new() })
}

fn from_platform(from: Party, cid: &str, text: &str) -> Command {
    let (device, cid, text) = (DEVICE.into(), cid.into(), text.into());
    Command::Send { session: session(1), from, device, n: 0, cid, text, reply_to: None, attachments: Vec::new() }
}

fn failed(id: u128, seq: u64, attempt: u32) -> Command {
    change(id, ChannelChange::Failed { seq, attempt, reason: FailureReason::Unreachable, detail: "blocked".into() })
}

fn download() -> Download {
    Download { cid: "c".into(), id: "m1".into(), name: "a.png".into(), since_ms: 300 }
}

/// Session 1 is linked. The visitor's message has seq 1, and a reply with seq 2 is queued.
fn world() -> World {
    let mut world = World::single_shard();
    let messages = [from_platform(Party::Visitor, "m1", "hi"), send_with_cid(1, Party::System, "r1", "hello")];
    for command in [Command::SetShardVersion { version: 4 }, Command::Tick, link(1)].into_iter().chain(messages) {
        assert!(!matches!(world.reply(command), Reply::Rejected(_)));
    }
    world
}

fn link_of(world: &World) -> Option<ChannelLink> {
    world.shard.channel_work(&world.rows, session(1)).unwrap().map(|work| work.link)
}

fn accept(world: &World, completes: u32, choices: &[&str]) -> Command {
    let (queued_send, choices) =
        (link_of(world).unwrap().queue[0], choices.iter().map(|one| (*one).to_owned()).collect());
    change(1, ChannelChange::Sent { queued_send, completes, platform_id: Some("p".into()), choices })
}

fn bodies(world: &World) -> Vec<EventBody> {
    let page = world.shard.history(&world.rows, session(1), HistoryRange::After(0), 1_000, usize::MAX).unwrap();
    page.unwrap().events.iter().map(|event| event.body.clone()).collect()
}

fn states(world: &World) -> Vec<(u64, DeliveryState)> {
    let state = |body| if let EventBody::Delivery(one) = body { Some((one.of, one.state)) } else { None };
    bodies(world).into_iter().filter_map(state).collect()
}

#[test]
fn send_queue_survives_a_restart_and_duplicates_use_no_quota() {
    let mut world = world();
    world.checkpoint();
    world.shard = Shard::open(ONE, 1, &world.rows).unwrap();
    world.apply(Command::Tick);
    assert_eq!(world.shard.channel_tasks(), [(session(1), ChannelTask::Send)]);
    for completes in [0, 1] {
        let sent = accept(&world, completes, &[]);
        assert_eq!([world.reply(sent.clone()), world.reply(sent)], [Reply::Done, Reply::Done]);
    }
    assert_eq!((states(&world), link_of(&world).unwrap().quota_used), (vec![(2, DeliveryState::Sent)], 2));
    assert_eq!(world.shard.channel_tasks(), []);
    world.apply(from_platform(Party::Visitor, "m1", "hi"));
    assert_eq!(link_of(&world).unwrap().quota_used, 2, "a duplicate does not reset the quota");
    world.apply(from_platform(Party::Visitor, "m2", "more"));
    assert_eq!(link_of(&world).unwrap().quota_used, 0);
}

#[test]
fn notes_and_replies_written_on_the_platform_are_not_queued() {
    let mut world = world();
    let (act, from) = (Act::Note { text: "secret".into(), mentions: Vec::new() }, Party::System);
    world.apply(Command::Act {
        session: session(1),
        site: Some(SITE),
        from,
        device: "d".into(),
        n: 1,
        cid: "n".into(),
        act,
    });
    world.apply(from_platform(Party::System, "e1", "from the phone"));
    assert_eq!((bodies(&world).len(), link_of(&world).unwrap().queue.len()), (4, 1));
}

#[test]
fn repeated_failure_report_counts_once_and_does_not_affect_a_resend() {
    use DeliveryState::{Failed, Queued, Sent};
    let mut world = world();
    let resend = change(1, ChannelChange::Resend { seq: 2 });
    assert_eq!(world.reply(resend.clone()), Reply::Rejected(Rejection::TargetInvalid));
    for command in [accept(&world, 1, &[]), failed(1, 2, 0), failed(1, 2, 0), resend.clone(), resend, failed(1, 2, 0)] {
        assert_eq!(world.reply(command), Reply::Done);
    }
    for command in [accept(&world, 1, &[]), failed(1, 2, 0), failed(1, 2, 1)] {
        world.apply(command);
    }
    assert_eq!(states(&world), [Sent, Failed, Queued, Sent, Failed].map(|state| (2, state)));
}

#[test]
fn edit_from_a_platform_is_accepted_after_the_edit_window() {
    let mut world = world();
    world.now_ms += 2 * EDIT_WINDOW_MS;
    let edit = |target: &str| {
        change(1, ChannelChange::Amend { target: target.into(), cid: "e".into(), text: Some("hey".into()) })
    };
    assert_eq!(world.reply(edit("unknown")), Reply::Rejected(Rejection::TargetInvalid));
    assert!(matches!(world.reply(edit("m1")), Reply::Sent { seq: 3, dup: false, .. }));
    assert!(matches!(bodies(&world)[2], EventBody::Act { act: Act::Edit { seq: 1, .. }, .. }));
}

#[test]
fn numeric_reply_selects_a_choice_only_right_after_the_question() {
    let mut world = world();
    world.apply(accept(&world, 1, &["Refund", "Shipping"]));
    for cid in ["m2", "m3"] {
        world.apply(from_platform(Party::Visitor, cid, " 2"));
    }
    let text = |body| if let EventBody::Message { text, .. } = body { Some(text.to_string()) } else { None };
    assert_eq!(bodies(&world).into_iter().filter_map(text).collect::<Vec<_>>(), ["hi", "hello", "Shipping", " 2"]);
}

#[test]
fn channel_account_can_access_only_its_own_sessions() {
    let mut world = world();
    world.apply(open(2));
    assert_eq!(world.reply(link(2)), Reply::Rejected(Rejection::NotYours));
    for (site, account) in [(SiteId(2), "shop"), (SITE, "other")] {
        let change = Box::new(ChannelChange::Receipt { seq: 2, is_read: true });
        let receipt = Command::Channel { session: session(1), site, account: account.into(), change };
        assert_eq!(world.reply(receipt), Reply::Rejected(Rejection::UnknownSession));
    }
}

#[test]
fn new_message_is_marked_as_failed_when_the_send_queue_is_full() {
    let mut world = world();
    for number in 0..CHANNEL_QUEUE_MAX {
        world.apply(send_with_cid(1, Party::System, &number.to_string(), "more"));
    }
    assert_eq!(link_of(&world).unwrap().queue.len(), CHANNEL_QUEUE_MAX);
    assert_eq!(states(&world), [(CHANNEL_QUEUE_MAX as u64 + 2, DeliveryState::Failed)]);
}

#[test]
fn erasure_removes_the_channel_link_and_pending_sends_and_downloads() {
    let mut world = world();
    world.apply(change(1, ChannelChange::QueueDownload(download())));
    assert_eq!(world.shard.channel_tasks().len(), 2);
    world.checkpoint_and_evict();
    world.apply(close(1, Party::System));
    world.apply(Command::Erase { session: session(1), upto: 9, forget: true });
    world.checkpoint_and_evict();
    assert_eq!((link_of(&world), world.shard.channel_tasks(), world.rows.count(b'm')), (None, vec![], 0));
}

#[test]
fn ids_of_stored_and_rejected_messages_are_recognized_after_erasure() {
    let mut world = world();
    let (device, cid) = (DEVICE_LEFT_OUT.into(), "m2".into());
    world.apply(Command::RejectSend { session: session(1), from: Party::Visitor, device, n: 0, cid });
    let state = |world: &World, cid: &str| world.shard.inbound_state(&world.rows, session(1), cid).unwrap();
    let erased = |world: &World| ["m1", "m2", "m3"].map(|cid| state(world, cid).is_erased);
    assert_eq!((state(&world, "m1").earlier, erased(&world)), (Some((DEVICE.to_owned(), 1)), [false; 3]));
    world.apply(close(1, Party::System));
    world.apply(Command::Erase { session: session(1), upto: 9, forget: true });
    world.checkpoint_and_evict();
    assert_eq!(erased(&world), [true, true, false]);
}

#[test]
fn pending_download_or_delayed_message_counts_as_erased_after_erasure() {
    for queued in [download(), Download { cid: Download::held_cid("c"), ..download() }] {
        let mut world = world();
        let held = usize::from(queued.is_held());
        world.apply(change(1, ChannelChange::QueueDownload(queued)));
        assert_eq!(world.shard.inbound_state(&world.rows, session(1), "other").unwrap().held, held);
        let (device, cid) = (admission::DEVICE_QUEUED.into(), "c".into());
        world.apply(Command::RejectSend { session: session(1), from: Party::Visitor, device, n: 0, cid });
        let is_erased = |world: &World| world.shard.inbound_state(&world.rows, session(1), "c").unwrap().is_erased;
        assert!(!is_erased(&world));
        world.apply(close(1, Party::System));
        world.apply(Command::Erase { session: session(1), upto: 9, forget: true });
        world.apply(link(1));
        assert!(is_erased(&world) && link_of(&world).is_none_or(|link| link.downloads.is_empty()));
    }
}

#[test]
fn command_that_queues_a_download_or_delayed_message_also_remembers_it() {
    let held = || Download { cid: Download::held_cid(&"c".repeat(64)), ..download() };
    let file = || Download { cid: "c".repeat(64), ..download() };
    for (version, queued, is_remembered) in
        [(5, file(), true), (5, held(), true), (4, held(), true), (4, file(), false)]
    {
        let mut world = world();
        world.apply(Command::SetShardVersion { version });
        assert_eq!(world.reply(change(1, ChannelChange::QueueDownload(queued))), Reply::Done);
        let state = |world: &World| world.shard.inbound_state(&world.rows, session(1), &"c".repeat(64)).unwrap();
        assert!(!state(&world).is_erased);
        world.apply(close(1, Party::System));
        world.apply(Command::Erase { session: session(1), upto: 9, forget: true });
        world.checkpoint_and_evict();
        assert_eq!(state(&world).is_erased, is_remembered, "version {version}");
    }
}

#[test]
fn note_or_download_that_finishes_after_erasure_is_refused_from_version_5() {
    for version in [4, 5] {
        let mut world = world();
        world.apply(Command::SetShardVersion { version });
        world.apply(close(1, Party::System));
        world.apply(Command::Erase { session: session(1), upto: 9, forget: true });
        let (from, device, cid, text) = (Party::Visitor, DEVICE_WITHOUT_BOTS.into(), "c".into(), "a.png".into());
        let late = Command::Send {
            session: session(1),
            from,
            device,
            n: 0,
            cid,
            text,
            reply_to: None,
            attachments: Vec::new(),
        };
        let act = Act::Note { text: "Left out".into(), mentions: Vec::new() };
        let (from, device) = (Party::System, DEVICE.into());
        let note = Command::Act { session: session(1), site: None, from, device, n: 0, cid: "n".into(), act };
        for command in [note, late] {
            assert_eq!(world.reply(command) == Reply::Rejected(Rejection::UnknownSession), version == 5);
        }
    }
}

#[test]
fn message_filters_can_rewrite_or_reject_an_edit_from_a_platform() {
    let edit = |text: Option<&str>| {
        change(1, ChannelChange::Amend { target: "m1".into(), cid: "e1".into(), text: text.map(str::to_owned) })
    };
    assert_eq!(admission::with_text(edit(Some("4111")), "****"), Some(edit(Some("****"))));
    assert_eq!(admission::Message::of(&edit(None)), None);

    let (mut world, command) = (world(), edit(Some("4111")));
    let message = admission::Message::of(&command).unwrap();
    world.apply(message.rejection(session(1)));
    assert_eq!(world.reply(command), Reply::Rejected(Rejection::Blocked));
}

/// This session has no visitor token, so it can be linked to a platform.
pub(super) const LINKED: u128 = 7;

/// Generates random channel commands for the checkpoint tests.
pub(super) fn commands() -> impl Strategy<Value = Command> {
    let party = prop_oneof![Just(Party::Visitor), Just(Party::System)];
    prop_oneof![
        Just(link(LINKED)),
        (party, 0..9_u8).prop_map(|(from, cid)| send_with_cid(LINKED, from, &cid.to_string(), "hi")),
        (0..5_u64, 0..2_u32).prop_map(|(seq, attempt)| failed(LINKED, seq, attempt)),
        (0..5_u64).prop_map(|seq| change(LINKED, ChannelChange::Resend { seq })),
        Just(change(LINKED, ChannelChange::QueueDownload(download()))),
    ]
}

pub(super) fn golden_lines() -> Vec<(&'static str, Vec<u8>)> {
    let link = ChannelLink {
        account: "shop".into(),
        to: ReplyAddress { address: "o1".into(), thread: "t".into(), is_verified: true },
        inbound_ms: 1_763_700_000_000,
        quota_used: 4,
        choices: vec!["Yes".into()],
        queue: vec![QueuedSend { seq: 5, attempt: 1, parts_sent: 2, since_ms: 300 }],
        failures: vec![FailedSend { seq: 5, attempt: 0, is_resent: true }],
        downloads: vec![download()],
    };
    vec![
        ("channel key", keys::channel(SessionId(300))),
        ("channel", encode(&ChannelRow { link })),
        ("due channel", encode(&TimerRow::Channel { has_sends: true, has_downloads: false })),
    ]
}

pub(super) fn thread_line() -> (&'static str, Vec<u8>) {
    let (code, reason, original) = ("automatic".into(), "why".into(), vec![proto::ids::AttachmentId(5)]);
    let filtered = Filtered {
        at_ms: 300,
        code,
        reason,
        seq: 1,
        original,
        original_bytes: 9,
        was_dropped: true,
        allows_download: false,
    };
    let (mailbox, participants, cc) = ("s@a.org".into(), vec!["m@a.org".into()], vec!["n@a.org".into()]);
    let thread = EmailThread {
        mailbox,
        parent: Some(SessionId(300)),
        participants,
        cc,
        pins: vec![7],
        filtered: Some(filtered),
    };
    let email = EmailLink { thread: Some(thread), is_always_allowed: true, ..EmailLink::default() };
    ("thread", encode(&ThreadRow { link: ChannelLink::default(), email }))
}

#[test]
fn reply_window_is_backdated_only_if_no_other_message_has_arrived() {
    let mut world = world();
    world.reply(Command::SetShardVersion { version: 5 });
    let started_ms = link_of(&world).unwrap().inbound_ms;
    let backdate = |cid: &str| change(1, ChannelChange::Backdate { after: 0, cids: vec![cid.into()], inbound_ms: 0 });
    assert!(started_ms > 0);
    assert_eq!(world.reply(backdate("other")), Reply::Done);
    assert_eq!(link_of(&world).unwrap().inbound_ms, started_ms);
    assert_eq!(world.reply(backdate("m1")), Reply::Done);
    assert_eq!(link_of(&world).unwrap().inbound_ms, 0);
}

#[test]
fn invalid_quote_is_removed_from_an_inbound_message() {
    let mut world = world();
    world.reply(Command::SetShardVersion { version: 5 });
    for (cid, quoted, expected) in [("m2", 2, Some(2)), ("m3", 900, None)] {
        let mut send = from_platform(Party::Visitor, cid, "this one");
        if let Command::Send { reply_to, .. } = &mut send {
            *reply_to = Some(quoted);
        }
        assert!(matches!(world.reply(send), Reply::Sent { dup: false, .. }));
        let quote = |body| if let EventBody::Message { reply_to, .. } = body { Some(reply_to) } else { None };
        assert_eq!(bodies(&world).into_iter().rev().find_map(quote), Some(expected));
    }
}

/// Closes the conversation in this format version. From version 5 on, that queues a rating request, which the platform
/// delivers with `choices`.
fn closed_world(version: u16, choices: &[&str]) -> World {
    let mut world = world();
    world.apply(Command::SetShardVersion { version });
    world.apply(accept(&world, 1, &[]));
    world.apply(close(1, Party::System));
    assert_eq!(link_of(&world).unwrap().queue.len(), usize::from(version >= 5));
    if version >= 5 {
        world.apply(accept(&world, 1, choices));
    }
    world
}

/// Sends these texts as the visitor, and returns how each one is stored.
fn answers(mut world: World, texts: &[&str]) -> Vec<String> {
    let before = bodies(&world).len();
    for (number, text) in texts.iter().enumerate() {
        let send = from_platform(Party::Visitor, &format!("a{number}"), text);
        world.apply(send.clone());
        world.apply(send);
    }
    let describe = |body| match body {
        EventBody::Act { act: Act::Rate { score, .. }, .. } => Some(format!("rated {score}")),
        EventBody::Message { text, .. } => Some(text.as_str().to_owned()),
        _ => None,
    };
    bodies(&world).into_iter().skip(before).filter_map(describe).collect()
}

#[test]
fn message_counts_as_a_rating_only_after_a_rating_request() {
    let asked = || closed_world(5, &RATING_CHOICES);
    assert_eq!(answers(asked(), &["4", "★★☆☆☆", "5", "★★★★★"]), ["rated 4", "rated 2", "5", "★★★★★"]);
    assert_eq!(answers(asked(), &["6", "1"]), ["6", "1"]);
    assert_eq!(answers(closed_world(5, &[]), &["★★★★★"]), ["★★★★★"]);
    assert_eq!(answers(closed_world(4, &[]), &["4"]), ["4"]);
}
