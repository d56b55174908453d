//! Installs and runs encoders without the server, for `make encoder-test` and `make bench-encoder`.

use std::io::BufRead;
use std::path::{Path, PathBuf};
use std::time::Instant;

use clap::Parser;
use encoder::Encoder;
use encoder::cli::{InstallArgs, install};
use serde_json::json;

#[derive(Parser)]
enum Command {
    Install(InstallArgs),
    /// Read a JSON array of texts from each line of standard input, and print the time per text and the results.
    Encode {
        /// The encoder's folder.
        dir: PathBuf,
    },
}

fn main() -> anyhow::Result<()> {
    match Command::parse() {
        Command::Install(args) => install(InstallArgs { proxy: ureq::Proxy::try_from_env(), ..args }),
        Command::Encode { dir } => encode(&dir),
    }
}

fn encode(dir: &Path) -> anyhow::Result<()> {
    let start = Instant::now();
    let encoder = Encoder::open(dir)?;
    println!("{}", json!({"name": encoder.name(), "load_seconds": start.elapsed().as_secs_f64()}));
    for line in std::io::stdin().lock().lines() {
        let texts: Vec<String> = serde_json::from_str(&line?)?;
        let start = Instant::now();
        let vectors = texts.iter().map(|text| encoder.encode(text)).collect::<Result<Vec<_>, _>>()?;
        let seconds = start.elapsed().as_secs_f64() / texts.len() as f64;
        let ids: Vec<_> = texts.iter().map(|text| encoder.token_ids(text)).collect();
        println!("{}", json!({"seconds": seconds, "ids": ids, "vectors": vectors}));
    }
    Ok(())
}
