//! Changes a cluster's initial credentials: the operators' password and the admin token of its first node (the
//! founder).
//! Invariant: every node refuses a replaced founder's token, even if it is still in a data directory.

use super::kinds::Kind;
use super::rows::FounderRow;
use super::state::MetaState;
use proto::ids::NodeId;
use proto::log::command::TokenHash;
use proto::peer::MetaReply;

/// Maximum number of replaced tokens that are stored. Nodes replace their copy as soon as they learn of a new token.
const REVOKED_TOKENS_MAX: usize = 64;

impl MetaState {
    pub(super) fn set_operator_password(&mut self, password: String) -> MetaReply {
        let Some(cluster) = &mut self.cluster else { return super::state::refused("the cluster is not set up yet") };
        cluster.admin_password = password;
        self.changed(Kind::Cluster, &[]);
        MetaReply::Done
    }

    pub(super) fn set_founder_token(&mut self, token: TokenHash) -> MetaReply {
        let Some(cluster) = &mut self.cluster else { return super::state::refused("the cluster is not set up yet") };
        let before = std::mem::replace(&mut cluster.admin_token, token);
        // The command is repeated because its answer was lost.
        if before == token {
            return MetaReply::Done;
        }
        let row = self.founder.get_or_insert_with(FounderRow::default);
        row.node = None;
        row.void.retain(|known| *known != token);
        row.void.push(before);
        let surplus = row.void.len().saturating_sub(REVOKED_TOKENS_MAX);
        row.void.drain(..surplus);
        self.changed(Kind::Cluster, &[]);
        self.changed(Kind::Founder, &[]);
        MetaReply::Done
    }

    /// Whether this was once the founder's token and has been replaced.
    pub fn is_revoked_founder_token(&self, token: &TokenHash) -> bool {
        self.founder.as_ref().is_some_and(|row| row.void.contains(token))
    }

    /// The node whose data directory contains the founder's token; `None` when it was replaced or the node is unknown.
    pub fn founder_token_at(&self) -> Option<NodeId> {
        match &self.founder {
            Some(row) => row.node,
            // The founder of a cluster is its first node. A cluster that was recovered or restored under version 1 did
            // not record which node has the token.
            None => self.lineage.is_none().then_some(NodeId(1)),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::super::state::tests::cluster;
    use super::*;
    use proto::log::command::MetaCommand;

    #[test]
    fn replacing_the_founder_token_revokes_it_and_is_idempotent() {
        let mut state = cluster();
        let first = state.cluster.as_ref().unwrap().admin_token;
        assert_eq!(state.founder_token_at(), Some(NodeId(1)));
        for _ in 0..2 {
            assert_eq!(state.apply(1, MetaCommand::SetFounderToken { token: [9; 32] }), MetaReply::Done);
        }
        assert!(state.is_revoked_founder_token(&first) && !state.is_revoked_founder_token(&[9; 32]));
        assert_eq!(state.founder_token_at(), None);
        let mut reloaded = MetaState::default();
        for (key, row) in state.rows() {
            reloaded.load(&key, &row.unwrap()).unwrap();
        }
        assert!(reloaded.is_revoked_founder_token(&first) && reloaded.cluster.unwrap().admin_token == [9; 32]);
    }
}
