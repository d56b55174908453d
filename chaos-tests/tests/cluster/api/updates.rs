//! Tests that every update route of both APIs keeps what a request omits. The cases are in `updates.json`.
//! Invariant: an update route, or a field of one, that is in an OpenAPI document but in no case fails the test.

use crate::accounts::oidc_provider::Provider;
use crate::accounts::sign_in::add_totp;
use crate::bots::plugins;
use crate::channels::callbacks::Kind;
use crate::channels::mock::Mock;
use crate::support::*;
use futures_util::future::try_join_all;
use serde::Deserialize;
use std::collections::{BTreeMap, BTreeSet};

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct Cases {
    /// The requests that create what the cases refer to.
    setup: Vec<(String, Value)>,
    updates: Vec<Case>,
    /// The routes whose body is one value or one action, each with the reason.
    indivisible: BTreeMap<String, String>,
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct Case {
    /// The routes that update the same thing.
    routes: Vec<String>,
    /// Where it is read: a path, then `#` and a JSON pointer.
    read: String,
    /// Values other than the defaults. Together, the cases of a route have every field.
    stored: Value,
    /// Another value for one field.
    change: Value,
    /// Other values for several fields, each of which is sent in its own request at the same time.
    concurrent: Option<Value>,
    /// What every request must have, such as the name of the thing.
    #[serde(default)]
    always: Value,
    /// The list that the route expects around the body.
    list: Option<String>,
    /// Fields of `stored` that responses have in another form or not at all, such as secrets.
    #[serde(default)]
    hidden: Vec<String>,
    /// Fields of the request that store no setting.
    #[serde(default)]
    not_stored: Vec<String>,
    /// Fields of the response that change by themselves or with every update.
    #[serde(default)]
    volatile: Vec<String>,
}

impl Case {
    fn has(&self, field: &str) -> bool {
        self.stored.get(field).or(self.always.get(field)).is_some() || self.not_stored.iter().any(|name| name == field)
    }
}

struct Site {
    cluster: Cluster,
    owner: String,
    /// The values of the placeholders in paths and bodies.
    values: Vec<(&'static str, String)>,
}

impl Site {
    fn fill(&self, text: &str) -> String {
        self.values.iter().fold(text.to_owned(), |text, (name, value)| text.replace(name, value))
    }

    async fn call(&self, route: &str, body: Option<&Value>) -> anyhow::Result<Value> {
        let route = self.fill(route);
        let (method, path) = route.split_once(' ').context("a route is a method and a path")?;
        let body: Option<Value> = body.map(|body| serde_json::from_str(&self.fill(&body.to_string()))).transpose()?;
        if path.starts_with("/admin/") {
            return admin_call(&self.cluster, method, path, &body.unwrap_or_default()).await;
        }
        call_ok(&self.cluster, &self.owner, method, path, body).await
    }

    /// Sends these fields, and returns what is stored afterwards.
    async fn update(&self, case: &Case, route: &str, fields: &Value) -> anyhow::Result<Value> {
        let mut body = case.always.clone();
        leaves(fields).into_iter().for_each(|(path, value)| set(&mut body, &path, value));
        if let Some(list) = &case.list {
            body = json!({ list: [body] });
        }
        self.call(route, Some(&body)).await?;
        self.read(case).await
    }

    async fn read(&self, case: &Case) -> anyhow::Result<Value> {
        let (path, pointer) = case.read.split_once('#').unwrap_or((&case.read, ""));
        let response = self.call(&format!("GET {path}"), None).await?;
        let mut shown = response.pointer(pointer).with_context(|| format!("no {pointer} in {response}"))?.clone();
        case.volatile.iter().for_each(|name| shown[name] = Value::Null);
        Ok(shown)
    }

    async fn check(&self, case: &Case, route: &str) -> anyhow::Result<()> {
        let mut expected = self.update(case, route, &case.stored).await?;
        for (path, value) in leaves(&case.stored) {
            let shown = path.iter().fold(&expected, |shown, name| &shown[name]);
            let is_stored = contains(shown, &serde_json::from_str(&self.fill(&value.to_string()))?);
            ensure!(is_stored || case.hidden.iter().any(|name| name == path[0]), "{path:?} is {shown}, not {value}");
            let mut alone = Value::Null;
            set(&mut alone, &path, value);
            let after = self.update(case, route, &alone).await?;
            ensure!(after == expected, "{alone} changed other fields:\n{expected}\n{after}");
        }
        let before = expected.clone();
        leaves(&case.change).into_iter().for_each(|(path, value)| set(&mut expected, &path, value));
        let after = self.update(case, route, &case.change).await?;
        ensure!(after == expected && after != before, "after {}:\n{expected}\n{after}", case.change);
        if let Some(fields) = &case.concurrent {
            let mut bodies = Vec::new();
            for (path, value) in leaves(fields) {
                let mut alone = Value::Null;
                set(&mut alone, &path, value);
                bodies.push(alone);
            }
            try_join_all(bodies.iter().map(|body| self.update(case, route, body))).await?;
            let after = self.read(case).await?;
            ensure!(contains(&after, fields), "a concurrent update of {fields} was lost: {after}");
        }
        Ok(())
    }

    /// A new webhook gets no notes, and a first retention period also expires personal data.
    async fn check_defaults(&self) -> anyhow::Result<()> {
        self.call("PUT /v1/webhooks/crm", Some(&json!({ "url": "{url}", "on": false }))).await?;
        let kinds = self.call("GET /v1/webhooks/crm", None).await?["kinds"].to_string();
        ensure!(kinds.contains("message") && !kinds.contains("note"), "{kinds}");
        let first = json!({ "retention_days": 30, "expire_form_answers": false });
        let shown = self.call("PUT /v1/settings", Some(&first)).await?;
        let implied = json!({ "expire_conversation_attributes": true, "expire_inactive_customers": true, "expire_empty_sessions": true });
        ensure!(contains(&shown, &first) && contains(&shown, &implied), "{shown}");
        let shown = self.call("PUT /v1/settings", Some(&json!({ "retention_days": null }))).await?;
        ensure!(shown["retention_days"] == 0, "null must remove the period: {shown}");
        ensure!(shown["expire_empty_sessions"] == false, "nothing may expire once the period is removed: {shown}");
        Ok(())
    }

    /// Concurrent updates of different fields must all take effect.
    async fn check_concurrent_updates(&self) -> anyhow::Result<()> {
        let languages = ["es", "fr", "it", "nl"];
        let bodies = languages.map(|language| json!({ "greeting": { language: "Hey" } }));
        try_join_all(bodies.iter().map(|body| self.call("PUT /v1/appearance", Some(body)))).await?;
        let shown = self.call("GET /v1/appearance", None).await?;
        ensure!(languages.iter().all(|language| shown["greeting"][language] == "Hey"), "{shown}");
        Ok(())
    }
}

/// The values in nested objects, with their paths. A list is one value.
fn leaves(value: &Value) -> Vec<(Vec<&str>, &Value)> {
    let Value::Object(fields) = value else { return vec![(Vec::new(), value)] };
    let mut all = Vec::new();
    for (name, field) in fields {
        all.extend(leaves(field).into_iter().map(|(path, leaf)| ([vec![name.as_str()], path].concat(), leaf)));
    }
    all
}

fn set(object: &mut Value, path: &[&str], value: &Value) {
    *path.iter().fold(object, |object, name| &mut object[name]) = value.clone();
}

/// Like equality, except that the node may add defaults to the items of a list.
fn contains(shown: &Value, sent: &Value) -> bool {
    match (shown, sent) {
        (Value::Array(shown), Value::Array(sent)) => {
            shown.len() == sent.len() && shown.iter().zip(sent).all(|(shown, sent)| contains(shown, sent))
        }
        (_, Value::Object(sent)) => sent.iter().all(|(name, value)| contains(&shown[name], value)),
        _ => shown == sent,
    }
}

/// The fields of a schema, each with its schema and whether it is required.
fn fields_of<'a>(document: &'a Value, schema: &'a Value) -> BTreeMap<&'a str, (&'a Value, bool)> {
    if let Some(target) = schema["$ref"].as_str().and_then(|path| document.pointer(&path[1..])) {
        return fields_of(document, target);
    }
    let is_required = |name: &str| schema["required"].as_array().is_some_and(|names| names.contains(&name.into()));
    let own = schema["properties"].as_object().into_iter().flatten();
    let parts = schema["allOf"].as_array().into_iter().flatten().chain(schema.get("items"));
    let own = own.map(|(name, field)| (name.as_str(), (field, is_required(name))));
    own.chain(parts.flat_map(|part| fields_of(document, part))).collect()
}

/// Returns what the cases lack for the update routes of a document, and adds those routes to `seen`.
fn gaps(document: &Value, cases: &Cases, seen: &mut BTreeSet<String>) -> Vec<String> {
    let mut gaps = Vec::new();
    for (path, operations) in document["paths"].as_object().into_iter().flatten() {
        for (method, operation) in operations.as_object().into_iter().flatten() {
            let route = format!("{} {path}", method.to_uppercase());
            let summary = operation["summary"].as_str().unwrap_or_default().to_lowercase();
            let says_so = summary.split(' ').any(|word| matches!(word, "update" | "change" | "edit"));
            let body = &operation["requestBody"]["content"]["application/json"]["schema"];
            if body.is_null() || !(matches!(method.as_str(), "put" | "patch") || says_so) {
                continue;
            }
            seen.insert(route.clone());
            let mut fields = fields_of(document, body);
            let is_list = |(field, _): &(&Value, bool)| field["type"] == "array";
            let own: Vec<&Case> = cases.updates.iter().filter(|case| case.routes.contains(&route)).collect();
            if let Some(first) = own.first() {
                if let Some((items, _)) = first.list.as_deref().and_then(|list| fields.get(list).copied()) {
                    fields = fields_of(document, items);
                }
                fields.retain(|name, _| !own.iter().any(|case| case.has(name)));
                gaps.extend(fields.keys().map(|name| format!("{route}: add `{name}` to its case")));
            } else if operation["x-replaces-list"] == true {
                let is_one_list = fields.len() == 1 && fields.values().all(is_list);
                gaps.extend((!is_one_list).then(|| format!("{route} must take nothing but its list")));
            } else {
                // A request cannot omit anything if the body is one required value.
                let is_one_value = fields.len() == 1 && fields.values().all(|field| field.1 && !is_list(field));
                let is_known = is_one_value || cases.indivisible.contains_key(&route);
                gaps.extend((!is_known).then(|| format!("{route}: add a case, or declare `replaces_list`")));
            }
        }
    }
    gaps
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn every_update_route_keeps_what_it_omits() -> anyhow::Result<()> {
    let cases: Cases = serde_json::from_str(include_str!("updates.json"))?;
    let provider = Provider::new(Mock::start(Kind::Api).await?, "shop")?;
    let url = provider.mock.url.clone();
    let cluster = Cluster::start_with(1, &["--webhook-allow", "127.0.0.0/8", "--channel-proxy", &url]).await?;
    let addr = cluster.node(1).client.clone();
    admin_call(&cluster, "POST", "/admin/v1/sites", &json!({ "name": "shop" })).await?;
    let (agent, owner) = add_account(&cluster, "shop", "olga", "owner").await?;
    // The owner stays signed in when a case requires a second factor.
    add_totp(&cluster, &owner).await?;
    plugins::upload(&addr, &owner, "crm", &plugins::module("i64.const 0", &[])?).await?;
    let visitor = http::create_visitor(&addr, "shop").await?;
    let mut socket = harness::socket::Socket::hello(&addr, &visitor.token, None).await?;
    let hello = json!({ "id": 2, "send": { "session": visitor.session, "cid": "c", "text": "Hello" } });
    socket.ask(&hello, DEFAULT_TIMEOUT, &mut Vec::new()).await?;
    let backups = tempfile::tempdir()?;
    let values = vec![
        ("{site}", "shop".to_owned()),
        ("{name}", "crm".to_owned()),
        ("{label}", "crm".to_owned()),
        ("{team}", "t2".to_owned()),
        ("{whose}", "visitor".to_owned()),
        ("{agent}", agent.to_string()),
        ("{session}", visitor.session.to_string()),
        ("{smtp}", url.replace("http://", "")),
        ("{url}", url),
        ("{directory}", backups.path().display().to_string()),
    ];
    let site = Site { cluster, owner, values };
    for (route, body) in &cases.setup {
        site.call(route, Some(body)).await?;
    }

    let (mut failures, mut seen) = (Vec::new(), BTreeSet::new());
    for (addr, path) in [(&addr, "/v1/openapi.json"), (&site.cluster.node(1).admin, "/openapi.json")] {
        let document = json_of(&call(addr, &site.cluster.admin_token()?, "GET", path, None).await?)?;
        failures.extend(gaps(&document, &cases, &mut seen));
    }
    let listed = cases.updates.iter().flat_map(|case| &case.routes).chain(cases.indivisible.keys());
    failures.extend(listed.filter(|route| !seen.contains(*route)).map(|route| format!("{route} is no update route")));
    site.check_concurrent_updates().await?;
    site.check_defaults().await?;
    for case in &cases.updates {
        for route in &case.routes {
            failures.extend(site.check(case, route).await.err().map(|error| format!("{route}: {error:#}")));
        }
    }
    ensure!(failures.is_empty(), "{}", failures.join("\n\n"));
    Ok(())
}
