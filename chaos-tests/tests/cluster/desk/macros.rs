//! Tests team canned replies, every macro action, ratings with a comment, and routing by a visitor's attributes, on
//! real nodes.

use crate::support::desk::Desk;
use crate::support::*;
use proto::client::{About, ErrorCode, EventKind, HistoryFrom};
use proto::ids::{SessionId, TeamId};
use proto::model::action::Act;
use proto::model::desk::Channel;
use std::collections::BTreeMap;

/// Ann is in team 1, bob is in team 2, and a visitor is chatting with ann.
struct Teams {
    desk: Desk,
    bob_token: String,
    bob: Person,
    /// The IDs of ann and bob, in that order.
    ids: [AgentId; 2],
    session: SessionId,
    visitor: Person,
}

async fn new_visitor(desk: &Desk, team: Option<TeamId>, node_index: usize) -> anyhow::Result<(SessionId, Person)> {
    let (new, visitor) = Person::visitor(&desk.cluster, node_index).await?;
    let facts = [("name".into(), "Zoë".into())].into();
    visitor.client.about(About { session: new.session, team, facts, channel: Channel::WEB, form: false }).await?;
    Ok((new.session, visitor))
}

impl Teams {
    async fn start() -> anyhow::Result<Teams> {
        let desk = Desk::start(&[]).await?;
        let (bob, bob_token) = add_account(&desk.cluster, SITE, "bob", "agent").await?;
        let (_, bob_console) = Person::agent(&desk.cluster, "bob", PASSWORD, 0).await?;
        let me = desk.call_ok(&desk.ann_token, "GET", "/v1/me", None).await?;
        let ann: AgentId = me["agent"]["agent"].as_str().with_context(|| me.to_string())?.parse()?;
        for (team, agent) in [("t1", ann), ("t2", bob)] {
            desk.call_ok(&desk.owner, "PUT", &format!("/v1/teams/{team}"), Some(json!({ "name": team }))).await?;
            let seat = json!({ "capacity": 5, "teams": [team] });
            desk.call_ok(&desk.owner, "PUT", &format!("/v1/seats/{agent}"), Some(seat)).await?;
        }
        let (session, visitor) = new_visitor(&desk, Some(TeamId(1)), 2).await?;
        visitor.client.send(session, "hello").await?;
        desk.ann.wait("ann is assigned", |received| (received.assignee(session) == Some(ann)).then_some(())).await?;
        Ok(Teams { desk, bob_token, bob: bob_console, ids: [ann, bob], session, visitor })
    }

    fn path(&self, rest: &str) -> String {
        format!("/v1/conversations/{}{rest}", self.session)
    }

    async fn save_macro(&self, name: &str, actions: Value) -> anyhow::Result<()> {
        let body = json!({ "actions": actions });
        self.desk.call_ok(&self.desk.owner, "PUT", &format!("/v1/macros/{name}"), Some(body)).await.map(drop)
    }

    async fn run(&self, token: &str, name: &str) -> anyhow::Result<Answer> {
        self.desk.call(token, "POST", &self.path(&format!("/macros/{name}")), None).await
    }

    async fn expect_run(&self, token: &str, name: &str, actions: u64) -> anyhow::Result<()> {
        let ran = self.run(token, name).await?;
        ensure!(ran.status == 200 && json_of(&ran)? == json!({ "done": actions }), "{name}: {}", ran.text());
        Ok(())
    }

    /// Returns the kinds of all events in the session.
    async fn kinds(&self) -> anyhow::Result<Vec<String>> {
        let history = self.desk.call_ok(&self.desk.owner, "GET", &self.path("/events?after=0&limit=200"), None).await?;
        let events = history["events"].as_array().context("no events")?;
        Ok(events.iter().filter_map(|event| event["kind"].as_str().map(str::to_owned)).collect())
    }

    async fn ends_with(&self, expected: &[&str]) -> anyhow::Result<()> {
        let kinds = self.kinds().await?;
        ensure!(kinds.ends_with(&expected.iter().map(|kind| (*kind).to_owned()).collect::<Vec<_>>()), "{kinds:?}");
        Ok(())
    }

    async fn wait_for_assignee(&self, agent: AgentId) -> anyhow::Result<()> {
        let session = self.session;
        let is_assigned =
            |received: &harness::person::Received| (received.assignee(session) == Some(agent)).then_some(());
        self.visitor.wait("the visitor receives the assignment", is_assigned).await?;
        let console = if agent == self.ids[0] { &self.desk.ann } else { &self.bob };
        console.wait("the agent receives the assignment", is_assigned).await
    }

    /// A team's canned reply overrides the shared one for its members, and in requests that name the team.
    async fn check_team_canned_replies(&self) -> anyhow::Result<()> {
        let Desk { owner, ann_token, .. } = &self.desk;
        let team_reply =
            json!({ "text": "{{visitor.name|you}}, {{agent.name}} of sales says bye{{visitor.age|}}", "team": "t1" });
        ensure!(
            self.desk.call(ann_token, "PUT", "/v1/canned/bye", Some(team_reply.clone())).await?.status == 403,
            "an agent must not set a team's reply"
        );
        self.desk.call_ok(owner, "PUT", "/v1/canned/bye", Some(team_reply)).await?;
        let canned_path = self.path("/canned/bye");
        let team_path = format!("{canned_path}?team=t1");
        let get_as_ann = async |path: &str| self.desk.call(ann_token, "GET", path, None).await;
        ensure!(get_as_ann(&canned_path).await?.status == 200, "a team member must get the team's reply");
        ensure!(
            self.desk.call(&self.bob_token, "GET", &canned_path, None).await?.status == 404,
            "bob must not get another team's reply"
        );
        ensure!(get_as_ann(&format!("{canned_path}?team=t2")).await?.status == 404, "team 2 must have no reply");
        let shared_reply = json!({ "text": "Bye from all of us" });
        self.desk.call_ok(owner, "PUT", "/v1/canned/bye", Some(shared_reply)).await?;
        for (path, text) in [
            (team_path.clone(), "Zoë, demo of sales says bye"),
            (canned_path.clone(), "Zoë, demo of sales says bye"),
            (format!("{canned_path}?team=t2"), "Bye from all of us"),
        ] {
            let response = json_of(&get_as_ann(&path).await?)?;
            ensure!(response == json!({ "text": text }), "{path}: {response}");
        }
        let bob_reply = self.desk.call_ok(&self.bob_token, "GET", &canned_path, None).await?;
        ensure!(bob_reply == json!({ "text": "Bye from all of us" }), "{bob_reply}");
        let list = self.desk.call_ok(ann_token, "GET", "/v1/canned", None).await?;
        let seen: Vec<_> = list["canned"].as_array().context("no list")?.iter().map(|one| &one["team"]).collect();
        ensure!(seen == [&json!("t1"), &Value::Null], "{list}");
        // The visitor receives the text with its placeholders filled in.
        let text = json_of(&get_as_ann(&team_path).await?)?["text"].clone();
        self.desk.call_ok(ann_token, "POST", &self.path("/events"), Some(json!({ "text": text }))).await?;
        let has_reply = |received: &harness::person::Received| {
            let is_match = |event: &proto::client::Event<'_>| matches!(&event.kind, EventKind::Message { text, .. } if text == "Zoë, demo of sales says bye");
            received.events.iter().any(is_match).then_some(())
        };
        self.visitor.wait("the visitor receives the reply", has_reply).await?;
        ensure!(self.desk.call(owner, "DELETE", "/v1/canned/bye?team=t1", None).await?.status == 204);
        ensure!(json_of(&get_as_ann(&team_path).await?)? == json!({ "text": "Bye from all of us" }));
        Ok(())
    }

    async fn labels(&self) -> anyhow::Result<Value> {
        Ok(self.desk.show(self.session).await?["labels"].clone())
    }

    /// A snoozed conversation is unassigned until the visitor writes. Then it returns to the agent who snoozed it.
    async fn check_snooze(&self) -> anyhow::Result<()> {
        self.save_macro("later", json!([{ "label": "waits" }, { "snooze": 3600 }])).await?;
        self.save_macro("back", json!([{ "unlabel": "waits" }, { "note": "here again" }])).await?;
        self.save_macro("gap", json!([{ "label": "gap" }, { "say": "Your order {{visitor.order}}" }])).await?;
        let refused = self.run(&self.desk.ann_token, "gap").await?;
        ensure!(refused.status == 422 && refused.text().contains("visitor.order"), "{}", refused.text());
        self.check_nothing_is_sent_with_an_unknown_name().await?;
        self.expect_run(&self.desk.ann_token, "later", 2).await?;
        self.ends_with(&["label", "snoozed"]).await?;
        ensure!(self.labels().await? == json!(["waits"]));
        let seat = wait::until("ann has no open conversation", DEFAULT_TIMEOUT, async || {
            let view = self.desk.call_ok(&self.desk.owner, "GET", "/v1/desk", None).await.ok()?;
            let ann = self.ids[0].to_string();
            let seat = view["seats"].as_array()?.iter().find(|seat| seat["agent"] == ann.as_str())?.clone();
            (seat["open"] == 0 && view["queued"] == 0).then_some(())
        });
        seat.await?;
        self.visitor.client.send(self.session, "are you there?").await?;
        let is_back = |received: &harness::person::Received| {
            let assignments =
                received.events.iter().filter(|event| matches!(event.kind, EventKind::Assigned { .. })).count();
            (assignments == 2).then_some(())
        };
        self.visitor.wait("the conversation is assigned again", is_back).await?;
        self.wait_for_assignee(self.ids[0]).await?;
        self.expect_run(&self.desk.ann_token, "back", 2).await?;
        self.ends_with(&["label", "note"]).await?;
        ensure!(self.labels().await? == json!([]));
        Ok(())
    }

    async fn check_nothing_is_sent_with_an_unknown_name(&self) -> anyhow::Result<()> {
        let before = self.kinds().await?;
        for target in [json!({ "agent": "a999" }), json!({ "team": "t999" })] {
            self.save_macro("gone", json!([{ "say": "Ivo will take over." }, { "transfer": target }])).await?;
            let refused = self.run(&self.desk.ann_token, "gone").await?;
            ensure!(refused.status == 404 && refused.text().contains("transfer-unavailable"), "{}", refused.text());
        }
        ensure!(self.kinds().await? == before);
        let text = "Hi {{customer.name}}";
        for (path, body) in [
            ("/v1/canned/typo", json!({ "text": text })),
            ("/v1/macros/typo", json!({ "actions": [{ "note": text }] })),
            ("/v1/automations/typo", json!({ "trigger": "visitor_opened", "actions": [{ "say": text }] })),
        ] {
            let refused = self.desk.call(&self.desk.owner, "PUT", path, Some(body)).await?;
            ensure!(
                refused.status == 422 && refused.text().contains("{{customer.name}}"),
                "{path}: {}",
                refused.text()
            );
        }
        Ok(())
    }

    /// Macros transfer a conversation to a team and to an agent, and close it.
    async fn check_transfer_and_close(&self) -> anyhow::Result<()> {
        let [ann, bob] = self.ids;
        self.save_macro("to-two", json!([{ "note": "for your team" }, { "transfer": { "team": "t2" } }])).await?;
        self.save_macro("to-ann", json!([{ "transfer": { "agent": ann.to_string() } }])).await?;
        self.save_macro(
            "end",
            json!([{ "say": "Goodbye, {{visitor.name}}" }, { "label": "done" }, { "close": "solved" }]),
        )
        .await?;
        self.expect_run(&self.desk.ann_token, "to-two", 2).await?;
        self.wait_for_assignee(bob).await?;
        self.ends_with(&["note", "queued", "assigned"]).await?;
        ensure!(self.run(&self.desk.ann_token, "to-ann").await?.status == 403, "only the assigned agent may transfer");
        self.expect_run(&self.bob_token, "to-ann", 1).await?;
        self.wait_for_assignee(ann).await?;
        self.check_unseen_message_stays_open().await?;
        self.expect_run(&self.desk.ann_token, "end", 3).await?;
        self.ends_with(&["message", "label", "closed"]).await?;
        let view = self.desk.show(self.session).await?;
        ensure!(view["state"] == "closed" && view["labels"] == json!(["done"]), "{view}");
        let history = self.desk.call_ok(&self.desk.owner, "GET", &self.path("/events?after=0&limit=200"), None).await?;
        let last: Vec<_> = history["events"].as_array().context("no events")?.iter().rev().take(3).collect();
        ensure!(last[0]["reason"] == "solved" && last[2]["text"] == "Goodbye, Zoë", "{last:?}");
        Ok(())
    }

    /// No interface closes over the visitor's message that followed `seen`.
    async fn check_unseen_message_stays_open(&self) -> anyhow::Result<()> {
        let Self { desk, session, .. } = self;
        desk.ann
            .wait("ann is assigned", |received| received.assignee(*session).filter(|id| *id == self.ids[0]))
            .await?;
        let seen = desk.show(*session).await?["head"].as_u64().context("no head")?;
        self.visitor.client.send(*session, "One more thing").await?;
        self.save_macro("resolve", json!([{ "note": "solved" }, { "close": "" }])).await?;
        for token in [&desk.ann_token, &desk.owner] {
            let closed = desk.call(token, "POST", &self.path("/close"), Some(json!({ "seen": seen }))).await?;
            ensure!(closed.status == 409, "{}", closed.text());
        }
        let history = desk.call_ok(&desk.owner, "GET", &self.path("/events?limit=200"), None).await?;
        let assigned = history["events"].as_array().context("no events")?.iter().rfind(|one| one["kind"] == "assigned");
        let before = assigned.and_then(|event| event["seq"].as_u64()).context("no assignment")? - 1;
        let early = desk.call(&desk.ann_token, "POST", &self.path("/close"), Some(json!({ "seen": before }))).await?;
        ensure!(early.status == 403 && early.text().contains("assigned to you after"), "{}", early.text());
        let ran = self.run(&desk.ann_token, &format!("resolve?seen={seen}")).await?;
        ensure!(ran.status == 409 && ran.text().contains("has written"), "{}", ran.text());
        self.ends_with(&["message"]).await?;
        ensure!(super::refused(desk.ann.client.close_seen(*session, seen).await)? == ErrorCode::Closed);
        ensure!(desk.show(*session).await?["state"] == "open");
        Ok(())
    }

    /// The response names the action that failed. Earlier actions are applied, and later ones are not.
    async fn check_failed_action(&self) -> anyhow::Result<()> {
        let before = self.kinds().await?;
        self.save_macro("late", json!([{ "label": "late" }, { "say": "Anything else?" }, { "note": "never" }])).await?;
        self.save_macro("nobody", json!([{ "transfer": { "agent": "a999" } }])).await?;
        let late = self.run(&self.desk.ann_token, "late").await?;
        let detail = json_of(&late)?["detail"].as_str().context("no detail")?.to_owned();
        ensure!(late.status == 422 && detail.starts_with("action 2 (say): "), "{}", late.text());
        let after = self.kinds().await?;
        ensure!(after[before.len()..] == ["label"], "{after:?}");
        let unknown_agent = self.run(&self.desk.ann_token, "nobody").await?;
        ensure!(
            unknown_agent.status == 409 || unknown_agent.status == 404 || unknown_agent.status == 422,
            "{}",
            unknown_agent.text()
        );
        ensure!(unknown_agent.text().contains("action 1 (transfer): "), "{}", unknown_agent.text());
        ensure!(self.run(&self.desk.ann_token, "unheard-of").await?.status == 404);
        Ok(())
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn team_canned_replies_and_every_macro_action_work() -> anyhow::Result<()> {
    let teams = Teams::start().await?;
    teams.check_team_canned_replies().await?;
    teams.check_snooze().await?;
    teams.check_transfer_and_close().await?;
    teams.check_failed_action().await?;
    [&teams.desk.ann, &teams.bob, &teams.visitor].into_iter().try_for_each(Person::check)
}

/// Sends a message as the visitor, checks that `agent` is assigned, and closes the conversation.
async fn expect_routed_to(
    teams: &Teams,
    (session, visitor): &(SessionId, Person),
    agent: AgentId,
) -> anyhow::Result<()> {
    visitor.client.send(*session, "hello").await?;
    let assignee = visitor.wait("an agent is assigned", |received| received.assignee(*session)).await?;
    ensure!(assignee == agent, "assigned to {assignee}");
    let console = if agent == teams.ids[0] { &teams.desk.ann } else { &teams.bob };
    console
        .wait("the agent receives the assignment", |received| {
            (received.assignee(*session) == Some(agent)).then_some(())
        })
        .await?;
    console.client.close(*session).await?;
    visitor.wait("the conversation is closed", |received| received.assignee(*session).is_none().then_some(())).await
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn routing_uses_visitor_attributes_after_failover() -> anyhow::Result<()> {
    let mut teams = Teams::start().await?;
    let [ann, bob] = teams.ids;
    let plan = json!({ "type": "choice", "options": ["free", "pro"] });
    let owner = teams.desk.owner.clone();
    teams.desk.call_ok(&owner, "PUT", "/v1/attributes/visitor/plan", Some(plan)).await?;
    let routes = json!({ "routes": [
        { "when": [{ "fact": "attribute.plan", "is": ["pro"] }], "team": "t2" },
        { "when": [], "team": "t1" },
    ] });
    teams.desk.call_ok(&owner, "PUT", "/v1/rules", Some(routes)).await?;
    let mut visitors = Vec::new();
    for (at, plan) in [None, Some("pro"), Some("free")].into_iter().enumerate() {
        let chat = new_visitor(&teams.desk, None, at).await?;
        // Until they have attributes, all visitors are routed the same way.
        expect_routed_to(&teams, &chat, ann).await?;
        if let Some(plan) = plan {
            let attributes = json!({ "visitor": { "plan": plan } });
            let path = format!("/v1/conversations/{}/attributes", chat.0);
            teams.desk.call_ok(&teams.desk.ann_token, "PUT", &path, Some(attributes)).await?;
        }
        visitors.push(chat);
    }
    let victim = teams.desk.cluster.leader_of(visitors[1].0).await?;
    teams.desk.cluster.kill(victim);
    for (chat, agent) in visitors.iter().zip([ann, bob, ann]) {
        expect_routed_to(&teams, chat, agent).await?;
    }
    // Page data does not match a rule on visitor attributes, even if it has the same name.
    let (session, visitor) = &visitors[0];
    let facts: BTreeMap<_, _> = [("plan".into(), "pro".into())].into();
    visitor.client.about(About { session: *session, team: None, facts, channel: Channel::WEB, form: false }).await?;
    expect_routed_to(&teams, &visitors[0], ann).await?;
    teams.desk.cluster.restart(&[victim]).await?;
    check_ratings(&teams, &visitors[1]).await
}

/// The visitor rates a conversation twice, with comments. Agents see both ratings in the history, the export and the
/// event stream.
async fn check_ratings(teams: &Teams, (session, visitor): &(SessionId, Person)) -> anyhow::Result<()> {
    let (first_comment, second_comment) = ("<b>slow</b> 客服", "slow, but \"kind\"");
    for (score, comment) in [(2, first_comment), (4, second_comment)] {
        visitor.client.act(*session, Act::Rate { conversation: 2, score, comment: comment.into() }).await?;
    }
    let view = teams.desk.show(*session).await?;
    ensure!(view["rating"] == json!({ "conversation": 2, "score": 4 }), "{view}");
    let extract_ratings = |events: &Value| -> anyhow::Result<Vec<Value>> {
        let events = events.as_array().context("no events")?;
        let events = events.iter().map(|entry| if entry["event"].is_object() { &entry["event"] } else { entry });
        Ok(events
            .filter(|entry| entry["kind"] == "rated")
            .map(|entry| json!([entry["score"], entry["comment"]]))
            .collect())
    };
    let both = [json!([2, first_comment]), json!([4, second_comment])];
    let desk = &teams.desk;
    let path = format!("/v1/conversations/{session}/events?after=0&limit=200");
    let read = desk.call_ok(&desk.ann_token, "GET", &path, None).await?;
    ensure!(extract_ratings(&read["events"])? == both, "{read}");
    let agent_history = desk.ann.client.history(*session, HistoryFrom::After(0), None).await?;
    let is_rating = |event: &proto::client::Event<'_>| match &event.kind {
        EventKind::Act { act: Act::Rate { score, comment, .. }, .. } => Some((*score, comment.clone())),
        _ => None,
    };
    let seen: Vec<(u8, String)> = agent_history.events.iter().filter_map(is_rating).collect();
    ensure!(seen == [(2, first_comment.to_owned()), (4, second_comment.to_owned())], "{seen:?}");
    let visitor = read["events"][0]["from"]["id"].as_str().context("no visitor")?.to_owned();
    let export = desk.call_ok(&desk.owner, "GET", &format!("/v1/visitors/{visitor}/export"), None).await?;
    ensure!(extract_ratings(&export["events"])? == both, "{export}");
    let stream = desk.call_ok(&desk.owner, "GET", "/v1/events?limit=1000", None).await?;
    ensure!(extract_ratings(&stream["events"])? == both, "{stream}");
    Ok(())
}
