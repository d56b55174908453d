//! Reads model files within size limits.

use std::fs::File;
use std::io::Read;
use std::os::unix::fs::FileExt;
use std::path::Path;

use crate::Error;

pub const CONFIG_BYTES_MAX: u64 = 4 << 20;
pub const TOKENIZER_BYTES_MAX: u64 = 64 << 20;
pub const WEIGHTS_BYTES_MAX: u64 = 4 << 30;
const LFS_POINTER_START: &[u8] = b"version https://git-lfs";

/// Opens a regular file of at most `bytes_max` bytes, and returns it with its length.
pub fn open(path: &Path, bytes_max: u64) -> Result<(File, u64), Error> {
    let io = Error::io("read", path);
    // Opening a named pipe would block.
    if !path.metadata().map_err(&io)?.is_file() {
        return Err(io(std::io::Error::other("it is not a regular file")));
    }
    let file = File::open(path).map_err(&io)?;
    let len = file.metadata().map_err(&io)?.len();
    if len > bytes_max {
        return Err(Error::TooLarge { file: path.display().to_string(), bytes_max });
    }
    let mut start = [0; LFS_POINTER_START.len()];
    if file.read_exact_at(&mut start, 0).is_ok() && start == LFS_POINTER_START {
        let path = path.display();
        return Err(Error::Unsupported(format!("{path} is a Git LFS pointer: run `git lfs pull` to get the file")));
    }
    Ok((file, len))
}

pub fn read(path: &Path, bytes_max: u64) -> Result<Vec<u8>, Error> {
    let (file, len) = open(path, bytes_max)?;
    let mut bytes = Vec::with_capacity(len as usize);
    file.take(len).read_to_end(&mut bytes).map_err(Error::io("read", path))?;
    Ok(bytes)
}

/// Removes the byte order mark that some editors add.
pub fn without_bom(bytes: &[u8]) -> &[u8] {
    bytes.strip_prefix("\u{feff}".as_bytes()).unwrap_or(bytes)
}

pub fn parse_json<'a, T: serde::Deserialize<'a>>(file: &str, bytes: &'a [u8]) -> Result<T, Error> {
    serde_json::from_slice(without_bom(bytes)).map_err(|error| Error::damaged(file, error))
}
