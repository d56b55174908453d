//! Tests end-to-end encrypted conversations on real nodes, with the Rust client as visitor, agent and owner.

use crate::bots::plugin_samples;
use crate::desk::attachments::{get, id_of, upload_status, uploaded};
use crate::support::*;
use everdesk_client::encryption::*;
use everdesk_client::{ClientError, Config, Via};
use proto::client::{Act, ErrorCode, Event, EventKind, HistoryFrom, Party, TransferTo};
use proto::ids::SessionId;
use std::path::Path;

/// Neither text repeats any part of itself, so compression would leave it readable.
const SECRET: &str = "zq7Xk2vB9wLm";
const LABEL: &str = "r4t8y1u6p3hd";

/// A well-formed body that changes nothing, for the tests of access and injection.
pub fn sample_body(operation: &str) -> Option<Value> {
    let key = json!({ "number": 1, "public_key": "", "signature": "", "recovery": "", "previous": "" });
    Some(match operation.rsplit([' ', '-', '_']).next()? {
        "set" => json!({ "enabled": false }),
        "key" => json!({ "suite": "p256", "signing_key": "", "key": key }),
        "device" if operation.contains("add") => json!({ "name": "Laptop", "public_key": "" }),
        "approve" => json!({ "number": 1, "wrapped": "", "signature": "" }),
        _ => return None,
    })
}

struct Site {
    cluster: Cluster,
    token: String,
    owner: KeyringApi,
    signing: SigningKey,
}

struct Agent {
    id: AgentId,
    token: String,
    person: Person,
    device: DeviceKey,
    secrets: SiteSecrets,
}

struct Visitor {
    session: SessionId,
    token: String,
    person: Person,
    keys: VisitorSession,
}

impl Site {
    async fn start(nodes: usize, suite: Suite) -> anyhow::Result<Site> {
        let cluster = Cluster::start(nodes).await?;
        let (_, token) = add_account(&cluster, SITE, "olga", "owner").await?;
        let (owner, signing) = (KeyringApi::new(&cluster.node(1).client, &token), SigningKey::generate(suite));
        ensure!(owner.enable(true).await.is_err(), "encryption needs a key");
        owner.add_key(&signing.next_site_key(&owner.get().await?)?).await?;
        owner.enable(true).await?;
        for node in cluster.members() {
            ensure!(KeyringApi::new(&node.client, &token).get().await?.enabled);
        }
        Ok(Site { cluster, token, owner, signing })
    }

    fn addr(&self) -> &str {
        &self.cluster.node(1).client
    }

    async fn approve(&self, device: &mut DeviceKey) -> anyhow::Result<SiteSecrets> {
        let approval = self.signing.approve(&self.owner.get().await?, &device.fingerprint())?;
        Ok(device.unlock(&self.owner.approve(approval).await?)?)
    }

    /// An online agent with an approved device.
    async fn agent(&self, name: &str, via: Via) -> anyhow::Result<Agent> {
        let (id, token) = add_account(&self.cluster, SITE, name, "agent").await?;
        let api = KeyringApi::new(self.addr(), &token);
        let mut device = DeviceKey::generate(&api.get().await?, id)?;
        ensure!(api.add_device("Laptop", &device).await?.devices.len() == 1, "agents see only their own devices");
        let secrets = self.approve(&mut device).await?;
        let config = Config::new(self.cluster.clients_from(0), token.clone(), Party::Agent(id));
        Ok(Agent { id, token, person: Person::start(Config { via, ..config }), device, secrets })
    }

    async fn visitor(&self) -> anyhow::Result<Visitor> {
        let (new, person) = Person::visitor(&self.cluster, self.cluster.nodes().len() - 1).await?;
        let mut keys = VisitorSession::new(new.session, &self.signing.fingerprint());
        keys.start_conversation(&site_key(self.addr(), SITE).await?)?;
        Ok(Visitor { session: new.session, token: new.token, person, keys })
    }
}

impl Visitor {
    /// Returns the stored event.
    async fn send(&self, message: Plaintext) -> anyhow::Result<Event<'static>> {
        let seq = self.person.client.send_content(self.session, self.keys.encrypt(&message)?).await?.seq;
        Ok(self.person.client.history(self.session, HistoryFrom::After(seq - 1), None).await?.events.remove(0))
    }
}

async fn received(person: &Person, seq: u64) -> anyhow::Result<Event<'static>> {
    person.wait("the event arrives", |state| state.events.iter().find(|event| event.seq == seq).cloned()).await
}

fn is_refused<T>(result: Result<T, ClientError>, code: ErrorCode) -> bool {
    matches!(result, Err(ClientError::Refused(error)) if error.code == code)
}

fn contains_text(path: &Path, text: &str) -> bool {
    match std::fs::read_dir(path) {
        Ok(entries) => entries.flatten().any(|entry| contains_text(&entry.path(), text)),
        Err(_) => std::fs::read(path).is_ok_and(|bytes| String::from_utf8_lossy(&bytes).contains(text)),
    }
}

#[tokio::test]
async fn nodes_never_store_end_to_end_plaintext() -> anyhow::Result<()> {
    let site = Site::start(3, Suite::P256).await?;
    call_ok(&site.cluster, &site.token, "PUT", "/v1/appearance", Some(json!({ "typing_preview": true }))).await?;
    let (ann, mut visitor) = (site.agent("ann", Via::Ws).await?, site.visitor().await?);
    let (session, addr, chat) = (visitor.session, site.addr(), &visitor.person.client);
    ensure!(is_refused(chat.send(session, SECRET).await, ErrorCode::Forbidden));
    ensure!(upload_status(&site.cluster, &visitor.token, SECRET).await? == 422);

    let (file_key, upload) = encrypt_file(Suite::P256, SECRET.as_bytes());
    let id = id_of(&uploaded(addr, &visitor.token, "/v1/attachments?name=encrypted.bin", "k", &upload).await?)?;
    let files = vec![File { id, name: SECRET.into(), media: "text/plain".into(), bytes: 12, key: file_key }];
    visitor.send(Plaintext { files, ..SECRET.into() }).await?;
    let (first, mut keys) = (received(&ann.person, 1).await?, AgentSession::new(session));
    let plain = keys.decrypt(&ann.secrets, &first)?;
    let download = get(addr, "", &first.attachments()[0].url).await?.body;
    ensure!(plain.text == SECRET && plain.files[0].decrypt(Suite::P256, &download)? == SECRET.as_bytes());
    chat.draft(session, SECRET).await?;

    let path = format!("/v1/conversations/{session}");
    let (events, api_key) =
        (format!("{path}/events"), create_key(addr, &site.token, "crm", &["conversations:write"]).await?);
    let proto::client::Content::Encrypted { envelope, .. } = keys.encrypt(&ann.secrets, &SECRET.into())? else {
        anyhow::bail!("not encrypted");
    };
    let sent = call_ok(&site.cluster, &ann.token, "POST", &events, Some(json!({ "encrypted": envelope }))).await?;
    let seq = sent["seq"].as_u64().context("no seq")?;
    ensure!(visitor.keys.decrypt(&received(&visitor.person, seq).await?)?.text == SECRET);
    for (token, body) in [
        (&ann.token, json!({ "text": SECRET })),
        (&ann.token, json!({ "note": { "text": SECRET } })),
        (&ann.token, json!({ "note": { "text": SECRET, "attachments": [id] } })),
        (&ann.token, json!({ "edit": { "of": seq, "text": SECRET } })),
        (&api_key, json!({ "text": SECRET })),
        (&api_key, json!({ "text": SECRET, "choices": ["yes"] })),
    ] {
        let response = call_any(&site.cluster, token, "POST", &events, Some(body)).await?;
        ensure!(response.status == 422 && response.text().contains("end-to-end"), "{}", response.text());
    }
    let rating = Act::Rate { conversation: 1, score: 5, comment: SECRET.into() };
    ensure!(is_refused(chat.act(session, rating).await, ErrorCode::Forbidden));
    ensure!(call_ok(&site.cluster, &ann.token, "GET", &path, None).await?["encrypted"] == true);
    for path in [format!("{path}/transcript"), format!("/v1/inbox/lines?sessions={session}")] {
        ensure!(call_any(&site.cluster, &ann.token, "GET", &path, None).await?.text().contains('🔒'), "{path}");
    }

    // Labels stay readable, which proves that `contains_text` finds stored plaintext.
    ann.person.client.act(session, Act::Label { label: LABEL.into(), on: true }).await?;
    for node in site.cluster.members() {
        wait::until("the label is on disk", DEFAULT_TIMEOUT, async || {
            contains_text(&node.data_dir, LABEL).then_some(())
        })
        .await?;
        ensure!(!contains_text(&node.data_dir, SECRET) && !contains_text(&node.log, SECRET), "node {}", node.number);
    }
    ensure!(ann.person.received.lock().drafts.is_empty());
    Ok(())
}

#[tokio::test]
async fn bots_and_filters_skip_encrypted_conversations() -> anyhow::Result<()> {
    let site = Site::start(1, Suite::P256).await?;
    let put = |path, body| call_ok(&site.cluster, &site.token, "PUT", path, Some(body));
    put("/v1/knowledge/Hours", json!({ "answer": "Nine to five" })).await?;
    put("/v1/bots/helper", json!({})).await?;
    plugin_samples::upload_sample(site.addr(), &site.token, "card-filter").await?;
    put("/v1/plugins/card-filter", json!({ "filter": true })).await?;
    wait_for_bots(&site.cluster, &site.token).await?;

    let (card, ann, visitor) = ("4111 1111 1111 1111", site.agent("ann", Via::Ws).await?, site.visitor().await?);
    let sent = visitor.send(card.into()).await?;
    ann.person.wait("ann is assigned", |state| state.assignee(visitor.session)).await?;
    ensure!(AgentSession::new(visitor.session).decrypt(&ann.secrets, &sent)?.text == card);
    let events = format!("/v1/conversations/{}/events", visitor.session);
    let stored = call_ok(&site.cluster, &site.token, "GET", &events, None).await?.to_string();
    ensure!(!stored.contains("helper"), "{stored}");

    // Without encryption, the filter and the bot both handle the same message.
    site.owner.enable(false).await?;
    let (new, plain) = Person::visitor(&site.cluster, 0).await?;
    plain.client.send(new.session, card).await?;
    let events = format!("/v1/conversations/{}/events", new.session);
    wait::until("the filter and the bot have acted", DEFAULT_TIMEOUT, async || {
        let stored = call_ok(&site.cluster, &site.token, "GET", &events, None).await.ok()?.to_string();
        (stored.contains("helper") && !stored.contains(card)).then_some(())
    })
    .await
}

#[tokio::test]
async fn agent_can_read_earlier_messages_after_a_transfer() -> anyhow::Result<()> {
    let mut site = Site::start(1, Suite::Sm).await?;
    let (ann, mut visitor) = (site.agent("ann", Via::Protobuf).await?, site.visitor().await?);
    let (session, chat) = (visitor.session, &ann.person.client);
    visitor.send("你好".into()).await?;
    let mut keys = AgentSession::new(session);
    keys.decrypt(&ann.secrets, &received(&ann.person, 1).await?)?;
    chat.send_content(session, keys.encrypt(&ann.secrets, &"reply".into())?).await?;
    let note = chat.send_content(session, keys.encrypt_note(&ann.secrets, &"note".into(), Vec::new())?).await?;
    let hidden = received(&visitor.person, note.seq).await?;
    ensure!(hidden.kind == EventKind::Hidden);

    site.cluster.process(1).context("no process")?.terminate(DEFAULT_TIMEOUT).await?;
    site.cluster.run(1).await?;
    let bob = site.agent("bob", Via::Ws).await?;
    wait::until("bob is online", DEFAULT_TIMEOUT, async || {
        chat.transfer(session, TransferTo::Agent(bob.id)).await.ok()
    })
    .await?;
    bob.person.wait("bob is assigned", |state| state.assignee(session).filter(|agent| *agent == bob.id)).await?;
    let (chat, mut keys) = (&bob.person.client, AgentSession::new(session));
    let events = chat.history(session, HistoryFrom::After(0), None).await?.events;
    let texts: Vec<_> = events.iter().filter_map(|event| Some(keys.decrypt(&bob.secrets, event).ok()?.text)).collect();
    ensure!(texts == ["你好", "reply", "note"], "{texts:?}");

    // Turning encryption off affects only the next conversation.
    site.owner.enable(false).await?;
    ensure!(is_refused(chat.send(session, "plain").await, ErrorCode::Forbidden));
    let seq = chat.send_content(session, keys.encrypt(&bob.secrets, &"bye".into())?).await?.seq;
    ensure!(visitor.keys.decrypt(&received(&visitor.person, seq).await?)?.text == "bye");
    chat.close(session).await?;
    visitor.person.client.send(session, "plain").await?;
    Ok(())
}

#[tokio::test]
async fn a_removed_agent_cannot_read_new_conversations() -> anyhow::Result<()> {
    let site = Site::start(1, Suite::P256).await?;
    let (mut ann, mut bob) = (site.agent("ann", Via::Ws).await?, site.agent("bob", Via::Ws).await?);
    let (old, late) = (site.visitor().await?.send("old".into()).await?, site.visitor().await?);
    ensure!(KeyringApi::new(site.addr(), &bob.token).remove_device(1).await.is_err(), "bob removed ann's device");
    call_ok(&site.cluster, &site.token, "DELETE", &format!("/v1/agents/{}", bob.id), None).await?;
    let keyring = site.owner.get().await?;
    ensure!(keyring.rotation_needed && keyring.devices.len() == 1);

    let recovered = SigningKey::recover(Suite::P256, &site.signing.recovery_code())?;
    let keyring = site.owner.add_key(&recovered.next_site_key(&keyring)?).await?;
    ensure!(!keyring.rotation_needed && bob.device.unlock(&keyring).is_err());
    let outdated = late.person.client.send_content(late.session, late.keys.encrypt(&"late".into())?).await;
    ensure!(is_refused(outdated, ErrorCode::Closed));

    let mut new = site.visitor().await?.send("new".into()).await?;
    let read =
        |secrets, event: &Event<'_>| AgentSession::new(event.session).decrypt(secrets, event).map(|plain| plain.text);
    let secrets = site.approve(&mut ann.device).await?;
    ensure!(read(&secrets, &old)? == "old" && read(&secrets, &new)? == "new");
    ensure!(read(&bob.secrets, &old)? == "old" && read(&bob.secrets, &new) == Err(Error::MissingKey));
    let EventKind::Message { encrypted: Some(envelope), .. } = &mut new.kind else { anyhow::bail!("not encrypted") };
    envelope.key = 1;
    ensure!(read(&bob.secrets, &new) == Err(Error::NotAuthentic));
    Ok(())
}

#[tokio::test]
async fn a_keyring_keeps_its_limits_and_its_signing_key() -> anyhow::Result<()> {
    let site = Site::start(1, Suite::P256).await?;
    let keyring = site.owner.get().await?;
    for number in 1..=9 {
        let device = DeviceKey::generate(&keyring, AgentId(1))?;
        for _ in 0..2 {
            ensure!(site.owner.add_device("Laptop", &device).await.is_ok() == (number <= 8));
        }
    }
    let mut foreign = SigningKey::generate(Suite::P256).next_site_key(&Keyring::default())?;
    foreign.key = site.signing.next_site_key(&keyring)?.key;
    ensure!(site.owner.add_key(&foreign).await.is_err());
    let reset = || call(site.addr(), &site.token, "DELETE", "/v1/end-to-end", None);
    ensure!(reset().await?.status == 409);
    site.owner.enable(false).await?;
    ensure!(site_key(site.addr(), SITE).await.is_err());
    ensure!(reset().await?.status == 200 && site.owner.get().await? == Keyring::default());
    Ok(())
}

#[tokio::test]
async fn plugin_transfers_an_encrypted_conversation_but_adds_no_text() -> anyhow::Result<()> {
    let site = Site::start(1, Suite::P256).await?;
    let (ann, visitor) = (site.agent("ann", Via::Ws).await?, site.visitor().await?);
    visitor.send("first".into()).await?;
    ann.person.wait("ann is assigned", |state| state.assignee(visitor.session)).await?;
    let actions = json!({ "actions": [{ "note": SECRET }, { "transfer": {} }] });
    let module = crate::bots::plugins::module("global.get 0", &[actions])?;
    crate::bots::plugins::upload(site.addr(), &site.token, "router", &module).await?;
    call_ok(&site.cluster, &site.token, "PUT", "/v1/plugins/router", Some(json!({ "events": ["message"] }))).await?;
    visitor.send("second".into()).await?;
    let events = format!("/v1/conversations/{}/events", visitor.session);
    let stored = wait::until("the transfer follows its notice", DEFAULT_TIMEOUT, async || {
        let stored = call_ok(&site.cluster, &site.token, "GET", &events, None).await.ok()?.to_string();
        let is_queued = stored.split_once("A plug-in requested a transfer.")?.1.contains("\"queued\"");
        is_queued.then_some(stored)
    })
    .await?;
    ensure!(!stored.contains(SECRET), "{stored}");
    Ok(())
}

#[tokio::test]
async fn deleting_the_keys_closes_encrypted_conversations() -> anyhow::Result<()> {
    let site = Site::start(1, Suite::P256).await?;
    let (ann, visitor) = (site.agent("ann", Via::Ws).await?, site.visitor().await?);
    let (session, chat) = (visitor.session, &visitor.person.client);
    let first = visitor.send("first".into()).await?;
    ann.person.wait("ann is assigned", |state| state.assignee(session)).await?;
    site.owner.enable(false).await?;
    let (other, plain) = Person::visitor(&site.cluster, 0).await?;
    plain.client.send(other.session, "plain").await?;

    call_ok(&site.cluster, &site.token, "DELETE", "/v1/end-to-end", None).await?;
    for (session, is_closed) in [(session, true), (other.session, false)] {
        let view = call_ok(&site.cluster, &site.token, "GET", &format!("/v1/conversations/{session}"), None).await?;
        ensure!((view["state"] == "closed") == is_closed, "{view}");
    }
    ensure!(is_refused(chat.send_content(session, visitor.keys.encrypt(&"late".into())?).await, ErrorCode::Closed));

    let mut keys = AgentSession::new(session);
    keys.decrypt(&ann.secrets, &first)?;
    let proto::client::Content::Encrypted { envelope, .. } =
        keys.encrypt_note(&ann.secrets, &"note".into(), Vec::new())?
    else {
        anyhow::bail!("not encrypted");
    };
    let events = format!("/v1/conversations/{session}/events");
    let note = call_any(&site.cluster, &ann.token, "POST", &events, Some(json!({ "encrypted": envelope }))).await?;
    ensure!((400..500).contains(&note.status), "{}", note.text());
    call_ok(&site.cluster, &ann.token, "POST", &events, Some(json!({ "reopen": { "conversation": 1 } }))).await?;
    ensure!(is_refused(chat.send_content(session, visitor.keys.encrypt(&"later".into())?).await, ErrorCode::Closed));
    chat.send(session, "plain").await?;
    Ok(())
}

#[tokio::test]
async fn new_keys_do_not_revive_a_conversation_under_deleted_ones() -> anyhow::Result<()> {
    let mut site = Site::start(1, Suite::P256).await?;
    let (ann, mut visitor) = (site.agent("ann", Via::Ws).await?, site.visitor().await?);
    let session = visitor.session;
    visitor.send("first".into()).await?;
    ann.person.wait("ann is assigned", |state| state.assignee(session)).await?;
    site.owner.enable(false).await?;
    call_ok(&site.cluster, &site.token, "DELETE", "/v1/end-to-end", None).await?;
    site.signing = SigningKey::generate(Suite::P256);
    site.owner.add_key(&site.signing.next_site_key(&site.owner.get().await?)?).await?;
    site.owner.enable(true).await?;

    let events = format!("/v1/conversations/{session}/events");
    call_ok(&site.cluster, &ann.token, "POST", &events, Some(json!({ "reopen": { "conversation": 1 } }))).await?;
    for text in ["into the reopened conversation", "into a new conversation"] {
        let sent = visitor.person.client.send_content(session, visitor.keys.encrypt(&text.into())?).await;
        ensure!(is_refused(sent, ErrorCode::Closed), "{text}");
    }
    visitor.keys = VisitorSession::new(session, &site.signing.fingerprint());
    visitor.keys.start_conversation(&site_key(site.addr(), SITE).await?)?;
    let (first, second) = (visitor.send("new".into()).await?, visitor.send("again".into()).await?);
    let (bob, mut keys) = (site.agent("bob", Via::Ws).await?, AgentSession::new(session));
    keys.decrypt(&bob.secrets, &first)?;
    keys.decrypt(&bob.secrets, &second)?;
    Ok(())
}
