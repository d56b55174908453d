//! Executes an operator's encryption request on this node.

use crate::encryption::Encryption;
use crate::encryption::status::{EncryptionState, Report};
use cluster::shard::now_ms;
use node_base::http::problem::Problem;
use node_base::peer_request::PeerRequest;
use proto::ids::NodeId;
use serde::{Deserialize, Serialize};

/// The action that a node takes before it reports its status.
#[derive(Debug, Clone, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Request {
    Status,
    Reload,
    Rotate { master_key: String },
    Rewrite { before_ms: u64 },
}

/// Executes a request on this node.
/// # Errors
/// The keys cannot be loaded or saved.
pub async fn answer(me: NodeId, request: Request) -> Result<Report, Problem> {
    let Some(encryption) = Encryption::get() else { return Ok(Report::empty(me, EncryptionState::Off, None)) };
    let work = move || {
        let keyring = &encryption.keyring;
        match request {
            Request::Status => {}
            Request::Reload => encryption.reload()?,
            Request::Rotate { master_key } => {
                keyring.rotate(encryption.masters().find(master_key.try_into()?, "the cluster")?, now_ms())?;
            }
            Request::Rewrite { before_ms } => {
                keyring.new_data_key(None, before_ms)?;
                keyring.record(|progress| progress.rewrite_before_ms = Some(before_ms))?;
            }
        }
        anyhow::Ok(encryption.report(me)?)
    };
    let done = cluster::blocking(work).await.unwrap_or_else(|error| Err(error.into()));
    done.map_err(|error| Problem::conflict(format!("{me}: {error:#}")))
}

impl PeerRequest for Request {
    const NAME: &str = "encryption";
    type Response = Report;
}
