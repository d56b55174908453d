//! Tests the contents of emails, including names and texts that try to inject headers or markup.

use super::*;
use cluster::meta::{MetaState, SettingRow};
use mail_parser::MessageParser;
use node_services::transcript::DisplayNames;
use node_sockets::site::site_clock::SiteClock;
use proto::ids::AgentId;
use proto::log::command::SecretBytes;
use proto::model::email::{EmailLanguage, EmailStage};

const SESSION: SessionId = SessionId(0xabc);

/// Names and texts that try to change the email.
const CORPUS: [&str; 16] = [
    "Ada\r\nBcc: victim@example.com",
    "Ada\nSubject: other",
    "Ada\r\n\r\n<script>alert(1)</script>",
    "Ada\rX-Injected: 1",
    "\u{0}\u{7}Ada",
    "\"Ada\" <mallory@example.com>",
    "Ada\", <mallory@example.com>, \"",
    "=?utf-8?q?Ada=0D=0ABcc:_victim@example.com?=",
    "=?utf-8?b?QWRhDQpCY2M6IHZpY3RpbUBleGFtcGxlLmNvbQ==?=",
    "\u{202e}moc.elpmaxe@yrollam\u{202c}",
    "\u{2066}مرحبا\u{2069} שלום",
    "你好，世界 🙂",
    "\u{85}\u{2028}\u{2029}Bcc: victim@example.com",
    ".\r\nQUIT\r\n",
    "--boundary\r\nContent-Type: text/html",
    "a@b, c@d; e",
];

fn from() -> Address {
    "chat@everdesk.example".parse().unwrap()
}

fn rules() -> EmailRules {
    EmailRules {
        on: true,
        forms_to: "desk@shop.example".into(),
        base_url: "https://chat.shop.example/".into(),
        ..EmailRules::default()
    }
}

fn email(kind: EmailKind) -> Email {
    Email {
        site: SiteId(7),
        session: SESSION,
        kind,
        number: 3,
        first: 1,
        upto: 9,
        to: String::new(),
        due_ms: 0,
        since_ms: 0,
        tries: 0,
        reason: String::new(),
        stage: EmailStage::Sealed,
    }
}

fn message_event(seq: u64, from: Party, text: &str) -> Event {
    let (device, cid) = ("".into(), "".into());
    let body =
        EventBody::Message { from, device, n: 0, cid, text: text.into(), reply_to: None, attachments: Vec::new() };
    Event { seq, ts_ms: 1_795_420_800_000 + seq, body }
}

fn facts(events: Vec<Event>) -> EmailContext {
    let attribute = |name: &str, value: &str| (Whose::Visitor, name.to_owned(), value.to_owned());
    EmailContext {
        events,
        cut: false,
        read: 0,
        attributes: vec![attribute("email", "ada@example.com"), attribute("name", "Ada")],
        facts: Vec::new(),
        key: Some(EmailKey::Legacy(SecretBytes(vec![7; 16]))),
        ids: OutgoingIds::default(),
        now_ms: 1_795_420_800_000,
        chat: ChatPage::default(),
        sealed: None,
    }
}

fn composed(kind: EmailKind, site_name: &str, rules: &EmailRules, facts: &EmailContext) -> Vec<u8> {
    let clock = SiteClock::in_zone("Asia/Shanghai");
    let replies_to: Option<Address> = "reply@shop.example".parse().ok();
    let names = DisplayNames { site: None, agents: [(AgentId(5), "Fern".to_owned())].into() };
    let site =
        Site { id: SiteId(7), name: site_name, rules, clock: &clock, names: &names, replies_to: replies_to.as_ref() };
    write(&from(), &site, &email(kind), facts).expect("the email is needed").expect("it is valid").formatted()
}

/// Names of the headers of the whole email, in order.
fn headers(bytes: &[u8]) -> Vec<String> {
    let parsed = MessageParser::default().parse(bytes).unwrap();
    parsed.headers().iter().map(|header| header.name().to_owned()).collect()
}

const AGENT: Party = Party::Agent(AgentId(4));

#[test]
fn hostile_names_and_texts_do_not_change_the_headers() {
    for kind in [EmailKind::Missed, EmailKind::Form, EmailKind::Transcript] {
        let plain = vec![message_event(1, Party::Visitor, "hello"), message_event(2, AGENT, "good day")];
        let usual = headers(&composed(kind, "shop", &rules(), &facts(plain)));
        assert!(usual.iter().any(|name| name.eq_ignore_ascii_case("message-id")), "{usual:?}");
        for hostile in CORPUS {
            let events = vec![message_event(1, Party::Visitor, hostile), message_event(2, AGENT, hostile)];
            let mut context = facts(events);
            context.attributes[1].2 = hostile.to_owned();
            context.attributes.push((Whose::Conversation, hostile.to_owned(), hostile.to_owned()));
            let bytes = composed(kind, hostile, &EmailRules { sender: hostile.into(), ..rules() }, &context);
            assert_eq!(headers(&bytes), usual, "{hostile:?}");
            let parsed = MessageParser::default().parse(&bytes).unwrap();
            let to: Vec<&str> = parsed.to().unwrap().iter().filter_map(|to| to.address()).collect();
            let expected = if kind == EmailKind::Form { "desk@shop.example" } else { "ada@example.com" };
            assert_eq!(to, [expected], "{hostile:?}");
            let from: Vec<&str> = parsed.from().unwrap().iter().filter_map(|from| from.address()).collect();
            assert_eq!(from, ["chat@everdesk.example"], "{hostile:?}");
            let subject = parsed.subject().unwrap();
            assert!(!subject.chars().any(|c| c.is_control() || matches!(c, '\u{61c}' | '\u{200e}' | '\u{200f}' | '\u{202a}'..='\u{202e}' | '\u{2066}'..='\u{2069}')), "{subject:?}");
            assert!(!bytes.split(|byte| *byte == b'\n').any(|line| line.len() > 998), "a line is too long");
            let html = parsed.body_html(0).unwrap();
            assert!(!html.contains("<script"), "{html}");
        }
    }
}

#[test]
fn only_emails_about_events_after_a_restore_get_new_message_ids() {
    let mut restored = MetaState::default();
    restored.settings.insert("restore.timed_ids_since_ms".into(), SettingRow { value: "100".into() });
    for (ts_ms, suffix) in [(99, ""), (100, "-100"), (200, "-200")] {
        let events = vec![Event { ts_ms, ..message_event(2, AGENT, "good day") }];
        let context = EmailContext { ids: restored.outgoing_ids(), ..facts(events) };
        let id = context.message_id(SiteId(7), &email(EmailKind::Missed), "missed");
        assert_eq!(id, format!("site7.{SESSION}.1.3{suffix}.missed"));
    }
}

#[test]
fn long_names_and_texts_stay_within_smtp_limits() {
    let long = "好".repeat(50_000);
    let context = facts(vec![message_event(1, Party::Visitor, &long), message_event(2, AGENT, &"x".repeat(150_000))]);
    for kind in [EmailKind::Missed, EmailKind::Form, EmailKind::Transcript] {
        let bytes = composed(kind, &"n".repeat(5_000), &rules(), &context);
        assert!(!bytes.split(|byte| *byte == b'\n').any(|line| line.len() > 998), "a line is too long");
        assert!(bytes.len() < 2 << 20, "{}", bytes.len());
        assert!(MessageParser::default().parse(&bytes).unwrap().subject().unwrap().chars().count() <= 120);
    }
}

#[test]
fn missed_email_has_unread_messages_and_an_unsubscribe_link() {
    let events = vec![
        message_event(1, AGENT, "read already"),
        message_event(2, Party::Visitor, "my own"),
        message_event(3, AGENT, "a < b\n你好"),
        message_event(4, AGENT, ""),
    ];
    let mut context = facts(events);
    context.read = 1;
    context.facts.push(("language".into(), "zh-CN".into()));
    let bytes = composed(EmailKind::Missed, "shop", &rules(), &context);
    let parsed = MessageParser::default().parse(&bytes).unwrap();
    let (text, html) = (parsed.body_text(0).unwrap(), parsed.body_html(0).unwrap());
    assert!(text.contains("a < b\r\n你好") || text.contains("a < b\n你好"), "{text}");
    assert!(!text.contains("read already"), "{text}");
    assert!(html.contains("a &lt; b") && html.contains("lang=\"zh\""), "{html}");
    assert_eq!(parsed.subject(), Some("您有新消息： shop"));
    let url = format!("https://chat.shop.example/v1/unsubscribe/{SESSION}?key={}", "07".repeat(16));
    assert!(text.contains(&url), "{text}");
    let raw = String::from_utf8_lossy(&bytes);
    assert!(raw.contains(&format!("List-Unsubscribe: <{url}>\r\n")), "{raw}");
    assert!(raw.contains("List-Unsubscribe-Post: List-Unsubscribe=One-Click\r\n"));
    assert!(raw.contains("Auto-Submitted: auto-generated\r\n"));
    assert_eq!(parsed.message_id(), Some(format!("site7.{SESSION}.1.3.missed@everdesk.example").as_str()));
    let answer = parsed.reply_to().and_then(|to| to.first()?.address()).unwrap();
    let signed = reply_address::Signed::parse(answer).unwrap();
    assert!(answer.starts_with("reply+") && answer.ends_with("@shop.example") && signed.session == SESSION, "{answer}");
    assert!(text.contains("直接回复此邮件") && html.contains("直接回复此邮件"), "{text}");
    // One-click unsubscribing is not offered for an http URL.
    let plain = EmailRules { base_url: "http://chat.shop.example/".into(), ..rules() };
    let bytes = composed(EmailKind::Missed, "shop", &plain, &context);
    let raw = String::from_utf8_lossy(&bytes);
    assert!(raw.contains("List-Unsubscribe: <http://") && !raw.contains("List-Unsubscribe-Post"), "{raw}");
    // The visitor has read everything, so no email is needed.
    context.read = 4;
    let (rules, name) = (rules(), "shop");
    let clock = SiteClock::default();
    let site =
        Site { id: SiteId(7), name, rules: &rules, clock: &clock, names: &DisplayNames::default(), replies_to: None };
    assert!(write(&from(), &site, &email(EmailKind::Missed), &context).is_none());
}

/// The plain text and the HTML of an email about missed replies.
fn missed_bodies(context: &EmailContext) -> (String, String) {
    let bytes = composed(EmailKind::Missed, "shop", &rules(), context);
    let parsed = MessageParser::default().parse(&bytes).unwrap();
    (parsed.body_text(0).unwrap().replace('\r', ""), parsed.body_html(0).unwrap().into_owned())
}

#[test]
fn missed_email_has_an_api_keys_reply_but_no_rules_text() {
    let by_system = |seq: u64, name: &str, text: &str| {
        let mut event = message_event(seq, Party::System, text);
        if let EventBody::Message { device, .. } = &mut event.body {
            *device = name.into();
        }
        event
    };
    let (text, _) = missed_bodies(&facts(vec![by_system(1, "rule:1", "Thanks"), by_system(2, "rest:0a", "Shipped")]));
    assert!(text.contains("Shipped") && !text.contains("Thanks"), "{text}");
}

#[test]
fn missed_email_quotes_the_question_only_to_the_chats_own_address() {
    let mut context = facts(vec![message_event(1, Party::Visitor, "Any tents?"), message_event(3, AGENT, "Yes")]);
    let (text, html) = missed_bodies(&context);
    assert!(text.contains("Your last message:") && text.contains("Any tents?") && html.contains("Any tents?"));
    let request = write_confirmation(&context);
    assert!(!request.contains("tents"), "{request}");

    context.sealed = Some(Sealed { visitor: address("linked@example.com"), at_ms: 0, mailbox: None });
    assert!(!missed_bodies(&context).0.contains("Any tents?"));

    context.sealed = None;
    let closed = EventBody::Closed { by: AGENT, conversation: 1, reason: "".into() };
    context.events.insert(1, Event { seq: 2, ts_ms: 5, body: closed });
    assert!(!missed_bodies(&context).0.contains("Any tents?"), "it belongs to an earlier conversation");
}

fn write_confirmation(context: &EmailContext) -> String {
    let bytes = composed(EmailKind::Confirmation, "shop", &rules(), context);
    let parsed = MessageParser::default().parse(&bytes).unwrap();
    format!("{}{}", parsed.body_text(0).unwrap(), parsed.body_html(0).unwrap())
}

#[test]
fn missed_email_links_to_the_chat_and_its_html_shows_no_url() {
    let url = "https://shop.example/cart";
    let chat = ChatPage { url: Some(url.to_owned()), is_encrypted: false };
    let context = EmailContext { chat, ..facts(vec![message_event(1, AGENT, "Yes")]) };
    let (text, html) = missed_bodies(&context);
    assert!(text.contains(&format!("View conversation: {url}\n")), "{text}");
    assert!(html.contains(">View conversation</a>") && !html.contains(">http"), "{html}");
    assert!(!write_confirmation(&context).contains(url));

    let sealed = Some(Sealed { visitor: address("linked@example.com"), at_ms: 0, mailbox: None });
    let (text, html) = missed_bodies(&EmailContext { sealed, ..context });
    assert!(!text.contains(url) && !html.contains(url), "{text}");
}

#[test]
fn form_email_has_visitor_details_and_replies_go_to_the_visitor() {
    let mut context = facts(vec![message_event(1, Party::Visitor, "are you there?")]);
    context.facts.push(("page".into(), "https://shop.example/鞋".into()));
    let rules = EmailRules { language: EmailLanguage::Chinese, ..rules() };
    let bytes = composed(EmailKind::Form, "shop", &rules, &context);
    let parsed = MessageParser::default().parse(&bytes).unwrap();
    let text = parsed.body_text(0).unwrap();
    assert!(text.contains("are you there?") && text.contains("page: https://shop.example/鞋"), "{text}");
    assert!(text.contains("Ada, 2026年11月23日 16:00"), "{text}");
    assert_eq!(parsed.reply_to().and_then(|to| to.first()).and_then(|to| to.address()), Some("ada@example.com"));
    assert_eq!(parsed.subject(), Some("访客留言： Ada"));
}

#[test]
fn form_email_marks_values_that_differ_from_visitor_attributes() {
    let mut context = facts(vec![message_event(1, Party::Visitor, "are you there?")]);
    context.attributes.push((Whose::Conversation, "email".into(), "bob@example.com".into()));
    context.facts.push(("name".into(), "Bob".into()));
    let bytes = composed(EmailKind::Form, "shop", &rules(), &context);
    let parsed = MessageParser::default().parse(&bytes).unwrap();
    let text = parsed.body_text(0).unwrap();
    for line in ["email: ada@example.com", "conversation.email: bob@example.com", "form.name: Bob"] {
        assert!(text.lines().any(|found| found == line), "{line}: {text}");
    }
}

#[test]
fn visitor_transcript_omits_notes_and_shows_agents_as_the_site() {
    let act = proto::model::action::Act::Note { text: "difficult".into(), mentions: Vec::new() };
    let (device, cid) = ("".into(), "".into());
    let note = Event { seq: 2, ts_ms: 5, body: EventBody::Act { from: AGENT, device, n: 0, cid, act } };
    let events = [message_event(1, Party::Visitor, "hello"), note, message_event(3, AGENT, "good day")];
    let rules = EmailRules { sender: "The shop".into(), ..rules() };
    let clock = SiteClock::default();
    let site = Site {
        id: SiteId(7),
        name: "shop",
        rules: &rules,
        clock: &clock,
        names: &DisplayNames::default(),
        replies_to: None,
    };
    let reader = Locale::new(None, None, rules.language);
    let transcript = visitor_transcript(&site, (SESSION, &events), false, (&reader, None));
    let from: Vec<&str> = transcript.lines.iter().map(|line| line.from.as_str()).collect();
    assert_eq!(from, ["Visitor", "The shop"]);
}

#[test]
fn missed_email_uses_display_names_markdown_and_visitor_locale() {
    let mut context =
        facts(vec![message_event(1, Party::Agent(AgentId(5)), "**Tuesday**"), message_event(2, AGENT, "or later")]);
    context.facts.extend([("language".into(), "ja-JP".into()), ("timezone".into(), "Asia/Tokyo".into())]);
    let bytes = composed(EmailKind::Missed, "shop", &rules(), &context);
    let parsed = MessageParser::default().parse(&bytes).unwrap();
    let (text, html) = (parsed.body_text(0).unwrap().replace('\r', ""), parsed.body_html(0).unwrap());
    assert_eq!(parsed.subject(), Some("新着メッセージ： shop"));
    assert!(text.contains("Fern, 2026年11月23日 17:00\nTuesday\n\nshop, 2026年"), "{text}");
    assert!(html.contains("<strong>Tuesday</strong>") && html.contains("lang=\"ja\""), "{html}");
}

#[test]
fn missed_and_transcript_emails_show_an_agents_text_as_typed() {
    for kind in [EmailKind::Missed, EmailKind::Transcript] {
        for typed in channels::testing::TYPED_TEXTS {
            let bytes = composed(kind, "shop", &rules(), &facts(vec![message_event(1, AGENT, typed)]));
            let parsed = MessageParser::default().parse(&bytes).unwrap();
            let (text, html) = (parsed.body_text(0).unwrap().replace('\r', ""), parsed.body_html(0).unwrap());
            assert!(text.contains(&format!("\n{typed}\n")), "{text}");
            // Only a list that starts with 1 becomes markup, and it shows the same number.
            let shown = html.replace("<ol><li>", "<p>1. ").replace("</li></ol><p>", "\n").replace("<br>", "\n");
            assert!(shown.contains(&format!("pre-wrap\"><div dir=\"auto\"><p>{typed}</p>")), "{html}");
        }
    }
}

#[test]
fn only_deliverable_addresses_are_accepted() {
    for good in ["ada@example.com", " a.b+c@mail.example.co.uk ", "x_y-z@1.example"] {
        assert!(address(good).is_some(), "{good}");
    }
    let long = format!("{}@example.com", "a".repeat(250));
    for bad in [
        "",
        "ada",
        "ada@",
        "@example.com",
        "ada@localhost",
        "ada@example.com\r\nBcc: c@d.example",
        "a@b.example,c@d.example",
        "Ada <ada@example.com>",
        "\"a b\"@example.com",
        "ada@exam ple.com",
        "用户@例子.公司",
        "a@b@example.com",
        &long,
    ] {
        assert!(address(bad).is_none(), "{bad:?}");
    }
}

#[test]
fn sealed_email_goes_to_its_recipient_with_a_signed_message_id() {
    let key = EmailKey::Signing(SecretBytes(vec![7; 16]));
    for at_ms in [0, 1_795_420_800_000] {
        let visitor: Address = "bea@example.com".parse().unwrap();
        let tag = reply_address::tag(SESSION, &key, &visitor, at_ms).filter(|_| at_ms > 0);
        let sealed = Sealed { visitor: Some(visitor), at_ms, mailbox: "help@shop.example".parse().ok() };
        let events = vec![message_event(2, AGENT, "good day")];
        let context = EmailContext { key: Some(key.clone()), sealed: Some(sealed), ..facts(events) };
        let bytes = composed(EmailKind::Missed, "shop", &rules(), &context);
        let parsed = MessageParser::default().parse(&bytes).unwrap();
        let id = format!("site7.{SESSION}.1.3.missed{}@", tag.map(|tag| format!("+{tag}")).unwrap_or_default());
        assert!(parsed.message_id().unwrap().starts_with(&id), "{:?}", parsed.message_id());
        assert_eq!(parsed.to().and_then(|to| to.first()?.address()), Some("bea@example.com"));
        assert_eq!(parsed.reply_to().and_then(|to| to.first()?.address()), Some("help@shop.example"));
        assert!(parsed.body_text(0).unwrap().contains("&address="));
    }
}
