//! Sends a history file to a node in batches. A dry run takes the same steps, and stores nothing.
//! Invariant: unless gaps are allowed, no message is stored after a rejected one of its conversation.

use crate::api::{Answer, Api, escaped, items};
use crate::batch::{Batch, ITEMS_BYTES_MAX, ITEMS_MAX, Item, Piece, Rejected, Stored};
use crate::cli::Options;
use crate::format::{FILE_NAME, File, Line, Message};
use crate::index::{Index, IndexedMessage};
use crate::lanes::{LANES, Lane, lane_of};
use crate::lines::{Lines, Place, changed};
use crate::report::{Report, Ticker};
use crate::send::{BYTES, post};
use crate::{files, hash, preflight};
use anyhow::{Context, ensure};
use proto::client::limits::{ATTACHMENTS_PER_MESSAGE_MAX, TEXT_BYTES_MAX};
use proto::model::import::IMPORT_MESSAGES_MAX;
use serde::Serialize;
use serde_json::{Value, json};
use sha2::{Digest, Sha256};
use std::collections::HashSet;
use std::path::{Path, PathBuf};
use std::time::{SystemTime, UNIX_EPOCH};

const JSON: [(&str, &str); 1] = [("content-type", "application/json")];
const LABEL_COLOR: &str = "#667085";
/// The room that an attachment's ID needs in a batch.
const ATTACHMENT_JSON_BYTES: usize = 64;
/// A node reopens a batch's conversations one at a time, so a full batch would make a long request.
const REOPENED_ITEMS_MAX: usize = 50;

struct Importer<'a> {
    api: &'a Api,
    dir: PathBuf,
    is_dry_run: bool,
    index: &'a Index,
    lines: Lines<std::fs::File>,
    /// The settings of every request, without items.
    settings: Batch,
    lanes: [Lane; LANES],
    /// Set while conversations are reopened. They share one lane, which keeps their order.
    is_reopening: bool,
    report: Report,
    ticker: Ticker,
}

pub fn run(api: &Api, dir: &Path, options: &Options) -> anyhow::Result<()> {
    let path = dir.join(FILE_NAME);
    let mut lines = Lines::new(std::fs::File::open(&path).with_context(|| format!("cannot read {}", path.display()))?);
    // A wrong key or URL must not show only after a large file is read.
    api.get("/v1/settings")?;
    let dir = dir.canonicalize()?;
    let now_ms = SystemTime::now().duration_since(UNIX_EPOCH)?.as_millis() as u64;
    let mut report = Report::default();
    let check_file = |file: &File| files::open(&dir, file).map(drop);
    let index = Index::read(&mut lines, now_ms, check_file, |line, name, cause| report.reject(line, name, cause))?;
    preflight::check_mailbox(api, &index.source, options)?;
    preflight::check_unresolved(&index, &dir, options)?;
    preflight::warn(api, &index, options, now_ms)?;
    let mut threads = index.threads();
    threads.retain(|messages| options.allow_gaps || !index.gaps.contains_key(&messages[0].conversation));
    report.progress.messages = threads.iter().map(|messages| messages.len() as u64).sum();
    let settings = Batch {
        source: index.source.clone(),
        mailbox: options.mailbox.clone(),
        reopen: options.reopens(),
        avoids_gaps: !options.allow_gaps,
        number_max: index.number_max,
        ..Batch::default()
    };
    let is_dry_run = options.dry_run;
    let ticker = Ticker::start();
    let mut importer = Importer {
        api,
        dir,
        is_dry_run,
        index: &index,
        lines,
        settings,
        lanes: Default::default(),
        is_reopening: false,
        report,
        ticker,
    };
    importer.send_progress()?;
    importer.add_settings()?;
    importer.add_lines_without_messages(&threads)?;
    let reopened = if options.reopen { index.take_open_emails(&mut threads) } else { Vec::new() };
    importer.store_conversations(&threads)?;
    // A ticket waits from the moment it is reopened, so this order becomes that of the lists and the queue.
    importer.is_reopening = true;
    importer.store_conversations(&reopened)?;
    importer.report.progress.finished = true;
    importer.send_progress()?;
    let (report, verb) = (importer.report, if is_dry_run { "would import" } else { "imported" });
    let is_kept = |place: Place| !report.is_rejected(place.number);
    let is_stored = |one: &&IndexedMessage| is_kept(one.place) && is_kept(index.conversations[one.conversation].0);
    println!(
        "{verb} {} customers, {} conversations and {} messages",
        index.customers.iter().filter(|(place, _)| is_kept(*place)).count(),
        index.conversations.iter().filter(|(place, _)| is_kept(*place)).count(),
        index.messages.iter().filter(is_stored).count(),
    );
    ensure!(report.progress.rejected_count == 0, "rejected lines: {}", report.progress.rejected_count);
    Ok(())
}

impl Importer<'_> {
    /// Adds the labels and canned replies that the site does not have.
    fn add_settings(&mut self) -> anyhow::Result<()> {
        let index = self.index;
        if index.settings.is_empty() {
            return Ok(());
        }
        let mut known = HashSet::new();
        for (list, name) in [("labels", "label"), ("canned", "shortcut")] {
            let all = self.api.get(&format!("/v1/{list}"))?;
            let shared = items(&all[list]).iter().filter(|one| one["team"].is_null() && one["mine"] != true);
            known.extend(shared.filter_map(|one| Some((list, one[name].as_str()?.to_lowercase()))));
        }
        for place in &index.settings {
            let (list, name, body) = match self.lines.read_at(*place)? {
                Line::Label(label) => {
                    let color = if label.color.is_empty() { LABEL_COLOR } else { label.color.as_str() };
                    let body = json!({ "color": color.to_lowercase(), "about": label.description });
                    ("labels", label.name, body)
                }
                Line::Canned(canned) => ("canned", canned.shortcut, json!({ "text": canned.text, "mine": false })),
                _ => return Err(changed().into()),
            };
            if !known.contains(&(list, name.to_lowercase())) && !self.is_dry_run {
                let path = format!("/v1/{list}/{}", escaped(&name));
                let answer = self.api.send("PUT", &path, &JSON, body.to_string().as_bytes());
                self.accepted(place.number, answer)?;
            }
        }
        Ok(())
    }

    /// Adds the customers who come with no conversation, and rejects the conversations that are not in `threads`.
    fn add_lines_without_messages(&mut self, threads: &[&[IndexedMessage]]) -> anyhow::Result<()> {
        let index = self.index;
        let mut has_messages = vec![false; index.conversations.len()];
        threads.iter().for_each(|messages| has_messages[messages[0].conversation] = true);
        let mut alone: Vec<Place> =
            index.customers.iter().filter(|(_, is_used)| !is_used).map(|(place, _)| *place).collect();
        let unused = alone.len();
        for (at, (place, customer)) in index.conversations.iter().enumerate().filter(|(at, _)| !has_messages[*at]) {
            match index.gaps.get(&at).filter(|_| self.settings.avoids_gaps) {
                Some(line) => self.reject(place.number, &Rejected::waiting(place.number, *line).cause)?,
                None => self.reject(place.number, "the conversation has no valid message")?,
            }
            alone.extend(*customer);
        }
        for (at, place) in alone.into_iter().enumerate() {
            let Line::Customer(customer) = self.lines.read_at(place)? else { return Err(changed().into()) };
            if !customer.details().is_empty() {
                self.add_item(&Item { line: place.number, customer: Some(customer), ..Item::default() })?;
            } else if at < unused {
                self.reject(place.number, "the customer has no details and no conversation")?;
            }
        }
        Ok(())
    }

    /// Returns once all batches are stored.
    fn store_conversations(&mut self, threads: &[&[IndexedMessage]]) -> anyhow::Result<()> {
        threads.iter().try_for_each(|messages| self.add_conversation(messages))?;
        self.finish()
    }

    fn add_conversation(&mut self, messages: &[IndexedMessage]) -> anyhow::Result<()> {
        let (place, customer) = self.index.conversations[messages[0].conversation];
        let Line::Conversation(conversation) = self.lines.read_at(place)? else { return Err(changed().into()) };
        let customer_line = customer.map(|place| place.number);
        let customer = match customer.map(|place| self.lines.read_at(place)).transpose()? {
            Some(Line::Customer(customer)) => Some(customer),
            _ => None,
        };
        let agent = self.index.agents.get(&conversation.agent).cloned();
        let empty = Item {
            line: place.number,
            customer,
            customer_line,
            conversation: Some(conversation),
            agent,
            ..Item::default()
        };
        let lane = self.add_item(&empty)?;
        for indexed in messages {
            let line = indexed.place.number;
            let Line::Message(message) = self.lines.read_at(indexed.place)? else { return Err(changed().into()) };
            pieces(self.index, line, message).into_iter().try_for_each(|piece| self.add_piece(lane, &empty, piece))?;
            self.report.progress.messages_done += 1;
        }
        self.lanes[lane].items.last_mut().expect("the conversation has an item").is_last = true;
        Ok(())
    }

    /// Returns the item's lane.
    fn add_item(&mut self, item: &Item) -> anyhow::Result<usize> {
        // The list of messages and the mark of the last item are added later.
        let bytes = json_bytes(item)? + 32;
        let (lane, items_max) = if self.is_reopening { (0, REOPENED_ITEMS_MAX) } else { (lane_of(item), ITEMS_MAX) };
        if self.lanes[lane].items.len() >= items_max || self.lanes[lane].bytes + bytes > ITEMS_BYTES_MAX {
            self.flush(lane)?;
        }
        self.lanes[lane].items.push(item.clone());
        self.lanes[lane].bytes += bytes;
        Ok(lane)
    }

    /// Adds to the last item. If that is full, the conversation continues in the next batch with a copy of `empty`.
    fn add_piece(&mut self, lane: usize, empty: &Item, piece: Piece) -> anyhow::Result<()> {
        let bytes = json_bytes(&piece)? + ATTACHMENT_JSON_BYTES * piece.files.len();
        let is_full = self.lanes[lane].items.last().is_some_and(|item| item.messages.len() >= IMPORT_MESSAGES_MAX);
        if is_full || self.lanes[lane].bytes + bytes > ITEMS_BYTES_MAX {
            self.flush(lane)?;
            self.add_item(empty)?;
        }
        self.lanes[lane].items.last_mut().expect("the conversation has an item").messages.push(piece);
        self.lanes[lane].bytes += bytes;
        Ok(())
    }

    /// Sends the remaining items, and waits until all batches are stored.
    fn finish(&mut self) -> anyhow::Result<()> {
        (0..LANES).try_for_each(|lane| self.flush(lane))?;
        (0..LANES).try_for_each(|lane| self.wait_for(lane))
    }

    fn wait_for(&mut self, lane: usize) -> anyhow::Result<()> {
        let stored = self.lanes[lane].finish()?;
        self.record(&stored)
    }

    fn flush(&mut self, lane: usize) -> anyhow::Result<()> {
        let mut items = std::mem::take(&mut self.lanes[lane].items);
        self.lanes[lane].bytes = 0;
        if !self.is_dry_run && !items.is_empty() {
            // The batch in flight may have the start of a conversation, and the earlier links of a customer.
            self.wait_for(lane)?;
            items.retain(|item| !self.is_waiting(item));
            self.upload_files(&mut items)?;
            items.retain(|item| !self.is_waiting(item));
            let (api, batch) = (self.api.clone(), Batch { items, ..self.settings.clone() });
            self.lanes[lane].start(move || post(&api, &batch))?;
        }
        if self.ticker.is_due() {
            eprintln!("{} of {} messages", self.report.progress.messages_done, self.report.progress.messages);
            self.send_progress()?;
        }
        Ok(())
    }

    fn is_waiting(&self, item: &Item) -> bool {
        self.settings.avoids_gaps && self.report.is_rejected(item.line)
    }

    /// Creates the sessions of the items with files, and uploads the files to them.
    fn upload_files(&mut self, items: &mut [Item]) -> anyhow::Result<()> {
        let with_files: Vec<&mut Item> =
            items.iter_mut().filter(|item| item.messages.iter().any(|piece| !piece.files.is_empty())).collect();
        if with_files.is_empty() {
            return Ok(());
        }
        let empty = with_files.iter().map(|item| Item { messages: Vec::new(), is_last: false, ..Item::clone(item) });
        let sessions = self.send(Batch { items: empty.collect(), ..self.settings.clone() })?.sessions;
        for (item, session) in with_files.into_iter().zip(sessions) {
            let Some(session) = session else { continue };
            for piece in &mut item.messages {
                for (at, file) in piece.files.iter().enumerate() {
                    let key = format!("import-{session}-{}-{at}", piece.cid);
                    let uploaded = self.upload(piece.line, &session, &key, file)?;
                    piece.attachments.extend(uploaded["id"].as_str().map(str::to_owned));
                }
            }
            let incomplete = item.messages.iter().find(|piece| piece.attachments.len() < piece.files.len());
            if let Some(piece) = incomplete.filter(|_| self.settings.avoids_gaps) {
                self.reject(item.line, &Rejected::waiting(item.line, piece.line).cause)?;
            }
            item.messages.retain(|piece| piece.attachments.len() == piece.files.len());
        }
        Ok(())
    }

    /// Returns the response, or rejects the line and returns null.
    fn upload(&mut self, line: u64, session: &str, key: &str, file: &File) -> anyhow::Result<Value> {
        let bytes = match files::read(&self.dir, file) {
            Ok(bytes) => bytes,
            Err(cause) => return self.reject(line, &cause).map(|()| Value::Null),
        };
        let path = format!("/v1/conversations/{session}/attachments?name={}", escaped(&file.name));
        let send = |key: &str| self.api.send("POST", &path, &[BYTES, ("idempotency-key", key)], &bytes);
        let answer = match send(key) {
            // An earlier run may have used the key for the file that this one corrects.
            Ok(Err(refusal)) if matches!(refusal.status, 409 | 422) => send(&format!("{key}-{}", short_hash(&bytes))),
            answer => answer,
        };
        self.accepted(line, answer)
    }

    fn send_progress(&mut self) -> anyhow::Result<()> {
        if !self.is_dry_run {
            self.send(Batch { progress: Some(self.report.progress.clone()), ..self.settings.clone() })?;
        }
        Ok(())
    }

    fn send(&mut self, batch: Batch) -> anyhow::Result<Stored> {
        let stored = post(self.api, &batch)?;
        self.record(&stored).map(|()| stored)
    }

    fn record(&mut self, stored: &Stored) -> anyhow::Result<()> {
        stored.rejected.iter().try_for_each(|one| self.reject(one.line, &one.cause))
    }

    fn reject(&mut self, line: u64, cause: &str) -> anyhow::Result<()> {
        let name = self.lines.identity_of(line)?.name;
        self.report.reject(line, &name, cause);
        Ok(())
    }

    /// Returns the response, or rejects the line and returns null. A failure is the line's own if the node still works.
    fn accepted(&mut self, line: u64, answer: Answer) -> anyhow::Result<Value> {
        let cause = match answer {
            Ok(Ok(response)) => return Ok(response),
            Ok(Err(refusal)) => refusal.detail,
            Err(error) => {
                post(self.api, &self.settings)?;
                format!("the request failed: {}", error.root_cause())
            }
        };
        self.reject(line, &cause).map(|()| Value::Null)
    }
}

/// Splits a message into pieces that each fit into one stored message.
fn pieces(index: &Index, line: u64, mut message: Message) -> Vec<Piece> {
    let agent = message.agent().and_then(|id| index.agents.get(id));
    let (mut text, mut files) = (message.text.as_str(), message.files.as_slice());
    let mut all: Vec<Piece> = Vec::new();
    while !text.is_empty() || !files.is_empty() {
        let (own_text, own_files);
        (own_text, text) = text.split_at(text.floor_char_boundary(TEXT_BYTES_MAX));
        // Files follow the text.
        (own_files, files) =
            files.split_at(if text.is_empty() { files.len().min(ATTACHMENTS_PER_MESSAGE_MAX) } else { 0 });
        all.push(Piece {
            line,
            cid: format!("{:x}-{}", hash(&message.id) >> 32, all.len()),
            at_ms: message.at_ms,
            is_customer: message.from == "customer",
            agent: agent.cloned(),
            is_note: message.private,
            text: own_text.to_owned(),
            attachments: Vec::new(),
            headers: message.headers.take(),
            files: own_files.to_vec(),
        });
    }
    all
}

fn short_hash(bytes: &[u8]) -> u64 {
    u64::from_be_bytes(Sha256::digest(bytes)[..8].try_into().expect("a SHA-256 hash has 32 bytes"))
}

/// The size of a value in a JSON list.
fn json_bytes(value: &impl Serialize) -> anyhow::Result<usize> {
    Ok(serde_json::to_vec(value)?.len() + 1)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn long_texts_and_many_files_are_split_without_loss() {
        let (text, files) = ("好".repeat(TEXT_BYTES_MAX), vec![File::default(); 9]);
        let all = pieces(&Index::default(), 7, Message { text: text.clone(), files, ..Message::default() });
        assert!(all.iter().all(|piece| piece.text.len() <= TEXT_BYTES_MAX));
        assert_eq!(all.iter().map(|piece| piece.text.as_str()).collect::<String>(), text);
        assert_eq!(all.iter().map(|piece| piece.files.len()).collect::<Vec<_>>(), [0, 0, 0, 8, 1]);
        assert_eq!(all.iter().map(|piece| &piece.cid).collect::<HashSet<_>>().len(), 5);
    }
}
