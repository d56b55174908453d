//! An in-memory host for the tests of extensions. All its futures are ready at once.

use crate::{Error, FetchError, File, Host, Request, Response, Visitor};
use parking_lot::{Mutex, MutexGuard};
use proto::ids::{AttachmentId, SessionId, SiteId};
use proto::log::command::{Command, Party, Target};
use proto::model::channel::{ChannelChange, InboundState, ReplyAddress};
use proto::model::customer::SessionDetails;
use proto::model::directory::{DirectoryAnswer, DirectoryQuery};
use proto::peer::{ShardCall, ShardReply};
use std::collections::{BTreeSet, VecDeque};

/// Records what an extension does, and answers as a test has arranged.
#[derive(Default)]
pub struct FakeHost(Mutex<FakeState>);

/// Answers a call instead of the default. `None` selects the default.
pub type Responder = Box<dyn Fn(&ShardCall) -> Option<Result<ShardReply, Error>> + Send>;

/// A site's message filter. Only [`Host::filter`] runs it.
pub type Filter = fn(&str) -> Result<String, Error>;

/// The settings of a [`FakeHost`], and what it has recorded.
#[derive(Default)]
pub struct FakeState {
    pub now_ms: u64,
    /// The agents' email addresses.
    pub teammates: BTreeSet<String>,
    /// By default, messages and actions are appended once for each `cid`, the directory has no pins, and
    /// every other call returns `Done`.
    pub responder: Option<Responder>,
    pub moderation_error: Option<Error>,
    pub storage_error: Option<Error>,
    pub filter: Option<Filter>,
    /// Whether all events count as erased, and as archived.
    pub is_erased: bool,
    pub is_archived: bool,
    /// How many held messages each session reports.
    pub held: usize,
    /// Until when every visitor is blocked, in milliseconds since 1970.
    pub blocked_until_ms: Option<u64>,
    /// The session and reply address of each `ChannelChange::Open`, in order.
    pub links: Vec<(SessionId, ReplyAddress)>,
    /// The results of the next outbound requests.
    pub responses: VecDeque<Result<Response, FetchError>>,
    /// The appended `Send`, `SendEmail`, `Act`, `NoteWithFiles` and `Notice` commands, in order.
    pub events: Vec<Command>,
    /// The stored files, with their keys.
    pub files: Vec<(String, File)>,
    pub requests: Vec<Request>,
    /// How often a parser ran.
    pub parses: usize,
    pub takeover: crate::Takeover,
}

impl FakeHost {
    pub fn state(&self) -> MutexGuard<'_, FakeState> {
        self.0.lock()
    }
}

impl Host for FakeHost {
    async fn call(&self, _: Target, call: ShardCall) -> Result<ShardReply, Error> {
        let mut state = self.state();
        if let Some(reply) = state.responder.as_ref().and_then(|responder| responder(&call)) {
            return reply;
        }
        let command = match call {
            ShardCall::Propose(command) => command,
            ShardCall::Directory { query: DirectoryQuery::Pins(hashes), .. } => {
                return Ok(ShardReply::Directory(DirectoryAnswer::Pins(vec![None; hashes.len()])));
            }
            _ => return Ok(ShardReply::Done),
        };
        if let Command::Channel { session, change, .. } = &command
            && let ChannelChange::Open { to, .. } = &**change
        {
            state.links.push((*session, to.clone()));
        }
        let Some(key) = dedup_key(&command) else { return Ok(ShardReply::Done) };
        let known = state.events.iter().position(|event| dedup_key(event) == Some(key));
        let seq = known.unwrap_or(state.events.len()) as u64 + 1;
        if known.is_none() {
            state.events.push(command);
        }
        Ok(ShardReply::Sent { seq, ts_ms: state.now_ms, dup: known.is_some() })
    }

    async fn fetch(&self, _: SiteId, request: Request) -> Result<Response, FetchError> {
        let mut state = self.state();
        state.requests.push(request);
        state.responses.pop_front().unwrap_or_else(|| Err(FetchError::Failed("the test has no response".into())))
    }

    async fn find_message(&self, session: SessionId, cid: &str) -> Result<InboundState, Error> {
        let state = self.state();
        let earlier = (1..).zip(&state.events).find_map(|(seq, event)| match event {
            _ if dedup_key(event) != Some((session, cid)) => None,
            Command::Send { device, .. } => Some((device.to_string(), seq)),
            Command::SendEmail { email, .. } => Some((email.device.clone(), seq)),
            _ => None,
        });
        Ok(InboundState {
            is_erased: state.is_erased && earlier.is_some(),
            earlier,
            is_linked: state.links.iter().any(|(linked, _)| *linked == session),
            unarchived: if state.is_archived { 0 } else { u64::MAX },
            held: state.held,
            blocked_until_ms: state.blocked_until_ms,
            ..InboundState::default()
        })
    }

    async fn session_details(&self, _: SiteId, _: SessionId) -> Result<Option<SessionDetails>, Error> {
        Ok(None)
    }

    async fn teammate_addresses(&self, _: SiteId) -> Result<BTreeSet<String>, Error> {
        Ok(self.0.lock().teammates.clone())
    }

    async fn condition_facts(&self, _: SiteId) -> Result<Vec<String>, Error> {
        Ok(Vec::new())
    }

    async fn moderate(&self, _: Visitor, _: &InboundState, _: &str) -> Result<(), Error> {
        self.state().moderation_error.clone().map_or(Ok(()), Err)
    }

    async fn filter(&self, _: Visitor, text: &str, _: bool) -> Result<Option<String>, Error> {
        self.state().filter.map(|filter| filter(text)).transpose()
    }

    async fn store_file(
        &self,
        _: SiteId,
        _: SessionId,
        _: Party,
        key: &str,
        file: File,
    ) -> Result<AttachmentId, Error> {
        let mut state = self.state();
        state.storage_error.clone().map_or(Ok(()), Err)?;
        let known = state.files.iter().position(|(known, _)| known == key);
        let id = AttachmentId(known.unwrap_or(state.files.len()) as u128);
        if known.is_none() {
            state.files.push((key.to_owned(), file));
        }
        Ok(id)
    }

    async fn parse<T: Send + 'static>(&self, parser: impl FnOnce() -> T + Send + 'static) -> Result<T, Error> {
        self.state().parses += 1;
        Ok(parser())
    }

    async fn sleep(&self, _: std::time::Duration) {}

    fn now_ms(&self) -> u64 {
        self.state().now_ms
    }

    fn takeover(&self, _: SessionId) -> crate::Takeover {
        self.state().takeover
    }
}

fn dedup_key(command: &Command) -> Option<(SessionId, &str)> {
    match command {
        Command::Send { session, cid, .. }
        | Command::Act { session, cid, .. }
        | Command::NoteWithFiles { session, cid, .. }
        | Command::Notice { session, cid, .. } => Some((*session, cid)),
        Command::SendEmail { session, email, .. } => Some((*session, email.parts.first()?.cid.as_str())),
        _ => None,
    }
}
