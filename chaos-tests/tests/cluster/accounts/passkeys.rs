//! A software authenticator that registers passkeys.

use base64ct::{Base64UrlUnpadded, Encoding};
use harness::http::{Answer, Connection};
use ring::digest::{SHA256, digest};
use serde_json::{Value, json};

pub const DOMAIN: &str = "chat.shop.example";

/// Registers a passkey for [`DOMAIN`], through a proxy that serves `host`. `confirmed` is the response of
/// `POST /v1/me/sign-in/confirm`.
pub async fn register(addr: &str, host: &str, token: &str, confirmed: &Value) -> anyhow::Result<Answer> {
    register_named(addr, host, token, confirmed, "Phone").await
}

pub async fn register_named(
    addr: &str,
    host: &str,
    token: &str,
    confirmed: &Value,
    name: &str,
) -> anyhow::Result<Answer> {
    let passkey = passkey(&confirmed["passkey_challenge"])?;
    let body = json!({ "confirmation": confirmed["confirmation"], "name": name, "passkey": passkey }).to_string();
    let bearer = format!("Bearer {token}");
    let headers =
        [("Authorization", bearer.as_str()), ("Content-Type", "application/json"), ("X-Forwarded-Host", host)];
    Connection::open(addr).await?.request("POST", "/v1/me/passkeys", &headers, body.as_bytes()).await
}

/// What a browser returns for a new passkey.
fn passkey(challenge: &Value) -> anyhow::Result<Value> {
    let client = json!({ "type": "webauthn.create", "challenge": challenge, "origin": format!("https://{DOMAIN}") });
    let mut authenticator = digest(&SHA256, DOMAIN.as_bytes()).as_ref().to_vec();
    // The flags: the user is present and verified, and a credential follows. The counter and the AAGUID are 0.
    authenticator.push(0x45);
    authenticator.extend([0_u8; 20]);
    // The ID's length, the ID, and an empty COSE key, which the node does not read.
    authenticator.extend_from_slice(b"\x00\x05phone\xa0");
    let public_key = rcgen::PublicKeyData::subject_public_key_info(&rcgen::KeyPair::generate()?);
    let encode = Base64UrlUnpadded::encode_string;
    Ok(json!({ "id": encode(b"phone"), "client_data": encode(client.to_string().as_bytes()),
        "authenticator_data": encode(&authenticator), "public_key": encode(&public_key) }))
}
