//! Runs a node on a simulated machine: everything except HTTP. Compiled with the feature `sim` only.
//! Invariant: sockets and calls use the code of a real node.

use crate::startup::tasks::{Services, start_with_hooks};
use anyhow::Context;
use cluster::node::{ClusterNode, NodeConfig, Storage};
use cluster::transport::{Listener, Socket as Stream};
use futures_util::future::poll_fn;
use futures_util::{SinkExt, StreamExt};
use node_admin::api::verdict::{Health, assess};
use node_api::gateway::new_visitor;
use node_base::util::secrets;
use node_search::Indexes;
use node_sockets::connection::{Socket, error_of, take};
use node_sockets::push::Hub;
use proto::client::ErrorInfo;
use proto::ids::{AgentId, NodeId, SessionId, SiteId, TeamId};
use proto::log::command::{Command, MetaCommand, NodeState, Party, Target};
use proto::model::agent::AgentChange;
use proto::model::desk::{SeatRules, TeamRules};
use proto::peer::{MetaReply, Page, Refused, ShardCall, ShardReply};
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};
use std::sync::Arc;
use std::task::Poll;
use std::time::Duration;
use tokio::io::{AsyncBufReadExt, AsyncWriteExt, BufReader};
use tokio::runtime::Handle;
use tokio_tungstenite::WebSocketStream;
use tokio_tungstenite::tungstenite::Message;
use tokio_tungstenite::tungstenite::handshake::server::{ErrorResponse, Request, Response};

/// How long a call may wait for the cluster.
const META_TIMEOUT: Duration = Duration::from_secs(5);
/// The maximum length of a call's line, in bytes.
const LINE_BYTES_MAX: usize = 4 << 10;
/// The maximum number of steps of an erasure. Several are needed if a conversation begins meanwhile or the session has
/// many events.
const ERASE_TRIES: usize = 20;
/// The stored password of every agent in a simulation. It is never checked, because the real hash is deliberately slow.
const NO_PASSWORD: &str = "none";

/// The requests that real nodes receive over HTTP. Each request and response is one line of JSON. The response is
/// `{"ok":...}`, `{"refused":CODE}` for a permanent refusal, or `{"unknown":...}` if the outcome is unknown.
#[derive(Debug, Clone, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Call {
    Visitor {
        site: String,
    },
    AddAgent {
        site: String,
        name: String,
    },
    Login {
        site: String,
        name: String,
    },
    JoinToken,
    /// Creates a team for all agents. They are offered each conversation and have `accept_ms` to accept it. With 0,
    /// conversations are assigned without an offer.
    SetTeam {
        site: String,
        accept_ms: u32,
    },
    /// Puts an agent into that team.
    SetSeat {
        site: String,
        agent: String,
        capacity: u32,
    },
    /// Erases all events of a session and all data about its visitor.
    Erase {
        session: String,
    },
    Move {
        session: String,
        agent: String,
    },
    SetNode {
        node: u32,
        drain: bool,
    },
    Transfer {
        shard: u32,
        node: u32,
    },
    Status,
}

/// Whether `everdesk status` on this node would report `HEALTHY`.
pub async fn is_healthy(cluster: &ClusterNode) -> bool {
    let (nodes, shards, links) = node_admin::api::nodes::collect_status(cluster).await;
    assess(&nodes, &shards, links, Vec::new()).state == Health::Healthy
}

/// A running node.
pub struct SimNode {
    pub cluster: Arc<ClusterNode>,
    hub: Arc<Hub>,
}

impl SimNode {
    /// Starts the node. Its tasks run on the current runtime and end with it.
    /// # Errors
    /// Those of `ClusterNode::start`.
    pub async fn start(config: NodeConfig, storage: Storage, peers: Listener) -> anyhow::Result<Arc<SimNode>> {
        let hub = Hub::new(Handle::current());
        let make_hooks = start_with_hooks(hub.clone(), false, Services::offline(), Indexes::new(None));
        let no_password = || Ok(NO_PASSWORD.to_owned());
        let cluster = ClusterNode::start(config, Some(storage), peers, make_hooks, no_password).await?;
        hub.attach(&cluster);
        Ok(Arc::new(SimNode { cluster, hub }))
    }

    /// Serves client sockets forever.
    pub async fn serve_clients(self: Arc<Self>, listener: Listener) {
        while let Ok(stream) = listener.accept().await {
            let node = self.clone();
            self.hub.spawn(async move { node.client(stream).await });
        }
    }

    async fn client(&self, stream: Stream) {
        #[expect(clippy::result_large_err, reason = "the library's type")]
        let accept_protocol = |request: &Request, mut response: Response| -> Result<Response, ErrorResponse> {
            if let Some(offered) = request.headers().get("sec-websocket-protocol") {
                response.headers_mut().insert("sec-websocket-protocol", offered.clone());
            }
            Ok(response)
        };
        let Ok(stream) = tokio_tungstenite::accept_hdr_async(stream, accept_protocol).await else { return };
        let socket = Socket::new(self.hub.clone(), None, None, Default::default());
        if self.hub.opened(&socket) {
            pump(stream, &socket).await;
            self.hub.closed(&socket);
        }
    }

    /// Answers calls forever.
    pub async fn serve_calls(self: Arc<Self>, listener: Listener) {
        while let Ok(stream) = listener.accept().await {
            let node = self.clone();
            self.hub.spawn(async move {
                // A caller that has disconnected needs no answer.
                let _ = node.answer(stream).await;
            });
        }
    }

    async fn answer(&self, stream: Stream) -> anyhow::Result<()> {
        let mut stream = BufReader::new(stream);
        let mut line = String::new();
        stream.read_line(&mut line).await?;
        anyhow::ensure!(line.len() <= LINE_BYTES_MAX, "a line that long is no call");
        let call: Call = serde_json::from_str(&line)?;
        let answer = self.handle_call(call).await.unwrap_or_else(|error| json!({ "unknown": format!("{error:#}") }));
        stream.write_all(format!("{answer}\n").as_bytes()).await?;
        stream.flush().await?;
        Ok(())
    }

    async fn handle_call(&self, call: Call) -> anyhow::Result<Value> {
        match call {
            Call::Visitor { site } => Ok(to_response(new_visitor(&self.cluster, &site).await)),
            Call::AddAgent { site, name } => {
                let password = NO_PASSWORD.to_owned();
                Ok(self.meta(MetaCommand::AddAgent { site, name, password }).await)
            }
            Call::Login { site, name } => self.log_in(&site, name).await,
            Call::JoinToken => {
                let secret = secrets::mint_plain_token("join")?;
                let token = secrets::Secret::new(format!("{}.{}", secret.expose(), self.cluster.join_pins()));
                let add = MetaCommand::CreateJoinToken { token: token.hash(), expires_ms: u64::MAX };
                let done = self.meta(add).await;
                Ok(if done.get("ok").is_some() { json!({ "ok": token.expose() }) } else { done })
            }
            Call::Erase { session } => self.erase(session.parse()?).await,
            Call::Move { session, agent } => self.move_session(session.parse()?, agent.parse()?).await,
            Call::SetTeam { site, accept_ms } => {
                let rules = TeamRules { name: "all".to_owned(), accept_ms, hashed: true, ..TeamRules::default() };
                let rules = Some(rules);
                self.propose_at_desk(&site, |site| Command::PutTeam { site, team: TeamId(1), rules }).await
            }
            Call::SetSeat { site, agent, capacity } => {
                let agent = agent.parse()?;
                let teams = vec![TeamId(1)];
                let rules = SeatRules { capacity, teams, channels: Vec::new(), skills: Vec::new() };
                self.propose_at_desk(&site, |site| Command::PutSeat { site, agent, rules }).await
            }
            Call::SetNode { node, drain } => {
                let state = if drain { NodeState::Draining } else { NodeState::Active };
                Ok(self.meta(MetaCommand::SetNodeState { node: NodeId(node), state }).await)
            }
            Call::Transfer { shard, node } => {
                let done = self.cluster.transfer(proto::ids::ShardId(shard), NodeId(node)).await;
                Ok(done.map_or_else(|error| json!({ "refused": error.to_string() }), |()| json!({ "ok": null })))
            }
            Call::Status => Ok(json!({ "ok": self.status() })),
        }
    }

    async fn meta(&self, command: MetaCommand) -> Value {
        match self.cluster.meta_propose(command, META_TIMEOUT).await {
            MetaReply::Refused { reason } => json!({ "refused": reason }),
            MetaReply::Unknown | MetaReply::NotLeader { .. } => json!({ "unknown": "meta" }),
            _ => json!({ "ok": null }),
        }
    }

    #[allow(clippy::disallowed_methods, reason = "the simulation has no HTTP routes, and its agents enter no password")]
    async fn log_in(&self, site: &str, name: String) -> anyhow::Result<Value> {
        self.cluster.meta_catch_up(META_TIMEOUT).await;
        let found = self.cluster.with_meta(|state| {
            let (site, _) = state.site_by_name(site)?;
            state.agent_by_name(site, &name).map(|(agent, _)| (agent, site, state.generation(agent)))
        });
        let (agent, site, generation) = found.flatten().context("no such agent here yet")?;
        let token = secrets::mint_agent_token(agent, generation, secrets::Proof::Password)?;
        let change = AgentChange::LogIn { site, name, token: token.hash(), device: String::new() };
        let command = Command::Agent { agent, change: Box::new(change) };
        let router = &self.cluster.router;
        Ok(to_response(match router.call(router.shard_of(Target::Agent(agent)), ShardCall::Propose(command)).await {
            ShardReply::Done => Ok(json!({ "agent": agent.to_string(), "token": token.expose() })),
            reply => Err(error_of(&reply)),
        }))
    }

    async fn propose_at_desk(&self, site: &str, command: impl FnOnce(SiteId) -> Command) -> anyhow::Result<Value> {
        let found = self.cluster.with_meta(|state| state.site_by_name(site).map(|(site, _)| site));
        let site = found.flatten().context("no such site here yet")?;
        let router = &self.cluster.router;
        let reply = router.call(router.shard_of(Target::Desk(site)), ShardCall::Propose(command(site))).await;
        Ok(match reply {
            ShardReply::Done => json!({ "ok": null }),
            ShardReply::Refused(refused) => json!({ "refused": format!("{refused:?}") }),
            other => json!({ "unknown": format!("{other:?}") }),
        })
    }

    async fn move_session(&self, session: SessionId, agent: AgentId) -> anyhow::Result<Value> {
        let router = &self.cluster.router;
        let shard = router.shard_of(Target::Session(session));
        // Like the admin API: reads the session's head first, then reassigns only if nothing has changed since.
        let read_head = ShardCall::History { session, page: Page::Latest, limit: 1, site: None };
        let seen = match router.call(shard, read_head).await {
            ShardReply::History { head, .. } => head,
            other => return Ok(json!({ "unknown": format!("{other:?}") })),
        };
        let command = Command::ReassignIfUnchanged { session, agent, seen };
        Ok(match router.call(shard, ShardCall::Propose(command)).await {
            ShardReply::Done => json!({ "ok": null }),
            ShardReply::Refused(refused) => json!({ "refused": format!("{refused:?}") }),
            other => json!({ "unknown": format!("{other:?}") }),
        })
    }

    /// Like the API: closes the open conversation, then erases everything up to the newest event.
    async fn erase(&self, session: SessionId) -> anyhow::Result<Value> {
        let router = &self.cluster.router;
        let shard = router.shard_of(Target::Session(session));
        let read_head = ShardCall::History { session, page: Page::Latest, limit: 1, site: None };
        let ShardReply::History { head: mut upto, .. } = router.call(shard, read_head.clone()).await else {
            return Ok(json!({ "unknown": "head" }));
        };
        for _ in 0..ERASE_TRIES {
            let command = Command::Erase { session, upto, forget: true };
            match router.call(shard, ShardCall::Propose(command)).await {
                ShardReply::Refused(Refused::Changed) => {
                    let close = Command::Close { session, by: Party::System };
                    let _ = router.call(shard, ShardCall::Propose(close)).await;
                    if let ShardReply::History { head, .. } = router.call(shard, read_head.clone()).await {
                        upto = head;
                    }
                }
                ShardReply::Sent { seq, .. } if seq >= upto => return Ok(json!({ "ok": null })),
                ShardReply::Sent { .. } => {}
                other => return Ok(json!({ "unknown": format!("{other:?}") })),
            }
        }
        Ok(json!({ "unknown": "it begins again and again" }))
    }

    fn status(&self) -> Value {
        let status = self.cluster.status();
        let shards = status.shards.iter().map(|shard| {
            json!({
                "shard": shard.shard.0,
                "leader": shard.leader.map(|node| node.0),
                "epoch": shard.epoch,
                "applied": shard.applied,
                "hash": shard.state_hash.map(|hash| format!("{hash:016x}")),
                "serving": shard.serving,
                "voters": shard.replicas.iter().filter(|one| one.voter == Some(true)).map(|one| one.node.0).collect::<Vec<_>>(),
            })
        });
        json!({ "node": status.node.0, "shards": shards.collect::<Vec<_>>() })
    }
}

fn to_response(result: Result<Value, ErrorInfo<'static>>) -> Value {
    match result {
        Ok(body) => json!({ "ok": body }),
        Err(error) if error.retry_after_ms.is_some() => json!({ "unknown": error.code.as_str() }),
        Err(error) => json!({ "refused": error.code.as_str() }),
    }
}

/// Moves frames between the stream and the socket until one of them ends.
async fn pump(mut stream: WebSocketStream<Stream>, socket: &Arc<Socket>) {
    enum Step {
        Inbound(Option<Result<Message, tokio_tungstenite::tungstenite::Error>>),
        Outbound(Option<String>),
    }
    loop {
        let next = poll_fn(|cx| {
            socket.waker.register(cx.waker());
            let (frame, closes) = socket.with(|state| (state.frames.pop(), state.close.is_some() || state.closed));
            match frame {
                Some(frame) => Poll::Ready(Some(frame)),
                None if closes => Poll::Ready(None),
                None => Poll::Pending,
            }
        });
        let step = tokio::select! {
            biased;
            frame = next => Step::Outbound(frame),
            message = stream.next() => Step::Inbound(message),
        };
        match step {
            Step::Outbound(Some(frame)) => {
                if stream.send(Message::text(frame)).await.is_err() {
                    return;
                }
            }
            Step::Outbound(None) => {
                // The other side may be gone already.
                let _ = stream.close(None).await;
                return;
            }
            Step::Inbound(Some(Ok(Message::Text(text)))) => take(socket, text.as_bytes(), std::time::Instant::now()),
            Step::Inbound(Some(Ok(Message::Close(_)) | Err(_)) | None) => return,
            Step::Inbound(Some(Ok(_))) => {}
        }
    }
}
