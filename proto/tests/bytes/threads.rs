//! Samples for email threads, which came with version 5.
//! Invariant: every variant and every field occurs.

use super::samples::{SESSION, SITE};
use proto::ids::{AttachmentId, VisitorId};
use proto::log::command::{Command, EventBody, Mail, Party};
use proto::model::open_thread::PeopleChange;
use proto::model::thread::*;

fn address() -> EmailAddress {
    EmailAddress { address: "m@a.org".into(), name: "Mia".into() }
}

fn headers() -> EmailHeaders {
    EmailHeaders {
        from: Some(address()),
        reply_to: Vec::new(),
        to: vec![address()],
        cc: vec![address(), address()],
        bcc: Vec::new(),
        author: "n@a.org".into(),
        subject: "Hi".into(),
        message_id: "2@a.org".into(),
        references: vec!["1@a.org".into()],
        verification: Verification::Passed,
        signature: "Ann".into(),
    }
}

pub fn command_samples() -> Vec<(&'static str, Command)> {
    let email = Box::new(EmailSend {
        from: Party::Visitor,
        device: "channel".into(),
        parts: vec![EmailPart { cid: "c".into(), text: "hi".into(), attachments: vec![AttachmentId(5)] }],
        headers: headers(),
        reply_to: Some(4),
        html: Some(AttachmentId(6)),
        recipients: vec!["o@a.org".into()],
        pins: vec![7],
        customer_attributes: vec![("plan".into(), "pro".into())],
        is_released: true,
        opening: Default::default(),
    });
    let (visitor, account, mailbox, subject) = (VisitorId(9), "shop".into(), "s@a.org".into(), "Hi".into());
    let new = NewThread { visitor, account, mailbox, parent: Some(SESSION), pin: 7, contact: address(), subject };
    let (code, reason, preview, original) = ("automatic".into(), "why".into(), "hi".into(), vec![AttachmentId(5)]);
    let filtered = FilteredEmail { code, reason, headers: headers(), preview, original, allows_download: true };
    let change = |change| Command::Thread { session: SESSION, site: SITE, change: Box::new(change) };
    vec![
        ("send email", Command::SendEmail { session: SESSION, site: SITE, email }),
        ("open thread", change(ThreadChange::Open(new))),
        ("filter email", change(ThreadChange::Filter(Box::new(filtered)))),
        ("drop original", change(ThreadChange::DropOriginal)),
        ("discard filtered", change(ThreadChange::Discard)),
        ("always allow", change(ThreadChange::AlwaysAllow { on: true })),
    ]
}

/// Version 7.
pub fn open_thread_samples() -> Vec<(&'static str, Command)> {
    let change = |change| Command::Thread { session: SESSION, site: SITE, change: Box::new(change) };
    let people = |people| change(ThreadChange::People(people));
    vec![
        ("linked addresses", people(PeopleChange::Linked(vec!["m@b.org".into()]))),
        ("teammate", people(PeopleChange::Teammate { address: "b@a.org".into(), is_teammate: true })),
        ("offer customer", people(PeopleChange::OfferCustomer("n@a.org".into()))),
        ("move email out", change(ThreadChange::MoveOut { of: 5, to: SESSION })),
    ]
}

pub fn body_sample() -> (&'static str, EventBody) {
    let event = HeadersEvent {
        from: Party::Visitor,
        of: 5,
        last: 6,
        headers: headers(),
        files: Vec::new(),
        preview: "hi".into(),
    };
    ("headers", EventBody::Headers(Box::new(event)))
}

pub fn mail_sample() -> (&'static str, Mail) {
    ("thread", Mail::Thread { site: SITE, session: SESSION, parent: Some(SESSION), pins: vec![7], is_filtered: true })
}

#[test]
fn verification_extends_the_bytes_of_a_bool() {
    use proto::codec::encode_bare;
    let values = [Verification::Unrecorded, Verification::Passed, Verification::Failed, Verification::Unknown];
    assert_eq!(values.map(|value| encode_bare(&value)), [encode_bare(&false), encode_bare(&true), vec![2], vec![3]]);
}

#[test]
fn email_from_before_version_6_keeps_its_warning_only_if_it_could_have_passed() {
    let resolved = [true, false].map(|has_trusted_server| Verification::Unrecorded.resolved(has_trusted_server));
    assert_eq!(resolved, [Verification::Failed, Verification::Unknown]);
}
