//! Chooses the account through which a password link is emailed.
//! Invariant: whoever saved a mailbox's servers can read what it sends, so it sends only links that they could create.

use node_base::http::problem::Problem;
use node_channels::accounts::LiveAccount;
use node_channels::mailer::{site_email_settings, site_mailbox};
use node_services::app::App;
use node_sockets::calls::meta::read_meta;
use proto::ids::{AgentId, SiteId};
use proto::log::command::AgentRole;
use std::sync::Arc;

/// The ways in which a site can email links.
pub(super) struct LinkRoutes {
    pub base_url: String,
    mailbox: Option<Arc<LiveAccount>>,
    /// The present role of the agent who saved the mailbox's servers, if they are still active.
    saved_by: Option<AgentRole>,
    has_built_in: bool,
}

pub(super) struct LinkRoute<'a> {
    /// Without a slash at its end.
    pub base_url: &'a str,
    /// `None`: the built-in account sends the link.
    pub mailbox: Option<&'a Arc<LiveAccount>>,
}

impl LinkRoutes {
    pub fn read(app: &App, site: SiteId) -> Result<LinkRoutes, Problem> {
        let (_, rules) = site_email_settings(app, site)?;
        let mailbox = site_mailbox(app, site);
        let agent = mailbox.as_ref().and_then(|account| account.settings.servers_saved_by).map(AgentId);
        let saved_by = read_meta(app, |state| Some(state.active_agent(agent?).filter(|row| row.site == site)?.role))?;
        Ok(LinkRoutes { base_url: rules.base_url, mailbox, saved_by, has_built_in: app.mailer.is_some() })
    }

    /// The error is why a link for this role is not emailed.
    pub fn route_for(&self, role: AgentRole) -> Result<LinkRoute<'_>, &'static str> {
        let mailbox = self.mailbox.as_ref().filter(|_| may_read_links(self.saved_by, role));
        if mailbox.is_none() && !self.has_built_in {
            return Err(match self.mailbox {
                Some(_) => "an owner must enter the mailbox's password, or sign in to it, before it sends this link",
                None => "the site has no mailbox that can send",
            });
        }
        if self.base_url.is_empty() {
            return Err("the email settings have no public URL");
        }
        Ok(LinkRoute { base_url: self.base_url.trim_end_matches('/'), mailbox })
    }
}

fn may_read_links(saved_by: Option<AgentRole>, recipient: AgentRole) -> bool {
    saved_by.is_some_and(|role| role == AgentRole::Owner || role >= AgentRole::Admin && role > recipient)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_mailbox_sends_links_only_below_whoever_saved_it() {
        use AgentRole::{Admin, Agent, Owner, Supervisor};
        assert!(may_read_links(Some(Owner), Owner) && may_read_links(Some(Admin), Supervisor));
        assert!(!may_read_links(Some(Admin), Admin) && !may_read_links(Some(Admin), Owner));
        assert!(!may_read_links(Some(Supervisor), Agent) && !may_read_links(None, Agent));
    }
}
