//! An LLM's address and credentials, and the HTTP request to it.

use std::fmt;

use http::header::{ACCEPT, AUTHORIZATION, CONTENT_TYPE};
use http::{HeaderValue, Request, Uri};
use serde::{Deserialize, Serialize};
use serde_json::{Map, Value};

use crate::Error;

const INVALID_URL: Error = Error::Invalid("the URL must look like https://api.example.com/v1");

/// The limit on the extra request fields, as JSON.
const EXTRA_BYTES_MAX: usize = 4 << 10;
/// Leaves room for one whole answer.
const SOURCE_HALVINGS_MAX: u8 = 3;
/// These fields have their own setting, carry the conversation, or keep visitors apart.
const RESERVED_FIELDS: [&str; 10] = [
    "model",
    "bot_id",
    "messages",
    "additional_messages",
    "query",
    "stream",
    "response_mode",
    "user",
    "user_id",
    "conversation_id",
];

/// The API format of an LLM service.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash, Serialize, Deserialize, utoipa::ToSchema)]
#[serde(rename_all = "lowercase")]
#[schema(as = LlmFormat)]
pub enum Format {
    /// OpenAI's chat completions, which most services and local servers accept.
    #[default]
    Openai,
    /// A Dify chat app.
    Dify,
    /// A Coze bot.
    Coze,
}

/// The settings of an LLM service.
#[derive(Clone, Default, PartialEq, Eq)]
pub struct Endpoint {
    pub format: Format,
    /// The base URL, with or without a version such as `/v1`, or the full URL of the chat route.
    pub url: String,
    /// The model's name, or the bot ID for Coze. Dify ignores it.
    pub model: String,
    /// Empty if the service needs no key.
    pub key: String,
    /// Replaces phone, card and ID numbers and email addresses with placeholders in the request.
    pub mask: bool,
    /// Sends only the fields that every OpenAI-compatible service accepts. See [`crate::should_retry_plain`].
    pub plain: bool,
    /// How often the room for sources was halved. See [`Endpoint::halve_sources`].
    pub source_halvings: u8,
    /// Fields that are added to each request, or replace its own. Null removes a field.
    pub extra: Map<String, Value>,
}

/// Also omits the URL, because some gateways take the key as part of it.
impl fmt::Debug for Endpoint {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Endpoint")
            .field("format", &self.format)
            .field("model", &self.model)
            .field("mask", &self.mask)
            .field("plain", &self.plain)
            .finish_non_exhaustive()
    }
}

impl Endpoint {
    /// Halves the room for sources after [`Error::ContextFull`]. Returns false if it is at its minimum.
    pub fn halve_sources(&mut self) -> bool {
        let can_halve = self.source_halvings < SOURCE_HALVINGS_MAX;
        self.source_halvings += u8::from(can_halve);
        can_halve
    }

    pub(crate) fn request(&self, body: Value) -> Result<Request<Vec<u8>>, Error> {
        let mut request = Request::post(self.chat_url()?)
            .header(CONTENT_TYPE, "application/json")
            .header(ACCEPT, "text/event-stream, application/json");
        let key = self.key.trim();
        let key = key.strip_prefix("Bearer ").unwrap_or(key).trim_start();
        if !key.is_empty() {
            let mut value = HeaderValue::from_str(&format!("Bearer {key}"))
                .ok()
                .filter(|_| key.is_ascii())
                .ok_or(Error::Invalid("the API key contains an invalid character; copy it again"))?;
            value.set_sensitive(true);
            request = request.header(AUTHORIZATION, value);
        }
        request.body(self.with_extra(body)?.to_string().into_bytes()).map_err(|_| INVALID_URL)
    }

    fn with_extra(&self, mut body: Value) -> Result<Value, Error> {
        if RESERVED_FIELDS.iter().any(|name| self.extra.contains_key(*name)) {
            return Err(Error::Invalid("extra fields cannot set the model, messages, user, conversation or streaming"));
        }
        if serde_json::to_vec(&self.extra).is_ok_and(|json| json.len() > EXTRA_BYTES_MAX) {
            return Err(Error::Invalid("extra fields must be at most 4 KiB of JSON"));
        }
        if let Some(fields) = body.as_object_mut() {
            fields.extend(self.extra.clone());
            fields.retain(|_, value| !value.is_null());
        }
        Ok(body)
    }

    fn chat_url(&self) -> Result<String, Error> {
        let url = self.url.trim();
        let url = if url.contains("://") { url.parse::<Uri>() } else { format!("https://{url}").parse() };
        let url = url.map_err(|_| INVALID_URL)?;
        let (Some(scheme @ ("http" | "https")), Some(authority)) = (url.scheme_str(), url.authority()) else {
            return Err(INVALID_URL);
        };
        if authority.as_str().contains('@') {
            return Err(Error::Invalid("the URL must not contain a user name or password"));
        }
        if authority.host().is_empty() {
            return Err(INVALID_URL);
        }
        let (version, route) = match self.format {
            Format::Openai => ("/v1", "/chat/completions"),
            Format::Dify => ("/v1", "/chat-messages"),
            Format::Coze => ("/v3", "/chat"),
        };
        let path = url.path().trim_end_matches('/');
        let path = if path.ends_with(route) {
            path.to_owned()
        } else if self.format == Format::Coze {
            // Coze's other routes are under `/v1`, so people paste that too.
            format!("{}{version}{route}", path.trim_end_matches("/v1").trim_end_matches(version))
        } else if path.contains("/openai/deployments/")
            || path.split('/').any(|segment| matches!(segment.as_bytes(), [b'v', b'0'..=b'9', ..]))
        {
            // Azure's deployments have their version in the query.
            format!("{path}{route}")
        } else {
            format!("{path}{version}{route}")
        };
        let query = url.query().map(|query| format!("?{query}")).unwrap_or_default();
        Ok(format!("{scheme}://{authority}{path}{query}"))
    }
}
