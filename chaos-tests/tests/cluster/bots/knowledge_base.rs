//! Tests how entries get into the knowledge base, and how their answers appear in transcripts and reports.

use super::*;
use crate::support::create_key;

const TOO_LARGE_BYTES: usize = (16 << 20) + 1;

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn import_works_over_http_and_command_line() -> anyhow::Result<()> {
    let shop = Shop::start(1).await?;
    shop.set_bot("helper", json!({})).await?;
    let table = "\u{feff}Title;Question;Answer\r\nGift wrap;Do you wrap gifts?;Yes, for free.\r\nhours;When are you open?;Always.\r\n";
    for (is_dry_run, total) in [(true, 3), (false, 4)] {
        let result = json_of(
            &shop
                .upload(&format!("/v1/knowledge?file=faq.csv&mode=replace&dry_run={is_dry_run}"), table.as_bytes())
                .await?,
        )?;
        ensure!(result["entries"] == 2 && result["added"] == 1 && result["changed"] == 1, "{result}");
        ensure!(shop.get("/v1/knowledge").await?["total"] == total);
    }

    let node = &shop.cluster.node(1).client;
    let (url, key) = (format!("http://{node}"), create_key(node, &shop.owner.token, "import", &["desk:write"]).await?);
    let import = async |name: &str, bytes: &[u8]| {
        let file = shop.cluster.dir().join(name);
        std::fs::write(&file, bytes)?;
        shop.cluster
            .offline(&["knowledge", "import", &file.display().to_string(), "--url", &url, "--api-key", &key], "")
            .await
    };
    let document =
        "# FAQ\n\n## 可以开发票吗？\n\n可以，下单时填写抬头。\n\n## Do you ship to Norway?\n\nYes, in **5 days**.\n";
    let printed = import("faq.md", document.as_bytes()).await?;
    ensure!(printed.contains("2 new"), "{printed}");
    let preview = json_of(&shop.upload("/v1/knowledge?file=a.md&dry_run=true", b"# Warranty\nTwo years.").await?)?;
    ensure!(preview["preview"][0]["questions"] == json!(["Warranty"]), "{preview}");
    shop.wait_for_training().await?;
    for (question, answer) in [
        ("Do you wrap gifts?", "Yes, for free."),
        (HOURS_QUESTION, "Always."),
        ("可以开发票吗", "可以，下单时填写抬头。"),
    ] {
        shop.ask_first(question).await?.expect_answer("knowledge", answer)?;
    }

    // A corrected sheet changes the answer, and keeps every edit.
    let edited = json!({ "questions": ["Do you wrap gifts?", "Gift paper?"], "answer": "Yes, for free.", "on": false, "bots": ["helper"] });
    shop.put("/v1/knowledge/Gift%20wrap", edited.clone()).await?;
    import("faq.csv", table.replace("for free", "for $2").as_bytes()).await?;
    let merged = shop.get("/v1/knowledge/Gift%20wrap").await?;
    let is_kept = ["questions", "on", "bots"].iter().all(|field| merged[*field] == edited[*field]);
    ensure!(is_kept && merged["answer"] == "Yes, for $2.", "{merged}");

    let rows: String = (0..10_001).map(|number| format!("Where is shop {number}?,In street {number}.\n")).collect();
    for (name, bytes, status, cause) in [
        ("huge.csv", vec![b'x'; TOO_LARGE_BYTES], 413, "16 MiB"),
        ("many.csv", format!("Question,Answer\n{rows}").into_bytes(), 422, "entries"),
        ("cut.xlsx", b"PK\x03\x04\x14\x00\x00\x00\x08\x00".to_vec(), 422, "damaged"),
    ] {
        let refused = shop.upload(&format!("/v1/knowledge?file={name}"), &bytes).await?;
        ensure!(
            refused.status == status && refused.text().contains(cause),
            "{name}: {} {}",
            refused.status,
            refused.text()
        );
        let error = import(name, &bytes).await.err().context("the command succeeded")?;
        ensure!(error.to_string().contains(cause), "{name}: {error}");
    }
    ensure!(shop.get("/v1/knowledge").await?["total"] == 6, "a refused file changes nothing");
    Ok(())
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn transcripts_render_markdown_and_keep_html_as_text() -> anyhow::Result<()> {
    const ANSWER: &str =
        "Within **30 days**:\n\n- Use [the form](https://shop.example/form)\n- <img src=x> [here](javascript:void)";
    let shop = Shop::start(1).await?;
    shop.put("/v1/knowledge/Returns", json!({ "questions": [RETURNS_QUESTION], "answer": ANSWER })).await?;
    shop.set_bot("helper", json!({ "display_name": "<i>Helper</i>" })).await?;
    let visitor = shop.visitor().await?;
    shop.ask(&visitor, "Can I **return** an item?").await?.expect_answer("knowledge", ANSWER)?;
    for (token, path) in
        [(&shop.owner.token, visitor.path("/transcript")), (&visitor.created.token, "/v1/visitors/transcript".into())]
    {
        let page = shop.request(token, "GET", &path, Value::Null).await?.text();
        let link = r#"<a href="https://shop.example/form""#;
        for shown in ["<strong>30 days</strong>", "<ul>", link, "&lt;img src=x&gt;", "&lt;i&gt;Helper", "**return**"] {
            ensure!(page.contains(shown), "{path} lacks {shown}: {page}");
        }
        for absent in ["<img", "<i>Helper", "href=\"javascript", "The bot answered"] {
            ensure!(!page.contains(absent), "{path} contains {absent}: {page}");
        }
    }
    Ok(())
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn reports_count_answers_and_handoffs() -> anyhow::Result<()> {
    let shop = Shop::start(1).await?;
    let bot = shop.set_bot("helper", json!({})).await?;
    let (resolved, handed_off, gave_up) = (shop.visitor().await?, shop.visitor().await?, shop.visitor().await?);
    shop.ask(&resolved, HOURS_QUESTION).await?;
    resolved.close().await?;
    shop.ask(&handed_off, HOURS_QUESTION).await?;
    shop.ask(&handed_off, RETURNS_QUESTION).await?;
    handed_off.request_person().await?;
    shop.ask(&gave_up, HOURS_QUESTION).await?;
    shop.ask(&gave_up, UNKNOWN[0]).await?.expect_suggestions()?;
    gave_up.close().await?;

    let expected = json!({ "id": bot["id"], "name": "helper", "conversations": 3, "answers": 4, "resolved": 1,
            "confirmed": 0, "not_helped": 0, "handed_off": 1 });
    shop.wait_for("/v1/reports/bots", |report| report["partial"] == false && report["bots"] == json!([expected]))
        .await?;
    let list = shop.get("/v1/knowledge").await?;
    let counts =
        items(&list["entries"]).iter().map(|entry| json!([entry["name"], entry["answered"], entry["handed_off"]]));
    ensure!(Value::from_iter(counts) == json!([[HANDBOOK, 0, 0], ["Hours", 3, 0], ["Returns", 1, 1]]), "{list}");
    ensure!(shop.cluster.metric(1, "chat_bot_handoffs_total").await? == 1.0);
    Ok(())
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn erased_question_leaves_review_queue() -> anyhow::Result<()> {
    const REPLY: &str = "Yes, on the top rack.";
    let shop = Shop::start(1).await?;
    shop.set_bot("helper", json!({})).await?;
    let mut visitors = Vec::new();
    for (question, reply) in
        [(UNKNOWN[2], None), ("Is the copper kettle dishwasher safe?", Some(REPLY)), (UNKNOWN[0], Some(REPLY))]
    {
        let visitor = shop.visitor().await?;
        shop.ask(&visitor, question).await?.expect_suggestions()?;
        shop.post(&visitor.path("/takeover"), Value::Null).await?;
        shop.post(&visitor.path("/events"), json!({ "note": { "text": "secret-note" } })).await?;
        if let Some(text) = reply {
            shop.post(&visitor.path("/events"), json!({ "text": text })).await?;
        }
        shop.post(&visitor.path("/close"), json!({})).await?;
        visitors.push(visitor);
    }
    let queue = shop
        .wait_for("/v1/reviews", |queue| queue["groups"][0]["count"] == 2 && queue["groups"][1].is_object())
        .await?;
    let unreplied = &queue["groups"][1]["questions"][0];
    ensure!(unreplied["question"] == UNKNOWN[2] && unreplied["reply"] == "", "{queue}");
    shop.post("/v1/reviews/dismiss", json!({ "ids": [unreplied["id"]] })).await?;

    shop.delete(&format!("/v1/visitors/{}", visitors[1].created.visitor)).await?;
    let queue = shop.get("/v1/reviews").await?;
    ensure!(queue["groups"][0]["count"] == 1 && !queue.to_string().contains("copper"), "{queue}");
    let left = &queue["groups"][0]["questions"][0];
    ensure!(left["question"] == UNKNOWN[0] && left["reply"] == REPLY, "{queue}");

    // The bot learns the reply only when an admin approves it.
    shop.ask_first(UNKNOWN[0]).await?.expect_suggestions()?;
    shop.put("/v1/knowledge/Kettle", json!({ "questions": [left["question"]], "answer": left["reply"] })).await?;
    shop.post("/v1/reviews/dismiss", json!({ "ids": [left["id"]] })).await?;
    ensure!(shop.get("/v1/reviews").await?["groups"] == json!([]));
    shop.wait_for_training().await?;
    shop.ask_first(UNKNOWN[0]).await?.expect_answer("knowledge", REPLY)
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn questions_are_public_only_with_suggestions_on() -> anyhow::Result<()> {
    let shop = Shop::start(1).await?;
    shop.set_bot("helper", json!({})).await?;
    shop.ask_first(RETURNS_QUESTION).await?;
    let get = async || harness::http::get(&shop.cluster.node(1).client, "/v1/sites/shop/suggestions", &[]).await;
    ensure!(get().await?.status == 404);
    shop.put("/v1/appearance", json!({ "suggestions": true })).await?;
    let list = json_of(&get().await?)?;
    let first_questions: Vec<_> = items(&list["entries"]).iter().map(|entry| &entry["questions"][0]).collect();
    ensure!(
        first_questions == [RETURNS_QUESTION, HOURS_QUESTION] && !list.to_string().contains(HOURS_ANSWER),
        "{list}"
    );
    Ok(())
}
