//! A client for LLMs in the OpenAI, Dify and Coze formats. It does no I/O: a [`Call`] builds the request and reads the
//! response bytes, and the caller owns the connection, timeouts and token budget.
//! Invariant: the result of a call does not depend on how its response is split into chunks.
//!
//! ```
//! use llm::{Call, Endpoint, Question, Source, Turn, testing};
//!
//! let endpoint = Endpoint { url: "https://llm.example/v1".into(), model: "small".into(), ..Endpoint::default() };
//! let question = Question {
//!     history: vec![Turn { from_visitor: true, text: "Can I return this?".into() }],
//!     sources: vec![Source::new("Returns", "Returns are free for 30 days.")],
//!     ..Question::default()
//! };
//! let (request, mut call) = Call::answer(&endpoint, &question)?;
//! assert_eq!(request.uri(), "https://llm.example/v1/chat/completions");
//!
//! let response = testing::openai(&[testing::answer_json("answer", &["S1"], "Yes, within 30 days.")]);
//! assert_eq!(call.push(&response)?, "Yes, within 30 days.");
//! assert_eq!(call.finish()?.sources, ["Returns"]);
//! # Ok::<(), llm::Error>(())
//! ```

mod call;

mod endpoint;
mod mask;
mod prompt;

mod format;
mod nesting;
mod sse;
mod text;

mod error;
pub mod testing;

pub use call::{Action, Call, Reply};
pub use endpoint::{Endpoint, Format};
pub use error::{Error, service_message, should_retry_plain, status_error};
pub use prompt::{Question, Source, Style, Task, Turn};
pub use text::TEXT_BYTES_MAX;
