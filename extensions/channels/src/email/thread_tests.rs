//! Tests threads and the Filtered list against a real shard.

use super::tests::{MAILBOX, PASS};
use super::*;
use crate::email::placement::{pin_of, put_pin, thread_visitor};
use crate::email::shard_host::ShardHost;
use crate::email::{Batch, address, start_thread};
use crate::testing::{Fixture, ready};
#[expect(clippy::disallowed_types, reason = "tests inspect the state")]
use chat::UnguardedReads;
use proto::ids::ShardId;
use proto::log::command::{EventBody, Mail};
use proto::model::action::Act;
use proto::model::channel::ChannelChange;
use proto::model::customer::CustomerChange;
use proto::model::directory::{DirectoryAnswer, DirectoryQuery, Pin};
use proto::model::thread::{FilteredLine, HeadersEvent, ThreadChange};
use proto::peer::ShardCall;
use proto::version::SERVED_MIN;

#[path = "customer_tests.rs"]
mod customer_tests;
#[path = "details_tests.rs"]
mod details_tests;
#[path = "folder_tests.rs"]
mod folder_tests;
#[path = "gate_tests.rs"]
mod gate_tests;
#[path = "identity_tests.rs"]
mod identity_tests;
#[path = "import_tests.rs"]
mod import_tests;
#[path = "mailboxes_tests.rs"]
mod mailboxes_tests;
#[path = "move_tests.rs"]
mod move_tests;
#[path = "open_tests.rs"]
mod open_tests;
#[path = "restore_tests.rs"]
mod restore_tests;
#[path = "send_tests.rs"]
mod send_tests;
#[path = "ticket_tests.rs"]
mod ticket_tests;

const MIA: &str = "mia@example.org";
const NOA: &str = "noa@example.org";
const WITH_NOA: &str = "Cc: Noa <noa@example.org>\r\n";
const AWAY: &str = "Auto-Submitted: auto-replied\r\n";

struct Desk {
    host: ShardHost,
    account: Account,
}

fn mailbox() -> Account {
    let fields = [("address", MAILBOX), ("trusted_authserv", "mx.shop.example")];
    Fixture::new("email", &fields).account
}

fn email(from: &str, id: u32, headers: &str, body: &str) -> Incoming {
    let usual = format!("From: {from}\r\nTo: {MAILBOX}\r\nSubject: Topic {id}\r\nMessage-ID: <{id}@example.org>");
    Incoming::read_leniently(format!("{usual}\r\n{headers}\r\n{body}").into(), None).unwrap()
}

fn answering(id: u32) -> String {
    format!("In-Reply-To: <{id}@example.org>\r\n")
}

impl Desk {
    fn new() -> Desk {
        Desk { host: ShardHost::new(), account: mailbox() }
    }

    /// A desk that stored this email of Mia's as version 4 did: in her own session, without a pin or headers.
    fn with_old_email(email: &Incoming) -> Desk {
        let desk = Desk { host: ShardHost::at_version(4), account: mailbox() };
        let Desk { host, account } = &desk;
        let mut sender = sender_of(Contact { address: MIA.to_owned(), name: String::new() });
        sender.to.thread = email.thread.stored();
        ready(inbound::open(host, account, &sender)).unwrap();
        let session = desk.sender(MIA);
        let (content, _) = read_body(email, session, sent_text(account, session, &[], MAILBOX));
        ready(store(host, (account.site, session, DEVICE_WITHOUT_BOTS), &email.id, content, None)).unwrap();
        ready(set_subject(host, account, (session, &[]), &email.id, &email.thread.subject)).unwrap();
        host.set_version(SERVED_MIN);
        desk
    }

    fn try_accept(&self, email: Incoming) -> Result<Arrival, Error> {
        ready(accept(&self.host, &self.account, email, MAILBOX))
    }

    fn receive(&self, email: Incoming) -> SessionId {
        match self.try_accept(email).unwrap() {
            Arrival::Message(session, _) => session,
            other => panic!("{other:?}"),
        }
    }

    fn texts(&self, session: SessionId) -> Vec<String> {
        let text = |event: Event| match event.body {
            EventBody::Message { from: Party::Visitor, text, .. } => Some(text.to_string()),
            _ => None,
        };
        self.host.events(session).into_iter().filter_map(text).collect()
    }

    fn headers(&self, session: SessionId) -> Vec<HeadersEvent> {
        let headers = |event: Event| if let EventBody::Headers(headers) = event.body { Some(*headers) } else { None };
        self.host.events(session).into_iter().filter_map(headers).collect()
    }

    fn filtered(&self) -> Vec<FilteredLine> {
        self.host.read(|shard, rows| shard.filtered_emails(rows, self.account.site, None, 50)).unwrap()
    }

    fn sender(&self, address: &str) -> SessionId {
        visitor_of(&self.account, address).session
    }

    /// Sends an email from the recipient's own session, as mailboxes without threads did. Returns that session, and the
    /// header of an answer.
    fn start_without_thread(&self, to: &str) -> (SessionId, String) {
        let recipient = sender_of(Contact { address: to.to_owned(), name: String::new() });
        ready(inbound::open(&self.host, &self.account, &recipient)).unwrap();
        let session = self.sender(to);
        (session, format!("In-Reply-To: <{}>\r\n", self.reply(session, "rest").2))
    }

    /// Sends a text from this device of the system. Returns the email, its recipients and its Message-ID.
    fn reply(&self, session: SessionId, device: &str) -> (String, Vec<String>, String) {
        let (cid, text) = (self.host.events(session).len().to_string().into(), "Our answer".into());
        let (from, device) = (Party::System, device.into());
        self.host
            .apply(Command::Send { session, from, device, n: 0, cid, text, reply_to: None, attachments: vec![] })
            .unwrap();
        let work = self.host.read(|shard, rows| shard.channel_work(rows, session)).unwrap().unwrap();
        let batch = Batch::next(&self.account, &work, 60_000).unwrap().unwrap();
        let from = address(MAILBOX).unwrap();
        let (message, id) = batch.compose(&self.account, (session, &work.link.to), ("Shop", &from), vec![]).unwrap();
        let (queued_send, completes, platform_id) = (batch.queued_send, batch.completes, Some(id.clone()));
        let sent = ChannelChange::Sent { queued_send, completes, platform_id, choices: vec![] };
        ready(inbound::change(&self.host, &self.account, session, sent)).unwrap();
        let recipients = message.envelope().to().iter().map(ToString::to_string).collect();
        (String::from_utf8(message.formatted()).unwrap(), recipients, id)
    }
}

#[test]
fn each_topic_is_a_thread_whose_replies_keep_its_subject_and_cc() {
    let desk = Desk::new();
    let invoice = desk.receive(email(MIA, 1, WITH_NOA, "The invoice is wrong"));
    assert_ne!(desk.receive(email(MIA, 2, "", "The lamp is broken")), invoice);
    let (raw, recipients, id) = desk.reply(invoice, "rest");
    assert!(raw.contains("Subject: Re: Topic 1") && raw.contains("In-Reply-To: <1@example.org>"), "{raw}");
    assert_eq!(recipients, [MIA, NOA]);
    assert_eq!(desk.reply(invoice, "away").1, [MIA]);
    assert_eq!(desk.receive(email(NOA, 3, &format!("In-Reply-To: <{id}>\r\n"), "I agree")), invoice);
    assert_eq!(desk.texts(invoice), ["The invoice is wrong", "I agree"]);
    let (raw, recipients, _) = desk.reply(invoice, "rest");
    assert!(raw.contains("Subject: Re: Topic 1") && recipients == [MIA, NOA], "{raw}");
    let first = &desk.headers(invoice)[0];
    assert_eq!((first.of, first.headers.cc[0].name.as_str(), first.headers.author.as_str()), (1, "Noa", MIA));
}

#[test]
fn references_in_encoded_words_continue_the_thread() {
    let desk = Desk::new();
    let thread = desk.receive(email(MIA, 1, "", "Where is it?"));
    let id = desk.reply(thread, "rest").2.replace('_', "=5F");
    let encoded = format!("=?utf-8?q?=3C{}?=\r\n =?utf-8?q?{}=3E?=", &id[..20], &id[20..]);
    for (number, name) in [(2, "References"), (3, "In-Reply-To")] {
        assert_eq!(desk.receive(email(MIA, number, &format!("{name}: {encoded}\r\n"), "Thanks")), thread, "{name}");
    }
}

#[test]
fn forged_address_cc_or_reference_reveals_no_history() {
    let (desk, eve) = (Desk::new(), "eve@other.example");
    let thread = desk.receive(email(MIA, 1, PASS, "My secret"));
    let ours = format!("In-Reply-To: <{}>\r\n", desk.reply(thread, "rest").2);
    let (cc, reply_to) = (format!("Cc: {eve}\r\n"), format!("Reply-To: {eve}\r\n"));
    for (id, from, headers) in [
        (2, eve, answering(1)),
        (3, eve, format!("{ours}Cc: {MIA}\r\n")),
        (4, MIA, format!("{ours}{reply_to}")),
        (5, MIA, cc.clone()),
    ] {
        let other = desk.receive(email(from, id, &headers, "Tell me"));
        assert!(other != thread && desk.texts(other) == ["Tell me"], "{headers}");
        assert!(!desk.reply(other, "rest").0.contains("secret"));
    }
    assert_eq!(desk.receive(email(MIA, 6, &format!("{ours}{cc}"), "Forged")), thread);
    assert_eq!(desk.reply(thread, "rest").1, [MIA]);
    assert_ne!(desk.receive(email(eve, 7, &answering(6), "And now?")), thread);
    desk.receive(email(MIA, 8, &format!("{PASS}{ours}{WITH_NOA}"), "Verified"));
    assert_eq!(desk.reply(thread, "rest").1, [MIA, NOA]);
}

#[test]
fn email_is_stored_once_wherever_its_first_delivery_dies() {
    let body = "--b\r\nContent-Type: text/html\r\n\r\n<b>Hello</b>\r\n\
        --b\r\nContent-Disposition: attachment; filename=a.txt\r\n\r\n42\r\n--b--\r\n";
    for extra in ["", AWAY] {
        let one = || email(MIA, 1, &format!("{extra}Content-Type: multipart/mixed; boundary=b\r\n"), body);
        for commands in 0..12 {
            let desk = Desk::new();
            *desk.host.commands_left.lock() = Some(commands);
            assert!(desk.try_accept(one()).err().is_none_or(|error| error.is_temporary()));
            *desk.host.commands_left.lock() = None;
            let second = desk.try_accept(one()).unwrap();
            match (second, desk.try_accept(one()).unwrap()) {
                (Arrival::Message(session, _), Arrival::Message(again, Stored { dup: true, .. }))
                    if again == session =>
                {
                    let headers = desk.headers(session);
                    assert!(desk.texts(session) == ["Hello"] && desk.filtered().is_empty() && extra.is_empty());
                    assert!(headers.len() == 1 && headers[0].files.len() == 1, "{headers:?}");
                }
                (Arrival::Ignored(_), Arrival::Ignored(_)) => assert_eq!(desk.filtered().len(), 1),
                other => panic!("{commands}: {other:?}"),
            }
        }
    }
}

#[test]
fn reply_before_its_original_makes_two_threads_and_stays_in_its_own() {
    let desk = Desk::new();
    let early = desk.receive(email(MIA, 2, &answering(1), "Second"));
    assert_ne!(desk.receive(email(MIA, 1, "", "First")), early);
    assert_eq!(desk.receive(email(MIA, 2, &answering(1), "Second")), early);
    assert_eq!(desk.texts(early), ["Second"]);
}

#[test]
fn node_that_loses_the_pin_follows_the_winner() {
    let (desk, reply) = (Desk::new(), email(MIA, 2, &answering(1), "Second"));
    let own = Place {
        visitor: visitor_of(&desk.account, MIA),
        state: InboundState::default(),
        is_thread: false,
        is_pinned: false,
    };
    let slow = Placement::new(&desk.account, MIA, &reply, own);
    let choice = ready(slow.locate(&desk.host, MIA)).unwrap();
    let thread = desk.receive(email(MIA, 1, "", "First"));
    assert!(desk.receive(reply) == thread && choice.visitor.session != thread);
    let (place, _) = ready(slow.pin(&desk.host, choice, None)).unwrap();
    assert!(place.visitor.session == thread && place.state.earlier.is_some());
}

#[test]
fn erasure_between_pin_and_message_refuses_the_email() {
    let desk = Desk::new();
    let pin = pin_of(&desk.account, "email", &format!("{MIA}\n1@example.org"));
    let (session, site, parent) =
        (thread_visitor(&desk.account, pin).session, desk.account.site, Some(desk.sender(MIA)));
    ready(put_pin(
        &desk.host,
        &desk.account,
        Pin { email: pin, message_id: None, thread: session, parent, quota: None },
    ))
    .unwrap();
    desk.host.apply(Command::Customer { session, site, change: Box::new(CustomerChange::Tombstone) }).unwrap();
    let arrival = desk.try_accept(email(MIA, 1, "", "Hello")).unwrap();
    assert!(matches!(arrival, Arrival::Ignored(LeftOut { code: Reason::Erased, .. })), "{arrival:?}");
    assert!(desk.host.events(session).is_empty() && desk.filtered().is_empty());
    assert!(!ready(desk.host.find_message(desk.sender(MIA), "")).unwrap().is_linked);
}

#[test]
fn conversation_from_version_4_continues() {
    let desk = Desk::with_old_email(&email(MIA, 1, "", "Old"));
    let old = desk.sender(MIA);
    let ours = format!("In-Reply-To: <{}>\r\n", desk.reply(old, "rest").2);
    for email in [email(MIA, 1, "", "Old"), email(MIA, 2, &answering(1), "Late"), email(MIA, 3, &ours, "Thanks")] {
        assert_eq!(desk.receive(email), old);
    }
    assert_eq!(desk.texts(old), ["Old", "Late", "Thanks"]);
    assert_ne!(desk.receive(email(MIA, 4, "", "New topic")), old);
}

#[test]
fn recall_clears_the_note_that_quotes_a_signature() {
    let desk = Desk::new();
    let session = desk.receive(email(MIA, 1, "", "Hello\n-- \nMia, card 4111"));
    let is_quoted = || {
        let events = desk.host.events(session);
        events.iter().any(|event| event.body.note().is_some_and(|(_, text, _)| text.contains("4111")))
    };
    assert!(is_quoted());
    let seq = desk.host.events(session).iter().find(|event| event.body.message_author().is_some()).unwrap().seq;
    let (from, device, act) = (Party::Visitor, "web".into(), Act::Recall { seq });
    desk.host.apply(Command::Act { session, site: None, from, device, n: 0, cid: "r".into(), act }).unwrap();
    assert!(!is_quoted());
}

#[test]
fn repeated_delivery_does_not_bring_back_the_files_of_a_recalled_email() {
    let file = "--b\r\nContent-Disposition: attachment; filename=a.txt\r\n\r\n42\r\n";
    let many = format!("--b\r\n\r\nHello\r\n{}--b--\r\n", file.repeat(9));
    let mixed = "Content-Type: multipart/mixed; boundary=b\r\n";
    let long = "Hello ".repeat(3_000);
    for (headers, body, kept) in [("", long.as_str(), &[""][..]), (mixed, &many, &["Hello", ""])] {
        let desk = Desk::new();
        let deliver = || desk.receive(email(MIA, 1, headers, body));
        let session = deliver();
        let last = desk.host.events(session).into_iter().rfind(|event| !event.body.attachments().is_empty()).unwrap();
        let file = last.body.attachments()[0].id;
        let (from, device, act) = (Party::Visitor, "web".into(), Act::Recall { seq: last.seq });
        desk.host.apply(Command::Act { session, site: None, from, device, n: 0, cid: "r".into(), act }).unwrap();
        assert_eq!(deliver(), session);
        assert!(desk.host.read(|shard, rows| shard.attachment(rows, session, file)).unwrap().is_none());
        assert_eq!(desk.texts(session), kept);
    }
}

#[test]
fn reply_reopens_a_closed_thread_with_its_labels() {
    let desk = Desk::new();
    let session = desk.receive(email(MIA, 1, PASS, "Hello"));
    let (site, act) = (Some(desk.account.site), Act::Label { label: "vip".into(), on: true });
    let label = Command::Act { session, site, from: Party::System, device: "d".into(), n: 0, cid: "l".into(), act };
    for command in [label, Command::Close { session, by: Party::System }] {
        desk.host.apply(command).unwrap();
    }
    desk.receive(email(MIA, 2, &answering(1), "Again"));
    let view = desk.host.read(|shard, rows| shard.session(rows, session)).unwrap().unwrap();
    assert!(view.open.is_some_and(|open| open.number == 1) && view.labels == ["vip"]);
    assert_eq!(view.facts, [("email".to_owned(), MIA.to_owned())]);
}

#[test]
fn released_email_passes_a_block_once_and_allowed_senders_pass_always() {
    let desk = Desk::new();
    assert!(matches!(desk.try_accept(email(MIA, 1, AWAY, "Away")).unwrap(), Arrival::Ignored(_)));
    let (session, site) = (desk.sender(MIA), desk.account.site);
    desk.host.apply(Command::Block { session, until_ms: Some(u64::MAX) }).unwrap();
    assert!(matches!(desk.try_accept(email(MIA, 2, "", "Blocked")).unwrap(), Arrival::Refused(_, 403)));
    let mut lines: Vec<String> =
        desk.filtered().iter().map(|line| format!("{} {}", line.filtered.code, line.preview)).collect();
    lines.sort();
    assert_eq!(lines, ["automatic Away", "blocked Blocked"]);
    for mut email in [email(MIA, 1, AWAY, "Away"), email(MIA, 2, "", "Blocked")] {
        email.release(None);
        assert_eq!(desk.texts(desk.receive(email)).len(), 1);
    }
    desk.host.apply(Command::Block { session, until_ms: None }).unwrap();
    assert_eq!(desk.texts(desk.receive(email(MIA, 1, AWAY, "Away"))), ["Away"]);
    desk.host
        .apply(Command::Thread { session, site, change: Box::new(ThreadChange::AlwaysAllow { on: true }) })
        .unwrap();
    desk.receive(email(MIA, 3, AWAY, "Allowed"));
    assert_eq!(desk.filtered(), []);
}

#[test]
fn malformed_and_oversized_emails_are_filtered_with_the_reason() {
    let parts = email(MIA, 1, "Content-Type: multipart/mixed; boundary=b\r\n", &"--b\r\n\r\nx\r\n".repeat(300));
    let header = email(MIA, 2, &"X-Filler: x\r\n".repeat(20_000), "Hello");
    let large = Incoming::read_leniently(format!("From: {MIA}\r\n\r\n").into(), Some(36 << 20)).unwrap();
    let nobody = Incoming::read("\u{0}garbage".into()).unwrap();
    let cases = [
        (parts, "256 parts", true),
        (header, "a header must not", true),
        (large, "36 MiB", false),
        (nobody, "no sender", true),
    ];
    for (email, reason, has_original) in cases {
        let desk = Desk::new();
        desk.try_accept(email).unwrap();
        let [FilteredLine { session, filtered, .. }] = &desk.filtered()[..] else { panic!("{reason}") };
        assert!(filtered.reason.contains(reason) && filtered.original.is_empty() != has_original, "{filtered:?}");
        let drop = Box::new(ThreadChange::DropOriginal);
        desk.host.apply(Command::Thread { session: *session, site: desk.account.site, change: drop }).unwrap();
        assert_eq!(desk.filtered()[0].filtered.was_dropped, has_original);
    }
}

#[test]
fn delivery_after_a_restore_relinks_its_thread_and_filtered_emails_are_not_counted() {
    let (desk, sender) = (Desk::new(), visitor_of(&mailbox(), MIA).session);
    let (site, query) = (desk.account.site, DirectoryQuery::Trees(vec![sender]));
    let count = || match desk.host.read(|shard, rows| shard.query_directory(rows, site, &query)).unwrap() {
        DirectoryAnswer::Trees(trees) => trees[0].members[0].threads,
        other => panic!("{other:?}"),
    };
    // A restore leaves the pin of a missing thread, without its link.
    let pin = pin_of(&desk.account, "email", &format!("{MIA}\n1@example.org"));
    let thread = thread_visitor(&desk.account, pin).session;
    let unlinked = Pin { email: pin, message_id: None, thread, parent: None, quota: None };
    ready(put_pin(&desk.host, &desk.account, unlinked)).unwrap();
    assert_eq!((desk.receive(email(MIA, 1, "", "Hello")), count()), (thread, 1));
    let mut away = email(MIA, 2, AWAY, "Away");
    desk.try_accept(away.clone()).unwrap();
    assert_eq!((desk.filtered().len(), count()), (1, 1));
    away.release(None);
    desk.receive(away);
    assert_eq!((desk.filtered().len(), count()), (0, 2));
}

#[test]
fn masked_email_keeps_neither_html_nor_original() {
    let (desk, html) = (Desk::new(), "Content-Type: text/html\r\n");
    desk.host.fake.state().filter = Some(|text| Ok(text.replace("4111", "****")));
    let session = desk.receive(email(MIA, 1, html, "<p>Card 4111</p>"));
    assert!(desk.texts(session) == ["Card ****"] && desk.headers(session)[0].files.is_empty());
    desk.try_accept(email(MIA, 2, AWAY, "Card 4111")).unwrap();
    let line = &desk.filtered()[0];
    assert!(line.preview == "Card ****" && line.filtered.original.is_empty(), "{line:?}");
}

#[test]
fn long_subject_is_kept_and_surplus_addresses_are_noted() {
    let (desk, subject) = (Desk::new(), "word ".repeat(100) + "end");
    let cc: String = (0..60).map(|number| format!("c{number}@example.org, ")).collect();
    let raw = format!("From: {MIA}\r\nTo: {MAILBOX}\r\nCc: {cc}\r\nSubject: {subject}\r\n\r\nHello");
    let session = desk.receive(Incoming::read(raw.into()).unwrap());
    assert_eq!(desk.headers(session)[0].headers.subject, subject);
    let has_note = |event: &Event| event.body.note().is_some_and(|(_, text, _)| text.contains("c59@example.org"));
    assert!(desk.host.events(session).iter().any(has_note));
}

#[test]
fn flood_of_new_threads_loses_its_bots_and_is_then_deferred() {
    let desk = Desk::new();
    let device = |id| {
        let session = desk.receive(email(MIA, id, PASS, "Hello"));
        desk.host.events(session)[0].body.sent_by().unwrap().1.to_owned()
    };
    assert_eq!((1..=200).map(device).filter(|device| device == DEVICE).count(), 20);
    assert_eq!(desk.try_accept(email(MIA, 201, PASS, "Hello")).unwrap_err().status, 429);
    assert_eq!(desk.filtered(), []);
}

#[test]
fn answer_to_a_new_thread_joins_it() {
    let desk = Desk::new();
    let start = |key| ready(start_thread(&desk.host, &desk.account, (MIA, "Your refund"), key, None)).unwrap();
    let thread = start("a");
    assert!(start("a") == thread && start("b") != thread);
    let (raw, _, id) = desk.reply(thread, "rest");
    assert!(raw.contains("Subject: Your refund") && !raw.contains("In-Reply-To"), "{raw}");
    assert_eq!(desk.receive(email(MIA, 1, &format!("References: <{id}> <x@ses.example>\r\n"), "Thanks")), thread);
}

#[test]
fn answer_to_an_email_from_an_exported_session_joins_its_imported_thread() {
    let (old, desk) = (Desk::new(), Desk::new());
    let exported = old.receive(email(MIA, 1, "", "Hello"));
    let answer = format!("In-Reply-To: <{}>\r\n", old.reply(exported, "rest").2);
    let thread = ready(start_thread(&desk.host, &desk.account, (MIA, "Hello"), "key", None)).unwrap();
    let hash = pin_of(&desk.account, "id", &exported.to_string());
    let pin = Pin { email: hash, message_id: Some(hash), thread, parent: None, quota: None };
    ready(put_pin(&desk.host, &desk.account, pin)).unwrap();
    assert_eq!(desk.receive(email(MIA, 2, &answer, "Thanks")), thread);
    assert_ne!(desk.receive(email(NOA, 3, &answer, "Not a participant")), thread);
}

#[test]
fn answer_to_a_forward_stays_out_of_the_customers_thread() {
    let (desk, supplier) = (Desk::new(), "sam@supplier.example");
    let (thread, parent) = (desk.receive(email(MIA, 1, "", "The lamp is broken")), Some(desk.sender(MIA)));
    let forward = ready(start_thread(&desk.host, &desk.account, (supplier, "Fwd: Lamp"), "key", parent)).unwrap();
    let (raw, recipients, id) = desk.reply(forward, "rest");
    assert!(recipients == [supplier] && !raw.contains("<1@example.org>"), "{raw}");
    assert_eq!(desk.receive(email(supplier, 2, &format!("In-Reply-To: <{id}>\r\n"), "It costs us 3")), forward);
    assert_eq!(desk.texts(thread), ["The lamp is broken"]);
    assert_eq!(desk.reply(forward, "rest").1, [supplier]);
    assert_eq!(ready(desk.host.find_message(forward, "")).unwrap().email.unwrap().thread.unwrap().parent, parent);
}

#[test]
fn session_of_a_sender_gets_its_answers_but_no_new_topic() {
    let desk = Desk::new();
    let (session, ours) = desk.start_without_thread(MIA);
    assert_eq!(desk.receive(email(MIA, 1, &ours, "Thanks")), session);
    assert_eq!(desk.receive(email(MIA, 2, &answering(1), "One more thing")), session);
    assert_ne!(desk.receive(email(MIA, 3, "", "New topic")), session);
    let (raw, recipients, _) = desk.reply(session, "rest");
    assert!(recipients == [MIA] && raw.contains("In-Reply-To: <2@example.org>"), "{raw}");
}

#[test]
fn released_email_is_no_duplicate_of_its_placeholder() {
    let mut parts = email(MIA, 1, "Content-Type: multipart/mixed; boundary=b\r\n", &"--b\r\n\r\nx\r\n".repeat(300));
    let desk = Desk::with_old_email(&parts);
    assert!(desk.texts(desk.sender(MIA))[0].contains("could not be read"));
    parts.release(None);
    parts.separate_from_placeholder(filtered::UNREADABLE);
    assert!(matches!(desk.try_accept(parts).unwrap(), Arrival::Message(_, Stored { dup: false, .. })));
}

#[test]
fn email_that_starts_a_thread_proposes_no_handoff() {
    let [starting, citing] = [String::new(), answering(9)].map(|headers| {
        let desk = Desk::new();
        *desk.host.commands_left.lock() = Some(100);
        desk.receive(email(MIA, 1, &headers, "Hello"));
        100 - desk.host.commands_left.lock().unwrap()
    });
    assert_eq!(starting + 1, citing);
}

#[test]
fn emails_read_pins_three_times_and_open_their_thread_once() {
    let desk = Desk::new();
    let thread = desk.receive(email(MIA, 1, "", "First"));
    assert_eq!(desk.receive(email(MIA, 2, &answering(1), "Second")), thread);
    let mut pin_reads = 0;
    let mut opens = 0;
    for call in desk.host.calls.lock().iter() {
        match call {
            ShardCall::Directory { query: DirectoryQuery::Pins(_), .. } => pin_reads += 1,
            ShardCall::Propose(Command::Thread { change, .. }) if matches!(**change, ThreadChange::Open(_)) => {
                opens += 1
            }
            _ => {}
        }
    }
    assert_eq!([pin_reads, opens], [6, 1]);
}

#[test]
fn thread_is_not_open_for_another_account_or_after_its_erasure() {
    let desk = Desk::new();
    let session = desk.receive(email(MIA, 1, "", "First"));
    let thread = thread_visitor(&desk.account, pin_of(&desk.account, "email", &format!("{MIA}\n1@example.org")));
    let is_open = |account: &Account| ready(is_thread_open(&desk.host, account, thread)).unwrap();
    let mut other = mailbox();
    other.name = "other mailbox".into();
    assert!(is_open(&desk.account) && !is_open(&other));
    desk.host.apply(Command::Close { session, by: Party::System }).unwrap();
    let upto = desk.host.events(session).last().unwrap().seq;
    desk.host.apply(Command::Erase { session, upto, forget: true }).unwrap();
    assert!(!is_open(&desk.account));
}
