//! The rules for the keyrings of end-to-end encryption. Clients verify the signatures, because they do not trust a node
//! to do it.
//! Invariant: only a reset replaces a site's signing key or removes a site key.

use super::earlier::OldFeature;
use super::kinds::Kind;
use super::rows::ErasureRow;
use super::state::{MetaState, refused};
use proto::ids::{AgentId, SiteId};
use proto::model::end_to_end::{AgentDevice, Binary, Keyring, KeyringChange, KeyringRow, NewSiteKey};
use proto::peer::MetaReply;

const KEYS_MAX: usize = 500;
/// Allows two devices for each agent that a site can have. The keyring must fit in one row.
const DEVICES_PER_SITE_MAX: usize = 20_000;
const DEVICES_PER_SITE_MAX_BEFORE_VERSION_5: usize = 1_000;
const DEVICES_PER_AGENT_MAX: usize = 8;

impl MetaState {
    /// `None` if the site never had a key.
    pub fn keyring(&self, site: SiteId) -> Option<&Keyring> {
        self.keyrings.get(&site).map(|row| &row.keyring)
    }

    pub(super) fn change_keyring(&mut self, now_ms: u64, site: SiteId, change: KeyringChange) -> MetaReply {
        if !self.sites.contains_key(&site) {
            return refused("no such site");
        }
        if matches!(change, KeyringChange::AddDevice { agent, .. } if self.is_removed(agent)) {
            return refused("no such agent");
        }
        let mut row = self.keyrings.get(&site).cloned().unwrap_or_default();
        if let Err(reason) = apply(&mut row, change, self.version()) {
            return refused(reason);
        }
        let were_deleted = self.keyring(site).is_some_and(|before| before.keys.is_empty());
        if were_deleted && !row.keyring.keys.is_empty() && OldFeature::KeysReplaced.is_in(self.version()) {
            self.keys_replaced.insert(site, ErasureRow { at_ms: now_ms });
            self.changed(Kind::KeysReplaced, &site.0.to_be_bytes());
        }
        if self.keyrings.contains_key(&site) || !row.keyring.keys.is_empty() {
            self.keyrings.insert(site, row);
            self.changed(Kind::Keyring, &site.0.to_be_bytes());
        }
        MetaReply::Done
    }

    pub(super) fn remove_devices_of(&mut self, agent: AgentId) {
        let Some(site) = self.agents.get(&agent).map(|row| row.site) else { return };
        let Some(row) = self.keyrings.get_mut(&site) else { return };
        remove_devices(&mut row.keyring, |device| device.agent == agent);
        self.changed(Kind::Keyring, &site.0.to_be_bytes());
    }
}

fn apply(row: &mut KeyringRow, change: KeyringChange, version: u16) -> Result<(), &'static str> {
    let keyring = &mut row.keyring;
    match change {
        KeyringChange::AddKey(new) => add_key(keyring, new)?,
        KeyringChange::Enable(true) | KeyringChange::AddDevice { .. } if keyring.keys.is_empty() => {
            return Err("the site has no encryption key: an owner must add one first");
        }
        KeyringChange::Enable(enabled) => keyring.enabled = enabled,
        KeyringChange::Reset if keyring.enabled => return Err("turn off encryption before you delete its keys"),
        KeyringChange::Reset => *keyring = Keyring::default(),
        KeyringChange::AddDevice { agent, name, public_key } => add_device(row, agent, name, public_key, version)?,
        KeyringChange::Approve { device, approval } => {
            if approval.number != keyring.newest() {
                return Err("the approval must be for the newest key");
            }
            let device = keyring.devices.iter_mut().find(|known| known.device == device);
            device.ok_or("no such device")?.approval = Some(approval);
        }
        KeyringChange::RemoveDevice { device } => remove_devices(keyring, |known| known.device == device),
    }
    Ok(())
}

fn add_key(keyring: &mut Keyring, new: NewSiteKey) -> Result<(), &'static str> {
    let signing_key = keyring.signing_key.get_or_insert_with(|| new.signing_key.clone());
    if *signing_key != new.signing_key || *keyring.suite.get_or_insert(new.suite) != new.suite {
        return Err("the site has a different suite or signing key");
    }
    if keyring.keys.contains(&new.key) {
        return Ok(());
    }
    if new.key.number != keyring.newest() + 1 {
        return Err("the key must have the next number: reload the keys and try again");
    }
    if keyring.keys.len() >= KEYS_MAX {
        return Err("a site can have at most 500 keys");
    }
    keyring.keys.push(new.key);
    keyring.rotation_needed = false;
    Ok(())
}

fn add_device(
    row: &mut KeyringRow,
    agent: AgentId,
    name: String,
    public_key: Binary,
    version: u16,
) -> Result<(), &'static str> {
    let devices = &mut row.keyring.devices;
    let own = || devices.iter().filter(|device| device.agent == agent);
    if own().any(|device| device.public_key == public_key) {
        return Ok(());
    }
    let (site_max, reason) = if OldFeature::LargeTeams.is_in(version) {
        (DEVICES_PER_SITE_MAX, "an agent can have at most 8 devices, and a site 20,000: remove unused ones")
    } else {
        (
            DEVICES_PER_SITE_MAX_BEFORE_VERSION_5,
            "an agent can have at most 8 devices, and a site 1,000: remove unused ones",
        )
    };
    if own().count() >= DEVICES_PER_AGENT_MAX || devices.len() >= site_max {
        return Err(reason);
    }
    row.last_device = row.last_device.saturating_add(1);
    devices.push(AgentDevice { device: row.last_device, agent, name, public_key, approval: None });
    Ok(())
}

fn remove_devices(keyring: &mut Keyring, is_removed: impl Fn(&AgentDevice) -> bool) {
    let newest = keyring.newest();
    for device in keyring.devices.extract_if(.., |device| is_removed(device)) {
        keyring.rotation_needed |= device.approval.is_some_and(|approval| approval.number == newest);
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use proto::model::end_to_end::{Approval, KEY_BYTES_MAX};

    #[test]
    fn devices_of_a_large_team_fit_in_one_row_from_version_5() {
        for (version, devices_max) in [(4, 1_000), (5, DEVICES_PER_SITE_MAX as u64)] {
            let device = |number| AgentDevice {
                device: number,
                agent: AgentId(number),
                name: "n".repeat(64),
                public_key: Binary(vec![1; 65]),
                approval: Some(Approval {
                    number: 500,
                    wrapped: Binary(vec![2; KEY_BYTES_MAX]),
                    signature: Binary(vec![3; 64]),
                }),
            };
            let mut row = KeyringRow::default();
            row.keyring.devices.extend((1..devices_max).map(device));
            let added = [4, 5].map(|key| add_device(&mut row, AgentId(1), "new".into(), Binary(vec![key]), version));
            assert_eq!(added.map(|result| result.is_ok()), [true, false], "version {version}");
            assert!(proto::codec::encode_bare(&row).len() < 10 << 20, "a row can have 16 MiB, including the site keys");
        }
    }
}
