//! Tests that common variations of valid input mean the same throughout the API, on one node behind a proxy.

use crate::support::*;
use everdesk_client::Config;
use harness::http::Connection;
use harness::receiver::Receiver;
use proto::client::Party;
use proto::model::action::Act;
use std::time::Duration;

/// The site of one node, with an owner and the agent ann, who is online.
struct Site {
    cluster: Cluster,
    owner: String,
    ann: Person,
    ann_token: String,
}

impl Site {
    async fn start() -> anyhow::Result<Site> {
        let cluster = Cluster::start_with(1, &["--trusted-proxy", "127.0.0.1"]).await?;
        let (_, owner) = add_account(&cluster, SITE, "olga", "owner").await?;
        let (id, ann_token) = add_account(&cluster, SITE, "ann", "agent").await?;
        let ann = Person::start(Config::new(vec![cluster.node(1).client.clone()], ann_token.clone(), Party::Agent(id)));
        Ok(Site { cluster, owner, ann, ann_token })
    }

    async fn as_owner(&self, method: &str, path: &str, body: Value) -> anyhow::Result<Value> {
        call_ok(&self.cluster, &self.owner, method, path, (!body.is_null()).then_some(body)).await
    }

    /// Sends a body as it is, with these headers.
    async fn send(&self, method: &str, path: &str, headers: &[(&str, &str)], body: &[u8]) -> anyhow::Result<Answer> {
        let headers: Vec<(&str, &str)> = headers.iter().copied().chain([("Connection", "close")]).collect();
        Connection::open(&self.cluster.node(1).client).await?.request(method, path, &headers, body).await
    }
}

#[tokio::test]
async fn put_keeps_omitted_fields() -> anyhow::Result<()> {
    let site = Site::start().await?;
    let hours = json!({ "zone": "Asia/Shanghai", "week": [{ "day": "mon", "from": "09:00", "to": "18:00" }] });
    let team = json!({ "name": "Sales", "accept_s": 30, "helps": true });
    site.as_owner("PUT", "/v1/teams/t1", team).await?;
    let routes = json!([{ "when": [{ "fact": "page", "is": ["https://Shop.example"] }], "team": "sales" }]);
    site.as_owner("PUT", "/v1/rules", json!({ "routes": routes, "hours": hours, "sticky_s": 60 })).await?;
    // Two administrators make changes at the same time.
    tokio::try_join!(
        site.as_owner("PUT", "/v1/rules", json!({ "sticky_s": 120 })),
        site.as_owner("PUT", "/v1/rules", json!({ "requeue_s": 77 })),
    )?;
    let rules = site.as_owner("GET", "/v1/rules", Value::Null).await?;
    ensure!(rules["sticky_s"] == 120 && rules["requeue_s"] == 77, "{rules}");
    ensure!(rules["routes"][0]["team"] == "t1" && rules["hours"]["zone"] == "Asia/Shanghai", "{rules}");
    ensure!(
        rules["routes"][0]["when"][0]["is"][0] == "https://shop.example/",
        "the URL must be normalized as in browsers: {rules}"
    );

    site.as_owner("PUT", "/v1/seats/ann", json!({ "capacity": 5, "teams": ["SALES"], "skills": ["en"] })).await?;
    let seat = site.as_owner("PUT", "/v1/seats/ann", json!({ "capacity": 8 })).await?;
    ensure!(seat == json!({ "capacity": 8, "channels": [], "teams": ["t1"], "skills": ["en"] }), "{seat}");
    let namesake = json!({ "name": " sales" });
    let second = call(&site.cluster.node(1).client, &site.owner, "PUT", "/v1/teams/t8", Some(&namesake)).await?;
    ensure!(second.status == 422, "{}", second.text());
    let team = site.as_owner("PUT", "/v1/teams/Sales", json!({ "accept_s": 20 })).await?;
    ensure!(team["name"] == "Sales" && team["accept_s"] == 20 && team["helps"] == true, "{team}");
    let nameless = json!({ "accept_s": 1 });
    let new = call(&site.cluster.node(1).client, &site.owner, "PUT", "/v1/teams/t9", Some(&nameless)).await?;
    ensure!(new.text().contains("name is required"), "{}", new.text());
    Ok(())
}

#[tokio::test]
async fn dry_run_names_the_agent_who_would_get_a_visitor() -> anyhow::Result<()> {
    let site = Site::start().await?;
    site.as_owner("PUT", "/v1/teams/t1", json!({ "name": "Sales" })).await?;
    site.as_owner("PUT", "/v1/seats/ann", json!({ "teams": ["Sales"] })).await?;
    let routes = json!([{ "when": [{ "fact": "page", "is": ["https://shop.example/"] }], "team": "Sales" },
        { "when": [{ "fact": "team", "is": ["Sales"] }], "skills": ["zh"] }]);
    site.as_owner("PUT", "/v1/rules", json!({ "routes": routes })).await?;
    let dry_run =
        async |body: Value| call_ok(&site.cluster, &site.ann_token, "POST", "/v1/rules/dry-run", Some(body)).await;
    let ann = site.as_owner("GET", "/v1/me", Value::Null).await?;
    let found = dry_run(json!({ "facts": { "page": "HTTPS://Shop.example" } })).await?;
    let team = &found["teams"][0];
    ensure!(found["route"] == 0 && team["team"] == "t1" && team["agent"].is_string(), "{found}");
    ensure!(team["agent"] != ann["agent"], "the dry run must not pick the owner: {found}");
    // A fact named `team` does not select a team.
    let found = dry_run(json!({ "facts": { "team": "Sales" } })).await?;
    let no_match = json!({ "team": null, "agent": null, "is_possible": false });
    ensure!(found["route"] == 1 && found["teams"] == json!([no_match]), "{found}");
    let found = dry_run(json!({ "team": "sales" })).await?;
    ensure!(found["route"].is_null() && found["teams"][0]["team"] == "t1", "{found}");
    let many: serde_json::Map<String, Value> = (0..33).map(|at| (format!("fact{at}"), json!("x"))).collect();
    let many = json!({ "facts": many });
    let refused = call(&site.cluster.node(1).client, &site.ann_token, "POST", "/v1/rules/dry-run", Some(&many)).await?;
    ensure!(refused.text().contains("at most 32 entries"), "{}", refused.text());
    Ok(())
}

#[tokio::test]
async fn names_are_case_insensitive() -> anyhow::Result<()> {
    let site = Site::start().await?;
    site.as_owner("PUT", "/v1/teams/t1", json!({ "name": "Sales" })).await?;
    for (path, same, body, list) in [
        ("/v1/canned/hello", "/v1/canned/Hello", json!({ "text": "Good day" }), "canned"),
        ("/v1/macros/Thanks", "/v1/macros/THANKS", json!({ "actions": [{ "label": "done" }] }), "macros"),
        ("/v1/views/Late", "/v1/views/late", json!({ "filters": { "state": "waiting" } }), "views"),
        ("/v1/attributes/visitor/plan", "/v1/attributes/visitor/Plan", json!({ "type": "text" }), "attributes"),
        ("/v1/labels/vip", "/v1/labels/VIP", json!({ "color": "#b42318" }), "labels"),
    ] {
        let first = site.as_owner("PUT", path, body.clone()).await.context(path)?;
        let second = site.as_owner("PUT", same, body).await?;
        ensure!(first == second, "{path}: {second} differs from {first}");
        let all = site.as_owner("GET", &format!("/v1/{list}"), Value::Null).await?;
        ensure!(all[list].as_array().is_some_and(|all| all.len() == 1), "{path}: {all}");
    }
    let (new, visitor) = Person::visitor(&site.cluster, 0).await?;
    visitor.client.send(new.session, "Where is my parcel?").await?;
    site.ann.wait("ann is assigned", |received| received.assignee(new.session)).await?;
    let conversation = format!("/v1/conversations/{}", new.session);
    let filled = call_ok(&site.cluster, &site.ann_token, "GET", &format!("{conversation}/canned/HELLO"), None).await?;
    ensure!(filled["text"] == "Good day", "{filled}");
    call_ok(&site.cluster, &site.ann_token, "POST", &format!("{conversation}/macros/thanks"), None).await?;
    let label = json!({ "label": { "label": "VIP", "on": true } });
    call_ok(&site.cluster, &site.ann_token, "POST", &format!("{conversation}/events"), Some(label)).await?;
    let shown = site.as_owner("GET", &conversation, Value::Null).await?;
    ensure!(shown["labels"] == json!(["done", "vip"]), "{shown}");
    // Sockets ignore case too. `done` matches a label of the conversation, and `vip` one that the site defines.
    let label = |label: &str, on| site.ann.client.act(new.session, Act::Label { label: label.to_owned(), on });
    label("VIP", false).await?;
    label("Done", true).await?;
    let uses_site_label = async || {
        label("Vip", true).await.ok()?;
        let shown = site.as_owner("GET", &conversation, Value::Null).await.ok()?;
        let is_known = shown["labels"] == json!(["done", "vip"]);
        if !is_known {
            label("Vip", false).await.ok()?;
        }
        is_known.then_some(())
    };
    wait::until("the node knows the site's labels", Duration::from_secs(20), uses_site_label).await?;

    // A team without agents would pass its conversations to all agents.
    site.as_owner("PUT", "/v1/seats/ann", json!({ "teams": ["sales"] })).await?;
    site.as_owner("POST", &format!("{conversation}/transfer"), json!({ "team": "sales" })).await?;
    for (filter, count) in [("team=SALES", 1), ("team=t1", 1), ("channel=web", 1), ("channel=email", 0)] {
        let page = site.as_owner("GET", &format!("/v1/inbox?{filter}"), Value::Null).await?;
        ensure!(page["lines"].as_array().map(Vec::len) == Some(count), "{filter}: {page}");
    }
    let shop = json!({ "name": SITE.to_uppercase() });
    let (admin, token) = (&site.cluster.node(1).admin, site.cluster.admin_token()?);
    let second = call(admin, &token, "POST", "/admin/v1/sites", Some(&shop)).await?;
    ensure!(second.status == 409, "site names must be unique, ignoring case: {}", second.text());
    Ok(())
}

#[tokio::test]
async fn byte_order_marks_forms_proxies_and_time_zones_are_handled() -> anyhow::Result<()> {
    let site = Site::start().await?;
    let bearer = format!("Bearer {}", site.owner);
    let json_type = ("Content-Type", "application/json");
    // Windows editors write a byte order mark before a text.
    let login = format!("\u{feff}{}", json!({ "site": SITE, "name": "ANN", "password": PASSWORD }));
    let response = site.send("POST", "/v1/agents/login", &[json_type], login.as_bytes()).await?;
    ensure!(response.status == 200, "{}", response.text());
    let created =
        site.send("POST", &format!("/v1/sites/{SITE}/visitors"), &[json_type], "\u{feff}{}".as_bytes()).await?;
    ensure!(created.status < 300, "{}", created.text());
    let visitor = json_of(&created)?["token"].as_str().context("no token")?.to_owned();

    // This is how `curl --form file=@退款.txt` sends a file.
    let form = "--cut\r\nContent-Disposition: form-data; name=\"file\"; filename=\"退款.txt\"\r\n\
                Content-Type: text/plain\r\n\r\nmoney back\r\n--cut--\r\n";
    let (form_type, visitor) = (("Content-Type", "multipart/form-data; boundary=cut"), format!("Bearer {visitor}"));
    let sent = site.send("POST", "/v1/attachments", &[form_type, ("Authorization", &visitor)], form.as_bytes()).await?;
    let file = json_of(&sent)?;
    ensure!(file["name"] == "退款.txt" && file["bytes"] == 10, "{file}");

    // The audit log has the administrator's address, although the request comes from a proxy.
    let teams = [("Authorization", bearer.as_str()), json_type, ("X-Forwarded-For", "192.0.2.77")];
    ensure!(site.send("PUT", "/v1/teams/t1", &teams, br#"{"name":"Sales"}"#).await?.status == 200);
    let log = site.as_owner("GET", "/v1/audit?limit=200", Value::Null).await?;
    let entries = log["entries"].as_array().context("no entries")?;
    let entry = entries.iter().find(|entry| entry["target"] == "/v1/teams/t1").context("no audit entry")?;
    ensure!(entry["address"] == "192.0.2.77", "{entry}");

    let report = "/v1/reports/summary?group_by=day&zone=Asia/Kolkata&format=csv";
    let browser = ("User-Agent", "Mozilla/5.0 (X11; Linux x86_64) Gecko/20100101 Firefox/128.0");
    for (program, mark) in [(browser, true), (("User-Agent", "curl/8.0"), false)] {
        let table = site.send("GET", report, &[("Authorization", &bearer), program], b"").await?;
        ensure!(table.status == 200 && table.body.starts_with("\u{feff}".as_bytes()) == mark, "{}", table.text());
    }
    let days = site.as_owner("GET", "/v1/reports/summary?group_by=day&zone=Asia/Kolkata", Value::Null).await?;
    let local_midnight_ms = (18 * 60 + 30) * 60_000;
    // The first row starts a week ago at the current time. Later rows start at local midnight.
    ensure!(days["rows"][1]["from"].as_u64().is_some_and(|from| from % 86_400_000 == local_midnight_ms), "{days}");
    Ok(())
}

#[tokio::test]
async fn bots_entries_and_connectors_ignore_case_and_keep_omitted_fields() -> anyhow::Result<()> {
    let site = Site::start().await?;
    let llm = Receiver::start("127.0.0.1").await?;
    let url = format!("http://localhost:{}/v1", llm.address.port());
    site.as_owner("PUT", "/v1/connectors/Main", json!({ "url": url, "model": "small", "key": "sk-secret" })).await?;
    let connector = site.as_owner("PUT", "/v1/connectors/main", json!({ "daily_tokens": 5_000 })).await?;
    ensure!(connector["name"] == "Main" && connector["url"] == url && connector["has_key"] == true, "{connector}");

    site.as_owner("PUT", "/v1/teams/t1", json!({ "name": "Sales" })).await?;
    site.as_owner("PUT", "/v1/bots/Shop", json!({ "team": "sales", "llm": "Main", "idle_s": 120 })).await?;
    let bot = site.as_owner("PUT", "/v1/bots/SHOP", json!({ "priority": 3 })).await?;
    ensure!(bot["name"] == "Shop" && bot["team"] == "t1" && bot["idle_s"] == 120 && bot["priority"] == 3, "{bot}");
    site.as_owner("PUT", "/v1/bots/shop", json!({ "steps": { "entities": false } })).await?;
    let steps = &site.as_owner("PUT", "/v1/bots/shop", json!({ "steps": { "sentiment": false } })).await?["steps"];
    ensure!(steps["entities"] == false && steps["knowledge"] == true, "{steps}");
    // A response can be sent back, read-only fields included.
    site.as_owner("PUT", "/v1/bots/shop", bot).await?;
    site.as_owner("PUT", "/v1/connectors/main", connector).await?;

    site.as_owner("PUT", "/v1/knowledge/Gift%20wrap", json!({ "answer": "No" })).await?;
    site.as_owner("PUT", "/v1/knowledge/gift%20WRAP", json!({ "answer": "Yes" })).await?;
    let entry = site.as_owner("GET", "/v1/knowledge/GIFT%20wrap", Value::Null).await?;
    ensure!(entry["name"] == "Gift wrap" && entry["answer"] == "Yes", "{entry}");

    let connectors = site.as_owner("GET", "/v1/connectors", Value::Null).await?;
    ensure!(!connectors.to_string().contains("sk-secret"), "{connectors}");
    let log = site.as_owner("GET", "/v1/audit?limit=200", Value::Null).await?;
    let entries = log["entries"].as_array().context("no entries")?;
    let first = entries.iter().find(|entry| entry["target"] == "/v1/connectors/Main").context("no audit entry")?;
    ensure!(first["body_sha256"] == "", "a body with a key is not hashed: {first}");
    // The operator has allowed no private network.
    let test = site.as_owner("POST", "/v1/connectors/main/test", Value::Null).await?;
    ensure!(test["ok"] == false && llm.connections() == 0, "{test}");
    Ok(())
}

#[tokio::test]
async fn deleting_a_setting_logs_its_previous_values() -> anyhow::Result<()> {
    let site = Site::start().await?;
    let rule = json!({ "trigger": "visitor_message", "actions": [{ "note": "Ask ann@shop.example" }] });
    let llm = json!({ "url": "https://llm.example/s3cret", "model": "small", "key": "sk-s3cret" });
    let hook = json!({ "url": "https://crm.example/s3cret", "give_up_s": 60, "on": false });
    for (path, body, expected) in [
        ("/v1/automations/idle", rule, r#""actions.1.note":["Ask ***",null]"#),
        ("/v1/bots/shop", json!({ "idle_s": 120 }), r#""idle_s":[120,null]"#),
        ("/v1/connectors/main", llm, r#""model":["small",null]"#),
        ("/v1/knowledge/wrap", json!({ "answer": "s3cret" }), r#""answer":[]"#),
        ("/v1/teams/t1", json!({ "name": "Sales", "accept_s": 30 }), r#""accept_s":[30,null]"#),
        ("/v1/webhooks/crm", hook, r#""give_up_s":[60,null]"#),
    ] {
        site.as_owner("PUT", path, body).await?;
        site.as_owner("DELETE", path, Value::Null).await?;
        let find_target = async || {
            let log = site.as_owner("GET", "/v1/audit?limit=200", Value::Null).await.ok()?;
            let deletions = log["entries"].as_array()?.iter().filter(|entry| entry["method"] == "DELETE");
            let mut targets = deletions.filter_map(|entry| entry["target"].as_str());
            targets.find(|target| target.starts_with(&format!("{path} "))).map(str::to_owned)
        };
        let target = harness::wait::until("the values are logged", Duration::from_secs(30), find_target).await?;
        ensure!(target.contains(expected) && !target.contains("s3cret"), "{target}");
    }
    Ok(())
}
