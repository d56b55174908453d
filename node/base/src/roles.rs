//! The roles of agents, as they appear in the API and in backups.

use proto::log::command::AgentRole;
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

/// An agent's role on a site. Each role includes the permissions of the roles before it.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(rename_all = "lowercase")]
#[schema(as = AgentRole)]
pub enum Role {
    /// Can read the site's conversations, but is not assigned any.
    Viewer,
    /// Can be assigned conversations and reply to them.
    Agent,
    /// Can also follow and take over other agents' conversations.
    Supervisor,
    /// Can also change the site's settings.
    Admin,
    /// Can also appoint admins and owners.
    Owner,
}

impl From<AgentRole> for Role {
    fn from(role: AgentRole) -> Role {
        match role {
            AgentRole::Viewer => Role::Viewer,
            AgentRole::Agent => Role::Agent,
            AgentRole::Supervisor => Role::Supervisor,
            AgentRole::Admin => Role::Admin,
            AgentRole::Owner => Role::Owner,
        }
    }
}

impl From<Role> for AgentRole {
    fn from(role: Role) -> AgentRole {
        match role {
            Role::Viewer => AgentRole::Viewer,
            Role::Agent => AgentRole::Agent,
            Role::Supervisor => AgentRole::Supervisor,
            Role::Admin => AgentRole::Admin,
            Role::Owner => AgentRole::Owner,
        }
    }
}
