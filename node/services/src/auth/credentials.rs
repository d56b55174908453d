//! Checks whether a credential is still valid: at each request, and again and again for streams that stay open.
//! Invariant: a new password, another role, a revocation or an expiry also ends streams and long waits, at every node.

use crate::app::App;
use crate::auth::access::Access;
use cluster::meta::MetaState;
use cluster::shard::now_ms;
use node_base::http::problem::Problem;
use node_base::util::secrets::same_hash;
use proto::ids::AgentId;
use proto::log::command::{Role, Target, TokenHash};
use proto::peer::{Refused, ShardCall, ShardReply};
use std::time::{Duration, Instant};

/// How often the agent's shard is asked whether the login was ended there.
const LOGIN_LOOK_EVERY: Duration = Duration::from_secs(1);

/// What a caller has shown to get in.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Credential {
    /// An agent's login.
    Login { agent: AgentId, generation: u32, token: TokenHash },
    /// A key of a site.
    Key(TokenHash),
    /// A token for the admin API, or a node's own credential.
    Operator(TokenHash),
    /// The admin password: SHA-256 of its stored hash.
    Password(TokenHash),
}

/// What the caller's route requires.
#[derive(Debug, Clone, Copy)]
enum Requirement {
    OfSite(Access),
    OfOperators(Role),
}

/// The right of a caller to stay connected, as long as `is_still_valid` says so.
#[derive(Debug, Clone, Copy)]
pub struct Permit {
    credential: Credential,
    needs: Requirement,
    looked: Instant,
}

impl Permit {
    pub fn of_site(credential: Credential, access: Access) -> Permit {
        Permit { credential, needs: Requirement::OfSite(access), looked: Instant::now() }
    }

    pub fn of_operators(credential: Credential, role: Role) -> Permit {
        Permit { credential, needs: Requirement::OfOperators(role), looked: Instant::now() }
    }

    pub fn credential(&self) -> Credential {
        self.credential
    }

    /// Whether the caller would be let in again. Cheap: call it each time before you send something.
    pub async fn is_still_valid(&mut self, app: &App) -> bool {
        let local_token = *app.local_token.lock();
        if !app.cluster.with_meta(|state| self.is_valid_in(state, &local_token)).unwrap_or(false) {
            return false;
        }
        let Credential::Login { agent, token, .. } = self.credential else { return true };
        if self.looked.elapsed() < LOGIN_LOOK_EVERY {
            return true;
        }
        self.looked = Instant::now();
        let shard = app.cluster.router.shard_of(Target::Agent(agent));
        let asked = node_sockets::calls::shards::call_shard(app, shard, ShardCall::AgentToken { agent, token }).await;
        // Without an answer from a leader the caller stays. The next check will tell.
        !matches!(asked, ShardReply::Refused(Refused::BadToken | Refused::UnknownAgent))
    }

    fn is_valid_in(&self, state: &MetaState, local_token: &TokenHash) -> bool {
        let now_ms = now_ms();
        let is_timely = |expires_ms: Option<u64>| expires_ms.is_none_or(|expires_ms| now_ms < expires_ms);
        match (self.credential, self.needs) {
            (Credential::Login { agent, generation, .. }, Requirement::OfSite(access)) => state
                .logged_in(agent, generation)
                .is_some_and(|row| access.allows(&crate::auth::access::Who::Agent { agent, role: row.role })),
            (Credential::Key(key), Requirement::OfSite(access)) => state.api_key(&key).is_some_and(|row| {
                let who = crate::auth::access::Who::Key { name: row.name.clone(), scopes: row.scopes.clone() };
                is_timely(row.expires_ms) && access.allows(&who)
            }),
            (Credential::Operator(token), Requirement::OfOperators(least)) => {
                let is_founders = state.cluster.as_ref().is_some_and(|row| same_hash(&row.admin_token, &token));
                let made = state.api_tokens.get(&token).filter(|_| !state.is_revoked_founder_token(&token));
                is_founders
                    || same_hash(local_token, &token)
                    || made.is_some_and(|row| is_timely(row.expires_ms) && row.role >= least)
            }
            (Credential::Password(stored), Requirement::OfOperators(_)) => {
                let now = state.cluster.as_ref().map(|row| node_base::util::secrets::hash_token(&row.admin_password));
                now.is_some_and(|now| same_hash(&now, &stored))
            }
            _ => false,
        }
    }
}

/// Longest life of a token that expires, in seconds: ten years.
const LIFETIME_S_MAX: u64 = 10 * 365 * 24 * 60 * 60;

/// When a token that is created now expires, in milliseconds since 1970.
/// # Errors
/// The time is out of range.
pub fn expires_ms(expires_in_s: Option<u64>) -> Result<Option<u64>, Problem> {
    if expires_in_s.is_some_and(|life| !(1..=LIFETIME_S_MAX).contains(&life)) {
        return Err(Problem::refused("expires_in_s must be 1 to 315360000 (ten years)"));
    }
    Ok(expires_in_s.map(|life| now_ms() + life * 1_000))
}
