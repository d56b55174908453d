//! Table-driven tests of guided flows.

use crate::dialog_tests::play;
use crate::pipeline_tests::{Shop, UNKNOWN};
use crate::{LlmOutcome, Origin};
use proto::model::action::Act;
use proto::model::bot::HandoffReason;
use serde_json::json;

const START: (&str, &str) = ("Find my parcel", "Which number?");
const NUMBER: (&str, &str) = ("it is 1234", "Which size?");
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
    let last = play(&shop, &[START, ("Can I bring a dog?", "On a leash."), rejection]);
    assert!(last.dialog.missed_seq > Some(1), "{last:?}");
}

#[test]
fn visitor_can_leave_a_flow() {
    let shop = shop("GET");
    let last = play(&shop, &[START, ("12", "Sorry, that"), ("no", "Sorry, that"), ("1", "Sorry, that")]);
    assert_eq!(last.answer.choices, ["Talk to a person"]);
    play(&shop, &[START, ("Cancel", UNCHANGED)]);
    play(&shop, &[("查包裹", "Which number?"), ("取消", "好的，没有")]);
    play(&shop, &[START, ("Can I bring a dog?", "On a leash.")]);
    play(&shop, &[START, ("Talk to a person", "I'll pass")]);
    assert!(shop.calls.lock().unwrap().is_empty());
}

#[test]
fn only_the_button_confirms_a_change() {
    let (shop, check) = (shop("POST"), "Please check");
    let last = play(&shop, &[START, NUMBER, ("Large", check), ("yes", check), ("ok thanks", check)]);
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
    for line in ["I mean the parcel from Tuesday", "order 99999", "1235 or 1236", "Apartment 4b"] {
        play(&shop, &[START, NUMBER, ("Large", "Please check"), (line, &again), ("Confirm", "Sorry, that")]);
    }
    assert!(shop.calls.lock().unwrap().is_empty());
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
