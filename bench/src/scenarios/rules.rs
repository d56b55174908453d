//! The automation rules for benchmarks with a realistic workload.
//! Invariant: every message is tested against most rules, and one rule runs for every new conversation.

use harness::cluster::Cluster;
use serde_json::{Value, json};

use crate::bots::request;

/// The label that the first rule adds.
pub const LABEL: &str = "automated";

/// # Errors
/// A node refuses a rule.
pub async fn add(cluster: &Cluster, token: &str, count: usize) -> anyhow::Result<()> {
    for number in 0..count {
        request(&cluster.node(1).client, token, "PUT", &format!("/v1/automations/rule-{number}"), &rule(number))
            .await?;
    }
    Ok(())
}

fn rule(number: usize) -> Value {
    let when = json!([{ "fact": "channel", "is": ["web"] }, { "fact": "text", "contains": format!("order-{number}") }]);
    let actions = json!([{ "label": LABEL }]);
    match number % 10 {
        _ if number == 0 => json!({ "trigger": "visitor_opened", "actions": actions }),
        0 => json!({ "trigger": "visitor_silent", "after_s": 3600, "when": when, "actions": actions }),
        1 => json!({ "trigger": "agent_silent", "after_s": 600, "when": when, "actions": actions }),
        2 | 3 => json!({ "trigger": "agent_message", "when": when, "actions": actions }),
        _ => json!({ "trigger": "visitor_message", "when": when, "actions": actions }),
    }
}
