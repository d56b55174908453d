//! Helps agents write: suggested replies from the knowledge base, and drafts, rewrites, summaries and translations from
//! an LLM.
//! Invariant: nothing is stored or sent to the visitor, and only a summary reads private notes.

use super::run;
use crate::customers::directory::panel::known_or_session;
use crate::tenant::{AsReader, Tenant};
use actix_web::HttpResponse;
use actix_web::web::{Bytes, Data, Json, Path, ReqData};
use bots::{KnowledgeBase, LastTurn};
use chat::limits::TEXT_BYTES_MAX;
use knowledge::article::chat_text;
use llm::{Call, Style, Task};
use matcher::{DEFAULT_THRESHOLD, Ranking};
use node_base::http::problem::Problem;
use node_base::shedding::{self, Work};
use node_bots::llm_calls::{Llm, Purpose};
use node_bots::{Bots, Search, Site, turns, user_of};
use node_services::app::App;
use node_services::auth::access::{Access, Caller, Scope, Who};
use node_services::http::extractors::Answer;
use node_services::http::route::Route;
use node_services::transcript;
use node_sockets::calls::sessions::{SessionPath, SessionView, read_site_session};
use node_sockets::calls::shards::read_events;
use proto::ids::{SessionId, SiteId};
use proto::log::command::{AgentRole, Event};
use proto::model::desk::RoutingRequest;
use proto::model::reader::Reader;
use proto::peer::Page;
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};
use std::sync::Arc;
use std::time::Duration;
use utoipa::ToSchema;

/// How many of the newest events are read.
const EVENTS_MAX: u32 = 100;
/// How long a request waits for a site's first model on this node.
const MODEL_WAIT: Duration = Duration::from_secs(2);
const SUGGESTIONS_MAX: usize = 3;

pub fn routes() -> Vec<Route<Access>> {
    let read = Access::new(AgentRole::Agent, Scope::ReadConversations);
    let own = Access::new(AgentRole::Agent, Scope::Nothing);
    vec![
        Route::post(
            "/v1/conversations/{session}/suggestions",
            read,
            "conversations suggest",
            "Suggest replies from the knowledge base",
            suggestions,
        )
        .unaudited()
        .once(),
        Route::get("/v1/assist", read, "assist status", "Check whether agent assist is on", status),
        Route::post(
            "/v1/conversations/{session}/assist",
            own,
            "conversations assist",
            "Draft, rewrite, summarize or translate with an LLM",
            assist,
        )
        .unaudited()
        .once()
        .sends(&["text/event-stream"]),
    ]
}

#[derive(Debug, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct SuggestionsBody {
    /// The text to find entries for. Default: the visitor's last message.
    #[schema(max_length = 16384)]
    pub text: Option<String>,
}

#[derive(Debug, Serialize, ToSchema)]
pub struct Suggestions {
    /// Up to three entries, best first.
    pub suggestions: Vec<SuggestedReply>,
}

#[derive(Debug, Serialize, ToSchema)]
pub struct SuggestedReply {
    pub entry: String,
    /// The entry's answer, in the Markdown of chat messages.
    pub answer: String,
    pub score: f32,
    /// Whether the entry is internal, and not meant to be sent as it is.
    pub agents_only: bool,
}

/// The newest events of the session's last conversation.
async fn last_conversation(app: &App, reader: Reader, session: SessionId) -> Result<Vec<Event>, Problem> {
    let (mut events, _) = read_events(app, reader, session, Page::Latest, EVENTS_MAX).await?;
    let first = transcript::conversation(&events, None).map_or(0, |(first, _)| first);
    events.retain(|event| event.seq >= first);
    Ok(events)
}

fn last_question(events: &[Event]) -> String {
    turns(events).into_iter().rfind(|turn| turn.from_visitor).map(|turn| turn.text).unwrap_or_default()
}

/// Leaves out the trimmed lines of emails, which the visitor wrote and which would displace the team's notes.
fn notes(events: &[Event]) -> Vec<String> {
    let trimmed = events.iter().filter(|event| chat::trimmed_note_target(&event.body).is_some());
    let trimmed: Vec<u64> = trimmed.map(|event| event.seq).collect();
    let lines = transcript::lines(events, true, |_| String::new()).into_iter();
    lines.filter(|line| line.note && !trimmed.contains(&line.seq)).filter_map(|line| line.text).collect()
}

/// The lowercase names of the bots whose conditions the visitor meets.
async fn bots_for(app: &Data<App>, bots: &Bots, site: SiteId, view: &SessionView) -> Result<Vec<String>, Problem> {
    let facts = Box::pin(known_or_session(app, site, view.session)).await?.0.internal.facts();
    let visitor = RoutingRequest { facts, channel: view.channel.channel(), ..RoutingRequest::default() };
    let all = bots.bots_of(&bots.site(site));
    let matching = all.iter().filter(|bot| bot.is_for(&visitor, app.cluster.version()));
    Ok(matching.map(|bot| bot.name.to_lowercase()).collect())
}

/// An entry that is limited to some bots applies only to their visitors.
fn is_for_visitor(entry: &knowledge::Entry, bot_names: &[String]) -> bool {
    entry.bots.is_empty() || entry.bots.iter().any(|name| bot_names.contains(&name.to_lowercase()))
}

/// Ranks the entries of all bots.
pub(super) async fn rank(bots: &Arc<Bots>, site: &Arc<Site>, text: &str) -> Option<(Arc<KnowledgeBase>, Ranking)> {
    let base = bots.base_of(site).await?;
    if !base.entries.is_empty() {
        let _ = tokio::time::timeout(MODEL_WAIT, bots.model_of(site, None)).await;
    }
    let search = Search { bot: None, base: Some(base.clone()), text, threshold: DEFAULT_THRESHOLD, pages: Vec::new() };
    Some((base, bots.rank(site, search).await))
}

async fn suggestions(
    app: Data<App>,
    bots: Data<Bots>,
    caller: ReqData<Caller>,
    path: Path<SessionPath>,
    Json(SuggestionsBody { text }): Json<SuggestionsBody>,
) -> Answer<Suggestions> {
    let site = caller.site;
    let view = read_site_session(&app, caller.reader(), &path.session).await?;
    let session = view.session;
    let bot_names = bots_for(&app, &bots, site, &view).await?;
    let query = text.clone().unwrap_or_default();
    let text = match text {
        Some(text) => text,
        None => last_question(&last_conversation(&app, caller.reader(), session).await?),
    };
    let (articles_url, base, ranking) = run(&app, &bots, site, |bots, site| async move {
        let (base, ranking) = rank(&bots, &site, &text).await?;
        Some((bots.articles_url_for(site.id, &base).await, base, ranking))
    })
    .await?;
    let text_of = |name: &str| chat_text(name, &base.entries[name], articles_url.as_deref()).into_owned();
    let reply = |found: &matcher::Match| {
        let entry = base.answer(&found.name, None).filter(|entry| !entry.is_flow())?;
        let answer = is_for_visitor(entry, &bot_names).then(|| text_of(&found.name))?;
        Some(SuggestedReply { entry: found.name.clone(), answer, score: found.score, agents_only: entry.agents_only })
    };
    let mut suggestions: Vec<SuggestedReply> = ranking.plausible_matches().iter().filter_map(reply).collect();
    // No LLM reads an internal passage, so only an agent's own search can find it.
    let is_internal_passage = |name: &str| {
        let entry = &base.entries[name];
        entry.agents_only && entry.questions.is_empty() && is_for_visitor(entry, &bot_names)
    };
    for name in base.index.search(&query, SUGGESTIONS_MAX.saturating_sub(suggestions.len()), is_internal_passage) {
        let answer = text_of(name);
        suggestions.push(SuggestedReply { entry: name.to_owned(), answer, score: 0.0, agents_only: true });
    }
    // A program may pass its suggestions on to the visitor.
    suggestions.retain(|reply| !reply.agents_only || matches!(caller.who, Who::Agent { .. }));
    Ok(Json(Suggestions { suggestions }))
}

#[derive(Debug, Serialize, ToSchema)]
pub struct AssistStatus {
    /// Whether the site has an LLM that agents may use.
    pub on: bool,
}

fn assist_llm(bots: &Bots, site: SiteId) -> Option<Llm> {
    bots.llms(site).into_iter().find(|llm| llm.settings.on && llm.settings.assist)
}

async fn status(bots: Data<Bots>, Tenant(site): Tenant) -> Answer<AssistStatus> {
    Ok(Json(AssistStatus { on: assist_llm(&bots, site).is_some() }))
}

#[derive(Debug, Clone, Copy, Deserialize, ToSchema)]
#[serde(rename_all = "lowercase")]
pub enum AssistTask {
    /// Writes a reply from the knowledge base.
    Draft,
    Rewrite,
    /// Summarizes the conversation, including its private notes.
    Summary,
    Translate,
}

#[derive(Debug, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct AssistBody {
    pub task: AssistTask,
    /// The text to rewrite or translate.
    #[schema(max_length = 16384)]
    pub text: Option<String>,
    /// How to rewrite the text.
    pub style: Option<Style>,
    /// The language to translate into, such as `en` or `zh-CN`.
    #[schema(max_length = 64)]
    pub language: Option<String>,
}

impl AssistBody {
    /// The task and its name. A draft's sources are added later.
    fn task(self, events: &[Event]) -> Result<(Task, &'static str), Problem> {
        let text = self.text.filter(|text| !text.trim().is_empty() && text.len() <= TEXT_BYTES_MAX);
        let text = text.ok_or_else(|| Problem::refused("text must be 1 to 16384 bytes"));
        Ok(match self.task {
            AssistTask::Draft => (Task::Draft { history: turns(events), sources: Vec::new() }, "draft"),
            AssistTask::Rewrite => {
                let style = self.style.ok_or_else(|| Problem::refused("style is required to rewrite a text"))?;
                (Task::Rewrite { text: text?, style }, "rewrite")
            }
            AssistTask::Summary => (Task::Summary { history: turns(events), notes: notes(events) }, "summary"),
            AssistTask::Translate => {
                let language = self.language.filter(|language| (1..=64).contains(&language.len()));
                let language = language.ok_or_else(|| Problem::refused("language must be 1 to 64 bytes"))?;
                (Task::Translate { text: text?, language }, "translate")
            }
        })
    }
}

/// Streams the LLM's text as server-sent events. Closing the connection cancels the call.
async fn assist(
    app: Data<App>,
    bots: Data<Bots>,
    AsReader(reader): AsReader,
    path: Path<SessionPath>,
    Json(body): Json<AssistBody>,
) -> Result<HttpResponse, Problem> {
    let site = reader.site();
    let view = read_site_session(&app, reader, &path.session).await?;
    let session = view.session;
    let bot_names = bots_for(&app, &bots, site, &view).await?;
    shedding::admit(Work::Llm)?;
    let llm = assist_llm(&bots, site)
        .ok_or_else(|| Problem::refused("agent assist is off: an admin can turn it on for an LLM"))?;
    let events = last_conversation(&app, reader, session).await?;
    let ((mut task, name), question) = (body.task(&events)?, last_question(&events));
    metrics::counter!("chat_assist_requests_total", "task" => name).increment(1);
    // Every event but the last has at least one byte of the LLM's text, so the queue cannot fill up.
    let (sender, mut receiver) = tokio::sync::mpsc::channel::<Value>(llm::TEXT_BYTES_MAX + 1);
    let (site, bots) = (bots.site(site), bots.into_inner());
    app.hub.spawn(async move {
        let work = async {
            if let Task::Draft { history, sources } = &mut task
                && let Some((base, ranking)) = rank(&bots, &site, &question).await
            {
                let before = history.iter().rev().filter(|turn| turn.from_visitor).nth(1);
                let last = LastTurn {
                    question: before.map(|turn| turn.text.clone()).unwrap_or_default(),
                    entries: Vec::new(),
                };
                *sources = base.sources(&ranking, &last, None);
                sources.retain(|source| base.entries.get(&source.name).is_none_or(|it| is_for_visitor(it, &bot_names)));
            }
            let (user, send) = (user_of(session, true), |event: Value| drop(sender.try_send(event)));
            let on_text = |text: &str| {
                if !text.is_empty() {
                    send(json!({ "text": text }))
                }
            };
            match bots
                .call_llm(&site, &llm, Purpose::Assist, |endpoint| Call::assist(endpoint, &task, &user), on_text)
                .await
            {
                Ok(reply) => send(json!({ "done": true, "sources": reply.sources })),
                Err(error) => send(json!({ "error": error.to_string() })),
            }
        };
        tokio::select! {
            () = Box::pin(work) => {}
            () = sender.closed() => {}
        }
    });
    let frame = |event: Value| Ok::<_, std::convert::Infallible>(Bytes::from(format!("data: {event}\n\n")));
    let events =
        futures_util::stream::poll_fn(move |context| receiver.poll_recv(context).map(|event| event.map(frame)));
    Ok(HttpResponse::Ok()
        .content_type("text/event-stream")
        .insert_header(("cache-control", "no-store"))
        .streaming(events))
}

#[cfg(test)]
mod tests {
    use super::*;
    use proto::log::command::{EventBody, Party};
    use proto::model::action::Act;
    use proto::model::channel::DEVICE;

    #[test]
    fn summary_reads_notes_but_not_the_trimmed_lines_of_emails() {
        let note = |seq: u64, cid: String, text: &str| {
            let act = Act::Note { text: text.to_owned(), mentions: Vec::new() };
            let body = EventBody::Act { from: Party::System, device: DEVICE.into(), n: 0, cid: cid.into(), act };
            Event { seq, ts_ms: 0, body }
        };
        let events = [note(2, chat::trimmed_note_cid(1), "On Monday, Shop wrote:"), note(3, "c".into(), "Refunded")];
        assert_eq!(notes(&events), ["Refunded"]);
    }
}
