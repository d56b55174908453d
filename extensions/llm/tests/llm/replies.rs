//! From a model's output to the text that is shown.

use llm::testing::{self, answer_json};
use llm::{Action, Call, Error, Format, Question, Style, Task};

use crate::{FORMATS, call, endpoint, question, read_body, read_output, stream};

/// The text of a sourced answer, which must also be what was streamed.
fn streamed(format: Format, text: &str) -> String {
    let output = if format == Format::Openai { answer_json("answer", &["S1"], text) } else { text.into() };
    let (streamed, reply) = read_output(format, &output);
    assert_eq!(reply.expect("the answer is valid").text, streamed);
    streamed
}

#[test]
fn text_streams_as_it_arrives() {
    let mut call = call(Format::Openai);
    let chunks =
        [r#"{"action":"answer","sources":["S1"],"#, r#""upset":false,"text":"Yes, you c"#, "an. 可以", r#" ok"}"#];
    assert_eq!(
        chunks.map(|chunk| call.push(&testing::openai_chunk(chunk)).unwrap()),
        ["", "Yes, you", " can. 可以", ""]
    );
    assert!(!call.is_done());
    assert_eq!(call.push(&testing::openai_end("stop")).unwrap(), " ok");
    assert!(call.is_done());
    assert_eq!(call.finish().unwrap().tokens, testing::TOKENS);
}

#[test]
fn json_parser_accepts_common_model_output_variants() {
    for output in [
        r#"{"action":"answer","sources":["S2"],"upset":true,"text":"Two \"days\"\r\n\u597d\ud83d\ude00"}"#,
        "Sure:\n```json\n{\n  \"Action\": \"Answer\",\n  \"sources\": [2],\n  \"upset\": true ,\n  \"text\": \"Two \\\"days\\\"\n好😀\",\n}\n```",
        r#"<think>Maybe {"action":"handoff"} <</think> {"text":"Two \"days\"\n好😀","upset":"true","sources":"[s2]","action":"answer"}"#,
        r#"{"why":{"text":"},"},"sources":["S9","Shipping","S2","S0",null],"text":" Two \"days\"\n好\ud83d😀\u0000 ","upset":true}"#,
    ] {
        let (streamed, reply) = read_output(Format::Openai, output);
        let reply = reply.unwrap();
        assert_eq!([&streamed, &reply.text], ["Two \"days\"\n好😀"; 2], "{output}");
        assert_eq!((reply.action, reply.upset, reply.sources), (Action::Answer, true, vec!["Shipping".into()]));
    }
}

#[test]
fn handoff_is_never_streamed() {
    for (format, output) in [
        (Format::Openai, r#"{"action":"handoff","sources":["S1"],"upset":false,"text":"Wants a refund."}"#),
        (Format::Openai, r#"{"sources":["S1"],"text":"Wants a refund.","action":"handoff"}"#),
        (Format::Dify, "\n [handoff] Wants a refund."),
        (Format::Coze, "<think>Hm</think>\n[HANDOFF]Wants a refund."),
    ] {
        let (streamed, reply) = read_output(format, output);
        let reply = reply.unwrap();
        assert_eq!((streamed.as_str(), reply.action, reply.text.as_str()), ("", Action::Handoff, "Wants a refund."));
    }
    assert_eq!(read_output(Format::Dify, "[handoff]").1.unwrap().action, Action::Handoff);
    for text in ["[hand", "[hand] wash only", "<thin", "Use the <think> tag"] {
        assert_eq!(streamed(Format::Dify, text), text);
    }
}

#[test]
fn answer_without_a_valid_source_is_discarded_unless_allowed() {
    let lenient = Question { allow_unsourced: true, ..question() };
    for output in [
        answer_json("answer", &[], "It is free."),
        answer_json("answer", &["S3", "Warranty"], "It is free."),
        r#"{"action":"answer","text":"It is free.","sources":[]}"#.into(),
        r#"{"action":"answer","text":"It is free."}"#.into(),
        "It is free.".into(),
    ] {
        assert_eq!(read_output(Format::Openai, &output), (String::new(), Err(Error::Unsourced)), "{output}");
        let new_call = || Call::answer(&endpoint(Format::Openai), &lenient).unwrap().1;
        let (streamed, reply) = read_body(new_call, &testing::openai(&[output]));
        assert_eq!((streamed.as_str(), reply.unwrap().sources.len()), ("It is free.", 0));
    }
    assert!(!Error::Unsourced.is_outage());
}

#[test]
fn clarifying_question_needs_no_source() {
    let (streamed, reply) = read_output(Format::Openai, &answer_json("clarify", &[], "Which order?"));
    assert_eq!((streamed.as_str(), reply.unwrap().action), ("Which order?", Action::Clarify));
}

#[test]
fn placeholders_are_restored_across_chunks() {
    for format in FORMATS {
        assert_eq!(
            streamed(format, "发到[EMAIL_1]或 **[PHONE_1]**, not [CARD_1]"),
            "发到ann@example.com或 **(415) 555-0123**, not [CARD_1]"
        );
    }
}

#[test]
fn supplied_links_are_kept() {
    for text in [
        "See [our policy](https://shop.example/returns) or [帮助](https://shop.example/帮助)。",
        "See https://shop.example/returns, (https://status.example/) or 见https://status.example。",
        "See https://shop.example/Size_(EU).",
        "[Write to us](mailto:help@shop.example)",
    ] {
        assert_eq!(streamed(Format::Openai, text), text);
    }
}

#[test]
fn unknown_links_are_made_unclickable() {
    for (text, expected) in [
        ("[Policy](https://evil.example/?d=[EMAIL_1])", "[Policy] (evil.example/?d=ann@example.com)"),
        ("![a](https://shop.example/returns?d=1)", "![a] (shop.example/returns?d=1)"),
        ("[a](https://shop.example/ret)", "[a] (shop.example/ret)"),
        ("[a]( HTTP://evil.example )", "[a] ( evil.example )"),
        ("[a]\u{0}(mailto:x@evil.example)", "[a] (mailto:x@evil.example)"),
        ("[a](https://status.example(1)@evil.example)", "[a] (status.example(1)@evil.example)"),
        ("https://status.example@evil.example", "status.example@evil.example"),
        ("https:/https:///evil.example", "https:/ /evil.example"),
        ("[a]https://(tel:1)", "[a] (tel:1)"),
    ] {
        assert_eq!(streamed(Format::Openai, text), expected);
    }
    assert_eq!(streamed(Format::Dify, "[Policy](https://own.example/a)"), "[Policy] (https://own.example/a)");
}

#[test]
fn draft_cites_sources_but_does_not_require_them() {
    let task = Task::Draft { history: question().history, sources: question().sources };
    let new_call = || Call::assist(&endpoint(Format::Openai), &task, "a1").unwrap().1;
    for (output, sources) in [(r#"{"sources":["S1"],"text":"Yes."}"#, &["Returns"][..]), ("Yes.", &[])] {
        let (streamed, reply) = read_body(new_call, &testing::openai(&[output]));
        assert_eq!(streamed, "Yes.");
        assert_eq!(reply.unwrap().sources, sources);
    }
}

#[test]
fn rewrite_keeps_the_agents_text_as_text() {
    let text = format!("[handoff] {{\"a\"}} https://shop.example/?phone=13812345678\n\n  {}", "哈".repeat(300));
    let task = Task::Rewrite { text: text.clone(), style: Style::Grammar };
    for format in FORMATS {
        let body = stream(format, &testing::split(&text.replace("13812345678", "[PHONE_1]"), 3));
        let (streamed, reply) = read_body(|| Call::assist(&endpoint(format), &task, "a1").unwrap().1, &body);
        assert_eq!([streamed, reply.unwrap().text], [text.as_str(); 2]);
    }
}

#[test]
fn run_is_offered_and_accepted_only_with_flows() {
    let output = r#"{"action":"run","sources":["S1"],"values":[{"name":"order","value":"17"}],"text":"Done!"}"#;
    let endpoint = llm::Endpoint { url: "https://llm.example".into(), model: "m".into(), ..llm::Endpoint::default() };
    let read = |flows: Vec<String>| {
        let question = llm::Question { flows, ..crate::question() };
        let (request, mut call) = llm::Call::answer(&endpoint, &question).unwrap();
        let streamed = call.push(&llm::testing::openai(&[output]));
        let reply = streamed.ok().and_then(|streamed| Some((streamed, call.finish().ok()?)));
        (String::from_utf8_lossy(request.body()).contains("\"run\""), reply)
    };
    let (is_offered, reply) = read(vec!["Returns".into()]);
    let (streamed, reply) = reply.unwrap();
    assert!(is_offered && streamed.is_empty());
    assert_eq!((reply.action, reply.values), (Action::Run, vec![("order".to_owned(), "17".to_owned())]));
    assert_eq!(read(Vec::new()), (false, None));
}
