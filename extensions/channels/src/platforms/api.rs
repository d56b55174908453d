//! The generic channel for apps and other platforms: JSON requests in both directions, signed as Standard Webhooks.
//! Invariant: a signed request is either stored or answered with the reason why it is invalid.

use crate::wire::{self, header};
use crate::{Account, Body, Call, Client, Content, Failure, Field, Inbound, InboundEvent, Media, Part, Platform};
use crate::{Reference, Rejected, Sender, Spec};
use base64ct::{Base64, Encoding};
use host::{File, Request, Response};
use http::{HeaderValue, StatusCode};
use proto::model::channel::FailureReason;
use ring::hmac;
use serde_json::{Value, json};
use url::Url;

const ID_BYTES_MAX: usize = 256;
const URL_BYTES_MAX: usize = 2_048;
const FILES_MAX: usize = 10;
const SECRET_RULE: &str = "secret must be whsec_ followed by the Base64 of 24 to 64 bytes";

static SPEC: Spec = Spec {
    name: "api",
    fields: &[Field::setting("url"), Field::secret("secret"), Field::setting("link_users").optional()],
    body_bytes_max: 1 << 20,
    has_buttons: |text, _| !text.trim().is_empty(),
    ..Spec::DEFAULT
};

pub struct Api;

impl Platform for Api {
    fn spec(&self) -> &'static Spec {
        &SPEC
    }

    fn validate(&self, account: &Account) -> Result<(), String> {
        parse_url("url", account.get("url"))?;
        if !["", "on", "off"].contains(&account.get("link_users")) {
            return Err("link_users must be on or off".into());
        }
        key(account).map(drop).ok_or_else(|| SECRET_RULE.into())
    }

    fn app_id<'a>(&self, account: &'a Account) -> &'a str {
        &account.name
    }

    fn receive(&self, account: &Account, request: &Request, now_ms: u64) -> Result<Inbound, Rejected> {
        let [id, timestamp, given] =
            ["webhook-id", "webhook-timestamp", "webhook-signature"].map(|name| header(request.headers(), name));
        let expected = key(account).map(|key| sign(&key, id, timestamp, request.body())).unwrap_or_default();
        if id.is_empty() || !given.split(' ').any(|given| wire::is_same_secret(given, &expected)) {
            return Err(Rejected("the signature is missing or wrong: sign the request with the channel's secret"));
        }
        if !wire::is_recent(timestamp, now_ms) {
            return Err(Rejected("webhook-timestamp must be within 5 minutes of the current time, in seconds"));
        }
        Ok(match parse_event(request.body()) {
            Ok(event) => {
                Inbound { response: wire::ok("application/json", "{}"), events: vec![event], ..Inbound::default() }
            }
            Err(detail) => {
                let mut response = wire::ok("application/json", json!({ "detail": detail }).to_string());
                *response.status_mut() = StatusCode::BAD_REQUEST;
                Inbound { response, ..Inbound::default() }
            }
        })
    }

    fn send<'a>(&'a self, client: &'a Client<'_>, to: &'a str, part: &'a Part) -> Call<'a, String> {
        Box::pin(async move {
            let id = part.reference();
            let mut body = json!({ "type": "message", "id": id, "user": { "id": to } });
            match &part.body {
                Body::Text { text, choices } => (body["text"], body["choices"]) = (json!(text), json!(choices)),
                Body::File(file) => {
                    let base64 = Base64::encode_string(&file.bytes);
                    body["file"] = json!({ "name": file.name, "media": file.media, "base64": base64 });
                }
            }
            post(client, &id, body).await.map(|()| id)
        })
    }

    fn download<'a>(&'a self, client: &'a Client<'_>, media: &'a Media) -> Call<'a, File> {
        Box::pin(async move {
            let refused = |detail: String| Failure::Refused(FailureReason::Other, detail);
            let request = wire::get(&media.id, None).map_err(|_| refused("its URL is invalid".into()))?;
            let response = client.fetch(host::without_secret(request)).await?;
            match response.status().as_u16() {
                200 => Ok(File { name: media.name.clone(), bytes: response.into_body() }),
                _ if is_temporary(&response) => Err(wire::unexpected(&response)),
                status => Err(refused(format!("its URL returned status {status}"))),
            }
        })
    }

    fn connect<'a>(&'a self, client: &'a Client<'_>, _: &'a str) -> Call<'a, ()> {
        Box::pin(async move {
            let id = format!("ping_{}", client.now_ms);
            post(client, &id, json!({ "type": "ping", "id": id })).await
        })
    }
}

/// The error is for the developer who sent the request.
fn parse_event(body: &[u8]) -> Result<InboundEvent, String> {
    let body: Value = serde_json::from_slice(body).map_err(|error| format!("the body is not valid JSON: {error}"))?;
    let kind = optional(&body, "type")?;
    let content = match kind {
        "" | "message" => parse_message(&body)?,
        "edit" => match optional(&body, "text")? {
            text if text.trim().is_empty() => return Err("text is required".into()),
            text => Content::Edit { target: id_at(&body, "of")?, text: text.into() },
        },
        "recall" => Content::Recall { target: id_at(&body, "of")? },
        "status" => parse_status(&body)?,
        _ => return Err("type must be message, edit, recall or status".into()),
    };
    let id = id_at(&body, if kind == "status" { "of" } else { "id" })?;
    // Both directions use one secret, so a reply that is sent back would pass as the visitor's message.
    if kind != "status" && own_reference(&id).is_some() {
        return Err("id belongs to a message from Everdesk: do not send replies back".into());
    }
    if matches!(&content, Content::Edit { target, .. } | Content::Recall { target } if *target == id) {
        return Err("id must differ from of: each edit and recall needs its own id".into());
    }
    let mut from = Sender::new(id_at(&body, "user.id")?);
    for fact in ["name", "email", "phone", "language"] {
        from.facts.push((fact, optional(&body, &format!("user.{fact}"))?.into()));
    }
    Ok(InboundEvent { id, from, at_ms: 0, content, context: crate::Context::default() })
}

fn parse_message(body: &Value) -> Result<Content, String> {
    let count = match &body["files"] {
        Value::Null => 0,
        Value::Array(files) if files.len() <= FILES_MAX => files.len(),
        _ => return Err(format!("files must be a list of at most {FILES_MAX} files")),
    };
    let parse_file = |index| -> Result<Media, String> {
        let field = format!("files.{index}.url");
        let url = parse_url(&field, optional(body, &field)?)?;
        let name = optional(body, &format!("files.{index}.name"))?;
        Ok(Media { id: url.into(), name: if name.is_empty() { "file" } else { name }.into() })
    };
    let files = (0..count).map(parse_file).collect::<Result<Vec<_>, _>>()?;
    let text = optional(body, "text")?;
    if text.trim().is_empty() && files.is_empty() {
        return Err("text or files is required".into());
    }
    Ok(Content::Message { text: text.into(), files })
}

fn parse_status(body: &Value) -> Result<Content, String> {
    let target = own_reference(optional(body, "of")?).ok_or("of must be the id of a message from Everdesk")?;
    match optional(body, "status")? {
        status @ ("delivered" | "read") => Ok(Content::Receipt { target, is_read: status == "read" }),
        "failed" => {
            let detail = optional(body, "detail")?;
            let detail = if detail.is_empty() { "the app could not deliver the message" } else { detail };
            Ok(Content::Failed { target, reason: FailureReason::Other, detail: detail.into() })
        }
        _ => Err("status must be delivered, read or failed".into()),
    }
}

fn own_reference(id: &str) -> Option<Reference> {
    Reference::parse(id).filter(|target| target.session.is_some())
}

/// The string at a path such as `user.name`. Empty if it is missing.
fn optional<'a>(body: &'a Value, path: &str) -> Result<&'a str, String> {
    match body.pointer(&format!("/{}", path.replace('.', "/"))) {
        None | Some(Value::Null) => Ok(""),
        Some(value) => value.as_str().ok_or_else(|| format!("{path} must be a string")),
    }
}

fn id_at(body: &Value, path: &str) -> Result<String, String> {
    let id = optional(body, path)?;
    let is_valid = (1..=ID_BYTES_MAX).contains(&id.len()) && !id.contains(char::is_control);
    is_valid.then(|| id.into()).ok_or_else(|| format!("{path} must be one line of 1 to {ID_BYTES_MAX} bytes"))
}

fn parse_url(field: &str, text: &str) -> Result<Url, String> {
    let url = Url::parse(text).ok().filter(|url| matches!(url.scheme(), "http" | "https"));
    match url.filter(|url| url.as_str().len() <= URL_BYTES_MAX) {
        Some(url) if url.username().is_empty() && url.password().is_none() => Ok(url),
        Some(_) => Err(format!("{field} must not contain a user name or password")),
        None => Err(format!("{field} must be an http or https URL of at most {URL_BYTES_MAX} bytes")),
    }
}

async fn post(client: &Client<'_>, id: &str, body: Value) -> Result<(), Failure> {
    let key = key(client.account).ok_or_else(|| Failure::Setup(SECRET_RULE.into()))?;
    let url = parse_url("url", client.account.get("url")).map_err(Failure::Setup)?;
    let mut request = wire::post_json(url.as_str(), None, &body)?;
    drop(body);
    let timestamp = (client.now_ms / 1_000).to_string();
    let signature = sign(&key, id, &timestamp, request.body());
    for (name, value) in [("webhook-id", id), ("webhook-timestamp", &timestamp), ("webhook-signature", &signature)] {
        request.headers_mut().insert(name, HeaderValue::from_str(value).expect("our ids and signatures are ASCII"));
    }
    let response = client.fetch(host::without_secret(request)).await?;
    match response.status().as_u16() {
        200..=299 => Ok(()),
        _ if is_temporary(&response) => Err(wire::unexpected(&response)),
        status @ 300..=399 => Err(Failure::Setup(format!("the app redirects the request ({status}): correct the URL"))),
        status @ (401 | 403) => {
            Err(Failure::Setup(format!("the app rejected the signature ({status}): check that it has this secret")))
        }
        status => Err(Failure::Refused(FailureReason::Other, format!("the app refused the request ({status})"))),
    }
}

fn is_temporary(response: &Response) -> bool {
    matches!(response.status().as_u16(), 408 | 429 | 500..)
}

fn key(account: &Account) -> Option<hmac::Key> {
    let bytes = Base64::decode_vec(account.get("secret").strip_prefix("whsec_")?).ok()?;
    (24..=64).contains(&bytes.len()).then(|| hmac::Key::new(hmac::HMAC_SHA256, &bytes))
}

/// Source: the Standard Webhooks specification, 1.0.
fn sign(key: &hmac::Key, id: &str, timestamp: &str, body: &[u8]) -> String {
    let mut context = hmac::Context::with_key(key);
    context.update(format!("{id}.{timestamp}.").as_bytes());
    context.update(body);
    format!("v1,{}", Base64::encode_string(context.sign().as_ref()))
}

#[cfg(test)]
pub(crate) mod recording;
#[cfg(test)]
mod tests;
