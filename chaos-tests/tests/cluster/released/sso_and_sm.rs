//! Records and tests an agent who is linked to single sign-on, and end-to-end encryption with the SM suite.

use super::secrets::{EncryptedSession, check_decryption};
use super::*;
use crate::rest_api::channels::callbacks::{Kind, SECRET};
use crate::rest_api::channels::mock::Mock;
use base64ct::{Base64UrlUnpadded, Encoding};
use everdesk_client::encryption::{SigningKey, Suite};
use ring::rand::SystemRandom;
use ring::signature::{ECDSA_P256_SHA256_FIXED_SIGNING as ES256, EcdsaKeyPair, KeyPair};

const FOLDER: &str = "sso-and-sm";
/// A stored identity includes its provider's URL, so the port is fixed. Nothing else uses this loopback address.
const PROVIDER: &str = "127.0.4.1:18465";
const ALLOW_PROVIDER: [&str; 2] = ["--webhook-allow", "127.0.4.1/32"];
const FINISH_PATH: &str = "/v1/agents/login/sso";

#[derive(Serialize, Deserialize)]
struct Credentials {
    linked_agent: Value,
    owner: String,
    encrypted: EncryptedSession,
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "records a release with its own binary"]
async fn record_release_sso_and_sm_data() -> anyhow::Result<()> {
    let (out, mut cluster) = (record::out_directory()?.join(FOLDER), Cluster::empty(&["--shards", "2"])?);
    cluster.args.extend(ALLOW_PROVIDER.map(str::to_owned));
    let cluster = run(cluster).await?;
    let demo = fill::demo_site(&cluster).await?;
    let (vault, provider) = (fill_v4::add_site(cluster, "vault").await?, Provider::start().await?);
    let sso = json!({ "label": "Staff", "issuer": provider.mock.url, "client_id": "everdesk",
        "public_url": "https://chat.shop.example", "create_agents_for": "shop.example" });
    vault.put("/v1/sign-in", json!({ "require_second_factor": false, "sso": sso, "client_secret": SECRET })).await?;
    let linked_agent = provider.sign_in(&vault.cluster, "ida@shop.example").await?;
    let encrypted = fill_v4::end_to_end(&vault, &SigningKey::generate(Suite::Sm)).await?;

    record::back_up(&vault.cluster).await?;
    record::save(vault.cluster, demo, &out).await?;
    let credentials = Credentials { linked_agent, owner: vault.owner.token, encrypted };
    Ok(std::fs::write(out.join("secrets.json"), serde_json::to_vec(&credentials)?)?)
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn third_release_sso_link_and_sm_keys_work() -> anyhow::Result<()> {
    let folder = released(4).join(FOLDER);
    let mut cluster = unpack_cluster(&folder)?;
    cluster.args.extend(ALLOW_PROVIDER.map(str::to_owned));
    let (cluster, mut provider) = (run(cluster).await?, Provider::start().await?);
    let check = async || {
        let Credentials { linked_agent, owner, encrypted } = read(&folder, "secrets.json")?;
        // This address cannot create an agent, so the sign-in succeeds only through the stored link.
        let agent = provider.sign_in(&cluster, "ida@elsewhere.example").await?;
        ensure!(agent.is_string() && agent == linked_agent, "signed in as {agent} instead of {linked_agent}");
        check_decryption(&cluster, &owner, encrypted).await
    };
    check().await?;
    ensure!(finalize(&cluster).await?, "the data was in the newest version already");
    check().await.context("after the upgrade was finalized")?;
    compare(&cluster, &read::<Vec<Recorded>>(&folder, "answers.json")?).await?;
    provider.key = publish_new_key(&provider.mock)?;
    provider.sign_in(&cluster, "ida@shop.example").await.context("after a key rotation")?;
    Box::pin(check_only_failures_count(&cluster, &provider)).await
}

async fn check_only_failures_count(cluster: &Cluster, provider: &Provider) -> anyhow::Result<()> {
    let result = provider.authorize(cluster, "ida@shop.example").await?;
    let at_once = (0..20).map(|_| call_ok(cluster, "", "POST", FINISH_PATH, Some(result.clone())));
    futures_util::future::try_join_all(at_once).await?;
    provider.mock.state().pages.insert("/token", (400, json!({ "error": "invalid_grant" })));
    for number in 0..=10 {
        let refused = call(&cluster.node(1).client, "", "POST", FINISH_PATH, Some(&result)).await?;
        let expected = if number < 10 { 422 } else { 429 };
        ensure!(refused.status == expected, "attempt {number}: {}", refused.text());
    }
    Ok(())
}

/// An OpenID Connect provider with one user.
struct Provider {
    mock: Mock,
    key: EcdsaKeyPair,
}

impl Provider {
    async fn start() -> anyhow::Result<Provider> {
        let mock = Mock::start_at(Kind::Api, PROVIDER).await?;
        let url = &mock.url;
        let discovery = json!({ "issuer": url, "authorization_endpoint": url,
            "token_endpoint": format!("{url}/token"), "jwks_uri": format!("{url}/keys") });
        mock.state().pages.insert("/.well-known/openid-configuration", (200, discovery));
        let key = publish_new_key(&mock)?;
        Ok(Provider { mock, key })
    }

    /// Signs the user in to the site `vault`, and returns their agent ID.
    async fn sign_in(&self, cluster: &Cluster, email: &str) -> anyhow::Result<Value> {
        let result = self.authorize(cluster, email).await?;
        Ok(call_ok(cluster, "", "POST", FINISH_PATH, Some(result)).await?["agent"].take())
    }

    /// Starts a sign-in and prepares its ID token. Returns the body that finishes it.
    async fn authorize(&self, cluster: &Cluster, email: &str) -> anyhow::Result<Value> {
        let started = call_ok(cluster, "", "POST", "/v1/sites/vault/sso", Some(json!({}))).await?;
        let url = reqwest::Url::parse(started["url"].as_str().context("no URL")?)?;
        let parameter = |name: &str| url.query_pairs().find(|(key, _)| key == name).map(|(_, value)| value);

        let now_s = now_ms()? / 1_000;
        let claims = json!({ "iss": self.mock.url, "aud": "everdesk", "sub": "u1", "iat": now_s, "exp": now_s + 600,
            "nonce": parameter("nonce"), "email": email, "email_verified": true });
        let signed = [json!({ "alg": "ES256" }), claims].map(|part| encode(part.to_string().as_bytes())).join(".");
        let signature = self.key.sign(&SystemRandom::new(), signed.as_bytes()).ok().context("cannot sign")?;
        let tokens = json!({ "id_token": format!("{signed}.{}", encode(signature.as_ref())) });
        self.mock.state().pages.insert("/token", (200, tokens));

        let result = json!({ "flow": started["flow"], "site": "vault", "code": "1", "state": parameter("state") });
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
