//! Checks and stores changes to the entries of a knowledge base.

use super::Bots;
use actix_web::http::StatusCode;
use bots::KnowledgeBase;
use chat::limits::KNOWLEDGE_MAX;
use knowledge::Entry;
use node_base::http::problem::Problem;
use node_sockets::calls::shards::done;
use proto::ids::SiteId;
use proto::log::command::{Command, Target};
use proto::model::resources::ItemKind;
use proto::peer::{Refused, ShardCall, ShardReply};
use xxhash_rust::xxh3::xxh3_64;

/// A command ends after this many bytes, or this many entries, so that it does not delay messages.
const BATCH_BYTES: usize = 128 << 10;
const BATCH_ITEMS_MAX: usize = 256;

/// Builds the resources for new and changed entries. Fails unless all of them fit in the knowledge base.
pub fn to_items<'a>(
    base: &KnowledgeBase,
    entries: impl Iterator<Item = (&'a String, &'a Entry)>,
) -> Result<Vec<(String, Option<String>)>, Problem> {
    let (mut items, mut count, mut bytes) = (Vec::new(), base.entries.len(), base.bytes);
    for (name, entry) in entries {
        let (text, old) = (json(entry), base.entries.get(name).map(json));
        count += usize::from(old.is_none());
        bytes = (bytes + name.len() + text.len()).saturating_sub(old.as_ref().map_or(0, |old| name.len() + old.len()));
        if old.as_ref() != Some(&text) {
            items.push((name.clone(), Some(text)));
        }
    }
    if count as u64 > KNOWLEDGE_MAX.0 || bytes as u64 > KNOWLEDGE_MAX.1 {
        return Err(Problem::refused(
            "a knowledge base can have at most 10,000 entries and 16 MiB: delete some entries first",
        ));
    }
    Ok(items)
}

impl Bots {
    /// Stores the result of [`to_items`], provided that the entries are still as they are in `base`.
    /// # Errors
    /// 409 if an entry has changed since. The entries of earlier batches stay stored.
    pub async fn replace_entries(
        &self,
        site: SiteId,
        base: &KnowledgeBase,
        all: Vec<(String, Option<String>)>,
    ) -> Result<(), Problem> {
        let mut all = all.into_iter().peekable();
        while all.peek().is_some() {
            let (mut items, mut bytes) = (Vec::new(), 0);
            while let Some((name, text)) = all.next_if(|_| bytes < BATCH_BYTES && items.len() < BATCH_ITEMS_MAX) {
                let (old, text) = (base.entries.get(&name).map(json), text.unwrap_or_default());
                bytes += text.len();
                items.push((name, old.map(|old| xxh3_64(old.as_bytes())), text));
            }
            let command = Command::ReplaceResources { site, kind: ItemKind::Knowledge, items };
            let reply = self.call(Target::Desk(site), ShardCall::Propose(command)).await;
            if matches!(reply, ShardReply::Refused(Refused::Changed)) {
                return Err(Problem::new(StatusCode::CONFLICT, "an entry was edited in the meantime: try again"));
            }
            done(reply)?;
        }
        Ok(())
    }
}

fn json(entry: &Entry) -> String {
    serde_json::to_string(entry).expect("entries are plain data")
}
