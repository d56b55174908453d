//! Downloads a Chatwoot account into a history directory, using its application API.
//! Invariant: it only reads from Chatwoot, and warns if it got fewer contacts or conversations than Chatwoot counts.

mod convert;
mod embedded;

use crate::api::{Api, items, text};
use crate::format::{Line, Message};
use crate::writer::Writer;
use anyhow::Context;
use percent_encoding::percent_decode_str;
use serde_json::{Value, json};
use std::collections::BTreeMap;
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
    api: &'a Api,
    account: u64,
    out: Writer,
}

/// Returns the number of warnings.
pub fn download(api: &Api, account: u64, source: &str, dir: &Path) -> anyhow::Result<u64> {
    let mut download = Download { api, account, out: Writer::create(dir, source)? };
    for agent in items(&download.get("agents")?) {
        download.agent(agent)?;
    }
    for label in items(&download.get("labels")?["payload"]) {
        download.out.write(&convert::label(label))?;
    }
    for reply in items(&download.get("canned_responses")?) {
        download.out.write(&convert::canned(reply))?;
    }
    download
        .list("contacts", "sort=created_at", ("/payload", "/meta/count"), |this, one| this.customer(one).map(drop))?;
    let query = "status=all&assignee_type=all&sort_by=created_at_asc";
    download.list("conversations", query, ("/data/payload", "/data/meta/all_count"), Download::conversation)?;
    download.out.finish()
}

impl Download<'_> {
    fn get(&self, path: &str) -> anyhow::Result<Value> {
        self.api.get(&format!("/api/v1/accounts/{}/{path}", self.account))
    }

    /// Visits each entry once. The pages have 15 contacts or 25 conversations, but an installation can change that.
    fn list(
        &mut self,
        name: &str,
        query: &str,
        (entries, count): (&str, &str),
        visit: impl Fn(&mut Self, &Value) -> anyhow::Result<()>,
    ) -> anyhow::Result<()> {
        let (mut seen, mut total) = (0_u64, 0_u64);
        for number in 1_u64.. {
            let page = self.get(&format!("{name}?{query}&page={number}"))?;
            let entries = page.pointer(entries).with_context(|| format!("the list of {name} has an unknown format"))?;
            total = total.max(page.pointer(count).and_then(Value::as_u64).unwrap_or(0));
            let seen_before = seen;
            for entry in items(entries) {
                if self.out.is_new(name, &entry["id"].to_string()) {
                    seen += 1;
                    visit(self, entry)?;
                }
            }
            // A server that ignores `page` never sends an empty one.
            if seen == seen_before {
                if total == 0 && !items(entries).is_empty() {
                    self.out.warn(&format!("page {number} of the {name} repeats earlier ones, so some may be missing"));
                }
                break;
            }
        }
        if seen < total {
            self.out.warn(&format!("Chatwoot counts {total} {name}, but listed {seen}: run the command again"));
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
            self.out.write(&Line::Customer(customer))?;
        }
        Ok(id)
    }

    fn conversation(&mut self, one: &Value) -> anyhow::Result<()> {
        let number = one["id"].as_u64().context("a conversation has no ID")?;
        let all = messages(|after, before| {
            self.get(&format!("conversations/{number}/messages?after={after}&before={before}"))
        })?;
        let mut lines = Vec::new();
        for raw in &all {
            let Some(mut message) = convert::message(raw, number, one["meta"]["channel"] == "Channel::Email") else {
                continue;
            };
            if message.agent().is_some() {
                self.agent(&raw["sender"])?;
            }
            items(&raw["attachments"]).iter().try_for_each(|file| self.attach(&mut message, file))?;
            self.attach_embedded(&mut message, raw)?;
            if message.text.is_empty() && message.files.is_empty() {
                message.text = "[message without text]".to_owned();
            }
            lines.push(Line::Message(message));
        }
        let (mut conversation, is_shortened) = convert::conversation(one, number, &all);
        conversation.customer = self.customer(&one["meta"]["sender"])?;
        if lines.is_empty() {
            eprintln!("conversation {number} has no messages, and is left out");
            return Ok(());
        }
        if is_shortened {
            self.out.warn(&format!("the attributes or labels of conversation {number} were shortened"));
        }
        conversation.agent = self.agent(&one["meta"]["assignee"])?;
        self.out.write(&Line::Conversation(conversation))?;
        lines.iter().try_for_each(|line| self.out.write(line))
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
            let id = format!("{} of {}/app/accounts/{}", file["id"], self.api.base, self.account);
            if let Some(file) = self.out.download(self.api, path, &id, &name)? {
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
fn messages(get: impl Fn(u64, u64) -> anyhow::Result<Value>) -> anyhow::Result<Vec<Value>> {
    let (mut all, mut ranges) = (BTreeMap::new(), vec![(0, MESSAGE_ID_MAX)]);
    while let Some((after, before)) = ranges.pop() {
        let page = get(after, before)?;
        let found = page["payload"].as_array().context("the list of messages has an unknown format")?;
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
    Ok(all.into_values().collect())
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::io::{BufRead, BufReader, Write};

    fn page(ids: impl Iterator<Item = u64>) -> anyhow::Result<Value> {
        Ok(json!({ "payload": ids.map(|id| json!({ "id": id })).collect::<Vec<_>>() }))
    }

    #[test]
    fn paging_finds_every_message_in_old_and_new_versions() {
        for count in [0, 19, 20, 21, 999, 1_000, 2_500_u64] {
            // Here, the order of the times is the opposite of that of the IDs.
            let new =
                messages(|after, before| page((1..=count).rev().filter(|id| (after..before).contains(id)).take(1_000)));
            let old = messages(|_, before| page((1..=count).rev().filter(|id| *id < before).take(20)));
            for found in [new.unwrap(), old.unwrap()] {
                assert!(found.iter().map(|one| one["id"].as_u64().unwrap()).eq(1..=count), "{count}");
            }
        }
    }

    /// Answers one request per connection with the next of these bodies.
    fn serve(bodies: Vec<Value>) -> String {
        let listener = std::net::TcpListener::bind("127.0.0.1:0").unwrap();
        let url = format!("http://{}", listener.local_addr().unwrap());
        std::thread::spawn(move || {
            for body in bodies {
                let (mut socket, _) = listener.accept().unwrap();
                BufReader::new(&socket).lines().map(Result::unwrap).find(String::is_empty).unwrap();
                write!(socket, "HTTP/1.1 200 OK\r\nconnection: close\r\n\r\n{body}").unwrap();
            }
        });
        url
    }

    #[test]
    fn a_short_or_repeating_list_ends_with_a_warning() {
        // A server that ignores `page` repeats the first one, and is not asked for a third.
        for (ids, count, warnings) in
            [(vec![vec![1], vec![2], vec![]], 2, 0), (vec![vec![1]; 2], 2, 1), (vec![vec![1]; 2], 0, 1)]
        {
            let entries = |ids: &[u64]| ids.iter().map(|id| json!({ "id": id })).collect::<Vec<_>>();
            let url =
                serve(ids.iter().map(|ids: &Vec<u64>| json!({ "count": count, "payload": entries(ids) })).collect());
            let agent = ureq::Agent::config_builder().proxy(None).build().into();
            let (api, dir) = (Api::new(agent, &url, Vec::new()), tempfile::tempdir().unwrap());
            let mut download = Download { api: &api, account: 1, out: Writer::create(dir.path(), "test").unwrap() };
            download.list("contacts", "", ("/payload", "/count"), |_, _| Ok(())).unwrap();
            assert_eq!(download.out.finish().unwrap(), warnings);
        }
    }
}
