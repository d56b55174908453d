//! The routes by which a visitor's page gets its greeting and reports conversions.

use crate::gateway::read_body;
use actix_web::web::{Bytes, Data, Json};
use actix_web::{HttpRequest, HttpResponse};
use chat::text::is_same;
use node_base::http::problem::Problem;
use node_base::rate_limit_rules::Limit;
use node_bots::experiments::Experiment;
use node_bots::experiments::settings::GOAL_BYTES_MAX;
use node_services::app::App;
use node_services::auth::visitor_login;
use node_services::http::extractors::Answer;
use node_sockets::calls::sessions::{self, SessionView};
use node_sockets::calls::shards::{call_session, call_shard, done};
use node_sockets::rate_limits::Key;
use proto::ids::SessionId;
use proto::log::command::{Command, Target};
use proto::model::experiment::ExperimentStep;
use proto::model::reader::Reader;
use proto::peer::{ShardCall, ShardReply};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use utoipa::ToSchema;

#[derive(Debug, Default, Serialize, ToSchema)]
pub struct VisitorVariant {
    /// The greeting by language. If empty, show the site's greeting.
    greeting: BTreeMap<String, String>,
}

#[derive(Debug, Default, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct Conversion {
    /// What the visitor did.
    #[schema(max_length = 64, example = "purchase")]
    goal: Option<String>,
}

/// Enrolls the visitor in the experiments that test a greeting, whichever variant they get.
pub async fn enroll(app: Data<App>, request: HttpRequest) -> Answer<VisitorVariant> {
    let (view, experiments) = admit(&app, &request).await?;
    let (session, mut response) = (view.session, VisitorVariant::default());
    let shard = app.cluster.router.shard_of(Target::Session(session));
    for (variant, assignment) in experiments
        .iter()
        .filter(|experiment| experiment.has_greeting())
        .filter_map(|experiment| experiment.assign(session))
    {
        match call_shard(&app, shard, step(session, ExperimentStep::Enroll(assignment))).await {
            ShardReply::Done if response.greeting.is_empty() => response.greeting.clone_from(&variant.greeting),
            // The visitor does not meet the experiment's conditions.
            ShardReply::Refused(_) => {}
            other => drop(done(other)?),
        }
    }
    Ok(Json(response))
}

pub async fn convert(
    app: Data<App>,
    request: HttpRequest,
    body: Result<Bytes, actix_web::Error>,
) -> Result<HttpResponse, Problem> {
    let (view, experiments) = admit(&app, &request).await?;
    let Conversion { goal } = read_body(&request, body).map_err(|error| Problem::bad_request(error.message))?;
    let goal = goal.unwrap_or_default();
    if goal.len() > GOAL_BYTES_MAX {
        return Err(Problem::bad_request("goal must be at most 64 bytes"));
    }
    let is_goal = |experiment: &&Experiment| {
        experiment.settings.goal.as_ref().is_none_or(|wanted| is_same(wanted.trim(), goal.trim()))
    };
    let experiments: Vec<u64> =
        experiments.iter().filter(|experiment| experiment.settings.on).filter(is_goal).map(Experiment::id).collect();
    // Many visitors chat anonymously, and then sign in to buy.
    for &session in [&view.session].into_iter().chain(view.merged.last()).filter(|_| !experiments.is_empty()) {
        call_session(&app, session, step(session, ExperimentStep::Convert { experiments: experiments.clone() }))
            .await?;
    }
    Ok(HttpResponse::NoContent().finish())
}

fn step(session: SessionId, step: ExperimentStep) -> ShardCall {
    ShardCall::Propose(Command::Experiment { session, step: Box::new(step) })
}

/// Checks the visitor's token and rate limit. Returns their session and the site's experiments.
async fn admit(app: &Data<App>, request: &HttpRequest) -> Result<(SessionView, Vec<Experiment>), Problem> {
    let session = visitor_login::authenticate(app, request).await?;
    app.hub.rate_limits.take(Limit::VisitorSends, Key::from(session), 1)?;
    let view = sessions::read_session(app, Reader::visitor(session), session).await?;
    visitor_login::check_open(app, view.site)?;
    let experiments = node_bots::experiments::of_site(&app.cluster, view.site);
    Ok((view, experiments))
}
