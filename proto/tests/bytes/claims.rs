//! Samples for claims, form answers and undone merges, which came with version 7.
//! Invariant: every variant and every field can occur.

use super::samples::{SESSION, SITE};
use proto::ids::SessionId;
use proto::log::command::{Command, DetailName, Mail};
use proto::model::claim::ClaimsReport;
use proto::model::customer::CustomerChange;
use proto::model::directory::{Identifier, IdentifierKind, Identifiers, Source};

const OTHER: SessionId = SessionId(9);

pub fn command_samples() -> [(&'static str, Command); 3] {
    let command = |change| Command::Customer { session: SESSION, site: SITE, change: Box::new(change) };
    [
        ("form answers", command(CustomerChange::Form(vec![("name".into(), "Mia".into())]))),
        ("unmerge", command(CustomerChange::Unmerge)),
        ("answered from", command(CustomerChange::AnsweredFrom("m@a.org".into()))),
    ]
}

pub fn mail_samples() -> [(&'static str, Mail); 4] {
    let list = vec![Identifier { kind: IdentifierKind::Email, hash: 5, is_trusted: false }];
    let identifiers = Identifiers { source: Source::Added, list, merged_into: None };
    let report = Box::new(ClaimsReport { identifiers, unrecorded: vec![5], unmerged_from: Some(OTHER) });
    let hashes = vec![(DetailName::Fact("name".into()), Some(7))];
    [
        ("claims", Mail::Claims { site: SITE, session: SESSION, report }),
        ("recheck", Mail::Recheck { session: SESSION }),
        ("unmerged", Mail::Unmerged { session: SESSION, from: OTHER }),
        ("drop copies", Mail::DropCopies { session: SESSION, from: OTHER, hashes }),
    ]
}
