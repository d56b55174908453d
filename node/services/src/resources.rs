//! Reads and writes the texts and settings that a site stores at its desk, such as macros, labels and views.
//! Invariant: entries that this build cannot read are left out, and not changed.

use crate::app::App;
use crate::http::changes;
use crate::http::updates::{conflict, retry_on_conflict};
use node_base::http::problem::Problem;
use node_sockets::calls::ask::{ask_within, leader_of};
use node_sockets::calls::meta::read_meta;
use node_sockets::calls::shards::{call_shard, done, resources_call};
use node_sockets::reads::lists::{BlockedNameRequest, RESPONSE_TIMEOUT};
use proto::ids::{AgentId, SiteId};
use proto::log::command::{Command, Target};
use proto::model::resources::{Item, ItemKind};
use proto::peer::{Refused, ShardCall, ShardReply};
use serde::Serialize;
use serde::de::DeserializeOwned;
use xxhash_rust::xxh3::xxh3_64;

/// The maximum length of a user-chosen name, in bytes. With an agent's ID as its prefix, it must fit the shard's limit.
const TITLE_BYTES_MAX: usize = 100;

/// A command with many resources ends after this many bytes, or this many resources.
const BATCH_BYTES: usize = 128 << 10;
const BATCH_ITEMS_MAX: usize = 256;

/// All entries of a kind that agents cannot own, by name.
/// # Errors
/// The shard of the site's desk has no leader.
pub async fn all<T: DeserializeOwned>(app: &App, site: SiteId, kind: ItemKind) -> Result<Vec<(String, T)>, Problem> {
    items(app, site, kind).await.map(parse)
}

/// The shared entries of a kind and those of `agent`, by name. The caller must leave out any of other agents.
/// # Errors
/// The shard of the site's desk has no leader.
pub async fn all_for<T: DeserializeOwned>(
    app: &App,
    site: SiteId,
    kind: ItemKind,
    agent: Option<AgentId>,
) -> Result<Vec<(String, T)>, Problem> {
    items_for(app, site, kind, agent).await.map(parse)
}

/// Whether the agent has a personal entry with this user-chosen name. An API key has none.
/// # Errors
/// The shard of the site's desk has no leader.
pub async fn is_personal(
    app: &App,
    site: SiteId,
    kind: ItemKind,
    agent: Option<AgentId>,
    name: &str,
) -> Result<bool, Problem> {
    let Some(agent) = agent else { return Ok(false) };
    let stored = items_for(app, site, kind, Some(agent)).await?;
    Ok(chat::text::find_name(stored.iter().map(|item| item.name.as_str()), &format!("{agent}/{name}")).is_some())
}

pub fn parse<T: DeserializeOwned>(items: Vec<Item>) -> Vec<(String, T)> {
    let read = |Item { name, text }: Item| serde_json::from_str(&text).ok().map(|value| (name, value));
    items.into_iter().filter_map(read).collect()
}

pub async fn items(app: &App, site: SiteId, kind: ItemKind) -> Result<Vec<Item>, Problem> {
    items_for(app, site, kind, None).await
}

async fn items_for(app: &App, site: SiteId, kind: ItemKind, agent: Option<AgentId>) -> Result<Vec<Item>, Problem> {
    let shard = app.cluster.router.shard_of(Target::Desk(site));
    match done(call_shard(app, shard, resources_call(site, kind, agent)).await)? {
        ShardReply::Resources(items) => Ok(items),
        _ => Err(node_sockets::calls::meta::unexpected()),
    }
}

/// The user-chosen name, without its agent or team prefix.
pub fn unprefixed_name(stored: &str) -> String {
    stored.rsplit('/').next().unwrap_or_default().to_owned()
}

/// Stores an entry; `None` removes it. Returns the name as it is stored.
/// # Errors
/// The entry is too large, or the site cannot store any more.
pub async fn put<T: Serialize>(
    app: &App,
    site: SiteId,
    kind: ItemKind,
    name: String,
    value: Option<&T>,
) -> Result<String, Problem> {
    let text = value.map(encode).transpose()?;
    if kind == ItemKind::Blocked
        && let Ok(stored) = blocked_name(app, site, &name).await
    {
        let before = if stored.is_some() { items(app, site, kind).await? } else { Vec::new() };
        let name = stored.unwrap_or(name);
        record_change(kind, &name, &before, value);
        return write(app, site, kind, name.clone(), text).await.map(|()| name);
    }
    let stored = remove_orphans(app, site, kind, chat::resource_owner(kind, &name)).await?;
    let name =
        chat::text::find_name(stored.iter().map(|item| item.name.as_str()), &name).map_or(name.clone(), str::to_owned);
    record_change(kind, &name, &stored, value);
    if let Some(text) = text.clone() {
        let item = Item { name: name.clone(), text };
        chat::check_personal_limits(app.cluster.version(), kind, &stored, &item).map_err(Problem::refused)?;
    }
    write(app, site, kind, name.clone(), text).await.map(|()| name)
}

/// Reports a change of what a team shares to the audit log. An agent's own entries are private.
fn record_change<T: Serialize>(kind: ItemKind, name: &str, stored: &[Item], value: Option<&T>) {
    let is_logged = matches!(
        kind,
        ItemKind::Canned
            | ItemKind::Macro
            | ItemKind::Blocked
            | ItemKind::Trigger
            | ItemKind::Label
            | ItemKind::View
            | ItemKind::Attribute
    );
    if is_logged && chat::resource_owner(kind, name).is_none() {
        let before = stored.iter().find(|item| item.name == name);
        changes::record(&before.and_then(|item| serde_json::from_str::<serde_json::Value>(&item.text).ok()), &value);
    }
}

/// Stores what `change` makes of an entry, which is `None` if it is new. If another request changes the entry in the
/// meantime, `change` runs again. Returns the name as it is stored, and the new value.
/// # Errors
/// Those of `change` and of [`put`].
pub async fn update<T: Serialize + DeserializeOwned>(
    app: &App,
    site: SiteId,
    kind: ItemKind,
    name: &str,
    change: impl AsyncFn(Option<T>) -> Result<T, Problem>,
) -> Result<(String, T), Problem> {
    let shard = app.cluster.router.shard_of(Target::Desk(site));
    retry_on_conflict(|| async {
        let stored = remove_orphans(app, site, kind, chat::resource_owner(kind, name)).await?;
        let name = chat::text::find_name(stored.iter().map(|item| item.name.as_str()), name).unwrap_or(name);
        let before = stored.iter().find(|item| item.name == name).map(|item| item.text.as_str());
        let value = change(before.and_then(|text| serde_json::from_str(text).ok())).await?;
        let item = Item { name: name.to_owned(), text: encode(&value)? };
        chat::check_personal_limits(app.cluster.version(), kind, &stored, &item).map_err(Problem::refused)?;
        let items = vec![(item.name, before.map(|text| xxh3_64(text.as_bytes())), item.text)];
        let command = Command::ReplaceResources { site, kind, items };
        match call_shard(app, shard, ShardCall::Propose(command)).await {
            ShardReply::Refused(Refused::Changed) => Err(conflict()),
            reply => done(reply).map(|_| (name.to_owned(), value)),
        }
    })
    .await
}

fn encode<T: Serialize>(value: &T) -> Result<String, Problem> {
    let text = serde_json::to_string(value).map_err(|_| Problem::fault("the item could not be encoded"))?;
    if text.len() > chat::limits::RESOURCE_ITEM_BYTES_MAX {
        return Err(Problem::refused("the item must be at most 16384 bytes in total"));
    }
    Ok(text)
}

/// Finds an entry's stored name without reading the blocklist, which can be much longer than other lists.
async fn blocked_name(app: &App, site: SiteId, name: &str) -> Result<Option<String>, Problem> {
    let leader = leader_of(app, app.cluster.router.shard_of(Target::Desk(site)))?;
    ask_within(app, leader, &BlockedNameRequest { site, name: name.to_owned() }, RESPONSE_TIMEOUT).await
}

async fn write(app: &App, site: SiteId, kind: ItemKind, name: String, text: Option<String>) -> Result<(), Problem> {
    let shard = app.cluster.router.shard_of(Target::Desk(site));
    let command = Command::PutResource { site, kind, name, text };
    done(call_shard(app, shard, ShardCall::Propose(command)).await).map(drop)
}

/// Deletes the picture and the personal entries of an agent who was removed, and any that earlier removals left behind.
/// # Errors
/// The shard of the site's desk has no leader.
pub async fn remove_agent_resources(app: &App, site: SiteId, agent: AgentId) -> Result<(), Problem> {
    write(app, site, ItemKind::Picture, agent.to_string(), None).await?;
    remove_personal_orphans(app, site).await
}

/// Deletes the personal canned replies and views of all removed agents of a site.
/// # Errors
/// The shard of the site's desk has no leader.
pub async fn remove_personal_orphans(app: &App, site: SiteId) -> Result<(), Problem> {
    for (kind, personal) in [(ItemKind::Canned, ItemKind::PersonalCanned), (ItemKind::View, ItemKind::PersonalView)] {
        remove_orphans(app, site, kind, None).await?;
        let is_removed = |owner: AgentId| app.cluster.with_meta(|state| state.is_removed(owner)) == Some(true);
        remove_where(app, site, personal, |name| chat::resource_owner(kind, name).is_some_and(is_removed)).await?;
    }
    Ok(())
}

/// Reads the entries for `reader`, deletes those of removed agents among them, and returns the others.
async fn remove_orphans(
    app: &App,
    site: SiteId,
    kind: ItemKind,
    reader: Option<AgentId>,
) -> Result<Vec<Item>, Problem> {
    let stored = items_for(app, site, kind, reader).await?;
    let (orphans, kept): (Vec<Item>, Vec<Item>) = read_meta(app, |state| {
        let is_orphan =
            |item: &Item| chat::resource_owner(kind, &item.name).is_some_and(|agent| state.is_removed(agent));
        stored.into_iter().partition(is_orphan)
    })?;
    for Item { name, .. } in orphans {
        write(app, site, kind, name, None).await?;
    }
    Ok(kept)
}

/// Removes everything of every kind.
/// # Errors
/// The shard of the site's desk has no leader.
pub async fn remove_all(app: &App, site: SiteId) -> Result<(), Problem> {
    for kind in ItemKind::ALL.into_iter().filter(|kind| kind.version() <= app.cluster.version()) {
        remove_where(app, site, kind, |_| true).await?;
    }
    Ok(())
}

/// Removes the resources of a kind for whose names `should_remove` returns true.
/// # Errors
/// The shard of the site's desk has no leader.
pub async fn remove_where(
    app: &App,
    site: SiteId,
    kind: ItemKind,
    should_remove: impl Fn(&str) -> bool,
) -> Result<(), Problem> {
    let (shard, mut next) = (app.cluster.router.shard_of(Target::Desk(site)), Some(0));
    while let Some(from) = next {
        let ShardReply::ResourcePage(page) =
            done(call_shard(app, shard, ShardCall::ResourcePage { site, kind, from }).await)?
        else {
            return Err(node_sockets::calls::meta::unexpected());
        };
        let removed = page.items.into_iter().filter(|item| should_remove(&item.name));
        write_many(app, site, kind, removed.map(|item| (item.name, None)).collect()).await?;
        next = page.next;
    }
    Ok(())
}

/// Stores or removes many resources, in commands that are small enough not to delay messages.
/// # Errors
/// The site cannot store any more, or the shard of its desk has no leader. Earlier resources stay stored.
pub async fn write_many(
    app: &App,
    site: SiteId,
    kind: ItemKind,
    all: Vec<(String, Option<String>)>,
) -> Result<(), Problem> {
    let (shard, mut all) = (app.cluster.router.shard_of(Target::Desk(site)), all.into_iter().peekable());
    while all.peek().is_some() {
        let (mut items, mut bytes) = (Vec::new(), 0);
        while let Some(item) = all.next_if(|_| bytes < BATCH_BYTES && items.len() < BATCH_ITEMS_MAX) {
            bytes += item.1.as_ref().map_or(0, String::len);
            items.push(item);
        }
        done(call_shard(app, shard, ShardCall::Propose(Command::PutResources { site, kind, items })).await)?;
    }
    Ok(())
}

/// Validates a name that appears in a URL path. Names that consist only of dots are refused, because clients treat them
/// as relative path segments.
/// # Errors
/// It is not a valid name.
pub fn checked_name(name: &str) -> Result<&str, Problem> {
    let is_name = (1..=64).contains(&name.len())
        && name.chars().all(|c| c.is_alphanumeric() || matches!(c, '-' | '_' | '.'))
        && !name.chars().all(|c| c == '.');
    if is_name {
        Ok(name)
    } else {
        Err(Problem::refused(
            "the name must be 1 to 64 bytes of letters, digits or -_. and cannot consist only of dots",
        ))
    }
}

/// Validates the display name of a saved view or a macro, and trims it. It may contain spaces and any symbol except a
/// slash, because it appears in a URL path.
/// # Errors
/// It is not a valid name.
pub fn checked_title(name: &str) -> Result<&str, Problem> {
    let name = name.trim();
    let is_title = (1..=TITLE_BYTES_MAX).contains(&name.len())
        && !name.chars().any(|c| c.is_control() || c == '/')
        && !name.chars().all(|c| c == '.');
    if is_title {
        Ok(name)
    } else {
        Err(Problem::refused(
            "the name must be 1 to 100 bytes with no slashes or line breaks, and cannot consist only of dots",
        ))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn titles_may_contain_spaces_and_symbols() {
        for (name, kept) in [("  Refunds & returns ", "Refunds & returns"), ("退款 🎉", "退款 🎉"), ("a.b", "a.b")]
        {
            assert_eq!(checked_title(name).unwrap(), kept);
        }
        for wrong in ["", "  ", "..", "a/b", "a\nb", &"ü".repeat(51)] {
            assert!(checked_title(wrong).is_err(), "{wrong:?}");
        }
    }
}
