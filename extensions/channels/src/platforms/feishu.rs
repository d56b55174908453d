//! Connects the bot of a custom Feishu or Lark app.
//! Invariant: every sent part carries its key as `uuid`, so Feishu drops a repeated one.

mod check;
mod emoji;
mod events;

use crate::wire::{self, header, text};
use crate::{Account, Body, Call, Client, Failure, Field, Inbound, Media, OutboundFile, Part, Platform};
use crate::{Findings, Rejected, Spec, Token};
use aes::cipher::block_padding::Pkcs7;
use aes::cipher::{BlockDecryptMut, KeyIvInit};
use base64ct::{Base64, Encoding};
use host::{File, Request, Response};
use proto::model::channel::FailureReason;
use serde_json::{Value, json};
use sha2::{Digest, Sha256};
use std::time::Duration;

/// The largest URL verification, in bytes. It is the only request that Feishu does not sign.
const UNSIGNED_BYTES_MAX: usize = 1_024;

static SPEC: Spec = Spec {
    name: "feishu",
    base_url: "https://open.feishu.cn",
    fields: &[
        Field::setting("app_id"),
        Field::secret("app_secret"),
        Field::secret("verification_token"),
        Field::secret("encrypt_key").optional(),
    ],
    body_bytes_max: 1 << 20,
    // A request holds 150 KB of text or a card of 30 KB. Escaping the JSON twice can turn one byte into seven.
    text_max: 20_000,
    has_buttons: |text, choices| {
        (1..=3_000).contains(&text.trim().len()) && choices.iter().all(|choice| choice.chars().count() <= 100)
    },
    // The last two retries come after about 1 and 7 hours.
    last_delivery_ms: Some(2 * 3_600_000),
    has_name_lookup: true,
    ..Spec::DEFAULT
};

pub struct Feishu;

impl Platform for Feishu {
    fn spec(&self) -> &'static Spec {
        &SPEC
    }

    fn app_id<'a>(&self, account: &'a Account) -> &'a str {
        account.get("app_id")
    }

    /// The timestamp is not checked, because Feishu retries for hours. A replay changes nothing: every event is
    /// idempotent.
    fn receive(&self, account: &Account, request: &Request, _: u64) -> Result<Inbound, Rejected> {
        let key = account.get("encrypt_key");
        let body = if key.is_empty() || is_signed(key, request) {
            open(account, request.body())?
        } else {
            // Every failure gives the same result, so that a forger learns nothing about the padding.
            let body = (request.body().len() <= UNSIGNED_BYTES_MAX).then(|| open(account, request.body()).ok());
            let verification = body.flatten().filter(|body| body["type"] == "url_verification");
            verification.ok_or(Rejected("the signature is wrong: check the Encrypt Key and the Verification Token"))?
        };
        let reply =
            if body["type"] == "url_verification" { json!({ "challenge": body["challenge"] }) } else { json!({}) };
        let response = wire::ok("application/json", reply.to_string());
        Ok(Inbound { response, events: events::parse(&body).into_iter().collect(), ..Inbound::default() })
    }

    fn send<'a>(&'a self, client: &'a Client<'_>, to: &'a str, part: &'a Part) -> Call<'a, String> {
        Box::pin(async move {
            let token = client.token().await?;
            let (kind, content) = match &part.body {
                Body::Text { text, choices } if choices.is_empty() => ("text", json!({ "text": text })),
                Body::Text { text, choices } => ("interactive", card(text, choices)),
                Body::File(file) => upload(client, &token, file).await?,
            };
            let body = json!({ "receive_id": to, "msg_type": kind, "content": content.to_string(), "uuid": part.key });
            let url = client.account.url("/open-apis/im/v1/messages?receive_id_type=open_id");
            Ok(text(&call(client, wire::post_json(&url, Some(&token), &body)?).await?["data"]["message_id"]))
        })
    }

    fn download<'a>(&'a self, client: &'a Client<'_>, media: &'a Media) -> Call<'a, File> {
        Box::pin(async move {
            let url = client.account.url(&format!("/open-apis/im/v1/messages/{}", media.id));
            let request = wire::get(&url, Some(&client.token().await?))?;
            // Forwarded messages have no path below the message's id.
            if !media.id.contains('/') && media.name == events::FORWARDED_NAME {
                let bytes = events::forwarded_text(&call(client, request).await?).into_bytes();
                return Ok(File { name: media.name.clone(), bytes });
            }
            let response = client.fetch(request).await?;
            if response.status() != 200 {
                return Err(classify_error(&response, &wire::json(&response)?));
            }
            Ok(File { name: media.name.clone(), bytes: response.into_body() })
        })
    }

    fn connect<'a>(&'a self, client: &'a Client<'_>, _: &'a str) -> Call<'a, ()> {
        Box::pin(async move { client.token().await.map(drop) })
    }

    fn check<'a>(&'a self, client: &'a Client<'_>) -> Call<'a, Findings> {
        Box::pin(check::run(client))
    }

    fn user_name<'a>(&'a self, client: &'a Client<'_>, address: &'a str) -> Call<'a, String> {
        Box::pin(async move {
            let path = format!("contact/v3/users/{}?user_id_type=open_id", wire::encode(address));
            Ok(text(&get(client, &path).await?["data"]["user"]["name"]))
        })
    }

    fn user_of_message<'a>(&'a self, client: &'a Client<'_>, id: &'a str) -> Call<'a, String> {
        Box::pin(async move {
            let found = get(client, &format!("im/v1/messages/{}", wire::encode(id))).await?;
            Ok(text(&found["data"]["items"][0]["chat_id"]))
        })
    }

    fn token<'a>(&'a self, client: &'a Client<'_>) -> Call<'a, Token> {
        Box::pin(async move {
            let account = client.account;
            let body = json!({ "app_id": account.get("app_id"), "app_secret": account.get("app_secret") });
            let url = account.url("/open-apis/auth/v3/tenant_access_token/internal");
            let issued = call(client, wire::post_json(&url, None, &body)?).await.map_err(|failure| match failure {
                Failure::Refused(_, detail) => Failure::Setup(format!("check the App ID and App Secret ({detail})")),
                failure => failure,
            })?;
            let value =
                issued["tenant_access_token"].as_str().ok_or_else(|| Failure::retry("Feishu issued no token"))?;
            Ok(Token { value: value.into(), valid_for: Duration::from_secs(issued["expire"].as_u64().unwrap_or(0)) })
        })
    }
}

fn is_signed(key: &str, request: &Request) -> bool {
    let [timestamp, nonce, given] = ["x-lark-request-timestamp", "x-lark-request-nonce", "x-lark-signature"]
        .map(|name| header(request.headers(), name));
    let hash = Sha256::new().chain_update([timestamp, nonce, key].concat()).chain_update(request.body()).finalize();
    wire::is_same_secret(given, &hex::encode(hash))
}

/// Decrypts a body if necessary, and checks its verification token.
fn open(account: &Account, body: &[u8]) -> Result<Value, Rejected> {
    let mut body: Value = serde_json::from_slice(body).map_err(|_| Rejected("the body is not JSON"))?;
    if let Some(encrypted) = body["encrypt"].as_str() {
        let plain = decrypt(account.get("encrypt_key"), encrypted);
        body = plain.ok_or(Rejected("the body cannot be decrypted: enter the app's Encrypt Key"))?;
    }
    let token = body["header"]["token"].as_str().or(body["token"].as_str()).unwrap_or_default();
    let is_known = wire::is_same_secret(token, account.get("verification_token"));
    is_known.then_some(body).ok_or(Rejected("the Verification Token is wrong"))
}

fn decrypt(key: &str, encrypted: &str) -> Option<Value> {
    let bytes = Base64::decode_vec(encrypted).ok()?;
    let (iv, blocks) = bytes.split_at_checked(16)?;
    let cipher = cbc::Decryptor::<aes::Aes256>::new_from_slices(&Sha256::digest(key), iv).ok()?;
    serde_json::from_slice(&cipher.decrypt_padded_vec_mut::<Pkcs7>(blocks).ok()?).ok()
}

/// A card with a button for each choice. It cannot be forwarded, so only the visitor can click it.
fn card(text: &str, choices: &[String]) -> Value {
    let plain = |content: &str| json!({ "tag": "plain_text", "content": content });
    let button = |choice: &String| json!({ "tag": "button", "text": plain(choice), "value": { "choice": choice } });
    let buttons: Vec<Value> = choices.iter().map(button).collect();
    json!({
        "config": { "enable_forward": false },
        "elements": [{ "tag": "div", "text": plain(text) }, { "tag": "action", "layout": "flow", "actions": buttons }],
    })
}

/// Returns the type and the content of the message that shows the file.
async fn upload(client: &Client<'_>, token: &str, file: &OutboundFile) -> Result<(&'static str, Value), Failure> {
    let is_opus = file.media == "audio/ogg" && file.bytes.get(28..).is_some_and(|rest| rest.starts_with(b"OpusHead"));
    let name = file.name.replace(['\r', '\n'], " ");
    let (kind, resource, fields) = match file.media.as_str() {
        "image/png" | "image/jpeg" | "image/gif" | "image/webp" => ("image", "image", vec![("image_type", "message")]),
        _ if is_opus => ("audio", "file", vec![("file_type", "opus"), ("file_name", name.as_str())]),
        _ => ("file", "file", vec![("file_type", "stream"), ("file_name", name.as_str())]),
    };
    let url = client.account.url(&format!("/open-apis/im/v1/{resource}s"));
    let uploaded = call(client, wire::post_form(&url, Some(token), &fields, (resource, file))?).await?;
    let key = format!("{resource}_key");
    Ok((kind, json!({ &key: uploaded["data"][&key] })))
}

async fn get(client: &Client<'_>, path: &str) -> Result<Value, Failure> {
    let (url, token) = (client.account.url(&format!("/open-apis/{path}")), client.token().await?);
    call(client, wire::get(&url, Some(&token))?).await
}

async fn call(client: &Client<'_>, request: Request) -> Result<Value, Failure> {
    let response = client.fetch(request).await?;
    let body = wire::json(&response)?;
    if body["code"] == 0 { Ok(body) } else { Err(classify_error(&response, &body)) }
}

/// Source: Feishu's lists of general error codes, and of those for messages and files.
fn classify_error(response: &Response, body: &Value) -> Failure {
    let Some(code) = body["code"].as_u64() else { return wire::unexpected(response) };
    let detail = format!("Feishu error {code}: {}", text(&body["msg"]));
    let reset = Duration::from_secs(header(response.headers(), "x-ogw-ratelimit-reset").parse().unwrap_or(0));
    match code {
        99_991_661 | 99_991_663 | 99_991_665 | 99_991_671 => Failure::Token(detail),
        99_991_400 | 230_020 | 230_049 | 234_019 => Failure::Retry(reset, detail),
        // Feishu's own text for these contains a URL.
        99_991_672 | 230_027 => Failure::Setup(format!(
            "the app lacks a permission: add it and publish a new version (Feishu error {code})"
        )),
        230_006 | 234_007 => Failure::Setup(format!("add the bot feature and publish a new version ({detail})")),
        99_991_401 => Failure::Setup(format!("add this address to the app's IP allowlist ({detail})")),
        99_991_403 | 99_991_662 | 99_991_673 => Failure::Setup(detail),
        230_013 | 230_029 | 230_053 => Failure::Refused(FailureReason::Unreachable, detail),
        230_025 | 234_006 | 234_010 | 234_011 | 234_039 => Failure::Refused(FailureReason::Unsupported, detail),
        _ if response.status() == 429 || response.status().is_server_error() => Failure::Retry(reset, detail),
        _ => Failure::Refused(FailureReason::Other, detail),
    }
}

#[cfg(test)]
mod tests;
