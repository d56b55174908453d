//! Tests the emails that wait in their sessions. The helpers play the shard's leader.

use super::world::*;
use crate::limits::{EMAIL_SECRET_BYTES, EMAILS_MAX, OUTGOING_EMAILS_PER_SITE_MAX};
use crate::session::channels::outgoing::store::{EmailQueueRow, EmailShardRow};
use crate::state::keys;
use crate::{ChannelTask, OutgoingStep, Rejection, Reply, identifier_hash};
use proto::codec::encode;
use proto::ids::{AgentId, VisitorId};
use proto::log::command::{Command, EventBody, Party, SecretBytes};
use proto::model::action::{Act, Whose};
use proto::model::channel::{DEVICE_EMAIL, DeliveryState, FailureReason};
use proto::model::claim::{Basis, Claim};
use proto::model::customer::CustomerChange;
use proto::model::desk::About;
use proto::model::directory::IdentifierKind;
use proto::model::email::{BouncedEmail, EmailChange, EmailRules};
use proto::model::outbox::{OutboxChange, Outcome, Outgoing, Purpose, Seal, State};
use std::collections::BTreeMap;

pub(super) const ANN: Party = Party::Agent(AgentId(4));
pub(super) const TYPO: &str = "mia@hmoe.example";
pub(super) const HOME: &str = "mia@home.example";
const DELAY_MS: u64 = 60_000;

pub(super) fn golden_lines() -> Vec<(&'static str, Vec<u8>)> {
    let email = Outgoing {
        state: State::Failed,
        to: "a@b.example".into(),
        due_ms: 253,
        sealed_ms: 254,
        lease_ms: 255,
        failing_since_ms: 256,
        tries: 2,
        reason: "550".into(),
        rechecks: 3,
        ..Outgoing::new(300, Purpose::Confirmation, (250, 251), 252)
    };
    let shared = EmailShardRow { numbers: 300, upgraded_ms: 251, offline_sites: vec![SITE], are_sites_unknown: true };
    vec![
        ("email queue key", keys::email_queue(session(300))),
        (
            "email queue",
            encode(&EmailQueueRow { site: SITE, is_linked: true, emails: vec![email], unsubscribed_after: 9 }),
        ),
        ("email shard key", keys::EMAIL_SHARD.to_vec()),
        ("email shard", encode(&shared)),
    ]
}

pub(super) fn run(world: &mut World, command: Command) -> Reply {
    let reply = world.reply(command);
    assert!(!matches!(reply, Reply::Rejected(_)), "{reply:?}");
    world.deliver_all();
    world.checkpoint_and_evict();
    reply
}

pub(super) fn enter(address: &str) -> Command {
    let values = vec![("email".to_owned(), Some(address.to_owned()))];
    let change = Box::new(CustomerChange::Set { by: ANN, create: None, values });
    Command::Customer { session: session(1), site: SITE, change }
}

fn type_address(address: &str) -> Command {
    let facts = vec![("email".to_owned(), address.to_owned())];
    Command::SetVisitorInfo { session: session(1), about: About { facts, ..About::default() } }
}

pub(super) fn reply(world: &mut World, n: u64) -> u64 {
    let Reply::Sent { seq, .. } = run(world, say(1, ANN, n, "hello")) else { panic!("not sent") };
    seq
}

/// Ann has Mia's chat, after `address` was applied to it.
pub(super) fn chat(version: u16, address: Command) -> World {
    let mut world = World::single_shard();
    for command in [Command::SetShardVersion { version }, Command::Tick, login(4), presence(4, true), open(1), address]
    {
        run(&mut world, command);
    }
    run(&mut world, say(1, Party::Visitor, 1, "hi"));
    world
}

pub(super) fn outbox(change: OutboxChange) -> Command {
    Command::Outbox { session: session(1), site: SITE, change: Box::new(change) }
}

/// The leader of a closed site, whose visitor has no page open.
pub(super) struct Leader {
    pub linked: Vec<Claim>,
    pub outcome: Outcome,
    pub can_send: bool,
    pub since_ms: u64,
}

impl Leader {
    pub(super) fn new() -> Leader {
        Leader { linked: Vec::new(), outcome: Outcome::Sent, can_send: true, since_ms: 1 }
    }

    /// Lets the site's delay pass, and returns the emails that reached the mail server.
    pub(super) fn work(&self, world: &mut World) -> Vec<Outgoing> {
        world.now_ms += DELAY_MS;
        let rules = EmailRules {
            on: true,
            missed_after_s: 30,
            form_after_s: 30,
            forms_to: "desk@shop.example".into(),
            ..EmailRules::default()
        };
        let sites = BTreeMap::from([(SITE, rules.clone())]);
        let mut sent = Vec::new();
        for _ in 0..20 {
            let tasks = world.shard.email_tasks(&sites, world.now_ms);
            let Some(&(id, ChannelTask::Email { number })) = tasks.first() else { return sent };
            let work = world.shard.outgoing_work(&world.rows, id, number).unwrap().unwrap();
            let Outgoing { tries, rechecks, .. } = work.email;
            let record = |outcome| OutboxChange::Record { number, tries, outcome };
            let change = match work.next_step(&rules, world.now_ms, 0) {
                OutgoingStep::NotDue | OutgoingStep::Expire => panic!("{work:?}"),
                OutgoingStep::Record(outcome) | OutgoingStep::CollectIfClosed(outcome) => record(outcome),
                OutgoingStep::SealUnlessTaken | OutgoingStep::SealIfAbsent | OutgoingStep::Seal => {
                    let secret = SecretBytes(vec![number as u8; EMAIL_SECRET_BYTES]);
                    let linked = self.linked.clone();
                    OutboxChange::Seal(Seal { number, rechecks, linked, secret, since_ms: self.since_ms })
                }
                OutgoingStep::Send => {
                    let hash = identifier_hash(SITE, IdentifierKind::Email, &work.email.to).unwrap_or(0);
                    let stored = world.shard.find_unsubscribed(&world.rows, SITE, &[hash]).unwrap()[0];
                    let withheld = work.withheld(self.can_send, stored);
                    sent.extend(withheld.is_none().then(|| work.email.clone()));
                    record(withheld.map_or(self.outcome.clone(), |reason| work.withhold(reason)))
                }
            };
            run(world, outbox(change));
        }
        panic!("the emails stay due");
    }

    /// Like `work`, with only the purpose and the recipient of each email.
    pub(super) fn send(&self, world: &mut World) -> Vec<(Purpose, String)> {
        self.work(world).into_iter().map(|email| (email.purpose, email.to)).collect()
    }
}

fn rejecting() -> Leader {
    Leader { outcome: Outcome::Failed { reason: FailureReason::Unreachable, detail: "550".into() }, ..Leader::new() }
}

/// The newest state of the reply.
pub(super) fn state_of(world: &World, seq: u64) -> Option<(DeliveryState, Option<FailureReason>)> {
    let head = world.shard.session(&world.rows, session(1)).unwrap().unwrap().head;
    (seq..=head).rev().find_map(|at| match &world.shard.event(&world.rows, session(1), at).unwrap().unwrap().body {
        EventBody::Delivery(delivery) if delivery.of == seq => Some((delivery.state, delivery.reason)),
        _ => None,
    })
}

fn undelivered(world: &World, id: u128) -> Option<String> {
    world.shard.ticket(&world.rows, SITE, session(id)).unwrap().unwrap().undelivered
}

fn queued(world: &mut World) -> u64 {
    world.shard.emails(&world.rows, SITE, EMAILS_MAX).unwrap().1
}

fn linked_claim(address: &str) -> Claim {
    Claim { kind: IdentifierKind::Email, text: address.into(), basis: Basis::Agent, attribute: None, at_ms: 1 }
}

fn recheck(world: &mut World) {
    world.shard.recheck(&world.rows, session(1)).unwrap();
}

#[test]
fn unread_replies_leave_once_in_one_email_after_a_restart() {
    let mut world = chat(7, enter(HOME));
    let seqs = (reply(&mut world, 1), reply(&mut world, 2));
    world.shard = crate::Shard::open(ONE, 1, &world.rows).unwrap();
    let sent = Leader::new().work(&mut world);
    assert!(matches!(&sent[..], [email] if email.seqs == seqs && email.to == HOME), "{sent:?}");
    assert_eq!(state_of(&world, seqs.0), Some((DeliveryState::Sent, None)));
    run(&mut world, enter(HOME));
    assert_eq!(Leader::new().send(&mut world), []);
    assert_eq!(world.rows.count(b'k'), 0);
}

#[test]
fn reply_that_is_read_or_answered_or_has_no_address_is_not_queued() {
    let read = Command::Cursor { session: session(1), party: Party::Visitor, received: 99, read: 99 };
    for (address, next) in
        [(enter(HOME), read), (enter(HOME), say(1, Party::Visitor, 2, "ok")), (Command::Tick, Command::Tick)]
    {
        let mut world = chat(7, address);
        reply(&mut world, 1);
        run(&mut world, next);
        assert_eq!(queued(&mut world), 0);
    }
}

#[test]
fn typed_address_gets_one_request_and_then_the_waiting_replies() {
    let act = Act::Attribute { whose: Whose::Visitor, name: "email".into(), value: Some(HOME.into()) };
    let confirm = Command::Act {
        session: session(1),
        site: Some(SITE),
        from: Party::System,
        device: "confirm".into(),
        n: 0,
        cid: "link".into(),
        act,
    };
    for release in [confirm, enter(HOME)] {
        let mut world = chat(7, type_address(HOME));
        let first = reply(&mut world, 1);
        assert_eq!(Leader::new().send(&mut world), [(Purpose::Confirmation, HOME.to_owned())]);
        let second = reply(&mut world, 2);
        recheck(&mut world);
        assert_eq!(Leader::new().send(&mut world), []);
        assert_eq!(state_of(&world, second), Some((DeliveryState::Queued, Some(FailureReason::Unconfirmed))));
        run(&mut world, release);
        let sent = Leader::new().work(&mut world);
        assert!(
            matches!(&sent[..], [one] if one.purpose == Purpose::Missed && one.seqs == (first, second)),
            "{sent:?}"
        );
    }
}

#[test]
fn corrected_address_revokes_the_link_and_gets_its_own_request() {
    let mut world = chat(7, type_address(TYPO));
    reply(&mut world, 1);
    Leader::new().work(&mut world);
    let key = world.shard.email_preferences(&world.rows, session(1)).unwrap().key.unwrap();
    let address = format!("confirm {TYPO} 9");
    let proof = SecretBytes(key.sign(&address));
    let link = Command::Email { change: EmailChange::Confirm { session: session(1), address, proof } };
    run(&mut world, link.clone());
    run(&mut world, type_address(HOME));
    assert_eq!(world.reply(link), Reply::Rejected(Rejection::TargetInvalid));
    assert_eq!(Leader::new().send(&mut world), [(Purpose::Confirmation, HOME.to_owned())]);
}

#[test]
fn link_works_again_when_its_address_returns() {
    let mut world = chat(7, type_address(HOME));
    reply(&mut world, 1);
    Leader::new().work(&mut world);
    let key = world.shard.email_preferences(&world.rows, session(1)).unwrap().key.unwrap();
    let address = format!("confirm {HOME} 9");
    let link = EmailChange::Confirm { session: session(1), proof: SecretBytes(key.sign(&address)), address };
    for other in ["", TYPO].repeat(10) {
        run(&mut world, type_address(other));
        assert!(world.shard.is_forged_email_link(&world.rows, &link).unwrap());
        run(&mut world, type_address(HOME));
        assert_eq!(Leader::new().send(&mut world), []);
        assert!(!world.shard.is_forged_email_link(&world.rows, &link).unwrap());
    }
}

#[test]
fn reply_goes_to_each_address_once() {
    let mut world = chat(7, Command::Tick);
    reply(&mut world, 1);
    for (address, count) in [(HOME, 1), (TYPO, 1), (HOME, 0)] {
        run(&mut world, enter(address));
        assert_eq!(Leader::new().send(&mut world).len(), count);
    }
}

#[test]
fn linked_chat_still_queues_replies_after_its_address_is_removed() {
    let mut world = chat(7, type_address(TYPO));
    recheck(&mut world);
    run(&mut world, type_address(""));
    reply(&mut world, 1);
    assert_eq!(queued(&mut world), 1);
}

#[test]
fn leader_reads_linked_claims_only_for_a_chat_that_may_use_linked() {
    for (address, may_use_linked) in [(type_address(HOME), true), (enter(HOME), false)] {
        let mut world = chat(7, address);
        reply(&mut world, 1);
        let work = world.shard.outgoing_work(&world.rows, session(1), 1).unwrap().unwrap();
        assert_eq!(work.may_use_linked, may_use_linked);
    }
}

pub(super) fn system_message(world: &mut World, device: &str) -> u64 {
    let send = Command::Send {
        session: session(1),
        from: Party::System,
        device: device.into(),
        n: 0,
        cid: device.into(),
        text: "It has shipped".into(),
        reply_to: None,
        attachments: Vec::new(),
    };
    let Reply::Sent { seq, .. } = run(world, send) else { panic!("not sent") };
    seq
}

#[test]
fn api_keys_reply_is_emailed_like_an_agents_and_a_plug_ins_is_not() {
    let mut world = chat(7, enter(TYPO));
    system_message(&mut world, "plugin:1");
    assert_eq!(Leader::new().send(&mut world), []);
    let seq = system_message(&mut world, "rest:0a1b");
    assert_eq!(rejecting().send(&mut world), [(Purpose::Missed, TYPO.to_owned())]);
    assert_eq!(undelivered(&world, 1).as_deref(), Some(TYPO));
    run(&mut world, enter(HOME));
    assert_eq!(Leader::new().send(&mut world), [(Purpose::Missed, HOME.to_owned())]);
    assert_eq!(state_of(&world, seq), Some((DeliveryState::Sent, None)));
}

#[test]
fn answer_to_a_confirmation_mentions_the_agent_and_reopens_nothing() {
    let mut world = chat(7, type_address(HOME));
    reply(&mut world, 1);
    run(&mut world, close(1, ANN));
    let note = Command::Act {
        session: session(1),
        site: Some(SITE),
        from: Party::System,
        device: crate::DEVICE_CONFIRMATION_ANSWER.into(),
        n: 0,
        cid: crate::refused_note_cid("n").into(),
        act: Act::Note { text: "Refused.\n\nYes, it is me".into(), mentions: Vec::new() },
    };
    let Reply::Sent { seq, .. } = run(&mut world, note) else { panic!("not stored") };
    assert!(world.shard.session(&world.rows, session(1)).unwrap().unwrap().open.is_none());
    assert_eq!(world.shard.agent(&world.rows, AgentId(4)).unwrap().unwrap().mentions, [(session(1), seq)]);
}

#[test]
fn linked_customers_address_gets_the_replies_of_a_chat_without_one() {
    let mut world = chat(7, Command::Tick);
    reply(&mut world, 1);
    let leader = Leader { linked: vec![linked_claim(HOME)], ..Leader::new() };
    for expected in [1, 0] {
        recheck(&mut world);
        assert_eq!(leader.send(&mut world).len(), expected);
    }
    reply(&mut world, 2);
    assert_eq!(leader.send(&mut world), [(Purpose::Missed, HOME.to_owned())]);
}

#[test]
fn linked_address_gets_earlier_replies_before_its_recheck() {
    for former in [Vec::new(), vec![linked_claim(TYPO)]] {
        for leader in [Leader::new(), rejecting()] {
            let mut world = chat(7, Command::Tick);
            recheck(&mut world);
            let first = reply(&mut world, 1);
            let earlier = Leader { linked: former.clone(), ..Leader::new() };
            assert_eq!(earlier.send(&mut world).len(), former.len());
            let second = reply(&mut world, 2);
            let leader = Leader { linked: vec![linked_claim(HOME)], ..leader };
            let sent = leader.work(&mut world);
            assert!(matches!(&sent[..], [one] if one.seqs == (first, second) && one.to == HOME), "{sent:?}");
            assert_eq!(state_of(&world, first), state_of(&world, second));
            recheck(&mut world);
            assert_eq!(leader.send(&mut world), []);
        }
    }
}

#[test]
fn failure_or_bounce_returns_the_chat_until_the_address_is_corrected() {
    for is_bounce in [false, true] {
        let mut world = chat(7, enter(TYPO));
        let first = reply(&mut world, 1);
        run(&mut world, close(1, ANN));
        let leader = if is_bounce { Leader::new() } else { rejecting() };
        leader.work(&mut world);
        let to = TYPO.to_owned();
        let bounced =
            BouncedEmail { session: session(1), site: SITE, first, to, is_confirmation: false, reason: "550".into() };
        let bounce = Command::Email { change: EmailChange::Bounced(Box::new(bounced)) };
        run(&mut world, bounce.clone());
        assert_eq!(undelivered(&world, 1).as_deref(), Some(TYPO));
        assert_eq!(state_of(&world, first), Some((DeliveryState::Failed, Some(FailureReason::Unreachable))));
        assert_eq!(queued(&mut world), 1);

        run(&mut world, enter(HOME));
        assert_eq!(Leader::new().send(&mut world), [(Purpose::Missed, HOME.to_owned())]);
        run(&mut world, bounce);
        assert_eq!((undelivered(&world, 1), queued(&mut world)), (None, 0));
    }
}

#[test]
fn sign_in_passes_on_a_read_and_a_failure() {
    for is_read in [false, true] {
        let mut world = chat(7, enter(TYPO));
        reply(&mut world, 1);
        let visitor = VisitorId(9);
        let own = session(9);
        run(
            &mut world,
            Command::Identify { session: own, site: SITE, visitor, token: [9; 32], proof: [9; 32], until_ms: u64::MAX },
        );
        run(&mut world, Command::Merge { session: session(1), token: [7; 32], into: own });
        if is_read {
            run(&mut world, Command::Cursor { session: own, party: Party::Visitor, received: 99, read: 99 });
        }
        assert_eq!(rejecting().send(&mut world).is_empty(), is_read);
        assert_eq!(undelivered(&world, 9).as_deref(), (!is_read).then_some(TYPO));
    }
}

#[test]
fn unsubscribing_stops_missed_replies_but_no_transcript_and_can_be_undone() {
    let mut world = chat(7, enter(HOME));
    let address = identifier_hash(SITE, IdentifierKind::Email, HOME).unwrap();
    run(&mut world, Command::SetSubscription { site: SITE, address, is_unsubscribed: true });
    let seq = reply(&mut world, 1);
    let change = EmailChange::RequestTranscript { session: session(1), id: 1, to: String::new(), limited: true };
    run(&mut world, Command::Email { change });
    assert_eq!(Leader::new().send(&mut world), [(Purpose::Transcript, HOME.to_owned())]);
    assert_eq!(state_of(&world, seq), Some((DeliveryState::Failed, Some(FailureReason::Unsubscribed))));
    run(&mut world, Command::SetSubscription { site: SITE, address, is_unsubscribed: false });
    reply(&mut world, 2);
    assert_eq!(Leader::new().send(&mut world), [(Purpose::Missed, HOME.to_owned())]);
}

#[test]
fn unsubscribed_visitors_email_is_answered_until_they_chat_or_unsubscribe() {
    let address = identifier_hash(SITE, IdentifierKind::Email, HOME).unwrap();
    let unsubscribe = outbox(OutboxChange::Subscription { address, is_unsubscribed: true });
    for end in [say(1, Party::Visitor, 2, "I am back"), unsubscribe] {
        let mut world = chat(7, enter(HOME));
        run(&mut world, Command::SetSubscription { site: SITE, address, is_unsubscribed: true });
        let mut email = send_with_cid(1, Party::Visitor, "email", "Any news?");
        let Command::Send { device, .. } = &mut email else { panic!("not a message") };
        *device = DEVICE_EMAIL.into();
        run(&mut world, email);
        for n in [1, 2] {
            reply(&mut world, n);
            assert_eq!(Leader::new().send(&mut world), [(Purpose::Missed, HOME.to_owned())]);
        }
        run(&mut world, end);
        reply(&mut world, 3);
        assert_eq!(Leader::new().send(&mut world), []);
    }
}

#[test]
fn refused_account_counts_as_an_attempt_but_starts_no_expiry() {
    let mut world = chat(7, enter(HOME));
    reply(&mut world, 1);
    let outcome = Outcome::AccountRefused { detail: "535".into(), due_ms: world.now_ms + 10 * DELAY_MS };
    assert_eq!(Leader { outcome, ..Leader::new() }.send(&mut world).len(), 1);
    let email = world.shard.emails(&world.rows, SITE, EMAILS_MAX).unwrap().0.remove(0);
    assert_eq!((email.tries, email.reason.as_str(), email.since_ms), (1, "535", 0));
}

#[test]
fn reply_shows_that_the_site_cannot_send_and_needs_no_agent() {
    let mut world = chat(7, enter(HOME));
    let seq = reply(&mut world, 1);
    assert_eq!(Leader { can_send: false, ..Leader::new() }.send(&mut world), []);
    assert_eq!(state_of(&world, seq), Some((DeliveryState::Failed, Some(FailureReason::AccountOff))));
    assert_eq!((undelivered(&world, 1), queued(&mut world)), (None, 0));
}

#[test]
fn reply_whose_account_stays_unavailable_returns_the_chat_after_a_day() {
    let mut world = chat(7, enter(HOME));
    let seq = reply(&mut world, 1);
    run(&mut world, close(1, ANN));
    let outcome = Outcome::Retry { detail: "off".into(), due_ms: u64::MAX };
    let number = Leader { outcome, ..Leader::new() }.work(&mut world)[0].number;
    assert_eq!((state_of(&world, seq), undelivered(&world, 1)), (None, None));
    world.now_ms += 86_400_000;
    let work = world.shard.outgoing_work(&world.rows, session(1), number).unwrap().unwrap();
    let outcome = work.retry("off".into(), world.now_ms);
    run(&mut world, outbox(OutboxChange::Record { number, tries: 1, outcome }));
    assert_eq!(state_of(&world, seq), Some((DeliveryState::Failed, Some(FailureReason::Expired))));
    assert_eq!(undelivered(&world, 1).as_deref(), Some(HOME));
}

#[test]
fn reply_behind_a_postponed_email_does_not_expire() {
    let mut world = chat(7, enter(HOME));
    reply(&mut world, 1);
    let postponed = |due_ms| Outcome::Postponed { due_ms };
    let number = Leader { outcome: postponed(u64::MAX), ..Leader::new() }.work(&mut world)[0].number;
    reply(&mut world, 2);
    world.now_ms += 3 * 86_400_000;
    let outcome = postponed(world.now_ms);
    run(&mut world, outbox(OutboxChange::Record { number, tries: 0, outcome }));
    assert_eq!(Leader::new().send(&mut world).len(), 2);
}

#[test]
fn full_site_refuses_a_transcript_and_returns_a_missed_reply_to_agents() {
    let mut world = chat(7, enter(HOME));
    let kept = Outgoing { state: State::Failed, due_ms: u64::MAX, ..Outgoing::new(1, Purpose::Transcript, (1, 1), 1) };
    for other in 0..OUTGOING_EMAILS_PER_SITE_MAX as u128 {
        world.shard.work.put_outgoing(SITE, session(other + 2), kept.clone());
    }
    let change = EmailChange::RequestTranscript { session: session(1), id: 1, to: HOME.into(), limited: true };
    assert!(matches!(world.reply(Command::Email { change }), Reply::Rejected(Rejection::LimitReached(_))));
    let seq = reply(&mut world, 1);
    run(&mut world, close(1, ANN));
    assert_eq!(Leader::new().send(&mut world), []);
    assert_eq!(state_of(&world, seq), Some((DeliveryState::Failed, Some(FailureReason::Other))));
    assert_eq!(undelivered(&world, 1).as_deref(), Some(HOME));
    assert_eq!(world.shard.emails_count(&world.rows).unwrap(), (0, OUTGOING_EMAILS_PER_SITE_MAX));
}

#[test]
fn offline_message_is_queued_only_on_a_listed_site() {
    let mut world = World::single_shard();
    for command in [Command::SetShardVersion { version: 7 }, open(1), say(1, Party::Visitor, 1, "hi")] {
        run(&mut world, command);
    }
    assert_eq!(queued(&mut world), 0);
    run(&mut world, Command::SetOfflineSites { sites: vec![SITE] });
    run(&mut world, say(1, Party::Visitor, 2, "anyone?"));
    assert_eq!(Leader::new().send(&mut world), [(Purpose::Offline, String::new())]);
}

#[test]
fn lease_keeps_a_second_leader_from_sending_and_erasure_ends_it() {
    let mut world = chat(7, enter(HOME));
    let change = EmailChange::RequestTranscript { session: session(1), id: 1, to: HOME.into(), limited: true };
    run(&mut world, Command::Email { change });
    let start = |lease_ms| outbox(OutboxChange::Start { number: 1, tries: 0, lease_ms });
    assert_eq!(world.reply(start(50_000)), Reply::Done);
    assert_eq!(world.reply(start(51_000)), Reply::Rejected(Rejection::Changed));
    world.now_ms = 50_000;
    assert_eq!(world.reply(start(80_000)), Reply::Done);
    run(&mut world, close(1, ANN));
    run(&mut world, Command::Erase { session: session(1), upto: u64::MAX, forget: true });
    assert_eq!(world.rows.count(b'k'), 0);
}

#[test]
fn only_a_failed_email_can_be_retried_or_discarded() {
    let mut world = chat(7, enter(HOME));
    reply(&mut world, 1);
    let outcome = Outcome::Retry { detail: "451".into(), due_ms: u64::MAX };
    let number = Leader { outcome, ..Leader::new() }.work(&mut world)[0].number;
    let session = session(1);
    let assert_refused = |world: &mut World, refusal: Reply| {
        for change in [EmailChange::Retry { session, number }, EmailChange::Discard { session, number }] {
            assert_eq!(world.reply(Command::Email { change }), refusal);
        }
    };
    assert_refused(&mut world, Reply::Rejected(Rejection::Changed));
    assert_eq!(queued(&mut world), 1);
    let outcome = Outcome::Failed { reason: FailureReason::Unreachable, detail: "550".into() };
    run(&mut world, outbox(OutboxChange::Record { number, tries: 1, outcome }));
    run(&mut world, Command::Email { change: EmailChange::Discard { session, number } });
    assert_eq!(queued(&mut world), 0);
    assert_refused(&mut world, Reply::Rejected(Rejection::UnknownSession));
}
