//! Calls a site's OpenID Connect provider, with the same address checks as for webhooks.
//! Invariant: sign-ins make this node fetch a provider's configuration and keys at most once a minute, unless the
//! provider itself returns a token with an unknown key.

use lru::LruCache;
use node_base::http::problem::Problem;
use node_base::util::egress::{EGRESS_TIMEOUT, read_body};
use node_services::app::App;
use parking_lot::Mutex;
use signin::oidc::{self, Provider, RESPONSE_BYTES_MAX, Request, Response};
use std::num::NonZeroUsize;
use std::sync::{Arc, LazyLock};
use std::time::{Duration, Instant};

const CACHED_FOR: Duration = Duration::from_secs(60);
const FAILURE_CACHED_FOR: Duration = Duration::from_secs(5);
const CACHED_MAX: NonZeroUsize = NonZeroUsize::new(256).expect("not zero");

/// The last result and its expiry. The task that holds the lock fetches for all waiting tasks.
type Entry = tokio::sync::Mutex<Option<(Instant, Result<Arc<Provider>, Problem>)>>;
type Cache = LruCache<(String, String), Arc<Entry>>;

/// Keyed by site name and issuer.
static CACHE: LazyLock<Mutex<Cache>> = LazyLock::new(|| Mutex::new(LruCache::new(CACHED_MAX)));

pub fn failed(reason: String) -> Problem {
    Problem::refused(reason).of_kind("provider-failed")
}

/// Refuses plain HTTP, except in networks that the operator has allowed.
pub fn check_url(app: &App, site: &str, url: &str) -> Result<(), Problem> {
    let url = url::Url::parse(url).map_err(|_| failed("the provider's URL is invalid".into()))?;
    let checked = app.outbound.allowed_for(site).check_secure(&url);
    checked.map_err(|why| failed(format!("the provider cannot be used: {why}")))
}

pub async fn fetch(app: &App, site: &str, request: Request) -> Result<Response, Problem> {
    check_url(app, site, &request.uri().to_string())?;
    let unreachable = |error: host::FetchError| failed(format!("the provider cannot be reached: {error}"));
    let attempt = app.outbound.admit(site, request).map_err(unreachable)?;
    let response = async { read_body(attempt.send(EGRESS_TIMEOUT).await?, RESPONSE_BYTES_MAX).await }.await;
    app.outbound.record(&attempt, response.as_ref().is_ok_and(|response| !response.status().is_server_error()));
    response.map_err(unreachable)
}

pub async fn discover(app: &App, site: &str, issuer: &str) -> Result<Arc<Provider>, Problem> {
    let document = fetch(app, site, oidc::discovery_request(issuer).map(host::without_secret).map_err(failed)?).await?;
    let provider = Provider::parse(issuer, &document).map_err(failed)?;
    let keys = fetch(app, site, provider.keys_request().map(host::without_secret).map_err(failed)?).await?;
    provider.with_keys(&keys).map(Arc::new).map_err(failed)
}

/// Returns the provider's cached configuration. Pass an earlier result as `outdated` if it lacks a signing key. The
/// configuration is then fetched again, once for all sign-ins that used that result.
pub async fn cached(
    app: &App,
    site: &str,
    issuer: &str,
    outdated: Option<&Arc<Provider>>,
) -> Result<Arc<Provider>, Problem> {
    let entry = CACHE.lock().get_or_insert((site.to_owned(), issuer.to_owned()), Arc::default).clone();
    let mut entry = entry.lock().await;
    if let Some((_, result)) = entry.as_ref().filter(|(until, _)| Instant::now() < *until)
        && result.as_ref().ok().zip(outdated).is_none_or(|(known, outdated)| !Arc::ptr_eq(known, outdated))
    {
        return result.clone();
    }
    let result = discover(app, site, issuer).await;
    *entry = Some((Instant::now() + if result.is_ok() { CACHED_FOR } else { FAILURE_CACHED_FOR }, result.clone()));
    result
}
