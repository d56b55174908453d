//! Tests that one site's refused emails do not pause those of another site.

use super::*;

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn refused_emails_pause_only_their_own_site() -> anyhow::Result<()> {
    let mail = MailSite::with_nodes(1).await?;
    let (session, _, _visitor) = mail.visitor("bea@example.com").await?;
    admin_call(&mail.cluster, "POST", "/admin/v1/sites", &json!({ "name": "other" })).await?;
    let (_, other) = add_account(&mail.cluster, "other", "otto", "owner").await?;
    mail.server.decide(|email, _| match email.to == ["bea@example.com"] {
        true => Verdict::Accept,
        false => Verdict::Reply("554 5.7.1 this looks like spam"),
    });
    // A pause of all sites would grow beyond the wait for an email.
    for number in 0..6 {
        let body = json!({ "to": format!("{number}@example.com") });
        let tested = call_ok(&mail.cluster, &other, "POST", "/v1/mail/test", Some(body)).await?;
        ensure!(tested["why"].to_string().contains("spam"), "{tested}");
    }
    mail.call_ok("POST", &format!("/v1/conversations/{session}/transcript/mail"), Some(json!({}))).await?;
    mail.wait_for_emails("bea@example.com", 1).await.map(drop)
}
