//! The rules for agents' own canned replies, views and push subscriptions: who owns them, and how many fit.
//! Invariant: from version 5 on, one agent's resources never limit another's.

use crate::earlier::OldFeature;
use crate::limits::PERSONAL_RESOURCES_MAX;
use proto::ids::AgentId;
use proto::model::resources::{Item, ItemKind};

/// The count and bytes for all agents of a site combined, while they are stored with the shared resources.
const COMBINED_MAX_BEFORE_VERSION_5: (usize, u64) = (900, 896 << 10);

/// The agent who owns a resource. Replies and views are named `AGENT/NAME`, and subscriptions `AGENT.LOGIN`.
pub fn resource_owner(kind: ItemKind, name: &str) -> Option<AgentId> {
    let separator = match kind {
        ItemKind::Canned | ItemKind::PersonalCanned | ItemKind::View | ItemKind::PersonalView => '/',
        ItemKind::PushSubscription | ItemKind::PersonalPushSubscription => '.',
        _ => return None,
    };
    name.split_once(separator)?.0.parse().ok()
}

/// Checks that `item` fits in addition to the `stored` resources of its kind. An agent who is over the limit can still
/// shorten a resource.
/// # Errors
/// The reason for the refusal.
pub fn check_personal_limits(version: u16, kind: ItemKind, stored: &[Item], item: &Item) -> Result<(), &'static str> {
    let Some(agent) = resource_owner(kind, &item.name) else { return Ok(()) };
    if stored.iter().any(|old| old.name == item.name && old.text.len() >= item.text.len()) {
        return Ok(());
    }
    let exceeds = |counts: &dyn Fn(AgentId) -> bool, (items_max, bytes_max): (usize, u64)| {
        let others = stored.iter().filter(|old| old.name != item.name);
        let items = others.filter(|old| resource_owner(kind, &old.name).is_some_and(counts)).chain([item]);
        items.clone().count() > items_max || items.map(item_bytes).sum::<u64>() > bytes_max
    };
    if exceeds(&|owner| owner == agent, PERSONAL_RESOURCES_MAX) {
        return Err("you can have at most 200 personal entries, 128 KiB in total: delete some first");
    }
    if !OldFeature::LargeTeams.is_in(version) && exceeds(&|_| true, COMBINED_MAX_BEFORE_VERSION_5) {
        return Err("the site has reached its limit of personal entries: delete some, or use a shared one");
    }
    Ok(())
}

/// The size with which a resource counts toward the limits.
pub(super) fn item_bytes(item: &Item) -> u64 {
    (item.name.len() + item.text.len()) as u64
}
