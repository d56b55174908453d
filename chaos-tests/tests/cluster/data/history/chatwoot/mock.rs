//! A mock with the paging, the field shapes and the failures of Chatwoot's API.

use super::postgres;
use crate::support::*;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use tokio::io::{AsyncBufReadExt, AsyncWriteExt, BufReader};
use tokio::net::TcpListener;
use tokio::task::JoinSet;

pub const TOKEN: &str = "a-chatwoot-token";
/// Conversation N belongs to contact N.
pub const CONVERSATIONS: u64 = 26;
pub const CONTACTS: u64 = 50;
const FILE: &str = "/rails/active_storage/blobs/redirect/abc/my%20invoice.txt";
const ERROR: &str = "500 Internal Server Error";

pub struct Chatwoot {
    pub url: String,
    pub state: Arc<State>,
    _server: JoinSet<anyhow::Result<()>>,
}

#[derive(Default)]
pub struct State {
    /// Until then, conversation 7 fails with its page, conversation 9's messages fail, and a canned reply has a
    /// variable that Everdesk lacks.
    pub is_repaired: AtomicBool,
    /// Takes the contacts from PostgreSQL.
    pub has_database: bool,
}

impl Chatwoot {
    pub async fn start(state: State) -> anyhow::Result<Chatwoot> {
        let listener = TcpListener::bind("127.0.0.1:0").await?;
        let url = format!("http://{}", listener.local_addr()?);
        let state = Arc::new(state);
        let mut server = JoinSet::new();
        server.spawn(serve(listener, state.clone()));
        Ok(Chatwoot { url, state, _server: server })
    }

    pub fn args<'a>(&'a self, token: &'a str) -> [&'a str; 8] {
        ["import", "chatwoot", "--chatwoot-url", &self.url, "--account", "1", "--chatwoot-token", token]
    }
}

/// Serves one request per connection, and throttles the third.
async fn serve(listener: TcpListener, state: Arc<State>) -> anyhow::Result<()> {
    for count in 1_u64.. {
        let mut socket = BufReader::new(listener.accept().await?.0);
        let mut head = String::new();
        while socket.read_line(&mut head).await? > 2 {}
        let target = head.split(' ').nth(1).unwrap_or_default();
        let (status, body) = match (target.strip_prefix("/api/v1/accounts/1/"), head.contains(TOKEN)) {
            _ if count == 3 => ("429 Too Many Requests", String::new()),
            (None, false) if target == FILE => ("302 Found\r\nlocation: /disk", String::new()),
            (None, false) if target == "/disk" => ("200 OK", "total: 5".to_owned()),
            (Some(target), true) => match respond(&state, target).await {
                Ok(body) => ("200 OK", body.to_string()),
                Err(status) => (status, String::new()),
            },
            _ => ("401 Unauthorized", String::new()),
        };
        let length = body.len();
        let response = format!("HTTP/1.1 {status}\r\nconnection: close\r\ncontent-length: {length}\r\n\r\n{body}");
        socket.write_all(response.as_bytes()).await?;
    }
    Ok(())
}

async fn respond(state: &State, target: &str) -> Result<Value, &'static str> {
    let (path, query) = target.split_once('?').unwrap_or((target, ""));
    let parameter = |name: &str| query.split('&').find_map(|pair| pair.strip_prefix(name)?.strip_prefix('='));
    let page: u64 = parameter("page").and_then(|page| page.parse().ok()).unwrap_or(1);
    let ids = |page: u64, size: u64, count: u64| (page - 1) * size + 1..=count.min(page * size);
    let is_broken = !state.is_repaired.load(Ordering::Relaxed);
    let parts: Vec<&str> = path.split('/').collect();
    let id = parts.get(1).and_then(|id| id.parse::<u64>().ok()).unwrap_or(0);
    Ok(match parts[..] {
        ["agents"] => json!([{ "id": 5, "name": "Ann", "email": "Ann@shop.example" }]),
        ["labels"] => json!({ "payload": [{ "title": "vip", "description": null, "color": "#1F93FF" }] }),
        ["inboxes"] => json!({ "payload": [
            { "id": 1, "channel_type": "Channel::Email", "email": "support@shop.example" },
            { "id": 2, "channel_type": "Channel::Email", "email": "Billing@other.example" },
            { "id": 3, "channel_type": "Channel::Email", "email": "sales@shop.example" },
            { "id": 4, "channel_type": "Channel::WebWidget" },
        ] }),
        ["canned_responses"] => json!([
            { "short_code": "say hi", "content": "Hi {{contact.name}},\\\nthis is #{{conversation.id}}" },
            { "short_code": "bye", "content": if is_broken { "{{agent.email}}" } else { "{{agent.name}}" } },
        ]),
        ["contacts"] if state.has_database => postgres::contacts(parameter("sort"), page)
            .await
            .inspect_err(|error| eprintln!("{error}"))
            .or(Err(ERROR))?,
        ["contacts"] => {
            // The contacts have one creation time, and the third page in that order repeats the second.
            let page = if parameter("sort") == Some("created_at") && page == 3 { 2 } else { page };
            json!({ "meta": { "count": CONTACTS }, "payload": ids(page, 15, CONTACTS).map(contact).collect::<Value>() })
        }
        // From version 4.21.0, notes have pages. Earlier versions return an array.
        ["contacts", "1", "notes"] => json!({ "meta": { "total_pages": 2 }, "payload": [note(page)] }),
        ["contacts", "50", "notes"] => json!([note(id)]),
        ["contacts", _, "notes"] => json!([]),
        ["conversations"] if is_broken && page == 1 => return Err(ERROR),
        ["conversations"] if parameter("status") == Some("all") => {
            let payload: Value = ids(page, 25, CONVERSATIONS).map(conversation).collect();
            json!({ "data": { "meta": { "all_count": CONVERSATIONS }, "payload": payload } })
        }
        ["conversations", "7", ..] | ["conversations", "9", "messages"] if is_broken => return Err(ERROR),
        ["conversations", _] if id <= CONVERSATIONS => conversation(id),
        ["conversations", _, "messages"] => json!({ "meta": {}, "payload": messages(id) }),
        _ => return Err("404 Not Found"),
    })
}

fn note(id: u64) -> Value {
    json!({ "id": id, "content": "Call\\\nfirst", "created_at": 1_700_000_003, "user": { "id": 5, "name": "Ann" } })
}

fn contact(id: u64) -> Value {
    json!({ "id": id, "name": format!("Contact {id}"), "email": format!("c{id}@home.example"), "phone_number": null,
        "identifier": null, "blocked": id == 40, "additional_attributes": {}, "custom_attributes": { "seats": id } })
}

/// Conversation 2 is in the second inbox, and 3 in the third.
fn conversation(id: u64) -> Value {
    json!({ "id": id, "status": "resolved", "priority": null, "labels": ["vip"], "custom_attributes": {},
        "inbox_id": if id <= 3 { id } else { 1 }, "additional_attributes": { "mail_subject": "My parcel" },
        "meta": { "sender": contact(id), "channel": "Channel::Email" } })
}

fn messages(conversation: u64) -> Value {
    let file = json!({ "id": 1, "file_type": "file", "data_url": format!("https://chatwoot.example{FILE}") });
    let html = json!({ "full": format!("Where is it?<img src=\"https://chatwoot.example{FILE}\">") });
    let email = json!({ "message_id": format!("{conversation}@home.example"), "html_content": html });
    json!([
        { "id": 1, "message_type": 0, "content": "Where is it?", "created_at": 1_700_000_000, "private": false,
          "content_attributes": { "email": email }, "sender": { "id": conversation, "type": "contact" } },
        { "id": 2, "message_type": 2, "content": "Assigned to Ann", "created_at": 1_700_000_001, "private": false },
        { "id": 3, "message_type": 1, "content": "Hello,\\\nsee below", "created_at": 1_700_000_002, "private": false,
          "sender": { "id": 5, "type": "user", "name": "Ann" }, "attachments": [file] },
    ])
}
