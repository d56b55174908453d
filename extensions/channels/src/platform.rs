//! The interface that each messaging platform implements.
//! Invariant: a platform has no state, clock or socket. It gets the time and makes requests through [`Client`].

use crate::welcome::Welcome;
use crate::{Account, Client, Findings, Inbound, Media, Page, Part, Rejected};
use futures_util::future::BoxFuture;
use host::{File, Request};
use proto::model::channel::FailureReason;
use std::time::Duration;

/// One or more requests to a platform's API.
pub type Call<'a, T> = BoxFuture<'a, Result<T, Failure>>;

/// A messaging platform, such as WeChat.
pub trait Platform: Sync {
    fn spec(&self) -> &'static Spec;

    /// Checks the format of an account's fields. The required ones are present.
    /// # Errors
    /// What is wrong, beginning with the field's name.
    fn validate(&self, _account: &Account) -> Result<(), String> {
        Ok(())
    }

    /// The platform's id of the account. It is part of every visitor's id, so it must survive a change of credentials.
    fn app_id<'a>(&self, account: &'a Account) -> &'a str;

    /// Verifies, decrypts and parses a callback. An authentic request always succeeds, even if its content is unknown.
    /// # Errors
    /// The request is not authentic.
    fn receive(&self, account: &Account, request: &Request, now_ms: u64) -> Result<Inbound, Rejected>;

    /// Sends one part of a message, and returns the platform's id of it. The id may be empty.
    fn send<'a>(&'a self, client: &'a Client<'_>, to: &'a str, part: &'a Part) -> Call<'a, String>;

    /// Sends the template that the account's field `template_name` names. `reference` is from [`Part::reference`].
    fn send_template<'a>(&'a self, _client: &'a Client<'_>, _to: &'a str, _reference: &'a str) -> Call<'a, String> {
        Box::pin(async { Err(Failure::Refused(FailureReason::Unsupported, "this platform has no templates".into())) })
    }

    /// Sends the content of a `Piece::FilledTemplate`.
    fn send_filled_template<'a>(
        &'a self,
        _client: &'a Client<'_>,
        _to: &'a str,
        _content: &'a serde_json::Value,
        _reference: &'a str,
    ) -> Call<'a, String> {
        Box::pin(async { Err(Failure::Refused(FailureReason::Unsupported, "this platform has no templates".into())) })
    }

    /// Lists the approved templates whose names contain `name`, which may be empty.
    fn templates<'a>(&'a self, _client: &'a Client<'_>, _name: &'a str) -> Call<'a, Vec<crate::templates::Template>> {
        Box::pin(async { Err(Failure::Refused(FailureReason::Unsupported, "this platform has no templates".into())) })
    }

    /// Copies a visitor's file.
    fn download<'a>(&'a self, client: &'a Client<'_>, media: &'a Media) -> Call<'a, File>;

    /// Whether the caller may register this callback URL, which receives messages and the callback secret. `secret`
    /// is the credential that the caller entered, or empty.
    fn check_callback<'a>(&'a self, _client: &'a Client<'_>, _url: &'a str, _secret: &'a str) -> Call<'a, bool> {
        Box::pin(async { Ok(true) })
    }

    /// Checks the credentials, and registers the callback URL if the platform has an API for that.
    fn connect<'a>(&'a self, client: &'a Client<'_>, callback_url: &'a str) -> Call<'a, ()>;

    /// Finds the permissions and settings that the account lacks. No user receives a message.
    fn check<'a>(&'a self, _client: &'a Client<'_>) -> Call<'a, Findings> {
        Box::pin(async { Ok(Findings::default()) })
    }

    /// Sends a welcome that this platform's `receive` or `poll` returned.
    fn send_welcome<'a>(&'a self, _client: &'a Client<'_>, _welcome: &'a Welcome) -> Call<'a, ()> {
        Box::pin(async { Err(Failure::Refused(FailureReason::Unsupported, "this platform has no welcomes".into())) })
    }

    /// Replaces the platform's menu with the account's.
    fn publish_menu<'a>(&'a self, _client: &'a Client<'_>) -> Call<'a, ()> {
        Box::pin(async { Err(Failure::Refused(FailureReason::Unsupported, "this platform has no menu".into())) })
    }

    /// Looks up the name of the user with this address, if [`Spec::has_name_lookup`]. It may be empty.
    fn user_name<'a>(&'a self, _client: &'a Client<'_>, _address: &'a str) -> Call<'a, String> {
        Box::pin(async { Ok(String::new()) })
    }

    /// Looks up the user in whose chat this message is, for a reaction that does not name them. Empty: unknown.
    fn user_of_message<'a>(&'a self, _client: &'a Client<'_>, _id: &'a str) -> Call<'a, String> {
        Box::pin(async { Ok(String::new()) })
    }

    /// Requests an access token. [`Client::token`] caches it.
    fn token<'a>(&'a self, _client: &'a Client<'_>) -> Call<'a, Token> {
        Box::pin(async { Err(Failure::Setup("this platform has no access tokens".into())) })
    }

    /// Fetches the messages after `cursor`, on platforms whose callbacks contain none. `hint` is from
    /// [`Inbound::poll`], or empty.
    fn poll<'a>(&'a self, _client: &'a Client<'_>, _cursor: &'a str, _hint: &'a str) -> Call<'a, Page> {
        Box::pin(async { Ok(Page::default()) })
    }
}

/// The constant properties and limits of a platform.
#[derive(Debug)]
pub struct Spec {
    /// One of `Channel::NAMES`.
    pub name: &'static str,
    /// The origin of the API, without a slash at the end.
    pub base_url: &'static str,
    pub fields: &'static [Field],
    /// The largest callback, in bytes.
    pub body_bytes_max: usize,
    /// For how long after the visitor's last message replies are allowed, in milliseconds.
    pub window_ms: Option<u64>,
    /// How many parts may be sent after the visitor's last message.
    pub quota: Option<u32>,
    /// Whether queued texts are merged into the last part that the quota allows. Must be false for platforms with
    /// idempotency keys or delayed failure reports, because those refer to a single message.
    pub merges_texts: bool,
    pub text_max: usize,
    pub text_unit: TextUnit,
    /// Whether these choices can be sent as buttons with this text. Otherwise they become numbered lines.
    pub has_buttons: fn(text: &str, choices: &[String]) -> bool,
    /// Whether this text can be the caption of a file of this media type.
    pub has_caption: fn(text: &str, media: &str) -> bool,
    /// A larger image is scaled down before it is sent.
    pub image_bytes_max: usize,
    /// Whether a reply starts with a line from the message that it quotes. Must be false for platforms with a quota or
    /// idempotency keys, because the line can be a second request of the same part.
    pub quotes_replies: bool,
    /// How often the leader of the site's desk polls, in case a callback was missed.
    pub poll_interval: Option<Duration>,
    /// For platforms with few retries: from this age on, in milliseconds, a message may not be delivered again.
    pub last_delivery_ms: Option<u64>,
    /// Whether messages lack the sender's name, and [`Platform::user_name`] returns it.
    pub has_name_lookup: bool,
}

impl Spec {
    /// A platform without limits on replies, and without buttons.
    pub const DEFAULT: Spec = Spec {
        name: "",
        base_url: "",
        fields: &[],
        body_bytes_max: 3 << 20,
        window_ms: None,
        quota: None,
        merges_texts: false,
        text_max: usize::MAX,
        text_unit: TextUnit::Bytes,
        has_buttons: |_, _| false,
        has_caption: |_, _| false,
        image_bytes_max: usize::MAX,
        quotes_replies: false,
        poll_interval: None,
        last_delivery_ms: None,
        has_name_lookup: false,
    };
}

/// A setting or a secret of an account.
#[derive(Debug, Clone, Copy)]
pub struct Field {
    pub name: &'static str,
    pub is_secret: bool,
    pub is_required: bool,
    /// The value that a new account stores. Existing accounts never get it.
    pub initial: Option<&'static str>,
}

impl Field {
    pub const fn setting(name: &'static str) -> Field {
        Field { name, is_secret: false, is_required: true, initial: None }
    }

    pub const fn secret(name: &'static str) -> Field {
        Field { name, is_secret: true, is_required: true, initial: None }
    }

    pub const fn optional(self) -> Field {
        Field { is_required: false, ..self }
    }

    pub const fn initially(self, value: &'static str) -> Field {
        Field { initial: Some(value), ..self.optional() }
    }
}

/// The unit in which a platform measures texts.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum TextUnit {
    /// Bytes of UTF-8.
    Bytes,
    /// UTF-16 code units, which is never fewer than characters.
    Utf16,
}

impl TextUnit {
    pub fn name(self) -> &'static str {
        match self {
            TextUnit::Bytes => "bytes",
            TextUnit::Utf16 => "utf16",
        }
    }

    pub fn length(self, text: &str) -> usize {
        match self {
            TextUnit::Bytes => text.len(),
            TextUnit::Utf16 => text.encode_utf16().count(),
        }
    }
}

pub struct Token {
    pub value: String,
    pub valid_for: Duration,
}

/// Why a call failed. Admins and agents read the texts, so they say what to do and never contain a secret or a URL.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum Failure {
    /// The platform is busy or unreachable. Retry, at the earliest after this time.
    #[error("{1}")]
    Retry(Duration, String),
    /// The access token was rejected. [`Client`] gets a new one and repeats the call once.
    #[error("{0}")]
    Token(String),
    /// An admin must fix the account, such as a wrong secret or an address that is not allowlisted. Messages keep
    /// waiting.
    #[error("{0}")]
    Setup(String),
    /// The failure is permanent, so do not retry.
    #[error("{1}")]
    Refused(FailureReason, String),
}

impl Failure {
    pub fn retry(detail: impl Into<String>) -> Failure {
        Failure::Retry(Duration::ZERO, detail.into())
    }
}
