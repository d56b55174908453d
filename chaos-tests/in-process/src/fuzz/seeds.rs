//! Collects the seeds of each target: those generated from the golden bytes, and saved inputs.
//! Invariant: the same checkout gives the same seeds in the same order.

mod emails;
mod generated;

pub use emails::emails;
pub use generated::*;

use super::Target;
use std::io;
use std::path::{Path, PathBuf};

/// The checkout that the tests or `cargo fuzz` run in.
fn checkout() -> PathBuf {
    let here = std::env::current_dir().expect("there is a current directory");
    let root = here.ancestors().find(|dir| dir.join("proto/golden").is_dir());
    root.expect("the current directory is in a checkout").to_owned()
}

/// The files of a directory of the checkout, sorted by name. Empty when there is no such directory.
fn files(folder: &str) -> Vec<(String, Vec<u8>)> {
    let Ok(entries) = std::fs::read_dir(checkout().join(folder)) else { return Vec::new() };
    let mut found: Vec<(String, Vec<u8>)> = entries
        .map(|entry| entry.expect("the checkout can be read").path())
        .filter(|path| path.is_file())
        .map(|path| {
            let name = path.file_name().unwrap_or_default().to_string_lossy().into_owned();
            (name, std::fs::read(path).expect("the checkout can be read"))
        })
        .collect();
    found.sort();
    found
}

/// Parses the lines `name: hex` of a golden file.
fn golden_lines(text: &[u8]) -> Vec<(String, Vec<u8>)> {
    let text = String::from_utf8_lossy(text);
    let lines = text.lines().filter_map(|line| line.rsplit_once(": "));
    lines.map(|(name, digits)| (name.to_owned(), hex::decode(digits).expect("golden files hold hex digits"))).collect()
}

/// The golden bytes in all files whose name matches `wanted`.
fn golden(wanted: impl Fn(&str) -> bool) -> Vec<Vec<u8>> {
    let files = files("proto/golden/bytes").into_iter().filter(|(name, _)| wanted(name));
    files.flat_map(|(_, text)| golden_lines(&text)).map(|(_, bytes)| bytes).collect()
}

/// The golden bytes of values with these tags.
fn tagged(tags: std::ops::RangeInclusive<u8>) -> Vec<Vec<u8>> {
    golden(|name| name.split('-').next().and_then(|tag| tag.parse::<u8>().ok()).is_some_and(|tag| tags.contains(&tag)))
}

/// The golden rows of a data shard: the name and bytes of each key and value.
fn golden_rows() -> Vec<(String, Vec<u8>)> {
    files("chat/golden").iter().flat_map(|(_, text)| golden_lines(text)).collect()
}

/// Inputs that were saved because they once found a bug, or because they reach code that no other seed reaches.
fn saved(target: &str) -> Vec<Vec<u8>> {
    files(&format!("chaos-tests/fuzz/seeds/{target}")).into_iter().map(|(_, bytes)| bytes).collect()
}

impl Target {
    /// All seeds of this target.
    pub fn corpus(&self) -> Vec<Vec<u8>> {
        let mut all = (self.seeds)();
        all.extend(saved(self.name));
        all.push(Vec::new());
        all
    }
}

/// Writes the seeds of a target as files.
/// # Errors
/// The directory cannot be written.
pub fn write_seeds(target: &Target, dir: &Path) -> io::Result<()> {
    std::fs::create_dir_all(dir)?;
    for (number, bytes) in target.corpus().iter().enumerate() {
        std::fs::write(dir.join(format!("seed-{number:04}")), bytes)?;
    }
    Ok(())
}
