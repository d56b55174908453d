//! Decides who may use each route of a site's API.
//! Invariant: anything that is not explicitly allowed is denied.

use crate::audit::Actor;
use crate::auth::credentials::Credential;
use proto::ids::{AgentId, SiteId};
use proto::log::command::{AgentRole, Party, TokenHash};
use proto::model::reader::Reader;

/// What a key may do.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Scope {
    ReadConversations,
    /// Includes changing a customer's address, which then receives the emails about missed messages.
    WriteConversations,
    /// Sends messages, notes and files, but cannot change a customer.
    WriteMessages,
    ReadDesk,
    WriteDesk,
    ReadEvents,
    ReadPeople,
    WritePeople,
    ReadWebhooks,
    WriteWebhooks,
    ReadChannels,
    WriteChannels,
    ReadLlms,
    WriteLlms,
    /// Includes the scopes that read webhooks, channels and LLMs. No route requires it.
    ReadIntegrations,
    /// Includes the scopes that change webhooks, channels and LLMs. No route requires it.
    WriteIntegrations,
    /// Erases everything that is known about visitors.
    ErasePeople,
    ReadAudit,
    ReadReports,
    /// Changes site-wide settings: conversation retention, identity verification and email.
    WriteSettings,
    /// Delivers the replies that visitors send by email. A mail server needs no other scope.
    ReceiveMail,
    ReadPlugins,
    /// A plug-in can read and change conversations, so this scope implies both.
    WritePlugins,
    ReadSources,
    /// A source makes nodes fetch from an address that its creator chooses, and changes the knowledge base.
    WriteSources,
    ReadActions,
    /// An action sends visitors' identities to an address that its creator chooses.
    WriteActions,
    /// An import writes messages in the name of customers and agents, at any time in the past.
    WriteImports,
    /// A rule writes in, transfers and closes conversations.
    WriteAutomations,
    /// For routes that no key may use.
    Nothing,
}

/// Every scope that a key may have, by its name.
pub const SCOPES: [(Scope, &str); 29] = [
    (Scope::ReadConversations, "conversations:read"),
    (Scope::WriteConversations, "conversations:write"),
    (Scope::ReadDesk, "desk:read"),
    (Scope::WriteDesk, "desk:write"),
    (Scope::ReadEvents, "events:read"),
    (Scope::ReadPeople, "people:read"),
    (Scope::WritePeople, "people:write"),
    (Scope::ReadIntegrations, "webhooks:read"),
    (Scope::WriteIntegrations, "webhooks:write"),
    (Scope::ErasePeople, "visitors:erase"),
    (Scope::ReadAudit, "audit:read"),
    (Scope::ReadReports, "reports:read"),
    (Scope::WriteSettings, "settings:write"),
    (Scope::ReceiveMail, "mail:receive"),
    (Scope::ReadPlugins, "plugins:read"),
    (Scope::WritePlugins, "plugins:write"),
    (Scope::ReadWebhooks, "webhook-endpoints:read"),
    (Scope::WriteWebhooks, "webhook-endpoints:write"),
    (Scope::ReadChannels, "channels:read"),
    (Scope::WriteChannels, "channels:write"),
    (Scope::ReadLlms, "llms:read"),
    (Scope::WriteLlms, "llms:write"),
    (Scope::WriteMessages, "messages:write"),
    (Scope::ReadSources, "sources:read"),
    (Scope::WriteSources, "sources:write"),
    (Scope::ReadActions, "actions:read"),
    (Scope::WriteActions, "actions:write"),
    (Scope::WriteImports, "imports:write"),
    (Scope::WriteAutomations, "automations:write"),
];

impl Scope {
    /// The name of the scope; `None` when no key can have it.
    pub fn name(self) -> Option<&'static str> {
        SCOPES.iter().find(|(scope, _)| *scope == self).map(|(_, name)| *name)
    }

    /// The broad scope that includes this one.
    pub fn included_in(self) -> Option<Scope> {
        match self {
            Scope::ReadWebhooks | Scope::ReadChannels | Scope::ReadLlms => Some(Scope::ReadIntegrations),
            Scope::WriteWebhooks | Scope::WriteChannels | Scope::WriteLlms => Some(Scope::WriteIntegrations),
            Scope::WriteMessages => Some(Scope::WriteConversations),
            _ => None,
        }
    }

    fn is_granted_by(self, scopes: &[String]) -> bool {
        let is_listed = self.name().is_some_and(|name| scopes.iter().any(|scope| scope == name));
        is_listed || self.included_in().is_some_and(|broad| broad.is_granted_by(scopes))
    }
}

/// Who may use a route.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Access {
    /// The lowest role of an agent who may use it; `None` when only keys may.
    pub role: Option<AgentRole>,
    /// The scope that a key needs.
    pub scope: Scope,
    /// Excludes the `agent` role, even though lower roles may use the route.
    pub except_agents: bool,
}

impl Access {
    pub fn new(role: AgentRole, scope: Scope) -> Access {
        Access { role: Some(role), scope, except_agents: false }
    }

    /// Excludes the `agent` role, which handles its own conversations but does not monitor those of others.
    pub fn except_agents(self) -> Access {
        Access { except_agents: true, ..self }
    }

    /// The lowest role, as human-readable text.
    pub fn role_text(self) -> String {
        let exception = if self.except_agents { ", not agent" } else { "" };
        self.role.map_or("-".to_owned(), |role| format!("{}{exception}", role_name(role)))
    }

    pub fn allows(self, who: &Who) -> bool {
        match who {
            Who::Agent { role, .. } => {
                let is_excluded = self.except_agents && *role == AgentRole::Agent;
                self.role.is_some_and(|least| *role >= least && !is_excluded)
            }
            Who::Key { scopes, .. } => self.scope.is_granted_by(scopes),
        }
    }

    /// A sentence that describes who may use the route.
    pub fn description(self) -> String {
        let exception = if self.except_agents { " (except the agent role)" } else { "" };
        let least = |role| format!("{} or higher{exception}", role_name(role));
        let role = self.role.map_or("none (API keys only)".to_owned(), least);
        let key = self.scope.name().map_or("none (API keys are not accepted)".to_owned(), |name| format!("`{name}`"));
        format!("Required role: {role}. Required API key scope: {key}.")
    }
}

/// The role's name in documents and bodies.
pub fn role_name(role: AgentRole) -> &'static str {
    match role {
        AgentRole::Viewer => "viewer",
        AgentRole::Agent => "agent",
        AgentRole::Supervisor => "supervisor",
        AgentRole::Admin => "admin",
        AgentRole::Owner => "owner",
    }
}

/// The sender of a request: an agent, or an integration with an API key.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Who {
    Agent { agent: AgentId, role: AgentRole },
    Key { name: String, scopes: Vec<String> },
}

/// The caller and the site of their credential.
#[derive(Debug, Clone)]
pub struct Caller {
    pub site: SiteId,
    pub who: Who,
    /// Differs for each credential.
    pub hash: TokenHash,
    pub credential: Credential,
}

impl Caller {
    /// The reader for every read of conversations that this caller causes.
    pub fn reader(&self) -> Reader {
        match self.who {
            Who::Agent { agent, .. } => Reader::agent(self.site, agent),
            Who::Key { .. } => Reader::key(self.site, &self.hash),
        }
    }

    /// The party as which the caller writes in a session.
    pub fn party(&self) -> Party {
        match self.who {
            Who::Agent { agent, .. } => Party::Agent(agent),
            Who::Key { .. } => Party::System,
        }
    }

    /// The caller's identity in the audit log.
    pub fn actor(&self) -> Actor {
        let (who, role) = match &self.who {
            Who::Agent { agent, role } => (format!("agent:{agent}"), role_name(*role)),
            Who::Key { name, .. } => (format!("key:{name}"), "key"),
        };
        Actor { chain: self.site, who, role }
    }

    /// Whether the caller may read conversations and customers. Otherwise, a write must not return their data.
    pub fn can_read_conversations(&self) -> bool {
        Access::new(AgentRole::Viewer, Scope::ReadConversations).allows(&self.who)
    }

    /// The caller's role. A key counts as a supervisor on the routes that its scopes allow.
    pub fn role(&self) -> AgentRole {
        match self.who {
            Who::Agent { role, .. } => role,
            Who::Key { .. } => AgentRole::Supervisor,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn role_includes_lower_roles_and_key_has_only_its_scopes() {
        let access = Access::new(AgentRole::Supervisor, Scope::ReadEvents);
        let agent = |role| Who::Agent { agent: AgentId(1), role };
        let key = |scopes: &[&str]| Who::Key {
            name: "k".into(),
            scopes: scopes.iter().map(|scope| (*scope).to_owned()).collect(),
        };
        assert!(!access.allows(&agent(AgentRole::Agent)) && access.allows(&agent(AgentRole::Owner)));
        assert!(access.allows(&key(&["desk:read", "events:read"])));
        for scopes in [&[][..], &["events"], &["events:write"], &["*"], &["events:read "], &["EVENTS:READ"]] {
            assert!(!access.allows(&key(scopes)), "{scopes:?}");
        }
        let people = Access::new(AgentRole::Owner, Scope::Nothing);
        let all: Vec<&str> = SCOPES.iter().map(|(_, name)| *name).collect();
        assert!(!people.allows(&key(&all)) && people.allows(&agent(AgentRole::Owner)));
        assert!(!Access { role: None, scope: Scope::ReadDesk, except_agents: false }.allows(&agent(AgentRole::Owner)));
    }

    #[test]
    fn only_the_broad_scopes_include_others() {
        for (scope, name) in SCOPES {
            let key = Who::Key { name: "k".into(), scopes: vec![name.to_owned()] };
            let all = SCOPES.iter().map(|(needed, _)| *needed);
            let granted: Vec<Scope> =
                all.filter(|needed| Access::new(AgentRole::Admin, *needed).allows(&key)).collect();
            let expected = match name {
                "webhooks:read" => vec![scope, Scope::ReadWebhooks, Scope::ReadChannels, Scope::ReadLlms],
                "webhooks:write" => vec![scope, Scope::WriteWebhooks, Scope::WriteChannels, Scope::WriteLlms],
                "conversations:write" => vec![scope, Scope::WriteMessages],
                _ => vec![scope],
            };
            assert_eq!(granted, expected, "{name}");
        }
    }
}
