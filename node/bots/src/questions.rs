//! Answers one conversation's pending question on the leader: reads it, runs the pipeline, and proposes the result.
//! Invariant: the pipeline and the LLM get only the messages of this conversation that the visitor can see.

use super::actions::StoredAction;
use super::llm_calls::{Llm, LlmError, Purpose, answer_timeout};
use super::settings::Bot;
use super::typing::Typing;
use super::{Bots, ModelState, Search, Site};
use bots::{ActionOutcome, ActionRequest, BotMessage, EVENTS_MAX, HttpAction, Origin};
use bots::{CONVERSATION_ID, Dialog, KnowledgeBase, LlmOutcome, Message, Pipeline, Question, Response, Services};
use chat::SessionView;
use cluster::shard::Shard;
use llm::{Call, Format, Task, Turn};
use matcher::Ranking;
use node_base::clock::Clock;
use node_base::telemetry::cpu_time;
use node_services::transcript::{Line, lines};
use proto::ids::{BotId, SessionId};
use proto::log::command::{Command, Event, Party, Target};
use proto::model::action::{Act, Whose};
use proto::model::bot::{BotAnswer, HandoffReason, Step};
use proto::peer::{ShardCall, ShardReply};
use std::ops::ControlFlow::{self, Break, Continue};
use std::sync::{Arc, OnceLock};
use std::time::{Duration, Instant};
use xxhash_rust::xxh3::xxh3_128;

/// An LLM is asked after this long without a further message, so that several lines form one question.
const DEBOUNCE_DELAY: Duration = Duration::from_millis(600);
const META_TIMEOUT: Duration = Duration::from_secs(3);
const RETRY_AFTER: Duration = Duration::from_millis(200);
/// Larger answers, with their notes and buttons, are not cached.
const CACHED_BYTES_MAX: usize = 4 << 10;
const VISITOR: &str = "visitor";

/// One run of a bot's pipeline.
struct Run<'a> {
    bots: &'a Arc<Bots>,
    clock: Clock,
    site: &'a Arc<Site>,
    bot: &'a Bot,
    model: ModelState,
    llm: Option<Llm>,
    /// The action of this run. It is read once, so that its headers go to the URL that they were stored with.
    action: OnceLock<Option<StoredAction>>,
    /// Why the LLM gave no reply.
    llm_error: OnceLock<String>,
    /// See [`Bots::articles_url`].
    articles_url: Option<String>,
    question: Question,
    /// The messages of the conversation so far, with their seqs.
    history: Vec<(u64, Turn)>,
    /// `None` for a test in the admin pages.
    conversation: Option<(&'a Arc<Shard>, SessionId, &'a SessionView)>,
}

/// The messages among the events, without notes.
fn visible(events: &[Event]) -> Vec<Line> {
    lines(events, false, |party| if party == Party::Visitor { VISITOR.to_owned() } else { String::new() })
}

/// The messages among the events as an LLM gets them. Notes are never included.
pub fn turns(events: &[Event]) -> Vec<Turn> {
    visible(events).into_iter().filter_map(turn).map(|(_, turn)| turn).collect()
}

fn turn(line: Line) -> Option<(u64, Turn)> {
    Some((line.seq, Turn { from_visitor: line.from == VISITOR, text: line.text.filter(|text| !text.is_empty())? }))
}

/// The session, and the newest events of its last conversation.
fn read(shard: &Shard, session: SessionId) -> Option<(SessionView, Vec<Event>)> {
    let read = shard.peek(|state, rows| state.bot_input(rows, session, EVENTS_MAX));
    read.inspect_err(|error| shard.unreadable(error)).ok()?
}

impl Bots {
    /// Answers the session's pending question, or hands the conversation off if its bot is off. Retries until the
    /// question's deadline.
    pub(super) async fn handle_question(self: &Arc<Self>, shard: &Arc<Shard>, session: SessionId) {
        let mut started = Instant::now();
        let Some(epoch) = shard.serving() else { return };
        while shard.serving() == Some(epoch)
            && self.step(shard, session, Clock::SYSTEM, &mut started).await.is_continue()
        {
            tokio::time::sleep(RETRY_AFTER).await;
        }
    }

    /// Makes one attempt to answer. `started` is the time from which the bot's work is measured.
    async fn step(
        self: &Arc<Self>,
        shard: &Arc<Shard>,
        session: SessionId,
        clock: Clock,
        started: &mut Instant,
    ) -> ControlFlow<()> {
        let Some((view, events)) = read(shard, session) else { return Break(()) };
        let Some(state) = &view.bot else { return Break(()) };
        let site = self.site(view.site);
        let Some(bot) = self.enabled_bot(&site, state.bot).await else {
            let handoff = Command::Handoff { session, seen: view.head, reason: HandoffReason::Disabled };
            self.call(Target::Session(session), ShardCall::Propose(handoff)).await;
            return Break(());
        };
        if state.asked_seq == state.answered_seq {
            return Break(());
        }
        let Some(base) = self.base_of(&site).await else {
            return Continue(());
        };
        let lines = visible(&events);
        let pending = lines.iter().filter(|line| line.from == VISITOR && line.seq > state.answered_seq);
        let messages = pending.filter_map(|line| Some(Message::new(line.seq, line.text.as_deref()?)));
        let question = Question::new(messages, &events, &view.facts);
        let run = Run {
            bots: self,
            clock,
            site: &site,
            bot: &bot,
            action: OnceLock::new(),
            llm_error: OnceLock::new(),
            articles_url: self.articles_url_for(site.id, &base).await,
            model: self.model_of(&site, Some(&bot.name)).await,
            llm: bot.settings().llm.as_ref().and_then(|name| self.llm(site.id, name)).filter(|llm| llm.settings.on),
            question,
            history: lines.into_iter().filter_map(turn).collect(),
            conversation: Some((shard, session, &view)),
        };
        let mut recalled = Response::default();
        recalled.answer.record.question_seq = state.asked_seq;
        // A flow that asked the visitor to sign in continues without a message.
        let is_recalled = run.question.messages.is_empty() && run.question.dialog.signed_in().is_none();
        let response = if is_recalled { Some(recalled) } else { run.cached_answer(&base).await };
        let Some(response) = response else { return Break(()) };
        let record = &response.answer.record;
        let last = run.question.messages.last().filter(|last| last.seq == record.question_seq);
        if response.can_wait && last.is_some_and(|last| !knowledge::detect::has_question_mark(&last.text)) {
            let held = Instant::now();
            self.hold_miss(session, Duration::from_millis(state.due_ms.saturating_sub(clock.now_ms()))).await;
            // The metric measures the bot's work, not its wait for the visitor.
            *started += held.elapsed();
        }
        let step = record.step.or(record.steps.last().copied()).unwrap_or(Step::Fallback);
        let command = response.into_command(session, bot.id);
        match self.call(Target::Session(session), ShardCall::Propose(command)).await {
            ShardReply::Done => {
                metrics::histogram!("chat_bot_answer_seconds", "step" => step.name()).record(started.elapsed())
            }
            ShardReply::Refused(_) => metrics::counter!("chat_bot_rejected_total").increment(1),
            _ if clock.now_ms() < state.due_ms => return Continue(()),
            _ => {}
        }
        Break(())
    }

    async fn enabled_bot(&self, site: &Site, id: BotId) -> Option<Arc<Bot>> {
        let find = || self.bots_of(site).into_iter().find(|bot| bot.id == id && bot.settings().on);
        if let Some(bot) = find() {
            return Some(bot);
        }
        // This node may have just started, or not know a new bot yet.
        self.node()?.meta_catch_up(META_TIMEOUT).await;
        find()
    }

    /// What a bot would do with a visitor's first message, how it ranks the entries, and why its LLM gave no reply.
    /// Nothing is stored. There is no answer if a custom bot would get the message.
    pub async fn test(
        self: &Arc<Self>,
        site: &Arc<Site>,
        bot: &Bot,
        base: &KnowledgeBase,
        text: String,
        can_read_actions: bool,
    ) -> (Option<BotAnswer>, Ranking, Option<String>) {
        let (message, mut dialog) = (Message::new(1, &text), Dialog::default());
        dialog.note_language(&text);
        let run = Run {
            bots: self,
            clock: Clock::SYSTEM,
            site,
            bot,
            action: OnceLock::new(),
            llm_error: OnceLock::new(),
            articles_url: self.articles_url_for(site.id, base).await,
            model: site.model(Some(&bot.name)).unwrap_or_default(),
            llm: bot.settings().llm.as_ref().and_then(|name| self.llm(site.id, name)).filter(|llm| llm.settings.on),
            history: vec![(1, Turn { from_visitor: true, text })],
            question: Question { messages: vec![message], dialog, browser_language: String::new() },
            conversation: None,
        };
        let mut answer = run.answer(base).await.map(|response| response.answer);
        if let Some(answer) = answer.as_mut().filter(|_| !can_read_actions && run.action.get().is_some()) {
            answer.text = "This entry calls an action. To see its request, a key needs actions:read.".to_owned();
        }
        let is_llm_missing = bot.settings().llm_decides && run.llm.is_none();
        let missing = is_llm_missing.then(|| "the bot has no LLM, or its LLM is turned off".to_owned());
        let llm_error = run.llm_error.get().cloned().or(missing);
        (answer, run.rank(&run.question.messages[0].text).await, llm_error)
    }

    /// Adds a private note with a summary after a handoff, if the bot has an LLM. The handoff never waits for it.
    pub(super) async fn summarize(
        self: &Arc<Self>,
        shard: &Arc<Shard>,
        session: SessionId,
        bot: BotId,
        seq: u64,
    ) -> Option<()> {
        let site = self.site(shard.peek(|state, rows| state.is_open(rows, session)).ok()??.0);
        let bot = self.bots_of(&site).into_iter().find(|known| known.id == bot)?;
        let llm = self.llm(site.id, bot.settings().llm.as_ref()?).filter(|llm| llm.settings.on)?;
        // An encrypted conversation would refuse the summary.
        let (view, events) = read(shard, session).filter(|(view, _)| !view.is_encrypted)?;
        let (first_seq, _) = node_services::transcript::conversation(&events, None)?;
        let history = turns(&events[events.partition_point(|event| event.seq < first_seq)..]);
        // An agent reads a single question faster than its summary.
        history.iter().filter(|turn| turn.from_visitor).nth(1)?;
        let (task, user) = (Task::Summary { history, notes: Vec::new() }, user_of(session, true));
        let reply = self
            .call_llm(&site, &llm, Purpose::Assist, |endpoint| Call::assist(endpoint, &task, &user), |_| {})
            .await
            .ok()?;
        // The visitor may have been erased in the meantime.
        read(shard, session).filter(|(now, _)| now.conversations == view.conversations && !now.is_encrypted)?;
        let (from, device, cid) = (Party::Bot(bot.id), bot.display_name().into(), format!("summary-{seq}").into());
        let act = Act::Note { text: reply.text, mentions: Vec::new() };
        shard.propose_and_wait(&Command::Act { session, site: Some(site.id), from, device, n: 0, cid, act }).await;
        Some(())
    }
}

/// Identifies a session to an LLM service without revealing its id. Some services keep a memory for each user, so
/// agents' requests, which may contain notes, use a different user ID than the visitor's.
pub fn user_of(session: SessionId, is_agent: bool) -> String {
    hex::encode(&node_base::util::secrets::hash_token(&format!("{session} {is_agent}"))[..16])
}

/// The form of a text in the key of the answer cache. It keeps everything that an LLM could read as an instruction, so
/// that one visitor cannot choose the answer that others get.
fn cache_key_text(text: &str) -> String {
    text.split_whitespace().collect::<Vec<_>>().join(" ").trim_end_matches(['?', '？', '.', '。']).to_lowercase()
}

impl Run<'_> {
    /// The messages for an LLM. The first email starts with its subject, which can be a request of its own.
    fn history_up_to(&self, seq: u64) -> Vec<Turn> {
        let earlier = self.history.iter().filter(|(known, _)| *known <= seq);
        let mut turns: Vec<Turn> = earlier.map(|(_, turn)| turn.clone()).collect();
        if let Some(subject) = self.email_subject()
            && let Some(first) = turns.iter_mut().find(|turn| turn.from_visitor)
            && !first.text.contains(subject)
        {
            first.text = format!("{subject}\n\n{}", first.text);
        }
        turns
    }

    fn pages_in_view(&self, base: &KnowledgeBase) -> Vec<String> {
        let facts = self.conversation.iter().flat_map(|(_, _, view)| &view.facts);
        let mut page = facts.filter(|(name, _)| name == "page").map(|(_, address)| address.as_str());
        base.pages_in_view(&self.question.dialog, page.next().unwrap_or_default())
    }

    async fn answer(&self, base: &KnowledgeBase) -> Option<Response> {
        let patterns = self.bots.patterns_of(self.site, self.bot).await;
        let is_closed = self.site.desk.lock().is_closed;
        let settings = self.bot.settings();
        let pipeline = Pipeline {
            bot: &self.bot.name,
            steps: settings.steps,
            threshold: settings.threshold as f32,
            patterns: &patterns.all,
            has_llm: self.llm.is_some(),
            llm_decides: settings.llm_decides,
            source_links: settings.source_links,
            has_webhook: settings.webhook,
            base,
            feedback: settings.feedback,
            menu: &settings.menu,
            texts: &settings.texts,
            phrases: &self.bot.phrases,
            is_closed,
            articles_url: self.articles_url.as_deref(),
        };
        pipeline.run(&self.question, self).await
    }

    /// Uses the cache for a chat's first question, whose answer depends only on its text and page.
    async fn cached_answer(&self, base: &KnowledgeBase) -> Option<Response> {
        let is_first = self.history.iter().filter(|(_, turn)| turn.from_visitor).count() == 1
            && self.question.dialog.last_turn.is_none();
        // Dify and Coze keep their own knowledge and memory, and plug-ins look things up.
        let is_stateless = self.llm.as_ref().is_none_or(|llm| llm.settings.format == Format::Openai)
            && self.bot.settings().plugins.is_empty();
        let ([message], true) = (&self.question.messages[..], is_first && is_stateless && !self.is_email()) else {
            return self.answer(base).await;
        };
        let llm = self.llm.as_ref().map(|llm| (&llm.settings.url, &llm.settings.model));
        let made_from =
            (self.site.id, &self.bot.name, &self.bot.json, llm, base.revision, &self.articles_url, self.model.key);
        let history: Vec<String> = self.history.iter().map(|(_, turn)| cache_key_text(&turn.text)).collect();
        let history = (history, self.pages_in_view(base));
        // The labels of the feedback buttons depend on the language.
        let language = (!self.bot.settings().texts.is_empty()).then_some(&self.question.browser_language);
        let key = xxh3_128(&proto::codec::encode_bare(&(made_from, language, history, cache_key_text(&message.text))));
        if let Some(mut response) = self.bots.answers.lock().get(&key).cloned() {
            metrics::counter!("chat_bot_cache_hits_total").increment(1);
            response.answer.record.question_seq = message.seq;
            return Some(response);
        }
        let response = self.answer(base).await?;
        let answer = &response.answer;
        let has_entities = answer.acts.iter().any(|act| matches!(act, Act::Attribute { .. }));
        if matches!(answer.record.step, Some(Step::Knowledge | Step::Llm))
            && !has_entities
            && !response.is_personal
            && proto::codec::encode_bare(answer).len() <= CACHED_BYTES_MAX
        {
            self.bots.answers.lock().put(key, response.clone());
        }
        Some(response)
    }
}

impl Services for Run<'_> {
    async fn rank(&self, text: &str) -> Ranking {
        let base = self.site.base().filter(|_| self.bot.stored.model_file.is_none());
        let settings = self.bot.settings();
        // The encoder also finds the sources of an LLM that decides.
        let threshold = if settings.llm_decides && self.llm.is_some() { 1.0 } else { settings.threshold as f32 };
        let pages = base.as_ref().map(|base| self.pages_in_view(base)).unwrap_or_default();
        let search = Search { bot: Some(&self.bot.name), base, text, threshold, pages };
        let ranking = std::pin::pin!(self.bots.rank(self.site, search));
        cpu_time::measure_future((self.site.id, None), ranking).await
    }

    async fn ask_llm(&self, question_seq: u64, sources: Vec<llm::Source>) -> LlmOutcome {
        let (Some(llm), settings) = (&self.llm, self.bot.settings()) else { return LlmOutcome::Skipped };
        let attributes = self.conversation.iter().flat_map(|(_, _, view)| &view.attributes);
        let mut ids = attributes.filter(|(whose, name, _)| *whose == Whose::Conversation && name == CONVERSATION_ID);
        let base = self.site.base().unwrap_or_default();
        let is_flow = |source: &&llm::Source| base.entries.get(&source.name).is_some_and(knowledge::Entry::is_flow);
        let question = llm::Question {
            flows: sources.iter().filter(is_flow).map(|source| source.name.clone()).collect(),
            bot_name: self.bot.display_name().to_owned(),
            instructions: settings.instructions.clone(),
            history: self.history_up_to(question_seq),
            sources,
            allow_unsourced: settings.allow_unsourced,
            user: user_of(self.conversation.map_or(SessionId(0), |(_, session, _)| session), false),
            conversation_id: ids.next().map(|(_, _, id)| id.clone()),
        };
        // The call must fail before the question is due, or it is cancelled and its failure is not recorded.
        let timeout = answer_timeout(settings.answer_s);
        let due_ms = self.conversation.and_then(|(_, _, view)| view.bot.as_ref()).map(|state| state.due_ms);
        let left = due_ms.map_or(timeout, |due_ms| Duration::from_millis(due_ms.saturating_sub(self.clock.now_ms())));
        let purpose = Purpose::Answer(left.saturating_sub(2 * DEBOUNCE_DELAY).clamp(timeout / 2, timeout));
        let typing = Typing::default();
        let call = self.bots.call_llm(
            self.site,
            llm,
            purpose,
            |endpoint| Call::answer(endpoint, &question),
            |text| typing.add(text),
        );
        let result = match self.conversation {
            Some((shard, session, _)) => {
                let after_silence = async {
                    tokio::time::sleep(DEBOUNCE_DELAY).await;
                    call.await
                };
                Box::pin(typing.show_during(self.bots, shard, session, self.bot, after_silence)).await
            }
            None => call.await,
        };
        if let Err(error) = &result {
            self.llm_error.get_or_init(|| error.to_string());
        }
        match result {
            Ok(reply) => LlmOutcome::Reply(reply),
            Err(LlmError::Outage(_) | LlmError::Unterminated(_)) => LlmOutcome::Outage,
            Err(LlmError::Limit(_) | LlmError::Unusable(_) | LlmError::ContextFull) => LlmOutcome::Skipped,
        }
    }

    async fn run_plugins(&self, text: &str, answer: &mut BotAnswer) -> bool {
        let conversation = self.conversation.map(|(_, session, view)| (session, view));
        Box::pin(self.bots.run_plugins(self.site.id, self.bot, conversation, text, answer)).await
    }

    fn identity(&self, claim: &str) -> Option<String> {
        match self.conversation {
            Some((_, _, view)) => view.identity.as_ref()?.get(claim).map(str::to_owned),
            None => Some(format!("test-{claim}")),
        }
    }

    fn origin(&self) -> Origin {
        self.conversation.map_or(Origin::Site, |(_, _, view)| self.bots.origin(view))
    }

    fn is_email(&self) -> bool {
        self.conversation.is_some_and(|(_, _, view)| view.channel.name() == "email")
    }

    fn email_subject(&self) -> Option<&str> {
        let link = self.conversation?.2.link.as_ref().filter(|_| self.is_email())?;
        link.to.thread.lines().next().filter(|subject| !subject.is_empty())
    }

    fn action(&self, name: &str) -> Option<HttpAction> {
        let stored = self.action.get_or_init(|| self.bots.action(self.site.id, name));
        stored.as_ref().map(|stored| stored.settings.clone())
    }

    fn is_changing(&self, name: &str) -> bool {
        self.bots.action(self.site.id, name).is_some_and(|action| action.settings.method != bots::Method::Get)
    }

    fn is_test(&self) -> bool {
        self.conversation.is_none()
    }

    async fn call_action(
        &self,
        name: &str,
        request: ActionRequest,
        confirmation: Option<&BotMessage>,
    ) -> ActionOutcome {
        let (Some((shard, session, _)), Some(Some(action))) = (self.conversation, self.action.get()) else {
            return ActionOutcome::Failed("its action does not exist".to_owned());
        };
        let mut key = None;
        if let Some(confirmation) = confirmation {
            key = Box::pin(self.bots.announce_action(self.site.id, session, self.bot, name, confirmation)).await;
            if key.is_none() {
                return ActionOutcome::Failed("the note about its action could not be stored".to_owned());
            }
        }
        let (typing, call) = (Typing::default(), Box::pin(self.bots.send_action(self.site.id, action, request, key)));
        typing.show_during(self.bots, shard, session, self.bot, call).await
    }

    async fn call_webhook(&self) -> bool {
        let Some((_, session, view)) = self.conversation else { return true };
        self.bots.send_question(session, view, &self.question.messages).await
    }
}
