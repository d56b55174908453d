//! The requests of the pane that shows a conversation. `web/e2e/benchmark-console.e2e.ts` compares them with the real
//! console's.

use std::time::Duration;

use serde_json::Value;

use super::polls::REFRESH_DELAY;
use super::{Build, Console};
use crate::crowd::Activity;

/// For this long, the console opens a chat with what it has loaded for the assignment.
const PRELOAD: Duration = Duration::from_secs(3);

impl Console {
    pub(super) fn loads_details(&self) -> bool {
        self.team.is_on(Activity::Details) && !self.team.is_warming_up.get()
    }

    /// Returns the session, and an object with its latest `events`.
    pub(super) async fn load_conversation(&self, session: &str) -> anyhow::Result<(Value, Value)> {
        if self.team.build == Build::Current {
            let row = if self.loads_details() { ",ticket,presence" } else { "" };
            let path = format!("/v1/conversations/{session}/pane?include=conversation{row}&after=0");
            let mut pane = self.api.get_json(&path).await?;
            return Ok((pane["conversation"].take(), pane));
        }
        let history = self.api.get_json(&format!("/v1/conversations/{session}/events?limit=50")).await?;
        // The assignee is read last, because the visitor may meanwhile have started a conversation with another agent.
        Ok((self.api.get_json(&format!("/v1/conversations/{session}")).await?, history))
    }

    /// Loads what the pane and the list show of a new conversation, whose history took `waited` to load.
    pub(super) async fn load_details(&self, session: &str, view: &Value, waited: Duration) -> anyhow::Result<()> {
        if !self.loads_details() {
            return Ok(());
        }
        let presence = format!("/v1/visitors/online?sessions={session}");
        if self.team.build == Build::Release05 {
            // Opening the pane reloads the conversation.
            self.api.get(&format!("/v1/conversations/{session}")).await?;
            self.api.get(&format!("/v1/conversations/{session}/customer")).await?;
            // The pane and the list each ask whether the visitor is online.
            self.api.get(&presence).await?;
            return self.api.get(&presence).await.map(drop);
        }
        let sla = if self.team.has_sla { ",sla" } else { "" };
        let include = match waited < PRELOAD {
            true => format!("customer{sla}"),
            false => format!("conversation,customer,ticket,presence{sla}&after={}", view["head"]),
        };
        self.api.get(&format!("/v1/conversations/{session}/pane?include={include}")).await?;
        // The list asks for its row's ticket and presence if the pane has not brought them in time.
        if waited > REFRESH_DELAY {
            self.rows_changed.notify_one();
            self.api.get(&presence).await?;
        }
        Ok(())
    }

    /// Loads the session again after this `closed` event, unless the event has all that changes.
    pub(super) async fn reload(&self, session: &str, event: &Value) -> anyhow::Result<()> {
        if !self.loads_details() {
            return Ok(());
        }
        if self.team.build == Build::Release05 {
            self.api.get(&format!("/v1/conversations/{session}")).await?;
        } else if !matches!(event["by"]["kind"].as_str(), Some("visitor" | "agent")) {
            self.rows_changed.notify_one();
            let after = &event["seq"];
            self.api.get(&format!("/v1/conversations/{session}/pane?include=conversation&after={after}")).await?;
        }
        Ok(())
    }

    /// Loads when the next reply is due, which follows each message.
    pub(super) async fn load_deadline(&self, session: &str) -> anyhow::Result<()> {
        if self.loads_details() && self.team.has_sla {
            let path = match self.team.build == Build::Current {
                true => format!("/v1/conversations/{session}/pane?include=sla"),
                false => format!("/v1/inbox/lines?sessions={session}"),
            };
            self.api.get(&path).await?;
        }
        Ok(())
    }
}
