//! Finds the permissions that a Feishu app lacks, and whether it has a bot.

use super::get;
use crate::{Client, Failure, Finding, Findings};

/// The code of each finding, whether it is required, and the scopes of which the app needs one. The first is the one to
/// add; the others are broader or older.
const NEEDS: [(&str, bool, &[&str]); 7] = [
    ("feishu_receive", true, &["im:message.p2p_msg:readonly", "im:message.p2p_msg"]),
    ("feishu_send", true, &["im:message:send_as_bot", "im:message", "im:message:send"]),
    ("feishu_download", false, &["im:message", "im:message:readonly", "im:message.history:readonly"]),
    ("feishu_upload", false, &["im:resource", "im:resource:upload"]),
    ("feishu_reactions", false, &["im:message.reactions:read", "im:message:readonly"]),
    ("feishu_contacts", false, &["contact:contact.base:readonly", "contact:contact:readonly_as_app"]),
    ("feishu_names", false, &["contact:user.base:readonly", "contact:contact:readonly_as_app"]),
];

pub(super) async fn run(client: &Client<'_>) -> Result<Findings, Failure> {
    let (response, mut findings) = (get(client, "application/v6/scopes").await?, Findings::default());
    let scopes = response["data"]["scopes"].as_array().into_iter().flatten();
    let granted = scopes.filter(|scope| scope["grant_status"] == 1 && scope["scope_type"] != "user");
    let granted: Vec<&str> = granted.filter_map(|scope| scope["scope_name"].as_str()).collect();
    for (code, is_required, any_of) in NEEDS {
        if !any_of.iter().any(|scope| granted.contains(scope)) {
            let detail = format!("add the permission {} and publish a new version", any_of[0]);
            findings.missing.push(Finding { code, detail, is_required });
        }
    }
    match get(client, "bot/v3/info").await {
        Ok(info) if info["bot"]["open_id"].is_string() => {}
        Ok(_) | Err(Failure::Refused(..)) => {
            findings.require("feishu_bot", "add the bot feature and publish a new version")
        }
        Err(failure) => return Err(failure),
    }
    Ok(findings)
}
