//! Samples and strategies for expiry and verified identities, which came with version 5.

use super::arbitrary::{session, word};
use super::samples::{HASH, NOW_MS, SESSION, SITE};
use proptest::option;
use proptest::prelude::*;
use proto::log::command::{Command, MetaCommand, SiteChange};
use proto::model::expiry::ExpiryKind;
use proto::model::identity::SignedIdentity;

#[expect(clippy::disallowed_methods, reason = "test data")]
pub fn command_samples() -> Vec<(&'static str, Command)> {
    let identity = Box::new(SignedIdentity::from_proof("u17".into(), None, Some("mia@home.example".into())));
    let expire = |kind| Command::Expire { session: SESSION, kind, before_ms: NOW_MS };
    vec![
        ("set identity", Command::SetIdentity { session: SESSION, token: HASH, identity }),
        ("record use", Command::RecordUse { session: SESSION, at_ms: NOW_MS }),
        ("expire conversation attributes", expire(ExpiryKind::ConversationAttributes)),
        ("expire form answers", expire(ExpiryKind::FormAnswers)),
        ("expire customer", expire(ExpiryKind::Customer)),
        ("expire empty session", expire(ExpiryKind::EmptySession)),
    ]
}

pub fn meta_samples() -> Vec<(&'static str, MetaCommand)> {
    let change = SiteChange::Expiry { kind: ExpiryKind::Customer, on: true };
    vec![("expiry", MetaCommand::ConfigureSite { site: SITE, change })]
}

fn kind() -> impl Strategy<Value = ExpiryKind> {
    proptest::sample::select(ExpiryKind::ALL.to_vec())
}

#[expect(clippy::disallowed_methods, reason = "test data")]
pub fn command() -> impl Strategy<Value = Command> {
    let identity = (word(), option::of(word()), option::of(word()))
        .prop_map(|(user, name, email)| Box::new(SignedIdentity::from_proof(user, name, email)));
    prop_oneof![
        (session(), identity).prop_map(|(session, identity)| Command::SetIdentity { session, token: HASH, identity }),
        (session(), any::<u64>()).prop_map(|(session, at_ms)| Command::RecordUse { session, at_ms }),
        (session(), kind(), any::<u64>()).prop_map(|(session, kind, before_ms)| Command::Expire {
            session,
            kind,
            before_ms
        }),
    ]
    .boxed()
}

pub fn site_change() -> impl Strategy<Value = SiteChange> {
    (kind(), any::<bool>()).prop_map(|(kind, on)| SiteChange::Expiry { kind, on })
}
