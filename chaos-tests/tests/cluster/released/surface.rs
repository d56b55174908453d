//! Tests that routes with their fields, commands with their flags, and metrics of a release still exist. Additions are allowed.
//! Invariant: what a program sent to the release is still accepted, and what it read is still returned.

use super::*;
use chaos_tests::http;
use std::collections::BTreeSet;

/// The files of each release, with one name per line.
const FILES: [&str; 4] = ["site-api.txt", "operators-api.txt", "commands.txt", "metrics.txt"];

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
            for (status, answer) in operation["responses"].as_object().into_iter().flatten() {
                if status.starts_with('2') {
                    out.insert(format!("{route} answers {status}"));
                    let schema = &answer["content"]["application/json"]["schema"];
                    fields(document, schema, &format!("{route} gives"), 0, &mut out);
                }
            }
        }
    }
    out
}

/// Collects the names and enum values of a schema's fields, through references and compositions.
fn fields(document: &Value, schema: &Value, at: &str, depth: usize, out: &mut BTreeSet<String>) {
    if depth > 6 {
        return;
    }
    if let Some(path) = schema["$ref"].as_str() {
        let form = document.pointer(path.trim_start_matches('#')).unwrap_or(&Value::Null);
        return fields(document, form, at, depth + 1, out);
    }
    for part in ["allOf", "oneOf", "anyOf"].iter().flat_map(|name| schema[*name].as_array().into_iter().flatten()) {
        fields(document, part, at, depth + 1, out);
    }
    for value in schema["enum"].as_array().into_iter().flatten().filter_map(Value::as_str) {
        out.insert(format!("{at} = {value}"));
    }
    fields_of_items(document, schema, at, depth, out);
    for (name, field) in schema["properties"].as_object().into_iter().flatten() {
        let place = format!("{at} .{name}");
        out.insert(place.clone());
        fields(document, field, &place, depth + 1, out);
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
    let answer = http::get(&cluster.node(1).client, "/metrics", &[]).await?;
    let text = answer.text();
    let types = text.lines().filter_map(|line| line.strip_prefix("# TYPE "));
    Ok(types.map(str::to_owned).collect())
}

async fn all(cluster: &Cluster) -> anyhow::Result<[BTreeSet<String>; 4]> {
    let node = cluster.node(1);
    let of = async |address: &str, path: &str| json_of(&http::get(address, path, &[]).await?);
    let site = routes(&of(&node.client, "/v1/openapi.json").await?);
    let operators = routes(&of(&node.admin, "/openapi.json").await?);
    Ok([site, operators, commands(cluster).await?, metrics(cluster).await?])
}

/// Writes the lists of a release to `out`.
pub async fn keep(out: &Path) -> anyhow::Result<()> {
    let cluster = Cluster::start(1).await?;
    for (file, names) in FILES.iter().zip(all(&cluster).await?) {
        let lines: Vec<String> = names.into_iter().collect();
        std::fs::write(out.join(file), lines.join("\n") + "\n")?;
    }
    Ok(())
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn programs_of_every_release_find_all_that_they_use() -> anyhow::Result<()> {
    let cluster = Cluster::start(1).await?;
    let mut gone = Vec::new();
    for (file, now) in FILES.iter().zip(all(&cluster).await?) {
        for version in [1, 3] {
            let before = std::fs::read_to_string(released(version).join(file))?;
            ensure!(before.lines().count() > 20, "v{version}/{file} is nearly empty");
            let lost = before.lines().filter(|line| !now.contains(*line));
            gone.extend(lost.map(|line| format!("v{version}/{file}: {line}")));
        }
    }
    ensure!(gone.is_empty(), "released programs lose:\n{}", gone.join("\n"));
    Ok(())
}
