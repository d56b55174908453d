//! Stores the browsers in which agents have enabled notifications. They are kept at the site's desk, with the key pair
//! that signs the notifications.
//! Invariant: a browser belongs to a login, and gets nothing once that login has ended.

use super::signature::SiteKey;
use crate::calls::agents::{Logins, LoginsRequest};
use crate::calls::ask::ask_leader;
use crate::calls::shards::resources_call;
use cluster::meta::MetaState;
use cluster::node::ClusterNode;
use cluster::router::ReplyTo;
use cluster::shard::Shard;
use node_base::sign_in::{Standing, standing_of};
use node_base::util::secrets::Proof;
use proto::ids::{AgentId, SiteId};
use proto::log::command::{Command, Target, TokenHash};
use proto::model::agent::login_name;
use proto::model::resources::{Item, ItemKind};
use proto::peer::{ShardCall, ShardReply};
use serde::{Deserialize, Serialize};

/// The resource name of the site's key pair. The names of browsers start with an agent ID, so they cannot collide.
const KEY: &str = "key";
/// The maximum number of browsers per agent. A new one evicts the oldest.
pub const BROWSERS_MAX: usize = 10;

/// A browser's stored push subscription.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Browser {
    pub agent: AgentId,
    /// The name of the login that enabled notifications.
    pub login: String,
    /// The generation of the account at that login.
    pub generation: u32,
    /// The name of the proof in that login's token, if it has one.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub proof: Option<String>,
    /// When notifications were enabled, in milliseconds since 1970.
    pub since_ms: u64,
    /// The URL at the browser's push service. Anyone who knows it can send to it, so it is not logged.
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

    /// Whether the account has ended this login, for example by a password change. A node that is behind may not know
    /// the login yet, so only a newer account generation counts as a revocation. Only the agent's shard knows about
    /// logins that were revoked individually.
    fn is_revoked_in(&self, state: &MetaState) -> bool {
        let is_deactivated = state.agents.contains_key(&self.agent) && state.active_agent(self.agent).is_none();
        is_deactivated || state.generation(self.agent) > self.generation
    }

    /// Whether the login satisfies the account's and the site's rules for second factors. The rules can be relaxed
    /// again, so a browser that fails this check is not deleted.
    fn is_allowed_in(&self, state: &MetaState) -> bool {
        let proof = Proof::ALL.into_iter().find(|proof| self.proof.as_deref() == Some(proof.name()));
        let name = u64::from_str_radix(&self.login, 16);
        name.is_ok_and(|name| standing_of(state, (self.agent, self.generation), proof, name) == Standing::Valid)
    }
}

/// The name of a login in `Browser`.
pub fn login_text(token: &TokenHash) -> String {
    format!("{:016x}", login_name(token))
}

/// A site's stored push notification data.
#[derive(Default)]
pub struct PushSettings {
    pub key: Option<SiteKey>,
    pub browsers: Vec<Browser>,
}

impl PushSettings {
    fn of(items: Vec<Item>) -> PushSettings {
        let mut settings = PushSettings::default();
        for Item { name, text } in items {
            if name == KEY {
                settings.key = SiteKey::parse(&text);
            } else {
                settings.browsers.extend(serde_json::from_str::<Browser>(&text).ok());
            }
        }
        settings
    }

    /// The subscriptions that a new one replaces: those of the same browser under an earlier login, and the agent's
    /// oldest ones if they have too many.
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

/// Reads a site's key, and at least the browsers of `agent`. Returns `None` if the desk's shard has no leader.
pub async fn read(node: &ClusterNode, site: SiteId, agent: Option<AgentId>) -> Option<PushSettings> {
    let shard = node.router.shard_of(Target::Desk(site));
    match node.router.call(shard, resources_call(site, ItemKind::PushSubscription, agent)).await {
        ShardReply::Resources(items) => Some(PushSettings::of(items)),
        _ => None,
    }
}

/// Finds the subscriptions with the same endpoint among those that are stored per agent, except the agent's own.
async fn of_other_agents(node: &ClusterNode, site: SiteId, browser: &Browser) -> Option<Vec<Browser>> {
    let (shard, kind) = (node.router.shard_of(Target::Desk(site)), ItemKind::PersonalPushSubscription);
    let mut found = Vec::new();
    let mut next = Some(0);
    while let Some(from) = next {
        let reply = node.router.call(shard, ShardCall::ResourcePage { site, kind, from }).await;
        let ShardReply::ResourcePage(page) = reply else { return None };
        let browsers = PushSettings::of(page.items).browsers.into_iter();
        found.extend(browsers.filter(|known| known.agent != browser.agent && known.endpoint == browser.endpoint));
        next = page.next;
    }
    Some(found)
}

fn change(site: SiteId, name: String, text: Option<String>) -> Command {
    Command::PutResource { site, kind: ItemKind::PushSubscription, name, text }
}

async fn put(node: &ClusterNode, site: SiteId, name: String, text: Option<String>) -> ShardReply {
    let shard = node.router.shard_of(Target::Desk(site));
    node.router.call(shard, ShardCall::Propose(change(site, name, text))).await
}

/// Stores a browser, and removes the ones that it replaces.
pub async fn allow(node: &ClusterNode, site: SiteId, browser: &Browser) -> ShardReply {
    let Some(settings) = read(node, site, Some(browser.agent)).await else { return ShardReply::Unknown };
    let Some(others) = of_other_agents(node, site, browser).await else { return ShardReply::Unknown };
    for replaced in settings.replaced_by(browser).into_iter().chain(others) {
        put(node, site, replaced.name(), None).await;
    }
    let text = serde_json::to_string(browser).expect("a browser is plain data");
    put(node, site, browser.name(), Some(text)).await
}

/// Removes the browser of a login; nothing changes if there is none.
pub async fn forbid(node: &ClusterNode, site: SiteId, agent: AgentId, login: &str) -> ShardReply {
    put(node, site, name(agent, login), None).await
}

/// Whether the browser of a login gets notifications. Returns `None` if the desk's shard has no leader.
pub async fn has(node: &ClusterNode, site: SiteId, agent: AgentId, login: &str) -> Option<bool> {
    let name = name(agent, login);
    Some(read(node, site, Some(agent)).await?.browsers.iter().any(|browser| browser.name() == name))
}

/// Returns a site's key pair, and creates it on first use. Returns `None` if the desk's shard has no leader or cannot
/// store more.
pub async fn site_key(node: &ClusterNode, site: SiteId) -> Option<SiteKey> {
    if let Some(key) = read(node, site, None).await?.key {
        return Some(key);
    }
    put(node, site, KEY.to_owned(), Some(SiteKey::generate_encoded()?)).await;
    // Another node may have created one concurrently, so use the one that was stored.
    read(node, site, None).await?.key
}

/// Returns an agent's browsers whose login is still valid, and removes the agent's other browsers from the site.
pub async fn with_login(node: &ClusterNode, site: SiteId, agent: AgentId, browsers: Vec<Browser>) -> Vec<Browser> {
    let own: Vec<Browser> = browsers.into_iter().filter(|browser| browser.agent == agent).collect();
    if own.is_empty() {
        return own;
    }
    let logins = ask_leader(node, node.router.shard_of(Target::Agent(agent)), &LoginsRequest { agent }).await;
    // Without a response, the logins cannot be checked, so nothing is sent.
    let Some(Logins { logins }) = logins else { return Vec::new() };
    let (valid, ended): (Vec<Browser>, Vec<Browser>) = own.into_iter().partition(|browser| {
        let exists = logins.iter().any(|login| login.login == browser.login);
        exists && node.with_meta(|state| browser.is_revoked_in(state)) != Some(true)
    });
    for browser in ended {
        put(node, site, browser.name(), None).await;
    }
    valid.into_iter().filter(|browser| node.with_meta(|state| browser.is_allowed_in(state)) == Some(true)).collect()
}

/// The agents with a browser at the desks that this node leads. Removes the browsers of accounts that were suspended,
/// removed or logged out.
pub fn local_recipients(node: &ClusterNode) -> Vec<AgentId> {
    let sites: Vec<SiteId> = node.with_meta(|state| state.sites.keys().copied().collect()).unwrap_or_default();
    let mut agents = Vec::new();
    for site in sites {
        let Some(shard) = node.router.local(node.router.shard_of(Target::Desk(site))) else { continue };
        if shard.serving().is_none() {
            continue;
        }
        for browser in local_browsers(&shard, site).unwrap_or_default() {
            if node.with_meta(|state| browser.is_revoked_in(state)) == Some(true) {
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

/// Reads all browsers of a site in pages, between which the shard can apply commands.
fn local_browsers(shard: &Shard, site: SiteId) -> Result<Vec<Browser>, chat::ApplyError> {
    let mut browsers = Vec::new();
    for kind in [ItemKind::PushSubscription, ItemKind::PersonalPushSubscription] {
        let mut next = Some(0);
        while let Some(from) = next {
            let page = shard.peek(|state, rows| state.resource_page(rows, site, kind, from))?;
            browsers.extend(PushSettings::of(page.items).browsers);
            next = page.next;
        }
    }
    Ok(browsers)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn browser(agent: u64, login: u64, endpoint: &str) -> Browser {
        Browser {
            agent: AgentId(agent),
            login: format!("{login:016x}"),
            generation: 0,
            proof: None,
            since_ms: login,
            endpoint: endpoint.into(),
            p256dh: String::new(),
            auth: String::new(),
        }
    }

    #[test]
    fn eleventh_browser_evicts_the_oldest() {
        let ten = (1..=10).rev().map(|login| browser(1, login, &login.to_string()));
        let settings = PushSettings { key: None, browsers: ten.chain([browser(2, 0, "theirs")]).collect() };
        let logins =
            |new: &Browser| settings.replaced_by(new).into_iter().map(|known| known.since_ms).collect::<Vec<_>>();
        assert_eq!(logins(&browser(1, 11, "new")), [1]);
        assert!(logins(&browser(1, 5, "new")).is_empty(), "the same login has another endpoint");
        assert_eq!(logins(&browser(1, 11, "7")), [7], "the same browser has another login");
        assert_eq!(logins(&browser(3, 11, "theirs")), [0], "another agent uses the same browser");
    }

    #[test]
    fn a_login_without_a_required_factor_gets_no_notifications() {
        use proto::log::command::{MetaCommand, NodeAddress};
        use proto::model::sign_in::{SignInOwner, SignInRow};
        let address = NodeAddress { peer: String::new(), client: String::new(), admin: String::new() };
        let (mut state, admin_token, admin_password) = (MetaState::default(), [1; 32], String::new());
        state.apply(1, MetaCommand::Bootstrap { cluster: 1, shards: 1, address, admin_token, admin_password });
        state.apply(1, MetaCommand::AddAgent { site: "demo".into(), name: "ann".into(), password: "hash".into() });
        let browsers = [None, Some(Proof::Password), Some(Proof::Factor)]
            .map(|proof| Browser { proof: proof.map(|proof| proof.name().to_owned()), ..browser(1, 1, "url") });
        assert!(browsers.iter().all(|browser| browser.is_allowed_in(&state)));
        let record = r#"{"require_second_factor":true}"#.to_owned();
        let row = SignInRow { revision: 1, writer: [0; 32], identity: None, record };
        state.sign_ins.insert(SignInOwner::Site(SiteId(1)), row);
        assert_eq!(browsers.map(|browser| browser.is_allowed_in(&state)), [false, false, true]);
    }

    #[test]
    fn site_key_is_stored_with_the_browsers() {
        let (one, text) = (browser(1, 1, "https://push.example.com/1"), SiteKey::generate_encoded().unwrap());
        let item = |name: String, text: String| Item { name, text };
        let items = vec![
            item(one.name(), serde_json::to_string(&one).unwrap()),
            item("a1.later".into(), r#"{"form":"of a later version"}"#.into()),
            item(KEY.into(), text),
        ];
        let settings = PushSettings::of(items);
        assert!(settings.browsers == [one] && settings.key.is_some());
    }
}
