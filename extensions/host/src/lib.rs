//! The interface between a node and its extensions, such as channels and bots.
//! Invariant: an extension reaches the cluster and the network only through [`Host`], so its tests need no node.

mod error;
mod fake;
mod notes;
mod takeover;

pub use error::{Error, FetchError};
pub use fake::{FakeHost, FakeState};
pub use notes::add_note;
pub use takeover::Takeover;

use proto::ids::{AttachmentId, SessionId, SiteId, VisitorId};
use proto::log::command::{Party, Target};
use proto::model::channel::InboundState;
use proto::model::customer::SessionDetails;
use proto::peer::{ShardCall, ShardReply};
use std::collections::BTreeSet;
use std::time::Duration;

/// An outbound HTTP request.
pub type Request = http::Request<Vec<u8>>;
/// The response to a [`Request`], with its whole body.
pub type Response = http::Response<Vec<u8>>;

/// Add this to a [`Request`]'s extensions to send it through the operator's proxy.
#[derive(Debug, Clone, Copy)]
pub struct ViaProxy;

/// Add this to the extensions of a [`Request`] without a secret, so that it follows redirects to other origins. A
/// webhook signature is not a secret.
#[derive(Debug, Clone, Copy)]
pub struct NoSecret;

/// Add this to the extensions of a [`Request`] that may upload or download a file. Its timeout then grows with the sizes
/// of the request and the response.
#[derive(Debug, Clone, Copy)]
pub struct SizedTimeout;

/// Marks a request with [`NoSecret`].
pub fn without_secret(mut request: Request) -> Request {
    request.extensions_mut().insert(NoSecret);
    request
}

/// A file that a visitor sent.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct File {
    pub name: String,
    pub bytes: Vec<u8>,
}

/// The sender of a message. Their session may not exist yet.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Visitor {
    pub site: SiteId,
    pub session: SessionId,
    pub id: VisitorId,
    /// False for a web visitor who replies by email.
    pub is_on_platform: bool,
}

/// The services that a node provides to an extension.
pub trait Host: Send + Sync {
    /// Calls the leader of the target's shard: commands, history, typing, or a site's resources.
    /// # Errors
    /// The shard refuses the call, or has no leader. After a temporary error, a command may or may not have been
    /// applied.
    fn call(&self, target: Target, call: ShardCall) -> impl Future<Output = Result<ShardReply, Error>> + Send;

    /// Sends a request out of the cluster. Checks the address, and applies limits and a circuit breaker. Every HTTP
    /// status is a response.
    /// # Errors
    /// See [`FetchError`].
    fn fetch(&self, site: SiteId, request: Request) -> impl Future<Output = Result<Response, FetchError>> + Send;

    /// Looks up the message with this cid, and its sender.
    /// # Errors
    /// The shard has no leader.
    fn find_message(&self, session: SessionId, cid: &str) -> impl Future<Output = Result<InboundState, Error>> + Send;

    /// What a session knows about its visitor. `None`: the site has no such session.
    /// # Errors
    /// The shard has no leader.
    fn session_details(
        &self,
        site: SiteId,
        session: SessionId,
    ) -> impl Future<Output = Result<Option<SessionDetails>, Error>> + Send;

    /// The facts that the conditions of the site's routes, bots and experiments test.
    /// # Errors
    /// The shard of the site's desk has no leader.
    fn condition_facts(&self, site: SiteId) -> impl Future<Output = Result<Vec<String>, Error>> + Send;

    /// The email addresses of the site's active agents, in lower case.
    /// # Errors
    /// The shard of the site's desk has no leader.
    fn teammate_addresses(&self, site: SiteId) -> impl Future<Output = Result<BTreeSet<String>, Error>> + Send;

    /// Applies the rate limits and the site's moderation to a visitor's text, as for a message from the widget. A
    /// message that is already stored is not counted.
    /// # Errors
    /// Temporary: the visitor writes too fast. Final: the site is closed, or the visitor or a word is blocked.
    fn moderate(
        &self,
        from: Visitor,
        state: &InboundState,
        text: &str,
    ) -> impl Future<Output = Result<(), Error>> + Send;

    /// Runs the site's message filters on a text that fits into one message. `None`: the site has no filter.
    /// # Errors
    /// Temporary: a filter has failed or is busy. Final: a filter rejects the text.
    fn filter(
        &self,
        from: Visitor,
        text: &str,
        is_edit: bool,
    ) -> impl Future<Output = Result<Option<String>, Error>> + Send;

    /// Stores a visitor's file, which only `by` can then send. The same session and `key` always give the same
    /// attachment.
    /// # Errors
    /// The file exceeds a limit or a quota, or cannot be stored now.
    fn store_file(
        &self,
        site: SiteId,
        session: SessionId,
        by: Party,
        key: &str,
        file: File,
    ) -> impl Future<Output = Result<AttachmentId, Error>> + Send;

    /// Runs a parser for outside input on a background thread. A node runs one at a time, which bounds their memory.
    /// # Errors
    /// The parser panicked.
    fn parse<T: Send + 'static>(
        &self,
        parser: impl FnOnce() -> T + Send + 'static,
    ) -> impl Future<Output = Result<T, Error>> + Send;

    /// Completes after this time.
    fn sleep(&self, time: Duration) -> impl Future<Output = ()> + Send;

    /// The node's time, in milliseconds since 1970.
    fn now_ms(&self) -> u64;

    /// Check this before storing a message that a platform or a mailbox has kept.
    fn takeover(&self, session: SessionId) -> Takeover;
}
