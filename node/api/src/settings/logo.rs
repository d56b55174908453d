//! Sets and removes a site's logo.
//! Invariant: a logo is stored before its URL is published, and each logo has its own URL.

use crate::picture_number;
use actix_web::HttpRequest;
use actix_web::web::{Data, Json, Payload, ReqData};
use base64ct::{Base64, Encoding};
use node_services::app::App;
use node_services::appearance::{Appearance, LOGO_ITEM};
use node_services::attachments::{Sender, logo, read_picture};
use node_services::auth::access::{Access, Caller, Scope};
use node_services::http::extractors::Answer;
use node_services::http::route::Route;
use node_services::resources;
use node_sockets::calls::meta::read_meta;
use proto::ids::AgentId;
use proto::log::command::AgentRole;
use proto::model::resources::ItemKind;
use serde::Serialize;
use utoipa::ToSchema;

/// A logo is stored as the picture of this placeholder agent. Real agent IDs start at 1.
pub const LOGO_OWNER: AgentId = AgentId(0);

pub(crate) fn routes() -> Vec<Route<Access>> {
    vec![
        Route::put(
            "/v1/appearance/logo",
            Access::new(AgentRole::Admin, Scope::WriteDesk),
            "appearance set-logo",
            "Set the logo (send an image of up to 5 MiB, or an empty body to remove it)",
            set,
        )
        .takes_file()
        .audited(),
    ]
}

#[derive(Debug, Serialize, ToSchema)]
pub struct LogoView {
    /// The public URL of the logo, or null if it was removed.
    #[schema(example = "/v1/sites/pinemoss/logo/9f86d081884c7d65")]
    pub logo: Option<String>,
}

/// Stores the body as the site's logo. An empty body removes the logo.
async fn set(app: Data<App>, caller: ReqData<Caller>, request: HttpRequest, body: Payload) -> Answer<LogoView> {
    let site = caller.site;
    let mut permit = app.uploads.begin(site, Sender::Agent { credential: caller.hash })?;
    let upload = read_picture(&request, body).await?;
    let store = |text| resources::write_many(&app, site, ItemKind::Picture, vec![(LOGO_OWNER.to_string(), text)]);
    let mut url = None;
    if !upload.is_empty() {
        let image = logo(&mut permit, site, upload).await?;
        store(Some(Base64::encode_string(&image))).await?;
        let name = read_meta(&app, |state| state.sites.get(&site).map(|row| row.name.clone()))?.unwrap_or_default();
        url = Some(format!("/v1/sites/{name}/logo/{:016x}", picture_number(&image)));
    }
    let item = url.is_some().then(|| Appearance { logo: url.clone(), ..Appearance::default() });
    resources::put(&app, site, ItemKind::Appearance, LOGO_ITEM.to_owned(), item.as_ref()).await?;
    if url.is_none() {
        store(None).await?;
    }
    app.public_sites.reload(&app, site).await;
    Ok(Json(LogoView { logo: url }))
}
