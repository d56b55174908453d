//! Tests the Rust client against a node's HTTPS listener.

use anyhow::ensure;
use everdesk_client::{Config, Connector, Via, http};
use harness::cluster::SITE;
use proto::client::{HistoryFrom, Party};
use tokio::time::timeout;

use super::{TIMEOUT, start_node};

#[tokio::test]
async fn the_rust_client_chats_over_https_with_every_transport() -> anyhow::Result<()> {
    const PASSWORD: &str = "correct horse battery staple";
    let (authority, cluster, server) = start_node(&[]).await?;
    let node = format!("https://{}", server.address);
    let untrusted = http::create_visitor(&node, SITE).await.err().map(|error| error.to_string());
    ensure!(untrusted.as_ref().is_some_and(|error| error.contains("its issuer is not trusted")), "{untrusted:?}");

    let connector = Connector::with_ca(authority.root.as_bytes())?;
    for via in [Via::Ws, Via::Protobuf, Via::Sse, Via::Poll] {
        let visitor = connector.create_visitor(&node, SITE).await?;
        let config = Config::new(vec![node.clone()], visitor.token, Party::Visitor(visitor.visitor));
        let (chat, _items) = connector.start(Config { via, ..config });
        let ack = timeout(TIMEOUT, chat.send(visitor.session, "Hello")).await??;
        let page = timeout(TIMEOUT, chat.history(visitor.session, HistoryFrom::Latest, None)).await??;
        ensure!(page.events.iter().any(|event| event.seq == ack.seq), "{via:?}: {page:?}");
    }

    cluster.add_agent("ann", PASSWORD).await?;
    let login = connector.login(&node, SITE, "ann", PASSWORD).await?;
    ensure!(!connector.keyring_api(&node, &login.token).get().await?.enabled);
    Ok(())
}
