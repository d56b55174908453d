//! Tests that a restore revokes or reports each kind of grant that was taken away after the backup.

use super::*;
use proto::log::command::{NodeAddress, Role};
use proto::model::end_to_end::{Binary, NewSiteKey, SiteKey, Suite};
use proto::model::webhook::WebhookRules;

const SITE: SiteId = SiteId(1);
const ANN: AgentId = AgentId(1);

fn changed(mut state: MetaState, commands: Vec<MetaCommand>) -> MetaState {
    for command in commands {
        let reply = state.apply(1, command.clone());
        assert!(!matches!(reply, MetaReply::Refused { .. }), "{command:?}: {reply:?}");
    }
    state
}

fn configure(change: SiteChange) -> MetaCommand {
    MetaCommand::ConfigureSite { site: SITE, change }
}

fn keyring(change: KeyringChange) -> MetaCommand {
    MetaCommand::ChangeKeyring { site: SITE, change: Box::new(change) }
}

fn add_key(number: u8) -> MetaCommand {
    let bytes = || Binary(vec![number]);
    let key = SiteKey {
        number: number.into(),
        public_key: bytes(),
        signature: bytes(),
        recovery: bytes(),
        previous: bytes(),
    };
    keyring(KeyringChange::AddKey(NewSiteKey { suite: Suite::P256, signing_key: Binary(vec![9]), key }))
}

fn account(change: AccountChange) -> MetaCommand {
    MetaCommand::ChangeAccount { agent: ANN, by: ChangedBy::Operator, change }
}

fn sign_in(owner: SignInOwner, revision: u64, record: &str) -> MetaCommand {
    let row = SignInRow { revision, writer: [0; 32], identity: None, record: record.into() };
    MetaCommand::PutSignIn { owner, row, secret: SecretBytes(Vec::new()) }
}

fn plugin() -> ConnectorKey {
    ConnectorKey { site: SITE, kind: ConnectorKind::Plugin, name: "mask".into() }
}

fn founded() -> MetaState {
    let address = NodeAddress { peer: "p".into(), client: "c".into(), admin: "a".into() };
    let (admin_token, admin_password) = ([1; 32], "old".into());
    let bootstrap = MetaCommand::Bootstrap { cluster: 7, shards: 1, address, admin_token, admin_password };
    let mut state = changed(MetaState::default(), vec![bootstrap]);
    state.cluster.as_mut().unwrap().version = 5;
    state
}

fn backup() -> MetaState {
    let rules = WebhookRules { url: "https://a.example".into(), kinds: Vec::new(), give_up_s: 60, on: true };
    let commands = vec![
        MetaCommand::AddAgent { site: "demo".into(), name: "ann".into(), password: "old".into() },
        MetaCommand::CreateApiToken { token: [2; 32], name: "ci".into(), role: Role::Admin, expires_ms: None },
        MetaCommand::CreateApiKey { key: [3; 32], site: SITE, name: "crm".into(), scopes: vec![], expires_ms: None },
        MetaCommand::PutWebhook { site: SITE, name: "hook".into(), rules, secret: SecretBytes(vec![1]) },
        MetaCommand::PutConnector { key: plugin(), settings: "{}".into(), secret: None },
        configure(SiteChange::KeepLogins { keep: true }),
        add_key(1),
        keyring(KeyringChange::AddDevice { agent: ANN, name: "Laptop".into(), public_key: Binary(vec![4]) }),
        sign_in(SignInOwner::Agent(ANN), 1, r#"{"factors":{"recovery_hashes":["a"],"passkeys":[{"id":"p"}]}}"#),
    ];
    changed(founded(), commands)
}

/// Returns the restored state and the output.
fn restore(mut backup: MetaState, later: &MetaState) -> (MetaState, String) {
    let lines = revoke_missing(&mut backup, &[&Grants::of(later)], true, "unknown", 2);
    (backup, lines.join("\n"))
}

#[test]
fn later_revocations_are_reapplied() {
    for (command, line) in [
        (configure(SiteChange::Closed { closed: true }), "(site closed): demo"),
        (configure(SiteChange::Identity { mode: IdentityMode::Required }), "required): demo"),
        (configure(SiteChange::KeepLogins { keep: false }), "keys ended): demo"),
        (keyring(KeyringChange::Enable(true)), "turned on): demo"),
        (keyring(KeyringChange::RemoveDevice { device: 1 }), "device removed): demo/1"),
        (account(AccountChange::EndLogins), "everywhere): demo/ann"),
        (MetaCommand::RevokeApiToken { name: "ci".into() }, "token revoked): ci"),
        (MetaCommand::RevokeApiKey { site: SITE, name: "crm".into() }, "key revoked): demo/crm"),
        (MetaCommand::RemoveWebhook { webhook: WebhookId(1) }, "(webhook removed): demo/hook"),
        (MetaCommand::RemoveConnector { key: plugin() }, "target removed): demo/mask"),
    ] {
        let later = changed(backup(), vec![command]);
        let (restored, output) = restore(backup(), &later);
        assert!(output.starts_with("Reapplied") && output.ends_with(line) && !output.contains('\n'), "{output}");
        assert_eq!(restored.rows(), later.rows(), "{line}");
    }
    let (restored, output) =
        restore(backup(), &changed(backup(), vec![account(AccountChange::Password("new".into()))]));
    assert!(restored.agents[&ANN].password == "unknown" && output.contains("old password disabled"), "{output}");
}

#[test]
fn identity_that_was_unlinked_later_cannot_sign_in() {
    let mut linked = backup();
    linked.sign_ins.get_mut(&SignInOwner::Agent(ANN)).unwrap().identity = Some([9; 32]);
    assert!(agents_with_changed_sign_in(&linked, &[&Grants::of(&linked)]).is_empty());
    assert_eq!(agents_with_changed_sign_in(&linked, &[&Grants::of(&backup())]), BTreeSet::from([(SITE, ANN)]));
    let (restored, output) = restore(linked, &backup());
    assert_eq!(output, "Reapplied (single sign-on identity unlinked): demo/ann");
    assert_eq!(restored.agent_with_identity(&[9; 32]), None);
    assert_eq!(Grants::of(&restored), Grants::of(&backup()), "the second factors stay");
}

#[test]
fn changes_that_cannot_be_reapplied_are_reported() {
    let factors = |record| sign_in(SignInOwner::Agent(ANN), 2, record);
    for (before, commands, line) in [
        (founded(), vec![add_key(1), keyring(KeyringChange::Enable(true))], "turned on): demo"),
        (backup(), vec![add_key(2)], "rotated or deleted): demo"),
        (backup(), vec![factors(r#"{"factors":{"recovery_hashes":["a"]}}"#)], "or removed): demo/ann"),
        (backup(), vec![factors(r#"{"factors":{"passkeys":[{"id":"p"}]}}"#)], "or removed): demo/ann"),
        (backup(), vec![sign_in(SignInOwner::Site(SITE), 1, "{}")], "(sign-in settings changed): demo"),
        (backup(), vec![configure(SiteChange::Retention { days: 30 })], "lifetime changed): demo"),
        (backup(), vec![MetaCommand::SetOperatorPassword { password: "new".into() }], "password changed): admin"),
    ] {
        let (restored, output) = restore(before.clone(), &changed(before.clone(), commands));
        assert!(output.starts_with("Repeat this change") && output.ends_with(line), "{output}");
        assert_eq!(restored.rows(), before.rows(), "{line}");
    }
}

#[test]
fn restore_keeps_grants_that_the_erasure_list_does_not_cover() {
    assert_eq!(restore(backup(), &backup()).1, "");
    let with_shop = changed(backup(), vec![MetaCommand::AddSite { name: "shop".into() }]);
    assert_eq!(restore(with_shop, &backup()).1, "", "the list's cluster does not have the site");
    let without_plugin = Grants::of(&changed(backup(), vec![MetaCommand::RemoveConnector { key: plugin() }]));
    let older = Grants { kinds: Grant::Connector(plugin()).kind(), ..without_plugin };
    assert!(revoke_missing(&mut backup(), &[&older], true, "unknown", 2).is_empty());
}
