//! Tests load shedding, the limit on the message size, and the diagnostics.

use super::*;
use harness::oracle;
use harness::socket::Incoming;
use harness::workload::{Shape, Workload};

const LEVEL: &str = "chat_load_shedding_level";

/// Pins the load shedding level, and waits until node 1 has applied it and all earlier settings.
pub async fn pin(cluster: &Cluster, level: u8) -> anyhow::Result<()> {
    set(cluster, "load_shedding", &level.to_string()).await?;
    wait_for_level(cluster, level).await
}

async fn wait_for_level(cluster: &Cluster, level: u8) -> anyhow::Result<()> {
    let is_reached = async || (cluster.metric(1, LEVEL).await.ok()? == f64::from(level)).then_some(());
    wait::until(&format!("level {level}"), 2 * DEFAULT_TIMEOUT, is_reached).await
}

async fn slow_disk(cluster: &Cluster, delay_ms: u64, for_ms: u64) -> anyhow::Result<Value> {
    let drill = json!({ "kind": "disk", "node": "n1", "delay_ms": delay_ms, "for_ms": for_ms });
    admin_call(cluster, "POST", "/admin/v1/drills", &drill).await
}

async fn request(socket: &mut Socket, verb: &str, body: Value) -> anyhow::Result<Value> {
    socket.ask(&json!({ "id": 2, verb: body }), DEFAULT_TIMEOUT, &mut Vec::new()).await
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn overloaded_node_keeps_every_message() -> anyhow::Result<()> {
    let cluster = Cluster::start_with(1, &["--shards", "1", "--allow-drills"]).await?;
    let mut load = Workload::start(&cluster, &Shape { visitors: 120, ..Shape::default() }).await?;
    set(&cluster, "shed_3_latency_ms", "50").await?;
    set(&cluster, "load_shedding", "auto").await?;
    tokio::try_join!(slow_disk(&cluster, 100, 6_000), wait_for_level(&cluster, 3))?;
    let refused = new_visitor(&cluster, ADDRESS, &json!({})).await?;
    ensure!(refused.status == 503 && refused.head.contains("retry-after: 10"), "{}", refused.head);
    let status = admin_call(&cluster, "GET", "/admin/v1/cluster", &json!({})).await?.to_string();
    ensure!(status.contains("sheds load at level 3"), "{status}");
    load.wait_for_acks(300, DEFAULT_TIMEOUT).await?;
    load.stop().await?;
    oracle::check(&cluster, &load).await.map(drop)
}

#[tokio::test]
async fn slow_disk_without_load_sheds_nothing() -> anyhow::Result<()> {
    let cluster = Cluster::start_with(1, &["--shards", "1", "--allow-drills", "--load-shedding", "auto"]).await?;
    let (new, visitor) = Person::visitor(&cluster, 0).await?;
    let sending = async {
        for _ in 0..12 {
            visitor.client.send(new.session, "hello").await?;
        }
        Ok(())
    };
    tokio::try_join!(slow_disk(&cluster, 600, 4_500), sending)?;
    ensure!(cluster.metric(1, "chat_stage_commit_seconds_sum").await? > 2.0, "the commits were not slow");
    ensure!(cluster.metric(1, LEVEL).await? == 0.0);
    Ok(())
}

#[tokio::test]
async fn each_level_sheds_its_own_work() -> anyhow::Result<()> {
    let cluster = start().await?;
    let addr = &cluster.node(1).client;
    let (_, owner) = add_account(&cluster, SITE, "olga", "owner").await?;
    let (new, visitor) = Person::visitor(&cluster, 0).await?;
    for (level, expected) in [(1, [200, 200, 200]), (2, [503, 429, 200]), (3, [503, 503, 503]), (0, [200, 200, 200])] {
        pin(&cluster, level).await?;
        let report = call(addr, &owner, "GET", "/v1/reports/summary", None).await?;
        let created = new_visitor(&cluster, ADDRESS, &json!({})).await?;
        let statuses = [report.status, created.status, upload(&cluster, &new.token, 10).await?.status];
        ensure!(statuses == expected, "level {level}: {statuses:?}");
        if level == 2 {
            ensure!(
                new_visitor(&cluster, ADDRESS, &rates::proof_of_work_body(&json_of(&created)?)?).await?.status == 200
            );
        }
        visitor.client.send(new.session, "still here").await?;
    }
    Ok(())
}

#[tokio::test]
async fn typing_is_throttled_and_triggers_pause() -> anyhow::Result<()> {
    let cluster = start().await?;
    let addr = &cluster.node(1).client;
    let (_, owner) = add_account(&cluster, SITE, "olga", "owner").await?;
    ensure!(call(addr, &owner, "PUT", "/v1/triggers/any", Some(&json!({ "text": "Hello" }))).await?.status == 200);
    let new = http::create_visitor(addr, SITE).await?;
    let (session, mut socket) = (new.session, Socket::hello(addr, &new.token, None).await?);
    let page = json!({ "url": "https://shop.example/", "title": "Shop", "at": 1 });
    request(&mut socket, "visit", json!({ "session": session, "trail": [page] })).await?;
    let trigger = json!({ "session": session, "trigger": "any" });
    pin(&cluster, 2).await?;
    ensure!(request(&mut socket, "trigger", trigger.clone()).await?["error"]["code"] == "not_found");
    pin(&cluster, 1).await?;
    let fires = async || request(&mut socket, "trigger", trigger.clone()).await.ok()?["error"].is_null().then_some(());
    wait::until("the trigger fires", DEFAULT_TIMEOUT, fires).await?;

    let mut watcher = Socket::hello(addr, &owner, None).await?;
    request(&mut watcher, "watch", json!({ "session": session, "on": true })).await?;
    for sent in 0..=20 {
        request(&mut socket, "typing", json!({ "session": session, "on": sent < 20 })).await?;
    }
    let mut indicators = 0;
    loop {
        let Incoming::Frame(frame) = watcher.next(DEFAULT_TIMEOUT).await? else {
            anyhow::bail!("the typing-off indicator was dropped")
        };
        indicators += u32::from(frame["typing"]["on"] == true);
        if frame["typing"]["on"] == false {
            break;
        }
    }
    ensure!((1..=3).contains(&indicators), "{indicators} of 20 arrived");
    Ok(())
}

#[tokio::test]
async fn lower_message_size_keeps_acks_and_counters_valid() -> anyhow::Result<()> {
    let cluster = start().await?;
    let addr = &cluster.node(1).client;
    let (_, owner) = add_account(&cluster, SITE, "olga", "owner").await?;
    let new = http::create_visitor(addr, SITE).await?;
    let mut socket = Socket::hello(addr, &new.token, None).await?;
    let mut send = async |n: u64, bytes: usize| {
        let body = json!({ "session": new.session, "cid": format!("c{n}"), "n": n, "text": "x".repeat(bytes) });
        request(&mut socket, "send", body).await
    };
    ensure!(send(1, 2_000).await?["ack"].is_object());
    for (name, value) in [("message_bytes_max", "1023"), ("message_bytes_max", "16385"), ("batch_delay_ms_max", "21")] {
        ensure!(set(&cluster, name, value).await.is_err(), "{name} accepts {value}");
    }
    set(&cluster, "message_bytes_max", "1024").await?;
    pin(&cluster, 1).await?;
    ensure!(send(1, 2_000).await?["ack"]["dup"] == true, "a stored message keeps its ack");
    let refused = send(2, 1_025).await?;
    ensure!(refused["error"]["code"] == "too_large" && refused.to_string().contains("1024"), "{refused}");
    ensure!(send(3, 1_024).await?["ack"].is_object());
    let key = create_key(addr, &owner, "crm", &["conversations:write"]).await?;
    let (path, body) = (format!("/v1/conversations/{}/events", new.session), json!({ "text": "x".repeat(1_025) }));
    ensure!(call(addr, &key, "POST", &path, Some(&body)).await?.status == 413);
    Ok(())
}

#[tokio::test]
async fn cpu_time_is_charged_to_the_site_and_the_agent() -> anyhow::Result<()> {
    let cluster = start().await?;
    let addr = &cluster.node(1).client;
    let mut socket = Socket::hello(addr, &http::create_visitor(addr, SITE).await?.token, None).await?;
    for _ in 0..150 {
        request(&mut socket, "ping", json!({})).await?;
    }
    ensure!(cluster.metric(1, r#"chat_site_cpu_seconds_total{site="site1"}"#).await? > 0.0);
    ensure!(cluster.metric(1, "chat_agent_cpu_seconds_total").await? == 0.0);
    let (agent, token) = add_account(&cluster, SITE, "olga", "owner").await?;
    call(addr, &token, "GET", "/v1/storage", None).await?;
    ensure!(
        cluster.metric(1, &format!(r#"chat_agent_cpu_seconds_total{{site="site1",agent="{agent}"}}"#)).await? > 0.0
    );
    let load = admin_call(&cluster, "GET", "/admin/v1/load", &json!({})).await?["nodes"][0].take();
    ensure!(
        load["cpu"][1]["agent"] == json!(agent) && load["allocator"]["allocated_bytes"].as_u64() > Some(1 << 20),
        "{load}"
    );
    let fragmentation = cluster.metric(1, "chat_allocator_fragmentation_ratio").await?;
    ensure!(fragmentation > 0.0 && fragmentation < 1.0, "{fragmentation}");
    Ok(())
}
