//! Manages a site's keyring for end-to-end encryption.
//! Invariant: only owners can see and change other agents' devices.

use actix_web::web::{Data, Json, Path, ReqData};
use node_base::http::paging::LIMIT_MAX;
use node_base::http::problem::Problem;
use node_services::app::App;
use node_services::auth::access::{Access, Caller, Scope, Who};
use node_services::http::extractors::Answer;
use node_services::http::route::Route;
use node_sockets::calls::meta::{catch_up, propose, read_meta};
use node_sockets::calls::session_list::{SessionsRequest, find_sessions};
use node_sockets::calls::sessions::{self, SessionState};
use node_sockets::calls::shards::call_session;
use proto::ids::SiteId;
use proto::log::command::AgentRole::{Owner, Viewer};
use proto::log::command::{Command, MetaCommand, Party};
use proto::model::end_to_end::{
    Approval, Binary, KEY_BYTES_MAX, KEYS_DELETED_REASON, Keyring, KeyringChange, NewSiteKey,
};
use proto::model::reader::Reader;
use proto::peer::ShardCall;
use serde::Deserialize;
use std::ops::RangeInclusive;
use utoipa::ToSchema;

const NAME_BYTES_MAX: usize = 64;
const PUBLIC_KEY_BYTES: RangeInclusive<usize> = 65..=65;
const SIGNATURE_BYTES: RangeInclusive<usize> = 64..=64;
const SECRET_BYTES: RangeInclusive<usize> = 60..=KEY_BYTES_MAX;

pub fn routes() -> Vec<Route<Access>> {
    let (anyone, owner) = (Access::new(Viewer, Scope::Nothing), Access::new(Owner, Scope::Nothing));
    let path = "/v1/end-to-end";
    vec![
        Route::get(path, anyone, "end-to-end show", "Get the end-to-end encryption keys and devices", show),
        Route::put(path, owner, "end-to-end set", "Turn end-to-end encryption on or off", enable).audited(),
        Route::delete(path, owner, "end-to-end reset", "Delete all site keys and devices", reset).audited(),
        Route::post("/v1/end-to-end/keys", owner, "end-to-end add-key", "Add a site key", add_key).audited(),
        Route::post("/v1/end-to-end/devices", anyone, "end-to-end add-device", "Register your device", add_device)
            .audited(),
        Route::put(
            "/v1/end-to-end/devices/{device}/approval",
            owner,
            "end-to-end approve",
            "Approve a device",
            approve,
        )
        .audited(),
        Route::delete(
            "/v1/end-to-end/devices/{device}",
            anyone,
            "end-to-end remove-device",
            "Remove a device (those of others require the owner role)",
            remove_device,
        )
        .audited(),
    ]
}

#[derive(Debug, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
struct EndToEndBody {
    /// Whether new conversations must be encrypted.
    enabled: bool,
}

#[derive(Debug, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
struct NewDevice {
    #[schema(min_length = 1, max_length = 64)]
    name: String,
    public_key: Binary,
}

async fn show(app: Data<App>, caller: ReqData<Caller>) -> Answer<Keyring> {
    visible_keyring(&app, &caller).await.map(Json)
}

async fn enable(app: Data<App>, caller: ReqData<Caller>, body: Json<EndToEndBody>) -> Answer<Keyring> {
    let keyring = change(&app, &caller, KeyringChange::Enable(body.enabled)).await?;
    app.public_sites.forget(caller.site);
    Ok(keyring)
}

async fn reset(app: Data<App>, caller: ReqData<Caller>) -> Answer<Keyring> {
    let keyring = visible_keyring(&app, &caller).await?;
    // The keys are deleted last, so that the owner can repeat the request after a failure.
    if !keyring.enabled && !keyring.keys.is_empty() {
        // A bot never has an encrypted conversation.
        for state in [SessionState::Snoozed, SessionState::Waiting, SessionState::Open] {
            Box::pin(close_encrypted(&app, caller.site, state)).await?;
        }
    }
    change(&app, &caller, KeyringChange::Reset).await
}

/// Closes the site's encrypted conversations in this state. Without keys, neither side could continue them.
#[expect(clippy::disallowed_methods, reason = "it closes every encrypted conversation, and returns none")]
async fn close_encrypted(app: &App, site: SiteId, state: SessionState) -> Result<(), Problem> {
    let reader = Reader::system(Some(site));
    let (site, state, mut after) = (Some(site), Some(state), None);
    loop {
        let request =
            SessionsRequest { site, reader: Some(reader), state, agent: None, visitor: None, after, limit: LIMIT_MAX };
        let found = find_sessions(app, request).await;
        if !found.missing.is_empty() {
            return Err(Problem::unavailable("some conversations cannot be closed now, so the keys remain: try again"));
        }
        for session in found.sessions.into_iter().map(|line| line.session) {
            let view = sessions::read_session(app, reader, session).await?;
            if view.encrypted {
                let reason = KEYS_DELETED_REASON.to_owned();
                let close = Command::CloseIfUnchanged { session, by: Party::System, seen: view.head, reason };
                call_session(app, session, ShardCall::Propose(close)).await?;
            }
        }
        after = found.next;
        if after.is_none() {
            return Ok(());
        }
    }
}

async fn add_key(app: Data<App>, caller: ReqData<Caller>, Json(new): Json<NewSiteKey>) -> Answer<Keyring> {
    check_length("signing_key", &new.signing_key, PUBLIC_KEY_BYTES)?;
    check_length("key.public_key", &new.key.public_key, PUBLIC_KEY_BYTES)?;
    check_length("key.signature", &new.key.signature, SIGNATURE_BYTES)?;
    check_length("key.recovery", &new.key.recovery, SECRET_BYTES)?;
    check_length("key.previous", &new.key.previous, if new.key.number > 1 { SECRET_BYTES } else { 0..=0 })?;
    change(&app, &caller, KeyringChange::AddKey(new)).await
}

async fn add_device(app: Data<App>, caller: ReqData<Caller>, body: Json<NewDevice>) -> Answer<Keyring> {
    let NewDevice { name, public_key } = body.into_inner();
    let Who::Agent { agent, .. } = caller.who else { return Err(Problem::refused("API keys cannot have devices")) };
    if !(1..=NAME_BYTES_MAX).contains(&name.len()) || name.chars().any(char::is_control) {
        return Err(Problem::bad_request("name: must have 1 to 64 bytes and no control characters"));
    }
    check_length("public_key", &public_key, PUBLIC_KEY_BYTES)?;
    change(&app, &caller, KeyringChange::AddDevice { agent, name, public_key }).await
}

async fn approve(
    app: Data<App>,
    caller: ReqData<Caller>,
    path: Path<String>,
    Json(approval): Json<Approval>,
) -> Answer<Keyring> {
    let device = find_device(&app, &caller, &path).await?;
    check_length("wrapped", &approval.wrapped, SECRET_BYTES)?;
    check_length("signature", &approval.signature, SIGNATURE_BYTES)?;
    change(&app, &caller, KeyringChange::Approve { device, approval }).await
}

async fn remove_device(app: Data<App>, caller: ReqData<Caller>, path: Path<String>) -> Answer<Keyring> {
    let device = find_device(&app, &caller, &path).await?;
    change(&app, &caller, KeyringChange::RemoveDevice { device }).await
}

async fn change(app: &App, caller: &Caller, change: KeyringChange) -> Answer<Keyring> {
    match propose(app, MetaCommand::ChangeKeyring { site: caller.site, change: Box::new(change) }).await {
        Ok(_) => visible_keyring(app, caller).await.map(Json),
        Err(problem) if problem.status == 422 => Err(Problem::conflict(problem.detail)),
        Err(problem) => Err(problem),
    }
}

async fn visible_keyring(app: &App, caller: &Caller) -> Result<Keyring, Problem> {
    catch_up(app).await;
    let is_visible = |agent| caller.role() == Owner || caller.party() == Party::Agent(agent);
    // A large team has thousands of devices, so only the visible ones are copied.
    let visible = |keyring: &Keyring| Keyring {
        signing_key: keyring.signing_key.clone(),
        keys: keyring.keys.clone(),
        devices: keyring.devices.iter().filter(|device| is_visible(device.agent)).cloned().collect(),
        ..*keyring
    };
    Ok(read_meta(app, |state| state.keyring(caller.site).map(visible))?.unwrap_or_default())
}

async fn find_device(app: &App, caller: &Caller, number: &str) -> Result<u64, Problem> {
    let devices = visible_keyring(app, caller).await?.devices;
    let found = number.parse().ok().filter(|number: &u64| devices.iter().any(|known| known.device == *number));
    found.ok_or_else(|| Problem::not_found("no such device"))
}

fn check_length(field: &str, value: &Binary, allowed: RangeInclusive<usize>) -> Result<(), Problem> {
    let bytes = value.0.len();
    let invalid = || Problem::bad_request(format!("{field}: {bytes} bytes is not a valid length"));
    allowed.contains(&bytes).then_some(()).ok_or_else(invalid)
}
