//! Decides which of a shard's rows go into a backup.
//! Invariant: no row in a backup lets its reader sign a push notification.

use crate::lifecycle::Restore;
use crate::state::kinds::{Kind, item_lifecycle};
use proto::model::resources::ItemKind;

/// Whether a backup stores the row with this key.
pub fn is_backed_up(key: &[u8]) -> bool {
    let Some(kind) = Kind::of(key) else { return true };
    let is_resource = matches!(kind, Kind::Item | Kind::ResourceUsage);
    let item = ItemKind::ALL.into_iter().find(|item| is_resource && key.get(5) == Some(&(*item as u8)));
    item.map_or(kind.lifecycle(), item_lifecycle).restore != Restore::Omitted
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::state::keys;
    use proto::ids::{SessionId, SiteId};

    #[test]
    fn backup_has_email_keys_but_no_push_keys() {
        for kind in ItemKind::ALL {
            for key in [keys::item((SiteId(3), kind, 9)), keys::resource_usage(SiteId(3), kind)] {
                let is_push = matches!(kind, ItemKind::PushSubscription | ItemKind::PersonalPushSubscription);
                assert_eq!(is_backed_up(&key), !is_push);
            }
        }
        assert!(is_backed_up(&keys::email_preferences(SessionId(1))), "replies to earlier emails need this row");
    }
}
