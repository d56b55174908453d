//! Checks whether a credential is still valid: on each request, and periodically for open streams.
//! Invariant: a password change, role change, revocation or expiry also ends streams and long polls, on every node.

use crate::app::App;
use crate::auth::access::Access;
use cluster::meta::MetaState;
use cluster::shard::now_ms;
use node_base::http::problem::Problem;
use node_base::sign_in::Login;
use node_base::util::secrets::same_hash;
use proto::log::command::{Role, Target, TokenHash};
use proto::peer::{Refused, ShardCall, ShardReply};
use std::time::{Duration, Instant};

/// How often to check with the agent's shard whether the login has ended.
const LOGIN_CHECK_INTERVAL: Duration = Duration::from_secs(1);

/// The credential with which a caller authenticated.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Credential {
    /// An agent's login.
    Login(Login),
    /// A site's API key.
    Key(TokenHash),
    /// A token for the admin API, or a node's own credential.
    Operator(TokenHash),
    /// The admin password: SHA-256 of its stored hash.
    Password(TokenHash),
}

/// What the caller's route requires.
#[derive(Debug, Clone, Copy)]
enum Requirement {
    Site(Access),
    Operator(Role),
}

/// A caller's right to stay connected, for as long as `is_still_valid` returns true.
#[derive(Debug, Clone, Copy)]
pub struct Permit {
    credential: Credential,
    needs: Requirement,
    checked_at: Instant,
}

impl Permit {
    pub fn of_site(credential: Credential, access: Access) -> Permit {
        Permit { credential, needs: Requirement::Site(access), checked_at: Instant::now() }
    }

    pub fn for_operator(credential: Credential, role: Role) -> Permit {
        Permit { credential, needs: Requirement::Operator(role), checked_at: Instant::now() }
    }

    pub fn credential(&self) -> Credential {
        self.credential
    }

    /// Whether the caller would still be authorized. This is cheap, so call it before every send.
    pub async fn is_still_valid(&mut self, app: &App) -> bool {
        let local_token = *app.local_token.lock();
        if !app.cluster.with_meta(|state| self.is_valid_in(state, &local_token)).unwrap_or(false) {
            return false;
        }
        let Credential::Login(Login { agent, token, .. }) = self.credential else { return true };
        if self.checked_at.elapsed() < LOGIN_CHECK_INTERVAL {
            return true;
        }
        self.checked_at = Instant::now();
        let shard = app.cluster.router.shard_of(Target::Agent(agent));
        let reply = node_sockets::calls::shards::call_shard(app, shard, ShardCall::AgentToken { agent, token }).await;
        // Without a reply from the leader, the caller stays connected until the next check.
        !matches!(reply, ShardReply::Refused(Refused::BadToken | Refused::UnknownAgent))
    }

    fn is_valid_in(&self, state: &MetaState, local_token: &TokenHash) -> bool {
        let now_ms = now_ms();
        let is_unexpired = |expires_ms: Option<u64>| expires_ms.is_none_or(|expires_ms| now_ms < expires_ms);
        match (self.credential, self.needs) {
            (Credential::Login(login), Requirement::Site(access)) => login.account(state).is_some_and(|row| {
                access.allows(&crate::auth::access::Who::Agent { agent: login.agent, role: row.role })
            }),
            (Credential::Key(key), Requirement::Site(access)) => state.api_key(&key).is_some_and(|row| {
                let who = crate::auth::access::Who::Key { name: row.name.clone(), scopes: row.scopes.clone() };
                is_unexpired(row.expires_ms) && access.allows(&who)
            }),
            (Credential::Operator(token), Requirement::Operator(min_role)) => {
                let is_founder_token = state.cluster.as_ref().is_some_and(|row| same_hash(&row.admin_token, &token));
                let created = state.api_tokens.get(&token).filter(|_| !state.is_revoked_founder_token(&token));
                is_founder_token
                    || same_hash(local_token, &token)
                    || created.is_some_and(|row| is_unexpired(row.expires_ms) && row.role >= min_role)
            }
            (Credential::Password(stored), Requirement::Operator(_)) => {
                let now = state.cluster.as_ref().map(|row| node_base::util::secrets::hash_token(&row.admin_password));
                now.is_some_and(|now| same_hash(&now, &stored))
            }
            _ => false,
        }
    }
}

/// The maximum lifetime of an expiring token, in seconds: ten years.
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
