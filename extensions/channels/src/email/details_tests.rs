//! Tests an email's date, bounces of single recipients, and the reference in our emails' body.

use super::*;
use crate::email::mime::Part;
#[expect(clippy::disallowed_types, reason = "tests inspect the state")]
use chat::UnguardedReads;
use proto::model::channel::{Delivery, FailureReason};
use proto::model::email::EmailChange;
use proto::model::thread::{EmailAddress, EmailPart};
use proto::version::Feature;

const KIM: &str = "kim@example.org";
const DAY_MS: u64 = 86_400_000;

fn desk_at(version: u16) -> Desk {
    Desk { host: ShardHost::at_version(version), account: mailbox() }
}

/// A ticket whose reply went to Mia, Noa and Kim. Returns it with that reply's Message-ID.
fn answered_to_three(desk: &Desk) -> (SessionId, String) {
    let thread = desk.receive(email(MIA, 1, &format!("Cc: {NOA}, {KIM}\r\n"), "Hello"));
    let (_, recipients, id) = desk.reply(thread, "rest");
    assert_eq!(recipients, [MIA, NOA, KIM]);
    (thread, id)
}

/// Returns whether the bounce was news.
fn bounce(desk: &Desk, id: &str, recipient: &str) -> bool {
    let body = format!("<{recipient}>: 550 Unknown\r\n\r\nMessage-ID: <{id}>");
    desk.try_accept(email("MAILER-DAEMON@mx.example", 9, "", &body)).unwrap() != Arrival::Bounce(Vec::new())
}

fn last_delivery(desk: &Desk, session: SessionId) -> Delivery {
    let delivery = |event: Event| if let EventBody::Delivery(one) = event.body { Some(*one) } else { None };
    desk.host.events(session).into_iter().rev().find_map(delivery).unwrap()
}

/// The next email, and those to whom it is delivered.
fn next_message(desk: &Desk, session: SessionId) -> (String, Vec<String>) {
    let work = desk.host.read(|shard, rows| shard.channel_work(rows, session)).unwrap().unwrap();
    let mut batch = Batch::next(&desk.account, &work, desk.host.now_ms() + 60_000).unwrap().unwrap();
    ready(batch.limit_to_missed(&desk.host, &desk.account, session)).unwrap();
    ready(batch.add_quote(&desk.host, &desk.account, session, &work)).unwrap();
    let from = address(MAILBOX).unwrap();
    let (message, _) = batch.compose(&desk.account, (session, &work.link.to), ("Shop", &from), vec![]).unwrap();
    let recipients = message.envelope().to().iter().map(ToString::to_string).collect();
    (String::from_utf8(message.formatted()).unwrap(), recipients)
}

fn resend(desk: &Desk, session: SessionId) -> (String, Vec<String>) {
    let seq = last_delivery(desk, session).of;
    ready(inbound::change(&desk.host, &desk.account, session, ChannelChange::Resend { seq })).unwrap();
    next_message(desk, session)
}

fn queued_seq(desk: &Desk, session: SessionId) -> u64 {
    desk.host.read(|shard, rows| shard.channel_work(rows, session)).unwrap().unwrap().link.queue[0].seq
}

/// Queues a reply whose author names its recipient.
fn write_to_mia(desk: &Desk, session: SessionId) {
    let to = vec![EmailAddress { address: MIA.into(), name: "Mia".into() }];
    let email = Box::new(EmailSend {
        from: Party::System,
        device: "rest".into(),
        parts: vec![EmailPart { cid: "answer".into(), text: "Our answer".into(), attachments: Vec::new() }],
        headers: EmailHeaders { to, ..EmailHeaders::default() },
        reply_to: None,
        html: None,
        recipients: Vec::new(),
        pins: Vec::new(),
        customer_attributes: Vec::new(),
        is_released: false,
        opening: Opening::default(),
    });
    desk.host.apply(Command::SendEmail { session, site: desk.account.site, email }).unwrap();
}

#[test]
fn late_email_is_listed_and_quoted_with_its_own_date() {
    let desk = Desk::new();
    *desk.host.clock_ms.lock() = 7 * DAY_MS;
    let mut old = email(MIA, 1, "", "Hello");
    old.set_received_ms(DAY_MS);
    let thread = desk.receive(old);
    let listed = || desk.host.read(|shard, rows| shard.list_details(rows, thread)).unwrap().received_ms;
    assert_eq!(listed(), Some(DAY_MS));
    assert_eq!(desk.headers(thread)[0].headers.own_signature(), "");
    let line = desk.host.read(|shard, rows| shard.inbox_summary(rows, thread)).unwrap().unwrap();
    assert_eq!(line.at_ms, 7 * DAY_MS, "the ticket begins when the email is stored");

    desk.write(thread, "Our answer", None);
    assert_eq!(listed(), None);
    let work = desk.host.read(|shard, rows| shard.channel_work(rows, thread)).unwrap().unwrap();
    let quote = ChannelChange::Quote { seq: work.link.queue[0].seq, on: true };
    ready(inbound::change(&desk.host, &desk.account, thread, quote)).unwrap();
    let (raw, _) = next_message(&desk, thread);
    assert!(raw.contains("1970-01-02 00:00 UTC"), "{raw}");
}

#[test]
fn mailbox_clock_that_is_ahead_dates_no_email_in_the_future() {
    let desk = Desk::new();
    let mut early = email(MIA, 1, "", "Hello");
    early.set_received_ms(DAY_MS);
    let thread = desk.receive(early);
    assert_eq!(desk.headers(thread)[0].headers.date_ms(1_000), 1_000);
}

#[test]
fn bounce_marks_and_resends_only_its_recipients() {
    let desk = desk_at(Feature::EmailDetails.since());
    let (thread, id) = answered_to_three(&desk);
    assert_eq!([NOA, NOA, KIM, NOA].map(|recipient| bounce(&desk, &id, recipient)), [true, false, true, false]);
    assert_eq!(last_delivery(&desk, thread).missed().unwrap().0, [NOA, KIM]);
    let (raw, recipients) = resend(&desk, thread);
    assert_eq!(recipients, [NOA, KIM]);
    assert!(raw.contains(&format!("To: {MIA}")), "a reply to all must still reach the customer: {raw}");
}

#[test]
fn refused_recipient_is_marked_and_resent_to_like_a_bounced_one() {
    for (version, is_marked) in [(6, false), (Feature::EmailDetails.since(), true)] {
        let desk = desk_at(version);
        let thread = desk.receive(email(MIA, 1, &format!("Cc: {NOA}\r\n"), "Hello"));
        desk.write(thread, "Our answer", None);
        let work = desk.host.read(|shard, rows| shard.channel_work(rows, thread)).unwrap().unwrap();
        let change = ChannelChange::SentToSome {
            queued_send: work.link.queue[0],
            completes: 1,
            platform_id: "sent@shop.example".into(),
            choices: Vec::new(),
            recipients: NOA.into(),
            detail: format!("{NOA}: 550"),
        };
        ready(inbound::change(&desk.host, &desk.account, thread, change)).unwrap();
        assert_eq!(last_delivery(&desk, thread).missed().is_some(), is_marked);
        if is_marked {
            assert_eq!(resend(&desk, thread).1, [NOA]);
        }
    }
}

#[test]
fn bounces_of_everyone_or_of_an_alias_fail_the_whole_email() {
    for bounced in [&[NOA, KIM, MIA][..], &["noa@behind-alias.example"]] {
        let desk = desk_at(Feature::EmailDetails.since());
        let (thread, id) = answered_to_three(&desk);
        assert!(bounced.iter().all(|recipient| bounce(&desk, &id, recipient)));
        assert_eq!(last_delivery(&desk, thread).reason, Some(FailureReason::Unreachable));
        assert_eq!(resend(&desk, thread).1, [MIA, NOA, KIM]);
    }
}

#[test]
fn resend_reaches_the_current_customer_and_never_a_former_one() {
    for has_headers in [false, true] {
        for fails_first in [false, true] {
            let desk = desk_at(Feature::EmailDetails.since());
            let thread = desk.receive(email(MIA, 1, "", "Hello"));
            if has_headers {
                write_to_mia(&desk, thread);
            } else {
                desk.write(thread, "Our answer", None);
            }
            if fails_first {
                let seq = queued_seq(&desk, thread);
                let reason = FailureReason::Other;
                let failed = ChannelChange::Failed { seq, attempt: 0, reason, detail: "550".into() };
                ready(inbound::change(&desk.host, &desk.account, thread, failed)).unwrap();
            }
            for customer in [NOA, KIM] {
                desk.give_to(thread, Vec::new(), customer).unwrap();
            }
            let (raw, recipients) = resend(&desk, thread);
            assert!(recipients == [KIM] && !raw.contains(MIA), "{raw}");
        }
    }
}

#[test]
fn resend_to_a_cc_reaches_no_customer_after_a_change() {
    let desk = desk_at(Feature::EmailDetails.since());
    let (thread, id) = answered_to_three(&desk);
    assert!(bounce(&desk, &id, NOA));
    desk.give_to(thread, Vec::new(), "new@example.org").unwrap();
    assert_eq!(resend(&desk, thread).1, [NOA]);
}

#[test]
fn waiting_reply_of_a_ticket_is_not_discarded() {
    let desk = desk_at(Feature::Outbox.since());
    let session = desk.receive(email(MIA, 1, "", "Hello"));
    desk.write(session, "Our answer", None);
    let change = EmailChange::Discard { session, number: queued_seq(&desk, session) };
    assert_eq!(desk.host.apply(Command::Email { change }).unwrap_err().status, 409);
    assert_eq!(desk.queued(session), 1);
}

#[test]
fn bounce_fails_the_whole_email_in_version_6() {
    let desk = desk_at(6);
    let (thread, id) = answered_to_three(&desk);
    assert!(bounce(&desk, &id, NOA));
    assert_eq!(last_delivery(&desk, thread).reason, Some(FailureReason::Unreachable));
}

#[test]
fn reply_without_references_joins_the_ticket_that_it_quotes() {
    let desk = Desk::new();
    let thread = desk.receive(email(MIA, 1, "", "Hello"));
    let (raw, _, id) = desk.reply(thread, "rest");
    let parts = Part::parse_email_header(raw.as_bytes()).unwrap().leaves().unwrap();
    let [plain, html] = [0, 1].map(|at| String::from_utf8(parts[at].decoded().into_owned()).unwrap());
    assert_eq!(plain.trim(), "Our answer");
    let answer = |number: u32, headers: &str, quoted: &str| {
        let body = format!(
            "<p>Thanks</p><div class=\"gmail_quote\">On Monday, Shop wrote:<blockquote>{quoted}</blockquote></div>"
        );
        desk.receive(email(MIA, number, &format!("{headers}Content-Type: text/html\r\n"), &body))
    };
    assert_eq!(answer(2, "", &html.replace("id=\"", "id=\"m_-42")), thread);
    assert_eq!(desk.headers(thread).last().unwrap().headers.references, [id]);
    let through_outlook = html.replace("id=\"", "id=\"x_x_m_7");
    assert_eq!(answer(3, "References: <rewritten@gateway.example>\r\n", &through_outlook), thread);
    let texts = desk.texts(thread);
    assert!(texts.len() == 3 && texts.iter().all(|text| !text.contains("-ref-")), "{texts:?}");

    let other = answer(4, "", &html.replace("-ref-", "-ref-00"));
    assert_ne!(other, thread, "a damaged reference selects nothing");
    assert_eq!(answer(5, &answering(4), &html), other, "a header wins");
}
