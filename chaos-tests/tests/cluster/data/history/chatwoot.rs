//! Tests `everdesk import chatwoot` against a mock with the paging and the field shapes of Chatwoot's API.

use super::*;
use tokio::io::{AsyncBufReadExt, AsyncWriteExt, BufReader};
use tokio::net::TcpListener;
use tokio::task::JoinSet;

const TOKEN: &str = "a-chatwoot-token";
const FILE: &str = "/rails/active_storage/blobs/redirect/abc/my%20invoice.txt";

fn contact(id: u64) -> Value {
    json!({ "id": id, "name": format!("Contact {id}"), "email": format!("c{id}@home.example"), "phone_number": null,
        "identifier": null, "additional_attributes": {}, "custom_attributes": { "seats": id } })
}

fn conversation(id: u64) -> Value {
    json!({ "id": id, "status": "resolved", "priority": null, "labels": ["vip"], "custom_attributes": {},
        "additional_attributes": { "mail_subject": "My parcel" },
        "meta": { "sender": contact(id), "channel": "Channel::Email" } })
}

fn messages() -> Value {
    let file = json!({ "id": 1, "file_type": "file", "data_url": format!("https://chatwoot.example{FILE}") });
    let html = json!({ "full": format!("Where is it?<img src=\"https://chatwoot.example{FILE}\">") });
    let email = json!({ "message_id": "1@home.example", "html_content": html });
    json!([
        { "id": 1, "message_type": 0, "content": "Where is it?", "created_at": 1_700_000_000, "private": false,
          "content_attributes": { "email": email }, "sender": { "id": 1, "type": "contact" } },
        { "id": 2, "message_type": 2, "content": "Assigned to Ann", "created_at": 1_700_000_001, "private": false },
        { "id": 3, "message_type": 1, "content": null, "created_at": 1_700_000_002, "private": false,
          "sender": { "id": 5, "type": "user", "name": "Ann" }, "attachments": [file] },
    ])
}

/// Returns the status line with any extra header, and the body.
fn respond(path: &str, has_token: bool) -> (&'static str, String) {
    let (path, query) = path.split_once('?').unwrap_or((path, ""));
    let page: usize = query.rsplit_once("page=").and_then(|(_, page)| page.parse().ok()).unwrap_or(1);
    let page_of = |count: u64, size: usize, one: fn(u64) -> Value| -> Vec<Value> {
        (1..=count).skip((page - 1) * size).take(size).map(one).collect()
    };
    let body = match (path.strip_prefix("/api/v1/accounts/1/").unwrap_or(path), has_token) {
        (FILE, false) => return ("302 Found\r\nlocation: /disk", String::new()),
        ("/disk", false) => return ("200 OK", "total: 5".to_owned()),
        ("agents", true) => json!([{ "id": 5, "name": "Ann", "email": "Ann@shop.example" }]),
        ("labels", true) => json!({ "payload": [{ "title": "vip", "description": null, "color": "#1F93FF" }] }),
        ("canned_responses", true) => json!([{ "short_code": "say hi", "content": "Hi {{contact.name}}" }]),
        ("contacts", true) => json!({ "meta": { "count": 16 }, "payload": page_of(16, 15, contact) }),
        ("conversations", true) if query.contains("status=all") => {
            json!({ "data": { "meta": { "all_count": 26 }, "payload": page_of(26, 25, conversation) } })
        }
        (path, true) if path.ends_with("/messages") => json!({ "meta": {}, "payload": messages() }),
        _ => return ("401 Unauthorized", String::new()),
    };
    ("200 OK", body.to_string())
}

/// Serves one request per connection, and throttles the third.
async fn serve(listener: TcpListener) -> anyhow::Result<()> {
    let mut count = 0;
    loop {
        let (mut socket, mut head) = (BufReader::new(listener.accept().await?.0), String::new());
        while socket.read_line(&mut head).await? > 2 {}
        count += 1;
        let (path, has_token) = (head.split(' ').nth(1).unwrap_or_default(), head.contains(TOKEN));
        let (status, body) =
            if count == 3 { ("429 Too Many Requests", String::new()) } else { respond(path, has_token) };
        let response =
            format!("HTTP/1.1 {status}\r\nconnection: close\r\ncontent-length: {}\r\n\r\n{body}", body.len());
        socket.write_all(response.as_bytes()).await?;
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn chatwoot_account_is_imported_with_labels_and_canned_replies() -> anyhow::Result<()> {
    let (cluster, dir) = (Cluster::start(1).await?, tempfile::tempdir()?);
    let site = Site::add(&cluster, "shop").await?;
    let email = json!({ "email": "ann@shop.example", "password": PASSWORD });
    call_ok(&cluster, &site.admin, "PUT", "/v1/me/email", Some(email)).await?;
    let (listener, mut tasks) = (TcpListener::bind("127.0.0.1:0").await?, JoinSet::new());
    let url = format!("http://{}", listener.local_addr()?);
    tasks.spawn(serve(listener));
    let args =
        |token| ["import", "chatwoot", "--chatwoot-url", url.as_str(), "--account", "1", "--chatwoot-token", token];
    let refused = site.run(&args("wrong"), &dir.path().join("in")).await?;
    ensure!(!refused.status.success() && String::from_utf8(refused.stderr)?.contains("401"));
    site.succeed(&args(TOKEN), &dir.path().join("in")).await?;

    let all = site.export(&dir.path().join("out")).await?;
    ensure!(all["vip"]["color"] == "#1f93ff" && all["say-hi"]["text"] == "Hi {{visitor.name}}", "{all:?}");
    for id in 1..=26 {
        let (one, name) = (&all[&format!("#{id}")], format!("Contact {id}"));
        ensure!(one["customer"] == name && all[&name]["attributes"]["seats"] == format!("{id}"), "{one}");
        ensure!(one["subject"] == "My parcel" && one["labels"] == json!(["vip"]), "{one}");
        let [question, answer] = one["messages"].as_array().context("no messages")?.as_slice() else {
            anyhow::bail!("{one}");
        };
        ensure!(question["text"] == "Where is it?" && question["at_ms"] == 1_700_000_000_000_u64, "{one}");
        let files = json!([{ "path": "total: 5", "name": "my invoice.txt" }]);
        ensure!(answer["from"] == "ann" && answer["files"] == files, "{one}");
        ensure!(question["files"] == files, "an embedded file is missing: {one}");
    }
    Ok(())
}
