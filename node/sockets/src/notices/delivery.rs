//! Sends push notifications to agents' browsers.
//! Invariant: an agent is notified about a conversation at most once per `COOLDOWN`, and no text is logged or sent
//! unencrypted.

use super::browsers::{self, Browser};
use super::encryption::BrowserKeys;
use super::events::{self, Activity, Kind, Notice, Offers};
use super::is_agent_active;
use super::signature::{SiteKey, Tokens, usable_contact};
use crate::calls::ask::ask_leader;
use crate::push::Hub;
use crate::reads::inbox::{Lines, LinesRequest};
use base64ct::{Base64UrlUnpadded, Encoding};
use cluster::node::ClusterNode;
use cluster::shard::now_ms;
use node_base::util::egress::{Allowed, Egress, EgressClients};
use parking_lot::Mutex;
use proto::ids::{AgentId, SessionId, SiteId};
use proto::log::command::Target;
use proto::model::reader::Reader;
use reqwest::Url;
use reqwest::header::{AUTHORIZATION, CONTENT_ENCODING, CONTENT_TYPE, HeaderMap, HeaderName, HeaderValue};
use serde::Serialize;
use sha2::{Digest, Sha256};
use std::collections::HashMap;
use std::sync::{Arc, Weak};
use std::time::{Duration, Instant};
use tokio::sync::Semaphore;

/// After a notification, an agent gets no other one for the same conversation for this long.
const COOLDOWN: Duration = Duration::from_secs(30);
/// The maximum number of tracked cooldowns. While the table is full, other conversations cause no notifications.
const COOLDOWNS_MAX: usize = 10_000;
/// The maximum number of notifications in flight. Further ones are dropped.
const IN_FLIGHT_MAX: usize = 64;
/// The maximum number of attempts per notification, and the delay between them.
const ATTEMPTS_MAX: u32 = 3;
const RETRY_AFTER: Duration = Duration::from_secs(1);
/// A request is not retried if the push service asks for a longer delay than this.
const PAUSE_MAX: Duration = Duration::from_secs(10);
/// The character limits for a message and a name. A push service accepts at most 4096 bytes.
const TEXT_CHARS_MAX: usize = 160;
const NAME_CHARS_MAX: usize = 80;

/// The data that the console's service worker receives.
#[derive(Serialize)]
struct Payload<'a> {
    kind: Kind,
    session: SessionId,
    /// The name that the visitor gave.
    name: Option<&'a str>,
    text: &'a str,
}

/// Sends notifications. `contact` is the `mailto:` address that push service operators can write to.
struct Sender {
    allowed: Arc<Allowed>,
    clients: Mutex<EgressClients>,
    contact: String,
    tokens: Tokens,
    notified_at: Mutex<HashMap<(AgentId, SessionId), Instant>>,
    permits: Arc<Semaphore>,
}

/// Notifies agents about activity in the shards that this node leads, until the node stops.
pub async fn watch(hub: Weak<Hub>, allowed: Arc<Allowed>, contact: String) {
    let Some(queue) = hub.upgrade().map(|hub| hub.notices.queue.clone()) else { return };
    // A panic releases the queue for the restarted task.
    let mut queue = queue.lock().await;
    let permits = Arc::new(Semaphore::new(IN_FLIGHT_MAX));
    let (clients, notified_at) = (Mutex::default(), Mutex::default());
    let sender = Arc::new(Sender {
        allowed,
        clients,
        contact: usable_contact(contact),
        tokens: Tokens::default(),
        notified_at,
        permits,
    });
    let mut offers = Offers::default();
    while let Some(activity) = queue.recv().await {
        let Some(hub) = hub.upgrade() else { return };
        let notices = match activity {
            Activity::Event { shard, session, event } => events::notices_for_event(&shard, session, &event),
            Activity::Seat { shard, agent } => events::notices_for_seat(&shard, agent, &mut offers),
            Activity::LoggedOut { shard, agent } => {
                if let Ok(Some(view)) = shard.peek(|state, rows| state.agent(rows, agent)) {
                    clean_up(&hub, view.site, agent);
                }
                Vec::new()
            }
        };
        for notice in notices.into_iter().filter(|notice| hub.notices.wants(notice.agent)) {
            sender.begin(&hub, notice);
        }
    }
}

/// Removes the browsers of logins that have ended.
fn clean_up(hub: &Arc<Hub>, site: SiteId, agent: AgentId) {
    let Some(node) = hub.node() else { return };
    hub.spawn(async move {
        if let Some(settings) = browsers::read(&node, site, Some(agent)).await {
            browsers::with_login(&node, site, agent, settings.browsers).await;
        }
    });
}

fn count(result: &'static str) {
    metrics::counter!("chat_push_notices_total", "result" => result).increment(1);
}

impl Sender {
    fn begin(self: &Arc<Self>, hub: &Arc<Hub>, notice: Notice) {
        if self.is_in_cooldown(&notice) {
            return;
        }
        let Some(node) = hub.node() else { return };
        let Ok(permit) = self.permits.clone().try_acquire_owned() else { return count("dropped") };
        let (sender, tasks) = (self.clone(), hub.clone());
        hub.spawn(async move {
            sender.notify_agent(&tasks, &node, notice).await;
            drop(permit);
        });
    }

    fn is_in_cooldown(&self, notice: &Notice) -> bool {
        self.notified_at.lock().get(&(notice.agent, notice.session)).is_some_and(|at| at.elapsed() < COOLDOWN)
    }

    /// Starts the cooldown. Returns true for at most one notification per agent and conversation in `COOLDOWN`.
    fn claim(&self, notice: &Notice) -> bool {
        let mut notified_at = self.notified_at.lock();
        let key = (notice.agent, notice.session);
        if notified_at.get(&key).is_some_and(|at| at.elapsed() < COOLDOWN) {
            return false;
        }
        if notified_at.len() >= COOLDOWNS_MAX {
            notified_at.retain(|_, at| at.elapsed() < COOLDOWN);
        }
        let has_room = notified_at.len() < COOLDOWNS_MAX;
        if has_room {
            notified_at.insert(key, Instant::now());
        }
        has_room
    }

    async fn notify_agent(&self, hub: &Hub, node: &Arc<ClusterNode>, notice: Notice) {
        if is_agent_active(node, notice.agent).await {
            return;
        }
        let Some(settings) = browsers::read(node, notice.site, Some(notice.agent)).await else {
            return count("failed");
        };
        if !settings.browsers.iter().any(|browser| browser.agent == notice.agent) {
            return hub.notices.forget(notice.agent);
        }
        let browsers = browsers::with_login(node, notice.site, notice.agent, settings.browsers).await;
        let site = node.with_meta(|state| state.sites.get(&notice.site).map(|row| row.name.clone())).flatten();
        let client = site.and_then(|site| self.clients.lock().of_site(&site, &self.allowed));
        let (Some(key), Some(client)) = (settings.key, client) else { return count("failed") };
        let text = payload(node, &notice).await;
        if browsers.is_empty() || !self.claim(&notice) {
            return;
        }
        let (client, key, notice, text) = (&client, &key, &notice, &text);
        let sent = browsers.into_iter().map(|browser| async move {
            let result = self.send(client, key, &browser, notice, text).await;
            count(result);
            if result == "gone" {
                browsers::forbid(node, notice.site, browser.agent, &browser.login).await;
            }
        });
        futures_util::future::join_all(sent).await;
    }

    /// Sends a notification to one browser, and returns the metric label for the result.
    async fn send(
        &self,
        client: &Egress,
        key: &SiteKey,
        browser: &Browser,
        notice: &Notice,
        text: &[u8],
    ) -> &'static str {
        let keys = BrowserKeys::parse(&browser.p256dh, &browser.auth);
        let (Some(keys), Ok(url)) = (keys, browser.endpoint.parse::<Url>()) else { return "refused" };
        let Some(body) = client.check_secure(&url).ok().and_then(|()| keys.encrypt(text).ok()) else {
            return "refused";
        };
        for attempt in 1..=ATTEMPTS_MAX {
            let Some(headers) = self.headers(key, &url, notice) else { return "failed" };
            let Err(failed) = client.post(url.clone(), headers, body.clone()).await else { return "sent" };
            match failed.status {
                Some(404 | 410) => return "gone",
                Some(400..=499) if failed.status != Some(429) => {
                    // The endpoint is secret, so only its host is logged.
                    let service = url.host_str().unwrap_or_default();
                    let reason = reason_of(&failed.body);
                    tracing::warn!(service, why = failed.why, reason, "a push service rejected a notification");
                    return "refused";
                }
                _ if attempt == ATTEMPTS_MAX || failed.wait > PAUSE_MAX => break,
                _ => tokio::time::sleep(failed.wait.max(RETRY_AFTER)).await,
            }
        }
        "failed"
    }

    fn headers(&self, key: &SiteKey, url: &Url, notice: &Notice) -> Option<HeaderMap> {
        let authorization = self.tokens.get(key, url, &self.contact, now_ms())?;
        // An offer expires soon. Other notifications can wait until the browser is back online.
        let ttl = if notice.kind == Kind::Offer { "60" } else { "14400" };
        Some(HeaderMap::from_iter([
            (AUTHORIZATION, HeaderValue::from_str(&authorization).ok()?),
            (CONTENT_ENCODING, HeaderValue::from_static("aes128gcm")),
            (CONTENT_TYPE, HeaderValue::from_static("application/octet-stream")),
            (HeaderName::from_static("ttl"), HeaderValue::from_static(ttl)),
            (HeaderName::from_static("urgency"), HeaderValue::from_static("high")),
            // A push service keeps only the latest pending notification for each topic.
            (HeaderName::from_static("topic"), HeaderValue::from_str(&topic(notice.session)).ok()?),
        ]))
    }
}

/// The reason that Apple's service sends with an error, such as `BadJwtToken`. Other text is not logged, because it can
/// contain the endpoint.
fn reason_of(body: &str) -> Option<String> {
    let body: serde_json::Value = serde_json::from_str(body).ok()?;
    body["reason"].as_str().filter(|reason| reason.bytes().all(|byte| byte.is_ascii_alphabetic())).map(str::to_owned)
}

/// Returns a topic for the session that reveals nothing to the push service. RFC 8030, section 5.4 defines the format.
fn topic(session: SessionId) -> String {
    Base64UrlUnpadded::encode_string(&Sha256::digest(session.to_string())[..24])
}

/// Builds the plaintext payload of a notification.
async fn payload(node: &ClusterNode, notice: &Notice) -> Vec<u8> {
    let request = LinesRequest { reader: Reader::agent(notice.site, notice.agent), sessions: vec![notice.session] };
    let found: Option<Lines> = ask_leader(node, node.router.shard_of(Target::Session(notice.session)), &request).await;
    let line = found.and_then(|found| found.lines.into_iter().next());
    let (name, last) = line.map(|line| (line.name, line.text)).unwrap_or_default();
    let name = name.map(|name| truncated(&name, NAME_CHARS_MAX));
    let text = truncated(notice.text.as_deref().unwrap_or(&last), TEXT_CHARS_MAX);
    let payload = Payload { kind: notice.kind, session: notice.session, name: name.as_deref(), text: &text };
    serde_json::to_vec(&payload).expect("a notice is plain data")
}

fn truncated(text: &str, chars_max: usize) -> String {
    text.chars().take(chars_max).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn agent_is_notified_once_per_conversation_and_cooldown() {
        let sender = Sender {
            allowed: Arc::default(),
            clients: Mutex::default(),
            contact: String::new(),
            tokens: Tokens::default(),
            notified_at: Mutex::default(),
            permits: Arc::new(Semaphore::new(1)),
        };
        let notice = |agent, session| Notice {
            site: SiteId(1),
            agent: AgentId(agent),
            session: SessionId(session),
            kind: Kind::Message,
            text: None,
        };
        assert!(!sender.is_in_cooldown(&notice(1, 1)) && sender.claim(&notice(1, 1)));
        assert!(sender.is_in_cooldown(&notice(1, 1)) && !sender.claim(&notice(1, 1)));
        assert!(sender.claim(&notice(1, 2)) && sender.claim(&notice(2, 1)));
    }

    #[test]
    fn only_a_reason_code_is_taken_from_an_error_response() {
        assert_eq!(reason_of(r#"{"reason":"BadJwtToken"}"#).as_deref(), Some("BadJwtToken"));
        assert_eq!([reason_of(r#"{"reason":"no /send/abc"}"#), reason_of("<html>")], [None, None]);
    }

    #[test]
    fn topic_has_the_format_that_push_services_accept() {
        let topic = topic(SessionId(7));
        assert!(topic.len() == 32 && topic.chars().all(|c| c.is_ascii_alphanumeric() || matches!(c, '-' | '_')));
    }
}
