//! The two HTTP calls that are needed before a client can connect: creating a visitor and logging in an agent.
//! Invariant: no blocking call on an async thread.

use std::time::Duration;

use proto::client::http::{ErrorBody, LoggedIn, Login, VisitorCreated};
use proto::client::{ErrorCode, ErrorInfo};
use serde::de::DeserializeOwned;
use ureq::http::request::{Builder, Request};

const TIMEOUT: Duration = Duration::from_secs(10);

/// Why a request failed.
#[derive(Debug, thiserror::Error)]
pub enum HttpError {
    /// The node refuses the request: wrong name, wrong password, unknown site.
    #[error("{}: {}", .0.code, .0.message)]
    Refused(ErrorInfo<'static>),
    /// Try again, or use another node.
    #[error("no response: {0}")]
    NoAnswer(String),
}

/// Creates an anonymous visitor of a site.
/// # Errors
/// `Refused`, or `NoAnswer` after 10 s at most.
pub async fn create_visitor(node: &str, site: &str) -> Result<VisitorCreated, HttpError> {
    let url = format!("http://{node}/v1/sites/{site}/visitors");
    post(url, "{}".to_owned()).await
}

/// Logs an agent in.
/// # Errors
/// `Refused`, or `NoAnswer` after 10 s at most.
pub async fn login(node: &str, site: &str, name: &str, password: &str) -> Result<LoggedIn, HttpError> {
    let login = Login { site: site.to_owned(), name: name.to_owned(), password: password.to_owned() };
    let body = serde_json::to_string(&login).map_err(|error| HttpError::NoAnswer(error.to_string()))?;
    post(format!("http://{node}/v1/agents/login"), body).await
}

async fn post<T: DeserializeOwned + Send + 'static>(url: String, body: String) -> Result<T, HttpError> {
    call(Request::post(url), body).await
}

/// Sends a request with a JSON body, which may be empty.
pub(crate) async fn call<T: DeserializeOwned + Send + 'static>(request: Builder, body: String) -> Result<T, HttpError> {
    let result = tokio::task::spawn_blocking(move || call_blocking(request, &body)).await;
    result.map_err(|error| HttpError::NoAnswer(error.to_string()))?
}

fn call_blocking<T: DeserializeOwned>(request: Builder, body: &str) -> Result<T, HttpError> {
    let no_answer = |error: ureq::Error| HttpError::NoAnswer(error.to_string());
    let config = ureq::Agent::config_builder().http_status_as_error(false).timeout_global(Some(TIMEOUT));
    let agent = ureq::Agent::new_with_config(config.middleware(crate::proxy::middleware).build());
    let response = match body {
        "" => request.body(()).map(|request| agent.run(request)),
        json => request.header("content-type", "application/json").body(json).map(|request| agent.run(request)),
    };
    let mut response = response.map_err(|error| no_answer(error.into()))?.map_err(no_answer)?;
    let text = response.body_mut().read_to_string().map_err(no_answer)?;
    if response.status().is_success() {
        return serde_json::from_str(&text).map_err(|error| HttpError::NoAnswer(error.to_string()));
    }
    match serde_json::from_str::<ErrorBody<'_>>(&text) {
        Ok(refusal) => Err(HttpError::Refused(refusal.error.into_owned())),
        Err(_) => Err(parse_problem(response.status().as_u16(), &text)
            .unwrap_or_else(|| HttpError::NoAnswer(format!("status {}", response.status())))),
    }
}

/// Parses an error response of the site API, which has no error code.
fn parse_problem(status: u16, body: &str) -> Option<HttpError> {
    let code = match status {
        400 | 409 | 422 => ErrorCode::BadRequest,
        401 => ErrorCode::Unauthorized,
        403 => ErrorCode::Forbidden,
        404 => ErrorCode::NotFound,
        _ => return None,
    };
    let problem: serde_json::Value = serde_json::from_str(body).ok()?;
    Some(HttpError::Refused(ErrorInfo::new(code, problem["detail"].as_str()?.to_owned())))
}
