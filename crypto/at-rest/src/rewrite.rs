//! Lists the files of a directory with their keys, and encrypts them again while they are in use.
//! Invariant: a file is replaced atomically, by a synced copy with the same plaintext.

use crate::files::{TEMP_EXTENSION, file_name};
use crate::format::{Header, Layout};
use crate::keyring::{Keyring, create_private};
use crate::paged::PagedFile;
use std::fs::File;
use std::io::{self, ErrorKind, Write};
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};
use std::sync::Weak;

/// A file as it is on the disk.
#[derive(Debug, Clone)]
pub struct StoredFile {
    pub path: PathBuf,
    pub bytes: u64,
    /// `None`: the file is plain.
    pub header: Option<Header>,
}

impl StoredFile {
    /// The file at `path`, or all files below it. Empty and temporary files are left out.
    /// # Errors
    /// A file exists but cannot be read.
    pub fn list(path: &Path) -> io::Result<Vec<StoredFile>> {
        let mut found = Vec::new();
        let mut visit = || -> io::Result<()> {
            let metadata = path.metadata()?;
            if metadata.is_dir() {
                for entry in path.read_dir()? {
                    found.extend(StoredFile::list(&entry?.path())?);
                }
            } else if metadata.len() > 0 && path.extension().is_none_or(|extension| extension != TEMP_EXTENSION) {
                let header = Header::read(&File::open(path)?, file_name(path))?;
                found.push(StoredFile { path: path.to_owned(), bytes: metadata.len(), header });
            }
            Ok(())
        };
        unless_deleted(visit()).map(|()| found)
    }
}

fn unless_deleted(result: io::Result<()>) -> io::Result<()> {
    result.or_else(|error| if error.kind() == ErrorKind::NotFound { Ok(()) } else { Err(error) })
}

impl Keyring {
    /// Encrypts a file of pages with the current key, unless it is replaced or deleted in the meantime.
    /// Call it for one file at a time.
    /// `pace` is called after each chunk with the number of bytes.
    /// # Errors
    /// The file is damaged or still being written, or the copy cannot be written. The file is unchanged then.
    pub fn rewrite(&self, path: &Path, pace: impl FnMut(usize)) -> io::Result<()> {
        let draft = path.with_file_name("rewrite").with_extension(TEMP_EXTENSION);
        let result = self.copy_and_replace(path, &draft, pace);
        unless_deleted(result).and(unless_deleted(std::fs::remove_file(draft)))
    }

    fn copy_and_replace(&self, path: &Path, draft: &Path, mut pace: impl FnMut(usize)) -> io::Result<()> {
        let old = PagedFile::new(self, File::open(path)?, path)?;
        let (mut copy, mut out) = (create_private(draft)?, Vec::new());
        let mut encryptor = self.encryptor(path, Layout::Pages);
        for piece in old.pieces() {
            encryptor.push(&piece?, &mut out);
            copy.write_all(&out)?;
            // One large sync at the end would delay the syncs of the log.
            copy.sync_data()?;
            pace(out.len());
            out.clear();
        }
        encryptor.finish(&mut out);
        copy.write_all(&out)?;
        copy.sync_all()?;
        let (old, new) = (old.source.into_inner(), PagedFile::new(self, copy, path)?.source.into_inner());
        {
            let (_replacing, open) = (self.replacing.lock(), self.open_files.lock());
            let now = path.metadata()?;
            if (now.dev(), now.ino()) != old.inode {
                return Ok(());
            }
            std::fs::rename(draft, path)?;
            // Readers that kept the old file open would keep its blocks on the disk.
            for file in open.iter().filter_map(Weak::upgrade).filter(|file| file.source.read().inode == old.inode) {
                *file.source.write() = new.clone();
            }
        }
        File::open(path.parent().unwrap_or(self.dir()))?.sync_all()
    }
}
