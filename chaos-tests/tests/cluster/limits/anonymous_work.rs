//! Tests that callers without a token cannot exhaust a node's memory or socket slots.

use super::*;
use crate::support::PASSWORD;
use futures_util::future::{join_all, select_all};
use futures_util::stream::{FuturesUnordered, StreamExt};

/// Sends most of a body, and waits for the response.
async fn stall(addr: &str, path: &str, headers: &str, length: usize) -> anyhow::Result<Answer> {
    let head = format!("POST {path} HTTP/1.1\r\nHost: x\r\n{headers}Content-Length: {length}\r\n\r\n");
    Connection::open(addr).await?.raw(&[head.into_bytes(), vec![b' '; length - 1]].concat()).await
}

#[tokio::test]
async fn unfinished_request_bodies_are_refused_within_the_budget() -> anyhow::Result<()> {
    let cluster = start().await?;
    let node = cluster.node(1);
    let from = format!("X-Forwarded-For: {ADDRESS}\r\n");
    let operator = format!("Authorization: Bearer {}\r\n", cluster.admin_token()?);
    let flood = join_all((0..40).map(|_| stall(&node.client, "/v1/poll", &from, 256 << 10)));
    let others = join_all([
        stall(&node.client, "/v1/agents/login", &from, 100),
        stall(&node.client, "/v1/poll", "Connection: upgrade\r\nUpgrade: websocket\r\n", 100),
        stall(&node.admin, "/admin/v1/sites", &operator, 100),
    ]);
    let empty = json!({});
    let (flood, others, visitor) = tokio::join!(flood, others, new_visitor(&cluster, ADDRESS, &empty));
    ensure!(visitor?.status == 200, "a small body must still be accepted");
    let statuses: Vec<u16> = flood.into_iter().flatten().map(|response| response.status).collect();
    let count = |status| statuses.iter().filter(|one| **one == status).count();
    ensure!(count(400) <= 16 && count(503) > 0, "4 MiB of bodies must time out and the rest be refused: {statuses:?}");
    for (response, status) in others.into_iter().zip([400, 400, 503]) {
        let response = response?;
        ensure!(
            response.status == status && response.text().contains("timed out waiting for the request body"),
            "{}",
            response.text()
        );
    }
    Ok(())
}

#[tokio::test]
async fn profile_pictures_count_as_uploads() -> anyhow::Result<()> {
    let cluster = start().await?;
    let (addr, (_, token)) = (&cluster.node(1).client, add_account(&cluster, SITE, "ann", "agent").await?);
    let head =
        format!("PUT /v1/me/picture HTTP/1.1\r\nHost: x\r\nAuthorization: Bearer {token}\r\nContent-Length: 9\r\n\r\n");
    let unfinished = (0..9).map(|_| Box::pin(async { Connection::open(addr).await?.raw(head.as_bytes()).await }));
    let ninth = select_all(unfinished).await.0?;
    ensure!(ninth.status == 503 && ninth.text().contains("too many concurrent uploads"), "{}", ninth.text());
    Ok(())
}

#[tokio::test]
async fn a_login_flood_from_one_address_does_not_keep_agents_out() -> anyhow::Result<()> {
    let cluster = start().await?;
    cluster.add_agent("ann", PASSWORD).await?;
    let log_in = async |address: &str, name: String| {
        let body = json!({ "site": SITE, "name": name, "password": PASSWORD }).to_string();
        let headers = [("X-Forwarded-For", address), ("Content-Type", "application/json")];
        let mut connection = Connection::open(&cluster.node(1).client).await?;
        anyhow::Ok(connection.request("POST", "/v1/agents/login", &headers, body.as_bytes()).await?.status)
    };
    ensure!(log_in(ADDRESS, "ann".into()).await? == 200);
    let mut flood: FuturesUnordered<_> = (0..300).map(|number| log_in(ADDRESS, format!("x{number}"))).collect();
    while flood.next().await.context("the address was never limited")?? != 429 {}
    for address in [ADDRESS, "203.0.113.8"] {
        ensure!(log_in(address, "ann".into()).await? == 200, "from {address}");
    }
    let checked = cluster.metric(1, r#"chat_gateway_logins_total{outcome="unauthorized"}"#).await?;
    ensure!(checked < 190.0, "ann waited behind {checked} of the 200 admitted guesses");
    Ok(())
}

#[tokio::test]
async fn polls_without_a_hello_are_evicted_and_time_out() -> anyhow::Result<()> {
    // With 512 files the node has 360 socket slots, and half of them are available to sockets without a hello.
    let cluster = Cluster::start_one_with_prefix(&["/usr/bin/prlimit", "--nofile=512"], &["--shards", "1"]).await?;
    let addr = &cluster.node(1).client;
    let visitor = http::create_visitor(addr, SITE).await?;
    let mut connection = Connection::open(addr).await?;
    for _ in 0..400 {
        connection.request("POST", "/v1/poll", &[], b"").await?;
    }
    let _socket = Socket::hello(addr, &visitor.token, None).await.context("a visitor during the flood")?;
    wait::until("only the visitor is left", Duration::from_secs(12), async || {
        (cluster.metric(1, "chat_active_connections").await.ok()? < 1.5).then_some(())
    })
    .await
}

#[tokio::test]
async fn unlisted_origin_cannot_frame_the_widget_or_connect() -> anyhow::Result<()> {
    let cluster = start().await?;
    let addr = &cluster.node(1).client;
    admin_call(&cluster, "POST", "/admin/v1/sites", &json!({ "name": "other" })).await?;
    let (_, owner) = add_account(&cluster, SITE, "olga", "owner").await?;
    let origins = json!({ "origins": ["https://shop.example"] });
    ensure!(call(addr, &owner, "PUT", "/v1/appearance", Some(&origins)).await?.status == 200);
    for path in ["/widget/", "/widget/?site=demo&site=demo", "/widget/?site=", "/widget/index.html"] {
        let page = call(addr, "", "GET", path, None).await?;
        ensure!(page.head.contains("frame-ancestors 'self'") && !page.head.contains("shop"), "{path}: {}", page.head);
    }
    let token = http::create_visitor(addr, SITE).await?.token;
    let hello = json!({ "id": 1, "hello": { "token": token, "device": "d" } });
    let own = format!("http://{addr}");
    for (origin, expected) in
        [("https://evil.example", "forbidden"), ("https://shop.example", "welcome"), (&own, "welcome")]
    {
        let mut socket = Socket::open_with(addr, &[("origin", origin)]).await?;
        let response = socket.ask(&hello, DEFAULT_TIMEOUT, &mut Vec::new()).await?.to_string();
        ensure!(response.contains(expected), "{origin}: {response}");
        let mut connection = Connection::open(addr).await?;
        let opened =
            connection.request("POST", "/v1/poll", &[("Origin", origin)], hello.to_string().as_bytes()).await?;
        let path = format!("/v1/poll/{}", json_of(&opened)?["connection"].as_str().context("no connection")?);
        let response = connection.request("GET", &path, &[], b"").await?.text();
        ensure!(response.contains(expected), "{origin} by polling: {response}");
    }
    Ok(())
}
