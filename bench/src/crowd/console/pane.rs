//! The requests of the pane that shows a conversation. `web/e2e/benchmark-console.e2e.ts` compares them with the real
//! console's.

use serde_json::Value;

use super::{Build, Console};
use crate::crowd::Activity;

/// How many pages of online visitors the console of release 0.4.0 searches for one visitor.
const PRESENCE_PAGES_MAX: usize = 5;

impl Console {
    fn loads_details(&self) -> bool {
        self.team.is_on(Activity::Details) && !self.team.is_warming_up.get()
    }

    /// Returns the session, and an object with its latest `events`.
    pub(super) async fn load_conversation(&self, session: &str) -> anyhow::Result<(Value, Value)> {
        if self.team.build == Build::Current {
            let path = format!("/v1/conversations/{session}/pane?include=conversation&after=0");
            let mut pane = self.api.get_json(&path).await?;
            return Ok((pane["conversation"].take(), pane));
        }
        let history = self.api.get_json(&format!("/v1/conversations/{session}/events?limit=50")).await?;
        // The assignee is read last, because the visitor may meanwhile have started a conversation with another agent.
        Ok((self.api.get_json(&format!("/v1/conversations/{session}")).await?, history))
    }

    /// Loads what the pane and the list show of a new conversation.
    pub(super) async fn load_details(&self, session: &str, view: &Value) -> anyhow::Result<()> {
        if !self.loads_details() {
            return Ok(());
        }
        if self.team.build == Build::Current {
            let sla = if self.team.has_sla { ",sla" } else { "" };
            let query = format!("include=conversation,customer,ticket,presence{sla}&after={}", view["head"]);
            self.api.get(&format!("/v1/conversations/{session}/pane?{query}")).await?;
        } else {
            self.load_details_separately(session).await?;
        }
        // The list shows which of its visitors are online.
        self.api.get(&format!("/v1/visitors/online?sessions={session}")).await.map(drop)
    }

    async fn load_details_separately(&self, session: &str) -> anyhow::Result<()> {
        let customer = match self.team.build == Build::Release04 {
            true => format!("/v1/customers/{session}"),
            false => format!("/v1/conversations/{session}/customer"),
        };
        // Opening the pane reloads the conversation. Release 0.4.0 also does that for the assignment.
        for _ in 0..=u8::from(self.team.build == Build::Release04) {
            self.api.get(&format!("/v1/conversations/{session}")).await?;
        }
        self.api.get(&customer).await?;
        self.load_presence(session).await
    }

    /// Loads the session again after this event.
    pub(super) async fn reload(&self, session: &str, event: &Value) -> anyhow::Result<()> {
        if self.loads_details() {
            let pane = format!("/pane?include=conversation&after={}", event["seq"]);
            let rest = if self.team.build == Build::Current { pane.as_str() } else { "" };
            self.api.get(&format!("/v1/conversations/{session}{rest}")).await?;
        }
        Ok(())
    }

    /// Loads when the next reply is due, which follows each message.
    pub(super) async fn load_deadline(&self, session: &str) -> anyhow::Result<()> {
        if self.loads_details() && (self.team.build == Build::Release04 || self.team.has_sla) {
            let path = match self.team.build == Build::Current {
                true => format!("/v1/conversations/{session}/pane?include=sla"),
                false => format!("/v1/inbox/lines?sessions={session}"),
            };
            self.api.get(&path).await?;
        }
        Ok(())
    }

    async fn load_presence(&self, session: &str) -> anyhow::Result<()> {
        if self.team.build != Build::Release04 {
            return self.api.get(&format!("/v1/visitors/online?sessions={session}")).await.map(drop);
        }
        let mut after = String::new();
        for _ in 0..PRESENCE_PAGES_MAX {
            // Parsing the page would take much of the load generator's core.
            let page = String::from_utf8(self.api.get(&format!("/v1/visitors/online?limit=200{after}")).await?)?;
            let next = page.rsplit_once(r#""next":""#).and_then(|(_, rest)| rest.split('"').next());
            // The search ends when the agent opens another conversation.
            match next.filter(|next| *next < session && *self.shown.borrow() == session) {
                Some(next) => after = format!("&after={next}"),
                None => break,
            }
        }
        Ok(())
    }
}
