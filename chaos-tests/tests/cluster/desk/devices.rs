//! Tests offers to an agent who has several devices and loses them while offers are open.
//! Invariant: an agent is online as long as one device is, and no offer waits for an offline agent.

use std::time::{Duration, Instant};

use super::*;
use everdesk_client::{Config, http};
use harness::person::{DEFAULT_TIMEOUT, Received};
use proto::client::limits::PRESENCE_GRACE;
use proto::client::{About, Offered, Party, SeatState};
use proto::ids::{SessionId, TeamId};
use proto::model::desk::Channel;

/// Connects a device that knows only one node, so it is disconnected when that node is killed.
async fn device_at(cluster: &Cluster, name: &str, node: u64) -> anyhow::Result<(AgentId, Person)> {
    let addr = cluster.node(node).client.clone();
    let login = http::login(&addr, SITE, name, PASSWORD).await?;
    Ok((login.agent, Person::start(Config::new(vec![addr], login.token, Party::Agent(login.agent)))))
}

/// Creates a visitor who has written to team 1.
pub async fn visitor(cluster: &Cluster, text: &str) -> anyhow::Result<(SessionId, Person)> {
    let (new, visitor) = Person::visitor(cluster, 0).await?;
    let facts = std::collections::BTreeMap::new();
    let about = About { session: new.session, team: Some(TeamId(1)), facts, channel: Channel::WEB, form: false };
    visitor.client.about(about).await?;
    visitor.client.send(new.session, text).await?;
    Ok((new.session, visitor))
}

async fn wait_for_offer(device: &Person, session: SessionId, within: Duration) -> anyhow::Result<Offered> {
    device.wait_for("the offer arrives", within, |received| received.offer(session)).await
}

async fn accept_offer(agent: AgentId, device: &Person, offer: Offered, visitor: &Person) -> anyhow::Result<()> {
    device.client.accept(offer).await?;
    let assignee = visitor.wait("an agent is assigned", |received| received.assignee(offer.session)).await?;
    ensure!(assignee == agent, "assigned to {assignee}");
    Ok(())
}

async fn state_of(cluster: &Cluster, agent: AgentId) -> anyhow::Result<String> {
    let view = desk(cluster).await?;
    let seats = view["seats"].as_array().context("no seats")?;
    let seat = seats.iter().find(|seat| seat["agent"] == agent.to_string()).context("no seat")?;
    Ok(seat["state"].as_str().context("no state")?.to_owned())
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn agent_stays_online_until_the_last_device_disconnects() -> anyhow::Result<()> {
    let mut cluster = Cluster::start(3).await?;
    set_team(&cluster, "t1", &["--accept-s", "3600"]).await?;
    for name in ["ann", "bob", "cyd"] {
        cluster.add_agent(name, PASSWORD).await?;
    }
    let (ann, phone) = device_at(&cluster, "ann", 2).await?;
    let (_, laptop) = device_at(&cluster, "ann", 3).await?;
    set_seat(&cluster, ann, 4, &["--teams", "t1"]).await?;
    let (first, first_visitor) = visitor(&cluster, "hello").await?;
    for device in [&phone, &laptop] {
        wait_for_offer(device, first, DEFAULT_TIMEOUT).await?;
    }

    // The phone is lost with its node. Ann stays online even after the phone's lease has expired.
    cluster.kill(2);
    drop(phone);
    let until = Instant::now() + PRESENCE_GRACE + Duration::from_secs(10);
    let mut polls = 0;
    while Instant::now() < until {
        // Requests may fail during the failover.
        if let Ok(state) = state_of(&cluster, ann).await {
            ensure!(state == "online", "ann is {state} after {polls} polls");
            polls += 1;
        }
        wait::pause(Duration::from_millis(500)).await;
    }
    ensure!(polls > 10, "too few polls of ann's state succeeded");
    accept_offer(ann, &laptop, wait_for_offer(&laptop, first, DEFAULT_TIMEOUT).await?, &first_visitor).await?;
    let (second, second_visitor) = visitor(&cluster, "and I").await?;
    accept_offer(ann, &laptop, wait_for_offer(&laptop, second, DEFAULT_TIMEOUT).await?, &second_visitor).await?;
    cluster.restart(&[2]).await?;

    // The laptop, her last device, is lost while she has an offer. She goes offline when its lease expires, and her
    // colleague gets the offer.
    let (third, third_visitor) = visitor(&cluster, "me, too").await?;
    wait_for_offer(&laptop, third, DEFAULT_TIMEOUT).await?;
    let (bob, bob_device) = device_at(&cluster, "bob", 1).await?;
    set_seat(&cluster, bob, 4, &["--teams", "t1"]).await?;
    wait_until_online(&cluster, bob).await?;
    cluster.kill(3);
    drop(laptop);
    let offer = wait_for_offer(&bob_device, third, PRESENCE_GRACE + DEFAULT_TIMEOUT * 2).await?;
    ensure!(state_of(&cluster, ann).await? == "offline");
    ensure!(
        first_visitor.received.lock().assignee(first) == Some(ann)
            && second_visitor.received.lock().assignee(second) == Some(ann),
        "ann must keep her conversations"
    );
    cluster.restart(&[3]).await?;

    // Bob takes a break before he responds. Another agent gets the offer, and Bob can no longer accept it.
    let (cyd, cyd_device) = device_at(&cluster, "cyd", 1).await?;
    set_seat(&cluster, cyd, 4, &["--teams", "t1"]).await?;
    wait_until_online(&cluster, cyd).await?;
    ensure!(bob_device.received.lock().offer(third) == Some(offer), "bob's offer was withdrawn for no reason");
    bob_device.client.seat(SeatState::Away).await?;
    let next = wait_for_offer(&cyd_device, third, DEFAULT_TIMEOUT).await?;
    let has_no_offer = |received: &Received| {
        received.seat.as_ref().filter(|seat| seat.state == SeatState::Away && seat.offers.is_empty()).map(drop)
    };
    bob_device.wait("bob's offer is withdrawn", has_no_offer).await?;
    ensure!(refused(bob_device.client.accept(offer).await)? == ErrorCode::Closed);
    accept_offer(cyd, &cyd_device, next, &third_visitor).await?;

    for (session, visitor) in [(first, &first_visitor), (second, &second_visitor), (third, &third_visitor)] {
        visitor.client.close(session).await?;
        visitor.check()?;
    }
    wait_until_idle(&cluster).await
}

async fn wait_until_online(cluster: &Cluster, agent: proto::ids::AgentId) -> anyhow::Result<()> {
    let is_online = async || (state_of(cluster, agent).await.ok()? == "online").then_some(());
    wait::until(&format!("{agent} is online"), DEFAULT_TIMEOUT, is_online).await
}
