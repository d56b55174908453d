//! Tests that a key without `conversations:read` cannot read a conversation by email.

use super::*;

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_write_only_key_cannot_choose_who_reads_a_conversation() -> anyhow::Result<()> {
    let mail = MailSite::with_nodes(1).await?;
    let (cluster, addr) = (&mail.cluster, &mail.cluster.node(1).client);
    let key = create_key(addr, &mail.owner, "writer", &["conversations:write"]).await?;
    let reader = create_key(addr, &mail.owner, "reader", &["conversations:read", "conversations:write"]).await?;
    let send = async |token: &str, session: SessionId| {
        let path = format!("/v1/conversations/{session}/transcript/mail");
        anyhow::Ok(mail.call(token, "POST", &path, Some(json!({}))).await?.status)
    };
    let (zoe, _, _zoes_page) = mail.verified_visitor().await?;
    let (ada, _, _adas_page) = mail.unverified_visitor("ada@example.org").await?;
    ensure!([send(&key, zoe).await?, send(&key, ada).await?] == [204, 204], "the customers' own addresses");

    let eve = json!({ "email": "eve@example.org" });
    for (method, path, body, session, name) in [
        ("PUT", format!("/v1/customers/{zoe}"), eve, zoe, "eve"),
        ("POST", "/v1/customers".to_owned(), json!({ "session": ada, "email": "eve2@example.org" }), ada, "eve2"),
        (
            "PUT",
            format!("/v1/conversations/{ada}/attributes"),
            json!({ "visitor": { "email": "eve3@example.org" } }),
            ada,
            "eve3",
        ),
    ] {
        call_ok(cluster, &key, method, &path, Some(body)).await?;
        let view = format!("/v1/conversations/{session}");
        wait::until("the address is stored", DEFAULT_TIMEOUT, async || {
            let view = mail.call_ok("GET", &view, None).await.ok()?;
            (view["attributes"]["visitor"]["email"] == format!("{name}@example.org")).then_some(())
        })
        .await?;
        ensure!(send(&key, session).await? == 403, "{path}");
    }
    ensure!(send(&reader, zoe).await? == 204);
    mail.call_ok("PUT", &format!("/v1/customers/{ada}"), Some(json!({ "email": "ada@work.example" }))).await?;
    ensure!(send(&key, ada).await? == 204, "an agent has set this address");

    let close = async |token: &str, session: SessionId| {
        call_ok(cluster, token, "POST", &format!("/v1/conversations/{session}/close"), Some(json!({}))).await
    };
    let (hidden, shown) = (close(&key, zoe).await?, close(&reader, zoe).await?);
    ensure!(hidden.get("identity").is_none() && shown["identity"]["user"] == "u17", "{hidden} {shown}");
    Ok(())
}
