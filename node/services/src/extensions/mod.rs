//! Implements [`Host`] for the extensions of this node.

mod outbound;

pub use outbound::{Attempt, Outbound};

use crate::app::App;
use crate::attachments::{check_visitor, from_channel};
use actix_web::web::Data;
use cluster::node::UPGRADE_PENDING_TEXT;
use host::{Error, FetchError, File, Host, Request, Response};
use node_base::util::background;
use node_sockets::calls::shards::{call_shard, done};
use proto::ids::{AttachmentId, SessionId, SiteId};
use proto::log::command::{Command, Target};
use proto::model::notice::NOTICES_SINCE;
use proto::peer::{ShardCall, ShardReply};
use tokio::sync::Semaphore;

/// Limits how many parsers a node runs at the same time. Parsing an email takes up to three times its size in memory.
static PARSERS: Semaphore = Semaphore::const_new(1);

/// This node, as its extensions see it.
pub struct NodeHost(pub Data<App>);

impl Host for NodeHost {
    async fn call(&self, target: Target, call: ShardCall) -> Result<ShardReply, Error> {
        let app = &self.0;
        // A leader of an earlier release could not decode the command.
        if matches!(call, ShardCall::Propose(Command::Notice { .. })) && app.cluster.version() < NOTICES_SINCE {
            return Err(Error::new(422, UPGRADE_PENDING_TEXT));
        }
        let reply = done(call_shard(app, app.cluster.router.shard_of(target), call).await)?.without_text();
        if let (Target::Session(session), ShardReply::Sent { seq, .. }) = (target, &reply) {
            // The leader does not push an event to the node that proposed it, so this node notifies its own sockets.
            app.hub.deliver_up_to(session, *seq);
        }
        Ok(reply)
    }

    async fn fetch(&self, site: SiteId, request: Request) -> Result<Response, FetchError> {
        let name = self.0.cluster.with_meta(|state| Some(state.sites.get(&site)?.name.clone())).flatten();
        let name = name.ok_or_else(|| FetchError::Failed("this node does not know the site yet".into()))?;
        self.0.outbound.fetch(&name, request).await
    }

    async fn moderate(&self, session: SessionId, text: &str) -> Result<(), Error> {
        // The network address is that of the platform, so blocked networks do not apply.
        check_visitor(&self.0, None, session, text).await?;
        Ok(())
    }

    async fn store_file(&self, site: SiteId, session: SessionId, key: &str, file: File) -> Result<AttachmentId, Error> {
        Ok(Box::pin(from_channel(&self.0, site, session, key, &file.name, file.bytes)).await?)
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
        });
        known.unwrap_or_default()
    }
}
