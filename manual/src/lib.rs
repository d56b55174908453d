//! Renders the users' documentation as the pages that nodes serve at `/manual/`. Their script and styles are in
//! `web/manual/`.
//! This is a macro, so that editing a guide recompiles only `main.rs`. With a build script, cargo would also recompile
//! the library in that package, and every crate that uses it.
//! Invariant: links within the manual are relative, and a page loads nothing from another host.

mod layout;
mod markdown;
mod site;
mod sources;
#[cfg(test)]
mod tests;

use proc_macro::TokenStream;
use site::Site;
use std::fmt::Write as _;
use std::hash::{DefaultHasher, Hasher};
use std::io::Read;
use std::path::Path;

/// Expands to the manual's files as a `&[web::File]`. The calling package must be directly below the repository's root.
#[proc_macro]
pub fn files(_input: TokenStream) -> TokenStream {
    let package = std::env::var("CARGO_MANIFEST_DIR").expect("cargo sets this variable");
    let root = Path::new(&package).parent().expect("the package is in the repository");
    let code = table(root).unwrap_or_else(|error| format!("compile_error!({:?})", error.to_string()));
    code.parse().expect("the table is valid Rust")
}

fn table(root: &Path) -> Result<String, Box<dyn std::error::Error>> {
    let site = Site::render(root)?;
    let mut code = String::from("{");
    // These unused constants make cargo watch the sources. It notices a new page when another page links to it.
    for source in &site.sources {
        writeln!(code, "const _: &[u8] = include_bytes!({:?});", root.join(source).to_string_lossy())?;
    }
    code.push_str("&[");
    for (path, bytes) in &site.files {
        let content_type = sources::content_type(path).ok_or_else(|| format!("{path} has an unknown type"))?;
        let mut hasher = DefaultHasher::new();
        hasher.write(bytes);
        let etag = format!("\"{:016x}\"", hasher.finish());
        let mut gzip = String::from("None");
        if !content_type.starts_with("image/") {
            let mut compressed = Vec::new();
            flate2::read::GzEncoder::new(&bytes[..], flate2::Compression::default()).read_to_end(&mut compressed)?;
            gzip = format!("Some(b\"{}\")", compressed.escape_ascii());
        }
        let path = format!("/manual/{path}");
        writeln!(code, "({path:?}, {content_type:?}, {etag:?}, b\"{}\", None, {gzip}),", bytes.escape_ascii())?;
    }
    Ok(code + "]}")
}
