//! Validates an agent's logins at the leader of the agent's shard: whether the token is theirs and whether it has
//! expired.
//! Invariant: a reply reflects all previously acknowledged writes, even if the leader is partitioned from the other
//! nodes.

use chat::AgentView;
use cluster::meta::LoginRules;
use cluster::node::ClusterNode;
use cluster::router::ReplyTo;
use cluster::shard::{Shard, now_ms};
use node_base::util::secrets::same_hash;
use node_services::auth::sign_in_store::is_linked;
use proto::ids::AgentId;
use proto::log::command::{Command, TokenHash};
use proto::model::agent::{AgentChange, Login};
use proto::peer::{Refused, ShardReply};
use std::sync::Arc;

const DAY_MS: u64 = 86_400_000;
/// How long a login lasts if its account is linked to single sign-on, because providers do not report that a person has
/// left.
const SSO_LOGIN_LIFETIME_MS: u64 = DAY_MS / 2;
/// The minimum interval between two updates of a login's last use, in milliseconds.
const LAST_USE_UPDATE_INTERVAL_MS: u64 = chat::limits::LOGIN_TOUCH_INTERVAL_MS;

/// Whether the token belongs to the agent and has not expired by the site's rules for the age and the idle time of
/// logins.
pub fn is_valid(node: &ClusterNode, agent: AgentId, view: &AgentView, token: &TokenHash) -> bool {
    if !view.tokens.iter().any(|known| same_hash(known, token)) {
        return false;
    }
    // A login from format version 1 has no timestamps until its next use.
    let Some(login) = view.logins.iter().find(|login| login.token == *token) else { return true };
    let found = node.with_meta(|state| (state.login_rules(view.site), is_linked(state, view.site, agent)));
    let (rules, is_linked) = found.unwrap_or_default();
    is_within_lifetime(login, rules, is_linked, now_ms())
}

fn is_within_lifetime(login: &Login, rules: LoginRules, is_linked: bool, now_ms: u64) -> bool {
    if is_linked && now_ms >= login.created_at_ms + SSO_LOGIN_LIFETIME_MS {
        return false;
    }
    let is_before = |since_ms: u64, days: u32| days == 0 || now_ms < since_ms + u64::from(days) * DAY_MS;
    is_before(login.created_at_ms, rules.age_days) && is_before(login.seen_ms, rules.idle_days)
}

/// Records that a login was used, at most once per `LAST_USE_UPDATE_INTERVAL_MS`.
pub fn record_use(shard: &Arc<Shard>, agent: AgentId, view: &AgentView, token: TokenHash) {
    let known = view.logins.iter().find(|login| login.token == token);
    let is_due = known.is_none_or(|login| login.seen_ms + LAST_USE_UPDATE_INTERVAL_MS <= now_ms());
    if is_due {
        let change = Box::new(AgentChange::Seen { token });
        shard.propose(&Command::Agent { agent, change }, ReplyTo::Nobody);
    }
}

/// Checks whether the token is a valid login of the agent.
pub async fn has_token(shard: &Arc<Shard>, node: &ClusterNode, agent: AgentId, token: TokenHash) -> ShardReply {
    let reply = |view| match view {
        Some(view) if is_valid(node, agent, &view, &token) => {
            record_use(shard, agent, &view, token);
            ShardReply::Done
        }
        _ => ShardReply::Refused(Refused::BadToken),
    };
    shard.read_or_halt(|state, rows| state.agent(rows, agent), reply).await
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn login_expires_by_age_and_by_idle_time() {
        let login = Login { token: [1; 32], created_at_ms: DAY_MS, seen_ms: 10 * DAY_MS, device: String::new() };
        let is_valid = |age_days, idle_days, day: u64| {
            let rules = LoginRules { idle_days, age_days };
            (
                is_within_lifetime(&login, rules, false, day * DAY_MS - 1),
                is_within_lifetime(&login, rules, false, day * DAY_MS),
            )
        };
        assert_eq!(is_valid(20, 0, 21), (true, false), "20 days after it was created");
        assert_eq!(is_valid(0, 5, 15), (true, false), "5 days after it was last used");
        assert_eq!(is_valid(20, 5, 15), (true, false), "whichever comes first");
        assert_eq!(is_valid(0, 0, 100_000), (true, true), "0 means no limit");
        let is_valid_linked = |age_ms| is_within_lifetime(&login, LoginRules::default(), true, DAY_MS + age_ms);
        assert!(is_valid_linked(12 * 3_600_000 - 1) && !is_valid_linked(12 * 3_600_000));
    }
}
