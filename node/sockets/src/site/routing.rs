//! A site's routing rules, as the API and other nodes see them.

use crate::conditions::{ConditionView, to_conditions, to_views};
use crate::site::desk::sorted;
use crate::site::hours::HoursView;
use node_base::http::problem::Problem;
use proto::ids::TeamId;
use proto::model::desk::{Route, SiteRules};
use proto::model::ownership::OwnershipRules;
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

/// How a site assigns its conversations.
#[derive(Debug, Clone, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct Rules {
    /// The routing rules. The first rule whose conditions all match is used.
    #[serde(default)]
    #[schema(max_items = 256)]
    pub routes: Vec<RouteView>,
    /// For this many seconds after a conversation, a returning visitor is routed to the same agent first. 0 disables
    /// this.
    #[serde(default)]
    pub sticky_s: u32,
    /// Seconds before a disconnected agent's open conversations return to the queue. 0 disables this.
    #[serde(default = "requeue_s")]
    pub requeue_s: u32,
    /// The business hours. Conversations are not assigned automatically outside them. If not set, the site is always
    /// open.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub hours: Option<HoursView>,
    /// Only between nodes: before format version 7, a site can have ticket ownership off.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(ignore)]
    pub ticket_ownership: Option<bool>,
    /// The limits for tickets. Until an upgrade to format version 7 is finalized, a site that treats tickets like chats
    /// has none.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub ticket_limits: Option<TicketLimits>,
}

/// The limits for tickets: conversations by email or on a messaging channel. An absence counts only while a teammate is online.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct TicketLimits {
    /// An agent is assigned tickets until this many wait for their answer. Default: 5.
    #[schema(minimum = 1, maximum = 10000)]
    pub capacity: u32,
    /// Seconds for which an email waits for its absent owner during business hours. 0 disables this. Default: 14400.
    pub email_requeue_s: u32,
    /// The same for messaging channels. Default: 1800.
    pub messaging_requeue_s: u32,
    /// Days offline after which all of an agent's tickets return to the queue. 0 disables this. Default: 4.
    pub absence_days: u32,
}

/// The default for sites that have not set it.
pub fn requeue_s() -> u32 {
    (chat::limits::REQUEUE_MS / 1_000) as u32
}

#[derive(Debug, Clone, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct RouteView {
    /// The conditions. A rule with no conditions always matches.
    #[serde(default)]
    #[schema(max_items = 32)]
    pub when: Vec<ConditionView>,
    /// The team that gets the conversation, unless the visitor chose one. If omitted, one of the teams with `shares`
    /// enabled gets it.
    #[serde(default)]
    #[schema(value_type = Option<String>, example = "t2")]
    pub team: Option<TeamId>,
    /// Skills that the agent must have.
    #[serde(default)]
    #[schema(max_items = 32)]
    pub skills: Vec<String>,
    /// Conversations with a higher priority are served first.
    #[serde(default)]
    pub priority: u8,
}

impl Rules {
    /// The rules of a site that has not set any.
    pub fn unset() -> Rules {
        Rules {
            routes: Vec::new(),
            sticky_s: 0,
            requeue_s: requeue_s(),
            hours: None,
            ticket_ownership: None,
            ticket_limits: None,
        }
    }

    pub fn of(rules: SiteRules) -> Rules {
        let route =
            |Route { when, team, skills, priority }: Route| RouteView { when: to_views(when), team, skills, priority };
        Rules {
            routes: rules.routes.into_iter().map(route).collect(),
            sticky_s: u32::try_from(rules.sticky_ms / 1_000).unwrap_or(u32::MAX),
            requeue_s: u32::try_from(rules.requeue_ms / 1_000).unwrap_or(u32::MAX),
            hours: rules.hours.map(HoursView::of),
            ..Rules::unset()
        }
    }

    pub fn with_ownership(self, ownership: Option<OwnershipRules>) -> Rules {
        let limits = |OwnershipRules { capacity, email_requeue_s, messaging_requeue_s, absence_days, .. }| {
            TicketLimits { capacity, email_requeue_s, messaging_requeue_s, absence_days }
        };
        Rules { ticket_ownership: ownership.map(|rules| rules.is_on), ticket_limits: ownership.map(limits), ..self }
    }

    /// The rules as the API shows them: `ticket_limits` is present only if agents keep their tickets.
    pub fn for_api(self) -> Rules {
        Rules { ticket_ownership: None, ticket_limits: self.ticket_limits.filter(|_| self.has_ownership()), ..self }
    }

    /// Whether agents keep their tickets. They always do from format version 7.
    pub fn has_ownership(&self) -> bool {
        self.ticket_limits.is_some() && self.ticket_ownership != Some(false)
    }

    pub fn ownership(&self) -> Option<OwnershipRules> {
        let TicketLimits { capacity, email_requeue_s, messaging_requeue_s, absence_days } = self.ticket_limits?;
        Some(OwnershipRules {
            is_on: self.has_ownership(),
            capacity,
            email_requeue_s,
            messaging_requeue_s,
            absence_days,
        })
    }

    pub fn rules(self) -> Result<SiteRules, Problem> {
        let mut routes = Vec::with_capacity(self.routes.len());
        for RouteView { when, team, skills, priority } in self.routes {
            let when =
                to_conditions(&when).ok_or_else(|| Problem::refused("a condition needs exactly one operator"))?;
            routes.push(Route { when, team, skills: sorted(skills), priority });
        }
        let [sticky_ms, requeue_ms] = [self.sticky_s, self.requeue_s].map(|seconds| u64::from(seconds) * 1_000);
        let hours = self.hours.map(HoursView::hours).transpose()?;
        Ok(SiteRules { routes, sticky_ms, requeue_ms, hours })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn api_shows_an_older_leaders_switch_only_through_the_limits() {
        for is_on in [false, true] {
            let sent = Rules::unset().with_ownership(Some(OwnershipRules { is_on, ..OwnershipRules::default() }));
            let sent = serde_json::to_value(sent).unwrap();
            assert_eq!(sent["ticket_ownership"], is_on, "release 0.5.0 reads this field");
            let shown = serde_json::from_value::<Rules>(sent).unwrap().for_api();
            assert_eq!(shown.has_ownership(), is_on);
            let shown = serde_json::to_value(shown).unwrap();
            assert_eq!(shown.get("ticket_ownership"), None);
            assert_eq!(shown.get("ticket_limits").is_some(), is_on);
        }
    }
}
