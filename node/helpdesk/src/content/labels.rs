//! The routes for a site's suggested labels and their colors. Agents can also apply other labels.

use crate::tenant::Tenant;
use actix_web::HttpResponse;
use actix_web::web::{Data, Json, Path};
use chat::limits::LABEL_BYTES_MAX;
use chat::text;
use node_base::http::problem::Problem;
use node_services::app::App;
use node_services::auth::access::{Access, Scope};
use node_services::http::extractors::Answer;
use node_services::http::patch::Patch;
use node_services::http::route::Route;
use node_services::resources;
use proto::ids::SiteId;
use proto::log::command::AgentRole;
use proto::model::resources::ItemKind;
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

/// Maximum length of the description of a label, in bytes.
const ABOUT_BYTES_MAX: usize = 256;

pub fn routes() -> Vec<Route<Access>> {
    let write = Access::new(AgentRole::Supervisor, Scope::WriteDesk);
    vec![
        Route::get(
            "/v1/labels",
            Access::new(AgentRole::Viewer, Scope::ReadDesk),
            "labels list",
            "List the site's labels and their colors",
            list,
        ),
        Route::put("/v1/labels/{label}", write, "labels set", "Create or update a label", set).audited(),
        Route::delete(
            "/v1/labels/{label}",
            write,
            "labels remove",
            "Remove a label from the list (conversations keep it)",
            remove,
        )
        .audited(),
    ]
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct SiteLabel {
    /// The label's color, as `#` followed by six hexadecimal digits.
    #[schema(pattern = "^#[0-9a-f]{6}$", example = "#b42318")]
    pub color: String,
    /// A description of the label, such as when to use it.
    #[serde(default)]
    #[schema(max_length = 256)]
    pub about: String,
}

#[derive(Debug, Serialize, ToSchema)]
pub struct LabelView {
    pub label: String,
    #[serde(flatten)]
    pub body: SiteLabel,
}

#[derive(Debug, Serialize, ToSchema)]
pub struct Labels {
    /// The labels in alphabetical order.
    pub labels: Vec<LabelView>,
}

/// The path parameter that identifies a label.
#[derive(Debug, Deserialize)]
pub struct LabelPath {
    label: String,
}

fn checked_label(label: &str) -> Result<String, Problem> {
    let is_label = (1..=LABEL_BYTES_MAX).contains(&label.len())
        && !label.chars().any(char::is_control)
        && !label.chars().all(|c| c == '.');
    let fault = || Problem::refused("a label must be a single line of 1 to 64 bytes and cannot consist only of dots");
    is_label.then(|| label.to_owned()).ok_or_else(fault)
}

/// Returns the label with the spelling that the site defined.
pub async fn canonical_label(app: &App, site: SiteId, label: String) -> String {
    // If the site's desk does not respond, the label is used as written.
    let all: Vec<(String, SiteLabel)> = resources::all(app, site, ItemKind::Label).await.unwrap_or_default();
    text::find_name(all.iter().map(|(name, _)| name.as_str()), &label).map_or(label.clone(), str::to_owned)
}

async fn list(app: Data<App>, Tenant(site): Tenant) -> Answer<Labels> {
    let all: Vec<(String, SiteLabel)> = resources::all(&app, site, ItemKind::Label).await?;
    let mut labels: Vec<LabelView> = all.into_iter().map(|(label, body)| LabelView { label, body }).collect();
    labels.sort_by(|one, other| one.label.cmp(&other.label));
    Ok(Json(Labels { labels }))
}

async fn set(
    app: Data<App>,
    Tenant(site): Tenant,
    path: Path<LabelPath>,
    patch: Json<Patch<SiteLabel>>,
) -> Answer<LabelView> {
    let change = async |stored: Option<SiteLabel>| checked(patch.apply(stored.as_ref())?);
    let (label, body) = resources::update(&app, site, ItemKind::Label, &checked_label(&path.label)?, change).await?;
    Ok(Json(LabelView { label, body }))
}

fn checked(body: SiteLabel) -> Result<SiteLabel, Problem> {
    let is_color = body.color.strip_prefix('#').is_some_and(|digits| {
        digits.len() == 6 && digits.bytes().all(|digit| matches!(digit, b'0'..=b'9' | b'a'..=b'f'))
    });
    if !is_color {
        return Err(Problem::refused("color must be # followed by six digits from 0-9 and a-f, e.g. #b42318"));
    }
    if body.about.len() > ABOUT_BYTES_MAX || body.about.chars().any(char::is_control) {
        return Err(Problem::refused("about must be a single line of at most 256 bytes"));
    }
    Ok(body)
}

/// Succeeds even if there is no such label. Conversations keep it.
async fn remove(app: Data<App>, Tenant(site): Tenant, path: Path<LabelPath>) -> Result<HttpResponse, Problem> {
    resources::put::<SiteLabel>(&app, site, ItemKind::Label, checked_label(&path.label)?, None).await?;
    Ok(HttpResponse::NoContent().finish())
}
