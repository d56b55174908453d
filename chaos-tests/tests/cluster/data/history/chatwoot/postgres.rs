//! Takes the mock's pages of contacts from a real PostgreSQL, which decides the order of rows with the same sort key.

use super::*;
use anyhow::bail;

const CONTACTS: u64 = 4_000;
/// The condition of Chatwoot's list, and of one of its indexes.
const IS_LISTED: &str = "(email <> '' OR phone_number <> '' OR identifier <> '')";

async fn psql(sql: &str) -> anyhow::Result<String> {
    let host = std::env::var("EVERDESK_TEST_POSTGRES").context("run `make chatwoot-test`")?;
    let mut command = tokio::process::Command::new("psql");
    command.args(["-XqAt", "--host", &host, "--port=5432", "--username=postgres", "--command", sql]);
    let output = command.kill_on_drop(true).output().await?;
    ensure!(output.status.success(), "psql: {}", String::from_utf8_lossy(&output.stderr));
    Ok(String::from_utf8(output.stdout)?)
}

/// Sorts by one key and pages by offset, as Chatwoot's `ContactsController` and `Contact` do.
pub async fn contacts(sort: Option<&str>, page: u64) -> anyhow::Result<Value> {
    let direction = if sort.is_some_and(|sort| sort.starts_with('-')) { "DESC" } else { "ASC" };
    let order = match sort.map(|sort| sort.trim_start_matches('-')) {
        None => String::new(),
        Some("created_at") => format!("ORDER BY created_at {direction} NULLS LAST"),
        Some("name") => format!("ORDER BY lower(name) {direction}"),
        Some(column @ ("email" | "phone_number")) => format!("ORDER BY {column} {direction}"),
        Some(other) => bail!("the mock cannot sort by {other}"),
    };
    let rows = format!("FROM contacts WHERE account_id = 1 AND {IS_LISTED}");
    let sql = format!(
        "SELECT json_build_object('meta', json_build_object('count', (SELECT count(*) {rows})), \
            'payload', coalesce(json_agg(page), '[]')) FROM (SELECT * {rows} {order} LIMIT 15 OFFSET {}) page",
        (page - 1) * 15
    );
    Ok(serde_json::from_str(&psql(&sql).await?)?)
}

/// Inserts the contacts at one time, as a CSV import does. Each has only an address, a number or a user ID, so that
/// no order is unique.
async fn add_contacts() -> anyhow::Result<()> {
    let sql = format!(
        "CREATE TABLE contacts (id serial PRIMARY KEY, account_id int NOT NULL, name text, email text, \
            phone_number text, identifier text, custom_attributes jsonb, created_at timestamp NOT NULL);
        CREATE INDEX ON contacts (account_id);
        CREATE INDEX ON contacts (phone_number, account_id);
        CREATE INDEX ON contacts (account_id, email, phone_number, identifier) WHERE {IS_LISTED};
        INSERT INTO contacts (account_id, name, email, phone_number, identifier, custom_attributes, created_at)
            SELECT 1, 'Contact ' || n % 50, CASE n % 3 WHEN 0 THEN 'c' || n || '@home.example' END,
                CASE n % 3 WHEN 1 THEN '+1555' || 1000000 + n END, CASE n % 3 WHEN 2 THEN 'user-' || n END,
                jsonb_build_object('seats', n), now()
            FROM generate_series(1, {CONTACTS}) n;
        ANALYZE contacts"
    );
    psql(&sql).await.map(drop)
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "needs PostgreSQL: make chatwoot-test"]
async fn all_contacts_with_one_creation_time_arrive() -> anyhow::Result<()> {
    add_contacts().await?;
    let chatwoot = Chatwoot::start(State { is_repaired: true.into(), has_database: true }).await?;
    let cluster = Cluster::start(1).await?;
    let site = Site::add(&cluster, "shop").await?;
    let dir = tempfile::tempdir()?;
    let import = site.command(&chatwoot.args(TOKEN), &dir.path().join("in")).output();
    let output = tokio::time::timeout(20 * DEFAULT_TIMEOUT, import).await??;

    site.succeed(&["export"], &dir.path().join("out")).await?;
    let mut arrived = Vec::new();
    for line in std::fs::read_to_string(dir.path().join("out/history.jsonl"))?.lines() {
        let line: Value = serde_json::from_str(line)?;
        arrived.extend(line["attributes"]["seats"].as_str().map(str::parse::<u64>).transpose()?);
    }
    arrived.sort_unstable();
    println!("{} of {CONTACTS} contacts arrived", arrived.len());
    ensure!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
    ensure!(arrived.into_iter().eq(1..=CONTACTS), "contacts are missing or doubled");
    Ok(())
}
