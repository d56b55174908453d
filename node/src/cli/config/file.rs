//! Reads the configuration file: TOML with one key for each flag, as any common editor saves it.
//! Invariant: an error never quotes a line of the file, because the line may contain a secret.

use super::keys::{self, Key};
use node_base::telemetry::excerpt;
use node_base::util::saved_text::{self, NotUnicode};
use std::io::Read;
use std::path::{Path, PathBuf};
use toml::Spanned;
use toml::de::{DeTable, DeValue};

/// The maximum file size. The example, which describes every key, is about 5 KiB.
pub const FILE_BYTES_MAX: usize = 256 << 10;

const BACKSLASH: &str = "a backslash starts an escape sequence in double quotes: write paths with slashes, \
                         and other values with backslashes in single quotes";

/// A file in which every key exists and every value is valid.
#[derive(Debug)]
pub struct ConfigFile {
    pub path: PathBuf,
    pub entries: Vec<Entry>,
}

/// One setting of the file. The debug output shows no value.
pub struct Entry {
    /// The ID of the flag.
    pub id: String,
    pub line: usize,
    /// The setting as command-line arguments.
    pub flags: Vec<String>,
    /// Whether a flag or a variable sets it too.
    pub is_overridden: bool,
}

impl std::fmt::Debug for Entry {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "{} on line {}", self.id, self.line)
    }
}

/// An error in the configuration file. The message starts with the file's path and, if known, the line number.
#[derive(Debug, thiserror::Error)]
#[error("{0}")]
pub struct FileError(String);

impl ConfigFile {
    /// # Errors
    /// The first problem in the file.
    pub fn read(path: &Path) -> Result<ConfigFile, FileError> {
        let mut bytes = Vec::new();
        let read =
            std::fs::File::open(path).and_then(|file| file.take(FILE_BYTES_MAX as u64 + 1).read_to_end(&mut bytes));
        let shown = path.display();
        read.map_err(|error| FileError(format!("{shown}: cannot read the configuration file: {error}")))?;
        if bytes.len() > FILE_BYTES_MAX {
            return Err(FileError(format!(
                "{shown}: a configuration file must be at most {} KiB",
                FILE_BYTES_MAX >> 10
            )));
        }
        let text = saved_text::decoded_lossy(&bytes).replace("\r\n", "\n").replace('\r', "\n");
        let entries = parse(&text).map_err(|(line, reason)| FileError(format!("{shown}:{line}: {reason}")))?;
        Ok(ConfigFile { path: path.to_owned(), entries })
    }
}

/// Parses the settings. On failure, returns the line number and the reason.
fn parse(text: &str) -> Result<Vec<Entry>, (usize, String)> {
    let line_at = |at: usize| 1 + text.bytes().take(at).filter(|&byte| byte == b'\n').count();
    // PowerShell's `>>` appends UTF-16 to a file in UTF-8, which leaves NUL characters.
    if let Some(at) = text.find(['\0', char::REPLACEMENT_CHARACTER]) {
        return Err((line_at(at), format!("the line {NotUnicode}")));
    }
    let table = DeTable::parse(text).map_err(|error| {
        let line = line_at(error.span().map_or(0, |span| span.start));
        (line, syntax_error(text.lines().nth(line - 1).unwrap_or_default(), error.message()))
    })?;
    let mut pairs: Vec<_> = table.get_ref().iter().collect();
    pairs.sort_by_key(|(name, _)| name.span().start);
    let keys = Key::all();
    let entries = pairs.into_iter().map(|(name, value)| {
        let line = line_at(name.span().start);
        let (key, flags) = setting(name.get_ref(), value, text, &keys).map_err(|reason| (line, reason))?;
        Ok(Entry { id: key.id().to_owned(), line, flags, is_overridden: false })
    });
    entries.collect()
}

fn setting<'a>(
    name: &str,
    value: &Spanned<DeValue<'_>>,
    text: &str,
    keys: &'a [Key],
) -> Result<(&'a Key, Vec<String>), String> {
    let shown = excerpt(name).escape_debug();
    if value.get_ref().is_table() {
        return Err(format!("`{shown}` is a section, but the file has none: put every key at the top level"));
    }
    let key = keys.iter().find(|key| key.name == name);
    let key = key.ok_or_else(|| format!("unknown key `{shown}`; {}", keys::suggestion(excerpt(name), keys)))?;
    let items = value.get_ref().as_array().map_or(std::slice::from_ref(value), |items| &items[..]);
    for item in items {
        let Some(decoded) = item.get_ref().as_str() else { continue };
        // "C:\temp\new" and "D:\x64" are valid TOML, but not what the author meant.
        let written = text.get(item.span()).unwrap_or_default().replace(r"\\", "");
        let has_control = decoded.contains(char::is_control);
        if written.starts_with('"') && (written.contains(r"\x") || (has_control && written.contains('\\'))) {
            return Err(format!("`{name}`: {BACKSLASH}"));
        }
        if has_control {
            return Err(format!("`{name}` must not contain line breaks, tabs or other control characters"));
        }
    }
    Ok((key, key.flags(value.get_ref()).map_err(|reason| format!("`{name}` {reason}"))?))
}

/// Describes a syntax error, and names its likely cause if the parser's message is unhelpful.
fn syntax_error(line: &str, message: &str) -> String {
    let setting = line.split('#').next().unwrap_or_default();
    // Word processors and Chinese input methods produce these.
    let is_lookalike = |c: &char| "“”‘’＂＝，＃［］【】\u{a0}\u{3000}\u{200b}\u{feff}".contains(*c);
    match setting.chars().find(is_lookalike) {
        _ if message.contains("duplicate key") => "this key is already set on an earlier line: remove one".into(),
        Some(c) => {
            format!("`{c}` (U+{:04X}) is not TOML syntax: use plain ASCII quotes, spaces and signs", u32::from(c))
        }
        None if setting.contains('\\') => BACKSLASH.into(),
        None => format!("{message}; write each setting as key = \"value\""),
    }
}
