//! Tests of the format, the keyring and rewriting.

use super::*;
use std::io::{ErrorKind, Read};
use std::path::Path;
use std::sync::Arc;

fn directory(cipher: Cipher, allows_plain: bool) -> (tempfile::TempDir, Arc<Keyring>) {
    let dir = tempfile::tempdir().unwrap();
    let keyring = Keyring::create(dir.path(), &Key::generate(), cipher, allows_plain, 1).unwrap();
    (dir, keyring)
}

fn noise(len: usize) -> Vec<u8> {
    let mut bytes = vec![0; len];
    fastrand::Rng::with_seed(len as u64).fill(&mut bytes);
    bytes
}

#[test]
fn any_range_of_any_length_reads_back() {
    let mut rng = fastrand::Rng::with_seed(1);
    for cipher in [Cipher::Aes, Cipher::Sm4] {
        let (dir, keyring) = directory(cipher, false);
        let path = dir.path().join("table");
        for len in [0, 1, 4095, 4096, 4097, 8192, 20_000] {
            let (plain, mut stored) = (noise(len), Vec::new());
            let mut encryptor = keyring.encryptor(&path, Layout::Pages);
            plain.chunks(rng.usize(1..9_000)).for_each(|piece| encryptor.push(piece, &mut stored));
            encryptor.finish(&mut stored);
            std::fs::write(&path, stored).unwrap();
            assert_eq!(read(&path).unwrap(), plain);
            let file = keyring.open_pages(&path).unwrap();
            for _ in 0..100 {
                let start = rng.usize(..=len);
                let end = rng.usize(start..len + 10);
                assert_eq!(file.read(start as u64..end as u64).unwrap(), plain[start..end.min(len)]);
            }
        }
    }
}

#[test]
fn changed_shortened_reordered_and_renamed_pages_are_refused() {
    let masters = MasterKeys(vec![Key::generate()]);
    let stored = encrypt(&masters.0[0], Cipher::Aes, "a", &noise(2 * PAGE_BYTES));
    let error = |name, bytes| masters.decrypt(name, bytes, "it").err().map(|error| error.kind());
    assert_eq!(error("a", stored.clone()), None);
    for at in 0..stored.len() {
        let mut changed = stored.clone();
        changed[at] ^= 1;
        assert_eq!(error("a", changed), Some(ErrorKind::InvalidData), "{at}");
        assert_eq!(error("a", stored[..at].to_vec()), Some(ErrorKind::InvalidData), "{at}");
    }
    let mut swapped = stored.clone();
    swapped[HEADER_BYTES..stored.len() - 16].rotate_left(PAGE_BYTES + 16);
    assert_eq!(error("a", swapped), Some(ErrorKind::InvalidData));
    assert_eq!(error("b", stored), Some(ErrorKind::InvalidData));
}

#[test]
fn log_reader_returns_a_prefix_and_reports_all_corruption() {
    let (dir, keyring) = directory(Cipher::Aes, false);
    let (path, plain, mut stored) = (dir.path().join("log"), noise(100), Vec::new());
    let mut encryptor = keyring.encryptor(&path, Layout::Records);
    plain.chunks(10).for_each(|record| encryptor.push(record, &mut stored));
    let recover = |stored: &[u8]| {
        std::fs::write(&path, stored).unwrap();
        let mut found = Vec::new();
        let is_intact = keyring.open_records(&path).and_then(|mut log| log.read_to_end(&mut found)).is_ok();
        assert!(plain.starts_with(&found));
        (found.len() / 10, is_intact)
    };
    assert_eq!(recover(&[&stored[..], &[0; 1_000]].concat()), (10, true));
    assert_eq!(recover(&[0; 1_000]), (0, true));
    for at in 0..stored.len() {
        let whole = at.saturating_sub(HEADER_BYTES) / 30;
        // The first byte of these records is a zero.
        let is_between_records = at.saturating_sub(HEADER_BYTES) % 30 <= 1;
        assert_eq!(recover(&stored[..at]), (whole, is_between_records), "{at}");
        let mut changed = stored.clone();
        changed[at] ^= 0x40;
        assert_eq!(recover(&changed), (whole, false), "{at}");
    }
    stored[HEADER_BYTES + 30..HEADER_BYTES + 60].fill(0);
    assert_eq!(recover(&stored), (1, false));
}

#[test]
fn after_a_rotation_only_the_new_master_key_opens_old_files() {
    let (dir, keyring) = directory(Cipher::Sm4, false);
    let (path, old, new) = (dir.path().join("file"), keyring.master(), Key::generate());
    write(&path, b"text").unwrap();
    keyring.rotate(&new, 2).unwrap();
    let refused = Keyring::unlock(dir.path(), &MasterKeys(vec![old.clone()])).err().unwrap().to_string();
    assert!(refused.contains(&format!("master key {}, not with {}", new.id(), old.id())), "{refused}");
    let keyring = Keyring::unlock(dir.path(), &MasterKeys(vec![new])).unwrap().unwrap();
    assert_eq!((keyring.progress().old_masters, keyring.current().cipher), (vec![old.id()], Cipher::Sm4));
    assert_eq!(read(&path).unwrap(), b"text");
}

fn key_of(path: &Path) -> Option<KeyId> {
    StoredFile::list(path).unwrap()[0].header.as_ref().map(|header| header.key)
}

#[test]
fn rewrite_encrypts_an_open_file_and_plain_files_are_refused_afterwards() {
    let (dir, keyring) = directory(Cipher::Aes, true);
    let (path, plain) = (dir.path().join("file"), noise(2 << 20));
    std::fs::write(&path, &plain).unwrap();
    let (open, old) = (keyring.open_pages(&path).unwrap(), std::fs::File::options().write(true).open(&path).unwrap());
    assert_eq!(key_of(&path), None);
    keyring.rewrite(&path, |_| ()).unwrap();
    assert_eq!(key_of(&path), Some(keyring.current().key.id()));
    old.set_len(0).unwrap();
    assert!(open.read(0..u64::MAX).unwrap() == plain);

    keyring.record(|progress| progress.allows_plain = false).unwrap();
    std::fs::write(&path, "forged").unwrap();
    assert_eq!(read(&path).unwrap_err().kind(), ErrorKind::InvalidData);
    assert!(keyring.rewrite(&path, |_| ()).is_err());
}

#[test]
fn rewrite_does_not_undo_a_replacement_or_a_deletion() {
    let (dir, keyring) = directory(Cipher::Aes, false);
    let path = dir.path().join("file");
    write(&path, b"old").unwrap();
    keyring.rewrite(&path, |_| write(&path, b"new").unwrap()).unwrap();
    assert_eq!(read(&path).unwrap(), b"new");
    keyring.rewrite(&path, |_| std::fs::remove_file(&path).unwrap()).unwrap();
    assert_eq!(dir.path().read_dir().unwrap().count(), 1, "only the keys are left");
}

#[test]
fn key_files_may_vary_in_case_and_line_breaks() {
    let digits = "ab".repeat(32);
    let first = |text: &str| MasterKeys::parse(text).map(|keys| keys.0[0].id()).map_err(|error| error.0);
    for text in [format!("{digits}\n"), format!("# 2026\r\n {} \r\n\r\n", digits.to_uppercase())] {
        assert_eq!(first(&text).unwrap(), first(&digits).unwrap());
    }
    assert_eq!(first(&format!("{digits}\r\nabc")).unwrap_err(), "line 2 has 3 characters, but a key is 64 hex digits");
    assert_eq!(first(&"x".repeat(64)).unwrap_err(), "line 1 has a character that is not a hex digit");
    assert_eq!(first("\n").unwrap_err(), "no key was found");
}
