//! Tests that new visitors and uploads are rejected when a quota or disk is full, while open conversations continue.

use super::*;

#[tokio::test]
async fn site_over_quota_rejects_new_visitors_and_files() -> anyhow::Result<()> {
    let cluster = start().await?;
    let addr = &cluster.node(1).client;
    admin_call(&cluster, "POST", "/admin/v1/sites", &json!({ "name": "other" })).await?;
    let (created, visitor) = Person::visitor(&cluster, 0).await?;
    // Neither the text nor the file fills the quota alone.
    for _ in 0..40 {
        visitor.client.send(created.session, "x".repeat(16 << 10).as_str()).await?;
    }
    ensure!(upload(&cluster, &created.token, 600 << 10).await?.status == 200);
    cluster.command(&["admin", "sites", "set-quota", SITE, "--mib", "1"], "").await?;
    let (_, owner) = add_account(&cluster, SITE, "olga", "owner").await?;
    let used = wait::until("the usage is measured", 3 * DEFAULT_TIMEOUT, async || {
        let storage = json_of(&call(addr, &owner, "GET", "/v1/storage", None).await.ok()?).ok()?;
        storage["used_bytes"].as_u64().filter(|used| Some(*used) > storage["quota_bytes"].as_u64())
    });
    ensure!(used.await? < 1_400 << 10);
    let refusal = new_visitor_gets(&cluster, 503).await?;
    ensure!(refusal["detail"].as_str().is_some_and(|text| text.contains("quota")), "{refusal}");
    let status = admin_call(&cluster, "GET", "/admin/v1/cluster", &json!({})).await?.to_string();
    ensure!(status.contains("the site demo has used up its storage quota"), "{status}");
    ensure!(upload(&cluster, &created.token, 10).await?.status == 507);
    visitor.client.send(created.session, "still here").await?;
    http::create_visitor(addr, "other").await?;
    admin_call(&cluster, "PUT", "/admin/v1/sites/demo/quota", &json!({ "mib": 0 })).await?;
    ensure!(upload(&cluster, &created.token, 10).await?.status == 200);
    Ok(())
}

#[tokio::test]
async fn almost_full_disk_rejects_new_visitors_and_files() -> anyhow::Result<()> {
    let cluster = start().await?;
    set(&cluster, "address_visitors_burst", "10000").await?;
    let (created, visitor) = Person::visitor(&cluster, 0).await?;
    set(&cluster, "disk_free_percent_min", "100").await?;
    let refusal = new_visitor_gets(&cluster, 503).await?;
    ensure!(refusal["detail"].as_str().is_some_and(|text| text.contains("disk")), "{refusal}");
    ensure!(upload(&cluster, &created.token, 10).await?.status == 507);
    visitor.client.send(created.session, "still here").await?;
    set(&cluster, "disk_free_percent_min", "0").await?;
    new_visitor_gets(&cluster, 200).await.map(drop)
}

/// One of the four nodes has no replica of the session's shard, so it must check the other nodes' disks.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn full_disks_of_other_nodes_reject_files_without_rate_limits() -> anyhow::Result<()> {
    let cluster = Cluster::start(4).await?;
    set(&cluster, "rate_limits", "off").await?;
    let (created, visitor) = Person::visitor(&cluster, 0).await?;
    // An empty file gets 400 if there is room, and does not count toward the session's daily limit.
    for (percent, status) in [("100", 507), ("0", 400)] {
        set(&cluster, "disk_free_percent_min", percent).await?;
        for node in cluster.members() {
            let what = format!("an upload at n{} gets {status}", node.number);
            let responded = wait::until(&what, DEFAULT_TIMEOUT, async || {
                upload_at(&node.client, &created.token, 0).await.ok().filter(|response| response.status == status)
            });
            responded.await?;
        }
        visitor.client.send(created.session, "still here").await?;
    }
    Ok(())
}
