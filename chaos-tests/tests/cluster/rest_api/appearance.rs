//! Tests what visitors see of a site before they write, and of the agents who answer them.

use super::*;
use chaos_tests::http::{Connection, header};
use proto::client::{Act, EventKind};

async fn plain(addr: &str, method: &str, path: &str, headers: &[(&str, &str)], body: &[u8]) -> anyhow::Result<Answer> {
    let all: Vec<(&str, &str)> = headers.iter().copied().chain([("Connection", "close")]).collect();
    Connection::open(addr).await?.request(method, path, &all, body).await
}

#[tokio::test]
async fn a_site_shows_its_appearance_to_the_pages_that_it_lists() -> anyhow::Result<()> {
    let cluster = Cluster::start(1).await?;
    let addr = cluster.node(1).client.clone();
    let (_, owner) = person(&cluster, SITE, "olga", "owner").await?;
    let widget = format!("/v1/sites/{SITE}/widget");
    let first = plain(&addr, "GET", &widget, &[("Origin", "https://anywhere.example")], b"").await?;
    ensure!(first.status == 200 && json_of(&first)?["open"] == true, "{}", first.text());
    ensure!(header(&first.head, "access-control-allow-origin") == Some("https://anywhere.example"), "{}", first.head);
    ensure!(header(&first.head, "cache-control").is_some_and(|cache| cache.contains("max-age=60")));
    let tag = header(&first.head, "etag").context("no tag")?.to_owned();
    let same = plain(&addr, "GET", &widget, &[("If-None-Match", &tag)], b"").await?;
    ensure!(same.status == 304 && same.body.is_empty(), "{} {}", same.status, same.text());

    let set = json!({ "name": "Pinemoss", "color": "#0f6b4f", "corner": "right", "greeting": { "en": "Hello" },
        "fields": [{ "name": "email", "required": true }], "origins": ["https://shop.example"] });
    done_by_any(&cluster, &owner, "PUT", "/v1/teams/t1", Some(json!({ "name": "Orders" }))).await?;
    done_by_any(&cluster, &owner, "PUT", "/v1/appearance", Some(set)).await?;
    let shown = ask(&addr, &owner, "GET", "/v1/appearance", None).await?;
    ensure!(json_of(&shown)?["origins"] == json!(["https://shop.example"]), "{}", shown.text());
    for (path, body) in [
        ("/v1/appearance", r#"{"name":"Moss","origins":["https://shop.example"]}"#),
        ("/v1/mail", r#"{"sender":"Moss"}"#),
    ] {
        let seen = ask(&addr, &owner, "GET", path, None).await?;
        let tag = header(&seen.head, "etag").context("no tag")?;
        let bearer = format!("Bearer {owner}");
        let headers = [("Authorization", &*bearer), ("Content-Type", "application/json"), ("If-Match", tag)];
        for status in [200, 412] {
            let answer = plain(&addr, "PUT", path, &headers, body.as_bytes()).await?;
            ensure!(answer.status == status, "{path}: {}", answer.text());
        }
    }
    let wrong = ask(&addr, &owner, "PUT", "/v1/appearance", Some(&json!({ "color": "green" }))).await?;
    ensure!(wrong.status == 422 && wrong.text().contains("color: "), "{}", wrong.text());

    let told = json_of(&plain(&addr, "GET", &widget, &[], b"").await?)?;
    ensure!(told["appearance"] == json!({ "name": "Moss" }) && told["teams"][0]["name"] == "Orders", "{told}");
    let visitors = format!("/v1/sites/{SITE}/visitors");
    for (path, method) in [(widget.as_str(), "GET"), (visitors.as_str(), "POST")] {
        for (origin, allowed) in [("https://shop.example", true), ("https://elsewhere.example", false)] {
            let asks = [("Origin", origin), ("Access-Control-Request-Method", method)];
            for answer in
                [plain(&addr, "OPTIONS", path, &asks, b"").await?, plain(&addr, method, path, &asks[..1], b"").await?]
            {
                let told = header(&answer.head, "access-control-allow-origin");
                ensure!(answer.status < 300 && told == allowed.then_some(origin), "{path} {origin}: {}", answer.head);
            }
        }
    }
    Ok(())
}

#[tokio::test]
async fn the_pages_of_a_node_may_ask_the_other_nodes() -> anyhow::Result<()> {
    let cluster = Cluster::start(3).await?;
    let (_, owner) = person(&cluster, SITE, "olga", "owner").await?;
    done_by_any(&cluster, &owner, "PUT", "/v1/appearance", Some(json!({ "origins": ["https://shop.example"] })))
        .await?;
    let addr = cluster.node(1).client.clone();
    let other = format!("http://{}", cluster.node(2).client);
    let operators = format!("http://{}", cluster.node(2).admin);
    let visitors = format!("/v1/sites/{SITE}/visitors");
    let paths =
        [("PUT", "/v1/appearance"), ("GET", "/v1/conversations"), ("POST", "/v1/agents/login"), ("POST", &visitors)];
    for (method, path) in paths {
        for (origin, is_allowed) in
            [(&other, true), (&operators, false), (&"http://elsewhere.example".to_owned(), false)]
        {
            let asks = [("Origin", origin.as_str()), ("Access-Control-Request-Method", method)];
            let answer = plain(&addr, "OPTIONS", path, &asks, b"").await?;
            let told = header(&answer.head, "access-control-allow-origin");
            ensure!(told == is_allowed.then_some(origin.as_str()), "{path} {origin}: {}", answer.head);
            let methods = header(&answer.head, "access-control-allow-methods").context("no methods")?;
            ensure!(methods.contains(method), "{path}: {methods}");
        }
    }
    let bearer = format!("Bearer {owner}");
    let answer = plain(&addr, "GET", "/v1/appearance", &[("Origin", &other), ("Authorization", &bearer)], b"").await?;
    ensure!(answer.status == 200 && header(&answer.head, "access-control-allow-origin").is_some(), "{}", answer.head);
    Ok(())
}

/// The smallest PNG: one pixel.
const PIXEL: &[u8] = &[
    0x89, b'P', b'N', b'G', 0x0d, 0x0a, 0x1a, 0x0a, 0, 0, 0, 13, b'I', b'H', b'D', b'R', 0, 0, 0, 1, 0, 0, 0, 1, 8, 2,
    0, 0, 0, 0x90, 0x77, 0x53, 0xde, 0, 0, 0, 12, b'I', b'D', b'A', b'T', 0x08, 0xd7, 0x63, 0xf8, 0xcf, 0xc0, 0, 0, 3,
    1, 1, 0, 0x18, 0xdd, 0x8d, 0xb0, 0, 0, 0, 0, b'I', b'E', b'N', b'D', 0xae, 0x42, 0x60, 0x82,
];

#[tokio::test]
async fn visitors_know_agents_by_the_name_and_picture_that_they_chose() -> anyhow::Result<()> {
    let cluster = Cluster::start(3).await?;
    let addr = cluster.node(1).client.clone();
    let (ann, token) = person(&cluster, SITE, "ann.login", "agent").await?;
    let set = ask(&addr, &token, "PUT", "/v1/me/profile", Some(&json!({ "name": "Fern" }))).await?;
    ensure!(set.status == 200 && json_of(&set)?["name"] == "Fern", "{}", set.text());
    let bearer = format!("Bearer {token}");
    let headers = [("Authorization", bearer.as_str()), ("Content-Type", "image/png")];
    let painted = plain(&addr, "PUT", "/v1/me/picture", &headers, PIXEL).await?;
    let picture = json_of(&painted)?["picture"].as_str().context(painted.text())?.to_owned();
    for node in cluster.nodes() {
        let shown = plain(&node.client, "GET", &picture, &[], b"").await?;
        ensure!(shown.status == 200 && header(&shown.head, "content-type") == Some("image/jpeg"), "{}", shown.head);
    }
    let refused = plain(&addr, "PUT", "/v1/me/picture", &headers, b"no picture").await?;
    ensure!(refused.status == 422, "{}", refused.text());

    let (_, _seat) = Person::agent(&cluster, "ann.login", PASSWORD, 1).await?;
    let (new, visitor) = Person::visitor(&cluster, 2).await?;
    visitor.client.send(new.session, "hello").await?;
    let named = |told: &chaos_tests::person::Told| {
        told.events.iter().find_map(|event| match &event.kind {
            EventKind::Assigned { name, .. } => Some(name.as_ref().map(ToString::to_string)),
            _ => None,
        })
    };
    ensure!(visitor.wait("an agent comes", named).await?.as_deref() == Some("Fern"));
    let widget = plain(&addr, "GET", &format!("/v1/sites/{SITE}/widget"), &[], b"").await?;
    let agents = json_of(&widget)?["agents"].clone();
    ensure!(agents[0] == json!({ "agent": ann.to_string(), "name": "Fern", "picture": picture, "online": true }));
    ensure!(!widget.text().contains("ann.login"), "{}", widget.text());
    let colleagues = json_of(&ask(&addr, &token, "GET", "/v1/agents", None).await?)?["agents"].clone();
    let of_ann = colleagues.as_array().and_then(|all| all.iter().find(|one| one["agent"] == ann.to_string()));
    let of_ann = of_ann.with_context(|| colleagues.to_string())?;
    ensure!(of_ann["name"] == "ann.login" && of_ann["display_name"] == "Fern" && of_ann["picture"] == picture);
    Ok(())
}

#[tokio::test]
async fn systems_name_answers_and_the_visitor_answers_with_one() -> anyhow::Result<()> {
    let cluster = Cluster::start(1).await?;
    let addr = cluster.node(1).client.clone();
    let (_, owner) = person(&cluster, SITE, "olga", "owner").await?;
    let bot = key(&addr, &owner, "bot", &["conversations:write", "conversations:read"]).await?;
    let (new, visitor) = Person::visitor(&cluster, 0).await?;
    visitor.client.send(new.session, "hello").await?;
    let path = format!("/v1/conversations/{}/events", new.session);
    let ask_which = json!({ "text": "Which size?", "choices": ["S", "M"] });
    let asked = done_by_any(&cluster, &bot, "POST", &path, Some(ask_which.clone())).await?;
    let seq = asked["seq"].as_u64().context("no seq")?;
    let is_asked = |told: &chaos_tests::person::Told| {
        told.events.iter().find_map(|event| match &event.kind {
            EventKind::Act { act: Act::Ask { choices, .. }, .. } => Some(choices.clone()),
            _ => None,
        })
    };
    ensure!(visitor.wait("the question comes", is_asked).await? == ["S", "M"]);
    let history = json_of(&ask(&addr, &bot, "GET", &path, None).await?)?;
    let event = &history["events"].as_array().context("no events")?[seq as usize - 1];
    ensure!(event["kind"] == "message" && event["choices"] == json!(["S", "M"]), "{event}");
    let answer = proto::client::Content::Text { text: "M".into(), reply_to: Some(seq), attachments: Vec::new() };
    visitor.client.enqueue_content(new.session, answer).await?.acked().await?;
    ensure!(
        ask(&addr, &owner, "POST", &path, Some(&ask_which)).await?.status == 422,
        "people write, and do not ask so"
    );
    let many = json!({ "text": "Which?", "choices": ["1", "2", "3", "4", "5", "6", "7"] });
    ensure!(ask(&addr, &bot, "POST", &path, Some(&many)).await?.status == 422);
    Ok(())
}

#[tokio::test]
async fn pages_are_found_below_any_path_and_run_no_foreign_script() -> anyhow::Result<()> {
    let cluster = Cluster::start(1).await?;
    let addr = cluster.node(1).client.clone();
    for (path, location) in [("/", "demo/"), ("/demo?nodes=a", "demo/?nodes=a")] {
        let moved = plain(&addr, "GET", path, &[], b"").await?;
        ensure!(moved.status == 302 && header(&moved.head, "location") == Some(location), "{path}: {}", moved.head);
    }
    let page = plain(&addr, "GET", "/demo/", &[], b"").await?;
    let policy = header(&page.head, "content-security-policy").context("no policy")?;
    ensure!(page.status == 200 && policy.contains("script-src 'self';"), "{}", page.head);
    ensure!(policy.ends_with("frame-ancestors 'self'"), "{policy}");
    let widget = plain(&addr, "GET", "/widget/", &[], b"").await?;
    ensure!(widget.head.contains("script-src 'self' 'wasm-unsafe-eval';"), "{}", widget.head);
    Ok(())
}
