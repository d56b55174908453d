//! Downloads a Chatwoot account into a history directory, using its application API.
//! Invariant: it only reads from Chatwoot. A conversation that cannot be read is reported, and left out as a whole, so
//! that a later run can add it.

mod convert;
mod embedded;
pub mod fuzzing;
mod lists;
mod markdown;
mod variables;

use crate::api::{Answer, Api, Refusal, items, text};
use crate::format::{Line, Message};
use crate::writer::{Downloaded, Writer};
use anyhow::{Context, anyhow};
use lists::{CONTACTS, CONVERSATIONS, List};
use percent_encoding::percent_decode_str;
use serde_json::{Value, json};
use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;

/// `MessageFinder` returns this many messages for a range of IDs.
const RANGE_PAGE_SIZE: usize = 1_000;
/// Versions without ranges ignore `after`, and return this many.
const BEFORE_PAGE_SIZE: usize = 20;
const MESSAGE_ID_MAX: u64 = i32::MAX as u64;
/// The start of the paths of the files that Chatwoot stores.
const STORAGE_PATH: &str = "/rails/active_storage/";
/// With a message's attachments, this stays within the files of one line.
const EMBEDDED_FILES_MAX: usize = 64;

struct Download<'a> {
    account: Account<'a>,
    out: Writer,
    /// The address of each email inbox, by its ID.
    inboxes: BTreeMap<u64, String>,
    /// The contacts whose notes are still to be requested.
    notes_due: BTreeSet<u64>,
}

#[derive(Clone, Copy)]
struct Account<'a> {
    api: &'a Api,
    id: u64,
}

/// Returns the number of warnings.
pub fn download(api: &Api, account: u64, source: &str, dir: &Path) -> anyhow::Result<u64> {
    let account = Account { api, id: account };
    let out = Writer::create(dir, source)?;
    let mut download = Download { account, out, inboxes: BTreeMap::new(), notes_due: BTreeSet::new() };
    download.inboxes = download.settings("inboxes")?.iter().filter_map(convert::email_inbox).collect();
    for agent in &download.settings("agents")? {
        download.agent(agent)?;
    }
    for label in &download.settings("labels")? {
        download.out.write(&convert::label(label))?;
    }
    for reply in &download.settings("canned_responses")? {
        download.canned(reply)?;
    }
    download.list(&CONTACTS, |download, contact| download.customer(contact).map(drop))?;
    download.list(&CONVERSATIONS, Download::conversation)?;
    while let Some(&contact) = download.notes_due.first() {
        let count = download.take_notes(contact)?.len();
        if count > 0 {
            eprintln!("the notes of contact {contact} ({count}) are left out: the contact has no conversation");
        }
    }
    download.out.finish()
}

impl Account<'_> {
    fn get(self, path: &str) -> anyhow::Result<Value> {
        self.api.get(&self.path(path)).map_err(|error| anyhow!("cannot read Chatwoot's {path}: {error:#}"))
    }

    /// Gets something that the download can do without.
    fn get_item(self, path: &str) -> Answer {
        let answer = self.api.get_item(&self.path(path), &self.path("labels"));
        answer.map_err(|error| anyhow!("cannot read Chatwoot's {path}: {error:#}"))
    }

    fn path(self, path: &str) -> String {
        format!("/api/v1/accounts/{}/{path}", self.id)
    }
}

impl Download<'_> {
    /// Reads one of the account's short lists. It is empty, with a warning, if its format is unknown.
    fn settings(&mut self, path: &str) -> anyhow::Result<Vec<Value>> {
        let account = self.account;
        Ok(lists::read_short(|path| account.get(path).map(Ok), path)?.unwrap_or_else(|refusal| {
            self.out.warn(&format!("Chatwoot's {path} are left out: {}", refusal.detail));
            Vec::new()
        }))
    }

    fn list(&mut self, list: &List, visit: fn(&mut Self, &Value) -> anyhow::Result<()>) -> anyhow::Result<()> {
        let account = self.account;
        let warnings = list.read(&|path| account.get_item(path), &mut |entry| visit(self, entry))?;
        warnings.iter().for_each(|warning| self.out.warn(warning));
        Ok(())
    }

    /// Warns if an optional list inside an entry is there, but is no array.
    fn check_list(&mut self, list: &Value, name: impl FnOnce() -> String) {
        if !list.is_null() && !list.is_array() {
            self.out.warn(&format!("{} are left out: the list has an unknown format", name()));
        }
    }

    fn canned(&mut self, reply: &Value) -> anyhow::Result<()> {
        if !embedded::files(reply).is_empty() {
            eprintln!("the canned reply {} links to an image that stays in Chatwoot", reply["short_code"]);
        }
        match convert::canned(reply) {
            Ok(Some(line)) => self.out.write(&line)?,
            Ok(None) => eprintln!("the personal canned reply {} is left out", reply["short_code"]),
            Err(warning) => self.out.warn(&warning),
        }
        Ok(())
    }

    /// Writes an agent once, and returns their ID.
    fn agent(&mut self, user: &Value) -> anyhow::Result<String> {
        let Some(agent) = convert::agent(user) else { return Ok(String::new()) };
        let id = agent.id.clone();
        if self.out.is_new("agent", &id) {
            self.out.write(&Line::Agent(agent))?;
        }
        Ok(id)
    }

    /// Writes a contact once, and returns their ID. Anonymous ones appear only in their conversations.
    fn customer(&mut self, contact: &Value) -> anyhow::Result<String> {
        let Some((customer, is_shortened)) = convert::customer(contact) else { return Ok(String::new()) };
        let id = customer.id.clone();
        if self.out.is_new("customer", &id) {
            if is_shortened {
                self.out.warn(&format!("the attributes of contact {id} were shortened"));
            }
            if contact["blocked"] == true {
                let name = customer.emails.iter().chain(&customer.phones).next().unwrap_or(&customer.name);
                eprintln!("the block of contact {id} ({name}) is left out: block them on their page in the console");
            }
            self.notes_due.extend(contact["id"].as_u64());
            self.out.write(&Line::Customer(customer))?;
        }
        Ok(id)
    }

    /// Returns a contact's notes on the first call, oldest first.
    fn take_notes(&mut self, contact: u64) -> anyhow::Result<Vec<Value>> {
        if !self.notes_due.remove(&contact) {
            return Ok(Vec::new());
        }
        let mut notes = Vec::new();
        let account = self.account;
        match lists::read_short(|path| account.get_item(path), &format!("contacts/{contact}/notes"))? {
            Ok(all) => notes = all,
            // The contact was just deleted, or this version of Chatwoot has no notes.
            Err(refusal) if refusal.status == 404 => {}
            Err(refusal) => self.out.warn(&format!("the notes of contact {contact} are left out: {}", refusal.detail)),
        }
        notes.sort_by_key(|note| note["id"].as_u64());
        Ok(notes)
    }

    fn conversation(&mut self, one: &Value) -> anyhow::Result<()> {
        let number = one["id"].as_u64().context("a conversation has no ID")?;
        let contact = &one["meta"]["sender"];
        let customer = self.customer(contact)?;
        let path = format!("conversations/{number}/messages");
        let all =
            match messages(|after, before| self.account.get_item(&format!("{path}?after={after}&before={before}")))? {
                Ok(all) => all,
                Err(refusal) => {
                    self.out.warn(&lists::unreadable_conversation(number, &refusal));
                    return Ok(());
                }
            };
        let mut lines = Vec::new();
        for raw in &all {
            lines.extend(self.message(raw, number, one["meta"]["channel"] == "Channel::Email")?);
        }
        if lines.is_empty() {
            eprintln!("conversation {number} has no messages, and is left out");
            return Ok(());
        }
        // Everdesk keeps notes in conversations. One of their own would take a number that Chatwoot uses later.
        for note in self.take_notes(contact["id"].as_u64().unwrap_or(0))? {
            self.agent(&note["user"])?;
            lines.push(convert::contact_note(&note, number));
        }
        self.check_list(&one["labels"], || format!("the labels of conversation {number}"));
        let (mut conversation, is_shortened) = convert::conversation(one, number, &all);
        if is_shortened {
            self.out.warn(&format!("the attributes or labels of conversation {number} were shortened"));
        }
        conversation.customer = customer;
        if let Some(user) = convert::assignee(one) {
            conversation.agent = self.agent(user)?;
        }
        conversation.mailbox =
            one["inbox_id"].as_u64().and_then(|id| self.inboxes.get(&id)).cloned().unwrap_or_default();
        self.out.write(&Line::Conversation(conversation))?;
        lines.into_iter().try_for_each(|message| self.out.write(&Line::Message(message)))
    }

    /// Converts a message, writes its author, and downloads its files.
    fn message(&mut self, raw: &Value, conversation: u64, is_email: bool) -> anyhow::Result<Option<Message>> {
        let Some(mut message) = convert::message(raw, conversation, is_email) else { return Ok(None) };
        let attributes = &raw["content_attributes"];
        self.check_list(&attributes["items"], || format!("the options of message {}", message.id));
        // A rating is an object in the same field.
        if attributes["submitted_values"]["csat_survey_response"].is_null() {
            self.check_list(&attributes["submitted_values"], || format!("the answers to message {}", message.id));
        }
        if message.agent().is_some() {
            self.agent(&raw["sender"])?;
        }
        self.check_list(&raw["attachments"], || format!("the files of message {}", message.id));
        items(&raw["attachments"]).iter().try_for_each(|file| self.attach(&mut message, file))?;
        self.attach_embedded(&mut message, raw)?;
        if message.text.is_empty() && message.files.is_empty() {
            message.text = "[message without text]".to_owned();
        }
        Ok(Some(message))
    }

    fn attach_embedded(&mut self, message: &mut Message, raw: &Value) -> anyhow::Result<()> {
        let paths = embedded::files(raw);
        if paths.len() > EMBEDDED_FILES_MAX {
            self.out.warn(&format!("only {EMBEDDED_FILES_MAX} images of message {} were downloaded", message.id));
        }
        for (number, path) in paths.into_iter().take(EMBEDDED_FILES_MAX).enumerate() {
            let id = format!("image {} in message {}", number + 1, message.id);
            self.attach(message, &json!({ "id": id, "data_url": path }))?;
        }
        Ok(())
    }

    /// Downloads a file from Chatwoot. Links to other servers, locations and contact cards become text.
    fn attach(&mut self, message: &mut Message, file: &Value) -> anyhow::Result<()> {
        let url = text(&file["data_url"]);
        let mut description = convert::describe(file);
        // The URL has Chatwoot's public host, which may differ from the one that this command uses.
        if let Some(path) = url.find(STORAGE_PATH).map(|at| &url[at..]).filter(|path| !path.contains("/../")) {
            let name = path.split('?').next().and_then(|path| path.rsplit('/').next()).unwrap_or_default();
            let name = percent_decode_str(name).decode_utf8_lossy();
            let id = format!("{} of {}/app/accounts/{}", file["id"], self.account.api.base, self.account.id);
            let downloaded = self.out.download(self.account.api, path, &id, &name)?;
            if let Downloaded::Stored(file) | Downloaded::Postponed(file) = downloaded {
                message.files.push(file);
                return Ok(());
            }
            description = format!("[missing file: {name}]");
        }
        message.text = format!("{}\n{description}", message.text).trim().to_owned();
        Ok(())
    }
}

/// Reads all messages of a conversation, in the order of their IDs. Chatwoot selects by ID but sorts by time, so
/// continuing from the last ID of a page could skip messages. A full range is split instead.
fn messages(get: impl Fn(u64, u64) -> Answer) -> anyhow::Result<Result<Vec<Value>, Refusal>> {
    let (mut all, mut ranges) = (BTreeMap::new(), vec![(0, MESSAGE_ID_MAX)]);
    while let Some((after, before)) = ranges.pop() {
        let page = match get(after, before)? {
            Ok(page) => page,
            Err(refusal) => return Ok(Err(refusal)),
        };
        let Some(found) = page["payload"].as_array() else {
            return Ok(Err(Refusal { status: 200, detail: "the list of messages has an unknown format".to_owned() }));
        };
        let in_range = |one: &Value| Some((one["id"].as_u64().filter(|id| (after..before).contains(id))?, one.clone()));
        let found: BTreeMap<u64, Value> = found.iter().filter_map(in_range).collect();
        let ids: Vec<u64> = found.keys().copied().collect();
        match ids.len() {
            RANGE_PAGE_SIZE.. => ranges.extend([(after, ids[ids.len() / 2]), (ids[ids.len() / 2], before)]),
            BEFORE_PAGE_SIZE => ranges.push((after, ids[0])),
            _ => {}
        }
        all.extend(found);
    }
    Ok(Ok(all.into_values().collect()))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn page(ids: impl Iterator<Item = u64>) -> Answer {
        Ok(Ok(json!({ "payload": ids.map(|id| json!({ "id": id })).collect::<Vec<_>>() })))
    }

    #[test]
    fn paging_finds_every_message_in_old_and_new_versions() {
        for count in [0, 19, 20, 21, 999, 1_000, 2_500_u64] {
            // Here, the order of the times is the opposite of that of the IDs.
            let new =
                messages(|after, before| page((1..=count).rev().filter(|id| (after..before).contains(id)).take(1_000)));
            let old = messages(|_, before| page((1..=count).rev().filter(|id| *id < before).take(20)));
            for found in [new.unwrap().unwrap(), old.unwrap().unwrap()] {
                assert!(found.iter().map(|one| one["id"].as_u64().unwrap()).eq(1..=count), "{count}");
            }
        }
    }
}
