//! Tests what bots still do on a node that sheds load.

use super::*;
use crate::limits::shedding::pin;

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn knowledge_base_answers_while_load_shedding_disables_the_llm() -> anyhow::Result<()> {
    let (shop, mock) = Shop::with_llm().await?;
    let (first, second) = (shop.visitor().await?, shop.visitor().await?);
    mock.answer_slowly()?;
    pin(&shop.cluster, 1).await?;
    let seq = first.send(UNKNOWN[0]).await?;
    mock.wait_for_request(UNKNOWN[0]).await?;
    // The call that is under way stalls for as long as these steps take, which is several frame intervals.
    for level in [2, 3] {
        pin(&shop.cluster, level).await?;
        mock.release();
    }
    shop.outcome(&first, seq).await?.expect_answer("llm", LLM_ANSWER)?;
    ensure!(first.streamed().is_empty(), "{}", first.streamed());

    shop.ask(&second, HOURS_QUESTION).await?.expect_answer("knowledge", HOURS_ANSWER)?;
    shop.ask(&second, UNKNOWN[1]).await?.expect_suggestions()?;
    let assist = shop.request(&shop.owner.token, "POST", &second.path("/assist"), json!({ "task": "draft" })).await?;
    ensure!(assist.status == 503 && mock.requests().len() == 1, "{}", assist.text());
    second.request_person().await?;
    ensure!(shop.handoff_reason(&second).await? == "requested");
    Ok(())
}
