//! Tests model files and the encoder on running nodes.

use super::*;
use std::path::{Path, PathBuf};

/// A question that only the model file knows.
const FILE_QUESTION: &str = "These boots pinch my toes";

/// Waits until the bot on every node responds to [`FILE_QUESTION`] with this step.
async fn wait_for_step(shop: &Shop, step: &str) -> anyhow::Result<()> {
    let body = json!({ "text": FILE_QUESTION });
    for node in shop.cluster.nodes() {
        let responds = async || {
            let response = call(&node.client, &shop.owner.token, "POST", "/v1/bots/helper/test", Some(&body)).await;
            (json_of(&response.ok()?).ok()?["step"] == step).then_some(())
        };
        wait::until(&format!("node {} uses the step {step}", node.number), DEFAULT_TIMEOUT, responds).await?;
    }
    Ok(())
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn model_file_replaces_training_until_removed() -> anyhow::Result<()> {
    const MODEL: &str = "/v1/bots/helper/model";
    let shop = Shop::start(3).await?;
    shop.set_bot("helper", json!({})).await?;
    wait_for_step(&shop, "suggestions").await?;
    let [questions, out] =
        ["questions.csv", "shop.model"].map(|name| shop.cluster.dir().join(name).display().to_string());
    let rows = format!("{FILE_QUESTION},Returns\nThe coat is too small,Returns\nIs anyone there at noon,Hours\n");
    std::fs::write(&questions, format!("text,label\n{rows}"))?;
    shop.cluster
        .offline(&["knowledge", "train", "--train", &questions, "--out", &out, "--threshold", "0.95"], "")
        .await?;
    let file = std::fs::read(&out)?;
    let bot = json_of(&shop.upload(MODEL, &file).await?)?;
    ensure!(bot["model"]["source"] == "file" && bot["threshold"] == 0.95, "{bot}");
    wait_for_step(&shop, "knowledge").await?;

    let mut flipped = file.clone();
    flipped[file.len() / 2] ^= 1;
    for damaged in [&flipped[..], &file[..file.len() - 1], rows.as_bytes()] {
        let refused = shop.upload(MODEL, damaged).await?;
        ensure!(
            refused.status == 422 && refused.text().contains("model file"),
            "{} {}",
            refused.status,
            refused.text()
        );
    }
    // Answers still come from the entries, but new phrasings do not retrain the model.
    shop.put("/v1/knowledge/Returns", json!({ "questions": [UNKNOWN[0]], "answer": "Send them back." })).await?;
    wait_for_step(&shop, "knowledge").await?;
    shop.ask_first(FILE_QUESTION).await?.expect_answer("knowledge", "Send them back.")?;
    shop.ask_first(UNKNOWN[0]).await?.expect_suggestions()?;

    shop.delete(MODEL).await?;
    wait_for_step(&shop, "suggestions").await?;
    ensure!(shop.get("/v1/bots").await?["bots"][0]["model"]["source"] == "trained");
    shop.ask_first(UNKNOWN[0]).await?.expect_answer("knowledge", "Send them back.")
}

/// Installs a tiny encoder with the name `tiny-SEED` into a data directory, and returns the encoder's folder.
async fn install(cluster: &Cluster, seed: u64, data_dir: &Path) -> anyhow::Result<PathBuf> {
    let source = cluster.dir().join(format!("tiny-{seed}"));
    encoder::testing::write_tiny_model(&source, seed)?;
    let [source, target] = [&*source, data_dir].map(|path| path.display().to_string());
    cluster.offline(&["knowledge", "install-encoder", &source, "--data-dir", &target], "").await?;
    Ok(data_dir.join(encoder::cli::FOLDER))
}

/// Waits until `everdesk status` shows this encoder and the bot uses it, and checks that the bot answers.
async fn expect_encoder(shop: &Shop, name: Option<&str>, has_error: bool) -> anyhow::Result<()> {
    let is_loaded = async || {
        let encoder = shop.cluster.status(1).await.ok()?.raw["encoders"][0].clone();
        (encoder["name"].as_str() == name && encoder["error"].is_string() == has_error).then_some(())
    };
    wait::until(&format!("the encoder is {name:?}, with an error: {has_error}"), DEFAULT_TIMEOUT, is_loaded).await?;
    let status = shop.cluster.command(&["status"], "").await?;
    ensure!(status.contains(name.unwrap_or("words only")), "{status}");
    ensure!(status.contains("cannot be loaded") == has_error, "{status}");
    let is_current = |model: &Value| model["state"] == "ready" && model["encoder"] == name.is_some();
    shop.wait_for("/v1/bots", |list| is_current(&list["bots"][0]["model"])).await?;
    let visitor = shop.visitor().await?;
    shop.ask(&visitor, HOURS_QUESTION).await?.expect_answer("knowledge", HOURS_ANSWER)?;
    // Word matching is not confident about this question, so the encoder runs.
    shop.ask(&visitor, UNKNOWN[0]).await?.expect_suggestions()
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn encoder_changes_without_restart() -> anyhow::Result<()> {
    let shop = Shop::start(1).await?;
    shop.set_bot("helper", json!({})).await?;
    let (cluster, data_dir) = (&shop.cluster, &shop.cluster.node(1).data_dir);
    expect_encoder(&shop, None, false).await?;
    install(cluster, 1, data_dir).await?;
    expect_encoder(&shop, Some("tiny-1"), false).await?;
    let folder = install(cluster, 2, data_dir).await?;
    expect_encoder(&shop, Some("tiny-2"), false).await?;

    // Simulate a copy from another machine that was interrupted in the model file.
    let copy = install(cluster, 3, &cluster.dir().join("elsewhere")).await?;
    let hash = encoder::installed_hash(&copy).context("no encoder")?;
    let [model, tokenizer] = [format!("model-{hash}.onnx"), format!("tokenizer-{hash}.json")];
    std::fs::OpenOptions::new().write(true).open(copy.join(&model))?.set_len(1_000)?;
    for name in [model.as_str(), &tokenizer, "encoder.json"] {
        std::fs::rename(copy.join(name), folder.join(name))?;
    }
    expect_encoder(&shop, Some("tiny-2"), true).await?;
    install(cluster, 3, data_dir).await?;
    expect_encoder(&shop, Some("tiny-3"), false).await?;

    std::fs::remove_dir_all(folder)?;
    expect_encoder(&shop, None, false).await
}
