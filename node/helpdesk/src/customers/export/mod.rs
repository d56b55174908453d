//! The routes that export the data of a customer or a visitor, as pages of JSON or as one ZIP file.
//! Invariant: an export has only what the person sent or received. Anything else is added on request, and marked.

mod page;
mod redaction;
mod zip;

use super::directory::person::{Person, customer_person, visitor_person};
use super::visitors::{VisitorPath, view_of};
use crate::tenant::AsReader;
use actix_web::HttpResponse;
use actix_web::web::{Data, Json, Path, Query};
use node_base::http::problem::Problem;
use node_services::app::App;
use node_services::auth::access::{Access, Scope};
use node_services::http::extractors::Answer;
use node_services::http::route::Route;
use node_sockets::calls::sessions::{SessionPath, parse_session_id};
use page::{Cursor, Export, read_page};
use proto::log::command::AgentRole;
use serde::Deserialize;
use utoipa::IntoParams;

pub fn routes() -> Vec<Route<Access>> {
    let read = Access::new(AgentRole::Admin, Scope::ReadConversations);
    vec![
        Route::get("/v1/customers/{session}/export", read, "customers export", "Export a customer's data", customer),
        Route::get(
            "/v1/customers/{session}/export/zip",
            read,
            "customers export-zip",
            "Export a customer's data and files",
            customer_zip,
        )
        .sends(&[zip::MEDIA_TYPE]),
        Route::get("/v1/visitors/{visitor}/export", read, "visitors export", "Export a visitor's data", visitor),
        Route::get(
            "/v1/visitors/{visitor}/export/zip",
            read,
            "visitors export-zip",
            "Export a visitor's data and files",
            visitor_zip,
        )
        .sends(&[zip::MEDIA_TYPE]),
    ]
}

/// What an export has besides what the person sent or received.
#[derive(Debug, Clone, Copy, Default, Deserialize, IntoParams)]
#[serde(deny_unknown_fields)]
pub struct Additions {
    /// Set to true to add private notes, and the other records that only agents see.
    #[serde(default)]
    notes: bool,
    /// Set to true to add the emails that the person was not on, side conversations and Bcc recipients.
    #[serde(default)]
    third_parties: bool,
}

#[derive(Debug, Deserialize, IntoParams)]
#[serde(deny_unknown_fields)]
pub struct ExportQuery {
    /// The pagination cursor: the `next` value of the previous page.
    #[param(pattern = "^(0|[1-9][0-9]{0,8})-(0|[1-9][0-9]{0,18})(-[0-9a-f]{32})?$", nullable = false)]
    after: Option<String>,
    /// Set to true to add private notes, and the other records that only agents see.
    #[serde(default)]
    notes: bool,
    /// Set to true to add the emails that the person was not on, side conversations and Bcc recipients.
    #[serde(default)]
    third_parties: bool,
}

async fn customer(
    app: Data<App>,
    AsReader(reader): AsReader,
    path: Path<SessionPath>,
    query: Query<ExportQuery>,
) -> Answer<Export> {
    let person = Box::pin(customer_person(&app, reader, parse_session_id(&path.session)?)).await?;
    json(&app, &person, &query).await
}

async fn visitor(
    app: Data<App>,
    AsReader(reader): AsReader,
    path: Path<VisitorPath>,
    query: Query<ExportQuery>,
) -> Answer<Export> {
    let view = view_of(&app, reader, &path.visitor).await?;
    let person = Box::pin(visitor_person(&app, &view)).await?;
    json(&app, &person, &query).await
}

async fn customer_zip(
    app: Data<App>,
    AsReader(reader): AsReader,
    path: Path<SessionPath>,
    additions: Query<Additions>,
) -> Result<HttpResponse, Problem> {
    let person = Box::pin(customer_person(&app, reader, parse_session_id(&path.session)?)).await?;
    Box::pin(zip::respond(app, person, *additions)).await
}

async fn visitor_zip(
    app: Data<App>,
    AsReader(reader): AsReader,
    path: Path<VisitorPath>,
    additions: Query<Additions>,
) -> Result<HttpResponse, Problem> {
    let view = view_of(&app, reader, &path.visitor).await?;
    let person = Box::pin(visitor_person(&app, &view)).await?;
    Box::pin(zip::respond(app, person, *additions)).await
}

async fn json(app: &Data<App>, person: &Person, query: &ExportQuery) -> Answer<Export> {
    let cursor = query.after.as_deref().map(|text| Cursor::parse(text, &person.sessions)).transpose()?;
    let additions = Additions { notes: query.notes, third_parties: query.third_parties };
    Ok(Json(Box::pin(read_page(app, person, additions, cursor.unwrap_or_default())).await?.export))
}
