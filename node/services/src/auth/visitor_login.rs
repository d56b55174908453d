//! Finds the session of a visitor's token, and checks that the site still has the identity key that verified the
//! visitor. The session's leader checks the token itself.
//! Invariant: removing an identity key ends the logins that it verified, on every node, unless the site chooses to keep
//! them.

use crate::app::App;
use crate::attachments::{bearer, find_attachment};
use actix_web::HttpRequest;
use actix_web::http::StatusCode;
use node_base::http::problem::Problem;
use node_base::util::secrets::{self, Bearer};
use node_sockets::calls::meta::read_meta;
use node_sockets::identity::keys::{LoginStatus, login_status};
use proto::ids::{AttachmentId, SessionId, SiteId};
use proto::log::command::TokenHash;
use proto::model::reader::Reader;

/// The session of a visitor's token, and the hash by which its leader knows the token. `None` when it is not a
/// visitor's token.
/// # Errors
/// 401: the login has ended. 503: it cannot be checked now.
pub async fn resolve_token(app: &App, token: &str) -> Result<Option<(SessionId, TokenHash)>, Problem> {
    let Some((Bearer::Visitor { session, proven_by }, hash)) = secrets::parse_token(token) else { return Ok(None) };
    if proven_by.is_some() {
        let node = app.cluster.clone();
        match app.on_cluster_runtime(async move { login_status(&node, proven_by).await }).await {
            Some(LoginStatus::Valid) => {}
            Some(LoginStatus::Ended) => return Err(crate::attachments::unauthorized()),
            Some(LoginStatus::Unknown) | None => {
                return Err(Problem::unavailable("this node cannot verify your token right now: try again"));
            }
        }
    }
    Ok(Some((session, hash)))
}

/// Returns the session of the visitor whose token is in the request.
/// # Errors
/// 401: the token is missing or invalid. 503: it cannot be checked now.
pub async fn authenticate(app: &App, request: &HttpRequest) -> Result<SessionId, Problem> {
    let unauthorized = || Problem::new(StatusCode::UNAUTHORIZED, "a visitor's bearer token is required");
    let token = bearer(request.headers()).ok_or_else(unauthorized)?;
    let (session, hash) = resolve_token(app, token).await?.ok_or_else(unauthorized)?;
    // Verify the token by requesting an attachment that does not exist: the session's leader checks the token first.
    find_attachment(app, Reader::visitor(session), session, AttachmentId(0), Some(hash)).await.map_err(|problem| {
        if problem.status == StatusCode::UNAUTHORIZED.as_u16() { unauthorized() } else { problem }
    })?;
    Ok(session)
}

/// Refuses a visitor's request to a closed site.
/// # Errors
/// 403: the site is closed.
pub fn check_open(app: &App, site: SiteId) -> Result<(), Problem> {
    match read_meta(app, |state| state.is_closed(site))? {
        true => Err(Problem::new(StatusCode::FORBIDDEN, "this site is closed")),
        false => Ok(()),
    }
}
