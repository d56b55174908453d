//! Checks an import's options against the site before anything is stored, and warns about what would surprise.

use crate::api::Api;
use crate::batch::{Batch, Stored};
use crate::cli::Options;
use crate::index::{Index, IndexedMessage};
use crate::send::try_post;
use anyhow::{bail, ensure};
use std::path::Path;

const DAY_MS: u64 = 86_400_000;
const OWNERS_PER_REQUEST: usize = 100;
const ADDRESSES_PER_REQUEST: usize = 100;
const SHARED_PHONES_NAMED_MAX: usize = 100;

/// Fails if the site lacks the mailbox.
pub fn check_mailbox(api: &Api, source: &str, options: &Options) -> anyhow::Result<()> {
    let batch = Batch { source: source.to_owned(), mailbox: options.mailbox.clone(), ..Batch::default() };
    if batch.mailbox.is_some() { ask(api, &batch, options) } else { Ok(()) }
}

/// Fails if the history has unresolved conversations, and the user has not chosen what becomes of them.
pub fn check_unresolved(index: &Index, dir: &Path, options: &Options) -> anyhow::Result<()> {
    let count = index.open_emails.values().sum::<u64>() + index.open_others;
    ensure!(
        count == 0 || options.reopens().is_some(),
        "nothing was imported, because the history has unresolved conversations ({count}): run `everdesk import {}` \
        with --reopen to queue the emails among them, or with --archive to close them all",
        dir.display()
    );
    Ok(())
}

pub fn warn(api: &Api, index: &Index, options: &Options, now_ms: u64) -> anyhow::Result<()> {
    let retention_days = api.get("/v1/settings")?["retention_days"].as_u64().unwrap_or(0);
    let is_expired = |message: &&IndexedMessage| message.at_ms + retention_days * DAY_MS < now_ms;
    let expired = index.messages.iter().filter(is_expired).count();
    if retention_days > 0 && expired > 0 {
        eprintln!("warning: the site erases messages after {retention_days} days, and {expired} of these are older");
    }
    if index.has_emails && options.mailbox.is_none() {
        eprintln!("warning: without --mailbox, email conversations cannot be continued: a later run can add it");
    }
    if options.reopen && index.open_others > 0 {
        let count = index.open_others;
        eprintln!(
            "warning: unresolved conversations on other channels ({count}) are closed: only emails can be queued"
        );
    }
    for (line, first) in index.shared_phones.iter().take(SHARED_PHONES_NAMED_MAX) {
        eprintln!(
            "warning: line {line} has the phone number of line {first}: if they are one person, merge them later"
        );
    }
    if let more @ 1.. = index.shared_phones.len().saturating_sub(SHARED_PHONES_NAMED_MAX) {
        eprintln!("warning: {more} more lines have the phone number of an earlier one");
    }
    let addresses: Vec<_> = index.mailboxes.clone().into_iter().collect();
    for addresses in addresses.chunks(ADDRESSES_PER_REQUEST) {
        let batch = Batch { source: index.source.clone(), mailbox: options.mailbox.clone(), ..Batch::default() };
        ask(api, &Batch { addresses: addresses.to_vec(), ..batch }, options)?;
    }
    let owners = index.open_emails.iter().filter(|_| options.reopen);
    let owners: Vec<_> = owners.filter_map(|(id, count)| Some((index.agents.get(id)?.clone(), *count))).collect();
    owners.chunks(OWNERS_PER_REQUEST).try_for_each(|owners| {
        ask(api, &Batch { source: index.source.clone(), owners: owners.to_vec(), ..Batch::default() }, options)
    })
}

/// Sends a batch without items, which stores nothing, and prints the node's warnings.
fn ask(api: &Api, batch: &Batch, options: &Options) -> anyhow::Result<()> {
    let warnings = match try_post(api, batch)? {
        Ok(answer) => serde_json::from_value::<Stored>(answer)?.warnings,
        Err(refusal) if refusal.status == 403 && options.dry_run => {
            vec![format!("--mailbox and --reopen were not checked: {}", refusal.detail)]
        }
        Err(refusal) => bail!("{}", refusal.detail),
    };
    warnings.iter().for_each(|warning| eprintln!("warning: {warning}"));
    Ok(())
}
