//! Lets an agent start a chat with a visitor who is on the site. The visitor's session decides whether that is allowed.
//! Invariant: only one of several concurrent invitations succeeds, and each `Idempotency-Key` sends it once.

use super::online::{OnlineRequest, OnlineResponse};
use crate::conversations::writes::{SentView, SessionWriter, WriteKind};
use actix_web::HttpRequest;
use actix_web::http::StatusCode;
use actix_web::web::{Data, Json, Path, ReqData};
use cluster::shard::now_ms;
use node_base::http::problem::Problem;
use node_services::app::App;
use node_services::auth::access::{Access, Caller, Scope, Who};
use node_services::http::extractors::Answer;
use node_services::http::route::Route;
use node_sockets::calls::ask::ask_all;
use node_sockets::calls::sessions::SessionPath;
use proto::ids::{NodeId, SessionId, SiteId};
use proto::log::command::AgentRole;
use proto::model::action::Act;
use serde::Deserialize;
use utoipa::ToSchema;

const MINUTE_MS: u64 = 60_000;
const MINUTES_MAX: u32 = (chat::limits::INVITE_MS_MAX / MINUTE_MS) as u32;
const MINUTES_DEFAULT: u32 = 10;

pub fn routes() -> Vec<Route<Access>> {
    let write = Access::new(AgentRole::Agent, Scope::WriteConversations);
    vec![
        Route::post(
            "/v1/conversations/{session}/invite",
            write,
            "conversations invite",
            "Invite an online visitor to chat with you",
            invite,
        )
        .unaudited()
        .once(),
    ]
}

#[derive(Debug, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct InviteBody {
    /// The text that the visitor sees.
    #[schema(min_length = 1, max_length = 16384)]
    pub text: String,
    /// How many minutes the visitor has to reply. Default: 10.
    #[schema(minimum = 1, maximum = 60, nullable = false)]
    pub minutes: Option<u32>,
}

async fn invite(
    app: Data<App>,
    caller: ReqData<Caller>,
    path: Path<SessionPath>,
    request: HttpRequest,
    body: Json<InviteBody>,
) -> Answer<SentView> {
    let InviteBody { text, minutes } = body.into_inner();
    let minutes = minutes.unwrap_or(MINUTES_DEFAULT);
    if !(1..=MINUTES_MAX).contains(&minutes) {
        return Err(Problem::bad_request("minutes must be 1 to 60"));
    }
    let mut writer = SessionWriter::begin(&app, &caller, &path.session, &request).await?;
    if !matches!(caller.who, Who::Agent { .. }) {
        return Err(Problem::new(StatusCode::FORBIDDEN, "API keys cannot send invitations: sign in as an agent"));
    }
    let is_online = is_on_site(&app, caller.site, writer.view.session).await;
    // Propose the invitation even if the visitor has left, because this may be a retry of one that succeeded. If it is
    // not a retry, it has already expired and is rejected.
    let until_ms = if is_online { now_ms() + u64::from(minutes) * MINUTE_MS } else { 0 };
    let act = Act::Invite { text: text.clone(), until_ms };
    let part = format!("invite {}", WriteKind::Text { text, reply_to: None, attachments: Vec::new() }.name());
    match writer.write_event(&part, WriteKind::Act(act)).await {
        Ok(sent) => Ok(Json(sent)),
        Err(problem) if problem.status == StatusCode::UNPROCESSABLE_ENTITY.as_u16() && !is_online => {
            Err(Problem::conflict("the visitor is not currently on the site"))
        }
        Err(problem) => Err(problem),
    }
}

/// Whether any responding node has an open page of this visitor.
async fn is_on_site(app: &App, site: SiteId, session: SessionId) -> bool {
    let request =
        OnlineRequest { site, after: session.0.checked_sub(1).map(SessionId), limit: 1, sessions: vec![session] };
    let found: Vec<(NodeId, OnlineResponse)> = ask_all(app, &request).await;
    found.iter().any(|(_, found)| found.starts_with_session(session))
}
