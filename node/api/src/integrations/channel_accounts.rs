//! The routes for a site's accounts on messaging platforms, and for resending a message.
//! Invariant: a secret is never returned, and never sent to a server other than the one that it was entered for.

use super::channel_setup::{self, ChannelFinding, ChannelMenuItem};
use actix_web::HttpResponse;
use actix_web::http::StatusCode;
use actix_web::web::{Data, Json, Path, ReqData};
use channels::email::oauth::{self, REFRESH_TOKEN};
use channels::{Account, Findings, Settings, platforms};
use chat::text::is_same;
use cluster::shard::now_ms;
use node_base::http::problem::Problem;
use node_channels::accounts::{self, LiveAccount, key_of};
use node_channels::email::backlog::{self, BacklogPreview, MailboxBacklog};
use node_channels::email::sender_test::{self, SenderTest};
use node_channels::email::{self, MailboxCheck, MailboxCheckState, MailboxFolders};
use node_channels::refusals::{self, ChannelRefusals};
use node_channels::status::{self, ChannelError, ChannelFailure, ChannelLeftOut, Statuses};
use node_helpdesk::bots::{NamePath, change_connector};
use node_helpdesk::tenant::{AsReader, Tenant};
use node_services::app::App;
use node_services::auth::access::{Access, Caller, Scope, Who};
use node_services::extensions::NodeHost;
use node_services::http::changes;
use node_services::http::extractors::Answer;
use node_services::http::route::Route;
use node_services::http::updates::{ConnectorSnapshot, retry_on_conflict};
use node_services::resources::{checked_name, remove_where};
use node_sockets::calls::meta::{catch_up, read_meta};
use node_sockets::calls::sessions::{SessionPath, read_site_session};
use node_sockets::calls::shards::call_session;
use node_sockets::site::desk::ChannelName;
use proto::ids::SiteId;
use proto::log::command::{AgentRole, Command, MetaCommand};
use proto::model::channel::ChannelChange;
use proto::model::connector::ConnectorKind;
use proto::model::resources::ItemKind;
use proto::peer::ShardCall;
use proto::version::Feature;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::sync::Arc;
use utoipa::ToSchema;

const TEXT_BYTES_MAX: usize = 1_024;
const THREADING_TEXT: &str = "threading was removed: omit it, because each email thread is always its own conversation";
const OTHER_WEBHOOK_TEXT: &str = "the bot has another webhook: enter the saved bot token again to replace it";

pub(crate) fn routes() -> Vec<Route<Access>> {
    let read = Access::new(AgentRole::Admin, Scope::ReadChannels);
    let write = Access::new(AgentRole::Admin, Scope::WriteChannels);
    let reply = Access::new(AgentRole::Agent, Scope::WriteConversations);
    vec![
        Route::get("/v1/channel-accounts", read, "channels list", "List channel accounts", list),
        Route::put("/v1/channel-accounts/{name}", write, "channels set", "Create or update a channel account", set)
            .audited(),
        Route::delete("/v1/channel-accounts/{name}", write, "channels remove", "Delete a channel account", remove)
            .audited(),
        Route::post(
            "/v1/channel-accounts/{name}/test",
            write,
            "channels test",
            "Test a channel account's connection",
            test,
        )
        .audited()
        .once(),
        Route::post(
            "/v1/conversations/{session}/resend",
            reply,
            "conversations resend",
            "Resend a message that a channel did not deliver",
            resend,
        )
        .unaudited(),
    ]
}

/// Omitted fields stay unchanged.
#[derive(Clone, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct ChannelAccountBody {
    /// Required for a new account, and cannot be changed.
    platform: Option<ChannelName>,
    /// The name that teammates see, in any script. Default: the account's name.
    #[schema(max_length = 64)]
    display_name: Option<String>,
    /// Default: true.
    on: Option<bool>,
    /// Replaces the origin of the platform's API, such as `https://open.larksuite.com`.
    #[schema(max_length = 1024)]
    base_url: Option<String>,
    /// Sends requests through the proxy that the operator set with `--channel-proxy`.
    use_proxy: Option<bool>,
    /// Sent to the visitor when a bot hands off.
    #[schema(max_length = 1024)]
    handoff_text: Option<String>,
    /// Sent to a visitor who writes outside business hours.
    #[schema(max_length = 1024)]
    away_text: Option<String>,
    /// For WeChat and WeCom. Sent to a user who follows the account or opens its chat.
    #[schema(max_length = 1024)]
    welcome_text: Option<String>,
    /// For WeChat, up to 3 buttons with 5 items each. WeChat shows the menu after you publish it.
    menu: Option<Vec<ChannelMenuItem>>,
    /// Sent with the scores 1 to 5 when a conversation closes. If it is empty, no rating is requested.
    #[schema(max_length = 1024)]
    rating_text: Option<String>,
    /// For a mailbox, starts to import the unanswered threads since this time, in milliseconds since 1970. It can be up
    /// to 30 days back.
    backlog_since_ms: Option<u64>,
    /// The platform's settings and secrets, by name. An empty text removes one.
    #[serde(default)]
    #[schema(schema_with = fields_schema)]
    fields: BTreeMap<String, String>,
}

/// The password format keeps the request's body out of stored hashes.
fn fields_schema() -> utoipa::openapi::Object {
    use utoipa::openapi::{KnownFormat, ObjectBuilder, SchemaFormat, Type};
    let value =
        ObjectBuilder::new().schema_type(Type::String).format(Some(SchemaFormat::KnownFormat(KnownFormat::Password)));
    let about = "The platform's settings and secrets, by name. An empty text removes one.";
    ObjectBuilder::new().description(Some(about)).additional_properties(Some(value)).build()
}

#[derive(Debug, Serialize, ToSchema)]
pub struct ChannelAccount {
    name: String,
    display_name: String,
    platform: ChannelName,
    on: bool,
    base_url: String,
    use_proxy: bool,
    handoff_text: String,
    away_text: String,
    welcome_text: String,
    menu: Vec<ChannelMenuItem>,
    rating_text: String,
    /// The settings that are not secret.
    fields: BTreeMap<String, String>,
    /// The names of the secrets that are set.
    secrets: Vec<String>,
    /// The path that the platform calls, after the public URL of Everdesk.
    callback_path: String,
    /// For a mailbox with OAuth, the provider's consent page. Add `redirect_uri`, `state` and a PKCE challenge.
    authorize_url: Option<String>,
    /// About when the last message arrived, in milliseconds since 1970.
    received_ms: Option<u64>,
    /// The last error since the account was saved or passed a test.
    error: Option<ChannelError>,
    /// The messages that were not delivered, newest first.
    failures: Vec<ChannelFailure>,
    /// The incoming messages that were refused or ignored, newest first. A site lists up to 500.
    left_out: Vec<ChannelLeftOut>,
    /// At least this many older entries were dropped from `left_out` to make room.
    left_out_dropped: u64,
    /// The callbacks that were not accepted recently, such as during an outage. Null after 7 days without one.
    refused_callbacks: Option<ChannelRefusals>,
    /// For a mailbox with `folders`, the folders that it has.
    #[serde(skip_serializing_if = "Option::is_none")]
    folders: Option<MailboxFolders>,
    /// For a mailbox, the newest import that `backlog_since_ms` started.
    #[serde(skip_serializing_if = "Option::is_none")]
    backlog: Option<MailboxBacklog>,
    /// For a mailbox, the newest test that `test_sender` started.
    #[serde(skip_serializing_if = "Option::is_none")]
    sender_test: Option<SenderTest>,
}

#[derive(Debug, Serialize, ToSchema)]
pub struct ChannelAccounts {
    /// The accounts, sorted by name.
    accounts: Vec<ChannelAccount>,
    /// Whether this node has a proxy for channels.
    has_proxy: bool,
}

#[derive(Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct ChannelTestBody {
    /// The public URL of Everdesk. A mailbox needs none. For Telegram, the test registers the callback under this URL.
    #[serde(default)]
    #[schema(max_length = 1024, example = "https://chat.example.com")]
    public_url: String,
    /// For Telegram, the saved token. Required if the bot has a webhook with another URL.
    #[serde(default)]
    #[schema(max_length = 1024, format = "password", write_only)]
    bot_token: Option<String>,
    /// For a mailbox, sends an email to it and waits up to 40 s for that email. Default: only signs in.
    #[serde(default)]
    send_email: bool,
    /// For a mailbox, starts a test that proposes `trusted_authserv`. The account's `sender_test` has its result.
    #[serde(default)]
    test_sender: bool,
    /// For a mailbox, only counts what an import from this time would add, in milliseconds since 1970.
    #[serde(default)]
    backlog_since_ms: Option<u64>,
}

#[derive(Debug, Default, Serialize, ToSchema)]
pub struct ChannelTest {
    ok: bool,
    error: Option<String>,
    /// For a mailbox, the result for incoming emails.
    #[serde(skip_serializing_if = "Option::is_none")]
    receiving: Option<MailboxCheck>,
    /// For a mailbox, the result for replies.
    #[serde(skip_serializing_if = "Option::is_none")]
    sending: Option<MailboxCheck>,
    /// The test that `test_sender` started.
    #[serde(skip_serializing_if = "Option::is_none")]
    sender_test: Option<SenderTest>,
    /// The counts for `backlog_since_ms`.
    #[serde(skip_serializing_if = "Option::is_none")]
    backlog: Option<BacklogPreview>,
    /// The permissions and settings that the account lacks.
    #[serde(skip_serializing_if = "Option::is_none")]
    missing: Option<Vec<ChannelFinding>>,
    /// For WeCom, the names of the customer service accounts that the app manages, by `open_kfid`.
    #[serde(skip_serializing_if = "Option::is_none")]
    accounts: Option<BTreeMap<String, String>>,
}

impl ChannelTest {
    pub(super) fn new(error: Option<String>) -> ChannelTest {
        ChannelTest { ok: error.is_none(), error, ..ChannelTest::default() }
    }

    fn of_findings(findings: Findings) -> ChannelTest {
        let (error, Findings { missing, accounts }) = (findings.error(), findings);
        ChannelTest {
            missing: (!missing.is_empty()).then(|| missing.into_iter().map(ChannelFinding::of).collect()),
            accounts: (!accounts.is_empty()).then(|| accounts.into_iter().collect()),
            ..ChannelTest::new(error)
        }
    }

    fn of_mailbox([receiving, sending]: [MailboxCheck; 2], sends_email: bool) -> ChannelTest {
        let failed = [&receiving, &sending].into_iter().find(|check| check.state == MailboxCheckState::Failed);
        let is_off = sends_email && receiving.state != MailboxCheckState::Works;
        let off = || is_off.then(|| "the channel is off, so it receives no emails".to_owned());
        let error = failed.map_or_else(off, |check| check.detail.clone());
        ChannelTest { receiving: Some(receiving), sending: Some(sending), ..ChannelTest::new(error) }
    }
}

#[derive(Debug, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct ResendBody {
    /// The sequence number of the message that was not delivered.
    seq: u64,
}

async fn list(app: Data<App>, Tenant(site): Tenant) -> Answer<ChannelAccounts> {
    catch_up(&app).await;
    let statuses = Statuses::read(&app, site).await?;
    let accounts = accounts::of_site(&app, site).into_iter().map(|account| view(&app, &account, &statuses));
    Ok(Json(ChannelAccounts { accounts: accounts.collect::<Result<_, _>>()?, has_proxy: app.outbound.has_proxy() }))
}

async fn set(
    app: Data<App>,
    caller: ReqData<Caller>,
    Tenant(site): Tenant,
    path: Path<NamePath>,
    Json(body): Json<ChannelAccountBody>,
) -> Answer<ChannelAccount> {
    retry_on_conflict(|| try_set(&app, &caller, site, &path, body.clone())).await
}

async fn try_set(
    app: &Data<App>,
    caller: &Caller,
    site: SiteId,
    path: &NamePath,
    body: ChannelAccountBody,
) -> Answer<ChannelAccount> {
    if body.fields.contains_key("threading") {
        return Err(Problem::bad_request(THREADING_TEXT));
    }
    let snapshot = ConnectorSnapshot::read(app, site, ConnectorKind::Channel).await?;
    let old = find(app, site, checked_name(&path.name)?).await;
    let old = old.and_then(|live| accounts::stored(app, site, &live.name));
    let mut account = old.as_ref().map_or_else(|| new_account(site, &path.name, &body), |old| Ok(old.clone()))?;
    account.settings.allows_timed_keys |= old.is_none();
    let backlog_since_ms = body.backlog_since_ms;
    let has_credentials = body.fields.iter().any(|(name, value)| is_secret(&account, name) && !value.trim().is_empty());
    update(&mut account, body)?;
    let is_reconnected = has_credentials || old.as_ref().is_none_or(|old| connection(old) != connection(&account));
    if is_reconnected && account.platform.spec().name == "email" {
        account.settings.servers_saved_by = agent_of(caller);
    }
    // Whoever has the secret can write as any user, and get their stored details in the texts of bots and rules.
    if account.get("link_users") == "on" && !caller.can_read_conversations() {
        return Err(Problem::new(StatusCode::FORBIDDEN, "link_users also requires the scope conversations:read"));
    }
    validate(app, &account)?;
    if let Some(since_ms) = backlog_since_ms {
        account.settings.backlog = Some(backlog::request(&account, since_ms)?);
    } else if old.as_ref().is_some_and(|old| old.get("address") != account.get("address")) {
        account.settings.backlog = None;
    }
    if let Some(old) = &old {
        email::limit_first_poll(app, old, &mut account).await?;
    }
    // The provider may replace the refresh token at any time.
    let needs_swap = account.secrets.contains_key(REFRESH_TOKEN) && !app.cluster.has(Feature::ConditionalUpdates);
    if let Some(old) = old.as_ref().filter(|_| needs_swap) {
        accounts::swap(app, old, &account, true).await?;
    } else {
        let settings = account.settings.encode();
        let (key, secret) = (key_of(site, &account.name), Some(super::encode_secrets(&account.secrets)));
        snapshot.put(app, key, settings, secret).await?;
    }
    let is_same_app = old.as_ref().is_some_and(|old| old.platform.app_id(old) == account.platform.app_id(&account));
    let (all, error) = (format!("{}/", account.name), format!("{}/error", account.name));
    let is_outdated = |item: &str| item == error || !is_same_app && item.starts_with(&all);
    remove_where(app, site, ItemKind::ChannelState, is_outdated).await?;
    let statuses = Statuses::read(app, site).await?;
    let saved = view(app, &account, &statuses)?;
    changes::record(&old.map(|old| view(app, &old, &statuses)).transpose()?, &saved);
    if has_credentials {
        changes::record_without_values("credentials");
    }
    Ok(Json(saved))
}

/// Succeeds even if there is no such account. Its conversations stay.
async fn remove(app: Data<App>, Tenant(site): Tenant, path: Path<NamePath>) -> Result<HttpResponse, Problem> {
    if let Some(account) = find(&app, site, checked_name(&path.name)?).await {
        // Its status is no setting.
        changes::record_removal(&view(&app, &account, &Statuses::default()).ok());
        change_connector(&app, MetaCommand::RemoveConnector { key: key_of(site, &account.name) }).await?;
        let prefix = format!("{}/", account.name);
        remove_where(&app, site, ItemKind::ChannelState, |item| item.starts_with(&prefix)).await?;
    }
    Ok(HttpResponse::NoContent().finish())
}

async fn test(
    app: Data<App>,
    Tenant(site): Tenant,
    path: Path<NamePath>,
    body: Json<ChannelTestBody>,
) -> Answer<ChannelTest> {
    let account = find(&app, site, &path.name).await.ok_or_else(|| Problem::not_found("no such channel"))?;
    if let Some(since_ms) = body.backlog_since_ms {
        backlog::request(&account, since_ms)?;
        return Ok(Json(match Box::pin(backlog::preview(&app, &account, since_ms)).await {
            Ok(preview) => ChannelTest { backlog: Some(preview), ..ChannelTest::new(None) },
            Err(reason) => ChannelTest::new(Some(reason)),
        }));
    }
    let url = format!("{}{}", body.public_url.trim().trim_end_matches('/'), callback_path(&app, &account)?);
    let host = NodeHost(app.clone());
    let result = match account.platform.spec().name {
        "email" => {
            let checks = Box::pin(email::test(&app, &account, body.send_email)).await;
            let checks = checks.map_err(|error| Problem::unavailable(error.detail))?;
            let sender_test = if body.test_sender { Some(sender_test::start(&app, &account).await?) } else { None };
            ChannelTest { sender_test, ..ChannelTest::of_mailbox(checks, body.send_email) }
        }
        _ if body.public_url.trim().is_empty() => {
            return Err(Problem::refused("public_url: enter the public URL of Everdesk"));
        }
        _ => {
            let client = account.client(&host);
            let connected =
                match client.check_callback(&url, body.bot_token.as_deref().unwrap_or_default().trim()).await {
                    Ok(true) => Box::pin(client.test(&url)).await,
                    // The account may work with its present webhook, so its status stays as it is.
                    Ok(false) => return Ok(Json(ChannelTest::new(Some(OTHER_WEBHOOK_TEXT.into())))),
                    Err(failure) => Err(failure),
                };
            connected.map_or_else(|failure| ChannelTest::new(Some(failure.to_string())), ChannelTest::of_findings)
        }
    };
    let error = result.error.clone().map(|detail| ChannelError { at_ms: now_ms(), detail });
    status::put(&app, &account, "error", error.as_ref()).await?;
    Ok(Json(result))
}

async fn resend(
    app: Data<App>,
    AsReader(reader): AsReader,
    path: Path<SessionPath>,
    Json(ResendBody { seq }): Json<ResendBody>,
) -> Result<HttpResponse, Problem> {
    let site = reader.site();
    let view = read_site_session(&app, reader, &path.session).await?;
    let link = view.link.as_ref().ok_or_else(|| Problem::refused("the visitor does not write through a channel"))?;
    let (session, account, change) = (view.session, link.account.clone(), Box::new(ChannelChange::Resend { seq }));
    call_session(&app, session, ShardCall::Propose(Command::Channel { session, site, account, change })).await?;
    status::remove_failure(&app, site, &link.account, session, seq).await?;
    Ok(HttpResponse::NoContent().finish())
}

pub(super) async fn find(app: &App, site: SiteId, name: &str) -> Option<Arc<LiveAccount>> {
    catch_up(app).await;
    accounts::of_site(app, site).into_iter().find(|account| is_same(&account.name, name))
}

fn new_account(site: SiteId, name: &str, body: &ChannelAccountBody) -> Result<Account, Problem> {
    let platform = body.platform.and_then(|platform| platforms::by_name(platform.channel().name()));
    let names = platforms::ALL.map(|platform| platform.spec().name).join(", ");
    let platform = platform.ok_or_else(|| Problem::refused(format!("platform must be one of {names}")))?;
    let settings = Settings::new(platform, now_ms());
    Ok(Account { site, name: name.to_owned(), platform, settings, secrets: BTreeMap::new() })
}

fn update(account: &mut Account, body: ChannelAccountBody) -> Result<(), Problem> {
    let granted_to = oauth_client(account);
    let (spec, before, settings) = (account.platform.spec(), servers(&account.settings), &mut account.settings);
    if body.platform.is_some_and(|platform| platform.channel().name() != spec.name) {
        return Err(Problem::refused("platform cannot be changed: add another channel"));
    }
    (settings.on, settings.use_proxy) = (body.on.unwrap_or(settings.on), body.use_proxy.unwrap_or(settings.use_proxy));
    for (stored, given) in [
        (&mut settings.base_url, body.base_url),
        (&mut settings.handoff_text, body.handoff_text),
        (&mut settings.away_text, body.away_text),
        (&mut settings.display_name, body.display_name),
        (&mut settings.welcome_text, body.welcome_text),
        (&mut settings.rating_text, body.rating_text),
    ] {
        *stored = given.as_deref().unwrap_or(stored).trim().to_owned();
    }
    if let Some(menu) = body.menu {
        settings.menu = menu.into_iter().map(ChannelMenuItem::stored).collect();
    }
    for (name, value) in &body.fields {
        let names = || spec.fields.iter().map(|field| field.name).collect::<Vec<_>>().join(", ");
        let field = spec.fields.iter().find(|field| field.name == name);
        let field = field.ok_or_else(|| Problem::refused(format!("fields must be among {}", names())))?;
        let (values, value) = (if field.is_secret { &mut account.secrets } else { &mut settings.fields }, value.trim());
        let has_lines = name == "signature";
        if value.len() > TEXT_BYTES_MAX
            || value.contains(|char: char| char.is_control() && !(has_lines && char == '\n'))
        {
            let kind = if has_lines { "a text" } else { "one line" };
            return Err(Problem::refused(format!("{name} must be {kind} of at most {TEXT_BYTES_MAX} bytes")));
        }
        values.insert(name.clone(), value.to_owned());
        values.retain(|_, value| !value.is_empty());
    }
    if servers(&account.settings) != before || oauth_client(account) != granted_to {
        account.secrets.remove(REFRESH_TOKEN);
    }
    match account.secrets.keys().find(|name| !body.fields.contains_key(*name)) {
        Some(name) if servers(&account.settings) != before => {
            Err(Problem::refused(format!("{name} must be entered again when you change a server's address")))
        }
        _ => Ok(()),
    }
}

/// The value of `Settings::servers_saved_by` for this caller.
pub(super) fn agent_of(caller: &Caller) -> Option<u64> {
    match caller.who {
        Who::Agent { agent, .. } => Some(agent.0),
        Who::Key { .. } => None,
    }
}

fn is_secret(account: &Account, name: &str) -> bool {
    account.platform.spec().fields.iter().any(|field| field.name == name && field.is_secret)
}

/// The settings that decide who can read a mailbox's emails.
fn connection(account: &Account) -> Vec<String> {
    servers(&account.settings).into_iter().chain(oauth_client(account)).collect()
}

/// The settings to which a refresh token belongs.
fn oauth_client(account: &Account) -> [String; 4] {
    ["client_id", "tenant", "address", "username"].map(|name| account.get(name).to_owned())
}

/// The settings that decide where secrets are sent.
fn servers(settings: &Settings) -> Vec<String> {
    let hosts = settings.fields.iter().filter(|(name, _)| name.ends_with("_server") || *name == "oauth");
    let hosts = hosts.map(|(_, value)| value);
    hosts.chain([&settings.base_url]).cloned().collect()
}

fn validate(app: &App, account: &Account) -> Result<(), Problem> {
    let Settings { base_url, use_proxy, handoff_text, away_text, .. } = &account.settings;
    channel_setup::validate(&account.settings)?;
    if let Some(name) = account.missing_field().filter(|_| account.settings.on) {
        return Err(Problem::refused(format!("{name} is required")));
    }
    if [base_url, handoff_text, away_text].iter().any(|text| text.len() > TEXT_BYTES_MAX) {
        return Err(Problem::refused(format!("base_url and the texts must be at most {TEXT_BYTES_MAX} bytes")));
    }
    if account.settings.rating_text.len() > TEXT_BYTES_MAX {
        return Err(Problem::refused(format!("rating_text must be at most {TEXT_BYTES_MAX} bytes")));
    }
    // The proxy resolves names itself, so this node cannot check where a request would go.
    if *use_proxy && (!app.outbound.has_proxy() || !account.has_built_in_host()) {
        return Err(Problem::refused("use_proxy requires --channel-proxy, and works only with the platform's own API"));
    }
    if !base_url.is_empty() {
        let url = url::Url::parse(base_url).ok().filter(|url| url.query().or(url.fragment()).is_none());
        let url = url.ok_or_else(|| Problem::refused("base_url must be a URL such as https://api.example.com"))?;
        let allowed = app.outbound.allowed_for(&site_name(app, account.site)?);
        allowed.check_secure(&url).map_err(|reason| Problem::refused(format!("base_url: {reason}")))?;
    }
    if account.missing_field().is_some() {
        Ok(())
    } else {
        account.platform.validate(account).map_err(Problem::refused)
    }
}

fn view(app: &App, account: &Account, statuses: &Statuses) -> Result<ChannelAccount, Problem> {
    let Settings { platform, on, base_url, use_proxy, handoff_text, away_text, fields, .. } = account.settings.clone();
    let name = account.name.clone();
    Ok(ChannelAccount {
        platform: ChannelName::of(platform.parse().unwrap_or_default()),
        on,
        base_url,
        use_proxy,
        handoff_text,
        away_text,
        display_name: account.settings.display_name.clone(),
        welcome_text: account.settings.welcome_text.clone(),
        menu: account.settings.menu.iter().cloned().map(ChannelMenuItem::of).collect(),
        rating_text: account.settings.rating_text.clone(),
        fields,
        secrets: account.secrets.keys().cloned().collect(),
        callback_path: callback_path(app, account)?,
        authorize_url: oauth::authorize_url(account),
        received_ms: statuses.get(&name, "received"),
        error: statuses.get(&name, "error"),
        failures: statuses.failures(&format!("{name}/")).into_iter().map(|(_, failure)| failure).collect(),
        left_out: statuses.left_out(&format!("{name}/")).into_iter().map(|(_, entry)| entry).collect(),
        left_out_dropped: statuses.get(&name, "dropped").unwrap_or(0),
        refused_callbacks: refusals::recent(statuses, &name),
        folders: email::found_folders(statuses, account),
        backlog: backlog::newest(statuses, account),
        sender_test: sender_test::newest(statuses, &name),
        name,
    })
}

fn callback_path(app: &App, account: &Account) -> Result<String, Problem> {
    let encode = |name: &str| url::form_urlencoded::byte_serialize(name.as_bytes()).collect::<String>();
    Ok(format!("/v1/channels/{}/{}", encode(&site_name(app, account.site)?), encode(&account.name)))
}

fn site_name(app: &App, site: SiteId) -> Result<String, Problem> {
    read_meta(app, |state| state.sites.get(&site).map(|row| row.name.clone()).unwrap_or_default())
}
