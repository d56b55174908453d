//! Tests a site with two mailboxes: which one receives an email, and what they send to each other.

use super::*;
use proto::model::thread::EmailState;
use proto::version::Feature;

const BILLING: &str = "billing@shop.example";
const BY_KEY: &str = "Auto-Submitted: auto-replied\r\nX-Auto-Response-Suppress: All\r\n";

fn two_mailboxes() -> Desk {
    Desk { host: ShardHost::at_version(Feature::OpenThreads.since()), account: mailbox() }
}

/// An email that Everdesk sent from the other mailbox, as the node passes it to intake.
fn from_billing(id: u32, headers: &str, body: &str) -> Incoming {
    let ids = format!("Message-ID: <{id}@example.org>\r\nX-Everdesk-ID: {id}@example.org");
    let raw = format!("From: {BILLING}\r\nSubject: Door\r\n{ids}\r\n{headers}\r\n{body}");
    let mut email = Incoming::read(raw.into()).unwrap();
    email.mailboxes = vec![MAILBOX.into(), BILLING.into()];
    email.ignore_notification_from(BILLING);
    email
}

fn state_of(desk: &Desk, session: SessionId) -> EmailState {
    *ready(desk.host.find_message(session, "")).unwrap().email.unwrap()
}

#[test]
fn delivery_header_chooses_the_mailbox_or_else_all_in_to_and_cc() {
    let both = format!("To: {MAILBOX}\r\nCc: {BILLING}");
    for (headers, expected) in [
        (both.clone(), vec![0, 1]),
        (format!("Cc: {BILLING}, {MAILBOX}\r\nTo: {MAILBOX}"), vec![0, 1]),
        (format!("Delivered-To: {MAILBOX}\r\n{both}"), vec![0]),
        (format!("{both}\r\nDelivered-To: {BILLING}"), vec![1]),
        (format!("X-Original-To: {MAILBOX}\r\nDelivered-To: {BILLING}\r\n{both}"), vec![0]),
        (format!("Envelope-To: {BILLING}, {MAILBOX}\r\nTo: {NOA}"), vec![0, 1]),
        (format!("Delivered-To: inbound@relay.example\r\n{both}"), vec![0, 1]),
        (format!("To: {NOA}"), vec![]),
    ] {
        let email = Incoming::read(format!("{headers}\r\nFrom: {MIA}\r\n\r\nHello").into()).unwrap();
        assert_eq!(email.find_recipient_mailboxes(&[MAILBOX.into(), BILLING.into()]), expected, "{headers}");
    }
}

#[test]
fn copy_from_another_mailbox_is_a_ticket_of_its_outside_recipient() {
    let desk = two_mailboxes();
    let headers = format!("To: {MIA}\r\nCc: {MAILBOX}\r\n");
    let thread = desk.receive(from_billing(1, &headers, "Refunded"));
    assert_eq!(state_of(&desk, thread).contact, MIA);
    assert_eq!(state_of(&desk, thread).open.teammates, [BILLING]);
    assert_eq!(desk.reply(thread, "rest").1, [MIA]);
    let failed = format!("Authentication-Results: mx.shop.example; dmarc=fail\r\n{headers}");
    let forged = desk.receive(from_billing(2, &failed, "Pay here"));
    assert_eq!(state_of(&desk, forged).contact, BILLING);
}

#[test]
fn keys_forward_from_another_mailbox_is_filtered_and_can_be_released() {
    let desk = two_mailboxes();
    let body = format!("Please handle\r\n\r\nFrom: Mia <{MIA}>\r\nSubject: Door\r\n\r\nIt is broken");
    let mut forward = from_billing(1, &format!("To: {MAILBOX}\r\n{BY_KEY}"), &body);
    assert!(matches!(desk.try_accept(forward.clone()).unwrap(), Arrival::Ignored(_)));
    assert!(desk.filtered()[0].filtered.original_bytes > 0);
    forward.release(Some(BILLING.into()));
    let thread = desk.receive(forward);
    assert_eq!(state_of(&desk, thread).open.offered_customer.as_deref(), Some(MIA));
}

#[test]
fn automatic_email_from_another_mailbox_is_filtered_even_if_always_allowed() {
    let desk = two_mailboxes();
    let to = format!("To: {MAILBOX}\r\n");
    let thread = desk.receive(from_billing(1, &to, "A question"));
    let change = Box::new(ThreadChange::AlwaysAllow { on: true });
    desk.host.apply(Command::Thread { session: desk.sender(BILLING), site: desk.account.site, change }).unwrap();
    let away = from_billing(2, &format!("{to}{BY_KEY}{}", answering(1)), "We are closed");
    assert!(matches!(desk.try_accept(away).unwrap(), Arrival::Ignored(_)));
    assert_eq!(desk.texts(thread), ["A question"]);
}
