//! Limits the memory that the buffers of client connections hold, in total and per address.
//! Invariant: a new connection is never refused. The ones that have been idle the longest are closed to make room,
//! except those that carry a chat or an authenticated request, which have budgets of their own.

use futures_util::future::{AbortHandle, AbortRegistration};
use parking_lot::Mutex;
use std::cell::Cell;
use std::collections::{BTreeSet, HashMap};
use std::iter::once;
use std::net::IpAddr;
use std::rc::Rc;
use std::sync::Arc;

/// The bytes counted for an HTTP/1 connection, including the first `STEP_BYTES` that it receives.
pub const HTTP1_BYTES: usize = 32 << 10;
/// The bytes counted for an HTTP/2 connection, or for a TLS handshake that waits for its client.
pub const TLS_BYTES: usize = 64 << 10;
/// Received bytes are counted in steps of this size, so that small requests do not need to lock the budget.
const STEP_BYTES: usize = 16 << 10;
/// The buffer space reserved for the next request's headers. A connection with less space left is not reused, because a
/// chat on it would not be protected from eviction.
const HEAD_BYTES: usize = STEP_BYTES / 2;
/// HTTP/1 buffers at most 16 pipelined requests and one incomplete request, of 128 KiB each.
const BUFFERED_BYTES_MAX: usize = 17 * (128 << 10);
/// The budgets for the listener, and for one public address.
const BYTES_MAX: (usize, usize) = (256 << 20, 64 << 20);

/// The charged connections of one listener.
#[derive(Default)]
pub struct ConnectionBudget(Mutex<State>);

#[derive(Default)]
struct State {
    next_ticket: u64,
    charges: HashMap<u64, Charge>,
    /// One eviction queue for each network. The key `None` is the queue of all connections.
    queues: HashMap<Option<IpAddr>, Queue>,
}

struct Charge {
    network: Option<IpAddr>,
    bytes: usize,
    close: AbortHandle,
}

#[derive(Default)]
struct Queue {
    bytes: usize,
    /// The lowest ticket belongs to the connection that has been idle the longest.
    tickets: BTreeSet<u64>,
}

impl ConnectionBudget {
    /// Counts a connection against the budget. Serve it in an `Abortable` with the returned registration.
    pub fn open(self: &Arc<Self>, network: Option<IpAddr>, bytes: usize) -> (Rc<OpenConnection>, AbortRegistration) {
        let (close, registration) = AbortHandle::new_pair();
        let connection = OpenConnection {
            budget: self.clone(),
            network,
            close,
            bytes,
            ticket: Cell::new(u64::MAX),
            received: Cell::new(0),
            buffered: Cell::new(0),
            allowance: Cell::new(STEP_BYTES),
            uses: Cell::new([0; 2]),
        };
        connection.update(true);
        (Rc::new(connection), registration)
    }
}

impl State {
    fn insert(&mut self, ticket: u64, charge: Charge) {
        let (network, bytes) = (charge.network, charge.bytes);
        self.charges.insert(ticket, charge);
        // Apply the address's limit first, so that an address evicts its own connections before those of others.
        for (key, max) in network.map(|_| (network, BYTES_MAX.1)).into_iter().chain([(None, BYTES_MAX.0)]) {
            while let Some(queue) = self.queues.get(&key).filter(|queue| queue.bytes + bytes > max)
                && let Some(&oldest) = queue.tickets.first()
                && let Some(closed) = self.remove(oldest)
            {
                closed.close.abort();
            }
            let queue = self.queues.entry(key).or_default();
            queue.bytes += bytes;
            queue.tickets.insert(ticket);
        }
    }

    fn remove(&mut self, ticket: u64) -> Option<Charge> {
        let charge = self.charges.remove(&ticket)?;
        for key in once(None).chain(charge.network.map(Some)) {
            let Some(queue) = self.queues.get_mut(&key) else { continue };
            queue.bytes -= charge.bytes;
            queue.tickets.remove(&ticket);
            if queue.tickets.is_empty() {
                self.queues.remove(&key);
            }
        }
        Some(charge)
    }
}

/// A use that keeps a connection from being closed.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Use {
    /// An authenticated request or a WebSocket.
    Trusted,
    /// An event stream, a long poll or a download. Anyone can open these, so they protect only a connection with small
    /// buffers.
    Chat,
}

/// The charge for one connection. Dropping this releases it.
pub struct OpenConnection {
    budget: Arc<ConnectionBudget>,
    network: Option<IpAddr>,
    close: AbortHandle,
    bytes: usize,
    ticket: Cell<u64>,
    /// The bytes that have arrived since the last request began.
    received: Cell<usize>,
    /// The highest value of `received` in whole steps, because buffers do not shrink.
    buffered: Cell<usize>,
    /// A chat protects the connection while `buffered` is at most this.
    allowance: Cell<usize>,
    /// How many uses of each kind are in progress.
    uses: Cell<[usize; 2]>,
}

impl OpenConnection {
    /// Counts bytes that were read from the client.
    pub fn receive(&self, bytes: usize) {
        self.received.set((self.received.get() + bytes).min(BUFFERED_BYTES_MAX));
        let buffered = self.received.get() / STEP_BYTES * STEP_BYTES;
        if buffered > self.buffered.get() {
            self.buffered.set(buffered);
            self.update(false);
        }
    }

    /// Whether a chat would be protected if it were the next request. If not, close the connection after the response.
    pub(super) fn is_reusable(&self) -> bool {
        self.buffered.get().max(self.received.get()) <= self.allowance.get() + HEAD_BYTES
    }

    /// Raises the buffer allowance after a request from an agent, an API key or an operator, so that the connection
    /// stays reusable.
    pub(super) fn raise_buffer_allowance(&self) {
        self.allowance.set(self.buffered.get() + STEP_BYTES);
    }

    pub(super) fn begin_request(&self) {
        self.received.set(0);
        self.update(true);
    }

    /// Permanently stops counting the connection, because the connection has become a WebSocket.
    pub fn end_charge(&self) {
        self.begin_use(Use::Trusted);
    }

    pub(super) fn begin_use(&self, kind: Use) {
        self.count(kind, 1);
    }

    pub(super) fn end_use(&self, kind: Use) {
        self.count(kind, -1);
    }

    fn count(&self, kind: Use, change: isize) {
        let mut uses = self.uses.get();
        uses[kind as usize] = uses[kind as usize].saturating_add_signed(change);
        self.uses.set(uses);
        self.update(true);
    }

    /// Updates the connection's entry in the budget. With `is_active`, it moves to the end of the eviction queues.
    fn update(&self, is_active: bool) {
        let [trusted, chats] = self.uses.get();
        let is_protected = trusted > 0 || chats > 0 && self.buffered.get() <= self.allowance.get();
        let mut state = self.budget.0.lock();
        state.remove(self.ticket.get());
        if is_active {
            state.next_ticket += 1;
            self.ticket.set(state.next_ticket);
        }
        if !is_protected && !self.close.is_aborted() {
            let bytes = self.bytes + self.buffered.get();
            state.insert(self.ticket.get(), Charge { network: self.network, bytes, close: self.close.clone() });
        }
    }
}

impl Drop for OpenConnection {
    fn drop(&mut self) {
        self.budget.0.lock().remove(self.ticket.get());
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn open(budget: &Arc<ConnectionBudget>, address: &str, count: usize) -> Vec<Rc<OpenConnection>> {
        (0..count).map(|_| budget.open(address.parse().ok(), TLS_BYTES).0).collect()
    }

    fn closed(connections: &[Rc<OpenConnection>]) -> Vec<usize> {
        (0..connections.len()).filter(|at| connections[*at].close.is_aborted()).collect()
    }

    #[test]
    fn an_address_and_the_node_close_their_longest_idle_connections() {
        let budget = Arc::new(ConnectionBudget::default());
        let (other, flood) = (open(&budget, "203.0.113.8", 2), open(&budget, "203.0.113.7", 1_026));
        assert_eq!((closed(&other), closed(&flood)), (vec![], vec![0, 1]));
        other[0].begin_request();
        let proxied = open(&budget, "", 4_096 - 1_026 + 1);
        assert_eq!((closed(&other), closed(&proxied)), (vec![1], vec![]));
        drop((other, flood, proxied));
        let state = budget.0.lock();
        assert!(state.charges.is_empty() && state.queues.is_empty());
    }

    #[test]
    fn chats_and_trusted_requests_outlast_a_flood_of_buffered_bytes() {
        let budget = Arc::new(ConnectionBudget::default());
        let used = open(&budget, "", 4);
        for (connection, kind) in used.iter().zip([Use::Trusted, Use::Chat, Use::Chat, Use::Trusted]) {
            connection.begin_use(kind);
        }
        used[0].receive(10 << 20);
        used[2].receive(100 << 10);
        used[3].end_use(Use::Trusted);
        let flood = open(&budget, "", 2_000);
        assert!(closed(&used).is_empty());
        flood.iter().for_each(|connection| connection.receive(128 << 10));
        assert_eq!(closed(&used), [2, 3]);
        assert!(budget.0.lock().queues[&None].bytes <= BYTES_MAX.0);
    }

    #[test]
    fn a_chat_on_a_reusable_connection_outlasts_a_flood() {
        let budget = Arc::new(ConnectionBudget::default());
        let used = open(&budget, "", 3);
        let requests =
            [(STEP_BYTES + HEAD_BYTES, false, true), (2 * STEP_BYTES, false, false), ((1 << 20) - 1, true, true)];
        for (connection, (body_bytes, is_member, is_reusable)) in used.iter().zip(requests) {
            connection.receive(body_bytes);
            if is_member {
                connection.raise_buffer_allowance();
            }
            assert_eq!(connection.is_reusable(), is_reusable);
            connection.receive(4 << 10);
            connection.begin_request();
            connection.begin_use(Use::Chat);
        }
        let _flood = open(&budget, "", 4_096);
        assert_eq!(closed(&used), [1]);
    }
}
