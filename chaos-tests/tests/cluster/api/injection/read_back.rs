//! Defines where an accepted text is read back, and in which form.

use super::fields::Field;
use super::operations::Target;

/// Returns the path where an accepted text is read back.
pub fn read_back_path(operation: &str, at: &Target) -> Option<String> {
    let path = match operation {
        "actions_set" | "actions_test" => "/v1/bot-actions",
        "agents_add" => "/v1/agents?limit=1000",
        "agents_set_profile" => return Some(format!("/v1/agents/{}/profile", at.agent)),
        "appearance_set" => "/v1/appearance",
        "attributes_set" => "/v1/attributes",
        "blocklist_set" => "/v1/blocklist",
        "bots_evaluate" | "bots_questions" | "bots_set" | "bots_set_mode" | "bots_test" => "/v1/bots",
        "canned_set" => "/v1/canned",
        "channels_set" => "/v1/channel-accounts",
        "connectors_set" | "connectors_test" => "/v1/connectors",
        "conversations_answer"
        | "conversations_close"
        | "conversations_invite"
        | "conversations_send"
        | "conversations_transfer" => {
            return Some(format!("/v1/conversations/{}/events?limit=20", at.session));
        }
        "conversations_set_attributes" => return Some(format!("/v1/conversations/{}", at.session)),
        "customers_add" | "customers_set" => "/v1/customers?limit=200",
        "desk_set_rules" | "seats_set" | "teams_set" => "/v1/desk",
        "identity_keys_set" | "settings_set" => "/v1/settings",
        "keys_create" => "/v1/keys",
        "knowledge_get" | "knowledge_set" => "/v1/knowledge?limit=200",
        "labels_set" => "/v1/labels",
        "automations_set" => "/v1/automations",
        "macros_set" => "/v1/macros",
        "plugins_set" => "/v1/plugins",
        "experiments_set" | "experiments_report" => "/v1/experiments",
        "mail_set" => "/v1/mail",
        "me_set_profile" => "/v1/me/profile",
        "sources_set" => "/v1/knowledge-sources",
        "triggers_set" => "/v1/triggers",
        "views_set" => "/v1/views",
        "wechat_files_set" => "/v1/wechat-files",
        "webhooks_set" | "webhooks_test" => "/v1/webhooks",
        _ => return None,
    };
    Some(path.to_owned())
}

/// Returns a text in the form in which it is stored, as the guide describes it.
pub fn stored_form(field: &Field, text: &str) -> String {
    match field.name().as_str() {
        // The response lists unknown visitors, and truncates their IDs to 64 characters.
        "visitors_erase_many body visitors[]" => text.chars().take(64).collect(),
        "blocklist_set path name" | "macros_set path name" | "triggers_set path name" | "views_set path name" => {
            text.trim().to_owned()
        }
        "automations_set path name" | "experiments_set body variants[].name" => text.trim().to_owned(),
        "connectors_set body model" | "knowledge_get path name" | "knowledge_set path name" => text.trim().to_owned(),
        "sources_set body url" => format!("https://{}", text.trim()),
        name if name.starts_with("customers_") || name.starts_with("channels_set body") => text.trim().to_owned(),
        _ => text.to_owned(),
    }
}
