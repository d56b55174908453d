//! Tests of WhatsApp templates with variables, and of ratings.

use super::*;

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn ratings_and_filled_templates_reach_the_platforms() -> anyhow::Result<()> {
    // A rating request then waits for a second instead of a minute.
    let inbox = Inbox::of(Shop::with_flags(1, &["--retention-day-s", "1440"]).await?).await?;
    try_join_all(inbox.users(1).map(|user| Box::pin(check_rating(user)))).await?;
    Box::pin(check_writing_first(&inbox)).await
}

async fn check_rating(user: User<'_>) -> anyhow::Result<()> {
    let Inbox { shop, key, .. } = user.inbox;
    shop.put(&format!("/v1/channel-accounts/{}", user.mock.kind.name()), json!({ "rating_text": "Happy?" })).await?;
    Box::pin(close_without_rating(user)).await?;
    user.write(1, "Hello").await?;
    user.has_written(&["Hello"]).await?;
    call_ok(&shop.cluster, key, "POST", &user.path("/events"), Some(json!({ "text": "Done" }))).await?;
    call_ok(&shop.cluster, key, "POST", &user.path("/close"), Some(json!({}))).await?;
    let is_request = |request: &String| request.contains("Happy?") && request.contains("★★★★☆");
    user.mock.wait("the rating request", |state| state.requests.iter().any(is_request)).await?;
    shop.wait_for(&user.path(""), |view| view["link"]["queued"] == json!([])).await?;
    user.write(2, "4").await?;
    let view = shop.wait_for(&user.path(""), |view| view["rating"]["score"] == 4).await?;
    ensure!(view["conversations"] == 1, "the answer has opened a conversation: {view}");
    let requests = user.mock.state().requests.iter().filter(|request| is_request(request)).count();
    ensure!(requests == 1, "{}: spam or an erased user was asked for a rating", user.mock.kind.name());
    Ok(())
}

/// Marks one user's conversation as spam, closes another as an erasure does, and erases a third.
async fn close_without_rating(user: User<'_>) -> anyhow::Result<()> {
    let Inbox { shop, key, .. } = user.inbox;
    let [spammer, closed, erased] = [2, 3, 4].map(|id| User { id, ..user });
    for other in [spammer, closed, erased] {
        other.write(10 + other.id, "Hello").await?;
        other.has_written(&["Hello"]).await?;
    }
    shop.delete(&format!("/v1/visitors/{}", erased.visitor())).await?;
    shop.put(&spammer.path("/ticket"), json!({ "spam": true })).await?;
    // An erasure usually removes the request before the leader sees it, so this stops after its first step.
    call_ok(&shop.cluster, key, "POST", &closed.path("/close"), Some(json!({ "reason": "erasure" }))).await?;
    for other in [spammer, closed] {
        shop.wait_for(&other.path(""), |view| view["link"]["queued"] == json!([])).await?;
    }
    Ok(())
}

async fn check_writing_first(inbox: &Inbox) -> anyhow::Result<()> {
    let (shop, mock) = (&inbox.shop, inbox.user(Kind::Whatsapp, 1).mock);
    let components = json!([{ "type": "BODY", "text": "Hi {{name}}" }]);
    let page = json!({ "data": [{ "name": "hello", "language": "en", "components": components }] });
    mock.state().pages.insert("/v26.0/2002/message_templates", (200, page));
    shop.put("/v1/channel-accounts/whatsapp", json!({ "fields": { "waba_id": "2002" } })).await?;
    let listed = call_ok(&shop.cluster, &inbox.key, "GET", "/v1/whatsapp-numbers/whatsapp/templates", None).await?;
    ensure!(listed["templates"][0]["variables"] == json!(["name"]), "{listed}");
    let opened = shop.post("/v1/whatsapp-numbers/whatsapp/sessions", json!({ "phone": "+1 555 010-0199" })).await?;
    let path = format!("/v1/conversations/{}/templates", opened["session"].as_str().context("no session")?);
    for (variables, status) in [(json!({}), 422), (json!({ "name": "Mia" }), 204)] {
        let body = json!({ "name": "hello", "language": "en", "variables": variables });
        let response = call(&inbox.nodes[0], &inbox.key, "POST", &path, Some(&body)).await?;
        ensure!(response.status == status, "{}", response.text());
    }
    let is_sent = |request: &String| {
        [r#""to":"+15550100199""#, r#""parameter_name":"name""#, r#""text":"Mia""#]
            .iter()
            .all(|part| request.contains(part))
    };
    mock.wait("the template", |state| state.requests.iter().any(is_sent)).await
}
