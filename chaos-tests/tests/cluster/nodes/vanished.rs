//! Tests of sockets whose packets are silently dropped, in one direction or both.
//! The test also checks that the simulated network faults really dropped packets.

use std::collections::BTreeSet;
use std::sync::atomic::Ordering;
use std::time::{Duration, Instant};

use anyhow::{Context, ensure};
use everdesk_client::{Config, http};
use harness::cluster::{Cluster, SITE};
use harness::lab::net::{CLIENT_PORT, Endpoint, Network};
use harness::lab::shapes;
use harness::person::{Person, Received};
use harness::wait;
use proto::client::http::VisitorCreated;
use proto::client::limits::{MISSED_PINGS_MAX, PING_INTERVAL, PRESENCE_GRACE, RESPONSE_TIMEOUT, WRITE_STALL_TIMEOUT};
use proto::client::{EventKind, Party};
use tokio::task::JoinSet;

const PASSWORD: &str = "correct horse battery staple";
/// A node closes a socket within this time after it last received data on it. It checks whenever a ping is due.
const IDLE_TIMEOUT: Duration = Duration::from_secs(PING_INTERVAL.as_secs() * (MISSED_PINGS_MAX as u64 + 1));
/// Additional time for everything but the timeouts, as test machines are slow.
const SLACK: Duration = Duration::from_secs(10);

fn client(cluster: &Cluster, nodes: &[u64], token: &str, me: Party) -> Person {
    let nodes = nodes.iter().map(|number| cluster.node(*number).client.clone()).collect();
    Person::start(Config::new(nodes, token.to_owned(), me))
}

/// Opens another tab of a visitor. It is configured with only `nodes`, and connects to the first one.
fn tab(cluster: &Cluster, nodes: &[u64], visitor: &VisitorCreated) -> Person {
    client(cluster, nodes, &visitor.token, Party::Visitor(visitor.visitor))
}

/// Returns how often a text was received. Fails if any event was repeated, missing or out of order.
fn count_of(received: &Received, visitor: &VisitorCreated, text: &str) -> anyhow::Result<usize> {
    let events: Vec<_> = received.events.iter().filter(|event| event.session == visitor.session).collect();
    let mut seqs = events.iter().map(|event| event.seq);
    let first = seqs.next().unwrap_or(0);
    ensure!(seqs.clone().eq(first + 1..=first + seqs.len() as u64), "received {:?}", events);
    let is_match = |kind: &EventKind<'_>| matches!(kind, EventKind::Message { text: stored, .. } if stored == text);
    Ok(events.iter().filter(|event| is_match(&event.kind)).count())
}

async fn expect_once(person: &Person, visitor: &VisitorCreated, text: &str, within: Duration) -> anyhow::Result<()> {
    let found = |received: &Received| count_of(received, visitor, text).ok().filter(|count| *count > 0);
    person.wait_for(&format!("`{text}` is received"), within, found).await?;
    let count = count_of(&person.received.lock(), visitor, text)?;
    ensure!(count == 1, "`{text}` was received {count} times");
    Ok(())
}

/// Returns how many sockets a node has.
async fn sockets(cluster: &Cluster, number: u64) -> anyhow::Result<u64> {
    let listed = cluster.sockets(number).await?;
    listed["count"].as_u64().with_context(|| listed.to_string())
}

async fn wait_for_sockets(cluster: &Cluster, number: u64, count: u64, within: Duration) -> anyhow::Result<()> {
    let has_count = async || (sockets(cluster, number).await.ok()? == count).then_some(());
    let waited = wait::until(&format!("n{number} has {count} sockets"), within, has_count).await;
    let now = sockets(cluster, number).await?;
    waited.with_context(|| format!("it has {now}"))
}

/// Returns the total number of dropped packets. Fails unless it has grown since `before`.
async fn dropped(cluster: &Cluster, before: u64) -> anyhow::Result<u64> {
    let now = cluster.network()?.dropped()?.by_cuts;
    ensure!(now > before, "no packet was dropped, so the fault had no effect");
    Ok(now)
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn blackholed_socket_is_replaced_without_a_restart() -> anyhow::Result<()> {
    if let Err(reason) = Network::available() {
        harness::lab::skipped(&reason);
        return Ok(());
    }
    let mut cluster = Cluster::start_in(Network::new(3)?).await?;
    drop_both_directions(&mut cluster).await?;
    let before = cluster.network()?.dropped()?.by_cuts;
    drop_from_node(&cluster).await?;
    let before = dropped(&cluster, before).await?;
    drop_from_client(&cluster).await?;
    dropped(&cluster, before).await?;
    // TCP cannot deliver a FIN that follows unacknowledged bytes, so each node must time out on its own.
    let cut_at = Instant::now();
    for number in [3, 2] {
        wait_for_sockets(&cluster, number, 0, IDLE_TIMEOUT.saturating_sub(cut_at.elapsed()) + SLACK).await?;
        println!("one way: n{number} closed the socket after {:?}", cut_at.elapsed());
    }
    cluster.network()?.heal_all()
}

/// Drops all packets between n1 and its clients for longer than the node's timeout. The clients are an agent who can
/// use only n1, a visitor who can fail over to the other nodes, and an idle visitor.
async fn drop_both_directions(cluster: &mut Cluster) -> anyhow::Result<()> {
    cluster.add_agent("ann", PASSWORD).await?;
    let login = http::login(&cluster.node(2).client, SITE, "ann", PASSWORD).await?;
    let ann = client(cluster, &[1], &login.token, Party::Agent(login.agent));
    ann.wait("the agent has a seat", |received| received.seat.clone()).await?;
    let visitor = http::create_visitor(&cluster.node(2).client, SITE).await?;
    let idle_visitor = http::create_visitor(&cluster.node(2).client, SITE).await?;
    let (failover_tab, other_tab) = (tab(cluster, &[1, 2, 3], &visitor), tab(cluster, &[2], &visitor));
    failover_tab.client.send(visitor.session, "hello").await?;
    for person in [&failover_tab, &other_tab, &ann] {
        person.wait("the agent is assigned", |received| received.assignee(visitor.session)).await?;
    }
    let idle = tab(cluster, &[1, 3], &idle_visitor);
    wait_for_sockets(cluster, 1, 3, SLACK).await?;

    cluster.network()?.set_cuts(&shapes::clients_of(1))?;
    let cut_at = Instant::now();
    let remaining = |within: Duration| within.saturating_sub(cut_at.elapsed());
    let (from_ann, session) = (ann.client.clone(), visitor.session);
    let mut pending_send = JoinSet::new();
    pending_send.spawn(async move { from_ann.send(session, "from the dark").await });
    let sent = tokio::time::timeout(RESPONSE_TIMEOUT + SLACK, failover_tab.client.send(session, "into the dark")).await;
    sent.context("the visitor's send was not acked in time")??;
    println!("both ways: acked elsewhere after {:?}", cut_at.elapsed());
    other_tab.client.send(session, "from the other tab").await?;
    for text in ["into the dark", "from the other tab"] {
        expect_once(&failover_tab, &visitor, text, SLACK).await?;
        expect_once(&other_tab, &visitor, text, SLACK).await?;
    }
    let has_reconnected = async || (idle.client.stats().reconnects.load(Ordering::Relaxed) > 0).then_some(());
    let within = remaining(PING_INTERVAL + RESPONSE_TIMEOUT + SLACK);
    wait::until("the idle client notices at its next ping", within, has_reconnected).await?;
    println!("both ways: the idle client noticed after {:?}", cut_at.elapsed());

    wait_for_sockets(cluster, 1, 0, remaining(IDLE_TIMEOUT + SLACK)).await?;
    println!("both ways: the node closed the sockets after {:?}", cut_at.elapsed());
    let is_offline = |received: &Received| received.presence.last().filter(|presence| !presence.online).map(drop);
    other_tab.wait_for("the agent is offline", remaining(IDLE_TIMEOUT + PRESENCE_GRACE + SLACK), is_offline).await?;
    println!("both ways: the agent is offline after {:?}", cut_at.elapsed());
    let process = cluster.process(1).context("not running")?;
    let has_no_connections = async || process.remote_ports_of(CLIENT_PORT).is_empty().then_some(());
    wait::until(
        "no connection is left at n1",
        remaining(IDLE_TIMEOUT + WRITE_STALL_TIMEOUT + SLACK),
        has_no_connections,
    )
    .await?;

    // The same clients continue once packets get through again.
    cluster.network()?.heal_all()?;
    let sent = tokio::time::timeout(RESPONSE_TIMEOUT + SLACK, pending_send.join_next()).await;
    sent.context("the agent's send was not acked in time")?.context("nothing was sent")???;
    let is_online = |received: &Received| received.presence.last().filter(|presence| presence.online).map(drop);
    other_tab.wait("the agent is online again", is_online).await?;
    for person in [&ann, &failover_tab, &other_tab] {
        for text in ["into the dark", "from the other tab", "from the dark"] {
            expect_once(person, &visitor, text, SLACK).await?;
        }
    }
    wait_for_sockets(cluster, 1, 1, SLACK).await?;
    ensure!(cluster.metric(1, "chat_active_connections").await? == 1.0, "the connection gauge of n1 is not 1");
    Ok(())
}

/// Drops packets from n3 to clients, but not from clients to n3. A message is therefore stored, and its ack is lost.
async fn drop_from_node(cluster: &Cluster) -> anyhow::Result<()> {
    let visitor = http::create_visitor(&cluster.node(2).client, SITE).await?;
    let (failover_tab, other_tab) = (tab(cluster, &[3, 1], &visitor), tab(cluster, &[1], &visitor));
    for (person, text) in [(&failover_tab, "one"), (&other_tab, "two")] {
        person.client.send(visitor.session, text).await?;
    }
    expect_once(&failover_tab, &visitor, "two", SLACK).await?;
    cluster.network()?.cut(&[(Endpoint::Node(3), Endpoint::Harness)])?;
    let cut_at = Instant::now();
    let sent = tokio::time::timeout(RESPONSE_TIMEOUT + SLACK, failover_tab.client.send(visitor.session, "three")).await;
    let ack = sent.context("no ack in time")??;
    println!("from the node only: acked elsewhere after {:?}, dup {}", cut_at.elapsed(), ack.dup);
    ensure!(ack.dup, "the first attempt was not stored, so a lost ack was not tested");
    for person in [&failover_tab, &other_tab] {
        expect_once(person, &visitor, "three", SLACK).await?;
    }
    Ok(())
}

/// Drops packets from clients to n2. The node can still send to them, for as long as TCP continues without
/// acknowledgments.
async fn drop_from_client(cluster: &Cluster) -> anyhow::Result<()> {
    let visitor = http::create_visitor(&cluster.node(1).client, SITE).await?;
    let (failover_tab, other_tab) = (tab(cluster, &[2, 1], &visitor), tab(cluster, &[1], &visitor));
    for (person, text) in [(&failover_tab, "one"), (&other_tab, "two")] {
        person.client.send(visitor.session, text).await?;
    }
    expect_once(&failover_tab, &visitor, "two", SLACK).await?;
    cluster.network()?.cut(&[(Endpoint::Harness, Endpoint::Node(2))])?;
    let cut_at = Instant::now();
    let (chat, session) = (failover_tab.client.clone(), visitor.session);
    let mut sending = JoinSet::new();
    sending.spawn(async move { chat.send(session, "three").await });
    let within = PING_INTERVAL * 2 + RESPONSE_TIMEOUT + SLACK;
    let mut texts = BTreeSet::new();
    // The other tab keeps writing, so the affected client still receives events while its own packets are dropped.
    loop {
        ensure!(cut_at.elapsed() < within, "no ack in time");
        let text = format!("meanwhile {}", texts.len());
        other_tab.client.send(session, text.clone()).await?;
        texts.insert(text);
        if let Ok(Some(sent)) = tokio::time::timeout(Duration::from_millis(500), sending.join_next()).await {
            sent??;
            break;
        }
    }
    println!("from the client only: acked elsewhere after {:?}", cut_at.elapsed());
    for person in [&failover_tab, &other_tab] {
        for text in texts.iter().map(String::as_str).chain(["three"]) {
            expect_once(person, &visitor, text, SLACK).await?;
        }
    }
    Ok(())
}
