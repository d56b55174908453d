//! Stores an agent's public profile: a display name and a picture.
//! Invariant: visitors see only the display name, never a login name.

use super::kinds::Kind;
use super::rows::AgentProfileRow;
use super::state::{MetaState, refused};
use proto::ids::{AgentId, SiteId};
use proto::peer::MetaReply;

/// Longest name that visitors see, in bytes of UTF-8.
pub const DISPLAY_NAME_BYTES_MAX: usize = 128;

impl MetaState {
    pub(super) fn set_agent_name(&mut self, site: SiteId, agent: AgentId, name: Option<String>) -> MetaReply {
        let is_name = |name: &String| {
            (1..=DISPLAY_NAME_BYTES_MAX).contains(&name.len())
                && name.trim() == name
                && !name.chars().any(char::is_control)
        };
        if !name.as_ref().is_none_or(is_name) {
            return refused(
                "name: must be 1 to 128 bytes, with no control characters and no leading or trailing spaces",
            );
        }
        self.change_profile(site, agent, |profile| profile.name = name)
    }

    pub(super) fn set_agent_picture(&mut self, site: SiteId, agent: AgentId, picture: Option<u64>) -> MetaReply {
        self.change_profile(site, agent, |profile| profile.picture = picture)
    }

    fn change_profile(&mut self, site: SiteId, agent: AgentId, change: impl FnOnce(&mut AgentProfileRow)) -> MetaReply {
        if self.agents.get(&agent).map(|row| row.site) != Some(site) {
            return refused("no such agent");
        }
        change(self.profiles.entry(agent).or_default());
        self.changed(Kind::Profile, &agent.0.to_be_bytes());
        MetaReply::Done
    }

    /// The name and picture that visitors see for an agent. A removed agent has none.
    pub fn profile(&self, agent: AgentId) -> Option<&AgentProfileRow> {
        self.profiles.get(&agent).filter(|_| !self.is_removed(agent))
    }

    /// The name that visitors see for an agent; `None` when none was set.
    pub fn display_name(&self, agent: AgentId) -> Option<&str> {
        self.profile(agent)?.name.as_deref()
    }
}

#[cfg(test)]
mod tests {
    use super::super::state::tests::cluster;
    use super::*;
    use proto::log::command::{MetaCommand, SiteChange};

    const SITE: SiteId = SiteId(1);

    #[test]
    fn display_name_is_validated_and_survives_a_restart() {
        let mut state = cluster();
        let added = MetaCommand::AddAgent { site: "demo".into(), name: "ann".into(), password: "x".into() };
        let MetaReply::Agent { agent } = state.apply(5, added) else { panic!("no agent") };
        let mut change = |site, change| state.apply(5, MetaCommand::ConfigureSite { site, change });
        let name = |name: &str| SiteChange::AgentName { agent, name: Some(name.into()) };
        assert_eq!(change(SITE, name("Fern")), MetaReply::Done);
        assert_eq!(change(SITE, SiteChange::AgentPicture { agent, picture: Some(7) }), MetaReply::Done);
        for wrong in ["", " Fern", "Fe\nrn", &"x".repeat(DISPLAY_NAME_BYTES_MAX + 1)] {
            assert!(matches!(change(SITE, name(wrong)), MetaReply::Refused { .. }), "{wrong:?}");
        }
        let foreign = SiteChange::AgentName { agent: AgentId(99), name: None };
        assert!(matches!(change(SITE, foreign), MetaReply::Refused { .. }));
        let mut reloaded = MetaState::default();
        for (key, row) in state.rows() {
            reloaded.load(&key, &row.unwrap()).unwrap();
        }
        assert_eq!((reloaded.display_name(agent), reloaded.profiles[&agent].picture), (Some("Fern"), Some(7)));
    }
}
