//! The rules for sign-in records.
//! Invariant: only a writer that has seen the latest record can replace it.

use super::earlier::OldFeature;
use super::kinds::Kind;
use super::state::{MetaState, refused};
use super::stored::sign_in_id;
use proto::ids::{AgentId, SiteId};
use proto::log::command::{SecretBytes, TokenHash};
use proto::model::sign_in::{SignInOwner, SignInRow, SignInSecretRow};
use proto::peer::MetaReply;

/// The reason for a refusal after which the writer should read the record again.
pub const SIGN_IN_CONFLICT: &str = "another request has changed the sign-in record";
const RECORD_BYTES_MAX: usize = 48 << 10;
const EMPTY_RECORD: &str = "{}";

impl MetaState {
    /// The agent who is linked to an identity at a provider.
    pub fn agent_with_identity(&self, identity: &TokenHash) -> Option<AgentId> {
        self.agents_with_identity(*identity).find(|agent| !self.is_removed(*agent))
    }

    /// Whether an agent has yet to accept their invitation: they have neither a password nor single sign-on.
    pub fn is_invited(&self, agent: AgentId) -> bool {
        let has_identity = self.sign_ins.get(&SignInOwner::Agent(agent)).is_some_and(|row| row.identity.is_some());
        !has_identity && self.agents.get(&agent).is_some_and(|row| row.password.is_empty())
    }

    /// Whether any agent, even a removed one, has one of these identities, or has this name in the site.
    pub fn is_known_person(&self, site: SiteId, identities: &[TokenHash], name: &str) -> bool {
        let is_known = |identity: &TokenHash| self.agents_with_identity(*identity).next().is_some();
        identities.iter().any(is_known) || self.agents_named(site, name).next().is_some()
    }

    fn agents_with_identity(&self, identity: TokenHash) -> impl Iterator<Item = AgentId> {
        self.sign_ins.iter().filter_map(move |(owner, row)| match owner {
            SignInOwner::Agent(agent) if row.identity == Some(identity) => Some(*agent),
            _ => None,
        })
    }

    pub(super) fn put_sign_in(&mut self, owner: SignInOwner, row: SignInRow, secret: SecretBytes) -> MetaReply {
        let stored = self.sign_ins.get(&owner);
        if stored == Some(&row) {
            return MetaReply::Done;
        }
        if row.revision.checked_sub(1) != Some(stored.map_or(0, |stored| stored.revision)) {
            return refused(SIGN_IN_CONFLICT);
        }
        if let SignInOwner::Agent(agent) = owner
            && self.is_removed(agent)
            && OldFeature::RemovedIdentities.is_in(self.version())
            && stored.is_none()
        {
            self.keep_identity(owner, row);
            return MetaReply::Done;
        }
        let exists = match owner {
            SignInOwner::Cluster | SignInOwner::Operator => true,
            SignInOwner::Site(site) => self.sites.contains_key(&site),
            SignInOwner::Agent(agent) => self.agents.contains_key(&agent) && !self.is_removed(agent),
        };
        if !exists {
            return refused("no such account");
        }
        if row.record.len() + secret.0.len() > RECORD_BYTES_MAX {
            return refused("the sign-in record must be at most 48 KiB");
        }
        let new_identity = row.identity.filter(|_| stored.is_none_or(|stored| stored.identity != row.identity));
        if new_identity.is_some_and(|identity| self.agent_with_identity(&identity).is_some()) {
            return refused("this identity is already linked to another agent");
        }
        self.remove_sign_in(owner);
        self.sign_ins.insert(owner, row);
        if !secret.0.is_empty() {
            self.sign_in_secrets.insert(owner, SignInSecretRow { secret });
        }
        self.sign_in_changed(owner);
        MetaReply::Done
    }

    /// Deletes the record of a removed agent, except for the hash of their identity. That prevents single sign-on from
    /// creating a new account for them.
    pub(super) fn retire_sign_in(&mut self, agent: AgentId) {
        let (owner, keeps_identity) = (SignInOwner::Agent(agent), OldFeature::RemovedIdentities.is_in(self.version()));
        let kept = self.sign_ins.get(&owner).filter(|_| keeps_identity).cloned();
        self.remove_sign_in(owner);
        if let Some(row) = kept {
            self.keep_identity(owner, row);
        }
    }

    /// Deletes the usernames of an erased site's removed agents, which can be email addresses, and the hashes by which
    /// they were recognized.
    pub fn forget_removed_agents(&mut self, site: SiteId) {
        let removed: Vec<AgentId> = self.agents_of(site).filter(|agent| self.is_removed(*agent)).collect();
        for agent in removed {
            self.remove_sign_in(SignInOwner::Agent(agent));
            self.erase_agent_name(agent);
        }
    }

    fn keep_identity(&mut self, owner: SignInOwner, row: SignInRow) {
        if row.identity.is_some() {
            self.sign_ins.insert(owner, SignInRow { record: EMPTY_RECORD.into(), ..row });
            self.sign_in_changed(owner);
        }
    }

    fn remove_sign_in(&mut self, owner: SignInOwner) {
        if self.sign_ins.remove(&owner).is_some() {
            self.sign_in_secrets.remove(&owner);
            self.sign_in_changed(owner);
        }
    }

    fn sign_in_changed(&mut self, owner: SignInOwner) {
        self.changed(Kind::SignIn, &sign_in_id(owner));
        self.changed(Kind::SignInSecret, &sign_in_id(owner));
    }
}

#[cfg(test)]
mod tests {
    use super::super::kinds::is_backed_up;
    use super::super::state::tests::cluster;
    use super::*;
    use proto::log::command::{AccountChange, ChangedBy, MetaCommand};

    const ANN: SignInOwner = SignInOwner::Agent(AgentId(1));
    const BOB: SignInOwner = SignInOwner::Agent(AgentId(2));

    fn with_agents() -> MetaState {
        let mut state = cluster();
        for name in ["ann", "bob"] {
            state.apply(1, MetaCommand::AddAgent { site: "demo".into(), name: name.into(), password: "hash".into() });
        }
        state
    }

    fn put(state: &mut MetaState, owner: SignInOwner, revision: u64, writer: u8, identity: Option<TokenHash>) -> bool {
        let row = SignInRow { revision, writer: [writer; 32], identity, record: "{}".into() };
        state.apply(1, MetaCommand::PutSignIn { owner, row, secret: SecretBytes(vec![7]) }) == MetaReply::Done
    }

    #[test]
    fn only_the_first_write_of_a_revision_succeeds() {
        let mut state = with_agents();
        assert!(put(&mut state, ANN, 1, 1, None) && put(&mut state, ANN, 1, 1, None), "a retry succeeds");
        assert!(!put(&mut state, ANN, 1, 2, None) && !put(&mut state, ANN, 3, 2, None));
        assert!(!put(&mut state, SignInOwner::Agent(AgentId(3)), 1, 1, None));
    }

    #[test]
    fn an_identity_belongs_to_one_agent_until_that_agent_is_removed() {
        let (mut state, identity) = (with_agents(), Some([9; 32]));
        assert!(put(&mut state, ANN, 1, 1, identity) && put(&mut state, ANN, 2, 1, identity));
        assert!(!put(&mut state, BOB, 1, 1, identity));
        let (agent, by) = (AgentId(1), ChangedBy::Operator);
        state.apply(1, MetaCommand::ChangeAccount { agent, by, change: AccountChange::Removed });
        assert!(state.sign_in_secrets.is_empty() && put(&mut state, BOB, 1, 1, identity));
    }

    #[test]
    fn a_removed_agent_stays_known_and_can_be_invited_again() {
        for (version, is_kept) in [(4, false), (5, true)] {
            let (mut state, identity) = (with_agents(), [9; 32]);
            state.cluster.as_mut().unwrap().version = version;
            assert!(put(&mut state, ANN, 1, 1, Some(identity)));
            let (agent, by) = (AgentId(1), ChangedBy::Operator);
            state.apply(1, MetaCommand::ChangeAccount { agent, by, change: AccountChange::Removed });
            assert!(state.sign_in_secrets.is_empty() && state.agent_with_identity(&identity).is_none());
            assert_eq!(state.is_known_person(SiteId(1), &[identity], "other"), is_kept);
            assert!(state.is_known_person(SiteId(1), &[], "Ann"));
            assert!(!state.is_known_person(SiteId(1), &[[8; 32]], "other"));
            assert!(put(&mut state, BOB, 1, 1, Some(identity)));
            assert_eq!(state.agent_with_identity(&identity), Some(AgentId(2)));
            assert!(!put(&mut state, ANN, 2, 1, Some([8; 32])), "the kept identity cannot be replaced");
        }
    }

    #[test]
    fn erasing_a_site_forgets_its_removed_agents() {
        use proto::model::restore_record::RestoreRecord;
        let mut state = with_agents();
        state.cluster.as_mut().unwrap().version = OldFeature::RemovedIdentities.since();
        assert!(put(&mut state, ANN, 1, 1, Some([9; 32])));
        let (agent, by) = (AgentId(1), ChangedBy::Operator);
        state.apply(1, MetaCommand::ChangeAccount { agent, by, change: AccountChange::Removed });
        let erased = MetaCommand::RecordForRestore { record: RestoreRecord::SiteErased { site: SiteId(1) } };
        assert!(state.sign_ins.contains_key(&ANN) && state.is_erasure(&erased));
        state.apply(2, erased);
        assert!(!state.sign_ins.contains_key(&ANN) && !state.is_known_person(SiteId(1), &[], "ann"));
        let names: Vec<&str> = state.agents_of(SiteId(1)).map(|agent| state.agents[&agent].name.as_str()).collect();
        assert_eq!(names, ["a1", "bob"]);
    }

    #[test]
    fn backups_keep_the_records_but_not_their_secrets() {
        let mut state = with_agents();
        for owner in [SignInOwner::Cluster, SignInOwner::Operator, SignInOwner::Site(SiteId(1)), ANN] {
            assert!(put(&mut state, owner, 1, 1, None));
        }
        let (mut whole, mut restored) = (MetaState::default(), MetaState::default());
        for (key, row) in state.rows() {
            whole.load(&key, row.as_ref().unwrap()).unwrap();
            if is_backed_up(&key[..]) {
                restored.load(&key, &row.unwrap()).unwrap();
            }
        }
        assert_eq!(whole.sign_in_secrets, state.sign_in_secrets);
        assert!(restored.sign_ins == state.sign_ins && restored.sign_in_secrets.is_empty());
    }
}
