//! Tests that an owner's sign-in in a browser fills the site's `base_url`.

use super::passkeys;
use super::sign_in::confirm;
use crate::support::*;
use harness::http::Connection;

/// Signs in as the page at `origin` does through a proxy. Returns the token.
async fn post_from(cluster: &Cluster, origin: &str, path: &str, body: Value) -> anyhow::Result<String> {
    let headers = [("Origin", origin), ("Sec-Fetch-Site", "same-origin"), ("Content-Type", "application/json")];
    let mut connection = Connection::open(&cluster.node(1).client).await?;
    let response = connection.request("POST", path, &headers, body.to_string().as_bytes()).await?;
    Ok(json_of(&response)?["token"].as_str().with_context(|| response.text())?.to_owned())
}

#[tokio::test]
async fn owners_sign_ins_fill_the_base_url_until_it_is_public_or_chosen() -> anyhow::Result<()> {
    const LOCAL: &str = "http://localhost:8080";
    const PUBLIC: &str = "https://desk.shop.example";
    const CHOSEN: &str = "http://10.0.0.5";
    let cluster = Cluster::start(1).await?;
    let link = std::fs::read_to_string(cluster.node(1).data_dir.join("setup-link"))?;
    let setup = json!({ "link": link, "site": "tents", "name": "olga", "password": PASSWORD });
    let owner = post_from(&cluster, LOCAL, "/v1/setup", setup).await?;
    let base_url = async || anyhow::Ok(call_ok(&cluster, &owner, "GET", "/v1/mail", None).await?["base_url"].clone());
    ensure!(base_url().await? == LOCAL, "the setup did not fill it");

    add_account(&cluster, "tents", "adam", "admin").await?;
    let sign_in = async |name: &str, origin: &str| {
        let login = json!({ "site": "tents", "name": name, "password": PASSWORD });
        post_from(&cluster, origin, "/v1/agents/login", login).await?;
        base_url().await
    };
    ensure!(sign_in("adam", PUBLIC).await? == LOCAL);
    for origin in [PUBLIC, LOCAL, "https://other.shop.example"] {
        ensure!(sign_in("olga", origin).await? == PUBLIC, "{origin}");
    }

    let (_, ann) = add_account(&cluster, "tents", "ann", "agent").await?;
    let confirmed = confirm(&cluster, &ann).await?;
    let added = passkeys::register(&cluster.node(1).client, passkeys::DOMAIN, &ann, &confirmed).await?;
    ensure!(added.status == 200, "a filled URL restricts passkeys: {}", added.text());

    call_ok(&cluster, &owner, "PUT", "/v1/mail", Some(json!({ "base_url": CHOSEN }))).await?;
    ensure!(sign_in("olga", PUBLIC).await? == CHOSEN);
    Ok(())
}
