//! Samples and strategies for accounts and logins. Invariant: every variant and every field can occur.

use super::arbitrary::*;
use super::samples::{AGENT, HASH, NOW_MS, SESSION, SITE};
use proptest::prelude::*;
use proto::log::command::*;
use proto::model::agent::AgentChange;
use proto::peer::Push;

pub fn commands() -> Vec<(&'static str, Command)> {
    let site = Command::PutSiteIfUnchanged { site: SITE, rules: Box::default(), before: 1 << 60 };
    let logins = Command::EndVisitorLogins { session: SESSION };
    [("change site", site), ("end visitor logins", logins)].into_iter().chain(agent_commands()).collect()
}

pub fn agent_commands() -> Vec<(&'static str, Command)> {
    let wrap = |change| Command::Agent { agent: AGENT, change: Box::new(change) };
    let log_in = AgentChange::LogIn { site: SITE, name: "Ada".into(), token: HASH, device: "Firefox".into() };
    vec![
        ("agent log in", wrap(log_in)),
        ("agent log out", wrap(AgentChange::LogOut { login: 1 << 60 })),
        ("agent seen", wrap(AgentChange::Seen { token: HASH })),
        ("agent barred", wrap(AgentChange::Barred { barred: true })),
        ("agent unreachable", wrap(AgentChange::Unreachable)),
    ]
}

pub fn create_api_token() -> MetaCommand {
    MetaCommand::CreateApiToken { token: HASH, name: "ci".into(), role: Role::Operator, expires_ms: Some(NOW_MS) }
}

pub fn meta_commands() -> Vec<(&'static str, MetaCommand)> {
    let (name, password, by) = (String::from("ada"), String::from("$argon2id$"), ChangedBy::Operator);
    let wrap = |change| MetaCommand::ChangeAccount { agent: AGENT, by: ChangedBy::Agent(AGENT), change };
    vec![
        ("new agent", MetaCommand::CreateAgent { site: SITE, name, password, role: AgentRole::Admin, by }),
        ("account password", wrap(AccountChange::Password("$argon2id$".into()))),
        ("account role", wrap(AccountChange::Role(AgentRole::Viewer))),
        ("account suspended", wrap(AccountChange::Suspended(true))),
        ("account removed", wrap(AccountChange::Removed)),
        ("account end logins", wrap(AccountChange::EndLogins)),
        ("account link", wrap(AccountChange::Link { link: HASH, until_ms: NOW_MS })),
        ("use link", MetaCommand::RedeemPasswordLink { link: HASH, password: "$argon2id$".into() }),
        (
            "logins",
            MetaCommand::ConfigureSite { site: SITE, change: SiteChange::Logins { idle_days: 30, age_days: 365 } },
        ),
    ]
}

pub fn mail() -> (&'static str, Mail) {
    ("barred", Mail::AgentBarred { session: SESSION, conversation: 3, agent: AGENT })
}

pub fn push() -> Push {
    Push::AgentLoggedOut { agent: AGENT, gone: vec![HASH] }
}

pub fn command() -> impl Strategy<Value = Command> {
    let change = prop_oneof![
        (site(), word(), token(), text()).prop_map(|(site, name, token, device)| AgentChange::LogIn {
            site,
            name,
            token,
            device
        }),
        any::<u64>().prop_map(|login| AgentChange::LogOut { login }),
        token().prop_map(|token| AgentChange::Seen { token }),
        any::<bool>().prop_map(|barred| AgentChange::Barred { barred }),
        Just(AgentChange::Unreachable),
    ];
    prop_oneof![
        (agent(), change).prop_map(|(agent, change)| Command::Agent { agent, change: Box::new(change) }),
        session().prop_map(|session| Command::EndVisitorLogins { session }),
    ]
}

pub fn meta_command() -> impl Strategy<Value = MetaCommand> {
    let by = || prop_oneof![Just(ChangedBy::Operator), Just(ChangedBy::Key), agent().prop_map(ChangedBy::Agent)];
    let role = || prop_oneof![Just(AgentRole::Viewer), Just(AgentRole::Owner)];
    let change = prop_oneof![
        text().prop_map(AccountChange::Password),
        role().prop_map(AccountChange::Role),
        any::<bool>().prop_map(AccountChange::Suspended),
        Just(AccountChange::Removed),
        Just(AccountChange::EndLogins),
        (token(), any::<u64>()).prop_map(|(link, until_ms)| AccountChange::Link { link, until_ms }),
    ];
    prop_oneof![
        (site(), word(), text(), role(), by()).prop_map(|(site, name, password, role, by)| MetaCommand::CreateAgent {
            site,
            name,
            password,
            role,
            by
        }),
        (agent(), by(), change).prop_map(|(agent, by, change)| MetaCommand::ChangeAccount { agent, by, change }),
        (token(), text()).prop_map(|(link, password)| MetaCommand::RedeemPasswordLink { link, password }),
        (site(), site_change()).prop_map(|(site, change)| MetaCommand::ConfigureSite { site, change }),
    ]
}

fn site_change() -> impl Strategy<Value = SiteChange> {
    prop_oneof![
        any::<(u32, u32)>().prop_map(|(idle_days, age_days)| SiteChange::Logins { idle_days, age_days }),
        any::<bool>().prop_map(|closed| SiteChange::Closed { closed }),
        any::<bool>().prop_map(|keep| SiteChange::KeepLogins { keep }),
        super::expiry::site_change(),
        any::<u32>().prop_map(|mib| SiteChange::FileSize { mib }),
    ]
}
