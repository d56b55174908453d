//! Tests quotes, reactions, links and late messages, and files that transfer slowly or that a platform refuses.

use super::*;

impl User<'_> {
    /// Delivers a WhatsApp message with these fields.
    async fn send_whatsapp(self, id: &str, mut message: Value) -> anyhow::Result<()> {
        (message["id"], message["from"]) = (json!(id), json!(self.id.to_string()));
        let value = json!({ "metadata": { "phone_number_id": APP }, "messages": [message] });
        let body = json!({ "entry": [{ "changes": [{ "value": value }] }] });
        self.mock.sign(&body.to_string(), now_s()?)?.deliver(&self.inbox.nodes, 0).await
    }

    async fn reply_with_file(self, bytes: &[u8]) -> anyhow::Result<Value> {
        let path = self.path("/attachments?name=a.pdf");
        let id = uploaded(&self.inbox.nodes[0], &self.inbox.key, &path, "", bytes).await?["id"].take();
        self.post(json!({ "text": "Attached", "attachments": [id] })).await
    }

    async fn window_hours(self) -> anyhow::Result<u64> {
        let until_ms = self.inbox.shop.get(&self.path("")).await?["link"]["reply_until_ms"].as_u64();
        Ok((until_ms.context("no window")? / 1_000).saturating_sub(now_s()?) / 3_600)
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn quotes_reactions_late_messages_and_links_work_on_a_node() -> anyhow::Result<()> {
    let inbox = Inbox::start(1).await?;
    let (user, now) = (inbox.user(Kind::Whatsapp, 1), now_s()?);
    let text = |body: &str, age_s: u64| json!({ "type": "text", "text": { "body": body }, "timestamp": now - age_s });
    for (id, age_s, hours) in [("m1", 19 * 3_600 + 1_800, 4), ("m2", 1_800, 23), ("m3", 70 * 3_600, 23)] {
        user.send_whatsapp(id, text(id, age_s)).await?;
        ensure!(user.window_hours().await? == hours, "after {id}");
    }

    let events = user.wait_for_events(|_| true).await?;
    let first = &events.iter().find(|event| event["text"] == "m1").context("no message")?["seq"];
    let seq = user.post(json!({ "text": "Friday?", "reply_to": first })).await?;
    user.has_states(&seq, &["sent"]).await?;
    user.mock.shows(&["> m1\n\nFriday?"]).await?;
    let mut quote = text("this one", 0);
    quote["context"] = json!({ "id": "wamid.7" });
    user.send_whatsapp("m4", quote).await?;
    user.wait_for_events(|events| events.iter().any(|one| one["text"] == "this one" && one["reply_to"] == seq)).await?;
    let reaction = json!({ "type": "reaction", "reaction": { "message_id": "wamid.7", "emoji": "👍" } });
    user.send_whatsapp("m5", reaction).await?;
    let is_reaction = |event: &Value| event["from"]["kind"] == "visitor" && event.to_string().contains('👍');
    user.wait_for_events(|events| events.iter().any(is_reaction)).await?;

    // The quote does not fit. The reply is throttled once, and its retry must not repeat the quote.
    let long = "a".repeat(4_096);
    user.mock.state().faults.extend([Fault::Stall, Fault::Throttle]);
    user.post(json!({ "text": long, "reply_to": first })).await?;
    user.mock.wait("the quote", |state| state.stalled == 1).await?;
    user.mock.release();
    user.mock.shows(&["> m1\n\nFriday?", "> m1", &long]).await?;

    let user = inbox.user(Kind::Wechat, 1);
    user.write(1, "the offer, please").await?;
    let seq = user.reply_with_file(b"%PDF-1.7").await?;
    user.has_states(&seq, &["unsupported"]).await?;
    inbox.shop.put("/v1/mail", json!({ "base_url": "https://chat.example" })).await?;
    inbox.shop.post(&user.path("/resend"), json!({ "seq": seq })).await?;
    let is_link = |text: &String| text.starts_with("a.pdf\nhttps://chat.example/v1/files/");
    user.mock.wait("the link", |state| state.shown.iter().any(is_link)).await
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "takes two minutes: make channel-samples"]
async fn the_largest_file_passes_both_ways_at_one_mbit() -> anyhow::Result<()> {
    let inbox = Inbox::start(1).await?;
    let (user, mut file) = (inbox.user(Kind::Telegram, 1), b"%PDF-1.7\n".to_vec());
    file.resize(10 << 20, 0);
    user.write(1, "hello").await?;
    user.mock.state().file = Some(file.clone());
    user.mock.state().bytes_per_s = Some(125_000);
    user.send(2, Content::Image).await?;
    user.reply_with_file(&file).await?;
    user.reply("later").await?;
    let is_sent = async || (user.mock.state().shown == ["Attached", "[file]", "later"]).then_some(());
    wait::until("the upload", Duration::from_secs(150), is_sent).await?;
    user.has_written(&["hello", "application/pdf"]).await?;
    user.wait_for_events(|events| events.iter().any(|event| event.to_string().contains("still being"))).await.map(drop)
}
