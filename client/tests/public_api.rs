//! Freezes the client's public API as of the release `ec086bab`, with the types of `proto` and `end-to-end` that it
//! exposes.
//! Invariant: these lists only grow by new types and functions. New data comes through new types and methods, because a
//! new field or variant breaks programs that construct or match the type.
//!
//! These types have private fields, so only their functions are listed: `ChatClient`, `PendingAck`, `KeyringApi`,
//! `SigningKey`, `DeviceKey`, `SiteSecrets`, `VisitorSession`, `AgentSession`, `Connector` and `InvalidCa`.
//! No exposed type is `#[non_exhaustive]`.

use everdesk_client::encryption::{
    AgentSession, DeviceKey, Error, File, Keyring, KeyringApi, Plaintext, PublishedKey, SigningKey, SiteSecrets, Suite,
    VisitorSession, encrypt_file, site_key,
};
use everdesk_client::http::{HttpError, create_visitor, login};
use everdesk_client::{
    ChatClient, ClientError, Config, Connector, InvalidCa, Item, PendingAck, ResumePoint, Stats, Via, Violation,
};
use proto::client::http::{LoggedIn, VisitorCreated};
use proto::client::{
    About, Ack, Act, Attachment, Bot, CloseCode, Content, CursorState, ErrorCode, ErrorInfo, Event, EventKind,
    HistoryFrom, HistoryPage, Inbox, InboxLine, Mention, Offered, PageSeen, Party, Place, Presence, Queue, Seat,
    SeatState, SlaClock, SlaTarget, TransferTo, TriggerWaits, Triggers, TypingNotice, Visit, Waiting,
};
use proto::ids::{AgentId, AttachmentId, BadId, BotId, SessionId, TeamId, VisitorId};
use proto::model::action::Whose;
use proto::model::bot::{BotRecord, Confidence, HandoffReason, Step};
use proto::model::channel::{Delivery, DeliveryState, FailureReason};
use proto::model::desk::Channel;
use proto::model::end_to_end::{AgentDevice, Approval, Binary, Envelope, NewSiteKey, SiteKey};
use proto::peer::search::{SaidBy, Standing};
use std::borrow::Cow;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::atomic::AtomicU64;
use std::time::Duration;
use tokio::sync::mpsc;

/// An argument that only `impl Into<String>` accepts.
type IntoString = Box<str>;
type Outcome<T> = Result<T, ClientError>;

/// Builds each struct with a literal that names all fields.
macro_rules! structs {
    ($($name:ident { $($field:tt: $type:ty),* $(,)? })*) => {
        $(compiles(|| $name { $($field: any::<$type>()),* });)*
    };
}

/// Builds each variant with all its fields, and matches each enum without a wildcard.
macro_rules! enums {
    ($($name:ident { $($variant:ident $({ $($field:tt: $type:ty),* $(,)? })?),* $(,)? })*) => {$(
        $(compiles(|| $name::$variant $({ $($field: any::<$type>()),* })?);)*
        compiles(|| match any() { $($name::$variant $({ $($field: _),* })? => {})* });
    )*};
}

/// Calls each function with arguments of these types. Futures must be `Send`.
macro_rules! functions {
    ($($($path:ident)::+($($argument:ty),*) $(.$wait:tt)? -> $output:ty;)*) => {
        $(compiles(|| async { let _: $output = $($path)::+($(any::<$argument>()),*)$(.$wait)?; });)*
    };
}

#[test]
fn client_types_are_unchanged() {
    structs! {
        Config {
            nodes: Vec<String>, via: Via, token: String, me: Party, device: Option<String>, resume: Vec<ResumePoint>,
            numbered: bool, send_twice: bool, raw: bool, answer_within: Duration, items_len_max: usize,
        }
        ResumePoint { session: SessionId, seq: u64, last_n: u64 }
        Stats {
            reconnects: AtomicU64, resumed_ok: AtomicU64, reloads_needed: AtomicU64, violations: AtomicU64,
            acked: AtomicU64, dups: AtomicU64,
        }
        VisitorCreated { visitor: VisitorId, session: SessionId, token: String, merged: Option<bool> }
        LoggedIn { agent: AgentId, token: String }
    }
    enums! {
        Via { Ws, Sse, Poll, Protobuf }
        Item {
            Event { 0: Event<'static> },
            Cursor { 0: CursorState },
            Typing { 0: TypingNotice },
            Presence { 0: Presence },
            Seat { 0: Seat },
            Place { 0: Place },
            Triggers { 0: Triggers },
            Inbox { 0: Inbox },
            Connected { node: String, addr: String },
            Disconnected { reason: String },
            ProtocolViolation { 0: Violation },
            Raw { 0: String },
            Stopped { 0: ErrorInfo<'static> },
        }
        ClientError { Refused { 0: ErrorInfo<'static> }, Stopped }
        Violation {
            Gap { session: SessionId, expected: u64, got: u64 },
            Double { session: SessionId, got: u64, cursor: u64 },
            TimeWentBack { session: SessionId, seq: u64 },
            HeadBehind { session: SessionId, head: u64, cursor: u64 },
            TwoSeqs { session: SessionId, first: u64, second: u64 },
            ForeignAck { session: SessionId, sent: String, got: String },
            NotAFrame { reason: String },
        }
        HttpError { Refused { 0: ErrorInfo<'static> }, NoAnswer { 0: String } }
    }
}

#[test]
fn event_types_are_unchanged() {
    structs! {
        Event {
            session: SessionId, seq: u64, ts: u64, kind: EventKind<'_>, bot: Option<Box<Bot>>,
            note_files: Vec<Attachment<'_>>, delivery: Option<Box<Delivery>>, encrypted: Option<Box<Envelope>>,
        }
        Bot { id: BotId, name: String, record: Option<BotRecord> }
        Attachment {
            id: AttachmentId, name: Cow<'_, str>, media: Cow<'_, str>, bytes: u64, width: Option<u32>,
            height: Option<u32>, url: Cow<'_, str>, thumbnail: Option<Cow<'_, str>>,
        }
        BotRecord {
            question_seq: u64, step: Option<Step>, steps: Vec<Step>, entries: Vec<String>,
            confidence: Option<Confidence>, handoff: Option<HandoffReason>,
        }
        Confidence { 0: u16 }
        Delivery { of: u64, state: DeliveryState, reason: Option<FailureReason>, detail: String, platform_id: String }
        SessionId { 0: u128 }
        VisitorId { 0: u128 }
        AttachmentId { 0: u128 }
        AgentId { 0: u64 }
        BotId { 0: u64 }
        TeamId { 0: u32 }
        BadId { kind: &'static str }
    }
    enums! {
        EventKind {
            Message {
                from: Party, text: Cow<'_, str>, attachments: Vec<Attachment<'_>>, reply_to: Option<u64>,
                cid: Option<Cow<'_, str>>,
            },
            Assigned { agent: AgentId, name: Option<Cow<'_, str>> },
            Closed { by: Party, reason: Option<Cow<'_, str>> },
            Queued { by: Party },
            Act { from: Party, act: Act, cid: Option<Cow<'_, str>> },
            Gone,
            Erased { upto: u64 },
            Hidden,
        }
        Party { Visitor { 0: VisitorId }, Agent { 0: AgentId }, System }
        Content {
            Text { text: Cow<'_, str>, reply_to: Option<u64>, attachments: Vec<AttachmentId> },
            Act { 0: Act },
            Encrypted { envelope: Box<Envelope>, attachments: Vec<AttachmentId> },
        }
        Act {
            Note { text: String, mentions: Vec<AgentId> },
            Edit { seq: u64, text: String },
            Recall { seq: u64 },
            React { seq: u64, emoji: String, on: bool },
            Label { label: String, on: bool },
            Snooze { conversation: u64, until_ms: u64 },
            Reopen { conversation: u64 },
            Rate { conversation: u64, score: u8, comment: String },
            Attribute { whose: Whose, name: String, value: Option<String> },
            Merge { session: SessionId, upto: u64 },
            Prompt { trigger: String, name: Option<String>, text: String },
            Invite { text: String, until_ms: u64 },
            Decline { seq: u64 },
            Ask { text: String, choices: Vec<String> },
        }
        Whose { Visitor, Conversation }
        DeliveryState { Queued, Sent, Failed }
        FailureReason { WindowClosed, QuotaUsed, Unreachable, Unsupported, AccountOff, Expired, Other }
        Step { HandoffIntent, Entities, Sentiment, Knowledge, Llm, Suggestions, Fallback, Webhook, Plugin }
        HandoffReason { Requested, Upset, LowConfidence, Entry, Timeout, Llm, Disabled, TakenOver }
    }
}

#[test]
fn request_and_reply_types_are_unchanged() {
    structs! {
        About {
            session: SessionId, team: Option<TeamId>, facts: BTreeMap<Cow<'_, str>, Cow<'_, str>>, channel: Channel,
        }
        Visit { session: SessionId, trail: Vec<PageSeen<'_>>, referrer: Option<Cow<'_, str>>, visits: Option<u64> }
        PageSeen { url: Cow<'_, str>, title: Cow<'_, str>, at: u64 }
        Ack { session: SessionId, cid: Cow<'_, str>, seq: u64, ts: u64, dup: bool, text: Option<String> }
        HistoryPage { session: SessionId, events: Vec<Event<'_>>, head: u64 }
        CursorState { session: SessionId, from: Party, received: u64, read: u64 }
        TypingNotice {
            session: SessionId, from: Party, on: bool, draft: Option<String>, offset: Option<u32>,
            bot: Option<Box<Bot>>,
        }
        Presence { session: SessionId, who: Party, online: bool }
        Seat { state: SeatState, offers: Vec<Offered>, mentions: Vec<Mention> }
        Offered { session: SessionId, offer: u64, until: u64 }
        Mention { session: SessionId, seq: u64 }
        Queue { waiting: Vec<Waiting>, total: u64 }
        Waiting { session: SessionId, conversation: u64, team: Option<TeamId>, priority: u8, since: u64 }
        Place { session: SessionId, position: u64, wait_ms: Option<u64>, opens: Option<u64> }
        Triggers { session: SessionId, triggers: Vec<TriggerWaits> }
        TriggerWaits { trigger: String, page_s: Option<u32>, site_s: Option<u32>, scroll: Option<u8> }
        ErrorInfo { code: ErrorCode, message: Cow<'_, str>, retry_after_ms: Option<u64>, expected_n: Option<u64> }
        Inbox { lines: Vec<InboxLine>, gone: Vec<SessionId> }
        InboxLine {
            session: SessionId, visitor: VisitorId, state: Standing, conversation: u64, agent: Option<AgentId>,
            team: Option<TeamId>, labels: Vec<String>, channel: String, name: Option<String>, email: Option<String>,
            identified: bool, text: String, by: Option<SaidBy>, author: Option<AgentId>, at_ms: u64,
            waits_since_ms: Option<u64>, unread: u64, score: Option<u8>, comment: Option<String>,
            snoozed_until_ms: Option<u64>, sla: Option<SlaClock>, left_ms: Option<u64>,
        }
        SlaClock { target: SlaTarget, warn_ms: u64, due_ms: u64 }
        Channel { 0: u8 }
    }
    enums! {
        HistoryFrom { After { 0: u64 }, Before { 0: u64 }, Latest }
        TransferTo { Agent { 0: AgentId }, Team { 0: TeamId }, Queue }
        SlaTarget { FirstResponse, NextResponse }
        SeatState { Offline, Online, Busy, Away, Unreachable }
        Standing { Open, Waiting, Closed, Snoozed, Bot }
        SaidBy { Visitor, Agent, System, Note }
        ErrorCode {
            Malformed, UnknownVerb, BadRequest, BadCid, CidGap, TooLarge, FrameTooLarge, Unauthorized, Forbidden,
            NotFound, Closed, HelloExpected, HelloTimeout, AlreadyHello, UnsupportedMedia, MethodNotAllowed,
            RateLimited, Overloaded, Unavailable, TooSlow, Internal,
        }
        CloseCode { Normal, GoingAway, Protocol, Unsupported, NotUtf8, Policy, TooBig, Internal, TryAgain }
    }
}

#[test]
fn encryption_types_are_unchanged() {
    structs! {
        Plaintext { text: String, reply_to: Option<u64>, files: Vec<File> }
        File { id: AttachmentId, name: String, media: String, bytes: u64, key: Binary }
        Keyring {
            enabled: bool, suite: Option<Suite>, signing_key: Option<Binary>, rotation_needed: bool, keys: Vec<SiteKey>,
            devices: Vec<AgentDevice>,
        }
        PublishedKey { suite: Suite, signing_key: Binary, number: u64, public_key: Binary, signature: Binary }
        NewSiteKey { suite: Suite, signing_key: Binary, key: SiteKey }
        SiteKey { number: u64, public_key: Binary, signature: Binary, recovery: Binary, previous: Binary }
        AgentDevice { device: u64, agent: AgentId, name: String, public_key: Binary, approval: Option<Approval> }
        Approval { number: u64, wrapped: Binary, signature: Binary }
        Envelope { key: u64, wrapped: Binary, data: Binary, note: bool, mentions: Vec<AgentId> }
        Binary { 0: Vec<u8> }
    }
    enums! {
        Error { UntrustedKey, MissingKey, KeyChanged, NotAuthentic, Replayed, NotEncrypted }
        Suite { P256, Sm }
    }
}

#[test]
fn client_functions_are_unchanged() {
    functions! {
        Config::new(Vec<String>, String, Party) -> Config;
        PendingAck::acked(PendingAck).await -> Outcome<Ack<'static>>;
        ChatClient::start(Config) -> (ChatClient, mpsc::Receiver<Item>);
        ChatClient::enqueue(&ChatClient, SessionId, IntoString).await -> Outcome<PendingAck>;
        ChatClient::enqueue_content(&ChatClient, SessionId, Content<'static>).await -> Outcome<PendingAck>;
        ChatClient::send_content(&ChatClient, SessionId, Content<'static>).await -> Outcome<Ack<'static>>;
        ChatClient::act(&ChatClient, SessionId, Act).await -> Outcome<Ack<'static>>;
        ChatClient::reply(&ChatClient, SessionId, u64, IntoString).await -> Outcome<Ack<'static>>;
        ChatClient::send_files(&ChatClient, SessionId, IntoString, Vec<AttachmentId>).await -> Outcome<Ack<'static>>;
        ChatClient::send(&ChatClient, SessionId, IntoString).await -> Outcome<Ack<'static>>;
        ChatClient::cursor(&ChatClient, SessionId, Option<u64>, Option<u64>).await -> Outcome<Option<CursorState>>;
        ChatClient::typing(&ChatClient, SessionId, bool).await -> Outcome<()>;
        ChatClient::draft(&ChatClient, SessionId, IntoString).await -> Outcome<()>;
        ChatClient::close(&ChatClient, SessionId).await -> Outcome<()>;
        ChatClient::close_because(&ChatClient, SessionId, IntoString).await -> Outcome<()>;
        ChatClient::close_seen(&ChatClient, SessionId, u64).await -> Outcome<()>;
        ChatClient::history(&ChatClient, SessionId, HistoryFrom, Option<u64>).await -> Outcome<HistoryPage<'static>>;
        ChatClient::accept(&ChatClient, Offered).await -> Outcome<()>;
        ChatClient::decline(&ChatClient, Offered).await -> Outcome<()>;
        ChatClient::take(&ChatClient, SessionId, u64).await -> Outcome<()>;
        ChatClient::transfer(&ChatClient, SessionId, TransferTo).await -> Outcome<()>;
        ChatClient::seat(&ChatClient, SeatState).await -> Outcome<()>;
        ChatClient::queue(&ChatClient, Option<u64>).await -> Outcome<Queue>;
        ChatClient::about(&ChatClient, About<'static>).await -> Outcome<()>;
        ChatClient::visit(&ChatClient, Visit<'static>).await -> Outcome<()>;
        ChatClient::trigger(&ChatClient, SessionId, IntoString).await -> Outcome<()>;
        ChatClient::dismiss(&ChatClient, Mention).await -> Outcome<()>;
        ChatClient::handoff(&ChatClient, SessionId).await -> Outcome<()>;
        ChatClient::watch(&ChatClient, SessionId, bool).await -> Outcome<()>;
        ChatClient::follow_inbox(&ChatClient, bool).await -> Outcome<()>;
        ChatClient::hop(&ChatClient).await -> Outcome<()>;
        ChatClient::stats(&ChatClient) -> &Stats;
        create_visitor(&str, &str).await -> Result<VisitorCreated, HttpError>;
        login(&str, &str, &str, &str).await -> Result<LoggedIn, HttpError>;
        Connector::default() -> Connector;
        Connector::with_ca(&[u8]) -> Result<Connector, InvalidCa>;
        Connector::start(&Connector, Config) -> (ChatClient, mpsc::Receiver<Item>);
        Connector::create_visitor(&Connector, &str, &str).await -> Result<VisitorCreated, HttpError>;
        Connector::login(&Connector, &str, &str, &str, &str).await -> Result<LoggedIn, HttpError>;
        Connector::site_key(&Connector, &str, &str).await -> Result<PublishedKey, HttpError>;
        Connector::keyring_api(&Connector, &str, &str) -> KeyringApi;
    }
}

#[test]
fn encryption_functions_are_unchanged() {
    functions! {
        site_key(&str, &str).await -> Result<PublishedKey, HttpError>;
        KeyringApi::new(&str, &str) -> KeyringApi;
        KeyringApi::get(&KeyringApi).await -> Result<Keyring, HttpError>;
        KeyringApi::add_device(&KeyringApi, &str, &DeviceKey).await -> Result<Keyring, HttpError>;
        KeyringApi::remove_device(&KeyringApi, u64).await -> Result<Keyring, HttpError>;
        KeyringApi::add_key(&KeyringApi, &NewSiteKey).await -> Result<Keyring, HttpError>;
        KeyringApi::approve(&KeyringApi, (u64, Approval)).await -> Result<Keyring, HttpError>;
        KeyringApi::enable(&KeyringApi, bool).await -> Result<Keyring, HttpError>;
        SigningKey::generate(Suite) -> SigningKey;
        SigningKey::recover(Suite, &str) -> Result<SigningKey, Error>;
        SigningKey::recovery_code(&SigningKey) -> String;
        SigningKey::fingerprint(&SigningKey) -> String;
        SigningKey::next_site_key(&SigningKey, &Keyring) -> Result<NewSiteKey, Error>;
        SigningKey::approve(&SigningKey, &Keyring, &str) -> Result<(u64, Approval), Error>;
        DeviceKey::generate(&Keyring, AgentId) -> Result<DeviceKey, Error>;
        DeviceKey::public_key(&DeviceKey) -> &Binary;
        DeviceKey::fingerprint(&DeviceKey) -> String;
        DeviceKey::unlock(&mut DeviceKey, &Keyring) -> Result<SiteSecrets, Error>;
        VisitorSession::new(SessionId, &str) -> VisitorSession;
        VisitorSession::start_conversation(&mut VisitorSession, &PublishedKey) -> Result<(), Error>;
        VisitorSession::encrypt(&VisitorSession, &Plaintext) -> Result<Content<'static>, Error>;
        VisitorSession::decrypt(&mut VisitorSession, &Event<'_>) -> Result<Plaintext, Error>;
        AgentSession::new(SessionId) -> AgentSession;
        AgentSession::decrypt(&mut AgentSession, &SiteSecrets, &Event<'_>) -> Result<Plaintext, Error>;
        AgentSession::encrypt(&AgentSession, &SiteSecrets, &Plaintext) -> Result<Content<'static>, Error>;
        AgentSession::accept_key(&mut AgentSession, &Event<'_>) -> ();
        AgentSession::encrypt_note(&AgentSession, &SiteSecrets, &Plaintext, Vec<AgentId>)
            -> Result<Content<'static>, Error>;
        File::decrypt(&File, Suite, &[u8]) -> Result<Vec<u8>, Error>;
        encrypt_file(Suite, &[u8]) -> (Binary, Vec<u8>);
        Keyring::newest(&Keyring) -> u64;
        Keyring::published(&Keyring) -> Option<PublishedKey>;
    }
}

#[test]
fn protocol_methods_are_unchanged() {
    functions! {
        Content::text(IntoString) -> Content<'static>;
        Content::is_message(&Content<'_>) -> bool;
        Content::into_owned(Content<'_>) -> Content<'static>;
        EventKind::name(&EventKind<'_>) -> &'static str;
        Event::attachments(&Event<'_>) -> &[Attachment<'_>];
        Event::into_owned(Event<'_>) -> Event<'static>;
        Attachment::into_owned(Attachment<'_>) -> Attachment<'static>;
        ErrorInfo::new(ErrorCode, String) -> ErrorInfo<'_>;
        ErrorInfo::retry(ErrorCode, String, Duration) -> ErrorInfo<'_>;
        ErrorInfo::cid_gap(u64) -> ErrorInfo<'_>;
        ErrorInfo::into_owned(ErrorInfo<'_>) -> ErrorInfo<'static>;
        ErrorCode::as_str(ErrorCode) -> &'static str;
        ErrorCode::http_status(ErrorCode) -> u16;
        ErrorCode::disconnects(ErrorCode) -> bool;
        ErrorCode::retryable(ErrorCode) -> bool;
        ErrorCode::close_code(ErrorCode) -> Option<CloseCode>;
        ErrorCode::from_text(&str) -> Option<ErrorCode>;
        CloseCode::number(CloseCode) -> u16;
        Channel::name(Channel) -> &'static str;
    }
}

#[test]
fn every_public_type_and_function_is_listed() {
    let read = |path: &str| std::fs::read_to_string(path).unwrap();
    let mut sources =
        ["src/lib.rs", "src/handle.rs", "src/connector.rs", "../crypto/end-to-end/src/lib.rs"].map(read).concat();
    let modules = sources.lines().filter_map(|line| line.strip_prefix("pub mod ")?.strip_suffix(';'));
    sources += &modules.map(|module| read(&format!("src/{module}.rs"))).collect::<String>();

    let mut public = BTreeSet::new();
    for item in sources.split("pub ").skip(1) {
        let mut words = words(item).filter(|word| !["async", "const"].contains(word));
        match words.next() {
            Some("struct" | "enum" | "type" | "trait" | "fn") => public.extend(words.next()),
            Some("use") => public.extend(type_names(item.split(';').next().unwrap())),
            _ => {}
        }
    }
    let listed: BTreeSet<&str> = words(include_str!("public_api.rs")).collect();
    let missing: Vec<_> = public.difference(&listed).collect();
    assert!(public.len() > 60, "the search found only {public:?}");
    assert!(missing.is_empty(), "add these names to this test: {missing:?}");
}

#[test]
fn renamed_protocol_items_keep_their_released_names() {
    use proto::client::limits::{
        ANSWER_WITHIN, FAULTS_IN_A_ROW_MAX, HELLO_WITHIN, PING_EVERY, SILENT_PINGS_MAX, UNTAKEN_MAX,
    };
    compiles(|| (ANSWER_WITHIN, FAULTS_IN_A_ROW_MAX, HELLO_WITHIN, PING_EVERY, SILENT_PINGS_MAX, UNTAKEN_MAX));
    compiles(any::<(proto::client::QueueAsk, proto::client::SeatSaid)>);
}

fn words(text: &str) -> impl Iterator<Item = &str> {
    text.split(|c: char| !c.is_alphanumeric() && c != '_').filter(|word| !word.is_empty())
}

fn type_names(text: &str) -> impl Iterator<Item = &str> {
    words(text).filter(|word| word.starts_with(char::is_uppercase))
}

/// Has the compiler check the code, and never runs it.
fn compiles<T: Send>(_code: impl FnOnce() -> T) {}

fn any<T>() -> T {
    unreachable!("`compiles` never runs its code")
}
