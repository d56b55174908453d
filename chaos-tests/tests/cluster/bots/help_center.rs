//! Tests the help center's routes, and the bulk updates that publish its entries.

use super::*;
use crate::support::create_key;
use harness::http::{Answer, get, header};

/// Each text of a private entry ends with this word.
const SECRET: &str = "zebrafish";

async fn read(shop: &Shop, path: &str) -> anyhow::Result<Answer> {
    get(&shop.cluster.node(1).client, path, &[]).await
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn public_routes_reveal_no_text_of_a_private_entry() -> anyhow::Result<()> {
    let shop = Shop::start(1).await?;
    for (name, on, public) in [("Private", true, false), ("Disabled", false, true)] {
        let text = format!("Returns {SECRET}");
        let entry = json!({ "questions": [text], "answer": text, "category": text, "on": on, "public": public });
        shop.put(&format!("/v1/knowledge/{name}%20{SECRET}"), entry).await?;
    }
    let change = json!({ "names": ["hours", "Returns", "Absent"], "public": true, "category": "Shop" });
    let result = shop.post("/v1/knowledge", change).await?;
    ensure!(result == json!({ "changed": ["hours", "Returns"], "missing": ["Absent"] }), "{result}");
    let list = shop.get("/v1/knowledge?category=Shop&public=true").await?;
    ensure!(list["total"] == 2 && has_item(&list["categories"], "Shop"), "{list}");
    // An update keeps the category and the visibility.
    let entry = json!({ "questions": [RETURNS_QUESTION], "answer": RETURNS_ANSWER, "actions": [{ "note": SECRET }] });
    shop.put("/v1/knowledge/Returns", entry).await?;
    let pages = [
        "/help/shop",
        "/help/shop/?q=returns",
        "/help/shop?category=Shop",
        "/help/shop/articles/Returns",
        "/help/shop/sitemap.xml",
        "/v1/sites/shop/articles",
        "/v1/sites/shop/articles?q=returns",
    ];
    for path in pages {
        ensure!(read(&shop, path).await?.status == 404, "{path} is off by default");
    }
    shop.put("/v1/appearance", json!({ "help_center": true })).await?;
    shop.put("/v1/appearance", json!({ "suggestions": true })).await?;

    let others = [("/v1/sites/shop/suggestions", RETURNS_QUESTION), ("/v1/sites/shop/widget", "help_center")];
    for (path, shown) in pages.map(|path| (path, "Returns")).into_iter().chain(others) {
        let response = read(&shop, path).await?;
        let text = response.text();
        ensure!(response.status == 200 && text.contains(shown), "{path}: {text}");
        ensure!(!text.contains(SECRET) && !text.contains(HANDBOOK), "{path}: {text}");
    }
    ensure!(json_of(&read(&shop, &format!("/v1/sites/shop/articles?q={SECRET}")).await?)? == json!({ "articles": [] }));
    for path in ["/articles/Private%20", "/articles/Disabled%20", "?category=Returns%20"] {
        let response = read(&shop, &format!("/help/shop{path}{SECRET}")).await?;
        ensure!(response.status == 404 && !response.text().contains(SECRET), "{path}: {}", response.text());
    }

    let page = read(&shop, "/help/shop/articles/Returns").await?;
    ensure!(page.text().contains(r#"src="../../../widget.js""#), "{}", page.text());
    ensure!(header(&page.head, "content-security-policy").is_some_and(|policy| policy.contains("'sha256-")));
    let found = json_of(&read(&shop, "/v1/sites/shop/articles?q=returns").await?)?;
    ensure!(found == json!({ "articles": [{ "title": "Returns", "answer": RETURNS_ANSWER }] }), "{found}");
    ensure!(read(&shop, &format!("/v1/sites/shop/articles?q={}", "x".repeat(257))).await?.status == 400);

    let menu =
        json!({ "questions": ["Menu"], "answer": "Choose", "buttons": [{ "text": "Send back", "entry": "Returns" }] });
    shop.put("/v1/knowledge/Menu", menu).await?;
    shop.put("/v1/knowledge/Returns?rename_to=Refunds", json!({})).await?;
    let moved = read(&shop, "/help/shop/articles/Returns").await?;
    ensure!(moved.status == 301 && moved.head.contains("help/shop/articles/Refunds"), "{}", moved.head);
    ensure!(shop.get("/v1/knowledge/Menu").await?["buttons"][0]["entry"] == "Refunds");
    ensure!(
        shop.request(&shop.owner.token, "PUT", "/v1/knowledge/Refunds?rename_to=hours", json!({})).await?.status == 422
    );

    shop.post("/v1/knowledge", json!({ "names": ["Refunds"], "public": false })).await?;
    shop.post("/v1/knowledge", json!({ "names": ["Hours"], "delete": true })).await?;
    ensure!(read(&shop, "/help/shop/articles/Returns").await?.status == 404);
    ensure!(json_of(&read(&shop, "/v1/sites/shop/articles").await?)? == json!({ "articles": [] }));
    shop.put("/v1/appearance", json!({ "help_center": false })).await?;
    ensure!(read(&shop, "/help/shop").await?.status == 404);
    Ok(())
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn entry_for_agents_reaches_no_visitor_or_llm() -> anyhow::Result<()> {
    const QUESTION: &str = "What discount can agents give?";
    let (shop, llm) = Shop::with_llm().await?;
    let file = format!("Title,Question,Answer\nDiscount,{QUESTION},Use the code {SECRET}\n");
    // A later import that names no visibility must keep it.
    for query in ["&visibility=agents", "", "&mode=replace"] {
        let imported = shop.upload(&format!("/v1/knowledge?file=a.csv{query}"), file.as_bytes()).await?;
        ensure!(json_of(&imported)?["preview"][0]["agents_only"] == true, "{query}: {}", imported.text());
    }
    shop.put("/v1/appearance", json!({ "suggestions": true })).await?;
    shop.set_bot("helper", json!({ "menu": ["Discount"] })).await?;
    llm.answer(&[HANDBOOK], LLM_ANSWER);

    let visitor = shop.visitor().await?;
    let greeting = shop.ask(&visitor, "Hello").await?.message;
    ensure!(!greeting.to_string().contains(QUESTION), "{greeting}");
    shop.ask(&visitor, QUESTION).await?.expect_answer("llm", LLM_ANSWER)?;
    ensure!(!llm.last_request()?.body.to_string().contains(SECRET));
    let typed = read(&shop, "/v1/sites/shop/suggestions").await?.text();
    ensure!(typed.contains(HOURS_QUESTION) && !typed.contains(QUESTION), "{typed}");

    let best = &shop.post(&visitor.path("/suggestions"), json!({})).await?["suggestions"][0];
    ensure!(best["entry"] == "Discount" && best["agents_only"] == true, "{best}");
    let passage = json!({ "answer": "Escalations go to the supervisor.", "agents_only": true });
    shop.put("/v1/knowledge/Staff", passage).await?;
    let found = shop.post(&visitor.path("/suggestions"), json!({ "text": "escalations" })).await?;
    ensure!(found["suggestions"].to_string().contains("supervisor"), "{found}");
    let key = create_key(&shop.cluster.node(1).client, &shop.owner.token, "relay", &["conversations:read"]).await?;
    let relayed = shop.request(&key, "POST", &visitor.path("/suggestions"), json!({})).await?;
    ensure!(relayed.status == 200 && !relayed.text().contains(SECRET), "{}", relayed.text());

    shop.upload("/v1/knowledge?file=a.csv", format!("{file}Margin,What is our margin?,40%\n").as_bytes()).await?;
    ensure!(shop.get("/v1/knowledge/Margin").await?["agents_only"] == true, "a new section is not internal");
    let publish = json!({ "names": ["Discount"], "public": true });
    ensure!(shop.request(&shop.owner.token, "POST", "/v1/knowledge", publish).await?.status == 422);
    Ok(())
}
