//! Reads the chats that were merged into a session, which its customer's profile lists.

use super::if_exists;
use crate::customers::read;
use channels::customer::{CustomerSource, chats_of};
use node_base::http::problem::Problem;
use node_services::app::App;
use node_sockets::calls::meta::unexpected;
use node_sockets::reads::customers::Customer;
use node_sockets::reads::known_customer::ClusterSource;
use proto::ids::{SessionId, SiteId};
use proto::model::customer::SessionDetails;

/// A session with the chats that were merged into it, newest first.
pub(super) struct WithChats {
    pub own: SessionDetails,
    pub chats: Vec<(SessionId, SessionDetails)>,
}

impl WithChats {
    /// Returns `None` if the site has no such session.
    pub(super) async fn read(app: &App, site: SiteId, session: SessionId) -> Result<Option<WithChats>, Problem> {
        let cluster = app.cluster.clone();
        let read = app.on_cluster_runtime(async move {
            let source = ClusterSource(&cluster);
            let Some(own) = source.details(site, session).await? else { return Ok(None) };
            let chats = Box::pin(chats_of(&source, site, session, &own)).await?;
            Ok::<_, Problem>(Some(WithChats { own, chats }))
        });
        Box::pin(read).await.ok_or_else(unexpected)?
    }
}

/// One chat, with only its own details.
pub(super) async fn details(app: &App, site: SiteId, chat: SessionId) -> Result<Option<Customer>, Problem> {
    Ok(if_exists(read(app, site, chat).await)?.map(|(details, _)| details))
}
