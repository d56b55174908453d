//! Tests that an agent can set their status and handle conversations over HTTP, while the node of their console is
//! killed.

use crate::support::desk::Desk;
use crate::support::*;
use proto::client::EventKind;
use proto::ids::SessionId;
use proto::model::action::Act;

impl Desk {
    async fn as_ann(&self, method: &str, path: &str, body: Option<Value>) -> anyhow::Result<Value> {
        self.call_ok(&self.ann_token, method, path, body).await
    }

    async fn set_state(&self, state: &str) -> anyhow::Result<()> {
        let seat = self.as_ann("PUT", "/v1/me/seat", Some(json!({ "state": state }))).await?;
        ensure!(seat["state"] == state, "{seat}");
        Ok(())
    }

    /// Creates a visitor who sends `text`. Returns the session, the number of ann's offer, and the visitor.
    async fn create_offer(&self, text: &str) -> anyhow::Result<(SessionId, u64, Person)> {
        let (new, visitor) = Person::visitor(&self.cluster, 2).await?;
        visitor.client.send(new.session, text).await?;
        Ok((new.session, self.wait_for_offer(new.session).await?, visitor))
    }

    async fn wait_for_offer(&self, session: SessionId) -> anyhow::Result<u64> {
        let offer = wait::until("ann gets the offer", DEFAULT_TIMEOUT, async || {
            let seat = self.as_ann("GET", "/v1/me/seat", None).await.ok()?;
            let offers = seat["offers"].as_array()?;
            offers.iter().find(|offer| offer["session"] == json!(session.to_string()))?["offer"].as_u64()
        });
        offer.await
    }

    /// Returns each state whose conversation list contains the session.
    async fn states(&self, session: SessionId) -> anyhow::Result<Vec<&'static str>> {
        let mut found = Vec::new();
        for state in ["open", "waiting", "snoozed", "closed"] {
            let listed = self.as_ann("GET", &format!("/v1/conversations?state={state}&limit=100"), None).await?;
            if listed.to_string().contains(&session.to_string()) {
                found.push(state);
            }
        }
        Ok(found)
    }
}

#[tokio::test]
async fn agent_can_work_over_http_alone_with_an_idle_console() -> anyhow::Result<()> {
    let mut desk = Desk::start(&[]).await?;
    let ann_id = desk.as_ann("GET", "/v1/me/seat", None).await?["agent"].as_str().context("no agent")?.to_owned();
    let team = json!({ "name": "sales", "accept_s": 600, "shares": true });
    desk.call_ok(&desk.owner, "PUT", "/v1/teams/t1", Some(team)).await?;
    let seat = json!({ "capacity": 8, "teams": ["Sales"] });
    let seat = desk.call_ok(&desk.owner, "PUT", "/v1/seats/ann", Some(seat)).await?;
    ensure!(seat["teams"] == json!(["t1"]), "{ann_id}: {seat}");
    let key =
        create_key(&desk.cluster.node(1).client, &desk.owner, "system", &["conversations:write", "desk:write"]).await?;
    for (method, path, body) in [("GET", "/v1/me/seat", None), ("PUT", "/v1/me/seat", Some(json!({ "state": "away" })))]
    {
        let response = desk.call(&key, method, path, body).await?;
        ensure!(response.status == 403, "an API key must not have a seat: {}", response.text());
    }
    let (session, offer, visitor) = desk.create_offer("hello").await?;
    let path = format!("/v1/conversations/{session}");
    let wrong_offer =
        desk.call(&desk.ann_token, "POST", &format!("{path}/accept"), Some(json!({ "offer": offer + 1 }))).await?;
    ensure!(wrong_offer.status == 409, "{}", wrong_offer.text());
    desk.cluster.kill(2);
    let view = desk.as_ann("POST", &format!("{path}/accept"), Some(json!({ "offer": offer }))).await?;
    ensure!(view["session"] == json!(session.to_string()), "{view}");
    visitor.wait("ann is assigned", |received| received.assignee(session)).await?;

    // The visitor sees how far ann has read, and that she is typing. A cursor never moves backward.
    let head = visitor.received.lock().events.iter().map(|event| event.seq).max().context("no events were received")?;
    let read = desk.as_ann("PUT", &format!("{path}/cursor"), Some(json!({ "received": head, "read": head }))).await?;
    ensure!(read == json!({ "received": head, "read": head }), "{read}");
    let after_rewind = desk.as_ann("PUT", &format!("{path}/cursor"), Some(json!({ "read": 1 }))).await?;
    ensure!(after_rewind == read, "{after_rewind}");
    desk.as_ann("PUT", &format!("{path}/typing"), Some(json!({ "on": true }))).await?;

    // A snoozed conversation has a state of its own, and does not count as waiting.
    wait::until("the conversation is listed as open", DEFAULT_TIMEOUT, async || {
        (desk.states(session).await.ok()? == ["open"]).then_some(())
    })
    .await?;
    let until = cluster::shard::now_ms() + 3_600_000;
    desk.as_ann("POST", &format!("{path}/events"), Some(json!({ "snooze": { "conversation": 1, "until": until } })))
        .await?;
    ensure!(desk.states(session).await? == ["snoozed"], "{:?}", desk.states(session).await?);
    ensure!(desk.show(session).await?["state"] == "snoozed");
    // A message from the visitor ends the snooze, and the agent who snoozed it gets the first offer.
    visitor.client.send(session, "I have found it").await?;
    let second_offer = desk.wait_for_offer(session).await?;
    desk.as_ann("POST", &format!("{path}/accept"), Some(json!({ "offer": second_offer }))).await?;
    wait::until("the conversation is open again", DEFAULT_TIMEOUT, async || {
        (desk.states(session).await.ok()? == ["open"]).then_some(())
    })
    .await?;

    check_mentions_and_declines(&desk, session).await
}

async fn check_mentions_and_declines(desk: &Desk, session: SessionId) -> anyhow::Result<()> {
    let seat = desk.as_ann("GET", "/v1/me/seat", None).await?;
    let ann_id: AgentId = seat["agent"].as_str().context("no agent")?.parse()?;
    ensure!(seat["open"] == json!([{ "session": session.to_string(), "conversation": 1 }]), "{seat}");
    let note = json!({ "note": { "text": "look at this", "mentions": [ann_id] } });
    desk.call_ok(&desk.owner, "POST", &format!("/v1/conversations/{session}/events"), Some(note)).await?;
    let seq = wait::until("ann gets the mention", DEFAULT_TIMEOUT, async || {
        desk.as_ann("GET", "/v1/me/seat", None).await.ok()?["mentions"][0]["seq"].as_u64()
    });
    let mention = format!("/v1/me/mentions/{session}/{}", seq.await?);
    for _ in 0..2 {
        desk.as_ann("DELETE", &mention, None).await?;
    }
    ensure!(desk.as_ann("GET", "/v1/me/seat", None).await?["mentions"] == json!([]));

    // An agent who is away gets no offers. A declined conversation waits for another agent.
    let (declined, offer, _visitor) = desk.create_offer("and me?").await?;
    desk.set_state("away").await?;
    let away_seat = desk.as_ann("GET", "/v1/me/seat", None).await?;
    ensure!(away_seat["connected"] == true && away_seat["state"] == "away", "{away_seat}");
    wait::until("the offer is withdrawn", DEFAULT_TIMEOUT, async || {
        let seat = desk.as_ann("GET", "/v1/me/seat", None).await.ok()?;
        (seat["offers"] == json!([])).then_some(())
    })
    .await?;
    let path = format!("/v1/conversations/{declined}");
    let late_decline =
        desk.call(&desk.ann_token, "POST", &format!("{path}/decline"), Some(json!({ "offer": offer }))).await?;
    ensure!(late_decline.status < 300 || late_decline.status == 409, "{}", late_decline.text());
    ensure!(desk.show(declined).await?["state"] == "waiting");
    desk.as_ann("POST", &format!("{path}/take"), Some(json!({ "conversation": 1 }))).await?;
    desk.ann.wait("ann is assigned although she is away", |received| received.assignee(declined)).await?;
    // A reopened conversation can be taken at once, and the agent who took it can close it at once.
    for round in 0..5 {
        desk.as_ann("POST", &format!("{path}/close"), Some(json!({}))).await?;
        desk.as_ann("POST", &format!("{path}/events"), Some(json!({ "reopen": { "conversation": 1 } }))).await?;
        let taken = desk.as_ann("POST", &format!("{path}/take"), Some(json!({ "conversation": 1 }))).await?;
        ensure!(taken["state"] == "open" && taken["agent"] == json!(ann_id), "{round}: {taken}");
    }
    let is_note =
        |event: &&proto::client::Event<'_>| matches!(&event.kind, EventKind::Act { act: Act::Note { .. }, .. });
    let notes = desk.ann.received.lock().events.iter().filter(is_note).count();
    ensure!(notes == 1, "her console must receive the note once");
    Ok(())
}
