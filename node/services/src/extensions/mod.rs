//! Implements [`Host`] for the extensions of this node.

mod outbound;
mod teammates;

pub use outbound::{Attempt, Outbound};

use crate::app::App;
use crate::attachments::{from_channel, moderate};
use crate::plugins::FilterRequest;
use actix_web::web::Data;
use channels::customer::CustomerSource;
use host::{Error, FetchError, File, Host, Request, Response, Visitor};
use node_base::http::problem::Problem;
use node_base::util::background;
use node_sockets::calls::ask::ask;
use node_sockets::calls::inbound::{self, InboundRequest};
use node_sockets::calls::sessions;
use node_sockets::calls::shards::{call_shard, done};
use node_sockets::connection::WayIn;
use node_sockets::reads::known_customer::ClusterSource;
use proto::ids::{AttachmentId, SessionId, SiteId};
use proto::log::command::{Command, Party, Target};
use proto::model::channel::InboundState;
use proto::model::customer::SessionDetails;
use proto::model::reader::Reader;
use proto::peer::{ShardCall, ShardReply};
use std::collections::BTreeSet;
use tokio::sync::Semaphore;

/// Limits how many parsers a node runs at the same time. Parsing an email takes up to three times its size in memory.
static PARSERS: Semaphore = Semaphore::const_new(1);

/// This node, as its extensions see it.
pub struct NodeHost(pub Data<App>);

impl Host for NodeHost {
    #[expect(clippy::disallowed_methods, reason = "delivery: it reads only the last seq")]
    async fn call(&self, target: Target, call: ShardCall) -> Result<ShardReply, Error> {
        let app = &self.0;
        let is_email = matches!(&call, ShardCall::Propose(Command::SendEmail { .. }));
        let reply = done(call_shard(app, app.cluster.router.shard_of(target), call).await)?.without_text();
        if let (Target::Session(session), ShardReply::Sent { seq, .. }) = (target, &reply) {
            // The leader does not push an event to the node that proposed it, so this node notifies its own sockets.
            let head = if is_email && !app.hub.sockets_of(session).is_empty() {
                Box::pin(sessions::read_session(app, Reader::system(None), session)).await.ok().map(|view| view.head)
            } else {
                None
            };
            app.hub.deliver_up_to(session, head.unwrap_or(*seq));
        }
        Ok(reply)
    }

    async fn fetch(&self, site: SiteId, request: Request) -> Result<Response, FetchError> {
        let name = self.0.cluster.with_meta(|state| Some(state.sites.get(&site)?.name.clone())).flatten();
        let name = name.ok_or_else(|| FetchError::Failed("this node does not know the site yet".into()))?;
        self.0.outbound.fetch(&name, request).await
    }

    async fn find_message(&self, session: SessionId, cid: &str) -> Result<InboundState, Error> {
        let request = InboundRequest { session, cid: cid.to_owned() };
        Ok(Box::pin(inbound::find(&self.0, &request)).await?)
    }

    async fn session_details(&self, site: SiteId, session: SessionId) -> Result<Option<SessionDetails>, Error> {
        let node = self.0.cluster.clone();
        let read = Box::pin(async move { ClusterSource(&node).details(site, session).await });
        self.0.on_cluster_runtime(read).await.unwrap_or_else(|| Err(stopping()))
    }

    async fn teammate_addresses(&self, site: SiteId) -> Result<BTreeSet<String>, Error> {
        Ok(Box::pin(teammates::addresses(&self.0, site)).await?)
    }

    async fn condition_facts(&self, site: SiteId) -> Result<Vec<String>, Error> {
        let node = self.0.cluster.clone();
        let read = Box::pin(async move { ClusterSource(&node).tested_facts(site).await });
        self.0.on_cluster_runtime(read).await.unwrap_or_else(|| Err(stopping()))
    }

    async fn moderate(&self, from: Visitor, state: &InboundState, text: &str) -> Result<(), Error> {
        let (Visitor { site, session, .. }, is_identified) = (from, state.is_identified || state.is_linked);
        let way = match from.is_on_platform {
            true => WayIn::Platform { site, session },
            // No address is passed, because it would be the mail server's and not the visitor's.
            false => WayIn::Visitor { site, session, is_identified, address: None },
        };
        // Otherwise a batch that is delivered again would use up the limit before its first new message.
        if state.earlier.is_none() {
            way.count(&self.0.hub, text.len()).map_err(Problem::from)?;
        }
        Ok(moderate(&self.0, (site, way), state.blocked_until_ms, text).await?)
    }

    async fn filter(&self, from: Visitor, text: &str, is_edit: bool) -> Result<Option<String>, Error> {
        let (app, Visitor { site, session, id, .. }) = (&self.0, from);
        if app.cluster.with_meta(|state| state.plugins.is_empty()) == Some(true) {
            return Ok(None);
        }
        let request = FilterRequest { site, session, visitor: id, text: text.to_owned(), is_edit };
        Ok(ask(app, app.cluster.me, &request).await?)
    }

    async fn store_file(
        &self,
        site: SiteId,
        session: SessionId,
        by: Party,
        key: &str,
        file: File,
    ) -> Result<AttachmentId, Error> {
        Ok(Box::pin(from_channel(&self.0, site, session, by, key, &file.name, file.bytes)).await?)
    }

    async fn parse<T: Send + 'static>(&self, parser: impl FnOnce() -> T + Send + 'static) -> Result<T, Error> {
        let turn = PARSERS.acquire().await;
        let parsed = background::run(move || (parser(), turn).0).await;
        // A temporary error, so that the platform keeps the message.
        parsed.ok_or_else(|| Error::new(500, "the message could not be parsed"))
    }

    async fn sleep(&self, time: std::time::Duration) {
        tokio::time::sleep(time).await;
    }

    fn now_ms(&self) -> u64 {
        cluster::shard::now_ms()
    }

    fn takeover(&self, session: SessionId) -> host::Takeover {
        let known = self.0.cluster.with_meta(|state| host::Takeover {
            at_ms: state.takeover_ms(),
            erased_ms: state.erasures.get(&session).map_or(0, |row| row.at_ms),
            dropped_ms: state.erasures_dropped_ms(),
        });
        known.unwrap_or_default()
    }
}

fn stopping() -> Error {
    Error::new(503, "the node is stopping: try again")
}
