//! A site's email settings, with their defaults.
//! Invariant: missed replies are on unless someone has turned them off, which always leaves a `since_ms`.

use crate::site::site_email_settings;
use node_base::http::problem::Problem;
use node_services::app::App;
use proto::ids::SiteId;
use proto::model::email::EmailRules;
use proto::version::Feature;

/// Default time after which an unread message counts as missed, in seconds.
const MISSED_AFTER_S: u32 = 600;
/// Default time for which messages outside business hours are collected into one email, in seconds.
const FORM_AFTER_S: u32 = 60;

/// The site's name and the rules in effect. `on` applies only to missed replies and `forms_to`. `missed_after_s` is 0
/// while the site has no `base_url`, because these emails need links. `None`: this node does not know the site.
pub fn of(app: &App, site: SiteId) -> Option<(String, EmailRules)> {
    let (name, stored) = site_email_settings(app, site).ok().filter(|(name, _)| !name.is_empty())?;
    let mut rules = with_defaults(stored, app.cluster.has(Feature::Outbox));
    if rules.base_url.is_empty() {
        rules.missed_after_s = 0;
    }
    Some((name, rules))
}

/// The rules that admins see and change.
/// # Errors
/// This node has no copy of the meta group.
pub fn configured(app: &App, site: SiteId) -> Result<EmailRules, Problem> {
    Ok(with_defaults(site_email_settings(app, site)?.1, app.cluster.has(Feature::Outbox)))
}

/// Whether the rules in effect email a reply that its visitor has missed, if the site can send.
pub fn emails_missed_replies(app: &App, site: SiteId) -> bool {
    of(app, site).is_some_and(|(_, rules)| rules.on && rules.missed_after_s > 0)
}

fn with_defaults(mut rules: EmailRules, is_on_by_default: bool) -> EmailRules {
    // No saved row has this value.
    if rules.form_after_s == 0 {
        rules.missed_after_s = MISSED_AFTER_S;
        rules.form_after_s = FORM_AFTER_S;
    }
    rules.on |= is_on_by_default && rules.since_ms == 0;
    rules
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn missed_replies_are_on_unless_they_were_turned_off() {
        let new = with_defaults(EmailRules::default(), true);
        assert!(new.on && new.missed_after_s == MISSED_AFTER_S);
        assert!(!with_defaults(EmailRules::default(), false).on);

        let never_on = EmailRules { missed_after_s: 30, form_after_s: 5, ..EmailRules::default() };
        assert_eq!(with_defaults(never_on.clone(), true), EmailRules { on: true, ..never_on.clone() });
        assert!(!with_defaults(EmailRules { since_ms: 1, ..never_on }, true).on);
    }
}
