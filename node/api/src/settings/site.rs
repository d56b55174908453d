//! The routes for site-wide settings, such as retention and identity verification. The meta group stores them.
//! Invariant: a secret is shown once.

use actix_web::HttpResponse;
use actix_web::http::StatusCode;
use actix_web::web::{Data, Json, Path, ReqData};
use cluster::meta::MetaState;
use node_base::http::problem::Problem;
use node_helpdesk::tenant::Tenant;
use node_services::app::App;
use node_services::auth::access::{Access, Caller, Scope, Who};
use node_services::http::changes::record;
use node_services::http::extractors::Answer;
use node_services::http::route::Route;
use node_services::http::updates::{SiteRevision, retry_on_conflict};
use node_sockets::calls::meta::{catch_up, propose, read_meta, unexpected};
use node_sockets::identity::tokens;
use proto::ids::SiteId;
use proto::log::command::{AgentRole, IdentityMode, MetaCommand, SecretBytes, SiteChange};
use proto::model::expiry::ExpiryKind;
use proto::peer::MetaReply;
use serde::{Deserialize, Deserializer, Serialize};
use utoipa::ToSchema;

/// Length of a new identity key, in bytes.
const KEY_BYTES: usize = 32;
/// How many sites the advice about the archive names.
const ADVISED_SITES_MAX: usize = 5;

pub(crate) fn routes() -> Vec<Route<Access>> {
    let write = Access::new(AgentRole::Admin, Scope::WriteSettings);
    vec![
        Route::get(
            "/v1/settings",
            Access::new(AgentRole::Admin, Scope::ReadDesk),
            "settings show",
            "Get the site settings",
            show,
        ),
        Route::put("/v1/settings", write, "settings set", "Update the site settings", set).audited(),
        Route::put(
            "/v1/identity-keys/{name}",
            Access::new(AgentRole::Admin, Scope::Nothing),
            "identity-keys set",
            "Generate a key for identity verification",
            create_identity_key,
        )
        .secret()
        .audited(),
        Route::delete(
            "/v1/identity-keys/{name}",
            Access::new(AgentRole::Admin, Scope::Nothing),
            "identity-keys remove",
            "Remove an identity key",
            remove_key,
        )
        .audited(),
    ]
}

/// Whether identity verification is required for visitors.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(rename_all = "lowercase")]
pub enum Identity {
    /// Identity verification is optional.
    Optional,
    /// Unverified visitors are rejected.
    Required,
}

impl From<IdentityMode> for Identity {
    fn from(mode: IdentityMode) -> Identity {
        match mode {
            IdentityMode::Optional => Identity::Optional,
            IdentityMode::Required => Identity::Required,
        }
    }
}

impl From<Identity> for IdentityMode {
    fn from(identity: Identity) -> IdentityMode {
        match identity {
            Identity::Optional => IdentityMode::Optional,
            Identity::Required => IdentityMode::Required,
        }
    }
}

/// The settings to update. Omitted fields are unchanged.
#[derive(Debug, Clone, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct SettingsBody {
    /// Days before the events of closed conversations are erased. 0 or null keeps them forever. Turning
    /// retention on also turns on each `expire_` setting that the request omits.
    #[serde(default, deserialize_with = "null_as_zero")]
    #[schema(maximum = 36500)]
    pub retention_days: Option<u32>,
    /// Whether a conversation's attributes and email subject are erased with its events.
    #[serde(default)]
    pub expire_conversation_attributes: Option<bool>,
    /// Whether form answers and page data are erased after `retention_days` of inactivity.
    #[serde(default)]
    pub expire_form_answers: Option<bool>,
    /// Whether a customer's contact details, attributes and logins are erased after `retention_days` of inactivity.
    #[serde(default)]
    pub expire_inactive_customers: Option<bool>,
    /// Whether sessions without any event are deleted after 30 days without use.
    #[serde(default)]
    pub expire_empty_sessions: Option<bool>,
    #[serde(default)]
    pub identity: Option<Identity>,
    /// Days before the events of closed conversations are archived. 0 or null disables archiving.
    #[serde(default, deserialize_with = "null_as_zero")]
    #[schema(maximum = 36500)]
    pub archive_after_days: Option<u32>,
    /// Hours before an attachment is archived. 0 archives it immediately, and null disables archiving.
    #[serde(default, deserialize_with = "present")]
    #[schema(value_type = Option<u32>, maximum = 876000)]
    pub archive_files_after_hours: Option<Option<u32>>,
    /// The size of the largest file that a visitor can upload, in MiB.
    #[serde(default)]
    #[schema(minimum = 1, maximum = 100)]
    pub file_mib_max: Option<u32>,
    /// Days of inactivity before an agent's login expires. 0 disables this limit.
    #[serde(default)]
    #[schema(maximum = 36500)]
    pub login_idle_days: Option<u32>,
    /// Days before an agent's login expires, regardless of activity. 0 disables this limit.
    #[serde(default)]
    #[schema(maximum = 36500)]
    pub login_max_days: Option<u32>,
    /// Whether visitors stay signed in after you remove the identity key that verified them.
    #[serde(default)]
    pub keep_logins_of_removed_keys: Option<bool>,
}

/// Distinguishes null from an omitted field.
fn present<'de, D: Deserializer<'de>>(deserializer: D) -> Result<Option<Option<u32>>, D::Error> {
    Option::deserialize(deserializer).map(Some)
}

/// Null removes a period, which is stored as 0.
fn null_as_zero<'de, D: Deserializer<'de>>(deserializer: D) -> Result<Option<u32>, D::Error> {
    Option::<u32>::deserialize(deserializer).map(|days| Some(days.unwrap_or(0)))
}

#[derive(Debug, Serialize, ToSchema)]
pub struct SettingsView {
    pub retention_days: u32,
    pub expire_conversation_attributes: bool,
    pub expire_form_answers: bool,
    pub expire_inactive_customers: bool,
    pub expire_empty_sessions: bool,
    pub archive_after_days: u32,
    /// Hours after which files are moved to the archive, or null if they stay on the nodes.
    pub archive_files_after_hours: Option<u32>,
    pub file_mib_max: u32,
    pub login_idle_days: u32,
    pub login_max_days: u32,
    pub keep_logins_of_removed_keys: bool,
    pub identity: Identity,
    /// The names of the site's identity verification keys.
    pub identity_keys: Vec<String>,
}

pub async fn show(app: Data<App>, Tenant(site): Tenant) -> Answer<SettingsView> {
    read_meta(&app, |state| view(state, site)).map(Json)
}

pub fn view(state: &MetaState, site: SiteId) -> SettingsView {
    let config = state.site_configs.get(&site).copied().unwrap_or_default();
    let keys = state.identity_keys.get(&site).map(|row| row.keys.iter().map(|(name, _)| name.clone()).collect());
    let expires = |kind| state.expiry_since_ms(site, kind).is_some();
    SettingsView {
        retention_days: config.retention_days,
        expire_conversation_attributes: expires(ExpiryKind::ConversationAttributes),
        expire_form_answers: expires(ExpiryKind::FormAnswers),
        expire_inactive_customers: expires(ExpiryKind::Customer),
        expire_empty_sessions: expires(ExpiryKind::EmptySession),
        archive_after_days: config.archive_days,
        archive_files_after_hours: config.archive_files_hours,
        file_mib_max: state.file_mib_max(site),
        login_idle_days: state.login_rules(site).idle_days,
        login_max_days: state.login_rules(site).age_days,
        keep_logins_of_removed_keys: state.site_rules.get(&site).is_some_and(|rules| rules.keeps_logins),
        identity: config.identity.into(),
        identity_keys: keys.unwrap_or_default(),
    }
}

/// Creates a site. If the cluster has an archive, the site's files are moved there as soon as they are sent.
/// # Errors
/// The name is not valid, or the meta group is unavailable.
pub async fn create(app: &App, name: String) -> Result<SiteId, Problem> {
    let MetaReply::Site { site } = propose(app, MetaCommand::AddSite { name }).await? else { return Err(unexpected()) };
    if app.archive.is_configured() {
        propose(app, MetaCommand::ConfigureSite { site, change: SiteChange::ArchiveFiles { hours: Some(0) } }).await?;
    }
    Ok(site)
}

/// Advice for `everdesk status` if the cluster has an archive, and some sites do not move their files there.
pub fn archive_advice(app: &App) -> Option<String> {
    let names = app.cluster.with_meta(|state| {
        let is_local = |site: &SiteId| {
            !state.is_closed(*site) && state.site_configs.get(site).is_none_or(|row| row.archive_files_hours.is_none())
        };
        let sites = state.sites.iter().filter(|(site, _)| is_local(site));
        sites.take(ADVISED_SITES_MAX).map(|(_, row)| row.name.clone()).collect::<Vec<_>>().join(", ")
    })?;
    (app.archive.is_configured() && !names.is_empty()).then(|| {
        format!(
            "The files of some sites ({names}) stay on the nodes: set archive_files_after_hours to 0 to archive them."
        )
    })
}

/// An API key needs the erase scope for a change of the settings that erases data.
fn check_can_erase(caller: &Caller, change: &str) -> Result<(), Problem> {
    let erase = Scope::ErasePeople.name().unwrap_or_default();
    match &caller.who {
        Who::Key { scopes, .. } if !scopes.iter().any(|scope| scope == erase) => {
            Err(Problem::new(StatusCode::FORBIDDEN, format!("{change} erases data, so it also requires {erase}")))
        }
        _ => Ok(()),
    }
}

pub async fn set(
    app: Data<App>,
    tenant: Tenant,
    caller: ReqData<Caller>,
    body: Json<SettingsBody>,
) -> Answer<SettingsView> {
    retry_on_conflict(|| async {
        let revision = SiteRevision::read(&app, tenant.0).await?;
        let before = read_meta(&app, |state| view(state, tenant.0))?;
        revision.put(&app, changes(&app, &caller, body.0.clone())?).await?;
        let after = read_meta(&app, |state| view(state, tenant.0))?;
        record(&before, &after);
        Ok(Json(after))
    })
    .await
}

/// The changes that a request makes to the caller's site.
pub fn changes(app: &App, caller: &Caller, body: SettingsBody) -> Result<Vec<SiteChange>, Problem> {
    let site = caller.site;
    let SettingsBody {
        retention_days,
        expire_conversation_attributes,
        expire_form_answers,
        expire_inactive_customers,
        expire_empty_sessions,
        identity,
        archive_after_days,
        archive_files_after_hours,
        file_mib_max,
        login_idle_days,
        login_max_days,
        keep_logins_of_removed_keys,
    } = body;
    let (current_days, logins) = read_meta(app, |state| {
        (state.site_configs.get(&site).map_or(0, |config| config.retention_days), state.login_rules(site))
    })?;
    if retention_days.is_some_and(|days| days > 0 && (current_days == 0 || days < current_days)) {
        check_can_erase(caller, "shortening retention_days")?;
    }
    let logins = (login_idle_days.is_some() || login_max_days.is_some()).then(|| SiteChange::Logins {
        idle_days: login_idle_days.unwrap_or(logins.idle_days),
        age_days: login_max_days.unwrap_or(logins.age_days),
    });
    let retention = retention_days.map(|days| SiteChange::Retention { days });
    let identity = identity.map(|identity| SiteChange::Identity { mode: identity.into() });
    let archive = archive_after_days.map(|days| SiteChange::Archive { days });
    let files = archive_files_after_hours.map(|hours| SiteChange::ArchiveFiles { hours });
    let file_size = file_mib_max.map(|mib| SiteChange::FileSize { mib });
    let keep_logins = keep_logins_of_removed_keys.map(|keep| SiteChange::KeepLogins { keep });
    let default = expiry_default(current_days, retention_days);
    let expiry = [
        (ExpiryKind::ConversationAttributes, expire_conversation_attributes),
        (ExpiryKind::FormAnswers, expire_form_answers),
        (ExpiryKind::Customer, expire_inactive_customers),
        (ExpiryKind::EmptySession, expire_empty_sessions),
    ];
    let expiry = expiry_changes(app, caller, &expiry.map(|(kind, on)| (kind, on.or(default))))?;
    Ok([retention, identity, archive, files, file_size, logins, keep_logins]
        .into_iter()
        .flatten()
        .chain(expiry)
        .collect())
}

/// The value of the `expire_` settings that a request omits. They are turned on and off with the retention period, so
/// that personal data expires with the messages, and nothing expires once the period is removed.
fn expiry_default(current_days: u32, new_days: Option<u32>) -> Option<bool> {
    new_days.map(|days| days > 0).filter(|is_on| *is_on != (current_days > 0))
}

fn expiry_changes(
    app: &App,
    caller: &Caller,
    wanted: &[(ExpiryKind, Option<bool>)],
) -> Result<Vec<SiteChange>, Problem> {
    let mut changes = Vec::new();
    for (kind, on) in wanted.iter().filter_map(|(kind, on)| Some((*kind, (*on)?))) {
        if on && read_meta(app, |state| state.expiry_since_ms(caller.site, kind))?.is_none() {
            check_can_erase(caller, "turning on expiry")?;
        }
        changes.push(SiteChange::Expiry { kind, on });
    }
    Ok(changes)
}

/// The path parameter that identifies a key.
#[derive(Debug, Deserialize)]
pub struct IdentityKeyPath {
    name: String,
}

/// A new identity key.
#[derive(Debug, Serialize, ToSchema)]
#[schema(as = MadeIdentityKey)]
pub struct CreatedIdentityKey {
    pub name: String,
    /// The secret for HS256 and HMAC-SHA256. Use the string as is, without decoding it. It is returned only once, so
    /// store it now.
    pub secret: String,
}

async fn create_identity_key(
    app: Data<App>,
    Tenant(site): Tenant,
    path: Path<IdentityKeyPath>,
) -> Answer<CreatedIdentityKey> {
    let mut key = [0; KEY_BYTES];
    getrandom::fill(&mut key).map_err(|_| Problem::fault("failed to generate random bytes"))?;
    let name = path.name.clone();
    let key = SecretBytes(key.to_vec());
    let secret = tokens::encode_key(&key);
    let change = SiteChange::IdentityKey { name: name.clone(), secret: Some(key) };
    propose(&app, MetaCommand::ConfigureSite { site, change }).await?;
    catch_up(&app).await;
    Ok(Json(CreatedIdentityKey { name, secret }))
}

/// Succeeds even if there is no such key. Visitors who were verified with the key are logged out, unless the site keeps
/// such logins.
async fn remove_key(
    app: Data<App>,
    Tenant(site): Tenant,
    path: Path<IdentityKeyPath>,
) -> Result<HttpResponse, Problem> {
    let change = SiteChange::IdentityKey { name: path.name.clone(), secret: None };
    propose(&app, MetaCommand::ConfigureSite { site, change }).await?;
    Ok(HttpResponse::NoContent().finish())
}

#[cfg(test)]
mod tests {
    use super::expiry_default;

    #[test]
    fn expiry_is_turned_on_and_off_with_the_retention_period() {
        assert_eq!(expiry_default(0, Some(30)), Some(true));
        assert_eq!(expiry_default(30, Some(0)), Some(false));
        for (current_days, new_days) in [(30, Some(7)), (30, None), (0, Some(0)), (0, None)] {
            assert_eq!(expiry_default(current_days, new_days), None, "{current_days} to {new_days:?}");
        }
    }
}
