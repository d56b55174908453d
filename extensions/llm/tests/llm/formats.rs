//! Responses in the forms that services send. The llama.cpp stream is a recording; the others follow API references.

use llm::{Call, Error, Format, Style, Task, testing};
use serde_json::json;

use crate::{FORMATS, call, endpoint, read_body, stream};

#[test]
fn recorded_llama_cpp_stream_is_read() {
    let (streamed, reply) = read_body(|| call(Format::Openai), include_bytes!("streams/llama-cpp.sse"));
    let reply = reply.unwrap();
    assert_eq!(
        [streamed, reply.text],
        ["I'm sorry for the misunderstanding. Please contact me at your convenience."; 2]
    );
    assert_eq!((reply.sources, reply.tokens), (vec!["Shipping".into()], 489));
}

#[test]
fn openai_reasoning_comments_and_missing_end_marker_are_accepted() {
    let (streamed, reply) = read_body(|| call(Format::Openai), include_bytes!("streams/reasoning.sse"));
    let reply = reply.unwrap();
    assert_eq!([streamed, reply.text], ["可以，30 天内免费退货。"; 2]);
    assert_eq!(reply.tokens, 431);
}

#[test]
fn dify_agent_stream_gives_only_the_answer() {
    let (streamed, reply) = read_body(|| call(Format::Dify), include_bytes!("streams/dify.sse"));
    let reply = reply.unwrap();
    assert_eq!([streamed, reply.text], ["可以, within 30 days."; 2]);
    assert_eq!((reply.tokens, reply.conversation_id.as_deref()), (912, Some("c-1")));
}

#[test]
fn coze_stream_joins_its_answer_messages() {
    let (streamed, reply) = read_body(|| call(Format::Coze), include_bytes!("streams/coze.sse"));
    let reply = reply.unwrap();
    assert_eq!([streamed, reply.text], ["One moment.\n\n可以退货。"; 2]);
    assert_eq!((reply.tokens, reply.conversation_id), (350, None));
}

#[test]
fn dify_moderation_replaces_the_answer() {
    let replace = b"data: {\"event\": \"message_replace\", \"answer\": \"I cannot discuss that.\"}\n\n".to_vec();
    let body = [testing::dify_chunk("Something rude"), replace, testing::dify_end()].concat();
    let (streamed, reply) = read_body(|| call(Format::Dify), &body);
    assert_eq!([streamed, reply.unwrap().text], ["Something", "I cannot discuss that."]);

    let task = Task::Rewrite { text: "Hi".into(), style: Style::Formal };
    assert_eq!(
        read_body(|| Call::assist(&endpoint(Format::Dify), &task, "a1").unwrap().1, &body).1,
        Err(Error::Refused)
    );
}

#[test]
fn response_that_is_not_streamed_is_accepted() {
    let output = testing::answer_json("answer", &["S1"], "Yes, you can.");
    let usage = json!({"total_tokens": 7});
    for (format, body) in [
        (
            Format::Openai,
            json!({"choices": [{"message": {"content": output}, "finish_reason": "stop"}], "usage": usage}),
        ),
        (Format::Openai, json!({"choices": [{"message": {"content": [{"text": output}]}}], "usage": usage})),
        (Format::Dify, json!({"event": "message", "answer": "Yes, you can.", "metadata": {"usage": usage}})),
    ] {
        let (streamed, reply) = read_body(|| call(format), format!("\n{body:#}\n").as_bytes());
        assert_eq!((streamed.as_str(), reply.unwrap().tokens), ("Yes, you can.", 7));
    }
}

#[test]
fn ping_accepts_a_reply_that_hit_its_token_limit() {
    let ping = |format| Call::ping(&endpoint(format)).unwrap().1;
    let body = [testing::openai_chunk("<think>The user"), testing::openai_end("length")].concat();
    assert_eq!(read_body(|| ping(Format::Openai), &body).1.unwrap().tokens, testing::TOKENS);
    for format in FORMATS {
        for sent in FORMATS {
            let result = read_body(|| ping(format), &stream(sent, &["OK".into()])).1;
            assert_eq!(result.is_ok(), sent == format, "{sent:?} read as {format:?}");
        }
    }
}
