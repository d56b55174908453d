//! Logs agents in with site, name and password. Invariant: an unknown name takes as much time as a wrong password.

use super::{Account, refuse, refuse_with};
use crate::app::App;
use crate::audit;
use crate::connection::error_of;
use crate::telemetry::excerpt;
use crate::util::secrets::{self, Bearer};
use actix_web::web::{Data, Json};
use actix_web::{HttpRequest, HttpResponse};
use cluster::node::ClusterNode;
use proto::client::{ErrorCode, ErrorInfo};
use proto::ids::{AgentId, SiteId};
use proto::log::command::{AgentRole, Command, Target};
use proto::model::agent::AgentChange;
use proto::model::audit::{AuditAct, AuditPhase};
use proto::peer::{ShardCall, ShardReply};
use std::time::{Duration, Instant};

/// The path of the login.
pub const PATH: &str = "/v1/agents/login";
/// When to try again if the audit log cannot record the login.
const AUDIT_RETRY: Duration = Duration::from_millis(500);

#[derive(serde::Deserialize)]
pub struct Login {
    site: String,
    name: String,
    password: String,
}

impl Login {
    fn log_refusal(&self, address: &str, reason: &str) {
        tracing::warn!(site = excerpt(&self.site), name = excerpt(&self.name), %address, "login refused: {reason}");
    }
}

/// `POST /v1/agents/login`
pub async fn login(app: Data<App>, request: HttpRequest, login: Json<Login>) -> HttpResponse {
    let Login { site, name, password } = login.into_inner();
    // Keyboards of phones put a blank behind a word, and no name has one.
    let login = Login { site: site.trim().to_owned(), name: name.trim().to_owned(), password };
    let account = Account::Agent { site: &login.site, name: &login.name };
    let client = crate::util::client_address::of(&request, &app.trusted_proxies);
    let attempt = match app.logins.admit(account, client, Instant::now()) {
        Ok(attempt) => attempt,
        Err(wait) => {
            let address = audit::address_text(client);
            login.log_refusal(&address, "too many failed attempts");
            return refuse_with(ErrorInfo::retry(ErrorCode::RateLimited, "too many failed logins", wait));
        }
    };
    let Some(turn) = app.logins.turn(attempt.queue()).await else {
        app.logins.undo(&attempt);
        return refuse(ErrorCode::Overloaded, "too many concurrent logins: try again");
    };
    let cluster = app.cluster.clone();
    let address = audit::address_text(client);
    let device = device_of(&request);
    let done = app.on_raft(async move {
        cluster.meta_catch_up(Duration::from_secs(3)).await;
        let found = cluster
            .with_meta(|state| {
                let (site, _) = state.site_by_name(&login.site)?;
                let (agent, row) = state.agent_by_name(site, &login.name)?;
                let row = state.active_agent(agent).map(|_| row)?;
                Some((agent, site, row.role, state.generation(agent), row.name.clone(), row.password.clone()))
            })
            .flatten();
        // An invited agent has no password yet.
        let stored = found.as_ref().map(|(.., stored)| stored.clone()).filter(|stored| !stored.is_empty());
        let password = login.password.clone();
        let checked = turn.run(move || secrets::verify_password(&password, stored.as_deref())).await;
        let (Some(Ok(true)), Some((agent, site, role, generation, name, _))) = (checked, found) else {
            login.log_refusal(&address, "incorrect username or password");
            return Err(ErrorInfo::new(ErrorCode::Unauthorized, "incorrect username or password"));
        };
        tracing::info!(%site, %agent, %address, "logged in");
        audit_login(&cluster, (agent, site, role), address, PATH).await?;
        new_token(&cluster, NewLogin { agent, site, name, generation, device }).await
    });
    let done = done.await.unwrap_or_else(|| Err(ErrorInfo::new(ErrorCode::Internal, "internal server error")));
    let outcome = done.as_ref().map_or_else(|error| error.code.as_str(), |_| "ok");
    metrics::counter!("chat_gateway_logins_total", "outcome" => outcome).increment(1);
    match &done {
        Ok(_) => app.logins.passed(&attempt, Instant::now()),
        Err(error) if error.code == ErrorCode::Unauthorized => {}
        // A failure of the cluster says nothing about the client, so the attempt does not count.
        Err(_) => app.logins.undo(&attempt),
    }
    match done {
        Ok(body) => HttpResponse::Ok().json(body),
        Err(error) => refuse_with(error),
    }
}

/// Records the login of an admin or owner in the site's audit log. Without that record they get no token.
/// # Errors
/// The audit log cannot be written now.
pub async fn audit_login(
    cluster: &ClusterNode,
    (agent, site, role): (AgentId, SiteId, AgentRole),
    address: String,
    path: &'static str,
) -> Result<(), ErrorInfo<'static>> {
    if role < AgentRole::Admin {
        return Ok(());
    }
    let act = audit::new_action_id().map_err(|_| ErrorInfo::new(ErrorCode::Internal, "internal server error"))?;
    let told = AuditAct {
        act,
        phase: AuditPhase::Told { status: 200 },
        who: format!("agent:{agent}"),
        role: crate::api::role_name(role).to_owned(),
        address,
        node: cluster.me.to_string(),
        method: "POST".into(),
        route: path.into(),
        target: path.into(),
        body: None,
    };
    let unwritten =
        |_| ErrorInfo::retry(ErrorCode::Unavailable, "the audit log is temporarily unavailable", AUDIT_RETRY);
    audit::write(cluster, site, told).await.map(drop).map_err(unwritten)
}

/// What the client says it is (`User-Agent`), for the list of logins.
pub fn device_of(request: &HttpRequest) -> String {
    let said = request.headers().get("user-agent").and_then(|value| value.to_str().ok());
    said.unwrap_or_default().chars().filter(|c| !c.is_control()).collect()
}

/// A login of an agent who proved who they are.
pub struct NewLogin {
    pub agent: AgentId,
    pub site: SiteId,
    pub name: String,
    /// The account's generation when the password was checked. If the password was changed since, the token is not valid.
    pub generation: u32,
    pub device: String,
}

/// Creates and stores a token for an agent who proved who they are.
/// # Errors
/// The cluster cannot answer now.
pub async fn new_token(cluster: &ClusterNode, login: NewLogin) -> Result<serde_json::Value, ErrorInfo<'static>> {
    let NewLogin { agent, site, name, generation, device } = login;
    let fault = || ErrorInfo::new(ErrorCode::Internal, "internal server error");
    let token = secrets::mint_token(Bearer::Agent { agent, generation }).map_err(|_| fault())?;
    let hash = token.hash();
    let command = if cluster.version() >= 2 {
        Command::Agent { agent, change: Box::new(AgentChange::LogIn { site, name, token: hash, device }) }
    } else {
        Command::AgentLogin { agent, site, name, token: hash }
    };
    let shard = cluster.router.shard_of(Target::Agent(agent));
    match cluster.router.call(shard, ShardCall::Propose(command)).await {
        ShardReply::Done => Ok(serde_json::json!({ "agent": agent.to_string(), "token": token.expose() })),
        ShardReply::Refused(_) => Err(fault()),
        no_answer => Err(error_of(&no_answer)),
    }
}
