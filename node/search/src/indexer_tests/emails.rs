//! Tests of searches whose words are spread over an email's headers and its body.

use super::{Node, catch_up};
use crate::answer::answer;
use crate::indexer::ReplicaIndexer;
use crate::tests::{SITE, found};
use proto::ids::{SessionId, VisitorId};
use proto::log::command::{Command, Party};
use proto::model::channel::{ChannelChange, DEVICE};
use proto::model::experiment::Opening;
use proto::model::thread::{EmailAddress, EmailHeaders, EmailPart, EmailSend, NewThread, ThreadChange};
use proto::peer::ShardReply;
use proto::peer::search::SearchRequest;
use proto::version::SERVED_MIN;
use std::time::{Duration, Instant};
use tokio::sync::Semaphore;

const THREAD: SessionId = SessionId(3);

fn farid() -> EmailAddress {
    EmailAddress { address: "f@home.example".into(), name: "Farid".into() }
}

async fn node_with_thread() -> Node {
    let node = Node::start().await;
    node.propose(Command::SetShardVersion { version: SERVED_MIN }).await;
    let new = NewThread {
        visitor: VisitorId(3),
        account: "shop".into(),
        mailbox: "help@shop.example".into(),
        parent: None,
        pin: 3,
        contact: farid(),
        subject: "Warranty claim".into(),
    };
    node.propose(Command::Thread { session: THREAD, site: SITE, change: Box::new(ThreadChange::Open(new)) }).await;
    node
}

/// The cid of each message is its text, with hyphens for spaces.
async fn receive(node: &Node, subject: &str, texts: &[&str]) {
    let part = |text: &&str| EmailPart { cid: text.replace(' ', "-"), text: (*text).into(), attachments: Vec::new() };
    let email = EmailSend {
        from: Party::Visitor,
        device: DEVICE.into(),
        parts: texts.iter().map(part).collect(),
        headers: EmailHeaders {
            from: Some(farid()),
            author: farid().address,
            subject: subject.into(),
            ..EmailHeaders::default()
        },
        reply_to: None,
        html: None,
        recipients: Vec::new(),
        pins: Vec::new(),
        customer_attributes: Vec::new(),
        is_released: false,
        opening: Opening::default(),
    };
    node.propose(Command::SendEmail { session: THREAD, site: SITE, email: Box::new(email) }).await;
}

/// The snippets of a search, with their matches in brackets.
async fn snippets(node: &Node, indexer: &ReplicaIndexer, text: &str) -> Vec<String> {
    let request = SearchRequest {
        site: SITE,
        text: text.into(),
        by: None,
        from_ms: None,
        to_ms: None,
        agent: None,
        team: None,
        label: None,
        standing: None,
        rating: None,
        channel: None,
        after: None,
        limit: 10,
    };
    let reply =
        answer(&node.shard(), Some(indexer.searchable()), &Semaphore::new(1), request.site.into(), &request).await;
    let ShardReply::SearchResults(page) = reply else { panic!("{reply:?}") };
    let mark = |(text, is_found): (String, bool)| if is_found { format!("[{text}]") } else { text };
    page.hits.into_iter().map(|hit| hit.snippet.into_iter().map(mark).collect()).collect()
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn words_of_headers_and_body_find_their_email_once() {
    let node = node_with_thread().await;
    receive(&node, "Warranty claim", &["broken kettle 77103"]).await;
    receive(&node, "Delivery", &["late parcel"]).await;
    let mut indexer = node.indexer();
    drop(catch_up(&mut indexer));
    for (query, expected) in [
        ("warranty 77103", vec!["broken kettle [77103]"]),
        ("77103 Farid", vec!["broken kettle [77103]"]),
        ("\"warranty claim\" \"broken kettle\"", vec!["[broken] [kettle] 77103"]),
        ("77103", vec!["broken kettle [77103]"]),
        ("kettle 77103", vec!["broken [kettle] [77103]"]),
        ("warranty farid", vec!["[Warranty] claim\n[Farid] f@home.example"]),
        ("\"claim broken\"", vec![]),
        ("warranty \"kettle broken\"", vec![]),
        ("warranty parcel", vec![]),
    ] {
        assert_eq!(snippets(&node, &indexer, query).await, expected, "{query}");
    }
    drop(indexer);
    node.cluster.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn recalled_body_leaves_the_document_of_its_headers() {
    let node = node_with_thread().await;
    receive(&node, "Warranty claim", &["secret", "b", "c", "d", "e", "f"]).await;
    let mut indexer = node.indexer();
    let index = catch_up(&mut indexer);
    assert_eq!(snippets(&node, &indexer, "warranty secret").await, ["[secret]"]);

    let change = ChannelChange::Amend { target: "secret".into(), cid: "recall".into(), text: None };
    node.propose(Command::Channel { session: THREAD, site: SITE, account: "shop".into(), change: Box::new(change) })
        .await;
    assert!(snippets(&node, &indexer, "warranty secret").await.is_empty(), "before the index has caught up");
    drop(catch_up(&mut indexer));
    assert!(found(&index, SITE, "warranty secret").is_empty());
    assert_eq!(found(&index, SITE, "warranty").len(), 1, "a visitor's headers stay");
    let later = Instant::now() + Duration::from_secs(1_000);
    indexer.turn(later);
    indexer.turn(later + indexer.purge_after);
    assert!(!index.holds(SITE, "secret"));
    drop((indexer, index));
    node.cluster.stop().await;
}
