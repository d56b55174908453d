//! The routes that let an agent take over a conversation from its bot, and let a custom bot answer.

use crate::names::Named;
use crate::tenant::AsReader;
use actix_web::HttpResponse;
use actix_web::web::{Data, Path, ReqData};
use node_base::http::problem::Problem;
use node_bots::Bots;
use node_services::app::App;
use node_services::auth::access::{Access, Caller, Scope, Who};
use node_services::http::route::Route;
use node_sockets::calls::sessions::{SessionPath, read_site_session};
use node_sockets::calls::shards::call_session;
use proto::ids::TeamId;
use proto::log::command::{AgentRole, Command};
use proto::model::bot::{BotAnswer, BotRecord, HandoffReason, Step};
use proto::peer::ShardCall;
use serde::Deserialize;
use utoipa::ToSchema;

pub fn routes() -> Vec<Route<Access>> {
    let own = Access::new(AgentRole::Agent, Scope::Nothing);
    let keys_only = Access { role: None, ..Access::new(AgentRole::Agent, Scope::WriteConversations) };
    vec![
        Route::post(
            "/v1/conversations/{session}/takeover",
            own,
            "conversations take-over",
            "Take over a conversation from its bot",
            take_over,
        )
        .unaudited()
        .once(),
        Route::post(
            "/v1/conversations/{session}/answers",
            keys_only,
            "conversations answer",
            "Answer a question as a custom bot",
            answer,
        )
        .unaudited()
        .once(),
    ]
}

fn no_bot() -> Problem {
    Problem::conflict("no bot has this conversation any more")
}

/// Succeeds even if the caller already has the conversation.
async fn take_over(app: Data<App>, caller: ReqData<Caller>, path: Path<SessionPath>) -> Result<HttpResponse, Problem> {
    let Who::Agent { agent, .. } = caller.who else { return Err(Problem::refused("only agents can take over")) };
    let view = read_site_session(&app, caller.reader(), &path.session).await?;
    if view.agent != Some(agent) {
        view.bot.as_ref().ok_or_else(no_bot)?;
        let (session, seen) = (view.session, view.head);
        call_session(&app, session, ShardCall::Propose(Command::ReassignIfUnchanged { session, agent, seen })).await?;
    }
    Ok(HttpResponse::NoContent().finish())
}

/// A custom bot's response. Send `text`, `handoff`, or both.
#[derive(Debug, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct BotAnswerBody {
    /// The `question_seq` of the question. A second response to the same question is ignored.
    pub question_seq: u64,
    /// The answer in Markdown, up to 16 KiB.
    #[serde(default)]
    #[schema(max_length = 16384)]
    pub text: String,
    /// Up to 6 quick replies, each up to 200 bytes.
    #[serde(default)]
    #[schema(max_items = 6)]
    pub choices: Vec<String>,
    /// Set to true to hand the conversation off after the answer.
    #[serde(default)]
    pub handoff: bool,
    /// The team that gets the handoff.
    #[schema(value_type = Option<String>, example = "t2")]
    pub team: Option<TeamId>,
}

async fn answer(
    app: Data<App>,
    bots: Data<Bots>,
    AsReader(reader): AsReader,
    path: Path<SessionPath>,
    Named(body): Named<BotAnswerBody>,
) -> Result<HttpResponse, Problem> {
    let site = reader.site();
    let BotAnswerBody { question_seq, text, choices, handoff, team } = body;
    let view = read_site_session(&app, reader, &path.session).await?;
    let (session, bot) = (view.session, view.bot.as_ref().ok_or_else(no_bot)?.id);
    if !bots.bots_of(&bots.site(site)).iter().any(|known| known.id == bot && known.settings().webhook) {
        return Err(Problem::conflict("this conversation's bot is not a custom bot"));
    }
    if text.is_empty() && !handoff {
        return Err(Problem::refused("send text, handoff, or both"));
    }
    let (step, handoff) = ((!text.is_empty()).then_some(Step::Webhook), handoff.then_some(HandoffReason::Llm));
    let record = BotRecord { question_seq, step, steps: vec![Step::Webhook], handoff, ..BotRecord::default() };
    let answer = Box::new(BotAnswer { text, choices, record, team, ..BotAnswer::default() });
    call_session(&app, session, ShardCall::Propose(Command::BotAnswer { session, bot, answer })).await?;
    Ok(HttpResponse::NoContent().finish())
}
