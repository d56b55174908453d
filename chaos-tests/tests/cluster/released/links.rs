//! Derives the responses that change on purpose with format 7's links from the recorded ones.
//! Invariant: the results are compared as strictly as recorded responses, so no value of either record goes unchecked.

use super::Recorded;
use anyhow::Context;
use serde_json::{Value, json};

/// The recorded users whose token had an address without `email_verified`, and who matched a sender.
const UNVERIFIED_USERS: [&str; 2] = ["mia", "u2"];

/// The session in the path of a request for a profile.
fn profile_session(recorded: &Recorded) -> Option<&str> {
    recorded.request.path.strip_prefix("/v1/customers/")?.strip_suffix("/profile")
}

/// The responses after finalization, when each unverified user and their sender are two customers who suggest each other.
pub fn after_finalization(answers: &[Recorded]) -> Vec<Recorded> {
    let mut expected = answers.to_vec();
    for recorded in answers {
        let Some(session) = profile_session(recorded) else { continue };
        let Some(profile) = separated(&recorded.answer, session) else { continue };
        for Recorded { request, answer, .. } in &mut expected {
            if request.path == recorded.request.path {
                answer.clone_from(&profile);
            } else if request.path == format!("/v1/customers/{session}") {
                for (name, value) in profile["customer"].as_object().into_iter().flatten() {
                    answer[name] = value.clone();
                }
            } else if request.path == format!("/v1/tickets?sessions={session}")
                && let Some(customer) = answer.pointer_mut("/tickets/0/customer").filter(|one| one.is_string())
            {
                customer.clone_from(&profile["customer"]["session"]);
            }
        }
    }
    expected
}

/// The session's profile without the match. Returns `None` if the profile keeps its links.
fn separated(profile: &Value, session: &str) -> Option<Value> {
    let [user, sender] = profile["identities"].as_array()?.as_slice() else { return None };
    if sender["link"] != "match" || !UNVERIFIED_USERS.contains(&user["details"]["user"].as_str()?) {
        return None;
    }
    // The sender's ticket was the latest activity of the two.
    let mut with_tickets = sender["details"].clone();
    with_tickets["at_ms"] = profile["customer"]["at_ms"].clone();
    with_tickets["conversations"] =
        json!(profile["customer"]["conversations"].as_u64()? - user["details"]["conversations"].as_u64()?);
    let mut result = profile.clone();
    if user["details"]["session"] == session {
        result["customer"] = user["details"].clone();
        result["identities"] = json!([user]);
        result["suggestions"] = json!([with_tickets]);
        result["unverified"] = json!(["email"]);
    } else {
        result["customer"] = with_tickets;
        result["identities"] = json!([sender]);
        result["identities"][0]["link"] = Value::Null;
        result["suggestions"] = json!([user["details"]]);
    }
    let other = result["suggestions"][0]["session"].clone();
    result["reach"].as_array_mut()?.retain(|reach| reach["session"] != other);
    Some(result)
}

/// Adds the merged chats of `v6/customers` to their profiles, which list them so that an agent can unlink them.
pub fn add_merged_chats(answers: &mut [Recorded]) -> anyhow::Result<()> {
    let sessions: Vec<String> = answers.iter().filter_map(profile_session).map(str::to_owned).collect();
    let [anonymous, user, source, middle, target] = sessions.last_chunk::<5>().context("no merges")?;
    let chat = |details: Value, link: &str| json!({ "details": details, "source": "anonymous", "link": link });
    let signed_in = [chat(json!({ "session": anonymous, "name": "Zoë", "email": "zoe@example.org" }), "merge")];
    let merged = [
        chat(json!({ "session": middle, "email": "ada@example.org", "phone": "+12025550148" }), "staff"),
        chat(json!({ "session": source, "name": "Ada", "phone": "+12025550147" }), "staff"),
    ];
    for recorded in answers {
        let Some(identities) = recorded.answer.get_mut("identities").and_then(Value::as_array_mut) else { continue };
        if identities[0]["details"]["session"] == *user {
            identities.extend_from_slice(&signed_in);
        } else if identities[0]["details"]["session"] == *target {
            identities.extend_from_slice(&merged);
        }
    }
    Ok(())
}
