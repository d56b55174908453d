//! Reads the complete history of every session through every node at the end of a run.
//! Invariant: a node that does not respond causes an error, not an empty history.

use std::collections::BTreeMap;
use std::time::Duration;

use anyhow::{Context, ensure};
use everdesk_client::{ChatClient, Config, Item, ResumePoint};
use proto::client::{HistoryFrom, Party};
use proto::ids::{SessionId, VisitorId};
use tokio::sync::mpsc;

use super::access::ClusterAccess;
use super::recording::{event_of, name};
use crate::history::{Body, Event, NodeId, Recorder};

const PAGE: u64 = 200;
/// Reading one session through one node must end within this time.
const TIMEOUT: Duration = Duration::from_secs(30);

/// Reads the sessions of these tokens through every node, and records them.
/// # Errors
/// A node does not answer in time.
pub async fn read_finals<W: ClusterAccess>(
    access: &W,
    recorder: &Recorder,
    tokens: BTreeMap<SessionId, String>,
) -> anyhow::Result<()> {
    for (node, address) in access.nodes() {
        for (session, token) in &tokens {
            let connect = |config| access.connect(config);
            let events = read_session(connect, &address, *session, token.clone()).await;
            let events = events.with_context(|| format!("{session} through node {node}"))?;
            recorder.record(Body::Final { node: NodeId(node.0), session: name(*session), events });
        }
    }
    Ok(())
}

/// Reads a whole session through the node at this address. `connect` starts the client.
/// # Errors
/// The node does not answer in time.
pub async fn read_session(
    connect: impl FnOnce(Config) -> (ChatClient, mpsc::Receiver<Item>),
    address: &str,
    session: SessionId,
    token: String,
) -> anyhow::Result<Vec<Event>> {
    // The node identifies the user by the token. The client only needs a party to recognize its own messages.
    let me = Party::Visitor(VisitorId(0));
    let resume = vec![ResumePoint { session, seq: 0, last_n: 0 }];
    let config = Config { resume, ..Config::new(vec![address.to_owned()], token, me) };
    let (chat, items) = connect(config);
    drop(items);
    let reading = async {
        let mut events: Vec<Event> = Vec::new();
        loop {
            let after = events.last().map_or(0, |event| event.seq.0);
            let page = chat.history(session, HistoryFrom::After(after), Some(PAGE)).await?;
            events.extend(page.events.iter().map(event_of));
            let read = events.last().map_or(0, |event| event.seq.0);
            let head = page.head;
            ensure!(read > after || read >= head, "{session}: no events after {after}, but the head is {head}");
            if read >= head {
                return Ok(events);
            }
        }
    };
    tokio::time::timeout(TIMEOUT, reading).await.context("timed out reading the session")?
}
