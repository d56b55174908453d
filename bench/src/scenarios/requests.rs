//! Counts the requests of a simulated console during one conversation, so that a browser test can compare them with
//! those of the real console.

use std::rc::Rc;
use std::time::Duration;

use anyhow::ensure;
use harness::wait;
use tokio::time::Instant;

use crate::bots::add_site;
use crate::channels::SITE;
use crate::crowd::visitor::{QUESTIONS_PER_CONVERSATION, Script, Visitor};
use crate::crowd::{Outcomes, console};
use crate::target::{Target, TargetArgs};

/// The time in which a console finishes the requests that follow an event.
const SETTLE_TIME: Duration = Duration::from_secs(1);

/// Prints one line of JSON, with a count for each route and frame.
/// # Errors
/// The cluster does not start, or there were errors.
pub async fn run(target: &TargetArgs) -> anyhow::Result<()> {
    let cluster = Box::pin(Target::start_cluster(target)).await?;
    let token = add_site(&cluster, SITE).await?;
    let outcomes = Rc::new(Outcomes::default());
    let consoles = Box::pin(console::start(&cluster, &token, 1, outcomes.clone())).await?;
    let mut visitor = Visitor::connect(&cluster.clients_from(0), Rc::new(Script::text()), outcomes.clone()).await?;
    consoles.end_warm_up();
    wait::pause(SETTLE_TIME).await;
    outcomes.requests.replace(Some(Default::default()));
    for _ in 0..QUESTIONS_PER_CONVERSATION {
        visitor.ask_at(Instant::now()).await;
    }
    visitor.close().await;
    wait::pause(SETTLE_TIME).await;
    println!("{}", serde_json::to_string(&outcomes.requests)?);
    ensure!(outcomes.errors.get() == 0, "the conversation had {} errors", outcomes.errors.get());
    Ok(())
}
