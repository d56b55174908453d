//! Warns about packet loss to other nodes, and when this node's clients stop responding. The kernel tracks both for
//! each connection.

use cluster::node::ClusterNode;
use node_base::supervisor::next_turn;
use node_base::telemetry::warnings::{self, Debounce, Warning};
use node_base::util::tcp_connection::{Connection, Kernel, SocketAddrPair};
use node_sockets::connection::Socket;
use parking_lot::Mutex;
use proto::ids::NodeId;
use std::collections::{BTreeMap, VecDeque};
use std::sync::{Arc, Weak};
use std::time::{Duration, Instant};

/// Time between two samples.
const POLL_INTERVAL: Duration = Duration::from_millis(300);
/// Packets are counted over this many samples.
const WINDOW_SAMPLES: usize = 7;
/// A lower loss rate, in percent, causes almost no delay.
const LOST_PERCENT_MIN: u32 = 3;
/// With fewer lost packets, the loss rate is not meaningful.
const LOST_MIN: u32 = 3;
/// The number of client connections that are sampled to represent all clients.
const CLIENTS_MAX: usize = 100;
/// A client that responded within this time counts as responsive.
const RESPONSIVE_MS: u32 = 700;
/// A client that was active within this time counts as recently active. One silent client may be a sleeping phone, but
/// many recently active clients that go silent together indicate a network outage.
const RECENTLY_ACTIVE_MS: u32 = 5_000;
/// This many silent clients are unlikely to be a coincidence.
const SILENT_MIN: usize = 3;
/// After this long without a packet from any client, some clients are pinged.
const QUIET_MS: u32 = 400;
/// The maximum number of clients that are pinged at once.
const PINGS_MAX: usize = 5;

/// The recent samples of the link to each node.
#[derive(Default)]
struct Links(BTreeMap<NodeId, VecDeque<Connection>>);

static CLIENTS: Mutex<Sample> = Mutex::new(Sample { clients: Vec::new(), new: 0 });

/// A random sample of the clients that have a WebSocket.
struct Sample {
    clients: Vec<Client>,
    /// How many clients have connected since the last check.
    new: usize,
}

struct Client {
    ends: SocketAddrPair,
    socket: Weak<Socket>,
    /// The expected count of packets from the client, including its answer to the last ping.
    answered: u32,
}

impl Sample {
    /// Many clients may connect at once. Each has the same chance of being sampled.
    fn add(&mut self, client: Client) {
        self.new += 1;
        if self.clients.len() < CLIENTS_MAX {
            self.clients.push(client);
        } else if let Some(slot) = self.clients.get_mut(usize::from(client.ends.1.port()) % (CLIENTS_MAX + self.new)) {
            // The system picks the ports of clients at random.
            *slot = client;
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

    /// Returns the clients to ping when all have been quiet for a moment. Otherwise the node would notice that they are
    /// cut off only when it has something to send. `found` has the connections of all sampled clients, in the same
    /// order.
    fn choose_to_ping(&mut self, found: &[Connection]) -> Vec<Weak<Socket>> {
        let recent = |connection: &Connection| connection.since_last_data_ms < RECENTLY_ACTIVE_MS;
        let is_quiet = found.iter().all(|connection| connection.since_last_ack_ms >= QUIET_MS);
        if !is_quiet || found.iter().filter(|connection| recent(connection)).count() < SILENT_MIN {
            return Vec::new();
        }
        let pairs = self.clients.iter_mut().zip(found);
        // A client that has only answered the last ping is not pinged again, so that phones can go to sleep.
        let mut to_ping: Vec<_> = pairs.filter(|(client, now)| recent(now) && now.received > client.answered).collect();
        to_ping.sort_unstable_by_key(|(_, now)| now.since_last_data_ms);
        to_ping.truncate(PINGS_MAX);
        let mark_pinged = |(client, now): (&mut Client, &Connection)| {
            client.answered = now.received + 1;
            client.socket.clone()
        };
        to_ping.into_iter().map(mark_pinged).collect()
    }
}

/// Records that a client has opened a WebSocket.
pub fn opened(ends: SocketAddrPair, socket: &Arc<Socket>) {
    CLIENTS.lock().add(Client { ends, socket: Arc::downgrade(socket), answered: 0 });
}

/// Watches the connections until the node stops.
pub async fn watch(node: Weak<ClusterNode>) {
    let kernel = match Kernel::open() {
        Ok(kernel) => kernel,
        Err(error) => {
            tracing::info!(%error, "the kernel provides no TCP statistics, so packet loss warnings are disabled");
            return;
        }
    };
    let mut links = Links::default();
    let (mut loss, mut silence) = (Debounce::after_one_failure(), Debounce::after_one_failure());
    let mut is_cut = false;
    while let Some(node) = next_turn(&node, POLL_INTERVAL).await {
        let peers = node.transport.peers().into_iter().filter(|peer| node.is_reachable(peer.node));
        let now = peers.filter_map(|peer| Some((peer.node, kernel.connection(peer.ends()?)?))).collect();
        let lossy = loss.measured(links.warning(now), Instant::now());
        warnings::update(lossy, |known| matches!(known, Warning::LossyLink { .. }), "packet loss has stopped");
        let (clients, to_ping) = {
            let mut sample = CLIENTS.lock();
            let found = sample.poll_connections(&kernel);
            let to_ping = sample.choose_to_ping(&found);
            (found, to_ping)
        };
        to_ping.iter().filter_map(Weak::upgrade).for_each(|socket| socket.ping());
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
                // The link is new, so its counters start from 0.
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

/// The percentage of packets lost between two samples, or `None` if it is negligible.
fn lost_percent(earlier: Connection, now: Connection) -> Option<u32> {
    let (sent, lost) = (now.sent.saturating_sub(earlier.sent), now.lost.saturating_sub(earlier.lost));
    let percent = 100 * lost / sent.max(1);
    (lost >= LOST_MIN && percent >= LOST_PERCENT_MIN).then_some(percent.min(100))
}

/// Warns if most clients that should respond have stopped at the same time. `is_cut` means that the warning is already
/// active, so clients that have been silent for longer count too.
fn client_warning(clients: &[Connection], is_cut: bool) -> Option<Warning> {
    let responsive = clients.iter().filter(|client| client.since_last_ack_ms < RESPONSIVE_MS).count();
    let before_ms = if is_cut { u32::MAX } else { RECENTLY_ACTIVE_MS };
    let is_silent =
        |client: &&Connection| client.is_stuck && (RESPONSIVE_MS..before_ms).contains(&client.since_last_ack_ms);
    let silent = clients.iter().filter(is_silent).count();
    (silent >= SILENT_MIN && silent > responsive).then_some(Warning::SilentClients { clients: silent as u64 })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn packet_loss_is_reported_as_a_share_of_recent_samples() {
        let mut links = Links::default();
        let samples = [(1_000, 90), (1_050, 90), (1_100, 100), (1_300, 100), (1_600, 100), (2_000, 100), (50, 2)];
        let percents = samples.map(|(sent, lost)| {
            let link = Connection { sent, lost, ..Connection::default() };
            match links.warning(BTreeMap::from([(NodeId(2), link)])) {
                Some(Warning::LossyLink { percent, .. }) => percent,
                _ => 0,
            }
        });
        assert_eq!(percents, [0, 0, 10, 3, 0, 0, 0]);
    }

    fn client(port: u16) -> Client {
        let ends = (([127, 0, 0, 1], 80).into(), ([127, 0, 0, 1], port).into());
        Client { ends, socket: Weak::new(), answered: 0 }
    }

    #[test]
    fn recently_active_clients_are_pinged_once_when_all_are_quiet() {
        let mut sample = Sample { clients: (0..9).map(client).collect(), new: 0 };
        let active = |ms, received| Connection {
            since_last_ack_ms: ms,
            since_last_data_ms: ms,
            received,
            ..Connection::default()
        };
        let mut pinged = |found: &[Connection]| sample.choose_to_ping(found).len();
        let idle = [active(60_000, 9); 6];
        let recent = [active(500, 3), active(2_000, 4), active(900, 1)];
        assert_eq!(pinged(&[&idle[..], &[active(100, 3)], &recent[1..]].concat()), 0, "one was just active");
        assert_eq!(
            pinged(&[&idle[..], &recent[1..], &idle[..1]].concat()),
            0,
            "two recently active clients are too few"
        );
        assert_eq!(pinged(&[&idle[..], &recent].concat()), 3);
        let answered = [active(450, 4), active(450, 5), active(450, 2)];
        assert_eq!(pinged(&[&idle[..], &answered].concat()), 0, "they only answered the last ping");
        assert_eq!(pinged(&[&idle[..], &[active(450, 5)], &answered[1..]].concat()), 1, "one has sent more");
        assert_eq!(pinged(&[active(500, 20); 9]), PINGS_MAX);
    }

    #[test]
    fn sample_covers_a_whole_burst_of_new_clients() {
        let port = |number: u16| number.wrapping_mul(40_503);
        let mut sample = Sample { clients: Vec::new(), new: 0 };
        (0..1_000).for_each(|number| sample.add(client(port(number))));
        let is_watched = |number: &u16| sample.clients.iter().any(|client| client.ends.1.port() == port(*number));
        let late = (500..1_000).filter(is_watched).count();
        assert_eq!(sample.clients.len(), CLIENTS_MAX);
        assert!((30..70).contains(&late), "{late} of the second half");
    }

    #[test]
    fn clients_that_go_silent_together_are_reported() {
        let client = |is_stuck, since_last_ack_ms| Connection { is_stuck, since_last_ack_ms, ..Connection::default() };
        let (idle, busy, silent, asleep) =
            (client(false, 60_000), client(false, 100), client(true, 1_200), client(true, 30_000));
        let warning = |clients: &[(usize, Connection)], is_cut| {
            let all: Vec<Connection> = clients.iter().flat_map(|(count, one)| vec![*one; *count]).collect();
            client_warning(&all, is_cut)
        };
        let five = Some(Warning::SilentClients { clients: 5 });
        assert_eq!(warning(&[(9, idle), (5, silent), (1, busy)], false), five);
        assert_eq!(warning(&[(9, busy), (5, silent)], false), None, "most clients respond");
        assert_eq!(warning(&[(9, idle), (5, asleep)], false), None, "they are sleeping phones");
        assert_eq!(warning(&[(9, idle), (5, asleep)], true), five, "they have been cut off for a while");
    }
}
