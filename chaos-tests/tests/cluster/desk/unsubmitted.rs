//! Tests that agents do not get what a visitor never submitted, even from a client that sends it.

use crate::support::*;
use harness::person::Received;
use proto::client::{About, PageSeen, Visit};
use proto::model::desk::Channel;

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn drafts_are_opt_in_and_urls_lose_their_secrets() -> anyhow::Result<()> {
    let cluster = Cluster::start(1).await?;
    let (_, owner) = add_account(&cluster, SITE, "olga", "owner").await?;
    let (_, ann) = Person::agent(&cluster, "olga", PASSWORD, 0).await?;
    let (created, visitor) = Person::visitor(&cluster, 0).await?;
    let (session, url) = (created.session, "https://shop.example/reset?token=SECRET&step=2#SECRET");
    let facts = [("page".into(), url.into())].into();
    visitor.client.about(About { session, team: None, facts, channel: Channel::WEB, form: false }).await?;
    let trail = vec![PageSeen { url: url.into(), title: "Reset".into(), at: 1 }];
    visitor.client.visit(Visit { session, trail, referrer: Some(url.into()), visits: None }).await?;
    visitor.client.send(session, "hello").await?;
    ann.wait("the chat is assigned", |received| received.assignee(session)).await?;
    for path in [format!("/v1/conversations/{session}"), "/v1/visitors/online".to_owned()] {
        let shown = call_ok(&cluster, &owner, "GET", &path, None).await?.to_string();
        ensure!(shown.contains("https://shop.example/reset?step=2") && !shown.contains("SECRET"), "{shown}");
    }

    visitor.client.draft(session, "never sent").await?;
    call_ok(&cluster, &owner, "PUT", "/v1/appearance", Some(json!({ "typing_preview": true }))).await?;
    let first = |received: &Received| received.drafts.first().cloned();
    let draft = wait::until("the agent sees a draft", DEFAULT_TIMEOUT, async || {
        // A draft may be lost, like any typing indicator.
        visitor.client.draft(session, "I will ta").await.ok()?;
        first(&ann.received.lock())
    });
    ensure!(draft.await? == "I will ta" && visitor.received.lock().drafts.is_empty());
    Ok(())
}
