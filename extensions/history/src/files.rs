//! Reads the files of a history directory.
//! Invariant: it reads nothing outside `files/`, even through a symbolic link, because the directory may come from
//! someone else.

use crate::format::{FILES_DIR, File};
use proto::model::attachment::LARGE_FILE_BYTES_MAX;
use std::io::{self, Read};
use std::path::Path;

/// `dir` must be canonical. The error is the cause of a rejected line.
pub fn open(dir: &Path, file: &File) -> Result<std::fs::File, String> {
    let path = dir.join(&file.path).canonicalize().map_err(|error| cause_of(&error))?;
    let bytes = path.metadata().ok().filter(|found| found.is_file()).map_or(0, |found| found.len());
    if !path.starts_with(dir.join(FILES_DIR)) {
        return Err("files.path: must be inside files/".to_owned());
    }
    if !(1..=LARGE_FILE_BYTES_MAX).contains(&bytes) {
        return Err("files.path: a file must have 1 byte to 100 MiB".to_owned());
    }
    std::fs::File::open(path).map_err(|error| cause_of(&error))
}

pub fn read(dir: &Path, file: &File) -> Result<Vec<u8>, String> {
    let mut bytes = Vec::new();
    open(dir, file)?.read_to_end(&mut bytes).map_err(|error| cause_of(&error))?;
    Ok(bytes)
}

fn cause_of(error: &io::Error) -> String {
    match error.kind() {
        io::ErrorKind::NotFound => "files.path: the file does not exist".to_owned(),
        _ => format!("files.path: the file cannot be read: {error}"),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_unusable_file_has_its_cause() {
        let root = tempfile::tempdir().unwrap();
        let dir = root.path().canonicalize().unwrap();
        std::fs::create_dir(dir.join(FILES_DIR)).unwrap();
        for (path, text) in [("files/good", "a"), ("files/empty", ""), ("outside", "a")] {
            std::fs::write(dir.join(path), text).unwrap();
        }
        std::fs::File::create(dir.join("files/large")).unwrap().set_len(LARGE_FILE_BYTES_MAX + 1).unwrap();
        std::os::unix::fs::symlink(dir.join("outside"), dir.join("files/link")).unwrap();
        std::os::unix::fs::symlink("loop", dir.join("files/loop")).unwrap();
        let read = |name: &str| read(&dir, &File { path: format!("files/{name}"), name: String::new() });
        assert_eq!(read("good").unwrap(), b"a");
        for (name, cause) in [
            ("missing", "does not exist"),
            ("empty", "1 byte to 100 MiB"),
            ("large", "1 byte to 100 MiB"),
            ("link", "inside files/"),
            ("loop", "cannot be read"),
        ] {
            assert!(read(name).unwrap_err().contains(cause), "{name}");
        }
    }
}
