//! Tests that visitors see their agent go offline and return, and that the agent then learns which conversations ended.

use std::time::{Duration, Instant};

use anyhow::Context;
use everdesk_client::{ChatClient, Config, Item, ResumePoint, http};
use harness::cluster::{Cluster, SITE};
use proto::client::limits::PRESENCE_GRACE;
use proto::client::{Event, EventKind, Party};
use proto::ids::SessionId;
use tokio::sync::mpsc;

const PASSWORD: &str = "correct horse battery staple";
const TIMEOUT: Duration = Duration::from_secs(15);
/// A tolerance, because the node and the test do not start their timers at the same moment.
const MARGIN: Duration = Duration::from_secs(1);

/// Waits for the next item for which `want` returns `Some`.
async fn next<T>(
    what: &str,
    items: &mut mpsc::Receiver<Item>,
    within: Duration,
    want: impl Fn(Item) -> Option<T>,
) -> anyhow::Result<T> {
    let found = async {
        while let Some(item) = items.recv().await {
            if let Item::ProtocolViolation(violation) = &item {
                anyhow::bail!("{violation}");
            }
            if let Some(found) = want(item) {
                return Ok(found);
            }
        }
        anyhow::bail!("the client ended")
    };
    tokio::time::timeout(within, found).await.with_context(|| format!("timed out: {what}"))?
}

fn event_of(session: SessionId, seq: u64) -> impl Fn(Item) -> Option<Event<'static>> {
    move |item| match item {
        Item::Event(event) if event.session == session && event.seq == seq => Some(event),
        _ => None,
    }
}

fn presence(item: Item) -> Option<bool> {
    if let Item::Presence(presence) = item { Some(presence.online) } else { None }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn visitors_see_agent_presence_and_the_agent_catches_up() -> anyhow::Result<()> {
    let cluster = Cluster::start(3).await?;
    cluster.add_agent("ann", PASSWORD).await?;
    let login = http::login(&cluster.node(3).client, SITE, "ann", PASSWORD).await?;
    let me = Party::Agent(login.agent);
    let (agent, mut to_agent) = ChatClient::start(Config::new(cluster.clients_from(2), login.token.clone(), me));
    let mut visitors = Vec::new();
    for _ in 0..2 {
        let new = http::create_visitor(&cluster.node(2).client, SITE).await?;
        let config = Config::new(cluster.clients_from(1), new.token, Party::Visitor(new.visitor));
        let (client, mut items) = ChatClient::start(config);
        client.send(new.session, "hello").await?;
        next("the agent is assigned", &mut items, TIMEOUT, event_of(new.session, 2)).await?;
        next("the agent receives the assignment", &mut to_agent, TIMEOUT, event_of(new.session, 2)).await?;
        visitors.push((new.session, client, items));
    }
    drop((agent, to_agent));
    let disconnected_at = Instant::now();

    // While the agent is away, one conversation ends. The other visitor is notified that the agent is offline.
    let (ended, client, _items) = visitors.pop().context("the second visitor")?;
    client.close(ended).await?;
    let (open, _client, mut items) = visitors.pop().context("the first visitor")?;
    let is_online =
        next("the visitor sees the agent go offline", &mut items, PRESENCE_GRACE + TIMEOUT, presence).await?;
    assert!(!is_online, "the agent is reported online after disconnecting");
    // An agent who only reloads the page or changes networks does not count as offline.
    assert!(disconnected_at.elapsed() + MARGIN >= PRESENCE_GRACE, "offline after only {:?}", disconnected_at.elapsed());

    let resume = [open, ended].map(|session| ResumePoint { session, seq: 2, last_n: 0 }).to_vec();
    let config = Config { resume, ..Config::new(cluster.clients_from(0), login.token, me) };
    let (_agent, mut to_agent) = ChatClient::start(config);
    let closed = next("the agent receives the close event", &mut to_agent, TIMEOUT, event_of(ended, 3)).await?;
    assert!(matches!(closed.kind, EventKind::Closed { by: Party::Visitor(_), .. }), "{closed:?}");
    assert!(next("the visitor sees the agent come online", &mut items, TIMEOUT, presence).await?);
    Ok(())
}
