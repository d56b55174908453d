//! Applies a password link to its account.
//! Invariant: once an admin's link is used, no earlier password, identity or self-saved address gives access to the
//! account.

use super::{LINK_PATH, RESET_SUFFIX, addresses, check};
use crate::members::accounts::change;
use crate::members::change_notice::ChangeNotice;
use node_base::http::problem::Problem;
use node_base::util::secrets::hash_token;
use node_channels::mailer::Changed;
use node_services::app::App;
use node_services::auth::sign_in_store::set_identity;
use node_sockets::calls::meta::propose;
use proto::ids::{AgentId, SiteId};
use proto::log::command::{AccountChange, ChangedBy, MetaCommand, TokenHash};
use serde::{Deserialize, Serialize};

/// A password link and the sign-in method that its holder chose. A sign-in ticket carries this until the second factor
/// is verified.
#[derive(Serialize, Deserialize)]
pub struct LinkUse {
    pub link: String,
    pub method: NewMethod,
}

#[derive(Serialize, Deserialize)]
pub enum NewMethod {
    /// An argon2id hash in PHC form.
    Password(String),
    /// An identity at the site's provider.
    Identity { identity: TokenHash, has_second_factor: bool },
}

impl NewMethod {
    /// How the audit log shows the use of the link.
    pub fn audit_target(&self) -> &'static str {
        match self {
            NewMethod::Password(_) => LINK_PATH,
            NewMethod::Identity { .. } => "/v1/agents/login/sso?setup=sso",
        }
    }
}

impl LinkUse {
    /// Uses up the link, and ends the account's logins.
    /// # Errors
    /// The link is no longer valid, or another agent has the identity.
    pub async fn apply(&self, app: &App) -> Result<(), Problem> {
        let (agent, site, _) = check(app, &self.link).await?;
        let notice = ChangeNotice::prepare(app, agent).await;
        // This runs first, so that a failure leaves the link unused.
        self.replace_methods(app, site, agent).await?;
        let changed = match &self.method {
            NewMethod::Password(password) => {
                let (link, password) = (hash_token(&self.link), password.clone());
                propose(app, MetaCommand::RedeemPasswordLink { link, password }).await?;
                Changed::Password
            }
            NewMethod::Identity { .. } => {
                if self.is_from_admin() {
                    change(app, agent, ChangedBy::Operator, AccountChange::Password(String::new())).await?;
                }
                change(app, agent, ChangedBy::Operator, AccountChange::EndLogins).await?;
                Changed::Methods
            }
        };
        notice.send(app, changed);
        tracing::info!(%agent, "a password link was used");
        // Repeat this step, because an existing login could have added a sign-in method before it was revoked.
        self.replace_methods(app, site, agent).await
    }

    fn is_from_admin(&self) -> bool {
        !self.link.ends_with(RESET_SUFFIX)
    }

    async fn replace_methods(&self, app: &App, site: SiteId, agent: AgentId) -> Result<(), Problem> {
        match self.method {
            NewMethod::Identity { identity, .. } => set_identity(app, site, agent, Some(identity)).await?,
            NewMethod::Password(_) if self.is_from_admin() => set_identity(app, site, agent, None).await?,
            NewMethod::Password(_) => {}
        }
        if self.is_from_admin() { addresses::remove_self_saved(app, agent).await } else { Ok(()) }
    }
}
