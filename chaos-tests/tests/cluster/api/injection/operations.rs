//! Defines how each text field of the site's API is tested: a sample body that contains it, and whether its format is
//! restricted.
//! Invariant: a text field of the document that is in none of these lists fails the test.

use super::action_bodies::{automation_bodies, conditions, macro_bodies};
use super::fields::{Field, Location};
use serde_json::{Value, json};

/// Operations that are open to visitors or to everyone. `public_routes` tests them.
pub const OPEN: [&str; 37] = [
    "sites_article_image",
    "sites_articles",
    "agents_login",
    "agents_login_challenge",
    "agents_login_code",
    "agents_login_options",
    "agents_login_passkey",
    "agents_login_sso",
    "agents_reset_password",
    "agents_use_link",
    "attachments_file",
    "attachments_html",
    "attachments_image",
    "attachments_thumbnail",
    "attachments_upload",
    "channels_receive",
    "channels_receive_any",
    "channels_verify",
    "channels_verify_any",
    "pictures_show",
    "setup_use_link",
    "sites_end_to_end",
    "sites_logo",
    "sites_password_reset",
    "sites_show",
    "sites_sign_in",
    "sites_sso_callback",
    "sites_start_sso",
    "sites_suggestions",
    "sites_widget",
    "visitors_convert",
    "visitors_enroll",
    "visitors_create",
    "visitors_logout",
    "visitors_mail_transcript",
    "visitors_transcript",
    "visitors_transcript_status",
];

/// Path parameters that are names chosen by users. All others are IDs.
const NAMES: [&str; 3] = ["label", "name", "shortcut"];

/// Query parameters that accept any text.
const QUERIES: [&str; 28] = [
    "customers_list query user",
    "tickets_list query user",
    "knowledge_list query category",
    "knowledge_list query page",
    "knowledge_list query source",
    "conversations_transcript query language",
    "conversations_transcript query zone",
    "conversations_upload query name",
    "inbox_list query label",
    "inbox_list query mailbox",
    "inbox_list query who",
    "knowledge_import query base_url",
    "knowledge_import query bot",
    "knowledge_import query file",
    "knowledge_list query after",
    "knowledge_list query q",
    "knowledge_set query rename_to",
    "search query q",
    "search query label",
    "reports_conversations query label",
    "reports_conversations query mailbox",
    "reports_drilldown query label",
    "reports_drilldown query mailbox",
    "reports_export query label",
    "reports_export query mailbox",
    "reports_summary query label",
    "reports_summary query mailbox",
    "customers_list query q",
];

/// Fields with a restricted format that the document does not state: IDs, keywords, times and email addresses. Every
/// other text is refused.
const CLOSED: [&str; 79] = [
    "customers_add body clear[]",
    "tickets_create body customer.email",
    "tickets_create body mailbox",
    "tickets_list query after",
    "conversations_change_customer body address",
    "conversations_merge body into",
    "conversations_email body attachments[]",
    "conversations_email body bcc[]",
    "conversations_email body cc[]",
    "conversations_email body to[]",
    "macros_email body bcc[]",
    "macros_email body cc[]",
    "macros_email body to[]",
    "mailboxes_open body forward_of",
    "actions_set body body",
    "actions_set body url",
    "actions_test body variables{name}",
    "bots_set body texts[].language",
    "plugins_set body events[]",
    "plugins_set body on_filter_error",
    "agents_add body role",
    "agents_set_email body email",
    "appearance_set body origins[]",
    "appearance_set body privacy_url",
    "appearance_set body topics{value}",
    "blocklist_set body network",
    "channels_set body base_url",
    "channels_set body fields{name}",
    "connectors_set body url",
    "conversations_mail_transcript body to",
    "mailboxes_open body to",
    "whatsapp_open body phone",
    "conversations_fill_template body language",
    "conversations_fill_template body name",
    "conversations_fill_template body variables{name}",
    "conversations_fill_template body variables{value}",
    "conversations_send body attachments[]",
    "conversations_set_attributes body conversation{name}",
    "conversations_set_attributes body visitor{name}",
    "desk_set_rules body hours.zone",
    "events_list query after",
    "inbox_list query after",
    "inbox_list query zone",
    "keys_create body scopes[]",
    "mail_set body base_url",
    "mail_set body forms_to",
    "mail_set body mailbox",
    "mail_test body to",
    "me_set_email body confirmation",
    "me_set_email body email",
    "me_set_email body password",
    // Refused, because the old password in the test is wrong.
    "me_set_password body new",
    "me_set_password body old",
    "me_set_seat body state",
    "reports_bots query zone",
    "reports_conversations query state",
    "reports_conversations query zone",
    "reports_drilldown query after",
    "reports_drilldown query bot",
    "reports_drilldown query variant",
    "reports_drilldown query zone",
    "reports_export query group_by",
    "reports_export query zone",
    "reports_summary query group_by",
    "reports_summary query zone",
    "search query after",
    "search query zone",
    "triggers_set body again",
    "webhooks_set body kinds[]",
    "conversations_send body note.attachments[]",
    "customers_add body attributes{name}",
    "customers_add body email",
    "customers_add body session",
    "customers_list query after",
    "customers_link body parent",
    "customers_timeline query after",
    "customers_merge body into",
    "customers_set body attributes{name}",
    "customers_set body email",
];

/// Fields whose values the API never returns.
const SECRET: [&str; 27] = [
    "knowledge_preview body answer",
    "conversations_change_customer body name",
    "conversations_email body subject",
    "conversations_email body text",
    "actions_set body headers{value}",
    "actions_test body variables{value}",
    "knowledge_change body category",
    "plugins_set body secrets{value}",
    "agents_add body password",
    "agents_mail_link body language",
    "appearance_set body logo",
    "bots_test body text",
    "channels_authorize body code",
    "channels_authorize body code_verifier",
    "channels_authorize body redirect_uri",
    "channels_set body fields{value}",
    "channels_test body bot_token",
    "channels_test body public_url",
    "connectors_set body key",
    "conversations_assist body language",
    "conversations_assist body text",
    "mailboxes_open body subject",
    "conversations_suggest body text",
    "desk_dry_run body facts{name}",
    "desk_dry_run body facts{value}",
    "me_set_push body endpoint",
    "reviews_dismiss body ids[]",
];

/// Fields with an address that the node calls.
pub const ADDRESSES: [&str; 1] = ["webhooks_set body url"];

/// Fields that need a new session for each text, because a session accepts them only once or a few times a day.
const NEW_SESSION_FIELDS: [&str; 7] = [
    "conversations_answer body choices[]",
    "conversations_answer body text",
    "conversations_close body reason",
    "conversations_invite body text",
    "conversations_send body label.label",
    "conversations_transfer body note",
    "conversations_upload query name",
];

/// Which texts a field accepts.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Form {
    /// Each text is stored unchanged, or refused.
    Open,
    /// Every hostile text is refused.
    Closed,
    /// Each text is accepted or refused, and never shown.
    Secret,
    /// The name or id of an agent, a team or a connector. The text must match an existing one.
    Named,
}

/// Returns which texts a field accepts, or `None` if the field is not listed.
pub fn form(field: &Field) -> Option<Form> {
    let name = field.name();
    let has = |list: &[&str]| list.contains(&name.as_str());
    match &field.location {
        _ if name.starts_with("automations_preview body") => Some(Form::Secret),
        // An import reports refused rows with status 200. `customers_add` tests the same fields.
        _ if has(&SECRET) || name.starts_with("customers_import body") => Some(Form::Secret),
        Location::Path(part) | Location::Query(part) | Location::Body(part) if is_named(part) => Some(Form::Named),
        _ if has(&CLOSED) || is_sign_in_body(field) => Some(Form::Closed),
        // The key cannot read conversations, so the response has none of these texts.
        Location::Body(_) if field.operation == "tickets_create" => Some(Form::Secret),
        // The site has no encryption key, so these are always refused.
        Location::Body(part) if part.starts_with("encrypted.") || name.starts_with("end_to_end") => Some(Form::Closed),
        Location::Path(part) if NAMES.contains(&part.as_str()) => Some(Form::Open),
        Location::Path(_) => Some(Form::Closed),
        // An idempotency key may be any printable text that is valid in a header.
        Location::Header(_) => Some(Form::Open),
        Location::Query(_) if has(&QUERIES) => Some(Form::Open),
        Location::Query(_) | Location::Body(_) if field.is_restricted => Some(Form::Closed),
        Location::Query(_) => None,
        Location::Body(_) => Some(Form::Open),
    }
}

/// Returns a body for the operations that change how agents sign in. It is always refused.
fn sign_in_body(operation: &str) -> Option<Value> {
    let words = operation.replace('_', "-").replacen("me-", "me ", 1).replace("in-set", "in set");
    crate::accounts::access::sign_in_body(&words)
}

fn is_sign_in_body(field: &Field) -> bool {
    matches!(field.location, Location::Body(_)) && sign_in_body(&field.operation).is_some()
}

/// Whether a field names an agent, a team, a connector, a host, a secret or a part of a response.
fn is_named(part: &str) -> bool {
    let last = part.rsplit('.').next().unwrap_or_default();
    matches!(last, "agent" | "llm" | "team" | "teams[]" | "mentions[]" | "plugins[]" | "hosts[]")
        || matches!(part, "variants[].bot" | "secrets{name}" | "headers{name}" | "results[].pointer")
}

/// Whether the operation needs a site with bots, an LLM and a channel.
pub fn needs_bots(operation: &str) -> bool {
    let (resource, action) = operation.split_once('_').unwrap_or((operation, ""));
    matches!(
        resource,
        "bots"
            | "channels"
            | "connectors"
            | "knowledge"
            | "mailboxes"
            | "tickets"
            | "reviews"
            | "plugins"
            | "experiments"
            | "sources"
            | "actions"
    ) || matches!(action, "answer" | "assist" | "bots" | "suggest" | "take_over")
}

pub fn needs_new_session(field: &Field) -> bool {
    NEW_SESSION_FIELDS.contains(&field.name().as_str())
}

/// The resources that a request acts on.
#[derive(Debug, Clone, Default)]
pub struct Target {
    pub session: String,
    pub visitor: String,
    pub agent: String,
    /// The name of the resource that the request creates, which only this field uses.
    pub name: String,
    /// A team that only this field uses.
    pub team: String,
    /// The seq of a message that the caller may edit.
    pub seq: u64,
    /// The URL of the test's mock server for an LLM and other external services.
    pub llm_url: String,
}

impl Target {
    pub fn path(&self, path: &str) -> String {
        path.replace("{session}", &self.session)
            .replace("{visitor}", &self.visitor)
            .replace("{agent}", &self.agent)
            .replace("{team}", &self.team)
            .replace("{name}", &self.name)
            .replace("{shortcut}", &self.name)
            .replace("{label}", &self.name)
            .replace("{whose}", "visitor")
            .replace("{number}", "1")
            .replace("{device}", "1")
            .replace("{letter}", "g1-1")
    }
}

/// Returns valid sample bodies for an operation. Together they contain every text field of that operation.
pub fn bodies(operation: &str, at: &Target) -> Vec<Value> {
    match operation {
        "agents_add" => vec![json!({ "name": at.name, "password": super::PASSWORD, "role": "agent" })],
        "agents_mail_link" => vec![json!({ "language": "en" })],
        "agents_set_email" => vec![json!({ "email": "bob@shop.example" })],
        "me_set_email" => vec![json!({ "email": "olga@shop.example", "password": "wrong", "confirmation": "x" })],
        "agents_set_role" => vec![json!({ "role": "agent" })],
        "agents_set_profile" | "me_set_profile" => vec![json!({ "name": "Fern" })],
        "appearance_set" => vec![appearance()],
        "attributes_set" => vec![json!({ "type": "choice", "title": "plan", "options": ["free"] })],
        "blocklist_set" => vec![json!({ "word": "casino" }), json!({ "network": "192.0.2.0/24" })],
        "canned_set" => vec![json!({ "text": "hello", "team": "t9" })],
        "conversations_accept" | "conversations_decline" => vec![json!({ "offer": 1 })],
        "conversations_close" => vec![json!({ "reason": "sold" })],
        "conversations_invite" => vec![json!({ "text": "may I help?" })],
        "conversations_mail_transcript" => vec![json!({ "to": "boss@shop.example" })],
        "conversations_send" => vec![
            json!({ "encrypted": { "key": 1, "wrapped": "AQ==", "data": "AQ==", "mentions": [at.agent] } }),
            json!({ "text": "hello" }),
            json!({ "text": "hello", "attachments": ["0a1b2c3d4e5f60718293a4b5c6d7e8f9"] }),
            json!({ "text": "hello", "choices": ["yes"] }),
            json!({ "note": { "text": "hello", "mentions": [at.agent] } }),
            json!({ "note": { "text": "hello", "attachments": ["0a1b2c3d4e5f60718293a4b5c6d7e8f9"] } }),
            json!({ "label": { "label": "vip" } }),
            json!({ "edit": { "of": at.seq, "text": "hello" } }),
            json!({ "react": { "of": at.seq, "emoji": "👍" } }),
        ],
        "conversations_set_attributes" => {
            vec![json!({ "visitor": { "plan": "pro" } }), json!({ "conversation": { "order": "17" } })]
        }
        "conversations_transfer" => {
            vec![json!({ "note": "hello" }), json!({ "agent": at.agent }), json!({ "team": "t9" })]
        }
        "conversations_read" => vec![json!({ "read": 1 })],
        "filtered_release" => vec![json!({ "always_allow": false })],
        "conversations_merge" => vec![json!({ "into": at.session })],
        "conversations_change_customer" => vec![json!({ "address": "a@a.org", "name": "Ada" })],
        "conversations_resend" => vec![json!({ "seq": 1 })],
        "conversations_take" => vec![json!({ "conversation": 1 })],
        "conversations_typing" => vec![json!({ "on": true })],
        "desk_dry_run" => vec![json!({ "facts": { "page": "/cart" }, "channel": "app", "team": "t9" })],
        "desk_set_rules" => vec![rules()],
        "keys_create" => vec![json!({ "name": at.name, "scopes": ["desk:read"] })],
        "labels_set" => vec![json!({ "color": "#b42318", "about": "money goes back" })],
        "macros_set" => macro_bodies(),
        "mail_set" => vec![
            json!({ "sender": "The shop", "forms_to": "desk@shop.example", "base_url": "https://chat.shop.example",
                "language": "en", "mailbox": "" }),
        ],
        "me_set_password" => vec![json!({ "old": "a wrong password", "new": "correct horse battery" })],
        "me_set_push" => vec![crate::requests::push_subscription("https://push.invalid/1")],
        "me_set_seat" => vec![json!({ "state": "online" })],
        "mail_test" => vec![json!({ "to": "olga@shop.example" })],
        "seats_set" => vec![
            json!({ "capacity": 5, "teams": ["t9"], "skills": ["shoes"], "channels": [{ "channel": "app", "capacity": 2 }] }),
        ],
        "settings_set" => vec![json!({ "identity": "optional" })],
        "wechat_files_set" => vec![json!({ "files": [{ "name": "a1B2c3D4e5.txt", "content": "0123456789abcdef" }] })],
        "teams_set" => vec![json!({ "name": "sales" })],
        "tickets_create" => vec![json!({ "customer": { "email": "mia@home.example", "user": "u1", "name": "Mia" },
            "subject": "Order", "text": "Hello", "files": [{ "name": "a.txt", "content": "SGk=" }], "mailbox": "support" })],
        "triggers_set" => vec![trigger()],
        "views_set" => vec![
            json!({ "filters": { "q": "parcel", "by": "visitor", "state": "open", "agent": "a1", "team": "t9", "label": "vip",
                "channel": "app" } }),
        ],
        "visitors_erase_many" => vec![json!({ "visitors": ["00000000000000000000000000000000"], "scope": "visitor" })],
        // The node accepts the name, and refuses the loopback address when it delivers.
        "webhooks_set" => vec![json!({ "url": at.llm_url.replace("127.0.0.1", "localhost"), "kinds": ["message"] })],
        "webhooks_replay" => vec![json!({ "letter": "g1-1" })],
        _ if operation.starts_with("end_to_end") => Vec::from_iter(crate::data::end_to_end::sample_body(operation)),
        "automations_set" | "automations_preview" => automation_bodies(),
        _ if operation.starts_with("customers_") => customer_bodies(operation, at),
        "sla_set" | "conversations_mark" => vec![ticket_body(operation)],
        _ => sign_in_body(operation).map_or_else(|| bot_bodies(operation, at), |body| vec![body]),
    }
}

fn customer_bodies(operation: &str, at: &Target) -> Vec<Value> {
    let details =
        json!({ "name": "Mia", "email": "mia@home.example", "phone": "123", "attributes": { "plan": "pro" } });
    let new = [details.clone(), json!({ "user": "u1", "clear": ["plan"] }), json!({ "session": at.session })];
    match operation {
        // With a shared address, the session would join another customer, whose details take precedence.
        "customers_set" => {
            let mut own = details;
            own["email"] = json!(format!("{}@home.example", at.name));
            vec![own]
        }
        "customers_add" => new.into(),
        "customers_import" => new.map(|one| json!({ "customers": [one] })).into(),
        "customers_link" => vec![json!({ "parent": at.session })],
        "customers_merge" => vec![json!({ "into": at.session })],
        _ => Vec::new(),
    }
}

/// Returns sample bodies for the remaining operations, such as those for bots and channels.
/// Bots and knowledge entries are disabled, so that they do not affect the tests of other fields.
fn bot_bodies(operation: &str, at: &Target) -> Vec<Value> {
    match operation {
        "bots_set" => {
            vec![json!({ "on": false, "display_name": "Ada", "when": conditions(), "hours": "open", "team": "t9",
                "patterns": [{ "attribute": "serial", "regex": "SN[0-9]+" }], "llm": "main", "instructions": "Be brief.", "plugins": ["main"],
                "menu": ["Hours"], "texts": [{ "language": "en", "name": "greeting", "text": "Hi" }], "phrases": [{ "class": "yes", "text": "aye" }] })]
        }
        "bots_set_mode" => vec![json!({ "llm_decides": false })],
        "bots_test" | "conversations_suggest" => vec![json!({ "text": "hello" })],
        "channels_set" => vec![
            json!({ "platform": "wechat", "on": false, "base_url": at.llm_url, "handoff_text": "One moment", "away_text": "Closed",
                "display_name": "Shop", "welcome_text": "Hello", "menu": [{ "group": "Help", "name": "Contact", "content": "Hi" }],
                "rating_text": "How was it?",
                "fields": { "app_secret": "s3cret" } }),
        ],
        "whatsapp_open" => vec![json!({ "phone": "+15550100199" })],
        "conversations_fill_template" => {
            vec![json!({ "name": "shipped", "language": "en", "variables": { "1": "Mia" } })]
        }
        "mailboxes_open" => vec![
            json!({ "to": "ada@example.org", "subject": "Your order" }),
            json!({ "to": "ada@example.org", "subject": "Your order", "forward_of": "x" }),
        ],
        "macros_email" => vec![json!({ "to": ["a@a.org"], "cc": ["b@a.org"], "bcc": ["c@a.org"] })],
        "conversations_email" => vec![
            json!({ "text": "hello", "subject": "Order", "to": ["a@a.org"], "cc": ["b@a.org"], "bcc": ["c@a.org"] }),
            json!({ "attachments": ["x"] }),
        ],
        "channels_authorize" => vec![json!({ "code": "a", "redirect_uri": at.llm_url, "code_verifier": "b" })],
        "channels_test" => vec![json!({ "public_url": at.llm_url, "bot_token": "1:a" })],
        "connectors_set" => vec![json!({ "format": "openai", "url": at.llm_url, "model": "small", "key": "sk-1",
            "extra": { "reasoning_effort": "low" } })],
        "conversations_answer" => vec![json!({ "question_seq": 1, "text": "hello", "choices": ["yes"], "team": "t9" })],
        "conversations_assist" => vec![
            json!({ "task": "rewrite", "text": "hello", "style": "shorter" }),
            json!({ "task": "translate", "text": "hello", "language": "de" }),
        ],
        "knowledge_preview" => vec![json!({ "answer": "Yes" })],
        "knowledge_change" => vec![json!({ "names": ["absent"], "on": false, "category": "Orders" })],
        "knowledge_set" => vec![
            json!({ "on": false, "questions": ["Open?"], "answer": "Yes", "category": "Orders", "bots": ["custom"],
                "former_names": ["Old"], "actions": [{ "label": "a" }, { "note": "b" }, { "close": "c" }] }),
            json!({ "on": false, "answer": "Yes", "source": { "name": "shop", "page": "faq.md", "title": "FAQ",
                "headings": ["Orders"], "other_titles": ["Help"] } }),
            json!({ "on": false, "questions": ["Open?"], "answer": "Yes", "call": "main", "buttons": [{ "text": "Go", "entry": "B" }],
                "ask": [{ "attribute": "a", "prompt": "A?", "choices": ["x"] }] }),
            json!({ "on": false, "questions": ["Open?"], "answer": "Yes", "ask": [{ "attribute": "a", "prompt": "A?", "pattern": "x" }] }),
            json!({ "on": false, "questions": ["Open?"], "answer": "Yes", "ask": [{ "attribute": "a", "prompt": "A?", "type": "email" }] }),
            json!({ "on": false, "answer": "Yes", "actions": [{ "handoff": { "team": "t9" } }] }),
        ],
        "plugins_set" => vec![
            json!({ "on": false, "events": ["message"], "on_filter_error": "pass", "config": { "url": "x" } }),
            json!({ "on": false, "hosts": ["shop.example"] }),
            json!({ "on": false, "secrets": { "KEY": "x" } }),
        ],
        "plugins_replay" => vec![json!({ "letter": "g1-1" })],
        "experiments_set" => {
            vec![json!({ "on": false, "when": conditions(), "goal": "sale", "variants": [
            { "name": "old", "percent": 100, "bot": "custom", "team": "t9", "greeting": { "en": "Hello" } },
            { "name": "new", "percent": 0 }] })]
        }
        "sources_set" => vec![json!({ "on": false, "url": at.llm_url, "prefixes": ["/help"], "visibility": "bots" })],
        "actions_set" => vec![json!({ "method": "POST", "url": at.llm_url, "body": "[\"{{identity.user}}\"]",
            "results": [{ "name": "a", "pointer": "/a" }], "not_found": "No", "headers": { "X-Key": "k" } })],
        "actions_test" => vec![json!({ "variables": { "identity.user": "u17" } })],
        "reviews_dismiss" => vec![json!({ "ids": ["1"] })],
        _ => Vec::new(),
    }
}

/// Returns a valid file for an operation that takes one.
pub fn file(operation: &str) -> Option<Vec<u8>> {
    match operation {
        "conversations_upload" => Some(b"a text".to_vec()),
        "knowledge_import" => Some(b"Question,Answer,Enabled\nOpen?,Yes,no\n".to_vec()),
        _ => None,
    }
}

/// Returns routing rules that never match and opening hours that are always open, so other tests are unaffected.
fn rules() -> Value {
    let always = ["mon", "tue", "wed", "thu", "fri", "sat", "sun"]
        .map(|day| json!({ "day": day, "from": "00:00", "to": "24:00" }));
    let day = json!({ "date": "2099-01-01", "open": [{ "from": "10:00", "to": "14:00" }] });
    json!({ "routes": [{ "when": conditions(), "team": "t9", "skills": ["shoes"] }],
        "hours": { "zone": "UTC", "week": always, "days": [day] } })
}

fn appearance() -> Value {
    json!({ "name": "Pinemoss", "color": "#0f6b4f", "corner": "left", "greeting": { "en": "Hello" }, "topics": { "en": ["Orders"] },
        "label": { "en": "Help" }, "logo": "ignored", "fields": [{ "name": "topic", "type": "select", "label": { "en": "Topic" },
            "options": [{ "value": "returns", "label": { "en": "Returns" } }] }], "privacy_url": "https://shop.example/privacy", "teams": ["t9"],
        "origins": ["https://shop.example"] })
}

fn trigger() -> Value {
    json!({ "text": "may I help?", "speaks_as": "Ada", "team": "t9", "again": "visit", "enabled": false,
        "when": conditions() })
}

fn ticket_body(operation: &str) -> Value {
    let team = json!({ "team": "t9", "first_response_seconds": 60 });
    match operation {
        "sla_set" => json!({ "teams": [team], "channels": [{ "channel": "email" }] }),
        _ => json!({ "priority": "high" }),
    }
}
