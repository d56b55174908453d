//! Sends a history file to a node in batches. A dry run takes the same steps, and only reads from the node.

use crate::api::{Answer, Api, escaped, items, required};
use crate::batch::{Batch, ITEMS_BYTES_MAX, ITEMS_MAX, Item, Piece, Stored};
use crate::cli::Options;
use crate::format::{FILE_NAME, FILES_DIR, File, Line, Message};
use crate::hash;
use crate::index::{Index, IndexedMessage};
use crate::lanes::{LANES, Lane, lane_of};
use crate::lines::{Lines, Place, changed};
use crate::report::{Report, Ticker};
use anyhow::{Context, bail, ensure};
use proto::client::limits::{ATTACHMENTS_PER_MESSAGE_MAX, TEXT_BYTES_MAX};
use proto::model::attachment::LARGE_FILE_BYTES_MAX;
use proto::model::import::IMPORT_MESSAGES_MAX;
use serde::Serialize;
use serde_json::json;
use std::collections::HashSet;
use std::path::{Path, PathBuf};
use std::time::{SystemTime, UNIX_EPOCH};

const PATH: &str = "/v1/imports";
const JSON: [(&str, &str); 1] = [("content-type", "application/json")];
const BYTES: (&str, &str) = ("content-type", "application/octet-stream");
const LABEL_COLOR: &str = "#667085";
const DAY_MS: u64 = 86_400_000;
/// The room that an attachment's ID needs in a batch.
const ATTACHMENT_JSON_BYTES: usize = 64;

struct Importer<'a> {
    api: &'a Api,
    dir: PathBuf,
    is_dry_run: bool,
    index: &'a Index,
    lines: Lines<std::fs::File>,
    /// The settings of every request, without items.
    settings: Batch,
    lanes: [Lane; LANES],
    report: Report,
    ticker: Ticker,
}

pub fn run(api: &Api, dir: &Path, options: &Options) -> anyhow::Result<()> {
    let path = dir.join(FILE_NAME);
    let mut lines = Lines::new(std::fs::File::open(&path).with_context(|| format!("cannot read {}", path.display()))?);
    let retention_days = api.get("/v1/settings")?["retention_days"].as_u64().unwrap_or(0);
    let (now_ms, mut report) = (SystemTime::now().duration_since(UNIX_EPOCH)?.as_millis() as u64, Report::default());
    let index = Index::read(&mut lines, now_ms, |line, cause| report.reject(line, cause))?;
    let threads = index.threads();
    let is_expired = |message: &&IndexedMessage| message.at_ms + retention_days * DAY_MS < now_ms;
    let expired = index.messages.iter().filter(is_expired).count();
    if retention_days > 0 && expired > 0 {
        eprintln!("warning: the site erases messages after {retention_days} days, and {expired} of these are older");
    }
    if index.has_emails && options.mailbox.is_none() {
        eprintln!(
            "warning: without --mailbox, email conversations cannot be continued, and a mailbox that delivers their \
            emails stores them again; a later run cannot connect them to a mailbox"
        );
    }
    report.progress.messages = index.messages.len() as u64;
    let settings = Batch {
        source: index.source.clone(),
        mailbox: options.mailbox.clone(),
        reopen: options.reopen,
        number_max: index.number_max,
        ..Batch::default()
    };
    let (dir, is_dry_run, ticker) = (dir.canonicalize()?, options.dry_run, Ticker::start());
    let mut importer =
        Importer { api, dir, is_dry_run, index: &index, lines, settings, lanes: Default::default(), report, ticker };
    importer.send_progress()?;
    importer.add_settings()?;
    importer.add_lines_without_messages(&threads)?;
    threads.iter().try_for_each(|messages| importer.add_conversation(messages))?;
    importer.finish()?;
    importer.report.progress.finished = true;
    importer.send_progress()?;
    let (report, verb) = (importer.report, if is_dry_run { "would import" } else { "imported" });
    let is_kept = |place: Place| !report.is_rejected(place.number);
    println!(
        "{verb} {} customers, {} conversations and {} messages",
        index.customers.iter().filter(|(place, _)| is_kept(*place)).count(),
        index.conversations.iter().filter(|(place, _)| is_kept(*place)).count(),
        index.messages.iter().filter(|message| is_kept(message.place)).count(),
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
                Line::Canned(canned) => ("canned", canned.shortcut, json!({ "text": canned.text })),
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

    /// Adds the customers who come with no conversation, and rejects the conversations without messages.
    fn add_lines_without_messages(&mut self, threads: &[&[IndexedMessage]]) -> anyhow::Result<()> {
        let index = self.index;
        let mut has_messages = vec![false; index.conversations.len()];
        threads.iter().for_each(|messages| has_messages[messages[0].conversation] = true);
        let mut alone: Vec<Place> =
            index.customers.iter().filter(|(_, is_used)| !is_used).map(|(place, _)| *place).collect();
        for ((place, customer), _) in index.conversations.iter().zip(has_messages).filter(|(_, has)| !has) {
            self.report.reject(place.number, "the conversation has no valid message");
            alone.extend(*customer);
        }
        for place in alone {
            let Line::Customer(customer) = self.lines.read_at(place)? else { return Err(changed().into()) };
            if customer.details().is_empty() {
                self.report.reject(place.number, "the customer has no details and no conversation");
            } else {
                self.add_item(&Item { line: place.number, customer: Some(customer), ..Item::default() })?;
            }
        }
        Ok(())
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
        let mut ids = HashSet::new();
        for indexed in messages {
            let line = indexed.place.number;
            let Line::Message(message) = self.lines.read_at(indexed.place)? else { return Err(changed().into()) };
            let is_new = ids.insert(hash(&message.id));
            match message.files.iter().find_map(|file| self.path_of(file).err()) {
                _ if !is_new => self.report.reject(line, "id: another message of the conversation has the same ID"),
                Some(cause) => self.report.reject(line, cause),
                None => pieces(self.index, line, message)
                    .into_iter()
                    .try_for_each(|piece| self.add_piece(lane, &empty, piece))?,
            }
            self.report.progress.messages_done += 1;
        }
        self.lanes[lane].items.last_mut().expect("the conversation has an item").is_last = true;
        Ok(())
    }

    /// Returns the item's lane.
    fn add_item(&mut self, item: &Item) -> anyhow::Result<usize> {
        // The list of messages and the mark of the last item are added later.
        let (lane, bytes) = (lane_of(item), json_bytes(item)? + 32);
        if self.lanes[lane].items.len() >= ITEMS_MAX || self.lanes[lane].bytes + bytes > ITEMS_BYTES_MAX {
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
        self.record(&stored);
        Ok(())
    }

    fn flush(&mut self, lane: usize) -> anyhow::Result<()> {
        let mut items = std::mem::take(&mut self.lanes[lane].items);
        self.lanes[lane].bytes = 0;
        if !self.is_dry_run && !items.is_empty() {
            self.upload_files(lane, &mut items)?;
            let (api, batch) = (self.api.clone(), Batch { items, ..self.settings.clone() });
            let before = self.lanes[lane].start(move || post(&api, &batch))?;
            self.record(&before);
        }
        if self.ticker.is_due() {
            eprintln!("{} of {} messages", self.report.progress.messages_done, self.report.progress.messages);
            self.send_progress()?;
        }
        Ok(())
    }

    /// Creates the sessions of the items with files, and uploads the files to them.
    fn upload_files(&mut self, lane: usize, items: &mut [Item]) -> anyhow::Result<()> {
        let with_files: Vec<&mut Item> =
            items.iter_mut().filter(|item| item.messages.iter().any(|piece| !piece.files.is_empty())).collect();
        if with_files.is_empty() {
            return Ok(());
        }
        // Creating a session links it to its customer, which must follow the links of the batch in flight.
        self.wait_for(lane)?;
        let empty = with_files.iter().map(|item| Item { messages: Vec::new(), is_last: false, ..Item::clone(item) });
        let sessions = self.send(Batch { items: empty.collect(), ..self.settings.clone() })?.sessions;
        for (item, session) in with_files.into_iter().zip(sessions) {
            // The node rejects the messages of such an item for the same cause.
            let Some(session) = session else { continue };
            for piece in &mut item.messages {
                for (at, file) in piece.files.iter().enumerate() {
                    let bytes = std::fs::read(self.path_of(file).map_err(anyhow::Error::msg)?)?;
                    let path = format!("/v1/conversations/{session}/attachments?name={}", escaped(&file.name));
                    let key = format!("import-{session}-{}-{at}", piece.cid);
                    let answer = self.api.send("POST", &path, &[BYTES, ("idempotency-key", key.as_str())], &bytes);
                    let uploaded = self.accepted(piece.line, answer)?;
                    piece.attachments.extend(uploaded["id"].as_str().map(str::to_owned));
                }
            }
            item.messages.retain(|piece| piece.attachments.len() == piece.files.len());
        }
        Ok(())
    }

    fn send_progress(&mut self) -> anyhow::Result<()> {
        if !self.is_dry_run {
            self.send(Batch { progress: Some(self.report.progress.clone()), ..self.settings.clone() })?;
        }
        Ok(())
    }

    fn send(&mut self, batch: Batch) -> anyhow::Result<Stored> {
        let stored = post(self.api, &batch)?;
        self.record(&stored);
        Ok(stored)
    }

    fn record(&mut self, stored: &Stored) {
        stored.rejected.iter().for_each(|one| self.report.reject(one.line, &one.cause));
    }

    /// Returns the response, or rejects the line and returns null.
    fn accepted(&mut self, line: u64, answer: Answer) -> anyhow::Result<serde_json::Value> {
        match answer? {
            Err(refusal) if refusal.status == 403 => bail!("{}", refusal.detail),
            answer => Ok(answer.inspect_err(|refusal| self.report.reject(line, &refusal.detail)).unwrap_or_default()),
        }
    }

    /// Resolves symbolic links, so that a directory from someone else cannot make the command upload other files.
    fn path_of(&self, file: &File) -> Result<PathBuf, &'static str> {
        let path = self.dir.join(&file.path).canonicalize().map_err(|_| "files.path: the file does not exist")?;
        let bytes = path.metadata().ok().filter(|found| found.is_file()).map_or(0, |found| found.len());
        match () {
            () if !path.starts_with(self.dir.join(FILES_DIR)) => Err("files.path: must be inside files/"),
            () if !(1..=LARGE_FILE_BYTES_MAX).contains(&bytes) => Err("files.path: a file must have 1 byte to 100 MiB"),
            () => Ok(path),
        }
    }
}

fn post(api: &Api, batch: &Batch) -> anyhow::Result<Stored> {
    let answer = api.send("POST", PATH, &[BYTES], &serde_json::to_vec(batch)?);
    Ok(serde_json::from_value(required(PATH, answer)?)?)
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
