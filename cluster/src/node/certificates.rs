//! Renews this node's certificate in three steps: trust the newest authority, get a certificate from it, then remove
//! the old authority.
//! Invariant: a node uses a certificate only once every member trusts its authority.

use super::{ClusterNode, StartError, on_disk};
use crate::meta::{AuthorityRow, MetaState};
use crate::tls::{Authority, Credentials, Pin};
use proto::ids::NodeId;
use proto::log::command::{MetaCommand, SecretBytes};
use proto::peer::MetaReply;
use std::time::Duration;

impl ClusterNode {
    /// Creates a new authority. Every node then gets a new certificate automatically, and the old authority is removed.
    pub async fn renew_certificates(&self, within: Duration) -> MetaReply {
        match Authority::generate_authority(self.cluster) {
            Ok(Authority { certificate, key }) => {
                let key = SecretBytes(key);
                self.meta_propose(MetaCommand::AddAuthority { certificate, key }, within).await
            }
            Err(error) => MetaReply::Refused { reason: error.to_string() },
        }
    }

    /// The authorities by number, each with the pin of its key.
    pub fn authorities(&self) -> Vec<(u32, Pin)> {
        let pins = |state: &MetaState| {
            state.authorities.iter().map(|(number, row)| (*number, Pin::of(&row.certificate))).collect::<Vec<_>>()
        };
        self.with_meta(pins).unwrap_or_default()
    }

    /// The number of the authority that signed each node's certificate; `None` when the node has not reported it yet.
    pub fn certificates(&self) -> Vec<(NodeId, Option<u32>)> {
        let certified_by = |state: &MetaState| {
            let certified_by = |node| state.trust.get(&node).map(|row| row.issuing_authority);
            state.members().map(|(node, _)| (node, certified_by(node))).collect::<Vec<_>>()
        };
        self.with_meta(certified_by).unwrap_or_default()
    }

    /// Runs one round of the renewal, which performs the next step that is due.
    pub(super) async fn reconcile_certificates(&self, leads_meta: bool) {
        self.submit_authority().await;
        if let Err(error) = self.follow_authorities().await {
            tracing::error!(%error, "this node's certificate could not be renewed");
            return;
        }
        self.report_trust().await;
        let may_drop = |state: &MetaState| {
            state.authorities.len() > 1
                && state.newest_authority().is_some_and(|(newest, _)| state.is_used_by_all(newest))
        };
        if leads_meta && self.with_meta(may_drop) == Some(true) {
            self.submit_to_meta(MetaCommand::DropAuthorities).await;
        }
    }

    /// Reports to the meta group which authorities this node trusts and which one signed its certificate. The report is
    /// based on the credentials on this node's disk, because the meta group may already have a newer authority.
    async fn report_trust(&self) {
        let node = self.me;
        let command_due = self.with_meta(|state| {
            state.newest_authority()?;
            let number = |certificate: &Vec<u8>| {
                let same = state.authorities.iter().find(|(_, row)| row.certificate == *certificate);
                same.map_or(0, |(number, _)| *number)
            };
            let credentials = self.credentials.lock();
            let trusted_authority = credentials.trusted.iter().map(number).max().unwrap_or(0);
            let issuing_authority = number(&credentials.issuer);
            let reported = state.trust.get(&node).map(|row| (row.trusted_authority, row.issuing_authority));
            (reported != Some((trusted_authority, issuing_authority))).then_some(MetaCommand::SetNodeTrust {
                node,
                trusted_authority,
                issuing_authority,
            })
        });
        let Some(command) = command_due.flatten() else { return };
        if matches!(self.submit_to_meta(command).await, MetaReply::Refused { .. }) {
            // This node was removed while it was down, and a peer that did not know that yet has connected to it.
            self.verify_membership().await;
        }
    }

    /// Sends the authority that the first node created to the meta group, and deletes the local copy once it is stored.
    async fn submit_authority(&self) {
        let Some(authority) = self.credentials.lock().authority.clone() else { return };
        let known = self
            .with_meta(|state| {
                let same = |row: &AuthorityRow| row.certificate == authority.certificate;
                state.cluster.is_some().then(|| state.authorities.values().any(same))
            })
            .flatten();
        match known {
            None => {}
            Some(false) => {
                let (certificate, key) = (authority.certificate, SecretBytes(authority.key));
                self.submit_to_meta(MetaCommand::AddAuthority { certificate, key }).await;
            }
            Some(true) => {
                let kept = Credentials { authority: None, ..self.credentials.lock().clone() };
                if let Err(error) = self.save_credentials(kept).await {
                    tracing::error!(%error, "failed to save the certificate");
                }
            }
        }
    }

    /// Trusts all authorities of the meta group, and gets a certificate from the newest one once every member trusts
    /// it.
    async fn follow_authorities(&self) -> Result<(), StartError> {
        let known = self.credentials.lock().clone();
        let due = self.with_meta(|state| {
            let (newest, row) = state.newest_authority()?;
            let is_due = row.certificate != known.issuer && state.is_trusted_by_all(newest);
            Some((state.trusted(), is_due.then(|| row.authority())))
        });
        let Some((trusted, signing)) = due.flatten() else { return Ok(()) };
        let updated = match signing {
            Some(signing) => {
                tracing::info!(authority = ?signing, "renewing this node's certificate");
                let authority = known.authority.clone();
                Credentials { authority, ..Credentials::issue(&signing, trusted, self.cluster, self.me)? }
            }
            None => Credentials { trusted, ..known.clone() },
        };
        if updated == known {
            return Ok(());
        }
        self.save_credentials(updated).await
    }

    /// Writes the credentials to the disk, then uses them.
    async fn save_credentials(&self, updated: Credentials) -> Result<(), StartError> {
        let (dir, saved) = (self.data_dir.clone(), updated.clone());
        on_disk(move || saved.save(&dir)).await?;
        self.tls.replace(&updated)?;
        *self.credentials.lock() = updated;
        Ok(())
    }
}
