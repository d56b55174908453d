//! Samples and strategies for customers and private acts, which came with version 4.
//! Invariant: every variant and every field can occur.

use super::arbitrary::*;
use super::attachments;
use super::samples::{SESSION, SITE};
use proptest::collection::vec;
use proptest::option;
use proptest::prelude::*;
use proto::ids::{AgentId, AttachmentId, SessionId, VisitorId};
use proto::log::command::{Command, EventBody, Party};
use proto::model::action::{Act, PrivateAct};
use proto::model::customer::{CopiedAttributes, CustomerChange};

const ADA: Party = Party::Agent(AgentId(4));
/// The later changes are sampled after all earlier commands, because golden files grow only at their end.
pub const CHANGES_BEFORE_VERSION_6: usize = 4;

pub fn changes() -> Vec<(&'static str, CustomerChange)> {
    let values = vec![("name".into(), Some("Mia".into())), ("phone".into(), None)];
    let attributes = [("plan".into(), "gold".into())].into();
    vec![
        ("set customer", CustomerChange::Set { by: ADA, create: Some(VisitorId(9)), values }),
        ("merge customer", CustomerChange::Merge { into: SessionId(9) }),
        ("tombstone", CustomerChange::Tombstone),
        ("erase under seal", CustomerChange::Erase { sealed_ms: 9, reason: "a".into() }),
        ("copy attributes", CustomerChange::Copy(CopiedAttributes { attributes, is_disclosed: true })),
        ("verify email", CustomerChange::VerifyEmail(Some("mia@home.example".into()))),
        ("set shared details", CustomerChange::SetShared { by: ADA, values: vec![("plan".into(), None)] }),
        ("list last", CustomerChange::ListLast),
    ]
}

pub fn command_samples() -> Vec<(&'static str, Command)> {
    let note = Command::NoteWithFiles {
        session: SESSION,
        site: SITE,
        from: ADA,
        device: "rest".into(),
        cid: "c1".into(),
        text: "receipt".into(),
        mentions: vec![AgentId(5)],
        attachments: vec![AttachmentId(7)],
    };
    std::iter::once(("note with files", note)).chain(change_samples().take(CHANGES_BEFORE_VERSION_6)).collect()
}

pub fn change_samples() -> impl Iterator<Item = (&'static str, Command)> {
    let command = |(name, change)| (name, Command::Customer { session: SESSION, site: SITE, change: Box::new(change) });
    changes().into_iter().map(command)
}

pub fn body_sample() -> (&'static str, EventBody) {
    let (act, attachments) = (Act::Note { text: "receipt".into(), mentions: Vec::new() }, vec![attachments::sample()]);
    let private = PrivateAct { from: ADA, device: "rest".into(), n: 0, cid: "c1".into(), act, attachments };
    ("private", EventBody::Private(Box::new(private)))
}

pub fn command() -> impl Strategy<Value = Command> {
    let set = (party(), option::of(any::<u128>().prop_map(VisitorId)), vec((word(), option::of(word())), 0..4));
    let change = prop_oneof![
        set.prop_map(|(by, create, values)| CustomerChange::Set { by, create, values }),
        session().prop_map(|into| CustomerChange::Merge { into }),
    ];
    let note = (session(), site(), party(), word(), word(), text(), vec(agent(), 0..3), attachments::ids());
    prop_oneof![
        (session(), site(), change.prop_map(Box::new)).prop_map(|(session, site, change)| Command::Customer {
            session,
            site,
            change
        }),
        note.prop_map(|(session, site, from, device, cid, text, mentions, attachments)| {
            Command::NoteWithFiles {
                session,
                site,
                from,
                device: device.into(),
                cid: cid.into(),
                text,
                mentions,
                attachments,
            }
        }),
    ]
    .boxed()
}

pub fn body() -> impl Strategy<Value = EventBody> {
    let parts = (party(), word(), any::<(u64, u64)>(), word(), text(), vec(attachments::attachment(), 0..3));
    parts
        .prop_map(|(from, device, (n, seq), cid, text, attachments)| {
            let act = Act::Edit { seq, text };
            EventBody::Private(Box::new(PrivateAct {
                from,
                device: device.into(),
                n,
                cid: cid.into(),
                act,
                attachments,
            }))
        })
        .boxed()
}
