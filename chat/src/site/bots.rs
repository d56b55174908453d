//! The bot data in a site's desk shard: the knowledge base revision, the review queue and the token counts.
//! Invariant: the review queue holds only references, so erasing a visitor leaves none of their text here.

use super::resources::counts_of;
use crate::apply::Shard;
use crate::limits::RESOURCE_ITEMS_MAX;
use crate::outcome::{ApplyError, Reply};
use crate::state::rows::Rows;
use proto::ids::{SessionId, SiteId};
use proto::model::bot::BotDesk;
use proto::model::resources::{Item, ItemKind};

const REVISION_NAME: &str = "knowledge";
const DAY_MS: u64 = 86_400_000;

/// A question that a bot could not answer. If an agent replied, that reply has a seq below `closed_seq`.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Review {
    /// The name of the resource. It begins with the time, so the oldest sorts first.
    pub id: String,
    pub session: SessionId,
    pub question_seq: u64,
    pub closed_seq: u64,
}

impl Review {
    /// Reads a resource of the kind `Review`.
    pub fn of(item: Item) -> Option<Review> {
        let session = item.name.split('-').nth(1)?.parse().ok()?;
        let (question_seq, closed_seq) = counts_of(&item.text);
        Some(Review { id: item.name, session, question_seq, closed_seq })
    }
}

impl Shard {
    fn revision(&self, rows: &dyn Rows, site: SiteId) -> Result<u64, ApplyError> {
        let known = self.item_of(rows, site, ItemKind::Revision, REVISION_NAME)?;
        Ok(known.and_then(|item| item.text.parse().ok()).unwrap_or(0))
    }

    /// The revision follows the clock, so that it does not repeat after a site was erased.
    pub(super) fn raise_revision(&mut self, rows: &dyn Rows, site: SiteId) -> Result<(), ApplyError> {
        let revision = self.revision(rows, site)?.saturating_add(1).max(self.work.clock_ms.saturating_mul(1_000));
        self.put_resource(rows, site, ItemKind::Revision, REVISION_NAME.into(), Some(revision.to_string())).map(drop)
    }

    /// Adds a question to the review queue. A full queue drops its oldest.
    pub(crate) fn add_review(
        &mut self,
        rows: &dyn Rows,
        site: SiteId,
        session: SessionId,
        (question_seq, closed_seq): (u64, u64),
    ) -> Result<(), ApplyError> {
        let kind = ItemKind::Review;
        if self.resource_usage(rows, site, kind)?.items >= RESOURCE_ITEMS_MAX {
            // Drop a tenth at a time, so that most mails do not have to read the whole queue.
            let oldest = self.items(rows, site, kind)?.into_iter().take(RESOURCE_ITEMS_MAX as usize / 10);
            self.put_resources(rows, site, kind, oldest.map(|item| (item.name, None)).collect())?;
        }
        let name = format!("{:013}-{session}-{question_seq}", self.work.clock_ms);
        self.put_resource(rows, site, kind, name, Some(format!("[{question_seq},{closed_seq}]"))).map(drop)
    }

    pub(crate) fn count_tokens(
        &mut self,
        rows: &dyn Rows,
        site: SiteId,
        connector: String,
        tokens: u64,
    ) -> Result<Reply, ApplyError> {
        let known = self.item_of(rows, site, ItemKind::TokenCount, &connector)?;
        let used = known.map_or(0, |item| used_today(&item, self.work.clock_ms)).saturating_add(tokens);
        let text = format!("[{},{used}]", self.work.clock_ms / DAY_MS);
        self.put_resource(rows, site, ItemKind::TokenCount, connector, Some(text))
    }

    /// Returns the desk state that bots need. `now_ms` selects the day, because the log's clock does not advance in an
    /// idle shard.
    /// # Errors
    /// `ApplyError` when rows cannot be read.
    pub fn bot_desk(&self, rows: &dyn Rows, site: SiteId, now_ms: u64) -> Result<BotDesk, ApplyError> {
        let (is_closed, sticky_ms) =
            self.read_desk(rows, site, |desk| Ok((desk.closed.is_some(), desk.rules.sticky_ms)))?;
        let counts = match self.resource_usage(rows, site, ItemKind::TokenCount)?.items {
            0 => Vec::new(),
            _ => self.items(rows, site, ItemKind::TokenCount)?,
        };
        let tokens = counts.iter().map(|item| (item.name.clone(), used_today(item, now_ms))).collect();
        Ok(BotDesk { revision: self.revision(rows, site)?, is_closed, sticky_ms, tokens })
    }
}

fn used_today(count: &Item, now_ms: u64) -> u64 {
    let (day, tokens) = counts_of(&count.text);
    if day >= now_ms / DAY_MS { tokens } else { 0 }
}
