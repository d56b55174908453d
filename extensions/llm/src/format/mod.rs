//! The API formats. Each builds a request body and translates response events into [`Update`]s.

mod coze;
mod dify;
mod openai;

use serde_json::Value;

use crate::prompt::Prompt;
use crate::sse::Event;
use crate::{Endpoint, Error, Format};

/// A change that an event makes to a call.
pub(crate) enum Update {
    Text(String),
    /// The number of bytes of reasoning, which is billed but never shown.
    Reasoning(usize),
    /// Replaces all text so far.
    Replace(String),
    ConversationId(String),
    Tokens(u64),
    /// The number of tokens that the model read.
    PromptTokens(u64),
    /// The text is complete. Token usage can still follow.
    Stop,
    /// The model reached its token limit.
    Truncated,
    /// The response is complete.
    Done,
    Failed(Error),
}

pub(crate) fn body(endpoint: &Endpoint, prompt: &Prompt) -> Result<Value, Error> {
    match endpoint.format {
        Format::Openai => Ok(openai::body(endpoint, prompt)),
        Format::Dify => Ok(dify::body(prompt)),
        Format::Coze => coze::body(endpoint, prompt),
    }
}

pub(crate) enum Decoder {
    Openai,
    Dify,
    Coze(coze::Decoder),
}

impl Decoder {
    pub fn new(format: Format) -> Self {
        match format {
            Format::Openai => Self::Openai,
            Format::Dify => Self::Dify,
            Format::Coze => Self::Coze(coze::Decoder::default()),
        }
    }

    pub fn decode(&mut self, event: &Event) -> Result<Vec<Update>, Error> {
        match (event.name.as_slice(), event.data.trim_ascii()) {
            (b"error", data) => return Err(Error::reported(data)),
            (b"done", _) | (_, b"[DONE]") => return Ok(vec![Update::Done]),
            (b"ping", _) | (_, b"") => return Ok(Vec::new()),
            _ => {}
        }
        let data: Value = serde_json::from_slice(&event.data).map_err(|_| Error::Protocol)?;
        let mut updates = match self {
            Self::Openai => openai::decode(event, &data),
            Self::Dify => dify::decode(event, &data),
            Self::Coze(decoder) => decoder.decode(event, &data),
        };
        if event.is_whole_body {
            // Some services report errors with status 200, each in its own form.
            if updates.is_empty() {
                let is_error = !data["code"].is_null();
                return Err(if is_error { Error::reported(&event.data) } else { Error::Protocol });
            }
            updates.push(Update::Done);
        }
        Ok(updates)
    }
}

fn string(value: &Value) -> &str {
    value.as_str().unwrap_or_default()
}
