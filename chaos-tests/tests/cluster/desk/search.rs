//! Tests search on a real cluster, including after a node is killed.

use crate::support::*;
use everdesk_client::Config;
use proto::client::{About, Act, Party};
use proto::ids::SessionId;
use proto::log::command::Target;
use proto::model::desk::Channel;
use std::collections::BTreeMap;
use std::time::Duration;

/// Indexes are filled in the background, and a node that has just started needs time.
const SEARCH_TIMEOUT: Duration = Duration::from_secs(60);
/// The number of visitors of the first site, which is enough for every shard to have a session.
const VISITORS: usize = 12;

struct Sites {
    cluster: Cluster,
    addrs: Vec<String>,
    visitors: Vec<(SessionId, Person)>,
    sue_token: String,
    eve_token: String,
}

impl Sites {
    /// Starts two sites where people write in Chinese and English.
    async fn start() -> anyhow::Result<Sites> {
        let cluster = Cluster::start(3).await?;
        admin_call(&cluster, "POST", "/admin/v1/sites", &json!({ "name": "shop" })).await?;
        let (_, sue_token) = add_account(&cluster, SITE, "sue", "supervisor").await?;
        let (_, eve_token) = add_account(&cluster, "shop", "eve", "supervisor").await?;
        let addrs: Vec<String> = cluster.nodes().iter().map(|node| node.client.clone()).collect();
        let mut visitors = Vec::new();
        for nth in 0..VISITORS {
            let (new, person) = Person::visitor(&cluster, nth % 3).await?;
            person.client.send(new.session, format!("我想申请退款，订单号是A{nth}")).await?;
            person.client.send(new.session, format!("Where are my {nth} parcels?")).await?;
            visitors.push((new.session, person));
        }
        let sites = Sites { cluster, addrs, visitors, sue_token, eve_token };
        sites.send_in_other_site("退款 parcel foreignsecret").await?;
        Ok(sites)
    }

    async fn send_in_other_site(&self, text: &str) -> anyhow::Result<()> {
        let new = http::create_visitor(&self.addrs[0], "shop").await?;
        let config = Config::new(self.cluster.clients_from(0), new.token.clone(), Party::Visitor(new.visitor));
        let visitor = Person::start(config);
        visitor.client.send(new.session, text).await?;
        visitor.check()
    }

    /// Returns the search result of one node, or `None` if it is unavailable at the moment.
    async fn find(&self, node_index: usize, token: &str, query: &str) -> anyhow::Result<Option<Value>> {
        let response = call(&self.addrs[node_index], token, "GET", &format!("/v1/search?{query}"), None).await?;
        match response.status {
            200 => Ok(Some(json_of(&response)?)),
            503 => Ok(None),
            other => anyhow::bail!("{query}: {other} {}", response.text()),
        }
    }

    /// Waits until a node's index is complete, and the search has `count` hits.
    async fn expect_hits(
        &self,
        node_index: usize,
        token: &str,
        query: &str,
        count: usize,
    ) -> anyhow::Result<Vec<Value>> {
        let mut last = None;
        let found = wait::until(query, SEARCH_TIMEOUT, async || {
            let found = self.find(node_index, token, query).await.ok().flatten()?;
            let hits = found["hits"].as_array()?.clone();
            let is_match = found["behind"] == 0 && hits.len() == count;
            last = Some(found);
            is_match.then_some(hits)
        });
        found.await.with_context(|| format!("n{}: expected {count} hits for {query}: {last:?}", node_index + 1))
    }

    /// Checks that these nodes find messages in both languages, and that each site finds only its own.
    async fn check_all_found(&self, nodes: &[usize], visitors: usize) -> anyhow::Result<()> {
        for node_index in nodes {
            let refunds =
                self.expect_hits(*node_index, &self.sue_token, &escaped("q=退款&limit=100"), visitors).await?;
            let parcels = self.expect_hits(*node_index, &self.sue_token, "q=parcel&limit=100", visitors).await?;
            for hit in refunds.iter().chain(&parcels) {
                let session: SessionId = hit["session"].as_str().context("no session")?.parse()?;
                ensure!(self.visitors.iter().any(|(visitor_session, _)| *visitor_session == session), "{hit}");
                let parts = hit["snippet"].as_array().context("no snippet")?;
                ensure!(parts.iter().any(|part| part["found"] == true), "{hit}");
                ensure!(!hit.to_string().contains("foreignsecret"), "{hit}");
            }
            self.expect_hits(*node_index, &self.sue_token, "q=foreignsecret", 0).await?;
            self.expect_hits(*node_index, &self.eve_token, "q=foreignsecret", 1).await?;
            self.expect_hits(*node_index, &self.eve_token, &escaped("q=退款"), 1).await?;
        }
        Ok(())
    }

    /// Checks that paging returns every hit once, newest first.
    async fn check_paging(&self, node_index: usize) -> anyhow::Result<()> {
        let (mut seen, mut after, mut previous_ts) = (std::collections::BTreeSet::new(), String::new(), u64::MAX);
        loop {
            let page = self
                .find(node_index, &self.sue_token, &format!("q=parcels&limit=5{after}"))
                .await?
                .context("the search is unavailable")?;
            for hit in page["hits"].as_array().context("no hits")? {
                let ts = hit["ts"].as_u64().context("no time")?;
                ensure!(ts <= previous_ts && seen.insert(hit["session"].to_string()), "{hit}");
                previous_ts = ts;
            }
            match page["next"].as_str() {
                Some(next) => after = format!("&after={next}"),
                None => break,
            }
        }
        ensure!(seen.len() == VISITORS, "{seen:?}");
        Ok(())
    }

    /// Searches after edits, recalls, notes, labels, ratings and a change of channel.
    async fn check_updates(&self) -> anyhow::Result<()> {
        let (session, visitor) = &self.visitors[0];
        let recalled = visitor.client.send(*session, "hurriedsecret").await?;
        let typo = visitor.client.send(*session, "wrongword").await?;
        self.expect_hits(0, &self.sue_token, "q=hurriedsecret", 1).await?;
        visitor.client.act(*session, Act::Recall { seq: recalled.seq }).await?;
        // The recall takes effect at once, because the text that is shown is read from the session.
        for node_index in 0..3 {
            let found = self
                .find(node_index, &self.sue_token, "q=hurriedsecret")
                .await?
                .context("the search is unavailable")?;
            ensure!(found["hits"] == json!([]), "{found}");
        }
        visitor.client.act(*session, Act::Edit { seq: typo.seq, text: "rightword".into() }).await?;
        let edited = self.expect_hits(1, &self.sue_token, "q=rightword", 1).await?;
        ensure!(edited[0]["seq"] == typo.seq && edited[0]["ts"] == typo.ts, "{edited:?}");
        self.expect_hits(1, &self.sue_token, "q=wrongword", 0).await?;
        let path = format!("/v1/conversations/{session}/events");
        for body in [json!({ "note": { "text": "an old friend" } }), json!({ "label": { "label": "vip" } })] {
            let done = call(&self.addrs[0], &self.sue_token, "POST", &path, Some(&body)).await?;
            ensure!(done.status == 200, "{}", done.text());
        }
        let notes = self.expect_hits(2, &self.sue_token, "q=friend&by=note", 1).await?;
        ensure!(notes[0]["by"] == "note" && notes[0]["labels"] == json!(["vip"]), "{notes:?}");
        self.expect_hits(2, &self.sue_token, "q=friend&by=visitor", 0).await?;
        self.expect_hits(0, &self.sue_token, "q=parcels&label=vip", 1).await?;
        self.expect_hits(0, &self.sue_token, "q=parcels&label=none", 0).await?;
        self.expect_hits(0, &self.sue_token, "q=parcels&state=waiting&limit=100", VISITORS).await?;
        self.expect_hits(0, &self.sue_token, "q=parcels&state=closed", 0).await?;
        self.expect_hits(0, &self.sue_token, "q=parcels&state=open,waiting&limit=100", VISITORS).await?;
        self.expect_hits(0, &self.sue_token, "q=parcels&state=snoozed,closed", 0).await?;
        self.expect_hits(0, &self.sue_token, "q=parcels&agent=a1", 0).await?;
        self.expect_hits(0, &self.sue_token, "q=parcels&team=t2", 0).await?;
        self.expect_hits(0, &self.sue_token, "q=parcels&to=1", 0).await?;
        visitor.client.act(*session, Act::Rate { conversation: 1, score: 2, comment: String::new() }).await?;
        self.expect_hits(0, &self.sue_token, "q=parcels&rating_max=2", 1).await?;
        self.expect_hits(0, &self.sue_token, "q=parcels&rating_min=2&rating_max=2", 1).await?;
        self.expect_hits(0, &self.sue_token, "q=parcels&rating_min=3", 0).await?;
        let (session, phone) = &self.visitors[1];
        let about = About { session: *session, team: None, facts: BTreeMap::new(), channel: Channel::APP, form: false };
        phone.client.about(about).await?;
        let by_app = self.expect_hits(1, &self.sue_token, "q=parcels&channel=app", 1).await?;
        ensure!(by_app[0]["session"] == session.to_string(), "{by_app:?}");
        self.expect_hits(1, &self.sue_token, "q=parcels&channel=web&limit=100", VISITORS - 1).await?;
        self.expect_hits(1, &self.sue_token, "q=parcels&channel=wechat", 0).await?;
        Ok(())
    }

    async fn check_invalid_queries(&self) -> anyhow::Result<()> {
        let long = format!("q={}", "a".repeat(513));
        for query in [
            "q=%3F%21",
            &long,
            "limit=0",
            "limit=101",
            "after=x",
            "agent=x",
            "state=x",
            "channel=radio",
            "rating_min=6",
            "rating_min=3&rating_max=2",
        ] {
            let response = call(&self.addrs[0], &self.sue_token, "GET", &format!("/v1/search?{query}"), None).await?;
            ensure!(response.status == 400, "{query}: {} {}", response.status, response.text());
        }
        Ok(())
    }

    async fn check_views(&self) -> anyhow::Result<()> {
        let view = json!({ "filters": { "q": "退款", "state": "open,waiting" }, "mine": true });
        let put =
            call(&self.addrs[0], &self.sue_token, "PUT", "/v1/views/refunds%20%26%20returns", Some(&view)).await?;
        ensure!(put.status == 200, "{}", put.text());
        // An update without `mine` creates no shared copy.
        let change = json!({ "filters": { "state": "open" } });
        let put =
            call(&self.addrs[0], &self.sue_token, "PUT", "/v1/views/refunds%20%26%20returns", Some(&change)).await?;
        ensure!(json_of(&put)?["filters"]["q"] == "退款", "{}", put.text());
        let invalid_view = json!({ "filters": { "agent": "nobody" } });
        let refused = call(&self.addrs[0], &self.sue_token, "PUT", "/v1/views/wrong", Some(&invalid_view)).await?;
        ensure!(refused.status == 422, "{}", refused.text());
        for (token, count) in [(&self.sue_token, 1), (&self.eve_token, 0)] {
            let list = json_of(&call(&self.addrs[1], token, "GET", "/v1/views", None).await?)?;
            let views = list["views"].as_array().context("no views")?;
            ensure!(views.len() == count && views.iter().all(|view| view["name"] == "refunds & returns"), "{list}");
        }
        let removed =
            call(&self.addrs[2], &self.sue_token, "DELETE", "/v1/views/refunds%20%26%20returns?mine=true", None)
                .await?;
        ensure!(removed.status == 204, "{}", removed.text());
        Ok(())
    }

    /// Returns the node that leads the first visitor's shard.
    async fn leader(&self) -> anyhow::Result<u64> {
        let shards = self.cluster.overview().await?.data_shards().count() as u32;
        let shard = Target::Session(self.visitors[0].0).shard(shards);
        let view = admin_call(&self.cluster, "GET", &format!("/admin/v1/shards/{shard}"), &json!({})).await?;
        Ok(view["leader"].as_str().context("no leader")?.trim_start_matches('n').parse()?)
    }
}

/// Percent-encodes the non-ASCII bytes of a query.
fn escaped(query: &str) -> String {
    let byte = |byte: u8| if byte.is_ascii() { char::from(byte).to_string() } else { format!("%{byte:02X}") };
    query.bytes().map(byte).collect()
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn search_works_on_every_node_and_catches_up_after_a_kill() -> anyhow::Result<()> {
    let mut sites = Sites::start().await?;
    sites.check_all_found(&[0, 1, 2], VISITORS).await?;
    sites.check_paging(1).await?;
    sites.check_updates().await?;
    sites.check_invalid_queries().await?;
    sites.check_views().await?;

    let leader = sites.leader().await?;
    sites.cluster.kill(leader);
    let others: Vec<usize> = (0..3).filter(|node_index| *node_index as u64 + 1 != leader).collect();
    sites.check_all_found(&others, VISITORS).await?;
    // The dead node's indexes have to catch up with the messages that are sent meanwhile.
    let (session, visitor) = &sites.visitors[0];
    visitor.client.send(*session, "退款 parcel again").await?;
    sites.check_all_found(&others, VISITORS + 1).await?;
    sites.cluster.restart(&[leader]).await?;
    sites.check_all_found(&[0, 1, 2], VISITORS + 1).await?;
    // Drain the other nodes, so that the restarted node answers from its own indexes.
    for node_index in &others {
        sites.cluster.command(&["admin", "drain", &format!("n{}", node_index + 1)], "").await?;
    }
    let shard_count = sites.cluster.overview().await?.data_shards().count();
    let leads_all = wait::until("the restarted node leads every data shard", SEARCH_TIMEOUT, async || {
        (sites.cluster.overview().await.ok()?.led_by(leader).len() >= shard_count).then_some(())
    });
    leads_all.await?;
    sites.check_all_found(&[leader as usize - 1], VISITORS + 1).await?;
    for (_, visitor) in &sites.visitors {
        visitor.check()?;
    }
    Ok(())
}
