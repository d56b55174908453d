//! JSON and JSON Lines.

use crate::{check, check_refused, import};
use serde_json::json;

pub const JSON: &str = r#"{"data": {"faqs": [{"id": 1, "question": "Open?", "similarQuestions": ["Hours?"], "answer": {"text": "Yes"}},
    {"question": "Cost?"}, {"name": "A", "questions": ["a"], "answer": "b", "actions": [{"handoff": {"team": "t3"}}]}]}}"#;

#[test]
fn an_export_is_imported_unchanged() {
    let mut entries = knowledge::demo_entries();
    entries[0].1.questions.push("a | b\nc".into());
    entries[1].1 = knowledge::Entry {
        answer: "<p>a</p> ".repeat(900),
        bots: vec!["shop".into()],
        on: false,
        ..Default::default()
    };
    entries[2].1 = entries[3].1.clone();
    let exported = entries.iter().map(|(name, entry)| {
        let mut entry = json!(entry);
        (entry["name"], entry["answered"], entry["handed_off"]) = (json!(name), json!(3), json!(0));
        entry
    });
    let mut file = json!({"entries": exported.collect::<Vec<_>>(), "total": 32, "next": null});
    assert_eq!(import("", file.to_string().as_bytes()).unwrap(), knowledge::Imported { entries, warnings: vec![] });
    file["next"] = json!("Returns");
    assert!(import("", file.to_string().as_bytes()).unwrap().warnings[0].contains("one page"));
}

#[test]
fn common_json_layouts_produce_the_same_entries() {
    for file in [
        r#"[{"question": "Open?", "answer": "Yes"}, {"Question": "<b>Cost?</b>", "Answer": 5}]"#,
        "{\"q\": \"Open?\", \"a\": \"Yes\"}\r\n\r\n{\"问题\": \"Cost?\", \"答案\": \"5\"}\r\n",
        r#"{"Open?": "Yes", "Cost?": "5"}"#,
        r#"{"Shop": {"Open?": "Yes"}, "Prices": [{"Cost?": ["5"]}]}"#,
        r#"{"Open?": {"answer": "Yes"}, "Cost?": {"questions": ["Cost?"], "answer": "5"}}"#,
        r#"[["question", "answer"], ["Open?", "Yes"], ["Cost?", 5]]"#,
        r#"{"intents": [{"patterns": ["Open?"], "title": "Open?", "responses": ["Yes"]}, {"patterns": ["Cost?"], "responses": ["5"]}]}"#,
        r#"{"mainEntity": [{"name": "Open?", "acceptedAnswer": {"text": "<p>Yes</p>"}}, {"title": "Cost?", "body": "5"}]}"#,
    ] {
        check("faq.txt", file, &["Open? [Open?] Yes", "Cost? [Cost?] 5"], &[]);
    }
}

#[test]
fn skipped_values_are_reported_with_their_location() {
    check("", JSON, &["Open? [Open?; Hours?] Yes", "A [a] b"], &["\"data\", \"faqs\", item 2: skipped"]);
    let lines = "{\"q\": \"a\", \"a\": \"1\"}\n{\"x\": 1}\n{\"q\": \"b\",\n{\"q\": \"c\", \"a\": \"2\"}";
    check("", lines, &["a [a] 1", "c [c] 2"], &["line 2: skipped", "line 3: skipped"]);
    check("", "{\"q\": \"b\",\n{\"q\": \"c\", \"a\": \"2\"}", &["c [c] 2"], &["line 1: skipped"]);
    let stray = "{\"q\": \"a\", \"a\": \"1\"}\nERROR\n{\"q\": \"c\", \"a\": \"2\"}";
    check("", stray, &["a [a] 1", "c [c] 2"], &["line 2: skipped"]);
    check("", r#"{"Open?": "Yes", "Open?": "No"}"#, &["Open? [Open?] No"], &["repeated keys"]);
    check_refused("a.json", "[\n{\"q\": \"a\",}]", "line 2");
    check_refused("", r#"[{"name": "A", "answer": "b", "actions": [{"label": ""}]}]"#, "a label must be");
}
