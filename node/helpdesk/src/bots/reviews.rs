//! The review queue: questions that a bot could not answer and an agent did.
//! Invariant: texts are read from their sessions for each request, so an erased or recalled question never appears.

use super::{assist, run};
use crate::tenant::{AsReader, Tenant};
use actix_web::HttpResponse;
use actix_web::web::{Data, Json};
use chat::Review;
use chat::limits::{RESOURCE_ITEMS_MAX, RESOURCE_NAME_BYTES_MAX};
use futures_util::{StreamExt, stream};
use node_base::http::problem::Problem;
use node_bots::Bots;
use node_services::app::App;
use node_services::auth::access::{Access, Scope};
use node_services::http::extractors::Answer;
use node_services::http::route::Route;
use node_services::resources::{items, write_many};
use node_services::transcript::lines;
use node_sockets::calls::shards::read_events;
use proto::ids::SessionId;
use proto::log::command::{AgentRole, Party};
use proto::model::reader::Reader;
use proto::model::resources::ItemKind;
use proto::peer::Page;
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

/// How many of the newest questions a request reads, and how many it reads concurrently.
const QUESTIONS_MAX: usize = 300;
const READS_MAX: usize = 16;
/// How many events after a question are searched for agents' replies.
const EVENTS_MAX: u64 = 100;
/// Longer questions and replies are truncated.
const QUESTION_BYTES_MAX: usize = 1_000;
const REPLY_BYTES_MAX: usize = 4 << 10;

pub fn routes() -> Vec<Route<Access>> {
    let write = Access::new(AgentRole::Admin, Scope::WriteDesk);
    vec![
        Route::get(
            "/v1/reviews",
            Access::new(AgentRole::Supervisor, Scope::ReadConversations),
            "reviews list",
            "List questions that bots could not answer",
            list,
        ),
        Route::post("/v1/reviews/dismiss", write, "reviews dismiss", "Remove questions from the review queue", dismiss)
            .audited(),
    ]
}

#[derive(Debug, Serialize, ToSchema)]
pub struct ReviewQueue {
    /// Groups of similar questions among the newest 300, the largest first.
    pub groups: Vec<ReviewGroup>,
}

#[derive(Debug, Serialize, ToSchema)]
pub struct ReviewGroup {
    pub count: usize,
    pub questions: Vec<ReviewQuestion>,
    /// The existing entry that is closest to the first question.
    pub entry: Option<String>,
}

#[derive(Debug, Clone, Serialize, ToSchema)]
pub struct ReviewQuestion {
    pub id: String,
    #[schema(value_type = String)]
    pub session: SessionId,
    pub question: String,
    /// The agents' messages after the question, separated by blank lines. Empty if no agent replied.
    pub reply: String,
    /// When the visitor asked, in milliseconds since 1970.
    pub at: u64,
}

/// Reads a question and its reply. Returns `Ok(None)` if the question no longer exists, or is only the number of a
/// choice.
async fn read(app: &App, reader: Reader, review: &Review) -> Result<Option<ReviewQuestion>, Problem> {
    let Review { id, session, question_seq, closed_seq } = review.clone();
    let limit = (closed_seq + 1).saturating_sub(question_seq).clamp(1, EVENTS_MAX) as u32;
    let (events, _) = read_events(app, reader, session, Page::After(question_seq.saturating_sub(1)), limit).await?;
    let role = |party| if matches!(party, Party::Agent(_)) { "agent" } else { "" }.to_owned();
    let (mut question, mut replies) = (String::new(), Vec::new());
    for line in lines(&events, false, role) {
        match line.text.filter(|text| !text.is_empty()) {
            Some(text) if line.seq == question_seq => question = text,
            Some(text) if line.from == "agent" => replies.push(text),
            _ => {}
        }
    }
    let mut reply = replies.join("\n\n");
    question.truncate(question.floor_char_boundary(QUESTION_BYTES_MAX));
    reply.truncate(reply.floor_char_boundary(REPLY_BYTES_MAX));
    let at = events.first().map_or(0, |event| event.ts_ms);
    Ok(question.contains(char::is_alphabetic).then_some(ReviewQuestion { id, session, question, reply, at }))
}

async fn list(app: Data<App>, bots: Data<Bots>, AsReader(reader): AsReader) -> Answer<ReviewQueue> {
    let site = reader.site();
    let newest =
        items(&app, site, ItemKind::Review).await?.into_iter().rev().filter_map(Review::of).take(QUESTIONS_MAX);
    let (app, mut questions, mut stale) = (&*app, Vec::new(), Vec::new());
    let mut reads = stream::iter(newest)
        .map(|review| async move { (read(app, reader, &review).await, review.id) })
        .buffered(READS_MAX);
    while let Some((found, id)) = reads.next().await {
        match found {
            Ok(Some(question)) => questions.push(question),
            Ok(None) => stale.push((id, None)),
            // The question's shard or the archive is unavailable, so a later request returns it.
            Err(_) => {}
        }
    }
    write_many(app, site, ItemKind::Review, stale).await?;
    let texts: Vec<&str> = questions.iter().map(|found| found.question.as_str()).collect();
    let members = |group: Vec<usize>| group.into_iter().map(|at| questions[at].clone()).collect::<Vec<_>>();
    let similar: Vec<_> = bots::group_similar(&texts).into_iter().map(members).collect();
    run(app, &bots, site, |bots, site| async move {
        let mut groups = Vec::new();
        for questions in similar {
            let (_, ranking) = assist::rank(&bots, &site, &questions[0].question).await?;
            let entry = ranking.plausible_matches().first().map(|found| found.name.clone());
            groups.push(ReviewGroup { count: questions.len(), questions, entry });
            tokio::task::yield_now().await;
        }
        Some(Json(ReviewQueue { groups }))
    })
    .await
}

#[derive(Debug, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct DismissReviewsBody {
    /// The IDs of the questions. Unknown ones are ignored.
    #[schema(max_items = 1000)]
    pub ids: Vec<String>,
}

async fn dismiss(
    app: Data<App>,
    Tenant(site): Tenant,
    Json(body): Json<DismissReviewsBody>,
) -> Result<HttpResponse, Problem> {
    if body.ids.len() as u64 > RESOURCE_ITEMS_MAX {
        return Err(Problem::refused("ids must have at most 1000 entries"));
    }
    let is_id = |id: &String| (1..=RESOURCE_NAME_BYTES_MAX).contains(&id.len()) && !id.contains(char::is_control);
    write_many(&app, site, ItemKind::Review, body.ids.into_iter().filter(is_id).map(|id| (id, None)).collect()).await?;
    Ok(HttpResponse::NoContent().finish())
}
