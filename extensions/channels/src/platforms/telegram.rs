//! Connects a Telegram bot through the Bot API.
//! Invariant: the bot token is part of every URL, so no URL is stored or shown.

mod events;

use crate::wire::{self, text};
use crate::{Account, Body, Call, Client, Failure, Field, Inbound, Media, OutboundFile};
use crate::{Findings, Part, Platform, Rejected, Spec, TextUnit};
use host::{File, Request};
use proto::model::channel::FailureReason;
use ring::hmac;
use serde_json::{Value, json};
use std::time::Duration;

static SPEC: Spec = Spec {
    name: "telegram",
    base_url: "https://api.telegram.org",
    fields: &[Field::secret("bot_token")],
    body_bytes_max: 1 << 20,
    text_max: 4_096,
    text_unit: TextUnit::Utf16,
    has_buttons: |text, _| !text.trim().is_empty(),
    quotes_replies: true,
    ..Spec::DEFAULT
};

pub struct Telegram;

impl Platform for Telegram {
    fn spec(&self) -> &'static Spec {
        &SPEC
    }

    fn validate(&self, account: &Account) -> Result<(), String> {
        let (id, key) = account.get("bot_token").split_once(':').unwrap_or_default();
        let is_key = !key.is_empty() && key.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"_-".contains(&byte));
        let is_valid = id.parse::<u64>().is_ok() && is_key;
        is_valid.then_some(()).ok_or_else(|| "bot_token must be a token from BotFather, such as 123456:ABC-DEF".into())
    }

    /// A token starts with the bot's id, which stays the same when the token is revoked.
    fn app_id<'a>(&self, account: &'a Account) -> &'a str {
        account.get("bot_token").split_once(':').unwrap_or_default().0
    }

    fn receive(&self, account: &Account, request: &Request, _: u64) -> Result<Inbound, Rejected> {
        let given = wire::header(request.headers(), "x-telegram-bot-api-secret-token");
        if !wire::is_same_secret(given, &secret_token(account)) {
            return Err(Rejected("the secret token is wrong: test the connection to register the webhook again"));
        }
        let update: Value = serde_json::from_slice(request.body()).unwrap_or_default();
        Ok(Inbound { events: events::parse(&update).into_iter().collect(), ..Inbound::default() })
    }

    fn send<'a>(&'a self, client: &'a Client<'_>, to: &'a str, part: &'a Part) -> Call<'a, String> {
        Box::pin(async move {
            let sent = match &part.body {
                Body::Text { text, choices } => {
                    let body = json!({ "chat_id": to, "text": text, "reply_markup": keyboard(choices) });
                    post(client, "sendMessage", &body).await?
                }
                Body::File(file) => send_file(client, to, file).await?,
            };
            Ok(text(&sent["message_id"]))
        })
    }

    fn download<'a>(&'a self, client: &'a Client<'_>, media: &'a Media) -> Call<'a, File> {
        Box::pin(async move {
            // A link expires after an hour, so each try requests a new one.
            let file = post(client, "getFile", &json!({ "file_id": media.id })).await?;
            let path = format!("/file/bot{}/{}", client.account.get("bot_token"), text(&file["file_path"]));
            let response = client.fetch(wire::get(&client.account.url(&path), None)?).await?;
            if response.status() != 200 {
                return Err(wire::unexpected(&response));
            }
            Ok(File { name: media.name.clone(), bytes: response.into_body() })
        })
    }

    fn check_callback<'a>(&'a self, client: &'a Client<'_>, url: &'a str, secret: &'a str) -> Call<'a, bool> {
        Box::pin(async move {
            if wire::is_same_secret(secret, client.account.get("bot_token")) {
                return Ok(true);
            }
            let registered = text(&post(client, "getWebhookInfo", &json!({})).await?["url"]);
            Ok(registered.is_empty() || registered == url)
        })
    }

    /// `setWebhook` succeeds even if Telegram cannot reach the URL.
    fn check<'a>(&'a self, client: &'a Client<'_>) -> Call<'a, Findings> {
        Box::pin(async move {
            let (info, mut findings) = (post(client, "getWebhookInfo", &json!({})).await?, Findings::default());
            if let (Some(1..), Some(error)) =
                (info["pending_update_count"].as_u64(), info["last_error_message"].as_str())
            {
                let detail = format!(
                    "messages are waiting, because Telegram could not deliver them: {}",
                    wire::one_line(error, 200)
                );
                findings.recommend("telegram_waiting", detail);
            }
            Ok(findings)
        })
    }

    fn connect<'a>(&'a self, client: &'a Client<'_>, callback_url: &'a str) -> Call<'a, ()> {
        Box::pin(async move {
            let body = json!({
                "url": callback_url,
                "secret_token": secret_token(client.account),
                "allowed_updates": ["message", "edited_message", "message_reaction"],
            });
            post(client, "setWebhook", &body).await.map(drop)
        })
    }
}

/// Derived from the bot token, so that an admin enters only one secret.
fn secret_token(account: &Account) -> String {
    hex::encode(hmac::sign(&hmac::Key::new(hmac::HMAC_SHA256, account.get("bot_token").as_bytes()), b"webhook"))
}

/// A button of a reply keyboard sends its label as an ordinary message. A text without choices removes the old buttons.
fn keyboard(choices: &[String]) -> Value {
    if choices.is_empty() {
        return json!({ "remove_keyboard": true });
    }
    let rows: Vec<Value> = choices.iter().map(|choice| json!([{ "text": choice }])).collect();
    json!({ "keyboard": rows, "one_time_keyboard": true, "resize_keyboard": true })
}

async fn send_file(client: &Client<'_>, to: &str, file: &OutboundFile) -> Result<Value, Failure> {
    let upload = |method, field| wire::post_form(&url(client, method), None, &[("chat_id", to)], (field, file));
    let inline = match file.media.as_str() {
        "image/png" | "image/jpeg" => Some(("sendPhoto", "photo")),
        "audio/ogg" => Some(("sendVoice", "voice")),
        "audio/mpeg" | "audio/mp4" => Some(("sendAudio", "audio")),
        "video/mp4" => Some(("sendVideo", "video")),
        _ => None,
    };
    if let Some((method, field)) = inline {
        match call(client, upload(method, field)?).await {
            // Telegram refuses very long screenshots as photos, and users can turn off voice messages.
            Err(Failure::Refused(FailureReason::Other, _)) => {}
            result => return result,
        }
    }
    call(client, upload("sendDocument", "document")?).await
}

fn url(client: &Client<'_>, method: &str) -> String {
    client.account.url(&format!("/bot{}/{method}", client.account.get("bot_token")))
}

async fn post(client: &Client<'_>, method: &str, body: &Value) -> Result<Value, Failure> {
    call(client, wire::post_json(&url(client, method), None, body)?).await
}

/// Returns the response's `result`.
async fn call(client: &Client<'_>, request: Request) -> Result<Value, Failure> {
    let response = client.fetch(request).await?;
    let mut body = wire::json(&response)?;
    if body["ok"] == true {
        return Ok(body["result"].take());
    }
    let detail = format!("Telegram returned: {}", text(&body["description"]));
    Err(match body["error_code"].as_u64() {
        Some(429) => {
            Failure::Retry(Duration::from_secs(body["parameters"]["retry_after"].as_u64().unwrap_or(0)), detail)
        }
        Some(401 | 404) => {
            Failure::Setup("Telegram rejected the bot token: enter the current one from BotFather".into())
        }
        Some(403) => Failure::Refused(FailureReason::Unreachable, detail),
        Some(400) if detail.contains("chat not found") => Failure::Refused(FailureReason::Unreachable, detail),
        Some(400..500) => Failure::Refused(FailureReason::Other, detail),
        _ => wire::unexpected(&response),
    })
}

#[cfg(test)]
mod tests;
