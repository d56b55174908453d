//! Tests the directory: matches, links, pins, blocks, erasure, migration and restores.

use crate::directory::store::{DirectoryRow, Key, Node, Usage};
use proto::ids::{SessionId, SiteId};
use proto::model::directory::{Identifiers, LinkKind};

pub(super) fn golden_lines() -> Vec<(&'static str, Vec<u8>)> {
    let id = SessionId(300);
    let (parent, identifiers) = (Some((id, LinkKind::Staff)), Identifiers::default());
    let node = Node { parent, identifiers, apart: vec![id], blocked_ms: Some(251), last_thread: Some(id) };
    let rows = [
        ("directory node", DirectoryRow::Node(Box::new(node))),
        ("directory mark", DirectoryRow::Mark),
        ("directory pin", DirectoryRow::Pin(id)),
        ("directory usage", DirectoryRow::Usage(Usage { hour: 1, emails: 2, day: 3, bytes: 4 })),
        ("directory seal", DirectoryRow::Seal(SiteId(7))),
        ("directory scan", DirectoryRow::Scan(Some(id))),
    ];
    let rows = rows.map(|(name, row)| (name, proto::codec::encode(&row)));
    [("directory key", Key::seal(id).bytes())].into_iter().chain(rows).collect()
}
