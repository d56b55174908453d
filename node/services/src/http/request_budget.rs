//! Limits the memory that a listener's open requests and their headers hold, in total and per address.
//! Invariant: slow anonymous requests hold at most half of a budget, so the other half stays available to prompt ones.

use actix_web::dev::RequestHead;
use actix_web::{HttpMessage, HttpRequest};
use ipnet::IpNet;
use node_base::util::client_address;
use node_sockets::push::SOCKETS_MAX;
use parking_lot::Mutex;
use proto::client::{ErrorCode, ErrorInfo};
use std::cell::Cell;
use std::collections::HashMap;
use std::iter::once;
use std::net::IpAddr;
use std::rc::Rc;
use std::sync::Arc;
use std::time::Duration;

/// The maximum number of headers of a request. actix-http enforces the same limit for HTTP/1.
pub const HEADERS_MAX: usize = 96;
/// How long a request that [is short of time](OpenRequest::is_short_of_time) may wait for its client.
pub const SHORT_TIMEOUT: Duration = Duration::from_secs(3);
/// The charge for a request's tasks, and for a small body, which the budget for bodies always accepts.
const REQUEST_BYTES: usize = 12 << 10;
/// The charge for each header and for the path, in addition to its text.
const FIELD_BYTES: usize = 128;
/// The budgets for the listener, and for one public address. They fit 16,384 and 2,000 requests of a browser.
const BYTES_MAX: (usize, usize) = (256 << 20, 32 << 20);
/// The budget for each socket that the node accepts.
const SOCKET_BYTES: usize = 32 << 10;

/// The budget that a request counts toward.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub enum Pool {
    /// Every request starts here.
    Anonymous,
    Authenticated,
    /// Long polls and event streams that carry a socket. They stay open, so their budget follows the socket limits.
    Sockets,
}

/// The open requests of one listener.
pub struct RequestBudget {
    trusted_proxies: Vec<IpNet>,
    sockets_per_address: usize,
    /// Bytes by pool and network. The entry without a network is the pool's total.
    used: Mutex<HashMap<(Pool, Option<IpAddr>), usize>>,
}

impl RequestBudget {
    pub fn new(trusted_proxies: &[IpNet], sockets_per_address: usize) -> RequestBudget {
        RequestBudget { trusted_proxies: trusted_proxies.to_vec(), sockets_per_address, used: Mutex::default() }
    }

    /// Charges an HTTP request. Returns `None` if it does not fit.
    pub fn open_http(self: &Arc<Self>, head: &RequestHead) -> Option<Rc<OpenRequest>> {
        let path_bytes = head.uri.path_and_query().map_or(0, |path| path.as_str().len());
        let header_bytes = head.headers.iter().map(|(name, value)| name.as_str().len() + value.len());
        self.open(client_address::of_head(head, &self.trusted_proxies), header_bytes.chain([path_bytes])).map(Rc::new)
    }

    /// Charges a request whose headers and path have these sizes. Returns `None` if it does not fit.
    pub fn open(
        self: &Arc<Self>,
        address: Option<IpAddr>,
        field_bytes: impl Iterator<Item = usize>,
    ) -> Option<OpenRequest> {
        let network = address.and_then(client_address::public_network);
        let bytes = REQUEST_BYTES + field_bytes.map(|bytes| FIELD_BYTES + bytes).sum::<usize>();
        let Some(is_over_half) = self.add(Pool::Anonymous, network, bytes) else {
            metrics::counter!("chat_http_bodies_refused_total").increment(1);
            return None;
        };
        Some(OpenRequest { budget: self.clone(), network, bytes, pool: Cell::new(Pool::Anonymous), is_over_half })
    }

    /// Counts bytes if they fit, and returns whether more than half of a budget is then used.
    fn add(&self, pool: Pool, network: Option<IpAddr>, bytes: usize) -> Option<bool> {
        let (total_max, address_max) = match pool {
            Pool::Anonymous | Pool::Authenticated => BYTES_MAX,
            Pool::Sockets => (SOCKETS_MAX * SOCKET_BYTES, self.sockets_per_address.saturating_mul(SOCKET_BYTES)),
        };
        let limits = || once(((pool, None), total_max)).chain(network.map(|_| ((pool, network), address_max)));
        let mut used = self.used.lock();
        if limits().any(|(key, max)| used.get(&key).copied().unwrap_or(0) + bytes > max) {
            return None;
        }
        let mut is_over_half = false;
        for (key, max) in limits() {
            let sum = used.entry(key).or_default();
            *sum += bytes;
            is_over_half |= *sum > max / 2;
        }
        Some(is_over_half)
    }

    fn release(&self, pool: Pool, network: Option<IpAddr>, bytes: usize) {
        let mut used = self.used.lock();
        for key in once(None).chain(network.map(Some)).map(|network| (pool, network)) {
            let Some(sum) = used.get_mut(&key) else { continue };
            *sum -= bytes;
            if *sum == 0 {
                used.remove(&key);
            }
        }
    }
}

/// The charge for one request. Dropping this releases it.
pub struct OpenRequest {
    budget: Arc<RequestBudget>,
    network: Option<IpAddr>,
    bytes: usize,
    pool: Cell<Pool>,
    is_over_half: bool,
}

impl OpenRequest {
    /// Whether the request is in the second half of an anonymous budget, where [`SHORT_TIMEOUT`] applies.
    pub fn is_short_of_time(&self) -> bool {
        self.is_over_half && self.pool.get() == Pool::Anonymous
    }

    fn move_to(&self, pool: Pool) {
        if self.budget.add(pool, self.network, self.bytes).is_some() {
            self.budget.release(self.pool.replace(pool), self.network, self.bytes);
        }
    }
}

impl Drop for OpenRequest {
    fn drop(&mut self) {
        self.budget.release(self.pool.get(), self.network, self.bytes);
    }
}

/// Moves a request to another pool. If that pool is full, the request stays where it is.
pub fn set_pool(request: &HttpRequest, pool: Pool) {
    if let Some(open) = request.extensions().get::<Rc<OpenRequest>>() {
        open.move_to(pool);
    }
}

/// The error for a request that does not fit.
pub fn too_many_requests() -> ErrorInfo<'static> {
    ErrorInfo::new(ErrorCode::Overloaded, "too many requests are in progress: try again in a moment")
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::iter::{from_fn, repeat_n};

    const ADDRESS: &str = "203.0.113.7";
    const PROXY: &str = "10.0.0.1";

    fn budget() -> Arc<RequestBudget> {
        Arc::new(RequestBudget::new(&[], 2_000))
    }

    /// Opens a request like a browser's: 20 headers of 50 bytes.
    fn open(budget: &Arc<RequestBudget>, address: &str) -> Option<OpenRequest> {
        budget.open(address.parse().ok(), repeat_n(50, 20))
    }

    #[test]
    fn open_requests_and_headers_are_limited_per_address_and_node() {
        let budget = budget();
        let fill = |address: &str| -> Vec<OpenRequest> { from_fn(|| open(&budget, address)).collect() };
        let (one, rest) = (fill(ADDRESS), fill(PROXY));
        assert!((2_000..2_200).contains(&one.len()), "{}", one.len());
        assert!((16_384..17_000).contains(&(one.len() + rest.len())), "{}", rest.len());
        assert_eq!(one.iter().filter(|request| !request.is_short_of_time()).count(), one.len() / 2);
        assert!(open(&budget, "203.0.113.8").is_none(), "the node's budget applies to every address");
        drop((one, rest));
        let large: Vec<OpenRequest> = from_fn(|| budget.open(ADDRESS.parse().ok(), once(100_000))).collect();
        assert_eq!(large.len(), 298);
        assert!(open(&budget, "203.0.113.8").is_some_and(|request| !request.is_short_of_time()));
        drop(large);
        assert!(budget.used.lock().is_empty());
    }

    #[test]
    fn polls_and_authenticated_requests_leave_the_anonymous_budget() {
        let (budget, mut held) = (budget(), Vec::new());
        let groups =
            [(Pool::Sockets, ADDRESS, 2_000), (Pool::Authenticated, ADDRESS, 2_000), (Pool::Sockets, PROXY, 20_000)];
        for (pool, address, count) in groups {
            for _ in 0..count {
                let request = open(&budget, address).unwrap();
                request.move_to(pool);
                held.push(request);
            }
        }
        assert!(!budget.used.lock().contains_key(&(Pool::Anonymous, None)));
        // Once their own pool is full, they fill the anonymous one and are then refused.
        held.extend(from_fn(|| open(&budget, ADDRESS)).inspect(|request| request.move_to(Pool::Sockets)).take(5_000));
        assert!(open(&budget, ADDRESS).is_none());
        drop(held);
        assert!(budget.used.lock().is_empty());
    }
}
