//! Attributes the nodes' CPU time to activities, by switching off one after the other at a fixed rate of questions.
//! Invariant: all steps use the same cluster, and an activity stays off in the later steps.

use std::time::Duration;

use serde_json::json;

use super::site::Site;
use crate::crowd::Activity;
use crate::results::round;
use crate::target::{Target, TargetArgs};

const AGENTS: usize = 41;
const VISITORS: usize = 4_000;
const MESSAGES_PER_S: f64 = 600.0;

/// Prints one line of JSON per step.
/// # Errors
/// The cluster does not start, or there were errors.
pub async fn run(target: &TargetArgs, duration: Duration) -> anyhow::Result<()> {
    let cluster = Box::pin(Target::start_cluster(target)).await?;
    let mut site = Box::pin(Site::start(cluster, AGENTS, VISITORS)).await?;
    let mut before_us = None;
    for activity in std::iter::once(None).chain(Activity::ALL.map(Some)) {
        if let Some(activity) = activity {
            site.switch_off(activity).await?;
        }
        if activity == Some(Activity::Assignment) {
            // The visitors whose conversations are closed need one more assignment.
            Box::pin(site.answers_per_cpu_s(MESSAGES_PER_S, site.period(MESSAGES_PER_S))).await?;
        }
        let cpu_us = round(1e6 / Box::pin(site.answers_per_cpu_s(MESSAGES_PER_S, duration)).await?, 0);
        let saved_us = before_us.replace(cpu_us).map(|before_us| before_us - cpu_us);
        println!("{}", json!({ "switched_off": activity, "cpu_us_per_answer": cpu_us, "saved_us": saved_us }));
    }
    Ok(())
}
