//! Defines, validates and reads a site's appearance: name, color, logo, bubble, greeting, form, and the origins that
//! may embed the widget. The routes are in `node/api`.
//! Invariant: a stored appearance has been validated, so pages and headers can use it as is.

mod form_fields;
pub mod last_known;
pub(crate) mod public_sites;
pub mod widget_view;

use crate::app::App;
use crate::resources;
use actix_web::HttpRequest;
use actix_web::http::StatusCode;
use actix_web::http::header::{self, HeaderMap};
use cluster::node::{ClusterNode, UPGRADE_PENDING_TEXT};
use form_fields::Field;
use node_base::http::problem::Problem;
use proto::ids::{SiteId, TeamId};
use proto::log::command::Target;
use proto::model::resources::ItemKind;
use proto::peer::{ShardCall, ShardReply};
use proto::version::Feature;
use serde::{Deserialize, Serialize};
use sha2::{Digest, Sha256};
use std::collections::BTreeMap;
use url::Url;
use utoipa::ToSchema;

/// The name under which the appearance is stored.
pub const ITEM: &str = "site";
/// The logo's URL is stored separately, so that an upload and an edit cannot overwrite each other.
pub const LOGO_ITEM: &str = "logo";
/// The schemes under which hybrid apps serve their own pages by default.
pub const APP_SCHEMES: [&str; 2] = ["capacitor", "ionic"];
/// The maximum length of the name, in bytes.
const NAME_BYTES_MAX: usize = 128;
/// The maximum number of languages per text.
const LANGUAGES_MAX: usize = 40;
/// The maximum length of a language tag, in bytes (RFC 5646, section 4.4.1).
const LANGUAGE_BYTES_MAX: usize = 35;
/// The maximum length of a greeting or topic, in bytes.
const TEXT_BYTES_MAX: usize = 500;
/// The maximum number of topics per language.
const TOPICS_MAX: usize = 8;
/// The maximum length of the bubble's label, in bytes.
const LABEL_BYTES_MAX: usize = 100;
const OFFSET_PIXELS_MAX: u32 = 500;
/// The maximum length of a URL, in bytes.
const URL_BYTES_MAX: usize = 1_024;
/// The maximum number of origins, and of teams, that a site can list.
const LISTED_MAX: usize = 64;

/// The corner of the page where the widget's button appears.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(rename_all = "lowercase")]
pub enum Corner {
    Left,
    Right,
}

/// The appearance of the site's widget. Fields that are not set use the widget's defaults.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct Appearance {
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(max_length = 128, example = "Pinemoss")]
    pub name: Option<String>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(pattern = "^#[0-9a-fA-F]{6}$", example = "#0f6b4f")]
    pub color: Option<String>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub corner: Option<Corner>,
    /// The distance between the bubble and the side of the window, in CSS pixels.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(maximum = 500)]
    pub offset_x: Option<u32>,
    /// The distance between the bubble and the bottom of the window, in CSS pixels.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(maximum = 500)]
    pub offset_y: Option<u32>,
    /// The bubble's label by language. If empty, the bubble shows only an icon.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub label: BTreeMap<String, String>,
    /// Set to true to hide the "Everdesk" line in the widget.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub hide_branding: bool,
    /// Set to true to hide the agents' pictures in the widget until one of them joins the conversation.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub hide_agents: bool,
    /// Set to true to suggest questions while a visitor types. This makes the questions of the knowledge base public.
    /// With a help center, only its articles are suggested.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub suggestions: bool,
    /// Set to true to show agents what a visitor is typing before it is sent.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub typing_preview: bool,
    /// Set to true to publish the public knowledge base entries at `/help/{site}` and in the widget.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub help_center: Option<bool>,
    /// The public URL of the logo. It is ignored in requests: use `PUT /v1/appearance/logo`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub logo: Option<String>,
    /// The greeting by language, e.g. `en` or `zh-CN`.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub greeting: BTreeMap<String, String>,
    /// Suggested topics for starting a conversation, by language.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub topics: BTreeMap<String, Vec<String>>,
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schema(max_items = 8)]
    pub fields: Vec<Field>,
    /// The URL of the site's privacy policy.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(max_length = 1024, example = "https://pinemoss.example/privacy")]
    pub privacy_url: Option<String>,
    /// The teams that visitors can choose from. If empty, they get no choice, and a page can name any team.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schema(value_type = Vec<String>, max_items = 64)]
    pub teams: Vec<TeamId>,
    /// The origins allowed to embed the widget and call the visitor API, e.g. `https://shop.example`,
    /// `https://*.shop.example` or an app's `capacitor://localhost`. If empty, all origins are allowed.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schema(max_items = 64, example = json!(["https://shop.example"]))]
    pub origins: Vec<String>,
}

impl Appearance {
    /// Validates every field, and normalizes origins to the form that browsers send.
    /// # Errors
    /// A field is invalid. The message names it.
    pub fn checked(mut self) -> Result<Appearance, Problem> {
        let invalid = |field: &str, why: &str| Problem::refused(format!("{field}: {why}"));
        if self.name.as_ref().is_some_and(|name| !is_line(name, NAME_BYTES_MAX)) {
            return Err(invalid("name", "must be 1 to 128 bytes, with no control characters"));
        }
        if self.color.as_ref().is_some_and(|color| !is_color(color)) {
            return Err(invalid("color", "must be # followed by six hexadecimal digits, e.g. #0f6b4f"));
        }
        let mut languages = self.greeting.keys().map(|tag| ("greeting", tag)).collect::<Vec<_>>();
        languages.extend(self.topics.keys().map(|tag| ("topics", tag)));
        if let Some((field, tag)) = languages.into_iter().find(|(_, tag)| !is_language(tag)) {
            return Err(invalid(field, &format!("{tag:?} is not a valid language tag: use a tag like en or zh-CN")));
        }
        if self.greeting.len() > LANGUAGES_MAX || self.greeting.values().any(|text| !is_text(text, TEXT_BYTES_MAX)) {
            return Err(invalid("greeting", "must have at most 40 languages, each with a text of 1 to 500 bytes"));
        }
        let is_list =
            |list: &Vec<String>| list.len() <= TOPICS_MAX && list.iter().all(|text| is_text(text, TEXT_BYTES_MAX));
        if self.topics.len() > LANGUAGES_MAX || !self.topics.values().all(is_list) {
            return Err(invalid("topics", "must have at most 40 languages, each with up to 8 texts of 1 to 500 bytes"));
        }
        if !is_line_by_language(&self.label, LABEL_BYTES_MAX) {
            return Err(invalid("label", "must have at most 40 language tags, each with one line of 1 to 100 bytes"));
        }
        for (field, offset) in [("offset_x", self.offset_x), ("offset_y", self.offset_y)] {
            if offset.is_some_and(|pixels| pixels > OFFSET_PIXELS_MAX) {
                return Err(invalid(field, "must be 0 to 500"));
            }
        }
        form_fields::check(&self.fields).map_err(|reason| invalid("fields", &reason))?;
        if self.privacy_url.as_ref().is_some_and(|url| !is_page(url)) {
            return Err(invalid("privacy_url", "must be a URL that starts with https:// or http://"));
        }
        if self.teams.len() > LISTED_MAX {
            return Err(invalid("teams", "must have at most 64 entries"));
        }
        if self.origins.len() > LISTED_MAX {
            return Err(invalid("origins", "must have at most 64 entries"));
        }
        for origin in &mut self.origins {
            match origin_of(origin) {
                Some(normalized) => *origin = normalized,
                None => {
                    return Err(invalid(
                        "origins",
                        &format!(
                            "{origin:?} is not a valid origin: use one like https://shop.example or capacitor://localhost"
                        ),
                    ));
                }
            }
        }
        Ok(self)
    }

    /// Whether pages of that origin may embed the widget and call the API for visitors.
    pub fn allows(&self, origin: &str) -> bool {
        self.origins.is_empty() || self.origins.iter().any(|allowed| covers(allowed, origin))
    }

    pub fn has_help_center(&self) -> bool {
        self.help_center == Some(true)
    }

    /// The stored form. A disabled help center is an absent field.
    /// # Errors
    /// The cluster's format `version` has no typing preview.
    pub fn for_version(self, version: u16) -> Result<Appearance, Problem> {
        let help_center = self.help_center.filter(|is_on| *is_on);
        if self.typing_preview && !Feature::TypingPreview.is_in(version) {
            return Err(Problem::refused(format!("typing_preview: {UPGRADE_PENDING_TEXT}")));
        }
        Ok(Appearance { help_center, ..self })
    }

    /// The `ETag` of this appearance. It does not depend on the logo.
    pub fn tag(&self) -> String {
        etag_of(&serde_json::to_vec(&Appearance { logo: None, ..self.clone() }).unwrap_or_default())
    }
}

/// The `ETag` of a body.
pub fn etag_of(body: &[u8]) -> String {
    format!("\"{}\"", hex::encode(&Sha256::digest(body)[..8]))
}

/// Whether the tags of a header such as `If-Match` or `If-None-Match` include this one.
pub fn matches_etag(headers: &HeaderMap, name: header::HeaderName, tag: &str) -> bool {
    let values = headers.get_all(name).filter_map(|value| value.to_str().ok());
    let mut tags = values.flat_map(|value| value.split(',')).map(str::trim);
    // A compressing proxy makes a tag weak, but it still identifies the same content.
    tags.any(|known| known == "*" || known.trim_start_matches("W/") == tag)
}

/// # Errors
/// 412: the request's `If-Match` does not match the current tag of `what`.
pub fn check_unchanged(request: &HttpRequest, tag: &str, what: &str) -> Result<(), Problem> {
    if !request.headers().contains_key(header::IF_MATCH) || matches_etag(request.headers(), header::IF_MATCH, tag) {
        return Ok(());
    }
    let detail = format!("someone else has changed {what}: reload, then make your change again");
    Err(Problem::new(StatusCode::PRECONDITION_FAILED, detail))
}

fn is_text(text: &str, bytes_max: usize) -> bool {
    !text.trim().is_empty() && text.len() <= bytes_max && !text.chars().any(|c| c.is_control() && c != '\n')
}

fn is_line(text: &str, bytes_max: usize) -> bool {
    is_text(text, bytes_max) && !text.contains('\n')
}

fn is_line_by_language(texts: &BTreeMap<String, String>, bytes_max: usize) -> bool {
    texts.len() <= LANGUAGES_MAX && texts.iter().all(|(tag, text)| is_language(tag) && is_line(text, bytes_max))
}

fn is_color(color: &str) -> bool {
    let digits = color.strip_prefix('#').unwrap_or_default();
    digits.len() == 6 && digits.bytes().all(|byte| byte.is_ascii_hexdigit())
}

fn is_language(tag: &str) -> bool {
    tag.len() <= LANGUAGE_BYTES_MAX
        && tag.split('-').all(|part| (1..=8).contains(&part.len()) && part.bytes().all(|b| b.is_ascii_alphanumeric()))
        && tag.split('-').next().is_some_and(|language| language.len() >= 2)
}

fn is_page(url: &str) -> bool {
    is_line(url, URL_BYTES_MAX) && Url::parse(url).is_ok_and(|url| matches!(url.scheme(), "https" | "http"))
}

/// Normalizes an origin to the form that browsers send. A leading `*` label matches any subdomain.
fn origin_of(text: &str) -> Option<String> {
    let (scheme, rest) = text.trim().split_once("://")?;
    let (any, host) = rest.strip_prefix("*.").map_or(("", rest), |host| ("*.", host));
    let url = Url::parse(&format!("{scheme}://{host}")).ok()?;
    let has_path = !matches!(url.path(), "" | "/");
    let has_more = has_path || url.query().is_some() || url.fragment().is_some() || !url.username().is_empty();
    // Spaces and semicolons are separators in the header that will contain this origin.
    let is_plain = |host: &str| host.bytes().all(|b| b.is_ascii_alphanumeric() || b"-._[]:".contains(&b));
    let host = url.host_str().filter(|host| is_plain(host))?.to_ascii_lowercase();
    let scheme = url.scheme();
    if has_more || !(matches!(scheme, "https" | "http") || is_app_origin(scheme, &host)) {
        return None;
    }
    let port = url.port().map(|port| format!(":{port}")).unwrap_or_default();
    Some(format!("{scheme}://{any}{host}{port}"))
}

/// Whether an app's web view can have this origin. An app can choose its own scheme, which is accepted only with
/// `localhost`, so that a mistyped `https` is still refused.
fn is_app_origin(scheme: &str, host: &str) -> bool {
    let is_reserved = matches!(scheme, "about" | "blob" | "data" | "file" | "ftp" | "javascript" | "ws" | "wss");
    APP_SCHEMES.contains(&scheme) || host == "localhost" && !is_reserved
}

fn covers(allowed: &str, origin: &str) -> bool {
    let Some((scheme, host)) = allowed.split_once("://*") else { return allowed.eq_ignore_ascii_case(origin) };
    let origin = origin.to_ascii_lowercase();
    origin.split_once("://").is_some_and(|(origin_scheme, origin_host)| {
        origin_scheme == scheme && origin_host.len() > host.len() && origin_host.ends_with(host)
    })
}

/// The stored appearance of a site, or an empty one if the site has none.
/// # Errors
/// The shard of the site's desk has no leader.
pub async fn of_site(app: &App, site: SiteId) -> Result<Appearance, Problem> {
    resources::all(app, site, ItemKind::Appearance).await.map(from_items)
}

fn from_items(items: Vec<(String, Appearance)>) -> Appearance {
    let mut all = BTreeMap::from_iter(items);
    let logo = all.remove(LOGO_ITEM).and_then(|item| item.logo);
    Appearance { logo, ..all.remove(ITEM).unwrap_or_default() }
}

/// The appearance without its logo, for callers on the cluster's runtime.
pub async fn stored(node: &ClusterNode, site: SiteId) -> Option<Appearance> {
    let kind = ItemKind::Appearance;
    let shard = node.router.shard_of(Target::Desk(site));
    let ShardReply::Resources(items) = node.router.call(shard, ShardCall::Resources { site, kind }).await else {
        return None;
    };
    serde_json::from_str::<Appearance>(&items.iter().find(|item| item.name == ITEM)?.text).ok()
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::{Value, json};

    fn checked(body: Value) -> Result<Appearance, String> {
        let appearance: Appearance = serde_json::from_value(body).map_err(|error| error.to_string())?;
        appearance.checked().map_err(|problem| problem.detail)
    }

    #[test]
    fn validation_error_names_the_invalid_field() {
        let long = "x".repeat(2_000);
        for (field, wrong) in [
            ("name", json!("")),
            ("name", json!(long)),
            ("color", json!("green")),
            ("color", json!("#12345")),
            ("greeting", json!({ "en": "" })),
            ("greeting", json!({ "e n": "Hello" })),
            ("topics", json!({ "en": ["1", "2", "3", "4", "5", "6", "7", "8", "9"] })),
            ("topics", json!({ "": ["x"] })),
            ("fields", json!([{ "name": "" }])),
            ("fields", json!([{ "name": "email" }, { "name": "email" }])),
            ("fields", json!([{ "name": "a", "label": { "en": "two\nlines" } }])),
            ("fields", json!([{ "name": "a", "type": "select" }])),
            ("fields", json!([{ "name": "a", "type": "select", "options": [{ "value": "x" }, { "value": "x" }] }])),
            ("fields", json!([{ "name": "a", "type": "phone", "options": [{ "value": "x" }] }])),
            ("label", json!({ "en": long })),
            ("label", json!({ "e n": "Help" })),
            ("offset_y", json!(501)),
            ("privacy_url", json!("javascript:alert(1)")),
            ("origins", json!(["shop.example"])),
            ("origins", json!(["https://shop.example/page"])),
            ("origins", json!(["https://shop.example; script-src *"])),
            ("origins", json!(["https://*"])),
            ("origins", json!(["htps://shop.example"])),
            ("origins", json!(["file://localhost"])),
            ("origins", json!(["javascript://localhost"])),
            ("origins", json!(["capacitor://"])),
            ("origins", json!(["capacitor://localhost/page"])),
            ("origins", json!(["capacitor://localhost;script-src"])),
        ] {
            let detail = checked(json!({ field: wrong })).expect_err(field);
            assert!(detail.starts_with(&format!("{field}: ")), "{field}: {detail}");
        }
        assert!(checked(json!({ "colour": "#000000" })).is_err_and(|detail| detail.contains("colour")));
    }

    #[test]
    fn unset_settings_and_a_disabled_help_center_are_not_stored() {
        let plain = json!({ "name": "Moss", "fields": [{ "name": "email", "required": true }] });
        assert_eq!(json!(checked(plain.clone()).unwrap()), plain);
        let with = |is_on| Appearance { help_center: Some(is_on), ..Appearance::default() };
        let stored = |is_on| json!(with(is_on).for_version(proto::version::VERSION_MAX).unwrap());
        assert_eq!([stored(true), stored(false)], [json!({ "help_center": true }), json!({})]);
    }

    #[test]
    fn origins_are_normalized_and_match_only_their_own_pages() {
        let listed = json!(["HTTPS://Shop.example/", "https://*.pinemoss.example", "http://localhost:3000"]);
        let appearance = checked(json!({ "origins": listed })).unwrap();
        assert_eq!(appearance.origins[0], "https://shop.example");
        for (origin, is_allowed) in [
            ("https://shop.example", true),
            ("http://shop.example", false),
            ("https://evilshop.example", false),
            ("https://eu.pinemoss.example", true),
            ("https://pinemoss.example", false),
            ("https://evilpinemoss.example", false),
            ("http://localhost:3000", true),
            ("http://localhost:3001", false),
            ("null", false),
        ] {
            assert_eq!(appearance.allows(origin), is_allowed, "{origin}");
        }
        assert!(Appearance::default().allows("null"));
    }

    #[test]
    fn app_origins_are_normalized_and_match_only_their_scheme() {
        let listed = json!(["Capacitor://LocalHost/", "ionic://shop.example", "moss://localhost:8100"]);
        let appearance = checked(json!({ "origins": listed })).unwrap();
        assert_eq!(appearance.origins, ["capacitor://localhost", "ionic://shop.example", "moss://localhost:8100"]);
        assert!(appearance.origins.iter().all(|origin| appearance.allows(origin)));
        for other in ["ionic://localhost", "https://localhost", "https://shop.example", "moss://localhost", "null"] {
            assert!(!appearance.allows(other), "{other}");
        }
    }

    #[test]
    fn etag_matches_in_lists_and_in_weak_form() {
        let mut headers = HeaderMap::new();
        headers.insert(header::IF_NONE_MATCH, header::HeaderValue::from_static("\"a\", W/\"b\""));
        let has = |tag| matches_etag(&headers, header::IF_NONE_MATCH, tag);
        assert!(has("\"a\"") && has("\"b\"") && !has("\"c\""));
    }
}
