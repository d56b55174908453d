//! Tests the workflows of users and integrations through a site's API, on real nodes, one of which is killed.

use crate::support::*;
use harness::http::header;
use proto::client::{About, EventKind, Party};
use proto::ids::SessionId;
use proto::log::command::Target;
use proto::model::desk::Channel;

/// A site in which ann is assigned to a visitor's conversation.
struct Site {
    cluster: Cluster,
    addrs: Vec<String>,
    session: SessionId,
    visitor: Person,
    sue: AgentId,
    sue_token: String,
    olga_token: String,
    ann_token: String,
    console: Person,
}

impl Site {
    async fn start() -> anyhow::Result<Site> {
        let cluster = Cluster::start(3).await?;
        let (sue, sue_token) = add_account(&cluster, SITE, "sue", "supervisor").await?;
        let (_, olga_token) = add_account(&cluster, SITE, "olga", "owner").await?;
        let (ann, ann_token) = add_account(&cluster, SITE, "ann", "agent").await?;
        let (_, console) = Person::agent(&cluster, "ann", PASSWORD, 1).await?;
        let (new, visitor) = Person::visitor(&cluster, 2).await?;
        let session = new.session;
        visitor.client.send(session, "is anybody there?").await?;
        console.wait("ann is assigned", |received| (received.assignee(session) == Some(ann)).then_some(())).await?;
        let addrs = cluster.nodes().iter().map(|node| node.client.clone()).collect();
        Ok(Site { cluster, addrs, session, visitor, sue, sue_token, olga_token, ann_token, console })
    }

    fn path(&self, rest: &str) -> String {
        format!("/v1/conversations/{}{rest}", self.session)
    }

    /// Retries a request until it gets a response, because the node may be waiting for a leader.
    async fn call(
        &self,
        at: usize,
        token: &str,
        method: &str,
        path: &str,
        body: Option<Value>,
        key: Option<&str>,
    ) -> anyhow::Result<Answer> {
        let result = wait::until("a response", DEFAULT_TIMEOUT, async || {
            let attempt = call_with_key(&self.addrs[at], token, method, path, body.as_ref(), key).await;
            attempt.ok().filter(|response| response.status != 503)
        });
        result.await.with_context(|| path.to_owned())
    }

    async fn post(&self, token: &str, path: &str, body: Value) -> anyhow::Result<Answer> {
        self.call(0, token, "POST", path, Some(body), None).await
    }

    async fn put(&self, token: &str, path: &str, body: Value) -> anyhow::Result<u16> {
        Ok(self.call(0, token, "PUT", path, Some(body), None).await?.status)
    }

    async fn get(&self, path: &str) -> anyhow::Result<Value> {
        json_of(&self.call(0, &self.sue_token, "GET", path, None, None).await?)
    }

    /// A message is stored once, however often and on whichever node the request is retried, even across a failover.
    async fn check_retry_across_failover(&mut self) -> anyhow::Result<()> {
        let (message, events, ann_token) =
            (json!({ "text": "good day" }), self.path("/events"), self.ann_token.clone());
        for at in 0..3 {
            let sent = self.call(at, &ann_token, "POST", &events, Some(message.clone()), Some("k-1")).await?;
            ensure!(sent.status == 200 && json_of(&sent)?["seq"] == 3, "{}", sent.text());
        }
        let shards = self.cluster.overview().await?.data_shards().count() as u32;
        let shard = Target::Session(self.session).shard(shards);
        let path = format!("/admin/v1/shards/{shard}");
        let view = admin_call(&self.cluster, "GET", &path, &json!({})).await?;
        let leader = view["leader"].as_str().context("no leader")?.trim_start_matches('n').parse::<u64>()?;
        self.cluster.kill(leader);
        let again =
            self.call(usize::from(leader == 1), &ann_token, "POST", &events, Some(message), Some("k-1")).await?;
        ensure!(json_of(&again)?["seq"] == 3, "{}", again.text());
        self.cluster.restart(&[leader]).await
    }

    /// An API key writes as `system`, and only where its scopes allow it.
    async fn check_api_key_send(&self) -> anyhow::Result<String> {
        let robot =
            create_key(&self.addrs[0], &self.olga_token, "robot", &["conversations:read", "conversations:write"])
                .await?;
        let posted = self.post(&robot, &self.path("/events"), json!({ "text": "a robot says" })).await?;
        ensure!(posted.status == 200, "{}", posted.text());
        let is_match = |kind: &EventKind<'_>| matches!(kind, EventKind::Message { from: Party::System, text, .. } if text == "a robot says");
        let seq = self.visitor.wait("the key's message arrives", |received| {
            received.events.iter().find(|event| is_match(&event.kind)).map(|event| event.seq)
        });
        ensure!(seq.await? == 4);
        ensure!(self.call(0, &robot, "GET", "/v1/desk", None, None).await?.status == 403);
        Ok(robot)
    }

    async fn check_one_action_per_body(&self) -> anyhow::Result<()> {
        let events = self.path("/events");
        let label = self.post(&self.ann_token, &events, json!({ "label": { "label": "vip" } })).await?;
        ensure!(label.status == 200, "{}", label.text());
        for wrong in [
            json!({}),
            json!({ "text": "a", "recall": { "of": 1 } }),
            json!({ "label": { "label": "x" }, "reply_to": 1 }),
            json!({ "shout": "a" }),
        ] {
            let refused = self.post(&self.ann_token, &events, wrong.clone()).await?;
            ensure!(refused.status == 400, "{wrong}: {}", refused.text());
        }
        let bad_key = self.call(0, &self.ann_token, "POST", &events, Some(json!({ "text": "a" })), Some("a b")).await?;
        ensure!(bad_key.status == 400, "{}", bad_key.text());
        Ok(())
    }

    /// A canned reply is filled with the visitor's details. A macro that is retried on other nodes runs once.
    async fn check_canned_replies_and_macros(&self) -> anyhow::Result<()> {
        let facts = [("name".into(), "Ada".into())].into();
        self.visitor
            .client
            .about(About { session: self.session, team: None, facts, channel: Channel::APP, form: false })
            .await?;
        let text = "Hello {{visitor.name|you}}, {{agent.name}} of {{site}} here{{visitor.age|}}";
        let (canned, mine) = ("/v1/canned/hello", json!({ "text": "a draft", "mine": true }));
        ensure!(self.put(&self.ann_token, canned, json!({ "text": text })).await? == 403);
        ensure!(self.put(&self.sue_token, canned, json!({ "text": "for all" })).await? == 200);
        ensure!(self.put(&self.ann_token, canned, mine).await? == 200);
        ensure!(self.put(&self.ann_token, canned, json!({ "text": text })).await? == 200, "the reply stays personal");
        let fill = self.path("/canned/hello");
        let filled = json_of(&self.call(0, &self.ann_token, "GET", &fill, None, None).await?)?;
        ensure!(filled["text"] == "Hello Ada, demo of demo here", "{filled}");
        ensure!(self.put(&self.olga_token, "/v1/appearance", json!({ "name": "Tent Shop" })).await? == 200);
        let filled = json_of(&self.call(0, &self.ann_token, "GET", &fill, None, None).await?)?;
        ensure!(filled["text"] == "Hello Ada, Tent Shop of Tent Shop here", "{filled}");
        ensure!(self.get(&fill).await?["text"] == "for all", "a personal reply must be private");
        ensure!(self.put(&self.ann_token, canned, json!({ "text": "Your order {{visitor.order}}" })).await? == 200);
        let gap = self.call(0, &self.ann_token, "GET", &fill, None, None).await?;
        ensure!(gap.status == 422 && gap.text().contains("visitor.order has no value"), "{}", gap.text());
        let actions =
            [json!({ "say": "Wait, {{visitor.name}}" }), json!({ "label": "vip" }), json!({ "note": "again" })];
        ensure!(self.put(&self.sue_token, "/v1/macros/vip", json!({ "actions": actions })).await? == 200);
        let early = json!({ "actions": [{ "close": "" }, { "say": "too late" }] });
        ensure!(self.put(&self.sue_token, "/v1/macros/wrong", early).await? == 422);
        for at in 0..3 {
            let done = self.call(at, &self.ann_token, "POST", &self.path("/macros/vip"), None, Some("k-3")).await?;
            ensure!(done.status == 200 && json_of(&done)?["done"] == 3, "{}", done.text());
        }
        Ok(())
    }

    /// A transfer stores its note before the new assignment, unless it is refused. Afterward, ann cannot close the
    /// conversation.
    async fn check_transfer_with_note(&self) -> anyhow::Result<()> {
        let (viewer, _) = add_account(&self.cluster, SITE, "vera", "viewer").await?;
        wait::until("the node knows the viewer", DEFAULT_TIMEOUT, async || {
            let body = json!({ "agent": viewer.to_string(), "note": "lost" });
            let response = self.post(&self.ann_token, &self.path("/transfer"), body).await.ok()?;
            (response.status == 422 && response.text().contains("a viewer cannot")).then_some(())
        })
        .await?;
        for (body, status, detail) in [
            (json!({ "agent": self.sue.to_string(), "note": "lost" }), 422, "not online"),
            (json!({ "team": "t777", "note": "lost" }), 404, "no such team"),
        ] {
            let refused = self.post(&self.ann_token, &self.path("/transfer"), body).await?;
            ensure!(refused.status == status && refused.text().contains(detail), "{}", refused.text());
        }
        let (_, sue_console) = Person::agent(&self.cluster, "sue", PASSWORD, 0).await?;
        let is_sue = |seat: &Value| seat["agent"] == self.sue.to_string() && seat["state"] == "online";
        let online = wait::until("sue is online", DEFAULT_TIMEOUT, async || {
            self.get("/v1/desk").await.ok()?["seats"].as_array()?.iter().any(is_sue).then_some(())
        });
        online.await?;
        let transfer = json!({ "agent": self.sue.to_string(), "note": "an old friend" });
        let transferred =
            self.call(0, &self.ann_token, "POST", &self.path("/transfer"), Some(transfer), Some("k-2")).await?;
        ensure!(transferred.status == 200, "{}", transferred.text());
        let session = self.session;
        sue_console
            .wait("sue is assigned", |received| (received.assignee(session) == Some(self.sue)).then_some(()))
            .await?;
        let history = self.get(&self.path("/events?after=0&limit=200")).await?;
        let events = history["events"].as_array().context("no events")?;
        let kinds: Vec<&str> = events.iter().filter_map(|event| event["kind"].as_str()).collect();
        ensure!(kinds[4..] == ["label", "message", "label", "note", "note", "assigned"], "{kinds:?}");
        ensure!(history["head"] == kinds.len(), "{history}");
        let refused = self.post(&self.ann_token, &self.path("/close"), json!({})).await?;
        ensure!(refused.status == 403, "{}", refused.text());
        Ok(())
    }

    /// A transcript includes notes only on request, and escapes hostile texts.
    async fn check_transcript(&self) -> anyhow::Result<()> {
        let hostile = "<script>alert('x')</script>";
        self.visitor.client.send(self.session, hostile).await?;
        let html = self.call(0, &self.ann_token, "GET", &self.path("/transcript"), None, None).await?;
        let text = html.text();
        ensure!(text.contains("a robot says") && text.contains("&lt;script&gt;") && !text.contains(hostile), "{text}");
        ensure!(!text.contains("an old friend"), "the transcript contains a note: {text}");
        ensure!(text.contains("good day") && !text.contains(">ann<"), "the transcript shows a username: {text}");
        let policy = header(&html.head, "content-security-policy").unwrap_or_default();
        ensure!(policy.starts_with("default-src 'none'") && html.head.contains("attachment"), "{}", html.head);
        let json = self.get(&self.path("/transcript?format=json&notes=true")).await?;
        let lines = json["lines"].as_array().context("no lines")?;
        ensure!(lines.iter().any(|line| line["note"] == true && line["text"] == "an old friend"), "{json}");
        ensure!(lines.iter().any(|line| line["from"] == "ann" && line["text"] == "good day"), "{json}");
        Ok(())
    }

    async fn check_close(&self, robot: &str) -> anyhow::Result<()> {
        let closed = self.post(robot, &self.path("/close"), json!({ "reason": "solved" })).await?;
        let view = json_of(&closed)?;
        ensure!(closed.status == 200 && view["state"] == "closed" && view["labels"][0] == "vip", "{view}");
        let is_closed = |kind: &EventKind<'_>| matches!(kind, EventKind::Closed { .. });
        let notified = self.visitor.wait("the conversation is closed", |received| {
            received.events.iter().any(|event| is_closed(&event.kind)).then_some(())
        });
        notified.await
    }

    /// A revoked key is refused, and no one can grant a role above their own.
    async fn check_revocations(&self, robot: &str) -> anyhow::Result<()> {
        let revoked = self.call(0, &self.olga_token, "DELETE", "/v1/keys/robot", None, None).await?;
        ensure!(revoked.status == 204, "{}", revoked.text());
        let rejected = wait::until("the key is refused", DEFAULT_TIMEOUT, async || {
            (self.call(0, robot, "GET", "/v1/me", None, None).await.ok()?.status == 401).then_some(())
        });
        rejected.await?;
        let (adam, adam_token) = add_account(&self.cluster, SITE, "adam", "admin").await?;
        let role = format!("/v1/agents/{adam}/role");
        ensure!(self.put(&adam_token, &role, json!({ "role": "owner" })).await? == 403);
        let password = json!({ "name": "olga", "password": "another password" });
        ensure!(
            self.post(&adam_token, "/v1/agents", password).await?.status == 409,
            "an existing agent must not be changed"
        );
        ensure!(self.put(&self.olga_token, &role, json!({ "role": "viewer" })).await? == 200);
        let only_reads = wait::until("adam has read-only access", DEFAULT_TIMEOUT, async || {
            (self.put(&adam_token, "/v1/rules", json!({})).await.ok()? == 403).then_some(())
        });
        only_reads.await?;
        ensure!(self.call(0, &adam_token, "GET", "/v1/desk", None, None).await?.status == 200);
        let (_, no_seat) = Person::agent(&self.cluster, "adam", PASSWORD, 0).await?;
        let refused =
            wait::until("a viewer has no seat", DEFAULT_TIMEOUT, async || no_seat.received.lock().broken.clone());
        ensure!(refused.await?.contains("unauthorized"));
        Ok(())
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn agents_and_keys_work_through_the_api_and_retries_apply_once() -> anyhow::Result<()> {
    let mut site = Site::start().await?;
    let list = site.get("/v1/conversations?state=open").await?;
    ensure!(list["conversations"][0]["session"] == site.session.to_string(), "{list}");
    site.check_retry_across_failover().await?;
    let robot = site.check_api_key_send().await?;
    site.check_one_action_per_body().await?;
    site.check_canned_replies_and_macros().await?;
    site.check_transfer_with_note().await?;
    site.check_transcript().await?;
    site.check_close(&robot).await?;
    site.check_revocations(&robot).await?;
    site.console.check()
}
