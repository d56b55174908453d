//! Decides whether the way in which an agent obtained a token still meets the sign-in requirements of the account and
//! the site.
//! Invariant: requests, streams, sockets and push notifications all use [`standing_of`].

pub mod records;

use crate::util::secrets::Proof;
use cluster::meta::{AgentRow, MetaState};
use proto::ids::AgentId;
use proto::log::command::TokenHash;
use proto::model::agent::login_name;
use proto::model::sign_in::SignInOwner;
use records::{Account, Policy, is_linked, parse};

/// What an agent's token claims. Only the agent's shard knows whether the token was issued.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Login {
    pub agent: AgentId,
    pub generation: u32,
    /// `None` for a token from before format version 5.
    pub proof: Option<Proof>,
    pub token: TokenHash,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Standing {
    Valid,
    /// The site requires a second factor, and the account has none. The login can only be used to add one.
    MustEnroll,
    Ended,
}

impl Login {
    /// The account, if the login is valid.
    pub fn account<'a>(&self, state: &'a MetaState) -> Option<&'a AgentRow> {
        state.agents.get(&self.agent).filter(|_| self.standing(state) == Standing::Valid)
    }

    pub fn standing(&self, state: &MetaState) -> Standing {
        standing_of(state, (self.agent, self.generation), self.proof, login_name(&self.token))
    }

    /// Whether the login is known to have passed a factor of the account: at sign-in, or by adding the first one.
    pub fn has_passed_factor(&self, account: &Account) -> bool {
        self.proof == Some(Proof::Factor) || account.enrolled_by == Some(login_name(&self.token))
    }
}

/// Whether the login with this name is still valid. This is for callers that do not have the login's token.
pub fn standing_of(
    state: &MetaState,
    (agent, generation): (AgentId, u32),
    proof: Option<Proof>,
    name: u64,
) -> Standing {
    let Some(row) = state.logged_in(agent, generation) else { return Standing::Ended };
    if proof == Some(Proof::Factor) {
        return Standing::Valid;
    }
    let account = parse::<Account>(state, SignInOwner::Agent(agent));
    let (Ok(account), Ok(policy)) = (account, parse::<Policy>(state, SignInOwner::Site(row.site))) else {
        return Standing::Ended;
    };
    if account.record.factors.any() {
        let is_valid = proof.is_none() || account.record.enrolled_by == Some(name);
        return if is_valid { Standing::Valid } else { Standing::Ended };
    }
    // The provider's second factor counts only while the account is linked, which limits how long a login lasts.
    let proof = proof.filter(|proof| *proof != Proof::ProviderFactor || is_linked(state, row.site, agent));
    if policy.record.accepts(proof) { Standing::Valid } else { Standing::MustEnroll }
}

#[cfg(test)]
mod tests {
    use super::Standing::{Ended, MustEnroll, Valid};
    use super::*;
    use proto::ids::SiteId;
    use proto::log::command::{MetaCommand, NodeAddress};
    use proto::model::sign_in::SignInRow;
    use serde_json::{Value, json};

    const ANN: AgentId = AgentId(1);
    const TOKEN: TokenHash = [7; 32];

    /// The standing of a token without a proof, and of one with each of `Proof::ALL`.
    fn standings(account: &Value, policy: &Value) -> Vec<Standing> {
        let address = NodeAddress { peer: String::new(), client: String::new(), admin: String::new() };
        let (mut state, admin_token, admin_password) = (MetaState::default(), [1; 32], String::new());
        state.apply(1, MetaCommand::Bootstrap { cluster: 1, shards: 1, address, admin_token, admin_password });
        state.apply(1, MetaCommand::AddAgent { site: "demo".into(), name: "ann".into(), password: "hash".into() });
        for (owner, record) in [(SignInOwner::Agent(ANN), account), (SignInOwner::Site(SiteId(1)), policy)] {
            let identity = record.get("issuer").map(|_| [2; 32]);
            let row = SignInRow { revision: 1, writer: [0; 32], identity, record: record.to_string() };
            state.sign_ins.insert(owner, row);
        }
        let proofs = [None].into_iter().chain(Proof::ALL.map(Some));
        proofs.map(|proof| Login { agent: ANN, generation: 0, proof, token: TOKEN }.standing(&state)).collect()
    }

    #[test]
    fn sign_in_method_is_checked_against_account_and_site_requirements() {
        let sso = json!({ "label": "l", "issuer": "i", "client_id": "c", "public_url": "p" });
        let (none, linked) = (json!({}), json!({ "issuer": "i" }));
        let with_factor = json!({ "factors": { "totp_step": 1 } });
        let enrolled_here = json!({ "factors": { "totp_step": 1 }, "enrolled_by": login_name(&TOKEN) });
        let required = json!({ "require_second_factor": true, "sso": sso });
        let trusting = json!({ "require_second_factor": true, "sso": sso, "trust_provider_second_factor": true });
        for (account, policy, expected) in [
            (&none, &none, [Valid; 5]),
            (&with_factor, &none, [Valid, Ended, Ended, Ended, Valid]),
            (&with_factor, &trusting, [Valid, Ended, Ended, Ended, Valid]),
            (&enrolled_here, &required, [Valid; 5]),
            (&linked, &required, [MustEnroll, MustEnroll, MustEnroll, MustEnroll, Valid]),
            (&linked, &trusting, [MustEnroll, MustEnroll, MustEnroll, Valid, Valid]),
            (&none, &trusting, [MustEnroll, MustEnroll, MustEnroll, MustEnroll, Valid]),
            (&json!("damaged"), &none, [Ended, Ended, Ended, Ended, Valid]),
        ] {
            assert_eq!(standings(account, policy), expected, "{account} {policy}");
        }
    }
}
