//! Tests of conversations on nodes without faults.

use std::time::Duration;

use everdesk_client::{ChatClient, Config, Item, http};
use harness::cluster::{Cluster, SITE};
use harness::socket::{Incoming, Socket};
use harness::wait;
use harness::workload::{Shape, Workload};
use harness::{http as plain, oracle};
use proto::client::{Event, EventKind, HistoryFrom, Party};
use serde_json::json;
use tokio::sync::mpsc;

const TIMEOUT: Duration = Duration::from_secs(15);

async fn next_event(items: &mut mpsc::Receiver<Item>) -> anyhow::Result<Event<'static>> {
    let next = async {
        while let Some(item) = items.recv().await {
            match item {
                Item::Event(event) => return Ok(event),
                Item::ProtocolViolation(violation) => anyhow::bail!("{violation}"),
                Item::Stopped(error) => anyhow::bail!("{}", error.code),
                _ => {}
            }
        }
        anyhow::bail!("the client ended")
    };
    tokio::time::timeout(TIMEOUT, next).await?
}

#[tokio::test]
async fn visitor_and_agent_chat_through_different_nodes() -> anyhow::Result<()> {
    let cluster = Cluster::start(3).await?;
    cluster.add_agent("ann", "correct horse battery staple").await?;
    let (second, third) = (cluster.clients_from(1), cluster.clients_from(2));
    let login = http::login(&third[0], SITE, "ann", "correct horse battery staple").await?;
    let me = Party::Agent(login.agent);
    let (agent, mut to_agent) = ChatClient::start(Config::new(third, login.token, me));
    let created = http::create_visitor(&second[0], SITE).await?;
    let (session, party) = (created.session, Party::Visitor(created.visitor));
    let (visitor, mut to_visitor) = ChatClient::start(Config::new(second, created.token.clone(), party));

    assert_eq!(visitor.send(session, "is anybody there?").await?.seq, 1);
    let first = next_event(&mut to_agent).await?;
    assert_eq!((first.session, first.seq), (session, 1));
    assert!(
        matches!(&first.kind, EventKind::Message { from, text, .. } if *from == party && text == "is anybody there?")
    );
    let assigned = next_event(&mut to_agent).await?;
    assert_eq!((assigned.seq, assigned.kind), (2, EventKind::Assigned { agent: login.agent, name: None }));
    assert_eq!(agent.send(session, "here I am").await?.seq, 3);
    agent.close(session).await?;

    let mut received = Vec::new();
    while received.len() < 4 {
        received.push(next_event(&mut to_visitor).await?);
    }
    assert_eq!(received.iter().map(|event| event.seq).collect::<Vec<_>>(), [1, 2, 3, 4]);
    assert_eq!(received[3].kind, EventKind::Closed { by: me, reason: None });
    for node in cluster.nodes() {
        let config = Config::new(vec![node.client.clone()], created.token.clone(), party);
        let (reader, _items) = ChatClient::start(config);
        let page = reader.history(session, HistoryFrom::After(0), None).await?;
        assert_eq!(page.head, 4, "node {}", node.number);
        assert_eq!(page.events.iter().map(|event| event.seq).collect::<Vec<_>>(), [1, 2, 3, 4], "node {}", node.number);
    }
    Ok(())
}

#[tokio::test]
async fn close_right_after_a_message_ends_its_conversation() -> anyhow::Result<()> {
    let cluster = Cluster::start(1).await?;
    let clients = cluster.clients_from(0);
    let created = http::create_visitor(&clients[0], SITE).await?;
    let (session, party) = (created.session, Party::Visitor(created.visitor));
    let (visitor, mut received) = ChatClient::start(Config::new(clients, created.token, party));
    for seq in [1, 3] {
        let pending = visitor.enqueue(session, "never mind").await?;
        visitor.close(session).await?;
        assert_eq!(pending.acked().await?.seq, seq);
        assert_eq!(next_event(&mut received).await?.seq, seq);
        assert_eq!(next_event(&mut received).await?.kind, EventKind::Closed { by: party, reason: None });
    }
    // Repeat this with `close` frames that omit `seen`, the last seq that the client has received. The node infers it
    // from the events that it has sent to the socket and the sends that are still in progress.
    let addr = &cluster.node(1).client;
    let created = http::create_visitor(addr, SITE).await?;
    let mut socket = Socket::hello(addr, &created.token, None).await?;
    let session = created.session.to_string();
    for id in [2, 4] {
        socket
            .send(&json!({"id": id, "send": {"session": session, "cid": id.to_string(), "text": "never mind"}}))
            .await?;
        socket.send(&json!({"id": id + 1, "close": {"session": session}})).await?;
        let closed = json!({"kind": "closed", "seq": id});
        loop {
            match socket.next(TIMEOUT).await? {
                Incoming::Frame(frame)
                    if json!({"kind": frame["event"]["kind"], "seq": frame["event"]["seq"]}) == closed =>
                {
                    break;
                }
                Incoming::Frame(_) => {}
                other => anyhow::bail!("expected {closed}, got {other:?}"),
            }
        }
    }
    Ok(())
}

/// A rejected hello must not end the subscriptions of the node's other sockets.
#[tokio::test]
async fn rejected_hello_does_not_affect_other_sockets() -> anyhow::Result<()> {
    let cluster = Cluster::start(3).await?;
    let (first, second) = (&cluster.node(1).client, &cluster.node(2).client);
    let created = http::create_visitor(first, SITE).await?;
    let mut listener = Socket::hello(first, &created.token, None).await?;
    // Keep the token well-formed, but replace its last character with another character of the secret.
    let (prefix, last) = created.token.split_at(created.token.len() - 1);
    let other =
        prefix.chars().rev().find(|character| !last.contains(*character)).expect("a secret has different characters");
    let wrong_token = format!("{prefix}{other}");
    let refused = Socket::hello(first, &wrong_token, None).await;
    assert!(refused.is_err(), "a wrong token was accepted");
    let mut sender = Socket::hello(second, &created.token, None).await?;
    let message = json!({"session": created.session.to_string(), "cid": "1", "text": "do you hear me?"});
    sender.send(&json!({"id": 2, "send": message})).await?;
    match listener.next(TIMEOUT).await? {
        Incoming::Frame(frame) => {
            assert_eq!((&frame["event"]["seq"], &frame["event"]["cid"]), (&json!(1), &json!("1")))
        }
        other => anyhow::bail!("expected an event, got {other:?}"),
    }
    Ok(())
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn healthy_cluster_passes_all_checks_and_exports_metrics() -> anyhow::Result<()> {
    let cluster = Cluster::start(3).await?;
    let mut load = Workload::start(&cluster, &Shape { visitors: 50, ..Shape::default() }).await?;
    load.wait_for_acks(1_000, Duration::from_secs(60)).await?;
    load.stop().await?;
    let tally = oracle::check(&cluster, &load).await?;
    println!("{tally:?}");
    for node in cluster.nodes() {
        let live = plain::get(&node.client, "/health/live", &[]).await?;
        assert_eq!(live.status, 200);
        let metrics = wait::until("/metrics", TIMEOUT, async || {
            let from_admin =
                plain::get(&node.admin, "/metrics", &[]).await.ok().filter(|response| response.status == 200);
            if from_admin.is_some() { from_admin } else { plain::get(&node.client, "/metrics", &[]).await.ok() }
        });
        let text = metrics.await?.text();
        for name in ["chat_active_connections", "chat_message_process_seconds", "chat_storage_fsyncs_total"] {
            assert!(text.contains(name), "{name} is not in /metrics of node {}", node.number);
        }
    }
    Ok(())
}
