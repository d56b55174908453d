//! Warns when packets to other nodes get lost, and when this node's clients no longer answer. The kernel counts both for each connection.

use cluster::node::ClusterNode;
use node_base::telemetry::warnings::{self, Debounce, Warning};
use node_base::util::tcp_connection::{Connection, Ends, Kernel};
use node_sockets::connection::Socket;
use parking_lot::Mutex;
use proto::ids::NodeId;
use std::collections::{BTreeMap, VecDeque};
use std::sync::{Arc, Weak};
use std::time::{Duration, Instant};

/// Time between two looks.
const POLL_INTERVAL: Duration = Duration::from_millis(300);
/// Packets are counted over so many looks.
const WINDOW_SAMPLES: usize = 7;
/// A smaller part of lost packets, in percent, delays hardly anybody.
const LOST_PERCENT_MIN: u32 = 3;
/// With fewer lost packets, their part says nothing.
const LOST_MIN: u32 = 3;
/// So many connections of clients are watched. They speak for the others.
const CLIENTS_MAX: usize = 100;
/// A client that answered within this time is there.
const RESPONSIVE_MS: u32 = 700;
/// Phones fall asleep at any time. Clients that all answered this recently, and now do not, were cut off.
const RECENTLY_ACTIVE_MS: u32 = 5_000;
/// So many silent clients are no coincidence.
const SILENT_MIN: usize = 3;
/// After this long without a sign of any client, some are asked for one.
const QUIET_MS: u32 = 400;
/// So many are asked.
const PINGS_MAX: usize = 5;

/// How the link to each node was at the last looks.
#[derive(Default)]
struct Links(BTreeMap<NodeId, VecDeque<Connection>>);

static CLIENTS: Mutex<Sample> = Mutex::new(Sample { clients: Vec::new(), new: 0 });

/// Some clients with a WebSocket.
struct Sample {
    clients: Vec<Client>,
    /// How many came since the last look.
    new: usize,
}

struct Client {
    ends: Ends,
    socket: Weak<Socket>,
    /// How many packets will have come from it when it has answered the last ping.
    answered: u32,
}

impl Sample {
    /// Many clients may come at once. Each has the same chance to be watched.
    fn add(&mut self, client: Client) {
        self.new += 1;
        if self.clients.len() < CLIENTS_MAX {
            self.clients.push(client);
        } else if let Some(place) = self.clients.get_mut(usize::from(client.ends.1.port()) % (CLIENTS_MAX + self.new)) {
            // The system picks the ports of clients at random.
            *place = client;
        }
    }

    fn poll_connections(&mut self, kernel: &Kernel) -> Vec<Connection> {
        let mut found = Vec::new();
        self.clients.retain(|client| {
            let connection = kernel.connection(client.ends);
            found.extend(connection);
            connection.is_some()
        });
        self.new = 0;
        found
    }

    /// When nobody was heard for a moment, returns the clients to ping: otherwise the node would learn that they are cut off only when it has
    /// something to tell them. `found`: the connections of all clients, in their order.
    fn choose_to_ping(&mut self, found: &[Connection]) -> Vec<Weak<Socket>> {
        let recent = |connection: &Connection| connection.spoke_ms < RECENTLY_ACTIVE_MS;
        let is_quiet = found.iter().all(|connection| connection.heard_ms >= QUIET_MS);
        if !is_quiet || found.iter().filter(|connection| recent(connection)).count() < SILENT_MIN {
            return Vec::new();
        }
        let both = self.clients.iter_mut().zip(found);
        // Who has only answered the last ping is not asked again: phones must be able to fall asleep.
        let mut asked: Vec<_> = both.filter(|(client, now)| recent(now) && now.received > client.answered).collect();
        asked.sort_unstable_by_key(|(_, now)| now.spoke_ms);
        asked.truncate(PINGS_MAX);
        let ask = |(client, now): (&mut Client, &Connection)| {
            client.answered = now.received + 1;
            client.socket.clone()
        };
        asked.into_iter().map(ask).collect()
    }
}

/// A client has opened a WebSocket.
pub fn opened(ends: Ends, socket: &Arc<Socket>) {
    CLIENTS.lock().add(Client { ends, socket: Arc::downgrade(socket), answered: 0 });
}

/// Watches the connections until the node is gone.
pub async fn watch(node: Weak<ClusterNode>) {
    let kernel = match Kernel::open() {
        Ok(kernel) => kernel,
        Err(error) => {
            tracing::info!(%error, "the kernel provides no TCP statistics, so packet loss warnings are disabled");
            return;
        }
    };
    let mut links = Links::default();
    let (mut loss, mut silence) = (Debounce::after_one(), Debounce::after_one());
    let mut is_cut = false;
    loop {
        tokio::time::sleep(POLL_INTERVAL).await;
        let Some(node) = node.upgrade() else { return };
        let peers = node.transport.peers().into_iter().filter(|peer| node.is_reachable(peer.node));
        let now = peers.filter_map(|peer| Some((peer.node, kernel.connection(peer.ends()?)?))).collect();
        let lossy = loss.measured(links.warning(now), Instant::now());
        warnings::update(lossy, |known| matches!(known, Warning::LossyLink { .. }), "packet loss has stopped");
        let (clients, asked) = {
            let mut sample = CLIENTS.lock();
            let found = sample.poll_connections(&kernel);
            let asked = sample.choose_to_ping(&found);
            (found, asked)
        };
        asked.iter().filter_map(Weak::upgrade).for_each(|socket| socket.ping());
        let silent = silence.measured(client_warning(&clients, is_cut), Instant::now());
        is_cut = silent.is_some();
        warnings::update(
            silent,
            |known| matches!(known, Warning::SilentClients { .. }),
            "clients are responding again",
        );
    }
}

impl Links {
    fn warning(&mut self, all: BTreeMap<NodeId, Connection>) -> Option<Warning> {
        self.0.retain(|node, _| all.contains_key(node));
        let lost = all.into_iter().filter_map(|(node, now)| {
            let known = self.0.entry(node).or_default();
            if known.back().is_some_and(|last| last.sent > now.sent) {
                // It is a new link, which counts from 0.
                known.clear();
            }
            known.push_back(now);
            if known.len() > WINDOW_SAMPLES {
                known.pop_front();
            }
            Some((node, lost_percent(*known.front()?, now)?))
        });
        let lost: Vec<(NodeId, u32)> = lost.collect();
        let percent = lost.iter().map(|(_, percent)| *percent).max()?;
        Some(Warning::LossyLink { to: lost.into_iter().map(|(node, _)| node).collect(), percent })
    }
}

/// Which part of the packets between two looks was lost; `None` if hardly any.
fn lost_percent(then: Connection, now: Connection) -> Option<u32> {
    let (sent, lost) = (now.sent.saturating_sub(then.sent), now.lost.saturating_sub(then.lost));
    let percent = 100 * lost / sent.max(1);
    (lost >= LOST_MIN && percent >= LOST_PERCENT_MIN).then_some(percent.min(100))
}

/// The network is cut when most clients that should answer have stopped at once. `is_cut`: it was already, so they may have been silent for longer.
fn client_warning(clients: &[Connection], is_cut: bool) -> Option<Warning> {
    let heard = clients.iter().filter(|client| client.heard_ms < RESPONSIVE_MS).count();
    let before_ms = if is_cut { u32::MAX } else { RECENTLY_ACTIVE_MS };
    let is_silent = |client: &&Connection| client.is_stuck && (RESPONSIVE_MS..before_ms).contains(&client.heard_ms);
    let silent = clients.iter().filter(is_silent).count();
    (silent >= SILENT_MIN && silent > heard).then_some(Warning::SilentClients { clients: silent as u64 })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn lost_packets_are_told_by_their_part_of_the_last_looks() {
        let mut links = Links::default();
        let looks = [(1_000, 90), (1_050, 90), (1_100, 100), (1_300, 100), (1_600, 100), (2_000, 100), (50, 2)];
        let told = looks.map(|(sent, lost)| {
            let link = Connection { sent, lost, ..Connection::default() };
            match links.warning(BTreeMap::from([(NodeId(2), link)])) {
                Some(Warning::LossyLink { percent, .. }) => percent,
                _ => 0,
            }
        });
        assert_eq!(told, [0, 0, 10, 3, 0, 0, 0]);
    }

    fn client(port: u16) -> Client {
        let ends = (([127, 0, 0, 1], 80).into(), ([127, 0, 0, 1], port).into());
        Client { ends, socket: Weak::new(), answered: 0 }
    }

    #[test]
    fn clients_that_have_just_spoken_are_asked_once_when_all_are_quiet() {
        let mut sample = Sample { clients: (0..9).map(client).collect(), new: 0 };
        let spoke = |ms, received| Connection { heard_ms: ms, spoke_ms: ms, received, ..Connection::default() };
        let mut asked = |found: &[Connection]| sample.choose_to_ping(found).len();
        let idle = [spoke(60_000, 9); 6];
        let recent = [spoke(500, 3), spoke(2_000, 4), spoke(900, 1)];
        assert_eq!(asked(&[&idle[..], &[spoke(100, 3)], &recent[1..]].concat()), 0, "one was just heard");
        assert_eq!(asked(&[&idle[..], &recent[1..], &idle[..1]].concat()), 0, "two would prove nothing");
        assert_eq!(asked(&[&idle[..], &recent].concat()), 3);
        let answered = [spoke(450, 4), spoke(450, 5), spoke(450, 2)];
        assert_eq!(asked(&[&idle[..], &answered].concat()), 0, "they have only answered");
        assert_eq!(asked(&[&idle[..], &[spoke(450, 5)], &answered[1..]].concat()), 1, "one has said more");
        assert_eq!(asked(&[spoke(500, 20); 9]), PINGS_MAX);
    }

    #[test]
    fn clients_of_the_whole_rush_are_watched() {
        let port = |number: u16| number.wrapping_mul(40_503);
        let mut sample = Sample { clients: Vec::new(), new: 0 };
        (0..1_000).for_each(|number| sample.add(client(port(number))));
        let is_watched = |number: &u16| sample.clients.iter().any(|client| client.ends.1.port() == port(*number));
        let late = (500..1_000).filter(is_watched).count();
        assert_eq!(sample.clients.len(), CLIENTS_MAX);
        assert!((30..70).contains(&late), "{late} of the second half");
    }

    #[test]
    fn clients_that_fall_silent_together_were_cut_off() {
        let client = |is_stuck, heard_ms| Connection { is_stuck, heard_ms, ..Connection::default() };
        let (idle, busy, silent, asleep) =
            (client(false, 60_000), client(false, 100), client(true, 1_200), client(true, 30_000));
        let told = |clients: &[(usize, Connection)], is_cut| {
            let all: Vec<Connection> = clients.iter().flat_map(|(count, one)| vec![*one; *count]).collect();
            client_warning(&all, is_cut)
        };
        let five = Some(Warning::SilentClients { clients: 5 });
        assert_eq!(told(&[(9, idle), (5, silent), (1, busy)], false), five);
        assert_eq!(told(&[(9, busy), (5, silent)], false), None, "most answer");
        assert_eq!(told(&[(9, idle), (5, asleep)], false), None, "they are phones that sleep");
        assert_eq!(told(&[(9, idle), (5, asleep)], true), five, "they have been cut off for a while");
    }
}
