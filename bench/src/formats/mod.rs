//! Compares JSON with Protobuf, and measures the compression of history and transcripts.
//! Invariant: all sizes come from the same conversations, which take place between two Rust clients on a real node.

mod compression;
mod frames;

use std::path::{Path, PathBuf};

use anyhow::{Context, ensure};
use everdesk_client::{Config, http};
use harness::cluster::{Cluster, SITE};
use harness::person::Person;
use proto::client::http::VisitorCreated;
use proto::client::{HistoryFrom, HistoryPage, Party};

use crate::Load;
use crate::guard::measure_in_turns;
use crate::ratios::Ratios;
use crate::target::Target;
use crate::texts::TextKind;

const IN_FLIGHT: usize = 512;

#[derive(Debug, clap::Args)]
pub struct FormatsArgs {
    /// A file with one JSON object per line, each with a `text`.
    #[arg(long, value_name = "FILE")]
    corpus: PathBuf,
    /// Number of conversations.
    #[arg(long, default_value_t = 20, value_parser = clap::value_parser!(u8).range(1..))]
    conversations: u8,
    /// Messages in each conversation. The visitor and the agent take turns.
    #[arg(long, default_value_t = 50, value_parser = clap::value_parser!(u8).range(1..=150))]
    messages: u8,
    /// Number of rounds in which two clusters are started and measured under load. 0 skips this measurement.
    #[arg(long, default_value_t = 3)]
    rounds: usize,
    /// Measured seconds per format and round.
    #[arg(long, default_value_t = 5)]
    secs: u64,
}

struct Conversation {
    visitor: VisitorCreated,
    history: HistoryPage<'static>,
}

/// Runs the measurements and prints the results.
/// # Errors
/// The corpus cannot be read, or a cluster fails.
pub async fn run(args: &FormatsArgs) -> anyhow::Result<()> {
    let texts = sample(&args.corpus, usize::from(args.conversations) * usize::from(args.messages))?;
    let size = texts.iter().map(String::len).sum::<usize>() / texts.len();
    println!(
        "{}: {} texts of {size} bytes on average, {} per conversation",
        args.corpus.display(),
        texts.len(),
        args.messages
    );

    let cluster = Cluster::start(1).await?;
    let (addr, password) = (cluster.node(1).client.clone(), "a password for the benchmark");
    cluster.add_agent("ada", password).await?;
    let login = http::login(&addr, SITE, "ada", password).await?;
    let agent = Person::start(Config::new(vec![addr.clone()], login.token.clone(), Party::Agent(login.agent)));
    let mut conversations = Vec::new();
    for texts in texts.chunks(args.messages.into()) {
        conversations.push(converse(&cluster, &agent, texts).await?);
    }
    compression::report(&addr, &login.token, &conversations).await?;
    drop((agent, cluster));
    frames::report(&conversations);
    if args.rounds > 0 { under_load(args, size).await } else { Ok(()) }
}

/// Returns `count` texts of the corpus in random order, because a corpus that is sorted by topic compresses too well.
fn sample(corpus: &Path, count: usize) -> anyhow::Result<Vec<String>> {
    let file = std::fs::read_to_string(corpus).with_context(|| format!("cannot read {}", corpus.display()))?;
    let text = |line| Some(serde_json::from_str::<serde_json::Value>(line).ok()?["text"].as_str()?.to_owned());
    let mut texts = file.lines().map(text).collect::<Option<Vec<_>>>().context("a line of the corpus has no `text`")?;
    ensure!(texts.len() >= count, "the corpus has fewer than {count} texts");
    fastrand::Rng::with_seed(1).shuffle(&mut texts);
    texts.truncate(count);
    Ok(texts)
}

async fn converse(cluster: &Cluster, agent: &Person, texts: &[String]) -> anyhow::Result<Conversation> {
    let (visitor, person) = Person::visitor(cluster, 0).await?;
    let session = visitor.session;
    let mut head = 0;
    for (text, author) in texts.iter().zip([&person, agent].into_iter().cycle()) {
        head = author.client.send(session, text).await?.seq;
        agent.wait("the assignment", |received| received.assignee(session)).await?;
    }
    // The last text may be the visitor's, and still be on its way to the agent.
    let is_last = |event: &proto::client::Event<'_>| event.session == session && event.seq >= head;
    agent.wait("the last text", |received| received.events.iter().any(is_last).then_some(())).await?;
    agent.client.close(session).await?;
    Ok(Conversation { visitor, history: person.client.history(session, HistoryFrom::Latest, Some(200)).await? })
}

async fn under_load(args: &FormatsArgs, size: usize) -> anyhow::Result<()> {
    println!("\nThree nodes under load, with generated words of {size} bytes:");
    let (levels, secs, text) = (Vec::new(), args.secs, TextKind::Words);
    let json =
        Load { levels, in_flight: None, secs, warmup: 1, sockets: None, size, text, protobuf: false, json: false };
    let protobuf = Load { protobuf: true, ..json.clone() };
    let start = async || anyhow::Ok(Target::Local(Box::new(Cluster::start_as_shipped(3, &[]).await?)));
    let mut rounds = Vec::new();
    for _ in 0..args.rounds {
        let round = measure_in_turns((&start().await?, &protobuf), (&start().await?, &json), IN_FLIGHT).await?;
        println!("Protobuf {}\nJSON     {}", round.0, round.1);
        rounds.push(round);
    }
    println!("Protobuf / JSON: {}", Ratios::of(&rounds));
    Ok(())
}
