//! Lists a site's filtered emails at the leaders of the shards.

use crate::calls::ask::{ask, leader_of};
use crate::calls::client::ClusterClient;
use crate::calls::shards::read_as_leader;
use cluster::node::ClusterNode;
use node_base::http::problem::Problem;
use node_base::peer_request::PeerRequest;
use proto::ids::{SessionId, ShardId};
use proto::model::reader::Reader;
use proto::model::thread::FilteredLine;
use proto::peer::search::SaidBy;
use serde::{Deserialize, Serialize};

/// The number of filtered emails on a page.
pub const FILTERED_PAGE_MAX: usize = 50;

/// Requests a page of one shard's filtered emails.
#[derive(Debug, Serialize, Deserialize)]
pub struct FilteredRequest {
    pub shard: ShardId,
    #[serde(flatten)]
    pub reader: Reader,
    /// The time and the session of the last email on the previous page.
    pub after: Option<(u64, SessionId)>,
    /// Whether to append a page of the conversations that are marked as spam.
    pub has_spam: bool,
}

impl PeerRequest for FilteredRequest {
    const NAME: &str = "filtered_emails";
    type Response = Vec<FilteredLine>;
}

/// # Errors
/// The shard has no leader.
pub async fn of_shard(client: &ClusterClient, request: FilteredRequest) -> Result<Vec<FilteredLine>, Problem> {
    ask(client, leader_of(client, request.shard)?, &request).await
}

/// Answers the request.
/// # Errors
/// This node does not lead the shard.
pub async fn inspect(node: &ClusterNode, request: FilteredRequest) -> Result<Vec<FilteredLine>, Problem> {
    let FilteredRequest { shard, reader, after, has_spam } = request;
    let gone = || Problem::unavailable("that node no longer leads the shard: try again");
    let shard = node.router.local(shard).ok_or_else(gone)?;
    read_as_leader(&shard, "list", |state, rows| {
        let mut lines = state.filtered_emails(rows, reader, after, FILTERED_PAGE_MAX)?;
        if has_spam {
            for mut line in state.spam_lines(rows, reader, after, FILTERED_PAGE_MAX)? {
                // The preview appears under the sender's address, so it must not be a reply.
                if state.seen_by(reader).inbox_summary(rows, line.session)?.and_then(|summary| summary.by)
                    != Some(SaidBy::Visitor)
                {
                    line.preview.clear();
                }
                lines.push(line);
            }
        }
        Ok(lines)
    })
    .await
}
