//! Serves a site's help center: its pages, their images, its sitemap and the widget's article search.
//! Invariant: every route calls `open` first, and serves only what `KnowledgeBase::help_center` has.

use crate::cached_base;
use crate::members::password_links::base_url;
use actix_web::http::{StatusCode, header};
use actix_web::web::{self, Data, Path, Query, ServiceConfig};
use actix_web::{HttpRequest, HttpResponse};
use base64ct::{Base64, Encoding};
use bots::KnowledgeBase;
use bots::help_center::{Article, Pages, SCRIPT, View, images_url, style_sheet};
use knowledge::article::{to_chat, to_html};
use node_base::http::problem::Problem;
use node_base::http::scheme;
use node_base::rate_limit_rules::Limit;
use node_base::util::client_address;
use node_bots::{Bots, article_images};
use node_channels::mailer::site_email_settings;
use node_helpdesk::bots::articles::image_response;
use node_services::app::App;
use node_services::appearance::{Appearance, etag_of, matches_etag};
use node_services::http::registry::register_public;
use node_sockets::calls::meta::find_site_by_name;
use proto::client::ErrorCode;
use proto::ids::SiteId;
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use sha2::{Digest, Sha256};
use std::sync::Arc;
use utoipa::{IntoParams, ToSchema};

const QUERY_CHARS_MAX: usize = 256;
/// How many requests a sitemap counts as, because it lists every article.
const SITEMAP_COST: u32 = 10;
/// The pages share their origin with the console, so they run only the widget's script and their own.
const POLICY: &str = "default-src 'none'; img-src 'self' data:; frame-src 'self'; connect-src 'self'; \
    form-action 'self'; base-uri 'none'; frame-ancestors 'self'";

#[derive(Debug, Deserialize, IntoParams)]
pub struct ArticlesQuery {
    /// The words to search for. If omitted, the first articles by title are returned.
    #[param(max_length = 256, nullable = false)]
    q: Option<String>,
}

#[derive(Debug, Serialize, ToSchema)]
pub struct ArticleList {
    /// Up to 10 articles, best first.
    articles: Vec<ArticleView>,
}

#[derive(Debug, Serialize, ToSchema)]
struct ArticleView {
    title: String,
    /// In Markdown.
    answer: String,
    /// The answer as HTML, only if it has headings, tables or images. An image's URL is a path on the node.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    html: Option<String>,
    /// The answer in the Markdown of chat messages, only together with `html`.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    text: Option<String>,
}

/// Unknown parameters are accepted, because campaigns add their own to links.
#[derive(Debug, Deserialize)]
struct PageQuery {
    q: Option<String>,
    category: Option<String>,
    page: Option<usize>,
}

#[derive(Debug, Deserialize)]
struct PagePath {
    site: String,
    title: Option<String>,
}

/// A site whose help center is on.
struct Site {
    id: SiteId,
    name: String,
    appearance: Arc<Appearance>,
    base: Arc<KnowledgeBase>,
}

pub fn configure(config: &mut ServiceConfig) {
    for (path, route) in [
        ("/help/{site}", web::get().to(page)),
        ("/help/{site}/", web::get().to(page)),
        ("/help/{site}/articles/{title}", web::get().to(page)),
        ("/help/{site}/sitemap.xml", web::get().to(sitemap)),
    ] {
        register_public(config, web::resource(path).route(route).default_service(super::only("GET")));
    }
}

/// `GET /v1/sites/{site}/articles`
pub async fn search(
    app: Data<App>,
    bots: Data<Bots>,
    request: HttpRequest,
    site: Path<String>,
) -> Result<HttpResponse, Problem> {
    let ArticlesQuery { q } = query_of(&request)?;
    let text = search_text(q)?;
    let site = open(&app, &bots, &request, site.into_inner(), 1).await?;
    let found = site.base.help_center.search(&text).into_iter();
    let images_url = images_url("/", &site.name);
    let view = |article: &Article| {
        let html = to_html(&article.answer, &images_url);
        let text = html.is_some().then(|| to_chat(&article.answer).into_owned());
        ArticleView { title: article.title.clone(), answer: article.answer.clone(), html, text }
    };
    let articles = found.map(view).collect();
    let json = serde_json::to_string(&ArticleList { articles }).expect("articles are plain data");
    Ok(respond(&request, StatusCode::OK, "application/json", json))
}

/// `GET /v1/sites/{site}/article-images/{image}`
pub async fn image(
    app: Data<App>,
    bots: Data<Bots>,
    request: HttpRequest,
    path: Path<(String, String)>,
) -> Result<HttpResponse, Problem> {
    let (site, id) = path.into_inner();
    let site = open(&app, &bots, &request, site, 1).await?;
    if !site.base.help_center.has_image(&id) {
        return Err(article_images::unknown());
    }
    // Caches must revalidate, so that an image disappears with its article.
    let tag = format!("\"{id}\"");
    let is_cached = matches_etag(request.headers(), header::IF_NONE_MATCH, &tag);
    let mut response = if is_cached { HttpResponse::NotModified() } else { HttpResponse::Ok() };
    response.insert_header((header::ETAG, tag)).insert_header((header::CACHE_CONTROL, "no-cache"));
    if is_cached {
        return Ok(response.finish());
    }
    Ok(image_response(&mut response, bots.cached_image(&app, site.id, &id).await?))
}

async fn page(
    app: Data<App>,
    bots: Data<Bots>,
    request: HttpRequest,
    path: Path<PagePath>,
) -> Result<HttpResponse, Problem> {
    let (PagePath { site, title }, PageQuery { q, category, page }) = (path.into_inner(), query_of(&request)?);
    let (text, page) = (search_text(q)?, page.unwrap_or(1));
    let site = open(&app, &bots, &request, site, 1).await?;
    let view = match (title.as_deref(), category.as_deref()) {
        (Some(title), _) => View::Article(title),
        _ if !text.trim().is_empty() => View::Search(&text),
        (None, Some(name)) => View::Category { name, page },
        (None, None) => View::Home { page },
    };
    let root = "../".repeat(request.path().matches('/').count().saturating_sub(1));
    let style = style_sheet(site.appearance.color.as_deref());
    let pages = site.pages(&request, &root, &style);
    if let Some(url) = pages.redirect(view) {
        // The title can be used again, so browsers must not remember the redirect.
        let mut response = HttpResponse::MovedPermanently();
        return Ok(response
            .insert_header((header::LOCATION, url))
            .insert_header((header::CACHE_CONTROL, "no-cache"))
            .finish());
    }
    let (status, html) = match pages.render(view) {
        Ok(html) => (StatusCode::OK, html),
        Err(html) => (StatusCode::NOT_FOUND, html),
    };
    let hash = |text: &str| Base64::encode_string(&Sha256::digest(text.as_bytes()));
    let policy =
        format!("{POLICY}; script-src 'self' 'sha256-{}'; style-src 'self' 'sha256-{}'", hash(SCRIPT), hash(&style));
    let mut response = respond(&request, status, "text/html; charset=utf-8", html);
    let policy = header::HeaderValue::from_str(&policy).expect("the policy is ASCII text");
    response.headers_mut().insert(header::CONTENT_SECURITY_POLICY, policy);
    response.headers_mut().insert(header::VARY, header::HeaderValue::from_static("accept-language"));
    Ok(response)
}

async fn sitemap(
    app: Data<App>,
    bots: Data<Bots>,
    request: HttpRequest,
    site: Path<String>,
) -> Result<HttpResponse, Problem> {
    let site = open(&app, &bots, &request, site.into_inner(), SITEMAP_COST).await?;
    // An owner's sign-in may have filled in a local address.
    let configured = Some(site_email_settings(&app, site.id)?.1.base_url).filter(|url| base_url::is_public(url));
    let origin = configured.or_else(|| scheme::origin().map(str::to_owned)).unwrap_or_else(|| {
        let connection = request.connection_info();
        format!("{}://{}", if scheme::is_https(&request) { "https" } else { connection.scheme() }, connection.host())
    });
    let root = format!("{}/", origin.trim_end_matches('/'));
    let xml = site.pages(&request, &root, "").sitemap();
    Ok(respond(&request, StatusCode::OK, "application/xml; charset=utf-8", xml))
}

/// Finds the site, checks that its help center is on, and counts `cost` requests.
async fn open(
    app: &Data<App>,
    bots: &Data<Bots>,
    request: &HttpRequest,
    name: String,
    cost: u32,
) -> Result<Site, Problem> {
    let id = find_site_by_name(app, name.clone()).await.map_err(|error| match error.code {
        ErrorCode::NotFound => Problem::not_found(error.message),
        ErrorCode::Forbidden => Problem::new(StatusCode::FORBIDDEN, error.message),
        _ => Problem::unavailable(error.message),
    })?;
    let appearance = app.public_sites.appearance(app, id).await?;
    if !appearance.has_help_center() {
        return Err(Problem::not_found("the help center is turned off for this site"));
    }
    if let Some(network) = client_address::of(request, &app.trusted_proxies).and_then(client_address::public_network) {
        app.hub.rate_limits.take(Limit::AddressArticles, network.into(), cost)?;
    }
    app.hub.rate_limits.take(Limit::SiteArticles, id.into(), cost)?;
    Ok(Site { id, name, appearance, base: cached_base(app, bots, id).await? })
}

impl Site {
    fn pages<'a>(&'a self, request: &HttpRequest, root: &'a str, style: &'a str) -> Pages<'a> {
        let languages = request.headers().get(header::ACCEPT_LANGUAGE);
        Pages {
            center: &self.base.help_center,
            site: &self.name,
            name: self.appearance.name.as_deref().unwrap_or(&self.name),
            logo: self.appearance.logo.as_deref(),
            style,
            hide_branding: self.appearance.hide_branding,
            root,
            prefers_chinese: languages.is_some_and(|languages| languages.as_bytes().starts_with(b"zh")),
        }
    }
}

fn query_of<T: DeserializeOwned>(request: &HttpRequest) -> Result<T, Problem> {
    let query = Query::<T>::from_query(request.query_string()).map(Query::into_inner);
    query.map_err(|_| Problem::bad_request("the query has an invalid or repeated parameter"))
}

fn search_text(q: Option<String>) -> Result<String, Problem> {
    let text = q.unwrap_or_default();
    if text.chars().count() > QUERY_CHARS_MAX {
        return Err(Problem::bad_request("q must be at most 256 characters"));
    }
    Ok(text)
}

/// Caches must revalidate, so that an article disappears as soon as it is private.
fn respond(request: &HttpRequest, status: StatusCode, content_type: &'static str, body: String) -> HttpResponse {
    let tag = etag_of(body.as_bytes());
    let is_cached = status == StatusCode::OK && matches_etag(request.headers(), header::IF_NONE_MATCH, &tag);
    let mut response = HttpResponse::build(if is_cached { StatusCode::NOT_MODIFIED } else { status });
    response
        .insert_header((header::ETAG, tag))
        .insert_header((header::CACHE_CONTROL, "no-cache"))
        .insert_header((header::X_CONTENT_TYPE_OPTIONS, "nosniff"));
    if is_cached { response.finish() } else { response.content_type(content_type).body(body) }
}
