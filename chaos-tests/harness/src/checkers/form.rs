//! `well-formed`: the file is a valid history. A violation is a bug in the recorder, not in the cluster.
//! Invariant: all other checks can rely on a file that passes.

use std::collections::{BTreeMap, BTreeSet};

use crate::checkers::findings::Findings;
use crate::checkers::index::{Index, Line};
use crate::history::{Actor, Body, ClientId, NodeId, OpId, Record, Reply, Request};

pub const NAME: &str = "well-formed";

/// Returns the findings from building the index.
pub fn check(index: &Index<'_>) -> Findings {
    index.form.clone()
}

/// The state of an operation.
enum OpState<'a> {
    Begun(&'a Request, Line),
    Ended(Line),
}

/// Checks each line against those before it.
pub(super) fn check_file(records: &[Record], findings: &mut Findings) {
    let mut clients = BTreeMap::<ClientId, &Actor>::new();
    let mut ops = BTreeMap::<OpId, OpState<'_>>::new();
    let mut nodes = BTreeSet::<NodeId>::new();
    let mut previous_time = 0;
    for (record, line) in records.iter().zip(1..).map(|(record, number)| (record, Line(number))) {
        findings.count();
        if record.t < previous_time {
            findings.add_run_violation("the timestamp decreases".to_owned(), &[line]);
        }
        previous_time = record.t;
        if matches!(record.body, Body::Run { .. }) != (line == Line(1)) {
            findings.add_run_violation("`run` must be the first line and occur only once".to_owned(), &[line]);
        }
        match &record.body {
            Body::Run { nodes: all, .. } => nodes.extend(all),
            Body::Client { client, who } => {
                let is_new = clients.insert(*client, who).is_none();
                if !is_new {
                    findings.add_run_violation(format!("client {client} begins twice"), &[line]);
                }
            }
            Body::Invoke { op, client, what } => {
                check_permission(clients.get(client).copied(), what, line, findings);
                if ops.insert(*op, OpState::Begun(what, line)).is_some() {
                    findings.add_run_violation(format!("op {op} begins twice"), &[line]);
                }
            }
            Body::Ok { op, .. } | Body::Fail { op, .. } | Body::Unknown { op, .. } => {
                check_end(ops.insert(*op, OpState::Ended(line)), *op, &record.body, line, findings);
            }
            Body::Event { client, .. } | Body::Cursor { client, .. } | Body::Connected { client, .. }
                if !clients.contains_key(client) =>
            {
                findings.add_run_violation(format!("unknown client {client}"), &[line]);
            }
            Body::Final { node, .. } if !nodes.contains(node) => {
                findings.add_run_violation(format!("the run has no node {node}"), &[line]);
            }
            _ => {}
        }
    }
    if records.is_empty() {
        findings.add_run_violation("the file is empty".to_owned(), &[]);
    }
}

fn check_permission(who: Option<&Actor>, what: &Request, line: Line, findings: &mut Findings) {
    match who {
        None => findings.add_run_violation("unknown client".to_owned(), &[line]),
        Some(Actor::Visitor(own)) if own != what.session() => {
            findings.add_run_violation(format!("the visitor of {own} sends a request for {}", what.session()), &[line]);
        }
        Some(Actor::Operator)
            if !matches!(what, Request::Move { .. } | Request::History { .. } | Request::Erase { .. }) =>
        {
            findings.add_run_violation("an operator may only move, read and erase".to_owned(), &[line]);
        }
        Some(Actor::Visitor(_) | Actor::Agent(_)) if matches!(what, Request::Erase { .. }) => {
            findings.add_run_violation("only an operator may erase".to_owned(), &[line]);
        }
        Some(_) => {}
    }
}

fn check_end(before: Option<OpState<'_>>, op: OpId, end: &Body, line: Line, findings: &mut Findings) {
    let (what, begun) = match before {
        None => return findings.add_run_violation(format!("op {op} ends but never began"), &[line]),
        Some(OpState::Ended(first)) => {
            return findings.add_run_violation(format!("op {op} ends twice"), &[first, line]);
        }
        Some(OpState::Begun(what, begun)) => (what, begun),
    };
    let Body::Ok { result, .. } = end else { return };
    let has_matching_result = match what {
        Request::Send { .. } | Request::Act { .. } => matches!(result, Some(Reply::Sent { .. })),
        Request::Cursor { .. } => matches!(result, Some(Reply::Cursor { .. })),
        Request::History { .. } => matches!(result, Some(Reply::History { .. })),
        Request::Close { .. } | Request::Move { .. } | Request::Erase { .. } => result.is_none(),
    };
    if !has_matching_result {
        findings.add_run_violation(format!("op {op} has the wrong type of result"), &[begun, line]);
    }
}
