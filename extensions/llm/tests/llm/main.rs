//! Tests of the client through its public interface.

mod failures;
mod formats;
mod random;
mod replies;
mod requests;
mod server;

use llm::{Call, Endpoint, Error, Format, Question, Reply, Source, Turn, testing};

const FORMATS: [Format; 3] = [Format::Openai, Format::Dify, Format::Coze];

fn endpoint(format: Format) -> Endpoint {
    let (url, model, key) = ("https://llm.example".into(), "small".into(), "sk-secret".into());
    Endpoint { format, url, model, key, mask: true, ..Endpoint::default() }
}

fn visitor(text: &str) -> Turn {
    Turn { from_visitor: true, text: text.into() }
}

fn agent(text: &str) -> Turn {
    Turn { from_visitor: false, text: text.into() }
}

fn question() -> Question {
    Question {
        bot_name: "Shop assistant".into(),
        instructions: "Our status page is https://status.example. Sizes: https://shop.example/Size_(EU)".into(),
        history: vec![visitor("Can I return my shoes? I am ann@example.com, (415) 555-0123.")],
        sources: vec![
            Source::new(
                "Returns",
                "Returns are free for 30 days: https://shop.example/returns. Write to help@shop.example.",
            ),
            Source::new("Shipping", "Shipping takes two days. See [帮助](https://shop.example/帮助)."),
        ],
        user: "v1".into(),
        ..Question::default()
    }
}

fn call(format: Format) -> Call {
    Call::answer(&endpoint(format), &question()).expect("the question is valid").1
}

/// The streamed text and the result.
type Outcome = (String, Result<Reply, Error>);

fn read<'a>(mut call: Call, chunks: impl IntoIterator<Item = &'a [u8]>) -> Outcome {
    let streamed = chunks.into_iter().filter_map(|chunk| call.push(chunk).ok()).collect();
    (streamed, call.finish())
}

/// Reads a body one byte at a time, and checks that reading it at once has the same result.
fn read_body(new_call: impl Fn() -> Call, body: &[u8]) -> Outcome {
    let outcome = read(new_call(), body.chunks(1));
    assert_eq!(read(new_call(), [body]).1, outcome.1);
    outcome
}

fn stream(format: Format, chunks: &[String]) -> Vec<u8> {
    match format {
        Format::Openai => testing::openai(chunks),
        Format::Dify => testing::dify(chunks),
        Format::Coze => testing::coze(chunks),
    }
}

/// Reads a model's output that arrives one character per event.
fn read_output(format: Format, output: &str) -> Outcome {
    read_body(|| call(format), &stream(format, &testing::split(output, 1)))
}

/// Text of about this many bytes that does not repeat.
fn prose(bytes: usize) -> String {
    (0..bytes / 8).map(|number| format!("w{number:06} ")).collect()
}
