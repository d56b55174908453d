//! The two HTTP calls that are needed before a client can connect: creating a visitor and logging in an agent.
//! Invariant: no blocking call on an async thread.

use std::time::Duration;

use proto::client::http::{ErrorBody, LoggedIn, Login, VisitorCreated};
use proto::client::{ErrorCode, ErrorInfo};
use serde::de::DeserializeOwned;
use ureq::http::request::{Builder, Request};

use super::address::Address;
use super::connector::{Connector, certificate_error};

const TIMEOUT: Duration = Duration::from_secs(10);

/// Why a request failed.
#[derive(Debug, thiserror::Error)]
pub enum HttpError {
    /// The node refuses the request: wrong name, wrong password, unknown site.
    /// An invalid URL or certificate also gives this error, with the code `BadRequest`, because a retry cannot help.
    #[error("{}: {}", .0.code, .0.message)]
    Refused(ErrorInfo<'static>),
    /// Try again, or use another node.
    #[error("no response: {0}")]
    NoAnswer(String),
}

/// Creates an anonymous visitor of a site. `node` has the form of [`crate::Config::nodes`].
/// # Errors
/// `Refused`, or `NoAnswer` after 10 s at most.
pub async fn create_visitor(node: &str, site: &str) -> Result<VisitorCreated, HttpError> {
    Connector::default().create_visitor(node, site).await
}

/// Logs an agent in. `node` has the form of [`crate::Config::nodes`].
/// # Errors
/// `Refused`, or `NoAnswer` after 10 s at most.
pub async fn login(node: &str, site: &str, name: &str, password: &str) -> Result<LoggedIn, HttpError> {
    Connector::default().login(node, site, name, password).await
}

impl Connector {
    /// Like [`create_visitor`], with this connector's root certificates.
    pub async fn create_visitor(&self, node: &str, site: &str) -> Result<VisitorCreated, HttpError> {
        self.call(node, &format!("/v1/sites/{site}/visitors"), Request::builder().method("POST"), "{}".to_owned()).await
    }

    /// Like [`login`], with this connector's root certificates.
    pub async fn login(&self, node: &str, site: &str, name: &str, password: &str) -> Result<LoggedIn, HttpError> {
        let login = Login { site: site.to_owned(), name: name.to_owned(), password: password.to_owned() };
        let body = serde_json::to_string(&login).map_err(|error| HttpError::NoAnswer(error.to_string()))?;
        self.call(node, "/v1/agents/login", Request::builder().method("POST"), body).await
    }

    /// Sends a request with a JSON body, which may be empty.
    pub(crate) async fn call<T: DeserializeOwned + Send + 'static>(
        &self,
        node: &str,
        path: &str,
        request: Builder,
        body: String,
    ) -> Result<T, HttpError> {
        let address = Address::parse(node).map_err(HttpError::Refused)?;
        let request = request.uri(format!("{}{path}", address.base_url));
        let connector = self.clone();
        let result = tokio::task::spawn_blocking(move || call_blocking(&connector, &address, request, &body)).await;
        result.map_err(|error| HttpError::NoAnswer(error.to_string()))?
    }
}

fn call_blocking<T: DeserializeOwned>(
    connector: &Connector,
    address: &Address,
    request: Builder,
    body: &str,
) -> Result<T, HttpError> {
    let failed = |error: ureq::Error| request_error(address, &error);
    let config = ureq::Agent::config_builder().http_status_as_error(false).timeout_global(Some(TIMEOUT));
    // `https_only` stops a redirect from HTTPS to plain HTTP.
    let config = config.tls_config(connector.ureq_config()).https_only(address.is_https());
    let agent = ureq::Agent::new_with_config(config.middleware(crate::proxy::middleware).build());
    let response = match body {
        "" => request.body(()).map(|request| agent.run(request)),
        json => request.header("content-type", "application/json").body(json).map(|request| agent.run(request)),
    };
    let mut response = response.map_err(|error| failed(error.into()))?.map_err(failed)?;
    let text = response.body_mut().read_to_string().map_err(failed)?;
    if response.status().is_success() {
        return serde_json::from_str(&text).map_err(|error| HttpError::NoAnswer(error.to_string()));
    }
    match serde_json::from_str::<ErrorBody<'_>>(&text) {
        Ok(refusal) => Err(HttpError::Refused(refusal.error.into_owned())),
        Err(_) => Err(parse_problem(response.status().as_u16(), &text)
            .unwrap_or_else(|| HttpError::NoAnswer(format!("status {}", response.status())))),
    }
}

fn request_error(address: &Address, error: &ureq::Error) -> HttpError {
    if let ureq::Error::Io(cause) = error
        && let Some(message) = certificate_error(address, cause)
    {
        return HttpError::Refused(ErrorInfo::new(ErrorCode::BadRequest, message));
    }
    HttpError::NoAnswer(error.to_string())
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
