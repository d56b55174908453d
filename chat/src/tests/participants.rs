//! Tests which sessions a customer's export and erasure cover, and the erasure of their emails in others' threads.

use super::directory::{change, customer, erase, link, on_channel, restore, run, scan, world};
use super::inbox::{ALL, list};
use super::world::{SITE, World, close, open, say, session};
use crate::inbox::InboxOrder;
use crate::limits::DIRECTORY_PAGE_MAX;
use crate::{Coverage, CoverageSearch, Reply, identifier_hash};
use proto::ids::{SessionId, VisitorId};
use proto::log::command::{Command, Party};
use proto::model::channel::DEVICE;
use proto::model::customer::CustomerChange;
use proto::model::directory::{DirectoryAnswer, DirectoryChange, DirectoryQuery, IdentifierKind, Pin};
use proto::model::experiment::Opening;
use proto::model::thread::{EmailAddress, EmailHeaders, EmailPart, EmailSend, NewThread, ThreadChange, ThreadOrigin};

const MIA: &str = "mia@home.example";
const NOA: &str = "noa@home.example";

/// What the erasure of this session's customer covers, in a world with one shard.
pub(super) fn coverage(world: &World, id: u128) -> Coverage {
    let ask = |query| world.shard.query_directory(&world.rows, SITE, &query).unwrap();
    let DirectoryAnswer::Trees(trees) = ask(DirectoryQuery::Trees(vec![session(id)])) else { panic!() };
    let members: Vec<SessionId> = trees[0].members.iter().map(|member| member.session).collect();
    let mut search = CoverageSearch::whole(&trees[0], &members, &[]);
    while let Some(query) = search.query() {
        search.add(ask(query));
    }
    search.finish()
}

fn sessions(ids: &[u128]) -> Vec<SessionId> {
    ids.iter().copied().map(session).collect()
}

fn hash(address: &str) -> u128 {
    identifier_hash(SITE, IdentifierKind::Email, address).unwrap()
}

fn change_thread(id: u128, change: ThreadChange) -> Command {
    Command::Thread { session: session(id), site: SITE, change: Box::new(change) }
}

/// Creates a thread of `parent` with its first email.
fn thread(world: &mut World, id: u128, parent: u128, contact: &str, original: Option<u128>) {
    let parent = Some(session(parent));
    let pin = Pin { email: id, message_id: Some(id), thread: session(id), parent, quota: None };
    let new = NewThread {
        visitor: VisitorId(id),
        account: "shop".into(),
        mailbox: "help@shop.example".into(),
        parent,
        pin: id,
        contact: EmailAddress { address: contact.into(), name: String::new() },
        subject: "Lamp".into(),
    };
    run(world, [change(DirectoryChange::Pin(pin)), change_thread(id, ThreadChange::Open(new))]);
    let origin = original.map(|original| ThreadOrigin { original: session(original), is_side: false, owner: None });
    run(world, origin.map(|origin| change_thread(id, ThreadChange::Link(origin))));
    receive(world, id, contact, "first");
}

fn receive(world: &mut World, id: u128, author: &str, text: &str) {
    receive_with(world, id, EmailHeaders { author: author.into(), ..EmailHeaders::default() }, text);
}

fn receive_with(world: &mut World, id: u128, headers: EmailHeaders, text: &str) {
    let email = EmailSend {
        from: Party::Visitor,
        device: DEVICE.into(),
        parts: vec![EmailPart { cid: hex::encode(text), text: text.into(), attachments: Vec::new() }],
        headers,
        reply_to: None,
        html: None,
        recipients: vec![MIA.into()],
        pins: Vec::new(),
        customer_attributes: Vec::new(),
        is_released: false,
        opening: Opening::default(),
    };
    let reply = run(world, [Command::SendEmail { session: session(id), site: SITE, email: Box::new(email) }]);
    assert!(matches!(reply, Reply::Sent { dup: false, .. }), "{reply:?}");
}

/// Mia is session 1 with thread 10. Noa is session 2 with thread 20, in which Mia has written.
fn site(version: u16) -> World {
    let mut world = world(version);
    run(&mut world, [on_channel(1, "email", ("email", MIA)), on_channel(2, "email", ("email", NOA))]);
    thread(&mut world, 10, 1, MIA, None);
    thread(&mut world, 20, 2, NOA, None);
    receive(&mut world, 20, MIA, "secret");
    world
}

fn erase_mia(until_ms: u64) -> Command {
    customer(20, CustomerChange::EraseParticipant { addresses: vec![hash(MIA)], until_ms })
}

fn events(world: &World, id: u128) -> String {
    let head = world.shard.session(&world.rows, session(id)).unwrap().unwrap().head;
    let events: Vec<_> = (1..=head).map(|seq| world.shard.event(&world.rows, session(id), seq).unwrap()).collect();
    format!("{events:?}")
}

fn has_participant(world: &World, id: u128, address: &str) -> bool {
    let state = world.shard.inbound_state(&world.rows, session(id), "").unwrap();
    let thread = state.email.unwrap().thread.unwrap();
    thread.participants.iter().chain(&thread.cc).any(|known| known == address)
}

#[test]
fn coverage_has_linked_tickets_but_none_that_an_agent_linked() {
    let mut world = site(7);
    run(&mut world, [open(3), say(3, Party::Visitor, 1, "hello"), link(3, 1)]);
    for (id, original) in [(21, 10), (22, 21), (23, 3)] {
        thread(&mut world, id, 2, NOA, Some(original));
    }
    thread(&mut world, 24, 2, NOA, None);
    run(&mut world, [Command::LinkTicket { session: session(10), site: SITE, other: session(24) }]);
    // Her email in a linked ticket is erased with that ticket.
    receive(&mut world, 21, MIA, "again");
    let expected = Coverage {
        members: sessions(&[3, 1]),
        threads: sessions(&[10]),
        linked: sessions(&[23, 21, 22]),
        participant_in: sessions(&[20]),
    };
    assert_eq!(coverage(&world, 1), expected);
    run(&mut world, [close(22, Party::System), erase(22)]);
    assert_eq!(coverage(&world, 1).linked, sessions(&[23, 21]));
}

#[test]
fn coverage_continues_after_a_full_page() {
    let mut world = site(7);
    let count = DIRECTORY_PAGE_MAX + 2;
    for id in (100..).take(count) {
        thread(&mut world, id, 2, NOA, Some(10));
    }
    assert_eq!((coverage(&world, 1).linked.len(), coverage(&world, 2).threads.len()), (count, count + 1));
}

#[test]
fn erased_participant_leaves_the_thread_and_its_other_emails_stay() {
    let mut world = site(7);
    assert!(has_participant(&world, 20, MIA));
    assert_eq!(run(&mut world, [erase_mia(u64::MAX)]), Reply::Done);
    world.checkpoint_and_evict();
    let left = events(&world, 20);
    assert!(left.contains("first") && !left.contains("secret") && !left.contains(MIA), "{left}");
    assert!(!has_participant(&world, 20, MIA) && coverage(&world, 1).participant_in.is_empty());
}

#[test]
fn erased_recipient_leaves_the_headers_and_never_delays_the_archive() {
    let mut world = site(7);
    thread(&mut world, 21, 2, NOA, None);
    let cc = [(MIA, "Mia Quill"), ("kim@home.example", "Kim")];
    let cc = cc.map(|(address, name)| EmailAddress { address: address.into(), name: name.into() }).to_vec();
    receive_with(&mut world, 21, EmailHeaders { author: NOA.into(), cc, ..EmailHeaders::default() }, "copied");
    run(&mut world, [close(21, Party::System)]);
    assert_eq!(coverage(&world, 1).participant_in, sessions(&[20, 21]));
    assert!(world.shard.movable(&world.rows, session(21), u64::MAX, 100).unwrap().is_some());

    run(
        &mut world,
        [customer(21, CustomerChange::EraseParticipant { addresses: vec![hash(MIA)], until_ms: u64::MAX })],
    );
    world.checkpoint_and_evict();
    let left = events(&world, 21);
    assert!(
        left.contains("copied") && left.contains("Kim") && !left.contains("Quill") && !left.contains(MIA),
        "{left}"
    );
    assert_eq!(coverage(&world, 1).participant_in, sessions(&[20]));
}

#[test]
fn late_erasure_keeps_what_a_participant_wrote_after_it() {
    let mut world = site(7);
    let erased_ms = world.now_ms;
    receive(&mut world, 20, MIA, "returned");
    run(&mut world, [erase_mia(erased_ms)]);
    let left = events(&world, 20);
    assert!(left.contains("returned") && !left.contains("secret"), "{left}");
    assert!(has_participant(&world, 20, MIA) && coverage(&world, 1).participant_in == sessions(&[20]));
}

#[test]
fn thread_with_a_participant_is_archived_only_after_their_erasure() {
    let mut world = site(7);
    run(&mut world, [close(20, Party::System)]);
    let is_movable = |world: &World| world.shard.movable(&world.rows, session(20), u64::MAX, 100).unwrap().is_some();
    assert!(!is_movable(&world));
    run(&mut world, [erase_mia(u64::MAX)]);
    assert!(is_movable(&world));
}

#[test]
fn participants_are_indexed_after_an_upgrade_and_after_a_restore() {
    let mut world = site(6);
    thread(&mut world, 21, 2, NOA, Some(10));
    scan(&mut world);
    run(&mut world, [Command::SetShardVersion { version: 7 }]);
    for _ in 0..2 {
        assert!(coverage(&world, 1).participant_in.is_empty());
        scan(&mut world);
        let found = coverage(&world, 1);
        assert_eq!((found.linked, found.participant_in), (sessions(&[21]), sessions(&[20])));
        restore(&mut world);
    }
}

#[test]
fn restore_repeats_the_erasure_of_a_participant_in_both_versions() {
    for version in [6, 7] {
        let mut world = site(version);
        let erased_ms = |address| (address == hash(MIA)).then_some(u64::MAX);
        assert_eq!(world.shard.repeat_participant_erasures(&world.rows, world.now_ms, erased_ms).unwrap(), 1);
        assert!(!events(&world, 20).contains("secret") && events(&world, 10).contains("first"));
    }
}

#[test]
fn erased_ticket_leaves_the_lists() {
    for is_stored in [false, true] {
        let mut world = site(7);
        let listed = |world: &World| list(world, &ALL, InboxOrder::Activity, 10).contains(&10);
        run(&mut world, [close(10, Party::System)]);
        if is_stored {
            world.checkpoint_and_evict();
        }
        assert!(listed(&world));
        run(&mut world, [erase(10)]);
        for _ in 0..2 {
            assert!(!listed(&world));
            assert_eq!(world.shard.inbox_summary(&world.rows, session(10)).unwrap(), None);
            world.checkpoint_and_evict();
        }
    }
}
