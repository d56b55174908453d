//! Decodes the files of nodes, archives and backups without opening a database, so that deleted rows are seen too.
//! Invariant: a file that cannot be decoded is an error, never an empty result.

use crate::data::archive::files;
use anyhow::{Context, bail, ensure};
use std::path::Path;

const ARCHIVE_DICTIONARY: &[u8] = include_bytes!("../../../../../node/backup/src/archive/chats.zdict");
const ZSTD_MAGIC: &[u8] = b"\x28\xb5\x2f\xfd";
const WAL_BLOCK_BYTES: usize = 32 << 10;
const TABLE_FOOTER_BYTES: usize = 53;
const BLOB_HEADER_BYTES: usize = 30;
/// The size of a blob's header, and of the file's footer.
const BLOB_RECORD_BYTES: usize = 32;

/// The decoded content of all files under `dir`. Fails if a running node deletes a file or has not finished it.
pub fn directory(dir: &Path) -> anyhow::Result<Vec<u8>> {
    let mut content = Vec::new();
    for path in files(dir) {
        content.extend(file(&path).with_context(|| path.display().to_string())?);
        content.push(b'\n');
    }
    Ok(content)
}

pub fn file(path: &Path) -> anyhow::Result<Vec<u8>> {
    let bytes = std::fs::read(path)?;
    match path.extension().and_then(|extension| extension.to_str()) {
        Some("log") => Ok(write_ahead_log(&bytes)),
        Some("sst") => table(&bytes),
        Some("blob") => blobs(&bytes),
        Some("term") => search_terms(path),
        _ if bytes.starts_with(ZSTD_MAGIC) => {
            let has_dictionary = zstd_safe::get_dict_id_from_frame(&bytes).is_some();
            let len = zstd_safe::get_frame_content_size(&bytes).ok().flatten().context("the frame has no size")?;
            zstd(&bytes, len as usize, if has_dictionary { ARCHIVE_DICTIONARY } else { &[] })
        }
        _ => Ok(bytes),
    }
}

/// Joins the fragments of the records. Each has a checksum, two bytes of length, and a type that is never 0.
fn write_ahead_log(bytes: &[u8]) -> Vec<u8> {
    let mut content = Vec::new();
    for mut block in bytes.chunks(WAL_BLOCK_BYTES) {
        while let Some((header, rest)) = block.split_first_chunk::<7>().filter(|(header, _)| header[6] != 0) {
            let (fragment, rest) =
                rest.split_at(usize::from(u16::from_le_bytes([header[4], header[5]])).min(rest.len()));
            content.extend_from_slice(fragment);
            block = rest;
        }
    }
    content
}

/// The data blocks of a table in RocksDB's format version 5.
fn table(bytes: &[u8]) -> anyhow::Result<Vec<u8>> {
    let footer = bytes.last_chunk::<TABLE_FOOTER_BYTES>().context("the table has no footer")?;
    ensure!(footer[41..45] == 5_u32.to_le_bytes(), "the table is unfinished, or has another format");
    let mut handles = &footer[1..];
    let meta_index = block(bytes, &mut handles, &[])?;
    let index = block(bytes, &mut handles, &[])?;
    let (mut dictionary, mut is_partitioned) = (Vec::new(), false);
    // No entry of an index shares a prefix with the previous one.
    let mut rest = entries(&meta_index)?;
    while !rest.is_empty() {
        let (_shared, key_len, value_len) = (varint(&mut rest)?, varint(&mut rest)?, varint(&mut rest)?);
        let (key, mut value) = (take(&mut rest, key_len)?, take(&mut rest, value_len)?);
        if key == b"rocksdb.compression_dict" {
            dictionary = block(bytes, &mut value, &[])?;
        }
        is_partitioned |= key.starts_with(b"partitionedfilter.");
    }
    let mut content = Vec::new();
    for index in if is_partitioned { indexed_blocks(bytes, &index, &[])? } else { vec![index] } {
        content.extend(indexed_blocks(bytes, &index, &dictionary)?.concat());
    }
    Ok(content)
}

/// The blocks that an index points to. For the top level of a partitioned index, these are indexes again.
fn indexed_blocks(table: &[u8], index: &[u8], dictionary: &[u8]) -> anyhow::Result<Vec<Vec<u8>>> {
    let (mut rest, mut blocks) = (entries(index)?, Vec::new());
    while !rest.is_empty() {
        let (_shared, key_len) = (varint(&mut rest)?, varint(&mut rest)?);
        take(&mut rest, key_len)?;
        blocks.push(block(table, &mut rest, dictionary)?);
    }
    Ok(blocks)
}

/// Reads an offset and a length from `handle`, and returns that block. The byte after it names its compression.
fn block(table: &[u8], handle: &mut &[u8], dictionary: &[u8]) -> anyhow::Result<Vec<u8>> {
    let (offset, len) = (varint(handle)?, varint(handle)?);
    let stored = table.get(offset..=offset + len).context("a block is outside the table")?;
    decompress(stored[len], &stored[..len], dictionary)
}

/// A block without the list of restart points at its end.
fn entries(block: &[u8]) -> anyhow::Result<&[u8]> {
    let (rest, count) = block.split_last_chunk::<4>().context("a block is too short")?;
    // The highest bits are flags.
    let restarts = (u32::from_le_bytes(*count) & 0x0fff_ffff) as usize;
    Ok(&rest[..rest.len().checked_sub(4 * restarts).context("a block has too many restart points")?])
}

fn blobs(bytes: &[u8]) -> anyhow::Result<Vec<u8>> {
    let (mut rest, mut content) = (bytes, Vec::new());
    let compression = take(&mut rest, BLOB_HEADER_BYTES)?[13];
    while rest.len() > BLOB_RECORD_BYTES {
        let header = take(&mut rest, BLOB_RECORD_BYTES)?;
        take(&mut rest, u64::from_le_bytes(header[..8].try_into()?) as usize)?;
        let value = take(&mut rest, u64::from_le_bytes(header[8..16].try_into()?) as usize)?;
        content.extend(decompress(compression, value, &[])?);
    }
    Ok(content)
}

fn decompress(compression: u8, mut bytes: &[u8], dictionary: &[u8]) -> anyhow::Result<Vec<u8>> {
    if compression == 0 {
        return Ok(bytes.to_vec());
    }
    let len = varint(&mut bytes)?;
    let plain = match compression {
        4 => lz4(bytes)?,
        7 => zstd(bytes, len, dictionary)?,
        other => bail!("unknown compression {other}"),
    };
    ensure!(plain.len() == len, "a block has the wrong length");
    Ok(plain)
}

fn zstd(bytes: &[u8], len: usize, dictionary: &[u8]) -> anyhow::Result<Vec<u8>> {
    let mut plain = vec![0; len];
    let decompressed = zstd_safe::DCtx::create().decompress_using_dict(&mut plain[..], bytes, dictionary);
    plain.truncate(decompressed.ok().context("invalid zstd data")?);
    Ok(plain)
}

/// LZ4's block format: runs of literal bytes, each followed by a copy of earlier output.
fn lz4(mut bytes: &[u8]) -> anyhow::Result<Vec<u8>> {
    fn length(nibble: u8, bytes: &mut &[u8]) -> anyhow::Result<usize> {
        let (mut len, mut has_more) = (usize::from(nibble), nibble == 15);
        while has_more {
            let byte = take(bytes, 1)?[0];
            (len, has_more) = (len + usize::from(byte), byte == u8::MAX);
        }
        Ok(len)
    }
    let mut plain: Vec<u8> = Vec::new();
    loop {
        let token = take(&mut bytes, 1)?[0];
        let literals = length(token >> 4, &mut bytes)?;
        plain.extend_from_slice(take(&mut bytes, literals)?);
        if bytes.is_empty() {
            return Ok(plain);
        }
        let distance = usize::from(u16::from_le_bytes(take(&mut bytes, 2)?.try_into()?));
        ensure!((1..=plain.len()).contains(&distance), "invalid LZ4 data");
        for _ in 0..length(token & 15, &mut bytes)? + 4 {
            plain.push(plain[plain.len() - distance]);
        }
    }
}

/// The words in a segment of a search index, including those of deleted documents.
fn search_terms(path: &Path) -> anyhow::Result<Vec<u8>> {
    let index = tantivy::Index::open_in_dir(path.parent().context("no directory")?)?;
    let name = path.file_stem().and_then(|stem| stem.to_str()).context("no name")?;
    let segment = index.searchable_segments()?.into_iter().find(|segment| segment.id().uuid_string() == name);
    let reader = tantivy::SegmentReader::open(&segment.context("the index does not use this segment")?)?;
    let words = reader.inverted_index(index.schema().get_field("words")?)?;
    let (mut terms, mut content) = (words.terms().stream()?, Vec::new());
    while terms.advance() {
        content.extend_from_slice(terms.key());
        content.push(b'\n');
    }
    Ok(content)
}

pub fn take<'a>(bytes: &mut &'a [u8], len: usize) -> anyhow::Result<&'a [u8]> {
    let (first, rest) = bytes.split_at_checked(len).context("the data ends early")?;
    *bytes = rest;
    Ok(first)
}

fn varint(bytes: &mut &[u8]) -> anyhow::Result<usize> {
    let mut number = 0;
    for shift in (0..64).step_by(7) {
        let byte = take(bytes, 1)?[0];
        number |= usize::from(byte & 127) << shift;
        if byte < 128 {
            return Ok(number);
        }
    }
    bail!("a number is too long")
}
