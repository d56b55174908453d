//! Samples and strategies for e-mails. Invariant: every variant and every field can occur.

use super::arbitrary::*;
use super::samples::{NOW_MS, SESSION, SITE};
use proptest::collection::vec;
use proptest::prelude::*;
use proto::log::command::{Command, SecretBytes, SiteChange};
use proto::model::email::*;
use proto::peer::{ShardCall, ShardReply};

fn sample() -> Email {
    Email {
        site: SITE,
        session: SESSION,
        kind: EmailKind::Missed,
        number: 300,
        first: 250,
        upto: 251,
        to: "ada@example.com".into(),
        due_ms: NOW_MS,
        since_ms: NOW_MS - 1,
        tries: 2,
        reason: "452 later".into(),
        stage: EmailStage::Sealed,
    }
}

pub fn command_samples() -> Vec<(&'static str, Command)> {
    let kind = EmailKind::Form;
    let found = vec![EmailCandidate { site: SITE, session: SESSION, kind, seq: 250, due_ms: NOW_MS }];
    let step = EmailStep { version: 8, after: 70_000, missed: 250, found };
    let email_result = |delivery_outcome| EmailResult {
        session: SESSION,
        kind: EmailKind::Transcript,
        number: 300,
        tries: 2,
        delivery_outcome,
    };
    let reason = || "550 no such mailbox".to_owned();
    let results = vec![
        email_result(EmailOutcome::Sealed { secret: SecretBytes(vec![7; 3]) }),
        email_result(EmailOutcome::Finished),
        email_result(EmailOutcome::Postponed { due_ms: NOW_MS }),
        email_result(EmailOutcome::Failed { reason: reason(), due_ms: NOW_MS }),
        email_result(EmailOutcome::Dead { reason: reason(), due_ms: NOW_MS }),
    ];
    let proof = SecretBytes(vec![7; 3]);
    let confirm = EmailChange::Confirm { session: SESSION, address: "ada@example.com".into(), proof };
    let ask = EmailChange::RequestTranscript { session: SESSION, id: 300, to: "ada@example.com".into(), limited: true };
    let to = "ada@example.com".into();
    let ask_part =
        EmailChange::RequestPartialTranscript { session: SESSION, id: 300, to, limited: false, first: 250, upto: 251 };
    let wrap = |change| Command::Email { change };
    vec![
        ("email step", wrap(EmailChange::Step(Box::new(step)))),
        ("email told", wrap(EmailChange::Results(results))),
        ("email ask", wrap(ask)),
        ("email unsubscribe", wrap(EmailChange::Unsubscribe { session: SESSION, secret: SecretBytes(vec![7; 3]) })),
        ("email again", wrap(EmailChange::Retry { session: SESSION, number: 300 })),
        ("email forget", wrap(EmailChange::Discard { session: SESSION, number: 300 })),
        ("email ask part", wrap(ask_part)),
        ("email confirm", wrap(confirm)),
    ]
}

pub fn call() -> (&'static str, ShardCall) {
    ("emails", ShardCall::Emails { site: SITE, limit: 300 })
}

pub fn reply() -> (&'static str, ShardReply) {
    ("emails", ShardReply::Emails { emails: vec![sample()], total: 300 })
}

fn kind() -> impl Strategy<Value = EmailKind> {
    prop::sample::select(vec![EmailKind::Missed, EmailKind::Form, EmailKind::Transcript])
}

fn stage() -> impl Strategy<Value = EmailStage> {
    prop::sample::select(vec![EmailStage::Collecting, EmailStage::Sealed, EmailStage::Dead])
}

fn email() -> impl Strategy<Value = Email> {
    let numbers = any::<[u64; 5]>();
    ((site(), session(), kind(), stage()), numbers, (word(), text(), any::<u32>())).prop_map(
        |((site, session, kind, stage), [number, first, upto, due_ms, since_ms], (to, reason, tries))| Email {
            site,
            session,
            kind,
            number,
            first,
            upto,
            to,
            due_ms,
            since_ms,
            tries,
            reason,
            stage,
        },
    )
}

fn outcome() -> impl Strategy<Value = EmailOutcome> {
    prop_oneof![
        vec(any::<u8>(), 0..20).prop_map(|secret| EmailOutcome::Sealed { secret: SecretBytes(secret) }),
        Just(EmailOutcome::Finished),
        any::<u64>().prop_map(|due_ms| EmailOutcome::Postponed { due_ms }),
        (text(), any::<u64>()).prop_map(|(reason, due_ms)| EmailOutcome::Failed { reason, due_ms }),
        (text(), any::<u64>()).prop_map(|(reason, due_ms)| EmailOutcome::Dead { reason, due_ms }),
    ]
}

fn email_result() -> impl Strategy<Value = EmailResult> {
    (session(), kind(), any::<(u64, u32)>(), outcome()).prop_map(
        |(session, kind, (number, tries), delivery_outcome)| EmailResult {
            session,
            kind,
            number,
            tries,
            delivery_outcome,
        },
    )
}

fn step() -> impl Strategy<Value = EmailStep> {
    let found = (site(), session(), kind(), any::<(u64, u64)>())
        .prop_map(|(site, session, kind, (seq, due_ms))| EmailCandidate { site, session, kind, seq, due_ms });
    (any::<[u64; 3]>(), vec(found, 0..4)).prop_map(|([version, after, missed], found)| EmailStep {
        version,
        after,
        missed,
        found,
    })
}

pub fn command() -> impl Strategy<Value = Command> {
    let change = prop_oneof![
        step().prop_map(|step| EmailChange::Step(Box::new(step))),
        vec(email_result(), 0..4).prop_map(EmailChange::Results),
        (session(), any::<(u128, bool)>(), word())
            .prop_map(|(session, (id, limited), to)| EmailChange::RequestTranscript { session, id, to, limited }),
        (session(), any::<(u128, bool, u64, u64)>(), word()).prop_map(|(session, (id, limited, first, upto), to)| {
            EmailChange::RequestPartialTranscript { session, id, to, limited, first, upto }
        }),
        (session(), vec(any::<u8>(), 0..20))
            .prop_map(|(session, secret)| EmailChange::Unsubscribe { session, secret: SecretBytes(secret) }),
        (session(), word(), vec(any::<u8>(), 0..20)).prop_map(|(session, address, proof)| EmailChange::Confirm {
            session,
            address,
            proof: SecretBytes(proof)
        }),
        (session(), any::<u64>()).prop_map(|(session, number)| EmailChange::Retry { session, number }),
        (session(), any::<u64>()).prop_map(|(session, number)| EmailChange::Discard { session, number }),
    ];
    change.prop_map(|change| Command::Email { change })
}

pub fn site_change() -> impl Strategy<Value = SiteChange> {
    let language = prop::sample::select(vec![EmailLanguage::English, EmailLanguage::Chinese]);
    (any::<(bool, u64, u32, u32)>(), word(), text(), text(), language).prop_map(
        |((on, since_ms, missed_after_s, form_after_s), forms_to, sender, base_url, language)| SiteChange::Email {
            rules: EmailRules { on, since_ms, missed_after_s, forms_to, form_after_s, sender, base_url, language },
        },
    )
}

pub fn shard_call() -> impl Strategy<Value = ShardCall> {
    (site(), any::<u32>()).prop_map(|(site, limit)| ShardCall::Emails { site, limit })
}

pub fn shard_reply() -> impl Strategy<Value = ShardReply> {
    (vec(email(), 0..4), any::<u64>()).prop_map(|(emails, total)| ShardReply::Emails { emails, total })
}

pub fn bounced_sample() -> (&'static str, Command) {
    let to = "ada@example.com".into();
    let bounced = proto::model::email::BouncedEmail {
        session: SESSION,
        site: SITE,
        first: 7,
        to,
        is_confirmation: true,
        reason: "550".into(),
    };
    let change = EmailChange::Bounced(Box::new(bounced));
    ("email bounced", Command::Email { change })
}
