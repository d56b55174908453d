//! The rules for a site's settings: how long it keeps conversations, how its visitors prove their identity, and its
//! emails.
//! Invariant: at most two identity keys are valid at a time, so that a new key can replace an old one without a gap.

use super::earlier::OldFeature;
use super::kinds::Kind;
use super::rows::{LoginRules, SiteEmailRow, SiteFilesRow, SiteRulesRow};
use super::state::{MetaState, is_valid_name, refused};
use proto::ids::SiteId;
use proto::log::command::{SecretBytes, SiteChange};
use proto::model::attachment::LARGE_FILE_BYTES_MAX;
use proto::model::email::EmailRules;
use proto::model::expiry::ExpiryKind;
use proto::peer::MetaReply;

/// Maximum retention in days. A retention of 0 means forever.
const RETENTION_DAYS_MAX: u32 = 36_500;
/// Longest time that files stay in the shards before they are moved to the archive, in hours.
const FILES_HOURS_MAX: u32 = 24 * RETENTION_DAYS_MAX;
/// The size of the largest file that a visitor can upload unless the site sets another, in MiB.
const FILE_MIB_DEFAULT: u32 = 25;
const DAY_MS: u64 = 86_400_000;
/// Maximum number of identity keys that are valid at a time.
const KEYS_MAX: usize = 2;
/// Longest address, name or URL in the settings for emails, in bytes.
const EMAIL_TEXT_BYTES_MAX: usize = 254;
/// Longest time that an email waits for more events before it is sent, in seconds.
const EMAIL_AFTER_S_MAX: u32 = 604_800;
/// Length of an identity key in bytes.
const KEY_BYTES: std::ops::RangeInclusive<usize> = 32..=64;

impl MetaState {
    /// How long logins of the site's agents are valid.
    pub fn login_rules(&self, site: SiteId) -> LoginRules {
        self.site_rules.get(&site).and_then(|rules| rules.logins).unwrap_or_default()
    }

    /// Whether the site is closed: it accepts nothing from visitors, and neither agents nor API keys can use it.
    pub fn is_closed(&self, site: SiteId) -> bool {
        self.site_rules.get(&site).is_some_and(|rules| rules.closed)
    }

    /// The size of the largest file that the site's visitors can upload, in MiB.
    pub fn file_mib_max(&self, site: SiteId) -> u32 {
        self.site_files.get(&site).map_or(FILE_MIB_DEFAULT, |row| row.mib_max)
    }

    /// How many days the site keeps conversations; 0 means forever. A shorter retention takes effect one day after it
    /// was set, so that it can be undone before anything is erased. `day_ms` is the length of a day.
    pub fn retention_days(&self, site: SiteId, now_ms: u64, day_ms: u64) -> u32 {
        let days = self.site_configs.get(&site).map_or(0, |config| config.retention_days);
        match self.site_rules.get(&site).and_then(|rules| rules.retention_cut) {
            Some((since_ms, before)) if now_ms < since_ms.saturating_add(day_ms) => before,
            _ => days,
        }
    }

    /// When the site turned on the expiry of this kind of data, in milliseconds since 1970. `None` while it is off.
    pub fn expiry_since_ms(&self, site: SiteId, kind: ExpiryKind) -> Option<u64> {
        let kinds = &self.site_expiries.get(&site)?.kinds;
        kinds.iter().find(|(known, _)| *known == kind).map(|(_, since_ms)| *since_ms)
    }

    /// Days of inactivity after which this kind of data expires, or `None` if it is kept. Like a shorter retention, it
    /// takes effect one day after it was turned on.
    pub fn expiry_days(&self, site: SiteId, kind: ExpiryKind, now_ms: u64, day_ms: u64) -> Option<u32> {
        let is_active = now_ms >= self.expiry_since_ms(site, kind)?.saturating_add(day_ms);
        let days = match kind {
            ExpiryKind::EmptySession => chat::limits::EMPTY_SESSION_DAYS,
            _ => self.retention_days(site, now_ms, day_ms),
        };
        (is_active && days > 0).then_some(days)
    }

    fn set_expiry(&mut self, now_ms: u64, site: SiteId, kind: ExpiryKind, on: bool) -> MetaReply {
        if self.expiry_since_ms(site, kind).is_some() != on {
            let kinds = &mut self.site_expiries.entry(site).or_default().kinds;
            kinds.retain(|(known, _)| *known != kind);
            kinds.extend(on.then_some((kind, now_ms)));
            self.changed(Kind::SiteExpiry, &site.0.to_be_bytes());
        }
        MetaReply::Done
    }

    fn record_retention_change(&mut self, now_ms: u64, site: SiteId, days: u32) {
        if !OldFeature::RetentionChanges.is_in(self.version()) {
            return;
        }
        let effective_days = |days: u32| if days == 0 { u32::MAX } else { days };
        let before = self.site_configs.get(&site).map_or(0, |config| config.retention_days);
        let rules = self.site_rules.entry(site).or_default();
        // Keep the longest retention of the last day, so that a second reduction does not make the first one take
        // effect sooner.
        let longest = match rules.retention_cut {
            Some((since_ms, longest))
                if now_ms < since_ms.saturating_add(DAY_MS) && effective_days(longest) > effective_days(before) =>
            {
                longest
            }
            _ => before,
        };
        let is_shorter = effective_days(days) < effective_days(longest);
        rules.retention_cut = is_shorter.then_some((now_ms, longest));
        self.changed(Kind::SiteRules, &site.0.to_be_bytes());
    }

    pub(super) fn configure_site(&mut self, now_ms: u64, site: SiteId, change: SiteChange) -> MetaReply {
        if !self.sites.contains_key(&site) {
            return refused("no such site");
        }
        if let SiteChange::Retention { days } = change
            && days <= RETENTION_DAYS_MAX
        {
            self.record_retention_change(now_ms, site, days);
        }
        let config = self.site_configs.entry(site).or_default();
        match change {
            SiteChange::Logins { idle_days, age_days } => {
                if idle_days.max(age_days) > RETENTION_DAYS_MAX {
                    return refused("the login lifetime must be 1 to 36500 days, or 0 for no limit");
                }
                let logins = Some(LoginRules { idle_days, age_days });
                return self.change_site_rules(site, |rules| rules.logins = logins);
            }
            SiteChange::Closed { closed } => {
                if closed {
                    self.clear_stored_responses(site);
                }
                return self.change_site_rules(site, |rules| rules.closed = closed);
            }
            SiteChange::KeepLogins { keep } => return self.change_site_rules(site, |rules| rules.keeps_logins = keep),
            SiteChange::Retention { days } | SiteChange::Archive { days } if days > RETENTION_DAYS_MAX => {
                return refused("retention and archive periods must be 1 to 36500 days, or 0 for no limit");
            }
            SiteChange::Retention { days } => config.retention_days = days,
            SiteChange::Archive { days } => config.archive_days = days,
            SiteChange::ArchiveFiles { hours: Some(hours) } if hours > FILES_HOURS_MAX => {
                return refused("the delay before files are archived must be at most 876000 hours");
            }
            SiteChange::ArchiveFiles { hours } => config.archive_files_hours = hours,
            SiteChange::Expiry { kind, on } => return self.set_expiry(now_ms, site, kind, on),
            SiteChange::FileSize { mib } => return self.set_file_size(site, mib),
            SiteChange::WechatFiles { files } => return self.set_wechat_files(site, files),
            SiteChange::Identity { mode } => config.identity = mode,
            SiteChange::IdentityKey { name, secret } => return self.set_identity_key(site, name, secret),
            SiteChange::Email { rules } => return self.set_email_rules(site, rules),
            SiteChange::AgentName { agent, name } => return self.set_agent_name(site, agent, name),
            SiteChange::AgentPicture { agent, picture } => return self.set_agent_picture(site, agent, picture),
        }
        self.changed(Kind::SiteConfig, &site.0.to_be_bytes());
        MetaReply::Done
    }

    fn set_file_size(&mut self, site: SiteId, mib_max: u32) -> MetaReply {
        if !(1..=LARGE_FILE_BYTES_MAX >> 20).contains(&u64::from(mib_max)) {
            return refused("file_mib_max must be 1 to 100");
        }
        self.site_files.insert(site, SiteFilesRow { mib_max });
        self.changed(Kind::SiteFiles, &site.0.to_be_bytes());
        MetaReply::Done
    }

    fn change_site_rules(&mut self, site: SiteId, change: impl FnOnce(&mut SiteRulesRow)) -> MetaReply {
        change(self.site_rules.entry(site).or_default());
        self.changed(Kind::SiteRules, &site.0.to_be_bytes());
        MetaReply::Done
    }

    fn set_email_rules(&mut self, site: SiteId, rules: EmailRules) -> MetaReply {
        let texts = [&rules.forms_to, &rules.sender, &rules.base_url];
        if texts.iter().any(|text| text.len() > EMAIL_TEXT_BYTES_MAX || text.chars().any(char::is_control)) {
            return refused("each email setting must be at most 254 bytes, with no control characters");
        }
        if rules.missed_after_s > EMAIL_AFTER_S_MAX || rules.form_after_s > EMAIL_AFTER_S_MAX {
            return refused("the email delay must be at most one week");
        }
        self.site_emails.insert(site, SiteEmailRow { rules });
        self.changed(Kind::SiteEmail, &site.0.to_be_bytes());
        MetaReply::Done
    }

    fn set_identity_key(&mut self, site: SiteId, name: String, secret: Option<SecretBytes>) -> MetaReply {
        if !is_valid_name(&name) || secret.as_ref().is_some_and(|secret| !KEY_BYTES.contains(&secret.0.len())) {
            return refused("the key name must be 1 to 64 letters, digits or -_.@, and the key must be 32 to 64 bytes");
        }
        let keys = &mut self.identity_keys.entry(site).or_default().keys;
        let known = keys.iter().position(|(known, _)| *known == name);
        match (known, secret) {
            (Some(at), Some(secret)) if keys[at].1 == secret => return MetaReply::Done,
            (Some(_), Some(_)) => {
                return refused("a key with this name already exists: remove it first, or choose another name");
            }
            (Some(at), None) => drop(keys.remove(at)),
            (None, None) => return MetaReply::Done,
            (None, Some(_)) if keys.len() >= KEYS_MAX => {
                return refused("the site already has two keys: remove one first");
            }
            (None, Some(secret)) => keys.push((name, secret)),
        }
        self.changed(Kind::IdentityKeys, &site.0.to_be_bytes());
        MetaReply::Done
    }
}

#[cfg(test)]
mod tests {
    use super::super::state::tests::cluster;
    use super::*;
    use proto::log::command::{IdentityMode, MetaCommand};

    const SITE: SiteId = SiteId(1);

    fn configure(state: &mut MetaState, site: SiteId, change: SiteChange) -> MetaReply {
        state.apply(5, MetaCommand::ConfigureSite { site, change })
    }

    #[test]
    fn shorter_retention_applies_after_a_day_and_can_be_undone() {
        let mut state = cluster();
        state.cluster.as_mut().unwrap().version = 2;
        let set = |state: &mut MetaState, at_ms: u64, days| {
            state.apply(at_ms, MetaCommand::ConfigureSite { site: SITE, change: SiteChange::Retention { days } })
        };
        let kept = |state: &MetaState, at_ms| state.retention_days(SITE, at_ms, DAY_MS);
        set(&mut state, 0, 30);
        assert_eq!((kept(&state, 1), kept(&state, DAY_MS)), (0, 30), "the previous retention was unlimited");
        let later = 10 * DAY_MS;
        set(&mut state, later, 1);
        set(&mut state, later + 5, 2);
        assert_eq!(kept(&state, later + 6), 30);
        assert_eq!(kept(&state, later + 5 + DAY_MS), 2);
        set(&mut state, later + 9, 30);
        assert_eq!(kept(&state, later + 5 + DAY_MS), 30, "the change was undone");
        set(&mut state, later + 10, 90);
        assert_eq!(kept(&state, later + 11), 90, "a longer retention applies immediately");
    }

    #[test]
    fn expiry_applies_after_a_day_and_follows_the_retention() {
        let mut state = cluster();
        let set = |state: &mut MetaState, at_ms: u64, kind, on| {
            state.apply(at_ms, MetaCommand::ConfigureSite { site: SITE, change: SiteChange::Expiry { kind, on } })
        };
        let days = |state: &MetaState, at_ms| ExpiryKind::ALL.map(|kind| state.expiry_days(SITE, kind, at_ms, DAY_MS));
        for kind in [ExpiryKind::Customer, ExpiryKind::EmptySession] {
            set(&mut state, 10, kind, true);
            set(&mut state, 20, kind, true);
        }
        assert_eq!(days(&state, DAY_MS + 9), [None; 4]);
        assert_eq!(days(&state, DAY_MS + 10), [None, None, None, Some(30)], "the site keeps conversations forever");
        configure(&mut state, SITE, SiteChange::Retention { days: 90 });
        set(&mut state, 30, ExpiryKind::EmptySession, false);
        let mut reloaded = MetaState::default();
        for (key, row) in state.rows() {
            reloaded.load(&key, &row.unwrap()).unwrap();
        }
        assert_eq!(days(&reloaded, 2 * DAY_MS), [None, None, Some(90), None]);
    }

    #[test]
    fn file_size_is_validated_and_stored() {
        let mut state = cluster();
        for (mib, expected) in [(0, 25), (101, 25), (1, 1), (100, 100)] {
            let reply = configure(&mut state, SITE, SiteChange::FileSize { mib });
            assert_eq!((reply == MetaReply::Done, state.file_mib_max(SITE)), (mib == expected, expected));
        }
        let mut reloaded = MetaState::default();
        for (key, row) in state.rows() {
            reloaded.load(&key, &row.unwrap()).unwrap();
        }
        assert_eq!((reloaded.file_mib_max(SITE), reloaded.file_mib_max(SiteId(2))), (100, 25));
    }

    #[test]
    fn site_config_is_validated_stored_and_limited_to_two_keys() {
        let mut state = cluster();
        let key = |name: &str, byte: Option<u8>| SiteChange::IdentityKey {
            name: name.to_owned(),
            secret: byte.map(|byte| SecretBytes(vec![byte; 32])),
        };
        assert_eq!(configure(&mut state, SITE, key("one", Some(1))), MetaReply::Done);
        assert_eq!(configure(&mut state, SITE, key("one", Some(1))), MetaReply::Done, "a retry");
        assert!(matches!(configure(&mut state, SITE, key("one", Some(2))), MetaReply::Refused { .. }));
        assert_eq!(configure(&mut state, SITE, key("two", Some(2))), MetaReply::Done);
        assert!(matches!(configure(&mut state, SITE, key("three", Some(3))), MetaReply::Refused { .. }));
        assert_eq!(configure(&mut state, SITE, key("one", None)), MetaReply::Done);
        assert_eq!(configure(&mut state, SITE, key("three", Some(3))), MetaReply::Done);
        assert!(matches!(configure(&mut state, SiteId(9), key("one", Some(1))), MetaReply::Refused { .. }));
        let short = SiteChange::IdentityKey { name: "k".into(), secret: Some(SecretBytes(vec![1; 31])) };
        assert!(matches!(configure(&mut state, SITE, short), MetaReply::Refused { .. }));
        configure(&mut state, SITE, SiteChange::Retention { days: 30 });
        configure(&mut state, SITE, SiteChange::Archive { days: 7 });
        configure(&mut state, SITE, SiteChange::ArchiveFiles { hours: Some(0) });
        let late = SiteChange::ArchiveFiles { hours: Some(FILES_HOURS_MAX + 1) };
        assert!(matches!(configure(&mut state, SITE, late), MetaReply::Refused { .. }));
        configure(&mut state, SITE, SiteChange::Identity { mode: IdentityMode::Required });
        let long = SiteChange::Retention { days: RETENTION_DAYS_MAX + 1 };
        assert!(matches!(configure(&mut state, SITE, long), MetaReply::Refused { .. }));
        let mut reloaded = MetaState::default();
        for (key, row) in state.rows() {
            reloaded.load(&key, &row.unwrap()).unwrap();
        }
        assert_eq!((&reloaded.site_configs, &reloaded.identity_keys), (&state.site_configs, &state.identity_keys));
        assert_eq!(reloaded.site_configs[&SITE].retention_days, 30);
        assert_eq!(reloaded.site_configs[&SITE].archive_days, 7);
        assert_eq!(reloaded.site_configs[&SITE].archive_files_hours, Some(0));
        assert_eq!(reloaded.identity_keys[&SITE].keys.len(), 2);
        assert!(reloaded.without_identity_keys().is_empty());
        // A backup holds no keys.
        reloaded.identity_keys.clear();
        assert_eq!(reloaded.without_identity_keys(), [state.sites[&SITE].name.clone()]);
    }
}
