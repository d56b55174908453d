//! Tests an article with a heading, a table and an uploaded image, in the help center and in chat.

use super::*;
use crate::desk::attachments::png;
use harness::http::{Answer, Connection, get, header};

const QUESTION: &str = "How do I open the menu?";

async fn upload(shop: &Shop, file: &[u8]) -> anyhow::Result<Answer> {
    let bearer = format!("Bearer {}", shop.owner.token);
    let mut connection = Connection::open(&shop.cluster.node(1).client).await?;
    connection.request("POST", "/v1/article-images", &[("Authorization", bearer.as_str())], file).await
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn article_image_is_public_only_with_its_article() -> anyhow::Result<()> {
    let shop = Shop::start(1).await?;
    let read = async |path: &str| get(&shop.cluster.node(1).client, path, &[]).await;
    ensure!(upload(&shop, b"<svg xmlns='http://www.w3.org/2000/svg'/>").await?.status == 422);
    let uploaded = json_of(&upload(&shop, &png(640, 160)).await?)?;
    let id = uploaded["url"].as_str().and_then(|url| url.strip_prefix("image:")).context("no image")?;
    let own = shop.request(&shop.owner.token, "GET", &format!("/v1/article-images/{id}"), Value::Null).await?;
    ensure!(own.status == 200, "{}", own.text());

    let answer = format!("## Steps\n![The menu](image:{id})\n\n| Key | Effect |\n|---|---|\n| M | Opens |");
    let text = "**Steps**\nThe menu\n\n- Key: M; Effect: Opens";
    let preview = shop.post("/v1/article-preview", json!({ "answer": answer })).await?;
    ensure!(preview["text"] == text && preview["html"].to_string().contains("<h2>Steps</h2>"), "{preview}");
    shop.put("/v1/knowledge/Menu", json!({ "questions": [QUESTION], "answer": answer })).await?;
    shop.put("/v1/appearance", json!({ "help_center": true })).await?;
    let path = format!("/v1/sites/shop/article-images/{id}");
    ensure!(read(&path).await?.status == 404, "the entry is not public");

    shop.post("/v1/knowledge", json!({ "names": ["Menu"], "public": true })).await?;
    let image = read(&path).await?;
    ensure!(image.body == own.body && header(&image.head, "content-type") == Some("image/png"), "{}", image.status);
    let page = read("/help/shop/articles/Menu").await?.text();
    ensure!(page.contains(&format!("<img src=\"../../..{path}\"")) && page.contains("<td>Opens</td>"), "{page}");
    let found = &json_of(&read("/v1/sites/shop/articles?q=menu").await?)?["articles"][0];
    ensure!(found["answer"] == answer && found["html"].to_string().contains(&path), "{found}");

    shop.put("/v1/mail", json!({ "base_url": "https://chat.shop.example" })).await?;
    shop.set_bot("helper", json!({})).await?;
    let linked = format!("{text}\n\n[Menu](https://chat.shop.example/help/shop/articles/Menu)");
    let visitor = shop.visitor().await?;
    shop.ask(&visitor, QUESTION).await?.expect_answer("knowledge", &linked)?;
    let suggested = shop.post(&visitor.path("/suggestions"), json!({})).await?;
    ensure!(suggested["suggestions"][0]["answer"] == linked, "{suggested}");

    shop.post("/v1/knowledge", json!({ "names": ["Menu"], "public": false })).await?;
    ensure!(read(&path).await?.status == 404, "the entry is private again");
    Ok(())
}
