//! The requests of the pane that shows a conversation. `web/e2e/benchmark-console.e2e.ts` compares them with the real
//! console's.

use super::Console;
use crate::crowd::Activity;

/// How many pages of online visitors the released console searches for one visitor.
const PRESENCE_PAGES_MAX: usize = 5;

impl Console {
    fn loads_details(&self) -> bool {
        self.team.is_on(Activity::Details) && !self.team.is_warming_up.get()
    }

    /// Loads what the pane and the list show of a new conversation.
    pub(super) async fn load_details(&self, session: &str) -> anyhow::Result<()> {
        if !self.loads_details() {
            return Ok(());
        }
        let customer = match self.team.is_released {
            true => format!("/v1/customers/{session}"),
            false => format!("/v1/conversations/{session}/customer"),
        };
        // Opening the pane reloads the conversation. The released console also does that for the assignment.
        if self.team.is_released {
            self.reload(session).await?;
        }
        self.reload(session).await?;
        self.api.get(&customer).await?;
        self.load_presence(session).await?;
        // The list shows which of its visitors are online.
        self.api.get(&format!("/v1/visitors/online?sessions={session}")).await.map(drop)
    }

    pub(super) async fn reload(&self, session: &str) -> anyhow::Result<()> {
        if self.loads_details() {
            self.api.get(&format!("/v1/conversations/{session}")).await?;
        }
        Ok(())
    }

    /// Loads when the next reply is due, which follows each message.
    pub(super) async fn load_deadline(&self, session: &str) -> anyhow::Result<()> {
        if self.loads_details() && (self.team.is_released || self.team.has_sla) {
            self.api.get(&format!("/v1/inbox/lines?sessions={session}")).await?;
        }
        Ok(())
    }

    async fn load_presence(&self, session: &str) -> anyhow::Result<()> {
        if !self.team.is_released {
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
