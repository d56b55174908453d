//! Tests of splitting, choices, the reply window and the quota.

use super::*;
use crate::TextUnit;
use crate::testing::{Fixture, SESSION, TYPED_TEXTS, ready, text_part};
use proto::ids::{AgentId, SiteId};
use serde_json::{Value, json};
use std::sync::Arc;

fn reply(text: &str) -> EventBody {
    let (from, device, cid) = (Party::Agent(AgentId(1)), "d".into(), "c".into());
    EventBody::Message { from, device, n: 0, cid, text: text.into(), reply_to: None, attachments: Vec::new() }
}

fn attachment(media: &str) -> Attachment {
    let (id, secret) = (proto::ids::AttachmentId(1), proto::model::attachment::UrlSecret([0; 16]));
    Attachment { id, name: "a".into(), media: media.into(), bytes: 1, width: 1, height: 1, thumbnail: 0, secret }
}

fn work(quota_used: u32, parts_sent: u32, bodies: Vec<EventBody>) -> ChannelWork {
    let message = |(seq, body)| {
        (QueuedSend { seq, attempt: 0, parts_sent, since_ms: 0 }, Some(Arc::new(Event { seq, ts_ms: 0, body })))
    };
    let link = ChannelLink { quota_used, ..ChannelLink::default() };
    ChannelWork {
        site: SiteId(1),
        link,
        withheld: None,
        email: None,
        messages: (1..).zip(bodies).map(message).collect(),
    }
}

fn step(platform: &str, work: &ChannelWork, now_ms: u64) -> Step {
    next_step(&Fixture::new(platform, &[]).account, work, now_ms)
}

fn text_step(text: &str, completes: u32) -> Step {
    Step::Send { piece: Piece::Text { text: text.into(), choices: Vec::new() }, completes, numbered: Vec::new() }
}

#[test]
fn texts_are_split_at_char_boundaries_using_platform_unit() {
    for (text_unit, lengths) in [(TextUnit::Bytes, vec![4, 4, 2]), (TextUnit::Utf16, vec![8, 2])] {
        let spec = Spec { text_max: 17, text_unit, ..Spec::DEFAULT };
        assert_eq!(split(&spec, &"😀".repeat(10)).map(|part| part.chars().count()).collect::<Vec<_>>(), lengths);
    }
    let spec = Spec { text_max: 17, ..Spec::DEFAULT };
    assert_eq!(split(&spec, "Your parcel has arrived").collect::<Vec<_>>(), ["Your parcel has", "arrived"]);
    let long = || vec![reply(&"好".repeat(700))];
    assert_eq!(step("wechat", &work(0, 0, long()), 0), text_step(&"好".repeat(682), 0));
    assert_eq!(step("wechat", &work(1, 1, long()), 0), text_step(&"好".repeat(18), 1));
}

#[test]
fn split_texts_keep_their_indentation() {
    let spec = Spec { text_max: 17, ..Spec::DEFAULT };
    let parts = |text: &str| split(&spec, text).collect::<Vec<_>>();
    assert_eq!(parts("\n  Your parcel is\n\n  here\n"), ["  Your parcel is", "  here"]);
    assert_eq!(parts(&format!("{}far", " ".repeat(40))), ["far"]);
}

#[test]
fn every_platform_sends_an_agents_text_as_typed() {
    let secret = format!("whsec_{}", "A".repeat(32));
    let token = json!({ "code": 0, "access_token": "t", "tenant_access_token": "t" });
    for platform in crate::platforms::ALL.into_iter().filter(|platform| platform.spec().name != "email") {
        let name = platform.spec().name;
        for typed in TYPED_TEXTS {
            let fixture = Fixture::new(name, &[("url", "https://app.example/"), ("secret", secret.as_str())]);
            let Step::Send { piece: Piece::Text { text, .. }, .. } = step(name, &work(0, 0, vec![reply(typed)]), 0)
            else {
                panic!("{name} sends no text")
            };
            // Some platforms request a token first. Only the last request matters, and not its result.
            fixture.respond_json(200, token.clone());
            let _ = ready(platform.send(&fixture.client(), "1", &text_part(&text, &[])));
            let body: Value = serde_json::from_slice(fixture.requests().last().unwrap().body()).unwrap();
            // Feishu nests the message as a JSON string.
            let body: Value = body["content"].as_str().map_or(body.clone(), |it| serde_json::from_str(it).unwrap());
            let sent = ["/text", "/text/content", "/text/body"].into_iter().find_map(|at| body.pointer(at)?.as_str());
            assert_eq!(sent, Some(typed), "{name}");
        }
    }
}

#[test]
fn message_beyond_the_window_or_quota_fails_at_once() {
    let reason =
        |work, now_ms| if let Step::Fail(reason, _) = step("wechat", &work, now_ms) { Some(reason) } else { None };
    let two_days_ms = 48 * 3_600_000;
    assert_eq!(reason(work(4, 0, vec![reply("hi")]), two_days_ms - 1), None);
    assert_eq!(reason(work(0, 0, vec![reply("hi")]), two_days_ms), Some(FailureReason::WindowClosed));
    assert_eq!(reason(work(5, 0, vec![reply("hi")]), 0), Some(FailureReason::QuotaUsed));
    assert_eq!(reason(work(4, 0, vec![reply(&"好".repeat(700))]), 0), Some(FailureReason::QuotaUsed));
}

#[test]
fn queued_texts_are_merged_into_last_message_of_quota() {
    let bodies = || vec![reply("**one**"), reply(""), reply("two"), reply(&"x".repeat(2_040))];
    assert_eq!(step("wechat", &work(3, 0, bodies()), 0), text_step("one", 1));
    assert_eq!(step("wechat", &work(4, 0, bodies()), 0), text_step("one\n\ntwo", 3));
    assert_eq!(step("wechat", &work(5, 0, vec![EventBody::Gone]), 0), Step::Skip);
}

#[test]
fn choices_that_do_not_fit_buttons_become_numbered_lines() {
    let choices = vec!["Refund".to_owned(), "A choice that is too long for a button".to_owned()];
    let act = Act::Ask { text: "Topic?".into(), choices: choices.clone() };
    let ask = work(0, 0, vec![EventBody::Act { from: Party::System, device: "d".into(), n: 0, cid: "c".into(), act }]);
    let piece = Piece::Text { text: format!("Topic?\n1. Refund\n2. {}", choices[1]), choices: Vec::new() };
    assert_eq!(step("whatsapp", &ask, 0), Step::Send { piece, completes: 1, numbered: choices.clone() });
    let piece = Piece::Text { text: "Topic?".into(), choices };
    assert_eq!(step("telegram", &ask, 0), Step::Send { piece, completes: 1, numbered: Vec::new() });
}

#[test]
fn timed_keys_differ_when_a_seq_is_reused() {
    let key = |since_ms| {
        let queued = QueuedSend { seq: 5, attempt: 0, parts_sent: 0, since_ms };
        Part::timed(SESSION, &queued, text_part("hi", &[]).body).key
    };
    assert!(key(1) != key(2) && key(1) != text_part("hi", &[]).key);
    assert_eq!(Reference::parse(&key(1)), Some(Reference { session: None, seq: 5, attempt: 0 }));
}

#[test]
fn keys_and_references_identify_their_message() {
    let part = text_part("hi", &[]);
    assert_eq!(part.key, "abcdef012345_5_0_0");
    assert_eq!(Reference::parse(&part.key), Some(Reference { session: None, seq: 5, attempt: 0 }));
    assert_eq!(Reference::parse(&part.reference()).and_then(|one| one.session), Some(SESSION));
    assert_eq!(["", "a_1_2_3", "x.abcdef012345_5_0_0"].map(Reference::parse), [None; 3]);
}

#[test]
fn only_a_template_is_sent_after_the_reply_window() {
    let account = Fixture::new("whatsapp", &[("template_name", "follow_up")]).account;
    let Some(Command::Send { from, device, cid, text, .. }) = template_message(&account, SESSION, 0) else {
        panic!("no template")
    };
    let lookalike = reply(&text);
    let template = EventBody::Message { from, device, n: 0, cid, text, reply_to: None, attachments: Vec::new() };
    let step = |body| next_step(&account, &work(0, 0, vec![body]), 2 * DAY_MS);
    assert!(matches!(step(template), Step::Send { piece: Piece::Template, .. }));
    assert!(matches!(step(lookalike), Step::Fail(FailureReason::WindowClosed, _)));
}

#[test]
fn a_text_with_one_file_is_one_whatsapp_message() {
    let file = attachment("image/png");
    let mut body = reply("A map");
    if let EventBody::Message { attachments, .. } = &mut body {
        attachments.push(file.clone());
    }
    let whole = |piece| Step::Send { piece, completes: 1, numbered: Vec::new() };
    let captioned = Piece::Captioned { text: "A map".into(), file: file.clone() };
    assert_eq!(step("whatsapp", &work(0, 0, vec![body.clone()]), 0), whole(captioned));
    let (mut alone, quoted) = (Piece::File(file.clone()), Event { seq: 1, ts_ms: 0, body: reply("Where?") });
    assert_eq!(add_quote(&Fixture::new("whatsapp", &[]).account, &mut alone, &quoted), None);
    assert_eq!(alone, Piece::Captioned { text: "> Where?".into(), file: file.clone() });
    // An earlier release has sent the text already.
    assert_eq!(step("whatsapp", &work(1, 1, vec![body.clone()]), 0), whole(Piece::File(file)));
    assert_eq!(step("wechat", &work(0, 0, vec![body]), 0), text_step("A map", 0));
}

#[test]
fn a_quote_starts_its_reply_or_is_sent_before_it() {
    let quoted = Event { seq: 1, ts_ms: 0, body: reply("Red\nmug") };
    let text = |text: &str| Piece::Text { text: text.into(), choices: Vec::new() };
    let quote = |platform: &str, mut piece: Piece| {
        let line = add_quote(&Fixture::new(platform, &[]).account, &mut piece, &quoted);
        (line, piece)
    };
    assert_eq!(quote("whatsapp", text("Yes")), (None, text("> Red mug\n\nYes")));
    assert_eq!(quote("whatsapp", Piece::Template), (None, Piece::Template));
    for (platform, piece) in [
        ("telegram", text(&"a".repeat(4_096))),
        ("telegram", Piece::File(attachment("image/png"))),
        ("whatsapp", Piece::File(attachment("audio/ogg"))),
        ("whatsapp", Piece::Captioned { text: "a".repeat(1_024), file: attachment("image/png") }),
    ] {
        assert_eq!(quote(platform, piece.clone()), (Some("> Red mug".to_owned()), piece));
    }
    let specs = crate::platforms::ALL.map(|platform| platform.spec());
    assert!(specs.iter().all(|spec| !spec.quotes_replies || spec.quota.is_none()));
}

#[test]
fn a_rating_is_requested_only_if_it_is_wanted_and_allowed() {
    let closed = |inbound_ms, quota_used| {
        let body = EventBody::Closed { by: Party::System, conversation: 1, reason: "private".into() };
        let mut work = work(quota_used, 0, Vec::new());
        let queued = QueuedSend { seq: 1, attempt: 0, parts_sent: 0, since_ms: 9 };
        work.messages.push((queued, Some(Arc::new(Event { seq: 1, ts_ms: 9, body }))));
        work.link.inbound_ms = inbound_ms;
        work
    };
    let mut account = Fixture::new("wechat", &[]).account;
    assert!(rating::must_skip(Some(&account), &closed(5, 0), 9) && rating::must_skip(None, &closed(5, 0), 9));
    assert!(!rating::must_skip(None, &work(0, 0, vec![reply("hi")]), 9));
    account.settings.rating_text = "How was it?".into();
    let mut erased = closed(5, 0);
    let body = EventBody::Closed { by: Party::System, conversation: 1, reason: rating::ERASURE_REASON.into() };
    erased.messages[0].1 = Some(Arc::new(Event { seq: 1, ts_ms: 9, body }));
    assert!(rating::must_skip(Some(&account), &erased, 9));
    for (inbound_ms, quota_used, now_ms) in [(0, 0, 9), (10, 0, 10), (5, 5, 9), (5, 0, 3 * DAY_MS)] {
        assert!(rating::must_skip(Some(&account), &closed(inbound_ms, quota_used), now_ms));
    }
    for platform in crate::platforms::ALL {
        account.platform = platform;
        assert!(!rating::must_skip(Some(&account), &closed(5, 4), 9));
        let Step::Send { piece: Piece::Text { text, choices }, completes: 1, numbered } =
            next_step(&account, &closed(5, 4), 9)
        else {
            panic!("{} sends no request", platform.spec().name)
        };
        assert!(text.starts_with("How was it?") && (choices == numbered) != text.ends_with("5. ★★★★★"), "{text}");
        assert_eq!(numbered, proto::model::channel::RATING_CHOICES);
    }
}

#[test]
fn a_prompt_with_the_most_and_longest_choices_is_one_message_everywhere() {
    use proto::client::limits::{CHOICE_BYTES_MAX, CHOICES_MAX};
    for platform in crate::platforms::ALL.map(|platform| platform.spec().name) {
        for length in [8, CHOICE_BYTES_MAX] {
            let choices: Vec<String> = (0..CHOICES_MAX).map(|number| number.to_string().repeat(length)).collect();
            let (act, from) = (Act::Ask { text: "Which one?".into(), choices: choices.clone() }, Party::System);
            // Only one message of the quota is left.
            let ask = work(4, 0, vec![EventBody::Act { from, device: "d".into(), n: 0, cid: "c".into(), act }]);
            let Step::Send { piece: Piece::Text { choices: buttons, .. }, completes: 1, numbered } =
                step(platform, &ask, 0)
            else {
                panic!("{platform} needs several messages")
            };
            assert_eq!([buttons, numbered].concat(), choices, "{platform}");
        }
    }
}

#[test]
fn rules_leave_the_last_two_wechat_messages_to_agents() {
    let account = Fixture::new("wechat", &[]).account;
    let quota = account.platform.spec().quota.unwrap();
    let is_sent = |device: &str, left: u32| {
        let body = EventBody::Message {
            from: Party::System,
            device: device.into(),
            n: 0,
            cid: "c".into(),
            text: "Hello".into(),
            reply_to: None,
            attachments: Vec::new(),
        };
        crate::gate::check_automatic(Some(&account), &work(quota - left, 0, vec![body]), 0, 0).is_none()
    };
    assert_eq!([is_sent("rule:1", 3), is_sent("rule:1", 2), is_sent("rest", 1)], [true, false, true]);
}
