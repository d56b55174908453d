//! Tests the routes with which a supervisor replays recent questions and lets the LLM decide.

use super::*;
use crate::support::add_account;

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn first_questions_skip_greetings_duplicates_and_erased_visitors() -> anyhow::Result<()> {
    const PATH: &str = "/v1/bots/helper/questions";
    let shop = Shop::start(1).await?;
    let mut visitors = Vec::new();
    for lines in [&["Hello!", UNKNOWN[0], UNKNOWN[1]][..], &["hi"], &["does linen shrink"], &[UNKNOWN[2]]] {
        let visitor = shop.visitor().await?;
        for line in lines {
            visitor.send(line).await?;
        }
        visitors.push(visitor);
    }
    shop.set_bot("helper", json!({})).await?;
    let has = |list: &Value, count: usize| items(&list["questions"]).len() == count;
    shop.wait_for(PATH, |list| has(list, 2) && has_item(&list["questions"], UNKNOWN[0])).await?;
    shop.delete(&format!("/v1/visitors/{}", visitors[0].created.visitor)).await?;
    shop.wait_for(PATH, |list| has(list, 1) && !has_item(&list["questions"], UNKNOWN[0])).await.map(drop)
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn supervisor_tries_llm_decides_before_turning_it_on() -> anyhow::Result<()> {
    let (shop, mock) = Shop::with_llm().await?;
    shop.set_bot("helper", json!({ "threshold": 0 })).await?;
    let (_, token) = add_account(&shop.cluster, shop.site, "sue", "supervisor").await?;
    let test = async |llm_decides: bool| {
        let body = json!({ "text": "What is your return policy for shoes?", "llm_decides": llm_decides });
        json_of(&shop.request(&token, "POST", "/v1/bots/helper/test", body).await?)
    };
    mock.answer(&[HANDBOOK], LLM_ANSWER);
    let matched = test(false).await?;
    ensure!(matched["step"] == "knowledge" && matched["entries"] == json!(["Returns"]), "{matched}");
    let decided = test(true).await?;
    ensure!(decided["step"] == "llm" && decided["entries"] == json!([HANDBOOK]), "{decided}");
    ensure!(decided["llm_error"].is_null(), "{decided}");
    mock.respond([Part::Status(503)]);
    let failed = test(true).await?;
    ensure!(failed["llm_error"].to_string().contains("503"), "{failed}");
    ensure!(shop.get("/v1/bots").await?["bots"][0]["llm_decides"] == false);

    let set = json_of(&shop.request(&token, "PUT", "/v1/bots/helper/mode", json!({ "llm_decides": true })).await?)?;
    ensure!(set["llm_decides"] == true && set["llm"] == "main", "{set}");
    Ok(())
}
