//! Each way in which a call fails.

use llm::testing::{self, answer_json};
use llm::{Call, Error, Format, Question, Source, status_error};
use serde_json::json;

use crate::{FORMATS, call, endpoint, prose, question, read, read_body, read_output, stream};

const START: &str = r#"{"action":"answer","sources":["S1"],"upset":false,"text":""#;

/// Pushes events until the call fails. Returns the error and the number of bytes that it took.
fn endless(mut event: impl FnMut(usize) -> Vec<u8>) -> (Error, usize) {
    let (mut call, mut bytes) = (call(Format::Openai), 0);
    while bytes < 16 << 20 {
        let event = event(bytes);
        bytes += event.len();
        if let Err(error) = call.push(&event) {
            assert!(error.is_outage() && call.is_done());
            assert_eq!(call.push(&testing::openai_end("stop")), Err(error.clone()));
            return (error, bytes);
        }
    }
    panic!("the call accepts an endless response");
}

#[test]
fn stream_truncated_at_any_point_is_incomplete() {
    let output = testing::split(&answer_json("answer", &["S1"], "可以 yes"), 20);
    for (format, end) in FORMATS.into_iter().zip(["\"stop\"", "message_end", "token_count"]) {
        let body = stream(format, &output);
        for cut in 0..=String::from_utf8_lossy(&body).find(end).unwrap() {
            assert_eq!(read(call(format), [&body[..cut]]).1, Err(Error::Incomplete), "{format:?} at {cut}");
        }
    }
    assert_eq!(read_output(Format::Openai, &format!("{START}Yes, you")).1, Err(Error::Incomplete));
    assert!(Error::Incomplete.is_outage());
}

#[test]
fn finish_reason_other_than_stop_fails_the_call() {
    for (reason, error) in
        [("length", Error::TooLong), ("content_filter", Error::Refused), ("error", Error::Incomplete)]
    {
        let output = answer_json("answer", &["S1"], &prose(8 << 10));
        let body = [testing::openai_chunk(&output), testing::openai_end(reason)].concat();
        assert_eq!(read_body(|| call(Format::Openai), &body).1, Err(error));
    }
}

#[test]
fn reasoning_that_uses_up_the_tokens_is_named() {
    let delta = json!({"choices": [{"delta": {"reasoning_content": prose(16 << 10)}}]});
    let in_field = format!("data: {delta}\n\n").into_bytes();
    let in_tags = testing::openai_chunk(&format!("<think>{}", prose(16 << 10)));
    let hidden_before_text = testing::openai_chunk(&format!("{START}Yes, you "));
    for start in [in_field, in_tags, hidden_before_text, Vec::new()] {
        let body = [start, testing::openai_end("length")].concat();
        assert_eq!(read_body(|| call(Format::Openai), &body).1, Err(Error::ReasoningTooLong));
    }
}

#[test]
fn loop_is_stopped_early() {
    for phrase in [" ", "哈", "I am sorry about that. ", &prose(300)] {
        let (error, bytes) = endless(|bytes| testing::openai_chunk(if bytes == 0 { START } else { phrase }));
        assert!(error == Error::Repetition && bytes < 64 << 10, "{phrase}: {error} after {bytes}");
    }
    let list: String = (1..50).map(|n| format!("{n}. Free returns for size {n}\n")).collect();
    assert!(read_output(Format::Dify, &format!("{list}{}", "-".repeat(120))).1.is_ok());
}

#[test]
fn endless_response_hits_a_limit() {
    let text = endless(|bytes| testing::openai_chunk(&if bytes == 0 { START.into() } else { format!("{bytes} ") }));
    let preamble = endless(|bytes| testing::openai_chunk(&format!("{bytes} ")));
    let thought = endless(|bytes| testing::openai_chunk(&format!("<think>{bytes}")));
    let reasoning = format!("data: {}\n\n", json!({"choices": [{"delta": {"reasoning_content": prose(1000)}}]}));
    let reasoning = endless(|_| reasoning.clone().into());
    let comments = endless(|_| b": keep-alive\n\n".repeat(100));
    let (line, object) = (endless(|_| vec![b'a'; 1000]), endless(|_| vec![b'{'; 1000]));
    for ((error, bytes), mib) in
        [text, preamble, thought, reasoning, comments, line, object].into_iter().zip([1, 4, 4, 1, 9, 2, 2])
    {
        assert!(error == Error::TooLong && bytes < mib << 20, "{error} after {bytes}");
    }
}

#[test]
fn longest_text_fits_with_one_event_per_character() {
    let (text, padding) = (prose(16 << 10), format!(": {}\n", "x".repeat(200)));
    let events = testing::split(&answer_json("answer", &["S1"], &text), 1);
    let events = events.iter().flat_map(|chunk| [padding.as_bytes(), &testing::openai_chunk(chunk)].concat());
    let body: Vec<u8> = events.chain(testing::openai_end("stop")).collect();
    assert_eq!(read(call(Format::Openai), body.chunks(4096)).0, text.trim());
    assert_eq!(read(call(Format::Dify), [&*testing::dify(&[text + "more"])]).1, Err(Error::TooLong));
}

#[test]
fn unusable_output_is_not_an_outage() {
    for output in [
        "",
        "<think>Hm",
        "{action: answer}",
        r#"{"action":"refund"}"#,
        &format!(r#"{START}A "b" c"}}"#),
        &format!("{START} \"}}"),
        &format!("{START}...\"}}"),
        &format!(r#"{START}{{\"text\": \"Yes\"}}"}}"#),
    ] {
        assert_eq!(read_output(Format::Openai, output).1, Err(Error::Unusable), "{output}");
    }
    assert_eq!(read_body(|| call(Format::Dify), &testing::dify_end()).1, Err(Error::Unusable));
    assert_eq!(read_body(|| call(Format::Coze), &testing::coze_end()).1, Err(Error::Unusable));
    assert!(!Error::Unusable.is_outage());
}

#[test]
fn reported_errors_name_their_cause() {
    for (format, body, cause) in [
        (Format::Openai, r#"data: {"error":{"message":"Rate limit reached for sk-secret"}}"#, "rate limit"),
        (Format::Openai, r#"{"error":{"code":"insufficient_quota"}}"#, "quota"),
        (Format::Openai, "event: error\ndata: sk-secret\n\n", "service's log"),
        (Format::Openai, "<!doctype html><html>", "check the URL"),
        (Format::Openai, r#"{"status":"ok"}"#, "check the URL"),
        (Format::Openai, "data: {broken\n\n", "check the URL"),
        (Format::Dify, r#"data: {"event":"error","status":400,"code":"provider_quota_exceeded"}"#, "quota"),
        (Format::Dify, r#"data: {"event":"workflow_finished","data":{"status":"failed"}}"#, "service's log"),
        (Format::Coze, r#"{"code":4100,"msg":"authentication is invalid"}"#, "API key"),
        (Format::Coze, "event:conversation.chat.failed\ndata:{\"last_error\":{\"code\":5000}}\n\n", "service's log"),
        (Format::Coze, "event:conversation.chat.requires_action\ndata:{}\n\n", "plug-in"),
    ] {
        let error = read_body(|| call(format), body.as_bytes()).1.unwrap_err();
        assert!(error.is_outage() && error.to_string().contains(cause), "{body}: {error}");
        assert!(!format!("{error} {error:?}").contains("secret"));
    }
}

#[test]
fn status_errors_report_cause_without_quoting_body() {
    for (status, body, cause, is_outage) in [
        (401, "Incorrect API key provided: sk-secret", "API key", true),
        (404, r#"{"error":{"code":"model_not_found"}}"#, "model is unknown", true),
        (400, "Model Not Exist", "model is unknown", true),
        (404, "Cannot POST https://llm.example/secret", "check the URL", true),
        (429, "", "rate limit", true),
        (429, "insufficient_quota", "quota", true),
        (308, "", "redirects", true),
        (502, "<html>secret", "unavailable", true),
        (400, "data_inspection_failed", "content filter", false),
        (400, "context_length_exceeded", "too long", false),
    ] {
        let error = status_error(status, body.as_bytes());
        assert!(error.to_string().contains(cause) && !format!("{error} {error:?}").contains("secret"), "{error}");
        assert_eq!(error.is_outage(), is_outage, "{error}");
    }
}

#[test]
fn failed_call_is_charged_an_estimate() {
    let mut call = call(Format::Openai);
    let request_tokens = call.tokens();
    assert!((300..1000).contains(&request_tokens), "{request_tokens}");
    call.push(&testing::openai_chunk(&prose(3000))).unwrap();
    call.push(b"event: error\ndata: {}\n\n").unwrap_err();
    assert_eq!(call.tokens(), request_tokens + 1000);
}

#[test]
fn blocked_region_and_missing_input_name_their_cause() {
    let error = |status, body: &str| llm::status_error(status, body.as_bytes()).to_string();
    assert!(error(403, r#"{"error":{"code":"unsupported_country_region_territory"}}"#).contains("country or region"));
    assert!(error(400, r#"{"code":"invalid_param","message":"shop is required in input form"}"#).contains("inputs"));
}

#[test]
fn service_message_hides_the_key() {
    let body = br#"{"error":{"message":"Bad key sk-12345678, or sk-1***78 or 345678."}}"#;
    assert_eq!(llm::service_message(body, "Bearer sk-12345678").unwrap(), "Bad key [hidden] or [hidden] or [hidden]");
    assert_eq!(llm::service_message(br#"{"msg":"No bot"}"#, "").unwrap(), "No bot");
    assert_eq!(llm::service_message(b"<html>", ""), None);
}

#[test]
fn prompt_that_the_service_has_cut_counts_as_a_full_context() {
    let text = prose(12 << 10);
    let sources = vec![Source::new("Returns", text.as_str()), Source::new("Shipping", text.as_str())];
    let question = Question { sources, ..question() };
    let result = |output: &str, prompt_tokens: u64| {
        let stop = json!({"choices": [{"delta": {"content": output}, "finish_reason": "stop"}]});
        let usage = json!({"choices": [], "usage": {"prompt_tokens": prompt_tokens}});
        let body = format!("data: {stop}\n\ndata: {usage}\n\ndata: [DONE]\n\n");
        read_body(|| Call::answer(&endpoint(Format::Openai), &question).unwrap().1, body.as_bytes()).1.map(drop)
    };
    let answer = answer_json("answer", &["S1"], "Yes");
    assert_eq!(result(&answer, 2_050), Err(Error::ContextFull));
    assert_eq!(result("", 2_050), Err(Error::ContextFull), "the cut explains an unusable reply");
    assert_eq!([7_000, 1].map(|tokens| result(&answer, tokens)), [Ok(()), Ok(())]);
}
