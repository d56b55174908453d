//! Runs a worker on each machine that races the others to run the same automation rules on one imported message.
//! Invariant: after any faults, each rule has run at most once, and its action was applied atomically with it.

#[expect(clippy::disallowed_types, reason = "tests inspect the state")]
use chat::UnguardedReads;
use std::sync::Arc;
use std::time::Duration;

use chat::HistoryRange;
use cluster::node::ClusterNode;
use cluster::shard::Shard;
use proto::ids::{SessionId, SiteId, VisitorId};
use proto::log::command::{Command, EventBody, Party, Target};
use proto::model::action::Act;
use proto::model::automation::{RULE, RuleAction, RuleRun};
use proto::model::desk::About;
use proto::model::import::{ImportChange, ImportMessage, ImportPart};
use proto::peer::{ShardCall, ShardReply};

use harness::cluster::SITE;

const RULES: usize = 20;
const PAUSE: Duration = Duration::from_secs(1);
/// No client uses this session, so the checkers never see its events.
pub(super) const SESSION: SessionId = SessionId(2);

/// Runs this node's worker. After a restart, it begins again with the first rule.
pub async fn run(node: Arc<ClusterNode>) {
    let mut next = 0;
    while next < RULES {
        tokio::time::sleep(PAUSE).await;
        let Some(site) = node.with_meta(|state| Some(state.site_by_name(SITE)?.0)).flatten() else { continue };
        let shard = node.router.shard_of(Target::Session(SESSION));
        node.router.call(shard, ShardCall::Propose(import(site))).await;
        let run = RuleRun { rule: name_of(next), anchor: 1, seen: 1, actions: vec![RuleAction::Note(name_of(next))] };
        let command = Command::RunRule { session: SESSION, site, run: Box::new(run) };
        if node.router.call(shard, ShardCall::Propose(command)).await == ShardReply::Done {
            next += 1;
        }
    }
}

fn name_of(rule: usize) -> String {
    format!("rule {rule}")
}

fn import(site: SiteId) -> Command {
    let message = ImportMessage {
        cid: "1".to_owned(),
        at_ms: 1,
        from: Party::Visitor,
        is_note: false,
        text: "Hello".to_owned(),
        attachments: Vec::new(),
        headers: None,
    };
    let part = ImportPart {
        visitor: VisitorId(2),
        about: About::default(),
        uploader: Party::System,
        messages: vec![message],
        mailbox: None,
        end: None,
    };
    Command::Import { session: SESSION, site, change: Box::new(ImportChange::Part(Box::new(part))) }
}

/// Checks that the history has the imported message once, followed by two events for each rule that ran: the record of
/// the run, and the rule's note. At least one rule must have run.
pub(super) fn check(leader: &Shard) -> Result<(), String> {
    let page = leader.peek(|state, rows| state.history(rows, SESSION, HistoryRange::After(0), 1_000, usize::MAX));
    let events = page.map_err(|error| error.to_string())?.map(|page| page.events).unwrap_or_default();
    let is_expected = |index: usize, body: &EventBody| match body {
        EventBody::Act { act: Act::Attribute { name, value, .. }, .. } => {
            index.is_multiple_of(2) && name == RULE && *value == Some(name_of(index / 2))
        }
        EventBody::Act { act: Act::Note { text, .. }, .. } => !index.is_multiple_of(2) && *text == name_of(index / 2),
        _ => false,
    };
    let runs = events.get(1..).unwrap_or_default();
    let has_complete_pairs = !runs.is_empty() && runs.len().is_multiple_of(2);
    if has_complete_pairs && runs.iter().enumerate().all(|(index, event)| is_expected(index, &event.body)) {
        return Ok(());
    }
    Err(format!("the rules did not each run once: {events:?}"))
}
