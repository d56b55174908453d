//! An agent that answers every visitor: `cargo run --release --workspace --example bot`.

use everdesk_client::proto::client::{EventKind, Party};
use everdesk_client::{ChatClient, Config, Item, http};

#[tokio::main]
async fn main() -> Result<(), Box<dyn std::error::Error>> {
    let node = "http://127.0.0.1:8080";
    let password = std::env::var("BOT_PASSWORD")?;
    let login = http::login(node, "demo", "bot", &password).await?;
    let (chat, mut items) = ChatClient::start(Config::new(vec![node.into()], login.token, Party::Agent(login.agent)));
    while let Some(item) = items.recv().await {
        let Item::Event(event) = item else { continue };
        if let EventKind::Message { from: Party::Visitor(_), text, .. } = &event.kind {
            chat.enqueue(event.session, format!("You said: {text}")).await?;
        }
    }
    Ok(())
}
