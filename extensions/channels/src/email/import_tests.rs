//! Tests emails that have the Message-ID of an imported one, against a real shard.

use super::*;
use crate::email::placement::{email_pin, import_pin, message_pin};
use host::File;
use proto::client::limits::HISTORY_LIMIT_MAX;
use proto::model::desk::{About, Channel};
use proto::model::import::{ImportChange, ImportEnd, ImportMailbox, ImportMessage, ImportPart};

const MIXED: &str = "Content-Type: multipart/mixed; boundary=b\r\n";
const LATER: &str = "Date: Mon, 3 Nov 2025 09:04:00 +0000\r\n";

fn scan(id: u32, bytes: &str) -> Incoming {
    email(MIA, id, MIXED, &format!("--b\r\n\r\nText\r\n--b\r\nContent-Type: application/pdf\r\n\r\n{bytes}\r\n--b--"))
}

/// A desk with an imported thread of `count` emails that say "Text". The second has a file.
fn imported(count: u32) -> (Desk, SessionId) {
    import_thread(count, true)
}

/// Without `has_mailbox`, the session is no thread, and the pins belong to no mailbox.
fn import_thread(count: u32, has_mailbox: bool) -> (Desk, SessionId) {
    let desk = Desk::new();
    let (host, account) = (&desk.host, &desk.account);
    let Visitor { site, session, id: visitor, .. } = visitor_of(account, "imported thread");
    let import = |messages: Vec<ImportMessage>, mailbox: Option<ImportMailbox>, end: Option<ImportEnd>| {
        let about = About { channel: Channel::EMAIL, ..About::default() };
        let part = ImportPart { visitor, about, uploader: Party::System, messages, mailbox, end };
        host.apply(Command::Import { session, site, change: Box::new(ImportChange::Part(Box::new(part))) }).unwrap();
    };
    // An upload needs the session.
    import(Vec::new(), None, None);
    let file = File { name: "scan.pdf".into(), bytes: b"1".to_vec() };
    let file = ready(host.store_file(site, session, Party::System, "scan", file)).unwrap();
    let (mut messages, mut pins) = (Vec::new(), Vec::new());
    for id in 1..=count {
        let (subject, message_id) = (format!("Re: Topic {id}"), format!("{id}@example.org"));
        match has_mailbox {
            true => pins.extend([email_pin(account, MIA, &message_id), message_pin(account, &message_id)]),
            false => pins.push(import_pin(MIA, &message_id)),
        }
        messages.push(ImportMessage {
            cid: format!("{id}-0"),
            at_ms: 500,
            from: Party::Visitor,
            is_note: false,
            text: "Text".into(),
            attachments: if id == 2 { vec![file] } else { Vec::new() },
            headers: Some(EmailHeaders { author: MIA.into(), subject, message_id, ..EmailHeaders::default() }),
        });
    }
    for &email in &pins {
        let pin = Pin { email, message_id: Some(email), thread: session, parent: None, quota: None };
        ready(put_pin(host, account, pin)).unwrap();
    }
    let mailbox = Some(ImportMailbox {
        account: account.name.clone(),
        address: MAILBOX.into(),
        contact: MIA.into(),
        parent: None,
        thread: "Topic 1".into(),
        pins,
        aliases: Vec::new(),
    });
    import(messages, mailbox.filter(|_| has_mailbox), Some(ImportEnd { source: "crm".into(), ..ImportEnd::default() }));
    (desk, session)
}

/// Pins an email to the thread, as an import does before it rejects the email's line.
fn pin_rejected(desk: &Desk, thread: SessionId, id: u32) {
    let email = email_pin(&desk.account, MIA, &format!("{id}@example.org"));
    let pin = Pin { email, message_id: None, thread, parent: None, quota: None };
    ready(put_pin(&desk.host, &desk.account, pin)).unwrap();
}

#[test]
fn imported_email_is_not_stored_again() {
    // The last email is on the second page of the history.
    let last = HISTORY_LIMIT_MAX as u32 / 2 + 1;
    let (desk, thread) = imported(last);
    let before = desk.host.events(thread).len();
    for (id, email) in [(1, email(MIA, 1, "", "Text")), (2, scan(2, "1")), (last, email(MIA, last, "", "Text"))] {
        let known = Arrival::Message(thread, Stored { seq: u64::from(id) * 2 - 1, dup: true });
        for _ in 0..2 {
            assert_eq!(desk.try_accept(email.clone()).unwrap(), known);
        }
    }
    assert_eq!((desk.host.events(thread).len(), desk.filtered().len()), (before, 0));
}

#[test]
fn other_email_with_an_imported_message_id_is_filtered_or_stored_once() {
    let retitled = format!("From: {MIA}\r\nTo: {MAILBOX}\r\nSubject: Other\r\nMessage-ID: <1@example.org>\r\n\r\nText");
    let retitled = Incoming::read(retitled.into()).unwrap();
    for mut other in [email(MIA, 1, "", "Other"), retitled, scan(1, "1"), scan(2, "2"), email(MIA, 2, "", "Text")] {
        let (desk, thread) = imported(2);
        assert!(matches!(desk.try_accept(other.clone()).unwrap(), Arrival::Ignored(_)), "{other:?}");
        assert_eq!(desk.filtered().len(), 1);
        other.release(None);
        assert_eq!(desk.texts(desk.receive(other)).len(), 1);
        assert_eq!((desk.receive(email(MIA, 1, "", "Text")), desk.texts(thread).len()), (thread, 2));
    }
    let (desk, _) = imported(2);
    for _ in 0..2 {
        assert_eq!(desk.texts(desk.receive(email(MIA, 1, LATER, "Other"))), ["Other"]);
    }
}

#[test]
fn reply_to_a_thread_imported_without_its_mailbox_starts_a_new_one() {
    let (desk, thread) = import_thread(2, false);
    assert_eq!(desk.receive(email(MIA, 1, "", "Text")), thread);
    assert_eq!(desk.texts(desk.receive(email(MIA, 3, &answering(1), "Any news?"))), ["Any news?"]);
    assert_eq!(desk.texts(thread), ["Text", "Text"]);
}

#[test]
fn thread_imported_without_its_mailbox_is_not_taken_for_an_erased_one() {
    let (desk, thread) = import_thread(2, false);
    let mut other = email(MIA, 1, "", "Other");
    assert!(matches!(desk.try_accept(other.clone()).unwrap(), Arrival::Ignored(_)));
    assert_eq!(desk.filtered().len(), 1);
    other.release(None);
    assert_eq!(desk.texts(desk.receive(other)), ["Other"]);
    pin_rejected(&desk, thread, 3);
    assert!(desk.texts(desk.receive(email(MIA, 3, "", "Third"))).contains(&"Third".to_owned()));
}

#[test]
fn email_that_may_have_expired_after_its_import_is_filtered() {
    // The first email expires, or all four messages and headers do.
    for (has_mailbox, upto) in [(true, 2), (true, 4), (false, 2), (false, 4)] {
        let (desk, thread) = import_thread(2, has_mailbox);
        pin_rejected(&desk, thread, 3);
        desk.host.apply(Command::Erase { session: thread, upto, forget: false }).unwrap();
        let (before, mut rejected) = (desk.host.events(thread).len(), email(MIA, 3, "", "Third"));
        for email in [email(MIA, 1, "", "Text"), email(MIA, 1, "", "Text"), rejected.clone()] {
            let arrival = desk.try_accept(email).unwrap();
            assert!(matches!(arrival, Arrival::Ignored(LeftOut { code: Reason::Other, .. })), "{arrival:?}");
        }
        if upto == 2 {
            assert_eq!(desk.receive(scan(2, "1")), thread);
        }
        assert_eq!((desk.host.events(thread).len(), desk.filtered().len()), (before, 2));
        rejected.release(None);
        let released = desk.receive(rejected);
        assert_eq!(desk.receive(email(MIA, 3, "", "Third")), released);
        assert_eq!(desk.texts(released), ["Third"]);
        // This is over a day after the messages, but not after their expiry.
        let date = "Date: Fri, 2 Jan 1970 00:00:01 +0000\r\n";
        assert_eq!(desk.texts(desk.receive(email(MIA, 1, date, "Other"))), ["Other"]);
    }
}

#[test]
fn erased_import_refuses_its_own_email_but_not_a_later_one() {
    let (desk, session) = imported(2);
    let change = Box::new(CustomerChange::Erase { sealed_ms: 500, reason: String::new() });
    desk.host.apply(Command::Customer { session, site: desk.account.site, change }).unwrap();
    for _ in 0..2 {
        let arrival = desk.try_accept(email(MIA, 1, "", "Text")).unwrap();
        assert!(matches!(arrival, Arrival::Ignored(LeftOut { code: Reason::Erased, .. })), "{arrival:?}");
    }
    assert_eq!(desk.texts(desk.receive(email(MIA, 1, LATER, "Other"))), ["Other"]);
}
