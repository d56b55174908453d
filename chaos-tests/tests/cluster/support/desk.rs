//! Starts a site for the tests of its API.

use crate::support::*;
use everdesk_client::ClientError;
use proto::client::ErrorCode;
use proto::ids::{SessionId, VisitorId};

/// A site with an owner and one online agent, ann.
pub struct Desk {
    pub cluster: Cluster,
    /// The owner's login token.
    pub owner: String,
    pub ann_token: String,
    pub ann: Person,
}

impl Desk {
    pub async fn start(args: &[&str]) -> anyhow::Result<Desk> {
        let cluster = Cluster::start_with(3, args).await?;
        let (_, owner) = add_account(&cluster, SITE, "olga", "owner").await?;
        let (_, ann_token) = add_account(&cluster, SITE, "ann", "agent").await?;
        let (_, ann) = Person::agent(&cluster, "ann", PASSWORD, 1).await?;
        let desk = Desk { cluster, owner, ann_token, ann };
        desk.wait_online(1).await?;
        Ok(desk)
    }

    /// Waits until this many agents can be assigned conversations, which takes a moment after they log in.
    pub async fn wait_online(&self, agents: usize) -> anyhow::Result<()> {
        let online = wait::until("the agents are online", DEFAULT_TIMEOUT, async || {
            let desk = self.call_ok(&self.owner, "GET", "/v1/desk", None).await.ok()?;
            let seats = desk["seats"].as_array()?.iter().filter(|seat| seat["state"] == "online");
            (seats.count() >= agents).then_some(())
        });
        online.await
    }

    /// Sends a request to each node in turn, until one returns a status other than 503.
    pub async fn call(&self, token: &str, method: &str, path: &str, body: Option<Value>) -> anyhow::Result<Answer> {
        call_any(&self.cluster, token, method, path, body).await
    }

    pub async fn call_ok(&self, token: &str, method: &str, path: &str, body: Option<Value>) -> anyhow::Result<Value> {
        call_ok(&self.cluster, token, method, path, body).await
    }

    /// Creates a visitor who sends this text, and has ann reply.
    pub async fn start_chat(&self, text: &str) -> anyhow::Result<(SessionId, VisitorId, Person)> {
        let (new, visitor) = Person::visitor(&self.cluster, 2).await?;
        visitor.client.send(new.session, text).await?;
        self.ann.wait("ann is assigned", |received| received.assignee(new.session)).await?;
        self.ann.client.send(new.session, format!("about {text}?")).await?;
        Ok((new.session, new.visitor, visitor))
    }

    pub async fn show(&self, session: SessionId) -> anyhow::Result<Value> {
        self.call_ok(&self.owner, "GET", &format!("/v1/conversations/{session}"), None).await
    }

    /// Returns everything that the API exposes about a session and its visitor.
    pub async fn all_texts(&self, session: SessionId, visitor: VisitorId) -> anyhow::Result<String> {
        let mut all = String::new();
        for path in [
            format!("/v1/conversations/{session}"),
            format!("/v1/conversations/{session}/events?limit=200"),
            format!("/v1/conversations/{session}/transcript?notes=true"),
            format!("/v1/visitors/{visitor}/export?notes=true&third_parties=true"),
            "/v1/events".to_owned(),
        ] {
            let response = self.call(&self.owner, "GET", &path, None).await?;
            ensure!(response.status == 200, "{path}: {}", response.text());
            all.push_str(&response.text());
        }
        Ok(all)
    }
}

/// Returns the error code of a refused request. Fails on any other result.
pub fn code<T: std::fmt::Debug>(refused: Result<T, ClientError>) -> anyhow::Result<ErrorCode> {
    match refused {
        Err(ClientError::Refused(info)) => Ok(info.code),
        other => anyhow::bail!("expected a refusal, got {other:?}"),
    }
}
