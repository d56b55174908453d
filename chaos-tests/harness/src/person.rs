//! A visitor or agent in a test: a client and a record of everything that it has received.
//! Invariant: events are never removed from the record.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use anyhow::{Context, ensure};
use everdesk_client::{ChatClient, Config, Item, http};
use parking_lot::Mutex;
use proto::client::http::VisitorCreated;
use proto::client::{Event, EventKind, InboxLine, Offered, Party, Place, Presence, Seat, Triggers};
use proto::ids::{AgentId, SessionId};
use tokio::task::JoinSet;

use crate::cluster::{Cluster, SITE};
use crate::wait;

/// The default timeout for something that a test expects to arrive.
pub const DEFAULT_TIMEOUT: Duration = Duration::from_secs(20);

/// Everything that a client has received.
#[derive(Debug, Default)]
pub struct Received {
    pub events: Vec<Event<'static>>,
    pub presence: Vec<Presence>,
    /// The newest state of the agent's seat.
    pub seat: Option<Seat>,
    pub places: Vec<Place>,
    pub triggers: Vec<Triggers>,
    /// The newest inbox line of each conversation in the agent's lists.
    pub lines: BTreeMap<SessionId, InboxLine>,
    /// The drafts from a visitor's typing indicator.
    pub drafts: Vec<String>,
    /// The first protocol violation by a node, or the error with which the client stopped.
    pub broken: Option<String>,
}

impl Received {
    /// Returns the session's assigned agent, according to the received events.
    pub fn assignee(&self, session: SessionId) -> Option<AgentId> {
        let session_events = self.events.iter().filter(|event| event.session == session);
        let assignees = session_events.filter_map(|event| match event.kind {
            EventKind::Assigned { agent, .. } => Some(Some(agent)),
            EventKind::Closed { .. } | EventKind::Queued { .. } => Some(None),
            _ => None,
        });
        { assignees }.next_back().flatten()
    }

    /// Returns the agent's pending offer for a session, if any.
    pub fn offer(&self, session: SessionId) -> Option<Offered> {
        self.seat.as_ref()?.offers.iter().find(|offer| offer.session == session).copied()
    }
}

/// A client and everything that it has received. Dropping it stops the client.
pub struct Person {
    pub client: ChatClient,
    pub received: Arc<Mutex<Received>>,
    reader: JoinSet<()>,
}

impl Person {
    pub fn start(config: Config) -> Person {
        let (client, mut items) = ChatClient::start(config);
        let received = Arc::new(Mutex::new(Received::default()));
        let mut person = Person { client, received: received.clone(), reader: JoinSet::new() };
        person.reader.spawn(async move {
            while let Some(item) = items.recv().await {
                let mut received = received.lock();
                match item {
                    Item::Event(event) => received.events.push(event),
                    Item::Presence(presence) => received.presence.push(presence),
                    Item::Seat(seat) => received.seat = Some(seat),
                    Item::Place(place) => received.places.push(place),
                    Item::Triggers(triggers) => received.triggers.push(triggers),
                    Item::Inbox(inbox) => {
                        received.lines.extend(inbox.lines.into_iter().map(|line| (line.session, line)));
                        received.lines.retain(|session, _| !inbox.gone.contains(session));
                    }
                    Item::Typing(typing) => received.drafts.extend(typing.draft),
                    Item::ProtocolViolation(violation) => drop(received.broken.get_or_insert(violation.to_string())),
                    Item::Stopped(error) => drop(received.broken.get_or_insert(error.code.to_string())),
                    _ => {}
                }
            }
        });
        person
    }

    /// Logs in an agent of the site. The client first connects to the node at index `first`.
    /// # Errors
    /// The name or the password is wrong.
    pub async fn agent(
        cluster: &Cluster,
        name: &str,
        password: &str,
        first: usize,
    ) -> anyhow::Result<(AgentId, Person)> {
        let nodes = cluster.clients_from(first);
        let login = http::login(&nodes[0], SITE, name, password).await?;
        Ok((login.agent, Person::start(Config::new(nodes, login.token, Party::Agent(login.agent)))))
    }

    /// Creates a visitor of the site. The client first connects to the node at index `first`.
    /// # Errors
    /// The node fails to create the visitor.
    pub async fn visitor(cluster: &Cluster, first: usize) -> anyhow::Result<(VisitorCreated, Person)> {
        let nodes = cluster.clients_from(first);
        let new = http::create_visitor(&nodes[0], SITE).await?;
        let config = Config::new(nodes, new.token.clone(), Party::Visitor(new.visitor));
        Ok((new, Person::start(config)))
    }

    /// Waits until `probe` returns a value for the received data, and returns that value.
    /// # Errors
    /// The wait times out, a node violated the protocol, or the client stopped.
    pub async fn wait<T>(&self, what: &str, probe: impl Fn(&Received) -> Option<T>) -> anyhow::Result<T> {
        self.wait_for(what, DEFAULT_TIMEOUT, probe).await
    }

    /// Like `wait`, with a custom timeout.
    /// # Errors
    /// Same as `wait`.
    pub async fn wait_for<T>(
        &self,
        what: &str,
        within: Duration,
        probe: impl Fn(&Received) -> Option<T>,
    ) -> anyhow::Result<T> {
        let found = wait::until(what, within, async || probe(&self.received.lock())).await;
        self.check()?;
        found.with_context(|| format!("{:?}", self.received.lock()))
    }

    /// # Errors
    /// A node violated the protocol, or the client stopped with an error.
    pub fn check(&self) -> anyhow::Result<()> {
        let received = self.received.lock();
        ensure!(received.broken.is_none(), "{:?}", received.broken);
        Ok(())
    }
}
