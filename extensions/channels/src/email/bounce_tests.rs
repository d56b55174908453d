//! Tests which reports fail our emails, and measures that on a directory of real ones.

use super::tests::{MAILBOX, accept_after, fixture, stored};
use super::*;
use crate::testing::SESSION;
use proto::log::command::EventBody;
use proto::model::channel::{Delivery, DeliveryState};

const DAEMON: &str = "From: MAILER-DAEMON@mx.example\nSubject: failure notice";
const POSTMASTER: &str = "From: postmaster@mx.example";
const UNKNOWN: &str = "<mia@home.example>: 550 5.1.1 User unknown";
const FOR_MIA: &str = "5: the email bounced for mia@home.example: 550 5.1.1 User unknown";

fn id(seq: u64) -> String {
    format!("{SESSION}.0123456789ab_{seq:x}_0_0.0011223344556677@shop.example")
}

fn delivery(of: u64, state: DeliveryState, detail: &str) -> Event {
    let one = Delivery { of, state, reason: None, detail: detail.into(), platform_id: id(of) };
    Event { seq: of + 1, ts_ms: 0, body: EventBody::Delivery(Box::new(one)) }
}

/// `OURS` stands for the ID of message 5, and `EARLIER` for that of message 3.
fn report(headers: &str, body: &str) -> Incoming {
    let raw = format!("{headers}\nTo: {MAILBOX}\n\n{body}\n").replace("OURS", &id(5)).replace("EARLIER", &id(3));
    Incoming::read(raw.replace('\n', "\r\n").into()).unwrap()
}

fn result_of(email: Incoming) -> String {
    let sent = [3, 5].map(|of| delivery(of, DeliveryState::Sent, ""));
    match accept_after(&fixture(), &sent, email) {
        Arrival::Bounce(outcomes) => match &outcomes[..] {
            [Outcome::Undelivered { seq, detail, .. }] => format!("{seq}: {detail}"),
            other => panic!("{other:?}"),
        },
        Arrival::Message(..) => "conversation".into(),
        Arrival::Ignored(left_out) | Arrival::Refused(left_out, _) => format!("{:?}", left_out.code),
    }
}

#[test]
fn free_form_bounce_from_any_mail_system_marks_the_reply() {
    for headers in [
        DAEMON,
        POSTMASTER,
        "From: MAILER-DAEMON <>",
        "From: <>",
        "From: no-reply@mx.example\nReturn-Path: <>\nSubject: Undeliverable: Delay of order 7",
    ] {
        let body = format!("{UNKNOWN}\n\nReferences: <EARLIER>\nMessage-ID:\n <OURS>\n\nWe will retry your payment.");
        assert_eq!(result_of(report(headers, &body)), FOR_MIA, "{headers}");
    }
}

#[test]
fn our_id_counts_anywhere_except_in_quoted_references() {
    for quote in ["Message OURS.", "> Message-Id: <OURS>", "X-Original-Message-ID: <OURS>"] {
        assert_eq!(result_of(report(DAEMON, &format!("{UNKNOWN}\n\n{quote}"))), FOR_MIA, "{quote}");
    }
    for header in ["In-Reply-To: <OURS>", "References: <EARLIER> <OURS>"] {
        assert_eq!(result_of(report(&format!("{DAEMON}\n{header}"), UNKNOWN)), FOR_MIA, "{header}");
    }
    let answer = format!("{UNKNOWN}\n\nMessage-ID: <1@home.example>\nReferences: <EARLIER>\n <OURS>");
    assert_eq!(result_of(report(DAEMON, &answer)), "Bounce");
}

#[test]
fn bounce_names_only_the_recipients_who_failed() {
    let status = "Action: delayed\nFinal-Recipient: rfc822; mia@home.example\n\n\
        Final-Recipient: rfc822; Noa@work.example\nAction: failed\nStatus: 5.2.2\n\nMessage-ID: <OURS>";
    assert_eq!(result_of(report(DAEMON, status)), "5: the email bounced for noa@work.example: 5.2.2");
    let prose = "No noa@work.example here.\n\nMessage-ID: <OURS>\nTo: mia@home.example\nCc: noa@work.example";
    assert_eq!(result_of(report(DAEMON, prose)), "5: the email bounced for noa@work.example: no reason was given");
}

#[test]
fn delays_receipts_and_automatic_replies_fail_nothing() {
    for (headers, text) in [
        ("From: mailer-daemon@mx.example\nSubject: Warning: message delayed 24 hours", ""),
        ("From: mailer-daemon@mx.example\nSubject: Delivery status notification: delayed", ""),
        (DAEMON, "Your message will be\nretried for 4 days."),
        (DAEMON, "Action: relayed"),
        ("From: abuse@mx.example\nContent-Type: multipart/report; report-type=feedback-report", ""),
        ("From: mia@home.example\nReturn-Path: <>\nSubject: Automatic reply: Error 550", "Call 555 1234"),
        ("From: postmaster@mx.example\nAuto-Submitted: auto-replied\nSubject: Away", ""),
    ] {
        assert_eq!(result_of(report(headers, &format!("{text}\n\nMessage-ID: <OURS>"))), "Automatic", "{headers}");
    }
}

#[test]
fn people_and_forms_that_write_about_failures_open_conversations() {
    for headers in [
        "From: mia@home.example\nSubject: failure notice",
        "From: postmaster@mx.example\nSubject: Re: Delivery failed\nIn-Reply-To: <OURS>",
        "From: forms@shop.example\nReply-To: mia@home.example\nAuto-Submitted: auto-generated\nSubject: Login failed",
    ] {
        assert_eq!(result_of(report(headers, UNKNOWN)), "conversation", "{headers}");
    }
    assert_eq!(result_of(report(&format!("{POSTMASTER}\nSubject: failure notice"), UNKNOWN)), "Bounce");
}

#[test]
fn later_bounce_adds_a_note_only_for_another_recipient() {
    let events = [delivery(5, DeliveryState::Sent, ""), delivery(5, DeliveryState::Failed, &FOR_MIA[3..])];
    let fixture = fixture();
    for text in [UNKNOWN, "<noa@work.example>: 552 Full"] {
        let email = report(DAEMON, &format!("{text}\n\nMessage-ID: <OURS>"));
        assert_eq!(accept_after(&fixture, &events, email), Arrival::Bounce(Vec::new()));
    }
    assert_eq!(stored(&fixture), ["note: The email also bounced for noa@work.example: 552 Full"]);
}

/// Puts our ID into the `Message-ID` lines of the body. `None`: it has none.
fn quoting_our_id(raw: &[u8]) -> Option<Vec<u8>> {
    let (mut out, mut is_body, mut is_quoted) = (Vec::new(), false, false);
    for line in raw.split_inclusive(|byte| *byte == b'\n') {
        let indent = line.iter().take_while(|byte| b" \t>".contains(byte)).count();
        if is_body && line[indent..].to_ascii_lowercase().starts_with(b"message-id:") {
            out.extend_from_slice(&line[..indent]);
            out.extend_from_slice(format!("Message-ID: <{}>\n", id(5)).as_bytes());
            is_quoted = true;
        } else {
            out.extend_from_slice(line);
        }
        is_body |= matches!(line, b"\n" | b"\r\n");
    }
    is_quoted.then_some(out)
}

/// The collection has no labels. Its file names identify complaints and automatic replies.
fn is_failure(name: &str, raw: &[u8]) -> bool {
    let text = String::from_utf8_lossy(raw).to_lowercase();
    let subject = text.lines().find(|line| line.starts_with("subject:")).unwrap_or_default();
    let is_notice = ["delay", "warning"].iter().any(|word| subject.contains(word))
        || ["action: delayed", "action: deliver"].iter().any(|action| text.contains(action));
    !name.starts_with("arf") && !name.starts_with("rfc3834") && (text.contains("action: failed") || !is_notice)
}

#[test]
#[ignore = "needs the files of sisimai/set-of-emails: make bounce-accuracy"]
fn public_bounces_mark_the_reply() {
    let directory = std::env::var("BOUNCE_SAMPLES").expect("BOUNCE_SAMPLES names a directory");
    let (mut failures, mut marked, mut others, mut wrongly_marked) = (0, 0, 0, 0);
    for file in std::fs::read_dir(directory).unwrap().map(Result::unwrap).filter(|file| file.path().is_file()) {
        let name = file.file_name().to_string_lossy().into_owned();
        let Some(raw) = quoting_our_id(&std::fs::read(file.path()).unwrap()) else { continue };
        let is_expected = is_failure(&name, &raw);
        let result = result_of(Incoming::read_leniently(raw.into(), None).unwrap());
        let is_marked = result.starts_with("5: ");
        if is_expected {
            (failures, marked) = (failures + 1, marked + usize::from(is_marked));
        } else {
            (others, wrongly_marked) = (others + 1, wrongly_marked + usize::from(is_marked));
        }
        if is_marked != is_expected {
            println!("{name}: {result}");
        }
    }
    println!("{marked} of {failures} bounces mark the reply, and {wrongly_marked} of {others} other reports");
    assert!(failures > 0 && marked * 100 >= failures * 95 && wrongly_marked == 0);
}
