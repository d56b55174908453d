//! Tests the rate limits of sends, uploads and new visitors.

use super::*;
use futures_util::future::try_join_all;

/// Sends until the node refuses. Returns the number of acks, and the error.
async fn flood(socket: &mut Socket, session: &str, round: u32, text: &str) -> anyhow::Result<(u32, Value)> {
    for sent in 0..300 {
        let frame =
            json!({ "id": 2 + sent, "send": { "session": session, "cid": format!("{round}-{sent}"), "text": text } });
        let response = socket.ask(&frame, DEFAULT_TIMEOUT, &mut Vec::new()).await?;
        if response["ack"].is_null() {
            return Ok((sent, response["error"].clone()));
        }
    }
    Ok((300, Value::Null))
}

#[tokio::test]
async fn new_cluster_enforces_rate_limits_across_reconnects() -> anyhow::Result<()> {
    let cluster = start().await?;
    let addr = &cluster.node(1).client;
    let visitor = http::create_visitor(addr, SITE).await?;
    let (session, text) = (visitor.session.to_string(), "x".repeat(16 << 10));
    let (sent, error) = flood(&mut Socket::hello(addr, &visitor.token, None).await?, &session, 1, &text).await?;
    ensure!((64..100).contains(&sent) && error["code"] == "rate_limited", "{sent}: {error}");
    ensure!(error["retry_after_ms"].as_u64() > Some(0), "{error}");
    let (sent, error) = flood(&mut Socket::hello(addr, &visitor.token, None).await?, &session, 2, &text).await?;
    ensure!(sent < 10 && error["code"] == "rate_limited", "{sent}: {error}");
    let mut statuses = Vec::new();
    for _ in 0..24 {
        statuses.push(upload(&cluster, &visitor.token, 10).await?.status);
    }
    ensure!(statuses[..16] == [200; 16] && statuses.contains(&429), "{statuses:?}");
    Ok(())
}

#[tokio::test]
async fn a_new_visitor_does_not_reset_the_upload_limits_of_an_address() -> anyhow::Result<()> {
    for limit in ["address_uploads", "address_upload_mib"] {
        let cluster = start().await?;
        set(&cluster, &format!("{limit}_per_minute"), "1").await?;
        set(&cluster, &format!("{limit}_burst"), "2").await?;
        let mut statuses = Vec::new();
        for _ in 0..5 {
            let visitor = http::create_visitor(&cluster.node(1).client, SITE).await?;
            statuses.push(upload(&cluster, &visitor.token, 10).await?.status);
        }
        ensure!(statuses[..2] == [200; 2] && statuses[4] == 429, "{limit}: {statuses:?}");
    }
    Ok(())
}

#[tokio::test]
async fn help_center_is_limited_by_address_and_by_site() -> anyhow::Result<()> {
    let cluster = start().await?;
    let (_, owner) = add_account(&cluster, SITE, "olga", "owner").await?;
    crate::support::call_ok(&cluster, &owner, "PUT", "/v1/appearance", Some(json!({ "help_center": true }))).await?;
    let path = format!("/v1/sites/{SITE}/articles");
    // Requests from the proxy itself have no public address.
    for (limit, headers) in [("address_articles", &[("X-Forwarded-For", ADDRESS)][..]), ("site_articles", &[][..])] {
        let status = async || Some(harness::http::get(&cluster.node(1).client, &path, headers).await.ok()?.status);
        ensure!(status().await == Some(200), "{limit}");
        set(&cluster, &format!("{limit}_per_minute"), "1").await?;
        set(&cluster, &format!("{limit}_burst"), "2").await?;
        let is_limited = async || (status().await == Some(429)).then_some(());
        wait::until(limit, DEFAULT_TIMEOUT, is_limited).await?;
    }
    Ok(())
}

#[tokio::test]
async fn a_limited_send_arrives_once_and_in_order() -> anyhow::Result<()> {
    let cluster = start().await?;
    set(&cluster, "visitor_sends_burst", "2").await?;
    set(&cluster, "visitor_sends_per_minute", "600").await?;
    let (created, visitor) = Person::visitor(&cluster, 0).await?;
    let texts: Vec<String> = (0..20).map(|number| format!("message {number}")).collect();
    let acks = try_join_all(texts.iter().map(|text| visitor.client.send(created.session, text.as_str()))).await?;
    ensure!(acks.is_sorted_by(|one, next| one.seq < next.seq) && acks.iter().all(|ack| !ack.dup), "{acks:?}");
    let limited = cluster.metric(1, r#"chat_errors_sent_total{code="rate_limited"}"#).await?;
    ensure!(limited > 0.0, "nothing was limited");
    visitor.check()
}

#[tokio::test]
async fn a_key_above_its_rate_gets_429_and_can_still_read() -> anyhow::Result<()> {
    let cluster = start().await?;
    set(&cluster, "key_sends_burst", "1").await?;
    set(&cluster, "key_sends_per_minute", "1").await?;
    let addr = &cluster.node(1).client;
    let (_, owner) = add_account(&cluster, SITE, "olga", "owner").await?;
    let key = create_key(addr, &owner, "crm", &["conversations:read", "conversations:write"]).await?;
    let (created, visitor) = Person::visitor(&cluster, 0).await?;
    visitor.client.send(created.session, "hello").await?;
    let (path, body) = (format!("/v1/conversations/{}/events", created.session), json!({ "text": "hi" }));
    ensure!(call(addr, &key, "POST", &path, Some(&body)).await?.status < 300);
    let limited = call(addr, &key, "POST", &path, Some(&body)).await?;
    ensure!(limited.status == 429 && limited.head.contains("retry-after"), "{}", limited.text());
    ensure!(call(addr, &key, "GET", &path, None).await?.status == 200);
    Ok(())
}

pub(super) fn proof_of_work_body(refusal: &Value) -> anyhow::Result<Value> {
    let challenge = serde_json::from_value(refusal["challenge"].clone()).with_context(|| refusal.to_string())?;
    let solution = altcha::solve_challenge(altcha::SolveChallengeOptions::new(&challenge))?.context("not solved")?;
    Ok(json!({ "altcha": { "challenge": challenge, "solution": solution } }))
}

#[tokio::test]
async fn limited_address_can_create_visitors_with_proof_of_work() -> anyhow::Result<()> {
    let cluster = start().await?;
    set(&cluster, "address_visitors_burst", "1").await?;
    set(&cluster, "address_visitors_per_minute", "1").await?;
    let solution = proof_of_work_body(&new_visitor_gets(&cluster, 429).await?)?;
    let status =
        async |address, body: &Value| new_visitor(&cluster, address, body).await.map(|response| response.status);
    ensure!(status("203.0.113.8", &json!({})).await? == 200, "another address has its own count");
    ensure!(status("203.0.113.8", &solution).await? == 429, "a solution is valid for one address only");
    let mut wrong_solution = solution.clone();
    wrong_solution["altcha"]["solution"]["derivedKey"] = "00".repeat(32).into();
    ensure!(status(ADDRESS, &wrong_solution).await? == 429);
    ensure!(status(ADDRESS, &solution).await? == 200);
    ensure!(status(ADDRESS, &solution).await? == 429, "a solution works once");
    let mut challenges = 0;
    while !json_of(&new_visitor(&cluster, ADDRESS, &json!({})).await?)?["challenge"].is_null() {
        challenges += 1;
        ensure!(challenges < 20, "challenges must stop at ten times the rate limit");
    }
    for _ in 0..3 {
        ensure!(status("10.0.0.1", &json!({})).await? == 200, "private addresses have no limit");
    }
    Ok(())
}

#[tokio::test]
async fn upgraded_cluster_enforces_limits_unless_set_to_observe() -> anyhow::Result<()> {
    let cluster = crate::released::start(3).await?;
    let addr = &cluster.node(1).client;
    let visitor = http::create_visitor(addr, SITE).await?;
    let mut socket = Socket::hello(addr, &visitor.token, None).await?;
    let session = visitor.session.to_string();
    ensure!(flood(&mut socket, &session, 1, "hi").await?.1["code"] == "rate_limited");
    cluster.command(&["admin", "settings", "set", "rate_limits", "--value", "observe"], "").await?;
    ensure!(flood(&mut socket, &session, 2, "hi").await? == (300, Value::Null));
    ensure!(cluster.metric(1, r#"chat_rate_limited_total{limit="visitor_sends",mode="observe"}"#).await? > 0.0);
    Ok(())
}
