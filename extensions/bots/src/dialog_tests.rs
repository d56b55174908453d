//! Table-driven tests of dialogs. The state comes from events, as on a node.

use crate::pipeline_tests::{Shop, UNKNOWN};
use crate::{CustomText, Dialog, LlmOutcome, Message, Question, Response, TextName};
use proto::ids::{AttachmentId, BotId, SessionId};
use proto::log::command::{Event, EventBody, Party};
use proto::model::action::{Act, Whose};
use proto::model::attachment::{Attachment, UrlSecret};
use proto::model::bot::{BotRecord, Step};
use proto::model::dialog::{BotTurn, ChoiceTarget, DialogRecord, DialogStep};
use serde_json::json;

const BIKE: &str = "Where can I park my bike?";
const DOG: &str = "Can I bring a dog?";

/// Only a stored phrasing matches, so the dialogs do not depend on the ranking.
fn shop() -> Shop {
    let entries = [
        ("Parking", json!({ "questions": [BIKE, "My bike\nneeds a space"], "answer": "In the yard." })),
        ("Dogs", json!({ "questions": [DOG, "Dogs is it allowed?"], "answer": "On a leash." })),
        ("停车", json!({ "questions": ["自行车停哪里", "取消车位"], "answer": "停在院子里。" })),
    ];
    Shop { threshold: 1.0, ..Shop::with(&entries) }
}

pub(crate) struct Chat<'a> {
    shop: &'a Shop,
    events: Vec<Event>,
}

impl<'a> Chat<'a> {
    pub(crate) fn new(shop: &'a Shop) -> Chat<'a> {
        Chat { shop, events: Vec::new() }
    }

    fn append(&mut self, body: EventBody) -> u64 {
        let seq = self.events.len() as u64 + 1;
        self.events.push(Event { seq, ts_ms: seq, body });
        seq
    }

    /// Sends lines together. They are separated by `|`.
    pub(crate) fn say(&mut self, lines: &str) -> Response {
        let messages = lines.split('|').map(|line| self.send(line, Vec::new())).collect();
        self.answer(messages)
    }

    fn send(&mut self, line: &str, attachments: Vec<Attachment>) -> Message {
        let (from, device, cid, text) = (Party::Visitor, "".into(), "".into(), line.to_owned().into());
        let body = EventBody::Message { from, device, n: 0, cid, text, reply_to: None, attachments };
        Message::new(self.append(body), line)
    }

    /// Runs the bot again for the lines that its last response did not cover.
    pub(crate) fn answer_rest(&mut self) -> Response {
        let answered = Dialog::from_events(&self.events).last_turn.unwrap().record.question_seq;
        let message = |event: &Event| match &event.body {
            EventBody::Message { text, .. } if event.seq > answered => Some(Message::new(event.seq, text)),
            _ => None,
        };
        self.answer(self.events.iter().filter_map(message).collect())
    }

    fn answer(&mut self, messages: Vec<Message>) -> Response {
        let dialog = Dialog::from_events(&self.events);
        let response = self.shop.respond(&Question { messages, dialog, browser_language: "de-at".into() });
        let Response { answer, dialog, .. } = response.clone();
        if !answer.text.is_empty() {
            let (bot, act) = (BotId(1), Act::Ask { text: answer.text, choices: answer.choices });
            self.append(EventBody::Act { from: Party::Bot(bot), device: "".into(), n: 0, cid: "".into(), act });
            for act in answer.acts {
                self.append(EventBody::Act { from: Party::Bot(bot), device: "".into(), n: 0, cid: "".into(), act });
            }
            self.append(EventBody::BotTurn(Box::new(BotTurn { bot, name: "".into(), record: answer.record, dialog })));
        }
        response
    }
}

/// Each row has the visitor's lines, and the start of the bot's response. Returns the last response.
pub(crate) fn play(shop: &Shop, rows: &[(&str, &str)]) -> Response {
    let mut chat = Chat::new(shop);
    let mut last = Response::default();
    for (lines, expected) in rows {
        last = chat.say(lines);
        let text = &last.answer.text;
        assert!(text.starts_with(expected) && text.is_empty() == expected.is_empty(), "{lines}: {last:?}");
    }
    last
}

/// The texts after a miss depend on whether an entry is close, so this makes them the same.
fn with_miss_text(shop: Shop) -> Shop {
    let text = |name| CustomText { language: "en".into(), name, text: "Miss".into() };
    Shop { texts: vec![text(TextName::Suggestions), text(TextName::Rephrase)], ..shop }
}

#[test]
fn acknowledgments_get_one_short_reply_and_are_no_miss() {
    let shop = shop();
    for rows in [
        [("/start", "Hi!"), (BIKE, "In the yard."), ("ok", "OK."), ("bye", "")],
        [("在吗", "您好"), ("自行车停哪里", "停在院子里"), ("ok", "好的"), ("谢谢", "")],
    ] {
        let last = play(&shop, &rows);
        assert_eq!((last.answer.record.step, last.answer.record.handoff, last.can_wait), (None, None, false));
    }
}

#[test]
fn split_questions_are_answered() {
    let shop = with_miss_text(shop());
    let last = play(&shop, &[("Hi, I have a question|I came by bike|Where can I park my bike?", "In the yard.")]);
    assert_eq!(last.answer.record.question_seq, 3);
    assert!(play(&shop, &[("My bike", "Miss")]).can_wait);
    play(&shop, &[("My bike", "Miss"), ("needs a space", "In the yard.")]);
}

#[test]
fn only_a_repeated_greeting_waits_for_the_question() {
    let shop = shop();
    assert!(!play(&shop, &[("在吗", "您好")]).can_wait);
    assert!(play(&shop, &[("在吗", "您好"), ("你好", "您好")]).can_wait);
}

#[test]
fn entry_is_not_repeated() {
    let last = play(&shop(), &[(BIKE, "In the yard."), (BIKE, "Sorry that"), (BIKE, "Sorry, I can't answer")]);
    assert!(last.answer.record.handoff.is_some());
}

#[test]
fn choices_are_picked_by_label_number_or_ordinal() {
    let shop = Shop { menu: vec!["Gone".into(), "Parking".into(), "Dogs".into()], ..shop() };
    assert_eq!(play(&shop, &[("hi", "Hi!")]).answer.choices, [BIKE, DOG]);
    for line in ["2", "the second one", "第二个", DOG] {
        assert_eq!(play(&shop, &[("hi", "Hi!"), (line, "On a leash.")]).dialog.step, DialogStep::Chosen);
    }
}

#[test]
fn menu_prefers_entries_in_the_visitors_language() {
    let mut shop = Shop { menu: vec!["停车".into(), "Dogs".into()], ..shop() };
    assert_eq!(play(&shop, &[("hi", "Hi!")]).answer.choices, [DOG]);
    assert_eq!(play(&shop, &[("在吗", "您好")]).answer.choices, ["自行车停哪里"]);
    shop.menu.remove(0);
    assert_eq!(play(&shop, &[("在吗", "您好")]).answer.choices, [DOG]);
}

#[test]
fn yes_picks_the_only_suggestion() {
    let (shop, mut suggested) = (shop(), Response::default());
    suggested.answer.record.step = Some(Step::Suggestions);
    suggested.answer.record.entries = vec!["Dogs".into()];
    for line in ["yes", "是的"] {
        let mut chat = Chat { shop: &shop, events: Vec::new() };
        let (bot, act) = (BotId(1), Act::Ask { text: "This?".into(), choices: vec!["Dogs".into(), "Person".into()] });
        chat.append(EventBody::Act { from: Party::Bot(bot), device: "".into(), n: 0, cid: "".into(), act });
        // This is how format version 4 stored suggestions.
        chat.append(EventBody::BotRecord { bot, name: "".into(), record: Box::new(suggested.answer.record.clone()) });
        assert_eq!(chat.say(line).answer.text, "On a leash.");
    }
}

#[test]
fn long_phrasing_is_shortened_for_its_button() {
    let entry = json!({ "questions": ["很长的问题".repeat(20)], "answer": "Long." });
    let shop = Shop { menu: vec!["Long".into()], ..Shop::with(&[("Long", entry)]) };
    let label = play(&shop, &[("hi", "Hi!")]).answer.choices.remove(0);
    assert!(label.len() <= 200 && label.ends_with('…'));
    play(&shop, &[("hi", "Hi!"), (label.as_str(), "Long.")]);
}

#[test]
fn texts_follow_the_visitors_language() {
    let text = |language: &str, text: &str| CustomText {
        language: language.into(),
        name: TextName::Greeting,
        text: text.into(),
    };
    let shop = Shop { texts: vec![text("de", "Guten Tag"), text("ja", "ようこそ")], ..shop() };
    play(
        &shop,
        &[("Hallo", "Guten Tag"), ("こんにちは", "ようこそ"), ("你好", "您好"), ("？", "您好"), ("ok", "好的")],
    );
}

#[test]
fn order_number_keeps_the_language() {
    let mut dialog = Dialog::default();
    for (line, language) in [("我的订单呢", Some("zh")), ("PM-2026 10241855", Some("zh")), ("where is it", None)] {
        dialog.note_language(line);
        assert_eq!(dialog.language, language, "{line}");
    }
}

#[test]
fn closed_site_offers_a_message_or_more_questions() {
    let shop = Shop { is_closed: true, ..with_miss_text(shop()) };
    let kept = [(UNKNOWN, "Miss"), (UNKNOWN, "Our team can"), ("2", "Hi!"), (BIKE, "In the yard.")];
    assert_eq!(play(&shop, &kept).answer.record.handoff, None);
    assert!(play(&shop, &[("转人工", "这需要人工"), ("留言", "现在是非工作时间")]).answer.record.handoff.is_some());
    let typed = [("转人工", "这需要人工"), ("我的包裹丢了", "现在是非工作时间")];
    assert!(play(&shop, &typed).answer.record.handoff.is_some());
}

#[test]
fn request_for_a_person_at_a_closed_site_stays_open_and_an_email_is_handed_off() {
    let mut shop = Shop { is_closed: true, ..shop() };
    assert_eq!(play(&shop, &[("转人工", "这需要人工")]).dialog.missed_seq, Some(1));
    shop.is_email = true;
    assert!(play(&shop, &[("转人工", "现在是非工作时间")]).answer.record.handoff.is_some());
}

#[test]
fn request_for_a_person_outlasts_answers_unless_it_is_withdrawn() {
    let shop = Shop { is_closed: true, ..with_miss_text(shop()) };
    let request = ("agent please", "Our team can");
    let answers = [(BIKE, "In the yard."), (DOG, "On a leash.")];
    let missed_after = |start: &[(&str, &str)]| play(&shop, &[start, &answers[..]].concat()).dialog.missed_seq;
    assert_eq!(missed_after(&[request]), Some(1));
    assert_eq!(missed_after(&[request, ("hello", "Hi!")]), Some(1));
    assert_eq!(missed_after(&[request, ("2", "Hi!")]), None);
    assert_eq!(missed_after(&[(UNKNOWN, "Miss"), (UNKNOWN, "Our team can")]), None);
}

#[test]
fn email_with_a_document_or_photo_is_handed_off() {
    for (is_email, pixels, is_handed_off) in [(true, 0, true), (true, 800, true), (true, 120, false), (false, 0, false)]
    {
        let shop = Shop { is_email, ..shop() };
        let file = Attachment {
            id: AttachmentId(1),
            name: "file".into(),
            media: String::new(),
            bytes: 1,
            width: pixels,
            height: pixels,
            thumbnail: 0,
            secret: UrlSecret([0; 16]),
        };
        let mut chat = Chat::new(&shop);
        let message = chat.send(BIKE, vec![file]);
        let answer = chat.answer(vec![message]).answer;
        assert_eq!(answer.record.handoff.is_some(), is_handed_off, "{answer:?}");
        assert_eq!(answer.text.is_empty(), is_handed_off, "{answer:?}");
    }
}

#[test]
fn clauses_and_the_last_entry_are_used() {
    let shop = shop();
    play(&shop, &[("where can I park my bike and can I bring a dog", "In the yard.\n\nOn a leash.")]);
    play(&shop, &[(DOG, "On a leash."), ("is it allowed?", "On a leash.")]);
}

#[test]
fn negated_request_gets_no_entry() {
    let shop = Shop { threshold: 0.0, ..shop() };
    assert_ne!(Chat { shop: &shop, events: Vec::new() }.say("我不想取消车位").answer.text, "停在院子里。");
}

#[test]
fn feedback_confirms_once_and_reviews_the_question() {
    let shop = Shop { feedback: true, ..shop() };
    let mut rows = vec![(BIKE, "In the yard."), ("That helped", "You're welcome")];
    assert_eq!(play(&shop, &rows).dialog.step, DialogStep::Helped { is_first: true });
    rows.extend([(DOG, "On a leash."), ("1", "You're welcome")]);
    assert_eq!(play(&shop, &rows).dialog.step, DialogStep::Helped { is_first: false });

    let last = play(&shop, &[(BIKE, "In the yard."), ("That didn't help", "Sorry that")]);
    assert_eq!((last.dialog.step, last.dialog.missed_seq), (DialogStep::NotHelped, Some(1)));
    assert_eq!(last.dialog.choices.last(), Some(&ChoiceTarget::Person));
    assert!(!last.answer.choices.contains(&BIKE.to_owned()));
    for (line, reply) in [("no", "Sorry that"), ("agent please", "I'll pass")] {
        assert_eq!(play(&shop, &[(BIKE, "In the yard."), (line, reply)]).dialog.missed_seq, Some(1));
    }
}

#[test]
fn chinese_dialogs_follow_the_same_rules() {
    let (bike, dog) = (("自行车停哪里", "停在院子里。"), ("可以带狗吗", "请牵好。"));
    let entries = [
        ("停车", json!({ "questions": [bike.0, "我的车\n需要车位"], "answer": bike.1 })),
        ("宠物", json!({ "questions": [dog.0, "宠物 它可以进店吗"], "answer": dog.1 })),
    ];
    let text = |name| CustomText { language: "zh".into(), name, text: "未找到".into() };
    let texts = vec![text(TextName::Suggestions), text(TextName::Rephrase)];
    let shop = Shop { threshold: 1.0, feedback: true, texts, ..Shop::with(&entries) };
    play(&shop, &[("你好|我骑车来的|自行车停哪里", bike.1)]);
    play(&shop, &[("我的车", "未找到"), ("需要车位", bike.1)]);
    play(&shop, &[bike, (bike.0, "抱歉没能帮到您"), (bike.0, "抱歉，这个问题")]);
    play(&shop, &[("自行车停哪里，可以带狗吗", "停在院子里。\n\n请牵好。")]);
    play(&shop, &[dog, ("它可以进店吗", dog.1)]);
    assert_eq!(play(&shop, &[bike, ("有帮助", "不客气")]).dialog.step, DialogStep::Helped { is_first: true });
    for (line, reply) in [("没有帮助", "抱歉没能帮到您"), ("联系客服", "正在为您转接")] {
        assert_eq!(play(&shop, &[bike, (line, reply)]).dialog.missed_seq, Some(1));
    }
}

#[test]
fn sites_own_entry_replaces_the_built_in_reply() {
    let shop = Shop::with(&[("Welcome", json!({ "questions": ["hello"], "answer": "Welcome!" }))]);
    play(&shop, &[("hello", "Welcome!"), ("hello", "Welcome!")]);
}

#[test]
fn llm_gets_a_yes_only_after_its_question() {
    let shop = shop();
    for (asked, calls_llm) in [("Is it a road bike?", true), ("Use the rack.", false)] {
        let mut chat = Chat { shop: &shop, events: Vec::new() };
        let mut record = Response::default().answer.record;
        record.step = Some(Step::Llm);
        let (bot, act) = (BotId(1), Act::Ask { text: asked.into(), choices: Vec::new() });
        chat.append(EventBody::Act { from: Party::Bot(bot), device: "".into(), n: 0, cid: "".into(), act });
        chat.append(EventBody::BotRecord { bot, name: "".into(), record: Box::new(record) });
        *shop.llm.lock().unwrap() = Some(LlmOutcome::Outage);
        assert_eq!(chat.say("yes").answer.record.steps.contains(&Step::Llm), calls_llm);
    }
}

#[test]
fn edited_or_recalled_value_cannot_be_confirmed() {
    let shop = crate::flow_tests::shop("POST");
    for is_edit in [true, false] {
        let mut chat = Chat { shop: &shop, events: Vec::new() };
        chat.say("Find my parcel");
        let seq = chat.say("1234").answer.record.question_seq;
        assert_eq!(chat.say("Large").dialog.step, DialogStep::Confirm);
        let act = if is_edit { Act::Edit { seq, text: "1235".into() } } else { Act::Recall { seq } };
        chat.append(EventBody::Act { from: Party::Visitor, device: "".into(), n: 0, cid: "".into(), act });
        assert!(chat.say("Confirm").answer.text.ends_with("Which number?"));
        assert_eq!(chat.say("1235").answer.text, "Which size?");
    }
    assert!(shop.calls.lock().unwrap().is_empty());
}

#[test]
fn request_that_may_have_run_is_not_called_unchanged() {
    let shop = crate::flow_tests::shop("POST");
    for (lines, expected) in [("Confirm|agent please", "I'll pass"), ("cancel", "I'll pass"), ("Confirm", "1234 is")] {
        let mut chat = Chat::new(&shop);
        chat.say("Find parcel 1234");
        chat.say("Large");
        let act = Act::Note { text: "It may have run.".into(), mentions: Vec::new() };
        let cid = crate::ACTION_NOTE_PREFIX.into();
        chat.append(EventBody::Act { from: Party::Bot(BotId(1)), device: "".into(), n: 0, cid, act });
        let text = chat.say(lines).answer.text;
        assert!(text.starts_with(expected), "{lines}: {text}");
    }
}

#[test]
fn flow_continues_with_its_values_after_the_visitor_signs_in() {
    let shop = crate::flow_tests::shop("GET");
    let mut chat = Chat { shop: &shop, events: Vec::new() };
    let value = Act::Attribute { whose: Whose::Conversation, name: "number".into(), value: Some("1234".into()) };
    for act in [Act::Merge { session: SessionId(1), upto: 4 }, value] {
        chat.append(EventBody::Act { from: Party::System, device: "".into(), n: 0, cid: "".into(), act });
    }
    let record = BotRecord { question_seq: 2, entries: vec!["Parcel".into()], ..BotRecord::default() };
    let dialog = DialogRecord { step: DialogStep::SignedIn, ..DialogRecord::default() };
    let seq = chat.append(EventBody::BotTurn(Box::new(BotTurn { bot: BotId(1), name: "".into(), record, dialog })));
    let dialog = Dialog::from_events(&chat.events);
    let answer = shop.respond(&Question { messages: Vec::new(), dialog, browser_language: String::new() }).answer;
    assert_eq!((answer.text.as_str(), answer.record.question_seq), ("Which size?", seq));
}
