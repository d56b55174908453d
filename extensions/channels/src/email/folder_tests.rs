//! Tests the emails of the Sent and Junk folders, and the selection of earlier ones, against a real shard.

use super::*;
use crate::email::accept_sent;
use crate::email::backlog::{OldEmail, open_own_thread, unanswered_threads};
use chat::Turn;

const FINANCE: &str = "finance@partner.example";

fn sent(to: &str, id: u32, headers: &str, body: &str) -> Incoming {
    let usual = format!("From: {MAILBOX}\r\nTo: {to}\r\nSubject: Re: Topic\r\nMessage-ID: <{id}@example.org>");
    Incoming::read(format!("{usual}\r\n{headers}\r\n{body}").into()).unwrap()
}

fn junk(id: u32) -> Incoming {
    Incoming { is_junk: true, ..email(MIA, id, "", "Not spam at all") }
}

fn bounce_of(id: u32) -> Incoming {
    let body = format!("<{MIA}>: 550 User unknown\r\n\r\nMessage-ID: <{id}@example.org>\r\n");
    email("MAILER-DAEMON@mx.example", 100 + id, "", &body)
}

impl Desk {
    fn with_folders() -> Desk {
        Desk { host: ShardHost::new(), account: mailbox() }
    }

    fn echo(&self, email: Incoming) -> Option<Stored> {
        ready(accept_sent(&self.host, &self.account, email, true)).unwrap()
    }

    fn undelivered(&self, session: SessionId) -> Option<String> {
        let ticket = self.host.read(|shard, rows| shard.ticket(rows, self.account.site, session));
        ticket.unwrap().unwrap().undelivered
    }

    fn owes_answer(&self, session: SessionId) -> bool {
        let ticket = self.host.read(|shard, rows| shard.ticket(rows, self.account.site, session));
        matches!(ticket.unwrap().unwrap().turn, Turn::Owed { .. })
    }
}

#[test]
fn sent_email_answers_its_thread_once_and_is_not_sent_again() {
    let desk = Desk::with_folders();
    let thread = desk.receive(email(MIA, 1, "", "Where is my parcel?"));
    let answer = sent(MIA, 2, &answering(1), "It arrives on Monday.");
    let stored = desk.echo(answer.clone()).unwrap();
    assert_eq!(desk.echo(answer), Some(Stored { seq: stored.seq, dup: true }));
    assert!(!desk.owes_answer(thread));
    let work = desk.host.read(|shard, rows| shard.channel_work(rows, thread)).unwrap();
    assert!(work.is_none_or(|work| work.link.queue.is_empty()));
    let headers = desk.headers(thread);
    assert_eq!((headers.len(), headers[1].of, headers[1].headers.to[0].address.as_str()), (2, stored.seq, MIA));
    assert_eq!(desk.receive(email(MIA, 3, &answering(2), "Which Monday?")), thread);
    assert!(desk.owes_answer(thread));
}

#[test]
fn bounce_of_a_sent_email_returns_its_ticket_until_the_next_answer() {
    let desk = Desk::with_folders();
    let thread = desk.receive(email(MIA, 1, "", "Where is my parcel?"));
    let seq = desk.echo(sent(MIA, 2, &answering(1), "It arrives on Monday.")).unwrap().seq;
    assert!(bounce_of(2).is_outside_bounce());
    for count in [1, 0] {
        let arrival = desk.try_accept(bounce_of(2)).unwrap();
        assert!(matches!(&arrival, Arrival::Bounce(outcomes) if outcomes.len() == count), "{arrival:?}");
    }
    assert!(desk.owes_answer(thread));
    assert_eq!(desk.undelivered(thread).as_deref(), Some(MIA));
    assert!(ready(inbound::change(&desk.host, &desk.account, thread, ChannelChange::Resend { seq })).is_err());
    desk.echo(sent(MIA, 3, &answering(1), "Second try")).unwrap();
    assert!(!desk.owes_answer(thread));
    assert_eq!(desk.undelivered(thread), None);
}

#[test]
fn bounce_of_a_received_or_unknown_email_fails_nothing() {
    let desk = Desk::with_folders();
    let thread = desk.receive(email(MIA, 1, "", "Where is my parcel?"));
    desk.echo(sent(MIA, 2, &answering(1), "It arrives on Monday.")).unwrap();
    for id in [1, 9] {
        let arrival = desk.try_accept(bounce_of(id)).unwrap();
        assert!(matches!(arrival, Arrival::Ignored(LeftOut { code: Reason::Bounce, .. })), "{arrival:?}");
    }
    assert!(!desk.owes_answer(thread));
}

#[test]
fn sent_email_answers_only_those_whom_it_addresses() {
    let desk = Desk::with_folders();
    let thread = desk.receive(email(MIA, 1, "", "Where is my refund?"));
    assert!(desk.echo(sent(FINANCE, 2, &answering(1), "Was it paid?")).is_some());
    assert!(desk.owes_answer(thread));
    assert_eq!(desk.receive(email(FINANCE, 3, &answering(2), "Yes")), thread);
}

#[test]
fn sent_email_does_not_answer_a_later_question() {
    let desk = Desk::with_folders();
    let thread = desk.receive(email(MIA, 1, "", "Where is it?"));
    desk.receive(email(MIA, 2, &answering(1), "And the invoice?"));
    desk.echo(Incoming { received_ms: 500, ..sent(MIA, 3, &answering(1), "On its way") }).unwrap();
    assert!(desk.owes_answer(thread));
    desk.echo(Incoming { received_ms: 2_000, ..sent(MIA, 4, &answering(1), "Both are on their way") }).unwrap();
    assert!(!desk.owes_answer(thread));
}

#[test]
fn own_automatic_received_and_unrelated_sent_emails_are_skipped() {
    let desk = Desk::with_folders();
    let thread = desk.receive(email(MIA, 1, "", "Where is it?"));
    let id = desk.reply(thread, "rest").2;
    for headers in [
        format!("{}X-Everdesk-ID: {id}\r\n", answering(1)),
        format!("{}References: <1@example.org> <{id}>\r\n", answering(1)),
        format!("{}{AWAY}", answering(1)),
        format!("{}Delivered-To: {MAILBOX}\r\n", answering(1)),
        answering(99),
    ] {
        assert_eq!(desk.echo(sent(MIA, 2, &headers, "Our answer")), None, "{headers}");
    }
    let follow_up = format!("In-Reply-To: <{id}>\r\nReferences: <1@example.org> <{id}>\r\n");
    assert!(desk.echo(sent(MIA, 2, &follow_up, "One more thing")).is_some());
}

#[test]
fn junk_is_only_listed_until_it_is_moved_to_the_inbox() {
    let desk = Desk::with_folders();
    for _ in 0..2 {
        assert!(matches!(desk.try_accept(junk(1)).unwrap(), Arrival::Ignored(_)));
    }
    let listed = desk.filtered();
    assert_eq!((listed.len(), listed[0].filtered.code.as_str()), (1, "junk"));
    assert!(!listed[0].filtered.original.is_empty());
    let thread = desk.receive(Incoming { is_junk: false, ..junk(1) });
    assert_eq!(desk.receive(junk(1)), thread);
    assert_eq!((desk.texts(thread).len(), desk.filtered().len()), (1, 0));
}

#[test]
fn participants_reply_in_junk_joins_its_thread() {
    let desk = Desk::with_folders();
    let thread = desk.receive(email(MIA, 1, "", "Where is my parcel?"));
    let reply = |from: &str, id: u32| Incoming { is_junk: true, ..email(from, id, &answering(1), "Refund it now") };
    for _ in 0..2 {
        assert_eq!(desk.receive(reply(MIA, 2)), thread);
    }
    assert!(matches!(desk.try_accept(reply("eve@example.org", 3)).unwrap(), Arrival::Ignored(_)));
    assert_eq!((desk.texts(thread).len(), desk.filtered().len()), (2, 1));
}

#[test]
fn answer_in_junk_joins_the_session_of_its_sender() {
    let desk = Desk::with_folders();
    let (session, answering) = desk.start_without_thread(MIA);
    let in_junk = |id: u32, headers: &str| Incoming { is_junk: true, ..email(MIA, id, headers, "Thanks") };
    assert_eq!(desk.receive(in_junk(1, &answering)), session);
    assert!(matches!(desk.try_accept(in_junk(2, "")).unwrap(), Arrival::Ignored(_)));
}

#[test]
fn released_junk_is_not_doubled_by_a_move_to_the_inbox() {
    let desk = Desk::with_folders();
    desk.try_accept(junk(1)).unwrap();
    let moved = Incoming { is_junk: false, ..junk(1) };
    let mut released = moved.clone();
    released.release(None);
    let thread = desk.receive(released);
    assert_eq!(desk.receive(moved), thread);
    assert_eq!((desk.texts(thread).len(), desk.filtered().len()), (1, 0));
}

#[test]
fn reply_to_an_email_from_a_mail_program_skips_bots() {
    let desk = Desk::with_folders();
    let is_for_bots = |id: u32, headers: &str| {
        let session = desk.receive(email(MIA, id, &format!("{PASS}{headers}"), "When will it arrive?"));
        let events = desk.host.events(session);
        let cid = message_cid(&format!("{id}@example.org"), 0);
        events.iter().filter_map(|event| event.body.sent_by()).find(|(.., known)| *known == cid).unwrap().1 == DEVICE
    };
    assert!(is_for_bots(1, ""));
    assert!(is_for_bots(2, &answering(1)));
    desk.echo(sent(MIA, 3, &answering(2), "It is six weeks late.")).unwrap();
    assert!(!is_for_bots(4, &answering(3)));
    assert!(!is_for_bots(6, &answering(5)), "Everdesk does not have email 5");
}

#[test]
fn backlog_has_only_unanswered_threads_that_are_not_stored_or_erased() {
    let desk = Desk::with_folders();
    let erased = "eve@example.org";
    desk.host.erasures.lock().insert(desk.sender(erased), 900);
    desk.receive(email(MIA, 9, "", "Text"));
    let incoming = |from: &str, id: u32, headers: &str, is_answered: bool| {
        let old = Incoming { received_ms: u64::from(id), ..email(from, id, headers, "Text") };
        OldEmail::incoming(&desk.account, &old, is_answered)
    };
    let answer = |to: &str, id: u32| {
        let old = Incoming { received_ms: u64::from(id), ..sent(to, id, &answering(id - 1), "Text") };
        OldEmail::sent(&desk.account, &old)
    };
    assert!(incoming(MIA, 1, AWAY, false).is_none());
    let emails = [
        incoming(MIA, 1, "", false),
        answer(MIA, 2),
        incoming(NOA, 3, "", false),
        incoming(NOA, 5, &answering(4), false),
        answer(NOA, 4),
        incoming(MIA, 6, "", false),
        answer(FINANCE, 7),
        incoming(MIA, 8, "", true),
        incoming(MIA, 9, "", false),
        incoming(erased, 10, "", false),
    ];
    let emails: Vec<OldEmail> = emails.into_iter().map(Option::unwrap).collect();
    let threads = ready(unanswered_threads(&desk.host, &desk.account, &emails)).unwrap();
    assert_eq!(threads, [vec![2, 4, 3], vec![5, 6]]);
}

#[test]
fn interrupted_import_selects_its_email_again() {
    for commands in 0..12 {
        let desk = Desk::with_folders();
        let old = || email(MIA, 1, "", "Where is it?");
        *desk.host.commands_left.lock() = Some(commands);
        drop(desk.try_accept(old()));
        *desk.host.commands_left.lock() = None;
        let emails = [OldEmail::incoming(&desk.account, &old(), false).unwrap()];
        let threads = ready(unanswered_threads(&desk.host, &desk.account, &emails)).unwrap();
        let Arrival::Message(_, Stored { dup, .. }) = desk.try_accept(old()).unwrap() else { panic!("not stored") };
        assert_eq!(threads.is_empty(), dup, "after {commands} commands");
    }
}

/// Imports our offer and Mia's answer to it. Returns their session, and the authors of its emails.
fn import_offer(desk: &Desk) -> (SessionId, Vec<Party>) {
    let offer = Incoming { received_ms: 100, ..sent(MIA, 1, "", "Here is our offer.") };
    let answer = Incoming { received_ms: 300, ..email(MIA, 2, &answering(1), "Is it still valid?") };
    let emails = [OldEmail::sent(&desk.account, &offer), OldEmail::incoming(&desk.account, &answer, false)];
    let emails = emails.map(Option::unwrap);
    ready(open_own_thread(&desk.host, &desk.account, &emails)).unwrap();
    ready(accept_sent(&desk.host, &desk.account, offer, false)).unwrap();
    let session = desk.receive(answer);
    (session, desk.headers(session).iter().map(|email| email.from).collect())
}

#[test]
fn imported_thread_that_we_began_starts_with_our_email() {
    let desk = Desk::with_folders();
    for _ in 0..2 {
        let (session, authors) = import_offer(&desk);
        assert_eq!(authors, [Party::System, Party::Visitor]);
        assert!(desk.owes_answer(session));
    }
}

#[test]
fn import_omits_our_first_email_to_a_customer_who_was_erased_since() {
    let desk = Desk::with_folders();
    desk.host.erasures.lock().insert(desk.sender(MIA), 200);
    assert_eq!(import_offer(&desk).1, [Party::Visitor]);
}
