//! The browsers in which agents allow notices. A site keeps them at its desk, with the key pair that signs their notices.
//! Invariant: a browser belongs to a login, and gets nothing once that login has ended.

use super::signature::SiteKey;
use crate::calls::agents::{Logins, LoginsRequest};
use crate::calls::ask::ask_leader;
use cluster::meta::MetaState;
use cluster::node::ClusterNode;
use cluster::router::ReplyTo;
use proto::ids::{AgentId, SiteId};
use proto::log::command::{Command, Target, TokenHash};
use proto::model::agent::login_name;
use proto::model::resources::{Item, ItemKind};
use proto::peer::{ShardCall, ShardReply};
use serde::{Deserialize, Serialize};

/// The name of the site's key pair among the browsers. Theirs begin with an agent's id.
const KEY: &str = "key";
/// Browsers in which one agent may allow notices. The oldest makes room for another one.
pub const BROWSERS_MAX: usize = 10;

/// A browser, as the site keeps it.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Browser {
    pub agent: AgentId,
    /// The login that allowed the notices, by its name.
    pub login: String,
    /// The generation of the account at that login.
    pub generation: u32,
    /// When that was, in milliseconds since 1970.
    pub since_ms: u64,
    /// The address at the browser's push service. Whoever knows it can send there, so it is not logged.
    pub endpoint: String,
    pub p256dh: String,
    pub auth: String,
}

fn name(agent: AgentId, login: &str) -> String {
    format!("{agent}.{login}")
}

impl Browser {
    fn name(&self) -> String {
        name(self.agent, &self.login)
    }

    /// Whether the account has ended this login, by a new password for example. A node that is behind may not know the login yet, so an earlier
    /// state of the account ends nothing. Logins that were ended one by one are known to the agent's shard alone.
    fn is_ended_in(&self, state: &MetaState) -> bool {
        let is_out = state.agents.contains_key(&self.agent) && state.active_agent(self.agent).is_none();
        is_out || state.generation(self.agent) > self.generation
    }
}

/// The name of a login in `Browser`.
pub fn login_text(token: &TokenHash) -> String {
    format!("{:016x}", login_name(token))
}

/// What a site keeps for notices.
#[derive(Default)]
pub struct PushSettings {
    pub key: Option<SiteKey>,
    pub browsers: Vec<Browser>,
}

impl PushSettings {
    fn of(items: Vec<Item>) -> PushSettings {
        let mut kept = PushSettings::default();
        for Item { name, text } in items {
            if name == KEY {
                kept.key = SiteKey::parse(&text);
            } else {
                kept.browsers.extend(serde_json::from_str::<Browser>(&text).ok());
            }
        }
        kept
    }

    /// The browsers that a new one replaces: the same one with an earlier login, and the oldest of an agent who has too many.
    pub fn replaced_by(&self, new: &Browser) -> Vec<Browser> {
        let is_same = |known: &&Browser| known.endpoint == new.endpoint && known.name() != new.name();
        let mut replaced: Vec<Browser> = self.browsers.iter().filter(is_same).cloned().collect();
        let is_other =
            |known: &&Browser| known.agent == new.agent && known.name() != new.name() && known.endpoint != new.endpoint;
        let mut others: Vec<&Browser> = self.browsers.iter().filter(is_other).collect();
        others.sort_by_key(|known| known.since_ms);
        let too_many = (others.len() + 1).saturating_sub(BROWSERS_MAX);
        replaced.extend(others.into_iter().take(too_many).cloned());
        replaced
    }
}

/// Reads what a site keeps. `None`: the shard of its desk has no leader.
pub async fn read(node: &ClusterNode, site: SiteId) -> Option<PushSettings> {
    let shard = node.router.shard_of(Target::Desk(site));
    match node.router.call(shard, ShardCall::Resources { site, kind: ItemKind::PushSubscription }).await {
        ShardReply::Resources(items) => Some(PushSettings::of(items)),
        _ => None,
    }
}

fn change(site: SiteId, name: String, text: Option<String>) -> Command {
    Command::PutResource { site, kind: ItemKind::PushSubscription, name, text }
}

async fn put(node: &ClusterNode, site: SiteId, name: String, text: Option<String>) -> ShardReply {
    let shard = node.router.shard_of(Target::Desk(site));
    node.router.call(shard, ShardCall::Propose(change(site, name, text))).await
}

/// Keeps a browser, in place of those that it replaces.
pub async fn allow(node: &ClusterNode, site: SiteId, browser: &Browser) -> ShardReply {
    let Some(kept) = read(node, site).await else { return ShardReply::Unknown };
    for replaced in kept.replaced_by(browser) {
        put(node, site, replaced.name(), None).await;
    }
    let text = serde_json::to_string(browser).expect("a browser is plain data");
    put(node, site, browser.name(), Some(text)).await
}

/// Removes the browser of a login; nothing changes if there is none.
pub async fn forbid(node: &ClusterNode, site: SiteId, agent: AgentId, login: &str) -> ShardReply {
    put(node, site, name(agent, login), None).await
}

/// Whether the browser of a login gets notices. `None`: the shard of the site's desk has no leader.
pub async fn has(node: &ClusterNode, site: SiteId, agent: AgentId, login: &str) -> Option<bool> {
    let name = name(agent, login);
    Some(read(node, site).await?.browsers.iter().any(|browser| browser.name() == name))
}

/// The key pair of a site, which is made when it is needed first. `None`: the shard of its desk has no leader, or takes no more.
pub async fn site_key(node: &ClusterNode, site: SiteId) -> Option<SiteKey> {
    if let Some(key) = read(node, site).await?.key {
        return Some(key);
    }
    put(node, site, KEY.to_owned(), Some(SiteKey::new_text()?)).await;
    // Another node may have made one at the same time: what is kept counts.
    read(node, site).await?.key
}

/// Leaves only the browsers of an agent whose login still holds, and removes the others from the site.
pub async fn with_login(node: &ClusterNode, site: SiteId, agent: AgentId, browsers: Vec<Browser>) -> Vec<Browser> {
    let own: Vec<Browser> = browsers.into_iter().filter(|browser| browser.agent == agent).collect();
    if own.is_empty() {
        return own;
    }
    let logins = ask_leader(node, node.router.shard_of(Target::Agent(agent)), &LoginsRequest { agent }).await;
    // Without an answer nobody knows whether they hold, and nothing is sent.
    let Some(Logins { logins }) = logins else { return Vec::new() };
    let (good, ended): (Vec<Browser>, Vec<Browser>) = own.into_iter().partition(|browser| {
        let is_there = logins.iter().any(|login| login.login == browser.login);
        is_there && node.with_meta(|state| browser.is_ended_in(state)) != Some(true)
    });
    for browser in ended {
        put(node, site, browser.name(), None).await;
    }
    good
}

/// The agents with a browser at the desks that this node leads. Removes the browsers of accounts that were suspended, removed or logged out.
pub fn agents_here(node: &ClusterNode) -> Vec<AgentId> {
    let sites: Vec<SiteId> = node.with_meta(|state| state.sites.keys().copied().collect()).unwrap_or_default();
    let mut agents = Vec::new();
    for site in sites {
        let Some(shard) = node.router.local(node.router.shard_of(Target::Desk(site))) else { continue };
        if shard.serving().is_none() {
            continue;
        }
        let Ok(items) = shard.peek(|state, rows| state.items(rows, site, ItemKind::PushSubscription)) else { continue };
        for browser in PushSettings::of(items).browsers {
            if node.with_meta(|state| browser.is_ended_in(state)) == Some(true) {
                shard.propose(&change(site, browser.name(), None), ReplyTo::Nobody);
            } else {
                agents.push(browser.agent);
            }
        }
    }
    agents.sort_unstable();
    agents.dedup();
    agents
}

#[cfg(test)]
mod tests {
    use super::*;

    fn browser(agent: u64, login: u64, endpoint: &str) -> Browser {
        Browser {
            agent: AgentId(agent),
            login: format!("{login:016x}"),
            generation: 0,
            since_ms: login,
            endpoint: endpoint.into(),
            p256dh: String::new(),
            auth: String::new(),
        }
    }

    #[test]
    fn an_eleventh_browser_takes_the_place_of_the_oldest() {
        let ten = (1..=10).rev().map(|login| browser(1, login, &login.to_string()));
        let kept = PushSettings { key: None, browsers: ten.chain([browser(2, 0, "theirs")]).collect() };
        let logins = |new: &Browser| kept.replaced_by(new).into_iter().map(|known| known.since_ms).collect::<Vec<_>>();
        assert_eq!(logins(&browser(1, 11, "new")), [1]);
        assert!(logins(&browser(1, 5, "new")).is_empty(), "the same login has another address");
        assert_eq!(logins(&browser(1, 11, "7")), [7], "the same browser has another login");
        assert_eq!(logins(&browser(3, 11, "theirs")), [0], "and now somebody else uses it");
    }

    #[test]
    fn a_site_keeps_its_key_beside_the_browsers() {
        let (one, text) = (browser(1, 1, "https://push.example.com/1"), SiteKey::new_text().unwrap());
        let item = |name: String, text: String| Item { name, text };
        let items = vec![
            item(one.name(), serde_json::to_string(&one).unwrap()),
            item("a1.later".into(), r#"{"form":"of a later version"}"#.into()),
            item(KEY.into(), text),
        ];
        let kept = PushSettings::of(items);
        assert!(kept.browsers == [one] && kept.key.is_some());
    }
}
