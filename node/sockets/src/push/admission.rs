//! Limits a node's open sockets: in total, per address, per token, and for clients that have not sent hello.
//! Invariant: each open socket is counted once, and a closed one is not counted.

use node_base::util::client_address::public_network;
use node_base::util::sparse_map::shrink_if_sparse;
use proto::log::command::TokenHash;
use std::collections::{BTreeSet, HashMap};
use std::net::IpAddr;
use std::time::{Duration, Instant};

/// The maximum number of open sockets per token. These are the browser tabs of one visitor or agent.
const PER_TOKEN_MAX: usize = 16;
/// The maximum number of sockets from one public address that have not sent hello. A real client sends its hello within
/// a round trip.
const PENDING_PER_ADDRESS_MAX: usize = 128;
/// A new socket may replace the oldest one of its token only this often. Otherwise, surplus tabs would keep
/// reconnecting and replacing each other forever.
const EVICTION_INTERVAL: Duration = Duration::from_secs(60);

/// The sockets that a node has open.
#[derive(Debug, Default)]
pub(super) struct Admission {
    open: HashMap<u64, Entry>,
    /// The sockets that have not sent hello, oldest first.
    new: BTreeSet<u64>,
    networks: HashMap<IpAddr, Counts>,
    tokens: HashMap<u64, Tabs>,
}

/// The sockets of one network: all, and those without a hello.
#[derive(Debug, Clone, Copy, Default)]
struct Counts {
    all: usize,
    new: usize,
}

#[derive(Debug)]
struct Entry {
    network: Option<IpAddr>,
    token: Option<u64>,
}

/// The sockets of one token, oldest first.
#[derive(Debug, Default)]
struct Tabs {
    numbers: Vec<u64>,
    evicted_at: Option<Instant>,
}

/// The limits on a node's open sockets.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct SocketLimits {
    pub all: usize,
    /// The limit per public address (per /64 for IPv6). Private addresses have no limit, because they are proxies or
    /// users on the local network.
    pub per_address: usize,
}

/// The admission decision for a socket that has sent hello.
#[derive(Debug, PartialEq, Eq)]
pub(super) enum HelloAdmission {
    Accepted,
    /// Accepted; the socket with this number must be closed to make room.
    Replaces(u64),
    /// The token has too many sockets; try again after this time.
    TooMany(Duration),
}

impl Admission {
    /// If there is no slot for another socket without a hello, stops counting the oldest such socket and returns it.
    /// The caller must close it.
    pub fn evict_pending(&mut self, address: Option<IpAddr>, limits: SocketLimits) -> Option<u64> {
        let is_needed = self.is_crowded(limits) && self.has_room_for(address.and_then(public_network), limits);
        let oldest = self.new.first().copied().filter(|_| is_needed)?;
        self.close(oldest);
        Some(oldest)
    }

    /// Counts a new socket. Returns false, without counting it, if a limit is reached.
    pub fn open(&mut self, number: u64, address: Option<IpAddr>, limits: SocketLimits) -> bool {
        let network = address.and_then(public_network);
        if self.is_crowded(limits) || !self.has_room_for(network, limits) {
            return false;
        }
        if let Some(network) = network {
            let counts = self.networks.entry(network).or_default();
            *counts = Counts { all: counts.all + 1, new: counts.new + 1 };
        }
        self.new.insert(number);
        self.open.insert(number, Entry { network, token: None });
        true
    }

    /// Sockets without a hello get at most half of the slots, so that idle connections cannot keep clients out.
    fn is_crowded(&self, limits: SocketLimits) -> bool {
        self.open.len() >= limits.all || self.new.len() >= limits.all.div_ceil(2)
    }

    fn has_room_for(&self, network: Option<IpAddr>, limits: SocketLimits) -> bool {
        let counts = network.and_then(|network| self.networks.get(&network)).copied().unwrap_or_default();
        counts.all < limits.per_address && counts.new < PENDING_PER_ADDRESS_MAX
    }

    /// Counts the socket for its token, after a hello with a valid token.
    pub fn register_token(&mut self, number: u64, token: &TokenHash, now: Instant) -> HelloAdmission {
        let token = token.first_chunk().map_or(0, |bytes| u64::from_be_bytes(*bytes));
        let Some(entry) = self.open.get_mut(&number).filter(|entry| entry.token.is_none()) else {
            return HelloAdmission::Accepted;
        };
        let tabs = self.tokens.entry(token).or_default();
        let mut outcome = HelloAdmission::Accepted;
        if tabs.numbers.len() >= PER_TOKEN_MAX {
            let age = tabs.evicted_at.map(|at| now.duration_since(at));
            if let Some(age) = age.filter(|age| *age < EVICTION_INTERVAL) {
                return HelloAdmission::TooMany(EVICTION_INTERVAL - age);
            }
            tabs.evicted_at = Some(now);
            outcome = HelloAdmission::Replaces(tabs.numbers[0]);
        }
        tabs.numbers.push(number);
        entry.token = Some(token);
        self.new.remove(&number);
        if let Some(counts) = entry.network.and_then(|network| self.networks.get_mut(&network)) {
            counts.new -= 1;
        }
        outcome
    }

    /// Stops counting a socket. Does nothing if it was already called for that socket.
    pub fn close(&mut self, number: u64) {
        let Some(Entry { network, token }) = self.open.remove(&number) else { return };
        shrink_if_sparse(&mut self.open);
        if let Some(network) = network
            && let Some(counts) = self.networks.get_mut(&network)
        {
            *counts = Counts { all: counts.all - 1, new: counts.new - usize::from(token.is_none()) };
            if counts.all == 0 {
                self.networks.remove(&network);
                shrink_if_sparse(&mut self.networks);
            }
        }
        let Some(token) = token else {
            self.new.remove(&number);
            return;
        };
        if let Some(tabs) = self.tokens.get_mut(&token) {
            tabs.numbers.retain(|known| *known != number);
            if tabs.numbers.is_empty() {
                self.tokens.remove(&token);
                shrink_if_sparse(&mut self.tokens);
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const LIMITS: SocketLimits = SocketLimits { all: 100, per_address: 10 };

    fn from(address: &str) -> Option<IpAddr> {
        Some(address.parse().unwrap())
    }

    #[test]
    fn oldest_tab_of_a_token_is_evicted_at_most_once_a_minute() {
        let (mut admission, now) = (Admission::default(), Instant::now());
        let mut say_hello = |number: u64, token: u8, now| {
            assert!(admission.open(number, None, LIMITS));
            let outcome = admission.register_token(number, &[token; 32], now);
            if let HelloAdmission::Replaces(oldest) = outcome {
                admission.close(oldest);
            }
            outcome
        };
        for number in 0..PER_TOKEN_MAX as u64 {
            assert_eq!(say_hello(number, 1, now), HelloAdmission::Accepted);
        }
        assert_eq!(say_hello(20, 1, now), HelloAdmission::Replaces(0));
        let soon = now + Duration::from_secs(20);
        assert_eq!(
            say_hello(21, 1, soon),
            HelloAdmission::TooMany(Duration::from_secs(40)),
            "the evicted tab reconnects too soon"
        );
        assert_eq!(say_hello(22, 2, soon), HelloAdmission::Accepted, "another token");
        assert_eq!(say_hello(23, 1, now + EVICTION_INTERVAL), HelloAdmission::Replaces(1));
    }

    #[test]
    fn sockets_without_a_hello_get_half_of_the_slots() {
        let mut admission = Admission::default();
        let silent = (0..100).take_while(|number| admission.open(*number, None, LIMITS)).count();
        assert_eq!(silent, 50);
        assert_eq!(admission.register_token(7, &[1; 32], Instant::now()), HelloAdmission::Accepted);
        assert!(admission.open(200, None, LIMITS), "a hello frees a slot");
    }

    #[test]
    fn pending_sockets_are_limited_per_address_and_evicted_in_order() {
        let (mut admission, limits) = (Admission::default(), SocketLimits { all: 400, per_address: 400 });
        assert_eq!((0..400).take_while(|number| admission.open(*number, from("8.8.8.8"), limits)).count(), 128);
        assert!((400..472).all(|number| admission.open(number, None, limits)));
        assert_eq!(admission.evict_pending(from("8.8.8.8"), limits), None, "it would be refused anyway");
        assert_eq!(admission.evict_pending(from("8.8.4.4"), limits), Some(0));
        assert!(admission.open(500, from("8.8.4.4"), limits));
    }

    #[test]
    fn public_addresses_are_limited_and_private_ones_are_not() {
        let mut admission = Admission::default();
        let mut number = 0;
        let mut open = |address: &str| {
            number += 1;
            admission.open(number, from(address), LIMITS)
        };
        assert!((0..10).all(|host| open(&format!("2001:470:1:2::{host}"))));
        assert!(!open("2001:470:1:2::ffff") && open("2001:470:1:3::1"));
        assert!((0..20).all(|_| open("10.0.0.1")) && (0..10).all(|_| open("8.8.8.8")) && !open("8.8.8.8"));
    }

    #[test]
    fn closed_sockets_leave_no_state() {
        let mut admission = Admission::default();
        for number in 0..40 {
            assert!(admission.open(number, from(&format!("8.8.8.{}", number % 8)), LIMITS));
            if number % 2 == 0 {
                admission.register_token(number, &[number as u8 % 4; 32], Instant::now());
            }
        }
        for number in (0..40).chain(0..40) {
            admission.close(number);
        }
        assert!(admission.open.is_empty() && admission.networks.is_empty() && admission.tokens.is_empty());
        assert!(admission.new.is_empty());
    }
}
