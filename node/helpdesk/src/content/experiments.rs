//! The routes for experiments and their reports.

use crate::bots::{NamePath, change_connector};
use crate::names::Named;
use crate::reports::{ReportQuery, totals};
use crate::routing::desk::desk_of;
use crate::tenant::Tenant;
use actix_web::HttpResponse;
use actix_web::web::{Data, Json, Path};
use chat::text::is_same;
use cluster::shard::now_ms;
use node_base::http::problem::Problem;
use node_bots::experiments::statistics::{self, VariantMetrics};
use node_bots::experiments::{self, Experiment, ExperimentSettings};
use node_services::app::App;
use node_services::appearance::Appearance;
use node_services::auth::access::{Access, Scope};
use node_services::http::changes;
use node_services::http::extractors::Answer;
use node_services::http::patch::Patch;
use node_services::http::query::QueryTime;
use node_services::http::route::Route;
use node_services::http::updates::{ConnectorSnapshot, retry_on_conflict};
use node_services::resources::checked_name;
use node_sockets::calls::meta::{catch_up, read_meta};
use node_sockets::conditions::check;
use node_sockets::conditions::facts::FactUse;
use proto::ids::SiteId;
use proto::log::command::{AgentRole, MetaCommand};
use proto::model::connector::{ConnectorKey, ConnectorKind};
use proto::peer::report::ReportKind;
use serde::Serialize;
use utoipa::ToSchema;

pub fn routes() -> Vec<Route<Access>> {
    let read = Access::new(AgentRole::Viewer, Scope::ReadReports).except_agents();
    let write = Access::new(AgentRole::Admin, Scope::WriteDesk);
    vec![
        Route::get("/v1/experiments", read, "experiments list", "List experiments", list),
        Route::put("/v1/experiments/{name}", write, "experiments set", "Create or update an experiment", set).audited(),
        Route::delete("/v1/experiments/{name}", write, "experiments remove", "Delete an experiment", remove).audited(),
        Route::get(
            "/v1/experiments/{name}/report",
            read,
            "experiments report",
            "Compare an experiment's variants",
            report,
        ),
    ]
}

#[derive(Debug, Serialize, ToSchema)]
pub struct ExperimentView {
    name: String,
    /// When the experiment was created, as a Unix timestamp in milliseconds.
    started_ms: u64,
    #[serde(flatten)]
    settings: ExperimentSettings,
}

#[derive(Debug, Serialize, ToSchema)]
pub struct ExperimentList {
    /// The experiments, sorted by name.
    experiments: Vec<ExperimentView>,
}

#[derive(Debug, Serialize, ToSchema)]
pub struct ExperimentReport {
    /// Whether some figures are missing because a shard currently has no leader.
    partial: bool,
    verdict: ExperimentVerdict,
    /// The verdict in English.
    summary: &'static str,
    variants: Vec<VariantReport>,
}

#[derive(Debug, Serialize, ToSchema)]
#[serde(rename_all = "snake_case")]
enum ExperimentVerdict {
    NoClearDifference,
    Difference,
}

#[derive(Debug, Serialize, ToSchema)]
struct VariantReport {
    name: String,
    percent: u8,
    visitors: u64,
    metrics: VariantMetrics,
}

fn view(Experiment { name, started_ms, settings, .. }: Experiment) -> ExperimentView {
    ExperimentView { name, started_ms, settings }
}

async fn find(app: &App, site: SiteId, name: &str) -> Option<Experiment> {
    catch_up(app).await;
    experiments::of_site(&app.cluster, site).into_iter().find(|experiment| is_same(&experiment.name, name))
}

async fn list(app: Data<App>, Tenant(site): Tenant) -> Answer<ExperimentList> {
    catch_up(&app).await;
    Ok(Json(ExperimentList { experiments: experiments::of_site(&app.cluster, site).into_iter().map(view).collect() }))
}

async fn set(
    app: Data<App>,
    Tenant(site): Tenant,
    path: Path<NamePath>,
    Named(patch): Named<Patch<ExperimentSettings>>,
) -> Answer<ExperimentView> {
    retry_on_conflict(|| try_set(&app, site, &path, patch.clone())).await
}

async fn try_set(
    app: &Data<App>,
    site: SiteId,
    path: &NamePath,
    patch: Patch<ExperimentSettings>,
) -> Answer<ExperimentView> {
    let snapshot = ConnectorSnapshot::read(app, site, ConnectorKind::Experiment).await?;
    let found = find(app, site, checked_name(&path.name)?).await;
    let mut experiment = found.unwrap_or_else(|| Experiment::new(path.name.clone(), now_ms()));
    let mut settings = patch.ignoring(&["name", "started_ms"]).apply(Some(&experiment.settings))?;
    check("when", &settings.when, &experiment.settings.when, FactUse::Experiments, app.cluster.version())?;
    // Deleted bots and teams stay valid here, so that the experiment can still be turned off.
    let old = &experiment.settings.variants;
    let mut bots: Vec<String> = old.iter().filter_map(|variant| variant.bot.clone()).collect();
    read_meta(app, |state| {
        bots.extend(state.connectors_of(site, ConnectorKind::Bot).map(|(key, _)| key.name.clone()))
    })?;
    let mut teams: Vec<_> = old.iter().filter_map(|variant| variant.team).collect();
    teams.extend(desk_of(app, site).await?.teams.iter().map(|team| team.team));
    for variant in &mut settings.variants {
        variant.name = variant.name.trim().to_owned();
        Appearance { greeting: variant.greeting.clone(), ..Appearance::default() }.checked()?;
        if let Some(bot) = &mut variant.bot {
            let name = chat::text::find_name(bots.iter().map(String::as_str), bot);
            *bot = name.ok_or_else(|| Problem::refused(format!("bot: there is no bot {bot:?}")))?.to_owned();
        }
        if let Some(team) = variant.team.filter(|team| !teams.contains(team)) {
            return Err(Problem::refused(format!("team: there is no team {team}")));
        }
    }
    experiment.update(settings).map_err(Problem::refused)?;
    let key = ConnectorKey { site, kind: ConnectorKind::Experiment, name: experiment.name.clone() };
    let settings = serde_json::to_string(&experiment).expect("settings are plain data");
    snapshot.put(app, key, settings, None).await?;
    app.public_sites.forget(site);
    Ok(Json(view(experiment)))
}

/// Succeeds even if there is no such experiment.
async fn remove(app: Data<App>, Tenant(site): Tenant, path: Path<NamePath>) -> Result<HttpResponse, Problem> {
    if let Some(Experiment { name, settings, .. }) = find(&app, site, &path.name).await {
        changes::record_removal(&settings);
        let key = ConnectorKey { site, kind: ConnectorKind::Experiment, name };
        change_connector(&app, MetaCommand::RemoveConnector { key }).await?;
    }
    Ok(HttpResponse::NoContent().finish())
}

async fn report(app: Data<App>, Tenant(site): Tenant, path: Path<NamePath>) -> Answer<ExperimentReport> {
    let experiment = find(&app, site, &path.name).await.ok_or_else(|| Problem::not_found("no such experiment"))?;
    let period = ReportQuery::for_period(Some(QueryTime::At(experiment.report_start_ms(now_ms()))), None, None);
    let (mut sums, partial) = totals(&app, site, ReportKind::Variant, period).await?;
    let all = &experiment.settings.variants;
    let variant_totals: Vec<_> =
        all.iter().map(|variant| sums.remove(&experiment.variant_id(variant).into()).unwrap_or_default()).collect();
    let rows = all.iter().zip(&variant_totals).zip(statistics::compare(&variant_totals));
    let variants: Vec<_> = rows
        .map(|((variant, variant_totals), metrics)| VariantReport {
            name: variant.name.clone(),
            percent: variant.percent,
            visitors: variant_totals.opened,
            metrics,
        })
        .collect();
    let (verdict, summary) = match variants.iter().any(|variant| variant.metrics.has_difference) {
        true => (ExperimentVerdict::Difference, "A variant differs from the control"),
        false => (ExperimentVerdict::NoClearDifference, "No clear difference yet"),
    };
    Ok(Json(ExperimentReport { partial, verdict, summary, variants }))
}
