//! Tests that an operator can move a session between agents while both sides write and a node dies.

use anyhow::{Context, bail, ensure};
use harness::cluster::Cluster;
use harness::http::{Connection, header};
use harness::person::{DEFAULT_TIMEOUT, Person, Received};
use harness::wait;
use parking_lot::Mutex;
use proto::client::{EventKind, HistoryFrom, Party};
use proto::ids::AgentId;
use serde_json::{Value, json};

const PASSWORD: &str = "correct horse battery staple";
const MOVES: u64 = 20;
/// The number of the move before which the leader of the session's shard is killed.
const KILL_AT: u64 = 10;

async fn wait_for_seq(person: &Person, seq: u64) -> anyhow::Result<()> {
    let has_seq = |received: &Received| received.events.iter().any(|event| event.seq == seq).then_some(());
    person.wait(&format!("seq {seq} is received"), has_seq).await
}

/// Moves the session through a node's admin API. Returns the status and body of the response.
async fn move_to(cluster: &Cluster, number: u64, session: &str, agent: &str) -> anyhow::Result<(u16, Value)> {
    let bearer = format!("Bearer {}", cluster.admin_token()?);
    let headers = [("Connection", "close"), ("Authorization", &bearer), ("Content-Type", "application/json")];
    let (path, body) = (format!("/admin/v1/sessions/{session}/move"), json!({ "agent": agent }).to_string());
    let mut connection = Connection::open(&cluster.node(number).admin).await?;
    let response = connection.request("POST", &path, &headers, body.as_bytes()).await?;
    ensure!(header(&response.head, "content-type").is_some_and(|kind| kind.contains("json")), "{}", response.text());
    Ok((response.status, serde_json::from_slice(&response.body)?))
}

/// Runs a command until it succeeds, because shards briefly have no leader after a node is killed or restarted.
async fn run(cluster: &Cluster, args: &[&str]) -> anyhow::Result<String> {
    wait::until("the command succeeds", DEFAULT_TIMEOUT, async || cluster.command(args, "").await.ok()).await
}

/// A session cannot be moved to an agent who does not exist, is offline, or belongs to another site.
async fn check_refused(cluster: &Cluster, session: &str) -> anyhow::Result<()> {
    ensure!(move_to(cluster, 1, session, "a999999").await?.0 == 404, "a move to an unknown agent must return 404");
    let listed: Value = serde_json::from_str(&cluster.command(&["admin", "agents", "list", "--json"], "").await?)?;
    let cyd = listed["agents"].as_array().and_then(|all| all.iter().find(|agent| agent["name"] == "cyd"));
    let cyd = cyd.and_then(|cyd| cyd["agent"].as_str()).context("agent cyd is not listed")?;
    let (status, problem) = move_to(cluster, 2, session, cyd).await?;
    ensure!(
        status == 422 && problem["detail"].as_str().is_some_and(|reason| reason.contains("not online")),
        "{problem}"
    );
    cluster.command(&["site", "add", "elsewhere"], "").await?;
    cluster.command(&["agent", "add", "--site", "elsewhere", "--name", "eve", "--password-stdin"], PASSWORD).await?;
    let listed: Value = serde_json::from_str(
        &cluster.command(&["admin", "agents", "list", "--site", "elsewhere", "--json"], "").await?,
    )?;
    let eve = listed["agents"][0]["agent"].as_str().context("agent eve is not listed")?;
    ensure!(move_to(cluster, 2, session, eve).await?.0 == 422, "a move to another site's agent must return 422");
    Ok(())
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn moved_session_has_one_agent_at_a_time_despite_a_failover() -> anyhow::Result<()> {
    let mut cluster = Cluster::start(3).await?;
    for name in ["ann", "bob", "cyd"] {
        cluster.add_agent(name, PASSWORD).await?;
    }
    let agents =
        [Person::agent(&cluster, "ann", PASSWORD, 1).await?, Person::agent(&cluster, "bob", PASSWORD, 2).await?];
    let (created, visitor) = Person::visitor(&cluster, 0).await?;
    let (session_id, session) = (created.session, created.session.to_string());
    let acked = Mutex::new(vec![(visitor.client.send(session_id, "0").await?.seq, "0".to_owned())]);
    let first = wait::until("an agent has the session", DEFAULT_TIMEOUT, async || {
        (0..2).find(|at| {
            agents[*at].1.received.lock().events.iter().any(|event| matches!(event.kind, EventKind::Assigned { .. }))
        })
    });
    let mut current_agent = first.await?;

    check_refused(&cluster, &session).await?;
    let mut killed_node = None;
    for round in 1..=MOVES {
        if round == KILL_AT {
            let text = run(&cluster, &["admin", "sessions", "show", &session, "--json"]).await?;
            let leader = serde_json::from_str::<Value>(&text)?["leader"].as_str().context("no leader")?.to_owned();
            let leader: u64 = leader.trim_start_matches('n').parse()?;
            cluster.kill(leader);
            killed_node = Some(leader);
        }
        let target = 1 - current_agent;
        let number = (1..=3).map(|n| 1 + (round + n) % 3).find(|n| killed_node != Some(*n)).context("no node")?;
        let moving = wait::until("the session is moved", DEFAULT_TIMEOUT, async || {
            match move_to(&cluster, number, &session, &agents[target].0.to_string()).await {
                Ok((200, view)) => Some(view),
                _ => None,
            }
        });
        let text = format!("visitor {round}");
        let (view, ack) = tokio::join!(moving, visitor.client.send(session_id, text.clone()));
        let (view, ack) = (view?, ack?);
        acked.lock().push((ack.seq, text));
        ensure!(view["agent"] == agents[target].0.to_string() && view["state"] == "open", "{view}");
        let from = view["open_from"].as_u64().context("no open_from")?;
        wait_for_seq(&agents[target].1, from).await.context("the new agent did not receive the conversation")?;
        let text = format!("agent {round}");
        let seq =
            agents[target].1.client.send(session_id, text.clone()).await.context("the new agent cannot answer")?.seq;
        acked.lock().push((seq, text));
        match agents[current_agent].1.client.send(session_id, "still mine?").await {
            Err(error) if error.to_string().contains("not yours") => {}
            other => bail!("the previous agent can still write: {other:?}"),
        }
        current_agent = target;
    }
    let command = ["admin", "sessions", "move", &session, "--agent", &agents[1 - current_agent].0.to_string()];
    if let Some(number) = killed_node {
        cluster.restart(&[number]).await?;
    }
    let output = run(&cluster, &command).await?;
    let assignee = &agents[1 - current_agent];
    ensure!(output.contains(&assignee.0.to_string()), "{output}");
    let view: Value = serde_json::from_str(&run(&cluster, &["admin", "sessions", "show", &session, "--json"]).await?)?;
    wait_for_seq(&assignee.1, view["open_from"].as_u64().context("no open_from")?).await?;
    let closed = wait::until("the last agent closes it", DEFAULT_TIMEOUT, async || {
        assignee.1.client.close(session_id).await.ok()
    });
    closed.await?;
    let (status, output) = move_to(&cluster, 1, &session, &agents[0].0.to_string()).await?;
    ensure!(
        status == 422 && output["detail"].as_str().is_some_and(|reason| reason.contains("no conversation")),
        "{output}"
    );
    check(&visitor, &agents, session_id, &acked.into_inner()).await
}

/// Checks that each acked message is stored at its acked seq, that only the assigned agent wrote, and that this agent
/// received every event.
async fn check(
    visitor: &Person,
    agents: &[(AgentId, Person)],
    session: proto::ids::SessionId,
    acked: &[(u64, String)],
) -> anyhow::Result<()> {
    let history = visitor.client.history(session, HistoryFrom::After(0), Some(200)).await?;
    let (mut assignee, mut moves) = (None, 0);
    for (event, seq) in history.events.iter().zip(1..) {
        ensure!(event.seq == seq, "got seq {}, expected {seq}", event.seq);
        match &event.kind {
            EventKind::Assigned { agent, .. } => {
                ensure!(assignee != Some(*agent), "{agent} was assigned twice in a row");
                moves += u64::from(assignee.replace(*agent).is_some());
            }
            EventKind::Message { from: Party::Agent(agent), .. } => {
                ensure!(assignee == Some(*agent), "{agent} wrote seq {seq} without being assigned")
            }
            EventKind::Closed { .. } | EventKind::Queued { .. } => assignee = None,
            _ => {}
        }
        // Both agents receive the event that moves the session. The first agent also receives the events from before
        // the first assignment.
        for (agent, person) in agents.iter().filter(|(agent, _)| assignee == Some(*agent)) {
            wait_for_seq(person, seq).await.with_context(|| format!("{agent} has the session"))?;
        }
    }
    ensure!(moves == MOVES + 1 && assignee.is_none(), "{moves} moves, final assignee: {assignee:?}");
    for (seq, text) in acked {
        let event = history.events.iter().find(|event| event.seq == *seq).context("an acked message is lost")?;
        ensure!(
            matches!(&event.kind, EventKind::Message { text: stored, .. } if stored == text),
            "{event:?} is not {text}"
        );
    }
    let messages = history.events.iter().filter(|event| matches!(event.kind, EventKind::Message { .. })).count();
    ensure!(messages == acked.len(), "{messages} messages, {} acked", acked.len());
    agents.iter().map(|(_, person)| person).chain([visitor]).try_for_each(Person::check)?;
    println!("{moves} moves, {messages} messages, {} events", history.events.len());
    Ok(())
}
