//! Decides which automation rules run at an anchor, and with which actions. An anchor is the event that triggers a rule
//! or, for a rule on elapsed time, the last message. The session's leader proposes each run.
//! Invariant: rules run in order, and each sees what the earlier ones changed.

mod rule;

pub use rule::{Rule, RuleSite};

use crate::{RuleContext, possible_triggers};
use proto::log::command::EventBody;
use proto::model::automation::RuleRun;

/// Whether an event may start one of these rules.
pub fn is_anchor(rules: &[Rule], body: &EventBody) -> bool {
    let triggers = possible_triggers(body);
    rules.iter().any(|rule| triggers.contains(&rule.trigger))
}

/// One pass through a site's rules at one anchor.
pub struct RulePass<'a> {
    remaining: &'a [Rule],
    /// When the next of the passed rules is due, in milliseconds since 1970, or `u64::MAX` if none is.
    pub next_due_ms: u64,
}

impl<'a> RulePass<'a> {
    pub fn new(rules: &'a [Rule]) -> RulePass<'a> {
        RulePass { remaining: rules, next_due_ms: u64::MAX }
    }

    /// The rules that may still run.
    pub fn remaining(&self) -> &'a [Rule] {
        self.remaining
    }

    /// Moves to the first rule that must run now, and returns its run. Call it with a new context after each run.
    /// # Errors
    /// `has_run` failed. It returns whether the rule with this name has run at the context's anchor.
    pub fn next_run<E>(
        &mut self,
        context: &RuleContext,
        site: &impl RuleSite,
        now_ms: u64,
        has_run: impl Fn(&str) -> Result<bool, E>,
    ) -> Result<Option<RuleRun>, E> {
        while let Some(rule) = self.remaining.first() {
            match rule.due_ms(context) {
                Some(due_ms) if due_ms > now_ms => self.next_due_ms = due_ms.min(self.next_due_ms),
                Some(_) if rule.fits_hours(context) => {
                    let actions = rule.actions(site, context);
                    if !actions.is_empty() && !has_run(&rule.name)? {
                        let rule = rule.name.clone();
                        return Ok(Some(RuleRun { rule, anchor: context.anchor, seen: context.seen, actions }));
                    }
                }
                _ => {}
            }
            self.advance();
        }
        Ok(None)
    }

    /// Moves past the rule whose run was returned last. Without this call, that rule is evaluated again.
    pub fn advance(&mut self) {
        self.remaining = self.remaining.get(1..).unwrap_or_default();
    }
}
