//! The accounts of each platform, and the signed callbacks that it sends.
//! Invariant: every account's server is a mock, and every secret contains [`SECRET`].

use super::*;
use aes::cipher::block_padding::NoPadding;
use aes::cipher::{BlockEncryptMut, KeyIvInit};
use base64ct::{Base64, Encoding};
use harness::http::Connection;
use ring::digest::{SHA1_FOR_LEGACY_USE_ONLY, SHA256, digest};
use ring::hmac;

pub const SECRET: &str = "hushhush";
/// The app id, corp id, bot id and phone number id of all accounts.
pub const APP: &str = "4711";

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Kind {
    Wechat,
    Wecom,
    Feishu,
    Telegram,
    Whatsapp,
    Api,
}

pub const KINDS: [Kind; 6] = [Kind::Wechat, Kind::Wecom, Kind::Feishu, Kind::Telegram, Kind::Whatsapp, Kind::Api];

#[derive(Clone, Copy)]
pub enum Content<'a> {
    Text(&'a str),
    Image,
    Unknown,
}

/// The signature is at the end of the last header, or of the query if there are no headers.
#[derive(Clone)]
pub struct Callback {
    pub path: String,
    pub query: String,
    pub headers: Vec<(&'static str, String)>,
    pub body: String,
}

impl Kind {
    /// The name of the platform, and of its account.
    pub fn name(self) -> String {
        format!("{self:?}").to_lowercase()
    }

    pub fn has_idempotency_keys(self) -> bool {
        matches!(self, Kind::Wecom | Kind::Feishu | Kind::Api)
    }
}

/// The body that creates an account of the generic channel.
pub fn api_account(url: &str) -> Value {
    json!({ "platform": "api", "fields": { "url": url, "secret": format!("whsec_{}", SECRET.repeat(4)) } })
}

impl Mock {
    pub fn account(&self) -> Value {
        let fields = match self.kind {
            Kind::Wechat => json!({ "app_id": APP, "app_secret": SECRET, "token": SECRET }),
            Kind::Wecom => {
                json!({ "corp_id": APP, "corp_secret": SECRET, "token": SECRET, "aes_key": SECRET.repeat(6)[..43], "open_kfid": APP })
            }
            Kind::Feishu => {
                json!({ "app_id": APP, "app_secret": SECRET, "verification_token": SECRET, "encrypt_key": SECRET })
            }
            Kind::Telegram => json!({ "bot_token": format!("{APP}:{SECRET}") }),
            Kind::Whatsapp => {
                json!({ "phone_number_id": APP, "access_token": SECRET, "app_secret": SECRET, "verify_token": SECRET })
            }
            Kind::Api => return api_account(&self.url),
        };
        json!({ "platform": self.kind.name(), "base_url": self.url, "fields": fields })
    }

    /// The callback for a user's message with this number.
    pub fn callback(&self, user: u32, number: u32, content: Content<'_>) -> anyhow::Result<Callback> {
        self.sign(&self.body(user, number, content), now_s()?)
    }

    fn body(&self, user: u32, number: u32, content: Content<'_>) -> String {
        let (from, id) = (user.to_string(), format!("{user}{number:06}"));
        let (kind, text) = match content {
            Content::Text(text) => ("text", text),
            Content::Image => ("image", ""),
            Content::Unknown => ("hologram", ""),
        };
        let if_image = |value: Value| if kind == "image" { value } else { Value::Null };
        let body = match self.kind {
            Kind::Wechat => {
                let sender = format!("<FromUserName>{user}</FromUserName><MsgId>{id}</MsgId>");
                return format!(
                    "<xml>{sender}<MsgType>{kind}</MsgType><Content>{text}</Content><MediaId>7</MediaId></xml>"
                );
            }
            Kind::Wecom => {
                let content = json!({ "content": text, "media_id": "7" });
                let entry =
                    json!({ "msgid": id, "external_userid": from, "origin": 3, "msgtype": kind, kind: content });
                self.state().history.push(entry);
                return format!("<xml><Event>kf_msg_or_event</Event><Token>t</Token><OpenKfId>{APP}</OpenKfId></xml>");
            }
            Kind::Feishu => json!({
                "schema": "2.0", "header": { "event_type": "im.message.receive_v1", "token": SECRET },
                "event": {
                    "sender": { "sender_type": "user", "sender_id": { "open_id": from } },
                    "message": { "message_id": id, "chat_id": from, "chat_type": "p2p", "message_type": kind,
                        "content": json!({ "text": text, "image_key": if_image(json!("7")) }).to_string() },
                },
            }),
            Kind::Telegram => json!({ "update_id": number, "message": { "message_id": number, "text": text,
                "chat": { "id": user, "type": "private" }, "photo": if_image(json!([{ "file_id": "7" }])) } }),
            Kind::Whatsapp => {
                let content = if kind == "text" { json!({ "body": text }) } else { json!({ "id": "7" }) };
                let message = json!({ "id": id, "from": from, "type": kind, kind: content });
                let value = json!({ "metadata": { "phone_number_id": APP }, "messages": [message] });
                json!({ "entry": [{ "changes": [{ "field": "messages", "value": value }] }] })
            }
            Kind::Api => json!({ "type": if kind == "hologram" { kind } else { "message" }, "id": id, "text": text,
                "user": { "id": from }, "files": if_image(json!([{ "url": format!("{}/file", self.url) }])) }),
        };
        body.to_string()
    }

    /// Encrypts and signs a body as the platform does at this time.
    pub fn sign(&self, plain: &str, time_s: u64) -> anyhow::Result<Callback> {
        let (time, mut query, mut body) = (time_s.to_string(), String::new(), plain.to_owned());
        let mac = |key: &[u8], text: &str| hmac::sign(&hmac::Key::new(hmac::HMAC_SHA256, key), text.as_bytes());
        let sorted = |parameter: &str, signed: &str| {
            let mut parts = [SECRET, time.as_str(), "n", signed];
            parts.sort_unstable();
            let signature = hex::encode(digest(&SHA1_FOR_LEGACY_USE_ONLY, parts.concat().as_bytes()));
            format!("timestamp={time}&nonce=n&{parameter}={signature}")
        };
        let headers = match self.kind {
            Kind::Wechat if !self.state().is_safe_mode => {
                query = sorted("signature", "");
                Vec::new()
            }
            Kind::Wechat | Kind::Wecom => {
                let key = Base64::decode_vec(&SECRET.repeat(6)[..44])?;
                let length = u32::try_from(plain.len())?.to_be_bytes();
                let framed = [&[7; 16][..], &length, plain.as_bytes(), APP.as_bytes()].concat();
                let encrypted = Base64::encode_string(&encrypt(&key[..32], &key[..16], framed, 32)?);
                (query, body) =
                    (sorted("msg_signature", &encrypted), format!("<xml><Encrypt>{encrypted}</Encrypt></xml>"));
                Vec::new()
            }
            Kind::Feishu => {
                let encrypted = encrypt(digest(&SHA256, SECRET.as_bytes()).as_ref(), &[7; 16], plain.into(), 16)?;
                body = json!({ "encrypt": Base64::encode_string(&[vec![7; 16], encrypted].concat()) }).to_string();
                let signature = hex::encode(digest(&SHA256, format!("{time}n{SECRET}{body}").as_bytes()));
                vec![
                    ("X-Lark-Request-Timestamp", time),
                    ("X-Lark-Request-Nonce", "n".into()),
                    ("X-Lark-Signature", signature),
                ]
            }
            Kind::Telegram => {
                vec![(
                    "X-Telegram-Bot-Api-Secret-Token",
                    hex::encode(mac(format!("{APP}:{SECRET}").as_bytes(), "webhook")),
                )]
            }
            Kind::Whatsapp => {
                vec![("X-Hub-Signature-256", format!("sha256={}", hex::encode(mac(SECRET.as_bytes(), plain))))]
            }
            Kind::Api => {
                let tag = mac(&Base64::decode_vec(&SECRET.repeat(4))?, &format!("r.{time}.{plain}"));
                let signature = format!("v1,{}", Base64::encode_string(tag.as_ref()));
                vec![("webhook-id", "r".into()), ("webhook-timestamp", time), ("webhook-signature", signature)]
            }
        };
        Ok(Callback { path: format!("/v1/channels/shop/{}", self.kind.name()), query, headers, body })
    }
}

impl Callback {
    pub fn forged(mut self) -> Callback {
        let signature = self.headers.last_mut().map_or(&mut self.query, |(_, value)| value);
        let last = signature.pop();
        signature.push(if last == Some('0') { '1' } else { '0' });
        self
    }

    pub async fn post(&self, addr: &str) -> anyhow::Result<Answer> {
        let headers: Vec<_> = self.headers.iter().map(|(name, value)| (*name, value.as_str())).collect();
        let path = format!("{}?{}", self.path, self.query);
        Connection::open(addr).await?.request("POST", &path, &headers, self.body.as_bytes()).await
    }

    /// Tries the nodes in turn, starting at `first`, until one returns 200. A refusal other than 503 is an error.
    pub async fn deliver(&self, nodes: &[String], first: usize) -> anyhow::Result<()> {
        let mut next = first;
        let result = wait::until("a response to the callback", DEFAULT_TIMEOUT * 2, async || {
            next += 1;
            self.post(&nodes[(next - 1) % nodes.len()]).await.ok().filter(|response| response.status != 503)
        });
        let response = result.await.with_context(|| self.path.clone())?;
        ensure!(response.status == 200, "{}: {} {}", self.path, response.status, response.text());
        Ok(())
    }
}

/// AES-256-CBC, with PKCS#7 padding to a multiple of `block` bytes.
fn encrypt(key: &[u8], iv: &[u8], mut bytes: Vec<u8>, block: usize) -> anyhow::Result<Vec<u8>> {
    let padding = block - bytes.len() % block;
    bytes.resize(bytes.len() + padding, u8::try_from(padding)?);
    let cipher = cbc::Encryptor::<aes::Aes256>::new_from_slices(key, iv).ok().context("the key has a wrong length")?;
    Ok(cipher.encrypt_padded_vec_mut::<NoPadding>(&bytes))
}
