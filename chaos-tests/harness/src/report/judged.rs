//! Converts the checkers' verdict for the page. Invariant: every excerpt on the page is short enough to read.

use proto::ids::SessionId;
use proto::log::command::Target;

use super::{Verdict, Violation};
use crate::checkers::findings::Findings;
use crate::checkers::verdict;

/// The maximum number of lines of an excerpt on the page.
const EXCERPT_LINES_MAX: usize = 40;

/// The verdict of each check, in the order of the checks.
pub fn verdicts(judged: &verdict::Verdict) -> Vec<Verdict> {
    let violations_of = |name: &'static str| {
        let shown = judged.shown().filter(move |(violation, _)| violation.property == name);
        let violation = shown.map(|(violation, lines)| Violation {
            session: violation.session.as_ref().map(ToString::to_string).unwrap_or_default(),
            text: violation.text.clone(),
            excerpt: lines.iter().take(EXCERPT_LINES_MAX).map(ToString::to_string).collect(),
        });
        violation.collect::<Vec<_>>()
    };
    let to_verdict = |findings: &Findings| Verdict {
        name: findings.property.to_owned(),
        checked: findings.checked,
        violations: violations_of(findings.property),
    };
    judged.properties.iter().map(to_verdict).collect()
}

/// The shard of a session in a cluster with `shards` data shards. `None` if the text is not a session's id.
pub fn shard_of(session: &str, shards: u64) -> Option<u64> {
    let session: SessionId = session.parse().ok()?;
    Some(u64::from(Target::Session(session).shard(u32::try_from(shards).ok()?).0))
}
