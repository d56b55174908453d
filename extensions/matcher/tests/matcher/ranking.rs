//! Ranking by words, from one entry to many, and the evaluation.

use matcher::{Class, DEFAULT_THRESHOLD, Error, Model, Question, Ranker, cross_validate, evaluate};

use crate::{class, shop, shop_questions};

fn answer(model: &Model, text: &str) -> Option<String> {
    model.rank(text, DEFAULT_THRESHOLD, None).answer(DEFAULT_THRESHOLD).map(|found| found.name.clone())
}

/// The shop as knowledge bases of one entry, two entries, five entries and all of them.
fn small_models() -> Vec<Model> {
    let shop = shop();
    let bases = [1, 2, 5, shop.len()].into_iter().flat_map(|size| shop.chunks(size));
    bases.map(|classes| Model::train(classes, None).expect("the shop is within the limits")).collect()
}

#[test]
fn small_knowledge_bases_answer_close_paraphrases() {
    let (mut total, mut missed) = (0, Vec::new());
    for model in small_models() {
        for (label, text) in shop_questions(&["close"]).into_iter().filter(|(label, _)| model.classes().contains(label))
        {
            let ranking = model.rank(&text, DEFAULT_THRESHOLD, None);
            assert_eq!(ranking.plausible_matches().first().map(|found| &found.name), Some(&label), "{text}");
            total += 1;
            missed.extend((ranking.confidence < DEFAULT_THRESHOLD).then_some(text));
        }
    }
    assert!(missed.len() * 10 < total, "{missed:?} of {total}");
}

#[test]
fn small_knowledge_bases_ignore_small_talk_and_noise() {
    for model in small_models() {
        for (_, text) in shop_questions(&["chat", "noise"]) {
            assert_eq!(answer(&model, &text), None, "{text} with {:?}", model.classes());
        }
        for (_, text) in shop_questions(&["noise"]) {
            assert_eq!(model.rank(&text, DEFAULT_THRESHOLD, None).plausible_matches(), [], "{text}");
        }
    }
}

#[test]
fn small_talk_is_answered_if_an_entry_covers_it() {
    let mut classes = shop();
    classes.extend([class("greeting", &["Hello", "你好"]), class("identity", &["Who are you?"])]);
    let model = Model::train(&classes, None).unwrap();
    assert_eq!(answer(&model, "hello hello").unwrap(), "greeting");
    assert_eq!(answer(&model, "hi, who are you").unwrap(), "identity");
    assert_eq!(answer(&model, "Hello, how can I return an item?").unwrap(), "returns");
}

#[test]
fn exact_phrasing_ranks_first_with_full_confidence() {
    let mut classes = shop();
    classes.push(class("near duplicate", &["Where is my order now?"]));
    let model = Model::train(&classes, None).unwrap();
    for class in &classes {
        for phrasing in &class.phrasings {
            let ranking = model.rank(&format!(" {}!!", phrasing.to_uppercase()), 1.0, None);
            assert_eq!((&ranking.matches[0].name, ranking.confidence), (&class.name, 1.0));
            assert!(ranking.matches.len() <= 10 && ranking.matches.is_sorted_by(|a, b| a.score >= b.score));
        }
    }
}

#[test]
fn ambiguous_question_gets_suggestions() {
    let classes =
        [class("card", &["How do I activate my card?"]), class("account", &["How do I activate my account?"])];
    let ranking = Model::train(&classes, None).unwrap().rank("how do I activate", DEFAULT_THRESHOLD, None);
    assert_eq!((ranking.answer(DEFAULT_THRESHOLD), ranking.plausible_matches().len()), (None, 2));
}

#[test]
fn classes_without_phrasings_never_match() {
    for classes in [vec![], vec![class("passage", &[]), class("blank", &["", "?!"])]] {
        let model = Model::train(&classes, None).unwrap();
        for text in ["", "?!", "hello", "passage"] {
            assert_eq!(model.rank(text, 0.0, None).matches, []);
        }
        assert_eq!(cross_validate(&classes, &[], None).unwrap().questions, 0);
    }
}

#[test]
fn long_question_is_truncated() {
    let model = Model::train(&shop(), None).unwrap();
    let start = "怎么退货".repeat(250);
    let long = format!("{start}{}", "opening hours ".repeat(100_000));
    assert_eq!(model.rank(&long, 0.3, None), model.rank(&start, 0.3, None));
}

#[test]
fn too_many_classes_are_refused() {
    let classes = vec![class("entry", &[]); 20_001];
    assert!(matches!(Model::train(&classes, None), Err(Error::TooMany { what: "entries", .. })));
}

#[test]
fn large_knowledge_base_ranks_similar_entries_deterministically() {
    let mut random = fastrand::Rng::with_seed(1);
    let products: Vec<String> = (0..250).map(|_| (0..7).map(|_| random.lowercase()).collect()).collect();
    let topics = ["price", "warranty", "manual", "weight"];
    let pairs = || products.iter().flat_map(|product| topics.map(|topic| (product, topic)));
    let entry = |(product, topic)| {
        class(
            &format!("{product} {topic}"),
            &[&format!("what is the {topic} of {product}"), &format!("{product} {topic}")],
        )
    };
    let classes: Vec<Class> = pairs().map(entry).collect();
    let model = Model::train(&classes, None).unwrap();
    for (product, topic) in pairs() {
        let ranking = model.rank(&format!("{topic} for my {product}"), DEFAULT_THRESHOLD, None);
        assert_eq!(ranking.matches[0].name, format!("{product} {topic}"));
    }
    assert!(model.to_bytes() == Model::train(&classes, None).unwrap().to_bytes());
}

#[test]
fn unlabeled_questions_count_for_precision_only() {
    let question = |text: &str, label: Option<&str>| Question { text: text.into(), label: label.map(Into::into) };
    let questions = [
        question("怎么退货", Some("returns")),
        question("包邮吗", Some("abroad")),
        question("魑魅魍魉", Some("returns")),
        question("什么时候发货", None),
    ];
    let model = Model::train(&shop(), None).unwrap();
    let report = serde_json::to_value(evaluate(Ranker { model: &model, index: None }, &questions, None)).unwrap();
    assert_eq!((&report["questions"], &report["top1_percent"]), (&4.into(), &33.3.into()));
    let row = serde_json::json!({"threshold": 0.3, "coverage_percent": 66.7, "correct_percent": 33.3, "precision_percent": 33.3});
    assert_eq!(report["thresholds"][2], row);
    let confused = serde_json::json!([{"expected": "abroad", "got": "shipping cost", "count": 1, "example": "包邮吗"}]);
    assert_eq!(report["confused"], confused);
}

#[test]
fn cross_validation_tests_each_phrasing_without_training_on_it() {
    let classes = [
        class("returns", &["return an item", "Return an item!", "item return", "退货"]),
        class("hours", &["opening hours", "your opening hours today"]),
        class("single", &["gift cards"]),
    ];
    let report = cross_validate(&classes, &[], None).unwrap();
    // The duplicate and the single phrasing are not tested, and nothing resembles the Chinese one.
    assert_eq!((report.questions, report.top1_percent), (5, Some(80.0)));
    assert_eq!(cross_validate(&classes[2..], &[], None).unwrap().top1_percent, None);
}
