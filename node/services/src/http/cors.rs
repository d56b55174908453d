//! Handles CORS. The origins that a site allows may use the visitor routes, and each node's own pages may use all
//! routes of the other nodes.
//! Invariant: users are identified by a token that the page sends explicitly, never by a cookie, so an allowed origin
//! gains no extra access.
//! Source: the Fetch standard, "CORS protocol".

use crate::app::App;
use crate::attachments::bearer;
use actix_web::body::{BoxBody, MessageBody};
use actix_web::dev::{ServiceRequest, ServiceResponse};
use actix_web::http::Method;
use actix_web::http::header::{self, HeaderMap, HeaderValue};
use actix_web::middleware::Next;
use actix_web::web::{Data, Path};
use actix_web::{FromRequest, HttpRequest, HttpResponse};
use futures_util::future::BoxFuture;
use node_base::http::problem::Problem;
use node_base::util::secrets::{self, Bearer};
use node_sockets::calls::meta::find_site_by_name;
use node_sockets::calls::sessions::read_session;
use node_sockets::connection::OriginCheck;
use proto::ids::{SessionId, SiteId};
use proto::model::reader::Reader;
use std::sync::Arc;

/// Methods of the routes for visitors.
const METHODS: &str = "GET, POST";
/// Methods of the APIs for agents and operators.
const ALL_METHODS: &str = "GET, POST, PUT, DELETE";
/// Request headers that pages may send, besides those that CORS always allows.
const REQUEST_HEADERS: &str = "authorization, content-type, everdesk-code, idempotency-key, if-match, if-none-match";
/// Response headers that pages may read, besides those that CORS always allows.
const RESPONSE_HEADERS: &str = "date, etag, retry-after";
/// How long browsers may cache a preflight response, in seconds.
const PREFLIGHT_S: &str = "600";

/// Middleware for the visitor routes. It answers preflights, and sets which origin may read the response.
/// # Errors
/// Any error from the route.
pub async fn allow<B: MessageBody + 'static>(
    app: Data<App>,
    request: ServiceRequest,
    next: Next<B>,
) -> Result<ServiceResponse<BoxBody>, actix_web::Error> {
    let allowed = match other_origin(&request) {
        // The chat's own page fails over to the other nodes, whichever origins the site allows.
        Some(origin) if is_member(&app, &origin) || is_allowed(&app, &request, &origin).await => Some(origin),
        _ => None,
    };
    respond(request, next, METHODS, allowed).await
}

/// Middleware for the agent routes. It allows the other nodes' origins, because the console fails over when its own
/// node dies.
/// # Errors
/// Any error from the route.
pub async fn allow_members<B: MessageBody + 'static>(
    app: Data<App>,
    request: ServiceRequest,
    next: Next<B>,
) -> Result<ServiceResponse<BoxBody>, actix_web::Error> {
    let allowed = other_origin(&request).filter(|origin| is_member(&app, origin));
    respond(request, next, ALL_METHODS, allowed).await
}

/// Middleware for the operator routes. The cluster page fails over to the other nodes in the same way.
/// # Errors
/// Any error from the route.
pub async fn allow_operators_pages<B: MessageBody + 'static>(
    app: Data<App>,
    request: ServiceRequest,
    next: Next<B>,
) -> Result<ServiceResponse<BoxBody>, actix_web::Error> {
    let is_known =
        |origin: &HeaderValue| operators_origins(&app).iter().any(|known| known.as_bytes() == origin.as_bytes());
    let allowed = other_origin(&request).filter(is_known);
    respond(request, next, ALL_METHODS, allowed).await
}

/// A page of another origin that has opened a socket.
pub struct ForeignPage {
    app: Data<App>,
    origin: String,
}

impl ForeignPage {
    /// Returns `None` for the cluster's own pages, and for clients that are not browsers.
    pub fn of(app: &Data<App>, request: &HttpRequest) -> Option<Arc<dyn OriginCheck>> {
        let origin = request.headers().get(header::ORIGIN).filter(|origin| !is_member(app, origin))?;
        let origin = String::from_utf8_lossy(origin.as_bytes()).into_owned();
        let is_own = has_host_of(&origin, request.headers());
        (!is_own).then(|| Arc::new(ForeignPage { app: app.clone(), origin }) as _)
    }
}

impl OriginCheck for ForeignPage {
    fn is_allowed(&self, site: SiteId) -> BoxFuture<'_, Option<bool>> {
        Box::pin(
            async move { Some(self.app.public_sites.appearance(&self.app, site).await.ok()?.allows(&self.origin)) },
        )
    }
}

/// Whether `origin` serves a site's pages: it is a node's address, or that of one of the site's `public_urls`. The
/// client controls the request's headers, so they are consulted only if the site has no public URL.
pub fn is_own_page(app: &App, origin: &str, public_urls: &[String], headers: &HeaderMap) -> bool {
    let has_origin = |url: &String| url::Url::parse(url).is_ok_and(|url| url.origin().ascii_serialization() == origin);
    let is_public =
        if public_urls.is_empty() { was_sent_to(origin, headers) } else { public_urls.iter().any(has_origin) };
    is_public || HeaderValue::from_str(origin).is_ok_and(|origin| is_member(app, &origin))
}

fn was_sent_to(origin: &str, headers: &HeaderMap) -> bool {
    let has = |name: &str, value: &str| headers.get(name).is_some_and(|found| found == value);
    // If a proxy replaces `Host`, only the browser knows that the page called its own origin.
    has_host_of(origin, headers) || has("origin", origin) && has("sec-fetch-site", "same-origin")
}

fn has_host_of(origin: &str, headers: &HeaderMap) -> bool {
    let Some(host) = web_host(origin) else { return false };
    // Proxies may drop the port from `Host`, or pass the public name in a separate header.
    let names = [host, host.rsplit_once(':').map_or(host, |(name, _)| name)];
    let mut own = ["host", "x-forwarded-host"].into_iter().filter_map(|name| headers.get(name));
    own.any(|own| names.iter().any(|name| own == name))
}

/// The origin of the requesting page, unless this listener served it.
fn other_origin(request: &ServiceRequest) -> Option<HeaderValue> {
    request.headers().get(header::ORIGIN).filter(|origin| !is_own(origin, request.headers())).cloned()
}

/// Whether the page came from a node of this cluster, at the address that clients use.
fn is_member(app: &App, origin: &HeaderValue) -> bool {
    let host = origin.to_str().ok().and_then(web_host);
    let is_known = |host| app.cluster.with_meta(|state| state.members().any(|(_, row)| row.address.client == host));
    host.and_then(is_known).unwrap_or(false)
}

/// The origins of the cluster page on all nodes.
pub fn operators_origins(app: &App) -> Vec<String> {
    let origins = app
        .cluster
        .with_meta(|state| state.members().map(|(_, row)| format!("http://{}", row.address.admin)).collect::<Vec<_>>());
    origins.unwrap_or_default()
}

/// Answers a preflight or calls the route, and adds the CORS headers. `allowed` is the origin that may read the
/// response.
async fn respond<B: MessageBody + 'static>(
    request: ServiceRequest,
    next: Next<B>,
    methods: &'static str,
    allowed: Option<HeaderValue>,
) -> Result<ServiceResponse<BoxBody>, actix_web::Error> {
    let has_preflight_header = request.headers().contains_key(header::ACCESS_CONTROL_REQUEST_METHOD);
    let mut response =
        if request.method() == Method::OPTIONS && has_preflight_header && other_origin(&request).is_some() {
            let mut response = request.into_response(HttpResponse::NoContent().finish());
            let headers = response.headers_mut();
            headers.insert(header::ACCESS_CONTROL_ALLOW_METHODS, HeaderValue::from_static(methods));
            headers.insert(header::ACCESS_CONTROL_ALLOW_HEADERS, HeaderValue::from_static(REQUEST_HEADERS));
            headers.insert(header::ACCESS_CONTROL_MAX_AGE, HeaderValue::from_static(PREFLIGHT_S));
            response
        } else {
            next.call(request).await?.map_into_boxed_body()
        };
    let headers = response.headers_mut();
    headers.append(header::VARY, HeaderValue::from_static("origin"));
    if let Some(origin) = allowed {
        headers.insert(header::ACCESS_CONTROL_ALLOW_ORIGIN, origin);
        headers.insert(header::ACCESS_CONTROL_EXPOSE_HEADERS, HeaderValue::from_static(RESPONSE_HEADERS));
    }
    Ok(response)
}

/// Lets every page read a response that has no private content, or pass a preflight.
pub(super) fn allow_any_origin(headers: &mut HeaderMap) {
    for (name, value) in [
        (header::ACCESS_CONTROL_ALLOW_ORIGIN, "*"),
        (header::ACCESS_CONTROL_ALLOW_METHODS, ALL_METHODS),
        (header::ACCESS_CONTROL_ALLOW_HEADERS, REQUEST_HEADERS),
        (header::ACCESS_CONTROL_EXPOSE_HEADERS, RESPONSE_HEADERS),
    ] {
        headers.insert(name, HeaderValue::from_static(value));
    }
}

/// Whether the page came from this listener, in which case CORS does not apply.
fn is_own(origin: &HeaderValue, headers: &HeaderMap) -> bool {
    let host = headers.get(header::HOST).and_then(|host| host.to_str().ok());
    origin.to_str().ok().and_then(web_host) == host && host.is_some()
}

/// The host and port of a web page's origin. An app's origin has none, because no node served its page, even if the
/// names are equal.
fn web_host(origin: &str) -> Option<&str> {
    origin.strip_prefix("https://").or_else(|| origin.strip_prefix("http://"))
}

async fn is_allowed(app: &Data<App>, request: &ServiceRequest, origin: &HeaderValue) -> bool {
    let Ok(origin) = origin.to_str() else { return false };
    let appearance = match site_of(app, request).await {
        Ok(Some(site)) => app.public_sites.appearance(app, site).await,
        // A preflight has no token, so the site is not known yet. The request itself will have one.
        Ok(None) => return true,
        Err(problem) => Err(problem),
    };
    // If the site's settings cannot be read now, the page is refused and retries.
    appearance.is_ok_and(|appearance| appearance.allows(origin))
}

/// The site that a request is about: named by its path, or by the visitor's session or token.
#[expect(clippy::disallowed_methods, reason = "it reads only the session's site, before the request is authenticated")]
async fn site_of(app: &Data<App>, request: &ServiceRequest) -> Result<Option<SiteId>, Problem> {
    if request.match_info().get("site").is_some() {
        // Decoded in the same way as by the route itself.
        let Ok(name) = Path::<String>::extract(request.request()).await else { return Ok(None) };
        return Ok(find_site_by_name(app, name.into_inner()).await.ok());
    }
    let named = request.match_info().get("session").and_then(|session| session.parse::<SessionId>().ok());
    let resolve_token = || match secrets::parse_token(bearer(request.headers())?)? {
        (Bearer::Visitor { session, .. }, _) => Some(session),
        _ => None,
    };
    let Some(session) = named.or_else(resolve_token) else { return Ok(None) };
    match read_session(app, Reader::system(None), session).await {
        Ok(view) => Ok(Some(view.site)),
        Err(problem) if problem.status == 404 => Ok(None),
        Err(problem) => Err(problem),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_same_listener_counts_as_own_origin() {
        let mut headers = HeaderMap::new();
        headers.insert(header::HOST, HeaderValue::from_static("chat.example:8080"));
        let is_own = |origin| is_own(&HeaderValue::from_static(origin), &headers);
        assert!(is_own("http://chat.example:8080") && is_own("https://chat.example:8080"));
        assert!(!is_own("http://chat.example") && !is_own("null") && !is_own("https://shop.example"));
        assert!(!is_own("capacitor://chat.example:8080") && !has_host_of("ionic://chat.example:8080", &headers));
    }

    #[test]
    fn the_requested_origin_is_known_behind_a_proxy() {
        let is_requested = |origin: &str, sent: &[(&'static str, &'static str)]| {
            let mut headers = HeaderMap::new();
            for &(name, value) in sent {
                headers.insert(header::HeaderName::from_static(name), HeaderValue::from_static(value));
            }
            was_sent_to(origin, &headers)
        };
        assert!(is_requested("http://localhost:8080", &[("host", "localhost:8080")]));
        let (origin, upstream) = ("https://chat.example:8443", ("host", "10.0.0.1:8080"));
        for sent in [
            vec![("host", "chat.example")],
            vec![upstream, ("x-forwarded-host", "chat.example:8443")],
            vec![upstream, ("origin", origin), ("sec-fetch-site", "same-origin")],
        ] {
            assert!(is_requested(origin, &sent) && !is_requested("https://shop.chat.example", &sent), "{sent:?}");
        }
        assert!(!is_requested(origin, &[upstream, ("origin", origin), ("sec-fetch-site", "same-site")]));
    }
}
