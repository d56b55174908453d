//! The rules for the cluster's certificate authorities: there are at most two, and the older one is removed once no
//! node needs it.
//! Invariant: the other members always trust a member's certificate.

use super::kinds::Kind;
use super::rows::{AuthorityRow, TrustRow};
use super::state::{MetaState, refused};
use crate::tls::Authority;
use proto::ids::NodeId;
use proto::log::command::SecretBytes;
use proto::peer::MetaReply;

/// Longest certificate or key, in bytes.
const DER_BYTES_MAX: usize = 4 << 10;

impl MetaState {
    /// The newest authority and its number.
    pub fn newest_authority(&self) -> Option<(u32, &AuthorityRow)> {
        self.authorities.last_key_value().map(|(number, row)| (*number, row))
    }

    /// The authority that signs new certificates.
    pub fn signing_authority(&self) -> Option<Authority> {
        let (newest, row) = self.newest_authority()?;
        // The newest authority signs only once every member trusts it, because a joining machine must be accepted by
        // all members immediately.
        let row = if self.is_trusted_by_all(newest) { row } else { self.authorities.values().next()? };
        Some(row.authority())
    }

    /// The certificates of all authorities, the newest last.
    pub fn trusted(&self) -> Vec<Vec<u8>> {
        self.authorities.values().map(|row| row.certificate.clone()).collect()
    }

    /// Whether every member trusts this authority, so that its certificates are accepted everywhere.
    pub fn is_trusted_by_all(&self, authority: u32) -> bool {
        self.members().all(|(node, _)| self.trust.get(&node).is_some_and(|row| row.trusted_authority >= authority))
    }

    /// Whether no member uses a certificate of an older authority.
    pub fn is_used_by_all(&self, authority: u32) -> bool {
        self.members().all(|(node, _)| self.trust.get(&node).is_some_and(|row| row.issuing_authority >= authority))
    }

    pub(super) fn add_authority(&mut self, certificate: Vec<u8>, secret: SecretBytes) -> MetaReply {
        if self.authorities.values().any(|row| row.certificate == certificate) {
            return MetaReply::Done;
        }
        if self.authorities.len() > 1 {
            return refused("a certificate renewal is already in progress");
        }
        if certificate.len() > DER_BYTES_MAX || secret.0.len() > DER_BYTES_MAX {
            return refused("a certificate or key must be at most 4096 bytes");
        }
        let number = self.newest_authority().map_or(1, |(newest, _)| newest + 1);
        self.authorities.insert(number, AuthorityRow { certificate, key: secret });
        self.changed(Kind::Authority, &number.to_be_bytes());
        MetaReply::Done
    }

    pub(super) fn drop_authorities(&mut self) -> MetaReply {
        let Some((newest, _)) = self.newest_authority() else { return MetaReply::Done };
        if !self.is_used_by_all(newest) {
            return refused("a node still uses a certificate from the previous authority");
        }
        let older: Vec<u32> = self.authorities.range(..newest).map(|(number, _)| *number).collect();
        for number in older {
            self.authorities.remove(&number);
            self.changed(Kind::Authority, &number.to_be_bytes());
        }
        MetaReply::Done
    }

    pub(super) fn set_trust(&mut self, node: NodeId, trusted_authority: u32, issuing_authority: u32) -> MetaReply {
        if !self.is_member(node) {
            return refused("no such node");
        }
        self.trust.insert(node, TrustRow { trusted_authority, issuing_authority });
        self.changed(Kind::Trust, &node.0.to_be_bytes());
        MetaReply::Done
    }
}

#[cfg(test)]
mod tests {
    use super::super::state::tests::{address, cluster};
    use super::*;
    use proto::log::command::MetaCommand;

    fn add(state: &mut MetaState, certificate: u8) -> MetaReply {
        state.add_authority(vec![certificate], SecretBytes(vec![certificate]))
    }

    #[test]
    fn old_authority_is_dropped_once_all_members_use_the_new_one() {
        let mut state = cluster();
        state.apply(1, MetaCommand::CreateJoinToken { token: [7; 32], expires_ms: 100 });
        state.apply(2, MetaCommand::Join { token: [7; 32], request: 1, address: address() });
        assert_eq!(add(&mut state, 7), MetaReply::Done);
        assert_eq!(add(&mut state, 8), MetaReply::Done);
        assert_eq!(add(&mut state, 8), MetaReply::Done, "a retry");
        assert!(matches!(add(&mut state, 9), MetaReply::Refused { .. }));
        state.set_trust(NodeId(1), 2, 2);
        assert!(!state.is_trusted_by_all(2));
        assert!(matches!(state.drop_authorities(), MetaReply::Refused { .. }));
        state.set_trust(NodeId(2), 2, 1);
        assert!(state.is_trusted_by_all(2));
        assert!(matches!(state.drop_authorities(), MetaReply::Refused { .. }));
        state.set_trust(NodeId(2), 2, 2);
        assert_eq!(state.drop_authorities(), MetaReply::Done);
        assert_eq!(state.authorities.keys().collect::<Vec<_>>(), [&2]);
        assert_eq!(add(&mut state, 7), MetaReply::Done);
        assert_eq!(state.newest_authority().map(|(number, _)| number), Some(3), "numbers are never reused");
    }
}
