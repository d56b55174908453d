//! Serves the browser assets: the loader that sites include, the widget, the console, the admin pages, the demo and
//! the manual. Their URLs are relative, so that they work behind a proxy with a path prefix.
//! Invariant: a page runs only the node's own scripts, and is embedded only where its site allows it.
//! A link can make a page connect only to members of the cluster.

use actix_web::http::header;
use actix_web::web::{self, Bytes, Data, Query, ServiceConfig};
use actix_web::{HttpRequest, HttpResponse};
use cluster::meta::MetaState;
use node_base::http::assets::Asset;
use node_base::http::refusal::refuse;
use node_base::http::scheme::is_https;
use node_services::app::App;
use node_services::appearance::{APP_SCHEMES, matches_etag};
use node_services::http::cors::operators_origins;
use node_services::http::registry::register_public;
use proto::client::ErrorCode;
use proto::ids::SiteId;
use serde::Deserialize;
use std::sync::LazyLock;

/// Scripts and styles come only from this node. Pictures and files can be hosted elsewhere.
const POLICY: &str = "default-src 'none'; script-src 'self'; style-src 'self'; font-src 'self'; \
    img-src 'self' data: blob: https: http:; media-src 'self' blob: https: http:; \
    frame-src 'self'; manifest-src 'self'; form-action 'self'; base-uri 'none'";

/// The policy of the cluster pages. They hold an operator's password, so they connect only to the members' operator
/// listeners.
const CLUSTER_PAGES_POLICY: &str = "default-src 'none'; script-src 'self'; style-src 'self'; font-src 'self'; \
    img-src 'self' data:; form-action 'self'; base-uri 'none'";

/// The console's service worker shows notifications and loads nothing.
const WORKER_POLICY: &str = "default-src 'none'; frame-ancestors 'none'";
const WORKER: &str = "/console/notices.js";

/// Matches all origins in `frame-ancestors`, and all addresses in a page's list of nodes.
const ANY: &str = "*";

/// The cluster pages, which only the operators' listener serves.
const CLUSTER_PAGES_PATH: &str = "/cluster";

/// The admin API reference, on the same listener.
const API_VIEWER: &str = "/docs";

/// Both listeners serve the manual.
const MANUAL: [&str; 2] = ["/manual", "/manual/{file:.*}"];

const PAGES: [&str; 8] = [
    "/widget",
    "/widget/{file:.*}",
    "/console",
    "/console/{file:.*}",
    "/admin",
    "/admin/{file:.*}",
    "/demo",
    "/demo/{file:.*}",
];

/// The `Link` header that lets a browser request the widget's script and styles before it has parsed the page.
static WIDGET_PRELOADS: LazyLock<String> = LazyLock::new(|| {
    let page = Asset::find("/widget/").map(|asset| String::from_utf8_lossy(asset.bytes)).unwrap_or_default();
    let links = page.split('"').filter(|text| text.starts_with("../assets/")).filter_map(|file| {
        match file.rsplit_once('.')?.1 {
            "js" => Some(format!("<{file}>; rel=modulepreload; crossorigin")),
            "css" => Some(format!("<{file}>; rel=preload; as=style; crossorigin")),
            _ => None,
        }
    });
    links.collect::<Vec<_>>().join(", ")
});

/// The query of a page.
#[derive(Debug, Default, Deserialize)]
struct PageQuery {
    /// The name of the widget's site.
    site: Option<String>,
    /// Fallback nodes, as a comma-separated list of addresses or URLs. Anyone can put these in a link.
    nodes: Option<String>,
}

/// Registers the pages on the clients' listener.
pub fn configure(config: &mut ServiceConfig) {
    for path in ["/widget.js", "/assets/{file:.*}"].into_iter().chain(PAGES).chain(MANUAL) {
        register_public(config, web::resource(path).route(web::get().to(page)).default_service(super::only("GET")));
    }
    register_public(config, web::resource("/").route(web::get().to(home)).default_service(super::only("GET")));
}

/// Registers the cluster pages, the API reference and the manual on the operators' listener.
pub fn configure_for_operators(config: &mut ServiceConfig) {
    let paths = [CLUSTER_PAGES_PATH, "/cluster/{file:.*}", API_VIEWER, "/docs/{file:.*}", "/assets/{file:.*}"];
    for path in paths.into_iter().chain(MANUAL) {
        register_public(config, web::resource(path).route(web::get().to(page)).default_service(super::only("GET")));
    }
}

/// Returns the URL of the cluster pages on a node's operator listener, or `None` if this build has no such pages.
pub fn cluster_page(admin: &str) -> Option<String> {
    Asset::find(CLUSTER_PAGES_PATH).map(|_| format!("http://{admin}{CLUSTER_PAGES_PATH}/"))
}

async fn home(app: Data<App>) -> HttpResponse {
    // The redirect is relative, because a proxy may add a path prefix.
    let first = if has_demo(&app) { "demo/" } else { "console/" };
    HttpResponse::Found().insert_header((header::LOCATION, first)).finish()
}

async fn page(
    app: Data<App>,
    request: HttpRequest,
    page_query: Result<Query<PageQuery>, actix_web::Error>,
) -> HttpResponse {
    let Some(asset) = Asset::find(request.path()).filter(|_| !is_demo(&request) || has_demo(&app)) else {
        return refuse(ErrorCode::NotFound, "no such path");
    };
    let is_page = asset.content_type.starts_with("text/html");
    let last = request.path().rsplit('/').next().unwrap_or_default();
    if is_page && !last.is_empty() && !last.contains('.') {
        // A page uses relative URLs, so its own URL must end in a slash, whatever prefix a proxy adds.
        return redirect(&request, &format!("{last}/"));
    }
    let cache = asset.cache_control;
    let accepted = request.headers().get(header::ACCEPT_ENCODING).and_then(|value| value.to_str().ok());
    let (bytes, mut encoding) = asset.encoded(accepted.unwrap_or_default());
    let mut body = Bytes::from_static(bytes);
    let mut response = HttpResponse::Ok();
    response
        .insert_header((header::CACHE_CONTROL, cache))
        .insert_header((header::VARY, "accept-encoding"))
        .insert_header((header::X_CONTENT_TYPE_OPTIONS, "nosniff"))
        .insert_header((header::REFERRER_POLICY, "no-referrer"));
    // A page never gets a 304, because a browser that cached it would also keep its old `frame-ancestors`.
    if !is_page {
        // The ETag is weak, because a file's encodings differ in bytes but not in content.
        let tag = format!("W/{}", asset.etag);
        if matches_etag(request.headers(), header::IF_NONE_MATCH, asset.etag) {
            return HttpResponse::NotModified()
                .insert_header((header::CACHE_CONTROL, cache))
                .insert_header((header::ETAG, tag))
                .finish();
        }
        response.insert_header((header::ETAG, tag));
    }
    if is_page {
        let query = page_query.map(Query::into_inner).unwrap_or_default();
        let ancestors = ancestors(&app, &request, query.site).await;
        let nodes = fallback_nodes(&app, query.nodes.as_deref().unwrap_or_default());
        let policy = if [CLUSTER_PAGES_PATH, API_VIEWER].iter().any(|page| request.path().starts_with(page)) {
            format!("{CLUSTER_PAGES_POLICY}; connect-src 'self' {}", operators_origins(&app).join(" "))
        } else {
            policy(request.path(), &nodes)
        };
        // A host page that is on the site's list of allowed origins may choose any nodes for the widget.
        let is_host_trusted = request.path().starts_with("/widget") && ancestors != ANY;
        let listed = if is_host_trusted { ANY.to_owned() } else { nodes.join(" ") };
        if !listed.is_empty() {
            body = Bytes::from(with_nodes(asset.bytes, &listed));
            encoding = None;
        }
        response.insert_header((header::CONTENT_SECURITY_POLICY, with_ancestors(&policy, &ancestors)));
        if request.path().starts_with("/widget") {
            // A page with an embedder policy loads only frames that have one too.
            response
                .insert_header(("cross-origin-embedder-policy", "require-corp"))
                .insert_header(("cross-origin-resource-policy", "cross-origin"));
            if is_https(&request) {
                response.insert_header((header::LINK, WIDGET_PRELOADS.as_str()));
            }
        }
    } else if request.path() == WORKER {
        response.insert_header((header::CONTENT_SECURITY_POLICY, WORKER_POLICY));
    } else {
        // Pages of any origin may include scripts and other files.
        response
            .insert_header((header::ACCESS_CONTROL_ALLOW_ORIGIN, "*"))
            .insert_header(("cross-origin-resource-policy", "cross-origin"));
    }
    if let Some(encoding) = encoding {
        response.insert_header((header::CONTENT_ENCODING, encoding));
    }
    response.content_type(asset.content_type).body(body)
}

/// The client addresses of the cluster members that appear in `requested`. The others are left out, because they may be
/// private.
fn fallback_nodes(app: &App, requested: &str) -> Vec<String> {
    let find = |state: &MetaState| -> Vec<String> {
        let addresses = state.members().map(|(_, row)| &row.address.client);
        addresses.filter(|address| is_requested(address, requested)).cloned().collect()
    };
    app.cluster.with_meta(find).unwrap_or_default()
}

fn is_requested(address: &str, requested: &str) -> bool {
    // The address is written into a header and into HTML.
    let is_plain = address.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"-._[]:".contains(&byte));
    is_plain && !address.is_empty() && requested.split([',', '/']).any(|part| part == address)
}

/// The policy of a page on the clients' listener, without `frame-ancestors`.
fn policy(path: &str, nodes: &[String]) -> String {
    // The matcher for suggestions and the decoder for voice messages are WebAssembly.
    let policy = if path.starts_with("/widget") || path.starts_with("/console") {
        POLICY.replace("script-src 'self'", "script-src 'self' 'wasm-unsafe-eval'")
    } else {
        POLICY.to_owned()
    };
    if path.starts_with("/widget") {
        // The host page may name any nodes. `web/protocol/host-nodes.ts` prevents visitors of other pages from
        // connecting to them.
        return format!("{policy}; connect-src 'self' https: wss: http: ws:");
    }
    let mut policy = format!("{policy}; connect-src 'self'");
    for node in nodes {
        // A proxy may have added TLS, so the page's scheme is not known here.
        for scheme in [" http://", " ws://", " https://", " wss://"] {
            policy.push_str(scheme);
            policy.push_str(node);
        }
    }
    policy
}

/// Adds `frame-ancestors` to a policy. Its `*` matches only network schemes, so those of apps are listed with it.
fn with_ancestors(policy: &str, ancestors: &str) -> String {
    let apps = if ancestors == ANY { format!(" {}:", APP_SCHEMES.join(": ")) } else { String::new() };
    format!("{policy}; frame-ancestors {ancestors}{apps}")
}

/// Adds the list that `web/protocol/nodes.ts` reads to a page.
fn with_nodes(page: &[u8], listed: &str) -> String {
    let end = format!("<meta name=\"everdesk-nodes\" content=\"{listed}\">\n</head>");
    String::from_utf8_lossy(page).replacen("</head>", &end, 1)
}

/// Redirects to a relative path, and keeps the query.
fn redirect(request: &HttpRequest, path: &str) -> HttpResponse {
    let query = request.uri().query().map(|query| format!("?{query}")).unwrap_or_default();
    HttpResponse::Found().insert_header((header::LOCATION, format!("{path}{query}"))).finish()
}

fn is_demo(request: &HttpRequest) -> bool {
    request.path().starts_with("/demo")
}

/// The demo is a page of the site `demo`, and is served only while that site is open.
fn has_demo(app: &App) -> bool {
    let is_open = |state: &MetaState| state.site_by_name("demo").is_some_and(|(site, _)| !state.is_closed(site));
    // A node that has no cluster state yet has nothing to hide, so it serves the demo.
    app.cluster.with_meta(is_open) != Some(false)
}

/// Which pages may embed this one. The widget allows those that its site lists, or all if it lists none; other pages
/// allow only this node's.
async fn ancestors(app: &Data<App>, request: &HttpRequest, site: Option<String>) -> String {
    const OWN: &str = "'self'";
    if !request.path().starts_with("/widget") {
        return OWN.to_owned();
    }
    let find = |state: &MetaState| -> Option<SiteId> {
        match &site {
            Some(name) => state.site_by_name(name).map(|(site, _)| site),
            // In a cluster with one site, the page need not name it.
            None => state.sites.keys().next().copied().filter(|_| state.sites.len() == 1),
        }
    };
    let Some(found) = app.cluster.with_meta(find).flatten() else { return OWN.to_owned() };
    app.activity.embedding_pages.note(found, request.headers());
    match app.public_sites.appearance(app, found).await {
        Ok(appearance) if appearance.origins.is_empty() => ANY.to_owned(),
        Ok(appearance) => format!("{OWN} {}", appearance.origins.join(" ")),
        // The site's list is unavailable. Requiring a reload is better than showing the page where it is not allowed.
        Err(_) => OWN.to_owned(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_member_is_listed_only_if_the_link_names_it() {
        assert!(is_requested("n2:8080", "n1:8080,n2:8080"));
        assert!(is_requested("[::1]:8080", "http://n1:8080/,http://[::1]:8080/"));
        assert!(!is_requested("n2:8080", "") && !is_requested("n2:80", "n2:8080"));
        assert!(!is_requested("", "") && !is_requested("n2; img-src *", "n2; img-src *"));
    }

    #[test]
    fn staff_pages_connect_only_to_listed_nodes() {
        for path in ["/console/", "/admin/", "/admin/preview/", "/demo/"] {
            assert!(policy(path, &[]).ends_with("; connect-src 'self'"), "{path}");
            let policy = policy(path, &["n2:80".to_owned()]);
            assert!(policy.ends_with("; connect-src 'self' http://n2:80 ws://n2:80 https://n2:80 wss://n2:80"));
            assert_eq!(policy.matches("connect-src").count(), 1, "{path}");
        }
    }

    #[test]
    fn pages_with_fallback_nodes_get_the_list() {
        for path in ["/console/", "/demo/", "/widget/"] {
            let page = with_nodes(&std::fs::read(format!("../../web/dist{path}index.html")).unwrap(), "n2:80 n3:80");
            assert!(page.contains(r#"<meta name="everdesk-nodes" content="n2:80 n3:80">"#), "{path}");
        }
    }
}
