//! Tests emails that share a Message-ID, against a real shard.

use super::*;
use crate::email::placement::{read_pins, relink};
use proto::client::limits::ATTACHMENTS_PER_MESSAGE_MAX;

const RELAYED: &str = "Received: from relay.example\r\nDelivered-To: help@shop.example\r\n";
const LATER: &str = "Date: Mon, 3 Nov 2025 09:04:00 +0000\r\n";
const MIXED: &str = "Content-Type: multipart/mixed; boundary=b\r\n";

fn scan(bytes: &str) -> String {
    format!("--b\r\n\r\nScan\r\n--b\r\nContent-Type: application/pdf\r\n\r\n{bytes}\r\n--b--")
}

/// Emails with one Message-ID that differ only in a symbol, the bytes of a file, or the subject.
fn similar_pairs() -> Vec<[Incoming; 2]> {
    let titled = |subject: &str| {
        let raw =
            format!("From: {MIA}\r\nTo: {MAILBOX}\r\nSubject: {subject}\r\nMessage-ID: <1@example.org>\r\n\r\nAlert");
        Incoming::read(raw.into()).unwrap()
    };
    vec![
        ["One", "One more"].map(|body| email(MIA, 1, "", body)),
        ["Balance 5", "Balance -5"].map(|body| email(MIA, 1, "", body)),
        ["1", "2"].map(|bytes| email(MIA, 1, MIXED, &scan(bytes))),
        ["Disk 1", "Disk 2"].map(titled),
    ]
}

impl Desk {
    /// Delivers an email with Message-ID 1. Returns whether it was stored as a new message.
    fn stores(&self, headers: &str, body: &str) -> bool {
        matches!(self.try_accept(email(MIA, 1, headers, body)).unwrap(), Arrival::Message(_, Stored { dup: false, .. }))
    }

    /// A desk that stored this email before it was upgraded.
    fn upgraded(body: &str) -> Desk {
        Desk::with_old_email(&email(MIA, 1, "", body))
    }

    /// The number of files in each of the sender's notes that has any.
    fn noted_files(&self) -> Vec<usize> {
        let events = self.host.events(self.sender(MIA));
        let notes = events.iter().filter(|event| event.body.note().is_some() && event.body.is_internal());
        notes.map(|event| event.body.attachments().len()).filter(|count| *count > 0).collect()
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
    let desk = Desk::new();
    let all = [("", "One".to_owned()), ("", "Two".to_owned()), (MIXED, scan("1")), (MIXED, scan("2"))];
    assert!(all.iter().all(|(headers, body)| desk.stores(headers, body)));
    assert!(!all.iter().any(|(headers, body)| desk.stores(&format!("{RELAYED}{headers}"), &format!("{body}\n"))));
    assert!(!desk.stores("Content-Transfer-Encoding: base64\r\n", "VHdv"));
    assert_eq!(desk.filtered(), []);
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
fn possible_duplicate_keeps_its_files_once_wherever_its_first_delivery_dies() {
    let files = "--b\r\nContent-Type: application/pdf\r\n\r\n1\r\n".repeat(ATTACHMENTS_PER_MESSAGE_MAX + 1);
    let second = email(MIA, 1, MIXED, &format!("--b\r\n\r\nScan\r\n{files}--b--"));
    for commands in 0.. {
        let desk = Desk::upgraded("One");
        // The Filtered list keeps no original that a filter would change.
        desk.host.fake.state().filter = Some(|text| Ok(text.replace("Scan", "****")));
        *desk.host.commands_left.lock() = Some(commands);
        let is_complete = desk.try_accept(second.clone()).is_ok();
        *desk.host.commands_left.lock() = None;
        assert!(matches!(desk.try_accept(second.clone()).unwrap(), Arrival::Ignored(_)));
        assert_eq!(desk.noted_files(), [ATTACHMENTS_PER_MESSAGE_MAX, 1], "{commands}");
        assert_eq!(desk.texts(desk.sender(MIA)), ["One"]);
        if is_complete {
            break;
        }
        assert!(commands < 100, "the delivery never completes");
    }
}

#[test]
fn possible_duplicate_saves_files_in_a_note_if_its_original_is_dropped() {
    for is_masked in [false, true] {
        let desk = Desk::upgraded("One");
        if is_masked {
            desk.host.fake.state().filter = Some(|text| Ok(text.replace("Scan", "****")));
        }
        assert!(!desk.stores(MIXED, &scan("1")));
        assert_eq!(desk.filtered()[0].filtered.original_bytes == 0, is_masked);
        assert_eq!(desk.noted_files().len(), usize::from(is_masked));
        let events = desk.host.events(desk.sender(MIA));
        assert!(events.iter().filter_map(|event| event.body.note()).all(|(_, text, _)| !text.contains("Scan")));
    }
}

#[test]
fn email_that_may_repeat_one_from_version_4_is_filtered_until_it_is_released() {
    for [first, mut second] in similar_pairs() {
        let desk = Desk::with_old_email(&first);
        let session = desk.sender(MIA);
        let counts = || (desk.texts(session).len(), desk.filtered().len());
        for _ in 0..2 {
            assert!(matches!(desk.try_accept(second.clone()).unwrap(), Arrival::Ignored(_)));
        }
        assert_eq!(counts(), (1, 1), "{second:?}");
        let again = second.clone();
        second.release(None);
        let thread = desk.receive(second);
        assert_eq!([again, first].map(|email| desk.receive(email)), [thread, session]);
        assert_eq!((counts(), desk.texts(thread).len()), ((1, 0), 1));
    }
}

#[test]
fn later_date_marks_an_email_as_new_only_if_its_text_differs() {
    let desk = Desk::upgraded("One");
    assert!(desk.stores(LATER, "Two"));
    assert!(!desk.stores(LATER, "Two") && !desk.stores(LATER, "One"));
    assert_eq!(desk.texts(desk.receive(email(MIA, 1, LATER, "Two"))), ["Two"]);
    assert_eq!((desk.texts(desk.sender(MIA)).len(), desk.filtered().len()), (1, 0));
}

#[test]
fn email_from_version_4_is_not_stored_again_after_its_filter_is_removed() {
    let desk = Desk::upgraded("Card ****");
    assert!(!desk.stores("", "Card 4111") && desk.filtered().len() == 1);
}

#[test]
fn email_with_the_message_id_of_an_erased_one_is_reported_or_filtered() {
    let desk = Desk::upgraded("One");
    desk.erase(desk.sender(MIA));
    let newer = Incoming { received_ms: 3_600_000, ..email(MIA, 1, "", "Two") };
    assert!(matches!(desk.try_accept(newer).unwrap(), Arrival::Ignored(_)));
    // The mailbox received it before it was stored, whatever its date says.
    let old = Incoming { received_ms: 900, ..email(MIA, 1, LATER, "One") };
    assert!(matches!(desk.try_accept(old).unwrap(), Arrival::Ignored(LeftOut { code: Reason::Erased, .. })));
    assert_eq!(desk.filtered().iter().map(|line| line.preview.as_str()).collect::<Vec<_>>(), ["Two"]);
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

#[test]
fn email_whose_hash_a_restore_lost_is_compared_with_its_thread() {
    let desk = Desk::new();
    desk.receive(email(MIA, 1, "", "One"));
    let verdict = |body: &str| {
        let Incoming { id, raw, original, thread, .. } = email(MIA, 1, "", body);
        let candidate = Candidate {
            sender: visitor_of(&desk.account, MIA),
            key: 7,
            thread_pins: vec![pin_of(&desk.account, "email", &format!("{MIA}\n{id}"))],
            later_pins: Vec::new(),
            id,
            subject: thread.subject,
            raw,
            original,
            received_ms: 0,
            is_released: false,
        };
        let sent = |_: SessionId, _: &[Event]| crate::email::SentText::default();
        ready(identify(&desk.host, &candidate, sent)).unwrap().verdict
    };
    assert_eq!(["Two", "One"].map(verdict), [Verdict::Unsure, Verdict::Same]);
}
