//! Connects a WeChat official account or mini program. WeCom shares the submodules.
//! Invariant: an account with an AES key accepts only encrypted messages, because the plain signature does not cover
//! the body.

pub(super) mod crypto;
mod document;
pub(super) mod text;

pub(super) mod api;
pub(super) mod media;

use crate::check::PROBE_ID;
use crate::welcome::Welcome;
use crate::{Account, Body, Call, Client, Context, Failure, Field, Inbound, InboundEvent, Media, OutboundFile, Part};
use crate::{Findings, Platform, Rejected, Sender, Spec, Token, describe, menu, wire};
use host::{File, Request};
use proto::model::channel::FailureReason;
use serde_json::{Value, json};

/// Choices are numbered lines, because mini programs have no menu messages.
static SPEC: Spec = Spec {
    name: "wechat",
    base_url: "https://api.weixin.qq.com",
    fields: &[
        Field::setting("app_id"),
        Field::secret("app_secret"),
        Field::secret("token"),
        Field::secret("aes_key").optional(),
    ],
    body_bytes_max: 64 << 10,
    window_ms: Some(48 * 3_600_000),
    quota: Some(5),
    merges_texts: true,
    text_max: 2_048,
    // All retries happen within 15 s.
    last_delivery_ms: Some(0),
    ..Spec::DEFAULT
};

pub struct Wechat;

impl Platform for Wechat {
    fn spec(&self) -> &'static Spec {
        &SPEC
    }

    fn validate(&self, account: &Account) -> Result<(), String> {
        crypto::validate(account)
    }

    fn app_id<'a>(&self, account: &'a Account) -> &'a str {
        account.get("app_id")
    }

    fn receive(&self, account: &Account, request: &Request, now_ms: u64) -> Result<Inbound, Rejected> {
        if request.method() == "GET" {
            crypto::verify(account, request, "signature", "", now_ms)?;
            return Ok(Inbound {
                response: wire::ok("text/plain", wire::query(request, "echostr")),
                ..Inbound::default()
            });
        }
        let message = match account.get("aes_key") {
            "" => open_plain(account, request, now_ms)?,
            _ => crypto::open_body(account, request, account.get("app_id"), now_ms)?,
        };
        let events = event(&message).into_iter().collect();
        let (response, welcome) = (wire::ok("text/plain", "success"), welcome(account, &message));
        Ok(Inbound { response, events, welcome, ..Inbound::default() })
    }

    fn send<'a>(&'a self, client: &'a Client<'_>, to: &'a str, part: &'a Part) -> Call<'a, String> {
        Box::pin(async move {
            let (kind, content) = match &part.body {
                Body::Text { text, .. } => ("text", json!({ "content": text })),
                Body::File(file) => {
                    let (kind, name) = kind_and_name(file)?;
                    (kind, media::upload(client, kind, name, file).await?)
                }
            };
            let body = json!({ "touser": to, "msgtype": kind, kind: content });
            api::post(client, "message/custom/send", &body).await.map(|_| String::new())
        })
    }

    fn download<'a>(&'a self, client: &'a Client<'_>, media: &'a Media) -> Call<'a, File> {
        Box::pin(media::download(client, media))
    }

    fn connect<'a>(&'a self, client: &'a Client<'_>, _: &'a str) -> Call<'a, ()> {
        Box::pin(async move { client.token().await.map(drop) })
    }

    /// An account that may send gets an error about the recipient, who does not exist.
    fn check<'a>(&'a self, client: &'a Client<'_>) -> Call<'a, Findings> {
        Box::pin(async move {
            let mut findings = Findings::default();
            match send_text(client, PROBE_ID, "test").await {
                Ok(()) | Err(Failure::Refused(FailureReason::Unreachable | FailureReason::WindowClosed, _)) => {}
                Err(Failure::Setup(detail)) if detail.starts_with(api::NO_PERMISSION) => {
                    findings.require("wechat_send", format!("{detail}: verify the account with WeChat"));
                }
                Err(failure) => return Err(failure),
            }
            Ok(findings)
        })
    }

    fn send_welcome<'a>(&'a self, client: &'a Client<'_>, welcome: &'a Welcome) -> Call<'a, ()> {
        Box::pin(send_text(client, &welcome.user, &welcome.text))
    }

    fn publish_menu<'a>(&'a self, client: &'a Client<'_>) -> Call<'a, ()> {
        Box::pin(async move {
            let published = match client.account.settings.menu.as_slice() {
                [] => api::get(client, "menu/delete").await,
                items => api::post(client, "menu/create", &menu::to_json(items)).await,
            };
            published.map(drop).map_err(|failure| match failure {
                Failure::Setup(detail) => {
                    Failure::Setup(detail.replace(api::NO_PERMISSION, "only a verified official account has a menu"))
                }
                failure => failure,
            })
        })
    }

    /// Without `force_refresh`, every node gets the same stable token and invalidates no other.
    fn token<'a>(&'a self, client: &'a Client<'_>) -> Call<'a, Token> {
        Box::pin(async move {
            let (id, secret) = (client.account.get("app_id"), client.account.get("app_secret"));
            let body = json!({ "grant_type": "client_credential", "appid": id, "secret": secret });
            let request = wire::post_json(&client.account.url("/cgi-bin/stable_token"), None, &body)?;
            api::token(client, request, "the AppID and AppSecret").await
        })
    }
}

async fn send_text(client: &Client<'_>, to: &str, text: &str) -> Result<(), Failure> {
    let body = json!({ "touser": to, "msgtype": "text", "text": { "content": text } });
    api::post(client, "message/custom/send", &body).await.map(drop)
}

/// A click on an item of a menu that another tool has published gets the welcome text.
fn welcome(account: &Account, message: &Value) -> Option<Welcome> {
    let (settings, field) = (&account.settings, |name: &str| wire::text(&message[name]));
    let text = match message["Event"].as_str()? {
        "subscribe" | "SCAN" | "user_enter_tempsession" => settings.welcome_text.as_str(),
        "CLICK" => menu::reply(&settings.menu, &field("EventKey")).unwrap_or(settings.welcome_text.as_str()),
        _ => return None,
    };
    let at_ms = field("CreateTime").parse::<u64>().unwrap_or(0).saturating_mul(1_000);
    Some(Welcome { user: field("FromUserName"), code: String::new(), at_ms, text: text.to_owned() })
}

fn open_plain(account: &Account, request: &Request, now_ms: u64) -> Result<Value, Rejected> {
    crypto::verify(account, request, "signature", "", now_ms)?;
    let message = document::parse(request.body()).ok_or(crypto::MALFORMED)?;
    if message["MsgType"].is_null() && message["Encrypt"].is_string() {
        return Err(Rejected("the message is encrypted: enter the EncodingAESKey"));
    }
    Ok(message)
}

/// `None`: not a message. Events such as a follow or a menu click do not open the 48-hour window, so they start no
/// conversation.
fn event(message: &Value) -> Option<InboundEvent> {
    let field = |name: &str| wire::text(&message[name]);
    let content = match field("MsgType").as_str() {
        "" | "event" => return None,
        "text" => text::content(&field("Content")),
        kind @ ("image" | "voice") => media::content(kind, field("MediaId"), field("Recognition")),
        "video" | "shortvideo" => media::content("video", field("MediaId"), String::new()),
        "location" => text::lines(&[field("Label"), format!("{}, {}", field("Location_X"), field("Location_Y"))]),
        "link" => text::lines(&["Title", "Description", "Url"].map(field)),
        "miniprogrampage" => text::lines(&["Title", "PagePath"].map(field)),
        kind => describe::unknown(
            kind,
            &describe::without(message, "ToUserName FromUserName CreateTime MsgType MsgId Encrypt"),
        ),
    };
    let id = Some(field("MsgId")).filter(|id| !id.is_empty()).unwrap_or_else(|| format!("at {}", field("CreateTime")));
    let at_ms = field("CreateTime").parse::<u64>().unwrap_or(0).saturating_mul(1_000);
    Some(InboundEvent { id, from: Sender::new(field("FromUserName")), at_ms, content, context: Context::default() })
}

fn kind_and_name(file: &OutboundFile) -> Result<(&'static str, &'static str), Failure> {
    let fits_voice = file.bytes.len() <= media::VOICE_BYTES_MAX;
    Ok(match file.media.as_str() {
        "image/jpeg" => ("image", "image.jpg"),
        "image/png" => ("image", "image.png"),
        "image/gif" => ("image", "image.gif"),
        "video/mp4" => ("video", "video.mp4"),
        "audio/mpeg" if fits_voice => ("voice", "voice.mp3"),
        _ if fits_voice && file.bytes.starts_with(media::AMR) => ("voice", "voice.amr"),
        _ => {
            let detail = "WeChat accepts only JPEG, PNG, GIF, MP4, and MP3 or AMR up to 2 MB";
            return Err(Failure::Refused(FailureReason::Unsupported, detail.into()));
        }
    })
}

#[cfg(test)]
pub(crate) mod tests;
