//! `everdesk backup schedule` sets, shows and removes the backup schedule.

use super::{Target, call, time_text};
use serde_json::{Map, Value, json};

const PATH: &str = "/admin/v1/backups/schedule";
/// The units of an interval with their seconds, largest first.
const UNITS: [(char, u32); 4] = [('d', 86_400), ('h', 3_600), ('m', 60), ('s', 1)];

/// Back up the cluster regularly. A new or changed schedule starts a backup now. Without arguments, show the schedule and the last results.
#[derive(Debug, clap::Args)]
pub struct ScheduleArgs {
    /// Backup location: a directory that all nodes share, or an S3 bucket. For S3, set the `AWS_…` variables in every node's environment.
    location: Option<String>,
    /// The interval between backups, such as 30m, 24h or 7d. Default: that of the current schedule, or 24h.
    #[arg(long, value_name = "INTERVAL", value_parser = parse_interval)]
    every: Option<u32>,
    /// Number of scheduled backups to keep. Other backups at the location are never deleted. Default: that of the current schedule, or 7.
    #[arg(long, value_name = "COUNT")]
    keep: Option<u32>,
    /// Remove the schedule. Its backups stay at the location.
    #[arg(long, conflicts_with_all = ["location", "every", "keep"])]
    remove: bool,
    #[command(flatten)]
    target: Target,
}

pub fn main(args: &ScheduleArgs) -> anyhow::Result<()> {
    if args.remove {
        call(&args.target, "DELETE", PATH, None)?;
    }
    let given = [("location", json!(args.location)), ("every_s", json!(args.every)), ("keep", json!(args.keep))];
    let given = given.into_iter().filter(|(_, value)| !value.is_null());
    let changes: Map<String, Value> = given.map(|(name, value)| (name.to_owned(), value)).collect();
    let view = if changes.is_empty() {
        call(&args.target, "GET", PATH, None)?
    } else {
        call(&args.target, "PUT", PATH, Some(changes.into()))?
    };
    for line in describe(&view) {
        println!("{line}");
    }
    Ok(())
}

fn describe(view: &Value) -> Vec<String> {
    let text = |value: &Value| value.as_str().unwrap_or_default().to_owned();
    let time = |value: &Value| format!("{} UTC", time_text(value.as_u64()));
    let mut lines = Vec::new();
    let schedule = &view["schedule"];
    if let Some(every_s) = schedule["every_s"].as_u64() {
        let every = format_interval(every_s);
        lines.push(format!("schedule: every {every} to {}, keeping {}", text(&schedule["location"]), schedule["keep"]));
        lines.push(match view["running_on"].as_str() {
            Some(node) => format!("running on {node}"),
            None => format!("next backup: {}", time(&view["next_ms"])),
        });
    } else {
        lines.push("No backups are scheduled.".to_owned());
    }
    for (label, result) in [("last success", &view["last_success"]), ("last failure", &view["last_failure"])] {
        if result.is_object() {
            let detail = text(if result["error"].is_null() { &result["id"] } else { &result["error"] });
            lines.push(format!("{label}: {} at {}: {detail}", time(&result["at_ms"]), text(&result["location"])));
        }
    }
    if view["is_overdue"] == true {
        lines.push("The scheduled backup is overdue.".to_owned());
    }
    lines
}

/// Returns the seconds.
fn parse_interval(text: &str) -> Result<u32, String> {
    let seconds = UNITS
        .into_iter()
        .find_map(|(unit, seconds)| text.strip_suffix(unit)?.parse::<u32>().ok()?.checked_mul(seconds));
    seconds.ok_or_else(|| "use a whole number with a unit, such as 30m, 24h or 7d".to_owned())
}

fn format_interval(every_s: u64) -> String {
    let whole = UNITS.into_iter().find(|(_, seconds)| every_s.is_multiple_of(u64::from(*seconds)));
    let (unit, seconds) = whole.unwrap_or(('s', 1));
    format!("{}{unit}", every_s / u64::from(seconds))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn interval_is_a_whole_number_with_a_unit() {
        for (text, seconds) in [("90s", 90), ("30m", 1_800), ("36h", 129_600), ("7d", 604_800)] {
            assert_eq!(parse_interval(text), Ok(seconds));
            assert_eq!(format_interval(u64::from(seconds)), text);
        }
        for text in ["", "24", "h", "1.5h", "-1h", "99999999d", "1天"] {
            assert!(parse_interval(text).is_err(), "{text}");
        }
    }
}
