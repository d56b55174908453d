//! Suggestions for unfinished questions.

use matcher::{Model, Suggester};
use serde_json::json;

use crate::{class, shop, shop_questions};

const UNFINISHED: [(&str, &str); 9] = [
    ("where is my o", "Where is my order?"),
    ("warr", "How long is the warranty?"),
    ("I want to canc", "Can I cancel my order?"),
    ("ＰａｙＰ", "Can I pay with PayPal?"),
    ("forgot pasword", "I forgot my password"),
    ("退款", "退款多久到账"),
    ("请问运费", "运费多少钱"),
    ("忘记密", "忘记密码了怎么办"),
    ("发票", "可以开发票吗"),
];

#[test]
fn unfinished_text_suggests_a_question_in_its_language() {
    let classes = shop();
    let suggester = Suggester::new(Model::train(&classes, None).unwrap(), &classes);
    for (typed, question) in UNFINISHED {
        let first = suggester.suggest(typed).first().map(|found| &*classes[found.class].phrasings[found.phrasing]);
        assert_eq!(first, Some(question), "{typed}");
    }
    for typed in ["", "wh", "???", "hello", "你好", "xqzvk"] {
        assert_eq!(suggester.suggest(typed), [], "{typed}");
    }
}

/// The test of the same name in `web/widget/suggestions/` checks the committed module against the same file.
#[test]
fn browser_and_node_rank_entries_alike() {
    let mut classes = shop();
    classes.push(class("scripts", &["ΟΔΟΣ İstanbul", "नमस्ते café ❤\u{fe0f}", "ｶﾞｲﾄﾞ\t𠮷 ½"]));
    let suggester = Suggester::new(Model::train(&classes, None).unwrap(), &classes);
    let questions = shop_questions(&["close", "far", "chat", "noise", "shop"]);
    let unusual = ["οδοσ", "नमस्", "cafe\u{301}❤", "ガイド𠮷", "\u{feff}re\u{200b}fund", "doesn’t\nwork"];
    let texts = questions.iter().map(|(_, text)| &**text).chain(UNFINISHED.map(|(text, _)| text)).chain(unusual);

    let mut lines = format!("{}\n", json!(classes.iter().map(|class| &class.phrasings).collect::<Vec<_>>()));
    for text in texts {
        let found = suggester.suggest(text).into_iter();
        let found = found.map(|it| (&classes[it.class].phrasings[it.phrasing], (f64::from(it.score) * 1e6) as u32));
        lines += &format!("{}\n", json!([text, found.collect::<Vec<_>>()]));
    }
    let path = "tests/matcher/shop/suggestions.jsonl";
    if std::env::var("EVERDESK_GOLDEN").is_ok_and(|mode| mode == "new") {
        std::fs::write(path, &lines).unwrap();
    }
    let is_recorded = std::fs::read_to_string(path).unwrap() == lines;
    assert!(is_recorded, "the ranking changed: repeat with EVERDESK_GOLDEN=new, and run scripts/matcher-wasm.sh");
}
