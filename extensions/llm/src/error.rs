//! Errors of a call, with messages for admins and agents.
//! Invariant: no message quotes a response, because services echo keys, URLs and visitors' text in their errors.
//! The exception is [`service_message`], for a request without a visitor's text.

use serde_json::Value;

/// Only this much of an error response is searched for its cause.
const ERROR_BYTES_MAX: usize = 4 << 10;

const MESSAGE_CHARS_MAX: usize = 300;
/// A word that shares this many consecutive characters with the key is hidden.
const KEY_PART_CHARS: usize = 6;

const WRONG_KEY: &str = "the API key is wrong or lacks permission";
const NO_CREDIT: &str = "the account has no credit or quota left";
const RATE_LIMIT: &str = "the rate limit was reached; try again later";
const UNKNOWN_MODEL: &str = "the model is unknown or unavailable; check its name";

/// Why a call failed.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum Error {
    /// The endpoint's settings or the input are invalid, so there is no request.
    #[error("{0}")]
    Invalid(&'static str),
    #[error("the LLM service returned status {status}: {cause}")]
    Status { status: u16, cause: &'static str },
    /// The service reported an error in a response with a success status.
    #[error("the LLM service reported an error: {0}")]
    Service(&'static str),
    #[error("the response is not in the expected format; check the URL and the format")]
    Protocol,
    #[error("the LLM's response ended before it was complete")]
    Incomplete,
    #[error("the LLM's response is too long")]
    TooLong,
    /// The model reached its token limit with little or no text.
    #[error(
        "the LLM's response is too long, probably because reasoning used up its tokens; \
        reduce the reasoning or raise the token limit in the extra fields"
    )]
    ReasoningTooLong,
    #[error("the LLM kept repeating itself")]
    Repetition,
    #[error("the LLM or its content filter refused the request")]
    Refused,
    #[error("the input is too long for this model; use a model with a larger context")]
    ContextFull,
    #[error("the LLM's reply is empty or not in the requested form")]
    Unusable,
    #[error("the LLM's answer cites no entry of the knowledge base")]
    Unsourced,
}

impl Error {
    /// Whether the error counts toward a circuit breaker. Errors that concern only one question do not.
    pub fn is_outage(&self) -> bool {
        !matches!(self, Self::Invalid(_) | Self::Refused | Self::ContextFull | Self::Unusable | Self::Unsourced)
    }

    /// Classifies an error event, or an error body that came with a success status.
    pub(crate) fn reported(body: &[u8]) -> Self {
        let body = normalize_for_search(body);
        classify_input_error(&body).unwrap_or_else(|| Self::Service(cause(&body).unwrap_or("see the service's log")))
    }
}

/// Whether to repeat a request that failed with this status, with [`Endpoint::plain`](crate::Endpoint::plain) set.
pub fn should_retry_plain(status: u16) -> bool {
    matches!(status, 400 | 422)
}

/// The error for a response whose status is not 2xx. The start of the body is enough.
pub fn status_error(status: u16, body: &[u8]) -> Error {
    let body = normalize_for_search(body);
    if let (400 | 403 | 413 | 422, Some(error)) = (status, classify_input_error(&body)) {
        return error;
    }
    let cause = match (status, cause(&body)) {
        (300..=399, _) => "the URL redirects; enter the final URL",
        (401, _) => WRONG_KEY,
        (_, Some(cause)) => cause,
        (402, _) => NO_CREDIT,
        (403, _) => WRONG_KEY,
        (404 | 405, _) => "nothing was found; check the URL, the format and the model",
        (429, _) => RATE_LIMIT,
        (408 | 500.., _) => "the service is unavailable; try again later",
        _ => "the request was rejected; check the format and the model",
    };
    Error::Status { status, cause }
}

/// The service's own message in a JSON error response, without the words that could reveal `key`.
/// Use it only for a connection test, because the message can quote the request.
pub fn service_message(body: &[u8], key: &str) -> Option<String> {
    let body: Value = serde_json::from_slice(body).ok()?;
    let places = ["/error/message", "/0/error/message", "/message", "/msg", "/error", "/detail"];
    let message = places.into_iter().find_map(|place| body.pointer(place)?.as_str())?;
    let key: Vec<char> = key.split_whitespace().next_back().unwrap_or_default().chars().collect();
    let parts: Vec<String> = key.windows(KEY_PART_CHARS.min(key.len()).max(1)).map(String::from_iter).collect();
    let is_secret = |word: &str| word.contains("**") || parts.iter().any(|part| word.contains(part.as_str()));
    let words = message.split_whitespace().take(MESSAGE_CHARS_MAX);
    let words: Vec<&str> = words.map(|word| if is_secret(word) { "[hidden]" } else { word }).collect();
    Some(words.join(" ").chars().filter(|c| !c.is_control()).take(MESSAGE_CHARS_MAX).collect())
}

/// Lower case with spaces for underscores, so that one phrase finds both an error's code and its message.
fn normalize_for_search(body: &[u8]) -> String {
    String::from_utf8_lossy(&body[..body.len().min(ERROR_BYTES_MAX)]).to_lowercase().replace('_', " ")
}

fn classify_input_error(body: &str) -> Option<Error> {
    let has = |phrases: &[&str]| phrases.iter().any(|phrase| body.contains(phrase));
    if has(&["content filter", "contentfilter", "content policy", "data inspection", "content exists risk"]) {
        Some(Error::Refused)
    } else {
        has(&["context length", "context size", "context window"]).then_some(Error::ContextFull)
    }
}

fn cause(body: &str) -> Option<&'static str> {
    let has = |phrases: &[&str]| phrases.iter().any(|phrase| body.contains(phrase));
    if has(&["unsupported country", "location is not supported"]) {
        Some("the service is not available in the server's country or region")
    } else if has(&["is required in input form"]) {
        Some("the Dify app has a required variable; set it in the extra field `inputs`")
    } else if has(&["unsupported parameter", "unsupported value", "unrecognized request argument"]) {
        Some("the model rejects a request field; check the extra fields")
    } else if has(&["rate limit", "too many requests"]) {
        Some(RATE_LIMIT)
    } else if has(&["quota", "balance", "arrearage", "余额"]) {
        Some(NO_CREDIT)
    } else if has(&["api key", "authentication", "unauthorized", "access token"]) {
        Some(WRONG_KEY)
    } else if has(&["conversation not exist"]) {
        Some("the conversation no longer exists")
    } else if has(&["model", "模型"]) && has(&["not found", "not exist", "invalid model", "unknown model", "不存在"])
    {
        Some(UNKNOWN_MODEL)
    } else if has(&["not been published", "not published", "app unavailable"]) {
        Some("the bot or app is not published")
    } else {
        None
    }
}
