//! The site's bot: the product's pipeline and matcher on a small knowledge base.

use crate::site::{DETAIL, Site};
use bots::{ActionOutcome, ActionRequest, BotMessage, EVENTS_MAX, HttpAction, KnowledgeBase, LlmOutcome, Message};
use bots::{Origin, Pipeline, Question, Services, Steps};
use channels::testing::ready;
use knowledge::detect::Phrases;
use matcher::{DEFAULT_THRESHOLD, Model, Ranker, Ranking};
use proto::ids::{BotId, SessionId};
use proto::log::command::{Event, EventBody, Party, Target};
use proto::model::bot::{BotAnswer, BotCandidate, BotParameters};
use proto::model::desk::{Condition, Predicate};
use proto::model::resources::Item;
use std::sync::LazyLock;

/// The answer to each is a marker.
pub const KNOWN_QUESTIONS: [&str; 3] =
    ["How long does shipping take?", "Which payment methods do you accept?", "Can I get a refund?"];
pub const UNKNOWN_QUESTIONS: [&str; 2] = ["Why does my kettle whistle?", "Is my zebra ready for collection?"];
const NAME: &str = "Bot";

struct Faq {
    base: KnowledgeBase,
    model: Model,
}

static FAQ: LazyLock<Faq> = LazyLock::new(|| {
    let item = |(number, question): (usize, &&str)| {
        let entry = serde_json::json!({ "questions": [question], "answer": format!("markerentry{number}") });
        Item { name: format!("entry{number}"), text: entry.to_string() }
    };
    let base = KnowledgeBase::new(1, KNOWN_QUESTIONS.iter().enumerate().map(item).collect());
    Faq { model: Model::train(&base.training_set(Some(NAME)).classes, None).unwrap(), base }
});

impl Site {
    /// Adds the bot, and before it one that gets nobody, but makes sessions keep a copy of the customer's detail.
    pub fn add_bot(&self) {
        let candidate = |id, when| BotCandidate {
            when,
            cooldown_ms: 0,
            terms: BotParameters { bot: BotId(id), name: NAME.into(), answer_ms: 60_000, idle_ms: 900_000, team: None },
        };
        let is_platinum =
            Condition { fact: format!("attribute.{DETAIL}"), test: Predicate::Is(vec!["platinum".into()]) };
        self.shards.0.lock().bots = [candidate(2, vec![is_platinum]), candidate(1, Vec::new())].into();
    }

    /// Lets the bot respond, if it has a question. Returns the marker of its answer, or `None` if it sent no answer.
    pub fn run_bot(&self, session: SessionId) -> Option<String> {
        let (view, events) =
            self.shards.read(Target::Session(session), |shard, rows| shard.bot_input(rows, session, EVENTS_MAX))?;
        let state = view.bot?;
        let pending = events.iter().filter(|event| event.seq > state.answered_seq);
        let pending = pending.filter_map(|event| Some(Message::new(event.seq, text_of(event, Party::Visitor)?)));
        let pipeline = Pipeline {
            bot: NAME,
            steps: Steps::default(),
            threshold: DEFAULT_THRESHOLD,
            patterns: &[],
            has_llm: false,
            llm_decides: false,
            source_links: true,
            has_webhook: false,
            base: &FAQ.base,
            feedback: false,
            menu: &[],
            texts: &[],
            phrases: &Phrases::default(),
            is_closed: false,
            articles_url: None,
        };
        let response = ready(pipeline.run(&Question::new(pending, &events, &view.facts), &*FAQ))?;
        self.shards.apply(response.into_command(session, state.bot));
        let events = self.shards.events(session);
        let added = events.iter().filter(|event| event.seq > view.head);
        let mut texts = added.filter_map(|event| text_of(event, Party::Bot(state.bot)));
        texts.find(|text| text.starts_with("marker")).map(str::to_owned)
    }
}

fn text_of(event: &Event, author: Party) -> Option<&str> {
    match &event.body {
        EventBody::Message { from, text, .. } if *from == author => Some(text.as_str()),
        _ => None,
    }
}

/// The bot has no LLM, plug-ins, actions or webhook.
impl Services for Faq {
    async fn rank(&self, text: &str) -> Ranking {
        Ranker { model: &self.model, index: Some(&self.base.index) }.rank(text, None).ranking
    }

    async fn ask_llm(&self, _: u64, _: Vec<llm::Source>) -> LlmOutcome {
        LlmOutcome::Skipped
    }

    async fn run_plugins(&self, _: &str, _: &mut BotAnswer) -> bool {
        false
    }

    async fn call_webhook(&self) -> bool {
        false
    }

    fn identity(&self, _: &str) -> Option<String> {
        None
    }

    fn origin(&self) -> Origin {
        Origin::Site
    }

    fn is_email(&self) -> bool {
        false
    }

    fn email_subject(&self) -> Option<&str> {
        None
    }

    fn action(&self, _: &str) -> Option<HttpAction> {
        None
    }

    fn is_test(&self) -> bool {
        false
    }

    async fn call_action(&self, _: &str, _: ActionRequest, _: Option<&BotMessage>) -> ActionOutcome {
        ActionOutcome::Failed("there is no network".into())
    }
}
