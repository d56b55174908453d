//! The commands `everdesk export` and `everdesk import`.

use crate::api::Api;
use anyhow::{Context, ensure};
use std::path::PathBuf;
use ureq::Agent;

#[derive(Debug, clap::Args)]
pub struct ExportArgs {
    /// The directory to write. To continue an interrupted export, run it again.
    dir: PathBuf,
    #[command(flatten)]
    site: SiteArgs,
}

#[derive(Debug, clap::Args)]
#[command(args_conflicts_with_subcommands = true, subcommand_negates_reqs = true)]
pub struct ImportArgs {
    #[command(subcommand)]
    from: Option<ImportSource>,
    /// The directory with history.jsonl and files/. To resume an import, run it again.
    #[arg(required = true)]
    dir: Option<PathBuf>,
    #[command(flatten)]
    site: SiteArgs,
    #[command(flatten)]
    options: Options,
}

#[derive(Debug, clap::Subcommand)]
enum ImportSource {
    /// Download a Chatwoot account into a directory, and import it.
    Chatwoot(Box<ChatwootArgs>),
}

#[derive(Debug, clap::Args)]
struct ChatwootArgs {
    /// The directory to download into.
    dir: PathBuf,
    /// Address of the Chatwoot installation, e.g. https://chatwoot.example.com.
    #[arg(long, value_name = "URL")]
    chatwoot_url: String,
    /// The account's number, as in /app/accounts/1.
    #[arg(long, value_name = "NUMBER")]
    account: u64,
    /// The access token of a Chatwoot administrator.
    #[arg(long, env = "CHATWOOT_TOKEN", hide_env_values = true, value_name = "TOKEN")]
    chatwoot_token: String,
    /// A name for this account, which must differ for each installation that you import. Default: chatwoot-NUMBER.
    #[arg(long, value_name = "NAME")]
    source: Option<String>,
    /// Only write the directory.
    #[arg(long)]
    download_only: bool,
    #[command(flatten)]
    site: SiteArgs,
    #[command(flatten)]
    options: Options,
}

#[derive(Debug, clap::Args)]
struct SiteArgs {
    /// Client address of a node.
    #[arg(long, value_name = "URL", default_value = "http://127.0.0.1:8080")]
    url: String,
    /// An API key of the site. An export needs conversations:read, people:read and desk:read. An import needs
    /// imports:write, messages:write, desk:read and desk:write.
    #[arg(long, env = "EVERDESK_API_KEY", hide_env_values = true, value_name = "KEY")]
    api_key: Option<String>,
}

#[derive(Debug, clap::Args)]
pub(crate) struct Options {
    /// Report invalid lines and what retention would erase, without changing the site.
    #[arg(long)]
    pub dry_run: bool,
    /// Continue the email conversations in this mailbox, so that agents and customers can reply to them. A
    /// conversation that has the address of one of the site's mailboxes continues in that one.
    #[arg(long, value_name = "NAME")]
    pub mailbox: Option<String>,
    /// Queue the unresolved email conversations. A history with unresolved conversations needs this or --archive.
    #[arg(long)]
    pub reopen: bool,
    /// Close every conversation, even if its customer still waits for an answer.
    #[arg(long, conflicts_with = "reopen")]
    pub archive: bool,
    /// Import a conversation without its rejected messages. A later run cannot insert them before imported ones.
    /// Default: the conversation waits until its lines are corrected.
    #[arg(long)]
    pub allow_gaps: bool,
}

impl Options {
    /// Whether unresolved email conversations are queued. `None`: the user has not chosen.
    pub fn reopens(&self) -> Option<bool> {
        (self.reopen || self.archive).then_some(self.reopen)
    }
}

impl SiteArgs {
    fn api(&self, agent: &Agent) -> anyhow::Result<Api> {
        let key = self.api_key.as_deref().context("set EVERDESK_API_KEY or --api-key to an API key of the site")?;
        Ok(Api::new(agent.clone(), &self.url, vec![("authorization", format!("Bearer {}", key.trim()))]))
    }
}

/// `agent` must treat error statuses as responses.
/// # Errors
/// The node or the disk fails, or a file is missing.
pub fn export(agent: &Agent, args: &ExportArgs) -> anyhow::Result<()> {
    crate::export::run(&args.site.api(agent)?, &args.dir)
}

/// `agent` must treat error statuses as responses.
/// # Errors
/// A server or the disk fails, or lines were rejected.
pub fn import(agent: &Agent, args: &ImportArgs) -> anyhow::Result<()> {
    match &args.from {
        Some(ImportSource::Chatwoot(args)) => import_chatwoot(agent, args),
        None => {
            crate::import::run(&args.site.api(agent)?, args.dir.as_deref().context("name a directory")?, &args.options)
        }
    }
}

fn import_chatwoot(agent: &Agent, args: &ChatwootArgs) -> anyhow::Result<()> {
    let site = (!args.download_only).then(|| args.site.api(agent)).transpose()?;
    // A wrong key must not show only after hours of downloading.
    site.iter().try_for_each(|site| site.get("/v1/settings").map(drop))?;
    // Chatwoot reads both spellings, and nginx drops headers with underscores.
    let token = ["api_access_token", "api-access-token"].map(|name| (name, args.chatwoot_token.trim().to_owned()));
    let chatwoot = Api::new(agent.clone(), &args.chatwoot_url, token.into());
    let source = args.source.clone().unwrap_or_else(|| format!("chatwoot-{}", args.account));
    site.iter().try_for_each(|site| crate::preflight::check_mailbox(site, &source, &args.options))?;
    let warnings = crate::chatwoot::download(&chatwoot, args.account, &source, &args.dir)?;
    site.iter().try_for_each(|site| crate::import::run(site, &args.dir, &args.options))?;
    ensure!(warnings == 0, "the download is incomplete: see the {warnings} warnings above");
    Ok(())
}
