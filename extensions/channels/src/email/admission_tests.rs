//! Tests who an email's contact is, and which emails are stored, deferred or left out.

use super::tests::{MAILBOX, PASS, accept_after, email, fixture, stored};
use super::*;
use crate::testing::{Fixture, ready};
use proto::peer::ShardCall;

fn with_headers(headers: &str) -> Incoming {
    Incoming::read(format!("{headers}\nSubject: Order 7\n\nHello").into()).unwrap()
}

fn first_headers(fixture: &Fixture) -> EmailHeaders {
    let first = fixture.host.state().events[0].clone();
    let Command::SendEmail { email, .. } = first else { panic!("not an email") };
    email.headers
}

#[test]
fn emails_from_groups_and_forms_belong_to_their_unverified_contact() {
    let group = "To: help@shop.example\nReply-To: help@shop.example";
    for headers in [
        "From: forms@example.org\nReply-To: Mia <Mia@home.example>".to_owned(),
        format!("From: {MAILBOX}\nReply-To: mia@home.example"),
        format!("From: forms@example.org\nAuto-Submitted: auto-generated\nReply-To: {MAILBOX}, mia@home.example"),
        format!("From: help@shop.example\n{group}\nX-Original-Sender: mia@home.example"),
        format!("From: help@shop.example\n{group}\nX-Original-Sender: mia@home.example\nPrecedence: list"),
        format!("From: mia@home.example\n{group}\nPrecedence: list"),
        "From: help@shop.example\nX-Original-Sender: forms@example.org\nReply-To: mia@home.example".to_owned(),
        "From: forms@example.org\nX-Original-Sender: forms@example.org\nReply-To: mia@home.example".to_owned(),
        "From: help@shop.example\nX-Original-Sender: mia@home.example\nReply-To: sales@shop.example".to_owned(),
        "From: Mia Li mia@home.example".to_owned(),
        "From: mia@home.example\nReply-To: help@shop.example\nList-Post: <mailto:help@shop.example>".to_owned(),
    ] {
        let fixture = fixture();
        let arrival = accept_after(&fixture, &[], with_headers(&format!("{PASS}{headers}")));
        let (session, to) = fixture.host.state().links[0].clone();
        assert_eq!(session, visitor_of(&fixture.account, "mia@home.example").session, "{headers}");
        assert!(matches!(arrival, Arrival::Message(_, Stored { seq: 1, dup: false })), "{headers}");
        assert_eq!(
            (to.address.as_str(), first_headers(&fixture).is_verified()),
            ("mia@home.example", false),
            "{headers}"
        );
        assert_eq!(stored(&fixture)[0], "channel-direct: Hello", "{headers}");
    }
}

#[test]
fn a_verified_generated_email_opens_a_conversation_without_bots() {
    let (fixture, ticket) = (fixture(), email(&format!("{PASS}Auto-Submitted: auto-generated\r\n"), 1, "Ticket 5"));
    assert!(ticket.is_relayed);
    accept_after(&fixture, &[], ticket);
    assert_eq!(stored(&fixture), ["channel-direct: Ticket 5", "subject: Order 7"]);
    assert!(first_headers(&fixture).is_verified());
}

#[test]
fn automatic_replies_and_bulk_mail_are_left_out_under_their_sender() {
    let fixture = fixture();
    for (id, header) in (1..).zip([
        "Auto-Submitted: auto-replied",
        "X-QQ-Auto-Reply: true",
        "Precedence: bulk",
        "X-Apple-Action: VACATION",
    ]) {
        let arrival = accept_after(&fixture, &[], email(&format!("{header}\r\n"), id, "Away"));
        let is_left_out =
            matches!(arrival, Arrival::Ignored(LeftOut { code: Reason::Automatic, session: Some(_), .. }));
        assert!(is_left_out, "{arrival:?}");
    }
    assert_eq!(stored(&fixture), [""; 0]);
    assert_eq!(fixture.host.state().links.len(), 1);
}

#[test]
fn own_emails_and_reports_are_left_out_without_a_session() {
    let fixture = fixture();
    let mut notification = with_headers("From: chat@desk.example\nX-Auto-Response-Suppress: All");
    notification.ignore_notification_from("chat@desk.example");
    let reply = with_headers(&format!("From: {MAILBOX}\nX-Everdesk-ID: 1@shop.example"));
    for email in [reply, with_headers("From: mailer-daemon@mx.example"), notification] {
        assert!(matches!(accept_after(&fixture, &[], email), Arrival::Ignored(LeftOut { session: None, .. })));
    }
    assert!(matches!(accept_after(&fixture, &[], with_headers("From: nobody")), Arrival::Refused(_, 400)));
    assert!(fixture.host.state().links.is_empty());
}

#[test]
fn an_email_forwarded_from_the_mailbox_or_a_group_keeps_its_text() {
    let forward = "FYI\n\n---------- Forwarded message ---------\nFrom: Mia <mia@home.example>\n\nMy mug is broken";
    for headers in [format!("From: {MAILBOX}"), "From: help@shop.example\nList-Post: <mailto:help@shop.example>".into()]
    {
        let (fixture, raw) = (fixture(), format!("{headers}\nSubject: Mug\n\n{forward}"));
        for _ in 0..2 {
            let arrival = accept_after(&fixture, &[], Incoming::read(raw.clone().into()).unwrap());
            let Arrival::Ignored(LeftOut { code, session, .. }) = arrival else { panic!("{arrival:?}") };
            assert_eq!(code, Reason::OwnAddress);
            assert_eq!(session, Some(visitor_of(&fixture.account, "mia@home.example").session));
        }
        let state = fixture.host.state();
        assert!(matches!(&state.files[..], [(_, original)] if original.bytes.ends_with(b"My mug is broken")));
    }
}

#[test]
fn a_forward_names_its_first_sender_who_is_not_us() {
    for (text, expected) in [
        ("> From: Mia [mailto:Mia@home.example]".to_owned(), Some("mia@home.example")),
        (format!("From: {MAILBOX}\n发件人：Mia <mia@home.example>"), Some("mia@home.example")),
        ("| 发件人 | Mia<mia@home.example> |".to_owned(), Some("mia@home.example")),
        ("寄件者: Mia <mia@home.example>".to_owned(), Some("mia@home.example")),
        ("De\u{a0}: Mia <mia@home.example>".to_owned(), Some("mia@home.example")),
        ("To: mia@home.example\nFrom: Mia".to_owned(), None),
    ] {
        let found = forwarded_sender(&text, [MAILBOX, ""]).map(|contact| contact.address);
        assert_eq!(found.as_deref(), expected, "{text}");
    }
}

#[test]
fn a_groups_email_finds_its_mailbox_by_delivered_to() {
    let email = with_headers(&format!("From: mia@home.example\nTo: help@shop.example\nDelivered-To: {MAILBOX}"));
    assert_eq!(email.find_recipient_mailboxes(&["sales@shop.example".into(), MAILBOX.into()]), [1]);
}

#[test]
fn the_subject_is_filtered_in_the_attribute_and_the_headers() {
    let fixture = fixture();
    fixture.host.state().filter = Some(|text| Ok(text.replace('7', "*")));
    accept_after(&fixture, &[], email(PASS, 1, "Hello"));
    assert_eq!(stored(&fixture), ["channel: Hello", "subject: Order *"]);
    assert_eq!(first_headers(&fixture).subject, "Order *");
}

#[test]
fn a_rejected_email_is_left_out_without_its_subject() {
    let fixture = fixture();
    fixture.host.state().filter = Some(|_| Err(Error::new(422, "blocked content")));
    assert!(matches!(accept_after(&fixture, &[], email(PASS, 1, "Hello")), Arrival::Refused(_, 422)));
    assert_eq!(stored(&fixture), [""; 0]);
    assert!(fixture.host.state().files.is_empty());
    assert_eq!(fixture.host.state().links[0].1.thread, "");
}

#[test]
fn an_erased_email_that_is_delivered_again_restores_nothing() {
    let fixture = fixture();
    accept_after(&fixture, &[], email(PASS, 1, "Hello\n-- \nAda"));
    fixture.host.state().is_erased = true;
    fixture.host.state().links.clear();
    fixture.host.state().files.clear();
    fixture.host.state().responder = None;
    let arrival = ready(accept(&fixture.host, &fixture.account, email(PASS, 1, "Hello\n-- \nAda"), MAILBOX));
    assert!(matches!(arrival, Ok(Arrival::Message(_, Stored { dup: true, .. }))));
    let state = fixture.host.state();
    assert!(state.links.is_empty() && state.files.is_empty());
}

#[test]
fn an_email_does_not_wait_for_the_archive() {
    let fixture = fixture();
    fixture.host.state().is_archived = true;
    fixture.host.state().responder = Some(Box::new(|call| {
        matches!(call, ShardCall::History { .. }).then(|| Err(Error::new(503, "the archive is unavailable")))
    }));
    let deliver = |id: u32| ready(accept(&fixture.host, &fixture.account, email(PASS, id, "Hello"), MAILBOX));
    let session = visitor_of(&fixture.account, "ada@example.org").session;
    let sender = (Party::Visitor, DEVICE, message_cid("1@example.org", 0));
    ready(crate::message::send(&fixture.host, session, sender, "Hello".into(), Vec::new(), None)).unwrap();
    // Only the repeated delivery of an email without a pin needs the archive, and it holds up no other email.
    let error = deliver(1).unwrap_err();
    assert!(error.is_temporary() && !error.is_outage(), "{error}");
    assert_eq!(fixture.host.state().events.len(), 1);
    assert!(matches!(deliver(2), Ok(Arrival::Message(_, Stored { dup: false, .. }))));
}
