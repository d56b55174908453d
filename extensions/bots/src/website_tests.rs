//! Tests of a bot whose entries come from a website, alone and with an LLM.

use crate::dialog_tests::{Chat, play};
use crate::pipeline_tests::Shop;
use crate::{LastTurn, LlmOutcome};
use matcher::{Ranker, Ranking};
use proto::model::bot::{HandoffReason, Step};
use serde_json::{Value, json};

const WATERPROOF: &str = "Is it waterproof?";
const DELIVERY: &str = "How long does the freight take?";

fn section(page: &str, title: &str, heading: &str, answer: &str) -> Value {
    let source =
        json!({ "name": "shop", "page": format!("https://shop.example/{page}"), "title": format!("{title} | Shop") });
    json!({ "questions": [heading], "answer": answer, "source": source })
}

fn sections() -> Vec<(&'static str, Value)> {
    vec![
        ("Alpine", section("alpine", "Alpine tent", "Alpine tent", "Sleeps two on any summit.")),
        ("Alpine: wet", section("alpine", "Alpine tent", WATERPROOF, "Yes, up to 5,000 mm.")),
        ("Alpine: pegs", section("alpine", "Alpine tent", "Are pegs included?", "Twelve pegs.")),
        ("Beach", section("beach", "Beach shelter", "Beach shelter", "Shade for a family.")),
        ("Beach: wet", section("beach", "Beach shelter", WATERPROOF, "No, it only stops the sun.")),
        ("Freight", section("faq", "FAQ", DELIVERY, "Three days at home, and a week to Spain.")),
    ]
}

fn reply(action: llm::Action, text: &str, sources: &[&str]) -> Option<LlmOutcome> {
    let sources = sources.iter().map(|name| (*name).to_owned()).collect();
    let reply = llm::Reply {
        action,
        text: text.into(),
        sources,
        upset: false,
        values: Vec::new(),
        tokens: 1,
        conversation_id: None,
    };
    Some(LlmOutcome::Reply(reply))
}

#[test]
fn named_product_last_answer_or_page_decides_and_otherwise_the_bot_asks() {
    let shop = Shop::with(&sections());
    play(&shop, &[("is the beach shelter waterproof?", "No,")]);
    play(&shop, &[("is the alpine tent waterproof?", "Yes,")]);
    play(&shop, &[("Beach shelter", "Shade"), (WATERPROOF, "No,"), ("is the alpine tent waterproof?", "Yes,")]);
    let mut asked = play(&shop, &[(WATERPROOF, "Which one")]).answer.choices;
    asked.sort();
    assert_eq!(asked, ["Alpine tent: Is it waterproof?", "Beach shelter: Is it waterproof?", "Talk to a person"]);
    play(&shop, &[(WATERPROOF, "Which one"), (&asked[1], "No,")]);
    play(&Shop { visitor_page: "https://www.shop.example/beach/?ad=1#top", ..shop }, &[(WATERPROOF, "No,")]);
}

#[test]
fn question_on_the_home_page_and_in_the_faq_needs_no_choice() {
    let home = ("Home", section("", "Welcome", DELIVERY, "About three days."));
    play(&Shop::with(&[sections(), vec![home]].concat()), &[(DELIVERY, "Three days")]);
}

#[test]
fn question_about_one_product_gets_no_answer_about_another() {
    let answer = play(&Shop::with(&sections()), &[("are pegs included with the beach shelter?", "These pages")]).answer;
    assert_eq!(answer.record.step, Some(Step::Suggestions));
    assert!(answer.text.contains("- [Beach shelter | Shop](https://shop.example/beach)"), "{}", answer.text);
    assert!(answer.choices.contains(&"Alpine tent: Are pegs included?".to_owned()), "{:?}", answer.choices);
}

#[test]
fn answer_links_its_page_unless_the_page_has_internal_text() {
    let link = "\n\nSource: [FAQ | Shop](https://shop.example/faq)";
    assert!(play(&Shop::with(&sections()), &[(DELIVERY, "Three days")]).answer.text.ends_with(link));
    let mut internal = section("faq", "FAQ", "Which discount can agents give?", "20%");
    internal["agents_only"] = true.into();
    internal["source"]["other_titles"] = json!(["Beach shelter | Shop"]);
    let shop = Shop::with(&[sections(), vec![("Discount", internal)]].concat());
    for row in [(DELIVERY, "Three days"), ("Beach shelter", "Shade")] {
        assert!(!play(&shop, &[row]).answer.text.contains("https"), "{row:?}");
    }
}

#[test]
fn internal_section_on_too_many_pages_to_list_stops_the_links_of_its_source() {
    for (source, is_linked) in [("shop", false), ("blog", true)] {
        let origin = json!({ "name": source, "page": "https://shop.example/other", "repeated": true });
        let internal = json!({ "answer": "Agents can give 20%.", "agents_only": true, "source": origin });
        let shop = Shop::with(&[sections(), vec![("Discount", internal)]].concat());
        assert_eq!(play(&shop, &[(DELIVERY, "Three days")]).answer.text.contains("https"), is_linked, "{source}");
    }
}

#[test]
fn llm_gets_no_title_or_path_of_a_page_with_internal_text() {
    let mut internal = section("beach", "Beach shelter", "Which discount can agents give?", "20%");
    internal["agents_only"] = true.into();
    let mut care = section("alpine", "Alpine tent", "Care", "Dry it.");
    care["source"]["repeated"] = true.into();
    care["source"]["other_titles"] = json!(["Beach shelter | Shop", "Tarp | Shop"]);
    let shop = Shop::with(&[sections(), vec![("Discount", internal), ("Tent care", care)]].concat());
    let sources = shop.base.sources(&Ranking::default(), &LastTurn::default(), Some("shop"));
    let text = |name: &str| sources.iter().find(|source| source.name == name).unwrap().text.clone();
    assert_eq!(text("Beach: wet"), "Is it waterproof?\nNo, it only stops the sun.");
    assert_eq!(text("Tent care"), "Page: Alpine tent | Shop; Tarp | Shop\nCare\nDry it.");
}

#[test]
fn link_has_no_character_that_ends_it() {
    let shop = Shop::with(&[("Freight", section("faq (new)[1]", "FAQ", DELIVERY, "Three days."))]);
    assert_eq!(shop.base.link("Freight").unwrap().url, "https://shop.example/faq%20%28new%29%5B1%5D");
}

#[test]
fn product_is_not_confused_with_one_whose_name_contains_its_own() {
    let long = "Flagship Pull Out 4 in 1";
    let shop = Shop::with(&[
        ("A", section("a", "Flagship 4 in 1", "Flagship 4 in 1", "$2,499, with boiling and chilled water.")),
        ("B", section("b", long, long, "$2,999, with boiling and chilled water.")),
        ("B finish", section("b", long, "Finishes", "Brass costs $200 more.")),
        ("B hose", section("b", long, "Hose", "The hose is a meter long.")),
    ]);
    let ranker = Ranker { model: &shop.model, index: Some(&shop.base.index) };
    let offers_longer = |question: &str| {
        ranker.rank(question, None).ranking.matches.iter().any(|found| found.name.split(' ').next() == Some("B"))
    };
    let question = "how much is the Flagship 4 in 1?";
    assert_eq!([question, "Flagship 4 in 1 with a hose"].map(offers_longer), [false, true]);
    play(&shop, &[(question, "$2,499")]);
    play(&shop, &[("how much is the Flagship Pull Out 4 in 1?", "$2,999")]);
}

#[test]
fn llm_reads_the_page_of_each_source() {
    let sources = Shop::with(&sections()).base.sources(&Ranking::default(), &LastTurn::default(), Some("shop"));
    let source = sources.iter().find(|source| source.name == "Beach: wet").unwrap();
    assert_eq!(source.text, "Page: Beach shelter | Shop; beach\nIs it waterproof?\nNo, it only stops the sun.");
}

#[test]
fn llm_gets_repeated_questions_and_replies_to_its_own() {
    let shop = Shop::with(&sections());
    let mut chat = Chat::new(&shop);
    let mut say = |line: &str, outcome: Option<LlmOutcome>| {
        *shop.llm.lock().unwrap() = outcome;
        chat.say(line).answer.text
    };
    assert!(say(DELIVERY, Some(LlmOutcome::Outage)).starts_with("Three days"));
    let answer = say("how long does the freight take to Spain?", reply(llm::Action::Answer, "A week.", &["Freight"]));
    assert_eq!(answer, "A week.\n\nSource: [FAQ | Shop](https://shop.example/faq)");
    for line in ["yes", "the alpine tent"] {
        let asked = "Did you buy it last month? Please let me know.";
        assert_eq!(say("mine has a hole", reply(llm::Action::Clarify, asked, &["Freight"])), asked);
        assert_eq!(say(line, reply(llm::Action::Answer, "We replace it.", &[])), "We replace it.");
    }
}

#[test]
fn llm_that_decides_gets_all_but_exact_phrasings_and_entries_answer_without_it() {
    let cancel = json!({ "questions": ["End my contract"], "answer": "One moment.", "actions": [{ "handoff": {} }] });
    let shop = Shop { llm_decides: true, ..Shop::with(&[sections(), vec![("Contract", cancel)]].concat()) };
    let ask = |line: &str, outcome: Option<LlmOutcome>| {
        *shop.llm.lock().unwrap() = outcome;
        Chat::new(&shop).say(line).answer
    };
    let close = "is the beach shelter waterproof?";
    let written = || reply(llm::Action::Answer, "Written.", &[]);
    assert!(ask(DELIVERY, written()).text.starts_with("Three days"));
    assert_eq!([ask(close, written()).text, ask(WATERPROOF, written()).text], ["Written."; 2]);
    for outcome in [LlmOutcome::Skipped, LlmOutcome::Outage] {
        let answer = ask(close, Some(outcome));
        assert!(answer.text.starts_with("No,") && answer.record.steps.last() == Some(&Step::Knowledge), "{answer:?}");
    }
    let answer = ask("I want out", reply(llm::Action::Answer, "Done!", &["Contract"]));
    assert_eq!((answer.text.as_str(), answer.record.handoff), ("One moment.", Some(HandoffReason::Entry)));
}

#[test]
fn llm_reply_that_only_repeats_the_question_is_discarded() {
    let shop = Shop { llm_decides: true, ..Shop::with(&sections()) };
    for action in [llm::Action::Answer, llm::Action::Clarify] {
        *shop.llm.lock().unwrap() = reply(action, "Is the beach shelter waterproof", &[]);
        play(&shop, &[("is the beach shelter waterproof?", "No,")]);
    }
}
