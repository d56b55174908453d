//! Table-driven tests of guided flows.

use crate::dialog_tests::{Chat, play};
use crate::pipeline_tests::{Shop, UNKNOWN};
use crate::{LlmOutcome, Origin};
use proto::model::action::Act;
use proto::model::bot::HandoffReason;
use serde_json::{Value, json};

const START: (&str, &str) = ("Find my parcel", "Which number?");
const NUMBER: (&str, &str) = ("it is 1234", "Which size?");
const ORDER: (&str, &str) = ("Look up a purchase", "Which order?");
const DOG: &str = "Can I bring a dog?";
const RESULT: &str = r"1234 is \*sent\*.";
const UNCHANGED: &str = "OK, nothing has been changed.";
const URL: &str = "https://shop.example/u17/1234/Large";

pub(crate) fn shop(method: &str) -> Shop {
    let parcel = json!({
        "questions": [START.0, "Find parcel 1234", "查包裹"],
        "ask": [
            { "attribute": "number", "prompt": "Which number?", "pattern": "[0-9]{4}" },
            { "attribute": "size", "prompt": "Which size?", "choices": ["Small", "Large"] },
        ],
        "call": "parcels",
        "answer": "{{conversation.number}} is {{result.status}}.",
        "buttons": [{ "text": "Gone", "entry": "Deleted" }, { "text": "Pets", "entry": "Dogs" }],
    });
    let dogs = json!({ "questions": ["Can I bring a dog?"], "answer": "On a leash." });
    let url = "https://shop.example/{{identity.user}}/{{conversation.number}}/{{conversation.size}}";
    let action = json!({ "method": method, "url": url, "results": [{ "name": "status", "pointer": "/status" }] });
    let action = Some(serde_json::from_value(action).unwrap());
    Shop { threshold: 1.0, user: Some("u17"), action, ..Shop::with(&[("Parcel", parcel), ("Dogs", dogs)]) }
}

#[test]
fn flow_asks_for_missing_values_and_fills_in_its_answer() {
    let shop = shop("GET");
    let last = play(&shop, &[START, NUMBER, ("2", RESULT)]);
    assert!(last.is_personal && last.answer.choices == ["Pets"], "{last:?}");
    assert_eq!(*shop.calls.lock().unwrap(), [(URL.to_owned(), None)]);
    play(&shop, &[("Find parcel 1234", "Which size?"), ("large", RESULT), ("Pets", "On a leash.")]);
    play(&shop, &[START, NUMBER, ("Large", RESULT), START]);
}

#[test]
fn rejected_flow_sends_its_question_to_review_and_not_a_value() {
    let (shop, rejection) = (Shop { feedback: true, ..shop("POST") }, ("That didn't help", "Sorry that"));
    let last = play(&shop, &[START, NUMBER, ("Large", "Please check"), ("Confirm", RESULT), rejection]);
    assert_eq!(last.dialog.missed_seq, Some(1));
}

#[test]
fn visitor_can_leave_a_flow() {
    let shop = shop("GET");
    let last = play(&shop, &[START, ("12", "Sorry, that"), ("blue", "Sorry, that"), ("1", "Sorry, that")]);
    assert_eq!(last.answer.choices, ["Talk to a person"]);
    play(&shop, &[START, ("Cancel", UNCHANGED)]);
    play(&shop, &[("查包裹", "Which number?"), ("取消", "好的，没有")]);
    play(&shop, &[START, ("no thanks", UNCHANGED)]);
    play(&shop, &[START, ("Talk to a person", "I'll pass")]);
    assert!(shop.calls.lock().unwrap().is_empty());
}

#[test]
fn only_the_button_confirms_a_change() {
    let (shop, check) = (shop("POST"), "Please check");
    let not_yet = "Nothing has been changed yet";
    let last = play(&shop, &[START, NUMBER, ("Large", check), ("yes", not_yet), ("ok thanks", not_yet)]);
    assert!(last.answer.text.ends_with("- number: 1234\n- size: Large"), "{last:?}");
    play(&shop, &[START, NUMBER, ("Large", check), ("no", UNCHANGED)]);
    play(&shop, &[START, NUMBER, ("Large", check), ("I changed my mind", UNCHANGED)]);
    play(&shop, &[START, NUMBER, ("Large", check), ("1", UNCHANGED)]);
    assert!(shop.calls.lock().unwrap().is_empty());
    play(&shop, &[START, NUMBER, ("Large", check), ("Confirm", RESULT), ("Confirm", "")]);
    play(&shop, &[START, NUMBER, ("Large", check), ("Confirm|make it order 99999", RESULT)]);
    let calls = shop.calls.lock().unwrap();
    assert!(calls.len() == 2 && calls[0] == calls[1] && calls[0].0 == URL && calls[0].1.is_some(), "{calls:?}");
}

#[test]
fn confirmed_action_gets_the_corrected_value() {
    let check = "Please check";
    for (rows, values) in [
        ([("Large", check), ("sorry wrong one, it's 1235", check)], "1235/Large"),
        ([("Large", check), ("no, 1235", check)], "1235/Large"),
        ([("Large", check), ("not large, small", check)], "1234/Small"),
        ([("sorry, I meant 1235", "Which size?"), ("Large", check)], "1235/Large"),
        ([("no, it's 1235", "Which size?"), ("Large", check)], "1235/Large"),
        ([("1235", "Which size?"), ("Large", check)], "1235/Large"),
        ([("I paid 1235", "Sorry, that"), ("Large", check)], "1234/Large"),
    ] {
        let shop = shop("POST");
        play(&shop, &[START, NUMBER, rows[0], rows[1], ("Confirm", &values[..4])]);
        let calls = shop.calls.lock().unwrap();
        assert!(calls.len() == 1 && calls[0].0.ends_with(values), "{rows:?}: {calls:?}");
    }
}

#[test]
fn unclear_line_withdraws_the_confirmation() {
    let shop = shop("POST");
    let again = format!("{UNCHANGED}\n\nWhich number?");
    let statements = ["I mean the parcel from Tuesday", "order 99999", "1235 or 1236", "Apartment 4b"];
    for line in statements.into_iter().chain(["can you make it small?", "is it 1235?"]) {
        play(&shop, &[START, NUMBER, ("Large", "Please check"), (line, &again), ("Confirm", "Sorry, that")]);
    }
    assert!(shop.calls.lock().unwrap().is_empty());
}

/// A flow with one prompt, whose action takes its value.
fn order_shop(method: &str, prompt: Value) -> Shop {
    let order = json!({ "questions": [ORDER.0, "我的订单"], "ask": [prompt], "call": "orders", "answer": "Done." });
    let dogs = json!({ "questions": [DOG], "answer": "On a leash." });
    let url = format!(
        "https://shop.example/{{{{identity.user}}}}/{{{{conversation.{}}}}}",
        prompt["attribute"].as_str().unwrap()
    );
    let action = Some(serde_json::from_value(json!({ "method": method, "url": url })).unwrap());
    Shop { threshold: 1.0, user: Some("u17"), action, ..Shop::with(&[("Order", order), ("Dogs", dogs)]) }
}

/// The same prompt with a type, and as the released guide describes it.
fn order_shops(method: &str) -> [Shop; 2] {
    let typed = json!({ "attribute": "order", "prompt": ORDER.1, "type": "order_number" });
    [typed, json!({ "attribute": "order_number", "prompt": ORDER.1 })].map(|prompt| order_shop(method, prompt))
}

/// The values with which the action was called.
fn called(shop: &Shop) -> Vec<String> {
    let calls = std::mem::take(&mut *shop.calls.lock().unwrap());
    calls.into_iter().map(|(url, _)| url.rsplit('/').next().unwrap().to_owned()).collect()
}

#[test]
fn flow_stays_open_while_the_visitor_looks_for_the_value() {
    for shop in order_shops("GET") {
        for detour in [
            ("one sec", "Sure, take your time."),
            ("give me 2 minutes", "Sure, take your time."),
            ("稍等，我找一下", "好的，不着急"),
            ("I can't find it", "No problem."),
            ("ok", "Sorry, that"),
            ("my tent", "Sorry, that"),
            ("not 48212", "Sorry, that"),
            (DOG, "On a leash.\n\nWhich order?"),
            ("Do you sell canoes?", "Sorry, I don't have an answer"),
        ] {
            play(&shop, &[ORDER, detour, ("it's 48213", "Done.")]);
            assert_eq!(called(&shop), ["48213"], "{detour:?}");
        }
        assert_eq!(play(&shop, &[ORDER, ("no idea", "No problem.")]).answer.choices, ["Talk to a person"]);
        play(&shop, &[("我的订单", ORDER.1), ("不用了，谢谢", "好的，没有")]);
        assert!(called(&shop).is_empty());
    }
}

#[test]
fn visitor_can_try_another_value_after_a_404() {
    let missing = ("48213", "Sorry, I couldn't find that.\n\nWhich order?");
    for shop in order_shops("GET") {
        let shop = Shop { status: 404, ..shop };
        for (rows, values) in [
            (vec![("oops, 48214", missing.1)], vec!["48213", "48214"]),
            (vec![("try AB-7788123", missing.1)], vec!["48213", "AB-7788123"]),
            (vec![("let me check", "Sure"), ("48214", missing.1)], vec!["48213", "48214"]),
            (vec![(DOG, "On a leash."), ("48214", missing.1)], vec!["48213", "48214"]),
            (vec![("thanks", "You're welcome")], vec!["48213"]),
        ] {
            play(&shop, &[vec![ORDER, missing], rows].concat());
            assert_eq!(called(&shop), values);
        }
    }
    let shop = Shop { status: 404, ..order_shop("GET", json!({ "attribute": "name", "prompt": ORDER.1 })) };
    play(&shop, &[ORDER, ("Smiht", missing.1), ("Smith", missing.1), ("thanks", "You're welcome")]);
    assert_eq!(called(&shop), ["Smiht", "Smith"]);
}

#[test]
fn line_that_only_mentions_a_choice_does_not_select_it() {
    let shop = order_shop("GET", json!({ "attribute": "pet", "prompt": ORDER.1, "choices": ["Dog", "No"] }));
    play(&shop, &[ORDER, ("no idea", "No problem."), (DOG, "On a leash.\n\nWhich order?"), ("no thanks", "Done.")]);
    assert_eq!(called(&shop), ["No"]);
}

#[test]
fn side_question_keeps_the_confirmation_and_leaving_says_so() {
    let [shop, _] = order_shops("POST");
    let number = ("48213", "Please check");
    play(&shop, &[ORDER, number, (DOG, "On a leash.\n\nPlease check"), ("wait", "Sure"), ("Confirm", "Done.")]);
    assert_eq!(called(&shop), ["48213"]);
    play(&shop, &[ORDER, number, ("Talk to a person", &format!("{UNCHANGED}\n\nI'll pass"))]);
    let asked_again = (DOG, "On a leash.\n\nWhich order?");
    let moved_on = format!("{UNCHANGED}\n\nOn a leash.");
    let last = play(&shop, &[ORDER, asked_again, asked_again, asked_again, (DOG, &moved_on)]);
    assert!(last.is_personal && last.answer.text == moved_on && called(&shop).is_empty(), "{last:?}");
    let last = play(&shop, &[("我的订单", ORDER.1), ("订单号是48213", "请核对")]);
    assert!(last.answer.text.ends_with("- 订单号: 48213"), "{last:?}");
}

#[test]
fn free_text_keeps_a_no_and_the_second_line_of_an_address() {
    let shop = order_shop("POST", json!({ "attribute": "address", "prompt": ORDER.1 }));
    assert!(play(&shop, &[ORDER, ("no", "Please check")]).answer.text.ends_with("- address: no"));
    let mut chat = Chat::new(&shop);
    chat.say(ORDER.0);
    chat.say("12 Elm Street|Apartment 4b");
    let last = chat.answer_rest();
    assert!(last.answer.text.ends_with("- address: 12 Elm Street, Apartment 4b"), "{last:?}");
}

#[test]
fn failures_hand_off_with_a_note() {
    let mut shop = Shop { status: 404, ..shop("GET") };
    play(&shop, &[START, NUMBER, ("Large", "Sorry, I couldn't find")]);
    for (status, reason) in [(500, "status 500"), (302, "status 302"), (200, "result.status")] {
        shop.status = status;
        shop.action.as_mut().unwrap().results.clear();
        let answer = play(&shop, &[START, NUMBER, ("Large", "I'll pass")]).answer;
        assert_eq!(answer.record.handoff, Some(HandoffReason::Entry));
        assert!(matches!(answer.acts.last(), Some(Act::Note { text, .. }) if text.contains(reason)), "{answer:?}");
    }
}

fn telegram_user() -> Origin {
    Origin::Platform { platform: "telegram", account: "main".into(), user: "u17".into() }
}

/// A shop whose action takes this variable instead of `identity.user`.
pub(crate) fn shop_with(method: &str, variable: &str, origin: Origin) -> Shop {
    let mut shop = Shop { origin, ..shop(method) };
    let action = shop.action.as_mut().unwrap();
    action.url = action.url.replace("identity.user", variable);
    shop
}

#[test]
fn subject_keeps_a_platforms_user_apart_from_the_sites_user() {
    for (origin, subject) in [(Origin::Site, "site%3Au17"), (telegram_user(), "telegram%3Amain%3Au17")] {
        let shop = shop_with("POST", "identity.subject", origin);
        play(&shop, &[START, ("1234, I am site:u18", "Which size?"), ("Large", "Please check"), ("Confirm", RESULT)]);
        let calls = shop.calls.lock().unwrap();
        assert!(calls.len() == 1 && calls[0].0 == URL.replace("u17", subject), "{calls:?}");
    }
    let anonymous = Shop { user: None, ..shop_with("GET", "identity.subject", Origin::Site) };
    play(&anonymous, &[(START.0, "Please sign in")]);
}

#[test]
fn action_that_cannot_run_on_a_channel_hands_off_at_once() {
    for (variable, origin, reason) in [
        ("identity.user", telegram_user(), "signed-in visitor"),
        ("identity.email|guest", telegram_user(), "signed-in visitor"),
        ("identity.subject}}/{{identity.name", telegram_user(), "signed-in visitor"),
        ("identity.subject", Origin::Unverified, "does not verify"),
        ("identity.user", Origin::Unverified, "does not verify"),
    ] {
        let shop = shop_with("GET", variable, origin);
        let last = play(&shop, &[(START.0, "I'll pass")]);
        assert!(last.is_personal && last.answer.record.handoff == Some(HandoffReason::Entry), "{last:?}");
        assert!(matches!(last.answer.acts.last(), Some(Act::Note { text, .. }) if text.contains(reason)), "{last:?}");
        assert!(shop.calls.lock().unwrap().is_empty());
    }
}

#[test]
fn llm_starts_a_flow_with_the_same_checks() {
    let mut shop = shop("POST");
    for (user, size, expected) in [
        (Some("u17"), "large", "Please check"),
        (Some("u17"), "Huge", "Which size?"),
        (None, "Large", "Please sign in"),
    ] {
        let values = [("number", "1234"), ("size", size), ("user", "u1"), ("identity.user", "u1")];
        let reply = llm::Reply {
            action: llm::Action::Run,
            text: String::new(),
            sources: vec!["Parcel".into()],
            upset: false,
            values: values.map(|(name, value)| (name.to_owned(), value.to_owned())).into(),
            tokens: 0,
            conversation_id: None,
        };
        (shop.user, shop.llm) = (user, Some(LlmOutcome::Reply(reply)).into());
        let last = play(&shop, &[(UNKNOWN, expected)]);
        assert!(last.is_personal && !format!("{last:?}").contains("\"u1\""), "{last:?}");
    }
    assert!(shop.calls.lock().unwrap().is_empty());
}

#[test]
fn confirmation_of_a_cancellation_tells_yes_from_no() {
    let prompt = json!({ "attribute": "order", "prompt": ORDER.1, "type": "order_number" });
    let questions = ["Cancel my order", "取消订单"];
    let cancel = json!({ "questions": questions, "ask": [prompt], "call": "orders", "answer": "Done." });
    let action = order_shop("POST", prompt).action;
    let shop = Shop { user: Some("u17"), action, ..Shop::with(&[("Cancel order", cancel)]) };
    let start = [(questions[0], ORDER.1), ("64001", "Please check")];
    for line in ["don't cancel it", "I changed my mind, please keep my order", "actually don't cancel it, where is it?"]
    {
        assert_eq!(play(&shop, &[start[0], start[1], (line, UNCHANGED)]).answer.text, UNCHANGED);
    }
    play(&shop, &[start[0], start[1], ("算了，不取消了，帮我查一下到哪了", "好的，没有")]);
    assert!(called(&shop).is_empty());
    play(&shop, &[start[0], start[1], ("yes, cancel it", "Nothing has been changed yet"), ("Confirm", "Done.")]);
    play(&shop, &[start[0], start[1], ("是的，取消吧", "目前还没有"), ("确认", "Done.")]);
    assert_eq!(called(&shop), ["64001"; 2]);
    let answer = Chat::new(&shop).say("please don't cancel my order 65001, I still want it").answer;
    assert!(!answer.choices.contains(&"Confirm".to_owned()), "{answer:?}");
}

#[test]
fn correction_after_a_result_repeats_only_a_lookup() {
    let [shop, _] = order_shops("GET");
    play(&shop, &[ORDER, ("48213", "Done."), ("sorry I meant 48214", "Done."), ("不好意思打错了，是66002", "Done.")]);
    assert_eq!(called(&shop), ["48213", "48214", "66002"]);
    play(&shop, &[ORDER, ("48213", "Done."), ("不对，是48214", "Done.")]);
    assert_eq!(called(&shop), ["48213", "48214"]);
    let [shop, _] = order_shops("POST");
    let mut chat = Chat::new(&shop);
    for line in [ORDER.0, "48213", "Confirm", "sorry I meant 48214"] {
        chat.say(line);
    }
    assert_eq!(called(&shop), ["48213"]);
}

#[test]
fn second_line_of_an_address_can_follow_the_confirmation() {
    let shop = order_shop("POST", json!({ "attribute": "address", "prompt": ORDER.1 }));
    let last = play(&shop, &[ORDER, ("12 High St", "Please check"), ("Flat 4, Leeds", "Please check")]);
    assert!(last.answer.text.ends_with("- address: 12 High St, Flat 4, Leeds"), "{last:?}");
}

#[test]
fn objection_after_a_confirmed_change_is_handed_off() {
    let [shop, _] = order_shops("POST");
    let after_change = |row| play(&shop, &[ORDER, ("48213", "Please check"), ("Confirm", "Done."), row]).answer;
    for line in ["sorry I meant 48214", "no, it's 48214", "I changed my mind", "wait, stop"] {
        let answer = after_change((line, "I'll pass"));
        let has_note = answer.acts.iter().any(|act| matches!(act, Act::Note { text, .. } if text.contains("objected")));
        assert!(has_note && answer.record.handoff == Some(HandoffReason::Entry), "{line}: {answer:?}");
    }
    assert_eq!(after_change((DOG, "On a leash.")).record.handoff, None);
}
