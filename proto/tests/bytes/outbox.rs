//! Samples for the emails that wait in their sessions, which came with version 7.

use super::samples::{SESSION, SITE};
use proto::log::command::{Command, Mail, SecretBytes};
use proto::model::claim::{Basis, Claim};
use proto::model::directory::IdentifierKind;
use proto::model::outbox::{OutboxChange, Seal};

pub fn command_samples() -> Vec<(&'static str, Command)> {
    let claim = Claim {
        kind: IdentifierKind::Email,
        text: "a@b.example".into(),
        basis: Basis::Agent,
        attribute: None,
        at_ms: 9,
    };
    let seal = Seal { number: 300, rechecks: 2, linked: vec![claim], secret: SecretBytes(vec![7; 3]), since_ms: 251 };
    vec![
        ("outbox seal", Command::Outbox { session: SESSION, site: SITE, change: Box::new(OutboxChange::Seal(seal)) }),
        ("set offline sites", Command::SetOfflineSites { sites: vec![SITE] }),
        ("set subscription", Command::SetSubscription { site: SITE, address: 300, is_unsubscribed: true }),
    ]
}

pub fn mail_sample() -> (&'static str, Mail) {
    ("unsubscribed", Mail::Unsubscribed { site: SITE, address: 300 })
}
