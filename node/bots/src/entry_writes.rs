//! Checks and stores changes to the entries of a knowledge base.

use super::Bots;
use actix_web::http::StatusCode;
use bots::KnowledgeBase;
use chat::limits::KNOWLEDGE_MAX;
use cluster::node::UPGRADE_PENDING_TEXT;
use knowledge::Entry;
use node_base::http::problem::Problem;
use node_sockets::calls::shards::done;
use proto::ids::SiteId;
use proto::log::command::{Command, Target};
use proto::model::resources::ItemKind;
use proto::peer::{Refused, ShardCall, ShardReply};
use proto::version::Feature;
use xxhash_rust::xxh3::xxh3_64;

/// A command ends after this many bytes, or this many entries, so that it does not delay messages.
const BATCH_BYTES: usize = 128 << 10;
const BATCH_ITEMS_MAX: usize = 256;

/// Builds the resources for new and changed entries. Fails unless all of them fit in the knowledge base, and every
/// node of the cluster's format `version` can read them.
pub fn to_items<'a>(
    version: u16,
    base: &KnowledgeBase,
    entries: impl Iterator<Item = (&'a String, &'a Entry)>,
) -> Result<Vec<(String, Option<String>)>, Problem> {
    let (mut items, mut count, mut bytes) = (Vec::new(), base.entries.len(), base.bytes);
    for (name, entry) in entries {
        if !Feature::EntryFields.is_in(version)
            && let Some(field) = entry.new_field()
        {
            return Err(Problem::refused(format!("{name}: {field}: {UPGRADE_PENDING_TEXT}")));
        }
        if !Feature::AgentsOnly.is_in(version) && entry.agents_only {
            return Err(Problem::refused(format!("{name}: agents_only: {UPGRADE_PENDING_TEXT}")));
        }
        if !Feature::TypedFlows.is_in(version) && entry.ask.iter().any(|prompt| prompt.value_type.is_some()) {
            return Err(Problem::refused(format!("{name}: ask: type: {UPGRADE_PENDING_TEXT}")));
        }
        if !Feature::Websites.is_in(version) && entry.source.as_ref().is_some_and(knowledge::Origin::has_context) {
            return Err(Problem::refused(format!("{name}: source: title and headings: {UPGRADE_PENDING_TEXT}")));
        }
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
    /// Stores the result of [`to_items`], provided that the entries are still as they are in `base`. Needs version 5.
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

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn new_fields_are_refused_until_the_upgrade_is_finalized() {
        let (base, name) = (KnowledgeBase::default(), "Gifts".to_owned());
        let fits = |version, entry: &Entry| to_items(version, &base, [(&name, entry)].into_iter()).is_ok();
        let imported = Entry { source: Some(knowledge::Origin::default()), ..Entry::default() };
        assert_eq!([fits(4, &Entry::default()), fits(4, &imported), fits(5, &imported)], [true, false, true]);
        let internal = Entry { agents_only: true, ..Entry::default() };
        assert_eq!([fits(5, &internal), fits(6, &internal)], [false, true]);
    }
}
