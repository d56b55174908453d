//! Measures how fast backups are, and how much they slow clients down.

use std::cell::RefCell;
use std::time::{Duration, Instant};

use anyhow::Context;

use crate::Load;
use crate::everdesk::measure_level;
use crate::target::{Target, TargetArgs};

/// Arguments of the backup measurement.
#[derive(Debug, Clone, clap::Args)]
pub struct BackupArgs {
    /// Store about this many MiB of messages, then measure the load both without backups and during continuous full
    /// backups.
    #[arg(long, value_name = "MIB")]
    backup: Option<u64>,
    /// With `--backup`: limit of a backup's reads in MiB of rows per second. Repeat or separate by commas to measure several limits. 0: no limit.
    #[arg(long, value_name = "MIB", value_delimiter = ',', default_value = "0")]
    backup_rate: Vec<u32>,
}

/// Bytes of each message's text while the cluster is filled.
const FILL_TEXT_BYTES: usize = 4_000;
/// Messages in flight while the cluster is filled.
const FILL_IN_FLIGHT: usize = 64;

impl BackupArgs {
    pub fn is_requested(&self) -> bool {
        self.backup.is_some()
    }
}

/// # Errors
/// The cluster does not start, or a backup fails.
pub async fn run(args: &BackupArgs, target: &TargetArgs, load: &Load) -> anyhow::Result<()> {
    let target = Target::Local(Box::new(Target::start_cluster(target).await?));
    let Target::Local(cluster) = &target else {
        anyhow::bail!("this measurement needs a cluster that it started itself")
    };
    fill(&target, load, args.backup.unwrap_or(0) << 20).await?;
    let in_flight = *load.levels().first().context("no level")?;
    println!("without: {}", measure_level(&target, load, in_flight).await?);
    for rate in &args.backup_rate {
        let location = cluster.dir().join(format!("backups-{rate}")).display().to_string();
        let outputs = RefCell::new(Vec::new());
        let backups = async {
            loop {
                let rate = rate.to_string();
                let mut command = vec!["backup", "create", &location, "--full"];
                if rate != "0" {
                    command.extend(["--rate", &rate]);
                }
                match cluster.command(&command, "").await {
                    Ok(text) => outputs.borrow_mut().push(text.trim().to_owned()),
                    // The last backup of the previous rate may still be running. It finishes on its own.
                    Err(error) if format!("{error:#}").contains("a backup is already running") => {
                        tokio::time::sleep(Duration::from_millis(200)).await;
                    }
                    Err(error) => break error,
                }
            }
        };
        let level = tokio::select! {
            level = measure_level(&target, load, in_flight) => level?,
            error = backups => return Err(error),
        };
        println!("with backups at {rate} MiB/s: {level}");
        outputs.borrow().iter().for_each(|line| println!("  {line}"));
    }
    Ok(())
}

/// Sends messages until `bytes` bytes of text were acked.
async fn fill(target: &Target, load: &Load, bytes: u64) -> anyhow::Result<()> {
    let started = Instant::now();
    let fill = Load { size: FILL_TEXT_BYTES, secs: 5, warmup: 0, ..load.clone() };
    let mut stored = 0;
    while stored < bytes {
        stored += measure_level(target, &fill, FILL_IN_FLIGHT).await?.acked * FILL_TEXT_BYTES as u64;
    }
    eprintln!("{} MiB stored in {:.0} s", stored >> 20, started.elapsed().as_secs_f64());
    // Gives the disk time to finish these writes, so that they are not measured.
    tokio::time::sleep(Duration::from_secs(5)).await;
    Ok(())
}
