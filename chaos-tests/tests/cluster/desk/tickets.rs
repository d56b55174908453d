//! Tests tickets and SLA targets per channel through the API. Their logic is tested in the crate `chat`.

use crate::support::*;

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn tickets_are_numbered_marked_and_counted_by_channel() -> anyhow::Result<()> {
    let cluster = Cluster::start(1).await?;
    let (_, sue) = add_account(&cluster, SITE, "sue", "supervisor").await?;
    let get = async |path: &str| call_ok(&cluster, &sue, "GET", path, None).await;
    let put = async |path: &str, body: Value| call_ok(&cluster, &sue, "PUT", path, Some(body)).await;
    let (new, visitor) = Person::visitor(&cluster, 0).await?;
    visitor.client.send(new.session, "Where is my parcel?".to_owned()).await?;
    let (by_session, ticket) =
        (format!("/v1/tickets?sessions={}", new.session), format!("/v1/conversations/{}/ticket", new.session));
    let is_numbered = async || (get(&by_session).await.ok()?["tickets"][0]["number"] == 1).then_some(());
    wait::until("the conversation has a number", DEFAULT_TIMEOUT, is_numbered).await?;
    let counts = get("/v1/inbox/counts").await?;
    ensure!(counts["channels"] == json!([{ "channel": "web", "open": 0, "waiting": 1 }]), "{counts}");

    let channels = json!([{ "channel": "web", "first_response_seconds": 7200, "next_response_seconds": null }]);
    put("/v1/sla", json!({ "channels": channels })).await?;
    put("/v1/sla", json!({ "first_response_seconds": 60 })).await?;
    ensure!(get("/v1/sla").await?["channels"] == channels, "settings without channels keep them");
    let has_target = async || {
        let line = get("/v1/inbox").await.ok()?["lines"][0].clone();
        (line["sla"]["due_ms"].as_u64()? == line["waits_since_ms"].as_u64()? + 7_200_000).then_some(())
    };
    wait::until("the channel's target applies", DEFAULT_TIMEOUT, has_target).await?;

    put(&ticket, json!({ "priority": "urgent" })).await?;
    let closed = put(&ticket, json!({ "spam": true })).await?;
    ensure!(closed["state"] == "closed", "{closed}");
    let found = get("/v1/tickets?number=1").await?;
    ensure!(found == get(&by_session).await?, "{found}");
    ensure!(found["tickets"][0]["priority"] == "urgent" && found["tickets"][0]["spam"] == true, "{found}");
    ensure!(get("/v1/tickets?number=2").await?["tickets"] == json!([]));

    ensure!(get("/v1/filtered-emails").await?["emails"][0]["preview"] == "Where is my parcel?");
    let (_, owner) = add_account(&cluster, SITE, "olga", "owner").await?;
    let key = create_key(&cluster.node(1).client, &owner, "replies", &["messages:write"]).await?;
    let events = format!("/v1/conversations/{}/events", new.session);
    call_ok(&cluster, &key, "POST", &events, Some(json!({ "text": "Which parcel?" }))).await?;
    let listed = get("/v1/filtered-emails").await?;
    ensure!(listed["emails"][0]["preview"] == "", "a reply must not appear as the sender's text: {listed}");
    Ok(())
}
