//! Serves what browsers load: the loader that other people's pages include, the widget's own page, the agents' console, a site's administration, the
//! demo. Addresses in them are relative, so that everything works below a sub-path of a proxy.
//! Invariant: a page runs only the node's own scripts, and is embedded only where its site allows it.

use super::cors::operators_origins;
use super::refuse;
use crate::api::has_tag;
use crate::app::App;
use crate::http::clients_server::is_https;
use crate::http::registry::register_public;
use actix_web::http::header;
use actix_web::web::{self, Data, Query, ServiceConfig};
use actix_web::{HttpRequest, HttpResponse};
use cluster::meta::MetaState;
use proto::client::ErrorCode;
use proto::ids::SiteId;
use serde::Deserialize;
use std::sync::LazyLock;

/// Scripts and styles come from this node only. Conversations may continue at other nodes, and pictures and files may lie elsewhere.
const POLICY: &str = "default-src 'none'; script-src 'self'; style-src 'self'; font-src 'self'; \
    img-src 'self' data: blob: https: http:; media-src 'self' blob: https: http:; \
    connect-src 'self' https: wss: http: ws:; frame-src 'self'; manifest-src 'self'; form-action 'self'; base-uri 'none'";

/// The same for the pages about the cluster. They ask only the members' operators' listeners, because they hold an operator's password.
const OPERATORS_POLICY: &str = "default-src 'none'; script-src 'self'; style-src 'self'; font-src 'self'; \
    img-src 'self' data:; form-action 'self'; base-uri 'none'";

/// The console's service worker shows notices and loads nothing.
const WORKER_POLICY: &str = "default-src 'none'; frame-ancestors 'none'";
const WORKER: &str = "/console/notices.js";

/// The pages about the cluster, which only the operators' listener serves.
const OPERATORS_PAGES: &str = "/cluster";

/// The reference of the admin API, on the same listener.
const API_VIEWER: &str = "/docs";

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
    let page = ::web::asset("/widget/").map(|asset| String::from_utf8_lossy(asset.bytes)).unwrap_or_default();
    let links = page.split('"').filter(|text| text.starts_with("../assets/")).filter_map(|file| {
        match file.rsplit_once('.')?.1 {
            "js" => Some(format!("<{file}>; rel=modulepreload; crossorigin")),
            "css" => Some(format!("<{file}>; rel=preload; as=style; crossorigin")),
            _ => None,
        }
    });
    links.collect::<Vec<_>>().join(", ")
});

/// The query of the widget's page: the site's name.
#[derive(Debug, Deserialize)]
struct WidgetQuery {
    site: Option<String>,
}

/// Registers the pages on the clients' listener.
pub fn configure(config: &mut ServiceConfig) {
    for (path, console) in [("/demo/agent", "../console/"), ("/demo/agent/", "../../console/")] {
        register_public(
            config,
            web::resource(path).get(move |request: HttpRequest| async move { redirect(&request, console) }),
        );
    }
    for path in ["/widget.js", "/assets/{file:.*}"].into_iter().chain(PAGES) {
        register_public(config, web::resource(path).route(web::get().to(page)).default_service(super::only("GET")));
    }
    register_public(config, web::resource("/").route(web::get().to(home)).default_service(super::only("GET")));
}

/// Registers the pages about the cluster on the operators' listener.
pub fn configure_for_operators(config: &mut ServiceConfig) {
    for path in [OPERATORS_PAGES, "/cluster/{file:.*}", API_VIEWER, "/docs/{file:.*}", "/assets/{file:.*}"] {
        register_public(config, web::resource(path).route(web::get().to(page)).default_service(super::only("GET")));
    }
}

/// The address of the pages about the cluster at a node's operators' listener; `None` when this build has no such pages.
pub fn cluster_page(admin: &str) -> Option<String> {
    ::web::asset(OPERATORS_PAGES).map(|_| format!("http://{admin}{OPERATORS_PAGES}/"))
}

async fn home(app: Data<App>) -> HttpResponse {
    // Relative, because a proxy may serve this below a path of its own.
    let first = if has_demo(&app) { "demo/" } else { "console/" };
    HttpResponse::Found().insert_header((header::LOCATION, first)).finish()
}

async fn page(app: Data<App>, request: HttpRequest, of: Result<Query<WidgetQuery>, actix_web::Error>) -> HttpResponse {
    let Some(asset) = ::web::asset(request.path()).filter(|_| !is_demo(&request) || has_demo(&app)) else {
        return refuse(ErrorCode::NotFound, "no such path");
    };
    let is_page = asset.content_type.starts_with("text/html");
    let last = request.path().rsplit('/').next().unwrap_or_default();
    if is_page && !last.is_empty() && !last.contains('.') {
        // A page refers to files beside it. So its own address must end in a slash, whatever path a proxy puts before it.
        return redirect(&request, &format!("{last}/"));
    }
    let cache = asset.cache_control;
    let accepted = request.headers().get(header::ACCEPT_ENCODING).and_then(|value| value.to_str().ok());
    let (bytes, encoding) = asset.encoded(accepted.unwrap_or_default());
    let mut response = HttpResponse::Ok();
    response
        .insert_header((header::CACHE_CONTROL, cache))
        .insert_header((header::VARY, "accept-encoding"))
        .insert_header((header::X_CONTENT_TYPE_OPTIONS, "nosniff"))
        .insert_header((header::REFERRER_POLICY, "no-referrer"));
    // A page is always sent whole: a browser that kept it would also keep its old `frame-ancestors`.
    if !is_page {
        // A weak tag: the encodings of a file differ in bytes, not in content.
        let tag = format!("W/{}", asset.etag);
        if has_tag(request.headers(), header::IF_NONE_MATCH, asset.etag) {
            return HttpResponse::NotModified()
                .insert_header((header::CACHE_CONTROL, cache))
                .insert_header((header::ETAG, tag))
                .finish();
        }
        response.insert_header((header::ETAG, tag));
    }
    if is_page {
        let site = of.ok().and_then(|query| query.into_inner().site);
        let ancestors = ancestors(&app, &request, site).await;
        let policy = if [OPERATORS_PAGES, API_VIEWER].iter().any(|page| request.path().starts_with(page)) {
            format!("{OPERATORS_POLICY}; connect-src 'self' {}", operators_origins(&app).join(" "))
        } else if request.path().starts_with("/widget") {
            // The matcher for suggestions is WebAssembly.
            POLICY.replace("script-src 'self'", "script-src 'self' 'wasm-unsafe-eval'")
        } else {
            POLICY.to_owned()
        };
        response.insert_header((header::CONTENT_SECURITY_POLICY, format!("{policy}; frame-ancestors {ancestors}")));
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
    response.content_type(asset.content_type).body(bytes)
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
    // A node that has not heard from its cluster yet has nothing to hide.
    app.cluster.with_meta(is_open) != Some(false)
}

/// Which pages may embed this one. The widget allows those that its site lists, or all if it lists none; other pages allow only this node's.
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
    app.hub.embedding_pages.note(found, request.headers());
    match app.hub.public_sites.appearance(app, found).await {
        Ok(appearance) if appearance.origins.is_empty() => "*".to_owned(),
        Ok(appearance) => format!("{OWN} {}", appearance.origins.join(" ")),
        // The site's list cannot be read now. Loading the page again is better than showing it where it is not allowed.
        Err(_) => OWN.to_owned(),
    }
}
