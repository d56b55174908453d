//! Gets and sets the names and pictures that visitors see for agents. Agents set their own, and admins can also set
//! those of others.
//! Invariant: a picture is stored before its URL is published, and each picture has its own URL.

use actix_web::HttpRequest;
use actix_web::http::StatusCode;
use actix_web::web::{Data, Json, Path, Payload, ReqData};
use base64ct::{Base64, Encoding};
use node_base::http::problem::Problem;
use node_helpdesk::names::agent_of;
use node_services::app::App;
use node_services::appearance::widget_view::ProfileView;
use node_services::attachments::{Sender, portrait, read_picture};
use node_services::auth::access::{Access, Caller, Scope, Who};
use node_services::http::changes;
use node_services::http::extractors::Answer;
use node_services::http::route::Route;
use node_sockets::calls::meta::{catch_up, propose, read_meta};
use node_sockets::calls::shards::call_shard;
use proto::ids::{AgentId, SiteId};
use proto::log::command::{AgentRole, Command, MetaCommand, SiteChange, Target};
use proto::model::resources::ItemKind;
use proto::peer::{ShardCall, ShardReply};
use serde::Deserialize;
use serde_json::json;
use sha2::{Digest, Sha256};
use utoipa::ToSchema;

pub(crate) fn routes() -> Vec<Route<Access>> {
    let own = Access::new(AgentRole::Agent, Scope::Nothing);
    let write = Access::new(AgentRole::Admin, Scope::WritePeople);
    vec![
        Route::get("/v1/me/profile", own, "me profile", "Get your display name and picture", get_own_profile),
        Route::put("/v1/me/profile", own, "me set-profile", "Set your display name", set_mine).unaudited(),
        Route::put(
            "/v1/me/picture",
            own,
            "me set-picture",
            "Set your picture (send an image, or an empty body to remove it)",
            set_my_picture,
        )
        .takes_file()
        .unaudited(),
        Route::get(
            "/v1/agents/{agent}/profile",
            Access::new(AgentRole::Viewer, Scope::ReadPeople),
            "agents profile",
            "Get an agent's display name and picture",
            show,
        ),
        Route::put("/v1/agents/{agent}/profile", write, "agents set-profile", "Set an agent's display name", set)
            .audited(),
        Route::put(
            "/v1/agents/{agent}/picture",
            write,
            "agents set-picture",
            "Set an agent's picture (send an image of up to 5 MiB, or an empty body to remove it)",
            set_picture,
        )
        .takes_file()
        .audited(),
    ]
}

#[derive(Debug, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct ProfileBody {
    /// The display name shown to visitors, up to 128 bytes. Set to null to show no name.
    #[serde(deserialize_with = "Option::deserialize")]
    #[schema(required = true, min_length = 1, max_length = 128, example = "Fern")]
    pub name: Option<String>,
}

/// The path parameter that identifies an agent.
#[derive(Debug, Deserialize)]
pub struct AgentPath {
    agent: String,
}

fn own_agent(caller: &Caller) -> Result<AgentId, Problem> {
    match caller.who {
        Who::Agent { agent, .. } => Ok(agent),
        Who::Key { .. } => Err(Problem::new(StatusCode::FORBIDDEN, "API keys do not have a profile")),
    }
}

/// The agent that a path names, if they belong to the site. With `to_change`, their role must not be above the
/// caller's.
async fn find_agent(app: &App, caller: &Caller, path: &AgentPath, to_change: bool) -> Result<AgentId, Problem> {
    let no_agent = || Problem::not_found("no such agent");
    catch_up(app).await;
    let agent = agent_of(app, Some(caller.site), &path.agent)?;
    let known = read_meta(app, |state| state.agents.get(&agent).map(|row| (row.site, row.role)))?;
    let (_, role) = known.filter(|(site, _)| *site == caller.site).ok_or_else(no_agent)?;
    // An API key can change the same agents as an admin.
    let caller_role = if let Who::Agent { role, .. } = caller.who { role } else { AgentRole::Admin };
    if to_change && role > caller_role {
        return Err(Problem::new(StatusCode::FORBIDDEN, "that agent has a higher role than yours"));
    }
    Ok(agent)
}

fn profile_view(app: &App, agent: AgentId) -> Answer<ProfileView> {
    read_meta(app, |state| Json(ProfileView::of(agent, state.profiles.get(&agent))))
}

async fn rename(app: &App, site: SiteId, agent: AgentId, body: ProfileBody) -> Answer<ProfileView> {
    let before = read_meta(app, |state| json!({ "name": state.display_name(agent) }))?;
    changes::record(&before, &json!({ "name": body.name }));
    let change = SiteChange::AgentName { agent, name: body.name };
    propose(app, MetaCommand::ConfigureSite { site, change }).await?;
    profile_view(app, agent)
}

async fn get_own_profile(app: Data<App>, caller: ReqData<Caller>) -> Answer<ProfileView> {
    profile_view(&app, own_agent(&caller)?)
}

async fn set_mine(app: Data<App>, caller: ReqData<Caller>, body: Json<ProfileBody>) -> Answer<ProfileView> {
    rename(&app, caller.site, own_agent(&caller)?, body.into_inner()).await
}

async fn show(app: Data<App>, caller: ReqData<Caller>, path: Path<AgentPath>) -> Answer<ProfileView> {
    profile_view(&app, find_agent(&app, &caller, &path, false).await?)
}

async fn set(
    app: Data<App>,
    caller: ReqData<Caller>,
    path: Path<AgentPath>,
    body: Json<ProfileBody>,
) -> Answer<ProfileView> {
    let agent = find_agent(&app, &caller, &path, true).await?;
    rename(&app, caller.site, agent, body.into_inner()).await
}

async fn set_my_picture(
    app: Data<App>,
    caller: ReqData<Caller>,
    request: HttpRequest,
    body: Payload,
) -> Answer<ProfileView> {
    let agent = own_agent(&caller)?;
    store_picture(&app, &caller, agent, &request, body).await
}

async fn set_picture(
    app: Data<App>,
    caller: ReqData<Caller>,
    path: Path<AgentPath>,
    request: HttpRequest,
    body: Payload,
) -> Answer<ProfileView> {
    let agent = find_agent(&app, &caller, &path, true).await?;
    store_picture(&app, &caller, agent, &request, body).await
}

/// Stores the body as the agent's picture. An empty body removes the picture.
async fn store_picture(
    app: &Data<App>,
    caller: &Caller,
    agent: AgentId,
    request: &HttpRequest,
    body: Payload,
) -> Answer<ProfileView> {
    let site = caller.site;
    let mut permit = app.uploads.begin(site, Sender::Agent { credential: caller.hash })?;
    let bytes = read_picture(request, body).await?;
    let picture = if bytes.is_empty() { None } else { Some(portrait(&mut permit, site, bytes).await?) };
    let number = picture.as_deref().map(number_of);
    let text = picture.map(|bytes| Base64::encode_string(&bytes));
    // A new picture is stored before its URL is published. An old one is deleted after its URL is removed.
    if text.is_some() {
        write_picture(app, site, agent, text.clone()).await?;
    }
    let change = SiteChange::AgentPicture { agent, picture: number };
    propose(app, MetaCommand::ConfigureSite { site, change }).await?;
    if text.is_none() {
        write_picture(app, site, agent, None).await?;
    }
    profile_view(app, agent)
}

/// The part of the picture's hash that is used in its URL.
pub fn number_of(bytes: &[u8]) -> u64 {
    Sha256::digest(bytes).first_chunk().map_or(0, |bytes| u64::from_be_bytes(*bytes))
}

async fn write_picture(app: &App, site: SiteId, agent: AgentId, text: Option<String>) -> Result<(), Problem> {
    let shard = app.cluster.router.shard_of(Target::Desk(site));
    let command = Command::PutResource { site, kind: ItemKind::Picture, name: agent.to_string(), text };
    match call_shard(app, shard, ShardCall::Propose(command)).await {
        ShardReply::Done => Ok(()),
        ShardReply::Refused(_) => Err(Problem::refused("the site has reached its limit of pictures")),
        _ => Err(Problem::unavailable(format!("{shard} has no leader right now: try again in a moment"))),
    }
}
