//! Checks the credential and role of every request to the admin API before its route runs.
//! Invariant: a caller without a valid token cannot find out which paths exist.

use actix_web::body::BoxBody;
use actix_web::dev::{ServiceRequest, ServiceResponse};
use actix_web::http::StatusCode;
use actix_web::middleware::Next;
use actix_web::web::Data;
use actix_web::{HttpMessage, HttpRequest, ResponseError};
use base64ct::{Base64, Encoding};
use node_api::sign_in::operator::{self, Parent};
use node_base::http::problem::Problem;
use node_base::util::secrets;
use node_services::app::App;
use node_services::audit::{self, Actor};
use node_services::auth::credentials::{Credential, Permit};
use node_services::auth::login_limit::Account;
use node_services::http::body_budget::{self, Sender};
use node_services::http::registry::Guard;
use node_services::http::route::{Route, role_name};
use proto::log::command::{Role, TokenHash};
use proto::model::audit::OPERATORS;
use std::time::Instant;

/// The caller that a token or password identifies.
#[derive(Debug, Clone)]
pub struct Bearer {
    /// The name that is recorded in the audit log.
    pub who: String,
    pub role: Role,
    /// A hash that uniquely identifies the token.
    pub hash: TokenHash,
    pub credential: Credential,
}

/// Guards the routes of the admin API.
pub struct OperatorGuard;

impl Guard for OperatorGuard {
    type Access = Role;

    async fn guard(
        app: Data<App>,
        route: Option<&'static Route>,
        request: ServiceRequest,
        next: Next<BoxBody>,
    ) -> Result<ServiceResponse<BoxBody>, actix_web::Error> {
        let bearer = match caller(&app, request.request()).await {
            Ok(bearer) => bearer,
            Err(denied) => {
                if let Some(route) = route {
                    audit::refused(&app, route, &Actor::unknown(), &request, denied.status);
                }
                return Ok(request.into_response(denied.error_response()));
            }
        };
        let Some(route) = route else { return next.call(request).await };
        let actor = Actor { chain: OPERATORS, who: bearer.who, role: role_name(bearer.role) };
        if bearer.role < route.access {
            audit::refused(&app, route, &actor, &request, 403);
            let detail = format!(
                "this request requires the role {}, but the token has the role {}",
                role_name(route.access),
                role_name(bearer.role)
            );
            let denied = Problem::new(StatusCode::FORBIDDEN, detail);
            return Ok(request.into_response(denied.error_response()));
        }
        body_budget::set_sender(request.request(), Sender::Member, None);
        request.extensions_mut().insert(Permit::for_operator(bearer.credential, route.access));
        request.extensions_mut().insert(bearer.role);
        Box::pin(audit::run_middleware(&app, route, actor, &bearer.hash, request, next)).await
    }
}

async fn caller(app: &Data<App>, request: &HttpRequest) -> Result<Bearer, Problem> {
    if let Some(token) = secrets::credential(request.headers(), "Bearer")
        && let Some(bearer) = bearer(app, secrets::hash_token(token)).or_else(|| with_session(app, token))
    {
        return Ok(bearer);
    }
    let denied = || Problem::new(StatusCode::UNAUTHORIZED, "a valid bearer token is required");
    let bearer = with_password(app, request).await.ok_or_else(denied)?;
    operator::check_code(app, request).await?;
    Ok(bearer)
}

/// Checks a session token, which was issued in exchange for another credential and acts as that credential.
fn with_session(app: &App, token: &str) -> Option<Bearer> {
    if let Parent::Token(parent) = operator::session_parent(app, token)? {
        return bearer(app, parent);
    }
    let stored =
        app.cluster.with_meta(|state| Some(secrets::hash_token(&state.cluster.as_ref()?.admin_password)))??;
    let (hash, credential) = (secrets::hash_token(token), Credential::Password(stored));
    Some(Bearer { who: "password:admin".into(), role: Role::Admin, hash, credential })
}

/// Authenticates a bearer token: this node's own, the founder token, or one that an admin created.
fn bearer(app: &App, hash: TokenHash) -> Option<Bearer> {
    let found = app.cluster.with_meta(|state| {
        let founder = state.cluster.as_ref().map(|row| row.admin_token);
        let api_token = state.api_tokens.get(&hash).map(|row| (row.name.clone(), row.role, row.expires_ms));
        (founder, api_token, state.is_revoked_founder_token(&hash))
    });
    let (founder, api_token, is_revoked_founder_token) = found.unwrap_or_default();
    if is_revoked_founder_token {
        return None;
    }
    let is_founder = founder.is_some_and(|known| secrets::same_hash(&hash, &known));
    if secrets::same_hash(&hash, &app.local_token.lock()) | is_founder {
        let who = if is_founder { "founder".to_owned() } else { format!("node:{}", app.cluster.me) };
        return Some(Bearer { who, role: Role::Admin, hash, credential: Credential::Operator(hash) });
    }
    let (name, role, expires_ms) = api_token?;
    let is_unexpired = expires_ms.is_none_or(|expires_ms| cluster::shard::now_ms() < expires_ms);
    is_unexpired.then(|| Bearer { who: format!("token:{name}"), role, hash, credential: Credential::Operator(hash) })
}

/// Checks `Authorization: Basic` with the user `admin` and the admin password, for browsers and curl.
async fn with_password(app: &Data<App>, request: &HttpRequest) -> Option<Bearer> {
    let encoded = secrets::credential(request.headers(), "Basic")?;
    let stored =
        app.cluster.with_meta(|state| state.cluster.as_ref().map(|row| row.admin_password.clone())).flatten()?;
    let password_hash = secrets::hash_token(&stored);
    // This includes the stored hash, so changing the password invalidates the cached credential.
    let hash = secrets::hash_token(&format!("{}{encoded}", hex::encode(password_hash)));
    let bearer = Bearer {
        who: "password:admin".into(),
        role: Role::Admin,
        hash,
        credential: Credential::Password(password_hash),
    };
    if app.verified_password_hash.lock().is_some_and(|seen| secrets::same_hash(&seen, &hash)) {
        return Some(bearer);
    }
    let password = password_of(encoded)?;
    let address = request.peer_addr().map(|address| address.ip());
    let attempt = app.logins.admit(Account::Operator, address, Instant::now()).ok()?;
    let turn = app.logins.turn(attempt.queue()).await?;
    let verified = turn.run(move || secrets::verify_password(&password, Some(&stored))).await;
    if !matches!(verified, Some(Ok(true))) {
        tracing::warn!(address = %node_services::audit::address_text(address), "received a wrong admin password");
        return None;
    }
    app.logins.passed(&attempt, Instant::now());
    *app.verified_password_hash.lock() = Some(hash);
    Some(bearer)
}

/// The password that was sent for the user `admin`.
pub(crate) fn password_of(encoded: &str) -> Option<String> {
    let text = Base64::decode_vec(encoded).map(|bytes| String::from_utf8_lossy(&bytes).into_owned()).ok()?;
    text.strip_prefix("admin:").map(str::to_owned)
}
