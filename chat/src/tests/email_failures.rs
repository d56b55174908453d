//! Tests how a chat returns to agents when their reply cannot be emailed.

use super::world::*;
use crate::limits::{EMAIL_SECRET_BYTES, EMAILS_MAX};
use crate::{Rejection, Reply, Turn};
use proto::ids::{AgentId, SiteId, VisitorId};
use proto::log::command::{Command, Party, SecretBytes};
use proto::model::customer::CustomerChange;
use proto::model::desk::About;
use proto::model::email::*;
use proto::model::ticket::TicketChange;

const ANN: Party = Party::Agent(AgentId(4));
const TYPO: &str = "mia@hmoe.example";

fn run(world: &mut World, command: Command) -> Reply {
    let reply = world.reply(command);
    assert!(!matches!(reply, Reply::Rejected(_)), "{reply:?}");
    world.deliver_all();
    world.checkpoint_and_evict();
    reply
}

fn set_address(address: &str) -> Command {
    let values = vec![("email".to_owned(), Some(address.to_owned()))];
    let change = Box::new(CustomerChange::Set { by: ANN, create: None, values });
    Command::Customer { session: session(1), site: SITE, change }
}

/// Ann has Mia's chat, in which `author` has replied. Returns the reply's seq.
fn answered(version: u16, author: Party) -> (World, u64) {
    let mut world = World::single_shard();
    for command in [Command::SetShardVersion { version }, Command::Tick, login(4), presence(4, true), open(1)] {
        run(&mut world, command);
    }
    run(&mut world, set_address(TYPO));
    run(&mut world, say(1, Party::Visitor, 1, "hi"));
    let Reply::Sent { seq, .. } = run(&mut world, say(1, author, 1, "hello")) else { panic!("not sent") };
    (world, seq)
}

fn emails(world: &mut World) -> Vec<Email> {
    world.shard.emails(&world.rows, SITE, EMAILS_MAX).unwrap().0
}

fn stages(world: &mut World) -> Vec<EmailStage> {
    emails(world).iter().map(|email| email.stage).collect()
}

/// Queues the email about the message at `seq`, and logs the result of its first attempt.
fn attempt(world: &mut World, seq: u64, delivery_outcome: EmailOutcome) {
    let found = vec![EmailCandidate { site: SITE, session: session(1), kind: EmailKind::Missed, seq, due_ms: 0 }];
    let step = EmailStep { version: 0, after: 0, missed: 0, found };
    run(world, Command::Email { change: EmailChange::Step(Box::new(step)) });
    let Email { session, kind, number, tries, .. } = emails(world)[0];
    let result = EmailResult { session, kind, number, tries, delivery_outcome };
    run(world, Command::Email { change: EmailChange::Results(vec![result]) });
}

fn rejected() -> EmailOutcome {
    EmailOutcome::Dead { reason: "550 no such user".into(), due_ms: u64::MAX }
}

fn bounce(site: SiteId, first: u64) -> Command {
    let bounced = BouncedEmail {
        session: session(1),
        site,
        first,
        to: TYPO.into(),
        is_confirmation: false,
        reason: "550".into(),
    };
    Command::Email { change: EmailChange::Bounced(Box::new(bounced)) }
}

/// Returns whether Ann has the chat and owes an answer, and the recipient that is marked as undelivered.
fn state(world: &World) -> (bool, Option<String>) {
    let has_it = world.shard.with_session(&world.rows, session(1), |one| one.check_write_access(ANN).is_none());
    let ticket = world.shard.ticket(&world.rows, SITE, session(1)).unwrap().unwrap();
    assert_eq!(ticket.conversation, 1);
    (has_it.unwrap().unwrap() && matches!(ticket.turn, Turn::Owed { .. }), ticket.undelivered)
}

#[test]
fn failed_email_returns_the_chat_and_is_sent_to_a_corrected_address() {
    let awaiting = EmailOutcome::ConfirmationRequested { due_ms: u64::MAX };
    for outcome in [rejected(), EmailOutcome::Finished, awaiting] {
        let (mut world, seq) = answered(6, ANN);
        run(&mut world, close(1, ANN));
        attempt(&mut world, seq, outcome.clone());
        if outcome != rejected() {
            assert_eq!(state(&world), (false, None));
            run(&mut world, bounce(SITE, seq));
        }
        assert_eq!(state(&world), (true, Some(TYPO.into())), "{outcome:?}");
        assert_eq!(stages(&mut world), [EmailStage::Dead]);

        run(&mut world, set_address("mia@home.example"));
        assert_eq!(state(&world).1, None);
        let email = emails(&mut world).remove(0);
        assert_eq!((email.stage, email.first), (EmailStage::Collecting, seq));
        assert_ne!(email.reason, AWAITING_CONFIRMATION_TEXT);
    }
}

#[test]
fn address_that_is_corrected_before_the_bounce_gets_the_reply_once() {
    for outcome in [EmailOutcome::Finished, EmailOutcome::ConfirmationRequested { due_ms: u64::MAX }] {
        let (mut world, seq) = answered(6, ANN);
        attempt(&mut world, seq, outcome);
        run(&mut world, set_address("mia@home.example"));
        run(&mut world, bounce(SITE, seq));
        assert_eq!(state(&world), (false, None));
        let emails = emails(&mut world);
        let is_due = |email: &Email| email.first == seq && email.reason.is_empty() && email.due_ms < u64::MAX;
        assert!(matches!(&emails[..], [email] if is_due(email)), "{emails:?}");
    }
}

#[test]
fn reading_the_reply_in_the_chat_removes_the_mark_and_needs_no_new_email() {
    let (mut world, seq) = answered(6, ANN);
    run(&mut world, bounce(SITE, seq));
    run(&mut world, Command::Cursor { session: session(1), party: Party::Visitor, received: seq, read: seq });
    assert_eq!(state(&world).1, None);
    run(&mut world, set_address("mia@home.example"));
    assert_eq!(stages(&mut world), [EmailStage::Dead]);
}

#[test]
fn repeated_bounce_is_ignored_and_later_ones_share_one_email() {
    let (mut world, seq) = answered(6, ANN);
    run(&mut world, bounce(SITE, seq));
    run(&mut world, close(1, ANN));
    run(&mut world, bounce(SITE, seq));
    assert_eq!(state(&world), (false, Some(TYPO.into())));

    let (mut world, seq) = answered(6, ANN);
    run(&mut world, bounce(SITE, seq));
    let Reply::Sent { seq: again, .. } = run(&mut world, say(1, ANN, 2, "again")) else { panic!("not sent") };
    assert_eq!(state(&world), (false, None));
    run(&mut world, bounce(SITE, again));
    assert_eq!(state(&world), (true, Some(TYPO.into())));
    let emails = emails(&mut world);
    assert!(matches!(&emails[..], [email] if email.first == seq && email.upto >= again), "{emails:?}");
}

#[test]
fn failed_email_leaves_the_chat_alone_if_no_agents_reply_is_unread() {
    let spam =
        Command::Ticket { session: session(1), site: SITE, by: ANN, open: Some(1), change: TicketChange::Spam(true) };
    let answer = say(1, Party::Visitor, 2, "thanks");
    let block = Command::Block { session: session(1), until_ms: Some(u64::MAX >> 1) };
    for (version, author, next) in
        [(6, Party::System, Command::Tick), (5, ANN, Command::Tick), (6, ANN, spam), (6, ANN, answer), (6, ANN, block)]
    {
        let (mut world, seq) = answered(version, author);
        run(&mut world, next.clone());
        world.apply(close(1, Party::System));
        attempt(&mut world, seq, rejected());
        assert_eq!(state(&world), (false, None), "{version} {author:?} {next:?}");
    }
}

#[test]
fn bounce_for_another_site_or_an_unknown_message_is_refused() {
    let (mut world, seq) = answered(6, ANN);
    for command in [bounce(SiteId(9), seq), bounce(SITE, 0), bounce(SITE, u64::MAX)] {
        assert_eq!(world.reply(command), Reply::Rejected(Rejection::UnknownSession));
    }
    assert_eq!((state(&world), stages(&mut world)), ((false, None), Vec::new()));
}

/// Mia signs in, and continues in session 9.
fn sign_in(world: &mut World) {
    let own = session(9);
    let visitor = VisitorId(9);
    run(
        world,
        Command::Identify { session: own, site: SITE, visitor, token: [9; 32], proof: [9; 32], until_ms: u64::MAX },
    );
    run(world, Command::Merge { session: session(1), token: [7; 32], into: own });
}

/// The email about the message at `seq` is rejected, before or after Mia signs in.
fn fail_and_sign_in(world: &mut World, seq: u64, fails_first: bool) {
    if fails_first {
        attempt(world, seq, rejected());
    }
    sign_in(world);
    if !fails_first {
        attempt(world, seq, rejected());
    }
}

/// The recipient that the verified session marks as undelivered.
fn own_undelivered(world: &World) -> Option<String> {
    world.shard.ticket(&world.rows, SITE, session(9)).unwrap().unwrap().undelivered
}

fn set_own_address(by: Party, address: &str) -> Command {
    let values = vec![("email".to_owned(), Some(address.to_owned()))];
    let change = Box::new(CustomerChange::Set { by, create: Some(VisitorId(9)), values });
    Command::Customer { session: session(9), site: SITE, change }
}

/// The confirmed address of the anonymous session.
fn earlier_address(world: &World) -> Option<String> {
    world.shard.with_session(&world.rows, session(1), |one| one.attribute("email").map(str::to_owned)).unwrap().unwrap()
}

fn own_cursor(received: u64, read: u64) -> Command {
    Command::Cursor { session: session(9), party: Party::Visitor, received, read }
}

#[test]
fn failed_email_returns_the_chat_that_continues_after_a_sign_in() {
    for is_resolved in [false, true] {
        let (mut world, seq) = answered(6, ANN);
        if is_resolved {
            run(&mut world, close(1, ANN));
        }
        sign_in(&mut world);
        attempt(&mut world, seq, rejected());
        // The page has loaded the chat, but has not shown it.
        run(&mut world, own_cursor(u64::MAX, 0));
        let own = |world: &World| world.shard.ticket(&world.rows, SITE, session(9)).unwrap().unwrap();
        assert_eq!(own(&world).undelivered.as_deref(), Some(TYPO));
        assert!(matches!(own(&world).turn, Turn::Owed { .. }), "{is_resolved}");
        assert!(world.shard.session(&world.rows, session(1)).unwrap().unwrap().open.is_none());
        run(&mut world, own_cursor(u64::MAX, u64::MAX));
        assert_eq!(own(&world).undelivered, None);
    }
}

#[test]
fn reading_past_a_sign_in_reads_the_earlier_replies() {
    for (version, is_read) in [(5, false), (6, true)] {
        let (mut world, seq) = answered(version, ANN);
        sign_in(&mut world);
        let read = |world: &World| world.shard.session(&world.rows, session(1)).unwrap().unwrap().visitor_cursor.read;
        run(&mut world, own_cursor(u64::MAX, 0));
        assert!(read(&world) < seq);
        run(&mut world, own_cursor(u64::MAX, u64::MAX));
        assert_eq!(read(&world) >= seq, is_read);
        run(&mut world, bounce(SITE, seq));
        assert!(!is_read || stages(&mut world).is_empty());
    }
}

#[test]
fn unsubscribing_after_a_sign_in_covers_only_a_user_with_that_address() {
    for (address, is_unsubscribed) in [("Mia@hmoe.example", true), ("ben@home.example", false)] {
        let (mut world, seq) = answered(6, ANN);
        sign_in(&mut world);
        run(&mut world, set_own_address(Party::System, address));
        attempt(&mut world, seq, EmailOutcome::Sealed { secret: SecretBytes(vec![1; EMAIL_SECRET_BYTES]) });
        let preferences = |world: &World, id| world.shard.email_preferences(&world.rows, session(id)).unwrap();
        let secret = SecretBytes(preferences(&world, 1).key.unwrap().unsubscribe_key());
        run(&mut world, Command::Email { change: EmailChange::Unsubscribe { session: session(1), secret } });
        assert_eq!(preferences(&world, 9).unsubscribed, is_unsubscribed);
    }
}

#[test]
fn address_that_is_added_after_a_failure_gets_the_reply_only_from_an_agent() {
    for (by, fails_first) in [(ANN, true), (ANN, false), (Party::System, true)] {
        let (mut world, seq) = answered(6, ANN);
        fail_and_sign_in(&mut world, seq, fails_first);
        assert_eq!(own_undelivered(&world).as_deref(), Some(TYPO));
        run(&mut world, set_own_address(by, "mia@home.example"));
        let expected = match by {
            ANN => ("mia@home.example", EmailStage::Collecting, None),
            _ => (TYPO, EmailStage::Dead, Some(TYPO)),
        };
        assert_eq!(
            (&*earlier_address(&world).unwrap(), stages(&mut world)[0], own_undelivered(&world).as_deref()),
            expected
        );
    }
}

#[test]
fn queued_email_follows_the_users_address_only_if_it_was_the_same() {
    for (own, expected) in [(TYPO, "new@home.example"), ("ben@home.example", TYPO)] {
        let (mut world, seq) = answered(6, ANN);
        attempt(&mut world, seq, EmailOutcome::Postponed { due_ms: u64::MAX });
        run(&mut world, set_own_address(Party::System, own));
        sign_in(&mut world);
        run(&mut world, set_own_address(ANN, "new@home.example"));
        assert_eq!(earlier_address(&world).as_deref(), Some(expected));
        assert_eq!(stages(&mut world), [EmailStage::Collecting]);
    }
}

#[test]
fn failed_reply_goes_to_the_signed_address_once() {
    for fails_first in [true, false] {
        let (mut world, seq) = answered(6, ANN);
        run(&mut world, set_own_address(Party::System, "mia@home.example"));
        fail_and_sign_in(&mut world, seq, fails_first);
        assert_eq!((earlier_address(&world).as_deref(), own_undelivered(&world)), (Some("mia@home.example"), None));
        assert_eq!(stages(&mut world), [EmailStage::Collecting]);

        let Email { session, kind, number, tries, .. } = emails(&mut world)[0];
        let result = EmailResult { session, kind, number, tries, delivery_outcome: rejected() };
        run(&mut world, Command::Email { change: EmailChange::Results(vec![result]) });
        assert_eq!(
            (stages(&mut world), own_undelivered(&world).as_deref()),
            (vec![EmailStage::Dead], Some("mia@home.example"))
        );
    }
}

#[test]
fn message_after_a_sign_in_is_refused_in_the_old_session_and_answers_it_in_the_new_one() {
    let (mut world, seq) = answered(6, ANN);
    sign_in(&mut world);
    assert_eq!(world.reply(say(1, Party::Visitor, 2, "late")), Reply::Rejected(Rejection::Changed));
    run(&mut world, say(9, Party::Visitor, 1, "thanks"));
    let earlier = world.shard.session(&world.rows, session(1)).unwrap().unwrap();
    assert!(earlier.open.is_none() && earlier.visitor_cursor.read >= seq);
}

fn type_address(id: u128, address: &str) -> Command {
    let facts = vec![("email".to_owned(), address.to_owned()), ("page".to_owned(), "/".to_owned())];
    Command::SetVisitorInfo { session: session(id), about: About { facts, ..About::default() } }
}

/// The address of a session, and whether it is confirmed.
fn address_of(world: &World, id: u128) -> Option<(String, bool)> {
    let read = |one: &crate::session::Session| Some((one.detail("email")?, one.attribute("email").is_some()));
    world.shard.with_session(&world.rows, session(id), read).unwrap().unwrap()
}

fn resolve_and_merge(world: &mut World, id: u128, into: u128) {
    world.apply(close(id, Party::System));
    run(world, super::customers::merge(id, into));
}

#[test]
fn supervisors_merge_neither_replaces_nor_confirms_an_address() {
    const OWN: &str = "mia@work.example";
    for (is_confirmed, own, expected) in
        [(true, OWN, (OWN, false)), (true, TYPO, (TYPO, true)), (true, "", (TYPO, true)), (false, "", (TYPO, false))]
    {
        let (mut world, _) = answered(6, ANN);
        if !is_confirmed {
            run(&mut world, super::customers::set(1, &[("email", None)]));
            run(&mut world, type_address(1, TYPO));
        }
        run(&mut world, open(9));
        run(&mut world, type_address(9, own));
        resolve_and_merge(&mut world, 1, 9);
        assert_eq!(address_of(&world, 9), Some((expected.0.to_owned(), expected.1)), "{is_confirmed} {own}");
        assert_eq!(address_of(&world, 1), Some((TYPO.to_owned(), is_confirmed)));
    }
}

#[test]
fn reply_without_a_confirmed_address_goes_to_the_remaining_customer_unless_anonymous() {
    for (typed, is_anonymous) in [("", false), (TYPO, false), ("", true), (TYPO, true)] {
        let (mut world, seq) = answered(6, ANN);
        run(&mut world, super::customers::set(1, &[("email", None)]));
        run(&mut world, type_address(1, typed));
        attempt(&mut world, seq, EmailOutcome::Finished);
        if is_anonymous {
            run(&mut world, open(9));
        }
        run(&mut world, set_own_address(ANN, "mia@home.example"));
        resolve_and_merge(&mut world, 1, 9);
        assert_eq!(earlier_address(&world).as_deref(), (!is_anonymous).then_some("mia@home.example"));
        assert_eq!(stages(&mut world).len(), usize::from(!is_anonymous));
    }
}

#[test]
fn unsubscribing_follows_two_merges() {
    let (mut world, seq) = answered(6, ANN);
    attempt(&mut world, seq, EmailOutcome::Sealed { secret: SecretBytes(vec![1; EMAIL_SECRET_BYTES]) });
    run(&mut world, open(2));
    run(&mut world, open(9));
    resolve_and_merge(&mut world, 1, 2);
    resolve_and_merge(&mut world, 2, 9);
    let preferences = |world: &World, id| world.shard.email_preferences(&world.rows, session(id)).unwrap();
    let secret = SecretBytes(preferences(&world, 1).key.unwrap().unsubscribe_key());
    run(&mut world, Command::Email { change: EmailChange::Unsubscribe { session: session(1), secret } });
    assert!(preferences(&world, 9).unsubscribed);
}
