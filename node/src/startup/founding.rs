//! Reports what the first start of a data directory created: the cluster's name, the admin password, the link for the
//! first owner, and the CLI's credential.
//! Invariant: a new cluster is created only on request, and a secret is printed only to a terminal.

use super::config::Config;
use super::{CREDENTIAL, save_credential};
use actix_web::web::Data;
use anyhow::{Context, bail};
use cluster::node::{ClusterNode, Identity};
use node_base::setup_link::{self, SetupLink};
use node_base::supervisor::next_turn;
use node_base::util::secrets::{self, Secret};
use node_services::app::App;
use proto::log::command::NodeAddress;
use proto::peer::MetaReply;
use std::io::IsTerminal;
use std::path::Path;
use std::sync::{Arc, Weak};
use std::time::{Duration, Instant};
use tokio::runtime::Handle;

/// How long to wait for the new cluster before the next steps are printed anyway.
const READY_TIMEOUT: Duration = Duration::from_secs(10);
const POLL_INTERVAL: Duration = Duration::from_millis(300);
/// The file for the password when standard output is not a terminal.
const PASSWORD_FILE: &str = "admin-password";

/// Refuses to create a second cluster when the flags suggest that the operator wants to join one.
/// # Errors
/// The flags conflict. The message names the ones to use instead.
pub fn check(config: &Config) -> anyhow::Result<()> {
    if config.token.is_some() && config.join.is_none() && Identity::load(&config.data_dir)?.is_none() {
        bail!(
            "--token requires --join: add --join HOST:PEERPORT with the peer address of any node in the cluster, or omit --token to create a new cluster"
        );
    }
    Ok(())
}

/// Prints which cluster the directory now belongs to. For a new cluster, it also reports the admin password and the
/// setup link for the first owner. In a terminal, it prints the next steps too.
/// # Errors
/// The password cannot be written.
pub fn announce(
    node: &Arc<ClusterNode>,
    dir: &Path,
    address: &NodeAddress,
    password: &Secret,
    runtime: &Handle,
) -> anyhow::Result<()> {
    let shown = std::path::absolute(dir).unwrap_or_else(|_| dir.to_owned());
    let (cluster, location) = (node.cluster, shown.display());
    if node.founded() {
        println!("founded cluster {cluster} in {location}");
        let is_terminal = std::io::stdout().is_terminal();
        let password = password_line(&shown, password, is_terminal)?;
        let link = match runtime.block_on(store_link(node)) {
            Ok(link) => Some(link.address(&address.client)),
            Err(why) => {
                tracing::warn!(%why, "cannot create the setup link: create one with `everdesk admin setup-links create`");
                None
            }
        };
        if is_terminal {
            let program = std::env::args().next().unwrap_or_else(|| "everdesk".to_owned());
            let steps = next_steps(address, &program, &shown);
            let link = link.map(|link| link_text(&link)).unwrap_or_default();
            let text = format!("\n{steps}\n{password}{link}");
            runtime.spawn(print_when_ready(Arc::downgrade(node), text));
        } else {
            println!("{password}");
            if let Some(link) = link {
                println!("{}", save_link(&shown, &link)?);
            }
        }
    } else if node.is_first_start() {
        println!("{} of cluster {cluster} in {location}", node.me);
    }
    Ok(())
}

/// Creates the link for the first owner, and returns it once it is valid.
async fn store_link(node: &ClusterNode) -> Result<SetupLink, String> {
    let link = SetupLink::new().map_err(|error| error.to_string())?;
    match node.meta_propose(link.command(), READY_TIMEOUT).await {
        MetaReply::Done => Ok(link),
        MetaReply::Refused { reason } => Err(reason),
        _ => Err("the request to the meta group timed out".to_owned()),
    }
}

fn link_text(link: &str) -> String {
    format!(
        "\n\nTo get started, open this link and create your site and account. It works once and expires in 24 hours.\n{link}"
    )
}

/// Saves the link for the first owner where only the user of this node can read it, and returns the line that names the
/// file.
fn save_link(dir: &Path, link: &str) -> anyhow::Result<String> {
    cluster::atomic_file::replace(dir, setup_link::FILE, &[link.as_bytes(), b"\n"])
        .context("cannot save the setup link")?;
    Ok(format!("setup link: {}", dir.join(setup_link::FILE).display()))
}

/// Prints a text after the startup log lines, so that people see it.
async fn print_when_ready(node: Weak<ClusterNode>, text: String) {
    let until = Instant::now() + READY_TIMEOUT;
    while let Some(node) = next_turn(&node, POLL_INTERVAL).await {
        let status = node.upgrade_status();
        // Each shard logs a line when it activates the newest version. Wait for those, so that the text comes last.
        let all_shards_upgraded = status.shards.iter().all(|(_, version)| *version == status.version);
        if node.is_ready() && all_shards_upgraded || Instant::now() >= until {
            println!("{text}");
            return;
        }
    }
}

/// The next steps for a new cluster, with commands that can be copied.
fn next_steps(address: &NodeAddress, program: &str, dir: &Path) -> String {
    let NodeAddress { client, admin, .. } = address;
    let (program, dir) = (quoted(program), quoted(&dir.display().to_string()));
    format!(
        "Everdesk is ready. Chat as a visitor at http://{client}/demo/
To add yourself as an agent, run this in another terminal:
  printf %s 'a long password' | {program} agent add --site demo \\
    --name ann --password-stdin --data-dir {dir}
Then reply at http://{client}/console/
The admin API is at http://{admin}/docs/ (username: admin)."
    )
}

/// Quotes a word for the shell if it needs that.
fn quoted(word: &str) -> String {
    let is_plain = |c: char| c.is_ascii_alphanumeric() || "/._-+:@%".contains(c);
    if !word.is_empty() && word.chars().all(is_plain) {
        return word.to_owned();
    }
    format!("'{}'", word.replace('\'', r"'\''"))
}

/// The output line for the password. Without a terminal it names a file instead, because service logs are kept for
/// years and widely read.
pub fn password_line(dir: &Path, password: &Secret, is_terminal: bool) -> anyhow::Result<String> {
    if is_terminal {
        return Ok(format!("admin password: {}", password.expose()));
    }
    cluster::atomic_file::replace(dir, PASSWORD_FILE, &[password.expose().as_bytes(), b"\n"]).context(
        "cannot save the admin password; generate a new one with `everdesk admin credentials renew password`",
    )?;
    Ok(format!("admin password: {}", dir.join(PASSWORD_FILE).display()))
}

/// Creates a new credential for local commands if the one in the data directory was the founder token and that token
/// was rotated.
pub async fn watch_credential(app: Data<App>, dir: std::path::PathBuf) {
    loop {
        let Some(mut changes) = app.cluster.watch_meta() else {
            // A node that is joining has no replica of the meta group yet.
            actix_web::rt::time::sleep(std::time::Duration::from_millis(500)).await;
            continue;
        };
        loop {
            let is_revoked_founder_token =
                app.cluster.with_meta(|state| state.is_revoked_founder_token(&app.local_token.lock())) == Some(true);
            if is_revoked_founder_token && let Err(error) = replace_credential(&app, &dir) {
                tracing::error!(%error, "cannot write a new token to {CREDENTIAL}: use --api-token for commands on this machine");
            }
            if changes.changed().await.is_err() {
                break;
            }
        }
    }
}

fn replace_credential(app: &App, dir: &Path) -> anyhow::Result<()> {
    let token = secrets::mint_plain_token("admin")?;
    let text = std::fs::read_to_string(dir.join(CREDENTIAL)).unwrap_or_default();
    let known: serde_json::Value = serde_json::from_str(&text).unwrap_or_default();
    let address = known["url"].as_str().unwrap_or_default().trim_start_matches("http://");
    save_credential(dir, address, &token)?;
    *app.local_token.lock() = token.hash();
    tracing::info!("the founder token was rotated: {CREDENTIAL} now contains a new token that is valid on this node");
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::os::unix::fs::PermissionsExt;

    #[test]
    fn first_start_prints_addresses_and_a_command() {
        let text = |port: u16| format!("127.0.0.1:{port}");
        let address = NodeAddress { peer: text(7080), client: text(8080), admin: text(9080) };
        let steps = next_steps(&address, "./everdesk", Path::new("/srv/it's data"));
        assert!(steps.contains("http://127.0.0.1:8080/demo/") && steps.contains("http://127.0.0.1:8080/console/"));
        assert!(steps.contains("| ./everdesk agent add --site demo"), "{steps}");
        assert!(steps.contains(r"--data-dir '/srv/it'\''s data'"), "{steps}");
        assert!(steps.lines().all(|line| line.len() <= 80), "{steps}");
    }

    #[test]
    fn password_is_printed_to_a_terminal_or_saved_privately() {
        let dir = tempfile::tempdir().unwrap();
        let password = Secret::new("correct-horse".into());
        assert_eq!(password_line(dir.path(), &password, true).unwrap(), "admin password: correct-horse");
        assert!(std::fs::read_dir(dir.path()).unwrap().next().is_none());
        let line = password_line(dir.path(), &password, false).unwrap();
        let file = Path::new(line.strip_prefix("admin password: ").unwrap());
        assert_eq!(std::fs::read_to_string(file).unwrap(), "correct-horse\n");
        assert_eq!(file.metadata().unwrap().permissions().mode() & 0o777, 0o600);
    }

    #[test]
    fn setup_link_is_saved_readable_only_by_its_owner() {
        let dir = tempfile::tempdir().unwrap();
        let link = "http://127.0.0.1:8080/admin/#start=setup.secret";
        let line = save_link(dir.path(), link).unwrap();
        assert!(!line.contains("secret"), "{line}");
        let file = Path::new(line.strip_prefix("setup link: ").unwrap());
        assert_eq!(std::fs::read_to_string(file).unwrap().trim_end(), link);
        assert_eq!(file.metadata().unwrap().permissions().mode() & 0o777, 0o600);
    }
}
