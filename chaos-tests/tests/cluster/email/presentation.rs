//! Tests the names, language, time zone and pictures of transcripts and emails.

use super::*;
use crate::desk::attachments::{get, png, uploaded};

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn transcripts_use_display_names_pictures_and_the_language() -> anyhow::Result<()> {
    let mail = MailSite::with_nodes(1).await?;
    let addr = &mail.cluster.node(1).client;
    mail.call_ok("PUT", "/v1/appearance", Some(json!({ "name": "Pinemoss" }))).await?;
    mail.call_ok("PUT", "/v1/agents/ann/profile", Some(json!({ "name": "Fern" }))).await?;
    let widget = mail.call_ok("GET", &format!("/v1/sites/{SITE}/widget"), None).await?;
    ensure!(widget["email_replies"] == true && widget["email_transcripts"] == true, "{widget}");
    let (session, token, visitor) = mail.verified_visitor().await?;
    mail.report_facts(&visitor, session, &[("language", "de-CH"), ("timezone", "Europe/Zurich")]).await?;
    mail.ann.client.send(session, "**Dienstag**").await?;
    let path = format!("/v1/conversations/{session}");
    let ann_token = http::login(addr, SITE, "ann", PASSWORD).await?.token;
    let image = uploaded(addr, &ann_token, &format!("{path}/attachments?name=a.png"), "", &png(640, 480)).await?;
    let message = json!({ "text": "", "attachments": [image["id"]] });
    call_ok(&mail.cluster, &ann_token, "POST", &format!("{path}/events"), Some(message)).await?;

    let page = get(addr, &token, "/v1/visitors/transcript").await?.text();
    for part in ["Chatverlauf: Pinemoss", ">Fern<", ">Zoë<", "<strong>Dienstag", "src=\"data:image/png;base64,iVBOR"] {
        ensure!(page.contains(part) && !page.contains(" UTC<") && !page.contains(">ann<"), "{part}: {page:.3000}");
    }
    let page = get(addr, &mail.owner, &format!("{path}/transcript?language=zh-TW&zone=Asia/Taipei")).await?.text();
    ensure!(page.contains("對話記錄： Pinemoss") && page.contains(">Fern<") && !page.contains(" UTC<"), "{page:.3000}");

    let (_, stranger_token, _stranger) = mail.unverified_visitor("someone@example.org").await?;
    for (token, expected) in [(&token, true), (&stranger_token, false)] {
        ensure!(json_of(&get(addr, token, "/v1/visitors/transcript/status").await?)?["can_email"] == expected);
    }
    call_ok(&mail.cluster, &token, "POST", "/v1/visitors/transcript/mail", Some(json!({}))).await?;
    let email = &mail.wait_for_emails("zoe@example.org", 1).await?[0];
    ensure!(email.subject == "Chatverlauf: The shop" && email.text.contains("Fern, "), "{email:?}");
    let raw = mail
        .server
        .accepted()
        .into_iter()
        .find(|delivery| delivery.to == ["zoe@example.org"])
        .context("no email")?
        .text;
    let html = MessageParser::default().parse(&raw).and_then(|email| Some(email.body_html(0)?.into_owned()));
    let html = html.context("no HTML")?;
    let preview = html.split("<img src=\"https://chat.shop.example").nth(1).and_then(|rest| rest.split('"').next());
    let preview = get(addr, "", &preview.context("no preview")?.replace("&amp;", "&")).await?;
    ensure!(preview.body.starts_with(b"\x89PNG"), "{}", preview.head);
    Ok(())
}
