//! Samples for the types of end-to-end encryption, which came with version 4.

use super::samples::{AGENT, SESSION, SITE};
use proto::ids::{AttachmentId, SessionId};
use proto::log::command::{Command, EventBody, Mail, MetaCommand, Party};
use proto::model::end_to_end::*;
use proto::model::notice::Notice;

fn one(byte: u8) -> Binary {
    Binary(vec![byte])
}

fn envelope() -> Envelope {
    Envelope { key: 300, wrapped: one(1), data: one(2), note: true, mentions: vec![AGENT] }
}

pub fn command_samples() -> Vec<(&'static str, Command)> {
    let (session, site, from, n) = (SESSION, SITE, Party::Agent(AGENT), 9);
    let content =
        Box::new(EncryptedContent { envelope: envelope(), attachments: vec![AttachmentId(300)], is_current: true });
    vec![
        (
            "send encrypted",
            Command::SendEncrypted { session, site, from, device: "d1".into(), n, cid: "c-1".into(), content },
        ),
        ("bar plain text", Command::RejectPlainText { session, from, device: "d1".into(), n, cid: "c-1".into() }),
    ]
}

/// Version 5.
pub fn notice_sample() -> (&'static str, Command) {
    let (device, cid, notice) = ("d1".into(), "c-1".into(), Notice::ApprovalWithdrawn);
    ("notice", Command::Notice { session: SESSION, site: SITE, device, cid, notice })
}

pub fn mail_sample() -> (&'static str, Mail) {
    ("encrypted", Mail::Encrypted { session: SESSION, from: SessionId(300) })
}

pub fn body_sample() -> (&'static str, EventBody) {
    let (from, device, cid) = (Party::Agent(AGENT), "d1".into(), "c-1".into());
    let event = EncryptedEvent { from, device, n: 9, cid, envelope: envelope(), attachments: Vec::new() };
    ("encrypted", EventBody::Encrypted(Box::new(event)))
}

pub fn meta_samples() -> Vec<(&'static str, MetaCommand)> {
    let key = SiteKey { number: 2, public_key: one(1), signature: one(2), recovery: one(3), previous: one(4) };
    let approval = Approval { number: 2, wrapped: one(1), signature: one(2) };
    let changes = [
        ("add site key", KeyringChange::AddKey(NewSiteKey { suite: Suite::P256, signing_key: one(5), key })),
        ("enable end-to-end", KeyringChange::Enable(true)),
        ("reset keyring", KeyringChange::Reset),
        ("add device", KeyringChange::AddDevice { agent: AGENT, name: "Laptop".into(), public_key: one(1) }),
        ("approve device", KeyringChange::Approve { device: 300, approval }),
        ("remove device", KeyringChange::RemoveDevice { device: 300 }),
    ];
    changes.map(|(name, change)| (name, MetaCommand::ChangeKeyring { site: SITE, change: Box::new(change) })).into()
}
