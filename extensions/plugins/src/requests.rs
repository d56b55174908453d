//! Checks the HTTP requests of a plug-in, and inserts its secrets.
//! Invariant: a request goes only to a listed host, and text from a visitor cannot refer to a secret.

use crate::Settings;
use host::FetchError;
use percent_encoding::{NON_ALPHANUMERIC, utf8_percent_encode};
use serde::{Deserialize, Serialize};
use serde_json::json;
use std::collections::BTreeMap;
use url::{Position, Url};

pub const RESPONSE_BYTES_MAX: usize = 256 << 10;
const METHODS: [&str; 6] = ["GET", "HEAD", "POST", "PUT", "PATCH", "DELETE"];
/// With these headers, a request could reach another virtual host or hide a second request.
const RESERVED_HEADERS: [&str; 5] = ["host", "content-length", "transfer-encoding", "connection", "upgrade"];
/// Shorter secrets are not hidden in responses, because they would match by chance.
const REDACTED_BYTES_MIN: usize = 8;

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct Request {
    url: String,
    method: Option<String>,
    headers: Option<BTreeMap<String, String>>,
    body: Option<String>,
}

#[derive(Serialize)]
pub(crate) struct Response {
    /// 0 if there was no response.
    status: u16,
    body: String,
    error: Option<String>,
}

/// The secrets of one run. The module gets a placeholder for each.
pub struct Secrets<'a> {
    pub values: &'a BTreeMap<String, String>,
    /// A random number that makes the placeholders unpredictable.
    pub nonce: u128,
}

impl Secrets<'_> {
    pub(crate) fn placeholders(&self) -> BTreeMap<&str, String> {
        self.values.keys().zip(0..).map(|(name, n)| (&**name, format!("secret{n}x{:032x}", self.nonce))).collect()
    }

    fn pairs(&self) -> impl Iterator<Item = (String, &String)> {
        self.placeholders().into_values().zip(self.values.values())
    }

    fn insert(&self, text: &str, escape: fn(&str) -> String) -> String {
        self.pairs().fold(text.to_owned(), |text, (placeholder, value)| text.replace(&placeholder, &escape(value)))
    }

    /// Services often repeat a wrong key in their error message.
    fn redact(&self, text: String) -> String {
        let long = self.pairs().filter(|(_, value)| value.len() >= REDACTED_BYTES_MIN);
        long.fold(text, |text, (placeholder, value)| text.replace(value, &placeholder))
    }
}

impl Request {
    pub(crate) fn prepare(self, settings: &Settings, secrets: &Secrets<'_>) -> Result<host::Request, String> {
        let url = Url::parse(&self.url).map_err(|error| format!("a request has an invalid URL: {error}"))?;
        let origin = url.origin().ascii_serialization();
        if !settings.allows(&url) {
            return Err(format!("the request to {origin} was blocked: add its host to the plug-in's hosts"));
        }
        let method = self.method.unwrap_or_else(|| "GET".into()).to_uppercase();
        if !METHODS.contains(&method.as_str()) {
            return Err(format!("a request's method must be one of {}", METHODS.join(", ")));
        }
        let target = secrets.insert(&url[Position::BeforePath..Position::AfterQuery], escape_for_url);
        let mut request = http::Request::builder().method(method.as_str()).uri(origin + target.as_str());
        let mut escape: fn(&str) -> String = str::to_owned;
        for (name, value) in self.headers.into_iter().flatten() {
            match name.to_lowercase().as_str() {
                name if RESERVED_HEADERS.contains(&name) => {
                    return Err(format!("a request cannot set the header {name}"));
                }
                "content-type" if value.contains("json") => escape = escape_for_json,
                "content-type" if value.contains("x-www-form-urlencoded") => escape = escape_for_url,
                _ => {}
            }
            request = request.header(name, secrets.insert(&value, str::to_owned));
        }
        let body = secrets.insert(&self.body.unwrap_or_default(), escape);
        request.body(body.into_bytes()).map_err(|error| format!("a request is invalid: {error}"))
    }
}

impl Response {
    pub(crate) fn from_fetch_result(result: Result<host::Response, FetchError>, secrets: &Secrets<'_>) -> Response {
        match result {
            Ok(response) => {
                let body = secrets.redact(String::from_utf8_lossy(response.body()).into_owned());
                Response { status: response.status().as_u16(), body, error: None }
            }
            Err(error) => Response { status: 0, body: String::new(), error: Some(error.to_string()) },
        }
    }
}

fn escape_for_url(text: &str) -> String {
    const RESERVED: &percent_encoding::AsciiSet = &NON_ALPHANUMERIC.remove(b'-').remove(b'_').remove(b'.').remove(b'~');
    utf8_percent_encode(text, RESERVED).to_string()
}

fn escape_for_json(text: &str) -> String {
    let quoted = json!(text).to_string();
    quoted[1..quoted.len() - 1].to_owned()
}
