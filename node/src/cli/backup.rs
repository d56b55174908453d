//! `everdesk backup` creates, lists, verifies, prunes and restores backups. Invariant: damage causes a nonzero exit
//! status.

use super::new_directory::NewDirectory;
use super::{Target, call};
use crate::startup::founding::password_line;
use anyhow::{Context, bail};
use at_rest::MasterKeys;
use cluster::meta::{NewClusterParams, RevokedCredentials};
use cluster::shard::now_ms;
use node_backup::archive::Archive;
use node_backup::backup::{self, ArchiveTarget, BackupLocation, Counting, Manifest, Restored, RestoredObjects};
use node_backup::encryption::{EncryptionSettings, KeySource};
use node_base::util::secrets::{self, Secret};
use serde_json::{Value, json};
use std::io::IsTerminal;
use std::path::{Path, PathBuf};
use std::time::Duration;

/// How often to poll the node for the backup's status.
const POLL_INTERVAL: Duration = Duration::from_millis(500);
const MIB: f64 = (1 << 20) as f64;

/// PLACE is the backup location: a directory (`/dir`, `file:///dir`) or `s3://BUCKET/PREFIX`. S3 requires the `AWS_…` environment variables.
#[derive(Debug, clap::Subcommand)]
pub enum BackupCommand {
    /// Back up the whole cluster and wait for the backup to finish. Data that is already at the location is not stored again.
    Create {
        /// Backup location: a directory on the node's machine, or an S3 bucket. For S3, set the `AWS_…` variables in the node's environment.
        place: String,
        /// Store all data again, including data that is already at the location.
        #[arg(long)]
        full: bool,
        /// Leave out archived conversations and files.
        #[arg(long)]
        without_archive: bool,
        /// Read at most this many MiB per second.
        #[arg(long, value_name = "MIB", value_parser = clap::value_parser!(u32).range(1..))]
        rate: Option<u32>,
        #[command(flatten)]
        target: Target,
    },
    Schedule(super::backup_schedule::ScheduleArgs),
    /// List the backups at a location, oldest first.
    List {
        place: String,
    },
    /// Read every chunk and archive object of one backup, or of all backups, and report any damage.
    Verify {
        place: String,
        id: Option<String>,
        #[command(flatten)]
        keys: KeySource,
    },
    /// Delete all but the newest backups, along with any data that is no longer referenced.
    Prune {
        place: String,
        /// Number of backups to keep of each cluster.
        #[arg(long, value_parser = clap::value_parser!(u32).range(1..))]
        keep: u32,
        /// Count the backups of all clusters together. This can delete every backup of a cluster.
        #[arg(long)]
        across_clusters: bool,
    },
    /// Restore a backup into the data directory of a new single-node cluster, which is a copy until you promote it.
    Restore {
        place: String,
        /// The ID of a backup, or of the cluster whose newest backup to restore. Default: the newest backup. Required if the location has backups of several clusters.
        id: Option<String>,
        /// The data directory to create. If it exists, it must be empty.
        #[arg(long)]
        data_dir: PathBuf,
        /// Keep the backup's API tokens, site API keys, agent logins and admin password valid, except those that the erasure list shows as revoked later. Password links are always revoked.
        #[arg(long)]
        keep_credentials: bool,
        /// Create a copy that contacts no other system until `everdesk backup promote`. With --copy=false, the cluster sends what is queued as soon as it starts.
        #[arg(long, value_name = "BOOL", action = clap::ArgAction::Set, num_args = 0..=1, require_equals = true, default_value_t = true, default_missing_value = "true")]
        copy: bool,
        /// Put the archived conversations and files that this archive lacks back into it. While the original cluster runs, do not specify its archive.
        #[arg(long, value_name = "PLACE")]
        archive: Option<String>,
        /// Confirm that the original cluster is stopped for good, so that a copy can be restored into its archive.
        #[arg(long)]
        original_stopped: bool,
        /// Refuse a backup that is not encrypted. Only an encrypted backup proves that it was made with your master key.
        #[arg(long)]
        require_encrypted: bool,
        /// Skip this many ticket numbers in each site. Set it above the number of conversations since the backup, so that no number is used twice.
        #[arg(long, value_name = "COUNT", default_value_t = chat::SKIPPED_NUMBERS_DEFAULT)]
        skip_ticket_numbers: u32,
        #[command(flatten)]
        encryption: EncryptionSettings,
    },
    Promote(super::promote::PromoteArgs),
}

struct RestoreOptions {
    keeps_credentials: bool,
    is_copy: bool,
    is_original_stopped: bool,
    archive: Option<String>,
    skipped_numbers: u32,
}

pub fn main(command: BackupCommand) -> anyhow::Result<()> {
    let masters = match &command {
        BackupCommand::Verify { keys, .. } => keys.load()?,
        BackupCommand::Restore { encryption, .. } => encryption.source.load()?,
        _ => MasterKeys::default(),
    };
    let runtime = tokio::runtime::Builder::new_multi_thread().worker_threads(2).enable_all().build()?;
    runtime.block_on(async {
        match command {
            BackupCommand::Create { place, full, without_archive, rate, target } => {
                create(&target, &place, full, without_archive, rate).await
            }
            BackupCommand::Schedule(args) => super::backup_schedule::main(&args),
            BackupCommand::List { place } => list(&place).await,
            BackupCommand::Verify { place, id, .. } => verify(&place, id.as_deref(), &masters).await,
            BackupCommand::Prune { place, keep, across_clusters } => {
                prune(&place, keep as usize, across_clusters).await
            }
            BackupCommand::Restore {
                place,
                id,
                data_dir,
                keep_credentials,
                copy,
                archive,
                original_stopped,
                require_encrypted,
                skip_ticket_numbers,
                encryption,
            } => {
                let place = BackupLocation::open(&place, false)?;
                let manifest = backup::find(&place, id.as_deref()).await?;
                check_encrypted(&manifest, &masters, require_encrypted)?;
                let options = RestoreOptions {
                    keeps_credentials: keep_credentials,
                    is_copy: copy,
                    is_original_stopped: original_stopped,
                    archive,
                    skipped_numbers: skip_ticket_numbers,
                };
                Box::pin(restore(place, manifest, data_dir, &options, &encryption, &masters)).await
            }
            BackupCommand::Promote(args) => super::promote::main(&args),
        }
    })
}

async fn create(
    target: &Target,
    place: &str,
    full: bool,
    without_archive: bool,
    rate: Option<u32>,
) -> anyhow::Result<()> {
    let mut body = json!({ "to": place, "full": full, "rate_mib_s": rate });
    // Older nodes refuse this field.
    if without_archive {
        body["without_archive"] = true.into();
    }
    let started = call(target, "POST", "/admin/v1/backups", Some(body))?;
    let id =
        started["id"].as_str().context("the response has no id: check that the node runs the same version")?.to_owned();
    loop {
        tokio::time::sleep(POLL_INTERVAL).await;
        let body = call(target, "GET", "/admin/v1/backups", None)?;
        let job = &body["backup"];
        if job["id"] != id.as_str() {
            bail!(
                "backup {id} did not finish because the node restarted or started another backup: run the command again"
            );
        }
        match job["state"].as_str() {
            Some("running") => {}
            Some("done") => {
                println!("{}", summary(&id, job));
                return Ok(());
            }
            _ => bail!("{}", job["error"].as_str().unwrap_or("the backup failed")),
        }
    }
}

fn summary(id: &str, job: &Value) -> String {
    let number = |field: &str| job[field].as_u64().unwrap_or(0);
    let (bytes, stored) = (number("bytes") as f64 / MIB, number("bytes_stored") as f64 / MIB);
    let seconds = number("took_ms") as f64 / 1e3;
    let archive = match (number("objects"), number("objects_omitted")) {
        (0, 0) => String::new(),
        (0, omitted) => format!(
            "\n{omitted} archive objects are not included. Backups include them after `everdesk admin upgrade finalize`, unless you pass --without-archive."
        ),
        (objects, _) => format!("\n{objects} archive objects, {} copied", number("objects_new")),
    };
    format!(
        "{id}: {} rows, {bytes:.1} MiB in {} chunks, {} of them new ({stored:.1} MiB stored), in {seconds:.1} s{archive}",
        number("rows"),
        number("chunks"),
        number("chunks_new"),
    )
}

fn time(ms: u64) -> String {
    super::time_text(Some(ms))
}

async fn list(place: &str) -> anyhow::Result<()> {
    let place = BackupLocation::open(place, false)?;
    println!("{:<26} {:<20} {:>7} {:>12} {:>10}  cluster", "backup", "begun (UTC)", "shards", "rows", "MiB");
    let mut damaged = 0;
    for id in backup::ids(&place).await? {
        match Manifest::read(&place, &id).await {
            Ok(manifest) => println!(
                "{id:<26} {:<20} {:>7} {:>12} {:>10.1}  {}{}",
                time(manifest.started_ms),
                manifest.shards,
                manifest.rows(),
                manifest.bytes() as f64 / MIB,
                manifest.name,
                manifest
                    .encryption
                    .as_ref()
                    .map(|with| format!("  master key {}", with.master_key))
                    .unwrap_or_default()
            ),
            Err(error) => {
                damaged += 1;
                println!("{id:<26} {error}");
            }
        }
    }
    if damaged > 0 {
        bail!("{damaged} backups are damaged: run `everdesk backup verify` for details");
    }
    Ok(())
}

async fn verify(place: &str, id: Option<&str>, masters: &MasterKeys) -> anyhow::Result<()> {
    let place = BackupLocation::open(place, false)?;
    let verified = backup::verify(&place, id, masters).await?;
    verified.damage.iter().for_each(|line| println!("{line}"));
    let (backups, chunks) = (verified.backups, verified.chunks);
    if !verified.damage.is_empty() {
        let advice = if verified.is_newest_damaged {
            "create a new backup with `everdesk backup create PLACE --full`"
        } else {
            "the newest backup is intact; delete the older ones with `everdesk backup prune` when you no longer need them"
        };
        bail!("found {} damaged parts in {backups} backups ({chunks} chunks): {advice}", verified.damage.len());
    }
    println!("{backups} backups, {chunks} chunks, {:.1} MiB of rows: no damage", verified.bytes as f64 / MIB);
    if verified.objects > 0 {
        println!("{} archive objects: no damage", verified.objects);
    }
    if verified.objects_omitted > 0 {
        println!(
            "WARNING: the newest backup needs {} archive objects that it does not include.",
            verified.objects_omitted
        );
    }
    Ok(())
}

async fn prune(place: &str, keep: usize, is_across_clusters: bool) -> anyhow::Result<()> {
    let place = BackupLocation::open(place, false)?;
    let counting = if is_across_clusters { Counting::Together } else { Counting::PerCluster };
    let pruned = backup::prune(&place, keep, counting, now_ms()).await?;
    if !is_across_clusters && backup::cluster_names(&place).await?.len() > 1 {
        println!(
            "WARNING: this location has backups of several clusters. The newest of each are kept, unless you count them together with --across-clusters."
        );
    }
    println!(
        "deleted {} backups and {} chunks; {} backups and {} chunks remain",
        pruned.deleted.len(),
        pruned.chunks_deleted,
        pruned.kept.len(),
        pruned.chunks_kept
    );
    if pruned.objects_deleted + pruned.objects_kept > 0 {
        println!("deleted {} archive objects; {} remain", pruned.objects_deleted, pruned.objects_kept);
    }
    Ok(())
}

/// Anyone who can write to the location can add a plain backup, so warn about one before anything is restored.
fn check_encrypted(manifest: &Manifest, masters: &MasterKeys, is_required: bool) -> anyhow::Result<()> {
    if manifest.encryption.is_none() && is_required {
        bail!("backup {} is not encrypted: specify the ID of an encrypted backup", manifest.id);
    }
    if manifest.encryption.is_none() && !masters.0.is_empty() {
        println!(
            "This backup is not encrypted, so the master key cannot confirm that it is authentic. Use --require-encrypted to refuse such backups."
        );
    }
    Ok(())
}

async fn restore(
    place: BackupLocation,
    manifest: Manifest,
    dir: PathBuf,
    options: &RestoreOptions,
    encryption: &EncryptionSettings,
    masters: &MasterKeys,
) -> anyhow::Result<()> {
    let archive = Archive::open(options.archive.as_deref())?;
    if archive.is_configured() {
        // A running original would never delete the expired objects that are put back.
        if options.is_copy && !options.is_original_stopped && Box::pin(archive.has_objects_of(&manifest)).await? {
            bail!(
                "this archive has objects of the original cluster: specify an empty one to test a restore, or pass --original-stopped if the copy replaces that cluster"
            );
        }
        archive.prepare_restore().await?;
    }
    let new = NewDirectory::make(&dir)?;
    let filled = async {
        let keyring = encryption.open(&dir, masters)?;
        let target = archive.is_configured().then(|| ArchiveTarget { archive: archive.clone(), keyring });
        Box::pin(restore_into(&place, manifest, masters, &dir, options, target.as_ref())).await
    };
    let (restored, password) = new.finish(filled.await)?;
    println!("restored {} of {} into {}", restored.manifest.id, time(restored.manifest.started_ms), dir.display());
    super::print_new_cluster(&restored.restore_summary, &dir);
    if options.is_copy {
        println!("This is a copy, which sends and polls nothing. To go live, run `everdesk backup promote`.");
    } else {
        println!("The cluster is live when it starts. To take over the archive, run `everdesk backup promote`.");
    }
    print_reapplied(&restored);
    for site in &restored.restore_summary.without_identity_keys {
        println!("{}", new_identity_key(site));
    }
    println!("A new admin token was saved in {}.", dir.join(crate::startup::CREDENTIAL).display());
    match password {
        Some(password) => {
            print_revoked(&restored.restore_summary.revoked);
            println!("{}", password_line(&dir, &password, std::io::stdout().is_terminal())?);
        }
        None => println!(
            "All other credentials in the backup are valid, including any whose revocation the erasure list lacks."
        ),
    }
    report_objects(&restored.objects, archive.is_configured())
}

/// Fails if the archive lacks objects that could not be put back.
fn report_objects(objects: &RestoredObjects, has_archive: bool) -> anyhow::Result<()> {
    let RestoredObjects { needed, put_back, unavailable, unavailable_names } = objects;
    if has_archive {
        println!("The cluster needs {needed} archive objects; {put_back} were put back.");
    } else if *needed > 0 {
        println!("The cluster needs {needed} archive objects. If the archive has lost any, restore with --archive.");
    }
    if *unavailable > 0 {
        bail!(
            "the cluster was restored and can be started, but {unavailable} objects are neither in the archive nor intact in the backup, such as {}",
            unavailable_names.join(", ")
        );
    }
    Ok(())
}

/// Prints the changes made after the backup that the restore reapplied.
fn print_reapplied(restored: &Restored) {
    if restored.erased > 0 {
        println!("{} visitors who were erased after this backup were erased again", restored.erased);
    }
    let maybe_erased: Vec<String> = restored.maybe_erased.iter().map(ToString::to_string).collect();
    for (text, names) in [
        (
            "check these sessions, which have messages newer than their erasure (an older build recorded no erasure time, so they may have been erased again)",
            &maybe_erased,
        ),
        ("agents removed or suspended again, as they were after this backup", &restored.agents_deactivated),
        ("agents demoted again, as they were after this backup", &restored.agents_demoted),
        ("agents whose password link was revoked", &restored.links_revoked),
    ] {
        if !names.is_empty() {
            println!("{text}: {}", names.join(", "));
        }
    }
    restored.later_changes.iter().for_each(|line| println!("{line}"));
    println!("Create a backup as soon as this cluster is in use. Until then, it does not update the erasure list.");
}

/// Fills the directory. Returns the new admin password, unless credentials are kept.
async fn restore_into(
    place: &BackupLocation,
    manifest: Manifest,
    masters: &MasterKeys,
    dir: &Path,
    options: &RestoreOptions,
    archive: Option<&ArchiveTarget>,
) -> anyhow::Result<(Restored, Option<Secret>)> {
    let RestoreOptions { keeps_credentials, is_copy, .. } = *options;
    let token = secrets::mint_plain_token("admin")?;
    let password = if keeps_credentials { None } else { Some(secrets::mint_password()?) };
    let fresh = NewClusterParams {
        cluster: super::random_u128()?,
        at_ms: now_ms(),
        restored: true,
        is_copy,
        admin_token: Some(token.hash()),
        admin_password: password.as_ref().map(|password| secrets::hash_password(password.expose())).transpose()?,
        revokes_credentials: !keeps_credentials,
        skipped_numbers: options.skipped_numbers,
    };
    let restored = Box::pin(backup::restore(place, manifest, masters, dir, &fresh, archive)).await?;
    crate::startup::save_credential(dir, "", &token)?;
    Ok((restored, password))
}

/// Explains how to generate a new identity verification key for a site.
fn new_identity_key(site: &str) -> String {
    format!(
        "site {site} accepts only verified visitors, and backups do not include identity keys. Visitors cannot chat until a site admin \
         generates a new key:
  curl http://127.0.0.1:8080/v1/agents/login -H 'content-type: application/json' -d '{{\"site\":\"{site}\",\"name\":\"NAME\",\"password\":\"PASSWORD\"}}'
  curl -X PUT http://127.0.0.1:8080/v1/identity-keys/main -H 'authorization: Bearer TOKEN'   # TOKEN: from the previous response"
    )
}

/// Prints the revoked credentials, so that their owners can get new ones.
fn print_revoked(revoked: &RevokedCredentials) {
    let RevokedCredentials { api_tokens, api_keys, agents } = revoked;
    println!(
        "These credentials were revoked because the backup may predate their revocation (use --keep-credentials to keep them):"
    );
    println!("  admin API tokens: {}", listed(api_tokens));
    println!("  site API keys: {}", listed(api_keys));
    println!("  logins of {agents} agents");
}

fn listed(names: &[String]) -> String {
    if names.is_empty() { "none".to_owned() } else { names.join(", ") }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn identity_key_commands_match_the_guide() {
        let guide = include_str!("../../../docs/operate/backup.md");
        let text = new_identity_key("shop");
        let commands: Vec<&str> = text.lines().filter_map(|line| line.strip_prefix("  curl ")).collect();
        assert_eq!(commands.len(), 2, "{text}");
        for command in commands {
            assert!(guide.contains(command), "docs/operate/backup.md lacks: {command}");
        }
    }
}
