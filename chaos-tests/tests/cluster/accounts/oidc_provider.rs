//! A mock OpenID Connect provider, which signs the claims that a test chooses.

use crate::channels::mock::Mock;
use crate::support::call_ok;
use anyhow::Context;
use base64ct::{Base64UrlUnpadded, Encoding};
use harness::cluster::Cluster;
use ring::rand::SystemRandom;
use ring::signature::{ECDSA_P256_SHA256_FIXED_SIGNING as ES256, EcdsaKeyPair, KeyPair};
use serde_json::{Value, json};
use std::time::SystemTime;

pub const FINISH_PATH: &str = "/v1/agents/login/sso";

pub struct Provider {
    pub mock: Mock,
    site: &'static str,
    key: EcdsaKeyPair,
}

impl Provider {
    pub fn new(mock: Mock, site: &'static str) -> anyhow::Result<Provider> {
        let url = &mock.url;
        let discovery = json!({ "issuer": url, "authorization_endpoint": url,
            "token_endpoint": format!("{url}/token"), "jwks_uri": format!("{url}/keys") });
        mock.state().pages.insert("/.well-known/openid-configuration", (200, discovery));
        let key = publish_new_key(&mock)?;
        Ok(Provider { mock, site, key })
    }

    pub fn rotate_key(&mut self) -> anyhow::Result<()> {
        self.key = publish_new_key(&self.mock)?;
        Ok(())
    }

    /// Starts a sign-in and prepares its ID token with the claims in `user`. Returns the body that finishes it.
    pub async fn authorize(&self, cluster: &Cluster, user: Value) -> anyhow::Result<Value> {
        let started = call_ok(cluster, "", "POST", &format!("/v1/sites/{}/sso", self.site), Some(json!({}))).await?;
        self.respond(&started, &user)
    }

    /// Like `authorize`, for a flow that has been started.
    pub fn respond(&self, started: &Value, user: &Value) -> anyhow::Result<Value> {
        let url = reqwest::Url::parse(started["url"].as_str().context("no URL")?)?;
        let parameter = |name: &str| url.query_pairs().find(|(key, _)| key == name).map(|(_, value)| value);

        let now_s = SystemTime::UNIX_EPOCH.elapsed()?.as_secs();
        let mut claims = json!({ "iss": self.mock.url, "aud": "everdesk", "iat": now_s, "exp": now_s + 600,
            "nonce": parameter("nonce"), "email_verified": true });
        for (name, value) in user.as_object().context("the claims are not an object")? {
            claims[name] = value.clone();
        }
        let signed = [json!({ "alg": "ES256" }), claims].map(|part| encode(part.to_string().as_bytes())).join(".");
        let signature = self.key.sign(&SystemRandom::new(), signed.as_bytes()).ok().context("cannot sign")?;
        let tokens = json!({ "id_token": format!("{signed}.{}", encode(signature.as_ref())) });
        self.mock.state().pages.insert("/token", (200, tokens));

        let result = json!({ "flow": started["flow"], "site": self.site, "code": "1", "state": parameter("state") });
        Ok(result)
    }
}

/// Replaces the provider's key set.
fn publish_new_key(mock: &Mock) -> anyhow::Result<EcdsaKeyPair> {
    let random = SystemRandom::new();
    let pkcs8 = EcdsaKeyPair::generate_pkcs8(&ES256, &random).ok().context("no key was generated")?;
    let key = EcdsaKeyPair::from_pkcs8(&ES256, pkcs8.as_ref(), &random).ok().context("the key is invalid")?;
    let (x, y) = key.public_key().as_ref()[1..].split_at(32);
    let keys = json!({ "keys": [{ "kty": "EC", "crv": "P-256", "x": encode(x), "y": encode(y) }] });
    mock.state().pages.insert("/keys", (200, keys));
    Ok(key)
}

fn encode(bytes: &[u8]) -> String {
    Base64UrlUnpadded::encode_string(bytes)
}
