//! Tests the customer directory: matching and linking sessions, mapping emails to threads (pins), blocks, erasure,
//! migration and restores.

use super::world::{ONE, SITE, World, close, login, open, presence, say, session};
use crate::directory::counts::CountedEmail;
use crate::directory::store::{DirectoryRow, Key, Node, Usage};
use crate::{Reconciliation, Rejection, Reply, Shard, identifier_hash};
use proptest::prelude::*;
use proptest::test_runner::RngSeed;
use proto::ids::{SessionId, SiteId, VisitorId};
use proto::log::command::{Command, Party};
use proto::model::channel::{ChannelChange, ReplyAddress};
use proto::model::customer::CustomerChange;
use proto::model::desk::{About, Channel};
use proto::model::directory::{
    DirectoryAnswer, DirectoryChange, DirectoryQuery, IdentifierKind, Identifiers, LinkKind, Pin, SenderQuota, Source,
    Tree,
};
use proto::model::thread::{EmailAddress, FilteredEmail, NewThread, ThreadChange};

pub(super) const MIA: (&str, &str) = ("email", "mia@home.example");
pub(super) const PHONE: (&str, &str) = ("phone", "+1 202 555 0147");

pub(super) fn golden_lines() -> Vec<(&'static str, Vec<u8>)> {
    let id = SessionId(300);
    let (parent, identifiers) = (Some((id, LinkKind::Staff)), Identifiers::default());
    let node = Node {
        parent,
        identifiers,
        apart: vec![id],
        blocked_ms: Some(251),
        last_thread: Some(id),
        threads: 1,
        is_counted: true,
    };
    let rows = [
        ("directory node", DirectoryRow::Node(Box::new(node))),
        ("directory mark", DirectoryRow::Mark),
        ("directory pin", DirectoryRow::Pin(id)),
        ("directory usage", DirectoryRow::Usage(Usage { hour: 1, emails: 2, day: 3, bytes: 4 })),
        ("directory seal", DirectoryRow::Seal(SiteId(7), 9)),
        ("directory last seal", DirectoryRow::LastSeal(9)),
        ("directory scan", DirectoryRow::Scan(Some(id))),
        ("directory counts", DirectoryRow::Counts(vec![CountedEmail { id: 1, at_ms: 9, is_unverified: true }])),
    ];
    let rows = rows.map(|(name, row)| (name, proto::codec::encode(&row)));
    [("directory key", Key::seal(id).bytes())].into_iter().chain(rows).collect()
}

pub(super) fn world(version: u16) -> World {
    let mut world = World::single_shard();
    world.apply(Command::SetShardVersion { version });
    world
}

/// Applies each command and delivers its mails. Returns the last reply.
pub(super) fn run(world: &mut World, commands: impl IntoIterator<Item = Command>) -> Reply {
    let mut reply = Reply::Done;
    for command in commands {
        reply = world.reply(command);
        world.deliver_all();
    }
    reply
}

pub(super) fn customer(id: u128, change: CustomerChange) -> Command {
    Command::Customer { session: session(id), site: SITE, change: Box::new(change) }
}

pub(super) fn add(id: u128, details: &[(&str, &str)]) -> Command {
    let values = details.iter().map(|(name, value)| (name.to_string(), Some(value.to_string()))).collect();
    customer(id, CustomerChange::Set { by: Party::System, create: Some(VisitorId(id)), values })
}

pub(super) fn on_channel(id: u128, channel: &str, (name, value): (&str, &str)) -> Command {
    let (channel, facts) = (channel.parse().unwrap(), vec![(name.to_owned(), value.to_owned())]);
    let open = ChannelChange::Open {
        visitor: VisitorId(id),
        channel,
        to: ReplyAddress { address: value.into(), ..ReplyAddress::default() },
        facts,
    };
    Command::Channel { session: session(id), site: SITE, account: "shop".into(), change: Box::new(open) }
}

pub(super) fn typed(id: u128, (name, value): (&str, &str)) -> Command {
    let about = About { team: None, facts: vec![(name.to_owned(), value.to_owned())], channel: Channel::WEB };
    Command::SetVisitorInfo { session: session(id), about }
}

pub(super) fn change(change: DirectoryChange) -> Command {
    Command::Directory { site: SITE, change: Box::new(change) }
}

pub(super) fn link(id: u128, parent: u128) -> Command {
    change(DirectoryChange::Link { session: session(id), parent: session(parent) })
}

fn unlink(id: u128) -> Command {
    change(DirectoryChange::Unlink { session: session(id) })
}

/// The sender may send two emails an hour.
fn pin(email: u128, thread: u128, parent: u128) -> Command {
    let quota = SenderQuota { sender: session(parent), bytes: 10, emails_per_hour_max: 2, bytes_per_day_max: 30 };
    let (thread, parent) = (session(thread), Some(session(parent)));
    change(DirectoryChange::Pin(Pin { email, message_id: Some(email + 1000), thread, parent, quota: Some(quota) }))
}

pub(super) fn erase(id: u128) -> Command {
    Command::Erase { session: session(id), upto: u64::MAX, forget: true }
}

fn ask(world: &World, query: DirectoryQuery) -> DirectoryAnswer {
    world.shard.query_directory(&world.rows, SITE, &query).unwrap()
}

fn tree(world: &World, id: u128) -> Tree {
    let DirectoryAnswer::Trees(mut trees) = ask(world, DirectoryQuery::Trees(vec![session(id)])) else { panic!() };
    trees.remove(0)
}

pub(super) fn roots<const N: usize>(world: &World, ids: [u128; N]) -> [u128; N] {
    ids.map(|id| tree(world, id).root().0)
}

fn sessions(ids: &[u128]) -> DirectoryAnswer {
    DirectoryAnswer::Sessions(ids.iter().copied().map(session).collect())
}

fn holders(world: &World, email: &str) -> DirectoryAnswer {
    let hashes = Vec::from_iter(identifier_hash(SITE, IdentifierKind::Email, email));
    ask(world, DirectoryQuery::Holders { hashes, is_trusted_only: false })
}

#[test]
fn trusted_identifiers_link_sessions_and_typed_ones_only_suggest_links() {
    let mut world = world(5);
    run(&mut world, [on_channel(1, "email", MIA), on_channel(2, "whatsapp", ("phone", "+12025550147"))]);
    run(&mut world, [add(3, &[("email", "Mia@Home.example"), PHONE]), open(4), typed(4, MIA)]);
    run(&mut world, [on_channel(5, "api", MIA), open(6), add(6, &[MIA])]);
    assert_eq!(roots(&world, [1, 2, 3, 4, 5]), [3, 3, 3, 4, 5]);
    assert_eq!(roots(&world, [6]), [6], "an agent has only copied what the visitor said");
    assert_eq!(ask(&world, DirectoryQuery::Suggestions(session(2))), sessions(&[4, 5, 6]));
    run(&mut world, [add(7, &[("user", "u7"), MIA])]);
    assert_eq!(roots(&world, [1, 2, 3, 7]), [7; 4]);
}

#[test]
fn sessions_with_different_users_or_a_shared_phone_are_not_linked() {
    let mut world = world(5);
    run(&mut world, [add(1, &[("user", "a"), MIA]), add(2, &[("user", "b"), MIA])]);
    run(&mut world, [add(3, &[("email", "c@home.example"), PHONE]), add(4, &[("email", "d@home.example"), PHONE])]);
    assert_eq!(run(&mut world, [link(1, 2)]), Reply::Rejected(Rejection::TargetInvalid));
    assert_eq!(roots(&world, [1, 2, 3, 4]), [1, 2, 3, 4]);
    assert_eq!(ask(&world, DirectoryQuery::Suggestions(session(3))), sessions(&[4]));
}

#[test]
fn merge_keeps_the_chosen_customer_unless_a_user_or_a_known_one_joins() {
    let work = ("email", "mia@work.example");
    for (version, kept) in [(6, 2), (7, 1)] {
        let mut world = world(version);
        run(&mut world, [on_channel(1, "email", MIA), add(2, &[work]), link(2, 1)]);
        assert_eq!(roots(&world, [1, 2]), [kept; 2], "version {version}");
        run(&mut world, [open(3), typed(3, PHONE), link(1, 3)]);
        assert_eq!(roots(&world, [3]), [kept]);
        run(&mut world, [add(4, &[("user", "u4")]), link(4, 1)]);
        assert_eq!(roots(&world, [1, 2, 3]), [4; 3]);
    }
}

#[test]
fn visitor_with_an_entered_address_is_kept_also_after_a_later_match() {
    let mut world = world(7);
    run(&mut world, [open(1), say(1, Party::Visitor, 1, "Hello"), add(1, &[("email", "cleo@home.example")])]);
    run(&mut world, [add(2, &[MIA]), link(2, 1)]);
    assert_eq!(roots(&world, [1, 2]), [1; 2]);
    run(&mut world, [on_channel(3, "email", MIA)]);
    assert_eq!(roots(&world, [1, 2, 3]), [1; 3]);
}

#[test]
fn merged_members_follow_those_of_the_kept_customer() {
    let mut world = world(7);
    run(&mut world, [add(1, &[MIA]), on_channel(3, "email", MIA), add(2, &[("email", "m@work.example")]), link(2, 1)]);
    let members: Vec<SessionId> = tree(&world, 1).members.iter().map(|member| member.session).collect();
    assert_eq!(members, [1, 3, 2].map(session));
}

#[test]
fn phone_links_a_platforms_user_only_while_one_customer_has_it() {
    for (version, expected) in [(6, [1, 1, 1, 1]), (7, [1, 1, 3, 4])] {
        let mut world = world(version);
        run(&mut world, [add(1, &[MIA, PHONE]), on_channel(2, "whatsapp", PHONE)]);
        run(&mut world, [add(3, &[("name", "Tom"), PHONE]), on_channel(4, "whatsapp", PHONE)]);
        assert_eq!(roots(&world, [1, 2, 3, 4]), expected, "version {version}");
    }
    let mut world = world(7);
    run(&mut world, [on_channel(1, "whatsapp", PHONE), add(2, &[PHONE]), add(3, &[("user", "u3"), PHONE])]);
    assert_eq!(roots(&world, [1, 2, 3]), [2, 2, 3]);
    assert_eq!(ask(&world, DirectoryQuery::Suggestions(session(3))), sessions(&[2]));
}

#[test]
fn address_of_too_many_sessions_is_only_suggested_and_keeps_its_links() {
    let mut world = world(5);
    run(&mut world, (101..=164).chain([1, 2, 201]).map(|id| add(id, &[MIA])));
    assert_eq!(roots(&world, [102, 164, 1, 2, 201]), [101, 101, 1, 2, 201]);
    assert_eq!(ask(&world, DirectoryQuery::Suggestions(session(101))), sessions(&[1, 2, 201]));
    run(&mut world, [erase(164)]);
    assert_eq!(tree(&world, 101).members.len(), 63);
    assert_eq!(roots(&world, [1, 2, 201]), [1, 2, 201]);
}

#[test]
fn opposite_links_make_one_customer_of_limited_depth() {
    let mut world = world(5);
    assert_eq!(run(&mut world, [link(1, 2), link(2, 1)]), Reply::Done);
    assert_eq!(roots(&world, [1, 2]), [2, 2]);
    assert_eq!(run(&mut world, (2..9).map(|id| link(id, id + 1))), Reply::Done);
    assert!(matches!(run(&mut world, [link(1, 10)]), Reply::Rejected(Rejection::LimitReached(_))));
    assert_eq!(roots(&world, [1, 10]), [9, 10]);
}

#[test]
fn unlinking_prevents_a_rematch_and_a_correction_removes_matches() {
    let mut world = world(5);
    run(&mut world, [add(1, &[MIA, PHONE]), on_channel(2, "email", MIA), on_channel(3, "whatsapp", PHONE)]);
    run(&mut world, [unlink(3), Command::ReportIdentifiers { sessions: vec![session(3)], next: None }]);
    assert_eq!(roots(&world, [2, 3]), [1, 3]);
    assert_eq!(ask(&world, DirectoryQuery::Suggestions(session(1))), sessions(&[]));
    run(&mut world, [link(3, 1), add(1, &[("email", "mia@work.example")])]);
    assert_eq!(roots(&world, [2, 3]), [2, 1]);
    assert_eq!(holders(&world, MIA.1), sessions(&[2]));
}

#[test]
fn merging_a_root_session_moves_its_links_to_the_merge_target() {
    let mut world = world(5);
    run(&mut world, [add(1, &[MIA]), on_channel(2, "email", MIA), on_channel(3, "email", MIA)]);
    run(&mut world, [customer(1, CustomerChange::Merge { into: session(2) })]);
    assert_eq!(roots(&world, [1, 2, 3]), [2; 3]);
    assert_eq!(run(&mut world, [unlink(1)]), Reply::Rejected(Rejection::TargetInvalid));
}

#[test]
fn linking_sessions_does_not_change_what_visitors_can_read() {
    let mut world = world(5);
    run(&mut world, [add(1, &[("user", "a"), MIA]), on_channel(2, "email", ("email", "old@home.example"))]);
    run(&mut world, [open(3), say(3, Party::Visitor, 1, "secret")]);
    let views = |world: &World| [1, 2, 3].map(|id| format!("{:?}", world.shard.session(&world.rows, session(id))));
    let before = views(&world);
    run(&mut world, [link(3, 1), link(1, 2), on_channel(4, "email", MIA)]);
    assert_eq!(roots(&world, [2, 3, 4]), [1; 3]);
    assert_eq!(views(&world), before);
}

#[test]
fn email_stays_in_its_first_thread_and_counts_once_toward_the_limits() {
    let mut world = world(5);
    assert_eq!(run(&mut world, [pin(1, 11, 1), pin(1, 12, 1), pin(2, 11, 1)]), Reply::Done);
    assert_eq!(run(&mut world, [pin(3, 13, 1)]), Reply::Rejected(Rejection::TooOften));
    let pins = ask(&world, DirectoryQuery::Pins(vec![1, 1002, 3]));
    assert_eq!(pins, DirectoryAnswer::Pins(vec![Some(session(11)), Some(session(11)), None]));
    world.now_ms += 3_600_000;
    assert_eq!(run(&mut world, [pin(3, 13, 1), pin(4, 14, 1)]), Reply::Rejected(Rejection::DailyUploadLimit));
    assert_eq!(ask(&world, DirectoryQuery::Threads { parent: session(1), after: None }), sessions(&[11, 13]));
    assert_eq!((tree(&world, 13).thread_of, tree(&world, 13).members[0].threads), (Some(session(1)), 2));
}

#[test]
fn customer_block_applies_to_sessions_that_are_linked_later() {
    let mut world = world(5);
    let block = |until_ms| change(DirectoryChange::Block { session: session(1), until_ms });
    let blocks = |world: &World| {
        [1, 2].map(|id| world.shard.customer(&world.rows, SITE, session(id)).unwrap().unwrap().blocked_ms)
    };
    run(&mut world, [on_channel(1, "email", MIA), block(Some(9_000_000)), add(2, &[MIA])]);
    assert_eq!(blocks(&world), [Some(9_000_000); 2]);
    run(&mut world, [block(None)]);
    assert_eq!(blocks(&world), [None; 2]);
}

#[test]
fn a_new_leader_resumes_an_erasure_and_a_pinned_email_is_refused() {
    let mut world = world(5);
    let root = session(1);
    run(
        &mut world,
        [add(1, &[MIA]), on_channel(2, "email", MIA), pin(1, 11, 2), change(DirectoryChange::Seal { root })],
    );
    let sealed_ms = tree(&world, 1).sealed_ms.unwrap();
    let erased = |threads| change(DirectoryChange::Erased { root, sealed_ms, threads });
    for refused in [pin(2, 12, 2), link(3, 2), unlink(2), erased(Vec::new())] {
        assert_eq!(run(&mut world, [refused]), Reply::Rejected(Rejection::Changed));
    }
    run(&mut world, [erase(2)]);
    world.checkpoint();
    world.shard = Shard::open(ONE, 1, &world.rows).unwrap();
    assert_eq!(world.shard.sealed_customers(&world.rows).unwrap(), [(SITE, root)]);
    assert_eq!(roots(&world, [2, 11]), [1, 1]);

    run(&mut world, [customer(11, CustomerChange::Tombstone), erase(11), erased(vec![session(11)]), erase(1)]);
    assert_eq!(run(&mut world, [erased(Vec::new())]), Reply::Done);
    world.checkpoint_and_evict();
    assert_eq!(run(&mut world, [on_channel(11, "email", MIA)]), Reply::Rejected(Rejection::NotYours));
    assert_eq!(world.rows.count(b'r'), 3, "only two pins and the seal's time stay");
}

#[test]
fn erasure_reaches_more_threads_than_an_export_covers() {
    let (mut world, root, mut count) = (world(5), session(1), 0);
    let pin = |id| Pin { email: id, message_id: Some(id), thread: session(id), parent: Some(root), quota: None };
    run(&mut world, [add(1, &[MIA])]);
    run(&mut world, (100..10_101).map(|id| change(DirectoryChange::Pin(pin(id)))));
    run(&mut world, [change(DirectoryChange::Seal { root })]);
    let sealed_ms = tree(&world, 1).sealed_ms.unwrap();
    while tree(&world, 1).sealed_ms.is_some() {
        let page = ask(&world, DirectoryQuery::Threads { parent: root, after: None });
        let DirectoryAnswer::Sessions(threads) = page else { panic!() };
        count += threads.len();
        assert!(count <= 10_001, "a thread is listed again");
        assert_eq!(run(&mut world, [change(DirectoryChange::Erased { root, sealed_ms, threads })]), Reply::Done);
    }
    assert_eq!(count, 10_001);
}

#[test]
fn delayed_duplicate_of_an_erasure_keeps_newer_messages() {
    let mut world = world(5);
    let upto = |world: &World| world.shard.session(&world.rows, session(1)).unwrap().unwrap().head;
    run(&mut world, [open(1), say(1, Party::Visitor, 1, "old"), close(1, Party::System)]);
    let late = Command::Erase { session: session(1), upto: upto(&world), forget: true };
    run(&mut world, [late.clone(), open(1), say(1, Party::Visitor, 2, "new")]);
    assert_eq!(run(&mut world, [late.clone()]), Reply::Rejected(Rejection::Changed));
    run(&mut world, [close(1, Party::System), late]);
    let page = world.shard.history(&world.rows, session(1), crate::HistoryRange::After(0), 100, usize::MAX);
    let events = page.unwrap().unwrap().events;
    assert_eq!(events.iter().filter(|event| event.body.message_author() == Some(Party::Visitor)).count(), 1);
}

#[test]
fn stale_erasure_commands_affect_neither_new_data_nor_a_later_erasure() {
    let (mut world, root) = (world(5), session(1));
    let seal = |world: &mut World| {
        run(world, [change(DirectoryChange::Seal { root })]);
        tree(world, 1).sealed_ms.unwrap()
    };
    let step = |sealed_ms| customer(1, CustomerChange::Erase { sealed_ms, reason: String::new() });
    let lift = |sealed_ms| change(DirectoryChange::Erased { root, sealed_ms, threads: Vec::new() });
    let details = |world: &World| world.shard.customer(&world.rows, SITE, root).unwrap().unwrap();
    run(&mut world, [open(1), say(1, Party::Visitor, 1, "old")]);
    let first = seal(&mut world);
    assert_eq!(run(&mut world, [step(first)]), Reply::Done);
    assert!(details(&world).is_erased);
    run(&mut world, [lift(first)]);
    world.checkpoint_and_evict();

    for back in [open(1), add(1, &[MIA]), say(1, Party::Visitor, 2, "new")] {
        run(&mut world, [back]);
        let before = details(&world);
        assert_eq!(run(&mut world, [step(first)]), Reply::Done);
        assert!(details(&world) == before && !before.is_erased);
    }

    let (replaced, last) = (seal(&mut world), seal(&mut world));
    run(&mut world, [lift(first), lift(replaced)]);
    assert_eq!(tree(&world, 1).sealed_ms, Some(last));
    run(&mut world, [step(last), lift(last)]);
    assert!(details(&world).is_erased && tree(&world, 1).sealed_ms.is_none());
}

pub(super) fn scan(world: &mut World) -> usize {
    let mut commands = 0;
    while let Some(command) = world.shard.next_identifier_report(&world.rows).unwrap() {
        run(world, [command]);
        commands += 1;
    }
    commands
}

#[test]
fn version_4_sessions_are_added_to_the_directory_after_the_upgrade() {
    let mut world = world(4);
    run(&mut world, [add(1, &[MIA]), on_channel(300, "email", MIA)].into_iter().chain((2..250).map(open)));
    world.checkpoint_and_evict();
    assert_eq!((scan(&mut world), world.rows.count(b'r')), (0, 0));
    run(&mut world, [Command::SetShardVersion { version: 5 }]);
    let first = world.shard.next_identifier_report(&world.rows).unwrap().unwrap();
    run(&mut world, [first]);
    let is_scanned = |world: &World| world.shard.is_directory_scanned(&world.rows).unwrap();
    assert_eq!((is_scanned(&world), roots(&world, [300])), (false, [300]));
    assert_eq!(scan(&mut world), 1);
    assert_eq!((is_scanned(&world), roots(&world, [300])), (true, [1]));
    restore(&mut world);
    assert!(!is_scanned(&world));
}

pub(super) fn restore(world: &mut World) {
    world.checkpoint();
    let mut all = Reconciliation::new(1);
    all.read(&world.rows).unwrap();
    let (changes, _) = all.changes(ONE, &world.rows, &|_| None).unwrap();
    world.rows.write(changes);
    world.shard = Shard::open(ONE, 1, &world.rows).unwrap();
}

#[test]
fn a_restore_drops_links_to_missing_sessions_and_scans_again() {
    let mut world = world(5);
    run(&mut world, [add(1, &[MIA]), on_channel(2, "email", MIA), on_channel(3, "email", MIA), link(9, 1)]);
    scan(&mut world);
    // The mails about these changes are still in the outbox.
    world.apply(erase(1));
    world.apply(on_channel(4, "email", MIA));
    restore(&mut world);
    assert_eq!(scan(&mut world), 1);
    assert_eq!(holders(&world, MIA.1), sessions(&[2, 3, 4]));
    assert_eq!([1, 9, 4].map(|id| tree(&world, id).members.len()), [1, 1, 3]);
}

/// Creates a thread of session 1, whose pin is its ID.
pub(super) fn thread(id: u128) -> Command {
    let contact = EmailAddress { address: MIA.1.into(), name: String::new() };
    let (account, mailbox, subject) = ("support".into(), "help@shop.example".into(), "Order".into());
    let new =
        NewThread { visitor: VisitorId(id), account, mailbox, parent: Some(session(1)), pin: id, contact, subject };
    Command::Thread { session: session(id), site: SITE, change: Box::new(ThreadChange::Open(new)) }
}

#[test]
fn a_restore_relinks_threads_and_counts_no_filtered_email() {
    let mut world = world(5);
    let (code, reason, preview, headers, original, allows_download) = Default::default();
    let email = Box::new(FilteredEmail { code, reason, headers, preview, original, allows_download });
    let filter = Command::Thread { session: session(13), site: SITE, change: Box::new(ThreadChange::Filter(email)) };
    // The directory's backup is older than the threads 12 and 13, and newer than that of thread 14's shard.
    run(&mut world, [on_channel(1, "email", MIA), pin(11, 11, 1), thread(11), pin(14, 14, 1)]);
    scan(&mut world);
    assert_eq!(run(&mut world, [thread(12), thread(13), filter]), Reply::Done);
    restore(&mut world);
    let pins = ask(&world, DirectoryQuery::Pins(vec![12]));
    assert_eq!(pins, DirectoryAnswer::Pins(vec![Some(session(12))]), "emails can arrive before the scan");
    scan(&mut world);
    assert_eq!(ask(&world, DirectoryQuery::Threads { parent: session(1), after: None }), sessions(&[11, 12, 13]));
    assert_eq!(tree(&world, 1).members[0].threads, 2);
    run(&mut world, [Command::Thread { session: session(13), site: SITE, change: Box::new(ThreadChange::Discard) }]);
    assert_eq!(ask(&world, DirectoryQuery::Threads { parent: session(1), after: None }), sessions(&[11, 12]));
    assert_eq!(tree(&world, 1).members[0].threads, 2);
}

#[test]
fn an_exact_lookup_takes_two_reads_however_many_customers_exist() {
    let mut world = world(5);
    run(&mut world, (1..500).map(|id| add(id, &[("email", &format!("c{id}@home.example"))])));
    world.checkpoint_and_evict();
    world.rows.reads.set(0);
    assert_eq!(holders(&world, "C77@home.example"), sessions(&[77]));
    assert_eq!(world.rows.reads.get(), 2);
}

#[test]
fn an_assignment_takes_the_same_reads_however_many_customers_exist() {
    let [few, many] = [10, 500].map(|count| {
        let mut world = world(5);
        run(&mut world, (1..count).map(|id| add(id, &[("email", &format!("c{id}@home.example"))])));
        run(&mut world, [login(1), presence(1, true)]);
        world.checkpoint_and_evict();
        world.rows.reads.set(0);
        run(&mut world, [open(900), say(900, Party::Visitor, 1, "Hello")]);
        let customer = world.shard.customer(&world.rows, SITE, session(900)).unwrap().unwrap();
        assert_eq!(customer.standing, proto::peer::search::Standing::Open);
        run(&mut world, [close(900, Party::System)]);
        world.checkpoint();
        world.rows.reads.get()
    });
    assert_eq!(few, many);
}

/// A visitor whom no supervisor links.
const ANONYMOUS: u128 = 21;

fn any_command() -> impl Strategy<Value = Command> {
    (0..13_u8, 1..7_u128, 1..7_u128).prop_map(|(kind, id, other)| {
        let email = format!("c{}@home.example", other % 3);
        match kind {
            0 => add(id, &[("email", &email)]),
            1 => add(id, &[("user", &format!("u{id}")), ("email", &email)]),
            2 => add(id, &[PHONE]),
            3 => on_channel(id, "email", ("email", &email)),
            4 => link(id, other),
            5 => unlink(id),
            6 => erase(id),
            7 => customer(id, CustomerChange::Merge { into: session(other) }),
            8 => pin(id * 10 + other, id + 10, other),
            9 => change(DirectoryChange::Seal { root: session(id) }),
            10 => pin(id, other + 10, other),
            11 => typed(ANONYMOUS, ("email", &email)),
            _ => change(DirectoryChange::Erased { root: session(id), sealed_ms: 0, threads: Vec::new() }),
        }
    })
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 200, rng_seed: RngSeed::Fixed(1), failure_persistence: None, ..ProptestConfig::default() })]

    #[test]
    fn roots_users_and_pins_stay_unique_in_any_order(steps in prop::collection::vec((any_command(), any::<bool>()), 1..40)) {
        let (mut cached, mut stored) = (world(5), world(5));
        assert_eq!(run(&mut cached, [open(ANONYMOUS)]), run(&mut stored, [open(ANONYMOUS)]));
        let mut pinned: Vec<Option<SessionId>> = vec![None; 6];
        for (mut command, is_checkpoint) in steps {
            if let Command::Directory { change, .. } = &mut command
                && let DirectoryChange::Erased { root, sealed_ms, .. } = &mut **change
            {
                *sealed_ms = tree(&cached, root.0).sealed_ms.unwrap_or(0);
            }
            assert_eq!(run(&mut cached, [command.clone()]), run(&mut stored, [command]));
            if is_checkpoint {
                stored.checkpoint_and_evict();
            }
            assert_eq!(tree(&stored, ANONYMOUS).members.len(), 1, "a typed address was linked");
            let DirectoryAnswer::Pins(pins) = ask(&stored, DirectoryQuery::Pins((1..7).collect())) else { panic!() };
            assert!(pinned.iter().zip(&pins).all(|(before, now)| before.is_none() || before == now), "a pin changed");
            pinned = pins;
            for id in 1..7 {
                let own = tree(&stored, id);
                assert_eq!(own, tree(&cached, id));
                assert_eq!(own.members.iter().filter(|member| member.session == session(id)).count(), 1);
                assert!(own.members.iter().all(|member| tree(&stored, member.session.0).root() == own.root()));
                let users = own.members.iter().filter(|member| member.identifiers.source == Source::User).count();
                // Only this test gives a user ID to an existing session, which cannot leave a sealed customer.
                assert!(users <= 1 || own.sealed_ms.is_some());
            }
        }
    }
}
