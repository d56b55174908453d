//! `everdesk audit` reads an audit log through the admin API or from a file, and verifies its hash chain by recomputing
//! every hash.
//! Invariant: a log that is broken, or does not contain a previously saved head, has its own exit status.

use super::admin::escaped;
use super::output::Output;
use super::{Target, call, time_text};
use anyhow::{Context, anyhow, bail};
use node_api::settings::audit::AuditView;
use node_base::util::saved_text::Lines;
use node_services::audit::verify::{ChainBreak, EntryView, PointView, Verifier};
use serde::{Deserialize, Serialize};
use std::fs::File;
use std::io::{BufReader, BufWriter, Write};
use std::path::{Path, PathBuf};

/// The exit status for a log that is broken.
pub const BROKEN: u8 = 3;
/// The number of entries per request.
const PAGE: u32 = 1_000;
/// The format version of exported files.
const FORMAT_VERSION: u32 = 1;
/// The maximum length of a line in an exported file, in bytes.
const LINE_BYTES_MAX: usize = 64 << 10;

/// Which audit log to read.
#[derive(Debug, Clone, clap::Args)]
pub struct LogSelector {
    /// Read this site's audit log. Default: the operators' audit log.
    #[arg(long, value_name = "NAME")]
    site: Option<String>,
    #[command(flatten)]
    target: Target,
}

#[derive(Debug, clap::Subcommand)]
pub enum AuditCommand {
    /// Verify the hash of every entry and report the first modified one. Exits with status 3 if the log is broken.
    Verify {
        #[command(flatten)]
        which: LogSelector,
        /// The last line printed by an earlier `verify`. Also checks that the log still contains that entry.
        #[arg(long, value_name = "SEQ:HASH")]
        head: Option<PointView>,
        /// Verify a file created by `export` instead of querying a node.
        #[arg(long, conflicts_with = "site")]
        file: Option<PathBuf>,
    },
    /// Print the entries as a table, oldest first.
    List {
        #[command(flatten)]
        which: LogSelector,
        /// Print only the entries after this one.
        #[arg(long, value_name = "SEQ", default_value_t = 0)]
        after: u64,
        /// Print only the last COUNT entries.
        #[arg(long, value_name = "COUNT", value_parser = clap::value_parser!(u64).range(1..))]
        last: Option<u64>,
    },
    /// Export the log as JSON, one entry per line, for `verify --file` and other tools.
    Export {
        #[command(flatten)]
        which: LogSelector,
        /// Write to this file instead of standard output.
        #[arg(long, short, value_name = "FILE")]
        output: Option<PathBuf>,
    },
}

/// The first line of an exported file.
#[derive(Debug, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
struct ExportHeader {
    everdesk_audit: u32,
    chain: String,
    cut: PointView,
}

/// The last line of an exported file.
#[derive(Debug, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
struct ExportFooter {
    head: PointView,
}

pub fn main(command: AuditCommand) -> anyhow::Result<()> {
    match command {
        AuditCommand::Verify { which: _, head, file: Some(file) } => verify_file(&file, head),
        AuditCommand::Verify { which, head, file: None } => verify(&which, head),
        AuditCommand::List { which, after, last } => list(&which, after, last),
        AuditCommand::Export { which, output: None } => export(&which, &mut BufWriter::new(Output)),
        AuditCommand::Export { which, output: Some(path) } => {
            write_atomically(&path, |file| export(&which, &mut BufWriter::new(file)))
                .with_context(|| format!("cannot export to {}", path.display()))
        }
    }
}

fn page(which: &LogSelector, after: u64, limit: u32) -> anyhow::Result<AuditView> {
    let base = match &which.site {
        Some(site) => format!("/admin/v1/sites/{}/audit", escaped(site)),
        None => "/admin/v1/audit".to_owned(),
    };
    let response = call(&which.target, "GET", &format!("{base}?after={after}&limit={limit}"), None)?;
    serde_json::from_value(response)
        .context("the response is not an audit log page: check that the node runs the same version")
}

/// Reads an audit log. `begin` receives the first page and returns the seq after which to start. `each` receives every
/// entry up to the head of the last page.
fn read(
    which: &LogSelector,
    begin: impl FnOnce(&AuditView) -> anyhow::Result<u64>,
    mut each: impl FnMut(EntryView) -> anyhow::Result<()>,
) -> anyhow::Result<PointView> {
    let first = page(which, 0, 1)?;
    let mut after = begin(&first)?;
    loop {
        let page = page(which, after, PAGE)?;
        if page.cut.seq > after {
            bail!("entries up to {} were deleted while the log was being read: run the command again", page.cut.seq);
        }
        let Some(last) = page.entries.last().map(|entry| entry.seq) else { return Ok(page.head) };
        for entry in page.entries {
            each(entry)?;
        }
        // A node that keeps sending the same entries would otherwise keep this loop running forever.
        if last <= after {
            return Err(ChainBreak { seq: after + 1, reason: format!("found entry {last} instead") }.into());
        }
        after = last;
        if after >= page.head.seq {
            return Ok(page.head);
        }
    }
}

fn verify(which: &LogSelector, saved_head: Option<PointView>) -> anyhow::Result<()> {
    let verifier = std::cell::RefCell::new(None::<Verifier>);
    let mut entries = 0_u64;
    let begin = |first: &AuditView| {
        let begun = Verifier::new(&first.chain, first.cut.clone(), saved_head.clone())?;
        verifier.replace(Some(begun));
        Ok(first.cut.seq)
    };
    let head = read(which, begin, |entry| {
        entries += 1;
        if let Some(verifier) = verifier.borrow_mut().as_mut() {
            verifier.next(&entry)?;
        }
        Ok(())
    })?;
    let verifier = verifier.into_inner().context("nothing was read")?;
    print_result(entries, verifier.end(&head)?, saved_head.is_some())
}

fn print_result(entries: u64, head: PointView, has_saved_head: bool) -> anyhow::Result<()> {
    let suffix = if has_saved_head { "; the log matches --head" } else { "" };
    println!("{entries} entries, none modified{suffix}");
    println!("{head}");
    Ok(())
}

fn verify_file(path: &Path, saved_head: Option<PointView>) -> anyhow::Result<()> {
    let file = File::open(path).with_context(|| format!("cannot read {}", path.display()))?;
    // PowerShell saves redirected output as UTF-16.
    let mut lines = Lines::new(BufReader::new(file), LINE_BYTES_MAX);
    // Editors add blank lines.
    let mut next = || loop {
        match lines.next_line() {
            Ok(Some(line)) if line.trim().is_empty() => {}
            line => return line.map_err(|error| anyhow!("{}: {error}", path.display())),
        }
    };
    let header: ExportHeader = serde_json::from_str(&next()?.unwrap_or_default())
        .context("this file was not created by `everdesk audit export`")?;
    if header.everdesk_audit != FORMAT_VERSION {
        bail!(
            "the file has format {}, but this build reads format {FORMAT_VERSION}: use the build that exported it",
            header.everdesk_audit
        );
    }
    let has_saved_head = saved_head.is_some();
    let mut verifier = Verifier::new(&header.chain, header.cut, saved_head)?;
    let mut entries = 0;
    while let Some(text) = next()? {
        let seq = verifier.at().seq + 1;
        if let Ok(ExportFooter { head }) = serde_json::from_str(&text) {
            if next()?.is_some() {
                return Err(ChainBreak { seq, reason: "unexpected data after the end of the log".into() }.into());
            }
            return print_result(entries, verifier.end(&head)?, has_saved_head);
        }
        let unreadable =
            |error: serde_json::Error| ChainBreak { seq, reason: format!("the entry cannot be parsed: {error}") };
        let entry: EntryView = serde_json::from_str(&text).map_err(unreadable)?;
        verifier.next(&entry)?;
        entries += 1;
    }
    Err(ChainBreak { seq: verifier.at().seq + 1, reason: "the file is truncated".into() }.into())
}

fn export(which: &LogSelector, out: &mut impl Write) -> anyhow::Result<()> {
    let out = std::cell::RefCell::new(out);
    let put = |text: serde_json::Result<String>| -> anyhow::Result<()> { Ok(writeln!(out.borrow_mut(), "{}", text?)?) };
    let begin = |first: &AuditView| {
        let (chain, cut) = (first.chain.clone(), first.cut.clone());
        put(serde_json::to_string(&ExportHeader { everdesk_audit: FORMAT_VERSION, chain, cut }))?;
        Ok(first.cut.seq)
    };
    let head = read(which, begin, |entry| put(serde_json::to_string(&entry)))?;
    put(serde_json::to_string(&ExportFooter { head }))?;
    Ok(out.into_inner().flush()?)
}

/// Creates or replaces the file at `path` only if `write` succeeds.
fn write_atomically(path: &Path, write: impl FnOnce(&File) -> anyhow::Result<()>) -> anyhow::Result<()> {
    let existing = std::fs::symlink_metadata(path).ok();
    // A rename would replace a pipe, device or link, such as /dev/stdout, instead of writing to it.
    if existing.as_ref().is_some_and(|existing| !existing.is_file()) {
        return write(&File::create(path)?);
    }
    let mut partial = path.as_os_str().to_owned();
    partial.push(format!(".{:08x}.partial", super::random_u128()? as u32));
    let file = File::create_new(&partial)?;
    let finish = || -> anyhow::Result<()> {
        if let Some(existing) = &existing {
            file.set_permissions(existing.permissions())?;
        }
        write(&file)?;
        file.sync_all()?;
        Ok(std::fs::rename(&partial, path)?)
    };
    let finished = finish();
    if finished.is_err() {
        // The first error is the one to report.
        let _ = std::fs::remove_file(&partial);
    }
    finished
}

fn list(which: &LogSelector, after: u64, last: Option<u64>) -> anyhow::Result<()> {
    let begin = |first: &AuditView| {
        let newest = last.map_or(0, |count| first.head.seq.saturating_sub(count));
        Ok(after.max(newest).max(first.cut.seq))
    };
    println!("{:<8} {:<20} {:<22} {:<16} {:<13} act", "seq", "time (UTC)", "who", "from", "what");
    read(which, begin, |entry| {
        let what = match entry.phase.as_str() {
            "done" => format!("{} of {}", entry.status, entry.begun),
            "begun" => "begun".to_owned(),
            other => format!("{other} {}", entry.status),
        };
        let (seq, who, from, at) = (entry.seq, &entry.who, &entry.address, time_text(Some(entry.ts_ms)));
        let act = if entry.method.is_empty() { &entry.route } else { &entry.method };
        println!("{seq:<8} {at:<20} {who:<22} {from:<16} {what:<13} {act} {}", entry.target);
        Ok(())
    })?;
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    fn temp_file(lines: &[String]) -> tempfile::NamedTempFile {
        let mut file = tempfile::NamedTempFile::new().unwrap();
        file.write_all(lines.concat().as_bytes()).unwrap();
        file
    }

    /// An exported log of some entries, and its head.
    fn exported(count: u64) -> (Vec<String>, PointView) {
        let (mut at, mut lines) = (PointView::origin(), Vec::new());
        let header = ExportHeader { everdesk_audit: FORMAT_VERSION, chain: "operators".into(), cut: at.clone() };
        lines.push(serde_json::to_string(&header).unwrap() + "\n");
        for seq in 1..=count {
            let text = |text: &str| text.to_owned();
            let mut entry = EntryView {
                seq,
                ts_ms: seq,
                act: format!("{seq:032x}"),
                phase: text("told"),
                begun: 0,
                status: 200,
                who: text("token:ci"),
                role: text("admin"),
                address: text("::1"),
                node: text("n1"),
                method: text("POST"),
                route: text("/r"),
                target: text("/r?ü"),
                body_sha256: String::new(),
                hash: String::new(),
            };
            entry.hash = entry.hash_after(&at.hash, "operators");
            at = PointView { seq, hash: entry.hash.clone() };
            lines.push(serde_json::to_string(&entry).unwrap() + "\n");
        }
        lines.push(serde_json::to_string(&ExportFooter { head: at.clone() }).unwrap() + "\n");
        (lines, at)
    }

    fn broken_at(lines: &[String], saved_head: Option<&PointView>) -> Option<u64> {
        let file = temp_file(lines);
        let checked = verify_file(file.path(), saved_head.cloned());
        checked.err().map(|error| error.downcast::<ChainBreak>().expect("the only expected error is `ChainBreak`").seq)
    }

    #[test]
    fn a_failed_export_leaves_no_file_and_keeps_an_older_one() {
        let dir = tempfile::tempdir().unwrap();
        let path = dir.path().join("audit.jsonl");
        let attempt = |text: &str, succeeds: bool| {
            write_atomically(&path, |mut file| {
                file.write_all(text.as_bytes())?;
                anyhow::ensure!(succeeds, "the node stopped");
                Ok(())
            })
        };
        let files = || std::fs::read_dir(dir.path()).unwrap().count();
        assert!(attempt("partial", false).is_err());
        assert_eq!(files(), 0);
        attempt("first", true).unwrap();
        attempt("second", true).unwrap();
        assert!(attempt("partial", false).is_err());
        assert_eq!(std::fs::read_to_string(&path).unwrap(), "second");
        assert_eq!(files(), 1);
    }

    #[test]
    fn exported_file_is_verified_offline_and_damage_is_located() {
        let (lines, head) = exported(9);
        assert_eq!(broken_at(&lines, Some(&head)), None);
        let mut changed = lines.clone();
        changed[4] = changed[4].replace("token:ci", "token:cj");
        assert_eq!(broken_at(&changed, None), Some(4));
        for cut in 1..lines.len() {
            assert_eq!(broken_at(&lines[..cut], None), Some(cut as u64), "the file ends too early");
        }
        let mut removed = lines.clone();
        removed.remove(5);
        assert_eq!(broken_at(&removed, None), Some(5));
        let mut more = lines.clone();
        more.push("{}\n".into());
        assert_eq!(broken_at(&more, None), Some(10));
        let mut garbled = lines.clone();
        garbled[3] = "what?\n".into();
        assert_eq!(broken_at(&garbled, None), Some(3));
        let mut utf16_file = tempfile::NamedTempFile::new().unwrap();
        let text = format!("\u{feff}{}\r\n  \r\n", lines.concat().replace('\n', "\r\n"));
        utf16_file.write_all(&text.encode_utf16().flat_map(u16::to_le_bytes).collect::<Vec<u8>>()).unwrap();
        assert!(verify_file(utf16_file.path(), Some(head.clone())).is_ok());
        let (short, _) = exported(7);
        assert_eq!((broken_at(&short, None), broken_at(&short, Some(&head))), (None, Some(8)));
        assert!(verify_file(temp_file(&["{}\n".into()]).path(), None).is_err_and(|error| !error.is::<ChainBreak>()));
    }
}
