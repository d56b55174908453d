//! The setup of a channel account: display names, the WeChat menu, and the problems that a connection test reports.

use super::channel_accounts::{ChannelTest, find};
use actix_web::web::{Data, Json, Path};
use channels::menu::{self, MenuItem};
use channels::{Finding, Settings};
use node_base::http::problem::Problem;
use node_channels::accounts;
use node_helpdesk::bots::NamePath;
use node_helpdesk::tenant::Tenant;
use node_services::app::App;
use node_services::auth::access::{Access, Scope};
use node_services::extensions::NodeHost;
use node_services::http::extractors::Answer;
use node_services::http::route::Route;
use proto::log::command::AgentRole;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use utoipa::ToSchema;

const DISPLAY_NAME_CHARS_MAX: usize = 64;
const WELCOME_BYTES_MAX: usize = 1_024;

pub(crate) fn routes() -> Vec<Route<Access>> {
    let read = Access::new(AgentRole::Viewer, Scope::ReadConversations);
    let write = Access::new(AgentRole::Admin, Scope::WriteChannels);
    vec![
        Route::get(
            "/v1/channel-names",
            read,
            "channels names",
            "List the display names of channel accounts",
            display_names,
        ),
        Route::post(
            "/v1/channel-accounts/{name}/menu",
            write,
            "channels publish-menu",
            "Publish a WeChat account's saved menu",
            publish_menu,
        )
        .audited(),
    ]
}

#[derive(Debug, Clone, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct ChannelMenuItem {
    /// The button that opens the item's submenu. If it is empty, the item is a button itself.
    #[serde(default)]
    #[schema(max_length = 16)]
    group: String,
    /// At most 16 bytes for a button, and 60 in a submenu.
    #[schema(max_length = 60)]
    name: String,
    /// Whether a click opens `content` as a URL. Otherwise, the user gets it as a reply.
    #[serde(default)]
    is_link: bool,
    #[schema(max_length = 1024)]
    content: String,
}

impl ChannelMenuItem {
    pub(super) fn of(MenuItem { group, name, is_link, content }: MenuItem) -> ChannelMenuItem {
        ChannelMenuItem { group, name, is_link, content }
    }

    pub(super) fn stored(self) -> MenuItem {
        let [group, name, content] = [self.group, self.name, self.content].map(|text| text.trim().to_owned());
        MenuItem { group, name, is_link: self.is_link, content }
    }
}

/// A permission or a setting that an account lacks.
#[derive(Debug, Serialize, ToSchema)]
pub struct ChannelFinding {
    /// Such as `wechat_send`. Later releases may add codes.
    code: String,
    /// What to do, in English.
    detail: String,
    /// Whether it fails the test.
    is_required: bool,
}

impl ChannelFinding {
    pub(super) fn of(Finding { code, detail, is_required }: Finding) -> ChannelFinding {
        ChannelFinding { code: code.to_owned(), detail, is_required }
    }
}

#[derive(Debug, Serialize, ToSchema)]
pub struct ChannelDisplayNames {
    /// By the account's name. Accounts without a display name are omitted.
    names: BTreeMap<String, String>,
}

async fn display_names(app: Data<App>, Tenant(site): Tenant) -> Answer<ChannelDisplayNames> {
    let named = accounts::of_site(&app, site).into_iter().filter(|one| !one.settings.display_name.is_empty());
    let names = named.map(|one| (one.name.clone(), one.settings.display_name.clone())).collect();
    Ok(Json(ChannelDisplayNames { names }))
}

async fn publish_menu(app: Data<App>, Tenant(site): Tenant, path: Path<NamePath>) -> Answer<ChannelTest> {
    let account = find(&app, site, &path.name).await.ok_or_else(|| Problem::not_found("no such channel"))?;
    let host = NodeHost(app.clone());
    let published = Box::pin(account.client(&host).publish_menu()).await;
    Ok(Json(ChannelTest::new(published.err().map(|failure| failure.to_string()))))
}

pub(super) fn validate(settings: &Settings) -> Result<(), Problem> {
    let Settings { platform, display_name, welcome_text, menu: items, .. } = settings;
    let problem = if display_name.chars().count() > DISPLAY_NAME_CHARS_MAX || display_name.contains(char::is_control) {
        format!("display_name must be one line of at most {DISPLAY_NAME_CHARS_MAX} characters")
    } else if welcome_text.len() > WELCOME_BYTES_MAX {
        format!("welcome_text must be at most {WELCOME_BYTES_MAX} bytes")
    } else if !welcome_text.is_empty() && !matches!(platform.as_str(), "wechat" | "wecom") {
        "welcome_text works only on WeChat and WeCom".to_owned()
    } else if !items.is_empty() && platform != "wechat" {
        "menu works only on WeChat".to_owned()
    } else {
        return menu::validate(items).map_err(Problem::refused);
    };
    Err(Problem::refused(problem))
}
