//! Writes a history directory.
//! Invariant: `history.jsonl` and each file appear only when they are complete. Only their owner can read them.

use crate::api::Api;
use crate::check::{HEADER_BYTES_MAX, one_line};
use crate::format::{FILE_NAME, FILES_DIR, FORMAT, File, Header, Line};
use crate::hash;
use crate::report::Ticker;
use anyhow::{Context, ensure};
use std::collections::HashSet;
use std::fs::{DirBuilder, OpenOptions};
use std::io::{BufRead, BufReader, BufWriter, Read, Write};
use std::os::unix::fs::{DirBuilderExt, OpenOptionsExt};
use std::path::{Path, PathBuf};

const PARTIAL_LINES: &str = "history.partial";
const PARTIAL_FILE: &str = "file.partial";
const BUFFER_BYTES: usize = 64 << 10;

pub struct Writer {
    dir: PathBuf,
    out: BufWriter<std::fs::File>,
    /// The hashes of the agents, customers and files that are written.
    written: HashSet<u128>,
    /// The numbers of customers, conversations and messages.
    counts: [u64; 3],
    ticker: Ticker,
    /// How many things are missing or shortened.
    warnings: u64,
}

/// Why a server did not deliver a file.
enum Failure {
    Refused(String),
    Unavailable(String),
    Interrupted(String),
}

/// The result of a download.
pub enum Downloaded {
    Stored(File),
    /// A later run may get the file. Until then, a message that lists it is not imported.
    Postponed(File),
    Refused,
}

impl Writer {
    pub fn create(dir: &Path, source: &str) -> anyhow::Result<Writer> {
        crate::check::source(source).map_err(anyhow::Error::msg)?;
        let created = DirBuilder::new().recursive(true).mode(0o700).create(dir.join(FILES_DIR));
        created.with_context(|| format!("cannot create {}", dir.display()))?;
        let out = BufWriter::new(create(&dir.join(PARTIAL_LINES))?);
        let mut writer = Writer::of(dir, out);
        writer.write(&Line::Header(Header { format: FORMAT, source: source.to_owned() }))?;
        Ok(writer)
    }

    /// Continues after the first `bytes` of an interrupted run's lines, which had this many warnings.
    pub fn resume(dir: &Path, bytes: u64, warnings: u64) -> anyhow::Result<Writer> {
        let path = dir.join(PARTIAL_LINES);
        let file = OpenOptions::new().append(true).open(&path)?;
        ensure!(file.metadata()?.len() >= bytes, "{} is incomplete", path.display());
        file.set_len(bytes)?;
        let mut writer = Writer { warnings, ..Writer::of(dir, BufWriter::new(file)) };
        for line in BufReader::new(std::fs::File::open(&path)?).lines() {
            let line: Line = serde_json::from_str(&line?)?;
            writer.count(&line);
            match &line {
                Line::Agent(agent) => _ = writer.is_new("agent", &agent.id),
                Line::Customer(customer) => _ = writer.is_new("customer", &customer.id),
                Line::Message(message) => message.files.iter().for_each(|file| _ = writer.is_new("file", &file.path)),
                _ => {}
            }
        }
        Ok(writer)
    }

    fn of(dir: &Path, out: BufWriter<std::fs::File>) -> Writer {
        let ticker = Ticker::start();
        Writer { dir: dir.to_owned(), out, written: HashSet::new(), counts: [0; 3], ticker, warnings: 0 }
    }

    /// Writes the lines to disk. Returns their size and the number of warnings, for [`Writer::resume`].
    pub fn sync(&mut self) -> std::io::Result<(u64, u64)> {
        self.out.flush()?;
        self.out.get_ref().sync_all()?;
        Ok((self.out.get_ref().metadata()?.len(), self.warnings))
    }

    /// Whether this is the first call for the ID.
    pub fn is_new(&mut self, kind: &str, id: &str) -> bool {
        self.written.insert(hash(&format!("{kind} {id}")))
    }

    pub fn write(&mut self, line: &Line) -> anyhow::Result<()> {
        serde_json::to_writer(&mut self.out, line)?;
        self.out.write_all(b"\n")?;
        self.count(line);
        if self.ticker.is_due() {
            eprintln!("{} so far", self.summary());
        }
        Ok(())
    }

    fn count(&mut self, line: &Line) {
        match line {
            Line::Customer(_) => self.counts[0] += 1,
            Line::Conversation(_) => self.counts[1] += 1,
            Line::Message(_) => self.counts[2] += 1,
            _ => {}
        }
    }

    /// Downloads a file, unless an earlier run did. A failure is a warning.
    pub fn download(&mut self, api: &Api, url_path: &str, id: &str, name: &str) -> anyhow::Result<Downloaded> {
        let name = Some(one_line(name, HEADER_BYTES_MAX)).filter(|name| !name.is_empty());
        let file = File { path: format!("{FILES_DIR}/{:032x}", hash(id)), name: name.unwrap_or_else(|| "file".into()) };
        if !self.dir.join(&file.path).exists() {
            // A download that breaks off is tried again.
            let mut failure = self.fetch(api, url_path)?;
            if matches!(failure, Some(Failure::Interrupted(_))) {
                failure = self.fetch(api, url_path)?;
            }
            if let Some(failure) = failure {
                let (cause, result) = match failure {
                    Failure::Refused(cause) => (cause, Downloaded::Refused),
                    Failure::Unavailable(cause) | Failure::Interrupted(cause) => (cause, Downloaded::Postponed(file)),
                };
                self.warn(&format!("the file {id} cannot be downloaded: {cause}"));
                return Ok(result);
            }
            std::fs::rename(self.dir.join(PARTIAL_FILE), self.dir.join(&file.path))?;
        }
        self.is_new("file", &file.path);
        Ok(Downloaded::Stored(file))
    }

    /// Downloads into the partial file. Only a failure of the disk is an error.
    fn fetch(&self, api: &Api, url_path: &str) -> anyhow::Result<Option<Failure>> {
        let mut body = match api.download(url_path) {
            Ok(Ok(body)) => body,
            Ok(Err(refusal)) if matches!(refusal.status, 408 | 429 | 500..) => {
                return Ok(Some(Failure::Unavailable(refusal.detail)));
            }
            Ok(Err(refusal)) => return Ok(Some(Failure::Refused(refusal.detail))),
            Err(error) => return Ok(Some(Failure::Unavailable(error.root_cause().to_string()))),
        };
        let mut file = create(&self.dir.join(PARTIAL_FILE))?;
        let mut buffer = vec![0; BUFFER_BYTES];
        loop {
            match body.read(&mut buffer) {
                Ok(0) => break,
                Ok(length) => file.write_all(&buffer[..length])?,
                Err(error) => return Ok(Some(Failure::Interrupted(error.to_string()))),
            }
        }
        file.sync_all()?;
        Ok(None)
    }

    pub fn warn(&mut self, text: &str) {
        self.warnings += 1;
        eprintln!("warning: {text}");
    }

    /// Returns the number of warnings.
    pub fn finish(mut self) -> anyhow::Result<u64> {
        self.sync()?;
        std::fs::rename(self.dir.join(PARTIAL_LINES), self.dir.join(FILE_NAME))?;
        self.remove_unused_files().context("cannot remove the files of an earlier run")?;
        println!("wrote {} to {}", self.summary(), self.dir.display());
        Ok(self.warnings)
    }

    /// Removes the downloads of earlier runs that no line refers to, such as those of erased customers.
    fn remove_unused_files(&mut self) -> std::io::Result<()> {
        for entry in std::fs::read_dir(self.dir.join(FILES_DIR))? {
            let entry = entry?;
            let name = entry.file_name().to_string_lossy().into_owned();
            let is_download = u128::from_str_radix(&name, 16).is_ok_and(|id| format!("{id:032x}") == name);
            if is_download && self.is_new("file", &format!("{FILES_DIR}/{name}")) {
                std::fs::remove_file(entry.path())?;
            }
        }
        let partial = self.dir.join(PARTIAL_FILE);
        if partial.exists() { std::fs::remove_file(partial) } else { Ok(()) }
    }

    pub fn summary(&self) -> String {
        let [customers, conversations, messages] = self.counts;
        format!("{customers} customers, {conversations} conversations and {messages} messages")
    }
}

pub fn create(path: &Path) -> anyhow::Result<std::fs::File> {
    let file = OpenOptions::new().write(true).create(true).truncate(true).mode(0o600).open(path);
    file.with_context(|| format!("cannot write {}", path.display()))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn resumed_run_drops_unsynced_lines_and_remembers_the_others() {
        let dir = tempfile::tempdir().unwrap();
        let customer = |id: &str| Line::Customer(crate::format::Customer { id: id.into(), ..Default::default() });
        let mut writer = Writer::create(dir.path(), "test").unwrap();
        writer.write(&customer("1")).unwrap();
        let (bytes, _) = writer.sync().unwrap();
        writer.write(&customer("2")).unwrap();
        drop(writer);
        assert!(Writer::resume(dir.path(), 10 * bytes, 0).is_err());
        let mut writer = Writer::resume(dir.path(), bytes, 2).unwrap();
        assert_eq!([writer.is_new("customer", "1"), writer.is_new("customer", "2")], [false, true]);
        writer.write(&customer("3")).unwrap();
        assert!(writer.summary().starts_with("2 customers"));
        assert_eq!(writer.finish().unwrap(), 2);
        let lines = std::fs::read_to_string(dir.path().join(FILE_NAME)).unwrap();
        let lines: Vec<Line> = lines.lines().skip(1).map(|line| serde_json::from_str(line).unwrap()).collect();
        assert_eq!(lines, [customer("1"), customer("3")]);
    }

    #[test]
    fn download_that_breaks_off_twice_is_a_warning_and_the_next_run_gets_it() {
        let listener = std::net::TcpListener::bind("127.0.0.1:0").unwrap();
        let agent = ureq::Agent::config_builder().proxy(None).build().into();
        let api = Api::new(agent, &format!("http://{}", listener.local_addr().unwrap()), Vec::new());
        std::thread::spawn(move || {
            for body in ["te", "te", "te", "text"] {
                let (mut socket, _) = listener.accept().unwrap();
                BufReader::new(&socket).lines().map(Result::unwrap).find(String::is_empty).unwrap();
                write!(socket, "HTTP/1.1 200 OK\r\nconnection: close\r\ncontent-length: 4\r\n\r\n{body}").unwrap();
            }
        });
        let dir = tempfile::tempdir().unwrap();
        for expected in [None, Some("text")] {
            let mut writer = Writer::create(dir.path(), "test").unwrap();
            let text = match writer.download(&api, "/a", "a", "a.txt").unwrap() {
                Downloaded::Stored(file) => Some(std::fs::read_to_string(dir.path().join(file.path)).unwrap()),
                Downloaded::Postponed(file) => std::fs::read_to_string(dir.path().join(file.path)).ok(),
                Downloaded::Refused => panic!("the message would be imported without its file"),
            };
            assert_eq!((text.as_deref(), writer.finish().unwrap()), (expected, u64::from(expected.is_none())));
        }
    }

    #[test]
    fn a_repeated_run_removes_only_the_downloads_that_it_no_longer_needs() {
        let dir = tempfile::tempdir().unwrap();
        let mut writer = Writer::create(dir.path(), "test").unwrap();
        let download = |id: &str| format!("{FILES_DIR}/{:032x}", hash(id));
        let paths = [download("kept"), download("erased"), PARTIAL_FILE.to_owned(), format!("{FILES_DIR}/abc")];
        for path in &paths {
            std::fs::write(dir.path().join(path), "text").unwrap();
        }
        // The file exists, so nothing is requested.
        let api = Api::new(ureq::Agent::new_with_defaults(), "http://unused.invalid", Vec::new());
        writer.download(&api, "/kept", "kept", "a.txt").unwrap();
        writer.finish().unwrap();
        assert_eq!(paths.map(|path| dir.path().join(path).exists()), [true, false, false, true]);
    }
}
