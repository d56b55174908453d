//! The table of routes that need no agent's token or API key. The listener and the OpenAPI document are both built from
//! it.
//! Invariant: every path of the clients' listener is in this table or the API's, or is for sockets or links in emails.

use super::login::{self, login};
use super::widget::{site_key, suggestions, widget};
use super::{help_center, pictures, visitors};
use crate::gateway::experiments::{Conversion, convert, enroll};
use crate::gateway::public_questions::PublicQuestions;
use crate::{LINK_PATH, LoggedIn, SETUP_PATH, link_emails, set_up, use_link};
use node_services::appearance::widget_view::WidgetView;
use node_services::http::route::{Open, Route};
use proto::client::http::{SiteState, VisitorCreated};
use proto::model::end_to_end::PublishedKey;

/// Returns all open routes, including those for attachments and transcripts.
pub fn open_routes() -> Vec<Route<Open>> {
    let mut table = login_routes();
    table.extend(crate::sign_in::open_routes());
    table.extend(visitor_routes());
    table.extend(node_services::attachments::open_routes());
    table.extend(crate::gateway::emails::open_routes());
    table.extend(node_channels::open_routes());
    table
}

/// The routes by which agents get their tokens.
pub(super) fn login_routes() -> Vec<Route<Open>> {
    vec![
        Route::post(login::PATH, Open::Anyone, "agents login", "Sign in with a username and password", login)
            .answers::<LoggedIn>(200)
            .refuses(&[400, 401, 403, 413, 415, 429, 503]),
        Route::post(LINK_PATH, Open::Anyone, "agents use-link", "Set a password with a link and sign in", use_link)
            .refuses(&[400, 401, 403, 404, 413, 415, 422, 429, 503]),
        Route::post(
            "/v1/agents/password-reset",
            Open::Anyone,
            "agents reset-password",
            "Request a password reset email",
            link_emails::request_reset,
        )
        .accepts()
        .refuses(&[400, 413, 415, 429, 503]),
        Route::get(
            "/v1/sites/{site}/password-reset",
            Open::Anyone,
            "sites password-reset",
            "Check whether agents can reset their passwords by email",
            link_emails::reset_status,
        )
        .refuses(&[503]),
        Route::post(
            SETUP_PATH,
            Open::Anyone,
            "setup use-link",
            "Create the first site and its owner with the setup link",
            set_up,
        )
        .refuses(&[400, 404, 409, 413, 415, 422, 429, 503]),
    ]
}

/// The routes for the pages of a site, which other origins may use, too.
pub(super) fn visitor_routes() -> Vec<Route<Open>> {
    vec![
        Route::post(
            "/v1/sites/{site}/visitors",
            Open::Anyone,
            "visitors create",
            "Create or identify a visitor",
            visitors::create,
        )
        .takes::<visitors::NewVisitor>()
        .answers::<VisitorCreated>(200)
        .refuses(&[400, 401, 403, 404, 413, 415, 429, 503]),
        Route::get(
            "/v1/sites/{site}/widget",
            Open::Anyone,
            "sites widget",
            "Get a site's widget configuration",
            widget,
        )
        .query::<super::widget::WidgetQuery>()
        .answers::<WidgetView>(200)
        .refuses(&[403, 404, 503]),
        Route::get(
            "/v1/sites/{site}",
            Open::Anyone,
            "sites show",
            "Check whether a site is within business hours",
            visitors::site,
        )
        .answers::<SiteState>(200)
        .refuses(&[403, 404, 503]),
        Route::post(
            "/v1/visitors/logout",
            Open::Visitors,
            "visitors logout",
            "Revoke the visitor's token",
            visitors::logout,
        )
        .refuses(&[401, 503]),
        Route::get(
            "/v1/pictures/{agent}/{picture}",
            Open::Anyone,
            "pictures show",
            "Get an agent's picture",
            pictures::picture,
        )
        .sends(&["image/jpeg"])
        .refuses(&[404, 503]),
        Route::get("/v1/sites/{site}/logo/{picture}", Open::Anyone, "sites logo", "Get a site's logo", pictures::logo)
            .sends(&["image/png", "image/jpeg"])
            .refuses(&[404, 503]),
        Route::get(
            "/v1/sites/{site}/suggestions",
            Open::Anyone,
            "sites suggestions",
            "List questions to suggest",
            suggestions,
        )
        .answers::<PublicQuestions>(200)
        .refuses(&[403, 404, 503]),
        Route::post(
            "/v1/visitors/experiments",
            Open::Visitors,
            "visitors enroll",
            "Get the visitor's greeting",
            enroll,
        )
        .refuses(&[401, 403, 429, 503]),
        Route::post("/v1/visitors/conversions", Open::Visitors, "visitors convert", "Report a conversion", convert)
            .takes::<Conversion>()
            .refuses(&[400, 401, 403, 429, 503]),
        site_key_route(),
        articles_route(),
        article_image_route(),
    ]
}

fn articles_route() -> Route<Open> {
    let (path, about) = ("/v1/sites/{site}/articles", "Search the help center's articles");
    Route::get(path, Open::Anyone, "sites articles", about, help_center::search)
        .query::<help_center::ArticlesQuery>()
        .answers::<help_center::ArticleList>(200)
        .refuses(&[400, 403, 404, 429, 503])
}

fn article_image_route() -> Route<Open> {
    let path = "/v1/sites/{site}/article-images/{image}";
    let about = "Get an image of a public article";
    Route::get(path, Open::Anyone, "sites article-image", about, help_center::image)
        .sends(&["image/png", "image/jpeg"])
        .refuses(&[403, 404, 429, 503])
}

fn site_key_route() -> Route<Open> {
    let about = "Get the site key for end-to-end encryption";
    Route::get("/v1/sites/{site}/end-to-end", Open::Anyone, "sites end-to-end", about, site_key)
        .answers::<PublishedKey>(200)
        .refuses(&[403, 404, 503])
}

#[cfg(test)]
mod tests {
    use super::*;
    use node_services::http::openapi::build_document;
    use node_services::http::portable_openapi::portable;
    use node_services::http::route::{assert_routes_documented, assert_unique_schema_names};
    use std::collections::BTreeSet;

    #[test]
    fn docs_list_all_open_routes() {
        assert_routes_documented("reference/routes.md", &open_routes(), |route| {
            format!("{} | {}", route.about, route.access.who())
        });
    }

    #[test]
    fn openapi_includes_open_routes_without_name_conflicts() {
        let table = open_routes();
        assert_unique_schema_names(&table);
        let document = crate::document();
        let alone = portable(&build_document("", "", &table, |_| String::new()));
        for (name, schema) in alone["components"]["schemas"].as_object().unwrap() {
            assert_eq!(&document["components"]["schemas"][name], schema, "{name}: rename the schema with `as`");
        }
        let mut ids: BTreeSet<String> = BTreeSet::new();
        for operation in document["paths"].as_object().unwrap().values().flat_map(|path| path.as_object().unwrap()) {
            let id = operation.1["operationId"].as_str().unwrap();
            assert!(ids.insert(id.to_owned()), "{id} is the ID of two routes");
        }
        assert_eq!(ids.len(), table.len() + crate::table().len());
        assert_eq!(document["paths"]["/v1/agents/login"]["post"]["security"], serde_json::json!([]));
    }

    #[test]
    fn openapi_lists_all_scopes_and_event_kinds() {
        let document = crate::document();
        let scopes: Vec<&str> = node_services::auth::access::SCOPES.iter().map(|(_, name)| *name).collect();
        let kinds =
            [&proto::client::EVENT_KINDS[..], &["merged", node_bots::QUESTION_KIND, "opened", "missed"]].concat();
        let schemas = &document["components"]["schemas"];
        for (list, all) in
            [(&schemas["NewKey"]["properties"]["scopes"], scopes), (&schemas["WebhookChange_kinds"], kinds)]
        {
            assert_eq!(list["items"]["enum"], serde_json::json!(all), "{list}");
            assert_eq!((list["type"].as_str(), list["maxItems"].as_u64()), (Some("array"), Some(all.len() as u64)));
        }
    }

    #[test]
    fn every_path_of_the_listener_is_documented() {
        let sources = [
            include_str!("mod.rs"),
            include_str!("../../../services/src/attachments/mod.rs"),
            include_str!("emails.rs"),
            include_str!("../../../actors/src/transports/http.rs"),
        ];
        // The socket protocol is documented separately, and links in emails are not part of the API.
        let others = ["/v1/ws", "/v1/sse", "/v1/poll", "/v1/unsubscribe/", "/v1/confirm/"];
        let table = open_routes();
        for source in sources {
            for part in source.split("\"/v1/").skip(1) {
                let path = format!("/v1/{}", part.split('"').next().unwrap_or_default());
                let is_known = table.iter().any(|route| route.path == path);
                assert!(is_known || others.iter().any(|other| path.starts_with(other)), "{path}");
            }
        }
    }
}
