//! Limits how long request bodies may take, and how many of their bytes a node holds, in total and per address.
//! Invariant: every body on both listeners is read through this, and anonymous callers cannot use up the budget of the
//! others.

use super::connection_budget::OpenConnection;
use super::request_budget::{OpenRequest, Pool, RequestBudget, SHORT_TIMEOUT, overloaded, remember_token, set_pool};
use crate::app::App;
use crate::site_share::fits_share;
use actix_web::body::{BodySize, BoxBody, MessageBody};
use actix_web::dev::{Payload, ServiceRequest, ServiceResponse};
use actix_web::error::PayloadError;
use actix_web::http::{ConnectionType, header};
use actix_web::middleware::Next;
use actix_web::web::{Bytes, Data};
use actix_web::{HttpMessage, HttpRequest};
use futures_util::{Stream, StreamExt};
use node_base::http::refusal::refuse_with;
use node_base::util::client_address;
use parking_lot::Mutex;
use proto::client::{ErrorCode, ErrorInfo};
use proto::ids::SiteId;
use std::cell::Cell;
use std::collections::HashMap;
use std::net::IpAddr;
use std::pin::Pin;
use std::rc::Rc;
use std::task::{Context, Poll};
use std::time::{Duration, Instant};

/// The maximum pause within a body.
const PAUSE_MAX: Duration = Duration::from_secs(10);
/// The maximum pause within an upload, and the time limit for all of it.
const UPLOAD_PAUSE_MAX: Duration = Duration::from_secs(30);
const UPLOAD_TIMEOUT: Duration = Duration::from_secs(3_600);
/// While more than half of the node's budget is used, an upload that holds more bytes than this gets the shorter
/// timeout of ordinary bodies.
const SLOW_UPLOAD_BYTES_MAX: usize = 1 << 20;
/// Bodies up to this size pass even when the budget is used up, so that a flood does not stop logins and chat messages.
const SMALL_BYTES_MAX: usize = 8 << 10;

/// The kind of sender of a body. Each kind has its own budget.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub enum Sender {
    Anonymous,
    /// A visitor with a valid token, who uploads a file.
    Visitor,
    /// An agent, an API key or an operator.
    Member,
}

impl Sender {
    /// The maximum bytes held at once: for the node, and for one public address.
    fn bytes_max(self) -> (usize, usize) {
        match self {
            Sender::Anonymous => (32 << 20, 4 << 20),
            Sender::Visitor => (192 << 20, 96 << 20),
            Sender::Member => (256 << 20, 160 << 20),
        }
    }

    /// Time limit for a whole body.
    fn body_timeout(self) -> Duration {
        Duration::from_secs(if self == Sender::Anonymous { 30 } else { 120 })
    }

    /// The error for a late body. Mail servers drop an email after a 4xx, and deliver it again after a 503.
    fn timeout_code(self) -> ErrorCode {
        if self == Sender::Member { ErrorCode::Unavailable } else { ErrorCode::BadRequest }
    }
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
enum Holder {
    Node,
    Network(IpAddr),
    Site(SiteId),
}

/// The public network and the site of a request, if it has them.
type Source = (Option<IpAddr>, Option<SiteId>);

/// The bytes that bodies hold now.
#[derive(Default)]
pub struct BodyBudget(Mutex<HashMap<(Sender, Holder), usize>>);

impl BodyBudget {
    /// Adds bytes to the budget. Returns false if that exceeds a limit, but counts them even then.
    fn add(&self, sender: Sender, (network, site): Source, bytes: usize) -> bool {
        let (node_max, address_max) = sender.bytes_max();
        let mut used = self.0.lock();
        let mut add = |holder| *used.entry((sender, holder)).and_modify(|sum| *sum += bytes).or_insert(bytes);
        let total = add(Holder::Node);
        let of_address = network.map_or(0, |network| add(Holder::Network(network)));
        let of_site = site.map_or(0, |site| add(Holder::Site(site)));
        of_address <= address_max && fits_share(of_site, total, node_max)
    }

    fn is_over_half(&self, sender: Sender) -> bool {
        self.0.lock().get(&(sender, Holder::Node)).is_some_and(|used| *used > sender.bytes_max().0 / 2)
    }

    /// The time limit of a whole body, its longest pause, and the error for a late one. For an upload, `upload_bytes`
    /// is the number of bytes that it holds in memory.
    fn deadlines(&self, sender: Sender, upload_bytes: Option<usize>) -> (Duration, Duration, ErrorCode) {
        match upload_bytes {
            None => (sender.body_timeout(), PAUSE_MAX, sender.timeout_code()),
            Some(bytes) if bytes > SLOW_UPLOAD_BYTES_MAX && self.is_over_half(sender) => {
                (sender.body_timeout(), UPLOAD_PAUSE_MAX, ErrorCode::Overloaded)
            }
            Some(_) => (UPLOAD_TIMEOUT, UPLOAD_PAUSE_MAX, sender.timeout_code()),
        }
    }

    fn release(&self, sender: Sender, (network, site): Source, bytes: usize) {
        let mut used = self.0.lock();
        let holders = [Some(Holder::Node), network.map(Holder::Network), site.map(Holder::Site)];
        for key in holders.into_iter().flatten().map(|holder| (sender, holder)) {
            let Some(sum) = used.get_mut(&key) else { continue };
            *sum -= bytes;
            if *sum == 0 {
                used.remove(&key);
            }
        }
    }
}

/// Counts the request and its body against their memory budgets. Refuses the request if the body times out or a budget
/// is exceeded.
/// # Errors
/// Any error from the route.
pub async fn limit_body<B: MessageBody + 'static>(
    app: Data<App>,
    requests: Data<RequestBudget>,
    mut request: ServiceRequest,
    next: Next<B>,
) -> Result<ServiceResponse<BoxBody>, actix_web::Error> {
    // The body of a WebSocket request is its connection, which has its own limits.
    // Health checks read no body either, and must succeed on a node that accepts no more requests.
    if matches!(request.match_info().as_str(), "/v1/ws" | "/health/live" | "/health/ready") {
        return next.call(request).await.map(ServiceResponse::map_into_boxed_body);
    }
    // The HTTP/2 server has already counted its requests against the budget.
    let open = request.extensions().get::<Rc<OpenRequest>>().cloned();
    let Some(open) = open.or_else(|| requests.open_http(request.head(), request.conn_data::<Rc<OpenConnection>>()))
    else {
        let refused = overloaded(request.head());
        return Ok(request.into_response(refused));
    };
    request.extensions_mut().insert(open.clone());
    let charge = Rc::new(BudgetReservation {
        network: client_address::of(request.request(), &app.trusted_proxies).and_then(client_address::public_network),
        app,
        open,
        sender: Cell::new(Sender::Anonymous),
        site: Cell::new(None),
        bytes: Cell::new(0),
        held: Cell::new(0),
        is_upload: Cell::new(false),
        refusal: Cell::new(None),
    });
    let payload = Box::pin(metered(request.take_payload(), charge.clone()));
    request.set_payload(Payload::Stream { payload });
    request.extensions_mut().insert(charge.clone());
    let connection = request.conn_data::<Rc<OpenConnection>>().cloned();
    let mut response = next.call(request).await?.map_into_boxed_body();
    if let Some(connection) = connection.as_ref().filter(|_| charge.sender.get() == Sender::Member) {
        connection.raise_buffer_allowance();
    }
    let is_last = connection.is_some_and(|connection| !connection.is_reusable());
    if is_last {
        response.response_mut().head_mut().set_connection_type(ConnectionType::Close);
    }
    let Some(refusal) = charge.refusal.take() else {
        if charge.open.connection_use().is_none() {
            return Ok(response);
        }
        return Ok(response.map_body(|_, body| BoxBody::new(ChargedBody { body, _open: charge.open.clone() })));
    };
    let mut refused = refuse_with(refusal);
    // A page of another origin must be able to read the refusal.
    for name in [header::ACCESS_CONTROL_ALLOW_ORIGIN, header::ACCESS_CONTROL_EXPOSE_HEADERS, header::VARY] {
        if let Some(value) = response.headers().get(&name) {
            refused.headers_mut().insert(name, value.clone());
        }
    }
    if is_last {
        refused.head_mut().set_connection_type(ConnectionType::Close);
    }
    Ok(response.into_response(refused))
}

/// Moves the request to the budget of an authenticated sender. Call it before the body is read.
pub fn set_sender(request: &HttpRequest, sender: Sender, site: Option<SiteId>) {
    set_pool(request, Pool::Authenticated);
    if sender == Sender::Member {
        remember_token(request);
    }
    if let Some(charge) = request.extensions().get::<Rc<BudgetReservation>>().filter(|charge| charge.bytes.get() == 0) {
        charge.sender.set(sender);
        charge.site.set(site);
    }
}

/// Gives the body the longer timeouts of an upload, which may be slow as long as it makes progress.
pub(crate) fn begin_upload(request: &HttpRequest) {
    if let Some(charge) = request.extensions().get::<Rc<BudgetReservation>>() {
        charge.is_upload.set(true);
    }
}

/// Returns bytes of the body to the budget, because they are no longer in memory.
pub(crate) fn release(request: &HttpRequest, bytes: usize) {
    if let Some(charge) = request.extensions().get::<Rc<BudgetReservation>>() {
        charge.release(bytes);
    }
}

/// Keeps a request in its budget until a long response has ended, which protects its connection from eviction.
struct ChargedBody {
    body: BoxBody,
    _open: Rc<OpenRequest>,
}

impl MessageBody for ChargedBody {
    type Error = <BoxBody as MessageBody>::Error;

    fn size(&self) -> BodySize {
        self.body.size()
    }

    fn poll_next(mut self: Pin<&mut Self>, task: &mut Context<'_>) -> Poll<Option<Result<Bytes, Self::Error>>> {
        MessageBody::poll_next(Pin::new(&mut self.body), task)
    }
}

/// The part of the budget that one request holds until it has ended.
struct BudgetReservation {
    app: Data<App>,
    open: Rc<OpenRequest>,
    network: Option<IpAddr>,
    sender: Cell<Sender>,
    site: Cell<Option<SiteId>>,
    /// The bytes that have arrived, and those of them that are still in memory.
    bytes: Cell<usize>,
    held: Cell<usize>,
    is_upload: Cell<bool>,
    refusal: Cell<Option<ErrorInfo<'static>>>,
}

impl BudgetReservation {
    fn add(&self, part: Bytes) -> Result<Bytes, PayloadError> {
        self.bytes.set(self.bytes.get() + part.len());
        self.held.set(self.held.get() + part.len());
        if self.app.bodies.add(self.sender.get(), (self.network, self.site.get()), part.len())
            || self.bytes.get() <= SMALL_BYTES_MAX
        {
            return Ok(part);
        }
        Err(self.refuse(ErrorCode::Overloaded, "too many request bodies are being uploaded: try again in a moment"))
    }

    fn release(&self, bytes: usize) {
        let bytes = bytes.min(self.held.get());
        if bytes > 0 {
            self.held.set(self.held.get() - bytes);
            self.app.bodies.release(self.sender.get(), (self.network, self.site.get()), bytes);
        }
    }

    fn refuse(&self, code: ErrorCode, message: &'static str) -> PayloadError {
        metrics::counter!("chat_http_bodies_refused_total").increment(1);
        self.refusal.set(Some(ErrorInfo::new(code, message)));
        PayloadError::Incomplete(None)
    }
}

impl Drop for BudgetReservation {
    fn drop(&mut self) {
        self.release(self.held.get());
    }
}

fn metered(payload: Payload, charge: Rc<BudgetReservation>) -> impl Stream<Item = Result<Bytes, PayloadError>> {
    let started = Instant::now();
    let parts = futures_util::stream::unfold((payload, charge), move |(mut payload, charge)| async move {
        if charge.bytes.get() > SMALL_BYTES_MAX {
            // A fast sender always has more bytes ready. The other connections of this thread must not wait for all of
            // them.
            tokio::task::yield_now().await;
        }
        let upload_bytes = charge.is_upload.get().then_some(charge.held.get());
        let (timeout, pause_max, code) = match charge.open.has_short_timeout() {
            true => (SHORT_TIMEOUT, PAUSE_MAX, ErrorCode::Overloaded),
            false => charge.app.bodies.deadlines(charge.sender.get(), upload_bytes),
        };
        let left = timeout.saturating_sub(started.elapsed());
        let part = match tokio::time::timeout(left.min(pause_max), payload.next()).await {
            Ok(part) => part?.and_then(|part| charge.add(part)),
            Err(_) => Err(charge.refuse(code, "timed out waiting for the request body: send the request again")),
        };
        Some((part, (payload, charge)))
    });
    parts.fuse()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_address_and_anonymous_senders_use_only_their_own_budget() {
        let budget = BodyBudget::default();
        let (one, other) = ("192.0.2.1".parse().ok(), "192.0.2.2".parse().ok());
        let charges = [
            (Sender::Anonymous, one, 4 << 20, true),
            (Sender::Anonymous, one, 1, false),
            (Sender::Anonymous, other, 1, true),
            (Sender::Anonymous, None, 28 << 20, false),
            (Sender::Member, one, 40 << 20, true),
        ];
        for (sender, network, bytes, fits) in charges {
            assert_eq!(budget.add(sender, (network, None), bytes), fits, "{sender:?} {network:?} {bytes}");
        }
        for (sender, network, bytes, _) in charges {
            budget.release(sender, (network, None), bytes);
        }
        assert!(budget.0.lock().is_empty());
    }

    #[test]
    fn slow_upload_has_an_hour_unless_it_holds_scarce_memory() {
        let budget = BodyBudget::default();
        let seconds = |upload_bytes| {
            let (timeout, pause_max, _) = budget.deadlines(Sender::Visitor, upload_bytes);
            (timeout.as_secs(), pause_max.as_secs())
        };
        let bodies = [None, Some(256 << 10), Some(9 << 20)];
        assert_eq!(bodies.map(seconds), [(120, 10), (3_600, 30), (3_600, 30)]);
        assert!(budget.add(Sender::Visitor, (None, None), 97 << 20));
        assert_eq!(bodies.map(seconds), [(120, 10), (3_600, 30), (120, 30)]);
    }

    #[test]
    fn a_site_at_its_share_leaves_room_for_other_sites() {
        let budget = BodyBudget::default();
        let add = |site, bytes| budget.add(Sender::Member, (None, Some(SiteId(site))), bytes);
        assert!(add(1, 192 << 20) && !add(1, 1) && add(2, 40 << 20));
    }
}
