//! The commands for knowledge bases, bots' models and the encoder. Only `import` needs a running node.

use anyhow::{Context, bail};
use serde_json::Value;
use std::collections::BTreeMap;
use std::io::Read;
use std::path::PathBuf;
use std::time::Duration;

const IMPORT_TIMEOUT: Duration = Duration::from_secs(120);

#[derive(Debug, clap::Subcommand)]
pub enum KnowledgeCommand {
    /// Import entries into a site's knowledge base from a CSV, xlsx, JSON, Markdown, HTML, Word or PDF file.
    Import(ImportArgs),
    /// Train a model file from labeled questions.
    Train(matcher::cli::TrainArgs),
    /// Measure how well a model matches labeled questions.
    Try(matcher::cli::TryArgs),
    /// Download or convert a BERT encoder, and install it for a node.
    InstallEncoder(encoder::cli::InstallArgs),
}

#[derive(Debug, clap::Args)]
pub struct ImportArgs {
    /// The file to import. Entries with the same name are updated, and others stay.
    file: PathBuf,
    /// Client address of a node.
    #[arg(long, value_name = "URL", default_value = "http://127.0.0.1:8080")]
    url: String,
    /// An API key of the site, with the scope desk:write.
    #[arg(long, env = "EVERDESK_API_KEY", hide_env_values = true, value_name = "KEY")]
    api_key: String,
    /// Restrict the entries to this bot.
    #[arg(long, value_name = "NAME")]
    bot: Option<String>,
    /// Show what would be imported, without changing anything.
    #[arg(long)]
    dry_run: bool,
    /// Keep edits, and what the file has no column for, instead of replacing entries. This is the default.
    #[arg(long)]
    merge: bool,
    /// Overwrite entries with the same name, including their edits.
    #[arg(long, conflicts_with = "merge")]
    replace: bool,
    /// Whether a heading that is not a question becomes the phrasing of its section. Default: true.
    #[arg(long, value_name = "BOOL", num_args = 0..=1, require_equals = true, default_missing_value = "true")]
    headings: Option<bool>,
    /// The document's web address, against which relative links are resolved.
    #[arg(long, value_name = "URL")]
    base_url: Option<String>,
    /// Who can read the file's entries: only agents, bots too, or also readers of the help center.
    #[arg(long, value_name = "WHO", value_parser = ["agents", "bots", "public"])]
    visibility: Option<String>,
}

pub fn main(command: KnowledgeCommand) -> anyhow::Result<()> {
    match command {
        KnowledgeCommand::Import(args) => import(args),
        KnowledgeCommand::Train(args) => matcher::cli::train(args),
        KnowledgeCommand::Try(args) => matcher::cli::try_model(args),
        KnowledgeCommand::InstallEncoder(args) => {
            // An empty `--hub` selects the default, which uses HTTPS.
            let proxy = super::proxy::for_uri(&args.hub.trim().parse().unwrap_or_default());
            encoder::cli::install(encoder::cli::InstallArgs { proxy, ..args })
        }
    }
}

fn import(
    ImportArgs { file, url, api_key, bot, dry_run, merge, replace, headings, base_url, visibility }: ImportArgs,
) -> anyhow::Result<()> {
    let (mut bytes, bytes_max) = (Vec::new(), knowledge::FILE_BYTES_MAX as u64);
    let read = std::fs::File::open(&file).and_then(|file| file.take(bytes_max + 1).read_to_end(&mut bytes));
    if read.with_context(|| format!("cannot read {}", file.display()))? as u64 > bytes_max {
        bail!("{} is larger than 16 MiB: split it into several files", file.display());
    }
    let mut url =
        url::Url::parse(&format!("{}/v1/knowledge", url.trim_end_matches('/'))).context("--url is invalid")?;
    url.query_pairs_mut()
        .append_pair("file", &file.file_name().unwrap_or_default().to_string_lossy())
        .append_pair("dry_run", &dry_run.to_string())
        .extend_pairs(bot.map(|bot| ("bot", bot)))
        .extend_pairs(visibility.map(|visibility| ("visibility", visibility)))
        .extend_pairs(merge.then_some(("mode", "merge")))
        .extend_pairs(replace.then_some(("mode", "replace")))
        .extend_pairs(headings.map(|headings| ("headings", headings.to_string())))
        .extend_pairs(base_url.map(|base_url| ("base_url", base_url)));
    let request = super::call::http_agent(Some(IMPORT_TIMEOUT)).put(url.as_str());
    let request = request.header("authorization", format!("Bearer {}", api_key.trim()));
    let mut response = request.send(&bytes).context("cannot reach the node: check --url")?;
    let (status, body) = (response.status(), response.body_mut().read_to_vec()?);
    let body: Value = serde_json::from_slice(&body).context("the response is not JSON: check --url")?;
    if !status.is_success() {
        bail!("{}", body["detail"].as_str().unwrap_or(status.as_str()));
    }
    body["warnings"]
        .as_array()
        .into_iter()
        .flatten()
        .filter_map(Value::as_str)
        .for_each(|text| eprintln!("warning: {text}"));
    let verb = if dry_run { "would import" } else { "imported" };
    println!("{verb} {} entries: {} new, {} changed", body["entries"], body["added"], body["changed"]);
    Ok(())
}

/// Prints the `encoders` of `everdesk status`: one line for each state, with the nodes that are in it.
pub fn print_encoders(encoders: &Value) {
    let mut nodes: BTreeMap<String, Vec<&str>> = BTreeMap::new();
    for encoder in encoders.as_array().into_iter().flatten() {
        let mut state = encoder["name"].as_str().unwrap_or("none, so bots match by words only").to_owned();
        if let Some(error) = encoder["error"].as_str() {
            state.push_str(&format!(" (the installed encoder cannot be loaded: {error})"));
        }
        nodes.entry(state).or_default().extend(encoder["node"].as_str());
    }
    nodes.into_iter().for_each(|(state, nodes)| println!("encoder on {}: {state}", nodes.join(", ")));
}
