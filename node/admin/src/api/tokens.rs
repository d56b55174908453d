//! Creates join tokens, and creates, lists and revokes admin API tokens.
//! Invariant: a token is shown only once. The meta group stores only its hash.

use actix_web::HttpResponse;
use actix_web::web::{Data, Json, Path, ReqData};
use cluster::shard::now_ms;
use node_base::http::problem::Problem;
use node_base::settings::{JOIN_TOKEN_TTL, number};
use node_base::util::secrets;
use node_services::app::App;
use node_services::auth::credentials::expires_ms;
use node_services::http::extractors::Answer;
use node_services::http::route::Route;
use node_sockets::calls::meta::{propose, read_meta};
use proto::ids::NodeId;
use proto::log::command::{MetaCommand, Role};
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

pub(crate) fn routes() -> Vec<Route> {
    vec![
        Route::get("/admin/v1/me", Role::Monitor, "me show", "Get the caller's role", me),
        Route::post(
            "/admin/v1/join-tokens",
            Role::Admin,
            "join-tokens create",
            "Create a join token for one node",
            create_join,
        )
        .audited()
        .secret(),
        Route::get(
            "/admin/v1/api-tokens",
            Role::Admin,
            "api-tokens list",
            "List admin API tokens, without their secrets",
            list,
        ),
        Route::post("/admin/v1/api-tokens", Role::Admin, "api-tokens create", "Create an admin API token", create)
            .audited()
            .answers::<CreatedToken>(201)
            .secret(),
        Route::delete(
            "/admin/v1/api-tokens/{name}",
            Role::Admin,
            "api-tokens revoke",
            "Revoke an admin API token",
            revoke,
        )
        .audited(),
    ]
}

/// A token that lets one node join the cluster.
#[derive(Debug, Serialize, ToSchema)]
pub struct JoinToken {
    pub token: String,
    pub expires_in_s: u64,
}

async fn create_join(app: Data<App>) -> Answer<JoinToken> {
    let secret = secrets::mint_plain_token("join").map_err(|_| Problem::fault("cannot generate random numbers"))?;
    let suffix = node_backup::encryption::join_token_suffix();
    let token = secrets::Secret::new(format!("{}{suffix}.{}", secret.expose(), app.cluster.join_pins()));
    let expires_in_s = number(&app.cluster, JOIN_TOKEN_TTL);
    let expires_ms = now_ms() + expires_in_s * 1_000;
    propose(&app, MetaCommand::CreateJoinToken { token: token.hash(), expires_ms }).await?;
    Ok(Json(JoinToken { token: token.expose().to_owned(), expires_in_s }))
}

/// A token's role. Each role includes the permissions of the roles before it.
#[derive(Debug, Clone, Copy, Serialize, Deserialize, ToSchema)]
#[serde(rename_all = "lowercase")]
pub enum RoleName {
    /// Can read the cluster's state, but no user content.
    Monitor,
    /// Can read everything, including the conversations of every site.
    Viewer,
    /// Can also operate the cluster and manage conversations.
    Operator,
    /// Can do everything, including creating tokens.
    Admin,
}

impl From<RoleName> for Role {
    fn from(role: RoleName) -> Role {
        match role {
            RoleName::Monitor => Role::Monitor,
            RoleName::Viewer => Role::Viewer,
            RoleName::Operator => Role::Operator,
            RoleName::Admin => Role::Admin,
        }
    }
}

impl From<Role> for RoleName {
    fn from(role: Role) -> RoleName {
        match role {
            Role::Monitor => RoleName::Monitor,
            Role::Viewer => RoleName::Viewer,
            Role::Operator => RoleName::Operator,
            Role::Admin => RoleName::Admin,
        }
    }
}

/// The caller's role and the responding node.
#[derive(Debug, Serialize, ToSchema)]
pub struct Operator {
    /// The role of the token or password used for this request.
    pub role: RoleName,
    #[schema(value_type = String, example = "n1")]
    pub node: NodeId,
}

async fn me(app: Data<App>, role: ReqData<Role>) -> Answer<Operator> {
    Ok(Json(Operator { role: (*role).into(), node: app.cluster.me }))
}

#[derive(Debug, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct NewToken {
    /// 1 to 64 characters: letters, digits or -_.@
    #[schema(min_length = 1, max_length = 64, example = "ci")]
    pub name: String,
    pub role: RoleName,
    /// Seconds until the token expires. If omitted, the token is valid until you revoke it.
    #[schema(minimum = 1, maximum = 315_360_000)]
    #[serde(default)]
    pub expires_in_s: Option<u64>,
}

/// A newly created admin API token.
#[derive(Debug, Serialize, ToSchema)]
#[schema(as = MadeToken)]
pub struct CreatedToken {
    pub name: String,
    pub role: RoleName,
    /// The token. It is shown only once, so store it now.
    pub token: String,
}

async fn create(app: Data<App>, body: Json<NewToken>) -> Result<HttpResponse, Problem> {
    let NewToken { name, role, expires_in_s } = body.into_inner();
    let expires_ms = expires_ms(expires_in_s)?;
    let token = secrets::mint_plain_token("admin").map_err(|_| Problem::fault("cannot generate random numbers"))?;
    let command =
        MetaCommand::CreateApiToken { token: token.hash(), name: name.clone(), role: role.into(), expires_ms };
    propose(&app, command).await?;
    Ok(HttpResponse::Created().json(CreatedToken { name, role, token: token.expose().to_owned() }))
}

/// A token without its secret.
#[derive(Debug, Serialize, ToSchema)]
pub struct TokenView {
    pub name: String,
    pub role: RoleName,
    /// When the token was created, in milliseconds since 1970.
    pub created_ms: u64,
    pub expires_ms: Option<u64>,
    pub expired: bool,
}

#[derive(Debug, Serialize, ToSchema)]
pub struct Tokens {
    pub tokens: Vec<TokenView>,
}

async fn list(app: Data<App>) -> Answer<Tokens> {
    let now_ms = now_ms();
    let mut tokens: Vec<TokenView> = read_meta(&app, |state| {
        let view = |row: &cluster::meta::ApiTokenRow| TokenView {
            name: row.name.clone(),
            role: row.role.into(),
            created_ms: row.created_ms,
            expires_ms: row.expires_ms,
            expired: row.expires_ms.is_some_and(|expires_ms| expires_ms <= now_ms),
        };
        state.api_tokens.values().map(view).collect()
    })?;
    tokens.sort_by(|one, other| one.name.cmp(&other.name));
    Ok(Json(Tokens { tokens }))
}

async fn revoke(app: Data<App>, name: Path<String>) -> Result<HttpResponse, Problem> {
    let name = name.into_inner();
    if !read_meta(&app, |state| state.api_tokens.values().any(|row| row.name == name))? {
        return Err(Problem::not_found("no such token"));
    }
    propose(&app, MetaCommand::RevokeApiToken { name }).await?;
    Ok(HttpResponse::NoContent().finish())
}
