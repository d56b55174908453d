//! Tests the customer list and the export after an import of more sessions than one page holds.

use super::*;

/// Each has two sessions, so an export has two pages.
const CUSTOMERS: u64 = 1_000;

fn write_customers(dir: &Path) -> anyhow::Result<()> {
    let mut lines = vec![json!({ "type": "header", "format": 1, "source": "crm" })];
    for number in 1..=CUSTOMERS {
        let id = number.to_string();
        let at_ms = 1_700_000_000_000 + number;
        lines.extend([
            json!({ "type": "customer", "id": id, "name": format!("Mia {id}"), "emails": [format!("{id}@home.example")] }),
            json!({ "type": "conversation", "id": id, "customer": id, "number": number }),
            json!({ "type": "message", "id": "1", "conversation": id, "at_ms": at_ms, "from": "customer", "text": "Hi" }),
        ]);
    }
    let lines: Vec<String> = lines.iter().map(Value::to_string).collect();
    std::fs::create_dir_all(dir)?;
    Ok(std::fs::write(dir.join("history.jsonl"), lines.join("\n"))?)
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn imported_customers_fill_the_first_page_and_their_export_survives_a_failover() -> anyhow::Result<()> {
    let mut cluster = Cluster::start(3).await?;
    let site = Site::add(&cluster, "shop").await?;
    let dir = tempfile::tempdir()?;
    let [source, copy] = ["source", "copy"].map(|name| dir.path().join(name));
    write_customers(&source)?;
    site.succeed(&["import"], &source).await?;
    let page = site.get("/v1/customers?limit=50").await?;
    ensure!(page["customers"][0]["name"] == "Mia 1000" && page["customers"][49]["name"] == "Mia 951", "{page}");

    let mut child = site.command(&["export"], &copy).spawn()?;
    // The file is written in several parts, and an export that is killed between them starts again.
    let has_page = async || serde_json::from_slice::<Value>(&std::fs::read(copy.join("export.progress")).ok()?).ok();
    wait::until("the export has written a page", 4 * DEFAULT_TIMEOUT, has_page).await?;
    child.kill().await?;
    let Site { admin, importer, exporter, .. } = site;
    cluster.kill(2);
    let output = Site { cluster: &cluster, admin, importer, exporter }.run(&["export"], &copy).await?;
    let errors = String::from_utf8(output.stderr)?;
    ensure!(output.status.success() && errors.contains("continuing the interrupted export"), "{errors}");
    let lines = std::fs::read_to_string(copy.join("history.jsonl"))?;
    let counts =
        ["customer", "conversation", "message"].map(|kind| lines.matches(&format!(r#""type":"{kind}""#)).count());
    ensure!(counts == [CUSTOMERS as usize; 3] && !copy.join("export.progress").exists(), "{counts:?}");
    Ok(())
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn customer_with_over_10_000_sessions_has_a_timeline_and_an_export() -> anyhow::Result<()> {
    const THREADS: usize = 10_001;
    let cluster = Cluster::start(1).await?;
    let site = Site::add(&cluster, "shop").await?;
    let dir = tempfile::tempdir()?;
    let mut lines = vec![
        json!({ "type": "header", "format": 1, "source": "crm" }).to_string(),
        json!({ "type": "customer", "id": 1, "emails": ["form@shop.example"] }).to_string(),
    ];
    for id in 0..THREADS {
        let message = json!({ "type": "message", "id": 1, "conversation": id, "at_ms": 1_700_000_000_000 + id,
            "from": "customer", "text": "Hi" });
        lines.extend([json!({ "type": "conversation", "id": id, "customer": 1 }).to_string(), message.to_string()]);
    }
    std::fs::write(dir.path().join("history.jsonl"), lines.join("\n"))?;
    site.succeed(&["import"], dir.path()).await?;
    let listed = site.get("/v1/customers?limit=1").await?;
    let path = format!("/v1/customers/{}", listed["customers"][0]["session"].as_str().context("no customer")?);
    let timeline = site.get(&format!("{path}/timeline")).await?;
    ensure!(timeline["sessions"][0]["at_ms"] == 1_700_000_000_000 + THREADS - 1, "{}", timeline["sessions"][0]);

    let mut sessions = std::collections::BTreeSet::new();
    let mut messages = 0;
    let mut query = String::new();
    loop {
        let page = site.get(&format!("{path}/export{query}")).await?;
        sessions
            .extend(page["earlier"].as_array().context("no sessions")?.iter().map(|one| one["session"].to_string()));
        messages += page["events"].as_array().context("no events")?.iter().filter(|one| one["text"] == "Hi").count();
        let Some(next) = page["next"].as_str() else { break };
        query = format!("?after={next}");
    }
    ensure!((sessions.len(), messages) == (THREADS, THREADS), "{} sessions, {messages} messages", sessions.len());
    Ok(())
}
