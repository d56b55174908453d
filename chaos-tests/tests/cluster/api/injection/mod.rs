//! Sends hostile texts (injection payloads) in every field of the REST and WebSocket APIs. The fields come from the
//! OpenAPI and AsyncAPI documents, so new fields are covered automatically.
//! Invariant: an accepted text is stored unchanged, and every other one is refused. Output that contains a hostile text
//! has the same structure as with a harmless one.

/// The hostile texts.
mod corpus;

mod action_bodies;
/// Sends requests and checks the format of the responses.
mod client;
mod fields;
mod frames;
mod operations;
mod read_back;
mod yaml;

/// Tests of the fields, with one file for each way to send them.
mod api_fields;
mod public_routes;
mod socket_fields;

/// Tests of the pages, emails, webhooks and tables that contain the texts.
mod rendered_output;
mod shape;

use crate::support::*;

/// The results for one field: the numbers of accepted and refused texts, and the failed checks.
#[derive(Debug, Default)]
struct Tally {
    accepted: usize,
    refused: usize,
    failures: Vec<String>,
}

/// Prints the result of each field, and fails if any check failed. `interface` names the API under test.
fn summarize(results: Vec<(String, anyhow::Result<Tally>)>, interface: &str) -> anyhow::Result<()> {
    let (mut failures, mut accepted, mut refused, count) = (Vec::new(), 0, 0, results.len());
    for (name, tally) in results {
        match tally {
            Ok(mut tally) => {
                println!("{name}: {} accepted, {} refused", tally.accepted, tally.refused);
                accepted += tally.accepted;
                refused += tally.refused;
                failures.append(&mut tally.failures);
            }
            Err(error) => failures.push(format!("{name}: {error:#}")),
        }
    }
    println!("{count} fields of {interface}, {} cases: {accepted} accepted, {refused} refused", accepted + refused);
    ensure!(failures.is_empty(), "{} failures in {count} fields: {failures:#?}", failures.len());
    Ok(())
}
