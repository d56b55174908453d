//! The routes for webhooks. Invariant: a secret is shown once, when it is created.

use actix_web::dev::Payload;
use actix_web::http::StatusCode;
use actix_web::web::{Data, Json, Path, ReqData};
use actix_web::{FromRequest, HttpMessage, HttpRequest, HttpResponse};
use cluster::meta::{MetaState, WebhookRow};
use cluster::shard::now_ms;
use node_base::http::problem::Problem;
use node_helpdesk::tenant::Tenant;
use node_services::app::App;
use node_services::auth::access::{Access, Caller, Scope};
use node_services::http::changes;
use node_services::http::extractors::Answer;
use node_services::http::openapi::words;
use node_services::http::patch::Patch;
use node_services::http::route::Route;
use node_services::http::signature::Input;
use node_services::http::updates::{propose_if_unchanged, retry_on_conflict};
use node_services::webhooks::{
    MISSED_KIND, OPENED_KIND, SECRET_BYTES, Subscription, is_subscribed, missed_cursor, secret_text, session_kinds,
};
use node_sockets::calls::meta::{catch_up, propose, read_meta, unexpected};
use node_sockets::calls::shards::{call_shard, read_shard};
use proto::ids::{SessionId, ShardId, SiteId, WebhookId};
use proto::log::command::{AgentRole, Command, MetaCommand, Role, SecretBytes};
use proto::model::reader::Reader;
use proto::model::webhook::{DeadLetter, SessionBacklog, WebhookChange, WebhookRules, WebhookState};
use proto::peer::{ConversationRead, MetaReply, ShardCall, ShardReply};
use proto::version::Feature;
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;
use utoipa::openapi::{RefOr, Schema};

/// How long deliveries are also signed with the old secret after a new one was created.
const OLD_SECRET_VALID_MS: u64 = 86_400_000;
/// Page size for counting pending events.
const COUNT_PAGE_SIZE: u32 = 1_000;
/// Maximum number of pages that are counted per shard.
const COUNT_PAGES_MAX: usize = 16;
/// Maximum number of delayed sessions in one response.
const LAGS_MAX: usize = 100;
/// Precedes the number in the ID of a dead letter for `missed`, as in `g3-m17`.
const MISSED_LETTER_MARK: &str = "m";

pub(crate) fn routes() -> Vec<Route<Access>> {
    let read = Access::new(AgentRole::Admin, Scope::ReadWebhooks);
    let write = Access::new(AgentRole::Admin, Scope::WriteWebhooks);
    vec![
        Route::get("/v1/webhooks", read, "webhooks list", "List webhooks", list),
        Route::get("/v1/webhooks/{name}", read, "webhooks show", "Get a webhook and its delivery status", show),
        Route::put("/v1/webhooks/{name}", write, "webhooks set", "Create or update a webhook", set).audited().secret(),
        Route::delete("/v1/webhooks/{name}", write, "webhooks remove", "Remove a webhook", remove).audited(),
        Route::post(
            "/v1/webhooks/{name}/secret",
            write,
            "webhooks rotate",
            "Rotate the signing secret (the old one stays valid for a day)",
            rotate,
        )
        .audited()
        .secret(),
        Route::get(
            "/v1/webhooks/{name}/dead",
            read,
            "webhooks dead",
            "List dead letters (events that could not be delivered)",
            dead,
        ),
        Route::post("/v1/webhooks/{name}/replay", write, "webhooks replay", "Replay one or all dead letters", replay)
            .audited(),
        Route::delete("/v1/webhooks/{name}/dead/{letter}", write, "webhooks forget", "Discard a dead letter", forget)
            .audited(),
    ]
}

pub fn operator_routes() -> Vec<Route> {
    vec![
        Route::get("/admin/v1/sites/{site}/webhooks", Role::Monitor, "webhooks list", "List a site's webhooks", list),
        Route::get(
            "/admin/v1/sites/{site}/webhooks/{name}",
            Role::Monitor,
            "webhooks show",
            "Get a webhook and its delivery status",
            show,
        ),
        Route::put(
            "/admin/v1/sites/{site}/webhooks/{name}",
            Role::Admin,
            "webhooks set",
            "Create or update a webhook",
            set,
        )
        .audited()
        .secret(),
        Route::delete(
            "/admin/v1/sites/{site}/webhooks/{name}",
            Role::Admin,
            "webhooks remove",
            "Remove a webhook and its pending events",
            remove,
        )
        .audited(),
        Route::post(
            "/admin/v1/sites/{site}/webhooks/{name}/secret",
            Role::Admin,
            "webhooks rotate",
            "Rotate a webhook's signing secret. Deliveries are also signed with the old secret for 24 hours",
            rotate,
        )
        .audited()
        .secret(),
        Route::get(
            "/admin/v1/sites/{site}/webhooks/{name}/dead",
            Role::Viewer,
            "webhooks dead",
            "List undelivered events",
            dead,
        ),
        Route::post(
            "/admin/v1/sites/{site}/webhooks/{name}/replay",
            Role::Operator,
            "webhooks replay",
            "Retry one or all undelivered events",
            replay,
        )
        .audited(),
        Route::delete(
            "/admin/v1/sites/{site}/webhooks/{name}/dead/{letter}",
            Role::Operator,
            "webhooks forget",
            "Delete an undelivered event",
            forget,
        )
        .audited(),
    ]
}

fn kinds() -> RefOr<Schema> {
    let about = "The kinds of events to send. If empty, all kinds except `note`, `opened`, `missed` and `question`, which must be listed.";
    words(all_kinds().collect::<Vec<_>>().into_iter(), 0, about)
}

fn all_kinds() -> impl Iterator<Item = &'static str> {
    session_kinds().chain([node_bots::QUESTION_KIND, OPENED_KIND, MISSED_KIND])
}

/// A webhook's URL and the events it subscribes to.
#[derive(Debug, Clone, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct Webhook {
    /// The URL that events are posted to.
    #[schema(min_length = 1, max_length = 2048, example = "https://crm.example.com/everdesk")]
    pub url: String,
    #[serde(default)]
    #[schema(schema_with = kinds)]
    pub kinds: Vec<String>,
    /// Adds `customer` and `ticket` to each payload. For this, or for the kind `missed`, an API key also needs the
    /// scope `conversations:read`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub details: Option<bool>,
    /// Seconds before an undeliverable event becomes a dead letter. Default: one day.
    #[serde(default = "one_day")]
    #[schema(minimum = 1, maximum = 604800)]
    pub give_up_s: u32,
    /// Set to false to pause the webhook. Events are held until you resume it. Default: true.
    #[serde(default = "is_on_by_default")]
    pub on: bool,
}

fn one_day() -> u32 {
    86_400
}

fn is_on_by_default() -> bool {
    true
}

#[derive(Debug, Serialize, ToSchema)]
pub struct WebhookView {
    #[schema(value_type = String, example = "w1")]
    pub webhook: WebhookId,
    pub name: String,
    #[serde(flatten)]
    pub rules: Webhook,
    /// False after the cluster is restored from a backup. Rotate the secret to resume deliveries.
    pub has_secret: bool,
}

#[derive(Debug, Serialize, ToSchema)]
pub struct Webhooks {
    pub webhooks: Vec<WebhookView>,
}

#[derive(Debug, Serialize, ToSchema)]
#[schema(as = MadeWebhook)]
pub struct CreatedWebhook {
    #[schema(value_type = String, example = "w1")]
    pub webhook: WebhookId,
    /// The signing secret. It is returned only when the webhook is created, so store it now.
    #[schema(example = "whsec_C2FVsBQIhrscChlQIMV+b5sSYspob7oD")]
    pub secret: Option<String>,
    /// Whether delivery has started on all shards. If false, a shard has no leader, and its events are delivered once
    /// it has one.
    pub begun: bool,
}

#[derive(Debug, Serialize, ToSchema)]
pub struct WebhookSecret {
    /// The new signing secret. For one day, deliveries are also signed with the old secret. It is returned only once,
    /// so store it now.
    #[schema(example = "whsec_C2FVsBQIhrscChlQIMV+b5sSYspob7oD")]
    pub secret: String,
}

#[derive(Debug, Serialize, ToSchema)]
#[schema(as = WebhookStanding)]
pub struct WebhookStatus {
    #[serde(flatten)]
    pub view: WebhookView,
    /// The number of events pending for this webhook. Above 10,000, the count may include events of other sites and
    /// kinds.
    pub behind: u64,
    /// The first 100 sessions whose events are held up by a failed delivery.
    pub lags: Vec<LagView>,
    /// The total number of such sessions.
    pub lags_total: usize,
    pub dead: usize,
    /// Number of dead letters that were deleted to make room for newer ones.
    pub dropped: u64,
    /// The number of events that were deleted before the receiver recovered.
    pub missed: u64,
    /// The shards that could not be queried because they currently have no leader.
    #[schema(value_type = Vec<String>)]
    pub silent: Vec<ShardId>,
}

#[derive(Debug, Serialize, ToSchema)]
pub struct LagView {
    #[schema(value_type = String)]
    pub session: SessionId,
    /// The sequence number of the first pending event.
    pub seq: u64,
    /// The number of pending events.
    pub waiting: u64,
    pub tries: u32,
    /// When the first delivery failed, in milliseconds since 1970, or null if none was tried.
    pub since_ms: Option<u64>,
    pub why: String,
}

#[derive(Debug, Serialize, ToSchema)]
pub struct DeadLetters {
    /// The dead letters of each shard, oldest first. Those of shards without a leader are missing.
    pub letters: Vec<DeadLetterView>,
}

#[derive(Debug, Serialize, ToSchema)]
pub struct DeadLetterView {
    #[schema(example = "g3-17")]
    pub letter: String,
    #[schema(value_type = String)]
    pub session: SessionId,
    pub seq: u64,
    /// When delivery was abandoned, in milliseconds since 1970.
    pub at_ms: u64,
    pub why: String,
    /// Whether the event is being replayed.
    pub replays: bool,
}

#[derive(Debug, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct ReplayBody {
    /// The dead letter to replay. If omitted, all dead letters are replayed.
    #[serde(default)]
    #[schema(pattern = "^g[0-9]{1,10}-m?[0-9]{1,20}$", example = "g3-17", nullable = false)]
    pub letter: Option<String>,
}

/// Whether the caller may see full URLs. A URL's path often contains a secret.
#[derive(Debug, Clone, Copy)]
pub struct CanSeeUrls(bool);

impl Input for CanSeeUrls {}

impl FromRequest for CanSeeUrls {
    type Error = Problem;
    type Future = std::future::Ready<Result<CanSeeUrls, Problem>>;

    /// Only operators' requests have a `Role`. A site's agents and API keys see everything.
    fn from_request(request: &HttpRequest, _: &mut Payload) -> Self::Future {
        let role = request.extensions().get::<Role>().copied();
        std::future::ready(Ok(CanSeeUrls(role.is_none_or(|role| role >= Role::Viewer))))
    }
}

impl WebhookView {
    /// Removes what the caller may not see.
    fn view_for(mut self, CanSeeUrls(is_allowed): CanSeeUrls) -> WebhookView {
        if !is_allowed {
            self.rules.url = without_path(&self.rules.url);
        }
        self
    }

    fn of(state: &MetaState, webhook: WebhookId, row: &WebhookRow) -> WebhookView {
        let has_secret = state.webhook_secrets.contains_key(&webhook);
        let WebhookRules { url, give_up_s, on, .. } = row.rules.clone();
        let Subscription { kinds, has_details } = Subscription::of(&row.rules);
        let details = has_details.then_some(true);
        let rules = Webhook { url, kinds, details, give_up_s, on };
        WebhookView { webhook, name: row.name.clone(), rules, has_secret }
    }
}

/// Returns the scheme, host and port of a URL.
fn without_path(url: &str) -> String {
    url.parse::<url::Url>().map_or_else(|_| String::new(), |url| url.origin().ascii_serialization())
}

/// The path parameter that identifies a webhook.
#[derive(Debug, Deserialize)]
pub struct WebhookPath {
    pub name: String,
}

/// The path parameters that identify a webhook and a dead letter.
#[derive(Debug, Deserialize)]
pub struct DeadLetterPath {
    pub name: String,
    pub letter: String,
}

/// # Errors
/// 404: the site has no such webhook.
pub fn find(app: &App, site: SiteId, name: &str) -> Result<WebhookView, Problem> {
    let view = read_meta(app, |state| {
        let (id, row) = state.webhook_by_name(site, name)?;
        Some(WebhookView::of(state, id, row))
    })?;
    view.ok_or_else(|| Problem::not_found("no such webhook"))
}

async fn list(app: Data<App>, Tenant(site): Tenant, can_see_urls: CanSeeUrls) -> Answer<Webhooks> {
    let webhooks = read_meta(&app, |state| {
        let site_webhooks = state.webhooks.iter().filter(|(_, row)| row.site == site);
        site_webhooks.map(|(id, row)| WebhookView::of(state, *id, row).view_for(can_see_urls)).collect()
    })?;
    Ok(Json(Webhooks { webhooks }))
}

fn generate_secret() -> Result<SecretBytes, Problem> {
    let mut secret = vec![0; SECRET_BYTES];
    getrandom::fill(&mut secret).map_err(|_| Problem::fault("failed to generate random bytes"))?;
    Ok(SecretBytes(secret))
}

async fn set(
    app: Data<App>,
    Tenant(site): Tenant,
    path: Path<WebhookPath>,
    caller: Option<ReqData<Caller>>,
    patch: Json<Patch<Webhook>>,
) -> Answer<CreatedWebhook> {
    retry_on_conflict(|| try_set(&app, site, &path, caller.as_deref(), &patch)).await
}

async fn try_set(
    app: &Data<App>,
    site: SiteId,
    path: &WebhookPath,
    caller: Option<&Caller>,
    patch: &Patch<Webhook>,
) -> Answer<CreatedWebhook> {
    catch_up(app).await;
    let (stored, before) = read_meta(app, |state| {
        let found = state.webhook_by_name(site, &path.name);
        found.map(|(id, row)| (WebhookView::of(state, id, row).rules, Box::new(row.rules.clone()))).unzip()
    })?;
    let Webhook { url, kinds, details, give_up_s, on } = patch.apply(stored.as_ref())?;
    let parsed =
        url.parse().map_err(|_| Problem::refused("url is not a valid URL: use one like https://example.com/hook"))?;
    let name = read_meta(app, |state| state.sites.get(&site).map(|row| row.name.clone()))?.unwrap_or_default();
    app.outbound.allowed_for(&name).check(&parsed).map_err(|why| Problem::refused(format!("url: {why}")))?;
    let subscription = Subscription::new(kinds, details == Some(true));
    check_subscription(caller, &subscription)?;
    let rules = WebhookRules { url, kinds: subscription.to_stored(), give_up_s, on };
    let secret = generate_secret()?;
    let text = secret_text(&secret.0);
    let command = if app.cluster.has(Feature::ConditionalUpdates) {
        MetaCommand::PutWebhookIfUnchanged { site, name: path.name.clone(), rules, secret, before }
    } else {
        MetaCommand::PutWebhook { site, name: path.name.clone(), rules, secret }
    };
    let MetaReply::Webhook { webhook, is_new } = propose_if_unchanged(app, command).await? else {
        return Err(unexpected());
    };
    let mut begun = apply_to_all_shards(app, webhook, &WebhookChange::Begin).await;
    if subscription.names(MISSED_KIND) {
        begun &= apply_to_all_shards(app, missed_cursor(webhook), &WebhookChange::Begin).await;
    }
    Ok(Json(CreatedWebhook { webhook, secret: is_new.then_some(text), begun }))
}

/// `caller` is `None` for an operator.
fn check_subscription(caller: Option<&Caller>, subscription: &Subscription) -> Result<(), Problem> {
    if let Some(unknown) = subscription.kinds.iter().find(|kind| !all_kinds().any(|known| known == *kind)) {
        let known = all_kinds().collect::<Vec<_>>().join(", ");
        return Err(Problem::refused(format!("kinds: unknown kind {unknown:?}: choose from {known}")));
    }
    // Managing webhooks grants new events, but not what is already stored about a customer.
    if subscription.reveals_customers() && caller.is_some_and(|caller| !caller.can_read_conversations()) {
        let detail = "details and the kind missed also require the scope conversations:read";
        return Err(Problem::new(StatusCode::FORBIDDEN, detail));
    }
    Ok(())
}

/// Applies the change in every shard. Returns false if a shard had no leader.
pub(super) async fn apply_to_all_shards(app: &Data<App>, webhook: WebhookId, change: &WebhookChange) -> bool {
    let shards = app.cluster.router.shards().into_iter();
    let requests = shards.map(|shard| self::change(app, webhook, shard, change.clone()));
    futures_util::future::join_all(requests).await.iter().all(Result::is_ok)
}

async fn remove(app: Data<App>, Tenant(site): Tenant, path: Path<WebhookPath>) -> Result<HttpResponse, Problem> {
    // Succeeds even if there is no such webhook. The shards clean up a removed webhook on their own.
    catch_up(&app).await;
    let found = read_meta(&app, |state| {
        state.webhook_by_name(site, &path.name).map(|(id, row)| WebhookView::of(state, id, row))
    })?;
    if let Some(WebhookView { webhook, rules, .. }) = found {
        changes::record_removal(&rules);
        propose(&app, MetaCommand::RemoveWebhook { webhook }).await?;
    }
    Ok(HttpResponse::NoContent().finish())
}

async fn rotate(app: Data<App>, Tenant(site): Tenant, path: Path<WebhookPath>) -> Answer<WebhookSecret> {
    let webhook = find(&app, site, &path.name)?.webhook;
    let secret = generate_secret()?;
    let text = secret_text(&secret.0);
    let before_until_ms = now_ms() + OLD_SECRET_VALID_MS;
    propose(&app, MetaCommand::SetWebhookSecret { webhook, secret, before_until_ms }).await?;
    Ok(Json(WebhookSecret { secret: text }))
}

/// Returns each shard's delivery progress, and the shards without a leader.
pub(super) async fn delivery_status(
    app: &Data<App>,
    webhook: WebhookId,
) -> (Vec<(ShardId, WebhookState, u64)>, Vec<ShardId>) {
    let requests = app.cluster.router.shards().into_iter().map(|shard| async move {
        match call_shard(app, shard, ShardCall::Webhook { webhook }).await {
            ShardReply::Webhook { state, head } => Ok((shard, state.unwrap_or_default(), head)),
            _ => Err(shard),
        }
    });
    let (mut found, mut silent) = (Vec::new(), Vec::new());
    for result in futures_util::future::join_all(requests).await {
        match result {
            Ok(one) => found.push(one),
            Err(shard) => silent.push(shard),
        }
    }
    (found, silent)
}

/// Counts a webhook's pending events in one shard, starting after position `after`. Events that cannot be read within
/// the page limit all count as pending.
async fn count_pending(
    app: &Data<App>,
    (reader, kinds): (Reader, &[String]),
    shard: ShardId,
    (mut after, head): (u64, u64),
) -> u64 {
    let mut count = 0;
    for _ in 0..COUNT_PAGES_MAX {
        if after >= head {
            break;
        }
        let read = ConversationRead::Feed { after, limit: COUNT_PAGE_SIZE };
        let ShardReply::Feed(page) = read_shard(&app.cluster, shard, reader, read).await else { break };
        count += page.items.iter().filter(|item| is_subscribed(kinds, &item.event)).count() as u64;
        after = page.next;
    }
    count + head.saturating_sub(after)
}

async fn show(
    app: Data<App>,
    Tenant(site): Tenant,
    path: Path<WebhookPath>,
    can_see_urls: CanSeeUrls,
) -> Answer<WebhookStatus> {
    let view = find(&app, site, &path.name)?.view_for(can_see_urls);
    let (found, silent) = delivery_status(&app, view.webhook).await;
    let kinds = view.rules.kinds.as_slice();
    let mut for_missed = Vec::new();
    if kinds.iter().any(|kind| kind == MISSED_KIND) {
        (for_missed, _) = delivery_status(&app, missed_cursor(view.webhook)).await;
    }
    let lag = |lag: &SessionBacklog| LagView {
        session: lag.session,
        seq: lag.next,
        waiting: (lag.upto + 1).saturating_sub(lag.next),
        tries: lag.tries,
        since_ms: (lag.since_ms > 0).then_some(lag.since_ms),
        why: lag.reason.clone(),
    };
    let reader = Reader::webhook(site, view.webhook);
    let counts =
        found.iter().map(|(shard, state, head)| count_pending(&app, (reader, kinds), *shard, (state.after, *head)));
    let behind = futures_util::future::join_all(counts).await.into_iter().sum();
    let states = || found.iter().chain(&for_missed).map(|(_, state, _)| state);
    Ok(Json(WebhookStatus {
        behind,
        lags: states().flat_map(|state| &state.lags).take(LAGS_MAX).map(lag).collect(),
        lags_total: states().map(|state| state.lags.len()).sum(),
        dead: states().map(|state| state.dead.len()).sum(),
        dropped: states().map(|state| state.dropped).sum(),
        missed: states().map(|state| state.missed).sum(),
        silent,
        view,
    }))
}

async fn dead(app: Data<App>, Tenant(site): Tenant, path: Path<WebhookPath>) -> Answer<DeadLetters> {
    dead_letters(&app, find(&app, site, &path.name)?.webhook).await
}

pub(super) async fn dead_letters(app: &Data<App>, webhook: WebhookId) -> Answer<DeadLetters> {
    let mut letters = Vec::new();
    for (cursor, mark) in [(webhook, ""), (missed_cursor(webhook), MISSED_LETTER_MARK)] {
        let (found, _) = delivery_status(app, cursor).await;
        for (shard, state, _) in found {
            letters.extend(state.dead.into_iter().map(|DeadLetter { number, session, seq, at_ms, reason, again }| {
                let letter = format!("{shard}-{mark}{number}");
                DeadLetterView { letter, session, seq, at_ms, why: reason, replays: again }
            }));
        }
    }
    Ok(Json(DeadLetters { letters }))
}

/// The cursor, shard and number of a dead letter.
fn parse_dead_letter_id(app: &App, webhook: WebhookId, text: &str) -> Result<(WebhookId, ShardId, u64), Problem> {
    let read = text.split_once('-').and_then(|(shard, number)| {
        let (cursor, number) = match number.strip_prefix(MISSED_LETTER_MARK) {
            Some(number) => (missed_cursor(webhook), number),
            None => (webhook, number),
        };
        Some((cursor, shard.parse().ok()?, number.parse().ok()?))
    });
    let known = read.filter(|(_, shard, _)| app.cluster.router.shards().contains(shard));
    known.ok_or_else(|| Problem::not_found("no such undelivered event"))
}

async fn change(app: &Data<App>, webhook: WebhookId, shard: ShardId, change: WebhookChange) -> Result<(), Problem> {
    match call_shard(app, shard, ShardCall::Propose(Command::Webhook { webhook, change })).await {
        // A shard that does not know the webhook has no dead letters for it either.
        ShardReply::Done | ShardReply::Refused(_) => Ok(()),
        _ => Err(Problem::unavailable(format!("{shard} has no leader right now: try again in a moment"))),
    }
}

async fn replay(
    app: Data<App>,
    Tenant(site): Tenant,
    path: Path<WebhookPath>,
    body: Json<ReplayBody>,
) -> Result<HttpResponse, Problem> {
    replay_dead_letters(&app, find(&app, site, &path.name)?.webhook, &body).await
}

pub(super) async fn replay_dead_letters(
    app: &Data<App>,
    webhook: WebhookId,
    body: &ReplayBody,
) -> Result<HttpResponse, Problem> {
    match &body.letter {
        Some(letter) => {
            let (cursor, shard, number) = parse_dead_letter_id(app, webhook, letter)?;
            change(app, cursor, shard, WebhookChange::Replay { letter: Some(number) }).await?;
        }
        None => {
            for cursor in [webhook, missed_cursor(webhook)] {
                if !apply_to_all_shards(app, cursor, &WebhookChange::Replay { letter: None }).await {
                    return Err(Problem::unavailable("a shard has no leader right now: try again in a moment"));
                }
            }
        }
    }
    Ok(HttpResponse::NoContent().finish())
}

async fn forget(app: Data<App>, Tenant(site): Tenant, path: Path<DeadLetterPath>) -> Result<HttpResponse, Problem> {
    delete_dead_letter(&app, find(&app, site, &path.name)?.webhook, &path.letter).await
}

pub(super) async fn delete_dead_letter(
    app: &Data<App>,
    webhook: WebhookId,
    letter: &str,
) -> Result<HttpResponse, Problem> {
    let (cursor, shard, number) = parse_dead_letter_id(app, webhook, letter)?;
    change(app, cursor, shard, WebhookChange::Discard { letter: number }).await?;
    Ok(HttpResponse::NoContent().finish())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn without_path_strips_secrets_from_a_url() {
        assert_eq!(without_path("https://u:p@crm.example:8443/hook/s3cret?key=1"), "https://crm.example:8443");
    }
}
