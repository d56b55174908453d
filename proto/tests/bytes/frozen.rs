//! Checks that stored and sent bytes match the golden files, and that every variant has a sample.

use crate::{accounts, archive, audit, emails, golden, samples, webhooks};
use bincode::Decode;
use proto::codec::CodecError;
use proto::log::command::{AccountChange, Command, EventBody, Mail, MetaCommand, Party};
use proto::model::action::Act;
use proto::model::agent::AgentChange;
use proto::model::archive::ArchiveChange;
use proto::model::audit::AuditPhase;
use proto::model::bot::{HandoffReason, Step};
use proto::model::email::EmailChange;
use proto::model::webhook::WebhookChange;
use proto::peer::{Page, Push, Refused};
use std::collections::{BTreeSet, HashSet};

#[test]
fn every_type_is_written_as_its_golden_bytes() {
    for kind in samples::kinds() {
        golden::check(&format!("{:03}-{}.txt", kind.tag, kind.name), &kind.samples);
        for (name, bytes) in &kind.samples {
            assert_eq!(bytes[0], kind.tag, "{name}");
        }
    }
}

/// Counts the variants of an enum by finding the first number that its decoder does not know.
fn variants(is_unknown: impl Fn(u8) -> bool) -> usize {
    (0..250).find(|number| is_unknown(*number)).map(usize::from).unwrap()
}

fn variants_of<T: Decode<()>>() -> usize {
    variants(|number| {
        let bytes = [&[number][..], &[0; 400]].concat();
        let read: Result<(T, usize), _> = bincode::decode_from_slice(&bytes, bincode::config::standard());
        matches!(read, Err(bincode::error::DecodeError::UnexpectedVariant { .. }))
    })
}

#[test]
fn every_variant_has_its_golden_bytes() {
    assert_eq!(samples::parties().len(), variants_of::<Party>());
    // Nine commands have one sample for each variant of a nested enum. Subtract the extra samples.
    let archive_changes = [archive::commands(), vec![archive::confirm_used_sample()]].concat().len();
    let email_changes = [emails::command_samples(), vec![emails::bounced_sample()]].concat().len();
    // One more is `participants::command`.
    let customer_changes = super::customers::changes().len() + super::claims::command_samples().len() + 1;
    let more = webhooks::commands().len()
        + audit::command_samples().len()
        + archive_changes
        + email_changes
        + accounts::agent_commands().len()
        + customer_changes
        + (super::threads::open_thread_samples().len() - 2)
        + variants_of::<proto::model::channel::ChannelChange>()
        + (variants_of::<proto::model::ownership::OwnershipChange>() - 1)
        + super::extensions::command_samples().len()
        + variants_of::<proto::model::expiry::ExpiryKind>()
        + (variants_of::<proto::model::thread::ThreadChange>() - 1)
        + (variants_of::<proto::model::directory::DirectoryChange>() - 1)
        + (variants_of::<proto::model::import::ImportChange>() - 1)
        - 9;
    assert_eq!(samples::commands().len() - more, variants_of::<Command>());
    assert_eq!(audit::command_samples().len(), variants_of::<AuditPhase>());
    assert_eq!(webhooks::commands().len(), variants_of::<WebhookChange>());
    assert_eq!(archive_changes, variants_of::<ArchiveChange>());
    assert_eq!(email_changes, variants_of::<EmailChange>());
    assert_eq!(accounts::agent_commands().len(), variants_of::<AgentChange>());
    assert_eq!(customer_changes, variants_of::<proto::model::customer::CustomerChange>());
    // `Mail::Ticket` and `Mail::ToOwned` have further samples for the variants of their contents.
    let nested = super::ownership::merged_email_mails().len() + super::ownership::nested_mails_v7().len();
    assert_eq!(samples::mails().len() - nested, variants_of::<Mail>());
    assert_eq!(samples::acts().len(), variants_of::<Act>());
    // The samples have one body per act, but all acts share one variant of `EventBody`.
    assert_eq!(samples::bodies().len() + 1 - samples::acts().len(), variants_of::<EventBody>());
    let commands = samples::meta_commands();
    let kinds: HashSet<_> = commands.iter().map(|(_, command)| std::mem::discriminant(command)).collect();
    assert_eq!(kinds.len(), variants_of::<MetaCommand>());
    let accounts = commands.iter().filter(|(_, command)| matches!(command, MetaCommand::ChangeAccount { .. }));
    assert_eq!(accounts.count(), variants_of::<AccountChange>());
    assert_eq!((variants_of::<Step>(), variants_of::<HandoffReason>()), (9, 9), "see `bots::reply_samples`");
    assert_eq!(samples::pages().len(), variants_of::<Page>());
    assert_eq!(samples::refusals().len(), variants_of::<Refused>());
    assert_eq!(samples::pushes().len(), variants_of::<Push>());
    for kind in samples::kinds() {
        let unknown = |number| {
            let bytes = [&[kind.tag, number][..], &[0; 400]].concat();
            matches!((kind.decode)(&bytes), Err(CodecError::Invalid(error)) if error.starts_with("UnexpectedVariant"))
        };
        // A struct accepts any first byte, or refuses it for another reason.
        if (0..250).any(unknown) {
            let seen: BTreeSet<u8> = kind.samples.iter().map(|(_, bytes)| bytes[1]).collect();
            assert_eq!(
                seen.into_iter().map(usize::from).collect::<Vec<_>>(),
                (0..variants(unknown)).collect::<Vec<_>>()
            );
        }
    }
}
