//! Tests the queue position and expected wait that a visitor receives as the queue moves. The estimate itself is tested
//! in the `chat` crate.
//! Invariant: the last position that a visitor received is their current position.

use super::*;
use harness::person::Received;
use proto::client::Place;

/// Waits until the last position that a visitor received is `position`, with or without an expected wait.
async fn wait_for_position(visitor: &Person, position: u64, is_wait_known: bool) -> anyhow::Result<Place> {
    let newest = |received: &Received| {
        received
            .places
            .last()
            .filter(|place| place.position == position && place.wait_ms.is_some() == is_wait_known)
            .cloned()
    };
    visitor.wait(&format!("position {position}, wait known: {is_wait_known}"), newest).await
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn queue_position_and_wait_are_updated_across_a_failover() -> anyhow::Result<()> {
    let mut cluster = Cluster::start(3).await?;
    let agents = connect_agents(&cluster, ["ann"]).await?;
    let (agent, ann) = &agents[0];
    set_seat(&cluster, *agent, 1, &[]).await?;
    let mut visitors = Vec::new();
    for index in 0..5 {
        let (created, visitor) = Person::visitor(&cluster, index).await?;
        visitor.client.send(created.session, "hello").await?;
        if index == 0 {
            visitor.wait("the first visitor is assigned", |received| received.assignee(created.session)).await?;
        } else {
            // Nobody has been served from the queue yet, so the expected wait is not known.
            wait_for_position(&visitor, index as u64, false).await?;
        }
        visitors.push((created.session, visitor));
    }
    // Closing a conversation assigns the next visitor, and the others move up. The expected wait is proportional to
    // the queue position.
    let serve_next = async |closed_index: usize| {
        ann.client.close(visitors[closed_index].0).await?;
        let next = &visitors[closed_index + 1];
        let assignee = next.1.wait("the next visitor is assigned", |received| received.assignee(next.0)).await?;
        ensure!(assignee == *agent, "{assignee}");
        ann.wait("ann receives the assignment", |received| (received.assignee(next.0) == Some(*agent)).then_some(()))
            .await
    };
    serve_next(0).await?;
    let mut waits = Vec::new();
    for (position, index) in (1..).zip(2..5) {
        waits.push(wait_for_position(&visitors[index].1, position, true).await?.wait_ms.context("no expected wait")?);
    }
    ensure!(waits[0] > 0 && waits == [waits[0], 2 * waits[0], 3 * waits[0]], "{waits:?}");

    // The result does not depend on which node leads the desk or has the visitor's socket.
    let victim = leader(&cluster, DESK).await?;
    cluster.kill(victim);
    serve_next(1).await?;
    let (third, fourth) =
        (wait_for_position(&visitors[3].1, 1, true).await?, wait_for_position(&visitors[4].1, 2, true).await?);
    ensure!(fourth.wait_ms == third.wait_ms.map(|wait| 2 * wait), "{third:?} {fourth:?}");
    cluster.restart(&[victim]).await?;
    // When a visitor leaves the queue, those behind them move up.
    visitors[3].1.client.close(visitors[3].0).await?;
    wait_for_position(&visitors[4].1, 1, true).await?;
    ann.client.close(visitors[2].0).await?;
    visitors[4].1.wait("the last visitor is assigned", |received| received.assignee(visitors[4].0)).await?;
    let positions: Vec<u64> = visitors[4].1.received.lock().places.iter().map(|place| place.position).collect();
    ensure!(positions.is_sorted_by(|one, next| one >= next) && positions.first() == Some(&4), "{positions:?}");
    let first_visitor_positions = visitors[0].1.received.lock().places.clone();
    ensure!(
        first_visitor_positions.iter().all(|place| place.position == 0),
        "a visitor who was assigned at once got a queue position: {first_visitor_positions:?}"
    );
    visitors[4].1.client.close(visitors[4].0).await?;
    wait_until_idle(&cluster).await
}
