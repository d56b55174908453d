//! Runs the pipeline on the demo shop's entries with a real model.

use crate::{ActionOutcome, ActionRequest, BotMessage, HttpAction, Origin};
use crate::{CustomText, Dialog, KnowledgeBase, LlmOutcome, Message, Pipeline, Question, Response, Services, Steps};
use futures_util::FutureExt;
use knowledge::detect::{Phrases, words};
use matcher::{Model, Ranker, Ranking, Scope};
use proto::model::action::Act;
use proto::model::bot::{BotAnswer, HandoffReason, Step};
use proto::model::resources::Item;
use serde_json::{Value, json};
use std::sync::Mutex;

pub(crate) struct Shop {
    pub base: KnowledgeBase,
    pub model: Model,
    pub steps: Steps,
    pub threshold: f32,
    pub feedback: bool,
    pub is_closed: bool,
    pub menu: Vec<String>,
    pub texts: Vec<CustomText>,
    /// The LLM's next outcome. `None`: the bot has no LLM.
    pub llm: Mutex<Option<LlmOutcome>>,
    pub sources: Mutex<Vec<String>>,
    pub llm_decides: bool,
    pub visitor_page: &'static str,
    pub pages: Mutex<Vec<String>>,
    pub user: Option<&'static str>,
    pub origin: Origin,
    pub is_email: bool,
    pub subject: Option<&'static str>,
    pub action: Option<HttpAction>,
    pub status: u16,
    /// The URL of each call, and the seq of its confirmation.
    pub calls: Mutex<Vec<(String, Option<u64>)>>,
}

impl Services for Shop {
    async fn rank(&self, text: &str) -> Ranking {
        let selected = self.base.selection(Some("shop"));
        let pages = self.pages.lock().unwrap().clone();
        let scope = Scope { selected: Some(&selected), vectors: None, pages: &pages };
        let ranker = Ranker { model: &self.model, index: Some(&self.base.index) };
        let mut ranking = ranker.rank_in(scope, text, None).ranking;
        // At the highest threshold, only a stored phrasing matches, however the ranking changes.
        let mut phrasings = self.base.entries.values().flat_map(|entry| &entry.questions);
        if self.threshold >= 1.0 && !phrasings.any(|phrasing| words(phrasing) == words(text)) {
            ranking.confidence = 0.0;
        }
        ranking
    }

    async fn ask_llm(&self, _: u64, sources: Vec<llm::Source>) -> LlmOutcome {
        *self.sources.lock().unwrap() = sources.into_iter().map(|source| source.name).collect();
        self.llm.lock().unwrap().take().unwrap()
    }

    async fn run_plugins(&self, _: &str, _: &mut BotAnswer) -> bool {
        false
    }

    fn identity(&self, claim: &str) -> Option<String> {
        self.user.filter(|_| claim == "user").map(str::to_owned)
    }

    fn origin(&self) -> Origin {
        self.origin.clone()
    }

    fn is_email(&self) -> bool {
        self.is_email
    }

    fn email_subject(&self) -> Option<&str> {
        self.subject
    }

    fn action(&self, _: &str) -> Option<HttpAction> {
        self.action.clone()
    }

    fn is_test(&self) -> bool {
        false
    }

    async fn call_action(&self, _: &str, request: ActionRequest, confirmation: Option<&BotMessage>) -> ActionOutcome {
        self.calls.lock().unwrap().push((request.url, confirmation.map(|turn| turn.seq)));
        ActionOutcome::Response { status: self.status, body: br#"{"status":"*sent*"}"#.to_vec() }
    }

    async fn call_webhook(&self) -> bool {
        false
    }
}

impl Shop {
    pub fn with(more: &[(&str, Value)]) -> Shop {
        let demo = knowledge::demo_entries().into_iter().map(|(name, entry)| (name, json!(entry)));
        let all = demo.chain(more.iter().map(|(name, entry)| ((*name).to_owned(), entry.clone())));
        let base = KnowledgeBase::new(1, all.map(|(name, entry)| Item { name, text: entry.to_string() }).collect());
        let model = Model::train(&base.training_set(Some("shop")).classes, None).unwrap();
        Shop {
            base,
            model,
            steps: Steps::default(),
            threshold: 0.3,
            feedback: false,
            is_closed: false,
            menu: Vec::new(),
            texts: Vec::new(),
            llm: Mutex::default(),
            sources: Mutex::default(),
            llm_decides: false,
            visitor_page: "",
            pages: Mutex::default(),
            user: None,
            origin: Origin::Site,
            is_email: false,
            subject: None,
            action: None,
            status: 200,
            calls: Mutex::default(),
        }
    }

    fn ask(&self, messages: &[&str], has_missed: bool) -> BotAnswer {
        let messages = (1..).zip(messages).map(|(seq, text)| Message { seq, text: (*text).to_owned() }).collect();
        let dialog = Dialog { has_missed, ..Dialog::default() };
        self.respond(&Question { messages, dialog, browser_language: String::new() }).answer
    }

    pub fn respond(&self, question: &Question) -> Response {
        let (has_llm, phrases) = (self.llm.lock().unwrap().is_some(), Phrases::default());
        *self.pages.lock().unwrap() = self.base.pages_in_view(&question.dialog, self.visitor_page);
        let pipeline = Pipeline {
            bot: "shop",
            steps: self.steps,
            threshold: self.threshold,
            patterns: &[],
            has_llm,
            llm_decides: self.llm_decides,
            source_links: true,
            has_webhook: false,
            base: &self.base,
            feedback: self.feedback,
            menu: &self.menu,
            texts: &self.texts,
            phrases: &phrases,
            is_closed: self.is_closed,
            articles_url: None,
        };
        pipeline.run(question, self).now_or_never().flatten().unwrap()
    }
}

pub(crate) const UNKNOWN: &str = "Which planet has the most moons?";

fn parking() -> (&'static str, Value) {
    let actions = json!([{ "label": "visit" }, { "handoff": { "team": "t3" } }]);
    ("Parking", json!({ "questions": ["Where can I park my bike?"], "answer": "In the yard.", "actions": actions }))
}

#[test]
fn entry_answers_with_its_actions() {
    let answer = Shop::with(&[parking()]).ask(&["where can I park my bike"], false);
    assert_eq!((answer.text.as_str(), answer.record.step), ("In the yard.", Some(Step::Knowledge)));
    assert_eq!(answer.acts, [Act::Label { label: "visit".into(), on: true }]);
    assert_eq!((answer.record.handoff, answer.team), (Some(HandoffReason::Entry), "t3".parse().ok()));
}

#[test]
fn an_email_is_answered_only_if_no_request_is_left() {
    let mut shop = Shop::with(&[("Bikes", json!({ "questions": ["Where can I park my bike?"], "answer": "Here." }))]);
    let step = |shop: &Shop, text: &str| shop.ask(&[text], false).record.step;
    let two = format!("Where can I park my bike? {UNKNOWN}");
    assert_eq!(step(&shop, &two), Some(Step::Knowledge));
    shop.is_email = true;
    assert_eq!(step(&shop, &two), Some(Step::Suggestions));
    assert_eq!(step(&shop, "Where can I park my bike? Also cancel order 99."), Some(Step::Suggestions));
    for rest in
        [", and please make it blue.", "\nplease make it blue", "，另外帮我换成蓝色。", "?\n\n另请退款", "?\nRefund me"]
    {
        assert_eq!(step(&shop, &format!("Where can I park my bike{rest}")), Some(Step::Suggestions), "{rest}");
    }
    assert_eq!(step(&shop, "Hello,\n\nwhere can I park my bike?\n\nThanks,\nLu"), Some(Step::Knowledge));
    for (subject, expected) in [
        ("Bikes", Step::Knowledge),
        ("Where can I park my bike", Step::Knowledge),
        ("Please make my order blue", Step::Suggestions),
        ("请帮我换成蓝色", Step::Suggestions),
        ("Cancel order 99", Step::Suggestions),
        ("Please refund", Step::Suggestions),
        ("退款", Step::Suggestions),
    ] {
        shop.subject = Some(subject);
        assert_eq!(step(&shop, "where can I park my bike?"), Some(expected), "{subject}");
    }
}

#[test]
fn human_request_takes_priority_and_keeps_entities() {
    let answer = Shop::with(&[parking()]).ask(&["Where can I park my bike?", "ann@example.com", "转人工"], false);
    assert_eq!((answer.record.handoff, answer.record.question_seq), (Some(HandoffReason::Requested), 3));
    assert!(matches!(&answer.acts[..], [Act::Attribute { name, .. }] if name == "email"), "{answer:?}");
}

#[test]
fn second_miss_hands_off_and_greeting_is_not_a_miss() {
    let shop = Shop::with(&[]);
    let first = shop.ask(&[UNKNOWN], false);
    assert_eq!(
        (first.record.step, first.choices.last().unwrap().as_str()),
        (Some(Step::Suggestions), "Talk to a person")
    );
    assert_eq!(shop.ask(&[UNKNOWN], true).record.handoff, Some(HandoffReason::LowConfidence));
    let greeting = shop.ask(&["你好"], true);
    assert_eq!((greeting.record.handoff, greeting.record.step), (None, None));
    assert_eq!(shop.ask(&[""], false).record.handoff, Some(HandoffReason::LowConfidence), "an image without text");
}

#[test]
fn every_offered_choice_gets_an_answer() {
    let shop = Shop::with(&[]);
    for entry in shop.base.entries.values() {
        assert_eq!(shop.ask(&[&entry.questions[0]], true).text, entry.answer, "{}", entry.questions[0]);
    }
}

#[test]
fn messages_sent_together_are_answered_in_order() {
    let answer = Shop::with(&[parking()]).ask(&["hi", "Where can I park my bike?", UNKNOWN], false);
    assert_eq!((answer.record.question_seq, answer.record.entries), (2, vec!["Parking".to_owned()]));
    let answer = Shop::with(&[parking()]).ask(&[UNKNOWN, "Where can I park my bike?"], false);
    assert_eq!((answer.record.question_seq, answer.record.step), (1, Some(Step::Suggestions)));
}

#[test]
fn passages_and_other_bots_entries_are_never_sent_verbatim() {
    let passage = ("Moons", json!({ "answer": "The planet Saturn has the most moons." }));
    let foreign = ("Staff", json!({ "questions": [UNKNOWN], "answer": "Internal.", "bots": ["staff"] }));
    let shop = Shop::with(&[passage, foreign]);
    *shop.llm.lock().unwrap() = Some(LlmOutcome::Skipped);
    assert_eq!(shop.ask(&[UNKNOWN], false).record.step, Some(Step::Suggestions));
    let sources = shop.sources.lock().unwrap();
    assert!(sources.contains(&"Moons".to_owned()) && !sources.contains(&"Staff".to_owned()), "{sources:?}");
}

#[test]
fn disabled_steps_are_skipped() {
    let steps = Steps { entities: false, sentiment: false, knowledge: false, suggestions: false };
    let answer = Shop { steps, ..Shop::with(&[parking()]) }.ask(&["Where can I park my bike?"], false);
    assert_eq!(answer.record.steps, [Step::HandoffIntent, Step::Fallback]);
}

#[test]
fn near_duplicates_list_only_other_entries() {
    let (base, questions) = (Shop::with(&[parking()]).base, ["where can i park my bike".to_owned()]);
    assert_eq!(base.near_duplicates("New", &questions), [("Parking".into(), "Where can I park my bike?".into())]);
    assert_eq!(base.near_duplicates("Parking", &questions), []);
}

#[test]
fn question_matches_despite_order_details() {
    let shop = Shop::with(&[]);
    for (text, entry) in [
        ("怎么退货？订单号 10241855，邮箱 a@b.example", "退换货"),
        ("How do I return an item? My order number is 10241855, email ann@b.example", "Returns"),
    ] {
        let answer = shop.ask(&[text], false);
        assert_eq!((answer.record.step, answer.record.entries), (Some(Step::Knowledge), vec![entry.to_owned()]));
    }
}
