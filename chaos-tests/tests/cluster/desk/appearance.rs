//! Tests how a site's widget and its agents appear to visitors.

use crate::support::*;
use harness::http::{Connection, header};
use harness::socket::Socket;
use proto::client::{Act, EventKind};

async fn raw_request(
    addr: &str,
    method: &str,
    path: &str,
    headers: &[(&str, &str)],
    body: &[u8],
) -> anyhow::Result<Answer> {
    let all: Vec<(&str, &str)> = headers.iter().copied().chain([("Connection", "close")]).collect();
    Connection::open(addr).await?.request(method, path, &all, body).await
}

#[tokio::test]
async fn appearance_is_served_only_to_listed_origins() -> anyhow::Result<()> {
    let cluster = Cluster::start(1).await?;
    let addr = cluster.node(1).client.clone();
    let (_, owner) = add_account(&cluster, SITE, "olga", "owner").await?;
    let widget = format!("/v1/sites/{SITE}/widget");
    let first = raw_request(&addr, "GET", &widget, &[("Origin", "https://anywhere.example")], b"").await?;
    ensure!(first.status == 200 && json_of(&first)?["open"] == true, "{}", first.text());
    ensure!(header(&first.head, "access-control-allow-origin") == Some("https://anywhere.example"), "{}", first.head);
    ensure!(header(&first.head, "cache-control").is_some_and(|cache| cache.contains("max-age=60")));
    let etag = header(&first.head, "etag").context("no ETag")?.to_owned();
    let not_modified = raw_request(&addr, "GET", &widget, &[("If-None-Match", &etag)], b"").await?;
    ensure!(
        not_modified.status == 304 && not_modified.body.is_empty(),
        "{} {}",
        not_modified.status,
        not_modified.text()
    );

    let appearance = json!({ "name": "Pinemoss", "color": "#0f6b4f", "corner": "right", "greeting": { "en": "Hello" },
        "fields": [{ "name": "email", "required": true }], "origins": ["https://shop.example"] });
    call_ok(&cluster, &owner, "PUT", "/v1/teams/t1", Some(json!({ "name": "Orders" }))).await?;
    call_ok(&cluster, &owner, "PUT", "/v1/appearance", Some(appearance)).await?;
    let shown = call(&addr, &owner, "GET", "/v1/appearance", None).await?;
    ensure!(json_of(&shown)?["origins"] == json!(["https://shop.example"]), "{}", shown.text());
    for (path, body) in [("/v1/appearance", r#"{"name":"Moss"}"#), ("/v1/mail", r#"{"sender":"Moss"}"#)] {
        let current = call(&addr, &owner, "GET", path, None).await?;
        let etag = header(&current.head, "etag").context("no ETag")?;
        let bearer = format!("Bearer {owner}");
        let headers = [("Authorization", &*bearer), ("Content-Type", "application/json"), ("If-Match", etag)];
        for status in [200, 412] {
            let response = raw_request(&addr, "PUT", path, &headers, body.as_bytes()).await?;
            ensure!(response.status == status, "{path}: {}", response.text());
        }
    }
    let invalid_color = call(&addr, &owner, "PUT", "/v1/appearance", Some(&json!({ "color": "green" }))).await?;
    ensure!(invalid_color.status == 422 && invalid_color.text().contains("color: "), "{}", invalid_color.text());

    let cleared = json!({ "color": null, "corner": null, "greeting": {}, "fields": [] });
    call_ok(&cluster, &owner, "PUT", "/v1/appearance", Some(cleared)).await?;
    let config = json_of(&raw_request(&addr, "GET", &widget, &[], b"").await?)?;
    ensure!(config["appearance"] == json!({ "name": "Moss" }) && config["teams"][0]["name"] == "Orders", "{config}");
    let visitors = format!("/v1/sites/{SITE}/visitors");
    for (path, method) in [(widget.as_str(), "GET"), (visitors.as_str(), "POST")] {
        for (origin, allowed) in [("https://shop.example", true), ("https://elsewhere.example", false)] {
            let preflight = [("Origin", origin), ("Access-Control-Request-Method", method)];
            for response in [
                raw_request(&addr, "OPTIONS", path, &preflight, b"").await?,
                raw_request(&addr, method, path, &preflight[..1], b"").await?,
            ] {
                let allow_origin = header(&response.head, "access-control-allow-origin");
                ensure!(
                    response.status < 300 && allow_origin == allowed.then_some(origin),
                    "{path} {origin}: {}",
                    response.head
                );
            }
        }
    }
    Ok(())
}

#[tokio::test]
async fn pages_of_one_node_may_call_the_other_nodes() -> anyhow::Result<()> {
    let cluster = Cluster::start(3).await?;
    let (_, owner) = add_account(&cluster, SITE, "olga", "owner").await?;
    call_ok(&cluster, &owner, "PUT", "/v1/appearance", Some(json!({ "origins": ["https://shop.example"] }))).await?;
    let addr = cluster.node(1).client.clone();
    let peer_origin = format!("http://{}", cluster.node(2).client);
    let admin_origin = format!("http://{}", cluster.node(2).admin);
    let visitors = format!("/v1/sites/{SITE}/visitors");
    let paths =
        [("PUT", "/v1/appearance"), ("GET", "/v1/conversations"), ("POST", "/v1/agents/login"), ("POST", &visitors)];
    for (method, path) in paths {
        for (origin, is_allowed) in
            [(&peer_origin, true), (&admin_origin, false), (&"http://elsewhere.example".to_owned(), false)]
        {
            let preflight = [("Origin", origin.as_str()), ("Access-Control-Request-Method", method)];
            let response = raw_request(&addr, "OPTIONS", path, &preflight, b"").await?;
            let allow_origin = header(&response.head, "access-control-allow-origin");
            ensure!(allow_origin == is_allowed.then_some(origin.as_str()), "{path} {origin}: {}", response.head);
            let methods = header(&response.head, "access-control-allow-methods").context("no methods")?;
            ensure!(methods.contains(method), "{path}: {methods}");
        }
    }
    let bearer = format!("Bearer {owner}");
    let response =
        raw_request(&addr, "GET", "/v1/appearance", &[("Origin", &peer_origin), ("Authorization", &bearer)], b"")
            .await?;
    ensure!(
        response.status == 200 && header(&response.head, "access-control-allow-origin").is_some(),
        "{}",
        response.head
    );
    Ok(())
}

#[tokio::test]
async fn app_origins_may_embed_call_and_connect_if_listed() -> anyhow::Result<()> {
    let cluster = Cluster::start(1).await?;
    let addr = &cluster.node(1).client;
    let (_, owner) = add_account(&cluster, SITE, "olga", "owner").await?;
    let panel = format!("/widget/?site={SITE}");
    let page = raw_request(addr, "GET", &panel, &[], b"").await?;
    ensure!(page.head.contains("frame-ancestors * capacitor: ionic:"), "{}", page.head);
    call_ok(&cluster, &owner, "PUT", "/v1/appearance", Some(json!({ "origins": ["capacitor://localhost"] }))).await?;
    let page = raw_request(addr, "GET", &panel, &[], b"").await?;
    ensure!(page.head.contains("frame-ancestors 'self' capacitor://localhost"), "{}", page.head);

    let token = http::create_visitor(addr, SITE).await?.token;
    let hello = json!({ "id": 1, "hello": { "token": token, "device": "d" } });
    for (origin, is_allowed) in [("capacitor://localhost", true), ("ionic://localhost", false)] {
        let site = raw_request(addr, "GET", &format!("/v1/sites/{SITE}/widget"), &[("Origin", origin)], b"").await?;
        ensure!(header(&site.head, "access-control-allow-origin") == is_allowed.then_some(origin), "{}", site.head);
        let mut socket = Socket::open_with(addr, &[("origin", origin)]).await?;
        let response = socket.ask(&hello, DEFAULT_TIMEOUT, &mut Vec::new()).await?.to_string();
        ensure!(response.contains(if is_allowed { "welcome" } else { "forbidden" }), "{origin}: {response}");
    }
    Ok(())
}

#[tokio::test]
async fn every_node_serves_a_wechat_file_as_plain_text() -> anyhow::Result<()> {
    let cluster = Cluster::start(3).await?;
    let addr = &cluster.node(1).client;
    let (_, owner) = add_account(&cluster, SITE, "olga", "owner").await?;
    let content = "a1B2c3D4e5F6g7H8";
    let path = format!("/MP_verify_{content}.txt");
    let files = json!({ "files": [{ "name": &path[1..], "content": content }] });
    call_ok(&cluster, &owner, "PUT", "/v1/wechat-files", Some(files)).await?;
    for node in cluster.nodes() {
        let file = wait::until("the node serves the file", DEFAULT_TIMEOUT, async || {
            raw_request(&node.client, "GET", &path, &[], b"").await.ok().filter(|response| response.status == 200)
        })
        .await?;
        ensure!(file.text() == content, "{}", file.text());
        ensure!(header(&file.head, "content-type") == Some("text/plain; charset=utf-8"), "{}", file.head);
    }
    let robots = json!({ "files": [{ "name": "robots.txt", "content": content }] });
    let refused = call(addr, &owner, "PUT", "/v1/wechat-files", Some(&robots)).await?;
    ensure!(refused.status == 422 && refused.text().contains("name: "), "{}", refused.text());
    ensure!(call(addr, &owner, "PUT", "/v1/wechat-files", Some(&json!({ "files": [] }))).await?.status == 200);
    ensure!(raw_request(addr, "GET", &path, &[], b"").await?.status == 404);
    Ok(())
}

/// The smallest PNG: one pixel.
const PIXEL: &[u8] = &[
    0x89, b'P', b'N', b'G', 0x0d, 0x0a, 0x1a, 0x0a, 0, 0, 0, 13, b'I', b'H', b'D', b'R', 0, 0, 0, 1, 0, 0, 0, 1, 8, 2,
    0, 0, 0, 0x90, 0x77, 0x53, 0xde, 0, 0, 0, 12, b'I', b'D', b'A', b'T', 0x08, 0xd7, 0x63, 0xf8, 0xcf, 0xc0, 0, 0, 3,
    1, 1, 0, 0x18, 0xdd, 0x8d, 0xb0, 0, 0, 0, 0, b'I', b'E', b'N', b'D', 0xae, 0x42, 0x60, 0x82,
];

#[tokio::test]
async fn visitors_see_the_display_name_and_picture_of_agents() -> anyhow::Result<()> {
    let cluster = Cluster::start(3).await?;
    let addr = cluster.node(1).client.clone();
    let (ann, token) = add_account(&cluster, SITE, "ann.login", "agent").await?;
    let updated = call(&addr, &token, "PUT", "/v1/me/profile", Some(&json!({ "name": "Fern" }))).await?;
    ensure!(updated.status == 200 && json_of(&updated)?["name"] == "Fern", "{}", updated.text());
    let bearer = format!("Bearer {token}");
    let headers = [("Authorization", bearer.as_str()), ("Content-Type", "image/png")];
    let uploaded = raw_request(&addr, "PUT", "/v1/me/picture", &headers, PIXEL).await?;
    let picture = json_of(&uploaded)?["picture"].as_str().context(uploaded.text())?.to_owned();
    for node in cluster.nodes() {
        let shown = raw_request(&node.client, "GET", &picture, &[], b"").await?;
        ensure!(shown.status == 200 && header(&shown.head, "content-type") == Some("image/jpeg"), "{}", shown.head);
    }
    let refused = raw_request(&addr, "PUT", "/v1/me/picture", &headers, b"no picture").await?;
    ensure!(refused.status == 422, "{}", refused.text());

    let (_, _seat) = Person::agent(&cluster, "ann.login", PASSWORD, 1).await?;
    let (new, visitor) = Person::visitor(&cluster, 2).await?;
    visitor.client.send(new.session, "hello").await?;
    let find_name = |received: &harness::person::Received| {
        received.events.iter().find_map(|event| match &event.kind {
            EventKind::Assigned { name, .. } => Some(name.as_ref().map(ToString::to_string)),
            _ => None,
        })
    };
    ensure!(visitor.wait("an agent is assigned", find_name).await?.as_deref() == Some("Fern"));
    let (_, owner) = add_account(&cluster, SITE, "olga", "owner").await?;
    let invitation = json!({ "name": "ivy", "role": "agent" });
    let invited = json_of(&call(&addr, &owner, "POST", "/v1/agents", Some(&invitation)).await?)?["agent"].take();
    let profile = format!("/v1/agents/{}/profile", invited.as_str().context("no agent")?);
    ensure!(call(&addr, &owner, "PUT", &profile, Some(&json!({ "name": "Ivy" }))).await?.status == 200);
    let widget = raw_request(&addr, "GET", &format!("/v1/sites/{SITE}/widget"), &[], b"").await?;
    let agents = json_of(&widget)?["agents"].clone();
    ensure!(!widget.text().contains("Ivy"), "an agent who was only invited is shown: {agents}");
    ensure!(agents[0] == json!({ "agent": ann.to_string(), "name": "Fern", "picture": picture, "online": true }));
    ensure!(!widget.text().contains("ann.login"), "{}", widget.text());
    let colleagues = json_of(&call(&addr, &token, "GET", "/v1/agents", None).await?)?["agents"].clone();
    let invitees = colleagues.as_array().into_iter().flatten().filter(|colleague| colleague["invited"] == true);
    ensure!(invitees.map(|colleague| &colleague["agent"]).eq([&invited]), "{colleagues}");
    let ann_entry =
        colleagues.as_array().and_then(|all| all.iter().find(|colleague| colleague["agent"] == ann.to_string()));
    let ann_entry = ann_entry.with_context(|| colleagues.to_string())?;
    ensure!(ann_entry["name"] == "ann.login" && ann_entry["display_name"] == "Fern" && ann_entry["picture"] == picture);
    Ok(())
}

#[tokio::test]
async fn api_key_can_offer_choices_and_the_visitor_picks_one() -> anyhow::Result<()> {
    let cluster = Cluster::start(1).await?;
    let addr = cluster.node(1).client.clone();
    let (_, owner) = add_account(&cluster, SITE, "olga", "owner").await?;
    let bot = create_key(&addr, &owner, "bot", &["conversations:write", "conversations:read"]).await?;
    let (new, visitor) = Person::visitor(&cluster, 0).await?;
    visitor.client.send(new.session, "hello").await?;
    let path = format!("/v1/conversations/{}/events", new.session);
    let question = json!({ "text": "Which size?", "choices": ["S", "M"] });
    let posted = call_ok(&cluster, &bot, "POST", &path, Some(question.clone())).await?;
    let seq = posted["seq"].as_u64().context("no seq")?;
    let find_choices = |received: &harness::person::Received| {
        received.events.iter().find_map(|event| match &event.kind {
            EventKind::Act { act: Act::Ask { choices, .. }, .. } => Some(choices.clone()),
            _ => None,
        })
    };
    ensure!(visitor.wait("the question arrives", find_choices).await? == ["S", "M"]);
    let history = json_of(&call(&addr, &bot, "GET", &path, None).await?)?;
    let event = &history["events"].as_array().context("no events")?[seq as usize - 1];
    ensure!(event["kind"] == "message" && event["choices"] == json!(["S", "M"]), "{event}");
    let choice = proto::client::Content::Text { text: "M".into(), reply_to: Some(seq), attachments: Vec::new() };
    visitor.client.enqueue_content(new.session, choice).await?.acked().await?;
    ensure!(
        call(&addr, &owner, "POST", &path, Some(&question)).await?.status == 422,
        "only API keys may offer choices"
    );
    let too_many_choices = json!({ "text": "Which?", "choices": ["1", "2", "3", "4", "5", "6", "7"] });
    ensure!(call(&addr, &bot, "POST", &path, Some(&too_many_choices)).await?.status == 422);
    Ok(())
}

#[tokio::test]
async fn pages_use_relative_redirects_and_forbid_foreign_scripts() -> anyhow::Result<()> {
    let cluster = Cluster::start(1).await?;
    let addr = cluster.node(1).client.clone();
    for (path, location) in [("/", "demo/"), ("/demo?nodes=a", "demo/?nodes=a")] {
        let moved = raw_request(&addr, "GET", path, &[], b"").await?;
        ensure!(moved.status == 302 && header(&moved.head, "location") == Some(location), "{path}: {}", moved.head);
    }
    let page = raw_request(&addr, "GET", "/demo/", &[], b"").await?;
    let policy = header(&page.head, "content-security-policy").context("no policy")?;
    ensure!(page.status == 200 && policy.contains("script-src 'self';"), "{}", page.head);
    ensure!(policy.ends_with("frame-ancestors 'self'"), "{policy}");
    for path in ["/widget/", "/console/"] {
        let page = raw_request(&addr, "GET", path, &[], b"").await?;
        ensure!(page.head.contains("script-src 'self' 'wasm-unsafe-eval';"), "{}", page.head);
    }
    Ok(())
}
