//! Tests ticket numbers, priorities and statuses, the order of emails in the queue, and SLA targets per channel.

use super::world::*;
use crate::desk::SEAT_DEFAULT;
use crate::reports::sla::SiteSlaRow;
use crate::state::keys;
use crate::{NumberKey, NumberRow, Reconciliation, Rejection, Reply, Shard, Ticket};
use proto::codec::encode;
use proto::ids::{AgentId, SiteId};
use proto::log::command::{Command, Party};
use proto::model::action::{Act, Whose};
use proto::model::desk::{About, Channel, SeatRules};
use proto::model::sla::{SiteSla, SlaSchedule, SlaTargets};
use proto::model::ticket::{Priority, TicketChange};
use proto::peer::search::Standing;

const ANN: Party = Party::Agent(AgentId(4));
const BOB: Party = Party::Agent(AgentId(5));

fn site_sla() -> SiteSla {
    let targets = |seconds| SlaTargets { first_response_s: Some(seconds), next_response_s: None };
    let schedule = SlaSchedule { targets: targets(120), teams: Vec::new(), warning_percent: 50, open: None };
    SiteSla { schedule, channels: vec![(Channel::EMAIL, targets(3_600))] }
}

pub(super) fn golden_lines() -> Vec<(&'static str, Vec<u8>)> {
    vec![
        ("last number key", keys::number((SiteId(7), NumberKey::Last))),
        ("session number key", keys::number((SiteId(7), NumberKey::Session(session(300))))),
        ("number key", keys::number((SiteId(7), NumberKey::Number(42)))),
        ("number", encode(&NumberRow { number: 42, session: session(300), conversation: 3 })),
        ("site sla", encode(&SiteSlaRow { sla: site_sla() })),
    ]
}

/// A site where the sessions 1, 2 and so on wait on these channels. Ann has one slot, and is offline.
fn site(version: u16, channels: &[Channel]) -> World {
    let mut world = World::single_shard();
    world.apply(Command::SetShardVersion { version });
    world.apply(login(4));
    set_capacity(&mut world, 1);
    for (id, channel) in (1..).zip(channels) {
        world.apply(open(id));
        let about = About { channel: *channel, ..About::default() };
        assert_eq!(world.reply(Command::SetVisitorInfo { session: session(id), about }), Reply::Done);
        run(&mut world, say(id, Party::Visitor, 1, "hello"));
    }
    world
}

fn set_capacity(world: &mut World, capacity: u32) {
    run(world, Command::PutSeat { site: SITE, agent: AgentId(4), rules: SeatRules { capacity, ..SEAT_DEFAULT } });
}

/// Applies the command and its mails. Everything is then read from rows again.
fn run(world: &mut World, command: Command) -> Reply {
    let reply = world.reply(command);
    world.deliver_all();
    world.checkpoint_and_evict();
    reply
}

fn mark(world: &mut World, id: u128, by: Party, change: TicketChange) -> Reply {
    run(world, Command::Ticket { session: session(id), site: SITE, by, open: Some(1), change })
}

fn queue(world: &World) -> Vec<u128> {
    world.shard.waiting(&world.rows, SITE, 10).unwrap().0.iter().map(|one| one.session.0).collect()
}

fn number(world: &World, id: u128) -> Option<u64> {
    world.shard.find_number(&world.rows, SITE, NumberKey::Session(session(id))).unwrap().map(|row| row.number)
}

fn ticket(world: &World, id: u128) -> Ticket {
    world.shard.ticket(&world.rows, SITE, session(id)).unwrap().unwrap()
}

fn line(world: &World, id: u128) -> proto::client::InboxLine {
    world.shard.inbox_summary(&world.rows, session(id)).unwrap().unwrap()
}

fn reopen(id: u128) -> Command {
    let (device, cid, act) = ("d".into(), "reopen".into(), Act::Reopen { conversation: 1 });
    Command::Act { session: session(id), site: Some(SITE), from: ANN, device, n: 0, cid, act }
}

#[test]
fn each_conversation_keeps_one_number() {
    let mut world = site(5, &[Channel::WEB; 2]);
    run(&mut world, close(1, Party::Visitor));
    run(&mut world, reopen(1));
    assert_eq!((queue(&world), number(&world, 1), number(&world, 2)), (vec![2, 1], Some(1), Some(2)));
    run(&mut world, close(2, Party::Visitor));
    run(&mut world, say(2, Party::Visitor, 2, "another question"));
    assert_eq!(number(&world, 2), Some(3));
    let find = |site| world.shard.find_number(&world.rows, site, NumberKey::Number(2)).unwrap();
    assert_eq!(find(SITE), Some(NumberRow { number: 2, session: session(2), conversation: 1 }));
    assert_eq!(find(SiteId(2)), None);
}

#[test]
fn version_4_conversation_is_numbered_when_it_returns() {
    let mut world = site(4, &[Channel::WEB]);
    assert_eq!(world.rows.count(b'#'), 0);
    world.apply(Command::SetShardVersion { version: 5 });
    run(&mut world, close(1, Party::Visitor));
    run(&mut world, reopen(1));
    assert_eq!(number(&world, 1), Some(1));
}

#[test]
fn conversations_open_at_the_upgrade_are_numbered_in_place() {
    let mut world = site(4, &[Channel::WEB; 3]);
    run(&mut world, close(2, Party::Visitor));
    run(&mut world, Command::SetShardVersion { version: 5 });
    let scan = world.shard.next_identifier_report(&world.rows).unwrap().unwrap();
    for _ in 0..2 {
        run(&mut world, scan.clone());
        assert_eq!([1, 2, 3].map(|id| number(&world, id)), [Some(1), None, Some(2)]);
    }
    assert_eq!(queue(&world), [1, 3]);
}

#[test]
fn restore_skips_ticket_numbers_and_recovers_undelivered_shard_mail() {
    let mut world = site(5, &[Channel::WEB]);
    world.apply(open(2));
    world.apply(say(2, Party::Visitor, 1, "hello"));
    let change = TicketChange::Priority(Priority::High);
    world.apply(Command::Ticket { session: session(2), site: SITE, by: ANN, open: Some(1), change });
    world.checkpoint();
    let mut all = Reconciliation::new(1);
    all.skip_numbers(500);
    all.read(&world.rows).unwrap();
    let (changes, _) = all.changes(ONE, &world.rows, &|_| None).unwrap();
    world.rows.write(changes);
    world.shard = Shard::open(ONE, 1, &world.rows).unwrap();
    world.apply(open(3));
    run(&mut world, say(3, Party::Visitor, 1, "hello"));
    assert_eq!([1, 2, 3].map(|id| number(&world, id)), [Some(1), Some(502), Some(503)]);
    assert_eq!(queue(&world), [2, 1, 3]);
}

#[test]
fn priority_reorders_the_queue_and_keeps_the_age() {
    let mut world = site(5, &[Channel::WEB; 3]);
    mark(&mut world, 2, BOB, TicketChange::Priority(Priority::High));
    mark(&mut world, 3, BOB, TicketChange::Priority(Priority::Urgent));
    assert_eq!(queue(&world), [3, 2, 1]);
    mark(&mut world, 2, BOB, TicketChange::Priority(Priority::Normal));
    assert_eq!(queue(&world), [3, 1, 2]);
    run(&mut world, presence(4, true));
    assert_eq!((line(&world, 3).state, ticket(&world, 3).priority), (Standing::Open, Priority::Urgent));
    run(&mut world, close(3, ANN));
    run(&mut world, say(3, Party::Visitor, 2, "another question"));
    assert_eq!(queue(&world), [2, 3]);
    let late = mark(&mut world, 3, BOB, TicketChange::Priority(Priority::High));
    assert_eq!(late, Reply::Rejected(Rejection::Changed));
}

#[test]
fn live_visitor_is_served_before_older_emails() {
    let channels = [Channel::EMAIL, Channel::EMAIL, Channel::WEB];
    assert_eq!(queue(&site(4, &channels)), [1, 2, 3]);
    let mut world = site(5, &channels);
    assert_eq!(queue(&world), [3, 1, 2]);
    assert_eq!(world.shard.positions(&world.rows, SITE, &[session(3)]).unwrap()[0].position, 1);
    run(&mut world, presence(4, true));
    assert_eq!(queue(&world), [1, 2]);

    let mut world = site(5, &channels);
    mark(&mut world, 2, BOB, TicketChange::Priority(Priority::High));
    assert_eq!(queue(&world), [2, 3, 1]);
}

#[test]
fn waiting_status_frees_the_agents_capacity_until_the_customer_writes() {
    let mut world = site(5, &[Channel::WEB; 2]);
    run(&mut world, presence(4, true));
    let wait = TicketChange::Wait { seen: 2 };
    assert_eq!(mark(&mut world, 1, BOB, wait), Reply::Rejected(Rejection::NotYours));
    assert_eq!(mark(&mut world, 1, ANN, TicketChange::Wait { seen: 0 }), Reply::Rejected(Rejection::Changed));
    assert_eq!([mark(&mut world, 1, ANN, wait), mark(&mut world, 1, ANN, wait)], [Reply::Done, Reply::Done]);
    assert_eq!((line(&world, 1).state, line(&world, 2).state), (Standing::Snoozed, Standing::Open));
    assert!(ticket(&world, 1).is_waiting);

    set_capacity(&mut world, 2);
    run(&mut world, say(1, Party::Visitor, 2, "here it is"));
    assert_eq!(mark(&mut world, 1, ANN, wait), Reply::Rejected(Rejection::Changed), "a late retry hides no answer");
    assert_eq!((line(&world, 1).state, ticket(&world, 1).is_waiting), (Standing::Open, false));
}

#[test]
fn spam_is_closed_until_it_is_reopened() {
    let mut world = site(5, &[Channel::WEB; 3]);
    run(&mut world, presence(4, true));
    assert_eq!(mark(&mut world, 1, BOB, TicketChange::Spam(true)), Reply::Rejected(Rejection::NotYours));
    assert!(!ticket(&world, 1).is_spam);
    assert_eq!(mark(&mut world, 2, Party::System, TicketChange::Spam(true)), Reply::Done);
    assert_eq!(mark(&mut world, 1, ANN, TicketChange::Spam(true)), Reply::Done);
    assert_eq!([1, 2, 3].map(|id| line(&world, id).state), [Standing::Closed, Standing::Closed, Standing::Open]);
    assert!(ticket(&world, 1).is_spam);
    assert_eq!(world.shard.conversation_times(&world.rows, SITE, session(1)).unwrap(), None);
    run(&mut world, reopen(1));
    assert_eq!((queue(&world), ticket(&world, 1).is_spam), (vec![1], false));
}

#[test]
fn spam_stays_closed_and_is_listed_until_it_is_cleared_or_erased() {
    let mut world = site(5, &[Channel::WEB; 2]);
    let spam = |world: &World| world.shard.spam_lines(&world.rows, SITE, None, 10).unwrap();
    for id in [1, 2] {
        assert_eq!(mark(&mut world, id, Party::System, TicketChange::Spam(true)), Reply::Done);
    }
    assert_eq!(spam(&world).iter().map(|line| line.preview.as_str()).collect::<Vec<_>>(), ["hello"; 2]);
    assert_eq!(world.shard.filtered_emails(&world.rows, SITE, None, 10).unwrap(), []);
    let reader = world.shard.inbox_reader(SITE);
    let closed = reader.page(&world.rows, &super::inbox::ALL, crate::InboxOrder::Activity, None, 10).unwrap();
    assert_eq!(closed.positions.len(), 2);
    let change = TicketChange::Spam(false);
    run(&mut world, Command::Ticket { session: session(1), site: SITE, by: Party::System, open: None, change });
    assert_eq!(spam(&world).len(), 1);
    run(&mut world, Command::Erase { session: session(2), upto: u64::MAX, forget: true });
    let prefix = keys::inbox_dated_all(SITE, keys::Dated::Spam);
    crate::state::rows::Rows::scan(&world.rows, &prefix, None, false, &mut |key, _| panic!("{key:?}")).unwrap();
}

#[test]
fn unread_flag_appears_in_the_inbox_row() {
    let mut world = site(5, &[Channel::WEB]);
    run(&mut world, presence(4, true));
    run(&mut world, say(1, ANN, 1, "let me check"));
    for on in [true, false] {
        assert_eq!(mark(&mut world, 1, ANN, TicketChange::Unread(on)), Reply::Done);
        assert_eq!(line(&world, 1).unread, u64::from(on));
    }
}

#[test]
fn channel_sla_target_overrides_the_sites_target() {
    let mut world = site(5, &[Channel::WEB, Channel::EMAIL]);
    run(&mut world, Command::SetSiteSla { site: SITE, sla: Box::new(site_sla()) });
    world.shard = Shard::open(ONE, 1, &world.rows).unwrap();
    let allowed_ms = |id| line(&world, id).sla.unwrap().due_ms - line(&world, id).waits_since_ms.unwrap();
    assert_eq!([1, 2].map(allowed_ms), [120_000, 3_600_000]);
    let late = world.shard.inbox_reader(SITE).sla_counts(&world.rows, world.now_ms + 600_000).unwrap();
    assert_eq!(late.breached, 1);
}

#[test]
fn setting_an_attribute_cannot_change_ticket_fields() {
    for (version, name, is_stored) in
        [(4, "$status", true), (5, "$status", false), (4, "\u{7f}$status", false), (5, "\u{7f}$status", false)]
    {
        let mut world = site(version, &[Channel::WEB]);
        let act = Act::Attribute { whose: Whose::Conversation, name: name.into(), value: Some("spam".into()) };
        let (device, cid) = ("d".into(), "set".into());
        let set = Command::Act { session: session(1), site: Some(SITE), from: ANN, device, n: 0, cid, act };
        assert_eq!(run(&mut world, set) == Reply::Rejected(Rejection::ActInvalid), !is_stored, "{version} {name}");
        run(&mut world, Command::SetShardVersion { version: 5 });
        assert!(!ticket(&world, 1).is_spam);
        assert_eq!(mark(&mut world, 1, Party::System, TicketChange::Spam(true)), Reply::Done);
        let shown = world.shard.session(&world.rows, session(1)).unwrap().unwrap().attributes;
        let names: Vec<&str> = shown.iter().map(|(_, name, _)| name.as_str()).collect();
        assert_eq!(names, ["_$status", "$status"][usize::from(!is_stored)..]);
    }
}
