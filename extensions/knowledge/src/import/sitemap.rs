//! Reads the addresses in a sitemap or a sitemap index: XML or text, plain or compressed.
//! Source: sitemaps.org/protocol.html.

use super::xml::{Node, walk};
use super::{Content, FILE_BYTES_MAX, ImportError, Result, too_large};
use crate::PAGE_BYTES_MAX;
use std::borrow::Cow;
use std::io::Read;

/// The limits of the protocol: the unpacked size in bytes, and the number of addresses.
const SITEMAP_BYTES_MAX: usize = 50 << 20;
const ADDRESSES_MAX: usize = 50_000;

/// Returns `None` if the file is not a sitemap.
pub fn read(bytes: &[u8]) -> Result<Option<Content>> {
    let is_packed = bytes.starts_with(&[0x1f, 0x8b]);
    let bytes = if is_packed { Cow::Owned(gunzip(bytes, SITEMAP_BYTES_MAX)?) } else { Cow::Borrowed(bytes) };
    let head = String::from_utf8_lossy(&bytes[..bytes.len().min(2_048)]);
    let is_index = head.contains("<sitemapindex");
    if !is_index && !head.contains("<urlset") {
        return read_lines(&bytes);
    }
    let (mut addresses, mut address, mut depth, mut size) = (Vec::new(), None::<String>, 0, 0);
    let walked = walk(&String::from_utf8_lossy(&bytes), |node| {
        match node {
            Node::Open(name, _) => {
                depth += 1;
                // Images and videos have a `loc` too, one level deeper.
                address = (name == "loc" && depth == 3).then(String::new);
            }
            Node::Text(text) => address.iter_mut().for_each(|address| address.push_str(text)),
            Node::Close(_) => {
                depth -= 1;
                if let Some(found) = address.take() {
                    let found = shorten(found.trim());
                    size += found.len();
                    addresses.push(found.to_owned());
                }
            }
        }
        check_size(addresses.len(), size)
    });
    walked.map_err(|error| if matches!(error, ImportError::Invalid(_)) { damaged() } else { error })?;
    Ok(Some(Content::Sitemap { addresses, is_index }))
}

/// A text sitemap has one full address per line, and nothing else.
fn read_lines(bytes: &[u8]) -> Result<Option<Content>> {
    let text = str::from_utf8(bytes).unwrap_or_default().trim_start_matches('\u{feff}');
    let lines = || text.lines().map(str::trim).filter(|line| !line.is_empty());
    let is_address = |line: &str| {
        (line.starts_with("https://") || line.starts_with("http://")) && !line.contains(char::is_whitespace)
    };
    if lines().next().is_none() || !lines().all(is_address) {
        return Ok(None);
    }
    check_size(lines().count(), lines().map(|line| shorten(line).len()).sum())?;
    Ok(Some(Content::Sitemap { addresses: lines().map(|line| shorten(line).to_owned()).collect(), is_index: false }))
}

/// An overlong address stays too long, so that the caller reports it.
fn shorten(address: &str) -> &str {
    &address[..address.floor_char_boundary(2 * PAGE_BYTES_MAX)]
}

fn check_size(addresses: usize, bytes: usize) -> Result {
    match () {
        () if addresses > ADDRESSES_MAX => Err(too_large(ADDRESSES_MAX, "addresses")),
        () if bytes > FILE_BYTES_MAX => Err(too_large(FILE_BYTES_MAX >> 20, "MiB of addresses")),
        () => Ok(()),
    }
}

/// Unpacks gzip data, unless it is damaged or has more than `bytes_max` bytes when unpacked.
pub fn gunzip(packed: &[u8], bytes_max: usize) -> Result<Vec<u8>> {
    let mut bytes = Vec::new();
    let mut reader = flate2::bufread::GzDecoder::new(packed).take(bytes_max as u64 + 1);
    reader.read_to_end(&mut bytes).map_err(|_| ImportError::Invalid("the compressed file is damaged".into()))?;
    if bytes.len() > bytes_max { Err(too_large(bytes_max >> 20, "MiB when unpacked")) } else { Ok(bytes) }
}

fn damaged() -> ImportError {
    ImportError::Invalid("the sitemap is damaged or incomplete; check that it is valid XML".into())
}
