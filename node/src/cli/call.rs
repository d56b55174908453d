//! Sends the CLI's requests to the admin API. Invariant: an error response is printed as one line, with the node's
//! reason.

use anyhow::{Context, bail};
use serde_json::Value;
use std::path::{Path, PathBuf};
use std::time::Duration;

/// The response timeout. A profile or a drill takes up to a minute.
const RESPONSE_TIMEOUT: Duration = Duration::from_secs(75);
/// The maximum size of a response, in bytes. Heap profiles are the largest.
const RESPONSE_BYTES_MAX: u64 = 64 << 20;

/// Which node to ask.
#[derive(Debug, Clone, clap::Args)]
pub struct Target {
    /// Admin address of the node, e.g. http://127.0.0.1:9080. Default: the address saved in the data directory.
    #[arg(long, env = "EVERDESK_ADMIN_API", value_name = "URL")]
    pub admin: Option<String>,
    /// The node's data directory, which contains the admin API's address and token.
    #[arg(long, env = "EVERDESK_DATA_DIR", default_value = "./data")]
    pub data_dir: PathBuf,
    /// Admin API token. Default: the token saved in the data directory.
    #[arg(long, env = "EVERDESK_API_TOKEN", hide_env_values = true, value_name = "TOKEN")]
    pub api_token: Option<String>,
}

/// A node's response.
pub struct AdminResponse {
    pub kind: String,
    pub body: Vec<u8>,
}

impl AdminResponse {
    /// # Errors
    /// The response is not JSON.
    pub fn json(&self) -> anyhow::Result<Value> {
        if self.body.is_empty() {
            return Ok(Value::Null);
        }
        serde_json::from_slice(&self.body)
            .context("the response is not JSON; check that --admin is the address of the admin API")
    }
}

fn credential(dir: &Path) -> anyhow::Result<Value> {
    let path = dir.join(crate::startup::CREDENTIAL);
    let text = std::fs::read_to_string(&path).with_context(|| {
        format!("cannot read {}; specify the node's data directory with --data-dir", path.display())
    })?;
    serde_json::from_str(&text).with_context(|| {
        format!("{} is not a credential file; specify the node's data directory with --data-dir", path.display())
    })
}

/// Returns the admin API's URL and the token to send.
fn resolve_target(target: &Target) -> anyhow::Result<(String, String)> {
    let (url, token) = match (&target.admin, &target.api_token) {
        (Some(url), Some(token)) => (url.clone(), token.clone()),
        (url, token) => {
            let known = credential(&target.data_dir)?;
            let saved_field = |key: &str| known[key].as_str().unwrap_or_default().to_owned();
            (url.clone().unwrap_or_else(|| saved_field("url")), token.clone().unwrap_or_else(|| saved_field("token")))
        }
    };
    Ok((url.trim_end_matches('/').to_owned(), token))
}

/// Creates an HTTP client for URLs that the user specifies. It uses the environment's proxy for remote hosts.
pub(super) fn http_agent(timeout: Option<Duration>) -> ureq::Agent {
    agent_config(timeout).middleware(super::proxy::middleware).build().into()
}

/// Creates an HTTP client for the node on this machine. It uses no proxy, whichever address the node listens on.
pub(super) fn local_agent(timeout: Option<Duration>) -> ureq::Agent {
    agent_config(timeout).build().into()
}

/// Treats error statuses as ordinary responses. The TLS settings are required: without them, an `https` URL or proxy
/// panics.
fn agent_config(timeout: Option<Duration>) -> ureq::config::ConfigBuilder<ureq::typestate::AgentScope> {
    let tls = ureq::tls::TlsConfig::builder()
        .root_certs(ureq::tls::RootCerts::PlatformVerifier)
        .unversioned_rustls_crypto_provider(rustls::crypto::ring::default_provider().into());
    let config = ureq::Agent::config_builder().tls_config(tls.build());
    config.http_status_as_error(false).timeout_global(timeout).proxy(None)
}

fn send_request(
    target: &Target,
    method: &str,
    path: &str,
    key: Option<&str>,
    body: Option<&Value>,
    timeout: Option<Duration>,
) -> anyhow::Result<ureq::http::Response<ureq::Body>> {
    let (base, token) = resolve_target(target)?;
    let agent = if target.admin.is_some() { http_agent(timeout) } else { local_agent(timeout) };
    let mut request = ureq::http::Request::builder()
        .method(method)
        .uri(format!("{base}{path}"))
        .header("authorization", format!("Bearer {token}"));
    if let Some(key) = key {
        request = request.header("idempotency-key", key);
    }
    let text = body.map(Value::to_string);
    if text.is_some() {
        request = request.header("content-type", "application/json");
    }
    let request = request
        .body(text.unwrap_or_default())
        .context("--admin must be the address of the admin API, e.g. http://127.0.0.1:9080")?;
    agent
        .run(request)
        .with_context(|| format!("{base} is not responding; start the node, or specify another one with --admin"))
}

/// Sends a request to the node and reads the response.
/// # Errors
/// The node does not respond, or returns an error.
pub fn ask(
    target: &Target,
    method: &str,
    path: &str,
    key: Option<&str>,
    body: Option<&Value>,
) -> anyhow::Result<AdminResponse> {
    let mut response = send_request(target, method, path, key, body, Some(RESPONSE_TIMEOUT))?;
    let status = response.status();
    let kind = response.headers().get("content-type").and_then(|kind| kind.to_str().ok()).unwrap_or("").to_owned();
    let body = response.body_mut().with_config().limit(RESPONSE_BYTES_MAX).read_to_vec()?;
    if !status.is_success() {
        let value: Value = serde_json::from_slice(&body).unwrap_or_default();
        // The admin API returns `detail`; the client listener returns `error.message`.
        let detail = value["detail"].as_str().or(value["error"]["message"].as_str());
        bail!("{}", detail.map_or_else(|| String::from_utf8_lossy(&body).into_owned(), str::to_owned));
    }
    Ok(AdminResponse { kind, body })
}

/// Copies a stream to standard output until it ends.
/// # Errors
/// The node does not respond, or returns an error.
pub fn follow(target: &Target, path: &str) -> anyhow::Result<()> {
    let response = send_request(target, "GET", path, None, None, None)?;
    let status = response.status();
    let mut body = response.into_body();
    if !status.is_success() {
        bail!("{}", body.read_to_string()?);
    }
    std::io::copy(&mut body.as_reader(), &mut super::output::Output)?;
    Ok(())
}

/// Sends a request to the node and parses the response as JSON.
/// # Errors
/// Those of `ask`, or the response is not JSON.
pub fn call(target: &Target, method: &str, path: &str, body: Option<Value>) -> anyhow::Result<Value> {
    ask(target, method, path, None, body.as_ref())?.json()
}
