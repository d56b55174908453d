//! Parses the command line and runs its commands. Invariant: an error is one line on standard error.

mod admin;
mod audit;
mod backup;
mod backup_schedule;
mod call;
mod config;
#[cfg(test)]
mod configuration_tests;
#[cfg(test)]
mod docs_tests;
mod encryption;
mod health;
mod https;
mod knowledge;
mod new_directory;
mod output;
mod plugin;
mod promote;
// The client does not export this module, because its public API would then depend on ureq.
#[path = "../../../client/src/proxy.rs"]
mod proxy;
mod recover;
mod show;
mod terminal;

use crate::startup::config::Config;
use anyhow::Context;
use call::{Target, call};
use clap::{ArgMatches, CommandFactory, FromArgMatches};
use cluster::offline::RestoreSummary;
use config::{ConfigCommand, ConfigFile, FileError};
use node_base::telemetry::copy_progress::CopyView;
use node_bots::document_parser;
use node_services::audit::verify::ChainBreak;
use serde_json::{Value, json};
use std::io::Write;
use std::path::Path;
use std::process::ExitCode;

/// Everdesk: self-hosted customer service chat.
#[derive(Debug, clap::Parser)]
#[command(name = "everdesk", version)]
pub struct Cli {
    #[command(subcommand)]
    command: Command,
}

#[derive(Debug, clap::Subcommand)]
enum Command {
    Start(Box<Config>),
    /// Check a node's configuration.
    Config {
        #[command(subcommand)]
        command: ConfigCommand,
    },
    /// Create join tokens for new nodes.
    Token {
        #[command(subcommand)]
        command: TokenCommand,
    },
    /// Add agents, the people who answer visitors.
    Agent {
        #[command(subcommand)]
        command: AgentCommand,
    },
    /// Add sites. Each site has its own agents, visitors and conversations.
    Site {
        #[command(subcommand)]
        command: SiteCommand,
    },
    /// Administer the cluster, its sites and its agents.
    Admin {
        #[command(subcommand)]
        command: AdminCommand,
    },
    /// Show the cluster's nodes and shards, as seen by one node.
    Status {
        #[command(flatten)]
        target: Target,
        /// Print the admin API response as JSON.
        #[arg(long)]
        json: bool,
    },
    /// Create, verify and restore backups.
    Backup {
        #[command(subcommand)]
        command: backup::BackupCommand,
    },
    Recover(recover::RecoverArgs),
    /// Generate and identify master keys. To manage a running cluster, use `everdesk admin encryption`.
    Encryption {
        #[command(subcommand)]
        command: encryption::EncryptionCommand,
    },
    /// List, export and verify the audit log.
    Audit {
        #[command(subcommand)]
        command: audit::AuditCommand,
    },
    /// Import a knowledge base, train and test bots' models, and install the encoder.
    Knowledge {
        #[command(subcommand)]
        command: knowledge::KnowledgeCommand,
    },
    /// Write a site's customers, conversations and files to a directory.
    Export(history::cli::ExportArgs),
    /// Import customers, conversations and files from a directory or from Chatwoot. Nothing is sent to anyone.
    Import(history::cli::ImportArgs),
    /// Create a plug-in, and try it without a node.
    Plugin {
        #[command(subcommand)]
        command: plugin::PluginCommand,
    },
    /// Check whether a node can serve clients. Exits with status 0 if it can; otherwise prints the reason and exits with status 1.
    Health(health::HealthArgs),
    /// Chat in the terminal, as a visitor or as an agent.
    Chat(terminal::ChatArgs),
    /// Generate shell completions.
    Completions {
        shell: clap_complete::Shell,
    },
    /// Print the version.
    Version,
}

#[derive(Debug, clap::Subcommand)]
enum TokenCommand {
    /// Create a join token for one node. By default, it expires after 15 minutes.
    Create {
        #[command(flatten)]
        target: Target,
    },
}

#[derive(Debug, clap::Subcommand)]
enum AgentCommand {
    /// Add an agent. If the agent already exists, the password is replaced.
    Add {
        /// The site's name.
        #[arg(long)]
        site: String,
        /// The agent's username.
        #[arg(long)]
        name: String,
        /// Read the password from standard input, so that it does not appear in the process list.
        #[arg(long, required = true)]
        password_stdin: bool,
        #[command(flatten)]
        target: Target,
    },
}

#[derive(Debug, clap::Subcommand)]
enum SiteCommand {
    /// Add a site. Does nothing if the site already exists.
    Add {
        #[arg(required_unless_present = "named")]
        name: Option<String>,
        /// Alternative to the NAME argument.
        #[arg(long = "name", value_name = "NAME", conflicts_with = "name")]
        named: Option<String>,
        #[command(flatten)]
        target: Target,
    },
}

#[derive(Debug, clap::Subcommand)]
enum AdminCommand {
    /// Drain a node: move its clients and shard leaders to other nodes. The node keeps its replicas.
    Drain {
        /// The node ID from `everdesk status`, e.g. n2.
        node: String,
        /// Return the node to service. Also cancels a removal in progress.
        #[arg(long)]
        cancel: bool,
        #[command(flatten)]
        target: Target,
    },
    /// Move a replica to another node.
    Move {
        /// The replica ID from `everdesk status --json`, e.g. r12.
        replica: String,
        /// The destination node, e.g. n4.
        node: String,
        #[command(flatten)]
        target: Target,
    },
    /// Remove a node permanently. Its clients and replicas move to other nodes, and then its process exits.
    Remove {
        /// The node ID from `everdesk status`, e.g. n2.
        node: String,
        #[command(flatten)]
        target: Target,
    },
}

/// The whole command line, with a command below `admin` for each route of the admin API.
fn full_command() -> clap::Command {
    command_with_admin(None)
}

/// `word` is the one after `admin`.
fn command_with_admin(word: Option<&str>) -> clap::Command {
    Cli::command().mut_subcommand("admin", |admin| admin.subcommands(admin::commands(word)))
}

/// Runs the command. Exit status: 0 done, 1 failed, 2 wrong usage, an invalid configuration file or a wrong master key,
/// 3 a broken audit log, 75 a full disk.
pub fn main() -> ExitCode {
    if std::env::args_os().nth(1).is_some_and(|argument| argument == document_parser::CHILD_ARGUMENT) {
        return document_parser::run_child().map_or(ExitCode::FAILURE, |()| ExitCode::SUCCESS);
    }
    #[cfg(feature = "sim")]
    if std::env::args_os().nth(1).is_some_and(|argument| argument == crate::testing::route_tables::ARGUMENT) {
        crate::testing::route_tables::print();
        return ExitCode::SUCCESS;
    }
    output::install_broken_pipe_hook();
    let code = match std::panic::catch_unwind(parse_and_run) {
        Ok(Ok(())) => 0,
        Ok(Err(error)) => {
            // Standard error may be a file on the full disk.
            let _ = writeln!(std::io::stderr(), "error: {error:#}");
            exit_code(&error)
        }
        Err(_) => EXIT_PANIC,
    };
    // An instrumented build writes its profile in an exit handler. See scripts/profile/record.sh.
    if std::env::var_os("LLVM_PROFILE_FILE").is_some() {
        return ExitCode::from(code);
    }
    let _ = std::io::stdout().flush();
    // A task that outlasts the shutdown, such as a compaction, may still use the database.
    storage::exit_now(code)
}

fn parse_and_run() -> anyhow::Result<()> {
    let mut args: Vec<std::ffi::OsString> = std::env::args_os().collect();
    // Generating the admin commands takes longer than most other commands need in total.
    let command = match args.iter().position(|word| word == "admin") {
        Some(at) => command_with_admin(args.get(at + 1).and_then(|word| word.to_str())),
        None => Cli::command(),
    };
    let file = config::apply(command.clone(), &mut args)?;
    let matches = command.get_matches_from(args);
    if let Some(admin) = matches.subcommand_matches("admin")
        && admin::run(admin)?
    {
        return Ok(());
    }
    let line = Cli::from_arg_matches(&matches).unwrap_or_else(|error| error.exit());
    run(line, &matches, file.as_ref())
}

/// The timeout of one request of an export or an import, which may carry a large file.
const HISTORY_TIMEOUT: std::time::Duration = std::time::Duration::from_secs(900);

/// The exit status of clap's errors. systemd does not restart a node after it.
const EXIT_USAGE: u8 = 2;

/// The exit status of a Rust program that panics.
const EXIT_PANIC: u8 = 101;

/// The disk was full at the start. The exit status is the same as when it fills up later.
#[derive(Debug, thiserror::Error)]
#[error("the disk is full: free up space, then restart the node")]
struct DiskFull;

/// The operating system's message for a full disk. Several parts of the program pass it on as text.
const NO_SPACE: &str = "No space left on device";

/// Marks an error that comes from a full disk.
fn mark_disk_full(error: anyhow::Error) -> anyhow::Error {
    if format!("{error:#}").contains(NO_SPACE) { error.context(DiskFull) } else { error }
}

fn exit_code(error: &anyhow::Error) -> u8 {
    match () {
        () if error.is::<DiskFull>() => storage::EXIT_DISK,
        () if error.is::<ChainBreak>() => audit::BROKEN,
        () if error.is::<FileError>() || error.is::<at_rest::KeyError>() => EXIT_USAGE,
        () => 1,
    }
}

fn run(line: Cli, matches: &ArgMatches, file: Option<&ConfigFile>) -> anyhow::Result<()> {
    match line.command {
        Command::Start(config) => crate::startup::run(*config).map_err(mark_disk_full),
        Command::Config { command: ConfigCommand::Check(config) } => config::check(&config, matches, file),
        Command::Token { command: TokenCommand::Create { target } } => create_token(&target),
        Command::Agent { command: AgentCommand::Add { site, name, target, .. } } => add_agent(&target, &site, &name),
        Command::Site { command: SiteCommand::Add { name, named, target } } => {
            let name = name.or(named);
            call(&target, "POST", "/admin/v1/sites", Some(json!({ "name": name }))).map(|body| println!("{body}"))
        }
        Command::Admin { command: AdminCommand::Drain { node, cancel, target } } => {
            set_node_state(&target, &node, if cancel { "active" } else { "draining" })
        }
        Command::Admin { command: AdminCommand::Move { replica, node, target } } => {
            let path = format!("/admin/v1/replicas/{}/move", admin::escaped(&replica));
            call(&target, "POST", &path, Some(json!({ "to": node })))
                .map(|body| println!("{} on {node} replaces {replica}", body["replica"].as_str().unwrap_or("?")))
        }
        Command::Admin { command: AdminCommand::Remove { node, target } } => set_node_state(&target, &node, "leaving"),
        Command::Status { target, json } => status(&target, json),
        Command::Backup { command } => backup::main(command),
        Command::Recover(args) => recover::main(args),
        Command::Encryption { command } => encryption::main(command),
        Command::Audit { command } => audit::main(command),
        Command::Knowledge { command } => knowledge::main(command),
        Command::Export(args) => history::cli::export(&call::http_agent(Some(HISTORY_TIMEOUT)), &args),
        Command::Import(args) => history::cli::import(&call::http_agent(Some(HISTORY_TIMEOUT)), &args),
        Command::Plugin { command } => plugin::main(command),
        Command::Health(args) => health::check(&args),
        Command::Chat(args) => chat(args),
        Command::Version => {
            println!("everdesk {}", env!("CARGO_PKG_VERSION"));
            Ok(())
        }
        Command::Completions { shell } => {
            clap_complete::generate(shell, &mut full_command(), "everdesk", &mut output::Output);
            Ok(())
        }
    }
}

fn chat(args: terminal::ChatArgs) -> anyhow::Result<()> {
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build()?;
    runtime.block_on(terminal::run(args)).map_err(|error| anyhow::anyhow!("{error}"))
}

fn create_token(target: &Target) -> anyhow::Result<()> {
    let body = call(target, "POST", "/admin/v1/join-tokens", None)?;
    println!(
        "{}",
        body["token"].as_str().context("the response has no token: check that the node runs the same version")?
    );
    Ok(())
}

fn add_agent(target: &Target, site: &str, name: &str) -> anyhow::Result<()> {
    let password = admin::secret_from_stdin()?;
    let body = json!({ "site": site, "name": name, "password": password });
    let body = call(target, "POST", "/admin/v1/agents", Some(body))?;
    println!(
        "{}",
        body["agent"].as_str().context("the response has no agent: check that the node runs the same version")?
    );
    Ok(())
}

fn set_node_state(target: &Target, node: &str, state: &str) -> anyhow::Result<()> {
    let path = format!("/admin/v1/nodes/{}/state", admin::escaped(node));
    let body = call(target, "PUT", &path, Some(json!({ "state": state })))?;
    println!("{} is {}", body["node"].as_str().unwrap_or(node), body["state"].as_str().unwrap_or(state));
    if let Some(next) = body["next"].as_str() {
        println!("{next}");
    }
    Ok(())
}

fn status(target: &Target, json: bool) -> anyhow::Result<()> {
    let body = call(target, "GET", "/admin/v1/cluster", None)?;
    if json {
        println!("{body}");
        return Ok(());
    }
    let text = |value: &Value| match value {
        Value::Null => "-".to_owned(),
        Value::String(text) => text.clone(),
        other => other.to_string(),
    };
    // Nodes of older builds send no summary.
    if let Some(summary) = body["health"]["summary"].as_str() {
        println!("{}: {summary}", text(&body["health"]["state"]).to_uppercase());
    }
    println!("cluster {}", text(&body["name"]));
    println!("{:<6} {:<22} {:<22} {:<9} {:<9} zone", "node", "clients", "peers", "state", "seen");
    for node in body["nodes"].as_array().into_iter().flatten() {
        let seen = match (node["up"] == true, node["dead"] == true) {
            (true, _) => "up",
            (false, true) => "dead",
            (false, false) => "down",
        };
        println!(
            "{:<6} {:<22} {:<22} {:<9} {seen:<9} {}",
            text(&node["node"]),
            text(&node["client"]),
            text(&node["peer"]),
            text(&node["state"]),
            text(&node["zone"])
        );
    }
    println!("{:<6} {:<7} {:<6} {:<9} replicas (lag)", "shard", "leader", "epoch", "applied");
    for shard in body["shards"].as_array().into_iter().flatten() {
        let replicas: Vec<String> = shard["replicas"]
            .as_array()
            .into_iter()
            .flatten()
            .map(|replica| {
                let lag = if replica["lag"].is_null() { "-".into() } else { replica["lag"].to_string() };
                let role = if replica["voter"] == false { " learner" } else { "" };
                let copy = serde_json::from_value::<CopyView>(replica["copy"].clone());
                let progress = copy.map_or(lag, |copy| format!("copy: {copy}"));
                format!("{}{role} ({progress})", text(&replica["node"]))
            })
            .collect();
        let (leader, applied) = (text(&shard["leader"]), text(&shard["applied"]));
        println!(
            "{:<6} {leader:<7} {:<6} {applied:<9} {}",
            text(&shard["shard"]),
            shard["epoch"].to_string(),
            replicas.join(", ")
        );
    }
    https::print_certificates(&body["https"]);
    encryption::print_status(target);
    knowledge::print_encoders(&body["encoders"]);
    Ok(())
}

fn random_u128() -> anyhow::Result<u128> {
    let mut bytes = [0; 16];
    getrandom::fill(&mut bytes).map_err(|error| anyhow::anyhow!("cannot generate random numbers: {error}"))?;
    Ok(u128::from_le_bytes(bytes))
}

fn time_text(ms: Option<u64>) -> String {
    let at = ms.and_then(|ms| jiff::Timestamp::from_millisecond(i64::try_from(ms).ok()?).ok());
    at.map_or_else(|| "-".into(), |at| at.strftime("%Y-%m-%d %H:%M:%S").to_string())
}

/// Prints a summary of the new cluster and how to start it.
fn print_new_cluster(summary: &RestoreSummary, dir: &Path) {
    let counts = summary.reconciled;
    println!(
        "single-node cluster {} on {}: {} sessions; {} conversations assigned, {} waiting; {} pending cross-shard messages reconciled",
        summary.name, summary.node, counts.sessions, counts.assigned, counts.waiting, counts.mails
    );
    if !summary.unknown_agents.is_empty() {
        println!("conversations are assigned to these agents, who have no account: {:?}", summary.unknown_agents);
    }
    promote::print_missing_secrets(&summary.missing_secrets);
    if summary.has_webhooks {
        println!("New events reuse seqs under new IDs. Reset every webhook receiver that detects duplicates by `seq`.");
    }
    let key = at_rest::Keyring::of(dir)
        .map(|keyring| format!(" and the master key {}", keyring.master().id()))
        .unwrap_or_default();
    if let Some(keyring) = at_rest::Keyring::of(dir) {
        let cipher = format!("{:?}", keyring.current().cipher).to_uppercase();
        println!(
            "The directory is encrypted with {cipher}. Reading an archive needs the original cluster's newest master key."
        );
    }
    println!("Start the node with `everdesk start --data-dir {}`{key}, then add more nodes.", dir.display());
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn full_disk_at_startup_is_distinguished_from_other_failures() {
        let failed = |code: i32| {
            let cause = anyhow::Error::from(std::io::Error::from_raw_os_error(code));
            mark_disk_full(cause.context("data directory ./data"))
        };
        let (full, denied) = (failed(28), failed(13));
        assert!(
            full.is::<DiskFull>() && format!("{full:#}").starts_with("the disk is full: free up space"),
            "{full:#}"
        );
        assert!(!denied.is::<DiskFull>());
    }

    #[test]
    fn a_site_is_added_by_its_name_with_or_without_a_flag() {
        for line in [&["everdesk", "site", "add", "shop"][..], &["everdesk", "site", "add", "--name", "shop"]] {
            assert!(full_command().try_get_matches_from(line).is_ok(), "{line:?}");
        }
    }

    #[test]
    fn help_hides_test_only_flags() {
        let mut line = full_command();
        let start = line.find_subcommand_mut("start").unwrap();
        let help = start.render_long_help().to_string();
        assert!(help.contains("--archive") && !help.contains("For tests"), "{help}");
    }
}
