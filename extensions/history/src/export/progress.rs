//! Records how far an export has come, so that the next run continues there.
//! Invariant: the record never counts lines that are not on disk. Only an export with the same key continues.

use serde::{Deserialize, Serialize};
use std::path::Path;
use std::time::{SystemTime, UNIX_EPOCH};

const FILE: &str = "export.progress";
/// An older export starts again, because its lines lack too many changes and erasures.
const AGE_S_MAX: u64 = 86_400;

#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Progress {
    /// Identifies the API key, and so the site.
    key_hash: String,
    /// When the export began, in seconds since 1970.
    began_s: u64,
    /// The last session that is written.
    pub after: String,
    /// The size of the lines up to that session.
    pub bytes: u64,
    pub warnings: u64,
    /// How many conversations have a mark that the format lacks.
    pub marked: u64,
}

impl Progress {
    pub fn start(key_hash: String) -> Progress {
        let began_s = SystemTime::now().duration_since(UNIX_EPOCH).map_or(0, |since| since.as_secs());
        Progress { key_hash, began_s, ..Progress::default() }
    }

    /// The progress of an interrupted export that this one can continue.
    pub fn earlier(&self, dir: &Path) -> Option<Progress> {
        let earlier: Progress = serde_json::from_slice(&std::fs::read(dir.join(FILE)).ok()?).ok()?;
        let is_recent = self.began_s.saturating_sub(earlier.began_s) <= AGE_S_MAX;
        (is_recent && earlier.key_hash == self.key_hash).then_some(earlier)
    }

    /// If a crash leaves the file incomplete, the next export starts again.
    pub fn save(&self, dir: &Path) -> anyhow::Result<()> {
        Ok(serde_json::to_writer(crate::writer::create(&dir.join(FILE))?, self)?)
    }

    pub fn remove(dir: &Path) -> std::io::Result<()> {
        let path = dir.join(FILE);
        if path.exists() { std::fs::remove_file(path) } else { Ok(()) }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_recent_export_with_the_same_key_continues() {
        let dir = tempfile::tempdir().unwrap();
        let saved = Progress { after: "4f".into(), bytes: 9, ..Progress::start("a".into()) };
        saved.save(dir.path()).unwrap();
        assert_eq!(Progress::start("a".into()).earlier(dir.path()).as_ref(), Some(&saved));
        assert_eq!(Progress::start("b".into()).earlier(dir.path()), None);
        assert_eq!(Progress { began_s: saved.began_s + AGE_S_MAX + 1, ..saved }.earlier(dir.path()), None);
    }
}
