//! Tests the search filters. Each finds exactly the matching conversations, on every node and in saved views.
//! Invariant: each session here has only one conversation, so that no filter is ambiguous.

use crate::support::*;
use proto::client::{About, Act};
use proto::ids::{SessionId, TeamId};
use proto::model::desk::Channel;
use std::collections::BTreeSet;
use std::time::Duration;

const SEARCH_TIMEOUT: Duration = Duration::from_secs(60);

/// Four conversations whose visitors wrote "kiwi". The checks refer to them by index:
/// - 0 was routed to team 1. It is assigned to ann, open and labelled `vip`.
/// - 1 came from an app, without a team. It was assigned to bob, and is closed and rated 2.
/// - 2 waits for team 2, which has no agents.
/// - 3 was routed to team 1. It was assigned to ann, and is closed, labelled `late` and rated 5.
struct Conversations {
    cluster: Cluster,
    ann: AgentId,
    bob: AgentId,
    ann_token: String,
    sue_token: String,
    consoles: [Person; 2],
    /// The session, visitor and message time of each conversation, in the order above.
    all: Vec<(SessionId, Person, u64)>,
}

impl Conversations {
    async fn start() -> anyhow::Result<Conversations> {
        let cluster = Cluster::start(3).await?;
        let (_, sue_token) = add_account(&cluster, SITE, "sue", "supervisor").await?;
        let (_, owner) = add_account(&cluster, SITE, "olga", "owner").await?;
        let (ann, ann_token) = add_account(&cluster, SITE, "ann", "agent").await?;
        let (bob, _) = add_account(&cluster, SITE, "bob", "agent").await?;
        for team in ["t1", "t2"] {
            call_ok(&cluster, &owner, "PUT", &format!("/v1/teams/{team}"), Some(json!({ "name": team }))).await?;
        }
        let seat = json!({ "capacity": 9, "teams": ["t1"] });
        call_ok(&cluster, &owner, "PUT", &format!("/v1/seats/{ann}"), Some(seat)).await?;
        let (_, ann_console) = Person::agent(&cluster, "ann", PASSWORD, 1).await?;
        let (_, bob_console) = Person::agent(&cluster, "bob", PASSWORD, 2).await?;
        let mut conversations = Conversations {
            cluster,
            ann,
            bob,
            ann_token,
            sue_token,
            consoles: [ann_console, bob_console],
            all: Vec::new(),
        };
        conversations.create_conversations().await?;
        Ok(conversations)
    }

    async fn create_conversations(&mut self) -> anyhow::Result<()> {
        for (team, channel, agent) in [
            (Some(TeamId(1)), Channel::WEB, Some(self.ann)),
            (None, Channel::APP, Some(self.bob)),
            (Some(TeamId(2)), Channel::WEB, None),
            (Some(TeamId(1)), Channel::WEB, Some(self.ann)),
        ] {
            let (new, visitor) = Person::visitor(&self.cluster, self.all.len()).await?;
            let session = new.session;
            visitor
                .client
                .about(About { session, team, facts: std::collections::BTreeMap::new(), channel, form: false })
                .await?;
            let ts = visitor.client.send(session, "kiwi").await?.ts;
            if let Some(agent) = agent {
                let console = &self.consoles[usize::from(agent == self.bob)];
                console
                    .wait("the agent is assigned", |received| (received.assignee(session) == Some(agent)).then_some(()))
                    .await?;
            }
            ensure!(self.all.last().is_none_or(|(_, _, before)| *before < ts), "two messages have the same timestamp");
            self.all.push((session, visitor, ts));
            // Pause so that the next message gets a later timestamp.
            wait::pause(Duration::from_millis(20)).await;
        }
        let [(first_session, ..), (second_session, second_visitor, _), _, (fourth_session, fourth_visitor, _)] =
            self.all.as_slice()
        else {
            anyhow::bail!("expected four conversations")
        };
        let [ann, bob] = &self.consoles;
        ann.client.send(*first_session, "melon").await?;
        ann.client.act(*first_session, Act::Label { label: "vip".into(), on: true }).await?;
        ann.client.act(*fourth_session, Act::Label { label: "late".into(), on: true }).await?;
        for (agent, session, visitor, score) in
            [(bob, second_session, second_visitor, 2), (ann, fourth_session, fourth_visitor, 5)]
        {
            agent.client.close(*session).await?;
            visitor.client.act(*session, Act::Rate { conversation: 1, score, comment: String::new() }).await?;
        }
        Ok(())
    }

    /// Waits until a node's index is complete, and the search finds exactly the `expected` conversations.
    async fn expect_hits(&self, addr: &str, query: &str, expected: &[usize]) -> anyhow::Result<()> {
        let mut last_result = None;
        let wanted: BTreeSet<usize> = expected.iter().copied().collect();
        let matched = wait::until(query, SEARCH_TIMEOUT, async || {
            let response =
                call(addr, &self.sue_token, "GET", &format!("/v1/search?limit=100&{query}"), None).await.ok()?;
            let found = json_of(&response).ok()?;
            let index_of =
                |hit: &Value| self.all.iter().position(|(session, ..)| hit["session"] == session.to_string());
            let hits: Option<Vec<usize>> = found["hits"].as_array().and_then(|all| all.iter().map(index_of).collect());
            let is_complete = response.status == 200 && found["behind"] == 0;
            last_result = Some(found);
            let hits = hits.filter(|_| is_complete)?;
            (hits.len() == wanted.len() && hits.into_iter().collect::<BTreeSet<_>>() == wanted).then_some(())
        });
        matched.await.with_context(|| format!("{addr}: {query}: {expected:?} expected: {last_result:?}"))
    }

    /// Tries each filter alone, and some of them together.
    async fn check_filters(&self, addrs: &[String]) -> anyhow::Result<()> {
        let (ann, bob) = (self.ann, self.bob);
        let sent_at: Vec<u64> = self.all.iter().map(|(_, _, ts)| *ts).collect();
        for addr in addrs {
            self.expect_hits(addr, "q=kiwi", &[0, 1, 2, 3]).await?;
            self.expect_hits(addr, "q=melon", &[0]).await?;
        }
        let expected: Vec<(String, &[usize])> = vec![
            (format!("agent={ann}"), &[0, 3]),
            (format!("agent={bob}"), &[1]),
            ("agent=a999".into(), &[]),
            ("team=t1".into(), &[0, 3]),
            ("team=t2".into(), &[2]),
            ("team=t9".into(), &[]),
            ("label=vip".into(), &[0]),
            ("label=late".into(), &[3]),
            ("label=none".into(), &[]),
            ("state=open".into(), &[0]),
            ("state=waiting".into(), &[2]),
            ("state=closed".into(), &[1, 3]),
            ("channel=web".into(), &[0, 2, 3]),
            ("channel=app".into(), &[1]),
            ("channel=wechat".into(), &[]),
            (format!("from={}", sent_at[2]), &[2, 3]),
            (format!("to={}", sent_at[2]), &[0, 1]),
            (format!("from={}&to={}", sent_at[1], sent_at[3]), &[1, 2]),
            (format!("from={}", sent_at[3] + 1), &[]),
            ("rating_min=3".into(), &[3]),
            ("rating_max=3".into(), &[1]),
            ("rating_min=1".into(), &[1, 3]),
            ("rating_min=2&rating_max=2".into(), &[1]),
            ("rating_min=3&rating_max=4".into(), &[]),
            ("by=visitor".into(), &[0, 1, 2, 3]),
            ("by=agent".into(), &[]),
            (format!("agent={ann}&state=closed"), &[3]),
            (format!("agent={bob}&state=open"), &[]),
            (format!("team=t1&label=vip&channel=web&to={}", sent_at[1]), &[0]),
        ];
        for (at, (filter, found)) in expected.iter().enumerate() {
            self.expect_hits(&addrs[at % addrs.len()], &format!("q=kiwi&{filter}"), found).await?;
        }
        self.expect_hits(&addrs[0], "q=melon&by=agent", &[0]).await?;
        self.expect_hits(&addrs[0], "q=melon&by=visitor", &[]).await?;
        // Filters also work without search terms.
        self.expect_hits(&addrs[0], "by=visitor&state=waiting", &[2]).await
    }

    /// Checks that saved views are listed for the agents who may use them, and that their filters match.
    async fn check_views(&self) -> anyhow::Result<()> {
        let ann = self.ann;
        for (token, name, body) in [
            (
                &self.sue_token,
                "done",
                json!({ "filters": { "q": "kiwi", "agent": ann.to_string(), "state": "closed" } }),
            ),
            (&self.sue_token, "bad", json!({ "filters": { "rating_max": 2, "by": "visitor" }, "mine": true })),
            (
                &self.ann_token,
                "vips",
                json!({ "filters": { "q": "kiwi", "label": "vip", "team": "t1" }, "mine": true }),
            ),
        ] {
            call_ok(&self.cluster, token, "PUT", &format!("/v1/views/{name}"), Some(body)).await?;
        }
        let addrs: Vec<&str> = self.cluster.members().map(|node| node.client.as_str()).collect();
        for (at, (token, expected)) in [
            (&self.sue_token, [("bad", true, vec![1]), ("done", false, vec![3])]),
            (&self.ann_token, [("vips", true, vec![0]), ("done", false, vec![3])]),
        ]
        .iter()
        .enumerate()
        {
            let list = call_ok(&self.cluster, token, "GET", "/v1/views", None).await?;
            let views = list["views"].as_array().context("no views")?;
            ensure!(views.len() == expected.len(), "{list}");
            for (view, (name, mine, found)) in views.iter().zip(expected) {
                ensure!(view["name"] == *name && view["mine"] == *mine, "{list}");
                self.expect_hits(addrs[at], &query_of(&view["filters"])?, found).await?;
            }
        }
        Ok(())
    }
}

/// Returns a view's filters as a query.
fn query_of(filters: &Value) -> anyhow::Result<String> {
    let filters = filters.as_object().context("no filters")?;
    let text = |value: &Value| value.as_str().map_or_else(|| value.to_string(), str::to_owned);
    let set_filters = filters.iter().filter(|(_, value)| !value.is_null());
    let parts: Vec<String> = set_filters.map(|(name, value)| format!("{name}={}", text(value))).collect();
    ensure!(!parts.is_empty(), "a view without a filter");
    Ok(parts.join("&"))
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn search_filters_match_exactly_even_after_a_failover() -> anyhow::Result<()> {
    let mut conversations = Conversations::start().await?;
    let addrs: Vec<String> = conversations.cluster.nodes().iter().map(|node| node.client.clone()).collect();
    conversations.check_filters(&addrs).await?;
    conversations.check_views().await?;
    conversations.cluster.kill(3);
    conversations.check_filters(&addrs[..2]).await?;

    // Filter results reflect changes to a conversation.
    let (first_session, ..) = &conversations.all[0];
    let ann = &conversations.consoles[0];
    ann.client.act(*first_session, Act::Label { label: "vip".into(), on: false }).await?;
    ann.client.close(*first_session).await?;
    for (filter, found) in
        [("label=vip", [].as_slice()), ("state=open", &[]), ("state=closed", &[0, 1, 3]), ("state=waiting", &[2])]
    {
        conversations.expect_hits(&addrs[1], &format!("q=kiwi&{filter}"), found).await?;
    }
    conversations.cluster.restart(&[3]).await?;
    conversations.expect_hits(&addrs[2], &format!("q=kiwi&agent={}&state=closed", conversations.ann), &[0, 3]).await?;
    conversations.all.iter().try_for_each(|(_, visitor, _)| visitor.check())
}
