//! Tests that the routes, fields, commands, flags, metrics, variables and socket frames of a release still exist.
//! Additions are allowed, and so are the removals in `released/breaks.txt`.
//! Invariant: a request that the release accepted is still accepted, and the fields that it returned are still
//! returned.

use super::breaks::Breaks;
use super::*;
use harness::http;
use proto::client::{EVENT_KINDS, ErrorCode, reply, request};
use std::collections::BTreeSet;

/// The format versions of the releases.
const RELEASES: [u16; 5] = [1, 3, 4, 5, 6];
/// The files of a release, with one name per line. From version 4 on, they omit the names of earlier releases.
const FILES: [&str; 6] =
    ["site-api.txt", "operators-api.txt", "commands.txt", "metrics.txt", "variables.txt", "socket.txt"];
/// Releases were recorded to a depth of at most 12. Giving a schema a name, or extending it, adds levels.
const DEPTH_MAX: usize = 16;

/// Returns routes, parameters, fields and successful statuses of an OpenAPI document, one per entry.
fn routes(document: &Value) -> BTreeSet<String> {
    let mut out = BTreeSet::new();
    for (path, methods) in document["paths"].as_object().into_iter().flatten() {
        for (method, operation) in methods.as_object().into_iter().flatten() {
            let route = format!("{method} {path}");
            for parameter in operation["parameters"].as_array().into_iter().flatten() {
                out.insert(format!("{route} takes {}", parameter["name"].as_str().unwrap_or_default()));
            }
            let body = &operation["requestBody"]["content"]["application/json"]["schema"];
            fields(document, body, &format!("{route} takes"), 0, &mut out);
            for (status, response) in operation["responses"].as_object().into_iter().flatten() {
                if status.starts_with('2') {
                    out.insert(format!("{route} answers {status}"));
                    let schema = &response["content"]["application/json"]["schema"];
                    fields(document, schema, &format!("{route} gives"), 0, &mut out);
                }
            }
        }
    }
    out
}

/// Collects the names and enum values of a schema's fields, through references and compositions.
fn fields(document: &Value, schema: &Value, at: &str, depth: usize, out: &mut BTreeSet<String>) {
    if depth > DEPTH_MAX {
        return;
    }
    if let Some(path) = schema["$ref"].as_str() {
        let referenced = document.pointer(path.trim_start_matches('#')).unwrap_or(&Value::Null);
        return fields(document, referenced, at, depth + 1, out);
    }
    for part in ["allOf", "oneOf", "anyOf"].iter().flat_map(|name| schema[*name].as_array().into_iter().flatten()) {
        fields(document, part, at, depth + 1, out);
    }
    for value in schema["enum"].as_array().into_iter().flatten().filter_map(Value::as_str) {
        out.insert(format!("{at} = {value}"));
    }
    fields_of_items(document, schema, at, depth, out);
    for (name, field) in schema["properties"].as_object().into_iter().flatten() {
        let field_path = format!("{at} .{name}");
        out.insert(field_path.clone());
        fields(document, field, &field_path, depth + 1, out);
    }
}

fn fields_of_items(document: &Value, schema: &Value, at: &str, depth: usize, out: &mut BTreeSet<String>) {
    if schema["items"].is_object() {
        fields(document, &schema["items"], at, depth + 1, out);
    }
}

/// Returns every command with its flags, as `--help` lists them.
async fn commands(cluster: &Cluster) -> anyhow::Result<BTreeSet<String>> {
    let mut out = BTreeSet::new();
    let mut open = vec![Vec::<String>::new()];
    while let Some(words) = open.pop() {
        let mut args: Vec<&str> = words.iter().map(String::as_str).collect();
        args.push("--help");
        let help = cluster.offline(&args, "").await?;
        let name = words.join(" ");
        let mut part = "";
        for line in help.lines() {
            if !line.starts_with(' ') {
                part = line.trim_end_matches(':');
                continue;
            }
            let word = line.trim_start().trim_start_matches("-h, ").split([' ', '[', '<']).next().unwrap_or_default();
            let is_entry = line.len() - line.trim_start().len() <= 6;
            match part {
                "Commands" if is_entry && line.starts_with("  ") && !line.starts_with("   ") && word != "help" => {
                    open.push(words.iter().cloned().chain([word.to_owned()]).collect());
                    out.insert(format!("{name} {word}").trim().to_owned());
                }
                // Flags are listed under "Options" or under a help heading.
                _ if word.starts_with("--") => drop(out.insert(format!("{name} {word}").trim().to_owned())),
                _ => {}
            }
        }
    }
    Ok(out)
}

/// Returns the names and types of the metrics in `/metrics`.
async fn metrics(cluster: &Cluster) -> anyhow::Result<BTreeSet<String>> {
    let response = http::get(&cluster.node(1).client, "/metrics", &[]).await?;
    let text = response.text();
    let types = text.lines().filter_map(|line| line.strip_prefix("# TYPE "));
    Ok(types.map(str::to_owned).collect())
}

/// Returns the environment variables for production. The node's tests keep the reference page in sync with the code.
fn variables() -> anyhow::Result<BTreeSet<String>> {
    let page = std::fs::read_to_string("../docs/CONFIGURATION.md")?;
    let (production, _) = page.split_once("### Testing").context("no section about testing")?;
    let cells = production.split('|').map(|cell| cell.trim().trim_matches('`'));
    Ok(cells.filter(|cell| cell.starts_with("EVERDESK_") && !cell.contains(' ')).map(str::to_owned).collect())
}

/// Returns the verbs, replies, event kinds and error codes of the socket protocol.
fn socket() -> BTreeSet<String> {
    let codes: Vec<&str> = ErrorCode::ALL.iter().map(|code| code.as_str()).collect();
    let lists = [("verb", &request::VERBS[..]), ("reply", &reply::REPLIES), ("event", &EVENT_KINDS), ("error", &codes)];
    lists.into_iter().flat_map(|(kind, names)| names.iter().map(move |name| format!("{kind} {name}"))).collect()
}

async fn current_names(cluster: &Cluster) -> anyhow::Result<[BTreeSet<String>; 6]> {
    let node = cluster.node(1);
    let fetch = async |address: &str, path: &str| json_of(&http::get(address, path, &[]).await?);
    let site = routes(&fetch(&node.client, "/v1/openapi.json").await?);
    let operators = routes(&fetch(&node.admin, "/openapi.json").await?);
    Ok([site, operators, commands(cluster).await?, metrics(cluster).await?, variables()?, socket()])
}

/// Returns the names in one file of these releases. Older releases lack some of the files.
fn recorded(file: &str, versions: impl Iterator<Item = u16>) -> anyhow::Result<BTreeSet<String>> {
    let mut names = BTreeSet::new();
    for path in versions.map(|version| released(version).join(file)).filter(|path| path.exists()) {
        names.extend(std::fs::read_to_string(path)?.lines().map(str::to_owned));
    }
    Ok(names)
}

/// Writes the names that are new in a release to `out`.
pub async fn keep(out: &Path) -> anyhow::Result<()> {
    let cluster = Cluster::start(1).await?;
    let version = admin_call(&cluster, "GET", "/admin/v1/upgrade", &Value::Null).await?["version"].as_u64();
    for (file, names) in FILES.iter().zip(current_names(&cluster).await?) {
        let earlier = recorded(file, RELEASES.into_iter().filter(|release| Some(u64::from(*release)) < version))?;
        let lines: Vec<&str> = names.difference(&earlier).flat_map(|name| [name.as_str(), "\n"]).collect();
        std::fs::write(out.join(file), lines.concat())?;
    }
    Ok(())
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn public_names_of_every_release_still_exist() -> anyhow::Result<()> {
    let cluster = Cluster::start(1).await?;
    let mut removed = Vec::new();
    for (file, now) in FILES.iter().zip(current_names(&cluster).await?) {
        let before = recorded(file, RELEASES.into_iter())?;
        ensure!(before.len() > 20, "{file} is nearly empty");
        let breaks = Breaks::of(file)?;
        let unintended = before.difference(&now).filter(|line| !breaks.contains(line));
        removed.extend(unintended.map(|line| format!("{file}: {line}")));
    }
    ensure!(removed.is_empty(), "released names were removed:\n{}", removed.join("\n"));
    Ok(())
}
