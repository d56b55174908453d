//! An HTTP action: its settings, the request that it builds, and the results that it reads.
//! Invariant: a value changes neither the request's origin nor the structure of its URL or body.

use percent_encoding::{AsciiSet, NON_ALPHANUMERIC, utf8_percent_encode};
use proto::variables;
use serde::{Deserialize, Serialize};
use serde_json::Value;
use std::cell::RefCell;
use utoipa::ToSchema;

const URL_BYTES_MAX: usize = 2 << 10;
const BODY_BYTES_MAX: usize = 4 << 10;
const RESULTS_MAX: usize = 16;
/// Maximum length of a result's name or pointer, in bytes.
const RESULT_KEY_BYTES_MAX: usize = 200;
const NOT_FOUND_BYTES_MAX: usize = 1_000;
/// The variables that tell the receiver who is asking.
const IDENTITY_VARIABLES: [&str; 3] = ["identity.user", "identity.email", "identity.subject"];
/// The variables that only the site's identity proof fills.
const PROOF_VARIABLES: [&str; 3] = ["identity.user", "identity.email", "identity.name"];

/// An action's settings. In a request, omitted fields stay unchanged, or get their defaults in a new action.
#[derive(Debug, Clone, Default, Serialize, Deserialize, ToSchema)]
#[serde(default, deny_unknown_fields)]
#[schema(as = BotActionSettings)]
pub struct HttpAction {
    /// The visitor must confirm every method except GET.
    pub method: Method,
    /// Up to 2 KiB. Its path and query can contain variables. The URL or the body must use `{{identity.user}}`,
    /// `{{identity.email}}` or `{{identity.subject}}`. Messaging channels have only the last one.
    pub url: String,
    /// Up to 4 KiB of JSON, whose strings can contain variables. If empty, the request has no body.
    pub body: String,
    /// The parts of the response that an answer can use as `{{result.NAME}}`.
    #[schema(max_items = 16)]
    pub results: Vec<ActionResult>,
    /// The bot's reply to status 404, up to 1,000 bytes. If empty, a built-in text is used.
    pub not_found: String,
}

#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(rename_all = "UPPERCASE")]
#[schema(as = BotActionMethod)]
pub enum Method {
    #[default]
    Get,
    Post,
    Put,
    Patch,
    Delete,
}

#[derive(Debug, Clone, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
#[schema(as = BotActionResult)]
pub struct ActionResult {
    pub name: String,
    /// A JSON Pointer, such as `/order/status`.
    pub pointer: String,
}

/// A request with its variables filled in, and without its secret headers.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ActionRequest {
    pub method: Method,
    pub url: String,
    pub body: String,
}

impl Method {
    pub fn name(self) -> &'static str {
        match self {
            Method::Get => "GET",
            Method::Post => "POST",
            Method::Put => "PUT",
            Method::Patch => "PATCH",
            Method::Delete => "DELETE",
        }
    }
}

impl HttpAction {
    /// Checks the settings. The error is a message for the user.
    pub fn validate(&self) -> Result<(), String> {
        let authority = self.url.split_once("://").and_then(|(_, rest)| rest.split(['/', '?']).next());
        let has_origin = ["http://", "https://"].iter().any(|scheme| self.url.starts_with(scheme))
            && authority.is_some_and(|host| !host.is_empty() && !host.contains(['{', '\\']));
        let is_key = |text: &str| text.len() <= RESULT_KEY_BYTES_MAX && !text.contains(char::is_control);
        let is_result = |ActionResult { name, pointer }: &ActionResult| {
            !name.is_empty() && is_key(name) && is_key(pointer) && (pointer.is_empty() || pointer.starts_with('/'))
        };
        let fault = match () {
            () if self.url.len() > URL_BYTES_MAX || self.url.contains('#') => "url must be at most 2 KiB, without a #",
            () if !has_origin => "url must be a complete URL, with variables only in its path and query",
            () if self.body.len() > BODY_BYTES_MAX => "body must be at most 4 KiB",
            () if self.method == Method::Get && !self.body.is_empty() => "a GET request cannot have a body",
            () if self.results.len() > RESULTS_MAX => "an action can have at most 16 results",
            () if !self.results.iter().all(is_result) => {
                "results: each needs a name and a JSON Pointer, such as /status"
            }
            () if self.not_found.len() > NOT_FOUND_BYTES_MAX => "not_found must be at most 1000 bytes",
            () => return self.check_variables(),
        };
        Err(fault.to_owned())
    }

    fn check_variables(&self) -> Result<(), String> {
        let has_identity = self.variables()?.iter().any(|name| IDENTITY_VARIABLES.contains(&name.as_str()));
        let advice = "url or body must use {{identity.user}}, {{identity.email}} or {{identity.subject}}, \
            so that you can check who is asking";
        if has_identity { Ok(()) } else { Err(advice.to_owned()) }
    }

    /// Whether the request needs a value that only a visitor who has signed in on the site has.
    pub(crate) fn needs_sign_in(&self) -> bool {
        self.variables().unwrap_or_default().iter().any(|name| PROOF_VARIABLES.contains(&name.as_str()))
    }

    /// The names of the request's variables.
    /// # Errors
    /// A variable is unknown.
    pub fn variables(&self) -> Result<Vec<String>, String> {
        let used = RefCell::new(Vec::new());
        self.request(&|name| {
            used.borrow_mut().push(name.to_owned());
            let is_known = IDENTITY_VARIABLES.contains(&name) || PROOF_VARIABLES.contains(&name);
            (is_known || name.starts_with("conversation.")).then(|| "x".to_owned())
        })?;
        Ok(used.into_inner())
    }

    /// Fills in the variables. Fallbacks do not apply, because the receiver would take one for a verified value.
    /// # Errors
    /// The text says which variable is unusable, without its value.
    pub fn request(&self, value: &dyn Fn(&str) -> Option<String>) -> Result<ActionRequest, String> {
        let url = fill_all(&self.url, &|name| {
            value(name).filter(|text| text != "." && text != "..").map(|text| percent_encode(&text))
        })?;
        let mut body = String::new();
        if !self.body.is_empty() {
            let invalid = "body must be JSON, with variables inside its strings";
            let mut json: Value = serde_json::from_str(&self.body).map_err(|_| invalid.to_owned())?;
            fill_json(&mut json, value)?;
            body = json.to_string();
        }
        Ok(ActionRequest { method: self.method, url, body })
    }

    /// A result as text. Objects are never shown, because they may hold more than the site meant to show.
    pub fn result(&self, response: &Value, name: &str) -> Option<String> {
        let text = |value: &Value| match value {
            Value::String(text) => Some(text.clone()),
            Value::Number(_) | Value::Bool(_) => Some(value.to_string()),
            _ => None,
        };
        match response.pointer(&self.results.iter().find(|result| result.name == name)?.pointer)? {
            Value::Array(items) => Some(items.iter().filter_map(text).collect::<Vec<_>>().join(", ")),
            value => text(value),
        }
    }
}

fn fill_all(text: &str, value: &dyn Fn(&str) -> Option<String>) -> Result<String, String> {
    let missing = RefCell::new(None);
    let filled = variables::fill(text, |name| {
        let found = value(name).filter(|text| !text.is_empty());
        if found.is_none() {
            missing.replace(Some(format!("the variable {name} has no usable value")));
        }
        found
    });
    missing.into_inner().map_or(Ok(filled), Err)
}

/// The parser limits the depth.
fn fill_json(json: &mut Value, value: &dyn Fn(&str) -> Option<String>) -> Result<(), String> {
    match json {
        Value::String(text) => *text = fill_all(text, value)?,
        Value::Array(items) => items.iter_mut().try_for_each(|item| fill_json(item, value))?,
        Value::Object(fields) => fields.values_mut().try_for_each(|field| fill_json(field, value))?,
        _ => {}
    }
    Ok(())
}

fn percent_encode(text: &str) -> String {
    const RESERVED: &AsciiSet = &NON_ALPHANUMERIC.remove(b'-').remove(b'.').remove(b'_').remove(b'~');
    utf8_percent_encode(text, RESERVED).to_string()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn post(url: &str, body: &str) -> HttpAction {
        HttpAction { method: Method::Post, url: url.into(), body: body.into(), ..HttpAction::default() }
    }

    #[test]
    fn values_cannot_change_the_structure_of_a_request() {
        let action = post("https://shop.example/{{conversation.id}}", r#"{"id":["{{conversation.id|7}}"]}"#);
        let request = action.request(&|_| Some("a/\"?é".into())).unwrap();
        assert_eq!(request.url, "https://shop.example/a%2F%22%3F%C3%A9");
        assert_eq!(request.body, r#"{"id":["a/\"?é"]}"#);
        for value in [Some("."), Some(".."), Some(""), None] {
            assert!(action.request(&|_| value.map(str::to_owned)).is_err(), "{value:?}");
        }
    }

    #[test]
    fn an_action_needs_a_fixed_origin_and_an_identity() {
        assert_eq!(post("https://shop.example", r#"{"user":"{{identity.user}}"}"#).validate(), Ok(()));
        assert_eq!(post("https://shop.example/{{identity.subject}}", "").validate(), Ok(()));
        for (url, body, message) in [
            ("https://{{identity.user}}.example/", "", "path and query"),
            ("https://shop.example{{identity.user}}", "", "path and query"),
            ("https:///{{identity.user}}", "", "path and query"),
            ("https://shop.example/#{{identity.user}}", "", "without a #"),
            ("https://shop.example/{{conversation.email}}", "", "must use"),
            ("https://shop.example/{{visitor.email}}", "", "visitor.email"),
            ("https://shop.example/", r#"{"user":{{identity.user}}}"#, "JSON"),
        ] {
            assert!(post(url, body).validate().unwrap_err().contains(message), "{url}");
        }
    }
}
