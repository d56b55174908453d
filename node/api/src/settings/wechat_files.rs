//! The routes for the files with which WeChat verifies the cluster's domain. The meta group validates them.

use actix_web::HttpResponse;
use actix_web::http::header;
use actix_web::web::{Data, Json, Path};
use node_base::http::refusal::refuse;
use node_helpdesk::tenant::Tenant;
use node_services::app::App;
use node_services::auth::access::{Access, Scope};
use node_services::http::extractors::Answer;
use node_services::http::route::Route;
use node_sockets::calls::meta::{propose, read_meta};
use proto::client::ErrorCode;
use proto::log::command::{AgentRole, MetaCommand, SiteChange};
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

/// The public path of a file. It is registered after all other routes.
pub(crate) const FILE_PATH: &str = r"/{name:[A-Za-z0-9_]{10,26}\.txt}";

pub(crate) fn routes() -> Vec<Route<Access>> {
    vec![
        Route::get(
            "/v1/wechat-files",
            Access::new(AgentRole::Admin, Scope::ReadDesk),
            "wechat-files list",
            "List the WeChat verification files",
            list,
        ),
        Route::put(
            "/v1/wechat-files",
            Access::new(AgentRole::Admin, Scope::WriteDesk),
            "wechat-files set",
            "Replace the WeChat verification files",
            set,
        )
        .audited()
        .replaces_list(),
    ]
}

/// The files that nodes serve at the root of their domain for this site.
#[derive(Debug, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct WechatFiles {
    #[schema(max_items = 8)]
    pub files: Vec<WechatFile>,
}

/// A verification file, as downloaded from WeChat.
#[derive(Debug, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct WechatFile {
    /// No other site of the cluster may have a file with this name.
    #[schema(pattern = r"^([A-Za-z0-9]{10}|(MP|WW)_verify_[A-Za-z0-9]{16})\.txt$", example = "a1B2c3D4e5.txt")]
    pub name: String,
    #[schema(pattern = "^[A-Za-z0-9]{16,64}$", example = "0123456789abcdef0123456789abcdef")]
    pub content: String,
}

async fn list(app: Data<App>, Tenant(site): Tenant) -> Answer<WechatFiles> {
    let stored = read_meta(&app, |state| state.wechat_files(site).to_vec())?;
    let files = stored.into_iter().map(|(name, content)| WechatFile { name, content }).collect();
    Ok(Json(WechatFiles { files }))
}

async fn set(app: Data<App>, Tenant(site): Tenant, body: Json<WechatFiles>) -> Answer<WechatFiles> {
    let files = body.files.iter().map(|file| (file.name.clone(), file.content.clone())).collect();
    propose(&app, MetaCommand::ConfigureSite { site, change: SiteChange::WechatFiles { files } }).await?;
    Ok(body)
}

/// Serves a file to anyone, from this node's replica of the meta group.
pub(crate) async fn serve(app: Data<App>, name: Path<String>) -> HttpResponse {
    let Some(content) = app.cluster.with_meta(|state| state.wechat_file(&name).map(str::to_owned)).flatten() else {
        return refuse(ErrorCode::NotFound, "no such path");
    };
    HttpResponse::Ok()
        .content_type("text/plain; charset=utf-8")
        .insert_header((header::X_CONTENT_TYPE_OPTIONS, "nosniff"))
        .insert_header((header::CACHE_CONTROL, "no-store"))
        .body(content)
}
