//! Lists everything in the meta group that gives someone access or sends data somewhere. The erasure list holds a
//! fingerprint of each such grant, and a restore revokes or reports those of the backup that the list lacks.
//! Invariant: a kind's number and the input of its fingerprint never change, and a new kind gets the next number.

use cluster::meta::MetaState;
use proto::ids::{AgentId, SiteId, WebhookId};
use proto::log::command::{AccountChange, ChangedBy, IdentityMode, MetaCommand, SecretBytes, SiteChange};
use proto::model::connector::{ConnectorKey, ConnectorKind};
use proto::model::end_to_end::KeyringChange;
use proto::model::sign_in::{SignInOwner, SignInRow};
use proto::peer::MetaReply;
use proto::version::SERVED_MIN;
use serde::{Deserialize, Serialize};
use serde_json::Value;
use std::collections::{BTreeMap, BTreeSet};
use xxhash_rust::xxh3::xxh3_64_with_seed;

/// The number of kinds that this build knows.
const KINDS: u8 = 18;

/// The fingerprints of all grants at one moment.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Grants {
    /// The number of kinds that the writer knew. The list says nothing about newer ones.
    kinds: u8,
    fingerprints: BTreeSet<u64>,
}

enum Grant {
    Site,
    OpenSite,
    AnonymousVisitors,
    KeptLogins,
    PlainText,
    SiteKey,
    Device(u64),
    Password(AgentId),
    Logins(AgentId),
    /// A passkey or a recovery code.
    Factor(SignInOwner),
    SignInPolicy,
    Lifetimes,
    AdminPassword,
    ApiToken(String),
    ApiKey(String),
    Webhook(WebhookId),
    Connector(ConnectorKey),
    /// An identity at a single sign-on provider.
    Identity(AgentId),
}

struct Entry {
    site: Option<SiteId>,
    grant: Grant,
    fingerprint: u64,
}

impl Grants {
    pub fn of(state: &MetaState) -> Grants {
        Grants { kinds: KINDS, fingerprints: entries(state).iter().map(|entry| entry.fingerprint).collect() }
    }

    /// Whether the list's cluster has this site. A cluster that was restored from an older backup may lack it, or use
    /// its ID for another site.
    pub fn has_site(&self, state: &MetaState, site: SiteId) -> bool {
        let entry = state.sites.get(&site).map(|row| Entry::new(Some(site), Grant::Site, row.name.as_bytes()));
        entry.is_some_and(|entry| self.fingerprints.contains(&entry.fingerprint))
    }

    fn lacks(&self, state: &MetaState, entry: &Entry) -> bool {
        entry.grant.kind() < self.kinds
            && !self.fingerprints.contains(&entry.fingerprint)
            && entry.site.is_none_or(|site| self.has_site(state, site))
    }
}

/// Revokes the grants that one of the `later` lists lacks. Returns lines for the operator about what was revoked, and
/// about what could not be. `unknown_password` is a hash whose password nobody knows.
pub fn revoke_missing(
    state: &mut MetaState,
    later: &[&Grants],
    keeps_credentials: bool,
    unknown_password: &str,
    now_ms: u64,
) -> Vec<String> {
    let mut missing = entries(state);
    missing.retain(|entry| later.iter().any(|grants| grants.lacks(state, entry)));
    // Unless credentials are kept, the restore already revokes and reports all of them.
    missing.retain(|entry| keeps_credentials || !entry.grant.is_credential());
    let mut lines: BTreeMap<String, BTreeSet<String>> = BTreeMap::new();
    for entry in missing {
        let name = entry.name(state);
        let version = state.version().max(SERVED_MIN);
        let command = entry.revocation(state, unknown_password).filter(|command| command.version() <= version);
        let text = match command.map(|command| state.apply(now_ms, command)) {
            None | Some(MetaReply::Refused { .. }) => "Repeat this change, which the restore could not reapply",
            Some(_) => "Reapplied",
        };
        lines.entry(format!("{text} ({})", entry.grant.change())).or_default().insert(name);
    }
    lines.into_iter().map(|(text, names)| format!("{text}: {}", Vec::from_iter(names).join(", "))).collect()
}

/// The agents whose password or identity one of the `later` lists lacks.
pub fn agents_with_changed_sign_in(state: &MetaState, later: &[&Grants]) -> BTreeSet<(SiteId, AgentId)> {
    let missing = entries(state).into_iter().filter(|entry| later.iter().any(|grants| grants.lacks(state, entry)));
    let agent = |entry: Entry| match entry.grant {
        Grant::Password(agent) | Grant::Identity(agent) => Some((entry.site?, agent)),
        _ => None,
    };
    missing.filter_map(agent).collect()
}

fn entries(state: &MetaState) -> Vec<Entry> {
    let mut all = Vec::new();
    for (site, row) in &state.sites {
        add_site(state, *site, &row.name, &mut all);
    }
    for (agent, row) in state.agents.iter().filter(|(agent, _)| !state.is_removed(**agent)) {
        let mut add = |grant, bytes: &[u8]| {
            all.push(Entry::new(Some(row.site), grant, &[&agent.0.to_be_bytes()[..], bytes].concat()));
        };
        add(Grant::Logins(*agent), &state.generation(*agent).to_be_bytes());
        // The hash includes a random salt, so its fingerprint cannot confirm a guess.
        if !row.password.is_empty() {
            add(Grant::Password(*agent), row.password.as_bytes());
        }
        if let Some(identity) = state.sign_ins.get(&SignInOwner::Agent(*agent)).and_then(|row| row.identity) {
            add(Grant::Identity(*agent), &identity);
        }
    }
    for (owner, row) in &state.sign_ins {
        let site = match owner {
            SignInOwner::Agent(agent) => state.agents.get(agent).map(|row| row.site),
            SignInOwner::Operator => None,
            SignInOwner::Cluster | SignInOwner::Site(_) => continue,
        };
        all.extend(factors(row).iter().map(|factor| Entry::new(site, Grant::Factor(*owner), factor)));
    }
    all.extend(state.cluster.iter().map(|row| Entry::new(None, Grant::AdminPassword, row.admin_password.as_bytes())));
    for (hash, row) in &state.api_tokens {
        all.push(Entry::new(None, Grant::ApiToken(row.name.clone()), hash));
    }
    for (hash, row) in &state.api_keys {
        all.push(Entry::new(Some(row.site), Grant::ApiKey(row.name.clone()), hash));
    }
    for (id, row) in &state.webhooks {
        all.push(Entry::new(Some(row.site), Grant::Webhook(*id), row.name.as_bytes()));
    }
    // Bots and experiments reach the outside only through other connectors.
    for key in state.connectors.keys().filter(|key| !matches!(key.kind, ConnectorKind::Bot | ConnectorKind::Experiment))
    {
        let site = Some(key.site).filter(|site| state.sites.contains_key(site));
        all.push(Entry::new(
            site,
            Grant::Connector(key.clone()),
            &[&[key.kind as u8][..], key.name.as_bytes()].concat(),
        ));
    }
    all
}

fn add_site(state: &MetaState, site: SiteId, name: &str, all: &mut Vec<Entry>) {
    let config = state.site_configs.get(&site).copied().unwrap_or_default();
    let rules = state.site_rules.get(&site).copied().unwrap_or_default();
    let (keyring, logins) = (state.keyring(site), state.login_rules(site));
    let mut add = |grant, bytes: &[u8]| all.push(Entry::new(Some(site), grant, bytes));
    add(Grant::Site, name.as_bytes());
    for (grant, is_granted) in [
        (Grant::OpenSite, !rules.closed),
        (Grant::AnonymousVisitors, config.identity == IdentityMode::Optional),
        (Grant::KeptLogins, rules.keeps_logins),
        (Grant::PlainText, keyring.is_none_or(|keyring| !keyring.enabled)),
    ] {
        if is_granted {
            add(grant, &[]);
        }
    }
    add(Grant::Lifetimes, &[config.retention_days, logins.idle_days, logins.age_days].map(u32::to_be_bytes).concat());
    let policy = state.sign_ins.get(&SignInOwner::Site(site));
    add(Grant::SignInPolicy, policy.map_or("", |row| row.record.as_str()).as_bytes());
    if let Some(key) = keyring.and_then(|keyring| keyring.keys.last()) {
        add(Grant::SiteKey, &key.public_key.0);
    }
    for device in keyring.into_iter().flat_map(|keyring| &keyring.devices) {
        add(Grant::Device(device.device), &[&device.device.to_be_bytes()[..], &device.public_key.0[..]].concat());
    }
}

/// The second factors in a sign-in record. Other parts change with every sign-in.
fn factors(row: &SignInRow) -> Vec<Vec<u8>> {
    let record: Value = serde_json::from_str(&row.record).unwrap_or_default();
    let codes = record["factors"]["recovery_hashes"].as_array().into_iter().flatten();
    let passkeys = record["factors"]["passkeys"].as_array().into_iter().flatten().map(|passkey| &passkey["id"]);
    codes.chain(passkeys).map(|factor| factor.to_string().into_bytes()).collect()
}

impl Entry {
    fn new(site: Option<SiteId>, grant: Grant, bytes: &[u8]) -> Entry {
        let seed = (u64::from(site.map_or(0, |site| site.0)) << 8) | u64::from(grant.kind());
        Entry { site, grant, fingerprint: xxh3_64_with_seed(bytes, seed) }
    }

    /// `None` if only a person can repeat the change.
    fn revocation(&self, state: &MetaState, unknown_password: &str) -> Option<MetaCommand> {
        let site = self.site;
        let configure = |change| site.map(|site| MetaCommand::ConfigureSite { site, change });
        let keyring = |change| site.map(|site| MetaCommand::ChangeKeyring { site, change: Box::new(change) });
        let account = |agent, change| Some(MetaCommand::ChangeAccount { agent, by: ChangedBy::Operator, change });
        match &self.grant {
            Grant::OpenSite => configure(SiteChange::Closed { closed: true }),
            Grant::AnonymousVisitors => configure(SiteChange::Identity { mode: IdentityMode::Required }),
            Grant::KeptLogins => configure(SiteChange::KeepLogins { keep: false }),
            // This is refused if the backup has no key. The list is not authenticated, so it must not supply one.
            Grant::PlainText => keyring(KeyringChange::Enable(true)),
            Grant::Device(device) => keyring(KeyringChange::RemoveDevice { device: *device }),
            Grant::Password(agent) => account(*agent, AccountChange::Password(unknown_password.to_owned())),
            Grant::Logins(agent) => account(*agent, AccountChange::EndLogins),
            Grant::ApiToken(name) => Some(MetaCommand::RevokeApiToken { name: name.clone() }),
            Grant::ApiKey(name) => site.map(|site| MetaCommand::RevokeApiKey { site, name: name.clone() }),
            Grant::Webhook(webhook) => Some(MetaCommand::RemoveWebhook { webhook: *webhook }),
            Grant::Connector(key) => Some(MetaCommand::RemoveConnector { key: key.clone() }),
            Grant::Identity(agent) => {
                let owner = SignInOwner::Agent(*agent);
                let old = state.sign_ins.get(&owner)?;
                let row = SignInRow { revision: old.revision + 1, identity: None, ..old.clone() };
                // A backup has no sign-in secrets.
                Some(MetaCommand::PutSignIn { owner, row, secret: SecretBytes(Vec::new()) })
            }
            // Removing the last factor would turn the second step off.
            Grant::Factor(_) => None,
            Grant::Site | Grant::SiteKey | Grant::SignInPolicy | Grant::Lifetimes | Grant::AdminPassword => None,
        }
    }

    /// `SITE`, `NAME` or `SITE/NAME`.
    fn name(&self, state: &MetaState) -> String {
        let site = self.site.and_then(|site| state.sites.get(&site)).map(|row| row.name.clone());
        let own = match &self.grant {
            Grant::Password(agent)
            | Grant::Logins(agent)
            | Grant::Identity(agent)
            | Grant::Factor(SignInOwner::Agent(agent)) => state.agents.get(agent).map(|row| row.name.clone()),
            Grant::Factor(_) | Grant::AdminPassword => Some("admin".to_owned()),
            Grant::Device(device) => Some(device.to_string()),
            Grant::ApiToken(name) | Grant::ApiKey(name) => Some(name.clone()),
            Grant::Webhook(webhook) => state.webhooks.get(webhook).map(|row| row.name.clone()),
            Grant::Connector(key) => Some(key.name.clone()),
            _ => None,
        };
        site.into_iter().chain(own).collect::<Vec<String>>().join("/")
    }
}

impl Grant {
    /// The kind's number, and the change that takes such a grant away.
    fn describe(&self) -> (u8, &'static str) {
        match self {
            Grant::Site => (0, "site removed"),
            Grant::OpenSite => (1, "site closed"),
            Grant::AnonymousVisitors => (2, "identity verification required"),
            Grant::KeptLogins => (3, "logins of removed identity keys ended"),
            Grant::PlainText => (4, "end-to-end encryption turned on"),
            Grant::SiteKey => (5, "end-to-end key rotated or deleted"),
            Grant::Device(_) => (6, "end-to-end device removed"),
            Grant::Password(_) => (7, "old password disabled; set a new one with `everdesk agent add`"),
            Grant::Logins(_) => (8, "agent signed out everywhere"),
            Grant::Factor(_) => (9, "passkey or recovery code used up or removed"),
            Grant::SignInPolicy => (10, "sign-in settings changed"),
            Grant::Lifetimes => (11, "retention or login lifetime changed"),
            Grant::AdminPassword => (12, "admin password changed"),
            Grant::ApiToken(_) => (13, "admin API token revoked"),
            Grant::ApiKey(_) => (14, "API key revoked"),
            Grant::Webhook(_) => (15, "webhook removed"),
            Grant::Connector(_) => (16, "channel, LLM, plug-in or alert target removed"),
            Grant::Identity(_) => (17, "single sign-on identity unlinked"),
        }
    }

    fn kind(&self) -> u8 {
        let (kind, _) = self.describe();
        debug_assert!(kind < KINDS, "KINDS counts every kind");
        kind
    }

    fn change(&self) -> &'static str {
        self.describe().1
    }

    fn is_credential(&self) -> bool {
        matches!(self, Grant::Logins(_) | Grant::AdminPassword | Grant::ApiToken(_) | Grant::ApiKey(_))
    }
}

#[cfg(test)]
#[path = "grants_tests.rs"]
mod tests;
