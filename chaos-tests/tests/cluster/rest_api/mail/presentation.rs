//! Tests the names, language, time zone and pictures of transcripts and emails.

use super::super::attachments::{get, png, uploaded};
use super::*;

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn transcripts_have_shown_names_pictures_and_the_visitors_language() -> anyhow::Result<()> {
    let post = Post::with_nodes(1).await?;
    let addr = &post.cluster.node(1).client;
    post.done("PUT", "/v1/appearance", Some(json!({ "name": "Pinemoss" }))).await?;
    post.done("PUT", "/v1/agents/ann/profile", Some(json!({ "name": "Fern" }))).await?;
    let widget = post.done("GET", &format!("/v1/sites/{SITE}/widget"), None).await?;
    ensure!(widget["email_replies"] == true && widget["email_transcripts"] == true, "{widget}");
    let (session, token, visitor) = post.proven_visitor().await?;
    post.knows(&visitor, session, &[("language", "de-CH"), ("timezone", "Europe/Zurich")]).await?;
    post.ann.client.send(session, "**Dienstag**").await?;
    let path = format!("/v1/conversations/{session}");
    let anns = http::login(addr, SITE, "ann", PASSWORD).await?.token;
    let image = uploaded(addr, &anns, &format!("{path}/attachments?name=a.png"), "", &png(640, 480)).await?;
    let message = json!({ "text": "", "attachments": [image["id"]] });
    done_by_any(&post.cluster, &anns, "POST", &format!("{path}/events"), Some(message)).await?;

    let page = get(addr, &token, "/v1/visitors/transcript").await?.text();
    for part in ["Chatverlauf: Pinemoss", ">Fern<", ">Zoë<", "<strong>Dienstag", "src=\"data:image/png;base64,iVBOR"] {
        ensure!(page.contains(part) && !page.contains(" UTC<") && !page.contains(">ann<"), "{part}: {page:.3000}");
    }
    let page = get(addr, &post.owner, &format!("{path}/transcript?language=zh-TW&zone=Asia/Taipei")).await?.text();
    ensure!(page.contains("對話記錄： Pinemoss") && page.contains(">Fern<") && !page.contains(" UTC<"), "{page:.3000}");

    let (_, strangers, _stranger) = post.stranger("someone@example.org").await?;
    for (token, expected) in [(&token, true), (&strangers, false)] {
        ensure!(json_of(&get(addr, token, "/v1/visitors/transcript/status").await?)?["can_email"] == expected);
    }
    done_by_any(&post.cluster, &token, "POST", "/v1/visitors/transcript/mail", Some(json!({}))).await?;
    let email = &post.until_taken("zoe@example.org", 1).await?[0];
    ensure!(email.subject == "Chatverlauf: The shop" && email.text.contains("Fern, "), "{email:?}");
    let raw = post.server.taken().into_iter().find(|came| came.to == ["zoe@example.org"]).context("no email")?.text;
    let html = MessageParser::default().parse(&raw).and_then(|email| Some(email.body_html(0)?.into_owned()));
    let html = html.context("no HTML")?;
    let preview = html.split("<img src=\"https://chat.shop.example").nth(1).and_then(|rest| rest.split('"').next());
    let preview = get(addr, "", &preview.context("no preview")?.replace("&amp;", "&")).await?;
    ensure!(preview.body.starts_with(b"\x89PNG"), "{}", preview.head);
    Ok(())
}
