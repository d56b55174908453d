//! The route that returns a session's transcript.

use crate::tenant::Tenant;
use actix_web::web::{Data, Path, Query};
use actix_web::{HttpRequest, HttpResponse};
use node_base::http::problem::Problem;
use node_channels::mailer::site_email_settings;
use node_services::app::App;
use node_services::auth::access::{Access, Scope};
use node_services::http::route::Route;
use node_services::transcript::reader::{Reader, clock_and_names, visitor_name};
use node_services::transcript::{Earlier, Format, Transcript, answer, lines, newest_with_earlier};
use node_sockets::calls::meta::read_meta;
use node_sockets::calls::sessions::{SessionPath, read_site_session};
use node_sockets::compression::compressed;
use proto::log::command::{AgentRole, Party};
use serde::Deserialize;
use utoipa::IntoParams;

pub fn routes() -> Vec<Route<Access>> {
    let read = Access::new(AgentRole::Viewer, Scope::ReadConversations);
    vec![
        Route::get(
            "/v1/conversations/{session}/transcript",
            read,
            "conversations transcript",
            "Get a transcript",
            transcript,
        )
        .sends(&["text/html", "application/json"]),
    ]
}

#[derive(Debug, Deserialize, IntoParams)]
#[serde(deny_unknown_fields)]
pub struct TranscriptQuery {
    /// Format of the transcript: `html` (the default) or `json`.
    #[param(inline, nullable = false)]
    format: Option<Format>,
    /// Set to true to include private notes.
    #[param(nullable = false)]
    notes: Option<bool>,
    /// The language of the page, such as `de` or `zh-TW`. Default: the site's email language.
    #[param(nullable = false)]
    language: Option<String>,
    /// The time zone of the page, such as `Europe/Berlin`. Default: that of the site's business hours.
    #[param(nullable = false)]
    zone: Option<String>,
}

async fn transcript(
    app: Data<App>,
    Tenant(site): Tenant,
    path: Path<SessionPath>,
    query: Query<TranscriptQuery>,
    request: HttpRequest,
) -> Result<HttpResponse, Problem> {
    let view = read_site_session(&app, site, &path.session).await?;
    let (events, cut) = newest_with_earlier(&app, &view, Earlier::All).await?;
    let (clock, names) = clock_and_names(&app, site, &events).await;
    let (site, rules) = site_email_settings(&app, site)?;
    let reader = Reader::new(query.language.as_deref(), query.zone.as_deref(), rules.language);
    let mut lines = read_meta(&app, |state| {
        let name = |party| match party {
            Party::Visitor => "visitor".to_owned(),
            Party::System | Party::Bot(_) => "system".to_owned(),
            Party::Agent(agent) => state.agents.get(&agent).map_or(agent.to_string(), |row| row.name.clone()),
        };
        lines(&events, query.notes.unwrap_or(false), name)
    })?;
    names.apply(&mut lines, visitor_name(&view).unwrap_or(reader.texts.visitor));
    let name = names.site.unwrap_or_else(|| site.clone());
    let transcript = Transcript { site, name, session: view.session, cut, lines };
    Ok(compressed(&request, answer(&app, &transcript, (&reader, &clock), query.format).await).await)
}
