//! Records and tests an agent who is linked to single sign-on, and end-to-end encryption with the SM suite.

use super::secrets::{EncryptedSession, check_decryption};
use super::*;
use crate::accounts::oidc_provider::{FINISH_PATH, Provider};
use crate::channels::callbacks::{Kind, SECRET};
use crate::channels::mock::Mock;
use everdesk_client::encryption::{SigningKey, Suite};

const FOLDER: &str = "sso-and-sm";
/// A stored identity includes its provider's URL, so the port is fixed. Nothing else uses this loopback address.
const PROVIDER: &str = "127.0.4.1:18465";
const ALLOW_PROVIDER: [&str; 2] = ["--webhook-allow", "127.0.4.1/32"];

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
    let (vault, provider) = (fill_v4::add_site(cluster, "vault").await?, start_provider().await?);
    let sso = json!({ "label": "Staff", "issuer": provider.mock.url, "client_id": "everdesk",
        "public_url": "https://chat.shop.example", "create_agents_for": "shop.example" });
    vault.put("/v1/sign-in", json!({ "require_second_factor": false, "sso": sso, "client_secret": SECRET })).await?;
    let linked_agent = sign_in(&vault.cluster, &provider, "ida@shop.example").await?;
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
    let (cluster, mut provider) = (run(cluster).await?, start_provider().await?);
    let check = async || {
        let Credentials { linked_agent, owner, encrypted } = read(&folder, "secrets.json")?;
        // This address cannot create an agent, so the sign-in succeeds only through the stored link.
        let agent = sign_in(&cluster, &provider, "ida@elsewhere.example").await?;
        ensure!(agent.is_string() && agent == linked_agent, "signed in as {agent} instead of {linked_agent}");
        check_decryption(&cluster, &owner, encrypted).await
    };
    check().await?;
    ensure!(finalize(&cluster).await?, "the data was in the newest version already");
    check().await.context("after the upgrade was finalized")?;
    compare(&cluster, &read::<Vec<Recorded>>(&folder, "answers.json")?).await?;
    provider.rotate_key()?;
    sign_in(&cluster, &provider, "ida@shop.example").await.context("after a key rotation")?;
    Box::pin(check_only_failures_count(&cluster, &provider)).await
}

async fn check_only_failures_count(cluster: &Cluster, provider: &Provider) -> anyhow::Result<()> {
    let result = provider.authorize(cluster, json!({ "sub": "u1" })).await?;
    let at_once = (0..20).map(|_| call_ok(cluster, "", "POST", FINISH_PATH, Some(result.clone())));
    futures_util::future::try_join_all(at_once).await?;
    // This causes the first failure.
    Box::pin(check_redirects(cluster, provider, &result)).await?;
    provider.mock.state().pages.insert("/token", (400, json!({ "error": "invalid_grant" })));
    for number in 1..=10 {
        let refused = call(&cluster.node(1).client, "", "POST", FINISH_PATH, Some(&result)).await?;
        let expected = if number < 10 { 422 } else { 429 };
        ensure!(refused.status == expected, "attempt {number}: {}", refused.text());
    }
    Ok(())
}

/// The token request has the client secret, so it follows a 307 only within the provider's origin.
async fn check_redirects(cluster: &Cluster, provider: &Provider, result: &Value) -> anyhow::Result<()> {
    // Only the port differs, so the node is allowed to call this address.
    let other = Mock::start_at(Kind::Api, "127.0.4.1:0").await?;
    let tokens = provider.mock.state().pages.insert("/token", (307, json!({}))).context("no tokens")?;
    for (mock, expected) in [(&provider.mock, 200), (&other, 422)] {
        mock.state().pages.insert("/moved", tokens.clone());
        provider.mock.state().location = Some(format!("{}/moved", mock.url));
        let answer = call(&cluster.node(1).client, "", "POST", FINISH_PATH, Some(result)).await?;
        ensure!(answer.status == expected, "redirect to {}: {}", mock.url, answer.text());
    }
    ensure!(other.state().requests.is_empty(), "the token request went to another origin");
    Ok(())
}

async fn start_provider() -> anyhow::Result<Provider> {
    Provider::new(Mock::start_at(Kind::Api, PROVIDER).await?, "vault")
}

/// Signs the provider's only user in to the site `vault`, and returns their agent ID.
async fn sign_in(cluster: &Cluster, provider: &Provider, email: &str) -> anyhow::Result<Value> {
    let result = provider.authorize(cluster, json!({ "sub": "u1", "email": email })).await?;
    Ok(call_ok(cluster, "", "POST", FINISH_PATH, Some(result)).await?["agent"].take())
}
