//! Tests the delivery of replies against the fake host.

use super::*;
use crate::email::{Received, Wrapping, read};
use futures_util::FutureExt;
use host::FakeHost;
use proto::log::command::{EventBody, Party};
use proto::peer::Refused;

const WITH_FILE: &str = "Content-Type: multipart/mixed; boundary=b\r\n\r\n--b\r\n\r\nBlue, please.\r\n\
    --b\r\nContent-Disposition: attachment; filename=order.txt\r\n\r\n42\r\n--b--\r\n";

fn deliver_from(host: &FakeHost, sender: &str) -> Result<Stored, Error> {
    deliver_body(host, sender, WITH_FILE)
}

fn reply_to_ada(sender: &str, body: &str) -> (Conversation, Reply) {
    let zero = "a".repeat(26);
    let raw = format!("From: {sender}\r\nTo: r+{zero}.{zero}@shop.example\r\nMessage-ID: <1@example.org>\r\n{body}");
    let Ok(Received::Reply(reply)) = read(raw.into(), &Wrapping::None) else { panic!("not a reply") };
    let (site, session) = (SiteId(1), reply.to.session);
    let to = Conversation {
        site,
        session,
        visitor: VisitorId(1),
        address: address("ada@example.org"),
        earlier_address: None,
        own_addresses: vec!["desk@shop.example".into()],
        authserv: String::new(),
    };
    (to, reply)
}

fn deliver_body(host: &FakeHost, sender: &str, body: &str) -> Result<Stored, Error> {
    let (to, reply) = reply_to_ada(sender, body);
    let (address, name) = ("desk@shop.example".into(), "Shop".into());
    let sent = SentText { address, name, session: to.session.to_string(), ..SentText::default() };
    deliver(host, &to, reply, async { Ok(sent) }).now_or_never().unwrap()
}

/// The texts of the stored events, each with its kind.
fn events(host: &FakeHost) -> Vec<String> {
    let text = |event: &Command| match event {
        Command::Send { text, attachments, .. } => format!("message: {} ({} files)", &**text, attachments.len()),
        Command::Act { act: Act::Note { text, .. }, .. } => format!("note: {text}"),
        Command::NoteWithFiles { attachments, .. } => format!("note ({} files)", attachments.len()),
        other => panic!("{other:?}"),
    };
    host.state().events.iter().map(text).collect()
}

#[test]
fn an_email_that_is_delivered_twice_is_stored_once() {
    let host = FakeHost::default();
    assert_eq!(deliver_from(&host, "ada@example.org"), Ok(Stored { seq: 1, dup: false }));
    assert_eq!(deliver_from(&host, "ada@example.org"), Ok(Stored { seq: 1, dup: true }));
    assert_eq!(events(&host), ["message: Blue, please. (1 files)"]);
    assert_eq!(host.state().files.len(), 1);
}

#[test]
fn a_reply_with_other_recipients_becomes_a_note_that_names_them() {
    let host = FakeHost::default();
    deliver_body(&host, "ada@example.org", "Cc: Noa <noa@example.org>, desk@shop.example\r\n\r\nBlue.").unwrap_err();
    let events = events(&host);
    assert!(events.iter().all(|event| event.starts_with("note")), "{events:?}");
    assert!(events[0].contains("also sent to noa@example.org. Replies"), "{events:?}");
}

/// A host that has stored another reply with the same Message-ID.
fn host_with_first_reply() -> FakeHost {
    let host = FakeHost::default();
    deliver_body(&host, "ada@example.org", "\r\nRed.").unwrap();
    host.state().responder = Some(Box::new(|call| {
        let (from, device, cid, text) = (Party::Visitor, DEVICE.into(), "first".into(), "Red.".into());
        let body = EventBody::Message { from, device, n: 0, cid, text, reply_to: None, attachments: vec![] };
        let events = vec![Event { seq: 1, ts_ms: 0, body }];
        matches!(call, ShardCall::History { .. }).then_some(Ok(ShardReply::History { events, head: 1 }))
    }));
    host
}

#[test]
fn a_reply_that_may_be_a_duplicate_is_noted_once_with_its_files() {
    let host = host_with_first_reply();
    for _ in 0..2 {
        assert_eq!(deliver_from(&host, "ada@example.org"), Ok(Stored { seq: 1, dup: true }));
    }
    let note = format!("note: An email reply was left out: {UNSURE_TEXT}.\n\nBlue, please.");
    assert_eq!(events(&host), ["message: Red. (0 files)", note.as_str(), "note (1 files)"]);
    assert_eq!(host.state().files.len(), 1);
}

#[test]
fn a_possible_duplicate_in_an_encrypted_conversation_leaves_only_the_fixed_notice() {
    let host = host_with_first_reply();
    let refusal = || Error::new(422, Refused::PlainText.error_parts().2);
    let history = host.state().responder.take().unwrap();
    host.state().storage_error = Some(refusal());
    host.state().responder = Some(Box::new(move |call| match call {
        ShardCall::Propose(Command::Act { .. } | Command::NoteWithFiles { .. }) => Some(Err(refusal())),
        _ => history(call),
    }));
    assert_eq!(deliver_from(&host, "ada@example.org"), Err(refusal()));
    let stored = host.state().events.clone();
    assert!(matches!(stored[1..], [Command::Notice { notice: Notice::EmailReplyRefused, .. }]), "{stored:?}");
}

#[test]
fn a_long_possible_duplicate_keeps_its_text_when_the_original_is_over_the_quota() {
    let host = host_with_first_reply();
    host.state().storage_error = Some(Error::new(507, "the quota is full"));
    deliver_body(&host, "ada@example.org", &format!("\r\n{}", "好".repeat(12_000))).unwrap();
    let all = events(&host).concat();
    assert!(all.matches('好').count() == 12_000 && all.contains("the quota is full"));
}

#[test]
fn a_forged_reply_address_is_refused_before_the_body_is_parsed() {
    let host = FakeHost::default();
    host.state().responder = Some(Box::new(|_| Some(Err(Error::new(403, "wrong proof")))));
    assert_eq!(deliver_from(&host, "ada@example.org").unwrap_err().status, 403);
    assert_eq!(host.state().parses, 0);
}

#[test]
fn a_blocked_reply_from_another_sender_leaves_one_note_a_day() {
    let host = FakeHost::default();
    host.state().moderation_error = Some(Error::new(403, "blocked"));
    for now_ms in [0, 1, 86_400_000] {
        host.state().now_ms = now_ms;
        assert_eq!(deliver_from(&host, "eve@example.org").unwrap_err().status, 403);
    }
    let note = "note: An email reply from eve@example.org was refused: the reply address was not given to this sender.";
    assert_eq!(events(&host), [note, note]);
}

#[test]
fn a_refused_reply_is_noted_once_for_review_unless_it_is_blocked() {
    let host = FakeHost::default();
    for _ in 0..2 {
        assert_eq!(deliver_from(&host, "ada@work.example").unwrap_err().status, 403);
    }
    let [text, files] = &events(&host)[..] else { panic!("{:?}", events(&host)) };
    assert!(
        text.starts_with("note: An email reply from ada@work.example") && text.ends_with("Blue, please."),
        "{text}"
    );
    assert_eq!(files, "note (1 files)");
    let first = host.state().events[0].clone();
    assert!(matches!(first, Command::Act { device, .. } if device.as_str() == chat::DEVICE_REFUSED_REPLY));

    host.state().moderation_error = Some(Error::new(403, "blocked"));
    assert_eq!(deliver_body(&host, "ada@work.example", "\r\nCasino").unwrap_err().status, 403);
    assert!(!events(&host).concat().contains("Casino"));
}

/// An answer at the mailbox that cites the signed Message-ID of an email of this kind.
fn citing(kind: &str, sender: &str, headers: &str) -> Reply {
    let id = format!("site1.{0}.2.1.{kind}+{1}-{1}@shop.example", SessionId(0), "a".repeat(26));
    let raw = format!("From: {sender}\r\nTo: desk@shop.example\r\nIn-Reply-To: <{id}>\r\n{headers}\r\nBlue.");
    let Ok(Received::Reply(reply)) = read(raw.into(), &Wrapping::None) else { panic!("not a reply") };
    reply
}

#[test]
fn answer_to_a_confirmation_request_is_refused_and_kept_as_a_note() {
    let host = FakeHost::default();
    let (to, _) = reply_to_ada("ada@example.org", WITH_FILE);
    let sent = async { Ok(SentText { session: to.session.to_string(), ..SentText::default() }) };
    let refused = deliver(&host, &to, citing("ask", "ada@example.org", ""), sent).now_or_never().unwrap();
    assert_eq!(refused.unwrap_err().status, 403);
    let [note] = &events(&host)[..] else { panic!("{:?}", events(&host)) };
    assert!(note.starts_with("note: ") && note.ends_with("Blue."), "{note}");
    let first = host.state().events[0].clone();
    assert!(matches!(first, Command::Act { device, .. } if device.as_str() == chat::DEVICE_CONFIRMATION_ANSWER));
}

#[test]
fn only_the_recipients_own_answer_continues_the_chat() {
    let (to, _) = reply_to_ada("ada@example.org", WITH_FILE);
    let failed = "Authentication-Results: mx.shop.example; dmarc=fail\r\n";
    for (kind, sender, headers, expected) in [
        ("missed", "Ada@example.org", "", None),
        ("transcript", "ada@example.org", "Cc: ada+copy@example.org\r\n", None),
        ("ask", "ada@example.org", "", Some("it answers a confirmation request")),
        ("missed", "ada@work.example", "", Some("the reply address was not given to this sender")),
        ("missed", "ada@example.org", "Cc: noa@example.org\r\n", Some("it was also sent to other people")),
        ("missed", "ada@example.org", failed, Some("it did not pass DMARC")),
    ] {
        assert_eq!(refusal(&to, &citing(kind, sender, headers), "ada@example.org", 0), expected, "{kind} {headers}");
    }
    for address in [address("ada@new.example"), None] {
        let changed = Conversation { address, ..to.clone() };
        assert!(refusal(&changed, &citing("missed", "ada@example.org", ""), "ada@example.org", 0).is_some());
    }
}

#[test]
fn a_reply_to_an_encrypted_conversation_leaves_one_fixed_notice() {
    let host = FakeHost::default();
    host.state().responder = Some(Box::new(|call| {
        let is_plain = matches!(call, ShardCall::Propose(Command::Send { .. } | Command::Act { .. }));
        is_plain.then(|| Err(Error::new(422, Refused::PlainText.error_parts().2)))
    }));
    for _ in 0..2 {
        assert_eq!(deliver_from(&host, "ada@example.org").unwrap_err().status, 422);
    }
    let stored = host.state().events.clone();
    assert!(matches!(stored[..], [Command::Notice { notice: Notice::EmailReplyRefused, .. }]), "{stored:?}");
}

#[test]
fn file_over_quota_is_listed_in_a_note() {
    let host = FakeHost::default();
    host.state().storage_error = Some(Error::new(507, "the quota is full"));
    deliver_from(&host, "ada@example.org").unwrap();
    let [message, note] = &events(&host)[..] else { panic!("{:?}", events(&host)) };
    assert_eq!(message, "message: Blue, please. (0 files)");
    assert!(note.contains("order.txt") && note.contains("the quota is full"), "{note}");
}

#[test]
fn a_temporary_failure_stores_no_partial_message() {
    let host = FakeHost::default();
    host.state().storage_error = Some(Error::new(503, "no leader"));
    assert!(deliver_from(&host, "ada@example.org").unwrap_err().is_temporary());
    assert_eq!(events(&host), [""; 0]);
}

#[test]
fn files_from_blocked_visitor_are_not_stored() {
    let host = FakeHost::default();
    host.state().moderation_error = Some(Error::new(403, "blocked"));
    assert_eq!(deliver_from(&host, "ada@example.org").unwrap_err().detail, "blocked");
    assert!(host.state().files.is_empty());
}

#[test]
fn a_long_text_is_split_into_messages_when_the_original_is_over_the_quota() {
    let host = FakeHost::default();
    host.state().storage_error = Some(Error::new(507, "the quota is full"));
    let body = format!("\r\n{}the end", "好".repeat(12_000));
    for _ in 0..2 {
        deliver_body(&host, "ada@example.org", &body).unwrap();
    }
    let events = events(&host);
    assert_eq!((events.len(), events.concat().matches('好').count()), (4, 12_000));
    assert!(events[2].contains("好the end") && events[3].contains("further messages"), "{}", events[3]);
}

#[test]
fn the_original_is_kept_only_if_the_filters_leave_it_unchanged() {
    let long = "word ".repeat(60_000);
    for (hidden, has_filter, files) in [("4111", false, 1), ("Ada", true, 1), ("4111", true, 0), (&*long, true, 0)] {
        let host = FakeHost::default();
        if has_filter {
            host.state().filter = Some(|text| Ok(text.replace("4111", "****")));
        }
        deliver_body(&host, "ada@example.org", &format!("Content-Type: text/html\r\n\r\nBlue.<!-- {hidden}")).unwrap();
        assert_eq!(host.state().files.len(), files, "{hidden:.9}");
        assert_eq!(events(&host).concat().contains("The original was not kept"), files == 0, "{hidden:.9}");
    }
}

/// A reply whose attribution begins with `typed`.
fn quoting(typed: &str) -> String {
    let link = format!("https://chat.example/v1/unsubscribe/{}", SessionId(0));
    format!("\r\nBlue.\r\n\r\n{typed} 3 nov. skrev Shop <desk@shop.example>:\r\n> {link}")
}

#[test]
fn trimmed_lines_are_filtered_and_stored_once_without_a_file() {
    let host = FakeHost::default();
    host.state().filter = Some(|text| Ok(text.replace("4111", "****")));
    for _ in 0..2 {
        deliver_body(&host, "ada@example.org", &quoting("kort 4111")).unwrap();
    }
    let note = format!("note: {TRIMMED_HEADING}kort **** 3 nov. skrev Shop <desk@shop.example>:");
    assert_eq!(events(&host), ["message: Blue. (0 files)", note.as_str()]);
}

#[test]
fn trimmed_lines_that_a_filter_rejects_are_reported() {
    let host = FakeHost::default();
    host.state().filter = Some(|text| if text.contains("4111") { Err(Error::new(422, "no")) } else { Ok(text.into()) });
    deliver_body(&host, "ada@example.org", &quoting("kort 4111")).unwrap();
    let all = events(&host).concat();
    assert!(all.contains("Blue.") && all.contains(TRIMMED_REFUSED) && !all.contains("4111"), "{all}");
}

#[test]
fn trimmed_lines_that_cannot_be_written_are_retried_or_reported() {
    let lines = format!("{TRIMMED_HEADING}Den 3 nov. skrev Shop <desk@shop.example>:");
    for (status, note) in [(503, lines.as_str()), (422, TRIMMED_REFUSED)] {
        let host = FakeHost::default();
        host.state().responder = Some(Box::new(move |call| {
            let ShardCall::Propose(Command::Act { device, .. }) = call else { return None };
            (device.as_str() != channel::DEVICE_LEFT_OUT).then(|| Err(Error::new(status, "no")))
        }));
        let stored = deliver_body(&host, "ada@example.org", &quoting("Den"));
        assert_eq!(stored.is_err(), status == 503);
        if stored.is_err() {
            host.state().responder = None;
            deliver_body(&host, "ada@example.org", &quoting("Den")).unwrap();
        }
        assert_eq!(events(&host), ["message: Blue. (0 files)".to_owned(), format!("note: {note}")]);
    }
}

#[test]
fn too_many_trimmed_lines_keep_the_original() {
    let host = FakeHost::default();
    deliver_body(&host, "ada@example.org", &quoting(&"avboka ".repeat(600))).unwrap();
    let [message, note] = &events(&host)[..] else { panic!("{:?}", events(&host)) };
    assert!(message == "message: Blue. (1 files)" && note.contains("quotation:\navboka"), "{message} {note}");
}

#[test]
fn trimmed_lines_have_no_reply_address() {
    let (host, zero) = (FakeHost::default(), "A".repeat(26));
    let addresses = format!("r+{zero}.{0}@shop r+{zero}- {0}@shop", "B".repeat(26));
    deliver_body(&host, "ada@example.org", &quoting(&addresses)).unwrap();
    let all = events(&host).concat();
    assert!(all.contains(TRIMMED_HEADING) && !all.contains("BB"), "{all}");
}
