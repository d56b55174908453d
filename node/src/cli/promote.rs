//! `everdesk backup promote` shows what a restored cluster will send and what it lacks, then makes it live.
//! Invariant: nothing changes before the operator has confirmed.

use super::{Target, call};
use anyhow::ensure;
use serde_json::{Value, json};
use std::io::Write;

const PATH: &str = "/admin/v1/promotion";

/// Make a restored cluster live, and let it take over the original cluster's archive. Stop the original first.
#[derive(Debug, clap::Args)]
pub struct PromoteArgs {
    /// Do not prompt for confirmation.
    #[arg(long)]
    yes: bool,
    /// Stop warning about the secrets that are missing now.
    #[arg(long)]
    ignore_missing_secrets: bool,
    #[command(flatten)]
    target: Target,
}

pub fn main(args: &PromoteArgs) -> anyhow::Result<()> {
    let view = call(&args.target, "GET", PATH, None)?;
    ensure!(view["is_restored"] == true, "this cluster was not restored, so it needs no promotion");
    let queued = &view["queued"];
    println!(
        "queued: {} channel messages, {} emails, and up to {} events for webhooks and plug-ins",
        queued["channel_messages"], queued["emails"], queued["events"]
    );
    print_replies(view["mailbox_replies"].as_array().map_or(&[][..], Vec::as_slice));
    let not_counted = texts(&view["shards_not_counted"]);
    if !not_counted.is_empty() {
        println!("These shards have no leader, and may have more: {}", not_counted.join(", "));
    }
    print_missing_secrets(&texts(&view["missing_secrets"]));
    if !args.yes && view["promoted_ms"].is_null() {
        confirm()?;
    }
    call(&args.target, "POST", PATH, Some(json!({ "ignore_missing_secrets": args.ignore_missing_secrets })))?;
    println!("The cluster is live, and owns the archive.");
    Ok(())
}

fn print_replies(replies: &[Value]) {
    if replies.is_empty() {
        return;
    }
    println!(
        "The oldest {} mailbox replies follow. The original cluster may have sent or stopped them after the backup. To stop one, cancel it in this copy's console first.",
        replies.len()
    );
    for reply in replies {
        let text = |field: &str| reply[field].as_str().unwrap_or_default();
        let recipients = texts(&reply["recipients"]).join(", ");
        println!(
            "  {} {}/{} conversation {} seq {} to {}",
            super::time_text(reply["queued_ms"].as_u64()),
            text("site"),
            text("account"),
            text("session"),
            reply["seq"],
            if recipients.is_empty() { "the people on the email that it answers" } else { &recipients }
        );
    }
}

pub fn print_missing_secrets(names: &[String]) {
    if !names.is_empty() {
        println!("Backups do not contain these secrets. Set each one again:");
        names.iter().for_each(|name| println!("  {name}"));
    }
}

fn texts(list: &Value) -> Vec<String> {
    list.as_array().into_iter().flatten().filter_map(Value::as_str).map(str::to_owned).collect()
}

fn confirm() -> anyhow::Result<()> {
    println!("The cluster will send what is queued, and delete archive objects that the original cluster wrote.");
    print!("Is the original cluster stopped permanently? Type yes to continue: ");
    std::io::stdout().flush()?;
    let mut line = String::new();
    std::io::stdin().read_line(&mut line)?;
    ensure!(line.trim().eq_ignore_ascii_case("yes"), "nothing was changed: type yes, or pass --yes");
    Ok(())
}
