//! Tests that what people and programs ordinarily send means the same in every form, through the whole API of one node behind a proxy.

use super::*;
use chaos_tests::http::Connection;
use chaos_tests::receiver::Receiver;
use everdesk_client::Config;
use proto::client::Party;
use proto::model::action::Act;
use std::time::Duration;

/// The site of one node, with an owner and the agent ann, who is online.
struct Site {
    cluster: Cluster,
    owner: String,
    ann: Person,
    anns: String,
}

impl Site {
    async fn start() -> anyhow::Result<Site> {
        let cluster = Cluster::start_with(1, &["--trusted-proxy", "127.0.0.1"]).await?;
        let (_, owner) = person(&cluster, SITE, "olga", "owner").await?;
        let (id, anns) = person(&cluster, SITE, "ann", "agent").await?;
        let ann = Person::start(Config::new(vec![cluster.node(1).client.clone()], anns.clone(), Party::Agent(id)));
        Ok(Site { cluster, owner, ann, anns })
    }

    async fn owners(&self, method: &str, path: &str, body: Value) -> anyhow::Result<Value> {
        done_by_any(&self.cluster, &self.owner, method, path, (!body.is_null()).then_some(body)).await
    }

    /// Sends a body as it is, with these headers.
    async fn send(&self, method: &str, path: &str, headers: &[(&str, &str)], body: &[u8]) -> anyhow::Result<Answer> {
        let headers: Vec<(&str, &str)> = headers.iter().copied().chain([("Connection", "close")]).collect();
        Connection::open(&self.cluster.node(1).client).await?.request(method, path, &headers, body).await
    }
}

#[tokio::test]
async fn what_a_change_leaves_out_stays() -> anyhow::Result<()> {
    let site = Site::start().await?;
    let hours = json!({ "zone": "Asia/Shanghai", "week": [{ "day": "mon", "from": "09:00", "to": "18:00" }] });
    let team = json!({ "name": "Sales", "accept_s": 30, "helps": true });
    site.owners("PUT", "/v1/teams/t1", team).await?;
    let routes = json!([{ "when": [{ "fact": "page", "is": ["https://Shop.example"] }], "team": "sales" }]);
    site.owners("PUT", "/v1/rules", json!({ "routes": routes, "hours": hours, "sticky_s": 60 })).await?;
    // Two administrators at once.
    tokio::try_join!(
        site.owners("PUT", "/v1/rules", json!({ "sticky_s": 120 })),
        site.owners("PUT", "/v1/rules", json!({ "requeue_s": 77 })),
    )?;
    let rules = site.owners("GET", "/v1/rules", Value::Null).await?;
    ensure!(rules["sticky_s"] == 120 && rules["requeue_s"] == 77, "{rules}");
    ensure!(rules["routes"][0]["team"] == "t1" && rules["hours"]["zone"] == "Asia/Shanghai", "{rules}");
    ensure!(rules["routes"][0]["when"][0]["is"][0] == "https://shop.example/", "as browsers say it: {rules}");

    site.owners("PUT", "/v1/seats/ann", json!({ "capacity": 5, "teams": ["SALES"], "skills": ["en"] })).await?;
    let seat = site.owners("PUT", "/v1/seats/ann", json!({ "capacity": 8 })).await?;
    ensure!(seat == json!({ "capacity": 8, "channels": [], "teams": ["t1"], "skills": ["en"] }), "{seat}");
    let team = site.owners("PUT", "/v1/teams/Sales", json!({ "accept_s": 20 })).await?;
    ensure!(team["name"] == "Sales" && team["accept_s"] == 20 && team["helps"] == true, "{team}");
    let nameless = json!({ "accept_s": 1 });
    let new = ask(&site.cluster.node(1).client, &site.owner, "PUT", "/v1/teams/t9", Some(&nameless)).await?;
    ensure!(new.text().contains("name is required"), "{}", new.text());
    Ok(())
}

#[tokio::test]
async fn a_dry_run_of_the_rules_names_who_would_get_a_visitor() -> anyhow::Result<()> {
    let site = Site::start().await?;
    site.owners("PUT", "/v1/teams/t1", json!({ "name": "Sales" })).await?;
    site.owners("PUT", "/v1/seats/ann", json!({ "teams": ["Sales"] })).await?;
    let routes = json!([{ "when": [{ "fact": "page", "is": ["https://shop.example/"] }], "team": "Sales" },
        { "when": [{ "fact": "team", "is": ["Sales"] }], "skills": ["zh"] }]);
    site.owners("PUT", "/v1/rules", json!({ "routes": routes })).await?;
    let dry_run =
        async |body: Value| done_by_any(&site.cluster, &site.anns, "POST", "/v1/rules/dry-run", Some(body)).await;
    let ann = site.owners("GET", "/v1/me", Value::Null).await?;
    let found = dry_run(json!({ "facts": { "page": "HTTPS://Shop.example" } })).await?;
    let team = &found["teams"][0];
    ensure!(found["route"] == 0 && team["team"] == "t1" && team["agent"].is_string(), "{found}");
    ensure!(team["agent"] != ann["agent"], "not the owner, who asked: {found}");
    // The name of a fact is no team's, although it is called so.
    let found = dry_run(json!({ "facts": { "team": "Sales" } })).await?;
    let nobody = json!({ "team": null, "agent": null, "is_possible": false });
    ensure!(found["route"] == 1 && found["teams"] == json!([nobody]), "{found}");
    let found = dry_run(json!({ "team": "sales" })).await?;
    ensure!(found["route"].is_null() && found["teams"][0]["team"] == "t1", "{found}");
    let many: serde_json::Map<String, Value> = (0..33).map(|at| (format!("fact{at}"), json!("x"))).collect();
    let many = json!({ "facts": many });
    let refused = ask(&site.cluster.node(1).client, &site.anns, "POST", "/v1/rules/dry-run", Some(&many)).await?;
    ensure!(refused.text().contains("at most 32 entries"), "{}", refused.text());
    Ok(())
}

#[tokio::test]
async fn names_are_known_in_any_letter_case() -> anyhow::Result<()> {
    let site = Site::start().await?;
    site.owners("PUT", "/v1/teams/t1", json!({ "name": "Sales" })).await?;
    for (path, same, body, list) in [
        ("/v1/canned/hello", "/v1/canned/Hello", json!({ "text": "Good day" }), "canned"),
        ("/v1/macros/Thanks", "/v1/macros/THANKS", json!({ "actions": [{ "label": "done" }] }), "macros"),
        ("/v1/views/Late", "/v1/views/late", json!({ "filters": { "state": "waiting" } }), "views"),
        ("/v1/attributes/visitor/plan", "/v1/attributes/visitor/Plan", json!({ "type": "text" }), "attributes"),
        ("/v1/labels/vip", "/v1/labels/VIP", json!({ "color": "#b42318" }), "labels"),
    ] {
        let first = site.owners("PUT", path, body.clone()).await.context(path)?;
        let second = site.owners("PUT", same, body).await?;
        ensure!(first == second, "{path}: {second} beside {first}");
        let all = site.owners("GET", &format!("/v1/{list}"), Value::Null).await?;
        ensure!(all[list].as_array().is_some_and(|all| all.len() == 1), "{path}: {all}");
    }
    let (new, visitor) = Person::visitor(&site.cluster, 0).await?;
    visitor.client.send(new.session, "Where is my parcel?").await?;
    site.ann.wait("it is ann's", |told| told.holder(new.session)).await?;
    let conversation = format!("/v1/conversations/{}", new.session);
    let filled = done_by_any(&site.cluster, &site.anns, "GET", &format!("{conversation}/canned/HELLO"), None).await?;
    ensure!(filled["text"] == "Good day", "{filled}");
    done_by_any(&site.cluster, &site.anns, "POST", &format!("{conversation}/macros/thanks"), None).await?;
    let label = json!({ "label": { "label": "VIP", "on": true } });
    done_by_any(&site.cluster, &site.anns, "POST", &format!("{conversation}/events"), Some(label)).await?;
    let shown = site.owners("GET", &conversation, Value::Null).await?;
    ensure!(shown["labels"] == json!(["done", "vip"]), "{shown}");
    // Over a socket, too: `done` is on the conversation, and `vip` is known to the site alone.
    let label = |label: &str, on| site.ann.client.act(new.session, Act::Label { label: label.to_owned(), on });
    label("VIP", false).await?;
    label("Done", true).await?;
    let site_is_asked = async || {
        label("Vip", true).await.ok()?;
        let shown = site.owners("GET", &conversation, Value::Null).await.ok()?;
        let is_known = shown["labels"] == json!(["done", "vip"]);
        if !is_known {
            label("Vip", false).await.ok()?;
        }
        is_known.then_some(())
    };
    wait::until("the node knows the site's labels", Duration::from_secs(20), site_is_asked).await?;

    // A team without agents gives its conversations to everybody.
    site.owners("PUT", "/v1/seats/ann", json!({ "teams": ["sales"] })).await?;
    site.owners("POST", &format!("{conversation}/transfer"), json!({ "team": "sales" })).await?;
    for (filter, count) in [("team=SALES", 1), ("team=t1", 1), ("channel=web", 1), ("channel=email", 0)] {
        let page = site.owners("GET", &format!("/v1/inbox?{filter}"), Value::Null).await?;
        ensure!(page["lines"].as_array().map(Vec::len) == Some(count), "{filter}: {page}");
    }
    let shop = json!({ "name": SITE.to_uppercase() });
    let (admin, token) = (&site.cluster.node(1).admin, site.cluster.admin_token()?);
    let second = ask(admin, &token, "POST", "/admin/v1/sites", Some(&shop)).await?;
    ensure!(second.status == 409, "a site has its name alone: {}", second.text());
    Ok(())
}

#[tokio::test]
async fn texts_files_and_tables_are_taken_and_given_as_people_need_them() -> anyhow::Result<()> {
    let site = Site::start().await?;
    let bearer = format!("Bearer {}", site.owner);
    let json_type = ("Content-Type", "application/json");
    // Windows editors write a byte order mark before a text.
    let login = format!("\u{feff}{}", json!({ "site": SITE, "name": "ANN", "password": PASSWORD }));
    let answer = site.send("POST", "/v1/agents/login", &[json_type], login.as_bytes()).await?;
    ensure!(answer.status == 200, "{}", answer.text());
    let made = site.send("POST", &format!("/v1/sites/{SITE}/visitors"), &[json_type], "\u{feff}{}".as_bytes()).await?;
    ensure!(made.status < 300, "{}", made.text());
    let visitor = json_of(&made)?["token"].as_str().context("no token")?.to_owned();

    // As `curl --form file=@退款.txt` sends it.
    let form = "--cut\r\nContent-Disposition: form-data; name=\"file\"; filename=\"退款.txt\"\r\n\
                Content-Type: text/plain\r\n\r\nmoney back\r\n--cut--\r\n";
    let (of_form, visitor) = (("Content-Type", "multipart/form-data; boundary=cut"), format!("Bearer {visitor}"));
    let sent = site.send("POST", "/v1/attachments", &[of_form, ("Authorization", &visitor)], form.as_bytes()).await?;
    let file = json_of(&sent)?;
    ensure!(file["name"] == "退款.txt" && file["bytes"] == 10, "{file}");

    // The administrator's address, although a proxy asks.
    let teams = [("Authorization", bearer.as_str()), json_type, ("X-Forwarded-For", "192.0.2.77")];
    ensure!(site.send("PUT", "/v1/teams/t1", &teams, br#"{"name":"Sales"}"#).await?.status == 200);
    let log = site.owners("GET", "/v1/audit?limit=200", Value::Null).await?;
    let entries = log["entries"].as_array().context("no entries")?;
    let entry = entries.iter().find(|entry| entry["target"] == "/v1/teams/t1").context("it is not logged")?;
    ensure!(entry["address"] == "192.0.2.77", "{entry}");

    let report = "/v1/reports/summary?group_by=day&zone=Asia/Kolkata&format=csv";
    let browser = ("User-Agent", "Mozilla/5.0 (X11; Linux x86_64) Gecko/20100101 Firefox/128.0");
    for (program, mark) in [(browser, true), (("User-Agent", "curl/8.0"), false)] {
        let table = site.send("GET", report, &[("Authorization", &bearer), program], b"").await?;
        ensure!(table.status == 200 && table.body.starts_with("\u{feff}".as_bytes()) == mark, "{}", table.text());
    }
    let days = site.owners("GET", "/v1/reports/summary?group_by=day&zone=Asia/Kolkata", Value::Null).await?;
    let half_past_six = (18 * 60 + 30) * 60_000;
    // The first day begins a week ago, at this time of the day.
    ensure!(days["rows"][1]["from"].as_u64().is_some_and(|from| from % 86_400_000 == half_past_six), "{days}");
    Ok(())
}

#[tokio::test]
async fn bots_entries_and_connectors_ignore_case_and_keep_omitted_fields() -> anyhow::Result<()> {
    let site = Site::start().await?;
    let llm = Receiver::start("127.0.0.1").await?;
    let url = format!("http://localhost:{}/v1", llm.address.port());
    site.owners("PUT", "/v1/connectors/Main", json!({ "url": url, "model": "small", "key": "sk-secret" })).await?;
    let connector = site.owners("PUT", "/v1/connectors/main", json!({ "daily_tokens": 5_000 })).await?;
    ensure!(connector["name"] == "Main" && connector["url"] == url && connector["has_key"] == true, "{connector}");

    site.owners("PUT", "/v1/teams/t1", json!({ "name": "Sales" })).await?;
    site.owners("PUT", "/v1/bots/Shop", json!({ "team": "sales", "llm": "Main", "idle_s": 120 })).await?;
    let bot = site.owners("PUT", "/v1/bots/SHOP", json!({ "priority": 3 })).await?;
    ensure!(bot["name"] == "Shop" && bot["team"] == "t1" && bot["idle_s"] == 120 && bot["priority"] == 3, "{bot}");
    site.owners("PUT", "/v1/bots/shop", json!({ "steps": { "entities": false } })).await?;
    let steps = &site.owners("PUT", "/v1/bots/shop", json!({ "steps": { "sentiment": false } })).await?["steps"];
    ensure!(steps["entities"] == false && steps["knowledge"] == true, "{steps}");
    // A response can be sent back, read-only fields included.
    site.owners("PUT", "/v1/bots/shop", bot).await?;
    site.owners("PUT", "/v1/connectors/main", connector).await?;

    site.owners("PUT", "/v1/knowledge/Gift%20wrap", json!({ "answer": "No" })).await?;
    site.owners("PUT", "/v1/knowledge/gift%20WRAP", json!({ "answer": "Yes" })).await?;
    let entry = site.owners("GET", "/v1/knowledge/GIFT%20wrap", Value::Null).await?;
    ensure!(entry["name"] == "Gift wrap" && entry["answer"] == "Yes", "{entry}");

    let connectors = site.owners("GET", "/v1/connectors", Value::Null).await?;
    ensure!(!connectors.to_string().contains("sk-secret"), "{connectors}");
    let log = site.owners("GET", "/v1/audit?limit=200", Value::Null).await?;
    let entries = log["entries"].as_array().context("no entries")?;
    let first = entries.iter().find(|entry| entry["target"] == "/v1/connectors/Main").context("it is not logged")?;
    ensure!(first["body_sha256"] == "", "a body with a key is not hashed: {first}");
    // The operator has allowed no private network.
    let test = site.owners("POST", "/v1/connectors/main/test", Value::Null).await?;
    ensure!(test["ok"] == false && llm.connections() == 0, "{test}");
    Ok(())
}
