//! Limits the memory that a listener's open requests and their headers hold, in total and per address.
//! Invariant: anonymous requests cannot lock out a chat or a credential that this node has recently accepted.

use super::connection_budget::{ConnectionBudget, OpenConnection, Use};
use actix_web::dev::RequestHead;
use actix_web::http::{Method, header};
use actix_web::{HttpMessage, HttpRequest, HttpResponse};
use futures_util::future::AbortRegistration;
use ipnet::IpNet;
use lru::LruCache;
use node_base::http::refusal::refuse;
use node_base::util::client_address;
use node_sockets::push::SOCKETS_MAX;
use parking_lot::Mutex;
use proto::client::ErrorCode;
use std::cell::Cell;
use std::collections::HashMap;
use std::hash::{BuildHasher, RandomState};
use std::net::IpAddr;
use std::num::NonZeroUsize;
use std::rc::Rc;
use std::sync::Arc;
use std::time::Duration;

/// The maximum number of headers of a request. actix-http enforces the same limit for HTTP/1.
pub const HEADERS_MAX: usize = 96;
/// How long a request that [has a short timeout](OpenRequest::has_short_timeout) may wait for its client.
pub const SHORT_TIMEOUT: Duration = Duration::from_secs(3);
/// The bytes counted for every request. They cover its tasks and a small body, which the body budget always accepts.
const REQUEST_BYTES: usize = 12 << 10;
/// The bytes counted for each header and for the path, in addition to their text.
const FIELD_BYTES: usize = 128;
/// The budgets for the listener, and for one public address. They fit 16,384 and 2,000 typical browser requests,
/// respectively.
const BYTES_MAX: (usize, usize) = (256 << 20, 32 << 20);
/// The budget for each socket that the node accepts.
const SOCKET_BYTES: usize = 32 << 10;
/// The size of each reserve and of the budget for downloads, for the listener and for one public address.
const RESERVE_BYTES_MAX: (usize, usize) = (32 << 20, 2 << 20);
/// The limit for one credential within a reserve.
const TOKEN_BYTES_MAX: usize = 1 << 20;
/// The limit for one chat connection within a reserve, and for its polls.
const CHAT_BYTES_MAX: usize = 128 << 10;
/// How many accepted credentials a listener remembers, and how many chat connections.
const KNOWN_MAX: NonZeroUsize = NonZeroUsize::new(SOCKETS_MAX).expect("not zero");

/// The budget that a request counts toward.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub enum Pool {
    /// Every request starts here, if it fits.
    Anonymous,
    /// A request with a credential starts here if the anonymous pool is full.
    Reserve(Reserve),
    Authenticated,
    /// Long polls and event streams that carry a socket. They stay open, so their budget follows the socket limits.
    Sockets,
    /// Authorized downloads of attachments. They can be slow, so a download in this pool protects its connection from
    /// eviction.
    Downloads,
}

/// The extra budgets for requests that do not fit in the anonymous pool. Anyone can send a made-up credential or open a
/// chat, so each kind of caller has a separate reserve.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub enum Reserve {
    Members,
    Chats,
    Unverified,
}

/// A keyed hash of a request's `Authorization` header, or of the chat connection in its path.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
enum Credential {
    Token(u64),
    Chat(u64),
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
enum Holder {
    Node,
    Network(IpAddr),
    Credential(Credential),
}

/// The bytes that one request counts for, and the network and credential that they count against.
#[derive(Clone, Copy)]
struct Charge {
    network: Option<IpAddr>,
    credential: Option<Credential>,
    bytes: usize,
}

impl Charge {
    fn holders(self) -> impl Iterator<Item = Holder> {
        [Some(Holder::Node), self.network.map(Holder::Network), self.credential.map(Holder::Credential)]
            .into_iter()
            .flatten()
    }
}

/// The open requests and the connections of one listener.
pub struct RequestBudget {
    trusted_proxies: Vec<IpNet>,
    sockets_per_address: usize,
    used: Mutex<HashMap<(Pool, Holder), usize>>,
    hasher: RandomState,
    known_tokens: Mutex<LruCache<u64, ()>>,
    known_chats: Mutex<LruCache<u64, ()>>,
    connections: Arc<ConnectionBudget>,
}

impl RequestBudget {
    pub fn new(trusted_proxies: &[IpNet], sockets_per_address: usize) -> RequestBudget {
        RequestBudget {
            trusted_proxies: trusted_proxies.to_vec(),
            sockets_per_address,
            used: Mutex::default(),
            hasher: RandomState::new(),
            known_tokens: Mutex::new(LruCache::sparse(KNOWN_MAX)),
            known_chats: Mutex::new(LruCache::sparse(KNOWN_MAX)),
            connections: Arc::default(),
        }
    }

    /// Counts a connection against the budget. Serve it in an `Abortable` with the returned registration.
    pub fn open_connection(&self, peer: Option<IpAddr>, bytes: usize) -> (Rc<OpenConnection>, AbortRegistration) {
        let is_client = |peer: &IpAddr| !self.trusted_proxies.iter().any(|net| net.contains(&peer.to_canonical()));
        self.connections.open(peer.filter(is_client).and_then(client_address::public_network), bytes)
    }

    /// Counts an HTTP request against the budget. Returns `None` if it does not fit.
    pub fn open_http(
        self: &Arc<Self>,
        head: &RequestHead,
        connection: Option<&Rc<OpenConnection>>,
    ) -> Option<Rc<OpenRequest>> {
        let path_bytes = head.uri.path_and_query().map_or(0, |path| path.as_str().len());
        let header_bytes = head.headers.iter().map(|(name, value)| name.as_str().len() + value.len());
        let chat = ["/v1/sse/", "/v1/poll/"].into_iter().find_map(|prefix| head.uri.path().strip_prefix(prefix));
        let token = head.headers.get(header::AUTHORIZATION).map(|value| self.hasher.hash_one(value.as_bytes()));
        let credential = chat.map(|name| Credential::Chat(self.hasher.hash_one(name))).or(token.map(Credential::Token));
        let address = client_address::of_head(head, &self.trusted_proxies);
        let mut open = self.open_with(address, credential, header_bytes.chain([path_bytes]))?;
        open.connection = connection.cloned();
        if let Some(connection) = connection {
            connection.begin_request();
        }
        Some(Rc::new(open))
    }

    /// Counts a request whose headers and path have these sizes against the budget. Returns `None` if it does not fit.
    pub fn open(
        self: &Arc<Self>,
        address: Option<IpAddr>,
        field_bytes: impl Iterator<Item = usize>,
    ) -> Option<OpenRequest> {
        self.open_with(address, None, field_bytes)
    }

    fn open_with(
        self: &Arc<Self>,
        address: Option<IpAddr>,
        credential: Option<Credential>,
        field_bytes: impl Iterator<Item = usize>,
    ) -> Option<OpenRequest> {
        let bytes = REQUEST_BYTES + field_bytes.map(|bytes| FIELD_BYTES + bytes).sum::<usize>();
        let charge = Charge { network: address.and_then(client_address::public_network), credential, bytes };
        let add = |pool| self.add(pool, charge).map(|is_over_half| (pool, is_over_half));
        let added = add(Pool::Anonymous).or_else(|| add(Pool::Reserve(self.reserve_of(credential?))));
        let Some((pool, is_over_half)) = added else {
            metrics::counter!("chat_http_bodies_refused_total").increment(1);
            return None;
        };
        Some(OpenRequest { budget: self.clone(), connection: None, charge, pool: Cell::new(pool), is_over_half })
    }

    fn reserve_of(&self, credential: Credential) -> Reserve {
        match credential {
            Credential::Token(hash) if self.known_tokens.lock().contains(&hash) => Reserve::Members,
            Credential::Chat(hash) if self.known_chats.lock().contains(&hash) => Reserve::Chats,
            _ => Reserve::Unverified,
        }
    }

    fn bytes_max(&self, pool: Pool, holder: Holder) -> usize {
        let (node, address) = match pool {
            Pool::Anonymous | Pool::Authenticated => BYTES_MAX,
            Pool::Reserve(_) | Pool::Downloads => RESERVE_BYTES_MAX,
            Pool::Sockets => (SOCKETS_MAX * SOCKET_BYTES, self.sockets_per_address.saturating_mul(SOCKET_BYTES)),
        };
        match (holder, pool) {
            (Holder::Network(_), _) => address,
            (Holder::Credential(Credential::Token(_)), Pool::Reserve(_)) => TOKEN_BYTES_MAX,
            (Holder::Credential(Credential::Chat(_)), Pool::Reserve(_) | Pool::Sockets) => CHAT_BYTES_MAX,
            (Holder::Node | Holder::Credential(_), _) => node,
        }
    }

    /// Counts a charge if it fits, and returns whether more than half of a budget is then used.
    fn add(&self, pool: Pool, charge: Charge) -> Option<bool> {
        let limits = || charge.holders().map(|holder| ((pool, holder), self.bytes_max(pool, holder)));
        let mut used = self.used.lock();
        if limits().any(|(key, max)| used.get(&key).copied().unwrap_or(0) + charge.bytes > max) {
            return None;
        }
        let mut is_over_half = false;
        for (key, max) in limits() {
            let sum = used.entry(key).or_default();
            *sum += charge.bytes;
            is_over_half |= *sum > max / 2;
        }
        Some(is_over_half)
    }

    fn release(&self, pool: Pool, charge: Charge) {
        let mut used = self.used.lock();
        for key in charge.holders().map(|holder| (pool, holder)) {
            let Some(sum) = used.get_mut(&key) else { continue };
            *sum -= charge.bytes;
            if *sum == 0 {
                used.remove(&key);
            }
        }
    }
}

/// The charge for one request. Dropping this releases it.
pub struct OpenRequest {
    budget: Arc<RequestBudget>,
    connection: Option<Rc<OpenConnection>>,
    charge: Charge,
    pool: Cell<Pool>,
    is_over_half: bool,
}

impl OpenRequest {
    /// Whether [`SHORT_TIMEOUT`] applies: the request is in a reserve, or an anonymous budget was more than half full
    /// when it arrived.
    pub fn has_short_timeout(&self) -> bool {
        matches!(self.pool.get(), Pool::Reserve(_)) || self.is_over_half && self.pool.get() == Pool::Anonymous
    }

    /// How the request protects its connection from being closed, if it does.
    pub(super) fn connection_use(&self) -> Option<Use> {
        match self.pool.get() {
            Pool::Anonymous | Pool::Reserve(_) => None,
            Pool::Authenticated => Some(Use::Trusted),
            Pool::Sockets | Pool::Downloads => Some(Use::Chat),
        }
    }

    fn move_to(&self, pool: Pool) {
        // Anyone can poll a made-up connection name, so such requests stay in their current pool.
        let is_invented = matches!(self.charge.credential, Some(chat @ Credential::Chat(_)) if self.budget.reserve_of(chat) != Reserve::Chats);
        if is_invented || self.budget.add(pool, self.charge).is_none() {
            return;
        }
        self.release();
        self.pool.set(pool);
        if let Some((connection, kind)) = self.connection.as_ref().zip(self.connection_use()) {
            connection.begin_use(kind);
        }
    }

    fn release(&self) {
        self.budget.release(self.pool.get(), self.charge);
        if let Some((connection, kind)) = self.connection.as_ref().zip(self.connection_use()) {
            connection.end_use(kind);
        }
    }

    fn remember_token(&self) {
        if let Some(Credential::Token(hash)) = self.charge.credential {
            self.budget.known_tokens.lock().put(hash, ());
        }
    }

    fn remember_chat(&self, name: &str) {
        self.budget.known_chats.lock().put(self.budget.hasher.hash_one(name), ());
    }
}

impl Drop for OpenRequest {
    fn drop(&mut self) {
        self.release();
    }
}

fn open_request(request: &HttpRequest) -> Option<Rc<OpenRequest>> {
    request.extensions().get::<Rc<OpenRequest>>().cloned()
}

/// Moves a request to another pool. If that pool is full, the request stays where it is.
pub fn set_pool(request: &HttpRequest, pool: Pool) {
    if let Some(open) = open_request(request) {
        open.move_to(pool);
    }
}

/// Lets later requests with the same credential use the reserve for agents, API keys and operators.
pub(super) fn remember_token(request: &HttpRequest) {
    if let Some(open) = open_request(request) {
        open.remember_token();
    }
}

/// Lets later requests for this chat connection use the reserve for chats. Call it only if the connection exists.
pub fn remember_chat(request: &HttpRequest, name: &str) {
    if let Some(open) = open_request(request) {
        open.remember_chat(name);
    }
}

/// The response to a request that does not fit. It contains nothing private, so any page may read it.
/// A preflight succeeds, because the request that follows may fit in a reserve. The route still checks its origin.
pub fn overloaded(head: &RequestHead) -> HttpResponse {
    let is_preflight =
        head.method == Method::OPTIONS && head.headers.contains_key(header::ACCESS_CONTROL_REQUEST_METHOD);
    let mut response = match is_preflight {
        true => HttpResponse::NoContent().insert_header((header::ACCESS_CONTROL_MAX_AGE, "0")).finish(),
        false => refuse(ErrorCode::Overloaded, "too many requests are in progress: try again in a moment"),
    };
    super::cors::allow_any_origin(response.headers_mut());
    response
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::iter::{from_fn, once, repeat_n};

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
        assert_eq!(one.iter().filter(|request| !request.has_short_timeout()).count(), one.len() / 2);
        assert!(open(&budget, "203.0.113.8").is_none(), "the node's budget applies to every address");
        drop((one, rest));
        let large: Vec<OpenRequest> = from_fn(|| budget.open(ADDRESS.parse().ok(), once(100_000))).collect();
        assert_eq!(large.len(), 298);
        assert!(open(&budget, "203.0.113.8").is_some_and(|request| !request.has_short_timeout()));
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
        assert!(!budget.used.lock().contains_key(&(Pool::Anonymous, Holder::Node)));
        // Once their own pool is full, they fill the anonymous one and are then refused.
        held.extend(from_fn(|| open(&budget, ADDRESS)).inspect(|request| request.move_to(Pool::Sockets)).take(5_000));
        assert!(open(&budget, ADDRESS).is_none());
        drop(held);
        assert!(budget.used.lock().is_empty());
    }

    #[test]
    fn known_credentials_are_admitted_during_a_request_flood() {
        let budget = budget();
        let open_as = |credential| budget.open_with(None, Some(credential), repeat_n(50, 20));
        let chat_of = |name: &str| Credential::Chat(budget.hasher.hash_one(name));
        let first = open_as(Credential::Token(0)).unwrap();
        first.remember_token();
        ["chat", "greedy"].into_iter().for_each(|name| first.remember_chat(name));
        let mut flood: Vec<OpenRequest> = from_fn(|| open(&budget, PROXY)).collect();
        assert!(open_as(Credential::Token(1)).is_some_and(|request| request.has_short_timeout()));
        flood.extend((1..).map_while(|number| open_as(Credential::Token(number))));
        flood
            .extend(from_fn(|| open_as(chat_of("greedy"))).inspect(|request| request.move_to(Pool::Sockets)).take(100));
        assert!(open_as(chat_of("invented")).is_none() && open_as(chat_of("greedy")).is_none());
        assert!(open_as(Credential::Token(0)).is_some() && open_as(chat_of("chat")).is_some());
        drop((first, flood));
        let invented = open_as(chat_of("invented")).unwrap();
        invented.move_to(Pool::Sockets);
        assert_eq!(invented.pool.get(), Pool::Anonymous);
    }

    #[test]
    fn a_download_outlasts_a_flood_of_connections() {
        use super::super::connection_budget::TLS_BYTES;
        let budget = budget();
        let start = || {
            let (connection, closes) = budget.open_connection(None, TLS_BYTES);
            let request = actix_web::test::TestRequest::default().to_http_request();
            (budget.open_http(request.head(), Some(&connection)).unwrap(), closes.handle())
        };
        let ((download, of_download), (_other, of_other)) = (start(), start());
        download.move_to(Pool::Downloads);
        let _flood: Vec<_> = (0..5_000).map(|_| budget.open_connection(None, TLS_BYTES)).collect();
        assert!(!of_download.is_aborted() && of_other.is_aborted());
    }

    #[test]
    fn any_page_can_read_the_refusal_and_pass_the_preflight() {
        let request = actix_web::test::TestRequest::default;
        let preflight = request().method(Method::OPTIONS).insert_header((header::ACCESS_CONTROL_REQUEST_METHOD, "PUT"));
        for (request, status) in [(request(), 503), (preflight, 204)] {
            let response = overloaded(request.to_http_request().head());
            assert_eq!(response.status().as_u16(), status);
            assert_eq!(response.headers().get(header::ACCESS_CONTROL_ALLOW_ORIGIN).unwrap(), "*");
        }
    }
}
