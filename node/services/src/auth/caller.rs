//! Finds the agent or API key that a token belongs to.

use crate::app::App;
use crate::auth::access::{Caller, Who};
use crate::auth::credentials::Credential;
use actix_web::http::StatusCode;
use actix_web::web::Data;
use cluster::meta::MetaState;
use node_base::http::problem::Problem;
use node_base::sign_in::{Login, Standing};
use node_base::util::secrets::{self, Bearer};
use node_sockets::calls::confirmed_logins::LoginStatus;
use node_sockets::calls::shards::call_shard;
use proto::client::limits::TOKEN_BYTES_MAX;
use proto::log::command::Target;
use proto::peer::{ShardCall, ShardReply};
use std::time::{Duration, Instant};

/// The maximum wait for this node to catch up with the meta group's credentials.
const CATCH_UP_TIMEOUT: Duration = Duration::from_secs(3);

/// The first characters of every key.
pub const KEY_PREFIX: &str = "key.";

pub fn invalid_token() -> Problem {
    Problem::new(StatusCode::UNAUTHORIZED, "a valid bearer token is required: send an agent's token or an API key")
}

/// Reads a credential from the meta group. A node that has just started or is behind catches up first, so that it
/// refuses no valid credential.
async fn find_in_meta<T>(app: &Data<App>, lookup: impl Fn(&MetaState) -> Option<T>) -> Result<T, Problem> {
    if let Some(found) = app.cluster.with_meta(&lookup).flatten() {
        return Ok(found);
    }
    let cluster = app.cluster.clone();
    let is_current = app.on_cluster_runtime(async move { cluster.meta_catch_up(CATCH_UP_TIMEOUT).await }).await;
    if is_current != Some(true) {
        return Err(Problem::unavailable("this node cannot verify your credentials right now: try again"));
    }
    app.cluster.with_meta(&lookup).flatten().ok_or_else(invalid_token)
}

/// Finds the agent or key of a token.
/// # Errors
/// The token is not valid, or that cannot be checked now.
pub async fn caller_of(app: &Data<App>, token: &str) -> Result<Caller, Problem> {
    let caller = enrolling_caller_of(app, token).await?;
    if let Credential::Login(login) = caller.credential {
        let is_valid = find_in_meta(app, |state| login.account(state).map(drop)).await;
        is_valid.map_err(|problem| if problem.status == 401 { must_enroll() } else { problem })?;
    }
    Ok(caller)
}

fn must_enroll() -> Problem {
    let detail = "this site requires a second factor: sign in again to set one up";
    Problem::new(StatusCode::UNAUTHORIZED, detail).of_kind("second-factor-required")
}

/// Like [`caller_of`], but also accepts an agent who must first add the second factor that their site requires.
/// # Errors
/// The token is not valid, or that cannot be checked now.
pub async fn enrolling_caller_of(app: &Data<App>, token: &str) -> Result<Caller, Problem> {
    if token.len() > TOKEN_BYTES_MAX {
        return Err(invalid_token());
    }
    if token.starts_with(KEY_PREFIX) {
        let hash = secrets::hash_token(token);
        let row = find_in_meta(app, |state| state.api_key(&hash).cloned()).await?;
        let now_ms = cluster::shard::now_ms();
        if row.expires_ms.is_some_and(|expires_ms| now_ms >= expires_ms) {
            return Err(invalid_token());
        }
        let who = Who::Key { name: row.name, scopes: row.scopes };
        return Ok(Caller { site: row.site, who, hash, credential: Credential::Key(hash) });
    }
    let Some((Bearer::Agent { agent, generation, proof }, hash)) = secrets::parse_token(token) else {
        return Err(invalid_token());
    };
    let login = Login { agent, generation, proof, token: hash };
    let account = find_in_meta(app, |state| {
        state.agents.get(&agent).filter(|_| login.standing(state) != Standing::Ended).map(|row| (row.site, row.role))
    });
    let (site, role) = account.await?;
    confirm_login(app, login).await?;
    Ok(Caller { site, who: Who::Agent { agent, role }, hash, credential: Credential::Login(login) })
}

/// Checks that the agent's shard still has the login.
async fn confirm_login(app: &App, Login { agent, token, .. }: Login) -> Result<(), Problem> {
    let shard = app.cluster.router.shard_of(Target::Agent(agent));
    let ask = || async move {
        match call_shard(app, shard, ShardCall::AgentToken { agent, token }).await {
            ShardReply::Done => LoginStatus::Valid,
            ShardReply::Refused(_) => LoginStatus::Ended,
            _ => LoginStatus::Unknown,
        }
    };
    match app.hub.confirmed_logins.confirm(token, Instant::now(), ask).await {
        LoginStatus::Valid => Ok(()),
        LoginStatus::Ended => Err(invalid_token()),
        LoginStatus::Unknown => {
            Err(Problem::unavailable(format!("{shard} has no leader right now: try again in a moment")))
        }
    }
}
