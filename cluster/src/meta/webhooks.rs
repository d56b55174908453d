//! The rules for webhooks and the secrets that sign their deliveries. The shards track the delivery progress.
//! Invariant: a webhook's number is never reused.

use super::kinds::Kind;
use super::revisions::STALE_REVISION;
use super::rows::{WebhookRow, WebhookSecretRow};
use super::state::{MetaState, is_valid_name, refused};
use proto::ids::{SiteId, WebhookId};
use proto::log::command::SecretBytes;
use proto::model::webhook::WebhookRules;
use proto::peer::MetaReply;

/// Maximum number of webhooks per site.
const PER_SITE_MAX: usize = 16;
/// Maximum number of webhooks per cluster.
const WEBHOOKS_MAX: usize = 1_000;
/// Longest URL, in bytes.
const URL_BYTES_MAX: usize = 2_048;
/// Maximum number of event kinds that one webhook can select.
const KINDS_MAX: usize = 32;
/// Longest name of an event kind, in bytes.
const KIND_BYTES_MAX: usize = 32;
/// How long the delivery of an event may be retried, in seconds: up to a week.
const GIVE_UP_S: std::ops::RangeInclusive<u32> = 1..=604_800;
/// Longest secret, in bytes.
const SECRET_BYTES_MAX: usize = 64;

impl MetaState {
    /// Finds a webhook of a site by its name.
    pub fn webhook_by_name(&self, site: SiteId, name: &str) -> Option<(WebhookId, &WebhookRow)> {
        self.webhooks.iter().find(|(_, row)| row.site == site && row.name == name).map(|(id, row)| (*id, row))
    }

    pub(super) fn put_webhook(
        &mut self,
        site: SiteId,
        name: String,
        rules: WebhookRules,
        secret: SecretBytes,
    ) -> MetaReply {
        let is_strictly_ascending = rules.kinds.windows(2).all(|pair| pair[0] < pair[1]);
        let is_kind = |kind: &String| (1..=KIND_BYTES_MAX).contains(&kind.len());
        if !self.sites.contains_key(&site) {
            return refused("no such site");
        }
        if rules.url.is_empty() || rules.url.len() > URL_BYTES_MAX || rules.url.chars().any(char::is_control) {
            return refused("the webhook URL must be 1 to 2048 bytes");
        }
        if rules.kinds.len() > KINDS_MAX || !is_strictly_ascending || !rules.kinds.iter().all(is_kind) {
            return refused("a webhook can have at most 32 event types, with no duplicates");
        }
        if !GIVE_UP_S.contains(&rules.give_up_s) {
            return refused("the webhook retry period must be 1 to 604800 seconds");
        }
        if let Some(webhook) = self.webhook_by_name(site, &name).map(|(id, _)| id) {
            self.webhooks.insert(webhook, WebhookRow { site, name, rules });
            self.changed(Kind::Webhook, &webhook.0.to_be_bytes());
            // If the creation is retried because its reply was lost, the secret equals the stored one.
            let is_new = self.webhook_secrets.get(&webhook).is_some_and(|row| row.secret == secret);
            return MetaReply::Webhook { webhook, is_new };
        }
        if !is_valid_name(&name) || secret.0.is_empty() || secret.0.len() > SECRET_BYTES_MAX {
            return refused("the webhook name must be 1 to 64 letters, digits or -_.@");
        }
        let site_webhooks = self.webhooks.values().filter(|row| row.site == site).count();
        if site_webhooks >= PER_SITE_MAX || self.webhooks.len() >= WEBHOOKS_MAX {
            return refused("the webhook limit has been reached: remove unused webhooks");
        }
        let Some(cluster) = &mut self.cluster else { return refused("the cluster is not set up yet") };
        let webhook = WebhookId(cluster.next_webhook);
        cluster.next_webhook += 1;
        self.webhooks.insert(webhook, WebhookRow { site, name, rules });
        self.webhook_secrets.insert(webhook, WebhookSecretRow { secret, before: None });
        self.changed(Kind::Cluster, &[]);
        self.changed(Kind::Webhook, &webhook.0.to_be_bytes());
        self.changed(Kind::WebhookSecret, &webhook.0.to_be_bytes());
        MetaReply::Webhook { webhook, is_new: true }
    }

    pub(super) fn put_webhook_if_unchanged(
        &mut self,
        site: SiteId,
        name: String,
        rules: WebhookRules,
        secret: SecretBytes,
        before: Option<&WebhookRules>,
    ) -> MetaReply {
        let stored = self.webhook_by_name(site, &name).map(|(_, row)| &row.rules);
        let is_repeated = stored == Some(&rules);
        if stored != before && !is_repeated {
            return refused(STALE_REVISION);
        }
        self.put_webhook(site, name, rules, secret)
    }

    pub(super) fn set_webhook_secret(
        &mut self,
        webhook: WebhookId,
        secret: SecretBytes,
        before_until_ms: u64,
    ) -> MetaReply {
        if !self.webhooks.contains_key(&webhook) || secret.0.is_empty() || secret.0.len() > SECRET_BYTES_MAX {
            return refused("no such webhook");
        }
        let known = self.webhook_secrets.get(&webhook);
        if known.is_some_and(|row| row.secret == secret) {
            return MetaReply::Done;
        }
        let before = known.map(|row| (row.secret.clone(), before_until_ms));
        self.webhook_secrets.insert(webhook, WebhookSecretRow { secret, before });
        self.changed(Kind::WebhookSecret, &webhook.0.to_be_bytes());
        MetaReply::Done
    }

    pub(super) fn remove_webhook(&mut self, webhook: WebhookId) -> MetaReply {
        self.webhooks.remove(&webhook);
        self.webhook_secrets.remove(&webhook);
        self.changed(Kind::Webhook, &webhook.0.to_be_bytes());
        self.changed(Kind::WebhookSecret, &webhook.0.to_be_bytes());
        MetaReply::Done
    }
}

#[cfg(test)]
mod tests {
    use super::super::state::tests::cluster;
    use super::*;
    use proto::log::command::MetaCommand;

    const SITE: SiteId = SiteId(1);

    fn rules(url: &str) -> WebhookRules {
        WebhookRules { url: url.into(), kinds: Vec::new(), give_up_s: 60, on: true }
    }

    fn put(state: &mut MetaState, name: &str, rules: WebhookRules, secret: u8) -> MetaReply {
        let secret = SecretBytes(vec![secret; 32]);
        state.apply(1, MetaCommand::PutWebhook { site: SITE, name: name.into(), rules, secret })
    }

    #[test]
    fn stale_webhook_updates_are_refused() {
        let mut state = cluster();
        let stored = |is_new| MetaReply::Webhook { webhook: WebhookId(1), is_new };
        for (url, before, secret, expected) in [
            ("a", None, 1, stored(true)),
            ("a", None, 1, stored(true)),
            ("b", None, 2, refused(STALE_REVISION)),
            ("b", Some("a"), 2, stored(false)),
            ("c", Some("a"), 3, refused(STALE_REVISION)),
        ] {
            let secret = SecretBytes(vec![secret; 32]);
            let before = before.map(|url| Box::new(rules(url)));
            let command = MetaCommand::PutWebhookIfUnchanged {
                site: SITE,
                name: "crm".into(),
                rules: rules(url),
                secret,
                before,
            };
            assert_eq!(state.apply(1, command), expected);
        }
    }

    #[test]
    fn webhook_keeps_its_id_and_secret_until_it_is_removed() {
        let mut state = cluster();
        let first = WebhookId(1);
        let created = MetaReply::Webhook { webhook: first, is_new: true };
        for _ in 0..2 {
            assert_eq!(put(&mut state, "crm", rules("https://a.example"), 1), created, "a retry gets the same reply");
        }
        let changed = MetaReply::Webhook { webhook: first, is_new: false };
        assert_eq!(put(&mut state, "crm", rules("https://b.example"), 2), changed);
        assert_eq!(state.webhook_by_name(SITE, "crm").unwrap().1.rules.url, "https://b.example");
        assert_eq!(state.webhook_secrets[&first].secret, SecretBytes(vec![1; 32]));
        let secret = |byte: u8| SecretBytes(vec![byte; 32]);
        let rotate = MetaCommand::SetWebhookSecret { webhook: first, secret: secret(3), before_until_ms: 9 };
        for _ in 0..2 {
            assert_eq!(state.apply(2, rotate.clone()), MetaReply::Done);
            let row = &state.webhook_secrets[&first];
            assert_eq!((&row.secret, row.before.as_ref()), (&secret(3), Some(&(secret(1), 9))));
        }
        let mut reloaded = MetaState::default();
        for (key, row) in state.rows() {
            reloaded.load(&key, &row.unwrap()).unwrap();
        }
        assert_eq!((&reloaded.webhooks, &reloaded.webhook_secrets), (&state.webhooks, &state.webhook_secrets));
        state.apply(3, MetaCommand::RemoveWebhook { webhook: first });
        assert!(state.webhooks.is_empty() && state.webhook_secrets.is_empty());
        let second = MetaReply::Webhook { webhook: WebhookId(2), is_new: true };
        assert_eq!(put(&mut state, "crm", rules("https://a.example"), 1), second);
    }

    #[test]
    fn webhook_limits_are_enforced() {
        let mut state = cluster();
        let good = || rules("https://a.example");
        let kinds = |kinds: &[&str]| kinds.iter().map(|kind| (*kind).to_owned()).collect::<Vec<_>>();
        for (name, wrong) in [
            ("a b", good()),
            ("a", rules("")),
            ("a", rules(&"x".repeat(URL_BYTES_MAX + 1))),
            ("a", WebhookRules { give_up_s: 0, ..good() }),
            ("a", WebhookRules { kinds: kinds(&["note", "closed"]), ..good() }),
            ("a", WebhookRules { kinds: kinds(&["note", "note"]), ..good() }),
            ("a", WebhookRules { kinds: kinds(&[""]), ..good() }),
        ] {
            assert!(matches!(put(&mut state, name, wrong, 1), MetaReply::Refused { .. }), "{name}");
        }
        for n in 0..PER_SITE_MAX {
            assert!(matches!(put(&mut state, &format!("w{n}"), good(), 1), MetaReply::Webhook { .. }));
        }
        assert!(matches!(put(&mut state, "more", good(), 1), MetaReply::Refused { .. }));
        assert!(matches!(put(&mut state, "w0", good(), 2), MetaReply::Webhook { is_new: false, .. }));
        let unknown =
            MetaCommand::PutWebhook { site: SiteId(9), name: "a".into(), rules: good(), secret: SecretBytes(vec![1]) };
        assert!(matches!(state.apply(1, unknown), MetaReply::Refused { .. }));
    }
}
