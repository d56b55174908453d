//! Connects a WeCom customer service account. Its callbacks contain no messages, so each one starts a poll.
//! Invariant: every sent part carries its key as `msgid`, which WeCom accepts only once.

mod events;

use super::wechat::{api, crypto, media};
use crate::welcome::Welcome;
use crate::wire::{self, encode, text};
use crate::{Account, Body, Call, Client, Field, Inbound, Media, OutboundFile, Page, Part, Platform};
use crate::{Findings, Rejected, Spec, Token};
use host::{File, Request};
use serde_json::{Value, json};
use std::time::Duration;

/// The most messages that WeCom returns in one page.
const PAGE_MESSAGES_MAX: u32 = 1_000;
/// The most customer service accounts that WeCom lists in one page.
const PAGE_ACCOUNTS_MAX: usize = 100;

static SPEC: Spec = Spec {
    name: "wecom",
    base_url: "https://qyapi.weixin.qq.com",
    fields: &[
        Field::setting("corp_id"),
        Field::secret("corp_secret"),
        Field::secret("token"),
        Field::secret("aes_key"),
        // WeCom lists the IDs only after it has verified the callback URL, which needs a saved account.
        Field::setting("open_kfid").optional(),
    ],
    body_bytes_max: 64 << 10,
    window_ms: Some(48 * 3_600_000),
    quota: Some(5),
    text_max: 2_048,
    has_buttons: |text, choices| {
        (1..=1_024).contains(&text.trim().len()) && choices.len() <= 10 && choices.iter().all(|one| one.len() <= 128)
    },
    // WeCom throttles polls that lack a callback's token.
    poll_interval: Some(Duration::from_secs(300)),
    has_name_lookup: true,
    ..Spec::DEFAULT
};

pub struct Wecom;

impl Platform for Wecom {
    fn spec(&self) -> &'static Spec {
        &SPEC
    }

    fn validate(&self, account: &Account) -> Result<(), String> {
        crypto::validate(account)
    }

    /// The reply window and the quota belong to a customer service account, not to the company.
    fn app_id<'a>(&self, account: &'a Account) -> &'a str {
        account.get("open_kfid")
    }

    fn receive(&self, account: &Account, request: &Request, now_ms: u64) -> Result<Inbound, Rejected> {
        let corp_id = account.get("corp_id");
        if request.method() == "GET" {
            // The value is Base64, so a space is a plus sign that was not escaped.
            let echo =
                crypto::open(account, request, &wire::query(request, "echostr").replace(' ', "+"), corp_id, now_ms)?;
            return Ok(Inbound { response: wire::ok("text/plain", echo), ..Inbound::default() });
        }
        let event = crypto::open_body(account, request, corp_id, now_ms)?;
        // All customer service accounts of an app share its callback URL.
        let is_ours = event["OpenKfId"].as_str().is_none_or(|id| id == account.get("open_kfid"));
        let poll = (is_ours && event["Event"] == "kf_msg_or_event").then(|| text(&event["Token"]));
        Ok(Inbound { response: wire::ok("text/plain", "success"), poll, ..Inbound::default() })
    }

    fn send<'a>(&'a self, client: &'a Client<'_>, to: &'a str, part: &'a Part) -> Call<'a, String> {
        Box::pin(async move {
            let (kind, content) = match &part.body {
                Body::Text { text, choices } if choices.is_empty() => ("text", json!({ "content": text })),
                Body::Text { text, choices } => ("msgmenu", menu(text, choices)),
                Body::File(file) => {
                    let (kind, name) = kind_and_name(file);
                    (kind, media::upload(client, kind, name, file).await?)
                }
            };
            let from = client.account.get("open_kfid");
            let body = json!({ "touser": to, "open_kfid": from, "msgid": part.key, "msgtype": kind, kind: content });
            api::post(client, "kf/send_msg", &body).await.map(|_| part.key.clone())
        })
    }

    fn download<'a>(&'a self, client: &'a Client<'_>, file: &'a Media) -> Call<'a, File> {
        Box::pin(media::download(client, file))
    }

    /// A token alone would prove neither the IP allowlist nor the access to this customer service account.
    fn connect<'a>(&'a self, client: &'a Client<'_>, _: &'a str) -> Call<'a, ()> {
        Box::pin(async move {
            let body = json!({ "open_kfid": client.account.get("open_kfid"), "limit": 1 });
            api::post(client, "kf/sync_msg", &body).await.map(drop)
        })
    }

    fn check<'a>(&'a self, client: &'a Client<'_>) -> Call<'a, Findings> {
        Box::pin(async move {
            let (id, mut findings) = (client.account.get("open_kfid"), Findings::default());
            let response = api::get(client, "kf/account/list").await?;
            let all = response["account_list"].as_array().map_or(&[][..], Vec::as_slice);
            let managed = all.iter().filter(|one| one["manage_privilege"] != false);
            findings.accounts = managed.map(|one| (text(&one["open_kfid"]), text(&one["name"]))).collect();
            let may_be_managed = all.len() >= PAGE_ACCOUNTS_MAX || findings.accounts.iter().any(|one| one.0 == id);
            if id.is_empty() && !findings.accounts.is_empty() {
                findings.require("wecom_choose", "set open_kfid to one of the customer service accounts");
            } else if id.is_empty() || !may_be_managed {
                findings.require("wecom_manage", "allow the app to manage the customer service account");
            }
            Ok(findings)
        })
    }

    fn send_welcome<'a>(&'a self, client: &'a Client<'_>, welcome: &'a Welcome) -> Call<'a, ()> {
        Box::pin(async move {
            let body = json!({ "code": welcome.code, "msgtype": "text", "text": { "content": welcome.text } });
            api::post(client, "kf/send_msg_on_event", &body).await.map(drop)
        })
    }

    fn user_name<'a>(&'a self, client: &'a Client<'_>, address: &'a str) -> Call<'a, String> {
        Box::pin(async move {
            let body = json!({ "external_userid_list": [address] });
            Ok(text(&api::post(client, "kf/customer/batchget", &body).await?["customer_list"][0]["nickname"]))
        })
    }

    fn token<'a>(&'a self, client: &'a Client<'_>) -> Call<'a, Token> {
        Box::pin(async move {
            let (id, secret) = (encode(client.account.get("corp_id")), encode(client.account.get("corp_secret")));
            let url = client.account.url(&format!("/cgi-bin/gettoken?corpid={id}&corpsecret={secret}"));
            api::token(client, wire::get(&url, None)?, "the corp ID and the secret").await
        })
    }

    /// Our cursor begins with the `open_kfid`, so that it is ignored after an admin changes that field.
    fn poll<'a>(&'a self, client: &'a Client<'_>, cursor: &'a str, hint: &'a str) -> Call<'a, Page> {
        Box::pin(async move {
            let id = client.account.get("open_kfid");
            if id.is_empty() {
                return Ok(Page::default());
            }
            let prefix = format!("{id} ");
            // Voice format 0 is AMR, which more players support than SILK.
            let mut body = json!({ "open_kfid": id, "limit": PAGE_MESSAGES_MAX, "voice_format": 0 });
            for (name, value) in [("cursor", cursor.strip_prefix(&prefix).unwrap_or_default()), ("token", hint)] {
                if !value.is_empty() {
                    body[name] = value.into();
                }
            }
            let page = api::post(client, "kf/sync_msg", &body).await?;
            let events = page["msg_list"].as_array().into_iter().flatten().filter_map(events::parse).collect();
            let entries = page["msg_list"].as_array().into_iter().flatten();
            let welcomes = entries.filter_map(|entry| welcome(client.account, entry)).collect();
            let next = text(&page["next_cursor"]);
            let cursor = if next.is_empty() { cursor.to_owned() } else { prefix + &next };
            Ok(Page { events, cursor, has_more: page["has_more"] == 1, welcomes })
        })
    }
}

/// Only `enter_session` has a code, and only if the user has neither written nor been welcomed for 48 hours.
fn welcome(account: &Account, entry: &Value) -> Option<Welcome> {
    let code = entry["event"]["welcome_code"].as_str().filter(|code| !code.is_empty())?.to_owned();
    let at_ms = entry["send_time"].as_u64().unwrap_or(0).saturating_mul(1_000);
    Some(Welcome {
        user: text(&entry["event"]["external_userid"]),
        code,
        at_ms,
        text: account.settings.welcome_text.clone(),
    })
}

/// A click on an item arrives as a text message with the item's content.
fn menu(text: &str, choices: &[String]) -> Value {
    let item = |(at, choice): (usize, &String)| json!({ "type": "click", "click": { "id": (at + 1).to_string(), "content": choice } });
    json!({ "head_content": text, "list": choices.iter().enumerate().map(item).collect::<Vec<_>>() })
}

fn kind_and_name(file: &OutboundFile) -> (&'static str, &str) {
    match file.media.as_str() {
        "image/jpeg" => ("image", "image.jpg"),
        "image/png" => ("image", "image.png"),
        "video/mp4" => ("video", "video.mp4"),
        _ if file.bytes.starts_with(media::AMR) && file.bytes.len() <= media::VOICE_BYTES_MAX => ("voice", "voice.amr"),
        _ => ("file", &file.name),
    }
}

#[cfg(test)]
mod tests;
