//! The routes for the attributes of visitors and conversations: which exist, their types, and their values.
//! Invariant: a value matches the type that its attribute had when the value was set.

use crate::conversations::writes::{SessionWriter, WriteKind};
use crate::customers;
use crate::tenant::Tenant;
use actix_web::web::{Data, Json, Path, ReqData};
use actix_web::{HttpRequest, HttpResponse};
use chat::text;
use node_base::http::problem::Problem;
use node_services::app::App;
use node_services::auth::access::{Access, Caller, Scope};
use node_services::http::extractors::Answer;
use node_services::http::patch::Patch;
use node_services::http::redaction::{conversation_for, is_placeholder};
use node_services::http::route::Route;
use node_services::resources;
use node_sockets::calls::sessions::{Conversation, SessionPath};
use node_sockets::reads::customers::DETAILS;
use proto::client::limits::ATTRIBUTE_BYTES_MAX;
use proto::ids::SiteId;
use proto::log::command::AgentRole;
use proto::model::action::{Act, Whose};
use proto::model::identity::IDENTITY_NAMES;
use proto::model::resources::ItemKind;
use serde::{Deserialize, Serialize};
use serde_json::Value;
use std::collections::BTreeMap;
use utoipa::ToSchema;

/// Maximum number of options of a choice attribute.
const OPTIONS_MAX: usize = 64;
/// Maximum title length, in bytes.
const TITLE_BYTES_MAX: usize = 128;
/// Maximum number of attributes in one request.
const SET_MAX: usize = 16;

pub fn routes() -> Vec<Route<Access>> {
    let write = Access::new(AgentRole::Agent, Scope::WriteConversations);
    vec![
        Route::put(
            "/v1/conversations/{session}/attributes",
            write,
            "conversations set-attributes",
            "Set visitor or conversation attributes",
            set_values,
        )
        .unaudited(),
        Route::get(
            "/v1/attributes",
            Access::new(AgentRole::Viewer, Scope::ReadDesk),
            "attributes list",
            "List attribute definitions",
            list,
        ),
        Route::put(
            "/v1/attributes/{whose}/{name}",
            Access::new(AgentRole::Admin, Scope::WriteDesk),
            "attributes set",
            "Create or update an attribute definition",
            set,
        )
        .audited(),
        Route::delete(
            "/v1/attributes/{whose}/{name}",
            Access::new(AgentRole::Admin, Scope::WriteDesk),
            "attributes remove",
            "Remove an attribute",
            remove,
        )
        .audited(),
    ]
}

/// Type of an attribute's value.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(rename_all = "lowercase")]
pub enum Kind {
    Text,
    Number,
    Boolean,
    /// A date in the format `YYYY-MM-DD`.
    Date,
    /// One of the attribute's `options`.
    Choice,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct AttributeBody {
    #[serde(rename = "type")]
    pub kind: Kind,
    /// The display name of the attribute.
    #[serde(default)]
    #[schema(max_length = 128)]
    pub title: String,
    /// The values to choose from, if the type is `choice`.
    #[serde(default)]
    #[schema(max_items = 64)]
    pub options: Vec<String>,
}

#[derive(Debug, Serialize, ToSchema)]
pub struct AttributeView {
    #[schema(value_type = String, example = "visitor")]
    pub whose: Whose,
    #[schema(example = "plan")]
    pub name: String,
    #[serde(flatten)]
    pub attribute: AttributeBody,
}

#[derive(Debug, Serialize, ToSchema)]
pub struct Attributes {
    pub attributes: Vec<AttributeView>,
}

/// The path parameter that identifies an attribute.
#[derive(Debug, Deserialize)]
pub struct AttributePath {
    whose: String,
    name: String,
}

impl AttributePath {
    fn checked(&self) -> Result<(Whose, String), Problem> {
        let whose = match self.whose.as_str() {
            "visitor" => Whose::Visitor,
            "conversation" => Whose::Conversation,
            _ => return Err(Problem::not_found("an attribute must belong to `visitor` or `conversation`")),
        };
        let name = resources::checked_name(&self.name)?;
        if whose == Whose::Visitor && IDENTITY_NAMES.contains(&name) {
            return Err(Problem::refused("user, name and email are reserved for identity verification"));
        }
        Ok((whose, name.to_owned()))
    }
}

fn item_name(whose: Whose, name: &str) -> String {
    match whose {
        Whose::Visitor => format!("visitor/{name}"),
        Whose::Conversation => format!("conversation/{name}"),
    }
}

fn is_text(text: &str) -> bool {
    !text.trim().is_empty() && text.len() <= ATTRIBUTE_BYTES_MAX && !text.chars().any(char::is_control)
}

impl AttributeBody {
    fn validation_error(&self) -> Option<&'static str> {
        match (self.kind, self.options.len()) {
            _ if self.title.len() > TITLE_BYTES_MAX => Some("title must be at most 128 bytes"),
            (Kind::Choice, 0) => Some("an attribute of type choice requires options"),
            (Kind::Choice, 1..=OPTIONS_MAX) if self.options.iter().all(|option| is_text(option)) => None,
            (Kind::Choice, _) => Some("options must have 1 to 64 entries of 1 to 256 bytes each"),
            (_, 0) => None,
            _ => Some("options are allowed only for the type choice"),
        }
    }

    /// Converts a value to its stored text. Equal values have equal texts.
    fn text_of(&self, value: &Value) -> Result<String, &'static str> {
        match (self.kind, value) {
            (Kind::Text, Value::String(text)) if is_text(text) => Ok(text.clone()),
            (Kind::Text, _) => Err("a string of 1 to 256 bytes with no control characters"),
            (Kind::Number, Value::Number(number)) => Ok(number.to_string()),
            (Kind::Number, _) => Err("a number"),
            (Kind::Boolean, Value::Bool(flag)) => Ok(flag.to_string()),
            (Kind::Boolean, _) => Err("true or false"),
            (Kind::Date, Value::String(text)) if is_date(text) => Ok(text.clone()),
            (Kind::Date, _) => Err("a date in the format YYYY-MM-DD"),
            (Kind::Choice, Value::String(text)) if self.options.contains(text) => Ok(text.clone()),
            (Kind::Choice, _) => Err("one of the attribute's options"),
        }
    }
}

/// A site's attribute definitions.
pub(super) struct Definitions(BTreeMap<String, AttributeBody>);

impl Definitions {
    pub(super) async fn of(app: &App, site: SiteId) -> Result<Definitions, Problem> {
        Ok(Definitions(resources::all(app, site, ItemKind::Attribute).await?.into_iter().collect()))
    }

    fn find(&self, whose: Whose, name: &str) -> Option<(&str, &AttributeBody)> {
        let key_name = item_name(whose, name);
        let (key, attribute) = self.0.get_key_value(text::find_name(self.0.keys().map(String::as_str), &key_name)?)?;
        Some((key.split_once('/')?.1, attribute))
    }

    /// Returns the attribute's defined name and the value's stored text. A null value has no text.
    /// A further address or number, such as `email_2`, needs no definition, because imports store it without one.
    pub(super) fn checked(&self, whose: Whose, name: &str, value: &Value) -> Result<(String, Option<String>), Problem> {
        let refused = |name, reason: &str| Problem::refused(format!("{}: {reason}", item_name(whose, name)));
        let plain = AttributeBody { kind: Kind::Text, title: String::new(), options: Vec::new() };
        let is_further = whose == Whose::Visitor && chat::further_identifier(name).is_some();
        let found = self.find(whose, name).or(is_further.then_some((name, &plain)));
        let (name, attribute) = found.ok_or_else(|| refused(name, "no such attribute"))?;
        let text = (!value.is_null()).then(|| attribute.text_of(value)).transpose();
        Ok((name.to_owned(), text.map_err(|expected| refused(name, &format!("must be {expected}")))?))
    }

    /// Converts the text of a spreadsheet cell to the type of the visitor attribute, if it fits.
    pub(super) fn typed(&self, name: &str, value: Value) -> Value {
        let (Some((_, attribute)), Value::String(cell)) = (self.find(Whose::Visitor, name), &value) else {
            return value;
        };
        let typed = match attribute.kind {
            Kind::Number => cell.trim().parse().ok().map(Value::Number),
            Kind::Boolean => cell.trim().to_lowercase().parse().ok().map(Value::Bool),
            Kind::Choice => text::find_name(attribute.options.iter().map(String::as_str), cell.trim()).map(Value::from),
            Kind::Text | Kind::Date => None,
        };
        typed.unwrap_or(value)
    }
}

fn is_date(text: &str) -> bool {
    text.len() == 10 && text.parse::<jiff::civil::Date>().is_ok_and(|date| date.to_string() == text)
}

async fn list(app: Data<App>, Tenant(site): Tenant) -> Answer<Attributes> {
    let all: Vec<(String, AttributeBody)> = resources::all(&app, site, ItemKind::Attribute).await?;
    let view = |(name, attribute): (String, AttributeBody)| {
        let (whose, name) = name.split_once('/')?;
        let whose = if whose == "visitor" { Whose::Visitor } else { Whose::Conversation };
        Some(AttributeView { whose, name: name.to_owned(), attribute })
    };
    Ok(Json(Attributes { attributes: all.into_iter().filter_map(view).collect() }))
}

async fn set(
    app: Data<App>,
    Tenant(site): Tenant,
    path: Path<AttributePath>,
    patch: Json<Patch<AttributeBody>>,
) -> Answer<AttributeView> {
    let (whose, name) = path.checked()?;
    let change = async |stored: Option<AttributeBody>| {
        let attribute = patch.apply(stored.as_ref())?;
        attribute.validation_error().map_or(Ok(attribute), |error| Err(Problem::refused(error)))
    };
    let (stored, attribute) =
        resources::update(&app, site, ItemKind::Attribute, &item_name(whose, &name), change).await?;
    let name = stored.split_once('/').map_or(name, |(_, name)| name.to_owned());
    Ok(Json(AttributeView { whose, name, attribute }))
}

/// Succeeds even if there is no such attribute. Values that were set remain, and can no longer be changed.
async fn remove(app: Data<App>, Tenant(site): Tenant, path: Path<AttributePath>) -> Result<HttpResponse, Problem> {
    let (whose, name) = path.checked()?;
    resources::put::<AttributeBody>(&app, site, ItemKind::Attribute, item_name(whose, &name), None).await?;
    Ok(HttpResponse::NoContent().finish())
}

/// The attributes to set, by name. Set an attribute to null to remove it.
#[derive(Debug, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct ValuesBody {
    #[serde(default)]
    #[schema(value_type = Object)]
    visitor: BTreeMap<String, Value>,
    #[serde(default)]
    #[schema(value_type = Object)]
    conversation: BTreeMap<String, Value>,
}

/// Sets several attributes, each once per idempotency key. If any value is invalid, none is set.
async fn set_values(
    app: Data<App>,
    caller: ReqData<Caller>,
    path: Path<SessionPath>,
    request: HttpRequest,
    body: Json<ValuesBody>,
) -> Answer<Conversation> {
    let ValuesBody { visitor, conversation } = body.into_inner();
    let given = visitor.into_iter().map(|(name, value)| (Whose::Visitor, name, value));
    let given = given.chain(conversation.into_iter().map(|(name, value)| (Whose::Conversation, name, value)));
    let given: Vec<(Whose, String, Value)> = given.collect();
    if given.is_empty() || given.len() > SET_MAX {
        return Err(Problem::refused("send 1 to 16 attributes per request"));
    }
    // This comes first, so that another site's session returns 404 regardless of the body.
    let mut writer = SessionWriter::begin(&app, &caller, &path.session, &request).await?;
    let definitions = Definitions::of(&app, caller.site).await?;
    let (mut acts, mut details) = (Vec::new(), Vec::new());
    for (whose, name, value) in given {
        let is_detail = whose == Whose::Visitor && DETAILS.contains(&name.as_str());
        if is_detail && is_placeholder(&caller, &name, &value) {
            continue;
        }
        if is_detail && definitions.find(whose, &name).is_none() {
            details.push(customers::checked_detail(&name, &value)?);
            continue;
        }
        let (name, value) = definitions.checked(whose, &name, &value)?;
        acts.push((item_name(whose, &name), Act::Attribute { whose, name, value }));
    }
    if !details.is_empty() {
        customers::change_details(&app, &caller, writer.view.session, details).await?;
    }
    for (key, act) in acts {
        let write = WriteKind::Act(act);
        // A different value with the same key is a different write.
        let part = format!("attribute {key} {}", write.name());
        writer.write_event(&part, write).await?;
    }
    Ok(Json(conversation_for(&caller, writer.end().await)))
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    fn of(kind: Kind, options: &[&str]) -> AttributeBody {
        let options = options.iter().map(|option| (*option).to_owned()).collect();
        AttributeBody { kind, title: String::new(), options }
    }

    #[test]
    fn further_addresses_and_numbers_need_no_definition() {
        let definitions = Definitions(BTreeMap::from([("visitor/phone_3".to_owned(), of(Kind::Number, &[]))]));
        let text_of = |whose, name: &str, value: Value| definitions.checked(whose, name, &value).ok().map(|set| set.1);
        assert_eq!(text_of(Whose::Visitor, "email_2", json!("a@b.example")), Some(Some("a@b.example".to_owned())));
        assert_eq!(text_of(Whose::Visitor, "phone_2", Value::Null), Some(None));
        // A definition still decides the type.
        assert_eq!(text_of(Whose::Visitor, "phone_3", json!("555")), None);
        assert_eq!(text_of(Whose::Visitor, "plan_2", json!("pro")), None);
        assert_eq!(text_of(Whose::Conversation, "email_2", json!("a@b.example")), None);
    }

    #[test]
    fn values_must_match_the_attribute_type() {
        let choice = of(Kind::Choice, &["free", "pro"]);
        for (attribute, value, text) in [
            (of(Kind::Text, &[]), json!("Zoë 你好"), Some("Zoë 你好")),
            (of(Kind::Text, &[]), json!(""), None),
            (of(Kind::Text, &[]), json!("a\nb"), None),
            (of(Kind::Text, &[]), json!("x".repeat(257)), None),
            (of(Kind::Text, &[]), json!(7), None),
            (of(Kind::Number, &[]), json!(-7.5), Some("-7.5")),
            (of(Kind::Number, &[]), json!("7"), None),
            (of(Kind::Boolean, &[]), json!(true), Some("true")),
            (of(Kind::Boolean, &[]), json!("true"), None),
            (of(Kind::Date, &[]), json!("2026-02-28"), Some("2026-02-28")),
            (of(Kind::Date, &[]), json!("2026-02-29"), None),
            (of(Kind::Date, &[]), json!("20260228"), None),
            (choice.clone(), json!("pro"), Some("pro")),
            (choice.clone(), json!("gold"), None),
            (choice.clone(), json!(["pro"]), None),
        ] {
            assert_eq!(attribute.text_of(&value).ok().as_deref(), text, "{attribute:?} {value}");
        }
        assert!(choice.validation_error().is_none());
        for wrong in [of(Kind::Choice, &[]), of(Kind::Text, &["a"]), of(Kind::Choice, &[""])] {
            assert!(wrong.validation_error().is_some(), "{wrong:?}");
        }
    }
}
