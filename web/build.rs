//! Compresses the files in `dist`, and writes the table that `src/lib.rs` includes.

use std::fmt::Write as _;
use std::io::{self, Read};
use std::path::Path;

/// Has a line for each file with its path, hash and content type, so it changes whenever a file does.
const LIST: &str = "dist/assets.txt";
const BROTLI_QUALITY: u32 = 11;
const BROTLI_WINDOW_BITS: u32 = 22;

fn main() -> Result<(), Box<dyn std::error::Error>> {
    println!("cargo::rerun-if-changed={LIST}");
    let out_dir = std::env::var("OUT_DIR")?;
    let mut table = String::new();
    for (number, line) in std::fs::read_to_string(LIST)?.lines().enumerate() {
        let [path, hash, content_type] = line.splitn(3, ' ').collect::<Vec<_>>()[..] else {
            return Err(format!("{LIST} has an invalid line: {line}").into());
        };
        let bytes = std::fs::read(format!("dist{path}"))?;
        let include = |extension: &str, content: &[u8]| -> io::Result<String> {
            let name = format!("{number}.{extension}");
            std::fs::write(Path::new(&out_dir).join(&name), content)?;
            Ok(format!("include_bytes!({name:?})"))
        };
        // A compressed variant is kept only if it saves at least a tenth of the size.
        let variant = |extension: &str, encoder: &mut dyn Read| -> io::Result<String> {
            let mut compressed = Vec::new();
            let is_smaller = encoder.read_to_end(&mut compressed)? * 10 <= bytes.len() * 9;
            Ok(if is_smaller { format!("Some({})", include(extension, &compressed)?) } else { "None".into() })
        };
        let brotli =
            variant("br", &mut brotli::CompressorReader::new(&bytes[..], 4096, BROTLI_QUALITY, BROTLI_WINDOW_BITS))?;
        let gzip = variant("gz", &mut flate2::read::GzEncoder::new(&bytes[..], flate2::Compression::best()))?;
        let (etag, plain) = (format!("\"{hash}\""), include("plain", &bytes)?);
        writeln!(table, "({path:?}, {content_type:?}, {etag:?}, {plain}, {brotli}, {gzip}),")?;
    }
    Ok(std::fs::write(Path::new(&out_dir).join("assets.rs"), format!("&[{table}]"))?)
}
