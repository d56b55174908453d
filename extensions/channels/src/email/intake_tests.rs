//! Tests the email channel against the fake host, from a visitor's email to the reply and its bounce.

use super::*;
use crate::email::{Batch, MailServer, address};
use crate::testing::{Fixture, TYPED_TEXTS, ready};
use crate::{OutboundFile, Reference};
use chat::ChannelWork;
use mail_parser::{MessageParser, MimeHeaders};
use proto::ids::AgentId;
use proto::log::command::EventBody;
use proto::model::action::Act;
use proto::model::channel::{ChannelLink, Delivery, DeliveryState, QueuedSend};
use proto::peer::{ShardCall, ShardReply};
use std::sync::Arc;

pub(super) const MAILBOX: &str = "support@shop.example";
pub(super) const PASS: &str =
    "Authentication-Results: mx.shop.example; spf=pass;\r\n dmarc=pass (p=none) header.from=example.org\r\n";

/// The fake host keeps no pins, so each email starts a thread.
pub(super) fn fixture() -> Fixture {
    Fixture::new("email", &[("address", MAILBOX), ("trusted_authserv", "mx.shop.example")])
}

pub(super) fn email(headers: &str, id: u32, body: &str) -> Incoming {
    let usual = format!(
        "From: Ada <Ada@example.org>\r\nTo: {MAILBOX}\r\nSubject: Re: Order 7\r\nMessage-ID: <{id}@example.org>"
    );
    Incoming::read(format!("{headers}{usual}\r\n\r\n{body}").into()).unwrap()
}

fn message(seq: u64, from: Party, (device, cid): (&str, &str), text: &str) -> Event {
    let (device, cid, text) = (device.into(), cid.into(), text.into());
    Event {
        seq,
        ts_ms: 0,
        body: EventBody::Message { from, device, n: 0, cid, text, reply_to: None, attachments: vec![] },
    }
}

/// Accepts an email into a session that has the events `before` and the messages so far.
pub(super) fn accept_after(fixture: &Fixture, before: &[Event], email: Incoming) -> Arrival {
    let mut events = before.to_vec();
    events.extend(fixture.host.state().events.iter().filter_map(|command| match command {
        Command::SendEmail { email, .. } => {
            Some(message(1, email.from, (&email.device, &email.parts[0].cid), &email.parts[0].text))
        }
        _ => None,
    }));
    fixture.host.state().responder = Some(Box::new(move |call| {
        matches!(call, ShardCall::History { .. }).then(|| Ok(ShardReply::History { events: events.clone(), head: 0 }))
    }));
    ready(accept(&fixture.host, &fixture.account, email, MAILBOX)).unwrap()
}

pub(super) fn stored(fixture: &Fixture) -> Vec<String> {
    let text = |command: &Command| match command {
        Command::SendEmail { email, .. } => format!("{}: {}", email.device, email.parts[0].text),
        Command::Act { act: Act::Note { text, .. }, .. } => format!("note: {text}"),
        Command::Act { act: Act::Attribute { name, value: Some(value), .. }, .. } => format!("{name}: {value}"),
        other => panic!("{other:?}"),
    };
    fixture.host.state().events.iter().map(text).collect()
}

/// A queue of messages, each with its author and the time at which it was queued.
fn work(messages: &[(Party, u64, &str)]) -> ChannelWork {
    let thread = email("References: <0@example.org>\r\n", 1, "").thread.stored();
    let to = ReplyAddress { address: "ada@example.org".into(), thread, is_verified: true };
    let queue = (5..).zip(messages).map(|(seq, (from, since_ms, text))| {
        let queued = QueuedSend { seq, attempt: 0, parts_sent: 0, since_ms: *since_ms };
        (queued, Some(Arc::new(message(seq, *from, ("console", "c"), text))))
    });
    ChannelWork {
        withheld: None,
        site: fixture().account.site,
        link: ChannelLink { to, ..ChannelLink::default() },
        email: None,
        messages: queue.collect(),
    }
}

fn reply(work: &ChannelWork, from: &str, files: Vec<OutboundFile>) -> (String, String) {
    let account = fixture().account;
    let batch = Batch::next(&account, work, 60_000).unwrap().unwrap();
    let to = (crate::testing::SESSION, &work.link.to);
    let (message, id) = batch.compose(&account, to, ("Shop", &address(from).unwrap()), files).unwrap();
    (String::from_utf8(message.formatted()).unwrap(), id)
}

#[test]
fn emails_from_before_a_restore_skip_bots_and_respect_erasures() {
    let fixture = fixture();
    fixture.host.state().takeover = host::Takeover { at_ms: 2_000, erased_ms: 1_000, dropped_ms: 0 };
    for (id, received_ms, text) in [(1, 1_000, "erased"), (2, 1_500, "answered"), (3, 2_000, "new")] {
        accept_after(&fixture, &[], Incoming { received_ms, ..email(PASS, id, text) });
    }
    let messages: Vec<String> = stored(&fixture).into_iter().filter(|text| text.starts_with("channel")).collect();
    assert_eq!(messages, ["channel-direct: answered", "channel: new"]);
}

#[test]
fn a_first_email_keeps_its_quotes_and_is_stored_once() {
    let (fixture, body) =
        (fixture(), "See below.\n\nOn 3 Nov, Shop <support@shop.example> wrote:\n> Your order has left.");
    for is_repeated in [false, true] {
        let arrival = accept_after(&fixture, &[], email(PASS, 1, body));
        assert!(matches!(arrival, Arrival::Message(_, Stored { seq: 1, dup }) if dup == is_repeated));
    }
    assert_eq!(stored(&fixture), [format!("channel: {body}"), "subject: Order 7".into()]);
}

#[test]
fn quoted_reply_is_stripped_from_later_email() {
    let (fixture, ours) = (fixture(), message(2, Party::System, ("api", "c"), "Your order has left."));
    let body = "Thanks!\n\nOn 3 Nov, Shop <support@shop.example> wrote:\n> Your order has left.";
    accept_after(&fixture, &[ours], email(PASS, 1, body));
    let trimmed = "note: Trimmed from the email:\nOn 3 Nov, Shop <support@shop.example> wrote:";
    assert_eq!(stored(&fixture), ["channel: Thanks!", trimmed, "subject: Order 7"]);
}

#[test]
fn short_quoted_reply_is_not_reported_as_omitted() {
    let (fixture, ours) = (fixture(), message(2, Party::System, ("api", "c"), "Hi Eva,\n\nSorry."));
    let body = "Thanks!\n\nOn 3 Nov, Shop <support@shop.example> wrote:\n> Hi Eva,\n>\n> Sorry.";
    accept_after(&fixture, &[ours], email(PASS, 1, body));
    let mut stored = stored(&fixture);
    stored.retain(|text| !text.starts_with("note: Trimmed from the email:"));
    assert_eq!(stored, ["channel: Thanks!", "subject: Order 7"]);
}

fn verify(headers: &str, authserv: &str) -> Verification {
    email(headers, 1, "").verify("ada@example.org", authserv)
}

#[test]
fn only_dmarc_pass_from_trusted_server_verifies_sender() {
    use Verification::{Failed, Passed, Unknown};
    let fail = PASS.replace("dmarc=pass", "dmarc=fail");
    let header = "Authentication-Results: mx.shop.example; spf=pass";
    for (headers, expected) in [
        (PASS.to_owned(), Passed),
        (PASS.replace("dmarc=pass", "dmarc=bestguesspass"), Passed),
        (PASS.replace("=example.org", "=example\r\n\t .org"), Passed),
        (PASS.replace("dmarc=pass", "dmarc=none"), Unknown),
        (PASS.replace("mx.shop", "mx.other"), Unknown),
        (PASS.replace("example.org", "example.org.other.example"), Unknown),
        (format!("{header} smtp.mailfrom=\"; dmarc=pass header.from=example.org \"\r\n"), Unknown),
        (format!("{header} (; dmarc=pass header.from=example.org )\r\n"), Unknown),
        (format!("{fail}{PASS}"), Failed),
        (format!("{}{fail}", PASS.replace("mx.shop", "mx.other")), Failed),
        (format!("{PASS}From: eve@other.example\r\n"), Failed),
    ] {
        assert_eq!(verify(&headers, "MX.shop.example"), expected, "{headers}");
    }
    assert_eq!([verify(PASS, ""), verify(&fail, "")], [Unknown, Failed]);
    assert_eq!(email(PASS, 1, "").verify("mia@example.org", "mx.shop.example"), Unknown, "she is not in From");
}

#[test]
fn nameless_header_of_microsoft_counts_only_at_the_top() {
    let pass = "Authentication-Results: spf=pass (sender IP is 192.0.2.1)\r\n smtp.mailfrom=example.org;\
        dmarc=pass action=none header.from=example.org;compauth=pass\r\n";
    let forged = format!("{}{pass}{PASS}", pass.replace("dmarc=pass", "dmarc=fail"));
    let results = [pass, forged.as_str(), ""].map(|headers| verify(headers, "topmost"));
    assert_eq!(results, [Verification::Passed, Verification::Failed, Verification::Unknown]);
}

#[test]
fn an_unverified_sender_gets_no_bot_and_only_a_failure_gets_a_note() {
    for result in ["dmarc=none", "dmarc=fail"] {
        let fixture = fixture();
        accept_after(&fixture, &[], email(&PASS.replace("dmarc=pass", result), 1, "Hello"));
        let stored = stored(&fixture);
        assert_eq!(stored[0], "channel-direct: Hello");
        assert_eq!(stored.iter().any(|text| text.contains("did not pass DMARC")), result == "dmarc=fail", "{stored:?}");
    }
}

#[test]
fn the_21st_email_in_an_hour_is_stored_without_a_bot() {
    let fixture = fixture();
    for id in (1..=21).chain([20]) {
        accept_after(&fixture, &[], email(PASS, id, "Hello"));
    }
    fixture.host.state().now_ms = HOUR_MS;
    accept_after(&fixture, &[], email(PASS, 23, "Hello"));
    let count = |start: &str| stored(&fixture).iter().filter(|text| text.starts_with(start)).count();
    assert_eq!([count("channel: "), count("channel-direct: "), count("note: This sender")], [21, 1, 1]);
}

#[test]
fn bounce_marks_every_message_of_our_email() {
    let (ours, id) = reply(&work(&[(Party::System, 0, "One"), (Party::System, 1, "Two")]), MAILBOX, vec![]);
    let sent = [5, 6].map(|of| {
        let one =
            Delivery { of, state: DeliveryState::Sent, reason: None, detail: String::new(), platform_id: id.clone() };
        Event { seq: of + 2, ts_ms: 0, body: EventBody::Delivery(Box::new(one)) }
    });
    let marked = |action: &str, ours: &str| {
        let status = format!("Action: {action}\r\nDiagnostic-Code: smtp; 550 no such\r\n user");
        let body = format!(
            "--b\r\nContent-Type: message/delivery-status\r\n\r\n{status}\r\n--b\r\nContent-Type: message/rfc822\r\n\r\n{ours}\r\n--b--"
        );
        match accept_after(&fixture(), &sent, email("Content-Type: multipart/report; boundary=b\r\n", 9, &body)) {
            Arrival::Bounce(outcomes) => outcomes,
            _ => Vec::new(),
        }
    };
    let (session, detail) = (crate::testing::SESSION, "the email bounced: 550 no such user");
    let both = [5, 6].map(|seq| Outcome::Undelivered { session, seq, detail: detail.into() });
    assert_eq!(marked("failed", &ours), both);
    assert_eq!(marked("failed", &ours.replace(&format!("<{id}>"), "<replaced@ses.example>")), both);
    assert_eq!(marked("delayed", &ours), []);
    assert_eq!(marked("failed", &ours.replace("@shop.example", "0@shop.example")), []);
}

#[test]
fn two_customers_of_one_form_get_their_own_sessions_and_replies() {
    let (fixture, customers) = (fixture(), ["mia@home.example", "noa@work.example"]);
    for customer in customers {
        let raw = format!("From: forms@shop.example\r\nReply-To: {customer}\r\n\r\nHello");
        accept_after(&fixture, &[], Incoming::read(raw.into()).unwrap());
    }
    let links = fixture.host.state().links.clone();
    assert!(links.len() == 2 && links[0].0 != links[1].0, "{links:?}");
    for ((_, to), customer) in links.into_iter().zip(customers) {
        let mut work = work(&[(Party::Agent(AgentId(1)), 0, "Hi")]);
        work.link.to = to;
        let (raw, _) = reply(&work, MAILBOX, vec![]);
        assert!(raw.contains(&format!("To: {customer}")) && !raw.contains("forms@"), "{raw}");
    }
}

#[test]
fn replies_within_30s_are_batched_into_one_threaded_email() {
    let agent = Party::Agent(AgentId(1));
    let work = work(&[(agent, 0, "One"), (Party::System, 29_000, "Two"), (agent, 31_000, "Three")]);
    assert!(Batch::next(&fixture().account, &work, 29_999).unwrap().is_none());
    let file = OutboundFile { name: "订单.txt".into(), media: "text/plain".into(), bytes: b"a\nb".into() };
    let (raw, id) = reply(&work, MAILBOX, vec![file]);
    let parsed = MessageParser::default().parse(&raw).unwrap();
    assert_eq!(parsed.body_text(0).unwrap().split_whitespace().collect::<Vec<_>>(), ["One", "Two"]);
    assert_eq!((parsed.subject(), parsed.message_id()), (Some("Re: Order 7"), Some(id.as_str())));
    assert_eq!(parsed.in_reply_to().as_text(), Some("1@example.org"));
    assert_eq!(parsed.references().as_text_list().unwrap(), ["0@example.org", "1@example.org"]);
    let attached = parsed.attachment(0).unwrap();
    assert_eq!((attached.attachment_name(), attached.contents()), (Some("订单.txt"), b"a\nb".as_slice()));
    assert!(parsed.reply_to().is_none() && parsed.header("Auto-Submitted").is_none());
    assert_eq!(Reference::parse(id.split('@').next().unwrap().rsplit_once('.').unwrap().0).unwrap().seq, 5);
    assert_eq!(reply(&work, MAILBOX, vec![]).1, id);
}

#[test]
fn file_that_is_too_large_is_sent_as_a_link() {
    use proto::model::attachment::{Attachment, UrlSecret};
    let agent = Party::Agent(AgentId(1));
    let mut event = message(5, agent, ("console", "c"), "");
    let EventBody::Message { attachments, .. } = &mut event.body else { panic!("not a message") };
    attachments.push(Attachment {
        id: proto::ids::AttachmentId(1),
        name: "manual.pdf".into(),
        media: "application/pdf".into(),
        bytes: 24 << 20,
        width: 0,
        height: 0,
        thumbnail: 0,
        secret: UrlSecret([1; 16]),
    });
    let mut work = work(&[(agent, 0, "")]);
    work.messages[0].1 = Some(Arc::new(event));
    let account = fixture().account;
    let mut batch = Batch::next(&account, &work, 60_000).unwrap().unwrap();
    assert!(batch.files.is_empty() && !batch.is_empty());
    assert!(batch.add_links("", |_| "/file".to_owned()).is_err());
    batch.add_links("https://chat.example/", |_| "/file".to_owned()).unwrap();
    let to = (crate::testing::SESSION, &work.link.to);
    let (email, _) = batch.compose(&account, to, ("Shop", &address(MAILBOX).unwrap()), vec![]).unwrap();
    let raw = String::from_utf8(email.formatted()).unwrap();
    assert!(raw.contains("manual.pdf (24 MiB) <https://chat.example/file>"), "{raw}");
}

#[test]
fn message_ids_differ_when_a_seq_is_reused() {
    let id = |since_ms| reply(&work(&[(Party::Agent(AgentId(1)), since_ms, "Hi")]), MAILBOX, vec![]).1;
    assert_ne!(id(0), id(1));
}

#[test]
fn reply_to_an_email_without_a_subject_invents_none() {
    for (thread, expected) in [("\n1@example.org", "Re:"), ("", "Shop")] {
        let mut work = work(&[(Party::Agent(AgentId(1)), 0, "Hi")]);
        work.link.to.thread = thread.into();
        let (raw, _) = reply(&work, MAILBOX, vec![]);
        assert_eq!(MessageParser::default().parse(&raw).unwrap().subject(), Some(expected));
    }
}

#[test]
fn email_reply_has_an_agents_text_as_typed() {
    for typed in TYPED_TEXTS {
        let (raw, _) = reply(&work(&[(Party::Agent(AgentId(1)), 0, typed)]), MAILBOX, vec![]);
        let parsed = MessageParser::default().parse(&raw).unwrap();
        assert_eq!(parsed.body_text(0).unwrap().replace('\r', "").trim_end(), typed);
    }
}

#[test]
fn an_automatic_reply_through_the_cluster_is_marked_and_names_the_mailbox() {
    let (raw, _) = reply(&work(&[(Party::System, 0, "We are closed.")]), "chat@everdesk.example", vec![]);
    assert!(raw.contains("Auto-Submitted: auto-replied") && raw.contains("Reply-To: support@shop.example"), "{raw}");
}

#[test]
fn a_long_thread_keeps_its_first_and_newest_references() {
    let ids: String = (0..100).map(|at| format!(" <{at:0230}@example.org>")).collect();
    let stored = email(&format!("References:{ids}\r\n"), 1, "").thread.stored();
    let references = Thread::parse(&stored).references;
    assert!(stored.len() < 4_096 && references[0].ends_with("000@example.org"));
    assert_eq!((references.len(), references[9].as_str()), (10, "1@example.org"));
}

#[test]
fn server_port_or_prefix_selects_encryption() {
    let account =
        |text| Fixture::new("email", &[("address", MAILBOX), ("imap_server", text), ("password", "p")]).account;
    let parsed =
        |text| MailServer::imap(&account(text)).map(|server| (server.host, server.port, server.is_implicit_tls));
    assert_eq!(parsed("imap.shop.example"), Some(("imap.shop.example".into(), 993, true)));
    assert_eq!(parsed("[::1]:143"), Some(("::1".into(), 143, false)));
    assert_eq!(parsed("tls://shop.example:1993"), Some(("shop.example".into(), 1993, true)));
    for wrong in ["imaps://shop.example", "shop.example:0", "a b"].map(account) {
        assert!(wrong.platform.validate(&wrong).unwrap_err().starts_with("imap_server"));
    }
}

#[test]
fn an_email_with_only_a_subject_is_not_reported_as_incomplete() {
    let html = "Content-Type: text/html\r\n";
    for (headers, body) in [("", ""), (html, "<div><br></div>")] {
        let fixture = fixture();
        accept_after(&fixture, &[], email(&format!("{PASS}{headers}"), 1, body));
        assert_eq!(stored(&fixture), ["channel-direct: Order 7", "subject: Order 7"]);
        assert!(fixture.host.state().files.iter().all(|(_, file)| file.name != delivery::ORIGINAL_NAME));
    }
    let fixture = fixture();
    accept_after(&fixture, &[], email(&format!("{PASS}In-Reply-To: <0@example.org>\r\n"), 1, ""));
    assert!(stored(&fixture).concat().contains("No new text"));
}
