//! Compares a platform with what an independent library recorded. See `scripts/channel-oracles/recording.py`.

use crate::testing::{Fixture, callback, ready};
use crate::{Content, Inbound, InboundEvent, Rejected, inbound, wire};
use host::Request;
use proto::log::command::Command;
use serde_json::{Value, json};

pub struct Recording {
    platform: &'static str,
    json: Value,
}

impl Recording {
    pub fn new(platform: &'static str, text: &str) -> Recording {
        Recording { platform, json: serde_json::from_str(text).unwrap() }
    }

    pub fn list(&self, name: &str) -> &[Value] {
        self.json[name].as_array().filter(|list| !list.is_empty()).unwrap()
    }

    pub fn find(&self, list: &str, name: &str) -> &Value {
        self.list(list).iter().find(|case| case["name"] == name).unwrap_or_else(|| panic!("{name} is not in {list}"))
    }

    /// The account of the first callback, at the time of the recording.
    pub fn fixture(&self) -> Fixture {
        self.fixture_for_case(&self.list("callbacks")[0])
    }

    fn fixture_for_case(&self, case: &Value) -> Fixture {
        let mut fixture = Fixture::new(self.platform, &pairs(&case["account"]));
        fixture.account.settings.base_url = "http://127.0.0.1:9".into();
        fixture.host.state().now_ms = case["now_ms"].as_u64().unwrap();
        fixture
    }

    pub fn receive(&self, case: &Value) -> Result<Inbound, Rejected> {
        let [method, query, body] = ["method", "query", "body"].map(|field| wire::text(&case[field]));
        let (request, account) =
            (callback(&method, &query, &pairs(&case["headers"]), body), self.fixture_for_case(case).account);
        account.platform.receive(&account, &request, case["now_ms"].as_u64().unwrap())
    }

    pub fn inbound(&self, name: &str) -> Inbound {
        self.receive(self.find("callbacks", name)).unwrap()
    }

    /// The only event of a callback.
    pub fn event(&self, name: &str) -> InboundEvent {
        let [event] = self.inbound(name).events.try_into().unwrap();
        event
    }

    /// Checks that the platform accepts and rejects the same callbacks as the library, and parses the same values from
    /// them.
    pub fn check_callbacks(&self) {
        for case in self.list("callbacks") {
            let inbound = self.receive(case).unwrap_or_else(|why| panic!("{}: {why:?}", case["name"]));
            assert_eq!(inbound.response.status(), 200, "{}", case["name"]);
            for (key, expected) in case["parsed"].as_object().into_iter().flatten() {
                let found: Vec<Value> = inbound.events.iter().map(|event| summary(event)[key].take()).collect();
                assert_eq!(found, std::slice::from_ref(expected), "{key} of {}", case["name"]);
            }
        }
        for case in self.list("rejected") {
            assert!(self.receive(case).is_err(), "{}", case["name"]);
        }
    }

    /// Checks that the fixture's new requests are the ones that the library makes.
    pub fn check_requests(&self, fixture: &Fixture, name: &str) {
        assert_eq!(fixture.requests().iter().map(describe).collect::<Value>(), self.find("requests", name)["calls"]);
    }
}

/// Stores events, and returns the texts of all messages that the fixture has.
pub fn store(fixture: &Fixture, events: impl IntoIterator<Item = InboundEvent>) -> Vec<String> {
    for event in events {
        ready(inbound::store(&fixture.host, &fixture.client(), event)).unwrap();
    }
    let text = |command: &Command| match command {
        Command::Send { text, .. } => text.as_str().to_owned(),
        other => format!("{other:?}"),
    };
    fixture.host.state().events.iter().map(text).collect()
}

/// A form becomes an object with the content of each field.
pub fn describe(request: &Request) -> Value {
    let body = match wire::header(request.headers(), "content-type").split_once("boundary=") {
        None => serde_json::from_slice(request.body()).unwrap_or_default(),
        Some((_, boundary)) => {
            let (form, separator) = (String::from_utf8_lossy(request.body()), format!("\r\n--{boundary}"));
            let fields = form.split(separator.as_str()).filter_map(|part| part.split_once("\r\n\r\n"));
            fields.map(|(head, content)| (head.split('"').nth(1).unwrap(), content)).collect::<Value>()
        }
    };
    json!({ "method": request.method().as_str(), "path": request.uri().path_and_query().unwrap().as_str(), "body": body })
}

fn summary(InboundEvent { id, from, at_ms, content, .. }: &InboundEvent) -> Value {
    let mut summary = match content {
        Content::Message { text, files } => {
            json!({ "text": text, "files": files.iter().map(|file| &file.id).collect::<Vec<_>>() })
        }
        Content::Echo(text) | Content::Described(text) => json!({ "text": text, "files": [] }),
        Content::Edit { target, text } => json!({ "of": target, "text": text }),
        Content::Recall { target } => json!({ "of": target }),
        Content::Receipt { is_read, .. } => json!({ "status": if *is_read { "read" } else { "delivered" } }),
        Content::Successor { previous } => json!({ "previous": previous }),
        Content::Failed { .. } => json!({ "status": "failed" }),
        Content::Unsupported(_) | Content::Remark(_) | Content::Skipped(_) | Content::Note { .. } => json!({}),
    };
    let ids = [("id", id), ("user", &from.user), ("to", &from.to.address)];
    for (key, value) in ids.into_iter().chain(from.facts.iter().map(|(name, value)| (*name, value))) {
        summary[key] = json!(value);
    }
    summary["at_ms"] = json!(at_ms);
    summary
}

fn pairs(object: &Value) -> Vec<(&str, &str)> {
    object.as_object().unwrap().iter().map(|(name, value)| (name.as_str(), value.as_str().unwrap())).collect()
}
