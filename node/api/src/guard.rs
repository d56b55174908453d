//! Authenticates and authorizes every request to a site's API.
//! Invariant: a handler runs only for a caller who may use its route.

use crate::integrations::mail_replies;
use actix_web::body::BoxBody;
use actix_web::dev::{ServiceRequest, ServiceResponse};
use actix_web::http::StatusCode;
use actix_web::middleware::Next;
use actix_web::web::Data;
use actix_web::{HttpMessage, ResponseError};
use base64ct::{Base64, Encoding};
use node_base::http::problem::Problem;
use node_base::shedding::{self, Work};
use node_base::telemetry::cpu_time;
use node_base::util::secrets;
use node_services::app::App;
use node_services::audit::{self, Actor};
use node_services::auth::access::{Access, Caller, Who, role_name};
use node_services::auth::caller::{KEY_PREFIX, caller_of, enrolling_caller_of, invalid_token};
use node_services::auth::credentials::Permit;
use node_services::http::body_budget::{self, Sender};
use node_services::http::registry::Guard;
use node_services::http::route::Route;
use node_sockets::connection::WayIn;

/// The routes for an agent who does not yet have the second factor that their site requires.
const ENROLLMENT_PATHS: [&str; 8] = [
    "/v1/me/sign-in",
    "/v1/me/sign-in/confirm",
    "/v1/me/totp",
    "/v1/me/passkeys",
    "/v1/me/password",
    "/v1/me/sso",
    "/v1/me/logins",
    "/v1/me/logins/{login}",
];

/// Guards the routes of a site's API.
pub struct SiteGuard;

impl Guard for SiteGuard {
    type Access = Access;

    async fn guard(
        app: Data<App>,
        route: Option<&'static Route<Access>>,
        request: ServiceRequest,
        next: Next<BoxBody>,
    ) -> Result<ServiceResponse<BoxBody>, actix_web::Error> {
        let caller = match caller(&app, route, &request).await {
            Ok(caller) => caller,
            Err(problem) => {
                if let Some(route) = route.filter(|route| route.is_audited() && problem.status == 401) {
                    audit::refused(&app, route, &Actor::unknown(), &request, problem.status);
                }
                return Ok(request.into_response(problem.error_response()));
            }
        };
        let Some(route) = route else { return next.call(request).await };
        let actor = caller.actor();
        if !route.access.allows(&caller.who) {
            if route.is_audited() {
                audit::refused(&app, route, &actor, &request, 403);
            }
            let denied = Problem::new(StatusCode::FORBIDDEN, denial(route.access, &caller.who));
            return Ok(request.into_response(denied.error_response()));
        }
        if route.writes_conversation() {
            let way = match caller.who {
                Who::Agent { agent, .. } => {
                    // The console requests suggestions automatically, so they do not show that the agent is active.
                    if !route.path.ends_with("/suggestions") {
                        app.hub.notices.acts(agent);
                    }
                    WayIn::Agent(agent)
                }
                Who::Key { .. } => WayIn::ApiKey(caller.hash),
            };
            if let Err(limited) = way.count(&app.hub, 0) {
                return Ok(request.into_response(Problem::from(limited).error_response()));
            }
        }
        let is_report = route.path.starts_with("/v1/reports/") || route.path.ends_with("/report");
        if is_report && let Err(shed) = shedding::admit(Work::Reports) {
            return Ok(request.into_response(Problem::from(shed).error_response()));
        }
        let turn = if is_limited_read(route) { shedding::admit_read().await } else { Ok(None) };
        let _turn = match turn {
            Ok(turn) => turn,
            Err(shed) => return Ok(request.into_response(Problem::from(shed).error_response())),
        };
        let owner = (caller.site, if let Who::Agent { agent, .. } = caller.who { Some(agent) } else { None });
        body_budget::set_sender(request.request(), Sender::Member, Some(caller.site));
        let hash = caller.hash;
        request.extensions_mut().insert(Permit::of_site(caller.credential, route.access));
        request.extensions_mut().insert(caller);
        cpu_time::measure_future(owner, Box::pin(audit::run_middleware(&app, route, actor, &hash, request, next))).await
    }
}

/// Whether the route reads a list, a conversation or its side panel, which an overloaded node does only in turns. A
/// canned reply is part of sending a message, and downloads have their own limits.
fn is_limited_read(route: &Route<Access>) -> bool {
    const SUBJECTS: [&str; 6] =
        ["/v1/inbox", "/v1/tickets", "/v1/queue", "/v1/conversations", "/v1/customers", "/v1/visitors/online"];
    !route.method.is_write()
        && SUBJECTS.iter().any(|subject| route.path.starts_with(subject))
        && !route.path.split('/').any(|part| matches!(part, "canned" | "transcript" | "export"))
}

fn denial(access: Access, who: &Who) -> String {
    match (who, access.role, access.scope.name()) {
        (Who::Agent { role, .. }, Some(min_role), _) if *role >= min_role => {
            format!("this route is not available to the role {}", role_name(*role))
        }
        (Who::Agent { role, .. }, Some(min_role), _) => {
            format!("this route requires the role {}; your role is {}", role_name(min_role), role_name(*role))
        }
        (Who::Key { .. }, _, Some(scope)) => {
            format!("this route requires the scope {scope}, which the API key does not have")
        }
        (Who::Agent { .. }, None, _) => "this route requires an API key".to_owned(),
        (Who::Key { .. }, _, None) => "API keys cannot use this route: sign in as an agent".to_owned(),
    }
}

/// Identifies the caller from the request's credential.
async fn caller(app: &Data<App>, route: Option<&Route<Access>>, request: &ServiceRequest) -> Result<Caller, Problem> {
    if route.is_some_and(|route| route.path == mail_replies::PATH)
        && let Some(key) = key_in_url(request)
    {
        return caller_of(app, &key).await;
    }
    let token = secrets::credential(request.headers(), "Bearer").ok_or_else(invalid_token)?;
    if route.is_some_and(|route| ENROLLMENT_PATHS.contains(&route.path)) {
        return enrolling_caller_of(app, token).await;
    }
    caller_of(app, token).await
}

/// Returns the API key in `Authorization: Basic`. Email providers send it this way, because they accept only a URL:
/// `https://everdesk:KEY@chat.example.com/...`. Only the inbound email route allows it.
fn key_in_url(request: &ServiceRequest) -> Option<String> {
    let encoded = secrets::credential(request.headers(), "Basic")?;
    let text = String::from_utf8(Base64::decode_vec(encoded).ok()?).ok()?;
    let (_, password) = text.split_once(':')?;
    password.starts_with(KEY_PREFIX).then(|| password.to_owned())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn lists_and_panes_are_limited_but_no_write_or_agent_state() {
        let table = crate::table();
        assert!(!table.iter().any(|route| route.method.is_write() && is_limited_read(route)));
        for (path, is_limited) in [
            ("/v1/inbox", true),
            ("/v1/inbox/lines", true),
            ("/v1/tickets", true),
            ("/v1/conversations/{session}", true),
            ("/v1/conversations/{session}/customer", true),
            ("/v1/conversations/{session}/canned/{shortcut}", false),
            ("/v1/customers/{session}/export/zip", false),
            ("/v1/me", false),
            ("/v1/me/seat", false),
            ("/v1/events", false),
        ] {
            let route = table.iter().find(|route| route.path == path && !route.method.is_write()).unwrap();
            assert_eq!(is_limited_read(route), is_limited, "{path}");
        }
    }
}
