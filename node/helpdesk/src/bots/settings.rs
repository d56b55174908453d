//! The routes that create, test and remove bots, and upload their model files.
//! Invariant: settings that nodes could not use are never stored.

use super::{NamePath, actions, batch_work, change_connector, current_base, read_file, run};
use crate::names::Named;
use crate::tenant::Tenant;
use actix_web::web::{Data, Json, Path, Payload, ReqData};
use actix_web::{HttpRequest, HttpResponse};
use chat::text::is_same;
use node_base::http::problem::Problem;
use node_bots::settings::{Bot, BotSettings, StoredBot};
use node_bots::{Bots, ModelStatus, model_chunks};
use node_services::app::App;
use node_services::auth::access::{Access, Caller, Scope};
use node_services::http::changes;
use node_services::http::extractors::Answer;
use node_services::http::patch::Patch;
use node_services::http::route::Route;
use node_services::http::updates::{ConnectorSnapshot, retry_on_conflict};
use node_services::resources::{checked_name, remove_where, write_many};
use node_sockets::calls::meta::catch_up;
use node_sockets::conditions::check;
use node_sockets::conditions::facts::FactUse;
use proto::ids::{BotId, SiteId};
use proto::log::command::{AgentRole, MetaCommand};
use proto::model::action::Act;
use proto::model::bot::{HandoffReason, Step};
use proto::model::connector::{ConnectorKey, ConnectorKind};
use proto::model::resources::ItemKind;
use serde::{Deserialize, Serialize};
use std::sync::Arc;
use std::time::Duration;
use utoipa::ToSchema;

/// How long a response waits for training. A small knowledge base is ready by then.
const TRAINING_WAIT: Duration = Duration::from_millis(500);
const TEST_WAIT: Duration = Duration::from_secs(10);

pub fn routes() -> Vec<Route<Access>> {
    let read = Access::new(AgentRole::Supervisor, Scope::ReadDesk);
    let write = Access::new(AgentRole::Admin, Scope::WriteSettings);
    vec![
        Route::get("/v1/bots", read, "bots list", "List bots", list),
        Route::put("/v1/bots/{name}", write, "bots set", "Create or update a bot", set).audited(),
        Route::delete("/v1/bots/{name}", write, "bots remove", "Delete a bot", remove).audited(),
        // A test can call the bot's LLM, which costs tokens.
        Route::post(
            "/v1/bots/{name}/test",
            Access::new(AgentRole::Supervisor, Scope::WriteDesk),
            "bots test",
            "Test a bot with a question",
            test,
        )
        .unaudited()
        .once(),
        Route::put(
            "/v1/bots/{name}/mode",
            Access::new(AgentRole::Supervisor, Scope::WriteSettings),
            "bots set-mode",
            "Set whether a bot's LLM decides",
            set_mode,
        )
        .audited(),
        Route::get("/v1/bots/{name}/evaluation", read, "bots evaluate", "Cross-validate a bot's entries", evaluate)
            .also(&[422]),
        Route::put(
            "/v1/bots/{name}/model",
            write,
            "bots set-model",
            "Upload a model file (send the file as the body)",
            set_model,
        )
        .audited()
        .takes_file()
        .once(),
        Route::delete("/v1/bots/{name}/model", write, "bots remove-model", "Remove a bot's model file", remove_model)
            .audited(),
    ]
}

#[derive(Debug, Serialize, ToSchema)]
pub struct BotView {
    pub name: String,
    /// Identifies the bot in events and reports.
    #[schema(value_type = String, example = "b17")]
    pub id: BotId,
    #[serde(flatten)]
    pub settings: BotSettings,
    pub model: ModelStatus,
}

#[derive(Debug, Serialize, ToSchema)]
pub struct BotList {
    /// The bots, sorted by name.
    pub bots: Vec<BotView>,
}

/// Returns the site's bots, including every acknowledged change.
pub(super) async fn all(app: &App, bots: &Bots, site: SiteId) -> Vec<Arc<Bot>> {
    catch_up(app).await;
    bots.bots_of(&bots.site(site))
}

pub(super) async fn find(app: &App, bots: &Bots, site: SiteId, name: &str) -> Result<Arc<Bot>, Problem> {
    let found = all(app, bots, site).await.into_iter().find(|bot| is_same(&bot.name, name));
    found.ok_or_else(|| Problem::not_found("no such bot"))
}

async fn views(app: &App, bots: &Data<Bots>, site: SiteId, selected: Vec<Arc<Bot>>) -> Result<Vec<BotView>, Problem> {
    run(app, bots, site, |bots, site| async move {
        bots.refresh(&site).await?;
        bots.wait_for_training(&site, TRAINING_WAIT).await;
        let view = |bot: Arc<Bot>| {
            let (name, settings) = (bot.name.clone(), bot.settings().clone());
            BotView { name, id: bot.id, settings, model: bots.model_status(&site, &bot) }
        };
        Some(selected.into_iter().map(view).collect())
    })
    .await
}

async fn store(
    app: &App,
    bots: &Data<Bots>,
    site: SiteId,
    snapshot: ConnectorSnapshot,
    name: &str,
    stored: StoredBot,
) -> Answer<BotView> {
    let bot = Bot::new(name, stored).map_err(Problem::refused)?;
    bots.check_patterns(&bots.site(site), bot.settings().patterns.clone()).await.map_err(Problem::refused)?;
    let key = ConnectorKey { site, kind: ConnectorKind::Bot, name: name.to_owned() };
    snapshot.put(app, key, bot.json.clone(), None).await?;
    Ok(Json(views(app, bots, site, vec![Arc::new(bot)]).await?.remove(0)))
}

async fn list(app: Data<App>, bots: Data<Bots>, Tenant(site): Tenant) -> Answer<BotList> {
    Ok(Json(BotList { bots: views(&app, &bots, site, all(&app, &bots, site).await).await? }))
}

async fn set(
    app: Data<App>,
    bots: Data<Bots>,
    Tenant(site): Tenant,
    path: Path<NamePath>,
    Named(patch): Named<Patch<BotSettings>>,
) -> Answer<BotView> {
    retry_on_conflict(|| try_set(&app, &bots, site, &path, patch.clone())).await
}

async fn try_set(
    app: &Data<App>,
    bots: &Data<Bots>,
    site: SiteId,
    path: &NamePath,
    patch: Patch<BotSettings>,
) -> Answer<BotView> {
    let snapshot = ConnectorSnapshot::read(app, site, ConnectorKind::Bot).await?;
    let existing = find(app, bots, site, checked_name(&path.name)?).await.ok();
    let (name, stored) = existing
        .map_or_else(|| (path.name.clone(), StoredBot::default()), |bot| (bot.name.clone(), bot.stored.clone()));
    let settings: BotSettings = patch.ignoring(&["name", "id", "model"]).apply(Some(&stored.settings))?;
    check("when", &settings.when, &stored.settings.when, FactUse::Bots, app.cluster.version())?;
    if settings.llm != stored.settings.llm && settings.llm.as_ref().is_some_and(|llm| bots.llm(site, llm).is_none()) {
        return Err(Problem::refused("llm: no such connector"));
    }
    let mut added = settings.plugins.iter().filter(|name| !stored.settings.plugins.contains(name));
    if let Some(name) = added.find(|name| bots.plugins.named(&app.cluster, site, name).is_none()) {
        return Err(Problem::refused(format!("plugins: there is no plug-in {name:?}")));
    }
    store(app, bots, site, snapshot, &name, StoredBot { settings, ..stored }).await
}

/// The only setting of a bot that a supervisor can change.
#[derive(Debug, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct BotModeBody {
    pub llm_decides: bool,
}

async fn set_mode(
    app: Data<App>,
    bots: Data<Bots>,
    Tenant(site): Tenant,
    path: Path<NamePath>,
    Json(BotModeBody { llm_decides }): Json<BotModeBody>,
) -> Answer<BotView> {
    update(&app, &bots, site, &path.name, |stored| stored.settings.llm_decides = llm_decides).await
}

/// Changes a part of an existing bot.
async fn update(
    app: &App,
    bots: &Data<Bots>,
    site: SiteId,
    name: &str,
    change: impl Fn(&mut StoredBot),
) -> Answer<BotView> {
    retry_on_conflict(|| async {
        let snapshot = ConnectorSnapshot::read(app, site, ConnectorKind::Bot).await?;
        let bot = find(app, bots, site, name).await?;
        let mut stored = bot.stored.clone();
        change(&mut stored);
        store(app, bots, site, snapshot, &bot.name, stored).await
    })
    .await
}

/// Succeeds even if there is no such bot. Its conversations are handed off.
async fn remove(
    app: Data<App>,
    bots: Data<Bots>,
    Tenant(site): Tenant,
    path: Path<NamePath>,
) -> Result<HttpResponse, Problem> {
    if let Ok(bot) = find(&app, &bots, site, checked_name(&path.name)?).await {
        changes::record_removal(&bot.stored.settings);
        let key = ConnectorKey { site, kind: ConnectorKind::Bot, name: bot.name.clone() };
        change_connector(&app, MetaCommand::RemoveConnector { key }).await?;
        remove_unused_models(&app, &bots, site).await?;
    }
    Ok(HttpResponse::NoContent().finish())
}

async fn set_model(
    app: Data<App>,
    bots: Data<Bots>,
    Tenant(site): Tenant,
    path: Path<NamePath>,
    request: HttpRequest,
    body: Payload,
) -> Answer<BotView> {
    find(&app, &bots, site, &path.name).await?;
    let file = read_file(&request, body, matcher::MODEL_BYTES_MAX).await?;
    let check = move || matcher::Model::from_bytes(&file).map(|model| (model.threshold(), model_chunks(&file)));
    let (threshold, (hash, chunks)) =
        batch_work(&bots, site, check).await?.map_err(|error| Problem::refused(error.to_string()))?;
    // An earlier upload may have failed halfway.
    remove_unused_models(&app, &bots, site).await?;
    write_many(&app, site, ItemKind::BotModel, chunks).await?;
    let change = |stored: &mut StoredBot| {
        stored.settings.threshold = (f64::from(threshold) * 1e4).round() / 1e4;
        stored.model_file = Some(hash.clone());
    };
    let view = update(&app, &bots, site, &path.name, change).await?;
    remove_unused_models(&app, &bots, site).await.map(|()| view)
}

async fn remove_model(
    app: Data<App>,
    bots: Data<Bots>,
    Tenant(site): Tenant,
    path: Path<NamePath>,
) -> Result<HttpResponse, Problem> {
    let bot = find(&app, &bots, site, &path.name).await?;
    update(&app, &bots, site, &bot.name, |stored| stored.model_file = None).await?;
    remove_unused_models(&app, &bots, site).await?;
    Ok(HttpResponse::NoContent().finish())
}

async fn remove_unused_models(app: &App, bots: &Bots, site: SiteId) -> Result<(), Problem> {
    let used: Vec<String> = all(app, bots, site).await.iter().filter_map(|bot| bot.stored.model_file.clone()).collect();
    remove_where(app, site, ItemKind::BotModel, |chunk| !used.iter().any(|hash| chunk.starts_with(hash))).await
}

#[derive(Debug, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct BotTestBody {
    /// A visitor's first message.
    #[schema(min_length = 1, max_length = 16384)]
    pub text: String,
    /// Replaces the bot's `llm_decides` for this test.
    pub llm_decides: Option<bool>,
}

/// What the bot would do.
#[derive(Debug, Serialize, ToSchema)]
pub struct BotTest {
    /// The step that answered or handed off.
    pub step: Step,
    pub answer: Option<String>,
    pub choices: Vec<String>,
    pub handoff: Option<HandoffReason>,
    /// How sure the matcher is of the first match, from 0 to 1.
    pub confidence: Option<f64>,
    /// The closest entries, best first.
    pub matches: Vec<EntryMatch>,
    pub entities: Vec<Entity>,
    /// The entries that the bot used or suggested.
    pub entries: Vec<String>,
    /// Why the LLM was skipped or gave no usable reply. The other fields then show what the bot does without it.
    pub llm_error: Option<String>,
}

#[derive(Debug, Serialize, ToSchema)]
pub struct EntryMatch {
    pub entry: String,
    pub score: f32,
}

#[derive(Debug, Serialize, ToSchema)]
pub struct Entity {
    pub attribute: String,
    pub value: String,
}

async fn test(
    app: Data<App>,
    bots: Data<Bots>,
    Tenant(site): Tenant,
    caller: ReqData<Caller>,
    path: Path<NamePath>,
    Json(BotTestBody { text, llm_decides }): Json<BotTestBody>,
) -> Answer<BotTest> {
    let bot = find(&app, &bots, site, &path.name).await?;
    if text.trim().is_empty() || text.len() > chat::limits::TEXT_BYTES_MAX {
        return Err(Problem::refused("text must be 1 to 16384 bytes"));
    }
    let bot = llm_decides.map(|llm_decides| Arc::new(bot.with_llm_decides(llm_decides))).unwrap_or(bot);
    let can_read_actions = actions::read_access().allows(&caller.who);
    let (answer, ranking, llm_error) = run(&app, &bots, site, |bots, site| async move {
        let base = bots.refresh(&site).await?;
        bots.wait_for_training(&site, TEST_WAIT).await;
        Some(Box::pin(bots.test(&site, &bot, &base, text, can_read_actions)).await)
    })
    .await?;
    let answer = answer.unwrap_or_default();
    let entity = |act| match act {
        Act::Attribute { name, value, .. } if name != bots::CONVERSATION_ID => {
            Some(Entity { attribute: name, value: value? })
        }
        _ => None,
    };
    let step = match answer.record.handoff {
        Some(HandoffReason::Requested) => Step::HandoffIntent,
        _ => answer.record.steps.last().copied().unwrap_or(Step::Webhook),
    };
    Ok(Json(BotTest {
        step,
        answer: Some(answer.text).filter(|text| !text.is_empty()),
        choices: answer.choices,
        handoff: answer.record.handoff,
        confidence: answer.record.confidence.map(f64::from),
        matches: ranking
            .matches
            .into_iter()
            .map(|found| EntryMatch { entry: found.name, score: found.score })
            .collect(),
        entities: answer.acts.into_iter().filter_map(entity).collect(),
        entries: answer.record.entries,
        llm_error,
    }))
}

async fn evaluate(
    app: Data<App>,
    bots: Data<Bots>,
    Tenant(site): Tenant,
    path: Path<NamePath>,
) -> Answer<matcher::Report> {
    let (bot, base) = (find(&app, &bots, site, &path.name).await?, current_base(&app, &bots, site).await?);
    let shared = bots.clone();
    let report = batch_work(&bots, site, move || shared.evaluate(&shared.site(site), &base, &bot.name)).await?;
    report.map(Json).map_err(|error| Problem::refused(error.to_string()))
}
