//! Removes the secrets from a shard's rows before they go into a backup.
//! Invariant: no row in a backup lets its reader sign a push notification, a reply address or a link.

use crate::lifecycle::Restore;
use crate::outcome::ApplyError;
use crate::state::keys;
use crate::state::kinds::{Kind, item_lifecycle};
use crate::state::rows::EmailKeyRow;
use proto::model::resources::ItemKind;
use std::borrow::Cow;

/// Returns the value that a backup stores for a row, or `None` if it leaves the row out.
/// # Errors
/// `ApplyError` if the row cannot be read.
pub fn without_secrets<'a>(key: &[u8], value: &'a [u8]) -> Result<Option<Cow<'a, [u8]>>, ApplyError> {
    let Some(kind) = Kind::of(key) else { return Ok(Some(Cow::Borrowed(value))) };
    let is_resource = matches!(kind, Kind::Item | Kind::ResourceUsage);
    let item = ItemKind::ALL.into_iter().find(|item| is_resource && key.get(5) == Some(&(*item as u8)));
    if item.map_or(kind.lifecycle(), item_lifecycle).restore == Restore::Omitted {
        return Ok(None);
    }
    if key.starts_with(keys::EMAIL_PREFERENCES) {
        return Ok(Some(Cow::Owned(EmailKeyRow::decode(value)?.revoked().encode())));
    }
    Ok(Some(Cow::Borrowed(value)))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::state::rows::EmailPreferencesRow;
    use proto::ids::{SessionId, SiteId};
    use proto::log::command::SecretBytes;

    #[test]
    fn backup_has_no_push_keys_and_no_email_keys() {
        for kind in ItemKind::ALL {
            for key in [keys::item((SiteId(3), kind, 9)), keys::resource_usage(SiteId(3), kind)] {
                assert_eq!(without_secrets(&key, b"row").unwrap().is_none(), kind == ItemKind::PushSubscription);
            }
        }
        let secret = SecretBytes(vec![7; 16]);
        let preferences = EmailPreferencesRow { unsubscribed: true, secret: secret.clone(), asked: Vec::new() };
        let row = EmailKeyRow { preferences, key: Some(secret) }.encode();
        let stored = without_secrets(&keys::email_preferences(SessionId(1)), &row).unwrap().unwrap();
        let EmailKeyRow { preferences, key } = EmailKeyRow::decode(&stored).unwrap();
        assert!(preferences.unsubscribed && preferences.secret.0.is_empty() && key.is_none());
    }
}
