//! Logs agents in with site, name and password. Invariant: an unknown name takes as much time as a wrong password.

use crate::sign_in::{Denied, admit_with_password};
use actix_web::web::{Data, Json};
use actix_web::{HttpRequest, HttpResponse, ResponseError};
use node_base::http::refusal::{refuse, refuse_with};
use node_base::telemetry::excerpt;
use node_base::util::secrets;
use node_services::app::App;
use node_services::audit;
use node_services::auth::login_limit::Account;
use proto::client::http::Login;
use proto::client::{ErrorCode, ErrorInfo};
use std::time::{Duration, Instant};

/// The path of the login.
pub const PATH: &str = "/v1/agents/login";

/// `POST /v1/agents/login`
pub async fn login(app: Data<App>, request: HttpRequest, login: Json<Login>) -> HttpResponse {
    let Login { site, name, password } = login.into_inner();
    // Phone keyboards add a space after a word, and names never contain spaces.
    let login = Login { site: site.trim().to_owned(), name: name.trim().to_owned(), password };
    let account = Account::Agent { site: &login.site, name: &login.name };
    let client = node_base::util::client_address::of(&request, &app.trusted_proxies);
    let attempt = match app.logins.admit(account, client, Instant::now()) {
        Ok(attempt) => attempt,
        Err(wait) => {
            let address = audit::address_text(client);
            log_refusal(&login, &address, "too many failed attempts");
            return refuse_with(ErrorInfo::retry(ErrorCode::RateLimited, "too many failed logins", wait));
        }
    };
    let Some(permit) = app.logins.turn(attempt.queue()).await else {
        app.logins.undo(&attempt);
        return refuse(ErrorCode::Overloaded, "too many concurrent logins: try again");
    };
    let cluster = app.cluster.clone();
    let address = audit::address_text(client);
    let checked = app.on_cluster_runtime(async move {
        cluster.meta_catch_up(Duration::from_secs(3)).await;
        let found = cluster
            .with_meta(|state| {
                let (site, _) = state.site_by_name(&login.site)?;
                let (agent, row) = state.agent_by_name(site, &login.name)?;
                state.active_agent(agent).map(|_| (agent, state.generation(agent), row.password.clone()))
            })
            .flatten();
        // An invited agent has no password yet.
        let stored = found.as_ref().map(|(.., stored)| stored.clone()).filter(|stored| !stored.is_empty());
        let password = login.password.clone();
        let checked = permit.run(move || secrets::verify_password(&password, stored.as_deref())).await;
        let (Some(Ok(true)), Some((agent, generation, _))) = (checked, found) else {
            log_refusal(&login, &address, "incorrect username or password");
            return Err(ErrorInfo::new(ErrorCode::Unauthorized, "incorrect username or password"));
        };
        Ok((agent, generation))
    });
    let done = match checked.await.unwrap_or_else(|| Err(ErrorInfo::new(ErrorCode::Internal, "internal server error")))
    {
        Ok(account) => admit_with_password(&app, &request, account, PATH).await.map_err(with_error_code),
        Err(error) => Err(Denied::Error(error)),
    };
    let outcome = match &done {
        Ok(_) => "ok",
        Err(Denied::Error(error)) => error.code.as_str(),
        Err(_) => "second_factor",
    };
    metrics::counter!("chat_gateway_logins_total", "outcome" => outcome).increment(1);
    match &done {
        Err(Denied::Error(error)) if error.code == ErrorCode::Unauthorized => {}
        // A cluster failure is not the client's fault, so the attempt does not count.
        Err(Denied::Error(_)) => app.logins.undo(&attempt),
        _ => app.logins.passed(&attempt, Instant::now()),
    }
    match done {
        Ok(body) => HttpResponse::Ok().json(body),
        Err(denied) => denied.error_response(),
    }
}

/// Clients of this route expect the `error` field in every error response.
fn with_error_code(denied: Denied) -> Denied {
    let Denied::Problem(problem) = denied else { return denied };
    let code = match problem.status {
        403 => ErrorCode::Forbidden,
        503 => ErrorCode::Unavailable,
        500 => ErrorCode::Internal,
        _ => ErrorCode::Unauthorized,
    };
    Denied::Error(ErrorInfo::new(code, problem.detail))
}

fn log_refusal(login: &Login, address: &str, reason: &str) {
    tracing::warn!(site = excerpt(&login.site), name = excerpt(&login.name), %address, "login refused: {reason}");
}
