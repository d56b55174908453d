//! Combines the facts of a visitor's `about` with the stored ones at the shard's leader, because the logged command
//! replaces the whole set.
//! Invariant: an `about` keeps every fact that it omits, while the session has room. Contact details always fit.

use super::actor::SessionArguments;
use chat::limits::FACTS_MAX;
use cluster::router::{ReplyGuard, ReplyTo};
use proto::log::command::Command;
use proto::peer::ShardReply;
use std::collections::BTreeMap;
use tokio_util::task::TaskTracker;

/// The facts that a full session drops last.
const CONTACT_FACTS: [&str; 3] = ["email", "name", "phone"];

/// The commands of one session that can change its facts, until they are applied.
#[derive(Default)]
pub struct FactWrites {
    pending: TaskTracker,
}

impl FactWrites {
    pub fn include(command: &Command) -> bool {
        matches!(
            command,
            Command::SetVisitorInfo { .. } | Command::Customer { .. } | Command::Erase { .. } | Command::Expire { .. }
        )
    }

    /// Returns the command to log. An `about` first waits for the earlier writes, so that it neither drops nor restores
    /// what they changed.
    /// # Errors
    /// The reply for the caller, if this replica cannot read the current facts.
    pub async fn complete(&self, context: &SessionArguments, command: &Command) -> Result<Command, ShardReply> {
        let mut command = command.clone();
        if let Command::SetVisitorInfo { about, .. } = &mut command {
            self.pending.close();
            self.pending.wait().await;
            self.pending.reopen();
            let shard = &context.shard;
            // A replica that does not serve yet may not have applied the writes of the previous leader.
            if shard.serving().is_none() {
                return Err(shard.not_leader());
            }
            let stored = match shard.peek(|state, rows| state.own_facts(rows, context.session)) {
                Ok(facts) => facts,
                Err(error) => return Err(shard.halt(&error.to_string())),
            };
            about.facts = updated(stored, std::mem::take(&mut about.facts));
        }
        Ok(command)
    }

    /// Counts a write as pending until the shard has replied to it.
    pub fn track(&self, reply: ReplyGuard) -> ReplyTo {
        let (sender, result) = tokio::sync::oneshot::channel();
        let reply = reply.into_inner();
        self.pending.spawn(async move { reply.send(result.await.unwrap_or(ShardReply::Unknown)) });
        ReplyTo::Oneshot(sender)
    }
}

/// Returns the facts in the order of their names. An empty value deletes its fact.
fn updated(stored: Vec<(String, String)>, changes: Vec<(String, String)>) -> Vec<(String, String)> {
    let changes = BTreeMap::from_iter(changes);
    let omitted: Vec<_> = stored.into_iter().filter(|(name, _)| !changes.contains_key(name)).collect();
    let mut facts: Vec<_> = changes.into_iter().chain(omitted).filter(|(_, value)| !value.is_empty()).collect();
    // The sort is stable, so the changes stay ahead of the omitted facts.
    facts.sort_by_key(|(name, _)| !CONTACT_FACTS.contains(&name.as_str()));
    facts.truncate(FACTS_MAX);
    facts.sort();
    facts
}

#[cfg(test)]
mod tests {
    use super::*;

    fn facts(pairs: &[(&str, &str)]) -> Vec<(String, String)> {
        pairs.iter().map(|(name, value)| ((*name).to_owned(), (*value).to_owned())).collect()
    }

    #[test]
    fn omitted_facts_stay_and_empty_values_delete() {
        let stored = facts(&[("cart", "2"), ("email", "fay@example.org"), ("language", "en"), ("order", "17")]);
        let changes = facts(&[("cart", ""), ("language", "de"), ("plan", "pro"), ("unknown", "")]);
        let expected = facts(&[("email", "fay@example.org"), ("language", "de"), ("order", "17"), ("plan", "pro")]);
        assert_eq!(updated(stored.clone(), changes), expected);
        assert_eq!(updated(stored.clone(), Vec::new()), stored);
    }

    #[test]
    fn full_session_drops_omitted_facts_first_and_never_the_address() {
        let stored = facts(&[("a", "old"), ("email", "fay@example.org")]);
        let changes = |count: usize| (0..count).map(|at| (format!("z{at:02}"), "new".to_owned())).collect::<Vec<_>>();
        let expected = [facts(&[("email", "fay@example.org")]), changes(FACTS_MAX - 1)].concat();
        for count in [FACTS_MAX - 1, FACTS_MAX] {
            assert_eq!(updated(stored.clone(), changes(count)), expected);
        }
    }
}
