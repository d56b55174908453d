//! One request to an LLM and the state of its response.
//! Invariant: after an error, the call returns no more text and keeps returning that error.

use http::Request;

use crate::format::{self, Decoder, Update};
use crate::prompt::{Prompt, REPLY_TOKENS_MAX};
use crate::sse::{Event, Parser};
use crate::text::{OutputShape, Reader};
use crate::{Endpoint, Error, Question, Task};

/// The limit on what the model writes, including reasoning.
const OUTPUT_BYTES_MAX: usize = 256 << 10;
/// The limit on the body. Each token arrives in an event of about 300 bytes, so 4,096 tokens take over 1 MiB.
const BODY_BYTES_MAX: usize = 8 << 20;
/// Reported usage is capped, so that adding it to a budget cannot overflow.
const TOKENS_MAX: u64 = 10_000_000;
/// About right for Chinese, and a little cautious for English.
const BYTES_PER_TOKEN: usize = 3;
/// Ollama cuts a long prompt to half of its context, and reports success (ollama/ollama#17427). No context is below
/// 2,048 tokens, so a lower count is a placeholder.
const CUT_PROMPT_TOKENS_MIN: u64 = 1_000;

/// What the LLM decided to do with a question. Assist tasks always end in `Answer`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Action {
    Answer,
    Clarify,
    Handoff,
    /// Starts the flow of the first source in the reply.
    Run,
}

/// A complete reply.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Reply {
    pub action: Action,
    /// The final text, which replaces the streamed text. For a handoff, it is a summary for the agent and may be empty.
    pub text: String,
    /// The names of the supplied sources that the reply cites.
    pub sources: Vec<String>,
    /// The LLM considers the visitor angry or frustrated.
    pub upset: bool,
    /// For [`Action::Run`], the names and values that the LLM found in the conversation. They are not checked.
    pub values: Vec<(String, String)>,
    pub tokens: u64,
    /// Dify's ID of the conversation, for the next question.
    pub conversation_id: Option<String>,
}

/// Reads the response to one request. Pass the body to [`push`](Self::push) until [`is_done`](Self::is_done) or its
/// end, then call [`finish`](Self::finish). For a status other than 2xx, use [`crate::status_error`] instead.
pub struct Call {
    parser: Parser,
    decoder: Decoder,
    reader: Reader,
    request_bytes: usize,
    /// A model that has read fewer tokens did not get the whole prompt.
    prompt_tokens_min: u64,
    body_bytes: usize,
    output_bytes: usize,
    /// How much of the reader's text `push` has returned.
    streamed_bytes: usize,
    /// Dify replaced the text, or the reply is invalid, so streaming has stopped.
    is_streaming_stopped: bool,
    has_output: bool,
    reported_tokens: u64,
    conversation_id: Option<String>,
    /// An invalid reply fails only at the end, because the usage that follows it can show the cause.
    reply: Option<Result<Reply, Error>>,
    error: Option<Error>,
    is_done: bool,
}

impl Call {
    /// Asks for a bot's answer to a visitor.
    pub fn answer(endpoint: &Endpoint, question: &Question) -> Result<(Request<Vec<u8>>, Self), Error> {
        Self::new(endpoint, Prompt::answer(endpoint, question)?)
    }

    /// Runs a task for an agent. `user` is an opaque ID.
    pub fn assist(endpoint: &Endpoint, task: &Task, user: &str) -> Result<(Request<Vec<u8>>, Self), Error> {
        Self::new(endpoint, Prompt::assist(endpoint, task, user)?)
    }

    /// Tests the connection with a few tokens. Any complete response counts as success.
    pub fn ping(endpoint: &Endpoint) -> Result<(Request<Vec<u8>>, Self), Error> {
        Self::new(endpoint, Prompt::ping(endpoint))
    }

    /// Reads the next bytes of the body, split anywhere. Returns the new text that is safe to show, which may be empty.
    pub fn push(&mut self, chunk: &[u8]) -> Result<String, Error> {
        if self.error.is_none() {
            self.error = self.read(chunk).err();
        }
        if let Some(error) = &self.error {
            return Err(error.clone());
        }
        let text = if self.is_streaming_stopped { "" } else { &self.reader.visible()[self.streamed_bytes..] };
        self.streamed_bytes += text.len();
        Ok(text.to_owned())
    }

    /// Whether the response is complete or has failed, so that the connection can be closed.
    pub fn is_done(&self) -> bool {
        self.is_done || self.error.is_some()
    }

    /// The tokens that the service reported, or else an estimate for the request and the output so far.
    pub fn tokens(&self) -> u64 {
        let estimate = |bytes: usize| bytes.div_ceil(BYTES_PER_TOKEN) as u64;
        if self.reported_tokens > 0 { self.reported_tokens } else { estimate(self.request_bytes + self.output_bytes) }
    }

    /// Returns the reply after the body has ended.
    pub fn finish(mut self) -> Result<Reply, Error> {
        if let Some(error) = self.error {
            return Err(error);
        }
        if !self.is_done
            && let Some(event) = self.parser.finish()
        {
            match self.handle(&event) {
                // The body broke off inside this event.
                Ok(()) | Err(Error::Protocol) => {}
                Err(error) => return Err(error),
            }
        }
        let tokens = self.tokens();
        let reply = self.reply.unwrap_or(Err(Error::Incomplete))?;
        Ok(Reply { tokens, conversation_id: self.conversation_id, ..reply })
    }

    fn new(endpoint: &Endpoint, prompt: Prompt) -> Result<(Request<Vec<u8>>, Self), Error> {
        let request = endpoint.request(format::body(endpoint, &prompt)?)?;
        let call = Self {
            parser: Parser::default(),
            decoder: Decoder::new(endpoint.format),
            prompt_tokens_min: tokens_min(&prompt),
            reader: Reader::new(prompt),
            request_bytes: request.body().len(),
            body_bytes: 0,
            output_bytes: 0,
            streamed_bytes: 0,
            is_streaming_stopped: false,
            has_output: false,
            reported_tokens: 0,
            conversation_id: None,
            reply: None,
            error: None,
            is_done: false,
        };
        Ok((request, call))
    }

    fn read(&mut self, chunk: &[u8]) -> Result<(), Error> {
        for &byte in chunk {
            if self.is_done {
                break;
            }
            self.body_bytes += 1;
            if self.body_bytes > BODY_BYTES_MAX {
                return Err(Error::TooLong);
            }
            if let Some(event) = self.parser.push(byte)? {
                self.handle(&event)?;
            }
        }
        Ok(())
    }

    fn handle(&mut self, event: &Event) -> Result<(), Error> {
        for update in self.decoder.decode(event)? {
            match update {
                Update::Tokens(tokens) => self.reported_tokens = self.reported_tokens.max(tokens.min(TOKENS_MAX)),
                Update::PromptTokens(tokens) if (CUT_PROMPT_TOKENS_MIN..self.prompt_tokens_min).contains(&tokens) => {
                    return Err(Error::ContextFull);
                }
                Update::PromptTokens(_) => {}
                Update::ConversationId(id) => self.conversation_id = Some(id),
                Update::Failed(error) => return Err(error),
                Update::Done if self.reply.is_some() => self.is_done = true,
                _ if self.reply.is_some() => {}
                Update::Reasoning(bytes) => self.count_output(bytes)?,
                Update::Text(text) => self.push_output(&text)?,
                // An assist task's text is already in the agent's composer and cannot be taken back.
                Update::Replace(_) if self.reader.shape == OutputShape::Text => return Err(Error::Refused),
                Update::Replace(text) => {
                    self.is_streaming_stopped = true;
                    self.reader.reset();
                    self.push_output(&text)?;
                }
                Update::Truncated if self.reader.shape != OutputShape::Ping => return Err(self.truncation_error()),
                Update::Stop | Update::Truncated => {
                    let reply = self.reader.finish();
                    self.is_streaming_stopped |= reply.is_err();
                    self.reply = Some(reply);
                }
                // Nothing but the end marker was understood, so the service probably uses another format.
                Update::Done if !self.has_output && self.reported_tokens == 0 => return Err(Error::Protocol),
                Update::Done => {
                    self.reply = Some(Ok(self.reader.finish()?));
                    self.is_done = true;
                }
            }
        }
        Ok(())
    }

    /// Some services hide the reasoning, so it shows only as a text with fewer bytes than the limit has tokens.
    fn truncation_error(&self) -> Error {
        if self.reader.text_bytes() < REPLY_TOKENS_MAX as usize { Error::ReasoningTooLong } else { Error::TooLong }
    }

    fn push_output(&mut self, text: &str) -> Result<(), Error> {
        self.has_output = true;
        self.count_output(text.len())?;
        self.reader.push(text)
    }

    fn count_output(&mut self, bytes: usize) -> Result<(), Error> {
        self.output_bytes += bytes;
        if self.output_bytes > OUTPUT_BYTES_MAX { Err(Error::TooLong) } else { Ok(()) }
    }
}

/// A cautious lower bound: a token for 6 letters or digits, or for 2.4 Chinese, Japanese or Korean characters.
/// Spaces and punctuation do not count, because one token can hold a long run of them.
fn tokens_min(prompt: &Prompt) -> u64 {
    let twelfths = |c: char| if ('\u{2e80}'..='\u{d7af}').contains(&c) { 5 } else { 2 };
    let chars = prompt.system.chars().chain(prompt.turns.iter().flat_map(|turn| turn.text.chars()));
    chars.filter(|c| c.is_alphanumeric()).map(twelfths).sum::<u64>() / 12
}
