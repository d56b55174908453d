//! Builds response bodies for mock LLM servers. Each `_chunk` is one event, so a mock can stall or break off after it.

use serde_json::{Value, json};

use crate::text::TEXT_BYTES_MAX;
use crate::{Action, Call, Endpoint, Format, Question, Source, Turn};

/// The usage that every complete stream reports.
pub const TOKENS: u64 = 42;
/// The conversation ID in every Dify stream.
pub const CONVERSATION_ID: &str = "0b1e6f0c-52c1-4f5e-9a57-3f4c1d2e8a90";

/// The output that the OpenAI prompt asks for. The IDs of the supplied sources are `S1`, `S2` and so on.
pub fn answer_json(action: &str, sources: &[&str], text: &str) -> String {
    json!({"action": action, "sources": sources, "upset": false, "text": text}).to_string()
}

/// Splits a model's output into chunks of `chars` characters.
pub fn split(output: &str, chars: usize) -> Vec<String> {
    output.chars().collect::<Vec<_>>().chunks(chars).map(String::from_iter).collect()
}

/// A complete stream in the OpenAI format.
pub fn openai(chunks: &[impl AsRef<str>]) -> Vec<u8> {
    chunks.iter().flat_map(|chunk| openai_chunk(chunk.as_ref())).chain(openai_end("stop")).collect()
}

pub fn openai_chunk(text: &str) -> Vec<u8> {
    data(&json!({"choices": [{"index": 0, "delta": {"content": text}, "finish_reason": null}]}))
}

pub fn openai_end(finish_reason: &str) -> Vec<u8> {
    let finish = data(&json!({"choices": [{"index": 0, "delta": {}, "finish_reason": finish_reason}]}));
    let usage = data(&json!({"choices": [], "usage": {"total_tokens": TOKENS}}));
    [finish, usage, b"data: [DONE]\n\n".to_vec()].concat()
}

/// A complete stream in the Dify format.
pub fn dify(chunks: &[impl AsRef<str>]) -> Vec<u8> {
    chunks.iter().flat_map(|chunk| dify_chunk(chunk.as_ref())).chain(dify_end()).collect()
}

pub fn dify_chunk(text: &str) -> Vec<u8> {
    data(&json!({"event": "message", "conversation_id": CONVERSATION_ID, "answer": text}))
}

pub fn dify_end() -> Vec<u8> {
    let metadata = json!({"usage": {"total_tokens": TOKENS}});
    data(&json!({"event": "message_end", "conversation_id": CONVERSATION_ID, "metadata": metadata}))
}

/// A complete stream in the Coze format.
pub fn coze(chunks: &[impl AsRef<str>]) -> Vec<u8> {
    let whole: String = chunks.iter().map(AsRef::as_ref).collect();
    let deltas = chunks.iter().flat_map(|chunk| coze_chunk(chunk.as_ref()));
    deltas.chain(coze_message("completed", &whole)).chain(coze_end()).collect()
}

pub fn coze_chunk(text: &str) -> Vec<u8> {
    coze_message("delta", text)
}

pub fn coze_end() -> Vec<u8> {
    let chat = json!({"status": "completed", "usage": {"token_count": TOKENS}});
    format!("event:conversation.chat.completed\ndata:{chat}\n\nevent:done\ndata:\"[DONE]\"\n\n").into_bytes()
}

/// The body of the fuzz target `llm_stream`. It uses the bytes as a question, a response body and a model's output.
/// # Panics
/// The client breaks one of its invariants.
pub fn fuzz(bytes: &[u8]) {
    let text = String::from_utf8_lossy(bytes);
    let question = Question {
        history: vec![Turn { from_visitor: true, text: format!("ann@example.com {text}") }],
        sources: vec![Source::new("Returns", "See https://shop.example/returns.")],
        ..Question::default()
    };
    let streams = [openai(&[&text]), dify(&[&text]), coze(&[&text])];
    for (format, stream) in [Format::Openai, Format::Dify, Format::Coze].into_iter().zip(streams) {
        let endpoint =
            Endpoint { format, url: "llm.example".into(), model: "m".into(), mask: true, ..Endpoint::default() };
        let read = |body: &[u8], chunk_bytes: usize| {
            let (_, mut call) = Call::answer(&endpoint, &question).expect("the question is valid");
            let shown: String = body.chunks(chunk_bytes).filter_map(|chunk| call.push(chunk).ok()).collect();
            (shown, call.finish())
        };
        assert_eq!(read(bytes, 1).1, read(bytes, usize::MAX).1);
        let (shown, result) = read(&stream, usize::MAX);
        assert!(shown.len() <= TEXT_BYTES_MAX);
        if let Ok(reply) = result {
            assert_eq!(shown, if reply.action == Action::Handoff { "" } else { &reply.text });
            assert!(format != Format::Openai || reply.action != Action::Answer || reply.sources == ["Returns"]);
        }
    }
}

/// The first inputs for [`fuzz`].
pub fn fuzz_seeds() -> Vec<Vec<u8>> {
    let text = "好的 [EMAIL_1]: [a](https://shop.example/returns), https://other.example";
    let output = answer_json("answer", &["S1"], text);
    vec![
        openai(&split(&output, 40)),
        dify(&split(text, 40)),
        coze(&["[handoff]", " Refund"]),
        json!({"choices": [{"message": {"content": output}}], "answer": text}).to_string().into_bytes(),
        format!("<think>Hm</think>\n```json\n{output}\n```").into_bytes(),
        br#"{"text": "\ud83d\ude00\n", "sources": "1", "action": "clarify"}"#.to_vec(),
        "+86 138-1234-5678, ４１１１ 1111 1111 1111, 11010519491231002X, 2024-03-15".into(),
    ]
}

fn coze_message(event: &str, text: &str) -> Vec<u8> {
    let message = json!({"role": "assistant", "type": "answer", "content": text, "content_type": "text"});
    format!("event:conversation.message.{event}\ndata:{message}\n\n").into_bytes()
}

fn data(value: &Value) -> Vec<u8> {
    format!("data: {value}\n\n").into_bytes()
}
