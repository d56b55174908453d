//! Adds the sender's name to the messages of platforms that leave it out.
//! Invariant: a lookup never fails a message, and delays it by a second at most.

use crate::{Client, Content, Failure, InboundEvent};
use futures_util::future::{Either, select};
use host::Host;
use parking_lot::Mutex;
use std::collections::BTreeMap;
use std::pin::pin;
use std::time::Duration;

/// Feishu waits 3 s for a callback's response, which may also include a download.
const LOOKUP_TIMEOUT: Duration = Duration::from_secs(1);
/// For how long a node remembers the results of lookups, in milliseconds.
const REMEMBER_MS: u64 = 600_000;
/// For how long no name is looked up after the platform was slow or refused the account, in milliseconds.
const PAUSE_MS: u64 = 30_000;
/// The maximum number of names that a node remembers per account.
const NAMES_MAX: usize = 4_096;

/// An account's recent lookups.
#[derive(Default)]
pub struct NameCache(Mutex<Recent>);

#[derive(Default)]
struct Recent {
    /// By address. A name is empty if the platform has none.
    names: BTreeMap<String, String>,
    expires_ms: u64,
    paused_until_ms: u64,
}

/// After a failure, a later message of the sender adds the name.
pub async fn add(host: &impl Host, client: &Client<'_>, cache: &NameCache, event: &mut InboundEvent) {
    let is_message = matches!(event.content, Content::Message { .. } | Content::Unsupported(_) | Content::Described(_));
    if is_message
        && client.account.platform.spec().has_name_lookup
        && let Some(name) = Box::pin(find(host, client, cache, &event.from.to.address)).await
    {
        event.from.facts.push(("name", name));
    }
}

async fn find(host: &impl Host, client: &Client<'_>, cache: &NameCache, address: &str) -> Option<String> {
    let now_ms = host.now_ms();
    {
        let mut recent = cache.0.lock();
        if now_ms >= recent.expires_ms || recent.names.len() >= NAMES_MAX {
            recent.names.clear();
            recent.expires_ms = now_ms + REMEMBER_MS;
        }
        if recent.names.contains_key(address) || now_ms < recent.paused_until_ms {
            return recent.names.get(address).cloned();
        }
    }
    let found = match select(pin!(client.user_name(address)), pin!(host.sleep(LOOKUP_TIMEOUT))).await {
        Either::Left((Ok(name), _)) => Some(name),
        // This user is not visible to the app.
        Either::Left((Err(Failure::Refused(..)), _)) => Some(String::new()),
        _ => None,
    };
    let mut recent = cache.0.lock();
    match &found {
        Some(name) => recent.names.extend([(address.to_owned(), name.clone())]),
        None => recent.paused_until_ms = now_ms + PAUSE_MS,
    }
    found
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::Sender;
    use crate::check::tests::{assert_calls, fixture};
    use crate::testing::{Fixture, ready};
    use serde_json::json;

    fn name(fixture: &Fixture, cache: &NameCache, user: &str) -> Option<String> {
        let (from, content) = (Sender::new(user), Content::text("hi"));
        let mut event = InboundEvent { from, content, ..InboundEvent::in_group() };
        ready(add(&fixture.host, &fixture.client(), cache, &mut event));
        event.from.facts.pop().map(|(_, name)| name)
    }

    #[test]
    fn a_name_is_looked_up_once_with_the_request_of_the_sdk() {
        let wecom = json!({ "customer_list": [{ "nickname": "青团" }] });
        let feishu = json!({ "code": 0, "data": { "user": { "name": "青团" } } });
        for (platform, user, response) in [("wecom", "u1", wecom), ("feishu", "ou_1", feishu)] {
            let (fixture, cache) = (fixture(platform), NameCache::default());
            fixture.respond_json(200, response);
            for _ in 0..2 {
                assert_eq!(name(&fixture, &cache, user).as_deref(), Some("青团"));
            }
            assert_calls(&fixture, "name");
        }
    }

    #[test]
    fn a_failed_lookup_pauses_all_and_a_later_message_gets_the_name() {
        let (fixture, cache) = (fixture("wecom"), NameCache::default());
        fixture.respond_json(200, json!({ "errcode": -1 }));
        fixture.respond_json(200, json!({ "customer_list": [{ "nickname": "Mia" }] }));
        assert_eq!((name(&fixture, &cache, "u1"), name(&fixture, &cache, "u2")), (None, None));
        fixture.host.state().now_ms += PAUSE_MS;
        assert_eq!(name(&fixture, &cache, "u1").as_deref(), Some("Mia"));
    }
}
