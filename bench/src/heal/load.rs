//! Sends messages at a fixed rate from clients that fail over between nodes.
//! Invariant: latency is measured from a message's scheduled send time, so it includes any delay in sending.

use std::cell::{Cell, RefCell};
use std::collections::BTreeMap;
use std::ops::Range;
use std::rc::Rc;
use std::time::{Duration, Instant};

use anyhow::ensure;
use everdesk_client::{ChatClient, Config};
use harness::cluster::Cluster;
use harness::history::EventKind;
use harness::oracle;
use harness::workload::Visitor;
use proto::client::Party;
use proto::ids::SessionId;
use tokio::task::JoinSet;
use tokio::time::{sleep_until, timeout_at};

use crate::everdesk::create_visitors;
use crate::failover::Gaps;
use crate::texts::{TextKind, Texts};

const VISITORS: usize = 60;
const TEXT_BYTES: usize = 200;
/// A send has failed if it is refused, or not acknowledged within this time.
const ACK_TIMEOUT: Duration = Duration::from_secs(10);

pub struct Load {
    visitors: Vec<Visitor>,
    sends: Rc<RefCell<Vec<Message>>>,
    is_stopped: Rc<Cell<bool>>,
    sender: JoinSet<()>,
}

struct Message {
    session: SessionId,
    text: String,
    due: Instant,
    /// `None` while the send is in flight.
    took: Option<Duration>,
    /// `None` while the send is in flight, and if it has failed.
    seq: Option<u64>,
}

impl Message {
    fn has_failed(&self) -> bool {
        self.took.is_some() && self.seq.is_none()
    }
}

impl Load {
    /// Spreads the visitors over the running nodes, and starts to send `rate` messages per second.
    pub async fn start(cluster: &Cluster, rate: u32) -> anyhow::Result<Load> {
        let (mut visitors, mut clients) = (Vec::new(), Vec::new());
        for (nth, new) in create_visitors(&cluster.node(1).client, VISITORS).await?.into_iter().enumerate() {
            let (nodes, party) = (cluster.clients_from(nth % cluster.pids().len()), Party::Visitor(new.visitor));
            clients.push((new.session, ChatClient::start(Config::new(nodes, new.token.clone(), party)).0));
            visitors.push(Visitor { session: new.session, token: new.token, party });
        }
        let mut load = Load { visitors, sends: Rc::default(), is_stopped: Rc::default(), sender: JoinSet::new() };
        load.sender.spawn_local(send(clients, rate, load.sends.clone(), load.is_stopped.clone()));
        Ok(load)
    }

    /// Returns the latencies of the messages scheduled in `window`. For a message still in flight, it uses the time
    /// that has elapsed so far.
    pub fn latencies_ms(&self, window: &Range<Instant>) -> Gaps {
        let sends = self.sends.borrow();
        let in_window = sends.iter().filter(|send| window.contains(&send.due));
        Gaps::of(in_window.map(|send| send.took.unwrap_or_else(|| send.due.elapsed()).as_secs_f64() * 1e3).collect())
    }

    pub fn failed(&self, window: &Range<Instant>) -> usize {
        self.sends.borrow().iter().filter(|send| window.contains(&send.due) && send.has_failed()).count()
    }

    /// Waits for the sends in flight, and returns the number of failed sends in the whole run.
    pub async fn stop(&mut self) -> usize {
        self.is_stopped.set(true);
        std::mem::take(&mut self.sender).join_all().await;
        self.sends.borrow().iter().filter(|send| send.has_failed()).count()
    }

    /// Checks through a node that each acknowledged message is stored once, at its `seq`. Returns their number.
    pub async fn verify(&self, cluster: &Cluster, number: u64) -> anyhow::Result<usize> {
        let mut stored = BTreeMap::new();
        for (session, events) in oracle::histories(cluster, number, &self.visitors).await? {
            for event in events {
                if let EventKind::Message { text, .. } = event.kind {
                    stored.insert((session, event.seq.0), text);
                }
            }
        }
        let (sends, mut acked) = (self.sends.borrow(), 0);
        for Message { session, text, seq, .. } in sends.iter() {
            let Some(seq) = *seq else { continue };
            let is_stored = stored.get(&(*session, seq)).is_some_and(|found| **found == **text);
            ensure!(is_stored, "message {seq} of session {session} is lost or has changed");
            acked += 1;
        }
        ensure!(stored.len() <= sends.len(), "{} messages are stored, but {} were sent", stored.len(), sends.len());
        Ok(acked)
    }
}

async fn send(
    clients: Vec<(SessionId, ChatClient)>,
    rate: u32,
    sends: Rc<RefCell<Vec<Message>>>,
    stop: Rc<Cell<bool>>,
) {
    let (started, mut texts, mut in_flight) = (Instant::now(), Texts::new(TextKind::Words, TEXT_BYTES), JoinSet::new());
    for (nth, (session, client)) in clients.iter().cycle().cloned().enumerate().take_while(|_| !stop.get()) {
        let due = started + Duration::from_secs(nth as u64) / rate;
        sleep_until(due.into()).await;
        let text = String::from_utf8_lossy(texts.next_text()).into_owned();
        sends.borrow_mut().push(Message { session, text: text.clone(), due, took: None, seq: None });
        let sends = sends.clone();
        in_flight.spawn_local(async move {
            let ack = timeout_at((due + ACK_TIMEOUT).into(), client.send(session, text)).await;
            let send = &mut sends.borrow_mut()[nth];
            (send.took, send.seq) = (Some(due.elapsed()), ack.ok().and_then(Result::ok).map(|ack| ack.seq));
        });
        while in_flight.try_join_next().is_some() {}
    }
    in_flight.join_all().await;
}
