//! Tests of agents' accounts in the meta group.

use super::super::state::tests::cluster;
use super::*;
use proto::log::command::MetaCommand;

const SITE: SiteId = SiteId(1);

fn add(state: &mut MetaState, name: &str, role: AgentRole) -> AgentId {
    let password = format!("hash of {name}");
    let command = MetaCommand::CreateAgent { site: SITE, name: name.into(), password, role, by: ChangedBy::Operator };
    match state.apply(1, command) {
        MetaReply::Agent { agent } => agent,
        other => panic!("{other:?}"),
    }
}

fn change(state: &mut MetaState, agent: AgentId, by: ChangedBy, change: AccountChange) -> bool {
    matches!(state.apply(2, MetaCommand::ChangeAccount { agent, by, change }), MetaReply::Agent { .. })
}

#[test]
fn password_change_invalidates_all_earlier_logins() {
    let mut state = cluster();
    let ann = add(&mut state, "ann", AgentRole::Agent);
    assert!(state.logged_in(ann, 0).is_some());
    assert!(change(&mut state, ann, ChangedBy::Agent(ann), AccountChange::Password("new".into())));
    assert!(state.logged_in(ann, 0).is_none() && state.logged_in(ann, 1).is_some());
    assert!(change(&mut state, ann, ChangedBy::Agent(ann), AccountChange::Password("new".into())), "a retry");
    assert!(state.logged_in(ann, 1).is_some(), "the retry does not invalidate the new login");
}

#[test]
fn demoted_admin_cannot_change_other_agents() {
    let mut state = cluster();
    let (boss, ann) = (add(&mut state, "boss", AgentRole::Admin), add(&mut state, "ann", AgentRole::Agent));
    assert!(change(&mut state, boss, ChangedBy::Operator, AccountChange::Role(AgentRole::Viewer)));
    for refused in [AccountChange::Role(AgentRole::Owner), AccountChange::Suspended(true), AccountChange::Removed] {
        assert!(!change(&mut state, ann, ChangedBy::Agent(boss), refused));
    }
    assert_eq!(state.agents[&ann].role, AgentRole::Agent);
    assert!(!state.is_assignable(boss) && state.is_assignable(ann));
}

#[test]
fn admins_password_cannot_be_set_by_another_admin_or_an_api_key() {
    let mut state = cluster();
    let (one, other) = (add(&mut state, "one", AgentRole::Admin), add(&mut state, "other", AgentRole::Admin));
    let link = AccountChange::Link { link: [1; 32], until_ms: 100 };
    for by in [ChangedBy::Agent(one), ChangedBy::Key] {
        assert!(!change(&mut state, other, by, AccountChange::Password("mine".into())));
        assert!(!change(&mut state, other, by, link.clone()));
    }
    let command = MetaCommand::ChangeAccount { agent: other, by: ChangedBy::Agent(one), change: link.clone() };
    assert_eq!(state.apply(2, command), refused(LOWER_ROLE_ONLY_TEXT));
    let owner = add(&mut state, "owner", AgentRole::Owner);
    assert!(change(&mut state, other, ChangedBy::Agent(owner), link));
}

#[test]
fn owner_manages_another_owner_only_while_they_are_invited() {
    for (version, password, is_allowed) in [(7, "", true), (7, "hash", false), (6, "", false)] {
        let mut state = cluster_at(version);
        let by = ChangedBy::Agent(add(&mut state, "olga", AgentRole::Owner));
        let role = AgentRole::Owner;
        let command = MetaCommand::CreateAgent { site: SITE, name: "otto".into(), password: password.into(), role, by };
        let MetaReply::Agent { agent } = state.apply(1, command) else { panic!("an agent") };
        let admin = ChangedBy::Agent(add(&mut state, "adam", AgentRole::Admin));
        let link = AccountChange::Link { link: [1; 32], until_ms: 100 };
        assert!(!change(&mut state, agent, admin, link.clone()));
        assert_eq!(change(&mut state, agent, by, link), is_allowed);
        assert_eq!(change(&mut state, agent, by, AccountChange::Role(AgentRole::Agent)), is_allowed);
    }
}

fn create_key(state: &mut MetaState, key: u8, agent: AgentId) -> MetaReply {
    let name = format!("key{key}");
    let scopes = vec![format!("-by:{agent}")];
    state.apply(1, MetaCommand::CreateApiKey { key: [key; 32], site: SITE, name, scopes, expires_ms: None })
}

#[test]
fn api_keys_are_revoked_when_their_creator_loses_admin_access() {
    for (account_change, is_kept) in [
        (AccountChange::Removed, false),
        (AccountChange::Suspended(true), false),
        (AccountChange::Role(AgentRole::Supervisor), false),
        (AccountChange::Role(AgentRole::Admin), true),
        (AccountChange::EndLogins, true),
    ] {
        let mut state = cluster_at(7);
        let ada = add(&mut state, "ada", AgentRole::Owner);
        let bea = add(&mut state, "bea", AgentRole::Admin);
        assert_eq!(create_key(&mut state, 1, ada), MetaReply::Done);
        assert_eq!(create_key(&mut state, 2, bea), MetaReply::Done);
        assert!(change(&mut state, ada, ChangedBy::Operator, account_change));
        assert_eq!(state.api_key(&[1; 32]).is_some(), is_kept);
        assert!(state.api_key(&[2; 32]).is_some());
        assert_eq!(create_key(&mut state, 3, ada) == MetaReply::Done, is_kept, "a request that was under way");
    }
}

#[test]
fn demotion_by_an_operator_revokes_api_keys_for_good() {
    let mut state = cluster_at(7);
    let agent = add(&mut state, "ada", AgentRole::Admin);
    assert_eq!(create_key(&mut state, 1, agent), MetaReply::Done);
    for role in [AgentRole::Agent, AgentRole::Admin] {
        assert_eq!(state.apply(2, MetaCommand::SetAgentRole { agent, role }), MetaReply::Done);
        assert!(state.api_key(&[1; 32]).is_none());
    }
}

#[test]
fn password_link_works_once_and_expires() {
    let mut state = cluster();
    let ann = add(&mut state, "ann", AgentRole::Agent);
    let link = |until_ms| AccountChange::Link { link: [1; 32], until_ms };
    let set = |state: &mut MetaState, now_ms| {
        state.apply(now_ms, MetaCommand::RedeemPasswordLink { link: [1; 32], password: "chosen".into() })
    };
    assert!(change(&mut state, ann, ChangedBy::Operator, link(100)));
    assert!(matches!(set(&mut state, 100), MetaReply::Refused { .. }), "the link has expired");
    assert!(change(&mut state, ann, ChangedBy::Operator, link(100)));
    assert_eq!(set(&mut state, 99), MetaReply::Agent { agent: ann });
    assert_eq!(state.agents[&ann].password, "chosen");
    assert!(matches!(set(&mut state, 99), MetaReply::Refused { .. }), "the link was already used");
}

#[test]
fn removed_agent_stays_stored_and_the_name_can_be_reused() {
    let mut state = cluster();
    let ann = add(&mut state, "ann", AgentRole::Agent);
    assert!(change(&mut state, ann, ChangedBy::Operator, AccountChange::Removed));
    assert!(state.active_agent(ann).is_none() && state.agent_by_name(SITE, "ann").is_none());
    assert_eq!(state.agents[&ann].name, "ann");
    let next = add(&mut state, "ann", AgentRole::Agent);
    assert_ne!(next, ann);
    let mut reloaded = MetaState::default();
    for (key, row) in state.rows() {
        reloaded.load(&key, &row.unwrap()).unwrap();
    }
    assert_eq!((&reloaded.accounts, &reloaded.agents), (&state.accounts, &state.agents));
}

#[test]
fn duplicate_agent_name_is_refused_case_insensitively() {
    let mut state = cluster();
    let ann = add(&mut state, "ann", AgentRole::Agent);
    for name in ["ann", "Ann", "ANN"] {
        let (site, name, password) = (SITE, name.to_owned(), "other".to_owned());
        let by = ChangedBy::Operator;
        let reply = state.apply(3, MetaCommand::CreateAgent { site, name, password, role: AgentRole::Agent, by });
        assert!(matches!(reply, MetaReply::Refused { .. }), "{reply:?}");
    }
    assert_eq!(state.agents[&ann].password, "hash of ann");
    assert_eq!(state.agent_by_name(SITE, "Ann").map(|(id, _)| id), Some(ann));
}

#[test]
fn restore_reapplies_suspensions_and_removals_made_after_the_backup() {
    let mut state = cluster();
    state.cluster.as_mut().unwrap().version = 2;
    let [ann, bob, cat] = ["ann", "bob", "cat"].map(|name| add(&mut state, name, AgentRole::Agent));
    let mut version_1_state = state.clone();
    assert!(change(&mut state, cat, ChangedBy::Operator, AccountChange::Removed));
    let (removed, suspended) = ([ann, cat, AgentId(99)].into(), [bob].into());
    assert_eq!(
        state.reapply_suspensions(&removed, &suspended),
        ["ann", "bob"],
        "cat is already removed, and a99 is unknown"
    );
    assert!([ann, bob, cat].iter().all(|agent| state.active_agent(*agent).is_none()));
    assert!(change(&mut state, bob, ChangedBy::Operator, AccountChange::Suspended(false)));
    assert_eq!(state.active_agent(bob).unwrap().password, "hash of bob");
    version_1_state.cluster.as_mut().unwrap().version = 1;
    assert_eq!(version_1_state.reapply_suspensions(&removed, &suspended).len(), 3);
    assert!(version_1_state.accounts.is_empty() && version_1_state.agents.values().all(|row| row.password.is_empty()));
}

fn cluster_at(version: u16) -> MetaState {
    let mut state = cluster();
    state.cluster.as_mut().unwrap().version = version;
    state
}

#[test]
fn admin_cannot_demote_another_admin_since_format_version_4() {
    for (version, is_applied) in [(3, true), (4, false)] {
        let mut state = cluster_at(version);
        let [one, other] = ["one", "other"].map(|name| add(&mut state, name, AgentRole::Admin));
        let (by, demote) = (ChangedBy::Agent(one), AccountChange::Role(AgentRole::Agent));
        assert!(
            change(&mut state, other, by, AccountChange::Role(AgentRole::Admin)),
            "setting the same role is allowed"
        );
        assert!(state.demotes_peer(other, by, &demote), "nodes refuse it in every version");
        assert_eq!(change(&mut state, other, by, demote.clone()), is_applied);
        assert!(change(&mut state, one, by, demote), "you can lower your own role");
    }
}

fn add_by_key(state: &mut MetaState, site: SiteId, name: &str) -> bool {
    let (name, password, role, by) = (name.to_owned(), String::new(), AgentRole::Agent, ChangedBy::Key);
    matches!(state.apply(1, MetaCommand::CreateAgent { site, name, password, role, by }), MetaReply::Agent { .. })
}

#[test]
fn agent_limit_applies_to_each_site_separately() {
    let mut state = cluster_at(4);
    let MetaReply::Site { site: other } = state.apply(1, MetaCommand::AddSite { name: "shop".into() }) else {
        panic!("no site")
    };
    assert!((0..SITE_AGENTS_MAX).all(|number| add_by_key(&mut state, SITE, &format!("n{number}"))));
    assert!(!add_by_key(&mut state, SITE, "more") && add_by_key(&mut state, other, "more"));
    let mut old = state.clone();
    old.cluster.as_mut().unwrap().version = 3;
    assert!(old.check_site_limit(SITE).is_err(), "nodes refuse it in every version");
    assert!(add_by_key(&mut old, SITE, "more"), "the meta group does not enforce the limit before version 4");

    assert!(change(&mut state, AgentId(1), ChangedBy::Key, AccountChange::Removed));
    assert!(add_by_key(&mut state, SITE, "more"), "a removal makes room");
    while state.agents_of(SITE).len() < SITE_AGENT_ROWS_MAX {
        let name = format!("m{}", state.agents.len());
        add(&mut state, &name, AgentRole::Agent);
    }
    for agent in state.agents_of(SITE).collect::<Vec<_>>() {
        change(&mut state, agent, ChangedBy::Key, AccountChange::Removed);
    }
    assert!(!add_by_key(&mut state, SITE, "again"), "adding and removing in a loop is limited too");
}

/// If each lookup by name scanned all agents instead of using the index, this test would run for hours.
#[test]
fn name_lookup_scales_and_removed_agents_do_not_count_toward_the_limit() {
    let mut state = cluster_at(4);
    let agents: Vec<AgentId> =
        (0..AGENTS_MAX).map(|number| add(&mut state, &format!("Ann{number}"), AgentRole::Agent)).collect();
    let mut loaded = MetaState::default();
    for (key, row) in state.rows() {
        loaded.load(&key, &row.unwrap()).unwrap();
    }
    for (number, agent) in agents.iter().enumerate() {
        assert_eq!(loaded.agent_by_name(SITE, &format!("aNN{number}")).map(|(id, _)| id), Some(*agent));
    }
    assert!(loaded.agent_by_name(SiteId(2), "Ann0").is_none() && loaded.site_by_name("DEMO").is_some());
    assert!(state.check_new_agent("more").is_err());
    assert!(change(&mut state, agents[0], ChangedBy::Operator, AccountChange::Removed));
    assert_eq!(state.check_new_agent("more"), Ok(()));
    state.cluster.as_mut().unwrap().version = 3;
    assert!(state.check_new_agent("more").is_err(), "removed agents count before version 4");
}
