//! Calls a real llama.cpp server over HTTP; run `make llm-test`. Its model is tiny, so only the protocol is checked.

use std::io::Read;

use llm::{Action, Call, Endpoint, Error, Format, Question, Reply, Style, Task};

use crate::{endpoint, question};

/// Turns off random sampling. The tiny model then tends to loop, which the penalty prevents.
fn make_repeatable(request: &mut http::Request<Vec<u8>>) {
    let mut body: serde_json::Value = serde_json::from_slice(request.body()).expect("the body is JSON");
    body["temperature"] = 0.into();
    body["repeat_penalty"] = 1.3.into();
    *request.body_mut() = body.to_string().into_bytes();
}

/// Returns the pieces of text as they were streamed, and the reply.
fn send((mut request, mut call): (http::Request<Vec<u8>>, Call)) -> Result<(Vec<String>, Reply), Error> {
    make_repeatable(&mut request);
    let agent = ureq::Agent::config_builder().http_status_as_error(false).proxy(None).build().new_agent();
    let mut response = agent.run(request).expect("the server is reachable");
    if !response.status().is_success() {
        let body = response.body_mut().read_to_vec().expect("the body is complete");
        return Err(llm::status_error(response.status().as_u16(), &body));
    }
    let (mut body, mut buffer, mut pieces) = (response.body_mut().as_reader(), [0; 4096], Vec::new());
    while !call.is_done() {
        let count = body.read(&mut buffer).expect("the connection stays open");
        assert!(count > 0, "the body ended before the call was done");
        pieces.extend(Some(call.push(&buffer[..count])?).filter(|piece| !piece.is_empty()));
    }
    Ok((pieces, call.finish()?))
}

fn server() -> Endpoint {
    Endpoint { url: std::env::var("EVERDESK_TEST_LLM").expect("`make llm-test` sets it"), ..endpoint(Format::Openai) }
}

#[test]
#[ignore = "needs llama.cpp: make llm-test"]
fn real_server_answers_pings_and_assist_tasks() {
    for plain in [false, true] {
        assert!(send(Call::ping(&Endpoint { plain, ..server() }).unwrap()).unwrap().1.tokens > 0);
    }
    let task = Task::Rewrite { text: "your parcel arrive tomorrow".into(), style: Style::Grammar };
    let (pieces, reply) = send(Call::assist(&server(), &task, "a1").unwrap()).unwrap();
    assert!(pieces.len() > 1);
    assert_eq!(pieces.concat(), reply.text);
}

#[test]
#[ignore = "needs llama.cpp: make llm-test"]
fn real_server_follows_the_answer_schema() {
    let question = Question { allow_unsourced: true, ..question() };
    let (pieces, reply) = send(Call::answer(&server(), &question).unwrap()).unwrap();
    assert_eq!(pieces.concat(), if reply.action == Action::Handoff { "" } else { &reply.text });
    assert!(reply.tokens > 200, "{reply:?}");
}

#[test]
#[ignore = "needs llama.cpp: make llm-test"]
fn real_server_errors_are_explained() {
    let wrong_path = Endpoint { url: format!("{}/wrong", server().url), ..server() };
    assert!(matches!(send(Call::ping(&wrong_path).unwrap()), Err(Error::Status { status: 404, .. })));
    let task = Task::Translate { text: crate::prose(16 << 10), language: "zh".into() };
    assert_eq!(send(Call::assist(&server(), &task, "a1").unwrap()), Err(Error::ContextFull));
}
