//! A visitor who writes to a node with a private CA: `cargo run --release --workspace --example visitor URL CA_FILE`.

use everdesk_client::proto::client::Party;
use everdesk_client::{Config, Connector};

#[tokio::main]
async fn main() -> Result<(), Box<dyn std::error::Error>> {
    let node = std::env::args().nth(1).ok_or("missing the node's URL")?;
    let ca_file = std::env::args().nth(2).ok_or("missing the CA's PEM file")?;
    let connector = Connector::with_ca(&std::fs::read(ca_file)?)?;
    let visitor = connector.create_visitor(&node, "demo").await?;
    let (chat, _items) = connector.start(Config::new(vec![node], visitor.token, Party::Visitor(visitor.visitor)));
    let ack = chat.send(visitor.session, "Hello").await?;
    println!("stored as event {}", ack.seq);
    Ok(())
}
