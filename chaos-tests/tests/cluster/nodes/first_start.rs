//! Tests the setup link, which creates the first owner of a cluster in a browser.

use crate::requests::{call, json_of};
use std::fs::File;
use std::io::Read;
use std::process::{Command, Stdio};
use std::sync::{Arc, Mutex};
use std::time::Duration;

use anyhow::{Context, ensure};
use everdesk_client::http;
use harness::cluster::{Cluster, SITE, binary, start_args};
use harness::http::Answer;
use harness::wait;
use rustix::pty::{OpenptFlags, grantpt, openpt, ptsname, unlockpt};
use serde_json::json;

const TIMEOUT: Duration = Duration::from_secs(20);
const PASSWORD: &str = "correct horse battery staple";

/// Redeems a setup link on a node.
async fn set_up(cluster: &Cluster, node: u64, link: &str, site: &str, name: &str) -> anyhow::Result<Answer> {
    let body = json!({ "link": link, "site": site, "name": name, "password": PASSWORD });
    call(&cluster.node(node).client, "", "POST", "/v1/setup", Some(&body)).await
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn setup_link_creates_exactly_one_owner_on_any_node() -> anyhow::Result<()> {
    let cluster = Cluster::start(3).await?;
    let file = cluster.node(1).data_dir.join("setup-link");
    let link = std::fs::read_to_string(&file).context("the first start saved no link")?;
    let wrong = set_up(&cluster, 3, "setup.wrong", "shop", "olga").await?;
    ensure!(wrong.status == 422 && wrong.text().contains("setup-links create"), "{}", wrong.text());
    let invalid_name = set_up(&cluster, 2, &link, "shop", "olga olson").await?;
    ensure!(invalid_name.status == 422 && invalid_name.text().contains("name: "), "{}", invalid_name.text());

    let both = futures_util::future::try_join(
        set_up(&cluster, 2, &link, "shop", "olga"),
        set_up(&cluster, 3, &link, "shop", "otto"),
    );
    let (one, other) = both.await?;
    let (accepted, refused) = if one.status == 200 { (one, other) } else { (other, one) };
    ensure!(accepted.status == 200, "{} and {}", accepted.text(), refused.text());
    ensure!([409, 422].contains(&refused.status), "a second owner was created: {}", refused.text());
    let token = json_of(&accepted)?["token"].as_str().context("no token")?.to_owned();
    let agents = call(&cluster.node(2).client, &token, "GET", "/v1/agents", None).await?;
    let agents = json_of(&agents)?;
    let listed = agents["agents"].as_array().context("no agents")?;
    ensure!(listed.len() == 1 && listed[0]["role"] == "owner", "{agents}");
    let name = listed[0]["name"].as_str().context("no name")?;
    http::login(&cluster.node(1).client, "shop", name, PASSWORD).await?;
    wait::until("the unused demo site is closed", TIMEOUT, async || {
        let response = call(&cluster.node(1).client, "", "POST", "/v1/sites/demo/visitors", None).await.ok()?;
        [403, 404].contains(&response.status).then_some(())
    })
    .await?;

    for node in 1..=3 {
        let late_attempt = set_up(&cluster, node, &link, "other", "eve").await?;
        ensure!(
            late_attempt.status == 422 && late_attempt.text().contains("already has an owner"),
            "n{node}: {}",
            late_attempt.text()
        );
    }
    let admin = cluster.admin_token()?;
    let new_link_response = call(&cluster.node(2).admin, &admin, "POST", "/admin/v1/setup-links", None).await?;
    ensure!(new_link_response.status == 422, "{}", new_link_response.text());
    wait::until("the file with the link is removed", TIMEOUT, async || (!file.exists()).then_some(())).await
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn owner_created_by_an_operator_invalidates_the_setup_link() -> anyhow::Result<()> {
    let cluster = Cluster::start(1).await?;
    let admin = cluster.admin_token()?;
    let first = std::fs::read_to_string(cluster.node(1).data_dir.join("setup-link"))?;
    let created = call(&cluster.node(1).admin, &admin, "POST", "/admin/v1/setup-links", None).await?;
    let link = json_of(&created)?["link"].as_str().with_context(|| created.text())?.to_owned();
    let replaced = set_up(&cluster, 1, &first, SITE, "olga").await?;
    ensure!(replaced.status == 422, "a new link must invalidate the first: {}", replaced.text());

    cluster.add_agent("ann", PASSWORD).await?;
    let set_role = async |role: &str| {
        let body = json!({ "role": role });
        let response = call(&cluster.node(1).admin, &admin, "PUT", "/admin/v1/agents/ann/role", Some(&body)).await?;
        ensure!(response.status == 200, "{}", response.text());
        anyhow::Ok(())
    };
    set_role("owner").await?;
    let late_attempt = set_up(&cluster, 1, &link, SITE, "olga").await?;
    ensure!(
        late_attempt.status == 422 && late_attempt.text().contains("already has an owner"),
        "{}",
        late_attempt.text()
    );
    Ok(())
}

/// The output that a program has written to its terminal so far.
type Printed = Arc<Mutex<Vec<u8>>>;

/// Opens a pseudoterminal. Returns the program's end of it, and the output that the program writes there.
fn terminal() -> anyhow::Result<(File, Printed)> {
    let primary = openpt(OpenptFlags::RDWR | OpenptFlags::NOCTTY)?;
    grantpt(&primary)?;
    unlockpt(&primary)?;
    let secondary = File::options().read(true).write(true).open(ptsname(&primary, Vec::new())?.to_str()?)?;
    let printed = Printed::default();
    let (mut primary, output) = (File::from(primary), printed.clone());
    std::thread::spawn(move || {
        let mut part = [0; 4096];
        // The kernel returns an error once the program has ended.
        while let Ok(len @ 1..) = primary.read(&mut part) {
            output.lock().unwrap_or_else(std::sync::PoisonError::into_inner).extend(&part[..len]);
        }
    });
    Ok((secondary, printed))
}

#[tokio::test]
async fn first_start_in_a_terminal_prints_the_next_steps() -> anyhow::Result<()> {
    let dir = tempfile::tempdir()?;
    let (terminal, printed) = terminal()?;
    let mut node = Command::new(binary()?)
        .args(start_args(dir.path())?)
        .stdin(Stdio::null())
        .stdout(terminal.try_clone()?)
        .stderr(terminal)
        .spawn()?;
    let text = wait::until("the link is printed", TIMEOUT, async || {
        let text = String::from_utf8_lossy(&printed.lock().ok()?).replace("\r\n", "\n");
        text.contains("#start=").then_some(text)
    });
    let text = text.await;
    node.kill()?;
    node.wait()?;
    let text = text.with_context(|| String::from_utf8_lossy(&printed.lock().unwrap()).into_owned())?;
    let position_of = |part: &str| text.find(part).with_context(|| format!("{part} is missing in {text}"));
    let positions = [
        position_of("/demo/")?,
        position_of("agent add")?,
        position_of("admin password: ")?,
        position_of("To get started")?,
    ];
    ensure!(positions.is_sorted(), "{text}");
    // The output must not contain the raw bytes of a certificate.
    ensure!(!text.contains("[48, 130"), "{text}");
    let rows = |line: &str| 1 + line.chars().count().saturating_sub(1) / 80;
    let row_count: usize = text[position_of("Everdesk is ready")?..].lines().map(rows).sum();
    ensure!(row_count <= 20, "{row_count} rows of 80 columns: {text}");
    Ok(())
}
