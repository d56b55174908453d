//! Tests which entries an LLM gets.

use crate::{KnowledgeBase, LastTurn};
use matcher::{Model, Ranker, Ranking, Scope};
use proto::model::resources::Item;
use serde_json::json;

fn sources(fillers: usize, question: &str, last: &LastTurn) -> Vec<String> {
    let item = |name: &str, answer: &str| Item { name: name.into(), text: json!({ "answer": answer }).to_string() };
    let fillers = (0..fillers).map(|number| item(&format!("Filler {number}"), &"lorem ipsum ".repeat(10)));
    let known = [item("Payment", "We take Klarna."), item("Returns", "A month."), item("Tents", "They resist rain.")];
    let base = KnowledgeBase::new(1, fillers.chain(known).collect());
    let model = Model::train(&[], None).unwrap();
    let selected = base.selection(None);
    let scope = Scope { selected: Some(&selected), ..Scope::default() };
    let ranking = Ranker { model: &model, index: Some(&base.index) }.rank_in(scope, question, None).ranking;
    base.sources(&ranking, last, None).into_iter().map(|source| source.name).collect()
}

#[test]
fn base_that_fits_the_budget_is_sent_whole_and_in_one_order() {
    let names = sources(100, "Klarna?", &LastTurn::default());
    assert_eq!(names.len(), 103);
    assert_eq!(sources(100, "帐篷防雨吗", &LastTurn::default()), names);
}

#[test]
fn large_base_sends_the_closest_entries_and_those_of_the_last_turn() {
    assert_eq!(sources(400, "Klarna?", &LastTurn::default()), ["Payment"]);
    let last = LastTurn { question: "Is the tent good?".into(), entries: vec!["Returns".into(), "Deleted".into()] };
    assert_eq!(sources(400, "how many days?", &last), ["Returns", "Tents"]);
    let last = LastTurn { question: "可以退货吗".into(), entries: vec!["Returns".into()] };
    assert_eq!(sources(400, "几天内？", &last), ["Returns"]);
}

#[test]
fn entry_for_agents_reaches_no_bot_llm_or_help_center() {
    let entry = json!({ "questions": ["What discount can agents give?"], "answer": "20%", "agents_only": true });
    let base = KnowledgeBase::new(1, vec![Item { name: "Discount".into(), text: entry.to_string() }]);
    assert!(base.answer("Discount", None).is_some() && base.answer("Discount", Some("shop")).is_none());
    assert_eq!([None, Some("shop")].map(|bot| base.training_set(bot).classes.len()), [1, 0]);
    let last = LastTurn { question: "discount".into(), entries: vec!["Discount".into()] };
    for bot in [None, Some("shop")] {
        assert!(base.sources(&Ranking::default(), &last, bot).is_empty());
    }
    assert!(base.help_center.search("discount").is_empty());
}

#[test]
fn near_duplicate_is_found_in_a_large_base() {
    let item =
        |name: String, text: &str| Item { name, text: json!({ "questions": [text], "answer": "A" }).to_string() };
    let fillers = (0..500).map(|number| item(format!("Filler {number}"), &"lorem ipsum ".repeat(80)));
    let base = KnowledgeBase::new(1, fillers.chain([item("Wrapping".into(), "Do you wrap gifts?")]).collect());
    let questions = ["do you wrap gifts".to_owned()];
    assert_eq!(base.near_duplicates("New", &questions), [("Wrapping".into(), "Do you wrap gifts?".into())]);
    assert_eq!(base.near_duplicates("Wrapping", &questions), []);
}
