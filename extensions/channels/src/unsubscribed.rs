//! Reads which addresses have unsubscribed from a site's emails about missed replies.

use crate::customer::CustomerSource;
use chat::identifier_hash;
use chat::limits::DIRECTORY_PAGE_MAX;
use host::Error;
use proto::ids::SiteId;
use proto::log::command::Target;
use proto::model::directory::{DirectoryAnswer, DirectoryQuery, IdentifierKind};
use proto::peer::{ShardCall, ShardReply};

/// Returns one answer for each address. Call it only once the cluster has `Feature::Outbox`.
/// # Errors
/// The directory's shard has no leader.
pub async fn unsubscribed(
    source: &impl CustomerSource,
    site: SiteId,
    addresses: &[String],
) -> Result<Vec<bool>, Error> {
    let stored = stored_unsubscriptions(source, site, addresses).await?;
    Ok(stored.into_iter().map(|entry| entry == Some(true)).collect())
}

/// Like [`unsubscribed`], with `None` for an address that the directory has no entry for.
/// # Errors
/// The directory's shard has no leader.
pub async fn stored_unsubscriptions(
    source: &impl CustomerSource,
    site: SiteId,
    addresses: &[String],
) -> Result<Vec<Option<bool>>, Error> {
    let hash = |address: &String| identifier_hash(site, IdentifierKind::Email, address).unwrap_or(0);
    let hashes: Vec<u128> = addresses.iter().map(hash).collect();
    let mut found = Vec::new();
    for page in hashes.chunks(DIRECTORY_PAGE_MAX) {
        let query = DirectoryQuery::Unsubscribed(page.to_vec());
        match source.call_shard(Target::Desk(site), ShardCall::Directory { site, query }).await? {
            ShardReply::Directory(DirectoryAnswer::Unsubscribed(entries)) => found.extend(entries),
            _ => return Err(Error::new(503, "the directory did not answer")),
        }
    }
    Ok(found)
}
