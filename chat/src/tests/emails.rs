//! Tests of the email queue of format 6: batching, sealing, failures, and erasing a visitor.

use super::world::*;
use crate::limits::{
    EMAIL_SECRET_BYTES, EMAILS_MAX, EMAILS_OVERFLOW_MAX, EMAILS_PER_SITE_MAX, TRANSCRIPTS_PER_HOUR_MAX,
    TRANSCRIPTS_UNLIMITED_MAX,
};
use crate::{EmailKey, EmailPreferences, Rejection, Reply};
use proto::ids::{SessionId, SiteId};
use proto::log::command::{Command, Party, SecretBytes};
use proto::model::email::*;

const HOUR_MS: u64 = 3_600_000;

fn change(world: &mut World, change: EmailChange) -> Reply {
    world.apply(Command::Email { change }).reply
}

fn found(id: u128, kind: EmailKind, seq: u64, due_ms: u64) -> EmailCandidate {
    EmailCandidate { site: SITE, session: session(id), kind, seq, due_ms }
}

/// Logs that the leader has scanned the whole feed and found these events to email.
fn step(world: &mut World, found: Vec<EmailCandidate>) -> Reply {
    let progress = world.shard.email_progress(&world.rows).unwrap();
    let version = progress.position.map_or(0, |(version, _)| version);
    let step = EmailStep { version, after: progress.head, missed: 0, found };
    change(world, EmailChange::Step(Box::new(step)))
}

fn all(world: &mut World) -> Vec<Email> {
    world.shard.emails(&world.rows, SITE, EMAILS_MAX).unwrap().0
}

fn report(email: &Email, delivery_outcome: EmailOutcome) -> EmailChange {
    let Email { session, kind, number, tries, .. } = *email;
    EmailChange::Results(vec![EmailResult { session, kind, number, tries, delivery_outcome }])
}

fn with_messages() -> World {
    let mut world = World::single_shard();
    for id in 1..=2 {
        world.apply(open(id));
        world.apply(say(id, Party::Visitor, 1, "hello"));
    }
    world
}

fn sealed() -> EmailOutcome {
    EmailOutcome::Sealed { secret: SecretBytes(vec![7; 16]) }
}

#[test]
fn messages_are_batched_into_one_email_until_its_content_is_final() {
    let mut world = with_messages();
    assert_eq!(world.shard.email_progress(&world.rows).unwrap().position, None);
    assert_eq!(
        step(&mut world, vec![found(1, EmailKind::Missed, 1, 50), found(1, EmailKind::Missed, 2, 90)]),
        Reply::Done
    );
    assert_eq!(
        step(&mut world, vec![found(1, EmailKind::Missed, 5, 99), found(1, EmailKind::Form, 4, 70)]),
        Reply::Done
    );
    let waiting = all(&mut world);
    let summaries: Vec<_> = waiting.iter().map(|one| (one.kind, one.number, one.first, one.upto, one.due_ms)).collect();
    assert_eq!(summaries, [(EmailKind::Missed, 1, 1, 5, 50), (EmailKind::Form, 2, 4, 4, 70)]);
    // A sealed email's content is final, so later messages go into the next email.
    assert_eq!(change(&mut world, report(&waiting[0], sealed())), Reply::Done);
    step(&mut world, vec![found(1, EmailKind::Missed, 7, 100)]);
    world.checkpoint_and_evict();
    let waiting = all(&mut world);
    let summaries: Vec<_> = waiting.iter().map(|one| (one.number, one.first, one.upto, one.stage)).collect();
    let (collecting, is_sealed) = (EmailStage::Collecting, EmailStage::Sealed);
    assert_eq!(summaries, [(1, 1, 5, is_sealed), (2, 4, 4, collecting), (3, 7, 7, collecting)]);
    let due = world.shard.emails_due(&world.rows, 70, 9).unwrap();
    assert_eq!(due.iter().map(|one| one.number).collect::<Vec<_>>(), [1, 2]);
    change(&mut world, report(&waiting[0], EmailOutcome::Finished));
    assert_eq!(all(&mut world).len(), 2);
    assert_eq!(world.shard.emails_count(&world.rows).unwrap(), (2, 0));
}

#[test]
fn outdated_or_invalid_step_changes_nothing() {
    let mut world = with_messages();
    step(&mut world, Vec::new());
    let head = world.shard.feed_head();
    let late = EmailStep { version: 0, after: head, missed: 0, found: vec![found(1, EmailKind::Missed, 1, 50)] };
    assert_eq!(change(&mut world, EmailChange::Step(Box::new(late.clone()))), Reply::Rejected(Rejection::Changed));
    for wrong in [
        EmailStep { version: 1, after: head + 1, ..late.clone() },
        EmailStep { version: 1, after: head - 1, ..late.clone() },
        EmailStep { version: 1, missed: head + 1, ..late.clone() },
        EmailStep { version: 1, found: vec![found(1, EmailKind::Transcript, 1, 50)], ..late.clone() },
        EmailStep { version: 1, found: vec![found(1, EmailKind::Missed, 0, 50)], ..late },
    ] {
        let refused = change(&mut world, EmailChange::Step(Box::new(wrong)));
        assert!(matches!(refused, Reply::Rejected(Rejection::RulesInvalid(_))), "{refused:?}");
    }
    assert!(all(&mut world).is_empty());
}

#[test]
fn failed_email_can_be_retried_and_stale_results_are_ignored() {
    let mut world = with_messages();
    step(&mut world, vec![found(1, EmailKind::Missed, 1, 50)]);
    let first = all(&mut world).remove(0);
    change(&mut world, report(&first, sealed()));
    let reason = "4\r\n52 later".to_owned();
    change(&mut world, report(&first, EmailOutcome::Failed { reason: reason.clone(), due_ms: 900 }));
    let second = all(&mut world).remove(0);
    assert_eq!((second.tries, second.due_ms, second.reason.as_str()), (1, 900, "452 later"));
    // A deposed leader repeats an outdated result.
    change(&mut world, report(&first, EmailOutcome::Finished));
    assert_eq!(all(&mut world), std::slice::from_ref(&second));
    change(&mut world, report(&second, EmailOutcome::Dead { reason, due_ms: 9_000 }));
    let dead = all(&mut world).remove(0);
    assert_eq!((dead.stage, dead.tries, world.shard.emails_count(&world.rows).unwrap()), (EmailStage::Dead, 2, (0, 1)));
    let (session, number) = (dead.session, dead.number);
    assert_eq!(change(&mut world, EmailChange::Retry { session, number: number + 1 }), Reply::Done);
    assert_eq!(all(&mut world)[0].stage, EmailStage::Dead);
    change(&mut world, EmailChange::Retry { session, number });
    let again = all(&mut world).remove(0);
    assert_eq!((again.stage, again.since_ms, again.first), (EmailStage::Sealed, 0, 1));
    assert_eq!(
        change(&mut world, EmailChange::Discard { session, number }),
        Reply::Done,
        "discarding an email that is not dead does nothing"
    );
    assert_eq!(all(&mut world).len(), 1);
    change(&mut world, report(&again, EmailOutcome::Dead { reason: String::new(), due_ms: 9_000 }));
    change(&mut world, EmailChange::Discard { session, number });
    assert!(all(&mut world).is_empty());
}

#[test]
fn transcript_requests_are_deduplicated_and_rate_limited() {
    let mut world = with_messages();
    let ask = |id: u128, limited: bool| EmailChange::RequestTranscript {
        session: session(1),
        id,
        to: "a@b.example".into(),
        limited,
    };
    for id in 0..TRANSCRIPTS_PER_HOUR_MAX as u128 {
        assert_eq!(change(&mut world, ask(id, true)), Reply::Done);
        assert_eq!(change(&mut world, ask(id, true)), Reply::Done, "a retry succeeds");
    }
    assert_eq!(all(&mut world).len(), TRANSCRIPTS_PER_HOUR_MAX);
    let limited = Reply::Rejected(Rejection::LimitReached("transcripts by e-mail"));
    assert_eq!(change(&mut world, ask(99, true)), limited);
    for id in 100..100 + (TRANSCRIPTS_UNLIMITED_MAX - TRANSCRIPTS_PER_HOUR_MAX) as u128 {
        assert_eq!(change(&mut world, ask(id, false)), Reply::Done, "agents have a higher limit");
    }
    world.checkpoint_and_evict();
    assert_eq!(change(&mut world, ask(999, false)), limited);
    world.now_ms += HOUR_MS;
    assert_eq!(change(&mut world, ask(99, true)), Reply::Done);
    let unknown = EmailChange::RequestTranscript { session: session(9), id: 1, to: String::new(), limited: true };
    assert_eq!(change(&mut world, unknown), Reply::Rejected(Rejection::UnknownSession));
    let hostile = EmailChange::RequestTranscript {
        session: session(2),
        id: 1,
        to: "a@b.example\r\nBcc: c@d.example".into(),
        limited: true,
    };
    assert!(matches!(change(&mut world, hostile), Reply::Rejected(Rejection::RulesInvalid(_))));
    let one = all(&mut world).remove(0);
    assert_eq!((one.first, one.upto, one.to.as_str(), one.stage), (1, 1, "a@b.example", EmailStage::Sealed));
}

#[test]
fn batched_email_is_due_once_the_address_is_confirmed() {
    let mut world = with_messages();
    world.apply(Command::SetShardVersion { version: 6 });
    step(&mut world, vec![found(1, EmailKind::Missed, 1, 10)]);
    let secret = SecretBytes(vec![5; EMAIL_SECRET_BYTES]);
    let one = all(&mut world).remove(0);
    change(&mut world, report(&one, EmailOutcome::Sealed { secret: secret.clone() }));
    change(&mut world, report(&one, EmailOutcome::ConfirmationRequested { due_ms: 9_000_000 }));
    // New missed messages wait in the same email, and the visitor is not asked to confirm twice.
    step(&mut world, vec![found(1, EmailKind::Missed, 2, 20)]);
    let unconfirmed = all(&mut world);
    assert_eq!(
        (unconfirmed.len(), unconfirmed[0].upto, unconfirmed[0].stage, unconfirmed[0].due_ms),
        (1, 2, EmailStage::Collecting, 9_000_000)
    );
    let confirm = |address: &str, signed_address: &str| EmailChange::Confirm {
        session: session(1),
        address: address.into(),
        proof: SecretBytes(EmailKey::Signing(secret.clone()).sign(signed_address)),
    };
    let wrong = change(&mut world, confirm("victim@b.example", "a@b.example"));
    assert_eq!(wrong, Reply::Rejected(Rejection::TargetInvalid), "a proof is valid only for its own address");
    assert_eq!(change(&mut world, confirm("a@b.example", "a@b.example")), Reply::Done);
    let confirmed = all(&mut world).remove(0);
    assert!(confirmed.due_ms <= world.now_ms && confirmed.reason.is_empty(), "{confirmed:?}");
}

#[test]
fn partial_transcript_requires_an_existing_range() {
    let mut world = with_messages();
    let ask = |first, upto| {
        let (session, to) = (session(1), "a@b.example".into());
        EmailChange::RequestPartialTranscript {
            session,
            id: u128::from(first) << 64 | u128::from(upto),
            to,
            limited: false,
            first,
            upto,
        }
    };
    for (first, upto) in [(0, 1), (2, 1), (1, 2)] {
        assert_eq!(
            change(&mut world, ask(first, upto)),
            Reply::Rejected(Rejection::TargetInvalid),
            "{first} to {upto}"
        );
    }
    assert_eq!(change(&mut world, ask(1, 1)), Reply::Done);
    let one = all(&mut world).remove(0);
    assert_eq!((one.first, one.upto, one.kind), (1, 1, EmailKind::Transcript));
}

#[test]
fn unsubscribing_requires_the_secret_from_an_email() {
    let mut world = with_messages();
    let unsubscribe = |byte: u8, bytes: usize| EmailChange::Unsubscribe {
        session: session(1),
        secret: SecretBytes(vec![byte; bytes]),
    };
    let refused = Reply::Rejected(Rejection::TargetInvalid);
    assert_eq!(change(&mut world, unsubscribe(0, 0)), refused, "no email was sent yet");
    step(&mut world, vec![found(1, EmailKind::Missed, 1, 50)]);
    let email = all(&mut world).remove(0);
    change(&mut world, report(&email, sealed()));
    // The first secret is kept.
    change(&mut world, report(&email, EmailOutcome::Sealed { secret: SecretBytes(vec![8; 16]) }));
    for (byte, bytes) in [(8, 16), (7, 15), (7, 17), (0, 0)] {
        assert_eq!(change(&mut world, unsubscribe(byte, bytes)), refused);
    }
    assert_eq!(change(&mut world, unsubscribe(7, 16)), Reply::Done);
    world.checkpoint_and_evict();
    let known = EmailPreferences { unsubscribed: true, key: Some(EmailKey::Legacy(SecretBytes(vec![7; 16]))) };
    assert_eq!(world.shard.email_preferences(&world.rows, session(1)).unwrap(), known);
    assert_eq!(world.shard.email_preferences(&world.rows, session(2)).unwrap(), EmailPreferences::default());
}

/// Gives session 1 a key made of `byte`, unless it has one, and returns its key.
fn key_of(world: &mut World, byte: u8) -> EmailKey {
    step(world, vec![found(1, EmailKind::Missed, 1, 50)]);
    let email = all(world).remove(0);
    change(world, report(&email, EmailOutcome::Sealed { secret: SecretBytes(vec![byte; EMAIL_SECRET_BYTES]) }));
    world.checkpoint_and_evict();
    world.shard.email_preferences(&world.rows, session(1)).unwrap().key.unwrap()
}

fn is_valid(world: &mut World, key: &EmailKey) -> bool {
    let (address, proof) = ("text".to_owned(), SecretBytes(key.sign("text")));
    change(world, EmailChange::Confirm { session: session(1), address, proof }) == Reply::Done
}

fn upgrade(world: &mut World) {
    world.apply(Command::SetShardVersion { version: 4 });
}

#[test]
fn legacy_signatures_end_30_days_after_the_upgrade() {
    let mut world = with_messages();
    let legacy = key_of(&mut world, 7);
    upgrade(&mut world);
    let key = key_of(&mut world, 8);
    world.now_ms += 29 * 24 * HOUR_MS;
    assert!(is_valid(&mut world, &legacy) && is_valid(&mut world, &key));
    world.now_ms += 24 * HOUR_MS;
    assert!(!is_valid(&mut world, &legacy) && is_valid(&mut world, &key));
    assert!(!is_valid(&mut world, &EmailKey::Signing(SecretBytes(key.unsubscribe_key()))), "a link reveals no key");
    for key in [legacy, key] {
        let secret = SecretBytes(key.unsubscribe_key());
        assert_eq!(change(&mut world, EmailChange::Unsubscribe { session: session(1), secret }), Reply::Done);
    }
}

#[test]
fn ending_all_logins_revokes_links_and_reply_addresses() {
    let mut world = with_messages();
    let legacy = key_of(&mut world, 7);
    world.apply(Command::EndVisitorLogins { session: session(1) });
    assert!(is_valid(&mut world, &legacy), "before version 4, ending logins does not revoke the key");
    upgrade(&mut world);
    let key = key_of(&mut world, 8);
    world.apply(Command::EndVisitorLogins { session: session(1) });
    let next = key_of(&mut world, 9);
    assert_eq!([legacy, key, next].map(|key| is_valid(&mut world, &key)), [false, false, true]);
}

#[test]
fn a_supervisors_merge_keeps_links_and_reply_addresses_from_version_6() {
    for version in [5, 6] {
        let mut world = with_messages();
        world.apply(Command::SetShardVersion { version });
        let key = key_of(&mut world, 8);
        world.apply(close(1, Party::System));
        assert_eq!(world.apply(super::customers::merge(1, 2)).reply, Reply::Done);
        assert_eq!(is_valid(&mut world, &key), version == 6);
    }
}

#[test]
fn a_replaced_address_can_still_answer_but_cannot_unsubscribe() {
    let set_address = |address| super::customers::set(1, &[("email", address)]);
    for version in [5, 6] {
        let mut world = with_messages();
        world.apply(Command::SetShardVersion { version });
        world.apply(set_address(Some("old@example.org")));
        let key = key_of(&mut world, 8);
        world.apply(set_address(Some("new@example.org")));
        let next = key_of(&mut world, 9);
        let is_each_valid = |world: &mut World| [is_valid(world, &key), is_valid(world, &next)];
        assert_eq!(is_each_valid(&mut world), [version == 6, true]);
        let unsubscribe = EmailChange::Unsubscribe { session: session(1), secret: SecretBytes(key.unsubscribe_key()) };
        assert_ne!(change(&mut world, unsubscribe), Reply::Done);
        world.apply(set_address(None));
        assert_eq!(is_each_valid(&mut world), [false; 2]);
        world.apply(set_address(Some("third@example.org")));
        assert_eq!(is_each_valid(&mut world), [version == 6; 2]);
        world.apply(Command::EndVisitorLogins { session: session(1) });
        assert_eq!(is_each_valid(&mut world), [false; 2]);
    }
}

#[test]
fn unsubscription_ends_only_when_the_address_is_replaced() {
    let mut world = with_messages();
    world.apply(Command::SetShardVersion { version: 6 });
    let is_unsubscribed_after = |world: &mut World, address| {
        world.apply(super::customers::set(1, &[("email", Some(address))]));
        world.shard.email_preferences(&world.rows, session(1)).unwrap().unsubscribed
    };
    assert!(!is_unsubscribed_after(&mut world, "mia@hmoe.example"));
    let secret = SecretBytes(key_of(&mut world, 8).unsubscribe_key());
    change(&mut world, EmailChange::Unsubscribe { session: session(1), secret });
    assert!(is_unsubscribed_after(&mut world, "Mia@hmoe.example"));
    assert!(!is_unsubscribed_after(&mut world, "mia@home.example"));
}

#[test]
fn a_restore_revokes_links_and_reply_addresses() {
    for keeps_credentials in [true, false] {
        let mut world = with_messages();
        let legacy = key_of(&mut world, 7);
        upgrade(&mut world);
        let key = key_of(&mut world, 8);
        let mut restore = crate::Reconciliation::new(1);
        if !keeps_credentials {
            restore.end_logins();
        }
        restore.read(&world.rows).unwrap();
        let (changes, _) = restore.changes(ONE, &world.rows, &|_| None).unwrap();
        world.rows.write(changes);
        world.shard = crate::Shard::open(ONE, 1, &world.rows).unwrap();
        assert_eq!([legacy, key].map(|key| is_valid(&mut world, &key)), [keeps_credentials; 2]);
    }
}

#[test]
fn erasing_a_visitor_deletes_their_emails_and_settings() {
    let mut world = with_messages();
    step(&mut world, vec![found(1, EmailKind::Missed, 1, 50), found(2, EmailKind::Missed, 1, 50)]);
    let ask = EmailChange::RequestTranscript { session: session(1), id: 1, to: "a@b.example".into(), limited: true };
    change(&mut world, ask);
    world.checkpoint();
    world.apply(close(1, Party::Visitor));
    world.deliver_all();
    world.apply(Command::Erase { session: session(1), upto: 9, forget: true });
    world.checkpoint();
    let left: Vec<SessionId> = all(&mut world).iter().map(|email| email.session).collect();
    assert_eq!(left, [session(2)]);
    assert_eq!((world.rows.count(b'k'), world.rows.count(b'l')), (1, 0));
}

#[test]
fn emails_beyond_the_site_or_shard_limit_count_as_missed() {
    let mut world = with_messages();
    let mut find = |site, ids: std::ops::Range<usize>| {
        let ids: Vec<u128> = ids.map(|id| id as u128).collect();
        for ids in ids.chunks(1_000) {
            let found = ids.iter().map(|id| EmailCandidate { site, ..found(*id, EmailKind::Missed, 1, 50) });
            step(&mut world, found.collect());
        }
        let count = world.shard.emails_count(&world.rows).unwrap().0;
        (count, world.shard.email_progress(&world.rows).unwrap().missed)
    };
    assert_eq!(find(SITE, 0..EMAILS_PER_SITE_MAX + 10), (EMAILS_PER_SITE_MAX, 10));
    assert_eq!(find(SiteId(7), 10_000..12_010), (EMAILS_MAX, 20));
    world.checkpoint_and_evict();
    assert_eq!(world.shard.emails_count(&world.rows).unwrap().0, EMAILS_MAX);
}

#[test]
fn emails_that_find_the_queue_full_are_listed_and_can_be_retried() {
    let mut world = with_messages();
    world.apply(Command::SetShardVersion { version: 5 });
    let ids: Vec<u128> = (0..(EMAILS_PER_SITE_MAX + EMAILS_OVERFLOW_MAX + 10) as u128).collect();
    for ids in ids.chunks(1_000) {
        step(&mut world, ids.iter().map(|id| found(*id, EmailKind::Missed, 1, 50)).collect());
    }
    let first_id = EMAILS_PER_SITE_MAX as u128;
    step(&mut world, vec![found(first_id, EmailKind::Missed, 2, 50)]);
    world.checkpoint_and_evict();
    assert_eq!(world.shard.emails_count(&world.rows).unwrap(), (EMAILS_PER_SITE_MAX, EMAILS_OVERFLOW_MAX));
    assert_eq!(world.shard.email_progress(&world.rows).unwrap().missed, EMAILS_OVERFLOW_MAX as u64 + 11);

    let listed = world.shard.emails(&world.rows, SITE, 1).unwrap().0.remove(0);
    assert_eq!((listed.session, listed.first, listed.upto), (session(first_id), 1, 2));
    assert_eq!((listed.stage, listed.reason.as_str()), (EmailStage::Dead, "the email queue was full"));
    change(&mut world, EmailChange::Retry { session: listed.session, number: listed.number });
    assert_eq!(world.shard.emails_count(&world.rows).unwrap(), (EMAILS_PER_SITE_MAX + 1, EMAILS_OVERFLOW_MAX - 1));
}
