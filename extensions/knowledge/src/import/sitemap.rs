//! Reads the addresses in a sitemap or a sitemap index, plain or compressed. Source: sitemaps.org/protocol.html.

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
    let bytes = if bytes.starts_with(&[0x1f, 0x8b]) { Cow::Owned(unpack(bytes)?) } else { Cow::Borrowed(bytes) };
    let head = String::from_utf8_lossy(&bytes[..bytes.len().min(2_048)]);
    let is_index = head.contains("<sitemapindex");
    if !is_index && !head.contains("<urlset") {
        return Ok(None);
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
                    // An overlong address stays too long, so that the caller reports it.
                    let found = found.trim();
                    let found = &found[..found.floor_char_boundary(2 * PAGE_BYTES_MAX)];
                    size += found.len();
                    addresses.push(found.to_owned());
                }
            }
        }
        match () {
            () if addresses.len() > ADDRESSES_MAX => Err(too_large(ADDRESSES_MAX, "addresses")),
            () if size > FILE_BYTES_MAX => Err(too_large(FILE_BYTES_MAX >> 20, "MiB of addresses")),
            () => Ok(()),
        }
    });
    walked.map_err(|error| if matches!(error, ImportError::Invalid(_)) { damaged() } else { error })?;
    Ok(Some(Content::Sitemap { addresses, is_index }))
}

fn unpack(packed: &[u8]) -> Result<Vec<u8>> {
    let mut bytes = Vec::new();
    let mut reader = flate2::bufread::GzDecoder::new(packed).take(SITEMAP_BYTES_MAX as u64 + 1);
    reader.read_to_end(&mut bytes).map_err(|_| damaged())?;
    if bytes.len() > SITEMAP_BYTES_MAX {
        Err(too_large(SITEMAP_BYTES_MAX >> 20, "MiB when unpacked"))
    } else {
        Ok(bytes)
    }
}

fn damaged() -> ImportError {
    ImportError::Invalid("the sitemap is damaged or incomplete; check that it is valid XML".into())
}
