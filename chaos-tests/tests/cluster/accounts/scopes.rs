//! Tests that a key can do only what its scopes allow.

use crate::support::*;

#[tokio::test]
async fn narrow_scopes_grant_no_other_routes_and_no_stored_data() -> anyhow::Result<()> {
    let cluster = Cluster::start(1).await?;
    let (_, owner) = add_account(&cluster, SITE, "olga", "owner").await?;
    let addr = &cluster.node(1).client;
    for (number, (scope, expected)) in [
        ("webhooks:read", [200, 200, 200]),
        ("webhook-endpoints:read", [200, 403, 403]),
        ("channels:read", [403, 200, 403]),
        ("llms:read", [403, 403, 200]),
    ]
    .into_iter()
    .enumerate()
    {
        let key = create_key(addr, &owner, &format!("key{number}"), &[scope]).await?;
        for (path, status) in ["/v1/webhooks", "/v1/channel-accounts", "/v1/connectors"].into_iter().zip(expected) {
            ensure!(call_any(&cluster, &key, "GET", path, None).await?.status == status, "{scope}: {path}");
        }
    }

    let add = async |token: &str, body: Value| call_ok(&cluster, token, "POST", "/v1/customers", Some(body)).await;
    call_ok(&cluster, &owner, "PUT", "/v1/attributes/visitor/plan", Some(json!({ "type": "text" }))).await?;
    let email = "ada@example.com";
    let ada =
        add(&owner, json!({ "email": email, "name": "Stored name", "attributes": { "plan": "Stored plan" } })).await?;
    let other = add(&owner, json!({ "email": "other@example.com" })).await?;
    let [session, other] = [&ada, &other].map(|customer| customer["session"].as_str().unwrap_or_default());
    let key = create_key(addr, &owner, "writer", &["conversations:write"]).await?;
    let added = add(&key, json!({ "email": email })).await?;
    ensure!(added["session"] == session && added["email"] == email && !added.to_string().contains("Stored"), "{added}");
    let conversation = format!("/v1/conversations/{session}");
    for (method, path, body) in [
        ("PUT", format!("/v1/customers/{session}"), Some(json!({ "phone": "12345" }))),
        ("POST", format!("/v1/customers/{other}/merge"), Some(json!({ "into": session }))),
        ("PUT", format!("{conversation}/attributes"), Some(json!({ "visitor": { "phone": "23456" } }))),
        ("POST", format!("{conversation}/close"), Some(json!({}))),
        ("PUT", format!("{conversation}/block"), Some(json!({}))),
        ("DELETE", format!("{conversation}/block"), None),
    ] {
        let written = call_ok(&cluster, &key, method, &path, body).await?;
        let text = written.to_string();
        ensure!(written["session"] == session && !text.contains("Stored") && !text.contains(email), "{path}: {text}");
    }
    for (path, body) in [
        (format!("/v1/customers/{session}"), json!({ "phone": "34567" })),
        (format!("{conversation}/attributes"), json!({ "visitor": { "phone": "45678" } })),
    ] {
        // The second request is a retry, so the server builds its response again.
        for _ in 0..2 {
            let written = call_with_key(addr, &key, "PUT", &path, Some(&body), Some(&path)).await?;
            ensure!(written.status == 200 && !written.text().contains("Stored"), "{path}: {}", written.text());
        }
    }
    let (path, body) = (format!("{conversation}/transcript/mail"), json!({ "to": "eve@example.com" }));
    let mailed = call_any(&cluster, &key, "POST", &path, Some(body)).await?;
    ensure!(mailed.status == 403, "{}", mailed.text());

    let reader = create_key(addr, &owner, "reader", &["conversations:read", "conversations:write"]).await?;
    ensure!(add(&reader, json!({ "email": email })).await?["name"] == "Stored name");
    Ok(())
}

#[tokio::test]
async fn a_key_for_messages_cannot_change_an_address() -> anyhow::Result<()> {
    let cluster = Cluster::start(1).await?;
    let (_, owner) = add_account(&cluster, SITE, "olga", "owner").await?;
    let key = create_key(&cluster.node(1).client, &owner, "sender", &["messages:write"]).await?;
    let (new, visitor) = Person::visitor(&cluster, 0).await?;
    visitor.client.send(new.session, "Hello").await?;
    let (conversation, details) = (format!("/v1/conversations/{}", new.session), json!({ "email": "eve@example.com" }));
    call_ok(&cluster, &key, "POST", &format!("{conversation}/events"), Some(json!({ "text": "Shipped" }))).await?;
    for (method, path, body) in [
        ("POST", "/v1/customers".to_owned(), details.clone()),
        ("PUT", format!("/v1/customers/{}", new.session), details.clone()),
        ("PUT", format!("{conversation}/attributes"), json!({ "visitor": details })),
    ] {
        ensure!(call_any(&cluster, &key, method, &path, Some(body)).await?.status == 403, "{path}");
    }
    Ok(())
}

#[tokio::test]
async fn writing_a_redacted_response_back_removes_nothing() -> anyhow::Result<()> {
    let cluster = Cluster::start(1).await?;
    let (_, owner) = add_account(&cluster, SITE, "olga", "owner").await?;
    let key = create_key(&cluster.node(1).client, &owner, "writer", &["conversations:write"]).await?;
    call_ok(&cluster, &owner, "PUT", "/v1/attributes/visitor/plan", Some(json!({ "type": "text" }))).await?;
    let ada = json!({ "email": "ada@example.com", "name": "Ada", "phone": "12345", "attributes": { "plan": "pro" } });
    call_ok(&cluster, &owner, "POST", "/v1/customers", Some(ada.clone())).await?;

    let seen = call_ok(&cluster, &key, "POST", "/v1/customers", Some(json!({ "email": ada["email"] }))).await?;
    let session = seen["session"].as_str().context("no session")?;
    let customer = format!("/v1/customers/{session}");
    let details = json!({ "name": seen["name"], "email": seen["email"], "phone": seen["phone"] });
    let mut whole = details.clone();
    whole["attributes"] = seen["attributes"].clone();
    for (method, path, body) in [
        ("PUT", customer.clone(), whole.clone()),
        ("POST", "/v1/customers".to_owned(), whole),
        ("PUT", format!("/v1/conversations/{session}/attributes"), json!({ "visitor": details, "conversation": {} })),
    ] {
        call_ok(&cluster, &key, method, &path, Some(body)).await?;
        let stored = call_ok(&cluster, &owner, "GET", &customer, None).await?;
        let is_kept = ["name", "email", "phone", "attributes"].into_iter().all(|field| stored[field] == ada[field]);
        ensure!(is_kept, "{path}: {stored}");
    }
    let removed = call_ok(&cluster, &key, "PUT", &customer, Some(json!({ "phone": null }))).await?;
    let stored = call_ok(&cluster, &owner, "GET", &customer, None).await?;
    ensure!(removed["phone"].is_null() && stored["phone"].is_null(), "null must still remove a value: {stored}");
    let renamed = call_ok(&cluster, &owner, "PUT", &customer, Some(json!({ "name": "[hidden]" }))).await?;
    ensure!(renamed["name"] == "[hidden]", "a caller who can read customers means this text: {renamed}");
    Ok(())
}
