//! Connects a phone number through the WhatsApp Cloud API.
//! Invariant: every sent part carries its reference, so a later status finds its message without a lookup.

mod check;
mod events;
mod templates;

use crate::wire::{self, text};
use crate::{Account, Body, Call, Client, Failure, Field, Inbound, Media, OutboundFile, Part, Platform};
use crate::{Findings, Rejected, Spec, TextUnit};
use host::{File, Request, Response};
use proto::model::channel::FailureReason;
use ring::hmac;
use serde_json::{Value, json};
use std::time::Duration;

const GRAPH_VERSION: &str = "v26.0";
/// WhatsApp allows about one message to the same user in this time, after a burst.
const PAIR_INTERVAL: Duration = Duration::from_secs(6);

static SPEC: Spec = Spec {
    name: "whatsapp",
    base_url: "https://graph.facebook.com",
    fields: &[
        Field::setting("phone_number_id"),
        Field::secret("access_token"),
        Field::secret("app_secret"),
        Field::secret("verify_token"),
        Field::setting("waba_id").optional(),
        Field::setting("template_name").optional(),
        Field::setting("template_language").optional(),
    ],
    window_ms: Some(24 * 3_600_000),
    text_max: 4_096,
    text_unit: TextUnit::Utf16,
    has_buttons,
    has_caption: |text, media| TextUnit::Utf16.length(text) <= 1_024 && !media.starts_with("audio/"),
    image_bytes_max: 5_000_000,
    quotes_replies: true,
    ..Spec::DEFAULT
};

pub struct Whatsapp;

impl Platform for Whatsapp {
    fn spec(&self) -> &'static Spec {
        &SPEC
    }

    fn validate(&self, account: &Account) -> Result<(), String> {
        if account.get("template_name").is_empty() != account.get("template_language").is_empty() {
            return Err("template_name and template_language must be set together".into());
        }
        if !account.get("waba_id").bytes().all(|byte| byte.is_ascii_digit()) {
            return Err("waba_id must be the numeric ID of the WhatsApp Business Account".into());
        }
        let is_valid = self.app_id(account).bytes().all(|byte| byte.is_ascii_digit());
        is_valid.then_some(()).ok_or_else(|| "phone_number_id must be the numeric ID, not the phone number".into())
    }

    fn app_id<'a>(&self, account: &'a Account) -> &'a str {
        account.get("phone_number_id")
    }

    fn receive(&self, account: &Account, request: &Request, _: u64) -> Result<Inbound, Rejected> {
        if request.method() == "GET" {
            let is_known = wire::is_same_secret(&wire::query(request, "hub.verify_token"), account.get("verify_token"));
            if !is_known || wire::query(request, "hub.mode") != "subscribe" {
                return Err(Rejected("the verify token is wrong: enter the same one here and in the Meta app"));
            }
            let response = wire::ok("text/plain", wire::query(request, "hub.challenge"));
            return Ok(Inbound { response, ..Inbound::default() });
        }
        // The signature has no timestamp. A replay changes nothing, because every event is idempotent.
        let key = hmac::Key::new(hmac::HMAC_SHA256, account.get("app_secret").as_bytes());
        let expected = format!("sha256={}", hex::encode(hmac::sign(&key, request.body())));
        if !wire::is_same_secret(wire::header(request.headers(), "x-hub-signature-256"), &expected) {
            return Err(Rejected("the signature is wrong: check the app secret"));
        }
        let body: Value = serde_json::from_slice(request.body()).unwrap_or_default();
        let error = check::account_error(&body, self.app_id(account));
        Ok(Inbound { events: events::parse(&body, self.app_id(account)), error, ..Inbound::default() })
    }

    fn send<'a>(&'a self, client: &'a Client<'_>, to: &'a str, part: &'a Part) -> Call<'a, String> {
        Box::pin(async move {
            let (kind, content) = match &part.body {
                Body::Text { text, choices } if choices.is_empty() => ("text", json!({ "body": text })),
                Body::Text { text, choices } => ("interactive", interactive(text, choices)),
                Body::File(file) => {
                    let (kind, mut content) = upload(client, file).await?;
                    if !part.caption.is_empty() {
                        content["caption"] = part.caption.as_str().into();
                    }
                    (kind, content)
                }
            };
            send_message(client, to, (kind, content), &part.reference()).await
        })
    }

    fn send_template<'a>(&'a self, client: &'a Client<'_>, to: &'a str, reference: &'a str) -> Call<'a, String> {
        let [name, code] = ["template_name", "template_language"].map(|field| client.account.get(field));
        Box::pin(send_message(
            client,
            to,
            ("template", json!({ "name": name, "language": { "code": code } })),
            reference,
        ))
    }

    fn send_filled_template<'a>(
        &'a self,
        client: &'a Client<'_>,
        to: &'a str,
        content: &'a Value,
        reference: &'a str,
    ) -> Call<'a, String> {
        Box::pin(send_message(client, to, ("template", content.clone()), reference))
    }

    fn templates<'a>(&'a self, client: &'a Client<'_>, name: &'a str) -> Call<'a, Vec<crate::templates::Template>> {
        Box::pin(templates::list(client, name))
    }

    fn download<'a>(&'a self, client: &'a Client<'_>, media: &'a Media) -> Call<'a, File> {
        Box::pin(async move {
            // A URL expires after five minutes, so each try requests a new one.
            let url = client.account.url(&format!("/{GRAPH_VERSION}/{}", wire::encode(&media.id)));
            let response = client.fetch(wire::get(&url, bearer(client))?).await?;
            if wire::json(&response)?["error"]["code"] == 100 {
                return Err(Failure::Refused(FailureReason::Other, "WhatsApp no longer has it".into()));
            }
            let url = text(&parse_response(&response)?["url"]);
            let response = client.fetch(wire::get(&url, bearer(client))?).await?;
            if response.status() != 200 {
                return Err(wire::unexpected(&response));
            }
            Ok(File { name: media.name.clone(), bytes: response.into_body() })
        })
    }

    fn check<'a>(&'a self, client: &'a Client<'_>) -> Call<'a, Findings> {
        Box::pin(check::run(client))
    }

    fn connect<'a>(&'a self, client: &'a Client<'_>, _: &'a str) -> Call<'a, ()> {
        Box::pin(async move {
            let request = wire::get(&number_url(client, "?fields=display_phone_number"), bearer(client))?;
            let number = parse_response(&client.fetch(request).await?)?;
            let detail = "the response has no phone number: check phone_number_id and base_url";
            number["display_phone_number"].as_str().map(drop).ok_or_else(|| Failure::Setup(detail.into()))
        })
    }
}

async fn send_message(
    client: &Client<'_>,
    to: &str,
    (kind, content): (&str, Value),
    reference: &str,
) -> Result<String, Failure> {
    // A business-scoped user id starts with a country code and a period.
    let address = if to.contains('.') { "recipient" } else { "to" };
    let body = json!({
        "messaging_product": "whatsapp",
        "recipient_type": "individual",
        address: to,
        "type": kind,
        kind: content,
        "biz_opaque_callback_data": reference,
    });
    let request = wire::post_json(&number_url(client, "/messages"), bearer(client), &body)?;
    Ok(text(&parse_response(&client.fetch(request).await?)?["messages"][0]["id"]))
}

/// Whether the choices fit the limits of a list message. WhatsApp refuses equal labels, and returns a label without the
/// spaces around it.
fn has_buttons(text: &str, choices: &[String]) -> bool {
    let is_label = |(at, choice): (usize, &String)| {
        TextUnit::Utf16.length(choice) <= 24 && choice.trim() == choice && !choices[..at].contains(choice)
    };
    let fits = !text.trim().is_empty() && TextUnit::Utf16.length(text) <= 1_024 && choices.len() <= 10;
    fits && choices.iter().enumerate().all(is_label)
}

/// Reply buttons if the choices fit, or else a list.
fn interactive(text: &str, choices: &[String]) -> Value {
    let rows = (1_u32..).zip(choices).map(|(id, title)| json!({ "id": id.to_string(), "title": title }));
    if choices.len() <= 3 && choices.iter().all(|choice| TextUnit::Utf16.length(choice) <= 20) {
        let buttons: Vec<Value> = rows.map(|row| json!({ "type": "reply", "reply": row })).collect();
        return json!({ "type": "button", "body": { "text": text }, "action": { "buttons": buttons } });
    }
    let action = json!({ "button": "Options", "sections": [{ "rows": rows.collect::<Vec<_>>() }] });
    json!({ "type": "list", "body": { "text": text }, "action": action })
}

/// Returns the type and the content of the message that shows the file.
async fn upload(client: &Client<'_>, file: &OutboundFile) -> Result<(&'static str, Value), Failure> {
    let fields = [("messaging_product", "whatsapp"), ("type", file.media.as_str())];
    let request = wire::post_form(&number_url(client, "/media"), bearer(client), &fields, ("file", file))?;
    let uploaded = parse_response(&client.fetch(request).await?).map_err(|failure| match failure {
        Failure::Refused(_, detail) => Failure::Refused(FailureReason::Unsupported, detail),
        failure => failure,
    })?;
    let id = &uploaded["id"];
    Ok(match file.media.as_str() {
        "image/png" | "image/jpeg" => ("image", json!({ "id": id })),
        "audio/aac" | "audio/amr" | "audio/mpeg" | "audio/mp4" | "audio/ogg" => ("audio", json!({ "id": id })),
        "video/mp4" | "video/3gpp" => ("video", json!({ "id": id })),
        _ => ("document", json!({ "id": id, "filename": file.name })),
    })
}

fn number_url(client: &Client<'_>, rest: &str) -> String {
    client.account.url(&format!("/{GRAPH_VERSION}/{}{rest}", client.account.get("phone_number_id")))
}

fn bearer<'a>(client: &Client<'a>) -> Option<&'a str> {
    Some(client.account.get("access_token"))
}

fn parse_response(response: &Response) -> Result<Value, Failure> {
    let body = wire::json(response)?;
    match classify_error(&body["error"]) {
        _ if response.status().is_success() && body["error"].is_null() => Ok(body),
        _ if !body["error"]["code"].is_number() => Err(wire::unexpected(response)),
        Failure::Refused(FailureReason::Other, detail) if response.status().is_server_error() => {
            Err(Failure::retry(detail))
        }
        failure => Err(failure),
    }
}

/// Classifies the error of a response or a status. Source: the Cloud API's list of error codes.
fn classify_error(error: &Value) -> Failure {
    let texts = [&error["error_data"]["details"], &error["message"], &error["title"]];
    let cause = texts.into_iter().find_map(Value::as_str).unwrap_or("no details");
    let detail = format!("WhatsApp error {}: {cause}", text(&error["code"]));
    match error["code"].as_u64().unwrap_or(u64::MAX) {
        0 | 190 => Failure::Setup(format!("the access token is invalid or has expired: enter a new one ({detail})")),
        100 if error["error_subcode"] == 33 => {
            Failure::Setup("the phone number ID is wrong, or the access token has no access to it".into())
        }
        3 | 10 | 200..300 | 368 | 131_005 | 131_031 | 131_037 | 131_042 | 131_045 | 133_010 => Failure::Setup(detail),
        1 | 2 | 4 | 80_007 | 130_429 | 131_000 | 131_016 | 131_048 | 131_057 | 133_004 => Failure::retry(detail),
        131_056 => Failure::Retry(PAIR_INTERVAL, detail),
        131_047 => Failure::Refused(FailureReason::WindowClosed, detail),
        130_497 | 131_021 | 131_026 | 131_030 => Failure::Refused(FailureReason::Unreachable, detail),
        131_051 | 131_053 => Failure::Refused(FailureReason::Unsupported, detail),
        _ => Failure::Refused(FailureReason::Other, detail),
    }
}

#[cfg(test)]
mod tests;
