//! Agents for the soak test, who answer every visitor's message at once and survive the loss of their node.
//! Invariant: a message is answered once, even if its conversation is reassigned to another agent.

use std::cell::RefCell;
use std::collections::HashMap;
use std::rc::Rc;

use anyhow::{Context, anyhow, ensure};
use everdesk_client::{ChatClient, Config, Item, http};
use harness::cluster::Cluster;
use proto::client::{EventKind, Party, SeatState};
use proto::ids::SessionId;
use serde_json::json;
use tokio::sync::mpsc;
use tokio::task::JoinSet;

use super::Outcomes;
use crate::bots::request;
use crate::channels::SITE;
use crate::desk::PASSWORD;

/// Conversations that an agent can have at once.
const CAPACITY: usize = 100;

struct Team {
    /// The node from which images are downloaded.
    addr: String,
    /// The seq of the last answered message of each session.
    answered: RefCell<HashMap<SessionId, u64>>,
    outcomes: Rc<Outcomes>,
}

/// Connects enough agents for this many open conversations. They work until the result is dropped.
/// # Errors
/// A node rejects an agent.
pub async fn start(
    cluster: &Cluster,
    token: &str,
    conversations: usize,
    outcomes: Rc<Outcomes>,
) -> anyhow::Result<JoinSet<()>> {
    let addr = &cluster.node(1).client;
    let team = Rc::new(Team { addr: addr.clone(), answered: RefCell::default(), outcomes });
    let mut agents = JoinSet::new();
    for number in 0..=conversations.div_ceil(CAPACITY) {
        let name = format!("agent-{number}");
        request(addr, token, "POST", "/v1/agents", &json!({ "name": name, "password": PASSWORD })).await?;
        let login = http::login(addr, SITE, &name, PASSWORD).await?;
        request(addr, token, "PUT", &format!("/v1/seats/{}", login.agent), &json!({ "capacity": CAPACITY })).await?;
        let config = Config::new(cluster.clients_from(number), login.token, Party::Agent(login.agent));
        let (chat, items) = ChatClient::start(config);
        chat.seat(SeatState::Online).await?;
        agents.spawn_local(work(team.clone(), chat, items));
    }
    Ok(agents)
}

async fn work(team: Rc<Team>, chat: ChatClient, mut items: mpsc::Receiver<Item>) {
    let mut replies = JoinSet::new();
    while let Some(item) = items.recv().await {
        while replies.try_join_next().is_some() {}
        if matches!(item, Item::ProtocolViolation(_) | Item::Stopped(_)) {
            team.outcomes.record_error(&anyhow!("an agent's client reports {item:?}"));
        }
        let Item::Event(event) = item else { continue };
        let EventKind::Message { from: Party::Visitor(_), text, attachments, .. } = event.kind else { continue };
        if team.answered.borrow().get(&event.session).is_some_and(|seq| *seq >= event.seq) {
            continue;
        }
        team.answered.borrow_mut().insert(event.session, event.seq);
        let (team, chat) = (team.clone(), chat.clone());
        replies.spawn_local(async move {
            let reply = async {
                for image in attachments {
                    let status = harness::http::get(&team.addr, &image.url, &[]).await?.status;
                    ensure!(status == 200, "a download returned {status}");
                }
                chat.send(event.session, text).await.context("an agent's reply failed")
            };
            if let Err(error) = reply.await {
                team.outcomes.record_error(&error);
            }
        });
    }
}
