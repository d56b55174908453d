//! Tests the sandbox with small modules, and `run` with scripted outputs.

use crate::*;
use futures_util::FutureExt;
use host::FetchError;
use proto::ids::{SessionId, VisitorId};
use serde_json::{Value, json};
use std::sync::Mutex;
use std::time::Duration;

const BUDGET: Budget = Budget { fuel: 2_000_000, time: Duration::from_secs(60) };
const SECRET: &str = "s3cret \"&/key";

fn module(items: &str, handle: &str) -> Result<Module, String> {
    let text = format!(
        r#"(module {items} (memory (export "memory") 2)
             (func (export "alloc") (param i32) (result i32) i32.const 0)
             (func $handle (export "handle") (param i32 i32) (result i64) {handle}))"#
    );
    Module::new(&wat::parse_str(text).unwrap())
}

#[test]
fn module_with_imports_is_rejected() {
    let error = module(r#"(import "env" "abort" (func))"#, "i64.const 0").err().unwrap();
    assert!(error.contains("imports env.abort"), "{error}");
}

#[test]
fn unusable_files_are_rejected_with_the_cause() {
    for (result, cause) in [
        (Module::new(b"(module)"), "not a WebAssembly module"),
        (Module::new(b"\0asm\x01\0\0\0\x01"), "invalid"),
        (Module::new(&vec![0; MODULE_BYTES_MAX + 1]), "1 MiB"),
        (Module::new(&wat::parse_str("(module)").unwrap()), "export memory"),
        (Module::new(&wat::parse_str("(module (memory 65536))").unwrap()), "limits"),
        (module("(table 100000000 funcref)", "i64.const 0"), "limits"),
        (module("(func $start (loop br 0)) (start $start)", "i64.const 0"), "limits"),
    ] {
        let error = result.err().unwrap();
        assert!(error.contains(cause), "{error}");
    }
}

#[test]
fn infinite_loop_memory_limit_and_crash_report_the_cause() {
    for (handle, cause) in [
        ("(loop br 0) i64.const 0", "fuel"),
        ("(loop (drop (memory.grow (i32.const 16))) br 0) i64.const 0", "16 MiB"),
        ("(call $handle (i32.const 0) (i32.const 0))", "crashed"),
        ("unreachable", "crashed"),
        ("i64.const 65537", "64 KiB"),
        ("i64.const 0xffffffff00000001", "outside the memory"),
    ] {
        let error = module("", handle).unwrap().call(b"{}", BUDGET).unwrap_err();
        assert!(error.contains(cause), "{handle}: {error}");
    }
    let endless = module("", "(loop br 0) i64.const 0").unwrap();
    let error = endless.call(b"{}", Budget { fuel: u64::MAX, time: Duration::from_millis(1) }).unwrap_err();
    assert!(error.contains("more than 1ms"), "{error}");
}

#[test]
fn each_call_gets_a_fresh_instance() {
    let echo = module("", "i64.const 4").unwrap();
    assert_eq!(echo.call(b"long", BUDGET).unwrap().0, b"long");
    assert_eq!(echo.call(b"x", BUDGET).unwrap().0, b"x\0\0\0");
}

/// A fake runtime: a closure replaces the module, and each HTTP response echoes the request's `authorization` header.
struct Script<F>(F, Mutex<Vec<host::Request>>);

impl<F: Fn(Value) -> Value + Sync> Runtime for Script<F> {
    async fn call(&self, input: Vec<u8>, _: Budget) -> Result<Vec<u8>, String> {
        assert!(!String::from_utf8_lossy(&input).contains("s3cret"));
        Ok(self.0(serde_json::from_slice(&input).unwrap()).to_string().into_bytes())
    }

    async fn fetch(&self, request: host::Request) -> Result<host::Response, FetchError> {
        let body = request.headers().get("authorization").map(|value| value.as_bytes().to_vec());
        self.1.lock().unwrap().push(request);
        Ok(host::Response::new(body.unwrap_or_default()))
    }
}

fn run_script(script: impl Fn(Value) -> Value + Sync) -> (Result<Vec<Action>, String>, Vec<host::Request>) {
    let settings =
        Settings { hosts: vec![" https://API.example.com/ ".into()], ..Settings::default() }.validated().unwrap();
    let session = Session {
        id: SessionId(1),
        site: "shop".into(),
        visitor: VisitorId(1),
        labels: Vec::new(),
        attributes: Attributes::default(),
    };
    let (input, script) =
        (Input { id: "1-1".into(), hook: Hook::Event(json!({})), session }, Script(script, Mutex::default()));
    let values = [("KEY".into(), SECRET.into())].into();
    let result = run(&script, &settings, &Secrets { values: &values, nonce: 7 }, &input).now_or_never().unwrap();
    (result, script.1.into_inner().unwrap())
}

#[test]
fn secrets_are_escaped_by_context_and_hidden_from_module() {
    let (actions, sent) = run_script(|input| {
        if input["state"] == "sent" {
            return json!({ "actions": [{ "note": input["responses"][0]["status"].to_string() }] });
        }
        let key = input["secrets"]["KEY"].as_str().unwrap();
        let headers = json!({ "Authorization": key, "Content-Type": "application/json" });
        let (url, body) = (format!("https://api.example.com/a?key={key}"), json!([key]).to_string());
        json!({ "requests": [{ "url": url, "method": "post", "headers": headers, "body": body }], "state": "sent" })
    });
    assert_eq!(actions.unwrap(), [Action::Note("200".into())]);
    assert_eq!(sent[0].uri(), "https://api.example.com/a?key=s3cret%20%22%26%2Fkey");
    assert_eq!(sent[0].headers()["authorization"], SECRET);
    assert_eq!(serde_json::from_slice::<Value>(sent[0].body()).unwrap(), json!([SECRET]));
}

#[test]
fn requests_to_disguised_hosts_are_blocked() {
    let urls = [
        "https://api.example.com.evil.example/",
        "https://api.example.com@evil.example/",
        "https://evil.example\\@api.example.com/",
        "https://api.example.com:8443/",
        "ftp://api.example.com/",
    ];
    let by_header = json!({ "url": "https://api.example.com/", "headers": { "Host": "evil.example" } });
    for request in urls.map(|url| json!({ "url": url })).into_iter().chain([by_header]) {
        let (result, sent) = run_script(|_| json!({ "requests": [request] }));
        assert!(result.is_err() && sent.is_empty(), "{request}");
    }
}

#[test]
fn run_stops_when_a_limit_is_reached() {
    let request = json!({ "url": "https://api.example.com/" });
    for (output, cause, requests) in [
        (json!({ "requests": [request] }), "8 rounds", 8),
        (json!({ "requests": vec![&request; 5] }), "4 requests", 0),
        (json!({ "actions": vec![json!({ "label": "a" }); 17] }), "16 actions", 0),
        (json!({ "actions": [{ "replace": "a" }] }), "the event hook can return only", 0),
        (json!({ "action": [] }), "unknown field `action`", 0),
        (json!({ "actions": [{ "label": "a" }], "error": "no order" }), "no order", 0),
    ] {
        let (result, sent) = run_script(|_| output.clone());
        assert!(result.as_ref().is_err_and(|error| error.contains(cause)), "{output}: {result:?}");
        assert_eq!(sent.len(), requests);
    }
}
