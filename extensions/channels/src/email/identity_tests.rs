//! Tests emails that share a Message-ID, against a real shard.

use super::*;
use crate::email::placement::{read_pins, relink};

const RELAYED: &str = "Received: from relay.example\r\nDelivered-To: help@shop.example\r\n";
const LATER: &str = "Date: Mon, 3 Nov 2025 09:04:00 +0000\r\n";

impl Desk {
    /// Delivers an email with Message-ID 1. Returns whether it was stored as a new message.
    fn stores(&self, headers: &str, body: &str) -> bool {
        matches!(self.try_accept(email(MIA, 1, headers, body)).unwrap(), Arrival::Message(_, Stored { dup: false, .. }))
    }

    /// A desk that stored this email before it was upgraded.
    fn upgraded(body: &str) -> Desk {
        let desk = Desk { host: ShardHost::new(4), account: mailbox("sender") };
        assert!(desk.stores("", body));
        desk.host.set_version(THREADS_SINCE);
        desk
    }

    fn erase(&self, session: SessionId) {
        self.host.apply(Command::Close { session, by: Party::System }).unwrap();
        let upto = self.host.events(session).len() as u64;
        self.host.apply(Command::Erase { session, upto, forget: true }).unwrap();
        assert!(self.texts(session).is_empty());
    }
}

#[test]
fn each_content_of_a_reused_message_id_is_stored_once() {
    let scan = |bytes: &str| format!("--b\r\n\r\nScan\r\n--b\r\nContent-Type: application/pdf\r\n\r\n{bytes}\r\n--b--");
    let mixed = "Content-Type: multipart/mixed; boundary=b\r\n";
    for threading in ["threads", "sender"] {
        let desk = Desk { account: mailbox(threading), ..Desk::new() };
        let all = [("", "One".to_owned()), ("", "Two".to_owned()), (mixed, scan("1")), (mixed, scan("2"))];
        assert!(all.iter().all(|(headers, body)| desk.stores(headers, body)));
        assert!(!all.iter().any(|(headers, body)| desk.stores(&format!("{RELAYED}{headers}"), &format!("{body}\n"))));
        assert!(!desk.stores("Content-Transfer-Encoding: base64\r\n", "VHdv"));
        assert_eq!(desk.filtered(), []);
    }
}

#[test]
fn filtered_emails_with_one_message_id_are_listed_and_released_separately() {
    let desk = Desk::new();
    for body in ["One", "Two", "One", "Two"] {
        assert!(!desk.stores(AWAY, body));
    }
    assert_eq!(desk.filtered().len(), 2);
    let mut second = email(MIA, 1, AWAY, "Two");
    second.release(None);
    assert_eq!(desk.texts(desk.receive(second)), ["Two"]);
    assert_eq!(desk.filtered().iter().map(|line| line.preview.as_str()).collect::<Vec<_>>(), ["One"]);
}

#[test]
fn erased_emails_with_one_message_id_do_not_come_back() {
    let desk = Desk::new();
    for body in ["One", "Two"] {
        desk.erase(desk.receive(email(MIA, 1, "", body)));
    }
    assert!(!desk.stores(RELAYED, "One") && !desk.stores(RELAYED, "Two") && desk.filtered().is_empty());
    assert!(desk.stores("", "Three"));
}

#[test]
fn email_from_version_4_is_compared_with_its_message() {
    let desk = Desk::upgraded("One");
    assert!(desk.stores("", "One more"));
    assert!(!desk.stores(RELAYED, "One more") && !desk.stores(RELAYED, "One"));
    assert_eq!(desk.texts(desk.sender(MIA)), ["One", "One more"]);
}

#[test]
fn recalled_email_from_version_4_does_not_come_back_and_a_later_one_is_stored() {
    let desk = Desk::upgraded("One");
    let (session, site, act) = (desk.sender(MIA), Some(desk.account.site), Act::Recall { seq: 1 });
    let (from, device, cid) = (Party::Visitor, "d".into(), "recall".into());
    desk.host.apply(Command::Act { session, site, from, device, n: 0, cid, act }).unwrap();
    assert!(desk.stores(LATER, "Two"));
    assert!(!desk.stores(RELAYED, "One") && !desk.stores(LATER, "Two"));
}

#[test]
fn erased_email_from_version_4_does_not_come_back() {
    let desk = Desk::upgraded("One");
    desk.erase(desk.sender(MIA));
    assert!(!desk.stores(RELAYED, "One") && desk.texts(desk.sender(MIA)).is_empty());
    assert!(desk.stores("", "Two"));
}

#[test]
fn pins_do_not_show_that_two_emails_have_the_same_content() {
    let desk = Desk::new();
    let keys = ["1@example.org", "2@example.org"].map(|id| {
        let raw = format!("From: {MIA}\r\nTo: {MAILBOX}\r\nSubject: Code\r\nMessage-ID: <{id}>\r\n\r\n4711");
        desk.erase(desk.receive(Incoming::read_leniently(raw.into(), None).unwrap()));
        pin_of(&desk.account, "content", &format!("{MIA}\n{id}"))
    });
    let pins = ready(read_pins(&desk.host, &desk.account, keys.to_vec())).unwrap();
    assert!(pins.iter().all(Option::is_some) && pins[0] != pins[1], "{pins:?}");
}

#[test]
fn reply_whose_pinned_thread_was_not_restored_is_stored_once() {
    let desk = Desk::new();
    let pin = |id: u32| pin_of(&desk.account, "email", &format!("{MIA}\n{id}@example.org"));
    let thread = thread_visitor(&desk.account, pin(1)).session;
    let restored = Pin { email: pin(2), message_id: None, thread, parent: None, quota: None };
    ready(put_pin(&desk.host, &desk.account, restored)).unwrap();
    let reply = email(MIA, 2, &answering(1), "Second");
    let own = desk.receive(reply.clone());
    assert_eq!(desk.receive(email(MIA, 1, "", "First")), thread);
    assert_eq!(desk.receive(reply), own);
    assert_eq!([desk.texts(thread), desk.texts(own)], [["First"], ["Second"]]);
}

#[test]
fn pins_of_an_erased_thread_refuse_only_its_own_emails() {
    let (desk, reply) = (Desk::new(), email(MIA, 2, &answering(1), "Second"));
    let thread = desk.receive(email(MIA, 1, "", "First"));
    assert_eq!(desk.receive(reply.clone()), thread);
    desk.erase(thread);
    assert!(!matches!(desk.try_accept(reply).unwrap(), Arrival::Message(_, Stored { dup: false, .. })));
    assert_eq!(desk.texts(desk.receive(email(MIA, 3, &answering(1), "Third"))), ["Third"]);
    assert!(desk.texts(thread).is_empty());
}

#[test]
fn retry_adds_no_pin_to_a_linked_thread() {
    let desk = Desk::new();
    let thread = desk.receive(email(MIA, 1, "", "First"));
    *desk.host.commands_left.lock() = Some(0);
    ready(relink(&desk.host, &desk.account, thread, Some(desk.sender(MIA)), false)).unwrap();
}
