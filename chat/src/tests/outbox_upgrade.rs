//! Tests that the emails and unsubscriptions of format 6 survive the upgrade to version 7.

use super::outbox::{HOME, Leader, chat, enter, reply, run, state_of, system_message};
use super::world::*;
use crate::identifier_hash;
use crate::limits::{EMAIL_SECRET_BYTES, EMAILS_MAX};
use proto::log::command::{Command, Party, SecretBytes};
use proto::model::channel::{DEVICE_EMAIL, DeliveryState, FailureReason};
use proto::model::directory::IdentifierKind;
use proto::model::email::{EmailCandidate, EmailChange, EmailKind, EmailOutcome, EmailResult, EmailStep};

const UPGRADE: Command = Command::SetShardVersion { version: 7 };

fn result(delivery_outcome: EmailOutcome) -> Command {
    let result = EmailResult { session: session(1), kind: EmailKind::Missed, number: 1, tries: 0, delivery_outcome };
    Command::Email { change: EmailChange::Results(vec![result]) }
}

fn sealed() -> EmailOutcome {
    EmailOutcome::Sealed { secret: SecretBytes(vec![1; EMAIL_SECRET_BYTES]) }
}

fn scan_feed(world: &mut World, version: u64, seq: u64) {
    let found = vec![EmailCandidate { site: SITE, session: session(1), kind: EmailKind::Missed, seq, due_ms: 0 }];
    let step = EmailStep { version, after: world.shard.feed_head(), missed: 0, found };
    run(world, Command::Email { change: EmailChange::Step(Box::new(step)) });
}

/// The email about a first reply is sealed, and the feed scan has not reached a second one. Returns both seqs.
fn before_upgrade() -> (World, u64, u64) {
    let mut world = chat(6, enter(HOME));
    let seq = reply(&mut world, 1);
    scan_feed(&mut world, 0, seq);
    run(&mut world, result(sealed()));
    let second = reply(&mut world, 2);
    (world, seq, second)
}

#[test]
fn sealed_and_unscanned_replies_leave_once_after_the_upgrade() {
    let (mut world, first, second) = before_upgrade();
    run(&mut world, UPGRADE);
    let sent = Leader::new().work(&mut world);
    let summary: Vec<_> = sent.iter().map(|one| (one.number, one.seqs.0, one.sealed_ms > 0, one.to.as_str())).collect();
    assert_eq!(summary, [(1, first, false, HOME), (2, second, true, HOME)]);
    assert_eq!(world.shard.emails(&world.rows, SITE, EMAILS_MAX).unwrap().1, 0);
    assert_eq!(world.rows.count(b'k'), 0);
}

#[test]
fn reply_that_format_6_put_into_two_emails_leaves_once() {
    let (mut world, first, second) = before_upgrade();
    scan_feed(&mut world, 1, second);
    run(&mut world, result(EmailOutcome::ConfirmationRequested { due_ms: 0 }));
    let third = reply(&mut world, 3);
    scan_feed(&mut world, 2, third);
    let seal = |number| EmailResult {
        session: session(1),
        kind: EmailKind::Missed,
        number,
        tries: 0,
        delivery_outcome: sealed(),
    };
    run(&mut world, Command::Email { change: EmailChange::Results(vec![seal(1), seal(2)]) });
    run(&mut world, UPGRADE);
    let sent = Leader::new().work(&mut world);
    assert!(matches!(&sent[..], [email] if email.seqs == (first, third)), "{sent:?}");
}

#[test]
fn late_result_of_an_attempt_from_before_the_upgrade_applies() {
    let (mut world, _, second) = before_upgrade();
    run(&mut world, UPGRADE);
    run(&mut world, result(EmailOutcome::Finished));
    let sent = Leader::new().work(&mut world);
    assert!(matches!(&sent[..], [email] if email.seqs == (second, second)), "{sent:?}");
}

#[test]
fn site_that_never_set_up_missed_replies_emails_only_later_ones() {
    let (mut world, ..) = before_upgrade();
    run(&mut world, result(EmailOutcome::Finished));
    run(&mut world, UPGRADE);
    let later = reply(&mut world, 3);
    let sent = Leader { since_ms: 0, ..Leader::new() }.work(&mut world);
    assert!(matches!(&sent[..], [email] if email.seqs == (later, later)), "{sent:?}");
}

#[test]
fn site_that_cannot_send_marks_only_replies_from_after_the_upgrade() {
    let (mut world, _, earlier) = before_upgrade();
    run(&mut world, result(EmailOutcome::Finished));
    world.now_ms += 1_000;
    run(&mut world, UPGRADE);
    let leader = Leader { can_send: false, ..Leader::new() };
    assert_eq!(leader.send(&mut world), []);
    assert_eq!(state_of(&world, earlier), None);
    let later = reply(&mut world, 3);
    assert_eq!(leader.send(&mut world), []);
    assert_eq!(state_of(&world, later), Some((DeliveryState::Failed, Some(FailureReason::AccountOff))));
}

#[test]
fn unsubscription_holds_before_the_directory_knows_it() {
    let (mut world, _, second) = before_upgrade();
    let key = world.shard.email_preferences(&world.rows, session(1)).unwrap().key.unwrap();
    let secret = SecretBytes(key.unsubscribe_key());
    run(&mut world, Command::Email { change: EmailChange::Unsubscribe { session: session(1), secret } });
    run(&mut world, UPGRADE);
    assert_eq!(Leader::new().send(&mut world), []);
    assert_eq!(state_of(&world, second), Some((DeliveryState::Failed, Some(FailureReason::Unsubscribed))));

    // The address changes before the scan has reached the session.
    run(&mut world, enter("mia@work.example"));
    let hash = identifier_hash(SITE, IdentifierKind::Email, HOME).unwrap();
    assert_eq!(world.shard.find_unsubscribed(&world.rows, SITE, &[hash]).unwrap(), [Some(true)]);
    assert_eq!(Leader::new().send(&mut world).len(), 1);
}

#[test]
fn api_keys_message_from_before_the_upgrade_is_not_emailed() {
    let (mut world, ..) = before_upgrade();
    run(&mut world, result(EmailOutcome::Finished));
    run(&mut world, say(1, Party::Visitor, 2, "ok"));
    system_message(&mut world, "rest:01");
    run(&mut world, UPGRADE);
    assert_eq!(Leader::new().send(&mut world), []);
    let later = system_message(&mut world, "rest:02");
    let sent = Leader::new().work(&mut world);
    assert!(matches!(&sent[..], [email] if email.seqs == (later, later)), "{sent:?}");
}

#[test]
fn unsubscription_after_an_answer_by_email_survives_the_upgrade() {
    let (mut world, ..) = before_upgrade();
    let key = world.shard.email_preferences(&world.rows, session(1)).unwrap().key.unwrap();
    run(&mut world, result(EmailOutcome::Finished));
    let mut email = send_with_cid(1, Party::Visitor, "email", "Any news?");
    let Command::Send { device, .. } = &mut email else { panic!("not a message") };
    *device = DEVICE_EMAIL.into();
    run(&mut world, email);
    let secret = SecretBytes(key.unsubscribe_key());
    run(&mut world, Command::Email { change: EmailChange::Unsubscribe { session: session(1), secret } });
    world.now_ms += 1_000;
    run(&mut world, UPGRADE);
    let later = reply(&mut world, 3);
    assert_eq!(Leader::new().send(&mut world), []);
    assert_eq!(state_of(&world, later), Some((DeliveryState::Failed, Some(FailureReason::Unsubscribed))));
}
