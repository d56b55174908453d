//! Tests that a bad item costs only its own conversation, and that a corrected run fills the gap.

use super::*;

const AT_MS: u64 = 1_700_000_000_000;
/// The node refuses an image of this size while it is still being sent.
const IMAGE_BYTES: usize = 40 << 20;

fn write_lines(dir: &Path, lines: &[Value]) -> anyhow::Result<()> {
    let lines: Vec<String> = lines.iter().map(Value::to_string).collect();
    std::fs::create_dir_all(dir.join("files"))?;
    Ok(std::fs::write(dir.join("history.jsonl"), lines.join("\n"))?)
}

/// Four conversations of three messages, as a database exports them. The middle message is bad in the first two, and
/// has two files in the third.
fn database_export() -> Vec<Value> {
    let mut lines = vec![
        json!({ "type": "header", "format": 1, "source": "crm" }),
        json!({ "type": "agent", "id": 3, "name": "Ann", "email": null }),
        json!({ "type": "customer", "id": 7, "name": "Mia", "attributes": { "seats": 3 } }),
    ];
    for number in 1..=4 {
        lines.push(json!({ "type": "conversation", "id": number, "customer": 7, "number": number, "subject": null }));
        lines.extend((1..=3).map(|id| {
            json!({ "type": "message", "id": id, "conversation": number, "at_ms": AT_MS + id, "from": "agent:3",
                "text": "Hi", "files": null })
        }));
    }
    let file = |name: &str| json!({ "path": format!("files/{name}"), "name": name });
    lines[5]["private"] = json!("no");
    lines[9]["files"] = json!([file("missing")]);
    lines[13]["files"] = json!([file("first"), file("image")]);
    lines
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn conversations_with_a_bad_message_wait_for_the_corrected_run() -> anyhow::Result<()> {
    let cluster = Cluster::start(1).await?;
    let site = Site::add(&cluster, "shop").await?;
    let dir = tempfile::tempdir()?;
    let [source, copy] = ["source", "copy"].map(|name| dir.path().join(name));
    let mut lines = database_export();
    write_lines(&source, &lines)?;
    let mut image = b"\x89PNG\r\n\x1a\n".to_vec();
    image.resize(IMAGE_BYTES, 0);
    std::fs::write(source.join("files/image"), image)?;
    std::fs::write(source.join("files/first"), "a")?;
    let counts = async || -> anyhow::Result<[Option<usize>; 4]> {
        let all = site.export(&copy).await?;
        Ok(["#1", "#2", "#3", "#4"].map(|number| Some(all.get(number)?["messages"].as_array()?.len())))
    };

    let output = site.run(&["import"], &source).await?;
    let errors = String::from_utf8(output.stderr)?;
    for expected in [
        "line 6: private: expected a boolean (message 2 of conversation 1)",
        "line 10: files.path: the file does not exist",
        "line 4: the conversation waits: correct line 6",
        "line 12: the conversation waits: correct line 14",
    ] {
        ensure!(!output.status.success() && errors.contains(expected), "{expected}: {errors}");
    }
    ensure!(String::from_utf8(output.stdout)?.contains("1 conversations and 3 messages"));
    ensure!(counts().await? == [None, None, None, Some(3)]);

    lines[5]["private"] = json!(false);
    write_lines(&source, &lines)?;
    for name in ["missing", "first", "image"] {
        std::fs::write(source.join("files").join(name), "corrected")?;
    }
    site.succeed(&["import"], &source).await?;
    ensure!(counts().await? == [Some(3); 4]);
    Ok(())
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn email_imported_without_a_mailbox_is_known_and_a_later_run_connects_it() -> anyhow::Result<()> {
    let cluster = Cluster::start(1).await?;
    let site = Site::add(&cluster, "shop").await?;
    let dir = tempfile::tempdir()?;
    let headers = json!({ "from": "mia@home.example", "subject": "Parcel", "message_id": "1@home.example" });
    let lines = [
        json!({ "type": "header", "format": 1, "source": "crm" }),
        json!({ "type": "agent", "id": 3, "name": "Ann", "username": "ann" }),
        json!({ "type": "customer", "id": 7, "emails": ["mia@home.example"] }),
        json!({ "type": "conversation", "id": 1, "customer": 7, "channel": "email", "state": "open", "agent": 3 }),
        json!({ "type": "message", "id": 1, "conversation": 1, "at_ms": AT_MS, "from": "customer", "text": "zebra",
            "headers": headers }),
    ];
    write_lines(dir.path(), &lines)?;
    for (args, advice) in [(&["import"][..], "with --archive to close"), (&["import", "--dry-run"][..], "--reopen")] {
        let output = site.run(args, dir.path()).await?;
        ensure!(!output.status.success() && String::from_utf8(output.stderr)?.contains(advice), "{args:?}");
    }
    ensure!(site.sessions().await == Some(0));
    site.succeed(&["import", "--archive"], dir.path()).await?;
    let bearer = add_mailbox(&cluster, &site.admin, json!({ "address": MAILBOX })).await?;
    let head = format!("From: mia@home.example\r\nTo: {MAILBOX}\r\nSubject: Parcel");
    let email = format!("{head}\r\nMessage-ID: <1@home.example>\r\n\r\nzebra\r\n");
    let known = json_of(&deliver(&cluster, &bearer, &email).await?)?;
    ensure!(site.sessions().await == Some(2), "the email was stored again: {known}");

    let mistyped = site.run(&["import", "--dry-run", "--archive", "--mailbox", "suport"], dir.path()).await?;
    ensure!(!mistyped.status.success() && String::from_utf8(mistyped.stderr)?.contains("no such mailbox"));
    let connected = site.run(&["import", "--mailbox", "support", "--reopen"], dir.path()).await?;
    let errors = String::from_utf8(connected.stderr)?;
    ensure!(connected.status.success() && errors.contains("emails of Ann into the queue"), "{errors}");
    let session = known["session"].as_str().with_context(|| format!("no session in {known}"))?;
    let view = site.get(&format!("/v1/conversations/{session}")).await?;
    ensure!(view["state"] != "closed" && view["link"]["address"] == "mia@home.example", "{view}");
    let reply = format!("{head}\r\nMessage-ID: <2@home.example>\r\nIn-Reply-To: <1@home.example>\r\n\r\nAny news?\r\n");
    ensure!(json_of(&deliver(&cluster, &bearer, &reply).await?)?["session"] == session);
    Ok(())
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn reopened_tickets_keep_the_order_of_their_waits_in_a_resumed_import() -> anyhow::Result<()> {
    let cluster = Cluster::start(1).await?;
    let site = Site::add(&cluster, "shop").await?;
    add_mailbox(&cluster, &site.admin, json!({ "address": MAILBOX })).await?;
    let dir = tempfile::tempdir()?;
    // The second run finds the first tickets stored, and needs two batches.
    for count in [10_u64, 60] {
        let mut lines = vec![json!({ "type": "header", "format": 1, "source": "crm" })];
        for id in (0..count).rev() {
            lines.push(json!({ "type": "customer", "id": id, "emails": [format!("{id}@home.example")] }));
            lines
                .push(json!({ "type": "conversation", "id": id, "customer": id, "channel": "email", "state": "open" }));
            // Those who have waited longest have also asked again most recently.
            lines.extend([AT_MS + id, AT_MS + 1_000 - id].map(|at_ms| {
                json!({ "type": "message", "id": at_ms, "conversation": id, "at_ms": at_ms, "from": "customer",
                    "text": "Hi" })
            }));
        }
        write_lines(dir.path(), &lines)?;
        site.succeed(&["import", "--mailbox", "support", "--reopen"], dir.path()).await?;
        let list = site.get("/v1/inbox?sort=wait&limit=100").await?;
        let listed = list["lines"].as_array().context("no lines")?;
        let emails: Vec<&str> = listed.iter().filter_map(|line| line["email"].as_str()).collect();
        let expected: Vec<String> = (0..count).map(|id| format!("{id}@home.example")).collect();
        ensure!(emails == expected, "{emails:?}");
    }
    Ok(())
}
