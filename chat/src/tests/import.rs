//! Tests that an import stores history once and sends no notifications.

use super::reports_sla::{clock, set_sla};
use super::world::*;
use crate::directory::store::{DirectoryRow, Reader, Section};
use crate::session::log::message::{SendContent, Sender};
use crate::state::kinds::Kind;
use crate::{NumberKey, Rejection, Reply};
use proto::client::SlaTarget;
use proto::ids::{AgentId, AttachmentId, VisitorId};
use proto::log::command::{Command, Party, SecretBytes};
use proto::model::action::Act;
use proto::model::attachment::Variant;
use proto::model::desk::{About, Channel};
use proto::model::directory::DirectoryChange;
use proto::model::experiment::{Assignment, Opening};
use proto::model::import::{ImportChange, ImportEnd, ImportLink, ImportMailbox, ImportMessage, ImportPart};
use proto::model::ownership::{OwnershipChange, OwnershipRules};
use proto::model::thread::{EmailAddress, EmailHeaders, Verification};
use proto::model::ticket::Priority;

pub(super) fn world() -> World {
    let mut world = World::single_shard();
    world.apply(Command::SetShardVersion { version: 5 });
    world.apply(Command::Tick);
    world
}

/// A part with a message at each of these times.
pub(super) fn part(times: &[u64], is_last: bool) -> ImportPart {
    let message = |at_ms: &u64| ImportMessage {
        cid: format!("m{at_ms}"),
        at_ms: *at_ms,
        from: Party::Visitor,
        is_note: false,
        text: "hi".into(),
        attachments: Vec::new(),
        headers: None,
    };
    let end = is_last.then(|| ImportEnd { source: "crm".into(), labels: vec!["vip".into()], ..ImportEnd::default() });
    ImportPart {
        visitor: VisitorId(1),
        about: About::default(),
        uploader: Party::System,
        messages: times.iter().map(message).collect(),
        mailbox: None,
        end,
    }
}

pub(super) fn import(part: ImportPart) -> Command {
    Command::Import { session: session(1), site: SITE, change: Box::new(ImportChange::Part(Box::new(part))) }
}

/// The times of the events that search finds.
fn indexed(world: &World) -> Vec<u64> {
    let page = world.shard.feed_with_imports(&world.rows, 0, 100).unwrap();
    page.events.into_iter().map(|found| found.event.unwrap().ts_ms).collect()
}

fn reopen() -> Command {
    let (from, act) = (Party::Agent(AgentId(4)), Act::Reopen { conversation: 1 });
    Command::Act { session: session(1), site: Some(SITE), from, device: "d".into(), n: 1, cid: "c".into(), act }
}

#[test]
fn repeated_parts_are_stored_once_and_only_search_reads_them() {
    let mut world = world();
    for one in
        [part(&[], false), part(&[10, 20], false), part(&[10, 20, 30], true), part(&[10], false), part(&[30], true)]
    {
        let outcome = world.apply(import(one));
        assert_eq!((outcome.reply, outcome.effects), (Reply::Done, Vec::new()));
        world.checkpoint_and_evict();
    }
    assert_eq!(indexed(&world), [10, 20, 30, 30]);
    let page = world.shard.feed(&world.rows, SITE, 0, 100, usize::MAX).unwrap();
    assert_eq!((page.items.len(), page.next), (0, page.head));
    assert_eq!(world.shard.feed_for_all_sites(&world.rows, 0, 100).unwrap().events, []);
    let line = world.shard.inbox_summary(&world.rows, session(1)).unwrap().unwrap();
    assert_eq!((line.at_ms, line.labels), (30, vec!["vip".to_owned()]));
    assert_eq!(world.reply(reopen()), Reply::Rejected(Rejection::ConversationClosed), "a reply would reach nobody");
}

#[test]
fn decreasing_and_future_times_are_refused() {
    let mut world = world();
    assert_eq!(world.reply(import(part(&[20], false))), Reply::Done);
    for times in [&[10][..], &[40, 30], &[30, u64::MAX]] {
        assert_eq!(world.reply(import(part(times, true))), Reply::Rejected(Rejection::TooLate));
    }
    assert_eq!(indexed(&world), [20]);
}

#[test]
fn import_into_a_continued_or_erased_conversation_is_refused() {
    let mut world = world();
    world.apply(import(part(&[10], true)));
    world.apply(say(1, Party::System, 1, "live"));
    assert_eq!(world.reply(import(part(&[10], true))), Reply::Done);
    assert_eq!(world.reply(import(part(&[10, 20], true))), Reply::Rejected(Rejection::Changed));
    world.apply(Command::Erase { session: session(1), upto: 3, forget: true });
    assert_eq!(world.reply(import(part(&[10], true))), Reply::Rejected(Rejection::UnknownSession));
}

#[test]
fn second_run_adds_newer_messages_after_retention_has_trimmed_the_conversation() {
    let mut world = world();
    world.apply(Command::SetShardVersion { version: 6 });
    world.apply(import(part(&[10, 20], true)));
    world.apply(Command::Erase { session: session(1), upto: 1, forget: false });
    let head = |world: &World| world.shard.session(&world.rows, session(1)).unwrap().unwrap().head;
    let trimmed = head(&world);
    assert_eq!((world.reply(import(part(&[10, 20], true))), head(&world)), (Reply::Done, trimmed));
    assert_eq!(world.reply(import(part(&[10, 20, 30], true))), Reply::Done);
    assert_eq!(head(&world), trimmed + 2, "one message and the close");
    world.apply(Command::Erase { session: session(1), upto: u64::MAX, forget: true });
    assert_eq!(world.reply(import(part(&[10, 20, 30, 40], true))), Reply::Rejected(Rejection::UnknownSession));
}

#[test]
fn erased_customer_is_not_imported_again() {
    let mut world = world();
    let details = vec![("email".to_owned(), "mia@home.example".to_owned())];
    let change = Box::new(ImportChange::Customer { visitor: VisitorId(2), details, is_verified: true });
    let customer = Command::Import { session: session(2), site: SITE, change };
    assert_eq!([world.reply(customer.clone()), world.reply(customer.clone())], [Reply::Done, Reply::Done]);
    assert_eq!(world.shard.feed_head(), 0);
    world.apply(Command::Erase { session: session(2), upto: 1, forget: true });
    world.checkpoint_and_evict();
    assert_eq!(world.reply(customer), Reply::Rejected(Rejection::UnknownSession));
    let changes = world.shard.begin_checkpoint();
    assert!(!world.shard.erased_prefixes(true).is_empty(), "the refused command must leave the log");
    world.rows.write(changes);
    world.shard.end_checkpoint(true);
}

fn email_thread() -> ImportPart {
    let mut thread = part(&[10, 20], true);
    thread.messages[1].from = Party::System;
    thread.about.channel = Channel::EMAIL;
    thread.mailbox = Some(ImportMailbox {
        account: "help".into(),
        address: "help@shop.example".into(),
        contact: "mia@home.example".into(),
        parent: None,
        thread: "Parcel".into(),
        pins: vec![5],
        aliases: vec!["mia@work.example".into()],
    });
    thread
}

#[test]
fn imported_thread_has_the_participants_of_a_live_one() {
    let (mut world, mut thread) =
        (world(), ImportPart { messages: part(&[1, 2, 3, 4], true).messages, ..email_thread() });
    let list = |address: &str| vec![EmailAddress { address: address.into(), name: String::new() }];
    for (message, cc) in thread.messages.iter_mut().zip(["first@a.org", "forged@a.org", "verified@a.org", "ours@a.org"])
    {
        message.headers = Some(EmailHeaders {
            author: "mia@home.example".into(),
            to: list("help@shop.example"),
            cc: list(cc),
            bcc: list("hidden@a.org"),
            verification: if cc == "verified@a.org" { Verification::Passed } else { Verification::Unrecorded },
            ..EmailHeaders::default()
        });
    }
    thread.messages[3].from = Party::System;
    assert_eq!(world.reply(import(thread)), Reply::Done);
    world.checkpoint_and_evict();
    let found =
        world.shard.with_session(&world.rows, session(1), |one| one.link.thread().unwrap().participants.clone());
    let expected = ["mia@home.example", "mia@work.example", "first@a.org", "verified@a.org", "ours@a.org"];
    assert_eq!(found.unwrap().unwrap(), expected);
}

#[test]
fn second_run_connects_a_conversation_to_its_mailbox_from_version_6() {
    let mut thread = email_thread();
    let cc = vec![EmailAddress { address: "noa@a.org".into(), name: String::new() }];
    thread.messages[0].headers = Some(EmailHeaders { cc, ..EmailHeaders::default() });
    for (version, reopen) in [(5, false), (6, false), (6, true)] {
        let mut world = world();
        world.apply(Command::SetShardVersion { version });
        world.apply(import(ImportPart { mailbox: None, ..thread.clone() }));
        thread.end.as_mut().unwrap().reopen = reopen;
        for _ in 0..2 {
            assert_eq!(world.reply(import(thread.clone())), Reply::Done);
            world.checkpoint_and_evict();
        }
        let read = |one: &crate::session::Session| {
            (one.link.thread().map(|thread| thread.participants.join(" ")), one.open.is_some())
        };
        let participants = (version == 6).then(|| "mia@home.example mia@work.example noa@a.org".to_owned());
        assert_eq!(world.shard.with_session(&world.rows, session(1), read).unwrap(), Some((participants, reopen)));
        assert_eq!(indexed(&world), [10, 10, 20, 20], "nothing is stored twice");
    }
}

#[test]
fn agent_keeps_imported_tickets_only_after_being_online() {
    let mut world = world();
    world.apply(Command::SetShardVersion { version: 6 });
    let owners = |world: &World| world.shard.ticket_owners(&world.rows, SITE).unwrap();
    assert_eq!(owners(&world), None);
    let rules = OwnershipRules { is_on: true, ..OwnershipRules::default() };
    world.apply(Command::Ownership { site: SITE, change: OwnershipChange::Rules(rules) });
    world.apply(login(4));
    world.deliver_all();
    assert_eq!(owners(&world), Some(Vec::new()));
    for is_online in [true, false] {
        world.apply(presence(4, is_online));
        world.deliver_all();
        assert_eq!(owners(&world), Some(vec![AgentId(4)]));
    }
}

#[test]
fn reply_continues_an_imported_conversation_on_a_site_with_bots_or_experiments() {
    let (mut world, mut thread) = (world(), email_thread());
    thread.end.as_mut().unwrap().attributes = vec![("order".into(), "7".into())];
    world.apply(import(thread));
    let opening = Opening { assignments: [Assignment::default()].into(), ..Opening::default() };
    let sender = Sender { from: Party::Visitor, site: None, device: "d".into(), n: 0, cid: "reply".into() };
    let content = SendContent::Message { text: "again".into(), reply_to: None, attachments: Vec::new(), opening };
    assert!(matches!(world.shard.send(&world.rows, session(1), sender, content).unwrap(), Reply::Sent { .. }));
    let state = world.shard.with_session(&world.rows, session(1), |one| {
        (one.open.map(|open| open.number), one.labels.len(), one.attributes.iter().any(|row| row.name == "order"))
    });
    assert_eq!(state.unwrap(), Some((Some(1), 1, true)));
}

#[test]
fn further_addresses_link_only_a_verified_customer() {
    for is_verified in [true, false] {
        let mut world = world();
        let details = vec![("email".into(), "mia@home.example".into()), ("email_2".into(), "mia@work.example".into())];
        let change = Box::new(ImportChange::Customer { visitor: VisitorId(2), details, is_verified });
        world.apply(Command::Import { session: session(2), site: SITE, change });
        world.apply(super::directory::on_channel(3, "email", ("email", "mia@work.example")));
        world.deliver_all();
        let reader = Reader { directory: &world.shard.directory, rows: &world.rows, site: SITE };
        assert_eq!(reader.root(session(3)).unwrap(), session(if is_verified { 2 } else { 3 }));
    }
}

#[test]
fn reopened_thread_reaches_an_agent_and_sends_nothing() {
    let (mut world, mut thread) = (world(), email_thread());
    world.apply(login(4));
    world.apply(presence(4, true));
    thread.end.as_mut().unwrap().reopen = true;
    for _ in 0..2 {
        assert_eq!(world.reply(import(thread.clone())), Reply::Done);
        world.deliver_all();
        world.checkpoint_and_evict();
    }
    let state =
        world.shard.with_session(&world.rows, session(1), |one| (one.assignee(), one.link.get().unwrap().queue.len()));
    assert_eq!(state.unwrap(), Some((Some(AgentId(4)), 0)));
}

#[test]
fn reopened_thread_without_an_answer_is_due_for_its_first_response() {
    let mut world = world();
    world.play(false, [(1, Command::SetShardVersion { version: 6 }), (1, set_sla(None))]);
    let mut thread = email_thread();
    thread.messages[1].from = Party::Visitor;
    thread.end.as_mut().unwrap().reopen = true;
    world.play(true, [(5, import(thread))]);
    assert_eq!(world.row_of(1).sla, clock(SlaTarget::FirstResponse, 10, 15));
}

#[test]
fn import_keeps_unused_ticket_numbers_and_renumbers_the_rest() {
    let mut world = world();
    for (id, number, expected) in [(1, Some(42), 42), (2, Some(42), 100), (3, None, 101), (1, Some(7), 42)] {
        let link =
            ImportLink { thread: session(id), parent: Some(session(9)), pins: Vec::new(), number, number_max: 99 };
        world.apply(Command::Directory { site: SITE, change: Box::new(DirectoryChange::Import(link)) });
        let found = world.shard.find_number(&world.rows, SITE, NumberKey::Session(session(id))).unwrap();
        assert_eq!(found.unwrap().number, expected);
    }
}

#[test]
fn imported_files_have_no_daily_limit() {
    let mut world = world();
    world.apply(import(part(&[], false)));
    for id in 0..=u128::from(crate::limits::ATTACHMENT_DAY_FILES_MAX) {
        let (attachment, bytes) = (AttachmentId(id), SecretBytes(vec![1]));
        let chunk = Command::AttachmentChunk {
            session: session(1),
            attachment,
            by: Party::System,
            variant: Variant::Whole,
            number: 0,
            bytes,
        };
        assert_eq!(world.reply(chunk), Reply::Done);
    }
}

#[test]
fn new_rule_still_finds_live_events_after_an_import() {
    let mut world = world();
    world.apply(open(2));
    world.apply(say(2, Party::Visitor, 1, "before the rule"));
    world.now_ms += 5_000;
    let (saved_ms, before) = (world.now_ms, world.shard.feed_head());
    world.apply(say(2, Party::Visitor, 2, "after the rule"));
    for at_ms in 1..=20 {
        assert_eq!(world.reply(import(part(&[at_ms], false))), Reply::Done);
    }
    assert_eq!(world.shard.feed_position_at(&world.rows, saved_ms).unwrap(), before);
    let page = world.shard.feed_of(&world.rows, before, 100, |_| true).unwrap();
    assert_eq!(page.events.iter().map(|found| found.session).collect::<Vec<_>>(), [session(2)]);
}

#[test]
fn imported_conversation_keeps_its_priority_and_counts_in_no_report() {
    let mut world = world();
    let mut whole = part(&[10, 20], true);
    whole.messages[1].from = Party::Agent(AgentId(4));
    let end = whole.end.as_mut().unwrap();
    (end.agent, end.rating) = (Some(AgentId(4)), Some((5, String::new())));
    end.attributes = vec![("$priority".into(), "high".into()), ("$status".into(), "spam".into())];
    assert_eq!(world.reply(import(whole)), Reply::Done);
    assert!(!world.deliver_one(), "the desk learns nothing");
    world.checkpoint_and_evict();
    let ticket = world.shard.ticket(&world.rows, SITE, session(1)).unwrap().unwrap();
    assert_eq!((ticket.priority, ticket.is_spam), (Priority::High, false));
    assert_eq!(world.rows.count(Kind::Rollup as u8), 0);
}

#[test]
fn imported_message_id_leads_to_its_thread() {
    let mut world = world();
    let link = ImportLink { thread: session(1), parent: Some(session(9)), pins: vec![5], number: None, number_max: 0 };
    world.apply(Command::Directory { site: SITE, change: Box::new(DirectoryChange::Import(link)) });
    world.checkpoint_and_evict();
    let reader = Reader { directory: &world.shard.directory, rows: &world.rows, site: SITE };
    assert_eq!(reader.get(Section::Pin, 5).unwrap(), Some(DirectoryRow::Pin(session(1))));
    assert_eq!(reader.root(session(1)).unwrap(), session(9));
}
