//! Tests the stored data of a release that no response shows: secrets, keys, modules and the HTTPS certificate.

use super::*;
use crate::channels::callbacks::SECRET;
use crate::https::{DOMAIN, LISTEN_FLAGS};
use base64ct::{Base64, Encoding};
use everdesk_client::encryption::{AgentSession, DeviceKey, KeyringApi, VisitorSession};
use harness::http::Connection;
use proto::client::Event;
use totp_rs::{Builder, Secret};

/// The texts of the end-to-end encrypted conversation.
pub const QUESTION: &str = "What is my balance?";
pub const REPLY: &str = "It is 17 euros.";

/// An end-to-end encrypted session, and the keys of its visitor and its agent.
pub type EncryptedSession = (SessionId, VisitorSession, DeviceKey);

/// The credentials and keys that the users of the recorded cluster have kept.
#[derive(Serialize, Deserialize)]
pub struct Secrets {
    pub shop_owner: String,
    pub agent_totp: String,
    pub operator_totp: String,
    pub vault_owner: String,
    /// The end-to-end encrypted session, and the keys of its visitor and its agent.
    pub session: SessionId,
    pub visitor: VisitorSession,
    pub device: DeviceKey,
}

/// The code that an authenticator app shows now.
pub fn totp_code(secret: &str) -> anyhow::Result<String> {
    let totp = Builder::new().with_secret(Secret::try_from_base32(secret)?).build()?;
    Ok(totp.generate(now_ms()? / 1_000).to_string())
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn third_release_secrets_work_after_the_upgrade() -> anyhow::Result<()> {
    check_secrets(&released(4)).await
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn fourth_release_secrets_work_after_the_upgrade() -> anyhow::Result<()> {
    check_secrets(&released(5)).await
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn fifth_release_secrets_work_after_the_upgrade() -> anyhow::Result<()> {
    check_secrets(&released(6)).await
}

async fn check_secrets(folder: &Path) -> anyhow::Result<()> {
    // This certificate authority never responds, so the node can serve only the stored certificate.
    let authority = tokio::net::TcpListener::bind("127.0.0.1:0").await?;
    let directory = format!("https://{}/dir", authority.local_addr()?);
    let mut cluster = unpack_cluster(folder)?;
    let flags = LISTEN_FLAGS.into_iter().chain(["--domain", DOMAIN, "--acme-directory", &directory]);
    cluster.args.extend(flags.map(str::to_owned));
    let cluster = run(cluster).await?;
    let secrets: Secrets = read(folder, "secrets.json")?;
    finalize(&cluster).await?;

    let has_certificate = async || cluster.status(1).await.ok()?.raw["https"][0]["expires_ms"].as_u64();
    wait::until("the node serves the stored certificate", WAIT_TIMEOUT, has_certificate).await?;
    check_second_factors(&cluster, &secrets).await?;
    check_extensions(&cluster, &secrets.shop_owner).await?;
    check_decryption(&cluster, &secrets.vault_owner, (secrets.session, secrets.visitor, secrets.device)).await
}

async fn check_second_factors(cluster: &Cluster, secrets: &Secrets) -> anyhow::Result<()> {
    let node = cluster.node(1);
    let login = json!({ "site": "shop", "name": "tom", "password": PASSWORD });
    let refusal = json_of(&call(&node.client, "", "POST", "/v1/agents/login", Some(&login)).await?)?;
    let code = json!({ "ticket": refusal["ticket"], "code": totp_code(&secrets.agent_totp)? });
    call_ok(cluster, "", "POST", "/v1/agents/login/code", Some(code)).await?;

    let basic = format!("Basic {}", Base64::encode_string(format!("admin:{PASSWORD}").as_bytes()));
    let code = totp_code(&secrets.operator_totp)?;
    let headers = [("Authorization", basic.as_str()), ("Everdesk-Code", &code)];
    let response =
        Connection::open(&node.admin).await?.request("POST", "/admin/v1/totp/sign-in", &headers, b"").await?;
    ensure!(json_of(&response)?["token"].is_string(), "{}", response.text());
    Ok(())
}

/// Checks a channel's secret, a bot's model file and a plug-in's module.
async fn check_extensions(cluster: &Cluster, owner: &str) -> anyhow::Result<()> {
    let path = format!("/v1/channels/shop/whatsapp?hub.mode=subscribe&hub.verify_token={SECRET}&hub.challenge=echo");
    ensure!(Request::new("", path).send(cluster).await? == "echo");

    let question = json!({ "text": "These boots pinch" });
    let is_answered = async || {
        let test = call_ok(cluster, owner, "POST", "/v1/bots/from-file/test", Some(question.clone())).await.ok()?;
        (test["step"] == "knowledge").then_some(())
    };
    wait::until("the bot answers with its model file", WAIT_TIMEOUT, is_answered).await?;

    let new = http::create_visitor(&cluster.node(1).client, "shop").await?;
    let visitor = Person::start(Config::new(cluster.clients_from(0), new.token, Party::Visitor(new.visitor)));
    let ack = tokio::time::timeout(WAIT_TIMEOUT, visitor.client.send(new.session, "4111")).await??;
    ensure!(ack.text.as_deref() == Some("****"), "the filter did not run: {ack:?}");
    Ok(())
}

pub async fn check_decryption(cluster: &Cluster, owner: &str, encrypted: EncryptedSession) -> anyhow::Result<()> {
    let (session, mut visitor, mut device) = encrypted;
    let site_secrets = device.unlock(&KeyringApi::new(&cluster.node(1).client, owner).get().await?)?;
    let page = Request::new(owner, format!("/v1/conversations/{session}/events")).send(cluster).await?;
    let text = page["events"].to_string();
    let events: Vec<Event<'_>> = serde_json::from_str(&text)?;
    let encrypted: Vec<_> = events.iter().filter(|event| event.encrypted().is_some()).collect();
    let [question, reply] = encrypted[..] else { anyhow::bail!("expected two encrypted messages: {page}") };
    ensure!(AgentSession::new(session).decrypt(&site_secrets, question)?.text == QUESTION);
    ensure!(visitor.decrypt(reply)?.text == REPLY);
    Ok(())
}
